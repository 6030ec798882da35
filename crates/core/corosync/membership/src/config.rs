//! The inputs from which the daemon starts, and their encoding in a flight recording, which
//! `systole-replay` uses to repeat the daemon's run.

use sansio::cluster::Node;
use sansio::wire::{Malformed, Reader, Writer};

use crate::config_source::ConfigSource;

/// The longest state file that is decoded. A ring ID has eight bytes, and the votes have four.
const MAX_STORED_LEN: usize = 64;

/// Everything that the driver reads or looks up before the daemon starts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setup {
    pub source: ConfigSource,
    /// The contents of the ring ID file, if it exists.
    pub stored_ring_id: Option<Vec<u8>>,
    /// The contents of [`services::votequorum::TRACKING_FILE`], if it exists.
    pub stored_votes: Option<Vec<u8>>,
    /// Whether Pacemaker has certainly not run on this node since it booted or shut down cleanly, so
    /// that it cannot have left resources active (VQ-17).
    pub is_idle: bool,
    /// Whether this node takes part in the members' vote on applying a reloaded corosync.conf
    /// (CONF-22). The daemon always does; this is false when an older recording is replayed.
    pub votes_on_reload: bool,
    /// The user ID of `hacluster`, if that user exists.
    pub cluster_uid: Option<u32>,
    /// The largest number of bytes that encryption and authentication add to a udp or udpu
    /// datagram.
    pub datagram_overhead: u32,
    /// The seed for random delays and sequence numbers.
    pub seed: u64,
}

/// The name of the file for [`Setup::stored_ring_id`].
pub fn ring_id_file(node: Node) -> String {
    totem::Config::new(node).ring_id_file()
}

/// The name of the file for [`Setup::stored_votes`].
pub const VOTES_FILE: &str = services::votequorum::TRACKING_FILE;

impl Setup {
    /// Encodes the setup for a recording. An inline `totem.key` is replaced by a dummy of the same
    /// length.
    pub fn encode(&self) -> Vec<u8> {
        let mut w = Writer::new();
        w.blob(&self.source.without_key().encode()).u64(self.seed).u32(self.datagram_overhead);
        for stored in [&self.stored_ring_id, &self.stored_votes] {
            w.u8(stored.is_some().into()).blob(stored.as_deref().unwrap_or_default());
        }
        // The recordings of earlier releases end here.
        w.u8(self.is_idle.into()).u8(self.votes_on_reload.into());
        if let Some(uid) = self.cluster_uid {
            w.u32(uid);
        }
        w.finish()
    }

    /// # Errors
    /// The bytes were not written by [`Setup::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let mut r = Reader::new(bytes);
        let source = ConfigSource::decode(r.blob(bytes.len(), "a configuration")?)?;
        let seed = r.u64("a seed")?;
        let datagram_overhead = r.u32("an overhead")?;
        let mut stored = || -> Result<Option<Vec<u8>>, Malformed> {
            let exists = r.u8("a flag")? != 0;
            let bytes = r.blob(MAX_STORED_LEN, "a stored file")?.to_vec();
            Ok(exists.then_some(bytes))
        };
        let (stored_ring_id, stored_votes) = (stored()?, stored()?);
        let is_idle = r.u8("a flag").is_ok_and(|flag| flag != 0);
        let votes_on_reload = r.u8("a flag").is_ok_and(|flag| flag != 0);
        let cluster_uid = r.u32("a user ID").ok();
        r.end()?;
        Ok(Self {
            source,
            stored_ring_id,
            stored_votes,
            is_idle,
            votes_on_reload,
            cluster_uid,
            datagram_overhead,
            seed,
        })
    }
}
