//! A place of its own for an executor: network, processes, shared memory and
//! what is below `/run`, `/tmp` and `/var`; the machine's own is not touched.
//!
//! A program runs itself again in it: [`command`] starts a program there, and that
//! one calls [`furnish`] before it does anything else.

use std::path::Path;
use std::process::Command;

use nix::mount::{MsFlags, mount};

/// Debian's executor.
pub const REFERENCE: &str = "/usr/lib/pacemaker/pacemaker-execd";
/// Agents of the tests are `ocf:testing:NAME`.
const AGENTS: &str = "/usr/lib/ocf/resource.d";
/// Scripts are here.
const SCRIPTS: &str = "/run/scripts";

/// A program in namespaces of its own, which end with it.
pub fn command(program: &Path) -> Command {
    let mut command = testkit::unshare();
    command.arg(program);
    command
}

/// Furnishes the place with the agents in this folder; only what [`command`] has
/// started may call this.
///
/// # Panics
/// When something cannot be put in place: root is needed.
pub fn furnish(agents: &Path) {
    // The agents may be in a directory that is about to be hidden.
    let kept: Vec<(String, Vec<u8>)> = std::fs::read_dir(agents)
        .expect("agents")
        .flatten()
        .map(|agent| {
            let name = agent.file_name().to_string_lossy().into_owned();
            (name, std::fs::read(agent.path()).expect("an agent"))
        })
        .collect();
    testkit::hide(&["/dev/shm", "/run", "/tmp", "/var/log/pacemaker", "/var/lib/pacemaker"]);
    for folder in ["/tmp/upper", "/tmp/work", SCRIPTS, "/var/lib/pacemaker/cores"] {
        std::fs::create_dir_all(folder).expect("a folder");
    }
    let layers = format!("lowerdir={AGENTS},upperdir=/tmp/upper,workdir=/tmp/work");
    mount(Some("room"), AGENTS, Some("overlay"), MsFlags::empty(), Some(layers.as_str()))
        .expect("an overlay");
    let provider = Path::new(AGENTS).join("testing");
    std::fs::create_dir_all(provider.join("folder")).expect("a folder");
    for (name, content) in kept {
        for to in [&provider, Path::new(SCRIPTS)] {
            let to = to.join(&name);
            std::fs::write(&to, &content).expect("copied");
            let mode = if name == "forbidden" { 0o644 } else { 0o755 };
            let mode = std::os::unix::fs::PermissionsExt::from_mode(mode);
            std::fs::set_permissions(&to, mode).expect("mode");
        }
    }
}
