//! The simulated client's use of quorum, votequorum, cmap and cfg, and its checks of their replies.

use corosync_proto::cfg::{self, LocalNodeReply, NodeStatusReply, ShutdownMode, TestShutdown};
use corosync_proto::cmap::{self, GetReply, Value};
use corosync_proto::quorum::{self, MODEL_V1, NotificationV1, TrackFlags};
use corosync_proto::votequorum::{self, InfoFlags, NodeInfo};
use corosync_proto::{Service, Status};
use sansio::Rng;
use sansio::edge::{Channel, Frame};
use sansio::observe::Node;

use super::{Connections, well_formed};

#[derive(Debug)]
pub(super) struct Queries {
    me: Node,
    /// The ring sequence number in the last quorum notification.
    last_seq: u64,
    /// The value that the client last set for its own key.
    own_value: Option<u32>,
    /// The key of the pending get request.
    pending_get: Option<Key>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Key {
    ThisNodeId,
    Own,
}

impl Queries {
    pub(super) fn new(me: Node) -> Self {
        Self { me, last_seq: 0, own_value: None, pending_get: None }
    }

    pub(super) fn connected(&mut self, service: Service, connections: &mut Connections) {
        let flags = TrackFlags::CHANGES;
        match service {
            Service::QUORUM => {
                let select_model = quorum::Request::ModelGetType { model: MODEL_V1 };
                connections.send(service, select_model.encode());
                connections.send(service, quorum::Request::TrackStart(flags).encode());
            }
            Service::VOTEQUORUM => {
                let request = votequorum::Request::TrackStart { context: 7, flags };
                connections.send(service, request.encode());
            }
            Service::CFG => connections.send(service, cfg::Request::TrackStart.encode()),
            _ => {}
        }
    }

    pub(super) fn closed(&mut self, service: Service) {
        match service {
            Service::QUORUM => self.last_seq = 0,
            Service::CMAP => (self.own_value, self.pending_get) = (None, None),
            _ => {}
        }
    }

    /// Sends a random request to a random service.
    pub(super) fn send_random(&mut self, connections: &mut Connections, rng: &mut Rng) {
        let services = [Service::VOTEQUORUM, Service::VOTEQUORUM, Service::CMAP, Service::CFG];
        let service = rng.pick(&services).copied().unwrap_or(Service::CFG);
        if !connections.is_writable(service) {
            return;
        }
        let frame = match service {
            Service::VOTEQUORUM => votequorum::Request::GetInfo { node: Node(0) }.encode(),
            Service::CMAP if self.pending_get.is_none() => self.random_cmap_request(rng),
            Service::CFG => {
                use cfg::RequestId::{LocalNode, NodeStatus, RingStatus};
                let id = rng.pick(&[LocalNode, RingStatus, NodeStatus]).copied();
                // All three get the body of a status request, which the first two ignore.
                let version = NodeStatusReply::VERSION;
                let frame = cfg::Request::NodeStatus { node: self.me, version }.encode();
                Frame { id: id.unwrap_or(LocalNode).code(), ..frame }
            }
            _ => return,
        };
        connections.send(service, frame);
    }

    fn random_cmap_request(&mut self, rng: &mut Rng) -> Frame {
        let own_key = format!("sim.client{}", self.me.0);
        let get = |key: &str| cmap::Request::Get { key: key.as_bytes(), capacity: 4 }.encode();
        match rng.below(3) {
            0 => {
                let value = u32::try_from(rng.below(1 << 20)).unwrap_or(0);
                self.own_value = Some(value);
                cmap::Request::set(own_key.as_bytes(), &Value::U32(value)).encode()
            }
            1 if self.own_value.is_some() => {
                self.pending_get = Some(Key::Own);
                get(&own_key)
            }
            _ => {
                self.pending_get = Some(Key::ThisNodeId);
                get("runtime.votequorum.this_node_id")
            }
        }
    }

    /// `corosync-quorumtool -e`.
    pub(super) fn set_expected_votes(&mut self, votes: u32, connections: &mut Connections) {
        connections.send(Service::VOTEQUORUM, votequorum::Request::SetExpected { votes }.encode());
    }

    /// `corosync-cfgtool -R`.
    pub(super) fn reload(&mut self, connections: &mut Connections) {
        connections.send(Service::CFG, cfg::Request::Reload.encode());
    }

    /// `corosync-cfgtool -H`.
    pub(super) fn shut_down(&mut self, mode: ShutdownMode, connections: &mut Connections) {
        connections.send(Service::CFG, cfg::Request::TryShutdown(mode).encode());
    }

    pub(super) fn frame(&mut self, service: Service, frame: &Frame, connections: &mut Connections) {
        let is_ok = frame.error == Status::Ok.code();
        match (service, frame.channel, frame.id) {
            (Service::QUORUM, Channel::Event, NotificationV1::ID) => {
                self.check_notification(&well_formed(NotificationV1::decode(&frame.body)));
            }
            (Service::VOTEQUORUM, Channel::Response, NodeInfo::ID) if is_ok => {
                check_quorum(&well_formed(NodeInfo::decode(&frame.body)));
            }
            (Service::CMAP, Channel::Response, GetReply::ID) => self.check_value(frame),
            (Service::CFG, Channel::Response, LocalNodeReply::ID) => {
                let LocalNodeReply(node) = well_formed(LocalNodeReply::decode(&frame.body));
                assert_eq!(node.0, self.me.0, "answers: cfg names another node");
            }
            (Service::CFG, Channel::Event, TestShutdown::ID) => {
                connections.send(service, cfg::Request::ReplyToShutdown { agrees: true }.encode());
            }
            _ => {}
        }
    }

    /// On one connection, ring sequence numbers never decrease, and the local node is a member.
    fn check_notification(&mut self, NotificationV1 { ring, members, .. }: &NotificationV1) {
        assert!(ring.seq >= self.last_seq, "views: quorum tells ring {ring} late");
        self.last_seq = ring.seq;
        let is_member = members.contains(&self.me);
        assert!(
            members.is_empty() || is_member,
            "views: {} is not in its own ring {ring}",
            self.me
        );
    }

    fn check_value(&mut self, frame: &Frame) {
        let Some(key) = self.pending_get.take() else { return };
        let expected = match key {
            Key::ThisNodeId => Some(self.me.0),
            Key::Own => self.own_value,
        };
        let is_ok = frame.error == Status::Ok.code();
        let value = GetReply::decode(&frame.body).and_then(|reply| reply.to_u32()).ok();
        assert!(is_ok && value == expected, "answers: the map has {value:?}, not {expected:?}");
    }
}

/// The reported quorum is more than half of the votes present, except that with `two_node` one vote
/// of two is enough.
fn check_quorum(info: &NodeInfo) {
    let (total, quorum) = (info.total_votes, info.quorum);
    let two_node = info.flags.contains(InfoFlags::TWO_NODE) && total <= 2;
    let is_majority = quorum > total / 2;
    assert!(is_majority || two_node, "quorum: {quorum} votes are said to be enough of {total}");
}
