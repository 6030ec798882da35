//! Unpacks the history of one resource on one node, and applies the resulting state.

use std::sync::Arc;

use cib_status::Held;
use pcmk_types::Task;
use pcmk_types::key::op_key;
use pcmk_types::number::integer;
use pcmk_types::score::INFINITY;

use crate::cluster::Cluster;
use crate::definition::{ResourceDefinition, ResourceKind};
use crate::flags::{ActionFlags, RscFlags};
use crate::history::{EntryId, RscHistory};
use crate::ids::{NodeIdx, RscIdx};
use crate::node::NodeKind;
use crate::node_table::{AllowedNode, NodeTable};
use crate::reasons::Cause;
use crate::role::{MultiplyActive, OnFail, Role};

impl Cluster {
    /// Unpacks an `lrm_resource` element. Returns the resource that it belongs to, which is created
    /// as an orphan if it is not configured.
    pub(super) fn unpack_rsc_history(
        &mut self,
        node: NodeIdx,
        history: &RscHistory,
    ) -> Option<RscIdx> {
        let Some(name) = history.id.as_deref() else {
            let text = "Ignoring invalid lrm_resource entry: No id";
            self.reports.tolerated_error("unpack_lrm_resource", text);
            return None;
        };
        let no_entries = history.entries().len() == 0;
        if no_entries && !self.options.shutdown_lock {
            return None;
        }
        let rsc = match self.find_for_history(node, name) {
            Some(rsc) => rsc,
            None if no_entries => return None,
            None => self.add_orphan(name, history)?,
        };
        if self.options.shutdown_lock {
            self.read_shutdown_lock(history, rsc, node);
        }
        if self.unpack_lost_probe(rsc, node, history) {
            return Some(rsc);
        }
        let saved_role = std::mem::replace(&mut self[rsc].role, Role::Unknown);
        let sorted = self.histories.sorted(history.entries());
        let (mut last_failure, mut on_fail) = (None, OnFail::Ignore);
        for entry in &sorted {
            self.unpack_entry(rsc, node, *entry, &mut last_failure, &mut on_fail);
        }
        self.add_active_recurring(rsc, node, &sorted);
        self.apply_state(rsc, node, on_fail);
        self.apply_target_role(rsc);
        if self[rsc].is(RscFlags::REMOVED) && self[rsc].role != Role::Promoted {
            self[rsc].unpromoted_on.push(node);
        }
        self[rsc].role = self[rsc].role.max(saved_role);
        Some(rsc)
    }

    pub(super) fn apply_target_role(&mut self, rsc: RscIdx) {
        if let Some(target) = self.target_role(rsc) {
            let next = self[rsc].next_role;
            if next == Role::Unknown || target < next {
                self[rsc].next_role = target;
            }
        }
    }

    fn read_shutdown_lock(&mut self, history: &RscHistory, rsc: RscIdx, node: NodeIdx) {
        let Some(since) = history.attr("shutdown-lock").and_then(integer) else { return };
        let limit = self.options.shutdown_lock_limit;
        if since == 0 {
            return;
        }
        if limit > 0 && self.now > since.saturating_add(limit) {
            self.clear_history(rsc, node);
        } else {
            self[rsc].lock_node = Some(node);
            self[rsc].lock_time = since;
        }
    }

    /// Creates an orphan: a resource that has history but is not configured.
    pub(super) fn add_orphan(&mut self, name: &str, history: &RscHistory) -> Option<RscIdx> {
        let bundle = self.former_bundle(name).filter(|_| self.verdict.is_planned);
        let definition = Arc::new(ResourceDefinition::from_history(name, history));
        let rsc = self.unpack_resource(&definition, None, None).ok()?;
        if definition.is_remote_connection() {
            let node = self
                .node_named(name)
                .unwrap_or_else(|| self.create_node(name, name, NodeKind::Remote, 0));
            self.link_remote_node(rsc);
            self[node].shutdown = true;
            self[node].remote_was_fenced |= self.is_removed_after_fencing(name);
        }
        if history.attr("container").is_some() {
            self[rsc].flags.insert(RscFlags::REMOVED_FILLER);
        }
        self[rsc].flags.insert(RscFlags::REMOVED);
        self.top_level.push(rsc);
        self.set_cause(|cluster| {
            Cause::new("removed", "it is not in the configuration")
                .with_orphan_origin(cluster, name)
        });
        // [SCHED-81] The removed parts of an unmanaged bundle keep running.
        if self.options.stop_removed && bundle.is_none_or(|it| self[it].is(RscFlags::MANAGED)) {
            self.add_score_everywhere(rsc, -INFINITY);
        } else {
            self[rsc].flags.remove(RscFlags::MANAGED);
        }
        Some(rsc)
    }

    /// Creates optional actions for the recurring operations that are active, so that they are not
    /// scheduled again.
    fn add_active_recurring(&mut self, rsc: RscIdx, node: NodeIdx, sorted: &[EntryId]) {
        let (start, stop) = self.histories.active_range(sorted, self.verdict.is_planned);
        if !self[node].online {
            return;
        }
        for (at, entry) in (0_i64..).zip(sorted) {
            if (start < stop && at <= stop) || at < start {
                continue;
            }
            let entry = &self.histories[*entry];
            let task = entry.task.clone().unwrap_or_default();
            let interval_ms = entry.interval_ms;
            if interval_ms == 0 || entry.is_pending() || entry.is_superseded() {
                continue;
            }
            let key = op_key(&self[rsc].id, &task, interval_ms);
            self.rsc_action(rsc, &key, task, Some(node), true);
        }
    }

    /// Applies the role and the `on-fail` response that result from a resource's history on a node.
    /// This corresponds to upstream's `process_rsc_state`.
    fn apply_state(&mut self, rsc: RscIdx, node: NodeIdx, on_fail: OnFail) {
        self.mark_known(rsc, node);
        self.prolong_maintenance(rsc, node);
        self.fence_if_lost(rsc, node);
        // [CTRL-68] The node stays clean, so that its other resources can be stopped.
        let blocks = on_fail == OnFail::Fence && self.is_member_with_fencing_hold(node);
        let on_fail = if blocks { OnFail::Block } else { on_fail };
        let recorded_on_fail = on_fail;
        // Fencing recovers everything on an unclean node, so no other response is needed.
        let on_fail = if self[node].unclean { OnFail::Ignore } else { on_fail };
        self.apply_on_fail(rsc, node, on_fail);
        if self[rsc].is(RscFlags::FAILED)
            && self[rsc].is_remote_connection
            && let Some(remote_node) = self.node_named(&self[rsc].id)
            && self[remote_node].unclean
        {
            self[remote_node].unseen = false;
        }
        if !matches!(self[rsc].role, Role::Stopped | Role::Unknown) {
            self.log_if_removed(rsc, node);
            self.add_running(rsc, node, recorded_on_fail != OnFail::Ignore);
            match on_fail {
                OnFail::Ignore => {}
                OnFail::Demote | OnFail::Block => self[rsc].flags.insert(RscFlags::FAILED),
                _ => self[rsc].flags.insert(RscFlags::FAILED | RscFlags::STOP_IF_FAILED),
            }
        } else if self[rsc].history_name.as_deref().is_some_and(|name| name.contains(':')) {
            self.set_history_name(rsc, None);
        } else {
            for stop in self.actions_for(rsc, &Task::Stop, Some(node)) {
                self.actions[stop].flags.insert(ActionFlags::OPTIONAL);
            }
        }
        let resource = &mut self[rsc];
        if resource.role == Role::Stopped
            && resource.partial_source == Some(node)
            && resource.partial_target.is_some()
            && !resource.running_on.is_empty()
        {
            resource.role = Role::Started;
        }
    }

    fn is_member_with_fencing_hold(&self, node: NodeIdx) -> bool {
        let state = &self[node];
        let mut holds = self.verdict.holds.iter();
        state.online
            && !state.is_remote()
            && holds.any(|hold| hold.held == Held::Fencing && hold.node() == Some(&state.name))
    }

    /// Records that a resource's state on a node is known. For an anonymous instance, that also
    /// holds for its ancestors.
    pub(super) fn mark_known(&mut self, rsc: RscIdx, node: NodeIdx) {
        if self[rsc].role == Role::Unknown {
            return;
        }
        let mut at = Some(rsc);
        while let Some(rsc) = at {
            self[rsc].known_on.insert(node);
            if self[rsc].is(RscFlags::UNIQUE) {
                break;
            }
            at = self[rsc].parent;
        }
    }

    /// [SCHED-57] Whether `rsc` is an orphan, `node` is a cluster node that is not unclean, and a
    /// node in maintenance also has history for the orphan. The orphan becomes unmanaged only once
    /// that history has been read, and must not cause the fencing of `node` before then.
    fn was_left_for_maintenance(&self, rsc: RscIdx, node: NodeIdx) -> bool {
        let has_history = |other: &NodeIdx| {
            self[*other].maintenance
                && self.histories.for_resource(&self[*other].name, &self[rsc].id).next().is_some()
        };
        self.verdict.is_planned
            && self[rsc].is(RscFlags::REMOVED)
            && !self[node].is_remote()
            && !self[node].unclean
            && self.node_order.iter().any(has_history)
    }

    /// Schedules the fencing of an offline node on which a managed resource is recorded as active.
    pub(super) fn fence_if_lost(&mut self, rsc: RscIdx, node: NodeIdx) {
        let resource = &self[rsc];
        let state = &self[node];
        if resource.role <= Role::Stopped
            || state.online
            || state.maintenance
            || !resource.is(RscFlags::MANAGED)
            || self.was_left_for_maintenance(rsc, node)
        {
            return;
        }
        let id = Arc::clone(&resource.id);
        let mut reason = format!("{id} is thought to be active there");
        if self.await_reconnect(rsc, node) {
            return;
        } else if self.is_guest(node) {
            self[rsc].flags.insert(RscFlags::FAILED | RscFlags::STOP_IF_FAILED);
        } else if self.options.fencing_enabled {
            let connection = self[node].connection;
            // [REM-36] No attempt is made to start a held connection.
            let mut holds = self.verdict.holds.iter();
            if self[node].is_remote()
                && connection.is_some_and(|rsc| !self[rsc].is(RscFlags::FAILED))
                && !holds.any(|hold| hold.covers(&Task::Connect, &self[node].name))
            {
                self[node].unseen = true;
                reason = format!(
                    "{id} is active there (fencing will be revoked if remote connection can be \
                     re-established elsewhere)"
                );
            }
        } else {
            return;
        }
        self.fence_node_for(node, rsc, &reason);
    }

    /// Applies the `on-fail` response to a failure.
    fn apply_on_fail(&mut self, rsc: RscIdx, node: NodeIdx, on_fail: OnFail) {
        const FAILED: RscFlags = RscFlags::FAILED.union(RscFlags::STOP_IF_FAILED);
        let active = !matches!(self[rsc].role, Role::Stopped | Role::Unknown);
        match on_fail {
            OnFail::Ignore => {}
            OnFail::Demote => {
                self[rsc].flags.insert(RscFlags::FAILED);
                self.task_action(rsc, Task::Demote, Some(node), false);
            }
            OnFail::Fence => {
                let reason = format!("{} failed there", self[rsc].id);
                self.fence_node_for(node, rsc, &reason);
            }
            OnFail::Standby => {
                self[node].standby = true;
                self[node].standby_onfail = true;
            }
            OnFail::Block => {
                self[rsc].flags.remove(RscFlags::MANAGED);
                self[rsc].flags.insert(RscFlags::BLOCKED);
            }
            OnFail::Ban => {
                self.set_cause(|cluster| {
                    let failure = cluster.reasons.as_ref().and_then(|l| l.failure(rsc, node));
                    let text = format!("it failed on {} (on-fail=migrate)", cluster[node].name);
                    Cause::new("failure", text)
                        .with_resource_origin(cluster, rsc)
                        .with_origins_of(failure)
                });
                self.add_score(rsc, node, -INFINITY);
            }
            OnFail::Stop => self[rsc].next_role = Role::Stopped,
            OnFail::Restart => {
                if active {
                    self[rsc].flags.insert(FAILED);
                    self.task_action(rsc, Task::Stop, Some(node), false);
                }
            }
            OnFail::RestartContainer => {
                self[rsc].flags.insert(FAILED);
                match self[rsc].container {
                    Some(container) if self.is_bundled(rsc) => {
                        self.deferred_stops.push((container, None));
                    }
                    Some(container) => {
                        self.task_action(container, Task::Stop, Some(node), false);
                    }
                    None if active => {
                        self.task_action(rsc, Task::Stop, Some(node), false);
                    }
                    None => {}
                }
            }
            OnFail::ResetRemote => {
                self[rsc].flags.insert(FAILED);
                self.reset_remote(rsc, node);
            }
        }
    }

    fn reset_remote(&mut self, rsc: RscIdx, node: NodeIdx) {
        if self.options.fencing_enabled
            && self[rsc].is_remote_connection
            && let Some(remote_node) = self.node_named(&self[rsc].id)
            && self.is_remote_node(remote_node)
            && !self[remote_node].remote_was_fenced
        {
            self.fence_node(remote_node, "remote connection is unrecoverable", false);
        }
        if self[rsc].role > Role::Stopped {
            self.task_action(rsc, Task::Stop, Some(node), false);
        }
        if self[rsc].remote_reconnect_ms != 0 {
            self[rsc].next_role = Role::Stopped;
        }
    }

    /// Logs what will happen to an active resource that is no longer configured.
    fn log_if_removed(&self, rsc: RscIdx, node: NodeIdx) {
        if !self[rsc].is(RscFlags::REMOVED) {
            return;
        }
        self.reports.daemon_notice("process_rsc_state", || {
            let (id, node) = (&self[rsc].id, &self[node].name);
            if self[rsc].is(RscFlags::MANAGED) {
                format!(
                    "Removed resource {id} is active on {node} and will be stopped when possible"
                )
            } else {
                format!(
                    "Removed resource {id} must be stopped manually on {node} because \
                     stop-orphan-resources is set to false"
                )
            }
        });
    }

    /// Records that a resource is active on a node, and so are its ancestors.
    pub(super) fn add_running(&mut self, rsc: RscIdx, node: NodeIdx, failed: bool) {
        if self[rsc].running_on.contains(&node) {
            return;
        }
        self[rsc].running_on.push(node);
        if self[rsc].kind() == ResourceKind::Primitive {
            self[node].running.push(rsc);
            self.add_priority(rsc, node, failed);
            if self[node].maintenance {
                self[rsc].flags.remove(RscFlags::MANAGED);
                self[rsc].flags.insert(RscFlags::MAINTENANCE);
            }
        }
        if !self[rsc].is(RscFlags::MANAGED) {
            if self.verdict.is_planned && self[rsc].kind() == ResourceKind::Primitive {
                self.pins.insert((rsc, node), INFINITY);
            } else {
                self.pin(rsc, node);
            }
            let mut at = self[rsc].parent;
            let counts = self[node].online || self.feature_set.has_active_unmanaged_parents();
            while let Some(parent) = at.filter(|_| counts) {
                self[parent].running_on.push(node);
                at = self[parent].parent;
            }
            return;
        }
        if self[rsc].kind() == ResourceKind::Primitive
            && self.active_count(rsc) > 1
            && !self.is_only_migrating(rsc)
        {
            self.apply_multiple_active(rsc);
        }
        if let Some(parent) = self[rsc].parent {
            self.add_running(parent, node, false);
        }
    }

    /// Adds the score that keeps an unmanaged resource on its node.
    pub fn pin(&mut self, rsc: RscIdx, node: NodeIdx) {
        self.set_cause(|cluster| {
            let text = "it is active there and unmanaged";
            Cause::new("unmanaged", text).with_resource_origin(cluster, rsc)
        });
        self.add_score(rsc, node, INFINITY);
    }

    /// Adds a resource's priority to its node, and to a guest node's host, for
    /// `priority-fencing-delay`. A promoted instance counts one more.
    fn add_priority(&mut self, rsc: RscIdx, node: NodeIdx, failed: bool) {
        let resource = &self[rsc];
        if resource.priority == 0 || failed {
            return;
        }
        let priority = resource.priority + i32::from(resource.role == Role::Promoted);
        self[node].priority = self[node].priority.saturating_add(priority);
        if let Some(container) = self.current_guest_container(node) {
            for host in self[container].running_on.clone() {
                self[host].priority = self[host].priority.saturating_add(priority);
            }
        }
    }

    fn apply_multiple_active(&mut self, rsc: RscIdx) {
        let block = |resource: &mut crate::resource::Resource| {
            resource.flags.remove(RscFlags::MANAGED);
            resource.flags.insert(RscFlags::BLOCKED);
        };
        match self[rsc].multiply_active {
            MultiplyActive::Stop => {
                let banned = self.banned_everywhere();
                self[rsc].allowed = banned;
                self.set_cause(|cluster| {
                    let text = "it is active on more than one node (multiple-active=stop_only)";
                    let remedy = "Make sure that nothing starts it outside the cluster.";
                    Cause::new("multiple-active", text)
                        .with_resource_origin(cluster, rsc)
                        .with_remedy(remedy)
                });
                self.record_score_changes(rsc);
            }
            MultiplyActive::Block => {
                block(&mut self[rsc]);
                let Some(parent) = self[rsc].parent else { return };
                let is_group_or_bundle =
                    matches!(self[parent].kind(), ResourceKind::Group | ResourceKind::Bundle);
                if is_group_or_bundle && self[parent].multiply_active == MultiplyActive::Block {
                    for child in self[parent].children.clone() {
                        block(&mut self[child]);
                    }
                }
            }
            MultiplyActive::Restart | MultiplyActive::Unexpected => {}
        }
    }

    /// A table of allowed nodes in which every node is banned.
    pub(super) fn banned_everywhere(&self) -> NodeTable {
        let mut table = NodeTable::default();
        for node in &self.node_order {
            table.insert(*node, AllowedNode::new(-INFINITY, self[*node].discovery));
        }
        table
    }
}
