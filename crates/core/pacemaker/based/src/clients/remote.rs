//! The remote clients that have logged in [BASED-29]. They are unprivileged clients, whose requests
//! take the same path as local ones.

use std::collections::BTreeMap;
use std::time::Duration;

use cib::{CallOptions, Operation};
use ha_xml::Element;
use messaging::ipc::{IpcError, Users};
use pcmk_types::remote_frame;
use sansio::edge::{Conn, Credentials, Frame, Level};
use sansio::{Mono, Now};

use super::session::{Session, is_daemon_name};
use super::{Clients, Eviction};
use crate::outbox::{Outbox, Output};
use crate::rc;
use crate::remote::{AcceptedLogin, Message, is_valid_name};
use crate::request::Request;

/// How many connections may be logged in. libcib opens two for each client.
pub(crate) const MAX_REMOTE_SESSIONS: usize = 128;

/// How long a blocked client has to read its backlog before it is evicted. It is not evicted at
/// once, because a single large reply can exceed the backlog limit.
const BLOCKED_TIMEOUT: Duration = Duration::from_secs(30);

/// The longest text that fits in a frame, together with the header and the NUL.
const MAX_TEXT_BYTES: usize = remote_frame::MAX_BYTES - remote_frame::HEADER_BYTES - 1;

/// The credentials of a remote client, which has no local process. These IDs belong to no user, so
/// the client is never privileged.
const NO_CREDENTIALS: Credentials = Credentials { pid: 0, uid: u32::MAX, gid: u32::MAX };

#[derive(Default)]
pub(super) struct RemoteSessions(BTreeMap<Conn, RemoteSession>);

struct RemoteSession {
    last_request: Mono,
    /// When the client is evicted. It is set only while the connection is blocked.
    evict_at: Option<Mono>,
}

impl RemoteSessions {
    pub(super) fn contains(&self, conn: Conn) -> bool {
        self.0.contains_key(&conn)
    }

    pub(super) fn remove(&mut self, conn: Conn) {
        self.0.remove(&conn);
    }

    pub(super) fn on_blocked(&mut self, now: Now, conn: Conn) {
        if let Some(session) = self.0.get_mut(&conn) {
            session.evict_at = Some(now.mono + BLOCKED_TIMEOUT);
        }
    }
}

/// Resolves any uid to the name that the client logged in with.
struct LoginName<'a>(&'a str);

impl Users for LoginName<'_> {
    fn name(&self, _: u32) -> Option<String> {
        Some(self.0.to_owned())
    }
}

impl Clients {
    pub(crate) fn is_remote(&self, conn: Conn) -> bool {
        self.remote.contains(conn)
    }

    /// The remote client that must be evicted before another can log in, if the table is full.
    /// Streams have no keepalive, so refusing new logins would let vanished hosts fill the table.
    pub(crate) fn remote_to_displace(&self) -> Option<Conn> {
        if self.remote.0.len() < MAX_REMOTE_SESSIONS {
            return None;
        }
        self.remote.0.iter().min_by_key(|(_, session)| session.last_request).map(|(conn, _)| *conn)
    }

    /// Adds a remote client, and sends it its ID.
    pub(crate) fn accept_remote(&mut self, now: Now, login: AcceptedLogin, out: &mut Outbox) {
        let AcceptedLogin { conn, address, user, client_name } = login;
        let id =
            self.registry.accepted(conn, "remote", NO_CREDENTIALS, &LoginName(&user)).id.clone();
        self.sessions.insert(conn, Session::default());
        self.remote.0.insert(conn, RemoteSession { last_request: now.mono, evict_at: None });
        debug_assert!(self.remote.0.len() <= MAX_REMOTE_SESSIONS);
        self.name_remote_client(conn, client_name.as_deref());
        let text = format!("Accepted the remote login of {user} from {address} as client {id}");
        out.log(Level::Notice, text);
        let reply =
            Element::new("cib_result").with("cib_op", "register").with("cib_clientid", id.as_str());
        out.push(Output::Frame { conn, frame: Frame::stream(0, reply.to_message()) });
    }

    /// Decodes a remote client's frame. A registration or a subscription is handled here. A request
    /// for the CIB is returned, bound to the client's identity.
    pub(crate) fn receive_remote(
        &mut self,
        now: Now,
        conn: Conn,
        frame: &Frame,
        out: &mut Outbox,
    ) -> Result<Option<Request>, Eviction> {
        let Message::Request(mut request) = Message::parse(&frame.body) else {
            return Err(Eviction::NotARequest);
        };
        if let Some(session) = self.remote.0.get_mut(&conn) {
            session.last_request = now.mono;
        }
        self.name_remote_client(conn, request.attr("cib_clientname"));
        let Some(client) = self.registry.get(conn) else { return Ok(None) };
        request
            .bind_to_remote_client(&client.user, &client.id, client.label())
            .map_err(|_| Eviction::RequestTooLarge)?;
        request.bind_transaction_parts().map_err(|_| Eviction::NamespacePrefix)?;
        // libcib reads no reply to a registration or a subscription on a remote connection.
        match request.operation_name() {
            _ if request.has(CallOptions::TRANSACTION) => {}
            "register" => {}
            "cib_notify" => drop(self.subscribe(conn, &request)),
            // Refuse changes during congestion. A TCP connection has no IPC flow control, so its
            // requests could otherwise fill the cluster's send queue, which local daemons need.
            _ if self.is_congested && request.operation().is_some_and(Operation::modifies) => {
                self.refuse(conn, &request, rc::EAGAIN, out);
            }
            _ => {
                if let Some(session) = self.sessions.get_mut(&conn) {
                    // A stream has no IPC request IDs.
                    session.start_sync_call(0, &request);
                }
                return Ok(Some(request));
            }
        }
        Ok(None)
    }

    /// Cancels the eviction of a blocked remote client that has read its backlog.
    pub(crate) fn on_writable(&mut self, conn: Conn) {
        if let Some(session) = self.remote.0.get_mut(&conn) {
            session.evict_at = None;
        }
    }

    /// The blocked remote client that times out next.
    pub(crate) fn next_eviction(&self) -> Option<(Mono, Conn)> {
        self.remote.0.iter().filter_map(|(conn, session)| Some((session.evict_at?, *conn))).min()
    }

    /// Sends a notification, and returns whether that succeeded. Otherwise the client is evicted,
    /// so that it does not keep an outdated CIB.
    #[must_use]
    pub(crate) fn notify_remote(&mut self, conn: Conn, text: &str, out: &mut Outbox) -> bool {
        let is_sent = send(conn, text, out).is_ok();
        if !is_sent {
            self.evict(conn, Eviction::MissedNotification, out);
        }
        is_sent
    }

    /// Sets a remote client's name, unless it has one. Invalid names and the names of daemons are
    /// ignored, because the controller trusts changes from clients with a daemon's name.
    fn name_remote_client(&mut self, conn: Conn, name: Option<&str>) {
        let is_allowed = |name: &&str| {
            is_valid_name(name) && !is_daemon_name(name) && !name.starts_with("pacemaker")
        };
        let is_unnamed = self.registry.get(conn).is_some_and(|client| client.name.is_none());
        if let Some(name) = name.filter(is_allowed).filter(|_| is_unnamed) {
            self.registry.set_name(conn, name);
        }
    }
}

/// Sends a message on a remote connection, and logs a failure.
pub(super) fn send(conn: Conn, text: &str, out: &mut Outbox) -> Result<(), IpcError> {
    let len = text.len();
    if len > MAX_TEXT_BYTES {
        let text = format!(
            "Cannot send {len} bytes to a remote client: the limit is {MAX_TEXT_BYTES} bytes"
        );
        out.log(Level::Warning, text);
        return Err(IpcError::TooLong { len, buffer: MAX_TEXT_BYTES, suggested: len });
    }
    out.push(Output::Frame { conn, frame: Frame::stream(0, text) });
    Ok(())
}
