//! A wait-free ring buffer from the event loop to the writer thread.
//!
//! It has one producer and one consumer. An item is a word with its length in bytes, followed by
//! its bytes padded to whole words. `head` and `tail` count words and only grow; a word's index is
//! its count modulo the size. The producer publishes an item by storing `head` (release) after
//! writing it. The consumer frees an item by storing `tail` after processing it.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

const WORD: usize = size_of::<u64>();

struct Ring {
    words: Box<[AtomicU64]>,
    head: AtomicUsize,
    tail: AtomicUsize,
}

/// The event loop's end of the ring.
pub(crate) struct Producer(Arc<Ring>);

/// The writer thread's end of the ring. An item is freed only by the next [`Consumer::pop`], so an
/// empty ring proves to the producer that all items have been processed.
pub(crate) struct Consumer {
    ring: Arc<Ring>,
    next: usize,
}

/// Creates a ring of `bytes`. Its pages are touched, and locked in memory if the limits allow it.
pub(crate) fn ring(bytes: usize) -> (Producer, Consumer) {
    let words: Box<[AtomicU64]> =
        (0..bytes.div_ceil(WORD).max(16)).map(|_| AtomicU64::new(0)).collect();
    if let Err(error) = lock_memory(&words) {
        tracing::debug!("Cannot lock the flight recorder's buffer in memory: {error}");
    }
    let ring = Arc::new(Ring { words, head: AtomicUsize::new(0), tail: AtomicUsize::new(0) });
    (Producer(ring.clone()), Consumer { ring, next: 0 })
}

/// Locks the pages of `words` in memory until the process exits.
#[allow(unsafe_code, reason = "mlock has no safe wrapper")]
fn lock_memory(words: &[AtomicU64]) -> std::io::Result<()> {
    // SAFETY: the range is a live allocation; mlock does not change its contents.
    let result = unsafe { libc::mlock(words.as_ptr().cast(), size_of_val(words)) };
    if result < 0 { Err(std::io::Error::last_os_error()) } else { Ok(()) }
}

fn words_for(bytes: usize) -> usize {
    1 + bytes.div_ceil(WORD)
}

impl Producer {
    /// Appends an item. Returns false if it does not fit.
    pub(crate) fn push(&mut self, item: &[u8]) -> bool {
        if !self.fits(item.len()) {
            return false;
        }
        let ring = &*self.0;
        let mut at = ring.head.load(Ordering::Relaxed);
        ring.store(at, item.len() as u64);
        for chunk in item.chunks(WORD) {
            at = at.wrapping_add(1);
            let mut word = [0; WORD];
            word[..chunk.len()].copy_from_slice(chunk);
            ring.store(at, u64::from_ne_bytes(word));
        }
        ring.head.store(at.wrapping_add(1), Ordering::Release);
        true
    }

    /// Whether an item of `bytes` fits now.
    pub(crate) fn fits(&self, bytes: usize) -> bool {
        words_for(bytes) <= self.free_words()
    }

    /// Whether the consumer has processed all items.
    pub(crate) fn is_empty(&self) -> bool {
        self.free_words() == self.0.words.len()
    }

    pub(crate) fn is_half_free(&self) -> bool {
        self.free_words() >= self.0.words.len() / 2
    }

    /// The longest item that can ever fit.
    pub(crate) fn max_item(&self) -> usize {
        (self.0.words.len() - 1) * WORD
    }

    fn free_words(&self) -> usize {
        let ring = &*self.0;
        let used =
            ring.head.load(Ordering::Relaxed).wrapping_sub(ring.tail.load(Ordering::Acquire));
        debug_assert!(used <= ring.words.len(), "the producer never overtakes the consumer");
        ring.words.len() - used
    }
}

impl Consumer {
    /// Frees the previous item, and copies the oldest one into `item`. Returns false if there is
    /// none.
    pub(crate) fn pop(&mut self, item: &mut Vec<u8>) -> bool {
        let ring = &*self.ring;
        let mut at = self.next;
        ring.tail.store(at, Ordering::Release);
        if at == ring.head.load(Ordering::Acquire) {
            return false;
        }
        let len = usize::try_from(ring.load(at)).unwrap_or(0);
        item.clear();
        while item.len() < len {
            at = at.wrapping_add(1);
            let word = ring.load(at).to_ne_bytes();
            item.extend_from_slice(&word[..WORD.min(len - item.len())]);
        }
        self.next = at.wrapping_add(1);
        true
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.next == self.ring.head.load(Ordering::Acquire)
    }
}

impl Ring {
    fn store(&self, at: usize, word: u64) {
        self.words[at % self.words.len()].store(word, Ordering::Relaxed);
    }

    fn load(&self, at: usize) -> u64 {
        self.words[at % self.words.len()].load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_ring_refuses_items_and_keeps_the_others_intact() {
        let (mut producer, mut consumer) = ring(128);
        let mut item = Vec::new();
        for round in 0..100_u8 {
            let len = usize::from(round) % 40;
            assert!(producer.push(&vec![round; len]));
            assert!(consumer.pop(&mut item));
            assert_eq!(item, vec![round; len]);
        }
        assert!(!consumer.pop(&mut item), "the next pop frees the last item");
        assert!(!producer.push(&[0; 200]), "longer than the ring");
        while producer.push(b"eleven byte") {}
        assert!(!producer.is_half_free());
        let mut count = 0;
        while consumer.pop(&mut item) {
            assert_eq!(item, b"eleven byte");
            count += 1;
        }
        assert_eq!(count, 16 / 3);
        assert!(consumer.is_empty());
    }

    #[test]
    fn two_threads_see_the_same_items() {
        let (mut producer, mut consumer) = ring(256);
        let reader = std::thread::spawn(move || {
            let (mut item, mut next) = (Vec::new(), 0_u32);
            while next < 20_000 {
                if consumer.pop(&mut item) {
                    assert_eq!(item, next.to_le_bytes().repeat((next % 7) as usize));
                    next += 1;
                }
            }
        });
        for n in 0..20_000_u32 {
            let item = n.to_le_bytes().repeat((n % 7) as usize);
            while !producer.push(&item) {
                std::thread::yield_now();
            }
        }
        reader.join().unwrap();
    }
}
