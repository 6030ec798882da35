//! Writes of the state files: totem's ring ID and votequorum's highest expected votes.

use std::collections::BTreeMap;

use sansio::edge::{Output, PersistId};

use crate::outbox::Outbox;

/// The component that waits for a write to complete.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Requester {
    /// Totem, with the ID by which it knows the write.
    Ring(PersistId),
    Votequorum,
}

/// Gives the writes of all components distinct IDs, and maps each result back to its requester.
#[derive(Clone, Debug, Default)]
pub(crate) struct PendingWrites {
    pending: BTreeMap<PersistId, Requester>,
    last_id: u64,
}

impl PendingWrites {
    pub(crate) fn start(
        &mut self,
        requester: Requester,
        name: String,
        bytes: Vec<u8>,
        out: &mut Outbox,
    ) {
        self.last_id += 1;
        let id = PersistId(self.last_id);
        self.pending.insert(id, requester);
        out.push(Output::Persist { id, name, bytes });
    }

    /// Returns the requester of a write that has succeeded or failed.
    pub(crate) fn complete(&mut self, id: PersistId) -> Option<Requester> {
        self.pending.remove(&id)
    }
}
