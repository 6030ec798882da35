//! Builds the transition graph from the required, runnable actions and their inputs.

mod action;
mod attributes;
mod loops;
mod remote_notifications;
mod unreachable;

use std::collections::BTreeSet;
use std::sync::Arc;

use pcmk_types::Task;
use pcmk_types::options::{OptionSpec, cluster};
use sched_model::{ActionFlags, ActionIdx, Cluster, NodeIdx, ResourceKind, RscIdx};
use transition::{Graph, GraphSettings, Synapse, SynapseInput};

use self::attributes::StringPool;
use crate::common::graph_filter::{belongs_in_graph, input_belongs_in_graph};
use crate::common::resources::replicas;
use crate::notifications::Notifications;
use crate::ordering::flags::action_flags;
use crate::ordering::members::MemberTallies;

/// The kind, target node and router node of an action. They can change while the graph is built, so
/// each use takes a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Route {
    kind: transition::ActionKind,
    node: Option<NodeIdx>,
    router: Option<NodeIdx>,
}

/// A synapse whose inputs have not been written yet.
#[derive(Debug)]
pub(crate) struct SynapseDraft {
    action: ActionIdx,
    route: Route,
    /// The inputs, each with its route at the time when the synapse was added.
    inputs: Vec<(ActionIdx, Route)>,
}

/// Creates the transition graph. Also returns the actions that were left out because one of their
/// inputs is not in it (SCHED-40).
pub(crate) fn create_graph(
    cluster: &mut Cluster,
    notifications: &Notifications,
    claim_probes: &[ActionIdx],
    tallies: &mut MemberTallies,
) -> (Graph, Vec<ActionIdx>) {
    let graph = Graph { settings: settings(cluster), synapses: Vec::new() };
    let mut builder = GraphBuilder {
        cluster,
        tallies,
        notifications,
        claim_probes,
        owed: BTreeSet::new(),
        graph,
        drafts: Vec::new(),
        strings: StringPool::default(),
        dropped: Vec::new(),
    };
    builder.build();
    (builder.graph, builder.dropped)
}

struct GraphBuilder<'a> {
    cluster: &'a mut Cluster,
    tallies: &'a mut MemberTallies,
    notifications: &'a Notifications,
    claim_probes: &'a [ActionIdx],
    /// The pseudo-actions of the owed notifications, which run although no instance acts.
    owed: BTreeSet<ActionIdx>,
    graph: Graph,
    /// One for each synapse of `graph`, in the same order.
    drafts: Vec<SynapseDraft>,
    strings: StringPool,
    dropped: Vec<ActionIdx>,
}

impl GraphBuilder<'_> {
    fn build(&mut self) {
        self.notifications.require_stop_notifications(self.cluster);
        self.owed = self.notifications.send_owed_notifications(self.cluster, self.claim_probes);
        for rsc in self.cluster.top_level.clone() {
            self.add_resource(rsc);
        }
        let maintenance = self.maintenance_changes();
        if !maintenance.is_empty() {
            let update = self.cluster.cluster_pseudo(&Task::MaintenanceNodes);
            self.cluster.actions[update].flags.insert(ActionFlags::ALWAYS_IN_GRAPH);
        }
        for action in self.cluster.actions.latest_first() {
            self.add_action(action);
        }
        if self.cluster.verdict.is_planned {
            self.drop_unreachable_actions();
            self.order_remote_notifications();
        }
        self.break_loops();
        self.write_inputs();
    }

    /// The remote nodes whose maintenance state has changed, each with the new state.
    fn maintenance_changes(&self) -> Vec<(Arc<str>, bool)> {
        let nodes = self.cluster.node_order.iter().map(|node| &self.cluster[*node]);
        nodes
            .filter(|node| node.is_remote() && node.maintenance != node.remote_maintenance)
            .map(|node| (Arc::clone(&node.id), node.maintenance))
            .collect()
    }

    /// Writes the inputs of all synapses. An input refers to an action by its ID if the graph has
    /// that action with the same route, and otherwise carries its own header.
    fn write_inputs(&mut self) {
        debug_assert_eq!(
            self.drafts.len(),
            self.graph.synapses.len(),
            "one draft for each synapse"
        );
        let drafts = std::mem::take(&mut self.drafts);
        let mut routes = vec![None; self.cluster.actions.len()];
        for draft in &drafts {
            routes[draft.action.index()] = Some(draft.route);
        }
        for (idx, draft) in drafts.iter().enumerate() {
            let to_input = |(other, route): &(ActionIdx, Route)| match routes[other.index()] {
                Some(synapse_route) if synapse_route == *route => {
                    SynapseInput::Action(other.graph_id())
                }
                _ => SynapseInput::Inline(Box::new(self.header(*other, *route))),
            };
            let inputs = draft.inputs.iter().map(to_input).collect();
            self.graph.synapses[idx].inputs = inputs;
        }
    }

    /// Adds the actions of a resource and its children.
    fn add_resource(&mut self, rsc: RscIdx) {
        match self.cluster[rsc].kind() {
            ResourceKind::Primitive | ResourceKind::Group => self.add_actions_then_children(rsc),
            ResourceKind::Clone => self.add_clone(rsc),
            ResourceKind::Bundle => self.add_bundle(rsc),
        }
    }

    fn add_actions_then_children(&mut self, rsc: RscIdx) {
        for action in self.cluster[rsc].actions.iter().rev().copied().collect::<Vec<_>>() {
            self.add_action(action);
        }
        for child in self.cluster[rsc].children.clone() {
            self.add_resource(child);
        }
    }

    fn add_clone(&mut self, rsc: RscIdx) {
        for action in self.cluster[rsc].actions.iter().rev().copied().collect::<Vec<_>>() {
            // This updates the pseudo-action's flags from the instances.
            if !self.owed.contains(&action) {
                action_flags(self.cluster, self.tallies, rsc, action, None);
            }
        }
        self.notifications.create_notifications(self.cluster, rsc);
        for child in self.cluster[rsc].children.clone() {
            self.add_resource(child);
        }
        self.add_actions_then_children(rsc);
    }

    fn add_bundle(&mut self, rsc: RscIdx) {
        if let Some(inner) = self.cluster.bundled_resource(rsc) {
            self.add_resource(inner);
        }
        for replica in replicas(self.cluster, rsc) {
            if let Some(remote) = replica.remote
                && let Some(address) = self.cluster.replica_address(remote)
            {
                self.cluster.set_param(remote, None, "addr", &address);
            }
            let parts = [replica.ip, Some(replica.container), replica.remote];
            for part in parts.into_iter().flatten() {
                self.add_resource(part);
            }
        }
    }

    /// Adds a synapse for an action, unless it has one or does not belong in the graph.
    fn add_action(&mut self, idx: ActionIdx) {
        if !self.cluster.actions[idx].is(ActionFlags::INPUTS_DEDUPLICATED) {
            self.merge_inputs(idx);
            self.cluster.actions[idx].flags.insert(ActionFlags::INPUTS_DEDUPLICATED);
        }
        if self.cluster.actions[idx].is(ActionFlags::ADDED_TO_GRAPH)
            || !belongs_in_graph(self.cluster, idx)
        {
            return;
        }
        self.cluster.actions[idx].flags.insert(ActionFlags::ADDED_TO_GRAPH);
        let route = self.current_route(idx);
        let action = self.graph_action(idx, route);
        let rsc_priority =
            self.cluster.actions[idx].rsc.map_or(0, |rsc| self.cluster[rsc].priority);
        let priority = self.cluster.actions[idx].priority.max(rsc_priority).max(0);
        let mut inputs = Vec::new();
        for input in (0..self.cluster.actions[idx].before.len()).rev() {
            if input_belongs_in_graph(self.cluster, idx, input) {
                self.cluster.actions[idx].before[input].in_graph = true;
                let other = self.cluster.actions[idx].before[input].action;
                inputs.push((other, self.current_route(other)));
            }
        }
        let id = u32::try_from(self.graph.synapses.len()).unwrap_or(u32::MAX);
        self.graph.synapses.push(Synapse {
            id,
            priority,
            actions: vec![action],
            inputs: Vec::new(),
        });
        self.drafts.push(SynapseDraft { action: idx, route, inputs });
    }

    /// Sorts an action's inputs by descending ID, and merges the relations of duplicates.
    fn merge_inputs(&mut self, idx: ActionIdx) {
        let before = &mut self.cluster.actions[idx].before;
        // Among duplicates, the newest is the one that is kept.
        before.reverse();
        before.sort_by_key(|input| input.action);
        before.dedup_by(|later, kept| {
            let same = later.action == kept.action;
            if same {
                kept.relation.insert(later.relation);
            }
            same
        });
        before.reverse();
    }
}

fn settings(cluster: &Cluster) -> GraphSettings {
    let option = |option: &OptionSpec| -> Arc<str> { cluster.options.raw(option).into() };
    let duration =
        |option: &OptionSpec| -> Arc<str> { cluster.options.raw_if_valid(option).into() };
    let migration_limit = option(&cluster::MIGRATION_LIMIT);
    let has_migration_limit =
        pcmk_types::number::integer(&migration_limit).is_some_and(|limit| limit > 0);
    let start_offset = if cluster.options.start_failure_fatal { "INFINITY" } else { "1" };
    let rule_change = match cluster.verdict.is_planned {
        true => cluster.next_rule_change.get(),
        false => cluster.next_rule_change.without_date_specs(),
    };
    GraphSettings {
        id: 1,
        cluster_delay: duration(&cluster::CLUSTER_DELAY),
        stonith_timeout: Some(duration(&cluster::STONITH_TIMEOUT)),
        has_fencing_names: cluster.feature_set.has_fencing_names(),
        failed_stop_offset: Some("INFINITY".into()),
        failed_start_offset: Some(start_offset.into()),
        batch_limit: Some(option(&cluster::BATCH_LIMIT)),
        migration_limit: has_migration_limit.then_some(migration_limit),
        recheck_by: cluster.recheck_by.into_iter().chain(rule_change).min(),
        valid_until: valid_until(cluster).filter(|_| cluster.verdict.is_planned),
    }
}

/// [CTRL-86] The next time at which a date rule changes its result or a lease has ended.
fn valid_until(cluster: &Cluster) -> Option<i64> {
    let ends = cluster.tickets.values().filter_map(|it| Some(it.lease_end?.saturating_add(1)));
    ends.filter(|end| *end > cluster.now).chain(cluster.next_rule_change.get()).min()
}
