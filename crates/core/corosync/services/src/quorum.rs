//! The quorum service, which reports the membership and whether it is quorate.
//!
//! It calculates nothing itself. Votequorum provides the result, and without a provider the node is
//! always quorate.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use corosync_proto::quorum::{
    Ack, MODEL_V0, MODEL_V1, NodeListNotification, Notification, NotificationV1, QuorateReply,
    QuorumType, Request, RequestId, TrackFlags,
};
use corosync_proto::{Output, QuorumView, Status, SyncStart, error_reply};
use sansio::cluster::{Node, RingId};
use sansio::edge::{Channel, Conn, Frame, Level};

const SUBSYSTEM: &str = "QUORUM";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Client {
    /// The API model, which selects the format of the notifications.
    model: u32,
    is_tracking: bool,
    wants_idle_nodes: bool,
}

/// The quorum service of one node.
#[derive(Clone, Debug)]
pub(crate) struct Quorum {
    quorum_type: QuorumType,
    /// The provider's last result. During a synchronization, it describes an earlier ring.
    view: QuorumView,
    /// The newest ring and its members.
    ring: RingId,
    members: BTreeSet<Node>,
    /// The members of the last synchronized ring.
    old_members: BTreeSet<Node>,
    /// The changes since that ring. A node that has been in another ring meanwhile is in both sets.
    left: BTreeSet<Node>,
    joined: BTreeSet<Node>,
    idle: BTreeSet<Node>,
    clients: BTreeMap<Conn, Client>,
    out: VecDeque<Output>,
}

impl Quorum {
    pub(crate) fn new(has_provider: bool) -> Self {
        let ring = RingId { rep: Node(0), seq: 0 };
        Self {
            quorum_type: if has_provider { QuorumType::SET } else { QuorumType::FREE },
            view: QuorumView { members: BTreeSet::new(), quorate: !has_provider, ring },
            ring,
            members: BTreeSet::new(),
            old_members: BTreeSet::new(),
            left: BTreeSet::new(),
            joined: BTreeSet::new(),
            idle: BTreeSet::new(),
            clients: BTreeMap::new(),
            out: VecDeque::new(),
        }
    }

    pub(crate) fn is_quorate(&self) -> bool {
        self.view.quorate
    }

    pub(crate) fn poll_output(&mut self) -> Option<Output> {
        self.out.pop_front()
    }

    /// [VQ-17] Sets the idle members that notifications report. If they change between
    /// two synchronizations, the clients that track this get the current view again.
    pub(crate) fn set_idle_nodes(&mut self, idle: &BTreeSet<Node>) {
        if self.idle == *idle {
            return;
        }
        let has_news = self.view.ring == self.ring;
        self.idle.clone_from(idle);
        for conn in self.trackers() {
            if has_news && self.clients.get(&conn).is_some_and(|it| it.wants_idle_nodes) {
                self.notify_view(conn);
            }
        }
    }

    /// Records a result of votequorum, and notifies the tracking clients.
    pub(crate) fn set_view(&mut self, view: QuorumView) {
        if view.quorate != self.view.quorate {
            let text = if view.quorate {
                "This node is within the primary component and will provide service."
            } else {
                "This node is within the non-primary component and will NOT provide any services."
            };
            self.log(text.into());
            self.out.push_back(Output::Quorate(view.quorate));
        }
        self.log_nodes("Members", &view.members);
        self.view = view;
        for conn in self.trackers() {
            self.notify_view(conn);
        }
    }

    /// Records a new ring, and logs the nodes that joined and left.
    pub(crate) fn sync_init(&mut self, start: &SyncStart) {
        self.members.clone_from(&start.members);
        self.ring = start.ring;
        let stayed = &(&self.old_members & &start.transitional_members) & &start.members;
        self.left = &self.old_members - &stayed;
        self.joined = &start.members - &stayed;
        self.log_nodes("Sync members", &start.members);
        let changes = [("Sync joined", self.joined.clone()), ("Sync left", self.left.clone())];
        for (label, nodes) in changes {
            if !nodes.is_empty() {
                self.log_nodes(label, &nodes);
            }
        }
    }

    /// Reports the new membership to the tracking clients.
    pub(crate) fn sync_activate(&mut self) {
        self.old_members.clone_from(&self.members);
        for conn in self.trackers() {
            self.notify_node_list(conn, to_vec(&self.joined), to_vec(&self.left));
        }
    }

    pub(crate) fn accepted(&mut self, conn: Conn) {
        let client = Client { model: MODEL_V0, is_tracking: false, wants_idle_nodes: false };
        self.clients.insert(conn, client);
    }

    pub(crate) fn closed(&mut self, conn: Conn) {
        self.clients.remove(&conn);
    }

    pub(crate) fn request(&mut self, conn: Conn, frame: &Frame) {
        if frame.channel != Channel::Request {
            return;
        }
        let Some(client) = self.clients.get_mut(&conn) else { return };
        let id = RequestId::from_code(frame.id);
        let reply = match id.and_then(|id| Request::decode(id, &frame.body).ok()) {
            Some(Request::GetQuorate) => QuorateReply { quorate: self.view.quorate }.encode(),
            Some(Request::TrackStart(flags)) => {
                let status = if client.is_tracking { Status::Exist } else { Status::Ok };
                client.is_tracking |= flags.wants_changes();
                client.wants_idle_nodes = flags.contains(TrackFlags::IDLE_NODES);
                if flags.wants_current_state() {
                    self.notify_node_list(conn, Vec::new(), Vec::new());
                    self.notify_view(conn);
                }
                Ack::TrackStart.encode(status)
            }
            // This succeeds even if the client was not tracking.
            Some(Request::TrackStop) => {
                client.is_tracking = false;
                Ack::TrackStop.encode(Status::Ok)
            }
            Some(Request::GetType) => self.quorum_type.encode(),
            Some(Request::ModelGetType { model: model @ (MODEL_V0 | MODEL_V1) }) => {
                client.model = model;
                self.quorum_type.encode_for_model(Status::Ok)
            }
            Some(Request::ModelGetType { .. }) => {
                self.quorum_type.encode_for_model(Status::InvalidParam)
            }
            None => error_reply(Status::InvalidParam),
        };
        self.out.push_back(Output::Frame { conn, frame: reply });
    }

    fn trackers(&self) -> Vec<Conn> {
        self.clients.iter().filter(|(_, it)| it.is_tracking).map(|(conn, _)| *conn).collect()
    }

    fn notify_view(&mut self, conn: Conn) {
        let Some(client) = self.clients.get(&conn) else { return };
        let QuorumView { quorate, ring, .. } = self.view;
        let members = to_vec(&self.view.members);
        let idle = client.wants_idle_nodes.then(|| to_vec(&self.idle));
        let frame = if client.model == MODEL_V0 {
            Notification { quorate, ring_seq: ring.seq, members, idle }.encode()
        } else {
            NotificationV1 { quorate, ring, members, idle }.encode()
        };
        self.out.push_back(Output::Frame { conn, frame });
    }

    /// Sends the node list to a client, unless it uses model 0, which has no such event.
    fn notify_node_list(&mut self, conn: Conn, joined: Vec<Node>, left: Vec<Node>) {
        if self.clients.get(&conn).is_some_and(|client| client.model != MODEL_V0) {
            let members = to_vec(&self.members);
            let frame = NodeListNotification { ring: self.ring, members, joined, left }.encode();
            self.out.push_back(Output::Frame { conn, frame });
        }
    }

    fn log_nodes(&mut self, label: &str, nodes: &BTreeSet<Node>) {
        let list: String = nodes.iter().map(|node| format!(" {}", node.0)).collect();
        self.log(format!("{label}[{}]:{list}", nodes.len()));
    }

    fn log(&mut self, text: String) {
        self.out.push_back(Output::Log { part: SUBSYSTEM, level: Level::Notice, text });
    }
}

fn to_vec(nodes: &BTreeSet<Node>) -> Vec<Node> {
    nodes.iter().copied().collect()
}
