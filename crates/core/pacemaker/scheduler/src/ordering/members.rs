//! Counts the flags of a group's members as they change.
//!
//! Every member is ordered with the group's own actions, and each of those relations needs the
//! flags of all members. Reading them each time would take quadratic time.

use std::collections::BTreeMap;

use pcmk_types::Task;
use sched_model::{ActionFlags, ActionIdx, Cluster, NodeIdx, RscIdx};

use crate::common::resources::atomic_task;

/// The members' actions that one action of their group stands for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct MemberTally {
    pub(super) required: i32,
    /// Only the members before the first one that makes the tally incomplete count here.
    pub(super) unrunnable: i32,
    /// Some member lacks the action, and it is neither a stop nor a demotion.
    pub(super) is_incomplete: bool,
    /// Some member has an action with the very task of the group's action.
    pub(super) shares_task: bool,
}

#[derive(Clone, Copy, Debug)]
struct CountedAction {
    flags: ActionFlags,
    can_block: bool,
}

impl MemberTally {
    fn count(&mut self, CountedAction { flags, can_block }: CountedAction, step: i32) {
        self.required += step * i32::from(!flags.has(ActionFlags::OPTIONAL));
        self.unrunnable += step * i32::from(can_block && !flags.has(ActionFlags::RUNNABLE));
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct MemberTallies {
    /// The number of all actions when the tallies were made. A new action outdates them.
    actions: usize,
    /// How many entries of [`sched_model::action::Actions::changes`] have been counted.
    changes_seen: usize,
    by_group_action: BTreeMap<ActionIdx, MemberTally>,
    /// For each member's action, the group's actions that count it, with the flags as counted.
    counted: BTreeMap<ActionIdx, Vec<(ActionIdx, CountedAction)>>,
}

/// Smaller groups are read faster than they are looked up.
const LARGE_GROUP: usize = 4;

impl MemberTallies {
    pub(super) fn member_tally(
        &mut self,
        cluster: &mut Cluster,
        group: RscIdx,
        action: ActionIdx,
        node: Option<NodeIdx>,
    ) -> MemberTally {
        let is_large = cluster[group].children.len() >= LARGE_GROUP;
        if node.is_some() || !is_large || !cluster.actions.tracks_changes() {
            return read_members(cluster, group, action, node, |_, _| {});
        }
        self.update_tallies(cluster);
        if let Some(tally) = self.by_group_action.get(&action) {
            return *tally;
        }
        let mut counted = std::mem::take(&mut self.counted);
        let tally = read_members(cluster, group, action, None, |found, how| {
            counted.entry(found).or_default().push((action, how));
        });
        self.counted = counted;
        self.by_group_action.insert(action, tally);
        tally
    }

    fn update_tallies(&mut self, cluster: &mut Cluster) {
        let actions = &cluster.actions;
        let unseen = &actions.changes()[self.changes_seen..];
        if self.actions != actions.len() {
            *self = MemberTallies { actions: actions.len(), ..MemberTallies::default() };
        }
        self.changes_seen = actions.changes().len();
        for touched in unseen.iter().copied() {
            let flags = actions[touched].flags;
            for (group_action, old) in self.counted.get_mut(&touched).into_iter().flatten() {
                let tally = self.by_group_action.entry(*group_action).or_default();
                tally.count(*old, -1);
                old.flags = flags;
                tally.count(*old, 1);
            }
        }
    }
}

fn read_members(
    cluster: &Cluster,
    group: RscIdx,
    action: ActionIdx,
    node: Option<NodeIdx>,
    mut on_found: impl FnMut(ActionIdx, CountedAction),
) -> MemberTally {
    let (task, mut tally) = (&cluster.actions[action].task, MemberTally::default());
    let member_task = atomic_task(task, true);
    for member in &cluster[group].children {
        tally.shares_task =
            tally.shares_task || cluster.latest_action(*member, task, node).is_some();
        match cluster.latest_action(*member, &member_task, node) {
            Some(found) => {
                let how = CountedAction {
                    flags: cluster.actions[found].flags,
                    can_block: !tally.is_incomplete,
                };
                tally.count(how, 1);
                on_found(found, how);
            }
            None => tally.is_incomplete = !matches!(member_task, Task::Stop | Task::Demote),
        }
    }
    tally
}
