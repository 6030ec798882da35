//! Why a file was rejected, and what was repaired in one that was accepted.

use std::fmt;

use crate::ParseError;

/// Why a file cannot be read as XML.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// The limit applies both before and after decompression.
    #[error("the document is larger than the limit of {limit} bytes")]
    TooLarge { limit: usize },
    /// `format` is a compression format such as `gzip`, and `cause` is the decompressor's message.
    #[error("the {format} data is damaged or truncated ({cause})")]
    Damaged { format: &'static str, cause: String },
    #[error("{0} compression is not supported; decompress the file first")]
    UnsupportedCompression(&'static str),
    /// The text has an error that cannot be repaired safely.
    #[error(transparent)]
    Malformed(#[from] ParseError),
}

/// A syntax or encoding error that was repaired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Repair {
    /// The line of its first occurrence, from 1.
    pub line: u32,
    pub kind: RepairKind,
}

/// The errors that can be repaired.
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
    /// A missing end tag that has only one possible position.
    MissingEndTag,
    /// Text without elements after the root element.
    TrailingText,
}

impl fmt::Display for Repair {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reason = match self.kind {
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
        write!(f, "line {}: {reason}", self.line)
    }
}

/// Records a repair at the end of `before`, unless its kind is recorded already.
pub(crate) fn record_repair(repairs: &mut Vec<Repair>, kind: RepairKind, before: &str) {
    if repairs.iter().all(|repair| repair.kind != kind) {
        repairs.push(Repair { line: line_after(before), kind });
    }
}

/// An error at the end of `before`.
pub(crate) fn error_after(before: &str, reason: String) -> ParseError {
    let last_line = before.rsplit('\n').next().unwrap_or_default();
    let column = u32::try_from(last_line.chars().count() + 1).unwrap_or(u32::MAX);
    ParseError { line: line_after(before), column, reason }
}

/// The number of the line on which `before` ends.
pub(crate) fn line_after(before: &str) -> u32 {
    u32::try_from(before.matches('\n').count() + 1).unwrap_or(u32::MAX)
}
