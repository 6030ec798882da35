//! The compression models. Each message names its model, so a receiver needs all decoders.

use std::io::{Read, Write};

use crate::MESSAGE_MAX;

/// A compression algorithm, with its ID on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Model {
    /// A zlib stream.
    Zlib = 1,
    /// A raw LZ4 block.
    Lz4 = 2,
    /// The same format as [`Model::Lz4`].
    Lz4Hc = 3,
    /// Raw LZO1X.
    Lzo2 = 4,
    /// An xz file with one block.
    Lzma = 5,
    /// A bzip2 stream.
    Bzip2 = 6,
    /// A Zstandard frame. It is never sent, because it can crash libknet.
    Zstd = 7,
}

const MODELS: [(Model, &str); 7] = [
    (Model::Zlib, "zlib"),
    (Model::Lz4, "lz4"),
    (Model::Lz4Hc, "lz4hc"),
    (Model::Lzo2, "lzo2"),
    (Model::Lzma, "lzma"),
    (Model::Bzip2, "bzip2"),
    (Model::Zstd, "zstd"),
];

/// The size of the LZMA dictionary. No match can reach further back than the longest message, so a
/// larger dictionary is never needed, whatever a header asks for.
const DICTIONARY_LEN: u32 = 1 << 16;
const XZ_HEADER_LEN: usize = 12;
const ZSTD_WINDOW_MAX: u64 = 1 << 17;

impl Model {
    /// The model with this name in corosync.conf.
    pub fn from_name(name: &str) -> Option<Self> {
        MODELS.into_iter().find(|(_, known)| *known == name).map(|(model, _)| model)
    }

    pub(crate) fn from_id(id: u8) -> Option<Self> {
        MODELS.into_iter().map(|(model, _)| model).find(|model| *model as u8 == id)
    }

    /// [KNET-3] Returns `None` if the input is damaged or expands beyond [`MESSAGE_MAX`].
    pub(crate) fn decompress(self, input: &[u8]) -> Option<Vec<u8>> {
        match self {
            Self::Zlib => read_message(flate2::bufread::ZlibDecoder::new(input)),
            Self::Lz4 | Self::Lz4Hc => {
                fill_message(|output| lz4_flex::block::decompress_into(input, output).ok())
            }
            Self::Lzo2 => fill_message(|output| lzokay::decompress::decompress(input, output).ok()),
            Self::Lzma => {
                // Skip the block header, which could request a dictionary of up to 4 GiB.
                let block_header_len = (usize::from(*input.get(XZ_HEADER_LEN)?) + 1) * 4;
                let block = input.get(XZ_HEADER_LEN + block_header_len..)?;
                read_message(lzma_rust2::Lzma2Reader::new(block, DICTIONARY_LEN, None))
            }
            Self::Bzip2 => {
                // Override the stream's block size with the smallest, which holds any message and
                // takes a ninth of the memory of the largest.
                let rest = input.strip_prefix(b"BZh")?.get(1..)?;
                read_message(bzip2::bufread::BzDecoder::new(b"BZh1".chain(rest)))
            }
            Self::Zstd => {
                use ruzstd::decoding::StreamingDecoder;
                read_message(
                    StreamingDecoder::new_with_max_window_size(input, ZSTD_WINDOW_MAX).ok()?,
                )
            }
        }
    }
}

fn read_message(decoder: impl Read) -> Option<Vec<u8>> {
    let mut message = Vec::new();
    decoder.take(MESSAGE_MAX as u64 + 1).read_to_end(&mut message).ok()?;
    (message.len() <= MESSAGE_MAX).then_some(message)
}

fn fill_message(decode: impl FnOnce(&mut [u8]) -> Option<usize>) -> Option<Vec<u8>> {
    let mut buffer = vec![0; MESSAGE_MAX];
    let len = decode(&mut buffer)?;
    buffer.get(..len).map(<[u8]>::to_vec)
}

/// How the local node compresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Compression {
    pub model: Model,
    /// The compression level, from 1 to 9, for zlib and lzma. Other values select the default. The
    /// other models ignore it.
    pub level: i32,
    /// Only longer messages are compressed.
    pub threshold: usize,
}

impl Compression {
    /// Returns `None` if the message is to be sent as it is.
    pub(crate) fn compress(self, message: &[u8]) -> Option<Vec<u8>> {
        if message.len() <= self.threshold {
            return None;
        }
        let level = u32::try_from(self.level).ok().filter(|level| (1..=9).contains(level));
        let level = level.unwrap_or(6);
        let compressed = match self.model {
            Model::Zlib => {
                let level = flate2::Compression::new(level);
                read_message(flate2::bufread::ZlibEncoder::new(message, level))
            }
            Model::Lz4 | Model::Lz4Hc => Some(lz4_flex::block::compress(message)),
            Model::Lzo2 => lzokay::compress::compress(message).ok(),
            Model::Lzma => xz(message, level),
            Model::Bzip2 => {
                read_message(bzip2::bufread::BzEncoder::new(message, bzip2::Compression::fast()))
            }
            Model::Zstd => None,
        };
        compressed.filter(|compressed| compressed.len() < message.len())
    }
}

fn xz(message: &[u8], level: u32) -> Option<Vec<u8>> {
    let mut options = lzma_rust2::XzOptions::with_preset(level);
    options.lzma_options.dict_size = DICTIONARY_LEN;
    options.set_check_sum_type(lzma_rust2::CheckType::None);
    let mut writer = lzma_rust2::XzWriter::new(Vec::new(), options).ok()?;
    writer.write_all(message).ok()?;
    writer.finish().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compress(model: Model, message: &[u8]) -> Vec<u8> {
        let fastest = ruzstd::encoding::CompressionLevel::Fastest;
        match model {
            Model::Zstd => ruzstd::encoding::compress_to_vec(message, fastest),
            _ => Compression { model, level: 1, threshold: 100 }.compress(message).unwrap(),
        }
    }

    fn text(len: usize) -> Vec<u8> {
        (0..).flat_map(|n: u32| format!("<op id='{}'/>", n % 97).into_bytes()).take(len).collect()
    }

    #[test]
    fn decompression_accepts_the_longest_message_and_rejects_longer_ones() {
        for (model, name) in MODELS {
            let longest = text(MESSAGE_MAX);
            assert_eq!(model.decompress(&compress(model, &longest)), Some(longest), "{name}");
            assert_eq!(model.decompress(&compress(model, &text(MESSAGE_MAX + 1))), None, "{name}");
            assert_eq!(model.decompress(&compress(model, &vec![0; 1 << 20])), None, "{name}");
        }
    }

    /// libknet before 1.31 decoded LZO without checking bounds.
    #[test]
    fn damaged_input_never_panics_or_exceeds_the_limit() {
        let mut rng = sansio::Rng::new(1);
        for (model, _) in MODELS {
            let good = compress(model, &text(3000));
            for round in 0..300 {
                let mut bad = good.clone();
                let at = usize::try_from(rng.below(bad.len() as u64)).unwrap();
                bad[at] = rng.next_u64().to_le_bytes()[0];
                bad.truncate(if round % 3 == 0 { at } else { bad.len() });
                assert!(model.decompress(&bad).is_none_or(|message| message.len() <= MESSAGE_MAX));
            }
        }
    }

    #[test]
    fn zstd_and_short_or_random_messages_are_sent_uncompressed() {
        let with = |model| Compression { model, level: 0, threshold: 100 };
        let mut rng = sansio::Rng::new(1);
        let random: Vec<u8> = (0..100).flat_map(|_| rng.next_u64().to_le_bytes()).collect();
        assert_eq!(with(Model::Zstd).compress(&text(3000)), None);
        assert_eq!(with(Model::Zlib).compress(&[0; 100]), None);
        assert_eq!(with(Model::Zlib).compress(&random), None);
    }
}
