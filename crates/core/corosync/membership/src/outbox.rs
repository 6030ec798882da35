//! The queue of outputs for the driver, which all components share so that their order is kept.

use std::collections::VecDeque;

use sansio::NoJob;
use sansio::edge::{Level, Output};
use services::watchdog;

#[derive(Clone, Debug, Default)]
pub(crate) struct Outbox(VecDeque<Output<NoJob>>);

impl Outbox {
    pub(crate) fn push(&mut self, output: Output<NoJob>) {
        self.0.push_back(output);
    }

    pub(crate) fn extend(&mut self, outputs: impl IntoIterator<Item = Output<NoJob>>) {
        self.0.extend(outputs);
    }

    /// Queues a log line. `subsystem` is the name that `logger_subsys` in corosync.conf refers to,
    /// such as `TOTEM`.
    pub(crate) fn log(&mut self, subsystem: &'static str, level: Level, text: impl Into<String>) {
        self.push(Output::Log { part: subsystem, level, text: text.into() });
    }

    pub(crate) fn journal(&mut self, event: &event_journal::Event) {
        self.push(event.to_output());
    }

    /// Queues an output of the watchdog service. All of them are for the driver.
    pub(crate) fn push_watchdog(&mut self, output: watchdog::Output) {
        match output {
            watchdog::Output::ReadMachine => self.push(Output::ReadLoad),
            watchdog::Output::Watchdog(command) => self.push(Output::Watchdog(command)),
            watchdog::Output::Reset(method) => self.push(Output::Reset(method)),
            watchdog::Output::Log { part, level, text } => self.log(part, level, text),
        }
    }

    pub(crate) fn pop(&mut self) -> Option<Output<NoJob>> {
        self.0.pop_front()
    }
}
