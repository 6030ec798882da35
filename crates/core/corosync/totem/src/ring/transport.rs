//! Hints from a transport that knows the state of its links. The ring is correct without them.

use ha_types::Node;
use sansio::Now;

use super::{Phase, Timer, Totem};
use crate::message::{MCAST_LEN, MergeDetect};

impl Totem {
    /// Keeps new ordered messages within this length, and within `netmtu`.
    pub fn limit_message_len(&mut self, len: usize) {
        self.st.lanes.limit_frames(len.saturating_sub(MCAST_LEN));
    }

    /// Repeats the token and asks for it at once, because recent datagrams may have been lost.
    pub fn retransmit_now(&mut self, now: Now) {
        if self.st.timers.deadline(Timer::Retransmit).is_some() {
            self.st.timers.arm(Timer::Retransmit, now.mono);
        }
        if let Phase::Operational(operational) = &mut self.phase {
            operational.circulation.cancel_hold(&mut self.st, now.mono);
        }
    }

    /// Tells a node that has become reachable about this ring, ahead of the next merge detection.
    pub fn announce_to(&mut self, now: Now, node: Node) {
        let Phase::Operational(operational) = &self.phase else { return };
        let ring = &operational.ring;
        if ring.id.rep == self.st.me && !ring.members.contains(&node) {
            self.st.stats.memb_merge_detect_tx += 1;
            let detect = MergeDetect { from: self.st.me, ring: ring.id };
            self.st.send_node(now.mono, node, detect.encode());
        }
    }
}
