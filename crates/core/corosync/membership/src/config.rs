//! What the membership daemon is built from, and its encoding for recordings.

use sansio::cluster::Node;
use sansio::wire::{Malformed, Reader, Writer};

use crate::Reading;

/// Longest stored file; a ring id has eight bytes, votes four.
const STORED_MAX: usize = 64;

/// What a daemon is made from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setup {
    /// The configuration.
    pub reading: Reading,
    /// Content of the file that holds the ring id, if there is one.
    pub stored_ring_id: Option<Vec<u8>>,
    /// Content of [`services::votequorum::FILE`], if there is one.
    pub stored_votes: Option<Vec<u8>>,
    /// Whether Pacemaker has not run on this node since it booted.
    pub has_run_no_resource_manager: bool,
    /// Whether this node votes on reloads (CONF-22). Earlier releases and their recordings do not.
    pub votes_on_reload: bool,
    /// The user ID of `hacluster`, if that user exists.
    pub cluster_uid: Option<u32>,
    /// Bytes by which protection makes a datagram longer at most.
    pub datagram_overhead: u32,
    /// For random delays.
    pub seed: u64,
}

/// Name of the file for [`Setup::stored_ring_id`].
pub fn ring_id_file(node: Node) -> String {
    totem::Config::new(node).ring_id_file()
}

/// Name of the file for [`Setup::stored_votes`].
pub const VOTES_FILE: &str = services::votequorum::FILE;

impl Setup {
    /// The bytes that [`Setup::decode`] reads, for a recording: a key that stands
    /// in the configuration is replaced by one of the same length.
    pub fn encode(&self) -> Vec<u8> {
        let mut w = Writer::new();
        w.blob(&self.reading.without_key().encode()).u64(self.seed).u32(self.datagram_overhead);
        for stored in [&self.stored_ring_id, &self.stored_votes] {
            w.u8(stored.is_some().into()).blob(stored.as_deref().unwrap_or_default());
        }
        // Earlier releases end here.
        w.u8(self.has_run_no_resource_manager.into()).u8(self.votes_on_reload.into());
        if let Some(uid) = self.cluster_uid {
            w.u32(uid);
        }
        w.finish()
    }

    /// Reads what [`Setup::encode`] wrote.
    ///
    /// # Errors
    /// The bytes are something else.
    pub fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let mut r = Reader::new(bytes);
        let reading = Reading::decode(r.blob(bytes.len(), "a configuration")?)?;
        let seed = r.u64("a seed")?;
        let datagram_overhead = r.u32("an overhead")?;
        let mut stored = || -> Result<Option<Vec<u8>>, Malformed> {
            let is_there = r.u8("a flag")? != 0;
            let bytes = r.blob(STORED_MAX, "a stored file")?.to_vec();
            Ok(is_there.then_some(bytes))
        };
        let (stored_ring_id, stored_votes) = (stored()?, stored()?);
        let has_run_no_resource_manager = r.u8("a flag").is_ok_and(|flag| flag != 0);
        let votes_on_reload = r.u8("a flag").is_ok_and(|flag| flag != 0);
        let cluster_uid = r.u32("a user ID").ok();
        r.end()?;
        Ok(Self {
            reading,
            stored_ring_id,
            stored_votes,
            has_run_no_resource_manager,
            votes_on_reload,
            cluster_uid,
            datagram_overhead,
            seed,
        })
    }
}
