//! Explains a plan: where each score comes from, what rules nodes out, what actions wait for, and
//! why nodes are fenced.
//!
//! The facts come from the plan and from the ledger that was kept while it was computed
//! ([`sched_model::reasons`]). Nothing is calculated again. `summary` turns them into text for
//! administrators, and `trace` follows them to their root causes.

mod loops;
mod migration;
mod obstacles;
mod promotion;
mod restart;
mod state;
mod summary;
mod trace;

use std::collections::BTreeSet;
use std::sync::Arc;

use pcmk_types::Task;
use sched_model::reasons::{Cause, ReasonLedger, ScoreStep};
use sched_model::{ActionFlags, ActionIdx, NodeIdx, OrderingFlags, Role, RscFlags, RscIdx};

use crate::causes;
use crate::plan::Plan;

pub use self::obstacles::join_with_and;
pub use self::summary::{NO_ACTION, Summary};
pub use self::trace::{Subject, Trace, Tracer};

/// The reasons for all decisions of a plan.
#[derive(Debug, Clone)]
pub struct Explanation {
    /// All resources, each followed by its children.
    pub resources: Vec<ResourceReport>,
    /// The nodes that will be fenced or unfenced.
    pub fencing: Vec<FenceReport>,
}

/// The decisions about one resource, with their reasons.
#[derive(Debug, Clone)]
pub struct ResourceReport {
    pub rsc: RscIdx,
    pub id: Arc<str>,
    pub role: Role,
    pub next_role: Role,
    /// The nodes on which the resource is active.
    pub from: Vec<Arc<str>>,
    /// The assigned node.
    pub to: Option<Arc<str>>,
    /// Whether the resource is an inactive primitive that was not assigned to a node.
    pub stays_stopped: bool,
    /// Whether the resource was assigned to a node, but its start is unrunnable.
    pub cannot_start: bool,
    /// The upstream function under whose name the resource's scores were last reported.
    pub phase: Option<&'static str>,
    /// The resource's allowed nodes, sorted by name.
    pub nodes: Vec<NodeReport>,
    /// The causes that keep the resource off all nodes without changing its scores.
    pub refusals: Vec<Arc<Cause>>,
    /// The resource's required actions, and its start if that cannot run.
    pub actions: Vec<ActionReport>,
}

/// The score of a resource on one node.
#[derive(Debug, Clone)]
pub struct NodeReport {
    pub index: NodeIdx,
    pub node: Arc<str>,
    /// The score as it was last reported.
    pub score: i32,
    /// The contributions that add up to `score`.
    pub steps: Vec<ScoreStep>,
    /// The changes after that report.
    pub later: Vec<ScoreStep>,
    /// The causes that rule the node out. Empty if the resource could run there.
    pub ruled_out: Vec<Arc<Cause>>,
    /// The resource is assigned to this node.
    pub chosen: bool,
}

#[derive(Debug, Clone)]
pub struct ActionReport {
    /// The task, resource and node, as in "start of web on n1".
    pub name: String,
    pub reason: Option<String>,
    /// The names of the action's inputs in the graph.
    pub waits_for: Vec<String>,
    /// Why the action cannot run. Empty if it can.
    pub blocked: Vec<Arc<Cause>>,
}

/// The fencing or unfencing of a node.
#[derive(Debug, Clone)]
pub struct FenceReport {
    /// The fencing action, such as `reboot`, `off` or `on`.
    pub task: String,
    pub node: Arc<str>,
    /// The reason that the transition summary shows.
    pub reason: Option<String>,
    pub causes: Vec<Arc<Cause>>,
    /// False if it waits for an action that cannot run, such as the stop of a guest's container.
    pub is_in_graph: bool,
    /// The resource that contains the node, if that is a guest.
    pub container: Option<Arc<str>>,
    /// The `priority-fencing-delay` that applies to it, in seconds.
    pub delay_s: u32,
}

impl Plan {
    /// Explains all resources and all fencing. `None` if no reasons were kept.
    pub fn explanation(&self) -> Option<Explanation> {
        let ledger = self.cluster().reasons.as_deref()?;
        let mut resources = Vec::new();
        for rsc in self.top_level.clone() {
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

    /// Whether this partition has no quorum, and other cluster nodes may form one that has.
    pub fn is_isolated(&self) -> bool {
        !self.quorate && self.nodes.iter().any(|node| !node.online && !node.is_remote())
    }

    /// Whether a primitive must be stopped or promoted, but cannot.
    pub fn is_stalled(&self, rsc: RscIdx) -> bool {
        [Task::Stop, Task::Promote].iter().any(|task| self.unrunnable(rsc, task).is_some())
    }

    /// The node on which a primitive is active once the transition has succeeded.
    pub fn final_node(&self, rsc: RscIdx) -> Option<NodeIdx> {
        let runs = self[rsc].next_role > Role::Stopped && self.unrunnable_start(rsc).is_none();
        self[rsc].assigned_node().filter(|_| runs)
    }

    fn explain_tree(&self, ledger: &ReasonLedger, rsc: RscIdx, into: &mut Vec<ResourceReport>) {
        into.push(self.explain_resource(ledger, rsc));
        for child in &self[rsc].children {
            self.explain_tree(ledger, *child, into);
        }
    }

    /// The nodes that can explain a placement. That a connection cannot run on a remote node does not.
    fn explaining_nodes(&self, rsc: RscIdx) -> impl Iterator<Item = NodeIdx> {
        let is_connection = self[rsc].is_remote_connection;
        self.node_order.iter().copied().filter(move |it| !(is_connection && self[*it].is_remote()))
    }

    fn explain_resource(&self, ledger: &ReasonLedger, rsc: RscIdx) -> ResourceReport {
        let resource = &self[rsc];
        let snapshot = ledger.last_snapshot(rsc);
        let name = |node: NodeIdx| Arc::clone(&self[node].name);
        let to = resource.assigned_node();
        let nodes = self.explaining_nodes(rsc);
        let nodes = nodes.filter_map(|node| self.explain_node(ledger, rsc, node));
        let is_primitive = resource.children.is_empty();
        let nodes: Vec<NodeReport> = nodes.collect();
        let mut refusals = Vec::new();
        // A cause that blocks an instance also applies to its members.
        let mut idx = Some(rsc);
        while let Some(rsc) = idx {
            refusals.extend(ledger.blockers.get(&rsc).into_iter().flatten().cloned());
            idx = self[rsc].parent;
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
            cannot_start: self.unrunnable_start(rsc).is_some(),
            phase: snapshot.map(|snapshot| snapshot.phase),
            nodes,
            refusals,
            actions: self.explain_actions(rsc),
        }
    }

    /// The cause for a resource that has no allowed nodes in an opt-in cluster.
    fn nowhere_allowed(&self, rsc: RscIdx) -> Cause {
        let option = causes::option(self, "symmetric-cluster");
        let text = format!("no location constraint allows a node, and {}", option.text);
        Cause::new("option", text)
            .with_resource_origin(self, rsc)
            .with_origins_of(Some(&option))
            .with_remedy("Add a location constraint for each node that may run it.")
    }

    fn explain_node(
        &self,
        ledger: &ReasonLedger,
        rsc: RscIdx,
        node: NodeIdx,
    ) -> Option<NodeReport> {
        let entry = self[rsc].allowed.get(node)?;
        let all = ledger.score_history(rsc).map_or(&[][..], |history| &history.steps);
        let snapshot = ledger.last_snapshot(rsc);
        let reported = snapshot.map_or(all, |snapshot| &snapshot.steps);
        let of_node = |steps: &[ScoreStep]| -> Vec<ScoreStep> {
            steps.iter().filter(|step| step.node == node).cloned().collect()
        };
        let (steps, later) =
            (of_node(reported), of_node(all.get(reported.len()..).unwrap_or_default()));
        let score = snapshot.and_then(|snapshot| {
            snapshot
                .scores
                .iter()
                .find(|(scored_node, _)| *scored_node == node)
                .map(|(_, score)| *score)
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
        // An inactive resource's unrunnable start stays optional, but it must be explained too.
        let impossible = self.unrunnable_start(rsc);
        let needed = actions.filter(|idx| {
            !self.actions[*idx].is(ActionFlags::OPTIONAL) || Some(*idx) == impossible
        });
        needed.map(|idx| self.explain_action(idx)).collect()
    }

    /// The unrunnable start of a primitive that is assigned to a node and should run.
    fn unrunnable_start(&self, rsc: RscIdx) -> Option<ActionIdx> {
        let resource = &self[rsc];
        let to = resource.assigned_node()?;
        let wanted = resource.next_role > Role::Stopped && resource.is(RscFlags::MANAGED);
        if !wanted || !resource.children.is_empty() {
            return None;
        }
        resource.actions.iter().copied().find(|idx| {
            let action = &self.actions[*idx];
            let needed = !action.is(ActionFlags::OPTIONAL) || resource.running_on.is_empty();
            let is_start = action.task == Task::Start && action.node == Some(to);
            is_start && needed && !action.is(ActionFlags::RUNNABLE)
        })
    }

    fn explain_action(&self, idx: ActionIdx) -> ActionReport {
        let action = &self.actions[idx];
        let can_run = action.is(ActionFlags::RUNNABLE) || action.is(ActionFlags::PSEUDO);
        let before = action.before.iter().filter(|related| related.in_graph);
        let mut waits_for: Vec<String> = Vec::new();
        for related in before {
            let name = self.action_name(related.action);
            if !waits_for.contains(&name) {
                waits_for.push(name);
            }
        }
        let blocked = if can_run { Vec::new() } else { self.blocked_by(idx) };
        let reason = action.reason.clone();
        ActionReport { name: self.action_name(idx), reason, waits_for, blocked }
    }

    /// Names an action, as in "start of web on n1".
    pub fn action_name(&self, idx: ActionIdx) -> String {
        let action = &self.actions[idx];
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

    /// Follows the unrunnable inputs of an action back to the actions that are the root causes.
    fn blocked_by(&self, idx: ActionIdx) -> Vec<Arc<Cause>> {
        let mut causes = Vec::new();
        let mut seen = BTreeSet::new();
        let mut next = vec![idx];
        while let Some(idx) = next.pop() {
            if !seen.insert(idx) {
                continue;
            }
            let action = &self.actions[idx];
            let needs = action.before.iter().filter(|related| {
                let first = &self.actions[related.action];
                let makes_impossible = OrderingFlags::UNRUNNABLE_FIRST_BLOCKS
                    | OrderingFlags::FIRST_IMPLIES_THEN
                    | OrderingFlags::MIN_RUNNABLE;
                related.relation.intersects(makes_impossible)
                    && !first.is(ActionFlags::RUNNABLE)
                    && !first.is(ActionFlags::OPTIONAL)
            });
            let before = next.len();
            next.extend(needs.map(|related| related.action));
            if next.len() == before {
                causes.push(Arc::new(self.root_cause(idx)));
            }
        }
        causes
    }

    /// Why an action is unrunnable although none of its inputs is.
    fn root_cause(&self, idx: ActionIdx) -> Cause {
        let action = &self.actions[idx];
        if let Some((cause, rsc)) = self.hold_cause(idx).zip(action.rsc) {
            return cause.with_resource_origin(self, rsc);
        }
        let name = self.action_name(idx);
        let reason = action.reason.as_deref();
        let unusable = action.node.filter(|node| !self.is_available(*node));
        let text = match (reason, unusable) {
            (Some(reason), _) => format!("{name} cannot run: {reason}"),
            (None, Some(node)) => {
                format!("{name} cannot run: {} is not available", self[node].name)
            }
            (None, None) => match action.node.and_then(|node| self.unmonitored_cause(node)) {
                Some(cause) => format!("{name} cannot run: {}", cause.text),
                None => format!("{name} cannot run"),
            },
        };
        let first =
            reason.and_then(|it| it.strip_prefix("unrunnable ").or(it.strip_prefix("required ")));
        let first = first.and_then(|it| self.find(it.split(' ').next()?));
        let mut cause = Cause::new("action", text).depending_on(first);
        if reason == Some("no quorum") {
            let policy = causes::option(self, "no-quorum-policy");
            cause = cause.with_origins_of(Some(&policy));
        }
        if let Some(rsc) = action.rsc {
            cause = cause.with_resource_origin(self, rsc);
            let ledger = self.cluster().reasons.as_deref();
            for node in &self[rsc].running_on {
                let failure = ledger.and_then(|ledger| ledger.failure(rsc, *node));
                cause = cause.with_origins_of(failure);
            }
        }
        match action.node {
            Some(node) => cause.with_node_origin(self, node),
            None => cause,
        }
    }

    fn explain_fencing(&self, ledger: &ReasonLedger) -> Vec<FenceReport> {
        let mut fencing = Vec::new();
        for idx in self.actions.latest_first() {
            let action = &self.actions[idx];
            if action.task != Task::Stonith || action.is(ActionFlags::OPTIONAL) {
                continue;
            }
            let Some(node) = action.node else { continue };
            let task = action.meta("stonith_action").unwrap_or("(null)").to_owned();
            let mut causes = ledger.fencing.get(&node).cloned().unwrap_or_default();
            if causes.is_empty() {
                causes.push(Arc::new(self.default_fencing_cause(node, idx)));
            }
            let reason = action.reason.clone();
            let container = self.guest_container(node).map(|it| Arc::clone(&self[it].id));
            let (node, is_in_graph) =
                (Arc::clone(&self[node].name), action.is(ActionFlags::ADDED_TO_GRAPH));
            let delay = action.meta("priority-fencing-delay");
            let delay_s = delay.and_then(|it| it.parse().ok()).unwrap_or(0);
            fencing.push(FenceReport {
                task,
                node,
                reason,
                causes,
                is_in_graph,
                container,
                delay_s,
            });
        }
        fencing
    }

    /// The cause of a fencing for which the ledger has none: the node was unclean from the start, a
    /// device must unfence it, or a guest's container is restarted.
    fn default_fencing_cause(&self, node: NodeIdx, idx: ActionIdx) -> Cause {
        let reason = self.actions[idx].reason.as_deref();
        let is_unseen = self[node].unseen && !self[node].is_remote();
        let text = match reason {
            Some("node is unclean") if is_unseen => {
                "it has not been seen since the cluster started (startup-fencing)".to_owned()
            }
            Some(reason) => reason.to_owned(),
            None => causes::unavailable(self, node).text,
        };
        Cause::new("fencing", text).with_node_origin(self, node)
    }

    /// Whether a resource is one that was removed from the configuration.
    pub fn is_removed(&self, rsc: RscIdx) -> bool {
        self[rsc].is(RscFlags::REMOVED)
    }
}
