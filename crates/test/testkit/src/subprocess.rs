//! Runs part of a test in a copy of the test binary.
//!
//! The copy runs the same test again, with an argument in its environment. It takes the other
//! branch in [`Subprocess::new`], so the binary needs no separate entry point that would be
//! counted as a test.

use std::process::{Command, Stdio};

const ARGUMENT: &str = "SYSTOLE_TEST_ARGUMENT";

/// The copy prints these around its own output, to separate it from the test harness's.
const BEGIN: &str = "--- subprocess begins\n";
const END: &str = "--- subprocess completed\n";

/// A function that the current test can run in other processes.
#[derive(Debug)]
pub struct Subprocess {
    test: String,
}

impl Subprocess {
    /// In the test, this returns at once. In a copy that [`Self::run`] started, it calls `entry`
    /// with the argument and exits.
    ///
    /// Call it first in a test, on the test's own thread: everything before it also runs in
    /// each copy.
    ///
    /// # Panics
    /// On a thread that the test harness did not name.
    pub fn new(entry: impl FnOnce(&str)) -> Self {
        if let Ok(argument) = std::env::var(ARGUMENT) {
            print!("{BEGIN}");
            entry(&argument);
            print!("{END}");
            std::process::exit(0);
        }
        let thread = std::thread::current();
        let test = thread.name().filter(|name| *name != "main").expect("the thread of a test");
        Self { test: test.to_owned() }
    }

    /// Runs the entry function and returns what it printed. `launcher` is a command, such as
    /// [`unshare`], that executes the command line appended to it.
    ///
    /// # Panics
    /// When the entry function does not complete; the message has all of its output.
    pub fn run(&self, mut launcher: Command, argument: &str) -> String {
        launcher.arg(std::env::current_exe().expect("the path of the test binary"));
        launcher.args(self.harness_arguments()).env(ARGUMENT, argument).stdin(Stdio::null());
        let output = launcher.output().expect("the launcher starts");
        eprint!("{}", String::from_utf8_lossy(&output.stderr));
        Self::printed(&String::from_utf8_lossy(&output.stdout))
    }

    /// The command line that runs the entry function on another machine, where `binary` is a
    /// copy of the test binary. Pass its output to [`Self::printed`].
    pub fn command_line(&self, binary: &str, argument: &str) -> Vec<String> {
        let head = ["env".to_owned(), format!("{ARGUMENT}={argument}"), binary.to_owned()];
        head.into_iter().chain(self.harness_arguments().map(str::to_owned)).collect()
    }

    /// What the entry function printed, taken from the standard output of its process.
    ///
    /// # Panics
    /// When the entry function did not complete.
    pub fn printed(stdout: &str) -> String {
        let own = stdout.split_once(BEGIN).and_then(|(_, rest)| rest.rsplit_once(END));
        own.unwrap_or_else(|| panic!("the subprocess failed:\n{stdout}")).0.to_owned()
    }

    fn harness_arguments(&self) -> [&str; 4] {
        ["--exact", &self.test, "--include-ignored", "--nocapture"]
    }
}

/// Runs the body of a test in the namespaces of [`unshare`].
///
/// # Panics
/// When the body does, or the namespaces cannot be created; they need root.
pub fn isolated(body: impl FnOnce()) {
    print!("{}", Subprocess::new(|_| body()).run(unshare(), ""));
}

/// A launcher for new network, mount, PID and IPC namespaces. They are removed, with every
/// process in them, when the launched program exits.
pub fn unshare() -> Command {
    let mut command = Command::new("unshare");
    command.args(["--net", "--mount", "--pid", "--ipc", "--fork", "--kill-child", "--mount-proc"]);
    command
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_entry_function_runs_in_another_process_with_the_argument() {
        let subprocess = Subprocess::new(|word| print!("{word} {}", std::process::id()));
        let printed = subprocess.run(Command::new("env"), "hello");
        let (word, pid) = printed.split_once(' ').unwrap();
        assert_eq!(word, "hello");
        assert_ne!(pid.parse(), Ok(std::process::id()));
    }

    #[test]
    #[should_panic(expected = "the subprocess failed")]
    fn a_failure_in_the_subprocess_fails_the_test() {
        Subprocess::new(|_| panic!("planted")).run(Command::new("env"), "");
    }
}
