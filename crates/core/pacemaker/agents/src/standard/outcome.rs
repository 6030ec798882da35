//! The result of an agent's action, independent of the agent's standard.

use pcmk_types::{ExecStatus, ocf};

/// The result of an action: the equivalent of Pacemaker's `pcmk__action_result_t`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    /// The exit status, normally one of the codes in [`ocf`].
    pub exit: i32,
    /// Whether the agent ran to completion. If not, the cluster chose `exit`.
    pub status: ExecStatus,
    /// The exit reason: one line for the administrator.
    pub reason: Option<String>,
    /// The agent's stderr, or its stdout if stderr is empty.
    pub output: Option<String>,
}

impl Outcome {
    /// The agent ran to completion and returned `exit`.
    pub fn done(exit: i32) -> Self {
        Self { exit, ..Self::default() }
    }

    /// The agent could not be executed, or did not run to completion.
    pub fn failed(exit: i32, status: ExecStatus, reason: impl Into<String>) -> Self {
        Self { exit, status, reason: Some(reason.into()), output: None }
    }

    pub fn is_ok(&self) -> bool {
        self.exit == ocf::OK && self.status == ExecStatus::Done
    }
}
