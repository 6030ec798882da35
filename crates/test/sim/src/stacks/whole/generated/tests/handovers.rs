//! [CTRL-92] Cases in which the DC's scheduler does not return.

use super::*;
use crate::stacks::whole::generated::stack::SCHEDULER;

#[test]
fn another_dc_recovers_a_service_and_fences_only_a_lost_node() {
    let losses = [4_000, 5_000, 6_000, 12_000].map(Some);
    for loss_after_ms in [None].into_iter().chain(losses) {
        let mut case = case(&[Action::Kill(Target::Dc, SCHEDULER)]);
        case.steps.push(Step(Trigger::AfterMs(0), crash()));
        let loss = |ms| Step(Trigger::AfterMs(ms), Action::PowerOff(Target::Node(Node(3))));
        case.steps.extend(loss_after_ms.map(loss));
        let mut driver = Driver::new(&case, &case.config, TraceRetention::Hash);
        driver.world.processes.respawn_ns = (u64::MAX / 4, u64::MAX / 2);
        let violation = driver.run(&case).err().map(|it| it.text);
        let story = format!("{:#?}", driver.story);
        assert_eq!(violation, None, "{story}");
        assert!(!driver.truth.serving("a", Role::Started).is_empty(), "{story}");
        assert!(!story.contains("fencing of n1") && !story.contains("fencing of n2"), "{story}");
    }
}

#[test]
fn the_role_reaches_the_only_node_with_a_scheduler() {
    let mut case = case(&[Action::Kill(N1, SCHEDULER)]);
    let next = [Action::Kill(Target::Node(Node(2)), SCHEDULER), crash()];
    case.steps.extend(next.map(|action| Step(Trigger::AfterMs(0), action)));
    let mut driver = Driver::new(&case, &case.config, TraceRetention::Hash);
    driver.world.processes.respawn_ns = (u64::MAX / 4, u64::MAX / 2);
    assert_eq!(driver.run(&case).err().map(|it| it.text), None, "{:#?}", driver.story);
    assert!(!driver.truth.serving("a", Role::Started).is_empty(), "{:#?}", driver.story);
    assert!(!driver.story.iter().any(|it| it.contains("fencing of")), "{:#?}", driver.story);
}
