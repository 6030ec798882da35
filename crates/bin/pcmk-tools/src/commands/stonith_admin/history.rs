//! `--history` and `--last`: queries and prints the fencing history.

use ha_xml::Element;
use pcmk_proto::fencer::HistoryState::{Done, Failed, Pending};
use pcmk_proto::fencer::{Command, HistoryEntry, Incoming, options as flags};
use pcmk_types::codes::ReturnCode;
use pcmk_types::time::{LocalClock, Time, TimeFormat};

use super::client::{Client, without_controls};
use super::options::{DEFAULT_TIMEOUT_S, StonithAdminArgs};
use crate::output::Output;

/// `--last`, which ignores `--timeout`. A failed query counts as an empty history.
pub(super) fn print_last(
    args: &StonithAdminArgs,
    client: &mut Client,
    node: &str,
    output: &mut Output,
) {
    let history = match node.trim().parse::<u32>() {
        _ if !args.as_node_id => query(client, Some(node), 0, DEFAULT_TIMEOUT_S),
        Ok(id) if id > 0 => query(client, Some(node), flags::TARGET_IS_NODE_ID, DEFAULT_TIMEOUT_S),
        // No node has such an ID, and the query would crash Pacemaker's fencer.
        _ => Ok(Vec::new()),
    };
    let mut history = history.unwrap_or_default();
    history.retain(|event| event.0.action != "on");
    match last_success(&history).map(|event| event.0.completed.0) {
        Some(when) => {
            output
                .line(&format!("Node {node} last fenced at: {}", local_time(when).format_ctime()));
            let when = local_time(when).format(TimeFormat::LOCAL);
            output.element(Element::new("last-fenced").with("target", node).with("when", when));
        }
        None => output.line(&format!("Node {node} has never been fenced")),
    }
}

/// `--history`. The node `*` means all nodes.
pub(super) fn print(
    args: &StonithAdminArgs,
    client: &mut Client,
    node: &str,
    output: &mut Output,
) -> Result<(), ReturnCode> {
    let mut options = flags::SELF_FENCING;
    if args.cleanup {
        output.info(&format!("cleaning up fencing-history for node {node}"));
        options |= flags::CLEANUP;
    }
    if args.broadcast {
        output.info("gather fencing-history from all nodes");
        options |= flags::BROADCAST;
    }
    let target = Some(node).filter(|node| *node != "*");
    let history = query(client, target, options, args.timeout_s)?;
    if args.cleanup {
        return Ok(());
    }
    let latest = last_success(&history);
    let shown: Vec<(&Event, String)> = if args.verbose && !args.quiet {
        let describe =
            |index, event: &Event| event.describe(true, event.later_success(&history[..index]));
        history.iter().enumerate().map(|(index, event)| (event, describe(index, event))).collect()
    } else {
        latest.iter().map(|event| (*event, event.describe(false, None))).collect()
    };
    if args.fancy {
        output.line("Fencing history:");
    }
    let mut counted = shown.len();
    if args.quiet {
        // Pacemaker does not count the event whose timestamp it prints.
        counted = 0;
        latest.iter().for_each(|event| output.line(&event.0.completed.0.to_string()));
    } else {
        let bullet = if args.fancy { "  * " } else { "" };
        shown.iter().for_each(|(_, text)| output.line(&format!("{bullet}{text}")));
    }
    let plural = if counted == 1 { "" } else { "s" };
    output.line(&format!("{counted} event{plural} found"));
    let list =
        Element::new("list").with("name", "fencing history").with("count", shown.len().to_string());
    output.element(shown.iter().map(|(event, _)| event.element()).fold(list, Element::child));
    Ok(())
}

/// Queries the history, and sorts it: pending events first, and then the others from the newest.
fn query(
    client: &mut Client,
    node: Option<&str>,
    options: i32,
    timeout_s: i64,
) -> Result<Vec<Event>, ReturnCode> {
    let node = node.map(without_controls);
    let reply = client.call(Command::History(node.as_deref()), options, timeout_s)?;
    let events = Incoming(reply.root()).history().map(Event);
    let (pending, mut complete): (Vec<_>, Vec<_>) = events.partition(|event| !event.is_complete());
    complete.sort_by_key(|event| std::cmp::Reverse(event.0.completed));
    Ok(pending.into_iter().rev().chain(complete).collect())
}

/// The most recent successful event. Pacemaker's `--history` prints the oldest one as the last.
fn last_success(history: &[Event]) -> Option<&Event> {
    history.iter().filter(|event| event.0.state == Done).max_by_key(|event| event.0.completed)
}

/// The time with the current UTC offset, even if another offset applied then.
fn local_time(epoch_s: i64) -> Time {
    Time::at(LocalClock { epoch_s, ..crate::times::local_now() })
}

/// One fencing operation in the history.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Event(HistoryEntry);

impl Event {
    fn is_complete(&self) -> bool {
        matches!(self.0.state, Done | Failed)
    }

    fn time(&self) -> String {
        let micros = u32::try_from(self.0.completed.1 / 1000).unwrap_or(0);
        local_time(self.0.completed.0)
            .format(TimeFormat { micros: Some(micros), ..TimeFormat::LOCAL })
    }

    /// The node that later executed the same action on the same target successfully. `newer` is the
    /// part of the sorted history before this event. A success by the same delegate is preferred.
    fn later_success<'a>(&self, newer: &'a [Self]) -> Option<&'a str> {
        let is_later_success = |other: &&Self| {
            other.0.state == Done
                && other.0.target.eq_ignore_ascii_case(&self.0.target)
                && other.0.action == self.0.action
                && other.0.completed > self.0.completed
        };
        let has_same_delegate =
            |other: &&Self| self.0.delegate.is_none() || other.0.delegate == self.0.delegate;
        let first = newer.iter().find(is_later_success)?;
        let best = newer.iter().filter(is_later_success).find(has_same_delegate).unwrap_or(first);
        Some(best.0.delegate.as_deref().unwrap_or("some node"))
    }

    /// The event's line in text output. `is_full_history` selects the label of the time, and
    /// `later` is the result of [`Event::later_success`].
    fn describe(&self, is_full_history: bool, later: Option<&str>) -> String {
        let action = match &*self.0.action {
            "on" => "unfencing",
            "off" => "turning off",
            action => action,
        };
        let state = match self.0.state {
            Done => "successful",
            Failed => "failed",
            Pending(_) => "pending",
        };
        let failed = self.0.state == Failed;
        let reason = self.0.reason.as_ref().filter(|_| failed).map(|reason| format!(" ({reason})"));
        let delegate = self.0.delegate.as_ref().filter(|_| self.is_complete());
        let mut text =
            format!("{action} of {} {state}{}: ", self.0.target, reason.unwrap_or_default());
        text.extend(delegate.map(|delegate| format!("delegate={delegate}, ")));
        text.push_str(&format!("client={}, origin={}", self.0.client, self.0.origin));
        if self.is_complete() {
            let label = match (is_full_history, failed) {
                (true, _) => "completed",
                (false, true) => "last-failed",
                (false, false) => "last-successful",
            };
            text.push_str(&format!(", {label}='{}'", self.time()));
        }
        let later = later.filter(|_| failed);
        text.extend(later.map(|later| format!(" (a later attempt from {later} succeeded)")));
        text
    }

    fn element(&self) -> Element {
        let element = Element::new("fence_event")
            .with("action", &*self.0.action)
            .with("target", &*self.0.target)
            .with("client", &*self.0.client)
            .with("origin", &*self.0.origin);
        let element = match self.0.state {
            Done => element.with("status", "success"),
            Failed => {
                element.with("status", "failed").with_opt("exit-reason", self.0.reason.as_deref())
            }
            Pending(state) => {
                element.with("status", "pending").with("extended-status", state.to_string())
            }
        };
        let completed = self.is_complete().then(|| self.time());
        element
            .with_opt("delegate", self.0.delegate.as_deref())
            .with_opt("completed", completed.as_deref())
    }
}

#[cfg(test)]
mod tests {
    use ha_xml::Document;

    use super::*;

    #[test]
    fn the_last_success_is_the_newest() {
        let history = [(4, 30), (2, 20), (2, 10)].map(|(state, date)| {
            let text = format!("<event st_state='{state}' st_date='{date}'/>");
            Event(HistoryEntry::read(Document::parse(text.as_bytes()).expect("XML").root()))
        });
        assert_eq!(last_success(&history), Some(&history[1]));
    }
}
