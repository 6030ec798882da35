//! Sends votequorum's events to the local clients that track it.

use corosync_proto::Output;
use corosync_proto::votequorum::{
    ExpectedVotesNotification, NodeListNotification, QuorumNotification,
};
use sansio::edge::{Conn, Frame};

use super::{DEVICE_NODE, VoteQuorum};

/// A client's subscription to changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Tracker {
    /// The number that the client gave in its request. Each event returns it.
    pub(super) context: u64,
}

impl VoteQuorum {
    pub(super) fn notify_quorum(&mut self) {
        self.notify_trackers(Self::quorum_event);
    }

    pub(super) fn notify_node_list(&mut self) {
        self.notify_trackers(Self::node_list_event);
    }

    pub(super) fn notify_expected_votes(&mut self) {
        let expected_votes = self.own().expected_votes;
        self.notify_trackers(|_, context| {
            ExpectedVotesNotification { context, expected_votes }.encode()
        });
    }

    fn notify_trackers(&mut self, event: impl Fn(&Self, u64) -> Frame) {
        let trackers: Vec<(Conn, Tracker)> =
            self.clients.iter().filter_map(|(conn, tracker)| Some((*conn, (*tracker)?))).collect();
        for (conn, tracker) in trackers {
            let frame = event(self, tracker.context);
            self.out.push_back(Output::Frame { conn, frame });
        }
    }

    pub(super) fn quorum_event(&self, context: u64) -> Frame {
        let nodes = self.nodes.iter().map(|(node, info)| (*node, info.state as u32));
        // The quorum device has no state.
        let nodes = nodes.chain(self.has_device().then_some((DEVICE_NODE, 0))).collect();
        QuorumNotification { context, quorate: self.quorate, nodes }.encode()
    }

    pub(super) fn node_list_event(&self, context: u64) -> Frame {
        let members = self.members.iter().copied().collect();
        NodeListNotification { context, ring: self.ring, members }.encode()
    }
}
