//! The IPC proxy.

use messaging::ipc::{Codec, Flags};
use sansio::edge::Input;

use super::{Kit, invoke, message, monitored, on_far, reply, say};

fn open(kit: &mut Kit, session: &str, service: &str) {
    let head = format!("lrmd_ipc_session='{session}' lrmd_ipc_server='{service}'");
    say(kit, &format!("<lrmd_ipc_proxy lrmd_ipc_op='new' {head}/>"));
}

fn request(kit: &mut Kit, session: &str, body: &str) {
    let head = format!("lrmd_ipc_session='{session}' lrmd_ipc_msg_id='9' lrmd_ipc_msg_flags='768'");
    let body = format!("<lrmd_ipc_msg>{body}</lrmd_ipc_msg>");
    say(kit, &format!("<lrmd_ipc_proxy lrmd_ipc_op='request' {head}>{body}</lrmd_ipc_proxy>"));
}

#[test]
pub(super) fn only_the_five_services_are_proxied() {
    let mut kit = monitored();
    for service in ["lrmd", "pengine", "pacemakerd", "cpg", ""] {
        open(&mut kit, service, service);
    }
    assert_eq!(kit.count("remote", &["\"destroy\""]), 5);
    assert_eq!(kit.count("cib_shm", &[]), 0);
}

#[test]
pub(super) fn requests_are_made_in_the_name_of_the_node() {
    for (node, user) in [("far", "far"), ("root", "#unprivileged"), ("hacluster", "#unprivileged")]
    {
        let mut kit = Kit::member();
        let primitive = format!("id='{node}' provider='pacemaker' type='remote'");
        invoke(&mut kit, "start", "on_node='n1'", &primitive, "");
        kit.input(Input::Dialed { conn: kit.conn("remote").expect("a dial") });
        reply(&mut kit, "lrmd_op='register' lrmd_clientid='c'");
        open(&mut kit, "a", "cib_rw");
        let nested = "<cib_transaction><cib_command cib_user='root'/></cib_transaction>";
        request(&mut kit, "a", &format!("<cib_command acl_target='root'>{nested}</cib_command>"));
        let users = [format!("<cib_command acl_target=\"{user}\""), format!("cib_user=\"{user}\"")];
        assert_eq!(kit.count("cib_rw", &[&users[0], &users[1]]), 1);
        assert_eq!(kit.count("cib_rw", &["root"]), 0);
    }
}

#[test]
fn a_request_without_room_for_its_user_is_refused() {
    let padding: String = (0..1024).map(|number| format!(" a{number}=''")).collect();
    let mut kit = monitored();
    open(&mut kit, "a", "cib_rw");
    request(&mut kit, "a", &format!("<cib_command{padding}/>"));
    assert_eq!((kit.count("cib_rw", &[]), kit.count("remote", &["\"destroy\""])), (0, 1));
}

#[test]
fn responses_and_events_are_relayed_until_the_stream_ends() {
    let mut kit = monitored();
    open(&mut kit, "a", "cib_ro");
    request(&mut kit, "a", "<cib_command/>");
    let conn = kit.conn("cib_ro").expect("a session");
    let frame = Codec::default().event(1, Flags::PROXIED_RESPONSE, b"<yes/>").expect("short");
    kit.input(Input::Frame { conn, frame });
    kit.event("cib_ro", "<news/>");
    assert_eq!(kit.count("remote", &["\"response\"", "lrmd_ipc_msg_id=\"9\"", "<yes/>"]), 1);
    assert_eq!(kit.count("remote", &["\"event\"", "<lrmd_ipc_msg><news/></lrmd_ipc_msg>"]), 1);
    kit.disconnect("remote");
    assert_eq!(kit.conn("cib_ro"), None);
}

/// [FENCE-32]
#[test]
fn a_node_has_no_watchdog_while_acls_keep_its_sbd_from_reading_the_cib() {
    let mut kit = monitored();
    open(&mut kit, "a", "cib_ro");
    request(&mut kit, "a", "<cib_command cib_op='register' cib_clientname='sbd:pcmk'/>");
    let conn = kit.conn("cib_ro").expect("a session");
    for (rc, has_watchdog) in [(-13, false), (0, true)] {
        let reply = format!("<cib-reply cib_op='cib_query' cib_rc='{rc}'/>");
        let frame = Codec::default().event(1, Flags::PROXIED_RESPONSE, reply.as_bytes());
        kit.input(Input::Frame { conn, frame: frame.expect("short") });
        assert_eq!(
            Vec::from_iter(kit.core.remotes.watchdogs(&kit.core.executors)),
            [("far", has_watchdog)]
        );
    }
}

#[test]
fn an_update_without_a_host_is_for_the_remote_node() {
    let mut kit = monitored();
    open(&mut kit, "a", "attrd");
    request(&mut kit, "a", "<update t='attrd' task='update' attr_name='x'/>");
    assert_eq!(kit.count("attrd", &["attr_host=\"far\""]), 1);
}

#[test]
fn the_controller_serves_only_the_requests_of_tools() {
    let mut kit = monitored();
    open(&mut kit, "tengine", "crmd");
    request(&mut kit, "tengine", &message("node-info", "crm_sys_to='crmd'", ""));
    assert_eq!(kit.count("remote", &["\"response\"", "<ack "]), 1);
    assert_eq!(kit.count("remote", &["\"event\"", "uname=\"far\"", "remote_node=\"true\""]), 1);
    let start = "<rsc_op operation='start'><primitive id='web' class='lsb' type='x'/></rsc_op>";
    request(&mut kit, "tengine", &message("lrm_invoke", "crm_sys_to='lrmd'", start));
    assert_eq!(kit.count("lrmd", &[]), 0);
}

#[test]
fn sessions_are_limited() {
    let mut kit = monitored();
    (0..1026).for_each(|session| open(&mut kit, &session.to_string(), "cib_ro"));
    assert_eq!(kit.count("remote", &["\"destroy\""]), 2);
}

/// An event of more than one window.
fn large_event(kit: &mut Kit) {
    let text = format!("<cib a='{}'/>", "x".repeat(4 << 20));
    let frame = Codec { buffer: 8 << 20 }.event(1, Flags::NONE, text.as_bytes()).expect("it fits");
    kit.input(Input::Frame { conn: kit.conn("cib_ro").expect("a session"), frame });
}

#[test]
fn large_messages_wait_for_the_node_and_delay_no_action() {
    let mut kit = monitored();
    open(&mut kit, "a", "cib_ro");
    (0..3).for_each(|_| large_event(&mut kit));
    kit.input(Input::Blocked(kit.conn("remote").expect("a stream")));
    assert_eq!(kit.count("remote", &["\"event\""]), 1);
    reply(&mut kit, "");
    assert_eq!(kit.count("remote", &["\"event\""]), 2);
    on_far(&mut kit, "start", "");
    assert_eq!((kit.count("remote", &["web"]), kit.count("remote", &["\"event\""])), (1, 2));
    assert!(kit.conn("cib_ro").is_some());
}

#[test]
fn sessions_end_when_the_backlog_is_full() {
    let mut kit = monitored();
    open(&mut kit, "a", "cib_ro");
    (0..33).for_each(|_| large_event(&mut kit));
    assert!(kit.conn("cib_ro").is_none() && kit.conn("remote").is_some());
    reply(&mut kit, "");
    assert_eq!((kit.count("remote", &["\"event\""]), kit.count("remote", &["destroy"])), (1, 1));
}
