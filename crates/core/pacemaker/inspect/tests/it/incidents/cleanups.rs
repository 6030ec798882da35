//! Incidents that an administrator's cleanup ends.

use super::*;

#[test]
fn a_failed_fencing_is_no_longer_awaited_once_the_node_runs_actions_again() {
    let outcome = |is_cleaned_up| {
        let mut journals = Journals::with_web_on_n2();
        journals.action(98, "n2", "stop", ocf::UNKNOWN_ERROR);
        journals.fences(100, "n2", false);
        if is_cleaned_up {
            journals.action(110, "n2", "stop", ocf::OK);
            journals.action(112, "n1", "start", ocf::OK);
        }
        journals.only_incident().outcome
    };
    assert_eq!([false, true].map(outcome), [Outcome::Pending, Outcome::Recovered]);
}
