//! Runs external programs. Errors include the command line.

use std::ffi::OsStr;
use std::io::Write;
use std::process::{Command, Output, Stdio};

/// Runs a program and returns its stdout. On failure, the error includes its stderr, or its stdout
/// if stderr is empty.
pub(crate) fn run<S: AsRef<OsStr>>(program: &str, args: &[S]) -> Result<String, String> {
    let mut command = Command::new(program);
    command.args(args);
    run_command(command)
}

/// Like [`run`], for a prepared command.
pub(crate) fn run_command(mut command: Command) -> Result<String, String> {
    let output = command.stdin(Stdio::null()).output();
    let output = output.map_err(|e| format!("{}: {e}", describe(&command)))?;
    check_status(&command, &output)
}

/// Like [`run`], and writes `input` to the program's stdin.
pub(crate) fn run_with_input(program: &str, args: &[&str], input: &str) -> Result<String, String> {
    let mut command = Command::new(program);
    command.args(args).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let failed = |e: std::io::Error| format!("{program}: {e}");
    let mut child = command.spawn().map_err(failed)?;
    if let Some(mut stdin) = child.stdin.take() {
        stdin.write_all(input.as_bytes()).map_err(failed)?;
    }
    let output = child.wait_with_output().map_err(failed)?;
    check_status(&command, &output)
}

fn check_status(command: &Command, output: &Output) -> Result<String, String> {
    let trimmed = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_string();
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let mut message = trimmed(&output.stderr);
    if message.is_empty() {
        message = trimmed(&output.stdout);
    }
    Err(format!("{}: {}: {message}", describe(command), output.status))
}

fn describe(command: &Command) -> String {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    words.map(OsStr::to_string_lossy).collect::<Vec<_>>().join(" ")
}
