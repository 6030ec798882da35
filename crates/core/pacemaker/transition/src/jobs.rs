//! How much a node has to do at once.

use std::collections::BTreeMap;

use crate::graph::{Action, Kind, Text};

/// Actions under way, by the cluster node that does them. Actions on a remote
/// node count for the node that it is reached through, migrations for both ends.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Jobs(BTreeMap<Text, Count>);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Count {
    all: u32,
    migrations: u32,
}

impl Jobs {
    /// Whether a node may take an action on: with less than `limit` of the node
    /// under way, and less migrations than `migration_limit` (none below 1).
    pub fn allow(
        &self,
        action: &Action,
        limit: impl Fn(&str) -> u32,
        migration_limit: i32,
    ) -> bool {
        let migration_limit = u32::try_from(migration_limit).ok().filter(|limit| *limit > 0);
        let migrates = is_migration(action);
        places(action).into_iter().all(|node| {
            let count = self.0.get(node).copied().unwrap_or_default();
            let free = migration_limit.is_none_or(|limit| count.migrations < limit);
            count.all < limit(node) && (free || !migrates)
        })
    }

    /// How many actions are pending on a node.
    pub fn pending_on(&self, node: &str) -> u32 {
        self.0.get(node).map_or(0, |count| count.all)
    }

    /// An action was sent.
    pub fn begun(&mut self, action: &Action) {
        let migrates = counts_as_migration(action);
        for node in places(action) {
            let count = self.0.entry(Text::from(node)).or_default();
            count.all += 1;
            count.migrations += u32::from(migrates);
        }
    }

    /// An action that was sent has been confirmed.
    pub fn ended(&mut self, action: &Action) {
        let migrates = counts_as_migration(action);
        for node in places(action) {
            if let Some(count) = self.0.get_mut(node) {
                count.all = count.all.saturating_sub(1);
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

/// The nodes that have the work; of what is not done to resources none.
pub(crate) fn places(action: &Action) -> Vec<&str> {
    let header = &action.header;
    if header.kind != Kind::Resource {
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
