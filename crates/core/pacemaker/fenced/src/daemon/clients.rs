//! Clients: their requests, and how answers and notifications get to them.

use messaging::ipc::{Flags, Text, acknowledgement};
use pcmk_proto::fencer::{Message, SERVICE, options};
use pcmk_types::codes::ExitCode;
use sansio::Now;
use sansio::edge::{Conn, Credentials, Frame, Level, Output};

use super::Fencer;
use crate::engine::{Client, Notice};

/// A client's session.
#[derive(Clone, Debug, Default)]
pub(super) struct Session {
    /// Its name and process id, once it has said anything.
    name: Option<String>,
    /// The request that waits for its response.
    waiting: Option<i32>,
    /// What it wants to be told of.
    notices: Vec<Notice>,
}

impl Fencer {
    pub(super) fn accepted(&mut self, conn: Conn, service: &str, peer: Credentials) {
        if self.leaving {
            let why = "the fencer is shutting down".to_owned();
            return self.out.push(Output::Close { conn, why });
        }
        self.clients.accepted(conn, service, peer, &*self.users);
        self.sessions.insert(conn, Session::default());
    }

    pub(super) fn closed(&mut self, conn: Conn) {
        self.clients.closed(conn);
        self.sessions.remove(&conn);
    }

    /// Who does not read what is sent would cost memory without end.
    pub(super) fn blocked(&mut self, conn: Conn) {
        if self.sessions.contains_key(&conn) {
            let label = self.label(conn);
            let why = "it is not reading its messages".to_owned();
            self.log(Level::Warning, format!("Evicting client {label}: {why}"));
            self.out.push(Output::Close { conn, why });
        }
    }

    fn label(&self, conn: Conn) -> String {
        let name = self.sessions.get(&conn).and_then(|session| session.name.clone());
        name.unwrap_or_else(|| "(unknown)".into())
    }

    pub(super) fn frame(&mut self, now: Now, conn: Conn, frame: &Frame) {
        let text = match self.clients.request(conn, frame) {
            Ok(text) => text,
            Err(why) => {
                let text =
                    format!("Could not read message from client {}: {why}", self.label(conn));
                return self.log(Level::Warning, text);
            }
        };
        match Message::parse(&text.text) {
            Ok(message) => self.request(now, conn, &text, &message),
            Err(why) => {
                let label = self.label(conn);
                self.log(Level::Warning, format!("Invalid XML from client {label}: {why}"));
                self.acknowledge(conn, &text, "nack", ExitCode::PROTOCOL);
            }
        }
    }

    fn request(&mut self, now: Now, conn: Conn, text: &Text, message: &Message) {
        let Some(client) = self.clients.get(conn) else { return };
        let (id, privileged, pid) = (client.id.clone(), client.privileged, client.peer.pid);
        let Some(session) = self.sessions.get_mut(&conn) else { return };
        let said = message.attr("st_clientname").unwrap_or("unknown");
        let name = session.name.get_or_insert_with(|| format!("{said}.{pid}")).clone();
        let asks = message.number("st_callopt");
        if message.attr("crm_task") == Some("rm_node_cache") {
            let own =
                self.engine.as_ref().map(|engine| engine.own().to_owned()).unwrap_or_default();
            let mut order = message.clone();
            order.set("t", SERVICE).set("st_op", "rm_node_cache").set("st_clientid", &id);
            order.set("st_clientname", &name).set("st_clientnode", &own);
            if privileged {
                self.send(now, None, &order.text());
            }
            return;
        }
        match message.attr("st_op") {
            Some("register") => {
                let mut reply = Message::new("reply");
                reply.set("st_op", "register").set("st_clientid", &id);
                self.respond(conn, text.id, &reply.text());
            }
            Some("st_notify") => {
                self.subscribe(conn, message);
                self.acknowledge(conn, text, "ack", ExitCode::OK);
            }
            _ => {
                if asks & options::SYNC != 0 {
                    session.waiting = Some(text.id);
                }
                if let Some(engine) = &mut self.engine {
                    engine.client(now, &Client { id, name, privileged }, message);
                }
            }
        }
    }

    fn subscribe(&mut self, conn: Conn, message: &Message) {
        let Some(session) = self.sessions.get_mut(&conn) else { return };
        if let Some(notice) = message.attr("st_notify_activate").and_then(Notice::from_name)
            && !session.notices.contains(&notice)
        {
            session.notices.push(notice);
        }
        if let Some(notice) = message.attr("st_notify_deactivate").and_then(Notice::from_name) {
            session.notices.retain(|known| *known != notice);
        }
    }

    fn acknowledge(&mut self, conn: Conn, text: &Text, tag: &str, status: ExitCode) {
        if let Some(ack) = acknowledgement(text.flags, tag, "fencer", None, status) {
            self.respond(conn, text.id, &ack);
        }
    }

    fn respond(&mut self, conn: Conn, id: i32, text: &str) {
        match self.clients.response(conn, id, Flags::NONE, text.as_bytes()) {
            Ok(frame) => self.out.push(Output::Frame { conn, frame }),
            Err(why) => {
                let text = format!("Could not send reply to client {}: {why}", self.label(conn));
                self.log(Level::Error, text);
            }
        }
    }

    /// Answers a client, if it is one of this node and still there.
    pub(super) fn answer(&mut self, client: &str, sync: bool, text: &str) {
        let Some(conn) = self.clients.by_id(client).map(|client| client.conn) else { return };
        let waiting = self
            .sessions
            .get_mut(&conn)
            .and_then(|session| if sync { session.waiting.take() } else { None });
        match waiting {
            Some(id) => self.respond(conn, id, text),
            None if sync => {}
            None => self.tell(&[conn], text),
        }
    }

    /// Tells those that want to know.
    pub(super) fn notify(&mut self, notice: Notice, text: &str) {
        let wants = |session: &Session| session.notices.contains(&notice);
        let all = self.sessions.iter().filter(|(_, session)| wants(session));
        let conns: Vec<Conn> = all.map(|(conn, _)| *conn).collect();
        if !conns.is_empty() {
            self.tell(&conns, text);
        }
    }

    fn tell(&mut self, conns: &[Conn], text: &str) {
        match self.clients.event(Flags::NONE, text.as_bytes()) {
            Ok(frame) => {
                for conn in conns {
                    self.out.push(Output::Frame { conn: *conn, frame: frame.clone() });
                }
            }
            Err(why) => self.log(Level::Error, format!("Could not notify clients: {why}")),
        }
    }
}
