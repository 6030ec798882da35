//! Connections to remote and guest nodes: what runs there waits for them.

use pcmk_types::Task;
use sched_model::{ActionIdx, Cluster, NodeIdx, Relation, Role, RscFlags, RscIdx};

use crate::common::resources::atomic_task;
use crate::constraints::{AddOrderings, End, Orderings};

/// What a connection is about to be.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Connection {
    Unknown,
    Alive,
    Resting,
    Failed,
    Stopped,
}

/// Orders each action on a remote node with the start or stop of the node's connection. A node whose
/// connection cannot be recovered is marked for fencing.
pub(crate) fn order_remote_connections(cluster: &mut Cluster, orderings: &mut Orderings) {
    RemoteOrderer { cluster, orderings }.order_all();
}

struct RemoteOrderer<'a> {
    cluster: &'a mut Cluster,
    orderings: &'a mut Orderings,
}

impl AddOrderings for RemoteOrderer<'_> {
    fn add_order(&mut self, first: End, then: End, how: Relation) {
        self.orderings.add(self.cluster, first, then, how);
    }
}

impl RemoteOrderer<'_> {
    fn order_all(&mut self) {
        if !self.cluster.have_remote_nodes {
            return;
        }
        for at in self.cluster.actions.latest_first() {
            let action = &self.cluster.actions[at];
            let Some(rsc) = action.rsc else { continue };
            if self.cluster[rsc].is_remote_node && action.task == Task::ClearFailcount {
                self.order_action(at, rsc, Task::Start, Relation::ORDERED);
                continue;
            }
            if action.task == Task::MigrateTo {
                self.order_after_target_connection(at, rsc);
            }
            let action = &self.cluster.actions[at];
            let Some(node) = action.node.filter(|node| self.cluster[*node].is_remote()) else {
                continue;
            };
            if action.is(sched_model::ActionFlags::PSEUDO) {
                continue;
            }
            let Some(remote) = self.cluster[node].connection else { continue };
            if action.task == Task::Start {
                for other in self.cluster[rsc].actions.iter().rev().copied().collect::<Vec<_>>() {
                    let elsewhere = &self.cluster.actions[other];
                    if elsewhere.node != Some(node) && elsewhere.task == Task::Stop {
                        self.order_before(remote, Task::Start, other, Relation::ORDERED);
                    }
                }
            }
            match self.cluster[remote].container {
                Some(container) => self.order_in_container(at, remote, container, node),
                None => self.order_on_remote(at, remote, node),
            }
        }
    }

    /// [SCHED-38] A migration to a remote node waits until that node is connected.
    fn order_after_target_connection(&mut self, migration: ActionIdx, rsc: RscIdx) {
        let connection =
            self.cluster[rsc].assigned_node().and_then(|target| self.cluster[target].connection);
        if let Some(connection) = connection.filter(|it| self.cluster[*it].running_on.is_empty()) {
            self.after_start(connection, migration, Relation::NONE);
        }
    }

    fn after_start(&mut self, first: RscIdx, then: ActionIdx, more: Relation) {
        let how = Relation::GUEST_ALLOWED | Relation::UNRUNNABLE_FIRST_BLOCKS | more;
        self.order_before(first, Task::Start, then, how);
    }

    fn before_stop(&mut self, first: ActionIdx, then: RscIdx, more: Relation) {
        let then = End::of_task(then, Task::Stop);
        self.add_order(End::of(first), then, Relation::GUEST_ALLOWED | more);
    }

    /// The task that counts: a migration counts as a stop.
    fn ordered_task(&self, action: ActionIdx) -> Task {
        let task = &self.cluster.actions[action].task;
        if task.to_lowercase().is_migration() { Task::Stop } else { task.clone() }
    }

    fn order_on_remote(&mut self, action: ActionIdx, remote: RscIdx, node: NodeIdx) {
        let state = connection_state(self.cluster, node);
        let stopping = self.cluster[remote].next_role == Role::Stopped;
        match self.ordered_task(action) {
            Task::Start | Task::Promote => {
                let failed = state == Connection::Failed;
                let more = if failed { Relation::FIRST_IMPLIES_THEN } else { Relation::NONE };
                self.after_start(remote, action, more);
            }
            Task::Stop => {
                if state == Connection::Alive {
                    self.before_stop(action, remote, Relation::THEN_IMPLIES_FIRST);
                } else if state == Connection::Failed {
                    let reason = "resources are active but connection is unrecoverable";
                    self.cluster.fence_node(node, reason, false);
                } else if stopping {
                    self.before_stop(action, remote, Relation::THEN_IMPLIES_FIRST);
                } else {
                    self.after_start(remote, action, Relation::NONE);
                }
            }
            Task::Demote => {
                if matches!(state, Connection::Resting | Connection::Unknown) {
                    self.after_start(remote, action, Relation::NONE);
                }
            }
            task => {
                let probes = task == Task::Monitor;
                if self.cluster.actions[action].is_recurring() {
                    self.after_start(remote, action, Relation::FIRST_IMPLIES_THEN);
                    return;
                }
                let host = self.cluster.current_node(remote);
                if probes && state == Connection::Failed {
                    let reason = "resources are in unknown state and connection is unrecoverable";
                    self.cluster.fence_node(node, reason, false);
                }
                if host.is_some() && state == Connection::Stopped {
                    self.before_stop(action, remote, Relation::UNRUNNABLE_FIRST_BLOCKS);
                } else {
                    self.after_start(remote, action, Relation::NONE);
                }
            }
        }
    }

    fn order_in_container(
        &mut self,
        action: ActionIdx,
        remote: RscIdx,
        container: RscIdx,
        node: NodeIdx,
    ) {
        if self.cluster[container].is(RscFlags::FAILED) {
            self.cluster.fence_node(node, "container failed", false);
        }
        let failed = self.cluster[container].is(RscFlags::FAILED);
        let recurs = self.cluster.actions[action].is_recurring();
        match self.ordered_task(action) {
            Task::Start | Task::Promote => {
                self.after_start(container, action, Relation::FIRST_IMPLIES_THEN);
                self.after_start(remote, action, Relation::NONE);
            }
            Task::Stop | Task::Demote => {
                if !failed {
                    self.before_stop(action, remote, Relation::NONE);
                }
            }
            task if recurs => {
                if atomic_task(&task, false) != Task::NoAction {
                    self.after_start(remote, action, Relation::FIRST_IMPLIES_THEN);
                }
            }
            _ => self.after_start(remote, action, Relation::NONE),
        }
    }
}

fn connection_state(cluster: &Cluster, node: NodeIdx) -> Connection {
    let Some(rsc) = cluster[node].connection else { return Connection::Unknown };
    let host = cluster.current_node(rsc);
    let connection = &cluster[rsc];
    if connection.next_role == Role::Stopped || connection.assigned.is_none() {
        if host.is_some_and(|host| cluster[host].unclean) {
            Connection::Failed
        } else if !connection.is(RscFlags::FAILED) {
            Connection::Stopped
        } else if connection.next_role == Role::Stopped
            && connection.remote_reconnect_ms != 0
            && cluster[node].remote_was_fenced
            && !cluster.shutdown_requested(node)
        {
            Connection::Unknown
        } else {
            Connection::Failed
        }
    } else {
        let Some(host) = host else { return Connection::Unknown };
        let migrates = connection.running_on.len() > 1
            && connection.partial_source.is_some()
            && connection.partial_target.is_some();
        if cluster[host].unclean || !cluster[host].online || migrates {
            Connection::Resting
        } else {
            Connection::Alive
        }
    }
}

/// Whether a remote node's connection failed for good.
pub(super) fn is_failed_remote(cluster: &Cluster, node: NodeIdx) -> bool {
    cluster.is_remote_node(node)
        && cluster[node].connection.is_some()
        && connection_state(cluster, node) == Connection::Failed
}
