//! What an expression comes to, in a context.

use std::borrow::Cow;
use std::cell::{Cell, OnceCell};

use super::order::Order;
use super::tree::{Expr, Op};
use super::{Found, Value, XPath, XPathError, compare, number};
use crate::document::{Document, NodeId, NodeRef};

/// What a set of nodes holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Item {
    Document,
    Node(NodeId),
    /// The attribute of an element by its place.
    Attr(NodeId, u16),
}

/// Items in document order, each once.
#[derive(Debug, Clone, Default)]
pub(super) struct NodeSet {
    pub(super) items: Vec<Item>,
    /// Whether no item is known to lie in another.
    pub(super) flat: bool,
}

#[derive(Debug, Clone)]
pub(super) enum Val {
    Nodes(NodeSet),
    Bool(bool),
    Number(f64),
    Text(String),
}

/// Where an expression is evaluated.
#[derive(Debug, Clone, Copy)]
pub(super) struct Context {
    pub(super) item: Item,
    /// From 1; 0 for an expression on a whole document, which stands nowhere:
    /// relative paths lead to nothing there, as in libxml2.
    pub(super) position: usize,
    pub(super) size: usize,
}

/// One evaluation, or several that share a budget, on one document.
#[derive(Debug)]
pub struct Evaluation<'a> {
    pub(super) doc: &'a Document,
    left: Cell<u64>,
    order: OnceCell<Order>,
}

impl<'a> Evaluation<'a> {
    /// With so many steps to spend.
    pub fn new(doc: &'a Document, steps: u64) -> Self {
        Self { doc, left: Cell::new(steps), order: OnceCell::new() }
    }

    /// Steps that are left to spend.
    pub fn left(&self) -> u64 {
        self.left.get()
    }

    /// What the expression comes to on the whole document.
    ///
    /// # Errors
    /// [`XPathError::Type`] and [`XPathError::TooCostly`].
    pub fn value(&self, xpath: &XPath) -> Result<Value<'a>, XPathError> {
        self.value_in(xpath, Context { item: Item::Document, position: 0, size: 0 })
    }

    /// What it comes to with a node as the context.
    ///
    /// # Errors
    /// As [`Evaluation::value`].
    pub fn value_at(&self, xpath: &XPath, node: NodeId) -> Result<Value<'a>, XPathError> {
        self.value_in(xpath, Context { item: Item::Node(node), position: 1, size: 1 })
    }

    fn value_in(&self, xpath: &XPath, context: Context) -> Result<Value<'a>, XPathError> {
        Ok(match self.eval(&xpath.expr, context)? {
            Val::Nodes(set) => Value::Nodes(set.items.iter().map(|i| self.found(*i)).collect()),
            Val::Bool(b) => Value::Bool(b),
            Val::Number(n) => Value::Number(n),
            Val::Text(text) => Value::Text(text),
        })
    }

    fn found(&self, item: Item) -> Found<'a> {
        match item {
            Item::Document => Found::Document,
            Item::Node(node) => Found::Node(self.doc.node(node)),
            Item::Attr(node, at) => {
                let node = self.doc.node(node);
                Found::Attr(node, node.attrs().nth(usize::from(at)).expect("an attribute"))
            }
        }
    }

    pub(super) fn spend(&self, steps: usize) -> Result<(), XPathError> {
        let left = self.left.get().checked_sub(steps as u64).ok_or(XPathError::TooCostly)?;
        self.left.set(left);
        Ok(())
    }

    pub(super) fn order(&self) -> Result<&Order, XPathError> {
        if self.order.get().is_none() {
            self.spend(self.doc.count())?;
        }
        Ok(self.order.get_or_init(|| Order::of(self.doc)))
    }

    pub(super) fn eval(&self, expr: &Expr, context: Context) -> Result<Val, XPathError> {
        self.spend(1)?;
        match expr {
            Expr::Chain(first, rest) => self.chain(first, rest, context),
            Expr::Neg(inner) => Ok(Val::Number(-self.number(inner, context)?)),
            Expr::Literal(text) => Ok(Val::Text(text.clone())),
            Expr::Number(number) => Ok(Val::Number(*number)),
            Expr::Call(function, args) => self.call(*function, args, context),
            Expr::Path { absolute: false, .. } if context.position == 0 => {
                Ok(Val::Nodes(NodeSet::default()))
            }
            Expr::Path { absolute, steps } => {
                let start = if *absolute { Item::Document } else { context.item };
                let set = NodeSet { items: vec![start], flat: true };
                self.walk(set, steps).map(Val::Nodes)
            }
            Expr::Filter { base, predicates, steps } => {
                let base = self.eval(base, context)?;
                if predicates.is_empty() && steps.is_empty() {
                    return Ok(base);
                }
                let Val::Nodes(mut set) = base else {
                    return Err(XPathError::Type(
                        "a predicate or path step requires a node set".into(),
                    ));
                };
                set.items = self.narrowed(set.items, predicates)?;
                self.walk(set, steps).map(Val::Nodes)
            }
            Expr::AttrIs { name, value, equal } => {
                self.attr_is(context.item, name, value, *equal).map(Val::Bool)
            }
        }
    }

    fn chain(
        &self,
        first: &Expr,
        rest: &[(Op, Expr)],
        context: Context,
    ) -> Result<Val, XPathError> {
        let mut val = self.eval(first, context)?;
        // A run of unions is sorted once, which keeps a long union linear.
        for run in rest.chunk_by(|a, b| a.0 == b.0) {
            for (op, right) in run {
                val = self.binary(*op, val, right, context)?;
            }
            if let (Op::Union, Val::Nodes(set)) = (run[0].0, &mut val) {
                self.sort(set)?;
            }
        }
        Ok(val)
    }

    /// Applies one operator. The result of a union is left for the caller to sort.
    fn binary(&self, op: Op, left: Val, right: &Expr, context: Context) -> Result<Val, XPathError> {
        let numbers = |f: fn(f64, f64) -> f64| -> Result<Val, XPathError> {
            Ok(Val::Number(f(self.as_number(&left)?, self.number(right, context)?)))
        };
        match op {
            Op::Or => Ok(Val::Bool(as_bool(&left) || self.truth(right, context)?)),
            Op::And => Ok(Val::Bool(as_bool(&left) && self.truth(right, context)?)),
            Op::Eq | Op::Ne | Op::Lt | Op::Le | Op::Gt | Op::Ge => {
                let right = self.eval(right, context)?;
                compare::compare(self, op, &left, &right).map(Val::Bool)
            }
            Op::Add => numbers(|a, b| a + b),
            Op::Sub => numbers(|a, b| a - b),
            Op::Mul => numbers(|a, b| a * b),
            Op::Div => numbers(|a, b| a / b),
            Op::Mod => numbers(|a, b| a % b),
            Op::Union => {
                let mut set = only_nodes(left)?;
                set.items.extend(self.nodes(right, context)?.items);
                // Operands that overlap must not use more memory than the document justifies.
                if set.items.len() > 16 * self.doc.count() {
                    self.sort(&mut set)?;
                }
                set.flat = false;
                Ok(Val::Nodes(set))
            }
        }
    }

    pub(super) fn nodes(&self, expr: &Expr, context: Context) -> Result<NodeSet, XPathError> {
        only_nodes(self.eval(expr, context)?)
    }

    pub(super) fn truth(&self, expr: &Expr, context: Context) -> Result<bool, XPathError> {
        if let Some(name) = expr.own_attr() {
            return Ok(self.own_value(context.item, name)?.is_some());
        }
        Ok(as_bool(&self.eval(expr, context)?))
    }

    pub(super) fn number(&self, expr: &Expr, context: Context) -> Result<f64, XPathError> {
        let val = self.eval(expr, context)?;
        self.as_number(&val)
    }

    pub(super) fn text<'e>(
        &'e self,
        expr: &'e Expr,
        context: Context,
    ) -> Result<Cow<'e, str>, XPathError> {
        if let Expr::Literal(text) = expr {
            return Ok(Cow::Borrowed(text));
        }
        if let Some(name) = expr.own_attr() {
            let value = self.own_value(context.item, name)?.unwrap_or("");
            self.spend(value.len() / 16)?;
            return Ok(Cow::Borrowed(value));
        }
        let val = self.eval(expr, context)?;
        self.as_text(val).map(Cow::Owned)
    }

    pub(super) fn as_number(&self, val: &Val) -> Result<f64, XPathError> {
        Ok(match val {
            Val::Number(number) => *number,
            Val::Bool(b) => f64::from(u8::from(*b)),
            Val::Text(text) => number::read(text),
            Val::Nodes(set) => match set.items.first() {
                Some(item) => number::read(&self.string_value(*item)?),
                None => f64::NAN,
            },
        })
    }

    pub(super) fn as_text(&self, val: Val) -> Result<String, XPathError> {
        Ok(match val {
            Val::Text(text) => text,
            Val::Number(number) => number::write(number),
            Val::Bool(b) => b.to_string(),
            Val::Nodes(set) => match set.items.first() {
                Some(item) => self.string_value(*item)?.into_owned(),
                None => String::new(),
            },
        })
    }

    /// The text that an item stands for.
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

    fn attr_is(
        &self,
        item: Item,
        name: &str,
        value: &str,
        equal: bool,
    ) -> Result<bool, XPathError> {
        Ok(self.own_value(item, name)?.is_some_and(|is| (is == value) == equal))
    }

    /// The value of an attribute of the context itself.
    fn own_value(&self, item: Item, name: &str) -> Result<Option<&'a str>, XPathError> {
        let Item::Node(node) = item else { return Ok(None) };
        self.spend(1 + usize::from(self.doc.record(node).attrs_len) / 16)?;
        Ok(self.doc.node(node).attr(name))
    }
}

fn only_nodes(val: Val) -> Result<NodeSet, XPathError> {
    match val {
        Val::Nodes(set) => Ok(set),
        Val::Bool(_) | Val::Number(_) | Val::Text(_) => {
            Err(XPathError::Type("expected a node set, found another type of value".into()))
        }
    }
}

pub(super) fn as_bool(val: &Val) -> bool {
    match val {
        Val::Bool(b) => *b,
        Val::Number(number) => *number != 0.0 && !number.is_nan(),
        Val::Text(text) => !text.is_empty(),
        Val::Nodes(set) => !set.items.is_empty(),
    }
}
