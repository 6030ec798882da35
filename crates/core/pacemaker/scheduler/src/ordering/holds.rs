//! Blocks the actions that the planner holds.

use cib_status::{Held, Hold, Selection};
use pcmk_types::Task;
use sched_model::reasons::Cause;
use sched_model::{ActionFlags, ActionIdx, NodeIdx, Role, RscFlags, RscIdx};

use crate::plan::Plan;

impl Plan {
    /// The resources with a held action, each with the hold.
    pub fn held(&self) -> impl Iterator<Item = (RscIdx, &Hold)> {
        let held = self
            .held_actions
            .iter()
            .filter(|(at, _)| !self.actions[**at].is(ActionFlags::RUNNABLE));
        held.filter_map(|(at, hold)| Some((self.actions[*at].rsc?, &self.verdict.holds[*hold])))
    }

    /// The hold that keeps this partition from fencing a node.
    pub fn fencing_hold(&self, node: NodeIdx) -> Option<&Hold> {
        let mut holds = self.verdict.holds.iter();
        holds.find(|hold| hold.held == Held::Fencing && *hold.node == *self[node].name)
    }

    pub(crate) fn hold_cause(&self, at: ActionIdx) -> Option<Cause> {
        Some(self.cause_of(&self.verdict.holds[*self.held_actions.get(&at)?]))
    }

    /// [REM-28] Why a stopped connection, which the configuration would start, gets no node.
    pub(crate) fn connection_hold(&self, rsc: RscIdx) -> Option<Cause> {
        let resource = &self[rsc];
        let is_wanted = resource.running_on.is_empty() && resource.next_role != Role::Stopped;
        let mut holds = self.verdict.holds.iter().filter(|_| is_wanted);
        let hold = holds.find(|hold| hold.covers(&Held::Connection.task(), &resource.id))?;
        Some(self.cause_of(hold))
    }

    fn cause_of(&self, hold: &Hold) -> Cause {
        let cause = Cause::new("hold", &*hold.reason).with_remedy(&*hold.remedy);
        match self.node_named(&hold.node) {
            Some(node) => cause.at(self, node),
            None => cause,
        }
    }

    pub(super) fn apply_holds(&mut self) {
        for (index, hold) in self.verdict.holds.clone().iter().enumerate() {
            let needed = self.needed_to_connect(&hold.node);
            for at in self.actions.latest_first().filter(|at| !needed.contains(at)) {
                let action = &self.actions[at];
                let is_due = action.is(ActionFlags::RUNNABLE)
                    && !action.flags.any(ActionFlags::OPTIONAL | ActionFlags::PSEUDO);
                let rsc = action.rsc.filter(|rsc| is_due && self[*rsc].is(RscFlags::MANAGED));
                let Some(rsc) = rsc.filter(|rsc| hold.covers(&action.task, &self[*rsc].id)) else {
                    continue;
                };
                let Hold { reason, remedy, .. } = hold;
                let text = format!(
                    "Holding {} of {} because {reason}. {remedy}",
                    action.task, self[rsc].id
                );
                self.reports.remark("apply_holds", text);
                self.actions[at].flags.clear(ActionFlags::RUNNABLE);
                self.actions[at].because(Some(&format!("unknown state of {}", hold.node)), true);
                self.held_actions.insert(at, index);
            }
        }
    }

    /// [PLAN-1] Lists the starts that wait for a probe on a member without a controller as held.
    pub(super) fn name_missing_probes(&mut self) {
        let is_blocked = |plan: &Self, at: ActionIdx| {
            !plan.actions[at].flags.any(ActionFlags::RUNNABLE | ActionFlags::OPTIONAL)
        };
        for node in self.node_order.clone() {
            let is_missing = |at: &ActionIdx| {
                let action = &self.actions[*at];
                action.node == Some(node) && action.task == Task::Monitor && is_blocked(self, *at)
            };
            let is_idle = self.verdict.idle_nodes.contains(&*self[node].name);
            if !self.verdict.is_planned || !self[node].pending || self[node].unclean || is_idle {
                continue;
            }
            let probed = self.actions.latest_first().filter(is_missing);
            let probed = probed.filter_map(|at| self.actions[at].rsc);
            let probed = Selection::Only(probed.map(|it| self[it].def.id.to_string()).collect());
            let hold = Hold::for_unknown_member(Held::Start, probed, &self[node].name);
            let is_held = |at: &ActionIdx| {
                let action = &self.actions[*at];
                let rsc = action.rsc.filter(|rsc| self[*rsc].running_on.is_empty());
                is_blocked(self, *at)
                    && rsc.is_some_and(|rsc| {
                        self[rsc].assigned.is_some() && hold.covers(&action.task, &self[rsc].id)
                    })
            };
            for at in self.actions.latest_first().filter(is_held).collect::<Vec<_>>() {
                let index = self.verdict.holds.len();
                self.held_actions.entry(at).or_insert(index);
            }
            self.verdict.holds.push(hold);
        }
    }

    /// The actions that precede the connection to a remote node. Holding one would be a deadlock.
    fn needed_to_connect(&self, node: &str) -> std::collections::BTreeSet<ActionIdx> {
        let connection = self.node_named(node).and_then(|node| self[node].connection);
        let start = connection.and_then(|rsc| self.latest_action(rsc, &Task::Start, None));
        let inputs = start.map(|start| self.inputs_through(start, |_| true));
        inputs.into_iter().flatten().chain(start).collect()
    }
}
