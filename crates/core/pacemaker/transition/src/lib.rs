//! Transition graphs: what is to be done, and what must be done before it.
//!
//! The scheduler writes a [`Graph`], the controller and the simulator walk it
//! ([`Walk`]): a synapse is carried out when all that it waits for is confirmed.
//! Nothing here decides anything or talks to anybody; what carries the actions
//! out is the caller's ([`Executor`]).
//!
//! The XML is that of Pacemaker 2.1.9, byte by byte (`docs/spec/transition.md`).

mod graph;
mod jobs;
mod read;
mod show;
mod walk;
mod write;

pub use graph::{Action, Graph, Header, Input, Kind, Place, Resource, Settings, Synapse, Text};
pub use jobs::Jobs;
pub use read::ReadError;
pub use walk::{ActionIx, Executor, Initiated, Next, Pass, Progress, Walk};

/// The mutations of the specification.
pub const MUTANTS: &[&str] = &["TRANS-11/remove", "TRANS-11/weaken"];
