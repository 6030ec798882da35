//! The client of the fencer.
//!
//! A client sends a [`registration`] and then [`Request`]s. A request with [`options::SYNC`] is
//! answered by a response, and any other by an event with its call ID. [`Incoming`] reads both, and
//! the notifications of a [`subscription`]. [`Message`] and [`ActionResult`] are shared with the
//! fencer itself.
//!
//! Sources: `lib/fencing` of Pacemaker 2.1.5 and 2.1.9, and Debian's fencer as observed.

mod action_result;
mod incoming;
mod message;
mod request;
mod result;
mod watchdogs;

pub use action_result::ActionResult;
pub use incoming::{EventKind, FenceEvent, HistoryEntry, HistoryState, Incoming};
pub use message::{Message, parse_int};
pub use request::{Command, Fencing, LevelTarget, Request, Sender, registration, subscription};
pub use result::FenceResult;
pub use watchdogs::WatchdogReport;

/// Systole's attribute of a fencing result: the milliseconds since the operation began.
pub const AGE: &str = "st_age_ms";
/// The delegate of an operation that an administrator has confirmed.
pub const MANUAL_DELEGATE: &str = "a human";
/// The notification that a fencing operation has completed.
pub const NOTIFY_FENCE: &str = "st_notify_fence";
/// The notification that the fencing history has changed.
pub const NOTIFY_HISTORY: &str = "st_notify_history";
/// The notification that the fencers have exchanged their history.
pub const NOTIFY_HISTORY_SYNCED: &str = "st_notify_history_synced";
/// Systole's notification that the controller must disconnect from the remote node in `st_target`.
pub const NOTIFY_DISCONNECT: &str = "st_notify_disconnect";

/// The name of the fencer's IPC service and of its process group.
pub const SERVICE: &str = "stonith-ng";

/// The bits of `st_callopt`, as in upstream's `enum stonith_call_options`.
pub mod options {
    /// The target may fence itself.
    pub const SELF_FENCING: i32 = 1 << 1;
    /// An administrator confirms that the target is down, so no device is used.
    pub const MANUAL_ACK: i32 = 1 << 3;
    /// The client wants no reply.
    pub const NO_REPLY: i32 = 1 << 4;
    /// The target is fenced according to its fencing topology.
    pub const TOPOLOGY: i32 = 1 << 6;
    /// The target is given as a node ID instead of a name.
    pub const TARGET_IS_NODE_ID: i32 = 1 << 9;
    /// The client waits for an IPC response instead of an event.
    pub const SYNC: i32 = 1 << 12;
    /// In a history request: delete the entries.
    pub const CLEANUP: i32 = 1 << 19;
    /// In a history request: send the history to the peers.
    pub const BROADCAST: i32 = 1 << 20;
}
