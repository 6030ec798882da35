//! `--digests`: prints the digests by which the cluster detects changed resource parameters.

use ha_xml::Element;
use pcmk_types::Task;
use sched_model::history::EntryId;
use sched_model::{Cluster, NodeIdx, ResourceKind, RscIdx};

use super::error::{CommandError, EOPNOTSUPP, UsageError};
use super::session::Session;
use crate::output::Output;
use status::tables::GlibHashTable;

/// Prints the digests for the operation that [`best_entry`] selects, or else for a start.
pub(super) fn digests(
    session: &mut Session,
    overrides: &[(String, String)],
    output: &mut Output,
) -> Result<(), CommandError> {
    let rsc = session.resource()?;
    let node = session.node.ok_or(UsageError::MissingNode)?;
    let cluster = &mut session.cluster;
    if cluster[rsc].kind() != ResourceKind::Primitive {
        return Err(EOPNOTSUPP.into());
    }
    let entry = best_entry(cluster, rsc, node);
    let (task, mut interval_ms) = match entry.map(|entry| &cluster.histories[entry]) {
        Some(entry) => (entry.task.clone().unwrap_or(Task::Start), entry.interval_ms),
        None => (Task::Start, 0),
    };
    let interval_override = overrides.iter().find(|(name, _)| name == "CRM_meta_interval");
    if let Some(interval) = interval_override.and_then(|(_, interval)| interval.parse().ok()) {
        interval_ms = interval;
    }
    let all = cluster.digests_with_overrides(rsc, (&task, interval_ms), node, entry, overrides);
    let kinds = [
        ("all", "all parameters"),
        ("nonprivate", "non-private parameters"),
        ("nonreloadable", "non-reloadable parameters"),
    ];
    let mut element = Element::new("digests")
        .with("resource", &*cluster[rsc].id)
        .with("node", &*cluster[node].name)
        .with("task", task.as_str())
        .with("interval", format!("{interval_ms}ms"));
    for ((kind, description), digest) in kinds.into_iter().zip(all) {
        let Some((parameters, hash)) = digest else { continue };
        output.line(&format!("{hash} ({description})"));
        let (meta, own): (Vec<_>, Vec<_>) =
            parameters.into_iter().partition(|(name, _)| name.starts_with("CRM_meta_"));
        // Upstream lists the parameters before the meta-attributes, each in hash table order.
        let mut parameters = Element::new("parameters");
        for part in [own, meta] {
            let mut table = GlibHashTable::default();
            part.into_iter().for_each(|(name, value)| table.insert(&name, value.to_string()));
            for (name, value) in table.iter() {
                parameters = parameters.with(name.to_owned(), value.as_str());
            }
        }
        let digest = Element::new("digest").with("type", kind).with("hash", hash);
        element = element.child(digest.child(parameters));
    }
    output.element(element);
    Ok(())
}

/// The history entry that best shows the parameters with which a resource is running.
///
/// A later entry replaces the best one so far unless it is worse by any of these criteria:
/// - A start, probe, promotion or `migrate_from` is best, and a recurring operation is next.
/// - A failure is worse than any other entry.
/// - An entry with a restart digest is better than one without.
/// - A newer entry is better than an older one.
fn best_entry(cluster: &Cluster, rsc: RscIdx, node: NodeIdx) -> Option<EntryId> {
    let histories = &cluster.histories;
    let history = histories.for_resource(&cluster[node].name, &cluster[rsc].id).next()?;
    let mut best: Option<EntryId> = None;
    for id in history.entries() {
        let Some(current) = best else {
            best = Some(id);
            continue;
        };
        let shows_start = |id: EntryId| {
            let entry = &histories[id];
            let task = entry.task.clone().unwrap_or_default();
            let tasks = [Task::Monitor, Task::Start, Task::Promote, Task::MigrateFrom];
            entry.interval_ms == 0 && tasks.iter().any(|other| task.eq_ignore_case(other))
        };
        let is_failure =
            |id: EntryId| histories[id].id().is_some_and(|id| id.ends_with("_last_failure_0"));
        let has_worse_task = if shows_start(current) {
            !shows_start(id)
        } else {
            histories[current].interval_ms != 0
                && !shows_start(id)
                && histories[id].interval_ms == 0
        };
        let has_digest = |id: EntryId| histories[id].restart_digest().is_some();
        let is_worse = has_worse_task
            || (!is_failure(current) && is_failure(id))
            || (has_digest(current) && !has_digest(id))
            || histories.compare(current, id, true).is_gt();
        if !is_worse {
            best = Some(id);
        }
    }
    best
}
