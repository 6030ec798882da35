//! How an action ended, in the terms of every client.

use pcmk_types::{ExecStatus, ocf};

/// How an action ended.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    /// One of [`ocf`]'s, or what an agent's standard passes on.
    pub exit: i32,
    /// Whether `exit` is the agent's.
    pub status: ExecStatus,
    /// Why, for people; of one line.
    pub reason: Option<String>,
    /// What the agent said: standard error, else standard output.
    pub output: Option<String>,
}

impl Outcome {
    /// Ended by itself with this status.
    pub fn done(exit: i32) -> Self {
        Self { exit, ..Self::default() }
    }

    /// Not executed, or not to its end.
    pub fn failed(exit: i32, status: ExecStatus, reason: impl Into<String>) -> Self {
        Self { exit, status, reason: Some(reason.into()), output: None }
    }

    /// Whether it succeeded.
    pub fn is_ok(&self) -> bool {
        self.exit == ocf::OK && self.status == ExecStatus::Done
    }
}
