//! Which nodes were fenced, as the fencer tells it.

use std::cmp::Reverse;

use crate::entry::Entry;
use crate::report::Report;
use crate::{Element, Sections};

/// How fencing went.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FenceState {
    /// It succeeded.
    Succeeded,
    /// It failed.
    Failed,
    /// It is under way; the number is the fencer's.
    Pending(i32),
}

/// One fencing of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FenceEvent {
    /// `reboot`, `off`, `on`.
    pub action: String,
    /// The node that it is about.
    pub target: String,
    /// Who asked for it.
    pub client: String,
    /// Where that was.
    pub origin: String,
    /// The node that did it.
    pub delegate: Option<String>,
    /// How it went.
    pub state: FenceState,
    /// Why it failed.
    pub reason: Option<String>,
    /// When it ended: seconds since 1970, and nanoseconds.
    pub completed: (i64, u32),
}

/// Brings a history into the order in which it is shown: what is under way, then
/// the newest first.
pub fn sort_fencing(history: Vec<FenceEvent>) -> Vec<FenceEvent> {
    let (pending, mut over): (Vec<_>, Vec<_>) =
        history.into_iter().partition(FenceEvent::is_pending);
    over.sort_by_key(|event| Reverse(event.completed));
    pending.into_iter().rev().chain(over).collect()
}

/// Leaves of a sorted history what is under way, and the newest of all that are alike:
/// the same action on the same node that ended alike, by the same node where it failed.
pub fn reduce_fencing(history: &mut Vec<FenceEvent>) {
    let alike = |one: &FenceEvent, two: &FenceEvent| {
        let by_same = match (&one.delegate, &two.delegate) {
            (Some(one), Some(two)) => one.eq_ignore_ascii_case(two),
            (one, two) => one == two,
        };
        !one.is_pending()
            && one.state == two.state
            && (one.state == FenceState::Succeeded || by_same)
            && one.target.eq_ignore_ascii_case(&two.target)
            && one.action == two.action
    };
    let mut kept: Vec<FenceEvent> = Vec::new();
    for event in history.drain(..) {
        if !kept.iter().any(|newer| alike(newer, &event)) {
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

    /// The node that did later, in a sorted history, what failed here: the same node
    /// rather than another.
    fn done_later<'a>(&self, newer: &'a [Self]) -> Option<&'a str> {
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

impl Report<'_> {
    fn completed(&self, event: &FenceEvent) -> Option<String> {
        let (seconds, nanos) = event.completed;
        (!event.is_pending()).then(|| with_micros(&(self.clock.dated)(seconds), nanos))
    }

    /// A sentence about a fencing; `newer` is what stands before it in the history.
    fn fenced(&self, event: &FenceEvent, newer: &[FenceEvent]) -> Entry {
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
        let is_whole = self.sections.all(Sections::FENCING);
        let (client, origin) = (&event.client, &event.origin);
        let mut text = format!("{action} of {}", event.target);
        if self.details {
            text.push_str(&format!(" {state}{reason}: "));
            text.extend(delegate.map(|node| format!("delegate={node}, ")));
            text.push_str(&format!("client={client}, origin={origin}"));
            if let Some(time) = self.completed(event) {
                let what = match (is_whole, failed) {
                    (true, _) => "completed",
                    (false, true) => "last-failed",
                    (false, false) => "last-successful",
                };
                text.push_str(&format!(", {what}='{time}'"));
            }
        } else {
            text.extend(delegate.map(|node| format!(" by {node}")));
            let last = if is_whole { "" } else { " last" };
            text.push_str(&format!(" for {client}@{origin}{last} {state}{reason}"));
            text.extend(self.completed(event).map(|time| format!(" at {time}")));
        }
        if let Some(node) = event.done_later(newer).filter(|_| failed) {
            text.push_str(&format!(" (a later attempt from {node} succeeded)"));
        }
        Entry::Item { text, class: Some(event.class()) }
    }

    fn fencing_list(&self, title: &str, which: impl Fn(&FenceEvent) -> bool) -> Vec<Entry> {
        let history = self.fencing.as_ref().and_then(|told| told.as_ref().ok());
        let history = history.map_or(&[][..], Vec::as_slice);
        let shown = |event: &FenceEvent| self.only.has_node(&event.target) && which(event);
        let lines = history.iter().enumerate().filter(|(_, event)| shown(event));
        let lines: Vec<Entry> =
            lines.map(|(at, event)| self.fenced(event, &history[..at])).collect();
        if lines.is_empty() { lines } else { vec![Entry::list(title, lines)] }
    }

    /// Fencing that failed, or that nothing is known of it.
    pub(crate) fn failed_fencing(&self) -> Vec<Entry> {
        const TITLE: &str = "Failed Fencing Actions";
        match &self.fencing {
            None => Vec::new(),
            Some(Err(why)) => {
                let text = format!("Failed to get fencing history: {}", why.text());
                vec![Entry::list(TITLE, vec![Entry::item(text)])]
            }
            Some(Ok(_)) => self.fencing_list(TITLE, |event| event.state == FenceState::Failed),
        }
    }

    /// Fencing that succeeded or is under way, as far as it is asked for.
    pub(crate) fn other_fencing(&self) -> Vec<Entry> {
        if self.sections.any(Sections::FENCING_SUCCEEDED) {
            self.fencing_list("Fencing History", |event| event.state != FenceState::Failed)
        } else if self.sections.any(Sections::FENCING_PENDING) {
            self.fencing_list("Pending Fencing Actions", FenceEvent::is_pending)
        } else {
            Vec::new()
        }
    }

    /// The whole history as XML.
    pub(crate) fn fencing_xml(&self) -> Option<Element> {
        let history = match self.fencing.as_ref()? {
            Ok(history) => history,
            Err(why) => {
                return Some(Element::new("fence_history").with("status", why.0.to_string()));
            }
        };
        let shown = history.iter().filter(|event| self.only.has_node(&event.target));
        let elements: Vec<Element> = shown.map(|event| self.fenced_xml(event)).collect();
        (!elements.is_empty()).then(|| Element::new("fence_history").with_children(elements))
    }

    fn fenced_xml(&self, event: &FenceEvent) -> Element {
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

/// A moment with the part of its second, which stands before the time zone.
fn with_micros(dated: &str, nanos: u32) -> String {
    let minute = dated.match_indices(':').nth(1);
    let (time, zone) = dated.split_at(minute.map_or(dated.len(), |(at, _)| at + ":00".len()));
    format!("{time}.{:06}{zone}", nanos / 1000)
}

#[cfg(test)]
mod tests {
    use super::with_micros;

    #[test]
    fn parts_of_a_second_stand_before_the_zone() {
        let utc = with_micros("2026-12-22 20:18:19Z", 391_555_000);
        assert_eq!(utc, "2026-12-22 20:18:19.391555Z");
        let east = with_micros("2026-12-22 20:18:19 +05:45", 7_000);
        assert_eq!(east, "2026-12-22 20:18:19.000007 +05:45");
    }
}
