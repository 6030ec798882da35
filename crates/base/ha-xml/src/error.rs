//! What can be wrong with a text, and what an edit refuses.

use std::fmt;

/// Why a text is no document that we take: what, and where.
///
/// Lines and columns count from 1; a column is in characters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ParseError {
    /// The line.
    pub line: u32,
    /// The character within the line.
    pub column: u32,
    /// What is wrong, as a clause without a full stop.
    pub what: String,
}

impl fmt::Display for ParseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}, column {}: {}", self.line, self.column, self.what)
    }
}

impl std::error::Error for ParseError {}

/// Why a change was refused; the document is as before.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EditError {
    /// Not a name of an element or attribute.
    InvalidName(String),
    /// A value with a character that XML cannot hold.
    InvalidCharacter(char),
    /// More different names than a document may have.
    TooManyNames,
    /// More attributes than an element may have.
    TooManyAttributes,
    /// A value or content of 1 GiB or more, or too many nodes.
    TooLarge,
    /// Deeper than the limit of the document.
    TooDeep,
    /// The node is of a kind that has no attributes or children.
    NotAnElement,
    /// The root stays where it is; and nothing is moved into itself.
    Misplaced,
}

impl fmt::Display for EditError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::InvalidName(name) => write!(f, "{name:?} is not a valid XML name"),
            Self::InvalidCharacter(c) => {
                write!(f, "character U+{:04X} is not allowed in XML", u32::from(*c))
            }
            Self::TooManyNames => f.write_str("too many different element and attribute names"),
            Self::TooManyAttributes => f.write_str("too many attributes for one element"),
            Self::TooLarge => f.write_str("the document would become too large"),
            Self::TooDeep => f.write_str("elements would be nested too deeply"),
            Self::NotAnElement => f.write_str("only an element can have attributes or children"),
            Self::Misplaced => f.write_str("cannot move the root, or move a node into itself"),
        }
    }
}

impl std::error::Error for EditError {}
