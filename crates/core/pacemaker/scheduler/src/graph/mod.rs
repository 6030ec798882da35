//! The graph: the actions that are needed and can be run, with what each waits for.

mod attributes;
mod loops;
mod remote_notifications;
mod unreachable;

use std::sync::Arc;

use pcmk_types::Task;
use pcmk_types::options::{OptionSpec, cluster};
use sansio::mutant;
use sched_model::{ActionFlags, ActionIdx, Kind, NodeIdx, Relation, RscFlags, RscIdx};
use transition::{Action, Graph, Header, Input, Place, Settings, Synapse};

use crate::plan::Plan;

pub(crate) use attributes::Words;

/// Relations that only order or show actions, and change none.
const NO_CHANGE: Relation = Relation::ORDERED
    .with(Relation::THEN_IMPLIES_FIRST_GRAPHED)
    .with(Relation::FIRST_IMPLIES_THEN_GRAPHED);

/// [SCHED-29] A `Serialize` order keeps two actions from overlapping. It requires neither.
fn is_only_serialized(how: Relation, first_task: &Task) -> bool {
    how.without(NO_CHANGE) == Relation::SERIALIZE
        && !mutant::active("SCHED-29/remove")
        && !(mutant::active("SCHED-29/weaken") && *first_task == Task::Start)
}

/// What of an action's name in the graph may change while that is made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Face {
    kind: transition::Kind,
    node: Option<NodeIdx>,
    router: Option<NodeIdx>,
}

/// A synapse in the making.
#[derive(Debug)]
pub(crate) struct Draft {
    action: ActionIdx,
    face: Face,
    /// What it waits for, as that was at the time.
    inputs: Vec<(ActionIdx, Face)>,
}

impl Plan {
    pub(crate) fn create_graph(&mut self) {
        self.graph = Graph { settings: self.settings(), synapses: Vec::new() };
        self.require_stop_notifications();
        self.send_owed_notifications();
        for rsc in self.top.clone() {
            self.add_actions_to_graph(rsc);
        }
        let maintenance = self.maintenance_changes();
        if !maintenance.is_empty() {
            let update = self.cluster_pseudo(&Task::MaintenanceNodes);
            self.actions[update].flags.set(ActionFlags::ALWAYS_IN_GRAPH);
        }
        for action in self.actions.latest_first() {
            self.add_to_graph(action);
        }
        if self.verdict.is_planned {
            self.drop_unreachable_actions();
            self.order_remote_notifications();
        }
        self.break_loops();
        self.name_inputs();
    }

    fn settings(&self) -> Settings {
        let option = |option: &OptionSpec| -> Arc<str> { self.options.raw(option).into() };
        let duration =
            |option: &OptionSpec| -> Arc<str> { self.options.raw_if_valid(option).into() };
        let migration_limit = option(&cluster::MIGRATION_LIMIT);
        let limits = pcmk_types::number::integer(&migration_limit).is_some_and(|limit| limit > 0);
        let start_offset = if self.options.start_failure_fatal { "INFINITY" } else { "1" };
        Settings {
            id: 1,
            cluster_delay: duration(&cluster::CLUSTER_DELAY),
            stonith_timeout: Some(duration(&cluster::STONITH_TIMEOUT)),
            has_fencing_names: self.feature_set.has_fencing_names(),
            failed_stop_offset: Some("INFINITY".into()),
            failed_start_offset: Some(start_offset.into()),
            batch_limit: Some(option(&cluster::BATCH_LIMIT)),
            migration_limit: limits.then_some(migration_limit),
            recheck_by: self.recheck_by.into_iter().chain(self.due.get()).min(),
        }
    }

    /// Remote nodes that are to be told whether they are in maintenance.
    fn maintenance_changes(&self) -> Vec<(Arc<str>, bool)> {
        let nodes = self.node_order.iter().map(|node| &self[*node]);
        nodes
            .filter(|node| node.is_remote() && node.maintenance != node.remote_maintenance)
            .map(|node| (Arc::clone(&node.id), node.maintenance))
            .collect()
    }

    /// Names what each synapse waits for: by its number what is in the graph as it was then.
    fn name_inputs(&mut self) {
        let drafts = std::mem::take(&mut self.drafts);
        let mut written = vec![None; self.actions.len()];
        for draft in &drafts {
            written[draft.action.at()] = Some(draft.face);
        }
        for (at, draft) in drafts.iter().enumerate() {
            let named = |(other, face): &(ActionIdx, Face)| match written[other.at()] {
                Some(known) if known == *face => Input::Action(other.number()),
                _ => Input::Other(Box::new(self.header(*other, *face))),
            };
            let inputs = draft.inputs.iter().map(named).collect();
            self.graph.synapses[at].inputs = inputs;
        }
    }
}

/// Kinds of resources.
impl Plan {
    pub(crate) fn add_own_to_graph(&mut self, rsc: RscIdx) {
        for action in self[rsc].actions.iter().rev().copied().collect::<Vec<_>>() {
            self.add_to_graph(action);
        }
        for child in self[rsc].children.clone() {
            self.add_actions_to_graph(child);
        }
    }

    pub(crate) fn add_clone_to_graph(&mut self, rsc: RscIdx) {
        for action in self[rsc].actions.iter().rev().copied().collect::<Vec<_>>() {
            self.action_flags(rsc, action, None);
        }
        self.create_notifications(rsc);
        for child in self[rsc].children.clone() {
            self.add_actions_to_graph(child);
        }
        self.add_own_to_graph(rsc);
    }

    pub(crate) fn add_bundle_to_graph(&mut self, rsc: RscIdx) {
        if let Some(inner) = self.bundled_resource(rsc) {
            self.add_actions_to_graph(inner);
        }
        for replica in self.replicas(rsc) {
            if let Some(remote) = replica.remote
                && let Some(address) = self.replica_address(remote)
            {
                self.set_param(remote, None, "addr", &address);
            }
            let parts = [replica.ip, Some(replica.container), replica.remote];
            for part in parts.into_iter().flatten() {
                self.add_actions_to_graph(part);
            }
        }
    }
}

/// One action.
impl Plan {
    fn add_to_graph(&mut self, at: ActionIdx) {
        if !self.actions[at].is(ActionFlags::INPUTS_DEDUPLICATED) {
            self.merge_inputs(at);
            self.actions[at].flags.set(ActionFlags::INPUTS_DEDUPLICATED);
        }
        if self.actions[at].is(ActionFlags::ADDED_TO_GRAPH) || !self.belongs_in_graph(at) {
            return;
        }
        self.actions[at].flags.set(ActionFlags::ADDED_TO_GRAPH);
        let face = self.face(at);
        let action = self.graph_action(at, face);
        let of_rsc = self.actions[at].rsc.map_or(0, |rsc| self[rsc].priority);
        let priority = self.actions[at].priority.max(of_rsc).max(0);
        let mut inputs = Vec::new();
        for input in (0..self.actions[at].before.len()).rev() {
            if self.input_belongs_in_graph(at, input) {
                self.actions[at].before[input].in_graph = true;
                let other = self.actions[at].before[input].action;
                inputs.push((other, self.face(other)));
            }
        }
        let id = u32::try_from(self.graph.synapses.len()).unwrap_or(u32::MAX);
        self.graph.synapses.push(Synapse {
            id,
            priority,
            actions: vec![action],
            inputs: Vec::new(),
        });
        self.drafts.push(Draft { action: at, face, inputs });
    }

    /// Sorts what an action waits for, and brings together what is there twice.
    fn merge_inputs(&mut self, at: ActionIdx) {
        let before = &mut self.actions[at].before;
        // What was added last comes first where actions are the same.
        before.reverse();
        before.sort_by_key(|input| input.action);
        before.dedup_by(|later, kept| {
            let same = later.action == kept.action;
            if same {
                kept.how.set(later.how);
            }
            same
        });
        before.reverse();
    }

    pub(crate) fn belongs_in_graph(&self, at: ActionIdx) -> bool {
        let action = &self.actions[at];
        let optional = action.is(ActionFlags::OPTIONAL) && !action.is(ActionFlags::ALWAYS_IN_GRAPH);
        if !action.is(ActionFlags::RUNNABLE) || optional {
            return false;
        }
        let unmanaged = action.rsc.is_some_and(|rsc| !self[rsc].is(RscFlags::MANAGED));
        let once = action.meta("interval").is_none_or(|interval| interval == "0");
        if unmanaged && action.task != Task::Monitor && once {
            return false;
        }
        let of_cluster =
            [Task::Stonith, Task::DoShutdown].iter().any(|name| action.task.eq_ignore_case(name));
        if action.is(ActionFlags::PSEUDO) || of_cluster {
            return true;
        }
        let Some(node) = action.node else { return false };
        action.is(ActionFlags::ON_DC)
            || (self.is_guest(node) && !self[node].remote_requires_reset)
            || (self[node].online && !self[node].unclean)
    }

    /// [SCHED-24] Whether a connection's action follows a migration that has become a stop and a
    /// start. The action follows that stop too.
    fn is_abandoned_migration(&self, then: ActionIdx, first: ActionIdx) -> bool {
        let (then, first) = (&self.actions[then], &self.actions[first]);
        let is_kept = mutant::active("SCHED-24/remove")
            || then.task == Task::Stop && mutant::active("SCHED-24/weaken");
        !first.is(ActionFlags::RUNNABLE)
            && first.task == Task::MigrateTo
            && then
                .rsc
                .is_some_and(|rsc| first.rsc != Some(rsc) && self[rsc].def.is_remote_connection())
            && !is_kept
    }

    fn input_belongs_in_graph(&mut self, at: ActionIdx, input: usize) -> bool {
        let action = &self.actions[at];
        let related = action.before[input];
        if related.in_graph {
            return true;
        }
        let other = &self.actions[related.action];
        let how = related.how;
        let runnable = other.is(ActionFlags::RUNNABLE);
        let migratable = other.is(ActionFlags::MIGRATABLE);
        let stops = other.key.ends_with("_stop_0");
        let blocks = !how.without(NO_CHANGE).is_none() && !is_only_serialized(how, &other.task);
        let dead = !runnable
            && (!blocks || how.any(Relation::MIN_RUNNABLE | Relation::UNMIGRATABLE_THEN_BLOCKS));
        let replaced = migratable
            && (how.has(Relation::IF_FIRST_UNMIGRATABLE) || (how == Relation::ORDERED && stops));
        if how.is_none() || dead || replaced || self.is_abandoned_migration(at, related.action) {
            return false;
        }
        let same = |one: Option<_>, two: Option<_>| one.is_some() && one == two;
        let optional = other.is(ActionFlags::OPTIONAL);
        if how == Relation::IF_ON_SAME_NODE_OR_TARGET {
            let migrates = action.task == Task::MigrateTo;
            let keep = match action.rsc {
                Some(rsc) if migrates => same(other.node, self[rsc].assigned_node()),
                _ => same(other.node, action.node) && !optional,
            };
            return self.keep_input(at, input, keep);
        }
        if how == Relation::IF_REQUIRED_ON_SAME_NODE {
            let apart = other.node.is_some() && action.node.is_some() && other.node != action.node;
            return self.keep_input(at, input, !apart && !optional);
        }
        let failed = other.rsc.filter(|rsc| {
            action.rsc != Some(*rsc)
                && self[*rsc].is(RscFlags::FAILED)
                && !self[*rsc].is(RscFlags::MANAGED)
        });
        let of_clone = action.rsc.is_some_and(|rsc| self[rsc].kind() == Kind::Clone);
        if failed.is_some() && stops && of_clone {
            return false;
        }
        let shown = ActionFlags::ALWAYS_IN_GRAPH | ActionFlags::ADDED_TO_GRAPH;
        !optional || other.flags.any(shown) || self.belongs_in_graph(related.action)
    }

    fn keep_input(&mut self, at: ActionIdx, input: usize, keep: bool) -> bool {
        if !keep {
            self.actions[at].before[input].how = Relation::NONE;
        }
        keep
    }

    /// Whether an action comes round to itself through one of its inputs.
    pub(crate) fn has_loop(&mut self, begin: ActionIdx, at: ActionIdx, input: usize) -> bool {
        self.leads_back(begin, at, input, &mut std::collections::BTreeSet::new())
    }

    /// `searched` keeps the search linear where many paths lead to one action.
    fn leads_back(
        &mut self,
        begin: ActionIdx,
        at: ActionIdx,
        input: usize,
        searched: &mut std::collections::BTreeSet<ActionIdx>,
    ) -> bool {
        let other = self.actions[at].before[input].action;
        if self.actions[other].is(ActionFlags::DETECT_LOOP)
            || !self.input_belongs_in_graph(at, input)
        {
            return false;
        }
        if other == begin {
            return true;
        }
        if !searched.insert(other) {
            return false;
        }
        self.actions[other].flags.set(ActionFlags::DETECT_LOOP);
        let inputs = self.actions[other].before.len();
        let found = (0..inputs).rev().any(|input| self.leads_back(begin, other, input, searched));
        self.actions[other].flags.clear(ActionFlags::DETECT_LOOP);
        found
    }
}

/// How an action is written.
impl Plan {
    fn graph_kind(&self, at: ActionIdx) -> transition::Kind {
        let action = &self.actions[at];
        let pseudo = action.is(ActionFlags::PSEUDO);
        match action.task {
            Task::Stonith if pseudo => transition::Kind::Pseudo,
            Task::Stonith | Task::DoShutdown | Task::ClearFailcount | Task::LrmDelete => {
                transition::Kind::Cluster
            }
            _ if pseudo => transition::Kind::Pseudo,
            _ => transition::Kind::Resource,
        }
    }

    /// The node that is written, if it is.
    fn graph_node(&self, at: ActionIdx) -> Option<NodeIdx> {
        let action = &self.actions[at];
        let pseudo = self.graph_kind(at) == transition::Kind::Pseudo;
        action.node.filter(|_| !pseudo || action.task == Task::Stonith)
    }

    /// How an action is written now. Its node is remembered: the action is told it also if
    /// it has none in the end.
    fn face(&mut self, at: ActionIdx) -> Face {
        let node = self.graph_node(at);
        let action = &mut self.actions[at];
        action.graph_node = node.or(action.graph_node);
        let router = node.and_then(|_| self.router_of(at));
        Face { kind: self.graph_kind(at), node, router }
    }

    fn header(&self, at: ActionIdx, face: Face) -> Header {
        let action = &self.actions[at];
        let (mut key, mut internal_key) = (Arc::clone(&action.key), None);
        if let Some(name) = action.rsc.and_then(|rsc| self[rsc].history_name.as_deref()) {
            internal_key = Some(std::mem::replace(&mut key, self.shown_key(at, name).into()));
        }
        Header {
            kind: face.kind,
            mode: (action.task == Task::LrmDelete).then(|| "cib".into()),
            id: at.number(),
            operation: action.task.clone(),
            key,
            internal_key,
            node: face.node.map(|node| Place {
                name: Arc::clone(&self[node].name),
                uuid: Arc::clone(&self[node].id),
            }),
            router: face.router.map(|router| Arc::clone(&self[router].name)),
        }
    }

    /// The key of an action with the name that the history has for its resource.
    fn shown_key(&self, at: ActionIdx, name: &str) -> String {
        let action = &self.actions[at];
        if action.task == Task::Notify {
            let kind = action.meta("notify_type").unwrap_or_default();
            return pcmk_types::key::notify_key(name, kind, &action.notify_operation());
        }
        let task = action.cancel_task.as_ref().unwrap_or(&action.task);
        pcmk_types::key::op_key(name, task, action.interval_ms())
    }

    fn graph_action(&mut self, at: ActionIdx, face: Face) -> Action {
        let header = self.header(at, face);
        let (attributes, parameters) = self.graph_attributes(at);
        let action = &self.actions[at];
        let pseudo = action.is(ActionFlags::PSEUDO);
        let told = header.kind == transition::Kind::Pseudo && action.task == Task::MaintenanceNodes;
        Action {
            shutdown_lock: action
                .rsc
                .filter(|_| !pseudo && self.locks_to_node(at))
                .map(|rsc| self[rsc].lock_time),
            resource: action.rsc.filter(|_| !pseudo).map(|rsc| self.graph_resource(rsc)),
            attributes,
            parameters,
            downed: self.downed(at),
            maintenance: told.then(|| self.maintenance_changes()),
            header,
        }
    }

    fn locks_to_node(&self, at: ActionIdx) -> bool {
        let action = &self.actions[at];
        let (Some(rsc), Some(node)) = (action.rsc, action.node) else { return false };
        self[rsc].lock_node == Some(node) && (!self[node].shutdown || action.task == Task::Stop)
    }
}
