//! What colocations add to scores and priorities.

use pcmk_types::score::{INFINITY, add_scores};
use sched_model::node_table::NodeTable;
use sched_model::{Kind, NodeIdx, Role, RscFlags, RscIdx};

use super::Assigner;
use crate::causes::colocation_cause;
use crate::common::nodes::any_usable;
use crate::constraints::{Colocation, ColocationIdx};
use crate::criteria::location::apply_own_location;
use crate::detail_log::{log_if_violated, log_rollback};

/// The score of a node that a dependent would not want though it was wanted.
const UNWANTED: i32 = -INFINITY * 100;

/// Scores that are being gathered from what is colocated.
#[derive(Debug, Clone)]
pub(crate) struct Gather {
    /// The scores so far; nothing to begin with those of the resource itself.
    pub(crate) nodes: Option<NodeTable>,
    /// The resource that they are for.
    pub(crate) target: Option<RscIdx>,
    /// The colocation that led here.
    pub(crate) colocation: Option<ColocationIdx>,
    /// How much it counts.
    pub(crate) factor: f32,
    /// Scores do not fall below 0.
    pub(crate) nonnegative: bool,
    /// What it depends on counts, rather than what depends on it.
    pub(crate) this_with: bool,
    /// Nothing more is gathered where nothing is left.
    pub(crate) active: bool,
    /// A resource further on that is known to add something; what comes before it need not
    /// be looked through.
    pub(crate) something_from: Option<RscIdx>,
}

impl Gather {
    /// Gathers what a resource depends on, to begin with itself.
    pub(crate) fn of_itself() -> Self {
        Self {
            nodes: None,
            target: None,
            colocation: None,
            factor: 1.0,
            nonnegative: false,
            this_with: true,
            active: false,
            something_from: None,
        }
    }
}

/// Which nodes count as one.
enum Alike<'a> {
    /// This one alone.
    Node(NodeIdx),
    /// Those where an attribute has this value.
    Value(&'a str, Option<&'a str>),
}

/// What a colocation decides.
enum Affects {
    Nothing,
    Location,
    Role,
}

/// How much a colocation of this score counts.
#[expect(clippy::cast_precision_loss, reason = "scores are below 2^24")]
fn factor_of(score: i32) -> f32 {
    score as f32 / INFINITY as f32
}

impl Assigner<'_> {
    /// Whether a dependent has a say in where what it depends on runs.
    pub(super) fn has_influence(&self, index: ColocationIdx, rsc: Option<RscIdx>) -> bool {
        let colocation = &self.colocations[index];
        let rsc = &self.cluster[rsc.unwrap_or(colocation.primary)];
        if self.cluster[colocation.dependent].is(RscFlags::REMOTE_NESTING_ALLOWED)
            && !rsc.is(RscFlags::FAILED)
            && rsc.running_on.len() == 1
        {
            return false;
        }
        let is_deferred = || {
            let dependent = self.cluster.uber_parent(colocation.dependent);
            self.deferred.contains(&dependent)
                && dependent != self.cluster.uber_parent(colocation.primary)
        };
        (colocation.influence || rsc.running_on.is_empty())
            && (self.deferred.is_empty() || !is_deferred())
    }

    /// An attribute by which nodes count as one for a resource.
    pub(super) fn coloc_attr(&self, node: NodeIdx, attr: &str, rsc: RscIdx) -> Option<&str> {
        let inside = self.cluster.is_bundle_node(node)
            && self.cluster.is_bundled(rsc)
            && Some(self.cluster.uber_parent(rsc)) == self.cluster.bundled_resource(rsc);
        let target = if inside {
            Some("host")
        } else {
            self.cluster[rsc].meta("container-attribute-target")
        };
        self.cluster.node_attr(node, attr, target, true)
    }

    /// Whose role counts: of a replica's container, that of what is inside.
    fn role_holder(&self, rsc: RscIdx) -> RscIdx {
        if self.cluster[rsc].is(RscFlags::REPLICA_CONTAINER) {
            self.cluster.in_container(rsc).unwrap_or(rsc)
        } else {
            rsc
        }
    }

    /// Whether a colocation decides where the dependent runs.
    pub(super) fn affects_location(
        &self,
        dependent: RscIdx,
        primary: RscIdx,
        index: ColocationIdx,
    ) -> bool {
        matches!(self.affects(dependent, primary, index, true), Affects::Location)
    }

    fn affects(
        &self,
        dependent: RscIdx,
        primary: RscIdx,
        index: ColocationIdx,
        preview: bool,
    ) -> Affects {
        let colocation = &self.colocations[index];
        if !preview && self.cluster[primary].is(RscFlags::UNASSIGNED) {
            return Affects::Nothing;
        }
        let holder = self.role_holder(dependent);
        let in_promotable = self.cluster[holder]
            .parent
            .is_some_and(|parent| self.cluster[parent].is(RscFlags::PROMOTABLE));
        if colocation.dependent_role >= Role::Unpromoted
            && in_promotable
            && !self.cluster[holder].is(RscFlags::UNASSIGNED)
        {
            return Affects::Role;
        }
        if !preview && !self.cluster[dependent].is(RscFlags::UNASSIGNED) {
            return Affects::Nothing;
        }
        let role_fits =
            |role: Role, rsc: RscIdx| role == Role::Unknown || role == self.cluster[rsc].next_role;
        if role_fits(colocation.dependent_role, holder)
            && role_fits(colocation.primary_role, self.role_holder(primary))
        {
            Affects::Location
        } else {
            Affects::Nothing
        }
    }

    pub(super) fn colocate_primitives(
        &mut self,
        dependent: RscIdx,
        primary: RscIdx,
        index: ColocationIdx,
    ) -> i32 {
        match self.affects(dependent, primary, index, false) {
            Affects::Nothing => {
                log_if_violated(self.cluster, dependent, primary, &self.colocations[index]);
                0
            }
            Affects::Role => self.colocate_priority(dependent, primary, index),
            Affects::Location => {
                self.colocate_scores(dependent, primary, index);
                0
            }
        }
    }

    fn colocate_scores(&mut self, dependent: RscIdx, primary: RscIdx, index: ColocationIdx) {
        let Colocation { score, attribute, .. } = self.colocations[index].clone();
        let primary_node = self.cluster[primary].assigned_node();
        if primary_node.is_none() && score < 0 {
            return;
        }
        let mut work = self.cluster[dependent].allowed.clone();
        let value = primary_node.and_then(|node| self.coloc_attr(node, &attribute, primary));
        for (node, entry) in work.iter_mut() {
            if primary_node.is_none() {
                entry.score = add_scores(-score, entry.score);
            } else if same_coloc_value(self.coloc_attr(node, &attribute, dependent), value) {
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
            self.cluster.settle(dependent);
        } else {
            log_rollback(self.cluster, dependent, primary);
        }
    }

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
        let own = self.coloc_attr(node, &attribute, dependent);
        let other = primary_node.and_then(|node| self.coloc_attr(node, &attribute, primary));
        let delta = if same_coloc_value(own, other) {
            if dependent_role == Role::Unpromoted { -score } else { score }
        } else if score == INFINITY && dependent_role == Role::Promoted {
            -score
        } else {
            return 0;
        };
        self.cluster[dependent].priority = add_scores(delta, self.cluster[dependent].priority);
        delta
    }

    /// The best score that a resource has on nodes that count as one: a single one, or those
    /// where an attribute has this value.
    fn best_matching_score(
        &mut self,
        index: Option<ColocationIdx>,
        rsc: RscIdx,
        alike: &Alike<'_>,
    ) -> i32 {
        let mark = self.cluster.mark(rsc);
        let original = self.with_group_locations(index, rsc);
        let mut best = -INFINITY;
        match alike {
            Alike::Node(node) => {
                let entry = self.cluster[rsc]
                    .allowed
                    .get(*node)
                    .filter(|_| self.cluster.is_available(*node));
                best = entry.map_or(best, |entry| entry.score.max(best));
            }
            Alike::Value(attr, value) => {
                for (node, entry) in self.cluster[rsc].allowed.iter() {
                    if entry.score > best
                        && self.cluster.is_available(node)
                        && same_coloc_value(*value, self.coloc_attr(node, attr, rsc))
                    {
                        best = entry.score;
                    }
                }
            }
        }
        if let Some(original) = original {
            self.cluster[rsc].allowed = original;
            self.cluster.take_back(rsc, mark);
        }
        best
    }

    /// Gives a later member of a group the group's locations for the moment, where it is
    /// itself colocated; hands back what it had.
    fn with_group_locations(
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
            .filter(|parent| self.cluster[*parent].kind() == Kind::Group)?;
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

    fn allowed_on_one(&self, rsc: RscIdx) -> bool {
        self.cluster[rsc].allowed.iter().filter(|(_, entry)| entry.score >= 0).take(2).count() == 1
    }

    fn add_matching_scores(
        &mut self,
        nodes: &mut NodeTable,
        source: RscIdx,
        target: RscIdx,
        index: ColocationIdx,
        gather: &Gather,
    ) {
        let Colocation { attribute, primary, dependent, .. } = self.colocations[index].clone();
        // A guest may count as the node that it is on.
        let by_node = self.colocations[index].is_by_node() && !self.cluster.have_remote_nodes;
        let factor = gather.factor;
        for node in nodes.nodes() {
            let score = if by_node {
                self.best_matching_score(Some(index), source, &Alike::Node(node))
            } else {
                let value = self.coloc_attr(node, &attribute, target).map(str::to_owned);
                let alike = Alike::Value(&attribute, value.as_deref());
                self.best_matching_score(Some(index), source, &alike)
            };
            if factor < 0.0
                && score < 0
                && (self.cluster[primary].stickiness >= -score
                    || !self.has_influence(index, None)
                    || !self.allowed_on_one(dependent))
            {
                continue;
            }
            let Some(entry) = nodes.get_mut(node) else { continue };
            if entry.score == UNWANTED {
                continue;
            }
            let new = add_scores(scaled(factor, score), entry.score);
            if gather.nonnegative && new < 0 && entry.score >= 0 {
                if entry.score > 0 {
                    entry.score = UNWANTED;
                }
                continue;
            }
            entry.score = new;
        }
    }

    fn add_own_coloc_scores(&mut self, source: RscIdx, gather: &mut Gather) {
        if self.cluster[source].is(RscFlags::UPDATING_NODES)
            || !self.may_visit(source, gather.factor)
            || self.adds_nothing(source, gather)
        {
            return;
        }
        self.cluster[source].flags.set(RscFlags::UPDATING_NODES);
        let target = match gather.nodes {
            None => source,
            Some(_) => gather.target.unwrap_or(source),
        };
        let work = match (&gather.nodes, gather.colocation) {
            (Some(nodes), Some(index)) => {
                let mut work = nodes.clone();
                self.add_matching_scores(&mut work, source, target, index, gather);
                work
            }
            (Some(nodes), None) => nodes.clone(),
            (None, _) => self.cluster[source].allowed.clone(),
        };
        if any_usable(self.cluster, &work) {
            self.gather_further(source, target, work, gather);
        } else if !gather.active {
            gather.nodes = Some(work);
            mend_unwanted(gather);
        }
        self.cluster[source].flags.clear(RscFlags::UPDATING_NODES);
    }

    fn gather_further(
        &mut self,
        source: RscIdx,
        target: RscIdx,
        work: NodeTable,
        gather: &mut Gather,
    ) {
        let list = if gather.this_with { self.this_with(source) } else { self.with_this(source) };
        let mut inner =
            Gather { nodes: Some(work), target: Some(target), active: true, ..gather.clone() };
        for index in list {
            let Colocation { primary, dependent, score, .. } = self.colocations[index];
            if !gather.this_with && !self.has_influence(index, None) {
                continue;
            }
            inner.colocation = Some(index);
            inner.factor = times(gather.factor, score);
            let other = if gather.this_with { primary } else { dependent };
            self.add_coloc_scores(other, &mut inner);
        }
        gather.nodes = inner.nodes;
        mend_unwanted(gather);
    }

    /// Adds to a resource's scores what depends on it.
    pub(super) fn add_dependent_scores(&mut self, index: ColocationIdx, target: RscIdx) {
        if !self.has_influence(index, None) {
            return;
        }
        let Colocation { dependent, score, .. } = self.colocations[index];
        let mut gather = Gather {
            nodes: Some(self.cluster[target].allowed.clone()),
            target: Some(target),
            colocation: Some(index),
            factor: factor_of(score),
            nonnegative: self.cluster[target].kind() == Kind::Clone,
            this_with: false,
            active: true,
            something_from: None,
        };
        let next = self.skip_to_last_member(dependent, &mut gather).unwrap_or(dependent);
        self.walk_colocations(next, &mut gather);
        if let Some(nodes) = gather.nodes {
            self.cluster[target].allowed = nodes;
            self.because_of_colocation(index);
            self.cluster.settle(target);
        }
    }

    /// As [`Plan::add_dependent_scores`], into a table of its own.
    pub(super) fn gather_into(
        &mut self,
        nodes: NodeTable,
        target: RscIdx,
        other: RscIdx,
        index: ColocationIdx,
        nonnegative: bool,
        active: bool,
    ) -> NodeTable {
        let mut gather = Gather {
            nodes: Some(nodes),
            target: Some(target),
            colocation: Some(index),
            factor: factor_of(self.colocations[index].score),
            nonnegative,
            this_with: false,
            active,
            something_from: None,
        };
        self.walk_colocations(other, &mut gather);
        gather.nodes.unwrap_or_default()
    }

    /// Keeps a dependent to nodes where what it depends on runs.
    pub(super) fn intersect_nodes(
        &mut self,
        dependent: RscIdx,
        primary_nodes: &[(NodeIdx, i32)],
        merge: bool,
    ) {
        for (node, entry) in self.cluster[dependent].allowed.iter_mut() {
            match primary_nodes.iter().find(|(other, _)| *other == node) {
                None => entry.score = -INFINITY,
                Some((_, score)) if merge => entry.score = add_scores(entry.score, *score),
                Some(_) => {}
            }
        }
    }

    /// Adds what is colocated with a resource to its scores.
    pub(super) fn add_coloc_scores(&mut self, rsc: RscIdx, gather: &mut Gather) {
        match self.cluster[rsc].kind() {
            Kind::Primitive | Kind::Clone | Kind::Bundle => self.add_own_coloc_scores(rsc, gather),
            Kind::Group => self.add_group_coloc_scores(rsc, gather),
        }
    }

    /// Says that what follows is for a colocation.
    #[inline]
    pub(super) fn because_of_colocation(&mut self, index: ColocationIdx) {
        if self.cluster.reasons.is_some() {
            let cause = colocation_cause(self.cluster, self.colocations, index);
            self.cluster.because(|_| cause);
        }
    }
}

pub(super) fn same_coloc_value(one: Option<&str>, two: Option<&str>) -> bool {
    match (one, two) {
        (None, None) => true,
        (Some(one), Some(two)) => one.eq_ignore_ascii_case(two),
        _ => false,
    }
}

/// A score as much as it counts, rounded, and never 0 where it was not.
#[expect(clippy::cast_possible_truncation, reason = "the product is bounded by scores")]
#[expect(clippy::cast_precision_loss, reason = "scores are below 2^24")]
fn scaled(factor: f32, score: i32) -> i32 {
    let delta = f64::from(factor * score as f32);
    let delta = if delta < 0.0 { delta - 0.5 } else { delta + 0.5 } as i32;
    if delta == 0 && score != 0 {
        if factor > 0.0 {
            return 1;
        } else if factor < 0.0 {
            return -1;
        }
    }
    delta
}

#[expect(clippy::cast_precision_loss, reason = "scores are below 2^24")]
fn times(factor: f32, score: i32) -> f32 {
    factor * score as f32 / INFINITY as f32
}

/// What is not wanted by dependents is still possible.
fn mend_unwanted(gather: &mut Gather) {
    if !gather.nonnegative {
        return;
    }
    if let Some(nodes) = &mut gather.nodes {
        for (_, entry) in nodes.iter_mut() {
            if entry.score == UNWANTED {
                entry.score = 1;
            }
        }
    }
}
