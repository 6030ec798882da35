//! The core of pacemaker-remoted: the executor of a node that is not a cluster member.
//!
//! [`Remoted`] owns an [`crate::Executor`] and lets the cluster's controllers use it over TLS. In
//! the other direction, it relays local tools to the cluster's daemons through the controller.
//!
//! ```text
//!   controller ◀── TLS ──▶ [Remoted] ◀──▶ [Executor] ──▶ agents
//!                              ▲
//!   tools ◀── IPC ─────────────┘
//! ```
//!
//! `docs/spec/remoted.md` has the requirements. Sources: `daemons/execd` and `lib/lrmd` of
//! Pacemaker 2.1.9 and 2.1.5.

mod config;
mod daemon;
mod message;
mod record;

use sansio::edge::{ListenerId, Principal};

pub use config::{Config, encode_sbd_timeout};
pub use daemon::Remoted;

/// The TCP port, unless `PCMK_remote_port` names another.
pub const DEFAULT_PORT: u16 = 3121;

/// The only listening socket.
pub(crate) const LISTENER: ListenerId = ListenerId(1);

/// The IPC services that are relayed to the cluster, each with the name of the service that the
/// controller connects to. The executor's own service, [`pcmk_proto::executor::SERVICE`], is served
/// locally.
pub const PROXIED_SERVICES: [(&str, &str); 6] = [
    ("cib_ro", "cib_ro"),
    ("cib_rw", "cib_rw"),
    ("cib_shm", "cib_rw"),
    ("attrd", "attrd"),
    ("stonith-ng", "stonith-ng"),
    ("crmd", "crmd"),
];

/// The principal that switches the proxied services on and off. The daemon admits root with
/// [`sansio::edge::Output::Allow`] while a controller is connected. While root is not admitted, the
/// driver refuses every client of these services.
pub const PROXY_GATE: Principal = Principal::User(0);

/// The service that only sbd may connect to. Tools conclude from its refusal that they run on a
/// remote node.
pub const SBD_SERVICE: &str = "pacemakerd";

/// The mutants of the specification.
#[cfg(all(test, debug_assertions))]
const MUTANTS: &[&str] = &[
    "RMD-1/remove",
    "RMD-1/weaken",
    "RMD-2/remove",
    "RMD-2/weaken",
    "RMD-3/remove",
    "RMD-3/weaken",
    "RMD-4/remove",
    "RMD-4/weaken",
    "RMD-5/remove",
    "RMD-5/weaken",
    "RMD-12/remove",
    "RMD-12/weaken",
];
