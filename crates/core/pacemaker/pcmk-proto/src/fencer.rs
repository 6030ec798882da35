//! The client of the fencer.

mod message;
mod verdict;

pub use message::{Message, integer};
pub use verdict::Verdict;

/// The name of the fencer's IPC service and of its process group.
pub const SERVICE: &str = "stonith-ng";

/// Options of a request (`enum stonith_call_options`).
pub mod options {
    /// The target may fence itself.
    pub const SELF_FENCING: i32 = 1 << 1;
    /// Somebody has seen that the target is off.
    pub const CONFIRMED: i32 = 1 << 3;
    /// Nobody waits for a reply.
    pub const NO_REPLY: i32 = 1 << 4;
    /// A fencing topology decides.
    pub const TOPOLOGY: i32 = 1 << 6;
    /// The target is the number of a node.
    pub const NUMBER: i32 = 1 << 9;
    /// The client waits for the response.
    pub const SYNC: i32 = 1 << 12;
    /// Of the history: forget.
    pub const CLEANUP: i32 = 1 << 19;
    /// Of the history: share with peers.
    pub const BROADCAST: i32 = 1 << 20;
}
