//! Datagrams that were sent, kept to be repeated and spoilt later.

use std::collections::VecDeque;

use sansio::Rng;

/// How many of the latest are kept.
const RECENT: usize = 48;
/// One of so many that fall out of them is kept for longer.
const OLD_EVERY: u64 = 61;
/// How many of those.
const OLD: usize = 128;

/// The latest datagrams of a world, and some of each earlier time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Tape {
    recent: VecDeque<Vec<u8>>,
    old: VecDeque<Vec<u8>>,
    count: u64,
}

impl Tape {
    pub(crate) fn keep(&mut self, bytes: &[u8]) {
        self.count += 1;
        self.recent.push_back(bytes.to_vec());
        if self.recent.len() <= RECENT {
            return;
        }
        let falls_out = self.recent.pop_front();
        if self.count.is_multiple_of(OLD_EVERY) {
            self.old.extend(falls_out);
            if self.old.len() > OLD {
                self.old.pop_front();
            }
        }
    }

    /// A datagram that nobody should have sent, and what it is. None: nothing
    /// has been kept yet.
    ///
    /// Where the network has no keys, whoever forges content that makes sense is
    /// believed; so nothing is made up here but lengths, counts and byte order.
    pub(crate) fn hostile(&self, rng: &mut Rng) -> Option<(&'static str, Vec<u8>)> {
        let some: Vec<&Vec<u8>> = match rng.chance(600) {
            true => self.recent.iter().collect(),
            false => self.recent.iter().chain(&self.old).collect(),
        };
        let mut bytes = (*rng.pick(&some)?).clone();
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
                wrap_a_count(&mut bytes, rng);
                "hostile: a count that wraps"
            }
            _ => "hostile: repeated",
        };
        Some((kind, bytes))
    }
}

/// Where each kind of totem's messages has its counts, by the type in the fourth
/// byte; lengths of packed messages for the ordered ones.
const COUNTS: [&[usize]; 6] = [&[53], &[51, 53], &[], &[17, 21], &[33, 37], &[]];

fn wrap_a_count(bytes: &mut Vec<u8>, rng: &mut Rng) {
    let counts = bytes.get(3).and_then(|kind| COUNTS.get(usize::from(*kind)));
    let Some(at) = counts.and_then(|counts| rng.pick(counts)).copied() else {
        // It has none, so its length is the count.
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
