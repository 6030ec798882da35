//! An index of the histories that hold more than a probe that found nothing.
//!
//! Every node probes every resource, so such probes are nearly all of a large status section.

use std::collections::BTreeMap;

use cib_status::{History, NodeState, nodes};
use ha_xml::{Document, NodeId, NodeRef, Unchanged};
use pcmk_types::ocf;

/// The notable histories of a CIB. It needs an update after entries are added or removed, or their
/// results are changed.
#[derive(Debug, Default)]
pub(crate) struct Notable {
    cib: Option<Document>,
    by_node: BTreeMap<NodeId, Vec<NodeId>>,
}

impl Notable {
    pub(crate) fn of(cib: &Document) -> Self {
        let mut notable = Self::default();
        notable.update(cib);
        notable
    }

    /// Reads only the nodes whose state has changed since the last update.
    pub(crate) fn update(&mut self, cib: &Document) {
        let unchanged = self.cib.replace(cib.snapshot()).map(|old| Unchanged::between(&old, cib));
        let mut earlier = std::mem::take(&mut self.by_node);
        for node in nodes(cib.root()) {
            let is_unchanged = unchanged.as_ref().is_some_and(|all| all.contains(node.0));
            let kept = earlier.remove(&node.0.id()).filter(|_| is_unchanged);
            self.by_node.insert(node.0.id(), kept.unwrap_or_else(|| read(node)));
        }
    }

    pub(crate) fn histories<'a>(&'a self, cib: NodeRef<'a>) -> impl Iterator<Item = History<'a>> {
        nodes(cib).flat_map(|node| self.on(node))
    }

    pub(crate) fn on<'a>(&'a self, node: NodeState<'a>) -> impl Iterator<Item = History<'a>> {
        let ids = self.by_node.get(&node.0.id());
        debug_assert_eq!(ids, Some(&read(node)), "the index is outdated");
        ids.into_iter().flatten().map(move |id| History(node.0.document().node(*id)))
    }
}

fn read(node: NodeState<'_>) -> Vec<NodeId> {
    node.histories().filter(|history| is_notable(*history)).map(|it| it.0.id()).collect()
}

fn is_notable(history: History<'_>) -> bool {
    history.entries().any(|entry| {
        entry.rc() != Some(ocf::NOT_RUNNING)
            || !entry.is_probe()
            || entry.is_last_failure()
            || entry.claim().is_some()
    })
}
