//! Decodes a file into text. A byte order mark or the zero bytes of UTF-16 and
//! UTF-32 decide first, because editors convert files without changing the
//! declaration. The declaration decides next, and UTF-8 is the default.

use std::borrow::Cow;

use crate::ParseError;
use encoding_rs::{DecoderResult, Encoding, UTF_8, UTF_16BE, UTF_16LE};

use crate::file::error::{Repair, RepairKind, error_after, record_repair};

pub(crate) const UTF8_BOM: &[u8] = b"\xef\xbb\xbf";

/// How many leading bytes are searched for the XML declaration.
const DECLARATION_SEARCH_BYTES: usize = 4096;

/// Names of ISO-8859-1. `encoding_rs` follows browsers, which read it as windows-1252.
const LATIN1: [&str; 4] = ["ISO-8859-1", "ISO-LATIN-1", "ISO LATIN 1", "LATIN1"];

/// The text of a file, without its byte order mark.
pub(crate) fn decode<'a>(
    bytes: &'a [u8],
    repairs: &mut Vec<Repair>,
) -> Result<Cow<'a, str>, ParseError> {
    match bytes {
        [0xff, 0xfe, 0, 0, rest @ ..] => utf32(rest, u32::from_le_bytes),
        [0, 0, 0xfe, 0xff, rest @ ..] => utf32(rest, u32::from_be_bytes),
        [0xff, 0xfe, rest @ ..] => decode_as(UTF_16LE, rest),
        [0xfe, 0xff, rest @ ..] => decode_as(UTF_16BE, rest),
        [0xef, 0xbb, 0xbf, rest @ ..] => Ok(utf8_or_latin1(rest, repairs)),
        [1..=255, 0, 0, 0, ..] => utf32(bytes, u32::from_le_bytes),
        [0, 0, 0, 1..=255, ..] => utf32(bytes, u32::from_be_bytes),
        [1..=255, 0, 1..=255, 0, ..] => decode_as(UTF_16LE, bytes),
        [0, 1..=255, 0, 1..=255, ..] => decode_as(UTF_16BE, bytes),
        _ => decode_as_declared(bytes, repairs),
    }
}

fn decode_as_declared<'a>(
    bytes: &'a [u8],
    repairs: &mut Vec<Repair>,
) -> Result<Cow<'a, str>, ParseError> {
    let Some(name) = declared_encoding(bytes) else { return Ok(utf8_or_latin1(bytes, repairs)) };
    if LATIN1.contains(&name.as_str()) {
        return Ok(bytes.iter().copied().map(char::from).collect());
    }
    // The declaration was readable as ASCII, so a claim of a wide encoding is wrong.
    let is_unicode = ["UTF", "UCS", "UNICODE"].iter().any(|start| name.starts_with(start));
    if is_unicode || name.ends_with("ASCII") {
        return Ok(utf8_or_latin1(bytes, repairs));
    }
    let label = match name.as_str() {
        "LATIN-9" | "LATIN9" => "ISO-8859-15",
        "LATIN-1" => "ISO-8859-1",
        other => other,
    };
    match Encoding::for_label_no_replacement(label.as_bytes()) {
        Some(encoding) => decode_as(encoding, bytes),
        None if bytes.is_ascii() => decode_as(UTF_8, bytes),
        None => {
            let reason = format!("encoding {name:?} is not supported; convert the file to UTF-8");
            Err(error_after("", reason))
        }
    }
}

/// The encoding that the XML declaration names, in upper case.
fn declared_encoding(bytes: &[u8]) -> Option<String> {
    let start = String::from_utf8_lossy(&bytes[..bytes.len().min(DECLARATION_SEARCH_BYTES)]);
    let declaration = start.split_once("<?xml ")?.1.split_once("?>")?.0;
    let value = declaration.split_once("encoding")?.1.trim_start().strip_prefix('=')?;
    let name = value.trim_start().strip_prefix(['"', '\''])?.split(['"', '\'']).next()?;
    Some(name.to_ascii_uppercase())
}

fn utf8_or_latin1<'a>(bytes: &'a [u8], repairs: &mut Vec<Repair>) -> Cow<'a, str> {
    if let Ok(text) = std::str::from_utf8(bytes) {
        return Cow::Borrowed(text);
    }
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        if !chunk.invalid().is_empty() {
            record_repair(repairs, RepairKind::GuessedEncoding, &text);
            text.extend(chunk.invalid().iter().copied().map(char::from));
        }
    }
    Cow::Owned(text)
}

fn decode_as(encoding: &'static Encoding, bytes: &[u8]) -> Result<Cow<'static, str>, ParseError> {
    let mut decoder = encoding.new_decoder_without_bom_handling();
    let max_len = decoder.max_utf8_buffer_length_without_replacement(bytes.len());
    let mut text = String::with_capacity(max_len.unwrap_or_default());
    match decoder.decode_to_string_without_replacement(bytes, &mut text, true).0 {
        DecoderResult::InputEmpty => Ok(Cow::Owned(text)),
        DecoderResult::OutputFull | DecoderResult::Malformed(..) => {
            Err(invalid(&text, encoding.name()))
        }
    }
}

fn utf32(bytes: &[u8], unit: fn([u8; 4]) -> u32) -> Result<Cow<'static, str>, ParseError> {
    let mut text = String::with_capacity(bytes.len() / 4);
    for chunk in bytes.chunks(4) {
        let decoded = <[u8; 4]>::try_from(chunk).ok().map(unit).and_then(char::from_u32);
        let Some(c) = decoded else { return Err(invalid(&text, "UTF-32")) };
        text.push(c);
    }
    Ok(Cow::Owned(text))
}

fn invalid(before: &str, encoding: &str) -> ParseError {
    error_after(before, format!("the bytes are not valid {encoding}; save the file as UTF-8"))
}
