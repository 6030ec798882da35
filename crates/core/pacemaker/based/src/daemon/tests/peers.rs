//! Messages from peers. The daemon has no cluster here, so its own messages are only recorded.

use super::kit::{Kit, PROPERTY, ROOT, SYNC, code, request};
use crate::outbox::Outbox;
use crate::request::Request;
use crate::{rc, sync};

#[test]
fn a_peers_change_is_performed() {
    let mut kit = Kit::new();
    let text = request("cib_modify", 0, "cib_section=\"crm_config\" cib_user=\"root\"", PROPERTY);
    kit.message("n2", &text);
    assert_eq!(kit.version(), "0.2.0");
    assert!(kit.cib().contains("update-origin=\"n2\" update-client=\"n2\""), "{}", kit.cib());
    // A request for another node is ignored, as is a lone part of a transaction.
    kit.message(
        "n2",
        &text.replace("cib_callid", "cib_host=\"n3\" cib_callid").replace("\"1\"", "\"2\""),
    );
    kit.message(
        "n2",
        &text.replace("cib_callopt=\"0\"", "cib_callopt=\"1024\"").replace("\"1\"", "\"2\""),
    );
    assert_eq!(kit.version(), "0.2.0");
}

#[test]
fn a_whole_cib_is_taken_if_it_is_not_older_and_its_digest_fits() {
    let mut kit = Kit::new();
    let cib = |epoch: u32| {
        format!(
            "<cib crm_feature_set=\"3.16.1\" validate-with=\"pacemaker-3.9\" epoch=\"{epoch}\" num_updates=\"4\" admin_epoch=\"0\"><configuration><crm_config/><nodes/><resources/><constraints/></configuration><status/></cib>"
        )
    };
    let replace = |epoch, digest: &str| {
        let more = format!(
            "cib_update=\"true\" cib_isreplyto=\"n3\" original_cib_op=\"cib_sync\" crm_feature_set=\"3.16.1\" digest=\"{digest}\""
        );
        request("cib_replace", 0, &more, &cib(epoch))
    };
    kit.message("n2", &replace(7, "00000000000000000000000000000000"));
    assert_eq!(kit.version(), "0.1.0");
    let doc = ha_xml::Document::parse(cib(7).as_bytes()).expect("XML");
    let digest = ha_xml::digest::v2(doc.root(), ha_xml::Escaping::Legacy);
    kit.message("n2", &replace(7, &digest));
    assert_eq!(kit.version(), "0.7.4");
    let doc = ha_xml::Document::parse(cib(6).as_bytes()).expect("XML");
    let digest = ha_xml::digest::v2(doc.root(), ha_xml::Escaping::Legacy);
    kit.message("n2", &replace(6, &digest));
    assert_eq!(kit.version(), "0.7.4");
}

/// [FL-8]
#[test]
fn the_cib_and_the_feature_set_of_a_dc_that_is_too_old_are_ignored() {
    for (feature_set, is_taken) in [("3.2.0", false), ("3.6.1", true)] {
        let stated = format!("crm_feature_set=\"{feature_set}\"");
        let whole = Kit::new().cib().replace("crm_feature_set=\"3.16.1\"", &stated);
        let sync = format!("cib_update=\"true\" original_cib_op=\"cib_sync\" {stated}");
        let takeover = request("cib_modify", 0, "", &format!("<cib {stated}/>"));
        let takeover = takeover.replace("cib_callid", "cib_clientname=\"crmd\" cib_callid");
        for message in [request("cib_replace", 0, &sync, &whole), takeover] {
            let mut kit = Kit::new();
            kit.message("n2", &message);
            assert_eq!(kit.cib().contains(&stated), is_taken, "{message}");
        }
    }
}

#[test]
fn a_whole_cib_that_a_change_has_overtaken_is_sent_again() {
    let mut kit = Kit::new();
    let old = request(
        "cib_replace",
        0,
        "cib_update=\"true\" original_cib_op=\"cib_sync\" crm_feature_set=\"3.16.1\"",
        &kit.cib(),
    );
    kit.message("n2", &request("cib_modify", 0, "cib_section=\"crm_config\"", PROPERTY));
    assert_eq!(kit.version(), "0.2.0");
    sent(&mut kit);
    kit.message("n2", &old);
    assert_eq!(sent(&mut kit), [], "whose it is sends it again");
    kit.message("localhost", &old);
    let again = sent(&mut kit);
    assert_eq!(again.len(), 1);
    assert!(again[0].1.contains("epoch=\"2\"") && again[0].1.contains("cib_replace"), "{again:?}");
    assert!(!again[0].1.contains("cib_callid"), "no client gets a second reply");
}

#[test]
fn hostile_messages_change_nothing() {
    let mut kit = Kit::new();
    let before = kit.cib();
    for text in [
        "",
        "<",
        "<a/>",
        "<a cib_op=\"cib_bogus\"/>",
        "<a cib_op=\"cib_modify\"/>",
        "<a cib_op=\"cib_replace\"/>",
        "<a cib_op=\"cib_replace\"><cib_calldata><cib/></cib_calldata></a>",
        "<a cib_op=\"cib_apply_diff\"/>",
        "<a cib_op=\"cib_apply_diff\"><cib_calldata><diff format=\"9\"/></cib_calldata></a>",
        "<a cib_op=\"cib_commit_transact\"><cib_calldata><x/></cib_calldata></a>",
        "<a cib_op=\"cib_upgrade\" cib_schema_max=\"nonsense\"/>",
        "<a cib_op=\"ping\" cib_isreplyto=\"localhost\"/>",
        "<a cib_op=\"ping\" cib_isreplyto=\"localhost\"><cib_calldata><p cib_ping_id=\"-1\" digest=\"x\"/></cib_calldata></a>",
        "<a cib_op=\"cib_shutdown_req\" cib_isreplyto=\"localhost\"/>",
        "<a cib_op=\"cib_master\"/>",
        "<a cib_op=\"cib_modify\" cib_update=\"true\"/>",
        "<a cib_op=\"cib_query\" cib_isreplyto=\"localhost\" cib_clientid=\"nobody\"/>",
        "<a cib_op=\"cib_modify\" cib_section=\"//[\" cib_callopt=\"2\"><cib_calldata><a/></cib_calldata></a>",
    ] {
        kit.message("n2", text);
        assert_eq!(kit.cib(), before, "{text}");
    }
}

#[test]
fn patches_wait_for_the_whole_cib() {
    let mut kit = Kit::new();
    kit.based.sync.become_secondary(&mut Outbox::new());
    let patch = |from: u32| {
        let to = from + 1;
        let version = |epoch| format!("admin_epoch=\"0\" epoch=\"{epoch}\" num_updates=\"0\"");
        let (source, target) = (version(from), version(to));
        let set = |n, v| format!("<change-attr name=\"{n}\" operation=\"set\" value=\"{v}\"/>");
        let (epoch, marked) = (set("epoch", to), set("have-quorum", 1));
        let diff = format!(
            "<diff format=\"2\"><version><source {source}/><target {target}/></version>\
             <change operation=\"modify\" path=\"/cib\"><change-list>{epoch}{marked}</change-list>\
             <change-result><cib crm_feature_set=\"3.16.1\" validate-with=\"pacemaker-3.9\" {target} \
             have-quorum=\"1\"/></change-result></change></diff>"
        );
        request("cib_apply_diff", 0, "", &diff)
    };
    kit.message("n2", &patch(9));
    assert!(kit.logged("re-sync"));
    for _ in 0..5 {
        kit.message("n2", &patch(1));
        assert!(kit.logged("a full re-sync is pending"));
        assert_eq!(kit.version(), "0.1.0");
    }
    kit.message("n2", &patch(1));
    // The patch sets the version, which is then incremented for the change.
    assert_eq!(kit.version(), "0.2.1", "the whole CIB may have been lost");
}

/// [CTRL-82]
#[test]
fn a_full_sync_keeps_the_origin_of_the_last_change() {
    let (mut source, mut receiver) = (Kit::new(), Kit::new());
    source.message("n3", &request("cib_modify", 0, "cib_section=\"crm_config\"", PROPERTY));
    let cib = source.cib();
    let document = ha_xml::Document::parse(cib.as_bytes()).unwrap();
    let digest =
        ha_xml::patchset::digest_for(document.root(), Some("3.16.1"), ha_xml::Escaping::default());
    let head = format!("cib_update=\"true\" crm_feature_set=\"3.16.1\" digest=\"{digest}\"");
    receiver.message("n2", &request("cib_replace", 0, &head, &cib));
    assert!(receiver.cib().contains("update-origin=\"n3\""), "{}", receiver.cib());
}

#[test]
fn a_dry_run_does_not_complete_a_pending_resync() {
    let mut kit = Kit::new();
    let conn = kit.connect("cib_rw", ROOT);
    let crate::Based { sync, peers, out, .. } = &mut kit.based;
    sync.become_secondary(out);
    sync.request_resync(kit.now, peers, out);
    for (options, is_pending) in [(cib::CallOptions::DRY_RUN.bits(), true), (0, false)] {
        let replace = request("cib_replace", options, "", &kit.cib());
        assert_eq!(code(&kit.call(conn, &replace)), Some(0));
        assert_eq!(kit.based.sync.is_resync_pending(), is_pending);
    }
}

/// A peer's reply to a ping.
fn ping_reply(kit: &Kit, number: u64, digest: &str) -> String {
    let root = kit.based.cib().document().root();
    let set = root.attr("crm_feature_set").unwrap_or_default();
    format!(
        "<cib-reply t=\"cib\" cib_op=\"ping\" cib_callopt=\"0\" cib_rc=\"0\" cib_isreplyto=\"localhost\">\
         <cib_calldata><ping_response crm_feature_set=\"{set}\" digest=\"{digest}\" cib_ping_id=\"{number}\">\
         <cib_calldata><cib epoch=\"1\" num_updates=\"0\" admin_epoch=\"0\"/></cib_calldata>\
         </ping_response></cib_calldata></cib-reply>"
    )
}

/// The messages that were sent to peers since the last call.
fn sent(kit: &mut Kit) -> Vec<(messaging::cluster::Destination, String)> {
    kit.based.peers.take_sent()
}

/// [BASED-2]
#[test]
fn a_node_that_has_yet_to_join_is_not_synchronized() {
    let syncs = |state: &str, epoch: &str| {
        let mut kit = Kit::new();
        let state = format!("<status><node_state id='2' uname='n2' {state}/></status>");
        kit.message("n2", &request("cib_replace", 0, "cib_section=\"status\"", &state));
        sent(&mut kit);
        let number = kit.based.sync.start_digest_check();
        let text = ping_reply(&kit, number, "ff")
            .replace("<cib epoch=\"1\"", &format!("<cib epoch='{epoch}'"));
        kit.message("n2", &text);
        !sent(&mut kit).is_empty()
    };
    let older_and_newer = |state| ["0", "900"].map(|epoch| syncs(state, epoch));
    assert_eq!(older_and_newer("crmd='online' join='member'"), [true, true]);
    assert_eq!(older_and_newer("crmd='online' join='pending'"), [false, false]);
    assert_eq!(older_and_newer("crmd='offline' join='down'"), [true, false]);
}

fn differing_peer_gets_a_full_sync() {
    let mut kit = Kit::new();
    let number = kit.based.sync.start_digest_check();
    let other = "ffffffffffffffffffffffffffffffff";
    let own = kit.based.cib().digest(kit.based.cib.feature_set());
    for harmless in [
        ping_reply(&kit, number, &own),
        ping_reply(&kit, number + 1, other),
        ping_reply(&kit, 0, other),
    ] {
        kit.message("n2", &harmless);
        assert_eq!(sent(&mut kit), [], "{harmless}");
    }
    let text = ping_reply(&kit, number, other);
    kit.message("n2", &text);
    let sent_now = sent(&mut kit);
    let [(messaging::cluster::Destination::Node { name, .. }, text)] = &sent_now[..] else {
        panic!("{sent_now:?}")
    };
    assert_eq!(name.as_deref(), Some("n2"));
    for part in [
        "<copy t=\"cib\" cib_callopt=\"0\" cib_op=\"cib_replace\" cib_isreplyto=\"n2\" cib_rc=\"0\"",
        "original_cib_op=\"ping\"",
        &format!("crm_feature_set=\"3.16.1\" digest=\"{own}\"><cib_calldata><cib crm_feature_set="),
    ] {
        assert!(text.contains(part), "{part} in {text}");
    }
    // After a change, the reply is ignored.
    let change = request("cib_modify", 0, "cib_section=\"crm_config\"", PROPERTY);
    kit.message("n2", &change);
    let text = ping_reply(&kit, number, other);
    kit.message("n2", &text);
    assert_eq!(sent(&mut kit), []);
}

#[test]
fn a_peer_with_a_different_cib_gets_a_full_sync() {
    differing_peer_gets_a_full_sync();
}

fn older_peers_get_a_full_sync_after_a_transaction() {
    let mut kit = Kit::new();
    let commit = |kit: &mut Kit, src: &str| {
        let more = format!("src=\"{src}\" cib_clientid=\"c\"");
        let text = request("cib_commit_transact", 0, &more, "");
        let request = Request::parse(text.as_bytes()).expect("XML");
        let crate::Based { cib, peers, out, .. } = &mut kit.based;
        sync::sync_after_transaction(kit.now, &request, cib, peers, out);
    };
    commit(&mut kit, "n2");
    assert_eq!(sent(&mut kit), [], "the node where it was asked for does it");
    commit(&mut kit, "localhost");
    let sent_now = sent(&mut kit);
    let is_whole = |text: &str| {
        text.contains("cib_op=\"cib_replace\"")
            && text.contains("<status/>")
            && !text.contains("cib_clientid")
            && !text.contains("cib_callid")
    };
    assert!(
        matches!(&sent_now[..], [(messaging::cluster::Destination::All, text)] if is_whole(text)),
        "{sent_now:?}"
    );
}

#[test]
fn peers_without_transactions_get_the_whole_cib() {
    older_peers_get_a_full_sync_after_a_transaction();
}

#[test]
fn a_ping_is_answered_with_digest_and_version() {
    let mut kit = Kit::new();
    let text = "<ping t=\"cib\" cib_op=\"ping\" cib_ping_id=\"3\" crm_feature_set=\"3.16.1\"/>";
    kit.message("n2", text);
    let sent_now = sent(&mut kit);
    let [(_, text)] = &sent_now[..] else { panic!("{sent_now:?}") };
    let digest = kit.based.cib().digest(kit.based.cib.feature_set());
    let expected = format!(
        "<cib-reply t=\"cib\" cib_op=\"ping\" cib_callopt=\"0\" cib_rc=\"0\" cib_isreplyto=\"n2\">\
         <cib_calldata><ping_response crm_feature_set=\"3.16.1\" digest=\"{digest}\" cib_ping_id=\"3\">\
         <cib_calldata><cib crm_feature_set=\"3.16.1\" validate-with=\"pacemaker-3.9\" epoch=\"1\" \
         num_updates=\"0\" admin_epoch=\"0\"/></cib_calldata></ping_response></cib_calldata></cib-reply>"
    );
    assert_eq!(*text, expected);
}

/// In a cluster with Pacemaker 2.1.5, the CIB never gets a schema that 2.1.5 lacks, even if it is
/// installed here.
#[test]
fn the_schema_is_limited_by_the_feature_set() {
    let newest = |config: &mut crate::Config| config.newest_schema = schema::Version::new(3, 10);
    let named = |kit: &Kit, name: &str| kit.cib().contains(&format!("validate-with=\"{name}\""));
    let whole = |set: &str| {
        format!(
            "<cib crm_feature_set=\"{set}\" validate-with=\"pacemaker-3.10\" epoch=\"9\" num_updates=\"0\" admin_epoch=\"0\">\
             <configuration><crm_config/><nodes/><resources/><constraints/></configuration><status/></cib>"
        )
    };
    let mut kit = Kit::with(newest);
    let client = kit.connect("cib_rw", ROOT);
    let attribute = "<cib validate-with=\"pacemaker-3.10\"/>";
    for (name, data, expected) in [
        ("cib_upgrade", String::new(), 0),
        ("cib_modify", attribute.to_owned(), rc::SCHEMA_VALIDATION.0),
        ("cib_replace", whole("3.16.1"), rc::SCHEMA_VALIDATION.0),
        ("cib_replace", whole("3.19.0"), rc::SCHEMA_VALIDATION.0),
    ] {
        let got = kit.call(client, &request(name, SYNC, "", &data));
        assert_eq!(code(&got), Some(expected), "{name}");
        assert!(named(&kit, "pacemaker-3.9"), "{name}: {}", kit.cib());
    }
    // A primary that has the schema has chosen it for all nodes.
    kit.message("n2", &request("cib_upgrade", 0, "cib_schema_max=\"pacemaker-3.10\"", ""));
    assert!(named(&kit, "pacemaker-3.10"), "{}", kit.cib());
    let got =
        kit.call(client, &request("cib_modify", SYNC, "cib_section=\"crm_config\"", PROPERTY));
    assert_eq!(code(&got), Some(0), "what is so already goes on");
    // A CIB whose feature set includes the schema may use it.
    let mut kit = Kit::with(newest);
    let client = kit.connect("cib_rw", ROOT);
    assert_eq!(
        code(&kit.call(client, &request("cib_replace", SYNC, "", &whole("3.19.5")))),
        Some(0)
    );
    assert!(named(&kit, "pacemaker-3.10"));
}

#[cfg(debug_assertions)]
pub(super) const RULES: &[fn()] =
    &[differing_peer_gets_a_full_sync, older_peers_get_a_full_sync_after_a_transaction];
