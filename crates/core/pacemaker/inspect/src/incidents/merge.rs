//! Merges the entries of all nodes into one sequence.

use std::collections::{BTreeMap, BTreeSet};

use event_journal::{Action, ActionResult, Event, Record};
use pcmk_types::ocf;

use super::entry::{Entry, Fact};

/// Sorts the entries, names the members of rings, and keeps one record of each action and fencing.
pub(super) fn merge(mut entries: Vec<Entry>) -> Vec<Entry> {
    // The executor's record of a monitor precedes its result, often by less than a millisecond.
    let is_later = |entry: &Entry| !matches!(entry.event(), Some(Event::MonitorChanged { .. }));
    entries.sort_by_key(|entry| (entry.time_ms, is_later(entry)));
    name_ring_members(&mut entries);
    // The record of the node that executed an action is the most exact, and has the agent's output.
    let mut sources: BTreeMap<ActionId, (bool, String)> = BTreeMap::new();
    for entry in &entries {
        let Some((id, is_copy)) = action_id(entry) else { continue };
        let source = sources.entry(id).or_insert_with(|| (is_copy, entry.node.clone()));
        if source.0 && !is_copy {
            *source = (false, entry.node.clone());
        }
    }
    let mut fencings = BTreeSet::new();
    entries.retain(|entry| match (action_id(entry), entry.event()) {
        (Some((id, is_copy)), _) => {
            !is_copy || sources.get(&id).is_some_and(|(copy, node)| *copy && *node == entry.node)
        }
        (_, Some(Event::FencingFinished(it))) => {
            fencings.insert((it.id.clone(), it.target.clone(), it.is_ok))
        }
        _ => true,
    });
    entries
}

/// An action, and the exit status if it has finished.
type ActionId = (Action, Option<Option<i32>>);

fn action_id(entry: &Entry) -> Option<(ActionId, bool)> {
    let (action, exit) = match entry.event()? {
        Event::ActionStarted(action) => (action, None),
        Event::ActionFinished(action, result) => (action, Some(result.exit)),
        _ => return None,
    };
    Some(((Action { is_copy: false, ..action.clone() }, exit), action.is_copy))
}

/// Gives a member without a name in the nodelist the name that the controllers use.
fn name_ring_members(entries: &mut [Entry]) {
    let names = entries.iter().filter_map(|entry| match entry.event()? {
        Event::NodeState { node, id, .. } => Some(((*id)?, node.clone())),
        _ => None,
    });
    let names: BTreeMap<u32, String> = names.collect();
    for entry in entries {
        let members: Vec<_> = match &mut entry.fact {
            Fact::Event(Event::Membership(it)) => {
                it.joined.iter_mut().chain(&mut it.left).chain(&mut it.failed).collect()
            }
            Fact::Event(Event::Link { peer, .. }) => vec![peer],
            _ => continue,
        };
        for member in members.into_iter().filter(|member| member.name.is_none()) {
            member.name = names.get(&member.id).cloned();
        }
    }
}

/// Removes the probes from one node's journal that only confirm that a resource is stopped. They are
/// most of the records in a large cluster.
pub fn drop_routine_probes(records: &mut Vec<Record>) {
    let mut active: BTreeSet<(String, String)> = BTreeSet::new();
    records.retain(|record| match &record.event {
        Event::Services { nodes, .. } => {
            for node in nodes {
                active.extend(node.started.iter().map(|it| (it.clone(), node.node.clone())));
            }
            true
        }
        Event::ActionFinished(action, result) => {
            let instance = (action.resource.clone(), action.node.clone());
            if is_probe(action) && result.exit == Some(ocf::NOT_RUNNING) {
                return active.remove(&instance);
            }
            if action.task == "stop" && !result.has_failed {
                active.remove(&instance);
            } else {
                active.insert(instance);
            }
            true
        }
        Event::ActionStarted(action) => {
            active.insert((action.resource.clone(), action.node.clone()));
            true
        }
        _ => true,
    });
}

pub(super) fn is_probe(action: &Action) -> bool {
    action.task == "monitor" && action.interval_ms == 0
}

/// Whether a result is a failure. A probe may find a resource active, stopped or not installed.
pub(super) fn is_failure(action: &Action, result: &ActionResult) -> bool {
    let states = [ocf::OK, ocf::PROMOTED, ocf::NOT_RUNNING, ocf::NOT_INSTALLED, ocf::INVALID_PARAM];
    result.has_failed && !(is_probe(action) && result.exit.is_some_and(|it| states.contains(&it)))
}
