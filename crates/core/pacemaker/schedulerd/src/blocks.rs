//! [SCHEDD-13] Builds a bzip2 stream from blocks, and reuses those of the previous input.
//!
//! Upstream's tools read only the first stream of a file, so the blocks must share one. A stream has
//! a header of four bytes, blocks of any number of bits, an end marker and a checksum.

use std::collections::BTreeMap;
use std::sync::Arc;

use ha_xml::digest::{Hex, md5_hex};

use crate::compression::compressed;

const HEADER: &[u8; 4] = b"BZh5";
const END_MARKER: [u8; 6] = [0x17, 0x72, 0x45, 0x38, 0x50, 0x90];
const MIN_CHUNK_BYTES: usize = 64_000;
/// This fits into one block, even if the run-length encoding enlarges it.
const MAX_CHUNK_BYTES: usize = 300_000;

/// The blocks of one file, by the digest of their text. They affect only speed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Blocks(BTreeMap<Hex, Arc<Block>>);

#[derive(Debug, PartialEq, Eq)]
struct Block {
    bytes: Vec<u8>,
    bits: usize,
    checksum: u32,
}

impl Blocks {
    /// Returns the stream for a text, and keeps its blocks in place of the earlier ones.
    pub(crate) fn compress(&mut self, mut text: &[u8]) -> Vec<u8> {
        let earlier = std::mem::take(&mut self.0);
        let (mut stream, mut checksum) = (BitWriter::default(), 0_u32);
        stream.push(HEADER, 32);
        while !text.is_empty() {
            let (chunk, rest) = text.split_at(chunk_len(text));
            let digest = md5_hex(chunk);
            let block = earlier.get(&digest).cloned().unwrap_or_else(|| Block::of(chunk).into());
            stream.push(&block.bytes, block.bits);
            checksum = checksum.rotate_left(1) ^ block.checksum;
            self.0.insert(digest, block);
            text = rest;
        }
        stream.push(&END_MARKER, 48);
        stream.push(&checksum.to_be_bytes(), 32);
        stream.bytes
    }
}

/// The content chooses where a chunk ends, so that an insertion leaves the later chunks unchanged.
fn chunk_len(text: &[u8]) -> usize {
    let mut hash = 0_u64;
    let limit = text.len().min(MAX_CHUNK_BYTES);
    let is_end = |at: &usize| {
        hash = (hash << 1).wrapping_add(u64::from(text[*at]).wrapping_mul(0x9E37_79B9_7F4A_7C15));
        hash >> 50 == 1
    };
    (MIN_CHUNK_BYTES..limit).find(is_end).unwrap_or(limit)
}

impl Block {
    fn of(chunk: &[u8]) -> Self {
        let bytes = compressed(chunk).split_off(HEADER.len());
        // The checksum follows the block's marker, and is also that of a stream with one block.
        let checksum = [bytes[6], bytes[7], bytes[8], bytes[9]];
        let tail = u128::from_be_bytes(*bytes.last_chunk().expect("the markers are longer"));
        let trailer = [&END_MARKER[..], &checksum].concat();
        let padding = (0..8).find(|bits| (tail >> bits).to_be_bytes().ends_with(&trailer));
        let bits = (bytes.len() - trailer.len()) * 8 - padding.expect("the stream has one block");
        Self { bytes, bits, checksum: u32::from_be_bytes(checksum) }
    }
}

#[derive(Default)]
struct BitWriter {
    bytes: Vec<u8>,
    bits: usize,
}

impl BitWriter {
    /// Appends the first `bits` bits of `source`.
    fn push(&mut self, source: &[u8], bits: usize) {
        let (start, shift) = (self.bits / 8, self.bits % 8);
        self.bytes.resize(start + source.len() + 1, 0);
        for (at, byte) in (start..).zip(source) {
            let [high, low] = (u16::from(*byte) << (8 - shift)).to_be_bytes();
            self.bytes[at] |= high;
            self.bytes[at + 1] = low;
        }
        self.bits += bits;
        self.bytes[self.bits / 8] &= !(0xff >> (self.bits % 8));
        self.bytes.truncate(self.bits.div_ceil(8));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_insertion_needs_few_new_blocks_and_the_file_is_one_stream() {
        let lines = (0..60_000).map(|n| format!("<lrm_rsc_op id='r{n}' call-id='{}'/>\n", n % 77));
        let mut text = lines.collect::<String>() + &"aaaabbbb".repeat(90_000);
        let mut blocks = Blocks::default();
        blocks.compress(text.as_bytes());
        let earlier = blocks.clone();
        text.insert_str(100_000, "<new/>");
        let file = blocks.compress(text.as_bytes());
        let is_new = |it: &&Arc<Block>| !earlier.0.values().any(|old| Arc::ptr_eq(old, it));
        let new = blocks.0.values().filter(is_new).count();
        assert!(blocks.0.len() >= 10 && new <= 2, "{new} of {}", blocks.0.len());
        let read = messaging::cluster::decompress(&file, text.len(), text.len());
        assert!(read.is_ok_and(|it| it == text.as_bytes()));
    }
}
