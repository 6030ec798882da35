//! The shutdown handshake [RMD-1], [RMD-10].

use sansio::edge::ProcessEvent;

use super::*;

fn stopping() -> Bench {
    let mut bench = Bench::connected();
    let done = bench.input(Input::Stop);
    assert_eq!(done.attrs(OLD, "lrmd_ipc_op"), ["shutdown_req"]);
    assert_eq!(done.attrs(OLD, "lrmd_ipc_session"), ["0"]);
    assert!(!done.0.contains(&Output::StopListening(LISTENER)) && done.exit().is_none());
    bench
}

#[test]
fn without_a_controller_the_daemon_exits_at_once() {
    assert_eq!(Bench::listening().input(Input::Stop).exit(), Some(0));
}

#[test]
fn after_an_acknowledgement_the_daemon_waits_for_its_controller() {
    assert_safety("RMD-1", || {
        let mut bench = Bench::connected();
        bench.join(NEW, "1.1");
        bench.accept(TOOL, "lrmd");
        bench.input(Input::Stop);
        bench.forward(NEW, "shutdown_ack", "0", "");
        let meanwhile =
            [bench.leave(TOOL), bench.leave(OLD), bench.input(Input::Stop), bench.pass(3600)];
        meanwhile.iter().all(|done| done.exit().is_none()) && bench.leave(NEW).exit() == Some(0)
    });
}

#[test]
fn tools_work_while_resources_stop() {
    let mut bench = stopping();
    bench.forward(OLD, "shutdown_ack", "0", "");
    assert_eq!(bench.accept(TOOL, "attrd").attrs(OLD, "lrmd_ipc_op"), ["new"]);
}

#[test]
fn a_new_host_completes_the_shutdown() {
    let mut bench = stopping();
    bench.forward(OLD, "shutdown_ack", "0", "");
    assert_eq!(bench.join(NEW, "1.1").attrs(NEW, "lrmd_ipc_op"), ["", "shutdown_req"]);
    bench.forward(NEW, "shutdown_ack", "0", "");
    assert_eq!(bench.leave(NEW).exit(), Some(0));
    assert!(bench.incoming(TOOL).closes(TOOL));
}

#[test]
fn a_refusal_or_silence_or_sigquit_ends_the_wait() {
    assert_eq!(stopping().forward(OLD, "shutdown_nack", "0", "").exit(), Some(0));
    assert_eq!(stopping().input(Input::Process(ProcessEvent::Panic)).exit(), Some(0));
    let mut bench = stopping();
    assert_eq!((bench.pass(19).exit(), bench.pass(1).exit()), (None, Some(0)));
}

#[test]
fn answers_that_were_not_asked_for_are_ignored() {
    let mut bench = Bench::connected();
    assert_eq!(bench.forward(OLD, "shutdown_nack", "0", "").exit(), None);
    bench.incoming(NEW);
    bench.input(Input::Stop);
    assert_eq!(bench.forward(NEW, "shutdown_nack", "0", "").exit(), None);
    bench.forward(NEW, "shutdown_ack", "0", "");
    assert_eq!(bench.pass(20).exit(), Some(0));
}

#[test]
fn a_controller_that_completes_a_takeover_is_asked_again() {
    let mut bench = Bench::connected();
    bench.incoming(NEW);
    bench.input(Input::Stop);
    assert_eq!(bench.register(NEW, "1.2").attrs(NEW, "lrmd_ipc_op"), ["", "shutdown_req"]);
    assert_eq!((bench.leave(OLD).exit(), bench.leave(NEW).exit()), (None, Some(0)));
}

#[test]
fn a_takeover_that_has_not_registered_yet_is_waited_for() {
    let mut bench = Bench::connected();
    bench.incoming(NEW);
    bench.input(Input::Stop);
    assert_eq!(bench.leave(OLD).exit(), None);
    assert_eq!(bench.register(NEW, "1.1").attrs(NEW, "lrmd_ipc_op"), ["", "shutdown_req"]);
    bench.forward(NEW, "shutdown_ack", "0", "");
    assert_eq!((bench.pass(3600).exit(), bench.leave(NEW).exit()), (None, Some(0)));
}

#[test]
fn a_controller_that_leaves_during_a_stop_is_replaced() {
    let mut bench = stopping();
    bench.forward(OLD, "shutdown_ack", "0", "");
    let data =
        |attrs| format!("<lrmd_calldata><lrmd_rsc lrmd_rsc_id='r' {attrs}/></lrmd_calldata>");
    let agent = data("lrmd_class='ocf' lrmd_provider='p' lrmd_type='t'");
    bench.request(OLD, "lrmd_rsc_register", "", &agent);
    bench.request(OLD, "lrmd_rsc_exec", "", &data("lrmd_rsc_action='stop' lrmd_timeout='90000'"));
    assert!(!bench.leave(OLD).0.contains(&Output::StopListening(LISTENER)));
    assert_eq!(bench.join(NEW, "1.1").attrs(NEW, "lrmd_ipc_op"), ["", "shutdown_req"]);
}
