//! The known failures: faults of the product that no local change can fix.
//!
//! An entry names the checkers that report the fault and the events that cause it. A campaign
//! counts a run that matches an entry, and fails on any other violation.

use super::case::Software;
use super::check::{Checker, Violation};
use super::config::{self, Member, Verb};
use super::truth::Truth;
use Checker::*;
use Circumstance::*;

/// An event that a known failure needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Circumstance {
    /// A new executor has killed an action of the primitive.
    ActionKilled,
    BootBeforeFencingResult,
    CibReplaced,
    /// A demotion or a notification has had the parameters of a service that does not run yet.
    WrongParameters,
    /// A controller has exited while the primitive was active on its node.
    ControllerExited,
    DcLostInTransition,
    FailureDuringJoin,
    Join,
    Refresh,
}

/// Whether the damage can go unnoticed while the cluster settles.
pub(super) fn is_lasting(circumstance: Circumstance) -> bool {
    circumstance == Circumstance::ActionKilled
}

struct KnownFailure {
    name: &'static str,
    checkers: &'static [Checker],
    matches: fn(&Evidence<'_>) -> bool,
}

const KNOWN_FAILURES: &[KnownFailure] = &[
    KnownFailure {
        name: "corosync-only-node-blocks-promotion",
        checkers: &[Availability, Prediction],
        matches: |it| it.has_corosync_only_node() && (it.says("Promoted") || it.says("_promote_")),
    },
    KnownFailure {
        name: "corosync-only-node-blocks-start",
        checkers: &[Availability, Colocation, Monitor, Prediction],
        matches: |it| it.has_corosync_only_node(),
    },
    KnownFailure {
        name: "rebooted-node-stays-down",
        checkers: &[Membership],
        matches: |it| it.follows(BootBeforeFencingResult) && it.says("stays down"),
    },
    KnownFailure {
        name: "new-parameters-for-old-service",
        checkers: &[InstanceCount, Notification, Order, Orphan],
        matches: |it| it.follows(WrongParameters),
    },
    KnownFailure {
        name: "new-dc-drops-notification",
        checkers: &[Notification],
        matches: |it| it.follows(DcLostInTransition) && it.says("is owed"),
    },
    KnownFailure {
        name: "refresh-restarts-resources",
        checkers: &[NeedlessStop],
        matches: |it| it.follows_any(Refresh),
    },
    KnownFailure {
        name: "abort-drops-notification",
        checkers: &[Notification],
        matches: |it| it.says("is owed"),
    },
    KnownFailure {
        name: "one-way-stop-order-blocks",
        checkers: &[Availability, Ban, Colocation, Monitor, Orphan, QuorumLoss, Shutdown, Ticket],
        matches: |it| it.has_order(|order| order.then.0 == Verb::Stop),
    },
    KnownFailure {
        name: "role-change-under-running-dependent",
        checkers: &[Order],
        matches: |it| {
            it.says("depends on it")
                && it.has_order(|order| {
                    order.first.0 == Verb::Promote || order.then.0 == Verb::Promote
                })
        },
    },
    KnownFailure {
        name: "clone-min-drops-order",
        checkers: &[Order],
        matches: |it| it.any(|it| it.meta("clone-min").is_some()),
    },
    KnownFailure {
        name: "guest-is-never-unfenced",
        checkers: &[Availability, Monitor, Prediction],
        matches: |it| {
            it.truth.config().resources.iter().any(|it| it.is_container())
                && it.any(|it| {
                    it.config.fencing == super::config::Fencing::Unfencing
                        || it.has_meta("requires", "unfencing")
                })
        },
    },
    KnownFailure {
        name: "promotion-assigned-to-blocked-instance",
        checkers: &[Availability, Monitor],
        matches: |it| {
            let member =
                it.members.iter().find(|member| Some(member.id()) == it.violation.rsc.as_deref());
            !it.says("be Started")
                && member.is_some_and(|member| {
                    member.resource.is_promotable()
                        && it.has_order(|order| member.is_in(&order.then.1))
                })
        },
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
    let members = member.map_or_else(|| truth.config().members().collect(), Member::related);
    let evidence = Evidence { truth, violation, members };
    let mut candidates =
        KNOWN_FAILURES.iter().filter(|it| it.checkers.contains(&violation.checker));
    candidates.find(|it| (it.matches)(&evidence)).map(|it| it.name)
}

impl Evidence<'_> {
    /// Whether the event has happened to one of the members, or to the whole cluster.
    fn follows(&self, wanted: Circumstance) -> bool {
        self.truth.episode.circumstances.iter().any(|(event, rsc)| {
            *event == wanted && rsc.as_ref().is_none_or(|rsc| self.any(|it| it.id() == rsc))
        })
    }

    fn follows_any(&self, wanted: Circumstance) -> bool {
        self.truth.episode.circumstances.iter().any(|(event, _)| *event == wanted)
    }

    fn says(&self, text: &str) -> bool {
        self.violation.text.contains(text)
    }

    fn any(&self, holds: impl Fn(Member<'_>) -> bool) -> bool {
        self.members.iter().copied().any(holds)
    }

    fn has_order(&self, holds: impl Fn(&config::Order) -> bool) -> bool {
        let orders = self.truth.config().orders();
        orders.iter().any(|order| holds(order) && self.any(|it| it.is_in(&order.then.1)))
    }

    fn has_corosync_only_node(&self) -> bool {
        self.truth.nodes.values().any(|it| it.software == Software::Corosync && !it.ring.is_empty())
    }
}
