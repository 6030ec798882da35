//! The graph: the actions that are needed and can be run, with what each waits for.

mod action;
mod attributes;
mod loops;
mod remote_notifications;
mod unreachable;

use std::sync::Arc;

use pcmk_types::Task;
use pcmk_types::options::{OptionSpec, cluster};
use sched_model::{ActionFlags, ActionIdx, Cluster, Kind, NodeIdx, RscIdx};
use transition::{Graph, Input, Settings, Synapse};

use self::attributes::Words;
use crate::common::graph_filter::{belongs_in_graph, input_belongs_in_graph};
use crate::common::resources::replicas;
use crate::notifications::Notifications;
use crate::ordering::flags::action_flags;
use crate::ordering::members::MemberTallies;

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
        graph,
        drafts: Vec::new(),
        words: Words::default(),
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
    graph: Graph,
    /// One for each synapse of `graph`, in the same order.
    drafts: Vec<Draft>,
    words: Words,
    dropped: Vec<ActionIdx>,
}

impl GraphBuilder<'_> {
    fn build(&mut self) {
        self.notifications.require_stop_notifications(self.cluster);
        self.notifications.send_owed_notifications(self.cluster, self.claim_probes);
        for rsc in self.cluster.top.clone() {
            self.add_actions_to_graph(rsc);
        }
        let maintenance = self.maintenance_changes();
        if !maintenance.is_empty() {
            let update = self.cluster.cluster_pseudo(&Task::MaintenanceNodes);
            self.cluster.actions[update].flags.set(ActionFlags::ALWAYS_IN_GRAPH);
        }
        for action in self.cluster.actions.latest_first() {
            self.add_to_graph(action);
        }
        if self.cluster.verdict.is_planned {
            self.drop_unreachable_actions();
            self.order_remote_notifications();
        }
        self.break_loops();
        self.name_inputs();
    }

    /// Remote nodes that are to be told whether they are in maintenance.
    fn maintenance_changes(&self) -> Vec<(Arc<str>, bool)> {
        let nodes = self.cluster.node_order.iter().map(|node| &self.cluster[*node]);
        nodes
            .filter(|node| node.is_remote() && node.maintenance != node.remote_maintenance)
            .map(|node| (Arc::clone(&node.id), node.maintenance))
            .collect()
    }

    /// Names what each synapse waits for: by its number what is in the graph as it was then.
    fn name_inputs(&mut self) {
        let drafts = std::mem::take(&mut self.drafts);
        let mut written = vec![None; self.cluster.actions.len()];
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
impl GraphBuilder<'_> {
    fn add_own_to_graph(&mut self, rsc: RscIdx) {
        for action in self.cluster[rsc].actions.iter().rev().copied().collect::<Vec<_>>() {
            self.add_to_graph(action);
        }
        for child in self.cluster[rsc].children.clone() {
            self.add_actions_to_graph(child);
        }
    }

    fn add_clone_to_graph(&mut self, rsc: RscIdx) {
        for action in self.cluster[rsc].actions.iter().rev().copied().collect::<Vec<_>>() {
            action_flags(self.cluster, self.tallies, rsc, action, None);
        }
        self.notifications.create_notifications(self.cluster, rsc);
        for child in self.cluster[rsc].children.clone() {
            self.add_actions_to_graph(child);
        }
        self.add_own_to_graph(rsc);
    }

    fn add_bundle_to_graph(&mut self, rsc: RscIdx) {
        if let Some(inner) = self.cluster.bundled_resource(rsc) {
            self.add_actions_to_graph(inner);
        }
        for replica in replicas(self.cluster, rsc) {
            if let Some(remote) = replica.remote
                && let Some(address) = self.cluster.replica_address(remote)
            {
                self.cluster.set_param(remote, None, "addr", &address);
            }
            let parts = [replica.ip, Some(replica.container), replica.remote];
            for part in parts.into_iter().flatten() {
                self.add_actions_to_graph(part);
            }
        }
    }
}

/// One action.
impl GraphBuilder<'_> {
    fn add_to_graph(&mut self, at: ActionIdx) {
        if !self.cluster.actions[at].is(ActionFlags::INPUTS_DEDUPLICATED) {
            self.merge_inputs(at);
            self.cluster.actions[at].flags.set(ActionFlags::INPUTS_DEDUPLICATED);
        }
        if self.cluster.actions[at].is(ActionFlags::ADDED_TO_GRAPH)
            || !belongs_in_graph(self.cluster, at)
        {
            return;
        }
        self.cluster.actions[at].flags.set(ActionFlags::ADDED_TO_GRAPH);
        let face = self.face(at);
        let action = self.graph_action(at, face);
        let of_rsc = self.cluster.actions[at].rsc.map_or(0, |rsc| self.cluster[rsc].priority);
        let priority = self.cluster.actions[at].priority.max(of_rsc).max(0);
        let mut inputs = Vec::new();
        for input in (0..self.cluster.actions[at].before.len()).rev() {
            if input_belongs_in_graph(self.cluster, at, input) {
                self.cluster.actions[at].before[input].in_graph = true;
                let other = self.cluster.actions[at].before[input].action;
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
        let before = &mut self.cluster.actions[at].before;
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
}

/// How an action is written.
impl GraphBuilder<'_> {
    /// Adds actions to the graph.
    fn add_actions_to_graph(&mut self, rsc: RscIdx) {
        match self.cluster[rsc].kind() {
            Kind::Primitive | Kind::Group => self.add_own_to_graph(rsc),
            Kind::Clone => self.add_clone_to_graph(rsc),
            Kind::Bundle => self.add_bundle_to_graph(rsc),
        }
    }
}

fn settings(cluster: &Cluster) -> Settings {
    let option = |option: &OptionSpec| -> Arc<str> { cluster.options.raw(option).into() };
    let duration =
        |option: &OptionSpec| -> Arc<str> { cluster.options.raw_if_valid(option).into() };
    let migration_limit = option(&cluster::MIGRATION_LIMIT);
    let limits = pcmk_types::number::integer(&migration_limit).is_some_and(|limit| limit > 0);
    let start_offset = if cluster.options.start_failure_fatal { "INFINITY" } else { "1" };
    Settings {
        id: 1,
        cluster_delay: duration(&cluster::CLUSTER_DELAY),
        stonith_timeout: Some(duration(&cluster::STONITH_TIMEOUT)),
        has_fencing_names: cluster.feature_set.has_fencing_names(),
        failed_stop_offset: Some("INFINITY".into()),
        failed_start_offset: Some(start_offset.into()),
        batch_limit: Some(option(&cluster::BATCH_LIMIT)),
        migration_limit: limits.then_some(migration_limit),
        recheck_by: cluster.recheck_by.into_iter().chain(cluster.due.get()).min(),
    }
}
