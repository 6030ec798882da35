//! The daemon's outputs and timers.

use cib_store::BaseJob;
use sansio::TimerTable;
use sansio::edge::{self, Level};

pub(crate) type Output = edge::Output<BaseJob>;

/// The bound on the outputs for one input. It allows for a message to every possible client.
const MAX_OUTPUTS: usize = 1 << 16;

/// The queue of outputs for the driver.
pub(crate) struct Outbox(sansio::Outbox<Output>);

impl Outbox {
    pub(crate) fn new() -> Self {
        Self(sansio::Outbox::with_bound(MAX_OUTPUTS))
    }

    pub(crate) fn push(&mut self, output: Output) {
        self.0.push(output);
    }

    pub(crate) fn log(&mut self, level: Level, text: impl Into<String>) {
        self.push(Output::Log { part: "cib", level, text: text.into() });
    }

    pub(crate) fn pop(&mut self) -> Option<Output> {
        self.0.pop()
    }
}

sansio::timers! {
    pub(crate) enum Timer {
        /// The primary compares the digests of all nodes.
        Digest => "digest",
        /// No peer has acknowledged this node's shutdown request.
        Exit => "exit",
    }
}

pub(crate) type Timers = TimerTable<Timer>;
