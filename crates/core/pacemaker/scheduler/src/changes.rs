//! What a plan means for each node and resource, for people.

use pcmk_types::Task;
use sched_model::{ActionFlags, ActionIdx, Kind, NodeIdx, Role, RscFlags, RscIdx};

use crate::plan::Plan;

/// What happens to a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeChange {
    /// `Shutdown`, or `Fence` and how.
    pub task: String,
    /// The node; of a guest, also the container.
    pub node: String,
    /// Why.
    pub reason: Option<String>,
}

/// What happens to a resource. One of `from` and `to` is there.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// `Start`, `Stop`, `Move`, `Restart`, `Recover`, `Migrate`, `Reload`, `Promote`,
    /// `Demote`, `Re-promote`.
    pub change: &'static str,
    /// The resource.
    pub rsc: RscIdx,
    /// The node that it is on.
    pub from: Option<NodeIdx>,
    /// The node that it will be on.
    pub to: Option<NodeIdx>,
    /// Why.
    pub reason: Option<String>,
    /// The action cannot be carried out.
    pub blocked: bool,
}

/// Actions that tell what happens to a resource.
struct Steps {
    start: Option<ActionIdx>,
    stop: Option<ActionIdx>,
    promote: Option<ActionIdx>,
    demote: Option<ActionIdx>,
}

impl Plan {
    /// What happens to nodes.
    pub fn node_changes(&self) -> Vec<NodeChange> {
        let mut changes = Vec::new();
        for at in self.actions.latest_first() {
            let action = &self.actions[at];
            if action.rsc.is_some() || action.is(ActionFlags::OPTIONAL) {
                continue;
            }
            let task = match action.task {
                Task::DoShutdown => "Shutdown".to_owned(),
                Task::Stonith => {
                    format!("Fence ({})", action.meta("stonith_action").unwrap_or("(null)"))
                }
                _ => continue,
            };
            let Some(node) = action.node else { continue };
            let container = self.guest_container(node);
            let name = match container {
                Some(rsc) => format!("{} (resource: {})", self[node].name, self[rsc].id),
                None => self[node].name.to_string(),
            };
            changes.push(NodeChange { task, node: name, reason: action.reason.clone() });
        }
        changes
    }

    /// What happens to resources.
    pub fn changes(&mut self) -> Vec<Change> {
        let mut changes = Vec::new();
        for rsc in self.top.clone() {
            self.changes_of(rsc, &mut changes);
        }
        changes
    }

    fn changes_of(&mut self, rsc: RscIdx, changes: &mut Vec<Change>) {
        if self[rsc].kind() == Kind::Bundle {
            for replica in self.replicas(rsc) {
                let parts = [replica.ip, Some(replica.container), replica.remote, replica.child];
                for part in parts.into_iter().flatten() {
                    self.changes_of(part, changes);
                }
            }
            return;
        }
        if !self[rsc].children.is_empty() {
            for child in self[rsc].children.clone() {
                self.changes_of(child, changes);
            }
            return;
        }
        let next = self[rsc].assigned_node();
        let current = self.current_node(rsc);
        if current.is_some() && self[rsc].role == Role::Stopped {
            self[rsc].role = Role::Started;
        }
        let gone = current.is_none() && (next.is_none() || self[rsc].is(RscFlags::REMOVED));
        if gone || !self[rsc].is(RscFlags::MANAGED) {
            return;
        }
        let steps = self.steps(rsc, current, next);
        if self[rsc].role == self[rsc].next_role {
            changes.extend(self.change_in_role(rsc, current, next, &steps));
        } else {
            self.change_of_role(rsc, current, next, &steps, changes);
        }
    }

    fn steps(&mut self, rsc: RscIdx, current: Option<NodeIdx>, next: Option<NodeIdx>) -> Steps {
        let start = self.actions_for(rsc, &Task::Start, next).first().copied();
        let runnable = start.is_some_and(|start| self.actions[start].is(ActionFlags::RUNNABLE));
        let from = current.filter(|_| runnable);
        let mut stop = self.actions_for(rsc, &Task::Stop, from).first().copied();
        if stop.is_none() && self[rsc].is(RscFlags::STOP_UNEXPECTED) {
            stop = self.actions_for(rsc, &Task::Stop, None).first().copied();
        }
        let promote = self.actions_for(rsc, &Task::Promote, next).first().copied();
        let demote = self.actions_for(rsc, &Task::Demote, next).first().copied();
        Steps { start, stop, promote, demote }
    }

    fn is_flagged(&self, action: Option<ActionIdx>, flag: ActionFlags) -> bool {
        action.is_some_and(|action| self.actions[action].is(flag))
    }

    /// A change; `source` is the action that says why, where that is another.
    fn change(
        &self,
        change: &'static str,
        rsc: RscIdx,
        (from, to): (Option<NodeIdx>, Option<NodeIdx>),
        action: Option<ActionIdx>,
        source: Option<ActionIdx>,
    ) -> Option<Change> {
        let action = action?;
        let reason = self.actions[source.unwrap_or(action)].reason.clone();
        let blocked = !self.actions[action].is(ActionFlags::RUNNABLE);
        Some(Change { change, rsc, from, to, reason, blocked })
    }

    /// What happens to a resource that keeps its role.
    fn change_in_role(
        &mut self,
        rsc: RscIdx,
        current: Option<NodeIdx>,
        next: Option<NodeIdx>,
        steps: &Steps,
    ) -> Option<Change> {
        next?;
        let Steps { start, stop, promote, demote } = *steps;
        let optional = ActionFlags::OPTIONAL;
        let both = (current, next);
        let migrate = self.actions_for(rsc, &Task::MigrateFrom, next).first().copied();
        let failed = self[rsc].is(RscFlags::FAILED);
        if current.is_some() && self.is_flagged(migrate, ActionFlags::RUNNABLE) {
            return self.change("Migrate", rsc, both, start, None);
        }
        if self[rsc].is(RscFlags::RELOAD) {
            return self.change("Reload", rsc, both, start, None);
        }
        if start.is_none() || self.is_flagged(start, optional) {
            let again = demote.is_some()
                && promote.is_some()
                && !self.is_flagged(demote, optional)
                && !self.is_flagged(promote, optional);
            return if again {
                self.change("Re-promote", rsc, both, promote, demote)
            } else {
                None
            };
        }
        if !self.is_flagged(start, ActionFlags::RUNNABLE) {
            let says = stop.filter(|stop| self.actions[*stop].reason.is_some());
            return self.change("Stop", rsc, (current, None), stop, says.or(start));
        }
        if current.is_some() && current != next {
            let change = if failed { "Recover" } else { "Move" };
            return self.change(change, rsc, both, stop, None);
        }
        if failed {
            return self.change("Recover", rsc, (current, None), stop, None);
        }
        self.change("Restart", rsc, both, start, None)
    }

    /// What happens to a resource that gets another role.
    fn change_of_role(
        &mut self,
        rsc: RscIdx,
        current: Option<NodeIdx>,
        next: Option<NodeIdx>,
        steps: &Steps,
        changes: &mut Vec<Change>,
    ) {
        let Steps { start, stop, promote, demote } = *steps;
        let (role, next_role) = (self[rsc].role, self[rsc].next_role);
        let both = (current, next);
        let moving = current.is_some() && next.is_some() && current != next;
        let cannot_start = start.is_some() && !self.is_flagged(start, ActionFlags::RUNNABLE);
        if stop.is_some() && (next_role == Role::Stopped || cannot_start) {
            for node in self[rsc].running_on.clone() {
                let stop = self.actions_for(rsc, &Task::Stop, Some(node)).first().copied();
                let says = stop.filter(|stop| self.actions[*stop].reason.is_some());
                let from = (Some(node), None);
                changes.extend(self.change("Stop", rsc, from, stop, says.or(start)));
            }
            return;
        }
        let recovers = RscFlags::FAILED | RscFlags::STOP_IF_FAILED;
        let change = if stop.is_some() && self[rsc].is(recovers) {
            self.change("Recover", rsc, both, stop, start)
        } else if moving {
            self.change("Move", rsc, both, stop, None)
        } else if self[rsc].is(RscFlags::RELOAD) {
            self.change("Reload", rsc, both, start, None)
        } else if stop.is_some() && !self.is_flagged(stop, ActionFlags::OPTIONAL) {
            self.change("Restart", rsc, both, start, None)
        } else if role == Role::Promoted {
            self.change("Demote", rsc, both, demote, None)
        } else if next_role == Role::Promoted {
            self.change("Promote", rsc, both, promote, None)
        } else if role == Role::Stopped && next_role > Role::Stopped {
            self.change("Start", rsc, both, start, None)
        } else {
            None
        };
        changes.extend(change);
    }
}
