//! Creates resource, cluster and fencing actions, and determines whether each is optional and
//! runnable.

use std::sync::Arc;

use pcmk_types::Task;
use pcmk_types::key::{is_key_of, op_key, split_op_key};

use crate::action::Action;
use crate::attributes::Attrs;
use crate::cluster::Cluster;
use crate::definition::ResourceKind;
use crate::flags::{ActionFlags, RscFlags};
use crate::history::RscHistory;
use crate::ids::{ActionIdx, NodeIdx, RscIdx};
use crate::node::NodeKind;
use crate::role::{NoQuorumPolicy, OnFail, Requires, Role};
use crate::rules::RuleContext;

/// The upstream function that logs why an action is unrunnable.
const RUNNABLE_FUNCTION: &str = "update_resource_action_runnable";

impl Cluster {
    /// Finds or creates a resource's action with this key on this node, and updates its flags. This
    /// corresponds to upstream's `custom_action`.
    pub fn rsc_action(
        &mut self,
        rsc: RscIdx,
        key: &str,
        task: Task,
        node: Option<NodeIdx>,
        optional: bool,
    ) -> ActionIdx {
        let existing = std::mem::take(&mut self[rsc].actions);
        let found = self
            .actions
            .find_and_assign_node(&existing, |existing| existing.eq_ignore_ascii_case(key), node)
            .first()
            .copied();
        self[rsc].actions = existing;
        let action =
            found.unwrap_or_else(|| self.create_action(Some(rsc), key, task, node, optional));
        self.update_optional(action, optional);
        let current = &self.actions[action];
        if let (Some(node), Some(op)) = (current.node, current.op)
            && !current.is(ActionFlags::ATTRS_EVALUATED)
        {
            let context = RuleContext { node: Some(&self[node].attrs), ..self.rule_context() };
            let mut params = Attrs::new();
            self[rsc].def.ops[op].params.fill(&mut params, &context);
            self.actions[action].params = params;
            self.actions[action].flags.insert(ActionFlags::ATTRS_EVALUATED);
        }
        self.update_runnable(action, rsc);
        let (stops, starts) = {
            let action = &self.actions[action];
            (action.task.eq_ignore_case(&Task::Stop), action.task.eq_ignore_case(&Task::Start))
        };
        if stops {
            self[rsc].flags.insert(RscFlags::STOPPING);
        } else if starts {
            if self.actions[action].is(ActionFlags::RUNNABLE) {
                self[rsc].flags.insert(RscFlags::STARTING);
            } else {
                self[rsc].flags.remove(RscFlags::STARTING);
            }
        }
        action
    }

    /// As [`Cluster::rsc_action`], for a non-recurring task.
    pub fn task_action(
        &mut self,
        rsc: RscIdx,
        task: Task,
        node: Option<NodeIdx>,
        optional: bool,
    ) -> ActionIdx {
        let key = op_key(&self[rsc].id, &task, 0);
        self.rsc_action(rsc, &key, task, node, optional)
    }

    /// Finds or creates a pseudo-action of a resource, which exists only to be ordered.
    pub fn pseudo_action(
        &mut self,
        rsc: RscIdx,
        task: Task,
        optional: bool,
        runnable: bool,
    ) -> ActionIdx {
        let action = self.task_action(rsc, task, None, optional);
        self.actions[action].flags.insert(ActionFlags::PSEUDO);
        if runnable {
            self.actions[action].flags.insert(ActionFlags::RUNNABLE);
        }
        action
    }

    /// A resource's actions for a non-recurring task, oldest first. Those without a node are
    /// assigned to `node`.
    pub fn actions_for(
        &mut self,
        rsc: RscIdx,
        task: &Task,
        node: Option<NodeIdx>,
    ) -> Vec<ActionIdx> {
        let (id, existing) = (Arc::clone(&self[rsc].id), std::mem::take(&mut self[rsc].actions));
        let found =
            self.actions.find_and_assign_node(&existing, |key| is_key_of(key, &id, task), node);
        self[rsc].actions = existing;
        found
    }

    /// A resource's actions for a non-recurring task that are on exactly this node.
    pub fn actions_on(&self, rsc: RscIdx, task: &Task, node: NodeIdx) -> Vec<ActionIdx> {
        let resource = &self[rsc];
        self.actions.find_on_node(&resource.actions, |key| is_key_of(key, &resource.id, task), node)
    }

    /// A resource's newest action for a task.
    pub fn latest_action(
        &self,
        rsc: RscIdx,
        task: &Task,
        node: Option<NodeIdx>,
    ) -> Option<ActionIdx> {
        self.actions.find_latest(&self[rsc].actions, None, Some(task), node)
    }

    fn create_action(
        &mut self,
        rsc: Option<RscIdx>,
        key: &str,
        task: Task,
        node: Option<NodeIdx>,
        optional: bool,
    ) -> ActionIdx {
        let mut action = Action {
            rsc,
            node,
            key: key.into(),
            task,
            cancel_task: None,
            reason: None,
            flags: ActionFlags::RUNNABLE,
            needs: Requires::Nothing,
            on_fail: OnFail::Ignore,
            fail_role: Role::Unknown,
            meta: Arc::default(),
            expected_rc: None,
            graph_node: None,
            params: Attrs::new(),
            op: None,
            priority: 0,
            runnable_before: 0,
            required_runnable_before: 0,
            before: Vec::new(),
            after: Vec::new(),
        };
        if action.task.eq_ignore_case(&Task::LrmDelete) {
            action.flags.insert(ActionFlags::ON_DC);
        }
        if optional {
            action.flags.insert(ActionFlags::OPTIONAL);
        }
        if let Some(rsc) = rsc {
            self.apply_operation_config(&mut action, rsc);
        }
        let index = self.actions.add(action);
        if let Some(rsc) = rsc {
            self[rsc].actions.push(index);
        }
        index
    }

    /// Applies the operation's configuration to a new action: its meta-attributes, `requires` and
    /// `on-fail`.
    fn apply_operation_config(&mut self, action: &mut Action, rsc: RscIdx) {
        let interval_ms = split_op_key(&action.key).map_or(0, |(_, _, interval)| interval);
        let def = Arc::clone(&self[rsc].def);
        let mut config = def.op(&action.task, interval_ms, true);
        if config.is_none() && action.key.contains("_notify_") {
            config = def.op(&Task::Notify, 0, true);
        }
        action.op = config.and_then(|op| def.ops.iter().position(|other| std::ptr::eq(other, op)));
        action.meta = self.op_meta(rsc, action.node, &action.task, interval_ms, config);
        action.needs = self.op_requires(rsc, &action.task);
        let configured = action.meta("on-fail");
        action.on_fail = self.parse_on_fail(rsc, &action.task, interval_ms, configured);
        action.fail_role = self.role_after_failure(rsc, &action.task, action.on_fail, &action.meta);
    }

    /// Makes an action required unless `optional` is set. A required action never becomes optional
    /// again, except that a non-recurring action of an unmanaged resource is always optional.
    fn update_optional(&mut self, action: ActionIdx, optional: bool) {
        let current = &self.actions[action];
        let unmanaged = current.rsc.is_some_and(|rsc| !self[rsc].is(RscFlags::MANAGED));
        let stays_optional = unmanaged
            && current.node.is_some()
            && !current.is(ActionFlags::PSEUDO)
            && current.meta("interval").is_none();
        if stays_optional {
            self.actions[action].flags.insert(ActionFlags::OPTIONAL);
        } else if !optional {
            self.actions[action].flags.remove(ActionFlags::OPTIONAL);
        }
    }

    fn update_runnable(&mut self, action: ActionIdx, rsc: RscIdx) {
        let current = &self.actions[action];
        if current.is(ActionFlags::PSEUDO) {
            return;
        }
        let on_dc = current.is(ActionFlags::ON_DC);
        let Some(node) = current.node else {
            self.actions[action].flags.remove(ActionFlags::RUNNABLE);
            return;
        };
        let guest = self.is_guest(node);
        if !on_dc && !self[node].online && (!guest || self[node].remote_requires_reset) {
            let stops = current.task.eq_ignore_case(&Task::Stop);
            let text =
                format!("{} on {} is unrunnable (node is offline)", current.key, self[node].name);
            self.reports.log_only_warning(RUNNABLE_FUNCTION, text);
            self.actions[action].flags.remove(ActionFlags::RUNNABLE);
            // [SCHED-108] A failed resource counts as managed until its node's history has been read.
            let is_left_alone = self.verdict.is_planned && self[node].maintenance;
            if self[rsc].is(RscFlags::MANAGED) && stops && !self[node].unclean && !is_left_alone {
                self.fence_node(node, "stop is unrunnable", false);
            }
        } else if !on_dc && self[node].pending {
            let text = format!(
                "Action {} on {} is unrunnable (node is pending)",
                current.key, self[node].name
            );
            self.reports.log_only_warning(RUNNABLE_FUNCTION, text);
            self.actions[action].flags.remove(ActionFlags::RUNNABLE);
        } else if current.needs == Requires::Nothing {
            self.actions[action].reason = None;
            if guest && !self.can_fence(node) {
                self.actions[action].flags.remove(ActionFlags::RUNNABLE);
            } else {
                self.actions[action].flags.insert(ActionFlags::RUNNABLE);
            }
        } else {
            self.update_for_quorum(action, rsc);
        }
    }

    fn update_for_quorum(&mut self, action: ActionIdx, rsc: RscIdx) {
        match self.effective_policy(rsc) {
            NoQuorumPolicy::Stop => {
                self.actions[action].flags.remove(ActionFlags::RUNNABLE);
                self.actions[action].set_reason(Some("no quorum"), true);
            }
            NoQuorumPolicy::Freeze => {
                if !self.is_active(rsc, true) || self[rsc].next_role > self[rsc].role {
                    self.actions[action].flags.remove(ActionFlags::RUNNABLE);
                    self.actions[action].set_reason(Some("quorum freeze"), true);
                }
            }
            _ => self.actions[action].flags.insert(ActionFlags::RUNNABLE),
        }
    }

    /// The `no-quorum-policy` that currently applies to a resource. With `demote`, this also limits
    /// the next role of a promotable instance.
    fn effective_policy(&mut self, rsc: RscIdx) -> NoQuorumPolicy {
        if self.quorate {
            return NoQuorumPolicy::Ignore;
        }
        if self.options.no_quorum != NoQuorumPolicy::Demote {
            return self.options.no_quorum;
        }
        match self[rsc].role {
            Role::Promoted | Role::Unpromoted => {
                let resource = &mut self[rsc];
                resource.next_role = resource.next_role.min(Role::Unpromoted);
                NoQuorumPolicy::Ignore
            }
            _ => NoQuorumPolicy::Stop,
        }
    }
}

/// Cluster-wide actions and fencing.
impl Cluster {
    /// Finds or creates an action that belongs to no resource.
    pub fn cluster_action(
        &mut self,
        key: &str,
        task: Task,
        node: Option<NodeIdx>,
        optional: bool,
    ) -> ActionIdx {
        let existing = self.actions.singleton(key).filter(|action| {
            node.is_none() || self.actions[*action].node.is_none_or(|has| Some(has) == node)
        });
        let action = match existing {
            Some(existing) => {
                let action = &mut self.actions[existing];
                action.node = action.node.or(node);
                existing
            }
            None => self.create_action(None, key, task, node, optional),
        };
        self.update_optional(action, optional);
        action
    }

    /// Finds or creates a pseudo-action that belongs to no resource.
    pub fn cluster_pseudo(&mut self, task: &Task) -> ActionIdx {
        if let Some(existing) = self.actions.singleton(task.as_str()) {
            return existing;
        }
        let action = self.cluster_action(task.as_str(), task.clone(), None, true);
        self.actions[action].flags.insert(ActionFlags::PSEUDO | ActionFlags::RUNNABLE);
        action
    }

    /// Finds or creates the fencing action for a node. `op` defaults to `stonith-action`. With
    /// `priority_delay`, `priority-fencing-delay` applies.
    pub fn fence_op(
        &mut self,
        node: NodeIdx,
        op: Option<&str>,
        optional: bool,
        reason: Option<&str>,
        priority_delay: bool,
    ) -> ActionIdx {
        let op: Arc<str> = op.map_or_else(|| Arc::clone(&self.options.fence_action), Arc::from);
        let name = Arc::clone(&self[node].name);
        let key = fencing_key(&name, &op);
        let mut optional = optional;
        let action = match self.actions.singleton(&key) {
            Some(existing) => existing,
            None => {
                let action = self.cluster_action(&key, Task::Stonith, Some(node), true);
                let id = Arc::clone(&self[node].id);
                let created = &mut self.actions[action];
                created.set_meta("on_node", &name);
                created.set_meta("on_node_uuid", &id);
                created.set_meta("stonith_action", &op);
                if self.options.unfencing_enabled {
                    optional &= !self.add_unfencing_digests(action, node);
                }
                action
            }
        };
        if self.options.priority_fencing_delay > 0
            && (priority_delay || self.actions[action].meta("priority-fencing-delay").is_some())
        {
            let delay = self.priority_delay(node).to_string();
            self.actions[action].set_meta("priority-fencing-delay", &delay);
        }
        if !optional && self.can_fence(node) {
            self.actions[action].flags.remove(ActionFlags::OPTIONAL);
        }
        if let Some(reason) = reason {
            self.actions[action].set_reason(Some(reason), false);
        }
        action
    }

    /// A node's fencing with the configured action, if [`Self::fence_op`] has created it.
    pub fn fencing_of(&self, node: NodeIdx) -> Option<ActionIdx> {
        self.actions.singleton(&fencing_key(&self[node].name, &self.options.fence_action))
    }

    /// The `priority-fencing-delay` for a node, in seconds. It applies to an offline cluster node
    /// that has the highest resource priority, while this partition has no majority.
    fn priority_delay(&self, node: NodeIdx) -> i64 {
        let fenced = &self[node];
        if fenced.kind != NodeKind::Cluster || fenced.online {
            return 0;
        }
        let members: Vec<_> = self.nodes.iter().filter(|n| n.kind == NodeKind::Cluster).collect();
        let online = members.iter().filter(|member| member.online).count();
        let highest = members.iter().map(|member| member.priority).max().unwrap_or(0);
        let lowest = members.iter().map(|member| member.priority).min().unwrap_or(0);
        if online > members.len() / 2 || lowest == highest || fenced.priority < highest {
            return 0;
        }
        self.options.priority_fencing_delay
    }

    /// Marks a node as unclean and creates its fencing action. For a guest node, the container is
    /// marked as failed instead.
    pub fn fence_node(&mut self, node: NodeIdx, reason: &str, priority_delay: bool) {
        self.record_fencing_cause(node, None, reason);
        self.require_fencing(node, reason, priority_delay);
    }

    /// As [`Cluster::fence_node`], where the state of one resource is the reason.
    pub(crate) fn fence_node_for(&mut self, node: NodeIdx, rsc: RscIdx, reason: &str) {
        self.record_fencing_cause(node, Some(rsc), reason);
        self.require_fencing(node, reason, false);
    }

    fn require_fencing(&mut self, node: NodeIdx, reason: &str, priority_delay: bool) {
        const FUNCTION: &str = "pe_fence_node";
        let consequence = if self.can_fence(node) { "will be fenced" } else { "is unclean" };
        if let Some(container) = self.guest_container(node) {
            let (failed, managed) =
                (self[container].is(RscFlags::FAILED), self[container].is(RscFlags::MANAGED));
            let (name, id) = (&self[node].name, &self[container].id);
            if !failed && !managed {
                let text = format!(
                    "Not fencing guest node {name} (otherwise would because {reason}): its guest \
                     resource {id} is unmanaged"
                );
                self.reports.notice(FUNCTION, text);
            } else if !failed {
                let text = format!(
                    "Guest node {name} will be fenced (by recovering its guest resource {id}): \
                     {reason}"
                );
                self.reports.warning(FUNCTION, text);
            }
            let container = &mut self[container];
            if !failed && managed {
                container.flags.insert(RscFlags::FAILED | RscFlags::STOP_IF_FAILED);
                self[node].remote_requires_reset = true;
            }
            return;
        }
        let connection = self[node].connection;
        if self[node].is_remote()
            && let Some(connection) = connection
            && self[connection].is(RscFlags::REMOVED_FILLER)
        {
            self[connection].flags.insert(RscFlags::FAILED | RscFlags::STOP_IF_FAILED);
        } else if self[node].is_remote() {
            let unmanaged = connection.is_some_and(|rsc| !self[rsc].is(RscFlags::MANAGED));
            let name = &self[node].name;
            if unmanaged {
                let text = format!(
                    "Not fencing remote node {name} (otherwise would because {reason}): connection \
                     is unmanaged"
                );
                self.reports.notice(FUNCTION, text);
            } else if !self[node].remote_requires_reset {
                let text = format!("Remote node {name} {consequence}: {reason}");
                self.reports.warning(FUNCTION, text);
            }
            let node_state = &mut self[node];
            if !unmanaged {
                node_state.remote_requires_reset = true;
            }
            node_state.unclean = true;
            self.fence_op(node, None, true, Some(reason), false);
        } else if !self[node].unclean {
            let text = format!("Cluster node {} {consequence}: {reason}", self[node].name);
            self.reports.warning(FUNCTION, text);
            self[node].unclean = true;
            self.fence_op(node, None, true, Some(reason), priority_delay);
        }
    }

    /// Schedules the clearing of a resource's fail count on a node, and logs the reason.
    pub fn clear_failcount(&mut self, rsc: RscIdx, node: NodeIdx, reason: &str) -> ActionIdx {
        let action = self.task_action(rsc, Task::ClearFailcount, Some(node), false);
        self.actions[action].set_meta("op_no_wait", "true");
        if self.verdict.is_planned {
            let mark = self.last_failure_mark(rsc, node).unwrap_or_else(|| "none".to_owned());
            self.actions[action].set_meta(cib_status::KNOWN_FAILURE, &mark);
            self.actions[action].set_reason(Some(reason), false);
        } else {
            self.log_clearing(rsc, node, reason);
        }
        action
    }

    /// Logs the clearings that the graph has. Those of unmanaged and blocked resources are not
    /// executed, so in an input from the planner none is logged when it is created.
    pub fn log_planned_clearings(&self) {
        for action in self.actions.latest_first().map(|idx| &self.actions[idx]) {
            if self.verdict.is_planned
                && action.task == Task::ClearFailcount
                && action.is(ActionFlags::ADDED_TO_GRAPH)
                && let (Some(rsc), Some(node), Some(reason)) =
                    (action.rsc, action.node, &action.reason)
            {
                self.log_clearing(rsc, node, reason);
            }
        }
    }

    fn log_clearing(&self, rsc: RscIdx, node: NodeIdx, reason: &str) {
        let (id, host) = (&self[rsc].id, &self[node].name);
        let key = op_key(id, &Task::ClearFailcount, 0);
        let text = format!("Clearing failure of {id} on {host} because {reason} | {key}");
        self.reports.notice("pe__clear_failcount", text);
    }

    /// [LRM-10] Identifies the last failure that the input shows for a resource on a node.
    fn last_failure_mark(&self, rsc: RscIdx, node: NodeIdx) -> Option<String> {
        let name = self[rsc].history_name.as_deref().unwrap_or(&self[rsc].id);
        let entries =
            self.histories.for_resource(&self[node].name, name).flat_map(RscHistory::entries);
        let failure = entries.map(|it| &self.histories[it]).find(|it| it.is_last_failure)?;
        Some(cib_status::failure_mark(failure.call_id, failure.recorded_change()?))
    }

    /// Schedules the deletion of a resource's history on a node.
    pub fn clear_history(&mut self, rsc: RscIdx, node: NodeIdx) {
        self.task_action(rsc, Task::LrmDelete, Some(node), false);
    }

    /// Whether a resource is a group, a clone or a bundle.
    pub fn is_collective(&self, rsc: RscIdx) -> bool {
        self[rsc].kind() > ResourceKind::Primitive
    }
}

fn fencing_key(node: &str, action: &str) -> String {
    format!("stonith-{node}-{action}")
}
