//! The probe's requests to Corosync's quorum and CPG services, and the events that it uses.

use std::collections::BTreeSet;
use std::io;

use corosync_proto::Status;
use corosync_proto::cpg::{self, ConfigChange, Delivery, GroupName, JoinFlags, RingChange};
use corosync_proto::quorum::{self, NodeListNotification, NotificationV1, TrackFlags};
use qb_ipc::Error;
use sansio::edge::Frame;
use sansio::observe::{Node, RingId};

use crate::NET;

/// The maximum message size of a connection. Corosync's libraries request the same.
pub(super) const MAX_MESSAGE_LEN: u32 = 1024 * 1024;

/// The CPG group that all probes join.
pub(super) const GROUP: &str = "systole-probe";

#[derive(Debug, PartialEq, Eq)]
pub(super) enum QuorumEvent {
    Members { ring: RingId, members: BTreeSet<Node> },
    Quorum { ring: RingId, quorate: bool, members: BTreeSet<Node> },
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum CpgEvent {
    /// A new ring with its nodes.
    Ring { ring: RingId, members: BTreeSet<Node> },
    /// The nodes that have a process in the group.
    Group(BTreeSet<Node>),
    /// A message from [`cpg_message`].
    Message { sender: Node, epoch: u64, number: u64 },
}

/// Fails unless the reply's status is `CS_OK`.
pub(super) fn check_status(reply: &Frame) -> Result<(), Error> {
    if reply.error == Status::Ok.code() {
        return Ok(());
    }
    Err(Error::from(io::Error::other(format!("corosync answers {}", reply.error))))
}

/// The requests that subscribe to quorum changes, in the API model that has full ring IDs.
pub(super) fn quorum_tracking() -> [Frame; 2] {
    [
        quorum::Request::ModelGetType { model: quorum::MODEL_V1 }.encode(),
        quorum::Request::TrackStart(TrackFlags::CURRENT | TrackFlags::CHANGES).encode(),
    ]
}

/// The request to join the probes' group and to be notified of the current ring.
pub(super) fn cpg_join(pid: u32) -> Frame {
    let group = GroupName::new(GROUP.as_bytes()).expect("the name is shorter than the limit");
    cpg::Request::Join { group, pid, flags: JoinFlags::DELIVER_INITIAL_TOTEM_CONF }.encode()
}

/// The request to send a numbered message to the group, in agreed order.
pub(super) fn cpg_message(epoch: u64, number: u64) -> Frame {
    let payload = [epoch.to_ne_bytes(), number.to_ne_bytes()];
    cpg::Request::Mcast { ordering: cpg::Ordering::AGREED, payload: payload.as_flattened() }
        .encode()
}

/// Returns `None` for an event that is malformed or that the probe does not use.
pub(super) fn quorum_event(id: i32, body: &[u8]) -> Option<QuorumEvent> {
    match id {
        NotificationV1::ID => {
            let NotificationV1 { quorate, ring, members, .. } =
                NotificationV1::decode(body).ok()?;
            Some(QuorumEvent::Quorum { ring: lab_ring(ring), quorate, members: lab_nodes(members) })
        }
        NodeListNotification::ID => {
            let NodeListNotification { ring, members, .. } =
                NodeListNotification::decode(body).ok()?;
            Some(QuorumEvent::Members { ring: lab_ring(ring), members: lab_nodes(members) })
        }
        _ => None,
    }
}

/// Returns `None` for an event that is malformed or that the probe does not use.
pub(super) fn cpg_event(id: i32, body: &[u8]) -> Option<CpgEvent> {
    match id {
        RingChange::ID => {
            let RingChange { ring, members } = RingChange::decode(body).ok()?;
            Some(CpgEvent::Ring { ring: lab_ring(ring), members: lab_nodes(members) })
        }
        ConfigChange::ID => {
            let members = ConfigChange::decode(body).ok()?.members;
            Some(CpgEvent::Group(lab_nodes(members.iter().map(|member| member.node))))
        }
        Delivery::ID => {
            let Delivery { node, payload, .. } = Delivery::decode(body).ok()?;
            let (epoch, rest) = payload.split_first_chunk()?;
            Some(CpgEvent::Message {
                sender: lab_node(node),
                epoch: u64::from_ne_bytes(*epoch),
                number: u64::from_ne_bytes(*rest.first_chunk()?),
            })
        }
        _ => None,
    }
}

fn lab_ring(ring: RingId) -> RingId {
    RingId { rep: lab_node(ring.rep), ..ring }
}

fn lab_nodes(nodes: impl IntoIterator<Item = Node>) -> BTreeSet<Node> {
    nodes.into_iter().map(lab_node).collect()
}

/// Converts a Corosync node ID to the lab's node number. They differ if corosync.conf has no
/// nodelist, because the ID is then the node's IP address.
fn lab_node(Node(id): Node) -> Node {
    let is_address = id >> 8 == u32::from_be_bytes([0, 10, NET, 0]);
    Node(if is_address { id & 0xff } else { id })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(values: &[u32]) -> Vec<u8> {
        values.iter().flat_map(|v| v.to_ne_bytes()).collect()
    }

    #[test]
    fn a_verdict_names_ring_and_members() {
        let body = words(&[1, 0, 2, 0, 9, 0, 2, 1, 2]);
        let ring = RingId { rep: Node(2), seq: 9 };
        let members = BTreeSet::from([Node(1), Node(2)]);
        let wanted = QuorumEvent::Quorum { ring, quorate: true, members };
        assert_eq!(quorum_event(NotificationV1::ID, &body), Some(wanted));
        for end in 0..body.len() {
            assert_eq!(quorum_event(NotificationV1::ID, &body[..end]), None);
        }
        let huge = words(&[1, 0, 2, 0, 9, 0, u32::MAX, 1, 2]);
        assert_eq!(quorum_event(NotificationV1::ID, &huge), None);
    }

    #[test]
    fn a_cpg_message_round_trips() {
        let sent = cpg_message(7, 8).body;
        let mut body = vec![0; GroupName::ENCODED_LEN];
        body.extend(words(&[16, 0, 3, 0, 1234, 0]));
        body.extend(&sent[24..]);
        let wanted = CpgEvent::Message { sender: Node(3), epoch: 7, number: 8 };
        assert_eq!(cpg_event(Delivery::ID, &body), Some(wanted));
        assert_eq!(cpg_join(1).body.len(), GroupName::ENCODED_LEN + 16);
    }
}
