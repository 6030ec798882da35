//! Applies colocations to node scores and promotion priorities.
//!
//! A colocation acts in both directions. The primary's assigned node changes the dependent's
//! scores. Before that, the preferences of the dependent, and of its own dependents, are added to
//! the primary's scores. The second direction is a walk over the colocation graph ([`ScoreWalk`]).

use pcmk_types::score::{INFINITY, add_scores};
use sched_model::node_table::NodeTable;
use sched_model::{Cluster, NodeIdx, ResourceKind, Role, RscFlags, RscIdx};

use super::Assigner;
use super::score_walk::{
    ScoreWalk, VETOED, chain_factor, factor_of, restore_vetoed_nodes, weighted_score,
};
use crate::causes::colocation_cause;
use crate::common::nodes::any_usable;
use crate::constraints::{Colocation, ColocationIdx};
use crate::criteria::location::apply_own_location;
use crate::detail_log::{log_if_violated, log_rollback};

/// The value of a colocation's node attribute for a resource on a node. For a guest, it may be the
/// value on the guest's host: the assigned one if `assigned` is set, otherwise the current one.
pub(crate) fn attr_for<'a>(
    cluster: &'a Cluster,
    rsc: RscIdx,
    node: NodeIdx,
    attr: &str,
    assigned: bool,
) -> Option<&'a str> {
    let inside = cluster.is_bundle_node(node)
        && cluster.is_bundled(rsc)
        && Some(cluster.uber_parent(rsc)) == cluster.bundled_resource(rsc);
    let target =
        if inside { Some("host") } else { cluster[rsc].meta("container-attribute-target") };
    cluster.node_attr(node, attr, target, assigned)
}

/// The nodes that a colocation treats as the same location.
enum NodeMatch<'a> {
    Node(NodeIdx),
    /// All nodes on which the named attribute has this value.
    Attribute(&'a str, Option<&'a str>),
}

/// What a colocation changes for its dependent.
enum ColocationEffect {
    Nothing,
    Location,
    Role,
}

impl Assigner<'_> {
    /// Whether the dependent's preferences count for the primary, or for its instance `rsc`.
    pub(super) fn has_influence(&self, index: ColocationIdx, rsc: Option<RscIdx>) -> bool {
        let colocation = &self.colocations[index];
        let rsc = &self.cluster[rsc.unwrap_or(colocation.primary)];
        // A bundle's connection must not move a healthy resource, such as its own container.
        if self.cluster[colocation.dependent].is(RscFlags::REMOTE_NESTING_ALLOWED)
            && !rsc.is(RscFlags::FAILED)
            && rsc.running_on.len() == 1
        {
            return false;
        }
        let is_excluded = || {
            let dependent = self.cluster.uber_parent(colocation.dependent);
            self.without_influence.contains(&dependent)
                && dependent != self.cluster.uber_parent(colocation.primary)
        };
        (colocation.influence || rsc.running_on.is_empty())
            && (self.without_influence.is_empty() || !is_excluded())
    }

    /// [`attr_for`], with guests on their assigned hosts.
    pub(super) fn colocation_attr(&self, node: NodeIdx, attr: &str, rsc: RscIdx) -> Option<&str> {
        attr_for(self.cluster, rsc, node, attr, true)
    }

    /// The resource whose role counts. For a replica's container, that is the instance inside.
    fn role_holder(&self, rsc: RscIdx) -> RscIdx {
        if self.cluster[rsc].is(RscFlags::REPLICA_CONTAINER) {
            self.cluster.primitive_in_container(rsc).unwrap_or(rsc)
        } else {
            rsc
        }
    }

    /// Whether a colocation will affect the dependent's node once the primary is assigned.
    pub(super) fn affects_location(
        &self,
        dependent: RscIdx,
        primary: RscIdx,
        index: ColocationIdx,
    ) -> bool {
        matches!(self.effect_of(dependent, primary, index, true), ColocationEffect::Location)
    }

    /// Determines whether a colocation changes the dependent's node scores, its promotion priority,
    /// or nothing. With `preview`, it does not matter whether the two resources have been assigned.
    fn effect_of(
        &self,
        dependent: RscIdx,
        primary: RscIdx,
        index: ColocationIdx,
        preview: bool,
    ) -> ColocationEffect {
        let colocation = &self.colocations[index];
        if !preview && self.cluster[primary].is(RscFlags::UNASSIGNED) {
            return ColocationEffect::Nothing;
        }
        let holder = self.role_holder(dependent);
        let in_promotable = self.cluster[holder]
            .parent
            .is_some_and(|parent| self.cluster[parent].is(RscFlags::PROMOTABLE));
        if colocation.dependent_role >= Role::Unpromoted
            && in_promotable
            && !self.cluster[holder].is(RscFlags::UNASSIGNED)
        {
            return ColocationEffect::Role;
        }
        if !preview && !self.cluster[dependent].is(RscFlags::UNASSIGNED) {
            return ColocationEffect::Nothing;
        }
        let role_fits =
            |role: Role, rsc: RscIdx| role == Role::Unknown || role == self.cluster[rsc].next_role;
        if role_fits(colocation.dependent_role, holder)
            && role_fits(colocation.primary_role, self.role_holder(primary))
        {
            ColocationEffect::Location
        } else {
            ColocationEffect::Nothing
        }
    }

    /// Applies a colocation whose primary is a primitive. Returns the change of the dependent's
    /// priority.
    pub(super) fn colocate_primitives(
        &mut self,
        dependent: RscIdx,
        primary: RscIdx,
        index: ColocationIdx,
    ) -> i32 {
        match self.effect_of(dependent, primary, index, false) {
            ColocationEffect::Nothing => {
                log_if_violated(self.cluster, dependent, primary, &self.colocations[index]);
                0
            }
            ColocationEffect::Role => self.colocate_priority(dependent, primary, index),
            ColocationEffect::Location => {
                self.colocate_scores(dependent, primary, index);
                0
            }
        }
    }

    /// Changes the dependent's node scores, unless an optional colocation would leave it no node.
    fn colocate_scores(&mut self, dependent: RscIdx, primary: RscIdx, index: ColocationIdx) {
        let Colocation { score, attribute, .. } = self.colocations[index].clone();
        let primary_node = self.cluster[primary].assigned_node();
        if primary_node.is_none() && score < 0 {
            return;
        }
        let mut work = self.cluster[dependent].allowed.clone();
        let value = primary_node.and_then(|node| self.colocation_attr(node, &attribute, primary));
        for (node, entry) in work.iter_mut() {
            if primary_node.is_none() {
                entry.score = add_scores(-score, entry.score);
            } else if same_attr_value(self.colocation_attr(node, &attribute, dependent), value) {
                if score < INFINITY {
                    entry.score = add_scores(score, entry.score);
                }
            } else if score >= INFINITY {
                entry.score = -INFINITY;
            }
        }
        if score.abs() >= INFINITY || any_usable(self.cluster, &work) {
            self.cluster[dependent].allowed = work;
            self.because_of_colocation(index);
            self.cluster.record_score_changes(dependent);
        } else {
            self.has_rolled_back = true;
            log_rollback(self.cluster, dependent, primary);
        }
    }

    /// Changes the promotion priority of an assigned instance, and returns the change.
    fn colocate_priority(
        &mut self,
        dependent: RscIdx,
        primary: RscIdx,
        index: ColocationIdx,
    ) -> i32 {
        let Colocation { score, attribute, dependent_role, primary_role, .. } =
            self.colocations[index].clone();
        let Some(node) = self.cluster[dependent].assigned_node() else { return 0 };
        let primary_node = self.cluster[primary].assigned_node();
        if primary_node.is_some()
            && primary_role != Role::Unknown
            && primary_role != self.cluster[self.role_holder(primary)].next_role
        {
            return 0;
        }
        let own = self.colocation_attr(node, &attribute, dependent);
        let other = primary_node.and_then(|node| self.colocation_attr(node, &attribute, primary));
        let delta = if same_attr_value(own, other) {
            if dependent_role == Role::Unpromoted { -score } else { score }
        } else if score == INFINITY && dependent_role == Role::Promoted {
            -score
        } else {
            return 0;
        };
        self.cluster[dependent].priority = add_scores(delta, self.cluster[dependent].priority);
        delta
    }

    /// The best score of a resource on the available nodes that match.
    fn best_matching_score(
        &mut self,
        index: Option<ColocationIdx>,
        rsc: RscIdx,
        matching: &NodeMatch<'_>,
        walk: &ScoreWalk,
    ) -> i32 {
        let checkpoint = self.cluster.score_checkpoint(rsc);
        let original = self.apply_group_locations(index, rsc);
        let mut best = -INFINITY;
        match matching {
            NodeMatch::Node(node) => {
                let entry = self.cluster[rsc]
                    .allowed
                    .get(*node)
                    .filter(|_| self.cluster.is_available(*node));
                best = entry
                    .map_or(best, |entry| self.score_in(walk, rsc, *node, entry.score).max(best));
            }
            NodeMatch::Attribute(attr, value) => {
                for (node, entry) in self.cluster[rsc].allowed.iter() {
                    let score = self.score_in(walk, rsc, node, entry.score);
                    if score > best
                        && self.cluster.is_available(node)
                        && same_attr_value(*value, self.colocation_attr(node, attr, rsc))
                    {
                        best = score;
                    }
                }
            }
        }
        if let Some(original) = original {
            self.cluster[rsc].allowed = original;
            self.cluster.rollback_score_history(rsc, checkpoint);
        }
        best
    }

    /// Applies a group's locations to `rsc` if it is a later member of the group and the dependent
    /// of an explicit colocation. Normally only the first member gets their scores. Returns the
    /// previous scores, which the caller restores, or `None` if nothing was applied.
    fn apply_group_locations(
        &mut self,
        index: Option<ColocationIdx>,
        rsc: RscIdx,
    ) -> Option<NodeTable> {
        let colocation = &self.colocations[index?];
        if colocation.dependent != rsc || !colocation.explicit {
            return None;
        }
        let group = self.cluster[rsc]
            .parent
            .filter(|parent| self.cluster[*parent].kind() == ResourceKind::Group)?;
        if self.cluster[group].children.first() == Some(&rsc) {
            return None;
        }
        let original = self.cluster[rsc].allowed.clone();
        for location in (0..self.locations.len()).rev() {
            if self.locations[location].rsc == group {
                // The members of a group are primitives, so there are no children to apply it to.
                apply_own_location(self.cluster, rsc, &self.locations[location]);
            }
        }
        Some(original)
    }

    fn has_single_allowed_node(&self, rsc: RscIdx) -> bool {
        self.cluster[rsc].allowed.iter().filter(|(_, entry)| entry.score >= 0).take(2).count() == 1
    }

    /// Adds the weighted scores of `source` to `nodes`, which belong to `target`.
    fn add_matching_scores(
        &mut self,
        nodes: &mut NodeTable,
        source: RscIdx,
        target: RscIdx,
        index: ColocationIdx,
        walk: &ScoreWalk,
    ) {
        let Colocation { attribute, primary, dependent, .. } = self.colocations[index].clone();
        // With remote nodes, even `#uname` may match several nodes, because a guest can use its
        // host's attributes.
        let by_node = self.colocations[index].is_by_node() && !self.cluster.have_remote_nodes;
        let factor = walk.factor;
        for node in nodes.nodes() {
            let score = if by_node {
                self.best_matching_score(Some(index), source, &NodeMatch::Node(node), walk)
            } else {
                let value = self.colocation_attr(node, &attribute, target).map(str::to_owned);
                let matching = NodeMatch::Attribute(&attribute, value.as_deref());
                self.best_matching_score(Some(index), source, &matching, walk)
            };
            if factor < 0.0
                && score < 0
                && (self.cluster[primary].stickiness >= -score
                    || !self.has_influence(index, None)
                    || !self.has_single_allowed_node(dependent))
            {
                continue;
            }
            let Some(entry) = nodes.get_mut(node) else { continue };
            if entry.score == VETOED {
                continue;
            }
            let mut change = weighted_score(factor, score);
            // [SCHED-92] The dependent's ban only breaks a tie, for resources that are free to move.
            if factor < 0.0 && score < 0 && self.cluster.verdict.is_planned {
                let is_free = |it: RscIdx| {
                    self.cluster[it].stickiness <= 0 && !self.cluster.top_is_promotable(it)
                };
                change = change.min(i32::from(is_free(primary) && is_free(target)));
            }
            let new = add_scores(change, entry.score);
            if walk.nonnegative && new < 0 && entry.score >= 0 {
                if entry.score > 0 {
                    entry.score = VETOED;
                }
                continue;
            }
            entry.score = new;
        }
    }

    /// Visits one resource in a walk.
    pub(super) fn add_colocated_scores(&mut self, rsc: RscIdx, walk: &mut ScoreWalk) {
        match self.cluster[rsc].kind() {
            ResourceKind::Primitive | ResourceKind::Clone | ResourceKind::Bundle => {
                self.add_resource_scores(rsc, walk);
            }
            ResourceKind::Group => self.add_group_scores(rsc, walk),
        }
    }

    /// Adds the scores of a primitive, clone or bundle, and continues the walk from there.
    fn add_resource_scores(&mut self, source: RscIdx, walk: &mut ScoreWalk) {
        if self.cluster[source].is(RscFlags::UPDATING_NODES)
            || !self.may_visit(source, walk.factor)
            || self.adds_nothing(source, walk)
        {
            return;
        }
        self.cluster[source].flags.insert(RscFlags::UPDATING_NODES);
        let target = match walk.nodes {
            None => source,
            Some(_) => walk.target.unwrap_or(source),
        };
        let work = match (&walk.nodes, walk.colocation) {
            (Some(nodes), Some(index)) => {
                let mut work = nodes.clone();
                self.add_matching_scores(&mut work, source, target, index, walk);
                work
            }
            (Some(nodes), None) => nodes.clone(),
            (None, _) => self.cluster[source].allowed.clone(),
        };
        if any_usable(self.cluster, &work) {
            self.continue_walk(source, target, work, walk);
        } else if !walk.needs_usable_node {
            walk.nodes = Some(work);
            restore_vetoed_nodes(walk);
        }
        self.cluster[source].flags.remove(RscFlags::UPDATING_NODES);
    }

    /// Follows the colocations of `source`, starting from the scores in `work`.
    fn continue_walk(
        &mut self,
        source: RscIdx,
        target: RscIdx,
        work: NodeTable,
        walk: &mut ScoreWalk,
    ) {
        let list =
            if walk.follows_primaries { self.this_with(source) } else { self.with_this(source) };
        let mut inner = ScoreWalk {
            nodes: Some(work),
            target: Some(target),
            needs_usable_node: true,
            ..walk.clone()
        };
        for index in list {
            let Colocation { primary, dependent, score, .. } = self.colocations[index];
            let counts = || self.has_influence(index, None) && !self.needs_unpromoted(index);
            if !walk.follows_primaries && !counts() {
                continue;
            }
            inner.colocation = Some(index);
            inner.factor = chain_factor(walk.factor, score);
            inner.has_pins = walk.keeps_pins(score) && !self.leaves_promoted_role(walk, index);
            let other = if walk.follows_primaries { primary } else { dependent };
            self.add_colocated_scores(other, &mut inner);
        }
        walk.nodes = inner.nodes;
        restore_vetoed_nodes(walk);
    }

    /// Adds the preferences of a colocation's dependent, and of its own dependents, to `target`.
    pub(super) fn add_dependent_scores(&mut self, index: ColocationIdx, target: RscIdx) {
        if !self.has_influence(index, None) {
            return;
        }
        let Colocation { dependent, score, .. } = self.colocations[index];
        let mut walk = ScoreWalk {
            nodes: Some(self.cluster[target].allowed.clone()),
            target: Some(target),
            colocation: Some(index),
            factor: factor_of(score),
            nonnegative: self.cluster[target].kind() == ResourceKind::Clone,
            follows_primaries: false,
            needs_usable_node: true,
            has_pins: self.begins_with_pins(index, self.is_ranking(target)),
            next_contributor: None,
        };
        let unpinned = self.scores_without_pins(dependent, target, &walk);
        if !(walk.has_pins && self.walk_chain(dependent, &mut walk)) {
            let next = self.skip_to_last_member(dependent, &mut walk).unwrap_or(dependent);
            self.walk_colocations(next, &mut walk);
        }
        if let Some(nodes) = walk.nodes {
            self.cluster[target].allowed = nodes;
            self.save_inherited_pins(target, unpinned.as_ref());
            self.because_of_colocation(index);
            self.cluster.record_score_changes(target);
        }
    }

    /// Like [`Self::add_dependent_scores`], but adds to `nodes` and leaves the target unchanged.
    pub(super) fn add_scores_to_table(
        &mut self,
        nodes: NodeTable,
        target: RscIdx,
        other: RscIdx,
        index: ColocationIdx,
        nonnegative: bool,
        needs_usable_node: bool,
    ) -> NodeTable {
        let mut walk = ScoreWalk {
            nodes: Some(nodes),
            target: Some(target),
            colocation: Some(index),
            factor: factor_of(self.colocations[index].score),
            nonnegative,
            follows_primaries: false,
            needs_usable_node,
            // Assigned instances are compared for their promotion.
            has_pins: self.begins_with_pins(index, !self.cluster[target].is(RscFlags::UNASSIGNED)),
            next_contributor: None,
        };
        self.walk_colocations(other, &mut walk);
        walk.nodes.unwrap_or_default()
    }

    /// Bans a dependent from all nodes except `primary_nodes`. With `merge`, their scores are
    /// added. [SCHED-110] A node that shares the colocation's attribute with one of them stays allowed.
    pub(super) fn intersect_nodes(
        &mut self,
        dependent: RscIdx,
        primary_nodes: &[(NodeIdx, i32)],
        index: ColocationIdx,
        merge: bool,
    ) {
        let colocation = &self.colocations[index];
        let value = |node, rsc| self.colocation_attr(node, &colocation.attribute, rsc);
        let mut equivalent = match self.cluster.verdict.is_planned && !colocation.is_by_node() {
            true => self.cluster[dependent].allowed.nodes(),
            false => Vec::new(),
        };
        equivalent.retain(|node| {
            let own = value(*node, dependent);
            let mut others = primary_nodes.iter().map(|(it, _)| value(*it, colocation.primary));
            own.is_some() && others.any(|other| same_attr_value(own, other))
        });
        for (node, entry) in self.cluster[dependent].allowed.iter_mut() {
            match primary_nodes.iter().find(|(other, _)| *other == node) {
                None if !equivalent.contains(&node) => entry.score = -INFINITY,
                Some((_, score)) if merge => entry.score = add_scores(entry.score, *score),
                _ => {}
            }
        }
    }

    /// Makes a colocation the cause of the score changes that the ledger records next.
    #[inline]
    pub(super) fn because_of_colocation(&mut self, index: ColocationIdx) {
        if self.cluster.reasons.is_some() {
            let cause = colocation_cause(self.cluster, self.colocations, index);
            self.cluster.set_cause(|_| cause);
        }
    }
}

pub(crate) fn same_attr_value(one: Option<&str>, two: Option<&str>) -> bool {
    match (one, two) {
        (None, None) => true,
        (Some(one), Some(two)) => one.eq_ignore_ascii_case(two),
        _ => false,
    }
}
