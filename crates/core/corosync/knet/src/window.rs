//! Detects duplicates among one peer's messages, such as the copies that arrive over a second link.

use std::time::Duration;

use sansio::Mono;

/// How many sequence numbers are remembered.
const SPAN: u16 = 4096;
/// The window expires after this time without a new message. Duplicates follow their original
/// closely, so a number that repeats later comes from a peer that has restarted or whose counter
/// has wrapped.
const LIFETIME: Duration = Duration::from_secs(2);

#[derive(Clone, Debug)]
pub(crate) struct DuplicateWindow {
    /// The highest number, and when the last new message arrived.
    latest: Option<(u16, Mono)>,
    seen: [u64; SPAN as usize / 64],
}

impl Default for DuplicateWindow {
    fn default() -> Self {
        Self { latest: None, seen: [0; _] }
    }
}

impl DuplicateWindow {
    pub(crate) fn contains(&self, now: Mono, sequence: u16) -> bool {
        let (word, bit) = position(sequence);
        self.highest(now).is_some_and(|highest| highest.wrapping_sub(sequence) < SPAN)
            && self.seen[word] & bit != 0
    }

    pub(crate) fn insert(&mut self, now: Mono, sequence: u16) {
        let highest = match self.highest(now) {
            Some(highest) if highest.wrapping_sub(sequence) < SPAN => highest,
            Some(highest) if sequence.wrapping_sub(highest) < SPAN => {
                for skipped in 1..sequence.wrapping_sub(highest) {
                    let (word, bit) = position(highest.wrapping_add(skipped));
                    self.seen[word] &= !bit;
                }
                sequence
            }
            _ => {
                self.seen = [0; _];
                sequence
            }
        };
        let (word, bit) = position(sequence);
        self.seen[word] |= bit;
        self.latest = Some((highest, now));
    }

    /// Clears the window if `sequence`, the peer's latest number, is [`SPAN`] or more away from it.
    /// The peer's messages to other nodes also advance its counter.
    pub(crate) fn keep_in_step(&mut self, sequence: u16) {
        let is_near = |highest: u16| {
            highest.wrapping_sub(sequence) < SPAN || sequence.wrapping_sub(highest) < SPAN
        };
        self.latest = self.latest.filter(|(highest, _)| is_near(*highest));
    }

    pub(crate) fn clear(&mut self) {
        self.latest = None;
    }

    fn highest(&self, now: Mono) -> Option<u16> {
        self.latest.filter(|(_, at)| now - *at < LIFETIME).map(|(highest, _)| highest)
    }
}

fn position(sequence: u16) -> (usize, u64) {
    (usize::from(sequence % SPAN / 64), 1 << (sequence % 64))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_number_is_new_once_in_every_wrap_of_the_counter() {
        let (mut window, now) = (DuplicateWindow::default(), Mono(1));
        for count in (0..200_000_u32).step_by(7) {
            let [low, high, ..] = count.to_le_bytes();
            let newest = u16::from_le_bytes([low, high]);
            for sequence in [newest, newest.wrapping_sub(3)] {
                assert!(!window.contains(now, sequence), "{count}");
                window.insert(now, sequence);
                assert!(window.contains(now, sequence) && window.contains(now, newest));
            }
        }
    }

    #[test]
    fn a_distant_number_or_a_long_silence_clears_the_window() {
        let (mut window, now) = (DuplicateWindow::default(), Mono(1));
        window.insert(now, 9);
        window.keep_in_step(100);
        assert!(window.contains(now, 9) && !window.contains(now + LIFETIME, 9));
        window.keep_in_step(9000);
        assert!(!window.contains(now, 9));
    }
}
