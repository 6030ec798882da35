//! The sender of a request, which commands, searches and operations keep until they reply.

use ha_xml::NodeRef;
use pcmk_proto::fencer::{ActionResult, Message, SERVICE, parse_int};

/// The sender of a request, and the attributes of the request that its reply repeats.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Requester {
    /// The request type (`st_op`).
    pub(super) op: Option<String>,
    pub(super) call_id: Option<String>,
    /// The bits of [`options`](pcmk_proto::fencer::options).
    pub(super) options: i32,
    /// The ID that the client has on its own node.
    pub(super) client_id: String,
    pub(super) client_name: Option<String>,
    /// The node that the client is connected to, if the request names it.
    pub(super) client_node: Option<String>,
    /// The ID of the fencing operation that the request belongs to.
    pub(super) operation_id: Option<String>,
    /// The peer that sent the request, or `None` for a local client.
    pub(super) peer: Option<String>,
}

impl Requester {
    pub(super) fn from_request(node: NodeRef<'_>) -> Self {
        let attr = |name: &str| node.attr(name).map(str::to_owned);
        Self {
            op: attr("st_op"),
            call_id: attr("st_callid"),
            options: node.attr("st_callopt").and_then(parse_int).unwrap_or(0),
            client_id: attr("st_clientid").unwrap_or_default(),
            client_name: attr("st_clientname"),
            client_node: attr("st_clientnode"),
            operation_id: attr("st_remote_op"),
            peer: attr("src"),
        }
    }

    /// The client's name for log messages, or its ID if it has no name.
    pub(super) fn label(&self) -> &str {
        self.client_name.as_deref().unwrap_or(&self.client_id)
    }

    /// Builds a reply to the request that holds only the result.
    pub(super) fn reply(&self, result: &ActionResult) -> Message {
        let mut reply = Message::new("st-reply");
        reply.set("st_origin", "fencer").set("t", SERVICE);
        let root = reply.root();
        result.write(&mut reply, root);
        reply.set_opt("st_op", self.op.as_deref()).set_opt("st_callid", self.call_id.as_deref());
        reply.set("st_clientid", &self.client_id);
        reply.set_opt("st_clientname", self.client_name.as_deref());
        reply.set_opt("st_remote_op", self.operation_id.as_deref());
        reply.set_number("st_callopt", self.options);
        reply
    }
}
