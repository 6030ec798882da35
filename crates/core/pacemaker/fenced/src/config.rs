//! What the fencer is built from.

use crm_ipc::Codec;
use sansio::edge::Reset;

use crate::engine::Settings;

/// What a daemon is made from.
#[derive(Clone, Debug)]
pub struct Config {
    /// The conversation with the membership daemon; none: alone on this machine.
    pub cluster: Option<cpg_client::Config>,
    /// Whether the CIB says which devices there are.
    pub with_cib: bool,
    /// How texts travel on local connections.
    pub codec: Codec,
    /// The cluster's own user.
    pub cluster_uid: Option<u32>,
    /// The engine's settings; its own name is found out.
    pub settings: Settings,
    /// How this machine is ended when it must fence itself.
    pub reset: Reset,
    /// Whether the disks are synced before that.
    pub flush: bool,
}
