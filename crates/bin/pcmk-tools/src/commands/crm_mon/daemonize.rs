//! `crm_mon --daemonize`: runs the program again as a child that is detached from the terminal.
//!
//! The child keeps a pipe as its standard output until it has written its PID file. The parent
//! reads the pipe to its end, and takes any text in it for an error message.

use std::io::{Read, Write};
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use pcmk_types::codes::{ExitCode, ReturnCode};

use super::args::Mode;
use super::settings::Settings;
use crate::print::{print, print_error};

/// The environment variable that marks the child.
pub(super) const DAEMON_MARKER: &str = "SYSTOLE_CRM_MON_BACKGROUND";
const NAME: &str = "crm_mon";

/// Why the daemon cannot claim its PID file. The message is printed to stdout.
#[derive(Debug, thiserror::Error)]
enum PidFileError {
    #[error("crm_mon: already running [pid {pid} in {file}]")]
    AlreadyRunning { pid: i32, file: String },
    #[error("Could not lock '{file}' for crm_mon: {} ({errno})", ReturnCode(*.errno).text())]
    Write { file: String, errno: i32 },
}

/// Starts the daemon, or in the child completes the detachment. Returns the exit status if this
/// process has to exit, and `None` if it goes on to monitor the cluster.
pub(super) fn detach(settings: &Settings, argv0: &str) -> Option<ExitCode> {
    if settings.mode != Mode::Daemon {
        return None;
    }
    if std::env::var_os(DAEMON_MARKER).is_none() {
        return Some(spawn_daemon(&settings.pid_file, argv0));
    }
    // In a session of its own, the daemon does not exit with the terminal.
    let _ = nix::unistd::setsid();
    // [`running_pid`] recognizes the daemon by this name, whatever name it was started under.
    let _ = std::fs::write("/proc/self/comm", NAME);
    if let Err(error) = write_pid_file(&settings.pid_file) {
        print(&format!("{error}\n"));
        return Some(ExitCode::ERROR);
    }
    let null = std::fs::OpenOptions::new().write(true).open("/dev/null");
    match null.map(nix::unistd::dup2_stdout) {
        Ok(Ok(())) => None,
        _ => Some(ExitCode::OSERR),
    }
}

/// Spawns the child, and waits until it has written its PID file or failed.
fn spawn_daemon(pid_file: &str, argv0: &str) -> ExitCode {
    if let Err(error) = check_not_running(pid_file) {
        print(&format!("{error}\n"));
        return ExitCode::ERROR;
    }
    let program = std::env::current_exe().unwrap_or_else(|_| argv0.into());
    let mut command = Command::new(program);
    command.arg0(argv0).args(std::env::args_os().skip(1)).env(DAEMON_MARKER, "1");
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut child = match command.spawn() {
        Ok(child) => child,
        Err(error) => {
            print_error(&format!("{NAME}: could not start daemon: {error}\n"));
            return ExitCode::OSERR;
        }
    };
    let mut message = String::new();
    let read = child.stdout.take().map(|mut out| out.read_to_string(&mut message));
    print(&message);
    if message.is_empty() && matches!(read, Some(Ok(_))) { ExitCode::OK } else { ExitCode::ERROR }
}

/// The PID in a PID file, if that process exists and is a `crm_mon`.
fn running_pid(file: &str) -> Option<i32> {
    let pid: i32 = std::fs::read_to_string(file).ok()?.trim().parse().ok()?;
    let name = std::fs::read_to_string(format!("/proc/{pid}/comm")).ok()?;
    (pid > 0 && name.trim() == NAME).then_some(pid)
}

fn check_not_running(file: &str) -> Result<(), PidFileError> {
    running_pid(file)
        .map_or(Ok(()), |pid| Err(PidFileError::AlreadyRunning { pid, file: file.into() }))
}

/// Writes the PID file, unless another `crm_mon` owns it. A stale file is replaced.
fn write_pid_file(file: &str) -> Result<(), PidFileError> {
    check_not_running(file)?;
    let _ = std::fs::remove_file(file);
    let created = std::fs::OpenOptions::new().write(true).create_new(true).open(file);
    let text = format!("{:>10}\n", std::process::id());
    created.and_then(|mut created| created.write_all(text.as_bytes())).map_err(|error| {
        PidFileError::Write { file: file.into(), errno: error.raw_os_error().unwrap_or_default() }
    })
}
