//! A daemon that does not start: it says why and ends.

use std::collections::VecDeque;
use std::time::Duration;

use sansio::edge::{Input, Level, Output};
use sansio::{JobId, Mono, NoJob, Now};

use crate::Machine;

/// Exit status of a daemon whose configuration is refused.
const EXIT_CONFIGURATION: u8 = 8;

pub(super) struct Refusal {
    out: VecDeque<Output<&'static str>>,
}

impl Refusal {
    pub(super) fn new(why: String) -> Self {
        let log = Output::Log { part: "MAIN", level: Level::Error, text: why };
        Self { out: [log, Output::Exit { code: EXIT_CONFIGURATION }].into() }
    }
}

impl Machine for Refusal {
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
