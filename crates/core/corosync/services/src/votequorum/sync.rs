//! What a new ring changes.

use std::time::Duration;

use corosync_proto::SyncStart;
use sansio::Now;
use sansio::edge::Level;

use crate::votequorum::config::TieBreaker;
use crate::votequorum::message::{Message, flags};
use crate::votequorum::{NodeState, Timer, VoteQuorum, Vouching};
use sansio::cluster::Node;

impl VoteQuorum {
    /// A new ring: who is not in it is dead until it says something.
    pub fn sync_init(&mut self, now: Now, start: &SyncStart) {
        self.synchronizing = true;
        self.said = false;
        self.heard_all = false;
        self.device.awaited = false;
        let strangers = start.members != start.came_along;
        self.vouching = Vouching { strangers, ..Vouching::default() };
        if start.members.len() > 1 {
            self.own_mut().flags &= !flags::FIRST;
        }
        let mut lost = false;
        for node in &self.members - &start.members {
            lost = true;
            if let Some(known) = self.nodes.get_mut(&node) {
                known.state = NodeState::Dead;
            }
        }
        self.arm_last_man(now, start.members.len(), lost);
        self.previous_members = std::mem::replace(&mut self.members, start.members.clone());
        self.idle.retain(|node| *node == self.me);
        self.ring = start.ring;
        self.check_succession(&start.came_along);
        self.await_device(now);
    }

    /// [VQ-5] A partition that still has the quorum may count anew without the
    /// lost ones, but not before they have had time to be fenced.
    fn arm_last_man(&mut self, now: Now, members: usize, lost: bool) {
        if !self.last_man_standing {
            return;
        }
        let members = u32::try_from(members).unwrap_or(u32::MAX);
        let majority = members >= self.quorum && lost;
        let tie =
            members <= self.quorum && self.tie_breaker != TieBreaker::None && self.lowest_is_here();
        let anyway = sansio::mutant::active("VQ-5/remove");
        if !majority && !tie && !anyway {
            return;
        }
        let window = Duration::from_millis(self.config.last_man_standing_window_ms.into());
        self.timers.arm(Timer::LastMan, now.mono + window);
    }

    pub(crate) fn last_man_window_over(&mut self, now: Now) {
        // The new ring has not been counted yet: a minority would take itself for the whole.
        if self.synchronizing {
            return self.timers.arm(Timer::LastMan, now.mono + Duration::from_millis(100));
        }
        let anyway = sansio::mutant::active("VQ-5/remove") || sansio::mutant::active("VQ-5/weaken");
        if self.quorate || anyway {
            self.recalculate(true, true);
        }
    }

    pub(crate) fn stop_last_man(&mut self) {
        self.last_man_standing = false;
        self.timers.disarm(Timer::LastMan);
        let text = "last_man_standing is disabled: a node has more than one vote";
        self.log(Level::Warning, text.into());
    }

    /// Says how this node stands. False: the quorum device must report first.
    pub fn sync_process(&mut self) -> bool {
        if !self.said {
            self.said = true;
            self.say_node_info(self.me);
            self.say_node_info(Node(0));
            if !self.device.name.is_empty() {
                let name = self.device.name.clone();
                self.say(&Message::Device { register: true, name });
            }
            self.tell_nodelist();
        }
        let registered = self.own().flags & flags::QDEVICE_REGISTERED != 0;
        !(registered && self.device.awaited)
    }

    /// All have said how they stand.
    pub fn sync_activate(&mut self) {
        // A ring of before the pause may be completed when its last messages come.
        self.stale = self.stale.filter(|ring| *ring == self.ring);
        self.heard_all = true;
        self.recalculate(false, false);
        self.tell_decision();
        self.synchronizing = false;
        // Whoever has joined half of the votes knows only from us that it may act.
        let is_tie = self.quorum > self.member_votes().0;
        // [VQ-15] All members must know that this ring is their last quorate partition.
        let is_regained = self.is_reduced() && !self.vouching.was_quorate;
        if self.quorate && self.vouching.strangers && (is_tie || is_regained) {
            self.say_node_info(self.me);
        }
    }

    /// [VQ-16] Whether an update was queued in an earlier ring. Totem sends such a message after
    /// the synchronization, in which its sender has already reported a newer state.
    pub(crate) fn is_outdated(&self, ring: u64) -> bool {
        ring != self.ring.seq
    }

    /// The process stood still for longer than the others wait for it: what it
    /// knows is old [VQ-7].
    pub fn paused(&mut self) {
        if sansio::mutant::active("VQ-7/remove") {
            return;
        }
        self.stale = (!sansio::mutant::active("VQ-7/weaken")).then_some(self.ring);
        if self.quorate {
            self.quorate = false;
            self.own_mut().flags &= !flags::QUORATE;
            let text = "Quorum lost until a new membership forms: this process was paused for \
                        longer than the token timeout";
            self.log(Level::Warning, text.into());
            self.tell_decision();
        }
    }
}
