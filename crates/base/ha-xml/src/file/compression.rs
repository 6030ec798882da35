//! Decompression. The format is recognized by content, so that pipes work too.

use std::borrow::Cow;
use std::io::Read;

use crate::file::ReadError;

/// The memory limit of the xz decoder, in KiB. `xz -9` needs 65 MiB.
const XZ_MEMORY_KB: u32 = 256 << 10;

/// The decompressed content, of at most `limit` bytes.
pub(crate) fn decompress(content: &[u8], limit: usize) -> Result<Cow<'_, [u8]>, ReadError> {
    if content.len() > limit {
        return Err(ReadError::TooLarge { limit });
    }
    let (format, decoder): (_, Box<dyn Read + '_>) = match content {
        [0x1f, 0x8b, ..] => ("gzip", Box::new(flate2::bufread::MultiGzDecoder::new(content))),
        [b'B', b'Z', b'h', ..] => ("bzip2", Box::new(bzip2::bufread::MultiBzDecoder::new(content))),
        [0xfd, b'7', b'z', b'X', b'Z', 0, ..] => {
            ("xz", Box::new(lzma_rust2::XzReader::new_mem_limit(content, true, XZ_MEMORY_KB)))
        }
        [0x28, 0xb5, 0x2f, 0xfd, ..] => return Err(ReadError::UnsupportedCompression("zstd")),
        [b'P', b'K', 3, 4, ..] => return Err(ReadError::UnsupportedCompression("zip")),
        _ => return Ok(Cow::Borrowed(content)),
    };
    let mut bytes = Vec::new();
    let read = decoder.take((limit as u64).saturating_add(1)).read_to_end(&mut bytes);
    read.map_err(|cause| ReadError::Damaged { format, cause: cause.to_string() })?;
    if bytes.len() > limit {
        return Err(ReadError::TooLarge { limit });
    }
    Ok(Cow::Owned(bytes))
}
