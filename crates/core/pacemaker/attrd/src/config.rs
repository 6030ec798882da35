//! What the attribute manager is built from.

use std::sync::Arc;

use cib::Level;
use crm_ipc::{Codec, Users};
use election::ProcessorTime;

/// Reads patterns of clients: extended regular expressions, as the C library has
/// them. Handed in, as a core cannot ask it.
pub trait Patterns: Send + Sync {
    /// Those of `names` that match.
    ///
    /// # Errors
    /// What is wrong with the pattern.
    fn matching(&self, pattern: &str, names: &[&str]) -> Result<Vec<bool>, String>;
}

/// What a daemon is made from.
#[derive(Clone)]
pub struct Config {
    /// The conversation with the membership daemon.
    pub cluster: cpg_client::Config,
    /// Without the CIB: nothing is written there.
    pub stand_alone: bool,
    /// How texts travel on local connections.
    pub codec: Codec,
    /// The cluster's own user.
    pub cluster_uid: Option<u32>,
    /// Makes the ids of clients, which grant nothing.
    pub seed: u64,
    /// The highest feature set that is spoken.
    pub feature_limit: Level,
    /// What makes one candidate for the writer older than another.
    pub age: Arc<dyn ProcessorTime>,
    /// Reads patterns of clients.
    pub patterns: Arc<dyn Patterns>,
    /// The names of users.
    pub users: Arc<dyn Users + Send + Sync>,
}
