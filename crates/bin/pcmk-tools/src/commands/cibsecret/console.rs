//! The messages of `cibsecret`, and the output of the programs that it runs.

use std::cell::RefCell;
use std::process::{Command, Stdio};

use pcmk_types::codes::ExitCode;

use super::error::SecretError;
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
    pub(super) fn run(&self, mut command: Command) -> Result<(), SecretError> {
        if !self.is_script {
            command.stdout(Stdio::null());
        }
        match command.status() {
            Ok(status) if status.success() => Ok(()),
            Ok(status) => Err(SecretError::Step(status.code().unwrap_or(128))),
            Err(_) => Err(SecretError::Step(127)),
        }
    }

    /// Prints the error if `command` has failed, and returns the exit status.
    pub(super) fn finish(self, command: &str, result: Result<(), SecretError>) -> ExitCode {
        let code = match result {
            Ok(()) => ExitCode::OK,
            Err(error) => {
                match error {
                    SecretError::Step(_) => self.problem("ERROR", &format!("{command}(): {error}")),
                    _ => self.problem("ERROR", &error.to_string()),
                }
                error.exit_code(self.is_script)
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
