//! A minimal D-Bus client for systemd.
//!
//! [`Systemd`] executes the [`sansio::edge::UnitCall`]s that a core sends to its driver, and
//! returns one result for each. It makes no policy decisions and waits only for D-Bus replies. The
//! driver enforces timeouts by dropping the future. Tools use the blocking functions [`agents`],
//! [`description`], [`exists`] and [`unit_file_state`].
//!
//! Only a few methods are called, all with string arguments, so this crate implements the wire
//! format itself. `docs/dependencies.md` explains what a library would cost.
//!
//! Sources: the D-Bus Specification, `org.freedesktop.systemd1(5)`, and the calls that Debian's
//! Pacemaker 2.1.5 makes on the bus.

mod blocking;
mod bus;
mod calls;
mod drop_in;
mod message;
mod remains;
mod systemd;

pub use blocking::{QueryError, agents, description, exists, unit_file_state};
pub use bus::CallError;
pub use drop_in::DROP_IN;
pub use systemd::Systemd;
