//! The controller: who decides for the cluster, who is in it, and what is done next.
//!
//! ```text
//!   membership ─▶ elect ─▶ join ─▶ scheduling ─▶ course ─▶ dispatch ─▶ executors, fencer
//!                                     ▲                                     │
//!                                     └── news, results ◀── CIB ◀───────────┘
//! ```
//!
//! One controller runs on each node. They elect one among them, the DC, who asks the
//! others to join, gives all the same CIB, has the scheduler look at it, and walks the
//! graph that comes back: each action goes to the node that it concerns, each result
//! comes back by the CIB. Whatever else changes there makes the plan pointless, and the
//! scheduler looks again.
//!
//! Everything is driven by [`Controller`], whose parts are split by phase; `react` has
//! the states and what moves it between them. Clients (`crm_node`, `crmadmin`,
//! `crm_resource`) speak to it on the service [`SERVICE`]. `docs/spec/controller.md` has
//! the rules.
//!
//! Invariants: only the DC asks the scheduler and walks a graph; a node joins with the CIB
//! of all; nothing is planned while what is under way is not known to have ended.
//!
//! Sources: `daemons/controld` of Pacemaker 2.1.9 and 2.1.5, and Debian's 2.1.5 as observed
//! in clusters with it.

#[path = "dc/sched_input/migrations.rs"]
mod arrivals;
#[path = "links/attrd.rs"]
mod attributes;
mod clients;
mod config;
#[path = "dc/transition.rs"]
mod course;
mod daemon;
#[path = "dc/dispatch.rs"]
mod dispatch;
#[path = "election.rs"]
mod elect;
#[path = "executors.rs"]
mod executor;
#[path = "dc/sched_input/expiry.rs"]
mod expiry;
#[path = "dc/fencing.rs"]
mod fencing;
#[path = "daemon/inspect.rs"]
mod inspect;
#[path = "dc/join/round.rs"]
mod join;
#[path = "shutdown.rs"]
mod leaving;
#[path = "dc/feature_set.rs"]
mod level;
#[path = "links/ipc.rs"]
mod line;
#[path = "dc/throttle.rs"]
mod load;
#[path = "links/cib.rs"]
mod manager;
mod membership;
#[path = "dc/cib_diff.rs"]
mod news;
#[path = "message.rs"]
mod note;
#[path = "options/reader.rs"]
mod option_reader;
mod options;
#[path = "dc/sched_input/absent.rs"]
mod partition;
#[path = "daemon/signals.rs"]
mod react;
mod record;
#[path = "daemon/requests.rs"]
mod requests;
#[path = "dc/results.rs"]
mod results;
#[path = "nodes/roster.rs"]
mod roster;
mod route;
#[path = "dc/scheduling.rs"]
mod scheduling;
#[path = "dc/sched_input.rs"]
mod seen;
#[path = "fsm.rs"]
mod state;
mod watchdog;

pub use config::{Config, Machine};
pub use daemon::{Controller, SERVICE};
pub use scheduling::FOLDER;

/// The mutations of the specification.
pub const MUTANTS: &[&str] = &[
    "CTRL-10/remove",
    "CTRL-10/weaken",
    "CTRL-14/remove",
    "CTRL-14/weaken",
    "CTRL-15/remove",
    "CTRL-15/weaken",
    "CTRL-20/remove",
    "CTRL-20/weaken",
    "CTRL-21/remove",
    "CTRL-21/weaken",
    "CTRL-23/remove",
    "CTRL-23/weaken",
    "CTRL-25/remove",
    "CTRL-25/weaken",
    "CTRL-26/remove",
    "CTRL-26/weaken",
    "CTRL-28/remove",
    "CTRL-28/weaken",
    "CTRL-29/remove",
    "CTRL-29/weaken",
    "CTRL-30/remove",
    "CTRL-30/weaken",
    "CTRL-31/remove",
    "CTRL-31/weaken",
    "CTRL-32/remove",
    "CTRL-32/weaken",
    "CTRL-33/remove",
    "CTRL-33/weaken",
    "CTRL-34/remove",
    "CTRL-34/weaken",
    "CTRL-35/remove",
    "CTRL-35/weaken",
    "CTRL-37/remove",
    "CTRL-37/weaken",
    "CTRL-38/remove",
    "CTRL-38/weaken",
    "CTRL-39/remove",
    "CTRL-39/weaken",
    "CTRL-40/remove",
    "CTRL-40/weaken",
    "CTRL-41/remove",
    "CTRL-41/weaken",
    "CTRL-42/remove",
    "CTRL-42/weaken",
    "CTRL-43/remove",
    "CTRL-43/weaken",
    "CTRL-44/remove",
    "CTRL-44/weaken",
    "CTRL-45/remove",
    "CTRL-45/weaken",
    "CTRL-52/remove",
    "CTRL-52/weaken",
    "CTRL-53/remove",
    "CTRL-53/weaken",
    "CTRL-54/remove",
    "CTRL-54/weaken",
];

#[cfg(test)]
#[path = "daemon/tests.rs"]
mod tests;
