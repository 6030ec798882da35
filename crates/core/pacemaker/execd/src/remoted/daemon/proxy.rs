//! The IPC proxy. Each local connection to a proxied service is a session with one controller,
//! which connects to the real service on its own node.

use std::collections::BTreeMap;
use std::fmt;

use ha_xml::{EditError, NodeRef, ParseError};
use messaging::ipc::{Clients, Codec, Flags, IpcError, Users};
use sansio::edge::{Conn, Credentials, Frame, Level, Output};
use sansio::{Now, mutant};

use super::Remoted;
use crate::remoted::{PROXIED_SERVICES, message};

/// The client connection ID of the session that this daemon itself opens to fetch schemas from the
/// CIB manager. The driver never uses this number.
pub(super) const FETCHER: Conn = Conn(0);

/// The maximum number of sessions. Each costs the controller an IPC connection of its own.
pub(super) const SESSIONS_MAX: usize = 1024;

/// Mixed into the seed, so that the IDs of sessions differ from those of the executor's clients.
const SEED_MASK: u64 = 0x7072_6f78_7900_0000;

/// The open sessions.
pub(super) struct Proxy {
    /// A session's ID is the ID of its client.
    clients: Clients,
    /// The controller of each session, by the client's connection.
    controllers: BTreeMap<Conn, Conn>,
}

impl Proxy {
    pub(super) fn new(config: &crate::Config) -> Self {
        let codec = Codec { buffer: config.buffer.max(messaging::ipc::BUFFER_MIN) };
        let clients = Clients::new(codec, None, config.seed ^ SEED_MASK);
        Self { clients, controllers: BTreeMap::new() }
    }

    pub(super) fn owns(&self, conn: Conn) -> bool {
        self.controllers.contains_key(&conn)
    }

    /// [RMD-3] The client of a session, if the session belongs to this controller. The responses
    /// of two controllers must not mix, and a peer that has not registered owns no session.
    fn client_of(&self, controller: Conn, session: &str) -> Option<Conn> {
        let conn = self.clients.by_id(session)?.conn;
        let owner = *self.controllers.get(&conn)?;
        let is_owner = owner == controller
            || mutant::active("RMD-3/remove")
            || (mutant::active("RMD-3/weaken") && controller > owner);
        is_owner.then_some(conn)
    }
}

/// Names every user but root by its UID. No lookup is needed, because the controller replaces the
/// user with the node's name.
pub(super) struct NumericUsers;

impl Users for NumericUsers {
    fn name(&self, uid: u32) -> Option<String> {
        Some(if uid == 0 { "root".into() } else { uid.to_string() })
    }
}

/// Why a session cannot open or continue.
#[derive(Debug)]
pub(super) enum RelayError {
    UnknownService,
    NoController,
    TooManySessions,
    Congested,
    TooLarge,
    MissingBody,
    Ipc(IpcError),
    Syntax(ParseError),
    Envelope(EditError),
}

impl fmt::Display for RelayError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnknownService => f.write_str("the service is not available on a remote node"),
            Self::NoController => f.write_str("this node is not connected to the cluster"),
            Self::TooManySessions => write!(f, "the limit of {SESSIONS_MAX} sessions is reached"),
            Self::Congested => f.write_str("the connection to the cluster is congested"),
            Self::TooLarge => f.write_str("the request exceeds the limit of 20 MiB"),
            Self::MissingBody => f.write_str("the controller sent a message without a body"),
            Self::Ipc(error) => write!(f, "{error}"),
            Self::Syntax(error) => write!(f, "the request is not valid XML: {error}"),
            Self::Envelope(error) => write!(f, "the request cannot be relayed: {error}"),
        }
    }
}

impl Remoted {
    pub(super) fn open_session(&mut self, conn: Conn, service: &str, peer: Credentials) {
        if let Err(why) = self.try_open_session(conn, service, peer) {
            let text = format!("Cannot proxy the connection of PID {} to {service}", peer.pid);
            self.log(Level::Warning, format!("{text}: {why}"));
            self.out.push(Output::Close { conn, why: why.to_string() });
        }
    }

    pub(super) fn try_open_session(
        &mut self,
        conn: Conn,
        service: &str,
        peer: Credentials,
    ) -> Result<(), RelayError> {
        let entry = PROXIED_SERVICES.iter().find(|(local, _)| *local == service);
        let (_, server) = entry.ok_or(RelayError::UnknownService)?;
        let controller = self.controller().ok_or(RelayError::NoController)?;
        if self.is_congested(controller) {
            return Err(RelayError::Congested);
        }
        if self.proxy.controllers.len() >= SESSIONS_MAX {
            return Err(RelayError::TooManySessions);
        }
        let session = self.proxy.clients.accepted(conn, server, peer, &NumericUsers).id.clone();
        self.proxy.clients.set_name(conn, &format!("proxy-{server}-{}-{session:.8}", peer.pid));
        self.proxy.controllers.insert(conn, controller);
        self.notify(controller, "new", &session, &[("lrmd_ipc_server", server)]);
        Ok(())
    }

    /// Relays a local client's request. If that fails, the session ends: the client would
    /// otherwise wait for a response until its timeout.
    pub(super) fn relay_request(&mut self, conn: Conn, frame: &Frame) {
        let request = self.proxy.clients.request(conn, frame).map_err(RelayError::Ipc);
        let sent = request.and_then(|request| {
            let body = message::parse(&request.text).map_err(RelayError::Syntax)?;
            let wants_response = request.flags.contains(Flags::CLIENT_RESPONSE);
            self.send_request(conn, request.id, wants_response, body.root())
        });
        if let Err(error) = sent {
            self.abort_session(conn, &error);
        }
    }

    pub(super) fn send_request(
        &mut self,
        conn: Conn,
        id: i32,
        wants_response: bool,
        body: NodeRef<'_>,
    ) -> Result<(), RelayError> {
        let session = self.proxy.clients.get(conn).zip(self.proxy.controllers.get(&conn));
        let (client, &controller) = session.ok_or(RelayError::NoController)?;
        // An overflowing send queue would close the cluster connection, and get the node fenced.
        if self.is_congested(controller) {
            return Err(RelayError::Congested);
        }
        let response = if wants_response { Flags::CLIENT_RESPONSE } else { Flags::NONE };
        let (id, flags) = (id.to_string(), Flags::PROXIED.union(response).0.to_string());
        let attrs = [
            ("lrmd_ipc_client", client.label()),
            ("lrmd_ipc_user", &client.user),
            ("lrmd_ipc_msg_id", &id),
            ("lrmd_ipc_msg_flags", &flags),
        ];
        let frame = message::proxy("request", &client.id, &attrs)
            .and_then(|envelope| message::enclose(envelope, "lrmd_ipc_msg", body))
            .and_then(message::notification)
            .map_err(RelayError::Envelope)?;
        if frame.body.len() > message::MESSAGE_MAX {
            return Err(RelayError::TooLarge);
        }
        self.out.push(Output::Frame { conn: controller, frame });
        Ok(())
    }

    /// Handles a peer's `ipc_fwd` request.
    pub(super) fn on_ipc_forward(&mut self, now: Now, peer: Conn, request: NodeRef<'_>) {
        let op = request.attr("lrmd_ipc_op").unwrap_or_default();
        match op {
            "shutdown_ack" => return self.shutdown_acknowledged(peer),
            "shutdown_nack" => return self.shutdown_declined(now, peer),
            "response" | "event" | "destroy" => {}
            _ => {
                let from = self.address(peer);
                let text = format!("Ignoring unknown proxy operation '{op:.64}' from {from}");
                return self.log(Level::Warning, text);
            }
        }
        let Some(session) = request.attr("lrmd_ipc_session") else { return };
        let Some(conn) = self.proxy.client_of(peer, session) else {
            // Tell the peer that the session is gone. A `destroy` is not answered, because two
            // sides that both did so would never finish.
            if op != "destroy" && !self.is_congested(peer) {
                self.notify_destroy(peer, session);
            }
            return;
        };
        if op == "destroy" {
            return self.close_client(conn, "the cluster closed the connection");
        }
        let body = request.child("lrmd_ipc_msg").and_then(|wrapper| wrapper.elements().next());
        let response_to = (op == "response").then(|| message::number(request, "lrmd_ipc_msg_id"));
        let body = body.ok_or(RelayError::MissingBody);
        if let Err(error) = body.and_then(|body| self.deliver(conn, response_to, body)) {
            self.abort_session(conn, &error);
        }
    }

    /// Sends `body` to a local client: as the response to the request `response_to`, or as an event
    /// if that is `None`.
    fn deliver(
        &mut self,
        conn: Conn,
        response_to: Option<i32>,
        body: NodeRef<'_>,
    ) -> Result<(), RelayError> {
        if conn == FETCHER {
            return response_to.map_or(Ok(()), |_| self.schema_response(body));
        }
        let text = message::bytes(body);
        let frame = match response_to {
            Some(id) => self.proxy.clients.response(conn, id, Flags::NONE, &text),
            None => self.proxy.clients.event(Flags::NONE, &text),
        };
        self.out.push(Output::Frame { conn, frame: frame.map_err(RelayError::Ipc)? });
        Ok(())
    }

    /// Closes both ends of a session.
    fn abort_session(&mut self, conn: Conn, why: &RelayError) {
        if let Some(client) = self.proxy.clients.get(conn) {
            let text = format!("Closing the connection of {}: {why}", client.label());
            self.log(Level::Warning, text);
        }
        self.end_session(conn);
        self.close_client(conn, &why.to_string());
    }

    /// Removes a session and notifies its controller.
    pub(super) fn end_session(&mut self, conn: Conn) {
        let session = self.proxy.clients.closed(conn).zip(self.proxy.controllers.remove(&conn));
        if let Some((client, controller)) = session {
            self.notify_destroy(controller, &client.id);
        }
    }

    /// Removes a session and disconnects its client.
    fn close_client(&mut self, conn: Conn, why: &str) {
        self.proxy.clients.closed(conn);
        self.proxy.controllers.remove(&conn);
        if conn == FETCHER {
            self.schema_fetch_failed(why);
        } else {
            self.out.push(Output::Close { conn, why: why.into() });
        }
    }

    pub(super) fn close_sessions_of(&mut self, controller: Conn) {
        let sessions = self.proxy.controllers.iter().filter(|(_, owner)| **owner == controller);
        for conn in sessions.map(|(conn, _)| *conn).collect::<Vec<_>>() {
            self.close_client(conn, "the cluster node disconnected");
        }
    }
}
