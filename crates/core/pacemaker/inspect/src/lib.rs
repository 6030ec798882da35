//! The analysis behind `systole why`, `timeline`, `check`, `plan` and the status page.
//!
//! | Module | Used by | Input | Result |
//! |---|---|---|---|
//! | [`diagnosis`] | `systole why` | A CIB | The causes of the scheduler's decisions about a resource or node |
//! | [`incidents`] | `systole timeline`, the status page | The event journals or logs of all nodes | Each incident's cause, outcome and downtimes |
//! | [`failover`] | `incidents`, `systole-replay` | Log files | Their events, and those of the last failover |
//! | [`audit`] | `systole check` | A CIB, and facts about each node | A list of findings |
//! | [`forecast`] | `systole plan`, and `check` for node failures | The same, and a change | What the cluster would do, and why |
//! | [`dashboard`] | The status page and the metrics | Samples from the local daemons | The cluster's state, health and recent history |
//!
//! This crate has no I/O. The `systole` program collects the inputs and prints the results.

pub mod audit;
pub mod dashboard;
pub mod diagnosis;
mod facts;
pub mod failover;
pub mod forecast;
pub mod incidents;
mod offline;
