//! What the scheduler daemon is built from.

use sansio::edge::User;

/// What a scheduler is told at its start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Config {
    /// The buffer of connections, in bytes.
    pub buffer: usize,
    /// The cluster's user.
    pub cluster_user: Option<User>,
    /// Makes the ids of clients, which grant nothing.
    pub seed: u64,
}
