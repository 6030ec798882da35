//! Runs a scheduler with a private network, process table, shared memory, `/run`,
//! `/var/lib/pacemaker` and log directory, so that the host is not affected.

use std::path::Path;
use std::process::{Child, Command, Stdio};

use nix::unistd::{Group, User, chown};

/// Debian's scheduler.
pub(crate) const REFERENCE: &str = "/usr/lib/pacemaker/pacemaker-schedulerd";
/// Systole's scheduler.
pub(crate) const OURS: &str = env!("CARGO_BIN_EXE_pacemaker-schedulerd");
/// Where the scheduler saves its inputs.
pub(crate) const INPUTS: &str = "/var/lib/pacemaker/pengine";

const LOG: &str = "/var/log/pacemaker/test.log";

/// Hides the host's directories. Call it only in a subprocess that has its own namespaces.
pub(crate) fn furnish() {
    testkit::hide(&["/dev/shm", "/run", "/var/log/pacemaker", "/var/lib/pacemaker"]);
    let user = User::from_name("hacluster").ok().flatten().expect("packages are installed");
    let group = Group::from_name("haclient").ok().flatten().expect("packages are installed");
    for directory in ["cores", "pengine", "blackbox"] {
        let path = Path::new("/var/lib/pacemaker").join(directory);
        std::fs::create_dir_all(&path).expect("a folder");
        let mode = std::os::unix::fs::PermissionsExt::from_mode(0o750);
        std::fs::set_permissions(&path, mode).expect("mode");
        chown(&path, Some(user.uid), Some(group.gid)).expect("owner");
    }
}

/// Starts a scheduler as the cluster user, as pacemakerd does.
pub(crate) fn start(program: &str) -> Child {
    Command::new("setpriv")
        .args(["--reuid", "hacluster", "--regid", "haclient", "--init-groups", "--pdeathsig"])
        .args(["KILL", program])
        .env_clear()
        .env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin")
        .env("PCMK_logfile", LOG)
        .env("PCMK_logfacility", "none")
        .stdin(Stdio::null())
        .spawn()
        .expect("setpriv runs")
}

/// The contents of the scheduler's log.
pub(crate) fn logged() -> String {
    std::fs::read_to_string(LOG).unwrap_or_default()
}
