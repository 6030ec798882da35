//! Scores the allowed nodes of each resource by the criteria that do not depend on assignments:
//! shutdown locks, locations, stickiness, fail counts, exclusive discovery and failed unfencings.

pub(crate) mod location;
mod shutdown_lock;

use pcmk_types::Task;
use pcmk_types::score::{INFINITY, add_scores};
use sched_model::failcount::FailCountOptions;
use sched_model::role::Discovery;
use sched_model::{Cluster, NodeIdx, RscFlags, RscIdx};

use self::shutdown_lock::lock_for_shutdown;
use crate::causes;
use crate::causes::exclusive_cause;
use crate::common::remote::has_fatal_start_failure;
use crate::common::resources::primitives;
use crate::common::unfencing::is_locked_out;
use crate::constraints::Locations;
use crate::detail_log::log_fail_count;

/// Computes the scores of each resource's allowed nodes.
///
/// `locations` changes only in that the primitive in a bundle inherits the bundle's role locations.
pub(crate) fn apply_node_criteria(cluster: &mut Cluster, locations: &mut Locations) {
    NodeCriteria { cluster, locations }.apply_all();
}

struct NodeCriteria<'a> {
    cluster: &'a mut Cluster,
    locations: &'a mut Locations,
}

impl NodeCriteria<'_> {
    fn apply_all(&mut self) {
        if self.cluster.options.shutdown_lock {
            for rsc in self.cluster.top_level.clone() {
                lock_for_shutdown(self.cluster, rsc);
            }
        }
        for location in (0..self.locations.len()).rev() {
            self.apply_location(self.locations[location].rsc, location);
        }
        for rsc in self.cluster.top_level.clone() {
            self.apply_stickiness(rsc);
        }
        self.apply_pins();
        for node in self.cluster.node_order.clone() {
            let has_failures = self.cluster.has_failures(node)
                || self.cluster.failed_ops.iter().any(|it| it.node == self.cluster[node].name);
            for rsc in self.cluster.top_level.clone() {
                if has_failures {
                    self.ban_after_failures(rsc, node);
                }
                self.apply_exclusive_discovery(rsc, node);
            }
            if self.cluster.options.unfencing_enabled {
                self.ban_after_failed_unfencing(node);
            }
        }
    }

    /// [SCHED-96] Bans the resources that need a node's failed unfencing, and repeats that unfencing.
    fn ban_after_failed_unfencing(&mut self, node: NodeIdx) {
        let mut banned = primitives(self.cluster);
        banned.retain(|rsc| is_locked_out(self.cluster, *rsc, node));
        let Some(first) = banned.last() else { return };
        let reason = format!("required by {}", self.cluster[*first].id);
        self.cluster.trigger_unfencing(None, Some(node), &reason, None);
        self.cluster.set_cause(|cluster| causes::failed_unfencing(cluster, node));
        for rsc in banned {
            self.cluster.add_score(rsc, node, -INFINITY);
        }
    }

    /// Adds `resource-stickiness` to the node of each managed primitive that is active on exactly
    /// one.
    fn apply_stickiness(&mut self, rsc: RscIdx) {
        if !self.cluster[rsc].children.is_empty() {
            for child in self.cluster[rsc].children.clone() {
                self.apply_stickiness(child);
            }
            return;
        }
        let resource = &self.cluster[rsc];
        let stickiness = resource.stickiness;
        let [node] = resource.running_on[..] else { return };
        if !resource.is(RscFlags::MANAGED)
            || stickiness < 1
            || (!self.cluster.options.symmetric && !resource.allowed.contains(node))
        {
            return;
        }
        self.cluster.set_cause(|cluster| causes::stickiness(cluster, rsc, stickiness));
        self.cluster.add_score(rsc, node, stickiness);
    }

    /// [SCHED-139] Keeps the unmanaged primitives on their nodes, and saves the scores that they
    /// would have there if they were managed.
    fn apply_pins(&mut self) {
        for (rsc, node) in Vec::from_iter(self.cluster.pins.keys().copied()) {
            let resource = &self.cluster[rsc];
            let score = resource.allowed.get(node).map_or(0, |entry| entry.score);
            let stickiness = if resource.running_on == [node] { resource.stickiness } else { 0 };
            self.cluster.pins.insert((rsc, node), add_scores(score, stickiness.max(0)));
            self.cluster.pin(rsc, node);
        }
    }

    /// Bans a resource from a node where it has reached its threshold, unless its failures are
    /// being cleared.
    fn ban_after_failures(&mut self, rsc: RscIdx, node: NodeIdx) {
        if !self.cluster[rsc].children.is_empty() {
            for child in self.cluster[rsc].children.clone() {
                self.ban_after_failures(child, node);
            }
            return;
        }
        if !self.is_being_cleared(rsc, node)
            && let Some(banned) = threshold_reached(self.cluster, rsc, node)
        {
            self.cluster.set_cause(|cluster| causes::failures(cluster, rsc, node));
            self.cluster.add_score(banned, node, -INFINITY);
        }
    }

    /// [SCHED-114] The instances of an anonymous clone share their fail count, so the clearing for
    /// any of them counts.
    fn is_being_cleared(&self, rsc: RscIdx, node: NodeIdx) -> bool {
        let cluster = &*self.cluster;
        let clears = |rsc| !cluster.actions_on(rsc, &Task::ClearFailcount, node).is_empty();
        let clone = cluster.uber_parent(rsc);
        let mut peers = (cluster[clone].children.iter())
            .filter_map(|it| cluster.find_in_instance(*it, &cluster[rsc].def.id));
        clears(rsc)
            || cluster.verdict.is_planned
                && cluster.is_anonymous_clone(clone)
                && cluster.recorded_failures(node, rsc).count > 0
                && peers.any(clears)
    }

    /// A resource with `resource-discovery=exclusive` on some nodes is banned from all others.
    fn apply_exclusive_discovery(&mut self, rsc: RscIdx, node: NodeIdx) {
        let top = self.cluster.uber_parent(rsc);
        if !self.cluster[rsc].exclusive_discovery && !self.cluster[top].exclusive_discovery {
            return;
        }
        for child in self.cluster[rsc].children.clone() {
            self.apply_exclusive_discovery(child, node);
        }
        if let Some(entry) = self.cluster[rsc].allowed.get_mut(node)
            && entry.discovery != Discovery::Exclusive
        {
            entry.score = -INFINITY;
        }
        if self.cluster.reasons.is_some() {
            let cause = exclusive_cause(self.cluster, self.locations, rsc);
            self.cluster.set_cause(|_| cause);
            self.cluster.record_score_changes(rsc);
        }
    }
}

/// If `rsc` has reached its `migration-threshold` on a node, logs that and returns the resource to
/// ban. For an anonymous instance, that is the whole clone.
pub(crate) fn threshold_reached(
    cluster: &mut Cluster,
    rsc: RscIdx,
    node: NodeIdx,
) -> Option<RscIdx> {
    let threshold = cluster[rsc].migration_threshold;
    let is_planned = cluster.verdict.is_planned;
    if threshold == 0 || cluster[rsc].is(RscFlags::IGNORE_FAILURE) && !is_planned {
        return None;
    }
    let counting = FailCountOptions { effective: true, fillers: true };
    let mut recorded = cluster.fail_count(node, rsc, counting, None).count;
    if recorded > 0 && is_planned {
        recorded = cluster.failures_not_ignored(node, rsc).unwrap_or(recorded);
    }
    let failures = if has_fatal_start_failure(cluster, rsc, node) { INFINITY } else { recorded };
    if failures > 0 {
        log_fail_count(cluster, rsc, node, failures);
    }
    if failures <= 0 || threshold > failures {
        return None;
    }
    let banned = if cluster[rsc].is(RscFlags::UNIQUE) { rsc } else { cluster.uber_parent(rsc) };
    let text = format!(
        "{} cannot run on {} due to reaching migration threshold (clean up resource to allow \
         again) | failures={failures} migration-threshold={threshold}",
        cluster[banned].id, cluster[node].name
    );
    cluster.reports.warning("pcmk__threshold_reached", text);
    Some(banned)
}
