//! Replies and notifications of the fencer.

use ha_xml::NodeRef;

use super::{NOTIFY_FENCE, SERVICE};
use crate::xml::{number, subtree};

/// A view of the root element of a message from the fencer.
#[derive(Clone, Copy, Debug)]
pub struct Incoming<'a>(pub NodeRef<'a>);

/// The kind of an IPC event from the fencer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventKind<'a> {
    /// The result of a call.
    Reply,
    /// The fencer has calculated how long a call may take: see [`Incoming::timeout_s`].
    Timeout,
    /// A notification of this kind, such as [`NOTIFY_FENCE`].
    Notification(&'a str),
}

impl<'a> Incoming<'a> {
    /// Whether this is the response to a registration.
    pub fn is_registration(self) -> bool {
        self.0.attr("st_op") == Some("register")
    }

    /// The ID that the fencer has given to the client.
    pub fn client_id(self) -> Option<&'a str> {
        self.0.attr("st_clientid")
    }

    /// The kind of an event, if it is a known one.
    pub fn kind(self) -> Option<EventKind<'a>> {
        match self.0.attr("t")? {
            SERVICE => Some(EventKind::Reply),
            "st-async-timeout-value" => Some(EventKind::Timeout),
            "st_notify" => Some(EventKind::Notification(self.0.attr("subt").unwrap_or_default())),
            _ => None,
        }
    }

    /// The node that a notification is about.
    pub fn target(self) -> Option<&'a str> {
        subtree(self.0).find_map(|node| node.attr("st_target"))
    }

    /// The number of the call that the message is about.
    pub fn call_id(self) -> Option<i32> {
        number(self.0, "st_callid")
    }

    /// The total time that a call may take.
    pub fn timeout_s(self) -> Option<u64> {
        number(self.0, "st_timeout")
    }

    /// What the fence agent printed.
    pub fn agent_output(self) -> Option<&'a str> {
        subtree(self.0).find_map(|node| node.attr("st_output"))
    }

    /// The IDs in a reply to [`super::Command::ListDevices`].
    pub fn devices(self) -> impl Iterator<Item = &'a str> {
        let has_agent = |node: &NodeRef<'_>| node.is_element() && node.attr("agent").is_some();
        self.0.descendants().filter(has_agent).filter_map(|node| node.attr("id"))
    }

    /// The entries in a reply to [`super::Command::History`], in the fencer's order.
    pub fn history(self) -> impl Iterator<Item = HistoryEntry> {
        let list = subtree(self.0).find(|node| node.is("st_history"));
        list.into_iter().flat_map(NodeRef::elements).map(HistoryEntry::read)
    }

    /// The operation that a [`NOTIFY_FENCE`] notification reports. [`Incoming::result`] returns its
    /// result.
    pub fn fence_event(self) -> Option<FenceEvent<'a>> {
        let data = self.0.descendants().find(|node| node.is_element() && node.is(NOTIFY_FENCE))?;
        Some(FenceEvent {
            target: data.attr("st_target"),
            action: data.attr("st_device_action"),
            executioner: data.attr("st_delegate"),
            client: data.attr("st_clientname"),
            origin: data.attr("st_origin"),
            id: data.attr("st_remote_op"),
            age_ms: data.attr(super::AGE).and_then(|text| text.parse().ok()),
        })
    }
}

/// A completed fencing operation, whichever client requested it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FenceEvent<'a> {
    /// The node that was to be fenced.
    pub target: Option<&'a str>,
    /// `reboot`, `off` or `on`.
    pub action: Option<&'a str>,
    /// The node that ran the fence agent.
    pub executioner: Option<&'a str>,
    /// The client that requested the operation.
    pub client: Option<&'a str>,
    /// The client's node.
    pub origin: Option<&'a str>,
    /// The operation's ID.
    pub id: Option<&'a str>,
    /// How long ago the operation began, if the fencer that owns it has reported that.
    pub age_ms: Option<u64>,
}

/// The state of an operation in the history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HistoryState {
    /// The action succeeded.
    Done,
    /// The action failed.
    Failed,
    /// The operation has not completed. The number is its `st_state`.
    Pending(i32),
}

/// An operation in the fencing history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryEntry {
    /// The node that was to be fenced.
    pub target: String,
    /// `reboot`, `off` or `on`.
    pub action: String,
    /// The client's node.
    pub origin: String,
    /// The client that requested the operation.
    pub client: String,
    /// The node that ran the fence agent.
    pub delegate: Option<String>,
    /// The exit reason.
    pub reason: Option<String>,
    pub state: HistoryState,
    /// When it completed: seconds since 1970, and nanoseconds.
    pub completed: (i64, i64),
}

impl HistoryEntry {
    /// Reads an element of the history.
    pub fn read(node: NodeRef<'_>) -> Self {
        let text = |name: &str| node.attr(name).map(str::to_owned);
        let integer = |name: &str| number::<i64>(node, name).unwrap_or(0);
        Self {
            target: text("st_target").unwrap_or_default(),
            action: text("st_device_action").unwrap_or_default(),
            origin: text("st_origin").unwrap_or_default(),
            client: text("st_clientname").unwrap_or_default(),
            delegate: text("st_delegate"),
            reason: text("exit-reason"),
            state: match i32::try_from(integer("st_state")) {
                Ok(2) => HistoryState::Done,
                Ok(4) | Err(_) => HistoryState::Failed,
                Ok(other) => HistoryState::Pending(other),
            },
            completed: (integer("st_date"), integer("st_date_nsec")),
        }
    }
}

#[cfg(test)]
mod tests {
    use ha_xml::Document;

    use super::*;

    #[test]
    fn a_history_reply_lists_its_operations() {
        let text = "<st-reply t='stonith-ng' st_callid='3'><st_calldata><st_history>\
            <st_op st_target='n1' st_state='2' st_date='9'/><st_op st_state='1'/>\
            </st_history></st_calldata></st-reply>";
        let message = Document::parse(text.as_bytes()).expect("XML");
        let reply = Incoming(message.root());
        assert_eq!((reply.kind(), reply.call_id()), (Some(EventKind::Reply), Some(3)));
        let entries: Vec<_> = reply.history().map(|op| (op.state, op.completed.0)).collect();
        assert_eq!(entries, [(HistoryState::Done, 9), (HistoryState::Pending(1), 0)]);
        assert_eq!(reply.fence_event(), None);
    }
}
