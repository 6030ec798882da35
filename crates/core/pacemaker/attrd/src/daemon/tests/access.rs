//! Requests of users to whom ACLs apply.

use messaging::cluster::{DaemonType, ReceivedMessage};
use sansio::cluster::Node;

use super::cluster::World;

const READER: u32 = 1000;
/// May write the attribute `mine`.
const OWNER: u32 = 1001;
const DENIED: &str = r#"status="4""#;

const ACLS: &str = r#"<configuration>
  <crm_config><cluster_property_set id="o">
    <nvpair id="o1" name="enable-acl" value="true"/></cluster_property_set></crm_config>
  <acls>
    <acl_role id="read"><acl_permission id="r1" kind="read" xpath="/cib"/></acl_role>
    <acl_role id="own">
      <acl_permission id="w1" kind="write" xpath="//nvpair[@name='mine']"/></acl_role>
    <acl_target id="user1000"><role id="read"/></acl_target>
    <acl_target id="user1001"><role id="read"/><role id="own"/></acl_target>
  </acls></configuration>"#;

fn update(name: &str, value: &str) -> String {
    format!(r#"<x task="update" attr_name="{name}" attr_value="{value}"/>"#)
}

fn with_acls(nodes: u32) -> World {
    let mut world = World::new(nodes);
    world.modify_cib("configuration", ACLS);
    world
}

fn in_cib(world: &World, name: &str, node: u32) -> Option<String> {
    world.in_cib(0).remove(&(name.to_owned(), node.to_string()))
}

#[test]
fn a_reader_changes_nothing() {
    let mut world = with_acls(2);
    world.request(1, &update("first", "100"));
    world.request(1, &update("fail-count-r#start_0", "1"));
    world.deliver_all();
    let before = (world.members[&2].attrs.table.clone(), world.in_cib(0));
    for text in [
        r#"<x task="update" attr_name="first" attr_value="0"/>"#,
        r#"<x task="update" attr_name="first" attr_value="100"/>"#,
        r#"<x task="update" attr_name="first"/>"#,
        r#"<x task="update" attr_name="first" attr_value="0" attr_user="root"/>"#,
        r#"<x task="update"><op attr_name="first" attr_value="0" attr_user="root"/></x>"#,
        r#"<x task="update" attr_regex="fir" attr_value="0"/>"#,
        r#"<x task="update" attr_name="second" attr_value="0"/>"#,
        r#"<x task="update" attr_name="second" attr_value="0" attr_is_private="1"/>"#,
        r#"<x task="update-delay" attr_name="first" attr_dampening="1h"/>"#,
        r#"<x task="clear-failure"/>"#,
        r#"<x task="peer-remove" attr_host="N1"/>"#,
    ] {
        let conn = world.request_as(1, READER, text);
        world.deliver_all();
        assert!(world.replies(1, conn).concat().contains(DENIED), "{text}");
        assert_eq!((world.members[&2].attrs.table.clone(), world.in_cib(0)), before, "{text}");
    }
    world.request(1, &update("second", "100"));
    world.deliver_all();
    assert_eq!(in_cib(&world, "second", 1).as_deref(), Some("100"));
}

#[test]
fn a_request_without_room_for_its_user_is_refused() {
    let mut world = with_acls(1);
    let padding: String = (0..1021).map(|number| format!(" a{number}=''")).collect();
    world.request_as(1, READER, &update("first", "1").replace("/>", &format!("{padding}/>")));
    world.deliver_all();
    assert_eq!(in_cib(&world, "first", 1), None);
}

#[test]
fn a_user_changes_what_the_acls_permit() {
    let mut world = with_acls(2);
    world.request_as(2, OWNER, &update("mine", "1"));
    let other = world.request_as(2, OWNER, &update("other", "1"));
    world.deliver_all();
    assert_eq!(
        world.in_cib(0).into_iter().collect::<Vec<_>>(),
        [(("mine".into(), "2".into()), "1".into())]
    );
    assert!(world.replies(2, other).concat().contains(DENIED));
}

#[test]
fn root_acting_for_a_user_has_that_users_rights() {
    let mut world = with_acls(1);
    let text = r#"<x task="update" attr_name="a" attr_value="1" attr_user="user1000"/>"#;
    let conn = world.request(1, text);
    assert!(world.replies(1, conn).concat().contains(DENIED));
}

#[test]
fn without_acls_every_client_may_update() {
    let mut world = World::new(1);
    world.request_as(1, READER, &update("a", "1"));
    world.deliver_all();
    assert_eq!(in_cib(&world, "a", 1).as_deref(), Some("1"));
}

/// Upstream's daemon broadcasts a user's update without checking it.
#[test]
fn an_unchecked_update_from_a_peer_neither_reaches_the_cib_nor_blocks_root() {
    let mut world = with_acls(2);
    let from_upstream = |world: &mut World, name: &str| {
        let text = format!(
            r#"<x task="update" attr_name="{name}" attr_value="0" attr_host="n1" attr_user="user1000"/>"#
        );
        let received = ReceivedMessage {
            node: Node(2),
            pid: 2,
            number: 0,
            from_kind: DaemonType::ATTRD,
            name: Some("n2".into()),
            kind: DaemonType::ATTRD,
            addressed: false,
            text: text.into_bytes(),
        };
        let now = world.now();
        let writer = &mut world.members.get_mut(&1).expect("running").attrs;
        writer.on_peer_message(now, &received);
        writer.drain(now);
        world.pump(1);
    };
    world.request(1, &update("first", "100"));
    world.deliver_all();
    from_upstream(&mut world, "first");
    from_upstream(&mut world, "second");
    world.request(2, &update("second", "100"));
    world.deliver_all();
    assert_eq!(in_cib(&world, "first", 1).as_deref(), Some("100"));
    assert_eq!(in_cib(&world, "second", 1), None);
    assert_eq!(in_cib(&world, "second", 2).as_deref(), Some("100"));
    world.request(1, &update("second", "0"));
    world.deliver_all();
    assert_eq!(in_cib(&world, "second", 1).as_deref(), Some("0"));
}

#[test]
fn a_secret_is_neither_logged_nor_returned_to_a_reader() {
    let mut world = with_acls(1);
    world.request(1, &update("db_password", "x1y2"));
    world.deliver_all();
    for (uid, is_shown) in [(READER, false), (0, true)] {
        let conn = world.request_as(1, uid, r#"<x task="query" attr_name="db_password"/>"#);
        assert_eq!(world.replies(1, conn).concat().contains("x1y2"), is_shown);
    }
    assert!(!world.members[&1].logs.concat().contains("x1y2"));
}
