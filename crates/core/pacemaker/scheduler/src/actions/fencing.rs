//! Fencing and shutdown of nodes.

use pcmk_types::Task;
use sched_model::role::Requires;
use sched_model::{ActionFlags, ActionIdx, Kind, NodeIdx, Relation, RscFlags, RscIdx};

use crate::plan::{End, Plan};

const PLACE: &str = "schedule_fencing_and_shutdowns";

impl Plan {
    /// Fences what must be fenced and shuts down what is to leave.
    pub(crate) fn schedule_fencing_and_shutdowns(&mut self) {
        let have_managed = self.top.iter().any(|rsc| self.any_has(*rsc, RscFlags::MANAGED));
        let mut dc_down: Option<ActionIdx> = None;
        let (mut fencings, mut shutdowns) = (Vec::new(), Vec::new());
        if !have_managed {
            let text = "No fencing will be done until there are resources to manage";
            self.reports.notice(PLACE, text);
        }
        let mut integrity_lost = false;
        for node in self.node_order.clone() {
            if self.fencing_hold(node).is_some() {
                continue;
            }
            if self.is_guest(node) {
                if self[node].remote_requires_reset && have_managed && self.can_fence(node) {
                    self.fence_guest(node);
                }
                continue;
            }
            let is_dc = self[node].is_dc;
            if have_managed && self[node].unclean && self.can_fence(node) {
                let fencing = self.fence_op(node, None, false, Some("node is unclean"), false);
                let text = format!("Scheduling node {} for fencing", self[node].name);
                self.reports.warning("schedule_fencing", text);
                self.order_around_fencing(fencing, node);
                if is_dc {
                    dc_down = Some(fencing);
                } else {
                    let last = fencings.last().copied();
                    if let Some(last) = last.filter(|_| !self.options.concurrent_fencing) {
                        self.actions.order(last, fencing, Relation::ORDERED);
                    }
                    fencings.push(fencing);
                }
                continue;
            }
            if !self[node].is_remote() && self[node].online && self[node].shutdown {
                let down = self.shut_down(node);
                if is_dc {
                    dc_down = Some(down);
                } else {
                    shutdowns.push(down);
                }
            }
            if self[node].unclean {
                integrity_lost = true;
                let text = format!("Node {} is unclean but cannot be fenced", self[node].name);
                self.reports.config_warning(PLACE, text);
            }
        }
        if integrity_lost {
            self.tell_of_integrity();
        }
        let Some(dc_down) = dc_down else { return };
        if self.actions[dc_down].task == Task::DoShutdown {
            self.order_after_each(dc_down, &shutdowns);
        }
        if self.options.concurrent_fencing {
            self.order_after_each(dc_down, &fencings);
        } else if let Some(last) = fencings.last() {
            self.actions.order(*last, dc_down, Relation::ORDERED);
        }
    }

    fn tell_of_integrity(&self) {
        if !self.options.fencing {
            let text = "Resource functionality and data integrity cannot be guaranteed (configure, \
                        enable, and test fencing to correct this)";
            self.reports.config_warning(PLACE, text);
        } else if !self.quorate {
            let text = "Unclean nodes will not be fenced until quorum is attained or \
                        no-quorum-policy is set to ignore";
            self.reports.notice(PLACE, text);
        }
    }

    fn order_after_each(&mut self, after: ActionIdx, list: &[ActionIdx]) {
        for before in list.iter().rev() {
            self.actions.order(*before, after, Relation::ORDERED);
        }
    }

    fn shut_down(&mut self, node: NodeIdx) -> ActionIdx {
        let key = format!("do_shutdown-{}", self[node].name);
        let down = self.cluster_action(&key, Task::DoShutdown, Some(node), false);
        for at in self.actions.latest_first() {
            let action = &self.actions[at];
            let Some(rsc) = action.rsc else { continue };
            if action.node != Some(node)
                || action.task != Task::Stop
                || self[rsc].is(RscFlags::MAINTENANCE)
                || self[node].maintenance
                || !self[rsc].flags.any(RscFlags::MANAGED | RscFlags::BLOCKED)
            {
                continue;
            }
            self.actions[at].flags.clear(ActionFlags::OPTIONAL);
            let how = Relation::ORDERED | Relation::UNRUNNABLE_FIRST_BLOCKS;
            self.add_order(End::of(at), End::of(down), how);
        }
        self.actions[down].set_meta("op_no_wait", "true");
        down
    }

    fn fence_guest(&mut self, node: NodeIdx) {
        let container = self.guest_container(node);
        let stop = container.and_then(|rsc| self.latest_action(rsc, &Task::Stop, None));
        let restarts =
            container.is_some_and(|rsc| self.latest_action(rsc, &Task::Start, None).is_some());
        let op = if restarts { "reboot" } else { "off" };
        let fencing = self.fence_op(node, Some(op), false, Some("guest is unclean"), false);
        self.actions[fencing].flags.set(ActionFlags::PSEUDO | ActionFlags::RUNNABLE);
        let implies = Relation::UNRUNNABLE_FIRST_BLOCKS | Relation::FIRST_IMPLIES_THEN;
        if let Some(stop) = stop {
            let host =
                self.actions[stop].node.filter(|_| self.actions[stop].is(ActionFlags::PSEUDO));
            let first = match host {
                Some(host) => self.fence_op(host, None, false, None, false),
                None => stop,
            };
            self.actions.order(first, fencing, implies);
        } else if let Some(connection) = self[node].connection
            && let Some(stop) = self.latest_action(connection, &Task::Stop, None)
        {
            self.actions.order(stop, fencing, Relation::ORDERED);
        }
        self.order_around_fencing(fencing, node);
    }

    /// Orders what resources do around the fencing of a node.
    fn order_around_fencing(&mut self, fencing: ActionIdx, target: NodeIdx) {
        for rsc in self.top.clone() {
            self.order_rsc_around(rsc, fencing, target);
        }
    }

    fn order_rsc_around(&mut self, rsc: RscIdx, fencing: ActionIdx, target: NodeIdx) {
        if !self[rsc].children.is_empty() {
            for child in self[rsc].children.clone() {
                self.order_rsc_around(child, fencing, target);
            }
        } else if self[rsc].is(RscFlags::MANAGED) {
            self.order_starts_after(rsc, fencing, target);
            self.order_stops_after(rsc, fencing, target);
        }
    }

    fn is_known_on(&self, rsc: RscIdx, node: NodeIdx) -> bool {
        let resource = &self[rsc];
        let by_clone = || {
            resource.parent.is_some_and(|parent| {
                self.is_anonymous_clone(parent) && self[parent].known_on.contains(node)
            })
        };
        resource.known_on.contains(node) || (resource.kind() == Kind::Primitive && by_clone())
    }

    fn order_starts_after(&mut self, rsc: RscIdx, fencing: ActionIdx, target: NodeIdx) {
        if self.is_out_of_reach(self.uber_parent(rsc), target) {
            return;
        }
        for at in self[rsc].actions.iter().rev().copied().collect::<Vec<_>>() {
            let how = match self.actions[at].needs {
                Requires::Nothing => continue,
                Requires::Fencing => Relation::ORDERED,
                Requires::Quorum => {
                    let waits = self.actions[at].task == Task::Start
                        && self[rsc].allowed.has(target)
                        && !self.is_known_on(rsc, target);
                    if !waits {
                        continue;
                    }
                    Relation::ORDERED | Relation::UNRUNNABLE_FIRST_BLOCKS
                }
            };
            self.actions.order(fencing, at, how);
        }
    }

    fn order_stops_after(&mut self, rsc: RscIdx, fencing: ActionIdx, target: NodeIdx) {
        let implied = self[rsc].is(RscFlags::NEEDS_FENCING) || self.is_guest(target);
        let stops = self.actions_for(rsc, &Task::Stop, Some(target));
        let top = self.uber_parent(rsc);
        let of_parent = if !stops.is_empty() && implied {
            self.latest_action(top, &Task::Stop, None)
        } else {
            None
        };
        let by_fencing = ActionFlags::PSEUDO | ActionFlags::RUNNABLE;
        for stop in stops {
            self.actions[stop].flags.set(by_fencing);
            self.log_implicit_stop(rsc, target, implied);
            if implied {
                if !self.is_bundled(rsc) {
                    self.actions.order(fencing, stop, Relation::GUEST_ALLOWED);
                }
                if let Some(of_parent) = of_parent {
                    self.actions.order(fencing, of_parent, Relation::GUEST_ALLOWED);
                }
            }
            if self[rsc].is(RscFlags::NOTIFY) {
                self.notify_after_fencing(stop, rsc, fencing);
            }
        }
        for demote in self.actions_for(rsc, &Task::Demote, Some(target)) {
            let node = self.actions[demote].node;
            let gone = node.is_some_and(|node| !self[node].online || self[node].unclean);
            if !gone && !self[rsc].is(RscFlags::FAILED) {
                continue;
            }
            self.actions[demote].flags.set(by_fencing);
            if !self.is_bundled(rsc) && implied {
                let how = Relation::GUEST_ALLOWED | Relation::ORDERED;
                self.actions.order(fencing, demote, how);
            }
        }
    }
}
