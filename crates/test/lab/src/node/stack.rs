//! Starts and stops the cluster stack inside a node: `lab __stack ...`.
//!
//! On a full node this calls systemctl. A light node has no service manager, so this does the work
//! of the units.

use std::fs::File;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::mix::{DAEMONS, REMOTED};
use crate::spec::scale_to_size;
use crate::{MEMBERSHIP_ONLY, NODE_SHARE, procs, remote, tool};

/// The environment of every program in a node.
pub(crate) const ENVIRONMENT: &[(&str, &str)] = &[
    ("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"),
    ("HOME", "/root"),
    ("LANG", "C.UTF-8"),
];

const START_TIMEOUT: Duration = Duration::from_secs(30);
/// Before it listens, upstream's pacemaker-remoted searches for a random Diffie-Hellman prime. That
/// takes a varying number of CPU seconds.
const PRIME_SEARCH_TIMEOUT: Duration = Duration::from_secs(80);
const STOP_TIMEOUT: Duration = Duration::from_secs(120);
/// Delays Pacemaker at boot. A light node can reboot within 50 ms, early enough to receive the
/// notification of its own fencing. The controller of either stack then exits permanently.
const BOOT_DELAY: Duration = Duration::from_millis(400);

/// One of `start`, `boot`, `start-corosync`, `start-pacemaker`, `stop`.
pub(crate) fn command(verb: &str) -> Result<(), String> {
    match verb {
        "start" | "boot" if remote::is_this_node() => start_remoted(),
        "stop" if remote::is_this_node() => stop(&[remote::UNIT], &[REMOTED.name]),
        "start" | "boot" => {
            start_corosync()?;
            if Path::new(NODE_SHARE).join(MEMBERSHIP_ONLY).exists() {
                return Ok(());
            }
            if verb == "boot" {
                std::thread::sleep(BOOT_DELAY);
            }
            start_pacemaker()
        }
        "start-corosync" => start_corosync(),
        "start-pacemaker" => start_pacemaker(),
        "stop" => stop(&["pacemaker", "corosync"], &["pacemakerd", "corosync"]),
        _ => Err(format!("__stack: \"{verb}\"")),
    }
}

/// Scales a time to the size of the cluster, inside a node.
pub(crate) fn scale_to_nodelist(time: Duration) -> Duration {
    let text = std::fs::read_to_string("/etc/corosync/corosync.conf").unwrap_or_default();
    scale_to_size(time, text.matches("ring0_addr").count())
}

fn has_systemd() -> bool {
    Path::new("/run/systemd/system").is_dir()
}

fn start_corosync() -> Result<(), String> {
    if has_systemd() {
        return tool::run("systemctl", &["start", "corosync"]).map(drop);
    }
    if pids_of("corosync").is_empty() {
        let settings = default_environment("corosync");
        spawn_daemon("/usr/sbin/corosync", &["-f"], "/var/log/corosync.out", &settings)?;
    }
    let responds =
        || tool::run("corosync-cmapctl", &["-g", "runtime.votequorum.this_node_id"]).is_ok();
    if procs::wait_until(scale_to_nodelist(START_TIMEOUT), || {
        responds() || pids_of("corosync").is_empty()
    }) && responds()
    {
        return Ok(());
    }
    Err("corosync does not start; see /var/log/corosync in the node".into())
}

fn start_pacemaker() -> Result<(), String> {
    if has_systemd() {
        tool::run("systemctl", &["start", "pacemaker"])?;
    } else if pids_of("pacemakerd").is_empty() && !corosync_starts_pacemaker() {
        let settings = default_environment("pacemaker");
        spawn_daemon("/usr/sbin/pacemakerd", &[], "/var/log/pacemakerd.out", &settings)?;
    }
    let all_running = || DAEMONS.iter().all(|d| !pids_of(d.name).is_empty());
    if procs::wait_until(scale_to_nodelist(START_TIMEOUT), all_running) {
        return Ok(());
    }
    let missing = DAEMONS.iter().filter(|d| pids_of(d.name).is_empty()).map(|d| d.name);
    Err(format!("not all daemons run: {} missing", missing.collect::<Vec<_>>().join(", ")))
}

/// Whether a Corosync 1.x configuration has corosync start Pacemaker. The lab must not start it
/// then, because that would hide a failure to do so.
fn corosync_starts_pacemaker() -> bool {
    let service_dir = std::fs::read_dir("/etc/corosync/service.d").into_iter().flatten();
    let files = service_dir.flatten().map(|entry| entry.path());
    let files = files.chain([Path::new("/etc/corosync/corosync.conf").to_path_buf()]);
    let texts = files.filter_map(|file| std::fs::read_to_string(file).ok());
    texts.into_iter().any(|text| {
        let mut lines = text.lines().map(str::trim);
        text.contains("name: pacemaker") && lines.any(|line| line == "ver: 0")
    })
}

fn start_remoted() -> Result<(), String> {
    if has_systemd() {
        tool::run("systemctl", &["start", remote::UNIT])?;
    } else if pids_of(REMOTED.name).is_empty() {
        let settings = default_environment("pacemaker");
        spawn_daemon(REMOTED.path, &[], "/var/log/pacemaker-remoted.out", &settings)?;
    }
    let listens = || tool::run("ss", &["-Hltn", "sport = :3121"]).is_ok_and(|s| !s.is_empty());
    let has_exited = || pids_of(REMOTED.name).is_empty();
    if procs::wait_until(START_TIMEOUT, listens)
        || (!has_exited() && procs::wait_until(PRIME_SEARCH_TIMEOUT, listens))
    {
        return Ok(());
    }
    Err("pacemaker-remoted does not listen; see /var/log/pacemaker in the node".into())
}

fn stop(units: &[&str], daemons: &[&str]) -> Result<(), String> {
    if has_systemd() {
        return tool::run("systemctl", &[&["stop"], units].concat()).map(drop);
    }
    for name in daemons {
        for pid in pids_of(name) {
            let _ = kill(Pid::from_raw(pid), Signal::SIGTERM);
        }
        if !procs::wait_until(STOP_TIMEOUT, || pids_of(name).is_empty()) {
            return Err(format!("{name} does not stop"));
        }
    }
    Ok(())
}

/// The PIDs of the processes that run the executable with this name.
fn pids_of(name: &str) -> Vec<procs::Pid> {
    let runs = |pid: &procs::Pid| {
        procs::exe(*pid).is_some_and(|exe| exe.file_name().is_some_and(|f| f == name))
    };
    procs::all().into_iter().filter(runs).collect()
}

/// The environment that a unit would read from this file in /etc/default.
fn default_environment(file: &str) -> Vec<(String, String)> {
    let text = std::fs::read_to_string(format!("/etc/default/{file}")).unwrap_or_default();
    let lines = text.lines().map(str::trim).filter(|line| !line.starts_with('#'));
    let pairs = lines.filter_map(|line| line.split_once('='));
    pairs.map(|(name, value)| (name.to_string(), value.trim_matches('"').to_string())).collect()
}

/// Starts a daemon in the background. The node's init process adopts it when this process exits.
fn spawn_daemon(
    path: &str,
    args: &[&str],
    log: &str,
    extra_env: &[(String, String)],
) -> Result<(), String> {
    let failed = |e: std::io::Error| format!("{path}: {e}");
    let out = File::options().create(true).append(true).open(log).map_err(failed)?;
    let err = out.try_clone().map_err(failed)?;
    let mut command = Command::new(path);
    command.args(args).stdin(Stdio::null()).stdout(out).stderr(err).process_group(0);
    command.env_clear().envs(ENVIRONMENT.iter().copied());
    command.envs(extra_env.iter().map(|(name, value)| (name, value)));
    command.spawn().map(drop).map_err(failed)
}
