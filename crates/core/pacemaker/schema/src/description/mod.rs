//! Reads `cib.schema`, which describes all schema versions. Its header explains the notation.
//!
//! [`definitions`] resolves the description for one version: it applies the version guards,
//! instantiates parameterized definitions and expands named types.

mod lexer;
mod parser;
mod resolve;

use std::collections::BTreeMap;

use crate::Version;
use crate::datatype::Datatype;

const CIB_SCHEMA: &str = include_str!("cib.schema");

/// The definitions of one schema version, by name. `cib` is the start pattern.
pub(crate) type Definitions = BTreeMap<String, Pattern>;

/// A RELAX NG pattern of one schema version.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Pattern {
    Empty,
    /// Any attributes, elements and text.
    Anything,
    /// A reference to another definition.
    Ref(String),
    Attribute(String, ValueSet),
    Element(String, Box<Pattern>),
    /// The parts in this order.
    Sequence(Vec<Pattern>),
    /// The parts in any order.
    Interleave(Vec<Pattern>),
    Choice(Vec<Pattern>),
    Optional(Box<Pattern>),
    ZeroOrMore(Box<Pattern>),
    OneOrMore(Box<Pattern>),
}

/// The values that an attribute may have.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ValueSet {
    Text,
    /// One of these literals, or a value of one of these datatypes.
    OneOf(Vec<String>, Vec<Datatype>),
    /// Any text except these literals.
    Not(Vec<String>),
}

/// An error in `cib.schema`. The file is compiled in, so only a developer who edits it sees this.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cib.schema:{line}: {reason}")]
pub(crate) struct DescriptionError {
    line: usize,
    reason: String,
}

impl DescriptionError {
    fn new(line: usize, reason: impl Into<String>) -> Self {
        Self { line, reason: reason.into() }
    }
}

/// The definitions of a schema version.
///
/// # Panics
/// If `cib.schema` has an error. A test resolves it for every version.
pub(crate) fn definitions(version: Version) -> Definitions {
    try_definitions(CIB_SCHEMA, version).unwrap_or_else(|error| panic!("{error}"))
}

fn try_definitions(text: &str, version: Version) -> Result<Definitions, DescriptionError> {
    resolve::resolve(&parser::parse(text)?, version)
}

#[cfg(test)]
mod tests;
