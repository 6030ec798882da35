//! The requests of local clients, and their replies and notifications.

use cib::CallOptions;
use messaging::cpg::Event;
use messaging::ipc::Flags;
use sansio::edge::{Input, Output};

use super::kit::{CLUSTER, ClientMessage, Kit, MEMBER, PROPERTY, ROOT, SYNC, code, request};

#[test]
fn a_client_registers_and_gets_its_id() {
    let mut kit = Kit::new();
    let conn = kit.connect("cib_rw", ROOT);
    let got = kit.call(conn, r#"<c cib_op="register" cib_clientname="me" cib_callopt="4096"/>"#);
    let [ClientMessage::Response(1, text)] = &got[..] else { panic!("{got:?}") };
    let start = r#"<cib_common_callback_worker cib_op="register" cib_clientid=""#;
    assert!(text.starts_with(start) && text.len() == start.len() + 36 + 3, "{text}");
    // A client that expects no response gets none.
    assert_eq!(kit.call(conn, r#"<c cib_op="register" cib_callopt="0"/>"#), []);
}

#[test]
fn answers_are_responses_or_events_as_asked() {
    let mut kit = Kit::new();
    let conn = kit.connect("cib_ro", CLUSTER);
    let got = kit.call(conn, &request("cib_query", SYNC, "cib_section=\"nodes\"", ""));
    let [ClientMessage::Response(1, text)] = &got[..] else { panic!("{got:?}") };
    assert!(
        text.starts_with(r#"<cib-reply t="cib" cib_op="cib_query" cib_callid="5" cib_clientid=""#)
    );
    let end = r#" cib_callopt="4096" cib_rc="0"><cib_calldata><nodes/></cib_calldata></cib-reply>"#;
    assert!(text.ends_with(end), "{text}");
    let got = kit.call(conn, &request("cib_query", 0, "cib_section=\"nodes\"", ""));
    assert!(matches!(&got[..], [ClientMessage::Event(_)]), "{got:?}");
    // `cib_discard_reply` suppresses the reply.
    assert_eq!(kit.call(conn, &request("cib_query", 16, "", "")), []);
}

/// [BASED-33]
#[test]
fn sbd_gets_the_cib_in_a_form_that_older_libraries_read() {
    let mut kit = Kit::new();
    let [writer, sbd, other] = [(); 3].map(|()| kit.connect("cib_rw", ROOT));
    for (conn, name) in [(sbd, "sbd:pcmk"), (other, "crm_mon")] {
        kit.call(conn, &format!("<c cib_op='register' cib_clientname='{name}'/>"));
        kit.call(
            conn,
            "<c cib_op='cib_notify' cib_notify_type='cib_diff_notify' cib_notify_activate='1'/>",
        );
    }
    let text_of = |got: &[ClientMessage]| match got {
        [ClientMessage::Event(text) | ClientMessage::Response(_, text)] => text.clone(),
        _ => panic!("{got:?}"),
    };
    let change = "<cib crm_feature_set='3.19.6'><configuration><nodes><node id='1' uname='n1'/></nodes>\
        </configuration><status><node_state id='1' in_ccm='1700000000' crmd='0'/></status></cib>";
    let modify = request("cib_modify", SYNC | CallOptions::CAN_CREATE.bits(), "", change);
    assert_eq!(code(&kit.call(writer, &modify)), Some(0));
    for (conn, notification, state, has_actual_feature_set) in [
        (sbd, text_of(&kit.got(sbd)), r#"in_ccm="true" crmd="offline""#, false),
        (other, text_of(&kit.got(other)), r#"in_ccm="1700000000" crmd="0""#, true),
    ] {
        let answer = text_of(&kit.call(conn, &request("cib_query", SYNC, "", "")));
        assert!(conn != sbd || !notification.contains(" digest="), "{notification}");
        for text in [notification, answer] {
            assert!(text.contains(state), "{text}");
            let mut roots = text.split("<cib ").skip(1).filter_map(|it| it.split('>').next());
            let is_actual = roots.any(|it| it.contains("3.19.6"));
            assert_eq!(is_actual, has_actual_feature_set, "{text}");
        }
    }
}

#[test]
fn an_unknown_operation_is_answered() {
    let mut kit = Kit::new();
    let conn = kit.connect("cib_rw", ROOT);
    assert_eq!(code(&kit.call(conn, &request("cib_bogus", SYNC, "", ""))), Some(-22));
}

#[test]
fn a_change_is_applied_stamped_and_notified() {
    let mut kit = Kit::new();
    let (writer, reader) = (kit.connect("cib_rw", ROOT), kit.connect("cib_ro", CLUSTER));
    let notify =
        r#"<c cib_op="cib_notify" cib_notify_type="cib_diff_notify" cib_notify_activate="1"/>"#;
    let got = kit.call(reader, notify);
    assert!(
        matches!(&got[..], [ClientMessage::Response(_, ack)] if ack.contains("status=\"0\"")),
        "{got:?}"
    );
    let text =
        request("cib_modify", SYNC, "cib_section=\"crm_config\" cib_clientname=\"w\"", PROPERTY);
    assert_eq!(code(&kit.call(writer, &text)), Some(0));
    let got = kit.got(reader);
    let [ClientMessage::Event(notice)] = &got[..] else { panic!("{got:?}") };
    assert!(
        notice.starts_with(r#"<notify t="cib_notify" subt="cib_diff_notify" cib_op="cib_modify""#)
    );
    for part in [
        r#"cib_clientname="w" cib_callid="5" src="localhost" cib_rc="0" cib_object_type="crm_config""#,
        r#"<cib_generation><generation_tuple crm_feature_set="3.16.1""#,
        "<cib_update><crm_config>",
        "<cib_update_result><diff format=\"2\"",
    ] {
        assert!(notice.contains(part), "{part} in {notice}");
    }
    let cib = kit.cib();
    assert!(cib.contains(r#"cib-last-written="Thu Jan  1 00:00:00 1970" update-origin="localhost" update-client="w" update-user="root""#), "{cib}");
    // No notification is sent for an inhibited change, or to a client that has unsubscribed.
    let quiet = request(
        "cib_modify",
        SYNC | 1 << 16,
        "cib_section=\"nodes\"",
        "<nodes><node id=\"1\" uname=\"a\"/></nodes>",
    );
    assert_eq!(code(&kit.call(writer, &quiet)), Some(0));
    assert_eq!(kit.got(reader), []);
    let off = notify.replace("activate=\"1\"", "activate=\"0\"");
    kit.call(reader, &off);
    assert_eq!(code(&kit.call(writer, &request("cib_bump", SYNC, "", ""))), Some(0));
    assert_eq!(kit.got(reader), []);
}

#[test]
fn an_unknown_notification_is_an_invalid_parameter() {
    let mut kit = Kit::new();
    let conn = kit.connect("cib_rw", ROOT);
    let text = r#"<c cib_op="cib_notify" cib_notify_type="cib_odd" cib_notify_activate="1"/>"#;
    let got = kit.call(conn, text);
    assert!(
        matches!(&got[..], [ClientMessage::Response(_, ack)] if ack.contains("status=\"2\"")),
        "{got:?}"
    );
}

#[test]
fn a_replacement_is_notified_as_2_1_5_expects() {
    let mut kit = Kit::new();
    let (writer, reader) = (kit.connect("cib_rw", ROOT), kit.connect("cib_ro", CLUSTER));
    kit.call(
        reader,
        r#"<c cib_op="cib_notify" cib_notify_type="cib_refresh_notify" cib_notify_activate="1"/>"#,
    );
    let nodes = "<nodes><node id=\"1\" uname=\"a\"/></nodes>";
    let text = request("cib_replace", SYNC, "cib_section=\"nodes\"", nodes);
    assert_eq!(code(&kit.call(writer, &text)), Some(0));
    let got = kit.got(reader);
    let [ClientMessage::Event(notice)] = &got[..] else { panic!("{got:?}") };
    let start = r#"<notify-replace t="cib_notify" subt="cib_refresh_notify" cib_op="cib_replace" cib_rc="0" cib_change_section="1"><cib-replace-generation><generation_tuple crm_feature_set="#;
    assert!(notice.starts_with(start), "{notice}");
    let text = request("cib_erase", SYNC, "", "");
    assert_eq!(code(&kit.call(writer, &text)), Some(0));
    let got = kit.got(reader);
    assert!(
        matches!(&got[..], [ClientMessage::Event(n)] if n.contains("cib_change_section=\"7\"")),
        "{got:?}"
    );
}

fn readers_change_nothing() {
    let mut kit = Kit::new();
    let (before, conn) = (kit.cib(), kit.connect("cib_ro", ROOT));
    let text = request("cib_modify", SYNC, "cib_section=\"crm_config\"", PROPERTY);
    assert_eq!(code(&kit.call(conn, &text)), Some(-13));
    for name in ["cib_erase", "cib_bump", "cib_sync", "cib_slave", "cib_shutdown_req"] {
        assert_eq!(code(&kit.call(conn, &request(name, SYNC, "", ""))), Some(-13), "{name}");
    }
    assert_eq!(kit.cib(), before);
    // A member of the cluster group may change what the ACLs allow, but not the primary role.
    let conn = kit.connect("cib_rw", MEMBER);
    assert_eq!(code(&kit.call(conn, &request("cib_slave", SYNC, "", ""))), Some(-13));
    assert!(kit.based.is_primary());
    let conn = kit.connect("cib_rw", CLUSTER);
    assert_eq!(code(&kit.call(conn, &request("cib_slave", SYNC, "", ""))), Some(0));
    assert_eq!(code(&kit.call(conn, &request("cib_ismaster", SYNC, "", ""))), Some(-1));
}

#[test]
fn a_read_only_client_changes_nothing() {
    readers_change_nothing();
}

#[test]
fn a_dry_run_changes_nothing_and_sends_no_notification() {
    let mut kit = Kit::new();
    let (writer, reader) = (kit.connect("cib_rw", ROOT), kit.connect("cib_ro", CLUSTER));
    kit.call(
        reader,
        r#"<c cib_op="cib_notify" cib_notify_type="cib_diff_notify" cib_notify_activate="1"/>"#,
    );
    let before = kit.cib();
    let text = request("cib_modify", SYNC | 1 << 9, "cib_section=\"crm_config\"", PROPERTY);
    kit.send(writer, Flags::CLIENT_RESPONSE, text.as_bytes());
    assert_eq!(code(&kit.got(writer)), Some(0));
    assert_eq!((kit.cib(), kit.got(reader)), (before, vec![]));
}

#[test]
fn a_transaction_request_outside_a_commit_is_ignored() {
    let mut kit = Kit::new();
    let (before, conn) = (kit.cib(), kit.connect("cib_rw", ROOT));
    let text = request("cib_modify", SYNC | 1 << 10, "cib_section=\"crm_config\"", PROPERTY);
    kit.send(conn, Flags::CLIENT_RESPONSE, text.as_bytes());
    assert_eq!((kit.got(conn), kit.cib()), (vec![], before));
}

#[test]
fn malformed_messages_are_refused() {
    let mut kit = Kit::new();
    let conn = kit.connect("cib_rw", ROOT);
    for bad in [&b"<a"[..], b"", b"\xff\xfe", b"<a>&unknown;</a>"] {
        kit.send(conn, Flags::CLIENT_RESPONSE, bad);
        let got = kit.got(conn);
        assert!(
            matches!(&got[..], [ClientMessage::Response(_, n)] if n.starts_with("<nack") && n.contains("status=\"76\"")),
            "{got:?}"
        );
    }
    // The connection stays usable.
    assert_eq!(code(&kit.call(conn, &request("noop", SYNC, "", ""))), Some(0));
}

#[test]
fn an_oversized_reply_becomes_an_error() {
    let mut kit = Kit::new();
    let conn = kit.connect("cib_rw", ROOT);
    let mut seed = 1_u64;
    let mut noise = || {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        format!("{seed:016x}")
    };
    for set in 0..24 {
        let pairs: String = (0..400)
            .map(|n| {
                format!(
                    "<nvpair id=\"p{set}-{n}\" name=\"n{n}\" value=\"{}{}{}\"/>",
                    noise(),
                    noise(),
                    noise()
                )
            })
            .collect();
        let data = format!(
            "<crm_config><cluster_property_set id=\"s{set}\">{pairs}</cluster_property_set></crm_config>"
        );
        let text = request("cib_modify", SYNC, "cib_section=\"crm_config\"", &data);
        assert_eq!(code(&kit.call(conn, &text)), Some(0));
    }
    assert_eq!(code(&kit.call(conn, &request("cib_query", SYNC, "", ""))), Some(-90));
}

fn slow_clients_are_evicted() {
    let mut kit = Kit::new();
    let (slow, daemon) = (kit.connect("cib_ro", ROOT), kit.connect("cib_ro", CLUSTER));
    kit.call(
        daemon,
        r#"<c cib_op="register" cib_clientname="pacemaker-controld" cib_callopt="4096"/>"#,
    );
    kit.input(Input::Blocked(slow));
    assert_eq!(kit.got(slow), [ClientMessage::Closed]);
    kit.input(Input::Blocked(daemon));
    assert_eq!(kit.got(daemon), []);
    // A daemon's name does not make an unprivileged client a daemon.
    let impostor = kit.connect("cib_ro", MEMBER);
    kit.call(
        impostor,
        r#"<c cib_op="register" cib_clientname="pacemaker-controld" cib_callopt="4096"/>"#,
    );
    kit.input(Input::Blocked(impostor));
    assert_eq!(kit.got(impostor), [ClientMessage::Closed]);
}

#[test]
fn a_client_that_does_not_read_is_evicted() {
    slow_clients_are_evicted();
}

#[test]
fn a_client_that_connects_during_congestion_does_not_stay_blocked() {
    for (service, expected) in [("cib_rw", &[2, 0][..]), ("cib_ro", &[])] {
        let mut kit = Kit::new();
        kit.based.on_cluster_event(kit.now, Event::Congested(true));
        kit.connect(service, ROOT);
        kit.based.on_cluster_event(kit.now, Event::Congested(false));
        kit.last.extend(std::iter::from_fn(|| kit.based.out.pop()));
        let levels = kit.last.iter().filter_map(|output| match output {
            Output::FlowControl { level, .. } => Some(*level),
            _ => None,
        });
        assert_eq!(levels.collect::<Vec<_>>(), expected, "{service}");
    }
}

#[test]
fn an_invalid_cib_is_reported() {
    let cib = RESTRICTED.replace("<nodes/>", "<nonsense/>");
    let cib = ha_xml::Document::parse(cib.as_bytes()).expect("XML");
    let mut kit = Kit::on(&cib, |_| {});
    assert!(kit.logged("cannot be used"));
    let conn = kit.connect("cib_rw", ROOT);
    let got = kit.call(conn, &request("cib_query", SYNC, "cib_section=\"nodes\"", ""));
    assert_eq!(code(&got), Some(-203));
    assert!(
        matches!(&got[..], [ClientMessage::Response(_, text)] if text.contains("<cib_calldata><cib "))
    );
    assert_eq!(code(&kit.call(conn, &request("cib_bump", SYNC, "", ""))), Some(-203));
}

#[cfg(debug_assertions)]
pub(super) const RULES: &[fn()] =
    &[readers_change_nothing, slow_clients_are_evicted, notifications_are_filtered];

/// alice's group may read `crm_config`, except for one value.
pub(super) const RESTRICTED: &str = r#"<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="9" num_updates="0" admin_epoch="0"><configuration><crm_config><cluster_property_set id="o"><nvpair id="o-1" name="enable-acl" value="true"/><nvpair id="o-2" name="secret" value="swordfish"/></cluster_property_set></crm_config><nodes/><resources/><constraints/><acls><acl_group id="staff"><role id="r"/></acl_group><acl_role id="r"><acl_permission id="r-1" kind="read" xpath="//crm_config"/><acl_permission id="r-2" kind="deny" xpath="//nvpair[@name='secret']"/></acl_role></acls></configuration><status/></cib>"#;

fn notifications_are_filtered() {
    let mut kit = Kit::new();
    let root = kit.connect("cib_rw", ROOT);
    assert_eq!(code(&kit.call(root, &request("cib_replace", SYNC, "", RESTRICTED))), Some(0));
    let (alice, bob, daemon) = (
        kit.connect("cib_ro", MEMBER),
        kit.connect("cib_ro", 4000),
        kit.connect("cib_ro", CLUSTER),
    );
    // Group permissions apply to queries too.
    let got = kit.call(alice, &request("cib_query", SYNC, "", ""));
    let [ClientMessage::Response(_, text)] = &got[..] else { panic!("{got:?}") };
    assert!(text.contains("enable-acl") && !text.contains("swordfish"), "{text}");
    assert_eq!(code(&kit.call(bob, &request("cib_query", SYNC, "", ""))), Some(-13));
    // A digest of the whole CIB would let a restricted user test guesses.
    for (conn, expected) in [(alice, -13), (bob, -13), (daemon, 0)] {
        assert_eq!(code(&kit.call(conn, &request("ping", SYNC, "", ""))), Some(expected));
    }
    for conn in [alice, bob, daemon] {
        let text =
            r#"<c cib_op="cib_notify" cib_notify_type="cib_diff_notify" cib_notify_activate="1"/>"#;
        kit.call(conn, text);
    }
    let mut change = |data: &str| {
        let set = format!(
            "<crm_config><cluster_property_set id=\"o\">{data}</cluster_property_set></crm_config>"
        );
        let text = request("cib_modify", SYNC, "cib_section=\"crm_config\"", &set);
        assert_eq!(code(&kit.call(root, &text)), Some(0));
        let notification = |conn| match &kit.got(conn)[..] {
            [ClientMessage::Event(text)] => Some(text.clone()),
            [] => None,
            other => panic!("{other:?}"),
        };
        (notification(alice), notification(bob), notification(daemon))
    };
    let (for_alice, for_bob, for_daemon) = change("<nvpair id=\"o-2\" value=\"opensesame\"/>");
    assert_eq!((for_alice, for_bob), (None, None));
    assert!(for_daemon.is_some_and(|text| text.contains("opensesame")));
    let (for_alice, for_bob, for_daemon) = change(
        "<nvpair id=\"o-3\" name=\"new\" value=\"1\"/><nvpair id=\"o-4\" name=\"secret\" value=\"2nd\"/>",
    );
    let for_alice = for_alice.expect("alice is notified");
    assert!(
        for_alice.contains("<cib_update_result><diff") && for_alice.contains("o-3"),
        "{for_alice}"
    );
    for hidden in ["o-4", "2nd", "<cib_update>", "acl_", "o-2"] {
        assert!(!for_alice.contains(hidden), "{hidden} in {for_alice}");
    }
    assert!(for_bob.is_none() && for_daemon.is_some_and(|text| text.contains("2nd")));
}

#[test]
fn notifications_are_filtered_by_acls() {
    notifications_are_filtered();
}

/// Subscribes alice, a user without permissions and the cluster user, and then replaces the CIB.
/// Returns the notification that each of them receives.
fn notifications_of_replacement(kind: &str, old: &str, new: &str) -> [Option<String>; 3] {
    let mut kit = Kit::on(&ha_xml::Document::parse(old.as_bytes()).expect("XML"), |_| {});
    let subscribers = [MEMBER, 4000, CLUSTER].map(|uid| kit.connect("cib_ro", uid));
    let text = format!("<c cib_op='cib_notify' cib_notify_type='{kind}' cib_notify_activate='1'/>");
    for conn in subscribers {
        kit.call(conn, &text);
    }
    let root = kit.connect("cib_rw", ROOT);
    assert_eq!(code(&kit.call(root, &request("cib_replace", SYNC, "", new))), Some(0));
    subscribers.map(|conn| match &kit.got(conn)[..] {
        [ClientMessage::Event(text)] => Some(text.clone()),
        [] => None,
        other => panic!("{other:?}"),
    })
}

#[test]
fn the_change_that_enables_acls_is_filtered() {
    let open = RESTRICTED.replace("true", "false").replace("swordfish", "none");
    let [alice, bob, daemon] = notifications_of_replacement("cib_diff_notify", &open, RESTRICTED);
    let alice = alice.expect("alice is notified");
    assert!(alice.contains("enable-acl") && !alice.contains("swordfish"), "{alice}");
    assert_eq!(bob, None);
    assert!(daemon.is_some_and(|text| text.contains("swordfish")));
}

#[test]
fn refresh_notifications_are_filtered_by_acls() {
    let refresh = |new: &str| notifications_of_replacement("cib_refresh_notify", RESTRICTED, new);
    let hidden_change = RESTRICTED.replace("<nodes/>", "<nodes><node id='1' uname='a'/></nodes>");
    let [alice, bob, daemon] = refresh(&hidden_change);
    assert_eq!((alice, bob), (None, None));
    let daemon = daemon.expect("the cluster user is notified");
    assert!(daemon.contains("cib_change_section=\"1\"") && daemon.contains("epoch="), "{daemon}");

    let [alice, bob, _] = refresh(&hidden_change.replace("true", "yes"));
    let alice = alice.expect("alice is notified");
    assert!(alice.contains("cib_change_section=\"7\"") && !alice.contains("epoch="), "{alice}");
    assert_eq!(bob, None);
}

#[test]
fn an_invalid_cib_is_filtered_by_acls() {
    let cib = RESTRICTED.replace("<nodes/>", "<nodes/><nonsense/>");
    let cib = ha_xml::Document::parse(cib.as_bytes()).expect("XML");
    let mut kit = Kit::on(&cib, |_| {});
    let mut shown = |uid| {
        let conn = kit.connect("cib_rw", uid);
        let got = kit.call(conn, &request("cib_query", SYNC, "", ""));
        let [ClientMessage::Response(_, text)] = &got[..] else { panic!("{got:?}") };
        (text.contains("enable-acl"), text.contains("swordfish"))
    };
    assert_eq!(
        (shown(ROOT), shown(MEMBER), shown(4000)),
        ((true, true), (true, false), (false, false))
    );
}

/// An upgrade's second reply may arrive while the client waits for another call.
#[test]
fn a_reply_goes_to_the_waiting_client() {
    let mut kit = Kit::new();
    let conn = kit.connect("cib_rw", ROOT);
    // The client is waiting for the reply from another node.
    let query = crate::request::Request::parse(request("cib_query", SYNC, "", "").as_bytes());
    let id = kit.based.clients.await_reply(conn, 9, &query.expect("XML"));
    let answer = |kit: &mut Kit, call: &str| {
        let text = format!(
            "<cib-reply cib_op=\"cib_query\" cib_isreplyto=\"localhost\" cib_clientid=\"{id}\" \
             cib_callid=\"{call}\" cib_callopt=\"4096\" cib_rc=\"0\"/>"
        );
        kit.message("n2", &text);
        kit.got(conn)
    };
    assert!(answer(&mut kit, "4").is_empty(), "no client waits for this call");
    assert!(matches!(&answer(&mut kit, "5")[..], [ClientMessage::Response(9, _)]));
    assert!(answer(&mut kit, "5").is_empty(), "it has been answered");
}

/// [BASED-12]
#[test]
fn an_upgrade_gets_one_reply_even_if_the_primary_does_not_answer_in_time() {
    let decisions = [
        "cib_isreplyto='localhost' cib_upgrade_rc='-211'",
        "cib_delegated_from='localhost' cib_schema_max='pacemaker-3.9'",
    ];
    for (decision, is_in_time) in decisions.into_iter().flat_map(|it| [(it, true), (it, false)]) {
        let mut kit = Kit::new();
        let conn = kit.connect("cib_rw", ROOT);
        let text = request("cib_upgrade", 0, "", "");
        let mut upgrade = crate::request::Request::parse(text.as_bytes()).expect("XML");
        let id = kit.based.clients.await_reply(conn, 9, &upgrade);
        upgrade.set("cib_clientid", &id);
        assert!(kit.based.upgrades.start(kit.now, &upgrade, &mut kit.based.out).is_ok());
        let answer = request("cib_upgrade", 0, &format!("cib_clientid='{id}' {decision}"), "");
        if is_in_time {
            kit.message("n2", &answer);
            assert_eq!(kit.got(conn).len(), 1, "{decision}");
        }
        kit.pass(crate::upgrade::TIMEOUT);
        assert_eq!(code(&kit.got(conn)), (!is_in_time).then_some(crate::rc::ETIME.0));
        kit.message("n2", &answer);
        assert!(kit.got(conn).is_empty(), "{decision}");
    }
}

#[test]
fn a_subscription_can_omit_the_controllers_history_updates() {
    assert_eq!(notifications_of_updates(true), [[1, 1], [1, 0], [1, 1], [1, 1]]);
}

/// For four updates, the notifications of a client that may follow history and of one that omits it.
fn notifications_of_updates(follows_history: bool) -> [[usize; 2]; 4] {
    let mut kit = Kit::new();
    let [controller, tool, all, some] = [(); 4].map(|()| kit.connect("cib_rw", ROOT));
    let notify =
        "<c cib_op='cib_notify' cib_notify_type='cib_diff_notify' cib_notify_activate='1'/>";
    if follows_history {
        kit.call(all, notify);
    }
    kit.call(some, &notify.replace("/>", " systole_omit='history'/>"));
    let mut write = |conn, name: &str, join: &str, resource: &str| {
        let state = format!(
            "<status><node_state id='1' join='{join}'><lrm id='1'><lrm_resources>\
             <lrm_resource id='{resource}'/></lrm_resources></lrm></node_state></status>"
        );
        let header = format!("cib_section='status' cib_clientname='{name}'");
        assert_eq!(code(&kit.call(conn, &request("cib_modify", SYNC, &header, &state))), Some(0));
        [all, some].map(|conn| kit.got(conn).len())
    };
    [
        write(controller, "crmd", "down", "a"),
        write(controller, "crmd", "down", "b"),
        write(controller, "crmd", "member", "c"),
        write(tool, "cibadmin", "member", "d"),
    ]
}

/// [BASED-30]
#[test]
fn without_a_subscriber_to_history_other_changes_are_still_reported() {
    assert_eq!(notifications_of_updates(false), [[0, 1], [0, 0], [0, 1], [0, 1]]);
}
