//! `crm_mon --daemonize`: the same program again, without a terminal and left to itself.
//!
//! Whoever starts it hears whether it runs: the one in the background keeps standard output
//! until it has written down who it is.

use std::io::{Read, Write};
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use pcmk_types::codes::{ExitCode, ReturnCode};

use super::options::{Mode, Settings};
use crate::print::{print, print_error};

/// Tells a process that it is the one in the background.
pub(super) const BACKGROUND: &str = "SYSTOLE_CRM_MON_BACKGROUND";
const NAME: &str = "crm_mon";

/// Goes to the background where that is wanted; the status to end with where this process has
/// nothing more to do.
pub(super) fn settle(settings: &Settings, called: &str) -> Option<ExitCode> {
    if settings.mode != Mode::Background {
        return None;
    }
    if std::env::var_os(BACKGROUND).is_none() {
        return Some(start(&settings.pid_file, called));
    }
    // Of its own session, it does not end with the terminal.
    let _ = nix::unistd::setsid();
    // Called by another name, it is known by its own.
    let _ = std::fs::write("/proc/self/comm", NAME);
    if let Err(why) = lock(&settings.pid_file) {
        print(&why);
        return Some(ExitCode::ERROR);
    }
    let null = std::fs::OpenOptions::new().write(true).open("/dev/null");
    match null.map(nix::unistd::dup2_stdout) {
        Ok(Ok(())) => None,
        _ => Some(ExitCode::OSERR),
    }
}

/// Starts the one in the background, and waits until it runs.
fn start(pid_file: &str, called: &str) -> ExitCode {
    if let Some(pid) = owner(pid_file) {
        print(&already(pid, pid_file));
        return ExitCode::ERROR;
    }
    let program = std::env::current_exe().unwrap_or_else(|_| called.into());
    let mut command = Command::new(program);
    command.arg0(called).args(std::env::args_os().skip(1)).env(BACKGROUND, "1");
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut child = match command.spawn() {
        Ok(child) => child,
        Err(why) => {
            print_error(&format!("{NAME}: could not start daemon: {why}\n"));
            return ExitCode::OSERR;
        }
    };
    let mut said = String::new();
    let heard = child.stdout.take().map(|mut out| out.read_to_string(&mut said));
    print(&said);
    if said.is_empty() && matches!(heard, Some(Ok(_))) { ExitCode::OK } else { ExitCode::ERROR }
}

/// The process that a file names, if that follows a cluster.
fn owner(file: &str) -> Option<i32> {
    let pid: i32 = std::fs::read_to_string(file).ok()?.trim().parse().ok()?;
    let name = std::fs::read_to_string(format!("/proc/{pid}/comm")).ok()?;
    (pid > 0 && name.trim() == NAME).then_some(pid)
}

fn already(pid: i32, file: &str) -> String {
    format!("{NAME}: already running [pid {pid} in {file}]\n")
}

/// Writes down who follows the cluster, unless somebody does already.
fn lock(file: &str) -> Result<(), String> {
    if let Some(pid) = owner(file) {
        return Err(already(pid, file));
    }
    let _ = std::fs::remove_file(file);
    let made = std::fs::OpenOptions::new().write(true).create_new(true).open(file);
    let written = made.and_then(|mut made| {
        let text = format!("{:>10}\n", std::process::id());
        made.write_all(text.as_bytes())
    });
    written.map_err(|why| {
        let code = why.raw_os_error().unwrap_or_default();
        format!("Could not lock '{file}' for {NAME}: {} ({code})\n", ReturnCode(code).text())
    })
}
