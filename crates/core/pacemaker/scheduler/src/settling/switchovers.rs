//! [SCHED-52] Withholds a switchover that would stop the resources that attract the promotion.
//!
//! An agent changes its promotion score when it is demoted, which aborts the transition. The stopped
//! resources have no stickiness by then, so the promotion returns, and the switchover begins again.

use pcmk_types::Task;
use sched_model::{Cluster, NodeIdx, Role, RscFlags, RscIdx};

use super::layout::runs_as_much;
use crate::common::resources::{lineage, primitives};
use crate::exclusions::{Exclusions, layout_id};
use crate::plan::Plan;
use crate::revision;
use crate::score_log::ScoreLogOptions;

/// Computes a plan in which such promotions stay where they are. It pins nothing else.
pub(super) fn plan(cluster: &Cluster, log_options: ScoreLogOptions) -> Plan {
    let first = revision::plan(cluster, log_options, Exclusions::default());
    let mut instances = first.switching();
    if instances.is_empty() {
        return first;
    }
    let staying = |rsc: RscIdx| {
        let nodes = first[rsc].running_on.iter().copied();
        nodes.filter(|node| !first.executes(rsc, &Task::Stop, *node)).collect()
    };
    let stopped = first.placed_on(cluster, staying, |rsc| cluster[rsc].role);
    let resumed = revision::plan(&stopped, ScoreLogOptions::default(), Exclusions::default());
    // The next plan can stop further resources. The recursion ends, because each step stops some.
    let unscored = first.without_scores_of_stopped(&stopped);
    let unscored = unscored.map(|cluster| plan(&cluster, ScoreLogOptions::default()));
    let after_abort = Vec::from_iter(unscored.iter().chain([&resumed]).map(Plan::outcome));
    let mut kept = first.layout_before(cluster);
    let id = |rsc: &RscIdx| layout_id(&first, *rsc);
    instances
        .retain(|rsc| after_abort.iter().any(|it| it[id(rsc)].promoted == kept[id(rsc)].promoted));
    kept.retain(|key, _| instances.iter().any(|rsc| id(rsc) == key));
    if instances.is_empty() {
        return first;
    }
    let exclusions = Exclusions { kept_promotions: kept, ..Exclusions::default() };
    let mut plan = revision::plan(cluster, log_options, exclusions);
    // What only the first plan would start is no gain, if an abort always prevents that start.
    if ![&first, &resumed].iter().any(|other| runs_as_much(&plan.outcome(), &other.outcome())) {
        return first;
    }
    instances.retain(|rsc| plan[*rsc].next_role == Role::Promoted);
    let attractor = |rsc| (first.uber_parent(rsc), first.stopped_attractor(rsc));
    plan.diagnostics.kept_promotions = instances.into_iter().map(attractor).collect();
    plan
}

impl Plan {
    /// The healthy primitives that lose the promoted role, although they keep running on their nodes.
    pub(super) fn switching(&self) -> Vec<RscIdx> {
        let mut found = primitives(self);
        found.retain(|rsc| {
            let resource = &self[*rsc];
            (resource.role, resource.next_role) == (Role::Promoted, Role::Unpromoted)
                && !resource.is(RscFlags::FAILED)
                && resource.assigned_node().is_some_and(|node| resource.running_on == [node])
        });
        found
    }

    /// A copy of `cluster` without the promotion scores of the instances that this plan stops,
    /// because most agents delete them. `None` if there are no such scores.
    fn without_scores_of_stopped(&self, cluster: &Cluster) -> Option<Cluster> {
        let mut scores = Vec::new();
        for rsc in primitives(self).into_iter().filter(|it| self.top_is_promotable(*it)) {
            let name = format!("master-{}", layout_id(self, rsc));
            let stopped =
                self[rsc].running_on.iter().filter(|it| self.executes(rsc, &Task::Stop, **it));
            let scored = stopped.filter(|node| cluster[**node].attrs.contains_key(&*name));
            scores.extend(scored.map(|node| (*node, name.clone())));
        }
        let mut copy = (!scores.is_empty()).then(|| cluster.clone())?;
        for (node, name) in scores {
            copy[node].attrs.remove(&*name);
        }
        Some(copy)
    }

    /// A sticky dependent of an instance's clone that this plan stops on another node.
    fn stopped_attractor(&self, instance: RscIdx) -> Option<RscIdx> {
        let colocations = &self.constraints.colocations;
        primitives(self).into_iter().find(|rsc| {
            let stops = |node: &NodeIdx| {
                !self[instance].running_on.contains(node) && self.executes(*rsc, &Task::Stop, *node)
            };
            let mut primaries = lineage(self, *rsc)
                .flat_map(|it| colocations.with_dependent(it))
                .map(|index| self.uber_parent(colocations[*index].primary));
            self[*rsc].stickiness > 0
                && self[*rsc].running_on.iter().any(stops)
                && primaries.any(|primary| primary == self.uber_parent(instance))
        })
    }
}
