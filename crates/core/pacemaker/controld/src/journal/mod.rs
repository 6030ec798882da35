//! Derives events for the event journal from the CIB. Nothing here affects a decision.

mod services;

use std::fmt::Display;

use event_journal::{Event, TICKET_CHANGE, single_line};
use sansio::edge::Level;

use crate::dc::cib_diff::{Change, ChangeKind};
use crate::nodes::Nodes;
use crate::runtime::Runtime;
pub(crate) use services::ServiceSnapshots;

/// Logs and records that the DC withholds an action.
pub(crate) fn report_hold(rt: &mut Runtime, task: impl Display, reason: &str, remedy: &str) {
    rt.log(Level::Warning, format!("A {task} action is held because {reason}. {remedy}"));
    let (task, reason, remedy) = (task.to_string(), single_line(reason), remedy.to_owned());
    rt.journal(&Event::Hold { task, reason, remedy });
}

/// Records the shutdown requests of remote nodes. Every node does so, as for a cluster node's
/// request, so that the cause is known while the former DC does not answer.
pub(crate) fn record_remote_shutdowns(rt: &mut Runtime, changes: &[Change<'_>]) {
    for node in changes.iter().filter_map(remote_shutdown) {
        rt.journal(&Event::ShutdownRequested { node: node.to_owned() });
    }
}

/// Records the first change in a patchset that may make the DC move resources.
pub(crate) fn on_patch(rt: &mut Runtime, nodes: &Nodes, changes: &[Change<'_>]) {
    if let Some(description) = changes.iter().find_map(|it| describe_status_change(it, nodes)) {
        rt.journal(&Event::StatusChanged { description });
    }
}

/// The remote node whose `shutdown` attribute a change sets. A remote node's ID is its name.
fn remote_shutdown<'a>(change: &Change<'a>) -> Option<&'a str> {
    let node = change.node_id().filter(|id| id.parse::<u32>().is_err())?;
    let element =
        change.element().filter(|_| matches!(change.kind(), ChangeKind::TransientAttributes))?;
    let mut pairs = std::iter::once(element).chain(element.descendants());
    let request = pairs.find(|pair| pair.attr("name") == Some("shutdown"))?;
    request.attr("value").is_some_and(|value| value != "0").then_some(node)
}

/// Describes a change of the status section that can move resources, without its value. Fail counts
/// and shutdown requests are left out, because they follow from other events.
fn describe_status_change(change: &Change<'_>, nodes: &Nodes) -> Option<String> {
    let on = || {
        let id = change.node_id()?;
        Some(id.parse().ok().and_then(|id| nodes.name_of(id)).unwrap_or_else(|| id.to_owned()))
    };
    let name = || {
        change.element().and_then(|element| {
            std::iter::once(element).chain(element.descendants()).find_map(|it| it.attr("name"))
        })
    };
    let text = match change.kind() {
        ChangeKind::Tickets => TICKET_CHANGE.to_owned(),
        ChangeKind::HistoryDeleted => {
            format!("History of {} deleted on {}", change.resource_id()?, on()?)
        }
        ChangeKind::TransientAttributes => {
            // A deletion has only the pair's ID, which usually ends with its name.
            let prefix = format!("status-{}-", change.node_id()?);
            let name_in_id = || change.pair_id().map(|id| id.strip_prefix(&prefix).unwrap_or(id));
            let name = name().or_else(name_in_id)?;
            let is_consequence = ["fail-count-", "last-failure-", "shutdown", "#"];
            let is_health = name.starts_with("#health");
            if !is_health && is_consequence.iter().any(|part| name.contains(part)) {
                return None;
            }
            format!("Transient attribute change: {name} on {}", on()?)
        }
        _ => return None,
    };
    Some(single_line(&text))
}
