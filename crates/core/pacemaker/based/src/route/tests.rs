//! The routes of recorded messages, and of the kinds of message that the recording lacks.

use super::*;

fn request(text: &str) -> Request {
    Request::parse(text.as_bytes()).expect("XML")
}

/// The route of a message from the node `from` on the node `local_name`.
fn route(text: &str, from: &str, local_name: &str, primary: bool) -> PeerRoute {
    let mut request = request(text);
    request.set("src", from);
    let operation = request.operation().expect("it is one");
    peer_message(operation, &request, local_name, primary)
}

const EXECUTE: PeerRoute = PeerRoute::Execute { reply_to_peer: false, reply_to_client: false };
const REPLY_TO_CLIENT: PeerRoute =
    PeerRoute::Execute { reply_to_peer: false, reply_to_client: true };
const REPLY_TO_PEER: PeerRoute = PeerRoute::Execute { reply_to_peer: true, reply_to_client: false };

#[test]
fn recorded_messages() {
    let mut lines = 0;
    for line in include_str!("../../testdata/recorded.txt").lines() {
        let Some((node, rest)) = line.split_once(' ').filter(|(node, _)| *node != "#") else {
            continue;
        };
        let (to, text) = rest.split_once(' ').expect("a destination");
        let from = format!("n{node}");
        lines += 1;
        for (local_name, primary) in [("n1", false), ("n2", true)] {
            // The cluster layer drops messages that are addressed to other nodes.
            if to != "*" && to != local_name {
                continue;
            }
            let expected = match request(text).operation_name() {
                "cib_modify" | "cib_delete" if local_name == from => REPLY_TO_CLIENT,
                "cib_modify" | "cib_delete" => EXECUTE,
                "ping" if to == "*" => REPLY_TO_PEER,
                "ping" => PeerRoute::PingReply,
                // This is a reply for a client of the node that it names.
                _ if text.contains(&format!("cib_isreplyto=\"{local_name}\"")) => REPLY_TO_CLIENT,
                _ => EXECUTE,
            };
            assert_eq!(route(text, &from, local_name, primary), expected, "{local_name}: {text}");
        }
    }
    assert_eq!(lines, 9);
}

#[test]
fn the_primary_coordinates_an_upgrade() {
    let text = r#"<a cib_op="cib_upgrade" cib_delegated_from="n1"/>"#;
    assert_eq!(route(text, "n1", "n1", false), PeerRoute::Ignore);
    assert_eq!(route(text, "n1", "n1", true), REPLY_TO_CLIENT);
    assert_eq!(route(text, "n1", "n2", true), EXECUTE);
    let limited =
        r#"<a cib_op="cib_upgrade" cib_schema_max="pacemaker-3.9" cib_delegated_from="n1"/>"#;
    assert_eq!(route(limited, "n2", "n1", false), REPLY_TO_CLIENT);
    assert_eq!(route(limited, "n2", "n3", false), EXECUTE);
    let refused = r#"<a cib_op="cib_upgrade" cib_isreplyto="n1" cib_upgrade_rc="-211" cib_delegated_from="n1"/>"#;
    assert_eq!(route(refused, "n2", "n1", false), PeerRoute::UpgradeRejected);
    assert_eq!(route(refused, "n2", "n3", false), PeerRoute::Ignore);
}

/// A relayed reply would not end the timeout, so the client would get a second reply.
#[test]
fn an_upgrade_addressed_to_one_node_has_no_relayed_reply() {
    let text = r#"<a cib_op="cib_upgrade" cib_host="n2" cib_delegated_from="n1"/>"#;
    assert_eq!(route(text, "n1", "n2", true), EXECUTE);
    assert_eq!(route(text, "n1", "n2", false), PeerRoute::Ignore);
    let reply = r#"<a cib_op="cib_upgrade" cib_isreplyto="n1" cib_rc="0"/>"#;
    assert_eq!(route(reply, "n2", "n1", false), PeerRoute::Ignore);
}

#[test]
fn a_request_addressed_to_one_node_is_executed_there() {
    let text = r#"<a cib_op="cib_query" cib_host="N2" cib_delegated_from="n1"/>"#;
    assert_eq!(route(text, "n1", "n2", false), REPLY_TO_PEER);
    assert_eq!(route(text, "n1", "n3", false), PeerRoute::Ignore);
    let reply = r#"<a cib_op="cib_query" cib_isreplyto="n1"/>"#;
    assert_eq!(route(reply, "n2", "n1", false), PeerRoute::RelayReply);
    let text = r#"<a cib_op="cib_sync" cib_host="n2" cib_delegated_from="n1"/>"#;
    assert_eq!(route(text, "n1", "n2", false), REPLY_TO_PEER);
    let text = r#"<a cib_op="cib_sync_one" cib_delegated_from="n1"/>"#;
    assert_eq!(route(text, "n1", "n2", false), EXECUTE);
}

#[test]
fn a_legacy_update_causes_a_full_sync() {
    let text = r#"<a cib_op="cib_apply_diff" cib_update="true" cib_isreplyto="n1"/>"#;
    assert_eq!(route(text, "n2", "n1", false), PeerRoute::LegacyUpdate);
    let text = r#"<a cib_op="cib_modify" cib_isreplyto="n1"/>"#;
    assert_eq!(route(text, "n2", "n1", false), PeerRoute::Ignore);
}

#[test]
fn farewells() {
    let text = r#"<a cib_op="cib_shutdown_req"/>"#;
    assert_eq!(route(text, "n2", "n1", false), REPLY_TO_PEER);
    let text = r#"<a cib_op="cib_shutdown_req" cib_isreplyto="n1"/>"#;
    assert_eq!(route(text, "n2", "n1", false), EXECUTE);
}

fn peers_cannot_request_node_local_operations() {
    for name in ["cib_master", "cib_slave", "cib_slave_all", "cib_schemas"] {
        let text = format!("<a cib_op=\"{name}\"/>");
        assert_eq!(route(&text, "n2", "n1", false), PeerRoute::Ignore, "{name}");
    }
}

#[test]
fn node_local_operations_from_peers_are_ignored() {
    peers_cannot_request_node_local_operations();
}

#[cfg(debug_assertions)]
pub(crate) const RULES: &[fn()] = &[peers_cannot_request_node_local_operations];

#[test]
fn routes_of_client_requests() {
    let route_of = |name: &str, host: Option<&str>, stand_alone| {
        client_request(Operation::from_wire(name).expect("it is one"), host, "n1", stand_alone)
    };
    assert_eq!(route_of("cib_query", None, false), ClientRoute::Execute);
    assert_eq!(route_of("cib_query", Some("N1"), false), ClientRoute::Execute);
    assert_eq!(route_of("cib_query", Some("n2"), false), ClientRoute::Forward);
    assert_eq!(route_of("cib_modify", None, false), ClientRoute::Forward);
    assert_eq!(route_of("cib_modify", Some("n1"), false), ClientRoute::Forward);
    assert_eq!(route_of("cib_modify", None, true), ClientRoute::Execute);
    assert_eq!(route_of("cib_master", None, false), ClientRoute::Execute);
    assert_eq!(route_of("cib_schemas", Some("n2"), false), ClientRoute::Execute);
    assert_eq!(route_of("cib_sync", None, false), ClientRoute::Execute);
    assert_eq!(route_of("cib_upgrade", None, false), ClientRoute::Forward);
}
