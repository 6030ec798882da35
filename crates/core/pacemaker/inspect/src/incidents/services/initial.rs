//! Infers from the records what was running before the first of them.

use std::collections::{BTreeMap, BTreeSet};

use event_journal::Event;
use pcmk_types::Task;
use pcmk_types::key::clone_strip;

use super::{Presence, ServiceId, Services};
use crate::incidents::coverage::Coverage;
use crate::incidents::entry::Entry;
use crate::incidents::merge::is_probe;

impl Services {
    /// The state before the first entry. An instance whose first record shows it active, and is
    /// not its start, has been active from the beginning. A DC's list of a node's services is the
    /// first record of the instances that it leaves out, too.
    pub(in crate::incidents) fn before(entries: &[Entry], is_partial: bool) -> Self {
        let mut first: BTreeMap<(ServiceId, &str, &str), bool> = BTreeMap::new();
        let (mut this, mut departed) = (
            Self { coverage: Coverage::of(entries, is_partial), ..Self::default() },
            BTreeSet::new(),
        );
        let mut listed: BTreeSet<&str> = BTreeSet::new();
        for event in entries.iter().filter_map(Entry::event) {
            let mut note = |id, is_promoted, node, was_active| {
                let service = (clone_strip(id).to_owned(), is_promoted);
                first.entry((service, node, id)).or_insert(was_active && !listed.contains(node));
            };
            match event {
                Event::NodeState { node, id, is_member } => {
                    departed.extend((!is_member).then_some(node));
                    this.remotes.extend(id.is_none().then(|| node.clone()));
                }
                Event::Services { nodes, fence_devices, bundles, containers } => {
                    this.add_guests(containers);
                    if let Some(bundles) = bundles {
                        this.bundles.get_or_insert_default().extend(bundles.iter().cloned());
                    }
                    this.fence_devices.extend(fence_devices.iter().cloned());
                    for it in nodes.iter().filter(|it| it.is_online || departed.contains(&it.node))
                    {
                        it.started.iter().for_each(|id| note(id, false, &it.node, true));
                        it.promoted.iter().for_each(|id| note(id, true, &it.node, true));
                    }
                    listed.extend(nodes.iter().filter(|it| it.is_online).map(|it| &*it.node));
                }
                Event::ActionStarted(action) | Event::ActionFinished(action, _) => {
                    let task = Task::from(action.task.as_str());
                    let arrives =
                        is_probe(action) || matches!(task, Task::Start | Task::MigrateFrom);
                    note(&action.resource, false, &action.node, !arrives);
                    if arrives || matches!(task, Task::Promote | Task::Demote) {
                        note(&action.resource, true, &action.node, task == Task::Demote);
                    }
                }
                _ => {}
            }
        }
        for ((service, node, id), _) in first.into_iter().filter(|(_, was_active)| *was_active) {
            let holders = &mut this.services.entry(service).or_default().holders;
            holders.insert((node.into(), id.into()), Presence::Serving { since_ms: i64::MIN });
        }
        this
    }
}
