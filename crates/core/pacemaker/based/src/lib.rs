//! The CIB manager: one document on every node, changed by operations in one
//! order.
//!
//! ```text
//!  client ─ request ─▶ local()  ─ reads ──────────────▶ perform ─▶ answer
//!                        │ changes, as the request that it is
//!                        ▼
//!                     cluster (one order for all nodes)
//!                        │
//!  peers ─ messages ─▶ peer()  ──────────────────────▶ perform ─▶ notices to clients
//!                        │                                    └─▶ answer to the client
//!                        └─ answers, digests, whole CIBs           whose request it was
//! ```
//!
//! Invariants: a change is performed where and when the group's order has it and
//! nowhere else; who only reads changes nothing; nothing that a peer or client
//! sends ends the daemon, but a peer's answer to our own farewell.
//!
//! [`Based`] owns the conversation with the membership daemon, its clients, and
//! the [`cib::Cib`]. `docs/spec/based.md` has the rules.
//!
//! Sources: `daemons/based` and `lib/cib` of Pacemaker 2.1.5 and 2.1.9, and
//! recordings of 2.1.5's daemons.

mod audit;
mod clients;
mod config;
mod daemon;
mod inspect;
pub mod level;
pub mod login_check;
mod notify;
mod peers;
mod persistence;
mod record;
mod remote;
mod reply;
mod request;
pub mod route;
mod shutdown;
mod stamp;
mod sync;
mod warnings;

pub use config::Config;
pub use daemon::{Based, SERVICES};
pub use persistence::Files;
pub use remote::PORT_ATTRIBUTES;
pub use request::Request;
pub use warnings::DAEMON_BACKLOG;

/// The mutations of the specification.
pub const MUTANTS: &[&str] = &[
    "BASED-1/remove",
    "BASED-1/weaken",
    "BASED-2/remove",
    "BASED-2/weaken",
    "BASED-3/remove",
    "BASED-3/weaken",
    "BASED-4/remove",
    "BASED-4/weaken",
    "BASED-5/remove",
    "BASED-5/weaken",
    "BASED-16/remove",
    "BASED-16/weaken",
    "BASED-17/remove",
    "BASED-17/weaken",
    "BASED-18/remove",
    "BASED-18/weaken",
    "BASED-19/remove",
    "BASED-19/weaken",
];

/// The mutations of remote access. They are listed apart, because no simulation has remote clients.
pub const REMOTE_MUTANTS: &[&str] =
    &["BASED-25/remove", "BASED-25/weaken", "BASED-27/remove", "BASED-27/weaken"];

/// `cib_rc` of what this crate refuses itself.
mod rc {
    pub(crate) const EPERM: i32 = -1;
    pub(crate) const EAGAIN: i32 = -11;
    pub(crate) const EACCES: i32 = -13;
    pub(crate) const EINVAL: i32 = -22;
    pub(crate) const EPROTO: i32 = -71;
    pub(crate) const EMSGSIZE: i32 = -90;
    pub(crate) const ENOTCONN: i32 = -107;
    pub(crate) const OLD_DATA: i32 = -205;
    pub(crate) const DIFF_FAILED: i32 = -206;
    pub(crate) const DIFF_RESYNC: i32 = -207;
    #[cfg(test)]
    pub(crate) const SCHEMA_VALIDATION: i32 = -203;
    pub(crate) const SCHEMA_UNCHANGED: i32 = -211;
    pub(crate) const NODE_UNKNOWN: i32 = -214;

    /// What it means.
    pub(crate) fn text(code: i32) -> String {
        pcmk_types::codes::LegacyCode(code).text()
    }
}
