//! [TRANS-18] The limits on concurrent actions and migrations for each node.

use std::collections::BTreeMap;

use crate::graph::{Action, ActionKind, SharedStr};

/// Counts the resource actions in flight on each cluster node. An action on a remote node counts
/// for the host of its connection, and a migration for both its source and its target.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct JobCounts(BTreeMap<SharedStr, NodeJobs>);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct NodeJobs {
    total: u32,
    migrations: u32,
}

impl JobCounts {
    /// Whether an action may be initiated. Each node that it counts for must be below its `limit`,
    /// and for a migration also below `migration_limit`, if that is at least 1.
    pub fn allows(
        &self,
        action: &Action,
        limit: impl Fn(&str) -> u32,
        migration_limit: i32,
    ) -> bool {
        let migration_limit = u32::try_from(migration_limit).ok().filter(|limit| *limit > 0);
        let migrates = is_migration(action);
        counted_nodes(action).into_iter().all(|node| {
            let count = self.0.get(node).copied().unwrap_or_default();
            let has_migration_slot = migration_limit.is_none_or(|limit| count.migrations < limit);
            count.total < limit(node) && (has_migration_slot || !migrates)
        })
    }

    /// How many actions are pending on a node.
    pub fn pending_on(&self, node: &str) -> u32 {
        self.0.get(node).map_or(0, |count| count.total)
    }

    /// Counts an action that has been initiated.
    pub fn on_initiated(&mut self, action: &Action) {
        let migrates = counts_as_migration(action);
        for node in counted_nodes(action) {
            let count = self.0.entry(SharedStr::from(node)).or_default();
            count.total += 1;
            count.migrations += u32::from(migrates);
        }
    }

    /// Stops counting an action that has been confirmed.
    pub fn on_confirmed(&mut self, action: &Action) {
        let migrates = counts_as_migration(action);
        for node in counted_nodes(action) {
            if let Some(count) = self.0.get_mut(node) {
                count.total = count.total.saturating_sub(1);
                count.migrations = count.migrations.saturating_sub(u32::from(migrates));
            }
        }
    }
}

fn is_migration(action: &Action) -> bool {
    action.header.operation.to_lowercase().is_migration()
}

fn counts_as_migration(action: &Action) -> bool {
    is_migration(action) && action.header.router.is_none()
}

/// The cluster nodes that an action counts for. Only resource actions count.
///
/// The monitor of a remote connection runs no agent. It must not wait for actions on its remote
/// node, because those hang until it has detected the loss of that node.
pub(crate) fn counted_nodes(action: &Action) -> Vec<&str> {
    let header = &action.header;
    if header.kind != ActionKind::Resource || action.is_connection() && action.interval_ms() > 0 {
        return Vec::new();
    }
    if let Some(router) = &header.router {
        return vec![router];
    }
    if is_migration(action) {
        let ends = [action.meta("migrate_source"), action.meta("migrate_target")];
        return ends.into_iter().flatten().collect();
    }
    header.node.iter().map(|node| &*node.name).collect()
}
