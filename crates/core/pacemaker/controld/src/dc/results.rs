//! Matches action results to the transition, and counts failures.

mod lost;
mod patch;

use std::time::Duration;

use cib_status::Entry;
use ha_xml::NodeRef;
use pcmk_types::key::{parse_op_key, parse_transition_key};
use pcmk_types::ocf::agent_status_text;
use pcmk_types::score::{INFINITY, parse_score};
use pcmk_types::{ExecStatus, Task, ocf};
use sansio::edge::Level;
use sansio::mutant;
use transition::{Action, ActionKind};

use super::transition::{Abort, Transition, ignores_failure, target};
use crate::fsm::{Fsm, Signal, State};
use crate::links::attrd::{AttrdLink, Attribute};
use crate::links::cib::{CibLink, CibRequest};
use crate::message::data;
use crate::nodes::{Expected, JoinPhase, Nodes};
use crate::runtime::Runtime;

/// The transition number of an action that a tool requested.
const EXTERNAL: i64 = -1;

/// An `<lrm_rsc_op>`.
struct ActionResult<'a> {
    /// The operation key: resource, action and interval.
    key: &'a str,
    node: &'a str,
    /// The ID of the `<node_state>` that holds the entry.
    node_id: Option<&'a str>,
    status: ExecStatus,
    rc: i32,
    call: i32,
    /// The time of the result, by its node's clock.
    changed_s: Option<i64>,
    /// The node has repeated its history at a join.
    is_replayed: bool,
}

impl<'a> ActionResult<'a> {
    fn read(entry: NodeRef<'a>, node_id: Option<&'a str>) -> Self {
        let number = |name: &str| entry.attr(name).and_then(|text| text.parse().ok());
        let rc = ocf::without_degradation(number("rc-code").unwrap_or(-1));
        Self {
            key: entry.attr("operation_key").unwrap_or_default(),
            node: entry.attr("on_node").unwrap_or("unknown node"),
            node_id,
            status: ExecStatus::from_history(number("op-status").unwrap_or(0)),
            rc,
            call: number("call-id").unwrap_or(-1),
            changed_s: Entry(entry).changed_s(),
            is_replayed: entry.attr("crm-debug-origin") == Some("build_active_RAs"),
        }
    }

    /// [CTRL-61] Whether the action was cancelled or refused, so that its exit status means nothing.
    fn is_unexecuted(&self, action: &Action) -> bool {
        let is_unexecuted = match self.status {
            ExecStatus::Cancelled => action.header.operation != Task::Cancel,
            ExecStatus::Invalid => true,
            _ => false,
        };
        let is_missed = mutant::active("CTRL-61/weaken") && action.header.operation != Task::Stop;
        is_unexecuted && !is_missed && !mutant::active("CTRL-61/remove")
    }
}

/// How a failure is counted.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Counting {
    /// Only recurring actions, starts, stops, promotions and demotions count.
    Normal,
    /// Every action counts, so that `crm_resource --fail` takes effect.
    External,
    /// With `on-fail=ignore`, only the time of the failure is recorded.
    Ignored,
}

pub(crate) struct Results<'a> {
    pub(crate) rt: &'a mut Runtime,
    pub(crate) fsm: &'a mut Fsm,
    pub(crate) nodes: &'a Nodes,
    pub(crate) cib: &'a mut CibLink,
    pub(crate) attrd: &'a mut AttrdLink,
    pub(crate) transition: &'a mut Transition,
}

impl Results<'_> {
    /// [CTRL-21] Handles a new or changed history entry, from the CIB or directly from its node.
    pub(crate) fn on_entry(&mut self, entry: NodeRef<'_>, node_id: Option<&str>) {
        let Some(key) = entry.attr("transition-key").filter(|_| entry.is(Entry::ELEMENT)) else {
            return;
        };
        let result = ActionResult::read(entry, node_id);
        if result.status == ExecStatus::Pending {
            return self.on_pending(entry, key, &result);
        }
        let Some((action, number, target_rc, uuid)) = parse_transition_key(key) else {
            let text = format!("Can't process action {} result: bad key '{key}'", result.key);
            self.rt.log(Level::Error, text);
            return self.abort(Abort::restart("Bad event").by(result.key));
        };
        let is_foreign = uuid != self.transition.uuid() && !mutant::active("CTRL-21/remove");
        let is_earlier = i64::from(self.transition.number()) != number;
        let is_late = is_earlier && !mutant::active("CTRL-21/weaken");
        let (reason, description) = if number == EXTERNAL {
            ("Unexpected event", "initiated outside of the cluster")
        } else if action < 0 || is_foreign {
            if self.confirm_foreign_cancellation(&result) {
                return;
            }
            ("Foreign event", "initiated by a different DC")
        } else if !is_late
            && !self.transition.is_complete()
            && !self.is_later_failure(&result, action, target_rc)
            && !lost::is_timeout_entry(Entry(entry))
        {
            return self.on_expected(&result, action, target_rc);
        } else if parse_op_key(result.key).is_some_and(|(_, _, interval)| interval > 0) {
            if result.status == ExecStatus::Cancelled {
                self.confirm_cancellation(result.key, node_id);
                return;
            }
            let is_first = self.transition.delayed_monitors.remove(node_id, result.key);
            let is_healthy = result.status == ExecStatus::Done && result.rc == target_rc;
            if is_first && is_healthy && !self.transition.is_complete() {
                return self.transition.delayed_monitors.request_follow_up();
            }
            ("Change in recurring result", "arrived after initial scheduling")
        } else if is_earlier {
            ("Old event", "arrived really late")
        } else {
            ("Inactive graph", "arrived late")
        };
        self.abort(Abort::restart(reason).by(result.key));
        let label = label(number, action, &result);
        // A cancelled monitor repeats the exit status of its last run.
        let has_run = !matches!(result.status, ExecStatus::Invalid | ExecStatus::Cancelled);
        if has_run && result.rc != target_rc && !result.is_replayed {
            if !self.transition.note_unexpected_failure(key) {
                return;
            }
            let is_ignored =
                !Entry(entry).is_recurring() && Entry(entry).on_fail() == Some("ignore");
            let counting = match number {
                EXTERNAL => Counting::External,
                _ if is_ignored => Counting::Ignored,
                _ => Counting::Normal,
            };
            self.count_failure(&result, counting);
            self.log_failure(&label, &result, target_rc, &format!(" event='{description}'"));
        } else {
            let text = format!("{label}: {description} | rc={} target-rc={target_rc}", result.rc);
            self.rt.log(Level::Info, text);
        }
    }

    /// Handles a pending history entry. A claim aborts the transition, so that the next one probes
    /// the resource. [CLAIM-11] An action that reports a queue time gets a longer timeout.
    fn on_pending(&mut self, entry: NodeRef<'_>, key: &str, result: &ActionResult<'_>) {
        if cib_status::Entry(entry).claim().is_some() {
            return self.abort(Abort::restart("Unverified claim").by(result.key));
        }
        let Some((id, number, _, uuid)) = parse_transition_key(key) else { return };
        let is_current =
            uuid == self.transition.uuid() && number == i64::from(self.transition.number());
        let Some(index) = self.transition.find(id).filter(|_| is_current) else { return };
        if let Some(wait_ms) = crate::xml::number::<u32>(entry, "queue-time").filter(|ms| *ms > 0) {
            self.transition.await_result(self.rt, index, Duration::from_millis(wait_ms.into()));
        }
        if result.node_id.is_some_and(|id| self.nodes.lists_pending_actions(id)) {
            self.transition.on_recorded(self.rt.now().mono, index);
        }
    }

    /// [CTRL-23] An action whose result does not arrive in time has failed.
    pub(crate) fn on_timeout(&mut self) {
        let Some(index) = self.transition.pop_timed_out(self.rt.now().mono) else { return };
        let Some(action) = self.transition.action(index).cloned() else { return };
        let (node, key, timeout) = (target(&action), &action.header.key, action.timeout_ms());
        let text = format!(
            "Node {node} did not send {key} result within {timeout}ms (action timeout plus \
             cluster-delay)"
        );
        self.rt.log(Level::Error, text);
        if self.transition.is_complete() {
            return;
        }
        if mutant::active("CTRL-23/remove") {
            return self.transition.confirm(index, false);
        }
        self.transition.confirm(index, true);
        self.abort(Abort::restart("Action lost"));
        if action.header.kind != ActionKind::Resource || mutant::active("CTRL-23/weaken") {
            return;
        }
        // Without an entry in the CIB, the scheduler would still see the action as pending.
        let key = self.transition.key_of(&action);
        let is_promoted = self.transition.may_be_promoted(&action);
        let (feature_set, now_s) = (self.fsm.feature_set(), self.rt.epoch_s());
        let entry = lost::timeout_entry(&action, &key, is_promoted, feature_set, now_s);
        if let Some((operation, state)) = entry {
            let description = format!("Recording the timeout of {operation}");
            self.cib.update(self.rt, CibRequest::modify("status", &state), description);
        }
    }

    /// [CTRL-21] Handles the report that the action with this key has deleted a history. That
    /// confirms only an `lrm_delete` of the current transition. Returns false if the key is
    /// invalid.
    pub(crate) fn on_deletion(&mut self, key: &str) -> bool {
        let Some((id, number, _, uuid)) = parse_transition_key(key) else { return false };
        let transition = &mut *self.transition;
        let is_current = uuid == transition.uuid() && number == i64::from(transition.number());
        let deletion = transition.find(id).filter(|index| {
            transition
                .action(*index)
                .is_some_and(|action| action.header.operation == Task::LrmDelete)
        });
        if let Some(index) = deletion.filter(|_| is_current) {
            transition.confirm(index, false);
        }
        true
    }

    /// [CTRL-59] A node has not started these probes, so the transition may send them again.
    pub(crate) fn on_returned_probes(&mut self, message: NodeRef<'_>) {
        let probes = data(message).into_iter().flat_map(NodeRef::elements);
        let keys = probes.filter_map(|probe| parse_transition_key(probe.attr("transition-key")?));
        let transition = &mut *self.transition;
        let current = keys.filter(|(_, number, _, uuid)| {
            *uuid == transition.uuid() && *number == i64::from(transition.number())
        });
        let probes = current.filter_map(|(id, ..)| transition.find(id)).collect();
        transition.take_back_probes(self.rt, probes);
    }

    /// [CTRL-60] Whether a recurring action has failed after its first result confirmed it. It
    /// reports every result with the key of the transition that started it.
    fn is_later_failure(&self, result: &ActionResult<'_>, id: i64, target_rc: i32) -> bool {
        let Some((execution, index)) = self.transition.execution().zip(self.transition.find(id))
        else {
            return false;
        };
        let is_missed = mutant::active("CTRL-60/remove")
            || (mutant::active("CTRL-60/weaken") && result.rc != ocf::NOT_RUNNING);
        let has_succeeded = execution.is_confirmed(index) && !execution.is_failed(index);
        has_succeeded
            && execution.action(index).interval_ms() > 0
            && result.rc != target_rc
            && !is_missed
    }

    /// Handles a result that has the number of the running transition.
    fn on_expected(&mut self, result: &ActionResult<'_>, id: i64, target_rc: i32) {
        let Some((execution, index)) = self.transition.execution().zip(self.transition.find(id))
        else {
            return self.abort(Abort::restart("Unknown event").by(result.key));
        };
        if execution.is_confirmed(index) {
            return;
        }
        let action = execution.action(index);
        // A resource's history must never confirm a fencing or a shutdown.
        if action.header.kind != ActionKind::Resource {
            let abort = Abort::restart("Resource result for a non-resource action");
            return self.abort(abort.by(result.key));
        }
        let is_ignored = ignores_failure(action);
        let connects = action.is_connection() && action.header.operation == Task::Start;
        let is_unexecuted = result.is_unexecuted(action);
        let is_delayed = action.interval_ms() > 0 && action.meta("start-delay").is_some();
        if is_unexecuted
            || (result.rc != target_rc && !(is_ignored && may_ignore(action, result.rc)))
        {
            let priority = abort_priority(action, execution.priority(index));
            // [CTRL-58] After a refresh, each active resource would otherwise cost a transition.
            let is_discovery = action.is_probe()
                && !is_unexecuted
                && !action.is_connection()
                && matches!(result.rc, ocf::OK | ocf::PROMOTED)
                && !self.transition.is_found_elsewhere(action);
            let abort = Abort::restart("Event failed").by(result.key).below(priority);
            self.transition.confirm(index, true);
            self.abort(abort.sparing_probes(is_discovery));
        } else {
            self.transition.confirm(index, false);
            if let Some(id) = result.node_id.filter(|_| is_delayed && result.rc == target_rc) {
                self.transition.delayed_monitors.add(id, result.key);
            }
            // After the loss of its host, the node's state does not change, but it must be probed.
            if connects {
                self.abort(Abort::restart("Pacemaker Remote node integrated").by(result.key));
            }
        }
        let label = label(self.transition.number().into(), id, result);
        let ActionResult { rc, call, .. } = *result;
        if result.status == ExecStatus::Invalid {
            self.on_refusal(result.node);
            self.rt.log(Level::Info, format!("{label}: Cannot execute now"));
        } else if is_unexecuted {
            self.rt.log(Level::Notice, format!("{label} was cancelled before it completed"));
        } else if rc == target_rc {
            let status = agent_status_text(rc);
            let text = format!("{label} confirmed: {status} | rc={rc} call-id={call}");
            self.rt.log(Level::Info, text);
        } else {
            if !result.is_replayed {
                let counting = if is_ignored { Counting::Ignored } else { Counting::Normal };
                self.count_failure(result, counting);
            }
            self.log_failure(&label, result, target_rc, "");
        }
    }

    /// [CTRL-19] A joined node has refused an action, and would refuse it in every transition.
    /// Either it does not consider itself joined, or the scheduler has missed its shutdown.
    fn on_refusal(&mut self, name: &str) {
        let Some(node) = self.nodes.id_of(name) else { return };
        let record = self.nodes.roster().get(node);
        if record.join != JoinPhase::Confirmed || *self.fsm.state() != State::Transition {
            return;
        }
        match record.expected {
            Some(Expected::Member) => self.fsm.raise(Signal::NodeJoin(Some(name.to_owned()))),
            Some(Expected::Leaving) => self.attrd.request_shutdown(self.rt, name),
            _ => {}
        }
    }

    /// Confirms the action that cancels this operation. Returns false if the transition has none.
    fn confirm_cancellation(&mut self, key: &str, node_id: Option<&str>) -> bool {
        let Some(index) = self.transition.cancellation(key, node_id) else { return false };
        self.transition.confirm(index, false);
        self.rt.log(Level::Info, format!("Cancellation of {key} confirmed"));
        true
    }

    /// [CTRL-64] Confirms a cancellation whose result has another DC's key, and returns whether it
    /// did. A cancelled monitor carries the key of the DC that started it.
    fn confirm_foreign_cancellation(&mut self, result: &ActionResult<'_>) -> bool {
        let is_ignored =
            mutant::active("CTRL-64/remove") || result.rc != 0 && mutant::active("CTRL-64/weaken");
        result.status == ExecStatus::Cancelled
            && !is_ignored
            && self.confirm_cancellation(result.key, result.node_id)
    }

    /// Updates the node attributes from which the scheduler reads failures.
    fn count_failure(&mut self, result: &ActionResult<'_>, counting: Counting) {
        let Some((resource, task, interval)) = parse_op_key(result.key) else { return };
        let Some(node_id) = result.node_id else { return };
        let name = node_id.parse().ok().and_then(|node| self.nodes.name_of(node));
        let node = name.as_deref().unwrap_or(node_id);
        let changes_state = [Task::Promote, Task::Demote, Task::Start, Task::Stop].contains(&task);
        if !(counting == Counting::External || interval > 0 || changes_state) {
            return;
        }
        let value = if interval == 0 && self.is_fatal(&task) { "INFINITY" } else { "value++" };
        let suffix = format!("{resource}#{task}_{interval}");
        // [CTRL-91] If the node's clock is ahead, an earlier time would not cover this failure.
        let time = self.rt.epoch_s().max(result.changed_s.unwrap_or(0));
        let attribute = if counting == Counting::Ignored { "last failure" } else { "failcount" };
        let text = format!(
            "Updating {attribute} for {resource} on {node} after failed {task}: rc={} (update={value}, \
             time={time})",
            result.rc
        );
        self.rt.log(Level::Info, text);
        let is_remote = self.nodes.is_remote(node_id);
        let mut set = |prefix: &str, value: &str| {
            self.attrd.set_on(self.rt, node, is_remote, &format!("{prefix}-{suffix}"), Some(value));
        };
        if counting != Counting::Ignored {
            set("fail-count", value);
        }
        set("last-failure", &time.to_string());
        let name = format!("last-failure-{suffix}");
        self.transition.fail_count_wait.on_requested(self.rt.now().mono, node_id, name.clone());
        self.transition.missed_failures.on_counted(Attribute { node: node.to_owned(), name }, time);
    }

    /// Whether one failure of this action sets the fail count to infinity.
    fn is_fatal(&self, task: &Task) -> bool {
        let Some(execution) = self.transition.execution() else { return false };
        let offset = match task {
            Task::Start => &execution.graph().settings.failed_start_offset,
            Task::Stop => &execution.graph().settings.failed_stop_offset,
            _ => return false,
        };
        offset.as_deref().is_none_or(|offset| parse_score(offset) == Some(INFINITY))
    }

    fn log_failure(&mut self, label: &str, result: &ActionResult<'_>, target_rc: i32, more: &str) {
        let ActionResult { rc, call, .. } = *result;
        let (expected, actual) = (agent_status_text(target_rc), agent_status_text(rc));
        let text = format!(
            "{label}: expected '{expected}' but got '{actual}' | target-rc={target_rc} rc={rc} \
             call-id={call}{more}"
        );
        self.rt.log(Level::Notice, text);
    }

    fn abort(&mut self, abort: Abort<'_>) {
        self.transition.abort(self.rt, self.fsm, abort);
    }
}

/// [CTRL-62] Whether `on-fail=ignore` lets the graph continue after an unexpected result. It does
/// not if a probe has found another role than expected, because the graph assumes that role and may
/// start the resource on another node next. A probe that returns an error is ignored, because every
/// further transition would only repeat it.
fn may_ignore(action: &Action, rc: i32) -> bool {
    !(action.is_probe() && matches!(rc, ocf::OK | ocf::PROMOTED | ocf::NOT_RUNNING))
        || mutant::active("CTRL-62/remove")
}

/// [CTRL-62] The lowest priority that continues after an unexpected result. Starts and promotions
/// of any priority wait for remote connections without having them as inputs.
fn abort_priority(action: &Action, priority: i32) -> i32 {
    let is_missed = mutant::active("CTRL-62/remove") || mutant::active("CTRL-62/weaken");
    if action.is_connection() && !is_missed { INFINITY } else { priority.saturating_add(1) }
}

fn label(transition: i64, action: i64, result: &ActionResult<'_>) -> String {
    format!("Transition {transition} action {action} ({} on {})", result.key, result.node)
}
