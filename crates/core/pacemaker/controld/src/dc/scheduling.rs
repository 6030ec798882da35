//! The client of the scheduler: it gets the CIB as we see it, and says what is to
//! be done.

use std::time::Duration;

use cib::{CallOptions, Operation};
use crm_ipc::Codec;
use ha_xml::{Form, NodeRef};
use messages::ConfiguredNode;
use sansio::edge::{Channel, Frame, Level, Output, PersistId};
use sansio::{Mono, Now, mutant};

use crate::Controller;
use crate::daemon::{Timer, exit};
use crate::line::{Line, Stage};
use crate::manager::{Ask, Purpose};
use crate::note::{Heading, seconds, system};
use crate::seen::Promotions;
use crate::state::{Finalizing, Scheduling, Signal, State, Stopping};

const SERVICE: &str = "pengine";
/// Where the scheduler keeps its inputs, too.
pub const FOLDER: &str = "/var/lib/pacemaker/pengine";
const ATTEMPTS: u32 = 30;
const RETRY: Duration = Duration::from_secs(1);
/// How long a calculation may take before another node may try to do better.
const PATIENCE: Duration = Duration::from_secs(120);
/// The scheduler wanted to look again at a time that is past.
const AT_ONCE: Duration = Duration::from_millis(500);

/// The connection to the scheduler; there is one while we decide.
#[derive(Clone, Debug)]
pub(crate) struct Scheduler {
    pub(crate) line: Line,
    /// The CIB with which it was lost is kept, or was.
    has_wreck: bool,
}

impl Scheduler {
    pub(crate) fn new(codec: Codec) -> Self {
        Self { line: Line::new(codec), has_wreck: false }
    }
}

impl Controller {
    pub(crate) fn connect_scheduler(&mut self) {
        if self.scheduler.line.stage == Stage::Off && self.leading {
            let conn = self.new_conn();
            self.scheduler.line.connecting(conn);
            self.out.push(Output::Connect { conn, service: SERVICE.into() });
        }
    }

    pub(crate) fn scheduler_connected(&mut self, now: Now) {
        self.scheduler.line.ready();
        if matches!(self.state, State::Scheduling(_)) {
            self.schedule(now);
        }
    }

    pub(crate) fn disconnect_scheduler(&mut self) {
        self.timers.disarm(Timer::Scheduler);
        if self.scheduler.line.stage != Stage::Off {
            let conn = self.scheduler.line.conn();
            self.scheduler.line.stage = Stage::Off;
            self.out.push(Output::Close { conn, why: "this node is no longer the DC".into() });
        }
    }

    /// The scheduler is gone, or not there yet. It is started again; so is what it
    /// was asked.
    pub(crate) fn scheduler_closed(&mut self, now: Now, why: &str) {
        let was_ready = self.scheduler.line.is_ready();
        self.scheduler.line.stage = Stage::Off;
        if was_ready {
            let text =
                format!("Lost connection to the scheduler (will attempt to reconnect): {why}");
            self.log(Level::Critical, text);
        } else if self.scheduler.line.attempts >= ATTEMPTS {
            let text = format!("Could not connect to the scheduler {ATTEMPTS} times: {why}");
            return self.fail(now, Level::Error, text);
        }
        let was_at_work = matches!(self.state, State::Scheduling(Scheduling::Calculating { .. }));
        if was_at_work && !std::mem::replace(&mut self.scheduler.has_wreck, true) {
            let ask = Ask { options: CallOptions::SCOPE_LOCAL, ..Ask::new(Operation::Query) };
            self.ask(now, ask, Purpose::Wreck);
        }
        if let State::Scheduling(step) = &mut self.state {
            *step = Scheduling::Waiting;
        }
        self.timers.arm(Timer::Scheduler, now.mono + RETRY);
    }

    /// The scheduler may have ended because of what it was asked: whoever finds out why
    /// needs it. Once in a life, as it may end each time.
    pub(crate) fn wreck_read(&mut self, cib: Option<NodeRef<'_>>) {
        let Some(cib) = cib.filter(|cib| cib.is("cib")) else { return };
        let name = format!("pe-core-{}.bz2", self.config.uuid);
        let text = format!(
            "Saving the CIB to {FOLDER}/{name} because the scheduler disconnected during a \
             calculation"
        );
        self.log(Level::Notice, text);
        let mut text = String::new();
        cib.write(Form::FORMATTED, &mut text);
        let bytes = messages::compress(text.as_bytes());
        self.out.push(Output::Persist { id: PersistId(1), name, bytes });
    }

    pub(crate) fn wreck_is_lost(&mut self, errno: i32) {
        let text = format!(
            "Could not save the CIB in {FOLDER} after the scheduler disconnected: errno {errno}"
        );
        self.log(Level::Error, text);
    }

    /// [CTRL-20] The scheduler is to look at the cluster as it is now.
    pub(crate) fn schedule(&mut self, now: Now) {
        let is_quiet = !self.manager.has_changes_under_way() || mutant::active("CTRL-20/remove");
        match &mut self.state {
            State::Scheduling(Scheduling::Calculating { stale, .. }) => {
                // It works on one thing at a time.
                *stale = true;
                return;
            }
            // What has changed was told before the answer comes: it has it.
            State::Scheduling(Scheduling::Reading { .. }) if is_quiet => return,
            State::Scheduling(step) => *step = Scheduling::Waiting,
            _ => return,
        }
        if !self.scheduler.line.is_ready() {
            return self.connect_scheduler();
        }
        if let Some(until) = self.roster.all_back_by(now.mono) {
            return self.timers.arm(Timer::Return, until);
        }
        if is_quiet && self.timers.deadline(Timer::Delay).is_none() {
            let options = CallOptions::SCOPE_LOCAL;
            let ask = Ask { options, ..Ask::new(Operation::Query) };
            let call = self.ask(now, ask, Purpose::Input);
            self.state = State::Scheduling(Scheduling::Reading { call });
        }
    }

    /// The CIB manager has answered something: what waited for all answers goes on.
    pub(crate) fn cib_is_quiet(&mut self, now: Now) {
        if self.manager.has_changes_under_way() {
            return;
        }
        match self.state {
            State::Scheduling(Scheduling::Waiting) => self.schedule(now),
            State::Finalizing(Finalizing::Answering) => self.check_join(now),
            State::Stopping(Stopping::Resources | Stopping::Results) => self.wind_down(now),
            _ => {}
        }
    }

    pub(crate) fn input_read(&mut self, now: Now, call: i32, rc: i32, cib: Option<NodeRef<'_>>) {
        if self.state != State::Scheduling(Scheduling::Reading { call }) {
            return;
        }
        let Some(cib) = cib.filter(|cib| rc >= 0 && cib.is("cib")) else {
            let why = ha_types::codes::LegacyCode(rc).text();
            let text = format!("Could not retrieve the Cluster Information Base: {why}");
            return self.fail(now, Level::Error, text);
        };
        self.learn_nodes(cib);
        self.unattended = Promotions::unattended(cib);
        let (absent, given_up) = (self.absent(now, cib), self.given_up(cib));
        let input = self.as_we_see_it(now, cib, &[&absent[..], &given_up].concat());
        let heading = Heading {
            task: "pe_calc",
            to: system::SCHEDULER,
            from: system::CONTROLLER,
            host: None,
        };
        let note = self.request(now, heading).around(input.root());
        let reference = note.reference();
        let conn = self.scheduler.line.conn();
        match self.scheduler.line.request(true, note.text().as_bytes()) {
            Ok((_, frame)) => {
                self.out.push(Output::Frame { conn, frame });
                let until = now.mono + PATIENCE;
                let step = Scheduling::Calculating { reference, until, stale: false };
                self.state = State::Scheduling(step);
            }
            Err(why) => {
                let text = format!("Could not contact the scheduler: {why}");
                return self.fail(now, Level::Error, text);
            }
        }
        self.write_absent(now, &absent);
        for state in &given_up {
            self.change(
                now,
                Ask::modify("status", state),
                "Correction of a member's expected state",
            );
        }
    }

    /// Nodes of the configuration are known also when they have never been seen.
    fn learn_nodes(&mut self, cib: NodeRef<'_>) {
        let nodes = cib.child("configuration").and_then(|section| section.child("nodes"));
        let entries = nodes.into_iter().flat_map(NodeRef::elements).filter_map(|node| {
            let (uuid, name) = (node.xml_id()?.to_owned(), node.attr("uname")?.to_owned());
            Some(ConfiguredNode { uuid, name })
        });
        let entries: Vec<ConfiguredNode> = entries.collect();
        self.cluster.with_peers(|peers| peers.set_configured(&entries));
    }

    pub(crate) fn scheduler_said(&mut self, now: Now, frame: &Frame) {
        if frame.channel == Channel::Response {
            return;
        }
        let reply = match self.scheduler.line.read(frame) {
            Ok((_, reply)) => reply,
            Err(why) => {
                let text = format!("Dropping invalid message from the scheduler: {why}");
                return self.log(Level::Error, text);
            }
        };
        let State::Scheduling(Scheduling::Calculating { reference, stale, .. }) = &self.state
        else {
            return;
        };
        if reply.root().attr("reference") != Some(reference) {
            return self.log(Level::Info, "Ignoring an obsolete scheduler calculation");
        }
        if *stale && !mutant::active("CTRL-20/weaken") {
            self.state = State::Scheduling(Scheduling::Waiting);
            return self.schedule(now);
        }
        self.raise(Signal::Calculated(reply));
    }

    pub(crate) fn scheduler_deadline(&self) -> Option<Mono> {
        match &self.state {
            State::Scheduling(Scheduling::Calculating { until, .. }) => Some(*until),
            _ => None,
        }
    }

    pub(crate) fn scheduler_is_late(&mut self, _: Now) {
        let limit = PATIENCE.as_secs();
        let text = format!(
            "The scheduler did not respond within {limit}s: exiting so that another node can \
             become DC"
        );
        self.log(Level::Error, text);
        self.end(exit::FATAL);
    }

    /// Rules may say something else later: the scheduler says when, and looks again
    /// at the latest after `cluster-recheck-interval`.
    pub(crate) fn wait_for_recheck(&mut self, now: Now) {
        // An interval of 0 turns off polling only. Failure timeouts and rules still expire.
        let interval = Some(self.options.recheck_interval).filter(|interval| !interval.is_zero());
        let wanted = self.course.recheck_by().map(|at| {
            let left = u64::try_from(at.saturating_sub(seconds(now))).unwrap_or(0);
            if left == 0 { AT_ONCE } else { Duration::from_secs(left) }
        });
        if let Some(wait) = wanted.into_iter().chain(interval).min() {
            self.timers.arm(Timer::Recheck, now.mono + wait);
        }
    }

    /// The recheck timer is monotonic, but rules and failure timeouts follow the wall clock.
    /// This check runs every `period` and catches a forward step of that clock.
    pub(crate) fn recheck_if_clock_stepped(&mut self, now: Now, period: Duration) {
        let is_overdue = self.course.recheck_by().is_some_and(|at| at <= seconds(now));
        let deadline = self.timers.deadline(Timer::Recheck);
        if is_overdue && deadline.is_some_and(|at| at > now.mono + period) {
            self.recheck(now);
        }
    }

    pub(crate) fn recheck(&mut self, now: Now) {
        self.log(Level::Info, "Cluster Recheck Timer just popped");
        self.read_options(now);
        self.raise(Signal::Calculate("Cluster Recheck Timer"));
    }
}
