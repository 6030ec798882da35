//! A sandbox for an executor, with a private network, process table and shared memory, and private
//! directories in `/run`, `/tmp` and `/var`.
//!
//! A test re-executes itself through [`command`], and the child first calls [`set_up`].

use std::path::Path;
use std::process::Command;

use nix::mount::{MsFlags, mount};

/// Debian's executor.
pub const REFERENCE: &str = "/usr/lib/pacemaker/pacemaker-execd";
/// The test agents are installed here as `ocf:testing:NAME`.
const AGENTS: &str = "/usr/lib/ocf/resource.d";
/// The test agents are also installed here, for use as plain scripts.
const SCRIPTS: &str = "/run/scripts";

/// A command that runs a program in new namespaces, which are destroyed when it exits.
pub fn command(program: &Path) -> Command {
    let mut command = testkit::unshare();
    command.arg(program);
    command
}

/// Hides the host's directories, and installs the agents from the directory `agents`. Only a
/// process that [`command`] has started may call this.
///
/// # Panics
/// If a mount or a copy fails, for example without root.
pub fn set_up(agents: &Path) {
    // The agents may be in a directory that is about to be hidden.
    let agent_files: Vec<(String, Vec<u8>)> = std::fs::read_dir(agents)
        .expect("agents")
        .flatten()
        .map(|agent| {
            let name = agent.file_name().to_string_lossy().into_owned();
            (name, std::fs::read(agent.path()).expect("an agent"))
        })
        .collect();
    testkit::hide(&["/dev/shm", "/run", "/tmp", "/var/log/pacemaker", "/var/lib/pacemaker"]);
    for directory in ["/tmp/upper", "/tmp/work", SCRIPTS, "/var/lib/pacemaker/cores"] {
        std::fs::create_dir_all(directory).expect("a folder");
    }
    let layers = format!("lowerdir={AGENTS},upperdir=/tmp/upper,workdir=/tmp/work");
    mount(Some("room"), AGENTS, Some("overlay"), MsFlags::empty(), Some(layers.as_str()))
        .expect("an overlay");
    let provider = Path::new(AGENTS).join("testing");
    std::fs::create_dir_all(provider.join("folder")).expect("a folder");
    for (name, content) in agent_files {
        for to in [&provider, Path::new(SCRIPTS)] {
            let to = to.join(&name);
            std::fs::write(&to, &content).expect("copied");
            let mode = if name == "forbidden" { 0o644 } else { 0o755 };
            let mode = std::os::unix::fs::PermissionsExt::from_mode(mode);
            std::fs::set_permissions(&to, mode).expect("mode");
        }
    }
}
