//! Runs other programs and reports their failures in one line.

use std::fmt;
use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

/// The error message of a failed command. It is empty if the error has already been printed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Failure(pub(crate) String);

impl Failure {
    pub(crate) fn new(message: impl Into<String>) -> Self {
        Self(message.into())
    }

    /// A failure whose details have already been printed.
    pub(crate) fn already_reported() -> Self {
        Self(String::new())
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl From<std::io::Error> for Failure {
    fn from(error: std::io::Error) -> Self {
        Self(error.to_string())
    }
}

/// Runs a program that inherits stdin, stdout and stderr.
///
/// # Errors
/// When it cannot be started or does not exit with 0.
pub(crate) fn run(command: &mut Command) -> Result<(), Failure> {
    let command_line = describe(command);
    let status = command.status().map_err(|error| cannot_start(&command_line, &error))?;
    if status.success() {
        return Ok(());
    }
    Err(Failure(format!("`{command_line}` failed ({status})")))
}

/// Runs a program that prints its own errors. If it fails, this process exits with the same status.
///
/// # Errors
/// When it cannot be started or is killed by a signal.
pub(crate) fn run_and_forward_status(command: &mut Command) -> Result<(), Failure> {
    let command_line = describe(command);
    let status = command.status().map_err(|error| cannot_start(&command_line, &error))?;
    match status.code() {
        Some(0) => Ok(()),
        Some(code) => std::process::exit(code),
        None => Err(Failure(format!("`{command_line}` failed ({status})"))),
    }
}

/// Runs a program and returns its stdout. It inherits stderr.
///
/// # Errors
/// When it cannot be started, does not exit with 0, or prints no UTF-8.
pub(crate) fn capture(command: &mut Command) -> Result<String, Failure> {
    let command_line = describe(command);
    let output = command
        .stderr(Stdio::inherit())
        .stdin(Stdio::null())
        .output()
        .map_err(|error| cannot_start(&command_line, &error))?;
    if !output.status.success() {
        return Err(Failure(format!("`{command_line}` failed ({})", output.status)));
    }
    String::from_utf8(output.stdout)
        .map_err(|_| Failure(format!("`{command_line}` printed invalid UTF-8")))
}

/// The result of [`stream`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct StreamOutcome {
    pub(crate) status: ExitStatus,
    /// Whether the program was killed because it printed nothing within the idle timeout.
    pub(crate) timed_out: bool,
}

/// Runs a program and passes each line of its stdout to `on_line`. Kills the program if it prints
/// no line for `idle_timeout`.
///
/// # Errors
/// When it cannot be started.
pub(crate) fn stream(
    command: &mut Command,
    idle_timeout: Duration,
    mut on_line: impl FnMut(&str),
) -> Result<StreamOutcome, Failure> {
    let command_line = describe(command);
    let spawned = command.stdin(Stdio::null()).stdout(Stdio::piped()).spawn();
    let mut child = spawned.map_err(|error| cannot_start(&command_line, &error))?;
    let lines = spawn_line_reader(&mut child)?;
    let mut timed_out = false;
    loop {
        match lines.recv_timeout(idle_timeout) {
            Ok(line) => {
                on_line(&line);
                std::io::stdout().flush()?;
            }
            Err(RecvTimeoutError::Disconnected) => break,
            Err(RecvTimeoutError::Timeout) => {
                timed_out = true;
                child.kill()?;
                break;
            }
        }
    }
    Ok(StreamOutcome { status: child.wait()?, timed_out })
}

/// Reads a child's stdout on a thread, so that the caller can wait for lines with a timeout.
fn spawn_line_reader(child: &mut Child) -> Result<mpsc::Receiver<String>, Failure> {
    let stdout = child.stdout.take().ok_or_else(|| Failure::new("the child has no stdout"))?;
    let (sender, receiver) = mpsc::channel();
    std::thread::spawn(move || forward(stdout, &sender));
    Ok(receiver)
}

fn forward(stdout: impl Read, sender: &mpsc::Sender<String>) {
    for line in BufReader::new(stdout).split(b'\n').map_while(Result::ok) {
        if sender.send(String::from_utf8_lossy(&line).into_owned()).is_err() {
            return;
        }
    }
}

/// Searches `PATH` for a program.
pub(crate) fn find_program(name: &str) -> Option<std::path::PathBuf> {
    let paths = std::env::var_os("PATH")?;
    std::env::split_paths(&paths).map(|directory| directory.join(name)).find(|path| path.is_file())
}

/// Removes an option and its value from a command line, and returns the value.
pub(crate) fn take_option(args: &mut Vec<String>, option: &str) -> Option<String> {
    let at = args.windows(2).position(|pair| pair[0] == option)?;
    args.drain(at..at + 2).next_back()
}

/// Removes a flag from a command line, and returns whether it was there.
pub(crate) fn take_flag(args: &mut Vec<String>, flag: &str) -> bool {
    args.extract_if(.., |arg| arg.as_str() == flag).count() > 0
}

/// Whether this is a CI run, in which no test may be skipped silently.
pub(crate) fn is_ci() -> bool {
    std::env::var("CI").is_ok_and(|value| value == "true" || value == "1")
}

/// Prints a heading, runs a step, and returns its result and duration.
pub(crate) fn timed<T>(heading: &str, step: impl FnOnce() -> T) -> (T, Duration) {
    println!("--- {heading}");
    let start = Instant::now();
    let result = step();
    (result, start.elapsed())
}

/// The command line, for messages.
fn describe(command: &Command) -> String {
    let mut words = vec![command.get_program().to_string_lossy().into_owned()];
    words.extend(command.get_args().map(|arg| arg.to_string_lossy().into_owned()));
    if let Some(name) = words[0].rsplit('/').next().map(str::to_owned) {
        words[0] = name;
    }
    words.join(" ")
}

fn cannot_start(command_line: &str, error: &std::io::Error) -> Failure {
    Failure(format!("cannot start `{command_line}`: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(script: &str) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        command
    }

    #[test]
    fn lines_come_in_order_and_with_the_status() {
        let mut lines = Vec::new();
        let outcome =
            stream(&mut shell("echo a; printf b; exit 3"), Duration::from_secs(60), |line| {
                lines.push(line.to_owned());
            });
        assert_eq!(outcome.unwrap().status.code(), Some(3));
        assert_eq!(lines, ["a", "b"]);
    }

    #[test]
    fn a_silent_program_is_killed() {
        let outcome =
            stream(&mut shell("exec sleep 60"), Duration::from_millis(50), |_| {}).unwrap();
        assert!(outcome.timed_out);
        assert!(!outcome.status.success());
    }

    #[test]
    fn failures_name_the_command() {
        let failure = run(&mut shell("exit 2")).unwrap_err();
        assert_eq!(failure.0, "`sh -c exit 2` failed (exit status: 2)");
        let failure = run(&mut Command::new("/nowhere/tool")).unwrap_err();
        assert!(failure.0.starts_with("cannot start `tool`"), "{failure}");
    }
}
