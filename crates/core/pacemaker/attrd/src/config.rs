//! What the attribute manager is built from, and its encoding for recordings.

use std::sync::Arc;

use messaging::election::ProcessorTime;
use messaging::ipc::{Codec, Users};
use pcmk_types::FeatureSet;
use sansio::setup::{self, SetupError};

/// Reads patterns of clients: extended regular expressions, as the C library has
/// them. Handed in, as a core cannot ask it.
pub trait Patterns: Send + Sync {
    /// Those of `names` that match.
    ///
    /// # Errors
    /// What is wrong with the pattern.
    fn matching(&self, pattern: &str, names: &[&str]) -> Result<Vec<bool>, String>;
}

impl<F: Fn(&str, &[&str]) -> Result<Vec<bool>, String> + Send + Sync> Patterns for F {
    fn matching(&self, pattern: &str, names: &[&str]) -> Result<Vec<bool>, String> {
        self(pattern, names)
    }
}

/// What a daemon is made from.
#[derive(Clone)]
pub struct Config {
    /// The conversation with the membership daemon.
    pub cluster: messaging::cpg::Config,
    /// Without the CIB: nothing is written there.
    pub stand_alone: bool,
    /// How texts travel on local connections.
    pub codec: Codec,
    /// The cluster's own user.
    pub cluster_uid: Option<u32>,
    /// Makes the ids of clients, which grant nothing.
    pub seed: u64,
    /// The highest feature set that is spoken.
    pub feature_limit: FeatureSet,
    /// What makes one candidate for the writer older than another.
    pub age: Arc<dyn ProcessorTime>,
    /// Reads patterns of clients.
    pub patterns: Arc<dyn Patterns>,
    /// The names of users.
    pub users: Arc<dyn Users + Send + Sync>,
}

impl Config {
    /// The setup for a flight recording, with the argument of [`crate::Attrs::respawned`].
    pub fn encode(&self, respawned: bool) -> Vec<u8> {
        let Self {
            cluster,
            stand_alone,
            codec,
            cluster_uid,
            seed,
            feature_limit,
            age: _,
            patterns: _,
            users: _,
        } = self;
        setup::encode(|w| {
            w.put(cluster).put(stand_alone).put(&codec.buffer).put(cluster_uid).put(seed);
            w.put(&feature_limit.to_string()).put(&respawned);
        })
    }

    /// Reads what [`Config::encode`] wrote: the configuration, and the `respawned` flag.
    ///
    /// # Errors
    /// The setup is missing or is not this daemon's.
    pub fn decode(
        bytes: &[u8],
        machine: Arc<impl ProcessorTime + Users + 'static>,
        patterns: Arc<dyn Patterns>,
    ) -> Result<(Self, bool), SetupError> {
        setup::decode(bytes, |r| {
            let config = Self {
                cluster: r.get()?,
                stand_alone: r.get()?,
                codec: Codec { buffer: r.get()? },
                cluster_uid: r.get()?,
                seed: r.get()?,
                feature_limit: FeatureSet::parse(&r.get::<String>()?),
                age: machine.clone(),
                patterns,
                users: machine,
            };
            Ok((config, r.get()?))
        })
    }
}
