//! Runs agents to get their metadata. They run on the cluster node, whichever executor asks.

use std::collections::BTreeMap;

use crate::local_resources::MetadataQuery;
use sansio::edge::{Child, ChildEvent, Output};

use crate::runtime::Runtime;

const ENOENT: i32 = 2;

/// A metadata query that has completed.
pub(super) struct Completed {
    /// The node whose executor asked.
    pub(super) node: String,
    pub(super) id: u64,
    pub(super) event: ChildEvent,
}

#[derive(Debug, Default)]
pub(super) struct MetadataQueries {
    /// For each child: the node, and the query with the programs that are left to try.
    running: BTreeMap<Child, (String, MetadataQuery)>,
    last_child: u64,
}

impl MetadataQueries {
    /// Runs the query's first program. A query without one completes at once.
    pub(super) fn start(
        &mut self,
        rt: &mut Runtime,
        node: String,
        mut query: MetadataQuery,
    ) -> Option<Completed> {
        if query.programs.is_empty() {
            let event = ChildEvent::SpawnFailed { errno: ENOENT, found: false };
            return Some(Completed { node, id: query.id, event });
        }
        self.last_child += 1;
        let mut program = query.programs.remove(0);
        program.child = Child(self.last_child);
        self.running.insert(program.child, (node, query));
        rt.push(Output::Spawn(program));
        None
    }

    pub(super) fn on_child(
        &mut self,
        rt: &mut Runtime,
        child: Child,
        event: ChildEvent,
    ) -> Option<Completed> {
        let (node, query) = self.running.remove(&child)?;
        let is_missing = matches!(event, ChildEvent::SpawnFailed { found: false, .. });
        if is_missing && !query.programs.is_empty() {
            return self.start(rt, node, query);
        }
        Some(Completed { node, id: query.id, event })
    }
}
