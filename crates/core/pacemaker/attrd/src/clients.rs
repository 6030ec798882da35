//! The IPC server: client connections, the decoding of requests, and acknowledgements.

use messaging::ipc::{Clients, Codec, Flags, Users, acknowledgement};
use pcmk_types::codes::ExitCode;
use sansio::edge::{Conn, Credentials, Frame, Level, Output};
use sansio::{Mono, Now};

use crate::message::{Message, PROTOCOL_VERSION};
use crate::outputs::Outputs;
use crate::sync_points::{ReplyTo, SyncPoint, Waitlist};

/// libqb's flow control level that also blocks clients that have raised their threshold.
const FLOW_CONTROL_ALL: u8 = 2;
const SHUTTING_DOWN: &str = "the attribute manager is shutting down";

pub(crate) struct IpcServer {
    clients: Clients,
    waitlist: Waitlist,
    /// Whether clients are blocked because the CPG send queue is congested.
    is_congested: bool,
}

impl IpcServer {
    pub(crate) fn new(codec: Codec, cluster_uid: Option<u32>, seed: u64) -> Self {
        Self {
            clients: Clients::new(codec, cluster_uid, seed),
            waitlist: Waitlist::default(),
            is_congested: false,
        }
    }

    pub(crate) fn accept(
        &mut self,
        out: &mut Outputs,
        conn: Conn,
        service: &str,
        peer: Credentials,
        users: &dyn Users,
    ) {
        self.clients.accepted(conn, service, peer, users);
        if self.is_congested {
            out.push(Output::FlowControl { conn, level: FLOW_CONTROL_ALL });
        }
    }

    /// Closes a connection that has arrived during the shutdown.
    pub(crate) fn refuse(out: &mut Outputs, conn: Conn) {
        out.push(Output::Close { conn, why: SHUTTING_DOWN.to_owned() });
    }

    pub(crate) fn on_closed(&mut self, out: &mut Outputs, conn: Conn, reason: &str) {
        self.waitlist.remove_client(conn);
        if let Some(client) = self.clients.closed(conn) {
            out.log(Level::Debug, format!("Client {} disconnected: {reason}", client.label()));
        }
    }

    /// Disconnects a client whose backlog of unread messages is full.
    pub(crate) fn evict(&mut self, out: &mut Outputs, conn: Conn) {
        if let Some(client) = self.clients.get(conn) {
            let reason = "it is not reading its messages";
            out.log(Level::Warning, format!("Evicting client {}: {reason}", client.label()));
            self.disconnect(out, conn, reason);
        }
    }

    pub(crate) fn shut_down(&mut self, out: &mut Outputs) {
        let conns: Vec<Conn> = self.clients.iter().map(|client| client.conn).collect();
        for conn in conns {
            self.disconnect(out, conn, SHUTTING_DOWN);
        }
    }

    fn disconnect(&mut self, out: &mut Outputs, conn: Conn, reason: &str) {
        self.waitlist.remove_client(conn);
        self.clients.closed(conn);
        out.push(Output::Close { conn, why: reason.to_owned() });
    }

    /// Blocks or unblocks the requests of all clients, most of which would be broadcast.
    pub(crate) fn set_congested(&mut self, out: &mut Outputs, is_congested: bool) {
        self.is_congested = is_congested;
        let level = if is_congested { FLOW_CONTROL_ALL } else { 0 };
        for client in self.clients.iter() {
            out.push(Output::FlowControl { conn: client.conn, level });
        }
    }

    /// The client's name for log messages.
    pub(crate) fn label(&self, conn: Conn) -> &str {
        self.clients.get(conn).map_or("(disconnected)", |client| client.label())
    }

    /// Decodes a request and sets its user. An invalid request is logged and, if its header is
    /// readable, acknowledged with an error.
    pub(crate) fn decode(
        &mut self,
        out: &mut Outputs,
        conn: Conn,
        frame: &Frame,
    ) -> Option<(ReplyTo, Message)> {
        let client = self.clients.get(conn)?;
        let (label, user, privileged) =
            (client.label().to_owned(), client.user.clone(), client.privileged);
        let request = match self.clients.request(conn, frame) {
            Ok(request) => request,
            Err(error) => {
                let text = format!("Dropping invalid message from client {label}: {error}");
                out.log(Level::Warning, text);
                return None;
            }
        };
        let reply_to = ReplyTo { conn, request_id: request.id, flags: request.flags };
        let warning = match Message::parse(&request.text) {
            Ok(mut message) => {
                if set_user(&mut message, &user, privileged) {
                    return Some((reply_to, message));
                }
                format!("Dropping message from client {label}: it has too many attributes or names")
            }
            Err(error) => format!("Dropping message with invalid XML from client {label}: {error}"),
        };
        out.log(Level::Warning, warning);
        self.acknowledge(out, reply_to, ExitCode::PROTOCOL);
        None
    }

    /// Sends an acknowledgement even if the request does not ask for one, because every released
    /// client waits for it. `INDETERMINATE` is upstream's status for an accepted request.
    pub(crate) fn acknowledge(&mut self, out: &mut Outputs, reply_to: ReplyTo, status: ExitCode) {
        let flags = reply_to.flags | Flags::CLIENT_RESPONSE;
        let protocol = PROTOCOL_VERSION.to_string();
        if let Some(ack) = acknowledgement(flags, "ack", "attrd", Some(&protocol), status) {
            self.respond(out, reply_to, &ack);
        }
    }

    pub(crate) fn respond(&mut self, out: &mut Outputs, reply_to: ReplyTo, xml: &str) {
        let ReplyTo { conn, request_id, flags } = reply_to;
        match self.clients.response(conn, request_id, flags, xml.as_bytes()) {
            Ok(frame) => out.push(Output::Frame { conn, frame }),
            Err(error) => out.log(Level::Warning, format!("Could not reply to a client: {error}")),
        }
    }

    /// [ATTR-14] Acknowledges a request at once, unless it has a sync point. Such a request gets a
    /// `call-id` and waits. `peers` has the lowercase names of the other nodes that can confirm it.
    pub(crate) fn acknowledge_or_wait<'a>(
        &mut self,
        out: &mut Outputs,
        now: Now,
        reply_to: ReplyTo,
        request: &mut Message,
        peers: impl Iterator<Item = &'a str>,
    ) {
        if let Some(sync_point) = SyncPoint::of(request) {
            let call_id = self.waitlist.add(now.mono, reply_to, sync_point, peers);
            request.set("call-id", &call_id.to_string());
        } else {
            // A call ID that the client has set could release another client's request.
            request.remove("call-id");
            self.acknowledge(out, reply_to, ExitCode::INDETERMINATE);
        }
    }

    pub(crate) fn on_applied_locally(&mut self, out: &mut Outputs, call_id: i32) {
        self.waitlist.mark_applied_locally(call_id);
        self.acknowledge_if_reached(out, call_id);
    }

    pub(crate) fn on_confirmed(&mut self, out: &mut Outputs, call_id: i32, peer: &str) {
        self.waitlist.mark_confirmed(call_id, peer);
        self.acknowledge_if_reached(out, call_id);
    }

    /// Stops waiting for confirmations from a peer that has left.
    pub(crate) fn on_peer_lost(&mut self, out: &mut Outputs, peer: &str) {
        for call_id in self.waitlist.call_ids() {
            self.on_confirmed(out, call_id, peer);
        }
    }

    /// Acknowledges a request that will not reach its sync point. Does nothing for a request
    /// without a call ID, which was already acknowledged on arrival.
    pub(crate) fn cancel_wait(
        &mut self,
        out: &mut Outputs,
        call_id: Option<i32>,
        status: ExitCode,
    ) {
        if let Some(reply_to) = call_id.and_then(|call_id| self.waitlist.remove(call_id)) {
            self.acknowledge(out, reply_to, status);
        }
    }

    fn acknowledge_if_reached(&mut self, out: &mut Outputs, call_id: i32) {
        if let Some((reply_to, sync_point)) = self.waitlist.take_if_reached(call_id) {
            let (client, sync_point) = (self.label(reply_to.conn), sync_point.name());
            let text = format!("Alerting client {client} for reached {sync_point} sync point");
            out.log(Level::Notice, text);
            self.acknowledge(out, reply_to, ExitCode::INDETERMINATE);
        }
    }

    pub(crate) fn poll_timeout(&self) -> Option<Mono> {
        self.waitlist.next_deadline()
    }

    pub(crate) fn handle_timeout(&mut self, out: &mut Outputs, now: Now) {
        for reply_to in self.waitlist.take_expired(now.mono) {
            self.acknowledge(out, reply_to, ExitCode::TIMEOUT);
        }
    }
}

/// [ATTR-16] Sets the user in whose name a request is executed. Only a privileged client may name
/// another user. Returns false if the message is at the XML limits and has no room for the user:
/// without one, it would be exempt from ACLs.
fn set_user(request: &mut Message, client_user: &str, privileged: bool) -> bool {
    let requested = request.attr("acl_target").or_else(|| request.attr("attr_user"));
    let user = requested.filter(|_| privileged).unwrap_or(client_user).to_owned();
    request.set("acl_target", &user);
    request.set("attr_user", &user);
    if !privileged {
        for part in request.parts() {
            request.set_on(part, "attr_user", &user);
        }
    }
    request.attr("attr_user") == Some(&user)
}
