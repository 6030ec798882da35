//! Decodes the source as UTF-8, unless a byte order mark or the XML declaration names another
//! encoding [XML-4].

use std::borrow::Cow;

use crate::error::ParseError;

/// The text of a source, without its byte order mark.
///
/// # Errors
/// If the encoding is not UTF-8, US-ASCII, ISO-8859-1 or UTF-16, or the bytes are invalid in it.
pub(super) fn decode(source: &[u8]) -> Result<Cow<'_, str>, ParseError> {
    match source {
        [0xfe, 0xff, rest @ ..] => return utf16(rest, u16::from_be_bytes),
        [0xff, 0xfe, rest @ ..] => return utf16(rest, u16::from_le_bytes),
        _ => {}
    }
    let source = source.strip_prefix(b"\xef\xbb\xbf").unwrap_or(source);
    let declared = declared(source).map(str::to_ascii_uppercase);
    match declared.as_deref() {
        None | Some("UTF-8" | "UTF8" | "US-ASCII" | "ASCII") => utf8(source),
        Some("ISO-8859-1" | "ISO-LATIN-1" | "ISO LATIN 1" | "LATIN1") => {
            Ok(source.iter().map(|&b| char::from(b)).collect::<String>().into())
        }
        Some(other) => {
            let truncated: String = other.chars().take(40).collect();
            Err(error_at(source, 0, format!("encoding {truncated:?} is not supported; use UTF-8")))
        }
    }
}

/// The encoding that an XML declaration at the start of the source names.
fn declared(source: &[u8]) -> Option<&str> {
    let rest = source.strip_prefix(b"<?xml")?;
    let end = rest.windows(2).take(300).position(|two| two == b"?>")?;
    let text = std::str::from_utf8(&rest[..end]).ok()?;
    let value = text.split_once("encoding")?.1.trim_start().strip_prefix('=')?.trim_start();
    let quote = value.chars().next().filter(|c| matches!(c, '"' | '\''))?;
    value[1..].split_once(quote).map(|(name, _)| name)
}

fn utf8(source: &[u8]) -> Result<Cow<'_, str>, ParseError> {
    std::str::from_utf8(source).map(Cow::Borrowed).map_err(|error| {
        let at = error.valid_up_to();
        error_at(source, at, format!("byte 0x{:02X} is not UTF-8", source[at]))
    })
}

fn utf16(source: &[u8], unit: fn([u8; 2]) -> u16) -> Result<Cow<'_, str>, ParseError> {
    let (pairs, rest) = source.as_chunks::<2>();
    let text: Result<String, _> =
        char::decode_utf16(pairs.iter().map(|pair| unit(*pair))).collect();
    match text {
        Ok(text) if rest.is_empty() => Ok(text.into()),
        _ => Err(error_at(b"", 0, "invalid UTF-16 after a UTF-16 byte order mark".to_owned())),
    }
}

fn error_at(source: &[u8], at: usize, reason: String) -> ParseError {
    let valid = std::str::from_utf8(&source[..at]).unwrap_or("");
    super::to_parse_error(valid, super::OffsetError::new(at, reason))
}
