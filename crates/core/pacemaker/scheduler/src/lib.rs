//! What the cluster does next.
//!
//! A [`Plan`] is made of a [`sched_model::Cluster`] in phases; each has its own tables
//! and uses what those before it have decided:
//!
//! ```text
//!   constraints ─▶ criteria ─▶ placement ─▶ actions ─▶ ordering ─▶ graph
//!   (tables of     (scores)    (nodes and   (what     (which are  (transition)
//!   relations)                  roles)       could be) needed)
//! ```
//!
//! What differs from kind to kind of resource stands in one table (`kinds`). Results are
//! the same wherever and whenever they are worked out: every order is that of the
//! configuration, of names, or of the actions' numbers.

mod actions;
mod assignment;
mod causes;
mod changes;
mod common;
mod constraints;
mod criteria;
mod detail_log;
mod explain;
mod graph;

mod exclusions;
mod notifications;
mod ordering;
mod phases;
mod plan;
mod revision;
mod schedule;
mod score_log;
mod settling;

pub use changes::{Change, NodeChange};
pub use explain::{
    ActionReport, Explanation, FenceReport, NO_ACTION, NodeReport, ResourceReport, Summary,
};
pub use plan::{ConfiguredColocation, ConfiguredLocation, Plan, Reach};
pub use score_log::{Telling, Told};

/// The mutations of the specification.
pub const MUTANTS: &[&str] = &[
    "CLAIM-6/remove",
    "CLAIM-6/weaken",
    "CLAIM-10/remove",
    "CLAIM-10/weaken",
    "SCHED-15/remove",
    "SCHED-15/weaken",
    "SCHED-16/remove",
    "SCHED-16/weaken",
    "SCHED-17/remove",
    "SCHED-17/weaken",
    "SCHED-18/remove",
    "SCHED-18/weaken",
    "SCHED-19/remove",
    "SCHED-19/weaken",
    "SCHED-20/remove",
    "SCHED-20/weaken",
    "SCHED-21/remove",
    "SCHED-21/weaken",
    "SCHED-22/remove",
    "SCHED-22/weaken",
    "SCHED-23/remove",
    "SCHED-23/weaken",
    "SCHED-24/remove",
    "SCHED-24/weaken",
    "SCHED-25/remove",
    "SCHED-25/weaken",
    "SCHED-26/remove",
    "SCHED-26/weaken",
    "SCHED-27/remove",
    "SCHED-27/weaken",
    "SCHED-28/remove",
    "SCHED-28/weaken",
    "SCHED-29/remove",
    "SCHED-29/weaken",
    "SCHED-30/remove",
    "SCHED-30/weaken",
    "SCHED-31/remove",
    "SCHED-31/weaken",
    "SCHED-32/remove",
    "SCHED-32/weaken",
    "SCHED-33/remove",
    "SCHED-33/weaken",
    "SCHED-34/remove",
    "SCHED-34/weaken",
    "SCHED-35/remove",
    "SCHED-35/weaken",
    "SCHED-36/remove",
    "SCHED-36/weaken",
    "SCHED-37/remove",
    "SCHED-37/weaken",
    "SCHED-39/remove",
    "SCHED-39/weaken",
    "SCHED-40/remove",
    "SCHED-40/weaken",
    "SCHED-41/remove",
    "SCHED-41/weaken",
    "SCHED-42/remove",
    "SCHED-42/weaken",
    "SCHED-43/remove",
    "SCHED-43/weaken",
    "SCHED-46/remove",
    "SCHED-46/weaken",
    "SCHED-52/remove",
    "SCHED-52/weaken",
];
