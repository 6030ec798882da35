//! What was fenced when, and by whom.

use pcmk_proto::fencer::HistoryState::{Done, Failed, Pending};
use pcmk_proto::fencer::{Command, HistoryEntry, Incoming, options as flags};
use pcmk_types::codes::{ExitCode, ReturnCode};
use pcmk_types::time::{LocalClock, Time, TimeFormat};

use super::client::{Client, printable};
use super::options::Asked;
use crate::output::Output;
use ha_xml::Element;

/// A history is asked for with this timeout where nobody gives one.
const TIMEOUT_S: i64 = 120;

/// One fencing.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Event(HistoryEntry);

impl Event {
    fn is_over(&self) -> bool {
        matches!(self.0.state, Done | Failed)
    }

    fn time(&self) -> String {
        let micros = u32::try_from(self.0.completed.1 / 1000).unwrap_or(0);
        local(self.0.completed.0).format(TimeFormat { micros: Some(micros), ..TimeFormat::LOCAL })
    }

    /// Who has done later what failed here, in a sorted history.
    fn done_later<'a>(&self, newer: &'a [Self]) -> Option<&'a str> {
        let same = |other: &&Self| {
            other.0.state == Done
                && other.0.target.eq_ignore_ascii_case(&self.0.target)
                && other.0.action == self.0.action
                && other.0.completed > self.0.completed
        };
        let by_same =
            |other: &&Self| self.0.delegate.is_none() || other.0.delegate == self.0.delegate;
        let first = newer.iter().find(same)?;
        let best = newer.iter().filter(same).find(by_same).unwrap_or(first);
        Some(best.0.delegate.as_deref().unwrap_or("some node"))
    }

    fn describe(&self, whole: bool, later: Option<&str>) -> String {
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
        let delegate = self.0.delegate.as_ref().filter(|_| self.is_over());
        let mut text =
            format!("{action} of {} {state}{}: ", self.0.target, reason.unwrap_or_default());
        text.extend(delegate.map(|delegate| format!("delegate={delegate}, ")));
        text.push_str(&format!("client={}, origin={}", self.0.client, self.0.origin));
        if self.is_over() {
            let what = match (whole, failed) {
                (true, _) => "completed",
                (false, true) => "last-failed",
                (false, false) => "last-successful",
            };
            text.push_str(&format!(", {what}='{}'", self.time()));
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
        let completed = self.is_over().then(|| self.time());
        element
            .with_opt("delegate", self.0.delegate.as_deref())
            .with_opt("completed", completed.as_deref())
    }
}

fn local(epoch_s: i64) -> Time {
    Time::at(LocalClock { epoch_s, ..crate::times::here() })
}

/// Asks for a history; what is under way comes first, then the newest.
fn ask(
    client: &mut Client,
    node: Option<&str>,
    options: i32,
    timeout_s: i64,
) -> Result<Vec<Event>, ReturnCode> {
    let node = node.map(printable);
    let answer = client.call(Command::History(node.as_deref()), options, timeout_s)?;
    let events = Incoming(answer.root()).history().map(Event);
    let (pending, mut over): (Vec<_>, Vec<_>) = events.partition(|event| !event.is_over());
    over.sort_by_key(|event| std::cmp::Reverse(event.0.completed));
    Ok(pending.into_iter().rev().chain(over).collect())
}

/// The most recent successful event. Pacemaker's `--history` prints the oldest one as the last.
fn last_success(history: &[Event]) -> Option<&Event> {
    history.iter().filter(|event| event.0.state == Done).max_by_key(|event| event.0.completed)
}

/// `--last`.
pub(super) fn last(
    asked: &Asked,
    client: &mut Client,
    node: &str,
    output: &mut Output,
) -> ExitCode {
    let history = match node.trim().parse::<u32>() {
        _ if !asked.by_number => ask(client, Some(node), 0, TIMEOUT_S),
        Ok(number) if number > 0 => ask(client, Some(node), flags::TARGET_IS_NODE_ID, TIMEOUT_S),
        // No node has such a number, and the reference's fencer would die of the question.
        _ => Ok(Vec::new()),
    };
    let history = history.unwrap_or_default();
    match last_success(&history).map(|event| event.0.completed.0) {
        Some(when) => {
            output.line(&format!("Node {node} last fenced at: {}", local(when).format_ctime()));
            let when = local(when).format(TimeFormat::LOCAL);
            output.element(Element::new("last-fenced").with("target", node).with("when", when));
        }
        None => output.line(&format!("Node {node} has never been fenced")),
    }
    ExitCode::OK
}

/// `--history`.
pub(super) fn show(
    asked: &Asked,
    client: &mut Client,
    node: &str,
    output: &mut Output,
) -> ExitCode {
    let mut options = flags::SELF_FENCING;
    if asked.cleanup {
        output.info(&format!("cleaning up fencing-history for node {node}"));
        options |= flags::CLEANUP;
    }
    if asked.broadcast {
        output.info("gather fencing-history from all nodes");
        options |= flags::BROADCAST;
    }
    let target = Some(node).filter(|node| *node != "*");
    let history = match ask(client, target, options, asked.timeout_s) {
        Ok(history) => history,
        Err(code) => return code.exit(),
    };
    if asked.cleanup {
        return ExitCode::OK;
    }
    let latest = last_success(&history);
    let shown: Vec<(&Event, String)> = if asked.verbose && !asked.quiet {
        let whole = |(at, event): (usize, &'_ Event)| {
            event.describe(true, event.done_later(&history[..at]))
        };
        history.iter().enumerate().map(|(at, event)| (event, whole((at, event)))).collect()
    } else {
        latest.iter().map(|event| (*event, event.describe(false, None))).collect()
    };
    if asked.fancy {
        output.line("Fencing history:");
    }
    let mut counted = shown.len();
    if asked.quiet {
        // What the reference prints so it does not count.
        counted = 0;
        latest.iter().for_each(|event| output.line(&event.0.completed.0.to_string()));
    } else {
        let mark = if asked.fancy { "  * " } else { "" };
        shown.iter().for_each(|(_, text)| output.line(&format!("{mark}{text}")));
    }
    let plural = if counted == 1 { "" } else { "s" };
    output.line(&format!("{counted} event{plural} found"));
    let list =
        Element::new("list").with("name", "fencing history").with("count", shown.len().to_string());
    output.element(shown.iter().map(|(event, _)| event.element()).fold(list, Element::child));
    ExitCode::OK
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
