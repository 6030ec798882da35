//! What happened in the last failover, step by step, with causes and durations.
//!
//! Each daemon says in its log what it noticed, decided and did; the logs of all
//! nodes together tell the whole story:
//!
//! ```text
//!  logs ─▶ line::read ─▶ facts in order of time ─▶ last() ─▶ Story: steps and sums
//! ```
//!
//! A failover begins with a cause (a lost node, a failure, a shutdown or fencing) and ends when
//! the cluster is idle again. An event that several nodes log appears once.
//!
//! Sources: the sentences of Corosync 3.1 and Pacemaker 2.1 that `crm history` reads,
//! too; so the logs may be of either stack.

mod boundaries;
mod log_time;
mod parse;
#[cfg(test)]
mod tests;
mod timeline;

pub use log_time::Stamp;
pub use parse::{Fact, Said, read};
pub use timeline::{Step, Story, all, last};
