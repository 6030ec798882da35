//! Feeds the [`History`](incidents::History) of a run whose incidents are checked.

use super::Driver;
use crate::stacks::whole::generated::case::Action;
use crate::stacks::whole::generated::check::{Checker, Violation};
use crate::stacks::whole::generated::incidents::{self, Fact};

impl Driver {
    /// Call this before the step, while its target still selects the same node.
    pub(super) fn note_step(&mut self, action: &Action) {
        let fact = match action {
            _ if self.history.is_none() => None,
            Action::PowerOff(target) | Action::Isolate(target) | Action::FreezeMs(target, _) => {
                self.node(target).map(Fact::NodeFault)
            }
            Action::Kill(target, _) => self.node(target).map(Fact::DaemonKilled),
            Action::Crash(which, _) => self.primitive(which).map(Fact::ServiceFault),
            Action::Run(target, _) => self.node(target).map(Fact::Shutdown),
            Action::Fence(target) => self.node(target).map(Fact::ManualFencing),
            Action::Edit(_) => Some(Fact::Edit),
            Action::Repair | Action::Cleanup => Some(Fact::Repair),
            _ => None,
        };
        fact.into_iter().for_each(|fact| self.note(fact));
        if matches!(action, Action::Isolate(_)) {
            self.note(Fact::Cut);
        }
    }

    pub(super) fn note(&mut self, fact: Fact) {
        if let Some(history) = &mut self.history {
            history.note(&self.world, fact);
        }
    }

    pub(super) fn check_incidents(&mut self, is_final: bool) -> Result<(), Violation> {
        self.note(Fact::Settled);
        let Some((history, dc)) = self.history.as_ref().zip(self.dc()) else { return Ok(()) };
        incidents::check(history, &self.truth, &mut self.world, dc, is_final)
            .map_err(|text| Violation::new(Checker::Incident, text))
    }
}
