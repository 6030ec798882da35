//! Client requests and their effects on all nodes.

use super::cluster::World;

const ACK: &str = r#"<ack function="attrd" line="0" status="112" ipc-protocol-version="6"/>"#;

fn update(attribute: &str, value: &str) -> String {
    format!(r#"<x task="update" attr_name="{attribute}" attr_value="{value}"/>"#)
}

#[test]
fn a_value_is_on_all_nodes_and_in_the_cib() {
    let mut world = World::new(3);
    assert_eq!(world.writers(), [1]);
    let conn = world.request(2, &update("foo", "7"));
    assert_eq!(world.replies(2, conn), [ACK]);
    world.deliver_all();
    for node in 1..=3 {
        assert_eq!(world.value(node, "foo", 2), Some("7"));
    }
    let key = ("foo".to_owned(), "2".to_owned());
    assert_eq!(world.in_cib(0).get(&key).map(String::as_str), Some("7"));
    world.request(3, r#"<x task="update" attr_name="foo" attr_host="n2"/>"#);
    world.deliver_all();
    assert_eq!(world.in_cib(0).len(), 0);
}

#[test]
fn queries_are_answered_from_here() {
    let mut world = World::new(2);
    world.request(1, &update("foo", "1"));
    world.request(2, &update("foo", "2"));
    world.deliver_all();
    let mut query = |text: &str| {
        let conn = world.request(2, text);
        world.replies(2, conn).concat()
    };
    let head = r#"<attrd t="attrd" subt="query" attr_version="6""#;
    assert_eq!(
        query(r#"<x task="query" attr_name="foo"/>"#),
        format!(
            r#"{head} attr_name="foo"><node attr_host="n2" attr_value="2"/><node attr_host="n1" attr_value="1"/></attrd>"#
        )
    );
    assert_eq!(
        query(r#"<x task="query" attr_name="foo" attr_host="localhost"/>"#),
        format!(r#"{head} attr_name="foo"><node attr_host="n2" attr_value="2"/></attrd>"#)
    );
    assert_eq!(
        query(r#"<x task="query" attr_name="foo" attr_host="n9"/>"#),
        format!(r#"{head} attr_name="foo"><node attr_host="n9"/></attrd>"#)
    );
    assert_eq!(query(r#"<x task="query" attr_name="bar"/>"#), format!("{head}/>"));
}

#[test]
fn dampening_waits_for_further_changes() {
    let mut world = World::new(2);
    let in_cib = |world: &World| world.in_cib(0).into_values().collect::<String>();
    world.request(
        2,
        r#"<x task="update-both" attr_name="foo" attr_value="1" attr_dampening="5s"/>"#,
    );
    world.deliver_all();
    world.advance(4000);
    world.request(2, &update("foo", "2"));
    world.deliver_all();
    world.advance(4000);
    assert_eq!(in_cib(&world), "");
    world.advance(1000);
    assert_eq!(in_cib(&world), "2");
    // A change of the dampening writes the attribute at once.
    world.request(2, &update("foo", "3"));
    world.request(1, r#"<x task="update-delay" attr_name="foo" attr_dampening="0"/>"#);
    world.deliver_all();
    assert_eq!(in_cib(&world), "3");
    // A refresh does not wait either.
    world.request(
        2,
        r#"<x task="update-both" attr_name="foo" attr_value="4" attr_dampening="1h"/>"#,
    );
    world.deliver_all();
    world.request(2, &update("foo", "5"));
    world.deliver_all();
    world.request(1, r#"<x task="refresh"/>"#);
    assert_eq!(in_cib(&world), "5");
}

#[test]
fn clients_may_wait_for_one_node_or_all() {
    let mut world = World::new(3);
    let text = |point| {
        format!(
            r#"<x task="update" attr_name="foo" attr_value="{point}" attr_sync_point="{point}"/>"#
        )
    };
    let (local, cluster) = (world.request(1, &text("local")), world.request(1, &text("cluster")));
    assert!(world.replies(1, local).is_empty() && world.replies(1, cluster).is_empty());
    world.deliver(1);
    world.deliver(1);
    assert_eq!(
        (world.replies(1, local), world.replies(1, cluster)),
        (vec![ACK.to_owned()], vec![])
    );
    world.deliver_all();
    assert_eq!(world.replies(1, cluster), [ACK]);
    // A peer that leaves is not waited for. A silent one causes a timeout.
    let cluster = world.request(1, &text("cluster"));
    for node in [1, 2, 1] {
        world.deliver(node);
    }
    assert!(world.replies(1, cluster).is_empty());
    world.kill(3);
    assert_eq!(world.replies(1, cluster), [ACK]);
    let cluster = world.request(1, &text("cluster"));
    world.advance(15_000);
    assert!(world.replies(1, cluster)[0].contains(r#"status="124""#));
}

#[test]
fn a_lost_writer_is_replaced_and_its_values_go() {
    let mut world = World::new(3);
    world.request(1, &update("foo", "1"));
    world.request(2, &update("foo", "2"));
    world.deliver_all();
    world.kill(1);
    world.deliver_all();
    assert_eq!(world.writers(), [2]);
    assert_eq!((world.value(3, "foo", 1), world.value(3, "foo", 2)), (None, Some("2")));
    world.request(3, &update("foo", "3"));
    world.deliver_all();
    assert_eq!(world.in_cib(0).into_values().collect::<String>(), "23");
    // When the node returns, it receives the values of the others.
    world.start(1);
    world.deliver_all();
    assert_eq!((world.value(1, "foo", 3), world.value(1, "foo", 1)), (Some("3"), None));
}

#[test]
fn patterns_become_names() {
    let mut world = World::new(2);
    for attribute in ["foo1", "foo2", "bar"] {
        world.request(1, &update(attribute, "0"));
    }
    world.deliver_all();
    let conn = world.request(1, r#"<x task="update" attr_regex="foo" attr_value="9"/>"#);
    world.request(1, r#"<x task="update" attr_regex="(" attr_value="8"/>"#);
    world.request(1, r#"<x task="update" attr_regex="nothing" attr_value="8"/>"#);
    world.deliver_all();
    let values = ["foo1", "foo2", "bar"].map(|attribute| world.value(2, attribute, 1));
    assert_eq!(
        (values, world.replies(1, conn)),
        ([Some("9"), Some("9"), Some("0")], vec![ACK.into()])
    );
}

#[test]
fn several_updates_come_in_one_message() {
    let mut world = World::new(2);
    world.request(
        1,
        r#"<x task="update" attr_host="n2"><op attr_name="a" attr_value="1"/><op attr_name="b" attr_host="n1" attr_value="2"/></x>"#,
    );
    world.deliver_all();
    assert_eq!((world.value(2, "a", 2), world.value(2, "b", 1)), (Some("1"), Some("2")));
}

/// A peer with Pacemaker 2.1.4 or older needs one message for each update.
#[test]
fn old_peers_get_one_update_at_a_time() {
    let mut world = World::new(1);
    world.request(1, r##"<x task="update" attr_name="#attrd-protocol" attr_is_private="1" attr_host="n7" attr_value="3"/>"##);
    world.deliver_all();
    let conn = world.request(
        1,
        r#"<x task="update" attr_sync_point="local"><op attr_name="a" attr_value="1"/><op attr_name="b" attr_value="2"/></x>"#,
    );
    world.deliver(1);
    assert_eq!((world.value(1, "a", 1), world.value(1, "b", 1)), (Some("1"), None));
    assert!(world.replies(1, conn).is_empty());
    world.deliver(1);
    assert_eq!((world.value(1, "b", 1), world.replies(1, conn)), (Some("2"), vec![ACK.to_owned()]));
}

#[test]
fn a_refused_write_is_retried_on_a_change_or_refresh() {
    let mut world = World::new(1);
    world.refusing = true;
    world.request(1, &update("foo", "1"));
    world.request(1, &update("bar", "1"));
    world.deliver_all();
    world.advance(60_000);
    world.refusing = false;
    assert_eq!(world.in_cib(0).len(), 0);
    world.request(1, &update("foo", "2"));
    world.deliver_all();
    assert_eq!(world.in_cib(0).len(), 1);
    world.request(1, r#"<x task="refresh"/>"#);
    assert_eq!(world.in_cib(0).len(), 2);
}

#[test]
fn failures_are_cleared_by_resource_and_operation() {
    let mut world = World::new(2);
    for attribute in [
        "fail-count-r#start_0",
        "last-failure-r#start_0",
        "fail-count-r#monitor_10000",
        "fail-count-s#start_0",
    ] {
        world.request(1, &update(attribute, "1"));
        world.request(2, &update(attribute, "1"));
    }
    world.deliver_all();
    let left = |world: &World| world.in_cib(0).len();
    assert_eq!(left(&world), 8);
    world.request(1, r#"<x task="clear-failure" attr_host="n2" attr_resource="r" attr_clear_operation="monitor" attr_clear_interval="10s"/>"#);
    world.deliver_all();
    assert_eq!(left(&world), 7);
    world.request(1, r#"<x task="clear-failure" attr_resource="r"/>"#);
    world.deliver_all();
    assert_eq!(left(&world), 2);
    world.request(2, r#"<x task="clear-failure"/>"#);
    world.deliver_all();
    assert_eq!(left(&world), 0);
}

#[test]
fn a_removed_node_has_no_values() {
    let mut world = World::new(2);
    world.request(
        1,
        r#"<x task="update" attr_name="foo" attr_host="gone" attr_host_id="7" attr_value="1"/>"#,
    );
    world.deliver_all();
    assert_eq!(world.members[&2].attrs.table.value("foo", "GONE"), Some("1"));
    world.request(1, r#"<x task="peer-remove" attr_host="gone" reap="false"/>"#);
    world.deliver_all();
    assert_eq!(world.members[&2].attrs.table.value("foo", "gone"), None);
    let conn = world.request(1, r#"<x task="peer-remove"/>"#);
    assert_eq!(world.replies(1, conn), [ACK]);
}

#[test]
fn invalid_requests_are_answered_and_change_nothing() {
    let mut world = World::new(2);
    let before = world.members[&1].attrs.table.clone();
    for text in [
        "<x/>",
        "no XML",
        "",
        r#"<x task="sync-response" attr_writer="3"><value attr_name="a" attr_host="n2" attr_value="1" attr_dampening="0"/></x>"#,
        r#"<x task="confirm" call-id="1"/>"#,
        r#"<x task="query"/>"#,
        r#"<x task="update"/>"#,
        r#"<x task="update" attr_sync_point="local"/>"#,
        r#"<x task="update-delay" attr_name="nix" attr_dampening="5"/>"#,
        r#"<x task="update" attr_name="a" attr_set_type="cluster_property_set" attr_value="1"/>"#,
        r#"<x task="update"><other attr_name="a"/></x>"#,
    ] {
        let conn = world.request(1, text);
        world.deliver_all();
        assert_eq!(world.replies(1, conn).len(), 1, "{text}: {:?}", world.replies(1, conn));
    }
    assert_eq!(world.members[&2].attrs.table, before);
    assert_eq!(world.writers(), [1]);
}

#[test]
fn a_name_with_both_quotes_is_deleted_alone() {
    let mut world = World::new(1);
    world.request(1, &update("foo", "1"));
    world.request(1, &update("a'b&quot;c", "1"));
    world.deliver_all();
    assert_eq!(world.in_cib(0).len(), 2);
    world.request(1, r#"<x task="update" attr_name="a'b&quot;c"/>"#);
    world.deliver_all();
    assert_eq!(world.in_cib(0).into_keys().collect::<Vec<_>>(), [("foo".into(), "1".into())]);
}

#[test]
fn a_request_with_very_many_parts_does_not_crash_the_daemon() {
    let mut world = World::new(1);
    let parts = r#"<op task="z"/>"#.repeat(70_000);
    world.request(1, &format!(r#"<x task="update" attr_name="a">{parts}</x>"#));
    world.request(1, &update("foo", "1"));
    world.deliver_all();
    assert_eq!(world.value(1, "foo", 1), Some("1"));
}

#[test]
fn clients_have_no_vote() {
    let mut world = World::new(2);
    let vote = r#"<x task="clear-failure" crm_task="vote" election-owner="2" election-id="999"
        version="3.0.0" election-age-sec="999999" election-age-nano-sec="0"/>"#;
    world.request(2, vote);
    world.settle();
    assert_eq!(world.writers(), [1]);
}

#[test]
fn partitions_without_node_names_merge() {
    let mut world = World::new(2);
    world.nameless = true;
    world.repartition(vec![[1].into(), [2].into()]);
    world.request(2, &update("foo", "1"));
    world.settle();
    world.repartition(vec![[1, 2].into()]);
    world.settle();
    assert_eq!((world.writers().len(), world.value(1, "foo", 2)), (1, Some("1")));
}

/// [ATTR-10]
#[test]
fn a_writer_that_is_shutting_down_restores_its_request() {
    let mut world = World::new(1);
    world.request(1, &update("shutdown", "77"));
    world.settle();
    world.erase_in_cib(0, 1);
    world.repartition(vec![[1].into()]);
    world.settle();
    assert_eq!(world.in_cib(0).remove(&("shutdown".into(), "1".into())), Some("77".into()));
}
