//! Notifications: instances of a clone are told before and after others change.

mod owed;

use std::sync::Arc;

use pcmk_types::Task;
use pcmk_types::key::notify_key;
use pcmk_types::score::INFINITY;
use sansio::mutant;
use sched_model::sort::merge_sort;
use sched_model::{ActionFlags, ActionIdx, NodeIdx, Relation, Role, RscFlags, RscIdx};

use crate::plan::Plan;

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

/// Instances and where they are.
type Entries = Vec<(RscIdx, Option<NodeIdx>)>;

/// What is told: who does what where.
#[derive(Debug, Default)]
struct Told {
    active: Entries,
    inactive: Entries,
    promoted: Entries,
    unpromoted: Entries,
    start: Entries,
    stop: Entries,
    promote: Entries,
    demote: Entries,
    allowed_of: Option<RscIdx>,
    pairs: Vec<(&'static str, String)>,
}

impl Told {
    /// The instances that execute a task.
    fn subjects(&mut self, task: &Task) -> &mut Entries {
        match task {
            Task::Stop => &mut self.stop,
            Task::Start => &mut self.start,
            Task::Demote => &mut self.demote,
            _ => &mut self.promote,
        }
    }
}

/// The first and the last of two actions of a clone.
type Whole = (ActionIdx, ActionIdx);

/// When notifications are created.
impl Plan {
    pub(crate) fn notify_starts_and_stops(&mut self, clone: RscIdx, start: Whole, stop: Whole) {
        let mut notes = self.notes.remove(&clone).unwrap_or_default();
        if notes.start.is_none() {
            notes.start = self.notes_for(clone, &Task::Start, Some(start.0), Some(start.1));
        }
        if notes.stop.is_none() {
            notes.stop = self.notes_for(clone, &Task::Stop, Some(stop.0), Some(stop.1));
            self.order_notes(notes.stop.as_ref(), notes.start.as_ref());
        }
        self.notes.insert(clone, notes);
    }

    pub(crate) fn create_promotable_actions(
        &mut self,
        clone: RscIdx,
        promoting: bool,
        demoting: bool,
    ) {
        let mut notes = self.notes.remove(&clone).unwrap_or_default();
        let promote = self.pseudo_action(clone, Task::Promote, !promoting, true);
        let promoted = self.pseudo_action(clone, Task::Promoted, !promoting, true);
        self.actions[promoted].priority = INFINITY;
        if notes.promote.is_none() {
            notes.promote = self.notes_for(clone, &Task::Promote, Some(promote), Some(promoted));
        }
        let demote = self.pseudo_action(clone, Task::Demote, !demoting, true);
        let demoted = self.pseudo_action(clone, Task::Demoted, !demoting, true);
        self.actions[demoted].priority = INFINITY;
        if notes.demote.is_none() {
            notes.demote = self.notes_for(clone, &Task::Demote, Some(demote), Some(demoted));
            let [start, stop, promote, demote] =
                [&notes.start, &notes.stop, &notes.promote, &notes.demote].map(Option::as_ref);
            self.order_notes(stop, promote);
            self.order_notes(start, promote);
            self.order_notes(demote, promote);
            self.order_notes(demote, start);
            self.order_notes(demote, stop);
        }
        self.notes.insert(clone, notes);
    }

    /// All are told of the end of one before they are told of the beginning of another.
    fn order_notes(&mut self, first: Option<&Notes>, then: Option<&Notes>) {
        let first = first.and_then(|notes| notes.after);
        let then = then.and_then(|notes| notes.before);
        if let (Some((_, done)), Some((before, _))) = (first, then) {
            self.actions.order(done, before, Relation::ORDERED);
        }
    }

    fn notes_for(
        &mut self,
        rsc: RscIdx,
        task: &Task,
        action: Option<ActionIdx>,
        complete: Option<ActionIdx>,
    ) -> Option<Notes> {
        if !self[rsc].is(RscFlags::NOTIFY) {
            return None;
        }
        let mut notes = Notes { task: task.clone(), before: None, after: None };
        if let Some(action) = action {
            let tell = self.note_event(rsc, action, Task::Notify, "pre");
            let told = self.note_event(rsc, action, Task::Notified, "confirmed-pre");
            for note in [tell, told] {
                let note = &mut self.actions[note];
                note.flags.set(ActionFlags::RUNNABLE);
                note.set_meta("notify_type", "pre");
                note.set_meta("notify_operation", task.as_str());
            }
            self.actions.order(tell, told, Relation::ORDERED);
            self.actions.order(told, action, Relation::ORDERED);
            notes.before = Some((tell, told));
        }
        if let Some(complete) = complete {
            let tell = self.note_event(rsc, complete, Task::Notify, "post");
            let told = self.note_event(rsc, complete, Task::Notified, "confirmed-post");
            let runnable = self.actions[complete].is(ActionFlags::RUNNABLE);
            for note in [tell, told] {
                let note = &mut self.actions[note];
                note.priority = INFINITY;
                if runnable {
                    note.flags.set(ActionFlags::RUNNABLE);
                } else {
                    note.flags.clear(ActionFlags::RUNNABLE);
                }
                note.set_meta("notify_type", "post");
                note.set_meta("notify_operation", task.as_str());
            }
            self.actions.order(complete, tell, Relation::FIRST_IMPLIES_THEN);
            self.actions.order(tell, told, Relation::FIRST_IMPLIES_THEN);
            notes.after = Some((tell, told));
        }
        if let (Some((_, told)), Some((tell, _))) = (notes.before, notes.after) {
            self.actions.order(told, tell, Relation::ORDERED);
        }
        Some(notes)
    }

    fn note_event(&mut self, rsc: RscIdx, action: ActionIdx, task: Task, kind: &str) -> ActionIdx {
        let about = self.actions[action].task.clone();
        let optional = self.actions[action].is(ActionFlags::OPTIONAL);
        let key = notify_key(&self[rsc].id, kind, &about);
        let note = self.rsc_action(rsc, &key, task, None, optional);
        let made = &mut self.actions[note];
        made.flags.set(ActionFlags::PSEUDO);
        made.set_meta("notify_key_type", kind);
        made.set_meta("notify_key_operation", about.as_str());
        note
    }
}

/// What is told.
impl Plan {
    /// Creates the notifications of a clone.
    pub(crate) fn create_notifications(&mut self, clone: RscIdx) {
        let Some(notes) = self.notes.get(&clone).cloned() else { return };
        let tasks = [notes.start, notes.stop, notes.promote, notes.demote];
        for notes in tasks.into_iter().flatten() {
            let mut told = Told::default();
            self.collect(clone, true, &mut told);
            if let Some(post) = notes.after.filter(|_| notes.task == Task::Start) {
                self.post_after_member_starts(clone, post, &told.start);
            }
            self.tell_all(clone, &notes, &mut told);
            self.notify_instances(clone, &notes, &told);
        }
    }

    /// [SCHED-56] A group that starts only in part has no `running` event, and neither has a clone
    /// of only such groups. The post-start therefore follows the members' starts.
    fn post_after_member_starts(&mut self, clone: RscIdx, (tell, all): Whole, started: &Entries) {
        let members = started.iter().filter(|(rsc, _)| self[*rsc].parent != Some(clone));
        let starts =
            members.filter_map(|(rsc, node)| self.latest_action(*rsc, &Task::Start, *node));
        let starts = Vec::from_iter(starts.filter(|_| self.verdict.is_planned));
        if starts.is_empty() {
            return;
        }
        for start in starts {
            self.actions.order(start, tell, Relation::ORDERED);
        }
        for at in 0..self.actions[tell].before.len() {
            if !self.actions[self.actions[tell].before[at].action].is(ActionFlags::RUNNABLE) {
                self.actions[tell].before[at].how = Relation::NONE;
            }
        }
        for event in [tell, all] {
            self.actions[event].flags.set(ActionFlags::RUNNABLE);
        }
    }

    /// [CLAIM-10] Sends the post-notifications that an earlier transition owes, unless this one
    /// notifies the instances of the same task anyway.
    pub(crate) fn send_owed_notifications(&mut self) {
        for (clone, notes) in self.notes.clone() {
            for notes in
                [notes.start, notes.stop, notes.promote, notes.demote].into_iter().flatten()
            {
                let (owed, mut told) = (self.owed(clone, &notes.task), Told::default());
                let Some((tell, all_told)) = notes.after.filter(|_| !owed.receivers.is_empty())
                else {
                    continue;
                };
                self.collect(clone, true, &mut told);
                if !told.subjects(&notes.task).is_empty() {
                    continue;
                }
                told = Told::default();
                self.collect(clone, false, &mut told);
                *told.subjects(&notes.task) = owed.subjects;
                self.tell_all(clone, &Notes { before: None, ..notes.clone() }, &mut told);
                for event in [tell, all_told] {
                    self.actions[event].flags.set(ActionFlags::RUNNABLE);
                }
                for (rsc, node) in owed.receivers {
                    self.notify_afterwards(rsc, node, &notes, &told);
                }
                // The graph omits the clone's event if no instance can execute the task now.
                let mut firsts = [self.claim_probes.clone(), owed.repeated_starts].concat();
                firsts.retain(|at| {
                    self.actions[*at].rsc.is_some_and(|it| self.is_inside(it, clone))
                        && self.belongs_in_graph(*at)
                });
                for then in self.actions[tell].after.clone() {
                    for first in &firsts {
                        self.actions.order(*first, then.action, Relation::ORDERED);
                    }
                }
            }
        }
    }

    /// [SCHED-33] Requires the events around a stop or demotion that an order has caused. The graph
    /// omits an input that is still optional, so this cannot wait for the clone's turn.
    pub(crate) fn require_stop_notifications(&mut self) {
        for (clone, notes) in self.notes.clone() {
            let is_skipped = mutant::active("SCHED-33/remove")
                || mutant::active("SCHED-33/weaken") && notes.promote.is_some();
            for notes in notes.stop.iter().chain(&notes.demote).filter(|_| !is_skipped) {
                let mut told = Told::default();
                self.collect(clone, true, &mut told);
                self.require_notes(notes, &mut told);
            }
        }
    }

    /// Instances are told of a stop that a fencing stands for.
    pub(crate) fn notify_after_fencing(
        &mut self,
        stop: ActionIdx,
        rsc: RscIdx,
        fencing: ActionIdx,
    ) {
        let Some(notes) = self.notes_for(rsc, &Task::Stop, None, Some(fencing)) else { return };
        let mut told = Told::default();
        self.collect(rsc, false, &mut told);
        told.pairs.push(("notify_stop_resource", self[rsc].id.to_string()));
        if let Some(node) = self.actions[stop].node {
            told.pairs.push(("notify_stop_uname", self[node].name.to_string()));
        }
        let outer = self.uber_parent(rsc);
        self.notify_instances(outer, &notes, &told);
    }

    fn collect(&self, rsc: RscIdx, with_actions: bool, told: &mut Told) {
        told.allowed_of.get_or_insert(rsc);
        let resource = &self[rsc];
        if !resource.children.is_empty() {
            for child in &resource.children {
                self.collect(*child, with_actions, told);
            }
            return;
        }
        let entry = (rsc, resource.running_on.first().copied());
        match resource.role {
            Role::Stopped => told.inactive.push(entry),
            Role::Started => told.active.push(entry),
            Role::Unpromoted => {
                told.unpromoted.push(entry);
                told.active.push(entry);
            }
            Role::Promoted => {
                told.promoted.push(entry);
                told.active.push(entry);
            }
            Role::Unknown => {}
        }
        if !with_actions {
            return;
        }
        for action in resource.actions.iter().rev() {
            let action = &self.actions[*action];
            let Some(node) = action.node.filter(|_| !action.is(ActionFlags::OPTIONAL)) else {
                continue;
            };
            let stops_unclean = action.task == Task::Stop && self[node].unclean;
            if !stops_unclean && !action.is(ActionFlags::RUNNABLE) {
                continue;
            }
            let list = match action.task {
                Task::Start => &mut told.start,
                Task::Stop => &mut told.stop,
                Task::Promote => &mut told.promote,
                Task::Demote => &mut told.demote,
                _ => continue,
            };
            list.push((rsc, Some(node)));
        }
    }

    fn tell_all(&mut self, rsc: RscIdx, notes: &Notes, told: &mut Told) {
        let mut pairs = Vec::new();
        let mut list = |names: &[(&'static str, Option<&'static str>)], entries: &Entries| {
            for (resource, uname) in names {
                let (resources, nodes) = self.entry_names(entries, uname.is_some());
                pairs.push((*resource, resources));
                if let Some(uname) = uname {
                    pairs.push((*uname, nodes));
                }
            }
        };
        list(&[("notify_stop_resource", Some("notify_stop_uname"))], &told.stop);
        list(&[("notify_start_resource", Some("notify_start_uname"))], &told.start);
        list(&[("notify_demote_resource", Some("notify_demote_uname"))], &told.demote);
        list(&[("notify_promote_resource", Some("notify_promote_uname"))], &told.promote);
        list(&[("notify_active_resource", Some("notify_active_uname"))], &told.active);
        let unpromoted = [
            ("notify_unpromoted_resource", Some("notify_unpromoted_uname")),
            ("notify_slave_resource", Some("notify_slave_uname")),
        ];
        list(&unpromoted, &told.unpromoted);
        let promoted = [
            ("notify_promoted_resource", Some("notify_promoted_uname")),
            ("notify_master_resource", Some("notify_master_uname")),
        ];
        list(&promoted, &told.promoted);
        list(&[("notify_inactive_resource", None)], &told.inactive);
        let available = told.allowed_of.map(|rsc| self.allowed_by_name(rsc)).unwrap_or_default();
        pairs.push(("notify_available_uname", self.node_names(&available, false)));
        if self[rsc].meta("container-attribute-target") == Some("host") {
            pairs.push(("notify_all_hosts", self.node_names(&self.node_order, true)));
        }
        pairs.push(("notify_all_uname", self.node_names(&self.node_order, false)));
        told.pairs = pairs;
        self.require_notes(notes, told);
    }

    fn require_notes(&mut self, notes: &Notes, told: &mut Told) {
        if !told.subjects(&notes.task).is_empty() {
            for (tell, all) in [notes.before, notes.after].into_iter().flatten() {
                self.actions[tell].flags.clear(ActionFlags::OPTIONAL);
                self.actions[all].flags.clear(ActionFlags::OPTIONAL);
            }
        }
    }

    /// Names of instances, each once, and of the nodes they are on.
    fn entry_names(&self, entries: &Entries, with_nodes: bool) -> (String, String) {
        // The last found stands first before they are sorted.
        let latest_first: Entries = entries.iter().rev().copied().collect();
        let node_id = |node: Option<NodeIdx>| node.map(|node| &self[node].id);
        let sorted = merge_sort(&latest_first, &mut |a, b| {
            self[a.0].id.cmp(&self[b.0].id).then_with(|| match (node_id(a.1), node_id(b.1)) {
                (Some(one), Some(two)) => one.cmp(two),
                (one, two) => one.is_none().cmp(&two.is_none()),
            })
        });
        let (mut resources, mut nodes) = (Vec::new(), Vec::new());
        let mut last: Option<&str> = None;
        for (rsc, node) in sorted {
            if with_nodes && node.is_none() {
                continue;
            }
            let id: &str = &self[rsc].id;
            if last == Some(id) {
                continue;
            }
            last = Some(id);
            resources.push(id);
            nodes.extend(node.map(|node| &*self[node].name));
        }
        (words(&resources), words(&nodes))
    }

    fn node_names(&self, nodes: &[NodeIdx], hosts: bool) -> String {
        let name = |node: &NodeIdx| {
            let host = self.guest_container(*node).filter(|_| hosts).and_then(|container| {
                self[container].running_on.first().and_then(|_| self.current_node(container))
            });
            &*self[host.unwrap_or(*node)].name
        };
        words(&nodes.iter().map(name).collect::<Vec<_>>())
    }
}

/// Words in a row; a space where there is none.
fn words(list: &[&str]) -> String {
    if list.is_empty() { " ".to_owned() } else { list.join(" ") }
}

/// Who is told.
impl Plan {
    fn notify_instances(&mut self, rsc: RscIdx, notes: &Notes, told: &Told) {
        for child in self[rsc].children.clone() {
            self.notify_instances(child, notes, told);
        }
        if !self[rsc].children.is_empty() {
            return;
        }
        for at in self[rsc].actions.clone() {
            let action = &mut self.actions[at];
            let changes =
                matches!(action.task, Task::Start | Task::Stop | Task::Promote | Task::Demote);
            if changes && !action.is(ActionFlags::OPTIONAL) && action.node.is_some() {
                for (name, value) in &told.pairs {
                    action.set_meta(name, value);
                }
            }
        }
        let nothing = match notes.task {
            Task::Start => told.start.is_empty(),
            Task::Promote => told.promote.is_empty(),
            Task::Demote => told.demote.is_empty(),
            _ => told.stop.is_empty() && self.has_owed_stop(notes),
        };
        if nothing {
            return;
        }
        if self[rsc].role != Role::Stopped && matches!(notes.task, Task::Stop | Task::Demote) {
            self.notify_those_running(rsc, notes, told);
        }
        if self[rsc].next_role != Role::Stopped && matches!(notes.task, Task::Start | Task::Promote)
        {
            self.notify_those_to_run(rsc, notes, told);
        }
    }

    /// Whether the events after a stop are required although no instance stops in this transition.
    fn has_owed_stop(&self, notes: &Notes) -> bool {
        notes.before.zip(notes.after).is_some_and(|((before, _), (after, _))| {
            self.actions[before].is(ActionFlags::OPTIONAL)
                && !self.actions[after].is(ActionFlags::OPTIONAL)
                && !self.owed_notifications.is_empty()
        })
    }

    fn notify_those_running(&mut self, rsc: RscIdx, notes: &Notes, told: &Told) {
        let stop = self.latest_action(rsc, &Task::Stop, None);
        for node in self[rsc].running_on.clone() {
            let gone = self[node].unclean || self[node].remote_requires_reset;
            if gone && stop.is_some_and(|stop| self.actions[stop].is(ActionFlags::PSEUDO)) {
                continue;
            }
            self.notify_instance(rsc, node, notes.before, told);
            let stays = stop.is_none_or(|stop| self.actions[stop].is(ActionFlags::OPTIONAL));
            if notes.task == Task::Demote || stays {
                self.notify_afterwards(rsc, node, notes, told);
            }
        }
    }

    fn notify_those_to_run(&mut self, rsc: RscIdx, notes: &Notes, told: &Told) {
        let start = self.latest_action(rsc, &Task::Start, None);
        let connection = start
            .and_then(|start| self.actions[start].node)
            .and_then(|node| self[node].connection)
            .and_then(|connection| self.latest_action(connection, &Task::Start, None));
        if connection.is_some_and(|start| !self.actions[start].is(ActionFlags::RUNNABLE)) {
            return;
        }
        let Some(node) = self[rsc].assigned_node() else { return };
        let runs = start.is_none_or(|start| self.actions[start].is(ActionFlags::OPTIONAL));
        if notes.task != Task::Start || runs {
            self.notify_instance(rsc, node, notes.before, told);
        }
        self.notify_afterwards(rsc, node, notes, told);
    }

    fn notify_instance(
        &mut self,
        rsc: RscIdx,
        node: NodeIdx,
        notes: Option<Whole>,
        told: &Told,
    ) -> Option<ActionIdx> {
        let (tell, all_told) = notes?;
        let is_reachable = self[node].online && !self.stays_disconnected(node);
        if !is_reachable || !self.actions[tell].is(ActionFlags::RUNNABLE) {
            return None;
        }
        let event = &self.actions[tell];
        let kind = event.meta("notify_type").unwrap_or_default().to_owned();
        let about = event.notify_operation();
        let (task, meta) = (event.task.clone(), Arc::clone(&event.meta));
        let optional = event.is(ActionFlags::OPTIONAL);
        let key = notify_key(&self[rsc].id, &kind, &about);
        let note = self.rsc_action(rsc, &key, task, Some(node), optional);
        let made = &mut self.actions[note];
        let own = Arc::make_mut(&mut made.meta);
        for (name, value) in meta.iter() {
            own.entry(Arc::clone(name)).or_insert_with(|| Arc::clone(value));
        }
        for (name, value) in &told.pairs {
            made.set_meta(name, value);
        }
        self.actions.order(tell, note, Relation::ORDERED);
        self.actions.order(note, all_told, Relation::ORDERED);
        Some(note)
    }

    fn notify_afterwards(&mut self, rsc: RscIdx, node: NodeIdx, notes: &Notes, told: &Told) {
        if let Some(note) = self.notify_instance(rsc, node, notes.after, told) {
            self.actions[note].priority = INFINITY;
        }
        let Some((_, all_told)) = notes.after else { return };
        for at in self[rsc].actions.iter().rev().copied().collect::<Vec<_>>() {
            let action = &self.actions[at];
            let recurs = action.meta("interval").is_some_and(|interval| interval != "0");
            if recurs && action.task != Task::Cancel {
                self.actions.order(all_told, at, Relation::ORDERED);
            }
        }
    }
}
