//! The strict parser. It tries [`fast_path`] first, and otherwise makes one pass over quick-xml's
//! events.
//!
//! It rejects whatever libxml2 rejects, and also DOCTYPEs and all entities except the five
//! predefined ones. No reference expands beyond its own length.

mod attr_pages;
mod attrs;
mod builder;
mod encoding;
mod fast_path;
mod refs;
mod seen_attrs;

use std::string::FromUtf8Error;

use quick_xml::Reader;
use quick_xml::events::Event;
use triomphe::Arc;

use crate::chars::{first_bad_char, is_blank};
use crate::document::Document;
use crate::error::ParseError;
use builder::Builder;

const MAX_SOURCE_BYTES: usize = 1 << 30;

/// How the parser treats character data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum TextMode {
    /// Drop it, as Pacemaker does for files. CDATA sections are kept.
    #[default]
    Drop,
    /// Keep it, except for the white space between elements that libxml2's `XML_PARSE_NOBLANKS`
    /// removes. Pacemaker does this for messages and strings.
    Keep,
}

/// The parser's limits and its treatment of text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ParseOptions {
    pub text: TextMode,
    /// The size limit of the source. Values above 1 GiB count as 1 GiB.
    pub max_bytes: usize,
    /// The nesting limit of elements.
    pub max_depth: u32,
    /// The limit on attributes per element. Values above 1024 count as 1024.
    pub max_attributes: usize,
}

impl Default for ParseOptions {
    /// 256 MiB, 256 levels as in libxml2, 1024 attributes, and no character data.
    fn default() -> Self {
        let max_attributes = crate::document::MAX_ATTRIBUTES;
        Self {
            text: TextMode::Drop,
            max_bytes: 256 << 20,
            max_depth: crate::document::DEFAULT_MAX_DEPTH,
            max_attributes,
        }
    }
}

impl ParseOptions {
    /// The defaults, with character data kept.
    pub fn keeping_text() -> Self {
        Self { text: TextMode::Keep, ..Self::default() }
    }
}

/// A parse error at a byte offset, before its line and column are computed.
#[derive(Debug)]
struct OffsetError {
    at: usize,
    reason: String,
}

impl OffsetError {
    fn new(at: usize, reason: impl Into<String>) -> Self {
        Self { at, reason: reason.into() }
    }
}

impl Document {
    /// Parses a document and drops its character data, as Pacemaker does for files.
    ///
    /// # Errors
    /// If the source is not well-formed or exceeds a default limit.
    ///
    /// ```
    /// use ha_xml::Document;
    /// let doc = Document::parse(b"<cib epoch='1'>\n <status/>\n</cib>").unwrap();
    /// assert_eq!(doc.root().attr("epoch"), Some("1"));
    /// let error = Document::parse(b"<cib>\n <status>\n</cib>").unwrap_err();
    /// assert_eq!((error.line, error.column), (3, 1));
    /// ```
    pub fn parse(source: &[u8]) -> Result<Self, ParseError> {
        Self::parse_with(source, ParseOptions::default())
    }

    /// Parses a document with the given options.
    ///
    /// # Errors
    /// If the source is not well-formed or exceeds a limit.
    pub fn parse_with(source: &[u8], options: ParseOptions) -> Result<Self, ParseError> {
        let limit = options.max_bytes.min(MAX_SOURCE_BYTES);
        if source.len() > limit {
            let reason =
                format!("the document has {} bytes, more than the {limit} allowed", source.len());
            return Err(ParseError { line: 1, column: 1, reason });
        }
        let source = Arc::new(encoding::decode(source)?.into_owned());
        let general = || read(&source, options).map_err(|error| to_parse_error(&source, error));
        fast_path::read(&source, options).map_or_else(general, Ok)
    }

    /// Reads XML in the form that Pacemaker writes, and keeps its buffer instead of a copy.
    ///
    /// # Errors
    /// Returns any other source unchanged, for [`Document::parse_with`] to read or reject.
    pub fn adopt(source: Vec<u8>, options: ParseOptions) -> Result<Self, Vec<u8>> {
        if source.len() > options.max_bytes.min(MAX_SOURCE_BYTES) {
            return Err(source);
        }
        let source = Arc::new(String::from_utf8(source).map_err(FromUtf8Error::into_bytes)?);
        fast_path::read(&source, options).ok_or_else(|| Arc::unwrap_or_clone(source).into_bytes())
    }
}

fn to_parse_error(source: &str, error: OffsetError) -> ParseError {
    let mut at = error.at.min(source.len());
    while !source.is_char_boundary(at) {
        at -= 1;
    }
    let before = &source[..at];
    let start = before.rfind('\n').map_or(0, |newline| newline + 1);
    let number = |n: usize| u32::try_from(n).unwrap_or(u32::MAX);
    ParseError {
        line: number(before.bytes().filter(|&b| b == b'\n').count() + 1),
        column: number(before[start..].chars().count() + 1),
        reason: error.reason,
    }
}

/// The general parser.
fn read(source: &Arc<String>, options: ParseOptions) -> Result<Document, OffsetError> {
    if let Some((at, c)) = first_bad_char(source) {
        let reason = format!("character U+{:04X} is not allowed in XML", u32::from(c));
        return Err(OffsetError::new(at, reason));
    }
    // quick-xml would skip it without counting its bytes, so that every offset would be wrong.
    if source.starts_with('\u{feff}') {
        return Err(OffsetError::new(0, "a second byte order mark is not allowed; remove it"));
    }
    let mut reader = Reader::from_str(source);
    reader.config_mut().check_comments = true;
    let mut builder = Builder::new(source, options);
    let mut first = true;
    loop {
        let at = position(reader.buffer_position());
        let event = match reader.read_event() {
            Ok(event) => event,
            Err(error) => return Err(tokenizer_error(&error, &reader, source)),
        };
        let end = position(reader.buffer_position());
        let is_cdata = matches!(event, Event::CData(_));
        match event {
            Event::Start(tag) => start_tag(&mut builder, &tag, tag.name().as_ref().len(), at, end)?,
            Event::Empty(tag) => {
                start_tag(&mut builder, &tag, tag.name().as_ref().len(), at, end)?;
                builder.end();
            }
            Event::End(_) => builder.close()?,
            Event::Text(text) if builder.is_outside() => check_outside_root(&text, at)?,
            Event::Text(text) => builder.text(&text, at)?,
            Event::GeneralRef(name) => builder.reference(&name, at)?,
            Event::CData(data) => builder.cdata(&data, at)?,
            Event::Comment(text) => builder.comment(&text)?,
            Event::Decl(_) if first => {}
            Event::Decl(_) => {
                return Err(OffsetError::new(at, "the XML declaration must be at the very start"));
            }
            Event::PI(_) => builder.flush_text()?,
            Event::DocType(_) => {
                return Err(OffsetError::new(
                    at,
                    "a document type is not accepted; remove the <!DOCTYPE ...>",
                ));
            }
            Event::Eof => return builder.finish(source, at),
        }
        first = false;
        builder.set_after_cdata(is_cdata);
    }
}

/// Handles a start tag, given without its brackets. `at` and `end` are its offsets in the
/// source.
fn start_tag(
    builder: &mut Builder<'_>,
    tag: &str,
    name_len: usize,
    at: usize,
    end: usize,
) -> Result<(), OffsetError> {
    let (_, node) = builder.begin_tag(&tag[..name_len], at)?;
    attrs::read(builder, &tag[name_len..], at + 1 + name_len)?;
    builder.finish_tag(node, at, end)
}

fn position(at: u64) -> usize {
    usize::try_from(at).expect("within a source in memory")
}

fn check_outside_root(text: &str, at: usize) -> Result<(), OffsetError> {
    if is_blank(text) {
        return Ok(());
    }
    let blank = text.len() - text.trim_start().len();
    Err(OffsetError::new(at + blank, "text outside of the root element"))
}

/// Converts an error of quick-xml.
fn tokenizer_error(error: &quick_xml::Error, reader: &Reader<&[u8]>, source: &str) -> OffsetError {
    let at = position(reader.error_position());
    let reason = match error {
        quick_xml::Error::IllFormed(quick_xml::errors::IllFormedError::UnclosedReference) => {
            "unescaped &; write &amp;".to_owned()
        }
        // The error itself names only a category.
        error => std::error::Error::source(error).unwrap_or(error).to_string(),
    };
    OffsetError::new(at.min(source.len()), reason)
}

#[cfg(test)]
mod tests;
