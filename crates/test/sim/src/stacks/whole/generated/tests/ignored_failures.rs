//! [LRM-22] Cases in which the recovery from a monitor's failure fails too, with `on-fail=ignore`.

use super::*;

/// A case in which a monitor of `rsc` fails with this `on-fail`, and the next `verb` fails too.
fn failing_case(rsc: &str, on_fail: &str, verb: Verb, rc: i32) -> Case {
    let which = || Which::Id(rsc.into());
    let mut case = case(&[Action::FailNext(which(), verb, Some(rc)), Action::Crash(which(), rc)]);
    // The only instance is the promoted one.
    set_meta(&mut case.config, 2, "clone-max", "1");
    let mut members = case.config.resources.iter_mut().flat_map(|it| &mut it.members);
    let member = members.find(|it| it.id == rsc).expect("a primitive");
    member.ops.iter_mut().for_each(|op| _ = op.options.insert("on-fail", on_fail.into()));
    member.ops.push(Op { verb, interval_s: 0, options: [("on-fail", "ignore".into())].into() });
    case
}

/// The actions of `rsc` that begin in a case, from the first `verb` on, such as "stop n1".
fn actions_from(case: &Case, rsc: &str, verb: &str) -> Vec<String> {
    let mut driver = Driver::new(case, &case.config, TraceRetention::Hash);
    assert_eq!(driver.run(case).err().map(|it| it.text), None, "{:#?}", driver.story);
    let action = |line: &String| {
        let (verb, rest) = line.split_once(&format!(" of {rsc} on "))?;
        Some(format!("{} {}", verb.rsplit(' ').next()?, rest.strip_suffix(" begins")?))
    };
    driver.story.iter().filter_map(action).skip_while(|it| !it.starts_with(verb)).collect()
}

#[test]
fn an_instance_is_restarted_after_its_failed_demotion() {
    for rc in [UNKNOWN_ERROR, NOT_RUNNING] {
        let mut case = failing_case("db", "restart", Verb::Demote, rc);
        // The edit aborts the transition, so the next one has only the history.
        let edit = Action::Edit(Edit::ChangeReloadable(Which::Id("b".into())));
        case.steps.push(Step(Trigger::DuringVerb(Verb::Demote), edit));
        let actions = actions_from(&case, "db", "demote");
        let verbs = Vec::from_iter(actions.iter().filter_map(|it| it.split(' ').next()));
        assert_eq!(verbs, ["demote", "stop", "start", "promote"]);
    }
}

#[test]
fn on_fail_stop_outlasts_the_failed_stop() {
    let case = failing_case("a", "stop", Verb::Stop, UNKNOWN_ERROR);
    assert_eq!(actions_from(&case, "a", "stop"), ["stop n1"]);
}

/// The start on another node is in a later transition than the stop.
#[test]
fn the_guard_does_not_count_the_failed_stop() {
    let mut case = failing_case("a", "restart", Verb::Stop, UNKNOWN_ERROR);
    set_meta(&mut case.config, 0, "migration-threshold", "1");
    case.config.constraints.push(locate("a", 3, -INFINITY));
    let standby = |value| {
        let edit = Edit::NodeAttribute(Target::Node(Node(2)), "standby", value);
        Step(Trigger::Settled, Action::Edit(edit))
    };
    case.steps.insert(0, standby(Some("on")));
    case.steps.push(standby(None));
    assert_eq!(actions_from(&case, "a", "stop"), ["stop n1", "start n2"]);
}

/// [SCHED-144]
#[test]
fn the_failed_stop_still_counts_after_its_expiry() {
    let mut case = failing_case("a", "restart", Verb::Stop, UNKNOWN_ERROR);
    for (name, value) in
        [("migration-threshold", "1"), ("failure-timeout", "20"), ("resource-stickiness", "200")]
    {
        set_meta(&mut case.config, 0, name, value);
    }
    case.config.constraints.push(locate("a", 3, -INFINITY));
    case.steps.push(Step(Trigger::AfterMs(60_000), Action::ExpectNoStop));
    assert_eq!(actions_from(&case, "a", "stop"), ["stop n1", "start n2"]);
}
