//! Evaluates expressions within a budget of steps.

use std::borrow::Cow;

use super::ast::{Expr, Op};
use super::evaluation::Evaluation;
use super::raw_value::{Item, NodeSet, RawValue, as_bool, into_node_set};
use super::{TypeError, Value, XPath, XPathError, XPathNode, compare};
use crate::document::NodeId;

/// XPath's context node, position and size.
#[derive(Debug, Clone, Copy)]
pub(super) struct Context {
    pub(super) item: Item,
    /// The context position, counted from 1. It is 0 at the top of an expression that is evaluated
    /// on a whole document. There is no context node then, so relative paths select nothing, as in
    /// libxml2.
    pub(super) position: usize,
    pub(super) size: usize,
}

impl<'a> Evaluation<'a> {
    /// Evaluates an expression on the whole document.
    ///
    /// # Errors
    /// [`XPathError::Type`] and [`XPathError::TooCostly`].
    pub fn value(&self, xpath: &XPath) -> Result<Value<'a>, XPathError> {
        self.value_in(xpath, Context { item: Item::Document, position: 0, size: 0 })
    }

    /// Evaluates an expression with `node` as the context node.
    ///
    /// # Errors
    /// As [`Evaluation::value`].
    pub fn value_at(&self, xpath: &XPath, node: NodeId) -> Result<Value<'a>, XPathError> {
        self.value_in(xpath, Context { item: Item::Node(node), position: 1, size: 1 })
    }

    fn value_in(&self, xpath: &XPath, context: Context) -> Result<Value<'a>, XPathError> {
        Ok(match self.eval(&xpath.expr, context)? {
            RawValue::Nodes(set) => {
                Value::Nodes(set.items.iter().map(|i| self.to_xpath_node(*i)).collect())
            }
            RawValue::Bool(b) => Value::Bool(b),
            RawValue::Number(n) => Value::Number(n),
            RawValue::Text(text) => Value::Text(text),
        })
    }

    fn to_xpath_node(&self, item: Item) -> XPathNode<'a> {
        match item {
            Item::Document => XPathNode::Document,
            Item::Node(node) => XPathNode::Node(self.doc.node(node)),
            Item::Attr(node, at) => {
                let node = self.doc.node(node);
                XPathNode::Attr(node, node.attrs().nth(usize::from(at)).expect("an attribute"))
            }
        }
    }

    pub(super) fn eval(&self, expr: &Expr, context: Context) -> Result<RawValue, XPathError> {
        self.spend(1)?;
        match expr {
            Expr::Chain(first, rest) => self.chain(first, rest, context),
            Expr::Neg(inner) => Ok(RawValue::Number(-self.number(inner, context)?)),
            Expr::Literal(text) => Ok(RawValue::Text(text.clone())),
            Expr::Number(number) => Ok(RawValue::Number(*number)),
            Expr::Call(function, args) => self.call(*function, args, context),
            Expr::Path { absolute: false, .. } if context.position == 0 => {
                Ok(RawValue::Nodes(NodeSet::default()))
            }
            Expr::Path { absolute, steps } => {
                let start = if *absolute { Item::Document } else { context.item };
                let set = NodeSet { items: vec![start], flat: true };
                self.walk(set, steps).map(RawValue::Nodes)
            }
            Expr::Filter { base, predicates, steps } => {
                let base = self.eval(base, context)?;
                if predicates.is_empty() && steps.is_empty() {
                    return Ok(base);
                }
                let RawValue::Nodes(mut set) = base else {
                    return Err(XPathError::Type(TypeError::FilterNeedsNodeSet));
                };
                set.items = self.apply_predicates(set.items, predicates)?;
                self.walk(set, steps).map(RawValue::Nodes)
            }
            Expr::AttrIs { name, value, equal } => {
                self.attr_is(context.item, name, value, *equal).map(RawValue::Bool)
            }
        }
    }

    fn chain(
        &self,
        first: &Expr,
        rest: &[(Op, Expr)],
        context: Context,
    ) -> Result<RawValue, XPathError> {
        let mut val = self.eval(first, context)?;
        // A run of unions is sorted once, which keeps a long union linear.
        for run in rest.chunk_by(|a, b| a.0 == b.0) {
            for (op, right) in run {
                val = self.binary(*op, val, right, context)?;
            }
            if let (Op::Union, RawValue::Nodes(set)) = (run[0].0, &mut val) {
                self.sort(set)?;
            }
        }
        Ok(val)
    }

    /// Applies one operator. The result of a union is left for the caller to sort.
    fn binary(
        &self,
        op: Op,
        left: RawValue,
        right: &Expr,
        context: Context,
    ) -> Result<RawValue, XPathError> {
        let numbers = |f: fn(f64, f64) -> f64| -> Result<RawValue, XPathError> {
            Ok(RawValue::Number(f(self.as_number(&left)?, self.number(right, context)?)))
        };
        match op {
            Op::Or => Ok(RawValue::Bool(as_bool(&left) || self.truth(right, context)?)),
            Op::And => Ok(RawValue::Bool(as_bool(&left) && self.truth(right, context)?)),
            Op::Eq | Op::Ne | Op::Lt | Op::Le | Op::Gt | Op::Ge => {
                let right = self.eval(right, context)?;
                compare::compare(self, op, &left, &right).map(RawValue::Bool)
            }
            Op::Add => numbers(|a, b| a + b),
            Op::Sub => numbers(|a, b| a - b),
            Op::Mul => numbers(|a, b| a * b),
            Op::Div => numbers(|a, b| a / b),
            Op::Mod => numbers(|a, b| a % b),
            Op::Union => {
                let mut set = into_node_set(left)?;
                set.items.extend(self.nodes(right, context)?.items);
                // Remove duplicates early, so that overlapping operands cannot make the set much
                // larger than the document.
                if set.items.len() > 16 * self.doc.count() {
                    self.sort(&mut set)?;
                }
                set.flat = false;
                Ok(RawValue::Nodes(set))
            }
        }
    }

    pub(super) fn nodes(&self, expr: &Expr, context: Context) -> Result<NodeSet, XPathError> {
        into_node_set(self.eval(expr, context)?)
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

    fn attr_is(
        &self,
        item: Item,
        name: &str,
        value: &str,
        equal: bool,
    ) -> Result<bool, XPathError> {
        Ok(self.own_value(item, name)?.is_some_and(|actual| (actual == value) == equal))
    }

    /// The value of an attribute of the context node.
    fn own_value(&self, item: Item, name: &str) -> Result<Option<&'a str>, XPathError> {
        let Item::Node(node) = item else { return Ok(None) };
        self.spend(1 + usize::from(self.doc.record(node).attrs_len) / 16)?;
        Ok(self.doc.node(node).attr(name))
    }
}
