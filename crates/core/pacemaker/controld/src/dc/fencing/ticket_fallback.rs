//! [CTRL-79] Stops the resources of a lost ticket if a fencing has failed.

use std::collections::BTreeSet;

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
    /// The constraints of the latest input whose tickets are not granted, by their IDs.
    unmet: BTreeSet<String>,
}

impl TicketFallback {
    /// Reads a scheduler input. After a failed fencing, its lost tickets get the default policy,
    /// which stops or demotes their resources.
    pub(crate) fn prepare(&mut self, input: &mut Document) {
        let constraints = unmet_constraints(input.root());
        let unmet = constraints.iter().filter_map(|it| it.xml_id()).map(str::to_owned).collect();
        let known = std::mem::replace(&mut self.unmet, unmet);
        // The earlier failures say nothing about the fencing for a newly lost ticket.
        if !self.unmet.is_subset(&known) {
            self.step = Step::Unneeded;
        }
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
            Step::Unneeded if !self.unmet.is_empty() => Step::Stopping,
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ticket_that_the_site_never_had_does_not_use_up_the_fallback() {
        let input = |is_granted| {
            let cib = format!(
                "<cib><configuration><constraints><rsc_ticket id='x' ticket='a'/>\
                 <rsc_ticket id='y' ticket='b' loss-policy='fence'/></constraints></configuration>\
                 <status><tickets><ticket_state id='b' granted='{is_granted}'/></tickets></status></cib>"
            );
            Document::parse(cib.as_bytes()).expect("XML")
        };
        let mut fallback = TicketFallback::default();
        let reruns = [true, true, false, false].map(|is_granted| {
            fallback.prepare(&mut input(is_granted));
            fallback.on_fencing_failed()
        });
        assert_eq!(reruns, [true, false, true, false]);
    }
}
