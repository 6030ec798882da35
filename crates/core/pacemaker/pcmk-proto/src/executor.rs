//! The messages that a client exchanges with the executor, `pacemaker-execd`.
//!
//! A client sends a [`registration`] and then [`Request`]s. Each has one [`Reply`], in order.
//! The result of an action arrives later as an event, an [`ActionResult`].
//!
//! Sources: `lib/lrmd` of Pacemaker 2.1.5 and 2.1.9, and Debian's executor as observed.

mod data;
mod incoming;
mod request;

pub use data::DataElement;
pub use incoming::{ActionResult, RegisteredAgent, Reply};
pub use request::{Action, Request, registration};

/// The name of the executor's IPC service.
pub const SERVICE: &str = "lrmd";
/// The protocol version that Systole speaks. Executors accept clients of version 1.0 or later.
pub const PROTOCOL: &str = "1.2";

/// Systole's attribute of a client's [`registration`], which asks whether the executor has claims.
/// A claim records that a resource may be active on the node.
pub const WANTS_CLAIMS: &str = "lrmd_wants_claims";
/// In the reply to such a registration: whether [`Request::Claims`] has something to return.
pub const HAS_CLAIMS: &str = "lrmd_has_claims";
/// In the same reply: the executor has cancelled its recurring actions since the previous one.
pub const DROPPED_RECURRING: &str = "lrmd_dropped_recurring";
/// An attribute of a remote node's shutdown request. It is set if the node has failed the check of
/// its watchdog.
pub const LACKS_WATCHDOG: &str = "lrmd_lacks_watchdog";
/// The attribute that turns `lrmd_rsc_unregister` into [`Request::Refresh`], which keeps the
/// resource's claim. Upstream's executor ignores it, and simply unregisters the resource.
pub const IS_REFRESH: &str = "lrmd_is_refresh";

bitflags::bitflags! {
    /// The bits of `lrmd_callopt`. Unknown bits are kept.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub struct CallOptions: i32 {
        /// Only the client that made the request is notified.
        const ORIGINATOR_ONLY = 1 << 1;
        /// A recurring action's result is reported only when it changes.
        const CHANGES_ONLY = 1 << 2;
        /// In [`Request::Register`]: the resource's recurring actions are cancelled when their
        /// client disconnects. This value has two bits, one shared with `ORIGINATOR_ONLY`, and
        /// applies only if both are set.
        const DROP_RECURRING = 0b11;
        const _ = !0;
    }
}
