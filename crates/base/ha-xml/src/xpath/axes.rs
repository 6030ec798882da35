//! Enumerates the nodes of an axis, nearest to the context node first.

use std::iter::successors;

use super::XPathError;
use super::ast::{Axis, NodeTest};
use super::evaluation::Evaluation;
use super::raw_value::Item;
use crate::document::{Kind, NodeId, NodeRef};
use crate::names::Name;

/// A node test whose name has been looked up in the document.
#[derive(Debug, Clone, Copy)]
pub(super) enum ResolvedTest {
    Never,
    Any,
    Name(Name),
    Node,
    Text,
    Comment,
}

impl ResolvedTest {
    fn matches(self, node: NodeRef<'_>) -> bool {
        match self {
            Self::Never => false,
            Self::Any => node.is_element(),
            Self::Name(name) => node.name_number() == name,
            Self::Node => true,
            Self::Text => matches!(node.kind(), Kind::Text | Kind::CData),
            Self::Comment => node.kind() == Kind::Comment,
        }
    }
}

impl Axis {
    /// Whether the axis runs in reverse document order.
    pub(super) fn is_reverse(self) -> bool {
        matches!(
            self,
            Self::Ancestor | Self::AncestorOrSelf | Self::Preceding | Self::PrecedingSibling
        )
    }
}

/// Collects up to `limit` nodes that pass a node test.
struct Collector<'e, 'a> {
    evaluation: &'e Evaluation<'a>,
    test: ResolvedTest,
    limit: usize,
    out: Vec<Item>,
}

impl<'a> Collector<'_, 'a> {
    fn nodes(&mut self, nodes: impl Iterator<Item = NodeRef<'a>>) -> Result<(), XPathError> {
        for node in nodes {
            self.evaluation.spend(1)?;
            if self.test.matches(node) {
                self.out.push(Item::Node(node.id()));
                if self.out.len() >= self.limit {
                    break;
                }
            }
        }
        Ok(())
    }
}

impl<'a> Evaluation<'a> {
    pub(super) fn resolve(&self, test: &NodeTest) -> ResolvedTest {
        match test {
            NodeTest::Any => ResolvedTest::Any,
            NodeTest::Name(name) => {
                self.doc.find_name(name).map_or(ResolvedTest::Never, ResolvedTest::Name)
            }
            NodeTest::Node => ResolvedTest::Node,
            NodeTest::Text => ResolvedTest::Text,
            NodeTest::Comment => ResolvedTest::Comment,
            NodeTest::Instruction => ResolvedTest::Never,
        }
    }

    /// The first `limit` items of an axis that pass the test, nearest first.
    pub(super) fn gather(
        &self,
        axis: Axis,
        test: ResolvedTest,
        item: Item,
        limit: usize,
    ) -> Result<Vec<Item>, XPathError> {
        let mut collector = Collector { evaluation: self, test, limit, out: Vec::new() };
        match item {
            Item::Document => self.document_axis(axis, &mut collector)?,
            Item::Node(node) => self.node_axis(axis, self.doc.node(node), &mut collector)?,
            Item::Attr(node, _) => {
                self.attr_axis(axis, item, self.doc.node(node), &mut collector)?;
            }
        }
        Ok(collector.out)
    }

    fn document_axis(
        &self,
        axis: Axis,
        collector: &mut Collector<'_, 'a>,
    ) -> Result<(), XPathError> {
        let with_self =
            matches!(axis, Axis::Itself | Axis::DescendantOrSelf | Axis::AncestorOrSelf);
        if with_self && matches!(collector.test, ResolvedTest::Node) {
            collector.out.push(Item::Document);
        }
        let root = std::iter::once(self.doc.root());
        match axis {
            Axis::Child => collector.nodes(root),
            Axis::Descendant | Axis::DescendantOrSelf => {
                collector.nodes(root.chain(self.doc.root().descendants()))
            }
            _ => Ok(()),
        }
    }

    fn node_axis(
        &self,
        axis: Axis,
        node: NodeRef<'a>,
        collector: &mut Collector<'_, 'a>,
    ) -> Result<(), XPathError> {
        let itself = std::iter::once(node);
        match axis {
            Axis::Itself => collector.nodes(itself),
            Axis::Child => collector.nodes(node.children()),
            Axis::Descendant => collector.nodes(node.descendants()),
            Axis::DescendantOrSelf => collector.nodes(itself.chain(node.descendants())),
            Axis::Attribute => self.attributes(node, collector),
            Axis::Parent => {
                self.parents(node.parent().into_iter(), node.parent().is_none(), collector)
            }
            Axis::Ancestor => self.parents(node.ancestors(), true, collector),
            Axis::AncestorOrSelf => self.parents(itself.chain(node.ancestors()), true, collector),
            Axis::FollowingSibling => {
                collector.nodes(successors(node.next_sibling(), |n| n.next_sibling()))
            }
            Axis::PrecedingSibling => {
                collector.nodes(successors(node.prev_sibling(), |n| n.prev_sibling()))
            }
            Axis::Following => collector.nodes(following(node)),
            Axis::Preceding => collector.nodes(preceding(node)),
        }
    }

    /// The axes of an attribute. Its parent is its element, and the element's descendants follow
    /// it.
    fn attr_axis(
        &self,
        axis: Axis,
        item: Item,
        node: NodeRef<'a>,
        collector: &mut Collector<'_, 'a>,
    ) -> Result<(), XPathError> {
        let with_self =
            matches!(axis, Axis::Itself | Axis::DescendantOrSelf | Axis::AncestorOrSelf);
        if with_self && matches!(collector.test, ResolvedTest::Node) {
            collector.out.push(item);
        }
        match axis {
            Axis::Parent => collector.nodes(std::iter::once(node)),
            Axis::Ancestor | Axis::AncestorOrSelf => {
                self.parents(std::iter::once(node).chain(node.ancestors()), true, collector)
            }
            Axis::Following => collector.nodes(node.descendants().chain(following(node))),
            Axis::Preceding => collector.nodes(preceding(node)),
            _ => Ok(()),
        }
    }

    fn parents(
        &self,
        nodes: impl Iterator<Item = NodeRef<'a>>,
        to_document: bool,
        collector: &mut Collector<'_, 'a>,
    ) -> Result<(), XPathError> {
        collector.nodes(nodes)?;
        if to_document
            && matches!(collector.test, ResolvedTest::Node)
            && collector.out.len() < collector.limit
        {
            collector.out.push(Item::Document);
        }
        Ok(())
    }

    fn attributes(
        &self,
        node: NodeRef<'a>,
        collector: &mut Collector<'_, 'a>,
    ) -> Result<(), XPathError> {
        if !node.is_element() {
            return Ok(());
        }
        let records = self.doc.attr_records(self.doc.record(node.id()));
        self.spend(records.len())?;
        let matches = |name: Name| match collector.test {
            ResolvedTest::Any | ResolvedTest::Node => true,
            ResolvedTest::Name(wanted) => wanted == name,
            ResolvedTest::Never | ResolvedTest::Text | ResolvedTest::Comment => false,
        };
        let indexed = records.iter().zip(0u16..).filter(|(attr, _)| matches(attr.name));
        let found: Vec<Item> = indexed.map(|(_, at)| Item::Attr(node.id(), at)).collect();
        collector.out.extend(found);
        Ok(())
    }

    /// The children or descendants of `item` that have this name and `id`, from the ID index.
    pub(super) fn with_id(
        &self,
        axis: Axis,
        name: Name,
        id: &str,
        item: Item,
    ) -> Result<Vec<Item>, XPathError> {
        let top = match item {
            Item::Document => None,
            Item::Node(node) => Some(node),
            Item::Attr(..) => return Ok(Vec::new()),
        };
        let mut out: Vec<Item> = Vec::new();
        for node in self.doc.by_id(id) {
            self.spend(1)?;
            let mut ancestors = node.ancestors().map(NodeRef::id);
            let is_on_axis = match axis {
                Axis::Child => ancestors.next() == top,
                _ => top.is_none_or(|top: NodeId| ancestors.any(|node| node == top)),
            };
            if is_on_axis && node.name_number() == name {
                out.push(Item::Node(node.id()));
            }
        }
        Ok(out)
    }
}

fn following<'a>(node: NodeRef<'a>) -> impl Iterator<Item = NodeRef<'a>> {
    let self_and_ancestors = std::iter::once(node).chain(node.ancestors());
    let siblings =
        self_and_ancestors.flat_map(|node| successors(node.next_sibling(), |n| n.next_sibling()));
    siblings.flat_map(|node| std::iter::once(node).chain(node.descendants()))
}

/// The nodes that end before this one starts, nearest first. That excludes its ancestors.
fn preceding<'a>(node: NodeRef<'a>) -> impl Iterator<Item = NodeRef<'a>> {
    let self_and_ancestors = std::iter::once(node).chain(node.ancestors());
    let siblings =
        self_and_ancestors.flat_map(|node| successors(node.prev_sibling(), |n| n.prev_sibling()));
    siblings.flat_map(reverse_subtree)
}

/// A node and its descendants, in reverse document order.
fn reverse_subtree<'a>(top: NodeRef<'a>) -> impl Iterator<Item = NodeRef<'a>> {
    let last_descendant = |node: NodeRef<'a>| {
        successors(Some(node), |node| node.last_child()).last().expect("the node itself")
    };
    successors(Some(last_descendant(top)), move |node| {
        if *node == top {
            return None;
        }
        node.prev_sibling().map(last_descendant).or_else(|| node.parent())
    })
}
