//! The fencer's startup configuration, and its encoding for flight recordings.

use messaging::ipc::Codec;
use sansio::edge::Reset;
use sansio::setup::{self, SetupError};

use crate::engine::{PatternMatcher, Settings};

/// Everything that the process supplies to create a [`Fencer`](crate::Fencer).
#[derive(Clone, Debug)]
pub struct Config {
    /// The connection to Corosync, or `None` in stand-alone mode.
    pub cluster: Option<messaging::cpg::Config>,
    /// Whether devices and topology are read from the CIB. If not, only clients register them.
    pub with_cib: bool,
    /// The framing of IPC messages.
    pub codec: Codec,
    /// The user ID of `hacluster`, whose clients are privileged like root's.
    pub cluster_uid: Option<u32>,
    /// The fencer fills in the node name and the stand-alone flag when it creates the engine.
    pub settings: Settings,
    /// How this node resets itself when it is the target of watchdog fencing (`PCMK_panic_action`).
    pub reset: Reset,
    /// Whether the file systems are synced before that reset.
    pub flush: bool,
}

impl Config {
    /// Encodes the configuration as the setup of a flight recording.
    pub fn encode(&self) -> Vec<u8> {
        let Self { cluster, with_cib, codec, cluster_uid, settings, reset, flush } = self;
        let Settings {
            node_name,
            pid,
            stand_alone,
            environment,
            seed,
            pattern_matcher: _,
            sbd_timeout_ms,
        } = settings;
        setup::encode(|w| {
            w.put(cluster).put(with_cib).put(&codec.buffer).put(cluster_uid);
            w.put(node_name).put(pid).put(stand_alone).put_environment(environment).put(seed);
            w.put(sbd_timeout_ms).put(reset).put(flush);
        })
    }

    /// Reads what [`Config::encode`] wrote.
    ///
    /// # Errors
    /// The setup is missing or is not this daemon's.
    pub fn decode(bytes: &[u8], matches: PatternMatcher) -> Result<Self, SetupError> {
        setup::decode(bytes, |r| {
            Ok(Self {
                cluster: r.get()?,
                with_cib: r.get()?,
                codec: Codec { buffer: r.get()? },
                cluster_uid: r.get()?,
                settings: Settings {
                    node_name: r.get()?,
                    pid: r.get()?,
                    stand_alone: r.get()?,
                    environment: r.get()?,
                    seed: r.get()?,
                    pattern_matcher: matches,
                    sbd_timeout_ms: r.get()?,
                },
                reset: r.get()?,
                flush: r.get()?,
            })
        })
    }
}
