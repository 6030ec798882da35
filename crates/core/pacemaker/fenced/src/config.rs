//! What the fencer is built from, and its encoding for recordings.

use messaging::ipc::Codec;
use sansio::edge::Reset;
use sansio::setup::{self, SetupError};

use crate::engine::{Matches, Settings};

/// What a daemon is made from.
#[derive(Clone, Debug)]
pub struct Config {
    /// The conversation with the membership daemon; none: alone on this machine.
    pub cluster: Option<messaging::cpg::Config>,
    /// Whether the CIB says which devices there are.
    pub with_cib: bool,
    /// How texts travel on local connections.
    pub codec: Codec,
    /// The cluster's own user.
    pub cluster_uid: Option<u32>,
    /// The engine's settings; its own name is found out.
    pub settings: Settings,
    /// How this machine is ended when it must fence itself.
    pub reset: Reset,
    /// Whether the disks are synced before that.
    pub flush: bool,
}

impl Config {
    /// The setup for a flight recording.
    pub fn encode(&self) -> Vec<u8> {
        let Self { cluster, with_cib, codec, cluster_uid, settings, reset, flush } = self;
        let Settings { own, pid, alone, environment, seed, matches: _, sbd_timeout_ms } = settings;
        setup::encode(|w| {
            w.put(cluster).put(with_cib).put(&codec.buffer).put(cluster_uid);
            w.put(own).put(pid).put(alone).put_environment(environment).put(seed);
            w.put(sbd_timeout_ms).put(reset).put(flush);
        })
    }

    /// Reads what [`Config::encode`] wrote.
    ///
    /// # Errors
    /// The setup is missing or is not this daemon's.
    pub fn decode(bytes: &[u8], matches: Matches) -> Result<Self, SetupError> {
        setup::decode(bytes, |r| {
            Ok(Self {
                cluster: r.get()?,
                with_cib: r.get()?,
                codec: Codec { buffer: r.get()? },
                cluster_uid: r.get()?,
                settings: Settings {
                    own: r.get()?,
                    pid: r.get()?,
                    alone: r.get()?,
                    environment: r.get()?,
                    seed: r.get()?,
                    matches,
                    sbd_timeout_ms: r.get()?,
                },
                reset: r.get()?,
                flush: r.get()?,
            })
        })
    }
}
