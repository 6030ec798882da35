//! [STATUS-12] The fencing history sections.

use std::cmp::Reverse;

use crate::output_item::OutputItem;
use crate::report::StatusReport;
use crate::{Element, Sections};

/// The state of a fencing action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FenceState {
    Succeeded,
    Failed,
    /// The action is in progress. The number is the fencer's internal state.
    Pending(i32),
}

/// One entry of the fencer's history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FenceEvent {
    /// `reboot`, `off` or `on`.
    pub action: String,
    /// The node to be fenced.
    pub target: String,
    /// The client that requested the action.
    pub client: String,
    /// The node on which the request was made.
    pub origin: String,
    /// The node that executed the action.
    pub delegate: Option<String>,
    pub state: FenceState,
    /// The reason for a failure.
    pub reason: Option<String>,
    /// When the action completed, as seconds since the epoch and nanoseconds.
    pub completed: (i64, u32),
}

/// Sorts a history for display: pending actions first, then the others from newest to oldest.
pub fn sort_fencing(history: Vec<FenceEvent>) -> Vec<FenceEvent> {
    let (pending, mut finished): (Vec<_>, Vec<_>) =
        history.into_iter().partition(FenceEvent::is_pending);
    finished.sort_by_key(|event| Reverse(event.completed));
    pending.into_iter().rev().chain(finished).collect()
}

/// Reduces a sorted history to the pending actions and the newest of each set of equivalent ones.
/// Actions are equivalent if they have the same type, target and result, and for failures also the
/// same delegate.
pub fn reduce_fencing(history: &mut Vec<FenceEvent>) {
    let is_equivalent = |one: &FenceEvent, two: &FenceEvent| {
        let same_delegate = match (&one.delegate, &two.delegate) {
            (Some(one), Some(two)) => one.eq_ignore_ascii_case(two),
            (one, two) => one == two,
        };
        !one.is_pending()
            && one.state == two.state
            && (one.state == FenceState::Succeeded || same_delegate)
            && one.target.eq_ignore_ascii_case(&two.target)
            && one.action == two.action
    };
    let mut kept: Vec<FenceEvent> = Vec::new();
    for event in history.drain(..) {
        if !kept.iter().any(|newer| is_equivalent(newer, &event)) {
            kept.push(event);
        }
    }
    *history = kept;
}

impl FenceEvent {
    fn is_pending(&self) -> bool {
        matches!(self.state, FenceState::Pending(_))
    }

    fn class(&self) -> &'static str {
        match self.state {
            FenceState::Succeeded => "successful-stonith-event",
            FenceState::Failed => "failed-stonith-event",
            FenceState::Pending(_) => "pending-stonith-event",
        }
    }

    /// The delegate of a later successful attempt at this action, if there is one. An attempt by
    /// the same delegate is preferred.
    fn later_success<'a>(&self, newer: &'a [Self]) -> Option<&'a str> {
        let same = |other: &&Self| {
            other.state == FenceState::Succeeded
                && other.target.eq_ignore_ascii_case(&self.target)
                && other.action == self.action
                && other.completed > self.completed
        };
        let is_own = |other: &&Self| match (&self.delegate, &other.delegate) {
            (None, _) => true,
            (Some(own), Some(other)) => own.eq_ignore_ascii_case(other),
            (Some(_), None) => false,
        };
        let mut done = newer.iter().filter(same);
        let first = done.clone().next()?;
        match done.find(is_own) {
            Some(own) => own.delegate.as_deref(),
            None => Some(first.delegate.as_deref().unwrap_or("some node")),
        }
    }
}

impl StatusReport<'_> {
    fn completed(&self, event: &FenceEvent) -> Option<String> {
        let (seconds, nanos) = event.completed;
        (!event.is_pending()).then(|| with_micros(&(self.formatters.with_offset)(seconds), nanos))
    }

    /// The line for one event. `newer` holds the events before it in the sorted history.
    fn event_line(&self, event: &FenceEvent, newer: &[FenceEvent]) -> OutputItem {
        let action = match event.action.as_str() {
            "on" => "unfencing",
            "off" => "turning off",
            action => action,
        };
        let state = match event.state {
            FenceState::Succeeded => "successful",
            FenceState::Failed => "failed",
            FenceState::Pending(_) => "pending",
        };
        let failed = event.state == FenceState::Failed;
        let reason = event.reason.as_ref().filter(|_| failed);
        let reason = reason.map(|reason| format!(" ({reason})")).unwrap_or_default();
        let delegate = event.delegate.as_ref().filter(|_| !event.is_pending());
        let is_full_history = self.sections.contains(Sections::FENCING);
        let (client, origin) = (&event.client, &event.origin);
        let mut text = format!("{action} of {}", event.target);
        if self.details {
            text.push_str(&format!(" {state}{reason}: "));
            text.extend(delegate.map(|node| format!("delegate={node}, ")));
            text.push_str(&format!("client={client}, origin={origin}"));
            if let Some(time) = self.completed(event) {
                let label = match (is_full_history, failed) {
                    (true, _) => "completed",
                    (false, true) => "last-failed",
                    (false, false) => "last-successful",
                };
                text.push_str(&format!(", {label}='{time}'"));
            }
        } else {
            text.extend(delegate.map(|node| format!(" by {node}")));
            let last = if is_full_history { "" } else { " last" };
            text.push_str(&format!(" for {client}@{origin}{last} {state}{reason}"));
            text.extend(self.completed(event).map(|time| format!(" at {time}")));
        }
        if let Some(node) = event.later_success(newer).filter(|_| failed) {
            text.push_str(&format!(" (a later attempt from {node} succeeded)"));
        }
        OutputItem::Item { text, class: Some(event.class()) }
    }

    fn fencing_list(
        &self,
        title: &str,
        is_selected: impl Fn(&FenceEvent) -> bool,
    ) -> Vec<OutputItem> {
        let history = self.fencing.as_ref().and_then(|result| result.as_ref().ok());
        let history = history.map_or(&[][..], Vec::as_slice);
        let is_visible =
            |event: &FenceEvent| self.filter.includes_node(&event.target) && is_selected(event);
        let lines = history.iter().enumerate().filter(|(_, event)| is_visible(event));
        let lines: Vec<OutputItem> =
            lines.map(|(at, event)| self.event_line(event, &history[..at])).collect();
        if lines.is_empty() { lines } else { vec![OutputItem::list(title, lines)] }
    }

    /// The failed fencing actions, or the error if the history could not be retrieved.
    pub(crate) fn failed_fencing(&self) -> Vec<OutputItem> {
        const TITLE: &str = "Failed Fencing Actions";
        match &self.fencing {
            None => Vec::new(),
            Some(Err(code)) => {
                let text = format!("Failed to get fencing history: {}", code.text());
                vec![OutputItem::list(TITLE, vec![OutputItem::item(text)])]
            }
            Some(Ok(_)) => self.fencing_list(TITLE, |event| event.state == FenceState::Failed),
        }
    }

    /// The successful and pending fencing actions, as far as those sections are selected.
    pub(crate) fn other_fencing(&self) -> Vec<OutputItem> {
        if self.sections.intersects(Sections::FENCING_SUCCEEDED) {
            self.fencing_list("Fencing History", |event| event.state != FenceState::Failed)
        } else if self.sections.intersects(Sections::FENCING_PENDING) {
            self.fencing_list("Pending Fencing Actions", FenceEvent::is_pending)
        } else {
            Vec::new()
        }
    }

    /// The whole history as XML.
    pub(crate) fn fencing_xml(&self) -> Option<Element> {
        let history = match self.fencing.as_ref()? {
            Ok(history) => history,
            Err(code) => {
                return Some(Element::new("fence_history").with("status", code.0.to_string()));
            }
        };
        let events = history.iter().filter(|event| self.filter.includes_node(&event.target));
        let elements: Vec<Element> = events.map(|event| self.event_xml(event)).collect();
        (!elements.is_empty()).then(|| Element::new("fence_history").with_children(elements))
    }

    fn event_xml(&self, event: &FenceEvent) -> Element {
        let element = Element::new("fence_event")
            .with("action", &*event.action)
            .with("target", &*event.target)
            .with("client", &*event.client)
            .with("origin", &*event.origin);
        let element = match event.state {
            FenceState::Succeeded => element.with("status", "success"),
            FenceState::Failed => {
                element.with("status", "failed").with_opt("exit-reason", event.reason.as_deref())
            }
            FenceState::Pending(number) => {
                element.with("status", "pending").with("extended-status", number.to_string())
            }
        };
        element
            .with_opt("delegate", event.delegate.as_deref())
            .with_opt("completed", self.completed(event))
    }
}

/// Inserts microseconds into a formatted time, between the seconds and the time zone.
fn with_micros(formatted: &str, nanos: u32) -> String {
    let minute = formatted.match_indices(':').nth(1);
    let (time, zone) =
        formatted.split_at(minute.map_or(formatted.len(), |(at, _)| at + ":00".len()));
    format!("{time}.{:06}{zone}", nanos / 1000)
}

#[cfg(test)]
mod tests {
    use super::with_micros;

    #[test]
    fn microseconds_precede_the_time_zone() {
        let utc = with_micros("2026-12-22 20:18:19Z", 391_555_000);
        assert_eq!(utc, "2026-12-22 20:18:19.391555Z");
        let east = with_micros("2026-12-22 20:18:19 +05:45", 7_000);
        assert_eq!(east, "2026-12-22 20:18:19.000007 +05:45");
    }
}
