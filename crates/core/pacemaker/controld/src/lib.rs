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

mod arrivals;
mod attributes;
mod clients;
mod config;
mod course;
mod daemon;
mod dispatch;
mod elect;
mod executor;
mod expiry;
mod fencing;
mod inspect;
mod join;
mod leaving;
mod level;
mod line;
mod load;
mod manager;
mod membership;
mod news;
mod note;
mod option_reader;
mod options;
mod partition;
mod react;
mod record;
mod requests;
mod results;
mod roster;
mod route;
mod scheduling;
mod seen;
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
mod tests;
