//! Pacemaker's local sockets: how its daemons open them ([`service`]), who its
//! users are ([`SystemUsers`]), and how its tools connect ([`Client`]).
//!
//! What travels on them is `crm_ipc`'s; how it travels is `qb_ipc`'s.
//!
//! Sources: Pacemaker 2.1.5's daemons and tools as observed, and
//! `lib/common/ipc_{client,server}.c`.

mod client;
mod header_format;
mod users;

use qb_ipc::{Rule, ServerConfig, Transport};

pub use client::{Client, Error};
pub use header_format::header;
pub use users::{CLUSTER_GROUP, CLUSTER_USER, ClusterUser, SystemUsers};

/// What may wait for one peer: the parts of the largest message, and a backlog behind them.
const QUEUE_BYTES: usize = 144 << 20;

/// The buffer of this process's connections, by `PCMK_ipc_buffer`.
pub fn codec() -> messaging::ipc::Codec {
    messaging::ipc::Codec::from_setting(std::env::var("PCMK_ipc_buffer").ok().as_deref())
}

/// How messages travel, by `PCMK_ipc_type`: shared memory unless it says `socket`.
fn transport() -> Transport {
    match std::env::var("PCMK_ipc_type").as_deref() {
        Ok("socket") => Transport::Socket,
        _ => Transport::default(),
    }
}

/// How a daemon connects to another: only to one that runs as root or the
/// cluster's user.
pub fn connect_options(user: ClusterUser) -> qb_ipc::ConnectOptions {
    let buffer = u32::try_from(codec().buffer).unwrap_or(u32::MAX);
    let mut options = qb_ipc::ConnectOptions::new(buffer);
    options.expect = qb_ipc::Expectation::RootOr { uid: user.uid, gid: user.gid };
    options.queue_bytes = QUEUE_BYTES;
    options
}

/// A service of a daemon, and who may connect to it: user 0, the cluster's user
/// and members of its group. `cib_shm` is in shared memory whatever the setting.
///
/// # Errors
/// The cluster's user or group does not exist.
pub fn service(name: &str) -> Result<(ServerConfig, Rule), String> {
    let user = ClusterUser::find()?;
    let mut config = ServerConfig::new(name);
    if name != "cib_shm" {
        config.transport = transport();
    }
    config.message_min = u32::try_from(codec().buffer).unwrap_or(u32::MAX);
    config.message_max = config.message_max.max(config.message_min);
    config.limits.queue_bytes = QUEUE_BYTES;
    Ok((config, qb_ipc::pacemaker_rule(user.uid, user.gid)))
}
