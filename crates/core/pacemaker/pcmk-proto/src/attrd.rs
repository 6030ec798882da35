//! The client of the attribute manager.
//!
//! There is no registration. A query is answered with [`values`], and any other [`Request`] with
//! an acknowledgement for [`check_acknowledgement`].
//!
//! Source: `lib/common/ipc_attrd.c` of Pacemaker 2.1.5 and 2.1.9.

use ha_xml::NodeRef;
use pcmk_types::codes::{ExitCode, ReturnCode};

use crate::xml::{Attribute, XmlBuilder, is_storable};

/// The name of the attribute manager's IPC service.
pub const SERVICE: &str = "attrd";
/// The element of an ordinary attribute set.
pub const INSTANCE_ATTRIBUTES: &str = "instance_attributes";

const CONTROLLER: &str = "pacemaker-controld";

/// The program that sends a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sender<'a> {
    /// `pacemaker-controld`. Characters that XML cannot hold are dropped from its values.
    Controller,
    /// The tool of this name. A value that XML cannot hold is omitted from its request.
    Tool(&'a str),
}

/// What an update changes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum UpdateKind {
    /// The value. The dampening applies only to a new attribute.
    #[default]
    Value,
    /// The dampening.
    Dampening,
    /// The value and the dampening.
    Both,
}

/// A change of a transient node attribute.
#[derive(Clone, Copy, Debug, Default)]
pub struct Update<'a> {
    pub kind: UpdateKind,
    /// The node, by default the local one.
    pub node: Option<&'a str>,
    /// Whether the node is a Pacemaker Remote node.
    pub is_remote: bool,
    /// The attribute's name, or a regular expression if `is_pattern` is set.
    pub name: &'a str,
    /// Whether the update applies to every attribute that matches `name`.
    pub is_pattern: bool,
    /// The new value. `None` deletes the attribute.
    pub value: Option<&'a str>,
    /// How long to wait for further changes before writing to the CIB, such as `5s`.
    pub dampening: Option<&'a str>,
    /// The ID of the attribute's set in the CIB.
    pub set: Option<&'a str>,
    /// The element of that set, such as [`INSTANCE_ATTRIBUTES`].
    pub set_type: Option<&'a str>,
    /// Whether the attribute is never written to the CIB.
    pub is_private: bool,
    /// `local` or `cluster`: the nodes that must have the value before the acknowledgement.
    pub sync_point: Option<&'a str>,
}

/// The failures to clear. A field that is `None` matches all.
#[derive(Clone, Copy, Debug, Default)]
pub struct FailureFilter<'a> {
    pub node: Option<&'a str>,
    /// Whether the node is a Pacemaker Remote node.
    pub is_remote: bool,
    pub rsc: Option<&'a str>,
    /// The action's name.
    pub operation: Option<&'a str>,
    /// The action's interval, such as `10s`. With an action, `None` means 0.
    pub interval: Option<&'a str>,
}

/// A request to the attribute manager.
#[derive(Clone, Copy, Debug)]
pub enum Request<'a> {
    /// Sets or deletes an attribute.
    Update(Update<'a>),
    /// Clears fail counts and the times of failures.
    ClearFailures(FailureFilter<'a>),
    /// Asks for an attribute's values.
    Query {
        /// The attribute's name.
        name: &'a str,
        /// The node, or `None` for all nodes.
        node: Option<&'a str>,
    },
    /// Writes all attributes to the CIB again. The node name is sent in `attr_host`, and does not
    /// limit what is written.
    Refresh(Option<&'a str>),
    /// Removes a node and its attributes.
    RemoveNode {
        /// The node's name or ID.
        node: &'a str,
        /// Whether `node` is an ID.
        is_id: bool,
    },
}

impl<'a> Request<'a> {
    /// The request's XML.
    pub fn to_xml(self, sender: Sender<'_>) -> String {
        let (element, source) = match (sender, self) {
            (Sender::Tool(name), _) => ("create_attrd_op", name),
            (Sender::Controller, Self::ClearFailures(_)) => ("attrd_clear_failure", CONTROLLER),
            (Sender::Controller, _) => ("attrd_update", CONTROLLER),
        };
        let mut attributes = self.attributes();
        if sender != Sender::Controller {
            attributes.retain(|(_, value)| value.is_some_and(is_storable));
        }
        let mut xml =
            XmlBuilder::with_attrs(element, &[("t", Some(SERVICE)), ("src", Some(source))]);
        xml.set_all(xml.root(), &attributes);
        xml.to_xml()
    }

    fn attributes(self) -> Vec<Attribute<'a>> {
        let flag = |is_set: bool| Some(if is_set { "1" } else { "0" });
        match self {
            Self::Update(update) => vec![
                (if update.is_pattern { "attr_regex" } else { "attr_name" }, Some(update.name)),
                ("attr_set_type", update.set_type),
                ("task", Some(update.kind.task())),
                ("attr_host", update.node),
                ("attr_is_remote", flag(update.is_remote)),
                ("attr_is_private", flag(update.is_private)),
                ("attr_value", update.value),
                ("attr_dampening", update.dampening),
                ("attr_set", update.set),
                ("attr_sync_point", update.sync_point),
            ],
            Self::ClearFailures(failures) => vec![
                ("task", Some("clear-failure")),
                ("attr_host", failures.node),
                ("attr_resource", failures.rsc),
                ("attr_is_remote", flag(failures.is_remote)),
                ("attr_clear_operation", failures.operation),
                ("attr_clear_interval", failures.interval),
            ],
            Self::Query { name, node } => {
                vec![("attr_name", Some(name)), ("task", Some("query")), ("attr_host", node)]
            }
            Self::Refresh(node) => vec![("task", Some("refresh")), ("attr_host", node)],
            Self::RemoveNode { node, is_id } => vec![
                ("task", Some("peer-remove")),
                ("reap", Some("true")),
                (if is_id { "attr_host_id" } else { "attr_host" }, Some(node)),
            ],
        }
    }
}

impl UpdateKind {
    fn task(self) -> &'static str {
        match self {
            Self::Value => "update",
            Self::Dampening => "update-delay",
            Self::Both => "update-both",
        }
    }
}

/// Why the attribute manager did not complete a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.code().text())]
pub enum RequestError {
    /// The client's user may not make the change.
    NotPermitted,
    /// The sync point was not reached in time.
    TimedOut,
    /// The attribute manager is disconnected from the cluster or the CIB manager.
    Disconnected,
    /// The request may succeed later.
    Busy,
    /// The request is malformed.
    Malformed,
    /// A request with a sync point was invalid, for example because of its pattern.
    Invalid,
}

impl RequestError {
    /// The code that a tool reports.
    pub fn code(self) -> ReturnCode {
        ReturnCode(match self {
            Self::NotPermitted => 13,  // EACCES
            Self::TimedOut => 62,      // ETIME
            Self::Disconnected => 107, // ENOTCONN
            Self::Busy => 11,          // EAGAIN
            Self::Malformed => 71,     // EPROTO
            Self::Invalid => 22,       // EINVAL
        })
    }
}

/// Turns an acknowledgement into a result.
///
/// # Errors
/// The request was refused, or did not reach its sync point in time.
pub fn check_acknowledgement(ack: NodeRef<'_>) -> Result<(), RequestError> {
    match ack.attr("status").and_then(|status| status.parse().ok()).map(ExitCode) {
        Some(ExitCode::INSUFFICIENT_PRIV) => Err(RequestError::NotPermitted),
        Some(ExitCode::TIMEOUT) => Err(RequestError::TimedOut),
        Some(ExitCode::DISCONNECT) => Err(RequestError::Disconnected),
        Some(ExitCode::TEMPFAIL) => Err(RequestError::Busy),
        Some(ExitCode::PROTOCOL) => Err(RequestError::Malformed),
        Some(ExitCode::NOSUCH) => Err(RequestError::Invalid),
        _ => Ok(()),
    }
}

/// An attribute's value on one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Value<'a> {
    /// The attribute's name.
    pub name: &'a str,
    /// The node's name.
    pub node: Option<&'a str>,
    /// The value, unless it was deleted.
    pub value: Option<&'a str>,
}

/// The values in the reply to a query, in the order in which they were sent.
pub fn values(reply: NodeRef<'_>) -> Vec<Value<'_>> {
    let Some(name) = reply.attr("attr_name") else { return Vec::new() };
    let entries = reply.elements().filter(|entry| entry.is("node"));
    entries
        .map(|entry| Value {
            name,
            node: entry.attr("attr_host").filter(|host| !host.is_empty()),
            value: entry.attr("attr_value"),
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_controller_and_the_tools_name_their_elements_differently() {
        let update = Update { node: Some("n1"), name: "a", value: Some("1"), ..Update::default() };
        let xml = |sender| Request::Update(update).to_xml(sender).replace('"', "'");
        let expected = "<attrd_update t='attrd' src='pacemaker-controld' attr_name='a' \
            task='update' attr_host='n1' attr_is_remote='0' attr_is_private='0' attr_value='1'/>";
        assert_eq!(xml(Sender::Controller), expected);
        assert!(xml(Sender::Tool("x")).starts_with("<create_attrd_op t='attrd' src='x' "));
    }
}
