//! Units of systemd: names, settings, and what their states mean.
//!
//! Source: `org.freedesktop.systemd1(5)`, `lib/services/systemd.c` of Pacemaker
//! 2.1.5 and 2.1.9, and what Debian's 2.1.5 does with the same units.

use std::time::Duration;

use agents::standard::Outcome;
use pcmk_types::{Task, ocf};
use sansio::edge::UnitState;
use sansio::mutant;

/// Kinds of units that are resources; every other name is that of a service.
const KINDS: [&str; 5] = [".service", ".socket", ".mount", ".timer", ".path"];
/// How long a service that says nothing of itself must have run before its
/// start is a success; no longer than a tenth of the action's time.
const SETTLE: Duration = Duration::from_secs(2);
/// The longest time between two looks at a unit that changes.
const LOOK_MAX: Duration = Duration::from_secs(1);
const LOOK_FIRST: Duration = Duration::from_millis(50);

/// What an action wants of its unit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Goal {
    /// To know whether it is active.
    Status,
    /// That it is active.
    Start,
    /// That it is not.
    Stop,
    /// That it is, after it was not.
    Restart,
}

impl Goal {
    /// By the action's name; None: units have no such action.
    pub(crate) fn of(action: &Task) -> Option<Self> {
        match action {
            Task::Monitor | Task::Status => Some(Self::Status),
            Task::Start => Some(Self::Start),
            Task::Stop => Some(Self::Stop),
            Task::Restart => Some(Self::Restart),
            _ => None,
        }
    }
}

/// The whole name of an agent's unit.
pub(crate) fn unit_name(agent: &str) -> String {
    if KINDS.iter().any(|kind| agent.ends_with(kind)) {
        agent.to_owned()
    } else {
        format!("{agent}.service")
    }
}

/// Our settings of a unit while the cluster runs it: at a shutdown of the machine
/// it ends after Pacemaker, and what to do about its failure is the cluster's.
pub(crate) fn drop_in(agent: &str, unit: &str) -> String {
    let mut text = format!(
        "[Unit]\nDescription=Cluster Controlled {agent}\n\
         Before=pacemaker.service pacemaker_remote.service\n"
    );
    if unit.ends_with(".service") {
        text.push_str("\n[Service]\nRestart=no\n\n");
    }
    text
}

/// What a look at a unit leads to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The action has ended.
    Ended(Outcome),
    /// Look again: it is not what it will be.
    Changing,
    /// Look again when it has been so for a while.
    Settling,
}

/// [EXE-14] Whether an action on a unit has come to its end: a start when the
/// unit is active, and has stayed so if nothing but its process says so; a stop
/// when it is not and nobody changes it any more. That an order was accepted
/// says neither.
pub(crate) fn verdict(goal: Goal, state: &UnitState, settled: bool) -> Verdict {
    if mutant::active("EXE-14/remove") && goal != Goal::Status {
        return Verdict::Ended(Outcome::done(ocf::OK));
    }
    let is_active = matches!(state.active.as_str(), "active" | "reloading" | "refreshing");
    let ends = mutant::active("EXE-14/weaken") && goal == Goal::Stop && !is_active;
    let changes = matches!(state.active.as_str(), "activating" | "deactivating");
    // A job of a unit that is only looked at may wait for ever: it is not ours.
    if !ends && (changes || (goal != Goal::Status && state.has_job)) {
        return Verdict::Changing;
    }
    match goal {
        Goal::Status if is_active => Verdict::Ended(Outcome::done(ocf::OK)),
        Goal::Status => ended(ocf::NOT_RUNNING, state),
        Goal::Start | Goal::Restart if is_active && (settled || !may_die_at_once(state)) => {
            Verdict::Ended(Outcome::done(ocf::OK))
        }
        Goal::Start | Goal::Restart if is_active => Verdict::Settling,
        Goal::Start | Goal::Restart => ended(ocf::UNKNOWN_ERROR, state),
        Goal::Stop if is_active => Verdict::Changing,
        Goal::Stop => ended(ocf::OK, state),
    }
}

/// The state itself is the reason.
fn ended(exit: i32, state: &UnitState) -> Verdict {
    let reason = (!state.active.is_empty()).then(|| state.active.clone());
    Verdict::Ended(Outcome { reason, ..Outcome::done(exit) })
}

/// Of services that never say that they are up: being started is all that
/// systemd knows of them.
fn may_die_at_once(state: &UnitState) -> bool {
    matches!(state.kind.as_str(), "simple" | "exec" | "idle")
}

/// How long a service must stay active, for an action with so much time.
pub(crate) fn settle_time(timeout_ms: i32) -> Duration {
    match u64::try_from(timeout_ms) {
        Ok(0) | Err(_) => SETTLE,
        Ok(ms) => SETTLE.min(Duration::from_millis(ms / 10)),
    }
}

/// The time before the next look, after so many.
pub(crate) fn look_again_in(looks: u32) -> Duration {
    LOOK_FIRST.saturating_mul(1_u32.checked_shl(looks).unwrap_or(u32::MAX)).min(LOOK_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state(active: &str, kind: &str, has_job: bool) -> UnitState {
        UnitState { active: active.into(), kind: kind.into(), has_job, ..UnitState::default() }
    }

    #[test]
    fn names_and_settings_are_those_of_the_reference() {
        assert_eq!(unit_name("getty@tty1"), "getty@tty1.service");
        assert_eq!(unit_name("srv.mount"), "srv.mount");
        let settings = drop_in("nginx", "nginx.service");
        assert!(settings.contains("\nBefore=pacemaker.service pacemaker_remote.service\n"));
        assert!(settings.contains("\n[Service]\nRestart=no\n"));
        assert!(!drop_in("srv.mount", "srv.mount").contains("Service"));
    }

    #[test]
    fn times_between_looks_grow_to_a_second() {
        let all: Vec<_> = [0, 1, 2, 4, 5, 60].map(|n| look_again_in(n).as_millis()).into();
        assert_eq!(all, [50, 100, 200, 800, 1000, 1000]);
        assert_eq!(settle_time(100_000).as_millis(), 2000);
        assert_eq!(settle_time(5000).as_millis(), 500);
        assert_eq!(settle_time(0).as_millis(), 2000);
    }

    fn word(goal: Goal, state: &UnitState, settled: bool) -> String {
        match verdict(goal, state, settled) {
            Verdict::Ended(outcome) => format!("{}", outcome.exit),
            Verdict::Changing => "changing".into(),
            Verdict::Settling => "settling".into(),
        }
    }

    /// Every state under every goal: a look, a start of a simple service before
    /// and after it has settled, one of a service that tells, a stop.
    fn truth() {
        let table = [
            ("active", ["0", "settling", "0", "0", "changing"]),
            ("reloading", ["0", "settling", "0", "0", "changing"]),
            ("refreshing", ["0", "settling", "0", "0", "changing"]),
            ("activating", ["changing"; 5]),
            ("deactivating", ["changing"; 5]),
            ("inactive", ["7", "1", "1", "1", "0"]),
            ("failed", ["7", "1", "1", "1", "0"]),
            ("maintenance", ["7", "1", "1", "1", "0"]),
        ];
        for (active, wanted) in table {
            let (simple, tells) = (state(active, "simple", false), state(active, "notify", false));
            let found = [
                word(Goal::Status, &simple, false),
                word(Goal::Start, &simple, false),
                word(Goal::Start, &simple, true),
                word(Goal::Restart, &tells, false),
                word(Goal::Stop, &simple, false),
            ];
            assert_eq!(found, wanted, "{active}");
        }
        // An order that waits is not carried out, whatever the unit is.
        let waits = state("inactive", "simple", true);
        assert_eq!(word(Goal::Start, &waits, true), "changing");
        assert_eq!(word(Goal::Stop, &waits, true), "changing");
        assert_eq!(word(Goal::Status, &waits, true), "7");
    }

    #[test]
    fn an_accepted_order_is_not_its_end() {
        truth();
    }

    #[cfg(debug_assertions)]
    #[test]
    fn ends_that_are_none_are_found() {
        for mutant in ["EXE-14/remove", "EXE-14/weaken"] {
            sansio::mutant::set(Some(mutant));
            let found = std::panic::catch_unwind(truth).is_err();
            sansio::mutant::set(None);
            assert!(found, "{mutant} survives");
        }
    }
}
