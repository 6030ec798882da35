//! What counts before anything is placed: locks, locations, stickiness, failures.

use pcmk_types::Task;
use pcmk_types::number::integer;
use pcmk_types::score::{INFINITY, add_scores};
use sched_model::failcount::Counting;
use sched_model::options::Placement;
use sched_model::role::Discovery;
use sched_model::{NodeIdx, RscFlags, RscIdx};

use crate::causes;
use crate::plan::Plan;

impl Plan {
    /// Applies all that is known beforehand.
    pub(crate) fn apply_criteria(&mut self) {
        if self.options.shutdown_lock {
            for rsc in self.top.clone() {
                self.lock_for_shutdown(rsc);
            }
        }
        for location in (0..self.locations.len()).rev() {
            self.apply_location(self.locations[location].rsc, location);
        }
        for rsc in self.top.clone() {
            self.apply_stickiness(rsc);
        }
        for node in self.node_order.clone() {
            let has_failures = self.has_failures(node);
            for rsc in self.top.clone() {
                if has_failures {
                    self.ban_after_failures(rsc, node);
                }
                self.apply_exclusive_discovery(rsc, node);
            }
        }
    }

    fn apply_stickiness(&mut self, rsc: RscIdx) {
        if !self[rsc].children.is_empty() {
            for child in self[rsc].children.clone() {
                self.apply_stickiness(child);
            }
            return;
        }
        let resource = &self[rsc];
        let stickiness = resource.stickiness;
        let [node] = resource.running_on[..] else { return };
        if !resource.is(RscFlags::MANAGED)
            || stickiness < 1
            || (!self.options.symmetric && !resource.allowed.has(node))
        {
            return;
        }
        self.because(|cluster| causes::stickiness(cluster, rsc, stickiness));
        self.add_score(rsc, node, stickiness);
    }

    fn ban_after_failures(&mut self, rsc: RscIdx, node: NodeIdx) {
        if !self[rsc].children.is_empty() {
            for child in self[rsc].children.clone() {
                self.ban_after_failures(child, node);
            }
            return;
        }
        if self.actions_on(rsc, &Task::ClearFailcount, node).is_empty()
            && let Some(banned) = self.threshold_reached(rsc, node)
        {
            self.because(|cluster| causes::failures(cluster, rsc, node));
            self.add_score(banned, node, -INFINITY);
        }
    }

    /// What has failed too often on a node, if it has.
    pub(crate) fn threshold_reached(&mut self, rsc: RscIdx, node: NodeIdx) -> Option<RscIdx> {
        let threshold = self[rsc].migration_threshold;
        if threshold == 0 || self[rsc].is(RscFlags::IGNORE_FAILURE) {
            return None;
        }
        let counting = Counting { effective: true, fillers: true };
        let failures = self.failures(node, rsc, counting, None).count;
        if failures > 0 {
            self.log_fail_count(rsc, node, failures);
        }
        if failures <= 0 || threshold > failures {
            return None;
        }
        let banned = if self[rsc].is(RscFlags::UNIQUE) { rsc } else { self.uber_parent(rsc) };
        let text = format!(
            "{} cannot run on {} due to reaching migration threshold (clean up resource to allow \
             again) | failures={failures} migration-threshold={threshold}",
            self[banned].id, self[node].name
        );
        self.reports.warning("pcmk__threshold_reached", text);
        Some(banned)
    }

    fn apply_exclusive_discovery(&mut self, rsc: RscIdx, node: NodeIdx) {
        let top = self.uber_parent(rsc);
        if !self[rsc].exclusive_discovery && !self[top].exclusive_discovery {
            return;
        }
        for child in self[rsc].children.clone() {
            self.apply_exclusive_discovery(child, node);
        }
        if let Some(entry) = self[rsc].allowed.get_mut(node)
            && entry.discovery != Discovery::Exclusive
        {
            entry.score = -INFINITY;
        }
        if self.reasons.is_some() {
            let cause = self.exclusive_cause(rsc);
            self.because(|_| cause);
            self.settle(rsc);
        }
    }

    /// Applies a location to a resource alone.
    pub(crate) fn apply_own_location(&mut self, rsc: RscIdx, location: usize) {
        let nodes = self.locations[location].nodes.clone();
        self.apply_location_nodes(rsc, location, &nodes);
    }

    /// Applies a location with other scores.
    pub(crate) fn apply_location_nodes(
        &mut self,
        rsc: RscIdx,
        location: usize,
        nodes: &[(NodeIdx, i32)],
    ) {
        let (role, discovery) = (self.locations[location].role, self.locations[location].discovery);
        if role > sched_model::Role::Unknown && role != self[rsc].next_role {
            return;
        }
        let cause = self.reasons.is_some().then(|| {
            let mut cause = self.location_cause(location);
            // Only the later members of a group get other scores than the configured ones.
            if nodes != self.locations[location].nodes.as_slice() {
                cause.text.push_str(", whose score goes to the first member of the group");
            }
            cause
        });
        self.because(|_| cause.unwrap_or_default());
        for (node, score) in nodes.iter().copied() {
            let of_node = self[node].discovery;
            let resource = &mut self[rsc];
            match resource.allowed.get_mut(node) {
                Some(entry) => {
                    entry.score = add_scores(entry.score, score);
                    self.entered(rsc, node, score);
                }
                None => {
                    let entry = sched_model::node_table::Entry::scored(score, of_node);
                    resource.allowed.insert(node, entry);
                    self.settle(rsc);
                }
            }
            let resource = &mut self[rsc];
            if let Some(entry) = resource.allowed.get_mut(node)
                && entry.discovery < discovery
            {
                entry.discovery = discovery;
                resource.exclusive_discovery |= discovery == Discovery::Exclusive;
            }
        }
    }

    pub(crate) fn lock_nothing(&mut self, _rsc: RscIdx) {}

    pub(crate) fn lock_group(&mut self, rsc: RscIdx) {
        for member in self[rsc].children.clone() {
            self.lock_for_shutdown(member);
        }
    }

    pub(crate) fn lock_primitive(&mut self, rsc: RscIdx) {
        if self[rsc].is(RscFlags::FENCE_DEVICE) || self[rsc].is_remote_node {
            return;
        }
        if let Some(lock) = self[rsc].lock_node {
            if !self[rsc].running_on.is_empty() {
                // It was started elsewhere: the lock is over.
                self.clear_history(rsc, lock);
                self[rsc].lock_node = None;
                self[rsc].lock_time = 0;
            }
        } else if let [node] = self[rsc].running_on[..]
            && self[node].shutdown
            && !self[node].unclean
        {
            self[rsc].lock_node = Some(node);
            let since = self.own_attr(node, "shutdown").and_then(integer);
            self[rsc].lock_time = since.filter(|since| *since != 0).unwrap_or(self.now);
        }
        let Some(lock) = self[rsc].lock_node else { return };
        self.log_shutdown_lock(rsc, lock);
        let limit = self.options.shutdown_lock_limit;
        if limit > 0 {
            let until = self[rsc].lock_time.saturating_add(limit).saturating_add(1);
            self.recheck_at(until);
        }
        for node in self.node_order.clone() {
            if node != lock {
                self.because(|cluster| causes::lock(cluster, rsc, lock));
                self.add_score(rsc, node, -INFINITY);
            }
        }
    }

    /// Places all resources: connections to remote nodes first.
    pub(crate) fn assign_all(&mut self) {
        if self.options.placement != Placement::Default {
            self.sort_resources();
        }
        self.tell_capacities("Original");
        if self.have_remote_nodes {
            for rsc in self.top.clone() {
                if self[rsc].is_remote_node {
                    let target = self[rsc].partial_target;
                    self.assign(rsc, target, true);
                }
            }
        }
        let mut in_order = self.top.clone();
        in_order.sort_by_key(|rsc| self.deferred.contains(rsc));
        for rsc in in_order {
            if !self[rsc].is_remote_node {
                self.assign(rsc, None, true);
            }
        }
        self.tell_capacities("Remaining");
    }
}
