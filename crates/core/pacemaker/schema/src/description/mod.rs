//! The one description of all versions, and what it says of a single one.
//!
//! `cib.schema` holds the language; its head explains the notation.
//! [`language`] gives the definitions that stand in one version: without
//! guards, without parameters, with each type spelled out.

mod lexer;
mod parser;
mod resolve;

use std::collections::BTreeMap;
use std::fmt;

use crate::Version;
use crate::datatype::Datatype;

const TEXT: &str = include_str!("cib.schema");

/// The definitions of one version, by name; `cib` is where a document begins.
pub(crate) type Language = BTreeMap<String, Pattern>;

/// A pattern of one version.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Pattern {
    Empty,
    /// Any attributes, elements and text.
    Anything,
    /// Another definition.
    Ref(String),
    Attribute(String, Values),
    Element(String, Box<Pattern>),
    /// In this order.
    Sequence(Vec<Pattern>),
    /// In any order, mixed.
    Interleave(Vec<Pattern>),
    Choice(Vec<Pattern>),
    Optional(Box<Pattern>),
    Any(Box<Pattern>),
    AtLeastOne(Box<Pattern>),
}

/// What an attribute may hold.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Values {
    Text,
    /// One of these words, or something of these types.
    OneOf(Vec<String>, Vec<Datatype>),
    /// Any text but these words.
    Not(Vec<String>),
}

/// The description cannot be understood. Only whoever changes it sees this.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Mistake {
    line: usize,
    what: String,
}

impl Mistake {
    fn new(line: usize, what: impl Into<String>) -> Self {
        Self { line, what: what.into() }
    }
}

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cib.schema:{}: {}", self.line, self.what)
    }
}

/// The language of a version.
///
/// # Panics
/// The description is wrong; a test reads it for every version.
pub(crate) fn language(version: Version) -> Language {
    try_language(TEXT, version).unwrap_or_else(|mistake| panic!("{mistake}"))
}

fn try_language(text: &str, version: Version) -> Result<Language, Mistake> {
    resolve::resolve(&parser::parse(text)?, version)
}

#[cfg(test)]
mod tests;
