//! The attribute manager's configuration, and its encoding for flight recordings.

use std::sync::Arc;

use messaging::election::CpuTime;
use messaging::ipc::{Codec, Users};
use pcmk_types::FeatureSet;
use sansio::setup::{self, SetupError};

/// Matches attribute names against a client's POSIX extended regular expression. The driver
/// provides it, because a core cannot call the C library.
pub trait PatternMatcher: Send + Sync {
    /// Returns, for each of `names`, whether it matches.
    ///
    /// # Errors
    /// The pattern is invalid.
    fn matching(&self, pattern: &str, names: &[&str]) -> Result<Vec<bool>, PatternError>;
}

/// Why a pattern is invalid. The type of the error depends on the matcher.
pub type PatternError = Box<dyn std::error::Error>;

impl<F, E> PatternMatcher for F
where
    F: Fn(&str, &[&str]) -> Result<Vec<bool>, E> + Send + Sync,
    E: Into<PatternError>,
{
    fn matching(&self, pattern: &str, names: &[&str]) -> Result<Vec<bool>, PatternError> {
        self(pattern, names).map_err(Into::into)
    }
}

#[derive(Clone)]
pub struct Config {
    /// The connection to Corosync.
    pub cluster: messaging::cpg::Config,
    /// Runs without the CIB: no attribute is written, and no ACL is checked.
    pub stand_alone: bool,
    /// The codec of all IPC connections.
    pub codec: Codec,
    /// The user ID of `hacluster`, if that user exists.
    pub cluster_uid: Option<u32>,
    /// Used to generate client IDs. These grant no rights, so they need not be secret.
    pub seed: u64,
    /// The highest feature set that the daemon will follow.
    pub feature_limit: FeatureSet,
    /// Ranks the candidates in the election of the writer.
    pub cpu_time: Arc<dyn CpuTime>,
    pub patterns: Arc<dyn PatternMatcher>,
    pub users: Arc<dyn Users + Send + Sync>,
}

impl Config {
    /// Encodes the configuration for a flight recording, together with the flag that was passed to
    /// [`crate::AttributeManager::respawned`].
    pub fn encode(&self, respawned: bool) -> Vec<u8> {
        let Self {
            cluster,
            stand_alone,
            codec,
            cluster_uid,
            seed,
            feature_limit,
            cpu_time: _,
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
        machine: Arc<impl CpuTime + Users + 'static>,
        patterns: Arc<dyn PatternMatcher>,
    ) -> Result<(Self, bool), SetupError> {
        setup::decode(bytes, |r| {
            let config = Self {
                cluster: r.get()?,
                stand_alone: r.get()?,
                codec: Codec { buffer: r.get()? },
                cluster_uid: r.get()?,
                seed: r.get()?,
                feature_limit: FeatureSet::parse(&r.get::<String>()?),
                cpu_time: machine.clone(),
                patterns,
                users: machine,
            };
            Ok((config, r.get()?))
        })
    }
}
