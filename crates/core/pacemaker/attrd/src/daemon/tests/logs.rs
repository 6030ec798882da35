//! The log lines that upstream's cts-attrd matches, masked secrets, and the variables of alerts.

use messaging::cluster::{DaemonType, Destination};

use super::cluster::World;

#[test]
fn requests_are_logged_as_upstream_logs_them() {
    let mut world = World::new(1);
    for (request, line) in [
        (
            r#"task="update-delay" attr_name="a" attr_dampening="5""#,
            ": Error (Attribute a does not exist)",
        ),
        (
            r#"task="update" attr_name="a" attr_value="1" attr_host="N1""#,
            "Setting a[N1] in instance_attributes: (unset) -> 1 | from n1 with no write delay",
        ),
        (
            r#"task="update-delay" attr_name="a" attr_dampening="5""#,
            "Update attribute a delay to 5000ms (5)",
        ),
        (
            r#"task="update" attr_name="a""#,
            "Setting a[n1] in instance_attributes: 1 -> (unset) | from n1 with 5s write delay",
        ),
        (
            r#"task="update" attr_name="b" attr_value="1" attr_set="foo" attr_is_private="1""#,
            "Processed 1 private change for b (set foo)",
        ),
        (
            r#"task="update" attr_name="c" attr_value="1" attr_sync_point="cluster""#,
            " for reached cluster sync point",
        ),
        (
            r#"task="update" attr_name="d" attr_value="1" attr_dampening="soon""#,
            "Ignoring invalid delay soon for attribute d",
        ),
    ] {
        world.request(1, &format!("<x {request}/>"));
        world.deliver_all();
        let logs = std::mem::take(&mut world.members.get_mut(&1).expect("running").logs);
        assert!(logs.iter().any(|logged| logged.ends_with(line)), "{line}: {logs:?}");
    }
}

#[test]
fn the_loss_of_corosync_is_logged_as_upstream_logs_it() {
    let mut world = World::new(1);
    let now = world.now();
    let lost = messaging::cpg::Event::Lost { why: "closed".into() };
    world.members.get_mut(&1).expect("running").attrs.on_cluster_event(now, lost);
    world.pump(1);
    let logs = &world.members[&1].logs;
    let prefix = "Lost connection to Corosync process group";
    assert!(logs.iter().any(|line| line.starts_with(prefix)), "{logs:?}");
}

#[test]
fn an_alert_has_the_id_of_a_node_that_the_update_names() {
    let mut world = World::with_alert();
    world.request(1, r#"<x task="update" attr_name="a" attr_value="1" attr_host="N1"/>"#);
    world.deliver_all();
    let sent = world.members[&1].to_executor.concat();
    assert!(sent.contains(r#"CRM_alert_nodeid="1""#), "{sent}");
    let logs = &world.members[&1].logs;
    assert!(logs.iter().any(|line| line == "Sending attribute alert via a to (null)"), "{logs:?}");
}

#[test]
fn a_value_that_was_never_set_causes_no_alert() {
    let mut world = World::with_alert();
    let mut alerts_after = |request: &str| {
        world.request(1, request);
        world.settle();
        world.members[&1].to_executor.concat().matches("CRM_alert_attribute_name=\"a\"").count()
    };
    assert_eq!(alerts_after(r#"<x task="update" attr_name="a"/>"#), 0);
    assert_eq!(alerts_after(r#"<x task="refresh"/>"#), 0);
    assert_eq!(alerts_after(r#"<x task="update" attr_name="a" attr_value="1"/>"#), 1);
    assert_eq!(alerts_after(r#"<x task="update" attr_name="a"/>"#), 2);
}

#[test]
fn a_secret_for_an_unknown_node_is_masked() {
    let mut world = World::new(1);
    world.request(
        1,
        r#"<x task="update" attr_name="password" attr_value="hunter2" attr_host="n9"/>"#,
    );
    world.settle();
    assert_logged_without_secret(&world, "Cannot update password[n9]");
}

#[test]
fn conflicting_secrets_are_masked() {
    let mut world = World::new(2);
    world.request(1, r#"<x task="update" attr_name="password" attr_value="hunter2"/>"#);
    world.settle();
    let sync = r#"<x task="sync-response">
        <x task="update" attr_name="password" attr_value="hunter3" attr_host="n1"/></x>"#;
    world.post(2, &Destination::All, DaemonType::ATTRD, sync);
    world.deliver_all();
    assert_logged_without_secret(&world, "password[n1]: local value");
}

fn assert_logged_without_secret(world: &World, prefix: &str) {
    let logs = &world.members[&1].logs;
    assert!(logs.iter().any(|line| line.starts_with(prefix)), "{logs:?}");
    assert_eq!(logs.iter().find(|line| line.contains("hunter")), None);
}
