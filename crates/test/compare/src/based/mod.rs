//! One `pacemaker-based` of either kind, as the cluster's user, in namespaces of
//! its own, on a folder of CIB files that the test gives; stand-alone, or as the
//! only node of a cluster of Debian's corosync.
//!
//! Stand-alone, Debian's answers queries and what has `cib_scope_local`; other
//! changes wait for a cluster that never comes.
//!
//! Nothing of the machine is touched: sockets, shared memory, logs and
//! `/var/lib/pacemaker` are the namespaces' own, and all of it goes with the
//! process, which goes with whoever started it.

use std::ffi::OsStr;
use std::io;
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use nix::sched::{CloneFlags, setns, unshare};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::{NamedTempFile, TempDir};

/// Debian's.
pub const REFERENCE: &str = "/usr/lib/pacemaker/pacemaker-based";

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/based/start.sh");
/// The last of its sockets to be opened.
const SOCKETS: [&str; 3] = ["@cib_ro", "@cib_rw", "@cib_shm"];
/// A daemon that is not there by then will not come.
const START: Duration = Duration::from_secs(20);
const STOP: Duration = Duration::from_secs(10);

/// What is below the daemon.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Nothing (`-s -w`).
    StandAlone,
    /// Debian's corosync, in a ring of one.
    Cluster,
}

/// How one is started.
#[derive(Clone, Debug)]
pub struct Setup {
    /// The daemon's path.
    pub program: PathBuf,
    /// The folder that it sees as `/var/lib/pacemaker/cib`. Everything in it
    /// becomes the cluster user's.
    pub files: PathBuf,
    /// What is below it.
    pub mode: Mode,
    /// More of its environment.
    pub environment: Vec<(String, String)>,
}

impl Setup {
    /// Debian's.
    pub fn reference(mode: Mode, files: impl Into<PathBuf>) -> Self {
        Self { program: REFERENCE.into(), files: files.into(), mode, environment: Vec::new() }
    }
}

/// A running daemon; dropping it ends it.
pub struct Based {
    child: Child,
    errors: NamedTempFile,
    /// Its network namespace, as links in /proc name it.
    namespace: Option<PathBuf>,
    /// Keeps that name from going to a neighbour's namespace when the daemon has ended.
    pin: Option<std::fs::File>,
}

impl Based {
    /// Starts one, and waits until it serves.
    ///
    /// # Errors
    /// It does not start, with what it said; needs root and the packages.
    pub fn start(setup: &Setup) -> io::Result<Self> {
        let errors = NamedTempFile::new()?;
        let mut command = Command::new("unshare");
        let (mode, flags): (_, &[_]) = match setup.mode {
            Mode::StandAlone => ("alone", &["-s", "-w"]),
            Mode::Cluster => ("cluster", &[]),
        };
        command.args(["--net", "--mount", "bash", SCRIPT, mode]);
        command.arg(&setup.files).arg(&setup.program).args(flags);
        // What the machine is set to is not part of the test.
        command.env("PCMK_logfile", "none").env("PCMK_logfacility", "none");
        command.env_remove("PCMK_ipc_type").env_remove("PCMK_ipc_buffer");
        command.envs(setup.environment.iter().map(|(name, value)| (name, value)));
        command.stdin(Stdio::null()).stdout(Stdio::null());
        let child = command.stderr(errors.reopen()?).spawn()?;
        let mut based = Self { child, errors, namespace: None, pin: None };
        based.wait_until_it_serves().map(|()| based)
    }

    fn wait_until_it_serves(&mut self) -> io::Result<()> {
        let end = Instant::now() + START;
        loop {
            let namespace = namespace_of(&self.pid().to_string());
            self.namespace = namespace.or(self.namespace.take());
            let pin = std::fs::File::open(format!("/proc/{}/ns/net", self.pid()));
            self.pin = pin.ok().or(self.pin.take());
            let said = || std::fs::read_to_string(&self.errors).unwrap_or_default();
            if let Some(status) = self.child.try_wait()? {
                return Err(io::Error::other(format!("based ended, {status}: {}", said())));
            }
            let sockets = format!("/proc/{}/net/unix", self.child.id());
            let sockets = std::fs::read_to_string(sockets).unwrap_or_default();
            if SOCKETS
                .iter()
                .all(|name| sockets.lines().any(|line| line.trim_end_matches('@').ends_with(name)))
                && self.within(|| pcmk_client::ipc::Client::connect("cib_ro").is_ok())?
            {
                return Ok(());
            }
            if Instant::now() > end {
                return Err(io::Error::other(format!("based does not serve: {}", said())));
            }
            std::thread::sleep(Duration::from_millis(5));
        }
    }

    /// Its process, and the one whose namespaces are the daemon's.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// A command that will run beside it and reach it, as root.
    pub fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new("nsenter");
        let pid = self.pid().to_string();
        let here = std::env::current_dir().unwrap_or_else(|_| "/".into());
        let mut folder = std::ffi::OsString::from("--wd=");
        folder.push(here);
        command.args(["--target", &pid, "--net", "--mount"]).arg(folder).arg("--").arg(program);
        command
    }

    /// Runs something of this process where it reaches the daemon: on a thread
    /// of its own.
    ///
    /// # Errors
    /// The namespaces cannot be entered.
    pub fn within<T: Send>(&self, run: impl FnOnce() -> T + Send) -> io::Result<T> {
        let open = |kind: &str| std::fs::File::open(format!("/proc/{}/ns/{kind}", self.pid()));
        let (net, mount) = (open("net")?, open("mnt")?);
        std::thread::scope(|scope| {
            let thread = scope.spawn(|| {
                unshare(CloneFlags::CLONE_FS)?;
                setns(net.as_fd(), CloneFlags::CLONE_NEWNET)?;
                setns(mount.as_fd(), CloneFlags::CLONE_NEWNS)?;
                Ok(run())
            });
            thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }

    /// What it said on its error output so far.
    pub fn said(&self) -> String {
        std::fs::read_to_string(&self.errors).unwrap_or_default()
    }

    /// Sends it a signal.
    ///
    /// # Errors
    /// It is gone.
    pub fn signal(&self, signal: Signal) -> io::Result<()> {
        let pid = i32::try_from(self.pid()).map_err(io::Error::other)?;
        Ok(kill(Pid::from_raw(pid), signal)?)
    }

    /// Corosync, and whatever else is left in the namespaces that were made for it.
    fn end_the_others(&self) {
        let own = namespace_of("self");
        let Some(namespace) = self.namespace.as_ref().filter(|name| own.as_ref() != Some(name))
        else {
            return;
        };
        let processes = std::fs::read_dir("/proc").into_iter().flatten().flatten();
        for name in processes.filter_map(|entry| entry.file_name().into_string().ok()) {
            if let Ok(pid) = name.parse()
                && namespace_of(&name).as_ref() == Some(namespace)
            {
                // Who has ended meanwhile is fine.
                let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
            }
        }
    }

    /// Ends it in order (SIGTERM) and waits for it.
    ///
    /// # Errors
    /// It does not end within some seconds.
    pub fn stop(self) -> io::Result<ExitStatus> {
        self.signal(Signal::SIGTERM)?;
        self.wait()
    }

    /// Waits for one that has been told to end; a second signal would cut that short.
    ///
    /// # Errors
    /// It does not end within some seconds.
    pub fn wait(mut self) -> io::Result<ExitStatus> {
        let end = Instant::now() + STOP;
        while Instant::now() < end {
            if let Some(status) = self.child.try_wait()? {
                return Ok(status);
            }
            std::thread::sleep(Duration::from_millis(5));
        }
        Err(io::Error::other("it was asked to end and goes on"))
    }
}

impl Drop for Based {
    fn drop(&mut self) {
        // A child that has ended already is fine.
        let _ = self.child.kill();
        let _ = self.child.wait();
        self.end_the_others();
    }
}

/// The network namespace of a process, as /proc names it.
fn namespace_of(process: &str) -> Option<PathBuf> {
    std::fs::read_link(format!("/proc/{process}/ns/net")).ok()
}

/// A temporary directory for a test's files, which is removed on drop.
pub struct Folder(TempDir);

impl Folder {
    /// A new empty one.
    ///
    /// # Errors
    /// It cannot be made.
    pub fn new() -> io::Result<Self> {
        TempDir::new().map(Self)
    }

    /// Where it is.
    pub fn path(&self) -> &Path {
        self.0.path()
    }
}
