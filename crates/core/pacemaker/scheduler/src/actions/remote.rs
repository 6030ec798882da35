//! Connections to remote and guest nodes: what runs there waits for them.

use pcmk_types::Task;
use sched_model::{ActionIdx, NodeIdx, Relation, Role, RscFlags, RscIdx};

use crate::plan::{End, Plan};

/// What a connection is about to be.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Connection {
    Unknown,
    Alive,
    Resting,
    Failed,
    Stopped,
}

impl Plan {
    fn connection_state(&self, node: NodeIdx) -> Connection {
        let Some(rsc) = self[node].connection else { return Connection::Unknown };
        let host = self.current_node(rsc);
        let connection = &self[rsc];
        if connection.next_role == Role::Stopped || connection.assigned.is_none() {
            if host.is_some_and(|host| self[host].unclean) {
                Connection::Failed
            } else if !connection.is(RscFlags::FAILED) {
                Connection::Stopped
            } else if connection.next_role == Role::Stopped
                && connection.remote_reconnect_ms != 0
                && self[node].remote_was_fenced
                && !self.shutdown_requested(node)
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
            if self[host].unclean || !self[host].online || migrates {
                Connection::Resting
            } else {
                Connection::Alive
            }
        }
    }

    /// Whether a remote node's connection failed for good.
    pub(super) fn is_failed_remote(&self, node: NodeIdx) -> bool {
        self.is_remote_node(node)
            && self[node].connection.is_some()
            && self.connection_state(node) == Connection::Failed
    }

    /// Orders what runs on remote nodes after or before the connection.
    pub(crate) fn order_remote_connections(&mut self) {
        if !self.have_remote_nodes {
            return;
        }
        for at in self.actions.latest_first() {
            let action = &self.actions[at];
            let Some(rsc) = action.rsc else { continue };
            if self[rsc].is_remote_node && action.task == Task::ClearFailcount {
                self.order_action(at, rsc, Task::Start, Relation::ORDERED);
                continue;
            }
            if action.task == Task::MigrateTo {
                self.order_after_target_connection(at, rsc);
            }
            let action = &self.actions[at];
            let Some(node) = action.node.filter(|node| self[*node].is_remote()) else { continue };
            if action.is(sched_model::ActionFlags::PSEUDO) {
                continue;
            }
            let Some(remote) = self[node].connection else { continue };
            if action.task == Task::Start {
                for other in self[rsc].actions.iter().rev().copied().collect::<Vec<_>>() {
                    let elsewhere = &self.actions[other];
                    if elsewhere.node != Some(node) && elsewhere.task == Task::Stop {
                        self.order_before(remote, Task::Start, other, Relation::ORDERED);
                    }
                }
            }
            match self[remote].container {
                Some(container) => self.order_in_container(at, remote, container, node),
                None => self.order_on_remote(at, remote, node),
            }
        }
    }

    /// [SCHED-38] A migration to a remote node waits until that node is connected.
    fn order_after_target_connection(&mut self, migration: ActionIdx, rsc: RscIdx) {
        let connection = self[rsc].assigned_node().and_then(|target| self[target].connection);
        if let Some(connection) = connection.filter(|it| self[*it].running_on.is_empty()) {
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
        let task = &self.actions[action].task;
        if task.to_lowercase().is_migration() { Task::Stop } else { task.clone() }
    }

    fn order_on_remote(&mut self, action: ActionIdx, remote: RscIdx, node: NodeIdx) {
        let state = self.connection_state(node);
        let stopping = self[remote].next_role == Role::Stopped;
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
                    self.fence_node(node, reason, false);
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
                if self.actions[action].is_recurring() {
                    self.after_start(remote, action, Relation::FIRST_IMPLIES_THEN);
                    return;
                }
                let host = self.current_node(remote);
                if probes && state == Connection::Failed {
                    let reason = "resources are in unknown state and connection is unrecoverable";
                    self.fence_node(node, reason, false);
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
        if self[container].is(RscFlags::FAILED) {
            self.fence_node(node, "container failed", false);
        }
        let failed = self[container].is(RscFlags::FAILED);
        let recurs = self.actions[action].is_recurring();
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
                if super::atomic_task(&task, false) != Task::NoAction {
                    self.after_start(remote, action, Relation::FIRST_IMPLIES_THEN);
                }
            }
            _ => self.after_start(remote, action, Relation::NONE),
        }
    }

    /// The cluster node whose connection an action on a remote node goes through.
    pub(crate) fn router_of(&self, action: ActionIdx) -> Option<NodeIdx> {
        let action = &self.actions[action];
        let node = action.node.filter(|node| self[*node].is_remote())?;
        if action.task == Task::Stonith {
            return None;
        }
        let connection = self[node].connection?;
        let began = self.current_node(connection);
        let ended = self[connection].assigned_node();
        let (Some(began), Some(ended)) = (began, ended) else { return began.or(ended) };
        let migrating =
            self[connection].container.is_none() && self[connection].partial_target.is_some();
        let task = match action.task {
            Task::Notify if self.is_known_to_be_down(connection) => return Some(ended),
            Task::Notify => action.notify_operation(),
            _ => action.task.clone(),
        };
        let before = [Task::Cancel, Task::Stop, Task::Demote, Task::MigrateFrom, Task::MigrateTo];
        let on_old = before.iter().any(|name| task.eq_ignore_case(name));
        if began == ended || (on_old && !migrating) { Some(began) } else { Some(ended) }
    }
}
