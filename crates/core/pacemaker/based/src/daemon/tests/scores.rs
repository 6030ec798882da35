//! Permanent promotion scores on a failing disk [BASED-32].

use std::time::Duration;

use sansio::edge::Conn;

use super::disk::{EIO, ENOSPC, checking, file, started_on, with_writes_disabled};
use super::kit::{Kit, ROOT, SYNC, code, request};

const ETIME: i32 = -62;
const STANDBY: &str = r#"<nvpair id="standby" name="standby" value="on"/>"#;

fn on_nodes(operation: &str, data: &str) -> String {
    request(operation, SYNC, "cib_section=\"nodes\"", data)
}

fn pair(value: u32) -> String {
    format!(r#"<nvpair id="score" name="master-db" value="{value}"/>"#)
}

fn node(id: u32, pairs: &str) -> String {
    let set = format!(r#"<instance_attributes id="nodes-{id}">{pairs}</instance_attributes>"#);
    format!(r#"<node id="{id}" uname="n{id}">{set}</node>"#)
}

fn score(value: u32) -> String {
    on_nodes("cib_modify", &node(1, &pair(value)))
}

/// Node 1 has no attributes, and node 2 is in standby.
fn two_nodes() -> (Kit, Conn) {
    let (mut kit, conn) = checking();
    let nodes = format!(r#"<nodes><node id="1" uname="n1"/>{}</nodes>"#, node(2, STANDBY));
    assert_eq!(code(&kit.call(conn, &on_nodes("cib_modify", &nodes))), Some(0));
    kit.pass(Duration::from_secs(1));
    (kit, conn)
}

fn assert_durable(kit: &Kit) {
    let current = file(kit);
    assert!(kit.folder.after_power_loss().into_iter().all(|left| started_on(left) == current));
}

#[test]
fn a_score_takes_effect_on_a_full_disk_and_is_saved_later() {
    let (mut kit, conn) = two_nodes();
    kit.folder.faults.full = true;
    let update = on_nodes("cib_modify", &pair(2));
    for (text, value) in [(&score(1), 1), (&update, 2), (&update, 2)] {
        assert_eq!(code(&kit.call(conn, text)), Some(ETIME), "{text}");
        assert!(kit.cib().contains(&pair(value)), "{text}");
    }
    let delete = on_nodes("cib_delete", r#"<nvpair id="score" name="master-db"/>"#);
    assert_eq!(code(&kit.call(conn, &delete)), Some(ETIME));
    assert!(!kit.cib().contains("master-db"));
    let remote = node(3, &pair(3)).replace("<node ", "<node type=\"remote\" ");
    let create = on_nodes("cib_modify", &format!("<nodes>{remote}</nodes>"));
    assert_eq!(code(&kit.call(conn, &create)), Some(ETIME));
    kit.folder.faults.full = false;
    kit.pass(Duration::from_secs(3));
    assert!(kit.cib().contains(&pair(3)));
    assert_durable(&kit);
}

#[test]
fn a_series_of_scores_waits_only_once_for_a_stalled_disk() {
    let (mut kit, conn) = two_nodes();
    kit.hangs = true;
    assert_eq!(kit.call(conn, &score(1)), []);
    assert!(kit.cib().contains(&pair(1)));
    kit.pass(Duration::from_millis(999));
    assert_eq!(kit.got(conn), []);
    kit.pass(Duration::from_millis(1));
    assert_eq!(code(&kit.got(conn)), Some(ETIME));
    assert!(kit.logged("A promotion score is in effect"));
    for value in 1..8 {
        assert_eq!(code(&kit.call(conn, &score(value))), Some(ETIME));
        assert!(kit.cib().contains(&pair(value)));
        kit.pass(Duration::from_secs(1));
    }
    kit.hangs = false;
    while kit.complete_next() {}
    assert_eq!(kit.got(conn), [], "no request gets a second reply");
    assert_eq!(code(&kit.call(conn, &score(9))), Some(0));
    assert_durable(&kit);
}

#[test]
fn other_changes_keep_waiting_when_a_score_times_out() {
    let (mut kit, conn) = two_nodes();
    let other = kit.connect("cib_rw", ROOT);
    (kit.hangs, kit.passes_checks) = (true, true);
    assert_eq!(kit.call(other, &on_nodes("cib_delete", STANDBY)), []);
    assert_eq!(kit.call(conn, &score(1)), []);
    kit.pass(Duration::from_secs(3));
    assert_eq!((code(&kit.got(conn)), code(&kit.got(other))), (Some(ETIME), None));
    while kit.complete_next() {}
    assert_eq!(code(&kit.got(other)), Some(0));
}

#[test]
fn a_request_that_changes_more_than_scores_is_refused() {
    let (mut kit, conn) = two_nodes();
    kit.folder.faults.full = true;
    let inputs = [
        node(2, &(pair(1) + &STANDBY.replace("\"on\"", "\"off\""))),
        pair(1).replace("score", "standby"),
        node(1, &pair(1)).replace("n1", "renamed"),
        node(2, &pair(1)).replace("instance_attributes", "utilization").replace("nodes-", "u-"),
    ];
    // The test write refuses them in the first round, and the known fault in the second.
    for value in [5, 6] {
        let before = kit.cib();
        for input in &inputs {
            let text = on_nodes("cib_modify", &input.replace("\"score\"", "\"other\""));
            assert_eq!(code(&kit.call(conn, &text)), Some(ENOSPC), "{text}");
        }
        assert_eq!(kit.cib(), before);
        assert_eq!(code(&kit.call(conn, &score(value))), Some(ETIME));
    }
}

#[test]
fn a_score_is_not_acknowledged_if_writes_were_disabled_by_a_fault() {
    let mut kit = with_writes_disabled();
    kit.message("n2", &on_nodes("cib_create", &node(1, STANDBY)));
    let conn = kit.connect("cib_rw", ROOT);
    for _ in 0..2 {
        assert_eq!(code(&kit.call(conn, &score(1))), Some(ETIME));
        assert!(kit.cib().contains(&pair(1)));
    }
    assert_eq!(code(&kit.call(conn, &on_nodes("cib_delete", STANDBY))), Some(EIO));
}
