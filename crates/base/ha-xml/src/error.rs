//! The errors of parsing and editing.

/// Why and where the parser rejected a text. Lines and columns count from 1.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {line}, column {column}: {reason}")]
pub struct ParseError {
    pub line: u32,
    /// The column, counted in characters and not in bytes.
    pub column: u32,
    /// What is wrong, as a clause without a full stop.
    pub reason: String,
}

/// Why an edit was rejected. The document is unchanged.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EditError {
    #[error("{0:?} is not a valid XML name")]
    InvalidName(String),
    #[error("character U+{:04X} is not allowed in XML", u32::from(*.0))]
    InvalidCharacter(char),
    #[error("too many different element and attribute names")]
    TooManyNames,
    #[error("too many attributes for one element")]
    TooManyAttributes,
    /// A value or content has 1 GiB or more, or there are too many nodes.
    #[error("the document would become too large")]
    TooLarge,
    #[error("elements would be nested too deeply")]
    TooDeep,
    #[error("only an element can have attributes or children")]
    NotAnElement,
    /// The root cannot be moved or removed, or `before` is not a child of the parent.
    #[error("cannot move the root, or move a node into itself")]
    Misplaced,
}
