//! Joins the fragments of one peer's messages.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use sansio::{Mono, mutant};

use crate::MESSAGE_MAX;
use crate::packet::DataHeader;

/// The maximum number of incomplete messages. Beyond it, the oldest is discarded.
const PENDING_MAX: usize = 32;
/// How long an incomplete message is kept. It must be discarded before the sender reuses its
/// sequence number.
const LIFETIME: Duration = Duration::from_secs(2);
const DISTANCE_MAX: u16 = 4096;

#[derive(Clone, Debug, Default)]
pub(crate) struct Reassembly {
    pending: VecDeque<PartialMessage>,
}

/// The fragment contradicts its own header or the other fragments of its message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BadFragment;

#[derive(Clone, Debug)]
struct PartialMessage {
    /// The header of its fragments, with the index 0.
    header: DataHeader,
    begun: Mono,
    fragments: Vec<Option<Bytes>>,
    missing: usize,
    len: usize,
}

impl Reassembly {
    /// [KNET-2] Returns the message if this packet has completed it.
    pub(crate) fn insert(
        &mut self,
        now: Mono,
        header: DataHeader,
        payload: Bytes,
    ) -> Result<Option<Bytes>, BadFragment> {
        self.expire(now, header.sequence);
        if header.fragments == 1 {
            return Ok(Some(payload));
        }
        if !(1..=header.fragments).contains(&header.index) {
            return Err(BadFragment);
        }
        let at = self.position_of(now, DataHeader { index: 0, ..header });
        let message = &mut self.pending[at];
        let slot = &mut message.fragments[usize::from(header.index) - 1];
        if slot.is_some() && !mutant::active("KNET-2/remove") {
            return Ok(None);
        }
        message.len += payload.len();
        message.missing -= 1;
        *slot = Some(payload);
        if message.len > MESSAGE_MAX {
            self.pending.remove(at);
            return Err(BadFragment);
        }
        if message.missing > 0 {
            return Ok(None);
        }
        self.pending.remove(at).and_then(PartialMessage::join).map(Some).ok_or(BadFragment)
    }

    pub(crate) fn clear(&mut self) {
        self.pending.clear();
    }

    fn expire(&mut self, now: Mono, sequence: u16) {
        self.pending.retain(|message| {
            let behind = sequence.wrapping_sub(message.header.sequence);
            let is_near = behind.min(behind.wrapping_neg()) < DISTANCE_MAX;
            (is_near && now - message.begun < LIFETIME) || mutant::active("KNET-2/weaken")
        });
    }

    fn position_of(&mut self, now: Mono, header: DataHeader) -> usize {
        if let Some(at) = self.pending.iter().rposition(|message| message.header == header) {
            return at;
        }
        if self.pending.len() == PENDING_MAX {
            self.pending.pop_front();
        }
        let missing = usize::from(header.fragments);
        let fragments = vec![None; missing];
        self.pending.push_back(PartialMessage { header, begun: now, fragments, missing, len: 0 });
        self.pending.len() - 1
    }
}

impl PartialMessage {
    /// Concatenates the fragments. Returns `None` unless all but the last are equally long and the
    /// last is no longer than they are.
    fn join(self) -> Option<Bytes> {
        let fragments: Vec<Bytes> = self.fragments.into_iter().flatten().collect();
        let (last, others) = fragments.split_last()?;
        let len = others.first()?.len();
        let is_regular = last.len() <= len && others.iter().all(|other| other.len() == len);
        is_regular.then(|| fragments.concat().into())
    }
}
