//! The current transition: which actions are pending, which have completed, and aborts.

mod abort;
mod action;
mod attempts;
mod delayed_monitors;
mod follow_up;
mod gate;
mod guests;
mod index;
mod notifications;
mod placeholders;
mod probe_windows;
mod reconnects;
mod run;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ha_xml::{Document, NodeRef};
use pcmk_types::{Task, key::transition_key};
use planner::{Doubts, Guard, Holder, PendingMigration};
use sansio::Mono;
use sansio::edge::Level;
use transition::{Action, ActionIndex, ActionKind, GraphExecution, NextStep, PassStatus};

pub(crate) use self::abort::Abort;
pub(crate) use self::action::{ignores_failure, is_no_wait, is_unfencing, router, target};
use self::attempts::Attempts;
use self::delayed_monitors::DelayedMonitors;
use self::gate::Gate;
pub(crate) use self::gate::{Limits, Order, ProbeBatch};
use self::run::GraphRun;
use crate::dc::fail_count_wait::FailCountWait;
use crate::dc::missed_failures::MissedFailures;
use crate::fsm::Fsm;
use crate::links::cib::{CibLink, CibRequest};
use crate::nodes::Nodes;
use crate::runtime::{Runtime, Timer};

/// The delay before the scheduler is asked again after an invalid reply.
const RETRY: Duration = Duration::from_secs(1);

/// Why the current graph expects a node to go down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PlannedDown {
    Fencing,
    /// The `do_shutdown` action.
    Shutdown(ActionIndex),
}

/// A reference to an action that may outlive its graph.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ActionRef {
    graph: u64,
    index: ActionIndex,
}

impl ActionRef {
    /// The action's index, which is meaningful only if [`Transition::is_current`].
    pub(crate) fn index(self) -> ActionIndex {
        self.index
    }
}

/// What one pass over the graph has decided.
pub(crate) struct PassResult {
    pub(crate) orders: Vec<Order>,
    /// The probes that go to the queue of each cluster node, after the orders.
    pub(crate) probes: BTreeMap<String, ProbeBatch>,
    state: PassStatus,
    /// The log lines for the end of the transition.
    report: Vec<String>,
}

#[derive(Debug)]
pub(crate) struct Transition {
    /// Identifies this incarnation of the controller in transition keys.
    uuid: String,
    /// The value of `transition-delay`.
    delay: Duration,
    /// The running graph, or the last one.
    current: Option<GraphRun>,
    /// Counts the graphs of this incarnation. A restarted scheduler repeats its own numbers.
    serial: u64,
    next_number: u32,
    doubts: Doubts,
    /// The CIB from which the last input was made.
    cib: Option<Document>,
    /// The guard for the next graph.
    next_guard: Guard,
    /// The last input had a claim that no probe had verified.
    has_claims: bool,
    /// Something has changed that may let another action be initiated.
    needs_pass: bool,
    /// The transition keys of the unexpected failures that were counted in the current patch.
    counted_failures: BTreeSet<String>,
    pub(crate) delayed_monitors: DelayedMonitors,
    pub(crate) fail_count_wait: FailCountWait,
    pub(crate) missed_failures: MissedFailures,
    pub(crate) attempts: Attempts,
}

impl Transition {
    pub(crate) fn new(uuid: String) -> Self {
        Self {
            uuid,
            delay: Duration::ZERO,
            current: None,
            serial: 0,
            next_number: 0,
            doubts: Doubts::default(),
            cib: None,
            has_claims: false,
            next_guard: Guard::default(),
            needs_pass: false,
            counted_failures: BTreeSet::new(),
            delayed_monitors: DelayedMonitors::default(),
            fail_count_wait: FailCountWait::default(),
            missed_failures: MissedFailures::default(),
            attempts: Attempts::default(),
        }
    }

    pub(crate) fn uuid(&self) -> &str {
        &self.uuid
    }

    pub(crate) fn set_delay(&mut self, delay: Duration) {
        self.delay = delay;
    }

    /// Starts `transition-delay`, if there is one. Returns whether there is.
    pub(crate) fn start_delay(&self, rt: &mut Runtime) -> bool {
        if !self.delay.is_zero() {
            rt.arm(Timer::TransitionDelay, self.delay);
        }
        !self.delay.is_zero()
    }

    /// Sets what the planner has found in the input of the next graph.
    pub(crate) fn set_planner_findings(&mut self, doubts: Doubts, guard: Guard, has_claims: bool) {
        (self.doubts, self.next_guard, self.has_claims) = (doubts, guard, has_claims);
    }

    pub(crate) fn set_queried_cib(&mut self, cib: Document) {
        self.cib = Some(cib);
    }

    /// [CLAIM-14] The call ID of the last action that the CIB has shown for an action's resource on
    /// its node.
    pub(crate) fn last_call_before(&self, action: &Action) -> Option<u32> {
        let mut all = cib_status::nodes(self.cib.as_ref()?.root());
        let node = all.find(|node| node.name() == target(action))?;
        node.history(&action.resource.as_ref()?.id)?.last_action()?.call_id()
    }

    /// [PLAN-2] The remote node and the resource of each action of the last graph that may have
    /// started or promoted something there, and has not succeeded.
    pub(crate) fn unconfirmed_on_remotes(&self) -> impl Iterator<Item = (&str, &str)> {
        let open = self.current.iter().flat_map(|GraphRun { exec, .. }| {
            exec.actions().filter(|(at, action)| {
                // The service can arrive before its `migrate_from` is initiated.
                let may_arrive =
                    action.header.operation == Task::MigrateFrom && !exec.is_confirmed(*at);
                exec.is_in_flight(*at) || exec.is_failed(*at) || may_arrive
            })
        });
        let activating = open.map(|(_, action)| action).filter(|action| {
            action.header.router.is_some()
                && matches!(
                    action.header.operation,
                    Task::Start | Task::Promote | Task::MigrateFrom
                )
        });
        activating.filter_map(|action| Some((target(action), &*action.resource.as_ref()?.id)))
    }

    /// [CLAIM-17] Whether an action's instance may be promoted, after the results so far.
    pub(crate) fn may_be_promoted(&self, action: &Action) -> bool {
        self.current.as_ref().is_some_and(|run| run.guard.may_be_promoted(action))
    }

    pub(crate) fn has_holds(&self) -> bool {
        !self.doubts.holds().is_empty()
    }

    /// Starts the graph in the scheduler's reply.
    pub(crate) fn start(&mut self, rt: &mut Runtime, reply: NodeRef<'_>) {
        let guard = std::mem::take(&mut self.next_guard);
        let current = match GraphRun::new(reply, self.next_number, &self.doubts, guard) {
            Ok(current) => current,
            Err(error) => {
                let text = format!("Ignoring invalid scheduler reply (will retry): {error}");
                rt.log(Level::Error, text);
                return rt.arm(Timer::TransitionDelay, RETRY);
            }
        };
        let (number, source) = (current.exec.graph().settings.id, &current.source);
        let reference = reply.attr("reference").unwrap_or_default();
        let text = format!("Processing graph {number} (ref={reference}) derived from {source}");
        rt.log(Level::Info, text);
        // [CTRL-21] A restarted scheduler counts from the beginning again, but recurring
        // actions still report with the keys of earlier transitions. Keys hold an i32.
        self.next_number = messaging::counter::next_up_to(number, messaging::counter::INT_MAX);
        self.discard();
        match current.exec.graph().settings.valid_until {
            Some(time) => rt.arm(Timer::RuleChange, rt.time_until(time)),
            None => rt.disarm(Timer::RuleChange),
        }
        self.attempts.on_graph(rt.now().mono, current.exec.graph(), &self.doubts);
        (self.current, self.needs_pass) = (Some(current), true);
    }

    /// Deletes the placeholders for the remote probes that the current graph has left out.
    pub(crate) fn delete_obsolete_placeholders(&self, rt: &mut Runtime, cib: &mut CibLink) {
        let graph = self.execution().filter(|exec| !exec.is_complete()).map(GraphExecution::graph);
        if let Some(xpath) = graph.and_then(|graph| placeholders::obsolete(graph, &self.doubts)) {
            cib.update(rt, CibRequest::delete_all(&xpath), "Deletion of empty resource histories");
        }
    }

    /// Drops the graph. Results of its actions are then late.
    pub(crate) fn discard(&mut self) {
        self.serial += 1;
        (self.current, self.needs_pass) = (None, false);
        self.counted_failures.clear();
        self.attempts.on_discarded();
    }

    pub(crate) fn execution(&self) -> Option<&GraphExecution> {
        self.current.as_ref().map(|current| &current.exec)
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.execution().is_none_or(GraphExecution::is_complete)
    }

    pub(crate) fn is_busy(&self) -> bool {
        self.current.as_ref().is_some_and(|current| current.is_busy)
    }

    /// The transition's number, or 0 without a graph.
    pub(crate) fn number(&self) -> u32 {
        self.execution().map_or(0, |exec| exec.graph().settings.id)
    }

    /// When the scheduler wants to run again at the latest, in seconds since 1970.
    pub(crate) fn recheck_by(&self) -> Option<i64> {
        self.execution()?.graph().settings.recheck_by
    }

    pub(crate) fn action(&self, index: ActionIndex) -> Option<&Action> {
        self.execution().map(|exec| exec.action(index))
    }

    /// The action with this ID from a transition key.
    pub(crate) fn find(&self, id: i64) -> Option<ActionIndex> {
        self.execution()?.find(u32::try_from(id).ok()?)
    }

    pub(crate) fn reference(&self, index: ActionIndex) -> ActionRef {
        ActionRef { graph: self.serial, index }
    }

    pub(crate) fn is_current(&self, action: ActionRef) -> bool {
        action.graph == self.serial
    }

    /// An action's XML, as a document of its own.
    pub(crate) fn xml_of(&self, action: &Action) -> Option<Document> {
        let current = self.current.as_ref()?;
        let element = *current.elements.get(&action.header.id)?;
        Some(Document::from_node(current.xml.node(element)))
    }

    /// The key that ties a result to its action.
    pub(crate) fn key_of(&self, action: &Action) -> String {
        let expected: i32 = action.meta("op_target_rc").and_then(|rc| rc.parse().ok()).unwrap_or(0);
        transition_key(action.header.id, self.number(), expected, &self.uuid)
    }

    /// How the graph takes down the node with this ID, if it has initiated such an action.
    pub(crate) fn planned_down(&self, node_id: &str) -> Option<PlannedDown> {
        let GraphRun { exec, index, .. } = self.current.as_ref()?;
        let index = index
            .node_downs
            .get(node_id)
            .find(|index| exec.is_in_flight(*index) || exec.is_confirmed(*index))?;
        let is_fencing = exec.action(index).header.operation.eq_ignore_case(&Task::Stonith);
        Some(if is_fencing { PlannedDown::Fencing } else { PlannedDown::Shutdown(index) })
    }

    /// [REM-15] The cluster node that gets an action. The graph names the old host for the stop
    /// of a migrating resource, even if the connection has moved by then.
    pub(crate) fn router_of<'a>(&'a self, action: &'a Action) -> &'a str {
        let current = self.current.as_ref().filter(|_| action.header.router.is_some());
        let new_host = current.and_then(|GraphRun { exec, index, .. }| {
            let at = index.connection_moves.get(target(action)).next()?;
            (exec.is_confirmed(at) && !exec.is_failed(at)).then(|| target(exec.action(at)))
        });
        new_host.unwrap_or(router(action))
    }

    /// Whether another probe of the same resource, which is not a clone, had an unexpected result.
    pub(crate) fn is_found_elsewhere(&self, probe: &Action) -> bool {
        let Some((current, resource)) = self.current.as_ref().zip(probe.resource.as_ref()) else {
            return false;
        };
        let mut probes = current.index.probes_of.get(&action::clone_name(resource));
        probe.meta("clone_max").is_none() && probes.any(|at| current.exec.is_failed(at))
    }

    /// The action that cancels a recurring operation, on the node with this ID.
    pub(crate) fn cancellation(&self, key: &str, node_id: Option<&str>) -> Option<ActionIndex> {
        let GraphRun { exec, index, .. } = self.current.as_ref()?;
        index.cancellations.get(key).find(|at| {
            let node = exec.action(*at).header.node.as_ref();
            node_id.is_none_or(|id| node.is_some_and(|node| *node.uuid == *id))
        })
    }

    /// Returns false if the failure with this transition key was already counted in the current
    /// patch. It is recorded twice, as the last action and as the last failure.
    pub(crate) fn note_unexpected_failure(&mut self, key: &str) -> bool {
        self.counted_failures.insert(key.to_owned())
    }

    pub(crate) fn end_patch(&mut self) {
        self.counted_failures.clear();
    }

    pub(crate) fn request_pass(&mut self) {
        self.needs_pass = true;
    }

    /// Initiates the actions that are ready, if anything has changed since the last pass. The
    /// caller sends the orders and then calls [`Transition::finish_pass`].
    pub(crate) fn pass(&mut self, now: Mono, fsm: &Fsm, limits: Limits<'_>) -> Option<PassResult> {
        let may_run = fsm.is_dc() && fsm.state().runs_transitions();
        if !std::mem::take(&mut self.needs_pass) || !may_run || self.is_complete() {
            return None;
        }
        let current = self.current.as_mut()?;
        let GraphRun { exec, reconnects, index, jobs, guard, .. } = current;
        let configured = exec.graph().settings.batch_limit();
        let batch_limit = limits.throttle.batch_limit(configured, limits.active_nodes);
        exec.set_batch_limit(batch_limit);
        let has_stopped_probing = current.probes_until.is_some_and(|until| until <= now);
        // One node's queue could use up the whole batch limit.
        let queues_probes = limits.queues_probes
            && batch_limit <= 0
            && !has_stopped_probing
            && !index.is_recovering(exec);
        let limits = Limits { queues_probes, ..limits };
        let mut gate = Gate::new(
            limits,
            (&self.doubts, &self.attempts, guard),
            reconnects,
            index,
            jobs,
            &mut current.windows,
            exec,
        );
        gate.spares_probes = current.probes_until.is_some_and(|until| now < until);
        let (state, progress) = exec.run_pass(&mut gate);
        current.refusals = std::mem::take(&mut gate.refusals);
        let (mut orders, probes) = gate.into_orders();
        current.queued.extend(probes.values().flat_map(|batch| &batch.probes[batch.free..]));
        if has_stopped_probing && !std::mem::take(&mut current.queued).is_empty() {
            orders.push(Order::RecallProbes);
        }
        current.is_busy =
            progress.pending > 0 || matches!(state, PassStatus::Active | PassStatus::Pending);
        Some(PassResult { orders, probes, state, report: current.report(state, progress) })
    }

    /// If the pass has ended the transition, logs that and returns what must happen next.
    pub(crate) fn finish_pass(&mut self, rt: &mut Runtime, pass: PassResult) -> Option<NextStep> {
        // Pseudo-actions complete at once, and may have enabled further actions.
        self.needs_pass |= pass.state == PassStatus::Active;
        if matches!(pass.state, PassStatus::Active | PassStatus::Pending) {
            return None;
        }
        for line in pass.report {
            rt.log(Level::Notice, line);
        }
        self.release_attempts(rt);
        for hold in self.doubts.holds().iter().filter(|_| pass.state == PassStatus::Terminated) {
            crate::journal::report_hold(rt, hold.held.task(), &hold.reason, &hold.remedy);
        }
        if pass.state == PassStatus::Terminated {
            for PendingMigration { rsc, source, target, .. } in self.doubts.pending_migrations() {
                let text = format!("Waiting for the migration of {rsc} from {source} to {target}");
                rt.log(Level::Notice, text);
            }
            for (rsc, target) in self.doubts.pending_arrivals() {
                rt.log(Level::Notice, format!("Waiting for the migration of {rsc} to {target}"));
            }
        }
        self.log_refusals(rt);
        let (next, reason) = self.execution()?.next_step();
        let (number, reason) = (self.number(), reason.unwrap_or("unspecified reason"));
        rt.log(Level::Debug, format!("Transition {number} status: {next:?} - {reason}"));
        Some(next)
    }

    fn log_refusals(&self, rt: &mut Runtime) {
        let Some(GraphRun { exec, refusals, .. }) = &self.current else { return };
        for (action, holders) in
            refusals.iter().filter_map(|(id, all)| Some((exec.action(exec.find(*id)?), all)))
        {
            let nodes = Vec::from_iter(holders.iter().map(|holder| &*holder.node)).join(", ");
            let (key, node) = (&action.header.key, target(action));
            let text = format!(
                "Refusing to initiate {key} on {node}: the resource may be active on {nodes}, which the transition has overlooked"
            );
            rt.log(Level::Error, text);
        }
    }

    /// The instances for which the guard has refused an action of the transition that has ended.
    pub(crate) fn take_blocking_instances(&mut self) -> Vec<Holder> {
        let refusals = self.current.as_mut().map(|it| std::mem::take(&mut it.refusals));
        refusals.into_iter().flat_map(BTreeMap::into_values).flatten().collect()
    }

    /// Whether an instance may be left waiting for a post-notification.
    pub(crate) fn has_unsent_notifications(&self) -> bool {
        self.execution().is_some_and(notifications::are_incomplete)
    }

    /// Starts the timeout of a pending action, which allows for `cluster-delay` and a `wait` on its node.
    pub(crate) fn await_result(&mut self, rt: &Runtime, index: ActionIndex, wait: Duration) {
        let Some(GraphRun { exec, deadlines, .. }) = &mut self.current else { return };
        if exec.is_in_flight(index) {
            let delay_ms = u64::from(exec.graph().settings.network_delay_ms());
            let timeout_ms = Some(exec.action(index).timeout_ms()).filter(|ms| *ms > 0);
            let total = Duration::from_millis(timeout_ms.unwrap_or(delay_ms) + delay_ms);
            deadlines.insert(index, rt.now().mono + wait + total);
            self.attempts.on_initiated(rt.now().mono, exec.action(index));
        }
    }

    pub(crate) fn deadline(&self) -> Option<Mono> {
        self.current.as_ref()?.deadlines.values().min().copied()
    }

    /// Removes the deadline of one action whose timeout has expired, and returns that action.
    pub(crate) fn pop_timed_out(&mut self, now: Mono) -> Option<ActionIndex> {
        let deadlines = &mut self.current.as_mut()?.deadlines;
        let (&index, _) = deadlines.iter().find(|(_, deadline)| **deadline <= now)?;
        deadlines.remove(&index).map(|_| index)
    }

    /// Records the completion of an action.
    pub(crate) fn confirm(&mut self, index: ActionIndex, has_failed: bool) {
        let Some(GraphRun { exec, jobs, deadlines, queued, guard, .. }) = &mut self.current else {
            return;
        };
        if !has_failed {
            guard.on_success(exec.action(index));
        }
        deadlines.remove(&index);
        queued.remove(&index);
        self.attempts.on_confirmed(exec.action(index));
        if exec.is_in_flight(index) && exec.action(index).header.kind == ActionKind::Resource {
            jobs.on_confirmed(exec.action(index));
        }
        exec.confirm(index, has_failed);
        self.needs_pass = true;
    }

    /// Makes pending probes ready again, because their node has not started them.
    pub(crate) fn take_back_probes(&mut self, rt: &mut Runtime, mut probes: Vec<ActionIndex>) {
        let Some(GraphRun { exec, jobs, deadlines, queued, windows, .. }) = &mut self.current
        else {
            return;
        };
        probes.retain(|index| {
            exec.action(*index).header.operation == Task::Monitor && exec.undo_initiation(*index)
        });
        let Some(node) = probes.first().map(|index| router(exec.action(*index))) else { return };
        rt.log(
            Level::Info,
            format!("{node} returned {} probes without starting them", probes.len()),
        );
        windows.on_returned(node);
        for index in probes {
            jobs.on_confirmed(exec.action(index));
            deadlines.remove(&index);
            queued.remove(&index);
        }
        self.needs_pass = true;
    }

    /// Fails the remaining actions on a node that has gone offline.
    pub(crate) fn fail_actions_on(
        &mut self,
        rt: &mut Runtime,
        fsm: &mut Fsm,
        nodes: &Nodes,
        node_id: &str,
    ) {
        let shutdown = match self.planned_down(node_id) {
            Some(PlannedDown::Shutdown(action)) => Some(action),
            _ => None,
        };
        let Some(GraphRun { exec, jobs, deadlines, .. }) = &mut self.current else { return };
        let id_of = |name: &str| nodes.id_of(name).map(|id| id.to_string());
        let failed = exec.fail_actions_on_except(node_id, shutdown, id_of);
        for index in &failed {
            let action = exec.action(*index);
            if deadlines.remove(index).is_some() {
                jobs.on_confirmed(action);
            }
            let (id, key) = (action.header.id, &action.header.key);
            let text =
                format!("Action {id} ({key}) was scheduled on node {node_id}, which is offline");
            rt.log(Level::Notice, text);
        }
        if !failed.is_empty() {
            self.needs_pass = true;
            self.abort(rt, fsm, Abort::restart("Node failure"));
        }
    }

    /// Stops initiating actions below the abort's priority, or recalculates if the graph is done.
    pub(crate) fn abort(&mut self, rt: &mut Runtime, fsm: &mut Fsm, abort: Abort<'_>) {
        let Abort { next, reason, source, priority, spares_probes } = abort;
        if !fsm.is_dc() || !fsm.state().runs_transitions() {
            let text = format!("Abort {reason} suppressed: state={}", fsm.state().name());
            return rt.log(Level::Debug, text);
        }
        rt.disarm(Timer::QuorumSettled);
        let (number, is_complete) = (self.number(), self.is_complete());
        let mut level = Level::Info;
        if let Some(current) = self.current.as_mut().filter(|_| !is_complete) {
            let grace = spares_probes.then(|| current.index.probing_after_abort());
            let until = rt.now().mono + grace.unwrap_or_default();
            current.probes_until = Some(current.probes_until.map_or(until, |at| at.min(until)));
            if current.exec.abort(priority, next, reason) {
                level = Level::Notice;
            }
            self.needs_pass = true;
        }
        let by = source.map(|source| format!(" by {source}")).unwrap_or_default();
        rt.log(
            level,
            format!("Transition {number} aborted{by}: {reason} | complete={is_complete}"),
        );
        if is_complete {
            self.recalculate(rt, fsm, reason);
        }
    }

    /// Has the scheduler run again, after `transition-delay`.
    pub(crate) fn recalculate(&self, rt: &mut Runtime, fsm: &mut Fsm, reason: &'static str) {
        // Whatever the delay, a pending calculation is based on an outdated CIB.
        fsm.invalidate_calculation();
        if !self.start_delay(rt) {
            fsm.request_calculation(reason);
        }
    }
}
