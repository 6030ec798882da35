//! Read-only queries to all cluster nodes, specified in `docs/spec/peer-query.md`.
//!
//! A command runs a [`PeerQuery`]. On each node, the [`Responder`] in pacemakerd passes the question
//! to a child process and returns its output. Neither side interprets questions or answers.

mod inquiry;
mod message;
mod responder;

pub use inquiry::{Answer, ClockOffset, PeerQuery, QueryFailure};
pub use responder::Responder;

/// The longest answer in bytes. With its headers, it fits the smallest IPC buffer.
pub const ANSWER_MAX: usize = 120 << 10;

/// The subcommand that reads a question on stdin and writes the answer to stdout.
pub const ANSWER_COMMAND: &str = "answer-peer";

const GROUP: &str = "systole-query";

fn wall_ms(now: sansio::Now) -> i64 {
    now.wall.0.div_euclid(1_000_000)
}
