//! The IPC proxy [RMD-3], [RMD-8], [RMD-9].

use sansio::edge::Channel;

use super::*;
use crate::remoted::daemon::proxy::SESSIONS_MAX;

#[test]
fn only_the_known_services_are_proxied() {
    let mut bench = Bench::connected();
    for ((service, server), number) in
        crate::remoted::PROXIED_SERVICES.into_iter().zip(TOOL.0 + 1..)
    {
        let done = bench.accept(Conn(number), service);
        assert_eq!(done.attrs(OLD, "lrmd_ipc_op"), ["new"]);
        assert_eq!(done.attrs(OLD, "lrmd_ipc_server"), [server]);
    }
    assert_eq!(bench.accept(Conn(7), "pacemakerd").frames(OLD).count(), 0);
    let done = bench.accept(TOOL, "pengine");
    assert!(done.closes(TOOL) && done.frames(OLD).count() == 0);
    assert!(Bench::listening().accept(TOOL, "attrd").closes(TOOL));
}

#[test]
fn requests_responses_and_events_pass_unchanged() {
    let mut bench = Bench::connected();
    let session = bench.session();
    let body = "<a b=\"&lt;\"><c>text</c><![CDATA[<]]><!--note--></a>";
    let done = bench.tool_request(body);
    assert_eq!(done.attrs(OLD, "lrmd_ipc_op"), ["request"]);
    assert_eq!(done.attrs(OLD, "lrmd_ipc_session"), [session.as_str()]);
    assert_eq!(done.attrs(OLD, "lrmd_ipc_msg_id"), ["3"]);
    assert_eq!(done.attrs(OLD, "lrmd_ipc_msg_flags"), ["768"]);
    let sent = String::from_utf8_lossy(&done.frames(OLD).next().unwrap().body);
    assert!(sent.contains(&format!("<lrmd_ipc_msg>{body}</lrmd_ipc_msg>")), "{sent}");

    for (op, channel, id) in [("response", Channel::Response, 3), ("event", Channel::Event, 1)] {
        let done = bench.forward(OLD, op, &session, body);
        assert_eq!(done.attrs(OLD, "lrmd_remote_msg_type"), ["reply"]);
        let frame = done.frames(TOOL).next().unwrap();
        assert_eq!((frame.channel, frame.id), (channel, id));
        assert_eq!(Codec::default().read(frame).unwrap().text, body.as_bytes());
    }
}

#[test]
fn either_end_can_close_a_session() {
    let mut bench = Bench::connected();
    bench.session();
    assert_eq!(bench.leave(TOOL).attrs(OLD, "lrmd_ipc_op"), ["destroy"]);
    let session = bench.session();
    let done = bench.forward(OLD, "destroy", &session, "");
    assert!(done.closes(TOOL));
    assert_eq!(done.attrs(OLD, "lrmd_remote_msg_type"), ["reply"]);
}

#[test]
fn a_session_uses_the_newest_controller_and_ends_with_it() {
    let mut bench = Bench::connected();
    bench.session();
    bench.join(NEW, "1.1");
    let second = Conn(TOOL.0 + 1);
    assert_eq!(bench.accept(second, "attrd").attrs(NEW, "lrmd_ipc_op"), ["new"]);
    let done = bench.leave(OLD);
    assert!(done.closes(TOOL) && !done.closes(second));
}

#[test]
fn only_its_controller_can_send_into_a_session() {
    assert_safety("RMD-3", || {
        let mut bench = Bench::connected();
        let session = bench.session();
        bench.incoming(NEW);
        bench.forward(NEW, "response", &session, "<a/>").frames(TOOL).count() == 0
    });
}

#[test]
fn unknown_sessions_and_operations_get_one_reply_and_disturb_nothing() {
    let mut bench = Bench::connected();
    let session = bench.session();
    let done = bench.forward(OLD, "event", "unknown", "<a/>");
    assert_eq!(done.attrs(OLD, "lrmd_ipc_op"), ["", "destroy"]);
    assert_eq!(bench.forward(OLD, "destroy", "unknown", "").0.len(), 1);
    let done = bench.forward(OLD, "bogus", &session, "<a/>");
    assert!(done.logs("unknown proxy operation") && done.frames(OLD).count() == 1);
    assert_eq!(bench.request(OLD, "ipc_fwd", "lrmd_ipc_op='event'", "").0.len(), 1);
    assert_eq!(bench.forward(OLD, "event", &session, "<a/>").frames(TOOL).count(), 1);
}

#[test]
fn a_message_that_cannot_be_relayed_ends_only_its_session() {
    let too_deep = "<a>".repeat(255) + &"</a>".repeat(255);
    let too_large = format!("<a>{}</a>", "x".repeat(message::MESSAGE_MAX));
    let mut bench = Bench::connected();
    for text in ["<open", &too_deep, &too_large] {
        bench.session();
        let done = bench.tool_request(text);
        assert!(done.closes(TOOL) && !done.closes(OLD));
        assert_eq!(done.attrs(OLD, "lrmd_ipc_op"), ["destroy"]);
    }
    let session = bench.session();
    assert!(bench.forward(OLD, "response", &session, "").closes(TOOL));
}

#[test]
fn sessions_are_bounded() {
    let mut bench = Bench::connected();
    for conn in (TOOL.0 + 1..).take(SESSIONS_MAX).map(Conn) {
        assert!(!bench.accept(conn, "attrd").closes(conn));
    }
    assert!(bench.accept(TOOL, "attrd").closes(TOOL));
}

#[test]
fn local_clients_add_nothing_to_a_congested_connection() {
    let mut bench = Bench::connected();
    bench.session();
    bench.input(Input::Blocked(OLD));
    for done in [bench.tool_request("<a/>"), bench.accept(TOOL, "attrd")] {
        assert!(done.closes(TOOL) && done.frames(OLD).count() == 0);
    }
    assert_eq!(bench.input(Input::Writable(OLD)).attrs(OLD, "lrmd_ipc_op"), ["destroy"]);
    assert!(!bench.accept(TOOL, "attrd").closes(TOOL));
}
