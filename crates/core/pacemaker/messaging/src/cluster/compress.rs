//! bzip2 compression of whole payloads, for cluster messages and local IPC.

use bzip2::{Action, Compression, Decompress, Status};

/// A cluster message is compressed if its payload, including the NUL, has at least this many bytes.
pub const COMPRESS_FROM: usize = 128 * 1024;

/// The largest accepted payload in bytes, including its NUL. A limit is needed because a few
/// hundred compressed bytes can expand to gigabytes.
pub const TEXT_MAX: usize = 128 << 20;

/// bzip2's block size, in units of 100,000 bytes.
const BLOCK_SIZE: u32 = 4;
/// Controls when libbzip2 switches to its slower fallback sort. It does not affect the output.
const WORK_FACTOR: u32 = 20;
/// Output buffers grow by this many bytes at a time, so that memory use follows the actual data.
const GROWTH_STEP: usize = 64 * 1024;

/// Why a payload could not be decompressed. All sizes are in bytes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CompressError {
    #[error("the announced size of {announced} bytes exceeds the limit of {max}")]
    TooLong { announced: usize, max: usize },
    #[error("the compressed data is corrupt")]
    Corrupt,
    #[error("the data does not decompress to the announced {announced} bytes")]
    WrongLength { announced: usize },
}

/// Compresses `text`. The output is identical to libbzip2's with upstream's settings [MSG-5].
pub fn compress(text: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(text.len() / 4 + GROWTH_STEP);
    let mut stream = bzip2::Compress::new(Compression::new(BLOCK_SIZE), WORK_FACTOR);
    let mut consumed = 0;
    loop {
        let before = stream.total_in();
        let status = stream.compress_vec(&text[consumed..], &mut out, Action::Finish);
        consumed += usize::try_from(stream.total_in() - before).unwrap_or(usize::MAX);
        match status {
            Ok(Status::StreamEnd) => return out,
            Ok(_) => out.reserve(GROWTH_STEP),
            Err(error) => unreachable!("bzip2 refuses to finish a stream: {error}"),
        }
    }
}

/// Decompresses a payload that the sender has announced as `announced` bytes long. Data after the
/// end of the stream is ignored.
///
/// # Errors
/// `announced` exceeds `max`, or the stream is corrupt, incomplete or of another length.
pub fn decompress(bytes: &[u8], announced: usize, max: usize) -> Result<Vec<u8>, CompressError> {
    if announced > max {
        return Err(CompressError::TooLong { announced, max });
    }
    let mut stream = Decompress::new(false);
    let mut out = Vec::new();
    let mut consumed = 0;
    loop {
        // Leave room for one extra byte, to detect a stream that is longer than announced.
        let chunk_len = (announced + 1 - out.len()).min(GROWTH_STEP);
        out.reserve_exact(chunk_len);
        let (before, len_before) = (stream.total_in(), out.len());
        let mut chunk = vec![0; chunk_len];
        let produced_before = stream.total_out();
        let status = stream.decompress(&bytes[consumed..], &mut chunk);
        let status = status.map_err(|_| CompressError::Corrupt)?;
        consumed += usize::try_from(stream.total_in() - before).unwrap_or(usize::MAX);
        let produced = usize::try_from(stream.total_out() - produced_before).unwrap_or(usize::MAX);
        out.extend_from_slice(&chunk[..produced.min(chunk_len)]);
        let is_too_long = out.len() > announced;
        match status {
            Status::StreamEnd if out.len() == announced => return Ok(out),
            Status::StreamEnd => return Err(CompressError::WrongLength { announced }),
            _ if is_too_long => return Err(CompressError::WrongLength { announced }),
            _ if consumed == bytes.len() && out.len() == len_before => {
                return Err(CompressError::Corrupt);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text() -> Vec<u8> {
        (0..200_000u32).flat_map(|i| (i % 977).to_string().into_bytes()).collect()
    }

    #[test]
    fn compression_round_trips() {
        for text in [text(), b"x".to_vec(), vec![b'a'; 3 << 20]] {
            let compressed = compress(&text);
            assert_eq!(&compressed[..4], b"BZh4");
            assert_eq!(decompress(&compressed, text.len(), TEXT_MAX).as_deref(), Ok(&text[..]));
        }
    }

    #[test]
    fn the_output_matches_libbzip2() {
        let pair = |i: u32| format!("<nvpair id=\"opt-{i}\" value=\"{}\"/>", i % 97);
        let text: String = (0..6000).map(pair).collect();
        assert!(compress(text.as_bytes()) == include_bytes!("../../testdata/packed.bz2"));
    }

    #[test]
    fn lies_about_the_length_are_refused() {
        let text = text();
        let compressed = compress(&text);
        for announced in [text.len() - 1, text.len() + 1, 0] {
            let wrong = Err(CompressError::WrongLength { announced });
            assert_eq!(decompress(&compressed, announced, TEXT_MAX), wrong);
        }
        let too_long = CompressError::TooLong { announced: 11, max: 10 };
        assert_eq!(decompress(&compressed, 11, 10), Err(too_long));
    }

    #[test]
    fn damage_and_bombs_are_refused() {
        let compressed = compress(&text());
        for len in [0, 1, 4, 10, compressed.len() / 2, compressed.len() - 1] {
            assert!(decompress(&compressed[..len], 580_000, TEXT_MAX).is_err(), "{len}");
        }
        let mut flipped = compressed.clone();
        flipped[compressed.len() / 2] ^= 0x10;
        assert!(decompress(&flipped, text().len(), TEXT_MAX).is_err());
        // 8 MiB compressed into a few hundred bytes, and announced as much less.
        let bomb = compress(&vec![0; 8 << 20]);
        assert!(bomb.len() < 1000);
        assert!(decompress(&bomb, 1000, TEXT_MAX).is_err());
    }
}
