//! What the scheduler daemon is built from, and its encoding for recordings.

use sansio::edge::User;
use sansio::setup::{self, SetupError};

/// The scheduler daemon's startup configuration.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Config {
    /// The size of an IPC connection's buffer, in bytes.
    pub buffer: usize,
    /// The user that may request calculations, besides root.
    pub cluster_user: Option<User>,
    /// The seed for client IDs. An ID grants no privilege, so it need not be unpredictable.
    pub seed: u64,
}

impl Config {
    /// The setup for a flight recording.
    pub fn encode(&self) -> Vec<u8> {
        let Self { buffer, cluster_user, seed } = self;
        setup::encode(|w| {
            w.put(buffer).put(cluster_user).put(seed);
        })
    }

    /// Reads what [`Config::encode`] wrote.
    ///
    /// # Errors
    /// The setup is missing or is not this daemon's.
    pub fn decode(bytes: &[u8]) -> Result<Self, SetupError> {
        setup::decode(bytes, |r| {
            Ok(Self { buffer: r.get()?, cluster_user: r.get()?, seed: r.get()? })
        })
    }
}
