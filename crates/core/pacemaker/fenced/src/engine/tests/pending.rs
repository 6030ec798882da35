//! Events that arrive while a fencing request is pending.

use super::*;

/// The attributes of an operation of n2.
const PEER_OPERATION: &str = "st_remote_op='other' st_device_action='off' st_origin='n2'";

impl Bench {
    /// Requests that a node be switched off, and returns the ID of the new operation.
    fn begin_fencing(&mut self, target: &str) -> Arc<str> {
        let text = format!(
            "<stonith_command st_op='st_fence' st_callid='1'><st_calldata>\
             <fence st_target='{target}' st_device_action='off'/></st_calldata></stonith_command>"
        );
        let client = Client { id: "id".into(), name: "admin".into(), privileged: true };
        let request = Message::parse(text.as_bytes()).expect("XML");
        self.engine.handle_client_message(self.now, &client, &request);
        self.engine.operation_ids(|it| it.requester.client_id == "id").pop().expect("an operation")
    }

    /// Runs until the engine starts an agent, and returns that output without performing it.
    fn run_until_spawn(&mut self) -> EngineOutput {
        loop {
            match self.engine.poll_output() {
                Some(spawn @ EngineOutput::Spawn(_)) => return spawn,
                Some(output) => self.perform(output),
                None => {
                    self.now.mono = self.engine.poll_timeout().expect("an agent or a timer");
                    self.engine.handle_timeout(self.now);
                }
            }
        }
    }

    fn set_peers(&mut self, names: &[&str]) {
        self.engine.set_peers(self.now, names.iter().map(ToString::to_string).collect());
    }

    fn receive(&mut self, from: &str, text: &str) {
        let message = Message::parse(text.as_bytes()).expect("XML");
        self.engine.handle_peer_message(self.now, from, message);
    }

    fn receive_query(&mut self, from: &str, attributes: &str) {
        self.receive(from, &format!("<stonith_command st_op='st_query' {attributes}/>"));
    }
}

/// [FENCE-21]
#[test]
fn an_operation_that_took_over_keeps_its_timeout_when_the_original_ends() {
    let failure = format!(
        "<st-reply subt='broadcast' st_op='st_notify' {PEER_OPERATION} rc-code='1' op-status='0'/>"
    );
    let keeps_timeout = |end_original: &dyn Fn(&mut Bench)| {
        let mut bench = Bench::new();
        bench.register("f", "fence_x", "");
        bench.set_peers(&["n1", "n2"]);
        bench.receive_query("n2", &format!("{PEER_OPERATION} st_target='n3'"));
        let id = bench.begin_fencing("n3");
        bench.run_until_spawn();
        bench.assert_logged(&["Taking over the fencing of n3"]);
        end_original(&mut bench);
        assert!(bench.engine.operations["other"].state.is_complete());
        bench.engine.timers.is_armed(&Timer::Total(id))
    };
    let after_result = keeps_timeout(&|bench| bench.receive("n2", &failure));
    let after_loss = keeps_timeout(&|bench| bench.set_peers(&["n1"]));
    assert_eq!((after_result, after_loss), (true, true));
}

/// [FENCE-21]
#[test]
fn a_peer_that_has_left_since_its_reply_is_not_asked() {
    let is_asked = |remaining: &[&str]| {
        let mut bench = Bench::new();
        bench.set_peers(&["n1", "n2", "n4"]);
        let id = bench.begin_fencing("n3");
        let reply = format!(
            "<st-reply st_op='st_query' st_remote_op='{id}' st_output=''><st_calldata>\
             <st_query_result st_target='n3' st-available-devices='1'><st_device_id id='g'/>\
             </st_query_result></st_calldata></st-reply>"
        );
        bench.receive("n2", &reply);
        bench.set_peers(remaining);
        let mut is_asked = false;
        while let Some(output) = bench.engine.poll_output() {
            match output {
                EngineOutput::Send { to: Some(to), .. } if to == "n2" => is_asked = true,
                output => bench.perform(output),
            }
        }
        (is_asked, bench.engine.operations[&id].state.is_complete())
    };
    assert_eq!(is_asked(&["n1", "n2"]), (true, false));
    assert_eq!(is_asked(&["n1"]), (false, true));
}

#[test]
fn a_cleanup_of_the_history_keeps_a_result_that_is_not_yet_reported() {
    let mut bench = Bench::new();
    bench.register("f", "fence_x", "");
    let id = bench.begin_fencing("n3");
    while !bench.engine.operations[&id].state.is_complete() {
        let output = bench.engine.poll_output().expect("the operation proceeds");
        bench.perform(output);
    }
    assert!(bench.reply.is_none());
    let cleanup = Message::parse(b"<history st_target='n3'/>").expect("XML");
    bench.engine.on_history_request(bench.now, Some("n1"), &cleanup, options::CLEANUP);
    while let Some(output) = bench.engine.poll_output() {
        bench.perform(output);
    }
    assert!(bench.reply.expect("a result").is_ok());
}

/// [FENCE-29]
#[test]
fn a_running_agent_does_not_cover_a_request_made_after_its_target_returned() {
    let agent_runs = |returns_first: bool| {
        let mut bench = Bench::new();
        bench.register("f", "fence_x", "");
        bench.set_peers(&["n1"]);
        bench.begin_fencing("n3");
        let first_agent = bench.run_until_spawn();
        if returns_first {
            bench.set_peers(&["n1", "n3"]);
            // The target leaves again, so that the query does not wait for its reply.
            bench.set_peers(&["n1"]);
        }
        let text = "<stonith_command st_op='st_fence' st_callid='1'><st_calldata>\
                    <fence st_target='n3' st_device_action='off'/></st_calldata></stonith_command>";
        let client = Client { id: "second".into(), name: "admin".into(), privileged: true };
        let request = Message::parse(text.as_bytes()).expect("XML");
        bench.engine.handle_client_message(bench.now, &client, &request);
        while let Some(output) = bench.engine.poll_output() {
            bench.perform(output);
        }
        if !returns_first {
            bench.set_peers(&["n1", "n3"]);
        }
        bench.perform(first_agent);
        while let Some(output) = bench.engine.poll_output() {
            bench.perform(output);
        }
        bench.runs.iter().filter(|run| run.contains("action=off")).count()
    };
    assert_eq!([false, true].map(agent_runs), [1, 2]);
}

/// [FENCE-20]
#[test]
fn a_delegate_skips_a_fallback_device_that_was_removed() {
    let mut bench = Bench::new();
    bench.register("a", "fence_a", "mode='fail' pcmk_off_retries='1'");
    bench.register("b", "fence_b", "");
    bench.register("c", "fence_c", "");
    bench.begin_fencing("n3");
    let first_agent = bench.run_until_spawn();
    assert!(bench.request("st_device_remove", "", "<st_device_id id='b'/>").is_ok());
    bench.perform(first_agent);
    while let Some(output) = bench.engine.poll_output() {
        bench.perform(output);
    }
    assert!(bench.last_run().contains("fence_c action=off"), "{:?}", bench.runs);
    assert!(bench.reply.expect("a result").is_ok());
}

/// [FENCE-30]
#[test]
fn a_query_replaces_only_a_request_that_was_relayed_to_its_sender() {
    let is_replaced = |(target, sender, operation): (&str, &str, &str)| {
        let mut bench = Bench::new();
        bench.set_peers(&["n1", "n2", "n3"]);
        // A request for n1 is relayed to n2.
        let id = bench.begin_fencing(target);
        bench.receive_query(
            sender,
            &format!("{operation} st_target='n1' st_remote_op_relay='{id}'"),
        );
        !bench.engine.operations.contains_key(&id)
    };
    assert!(is_replaced(("n1", "n2", PEER_OPERATION)));
    let others = [("n3", "n2", PEER_OPERATION), ("n1", "n3", PEER_OPERATION), ("n1", "n2", "")];
    assert_eq!(others.map(is_replaced), [false; 3]);
}

/// The delegates of three requests to fence n3, each of which ends with this `op-status`. The
/// target's fencer is present, but never replies.
fn delegates_of_failing_requests(mut bench: Bench, status: u8) -> [String; 3] {
    bench.set_peers(&["n1", "n2", "n3", "n4"]);
    [(); 3].map(|()| {
        bench.now.mono = bench.now.mono + Duration::from_secs(1);
        bench.begin_fencing("n3");
        let id = bench.engine.operation_ids(|it| !it.state.is_complete()).remove(0);
        for (peer, verified) in [("n2", 1), ("n4", 0)] {
            let reply = format!(
                "<st-reply st_op='st_query' st_remote_op='{id}' st_output=''><st_calldata>\
                 <st_query_result st_target='n3' st-available-devices='1'>\
                 <st_device_id id='g' st_monitor_verified='{verified}'/>\
                 </st_query_result></st_calldata></st-reply>"
            );
            bench.receive(peer, &reply);
        }
        let mut asked = Vec::new();
        while let Some(output) = bench.engine.poll_output() {
            match output {
                EngineOutput::Send { to: Some(to), .. } if to != "n1" => {
                    let failure = format!(
                        "<st-reply st_op='st_fence' st_remote_op='{id}' rc-code='1' \
                         op-status='{status}' st_device_id='g'/>"
                    );
                    bench.receive(&to, &failure);
                    asked.push(to);
                }
                output => bench.perform(output),
            }
        }
        asked.join(" ")
    })
}

/// [FENCE-36]
#[test]
fn a_repeated_request_goes_to_another_delegate_after_a_timeout() {
    assert_eq!(delegates_of_failing_requests(Bench::new(), 2), ["n2", "n4", "n2"]);
}

/// [FENCE-36]
#[test]
fn a_repeated_request_goes_to_another_delegate_after_a_failure_in_a_topology() {
    let mut bench = Bench::new();
    let level = "<fencing-level id='1' index='1' target='n3' devices='g'/>";
    assert!(bench.request("st_level_add", "", level).is_ok());
    assert_eq!(delegates_of_failing_requests(bench, 4), ["n2", "n4", "n2"]);
}

/// Fences n3 with an agent that hangs. An operation of n2 then fences `target` through `delegate`.
fn hanging_fencing(target: &str, delegate: &str) -> (Bench, Arc<str>) {
    let mut bench = Bench::new();
    bench.register("f", "fence_x", "");
    bench.set_peers(&["n1"]);
    let id = bench.begin_fencing("n3");
    bench.run_until_spawn();
    let text = format!(
        "<st-reply subt='broadcast' st_op='st_notify'><st_calldata><st_notify_fence \
         {PEER_OPERATION} st_target='{target}' st_delegate='{delegate}' rc-code='0' \
         op-status='0'/></st_calldata></st-reply>"
    );
    bench.receive("n2", &text);
    while let Some(output) = bench.engine.poll_output() {
        bench.perform(output);
    }
    (bench, id)
}

/// [FENCE-37]
#[test]
fn a_manual_confirmation_cancels_a_pending_fencing_and_kills_its_agent() {
    let outcome = |(target, delegate)| {
        let (bench, id) = hanging_fencing(target, delegate);
        let operation = &bench.engine.operations[&id];
        let status = operation.result.status.filter(|_| operation.state.is_complete());
        (bench.last_run() == "killed", status)
    };
    assert_eq!(outcome(("n3", "a human")), (true, Some(ExecStatus::Cancelled)));
    assert_eq!([("n4", "a human"), ("n3", "n2")].map(outcome), [(false, None); 2]);
}

/// [FENCE-37]
#[test]
fn a_cancelled_operation_precedes_the_confirmation_in_the_history() {
    let (bench, id) = hanging_fencing("n3", "a human");
    let operations = &bench.engine.operations;
    assert!(operations[&id].completed_at < operations["other"].completed_at);
}

/// [FENCE-37]
#[test]
fn a_request_is_not_merged_with_an_operation_that_another_has_overtaken() {
    let is_merged = |target| {
        let (mut bench, _) = hanging_fencing(target, "n2");
        let text = "<stonith_command st_op='st_fence' st_callid='1'><st_calldata>\
                    <fence st_target='n3' st_device_action='off'/></st_calldata></stonith_command>";
        let client = Client { id: "second".into(), name: "other".into(), privileged: true };
        let request = Message::parse(text.as_bytes()).expect("XML");
        bench.engine.handle_client_message(bench.now, &client, &request);
        bench.engine.operations.values().any(|it| it.state.name() == "duplicate")
    };
    assert_eq!(["n4", "n3"].map(is_merged), [true, false]);
}

/// [FENCE-20]
#[test]
fn no_delegate_is_asked_when_the_operation_is_about_to_time_out() {
    let is_asked = |remaining: Duration| {
        let mut bench = Bench::new();
        bench.set_peers(&["n1", "n2", "n4"]);
        let id = bench.begin_fencing("n3");
        for peer in ["n2", "n4"] {
            let reply = format!(
                "<st-reply st_op='st_query' st_remote_op='{id}' st_output=''><st_calldata>\
                 <st_query_result st_target='n3' st-available-devices='1'>\
                 <st_device_id id='g' st_monitor_verified='1'/>\
                 </st_query_result></st_calldata></st-reply>"
            );
            bench.receive(peer, &reply);
        }
        while bench.engine.poll_output().is_some() {}
        bench.engine.timers.arm(Timer::Total(Arc::clone(&id)), bench.now.mono + remaining);
        bench.engine.on_delegate_timeout(bench.now, &id);
        std::iter::from_fn(|| bench.engine.poll_output())
            .any(|it| matches!(it, EngineOutput::Send { to: Some(to), .. } if to == "n4"))
    };
    assert_eq!([500, 5000].map(Duration::from_millis).map(is_asked), [false, true]);
}

/// [FENCE-38]
#[test]
fn a_controller_does_not_reboot_a_node_that_is_being_switched_off() {
    let action_of = |name: &str| {
        let (mut bench, _) = hanging_fencing("n4", "n2");
        let text = "<stonith_command st_op='st_fence' st_callid='1'><st_calldata>\
                    <fence st_target='n3' st_device_action='reboot'/></st_calldata></stonith_command>";
        let client = Client { id: "second".into(), name: name.into(), privileged: true };
        let request = Message::parse(text.as_bytes()).expect("XML");
        bench.engine.handle_client_message(bench.now, &client, &request);
        let merged = bench.engine.operations.values().find(|it| it.state.name() == "duplicate");
        merged.map(|it| it.action.to_string())
    };
    assert_eq!(
        ["pacemaker-controld.7", "stonith_admin.8"].map(action_of),
        [Some("off".into()), None]
    );
}
