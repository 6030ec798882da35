//! The event journal: what each node has seen and done, as typed events.
//!
//! ```text
//!  core ─▶ Output::Journal ─▶ host::journal ─▶ files ─▶ read ─▶ inspect::incidents
//! ```
//!
//! This crate defines the [`Event`]s and the format of the files. See docs/spec/event-journal.md.

mod event;
mod format;
mod text;

pub use event::{
    Action, ActionResult, Decision, Event, Fencing, NodeServices, PlannedChange, RingChange,
    RingMember, TICKET_CHANGE,
};
pub use format::{Contents, FILE_SUFFIX, Record, frame, read};
pub use text::{last_lines, single_line};

/// The subdirectory of Corosync's and of Pacemaker's state directory that holds the files.
pub const DIRECTORY: &str = "events";
/// The state directory of Pacemaker's daemons.
pub const PACEMAKER_STATE_DIR: &str = "/var/lib/pacemaker";
