//! The work of the DC.
//!
//! ```text
//!   join ─▶ scheduling ─▶ transition ─▶ dispatch ─▶ executors, controllers, fencing
//!           (sched_input)      ▲                                  │
//!                              └── results ◀── cib_diff ◀── CIB ◀─┘
//! ```
//!
//! `fencing` and `throttle` also run on other nodes, which keep what they need to take over.

pub(crate) mod cib_diff;
pub(crate) mod dispatch;
pub(crate) mod fail_count_wait;
pub(crate) mod feature_set;
pub(crate) mod fencing;
pub(crate) mod join;
pub(crate) mod missed_failures;
pub(crate) mod remote_watch;
pub(crate) mod results;
pub(crate) mod sched_input;
pub(crate) mod scheduling;
pub(crate) mod throttle;
pub(crate) mod transition;
