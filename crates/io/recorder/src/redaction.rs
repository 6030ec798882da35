//! Detects CIB secrets in compressed payloads, where they cannot be masked in place.

use std::io::Read;

/// Masks secret parameter values. The function recognizes the names of private parameters.
pub(crate) type Masker = pcmk_types::secret::Masker<fn(&str) -> bool>;

/// The beginning of a bzip2 stream's first block, which follows `BZh` and a digit.
const BZIP2_BLOCK: &[u8] = b"1AY&SY";
const BZIP2_HEADER_LEN: usize = 4;
const DECOMPRESSED_MAX: u64 = 16 << 20;

/// Whether `body` contains a bzip2 stream that holds a secret or cannot be read to its end.
pub(super) fn may_hide_secret(masker: &mut Masker, body: &[u8]) -> bool {
    let is_start = |it: &[u8]| it.starts_with(b"BZh") && it.ends_with(BZIP2_BLOCK);
    let Some(start) = body.windows(BZIP2_HEADER_LEN + BZIP2_BLOCK.len()).position(is_start) else {
        return false;
    };
    let mut text = Vec::new();
    let decoder = bzip2::bufread::BzDecoder::new(&body[start..]);
    let read = decoder.take(DECOMPRESSED_MAX).read_to_end(&mut text);
    !read.is_ok_and(|len| (len as u64) < DECOMPRESSED_MAX) || masker.overwrite(&mut text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_compressed_text_is_searched() {
        let body = |text: &str| {
            let mut body = b"header".to_vec();
            let mut encoder =
                bzip2::bufread::BzEncoder::new(text.as_bytes(), bzip2::Compression::fast());
            encoder.read_to_end(&mut body).unwrap();
            [body, b"tail".to_vec()].concat()
        };
        let hides = |body: &[u8]| may_hide_secret(&mut Masker::new(|_| false), body);
        let harmless = body("<nvpair name='ip' value='x'/>");
        assert!(hides(&body("<nvpair name='passwd' value='x'/>")) && !hides(&harmless));
        assert!(hides(&harmless[..30]) && !hides(b"BZh9"));
    }
}
