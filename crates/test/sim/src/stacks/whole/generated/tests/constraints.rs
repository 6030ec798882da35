//! Cases with roles in constraints, and switchovers after failures.

use super::*;

regression_seeds!(
    the_guarantees_hold_for_constraints_with_roles,
    draw::constraints_case,
    [
        (260, "[SCHED-90] a promoted role prefers to avoid a clone that runs on every node"),
        (2050, "[CTRL-87] a delayed monitor first runs during a restart"),
        (3365, "[CLAIM-10] a prerequisite is demoted after an owed post-demote"),
        (4188, "[SCHED-110] a colocation by site names a tag"),
        (4960, "[SCHED-95] a dependent of the unpromoted role starts before the promotion"),
        (5170, "[SCHED-111] a dependent is banned from a promoted instance in maintenance"),
        (8158, "[SCHED-39] a promotion needs an unpromoted instance whose own one is blocked"),
        (10_214, "[SCHED-90] a blocked promoted instance loses its interleaved partner"),
        (11_316, "[SCHED-90] an instance has one node left, on which it cannot be promoted"),
        (15_340, "a monitor's first result crosses a join, and the monitor is then cancelled"),
        (17_787, "[SCHED-110] an interleaved clone is colocated by site"),
        (19_361, "[SCHED-142] a switchover takes away the partner of a promoted instance"),
        (25_167, "[CTRL-91] the DC counts a failure just before its first input after a join"),
        (28_591, "[SCHED-142] the prerequisite of an unpromoted instance is recovered"),
        (
            31_266,
            "[SCHED-68] a demotion fails with on-fail=block, and the clone has a spare instance",
        ),
        (33_092, "[CLAIM-6] a new DC finds a pending stop beside an earlier failure"),
        (594_789_096_932, "[MIGRATE-5] a promotion is ordered after an instance that migrates"),
        (43_194, "[SCHED-146] the parameters of a blocked prerequisite of a promotion change"),
    ]
);

/// [LRM-19]
#[test]
fn a_switchover_restarts_no_instance_that_has_recovered() {
    let db = Which::Id("db".into());
    let ban = Edit::Locate(db.clone(), N1, Role::Promoted, -INFINITY);
    let mut case = case(&[Action::Crash(db, NOT_RUNNING), Action::Edit(ban)]);
    case.config.constraints.extend([2, 3].map(|node| locate("db-clone", node, -INFINITY)));
    assert_eq!(verdict(&case, &case.config), None);
    #[cfg(debug_assertions)]
    {
        sansio::mutant::set(Some("LRM-19/remove"));
        let found = verdict(&case, &case.config);
        sansio::mutant::set(None);
        assert_eq!(found, Some(Checker::NeedlessStop));
    }
}
