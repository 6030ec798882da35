//! What `corosync -t` prints, and its exit status.

use crate::config::Config;
use crate::error::ConfigError;

/// The result of validating a configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ValidationReport {
    /// The lines for standard error. Upstream also logs them.
    pub lines: Vec<String>,
    pub exit_code: u8,
}

/// The last line after a successful validation. Upstream prints it too.
pub const EXITING: &str = "Corosync Cluster Engine exiting normally";

impl ValidationReport {
    pub fn of(outcome: Result<&Config, &ConfigError>) -> Self {
        match outcome {
            Ok(config) => {
                let mut lines = config.warnings.clone();
                lines.push(EXITING.to_owned());
                Self { lines, exit_code: 0 }
            }
            Err(error) => {
                let code = error.exit_code();
                let exiting = format!("Corosync Cluster Engine exiting with status {code}");
                Self { lines: vec![error.to_string(), exiting], exit_code: code }
            }
        }
    }
}
