//! What the executor is built from.

use sansio::edge::User;

use crate::standard::Places;

/// What an executor is told at its start.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Config {
    /// Where agents are, and what they inherit.
    pub places: Places,
    /// As whom alerts run; None: as the daemon.
    pub cluster_user: Option<User>,
    /// The buffer of connections, in bytes.
    pub buffer: usize,
    /// Makes the ids of clients, which grant nothing.
    pub seed: u64,
    /// What sbd has set as the watchdog's timeout, if it runs, in milliseconds.
    pub sbd_timeout_ms: Option<u64>,
    /// `PCMK_node_start_state`, told to clients.
    pub start_state: Option<String>,
}
