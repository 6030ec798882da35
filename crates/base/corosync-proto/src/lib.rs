//! Corosync's client IPC, and the contract of a service on the ring.
//!
//! Each service has a module that defines its messages for both the daemon and its clients:
//! [`cmap`], [`mod@cfg`], [`cpg`], [`quorum`] and [`votequorum`]. They follow one pattern:
//!
//! - `RequestId` lists the request numbers, and `Request` has a variant for each.
//! - A reply or event with a body is a struct with `encode` and `decode`. If a failed request gets
//!   the same structure filled with zeros, the struct also has `error`.
//! - `Ack` lists the replies that carry only a status.
//!
//! The messages are C structures. [`Layout`] and [`View`] write and read them at the offsets that
//! the C compiler assigns, counted from the start of libqb's header. Most fields are aligned to
//! eight bytes.
//!
//! Sources: `corosync/corotypes.h`, `corosync/corodefs.h` and `corosync/ipc_*.h` of Corosync 3.1.7,
//! and libqb's headers.

/// Defines an enum of the numbers that a message header can carry.
macro_rules! numbered_enum {
    ($(#[$meta:meta])* pub enum $name:ident {
        $($(#[$variant_meta:meta])* $variant:ident = $number:literal,)+
    }) => {
        $(#[$meta])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum $name {
            $($(#[$variant_meta])* $variant = $number,)+
        }

        impl $name {
            /// The number on the wire.
            pub const fn code(self) -> i32 {
                self as i32
            }

            /// Returns `None` for an unknown number.
            pub fn from_code(code: i32) -> Option<Self> {
                match code {
                    $($number => Some(Self::$variant),)+
                    _ => None,
                }
            }
        }
    };
}

pub mod cfg;
pub mod cmap;
pub mod cpg;
mod frame;
mod layout;
pub mod quorum;
mod service;
mod status;
#[cfg(test)]
mod tests;
pub mod votequorum;

pub use frame::error_reply;
pub use layout::{Layout, RING_ID_LEN, View, until_nul};
pub use service::{Group, Guarantee, MapValue, Output, QuorumView, Service, SyncStart, SyncStep};
pub use status::Status;

/// The largest number of nodes in any message.
pub const MAX_NODES: usize = 384;

/// The process group that a controller joins before it exits, if its node runs no resources.
pub const IDLE_GROUP: &str = "systole-idle";

/// The cmap key (u8) by which a client confirms that all recovery waits for power or storage
/// fencing.
pub const FENCING_PERMIT_KEY: &str = "runtime.fast_failover.permit";
/// How long the permit lasts after the last cmap request of the client that has set it.
pub const FENCING_PERMIT_LIFETIME: std::time::Duration = std::time::Duration::from_secs(10);
