//! Counts the flags of a group's members as they change.
//!
//! Every member is ordered with the group's own actions, and each of those relations needs the
//! flags of all members. Reading them each time would take quadratic time.

use std::collections::BTreeMap;

use pcmk_types::Task;
use sched_model::{ActionFlags, ActionIdx, Cluster, NodeIdx, RscIdx};

use crate::common::resources::member_task;

/// Counts of the members' actions that correspond to one action of their group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct MemberTally {
    pub(super) required: i32,
    /// The number of unrunnable actions. An action is not counted if the tally was incomplete when
    /// its member was reached.
    pub(super) unrunnable: i32,
    /// Whether the last member that lacks the action makes the group's action unrunnable. A missing
    /// stop or demotion does not.
    pub(super) is_incomplete: bool,
    /// Some member has an action with the same task as the group's action.
    pub(super) shares_task: bool,
}

#[derive(Clone, Copy, Debug)]
struct CountedAction {
    flags: ActionFlags,
    can_block: bool,
}

impl MemberTally {
    fn count(&mut self, CountedAction { flags, can_block }: CountedAction, step: i32) {
        self.required += step * i32::from(!flags.contains(ActionFlags::OPTIONAL));
        self.unrunnable += step * i32::from(can_block && !flags.contains(ActionFlags::RUNNABLE));
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct MemberTallies {
    /// The total number of actions when the tallies were made. A new action invalidates them.
    actions: usize,
    /// How many entries of [`sched_model::action::Actions::changes`] have been counted.
    changes_seen: usize,
    by_group_action: BTreeMap<ActionIdx, MemberTally>,
    /// For each member's action, the group's actions that count it, with the flags as counted.
    counted: BTreeMap<ActionIdx, Vec<(ActionIdx, CountedAction)>>,
}

/// The minimum size of a group whose tallies are cached. Counting a smaller group is faster than a
/// lookup.
const LARGE_GROUP: usize = 4;

impl MemberTallies {
    /// Counts the members' actions for an action of their group, from the cache where possible.
    pub(super) fn tally(
        &mut self,
        cluster: &Cluster,
        group: RscIdx,
        action: ActionIdx,
        node: Option<NodeIdx>,
    ) -> MemberTally {
        let is_large = cluster[group].children.len() >= LARGE_GROUP;
        if node.is_some() || !is_large || !cluster.actions.tracks_changes() {
            return read_members(cluster, group, action, node, |_, _| {});
        }
        self.catch_up(cluster);
        if let Some(tally) = self.by_group_action.get(&action) {
            return *tally;
        }
        let mut counted = std::mem::take(&mut self.counted);
        let tally = read_members(cluster, group, action, None, |found, counted_as| {
            counted.entry(found).or_default().push((action, counted_as));
        });
        self.counted = counted;
        self.by_group_action.insert(action, tally);
        tally
    }

    /// Applies the changes of actions since the last call to the cached tallies.
    fn catch_up(&mut self, cluster: &Cluster) {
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
                debug_assert!(
                    tally.required >= 0 && tally.unrunnable >= 0,
                    "it was counted before"
                );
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
    let member_task = member_task(task, true);
    for member in &cluster[group].children {
        tally.shares_task =
            tally.shares_task || cluster.latest_action(*member, task, node).is_some();
        match cluster.latest_action(*member, &member_task, node) {
            Some(found) => {
                let counted_as = CountedAction {
                    flags: cluster.actions[found].flags,
                    can_block: !tally.is_incomplete,
                };
                tally.count(counted_as, 1);
                on_found(found, counted_as);
            }
            None => tally.is_incomplete = !matches!(member_task, Task::Stop | Task::Demote),
        }
    }
    tally
}
