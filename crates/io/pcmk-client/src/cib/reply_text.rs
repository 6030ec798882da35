//! Parses the text of the CIB manager's replies.
//!
//! The fuzz targets include this file, so it uses nothing else from its crate.

use std::ops::Range;

use ha_xml::{Document, ParseError, ParseOptions};

/// Splits a reply that holds a CIB into the parsed envelope and the CIB's position in `text`,
/// so that the CIB need not be copied out of the envelope. Returns `None` for any other reply.
pub(super) fn split(text: &[u8]) -> Option<(Document, Range<usize>)> {
    let text = str::from_utf8(text).ok()?;
    let (before, rest) = text.split_once("<cib_calldata>")?;
    let (output, after) = rest.rsplit_once("</cib_calldata>")?;
    let start = text.len() - rest.len();
    let envelope = parse([before, after].concat().as_bytes()).ok()?;
    output.ends_with("</cib>").then_some((envelope, start..start + output.len()))
}

/// Parses a part of a reply without copying it. The text before the range is overwritten with
/// spaces, which XML allows in front of the root element.
pub(super) fn parse_range(mut text: Vec<u8>, range: Range<usize>) -> Result<Document, ParseError> {
    text.truncate(range.end);
    text[..range.start].fill(b' ');
    Document::adopt(text, ParseOptions::keeping_text()).or_else(|text| parse(&text))
}

/// Parses a message. Text nodes are kept, because a tool prints what a query found.
pub(super) fn parse(text: &[u8]) -> Result<Document, ParseError> {
    Document::parse_with(text, ParseOptions::keeping_text())
}
