//! The controller's side of the executor: executes actions on a node's resources and records their
//! results.
//!
//! The DC requests actions, the executor runs them, and the results reach the DC through the CIB.
//! There is one [`LocalResources`] for the local executor, and one for each remote node whose
//! connection this controller hosts. `crate::executors` owns them.
//!
//! ```text
//!   inputs                                          outputs
//!   invoke       ◀─ `lrm_invoke`, `lrm_delete`, …   Reply           ─▶ the requester
//!   on_response, on_notification ◀─ the executor    ExecutorRequest ─▶ the executor
//!   on_cib_reply ◀─ the CIB manager                 Cib             ─▶ the CIB manager
//!   on_metadata  ◀─ an agent                        QueryMetadata   ─▶ an agent
//! ```
//!
//! The owner must drain [`LocalResources::poll_output`] after each call. This module has no timers.
//!
//! The requests for one resource are executed in order. An agent's metadata is queried while its
//! action already runs, because only the history entry needs it.
//!
//! | module | job |
//! |---|---|
//! | `request`, `op`, `output` | a request, an action, and the outputs |
//! | `resources`, `resource_history`, `pending` | the state, cached results, and awaited replies |
//! | `invoke`, `execute`, `results` | a request's way from the queue to its result |
//! | `deletion`, `connection`, `shutdown` | cleanups, connection resources, and the exit |
//! | `history`, `claims`, `arrivals`, `reconcile` | what the node knows about its resources |
//! | `link`, `metadata`, `cib`, `entry` | the executor, agents' metadata, and the CIB |
//!
//! `docs/spec/local-resources.md` has the rules.
//!
//! Sources: `daemons/controld/controld_{execd,execd_state,cib,metadata}.c` and
//! `lib/pacemaker/pcmk_sched_actions.c` of Pacemaker 2.1.9 and 2.1.5, and the
//! history that Debian's 2.1.5 writes for the same actions.

mod arrivals;
mod cib;
mod claim_probes;
mod claims;
mod connection;
mod deletion;
mod entry;
mod execute;
mod history;
mod invoke;
mod journal;
mod link;
mod metadata;
mod op;
mod output;
mod pending;
mod reconcile;
mod request;
mod resource_history;
mod resources;
mod results;
mod shutdown;
#[cfg(test)]
mod tests;
mod xpath;

pub(crate) use self::arrivals::EXPECT_ARRIVAL;
pub(crate) use connection::{ConnectionResult, PendingActions};
pub(crate) use output::{
    CibCall, CibRequest, ConnectionAction, ConnectionRequest, DirectReply, MetadataQuery, Output,
};
pub(crate) use request::{Invocation, Requester};
pub(crate) use resources::{ControllerState, LocalResources, Node};
pub(crate) use shutdown::ShutdownStatus;

/// The mutants that the specification defines for this module.
#[cfg(all(test, debug_assertions))]
const MUTANTS: &[&str] = &[
    "CLAIM-5/remove",
    "CLAIM-5/weaken",
    "CLAIM-9/remove",
    "CLAIM-9/weaken",
    "LRM-1/remove",
    "LRM-1/weaken",
    "LRM-2/remove",
    "LRM-2/weaken",
    "LRM-3/remove",
    "LRM-3/weaken",
    "LRM-6/remove",
    "LRM-6/weaken",
    "LRM-14/remove",
    "LRM-14/weaken",
    "LRM-15/remove",
    "LRM-15/weaken",
    "LRM-16/remove",
    "LRM-16/weaken",
    "LRM-19/remove",
    "LRM-19/weaken",
];
