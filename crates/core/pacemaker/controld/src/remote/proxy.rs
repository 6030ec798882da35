//! The IPC proxy of one remote node: its tools and agents reach this node's daemons through it.

use std::collections::BTreeMap;

use ha_xml::{Document, Form, NodeRef};
use messaging::ipc::{Codec, Flags, acknowledgement, is_sbd_name};
use pcmk_types::codes::ExitCode;
use sansio::edge::{Channel, Conn, Frame, Level, Output};
use sansio::mutant;

use super::stream::Stream;
use crate::clients::is_for_users;
use crate::links::cib::EACCES;
use crate::links::ipc::LinkInput;
use crate::runtime::{LinkId, Runtime};
use crate::xml::{number, set_root};

const SERVICES: [&str; 5] = ["cib_ro", "cib_rw", "cib_shm", "attrd", "stonith-ng"];
const CONTROLLER: &str = "crmd";
const SESSIONS_MAX: usize = 1024;
const SESSION_ID_MAX: usize = 128;
/// The requests that may wait for a session's connection. Clients await a response to the first.
const QUEUE_MAX: usize = 16;
/// The largest message that is relayed: a stream's limit of 20 MiB, less the proxy's own element.
const RELAY_MAX: usize = (20 << 20) - 4096;
/// The prefix of the client IDs of sessions with the controller.
const CLIENT_PREFIX: &str = "remote:";

#[derive(Debug)]
enum Session {
    /// A client of this controller, with the ID that responses are addressed to.
    Controller(String),
    Daemon(Relay),
}

#[derive(Debug)]
struct Relay {
    conn: Conn,
    /// The requests that wait for the connection, or `None` once that is established.
    queue: Option<Vec<Frame>>,
    last_request: i32,
    /// The number that the remote client gave its latest request.
    client_request: i32,
    is_sbd: bool,
}

/// The sessions of one stream, by the IDs that the remote node gave them.
#[derive(Debug, Default)]
pub(super) struct Sessions {
    by_id: BTreeMap<String, Session>,
    /// [FENCE-32] ACLs have refused sbd's last query of the CIB, so it does not guard the node.
    pub(super) is_sbd_denied: bool,
}

impl Sessions {
    pub(super) fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Closes the local side of all sessions after the stream has ended. The node drops its side
    /// itself.
    pub(super) fn close(&mut self, rt: &mut Runtime) {
        std::mem::take(self).by_id.into_values().for_each(|session| session.close(rt));
    }
}

impl Session {
    fn close(self, rt: &mut Runtime) {
        if let Self::Daemon(relay) = self {
            rt.close(relay.conn, "the proxied session has ended");
        }
    }
}

/// The key of the node that a client of the controller is on, if it is proxied.
pub(super) fn node_of_client(client: &str) -> Option<&str> {
    Some(client.strip_prefix(CLIENT_PREFIX)?.split_once(':')?.1)
}

pub(super) struct Proxy<'a> {
    pub(super) sessions: &'a mut Sessions,
    pub(super) rt: &'a mut Runtime,
    pub(super) stream: &'a mut Stream,
    pub(super) codec: Codec,
    pub(super) node: &'a str,
}

impl Proxy<'_> {
    /// Handles a message from the node. Returns a request that the controller must route.
    /// `may_open` is false if all nodes together have reached their limit of sessions.
    pub(super) fn on_message(&mut self, message: NodeRef<'_>, may_open: bool) -> Option<Document> {
        let id = message.attr("lrmd_ipc_session").filter(|id| id.len() <= SESSION_ID_MAX)?;
        match message.attr("lrmd_ipc_op")? {
            "new" => self.open(id, message.attr("lrmd_ipc_server").unwrap_or_default(), may_open),
            "destroy" => self.sessions.by_id.remove(id)?.close(self.rt),
            "request" => return self.on_request(id, message),
            _ => {}
        }
        None
    }

    /// Handles an input from the daemon of a session.
    pub(super) fn on_daemon(&mut self, id: &str, input: LinkInput<'_>) {
        let Some(Session::Daemon(relay)) = self.sessions.by_id.get_mut(id) else { return };
        let frame = match input {
            LinkInput::Connected => {
                let (conn, queue) = (relay.conn, relay.queue.take().unwrap_or_default());
                return queue
                    .into_iter()
                    .for_each(|frame| self.rt.push(Output::Frame { conn, frame }));
            }
            LinkInput::Frame(frame) => frame,
            LinkInput::Closed(_) => return self.end(id),
        };
        let (request, is_sbd) = (relay.client_request, relay.is_sbd);
        match self.codec.read(frame) {
            Ok(read) if read.text.len() > RELAY_MAX => self.refuse(id, "a message is too large"),
            Ok(read) => {
                let is_response = frame.channel == Channel::Response
                    || read.flags.contains(Flags::PROXIED_RESPONSE);
                if is_sbd && is_response {
                    self.on_reply_to_sbd(&read.text);
                }
                self.relay(id, is_response.then_some(request), &read.text);
            }
            Err(error) => self.refuse(id, &error.to_string()),
        }
    }

    fn on_reply_to_sbd(&mut self, text: &[u8]) {
        let Ok(reply) = Document::parse(text) else { return };
        if reply.root().attr("cib_op") != Some("cib_query") {
            return;
        }
        let is_denied = number(reply.root(), "cib_rc") == Some(EACCES);
        if is_denied && !self.sessions.is_sbd_denied {
            let node = self.node;
            let text = format!(
                "Remote node {node} cannot be fenced by its watchdog, because ACLs keep its sbd \
                 from reading the CIB. Give the ACL user {node} read access to /cib"
            );
            self.rt.log(Level::Error, text);
        }
        self.sessions.is_sbd_denied = is_denied;
    }

    /// Sends a message to a client of the controller. Returns whether that is still connected.
    pub(super) fn send_to_client(&mut self, client: &str, message: &Document) -> bool {
        let is_client =
            |session: &Session| matches!(session, Session::Controller(id) if id == client);
        let found = self.sessions.by_id.iter().find(|(_, session)| is_client(session));
        let Some(id) = found.map(|(id, _)| id.clone()) else { return false };
        self.relay(&id, None, message.to_text(Form::UNFORMATTED).as_bytes());
        true
    }

    /// Ends a session and logs why.
    pub(super) fn refuse(&mut self, id: &str, reason: &str) {
        let text = format!("Ending a proxied IPC session of remote node {}: {reason}", self.node);
        self.rt.log(Level::Warning, text);
        self.end(id);
    }

    /// [REM-5] Opens a session with the controller or one of [`SERVICES`]. Any other service would
    /// treat the node as the cluster user, and the executor would then run any agent as root.
    fn open(&mut self, id: &str, service: &str, may_open: bool) {
        if self.sessions.by_id.contains_key(id) {
            return self.refuse(id, "its ID is in use");
        }
        if !may_open || self.sessions.len() >= SESSIONS_MAX {
            return self.refuse(id, "too many sessions are open");
        }
        let key = self.node.to_ascii_lowercase();
        let session = if service == CONTROLLER {
            // The node chooses the session's ID, and could choose that of a subsystem.
            Session::Controller(format!("{CLIENT_PREFIX}{}:{key}", self.rt.next_reference()))
        } else if SERVICES.contains(&service) || mutant::active("REM-5/remove") {
            let conn =
                self.rt.connect(LinkId::Proxy { node: key, session: id.to_owned() }, service);
            let queue = Some(Vec::new());
            Session::Daemon(Relay {
                conn,
                queue,
                last_request: 0,
                client_request: 0,
                is_sbd: false,
            })
        } else {
            return self.refuse(id, &format!("the service '{service:.64}' is not proxied"));
        };
        self.sessions.by_id.insert(id.to_owned(), session);
    }

    fn on_request(&mut self, id: &str, message: NodeRef<'_>) -> Option<Document> {
        let mut request = Document::from_node(message.child("lrmd_ipc_msg")?.elements().next()?);
        if !set_user(&mut request, self.node) {
            self.refuse(id, "a request has too many attributes or names");
            return None;
        }
        let client_request = number(message, "lrmd_ipc_msg_id").unwrap_or(0);
        let flags = number::<u32>(message, "lrmd_ipc_msg_flags").unwrap_or(0);
        let flags = Flags(flags) & Flags::CLIENT_RESPONSE;
        match self.sessions.by_id.get_mut(id) {
            None => self.end(id),
            Some(Session::Controller(client)) => {
                let client = client.clone();
                let status = ExitCode::INDETERMINATE;
                if let Some(ack) = acknowledgement(flags, "ack", "controld", None, status) {
                    self.relay(id, Some(client_request), ack.as_bytes());
                }
                return self.for_controller(&client, request);
            }
            Some(Session::Daemon(relay)) => {
                name_attribute_host(&mut request, self.node);
                relay.is_sbd |= request.root().attr("cib_clientname").is_some_and(is_sbd_name);
                relay.client_request = client_request;
                relay.last_request = messaging::counter::next(relay.last_request);
                let (text, flags) = (request.to_text(Form::UNFORMATTED), flags | Flags::PROXIED);
                let frame = self.codec.request(relay.last_request, flags, text.as_bytes());
                match (frame, &mut relay.queue) {
                    (Ok(frame), None) => self.rt.push(Output::Frame { conn: relay.conn, frame }),
                    (Ok(frame), Some(queue)) if queue.len() < QUEUE_MAX => queue.push(frame),
                    (Ok(_), Some(_)) => self.refuse(id, "too many requests are waiting"),
                    (Err(error), _) => self.refuse(id, &error.to_string()),
                }
            }
        }
        None
    }

    /// [CTRL-46] Prepares a request to the controller for routing. `None` unless it is one that
    /// tools make.
    fn for_controller(&mut self, client: &str, mut request: Document) -> Option<Document> {
        let root = request.root();
        let task = root.attr("crm_task").unwrap_or_default();
        if task == "hello" {
            return None;
        }
        if !is_for_users(root) {
            let text = format!("Rejecting {task:.64} request from remote node {}", self.node);
            self.rt.log(Level::Warning, text);
            return None;
        }
        let names_no_node = number(root, "id").unwrap_or(0) <= 0 && root.attr("uname").is_none();
        let (asks_for_itself, root) = (task == "node-info" && names_no_node, root.id());
        if asks_for_itself {
            set_root(&mut request, "uname", self.node);
        }
        set_root(&mut request, "crm_sys_from", client);
        request.remove_attr(root, "src");
        Some(request)
    }

    /// Sends an event, or the response to the client's request with the number `request`.
    fn relay(&mut self, id: &str, request: Option<i32>, text: &[u8]) {
        let request = request.map(|number| number.to_string());
        let operation = if request.is_some() { "response" } else { "event" };
        let mut attributes = vec![("lrmd_ipc_op", operation), ("lrmd_ipc_session", id)];
        attributes.extend(request.as_deref().map(|number| ("lrmd_ipc_msg_id", number)));
        self.forward(&attributes, Some(text));
    }

    fn end(&mut self, id: &str) {
        if let Some(session) = self.sessions.by_id.remove(id) {
            session.close(self.rt);
        }
        self.forward(&[("lrmd_ipc_op", "destroy"), ("lrmd_ipc_session", id)], None);
    }

    fn forward(&mut self, attributes: &[(&str, &str)], body: Option<&[u8]>) {
        self.stream.forward(self.rt, attributes, body);
        if self.stream.discard_full_backlog() {
            for id in self.sessions.by_id.keys().cloned().collect::<Vec<_>>() {
                self.refuse(&id, "the node does not read its messages fast enough");
            }
        }
    }
}

/// [REM-5] Makes the node's name the user of a request and of the requests within it. Returns false
/// if the request is at the XML limits, so that the user cannot be added. It must then be refused:
/// the daemons treat a request without a user as the controller's own.
fn set_user(request: &mut Document, node: &str) -> bool {
    let is_reserved = ["root", "hacluster"].iter().any(|name| node.eq_ignore_ascii_case(name));
    let user = if is_reserved && !mutant::active("REM-5/weaken") { "#unprivileged" } else { node };
    let root = request.root();
    // These are the parts of a CIB transaction, and of an update of several attributes.
    let commands = root.descendants().filter(|part| part.is_element() && part.is("cib_command"));
    let commands = commands.map(|part| (part.id(), "cib_user"));
    let updates = root.elements().filter(|part| part.is("op")).map(|part| (part.id(), "attr_user"));
    let parts =
        commands.chain(updates).flat_map(|(part, field)| [(part, field), (part, "acl_target")]);
    let own = ["acl_target", "lrmd_ipc_user", "crm_user"].map(|field| (root.id(), field));
    let fields: Vec<_> = parts.chain(own).collect();
    fields.into_iter().all(|(part, field)| request.set_attr(part, field, user).is_ok())
}

/// Names the remote node in an attribute update that has no host. The attribute manager would
/// otherwise apply the update to its own node.
fn name_attribute_host(request: &mut Document, node: &str) {
    let root = request.root();
    let is_update = matches!(root.attr("task"), Some("update" | "update-both" | "update-delay"));
    if root.attr("t") == Some("attrd") && is_update && root.attr("attr_host").is_none() {
        set_root(request, "attr_host", node);
        set_root(request, "attr_is_remote", "1");
    }
}
