//! The messages of `cibsecret`, and the output of the programs that it runs.

use std::cell::RefCell;
use std::process::{Command, Stdio};

use pcmk_types::codes::ExitCode;

use super::{Done, Failed};
use crate::output::Output;

/// Where messages go, and in which style.
pub(super) struct Console {
    output: RefCell<Output>,
    /// Whether to behave as the shell script that upstream had before Pacemaker 3.0.2. It prints
    /// every message on standard output, after its severity.
    pub(super) is_script: bool,
}

impl Console {
    pub(super) fn new(output: Output, is_script: bool) -> Self {
        Self { output: RefCell::new(output), is_script }
    }

    pub(super) fn value(&self, text: &str) {
        self.output.borrow_mut().embedded("output", text);
    }

    pub(super) fn info(&self, text: &str) {
        let prefix = if self.is_script { "INFO: " } else { "" };
        self.output.borrow_mut().info(&format!("{prefix}{text}"));
    }

    pub(super) fn warn(&self, text: &str) {
        self.problem("WARNING", text);
    }

    /// Runs a program. If it fails, returns its status as a shell would.
    pub(super) fn status(&self, mut command: Command) -> Done {
        if !self.is_script {
            command.stdout(Stdio::null());
        }
        match command.status() {
            Ok(status) if status.success() => Ok(()),
            Ok(status) => Err(Failed::Status(status.code().unwrap_or(128))),
            Err(_) => Err(Failed::Status(127)),
        }
    }

    /// Prints the result of a command, and returns the exit status.
    pub(super) fn finish(self, command: &str, result: Done) -> ExitCode {
        let code = match result {
            Ok(()) => ExitCode::OK,
            Err(Failed::Told(end)) => {
                self.problem("ERROR", &end.why);
                end.code
            }
            Err(Failed::Status(status)) => {
                self.problem("ERROR", &format!("{command}(): failed with rc: {status}"));
                ExitCode::ERROR
            }
        };
        self.output.into_inner().finish(code)
    }

    fn problem(&self, severity: &str, text: &str) {
        let mut output = self.output.borrow_mut();
        if self.is_script {
            output.info(&format!("{severity}: {text}"));
        } else {
            output.error(text);
        }
    }
}
