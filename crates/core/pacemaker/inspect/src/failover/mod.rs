//! Reconstructs the last failover from the logs of all nodes, with its cause and durations.
//!
//! ```text
//!  logs ─▶ parse_log ─▶ log entries of all nodes ─▶ last_failover ─▶ EventTimeline
//! ```
//!
//! A failover begins with a cause (a lost node, a failure, a shutdown or fencing) and ends when
//! the cluster is idle again. An event that several nodes log appears once.
//!
//! Sources: the log messages of Corosync 3.1 and Pacemaker 2.1 that `crm history` also reads.
//! Systole logs the same messages, so the logs may come from either stack.

mod boundaries;
mod event;
mod log_time;
mod parse;
#[cfg(test)]
mod tests;
mod timeline;
mod wire;

pub use event::{ClusterEvent, LogEntry};
pub use log_time::LogTime;
pub use parse::parse_log;
pub(crate) use timeline::seconds;
pub use timeline::{EventTimeline, TimelineStep, full_timeline, last_failover};
