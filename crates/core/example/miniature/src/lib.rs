//! A small example cluster that shows how Systole's daemons are written.
//!
//! [`ring::Ring`] is a membership daemon, and [`keeper::Keeper`] keeps one resource running on one
//! node. Both are sans-I/O cores that run in the simulator, in `miniatured`, and from a recording.
//! They are short, but solve the same problems as the real daemons: agreeing on a membership,
//! persisting a ring's sequence before it is used, delivering messages in one order across
//! membership changes, quorum, fencing before recovery, and running slow work as a job.
//!
//! `docs/spec/miniature.md` defines the requirements that the code cites.
//!
//! ```text
//!  keeper n1 ──libqb── ring n1 ──datagrams── ring n2 ──libqb── keeper n2
//!     │ agents, fence agent                       agents, fence agent │
//! ```

pub mod ipc;
pub mod keeper;
pub mod ring;
mod setup;

/// The mutants that the simulator's campaign must detect: two for each safety requirement.
pub const MUTANTS: &[&str] = &[
    "MIN-1/remove",
    "MIN-1/weaken",
    "MIN-2/remove",
    "MIN-2/weaken",
    "MIN-3/remove",
    "MIN-3/weaken",
    "MIN-4/remove",
    "MIN-4/weaken",
    "MIN-5/remove",
    "MIN-5/weaken",
    "MIN-6/remove",
    "MIN-6/weaken",
    "MIN-7/remove",
    "MIN-7/weaken",
    "MIN-8/remove",
    "MIN-8/weaken",
    "MIN-9/remove",
    "MIN-9/weaken",
];
