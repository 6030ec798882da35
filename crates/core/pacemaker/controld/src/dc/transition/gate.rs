//! Decides, during a pass over the graph, which actions may be initiated and on which node.

use std::collections::{BTreeMap, BTreeSet};

use pcmk_types::Task;
use planner::{Doubts, Guard, Held, Holder, Source};
use sansio::mutant;
use transition::{
    Action, ActionIndex, ActionKind, Executor, Graph, GraphExecution, InitiateOutcome, JobCounts,
};

use super::action::{
    clone_name, is_no_wait, is_unfencing, moved_connection, router, started_connection, target,
};
use super::attempts::Attempts;
use super::index::GraphIndex;
use super::probe_windows::ProbeWindows;
use super::reconnects::Reconnects;
use crate::dc::throttle::Throttle;
use crate::links::cib::batch_scale;

/// An action that a pass has initiated. The caller sends it after the pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Order {
    /// A resource action, which goes to an executor.
    Resource(ActionIndex),
    /// A cluster action other than fencing, which goes to a controller.
    Controller(ActionIndex),
    Fence(ActionIndex),
    /// Remote nodes have entered or left maintenance mode.
    Maintenance(ActionIndex),
    /// The resource that contains a guest node has been stopped, which fences the guest.
    GuestFenced(ActionIndex),
    /// The DC itself may shut down.
    LocalShutdown,
    /// The transition is aborted, and nodes may still have queued probes.
    RecallProbes,
}

/// The probes that one pass has initiated on a cluster node.
#[derive(Debug)]
pub(crate) struct ProbeBatch {
    pub(crate) probes: Vec<ActionIndex>,
    /// How many of the first probes are within the job limit, and so start at once.
    pub(crate) free: usize,
    pub(crate) job_limit: u32,
    /// See [`batch_scale`].
    pub(crate) scale: u32,
}

/// What limits a pass, apart from the graph.
#[derive(Clone, Copy)]
pub(crate) struct Limits<'a> {
    pub(crate) local_name: &'a str,
    pub(crate) active_nodes: usize,
    pub(crate) throttle: &'a Throttle,
    /// Whether probes may be sent ahead of the job limits.
    pub(crate) queues_probes: bool,
    /// Whether the last attempt to fence or unfence a node has failed.
    pub(crate) has_fencing_failed: &'a dyn Fn(&str) -> bool,
    /// Whether a node is a cluster node without a running controller.
    pub(crate) lacks_controller: &'a dyn Fn(&str) -> bool,
    /// Whether a node is a remote node that is not connected.
    pub(crate) is_disconnected: &'a dyn Fn(&str) -> bool,
}

/// The rules that one pass applies to each ready action, and the orders that result.
pub(super) struct Gate<'a> {
    limits: Limits<'a>,
    doubts: &'a Doubts,
    attempts: &'a Attempts,
    guard: &'a mut Guard,
    /// The actions that the guard has refused, by ID, with the instances that were in the way.
    pub(super) refusals: BTreeMap<u32, Vec<Holder>>,
    reconnects: &'a Reconnects,
    index: &'a GraphIndex,
    jobs: &'a mut JobCounts,
    windows: &'a mut ProbeWindows,
    /// The remote nodes without a host that the graph has yet to reconnect or fence.
    awaited_remotes: Vec<String>,
    /// The remote nodes without a host that will be connected in a moment, if they are reachable.
    connecting_remotes: Vec<String>,
    /// A probe of a remote connection is pending or ready.
    probes_connection: bool,
    /// The remote nodes with a pending action.
    busy_remotes: BTreeSet<String>,
    /// The remote nodes whose connection has a pending `migrate_from`.
    migrating_remotes: BTreeSet<String>,
    orders: Vec<Order>,
    batches: BTreeMap<String, ProbeBatch>,
    /// The transition is aborted, but its probes continue.
    pub(super) spares_probes: bool,
}

impl<'a> Gate<'a> {
    pub(super) fn new(
        limits: Limits<'a>,
        (doubts, attempts, guard): (&'a Doubts, &'a Attempts, &'a mut Guard),
        reconnects: &'a Reconnects,
        index: &'a GraphIndex,
        jobs: &'a mut JobCounts,
        windows: &'a mut ProbeWindows,
        execution: &GraphExecution,
    ) -> Self {
        let probes_connection =
            index.connection_probes.iter().any(|at| is_pending_or_ready(execution, *at));
        let ends_early = mutant::active("REM-9/weaken") && attempts.has_earlier();
        let awaited = reconnects.outstanding(execution);
        let is_given_up = |node| (limits.has_fencing_failed)(node) && !doubts.is_unseen(node);
        let awaited = awaited.filter(|node| !is_given_up(node) && !ends_early);
        let recoveries = reconnects.recoveries().filter_map(|id| execution.find(id));
        let connecting = recoveries
            .filter(|at| is_pending_or_ready(execution, *at))
            .map(|at| execution.action(at))
            .filter(|action| !attempts.is_slow(action) && !attempts.delays(action));
        let mut gate = Self {
            connecting_remotes: connecting
                .filter_map(started_connection)
                .map(str::to_owned)
                .collect(),
            limits,
            doubts,
            attempts,
            guard,
            refusals: BTreeMap::new(),
            reconnects,
            jobs,
            windows,
            awaited_remotes: awaited.map(str::to_owned).collect(),
            index,
            probes_connection,
            busy_remotes: BTreeSet::new(),
            migrating_remotes: BTreeSet::new(),
            orders: Vec::new(),
            batches: BTreeMap::new(),
            spares_probes: false,
        };
        execution.pending_actions().for_each(|action| gate.note_pending(action));
        gate
    }

    /// The orders of the pass, and the probe batches by node. A node's probes form a batch only if
    /// they exceed its job limit, and are ordinary orders otherwise.
    pub(super) fn into_orders(mut self) -> (Vec<Order>, BTreeMap<String, ProbeBatch>) {
        self.batches.keys().for_each(|node| self.windows.on_sent(node));
        self.batches.retain(|_, batch| batch.probes.len() > batch.free);
        let batched: BTreeSet<_> = self.batches.values().flat_map(|batch| &batch.probes).collect();
        self.orders.retain(|order| !matches!(order, Order::Resource(at) if batched.contains(at)));
        (self.orders, self.batches)
    }

    /// [CTRL-59] How many actions may be pending on a node. Once this pass has begun a batch for
    /// the node, the limit for further probes is the size of a whole batch.
    fn job_limit(&self, node: &str, is_for_queue: bool) -> u32 {
        let limit = self.limits.throttle.job_limit(node);
        let window = self.windows.size(node, self.limits.active_nodes);
        if is_for_queue && self.batches.contains_key(node) { limit.max(window) } else { limit }
    }

    /// Whether an action is a probe or monitor that may be sent in a batch, ahead of its node's job limit.
    fn may_queue(&self, action: &Action) -> bool {
        self.limits.queues_probes
            && action.header.operation == Task::Monitor
            && !is_no_wait(action)
            && !action.is_connection()
            && self.index.connection_moves.get(target(action)).next().is_none()
    }

    /// [CTRL-59] Whether an action is a recurring monitor that must wait until its node's probes
    /// have been sent. A monitor between two batches would cost the node a round trip and a CIB
    /// update.
    fn yields_to_probes(&self, execution: &GraphExecution, action: &Action) -> bool {
        let is_unsent = |at| is_pending_or_ready(execution, at) && !execution.is_in_flight(at);
        self.limits.queues_probes
            && action.interval_ms() > 0
            && action.header.operation == Task::Monitor
            && !action.is_connection()
            && (self.index.probes_on.get(&router(action).to_lowercase()).rev())
                .any(|at| is_unsent(at) && self.may_queue(execution.action(at)))
    }

    fn add_to_batch(&mut self, at: ActionIndex, node: &str) {
        let job_limit = self.limits.throttle.job_limit(node);
        let scale = batch_scale(self.limits.active_nodes);
        let empty = ProbeBatch { probes: Vec::new(), free: 0, job_limit, scale };
        let batch = self.batches.entry(node.to_owned()).or_insert(empty);
        batch.probes.push(at);
        batch.free += usize::from(self.jobs.pending_on(node) < job_limit);
    }

    /// [CTRL-37] Returns false for a promotion that must wait for probes of its clone. After a
    /// controller restart, only a probe shows what is promoted on that node, and the graph orders
    /// starts after probes, but not promotions.
    fn may_promote(&self, execution: &GraphExecution, action: &Action) -> bool {
        let resource =
            action.resource.as_ref().filter(|_| action.header.operation == Task::Promote);
        resource.is_none_or(|resource| {
            let clone = clone_name(resource);
            let mut probes =
                self.index.probes_of.get(&clone).filter(|at| execution.is_outstanding(*at));
            probes.all(|at| execution.is_waiting(at) && !self.awaits(action, execution.action(at)))
        })
    }

    /// Whether a promotion waits for a probe that itself waits for other actions.
    fn awaits(&self, promotion: &Action, probe: &Action) -> bool {
        if probe.header.router.is_none() {
            // A probe that waits for unfencing will run, unless that fails.
            return !(self.limits.has_fencing_failed)(router(probe));
        }
        // A probe on a remote node may wait for the very promotion that it would hold back.
        !self.reconnects.is_booting(target(probe))
            && !self.reconnects.precedes_remote_probe(promotion)
    }

    /// Whether the planner holds an action. Upstream's scheduler does not know about holds.
    fn is_held(&self, action: &Action) -> bool {
        let task = &action.header.operation;
        self.doubts.holds().iter().any(|hold| match &action.resource {
            Some(resource) => {
                hold.covers(task, &resource.id) && !self.reconnects.is_prerequisite(action)
            }
            None => {
                hold.held == Held::Fencing
                    && *task == Task::Stonith
                    && hold.node() == Some(target(action))
            }
        })
    }

    /// [PLAN-4] Whether the guard refuses an action. A refusal is recorded as an error, so this
    /// must be the last of the checks.
    fn is_refused(&mut self, action: &Action) -> bool {
        let objection = self.guard.objection(action);
        objection.map(|holders| self.refusals.insert(action.header.id, holders)).is_some()
    }

    fn note_pending(&mut self, action: &Action) {
        self.migrating_remotes.extend(moved_connection(action).map(str::to_owned));
        if action.header.router.is_some() {
            self.busy_remotes.insert(target(action).to_owned());
        }
    }

    /// [REM-15] Whether an action would overlap the migration of a remote connection: it runs on a
    /// node whose connection is migrating, or it migrates the connection of a node with pending
    /// actions. The old host receives no more results once the new host has connected.
    fn overlaps_connection_move(&self, action: &Action) -> bool {
        let is_for_moving =
            action.header.router.is_some() && self.migrating_remotes.contains(target(action));
        is_for_moving
            || moved_connection(action).is_some_and(|node| self.busy_remotes.contains(node))
    }

    /// [REM-8] [REM-9] Whether a start or promotion must wait for the probe of a connection, or for
    /// a remote node without a host on which the resource may be active. The graph itself does not
    /// wait for a remote node whose history may be incomplete.
    fn awaits_remote_node(&self, action: &Action) -> bool {
        let operation = &action.header.operation;
        let activates = matches!(operation, Task::Start | Task::Promote);
        action.resource.as_ref().filter(|_| activates).is_some_and(|resource| {
            let may_be_on = |node: &String| {
                self.doubts.may_be_on(node, &resource.id, *operation == Task::Promote)
            };
            // [PLAN-2] The ban may be newer than a start there, and the probe will show that.
            let relies_on_ban = |node: &String| self.doubts.relies_on_ban(node, &resource.id);
            let is_doubtful = self.awaited_remotes.iter().any(may_be_on)
                || self.connecting_remotes.iter().any(relies_on_ban);
            self.probes_connection || (is_doubtful && !self.reconnects.is_prerequisite(action))
        })
    }

    /// [REM-16] Returns false for the fencing of a remote node without a host while a connection is
    /// being probed. After `crm_resource --refresh`, a healthy node has no host until that probe. A
    /// probe that finds the connection aborts the transition.
    fn may_fence(&self, action: &Action) -> bool {
        let is_fencing = action.header.operation == Task::Stonith;
        let awaits_probe = self.probes_connection && self.doubts.has_no_host(target(action));
        !(is_fencing && awaits_probe)
    }

    /// [CTRL-55] Returns false for the unfencing of a cluster node without a controller, or of a
    /// disconnected remote node that the graph does not connect. Agents such as fence_scsi unfence
    /// on the target itself, so they need its fencer.
    fn may_unfence(&self, action: &Action) -> bool {
        let node = target(action);
        // The scheduler does not see the unfencing of a remote node that has never been connected.
        let stays_disconnected =
            || (self.limits.is_disconnected)(node) && !self.index.connecting.contains(node);
        !is_unfencing(action) || !(self.limits.lacks_controller)(node) && !stays_disconnected()
    }

    /// [CTRL-39] Returns false for the shutdown of a node that has pending or ready probes. What a
    /// probe finds must be stopped first, but the graph orders the shutdown only after the stops of
    /// known resources.
    fn may_shut_down(&self, execution: &GraphExecution, action: &Action) -> bool {
        let is_shutdown = action.header.operation == Task::DoShutdown
            && (!mutant::active("CTRL-39/weaken") || self.is_local(action));
        !is_shutdown
            || !self
                .index
                .probes_on
                .get(&router(action).to_lowercase())
                .any(|at| is_pending_or_ready(execution, at))
    }

    /// [CTRL-80] Whether an action must wait for the end of a migration that an earlier transition
    /// has begun. Its result, or the fencing of its source, starts the next transition.
    fn awaits_migration(&self, execution: &GraphExecution, action: &Action) -> bool {
        let is_fenced = |node: &str| {
            let mut all = execution.actions().map(|(_, it)| it);
            all.any(|it| it.header.operation == Task::Stonith && target(it) == node)
        };
        let mut arriving = self.doubts.pending_arrivals().iter();
        if arriving.any(|(rsc, _)| action.resource.as_ref().is_some_and(|it| *it.id == **rsc)) {
            return true;
        }
        self.doubts.pending_migrations().iter().any(|migration| match &action.resource {
            Some(resource) => {
                migration.source_state == Source::Reporting && *resource.id == *migration.rsc
            }
            None => {
                action.header.operation == Task::DoShutdown
                    && target(action) == migration.target
                    && match migration.source_state {
                        Source::Reporting | Source::Member => true,
                        Source::Lost | Source::Down => is_fenced(&migration.source),
                    }
            }
        })
    }

    fn is_local(&self, action: &Action) -> bool {
        router(action).eq_ignore_ascii_case(self.limits.local_name)
    }
}

impl Executor for Gate<'_> {
    fn allows(&mut self, execution: &GraphExecution, action: &Action) -> bool {
        if self.is_held(action) || self.attempts.delays(action) {
            return false;
        } else if action.header.kind == ActionKind::Pseudo {
            return self.may_fence(action);
        }
        let limit = |node: &str| self.job_limit(node, self.may_queue(action));
        let may_promote = self.may_promote(execution, action) || mutant::active("CTRL-37/remove");
        let may_shut_down =
            self.may_shut_down(execution, action) || mutant::active("CTRL-39/remove");
        may_promote
            && may_shut_down
            && self.may_fence(action)
            && self.may_unfence(action)
            && !self.awaits_remote_node(action)
            && !self.awaits_migration(execution, action)
            && !self.overlaps_connection_move(action)
            && !self.yields_to_probes(execution, action)
            && self.jobs.allows(action, limit, execution.graph().settings.migration_limit())
            && !self.is_refused(action)
    }

    fn is_full(&self, node: &str) -> bool {
        self.jobs.pending_on(node) >= self.job_limit(node, true)
    }

    /// Pseudo-actions, spared probes and the rest of a migration continue after an abort. [CTRL-70]
    /// The scheduler would restart a resource whose migration it cannot continue to the same
    /// target. [REM-15] For a connection, it would also fence the healthy node.
    fn survives_abort(&self, action: &Action) -> bool {
        action.header.kind == ActionKind::Pseudo
            || self.index.completes_migration(action)
            || (self.spares_probes && action.is_probe())
    }

    fn may_outlast(&self, action: &Action) -> bool {
        self.attempts.may_outlast(action)
    }

    fn has_earlier_actions(&self) -> bool {
        self.attempts.has_earlier()
    }

    /// [CTRL-28] The result of fencing is always awaited, even with `op_no_wait`.
    fn initiate(&mut self, _: &Graph, at: ActionIndex, action: &Action) -> InitiateOutcome {
        let waits = if is_no_wait(action) { InitiateOutcome::Done } else { InitiateOutcome::Sent };
        let operation = &action.header.operation;
        match action.header.kind {
            ActionKind::Pseudo => {
                if *operation == Task::MaintenanceNodes {
                    self.orders.push(Order::Maintenance(at));
                } else if *operation == Task::Stonith && !action.downed.is_empty() {
                    self.guard.on_success(action);
                    self.orders.push(Order::GuestFenced(at));
                }
                InitiateOutcome::Done
            }
            ActionKind::Resource => {
                self.guard.on_initiated(action);
                self.orders.push(Order::Resource(at));
                if waits == InitiateOutcome::Sent {
                    if self.may_queue(action) {
                        self.add_to_batch(at, router(action));
                    }
                    self.jobs.on_initiated(action);
                    self.note_pending(action);
                }
                waits
            }
            ActionKind::Cluster if operation.eq_ignore_case(&Task::Stonith) => {
                self.orders.push(Order::Fence(at));
                if mutant::active("CTRL-28/remove") {
                    InitiateOutcome::Done
                } else {
                    InitiateOutcome::Sent
                }
            }
            ActionKind::Cluster if *operation == Task::DoShutdown && self.is_local(action) => {
                self.orders.push(Order::LocalShutdown);
                InitiateOutcome::Done
            }
            ActionKind::Cluster => {
                self.orders.push(Order::Controller(at));
                waits
            }
        }
    }
}

/// Whether an action is pending or ready.
fn is_pending_or_ready(execution: &GraphExecution, at: ActionIndex) -> bool {
    execution.is_outstanding(at) && !execution.is_waiting(at)
}
