//! Routes a request from a client or a peer to the nodes that execute it, and returns the reply to
//! the requester.

use cib::{CallOptions, Operation};
use messaging::cluster::ReceivedMessage;
use pcmk_types::codes::LegacyCode;
use sansio::Now;
use sansio::edge::{Conn, Frame, Level};

use super::Based;
use crate::clients::ClientRequest;
use crate::peers::PeerMessage;
use crate::rc;
use crate::reply::{Reply, Timing};
use crate::request::Request;
use crate::route::{self, ClientRoute, PeerRoute};

impl Based {
    pub(super) fn on_client_frame(&mut self, now: Now, conn: Conn, frame: &Frame) {
        let received = match self.clients.is_remote(conn) {
            true => self.clients.receive_remote(now, conn, frame, &mut self.out),
            false => Ok(self.clients.receive_ipc(conn, frame, &mut self.out)),
        };
        match received {
            Ok(Some(request)) => self.on_client_request(now, conn, request),
            Ok(None) => {}
            Err(reason) => self.evict(conn, reason),
        }
    }

    fn on_client_request(&mut self, now: Now, conn: Conn, mut request: Request) {
        // [BASED-23] This request must not overtake one that is waiting for a test write.
        self.release_parked(now, conn);
        let Some(operation) = request.operation() else {
            let name = request.operation_name();
            self.out.log(Level::Error, format!("Operation '{name}' is not valid"));
            return self.clients.refuse(conn, &request, rc::EINVAL, &mut self.out);
        };
        request.set("src", self.peers.local_name());
        let call = ClientRequest { conn, request, operation };
        if let Err(code) = self.admit(now, &call) {
            return self.clients.refuse(conn, &call.request, code, &mut self.out);
        }
        let Self { persistence, peers, cib, clients, .. } = self;
        if persistence.park_for_test_write(now, &call, peers.local_name(), cib, clients) {
            self.drain_store(now);
        } else {
            self.dispatch(now, &call);
        }
    }

    /// Checks whether a client's request may proceed. Only the client's node makes these checks,
    /// and before the broadcast, because every node must execute a request once it has been
    /// broadcast.
    fn admit(&mut self, now: Now, call: &ClientRequest) -> Result<(), LegacyCode> {
        let Self { clients, cib, persistence, peers, out, .. } = self;
        clients.authorize(call.conn, call.operation)?;
        cib.admit(&call.request, call.operation, out)?;
        persistence.refuse_if_unwritable(now, call, peers.local_name(), cib, clients, out)
    }

    /// Dispatches a client's parked request, if it has one, without waiting for its test write any
    /// longer.
    pub(super) fn release_parked(&mut self, now: Now, conn: Conn) {
        if let Some(call) = self.persistence.take_parked(conn) {
            self.dispatch(now, &call);
        }
    }

    /// Executes an admitted request, or sends it to the nodes that execute it.
    pub(super) fn dispatch(&mut self, now: Now, call: &ClientRequest) {
        let ClientRequest { conn, ref request, operation } = *call;
        let (local_name, is_stand_alone) = (self.peers.local_name(), self.peers.is_stand_alone());
        match route::client_request(operation, request.host(), local_name, is_stand_alone) {
            ClientRoute::Forward => {
                if let Err(code) = self.forward(now, request, operation) {
                    self.clients.refuse(conn, request, code, &mut self.out);
                }
            }
            ClientRoute::Execute => {
                let reply = self.execute(now, request, operation);
                self.reply_when_durable(now, conn, request, reply);
            }
        }
    }

    fn forward(
        &mut self,
        now: Now,
        request: &Request,
        operation: Operation,
    ) -> Result<(), LegacyCode> {
        let is_upgrade = operation == Operation::Upgrade;
        if is_upgrade {
            self.upgrades.start(now, request, &mut self.out)?;
        }
        let result = self.peers.forward(now, request, &mut self.out);
        if is_upgrade && result.is_err() {
            self.upgrades.finish(request);
        }
        result
    }

    /// Handles a message from the process group, which includes this node's own broadcasts.
    pub(super) fn on_peer_message(&mut self, now: Now, message: &ReceivedMessage) {
        let Some(mut message) = self.peers.decode(message, &mut self.out) else { return };
        let PeerMessage { request, operation, sender } = &mut message;
        let Self { sync, cib, peers, clients, upgrades, out, .. } = self;
        if let Some(feature_set) = crate::level::too_old_in(request, *operation) {
            let name = operation.name();
            let text =
                format!("Ignoring {name} from {sender}: feature set {feature_set} is too old");
            return out.log(Level::Warning, text);
        }
        match route::peer_message(*operation, request, peers.local_name(), sync.is_primary()) {
            PeerRoute::Ignore => {}
            PeerRoute::PingReply => sync.on_ping_reply(now, request, cib, peers, out),
            PeerRoute::RelayReply => clients.relay_reply(request, out),
            PeerRoute::LegacyUpdate => {
                let name = operation.name();
                out.log(
                    Level::Warning,
                    format!("Detected legacy {name} global update from {sender}"),
                );
                sync.request_resync(now, peers, out);
            }
            PeerRoute::UpgradeRejected => {
                let code = request.attr("cib_upgrade_rc").unwrap_or("-22").to_string();
                request.set("cib_rc", &code);
                if upgrades.finish(request) {
                    clients.relay_reply(request, out);
                }
            }
            PeerRoute::Execute { reply_to_peer, reply_to_client } => {
                let request = &message.request;
                let reply = self.execute(now, request, message.operation);
                if reply_to_peer && !request.has(CallOptions::DISCARD_REPLY) {
                    self.peers.reply(now, &message, &reply, &mut self.out);
                }
                if reply_to_client
                    && reply.timing() != Timing::Deferred
                    && (message.operation != Operation::Upgrade || self.upgrades.finish(request))
                    && let Some(conn) = self.clients.find_requester(request)
                {
                    self.reply_when_durable(now, conn, request, reply);
                }
            }
        }
    }

    fn reply_when_durable(&mut self, now: Now, conn: Conn, request: &Request, reply: Reply) {
        let Self { persistence, cib, clients, out, .. } = self;
        if let Some(reply) = persistence.hold_until_durable(now, conn, request, reply, cib, clients)
        {
            clients.reply(conn, request, &reply, out);
        }
    }
}
