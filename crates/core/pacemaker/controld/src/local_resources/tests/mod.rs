//! Tests of `LocalResources` against a real executor core with scripted agents.

mod actions;
mod bench;
mod claims;
mod deletion;
mod lifecycle;
mod malformed;
mod recorded;

/// Each mutant must make one of the rules' tests fail.
#[cfg(debug_assertions)]
#[test]
fn every_mutant_is_found() {
    let rules: [fn(); 11] = [
        claims::a_history_that_differs_from_the_results_is_corrected,
        claims::a_restarted_controller_reports_and_probes_the_claimed_service,
        actions::a_degraded_result_is_deleted_with_its_monitor,
        actions::a_failure_is_marked_from_its_recovery_until_the_next_one,
        actions::a_reload_keeps_the_role_in_the_history,
        actions::an_action_on_an_instance_gets_its_parameters,
        actions::notifications_run_during_a_join,
        actions::nothing_begins_in_a_node_that_leaves_or_has_no_cluster,
        actions::what_is_asked_of_a_resource_is_done_in_that_order,
        lifecycle::joins_hear_of_what_is_under_way,
        lifecycle::joins_hear_of_what_the_executor_has_not_confirmed,
    ];
    for mutant in crate::local_resources::MUTANTS {
        sansio::mutant::set(Some(mutant));
        let found = rules.iter().any(|rule| std::panic::catch_unwind(rule).is_err());
        sansio::mutant::set(None);
        assert!(found, "{mutant} survives");
    }
}
