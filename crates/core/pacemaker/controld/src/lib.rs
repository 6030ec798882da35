//! The controller, `pacemaker-controld`, as a core.
//!
//! One controller runs on each cluster node. They elect a DC, which has all nodes join, gives
//! them the same CIB, gets a transition graph from the scheduler and executes it. Results come
//! back through the CIB. Any other change there aborts the transition.
//!
//! | modules | job |
//! |---|---|
//! | `daemon` | owns the parts, routes inputs, events and messages, and changes the state |
//! | `membership`, `join`, `reconcile`, `roll_call`, `election`, `shutdown`, `watchdog` | what every controller does |
//! | `dc` | join rounds, scheduling, the transition, results, fencing, throttling |
//! | `nodes`, `executors`, `options`, `clients` | what the controller knows |
//! | `local_resources` | executes actions through an executor, and records their results |
//! | `remote` | connections to remote nodes, their states, and the IPC proxy |
//! | `links` | connections to the CIB manager, fencer, attribute manager and scheduler |
//! | `journal` | derives events for the event journal from the CIB |
//! | `runtime`, `fsm`, `message` | time, timers and outputs; states and signals; the wire format |
//!
//! A part keeps its fields private and never sees the [`Controller`]. A part that acts on others
//! gets a context with just those, such as `Results`; `daemon::contexts` builds them.
//!
//! Only the DC calls the scheduler and executes a graph, and it calls the scheduler only when no
//! action is pending. `docs/spec/controller.md` has the rules.
//!
//! Sources: `daemons/controld` of Pacemaker 2.1.9 and 2.1.5, and observation of Debian's 2.1.5.

mod clients;
mod config;
mod daemon;
mod dc;
mod election;
mod executors;
mod fsm;
mod join;
mod journal;
mod lineage;
mod links;
mod local_resources;
mod membership;
mod message;
mod nodes;
mod options;
mod probe_queue;
mod queries;
mod reconcile;
mod record;
mod remote;
mod revocations;
mod roll_call;
mod route;
mod runtime;
mod shutdown;
mod watchdog;
mod xml;

pub use config::{Config, Machine, REMOTE_PORT};
pub use daemon::{Controller, SERVICE};
pub use dc::scheduling::SCHEDULER_INPUT_DIR;
pub use sched_model::RegexMatcher;

/// The mutations of the specification.
pub const MUTANTS: &[&str] = &[
    "CLAIM-8/remove",
    "CLAIM-8/weaken",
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
    "CTRL-41/remove",
    "CTRL-41/weaken",
    "CTRL-42/remove",
    "CTRL-42/weaken",
    "CTRL-53/remove",
    "CTRL-53/weaken",
    "CTRL-60/remove",
    "CTRL-60/weaken",
    "CTRL-61/remove",
    "CTRL-61/weaken",
    "CTRL-62/remove",
    "CTRL-62/weaken",
    "CTRL-63/remove",
    "CTRL-63/weaken",
    "CTRL-64/remove",
    "CTRL-64/weaken",
    "CTRL-65/remove",
    "CTRL-65/weaken",
    "CTRL-66/remove",
    "CTRL-66/weaken",
    "CTRL-69/remove",
    "CTRL-69/weaken",
    "REM-1/remove",
    "REM-1/weaken",
    "REM-2/remove",
    "REM-2/weaken",
    "REM-3/remove",
    "REM-3/weaken",
    "REM-4/remove",
    "REM-4/weaken",
    "REM-5/remove",
    "REM-5/weaken",
    "REM-6/remove",
    "REM-6/weaken",
    "REM-7/remove",
    "REM-7/weaken",
    "REM-9/remove",
    "REM-9/weaken",
    "REM-17/remove",
    "REM-17/weaken",
    "REM-18/remove",
    "REM-18/weaken",
    "REM-27/remove",
    "REM-27/weaken",
];
