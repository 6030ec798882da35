//! [CTRL-79] Stops the resources of a lost ticket if a fencing has failed.

use ha_xml::{Document, NodeRef};
use pcmk_types::boolean::is_true;

const POLICY: &str = "loss-policy";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Step {
    #[default]
    Unneeded,
    /// The inputs omit `loss-policy=fence` until a transition completes.
    Stopping,
    /// A fencing has failed without that policy too, so it had another cause.
    Ineffective,
}

#[derive(Debug, Default)]
pub(crate) struct TicketFallback {
    step: Step,
    /// Whether the latest input has a constraint whose ticket is not granted.
    has_lost_ticket: bool,
}

impl TicketFallback {
    /// Reads a scheduler input. After a failed fencing, its lost tickets get the default policy,
    /// which stops or demotes their resources.
    pub(crate) fn prepare(&mut self, input: &mut Document) {
        let constraints = unmet_constraints(input.root());
        self.has_lost_ticket = !constraints.is_empty();
        if self.step == Step::Stopping {
            let fences = |it: &NodeRef<'_>| {
                it.attr(POLICY).is_some_and(|policy| policy.eq_ignore_ascii_case("fence"))
            };
            for constraint in
                Vec::from_iter(constraints.into_iter().filter(fences).map(NodeRef::id))
            {
                input.remove_attr(constraint, POLICY);
            }
        }
    }

    /// Returns whether the scheduler must run again to stop the resources. With any policy, their
    /// stops may have waited for the fencing (SCHED-141).
    pub(super) fn on_fencing_failed(&mut self) -> bool {
        self.step = match self.step {
            Step::Unneeded if self.has_lost_ticket => Step::Stopping,
            Step::Unneeded => Step::Unneeded,
            Step::Stopping | Step::Ineffective => Step::Ineffective,
        };
        self.step == Step::Stopping
    }

    pub(super) fn on_transition_complete(&mut self) {
        self.step = Step::Unneeded;
    }
}

/// The constraints whose tickets are not granted.
fn unmet_constraints(cib: NodeRef<'_>) -> Vec<NodeRef<'_>> {
    let section = |parent, name| cib.child(parent).and_then(|it| it.child(name));
    let is_granted = |ticket| {
        let state =
            section("status", "tickets").and_then(|it| it.child_with_id("ticket_state", ticket));
        state.is_some_and(|state| is_true(state.attr("granted")))
    };
    let constraints =
        section("configuration", "constraints").into_iter().flat_map(NodeRef::elements);
    constraints.filter(|it| it.attr("ticket").is_some_and(|ticket| !is_granted(ticket))).collect()
}
