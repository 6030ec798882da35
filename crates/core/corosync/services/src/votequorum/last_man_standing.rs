//! `last_man_standing`, which lets a quorate partition lower the expected votes as it shrinks.

use std::time::Duration;

use sansio::edge::Level;
use sansio::{Now, mutant};

use super::{Recalculation, TieBreaker, Timer, VoteQuorum};

/// The delay before the next attempt if the window ends during a synchronization.
const SYNC_RETRY: Duration = Duration::from_millis(100);

impl VoteQuorum {
    /// [VQ-5] Starts the window after which a partition that has lost nodes and kept quorum lowers
    /// the expected votes to its own size. The window gives the cluster time to fence the lost
    /// nodes. An inquorate partition must not lower them, because both sides of a split would
    /// then become quorate.
    ///
    /// The option requires one vote per node, so the number of members is the number of votes.
    pub(super) fn arm_last_man_standing(&mut self, now: Now, members: usize, has_lost_nodes: bool) {
        if !self.last_man_standing {
            return;
        }
        let members = u32::try_from(members).unwrap_or(u32::MAX);
        let keeps_majority = members >= self.quorum && has_lost_nodes;
        let may_win_tie = members <= self.quorum && self.tie_breaker != TieBreaker::None;
        let is_unchecked = mutant::active("VQ-5/remove");
        if !keeps_majority && !may_win_tie && !is_unchecked {
            return;
        }
        let window = Duration::from_millis(self.config.last_man_standing_window_ms.into());
        self.timers.arm(Timer::LastManStanding, now.mono + window);
    }

    /// [VQ-5] Lowers the expected votes to the number of members, unless quorum has been lost
    /// during the window.
    pub(super) fn on_last_man_standing_timeout(&mut self, now: Now) {
        // During a synchronization, `quorate` may still describe the previous ring, and a minority
        // would shrink the cluster to itself.
        if self.synchronizing {
            return self.timers.arm(Timer::LastManStanding, now.mono + SYNC_RETRY);
        }
        let is_unchecked = mutant::active("VQ-5/remove") || mutant::active("VQ-5/weaken");
        if self.quorate || is_unchecked {
            self.recalculate(Recalculation::ShrinkToMembers);
        }
    }

    /// [VQ-5] Turns the option off because a node has several votes. The option sets the expected
    /// votes to the number of members, which would then be too low.
    pub(super) fn disable_last_man_standing(&mut self) {
        self.last_man_standing = false;
        self.timers.disarm(Timer::LastManStanding);
        let text = "last_man_standing is disabled: a node has more than one vote";
        self.log(Level::Warning, text.into());
    }

    /// Whether `last_man_standing` has lowered the expected votes.
    pub(super) fn has_reduced_expected_votes(&self) -> bool {
        self.last_man_standing && self.own().expected_votes < self.ev_barrier
    }
}
