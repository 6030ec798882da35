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

mod episode;
mod line;
mod stamp;
mod story;
#[cfg(test)]
mod tests;

pub use line::{Fact, Said, read};
pub use stamp::Stamp;
pub use story::{Step, Story, all, last};
