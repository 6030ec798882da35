//! The known failures: faults of the product that no local change can fix.
//!
//! An entry names the checkers that report the fault and the events that cause it. A campaign
//! counts a run that matches an entry, and fails on any other violation.

use super::check::{Checker, Violation};
use super::truth::Truth;

/// An event that a known failure needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Circumstance {
    /// A new executor has killed an action of the primitive.
    ActionKilled,
    BootBeforeFencingResult,
    CibReplaced,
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

pub(super) fn classify(_truth: &Truth, _violation: &Violation) -> Option<&'static str> {
    None
}
