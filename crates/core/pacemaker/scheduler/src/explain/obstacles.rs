//! Finds and describes the causes that keep a resource off nodes, or keep an action from running.

use std::collections::BTreeSet;

use pcmk_types::Task;
use pcmk_types::score::INFINITY;
use sched_model::reasons::Cause;
use sched_model::{
    ActionFlags, ActionIdx, LocationKind, NodeIdx, OrderingFlags, Role, RscFlags, RscIdx,
};

use super::NodeReport;
use crate::causes;
use crate::constraints::Colocation;
use crate::plan::Plan;

/// The kind of a cause that only states that a resource follows another one to its node.
pub(super) const FOLLOWS: &str = "follows";

/// Why a resource cannot use some nodes.
#[derive(Default)]
pub(super) struct ExclusionCauses {
    /// A small set of causes that rules out all of the nodes.
    pub(super) main: Vec<Cause>,
    /// Further causes, which would remain if the main ones were removed.
    pub(super) others: Vec<Cause>,
    /// The original texts of all these causes, as the ledger recorded them.
    pub(super) recorded: Vec<String>,
}

/// One cause and the nodes that it rules out.
pub(super) struct Obstacle<'a> {
    pub(super) cause: &'a Cause,
    pub(super) nodes: Vec<NodeIdx>,
    /// Whether the cause contributes -INFINITY, and not just a negative score.
    pub(super) is_ban: bool,
}

impl Plan {
    /// Why a resource cannot use those of `nodes` that are ruled out.
    pub(super) fn exclusion_causes(&self, rsc: RscIdx, nodes: &[&NodeReport]) -> ExclusionCauses {
        let mut found = self.obstacles(nodes);
        let recorded = found.iter().map(|obstacle| obstacle.cause.text.clone()).collect();
        let mut unexplained: Vec<&NodeReport> = nodes.to_vec();
        unexplained.retain(|node| !node.ruled_out.is_empty());
        let mut main: Vec<Cause> = Vec::new();
        loop {
            // Take the cause that rules out the most available nodes; of equals, the earliest.
            let coverage = |obstacle: &Obstacle<'_>| {
                let unexplained = unexplained.iter().filter(|node| self.is_available(node.index));
                unexplained.filter(|node| obstacle.nodes.contains(&node.index)).count()
            };
            let best = (0..found.len()).rev().max_by_key(|idx| coverage(&found[*idx]));
            let Some(best) = best.filter(|idx| coverage(&found[*idx]) > 0) else { break };
            let obstacle = found.remove(best);
            unexplained.retain(|node| !obstacle.nodes.contains(&node.index));
            main.push(self.describe_obstacle(rsc, &obstacle));
        }
        for node in unexplained {
            let cause = if self.is_available(node.index) {
                Cause::clone(&node.ruled_out[0])
            } else {
                causes::unavailable(self, node.index)
            };
            if main.iter().all(|existing| existing.text != cause.text) {
                main.push(cause);
            }
        }
        // It is normal that other instances occupy the other nodes, so that cause comes last.
        main.sort_by_key(is_instance_limit);
        // A colocation that only rules out unavailable nodes is not worth mentioning.
        found.retain(|obstacle| {
            obstacle.cause.colocation.is_none()
                || obstacle.nodes.iter().any(|node| self.is_available(*node))
        });
        let others = found.iter().map(|obstacle| self.describe_obstacle(rsc, obstacle)).collect();
        ExclusionCauses { main, others, recorded }
    }

    /// The negative scores on nodes that are ruled out, grouped by cause.
    pub(super) fn obstacles<'a>(&self, nodes: &[&'a NodeReport]) -> Vec<Obstacle<'a>> {
        let mut found: Vec<Obstacle<'a>> = Vec::new();
        for node in nodes.iter().copied().filter(|node| !node.ruled_out.is_empty()) {
            let is_available = self.is_available(node.index);
            let steps = node.steps.iter().chain(&node.later);
            // Finite scores matter only where nothing else rules the node out.
            let is_excluded =
                !is_available || steps.clone().any(|step| step.change.applied_to(0) <= -INFINITY);
            for step in steps {
                let amount = step.change.applied_to(0);
                let is_ban = amount <= -INFINITY;
                let cause: &'a Cause = &step.cause;
                let is_redundant = cause.is_derived || (cause.kind == "node" && !is_available);
                if amount >= 0 || (is_excluded && !is_ban) || is_redundant {
                    continue;
                }
                match found.iter().position(|obstacle| obstacle.cause.text == cause.text) {
                    Some(idx) if found[idx].nodes.contains(&node.index) => {}
                    Some(idx) => found[idx].nodes.push(node.index),
                    None => found.push(Obstacle { cause, nodes: vec![node.index], is_ban }),
                }
            }
        }
        found
    }

    /// The cause of an obstacle, with its text completed to a clause.
    pub(super) fn describe_obstacle(&self, rsc: RscIdx, obstacle: &Obstacle<'_>) -> Cause {
        let (cause, nodes) = (obstacle.cause, self.node_list(&obstacle.nodes));
        if let Some(index) = cause.colocation {
            let described =
                self.describe_colocation(rsc, &self.constraints.colocations[index], &nodes);
            return Cause { origins: cause.origins.clone(), ..described };
        }
        let text = &cause.text;
        let text = match cause.kind {
            "location" | "rule" | "health" | "node" if obstacle.is_ban => {
                format!("{text} bans it from {nodes}")
            }
            "location" | "rule" | "health" | "node" => {
                format!("{text} gives it a negative score on {nodes}")
            }
            _ if cause.takes_nodes => format!("{text} on {nodes}"),
            _ => text.clone(),
        };
        let described = Cause { text, ..cause.clone() };
        if cause.kind != "health" {
            return described;
        }
        // The health of all nodes has one text, so the recorded cause may cite another node.
        let uncited = Cause { origins: Vec::new(), ..described };
        obstacle.nodes.iter().fold(uncited, |cause, node| cause.with_node_origin(self, *node))
    }

    pub(super) fn describe_colocation(
        &self,
        rsc: RscIdx,
        colocation: &Colocation,
        nodes: &str,
    ) -> Cause {
        let (dependent, primary) = (colocation.dependent, colocation.primary);
        let source = self.colocation_name(colocation);
        let must = if colocation.score.abs() >= INFINITY { "must" } else { "should" };
        let cause = |text: String| Cause::new("colocation", text);
        if !self.is_dependent(rsc, colocation) {
            // The preferences of a dependent count for its primary too.
            let other = &self[dependent].id;
            return cause(if colocation.score < 0 {
                format!("{other} {must} not run with it ({source}) and prefers {nodes}")
            } else {
                format!("{other} {must} run with it ({source}) and avoids {nodes}")
            })
            .depending_on(Some(dependent));
        }
        let needs_promoted = colocation.primary_role == Role::Promoted;
        let role = if needs_promoted { "the promoted instance of " } else { "" };
        let with = format!("run with {role}{} ({source})", self[primary].id);
        // A group's first member also follows the colocations of the later ones.
        let is_sibling = dependent != rsc
            && self[rsc].parent.is_some()
            && self[dependent].parent == self[rsc].parent
            && self[rsc].def.id != self[dependent].def.id;
        let it = if is_sibling {
            format!("{}, later in its group,", self[dependent].id)
        } else {
            "it".to_owned()
        };
        if colocation.score < 0 {
            return cause(format!("{it} {must} not {with}, which rules out {nodes}"));
        }
        let with_roles = self.bundled_resource(primary).unwrap_or(primary);
        let lack = if self.locations_after(primary).is_empty() {
            "which cannot run"
        } else if needs_promoted && self.state(with_roles, false) != Role::Promoted {
            "but no instance will be promoted"
        } else {
            let text = format!("{it} {must} {with}, which rules out {nodes}");
            return Cause::new(FOLLOWS, text)
                .depending_on(Some(primary))
                .with_remedy(explain_remedy(&self[primary].def.id));
        };
        cause(format!("{it} {must} {with}, {lack}"))
            .depending_on(Some(primary))
            .with_remedy(explain_remedy(&self[primary].def.id))
    }

    /// Names the constraint or group from which a colocation comes.
    pub(super) fn colocation_name(&self, colocation: &Colocation) -> String {
        let id = colocation.source.and_then(|source| self.document.node(source).attr("id"));
        let group =
            self[colocation.dependent].parent.filter(|parent| self[*parent].as_group().is_some());
        match (id, group) {
            (Some(id), _) => format!("colocation constraint {id}"),
            (None, Some(group)) => format!("group {}", self[group].def.id),
            (None, None) => "implicit colocation".to_owned(),
        }
    }

    /// Whether a colocation affects `rsc` as its dependent. The members of a group share each
    /// other's colocations.
    pub(super) fn is_dependent(&self, rsc: RscIdx, colocation: &Colocation) -> bool {
        let top = self.outermost(colocation.dependent);
        if top == self.outermost(colocation.primary) {
            return rsc == colocation.dependent || self.is_inside(rsc, colocation.dependent);
        }
        top == self.outermost(rsc)
    }

    /// The assigned nodes of a resource. A group counts by its last member, as it does for a
    /// mandatory colocation.
    fn locations_after(&self, rsc: RscIdx) -> Vec<NodeIdx> {
        let last = self[rsc].children.last().filter(|_| self[rsc].as_group().is_some());
        self.cluster().locations(last.copied().unwrap_or(rsc), LocationKind::Assigned)
    }

    /// Why an action of a resource cannot run.
    pub(super) fn blocker(&self, rsc: RscIdx, idx: ActionIdx) -> Cause {
        let reason = self.actions[idx].reason.as_deref();
        if matches!(reason, Some("no quorum" | "quorum freeze")) {
            return causes::no_quorum();
        }
        if let Some(cause) = self.hold_cause(idx).or_else(|| self.unrunnable_input(rsc, idx)) {
            return cause;
        }
        if let Some(other) = reason.and_then(|reason| reason.strip_prefix("colocation with ")) {
            let text = format!("it must run with {other}, which cannot be started or promoted");
            return Cause::new("colocation", text)
                .depending_on(self.find(other))
                .with_remedy(explain_remedy(other));
        }
        self.blocked_by(idx).first().map_or_else(Cause::default, |cause| Cause::clone(cause))
    }

    /// The nearest action of another resource, or the fencing, that an action needs and that
    /// cannot run. The search passes through the actions of the resource's group or clone.
    fn unrunnable_input(&self, rsc: RscIdx, idx: ActionIdx) -> Option<Cause> {
        let mut seen = BTreeSet::from([idx]);
        let mut next = vec![idx];
        while let Some(then) = next.pop() {
            for related in &self.actions[then].before {
                let first = &self.actions[related.action];
                let is_stuck = first.task == Task::Stop
                    && first.rsc.is_some_and(|other| self[other].is(RscFlags::BLOCKED));
                let is_implied = related.relation.intersects(OrderingFlags::FIRST_IMPLIES_THEN)
                    && !first.is(ActionFlags::OPTIONAL);
                let blocks = OrderingFlags::UNRUNNABLE_FIRST_BLOCKS
                    | OrderingFlags::MIN_RUNNABLE
                    | OrderingFlags::ASYMMETRIC;
                // An order blocks an instance's promotion through that of its clone or bundle.
                let is_inherited = first.task == Task::Promote
                    && first.rsc.is_some_and(|other| self.is_inside(rsc, other));
                let is_needed =
                    related.relation.intersects(blocks) || is_implied || is_stuck || is_inherited;
                if !is_needed || first.is(ActionFlags::RUNNABLE) || !seen.insert(related.action) {
                    continue;
                }
                let Some(name) = self.foreign_action(rsc, related.action) else {
                    next.push(related.action);
                    continue;
                };
                let text = match (self.actions[then].required_runnable_before, first.rsc) {
                    (count @ 2.., Some(instance)) => format!(
                        "it is ordered after {count} instances of {} (clone-min), and {name} is not \
                         possible",
                        self[self.uber_parent(instance)].id
                    ),
                    _ => format!("it is ordered after {name}, which is not possible"),
                };
                let remedy = first.rsc.map(|other| explain_remedy(&self[other].def.id));
                let cause = Cause { remedy, depends_on: first.rsc, ..Cause::new("order", text) };
                let fenced = first.node.filter(|_| first.rsc.is_none());
                return Some(
                    fenced.iter().fold(cause, |it, node| it.with_node_origin(self, *node)),
                );
            }
        }
        None
    }

    /// Describes an action in words if it is a fencing, or changes the state of a resource other
    /// than `rsc` and its ancestors. Returns `None` for all other actions, such as probes.
    pub(super) fn foreign_action(&self, rsc: RscIdx, idx: ActionIdx) -> Option<String> {
        let action = &self.actions[idx];
        let Some(other) = action.rsc else {
            let node = action.node.filter(|_| action.task == Task::Stonith)?;
            let un = if action.meta("stonith_action") == Some("on") { "un" } else { "" };
            return Some(format!("the {un}fencing of {}", self[node].name));
        };
        if other == rsc || self.is_inside(rsc, other) {
            return None;
        }
        Some(format!("the {} of {}", task_noun(&action.task)?, self[other].id))
    }

    /// Joins the names of nodes, as in "n1, n2 and n3".
    pub(super) fn node_list(&self, nodes: &[NodeIdx]) -> String {
        let names: Vec<String> = nodes.iter().map(|node| self[*node].name.to_string()).collect();
        join_with_and(&names)
    }
}

/// Whether the cause is that nodes already have the maximum number of a clone's instances.
pub(super) fn is_instance_limit(cause: &Cause) -> bool {
    cause.kind == "instances" && cause.takes_nodes
}

/// The noun for a task that changes a role, or for the event that completes it.
pub(super) fn task_noun(task: &Task) -> Option<&'static str> {
    match task {
        Task::Start | Task::Running => Some("start"),
        Task::Stop | Task::Stopped => Some("stop"),
        Task::Promote | Task::Promoted => Some("promotion"),
        Task::Demote | Task::Demoted => Some("demotion"),
        Task::Notified => Some("notification"),
        _ => None,
    }
}

/// Joins items, as in "a, b and c".
pub fn join_with_and(items: &[String]) -> String {
    match items {
        [] => String::new(),
        [only] => only.clone(),
        [first @ .., last] => format!("{} and {last}", first.join(", ")),
    }
}

fn explain_remedy(id: &str) -> String {
    format!("To see why, run `crm_resource --why --explain -r {id}`.")
}
