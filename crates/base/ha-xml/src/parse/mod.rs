//! From text to tree, in one pass over quick-xml's events unless [`simple`] can read the text.
//!
//! What libxml2 refuses is refused; document types and any entity but the five
//! of XML as well. Nothing is ever expanded beyond its own length.

mod attrs;
mod builder;
mod encoding;
mod refs;
mod runs;
mod simple;

use std::string::FromUtf8Error;

use quick_xml::Reader;
use quick_xml::events::Event;
use triomphe::Arc;

use crate::chars::{first_bad_char, is_blank};
use crate::document::Document;
use crate::error::ParseError;
use builder::Builder;

const MOST_BYTES: usize = 1 << 30;

/// What is done with character data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum TextMode {
    /// None is kept, as Pacemaker reads files; CDATA sections stay.
    #[default]
    Drop,
    /// It is kept, but for blanks between elements by libxml2's rule
    /// (`XML_PARSE_NOBLANKS`), as Pacemaker reads messages and strings.
    Keep,
}

/// Bounds of what is taken, and how.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ParseOptions {
    /// What is done with character data.
    pub text: TextMode,
    /// The longest source in bytes; at most 1 GiB.
    pub max_bytes: usize,
    /// How deep elements may be nested.
    pub max_depth: u32,
    /// How many attributes an element may have; at most 1024.
    pub max_attributes: usize,
}

impl Default for ParseOptions {
    /// 256 MiB, libxml2's 256 levels, 1024 attributes; no character data.
    fn default() -> Self {
        let max_attributes = crate::document::MOST_ATTRIBUTES;
        Self {
            text: TextMode::Drop,
            max_bytes: 256 << 20,
            max_depth: crate::document::DEPTH,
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

/// Something wrong at an offset of the source.
#[derive(Debug)]
struct Fault {
    at: usize,
    what: String,
}

impl Fault {
    fn new(at: usize, what: impl Into<String>) -> Self {
        Self { at, what: what.into() }
    }
}

impl Document {
    /// Reads a document as Pacemaker reads its files: without character data.
    ///
    /// # Errors
    /// With line, column and what is wrong.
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

    /// Reads a document with options.
    ///
    /// # Errors
    /// With line, column and what is wrong.
    pub fn parse_with(source: &[u8], options: ParseOptions) -> Result<Self, ParseError> {
        let most = options.max_bytes.min(MOST_BYTES);
        if source.len() > most {
            let what =
                format!("the document has {} bytes, more than the {most} allowed", source.len());
            return Err(ParseError { line: 1, column: 1, what });
        }
        let source = Arc::new(encoding::decode(source)?.into_owned());
        let general = || read(&source, options).map_err(|fault| located(&source, fault));
        simple::read(&source, options).map_or_else(general, Ok)
    }

    /// Reads XML in the form that Pacemaker writes, and keeps its buffer instead of a copy.
    ///
    /// # Errors
    /// Returns any other source unchanged, for [`Document::parse_with`] to read or reject.
    pub fn adopt(source: Vec<u8>, options: ParseOptions) -> Result<Self, Vec<u8>> {
        if source.len() > options.max_bytes.min(MOST_BYTES) {
            return Err(source);
        }
        let source = Arc::new(String::from_utf8(source).map_err(FromUtf8Error::into_bytes)?);
        simple::read(&source, options).ok_or_else(|| Arc::unwrap_or_clone(source).into_bytes())
    }
}

fn located(source: &str, fault: Fault) -> ParseError {
    let mut at = fault.at.min(source.len());
    while !source.is_char_boundary(at) {
        at -= 1;
    }
    let before = &source[..at];
    let start = before.rfind('\n').map_or(0, |newline| newline + 1);
    let number = |n: usize| u32::try_from(n).unwrap_or(u32::MAX);
    ParseError {
        line: number(before.bytes().filter(|&b| b == b'\n').count() + 1),
        column: number(before[start..].chars().count() + 1),
        what: fault.what,
    }
}

/// The event loop.
fn read(source: &Arc<String>, options: ParseOptions) -> Result<Document, Fault> {
    if let Some((at, c)) = first_bad_char(source) {
        let what = format!("character U+{:04X} is not allowed in XML", u32::from(c));
        return Err(Fault::new(at, what));
    }
    let mut reader = Reader::from_str(source);
    reader.config_mut().check_comments = true;
    let mut builder = Builder::new(source, options);
    let mut first = true;
    loop {
        let at = position(reader.buffer_position());
        let event = match reader.read_event() {
            Ok(event) => event,
            Err(error) => return Err(unreadable(&error, &reader, source)),
        };
        let end = position(reader.buffer_position());
        let is_cdata = matches!(event, Event::CData(_));
        match event {
            Event::Start(tag) => builder.start(&tag, tag.name().as_ref().len(), at, end)?,
            Event::Empty(tag) => {
                builder.start(&tag, tag.name().as_ref().len(), at, end)?;
                builder.end();
            }
            Event::End(_) => builder.close()?,
            Event::Text(text) if builder.is_outside() => outside(&text, at)?,
            Event::Text(text) => builder.text(&text, at)?,
            Event::GeneralRef(name) => builder.reference(&name, at)?,
            Event::CData(data) => builder.cdata(&data, at)?,
            Event::Comment(text) => builder.comment(&text)?,
            Event::Decl(_) if first => {}
            Event::Decl(_) => {
                return Err(Fault::new(at, "the XML declaration must be at the very start"));
            }
            Event::PI(_) => builder.flush_text()?,
            Event::DocType(_) => {
                return Err(Fault::new(
                    at,
                    "a document type is not accepted; remove the <!DOCTYPE ...>",
                ));
            }
            Event::Eof => return builder.finish(source, at),
        }
        first = false;
        builder.follows_cdata(is_cdata);
    }
}

fn position(at: u64) -> usize {
    usize::try_from(at).expect("within a source in memory")
}

fn outside(text: &str, at: usize) -> Result<(), Fault> {
    if is_blank(text) {
        return Ok(());
    }
    let blank = text.len() - text.trim_start().len();
    Err(Fault::new(at + blank, "text outside of the root element"))
}

/// A fault of markup that the tokenizer found.
fn unreadable(error: &quick_xml::Error, reader: &Reader<&[u8]>, source: &str) -> Fault {
    let at = position(reader.error_position());
    let what = match error {
        quick_xml::Error::IllFormed(quick_xml::errors::IllFormedError::UnclosedReference) => {
            "unescaped &; write &amp;".to_owned()
        }
        error => {
            let text = error.to_string();
            text.strip_prefix("ill-formed document: ")
                .or_else(|| text.strip_prefix("syntax error: "))
                .unwrap_or(&text)
                .to_owned()
        }
    };
    Fault::new(at.min(source.len()), what)
}

#[cfg(test)]
mod tests;
