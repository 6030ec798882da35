//! The intermediate values of an evaluation.

use super::{TypeError, XPathError};
use crate::document::NodeId;

/// A member of a node set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Item {
    Document,
    Node(NodeId),
    /// An element's attribute, by its index.
    Attr(NodeId, u16),
}

/// Distinct items in document order.
#[derive(Debug, Clone, Default)]
pub(super) struct NodeSet {
    pub(super) items: Vec<Item>,
    /// Whether it is known that no item is a descendant of another.
    pub(super) flat: bool,
}

/// An intermediate value. Unlike [`super::Value`], it does not borrow the document.
#[derive(Debug, Clone)]
pub(super) enum RawValue {
    Nodes(NodeSet),
    Bool(bool),
    Number(f64),
    Text(String),
}

pub(super) fn into_node_set(val: RawValue) -> Result<NodeSet, XPathError> {
    match val {
        RawValue::Nodes(set) => Ok(set),
        RawValue::Bool(_) | RawValue::Number(_) | RawValue::Text(_) => {
            Err(XPathError::Type(TypeError::ExpectedNodeSet))
        }
    }
}

pub(super) fn as_bool(val: &RawValue) -> bool {
    match val {
        RawValue::Bool(b) => *b,
        RawValue::Number(number) => *number != 0.0 && !number.is_nan(),
        RawValue::Text(text) => !text.is_empty(),
        RawValue::Nodes(set) => !set.items.is_empty(),
    }
}
