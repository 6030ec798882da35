//! What the executor is built from, and its encoding for recordings.

use agents::standard::AgentSettings;
use sansio::edge::User;
use sansio::setup::{self, SetupError};

/// The executor's startup configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Config {
    /// The search paths for agents and secrets, and the environment that agents inherit.
    pub places: AgentSettings,
    /// The user that alert agents run as. With `None`, they run as the daemon's user.
    pub cluster_user: Option<User>,
    /// The size of an IPC connection's buffer, in bytes.
    pub buffer: usize,
    /// The seed for client IDs. An ID grants no privilege, so it need not be unpredictable.
    pub seed: u64,
    /// sbd's watchdog timeout, or `None` if sbd is not running.
    pub sbd_timeout_ms: Option<u64>,
    /// `PCMK_node_start_state`, which clients receive when they register.
    pub start_state: Option<String>,
    /// Whether the claims, which record the resources that may be active on this node, are also
    /// written to the runtime directory, so that they survive a restart of the daemon.
    pub stores_claims: bool,
}

impl Config {
    /// The setup for a flight recording.
    pub fn encode(&self) -> Vec<u8> {
        let Self { places, cluster_user, buffer, seed, sbd_timeout_ms, start_state, stores_claims } =
            self;
        let AgentSettings { ocf_path, ocf_root, secrets, environment } = places;
        setup::encode(|w| {
            w.put(ocf_path).put(ocf_root).put(secrets).put_environment(environment);
            w.put(cluster_user).put(buffer).put(seed).put(sbd_timeout_ms).put(start_state);
            w.put(stores_claims);
        })
    }

    /// Reads what [`Config::encode`] wrote.
    ///
    /// # Errors
    /// The setup is missing or is not this daemon's.
    pub fn decode(bytes: &[u8]) -> Result<Self, SetupError> {
        setup::decode(bytes, |r| {
            Ok(Self {
                places: AgentSettings {
                    ocf_path: r.get()?,
                    ocf_root: r.get()?,
                    secrets: r.get()?,
                    environment: r.get()?,
                },
                cluster_user: r.get()?,
                buffer: r.get()?,
                seed: r.get()?,
                sbd_timeout_ms: r.get()?,
                start_state: r.get()?,
                stores_claims: r.get_appended()?,
            })
        })
    }
}
