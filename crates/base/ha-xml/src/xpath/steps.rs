//! Evaluates location steps and predicates.

use super::XPathError;
use super::ast::{Axis, Expr, Step};
use super::axes::ResolvedTest;
use super::eval::Context;
use super::evaluation::Evaluation;
use super::raw_value::{Item, NodeSet, RawValue, as_bool};

/// A step uses the ID index only if it starts from at most this many items, because each needs its
/// own lookup.
const MAX_INDEX_LOOKUPS: usize = 8;

impl Evaluation<'_> {
    pub(super) fn walk(&self, mut set: NodeSet, steps: &[Step]) -> Result<NodeSet, XPathError> {
        for step in steps {
            if set.items.is_empty() {
                return Ok(set);
            }
            set = self.step(&set, step)?;
        }
        Ok(set)
    }

    fn step(&self, from: &NodeSet, step: &Step) -> Result<NodeSet, XPathError> {
        let test = self.resolve(&step.test);
        let mut out = Vec::new();
        let skips_nested = can_skip_nested(from, step);
        let mut walked = None;
        for item in &from.items {
            if skips_nested {
                if self.is_inside(*item, walked) {
                    continue;
                }
                walked = Some(*item);
            }
            let found = match self.by_index(from, step, test, *item)? {
                Some(found) => self.apply_predicates(found, &step.predicates[1..])?,
                None => {
                    let limit = items_needed(&step.predicates);
                    let found = self.gather(step.axis, test, *item, limit)?;
                    self.apply_predicates(found, &step.predicates)?
                }
            };
            out.extend(found);
        }
        let mut set = NodeSet { items: out, flat: is_flat(from, step.axis) };
        let single = from.items.len() == 1 || skips_nested;
        let in_order = match step.axis {
            Axis::Attribute | Axis::Itself => true,
            Axis::Child | Axis::Descendant | Axis::DescendantOrSelf => from.flat || single,
            _ => single,
        };
        if single && step.axis.is_reverse() {
            set.items.reverse();
        } else if !in_order {
            self.sort(&mut set)?;
        }
        Ok(set)
    }

    /// Whether `item` is a descendant of `other`.
    fn is_inside(&self, item: Item, other: Option<Item>) -> bool {
        match (item, other) {
            (Item::Node(_), Some(Item::Document)) => true,
            (Item::Node(node), Some(Item::Node(top))) => {
                self.doc.node(node).ancestors().any(|ancestor| ancestor.id() == top)
            }
            _ => false,
        }
    }

    /// The result of a `name[@id='...']` step from the ID index, or `None` if the index cannot be
    /// used.
    fn by_index(
        &self,
        from: &NodeSet,
        step: &Step,
        test: ResolvedTest,
        item: Item,
    ) -> Result<Option<Vec<Item>>, XPathError> {
        let wanted_id = match step.predicates.first() {
            Some(Expr::AttrIs { name, value, equal: true }) if name == "id" => Some(value),
            _ => None,
        };
        let (Some(id), ResolvedTest::Name(name)) = (wanted_id, test) else { return Ok(None) };
        let is_down = matches!(step.axis, Axis::Child | Axis::Descendant);
        if !is_down || !self.doc.has_id_index() || from.items.len() > MAX_INDEX_LOOKUPS {
            return Ok(None);
        }
        let mut set = NodeSet { items: self.with_id(step.axis, name, id, item)?, flat: false };
        self.sort(&mut set)?;
        Ok(Some(set.items))
    }

    /// The items that pass all predicates. Positions follow the order of `items`.
    pub(super) fn apply_predicates(
        &self,
        mut items: Vec<Item>,
        predicates: &[Expr],
    ) -> Result<Vec<Item>, XPathError> {
        for predicate in predicates {
            let size = items.len();
            let mut kept = Vec::new();
            for (item, position) in items.into_iter().zip(1..) {
                let passes = self.passes(predicate, Context { item, position, size })?;
                if passes {
                    kept.push(item);
                }
            }
            items = kept;
        }
        Ok(items)
    }
}

impl Evaluation<'_> {
    pub(super) fn passes(&self, predicate: &Expr, context: Context) -> Result<bool, XPathError> {
        if predicate.own_attr().is_some() {
            return self.truth(predicate, context);
        }
        Ok(match self.eval(predicate, context)? {
            #[expect(clippy::cast_precision_loss, reason = "fewer nodes than 2^52")]
            RawValue::Number(number) => number == context.position as f64,
            val => as_bool(&val),
        })
    }
}

/// Whether descending from the outermost items alone gives the whole result in document order.
/// Nested items can then be skipped, because their subtrees have been visited.
fn can_skip_nested(from: &NodeSet, step: &Step) -> bool {
    !from.flat
        && from.items.len() > 1
        && matches!(step.axis, Axis::Descendant | Axis::DescendantOrSelf)
        && !step.predicates.iter().any(Expr::is_positional)
        && !from.items.iter().any(|item| matches!(item, Item::Attr(..)))
}

/// How many items of the axis are needed. A numeric first predicate limits that.
fn items_needed(predicates: &[Expr]) -> usize {
    match predicates.first() {
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "a small whole number"
        )]
        Some(Expr::Number(n)) if *n >= 1.0 && *n < 1e9 => n.ceil() as usize,
        _ => usize::MAX,
    }
}

/// Whether no item of a step's result is a descendant of another.
fn is_flat(from: &NodeSet, axis: Axis) -> bool {
    match axis {
        Axis::Itself | Axis::Child => from.flat || (from.items.len() == 1),
        Axis::Attribute => true,
        Axis::FollowingSibling | Axis::PrecedingSibling | Axis::Parent => from.items.len() == 1,
        _ => false,
    }
}
