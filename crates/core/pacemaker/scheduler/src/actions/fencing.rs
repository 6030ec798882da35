//! Schedules the fencing and shutdown of nodes, and orders the actions of resources with them.

use pcmk_types::Task;
use sched_model::role::Requires;
use sched_model::{
    ActionFlags, ActionIdx, Cluster, NodeIdx, OrderingFlags, ResourceKind, RscFlags, RscIdx,
};

use crate::common::nodes::fencing_hold;
use crate::common::remote::is_out_of_reach;
use crate::common::resources::has_managed_resource;
use crate::constraints::{AddOrderings, Endpoint, Orderings};
use crate::detail_log::log_implicit_stop;
use crate::notifications::notify_after_fencing;

const LOG_FUNCTION: &str = "schedule_fencing_and_shutdowns";

/// Schedules the fencing of unclean nodes and the shutdown of the nodes that have requested it.
pub(crate) fn schedule_fencing_and_shutdowns(cluster: &mut Cluster, orderings: &mut Orderings) {
    FencingScheduler { cluster, orderings }.schedule_all();
}

struct FencingScheduler<'a> {
    cluster: &'a mut Cluster,
    orderings: &'a mut Orderings,
}

impl AddOrderings for FencingScheduler<'_> {
    fn add_order(&mut self, first: Endpoint, then: Endpoint, relation: OrderingFlags) {
        self.orderings.add(self.cluster, first, then, relation);
    }
}

/// [SCHED-107] The stops that end a guest. After a failed migration, it may be on either node.
fn container_stops(cluster: &Cluster, container: RscIdx) -> Vec<ActionIdx> {
    if cluster.verdict.is_planned {
        let all = cluster[container].actions.iter().copied();
        let stops = all.filter(|idx| cluster.actions[*idx].task == Task::Stop);
        // The guest has left the source of a migration that has succeeded. One that has failed
        // counts as dangling too if its target was fenced, but the source is still active then.
        let has_left = |idx: ActionIdx| {
            let stop = &cluster.actions[idx];
            stop.is(ActionFlags::MIGRATION_ABORT)
                && stop.node.is_none_or(|node| !cluster[container].running_on.contains(&node))
        };
        stops.filter(|idx| !has_left(*idx)).collect()
    } else {
        Vec::from_iter(cluster.latest_action(container, &Task::Stop, None))
    }
}

impl FencingScheduler<'_> {
    fn schedule_all(&mut self) {
        let have_managed = has_managed_resource(self.cluster);
        let mut dc_down: Option<ActionIdx> = None;
        let (mut fencings, mut shutdowns) = (Vec::new(), Vec::new());
        if !have_managed {
            let text = "No fencing will be done until there are resources to manage";
            self.cluster.reports.notice(LOG_FUNCTION, text);
        }
        let mut integrity_lost = false;
        for node in self.cluster.node_order.clone() {
            if fencing_hold(self.cluster, node).is_some() {
                continue;
            }
            if self.cluster.is_guest(node) {
                if self.cluster[node].remote_requires_reset
                    && have_managed
                    && self.cluster.can_fence(node)
                {
                    self.fence_guest(node);
                }
                continue;
            }
            let is_dc = self.cluster[node].is_dc;
            if have_managed && self.cluster[node].unclean && self.cluster.can_fence(node) {
                let fencing =
                    self.cluster.fence_op(node, None, false, Some("node is unclean"), false);
                let text = format!("Scheduling node {} for fencing", self.cluster[node].name);
                self.cluster.reports.warning("schedule_fencing", text);
                self.order_around_fencing(fencing, node);
                if is_dc {
                    dc_down = Some(fencing);
                } else {
                    let last = fencings.last().copied();
                    if let Some(last) = last.filter(|_| !self.cluster.options.concurrent_fencing) {
                        self.cluster.actions.order(last, fencing, OrderingFlags::ORDERED);
                    }
                    fencings.push(fencing);
                }
                continue;
            }
            if !self.cluster[node].is_remote()
                && self.cluster[node].online
                && self.cluster[node].shutdown
            {
                let down = self.schedule_shutdown(node);
                if is_dc {
                    dc_down = Some(down);
                } else {
                    shutdowns.push(down);
                }
            }
            if self.cluster[node].unclean {
                integrity_lost = true;
                let text =
                    format!("Node {} is unclean but cannot be fenced", self.cluster[node].name);
                self.cluster.reports.config_warning(LOG_FUNCTION, text);
            }
        }
        if integrity_lost {
            self.report_unfenceable_nodes();
        }
        if let Some(dc_down) = dc_down {
            self.order_dc_last(dc_down, &shutdowns, &fencings);
        }
    }

    /// Orders the shutdown or fencing of the DC last, because the DC executes the transition. Both
    /// wait for the fencing of other nodes, and its shutdown also waits for their shutdowns.
    fn order_dc_last(
        &mut self,
        dc_down: ActionIdx,
        shutdowns: &[ActionIdx],
        fencings: &[ActionIdx],
    ) {
        if self.cluster.actions[dc_down].task == Task::DoShutdown {
            self.order_after_each(dc_down, shutdowns);
        }
        if self.cluster.options.concurrent_fencing {
            self.order_after_each(dc_down, fencings);
        } else if let Some(last) = fencings.last() {
            self.cluster.actions.order(*last, dc_down, OrderingFlags::ORDERED);
        }
    }

    fn report_unfenceable_nodes(&self) {
        if !self.cluster.options.fencing_enabled {
            let text = "Resource functionality and data integrity cannot be guaranteed (configure, \
                        enable, and test fencing to correct this)";
            self.cluster.reports.config_warning(LOG_FUNCTION, text);
        } else if !self.cluster.quorate {
            let text = "Unclean nodes will not be fenced until quorum is attained or \
                        no-quorum-policy is set to ignore";
            self.cluster.reports.notice(LOG_FUNCTION, text);
        }
    }

    fn order_after_each(&mut self, after: ActionIdx, list: &[ActionIdx]) {
        for before in list.iter().rev() {
            self.cluster.actions.order(*before, after, OrderingFlags::ORDERED);
        }
    }

    /// Creates a node's shutdown action, which waits for the stops on that node.
    fn schedule_shutdown(&mut self, node: NodeIdx) -> ActionIdx {
        let key = format!("do_shutdown-{}", self.cluster[node].name);
        let down = self.cluster.cluster_action(&key, Task::DoShutdown, Some(node), false);
        for idx in self.cluster.actions.latest_first() {
            let action = &self.cluster.actions[idx];
            let Some(rsc) = action.rsc else { continue };
            if action.node != Some(node)
                || action.task != Task::Stop
                || self.cluster[rsc].is(RscFlags::MAINTENANCE)
                || self.cluster[node].maintenance
                || !self.cluster[rsc].flags.intersects(RscFlags::MANAGED | RscFlags::BLOCKED)
            {
                continue;
            }
            self.cluster.actions[idx].flags.remove(ActionFlags::OPTIONAL);
            let relation = OrderingFlags::ORDERED | OrderingFlags::UNRUNNABLE_FIRST_BLOCKS;
            self.add_order(Endpoint::of_action(idx), Endpoint::of_action(down), relation);
        }
        self.cluster.actions[down].set_meta("op_no_wait", "true");
        down
    }

    /// Schedules the fencing of a guest node. A guest is fenced by stopping its container, so the
    /// fencing is only a pseudo-action.
    fn fence_guest(&mut self, node: NodeIdx) {
        let container = self.cluster.guest_container(node);
        let current = self.cluster.current_guest_container(node);
        let stops = current.map_or(Vec::new(), |rsc| container_stops(self.cluster, rsc));
        let restarts = container
            .is_some_and(|rsc| self.cluster.latest_action(rsc, &Task::Start, None).is_some());
        let op = if restarts { "reboot" } else { "off" };
        let fencing = self.cluster.fence_op(node, Some(op), false, Some("guest is unclean"), false);
        self.cluster.actions[fencing].flags.insert(ActionFlags::PSEUDO | ActionFlags::RUNNABLE);
        let implies = OrderingFlags::UNRUNNABLE_FIRST_BLOCKS | OrderingFlags::FIRST_IMPLIES_THEN;
        for stop in stops.iter().copied() {
            // If the container's stop is implied by the fencing of its host, wait for that instead.
            let host = self.cluster.actions[stop]
                .node
                .filter(|_| self.cluster.actions[stop].is(ActionFlags::PSEUDO));
            let first = match host {
                Some(host) => self.cluster.fence_op(host, None, false, None, false),
                None => stop,
            };
            self.cluster.actions.order(first, fencing, implies);
        }
        if let Some(connection) = self.cluster[node].connection.filter(|_| stops.is_empty())
            && let Some(stop) = self.cluster.latest_action(connection, &Task::Stop, None)
        {
            self.cluster.actions.order(stop, fencing, OrderingFlags::ORDERED);
        }
        self.order_around_fencing(fencing, node);
    }

    /// Orders the actions of all resources with the fencing of `target`.
    fn order_around_fencing(&mut self, fencing: ActionIdx, target: NodeIdx) {
        for rsc in self.cluster.top_level.clone() {
            self.order_resource_around_fencing(rsc, fencing, target);
        }
    }

    fn order_resource_around_fencing(&mut self, rsc: RscIdx, fencing: ActionIdx, target: NodeIdx) {
        if !self.cluster[rsc].children.is_empty() {
            for child in self.cluster[rsc].children.clone() {
                self.order_resource_around_fencing(child, fencing, target);
            }
        } else if self.cluster[rsc].is(RscFlags::MANAGED) {
            self.order_starts_after(rsc, fencing, target);
            self.order_stops_after(rsc, fencing, target);
        }
    }

    /// Whether the resource has been probed on a node. One probe covers all instances of an
    /// anonymous clone.
    fn is_known_on(&self, rsc: RscIdx, node: NodeIdx) -> bool {
        let resource = &self.cluster[rsc];
        let by_clone = || {
            resource.parent.is_some_and(|parent| {
                self.cluster.is_anonymous_clone(parent)
                    && self.cluster[parent].known_on.contains(node)
            })
        };
        resource.known_on.contains(node)
            || (resource.kind() == ResourceKind::Primitive && by_clone())
    }

    /// Orders a resource's actions after `fencing` if they require fencing. With `requires=quorum`,
    /// a start waits only if the resource's state on the target is unknown.
    fn order_starts_after(&mut self, rsc: RscIdx, fencing: ActionIdx, target: NodeIdx) {
        // [SCHED-118] No connection can have run on a guest, whose fencing may wait for it.
        let is_other_connection = self.cluster.verdict.is_planned
            && self.cluster[rsc].is_remote_connection
            && self.cluster.is_guest(target)
            && self.cluster[target].connection != Some(rsc);
        if is_other_connection
            || is_out_of_reach(self.cluster, self.cluster.uber_parent(rsc), target)
        {
            return;
        }
        for idx in self.cluster[rsc].actions.iter().rev().copied().collect::<Vec<_>>() {
            let relation = match self.cluster.actions[idx].needs {
                Requires::Nothing => continue,
                Requires::Fencing => OrderingFlags::ORDERED,
                Requires::Quorum => {
                    let waits = self.cluster.actions[idx].task == Task::Start
                        && self.cluster[rsc].allowed.contains(target)
                        && !self.is_known_on(rsc, target);
                    if !waits {
                        continue;
                    }
                    // [SCHED-104] Blocking the start of a resource that stays would stop it.
                    let stays = self.cluster.verdict.is_planned
                        && self.cluster.actions[idx].is(ActionFlags::OPTIONAL)
                        && !self.cluster[rsc].running_on.is_empty();
                    match stays {
                        true => OrderingFlags::ORDERED,
                        false => OrderingFlags::ORDERED | OrderingFlags::UNRUNNABLE_FIRST_BLOCKS,
                    }
                }
            };
            self.cluster.actions.order(fencing, idx, relation);
        }
    }

    /// [SCHED-99] Whether a resource that does not require fencing is known to keep running on the
    /// target, because that node is not lost. The fencing may need a device or a connection to move.
    fn keeps_running_until_fenced(&self, rsc: RscIdx, target: NodeIdx) -> bool {
        let resource = &self.cluster[rsc];
        self.cluster.verdict.is_planned
            && self.cluster[target].online
            && !resource.is(RscFlags::FENCE_DEVICE)
            && !resource.is_remote_connection
    }

    /// Turns the stops and demotions on the target into pseudo-actions, because fencing implies
    /// them.
    fn order_stops_after(&mut self, rsc: RscIdx, fencing: ActionIdx, target: NodeIdx) {
        let implied = self.cluster[rsc].is(RscFlags::NEEDS_FENCING)
            || self.cluster.is_guest(target)
            || self.keeps_running_until_fenced(rsc, target);
        let stops = self.cluster.actions_for(rsc, &Task::Stop, Some(target));
        let top = self.cluster.uber_parent(rsc);
        let of_parent = if !stops.is_empty() && implied {
            self.cluster.latest_action(top, &Task::Stop, None)
        } else {
            None
        };
        let by_fencing = ActionFlags::PSEUDO | ActionFlags::RUNNABLE;
        for stop in stops {
            self.cluster.actions[stop].flags.insert(by_fencing);
            log_implicit_stop(self.cluster, rsc, target, implied);
            if implied {
                if !self.cluster.is_bundled(rsc) {
                    self.cluster.actions.order(fencing, stop, OrderingFlags::GUEST_ALLOWED);
                }
                if let Some(of_parent) = of_parent {
                    self.cluster.actions.order(fencing, of_parent, OrderingFlags::GUEST_ALLOWED);
                }
            }
            if self.cluster[rsc].is(RscFlags::NOTIFY) {
                notify_after_fencing(self.cluster, stop, rsc, fencing);
            }
        }
        for demote in self.cluster.actions_for(rsc, &Task::Demote, Some(target)) {
            let node = self.cluster.actions[demote].node;
            let gone =
                node.is_some_and(|node| !self.cluster[node].online || self.cluster[node].unclean);
            if !gone && !self.cluster[rsc].is(RscFlags::FAILED) {
                continue;
            }
            self.cluster.actions[demote].flags.insert(by_fencing);
            if !self.cluster.is_bundled(rsc) && implied {
                let relation = OrderingFlags::GUEST_ALLOWED | OrderingFlags::ORDERED;
                self.cluster.actions.order(fencing, demote, relation);
            }
        }
    }
}
