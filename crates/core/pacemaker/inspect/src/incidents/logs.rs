//! Converts the events from a log, for nodes and periods without a journal.

use event_journal::{Action, ActionResult, Decision, Event, Fencing, NodeServices, PlannedChange};
use pcmk_types::key::clone_strip;
use pcmk_types::ocf;

use super::entry::{CONTROLLER, Entry, Fact, UNKNOWN_INTERVAL};
use crate::failover::ClusterEvent;

/// The entries for an event that `node` has logged.
pub fn from_log(time_ms: i64, node: &str, logged: ClusterEvent) -> Vec<Entry> {
    let facts = match convert(time_ms, node, &logged) {
        Some(events) => events.into_iter().map(Fact::Converted).collect(),
        None => vec![Fact::Logged(logged)],
    };
    facts.into_iter().map(|fact| Entry { time_ms, node: node.to_owned(), fact }).collect()
}

fn convert(time_ms: i64, logged_by: &str, logged: &ClusterEvent) -> Option<Vec<Event>> {
    let busy = Event::DcBusy { is_recheck: false };
    let action = |name: &str, node: &str, interval_ms| {
        let (task, resource) = name.split_once(" of ")?;
        let (resource, task, is_copy) = (resource.to_owned(), task.to_owned(), node != logged_by);
        Some(Action { resource, task, node: node.to_owned(), interval_ms, key: 0, is_copy })
    };
    Some(match logged.clone() {
        ClusterEvent::TokenLost { .. } | ClusterEvent::MembersLeft { .. } => return None,
        ClusterEvent::NodeLost { node } => {
            vec![Event::NodeState { node, id: Some(0), is_member: false }]
        }
        ClusterEvent::NodeRejoined { node } => vec![
            Event::NodeState { node: node.clone(), id: Some(0), is_member: true },
            Event::ControllerJoined { node },
        ],
        ClusterEvent::ShuttingDown { node } => vec![Event::ShutdownRequested { node }],
        ClusterEvent::QuorumChanged { has_quorum } => {
            vec![Event::Quorum { quorate: has_quorum, members: 0 }]
        }
        ClusterEvent::DcLost { node } => vec![Event::DcLost { node }],
        ClusterEvent::DcElected { .. } => vec![Event::DcElected],
        ClusterEvent::Idle => vec![Event::DcIdle],
        ClusterEvent::CibChanged { description } => {
            vec![Event::StatusChanged { description }, busy]
        }
        ClusterEvent::FencingReason { message } => vec![fencing_reason(&message)?],
        ClusterEvent::ActionScheduled { summary } => planned_change(summary)?,
        ClusterEvent::FencingRequested { target } => {
            let (action, client) = ("fence".into(), CONTROLLER.into());
            vec![busy, Event::FencingRequested { target, action, client }]
        }
        ClusterEvent::FencingResult { target, result } => vec![Event::FencingFinished(Fencing {
            id: time_ms.to_string(),
            target,
            is_ok: result.starts_with("OK"),
            result,
            client: CONTROLLER.into(),
            ..Fencing::default()
        })],
        ClusterEvent::ActionInitiated { action: name, node } => {
            vec![busy, Event::ActionStarted(action(&name, &node, 0)?)]
        }
        ClusterEvent::ActionResult { action: name, node, result } => {
            vec![Event::ActionFinished(action(&name, &node, 0)?, parse_result(result))]
        }
        ClusterEvent::MonitorFailed { node, resource, result } => {
            let monitor = action(&format!("monitor of {resource}"), &node, UNKNOWN_INTERVAL)?;
            vec![Event::ActionFinished(monitor, parse_result(result))]
        }
    })
}

fn parse_result(text: String) -> ActionResult {
    let is_named = |exit: &i32| ocf::agent_status_text(*exit).eq_ignore_ascii_case(&text);
    let exit = [ocf::OK, ocf::NOT_RUNNING].into_iter().find(is_named);
    ActionResult { exit, has_failed: exit != Some(ocf::OK), text, ..ActionResult::default() }
}

/// Parses `Cluster node n2 will be fenced: REASON` or `Client c wants to fence (off) n2 using ...`.
fn fencing_reason(message: &str) -> Option<Event> {
    if let Some((node, reason)) = message.split_once(" will be fenced: ") {
        let fencing = vec![(node.rsplit(' ').next()?.to_owned(), reason.to_owned())];
        return Some(Event::Decision(Decision { fencing, ..Decision::default() }));
    }
    let (client, rest) = message.strip_prefix("Client ")?.split_once(" wants to fence (")?;
    let (action, rest) = rest.split_once(") ")?;
    let target = rest.split(' ').next()?.to_owned();
    Some(Event::FencingRequested { target, action: action.into(), client: client.into() })
}

/// Parses a line such as `Move vip ( n2 -> n3 )`. It also shows where the resource was active, whose
/// start may be older than the log.
fn planned_change(summary: String) -> Option<Vec<Event>> {
    let words: Vec<&str> = summary.split(' ').collect();
    let resource = clone_strip(words.get(1)?).to_owned();
    let source = match words[..] {
        ["Move", _, "(", node, "->", ..] | ["Stop", _, "(", node, ")", ..] => Some(NodeServices {
            node: node.to_owned(),
            is_online: false,
            started: vec![resource.clone()],
            promoted: Vec::new(),
        }),
        _ => None,
    };
    let changes = vec![PlannedChange { resource, summary }];
    let decision = Event::Decision(Decision { changes, ..Decision::default() });
    let source = source.map(|it| Event::Services {
        nodes: vec![it],
        fence_devices: Vec::new(),
        bundles: None,
        containers: [].into(),
    });
    Some(source.into_iter().chain([decision]).collect())
}
