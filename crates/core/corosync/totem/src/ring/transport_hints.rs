//! Hints from a transport that knows the state of its links. The ring is correct without them.

use std::collections::BTreeSet;

use sansio::Now;
use sansio::cluster::{Node, RingId};

use super::gather::{Cause, Gather};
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

    /// [FAST-5] Proposes a ring without these members of `ring`, as the consensus timeout would.
    /// Returns whether that has changed the proposal.
    pub fn exclude(&mut self, now: Now, ring: RingId, failed: &BTreeSet<Node>) -> bool {
        let applies = match &self.phase {
            Phase::Operational(operational) => operational.ring.id == ring,
            // A joining node accepts no failed list from this ring, and has not confirmed it.
            Phase::Gather(gather) => {
                gather.old.id == ring
                    && gather.lists.procs.is_subset(&gather.old.members)
                    && !gather.lists.failed.is_superset(failed)
            }
            _ => false,
        };
        if applies {
            self.dispatch(now.mono, |phase, st, now| {
                let Some((old, mut lists)) = phase.take_apart() else { return Phase::Stopped };
                lists.failed.extend(failed);
                Gather::enter(st, now, old, lists, Cause::MemberUnreachable)
            });
        }
        applies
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
