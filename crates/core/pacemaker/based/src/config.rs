//! What the CIB manager is built from.

use cib::Level;
use crm_ipc::Codec;
use schema::Version;

use crate::disk::Files;

/// What a daemon is made from.
#[derive(Clone, Debug)]
pub struct Config {
    /// The conversation with the membership daemon; none is stand-alone.
    pub cluster: Option<cpg_client::Config>,
    /// How texts travel on local connections.
    pub codec: Codec,
    /// The cluster's own user.
    pub cluster_uid: Option<u32>,
    /// Makes the ids of clients, which grant nothing.
    pub seed: u64,
    /// The highest feature set that is spoken.
    pub feature_limit: Level,
    /// The newest schema that is installed.
    pub newest_schema: Version,
    /// The files that the CIB is read from and kept in.
    pub files: Files,
}
