//! Authorization, and the execution and ordering of agents' actions.

use super::*;

#[test]
fn each_agent_directory_is_tried_and_the_agent_gets_its_action() {
    let mut bench = Bench::new();
    assert_eq!(bench.register("d", "ocf", "Dummy"), 0);
    let call = bench.exec("d", "start", 0);
    let first = bench.spawned().remove(0);
    assert_eq!((first.program.as_str(), first.timeout_ms), ("/ocf/heartbeat/Dummy", 20_000));
    assert_eq!(first.args, ["start"]);
    assert!(first.env.contains(&("OCF_RESKEY_a".into(), "b".into())));
    assert_eq!(first.options.registry_name.as_deref(), Some("d_start_0"));
    let event = ChildEvent::SpawnFailed { errno: 2, found: false };
    bench.input(Input::Child { child: first.child, event });
    let second = bench.spawned().remove(0);
    assert_eq!(second.program, "/more/heartbeat/Dummy");
    bench.exit_agent(second.child, 0);
    assert_eq!(bench.results(), [format!("start {call} 0/0 0")]);
}

/// [EXE-1]
fn privileges() {
    let mut bench = Bench::new();
    bench.register("d", "ocf", "Dummy");
    for op in [
        "lrmd_rsc_register",
        "lrmd_rsc_info",
        "lrmd_rsc_unregister",
        "lrmd_rsc_exec",
        "lrmd_rsc_cancel",
        "lrmd_check",
        "lrmd_alert_exec",
        "lrmd_get_recurring",
        "ipc_fwd",
    ] {
        let text = exec("d", "start", 0).replace("lrmd_rsc_exec", op);
        assert_eq!(bench.request_as(UNPRIVILEGED, &text), -13, "{op}");
    }
    assert_eq!(bench.spawned(), []);
    let hello = "<lrmd_command lrmd_op='register' lrmd_protocol_version='1.1'/>";
    assert_eq!(bench.request_as(UNPRIVILEGED, hello), 0);
    assert_eq!(bench.request_as(UNPRIVILEGED, "<lrmd_command lrmd_op='lrmd_rsc_poke'/>"), 0);
}

/// [EXE-2] A resource runs one action at a time.
fn one_at_a_time() {
    let mut bench = Bench::new();
    bench.register("d", "ocf", "Dummy");
    bench.exec("d", "start", 0);
    bench.exec("d", "monitor", 10_000);
    bench.exec("d", "stop", 0);
    let start = bench.spawned();
    assert_eq!(start.len(), 1, "a start runs alone");
    // The resource stays blocked when it is registered again.
    assert_eq!(bench.unregister("d"), -115);
    bench.register("d", "ocf", "Dummy");
    bench.exec("d", "monitor", 0);
    assert_eq!(bench.spawned().len(), 0, "an old start may still change the machine");
    bench.exit_agent(start[0].child, 0);
    let probe = bench.spawned();
    assert_eq!(probe.len(), 1);
    bench.exec("d", "start", 0);
    assert_eq!(bench.spawned().len(), 0, "nothing begins beside a monitor");
    bench.exit_agent(probe[0].child, 7);
    assert_eq!(bench.spawned()[0].args, ["start"]);
}

/// [EXE-3] A cancelled action blocks its resource until its agent has exited.
fn cancellation_waits_for_exit() {
    let mut bench = Bench::new();
    bench.register("d", "ocf", "Dummy");
    for action in ["monitor", "reload"] {
        let call = bench.exec("d", action, 10_000);
        let child = bench.spawned()[0].child;
        bench.results();
        assert_eq!(bench.cancel("d", action, 10_000), 0);
        assert_eq!(bench.killed(), [child]);
        bench.exec("d", "stop", 0);
        assert_eq!((bench.spawned().len(), bench.results().len()), (0, 0), "{action} still runs");
        let event = ChildEvent::Signalled { signal: 9, output: ChildOutput::default() };
        bench.input(Input::Child { child, event });
        assert_eq!(bench.results(), [format!("{action} {call} 0/1 0")]);
        let stop = bench.spawned();
        assert_eq!(stop[0].args, ["stop"]);
        bench.exit_agent(stop[0].child, 0);
        bench.results();
    }
}

#[test]
fn unprivileged_clients_are_refused() {
    privileges();
}

#[test]
fn a_resource_has_one_action_at_a_time() {
    one_at_a_time();
}

#[test]
fn a_cancelled_action_blocks_its_resource_until_it_exits() {
    cancellation_waits_for_exit();
}

#[test]
fn a_clock_that_is_set_back_keeps_no_monitor_waiting() {
    let mut bench = Bench::new();
    bench.register("o", "ocf", "Dummy");
    bench.exec("o", "monitor", 10_000);
    for _ in 0..3 {
        let child = bench.spawned().remove(0).child;
        bench.now.wall.0 -= 3600 * 1_000_000_000;
        bench.exit_agent(child, 0);
        bench.advance(9_999);
        assert!(bench.spawned().is_empty(), "too early");
        bench.advance(1);
        assert_eq!(bench.outputs.iter().filter(|o| matches!(o, Output::Spawn(_))).count(), 1);
    }
}

#[cfg(debug_assertions)]
#[test]
fn every_mutant_is_found() {
    // The mapping of exits and of unit states has its own tests.
    let elsewhere = ["EXE-4/", "EXE-14/"];
    let is_here = |mutant: &&&str| !elsewhere.iter().any(|other| mutant.starts_with(other));
    for mutant in crate::MUTANTS.iter().filter(is_here) {
        sansio::mutant::set(Some(mutant));
        let stores = super::claims::a_claim_is_stored_before_the_agent_starts_and_until_it_stops;
        let found = [privileges as fn(), one_at_a_time, cancellation_waits_for_exit, stores]
            .into_iter()
            .any(|test| std::panic::catch_unwind(test).is_err());
        sansio::mutant::set(None);
        assert!(found, "{mutant} survives");
    }
}

#[test]
fn recurring_actions_repeat_after_they_complete() {
    let mut bench = Bench::new();
    bench.register("d", "ocf", "Dummy");
    let call = bench.exec("d", "monitor", 10_000);
    let mut child = bench.spawned()[0].child;
    for round in 0..3 {
        bench.advance(3_000);
        bench.exit_agent(child, 0);
        assert_eq!(bench.results(), [format!("monitor {call} 0/0 0")], "round {round}");
        bench.advance(9_999);
        assert_eq!(bench.spawned().len(), 0);
        bench.advance(1);
        child = bench.spawned().remove(0).child;
    }
    // A clock that is set back an hour changes nothing.
    bench.now.wall = Wall(bench.now.wall.0 - 3_600_000_000_000);
    bench.exit_agent(child, 7);
    bench.advance(10_000);
    assert_eq!(bench.spawned().len(), 1);
}

#[test]
fn a_client_that_leaves_takes_its_recurring_actions_along() {
    let mut bench = Bench::new();
    let text = "<lrmd_command lrmd_op='lrmd_rsc_register' lrmd_callopt='3'><lrmd_calldata><lrmd_rsc \
                lrmd_rsc_id='d' lrmd_class='ocf' lrmd_provider='x' lrmd_type='y'/></lrmd_calldata>\
                </lrmd_command>";
    bench.request(text);
    bench.exec("d", "monitor", 10_000);
    let child = bench.spawned()[0].child;
    bench.exit_agent(child, 0);
    bench.input(Input::Closed { conn: ROOT, why: "gone".into() });
    bench.advance(60_000);
    assert_eq!(bench.spawned().len(), 0);
}

#[test]
fn a_stop_runs_also_without_its_secret() {
    let mut bench = Bench::new();
    bench.register("d", "ocf", "Dummy");
    let secret = |action| exec("d", action, 0).replace("a='b'", "a='lrm://'");
    bench.request(&secret("start"));
    let start = bench.spawned().remove(0);
    assert_eq!(start.options.secrets[0].file, "/secrets/d/a");
    assert!(!format!("{:?}", start.env).contains("RESKEY_a"));
    let no_secret = || ChildEvent::NoSecret { why: "no file".into() };
    bench.input(Input::Child { child: start.child, event: no_secret() });
    assert!(bench.results()[0].ends_with("2/0 0"));
    // [CLAIM-2] The start has left a claim, so a probe must not count as "not running".
    bench.request(&secret("monitor"));
    let probe = bench.spawned().remove(0);
    bench.input(Input::Child { child: probe.child, event: no_secret() });
    assert!(bench.results()[0].ends_with("1/0 0"));
    bench.request(&secret("stop"));
    let stop = bench.spawned().remove(0);
    bench.input(Input::Child { child: stop.child, event: no_secret() });
    let again = bench.spawned().remove(0);
    assert!(again.env.contains(&("OCF_RESKEY_a".into(), "lrm://".into())));
    bench.exit_agent(again.child, 0);
    assert!(bench.results()[0].ends_with("0/0 0"));
}

#[test]
fn an_oversized_result_is_still_reported() {
    let mut bench = Bench::new();
    bench.register("d", "ocf", "Dummy");
    bench.exec("d", "start", 0);
    let child = bench.spawned()[0].child;
    let mut rng = sansio::Rng::new(3);
    let noise = (0..2_000_000).map(|_| 33 + u8::try_from(rng.below(90)).expect("a byte")).collect();
    let noisy = ChildOutput { stdout: noise, ..ChildOutput::default() };
    bench.input(Input::Child { child, event: ChildEvent::Exited { code: 0, output: noisy } });
    assert_eq!(bench.results(), ["start 2 0/0 0"]);
}

#[test]
fn resources_are_limited() {
    let mut bench = Bench::new();
    let mut register = |number| {
        bench.outputs.clear();
        bench.register(&format!("d{number}"), "ocf", "Dummy")
    };
    assert_eq!((0..=50_000).position(|number| register(number) != 0), Some(50_000));
}

#[test]
fn queues_are_bounded() {
    let mut bench = Bench::new();
    bench.register("d", "ocf", "Dummy");
    let refused = (0..1100).filter(|_| bench.exec("d", "start", 0) == -105).count();
    assert_eq!(refused, 99, "one runs and a thousand wait");
}

#[test]
fn a_watchdog_that_is_too_slow_ends_the_daemon_for_good() {
    let check = |value: &str| {
        let mut bench = Bench::new();
        bench.request(&format!(
            "<lrmd_command lrmd_op='lrmd_check'><lrmd_calldata><lrmd_op lrmd_watchdog='{value}'/>\
             </lrmd_calldata></lrmd_command>"
        ));
        bench.outputs.contains(&Output::Exit { code: 100 })
    };
    assert!(!check("0") && !check(""));
    assert!(check("10s") && check("5000ms"), "sbd does not run");
}

#[test]
fn hostile_requests_change_nothing_and_never_panic() {
    let mut bench = Bench::new();
    let mut rng = sansio::Rng::new(0x6578_6563);
    let seeds = [
        exec("d", "start", 10),
        exec("d", "stop", 0).replace("lrmd_rsc_exec", "lrmd_rsc_register"),
        "<lrmd_command lrmd_op='lrmd_alert_exec'><lrmd_alert lrmd_alert_id='a' lrmd_alert_path='/x'/>\
         </lrmd_command>"
            .to_owned(),
        "<lrmd_command lrmd_op='lrmd_check'><lrmd_calldata/></lrmd_command>".to_owned(),
    ];
    for round in 0..4000_usize {
        let mut text = seeds[round % seeds.len()].clone().into_bytes();
        for _ in 0..=rng.below(4) {
            if text.len() < 2 {
                break;
            }
            let at = usize::try_from(rng.below(text.len() as u64)).expect("small");
            match rng.below(3) {
                0 => text[at] = u8::try_from(rng.below(256)).expect("a byte"),
                1 => drop(text.remove(at)),
                _ => text.truncate(at.max(1)),
            }
        }
        let frame = bench.codec.request(1, Flags::CLIENT_RESPONSE, &text).expect("short");
        let conn = if round % 2 == 0 { ROOT } else { UNPRIVILEGED };
        bench.input(Input::Frame { conn, frame });
        for spawn in bench.spawned() {
            bench.exit_agent(spawn.child, 0);
        }
        bench.outputs.clear();
    }
}

/// [EXE-6]
#[test]
fn a_delayed_action_blocks_later_ones_unless_it_is_recurring() {
    for (interval_ms, is_blocked) in [(0, true), (86_400_000, false)] {
        let mut bench = Bench::new();
        bench.register("d", "ocf", "Dummy");
        let delayed = exec("d", "monitor", interval_ms)
            .replace("lrmd_timeout", "lrmd_rsc_start_delay='60000' lrmd_timeout");
        bench.request(&delayed);
        bench.exec("d", "promote", 0);
        let early = bench.spawned();
        assert_eq!(early.is_empty(), is_blocked);
        early.iter().for_each(|agent| bench.exit_agent(agent.child, 0));
        assert_eq!(bench.spawned(), []);
        bench.advance(60_000);
        assert_eq!(bench.spawned()[0].args, ["monitor"]);
    }
}

/// [EXE-7]
#[test]
fn slow_monitors_do_not_starve_a_request() {
    let mut bench = Bench::new();
    bench.register("d", "ocf", "Dummy");
    bench.exec("d", "monitor", 1_000);
    bench.exec("d", "monitor", 2_000);
    let first = bench.spawned()[0].child;
    bench.exit_agent(first, 0);
    let second = bench.spawned()[0].child;
    bench.advance(3_000);
    bench.exec("d", "notify", 0);
    bench.exit_agent(second, 0);
    let notification = bench.spawned().remove(0);
    assert_eq!(notification.args, ["notify"]);
    bench.exit_agent(notification.child, 0);
    assert_eq!(bench.spawned()[0].args, ["monitor"]);
}

/// The seconds between the reported times of a monitor's two results, if the wall clock moves by
/// `wall_step_s` between them.
fn time_between_results(codes: [i32; 2], wall_step_s: i64) -> i64 {
    let mut bench = Bench::new();
    bench.register("d", "ocf", "Dummy");
    bench.exec("d", "monitor", 10_000);
    let times = codes.map(|code| {
        let child = bench.spawned()[0].child;
        bench.exit_agent(child, code);
        let time = bench.outputs.iter().rev().find_map(|output| match output {
            Output::Frame { conn: ROOT, frame } => {
                bench.root(frame, |root| root.attr("lrmd_rcchange_time")?.parse::<i64>().ok())
            }
            _ => None,
        });
        bench.now.wall.0 += wall_step_s * 1_000_000_000;
        bench.advance(10_000);
        time.expect("a result")
    });
    times[1] - times[0]
}

/// [EXE-7] A promoted instance falls back to unpromoted, so its monitor exits with 0.
#[test]
fn a_change_to_exit_status_0_has_the_time_of_its_run() {
    assert_eq!(time_between_results([8, 0], 10), 10);
}

/// [EXE-7]
#[test]
fn a_change_is_dated_after_the_previous_result_whatever_the_clock_does() {
    for wall_step_s in [0, -3600] {
        assert_eq!(time_between_results([8, 1], wall_step_s), 1);
    }
}
