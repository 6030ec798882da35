//! Actions on units, with a service manager that says what the test wants.

use sansio::edge::{Input, Output, UnitAnswer, UnitCall, UnitId, UnitRefusal, UnitState, UnitVerb};

use super::Bench;

impl Bench {
    /// What it has asked of the service manager since the last look.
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

    /// The one question, answered so; what it was.
    fn answer(&mut self, answer: UnitAnswer) -> UnitVerb {
        let mut asked = self.unit_calls();
        assert_eq!(asked.len(), 1, "{asked:?}");
        let (id, call) = asked.remove(0);
        self.input(Input::Unit { id, answer });
        call.verb
    }

    /// Gives the same answer to every question, once a second.
    fn answer_for(&mut self, seconds: u32, answer: &UnitAnswer) {
        for _ in 0..seconds {
            for (id, _) in self.unit_calls() {
                self.input(Input::Unit { id, answer: answer.clone() });
            }
            self.pass(1000);
        }
    }

    fn unit(agent: &str) -> Self {
        let mut bench = Self::new();
        bench.register("u", "systemd", agent);
        bench.told();
        bench
    }
}

fn seen(active: &str, kind: &str) -> UnitAnswer {
    let text = |text: &str| text.to_owned();
    UnitAnswer::State(UnitState {
        load: text("loaded"),
        active: text(active),
        kind: text(kind),
        ..UnitState::default()
    })
}

fn away() -> UnitAnswer {
    UnitAnswer::Refused(UnitRefusal::Unreachable("no bus".into()))
}

#[test]
fn a_start_ends_when_the_unit_is_up() {
    let mut bench = Bench::unit("web");
    bench.exec("u", "start", 0);
    let order = bench.answer(UnitAnswer::Accepted);
    assert!(matches!(order, UnitVerb::Start { drop_in } if drop_in.contains("Restart=no")));
    bench.answer(seen("activating", "notify"));
    assert!(bench.told().is_empty() && bench.unit_calls().is_empty(), "it looks too often");
    bench.pass(50);
    bench.answer(seen("activating", "notify"));
    bench.pass(100);
    assert_eq!(bench.answer(seen("active", "notify")), UnitVerb::Look);
    assert_eq!(bench.told().len(), 1);
}

#[test]
fn a_service_that_says_nothing_must_last() {
    let mut bench = Bench::unit("web");
    bench.exec("u", "start", 0);
    bench.answer(UnitAnswer::Accepted);
    bench.answer(seen("active", "simple"));
    assert!(bench.told().is_empty());
    bench.pass(2000);
    bench.answer(seen("failed", "simple"));
    let told = bench.told();
    assert!(told[0].contains(" 1/0 "), "{told:?}");
}

#[test]
fn times_end_what_does_not_end_and_late_answers_are_nobodys() {
    let mut bench = Bench::unit("web");
    bench.exec("u", "stop", 0);
    bench.answer(UnitAnswer::Accepted);
    let (late, _) = bench.unit_calls().remove(0);
    bench.pass(60_000);
    let told = bench.told();
    assert!(told.len() == 1 && told[0].contains(" 1/2 "), "{told:?}");
    bench.input(Input::Unit { id: late, answer: seen("inactive", "simple") });
    assert!(bench.told().is_empty());
    assert!(bench.executor.unit_calls.is_empty() && bench.executor.timers.is_empty());
}

#[test]
fn a_bus_that_comes_back_in_time_is_not_told_of() {
    let mut bench = Bench::unit("web");
    bench.exec("u", "monitor", 0);
    bench.answer(away());
    bench.pass(50);
    bench.answer(away());
    bench.pass(100);
    bench.answer(seen("active", "simple"));
    assert!(bench.told()[0].contains(" 0/0 "));
    // Now that systemd is known to exist, an action waits for it until its timeout of 20 s.
    bench.exec("u", "monitor", 0);
    bench.answer_for(15, &away());
    bench.answer(seen("active", "simple"));
    assert!(bench.told()[0].contains(" 0/0 "));
    bench.exec("u", "monitor", 0);
    bench.answer_for(20, &away());
    let told = bench.told();
    assert!(told.len() == 1 && told[0].contains(" 1/2 "), "{told:?}");
}

#[test]
fn without_systemd_an_action_fails_after_five_seconds() {
    let mut bench = Bench::unit("web");
    bench.exec("u", "monitor", 0);
    bench.answer_for(6, &away());
    let told = bench.told();
    assert!(told.len() == 1 && told[0].contains(" 1/4 "), "{told:?}");
}

#[test]
fn a_monitor_times_out_on_a_unit_that_stays_activating() {
    for interval_ms in [0, 5000] {
        let mut bench = Bench::unit("web");
        bench.exec("u", "monitor", interval_ms);
        bench.answer_for(20, &seen("activating", "notify"));
        let told = bench.told();
        assert!(told.len() == 1 && told[0].contains(" 1/2 "), "{told:?}");
    }
}

#[test]
fn a_monitor_that_only_looks_can_be_cancelled_at_once() {
    let mut bench = Bench::unit("web");
    bench.exec("u", "monitor", 5000);
    bench.answer(seen("activating", "notify"));
    assert_eq!(bench.cancel("u", "monitor", 5000), 0);
    let told = bench.told();
    assert!(told.len() == 1 && told[0].contains(" 0/1 "), "{told:?}");
    assert!(bench.executor.timers.is_empty());
    // One that waits for an answer ends with it.
    bench.exec("u", "monitor", 5000);
    assert_eq!(bench.cancel("u", "monitor", 5000), 0);
    assert!(bench.told().is_empty());
    bench.answer(seen("active", "notify"));
    assert_eq!(bench.told().len(), 1);
}

#[test]
fn what_is_no_script_may_be_a_unit() {
    let mut bench = Bench::new();
    bench.register("u", "service", "web");
    bench.told();
    let missing = sansio::edge::ChildEvent::SpawnFailed { errno: 2, found: false };
    bench.exec("u", "start", 0);
    let child = bench.spawned().remove(0).child;
    bench.input(Input::Child { child, event: missing.clone() });
    assert_eq!(bench.answer(seen("inactive", "notify")), UnitVerb::Look);
    assert!(matches!(bench.answer(UnitAnswer::Accepted), UnitVerb::Start { .. }));
    bench.answer(seen("active", "notify"));
    assert!(bench.told()[0].contains(" 0/0 "));
    bench.exec("u", "monitor", 0);
    let child = bench.spawned().remove(0).child;
    bench.input(Input::Child { child, event: missing });
    let nothing = UnitState { load: "not-found".into(), ..UnitState::default() };
    bench.answer(UnitAnswer::State(nothing));
    let told = bench.told();
    assert!(told.len() == 1 && told[0].contains(" 5/7 "), "{told:?}");
}
