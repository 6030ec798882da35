//! Handles the requests of cfg's local clients.

use corosync_proto::cfg::{
    Ack, LocalNodeReply, NodeAddressesReply, NodeStatusReply, Request, RequestId, RingStatusReply,
};
use corosync_proto::{Output, Status, error_reply};
use sansio::Now;
use sansio::cluster::Node;
use sansio::edge::{Channel, Conn, Frame, Level};

use super::{Cfg, Interface, Message};

/// Whether a request is rejected while the ring synchronizes or its queue is full.
pub(crate) fn is_flow_controlled(id: RequestId) -> bool {
    use RequestId::{LocalNode, NodeAddresses, NodeStatus, ReopenLogs};
    !matches!(id, NodeAddresses | LocalNode | ReopenLogs | NodeStatus)
}

impl Cfg {
    pub fn request(&mut self, now: Now, conn: Conn, frame: &Frame) {
        if frame.channel != Channel::Request || !self.clients.contains_key(&conn) {
            return;
        }
        let reply = match RequestId::from_code(frame.id).map(|id| Request::decode(id, &frame.body))
        {
            Some(Ok(request)) => self.execute(now, conn, request),
            Some(Err(error)) => {
                let text = format!("Invalid request {} from a cfg client: {error}", frame.id);
                self.log(Level::Warning, text);
                Some(error_reply(Status::InvalidParam))
            }
            None => Some(error_reply(Status::InvalidParam)),
        };
        self.out.extend(reply.map(|frame| Output::Frame { conn, frame }));
    }

    /// Executes a request. Returns the reply, or `None` if that is sent when the operation
    /// completes.
    fn execute(&mut self, now: Now, conn: Conn, request: Request) -> Option<Frame> {
        Some(match request {
            Request::RingStatus => self.ring_status(),
            Request::RingReenable => Ack::RingReenable.encode(Status::NotSupported),
            Request::KillNode { node, reason } => Ack::KillNode.encode(self.kill(node, reason)),
            Request::TryShutdown(mode) => {
                Ack::TryShutdown.encode(self.try_shutdown(now, conn, mode)?)
            }
            Request::ReplyToShutdown { agrees } => {
                Ack::ReplyToShutdown.encode(self.record_vote(conn, agrees))
            }
            Request::NodeAddresses { node } => self.node_addresses(node),
            Request::LocalNode => LocalNodeReply(self.me).encode(),
            Request::Reload => {
                self.reloading.insert(conn);
                self.send(&Message::Reload { requester: conn });
                return None;
            }
            Request::ReopenLogs => {
                let requester = conn;
                self.out.push_back(Output::ReopenLogs { requester });
                return None;
            }
            Request::NodeStatus { node, version } => self.node_status(node, version),
            Request::TrackStart => {
                self.track_start(conn);
                Ack::TrackStart.encode(Status::Ok)
            }
            Request::TrackStop => {
                self.track_stop(conn);
                Ack::TrackStop.encode(Status::Ok)
            }
        })
    }

    fn ring_status(&self) -> Frame {
        let describe = |it: &Interface| (format!("{} {}", it.link, it.address), it.status.clone());
        RingStatusReply { interfaces: self.interfaces.iter().map(describe).collect() }.encode()
    }

    /// Sends the request to kill `node`. Only a member can be killed, because the request reaches
    /// it through the ring.
    fn kill(&mut self, node: Node, reason: String) -> Status {
        if !self.members.contains(&node) {
            return Status::NotExist;
        }
        self.send(&Message::KillNode { node, reason });
        Status::Ok
    }

    fn node_addresses(&self, node: Node) -> Frame {
        let node = if node.0 == 0 { self.me } else { node };
        match self.addresses.get(&node).filter(|addresses| !addresses.is_empty()) {
            None => NodeAddressesReply::error(Status::NotExist),
            Some(addresses) => {
                let addresses = addresses.iter().copied().map(Some).collect();
                NodeAddressesReply { addresses }.encode()
            }
        }
    }

    fn node_status(&self, node: Node, version: u32) -> Frame {
        match self.node_status.get(&node) {
            None => NodeStatusReply::error(Status::FailedOperation),
            Some(status) if version == NodeStatusReply::VERSION => {
                NodeStatusReply { node_id: node.0, status: status.clone() }.encode()
            }
            Some(_) => NodeStatusReply::error(Status::NotSupported),
        }
    }
}
