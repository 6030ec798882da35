//! Malicious and malformed requests. They are refused with upstream's codes, and leave the CIB
//! unchanged.

use messaging::ipc::{Codec, Flags};
use sansio::edge::{Channel, Conn, Frame, Input};

use super::clients::RESTRICTED;
use super::kit::{ClientMessage, Kit, MEMBER, PROPERTY, ROOT, SYNC, code, request};

/// `status` of a `nack`.
const PROTOCOL: &str = "status=\"76\"";

struct Fixture {
    kit: Kit,
    conn: Conn,
    before: String,
}

impl Fixture {
    fn of(uid: u32) -> Self {
        let cib = cib::Cib::parse(RESTRICTED.as_bytes()).expect("XML");
        let mut kit = Kit::on(cib.document(), |_| {});
        let conn = kit.connect("cib_rw", uid);
        let before = kit.cib();
        Self { kit, conn, before }
    }

    /// Returns the reply's code, and asserts that the CIB is unchanged.
    fn refused(&mut self, text: &str) -> Option<i32> {
        let got = self.kit.call(self.conn, text);
        assert_eq!(self.kit.cib(), self.before, "{text}");
        code(&got)
    }

    /// Asserts that the text gets a `nack`, and that the connection stays usable.
    fn nacked(&mut self, text: &str) {
        self.kit.send(self.conn, Flags::CLIENT_RESPONSE, text.as_bytes());
        let got = self.kit.got(self.conn);
        let is_nack = matches!(&got[..], [ClientMessage::Response(_, n)] if n.starts_with("<nack") && n.contains(PROTOCOL));
        assert!(is_nack, "{got:?} to {}", &text[..text.len().min(80)]);
        assert_eq!(self.refused(&request("noop", SYNC, "", "")), Some(0));
    }
}

#[test]
fn malformed_or_oversized_xml_is_rejected() {
    let mut fixture = Fixture::of(ROOT);
    let deep = "<a>".repeat(300) + &"</a>".repeat(300);
    let wide: String = (0..1100).map(|n| format!(" a{n}=\"\"")).collect();
    let laughs = "<!DOCTYPE l [<!ENTITY a \"ha\"><!ENTITY b \"&a;&a;&a;&a;\">]><l>&b;</l>";
    let outside = "<!DOCTYPE l [<!ENTITY a SYSTEM \"file:///etc/shadow\">]><l>&a;</l>";
    let modify = |data: &str| request("cib_modify", SYNC, "cib_section=\"crm_config\"", data);
    for bad in [
        modify(&deep),
        modify(&format!("<crm_config{wide}/>")),
        modify("<crm_config>"),
        modify("<a x=\"1\" x=\"2\"/>"),
        modify("<a>&nothing;</a>"),
        modify("<a x=\"<\"/>"),
        format!("{}{}", modify(PROPERTY), modify(PROPERTY)),
        laughs.into(),
        outside.into(),
        "<?xml version=\"1.0\" encoding=\"klingon\"?><a/>".into(),
        String::new(),
    ] {
        fixture.nacked(&bad);
    }
}

#[test]
fn patches_that_do_not_fit_are_refused() {
    let mut fixture = Fixture::of(ROOT);
    let version = |epoch: u32| format!("admin_epoch=\"0\" epoch=\"{epoch}\" num_updates=\"0\"");
    let patch = |from: u32, attrs: &str, change: &str| {
        let versions = format!("<source {}/><target {}/>", version(from), version(from + 1));
        let diff = format!("<diff {attrs}><version>{versions}</version>{change}</diff>");
        request("cib_apply_diff", SYNC, "", &diff)
    };
    let absent = "<change operation=\"modify\" path=\"/cib/configuration/nodes/node[@id='7']\">\
                  <change-list><change-attr name=\"x\" operation=\"set\" value=\"1\"/></change-list>\
                  <change-result><node id=\"7\" x=\"1\"/></change-result></change>";
    let gone = "<change operation=\"delete\" path=\"/cib/configuration/nodes\"/>";
    let digest = "format=\"2\" digest=\"00000000000000000000000000000000\"";
    for (from, attrs, change, expected) in [
        // The primary does not request a full sync.
        (10, "format=\"2\"", gone, -206),
        (8, "format=\"2\"", gone, -205),
        (9, "format=\"2\"", absent, -206),
        (9, "format=\"2\"", "<change operation=\"frob\" path=\"/cib\"/>", -206),
        (9, "format=\"2\"", "<change operation=\"delete\" path=\"/cib\"/>", -206),
        (
            9,
            "format=\"2\"",
            "<change operation=\"move\" path=\"/cib/configuration\" position=\"9\"/>",
            -206,
        ),
        (9, digest, gone, -206),
        (9, "format=\"7\"", gone, -22),
    ] {
        assert_eq!(
            fixture.refused(&patch(from, attrs, change)),
            Some(expected),
            "{attrs} {change}"
        );
    }
}

#[test]
fn whole_cibs_transactions_and_expressions_have_their_bounds() {
    let mut fixture = Fixture::of(ROOT);
    let whole = |text: String| request("cib_replace", SYNC, "", &text);
    let raised = RESTRICTED.replace("epoch=\"9\"", "epoch=\"10\"");
    assert_eq!(
        fixture.refused(&whole(RESTRICTED.replace("epoch=\"9\"", "epoch=\"8\""))),
        Some(-205)
    );
    assert_eq!(fixture.refused(&whole(raised.replace("3.16.1", "3.99.0"))), Some(-93));
    assert_eq!(fixture.refused(&whole(raised.replace("<nodes/>", "<bogus/>"))), Some(-203));
    assert_eq!(fixture.refused(&whole(raised.replace("pacemaker-3.9", "nonsense"))), Some(-203));
    let digest = "digest=\"00000000000000000000000000000000\" crm_feature_set=\"3.16.1\"";
    assert_eq!(fixture.refused(&request("cib_replace", SYNC, digest, &raised)), Some(-205));
    let commit = |commands: &str| {
        let data = format!("<cib_transaction>{commands}</cib_transaction>");
        request("cib_commit_transact", SYNC, "", &data)
    };
    let command = |name: &str, more: &str| {
        format!(
            "<cib_command cib_op=\"{name}\" {more}><cib_calldata>{PROPERTY}</cib_calldata></cib_command>"
        )
    };
    let modify = command("cib_modify", "cib_section=\"crm_config\"");
    for outside in ["cib_query", "cib_sync", "cib_master", "cib_shutdown_req"] {
        assert_eq!(fixture.refused(&commit(&(modify.clone() + &command(outside, "")))), Some(-95));
    }
    let elsewhere = command("cib_modify", "cib_host=\"n2\"");
    assert_eq!(fixture.refused(&commit(&(modify + &elsewhere))), Some(-95));
    let many = "<cib_command cib_op=\"cib_bump\"/>".repeat(10_001);
    assert_eq!(fixture.refused(&commit(&many)), Some(-90));
    assert_eq!(fixture.refused(&request("cib_commit_transact", SYNC, "", "<x/>")), Some(-201));
    let heavy = format!("//*{}", "[count(//*[count(//*)>0])>0]".repeat(40));
    let deep: String = (0..40).map(|_| "[//*[//*[//*[//*]]]]").collect();
    for expression in [heavy, format!("//*{deep}")] {
        let more = format!("cib_section=\"{}\"", expression.replace('>', "&gt;"));
        let got = fixture.refused(&request("cib_query", SYNC | 2, &more, ""));
        assert!(matches!(got, Some(0 | -62)), "{got:?}");
    }
}

#[test]
fn invalid_frames_are_dropped_and_the_client_stays_connected() {
    let mut fixture = Fixture::of(ROOT);
    let modify = request("cib_modify", SYNC, "cib_section=\"crm_config\"", PROPERTY);
    let frame =
        Codec::default().request(1, Flags::CLIENT_RESPONSE, modify.as_bytes()).expect("short");
    let with = |at: usize, value: u32| {
        let mut frame = frame.clone();
        frame.body[at..at + 4].copy_from_slice(&value.to_le_bytes());
        frame
    };
    let len = u32::try_from(modify.len()).expect("short");
    // After 8 bytes of padding, the header has the length, the compressed length, the flags and the
    // version.
    let mut malformed = vec![
        with(8, len + 2),
        with(8, u32::MAX),
        with(8, 0),
        with(12, 7),
        with(12, u32::MAX),
        with(20, 2),
    ];
    for cut in [0, 7, 8, 23, 24, frame.body.len() - 1] {
        malformed.push(Frame { body: frame.body[..cut].to_vec(), ..frame.clone() });
    }
    // A small frame that would decompress beyond the size limit.
    let bomb = messaging::cluster::compress(&vec![0; 1 << 20]);
    let mut head = vec![0; 8];
    let sizes = [messaging::cluster::TEXT_MAX + 1, bomb.len(), 1, 1];
    sizes.iter().for_each(|n| head.extend(u32::try_from(*n).expect("they fit").to_le_bytes()));
    malformed.push(Frame {
        channel: Channel::Request,
        id: 2,
        error: 0,
        body: [head, bomb].concat(),
    });
    for frame in malformed {
        fixture.kit.input(Input::Frame { conn: fixture.conn, frame });
        assert_eq!(fixture.kit.cib(), fixture.before);
    }
    assert_eq!(code(&fixture.kit.call(fixture.conn, &modify)), Some(0));
}

/// alice may read most of `crm_config` and write nothing, whichever identity and form the request
/// has.
#[test]
fn a_user_without_write_access_cannot_change_the_cib() {
    let mut fixture = Fixture::of(MEMBER);
    let whole = RESTRICTED.replace("epoch=\"9\"", "epoch=\"10\"").replace("\"true\"", "\"false\"");
    let off = "<crm_config><cluster_property_set id=\"o\"><nvpair id=\"o-1\" name=\"enable-acl\" \
               value=\"false\"/></cluster_property_set></crm_config>";
    let grant = "<acls><acl_role id=\"r\"><acl_permission id=\"r-9\" kind=\"write\" xpath=\"/cib\"/>\
                 </acl_role></acls>";
    let patch = "<diff format=\"2\"><version><source admin_epoch=\"0\" epoch=\"9\" num_updates=\"0\"/>\
                 <target admin_epoch=\"0\" epoch=\"10\" num_updates=\"0\"/></version>\
                 <change operation=\"delete\" path=\"/cib/configuration/acls\"/></diff>";
    let moved = patch.replace(
        "operation=\"delete\" path=\"/cib/configuration/acls\"",
        "operation=\"move\" path=\"/cib/configuration/acls\" position=\"0\"",
    );
    let inner = |op: &str, data: &str| {
        format!(
            "<cib_transaction><cib_command cib_op=\"{op}\" cib_user=\"root\" acl_target=\"root\">\
                 <cib_calldata>{data}</cib_calldata></cib_command></cib_transaction>"
        )
    };
    let (modify, erase) = (inner("cib_modify", off), inner("cib_erase", ""));
    let root = "cib_user=\"root\" acl_target=\"root\" cib_clientname=\"pacemaker-controld\"";
    let peer = "src=\"n2\" cib_delegated_from=\"n2\" cib_update=\"true\" cib_isreplyto=\"n2\"";
    let path = "cib_section=\"//acl_role[@id='r']\"";
    for (name, options, more, data) in [
        ("cib_modify", 0, root, off),
        ("cib_modify", 0, peer, off),
        ("cib_modify", 8, root, grant),
        ("cib_modify", 2, path, "<acl_role id=\"r\" description=\"mine\"/>"),
        (
            "cib_create",
            0,
            "cib_section=\"acls\"",
            "<acl_target id=\"alice\"><role id=\"r\"/></acl_target>",
        ),
        ("cib_create", 0, "cib_section=\"acls\"", "<acl_role id=\"all\"/>"),
        ("cib_replace", 0, root, whole.as_str()),
        ("cib_replace", 0, peer, whole.as_str()),
        ("cib_replace", 0, "cib_section=\"acls\"", "<acls/>"),
        ("cib_replace", 2, path, "<acl_role id=\"r\"/>"),
        ("cib_delete", 0, "cib_section=\"configuration\"", "<acls/>"),
        ("cib_delete", 2, path, ""),
        ("cib_delete", 6, "cib_section=\"//acl_permission\"", ""),
        ("cib_erase", 0, root, ""),
        ("cib_apply_diff", 0, root, patch),
        ("cib_apply_diff", 0, peer, patch),
        ("cib_apply_diff", 0, "", moved.as_str()),
        ("cib_commit_transact", 0, root, modify.as_str()),
        ("cib_commit_transact", 0, root, erase.as_str()),
        ("cib_upgrade", 0, root, ""),
        ("cib_master", 0, root, ""),
        ("cib_slave", 0, root, ""),
        ("ping", 0, root, ""),
    ] {
        let got = fixture.refused(&request(name, SYNC | options, more, data));
        // There is no newer schema, so the upgrade changes nothing and succeeds.
        let expected = if name == "cib_upgrade" { 0 } else { -13 };
        assert_eq!(got, Some(expected), "{name} {more} {data}");
    }
    // The read-only service refuses every change.
    let conn = fixture.kit.connect("cib_ro", MEMBER);
    let text = request("cib_modify", SYNC, root, off);
    assert_eq!(code(&fixture.kit.call(conn, &text)), Some(-13));
    assert_eq!(fixture.kit.cib(), fixture.before);
}

#[test]
fn a_request_without_room_for_its_user_is_refused() {
    let cib = ha_xml::Document::parse(RESTRICTED.as_bytes()).expect("XML");
    let mut kit = Kit::on(&cib, |_| {});
    let conn = kit.connect("cib_rw", MEMBER);
    let padding: String = (0..1020).map(|number| format!(" a{number}=''")).collect();
    let got = kit.call(conn, &request("cib_query", SYNC, &padding, ""));
    assert!(!format!("{got:?}").contains("swordfish"), "the ACLs were not applied");
    assert_eq!(code(&got), Some(crate::rc::EMSGSIZE.0));
}

#[test]
fn a_restricted_user_cannot_hide_another_user_behind_a_namespace_prefix() {
    let cib = ha_xml::Document::parse(RESTRICTED.as_bytes()).expect("XML");
    let part = "<cib_transaction><x:cib_command xmlns:x='u' cib_user='root'/></cib_transaction>";
    for (attributes, data) in [(" xmlns:x='u' x:cib_user='root'", ""), ("", part)] {
        let mut kit = Kit::on(&cib, |_| {});
        let conn = kit.connect("cib_rw", MEMBER);
        let got = kit.call(conn, &request("cib_commit_transact", SYNC, attributes, data));
        assert_eq!(code(&got), Some(crate::rc::EPROTO.0), "{attributes}{data}");
    }
}
