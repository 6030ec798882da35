//! The duties of a container's first process: load the environment file, reap orphans and pass
//! signals on.
//!
//! The daemon runs as a child, so that reaping orphans cannot consume the exit status of one of its
//! agents. The init process starts the daemon by executing this program again, with the variables
//! of the environment file added.

use std::convert::Infallible;
use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode};

use nix::sys::prctl;
use nix::sys::signal::{SigSet, Signal, kill};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;
use pcmk_daemon::Environment;

use crate::{DAEMON, env_file};

const ENV_FILE: &str = "/etc/pacemaker/pcmk-init.env";
/// The daemon's default log file. A container has /var/log, but not always /var/log/pacemaker.
const LOG_FILE: &str = "/var/log/pcmk-init.log";

/// The signals that the daemon handles.
const FORWARDED: [Signal; 7] = [
    Signal::SIGTERM,
    Signal::SIGINT,
    Signal::SIGQUIT,
    Signal::SIGHUP,
    Signal::SIGUSR1,
    Signal::SIGUSR2,
    Signal::SIGTRAP,
];

/// Acts as the init process if this is PID 1 or `PCMK_remote_pid1` requests it, and returns the
/// exit status. Returns `None` if this process must run the daemon itself.
pub(crate) fn run_if_required(environment: &Environment) -> Option<ExitCode> {
    let mode =
        if std::process::id() == 1 { Some("full") } else { environment.option("remote_pid1") };
    let result = match mode {
        Some("full") => supervise(environment),
        Some("vars") => replace_process().map(|never| match never {}),
        // Unblock all signals, because the daemon inherits the signal mask of the init process.
        _ => match SigSet::empty().thread_set_mask() {
            Ok(()) => return None,
            Err(errno) => Err(errno.into()),
        },
    };
    Some(result.unwrap_or_else(|error| {
        eprintln!("{DAEMON}: cannot start the daemon: {error}");
        ExitCode::FAILURE
    }))
}

fn replace_process() -> io::Result<Infallible> {
    Err(daemon_command()?.exec())
}

/// Builds a command that runs this program with the same arguments, and with the variables of the
/// environment file.
fn daemon_command() -> io::Result<Command> {
    let mut arguments = std::env::args_os();
    let name = arguments.next();
    // Without /proc, fall back to the name under which this process was started.
    let program = std::env::current_exe().or_else(|error| name.map(Into::into).ok_or(error))?;
    let mut command = Command::new(program);
    command.args(arguments);
    let file = std::fs::read(ENV_FILE).unwrap_or_else(|error| {
        if error.kind() != io::ErrorKind::NotFound {
            eprintln!("{DAEMON}: ignoring {ENV_FILE}: {error}");
        }
        Vec::new()
    });
    // The bundle's own settings take precedence, and so does the first of two assignments.
    for line in env_file::parse(&decode(&file)) {
        match line {
            Ok((name, value))
                if std::env::var_os(name).is_none() && !sets_variable(&command, name) =>
            {
                command.env(name, value);
            }
            Ok(_) => {}
            // The line may have a password, so it is not shown.
            Err(number) => eprintln!(
                "{DAEMON}: ignoring line {number} of {ENV_FILE}: write NAME=value, and quote a \
                 value that has spaces"
            ),
        }
    }
    command.env("PCMK_remote_pid1", "default");
    Ok(command)
}

/// Decodes the environment file as UTF-16 if it has that byte order mark, and otherwise as UTF-8.
/// Editors on Windows may save UTF-16.
fn decode(bytes: &[u8]) -> String {
    let pairs = bytes.as_chunks::<2>().0.iter().copied();
    match bytes {
        [0xff, 0xfe, ..] => {
            String::from_utf16_lossy(&Vec::from_iter(pairs.map(u16::from_le_bytes)))
        }
        [0xfe, 0xff, ..] => {
            String::from_utf16_lossy(&Vec::from_iter(pairs.map(u16::from_be_bytes)))
        }
        _ => String::from_utf8_lossy(bytes).into_owned(),
    }
}

fn sets_variable(command: &Command, variable: &str) -> bool {
    command.get_envs().any(|(name, _)| name == variable)
}

/// Runs the daemon as a child until it exits, and returns its status.
fn supervise(environment: &Environment) -> io::Result<ExitCode> {
    let mut command = daemon_command()?;
    let names = ["PCMK_logfile", "HA_logfile"];
    if environment.option("logfile").is_none()
        && !names.iter().any(|name| sets_variable(&command, name))
    {
        command.envs(names.map(|name| (name, LOG_FILE)));
    }
    // PID 1 discards a signal that has no handler, unless the signal is blocked.
    let signals: SigSet = FORWARDED.into_iter().chain([Signal::SIGCHLD]).collect();
    signals.thread_block()?;
    // PID 1 adopts orphans anyway, so a container that forbids this call loses nothing.
    let _ = prctl::set_child_subreaper(true);
    let daemon = Pid::from_raw(command.spawn()?.id().cast_signed());
    // Rename this process, so that sbd and the init script do not mistake it for the daemon.
    let _ = prctl::set_name(c"pcmk-init");
    loop {
        match signals.wait()? {
            Signal::SIGCHLD => {
                if let Some(status) = reap(daemon) {
                    return Ok(status);
                }
            }
            // The daemon has not been reaped, so the PID is still its own.
            signal => kill(daemon, signal)?,
        }
    }
}

/// Reaps all children that have exited. Returns the daemon's status if it is among them.
fn reap(daemon: Pid) -> Option<ExitCode> {
    loop {
        match waitpid(None, Some(WaitPidFlag::WNOHANG)) {
            Ok(WaitStatus::Exited(pid, code)) if pid == daemon => {
                return Some(u8::try_from(code).map_or(ExitCode::FAILURE, ExitCode::from));
            }
            Ok(WaitStatus::Signaled(pid, ..)) if pid == daemon => return Some(ExitCode::FAILURE),
            Ok(WaitStatus::StillAlive) | Err(nix::Error::ECHILD) => return None,
            // An error means that a child was reaped whose real-time signal nix cannot name.
            Ok(_) | Err(_) => {}
        }
    }
}
