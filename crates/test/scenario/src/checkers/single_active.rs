//! Checks that no resource is active on two nodes at once.
//!
//! A resource counts as active from the beginning of its start until a stop succeeds or the node
//! loses power. A failed start or stop leaves it active.

use sansio::observe::{Event, Observation, Step};

use crate::checkers::activity::Activity;
use crate::checkers::{Checker, Finding, Reporter};

pub(crate) const NAME: &str = "single-active";

#[derive(Default)]
pub(crate) struct SingleActive {
    activity: Activity,
}

impl Checker for SingleActive {
    fn name(&self) -> &'static str {
        NAME
    }

    fn observe(&mut self, index: usize, observation: &Observation, report: &mut Reporter<'_>) {
        if let Event::Start { rsc, step: Step::Begin } = &observation.event
            && let Some((host, since)) = self.activity.active_elsewhere(rsc, observation.node)
        {
            report.add(Finding {
                at: observation.at,
                what: format!("{rsc} starts on {} while it is active on {host}", observation.node),
                nodes: vec![host, observation.node],
                rsc: Some(rsc.clone()),
                evidence: vec![since, index],
            });
        }
        self.activity.apply(index, observation);
    }
}

#[cfg(test)]
mod tests {
    use crate::checkers::testing::{caught, settings};

    fn verdict(text: &str) -> Vec<&'static str> {
        caught(&settings(2), text)
    }

    #[test]
    fn a_resource_moves_after_its_stop_or_its_nodes_end() {
        let moved = "1 n1 start begin a\n2 n1 start ok a\n3 n1 stop begin a\n4 n1 stop ok a\n\
                     5 n2 start begin a\n";
        assert_eq!(verdict(moved), [""; 0]);
        let fenced = "1 n1 start begin a\n2 n0 power n1 off fence\n3 n2 fenced n1 yes\n\
                      4 n2 start begin a\n";
        assert_eq!(verdict(fenced), [""; 0]);
    }

    #[test]
    fn two_resources_don_t_matter_to_each_other() {
        assert_eq!(verdict("1 n1 start begin a\n2 n2 start begin b\n"), [""; 0]);
    }

    #[test]
    fn a_start_that_began_or_failed_is_active() {
        assert_eq!(verdict("1 n1 start begin a\n2 n2 start begin a\n"), ["single-active"]);
        let failed = "1 n1 start begin a\n2 n1 start failed a\n3 n2 start begin a\n";
        assert_eq!(verdict(failed), ["single-active"]);
    }

    #[test]
    fn a_failed_or_unfinished_stop_is_none() {
        let failed = "1 n1 start begin a\n2 n1 stop begin a\n3 n1 stop failed a\n";
        assert_eq!(verdict(&format!("{failed}4 n2 start begin a\n")), ["single-active"]);
        let running = "1 n1 start begin a\n2 n1 stop begin a\n3 n2 start begin a\n";
        assert_eq!(verdict(running), ["single-active"]);
    }

    #[test]
    fn the_power_of_another_node_ends_nothing() {
        let other = "1 n1 start begin a\n2 n0 power n2 off fault\n3 n0 power n2 on operator\n\
                     4 n2 start begin a\n";
        assert_eq!(verdict(other), ["single-active"]);
    }
}
