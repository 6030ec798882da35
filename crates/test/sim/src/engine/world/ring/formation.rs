//! Which daemons form an ideal ring, and when.
//!
//! The times follow totem. An interruption shorter than `token` changes nothing, and a longer one
//! causes a new ring. A silent peer is dropped after `token` plus `consensus`. Joins, merges and
//! announced departures need no timeout.

use std::collections::{BTreeMap, BTreeSet};

use sansio::cluster::ring::{Configuration, ConfigurationKind};
use sansio::observe::{Node, RingId};

use super::MS;
use crate::engine::ideal::RingEvent;
use crate::engine::local::Pid;
use crate::engine::world::{World, WorldEvent};

/// The minimum and maximum time that daemons need to agree on a membership.
const AGREEMENT_NS: (u64, u64) = (2 * MS, 100 * MS);

impl World {
    /// Adapts the ideal ring to any change of its daemons or of the network.
    pub(in crate::engine::world) fn review_ring(&mut self) {
        let topology = self.network.topology_version();
        while self.ring.needs_review || self.ring.reviewed_topology != topology {
            (self.ring.needs_review, self.ring.reviewed_topology) = (false, topology);
            let nodes = &self.nodes;
            self.ring
                .members
                .retain(|pid, _| nodes[&pid.node].slots[pid.slot].life == Some(pid.life));
            self.form_rings();
        }
    }

    fn form_rings(&mut self) {
        let mut running = Vec::new();
        for pid in self.ring.members.keys().copied().collect::<Vec<_>>() {
            // A daemon starts in a ring of its own, as it does with totem.
            if self.ring.member(pid).ring.is_none() {
                self.install_ring(&[pid].into());
            }
            match self.slot(pid).and_then(|slot| slot.paused_at) {
                Some(since) => _ = self.ring.member(pid).stalled_since.get_or_insert(since),
                None => running.push(pid),
            }
        }
        let planned = std::mem::take(&mut self.ring.forming);
        for group in self.connected_groups(&running) {
            let timeout_at = self.track_unreachable(&group);
            if self.track_stalls(&group) {
                continue;
            }
            let due = planned.get(&group).copied().unwrap_or_else(|| {
                let due = timeout_at + self.rng.network.range(AGREEMENT_NS.0, AGREEMENT_NS.1);
                self.schedule(due - self.now, WorldEvent::RingReview);
                due
            });
            if due <= self.now {
                self.install_ring(&group);
            } else {
                self.ring.forming.insert(group, due);
            }
        }
    }

    /// Splits the daemons into groups whose members all reach each other. The members of a ring
    /// are grouped first, so that a partial cut does not move a node back and forth.
    fn connected_groups(&self, running: &[Pid]) -> Vec<BTreeSet<Pid>> {
        let mut rings: BTreeMap<_, Vec<BTreeSet<Pid>>> = BTreeMap::new();
        for pid in running {
            rings.entry(self.ring.members[pid].ring).or_default().push([*pid].into());
        }
        self.merge_connected(rings.into_values().flat_map(|ring| self.merge_connected(ring)))
    }

    fn merge_connected(
        &self,
        parts: impl IntoIterator<Item = BTreeSet<Pid>>,
    ) -> Vec<BTreeSet<Pid>> {
        let mut groups: Vec<BTreeSet<Pid>> = Vec::new();
        for part in parts {
            let fits =
                |a: &Pid| part.iter().all(|b| self.can_reach(*a, *b) && self.can_reach(*b, *a));
            match groups.iter_mut().find(|group| group.iter().all(fits)) {
                Some(group) => group.extend(part),
                None => groups.push(part),
            }
        }
        groups
    }

    /// Records which peers the group misses, and returns the time at which the last one times out.
    fn track_unreachable(&mut self, group: &BTreeSet<Pid>) -> u64 {
        let (now, present) = (self.now, nodes_of(group));
        let mut timeout_at = now;
        for pid in group {
            let member = self.ring.member(*pid);
            let timeout_ns = member.settings.token_ns + member.settings.consensus_ns;
            for peer in member.peers.difference(&member.departed) {
                if present.contains(&peer.node) {
                    member.unreachable_since.remove(peer);
                } else {
                    let since = *member.unreachable_since.entry(*peer).or_insert(now);
                    timeout_at = timeout_at.max(since + timeout_ns);
                }
            }
        }
        timeout_at
    }

    /// Stalls or resumes each daemon of the group. Returns whether the group is one intact ring.
    fn track_stalls(&mut self, group: &BTreeSet<Pid>) -> bool {
        let now = self.now;
        let mut is_settled = true;
        for pid in group {
            let members = &self.ring.members;
            let is_intact = members[pid].peers.is_subset(group)
                && members[pid].peers.iter().map(|peer| &members[peer]).all(|peer| {
                    let is_brief = |since| now - since < peer.settings.token_ns;
                    peer.ring == members[pid].ring && peer.stalled_since.is_none_or(is_brief)
                });
            let member = self.ring.member(*pid);
            is_settled &= is_intact && member.peers == *group;
            if !is_intact {
                member.stalled_since.get_or_insert(now);
            } else if member.stalled_since.take().is_some() {
                self.schedule_turn(*pid);
            }
        }
        is_settled
    }

    fn install_ring(&mut self, group: &BTreeSet<Pid>) {
        let members = nodes_of(group);
        let rep = *members.first().expect("a group has a member");
        self.ring.last_seq += 4;
        let ring = RingId { rep, seq: self.ring.last_seq };
        let origins: BTreeMap<Pid, Option<RingId>> =
            group.iter().map(|pid| (*pid, self.ring.members[pid].ring)).collect();
        for (pid, origin) in &origins {
            let together = nodes_of(group.iter().filter(|peer| origins[peer] == *origin));
            let member = self.ring.member(*pid);
            let regular = Configuration {
                kind: ConfigurationKind::Regular,
                ring,
                members: members.clone(),
                left: BTreeSet::new(),
                joined: if origin.is_some() { &members - &together } else { members.clone() },
            };
            let transitional = Configuration {
                kind: ConfigurationKind::Transitional,
                ring: origin.unwrap_or(RingId { rep, seq: 0 }),
                left: &nodes_of(&member.peers) - &together,
                members: if origin.is_some() { together } else { BTreeSet::new() },
                joined: BTreeSet::new(),
            };
            (member.ring, member.peers, member.stalled_since) = (Some(ring), group.clone(), None);
            member.departed.clear();
            member.unreachable_since.clear();
            for configuration in [transitional, regular] {
                self.send_ring_event(rep, *pid, RingEvent::Configuration(Box::new(configuration)));
            }
        }
        // The groups depend on the current rings.
        self.ring.needs_review = true;
    }
}

fn nodes_of<'a>(daemons: impl IntoIterator<Item = &'a Pid>) -> BTreeSet<Node> {
    daemons.into_iter().map(|pid| pid.node).collect()
}
