//! The membership protocol: gather, propose, promise and commit, and the detection of lost and new
//! nodes.

use std::collections::BTreeMap;

use sansio::Mono;
use sansio::edge::{Level, Output, PersistId};
use sansio::observe::{Event, Node, RingId};

use super::message::{Accept, Body, Heartbeat, Log, OldRing};
use super::order::View;
use super::{
    CONSENSUS_TIMEOUT, MAX_SEQUENCE_LEAD, MEMBER_TIMEOUT, MERGE_DELAY, Ring, Timer, format_members,
    node_set,
};

/// The phase of the membership protocol. `old` is the node's state in its last ring, which it keeps
/// until it installs the next one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// The node is in no ring, and collects heartbeats.
    Gather { old: Option<OldRing> },
    /// The node has proposed a ring, and collects the members' accepts.
    Propose {
        ring: RingId,
        members: BTreeMap<Node, u64>,
        accepts: BTreeMap<Node, Option<OldRing>>,
        old: Option<OldRing>,
        /// The pending write of the ring's sequence. The proposal is not sent before it completes.
        pending_write: Option<PersistId>,
    },
    /// The node has accepted a proposal, and waits for its commit.
    Promise {
        ring: RingId,
        /// The proposed members with their epochs. A commit with other members is ignored.
        members: BTreeMap<Node, u64>,
        old: Option<OldRing>,
        pending_write: Option<PersistId>,
    },
    /// The node is in a ring.
    Member(Box<View>),
}

impl Phase {
    pub(super) fn view(&self) -> Option<&View> {
        match self {
            Phase::Member(view) => Some(view),
            Phase::Gather { .. } | Phase::Propose { .. } | Phase::Promise { .. } => None,
        }
    }

    pub(super) fn view_mut(&mut self) -> Option<&mut View> {
        match self {
            Phase::Member(view) => Some(view),
            Phase::Gather { .. } | Phase::Propose { .. } | Phase::Promise { .. } => None,
        }
    }

    /// The node's final state in its current or last ring.
    fn into_old(self) -> Option<OldRing> {
        match self {
            Phase::Gather { old } | Phase::Propose { old, .. } | Phase::Promise { old, .. } => old,
            Phase::Member(view) => Some(view.into_old()),
        }
    }
}

impl Ring {
    /// Leaves the current phase, which ends the delivery of messages.
    fn leave(&mut self) -> Option<OldRing> {
        if let Some(view) = self.phase.view() {
            let event = Event::Quorum { ring: view.ring, quorate: false };
            self.out.push(Output::Observe(event));
            self.notify_gathering();
        }
        std::mem::replace(&mut self.phase, Phase::Gather { old: None }).into_old()
    }

    pub(super) fn gather(&mut self, now: Mono, why: &str) {
        self.log(Level::Notice, format!("Gathering because {why}"));
        let old = self.leave();
        self.phase = Phase::Gather { old };
        self.arm_gathering(now);
    }

    pub(super) fn on_formation_timeout(&mut self, now: Mono) {
        match &self.phase {
            Phase::Gather { .. } => self.propose_if_lowest(now),
            Phase::Propose { ring, .. } => {
                let why = format!("not all members accepted ring {ring} in time");
                self.gather(now, &why);
            }
            Phase::Promise { ring, .. } => {
                let why = format!("ring {ring} was not committed in time");
                self.gather(now, &why);
            }
            Phase::Member(_) => {}
        }
    }

    fn propose_if_lowest(&mut self, now: Mono) {
        let members = self.reachable_nodes();
        if members.keys().next() == Some(&self.node) {
            self.propose(now, members);
        } else {
            self.arm_gathering(now);
        }
    }

    fn propose(&mut self, now: Mono, members: BTreeMap<Node, u64>) {
        debug_assert_eq!(members.keys().next(), Some(&self.node), "only the lowest node proposes");
        let old = self.leave();
        let promises = self.peers.values().map(|peer| peer.promised);
        let promises = promises.filter(|seq| self.is_plausible(*seq));
        self.promised = promises.fold(self.promised, u64::max) + 1;
        let ring = RingId { seq: self.promised, rep: self.node };
        self.log(Level::Info, format!("Proposing ring {ring} of {}", format_members(&members)));
        let pending_write = Some(self.persist());
        let accepts = BTreeMap::from([(self.node, old.clone())]);
        self.phase = Phase::Propose { ring, members, accepts, old, pending_write };
        self.timers.arm(Timer::Formation, now + CONSENSUS_TIMEOUT);
        self.timers.disarm(Timer::Merge);
        self.skip_waiting_for_disk(now);
    }

    pub(super) fn on_propose(
        &mut self,
        now: Mono,
        rep: Node,
        ring: RingId,
        members: &BTreeMap<Node, u64>,
    ) {
        let invited = members.get(&self.node) == Some(&self.epoch);
        let known = members.keys().all(|node| self.nodes.contains_key(node));
        if ring.rep != rep || !invited || !known || !self.may_accept(rep, ring, members) {
            return;
        }
        let old = self.leave();
        self.promised = ring.seq;
        let pending_write = Some(self.persist());
        self.phase = Phase::Promise { ring, members: members.clone(), old, pending_write };
        self.timers.arm(Timer::Formation, now + CONSENSUS_TIMEOUT);
        self.timers.disarm(Timer::Merge);
        self.skip_waiting_for_disk(now);
    }

    /// Whether a peer's sequence is plausible. Otherwise a faulty peer could exhaust the sequence
    /// numbers.
    fn is_plausible(&self, seq: u64) -> bool {
        seq.saturating_sub(self.promised) <= MAX_SEQUENCE_LEAD
    }

    /// Whether to accept a proposal. Of two proposers the lower ID wins, and a member leaves its
    /// ring only for one that includes all current members.
    fn may_accept(&self, rep: Node, ring: RingId, members: &BTreeMap<Node, u64>) -> bool {
        if ring.seq <= self.promised || !self.is_plausible(ring.seq) {
            return false;
        }
        match &self.phase {
            Phase::Gather { .. } | Phase::Promise { .. } => true,
            Phase::Propose { .. } => rep < self.node,
            Phase::Member(view) => view.members.iter().all(|(n, e)| members.get(n) == Some(e)),
        }
    }

    /// The mutants of [MIN-1] send without waiting for the write.
    fn skip_waiting_for_disk(&mut self, now: Mono) {
        if sansio::mutant::active("MIN-1/weaken") || sansio::mutant::active("MIN-1/remove") {
            self.on_persisted(now, PersistId(self.write_count));
        }
    }

    /// [MIN-1] The sequence is durable, so the proposal or accept may be sent.
    pub(super) fn on_persisted(&mut self, now: Mono, id: PersistId) {
        match &mut self.phase {
            Phase::Propose { pending_write, .. } if *pending_write == Some(id) => {
                *pending_write = None;
                self.send_formation_message();
                self.commit_if_all_accepted(now);
            }
            Phase::Promise { pending_write, .. } if *pending_write == Some(id) => {
                *pending_write = None;
                self.send_formation_message();
            }
            Phase::Gather { .. }
            | Phase::Propose { .. }
            | Phase::Promise { .. }
            | Phase::Member(_) => {}
        }
    }

    pub(super) fn on_persist_failed(&mut self, now: Mono, id: PersistId, errno: i32) {
        let text = format!(
            "Cannot write {} (error {errno}): this node stays out of any ring until it can; \
             check its disk",
            super::SEQUENCE_FILE
        );
        self.log(Level::Error, text);
        let is_awaited = match &self.phase {
            Phase::Propose { pending_write, .. } | Phase::Promise { pending_write, .. } => {
                *pending_write == Some(id)
            }
            Phase::Gather { .. } | Phase::Member(_) => false,
        };
        if is_awaited {
            self.gather(now, "its promise could not be written");
        }
    }

    /// Sends the proposal or the accept if its sequence is durable. Each heartbeat repeats it.
    pub(super) fn send_formation_message(&mut self) {
        match &self.phase {
            Phase::Propose { ring, members, pending_write: None, .. } => {
                let others: Vec<Node> = members.keys().copied().collect();
                let body = Body::Propose { ring: *ring, members: members.clone() };
                self.send_all(others, &body);
            }
            Phase::Promise { ring, old, pending_write: None, .. } => {
                let (rep, ring, old) = (ring.rep, *ring, old.clone());
                self.send(rep, Body::Accept(Accept { ring, old }));
            }
            Phase::Gather { .. }
            | Phase::Propose { .. }
            | Phase::Promise { .. }
            | Phase::Member(_) => {}
        }
    }

    pub(super) fn on_accept(&mut self, now: Mono, sender: Node, epoch: u64, accept: Accept) {
        let Phase::Propose { ring, members, accepts, .. } = &mut self.phase else { return };
        if accept.ring == *ring && members.get(&sender) == Some(&epoch) {
            accepts.insert(sender, accept.old);
            self.commit_if_all_accepted(now);
        }
    }

    fn commit_if_all_accepted(&mut self, now: Mono) {
        let Phase::Propose { ring, members, accepts, pending_write: None, .. } = &self.phase else {
            return;
        };
        if accepts.len() < members.len() {
            return;
        }
        let flush = flush_of(self.node, accepts);
        let (ring, members) = (*ring, members.clone());
        let commit = Body::Commit { ring, members: members.clone(), flush: flush.clone() };
        let others: Vec<Node> = members.keys().copied().collect();
        self.send_all(others, &commit);
        self.install(now, ring, members, &flush, Some(commit));
    }

    pub(super) fn on_commit(
        &mut self,
        now: Mono,
        sender: Node,
        ring: RingId,
        members: BTreeMap<Node, u64>,
        flush: &[(RingId, Log)],
    ) {
        let promised = matches!(&self.phase, Phase::Promise { ring: r, members: m, pending_write: None, .. } if *r == ring && *m == members);
        if promised && sender == ring.rep && members.get(&self.node) == Some(&self.epoch) {
            self.install(now, ring, members, flush, None);
        }
    }

    fn install(
        &mut self,
        now: Mono,
        ring: RingId,
        members: BTreeMap<Node, u64>,
        flush: &[(RingId, Log)],
        commit: Option<Body>,
    ) {
        debug_assert!(members.contains_key(&self.node), "a node is a member of its own ring");
        let old = std::mem::replace(&mut self.phase, Phase::Gather { old: None }).into_old();
        if let Some(old) = old {
            self.deliver_flush(&old, flush);
        }
        let quorate = self.is_quorate(members.len());
        let text =
            format!("Members of ring {ring}: {} (quorate: {quorate})", format_members(&members));
        self.log(Level::Notice, text);
        self.out.push(Output::Observe(Event::View { ring, members: node_set(&members) }));
        self.out.push(Output::Observe(Event::Quorum { ring, quorate }));
        self.phase = Phase::Member(Box::new(View::new(now, ring, members, self.sent + 1, commit)));
        self.timers.disarm(Timer::Formation);
        self.notify_view();
    }

    /// Records that a member's heartbeat names this ring. If the member is still waiting for the
    /// commit, the representative resends it.
    pub(super) fn on_member_heartbeat(&mut self, now: Mono, sender: Node, heartbeat: &Heartbeat) {
        let Some(view) = self.phase.view_mut() else { return };
        if !view.members.contains_key(&sender) {
            return;
        }
        if heartbeat.view == Some(view.ring) {
            view.last_heartbeat.insert(sender, now);
            self.on_acknowledgement(sender, heartbeat);
        } else if heartbeat.promised == view.ring.seq
            && let Some(commit) = view.commit.clone()
        {
            self.send(sender, commit);
        }
    }

    pub(super) fn on_member_lost(&mut self, now: Mono, node: Node, why: &str) {
        if self.phase.view().is_some_and(|view| view.members.contains_key(&node)) {
            self.gather(now, &format!("{node} is lost: {why}"));
        }
    }

    /// Leaves the ring if a member has sent no heartbeat that names this ring for
    /// [`MEMBER_TIMEOUT`].
    pub(super) fn check_silent_members(&mut self, now: Mono) {
        let Some(view) = self.phase.view() else { return };
        let mut others = view.last_heartbeat.iter().filter(|(node, _)| **node != self.node);
        let silent = others.find(|(_, at)| now - **at >= MEMBER_TIMEOUT);
        if let Some((node, _)) = silent {
            let (node, why) =
                (*node, format!("no heartbeat in this ring for {} ms", MEMBER_TIMEOUT.as_millis()));
            self.on_member_lost(now, node, &why);
        }
    }

    /// The members of a larger ring, if a reachable node is not a member and this node has the
    /// lowest ID, which makes it the proposer.
    fn merge_candidates(&self) -> Option<BTreeMap<Node, u64>> {
        let view = self.phase.view()?;
        let mut all = self.reachable_nodes();
        if all.iter().all(|(node, epoch)| view.members.get(node) == Some(epoch)) {
            return None;
        }
        all.extend(view.members.iter().map(|(node, epoch)| (*node, *epoch)));
        (all.keys().next() == Some(&self.node)).then_some(all)
    }

    pub(super) fn check_for_merge(&mut self, now: Mono) {
        match self.merge_candidates() {
            Some(_) => self.timers.arm_if_idle(Timer::Merge, now + MERGE_DELAY),
            None => self.timers.disarm(Timer::Merge),
        }
    }

    pub(super) fn on_merge_timer(&mut self, now: Mono) {
        if let Some(all) = self.merge_candidates() {
            self.propose(now, all);
        }
    }
}

/// [MIN-4] For each old ring of the new members, the log of the node that delivered the most. The
/// others deliver what they lack from it.
fn flush_of(rep: Node, accepts: &BTreeMap<Node, Option<OldRing>>) -> Vec<(RingId, Log)> {
    let mut furthest: BTreeMap<RingId, &OldRing> = BTreeMap::new();
    if sansio::mutant::active("MIN-4/remove") {
        return Vec::new();
    }
    for (node, old) in accepts {
        let Some(old) = old else { continue };
        if sansio::mutant::active("MIN-4/weaken") && *node != rep {
            continue;
        }
        let best = furthest.entry(old.ring).or_insert(old);
        if old.delivered > best.delivered {
            *best = old;
        }
    }
    furthest.into_iter().map(|(ring, old)| (ring, old.log.clone())).collect()
}
