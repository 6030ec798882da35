//! A daemon that fails to start: it logs the reason and exits.

use std::collections::VecDeque;
use std::time::Duration;

use sansio::edge::{Input, Level, Output};
use sansio::{JobId, Mono, NoJob, Now};

use crate::Machine;

/// Corosync's exit status for an invalid configuration.
const EXIT_CONFIGURATION: u8 = 8;

pub(super) struct FailedStart {
    out: VecDeque<Output<&'static str>>,
}

impl FailedStart {
    pub(super) fn new(reason: String) -> Self {
        let log = Output::Log { part: "MAIN", level: Level::Error, text: reason };
        Self { out: [log, Output::Exit { code: EXIT_CONFIGURATION }].into() }
    }
}

impl Machine for FailedStart {
    fn handle(&mut self, _: Now, _: Input<NoJob>) {}

    fn end_job(&mut self, _: Now, _: JobId, _: Option<&str>) {}

    fn handle_timeout(&mut self, _: Now) {}

    fn poll_output(&mut self) -> Option<Output<&'static str>> {
        self.out.pop_front()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        None
    }

    fn pause_limit(&self) -> Option<Duration> {
        None
    }

    fn state(&self) -> &'static str {
        "stopped"
    }

    fn last_timer(&self) -> Option<&'static str> {
        None
    }
}
