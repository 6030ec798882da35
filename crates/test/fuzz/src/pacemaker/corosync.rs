//! A mock of Corosync for a cluster of two nodes: the local `n1` and its peer `n2`.

use corosync_proto::cmap::{self, GetReply, Value};
use corosync_proto::cpg::{self, ConfigChange, Delivery, GroupName, Member, Reason};
use corosync_proto::{Status, quorum};
use sansio::cluster::Node;
use sansio::edge::Frame;

pub(super) const LOCAL: Node = Node(1);
pub(super) const PEER: Node = Node(2);
/// The process ID of the daemon under test, and of its peer.
pub(super) const PID: u32 = 100;

pub(super) fn serve_cmap(frame: &Frame) -> Frame {
    let id = cmap::RequestId::from_code(frame.id).expect("a known cmap request");
    let Ok(cmap::Request::Get { key, .. }) = cmap::Request::decode(id, &frame.body) else {
        return cmap::ack(id);
    };
    let value = match key {
        b"nodelist.node.0.nodeid" => Value::U32(LOCAL.0),
        b"nodelist.node.1.nodeid" => Value::U32(PEER.0),
        b"nodelist.node.0.name" => Value::text("n1"),
        b"nodelist.node.1.name" => Value::text("n2"),
        _ => return cmap::error_reply(id, Status::NotExist),
    };
    let buffer = value.to_bytes();
    GetReply { value_type: Some(value.value_type()), len: buffer.len() as u64, buffer: &buffer }
        .encode()
}

pub(super) fn serve_quorum(frame: &Frame) -> Vec<Frame> {
    match quorum::RequestId::from_code(frame.id) {
        Some(quorum::RequestId::GetType) => vec![quorum::QuorumType::SET.encode()],
        Some(quorum::RequestId::GetQuorate) => {
            vec![quorum::QuorateReply { quorate: true }.encode()]
        }
        _ => vec![quorum::Ack::TrackStart.encode(Status::Ok), quorum_view(true, 1)],
    }
}

pub(super) fn serve_cpg(request: &cpg::Request<'_>) -> Vec<Frame> {
    match request {
        cpg::Request::LocalNode => vec![cpg::LocalNodeReply(LOCAL).encode()],
        cpg::Request::Join { .. } => {
            vec![cpg::Ack::Join.encode(Status::Ok), group_change(LOCAL, Reason::Join)]
        }
        cpg::Request::Leave { .. } => vec![cpg::Ack::Leave.encode(Status::Ok)],
        cpg::Request::Mcast { payload, .. } => vec![delivery(LOCAL, payload)],
        _ => Vec::new(),
    }
}

pub(super) fn quorum_view(has_peer: bool, ring_seq: u64) -> Frame {
    let members = if has_peer { vec![LOCAL, PEER] } else { vec![LOCAL] };
    quorum::Notification { quorate: true, ring_seq, members, idle: None }.encode()
}

pub(super) fn group_change(node: Node, reason: Reason) -> Frame {
    let member = |node: Node| Member { node, pid: PID, reason: reason.code() };
    let members = vec![member(LOCAL), member(PEER)];
    let mut change = ConfigChange { members, left: Vec::new(), joined: Vec::new() };
    if reason == Reason::Join {
        change.joined.push(member(node));
    } else {
        change.members.retain(|it| it.node != node);
        change.left.push(member(node));
    }
    change.encode(&GroupName::default())
}

pub(super) fn delivery(node: Node, payload: &[u8]) -> Frame {
    Delivery { node, pid: PID, payload, fragment: None }.encode(&GroupName::default())
}
