//! Corosync's command-line tools. They work with upstream's daemon and with Systole's.
//!
//! Each module of [`commands`] parses its arguments, runs one action through [`corosync_client`],
//! and prints the result. stdout is data and stderr is diagnostics. Both use the wording of
//! Corosync 3.1.7, on which scripts rely. Only the help texts are Systole's own.
//!
//! The programs in `src/bin` only call their command, so that each can be installed as a separate
//! file.

pub mod commands;
mod getopt;
pub mod numbers;
mod output;

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::process::ExitCode;

pub use output::Exit;

/// Runs a command with the arguments of this process.
pub fn run(command: fn(Vec<Vec<u8>>) -> Exit) -> ExitCode {
    let arguments = std::env::args_os().map(OsString::into_vec).collect();
    let exit = command(arguments);
    match output::flush() {
        Ok(()) => ExitCode::from(exit.code()),
        // stdout is closed. Exit with the status of a process that SIGPIPE has killed.
        Err(_) => ExitCode::from(128 + 13),
    }
}
