//! Fencing: the DC's requests and their results, and notifications of any client's fencing.

mod notification;
mod ticket_fallback;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cib_status::{UNFENCED, UNFENCING_FAILED};
use messaging::cluster::MembershipState;
use pcmk_types::score::INFINITY;
use pcmk_types::{ExecStatus, Task};
use sansio::edge::Level;
use sansio::{Mono, mutant};
use transition::{Action, ActionIndex, GraphExecution, NextStep};

use self::ticket_fallback::TicketFallback;
use super::transition::{Abort, ActionRef, PlannedDown, Transition, is_unfencing, target};
use crate::fsm::{Fsm, Signal};
use crate::links::attrd::AttrdLink;
use crate::links::cib::CibLink;
use crate::links::fencer::{CLIENT_NAME, FenceRequest, FenceResult, FencerLink};
use crate::links::ipc::STARTUP_ATTEMPTS;
use crate::nodes::status::{Fields, node_state, remote_state, unseen_state, write_down};
use crate::nodes::{Expected, JoinPhase, Nodes};
use crate::options::Options;
use crate::runtime::Runtime;
use crate::xml::set_root;

pub(crate) use self::notification::send_alert;

/// Queued requests fail each time that this many further attempts to connect to the fencer have
/// failed.
const CONNECT_ATTEMPTS: u32 = STARTUP_ATTEMPTS;
/// How long after the fencing timeout the fencer itself is considered to have failed.
const GRACE: Duration = Duration::from_secs(60);
/// The delay before an unfencing that found no device is retried.
const UNFENCING_RETRY: Duration = Duration::from_secs(30);
/// [SCHED-151] When the DC schedules again after a fencing that had failed before has succeeded.
const FOLLOW_UP_DELAY: Duration = Duration::from_secs(2);
/// The delay before a fencing that found no device is retried, if its transition starts a device.
const NEW_DEVICE_RETRY: Duration = Duration::from_secs(1);

/// A request that the fencer has not answered.
#[derive(Debug)]
struct PendingFence {
    action: ActionRef,
    target: String,
    deadline: Mono,
}

/// [CTRL-68] The progress of the fallback for a partition without quorum: if it cannot fence its
/// own members, it stops its resources before it tries again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fallback {
    Unneeded,
    Due(FencingCause),
    Done,
}

/// Why a partition without quorum fences its own members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FencingCause {
    /// `no-quorum-policy=fence`
    QuorumPolicy,
    /// A member is unclean, for example after a failed stop.
    UncleanMember,
}

#[derive(Debug)]
pub(crate) struct FencingState {
    /// The name by which the fencer's notifications refer to this controller.
    client_name: String,
    pending: BTreeMap<i32, PendingFence>,
    /// Actions that wait for the connection to the fencer.
    queued: Vec<ActionRef>,
    /// Consecutive failures, by target in lower case.
    failures: BTreeMap<String, u32>,
    /// Nodes that were fenced while there was no DC, or that were the DC. If this node becomes
    /// the next DC, it records them as down.
    unrecorded: Vec<String>,
    /// How soon the DC schedules again once it is idle, after a failed fencing or its later success.
    retry_delay: Option<Duration>,
    /// When this controller started, if no resource was active on its node then.
    empty_at: Option<Mono>,
    fallback: Fallback,
    pub(crate) ticket_fallback: TicketFallback,
}

impl FencingState {
    pub(crate) fn new(pid: u32) -> Self {
        Self {
            client_name: format!("{CLIENT_NAME}.{pid}"),
            pending: BTreeMap::new(),
            queued: Vec::new(),
            failures: BTreeMap::new(),
            unrecorded: Vec::new(),
            retry_delay: None,
            empty_at: None,
            fallback: Fallback::Unneeded,
            ticket_fallback: TicketFallback::default(),
        }
    }

    pub(crate) fn note_empty_node(&mut self, rt: &Runtime) {
        self.empty_at = Some(rt.now().mono);
    }

    /// The cause of the fencing in whose place the next graph must stop the resources, if any.
    pub(crate) fn due_fallback(&mut self, is_quorate: bool) -> Option<FencingCause> {
        if is_quorate {
            self.fallback = Fallback::Unneeded;
        }
        match self.fallback {
            Fallback::Due(cause) => Some(cause),
            Fallback::Unneeded | Fallback::Done => None,
        }
    }

    /// Records that a graph has completed. Returns whether it was the graph that stopped the
    /// resources in place of self-fencing without quorum.
    pub(crate) fn finish_fallback(&mut self) -> bool {
        self.ticket_fallback.on_transition_complete();
        let was_due = matches!(self.fallback, Fallback::Due(_));
        self.fallback = if was_due { Fallback::Done } else { self.fallback };
        was_due
    }

    pub(crate) fn deadline(&self) -> Option<Mono> {
        self.pending.values().map(|fence| fence.deadline).min()
    }

    /// [CTRL-56] When the idle DC must run the scheduler again, to retry an unfencing.
    pub(crate) fn take_retry_delay(&mut self) -> Option<Duration> {
        self.retry_delay.take()
    }

    /// Applies the timeout that the fencer has calculated for a call.
    pub(crate) fn set_timeout(&mut self, rt: &Runtime, call: i32, timeout: Duration) {
        if let Some(fence) = self.pending.get_mut(&call) {
            fence.deadline = rt.now().mono + timeout + GRACE;
        }
    }

    /// [CTRL-29] A node that is a member again must not be recorded as down.
    pub(crate) fn on_node_returned(&mut self, name: &str) {
        let keeps = mutant::active("CTRL-29/remove");
        self.unrecorded.retain(|other| keeps || !other.eq_ignore_ascii_case(name));
    }

    /// Clears the fenced nodes that await recording, because another node has become the DC and has
    /// recorded them itself.
    pub(crate) fn clear_unrecorded(&mut self) {
        self.unrecorded.clear();
    }

    /// Whether the last attempt to fence or unfence a node has failed.
    pub(crate) fn has_failed(&self, name: &str) -> bool {
        self.failures.contains_key(&name.to_ascii_lowercase())
    }

    /// The nodes for which [`Self::has_failed`] is true, in lower case.
    pub(crate) fn failed_targets(&self) -> BTreeSet<String> {
        self.failures.keys().cloned().collect()
    }

    pub(crate) fn clear_failures(&mut self, name: &str) {
        self.failures.remove(&name.to_ascii_lowercase());
    }

    /// Counts a failed attempt to fence or unfence a node, and returns the new count.
    fn count_failure(&mut self, name: &str) -> u32 {
        let count = self.failures.entry(name.to_ascii_lowercase()).or_default();
        *count += 1;
        *count
    }
}

/// [CTRL-65] The lowest synapse priority that continues after a failed fencing. If the failure
/// causes no new transition, the current one executes all actions that do not depend on the fencing.
/// Otherwise an unrelated shutdown or recovery would stop halfway.
fn abort_priority(next: NextStep, is_exhausted: bool) -> i32 {
    let continues = next == NextStep::Wait
        && !mutant::active("CTRL-65/remove")
        && !(is_exhausted && mutant::active("CTRL-65/weaken"));
    if continues { 0 } else { INFINITY }
}

pub(crate) struct Fencing<'a> {
    pub(crate) state: &'a mut FencingState,
    pub(crate) rt: &'a mut Runtime,
    pub(crate) fsm: &'a mut Fsm,
    pub(crate) options: &'a Options,
    pub(crate) nodes: &'a mut Nodes,
    pub(crate) cib: &'a mut CibLink,
    pub(crate) attrd: &'a mut AttrdLink,
    pub(crate) link: &'a mut FencerLink,
    pub(crate) transition: &'a mut Transition,
}

impl Fencing<'_> {
    /// Executes a `stonith` action, which may also unfence.
    pub(crate) fn request(&mut self, index: ActionIndex) {
        let reference = self.transition.reference(index);
        if !self.link.is_ready() {
            self.state.queued.push(reference);
            return self.link.connect(self.rt, self.fsm);
        }
        let Some(execution) =
            self.transition.execution().filter(|execution| execution.is_in_flight(index))
        else {
            return;
        };
        let action = execution.action(index);
        let delay = action.meta("priority-fencing-delay").and_then(|text| text.parse().ok());
        let request = FenceRequest {
            target: target(action),
            action: action.meta("stonith_action").unwrap_or("reboot"),
            timeout_s: u64::from(execution.graph().settings.fencing_timeout_ms()) / 1000,
            delay_s: delay.unwrap_or(0),
            allows_self_fencing: self.nodes.roster().count(JoinPhase::Confirmed) == 1,
        };
        let FenceRequest { target, timeout_s, delay_s, .. } = request;
        let text = format!(
            "Requesting fencing ({}) targeting node {target} | action={} timeout={timeout_s}",
            request.action, action.header.id
        );
        self.rt.log(Level::Notice, text);
        let call = self.link.fence(self.rt, request);
        let delay = Duration::from_secs(u64::try_from(delay_s).unwrap_or(0));
        let deadline = self.rt.now().mono + Duration::from_secs(timeout_s) + delay + GRACE;
        let fence = PendingFence { action: reference, target: target.to_owned(), deadline };
        self.state.pending.insert(call, fence);
    }

    pub(crate) fn on_connected(&mut self) {
        for index in self.take_queued() {
            self.request(index);
        }
    }

    pub(crate) fn on_connect_failed(&mut self, attempts: u32, reason: &str) {
        // A transition that kept waiting for the fencer would block every join and calculation.
        if attempts.is_multiple_of(CONNECT_ATTEMPTS) {
            for index in self.take_queued() {
                let node =
                    self.transition.action(index).map(target).filter(|name| !name.is_empty());
                let text = format!(
                    "Fence operation for {} failed: cannot connect to pacemaker-fenced on this \
                     node. Check the log to see why it is not running",
                    node.unwrap_or("a node")
                );
                self.rt.log(Level::Error, text);
                self.fail_action(index, NextStep::Restart, None);
            }
        }
        let level = if attempts % CONNECT_ATTEMPTS == 1 { Level::Notice } else { Level::Debug };
        self.rt.log(level, format!("Fencer connection failed (will retry): {reason}"));
    }

    /// [CTRL-28] A request whose result was lost with the connection has failed.
    pub(crate) fn on_connection_lost(&mut self) {
        for fence in std::mem::take(&mut self.state.pending).into_values() {
            if !self.transition.is_current(fence.action) {
                continue;
            }
            if mutant::active("CTRL-28/weaken") {
                self.transition.confirm(fence.action.index(), false);
            } else {
                self.fail_action(fence.action.index(), NextStep::Restart, None);
            }
        }
    }

    pub(crate) fn on_timeout(&mut self) {
        let now = self.rt.now().mono;
        if let Some((&call, _)) = self.state.pending.iter().find(|(_, fence)| fence.deadline <= now)
        {
            let reason = "Fencer accepted request but did not reply in time";
            self.on_result(call, &FenceResult::failure(ExecStatus::Timeout, reason));
        }
    }

    /// [CTRL-67] Handles the fencer's reply to a request. The fencer does not see a remote node
    /// return, so it may have merged the request with an operation for an earlier boot.
    pub(crate) fn on_reply(&mut self, call: i32, result: &FenceResult, age: Option<Duration>) {
        let fence = self.state.pending.get(&call).filter(|it| {
            result.is_ok()
                && self.transition.is_current(it.action)
                && !self.transition.action(it.action.index()).is_some_and(is_unfencing)
        });
        if self.is_within(fence.and_then(|it| self.nodes.remote_connected_at(&it.target)), age) {
            let reason = "The node has been connected since the operation began";
            return self.on_result(call, &FenceResult::failure(ExecStatus::Error, reason));
        }
        self.on_result(call, result);
    }

    /// [CTRL-25] Handles the result of a request. Only a success confirms the action, and only in
    /// the graph that requested it.
    fn on_result(&mut self, call: i32, result: &FenceResult) {
        let Some(fence) = self.state.pending.remove(&call) else { return };
        let (index, target) = (fence.action.index(), fence.target.as_str());
        let is_current =
            self.transition.is_current(fence.action) || mutant::active("CTRL-25/weaken");
        let is_awaited = is_current && !self.transition.is_complete();
        let Some(action) = is_awaited.then(|| self.transition.action(index).cloned()).flatten()
        else {
            let text = format!("Fencing of {target} completed after its transition: {result}");
            return self.rt.log(Level::Info, text);
        };
        let is_unfencing = is_unfencing(&action);
        if !result.is_ok() && !mutant::active("CTRL-25/remove") {
            return self.on_failure(index, target, is_unfencing, result);
        }
        self.rt.log(Level::Info, format!("Fence operation for {target} succeeded"));
        if self.state.has_failed(target) {
            self.state.retry_delay = Some(FOLLOW_UP_DELAY);
        }
        self.state.clear_failures(target);
        if is_unfencing {
            self.record_unfenced(target, &action);
        } else if let Some(node) = &action.header.node {
            // [REM-34] The ID in the graph may belong to a new node by now.
            let id = self.nodes.spare_id_of(target).unwrap_or_else(|| node.uuid.to_string());
            self.record_fenced(target, &id);
            // [CTRL-37] Promotions may have been held back because of this node.
            if self.transition.has_holds() {
                let abort = Abort::restart("Node fenced while promotions were deferred");
                self.transition.abort(self.rt, self.fsm, abort.by(target));
            }
        }
        self.transition.confirm(index, false);
    }

    /// As a new DC, records the fencing that happened while there was none.
    pub(crate) fn record_earlier_fencing(&mut self) {
        for name in std::mem::take(&mut self.state.unrecorded) {
            let Some(node) = self.nodes.configured_id_of(&name) else { continue };
            let text = format!("Marking {name}, target of a previous stonith action, as clean");
            self.rt.log(Level::Notice, text);
            self.record_fenced(&name, &node.to_string());
        }
    }

    /// The queued actions that belong to the current graph.
    fn take_queued(&mut self) -> Vec<ActionIndex> {
        let queued = self.state.queued.drain(..);
        queued.filter(|action| self.transition.is_current(*action)).map(ActionRef::index).collect()
    }

    fn on_failure(
        &mut self,
        index: ActionIndex,
        target: &str,
        is_unfencing: bool,
        result: &FenceResult,
    ) {
        let count = self.state.count_failure(target);
        if is_unfencing {
            self.record_failed_unfencing(target);
        }
        // [CTRL-37] Promotions may have been held back for the first attempt to unfence.
        let gives_up =
            result.status() == ExecStatus::NoFenceDevice && !(is_unfencing && count == 1);
        if gives_up && count < self.options.fencing_max_attempts {
            if is_unfencing {
                self.state.retry_delay = Some(UNFENCING_RETRY);
            } else if self.starts_fence_device() {
                self.state.retry_delay = Some(NEW_DEVICE_RETRY);
            }
        }
        let (level, next, consequence) = if gives_up {
            (Level::Warning, NextStep::Wait, "giving up for now")
        } else {
            (Level::Notice, NextStep::Restart, "aborting transition")
        };
        self.rt
            .log(level, format!("Fence operation for {target} failed: {result} ({consequence})"));
        self.fail_action(index, next, Some(target));
    }

    /// [CTRL-56] Whether the transition starts a device, which registers it with that node's fencer.
    fn starts_fence_device(&self) -> bool {
        let mut actions = self.transition.execution().into_iter().flat_map(GraphExecution::actions);
        actions.any(|(_, action)| {
            let class = action.resource.as_ref().and_then(|it| it.class.as_deref());
            action.header.operation == Task::Start && class == Some("stonith")
        })
    }

    /// Fails a fencing action and aborts the transition. After `stonith-max-attempts` failures,
    /// fencing is not retried until something changes.
    fn fail_action(&mut self, index: ActionIndex, mut next: NextStep, target: Option<&str>) {
        self.transition.confirm(index, true);
        let exhausted = self.state.failures.iter().find(|(name, count)| {
            **count >= self.options.fencing_max_attempts
                && target.is_none_or(|target| target.eq_ignore_ascii_case(name))
        });
        if let Some((name, count)) = exhausted {
            let text = format!("Too many failures ({count}) to fence {name}, giving up");
            self.rt.log(Level::Warning, text);
            next = NextStep::Wait;
        }
        if let Some(cause) = self.self_fencing_cause(index)
            && self.state.fallback != Fallback::Done
        {
            let text = "Stopping resources because this partition could not fence itself";
            self.rt.log(Level::Warning, text);
            (self.state.fallback, next) = (Fallback::Due(cause), NextStep::Restart);
        }
        let is_fencing = self.transition.action(index).is_some_and(|it| !is_unfencing(it));
        if is_fencing && self.state.ticket_fallback.on_fencing_failed() {
            let text =
                "Any active resources that lack their ticket will stop despite the failed fencing";
            self.rt.log(Level::Warning, text);
            next = NextStep::Restart;
        }
        let abort = Abort::new(next, "Stonith failed").by(target);
        self.transition.abort(
            self.rt,
            self.fsm,
            abort.below(abort_priority(next, exhausted.is_some())),
        );
    }

    /// The cause of a fencing action, if its failure leaves resources running without quorum.
    fn self_fencing_cause(&self, index: ActionIndex) -> Option<FencingCause> {
        if self.nodes.is_quorate() || self.options.freezes || self.options.ignores_quorum {
            return None;
        }
        if self.options.panics_without_quorum {
            return Some(FencingCause::QuorumPolicy);
        }
        let action = self.transition.action(index)?;
        let fences_member = !is_unfencing(action) && !self.nodes.is_remote(target(action));
        fences_member.then_some(FencingCause::UncleanMember)
    }

    /// Sets the node attributes that record an unfencing. The digests show the scheduler with which
    /// device parameters the node was unfenced.
    fn record_unfenced(&mut self, target: &str, action: &Action) {
        let time = self.rt.epoch_s().to_string();
        for (name, value) in [
            (UNFENCED, Some(time.as_str())),
            (UNFENCING_FAILED, None),
            ("#digests-all", action.meta("digests-all")),
            ("#digests-secure", action.meta("digests-secure")),
        ] {
            self.attrd.set_on(self.rt, target, self.nodes.is_remote(target), name, value);
        }
    }

    /// [CTRL-84] Lets the scheduler do without a node's probes, if that node was idle before its
    /// controller started and keeps claims. Its history then shows all that may be active there.
    fn record_failed_unfencing(&mut self, target: &str) {
        let record = self.nodes.id_of(target).map(|node| self.nodes.roster().get(node));
        if record.is_some_and(|it| it.was_idle && it.reconciles) {
            self.attrd.set_on(self.rt, target, false, UNFENCING_FAILED, Some("true"));
        }
    }

    /// Marks a node as down in the CIB, and deletes its history and transient attributes.
    fn record_fenced(&mut self, name: &str, node_id: &str) {
        let name = self.nodes.canonical_name(name);
        if self.nodes.is_remote(node_id) {
            return self.record_remote_fenced(&name);
        }
        let node = node_id.parse::<u32>().ok();
        let may_be_back = node.is_some_and(|node| self.may_be_back(node));
        let state = node.and_then(|node| {
            self.nodes.roster_mut().mark_down(node);
            let is_pending = self.restart_pending_timeout(node);
            let member = if is_pending { Fields::MEMBER } else { Fields::NONE };
            node_state(self.nodes, self.fsm, node, Fields::JOIN | Fields::EXPECTED | member)
        });
        let state =
            state.unwrap_or_else(|| unseen_state(self.fsm, node_id, &name, Some(Expected::Down)));
        write_down(self.rt, self.cib, &name, &state);
        // [CTRL-94] The attribute managers would write a request again that was set after the loss.
        self.attrd.set(self.rt, &name, "terminate", None);
        if may_be_back {
            self.fsm.raise(Signal::FencedNodeActive(name));
        }
    }

    /// [CTRL-93] Dates the membership of a fenced node from now, if it is a member without a
    /// controller, and returns whether it is. Corosync may never notice a fast reboot.
    fn restart_pending_timeout(&mut self, node: u32) -> bool {
        let now = self.rt.now();
        !self.nodes.is_active(node) && self.nodes.with_cache(|it| it.renew_membership(now, node))
    }

    /// Marks a remote node as down in the CIB. `node_fenced` keeps the scheduler from fencing the
    /// node again for its failed connection.
    fn record_remote_fenced(&mut self, name: &str) {
        self.nodes.set_remote(self.rt.now(), name, MembershipState::Lost, None);
        let mut state = remote_state(self.rt, self.fsm, name, Some(MembershipState::Lost));
        set_root(&mut state, "node_fenced", &self.rt.epoch_s().to_string());
        write_down(self.rt, self.cib, name, &state);
    }

    /// [CTRL-17] Whether a node may have rebooted before the result of its fencing arrived. If the
    /// current transition has fenced the node, a rebooted node would still be joining, because no
    /// join completes during that transition.
    fn may_be_back(&self, node: u32) -> bool {
        let is_planned =
            self.transition.planned_down(&node.to_string()) == Some(PlannedDown::Fencing);
        let phase = self.nodes.roster().get(node).join;
        let is_joining = (JoinPhase::Welcomed..JoinPhase::Confirmed).contains(&phase);
        self.nodes.is_active(node) && (is_joining || !is_planned)
    }
}
