//! The transfer of the scheduler's input as deltas.

use super::kit::{Kit, plan};
use crate::fsm::State;

#[test]
fn the_dc_passes_deltas_from_the_cib_manager_to_the_scheduler() {
    let mut kit = Kit::idle_dc();
    kit.sends_deltas = true;
    kit.plan(&plan(50, ""));
    kit.sent.clear();
    kit.plan(&plan(51, ""));
    assert_eq!(kit.count("cib_shm", &["cib_query", "<systole_delta base="]), 1);
    assert_eq!(kit.count("pengine", &["<systole_delta "]), 1);
    assert_eq!((kit.count("pengine", &["<configuration"]), kit.state()), (0, State::Idle));
}
