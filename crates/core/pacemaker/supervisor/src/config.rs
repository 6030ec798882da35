//! What the supervisor is built from.

use std::time::Duration;

use sansio::edge::Account;

use crate::panic::PanicAction;

/// What the supervisor is told at its start.
#[derive(Clone, Debug)]
pub struct Config {
    /// The folder of the daemons' programs.
    pub programs: String,
    /// What the daemons inherit; the supervisor adds to it.
    pub environment: Vec<(String, String)>,
    /// Where each daemon has a folder of its own for its flight recording, if they
    /// are to keep one.
    pub recordings: Option<String>,
    /// The cluster's user, with the group that clients must have first.
    pub cluster_user: Account,
    /// The machine's name.
    pub host_name: String,
    /// This process.
    pub pid: u32,
    /// The buffer of connections, in bytes.
    pub buffer: usize,
    /// Makes the ids of clients, which grant nothing.
    pub seed: u64,
    /// A daemon's unexpected end ends the machine (`PCMK_fail_fast`).
    pub fail_fast: bool,
    /// How the machine ends (`PCMK_panic_action`).
    pub panic_action: PanicAction,
    /// Start and end wait until sbd knows of them (`SBD_SYNC_RESOURCE_STARTUP`).
    /// None: it is not set, and sbd's behaviour shows which default it was built with.
    pub sbd_sync: Option<bool>,
    /// Between the last daemon's end and our own (`PCMK_shutdown_delay`).
    pub shutdown_delay: Option<Duration>,
}
