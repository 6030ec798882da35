//! Fence devices: the requests to the fencer, and the results of its replies.

use messaging::cluster::TEXT_MAX;

use super::*;

impl Bench {
    /// Takes the requests that were sent to the fencer since the last call.
    fn fencer_requests(&mut self) -> Vec<(Conn, i32, String)> {
        let mut all = Vec::new();
        for output in std::mem::take(&mut self.outputs) {
            match output {
                Output::Frame { conn, frame } if frame.channel == Channel::Request => {
                    let text = self.codec.read(&frame).expect("well formed").text;
                    all.push((conn, frame.id, String::from_utf8(text).expect("text")));
                }
                other => self.outputs.push(other),
            }
        }
        all
    }

    fn take_connect(&mut self) -> Option<Conn> {
        let found = self.outputs.iter().find_map(|output| match output {
            Output::Connect { conn, service } if service == "stonith-ng" => Some(*conn),
            _ => None,
        });
        self.outputs.retain(|output| !matches!(output, Output::Connect { .. }));
        found
    }

    /// Refuses every connection for this long, during which no action may complete.
    fn refuse_connections(&mut self, seconds: u32) {
        for _ in 0..seconds {
            let conn = self.take_connect().expect("an attempt to connect");
            assert_eq!(self.results(), [""; 0]);
            self.input(Input::Closed { conn, why: "refused".into() });
            self.advance(1000);
        }
    }

    fn send_fencer_response(&mut self, conn: Conn, number: i32, text: &str) {
        let frame = self.codec.response(number, Flags::NONE, text.as_bytes()).expect("short");
        self.input(Input::Frame { conn, frame });
    }

    fn send_fencer_event(&mut self, conn: Conn, text: &str) {
        let frame = self.codec.event(1, Flags::NONE, text.as_bytes()).expect("short");
        self.input(Input::Frame { conn, frame });
    }

    /// Starts the device `f`, and returns the connection to the fencer.
    fn start_device(&mut self) -> Conn {
        self.register("f", "stonith", "fence_x");
        self.exec("f", "start", 0);
        let conn = self.take_connect().expect("a connection is wanted");
        let peer = Credentials { pid: 1, uid: 0, gid: 0 };
        self.input(Input::Connected { conn, peer });
        let (_, number, hello) = self.fencer_requests().remove(0);
        assert!(hello.contains("st_op=\"register\"") && hello.contains("st_clientname"));
        self.send_fencer_response(
            conn,
            number,
            "<stonith_command st_op='register' st_clientid='x'/>",
        );
        let (_, number, text) = self.fencer_requests().remove(0);
        assert!(text.contains("st_op=\"st_device_register\""), "{text}");
        assert!(text.contains("<st_device_id id=\"f\" st_origin=\"execd\" agent=\"fence_x\" namespace=\"heartbeat\"><attributes a=\"b\"/>"), "{text}");
        self.send_fencer_response(
            conn,
            number,
            "<st-reply st_callid='1' rc-code='0' op-status='0'/>",
        );
        let (_, _, text) = self.fencer_requests().remove(0);
        assert!(
            text.contains("st_op=\"st_execute\"") && text.contains("st_timeout=\"20\""),
            "{text}"
        );
        self.send_fencer_event(
            conn,
            "<st-reply t='stonith-ng' st_callid='2' rc-code='0' op-status='0'/>",
        );
        assert!(self.results()[0].ends_with("0/0 0"));
        conn
    }
}

#[test]
fn a_device_is_registered_watched_and_removed() {
    let mut bench = Bench::new();
    bench.register("f", "stonith", "fence_x");
    bench.exec("f", "monitor", 0);
    assert_eq!(
        bench.results().pop().as_deref(),
        Some("monitor 2 7/4 0"),
        "not started, no connection"
    );
    let conn = bench.start_device();
    bench.exec("f", "monitor", 0);
    assert!(bench.results()[0].ends_with("0/0 0"), "a probe is answered from memory");
    let call = bench.exec("f", "monitor", 10_000);
    assert_eq!(bench.fencer_requests().len(), 1);
    bench.send_fencer_event(
        conn,
        "<st-reply t='stonith-ng' st_callid='3' rc-code='1' op-status='2' exit-reason='slow'/>",
    );
    assert_eq!(bench.results(), [format!("monitor {call} 1/2 0")]);
    bench.advance(10_000);
    assert_eq!(bench.fencer_requests().len(), 1, "it comes again");
    bench.exec("f", "stop", 0);
    assert_eq!(bench.results(), [format!("monitor {call} 0/1 0")]);
    bench.send_fencer_event(
        conn,
        "<st-reply t='stonith-ng' st_callid='4' rc-code='0' op-status='0'/>",
    );
    assert_eq!(bench.results(), [""; 0], "the late reply is ignored");
    let (_, number, text) = bench.fencer_requests().remove(0);
    assert!(text.contains("st_op=\"st_device_remove\""));
    bench.send_fencer_response(conn, number, "<st-reply rc-code='0' op-status='0'/>");
    assert!(bench.results()[0].ends_with("0/0 0"));
    bench.exec("f", "monitor", 0);
    assert!(bench.results()[0].ends_with("7/4 0"));
}

#[test]
fn a_repeated_monitor_reports_its_duration() {
    let mut bench = Bench::new();
    let conn = bench.start_device();
    bench.exec("f", "monitor", 10_000);
    bench.send_fencer_event(
        conn,
        "<st-reply t='stonith-ng' st_callid='3' rc-code='0' op-status='0'/>",
    );
    bench.advance(11_500);
    bench.outputs.clear();
    bench.send_fencer_event(
        conn,
        "<st-reply t='stonith-ng' st_callid='4' rc-code='1' op-status='0'/>",
    );
    let durations = bench.outputs.iter().filter_map(|output| {
        let Output::Frame { conn: ROOT, frame } = output else { return None };
        bench.root(frame, |root| root.attr("lrmd_exec_time").map(str::to_owned))
    });
    assert_eq!(durations.collect::<Vec<_>>(), ["1500"]);
}

#[test]
fn losing_the_fencer_fails_pending_device_actions() {
    let mut bench = Bench::new();
    let conn = bench.start_device();
    let running = bench.exec("f", "monitor", 10_000);
    let waiting = bench.exec("f", "stop", 0);
    // The stop has cancelled the monitor, and its own reply never arrives.
    bench.input(Input::Closed { conn, why: "gone".into() });
    let results = bench.results();
    assert!(results.contains(&format!("monitor {running} 0/1 0")), "{results:?}");
    assert!(results.contains(&format!("stop {waiting} 1/4 0")), "{results:?}");
    bench.exec("f", "monitor", 0);
    assert!(bench.results()[0].ends_with("1/4 0"), "the device's state is unknown");
}

#[test]
fn recurring_monitors_outlive_the_fencer() {
    let mut bench = Bench::new();
    let conn = bench.start_device();
    let call = bench.exec("f", "monitor", 10_000);
    bench.input(Input::Closed { conn, why: "gone".into() });
    assert_eq!(bench.results(), [format!("monitor {call} 1/4 0")]);
    bench.advance(10_000);
    let again = bench.take_connect().expect("a new connection");
    assert_ne!(again, conn);
}

#[test]
fn the_wait_for_the_fencer_ends_with_the_action_timeout_or_the_startup_timeout() {
    for (timeout_ms, wait_s) in [("5000", 5), ("20000", 20), ("600000", 120), ("0", 120)] {
        let mut bench = Bench::new();
        bench.register("f", "stonith", "fence_x");
        let call = bench.request(&exec("f", "start", 0).replace("20000", timeout_ms));
        bench.refuse_connections(wait_s);
        assert_eq!(bench.results(), [format!("start {call} 1/4 0")]);
        assert_eq!(bench.take_connect(), None);
    }
}

#[test]
fn a_fencer_that_starts_slowly_gets_the_rest_of_the_timeout() {
    let mut bench = Bench::new();
    bench.register("f", "stonith", "fence_x");
    bench.exec("f", "monitor", 10_000);
    bench.refuse_connections(15);
    let conn = bench.take_connect().expect("an attempt to connect");
    bench.input(Input::Connected { conn, peer: Credentials { pid: 1, uid: 0, gid: 0 } });
    let (_, number, _) = bench.fencer_requests().remove(0);
    bench.send_fencer_response(conn, number, "<stonith_command st_op='register' st_clientid='x'/>");
    let (_, _, text) = bench.fencer_requests().remove(0);
    assert!(text.contains("st_timeout=\"5\""), "{text}");
}

#[test]
fn a_cancelled_monitor_stops_waiting_for_the_fencer() {
    let mut bench = Bench::new();
    bench.register("f", "stonith", "fence_x");
    bench.exec("f", "monitor", 10_000);
    bench.refuse_connections(1);
    bench.cancel("f", "monitor", 10_000);
    assert_eq!(bench.results().len(), 1);
}

#[test]
fn a_request_above_the_ipc_limit_fails_only_its_action() {
    let mut bench = Bench::new();
    let conn = bench.start_device();
    // The agent name exceeds the limit only when the executor escapes it.
    let quotes = "\"".repeat(TEXT_MAX.div_ceil("&quot;".len()));
    assert_eq!(bench.register("large", "stonith", &quotes), 0);
    bench.exec("large", "start", 0);
    let results = bench.results();
    assert!(matches!(&results[..], [result] if result.ends_with("1/4 0")), "{results:?}");
    assert!(!bench.outputs.iter().any(|output| matches!(output, Output::Close { .. })));
    bench.exec("f", "monitor", 10_000);
    assert!(matches!(&bench.fencer_requests()[..], [(to, ..)] if *to == conn));
}

/// [EXE-12] The fencer does not answer a monitor while the device is busy with a fencing.
#[test]
fn a_stop_does_not_wait_for_a_busy_device() {
    for (action, interval_ms, wait_ms) in [("monitor", 10_000, 0), ("start", 0, 20_000)] {
        let mut bench = Bench::new();
        let conn = bench.start_device();
        bench.exec("f", action, interval_ms);
        if action == "start" {
            let (_, number, _) = bench.fencer_requests().remove(0);
            bench.send_fencer_response(conn, number, "<st-reply rc-code='0' op-status='0'/>");
        }
        let has_sent = |bench: &mut Bench, command: &str| {
            bench.fencer_requests().iter().any(|(_, _, text)| text.contains(command))
        };
        assert!(has_sent(&mut bench, "st_execute"));
        bench.exec("f", "stop", 0);
        if wait_ms > 0 {
            assert!(!has_sent(&mut bench, "st_device_remove"));
            bench.advance(wait_ms);
        }
        assert!(has_sent(&mut bench, "st_device_remove"), "{action}");
        assert_eq!(bench.results().len(), 1);
    }
}
