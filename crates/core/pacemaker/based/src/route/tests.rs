//! Routes of recorded messages, and of each kind that a recording lacks.

use super::*;

fn request(text: &str) -> Request {
    Request::parse(text.as_bytes()).expect("XML")
}

/// The route of a message of `from` on the node `own`.
fn route(text: &str, from: &str, own: &str, primary: bool) -> Peer {
    let mut request = request(text);
    request.set("src", from);
    let operation = request.operation().expect("it is one");
    peer(operation, &request, own, primary)
}

const PERFORM: Peer = Peer::Perform { reply: false, notify: false };
const ANSWER: Peer = Peer::Perform { reply: false, notify: true };
const REPLY: Peer = Peer::Perform { reply: true, notify: false };

#[test]
fn recorded_messages() {
    let mut lines = 0;
    for line in include_str!("../../testdata/recorded.txt").lines() {
        let Some((node, rest)) = line.split_once(' ').filter(|(node, _)| *node != "#") else {
            continue;
        };
        let (to, text) = rest.split_once(' ').expect("who it is for");
        let from = format!("n{node}");
        lines += 1;
        for (own, primary) in [("n1", false), ("n2", true)] {
            // The layer below drops what is for others.
            if to != "*" && to != own {
                continue;
            }
            let expected = match request(text).name() {
                "cib_modify" | "cib_delete" if own == from => ANSWER,
                "cib_modify" | "cib_delete" => PERFORM,
                "ping" if to == "*" => REPLY,
                "ping" => Peer::Pong,
                // It answers a client of the node that it names.
                _ if text.contains(&format!("cib_isreplyto=\"{own}\"")) => ANSWER,
                _ => PERFORM,
            };
            assert_eq!(route(text, &from, own, primary), expected, "{own}: {text}");
        }
    }
    assert_eq!(lines, 9);
}

#[test]
fn an_upgrade_is_the_primarys() {
    let text = r#"<a cib_op="cib_upgrade" cib_delegated_from="n1"/>"#;
    assert_eq!(route(text, "n1", "n1", false), Peer::Ignore);
    assert_eq!(route(text, "n1", "n1", true), ANSWER);
    assert_eq!(route(text, "n1", "n2", true), PERFORM);
    let limited =
        r#"<a cib_op="cib_upgrade" cib_schema_max="pacemaker-3.9" cib_delegated_from="n1"/>"#;
    assert_eq!(route(limited, "n2", "n1", false), ANSWER);
    assert_eq!(route(limited, "n2", "n3", false), PERFORM);
    let refused = r#"<a cib_op="cib_upgrade" cib_isreplyto="n1" cib_upgrade_rc="-211" cib_delegated_from="n1"/>"#;
    assert_eq!(route(refused, "n2", "n1", false), Peer::UpgradeRefused);
    assert_eq!(route(refused, "n2", "n3", false), Peer::Ignore);
}

#[test]
fn what_is_for_one_node_is_performed_there() {
    let text = r#"<a cib_op="cib_query" cib_host="N2" cib_delegated_from="n1"/>"#;
    assert_eq!(route(text, "n1", "n2", false), REPLY);
    assert_eq!(route(text, "n1", "n3", false), Peer::Ignore);
    let reply = r#"<a cib_op="cib_query" cib_isreplyto="n1"/>"#;
    assert_eq!(route(reply, "n2", "n1", false), Peer::Forward);
    let text = r#"<a cib_op="cib_sync" cib_host="n2" cib_delegated_from="n1"/>"#;
    assert_eq!(route(text, "n1", "n2", false), REPLY);
    let text = r#"<a cib_op="cib_sync_one" cib_delegated_from="n1"/>"#;
    assert_eq!(route(text, "n1", "n2", false), PERFORM);
}

#[test]
fn the_protocol_of_old_is_answered_by_asking_for_everything() {
    let text = r#"<a cib_op="cib_apply_diff" cib_update="true" cib_isreplyto="n1"/>"#;
    assert_eq!(route(text, "n2", "n1", false), Peer::Legacy);
    let text = r#"<a cib_op="cib_modify" cib_isreplyto="n1"/>"#;
    assert_eq!(route(text, "n2", "n1", false), Peer::Ignore);
}

#[test]
fn farewells() {
    let text = r#"<a cib_op="cib_shutdown_req"/>"#;
    assert_eq!(route(text, "n2", "n1", false), REPLY);
    let text = r#"<a cib_op="cib_shutdown_req" cib_isreplyto="n1"/>"#;
    assert_eq!(route(text, "n2", "n1", false), PERFORM);
}

fn nobody_makes_another_the_primary() {
    for name in ["cib_master", "cib_slave", "cib_slave_all", "cib_schemas"] {
        let text = format!("<a cib_op=\"{name}\"/>");
        assert_eq!(route(&text, "n2", "n1", false), Peer::Ignore, "{name}");
    }
}

#[test]
fn what_a_node_does_with_itself_no_peer_asks_for() {
    nobody_makes_another_the_primary();
}

#[cfg(debug_assertions)]
pub(crate) const RULES: &[fn()] = &[nobody_makes_another_the_primary];

#[test]
fn of_clients() {
    let here = |name: &str, host: Option<&str>, stand_alone| {
        local(Operation::from_wire(name).expect("it is one"), host, "n1", stand_alone)
    };
    assert_eq!(here("cib_query", None, false), Local::Here);
    assert_eq!(here("cib_query", Some("N1"), false), Local::Here);
    assert_eq!(here("cib_query", Some("n2"), false), Local::Forward);
    assert_eq!(here("cib_modify", None, false), Local::Forward);
    assert_eq!(here("cib_modify", Some("n1"), false), Local::Forward);
    assert_eq!(here("cib_modify", None, true), Local::Here);
    assert_eq!(here("cib_master", None, false), Local::Here);
    assert_eq!(here("cib_schemas", Some("n2"), false), Local::Here);
    assert_eq!(here("cib_sync", None, false), Local::Here);
    assert_eq!(here("cib_upgrade", None, false), Local::Forward);
}
