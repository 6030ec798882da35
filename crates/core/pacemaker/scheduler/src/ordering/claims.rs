//! [CLAIM-6] Makes the actions that rely on a claim wait for the probe that verifies it.

use std::collections::BTreeMap;

use pcmk_types::Task;
use sched_model::{ActionFlags, ActionIdx, Relation, RscIdx};

use crate::plan::Plan;

impl Plan {
    /// These are the resource's own actions, and the starts and promotions that take its role for
    /// granted.
    pub(super) fn order_after_claim_probes(&mut self) {
        let mut probes: BTreeMap<RscIdx, Vec<ActionIdx>> = BTreeMap::new();
        for probe in self.claim_probes.iter().copied().filter(|it| self.belongs_in_graph(*it)) {
            self.actions[probe]
                .rsc
                .into_iter()
                .for_each(|it| probes.entry(it).or_default().push(probe));
        }
        if probes.is_empty() {
            return;
        }
        for then in self.actions.latest_first() {
            let action = &self.actions[then];
            let is_probe = action.task == Task::Monitor && !action.is_recurring();
            if is_probe || action.is(ActionFlags::PSEUDO) || !self.belongs_in_graph(then) {
                continue;
            }
            let mut relied_on = Vec::from_iter(action.rsc);
            if matches!(action.task, Task::Start | Task::Promote) {
                let implied = self.inputs_through(then, |it| {
                    !self.belongs_in_graph(it) || self.actions[it].is(ActionFlags::PSEUDO)
                });
                relied_on.extend(implied.into_iter().filter_map(|it| self.actions[it].rsc));
            }
            for probe in relied_on.iter().filter_map(|rsc| probes.get(rsc)).flatten().copied() {
                if !self.inputs_through(probe, |it| self.belongs_in_graph(it)).contains(&then) {
                    self.actions.order(probe, then, Relation::ORDERED);
                }
            }
        }
    }
}
