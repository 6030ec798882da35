//! Claims: a node's record of the resources that may be running on it.
//!
//! The executor keeps a [`Ledger`] and stores it until the next boot. A controller reads that
//! ledger when it connects, and keeps its copy current by the same rules. `docs/spec/claims.md`
//! has the requirements.

mod claim;
mod ledger;
pub mod xml;

pub use claim::{Agent, Claim, Migration, Parameters, Role, State, is_secret, same_parameters};
pub use ledger::{
    Call, Ledger, MIGRATION_PENDING, MISSED_STOPS, Outcome, SECOND_PROBE, SUPERSEDED,
};

/// The mutations of the specification.
pub const MUTANTS: &[&str] = &[
    "CLAIM-1/remove",
    "CLAIM-1/weaken",
    "CLAIM-2/remove",
    "CLAIM-2/weaken",
    "CLAIM-3/remove",
    "CLAIM-3/weaken",
];
