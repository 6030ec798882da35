//! libqb's ring buffer over mapped files, for one writer and one reader.
//!
//! Each side keeps its own cursor (libqb's `write_pt` or `read_pt`) in private memory, and only
//! publishes a copy. It reads each of the peer's words once and validates it. The stores are in the
//! order on which libqb relies: a chunk's state and the cursor are written before the semaphore is
//! posted.

use std::sync::Arc;
use std::sync::atomic::{AtomicI32, AtomicU32, Ordering};

use crate::chunk::{self, ALLOCATED, COMMITTED, CONSUMED, ChunkError};
use crate::memory::MappedRegion;
use crate::semaphore::{self, Semaphore};

/// The size of the header file that libqb's server creates.
pub(crate) const HEADER_FILE_SIZE: usize = 8252;
/// The size to which libqb's client truncates a header file that needs no flow control word.
pub(crate) const HEADER_FILE_MIN: usize = 8248;

// Offsets in the header file, which holds libqb's `qb_ringbuffer_shared_s`.
const WRITE_PT: usize = 0;
const READ_PT: usize = 4;
const WORD_SIZE: usize = 8;
const HEADER_PATH: usize = 12;
const DATA_PATH: usize = 4108;
const PATH_SIZE: usize = 4096;
const REF_COUNT: usize = 8204;
const SEMAPHORE: usize = 8208;
const FLOW_CONTROL: usize = 8240;

/// The peer has corrupted a ring buffer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum RingError {
    #[error("the ring buffer's files were truncated")]
    Truncated,
    #[error("read cursor {cursor} is outside the ring buffer of {words} words")]
    ReadCursorOutside { cursor: u32, words: u32 },
    #[error("the ring buffer's semaphore overflowed")]
    SemaphoreOverflow,
    #[error(transparent)]
    Chunk(#[from] ChunkError),
}

/// A ring buffer, whose header file and data file are mapped in one region.
#[derive(Clone)]
pub(crate) struct Ring {
    region: Arc<MappedRegion>,
    header: usize,
    data: usize,
    words: u32,
}

impl Ring {
    /// Creates a view of a ring buffer whose two files are at the offsets `header` and `data` in
    /// `region`. `data_size` is in bytes, and must be a multiple of four.
    pub(crate) fn new(
        region: Arc<MappedRegion>,
        header: usize,
        data: usize,
        data_size: usize,
    ) -> Self {
        let words = u32::try_from(data_size / 4).expect("a channel's bound fits 32 bits");
        Self { region, header, data, words }
    }

    /// Fills in a new header. Only the side that created the files does this.
    pub(crate) fn initialise(&self, header_path: &str, data_path: &str) {
        self.word(WORD_SIZE).store(self.words, Ordering::Relaxed);
        for (at, path) in [(HEADER_PATH, header_path), (DATA_PATH, data_path)] {
            self.region.write(self.header + at, &path.as_bytes()[..path.len().min(PATH_SIZE - 1)]);
        }
        self.region.u64(self.header + SEMAPHORE).store(0, Ordering::Relaxed);
        self.word(SEMAPHORE + 8).store(semaphore::SHARED, Ordering::Relaxed);
        self.ref_count().store(1, Ordering::Release);
    }

    /// The field of a header file that holds the data file's path.
    pub(crate) fn data_path(header: &[u8]) -> &[u8] {
        &header[DATA_PATH..DATA_PATH + PATH_SIZE]
    }

    /// The size of the data in words, as a header file states it.
    pub(crate) fn claimed_words(header: &[u8]) -> u32 {
        let mut word = [0; 4];
        word.copy_from_slice(&header[WORD_SIZE..WORD_SIZE + 4]);
        u32::from_ne_bytes(word)
    }

    /// The number of sides that have the ring buffer open. A client sends only while it is two.
    pub(crate) fn ref_count(&self) -> &AtomicI32 {
        self.region.i32(self.header + REF_COUNT)
    }

    /// Closes the ring buffer as libqb does, by forcing the count to zero even if the peer still
    /// has it open.
    pub(crate) fn release(&self) {
        self.ref_count().store(1, Ordering::Release);
        self.ref_count().fetch_sub(1, Ordering::AcqRel);
    }

    /// The flow control level. Only the request ring buffer has one.
    pub(crate) fn flow_control(&self) -> &AtomicI32 {
        self.region.i32(self.header + FLOW_CONTROL)
    }

    pub(crate) fn semaphore(&self) -> Semaphore<'_> {
        Semaphore::new(self.region.u64(self.header + SEMAPHORE))
    }

    /// Whether the peer has truncated one of the connection's files.
    pub(crate) fn is_truncated(&self) -> bool {
        self.region.is_truncated()
    }

    fn word(&self, at: usize) -> &AtomicU32 {
        self.region.u32(self.header + at)
    }

    fn data_word(&self, index: u32) -> &AtomicU32 {
        self.region.u32(self.data + index as usize * 4)
    }

    fn state(&self, at: u32) -> &AtomicU32 {
        self.data_word(chunk::wrap(self.words, u64::from(at) + 1))
    }

    fn bytes(&self) -> usize {
        self.words as usize * 4
    }

    /// Copies `bytes` to byte offset `at` of the data, wrapping around the end. Returns the offset
    /// after them.
    fn copy_in(&self, at: usize, bytes: &[u8]) -> usize {
        let (first, rest) = bytes.split_at(bytes.len().min(self.bytes() - at));
        self.region.write(self.data + at, first);
        self.region.write(self.data, rest);
        (at + bytes.len()) % self.bytes()
    }

    fn check_not_truncated(&self) -> Result<(), RingError> {
        if self.is_truncated() { Err(RingError::Truncated) } else { Ok(()) }
    }
}

pub(crate) struct RingWriter {
    pub(crate) ring: Ring,
    cursor: u32,
}

impl RingWriter {
    pub(crate) fn new(ring: Ring) -> Self {
        let cursor = ring.word(WRITE_PT).load(Ordering::Acquire) % ring.words;
        Self { ring, cursor }
    }

    /// Writes the concatenation of `parts` as one chunk. Returns false if there is no room.
    pub(crate) fn try_write(&mut self, parts: &[&[u8]]) -> Result<bool, RingError> {
        let ring = &self.ring;
        let len: usize = parts.iter().map(|part| part.len()).sum();
        // Acquire pairs with the reader's store, so the reader has finished with the space that is
        // about to be reused.
        let read = ring.word(READ_PT).load(Ordering::Acquire);
        if read >= ring.words {
            return Err(RingError::ReadCursorOutside { cursor: read, words: ring.words });
        }
        let is_full = read == self.cursor && ring.semaphore().value() > 0;
        if !chunk::fits(ring.words, self.cursor, read, is_full, len as u64) {
            ring.check_not_truncated()?;
            return Ok(false);
        }
        let len = u32::try_from(len).expect("what fits a ring fits 32 bits");
        let start = self.cursor;
        ring.data_word(start).store(0, Ordering::Relaxed);
        ring.state(start).store(ALLOCATED, Ordering::Release);
        let mut at = chunk::wrap(ring.words, u64::from(start) + 2) as usize * 4;
        for part in parts {
            at = ring.copy_in(at, part);
        }
        ring.data_word(start).store(len, Ordering::Relaxed);
        self.cursor = chunk::next_chunk_at(ring.words, start, len);
        ring.word(WRITE_PT).store(self.cursor, Ordering::Relaxed);
        // Release publishes the payload, its length and the cursor.
        ring.state(start).store(COMMITTED, Ordering::Release);
        if !ring.semaphore().post() {
            return Err(RingError::SemaphoreOverflow);
        }
        ring.check_not_truncated()?;
        Ok(true)
    }
}

pub(crate) struct RingReader {
    pub(crate) ring: Ring,
    cursor: u32,
}

impl RingReader {
    pub(crate) fn new(ring: Ring) -> Self {
        let cursor = ring.word(READ_PT).load(Ordering::Acquire) % ring.words;
        Self { ring, cursor }
    }

    /// Whether the semaphore indicates that a chunk is waiting.
    pub(crate) fn ready(&self) -> bool {
        self.ring.semaphore().value() > 0
    }

    /// Removes the next chunk, which may have at most `max` bytes, and returns its length. Its
    /// first bytes are copied to `message_header`, and the rest is appended to `body`. A chunk that is
    /// shorter than `message_header` fills only a part of it. Returns `None` if the ring buffer is empty.
    pub(crate) fn try_read(
        &mut self,
        max: u32,
        message_header: &mut [u8],
        body: &mut Vec<u8>,
    ) -> Result<Option<usize>, RingError> {
        let ring = &self.ring;
        if !ring.semaphore().try_wait() {
            ring.check_not_truncated()?;
            return Ok(None);
        }
        // Acquire pairs with the writer's store of `COMMITTED`.
        let state = ring.state(self.cursor).load(Ordering::Acquire);
        let len = ring.data_word(self.cursor).load(Ordering::Relaxed);
        let chunk = chunk::validate(ring.words, self.cursor, state, len, max)?;
        let len = chunk.len as usize;
        let mut at = chunk.payload as usize * 4;
        let header_len = message_header.len().min(len);
        at = self.copy_header(at, &mut message_header[..header_len]);
        self.copy_body(at, len - header_len, body);
        let ring = &self.ring;
        ring.data_word(self.cursor).store(0, Ordering::Relaxed);
        ring.state(self.cursor).store(CONSUMED, Ordering::Release);
        self.cursor = chunk.next;
        ring.word(READ_PT).store(self.cursor, Ordering::Release);
        ring.check_not_truncated()?;
        Ok(Some(len))
    }

    /// Copies a message header word by word, and returns the offset after it.
    fn copy_header(&self, at: usize, message_header: &mut [u8]) -> usize {
        let mut at = at;
        for piece in message_header.chunks_mut(4) {
            let index = u32::try_from(at / 4).expect("an offset within the ring");
            let word = self.ring.data_word(index).load(Ordering::Relaxed).to_ne_bytes();
            piece.copy_from_slice(&word[..piece.len()]);
            at = (at + piece.len()) % self.ring.bytes();
        }
        at
    }

    fn copy_body(&self, at: usize, len: usize, body: &mut Vec<u8>) {
        let first = len.min(self.ring.bytes() - at);
        body.reserve(len);
        self.ring.region.read(self.ring.data + at, first, body);
        self.ring.region.read(self.ring.data, len - first, body);
    }
}

#[cfg(test)]
mod tests;
