//! Probes come before what depends on what they find.

use pcmk_types::Task;
use pcmk_types::boolean::is_true;
use sched_model::{ActionFlags, ActionIdx, Kind, Relation, Role, RscIdx};

use crate::plan::{End, Order, Plan};

impl Plan {
    pub(super) fn order_probes(&mut self, orders: &[Order]) {
        let restarts = self.actions_that_lead_to_restarts();
        for rsc in self.top.clone() {
            self.order_probes_before_starts(rsc, &restarts);
        }
        for order in orders {
            self.order_probes_before_stops(order);
        }
    }

    /// For each action, whether [`Plan::order_before_restart`] can find anything from there.
    /// Without this, each probe of a long chain would walk the rest of it in vain.
    fn actions_that_lead_to_restarts(&mut self) -> Vec<bool> {
        let mut leads = vec![false; self.actions.len()];
        let all = self.actions.latest_first();
        let mut open: Vec<_> = all.filter(|at| !self.inverse_actions(*at).is_empty()).collect();
        while let Some(action) = open.pop() {
            if !std::mem::replace(&mut leads[action.at()], true) {
                open.extend(self.actions[action].before.iter().map(|edge| edge.action));
            }
        }
        leads
    }

    /// The stops that precede a primitive's start, or the demotions that precede its promotion.
    fn inverse_actions(&mut self, action: ActionIdx) -> Vec<ActionIdx> {
        let rsc = self.actions[action].rsc.filter(|rsc| self[*rsc].kind() == Kind::Primitive);
        let mut found = match (rsc, &self.actions[action].task) {
            (Some(rsc), Task::Start) => self.actions_for(rsc, &Task::Stop, None),
            (Some(rsc), Task::Promote) => self.actions_for(rsc, &Task::Demote, None),
            _ => Vec::new(),
        };
        found.retain(|inverse| !self.actions[*inverse].is(ActionFlags::PSEUDO));
        found
    }

    fn order_probes_before_starts(&mut self, rsc: RscIdx, restarts: &[bool]) {
        if self[rsc].kind() != Kind::Primitive {
            for child in self[rsc].children.clone() {
                self.order_probes_before_starts(child, restarts);
            }
            return;
        }
        for probe in self.actions_for(rsc, &Task::Monitor, None) {
            let precedes_stops = !self.awaits_unfencing(probe);
            for at in (0..self.actions[probe].after.len()).rev() {
                let after = self.actions[probe].after[at];
                self.order_before_instances(probe, after.action, after.how);
                if !precedes_stops || !restarts[after.action.at()] {
                    continue;
                }
                let mut passed = Vec::new();
                self.order_before_restart(probe, after.action, &mut passed);
                for action in passed {
                    self.actions[action].flags.clear(ActionFlags::DETECT_LOOP);
                }
            }
        }
    }

    /// A probe that cannot be run blocks the starts of its clone's instances.
    fn order_before_instances(&mut self, probe: ActionIdx, after: ActionIdx, how: Relation) {
        let (Some(clone), Some(own)) = (self.actions[after].rsc, self.actions[probe].rsc) else {
            return;
        };
        if self[clone].kind() <= Kind::Group
            || self.actions[probe].is(ActionFlags::RUNNABLE)
            || how.has(Relation::UNRUNNABLE_FIRST_BLOCKS)
            || self.uber_parent(own) != clone
            || self.actions[after].task != Task::Start
        {
            return;
        }
        for at in (0..self.actions[after].after.len()).rev() {
            let then = self.actions[after].after[at].action;
            let Some(rsc) = self.actions[then].rsc else { continue };
            if self[rsc].running_on.is_empty()
                && self.uber_parent(rsc) == clone
                && self.actions[then].task == Task::Start
            {
                let how = Relation::ORDERED | Relation::UNRUNNABLE_FIRST_BLOCKS;
                self.actions.order(probe, then, how);
            }
        }
    }

    /// What is restarted because of what a probe finds is stopped after the probe.
    fn order_before_restart(
        &mut self,
        probe: ActionIdx,
        after: ActionIdx,
        passed: &mut Vec<ActionIdx>,
    ) {
        let Some(probed) = self.actions[probe].rsc else { return };
        if self[probed].kind() != Kind::Primitive
            || self.actions[probe].task != Task::Monitor
            || self.actions[after].is(ActionFlags::DETECT_LOOP)
        {
            return;
        }
        self.actions[after].flags.set(ActionFlags::DETECT_LOOP);
        passed.push(after);
        let rsc = self.actions[after].rsc;
        if rsc != Some(probed) {
            for then in self.inverse_actions(after) {
                self.actions.order(probe, then, Relation::ORDERED);
            }
        }
        let mut interleaved = None;
        if let Some(rsc) = rsc
            && self.has_instances(rsc)
            && is_true(self[rsc].meta("interleave"))
        {
            interleaved = Some(self.compatible_instance(probed, rsc, Role::Unknown, false));
        }
        for at in (0..self.actions[after].after.len()).rev() {
            let next = self.actions[after].after[at];
            let implies = next.how.has(Relation::FIRST_IMPLIES_THEN);
            if implies || self.is_own_part(probed, rsc, next.action, interleaved) {
                self.order_before_restart(probe, next.action, passed);
            }
        }
    }

    /// Whether an action is one of the parts of what another is about as a whole.
    fn is_own_part(
        &self,
        probed: RscIdx,
        whole: Option<RscIdx>,
        part: ActionIdx,
        interleaved: Option<Option<RscIdx>>,
    ) -> bool {
        let (Some(whole), Some(part)) = (whole, self.actions[part].rsc) else { return false };
        if self[whole].kind() < Kind::Group
            || self[probed].parent == Some(whole)
            || self[part].kind() > Kind::Group
            || self[part].parent != Some(whole)
        {
            return false;
        }
        match interleaved {
            Some(paired) => paired == Some(part),
            None => true,
        }
    }

    /// What comes after a stop comes after the probes of what is stopped.
    fn order_probes_before_stops(&mut self, order: &Order) {
        let (Some(first_rsc), then_rsc) = (order.first.rsc, order.then.rsc) else { return };
        if order.how.is_none() || Some(first_rsc) == then_rsc {
            return;
        }
        let stops = |end: &End| end.task == Some(Task::Stop);
        if order.then.task.is_none() || !stops(&order.first) {
            return;
        }
        let in_it = then_rsc.is_some() && self[first_rsc].container == then_rsc;
        if in_it && stops(&order.then) {
            return;
        }
        let mut how = Relation::ORDERED;
        for kept in [Relation::IF_FIRST_UNMIGRATABLE, Relation::IF_ON_SAME_NODE] {
            if order.how.has(kept) {
                how.set(kept);
            }
        }
        if order.how == Relation::IF_REQUIRED_ON_SAME_NODE
            || order.how == Relation::IF_ON_SAME_NODE_OR_TARGET
        {
            how = order.how;
        }
        let mut probes = self.actions_for(first_rsc, &Task::Monitor, None);
        probes.retain(|probe| !self.awaits_unfencing(*probe));
        if probes.is_empty() {
            return;
        }
        let thens = match (order.then.action, then_rsc, order.then.task.as_ref()) {
            (Some(then), ..) => vec![then],
            (None, Some(rsc), Some(task)) => self.actions_for(rsc, task, None),
            _ => Vec::new(),
        };
        for probe in probes {
            for then in thens.iter().copied() {
                if self.waits_for_probe(probe, then) {
                    self.actions.order(probe, then, how);
                }
            }
        }
    }

    /// [SCHED-55] No stop waits for such a probe, because the unfencing may fail for ever.
    fn awaits_unfencing(&self, probe: ActionIdx) -> bool {
        let mut inputs = self.actions[probe].before.iter().map(|edge| &self.actions[edge.action]);
        self.verdict.is_planned
            && inputs.any(|input| {
                input.task == Task::Stonith
                    && input.meta("stonith_action") == Some("on")
                    && !input.is(ActionFlags::OPTIONAL)
            })
    }

    fn waits_for_probe(&self, probe: ActionIdx, then: ActionIdx) -> bool {
        let (probe, then) = (&self.actions[probe], &self.actions[then]);
        let same = probe.node.is_some() && probe.node == then.node;
        match then.task {
            Task::Stonith if same => {
                !then.meta("stonith_action").is_some_and(|op| op.eq_ignore_ascii_case("on"))
            }
            Task::DoShutdown => probe.node.is_none() || then.node.is_none() || same,
            _ => true,
        }
    }
}
