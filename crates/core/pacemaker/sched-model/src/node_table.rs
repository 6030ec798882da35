//! A resource's allowed nodes with their scores, and sets of nodes.

use crate::ids::NodeIdx;
use crate::role::Discovery;

/// A resource's entry for one of its allowed nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AllowedNode {
    /// The resource's preference for the node. A negative score prevents it from running there.
    pub score: i32,
    /// The number of the resource's instances that are assigned to the node.
    pub count: i32,
    /// Whether the resource is probed on the node.
    pub discovery: Discovery,
}

impl AllowedNode {
    /// An entry without assigned instances.
    pub fn new(score: i32, discovery: Discovery) -> Self {
        Self { score, count: 0, discovery }
    }
}

/// A set of nodes, as a bitmap of their indices.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeSet(Vec<u64>);

impl NodeSet {
    pub fn insert(&mut self, node: NodeIdx) {
        let (word, bit) = (node.index() / 64, node.index() % 64);
        if self.0.len() <= word {
            self.0.resize(word + 1, 0);
        }
        self.0[word] |= 1 << bit;
    }

    #[inline]
    pub fn contains(&self, node: NodeIdx) -> bool {
        self.0.get(node.index() / 64).is_some_and(|word| (word >> (node.index() % 64)) & 1 == 1)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = NodeIdx> {
        (0..self.0.len() * 64).map(NodeIdx::new).filter(|node| self.contains(*node))
    }
}

/// A resource's allowed nodes. Iteration is in the order of the nodes' indices.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeTable(Vec<Option<AllowedNode>>);

impl NodeTable {
    #[inline]
    pub fn get(&self, node: NodeIdx) -> Option<&AllowedNode> {
        self.0.get(node.index())?.as_ref()
    }

    #[inline]
    pub fn get_mut(&mut self, node: NodeIdx) -> Option<&mut AllowedNode> {
        self.0.get_mut(node.index())?.as_mut()
    }

    pub fn contains(&self, node: NodeIdx) -> bool {
        self.get(node).is_some()
    }

    pub fn insert(&mut self, node: NodeIdx, entry: AllowedNode) {
        if self.0.len() <= node.index() {
            self.0.resize(node.index() + 1, None);
        }
        self.0[node.index()] = Some(entry);
    }

    pub fn remove(&mut self, node: NodeIdx) {
        if let Some(slot) = self.0.get_mut(node.index()) {
            *slot = None;
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = (NodeIdx, &AllowedNode)> {
        let slots = self.0.iter().enumerate();
        slots.filter_map(|(at, slot)| slot.as_ref().map(|entry| (NodeIdx::new(at), entry)))
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = (NodeIdx, &mut AllowedNode)> {
        let slots = self.0.iter_mut().enumerate();
        slots.filter_map(|(at, slot)| slot.as_mut().map(|entry| (NodeIdx::new(at), entry)))
    }

    pub fn nodes(&self) -> Vec<NodeIdx> {
        self.iter().map(|(node, _)| node).collect()
    }

    pub fn is_empty(&self) -> bool {
        self.0.iter().all(Option::is_none)
    }
}
