//! Whether an expression selects a node, asked from the node.
//!
//! Access control wants to know of a few nodes which of many expressions select
//! them. An expression that only walks down ([`XPath::pattern`]) is answered
//! along the line from the document to the node: the cost follows the depth and
//! not the size of the document.

use super::eval::{Context, Evaluation, Item};
use super::tree::{Axis, Expr, Step, Test};
use super::{XPath, XPathError};
use crate::document::NodeRef;

/// Steps of one path; each is a bit of a state, and so is its end.
const MOST_STEPS: usize = 31;

/// An expression that can be asked of one node.
#[derive(Debug, Clone)]
pub struct Pattern {
    /// The sides of a union.
    paths: Vec<Vec<Step>>,
}

/// How far one path of a pattern has come at a node: bit `n` stands for its
/// first `n` steps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Reached {
    /// With the last of these steps on the node itself.
    here: u32,
    /// On one of the nodes around it.
    above: u32,
}

impl XPath {
    /// This expression as a pattern, when it selects elements by steps down
    /// from the document (or attributes of such) and no predicate counts.
    ///
    /// ```
    /// use ha_xml::{Document, xpath::{Evaluation, XPath}};
    /// let doc = Document::parse(b"<r><p id='a'><q/></p><q/></r>").unwrap();
    /// let pattern = XPath::parse("//p[@id='a']//q").unwrap().pattern().unwrap();
    /// let evaluation = Evaluation::new(&doc, 1000);
    /// let (mut line, mut selected) = (pattern.start(), Vec::new());
    /// let p = doc.root().first_child().unwrap();
    /// for node in [doc.root(), p, p.first_child().unwrap()] {
    ///     line = pattern.enter(&evaluation, &line, node).unwrap();
    ///     selected.push(pattern.selects(&line));
    /// }
    /// assert_eq!(selected, [false, false, true]);
    /// ```
    pub fn pattern(&self) -> Option<Pattern> {
        let paths = self.expr.union_operands().into_iter().map(path_of);
        Some(Pattern { paths: paths.collect::<Option<_>>()? })
    }
}

fn path_of(expr: &Expr) -> Option<Vec<Step>> {
    // A relative path leads to nothing, which a search finds out.
    let Expr::Path { absolute: true, steps } = expr else { return None };
    let (last, before) = steps.split_last()?;
    let fits = steps.len() <= MOST_STEPS && before.iter().all(goes_down) && ends_well(last);
    fits.then(|| steps.clone())
}

fn goes_down(step: &Step) -> bool {
    let counts = step.predicates.iter().any(Expr::is_positional);
    match step.axis {
        Axis::Child | Axis::Descendant => !counts,
        // The document is what these may select beside nodes.
        Axis::DescendantOrSelf | Axis::Itself => {
            !counts && (step.test != Test::Node || step.predicates.is_empty())
        }
        _ => false,
    }
}

fn ends_well(step: &Step) -> bool {
    let names_something = matches!(step.test, Test::Name(_) | Test::Any);
    let is_attribute = step.axis == Axis::Attribute && step.predicates.is_empty();
    names_something && (is_attribute || goes_down(step))
}

impl Pattern {
    /// Where its paths stand at the document, above the root.
    pub fn start(&self) -> Vec<Reached> {
        self.paths.iter().map(|path| at_document(path)).collect()
    }

    /// Where they stand at a node, from where they stand at its parent (at the
    /// document for the root).
    ///
    /// # Errors
    /// [`XPathError::TooCostly`], and [`XPathError::Type`] of a predicate.
    pub fn enter(
        &self,
        evaluation: &Evaluation<'_>,
        parent: &[Reached],
        node: NodeRef<'_>,
    ) -> Result<Vec<Reached>, XPathError> {
        let paths = self.paths.iter().zip(parent);
        paths.map(|(path, reached)| evaluation.reach(path, *reached, node)).collect()
    }

    /// Whether the node that was entered, or an attribute of it, is selected.
    pub fn selects(&self, reached: &[Reached]) -> bool {
        self.paths.iter().zip(reached).any(|(path, reached)| reached.here >> path.len() & 1 == 1)
    }
}

fn at_document(path: &[Step]) -> Reached {
    let mut here = 1;
    for (at, step) in path.iter().enumerate() {
        let stays = matches!(step.axis, Axis::DescendantOrSelf | Axis::Itself)
            && step.test == Test::Node
            && step.predicates.is_empty();
        if !stays || here >> at & 1 == 0 {
            break;
        }
        here |= 2 << at;
    }
    Reached { here, above: 0 }
}

impl Evaluation<'_> {
    fn reach(
        &self,
        path: &[Step],
        parent: Reached,
        node: NodeRef<'_>,
    ) -> Result<Reached, XPathError> {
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
            if from >> at & 1 == 1 && self.takes(step, node)? {
                here |= 2 << at;
            }
        }
        Ok(Reached { here, above })
    }

    fn takes(&self, step: &Step, node: NodeRef<'_>) -> Result<bool, XPathError> {
        if step.axis == Axis::Attribute {
            return Ok(match &step.test {
                Test::Name(name) => node.attr(name).is_some(),
                _ => node.attrs().next().is_some(),
            });
        }
        let fits = match &step.test {
            Test::Any => node.is_element(),
            Test::Name(name) => node.is_element() && node.is(name),
            Test::Node => true,
            Test::Text | Test::Comment | Test::Instruction => false,
        };
        let context = Context { item: Item::Node(node.id()), position: 1, size: 1 };
        let passes = |predicate: &Expr| self.passes(predicate, context);
        Ok(fits && all(&step.predicates, passes)?)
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
