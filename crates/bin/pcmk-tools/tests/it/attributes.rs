//! Compares `attrd_updater` with Debian's, both without an attribute manager and with Debian's.

use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use compare::based::{Mode, Setup};

use crate::beside::{Sandbox, SandboxPair, words};

#[test]
fn without_a_manager() {
    let both = SandboxPair::new();
    let mut different = String::new();
    for line in [
        "-n x -Q",
        "-n x -Q --output-as=xml",
        "-n x -U 1",
        "-n x -U 1 --output-as=xml",
        "-n x -D",
        "-n x -Y",
        "-n x -B 5",
        "-R",
        "-U 1",
        "",
        "-n x -U 1 -l foo",
        "-n x -U 1 -S reboot",
        "-n x -v 2 -q",
        "--nonsense",
    ] {
        different.extend(both.differ("attrd_updater", &words(line), ""));
    }
    for line in ["-n", "-l", "-i", "-q", "-p", "-N 5", "-R x", "--force -R x", "--nonsense"] {
        different.extend(both.differ("crm_node", &words(line), ""));
    }
    for line in ["-D", "-S n1", "-P", "-N", "-D --output-as=xml", "-t 5x -D"] {
        different.extend(both.differ("crmadmin", &words(line), ""));
    }
    assert!(different.is_empty(), "{different}");
}

#[test]
fn an_invalid_delay_is_reported() {
    let both = SandboxPair::new();
    let run = |line: &str| both.0[0].run("attrd_updater", &words(line), "");
    let did = run("-n x -Y -d soon");
    assert!(did.code == Some(64) && did.err.contains("Invalid --delay 'soon'"), "{did:?}");
    // Agents depend on this status, so it stays that of the request.
    let (valid, invalid) = (run("-n x -B 5 -d 1s"), run("-n x -B 5 -d soon"));
    assert_eq!(invalid.code, valid.code);
    assert!(invalid.err.contains("Warning: Invalid --delay 'soon'"), "{invalid:?}");
    assert!(!valid.err.contains("--delay"), "{valid:?}");
}

/// Debian's attribute manager, running in the namespaces of a sandbox's CIB manager.
struct Attrd(Child);

impl Attrd {
    fn start(place: &Sandbox) -> Self {
        let mut command = place.based().command("setpriv");
        command.args(["--reuid", "hacluster", "--regid", "haclient", "--init-groups"]);
        command.args(["--pdeathsig", "KILL", "/usr/lib/pacemaker/pacemaker-attrd"]);
        command.env("PCMK_logfile", "none").env("PCMK_logfacility", "none");
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let manager = Self(command.spawn().expect("setpriv runs"));
        let end = Instant::now() + Duration::from_secs(30);
        let query = words("-Q -n #attrd-protocol");
        while place.run("attrd_updater", &query, "").code != Some(0) {
            assert!(Instant::now() < end, "Debian's attribute manager does not serve");
            std::thread::sleep(Duration::from_millis(20));
        }
        manager
    }
}

impl Drop for Attrd {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn on_debians_manager() {
    let mut both = SandboxPair::live(|files| Setup::reference(Mode::Cluster, files));
    // They are started from this thread, because each is killed when the thread that started it
    // exits.
    let _managers = both.places().map(Attrd::start);
    let mut different = String::new();
    for line in [
        "-n foo -U 1",
        "-n foo -Q",
        "-n foo -Q -A",
        "-n foo -Q -N lone --output-as=xml",
        "-n foo -Q -N localhost",
        "-n foo -U value+=4",
        "-n foo -Q",
        "-n damped -B 5 -d 1s",
        "-n damped -Y -d 0",
        "-n damped -Q",
        "-n private -p -U x -s set",
        "-n private -Q -q",
        "-n foo -D",
        "-n foo -Q",
        "-n nothing -Q",
        "-n nothing -Q --output-as=xml",
        "-R",
        "-n both -U here",
        "-n both -U there -N other",
    ] {
        different.extend(both.differ("attrd_updater", &words(line), ""));
        both.each(|place| wait_for_updates(place, line));
    }
    // Outside of an agent, a query without a node covers all nodes.
    for did in both.each(|place| place.run("attrd_updater", &words("-n both -Q"), "")) {
        assert_eq!(did.out.lines().count(), 2, "{did:?}");
    }
    // Debian's CIB manager cannot hold Pacemaker 3's feature set, so a file supplies it.
    let ours = &mut both.0[0];
    ours.put("newer.xml", r#"<cib crm_feature_set="3.20.0"/>"#);
    ours.set("CIB_file", "newer.xml");
    let query = |line| ours.run("attrd_updater", &words(line), "").out;
    assert_eq!(query("-n both -Q"), query("-n both -Q -N lone"));
    assert_eq!(query("-n both -Q -A").lines().count(), 2);
    assert!(different.is_empty(), "{different}");
}

/// Waits until all earlier updates have been applied. An update is acknowledged before CPG delivers
/// it, but delivery is ordered, so it is enough to wait for a later one.
fn wait_for_updates(place: &Sandbox, line: &str) {
    let run = |line: &str| place.run("attrd_updater", &words(line), "");
    run(&format!("-n mark -p -U 'after {line}.'"));
    let end = Instant::now() + Duration::from_secs(30);
    while !run("-n mark -Q").out.contains(&format!("after {line}.")) {
        assert!(Instant::now() < end, "no update arrives after {line}");
    }
}
