//! What the CIB manager is built from, and its encoding for recordings.

use messaging::ipc::Codec;
use pcmk_types::FeatureSet;
use sansio::setup::{self, SetupError};
use schema::Version;

use crate::persistence::Files;

/// What a daemon is made from.
#[derive(Clone, Debug)]
pub struct Config {
    /// The conversation with the membership daemon; none is stand-alone.
    pub cluster: Option<messaging::cpg::Config>,
    /// How texts travel on local connections.
    pub codec: Codec,
    /// The cluster's own user.
    pub cluster_uid: Option<u32>,
    /// Makes the ids of clients, which grant nothing.
    pub seed: u64,
    /// The highest feature set that is spoken.
    pub feature_limit: FeatureSet,
    /// The newest schema that is installed.
    pub newest_schema: Version,
    /// The files that the CIB is read from and kept in.
    pub files: Files,
}

impl Config {
    /// The setup for a flight recording.
    pub fn encode(&self) -> Vec<u8> {
        let Self { cluster, codec, cluster_uid, seed, feature_limit, newest_schema, files } = self;
        let Files { folder, writes, keep_status, random } = files;
        setup::encode(|w| {
            w.put(cluster).put(&codec.buffer).put(cluster_uid).put(seed);
            w.put(&feature_limit.to_string()).put(&newest_schema.major).put(&newest_schema.minor);
            w.put(folder).put(writes).put(keep_status).put(random);
        })
    }

    /// Reads what [`Config::encode`] wrote.
    ///
    /// # Errors
    /// The setup is missing or is not this daemon's.
    pub fn decode(bytes: &[u8]) -> Result<Self, SetupError> {
        setup::decode(bytes, |r| {
            Ok(Self {
                cluster: r.get()?,
                codec: Codec { buffer: r.get()? },
                cluster_uid: r.get()?,
                seed: r.get()?,
                feature_limit: FeatureSet::parse(&r.get::<String>()?),
                newest_schema: Version::new(r.get()?, r.get()?),
                files: Files {
                    folder: r.get()?,
                    writes: r.get()?,
                    keep_status: r.get()?,
                    random: r.get()?,
                },
            })
        })
    }
}
