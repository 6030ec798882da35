//! An attribute manager with its Corosync and CIB manager, in private namespaces.

use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use compare::based::{Based, Mode, ScratchDir, Setup};

pub(crate) const REFERENCE: &str = "/usr/lib/pacemaker/pacemaker-attrd";
pub(crate) const OURS: &str = env!("CARGO_BIN_EXE_pacemaker-attrd");

const TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) struct TestNode {
    attrd: Child,
    based: Based,
    _files: ScratchDir,
}

impl TestNode {
    /// Starts the program as the cluster user, and waits until it answers queries.
    pub(crate) fn new(program: &str) -> Self {
        let files = ScratchDir::new().expect("a folder");
        let based = Based::start(&Setup::reference(Mode::Cluster, files.path()));
        let based = based.unwrap_or_else(|why| panic!("{why}; cargo xtask setup"));
        let user = ["--reuid", "hacluster", "--regid", "haclient", "--init-groups"];
        let mut command = based.command("setpriv");
        command.args(user).args(["--pdeathsig", "KILL", program]);
        command.env("PCMK_logfile", "none").env("PCMK_logfacility", "none");
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let attrd = command.spawn().expect("setpriv runs");
        let node = Self { attrd, based, _files: files };
        let serves = || node.run("attrd_updater -Q -n #attrd-protocol").ends_with("=0\n");
        wait_for("the attribute manager", serves);
        node
    }

    /// Runs a command, and returns its output and exit status.
    pub(crate) fn run(&self, line: &str) -> String {
        let mut words = line.split_whitespace();
        let mut command = self.based.command(words.next().expect("a command"));
        let output = command.args(words).output().expect("it runs");
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let code = output.status.code().unwrap_or(-1);
        format!("{}{}={code}\n", text(&output.stdout), text(&output.stderr))
    }

    /// The attributes in the CIB's status section, sorted, one per line.
    pub(crate) fn status(&self) -> String {
        let text = self.run("cibadmin -Q -A //transient_attributes//nvpair");
        let mut lines: Vec<&str> = text.lines().filter(|line| line.contains("<nvpair")).collect();
        lines.sort_unstable();
        lines.iter().map(|line| format!("{}\n", line.trim())).collect()
    }
}

impl Drop for TestNode {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.attrd.kill();
        let _ = self.attrd.wait();
    }
}

pub(crate) fn wait_for(what: &str, mut done: impl FnMut() -> bool) {
    let end = Instant::now() + TIMEOUT;
    while !done() {
        assert!(Instant::now() < end, "not within {TIMEOUT:?}: {what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}
