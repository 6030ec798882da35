//! The index arithmetic of libqb's ring buffer, as pure functions.
//!
//! The ring buffer is an array of 32-bit words. A chunk consists of a word with the payload's
//! length in bytes, a word with its state (libqb's chunk magic), and the payload, rounded up to
//! whole words. A chunk may wrap around the end of the array.

/// The state of a chunk that may be read (`QB_RB_CHUNK_MAGIC`).
pub(crate) const COMMITTED: u32 = 0xA1A1_A1A1;
/// The state of a chunk that is being written (`QB_RB_CHUNK_MAGIC_ALLOC`).
pub(crate) const ALLOCATED: u32 = 0xA110_CED0;
/// The state of a chunk that has been read (`QB_RB_CHUNK_MAGIC_DEAD`).
pub(crate) const CONSUMED: u32 = 0xD0D0_D0D0;
/// The number of bytes that must be free in addition to the payload.
pub(crate) const MARGIN: u64 = 12;
const HEADER_WORDS: u64 = 2;
const WORD: u64 = 4;

/// The position of a valid, committed chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Chunk {
    /// The index of the payload's first word.
    pub payload: u32,
    /// The payload's length in bytes.
    pub len: u32,
    /// The index of the next chunk's first word.
    pub next: u32,
}

/// Why a chunk cannot be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChunkError {
    /// The cursor is out of range, or the ring buffer is too small for any chunk.
    #[error("a cursor is outside the ring buffer")]
    Outside,
    #[error("a chunk has the invalid state {0:#x}")]
    NotCommitted(u32),
    /// The length exceeds the ring buffer's size or the connection's limit.
    #[error("a chunk of {0} bytes is too long")]
    TooLong(u32),
}

/// Decodes the chunk at word `at` of `ring`, allowing a payload of at most `max` bytes. On success
/// the payload fits into the ring buffer, but may wrap around its end.
pub fn decode_chunk(ring: &[u8], at: u32, max: u32) -> Result<Chunk, ChunkError> {
    let words = u32::try_from(ring.len() / 4).unwrap_or(u32::MAX);
    if at >= words {
        return Err(ChunkError::Outside);
    }
    let word = |index: u32| {
        let start = index as usize * 4;
        u32::from_ne_bytes([ring[start], ring[start + 1], ring[start + 2], ring[start + 3]])
    };
    validate(words, at, word(wrap(words, u64::from(at) + 1)), word(at), max)
}

/// Validates the two header words of the chunk at `at`, in a ring buffer of `words` words. They are
/// passed by value, so that a peer cannot change them after the check.
pub(crate) fn validate(
    words: u32,
    at: u32,
    state: u32,
    len: u32,
    max: u32,
) -> Result<Chunk, ChunkError> {
    if at >= words || u64::from(words) <= HEADER_WORDS {
        return Err(ChunkError::Outside);
    }
    if state != COMMITTED {
        return Err(ChunkError::NotCommitted(state));
    }
    if len > max || u64::from(len) + MARGIN > u64::from(words) * WORD {
        return Err(ChunkError::TooLong(len));
    }
    let payload = wrap(words, u64::from(at) + HEADER_WORDS);
    Ok(Chunk { payload, len, next: next_chunk_at(words, at, len) })
}

/// The index of the word after a chunk at `at` whose payload has `len` bytes.
pub(crate) fn next_chunk_at(words: u32, at: u32, len: u32) -> u32 {
    wrap(words, u64::from(at) + HEADER_WORDS + u64::from(len).div_ceil(WORD))
}

/// Whether a payload of `len` bytes fits between the cursors. Equal cursors mean either empty or
/// full, so the caller sets `is_full` to distinguish the two.
pub(crate) fn fits(words: u32, write: u32, read: u32, is_full: bool, len: u64) -> bool {
    let (words, write, read) = (u64::from(words), u64::from(write), u64::from(read));
    let free = match write.cmp(&read) {
        std::cmp::Ordering::Greater => read + words - write - 1,
        std::cmp::Ordering::Less => read - write - 1,
        std::cmp::Ordering::Equal if is_full => 0,
        std::cmp::Ordering::Equal => words,
    };
    free * WORD >= len + MARGIN
}

/// The size in bytes of the data file for messages of up to `max_msg_size` bytes, as libqb computes
/// it.
pub(crate) fn data_size(max_msg_size: u32, page_size: usize) -> usize {
    (max_msg_size as usize + 13).next_multiple_of(page_size)
}

pub(crate) fn wrap(words: u32, index: u64) -> u32 {
    u32::try_from(index % u64::from(words)).expect("a remainder is below its divisor")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chunk_steps_over_header_and_rounded_payload() {
        assert_eq!(next_chunk_at(100, 0, 0), 2);
        assert_eq!(next_chunk_at(100, 0, 1), 3);
        assert_eq!(next_chunk_at(100, 0, 4), 3);
        assert_eq!(next_chunk_at(100, 97, 5), 1);
        assert_eq!(next_chunk_at(100, 0, u32::MAX), wrap(100, 2 + (1 << 30)));
    }

    #[test]
    fn writers_leave_a_margin() {
        assert!(fits(1024, 0, 0, false, 4096 - 12));
        assert!(!fits(1024, 0, 0, false, 4096 - 11));
        assert!(!fits(1024, 0, 0, true, 0));
        assert!(fits(1024, 10, 14, false, 0));
        assert!(!fits(1024, 10, 13, false, 0));
        assert!(fits(1024, 14, 10, true, 4 * 1019 - 12));
        assert!(!fits(1024, 14, 10, true, 4 * 1019 - 11));
    }

    #[test]
    fn a_write_never_closes_the_ring() {
        for words in [1024_u32, 4096] {
            for len in 0..words * 4 {
                if fits(words, 5, 5, false, u64::from(len)) {
                    assert_ne!(next_chunk_at(words, 5, len), 5, "{words} {len}");
                }
            }
        }
    }

    #[test]
    fn invalid_chunk_headers_are_rejected() {
        assert_eq!(validate(1024, 1024, COMMITTED, 0, 9), Err(ChunkError::Outside));
        assert_eq!(validate(2, 0, COMMITTED, 0, 9), Err(ChunkError::Outside));
        assert_eq!(validate(1024, 0, CONSUMED, 0, 9), Err(ChunkError::NotCommitted(CONSUMED)));
        assert_eq!(validate(1024, 0, COMMITTED, 10, 9), Err(ChunkError::TooLong(10)));
        assert_eq!(validate(1024, 0, COMMITTED, 4085, 9999), Err(ChunkError::TooLong(4085)));
        let last = Chunk { payload: 1, len: 4084, next: 1022 };
        assert_eq!(validate(1024, 1023, COMMITTED, 4084, 9999), Ok(last));
    }

    #[test]
    fn rings_hold_one_longest_message_in_whole_pages() {
        assert_eq!(data_size(12328, 4096), 16384);
        assert_eq!(data_size(4083, 4096), 4096);
        assert_eq!(data_size(4084, 4096), 8192);
    }
}
