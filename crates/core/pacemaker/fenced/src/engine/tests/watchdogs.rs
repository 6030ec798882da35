//! [FENCE-32] What the fencer of n1 stores about watchdogs, and [FENCE-39] when it resets its node.

use pcmk_proto::fencer::WatchdogReport;

use super::*;

/// The members n1 and n2 have a watchdog, and so has the absent n3.
fn guarded() -> Bench {
    let mut bench = Bench::new();
    set_timeout(&mut bench, 10_000);
    bench.engine.set_peers(bench.now, ["n1".into(), "n2".into()].into());
    bench.engine.restore_watchdogs([("n3".into(), true)].into());
    bench
}

fn set_timeout(bench: &mut Bench, watchdog_ms: u64) {
    let config = FencingConfig { watchdog_ms, ..FencingConfig::default() };
    bench.engine.begin_config_read();
    bench.engine.apply_config(bench.now, Some(config));
}

fn armed(node: &str) -> WatchdogReport {
    WatchdogReport { armed: vec![node.into()], ..WatchdogReport::default() }
}

fn receive_from_n2(bench: &mut Bench, report: &WatchdogReport) {
    let mut poke = Message::new("stonith_command");
    for (name, value) in report.attributes() {
        poke.set(name, &value);
    }
    bench.engine.on_poke(bench.now, "n2", &poke);
}

fn trusted(stored: &BTreeMap<String, bool>) -> Vec<&str> {
    stored.iter().filter(|(_, is_armed)| **is_armed).map(|(node, _)| node.as_str()).collect()
}

#[test]
fn a_node_that_stays_is_distrusted_after_a_transient_maintenance() {
    for (has_seen_maintenance, expected) in [(false, &["n2", "n3"][..]), (true, &["n3"])] {
        let mut bench = guarded();
        receive_from_n2(&mut bench, &WatchdogReport { has_seen_maintenance, ..armed("n2") });
        receive_from_n2(&mut bench, &armed("n2"));
        assert_eq!(trusted(&bench.engine.leave_watchdogs(false).unwrap()), expected);
    }
}

#[test]
fn a_node_that_was_absent_while_the_timeout_was_0_is_distrusted() {
    let mut bench = guarded();
    assert_eq!(trusted(&bench.engine.known_watchdogs().unwrap()), ["n1", "n2", "n3"]);
    set_timeout(&mut bench, 0);
    assert_eq!(trusted(&bench.engine.known_watchdogs().unwrap()), [""; 0]);
    set_timeout(&mut bench, 10_000);
    assert_eq!(trusted(&bench.engine.known_watchdogs().unwrap()), ["n1", "n2"]);
}

#[test]
fn a_new_node_with_an_empty_cib_keeps_the_entries_of_its_peers() {
    let mut bench = Bench::new();
    set_timeout(&mut bench, 0);
    assert_eq!(bench.engine.known_watchdogs(), None);
    let poke = "<stonith_command st_with_watchdog='n2' st_without_watchdog='' st_known_watchdogs='n2 n3'/>";
    bench.engine.on_poke(bench.now, "n2", &Message::parse(poke.as_bytes()).unwrap());
    set_timeout(&mut bench, 10_000);
    assert!(bench.engine.evidence.is_known_to_have_watchdog("n3"));
}

#[test]
fn only_an_armed_node_with_abandoned_services_resets_itself() {
    let resets = |report: WatchdogReport, may_leave_services, is_connected: bool| {
        let mut bench = guarded();
        bench.engine.on_local_watchdog_report("controller", report);
        bench.engine.must_reset_on_stop(may_leave_services, |id| is_connected && id == "controller")
    };
    let busy = || WatchdogReport { needs_fencing_if_lost: true, ..armed("n1") };
    assert!(resets(busy(), false, false));
    assert!(!resets(busy(), false, true), "only the fencer is stopping");
    assert!(!resets(busy(), true, false), "a service may be unmanaged");
    assert!(!resets(armed("n1"), false, false), "the node is empty");
    assert!(!resets(WatchdogReport { armed: Vec::new(), ..busy() }, false, false), "no watchdog");
}
