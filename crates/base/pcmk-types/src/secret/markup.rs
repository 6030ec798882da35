//! Finds XML attributes in bytes that may be a log, a binary message, or a fragment of either.

use std::ops::Range;

use super::{is_name_byte, name_before, span_while};

/// The attributes of one XML tag, or of a fragment of one.
#[derive(Debug, Default)]
pub(super) struct Tag<'a> {
    /// The element's name. `None` if the text begins within the tag, or if it is not XML.
    pub(super) name: Option<&'a [u8]>,
    /// The name of each attribute, with the byte range of its value.
    pub(super) attributes: Vec<(&'a str, Range<usize>)>,
}

impl Tag<'_> {
    pub(super) fn is(&self, name: &str) -> bool {
        self.name == Some(name.as_bytes())
    }

    pub(super) fn value(&self, names: &[&str]) -> Option<Range<usize>> {
        self.attributes.iter().find(|(name, _)| names.contains(name)).map(|(_, at)| at.clone())
    }
}

/// Groups each `name="value"` in the text by its enclosing tag. A value without a closing quote
/// ends at the next `<`, newline or NUL, so that a truncated secret is still found.
pub(super) fn tags(text: &[u8]) -> Vec<Tag<'_>> {
    let (mut found, mut tag, mut at) = (Vec::new(), Tag::default(), 0);
    while let Some(byte) = text.get(at) {
        match (byte, text.get(at + 1)) {
            (b'=', Some(quote @ (b'"' | b'\''))) => {
                let value =
                    span_while(text, at + 2, |byte| ![*quote, b'<', b'\n', 0].contains(&byte));
                tag.attributes.push((name_before(text, at), value.clone()));
                at = value.end - usize::from(text.get(value.end) != Some(quote));
            }
            (b'<' | b'>', _) => {
                let name = (*byte == b'<').then(|| &text[span_while(text, at + 1, is_name_byte)]);
                let ended = std::mem::replace(&mut tag, Tag { name, attributes: Vec::new() });
                found.extend(Some(ended).filter(|ended| !ended.attributes.is_empty()));
            }
            _ => {}
        }
        at += 1;
    }
    found.push(tag);
    found
}
