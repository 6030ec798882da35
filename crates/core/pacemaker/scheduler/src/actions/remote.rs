//! Orders the actions on remote and guest nodes with the connections that they go through.

use pcmk_types::Task;
use sched_model::{ActionIdx, Cluster, NodeIdx, OrderingFlags, Role, RscFlags, RscIdx};

use crate::common::remote::{is_known_to_be_down, is_readdressed, keeps_its_host, precedes_move};
use crate::common::resources::{is_blocked, member_task};
use crate::constraints::{AddOrderings, Endpoint, Orderings};

/// The state of a remote node's connection during the transition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ConnectionState {
    /// It is not active yet, or it waits for its `reconnect_interval`.
    Unknown,
    /// It is active on a healthy host and will stay usable.
    Alive,
    /// It is unusable until it has been recovered or has finished its migration.
    Resting,
    /// It is lost and cannot be recovered.
    Failed,
    /// It stops, or is stopped, without a failure.
    Stopped,
}

/// Orders each action on a remote node with the start or stop of the node's connection. A node
/// whose connection cannot be recovered is marked for fencing.
pub(crate) fn order_remote_connections(cluster: &mut Cluster, orderings: &mut Orderings) {
    RemoteOrderer { cluster, orderings }.order_all();
}

struct RemoteOrderer<'a> {
    cluster: &'a mut Cluster,
    orderings: &'a mut Orderings,
}

impl AddOrderings for RemoteOrderer<'_> {
    fn add_order(&mut self, first: Endpoint, then: Endpoint, relation: OrderingFlags) {
        self.orderings.add(self.cluster, first, then, relation);
    }
}

impl RemoteOrderer<'_> {
    fn order_all(&mut self) {
        if !self.cluster.have_remote_nodes {
            return;
        }
        for idx in self.cluster.actions.latest_first() {
            let action = &self.cluster.actions[idx];
            let Some(rsc) = action.rsc else { continue };
            if self.cluster[rsc].is_remote_connection && action.task == Task::ClearFailcount {
                self.order_action(idx, rsc, Task::Start, OrderingFlags::ORDERED);
                continue;
            }
            if action.task == Task::MigrateTo {
                self.order_after_target_connection(idx, rsc);
            } else if action.task == Task::Start && self.cluster[rsc].is_remote_connection {
                self.order_after_container_monitor(idx, rsc);
            }
            let action = &self.cluster.actions[idx];
            let Some(node) = action.node.filter(|node| self.cluster[*node].is_remote()) else {
                continue;
            };
            if action.is(sched_model::ActionFlags::PSEUDO) {
                continue;
            }
            let Some(remote) = self.cluster[node].connection else { continue };
            if !is_blocked(self.cluster, rsc) && keeps_its_host(self.cluster, node) {
                continue;
            }
            // [MIGRATE-10] A stop that a guest's migration waits for cannot follow its connection's.
            let container = self.cluster[remote].container;
            let is_connected_guest = self.cluster.verdict.is_planned
                && container.is_some_and(|it| self.cluster[it].is(RscFlags::MIGRATABLE))
                && !is_known_to_be_down(self.cluster, remote);
            if action.task == Task::Start && !is_connected_guest {
                for other in self.cluster[rsc].actions.iter().rev().copied().collect::<Vec<_>>() {
                    let elsewhere = &self.cluster.actions[other];
                    if elsewhere.node != Some(node) && elsewhere.task == Task::Stop {
                        self.order_before(remote, Task::Start, other, OrderingFlags::ORDERED);
                    }
                }
            }
            if precedes_move(self.cluster, idx, remote) {
                for task in [Task::MigrateTo, Task::Stop] {
                    let (first, then) = (Endpoint::of_action(idx), Endpoint::of_task(remote, task));
                    self.add_order(
                        first,
                        then,
                        OrderingFlags::ORDERED | OrderingFlags::GUEST_ALLOWED,
                    );
                }
                continue;
            }
            match self.cluster[remote].container {
                Some(container) => self.order_on_guest(idx, remote, container, node),
                None => self.order_on_remote(idx, remote, node),
            }
        }
    }

    /// [SCHED-38] A migration to a remote node waits until that node is connected.
    fn order_after_target_connection(&mut self, migration: ActionIdx, rsc: RscIdx) {
        let connection =
            self.cluster[rsc].assigned_node().and_then(|target| self.cluster[target].connection);
        if let Some(connection) = connection.filter(|it| self.cluster[*it].running_on.is_empty()) {
            self.order_after_start(connection, migration, OrderingFlags::empty());
        }
    }

    /// [SCHED-106] The container of a disconnected guest may have ended while it was not monitored,
    /// as in maintenance. An attempt to connect would then fail, and ban the connection from its host.
    fn order_after_container_monitor(&mut self, start: ActionIdx, connection: RscIdx) {
        let cluster = &*self.cluster;
        let is_reconnect = cluster.verdict.is_planned && cluster[connection].running_on.is_empty();
        let container = cluster[connection].container.filter(|_| is_reconnect);
        let Some(container) = container.filter(|it| !cluster[*it].running_on.is_empty()) else {
            return;
        };
        for idx in cluster[container].actions.clone() {
            let monitor = &self.cluster.actions[idx];
            let is_delayed = monitor.meta("start-delay").is_some_and(|it| it != "0");
            if monitor.is_recurring()
                && monitor.node == self.cluster.current_node(container)
                && !is_delayed
            {
                let (first, then) = (Endpoint::of_action(idx), Endpoint::of_action(start));
                self.add_order(first, then, OrderingFlags::ORDERED);
            }
        }
    }

    fn order_after_start(&mut self, first: RscIdx, then: ActionIdx, extra: OrderingFlags) {
        let relation =
            OrderingFlags::GUEST_ALLOWED | OrderingFlags::UNRUNNABLE_FIRST_BLOCKS | extra;
        self.order_before(first, Task::Start, then, relation);
    }

    fn order_before_stop(&mut self, first: ActionIdx, then: RscIdx, extra: OrderingFlags) {
        let then = Endpoint::of_task(then, Task::Stop);
        self.add_order(Endpoint::of_action(first), then, OrderingFlags::GUEST_ALLOWED | extra);
    }

    /// The task by which an action is ordered. A migration is ordered like a stop.
    fn ordered_task(&self, action: ActionIdx) -> Task {
        let task = &self.cluster.actions[action].task;
        if task.to_lowercase().is_migration() { Task::Stop } else { task.clone() }
    }

    /// Orders an action on a remote node that is not a guest.
    fn order_on_remote(&mut self, action: ActionIdx, remote: RscIdx, node: NodeIdx) {
        let state = connection_state(self.cluster, node);
        let stopping = self.cluster[remote].next_role == Role::Stopped;
        match self.ordered_task(action) {
            Task::Start | Task::Promote => {
                let restarts =
                    state == ConnectionState::Failed || is_readdressed(self.cluster, remote);
                let extra = if restarts {
                    OrderingFlags::FIRST_IMPLIES_THEN
                } else {
                    OrderingFlags::empty()
                };
                self.order_after_start(remote, action, extra);
            }
            Task::Stop => {
                if state == ConnectionState::Alive {
                    self.order_before_stop(action, remote, OrderingFlags::THEN_IMPLIES_FIRST);
                } else if state == ConnectionState::Failed {
                    let reason = "resources are active but connection is unrecoverable";
                    self.cluster.fence_node(node, reason, false);
                } else if stopping {
                    self.order_before_stop(action, remote, OrderingFlags::THEN_IMPLIES_FIRST);
                } else {
                    self.order_after_start(remote, action, OrderingFlags::empty());
                }
            }
            Task::Demote => {
                if matches!(state, ConnectionState::Resting | ConnectionState::Unknown) {
                    self.order_after_start(remote, action, OrderingFlags::empty());
                }
            }
            // [SCHED-98] A demotion waits for a cancellation, and a stop can wait for that demotion.
            Task::Cancel if state == ConnectionState::Alive && self.cluster.verdict.is_planned => {
                self.order_before_stop(action, remote, OrderingFlags::empty());
            }
            task => {
                let probes = task == Task::Monitor;
                if self.cluster.actions[action].is_recurring() {
                    self.order_after_start(remote, action, OrderingFlags::FIRST_IMPLIES_THEN);
                    return;
                }
                let host = self.cluster.current_node(remote);
                if probes && state == ConnectionState::Failed {
                    let reason = "resources are in unknown state and connection is unrecoverable";
                    self.cluster.fence_node(node, reason, false);
                }
                if host.is_some() && state == ConnectionState::Stopped {
                    self.order_before_stop(action, remote, OrderingFlags::UNRUNNABLE_FIRST_BLOCKS);
                } else {
                    self.order_after_start(remote, action, OrderingFlags::empty());
                }
            }
        }
    }

    /// Orders an action on a guest node with the guest's container and connection.
    fn order_on_guest(
        &mut self,
        action: ActionIdx,
        remote: RscIdx,
        container: RscIdx,
        node: NodeIdx,
    ) {
        if self.cluster[container].is(RscFlags::FAILED) {
            self.cluster.record_container_failure(node);
        }
        let failed = self.cluster[container].is(RscFlags::FAILED);
        let connection = &self.cluster[remote];
        let may_start = connection.is(RscFlags::MANAGED) && connection.assigned.is_some();
        // [SCHED-106] The DC would wait for the timeout of an action that cannot arrive. A fencing in
        // this transition would have made the guest's stops and demotions pseudo-actions.
        let cannot_arrive = match self.cluster[node].remote_requires_reset {
            true => matches!(self.ordered_task(action), Task::Stop | Task::Demote),
            false => !may_start,
        };
        if cannot_arrive && is_known_to_be_down(self.cluster, remote) {
            self.cluster.actions[action].flags.remove(sched_model::ActionFlags::RUNNABLE);
        }
        let recurs = self.cluster.actions[action].is_recurring();
        match self.ordered_task(action) {
            Task::Start | Task::Promote => {
                self.order_after_start(container, action, OrderingFlags::FIRST_IMPLIES_THEN);
                self.order_after_start(remote, action, OrderingFlags::empty());
            }
            Task::Stop | Task::Demote => {
                if self.cluster.awaits_reconnect(node) {
                    self.order_after_start(remote, action, OrderingFlags::empty());
                } else if !failed {
                    self.order_before_stop(action, remote, OrderingFlags::empty());
                }
            }
            task if recurs => {
                if member_task(&task, false) != Task::NoAction {
                    self.order_after_start(remote, action, OrderingFlags::FIRST_IMPLIES_THEN);
                }
            }
            _ => self.order_after_start(remote, action, OrderingFlags::empty()),
        }
    }
}

fn connection_state(cluster: &Cluster, node: NodeIdx) -> ConnectionState {
    let Some(rsc) = cluster[node].connection else { return ConnectionState::Unknown };
    let host = cluster.current_node(rsc);
    let connection = &cluster[rsc];
    if connection.next_role == Role::Stopped || connection.assigned.is_none() {
        if host.is_some_and(|host| cluster[host].unclean) {
            ConnectionState::Failed
        } else if !connection.is(RscFlags::FAILED) {
            ConnectionState::Stopped
        } else if connection.next_role == Role::Stopped
            && connection.remote_reconnect_ms != 0
            && cluster[node].remote_was_fenced
            && !cluster.shutdown_requested(node)
        {
            ConnectionState::Unknown
        } else {
            ConnectionState::Failed
        }
    } else {
        let Some(host) = host else { return ConnectionState::Unknown };
        let migrates = connection.running_on.len() > 1
            && connection.partial_source.is_some()
            && connection.partial_target.is_some();
        // [SCHED-42] With fencing, the node's fencing implies its stops and demotions instead.
        let reconnects = !cluster.options.fencing_enabled && is_known_to_be_down(cluster, rsc);
        if cluster[host].unclean || !cluster[host].online || migrates || reconnects {
            ConnectionState::Resting
        } else {
            ConnectionState::Alive
        }
    }
}

/// Whether a remote node's connection has failed and cannot be recovered.
pub(super) fn is_failed_remote(cluster: &Cluster, node: NodeIdx) -> bool {
    cluster.is_remote_node(node)
        && cluster[node].connection.is_some()
        && connection_state(cluster, node) == ConnectionState::Failed
}
