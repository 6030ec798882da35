//! Cases with failures that stay in the history.

use super::*;
use crate::stacks::whole::generated::check::{Status, at_rest};

regression_seeds!(
    the_guarantees_hold_after_failures,
    draw::failures_case,
    [
        (1267, "[EXE-7] two slow monitors keep each other due"),
        (2383, "[SCHED-112] the first resource of a one-way order becomes unmanaged"),
        (3007, "[LRM-21] two degraded monitors are cancelled for maintenance"),
        (3141, "[LRM-21] two monitors of an unmanaged instance fail"),
        (4450, "[LRM-10] a service fails while its earlier failure is being cleared"),
        (7404, "[SCHED-37] a reload fails, and the failure of the demotion is ignored"),
        (12263, "[CTRL-89] a maintenance ends while its cancellations are pending"),
        (21282, "[CTRL-91] a join follows the failure on a node whose clock is ahead"),
        (21485, "[CLAIM-17] the reload of a promoted instance without a monitor fails"),
        (24187, "[CTRL-91] a new DC sees the failure on a node whose clock is ahead"),
        (27887, "[SCHED-53] an overdue failure's stop waits indirectly for a blocked one"),
        (36656, "[SCHED-39] the dependents of a promotion take its prerequisite's capacity"),
        (38067, "[SCHED-113] two monitors get new intervals after the ignored failure of one"),
    ]
);

#[test]
fn a_restart_during_routine_work_is_caught() {
    let reload = Action::Edit(Edit::ChangeReloadable(Which::Id("a".into())));
    let case = case(&[Action::ExpectNoStop, reload]);
    // The checkers do not know this preference, which the edit removes.
    let mut installed = case.config.clone();
    installed.constraints.push(locate("a", 3, 200));
    assert_caught(Checker::NeedlessStop, &case, &installed);
}

/// [CTRL-91]
#[test]
fn a_failure_during_an_election_counts_once() {
    let mut case = case(&[Action::PauseMs(Target::Dc, "pacemaker-controld", 60_000)]);
    case.config.constraints = vec![locate("a", 3, 100)];
    case.steps.extend([
        Step(Trigger::AfterMs(0), crash()),
        Step(Trigger::AfterMs(15_000), Action::Kill(Target::Dc, "pacemaker-controld")),
    ]);
    let mut driver = Driver::new(&case, &case.config, TraceRetention::Hash);
    assert!(driver.run(&case).is_ok(), "{:#?}", driver.story);
    let status = Status::on(&driver.world, Node(3)).expect("a CIB");
    assert_eq!(status.monitor_fail_count(Node(3), "a"), 1, "{:#?}", driver.story);
}

#[test]
fn a_fail_count_without_a_failure_is_caught() {
    let case = case(&[crash()]);
    let mut driver = Driver::new(&case, &case.config, TraceRetention::Hash);
    assert!(driver.run(&case).is_ok());
    driver.truth.unsuccessful_monitors.clear();
    let found = at_rest(&driver.truth, &driver.world, 0);
    assert!(found.iter().any(|it| it.text.contains("fail count 1 after 0")), "{found:?}");
}

#[test]
fn failures_are_recovered_after_the_year_2038() {
    let case = case(&[crash(), Action::PowerOff(N1), Action::Repair, Action::Cleanup, crash()]);
    let mut driver = Driver::new(&case, &case.config, TraceRetention::Hash);
    for node in (1..=3).map(Node) {
        let to_overflow_ns = (1 << 31) * 1_000_000_000 - driver.world.clock(node).wall.0;
        driver.world.jump_wall_clock(node, to_overflow_ns - 10_000_000_000);
    }
    assert_eq!(driver.run(&case).err().map(|it| it.text), None, "{:#?}", driver.story);
}

/// Runs a case in which `trigger` causes an action that fails with this `on-fail`. The node's
/// controller is killed during that action.
fn fail_after_controller_crash(rsc: &str, verb: Verb, on_fail: &str, trigger: Edit) -> Driver {
    let failure = Action::FailNext(Which::Id(rsc.into()), verb, Some(UNKNOWN_ERROR));
    let mut case = case(&[failure, Action::Edit(trigger)]);
    let mut members = case.config.resources.iter_mut().flat_map(|it| &mut it.members);
    let member = members.find(|it| it.id == rsc).expect("a primitive");
    member.duration_ms = 8000;
    member.ops.push(Op { verb, interval_s: 0, options: [("on-fail", on_fail.into())].into() });
    let kill = Action::Kill(Target::Acting, "pacemaker-controld");
    case.steps.push(Step(Trigger::DuringVerb(verb), kill));
    let mut driver = Driver::new(&case, &case.config, TraceRetention::Hash);
    assert!(driver.run(&case).is_ok(), "{:#?}", driver.story);
    driver
}

/// [CLAIM-19]
#[test]
fn a_promotion_that_fails_after_a_controller_crash_has_its_on_fail() {
    let standby =
        Edit::NodeAttribute(Target::Holder(Which::Id("db".into())), "standby", Some("on"));
    let story = fail_after_controller_crash("db", Verb::Promote, "fence", standby).story;
    assert!(story.iter().any(|it| it.contains("requests the fencing")), "{story:#?}");
}

/// [CLAIM-19]
#[test]
fn a_new_dc_does_not_repeat_a_promotion_after_its_failure() {
    let mut case = case(&[
        Action::FailNext(Which::Id("db".into()), Verb::Promote, Some(UNKNOWN_ERROR)),
        Action::Edit(Edit::NodeAttribute(Target::Dc, "standby", Some("on"))),
    ]);
    case.config.resources[2].members[0].duration_ms = 15_000;
    case.steps.push(Step(Trigger::DuringVerb(Verb::Promote), Action::PowerOff(Target::Dc)));
    let mut driver = Driver::new(&case, &case.config, TraceRetention::Hash);
    assert!(driver.run(&case).is_ok(), "{:#?}", driver.story);
    let later = driver.story.iter().skip_while(|it| !it.ends_with("returns 1")).skip(1);
    let mut changes = later.filter(|it| it.contains("mote of db"));
    assert!(changes.next().is_some_and(|it| it.contains("demote of db")), "{:#?}", driver.story);
}

#[test]
fn an_ignored_start_failure_has_no_fail_count_after_its_transition_has_ended() {
    let preference = Edit::Locate(Which::Id("a".into()), Target::Node(Node(3)), Role::Started, 500);
    let driver = fail_after_controller_crash("a", Verb::Start, "ignore", preference);
    let status = Status::on(&driver.world, Node(3)).expect("a CIB");
    assert!(status.attribute(Node(3), "last-failure-a#start_0").is_some(), "{:#?}", driver.story);
    assert_eq!(status.attribute(Node(3), "fail-count-a#start_0"), None);
}
