//! [CTRL-76] Combines the histories of the nodes that join in one round.

use std::time::Duration;

use ha_xml::Document;
use sansio::Mono;

use crate::xml::element;

/// How long a history waits for the confirmations of other nodes.
const MAX_WAIT: Duration = Duration::from_millis(250);
/// Keeps a combined update and its notification below the size of an IPC buffer.
const MAX_ELEMENTS: usize = 200;
/// Keeps the combined XPath within the nesting limit.
const MAX_NODES: usize = 32;

/// The new history of one node.
pub(crate) struct Replacement<'a> {
    pub(crate) name: &'a str,
    /// Selects the old history.
    pub(crate) xpath: String,
    pub(crate) state: &'a Document,
    pub(crate) has_transactions: bool,
}

#[derive(Debug)]
pub(super) struct Replacements {
    pub(super) names: Vec<String>,
    pub(super) xpaths: Vec<String>,
    pub(super) status: Document,
    pub(super) has_transactions: bool,
    pub(super) deadline: Mono,
}

impl Replacements {
    pub(super) fn new(now: Mono) -> Self {
        Self {
            names: Vec::new(),
            xpaths: Vec::new(),
            status: element("status", &[]),
            has_transactions: true,
            deadline: now + MAX_WAIT,
        }
    }

    pub(super) fn accepts(&self, next: &Replacement<'_>) -> bool {
        let elements = self.status.root().descendants().chain(next.state.root().descendants());
        elements.count() <= MAX_ELEMENTS
            && self.names.len() < MAX_NODES
            && !self.names.iter().any(|name| name == next.name)
    }

    pub(super) fn add(&mut self, next: &Replacement<'_>) {
        self.names.push(next.name.to_owned());
        self.xpaths.push(next.xpath.clone());
        self.has_transactions &= next.has_transactions;
        // The state came inside a message, so it fits into a document with one more level.
        let _ = self.status.insert_copy(self.status.root().id(), None, next.state.root());
    }
}
