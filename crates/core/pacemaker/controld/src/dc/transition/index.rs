//! Lookup tables for one graph, so that handling a result never scans all actions.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pcmk_types::Task;
use transition::{Action, ActionIndex, GraphExecution};

use super::action::{
    clone_name, is_unfencing, moved_connection, router, started_connection, target,
};
use super::{GraphRun, Transition};

/// The bounds of [`GraphIndex::probing_after_abort`], in milliseconds.
const PROBING_MS: (u64, u64) = (5_000, 20_000);

/// Actions by a name, each list in the order of the graph.
#[derive(Debug, Default)]
pub(super) struct ActionTable(BTreeMap<String, Vec<ActionIndex>>);

impl ActionTable {
    pub(super) fn get(&self, name: &str) -> impl DoubleEndedIterator<Item = ActionIndex> + use<'_> {
        self.0.get(name).into_iter().flatten().copied()
    }

    fn add(&mut self, name: String, index: ActionIndex) {
        self.0.entry(name).or_default().push(index);
    }
}

#[derive(Debug, Default)]
pub(super) struct GraphIndex {
    /// The probes, by the name of their resource or clone.
    pub(super) probes_of: ActionTable,
    /// The probes, by the lower-case name of the cluster node to which they are sent.
    pub(super) probes_on: ActionTable,
    pub(super) connection_probes: Vec<ActionIndex>,
    /// The `migrate_from` actions of connections, by remote node.
    pub(super) connection_moves: ActionTable,
    /// The `migrate_from` actions of the other resources, by resource and source node.
    migrations: BTreeMap<(String, String), ActionIndex>,
    /// The remote nodes whose connections the graph starts.
    pub(super) connecting: BTreeSet<String>,
    /// The guest nodes whose connections the graph stops, although their containers keep running.
    reconnecting: BTreeSet<String>,
    /// The fencing and shutdown actions, by the ID of the node that they take down.
    pub(super) node_downs: ActionTable,
    /// The `cancel` actions, by the key of the operation that they cancel.
    pub(super) cancellations: ActionTable,
    /// The `delete` actions of the resources that the graph does not start, by resource.
    deletions: ActionTable,
    /// The actions that recover or move a resource. Completed ones are dropped from the end.
    recovery: Vec<ActionIndex>,
    probe_count: u64,
}

impl Transition {
    /// [CTRL-72] Whether this unfinished transition has asked the node with this ID to delete the
    /// history of a resource that it does not start again.
    pub(crate) fn deletes_history(&self, resource: &str, node_id: &str) -> bool {
        let current = self.current.as_ref().filter(|_| !self.is_complete());
        current.is_some_and(|GraphRun { exec, index, .. }| {
            let is_there =
                |at| exec.action(at).header.node.as_ref().is_some_and(|it| *it.uuid == *node_id);
            let is_initiated = |at| exec.is_in_flight(at) || exec.is_confirmed(at);
            index.deletions.get(resource).any(|at| is_there(at) && is_initiated(at))
        })
    }

    /// The `migrate_from` that follows `action`, if that is a `migrate_to`. `None` if an earlier
    /// transition's migration from that node is still pending, because its parameters may differ
    /// from this action's.
    pub(crate) fn migrate_from_after(&self, action: &Action) -> Option<ActionIndex> {
        let current = self.current.as_ref().filter(|_| action.header.operation == Task::MigrateTo);
        let resource = current.and(action.resource.as_ref())?;
        let is_repeated = self.doubts.is_migrating_from(&resource.id, target(action));
        current?.index.migration_away(action).filter(|_| !is_repeated)
    }

    /// [CLAIM-14] Whether an action is a stop or probe on the target of a pending migration.
    pub(crate) fn may_precede_arrival(&self, action: &Action) -> bool {
        let ends = action.resource.as_ref().zip(action.header.node.as_ref());
        (action.header.operation == Task::Stop || action.is_probe())
            && !action.is_connection()
            && ends.is_some_and(|(rsc, node)| self.doubts.is_migrating_to(&rsc.id, &node.name))
    }

    /// [PLAN-20] Whether an action is the probe of a resource that has all its instances elsewhere.
    pub(crate) fn is_superseded_probe(&self, action: &Action) -> bool {
        let ends = action.resource.as_ref().zip(action.header.node.as_ref());
        action.is_probe()
            && ends.is_some_and(|(rsc, node)| self.doubts.is_superseded(&rsc.id, &node.name))
    }
}

impl GraphIndex {
    pub(super) fn new(exec: &GraphExecution) -> Self {
        let (mut tables, mut started_ids) = (Self::default(), Vec::new());
        for (index, action) in exec.actions() {
            if action.is_probe() {
                tables.probe_count += 1;
                tables.probes_on.add(router(action).to_lowercase(), index);
                tables.connection_probes.extend(action.is_connection().then_some(index));
                if let Some(resource) = &action.resource {
                    tables.probes_of.add(clone_name(resource), index);
                }
            } else if let Some(node) = moved_connection(action) {
                tables.connection_moves.add(node.to_owned(), index);
            } else if action.header.operation == Task::MigrateFrom {
                let ends = action.resource.as_ref().zip(action.meta("migrate_source"));
                let key = ends.map(|(it, node)| (it.id.to_string(), node.to_owned()));
                tables.migrations.extend(key.zip(Some(index)));
            } else if action.is_connection() && action.header.operation == Task::Start {
                tables.connecting.extend(action.resource.iter().map(|it| it.id.to_string()));
            } else if action.header.operation.eq_ignore_case(&Task::Cancel) {
                tables.cancellations.add(action.header.key.to_string(), index);
            } else if let Some(resource) = &action.resource {
                match action.header.operation {
                    Task::Delete => tables.deletions.add(resource.id.to_string(), index),
                    Task::Start => started_ids.push(&*resource.id),
                    _ => {}
                }
            }
            for node in &action.downed {
                tables.node_downs.add(node.to_string(), index);
            }
        }
        for resource in started_ids {
            tables.deletions.0.remove(resource);
        }
        tables.reconnecting = find_reconnecting(exec);
        tables.recovery = tables.find_recovery(exec);
        tables
    }

    /// [CTRL-70] Whether an action follows a `migrate_to`: the `migrate_from`, or the stop on the
    /// source. [REM-15] A bundle's connection cannot migrate, so its start follows a stop instead.
    pub(super) fn completes_migration(&self, action: &Action) -> bool {
        match action.header.operation {
            Task::MigrateFrom => true,
            Task::Stop => self.migration_away(action).is_some(),
            Task::Start => {
                started_connection(action).is_some_and(|it| self.reconnecting.contains(it))
            }
            _ => false,
        }
    }

    /// The `migrate_from` that takes an action's resource away from the action's node.
    pub(super) fn migration_away(&self, action: &Action) -> Option<ActionIndex> {
        let (resource, node) = action.resource.as_ref().zip(action.header.node.as_ref())?;
        self.migrations.get(&(resource.id.to_string(), node.name.to_string())).copied()
    }

    /// [CTRL-58] How long probes continue after one of them has found an active resource. Each
    /// scheduler run costs time in proportion to the probes, so a fixed time would make a refresh
    /// quadratic.
    pub(super) fn probing_after_abort(&self) -> Duration {
        Duration::from_millis(self.probe_count.clamp(PROBING_MS.0, PROBING_MS.1))
    }

    /// [CTRL-59] Whether an action is outstanding that must not wait behind a batch of probes.
    pub(super) fn is_recovering(&mut self, exec: &GraphExecution) -> bool {
        while self.recovery.pop_if(|at| !exec.is_outstanding(*at)).is_some() {}
        !self.recovery.is_empty()
    }

    /// The stops, demotions and migrations of the graph, and the starts and promotions that are
    /// part of a recovery. The start or promotion of a resource that the graph probes counts only
    /// if the graph also stops that resource or fences a node.
    fn find_recovery(&self, exec: &GraphExecution) -> Vec<ActionIndex> {
        let actions = || exec.actions().map(|(_, action)| action);
        let has_fencing = actions()
            .any(|action| action.header.operation == Task::Stonith && !is_unfencing(action));
        let stops = actions().filter(|action| action.header.operation == Task::Stop);
        let stopped: BTreeSet<_> =
            stops.filter_map(|action| action.resource.as_ref().map(clone_name)).collect();
        let is_recovery = |action: &Action| {
            let Some(resource) = &action.resource else { return false };
            match action.header.operation {
                Task::Stop | Task::Demote | Task::MigrateTo | Task::MigrateFrom => true,
                Task::Start | Task::Promote => {
                    let name = clone_name(resource);
                    let is_probed = self.probes_of.get(&name).next().is_some();
                    has_fencing || !is_probed || stopped.contains(&name)
                }
                _ => false,
            }
        };
        exec.actions().filter(|(_, action)| is_recovery(action)).map(|(at, _)| at).collect()
    }
}

fn find_reconnecting(exec: &GraphExecution) -> BTreeSet<String> {
    let stops = exec.actions().map(|(_, it)| it).filter(|it| it.header.operation == Task::Stop);
    let stops = Vec::from_iter(stops.filter_map(|it| Some((&*it.resource.as_ref()?.id, it))));
    let stopped = BTreeSet::from_iter(stops.iter().map(|(id, _)| *id));
    let keeps_container = |stop: &Action| {
        stop.is_connection() && stop.meta("container").is_some_and(|it| !stopped.contains(it))
    };
    stops.iter().filter(|(_, it)| keeps_container(it)).map(|(id, _)| (*id).to_owned()).collect()
}
