//! Converts an action of the cluster model into an action of the transition graph.

use std::sync::Arc;

use pcmk_types::Task;
use sched_model::{ActionFlags, ActionIdx, NodeIdx};
use transition::{Action, ActionHeader, TargetNode};

use super::{GraphBuilder, Route};
use crate::common::remote::{is_known_to_be_down, keeps_its_host, precedes_move};

impl GraphBuilder<'_> {
    pub(super) fn graph_action(&mut self, idx: ActionIdx, route: Route) -> Action {
        let header = self.header(idx, route);
        let (attributes, parameters) = self.graph_attributes(idx);
        let action = &self.cluster.actions[idx];
        let pseudo = action.is(ActionFlags::PSEUDO);
        let is_maintenance_update =
            header.kind == transition::ActionKind::Pseudo && action.task == Task::MaintenanceNodes;
        Action {
            shutdown_lock: action
                .rsc
                .filter(|_| !pseudo && self.locks_to_node(idx))
                .map(|rsc| self.cluster[rsc].lock_time),
            resource: action.rsc.filter(|_| !pseudo).map(|rsc| self.graph_resource(rsc)),
            attributes,
            parameters,
            downed: self.downed(idx),
            maintenance: is_maintenance_update.then(|| self.maintenance_changes()),
            header,
        }
    }

    pub(super) fn header(&self, idx: ActionIdx, route: Route) -> ActionHeader {
        let action = &self.cluster.actions[idx];
        let (mut key, mut internal_key) = (Arc::clone(&action.key), None);
        if let Some(name) = action.rsc.and_then(|rsc| self.cluster[rsc].history_name.as_deref()) {
            internal_key = Some(std::mem::replace(&mut key, self.history_key(idx, name).into()));
        }
        ActionHeader {
            kind: route.kind,
            mode: (action.task == Task::LrmDelete).then(|| "cib".into()),
            id: idx.graph_id(),
            operation: action.task.clone(),
            key,
            internal_key,
            node: route.node.map(|node| TargetNode {
                name: Arc::clone(&self.cluster[node].name),
                uuid: Arc::clone(&self.cluster[node].id),
            }),
            router: route.router.map(|router| Arc::clone(&self.cluster[router].name)),
        }
    }

    /// The key of an action, with the resource's name in the history instead of its ID.
    fn history_key(&self, idx: ActionIdx, name: &str) -> String {
        let action = &self.cluster.actions[idx];
        if action.task == Task::Notify {
            let kind = action.meta("notify_type").unwrap_or_default();
            return pcmk_types::key::notify_key(name, kind, &action.notify_operation());
        }
        let task = action.cancel_task.as_ref().unwrap_or(&action.task);
        pcmk_types::key::op_key(name, task, action.interval_ms())
    }

    /// Returns the action's route, given its current flags. The route's node is also stored in the
    /// action, so that its `on_node` attribute survives if it later becomes a pseudo-action.
    pub(super) fn current_route(&mut self, idx: ActionIdx) -> Route {
        let node = self.graph_node(idx);
        let action = &mut self.cluster.actions[idx];
        action.graph_node = node.or(action.graph_node);
        let router = node.and_then(|_| self.router_of(idx));
        Route { kind: self.graph_kind(idx), node, router }
    }

    fn graph_kind(&self, idx: ActionIdx) -> transition::ActionKind {
        let action = &self.cluster.actions[idx];
        let pseudo = action.is(ActionFlags::PSEUDO);
        match action.task {
            Task::Stonith if pseudo => transition::ActionKind::Pseudo,
            Task::Stonith | Task::DoShutdown | Task::ClearFailcount | Task::LrmDelete => {
                transition::ActionKind::Cluster
            }
            _ if pseudo => transition::ActionKind::Pseudo,
            _ => transition::ActionKind::Resource,
        }
    }

    /// The node that the graph names. A pseudo-action has none, unless it is a guest's fencing.
    pub(super) fn graph_node(&self, idx: ActionIdx) -> Option<NodeIdx> {
        let action = &self.cluster.actions[idx];
        let pseudo = self.graph_kind(idx) == transition::ActionKind::Pseudo;
        action.node.filter(|_| !pseudo || action.task == Task::Stonith)
    }

    /// The cluster node through whose connection an action on a remote node is executed. If the
    /// connection moves, the actions that precede the move use the old host, and the others the new
    /// one.
    fn router_of(&self, idx: ActionIdx) -> Option<NodeIdx> {
        let action = &self.cluster.actions[idx];
        let node = action.node.filter(|node| self.cluster[*node].is_remote())?;
        if action.task == Task::Stonith {
            return None;
        }
        let connection = self.cluster[node].connection?;
        let old_host = self.cluster.current_node(connection);
        let new_host = self.cluster[connection]
            .assigned_node()
            .filter(|_| !keeps_its_host(self.cluster, node));
        let (Some(old_host), Some(new_host)) = (old_host, new_host) else {
            return old_host.or(new_host);
        };
        let migrating = self.cluster[connection].container.is_none()
            && self.cluster[connection].partial_target.is_some();
        let task = match action.task {
            // [SCHED-42] The DC would wait for the timeout of an action that cannot arrive.
            _ if is_known_to_be_down(self.cluster, connection) => return Some(new_host),
            Task::Notify => action.notify_operation(),
            _ => action.task.clone(),
        };
        let before = [Task::Cancel, Task::Stop, Task::Demote, Task::MigrateFrom, Task::MigrateTo];
        let on_old = before.iter().any(|name| task.eq_ignore_case(name))
            || precedes_move(self.cluster, idx, connection);
        if old_host == new_host || (on_old && !migrating) { Some(old_host) } else { Some(new_host) }
    }

    /// Whether the controller must record a shutdown lock with the result of this action.
    fn locks_to_node(&self, idx: ActionIdx) -> bool {
        let action = &self.cluster.actions[idx];
        let (Some(rsc), Some(node)) = (action.rsc, action.node) else { return false };
        self.cluster[rsc].lock_node == Some(node)
            && (!self.cluster[node].shutdown || action.task == Task::Stop)
    }
}
