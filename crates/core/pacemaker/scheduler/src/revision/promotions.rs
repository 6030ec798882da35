//! [SCHED-39] Withholds the promotions that orderings prevent.
//!
//! Colocations with a clone's roles follow the instance that was chosen for promotion. If an
//! ordering then blocks that promotion, they would follow a role that no instance has.

use std::sync::Arc;

use pcmk_types::Task;
use pcmk_types::boolean::is_true;
use pcmk_types::score::INFINITY;
use sched_model::{ActionFlags, NodeIdx, Role, RscFlags, RscIdx};

use crate::assignment::interleave::{instances_beside, missing_partner};
use crate::common::graph_filter::belongs_in_graph;
use crate::common::resources::primitives;
use crate::exclusions::{Bans, Prerequisite, first_primitive};
use crate::plan::Plan;

impl Plan {
    /// Bans the promotions that this plan has chosen and cannot execute, and the equally blocked
    /// ones that the next plan would choose instead.
    pub(super) fn withhold_blocked_promotions(&self, bans: &mut Bans) {
        let mut chosen = primitives(self);
        chosen.retain(|rsc| self.misses_promotion(*rsc));
        if chosen.is_empty() {
            return;
        }
        let mut ban = |rsc: RscIdx, node: NodeIdx, first: Prerequisite| {
            if !self.may_stay_promoted(rsc, node) {
                bans.entry((Arc::clone(&self[rsc].def.id), node)).or_insert(first);
            }
        };
        for rsc in chosen {
            let clone = self.uber_parent(rsc);
            for &node in &self.node_order {
                let orderings = &self.constraints.orderings;
                if let Some(first) = missing_partner(self, orderings, clone, &Task::Promote, node) {
                    ban(rsc, node, first);
                }
            }
        }
        let is_missed = |rsc| self.misses_promotion(rsc);
        for (rsc, node, first) in self.blocked_by_orders(&Task::Promote, is_missed) {
            let is_per_node = is_true(self[self.uber_parent(rsc)].meta("interleave"));
            let nodes = if is_per_node { std::slice::from_ref(&node) } else { &self.node_order };
            nodes.iter().for_each(|node| ban(rsc, *node, first));
        }
    }

    /// [SCHED-142] If this plan has stopped an instance whose promotion lacks a partner, bans that
    /// clone's promotion on every node without one. The next plan then leaves the instance running.
    pub(super) fn withhold_unpaired_promotions(&self, bans: &mut Bans) {
        for (rsc, node, first) in &self.diagnostics.unpaired.promotions {
            let id = &self[first_primitive(self, *rsc)].def.id;
            let lacks_partner = |it: &&NodeIdx| instances_beside(self, first.0, **it).is_empty();
            for node in self.node_order.iter().filter(lacks_partner).chain([node]) {
                bans.entry((Arc::clone(id), *node)).or_insert(*first);
            }
        }
    }

    /// Whether a mandatory colocation depends on a role of a clone with such bans.
    pub(super) fn has_role_dependents(&self, bans: &Bans) -> bool {
        self.constraints.colocations.iter().any(|colocation| {
            let primary = self.bundled_resource(colocation.primary).unwrap_or(colocation.primary);
            let id = &self[first_primitive(self, self.uber_parent(primary))].def.id;
            colocation.score.abs() >= INFINITY
                && colocation.primary_role > Role::Started
                && bans.keys().any(|(banned, _)| banned == id)
        })
    }

    /// Whether a managed primitive was chosen for promotion, and will not have that role.
    fn misses_promotion(&self, rsc: RscIdx) -> bool {
        let promote = || self.latest_action(rsc, &Task::Promote, None);
        self[rsc].next_role == Role::Promoted
            && self[rsc].children.is_empty()
            && self[rsc].is(RscFlags::MANAGED)
            && promote().is_some_and(|it| !self.actions[it].is(ActionFlags::RUNNABLE))
            && (self[rsc].role != Role::Promoted || self.is_demoted(rsc))
    }

    /// Whether an instance of this primitive is promoted on a node, and no ordering is known to end
    /// that. A one-way order does not, so the role can stay where a switchover is blocked.
    fn may_stay_promoted(&self, rsc: RscIdx, node: NodeIdx) -> bool {
        let instances = self[self.uber_parent(rsc)].children.iter();
        let mut peers = instances.filter_map(|it| self.find_in_instance(*it, &self[rsc].def.id));
        peers.any(|peer| {
            self[peer].role == Role::Promoted
                && self[peer].running_on.contains(&node)
                && !self.misses_promotion(peer)
        })
    }

    fn is_demoted(&self, rsc: RscIdx) -> bool {
        self.latest_action(rsc, &Task::Demote, None).is_some_and(|it| belongs_in_graph(self, it))
    }
}
