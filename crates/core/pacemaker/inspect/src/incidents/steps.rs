//! Describes the entries one by one.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use event_journal::{Action, ActionResult, Decision, Event, RingChange, RingMember};
use serde::{Deserialize, Serialize};

use super::entry::{Entry, Fact, before, is_controller, name_of, seconds, span_ms};
use super::merge::{is_failure, is_probe};
use crate::failover::ClusterEvent;

/// Equal steps that different nodes record within this time are one step.
const DUPLICATE_MS: i64 = 5000;

/// One line of a timeline.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    pub time_ms: i64,
    /// The time since the first step.
    pub elapsed_ms: u64,
    /// The node that recorded it first.
    pub node: String,
    pub kind: String,
    pub text: String,
    /// For the result of an action or of fencing: the time since it was initiated.
    pub duration_ms: Option<u64>,
    /// The last lines that a failed agent printed.
    pub output: Vec<String>,
}

pub(super) fn steps<'a>(entries: impl Iterator<Item = &'a Entry>) -> Vec<Step> {
    let mut builder = Builder::default();
    entries.for_each(|entry| builder.add(entry));
    let mut steps = builder.steps;
    steps.sort_by_key(|step| step.time_ms);
    let mut kept: BTreeMap<String, (i64, String)> = BTreeMap::new();
    steps.retain(|step| {
        let is_repeated = kept.get(&step.text).is_some_and(|(time_ms, node)| {
            let is_periodic = step.kind == "quorum";
            step.time_ms - time_ms <= DUPLICATE_MS && (*node != step.node || is_periodic)
        });
        if !is_repeated {
            kept.insert(step.text.clone(), (step.time_ms, step.node.clone()));
        }
        !is_repeated
    });
    let began_ms = steps.first().map_or(0, |step| step.time_ms);
    steps.iter_mut().for_each(|step| step.elapsed_ms = span_ms(began_ms, step.time_ms));
    steps
}

/// Adds a first step for the last sign of health, if that is earlier than all events.
pub(super) fn begin_at(steps: &mut Vec<Step>, began_ms: i64) {
    let Some(first) = steps.first().filter(|first| first.time_ms > began_ms) else { return };
    let (kind, text) = ("last_contact".to_owned(), "Last sign of health".to_owned());
    let (node, output) = (first.node.clone(), Vec::new());
    let step =
        Step { time_ms: began_ms, elapsed_ms: 0, node, kind, text, duration_ms: None, output };
    steps.insert(0, step);
    steps.iter_mut().for_each(|step| step.elapsed_ms = span_ms(began_ms, step.time_ms));
}

#[derive(Default)]
struct Builder<'a> {
    steps: Vec<Step>,
    /// When each pending action and fencing was initiated, by its description.
    pending: BTreeMap<String, i64>,
    quorate: BTreeMap<&'a str, bool>,
    /// The monitors whose last result was a failure.
    failed: BTreeSet<Action>,
}

impl<'a> Builder<'a> {
    fn add(&mut self, entry: &'a Entry) {
        let event = match &entry.fact {
            Fact::Event(event) | Fact::Converted(event) => event,
            Fact::Unrecorded { .. } => return,
            Fact::Logged(logged) => {
                self.push(entry, logged_kind(logged), logged);
                return;
            }
        };
        match event {
            Event::Membership(change) => self.add_ring_change(entry, change),
            Event::Quorum { quorate, .. } => {
                // A timeline usually begins with quorum.
                if self.quorate.insert(&entry.node, *quorate).unwrap_or(true) != *quorate {
                    self.push(
                        entry,
                        "quorum",
                        ClusterEvent::QuorumChanged { has_quorum: *quorate },
                    );
                }
            }
            Event::Decision(decision) => self.add_decision(entry, decision),
            Event::ActionStarted(action) => {
                self.pending.insert(describe(action), entry.time_ms);
                self.push(entry, "action", format_args!("Initiated {}", describe(action)));
            }
            Event::ActionFinished(action, result) => self.add_result(entry, action, result),
            Event::FencingRequested { target, action, client } if action != "on" => {
                self.pending.insert(target.clone(), entry.time_ms);
                let by =
                    if is_controller(client) { String::new() } else { format!(" for {client}") };
                self.push(entry, "fencing", format_args!("Requested fencing of {target}{by}"));
            }
            Event::FenceAgentFailed { device, target, result, output } => {
                let text = format!("Fence device {device} failed for {target}: {result}");
                self.push(entry, "fence_agent", text).output.clone_from(output);
            }
            Event::FencingFinished(it) => {
                let since_ms = self.pending.remove(&it.target).filter(|_| it.action != "on");
                let operation = if it.action == "on" { "unfencing" } else { "fencing" };
                let result = if it.is_manual { "confirmed by hand" } else { &it.result };
                let text = format!("Result of {operation} {}: {result}", it.target);
                self.push(entry, "fencing_result", text).duration_ms =
                    since_ms.map(|since_ms| span_ms(since_ms, entry.time_ms));
            }
            _ => {
                if let Some((kind, text)) = describe_simple(&entry.node, event) {
                    self.push(entry, kind, text);
                }
            }
        }
    }

    fn add_ring_change(&mut self, entry: &Entry, change: &RingChange) {
        let list = |members: &[RingMember], describe: fn(&RingMember) -> String| {
            members.iter().map(describe).collect::<Vec<_>>().join(" ")
        };
        if !change.failed.is_empty() {
            let text = format!("Last token rotation with {}", list(&change.failed, name_of));
            self.push(entry, "last_contact", text).time_ms =
                before(entry.time_ms, change.last_rotation_ms);
            self.push(entry, "token_lost", "Corosync suspects a node failure").time_ms =
                before(entry.time_ms, change.suspected_ms);
        }
        let departed = [&change.failed[..], &change.left].concat();
        if !departed.is_empty() {
            let node_ids = list(&departed, |member| member.id.to_string());
            self.push(entry, "membership", ClusterEvent::MembersLeft { node_ids });
        }
        for member in change.joined.iter().map(name_of).filter(|name| *name != entry.node) {
            self.push(entry, "node_joined", format_args!("Node {member} joined the membership"));
        }
    }

    fn add_decision(&mut self, entry: &Entry, decision: &Decision) {
        for (node, reason) in &decision.fencing {
            self.push(entry, "decision", format_args!("Node {node} will be fenced: {reason}"));
        }
        for change in &decision.changes {
            self.push(entry, "decision", format_args!("Scheduled: {}", change.summary));
        }
        if decision.omitted > 0 {
            self.push(entry, "decision", format_args!("Scheduled: {} more", decision.omitted));
        }
    }

    fn add_result(&mut self, entry: &Entry, action: &Action, result: &ActionResult) {
        let reason = result.reason.as_ref().map(|it| format!(" ({it})")).unwrap_or_default();
        let (name, outcome) = (describe(action), format!("{}{reason}", result.text));
        let step = if action.task != "monitor" {
            let since_ms = self.pending.remove(&name);
            let step =
                self.push(entry, "action_result", format_args!("Result of {name}: {outcome}"));
            step.duration_ms = since_ms.map(|since_ms| span_ms(since_ms, entry.time_ms));
            step
        } else if is_failure(action, result) {
            self.failed.insert(action.clone());
            let task = if is_probe(action) { "Probe" } else { "Monitor" };
            let text =
                format!("{task} of {} on {} failed: {outcome}", action.resource, action.node);
            self.push(entry, "monitor_failed", text)
        } else if is_probe(action) {
            let text = format!("Probe of {} on {}: {outcome}", action.resource, action.node);
            self.push(entry, "probe", text)
        } else if self.failed.remove(action) {
            self.push(entry, "action_result", format_args!("Result of {name}: {outcome}"))
        } else {
            return;
        };
        step.output.clone_from(&result.output);
    }

    fn push(&mut self, entry: &Entry, kind: &str, text: impl Display) -> &mut Step {
        self.steps.push(Step {
            time_ms: entry.time_ms,
            elapsed_ms: 0,
            node: entry.node.clone(),
            kind: kind.to_owned(),
            text: text.to_string(),
            duration_ms: None,
            output: Vec::new(),
        });
        self.steps.last_mut().expect("it was just added")
    }
}

fn describe(action: &Action) -> String {
    format!("{} of {} on {}", action.task, action.resource, action.node)
}

fn logged_kind(logged: &ClusterEvent) -> &'static str {
    match logged {
        ClusterEvent::TokenLost { .. } => "token_lost",
        ClusterEvent::MembersLeft { .. } => "membership",
        _ => "decision",
    }
}

/// The kind and the text of an event that is always one step, or `None` if it is not shown.
fn describe_simple(recorder: &str, event: &Event) -> Option<(&'static str, String)> {
    let state = |up: &bool| if *up { "up" } else { "down" };
    Some(match event {
        Event::DaemonStarted { daemon, .. } | Event::DaemonStopped { daemon, .. }
            if daemon == "corosync" || daemon == "pacemakerd" =>
        {
            let verb =
                if matches!(event, Event::DaemonStarted { .. }) { "started" } else { "exited" };
            ("daemon", format!("{daemon} {verb} on {recorder}"))
        }
        Event::DaemonFailed { node, daemon, reason } => {
            ("daemon", format!("{daemon} on {} {reason}", node.as_deref().unwrap_or(recorder)))
        }
        Event::Reset { reason } => ("daemon", format!("{recorder} resets itself: {reason}")),
        Event::EventsDropped { count } => {
            ("gap", format!("{count} events of {recorder} could not be written"))
        }
        Event::Link { peer, link, up } => {
            ("link", format!("Link {link} from {recorder} to {} is {}", name_of(peer), state(up)))
        }
        Event::Interface { up } => {
            ("link", format!("The network interface of {recorder} is {}", state(up)))
        }
        Event::Paused { ms } => {
            ("pause", format!("Corosync on {recorder} was paused for {}", seconds(*ms)))
        }
        Event::PacketsRejected { address, reason, .. } => {
            ("packets_rejected", format!("{recorder} rejects packets from {address}: {reason}"))
        }
        Event::NodeState { node, is_member: false, .. } => {
            ("node_lost", ClusterEvent::NodeLost { node: node.clone() }.to_string())
        }
        Event::NodeState { node, id: None | Some(0), .. } => {
            ("node_joined", ClusterEvent::NodeRejoined { node: node.clone() }.to_string())
        }
        Event::ShutdownRequested { node } => {
            ("shutdown", ClusterEvent::ShuttingDown { node: node.clone() }.to_string())
        }
        Event::DcLost { node } => {
            ("election", ClusterEvent::DcLost { node: node.clone() }.to_string())
        }
        Event::DcElected => ("election", format!("Node {recorder} is the DC")),
        // The controllers only update their own options, and copy the CIB to a node that joins.
        Event::ConfigChanged { client, .. } if !is_controller(client) => {
            ("change", describe_config_change(event)?)
        }
        Event::StatusChanged { description } => ("change", description.clone()),
        Event::Hold { task, reason, remedy } => {
            ("hold", format!("A {task} action is held because {reason}. {remedy}"))
        }
        _ => return None,
    })
}

pub(super) fn describe_config_change(event: &Event) -> Option<String> {
    let Event::ConfigChanged { user, client, origin, changes } = event else { return None };
    let user = user.as_deref().unwrap_or("an unknown user");
    let on = if origin.is_empty() { String::new() } else { format!(" on {origin}") };
    let more = if changes.len() > 3 { ", and more" } else { "" };
    let changes = changes[..changes.len().min(3)].join(", ");
    Some(format!("Configuration change by {user} ({client}{on}): {changes}{more}"))
}
