//! Cases in which Pacemaker is restarted during maintenance.

use super::*;
use crate::stacks::whole::CONTROLLER;

regression_seeds!(
    a_restart_in_maintenance_interrupts_nothing,
    draw::maintenance_case,
    [
        (391, "[SCHED-126] a guest's host shuts down without fencing"),
        (2651, "[SCHED-128] a probe's result arrives before its promotion score"),
        (2440, "[SCHED-128] a remote node loses its promotion score with its connection"),
        (11820, "[SCHED-126] a remote node's host shuts down without fencing"),
        (6419, "[SCHED-118] the prerequisite runs on a remote node that has not been seen"),
        (20628, "[SCHED-106] a container exits in maintenance"),
    ]
);

/// [FENCE-32] sbd exits after a clean stop, so `a` keeps running on n1. The other nodes must not
/// start it, whether they have heard n1 withdraw its watchdog or have stopped before it.
#[test]
fn a_node_that_was_stopped_in_maintenance_is_not_fenced_by_its_watchdog() {
    let run = |node, software| Action::Run(Target::Node(Node(node)), software);
    let maintenance = |value| Action::Edit(Edit::Property("maintenance-mode", value));
    for stopped in [&[1][..], &[1, 2, 3], &[2, 3, 1]] {
        let mut actions = vec![maintenance(Some("true"))];
        for software in [Software::Corosync, Software::Nothing] {
            actions.extend(stopped.iter().map(|node| run(*node, software)));
        }
        actions.extend([2, 3].map(|node| run(node, Software::Everything)));
        // The cluster counts as settled while the DC waits for absent nodes.
        actions.extend([Action::SetAttribute, maintenance(None), Action::Repair]);
        let mut case = case(&actions);
        case.config.fencing = Fencing::Watchdog;
        set_property(&mut case.config, "stonith-watchdog-timeout", "10s");
        assert_eq!(verdict(&case, &case.config), None, "{stopped:?}");
        if cfg!(debug_assertions) {
            sansio::mutant::set(Some("FENCE-32/remove"));
            let found = verdict(&case, &case.config);
            sansio::mutant::set(None);
            assert_eq!(found, Some(Checker::FencingResult), "{stopped:?}");
        }
    }
}

/// [FENCE-39] The controller of n1 dies while the stop of `a` hangs. Only a reset of n1 lets the
/// other nodes recover `a`. If any resource is unmanaged, n1 is left alone.
#[test]
fn a_node_that_stops_without_its_controller_resets_itself() {
    for is_managed in [true, false] {
        let n1 = Target::Node(Node(1));
        let mut case = case(&[
            Action::FailNext(Which::Id("a".into()), Verb::Stop, None),
            Action::Run(n1.clone(), Software::Nothing),
            Action::Kill(n1, CONTROLLER),
        ]);
        case.steps[2].0 = Trigger::AfterMs(2000);
        case.config.fencing = Fencing::Watchdog;
        set_property(&mut case.config, "stonith-watchdog-timeout", "10s");
        set_meta(&mut case.config, 1, "is-managed", &is_managed.to_string());
        let mut driver = Driver::new(&case, &case.config, TraceRetention::Hash);
        assert_eq!(driver.run(&case).err().map(|it| it.checker), None, "{:#?}", driver.story);
        let is_reset = driver.story.iter().any(|line| line.ends_with("n1 panics"));
        assert_eq!(is_reset, is_managed, "{:#?}", driver.story);
    }
}
