//! What a resource has for each node: whether it may run there, and how gladly.

use crate::ids::NodeIdx;
use crate::role::Discovery;

/// A node as one resource sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Entry {
    /// How gladly the resource runs there.
    pub score: i32,
    /// How many instances have been placed there.
    pub count: i32,
    /// Whether its state is looked for there.
    pub discovery: Discovery,
}

impl Entry {
    /// An entry of this score, with nothing placed.
    pub fn scored(score: i32, discovery: Discovery) -> Self {
        Self { score, count: 0, discovery }
    }
}

/// Some nodes, a bit for each.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeSet(Vec<u64>);

impl NodeSet {
    /// Adds a node.
    pub fn insert(&mut self, node: NodeIdx) {
        let (word, bit) = (node.at() / 64, node.at() % 64);
        if self.0.len() <= word {
            self.0.resize(word + 1, 0);
        }
        self.0[word] |= 1 << bit;
    }

    /// Whether a node is one of them.
    #[inline]
    pub fn contains(&self, node: NodeIdx) -> bool {
        self.0.get(node.at() / 64).is_some_and(|word| (word >> (node.at() % 64)) & 1 == 1)
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// All of them.
    pub fn iter(&self) -> impl Iterator<Item = NodeIdx> {
        (0..self.0.len() * 64).map(NodeIdx::new).filter(|node| self.contains(*node))
    }
}

/// Nodes and what is known of them, in the order of the nodes' indices.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeTable(Vec<Option<Entry>>);

impl NodeTable {
    /// The entry of a node.
    #[inline]
    pub fn get(&self, node: NodeIdx) -> Option<&Entry> {
        self.0.get(node.at())?.as_ref()
    }

    /// The entry of a node, to change it.
    #[inline]
    pub fn get_mut(&mut self, node: NodeIdx) -> Option<&mut Entry> {
        self.0.get_mut(node.at())?.as_mut()
    }

    /// Whether it has the node.
    pub fn has(&self, node: NodeIdx) -> bool {
        self.get(node).is_some()
    }

    /// Puts a node in, or replaces it.
    pub fn insert(&mut self, node: NodeIdx, entry: Entry) {
        if self.0.len() <= node.at() {
            self.0.resize(node.at() + 1, None);
        }
        self.0[node.at()] = Some(entry);
    }

    /// Takes a node out.
    pub fn remove(&mut self, node: NodeIdx) {
        if let Some(slot) = self.0.get_mut(node.at()) {
            *slot = None;
        }
    }

    /// All nodes in it.
    pub fn iter(&self) -> impl Iterator<Item = (NodeIdx, &Entry)> {
        let slots = self.0.iter().enumerate();
        slots.filter_map(|(at, slot)| slot.as_ref().map(|entry| (NodeIdx::new(at), entry)))
    }

    /// All nodes in it, to change them.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = (NodeIdx, &mut Entry)> {
        let slots = self.0.iter_mut().enumerate();
        slots.filter_map(|(at, slot)| slot.as_mut().map(|entry| (NodeIdx::new(at), entry)))
    }

    /// The nodes alone.
    pub fn nodes(&self) -> Vec<NodeIdx> {
        self.iter().map(|(node, _)| node).collect()
    }

    /// Whether it has no node.
    pub fn is_empty(&self) -> bool {
        self.0.iter().all(Option::is_none)
    }
}
