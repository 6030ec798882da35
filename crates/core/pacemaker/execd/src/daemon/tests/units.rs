//! Actions on units, with a scripted systemd.

use sansio::edge::{
    Input, Output, UnitAnswer, UnitCall, UnitError, UnitId, UnitRemains, UnitState, UnitVerb,
};

use super::Bench;

impl Bench {
    /// Takes the systemd calls that were made since the last call.
    fn unit_calls(&mut self) -> Vec<(UnitId, UnitCall)> {
        let mut all = Vec::new();
        self.outputs.retain(|output| match output {
            Output::Unit { id, call } => {
                all.push((*id, call.clone()));
                false
            }
            _ => true,
        });
        all
    }

    /// Replies to the only pending systemd call, and returns its verb.
    fn answer(&mut self, answer: UnitAnswer) -> UnitVerb {
        let mut calls = self.unit_calls();
        assert_eq!(calls.len(), 1, "{calls:?}");
        let (id, call) = calls.remove(0);
        self.input(Input::Unit { id, answer });
        call.verb
    }

    /// Gives the same reply to every call, once a second.
    fn answer_for(&mut self, seconds: u32, answer: &UnitAnswer) {
        for _ in 0..seconds {
            for (id, _) in self.unit_calls() {
                self.input(Input::Unit { id, answer: answer.clone() });
            }
            self.advance(1000);
        }
    }

    fn unit(agent: &str) -> Self {
        let mut bench = Self::new();
        bench.register("u", "systemd", agent);
        bench.results();
        bench
    }
}

fn unit_state(active: &str, kind: &str) -> UnitAnswer {
    let text = |text: &str| text.to_owned();
    UnitAnswer::State(UnitState {
        load: text("loaded"),
        active: text(active),
        kind: text(kind),
        ..UnitState::default()
    })
}

fn unreachable() -> UnitAnswer {
    UnitAnswer::Refused(UnitError::Unreachable("no bus".into()))
}

#[test]
fn a_start_ends_when_the_unit_is_up() {
    let mut bench = Bench::unit("web");
    bench.exec("u", "start", 0);
    let verb = bench.answer(UnitAnswer::Accepted);
    assert!(matches!(verb, UnitVerb::Start { drop_in, .. } if drop_in.contains("Restart=no")));
    bench.answer(unit_state("activating", "notify"));
    assert!(bench.results().is_empty() && bench.unit_calls().is_empty(), "it looks too often");
    bench.advance(50);
    bench.answer(unit_state("activating", "notify"));
    bench.advance(100);
    assert_eq!(bench.answer(unit_state("active", "notify")), UnitVerb::Status);
    assert_eq!(bench.results().len(), 1);
}

#[test]
fn a_service_without_readiness_signal_must_stay_active() {
    let mut bench = Bench::unit("web");
    bench.exec("u", "start", 0);
    bench.answer(UnitAnswer::Accepted);
    bench.answer(unit_state("active", "simple"));
    assert!(bench.results().is_empty());
    bench.advance(2000);
    bench.answer(unit_state("failed", "simple"));
    let results = bench.results();
    assert!(results[0].contains(" 1/0 "), "{results:?}");
}

#[test]
fn actions_time_out_and_late_replies_are_ignored() {
    let mut bench = Bench::unit("web");
    bench.exec("u", "stop", 0);
    bench.answer(UnitAnswer::Accepted);
    let (late, _) = bench.unit_calls().remove(0);
    bench.advance(60_000);
    let results = bench.results();
    assert!(results.len() == 1 && results[0].contains(" 1/2 "), "{results:?}");
    bench.input(Input::Unit { id: late, answer: unit_state("inactive", "simple") });
    assert!(bench.results().is_empty());
    assert!(bench.executor.unit_calls.is_empty() && bench.executor.timers.is_empty());
}

#[test]
fn a_short_dbus_outage_is_not_reported() {
    let mut bench = Bench::unit("web");
    bench.exec("u", "monitor", 0);
    bench.answer(unreachable());
    bench.advance(50);
    bench.answer(unreachable());
    bench.advance(100);
    bench.answer(unit_state("active", "simple"));
    assert!(bench.results()[0].contains(" 0/0 "));
    // Now that systemd is known to exist, an action waits for it until its timeout of 20 s.
    bench.exec("u", "monitor", 0);
    bench.answer_for(15, &unreachable());
    bench.answer(unit_state("active", "simple"));
    assert!(bench.results()[0].contains(" 0/0 "));
    bench.exec("u", "monitor", 0);
    bench.answer_for(20, &unreachable());
    let results = bench.results();
    assert!(results.len() == 1 && results[0].contains(" 1/2 "), "{results:?}");
}

#[test]
fn without_systemd_an_action_fails_after_five_seconds() {
    let mut bench = Bench::unit("web");
    bench.exec("u", "monitor", 0);
    bench.answer_for(6, &unreachable());
    let results = bench.results();
    assert!(results.len() == 1 && results[0].contains(" 1/4 "), "{results:?}");
}

#[test]
fn a_monitor_times_out_on_a_unit_that_stays_activating() {
    for interval_ms in [0, 5000] {
        let mut bench = Bench::unit("web");
        bench.exec("u", "monitor", interval_ms);
        bench.answer_for(20, &unit_state("activating", "notify"));
        let results = bench.results();
        assert!(results.len() == 1 && results[0].contains(" 1/2 "), "{results:?}");
    }
}

#[test]
fn a_polling_monitor_can_be_cancelled_at_once() {
    let mut bench = Bench::unit("web");
    bench.exec("u", "monitor", 5000);
    bench.answer(unit_state("activating", "notify"));
    assert_eq!(bench.cancel("u", "monitor", 5000), 0);
    let results = bench.results();
    assert!(results.len() == 1 && results[0].contains(" 0/1 "), "{results:?}");
    assert!(bench.executor.timers.is_empty());
    // A monitor with a pending call completes when the reply arrives.
    bench.exec("u", "monitor", 5000);
    assert_eq!(bench.cancel("u", "monitor", 5000), 0);
    assert!(bench.results().is_empty());
    bench.answer(unit_state("active", "notify"));
    assert_eq!(bench.results().len(), 1);
}

#[test]
fn a_service_without_a_script_falls_back_to_a_unit() {
    let mut bench = Bench::new();
    bench.register("u", "service", "web");
    bench.results();
    let missing = sansio::edge::ChildEvent::SpawnFailed { errno: 2, found: false };
    bench.exec("u", "start", 0);
    let child = bench.spawned().remove(0).child;
    bench.input(Input::Child { child, event: missing.clone() });
    assert_eq!(bench.answer(unit_state("inactive", "notify")), UnitVerb::Status);
    assert!(matches!(bench.answer(UnitAnswer::Accepted), UnitVerb::Start { .. }));
    bench.answer(unit_state("active", "notify"));
    assert!(bench.results()[0].contains(" 0/0 "));
    // A script that appears meanwhile does not replace the running unit.
    bench.exec("u", "stop", 0);
    assert!(bench.spawned().is_empty());
    assert_eq!(bench.answer(UnitAnswer::Accepted), UnitVerb::Stop);
    bench.answer(unit_state("inactive", "notify"));
    assert!(bench.results()[0].contains(" 0/0 "));
    bench.exec("u", "monitor", 0);
    let child = bench.spawned().remove(0).child;
    bench.input(Input::Child { child, event: missing });
    let nothing = UnitState { load: "not-found".into(), ..UnitState::default() };
    bench.answer(UnitAnswer::State(nothing));
    let results = bench.results();
    assert!(results.len() == 1 && results[0].contains(" 5/7 "), "{results:?}");
}

/// [EXE-14]
#[test]
fn a_probe_waits_for_a_queued_start() {
    let queued = UnitState { active: "inactive".into(), has_job: true, ..UnitState::default() };
    let mut bench = Bench::unit("web");
    bench.exec("u", "monitor", 0);
    bench.answer_for(10, &UnitAnswer::State(queued));
    assert!(bench.results().is_empty());
    bench.answer(unit_state("active", "simple"));
    assert!(bench.results()[0].contains(" 0/0 "));
}

/// [EXE-14]
#[test]
fn only_the_stop_of_an_active_unit_waits_for_its_parts_and_fails_with_its_command() {
    for (was_active, remains, expected) in [
        (true, UnitRemains::StoppingPart, None),
        (true, UnitRemains::FailedStop, Some(" 1/0 ")),
        (false, UnitRemains::StoppingPart, Some(" 0/0 ")),
        (false, UnitRemains::FailedStop, Some(" 0/0 ")),
    ] {
        let state =
            UnitState { active: "failed".into(), remains: Some(remains), ..UnitState::default() };
        let stopped = UnitAnswer::State(state);
        let mut bench = Bench::unit("web");
        bench.exec("u", "monitor", 0);
        bench.answer(if was_active { unit_state("active", "oneshot") } else { stopped.clone() });
        assert_eq!(bench.results().len(), 1, "{remains:?}");
        bench.exec("u", "stop", 0);
        bench.answer(UnitAnswer::Accepted);
        bench.answer(stopped);
        let results = bench.results();
        assert_eq!(results.len(), usize::from(expected.is_some()), "{was_active}, {remains:?}");
        assert!(results.concat().contains(expected.unwrap_or_default()), "{results:?}");
    }
}

/// [EXE-15]
#[test]
fn a_busy_mount_is_stopped_again() {
    let mut bench = Bench::unit("srv.mount");
    bench.exec("u", "stop", 0);
    bench.answer(UnitAnswer::Accepted);
    bench.answer(unit_state("active", ""));
    bench.advance(50);
    assert_eq!(bench.answer(UnitAnswer::Accepted), UnitVerb::Stop);
    bench.answer(unit_state("inactive", ""));
    assert!(bench.results()[0].contains(" 0/0 "));
}
