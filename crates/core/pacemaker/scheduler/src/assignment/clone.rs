//! Assigns a clone, and applies the colocations whose primary is a clone.

use pcmk_types::boolean::is_true;
use pcmk_types::score::{INFINITY, add_scores};
use sansio::mutant;
use sched_model::resource::VariantData;
use sched_model::sort::merge_sort;
use sched_model::{LocationKind, NodeIdx, ResourceKind, Role, RscFlags, RscIdx};

use super::Assigner;
use super::colocation::same_attr_value;
use super::primitive::force_stop;
use crate::causes;
use crate::common::resources::max_per_node;
use crate::constraints::{Colocation, ColocationIdx};

impl Assigner<'_> {
    /// Assigns the clone's primaries, then its instances, and then chooses the instances to
    /// promote.
    pub(super) fn assign_clone(
        &mut self,
        rsc: RscIdx,
        prefer: Option<NodeIdx>,
        stop_if_fail: bool,
    ) -> Option<NodeIdx> {
        if !self.cluster[rsc].is(RscFlags::UNASSIGNED) || self.cluster[rsc].is(RscFlags::ASSIGNING)
        {
            return None;
        }
        self.cluster[rsc].flags.insert(RscFlags::ASSIGNING);
        if self.cluster[rsc].is(RscFlags::PROMOTABLE) {
            self.avoid_unconnected(rsc);
            self.add_promotion_scores(rsc);
            self.save_own_scores(rsc);
        }
        for index in self.this_with(rsc) {
            self.assign(self.colocations[index].primary, prefer, stop_if_fail);
        }
        for index in self.with_this(rsc) {
            if !self.needs_unpromoted(index) {
                self.add_dependent_scores(index, rsc);
            }
        }
        self.score_log.record_scores(self.cluster, rsc, "pcmk__clone_assign");
        let children = self.cluster[rsc].children.clone();
        let children = merge_sort(&children, &mut |a, b| self.compare_instances(a, b));
        self.cluster[rsc].children.clone_from(&children);
        let (max, node_max) = match &self.cluster[rsc].variant {
            VariantData::Clone(clone) => (clone.max, clone.node_max),
            _ => (0, 0),
        };
        self.assign_instances(rsc, &children, max, node_max);
        if self.cluster[rsc].is(RscFlags::PROMOTABLE) {
            self.set_instance_roles(rsc);
        }
        self.cluster[rsc].flags.remove(RscFlags::UNASSIGNED | RscFlags::ASSIGNING);
        None
    }

    /// [SCHED-145] Keeps an active clone off the remote nodes that the transition has yet to connect.
    /// Its promotions would wait for the instance there, and so for an attempt that may time out.
    fn avoid_unconnected(&mut self, clone: RscIdx) {
        let active = self.cluster.locations(clone, LocationKind::Current);
        if !self.cluster.verdict.is_planned || active.is_empty() || self.cluster.is_bundled(clone) {
            return;
        }
        for node in self.cluster.node_order.clone() {
            let state = &self.cluster[node];
            let may_run_there =
                self.cluster.verdict.unseen.contains(&*state.name) || active.contains(&node);
            if state.awaits_connection && !may_run_there && !self.cluster.is_guest(node) {
                self.cluster.set_cause(|cluster| causes::unconnected(cluster, node));
                self.cluster.add_score(clone, node, -INFINITY);
            }
        }
    }

    /// Whether a colocation is applied instance by instance. [SCHED-25] A mandatory anti-colocation
    /// never is, because the dependent must avoid every instance of the primary. [SCHED-110] Nor is
    /// a mandatory one by `node-attribute`, for which several instances may share one primary.
    fn can_interleave(&self, index: ColocationIdx) -> bool {
        let colocation = &self.colocations[index];
        let dependent = &self.cluster[colocation.dependent];
        let is_paired_anyway = mutant::active("SCHED-25/remove")
            || dependent.is(RscFlags::PROMOTABLE) && mutant::active("SCHED-25/weaken");
        let is_by_attribute = colocation.score >= INFINITY && !colocation.is_by_node();
        dependent.kind() > ResourceKind::Group
            && (colocation.score > -INFINITY || is_paired_anyway)
            && !(is_by_attribute && self.cluster.verdict.is_planned)
            && is_true(dependent.meta("interleave"))
            && max_per_node(self.cluster, colocation.dependent)
                == max_per_node(self.cluster, colocation.primary)
    }

    /// [SCHED-36] Forbids the promotion of an assigned instance whose promoted role must be
    /// colocated with one of `primaries`, but whose node matches none of them. Banning the node
    /// would have no effect, because the instance is already assigned. Returns the change of its
    /// priority.
    fn forbid_promotion_without(
        &mut self,
        dependent: RscIdx,
        primaries: &[(NodeIdx, i32)],
        colocation: &Colocation,
    ) -> i32 {
        let node = self.cluster.location(dependent, LocationKind::Assigned);
        let value = |node| self.colocation_attr(node, &colocation.attribute, dependent);
        let is_apart = node.is_some_and(|own| {
            !primaries.iter().any(|(other, _)| same_attr_value(value(own), value(*other)))
        });
        let is_missed = mutant::active("SCHED-36/remove")
            || mutant::active("SCHED-36/weaken") && self.cluster[dependent].role == Role::Promoted;
        if colocation.dependent_role != Role::Promoted || !is_apart || is_missed {
            return 0;
        }
        self.cluster[dependent].priority = -INFINITY;
        -INFINITY
    }

    /// Applies a mandatory colocation to an instance without a partner. [SCHED-90] If it concerns
    /// only the promoted role, the instance may still run. Returns the change of its priority.
    pub(super) fn deny_unpaired(&mut self, dependent: RscIdx, index: ColocationIdx) -> i32 {
        let colocation = self.colocations[index].clone();
        if colocation.dependent_role == Role::Promoted && self.cluster.verdict.is_planned {
            return self.forbid_promotion_without(dependent, &[], &colocation);
        }
        // An unmanaged instance keeps its role, and so must count for `promoted-max`.
        if self.cluster.verdict.is_planned && !self.cluster[dependent].is(RscFlags::MANAGED) {
            return 0;
        }
        if self.cluster[colocation.primary].kind() == ResourceKind::Clone {
            self.cluster.reports.daemon_notice("pcmk__clone_apply_coloc_score", || {
                let [id, clone] = [dependent, colocation.primary].map(|it| &self.cluster[it].id);
                format!("{id} cannot run because it cannot interleave with any instance of {clone}")
            });
        }
        self.because_of_colocation(index);
        self.cluster.record_blocker(dependent);
        force_stop(self.cluster, dependent);
        0
    }

    /// Applies a colocation whose primary is a clone. Returns the change of the dependent's
    /// priority.
    pub(super) fn colocate_with_clone(
        &mut self,
        dependent: RscIdx,
        clone: RscIdx,
        index: ColocationIdx,
    ) -> i32 {
        if self.cluster[clone].is(RscFlags::UNASSIGNED) {
            return 0;
        }
        let colocation = self.colocations[index].clone();
        if self.cluster[clone].is(RscFlags::PROMOTABLE) && colocation.primary_role != Role::Unknown
        {
            if self.cluster[dependent].is(RscFlags::UNASSIGNED) {
                self.colocate_with_role(dependent, clone, index);
                return 0;
            }
            if colocation.dependent_role == Role::Promoted {
                return self.colocate_promotion_with_role(dependent, clone, index);
            }
        }
        let mandatory = colocation.score >= INFINITY;
        if self.can_interleave(index) {
            if let Some(instance) = self.colocation_partner(dependent, clone) {
                return self.apply_colocation(dependent, instance, index);
            }
            return if mandatory { self.deny_unpaired(dependent, index) } else { 0 };
        }
        if mandatory {
            let nodes: Vec<(NodeIdx, i32)> = self.cluster[clone]
                .children
                .iter()
                .filter(|instance| !self.cluster.any_has(**instance, RscFlags::BLOCKED))
                .filter_map(|instance| self.cluster.location(*instance, LocationKind::Assigned))
                .map(|node| (node, 0))
                .collect();
            self.intersect_nodes(dependent, &nodes, index, false);
            self.because_of_colocation(index);
            self.cluster.record_score_changes(dependent);
            return self.forbid_promotion_without(dependent, &nodes, &colocation);
        }
        let instances = self.cluster[clone].children.clone();
        self.colocate_with_each(dependent, &instances, index)
    }

    /// Applies a colocation with each instance of a clone or bundle, and returns the change of the
    /// dependent's priority.
    pub(super) fn colocate_with_each(
        &mut self,
        dependent: RscIdx,
        instances: &[RscIdx],
        index: ColocationIdx,
    ) -> i32 {
        let original = self.cluster[dependent].allowed.clone();
        let checkpoint = self.cluster.score_checkpoint(dependent);
        self.has_rolled_back = false;
        let delta = instances.iter().fold(0, |delta, instance| {
            add_scores(delta, self.colocate_with_primary(dependent, *instance, index))
        });
        // [SCHED-93] Otherwise the dependent would follow the instance with the highest number.
        if self.has_rolled_back && self.cluster.verdict.is_planned {
            self.cluster[dependent].allowed = original;
            self.cluster.rollback_score_history(dependent, checkpoint);
        }
        delta
    }
}
