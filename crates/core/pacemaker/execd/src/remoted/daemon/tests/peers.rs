//! Cluster connections [RMD-2], [RMD-5], [RMD-6], [RMD-7].

use sansio::edge::{ChildEvent, ChildOutput, Security};

use super::*;
use crate::remoted::daemon::peers::PEERS_MAX;
use crate::remoted::{PROXY_GATE, encode_sbd_timeout};

#[test]
fn the_daemon_is_ready_only_when_its_port_is_open() {
    let mut bench = Bench::starting();
    let first: Vec<_> = std::iter::from_fn(|| bench.remoted.poll_output()).collect();
    let listen =
        Output::Listen { id: LISTENER, address: None, port: 3121, security: Security::Psk };
    assert!(first.contains(&listen) && !first.contains(&Output::Ready));
    assert!(bench.input(Input::Listening(LISTENER)).0.contains(&Output::Ready));

    let failed = Input::ListenFailed { id: LISTENER, why: "address in use".into() };
    assert_eq!(Bench::starting().input(failed).exit(), Some(100));
}

#[test]
fn the_register_reply_has_the_version_the_uptime_and_the_start_state() {
    let mut bench = Bench::listening();
    bench.pass(90);
    bench.now.wall.0 -= 3600 * 1_000_000_000;
    let done = bench.join(OLD, "1.1");
    for (name, value) in [
        ("lrmd_rc", "0"),
        ("lrmd_op", "register"),
        ("lrmd_remote_msg_id", "7"),
        ("lrmd_remote_msg_type", "reply"),
        ("lrmd_protocol_version", "1.2"),
        ("uptime", "90"),
        ("node_start_state", "standby"),
    ] {
        assert_eq!(done.attrs(OLD, name), [value], "{name}");
    }
    assert!(done.0.contains(&Output::Allow { principal: PROXY_GATE, allowed: true }));
    assert!(bench.leave(OLD).0.contains(&Output::Allow { principal: PROXY_GATE, allowed: false }));
}

#[test]
fn a_peer_with_an_old_protocol_does_not_become_a_controller() {
    let mut bench = Bench::listening();
    assert_eq!(bench.join(OLD, "0.9").attrs(OLD, "lrmd_rc"), ["-71"]);
    assert!(bench.accept(TOOL, "attrd").closes(TOOL));
}

#[test]
fn a_controller_is_notified_of_new_peers_but_not_of_local_clients() {
    let mut bench = Bench::connected();
    assert_eq!(bench.accept(TOOL, "lrmd").frames(OLD).count(), 0);
    let done = bench.incoming(NEW);
    assert_eq!(done.attrs(OLD, "lrmd_op"), ["lrmd_rsc_new_client"]);
    assert_eq!(done.attrs(OLD, "lrmd_remote_msg_type"), ["notify"]);
    assert_eq!(done.frames(NEW).count(), 0);
}

#[test]
fn a_local_client_is_served_but_cannot_provide_ipc() {
    let mut bench = Bench::listening();
    bench.accept(TOOL, "lrmd");
    let done = bench.tool_request(
        "<lrmd_command lrmd_op='register' lrmd_protocol_version='1.2' lrmd_is_ipc_provider='true'/>",
    );
    let reply = Codec::default().read(done.frames(TOOL).next().unwrap()).unwrap();
    assert_eq!(Document::parse(&reply.text).unwrap().root().attr("lrmd_rc"), Some("-93"));
}

#[test]
fn a_poke_gets_a_reply_and_a_notification() {
    let done = Bench::connected().request(OLD, "lrmd_rsc_poke", "", "");
    assert_eq!(done.attrs(OLD, "lrmd_remote_msg_type"), ["reply", "notify"]);
}

#[test]
fn bad_requests_do_not_end_the_connection() {
    let mut bench = Bench::connected();
    assert_eq!(bench.request(OLD, "bogus", "", "").attrs(OLD, "lrmd_rc"), ["-95"]);
    for text in [&b"<open"[..], b"", b"\xff\0"] {
        let done = bench.input(Input::Frame { conn: OLD, frame: Frame::stream(1, text) });
        assert!(done.logs("invalid XML") && done.0.len() == 1);
    }
    assert_eq!(bench.request(OLD, "lrmd_rsc_poke", "", "").attrs(OLD, "lrmd_rc"), ["0", "0"]);
}

#[test]
fn a_peer_is_served_before_it_registers_but_is_no_controller() {
    let mut bench = Bench::listening();
    bench.incoming(OLD);
    assert_eq!(bench.request(OLD, "lrmd_get_recurring", "", "").attrs(OLD, "lrmd_rc"), ["0"]);
    assert_eq!(bench.input(Input::Stop).exit(), Some(0));
}

#[test]
fn too_many_peers_evict_the_oldest_but_never_the_controller() {
    let mut bench = Bench::connected();
    for number in (NEW.0..).take(PEERS_MAX - 1) {
        assert!(!bench.incoming(Conn(number)).closes(NEW));
    }
    let done = bench.incoming(TOOL);
    assert!(done.closes(NEW) && !done.closes(OLD));
}

/// Starts a recurring monitor through [`OLD`] and completes its first run with this output.
fn monitor(bench: &mut Bench, stdout: Vec<u8>) -> Outputs {
    let data =
        |attrs| format!("<lrmd_calldata><lrmd_rsc lrmd_rsc_id='r' {attrs}/></lrmd_calldata>");
    let agent = data("lrmd_class='ocf' lrmd_provider='p' lrmd_type='t'");
    bench.request(OLD, "lrmd_rsc_register", "lrmd_callopt='3'", &agent);
    let op = data("lrmd_rsc_action='monitor' lrmd_rsc_interval='10000' lrmd_timeout='5000'");
    let child = spawned(&bench.request(OLD, "lrmd_rsc_exec", "", &op)).unwrap();
    let event =
        ChildEvent::Exited { code: 0, output: ChildOutput { stdout, ..ChildOutput::default() } };
    bench.input(Input::Child { child, event })
}

fn spawned(done: &Outputs) -> Option<sansio::edge::Child> {
    done.0.iter().find_map(|output| match output {
        Output::Spawn(spawn) => Some(spawn.child),
        _ => None,
    })
}

#[test]
fn monitors_survive_a_takeover() {
    assert_safety("RMD-2", || {
        let mut bench = Bench::connected();
        monitor(&mut bench, Vec::new());
        // The old controller leaves on the notification, before the new one has registered.
        bench.incoming(NEW);
        bench.leave(OLD);
        bench.register(NEW, "1.1");
        spawned(&bench.pass(10)).is_some()
    });
}

#[test]
fn monitors_end_with_the_last_peer() {
    let mut bench = Bench::connected();
    monitor(&mut bench, Vec::new());
    bench.join(NEW, "1.1");
    bench.leave(OLD);
    bench.leave(NEW);
    assert_eq!(spawned(&bench.pass(10)), None);
}

#[test]
fn a_new_host_learns_whether_the_monitors_have_ended() {
    for has_gap in [false, true] {
        let mut bench = Bench::connected();
        if has_gap {
            bench.leave(OLD);
        }
        bench.incoming(NEW);
        let attributes = "lrmd_protocol_version='1.1' lrmd_wants_claims='true'";
        let done = bench.request(NEW, "register", attributes, "");
        assert_eq!(done.attrs(NEW, "lrmd_dropped_recurring"), [if has_gap { "true" } else { "" }]);
    }
}

#[test]
fn a_result_may_exceed_the_local_ipc_buffer() {
    let done = monitor(&mut Bench::connected(), vec![b'x'; 400_000]);
    assert_eq!(done.attrs(OLD, "lrmd_rsc_output")[0].len(), 400_000);
}

/// The exit status after a check of this `stonith-watchdog-timeout`.
fn check(value: &str, sbd_ms: Option<u64>) -> Option<u8> {
    let mut bench = Bench::connected();
    let data = format!("<lrmd_calldata><lrmd_op lrmd_watchdog='{value}'/></lrmd_calldata>");
    let asked = bench.request(OLD, "lrmd_check", "", &data);
    assert_eq!(asked.frames(OLD).count(), 0);
    if !asked.0.contains(&Output::ReadConfig) {
        return None;
    }
    let done = bench.input(Input::ConfigRead(Ok(encode_sbd_timeout(sbd_ms))));
    assert_eq!(done.frames(OLD).count(), 0);
    done.exit()
}

#[test]
fn the_daemon_stays_down_if_watchdog_fencing_would_not_work() {
    assert_safety("RMD-5", || {
        [check("10s", None), check("-1", None), check("4s", Some(5000))] == [Some(100); 3]
    });
}

#[test]
fn an_sbd_that_started_after_the_daemon_passes_the_check() {
    assert_eq!([check("10s", Some(5000)), check("-1", Some(5000)), check("0", None)], [None; 3]);
    assert!(Bench::connected().request(OLD, "lrmd_check", "", "").0.is_empty());
}
