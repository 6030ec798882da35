//! Lookup tables for one graph, so that handling a result never scans all actions.

use std::collections::BTreeMap;

use transition::{ActionIx, Walk};

use super::gate::{clone_name, is_connection, router, taken_over};

/// Actions by a name, each list in the order of the graph.
#[derive(Debug, Default)]
pub(super) struct ActionTable(BTreeMap<String, Vec<ActionIx>>);

impl ActionTable {
    pub(super) fn get(&self, name: &str) -> impl Iterator<Item = ActionIx> + use<'_> {
        self.0.get(name).into_iter().flatten().copied()
    }

    fn add(&mut self, name: String, index: ActionIx) {
        self.0.entry(name).or_default().push(index);
    }
}

#[derive(Debug, Default)]
pub(super) struct GraphIndex {
    /// By the name of the resource or clone.
    pub(super) probes_of: ActionTable,
    /// By the cluster node that gets them, in lower case.
    pub(super) probes_on: ActionTable,
    pub(super) connection_probes: Vec<ActionIx>,
    /// The `migrate_from` actions of connections, by remote node.
    pub(super) takeovers: ActionTable,
    /// By the ID of the node that they fence or shut down.
    pub(super) downing: ActionTable,
    /// By operation key.
    pub(super) cancellations: ActionTable,
}

impl GraphIndex {
    pub(super) fn new(walk: &Walk) -> Self {
        let mut tables = Self::default();
        for (index, action) in walk.actions() {
            if action.is_probe() {
                tables.probes_on.add(router(action).to_lowercase(), index);
                tables.connection_probes.extend(is_connection(action).then_some(index));
                if let Some(resource) = &action.resource {
                    tables.probes_of.add(clone_name(resource), index);
                }
            } else if let Some(node) = taken_over(action) {
                tables.takeovers.add(node.to_owned(), index);
            } else if action.header.operation.eq_ignore_ascii_case("cancel") {
                tables.cancellations.add(action.header.key.to_string(), index);
            }
            for node in &action.downed {
                tables.downing.add(node.to_string(), index);
            }
        }
        tables
    }
}
