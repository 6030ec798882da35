//! bzip2 in one piece, as both the cluster's messages and local IPC use it.

use std::fmt;

use bzip2::{Action, Compression, Decompress, Status};

/// From this length on, its NUL included, a text is compressed; bytes.
pub const COMPRESS_FROM: usize = 128 * 1024;

/// The longest text that is accepted, its NUL included; bytes. A few hundred
/// bytes can announce gigabytes.
pub const TEXT_MAX: usize = 128 << 20;

/// Blocks of 400,000 bytes.
const BLOCKS: u32 = 4;
/// How soon libbzip2 turns to its slower sort; the result is the same.
const WORK: u32 = 20;
/// Output is made room for in steps, so that memory follows what is really there.
const STEP: usize = 64 * 1024;

/// Why bytes could not be taken for a compressed text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CompressError {
    /// More is announced than is accepted, in bytes.
    TooLong {
        /// What the sender announced.
        announced: usize,
        /// What is accepted.
        max: usize,
    },
    /// They are no bzip2 stream, or a damaged one.
    Damaged,
    /// The stream ends before, or goes on behind, the announced length.
    WrongLength {
        /// What the sender announced, in bytes.
        announced: usize,
    },
}

impl fmt::Display for CompressError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TooLong { announced, max } => {
                write!(f, "the announced size of {announced} bytes exceeds the limit of {max}")
            }
            Self::Damaged => f.write_str("the compressed data is corrupt"),
            Self::WrongLength { announced } => {
                write!(f, "the data does not decompress to the announced {announced} bytes")
            }
        }
    }
}

impl std::error::Error for CompressError {}

/// Compresses `text`; byte for byte what libbzip2 makes of it with the
/// reference's settings.
pub fn compress(text: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(text.len() / 4 + STEP);
    let mut stream = bzip2::Compress::new(Compression::new(BLOCKS), WORK);
    let mut done = 0;
    loop {
        let before = stream.total_in();
        let status = stream.compress_vec(&text[done..], &mut out, Action::Finish);
        done += usize::try_from(stream.total_in() - before).unwrap_or(usize::MAX);
        match status {
            Ok(Status::StreamEnd) => return out,
            Ok(_) => out.reserve(STEP),
            Err(error) => unreachable!("bzip2 refuses to finish a stream: {error}"),
        }
    }
}

/// Gives the text that was compressed, which must be `announced` bytes long.
///
/// # Errors
/// Never more than `max` bytes are announced or made; the stream must be whole
/// and end where it was announced. What lies behind it is ignored.
pub fn decompress(bytes: &[u8], announced: usize, max: usize) -> Result<Vec<u8>, CompressError> {
    if announced > max {
        return Err(CompressError::TooLong { announced, max });
    }
    let mut stream = Decompress::new(false);
    let mut out = Vec::new();
    let mut done = 0;
    loop {
        // One byte more than announced shows a stream that goes on.
        let room = (announced + 1 - out.len()).min(STEP);
        out.reserve_exact(room);
        let (before, had) = (stream.total_in(), out.len());
        let mut chunk = vec![0; room];
        let made_before = stream.total_out();
        let status = stream.decompress(&bytes[done..], &mut chunk);
        let status = status.map_err(|_| CompressError::Damaged)?;
        done += usize::try_from(stream.total_in() - before).unwrap_or(usize::MAX);
        let made = usize::try_from(stream.total_out() - made_before).unwrap_or(usize::MAX);
        out.extend_from_slice(&chunk[..made.min(room)]);
        let over = out.len() > announced;
        match status {
            Status::StreamEnd if out.len() == announced => return Ok(out),
            Status::StreamEnd => return Err(CompressError::WrongLength { announced }),
            _ if over => return Err(CompressError::WrongLength { announced }),
            _ if done == bytes.len() && out.len() == had => return Err(CompressError::Damaged),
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
    fn what_is_compressed_comes_back() {
        for text in [text(), b"x".to_vec(), vec![b'a'; 3 << 20]] {
            let packed = compress(&text);
            assert_eq!(&packed[..4], b"BZh4");
            assert_eq!(decompress(&packed, text.len(), TEXT_MAX).as_deref(), Ok(&text[..]));
        }
    }

    #[test]
    fn it_is_what_libbzip2_makes() {
        let pair = |i: u32| format!("<nvpair id=\"opt-{i}\" value=\"{}\"/>", i % 97);
        let text: String = (0..6000).map(pair).collect();
        assert!(compress(text.as_bytes()) == include_bytes!("../../testdata/packed.bz2"));
    }

    #[test]
    fn lies_about_the_length_are_refused() {
        let text = text();
        let packed = compress(&text);
        for announced in [text.len() - 1, text.len() + 1, 0] {
            let wrong = Err(CompressError::WrongLength { announced });
            assert_eq!(decompress(&packed, announced, TEXT_MAX), wrong);
        }
        let too_long = CompressError::TooLong { announced: 11, max: 10 };
        assert_eq!(decompress(&packed, 11, 10), Err(too_long));
    }

    #[test]
    fn damage_and_bombs_are_refused() {
        let packed = compress(&text());
        for len in [0, 1, 4, 10, packed.len() / 2, packed.len() - 1] {
            assert!(decompress(&packed[..len], 580_000, TEXT_MAX).is_err(), "{len}");
        }
        let mut flipped = packed.clone();
        flipped[packed.len() / 2] ^= 0x10;
        assert!(decompress(&flipped, text().len(), TEXT_MAX).is_err());
        // 8 MiB in a few hundred bytes, announced as few.
        let bomb = compress(&vec![0; 8 << 20]);
        assert!(bomb.len() < 1000);
        assert!(decompress(&bomb, 1000, TEXT_MAX).is_err());
    }
}
