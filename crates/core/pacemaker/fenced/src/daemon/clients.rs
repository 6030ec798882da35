//! The fencer's IPC clients: their connections, subscriptions and pending synchronous requests.

use std::collections::BTreeMap;
use std::sync::Arc;

use messaging::ipc::{Clients, Flags, IpcMessage, Users, acknowledgement};
use pcmk_proto::fencer::{Message, options};
use pcmk_types::codes::ExitCode;
use sansio::edge::{Conn, Credentials, Frame, Level, Output};

use super::{Outputs, log};
use crate::engine::{Client, NotificationKind};

/// A client's request that [`Sessions`] cannot handle itself.
pub(super) enum ClientRequest {
    /// Remove a node from the peer caches of all fencers (`crm_node --remove`).
    PurgeNode(Client, Message),
    Engine(Client, Message),
}

#[derive(Clone, Debug, Default)]
struct Session {
    /// `NAME.PID`, from the client's first request.
    name: Option<String>,
    /// The IPC ID of the synchronous request that is waiting for its response.
    pending_request: Option<i32>,
    subscriptions: Vec<NotificationKind>,
}

pub(super) struct Sessions {
    clients: Clients,
    users: Arc<dyn Users>,
    by_conn: BTreeMap<Conn, Session>,
}

impl Sessions {
    pub(super) fn new(clients: Clients, users: Arc<dyn Users>) -> Self {
        Self { clients, users, by_conn: BTreeMap::new() }
    }

    pub(super) fn count(&self) -> usize {
        self.by_conn.len()
    }

    pub(super) fn is_connected(&self, client_id: &str) -> bool {
        self.clients.by_id(client_id).is_some()
    }

    pub(super) fn on_accepted(&mut self, conn: Conn, service: &str, peer: Credentials) {
        self.clients.accepted(conn, service, peer, &*self.users);
        self.by_conn.insert(conn, Session::default());
    }

    pub(super) fn on_closed(&mut self, conn: Conn) {
        self.clients.closed(conn);
        self.by_conn.remove(&conn);
    }

    /// Evicts a client that does not read its messages, because its queue would grow without limit.
    pub(super) fn on_blocked(&mut self, conn: Conn, out: &mut Outputs) {
        if self.by_conn.contains_key(&conn) {
            let label = self.label(conn);
            let reason = "it is not reading its messages".to_owned();
            log(out, Level::Warning, format!("Evicting client {label}: {reason}"));
            // The driver does not report a connection that the core has closed.
            self.on_closed(conn);
            out.push(Output::Close { conn, why: reason });
        }
    }

    /// Decodes a request. Registrations and subscriptions are handled here, and any other valid
    /// request is returned.
    pub(super) fn on_frame(
        &mut self,
        conn: Conn,
        frame: &Frame,
        out: &mut Outputs,
    ) -> Option<ClientRequest> {
        let text = match self.clients.request(conn, frame) {
            Ok(text) => text,
            Err(error) => {
                let text =
                    format!("Could not read message from client {}: {error}", self.label(conn));
                log(out, Level::Warning, text);
                return None;
            }
        };
        match Message::parse(&text.text) {
            Ok(message) => self.on_request(conn, &text, message, out),
            Err(error) => {
                let label = self.label(conn);
                log(out, Level::Warning, format!("Invalid XML from client {label}: {error}"));
                self.acknowledge(conn, &text, "nack", ExitCode::PROTOCOL, out);
                None
            }
        }
    }

    /// Sends a reply to the client with this ID, if it is connected to this node. A synchronous
    /// reply is dropped if the client has no request pending.
    pub(super) fn reply(&mut self, client: &str, sync: bool, text: &str, out: &mut Outputs) {
        let Some(conn) = self.clients.by_id(client).map(|client| client.conn) else { return };
        if !sync {
            return self.send_event(&[conn], text, out);
        }
        let session = self.by_conn.get_mut(&conn);
        if let Some(id) = session.and_then(|session| session.pending_request.take()) {
            self.respond(conn, id, text, out);
        }
    }

    /// Sends a notification to the clients that have subscribed to its kind.
    pub(super) fn notify(&mut self, kind: NotificationKind, text: &str, out: &mut Outputs) {
        let subscribers =
            self.by_conn.iter().filter(|(_, session)| session.subscriptions.contains(&kind));
        let conns: Vec<Conn> = subscribers.map(|(conn, _)| *conn).collect();
        if !conns.is_empty() {
            self.send_event(&conns, text, out);
        }
    }

    fn on_request(
        &mut self,
        conn: Conn,
        request: &IpcMessage,
        message: Message,
        out: &mut Outputs,
    ) -> Option<ClientRequest> {
        let connected = self.clients.get(conn)?;
        let (id, privileged, pid) =
            (connected.id.clone(), connected.privileged, connected.peer.pid);
        let session = self.by_conn.get_mut(&conn)?;
        let stated_name = message.attr("st_clientname").unwrap_or("unknown");
        let name = session.name.get_or_insert_with(|| format!("{stated_name}.{pid}")).clone();
        let client = Client { id, name, privileged };
        if message.attr("crm_task") == Some("rm_node_cache") {
            return Some(ClientRequest::PurgeNode(client, message));
        }
        match message.attr("st_op") {
            Some("register") => {
                let mut reply = Message::new("reply");
                reply.set("st_op", "register").set("st_clientid", &client.id);
                self.respond(conn, request.id, &reply.to_xml(), out);
                None
            }
            Some("st_notify") => {
                session.update_subscriptions(&message);
                self.acknowledge(conn, request, "ack", ExitCode::OK, out);
                None
            }
            _ => {
                if message.number("st_callopt") & options::SYNC != 0 {
                    session.pending_request = Some(request.id);
                }
                Some(ClientRequest::Engine(client, message))
            }
        }
    }

    /// Sends an `ack` or `nack`, if the request's flags ask for a response.
    fn acknowledge(
        &mut self,
        conn: Conn,
        request: &IpcMessage,
        tag: &str,
        status: ExitCode,
        out: &mut Outputs,
    ) {
        if let Some(ack) = acknowledgement(request.flags, tag, "fencer", None, status) {
            self.respond(conn, request.id, &ack, out);
        }
    }

    fn respond(&mut self, conn: Conn, id: i32, text: &str, out: &mut Outputs) {
        match self.clients.response(conn, id, Flags::NONE, text.as_bytes()) {
            Ok(frame) => out.push(Output::Frame { conn, frame }),
            Err(error) => {
                let text = format!("Could not send reply to client {}: {error}", self.label(conn));
                log(out, Level::Error, text);
            }
        }
    }

    fn send_event(&mut self, conns: &[Conn], text: &str, out: &mut Outputs) {
        match self.clients.event(Flags::NONE, text.as_bytes()) {
            Ok(frame) => {
                for conn in conns {
                    out.push(Output::Frame { conn: *conn, frame: frame.clone() });
                }
            }
            Err(error) => log(out, Level::Error, format!("Could not notify clients: {error}")),
        }
    }

    /// The client's name for log messages.
    fn label(&self, conn: Conn) -> String {
        let name = self.by_conn.get(&conn).and_then(|session| session.name.clone());
        name.unwrap_or_else(|| "(unknown)".into())
    }
}

impl Session {
    fn update_subscriptions(&mut self, message: &Message) {
        if let Some(kind) = message.attr("st_notify_activate").and_then(NotificationKind::from_name)
            && !self.subscriptions.contains(&kind)
        {
            self.subscriptions.push(kind);
        }
        if let Some(kind) =
            message.attr("st_notify_deactivate").and_then(NotificationKind::from_name)
        {
            self.subscriptions.retain(|subscribed| *subscribed != kind);
        }
    }
}
