//! The connected clients: their identities and privileges, and the messages that they are sent.
//!
//! `ipc` receives the requests of local clients, and `remote` those of clients that have logged in
//! over TCP.

mod ipc;
mod remote;
mod sbd_view;
mod session;

use std::collections::BTreeMap;
use std::sync::Arc;

use cib::{CallOptions, Operation};
use ha_xml::Document;
use ha_xml::delta::{self, Baseline};
use messaging::ipc::{Client, Flags, IpcError, Users};
use pcmk_types::codes::{ExitCode, LegacyCode};
use sansio::edge::{Conn, Credentials, Level};
use sansio::{Now, mutant};

#[cfg(test)]
pub(crate) use self::remote::MAX_REMOTE_SESSIONS;
use self::remote::RemoteSessions;
pub(crate) use self::session::{DIFF_NOTIFY, Notifications, REFRESH_NOTIFY};
use self::session::{Session, is_daemon_name};
use crate::config::Config;
use crate::outbox::{Outbox, Output};
use crate::rc;
use crate::reply::Reply;
use crate::request::Request;

/// The daemon's IPC services. Clients of `cib_ro` cannot change anything.
pub const SERVICES: [&str; 3] = [READ_ONLY_SERVICE, "cib_rw", "cib_shm"];
const READ_ONLY_SERVICE: &str = "cib_ro";

/// The libqb flow control level that also blocks clients that have raised their limit.
const FLOW_CONTROL_BLOCK: u8 = 2;
const FLOW_CONTROL_OFF: u8 = 0;

/// A longer client name is ignored.
const MAX_NAME_BYTES: usize = 256;

/// All connected clients. Each has an entry in `registry` and in `sessions`, and a remote client
/// also has one in `remote`.
pub(crate) struct Clients {
    /// The clients' identities, and the encoding of IPC frames.
    registry: messaging::ipc::Clients,
    sessions: BTreeMap<Conn, Session>,
    remote: RemoteSessions,
    users: Arc<dyn Users>,
    /// Whether the cluster's send queue is too long to accept more changes.
    is_congested: bool,
}

/// A client's request with a valid operation.
#[derive(Clone)]
pub(crate) struct ClientRequest {
    pub(crate) conn: Conn,
    pub(crate) request: Request,
    pub(crate) operation: Operation,
}

/// The reason for disconnecting a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Eviction {
    #[error("it is not reading its messages")]
    NotReading,
    #[error("it has missed a notification")]
    MissedNotification,
    #[error("there are too many remote connections, and it was idle the longest")]
    LongestIdle,
    #[error("it sent a message that is not a CIB request")]
    NotARequest,
    #[error("its request exceeds the limits of an XML document")]
    RequestTooLarge,
    #[error("its request uses XML namespace prefixes")]
    NamespacePrefix,
}

impl Clients {
    pub(crate) fn new(config: &Config, users: Arc<dyn Users>) -> Self {
        Self {
            registry: messaging::ipc::Clients::new(config.codec, config.cluster_uid, config.seed),
            sessions: BTreeMap::new(),
            remote: RemoteSessions::default(),
            users,
            is_congested: false,
        }
    }

    /// Adds a local client.
    pub(crate) fn accept(
        &mut self,
        conn: Conn,
        service: &str,
        peer: Credentials,
        out: &mut Outbox,
    ) {
        self.registry.accepted(conn, service, peer, &*self.users);
        self.sessions.insert(conn, Session::default());
        if self.is_congested && service != READ_ONLY_SERVICE {
            out.push(Output::FlowControl { conn, level: FLOW_CONTROL_BLOCK });
        }
    }

    /// Removes a client that has disconnected.
    pub(crate) fn on_closed(&mut self, conn: Conn, reason: &str, out: &mut Outbox) {
        if let Some(client) = self.remove(conn) {
            out.log(Level::Debug, format!("Client {} disconnected: {reason}", client.label()));
        }
    }

    /// [BASED-5] Handles a client whose backlog has exceeded the limit. A local client must be
    /// evicted unless it is a cluster daemon, for which the driver allows a larger backlog.
    pub(crate) fn on_blocked(&mut self, now: Now, conn: Conn) -> Result<(), Eviction> {
        if self.remote.contains(conn) {
            self.remote.on_blocked(now, conn);
            return Ok(());
        }
        match self.sessions.get(&conn) {
            Some(session) if !session.is_daemon() && !mutant::active("BASED-5/remove") => {
                Err(Eviction::NotReading)
            }
            _ => Ok(()),
        }
    }

    /// Takes a local client's name from its first request. Without a name, its PID is used.
    fn identify(&mut self, conn: Conn, request: &Request) {
        let Some(session) = self.sessions.get_mut(&conn) else { return };
        let Some(client) = self.registry.get(conn).filter(|client| client.name.is_none()) else {
            return;
        };
        let name = request.attr("cib_clientname").filter(|name| name.len() <= MAX_NAME_BYTES);
        // [BASED-5] Any client can claim a daemon's name, so the user must be privileged too.
        let is_trusted = client.privileged || mutant::active("BASED-5/weaken");
        if is_trusted && name.is_some_and(is_daemon_name) {
            session.mark_as_daemon();
        }
        session.is_sbd = name.is_some_and(messaging::ipc::is_sbd_name);
        let name = name.map_or_else(|| client.peer.pid.to_string(), str::to_string);
        self.registry.set_name(conn, &name);
    }

    pub(crate) fn evict(&mut self, conn: Conn, reason: Eviction, out: &mut Outbox) {
        out.log(Level::Warning, format!("Evicting client {}: {reason}", self.label(conn)));
        self.close(conn, reason.to_string(), out);
    }

    pub(crate) fn close(&mut self, conn: Conn, reason: String, out: &mut Outbox) {
        self.remove(conn);
        out.push(Output::Close { conn, why: reason });
    }

    fn remove(&mut self, conn: Conn) -> Option<Client> {
        let session = self.sessions.remove(&conn);
        self.remote.remove(conn);
        let client = self.registry.closed(conn);
        debug_assert_eq!(session.is_some(), client.is_some());
        client
    }

    /// Pauses or resumes the local clients that can make changes, as the cluster's send queue fills
    /// and drains.
    pub(crate) fn set_congested(&mut self, is_congested: bool, out: &mut Outbox) {
        self.is_congested = is_congested;
        let level = if is_congested { FLOW_CONTROL_BLOCK } else { FLOW_CONTROL_OFF };
        for client in self.registry.iter() {
            if client.service != READ_ONLY_SERVICE && !self.remote.contains(client.conn) {
                out.push(Output::FlowControl { conn: client.conn, level });
            }
        }
    }

    pub(crate) fn connections(&self) -> Vec<Conn> {
        self.sessions.keys().copied().collect()
    }

    /// Whether both the name and the user of a client identify it as a cluster daemon.
    pub(crate) fn is_daemon(&self, conn: Conn) -> bool {
        self.sessions.get(&conn).is_some_and(Session::is_daemon)
    }

    /// [BASED-31] Replaces the answer to a daemon's query with a delta, if the query names the
    /// previous answer as its baseline.
    pub(crate) fn shorten_answer(&mut self, request: &Request, answer: Document) -> Document {
        let Some(offer) = request.data().filter(|data| data.is(delta::ELEMENT)) else {
            return answer;
        };
        let session = self.find_requester(request).and_then(|conn| self.sessions.get_mut(&conn));
        let Some(session) = session.filter(|it| it.is_daemon()) else { return answer };
        let tag = request.attr("cib_callid").unwrap_or_default().to_owned();
        let previous = session.baseline.replace(Baseline { tag, document: answer.snapshot() });
        let shared = previous.filter(|it| offer.attr("base") == Some(&it.tag));
        shared.and_then(|it| it.delta_to(&answer)).unwrap_or(answer)
    }

    /// Whether a client is connected and is not waiting for the reply to a synchronous call.
    pub(crate) fn is_asynchronous(&self, conn: Conn) -> bool {
        self.sessions.get(&conn).is_some_and(|session| !session.has_sync_call())
    }

    /// The connection of the client that a cluster message names, if it is a client of this node.
    pub(crate) fn find_requester(&self, request: &Request) -> Option<Conn> {
        self.registry.by_id(request.attr("cib_clientid")?).map(|client| client.conn)
    }

    /// [BASED-1] Checks whether a client may request an operation. A client of `cib_ro` cannot
    /// change anything, and only root and the cluster user can make this node primary or secondary.
    pub(crate) fn authorize(&self, conn: Conn, operation: Operation) -> Result<(), LegacyCode> {
        let client = self.registry.get(conn).ok_or(rc::EACCES)?;
        let is_read_only = client.service == READ_ONLY_SERVICE && !mutant::active("BASED-1/remove");
        let changes_role = matches!(
            operation,
            Operation::Primary | Operation::Secondary | Operation::AllSecondary
        ) && !mutant::active("BASED-1/weaken");
        match operation.needs_privilege() && (is_read_only || changes_role && !client.privileged) {
            true => Err(rc::EACCES),
            false => Ok(()),
        }
    }

    pub(crate) fn refuse(
        &mut self,
        conn: Conn,
        request: &Request,
        code: LegacyCode,
        out: &mut Outbox,
    ) {
        self.reply(conn, request, &Reply::new(code), out);
    }

    /// [BASED-7] Sends a reply, unless the client wants none.
    pub(crate) fn reply(&mut self, conn: Conn, request: &Request, reply: &Reply, out: &mut Outbox) {
        if request.has(CallOptions::DISCARD_REPLY) {
            return;
        }
        let ipc_id = self.finish_sync_call(conn, request);
        let result = self.send(conn, ipc_id, &reply.to_message(request), out);
        if let Err(IpcError::TooLong { .. }) = result {
            // The client gets an error instead of waiting for a reply that cannot arrive.
            let _ = self.send(conn, ipc_id, &Reply::new(rc::EMSGSIZE).to_message(request), out);
        }
    }

    /// Passes a peer's reply on to the client that made the request.
    pub(crate) fn relay_reply(&mut self, reply: &Request, out: &mut Outbox) {
        let Some(conn) = self.find_requester(reply) else { return };
        if reply.has(CallOptions::DISCARD_REPLY) {
            return;
        }
        let ipc_id = self.finish_sync_call(conn, reply);
        if reply.has(CallOptions::SYNC_CALL) && ipc_id.is_none() {
            // The client has its reply already, or has stopped waiting. Two nodes can both reply
            // while each considers itself the primary.
            return;
        }
        if self.send(conn, ipc_id, &reply.to_text(), out).is_err() {
            let _ = self.send(conn, ipc_id, &Reply::new(rc::EMSGSIZE).to_message(reply), out);
        }
    }

    /// Ends a client's wait and returns the IPC request ID to respond to, if the client is waiting
    /// for exactly this call.
    fn finish_sync_call(&mut self, conn: Conn, request: &Request) -> Option<i32> {
        self.sessions.get_mut(&conn)?.finish_sync_call(request)
    }

    /// Sends a reply as the response to an IPC request, or as an event if `ipc_id` is `None`.
    fn send(
        &mut self,
        conn: Conn,
        ipc_id: Option<i32>,
        text: &str,
        out: &mut Outbox,
    ) -> Result<(), IpcError> {
        if self.remote.contains(conn) {
            return remote::send(conn, text, out);
        }
        let translated = self.translate_for(conn, text);
        let text = translated.as_deref().unwrap_or(text);
        let frame = match ipc_id {
            Some(id) => self.registry.response(conn, id, Flags::NONE, text.as_bytes()),
            None => self.registry.event(Flags::NONE, text.as_bytes()),
        };
        let frame = frame.inspect_err(|error| self.log_reply_error(conn, error, out))?;
        out.push(Output::Frame { conn, frame });
        Ok(())
    }

    /// A local client's own version of a message, if it needs one.
    fn translate_for(&self, conn: Conn, text: &str) -> Option<String> {
        self.sessions.get(&conn).filter(|it| it.is_sbd).and_then(|_| sbd_view::translate(text))
    }

    fn log_reply_error(&self, conn: Conn, error: &IpcError, out: &mut Outbox) {
        out.log(Level::Warning, format!("Could not reply to client {}: {error}", self.label(conn)));
    }

    fn label(&self, conn: Conn) -> &str {
        self.registry.get(conn).map_or("?", Client::label)
    }

    /// Handles `cib_notify`, and returns the status for its acknowledgement.
    fn subscribe(&mut self, conn: Conn, request: &Request) -> ExitCode {
        let kind = request.attr("cib_notify_type").and_then(Notifications::from_wire);
        let (Some(kind), Some(session)) = (kind, self.sessions.get_mut(&conn)) else {
            return ExitCode::INVALID_PARAM;
        };
        let activate =
            request.attr("cib_notify_activate").and_then(|text| text.trim().parse().ok());
        let is_active = activate.is_some_and(|number: i64| number != 0);
        session.subscribe(kind, is_active);
        if kind == Notifications::DIFF {
            let omits_history = request.attr("systole_omit") == Some("history");
            session.subscribe(Notifications::HISTORY_DIFF, is_active && !omits_history);
            // The controller has become the DC, or has ceased to be it.
            session.baseline = None;
        }
        ExitCode::OK
    }

    pub(crate) fn has_subscriber(&self, kind: Notifications) -> bool {
        self.sessions.values().any(|session| session.is_subscribed(kind))
    }

    /// The connection and the user of each subscriber.
    pub(crate) fn subscribers(&self, kind: Notifications) -> impl Iterator<Item = (Conn, &str)> {
        let sessions = self.sessions.iter().filter(move |(_, session)| session.is_subscribed(kind));
        sessions.filter_map(|(conn, _)| Some((*conn, self.registry.get(*conn)?.user.as_str())))
    }

    /// Sends the same notification to all subscribers. Returns those that had to be evicted.
    #[must_use]
    pub(crate) fn notify_all(
        &mut self,
        kind: Notifications,
        text: &str,
        out: &mut Outbox,
    ) -> Vec<Conn> {
        let subscribers = self.subscribers(kind).map(|(conn, _)| conn);
        let (remote, local): (Vec<Conn>, Vec<Conn>) =
            subscribers.partition(|conn| self.remote.contains(*conn));
        let evicted = remote.into_iter().filter(|conn| !self.notify_remote(*conn, text, out));
        let evicted = evicted.collect();
        match self.registry.event(Flags::NONE, text.as_bytes()) {
            Ok(frame) => {
                for conn in local {
                    match self.translate_for(conn, text) {
                        Some(text) => self.notify_local(conn, &text, out),
                        None => out.push(Output::Frame { conn, frame: frame.clone() }),
                    }
                }
            }
            Err(error) => out.log(Level::Warning, format!("Could not notify clients: {error}")),
        }
        evicted
    }

    /// Sends each subscriber the notification for its user, if there is one. `text_for` is called
    /// once for each user. Returns the subscribers that had to be evicted.
    #[must_use]
    pub(crate) fn notify_by_user(
        &mut self,
        kind: Notifications,
        out: &mut Outbox,
        text_for: impl Fn(&str) -> Option<String>,
    ) -> Vec<Conn> {
        let subscribers: Vec<(Conn, String)> =
            self.subscribers(kind).map(|(conn, user)| (conn, user.to_owned())).collect();
        let mut texts: BTreeMap<String, Option<String>> = BTreeMap::new();
        let mut evicted = Vec::new();
        for (conn, user) in subscribers {
            let Some(text) = texts.entry(user).or_insert_with_key(|user| text_for(user)) else {
                continue;
            };
            if self.remote.contains(conn) {
                if !self.notify_remote(conn, text, out) {
                    evicted.push(conn);
                }
                continue;
            }
            let translated = self.translate_for(conn, text);
            self.notify_local(conn, translated.as_deref().unwrap_or(text), out);
        }
        evicted
    }

    fn notify_local(&mut self, conn: Conn, text: &str, out: &mut Outbox) {
        match self.registry.event(Flags::NONE, text.as_bytes()) {
            Ok(frame) => out.push(Output::Frame { conn, frame }),
            Err(error) => out.log(Level::Warning, format!("Could not notify a client: {error}")),
        }
    }

    /// Makes a client wait for the reply to a synchronous call, and returns the client's ID.
    #[cfg(test)]
    pub(crate) fn await_reply(&mut self, conn: Conn, ipc_id: i32, request: &Request) -> String {
        self.sessions.get_mut(&conn).expect("a client").start_sync_call(ipc_id, request);
        self.registry.get(conn).expect("a client").id.clone()
    }
}
