//! Finds the inputs of an action that need to be evaluated again.
//!
//! A group's "running" and "stopped" actions follow all members, so a change of any member causes
//! them to be evaluated again. Evaluating all their inputs each time would take quadratic time.
//! Evaluating an unchanged input has no effect, so skipping it gives the same plan.
//!
//! Likewise, each instance of an ordered clone, such as the clone in a bundle, follows all earlier
//! instances. Evaluating all their inputs would take cubic time.

use std::collections::{BTreeMap, BTreeSet};

use sched_model::action::Actions;
use sched_model::{ActionIdx, ResourceKind};

use super::Orderer;
use super::members::MemberTally;

/// Fewer inputs than this are evaluated faster than they are tracked.
const MANY_INPUTS: usize = 8;

/// The inputs of one action, by their position in its `before` list.
#[derive(Clone, Debug, Default)]
pub(crate) struct TrackedInputs {
    /// How many entries of [`Actions::changes`] have been considered.
    changes_seen: usize,
    /// The total number of actions, whether any member is required, and whether any is unrunnable.
    /// If one of these changes, all inputs must be evaluated again.
    fingerprint: (usize, bool, bool),
    positions: BTreeMap<ActionIdx, Vec<usize>>,
    /// Inputs from groups, clones and bundles, whose flags depend on further actions.
    collective: BTreeSet<usize>,
    outdated: BTreeSet<usize>,
}

impl TrackedInputs {
    /// Marks the inputs that have changed. The result is false if all of them must be evaluated.
    fn catch_up(&mut self, actions: &Actions, then: ActionIdx) -> bool {
        let changes = &actions.changes()[self.changes_seen..];
        if changes.len() > actions[then].before.len() || changes.contains(&then) {
            return false;
        }
        self.outdated.extend(changes.iter().filter_map(|idx| self.positions.get(idx)).flatten());
        self.changes_seen += changes.len();
        true
    }

    /// Returns the last position before `end` that needs evaluation, and marks it as up to date.
    fn take_before(&mut self, end: usize) -> Option<usize> {
        let last = |set: &BTreeSet<usize>| set.range(..end).next_back().copied();
        let next = last(&self.outdated).max(last(&self.collective))?;
        self.outdated.remove(&next);
        Some(next)
    }
}

impl Orderer<'_> {
    /// The position of the last input before `end` whose evaluation may have an effect.
    pub(super) fn next_input(&mut self, then: ActionIdx, end: usize) -> Option<usize> {
        let Some(tally) = self.tally_if_tracked(then) else { return end.checked_sub(1) };
        let fingerprint = (self.cluster.actions.len(), tally.required > 0, tally.unrunnable > 0);
        if let Some(inputs) = self.tracked_inputs.get_mut(&then)
            && inputs.fingerprint == fingerprint
            && inputs.catch_up(&self.cluster.actions, then)
        {
            return inputs.take_before(end);
        }
        let mut inputs = TrackedInputs { fingerprint, ..self.all_inputs(then) };
        let next = inputs.take_before(end);
        self.tracked_inputs.insert(then, inputs);
        next
    }

    /// The member tally of `then`, if that action completes a task of a large group, or an empty
    /// tally if it belongs to a primitive instance of an ordered clone. The inputs of a group's
    /// start or stop are not tracked, because the group passes them on to its members.
    fn tally_if_tracked(&mut self, then: ActionIdx) -> Option<MemberTally> {
        let action = &self.cluster.actions[then];
        if action.before.len() < MANY_INPUTS || !self.cluster.actions.tracks_changes() {
            return None;
        }
        let rsc = action.rsc?;
        match self.cluster[rsc].kind() {
            ResourceKind::Primitive => {
                let clone = self.cluster[self.cluster[rsc].parent?].as_clone()?;
                clone.ordered.then(MemberTally::default)
            }
            ResourceKind::Group if self.cluster[rsc].children.len() >= MANY_INPUTS => {
                Some(self.tallies.tally(self.cluster, rsc, then, None))
                    .filter(|tally| !tally.shares_task)
            }
            _ => None,
        }
    }

    fn all_inputs(&self, then: ActionIdx) -> TrackedInputs {
        let changes_seen = self.cluster.actions.changes().len();
        let mut inputs = TrackedInputs { changes_seen, ..TrackedInputs::default() };
        for (position, input) in self.cluster.actions[then].before.iter().enumerate() {
            if self.cluster.actions[input.action]
                .rsc
                .is_some_and(|rsc| self.cluster[rsc].kind() != ResourceKind::Primitive)
            {
                inputs.collective.insert(position);
            } else {
                inputs.positions.entry(input.action).or_default().push(position);
                inputs.outdated.insert(position);
            }
        }
        inputs
    }
}
