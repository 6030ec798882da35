//! Hints from knet and the failure detector, which know more about the network than totem does.
//! They make the ring react sooner, and it is correct without them.

use std::collections::BTreeSet;

use sansio::Now;
use sansio::cluster::{Node, RingId};

use super::gather::{Gather, GatherCause};
use super::{Phase, Timer, Totem};
use crate::message::{MCAST_LEN, MergeDetect};

impl Totem {
    /// Limits new ordered messages to this length. The limit from `netmtu` still applies.
    pub fn limit_message_len(&mut self, len: usize) {
        self.ctx.send_queues.limit_frames(len.saturating_sub(MCAST_LEN));
    }

    /// [TOTEM-14] Allows longer rests while all members run Systole.
    pub fn set_members_end_rests(&mut self, members_end_rests: bool) {
        self.ctx.members_end_rests = members_end_rests;
    }

    /// Retransmits the token and sends a hold cancel at once, because recent datagrams may have
    /// been lost.
    pub fn retransmit_now(&mut self, now: Now) {
        if self.ctx.is_armed(Timer::Retransmit) {
            self.ctx.timers.arm(Timer::Retransmit, now.mono);
        }
        if let Phase::Operational(operational) = &mut self.phase {
            operational.circulation.cancel_hold(&mut self.ctx, now.mono);
        }
    }

    /// [FAST-5] Proposes a ring without these members of `ring`, as the consensus timeout would.
    /// Returns whether that has changed the proposal.
    pub fn exclude(&mut self, now: Now, ring: RingId, failed: &BTreeSet<Node>) -> bool {
        let applies = match &self.phase {
            Phase::Operational(operational) => operational.ring.id == ring,
            // A joining node does not adopt failed lists from this ring, and has not confirmed the
            // failure.
            Phase::Gather(gather) => {
                gather.old_ring.id == ring
                    && gather.lists.proc_list.is_subset(&gather.old_ring.members)
                    && !gather.lists.failed_list.is_superset(failed)
            }
            _ => false,
        };
        if applies {
            self.dispatch(now.mono, |phase, ctx, now| {
                let Some((old_ring, mut lists)) = phase.into_gather_state() else {
                    return Phase::Stopped;
                };
                lists.failed_list.extend(failed);
                Gather::enter(ctx, now, old_ring, lists, GatherCause::MemberUnreachable)
            });
        }
        applies
    }

    /// Sends a merge detect to a node that has become reachable, without waiting for the `merge`
    /// timer. [KNET-24] While a ring forms, its token is sent again instead.
    pub fn on_reachable(&mut self, now: Now, node: Node) {
        let Phase::Operational(operational) = &self.phase else { return self.retransmit_now(now) };
        let ring = &operational.ring;
        if ring.id.rep == self.ctx.me && !ring.members.contains(&node) {
            self.ctx.stats.memb_merge_detect_tx += 1;
            let detect = MergeDetect { from: self.ctx.me, ring: ring.id };
            self.ctx.send_node(now.mono, node, detect.encode());
        }
    }
}
