//! Pacemaker's local IPC: the settings with which a daemon offers a service ([`server_config`]),
//! the user database ([`SystemUsers`]), and the client that tools use ([`Client`]).
//!
//! [`messaging::ipc`] defines the messages, and [`qb_ipc`] is the transport.
//!
//! Sources: Pacemaker 2.1.5's daemons and tools as observed, and
//! `lib/common/ipc_{client,server}.c`.

mod client;
mod header_format;
pub mod message;
mod users;

use qb_ipc::{AccessRule, ServerConfig, Transport};

pub use client::{Client, Error};
pub use header_format::header_format;
pub use users::{CLUSTER_GROUP, CLUSTER_USER, ClusterUser, ClusterUserError, SystemUsers};

/// The limit of the data queued for one peer. It allows for the parts of the largest message and a
/// backlog behind them.
const MAX_QUEUED_BYTES: usize = 144 << 20;

/// The codec for this process's connections, with the buffer size of `PCMK_ipc_buffer`.
pub fn codec() -> messaging::ipc::Codec {
    messaging::ipc::Codec::from_setting(std::env::var("PCMK_ipc_buffer").ok().as_deref())
}

/// The transport that `PCMK_ipc_type` selects: sockets for `socket`, and otherwise shared memory.
fn transport() -> Transport {
    match std::env::var("PCMK_ipc_type").as_deref() {
        Ok("socket") => Transport::Socket,
        _ => Transport::default(),
    }
}

/// The options for connecting to a daemon. They accept only a server that runs as root or as the
/// cluster user.
pub fn connect_options(user: ClusterUser) -> qb_ipc::ConnectOptions {
    let buffer = u32::try_from(codec().buffer).unwrap_or(u32::MAX);
    let mut options = qb_ipc::ConnectOptions::new(buffer);
    options.trusted_server = qb_ipc::TrustedServer::RootOr { uid: user.uid, gid: user.gid };
    options.queue_bytes = MAX_QUEUED_BYTES;
    options
}

/// The configuration of a daemon's IPC service, and its access rule, which admits root, the cluster
/// user and the members of the cluster group. `cib_shm` uses shared memory regardless of
/// `PCMK_ipc_type`.
///
/// # Errors
/// The cluster user or group does not exist.
pub fn server_config(name: &str) -> Result<(ServerConfig, AccessRule), ClusterUserError> {
    let user = ClusterUser::find()?;
    let mut config = ServerConfig::new(name);
    if name != "cib_shm" {
        config.transport = transport();
    }
    config.min_buffer_size = u32::try_from(codec().buffer).unwrap_or(u32::MAX);
    config.max_buffer_size = config.max_buffer_size.max(config.min_buffer_size);
    config.limits.queue_bytes = MAX_QUEUED_BYTES;
    Ok((config, qb_ipc::pacemaker_rule(user.uid, user.gid)))
}
