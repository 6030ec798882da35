//! Gathering: every node tells whom it thinks of as a member and whom as
//! failed, until all who are left say the same.

use std::collections::BTreeSet;

use sansio::Mono;
use sansio::cluster::Node;
use sansio::edge::Level;

use super::commit::Commit;
use super::sort_queue::History;
use super::{ExitReason, Output, Phase, Station, Timer};
use crate::message::{CommitToken, Join, MAX_NODES, Mcast};

/// Why a node gathers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    ConsensusTimeout,
    TokenLostInOperational,
    ConsensusTimeoutExpired,
    TokenLostInCommit,
    TokenLostInRecovery,
    FailedToReceive,
    ForeignMessage,
    ForeignMessageWhileGathering,
    Merge,
    MergeWhileGathering,
    Join,
    JoinInOperational,
    JoinInCommit,
    JoinInRecovery,
    InterfaceChange,
    Paused,
    MemberUnreachable,
}

impl Cause {
    fn text(self) -> &'static str {
        match self {
            Self::ConsensusTimeout => "the consensus timeout expired",
            Self::TokenLostInOperational => "the token was lost",
            Self::ConsensusTimeoutExpired => "no commit token arrived after consensus",
            Self::TokenLostInCommit => "the commit token was lost",
            Self::TokenLostInRecovery => "the token was lost in recovery",
            Self::FailedToReceive => "this node failed to receive messages",
            Self::ForeignMessage | Self::ForeignMessageWhileGathering => {
                "a message from another ring arrived"
            }
            Self::Merge | Self::MergeWhileGathering => "another ring was detected",
            Self::Join => "a join message changed the proposed membership",
            Self::JoinInOperational => "a join message arrived",
            Self::JoinInCommit => "a join message arrived in COMMIT state",
            Self::JoinInRecovery => "a join message arrived in RECOVERY state",
            Self::InterfaceChange => "the interface came up or went down",
            Self::MemberUnreachable => "a member answered no probe",
            Self::Paused => "the process was paused",
        }
    }
}

/// Whom a node thinks of as members of the next ring, and whom as failed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Lists {
    pub(crate) procs: BTreeSet<Node>,
    pub(crate) failed: BTreeSet<Node>,
}

impl Lists {
    pub(crate) fn of(members: &BTreeSet<Node>) -> Self {
        Self { procs: members.clone(), failed: BTreeSet::new() }
    }

    /// Who would be in the ring.
    pub(crate) fn candidates(&self) -> BTreeSet<Node> {
        self.procs.difference(&self.failed).copied().collect()
    }
}

/// The data of the phase.
#[derive(Clone, Debug)]
pub(crate) struct Gather {
    /// The last ring that stood.
    pub(crate) old: History,
    pub(crate) lists: Lists,
    /// Who has said the same as this node.
    consensus: BTreeSet<Node>,
}

impl Gather {
    /// Begins to gather. The other phases' timers end with them.
    pub(crate) fn enter(
        st: &mut Station,
        now: Mono,
        old: History,
        mut lists: Lists,
        cause: Cause,
    ) -> Phase {
        lists.procs.insert(st.me);
        for timer in Timer::OF_RINGS {
            st.timers.disarm(*timer);
        }
        // [TOTEM-15] If only this node has removed a member, each would exclude the other at the
        // same moment, and the other members would take sides.
        let has_unlisted = lists.candidates().iter().any(|node| st.is_unlisted(*node));
        let lead_ms = st.timing.join_ms.saturating_mul(2).min(st.timing.consensus_ms / 4);
        st.arm(now, Timer::Consensus, st.timing.consensus_ms - u32::from(has_unlisted) * lead_ms);
        st.stats.gather_entered += 1;
        if cause == Cause::ConsensusTimeoutExpired {
            st.stats.continuous_gather += 1;
        }
        st.log(Level::Debug, format!("entering GATHER state because {}", cause.text()));
        if st.stats.is_firewall_likely() {
            st.log(Level::Warning, FIREWALL);
        }
        let consensus = BTreeSet::from([st.me]);
        let gather = Self { old, lists, consensus };
        gather.tell(st, now);
        Phase::Gather(Box::new(gather))
    }

    /// Begins to gather because of a join, with what it tells.
    pub(crate) fn enter_on_join(
        st: &mut Station,
        now: Mono,
        old: History,
        lists: Lists,
        join: &Join,
        cause: Cause,
    ) -> Phase {
        let mut gather = Self { old, lists, consensus: BTreeSet::new() };
        gather.learn(st, join);
        match Self::enter(st, now, gather.old, gather.lists, cause) {
            Phase::Gather(gather) => gather.join(st, now, join),
            other => other,
        }
    }

    /// Gathers to be alone: this node holds the others up.
    pub(crate) fn failed_to_receive(
        st: &mut Station,
        now: Mono,
        old: History,
        mut lists: Lists,
    ) -> Phase {
        st.log(Level::Error, "FAILED TO RECEIVE");
        st.failed_to_receive = true;
        lists.failed.insert(st.me);
        Self::enter(st, now, old, lists, Cause::FailedToReceive)
    }

    /// Sends the join, now or after the random delay against bursts, and
    /// sees to it that it is sent again.
    fn tell(&self, st: &mut Station, now: Mono) {
        st.arm(now, Timer::Join, st.timing.join_ms);
        if st.timing.send_join_ms == 0 {
            return self.send_join(st, now);
        }
        let delay_ms = st.rng.below(st.timing.send_join_ms.into());
        st.arm(now, Timer::SendJoin, u32::try_from(delay_ms).unwrap_or(0));
    }

    /// [TOTEM-3] A node says nothing to a membership that its reservation does
    /// not cover: the others go on without it rather than wait for its disk.
    fn send_join(&self, st: &mut Station, now: Mono) {
        st.reserve_ahead();
        if !st.is_reserved() {
            let patience_ms = st.timing.consensus_ms.saturating_mul(2);
            let at = now + std::time::Duration::from_millis(patience_ms.into());
            return st.timers.arm_if_idle(Timer::Reserve, at);
        }
        st.timers.disarm(Timer::Reserve);
        let join = Join {
            from: st.me,
            leaving: false,
            ring_seq: st.ring.seq,
            proc_list: self.lists.procs.iter().copied().collect(),
            failed_list: self.lists.failed.iter().copied().collect(),
        };
        st.stats.memb_join_tx += 1;
        st.send_all_and_self(now, join.encode());
    }

    pub(crate) fn timeout(mut self: Box<Self>, st: &mut Station, now: Mono, timer: Timer) -> Phase {
        match timer {
            Timer::Join => self.tell(st, now),
            Timer::SendJoin => self.send_join(st, now),
            Timer::Consensus => return self.consensus_due(st, now),
            Timer::Token => {
                st.stats.gather_token_lost += 1;
                st.stats.consensus_timeouts += 1;
                self.exclude_silent(st);
                let cause = Cause::ConsensusTimeoutExpired;
                return Self::enter(st, now, self.old, self.lists, cause);
            }
            Timer::Reserve => return Self::reservation_ended(st),
            _ => {}
        }
        Phase::Gather(self)
    }

    fn reservation_ended(st: &mut Station) -> Phase {
        let text = "Leaving the cluster: the ring ID could not be written for so long that it \
                    could repeat after a restart. Check the disk of the state directory";
        st.log(Level::Critical, text);
        st.exit(ExitReason::RingIdNotStored);
        Phase::Stopped
    }

    /// Agreement had its time: who has not agreed has failed.
    fn consensus_due(mut self: Box<Self>, st: &mut Station, now: Mono) -> Phase {
        st.stats.consensus_timeouts += 1;
        if self.is_agreed(st) {
            self.consensus = BTreeSet::from([st.me]);
            st.arm(now, Timer::Token, st.timing.token_ms);
            return Phase::Gather(self);
        }
        self.exclude_silent(st);
        Self::enter(st, now, self.old, self.lists, Cause::ConsensusTimeout)
    }

    fn exclude_silent(&mut self, st: &Station) {
        if self.is_agreed(st) {
            return;
        }
        let silent = self.lists.procs.difference(&self.consensus);
        self.lists.failed.extend(silent.copied());
    }

    /// Whether all who would be in the ring say the same.
    fn is_agreed(&self, st: &Station) -> bool {
        let candidates = self.lists.candidates();
        (!candidates.is_empty() || st.failed_to_receive) && candidates.is_subset(&self.consensus)
    }

    /// Another node's view.
    pub(crate) fn join(mut self: Box<Self>, st: &mut Station, now: Mono, join: &Join) -> Phase {
        let same = |list: &[Node], set: &BTreeSet<Node>| {
            list.len() == set.len() && list.iter().all(|node| set.contains(node))
        };
        if same(&join.proc_list, &self.lists.procs) && same(&join.failed_list, &self.lists.failed) {
            if !join.leaving {
                self.consensus.insert(join.from);
            }
            return self.agree(st, now);
        }
        if !self.learn(st, join) {
            return Phase::Gather(self);
        }
        Self::enter(st, now, self.old, self.lists, Cause::Join)
    }

    /// Takes another view over, as far as it binds this node. Says whether it
    /// told something new; when not, the deadline of agreement stands.
    fn learn(&mut self, st: &mut Station, join: &Join) -> bool {
        let mut lists = self.lists.clone();
        lists.procs.insert(st.me);
        if lists.failed.contains(&join.from) {
            return false;
        }
        lists.procs.extend(&join.proc_list);
        if join.failed_list.contains(&st.me) {
            // Who takes this node for failed will not be in a ring with it.
            lists.failed.insert(join.from);
        } else if self.old.members.contains(&join.from) {
            lists.failed.extend(&join.failed_list);
        }
        self.exclude_unlisted(st, join, &mut lists);
        if lists.procs.len() > MAX_NODES || lists.failed.len() > MAX_NODES {
            st.drop_message("the join message exceeds the limit of 384 nodes");
            return false;
        }
        std::mem::replace(&mut self.lists, lists) != self.lists
    }

    /// [TOTEM-17] This node cannot exchange messages with a node that its nodelist lacks, so it
    /// excludes that node at once. Only the members of its last ring accept that.
    fn exclude_unlisted(&self, st: &mut Station, join: &Join, lists: &mut Lists) {
        let is_new = |node: &Node| !self.old.members.contains(node);
        for node in join.proc_list.iter().copied().filter(is_new) {
            if !st.is_unlisted(node) {
                continue;
            }
            let is_wanted = !join.failed_list.contains(&node);
            if is_wanted && is_new(&join.from) {
                lists.failed.insert(join.from);
            }
            if lists.failed.insert(node) && is_wanted {
                st.out.push(Output::Unlisted { node, named_by: join.from });
            }
        }
    }

    /// The lowest of those who agree forms the ring.
    fn agree(mut self: Box<Self>, st: &mut Station, now: Mono) -> Phase {
        if !self.is_agreed(st) || !st.is_reserved() {
            return Phase::Gather(self);
        }
        if st.failed_to_receive {
            st.failed_to_receive = false;
            self.lists = Lists::of(&BTreeSet::from([st.me]));
        }
        let members = self.lists.candidates();
        if members.first() != Some(&st.me) {
            return Phase::Gather(self);
        }
        st.log(Level::Debug, "consensus reached: creating the commit token as the representative");
        let token = Commit::create(st, members);
        Commit::enter(st, now, self.old, self.lists, token)
    }

    /// The representative forms the ring [TOTEM-7]: with just the members that
    /// this node agreed to, and a ring id that is new.
    pub(crate) fn commit_token(
        self: Box<Self>,
        st: &mut Station,
        now: Mono,
        token: CommitToken,
    ) -> Phase {
        let members: BTreeSet<Node> = token.members.iter().copied().collect();
        let agreed = match () {
            () if sansio::mutant::active("TOTEM-7/remove") => members.contains(&st.me),
            () if sansio::mutant::active("TOTEM-7/weaken") => {
                members.is_subset(&self.lists.candidates())
            }
            () => members == self.lists.candidates(),
        };
        let my_turn = token.members.get(token.filled) == Some(&st.me);
        let ordered = token.members.is_sorted() && members.len() == token.members.len();
        let is_listed = !members.iter().any(|node| st.is_unlisted(*node));
        if !agreed || !my_turn || !ordered || !is_listed || token.ring.seq <= st.ring.seq {
            return Phase::Gather(self);
        }
        if token.members[0] != token.ring.rep || token.filled == 0 {
            st.drop_message("the commit token did not start at its representative");
            return Phase::Gather(self);
        }
        if !st.reserve.covers(token.ring.seq) {
            st.hear_of(token.ring.seq);
            st.reserve_ahead();
            return Phase::Gather(self);
        }
        Commit::enter(st, now, self.old, self.lists, token)
    }

    /// Late messages of the last ring count still; those of others show that
    /// their senders are there.
    pub(crate) fn mcast(mut self: Box<Self>, st: &mut Station, now: Mono, mcast: Mcast) -> Phase {
        if mcast.from == st.me {
            return Phase::Gather(self);
        }
        if mcast.ring != st.ring {
            return self.foreign(st, now, mcast.from, Cause::ForeignMessageWhileGathering);
        }
        if mcast.ring == self.old.id && !mcast.encapsulated {
            self.old.insert(mcast);
        }
        Phase::Gather(self)
    }

    /// Something of another ring came in: its sender may be a member.
    pub(crate) fn foreign(
        mut self: Box<Self>,
        st: &mut Station,
        now: Mono,
        from: Node,
        cause: Cause,
    ) -> Phase {
        if self.lists.procs.len() >= MAX_NODES || !self.lists.procs.insert(from) {
            return Phase::Gather(self);
        }
        Self::enter(st, now, self.old, self.lists, cause)
    }
}

const FIREWALL: &str = "Totem is unable to form a cluster because of an operating system or network fault (reason: totem is continuously in gather state). The most common cause of this message is that the local firewall is configured improperly.";
