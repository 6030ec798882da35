//! The CIB manager's configuration, and its encoding for recordings.

use std::path::Path;

use messaging::ipc::Codec;
use pcmk_types::FeatureSet;
use sansio::setup::{self, SetupError};
use schema::Version;

/// The configuration of a [`crate::Based`].
#[derive(Clone, Debug)]
pub struct Config {
    /// The connection to Corosync. `None` selects stand-alone mode.
    pub cluster: Option<messaging::cpg::Config>,
    /// The encoding of IPC messages.
    pub codec: Codec,
    /// The uid of the cluster user, `hacluster`.
    pub cluster_uid: Option<u32>,
    /// The seed for the clients' IDs, which grant no access, and for the hash function of the CIB's
    /// ID index.
    pub seed: u64,
    /// The highest feature set that this node uses.
    pub feature_limit: FeatureSet,
    /// The newest schema that is installed.
    pub newest_schema: Version,
    pub files: StorageConfig,
}

/// Where and how the CIB is stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StorageConfig {
    /// The CIB directory, for messages. The driver opens the files.
    pub directory: String,
    /// Whether changes are written to disk.
    pub writes: bool,
    /// Whether a status section in `cib.xml` is loaded, as in stand-alone mode.
    pub keep_status: bool,
    /// Random bytes from the operating system, which must differ in each run.
    pub random: [u8; 16],
}

impl StorageConfig {
    /// The normal configuration of a cluster node, with disk writes enabled.
    pub fn new(directory: &Path, random: [u8; 16]) -> Self {
        Self {
            directory: directory.display().to_string(),
            writes: true,
            keep_status: false,
            random,
        }
    }
}

impl Config {
    /// Encodes the configuration for a flight recording.
    pub fn encode(&self) -> Vec<u8> {
        let Self { cluster, codec, cluster_uid, seed, feature_limit, newest_schema, files } = self;
        let StorageConfig { directory, writes, keep_status, random } = files;
        setup::encode(|w| {
            w.put(cluster).put(&codec.buffer).put(cluster_uid).put(seed);
            w.put(&feature_limit.to_string()).put(&newest_schema.major).put(&newest_schema.minor);
            w.put(directory).put(writes).put(keep_status).put(random);
        })
    }

    /// Reads what [`Config::encode`] wrote.
    ///
    /// # Errors
    /// The data is missing, or is from another daemon.
    pub fn decode(bytes: &[u8]) -> Result<Self, SetupError> {
        setup::decode(bytes, |r| {
            Ok(Self {
                cluster: r.get()?,
                codec: Codec { buffer: r.get()? },
                cluster_uid: r.get()?,
                seed: r.get()?,
                feature_limit: FeatureSet::parse(&r.get::<String>()?),
                newest_schema: Version::new(r.get()?, r.get()?),
                files: StorageConfig {
                    directory: r.get()?,
                    writes: r.get()?,
                    keep_status: r.get()?,
                    random: r.get()?,
                },
            })
        })
    }
}
