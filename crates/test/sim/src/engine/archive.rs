//! An archive of sent datagrams, from which hostile ones are made by replaying or corrupting them.

use std::collections::VecDeque;

use sansio::Rng;

/// The number of recent datagrams that are kept.
const MAX_RECENT: usize = 48;
/// One in this many datagrams that leave the recent list moves to the old list.
const OLD_SAMPLE_INTERVAL: u64 = 61;
/// The number of old datagrams that are kept.
const MAX_OLD: usize = 128;

/// The latest datagrams of a world, and a sample of older ones.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct DatagramArchive {
    recent: VecDeque<Vec<u8>>,
    old: VecDeque<Vec<u8>>,
    count: u64,
}

impl DatagramArchive {
    pub(crate) fn record(&mut self, bytes: &[u8]) {
        self.count += 1;
        self.recent.push_back(bytes.to_vec());
        if self.recent.len() <= MAX_RECENT {
            return;
        }
        let evicted = self.recent.pop_front();
        if self.count.is_multiple_of(OLD_SAMPLE_INTERVAL) {
            self.old.extend(evicted);
            if self.old.len() > MAX_OLD {
                self.old.pop_front();
            }
        }
    }

    /// Returns a replayed or corrupted datagram with the name of its counter, or `None` if the
    /// archive is empty.
    ///
    /// Without encryption, a daemon cannot detect a plausible forgery. So only lengths, counts and
    /// the byte order are corrupted.
    pub(crate) fn hostile(&self, rng: &mut Rng) -> Option<(&'static str, Vec<u8>)> {
        let candidates: Vec<&Vec<u8>> = match rng.chance(600) {
            true => self.recent.iter().collect(),
            false => self.recent.iter().chain(&self.old).collect(),
        };
        let mut bytes = (*rng.pick(&candidates)?).clone();
        let index = |rng: &mut Rng, len: usize| usize::try_from(rng.below(len as u64)).unwrap_or(0);
        let kind = match rng.below(5) {
            0 => {
                let len = index(rng, bytes.len());
                bytes.truncate(len);
                "hostile: cut short"
            }
            1 => {
                bytes.extend((0..rng.range(1, 70)).map(|_| 0xa5));
                "hostile: enlarged"
            }
            2 => {
                let len = bytes.len().min(2);
                bytes[..len].reverse();
                "hostile: of the other byte order"
            }
            3 => {
                corrupt_count(&mut bytes, rng);
                "hostile: a count that wraps"
            }
            _ => "hostile: repeated",
        };
        Some((kind, bytes))
    }
}

/// The offsets of the count fields in each totem message type, which is in the fourth byte. For
/// ordered messages, these are the lengths of the packed messages.
const COUNT_OFFSETS: [&[usize]; 6] = [&[53], &[51, 53], &[], &[17, 21], &[33, 37], &[]];

fn corrupt_count(bytes: &mut Vec<u8>, rng: &mut Rng) {
    let counts = bytes.get(3).and_then(|kind| COUNT_OFFSETS.get(usize::from(*kind)));
    let Some(at) = counts.and_then(|counts| rng.pick(counts)).copied() else {
        // This message type has no count field, so corrupt its length instead.
        bytes.pop();
        return;
    };
    let words = [0x7fff_ffff_u32, 0x8000_0000, u32::MAX, 0x4000_0001, 385];
    let word = rng.pick(&words).copied().unwrap_or(u32::MAX).to_le_bytes();
    let end = bytes.len().min(at + 4);
    if at < end {
        bytes[at..end].copy_from_slice(&word[..end - at]);
    }
}
