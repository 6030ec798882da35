//! Why a file was refused, and what was repaired in one that was read.

use std::fmt;

use crate::ParseError;

/// Why a file cannot be read as XML.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReadError {
    /// The content is larger than the limit, before or after decompression.
    TooLarge {
        /// The limit in bytes.
        limit: usize,
    },
    /// The compressed stream is damaged or truncated.
    Damaged {
        /// The compression format, such as `gzip`.
        format: &'static str,
        /// The decompressor's message.
        cause: String,
    },
    /// The content is compressed in this format, which is not supported.
    UnsupportedCompression(&'static str),
    /// The text has a mistake that cannot be repaired safely.
    Malformed(ParseError),
}

impl fmt::Display for ReadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TooLarge { limit } => {
                write!(f, "the document is larger than the limit of {limit} bytes")
            }
            Self::Damaged { format, cause } => {
                write!(f, "the {format} data is damaged or truncated ({cause})")
            }
            Self::UnsupportedCompression(format) => {
                write!(f, "{format} compression is not supported; decompress the file first")
            }
            Self::Malformed(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for ReadError {}

impl From<ParseError> for ReadError {
    fn from(error: ParseError) -> Self {
        Self::Malformed(error)
    }
}

/// A mistake that was repaired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Repair {
    /// The line of its first occurrence, from 1.
    pub line: u32,
    /// What was wrong.
    pub kind: RepairKind,
}

/// The mistakes that are repaired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RepairKind {
    /// Bytes that are not UTF-8 were read as ISO-8859-1. This is the only repair
    /// that involves a guess, and libxml2 makes the same one.
    GuessedEncoding,
    /// The XML declaration is not at the very start.
    MisplacedDeclaration,
    /// A document type declaration.
    DocumentType,
    /// `--` inside a comment.
    DashesInComment,
    /// `&`, `<` or `]]>` that should have been escaped.
    UnescapedCharacter,
    /// A control or invisible character outside attribute values.
    InvisibleCharacter,
    /// A missing space, a repeated attribute or a mistyped `/>` in a start tag.
    StartTag,
    /// A missing end tag that has only one possible place.
    MissingEndTag,
    /// Text without elements after the root element.
    TrailingText,
}

impl fmt::Display for Repair {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = match self.kind {
            RepairKind::GuessedEncoding => {
                "bytes that are not UTF-8 were read as ISO-8859-1; save the file as UTF-8"
            }
            RepairKind::MisplacedDeclaration => "the XML declaration is not at the very start",
            RepairKind::DocumentType => "the DOCTYPE was ignored",
            RepairKind::DashesInComment => "\"--\" in a comment was read as \"- -\"",
            RepairKind::UnescapedCharacter => "an unescaped &, < or > was read as text",
            RepairKind::InvisibleCharacter => "an invisible character was read as a space",
            RepairKind::StartTag => "a mistyped start tag was corrected",
            RepairKind::MissingEndTag => "a missing end tag was added",
            RepairKind::TrailingText => "text after the root element was ignored",
        };
        write!(f, "line {}: {what}", self.line)
    }
}

/// Records a repair at the end of `before`, unless its kind is recorded already.
pub(crate) fn note(repairs: &mut Vec<Repair>, kind: RepairKind, before: &str) {
    if repairs.iter().all(|repair| repair.kind != kind) {
        repairs.push(Repair { line: line_after(before), kind });
    }
}

/// An error at the end of `before`.
pub(crate) fn error_after(before: &str, what: String) -> ParseError {
    let last_line = before.rsplit('\n').next().unwrap_or_default();
    let column = u32::try_from(last_line.chars().count() + 1).unwrap_or(u32::MAX);
    ParseError { line: line_after(before), column, what }
}

/// The number of the line on which `before` ends.
pub(crate) fn line_after(before: &str) -> u32 {
    u32::try_from(before.matches('\n').count() + 1).unwrap_or(u32::MAX)
}
