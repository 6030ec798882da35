//! The running system: its daemons, and the programs that set it up.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::error::{Error, PathContext};

const DAEMONS: &[&str] = &[
    "corosync",
    "pacemakerd",
    "pacemaker-attrd",
    "pacemaker-based",
    "pacemaker-controld",
    "pacemaker-execd",
    "pacemaker-fenced",
    "pacemaker-remoted",
    "pacemaker-schedulerd",
];

/// The kernel keeps this many bytes of a process's name.
const NAME_LENGTH: usize = 15;

/// Fails if a cluster daemon runs on this node. Daemons in another PID namespace are ignored,
/// because a container has its own files.
pub(crate) fn require_stopped() -> Result<(), Error> {
    let processes = Path::new("/proc");
    let namespace = |process: &Path| fs::read_link(process.join("ns/pid")).ok();
    for process in fs::read_dir(processes).at(processes)?.flatten() {
        let name = fs::read_to_string(process.path().join("comm")).unwrap_or_default();
        let is_named = |daemon: &&&str| daemon.get(..NAME_LENGTH).unwrap_or(daemon) == name.trim();
        // A zombie has no executable.
        let is_alive = || fs::read_link(process.path().join("exe")).is_ok();
        if let Some(daemon) = DAEMONS.iter().find(is_named)
            && namespace(&process.path()) == namespace(&processes.join("self"))
            && is_alive()
        {
            return Err(Error::Running { daemon, pid: process.file_name().display().to_string() });
        }
    }
    Ok(())
}

/// Whether this machine runs the remote executor instead of Corosync.
pub(crate) fn is_remote_node() -> bool {
    let runs = |name: &str| !host::procfs::root_daemons_named(name).is_empty();
    runs(&"pacemaker-remoted"[..NAME_LENGTH]) && !runs("corosync")
}

/// Creates the user `hacluster` and Pacemaker's directories, as systemd does at each boot.
pub(crate) fn create_user_and_directories() -> Result<(), Error> {
    run(command("systemd-sysusers").arg("pacemaker.conf"))?;
    run(command("systemd-tmpfiles").args(["--create", "pacemaker.conf"]))
}

pub(crate) fn reload_units() -> Result<(), Error> {
    if !Path::new("/run/systemd/system").is_dir() {
        return Ok(());
    }
    run(command("systemctl").arg("daemon-reload"))
}

/// A system program, with untranslated output.
pub(crate) fn command(program: &str) -> Command {
    let mut command = Command::new(program);
    command.env("LC_ALL", "C").env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin");
    command
}

pub(crate) fn run(command: &mut Command) -> Result<(), Error> {
    let reason = match command.status() {
        Ok(status) if status.success() => return Ok(()),
        Ok(status) => status.to_string(),
        Err(error) => error.to_string(),
    };
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    let words: Vec<_> = words.map(|word| word.to_string_lossy()).collect();
    Err(Error::Program { command: words.join(" "), reason })
}
