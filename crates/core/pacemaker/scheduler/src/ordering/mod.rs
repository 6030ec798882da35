//! Applies the orderings to the actions.
//!
//! Each ordering becomes edges between actions. An edge carries three flags from one end to the
//! other: whether an action is optional, runnable, and replaced by a migration. An action whose
//! flags change is evaluated again with its neighbours ([`Orderer::update_for_orderings`]), until
//! nothing changes.

mod blocked;
mod claims;
mod clearing;
mod collective;
mod demotion;
mod dependents;
pub(crate) mod flags;
mod found_guests;
pub(crate) mod holds;
mod implied;
mod inputs;
mod invalid;
mod lost_tickets;
pub(crate) mod members;
mod migration;
pub(crate) mod moves;
mod pending;
mod probes;
mod renames;
mod resolve;
mod roles;
#[cfg(test)]
mod tests;
mod update;

use std::collections::{BTreeMap, BTreeSet};

use sched_model::{ActionFlags, ActionIdx, Cluster, OrderingFlags, ResourceKind, RscIdx};

use self::blocked::{BlockingSearch, block_promoted_bundles};
use self::claims::order_after_claim_probes;
use self::clearing::order_clearing_after_stops;
use self::collective::optional_instance_starts;
use self::demotion::require_promotions_after_restarts;
use self::dependents::{interrupt_dependents, skip_unreachable_dependents};
use self::found_guests::order_stops_after_discovery;
use self::holds::{HeldActions, apply_holds, name_missing_probes};
use self::implied::{
    order_after_failed_demotions, order_dependents_after_unfencing,
    order_lost_demotions_after_fencing, order_returns_after_dependents,
};
use self::inputs::TrackedInputs;
use self::invalid::disable_invalid_orderings;
use self::lost_tickets::release_from_failed_fencings;
use self::members::MemberTallies;
use self::migration::{
    cancel_looping_migration, cancel_migration_to_restarting_guest,
    order_cleanups_before_migrations, order_recoveries_after_targets, order_replacing_starts,
};
use self::moves::{order_cancellations_after_fencing, order_moves_after_fencing};
use self::pending::order_after_pending_starts;
use self::probes::order_probes;
use self::renames::order_probes_after_removed;
use self::resolve::resolve_ordering;
use crate::actions::fallback_ops::FallbackOps;
use crate::common::graph_filter::belongs_in_graph;
use crate::constraints::{Colocations, Constraints, Orderings};
use crate::exclusions::BlockedAssignment;

/// The flags that the action of a group, clone or bundle takes from its members.
const DERIVED: ActionFlags = ActionFlags::OPTIONAL.union(ActionFlags::RUNNABLE);

/// Which of the two actions of an edge have changed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct ChangedEnds {
    pub(crate) first: bool,
    pub(crate) then: bool,
}

impl ChangedEnds {
    pub(crate) fn add(&mut self, other: Self) {
        self.first |= other.first;
        self.then |= other.then;
    }
}

/// The actions and instances that the ordering phase has blocked for a reason of its own.
pub(crate) struct OrderingOutcome {
    pub(crate) held_actions: HeldActions,
    pub(crate) unpaired: Unpaired,
}

/// The instances that an interleaved ordering has taken off their nodes.
#[derive(Debug, Default)]
pub(crate) struct Unpaired {
    /// Those that need a partner in order to run.
    pub(crate) instances: Vec<BlockedAssignment>,
    /// Those that were to be promoted, and need a partner only for that.
    pub(crate) promotions: Vec<BlockedAssignment>,
}

/// Turns the orderings into edges between actions, and decides which actions are required and
/// runnable.
pub(crate) fn apply_orderings(
    cluster: &mut Cluster,
    constraints: &Constraints,
    claim_probes: &[ActionIdx],
    may_stay: &BTreeSet<RscIdx>,
    fallback_ops: FallbackOps,
    tallies: &mut MemberTallies,
) -> OrderingOutcome {
    let Constraints { colocations, orderings, .. } = constraints;
    let mut held_actions = HeldActions::new();
    for order in orderings.iter() {
        resolve_ordering(cluster, order);
    }
    order_cleanups_before_migrations(cluster);
    order_clearing_after_stops(cluster);
    apply_holds(cluster, &mut held_actions);

    let mut orderer = Orderer {
        cluster,
        tallies,
        colocations,
        orderings,
        tracked_inputs: BTreeMap::new(),
        last_blocking: None,
        unpaired: Unpaired::default(),
    };
    orderer.track_changes(true);
    for action in orderer.cluster.actions.latest_first() {
        orderer.block_colocation_dependents(action);
    }
    orderer.track_changes(false);
    let chains = order_probes(orderer.cluster, orderings);
    orderer.track_changes(true);
    orderer.evaluate_orders();
    orderer.block_ordered_after();

    // These steps depend on which actions have turned out to be required and runnable.
    name_missing_probes(orderer.cluster, &mut held_actions);
    skip_unreachable_dependents(orderer.cluster);
    fallback_ops.schedule(orderer.cluster);
    order_after_pending_starts(orderer.cluster);
    disable_invalid_orderings(orderer.cluster);
    while cancel_looping_migration(orderer.cluster) {
        orderer.evaluate_orders();
    }
    chains.order_deferred_probes(orderer.cluster);
    order_after_claim_probes(orderer.cluster, claim_probes);
    if orderer.cluster.verdict.is_planned {
        block_promoted_bundles(orderer.cluster);
        order_after_failed_demotions(orderer.cluster, orderings);
        order_lost_demotions_after_fencing(orderer.cluster);
        order_returns_after_dependents(orderer.cluster, orderings);
        order_dependents_after_unfencing(orderer.cluster, colocations);
        order_probes_after_removed(orderer.cluster);
        order_recoveries_after_targets(orderer.cluster);
        order_stops_after_discovery(orderer.cluster, constraints);
        order_moves_after_fencing(orderer.cluster, colocations, may_stay);
        order_cancellations_after_fencing(orderer.cluster);
        release_from_failed_fencings(orderer.cluster, &constraints.tickets);
    }
    OrderingOutcome { held_actions, unpaired: orderer.unpaired }
}

/// Propagates the flags of actions along their edges.
struct Orderer<'a> {
    cluster: &'a mut Cluster,
    tallies: &'a mut MemberTallies,
    colocations: &'a Colocations,
    orderings: &'a Orderings,
    tracked_inputs: BTreeMap<ActionIdx, TrackedInputs>,
    last_blocking: Option<BlockingSearch>,
    unpaired: Unpaired,
}

impl Orderer<'_> {
    /// Propagates flags until the rules SCHED-16, SCHED-18 and SCHED-74 require no further action.
    fn evaluate_orders(&mut self) {
        loop {
            let unchanged = optional_instance_starts(self.cluster);
            self.evaluate_all();
            if unchanged.iter().any(|it| !self.cluster.actions[*it].is(ActionFlags::OPTIONAL)) {
                continue;
            }
            if !require_promotions_after_restarts(self.cluster, self.orderings)
                && !interrupt_dependents(self.cluster, self.orderings)
                && !cancel_migration_to_restarting_guest(self.cluster)
                && !order_replacing_starts(self.cluster)
            {
                break;
            }
        }
    }

    /// Evaluates every action, and whatever follows from the changes.
    fn evaluate_all(&mut self) {
        let mut derived = self.derived_flags();
        for action in self.cluster.actions.latest_first() {
            self.update_for_orderings(action);
        }
        // [SCHED-20] The action of a group, clone or bundle takes its members' flags whenever it is
        // read. The actions after it may have been evaluated before that.
        let mut is_outdated = true;
        while std::mem::take(&mut is_outdated) {
            for (action, flags) in &mut derived {
                let current = self.cluster.actions[*action].flags & DERIVED;
                if std::mem::replace(flags, current) != current {
                    self.update_all_after(*action);
                    is_outdated = true;
                }
            }
        }
    }

    /// The actions of groups, clones and bundles in an input from the planner, with their flags.
    fn derived_flags(&self) -> Vec<(ActionIdx, ActionFlags)> {
        let cluster = &*self.cluster;
        let is_derived = |action: &ActionIdx| {
            let kind = cluster.actions[*action].rsc.map(|rsc| cluster[rsc].kind());
            cluster.verdict.is_planned && kind.is_some_and(|it| it != ResourceKind::Primitive)
        };
        let actions = cluster.actions.latest_first().filter(is_derived);
        actions.map(|action| (action, cluster.actions[action].flags & DERIVED)).collect()
    }

    /// Starts or stops the recording of changed actions, and drops the caches that rely on it.
    fn track_changes(&mut self, is_on: bool) {
        self.cluster.actions.track_changes(is_on);
        (*self.tallies, self.tracked_inputs, self.last_blocking) = Default::default();
    }
}

/// Makes `then` wait for `first`, unless `first` already waits for `then` in the graph.
fn order_unless_loop(cluster: &mut Cluster, first: ActionIdx, then: ActionIdx) {
    if !inputs_through(cluster, first, |it| belongs_in_graph(cluster, it)).contains(&then) {
        cluster.actions.order(first, then, OrderingFlags::ORDERED);
    }
}

/// The inputs of an action, and recursively those of each input for which `is_followed` is true.
fn inputs_through(
    cluster: &Cluster,
    then: ActionIdx,
    is_followed: impl Fn(ActionIdx) -> bool,
) -> BTreeSet<ActionIdx> {
    let (mut found, mut worklist) = (BTreeSet::new(), vec![then]);
    while let Some(action) = worklist.pop() {
        let inputs = cluster.actions[action].before.iter().map(|edge| edge.action);
        worklist.extend(inputs.filter(|input| found.insert(*input) && is_followed(*input)));
    }
    found
}
