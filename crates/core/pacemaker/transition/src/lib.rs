//! Transition graphs: their data model, their XML and their execution.
//!
//! The scheduler produces a [`Graph`]. The controller and `crm_simulate` execute it with a
//! [`GraphExecution`], which fires each synapse once all of its inputs are confirmed. The crate
//! does no I/O: the caller's [`Executor`] initiates the actions.
//!
//! The XML is byte for byte that of Pacemaker 2.1.9 (`docs/spec/transition.md`).

mod execution;
mod graph;
mod jobs;
mod log_format;
mod read;
mod write;

pub use execution::{
    ActionIndex, Executor, GraphExecution, InitiateOutcome, NextStep, PassStatus, SynapseCounts,
};
pub use graph::{
    Action, ActionHeader, ActionKind, ActionResource, Graph, GraphSettings, SharedStr, Synapse,
    SynapseInput, TargetNode,
};
pub use jobs::JobCounts;
pub use read::ReadError;

/// The mutants of the safety rules in the specification.
pub const MUTANTS: &[&str] = &["TRANS-11/remove", "TRANS-11/weaken"];
