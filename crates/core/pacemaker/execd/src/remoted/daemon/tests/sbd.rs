//! What sbd learns from its pings.

use sansio::edge::{Input, Output, Reset};

use super::{Bench, OLD, Outputs, TOOL, assert_safety};
use crate::remoted::config::encode_sbd_timeout;
use crate::remoted::message;

fn guarded() -> Bench {
    let mut bench = Bench::connected();
    bench.accept(TOOL, "pacemakerd");
    assert!(!is_released(&mut bench));
    bench
}

fn is_released(bench: &mut Bench) -> bool {
    let outputs = bench.tool_request("<create_request crm_task='ping' reference='r'/>");
    let reply = outputs.frames(TOOL).last().expect("a reply");
    let reply = String::from_utf8_lossy(&reply.body);
    assert!(reply.contains("crm-timestamp=\"1700000000\""), "{reply}");
    reply.contains("pacemakerd_state=\"shutdown_complete\"")
}

fn request_start(bench: &mut Bench) {
    let action = "<lrmd_rsc lrmd_rsc_id='web' lrmd_rsc_action='start'/>";
    bench.request(OLD, "lrmd_rsc_exec", "", &format!("<lrmd_calldata>{action}</lrmd_calldata>"));
}

#[test]
fn a_node_with_a_resource_is_not_released_when_it_loses_the_cluster() {
    assert_safety("RMD-12", || {
        let mut bench = guarded();
        request_start(&mut bench);
        bench.leave(OLD);
        !is_released(&mut bench)
    });
}

#[test]
fn the_last_stop_or_probe_decides_whether_the_node_is_released() {
    for (action, rc, released) in
        [("stop", 0, true), ("stop", 1, false), ("monitor", 7, true), ("monitor", 0, false)]
    {
        let mut bench = guarded();
        request_start(&mut bench);
        let result = format!(
            "<lrmd_notify lrmd_op='lrmd_rsc_exec' lrmd_rsc_id='web' lrmd_rsc_action='{action}' \
             lrmd_exec_rc='{rc}' lrmd_exec_op_status='0'/>"
        );
        bench.remoted.sbd.note_event(message::parse(result.as_bytes()).unwrap().root());
        bench.leave(OLD);
        assert_eq!(is_released(&mut bench), released, "{action} {rc}");
    }
}

#[test]
fn an_sbd_that_has_not_seen_the_cluster_keeps_waiting_for_it() {
    let mut bench = Bench::listening();
    bench.accept(TOOL, "pacemakerd");
    assert!(!is_released(&mut bench));
    bench.join(OLD, "1.1");
    bench.leave(OLD);
    assert!(is_released(&mut bench), "the connection lasted less than the time between pings");
}

#[test]
fn a_clean_exit_waits_for_sbd_but_not_for_ever() {
    for sbd_answers in [true, false] {
        let mut bench = guarded();
        request_start(&mut bench);
        bench.input(Input::Stop);
        assert_eq!(bench.forward(OLD, "shutdown_nack", "0", "").exit(), None);
        assert!(is_released(&mut bench));
        let outputs = if sbd_answers { bench.leave(TOOL) } else { bench.pass(5) };
        assert_eq!(outputs.exit(), Some(0));
    }
}

/// A node on whose watchdog the cluster relies.
fn checked(has_service: bool) -> Bench {
    let mut bench = guarded();
    let data = "<lrmd_calldata><lrmd_op lrmd_watchdog='10s'/></lrmd_calldata>";
    bench.request(OLD, "lrmd_check", "", data);
    bench.input(Input::ConfigRead(Ok(encode_sbd_timeout(Some(5000)))));
    if has_service {
        request_start(&mut bench);
    }
    bench
}

fn resets(outputs: &Outputs) -> bool {
    outputs.0.contains(&Output::Reset(Reset::RebootNow))
}

fn resets_when_stopped_after_a_cut(mut bench: Bench) -> bool {
    bench.leave(OLD);
    resets(&bench.input(Input::Stop))
}

#[test]
fn a_node_with_a_service_resets_itself_if_the_cluster_has_not_heard_of_its_exit() {
    assert_safety("RMD-13", || {
        let mut unanswered = checked(true);
        unanswered.input(Input::Stop);
        resets_when_stopped_after_a_cut(checked(true)) && resets(&unanswered.pass(20))
    });
}

#[test]
fn no_other_exit_resets_the_node() {
    assert!(!resets_when_stopped_after_a_cut(checked(false)), "the node is empty");
    let mut unchecked = guarded();
    request_start(&mut unchecked);
    assert!(!resets_when_stopped_after_a_cut(unchecked), "watchdog fencing is off");
    let mut released = checked(true);
    released.request(
        OLD,
        "lrmd_check",
        "",
        "<lrmd_calldata><lrmd_op lrmd_watchdog='0'/></lrmd_calldata>",
    );
    assert!(!resets_when_stopped_after_a_cut(released), "the host has released the node");
    for answer in ["shutdown_ack", "shutdown_nack"] {
        let mut bench = checked(true);
        bench.input(Input::Stop);
        assert!(!resets(&bench.forward(OLD, answer, "0", "")), "{answer}");
        assert!(!resets(&bench.leave(OLD)), "{answer}");
    }
}
