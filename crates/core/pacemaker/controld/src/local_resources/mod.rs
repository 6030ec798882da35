//! A node's own resources, as its controller sees them.
//!
//! The transition's owner says what is to be done with a resource; the executor
//! does it; the CIB and the owner hear how it went. Between them stands one
//! [`LocalResources`] for each executor: that of this node, and one for
//! each remote node that is reached from here.
//!
//! ```text
//!   messages `lrm_invoke`, `lrm_delete`, ... ─▶ invoke    Ask ─▶ executor
//!   the executor's responses and events ─▶ response, event  Cib ─▶ CIB daemon
//!   what an agent says of itself ─▶ described       Tell ─▶ whoever asked
//! ```
//!
//! The owner feeds it, and takes all outputs after each call
//! ([`LocalResources::poll_output`]). It waits for nothing by itself: there is no
//! deadline here.
//!
//! What is asked of one resource is done in the order asked. An agent is asked
//! what it is while it works already: only the history needs to know.
//!
//! `docs/spec/local-resources.md` has the rules.
//!
//! Sources: `daemons/controld/controld_{execd,execd_state,cib,metadata}.c` and
//! `lib/pacemaker/pcmk_sched_actions.c` of Pacemaker 2.1.9 and 2.1.5, and the
//! history that Debian's 2.1.5 writes for the same actions.

mod cib;
mod claims;
mod connection;
mod deletion;
mod metadata;
mod entry;
mod execute;
mod history;
mod invoke;
mod shutdown;
mod link;
mod op;
mod output;
mod reconcile;
mod resources;
mod results;
#[cfg(test)]
mod tests;

pub use self::claims::EXPECT_ARRIVAL;
pub use connection::{ConnectionAction, ConnectionRequest, ConnectionResult, PendingActions};
pub use shutdown::Rest;
pub use output::{Answer, CibCall, CibRequest, Describe, Output, Xml};
pub use resources::{Asker, Invocation, LocalResources, Node, Standing};

/// The mutations of the specification.
pub const MUTANTS: &[&str] = &[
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
];
