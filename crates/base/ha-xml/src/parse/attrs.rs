//! Parses the attributes of a start tag.

use super::builder::{Builder, DECODED};
use super::{OffsetError, refs};
use crate::chars::is_space;
use crate::document::AttrRecord;
use crate::names::Name;
use crate::text::{TextRef, scanned_ref};

/// Byte classes. The class of a value is the bitwise OR of the classes of its bytes.
const AS_IS: u8 = 0;
const NOT_PLAIN: u8 = 1;
const DECODE: u8 = 2;
const FORBIDDEN: u8 = 4;

static CLASS: [u8; 256] = classes();

const fn classes() -> [u8; 256] {
    let mut table = [NOT_PLAIN; 256];
    let mut b = 0x20u8;
    while b < 0x7f {
        table[b as usize] = match b {
            b'<' => FORBIDDEN,
            b'&' => DECODE | NOT_PLAIN,
            b'>' | b'"' | b'\'' => NOT_PLAIN,
            _ => AS_IS,
        };
        b += 1;
    }
    table[b'\t' as usize] = DECODE;
    table[b'\n' as usize] = DECODE;
    table[b'\r' as usize] = DECODE;
    table
}

/// Parses the part of a start tag after the element's name, and pushes the attributes to the
/// builder. `at` is the offset of `tag` in the source.
pub(super) fn read(builder: &mut Builder<'_>, tag: &str, at: usize) -> Result<(), OffsetError> {
    let bytes = tag.as_bytes();
    let mut i = 0;
    loop {
        let before = i;
        while i < bytes.len() && is_space(bytes[i]) {
            i += 1;
        }
        if i == bytes.len() {
            return Ok(());
        }
        if i == before {
            return Err(OffsetError::new(at + i, "white space is missing before an attribute"));
        }
        let name_at = i;
        while i < bytes.len() && bytes[i] != b'=' && !is_space(bytes[i]) {
            i += 1;
        }
        let name = builder.name(&tag[name_at..i], at + name_at)?;
        let no_value = |i: usize| {
            let text = &tag[name_at..i];
            OffsetError::new(at + i, format!("attribute {text} has no value in quotes"))
        };
        let name_end = i;
        i = value_start(bytes, i).ok_or_else(|| no_value(name_end))?;
        if builder.seen.insert(name) {
            let text = &tag[name_at..name_end];
            return Err(OffsetError::new(at + name_at, format!("attribute {text} is repeated")));
        }
        let len = value(builder, name, &tag[i..], bytes[i - 1], at + i)?;
        i += len + 1;
    }
}

/// The offset just after `=` and the opening quote.
fn value_start(bytes: &[u8], mut i: usize) -> Option<usize> {
    let skip = |mut i: usize| {
        while i < bytes.len() && is_space(bytes[i]) {
            i += 1;
        }
        i
    };
    i = skip(i);
    if bytes.get(i) != Some(&b'=') {
        return None;
    }
    i = skip(i + 1);
    matches!(bytes.get(i), Some(b'"' | b'\'')).then_some(i + 1)
}

/// Parses a value up to its closing quote, and returns its length in the source.
pub(super) fn value(
    builder: &mut Builder<'_>,
    name: Name,
    tag: &str,
    quote: u8,
    at: usize,
) -> Result<usize, OffsetError> {
    let mut class = AS_IS;
    let mut len = 0;
    for &b in tag.as_bytes() {
        if b == quote {
            break;
        }
        class |= CLASS[usize::from(b)];
        len += 1;
    }
    if len == tag.len() {
        return Err(OffsetError::new(at, "an attribute value is not closed"));
    }
    let raw = &tag[..len];
    if class & FORBIDDEN != 0 {
        let offset = raw.find('<').unwrap_or(0);
        return Err(OffsetError::new(at + offset, "< in an attribute's value; write &lt;"));
    }
    let number = |n: usize| u32::try_from(n).expect("sources stay below 1 GiB");
    let value = if class & DECODE == 0 {
        TextRef::in_source(number(at), number(len), class == AS_IS)
    } else {
        let from = builder.decoded.len();
        refs::push_value(&mut builder.decoded, raw)
            .map_err(|(offset, error)| OffsetError::new(at + offset, error.to_string()))?;
        scanned_ref(DECODED, from, &builder.decoded[from..])
    };
    builder.attrs.push(AttrRecord::new(name, value));
    Ok(len)
}
