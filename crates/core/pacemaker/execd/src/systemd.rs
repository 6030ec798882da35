//! The rules for systemd units: their names, their drop-in, and what their states mean for an
//! action.
//!
//! Sources: `org.freedesktop.systemd1(5)`, `lib/services/systemd.c` of Pacemaker 2.1.5 and 2.1.9,
//! and the behaviour of Debian's 2.1.5 with the same units.

use std::time::Duration;

use agents::standard::Outcome;
use pcmk_types::{Task, ocf};
use sansio::edge::{UnitRemains, UnitState};
use sansio::mutant;

/// The unit types that a resource can name. Any other name is a service without its suffix.
const UNIT_SUFFIXES: [&str; 5] = [".service", ".socket", ".mount", ".timer", ".path"];
/// How long a service that does not signal its readiness must stay active before its start
/// succeeds. [`settle_time`] shortens this for an action with a short timeout.
const MAX_SETTLE_TIME: Duration = Duration::from_secs(2);
/// The longest delay between two polls of a unit that is changing state.
const MAX_POLL_DELAY: Duration = Duration::from_secs(1);
const FIRST_POLL_DELAY: Duration = Duration::from_millis(50);

/// What an action must achieve for its unit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Goal {
    /// Find out whether the unit is active.
    Status,
    /// Find out whether the unit is active once its queued job has run.
    Probe,
    Start,
    Stop,
    Restart,
}

impl Goal {
    /// The goal of an action, or `None` if units do not support the action.
    pub(crate) fn of(action: &Task, recurs: bool) -> Option<Self> {
        match action {
            Task::Monitor | Task::Status if !recurs => Some(Self::Probe),
            Task::Monitor | Task::Status => Some(Self::Status),
            Task::Start => Some(Self::Start),
            Task::Stop => Some(Self::Stop),
            Task::Restart => Some(Self::Restart),
            _ => None,
        }
    }

    /// Whether the action only reads the unit's state.
    pub(crate) fn is_query(self) -> bool {
        matches!(self, Self::Status | Self::Probe)
    }
}

/// The full name of the unit that a resource's type names.
pub(crate) fn unit_name(agent: &str) -> String {
    if UNIT_SUFFIXES.iter().any(|kind| agent.ends_with(kind)) {
        agent.to_owned()
    } else {
        format!("{agent}.service")
    }
}

/// [EXE-15] The drop-in for a unit that the cluster has started. At a system shutdown, it makes
/// Pacemaker stop before the unit. It also leaves restarts after a failure to the cluster.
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

/// What a unit's state means for the running action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Progress {
    /// The action has this result.
    Completed(Outcome),
    /// The unit is changing state, so poll again.
    Changing,
    /// The service is active, so poll again when [`settle_time`] has passed.
    Settling,
    /// The job has ended without effect, so submit it again.
    NeedsNewJob,
}

/// What the executor knows about a unit besides its state.
#[derive(Clone, Copy, Debug)]
pub(crate) struct UnitContext<'a> {
    pub(crate) name: &'a str,
    /// Whether [`settle_time`] has passed since systemd accepted the job.
    pub(crate) has_settled: bool,
    /// Whether the executor has seen the unit active since its last stop.
    pub(crate) was_active: bool,
}

pub(crate) fn is_active(state: &UnitState) -> bool {
    matches!(state.active.as_str(), "active" | "reloading" | "refreshing")
}

/// [EXE-14] Decides whether an action on a unit has completed. An accepted job proves nothing.
///
/// A start succeeds when the unit is active. If only its process shows that, it must also have
/// stayed active for a while. A stop succeeds when the unit is inactive and has no pending job.
pub(crate) fn progress(goal: Goal, state: &UnitState, unit: UnitContext<'_>) -> Progress {
    if mutant::active("EXE-14/remove") && !goal.is_query() {
        return Progress::Completed(Outcome::done(ocf::OK));
    }
    let is_active = is_active(state);
    let is_taken_as_stopped = mutant::active("EXE-14/weaken") && goal == Goal::Stop && !is_active;
    let is_changing = matches!(state.active.as_str(), "activating" | "deactivating")
        || state.remains == Some(UnitRemains::Processes);
    let awaits_job = match goal {
        // The job is not the executor's, and may wait indefinitely.
        Goal::Status => false,
        // A unit that is enabled at boot may still be waiting for its dependencies. No monitor
        // would notice its start.
        Goal::Probe => !is_active,
        Goal::Start | Goal::Stop | Goal::Restart => true,
    };
    if !is_taken_as_stopped && (is_changing || (awaits_job && state.has_job)) {
        return Progress::Changing;
    }
    match goal {
        Goal::Status | Goal::Probe if is_active => Progress::Completed(Outcome::done(ocf::OK)),
        Goal::Status | Goal::Probe => completed_with_state(ocf::NOT_RUNNING, state),
        Goal::Start | Goal::Restart if !is_active => {
            completed_with_state(ocf::UNKNOWN_ERROR, state)
        }
        Goal::Start | Goal::Restart if may_die_at_once(state) && !unit.has_settled => {
            Progress::Settling
        }
        Goal::Start | Goal::Restart => Progress::Completed(Outcome::done(ocf::OK)),
        // [EXE-15] The file system was busy.
        Goal::Stop if is_active && unit.name.ends_with(".mount") => Progress::NeedsNewJob,
        Goal::Stop if is_active => Progress::Changing,
        // The remains of a unit that was not active are not from this resource's start.
        Goal::Stop => match state.remains.filter(|_| unit.was_active) {
            Some(UnitRemains::StoppingPart) => Progress::Changing,
            Some(UnitRemains::FailedStop) => {
                let reason = Some("a stop command failed".to_owned());
                Progress::Completed(Outcome { reason, ..Outcome::done(ocf::UNKNOWN_ERROR) })
            }
            Some(UnitRemains::Processes) | None => completed_with_state(ocf::OK, state),
        },
    }
}

/// A result whose exit reason is the unit's state.
fn completed_with_state(exit: i32, state: &UnitState) -> Progress {
    let reason = (!state.active.is_empty()).then(|| state.active.clone());
    Progress::Completed(Outcome { reason, ..Outcome::done(exit) })
}

/// Whether this is a service that does not signal its readiness, so that systemd calls it active as
/// soon as it has started the process.
fn may_die_at_once(state: &UnitState) -> bool {
    matches!(state.kind.as_str(), "simple" | "exec" | "idle")
}

/// How long a service must stay active: [`MAX_SETTLE_TIME`], or a tenth of the timeout if that is
/// less.
pub(crate) fn settle_time(timeout_ms: i32) -> Duration {
    match u64::try_from(timeout_ms) {
        Ok(0) | Err(_) => MAX_SETTLE_TIME,
        Ok(ms) => MAX_SETTLE_TIME.min(Duration::from_millis(ms / 10)),
    }
}

/// The delay before the next poll. It doubles with each of the `polls` so far.
pub(crate) fn poll_delay(polls: u32) -> Duration {
    FIRST_POLL_DELAY
        .saturating_mul(1_u32.checked_shl(polls).unwrap_or(u32::MAX))
        .min(MAX_POLL_DELAY)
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
    fn poll_delays_grow_to_a_second() {
        let all: Vec<_> = [0, 1, 2, 4, 5, 60].map(|n| poll_delay(n).as_millis()).into();
        assert_eq!(all, [50, 100, 200, 800, 1000, 1000]);
        assert_eq!(settle_time(100_000).as_millis(), 2000);
        assert_eq!(settle_time(5000).as_millis(), 500);
        assert_eq!(settle_time(0).as_millis(), 2000);
    }

    fn describe(goal: Goal, state: &UnitState, settled: bool) -> String {
        let unit = UnitContext { name: "x.service", has_settled: settled, was_active: false };
        match progress(goal, state, unit) {
            Progress::Completed(outcome) => format!("{}", outcome.exit),
            Progress::Changing => "changing".into(),
            Progress::Settling => "settling".into(),
            Progress::NeedsNewJob => "new job".into(),
        }
    }

    /// Checks each state against a monitor, a start of a simple service before and after it has
    /// settled, a restart of a notify service, and a stop.
    fn assert_progress_table() {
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
        for (active, expected) in table {
            let (simple, notify) = (state(active, "simple", false), state(active, "notify", false));
            let found = [
                describe(Goal::Status, &simple, false),
                describe(Goal::Start, &simple, false),
                describe(Goal::Start, &simple, true),
                describe(Goal::Restart, &notify, false),
                describe(Goal::Stop, &simple, false),
            ];
            assert_eq!(found, expected, "{active}");
        }
        let remains = Some(UnitRemains::Processes);
        let with_processes = UnitState { remains, ..state("failed", "simple", false) };
        assert_eq!(describe(Goal::Stop, &with_processes, true), "changing");
        assert_eq!(describe(Goal::Probe, &with_processes, true), "changing");
        // While a job is pending, a start or stop is incomplete in any state.
        let with_job = state("inactive", "simple", true);
        assert_eq!(describe(Goal::Start, &with_job, true), "changing");
        assert_eq!(describe(Goal::Stop, &with_job, true), "changing");
        assert_eq!(describe(Goal::Status, &with_job, true), "7");
        assert_eq!(describe(Goal::Probe, &with_job, true), "changing");
        assert_eq!(describe(Goal::Probe, &state("active", "simple", true), true), "0");
    }

    #[test]
    fn an_accepted_job_does_not_complete_the_action() {
        assert_progress_table();
    }

    #[cfg(debug_assertions)]
    #[test]
    fn premature_completion_mutants_are_detected() {
        for mutant in ["EXE-14/remove", "EXE-14/weaken"] {
            sansio::mutant::set(Some(mutant));
            let found = std::panic::catch_unwind(assert_progress_table).is_err();
            sansio::mutant::set(None);
            assert!(found, "{mutant} survives");
        }
    }
}
