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
    history.expects_arrival()
        || history.entries().any(|entry| {
            entry.rc() != Some(ocf::NOT_RUNNING)
                || !entry.is_probe()
                || entry.is_last_failure()
                || entry.claim().is_some()
        })
}

#[cfg(test)]
mod tests {
    use cib_status::{add, set};

    use super::*;

    /// Updates the index, and compares it with a fresh one and with the expected resource IDs.
    #[track_caller]
    fn assert_updated(notable: &mut Notable, cib: &Document, expected: &[&str]) {
        notable.update(cib);
        assert_eq!(notable.by_node, Notable::of(cib).by_node);
        let found: Vec<_> = notable.histories(cib.root()).map(History::id).collect();
        assert_eq!(found, expected);
    }

    /// Adds a history with one probe, and returns the history and the probe.
    fn add_probe(cib: &mut Document, list: NodeId, id: &str, rc: &str) -> (NodeId, NodeId) {
        let history = add(cib, list, "lrm_resource", &[("id", id)]);
        (history, add(cib, history, "lrm_rsc_op", &[("operation", "monitor"), ("rc-code", rc)]))
    }

    #[test]
    fn a_reused_index_equals_a_fresh_one() {
        let mut cib = Document::new("cib").expect("a valid name");
        let root = cib.root().id();
        let status = add(&mut cib, root, "status", &[]);
        let [(first_node, first), (_, second)] = ["1", "2"].map(|id| {
            let node = add(&mut cib, status, "node_state", &[("id", id)]);
            let lrm = add(&mut cib, node, "lrm", &[]);
            (node, add(&mut cib, lrm, "lrm_resources", &[]))
        });
        add_probe(&mut cib, first, "db", "0");
        let (_, probe) = add_probe(&mut cib, second, "ip", "7");
        let mut notable = Notable::of(&cib);
        assert_updated(&mut notable, &cib, &["db"]);

        let (web, _) = add_probe(&mut cib, second, "web", "0");
        assert_updated(&mut notable, &cib, &["db", "web"]);

        set(&mut cib, probe, "rc-code", "1");
        assert_updated(&mut notable, &cib, &["db", "ip", "web"]);
        set(&mut cib, probe, "rc-code", "7");
        assert_updated(&mut notable, &cib, &["db", "web"]);

        // The planner corrects a snapshot, and the next input lacks those corrections.
        let mut corrected = cib.snapshot();
        corrected.remove(web).unwrap();
        assert_updated(&mut notable, &corrected, &["db"]);
        assert_updated(&mut notable, &cib, &["db", "web"]);

        cib.remove(web).unwrap();
        assert_updated(&mut notable, &cib, &["db"]);
        cib.remove(first_node).unwrap();
        assert_updated(&mut notable, &cib, &[]);
    }
}
