//! The known failures: faults of the product that are not fixed yet. docs/SIMULATOR.md
//! describes each.
//!
//! An entry names the checkers that report the fault and the events that cause it. A campaign
//! counts a run that matches an entry, and fails on any other violation.

use super::check::{Checker, Violation};
use super::config::{Fencing, Member};
use super::truth::Truth;
use crate::remotes::is_remote;
use Checker::*;
use Circumstance::*;

/// An event that a known failure needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Circumstance {
    /// A fenced node has started its daemons before the fencer reported the result.
    BootBeforeFencingResult,
    /// A controller has exited while the primitive was active on its node.
    ControllerExited,
    /// A join has begun while an agent was changing the primitive's role.
    PendingDuringJoin,
}

/// Whether the damage can go unnoticed while the cluster settles.
pub(super) fn is_lasting(circumstance: Circumstance) -> bool {
    circumstance == ControllerExited
}

struct KnownFailure {
    name: &'static str,
    checkers: &'static [Checker],
    matches: fn(&Evidence<'_>) -> bool,
}

const KNOWN_FAILURES: &[KnownFailure] = &[
    KnownFailure {
        name: "migration-outlives-parameters",
        checkers: &[Ban, Monitor, Orphan, Shutdown],
        matches: |it| {
            it.truth.instances.iter().any(|(id, instance)| {
                instance.is_arriving
                    && it.any(|it| it.id() == instance.rsc && it.primitive.service != id.service)
            })
        },
    },
    KnownFailure {
        name: "watchdog-spares-connected-remote",
        checkers: &[Convergence],
        matches: |it| {
            let mut nodes = it.truth.nodes.iter();
            it.truth.config().fencing == Fencing::Watchdog
                && nodes.any(|(id, node)| is_remote(*id) && node.is_up() && node.is_suspect)
        },
    },
    KnownFailure {
        name: "lost-result-drops-notification",
        checkers: &[Notification],
        matches: |it| {
            it.truth.has_upstream_peer
                && it.follows(ControllerExited)
                && it.follows(PendingDuringJoin)
                && it.says("is owed")
        },
    },
    KnownFailure {
        name: "rebooted-node-stays-down",
        checkers: &[Membership, Notification],
        matches: |it| it.truth.has_upstream_peer && it.follows(BootBeforeFencingResult),
    },
];

struct Evidence<'a> {
    truth: &'a Truth,
    violation: &'a Violation,
    /// The violation's primitive and those related to it, or all if it has none.
    members: Vec<Member<'a>>,
}

/// The name of the known failure that explains a violation.
pub(super) fn classify(truth: &Truth, violation: &Violation) -> Option<&'static str> {
    let member = violation
        .rsc
        .as_ref()
        .and_then(|id| truth.versions.iter().rev().find_map(|it| it.member(id)));
    // Anything may run inside a container.
    let member = member.filter(|it| !it.resource.is_container());
    let members = member.map_or_else(|| truth.config().members().collect(), Member::related);
    let evidence = Evidence { truth, violation, members };
    let mut candidates =
        KNOWN_FAILURES.iter().filter(|it| it.checkers.contains(&violation.checker));
    candidates.find(|it| (it.matches)(&evidence)).map(|it| it.name)
}

impl<'a> Evidence<'a> {
    /// Whether the event has happened to one of the members, or to the whole cluster.
    fn follows(&self, wanted: Circumstance) -> bool {
        self.truth.episode.circumstances.iter().any(|(event, rsc)| {
            *event == wanted && rsc.as_ref().is_none_or(|rsc| self.any(|it| it.id() == rsc))
        })
    }

    fn says(&self, text: &str) -> bool {
        self.violation.text.contains(text)
    }

    fn any(&self, holds: impl Fn(Member<'a>) -> bool) -> bool {
        self.members.iter().copied().any(holds)
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_manual_describes_every_known_failure() {
        let manual = include_str!("../../../../../docs/SIMULATOR.md");
        for name in super::KNOWN_FAILURES.iter().map(|it| it.name) {
            assert!(manual.contains(&format!("| `{name}` |")), "{name}");
        }
    }
}
