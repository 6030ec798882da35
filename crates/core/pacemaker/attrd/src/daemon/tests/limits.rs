//! The limits of SECURITY.md.

use super::cluster::World;

/// A request that sets the attributes `aN`, with `more` as additional fields of each part.
fn updates(names: impl Iterator<Item = usize>, more: &str) -> String {
    let update = |name| format!(r#"<op attr_name="a{name}" attr_value="1" {more}/>"#);
    format!(r#"<x task="update">{}</x>"#, String::from_iter(names.map(update)))
}

fn count_logged(world: &World, text: &str) -> usize {
    world.members[&1].logs.iter().filter(|line| line.contains(text)).count()
}

#[test]
fn attribute_names_are_limited() {
    let mut world = World::new(1);
    for first in (0..100_000).step_by(1000) {
        world.request(1, &updates(first..first + 1000, r#"attr_is_private="1""#));
        world.deliver_all();
    }
    world.request(1, r#"<x task="update" attr_name="last" attr_value="1"/>"#);
    world.deliver_all();
    assert_eq!((world.value(1, "a99000", 1), world.value(1, "last", 1)), (Some("1"), None));
    assert!(count_logged(&world, "the limit of 100000 attribute names") > 0);
}

#[test]
fn pending_access_checks_are_limited() {
    let mut world = World::new(1);
    world.is_cib_stalled = true;
    let ask = |_| world.request_as(1, 1000, r#"<x task="update" attr_name="a" attr_value="1"/>"#);
    let conns = Vec::from_iter((0..1001).map(ask));
    assert_eq!(world.replies(1, conns[999]), [""; 0]);
    assert!(world.replies(1, conns[1000]).concat().contains(r#"status="75""#));
}

/// The cluster 120 s after an alert, with an executor that takes `startup_s` seconds to start.
fn two_minutes_after_an_alert(startup_s: u64) -> World {
    let mut world = World::with_alert();
    world.executor_starts_at_ms = world.ms + startup_s * 1000;
    world.request(1, r#"<x task="update" attr_name="a" attr_value="1"/>"#);
    world.deliver_all();
    for second in 0..120 {
        assert_eq!(world.members[&1].to_executor, [""; 0], "after {second} s");
        assert_eq!(count_logged(&world, "Dropping"), 0, "after {second} s");
        world.advance(1000);
    }
    world
}

#[test]
fn an_alert_waits_two_minutes_for_the_executor_to_start() {
    let world = two_minutes_after_an_alert(120);
    let sent = world.members[&1].to_executor.concat();
    assert_eq!(sent.matches(r#"CRM_alert_attribute_name="a""#).count(), 1, "{sent}");
}

#[test]
fn an_alert_is_dropped_if_the_executor_takes_longer_to_start() {
    let mut world = two_minutes_after_an_alert(121);
    assert_eq!(count_logged(&world, "could not connect to the executor: connection refused"), 1);
    world.settle();
    assert_eq!(world.members[&1].to_executor, [""; 0]);
}

#[test]
fn queued_alerts_are_limited() {
    let mut world = World::with_alert();
    world.is_executor_stalled = true;
    for name in 0..1001 {
        world.request(1, &updates(name..name + 1, ""));
        world.deliver_all();
    }
    assert_eq!(count_logged(&world, "the limit of 1000 alerts"), 1);
}
