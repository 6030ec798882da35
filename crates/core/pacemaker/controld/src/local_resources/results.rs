//! How actions end: into the history, to whoever waits, to the log and to alerts.

use agents::alerts::{Event, ResourceResult};
use pcmk_types::interval::readable_interval;
use pcmk_types::key::last_failure_id;
use pcmk_types::ocf::{self, agent_status_text};
use pcmk_types::{ExecStatus, FeatureSet, Task};
use sansio::edge::Level;
use sansio::{Now, mutant};

use crate::local_resources::entry::is_state;
use crate::local_resources::op::{Agent, Op};
use crate::local_resources::resources::{Active, LocalResources};

/// Exit statuses that DCs before 3.2.0 know in place of what was not executed.
const CONNECTION_DIED: i32 = 189;
const DECLINED: i32 = 99;
/// How many lines of one action's output are logged.
const OUTPUT_LINES_MAX: usize = 1000;

impl LocalResources {
    /// An action has ended, or is treated so. `agent`: its resource's, if that is
    /// not registered; `active`: what is known of it, if that is not in the table
    /// any more.
    pub(crate) fn ended(
        &mut self,
        now: Now,
        mut op: Op,
        agent: Option<Agent>,
        active: Option<Active>,
    ) {
        let requested =
            || Some(active.as_ref().or(self.active.get(&(op.rsc.clone(), op.call)))?.agent.clone());
        if let Some(agent) = requested()
            .or_else(|| self.agent(&op.rsc).cloned())
            .or_else(|| self.claimed_agent(&op.rsc))
        {
            self.update_claim(&op, &agent);
        }
        if self.probe_again(&op) {
            return;
        }
        self.excuse_probe(&mut op);
        self.distrust_probe(&mut op);
        self.translate(&mut op);
        op.keeps_promotion = self.history.get(&op.rsc).is_some_and(|it| it.keeps_promotion(&op));
        let agent = self.agent(&op.rsc).cloned().or(agent);
        if !op.is_cancelled() && self.is_being_described(&op, agent.as_ref()) {
            return self.late.push((op, agent, active));
        }
        // Ends of one resource are written in their order.
        self.finish_late(now, |(earlier, ..)| earlier.rsc == op.rsc);
        self.finish(now, &op, agent, active);
    }

    fn finish(&mut self, now: Now, op: &Op, agent: Option<Agent>, active: Option<Active>) {
        let at = (op.rsc.clone(), op.call);
        let active = active.or_else(|| self.active.get(&at).cloned());
        let waited_for = if op.is_cancelled() {
            self.is_end_awaited(op, active.as_ref())
        } else {
            !self.record(op, agent.as_ref(), active.as_ref())
        };
        if waited_for {
            self.answer_transition(op, None);
        }
        let is_over = op.interval_ms == 0 || op.is_cancelled();
        if is_over {
            self.active.remove(&at);
        } else if let Some(active) = self.active.get_mut(&at) {
            active.is_known = true;
        }
        self.log_end(op, active.is_some() && is_over);
        self.tell_alerts(now, op);
        self.finish_deletions(now, op);
        if let Some(agent) = agent.filter(|_| !op.is_deleted) {
            self.remember(&agent, op);
        }
    }

    fn translate(&self, op: &mut Op) {
        let level = self.standing.dc_level.as_str();
        let is_old = !FeatureSet::parse(level).has_not_connected_status();
        let exit = match op.status {
            Some(ExecStatus::NotConnected) if is_old => CONNECTION_DIED,
            Some(ExecStatus::Invalid) if is_old => DECLINED,
            // Whether that is an error the scheduler says.
            Some(ExecStatus::Error) if is_state(op.exit) => {
                op.status = Some(ExecStatus::Done);
                return;
            }
            _ => return,
        };
        (op.exit, op.status) = (exit, Some(ExecStatus::Error));
    }

    /// Writes an end into the CIB, where the DC sees it. False: it is not there,
    /// and whoever waits has to be told.
    fn record(&mut self, op: &Op, agent: Option<&Agent>, active: Option<&Active>) -> bool {
        if !op.is_recorded() {
            return false;
        }
        if let Some(agent) = agent.filter(|_| !op.is_deleted) {
            self.write_entry(op, agent, active.map_or(0, |active| active.lock_s));
            return true;
        }
        let why = "resource information was removed since it was initiated";
        let text = format!("Not recording {} result in CIB because {why}", op.name());
        self.log(Level::Notice, text);
        false
    }

    /// An action was cancelled. Whether somebody waits for that, and will not see
    /// it by the history.
    fn is_end_awaited(&mut self, op: &Op, active: Option<&Active>) -> bool {
        if op.interval_ms == 0 {
            return true;
        }
        let Some(active) = active else { return false };
        // [LRM-17] The entry of a monitor that has never run is pending, or absent. It must not
        // stay, because the scheduler would take the monitor for active after the next start.
        if active.op.is_postponed() && !active.is_known && op.key.is_some() {
            self.forget_entry_of(op, -1);
            return active.is_to_go || op.is_deleted;
        }
        if active.is_to_go && op.key.is_some() {
            self.forget_entry_of(op, op.call);
            if self.forget_degraded_result(op) {
                return true;
            }
            // The entry of its last failure stays: the DC would see nothing go.
            let record = self.history.get(&op.rsc);
            let failed = record.and_then(|record| record.failed.as_ref());
            return failed.is_some_and(|failed| failed.name() == op.name());
        }
        op.is_deleted
    }

    /// [LRM-16] A degraded result is stored as the last failure, but the scheduler reads it as the
    /// success of a monitor that is still active. Returns whether the cancelled monitor had one.
    fn forget_degraded_result(&mut self, cancelled: &Op) -> bool {
        let is_degraded = |op: &mut Op| {
            op.name() == cancelled.name()
                && (op.exit == ocf::DEGRADED
                    || op.exit == ocf::DEGRADED_PROMOTED && !mutant::active("LRM-16/weaken"))
                && !mutant::active("LRM-16/remove")
        };
        let record = self.history.get_mut(&cancelled.rsc);
        let Some(result) = record.and_then(|it| it.failed.take_if(is_degraded)) else {
            return false;
        };
        self.forget_entry(&result.rsc, &last_failure_id(&result.rsc), result.call);
        true
    }

    /// The DC, crmsh and people read these lines.
    fn log_end(&mut self, op: &Op, is_confirmed: bool) {
        let (rsc, node) = (&op.rsc, &self.node.name);
        let mut text = format!("Result of {} operation for {rsc} on {node}: ", op.readable());
        let status = op.status.unwrap_or_default();
        let level = match status {
            ExecStatus::Done => {
                text.push_str(agent_status_text(op.exit));
                Level::Notice
            }
            ExecStatus::Timeout => {
                let within = readable_interval(u64::try_from(op.timeout_ms).unwrap_or(0));
                text.push_str(&format!("{status} after {within}"));
                Level::Error
            }
            ExecStatus::Cancelled => {
                text.push_str(&status.to_string());
                Level::Info
            }
            _ => {
                text.push_str(&status.to_string());
                Level::Error
            }
        };
        let has_failed = status != ExecStatus::Done || op.exit != ocf::OK;
        if let Some(reason) = op.reason.as_ref().filter(|_| has_failed) {
            text.push_str(&format!(" ({reason})"));
        }
        let confirmed = if is_confirmed { "confirmed" } else { "unconfirmed" };
        text.push_str(&format!(" | graph action {confirmed}; call={} key={}", op.call, op.name()));
        if status == ExecStatus::Done {
            text.push_str(&format!(" rc={}", op.exit));
        }
        let node = node.clone();
        self.log(level, text);
        if let Some(output) = op.output.as_ref().filter(|_| op.exit != ocf::OK) {
            self.log_output(&format!("{}@{node}", op.name()), output);
        }
    }

    /// Logs the end of an agent's output. All of it could stall the event loop for seconds.
    fn log_output(&mut self, action: &str, output: &str) {
        let omitted = output.lines().count().saturating_sub(OUTPUT_LINES_MAX);
        if omitted > 0 {
            let text = format!(
                "{action} printed {omitted} more lines; only the last {OUTPUT_LINES_MAX} are logged"
            );
            self.log(Level::Notice, text);
        }
        for line in output.lines().skip(omitted) {
            self.log(Level::Notice, format!("{action} output [ {line} ]"));
        }
    }

    fn tell_alerts(&mut self, now: Now, op: &Op) {
        if op.action == Task::MetaData {
            return;
        }
        let node = self.node.name.clone();
        let amount = |number: i32| u32::try_from(number).unwrap_or(0);
        let result = ResourceResult {
            node: &node,
            rsc: &op.rsc,
            action: &op.action,
            interval_ms: op.interval_ms,
            expected: op.expected(),
            exit: op.exit,
            status: op.status.unwrap_or_default(),
            exec_time_ms: amount(op.exec_ms),
            timeout_ms: amount(op.timeout_ms),
            feature_set: FeatureSet::parse(&self.standing.dc_level),
        };
        self.tell_of(now, &Event::Resource(result));
    }

    /// Ends that waited for an agent's answer.
    pub(crate) fn finish_late(&mut self, now: Now, is_it: impl Fn(&Late) -> bool) {
        let (ready, waiting) = std::mem::take(&mut self.late).into_iter().partition(is_it);
        self.late = waiting;
        let ready: Vec<Late> = ready;
        for (op, agent, active) in ready {
            self.finish(now, &op, agent, active);
        }
    }
}

/// An end with what is known beside it.
pub(crate) type Late = (Op, Option<Agent>, Option<Active>);
