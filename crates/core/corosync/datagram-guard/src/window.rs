//! The sliding window of counters that have been accepted from one incarnation.

use sansio::mutant;

/// A counter that is this far or further below the highest one is rejected.
pub(crate) const SIZE: u64 = 1024;

const WORDS: usize = 16;

/// The highest accepted counter, and a bitmap of the last [`SIZE`] counters in which bit `c % SIZE`
/// belongs to counter `c`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ReplayWindow {
    highest: u64,
    accepted: [u64; WORDS],
}

impl ReplayWindow {
    /// [CRYPT-4] Records `counter`, and returns false if it was accepted before or is too old for
    /// the window.
    pub(crate) fn accept(&mut self, counter: u64) -> bool {
        let size = if mutant::active("CRYPT-4/weaken") { 4 * SIZE } else { SIZE };
        if counter == 0 || self.highest.saturating_sub(counter) >= size {
            return false;
        }
        if counter > self.highest {
            self.advance(counter);
        }
        debug_assert!(counter <= self.highest);
        let (word, bit) = bit_position(counter);
        let is_fresh = self.accepted[word] & bit == 0 || mutant::active("CRYPT-4/remove");
        self.accepted[word] |= bit;
        is_fresh
    }

    pub(crate) fn highest(&self) -> u64 {
        self.highest
    }

    /// Slides the window forward, and clears the bits that now belong to new counters.
    fn advance(&mut self, highest: u64) {
        let steps = highest - self.highest;
        if steps >= SIZE {
            self.accepted = [0; WORDS];
        } else {
            for counter in self.highest + 1..=highest {
                let (word, bit) = bit_position(counter);
                self.accepted[word] &= !bit;
            }
        }
        self.highest = highest;
    }
}

fn bit_position(counter: u64) -> (usize, u64) {
    let slot = counter % SIZE;
    let word = usize::try_from(slot / 64).expect("below WORDS");
    (word, 1 << (slot % 64))
}
