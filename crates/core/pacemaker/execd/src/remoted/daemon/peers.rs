//! The TLS connections of cluster nodes. The executor sees each as a local client that runs as
//! root: a peer that has the key is privileged.

use ha_xml::{Document, EditError};
use messaging::ipc::{Codec, Flags, MultipartCodec};
use pcmk_types::boolean::is_true;
use sansio::edge::{Channel, Conn, Credentials, Frame, Input, Level, Output};
use sansio::{Core, Now, mutant};

use super::{Phase, Remoted};
use crate::remoted::{PROXY_GATE, message};

/// The maximum number of cluster connections. One is normal, and two while the connection moves to
/// another node. Those of nodes that have died remain until TCP gives up.
pub(super) const PEERS_MAX: usize = 32;

/// Frames between this core and the executor pass through no buffer, so none is compressed.
const UNBOUNDED: Codec = Codec { buffer: usize::MAX };

/// An authenticated connection.
pub(super) struct Peer {
    address: String,
    /// The proxy messages that wait to be sent. It is `Some` exactly while the connection's send
    /// queue is full.
    backlog: Option<Vec<Frame>>,
}

impl Remoted {
    pub(super) fn peer_connected(&mut self, now: Now, conn: Conn, address: String) {
        if matches!(self.phase, Phase::Starting | Phase::Exiting) {
            let why = "the daemon is shutting down".into();
            return self.out.push(Output::Close { conn, why });
        }
        if self.peers.len() >= PEERS_MAX {
            self.evict_oldest_peer(now);
        }
        self.log(Level::Notice, format!("Remote client connection accepted from {address}"));
        self.peers.insert(conn, Peer { address, backlog: None });
        let service = pcmk_proto::executor::SERVICE.into();
        self.delegate(now, Input::Accepted { conn, service, peer: Credentials::default() });
    }

    fn evict_oldest_peer(&mut self, now: Now) {
        let current = self.controller();
        let Some(conn) = self.peers.keys().copied().find(|conn| Some(*conn) != current) else {
            return;
        };
        let why = format!("the limit of {PEERS_MAX} cluster connections is reached");
        self.out.push(Output::Close { conn, why: why.clone() });
        self.peer_closed(now, conn, &why);
    }

    pub(super) fn peer_closed(&mut self, now: Now, conn: Conn, why: &str) {
        let Some(Peer { address, .. }) = self.peers.remove(&conn) else { return };
        self.log(Level::Notice, format!("Remote client {address} disconnected: {why}"));
        if self.controllers == [conn] {
            self.out.push(Output::Allow { principal: PROXY_GATE, allowed: false });
        }
        self.controllers.retain(|other| *other != conn);
        self.close_sessions_of(conn);
        self.executor.detach_client(conn);
        if self.is_unsupervised() {
            self.executor.drop_recurring(now);
            self.drain_executor();
        }
        self.exit_if_released(now, conn);
    }

    /// [RMD-2] Whether the recurring monitors are to be dropped, which is only when no peer is
    /// left. A node that takes the connection over does not start the monitors again, so they must
    /// outlive the connection that requested them.
    fn is_unsupervised(&self) -> bool {
        self.peers.is_empty()
            || mutant::active("RMD-2/remove")
            || (mutant::active("RMD-2/weaken") && self.controllers.is_empty())
    }

    /// The newest controller, which new proxy sessions use. An older one may have died unnoticed.
    pub(super) fn controller(&self) -> Option<Conn> {
        self.controllers.last().copied()
    }

    pub(super) fn peer_message(&mut self, now: Now, conn: Conn, frame: &Frame) {
        let request = match message::parse(&frame.body) {
            Ok(request) => request,
            // Without the request's ID there is nothing to reply to.
            Err(error) => {
                let text = format!("Ignoring invalid XML from {}: {error}", self.address(conn));
                return self.log(Level::Warning, text);
            }
        };
        let root = request.root();
        let id = message::number(root, "lrmd_remote_msg_id");
        match root.attr("lrmd_op") {
            Some("register") => self.register(now, conn, id, request),
            Some("lrmd_check") => self.check_watchdog(conn, root),
            Some("ipc_fwd") => {
                let attrs = [("lrmd_origin", "remoted"), ("lrmd_rc", "0"), ("lrmd_callid", "0")];
                let reply = message::element("lrmd_reply", &attrs);
                self.send(conn, reply.and_then(|reply| message::reply(reply, id)));
                self.on_ipc_forward(now, conn, root);
            }
            _ => {
                self.sbd.note_request(root);
                self.submit(now, conn, id, &frame.body);
                self.drain_executor();
            }
        }
    }

    fn register(&mut self, now: Now, conn: Conn, id: i32, mut request: Document) {
        let root = request.root();
        let is_provider = root.attr("lrmd_is_ipc_provider").is_some_and(is_true);
        let version = protocol_version(root.attr("lrmd_protocol_version").unwrap_or_default());
        // The executor itself refuses IPC providers.
        request.remove_attr(request.root().id(), "lrmd_is_ipc_provider");
        self.submit(now, conn, id, &message::bytes(request.root()));
        self.drain_executor();
        if !is_provider || version < (1, 0) || self.controllers.contains(&conn) {
            return;
        }
        if self.controllers.is_empty() {
            self.out.push(Output::Allow { principal: PROXY_GATE, allowed: true });
        }
        self.controllers.push(conn);
        self.sbd.on_controller();
        self.watchdog.is_relied_on = false;
        match self.phase {
            Phase::ShutdownRequested(_) | Phase::ShutdownAcknowledged(_) => {
                self.request_shutdown(now, conn);
            }
            Phase::Serving if version >= (1, 2) => self.fetch_schemas(now),
            Phase::Starting | Phase::Serving | Phase::Exiting => {}
        }
    }

    /// Gives the executor a peer's request. The caller drains the executor.
    pub(super) fn submit(&mut self, now: Now, conn: Conn, id: i32, text: &[u8]) {
        // `split` marks the request as coming from a client that takes messages of any size.
        let frames = UNBOUNDED
            .request(id, Flags::CLIENT_RESPONSE, text)
            .and_then(|frame| MultipartCodec::default().split(frame, UNBOUNDED.buffer));
        match frames.map(|mut frames| frames.pop()) {
            Ok(Some(frame)) => self.executor.handle(now, Input::Frame { conn, frame }),
            Ok(None) | Err(_) => {
                let text = format!("Ignoring an oversized request from {}", self.address(conn));
                self.log(Level::Warning, text);
            }
        }
    }

    /// Translates a reply or notification of the executor for a peer.
    pub(super) fn send_executor_message(&mut self, conn: Conn, frame: &Frame) {
        let text = UNBOUNDED.read(frame).ok();
        let Some(doc) = text.and_then(|text| message::parse(&text.text).ok()) else {
            let text = format!("Dropping an unreadable message to {}", self.address(conn));
            return self.log(Level::Error, text);
        };
        self.sbd.note_event(doc.root());
        match frame.channel {
            Channel::Response => self.send(conn, message::reply(doc, frame.id)),
            Channel::Request | Channel::Event => self.send(conn, message::notification(doc)),
        }
    }

    fn send(&mut self, conn: Conn, frame: Result<Frame, EditError>) {
        match frame {
            Ok(frame) => self.out.push(Output::Frame { conn, frame }),
            Err(error) => {
                let text = format!("Cannot build a message to {}: {error}", self.address(conn));
                self.log(Level::Error, text);
            }
        }
    }

    /// Sends a proxy message that has no body.
    pub(super) fn notify(&mut self, conn: Conn, op: &str, session: &str, more: &[(&str, &str)]) {
        self.send(conn, message::proxy(op, session, more).and_then(message::notification));
    }

    /// Notifies a controller that a session has ended, or queues the notification while the
    /// connection is congested. The backlog is bounded, because no session opens on a congested
    /// connection.
    pub(super) fn notify_destroy(&mut self, conn: Conn, session: &str) {
        let frame = message::proxy("destroy", session, &[]).and_then(message::notification);
        match self.peers.get_mut(&conn) {
            Some(Peer { backlog: Some(backlog), .. }) => backlog.extend(frame),
            Some(_) => self.send(conn, frame),
            None => {}
        }
    }

    pub(super) fn is_congested(&self, conn: Conn) -> bool {
        self.peers.get(&conn).is_some_and(|peer| peer.backlog.is_some())
    }

    pub(super) fn set_congested(&mut self, conn: Conn, is_congested: bool) {
        let Some(peer) = self.peers.get_mut(&conn) else { return };
        if is_congested {
            peer.backlog.get_or_insert_default();
            return;
        }
        for frame in peer.backlog.take().unwrap_or_default() {
            self.out.push(Output::Frame { conn, frame });
        }
    }

    pub(super) fn address(&self, conn: Conn) -> &str {
        self.peers.get(&conn).map_or("a disconnected client", |peer| &peer.address)
    }
}

/// The major and minor number of a version. A part that is missing or invalid counts as 0.
fn protocol_version(text: &str) -> (u32, u32) {
    let mut numbers = text.split('.').map(|part| part.parse().unwrap_or(0));
    (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0))
}
