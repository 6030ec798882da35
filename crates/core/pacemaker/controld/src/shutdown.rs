//! The beginning and the end: when the daemon serves, and how a node leaves.

use std::time::Duration;

use cib::{CallOptions, Operation};
use sansio::edge::{Level, Output};
use sansio::{Now, mutant};

use crate::Controller;
use crate::daemon::{Timer, exit};
use crate::manager::{Ask, Purpose};
use crate::state::{Signal, State, Stopping};

/// How long actions, results and the group may take at the end.
const PATIENCE: Duration = Duration::from_secs(20);

impl Controller {
    /// The CIB manager is there: what it says comes first, then the cluster.
    pub(crate) fn manager_ready(&mut self, now: Now) {
        let options = CallOptions::SCOPE_LOCAL.with(CallOptions::NO_CHILDREN);
        let ask = Ask { options, ..Ask::new(Operation::Query) };
        self.ask(now, ask, Purpose::Level);
        self.read_options(now);
        self.cluster.start();
    }

    /// Serves when all is there that it takes.
    pub(crate) fn start_when_ready(&mut self, now: Now) {
        let knows_nodes = self.membership.seq > 0 && self.own.is_some();
        let resources =
            self.resources.as_ref().is_some_and(local_resources::LocalResources::is_ready);
        let ready = self.state == State::Starting && self.has_options && knows_nodes && resources;
        if !ready || self.has_started {
            return;
        }
        self.has_started = true;
        let text = "Pacemaker controller successfully started and accepting connections";
        self.log(Level::Notice, text);
        self.out.push(Output::Ready);
        self.watch_load(now);
        self.connect_fencer();
        self.raise(Signal::Started);
    }

    /// [CTRL-31] This node may leave: what is under way here ends first, then the CIB hears of
    /// it, then the others.
    pub(crate) fn wind_down(&mut self, now: Now) {
        let State::Stopping(step) = self.state else { return };
        if step == Stopping::Group {
            return;
        }
        self.timers.arm_if_idle(Timer::Exit, now.mono + PATIENCE);
        if let Some(resources) = self.resources.as_mut().filter(|_| self.executor.line.is_ready()) {
            let rest = resources.wind_down(now);
            if !rest.is_over() && !mutant::active("CTRL-31/remove") {
                let text = format!(
                    "Waiting for {} pending actions before shutting down",
                    rest.pending.len()
                );
                return self.log(Level::Info, text);
            }
            let has_unwritten = resources.has_unwritten();
            if !rest.active.is_empty() && step == Stopping::Resources {
                let text =
                    format!("Resources are still active at shutdown: {}", rest.active.join(" "));
                self.log(Level::Error, text);
            }
            if has_unwritten && !mutant::active("CTRL-31/weaken") {
                self.state = State::Stopping(Stopping::Results);
                return;
            }
        }
        self.state = State::Stopping(Stopping::Group);
        // [CTRL-34] A good-bye says that nothing runs here any more, which only the DC knows.
        if self.own.is_none() || self.escalated {
            return self.has_left();
        }
        self.timers.arm(Timer::Exit, now.mono + PATIENCE);
        self.cluster.leave(now);
    }

    pub(crate) fn has_left(&mut self) {
        self.log(Level::Info, "Disconnected from the cluster");
        let status = self.exit_status(0);
        self.end(status);
    }

    pub(crate) fn patience_ends(&mut self, _: Now) {
        self.log(
            Level::Error,
            "Exiting: timed out waiting for pending actions, CIB updates or Corosync during \
             shutdown",
        );
        let status = self.exit_status(exit::ERROR);
        self.end(status);
    }
}
