//! Requests to the local controller: its node's name, and cleaning up, failing or reprobing
//! resources.
//!
//! Source: Pacemaker 2.1.9's `crm_resource` as observed, and `lib/common/ipc_controld.c`.

use std::time::Instant;

use cib_status::REMOVED_RESOURCES;
use ha_xml::{Document, EditError, Form, NodeRef};
use pcmk_client::ipc::{Client, Error};
use pcmk_types::codes::{ExitCode, ReturnCode};
use pcmk_types::key::transition_key;
use pcmk_types::{FeatureSet, ocf};

use super::{IPC_TIMEOUT, connect_error_code, message, request_error_code};
use crate::errno::{EINVAL, EPROTO};

/// The controller disconnects a client that leaves a few hundred replies unread.
const MAX_UNREAD_REPLIES: u32 = 100;
/// The placeholder that Pacemaker's tools put into a transition key instead of the DC's UUID.
const TOOL_TRANSITION_UUID: &str = "xxxxxxxx-xrsc-opxx-xcrm-resourcexxxx";
/// The timeout of every operation that a tool requests.
const OPERATION_TIMEOUT_MS: &str = "60000";

/// Why the controller did not give the local node's name.
#[derive(Clone, Copy, Debug, thiserror::Error)]
pub(crate) enum NodeNameError {
    #[error("Could not connect to controller: {}", .0.text())]
    Connect(ReturnCode),
    #[error("Could not ping controller: {}", .0.text())]
    Request(ReturnCode),
    #[error("Node is not known to cluster")]
    UnknownNode,
}

impl NodeNameError {
    pub(crate) fn exit_code(self) -> ExitCode {
        match self {
            Self::Connect(code) | Self::Request(code) => code.exit(),
            Self::UnknownNode => ExitCode::NOHOST,
        }
    }
}

/// Queries the name by which the cluster knows the local node.
pub(crate) fn node_name(tool: &str) -> Result<String, NodeNameError> {
    let mut client = Controller::register(tool).map_err(NodeNameError::Connect)?;
    let request = message::request(&message::sender_name(tool), "node-info", Some("crmd"));
    let failed = |error: Error| NodeNameError::Request(request_error_code(&error));
    client.request(request.as_bytes(), Some(IPC_TIMEOUT)).map_err(failed)?;
    let reply = client.next_event(Some(IPC_TIMEOUT)).map_err(failed)?;
    let reply = Document::parse(&reply.text).map_err(|_| NodeNameError::UnknownNode)?;
    let data = reply.root().child("crm_xml").and_then(NodeRef::first_child);
    data.and_then(|data| data.attr("uname")).map(str::to_owned).ok_or(NodeNameError::UnknownNode)
}

/// A connection to the local controller, on which many requests can be pending.
pub(crate) struct Controller {
    client: Client,
    tool: &'static str,
    /// Makes each request's reference unique.
    requests_sent: u32,
    /// The number of requests whose reply has not been read.
    pub(crate) pending_replies: u32,
    /// Whether a request was refused because of the user's privileges.
    pub(crate) was_denied: bool,
}

/// An operation on one resource on one node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ResourceOperation<'a> {
    /// `lrm_delete` clears the resource's history, and `lrm_fail` marks the resource as failed.
    pub(crate) task: &'static str,
    pub(crate) node: &'a str,
    /// The node whose controller executes the request. For a remote node, it is the connection
    /// host.
    pub(crate) router: &'a str,
    /// Whether to change only the CIB, because the node is unreachable.
    pub(crate) cib_only: bool,
    pub(crate) id: &'a str,
    /// The ID with the clone instance number, if that differs from `id`.
    pub(crate) long_id: Option<&'a str>,
    pub(crate) class: &'a str,
    pub(crate) provider: Option<&'a str>,
    /// The agent's name, which is `type` in the CIB.
    pub(crate) kind: &'a str,
    /// The deleted resources that still have a history, with spaces between them.
    pub(crate) removed: &'a str,
}

impl Controller {
    /// Connects and registers under the tool's name.
    pub(crate) fn connect(tool: &'static str) -> Result<Self, ReturnCode> {
        Ok(Self {
            client: Self::register(tool)?,
            tool,
            requests_sent: 0,
            pending_replies: 0,
            was_denied: false,
        })
    }

    /// Requests an operation, without waiting for its result.
    pub(crate) fn request_operation(
        &mut self,
        operation: ResourceOperation<'_>,
    ) -> Result<(), ReturnCode> {
        let data = operation_xml(operation).map_err(|_| EINVAL)?;
        self.send(operation.task, Some(operation.router), &data)
    }

    /// Requests new probes of all resources on `node`, or on all nodes, without waiting for them.
    pub(crate) fn reprobe(
        &mut self,
        node: Option<&str>,
        router: Option<&str>,
        removed: &str,
    ) -> Result<(), ReturnCode> {
        let connection_host = router.filter(|router| node != Some(router));
        let attributes = [
            ("on_node", node),
            ("router_node", connection_host),
            (REMOVED_RESOURCES, Some(removed)),
        ];
        let text = message::element("data_for_probe_again", &attributes);
        let data = Document::parse(text.as_bytes()).map_err(|_| EINVAL)?;
        self.send("probe_again", router.or(node), &data)
    }

    /// Waits for the next reply, and skips acknowledgements.
    ///
    /// # Errors
    /// The deadline has passed, the connection is lost, or a message is not XML.
    pub(crate) fn wait_for_reply(&mut self, deadline: Instant) -> Result<(), ExitCode> {
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            let event = self.client.next_event(Some(left)).map_err(|error| match error {
                Error::Connection(qb_ipc::Error::TimedOut) => ExitCode::TIMEOUT,
                _ => ExitCode::DISCONNECT,
            })?;
            let reply = Document::parse(&event.text).map_err(|_| ExitCode::PROTOCOL)?;
            if !reply.root().is("ack") {
                self.pending_replies = self.pending_replies.saturating_sub(1);
                self.was_denied |= is_denial(reply.root());
                return Ok(());
            }
        }
    }

    fn register(tool: &str) -> Result<Client, ReturnCode> {
        let mut client = Client::connect("crmd").map_err(|error| connect_error_code(&error))?;
        let ack = client.request(message::hello(tool).as_bytes(), Some(IPC_TIMEOUT));
        ack.map_err(|error| request_error_code(&error))?;
        Ok(client)
    }

    fn send(&mut self, task: &str, host: Option<&str>, data: &Document) -> Result<(), ReturnCode> {
        let from = message::sender_name(self.tool);
        let request = message::request(&from, task, Some("crmd"));
        let mut header = Document::parse(request.as_bytes()).map_err(|_| EPROTO)?;
        let root = header.root().id();
        self.requests_sent += 1;
        let reference = format!("{task}-{from}-{}", self.requests_sent);
        let host = host.map(|host| ("crm_host_to", host));
        for (name, value) in host.into_iter().chain([("reference", reference.as_str())]) {
            header.set_attr(root, name, value).map_err(|_| EINVAL)?;
        }
        let (header, data) = (header.to_text(Form::UNFORMATTED), data.to_text(Form::UNFORMATTED));
        let text = message::with_data(&header, &data);
        let ack = self.client.request(text.as_bytes(), Some(IPC_TIMEOUT));
        ack.map_err(|error| request_error_code(&error))?;
        self.pending_replies += 1;
        // Read the replies that have already arrived, so that the controller keeps the connection.
        while self.pending_replies > MAX_UNREAD_REPLIES
            && self.wait_for_reply(Instant::now()).is_ok()
        {}
        Ok(())
    }
}

/// The operation in the form of a transition graph's action.
fn operation_xml(operation: ResourceOperation<'_>) -> Result<Document, EditError> {
    let mut data = Document::new("rsc_op")?;
    let root = data.root().id();
    let key = transition_key(std::process::id(), 0, 0, TOOL_TRANSITION_UUID);
    let is_remote = !operation.router.eq_ignore_ascii_case(operation.node);
    let primitive = data.add_element(root, "primitive")?;
    let parameters = data.add_element(root, "attributes")?;
    for (element, name, value) in [
        (root, "transition-key", Some(key.as_str())),
        (root, "on_node", Some(operation.node)),
        (root, "router_node", is_remote.then_some(operation.router)),
        (root, "mode", operation.cib_only.then_some("cib")),
        (root, REMOVED_RESOURCES, Some(operation.removed)),
        (primitive, "id", Some(operation.id)),
        (primitive, "long-id", operation.long_id),
        (primitive, "class", Some(operation.class)),
        (primitive, "provider", operation.provider),
        (primitive, "type", Some(operation.kind)),
        (parameters, "crm_feature_set", Some(FeatureSet::DEFAULT_TEXT)),
        (parameters, "CRM_meta_timeout", Some(OPERATION_TIMEOUT_MS)),
    ] {
        if let Some(value) = value {
            data.set_attr(element, name, value)?;
        }
    }
    Ok(data)
}

/// Whether a reply has the result with which the controller refuses an unprivileged user.
fn is_denial(reply: NodeRef<'_>) -> bool {
    let mut results = reply.descendants().filter(|element| element.is("lrm_rsc_op"));
    results
        .any(|it| it.attr("rc-code").and_then(|rc| rc.parse().ok()) == Some(ocf::INSUFFICIENT_PRIV))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_insufficient_privileges_are_a_denial() {
        let is_denied = |rc: &str| {
            let text = format!("<r><crm_xml><lrm><lrm_rsc_op rc-code='{rc}'/></lrm></crm_xml></r>");
            is_denial(Document::parse(text.as_bytes()).expect("XML").root())
        };
        assert_eq!(["0", "1", "4"].map(is_denied), [false, false, true]);
    }
}
