//! One line per event, and a hash over all of them.
//!
//! The hash also covers data that has no line, such as the bytes that processes send. So two runs
//! with equal hashes behaved identically.

use std::collections::VecDeque;
use std::fmt::{self, Write};
use std::hash::Hasher;

/// How much of a trace is kept as text; the hash always covers all of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TraceRetention {
    /// No lines, for runs that need only the hash.
    Hash,
    /// This many of the last lines.
    Tail(usize),
    All,
}

#[derive(Debug)]
pub struct Trace {
    hash: u64,
    keep: TraceRetention,
    lines: VecDeque<String>,
    buffer: String,
    count: u64,
}

impl Trace {
    pub fn new(keep: TraceRetention) -> Self {
        let (lines, buffer) = (VecDeque::new(), String::new());
        Self { hash: 0xcbf2_9ce4_8422_2325, keep, lines, buffer, count: 0 }
    }

    /// Appends a line.
    pub(crate) fn line(&mut self, text: fmt::Arguments<'_>) {
        self.hash_text(text);
        self.keep_line(text);
    }

    /// Hashes a text that gets no line.
    pub(crate) fn hash_text(&mut self, text: fmt::Arguments<'_>) {
        self.buffer.clear();
        // Writing to a string cannot fail.
        let _ = self.buffer.write_fmt(text);
        self.hash = fold(self.hash, self.buffer.as_bytes());
    }

    /// Appends a line whose content the caller has hashed.
    pub(crate) fn keep_line(&mut self, text: fmt::Arguments<'_>) {
        self.count += 1;
        match self.keep {
            TraceRetention::Hash => return,
            TraceRetention::All => {}
            TraceRetention::Tail(max_lines) => {
                if self.lines.len() >= max_lines {
                    self.lines.pop_front();
                }
            }
        }
        self.lines.push_back(text.to_string());
    }

    /// Hashes bytes that get no line.
    pub(crate) fn bytes(&mut self, bytes: &[u8]) {
        self.hash = fold(self.hash, bytes);
    }

    /// The hash of all lines and bytes so far.
    pub fn hash(&self) -> u64 {
        self.hash
    }

    /// The number of lines so far, including those that were not kept.
    pub fn count(&self) -> u64 {
        self.count
    }

    /// The lines that were kept.
    pub fn lines(&self) -> impl Iterator<Item = &str> {
        self.lines.iter().map(String::as_str)
    }
}

impl Hasher for Trace {
    fn write(&mut self, bytes: &[u8]) {
        self.bytes(bytes);
    }

    fn write_u32(&mut self, word: u32) {
        self.write_u64(word.into());
    }

    fn write_usize(&mut self, word: usize) {
        self.write_u64(word as u64);
    }

    fn write_u64(&mut self, word: u64) {
        self.hash = mix(self.hash, word);
    }

    fn finish(&self) -> u64 {
        self.hash
    }
}

/// A multiply-and-rotate hash over eight bytes at a time. It only has to distinguish two runs, so
/// it is not cryptographic, and it costs little compared with the formatting.
fn fold(hash: u64, bytes: &[u8]) -> u64 {
    let (words, rest) = bytes.as_chunks();
    let start = mix(hash, bytes.len() as u64);
    let hash = words.iter().fold(start, |hash, word| mix(hash, u64::from_le_bytes(*word)));
    mix(hash, rest.iter().fold(0, |word, byte| word << 8 | u64::from(*byte)))
}

fn mix(hash: u64, word: u64) -> u64 {
    (hash ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(29)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hash_of(lines: &[&str]) -> u64 {
        let mut trace = Trace::new(TraceRetention::Hash);
        for line in lines {
            trace.line(format_args!("{line}"));
        }
        trace.hash()
    }

    #[test]
    fn the_hash_depends_on_line_order_and_boundaries() {
        assert_eq!(hash_of(&["ab", "c"]), hash_of(&["ab", "c"]));
        assert_ne!(hash_of(&["ab", "c"]), hash_of(&["a", "bc"]));
        assert_ne!(hash_of(&["ab", "c"]), hash_of(&["c", "ab"]));
        assert_ne!(hash_of(&["a"]), hash_of(&["a\0"]));
    }

    #[test]
    fn a_tail_keeps_the_last_lines_and_the_same_hash() {
        let mut trace = Trace::new(TraceRetention::Tail(2));
        for line in ["one", "two", "three"] {
            trace.line(format_args!("{line}"));
        }
        assert_eq!(trace.lines().collect::<Vec<_>>(), ["two", "three"]);
        assert_eq!((trace.hash(), trace.count()), (hash_of(&["one", "two", "three"]), 3));
    }
}
