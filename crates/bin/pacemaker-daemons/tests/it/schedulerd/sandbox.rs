//! A place of its own for a scheduler: network, processes, shared memory and what is
//! below `/run`, `/var/lib/pacemaker` and the logs; the machine's own is not touched.

use std::path::Path;
use std::process::{Child, Command, Stdio};

use nix::unistd::{Group, User, chown};

/// Debian's scheduler.
pub(crate) const REFERENCE: &str = "/usr/lib/pacemaker/pacemaker-schedulerd";
/// Ours.
pub(crate) const OURS: &str = env!("CARGO_BIN_EXE_pacemaker-schedulerd");
/// Where inputs are kept.
pub(crate) const INPUTS: &str = "/var/lib/pacemaker/pengine";

const LOG: &str = "/var/log/pacemaker/test.log";

/// Hides the host's directories. Call it only in a subprocess that has its own namespaces.
pub(crate) fn furnish() {
    testkit::hide(&["/dev/shm", "/run", "/var/log/pacemaker", "/var/lib/pacemaker"]);
    let user = User::from_name("hacluster").ok().flatten().expect("packages are installed");
    let group = Group::from_name("haclient").ok().flatten().expect("packages are installed");
    for folder in ["cores", "pengine", "blackbox"] {
        let path = Path::new("/var/lib/pacemaker").join(folder);
        std::fs::create_dir_all(&path).expect("a folder");
        let mode = std::os::unix::fs::PermissionsExt::from_mode(0o750);
        std::fs::set_permissions(&path, mode).expect("mode");
        chown(&path, Some(user.uid), Some(group.gid)).expect("owner");
    }
}

/// Starts a scheduler as pacemakerd does: as the cluster's user.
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

/// What it has logged.
pub(crate) fn logged() -> String {
    std::fs::read_to_string(LOG).unwrap_or_default()
}
