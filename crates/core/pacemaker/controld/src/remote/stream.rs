//! The executor protocol on the TLS stream to one remote node.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use claims::Ledger;
use ha_xml::{Document, Form, NodeRef, ParseError};
use pcmk_proto::executor::{DROPPED_RECURRING, HAS_CLAIMS, WANTS_CLAIMS};
use pcmk_types::codes::LegacyCode;
use sansio::Mono;
use sansio::edge::{Conn, Frame, Output, Security};

use super::backlog::{Backlog, Forward, is_after};
use crate::runtime::{LinkId, Runtime};
use crate::xml::{add, element, number, parse, set_root};

/// How long the remote executor may stay silent while it owes a reply. It replies when it has
/// queued an action, not when that has completed.
const REPLY_TIMEOUT: Duration = Duration::from_secs(10);

/// The remote executor's reply to the registration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Greeting {
    /// The executor's uptime. Versions before Pacemaker 2.1.6 do not report it.
    pub(super) uptime: Option<Duration>,
    /// `PCMK_node_start_state` on the node.
    pub(super) start_state: Option<String>,
    /// Whether the executor keeps claims. Upstream's does not.
    pub(super) keeps_claims: bool,
    pub(super) claims: Ledger,
    /// Whether the monitors have ended, because no host was connected for a moment.
    pub(super) has_dropped_monitors: bool,
}

#[derive(Debug)]
pub(super) enum Received {
    Registered(Greeting),
    /// The reply to a request of the node's `LocalResources`, with the number that those gave it.
    Reply(i32),
    /// An action has completed.
    ActionResult,
    Poke,
    /// Another controller has connected.
    NewClient,
    Proxy(Document),
    Ignored,
}

/// Why a stream cannot be used any further.
#[derive(Debug)]
pub(super) enum ProtocolError {
    Xml(ParseError),
    /// The registration has failed with this legacy return code.
    Refused(i32),
    Unregistered,
}

impl fmt::Display for ProtocolError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Xml(error) => write!(f, "Remote executor sent invalid XML: {error}"),
            Self::Refused(rc) => {
                write!(f, "Remote executor refused the registration: {}", LegacyCode(*rc).text())
            }
            Self::Unregistered => f.write_str("Remote executor sent an invalid registration reply"),
        }
    }
}

#[derive(Debug)]
pub(super) struct Stream {
    conn: Conn,
    last_id: i32,
    /// The ID of the registration, until it is answered.
    registration: Option<i32>,
    /// The ID of a request for claims, and the greeting that its reply completes.
    claims_request: Option<(i32, Greeting)>,
    /// For each awaited reply, the number that the node's resources gave the request.
    awaited: BTreeMap<i32, i32>,
    deadline: Option<Mono>,
    backlog: Backlog,
}

impl Stream {
    /// Opens a stream. `key` identifies the node to the controller.
    pub(super) fn dial(
        rt: &mut Runtime,
        key: &str,
        host: String,
        port: u16,
        timeout: Duration,
    ) -> Self {
        let conn = rt.dial(LinkId::Remote(key.to_owned()), (host, port), Security::Psk, timeout);
        let (awaited, backlog) = (BTreeMap::new(), Backlog::default());
        Self {
            conn,
            last_id: 0,
            registration: None,
            claims_request: None,
            awaited,
            deadline: None,
            backlog,
        }
    }

    pub(super) fn close(self, rt: &mut Runtime) {
        rt.close(self.conn, "the connection to the remote node has ended");
    }

    /// When an awaited reply is overdue.
    pub(super) fn deadline(&self) -> Option<Mono> {
        self.deadline
    }

    /// Registers with the remote executor. Protocol version 1.2 makes the node ask the CIB manager
    /// for schemas, so it is offered only if that serves them.
    pub(super) fn register(&mut self, rt: &mut Runtime, name: &str, serves_schemas: bool) {
        let mut hello = command("register");
        set_root(&mut hello, "lrmd_clientname", name);
        set_root(&mut hello, "lrmd_protocol_version", if serves_schemas { "1.2" } else { "1.1" });
        set_root(&mut hello, "lrmd_is_ipc_provider", "true");
        set_root(&mut hello, WANTS_CLAIMS, "true");
        self.registration = Some(self.send(rt, hello, None));
    }

    /// Sends a request of the node's resources.
    pub(super) fn request(&mut self, rt: &mut Runtime, number: i32, request: Document) {
        let id = self.send(rt, request, None);
        self.awaited.insert(id, number);
        self.deadline.get_or_insert(rt.now().mono + REPLY_TIMEOUT);
    }

    /// Stops waiting for the replies to all earlier requests.
    pub(super) fn abandon_requests(&mut self) {
        self.awaited.clear();
        self.deadline = None;
    }

    /// Sends a monitor's liveness check. The answer is a notification, which the monitor's own
    /// timeout covers.
    pub(super) fn poke(&mut self, rt: &mut Runtime) {
        self.send(rt, with_data(command("lrmd_rsc_poke"), "lrmd_rsc", &[]), None);
    }

    /// Makes the remote executor exit unless its sbd honors this `stonith-watchdog-timeout`.
    pub(super) fn check_watchdog(&mut self, rt: &mut Runtime, timeout: &str) {
        let check = with_data(command("lrmd_check"), "lrmd_op", &[("lrmd_watchdog", timeout)]);
        self.send(rt, check, None);
    }

    /// Answers a shutdown request, ahead of the proxy's backlog.
    pub(super) fn answer_shutdown(&mut self, rt: &mut Runtime, answer: &str) {
        self.send(rt, proxy_message(&[("lrmd_ipc_op", answer)]), None);
    }

    /// Queues a message for the node's side of the IPC proxy. `body` must be an XML element.
    pub(super) fn forward(
        &mut self,
        rt: &mut Runtime,
        attributes: &[(&str, &str)],
        body: Option<&[u8]>,
    ) {
        let (request, body) = (proxy_message(attributes), body.map(<[u8]>::to_vec));
        self.backlog.push(Forward { request, body });
        self.send_backlog(rt);
    }

    /// If the proxy's backlog has outgrown its limit, discards it and returns true. The caller
    /// must then end all sessions, because they have lost messages.
    pub(super) fn discard_full_backlog(&mut self) -> bool {
        let is_full = self.backlog.is_full();
        if is_full {
            self.backlog.discard_bodies();
        }
        is_full
    }

    pub(super) fn receive(
        &mut self,
        rt: &mut Runtime,
        frame: &Frame,
    ) -> Result<Received, ProtocolError> {
        let message = parse(&frame.body).map_err(ProtocolError::Xml)?;
        let root = message.root();
        if root.attr("lrmd_remote_msg_type") == Some("reply") {
            return self.on_reply(rt, root);
        }
        Ok(match root.attr("lrmd_op") {
            _ if root.attr("lrmd_ipc_session").is_some() => Received::Proxy(message),
            Some("lrmd_rsc_exec") => Received::ActionResult,
            Some("lrmd_rsc_poke") => Received::Poke,
            Some("lrmd_rsc_new_client") => Received::NewClient,
            _ => Received::Ignored,
        })
    }

    fn on_reply(
        &mut self,
        rt: &mut Runtime,
        reply: NodeRef<'_>,
    ) -> Result<Received, ProtocolError> {
        let Some(id) = number(reply, "lrmd_remote_msg_id") else { return Ok(Received::Ignored) };
        if self.registration.take_if(|registration| *registration == id).is_some() {
            let first_page = reply.attr(HAS_CLAIMS).filter(|it| *it == "true").map(|_| "");
            return Ok(self.complete_greeting(rt, read_greeting(reply)?, first_page));
        }
        if let Some((_, mut greeting)) = self.claims_request.take_if(|(request, _)| *request == id)
        {
            let next_page = claims::xml::read_page(reply, &mut greeting.claims);
            return Ok(self.complete_greeting(rt, greeting, next_page));
        }
        self.backlog.on_reply(id);
        self.send_backlog(rt);
        let request = self.awaited.remove(&id);
        // A reply to an earlier message shows that the node is working its way to the awaited ones.
        if request.is_some() || self.awaited.keys().all(|awaited| is_after(*awaited, id)) {
            self.deadline = (!self.awaited.is_empty()).then(|| rt.now().mono + REPLY_TIMEOUT);
        }
        Ok(request.map_or(Received::Ignored, Received::Reply))
    }

    /// Asks for the claims that follow the resource `after`, or ends the registration.
    fn complete_greeting(
        &mut self,
        rt: &mut Runtime,
        greeting: Greeting,
        after: Option<&str>,
    ) -> Received {
        let Some(after) = after else { return Received::Registered(greeting) };
        let request = with_data(command("lrmd_get_claims"), "lrmd_rsc", &[("lrmd_rsc_id", after)]);
        self.claims_request = Some((self.send(rt, request, None), greeting));
        Received::Ignored
    }

    fn send_backlog(&mut self, rt: &mut Runtime) {
        while let Some(message) = self.backlog.pop() {
            let size = message.size();
            let id = self.send(rt, message.request, message.body.as_deref());
            self.backlog.on_sent(id, size);
        }
    }

    /// Sends a message and returns its ID. A message with a `body` must have no children.
    fn send(&mut self, rt: &mut Runtime, mut message: Document, body: Option<&[u8]>) -> i32 {
        self.last_id = messaging::counter::next(self.last_id);
        set_root(&mut message, "lrmd_remote_msg_id", &self.last_id.to_string());
        set_root(&mut message, "lrmd_remote_msg_type", "request");
        let mut text = message.to_text(Form::UNFORMATTED).into_bytes();
        if let Some(body) = body {
            // The body may be a whole CIB, so it is not parsed and copied.
            text.truncate(text.len() - "/>".len());
            for part in [b"><lrmd_ipc_msg>", body, b"</lrmd_ipc_msg></lrmd_ipc_proxy>"] {
                text.extend_from_slice(part);
            }
        }
        rt.push(Output::Frame { conn: self.conn, frame: Frame::stream(self.last_id, text) });
        self.last_id
    }
}

fn command(operation: &str) -> Document {
    element("lrmd_command", &[("t", "lrmd"), ("lrmd_op", operation)])
}

fn proxy_message(attributes: &[(&str, &str)]) -> Document {
    let mut message = element("lrmd_ipc_proxy", attributes);
    set_root(&mut message, "lrmd_op", "ipc_fwd");
    message
}

fn with_data(mut command: Document, name: &str, attributes: &[(&str, &str)]) -> Document {
    let root = command.root().id();
    let wrapper = add(&mut command, root, "lrmd_calldata", &[]);
    add(&mut command, wrapper, name, attributes);
    command
}

fn read_greeting(reply: NodeRef<'_>) -> Result<Greeting, ProtocolError> {
    if let Some(rc) = number(reply, "lrmd_rc").filter(|rc| *rc != 0) {
        return Err(ProtocolError::Refused(rc));
    }
    if reply.attr("lrmd_op") != Some("register") || reply.attr("lrmd_clientid").is_none() {
        return Err(ProtocolError::Unregistered);
    }
    Ok(Greeting {
        uptime: number::<u32>(reply, "uptime").map(|seconds| Duration::from_secs(seconds.into())),
        start_state: reply.attr("node_start_state").map(str::to_owned),
        keeps_claims: reply.attr(HAS_CLAIMS).is_some(),
        claims: Ledger::default(),
        has_dropped_monitors: reply.attr(DROPPED_RECURRING).is_some(),
    })
}
