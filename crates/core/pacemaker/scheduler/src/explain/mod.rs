//! Why a plan is as it is: scores with what they come from, what rules nodes out, what
//! actions wait for, what fences nodes.
//!
//! All of it is taken from the ledger that was kept while the plan was made
//! ([`sched_model::reasons`]) and from the plan itself; nothing is worked out again.
//! `summary` words it for administrators.

mod obstacles;
mod restart;
mod summary;

use std::collections::BTreeSet;
use std::sync::Arc;

use pcmk_types::Task;
use sched_model::reasons::{Cause, Ledger, Step};
use sched_model::{ActionFlags, ActionIdx, NodeIdx, Relation, Role, RscFlags, RscIdx};

use crate::causes;
use crate::plan::Plan;

pub use self::summary::{NO_ACTION, Summary};

/// Why a plan is as it is.
#[derive(Debug, Clone)]
pub struct Explanation {
    /// Resources, those inside of others behind them.
    pub resources: Vec<ResourceReport>,
    /// Nodes that are fenced or unfenced.
    pub fencing: Vec<FenceReport>,
}

/// A resource.
#[derive(Debug, Clone)]
pub struct ResourceReport {
    /// The resource.
    pub rsc: RscIdx,
    /// Its id.
    pub id: Arc<str>,
    /// Its role now.
    pub role: Role,
    /// Its role by plan.
    pub next_role: Role,
    /// Where it is.
    pub from: Vec<Arc<str>>,
    /// Where it will be.
    pub to: Option<Arc<str>>,
    /// It is not active now, and will not be.
    pub stays_stopped: bool,
    /// It is to run and cannot be started: it is stopped, or stays so.
    pub cannot_start: bool,
    /// The phase that told its scores last.
    pub phase: Option<&'static str>,
    /// Nodes, by name.
    pub nodes: Vec<NodeReport>,
    /// What else keeps it from running.
    pub refusals: Vec<Arc<Cause>>,
    /// What is done with it.
    pub actions: Vec<ActionReport>,
}

/// A resource on a node.
#[derive(Debug, Clone)]
pub struct NodeReport {
    /// The node's index.
    pub index: NodeIdx,
    /// The node.
    pub node: Arc<str>,
    /// The score that was told last.
    pub score: i32,
    /// What adds up to that.
    pub steps: Vec<Step>,
    /// What came after it was told.
    pub later: Vec<Step>,
    /// What of all that rules the node out.
    pub ruled_out: Vec<Arc<Cause>>,
    /// The resource will be there.
    pub chosen: bool,
}

/// An action.
#[derive(Debug, Clone)]
pub struct ActionReport {
    /// What is done, and where.
    pub name: String,
    /// Why.
    pub reason: Option<String>,
    /// What must be done before.
    pub waits_for: Vec<String>,
    /// What keeps it from being done; empty where it is done.
    pub blocked: Vec<Arc<Cause>>,
}

/// A node that is fenced.
#[derive(Debug, Clone)]
pub struct FenceReport {
    /// What is done.
    pub task: String,
    /// The node.
    pub node: Arc<str>,
    /// The reason that is told.
    pub reason: Option<String>,
    /// What asked for it.
    pub causes: Vec<Arc<Cause>>,
}

impl Plan {
    /// Why the plan is as it is; nothing where no reasons were kept.
    pub fn explanation(&self) -> Option<Explanation> {
        let ledger = self.cluster().reasons.as_deref()?;
        let mut resources = Vec::new();
        for rsc in self.top.clone() {
            self.explain_tree(ledger, rsc, &mut resources);
        }
        Some(Explanation { resources, fencing: self.explain_fencing(ledger) })
    }

    /// The report on one resource. `None` if no reasons were kept.
    pub fn resource_report(&self, rsc: RscIdx) -> Option<ResourceReport> {
        Some(self.explain_resource(self.reasons.as_deref()?, rsc))
    }

    /// The reports on all fencing and unfencing. Empty if no reasons were kept.
    pub fn fence_reports(&self) -> Vec<FenceReport> {
        self.reasons.as_deref().map(|ledger| self.explain_fencing(ledger)).unwrap_or_default()
    }

    /// Why a node cannot run resources, if it cannot.
    pub fn unavailability(&self, node: NodeIdx) -> Option<Cause> {
        (!self.is_available(node)).then(|| causes::unavailable(self, node))
    }

    /// The node on which a primitive is active once the transition has succeeded.
    pub fn final_node(&self, rsc: RscIdx) -> Option<NodeIdx> {
        let runs = self[rsc].next_role > Role::Stopped && self.impossible_start(rsc).is_none();
        self[rsc].assigned_node().filter(|_| runs)
    }

    fn explain_tree(&self, ledger: &Ledger, rsc: RscIdx, into: &mut Vec<ResourceReport>) {
        into.push(self.explain_resource(ledger, rsc));
        for child in &self[rsc].children {
            self.explain_tree(ledger, *child, into);
        }
    }

    fn explain_resource(&self, ledger: &Ledger, rsc: RscIdx) -> ResourceReport {
        let resource = &self[rsc];
        let statement = ledger.statements.iter().rev().find(|statement| statement.rsc == rsc);
        let name = |node: NodeIdx| Arc::clone(&self[node].name);
        let to = resource.assigned_node();
        let nodes = self.node_order.iter().copied();
        let nodes = nodes.filter_map(|node| self.explain_node(ledger, rsc, node));
        let is_primitive = resource.children.is_empty();
        let nodes: Vec<NodeReport> = nodes.collect();
        let mut refusals = Vec::new();
        // What holds for an instance holds for what is in it.
        let mut at = Some(rsc);
        while let Some(rsc) = at {
            refusals.extend(ledger.refusals.get(&rsc).into_iter().flatten().cloned());
            at = self[rsc].parent;
        }
        if nodes.is_empty() && is_primitive {
            refusals.push(Arc::new(self.nowhere_allowed(rsc)));
        }
        ResourceReport {
            rsc,
            id: Arc::clone(&resource.id),
            role: resource.role,
            next_role: resource.next_role,
            from: resource.running_on.iter().map(|node| name(*node)).collect(),
            to: to.map(name),
            stays_stopped: is_primitive && to.is_none() && resource.running_on.is_empty(),
            cannot_start: self.impossible_start(rsc).is_some(),
            phase: statement.map(|statement| statement.phase),
            nodes,
            refusals,
            actions: self.explain_actions(rsc),
        }
    }

    /// Nothing lets a resource run on any node.
    fn nowhere_allowed(&self, rsc: RscIdx) -> Cause {
        let option = causes::option(self, "symmetric-cluster");
        let text = format!("no location constraint allows a node, and {}", option.text);
        Cause::new("option", text)
            .of(self, rsc)
            .after(Some(&option))
            .with_remedy("Add a location constraint for each node that may run it.")
    }

    fn explain_node(&self, ledger: &Ledger, rsc: RscIdx, node: NodeIdx) -> Option<NodeReport> {
        let entry = self[rsc].allowed.get(node)?;
        let all = ledger.account(rsc).map_or(&[][..], |account| &account.steps);
        let statement = ledger.statements.iter().rev().find(|statement| statement.rsc == rsc);
        let told = statement.map_or(all, |statement| &statement.steps);
        let of_node = |steps: &[Step]| -> Vec<Step> {
            steps.iter().filter(|step| step.node == node).cloned().collect()
        };
        let (steps, later) = (of_node(told), of_node(all.get(told.len()..).unwrap_or_default()));
        let score = statement.and_then(|statement| {
            statement.scores.iter().find(|(known, _)| *known == node).map(|(_, score)| *score)
        });
        let chosen = self[rsc].assigned_node() == Some(node);
        let mut ruled_out = Vec::new();
        if !chosen && (entry.score < 0 || !self.is_available(node)) {
            let negative = steps.iter().chain(&later).filter(|step| step.change.applied_to(0) < 0);
            ruled_out.extend(negative.map(|step| Arc::clone(&step.cause)));
            if !self.is_available(node) {
                ruled_out.push(Arc::new(causes::unavailable(self, node)));
            }
        }
        let score = score.unwrap_or(entry.score);
        Some(NodeReport {
            index: node,
            node: Arc::clone(&self[node].name),
            score,
            steps,
            later,
            ruled_out,
            chosen,
        })
    }

    fn explain_actions(&self, rsc: RscIdx) -> Vec<ActionReport> {
        let actions = self[rsc].actions.iter().copied();
        // The start of what does not run is no part of the plan where it is impossible.
        let impossible = self.impossible_start(rsc);
        let needed = actions
            .filter(|at| !self.actions[*at].is(ActionFlags::OPTIONAL) || Some(*at) == impossible);
        needed.map(|at| self.explain_action(at)).collect()
    }

    /// The start of a resource that is to run, where that cannot be done.
    fn impossible_start(&self, rsc: RscIdx) -> Option<ActionIdx> {
        let resource = &self[rsc];
        let to = resource.assigned_node()?;
        let wanted = resource.next_role > Role::Stopped && resource.is(RscFlags::MANAGED);
        if !wanted || !resource.children.is_empty() {
            return None;
        }
        resource.actions.iter().copied().find(|at| {
            let action = &self.actions[*at];
            let needed = !action.is(ActionFlags::OPTIONAL) || resource.running_on.is_empty();
            let is_start = action.task == Task::Start && action.node == Some(to);
            is_start && needed && !action.is(ActionFlags::RUNNABLE)
        })
    }

    fn explain_action(&self, at: ActionIdx) -> ActionReport {
        let action = &self.actions[at];
        let done = action.is(ActionFlags::RUNNABLE) || action.is(ActionFlags::PSEUDO);
        let before = action.before.iter().filter(|related| related.in_graph);
        let mut waits_for: Vec<String> = Vec::new();
        for related in before {
            let name = self.action_name(related.action);
            if !waits_for.contains(&name) {
                waits_for.push(name);
            }
        }
        let blocked = if done { Vec::new() } else { self.blocked_by(at) };
        let reason = action.reason.clone();
        ActionReport { name: self.action_name(at), reason, waits_for, blocked }
    }

    /// Names an action, as in "start of web on n1".
    pub fn action_name(&self, at: ActionIdx) -> String {
        let action = &self.actions[at];
        let node = action.node.map(|node| &*self[node].name);
        let on = node.map_or(String::new(), |node| format!(" on {node}"));
        match action.rsc {
            Some(rsc) => {
                let interval = match action.interval_ms() {
                    0 => String::new(),
                    interval => format!(" every {interval} ms"),
                };
                format!("{} of {}{interval}{on}", action.task, self[rsc].id)
            }
            None => format!("{}{on}", action.task),
        }
    }

    /// What keeps an action from being done: what it needs and cannot have, up to what is
    /// itself the cause.
    fn blocked_by(&self, at: ActionIdx) -> Vec<Arc<Cause>> {
        let mut causes = Vec::new();
        let mut seen = BTreeSet::new();
        let mut next = vec![at];
        while let Some(at) = next.pop() {
            if !seen.insert(at) {
                continue;
            }
            let action = &self.actions[at];
            let needs = action.before.iter().filter(|related| {
                let first = &self.actions[related.action];
                let makes_impossible = Relation::UNRUNNABLE_FIRST_BLOCKS
                    | Relation::FIRST_IMPLIES_THEN
                    | Relation::MIN_RUNNABLE;
                related.how.any(makes_impossible)
                    && !first.is(ActionFlags::RUNNABLE)
                    && !first.is(ActionFlags::OPTIONAL)
            });
            let before = next.len();
            next.extend(needs.map(|related| related.action));
            if next.len() == before {
                causes.push(Arc::new(self.blocked_itself(at)));
            }
        }
        causes
    }

    /// What is wrong with an action that waits for nothing that is impossible.
    fn blocked_itself(&self, at: ActionIdx) -> Cause {
        let action = &self.actions[at];
        if let Some((cause, rsc)) = self.hold_cause(at).zip(action.rsc) {
            return cause.of(self, rsc);
        }
        let name = self.action_name(at);
        let why = action.reason.as_deref();
        let unusable = action.node.filter(|node| !self.is_available(*node));
        let text = match (why, unusable) {
            (Some(why), _) => format!("{name} cannot run: {why}"),
            (None, Some(node)) => {
                format!("{name} cannot run: {} is not available", self[node].name)
            }
            (None, None) => format!("{name} cannot run"),
        };
        let mut cause = Cause::new("action", text);
        if why == Some("no quorum") {
            let policy = causes::option(self, "no-quorum-policy");
            cause = cause.after(Some(&policy));
        }
        if let Some(rsc) = action.rsc {
            cause = cause.of(self, rsc);
            let ledger = self.cluster().reasons.as_deref();
            for node in &self[rsc].running_on {
                let failure = ledger.and_then(|ledger| ledger.failure(rsc, *node));
                cause = cause.after(failure);
            }
        }
        match action.node {
            Some(node) => cause.at(self, node),
            None => cause,
        }
    }

    fn explain_fencing(&self, ledger: &Ledger) -> Vec<FenceReport> {
        let mut fencing = Vec::new();
        for at in self.actions.latest_first() {
            let action = &self.actions[at];
            if action.task != Task::Stonith || action.is(ActionFlags::OPTIONAL) {
                continue;
            }
            let Some(node) = action.node else { continue };
            let task = action.meta("stonith_action").unwrap_or("(null)").to_owned();
            let mut causes = ledger.fencing.get(&node).cloned().unwrap_or_default();
            if causes.is_empty() {
                causes.push(Arc::new(self.fenced_itself(node, at)));
            }
            let reason = action.reason.clone();
            fencing.push(FenceReport { task, node: Arc::clone(&self[node].name), reason, causes });
        }
        fencing
    }

    /// A node that nobody asked to be fenced: it is unclean from the beginning, or a device
    /// must unfence it, or a guest's container is restarted.
    fn fenced_itself(&self, node: NodeIdx, at: ActionIdx) -> Cause {
        let why = self.actions[at].reason.as_deref();
        let is_unseen = self[node].unseen && !self[node].is_remote();
        let text = match why {
            Some("node is unclean") if is_unseen => {
                "it has not been seen since the cluster started (startup-fencing)".to_owned()
            }
            Some(why) => why.to_owned(),
            None => causes::unavailable(self, node).text,
        };
        Cause::new("fencing", text).at(self, node)
    }

    /// Whether a resource is one that was removed from the configuration.
    pub fn is_removed(&self, rsc: RscIdx) -> bool {
        self[rsc].is(RscFlags::REMOVED)
    }
}
