//! XPath 1.0 over a document.
//!
//! The whole language but variables, namespaces and the `namespace` axis,
//! which nothing in the field uses; those are refused by name. What daemons
//! ask most, a step with `[@id='...']`, is answered from the index of ids
//! where the document has one.
//!
//! An expression may come from a client without rights: its length and nesting
//! are bounded when it is read, and each evaluation has a budget of steps.

mod axes;
mod compare;
mod eval;
mod functions;
mod lex;
mod number;
mod order;
mod parse;
mod pattern;
mod steps;
mod tree;

use std::fmt;

use crate::document::{Attr, Document, NodeRef};

pub use eval::Evaluation;
pub use pattern::{Pattern, Reached};
use tree::Expr;

/// Steps that one evaluation may take where nothing else is said: about a
/// second of work, a hundred times what a search through 10 MB needs.
pub const STEPS: u64 = 20_000_000;

/// An expression that was read, to be evaluated any number of times.
#[derive(Debug, Clone)]
pub struct XPath {
    expr: Expr,
}

/// What an expression selects: the document itself, a node, or an attribute.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Found<'a> {
    /// The document, which `/` stands for.
    Document,
    /// An element, text or comment.
    Node(NodeRef<'a>),
    /// An attribute and the element that has it.
    Attr(NodeRef<'a>, Attr<'a>),
}

/// What an expression comes to.
#[derive(Debug, Clone, PartialEq)]
pub enum Value<'a> {
    /// Nodes and attributes, each once, in document order.
    Nodes(Vec<Found<'a>>),
    /// Yes or no.
    Bool(bool),
    /// A number; not a number, too.
    Number(f64),
    /// A text.
    Text(String),
}

/// Why an expression is refused or was given up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum XPathError {
    /// It is no expression that we know: where, in characters from 1, and why.
    Syntax {
        /// The character.
        column: usize,
        /// What is wrong.
        what: String,
    },
    /// The expression is longer than the limit.
    TooLong {
        /// The limit in bytes.
        limit: usize,
    },
    /// Parentheses, predicates and arguments are nested deeper than the limit.
    TooDeep {
        /// The limit in levels.
        limit: usize,
    },
    /// Values of a kind that an operator or function does not take.
    Type(String),
    /// It took more steps than it was given.
    TooCostly,
}

impl fmt::Display for XPathError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Syntax { column, what } => write!(f, "character {column}: {what}"),
            Self::TooLong { limit } => {
                write!(f, "the expression is longer than the limit of {limit} bytes")
            }
            Self::TooDeep { limit } => {
                write!(f, "the expression is nested deeper than the limit of {limit} levels")
            }
            Self::Type(what) => f.write_str(what),
            Self::TooCostly => f.write_str("the expression takes too many steps on this document"),
        }
    }
}

impl std::error::Error for XPathError {}

impl XPathError {
    /// Whether a limit was exceeded. The expression may be valid then, so the
    /// caller must not treat it as one that matches nothing.
    pub fn is_limit(&self) -> bool {
        matches!(self, Self::TooLong { .. } | Self::TooDeep { .. } | Self::TooCostly)
    }
}

impl XPath {
    /// Reads an expression.
    ///
    /// # Errors
    /// [`XPathError::Syntax`], also for what is not supported;
    /// [`XPathError::TooLong`] and [`XPathError::TooDeep`].
    pub fn parse(text: &str) -> Result<Self, XPathError> {
        Ok(Self { expr: parse::parse(text)? })
    }

    /// Whether its form shows that it selects only elements, on any document.
    pub fn selects_only_elements(&self) -> bool {
        self.expr.union_operands().into_iter().all(Expr::ends_in_elements)
    }

    /// Evaluates it on the whole document, with [`STEPS`].
    ///
    /// # Errors
    /// [`XPathError::Type`] and [`XPathError::TooCostly`].
    pub fn evaluate<'a>(&self, doc: &'a Document) -> Result<Value<'a>, XPathError> {
        Evaluation::new(doc, STEPS).value(self)
    }

    /// The nodes and attributes that it selects.
    ///
    /// # Errors
    /// As [`XPath::evaluate`], and when it comes to something else than nodes.
    ///
    /// ```
    /// use ha_xml::{Document, xpath::XPath};
    /// let doc = Document::parse(b"<r><p id='a' x='1'/><p id='b'/></r>").unwrap();
    /// let found = XPath::parse("//p[@id='b' or @x]").unwrap().select(&doc).unwrap();
    /// assert_eq!(found.len(), 2);
    /// ```
    pub fn select<'a>(&self, doc: &'a Document) -> Result<Vec<Found<'a>>, XPathError> {
        match self.evaluate(doc)? {
            Value::Nodes(found) => Ok(found),
            _ => Err(XPathError::Type("the expression does not select nodes".to_owned())),
        }
    }

    /// The elements that it selects, without anything else.
    ///
    /// # Errors
    /// As [`XPath::select`].
    pub fn elements<'a>(&self, doc: &'a Document) -> Result<Vec<NodeRef<'a>>, XPathError> {
        let elements = self.select(doc)?.into_iter().filter_map(|found| match found {
            Found::Node(node) if node.is_element() => Some(node),
            Found::Document | Found::Node(_) | Found::Attr(..) => None,
        });
        Ok(elements.collect())
    }
}

impl Found<'_> {
    /// The text that it stands for in comparisons.
    pub fn text(&self) -> String {
        match self {
            Self::Document => String::new(),
            Self::Node(node) => node.text(),
            Self::Attr(_, attr) => attr.value.to_owned(),
        }
    }
}

#[cfg(test)]
mod tests;
