//! The state of an evaluation: the document and the budget of steps. Sorting and type conversions
//! read the document, so they are charged to the budget.

use std::borrow::Cow;
use std::cell::{Cell, OnceCell};

use super::order::DocumentOrder;
use super::raw_value::{Item, NodeSet, RawValue};
use super::{XPathError, number};
use crate::document::{Document, NodeId, NodeRef};

/// Evaluates expressions on one document. All of them share one budget of steps.
#[derive(Debug)]
pub struct Evaluation<'a> {
    pub(super) doc: &'a Document,
    budget: Cell<u64>,
    order: OnceCell<DocumentOrder>,
}

impl<'a> Evaluation<'a> {
    /// Creates an evaluation of `doc` with a budget of `steps`.
    pub fn new(doc: &'a Document, steps: u64) -> Self {
        Self { doc, budget: Cell::new(steps), order: OnceCell::new() }
    }

    pub fn steps_left(&self) -> u64 {
        self.budget.get()
    }

    /// Deducts steps from the budget, or fails with [`XPathError::TooCostly`] if too few are left.
    pub(super) fn spend(&self, steps: usize) -> Result<(), XPathError> {
        let budget = self.budget.get().checked_sub(steps as u64).ok_or(XPathError::TooCostly)?;
        self.budget.set(budget);
        Ok(())
    }

    /// Sorts a set into document order and removes duplicates.
    pub(super) fn sort(&self, set: &mut NodeSet) -> Result<(), XPathError> {
        if set.items.len() > 1 {
            let order = self.order()?;
            self.spend(set.items.len())?;
            set.items.sort_unstable_by_key(|item| order.key(*item));
            set.items.dedup();
        }
        Ok(())
    }

    fn order(&self) -> Result<&DocumentOrder, XPathError> {
        if self.order.get().is_none() {
            self.spend(self.doc.count())?;
        }
        Ok(self.order.get_or_init(|| DocumentOrder::of(self.doc)))
    }

    pub(super) fn as_number(&self, val: &RawValue) -> Result<f64, XPathError> {
        Ok(match val {
            RawValue::Number(number) => *number,
            RawValue::Bool(b) => f64::from(u8::from(*b)),
            RawValue::Text(text) => number::read(text),
            RawValue::Nodes(set) => match set.items.first() {
                Some(item) => number::read(&self.string_value(*item)?),
                None => f64::NAN,
            },
        })
    }

    pub(super) fn as_text(&self, val: RawValue) -> Result<String, XPathError> {
        Ok(match val {
            RawValue::Text(text) => text,
            RawValue::Number(number) => number::write(number),
            RawValue::Bool(b) => b.to_string(),
            RawValue::Nodes(set) => match set.items.first() {
                Some(item) => self.string_value(*item)?.into_owned(),
                None => String::new(),
            },
        })
    }

    /// XPath's string-value of an item.
    pub(super) fn string_value(&self, item: Item) -> Result<Cow<'a, str>, XPathError> {
        let text = match item {
            Item::Attr(node, at) => Cow::Borrowed(self.attr_value(node, at)),
            Item::Node(node) if !self.doc.node(node).is_element() => {
                Cow::Borrowed(self.doc.node(node).content())
            }
            Item::Node(node) => self.inner_text(self.doc.node(node))?,
            Item::Document => self.inner_text(self.doc.root())?,
        };
        self.spend(text.len() / 16)?;
        Ok(text)
    }

    fn inner_text(&self, node: NodeRef<'a>) -> Result<Cow<'a, str>, XPathError> {
        if node.first_child().is_none() {
            return Ok(Cow::Borrowed(""));
        }
        self.spend(node.descendants().count())?;
        Ok(Cow::Owned(node.text()))
    }

    pub(super) fn attr_value(&self, node: NodeId, at: u16) -> &'a str {
        self.doc.node(node).attrs().nth(usize::from(at)).map_or("", |attr| attr.value)
    }
}
