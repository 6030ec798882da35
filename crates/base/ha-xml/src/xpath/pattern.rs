//! Tests whether an expression selects a given node, without evaluating it on the whole document.
//!
//! Access control matches many expressions against a few nodes. An expression that only descends
//! ([`XPath::pattern`]) can be run as an automaton along the path from the document to the node, so
//! the cost depends on the node's depth and not on the document's size.

use super::ast::{Axis, Expr, NodeTest, Step};
use super::eval::Context;
use super::evaluation::Evaluation;
use super::raw_value::Item;
use super::{XPath, XPathError};
use crate::document::NodeRef;

/// The limit of steps in one path. A `u32` state needs one bit for each step, and one for the
/// path's end.
const MAX_PATH_STEPS: usize = 31;

/// An expression that can be matched against a single node.
#[derive(Debug, Clone)]
pub struct Pattern {
    /// The operands of the union.
    paths: Vec<Vec<Step>>,
}

/// The progress of one path of a [`Pattern`] at a node. Bit `n` is set if the path's first `n`
/// steps match.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct PatternState {
    /// Matches that end at the node itself.
    here: u32,
    /// Matches that end at one of its ancestors.
    above: u32,
}

impl XPath {
    /// Converts the expression into a pattern. That is possible if it selects elements or their
    /// attributes by descending from the document, and no predicate depends on the position.
    ///
    /// ```
    /// use ha_xml::{Document, xpath::{Evaluation, XPath}};
    /// let doc = Document::parse(b"<r><p id='a'><q/></p><q/></r>").unwrap();
    /// let pattern = XPath::parse("//p[@id='a']//q").unwrap().pattern().unwrap();
    /// let evaluation = Evaluation::new(&doc, 1000);
    /// let (mut states, mut selected) = (pattern.start(), Vec::new());
    /// let p = doc.root().first_child().unwrap();
    /// for node in [doc.root(), p, p.first_child().unwrap()] {
    ///     states = pattern.enter(&evaluation, &states, node).unwrap();
    ///     selected.push(pattern.selects(&states));
    /// }
    /// assert_eq!(selected, [false, false, true]);
    /// ```
    pub fn pattern(&self) -> Option<Pattern> {
        let paths = self.expr.union_operands().into_iter().map(path_of);
        Some(Pattern { paths: paths.collect::<Option<_>>()? })
    }
}

fn path_of(expr: &Expr) -> Option<Vec<Step>> {
    // A relative path selects nothing. Leave it to the general evaluation.
    let Expr::Path { absolute: true, steps } = expr else { return None };
    let (last, before) = steps.split_last()?;
    let is_supported =
        steps.len() <= MAX_PATH_STEPS && before.iter().all(descends) && is_valid_last_step(last);
    is_supported.then(|| steps.clone())
}

fn descends(step: &Step) -> bool {
    let is_positional = step.predicates.iter().any(Expr::is_positional);
    match step.axis {
        Axis::Child | Axis::Descendant => !is_positional,
        // These axes can select the document node, on which a pattern cannot evaluate predicates.
        Axis::DescendantOrSelf | Axis::Itself => {
            !is_positional && (step.test != NodeTest::Node || step.predicates.is_empty())
        }
        _ => false,
    }
}

fn is_valid_last_step(step: &Step) -> bool {
    let names_something = matches!(step.test, NodeTest::Name(_) | NodeTest::Any);
    let is_attribute = step.axis == Axis::Attribute && step.predicates.is_empty();
    names_something && (is_attribute || descends(step))
}

impl Pattern {
    /// The state of each path at the document node, which is the parent of the root element.
    pub fn start(&self) -> Vec<PatternState> {
        self.paths.iter().map(|path| at_document(path)).collect()
    }

    /// The states at `node`, computed from those at its parent.
    ///
    /// # Errors
    /// [`XPathError::TooCostly`], and [`XPathError::Type`] from a predicate.
    pub fn enter(
        &self,
        evaluation: &Evaluation<'_>,
        parent: &[PatternState],
        node: NodeRef<'_>,
    ) -> Result<Vec<PatternState>, XPathError> {
        let paths = self.paths.iter().zip(parent);
        paths.map(|(path, state)| evaluation.advance(path, *state, node)).collect()
    }

    /// Whether the node with these states, or one of its attributes, is selected.
    pub fn selects(&self, state: &[PatternState]) -> bool {
        self.paths.iter().zip(state).any(|(path, state)| state.here >> path.len() & 1 == 1)
    }
}

fn at_document(path: &[Step]) -> PatternState {
    let mut here = 1;
    for (at, step) in path.iter().enumerate() {
        let stays = matches!(step.axis, Axis::DescendantOrSelf | Axis::Itself)
            && step.test == NodeTest::Node
            && step.predicates.is_empty();
        if !stays || here >> at & 1 == 0 {
            break;
        }
        here |= 2 << at;
    }
    PatternState { here, above: 0 }
}

impl Evaluation<'_> {
    fn advance(
        &self,
        path: &[Step],
        parent: PatternState,
        node: NodeRef<'_>,
    ) -> Result<PatternState, XPathError> {
        self.spend(1)?;
        let above = parent.here | parent.above;
        let mut here = 0;
        for (at, step) in path.iter().enumerate() {
            let from = match step.axis {
                Axis::Child => parent.here,
                Axis::Descendant => above,
                Axis::DescendantOrSelf => above | here,
                _ => here,
            };
            if from >> at & 1 == 1 && self.step_matches(step, node)? {
                here |= 2 << at;
            }
        }
        Ok(PatternState { here, above })
    }

    fn step_matches(&self, step: &Step, node: NodeRef<'_>) -> Result<bool, XPathError> {
        if step.axis == Axis::Attribute {
            return Ok(match &step.test {
                NodeTest::Name(name) => node.attr(name).is_some(),
                _ => node.attrs().next().is_some(),
            });
        }
        let is_match = match &step.test {
            NodeTest::Any => node.is_element(),
            NodeTest::Name(name) => node.is_element() && node.is(name),
            NodeTest::Node => true,
            NodeTest::Text | NodeTest::Comment | NodeTest::Instruction => false,
        };
        let context = Context { item: Item::Node(node.id()), position: 1, size: 1 };
        let passes = |predicate: &Expr| self.passes(predicate, context);
        Ok(is_match && all(&step.predicates, passes)?)
    }
}

fn all<T>(of: &[T], holds: impl Fn(&T) -> Result<bool, XPathError>) -> Result<bool, XPathError> {
    for one in of {
        if !holds(one)? {
            return Ok(false);
        }
    }
    Ok(true)
}
