//! The queue of outputs that all parts of the daemon share.

use sansio::edge::{Level, Output};
use sansio::{NoJob, Outbox};

/// The most outputs that one input can cause. It allows for an output to every connected client.
const MAX_OUTPUTS: usize = 1 << 16;

pub(crate) struct Outputs(Outbox<Output<NoJob>>);

impl Outputs {
    pub(crate) fn new() -> Self {
        Self(Outbox::with_bound(MAX_OUTPUTS))
    }

    pub(crate) fn push(&mut self, output: Output<NoJob>) {
        self.0.push(output);
    }

    pub(crate) fn pop(&mut self) -> Option<Output<NoJob>> {
        self.0.pop()
    }

    /// Whether the queue is half full. One message can contain any number of updates, so log
    /// messages and alerts are dropped from then on [ATTR-16].
    pub(crate) fn is_crowded(&self) -> bool {
        self.0.is_half_full()
    }

    pub(crate) fn log(&mut self, level: Level, text: impl Into<String>) {
        if !self.is_crowded() {
            self.push(Output::Log { part: "attrd", level, text: text.into() });
        }
    }
}
