//! XPath 1.0.
//!
//! Variables, namespaces and the `namespace` axis are not supported, because no known client uses
//! them; the error names the feature. The most common query, a step with `[@id='...']`, uses the ID
//! index if the document has one.
//!
//! An expression may come from an unprivileged client, so its length and nesting are limited, and
//! each evaluation has a budget of steps.

mod ast;
mod axes;
mod compare;
mod eval;
mod evaluation;
mod functions;
mod lex;
mod number;
mod order;
mod parse;
mod pattern;
mod raw_value;
mod steps;

use crate::document::{Attr, Document, NodeRef};

use ast::Expr;
pub use evaluation::Evaluation;
pub use pattern::{Pattern, PatternState};

/// The default budget of one evaluation. It is about a second of work, or a hundred times what a
/// search through 10 MB needs.
pub const DEFAULT_STEP_BUDGET: u64 = 20_000_000;

/// A parsed expression, which can be evaluated any number of times.
#[derive(Debug, Clone)]
pub struct XPath {
    expr: Expr,
}

/// A member of a result node set.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum XPathNode<'a> {
    /// The document node, which `/` selects.
    Document,
    /// An element, text or comment.
    Node(NodeRef<'a>),
    /// An attribute and the element that has it.
    Attr(NodeRef<'a>, Attr<'a>),
}

/// The result of an expression.
#[derive(Debug, Clone, PartialEq)]
pub enum Value<'a> {
    /// Distinct nodes and attributes, in document order.
    Nodes(Vec<XPathNode<'a>>),
    Bool(bool),
    /// May be NaN.
    Number(f64),
    Text(String),
}

/// Why an expression could not be parsed or evaluated.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum XPathError {
    /// The expression is invalid or unsupported. `column` counts characters from 1.
    #[error("character {column}: {reason}")]
    Syntax { column: usize, reason: String },
    #[error("the expression is longer than the limit of {limit} bytes")]
    TooLong { limit: usize },
    /// Parentheses, predicates and function arguments count as levels.
    #[error("the expression is nested deeper than the limit of {limit} levels")]
    TooDeep { limit: usize },
    #[error(transparent)]
    Type(TypeError),
    /// The budget of steps is exhausted.
    #[error("the expression takes too many steps on this document")]
    TooCostly,
}

/// A boolean, number or string was found where a node set is required.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TypeError {
    #[error("a predicate or path step requires a node set")]
    FilterNeedsNodeSet,
    #[error("expected a node set, found another type of value")]
    ExpectedNodeSet,
    #[error("the expression does not select nodes")]
    ResultIsNotNodeSet,
}

impl XPathError {
    /// Whether a limit was exceeded. The expression may be valid then, so the caller must not treat
    /// it as one that matches nothing.
    pub fn is_limit(&self) -> bool {
        matches!(self, Self::TooLong { .. } | Self::TooDeep { .. } | Self::TooCostly)
    }
}

impl XPath {
    /// Parses an expression.
    ///
    /// # Errors
    /// [`XPathError::Syntax`], which includes unsupported features, [`XPathError::TooLong`] and
    /// [`XPathError::TooDeep`].
    pub fn parse(text: &str) -> Result<Self, XPathError> {
        Ok(Self { expr: parse::parse(text)? })
    }

    /// Whether the syntax alone shows that the expression selects only elements.
    pub fn selects_only_elements(&self) -> bool {
        self.expr.union_operands().into_iter().all(Expr::ends_in_elements)
    }

    /// Evaluates the expression on the whole document, with [`DEFAULT_STEP_BUDGET`].
    ///
    /// # Errors
    /// [`XPathError::Type`] and [`XPathError::TooCostly`].
    pub fn evaluate<'a>(&self, doc: &'a Document) -> Result<Value<'a>, XPathError> {
        Evaluation::new(doc, DEFAULT_STEP_BUDGET).value(self)
    }

    /// The nodes and attributes that the expression selects.
    ///
    /// # Errors
    /// As [`XPath::evaluate`], and if the result is not a node set.
    ///
    /// ```
    /// use ha_xml::{Document, xpath::XPath};
    /// let doc = Document::parse(b"<r><p id='a' x='1'/><p id='b'/></r>").unwrap();
    /// let found = XPath::parse("//p[@id='b' or @x]").unwrap().select(&doc).unwrap();
    /// assert_eq!(found.len(), 2);
    /// ```
    pub fn select<'a>(&self, doc: &'a Document) -> Result<Vec<XPathNode<'a>>, XPathError> {
        match self.evaluate(doc)? {
            Value::Nodes(found) => Ok(found),
            _ => Err(XPathError::Type(TypeError::ResultIsNotNodeSet)),
        }
    }

    /// The elements among the selected nodes.
    ///
    /// # Errors
    /// As [`XPath::select`].
    pub fn elements<'a>(&self, doc: &'a Document) -> Result<Vec<NodeRef<'a>>, XPathError> {
        let elements = self.select(doc)?.into_iter().filter_map(|found| match found {
            XPathNode::Node(node) if node.is_element() => Some(node),
            XPathNode::Document | XPathNode::Node(_) | XPathNode::Attr(..) => None,
        });
        Ok(elements.collect())
    }
}

impl XPathNode<'_> {
    /// The node's text or the attribute's value. It is empty for the document node.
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
