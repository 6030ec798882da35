//! Notifications: instances of a clone are told before and after others change.

mod delivery;
mod environment;
mod owed;

use std::collections::BTreeMap;

use pcmk_types::Task;
use pcmk_types::key::notify_key;
use pcmk_types::score::INFINITY;
use sansio::mutant;
use sched_model::{ActionFlags, ActionIdx, Cluster, Relation, RscFlags, RscIdx};

use self::delivery::{notify_afterwards, notify_instances};
use self::environment::{Entries, NotifyEnvironment, collect, tell_all};
use self::owed::find_owed;
use crate::common::graph_filter::belongs_in_graph;

/// Notifications of one task of a clone.
#[derive(Debug, Clone)]
pub(crate) struct Notes {
    task: Task,
    /// Before it: the telling, and that all were told.
    before: Option<(ActionIdx, ActionIdx)>,
    /// After it.
    after: Option<(ActionIdx, ActionIdx)>,
}

/// Notifications of all tasks of a clone.
#[derive(Debug, Clone, Default)]
pub(crate) struct CloneNotes {
    start: Option<Notes>,
    stop: Option<Notes>,
    promote: Option<Notes>,
    demote: Option<Notes>,
}

/// The first and the last of two actions of a clone.
type Whole = (ActionIdx, ActionIdx);

impl CloneNotes {
    fn all(&self) -> impl Iterator<Item = &Notes> {
        [&self.start, &self.stop, &self.promote, &self.demote].into_iter().flatten()
    }
}

/// The notification pseudo-actions of all clones.
#[derive(Debug, Default)]
pub(crate) struct Notifications {
    notes: BTreeMap<RscIdx, CloneNotes>,
}

/// When notifications are created.
impl Notifications {
    pub(crate) fn notify_starts_and_stops(
        &mut self,
        cluster: &mut Cluster,
        clone: RscIdx,
        start: Whole,
        stop: Whole,
    ) {
        let mut notes = self.notes.remove(&clone).unwrap_or_default();
        if notes.start.is_none() {
            notes.start = notes_for(cluster, clone, &Task::Start, Some(start.0), Some(start.1));
        }
        if notes.stop.is_none() {
            notes.stop = notes_for(cluster, clone, &Task::Stop, Some(stop.0), Some(stop.1));
            order_notes(cluster, notes.stop.as_ref(), notes.start.as_ref());
        }
        self.notes.insert(clone, notes);
    }

    pub(crate) fn create_promotable_actions(
        &mut self,
        cluster: &mut Cluster,
        clone: RscIdx,
        promoting: bool,
        demoting: bool,
    ) {
        let mut notes = self.notes.remove(&clone).unwrap_or_default();
        let promote = cluster.pseudo_action(clone, Task::Promote, !promoting, true);
        let promoted = cluster.pseudo_action(clone, Task::Promoted, !promoting, true);
        cluster.actions[promoted].priority = INFINITY;
        if notes.promote.is_none() {
            notes.promote =
                notes_for(cluster, clone, &Task::Promote, Some(promote), Some(promoted));
        }
        let demote = cluster.pseudo_action(clone, Task::Demote, !demoting, true);
        let demoted = cluster.pseudo_action(clone, Task::Demoted, !demoting, true);
        cluster.actions[demoted].priority = INFINITY;
        if notes.demote.is_none() {
            notes.demote = notes_for(cluster, clone, &Task::Demote, Some(demote), Some(demoted));
            let [start, stop, promote, demote] =
                [&notes.start, &notes.stop, &notes.promote, &notes.demote].map(Option::as_ref);
            order_notes(cluster, stop, promote);
            order_notes(cluster, start, promote);
            order_notes(cluster, demote, promote);
            order_notes(cluster, demote, start);
            order_notes(cluster, demote, stop);
        }
        self.notes.insert(clone, notes);
    }
}

/// What is told.
impl Notifications {
    /// Creates the notifications of a clone.
    pub(crate) fn create_notifications(&self, cluster: &mut Cluster, clone: RscIdx) {
        let Some(notes) = self.notes.get(&clone) else { return };
        for notes in notes.all() {
            let mut told = NotifyEnvironment::default();
            collect(cluster, clone, true, &mut told);
            if let Some(post) = notes.after.filter(|_| notes.task == Task::Start) {
                post_after_member_starts(cluster, clone, post, &told.start);
            }
            tell_all(cluster, clone, notes, &mut told);
            notify_instances(cluster, clone, notes, &told);
        }
    }

    /// [CLAIM-10] Sends the post-notifications that an earlier transition owes, unless this one
    /// notifies the instances of the same task anyway.
    pub(crate) fn send_owed_notifications(
        &self,
        cluster: &mut Cluster,
        claim_probes: &[ActionIdx],
    ) {
        for (&clone, notes) in &self.notes {
            for notes in notes.all() {
                let (owed, mut told) =
                    (find_owed(cluster, clone, &notes.task), NotifyEnvironment::default());
                let Some((tell, all_told)) = notes.after.filter(|_| !owed.receivers.is_empty())
                else {
                    continue;
                };
                collect(cluster, clone, true, &mut told);
                if !told.subjects(&notes.task).is_empty() {
                    continue;
                }
                told = NotifyEnvironment::default();
                collect(cluster, clone, false, &mut told);
                *told.subjects(&notes.task) = owed.subjects;
                tell_all(cluster, clone, &Notes { before: None, ..notes.clone() }, &mut told);
                for event in [tell, all_told] {
                    cluster.actions[event].flags.set(ActionFlags::RUNNABLE);
                }
                for (rsc, node) in owed.receivers {
                    notify_afterwards(cluster, rsc, node, notes, &told);
                }
                // The graph omits the clone's event if no instance can execute the task now.
                let mut firsts = [claim_probes, &owed.repeated_starts].concat();
                firsts.retain(|at| {
                    cluster.actions[*at].rsc.is_some_and(|it| cluster.is_inside(it, clone))
                        && belongs_in_graph(cluster, *at)
                });
                for then in cluster.actions[tell].after.clone() {
                    for first in &firsts {
                        cluster.actions.order(*first, then.action, Relation::ORDERED);
                    }
                }
            }
        }
    }

    /// [SCHED-33] Requires the events around a stop or demotion that an order has caused. The graph
    /// omits an input that is still optional, so this cannot wait for the clone's turn.
    pub(crate) fn require_stop_notifications(&self, cluster: &mut Cluster) {
        for (&clone, notes) in &self.notes {
            let is_skipped = mutant::active("SCHED-33/remove")
                || mutant::active("SCHED-33/weaken") && notes.promote.is_some();
            for notes in notes.stop.iter().chain(&notes.demote).filter(|_| !is_skipped) {
                let mut told = NotifyEnvironment::default();
                collect(cluster, clone, true, &mut told);
                require_notes(cluster, notes, &mut told);
            }
        }
    }
}

/// All are told of the end of one before they are told of the beginning of another.
fn order_notes(cluster: &mut Cluster, first: Option<&Notes>, then: Option<&Notes>) {
    let first = first.and_then(|notes| notes.after);
    let then = then.and_then(|notes| notes.before);
    if let (Some((_, done)), Some((before, _))) = (first, then) {
        cluster.actions.order(done, before, Relation::ORDERED);
    }
}

fn notes_for(
    cluster: &mut Cluster,
    rsc: RscIdx,
    task: &Task,
    action: Option<ActionIdx>,
    complete: Option<ActionIdx>,
) -> Option<Notes> {
    if !cluster[rsc].is(RscFlags::NOTIFY) {
        return None;
    }
    let mut notes = Notes { task: task.clone(), before: None, after: None };
    if let Some(action) = action {
        let tell = note_event(cluster, rsc, action, Task::Notify, "pre");
        let told = note_event(cluster, rsc, action, Task::Notified, "confirmed-pre");
        for note in [tell, told] {
            let note = &mut cluster.actions[note];
            note.flags.set(ActionFlags::RUNNABLE);
            note.set_meta("notify_type", "pre");
            note.set_meta("notify_operation", task.as_str());
        }
        cluster.actions.order(tell, told, Relation::ORDERED);
        cluster.actions.order(told, action, Relation::ORDERED);
        notes.before = Some((tell, told));
    }
    if let Some(complete) = complete {
        let tell = note_event(cluster, rsc, complete, Task::Notify, "post");
        let told = note_event(cluster, rsc, complete, Task::Notified, "confirmed-post");
        let runnable = cluster.actions[complete].is(ActionFlags::RUNNABLE);
        for note in [tell, told] {
            let note = &mut cluster.actions[note];
            note.priority = INFINITY;
            if runnable {
                note.flags.set(ActionFlags::RUNNABLE);
            } else {
                note.flags.clear(ActionFlags::RUNNABLE);
            }
            note.set_meta("notify_type", "post");
            note.set_meta("notify_operation", task.as_str());
        }
        cluster.actions.order(complete, tell, Relation::FIRST_IMPLIES_THEN);
        cluster.actions.order(tell, told, Relation::FIRST_IMPLIES_THEN);
        notes.after = Some((tell, told));
    }
    if let (Some((_, told)), Some((tell, _))) = (notes.before, notes.after) {
        cluster.actions.order(told, tell, Relation::ORDERED);
    }
    Some(notes)
}

fn note_event(
    cluster: &mut Cluster,
    rsc: RscIdx,
    action: ActionIdx,
    task: Task,
    kind: &str,
) -> ActionIdx {
    let about = cluster.actions[action].task.clone();
    let optional = cluster.actions[action].is(ActionFlags::OPTIONAL);
    let key = notify_key(&cluster[rsc].id, kind, &about);
    let note = cluster.rsc_action(rsc, &key, task, None, optional);
    let made = &mut cluster.actions[note];
    made.flags.set(ActionFlags::PSEUDO);
    made.set_meta("notify_key_type", kind);
    made.set_meta("notify_key_operation", about.as_str());
    note
}

/// [SCHED-56] A group that starts only in part has no `running` event, and neither has a clone
/// of only such groups. The post-start therefore follows the members' starts.
fn post_after_member_starts(
    cluster: &mut Cluster,
    clone: RscIdx,
    (tell, all): Whole,
    started: &Entries,
) {
    let members = started.iter().filter(|(rsc, _)| cluster[*rsc].parent != Some(clone));
    let starts = members.filter_map(|(rsc, node)| cluster.latest_action(*rsc, &Task::Start, *node));
    let starts = Vec::from_iter(starts.filter(|_| cluster.verdict.is_planned));
    if starts.is_empty() {
        return;
    }
    for start in starts {
        cluster.actions.order(start, tell, Relation::ORDERED);
    }
    for at in 0..cluster.actions[tell].before.len() {
        if !cluster.actions[cluster.actions[tell].before[at].action].is(ActionFlags::RUNNABLE) {
            cluster.actions[tell].before[at].how = Relation::NONE;
        }
    }
    for event in [tell, all] {
        cluster.actions[event].flags.set(ActionFlags::RUNNABLE);
    }
}

/// Instances are told of a stop that a fencing stands for.
pub(crate) fn notify_after_fencing(
    cluster: &mut Cluster,
    stop: ActionIdx,
    rsc: RscIdx,
    fencing: ActionIdx,
) {
    let Some(notes) = notes_for(cluster, rsc, &Task::Stop, None, Some(fencing)) else { return };
    let mut told = NotifyEnvironment::default();
    collect(cluster, rsc, false, &mut told);
    told.pairs.push(("notify_stop_resource", cluster[rsc].id.to_string()));
    if let Some(node) = cluster.actions[stop].node {
        told.pairs.push(("notify_stop_uname", cluster[node].name.to_string()));
    }
    let outer = cluster.uber_parent(rsc);
    notify_instances(cluster, outer, &notes, &told);
}

fn require_notes(cluster: &mut Cluster, notes: &Notes, told: &mut NotifyEnvironment) {
    if !told.subjects(&notes.task).is_empty() {
        for (tell, all) in [notes.before, notes.after].into_iter().flatten() {
            cluster.actions[tell].flags.clear(ActionFlags::OPTIONAL);
            cluster.actions[all].flags.clear(ActionFlags::OPTIONAL);
        }
    }
}
