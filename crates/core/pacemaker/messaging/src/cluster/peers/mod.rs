//! The peer cache: the ID, name and state of each node that a daemon knows.
//!
//! Entries come from Corosync's node list, quorum notifications, CPG membership changes, messages
//! and the CIB. Each source may identify a node by ID, by name or by both, and the sources may
//! contradict each other. The `find` module resolves that. Entries have their own keys, because
//! neither ID nor name is unique while an administrator renames or renumbers nodes.
//!
//! Every change is queued as a [`PeerEvent`]. An event carries a copy of the entry, which may have
//! been removed by the time the event is handled.

mod cib;
mod find;
mod group;

use std::collections::{BTreeMap, VecDeque};

use sansio::cluster::Node;
use sansio::edge::Level;
use sansio::{Mono, Now, Wall};

pub use cib::{ConfiguredNode, KnownNode, RemoteNode};
pub use find::name_from_nodelist;
pub use group::{ChangeReason, GroupMember, MemberChange};

/// Identifies an entry of the cache. Keys are never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PeerKey(u64);

/// Whether a node is a cluster member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MembershipState {
    Member,
    Lost,
}

impl MembershipState {
    /// The name used in logs and messages.
    pub fn name(self) -> &'static str {
        match self {
            Self::Member => "member",
            Self::Lost => "lost",
        }
    }
}

/// The daemons that are known to run on a node, with upstream's `crm_proc_flag` values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Processes(pub u32);

bitflags::bitflags! {
    impl Processes: u32 {
        /// The peer of the local daemon is in the process group.
        const CPG = 0x0400_0000;
        const EXECD = 0x10;
        const BASED = 0x100;
        const CONTROLD = 0x200;
        const ATTRD = 0x1000;
        const SCHEDULERD = 0x1_0000;
        const FENCED = 0x10_0000;
        const _ = !0;
    }
}

impl Processes {
    /// The name of a single flag, for log messages.
    fn name(self) -> &'static str {
        let names = [
            (Self::CPG, "corosync-cpg"),
            (Self::EXECD, "pacemaker-execd"),
            (Self::BASED, "pacemaker-based"),
            (Self::CONTROLD, "pacemaker-controld"),
            (Self::ATTRD, "pacemaker-attrd"),
            (Self::SCHEDULERD, "pacemaker-schedulerd"),
            (Self::FENCED, "pacemaker-fenced"),
        ];
        names.iter().find(|(bits, _)| *bits == self).map_or("unknown", |(_, name)| name)
    }
}

/// A cluster node or Pacemaker Remote node. Each optional field is `None` until it is known.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Peer {
    /// The Corosync node ID. A remote node has none.
    pub node: Option<Node>,
    pub name: Option<String>,
    /// The ID in the CIB: the Corosync node ID in decimal, or the name of a remote node.
    pub uuid: Option<String>,
    pub state: Option<MembershipState>,
    pub processes: Processes,
    /// The sequence number of the latest ring, if quorum has reported the node as a member of it.
    pub last_seen: u64,
    /// When it became a member.
    pub when_member: Option<Wall>,
    /// When its daemon joined the process group.
    pub when_online: Option<Wall>,
    /// When its daemon last left the process group.
    pub when_offline: Option<Mono>,
    /// The cluster node that hosts the connection to a remote node.
    pub host: Option<String>,
    /// When `host` last changed.
    pub host_since: Option<Mono>,
    /// Whether it is a Pacemaker Remote node.
    pub remote: bool,
    /// Since when it has been in the process group although quorum reports it as lost.
    lost_in_group_since: Option<Mono>,
}

impl Peer {
    /// Whether the node is a cluster member and its daemon is in the process group.
    pub fn is_active(&self) -> bool {
        !self.remote
            && self.state == Some(MembershipState::Member)
            && self.processes.contains(Processes::CPG)
    }

    fn is_named(&self, name: &str) -> bool {
        self.name.as_deref().is_some_and(|own| own.eq_ignore_ascii_case(name))
    }

    /// The Corosync node ID, or 0 if it is unknown.
    fn number(&self) -> u32 {
        self.node.map_or(0, |node| node.0)
    }

    /// The name for log messages.
    fn label(&self) -> &str {
        self.name.as_deref().unwrap_or("(unknown)")
    }
}

/// A change of the cache. `peer` is a copy of the entry after the change, and `last` is the
/// previous value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PeerEvent {
    /// The node's name was learned or has changed.
    Named {
        key: PeerKey,
        peer: Peer,
    },
    /// The node's membership state has changed.
    State {
        key: PeerKey,
        peer: Peer,
        /// The previous state.
        last: Option<MembershipState>,
    },
    /// Daemons on the node have come online or gone offline.
    Processes {
        key: PeerKey,
        peer: Peer,
        /// The daemons that were online before the change.
        last: Processes,
    },
    /// The entry was removed.
    Removed {
        peer: Peer,
    },
    Log {
        level: Level,
        text: String,
    },
}

/// Why Corosync's node list cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NodelistError {
    #[error("Nodes {first} and {second} share the same name '{name}'")]
    DuplicateName { first: u32, second: u32, name: String },
}

/// All nodes that a daemon knows.
#[derive(Clone, Debug)]
pub struct PeerCache {
    /// The cluster nodes.
    entries: BTreeMap<PeerKey, Peer>,
    /// The Pacemaker Remote nodes, by lowercase name.
    remotes: BTreeMap<String, (PeerKey, Peer)>,
    configured: Vec<ConfiguredNode>,
    /// Corosync's node list: names by node ID.
    nodelist: BTreeMap<u32, Option<String>>,
    next_key: u64,
    reaping: bool,
    events: VecDeque<PeerEvent>,
}

impl PeerCache {
    /// Creates an empty cache. With `reaping`, a node in the process group is a member, and a lost
    /// node is removed. All daemons except the controller use that [MSG-9].
    pub fn new(reaping: bool) -> Self {
        Self {
            entries: BTreeMap::new(),
            remotes: BTreeMap::new(),
            configured: Vec::new(),
            nodelist: BTreeMap::new(),
            next_key: 1,
            reaping,
            events: VecDeque::new(),
        }
    }

    /// Takes the oldest queued event.
    pub fn poll_event(&mut self) -> Option<PeerEvent> {
        self.events.pop_front()
    }

    pub fn peer(&self, key: PeerKey) -> Option<&Peer> {
        self.entries.get(&key).or_else(|| self.remote_by_key(key))
    }

    /// All cluster nodes, in the order in which their entries were created.
    pub fn iter(&self) -> impl Iterator<Item = (PeerKey, &Peer)> {
        self.entries.iter().map(|(key, peer)| (*key, peer))
    }

    /// The number of active nodes.
    pub fn active_count(&self) -> usize {
        self.entries.values().filter(|peer| peer.is_active()).count()
    }

    /// Adds the IDs and names of Corosync's node list to the cache.
    ///
    /// # Errors
    /// Two nodes of the list share a name. A daemon that is starting must exit with status 100,
    /// because it could fence the wrong node [MSG-7]. The nodes before the duplicate have been added.
    pub fn load_nodelist(&mut self, list: &[(Node, Option<String>)]) -> Result<(), NodelistError> {
        self.nodelist = list.iter().map(|(node, name)| (node.0, name.clone())).collect();
        let mut listed = BTreeMap::new();
        for (node, name) in list {
            if let Some(name) = name {
                let first = *listed.entry(name.to_ascii_lowercase()).or_insert(node.0);
                if first != node.0 {
                    let name = name.clone();
                    return Err(NodelistError::DuplicateName { first, second: node.0, name });
                }
                // [MSG-8] The name has had another ID. Its entry is replaced when the node joins.
                if self.has_other_id(*node, name) {
                    continue;
                }
            }
            // Keep a cached name even if the node list has another. It is replaced only when the
            // node sends a message under the new name.
            let is_named =
                self.iter().any(|(_, peer)| peer.node == Some(*node) && peer.name.is_some());
            self.get_or_insert(node.0, name.as_deref().filter(|_| !is_named));
        }
        Ok(())
    }

    /// The name that the node list gives to a node ID.
    pub fn listed_name(&self, node: Node) -> Option<&str> {
        self.nodelist.get(&node.0).and_then(Option::as_deref)
    }

    /// Whether Corosync has a node list that lacks this ID.
    pub fn is_unlisted(&self, node: Node) -> bool {
        !self.nodelist.is_empty() && !self.nodelist.contains_key(&node.0)
    }

    fn has_other_id(&self, node: Node, name: &str) -> bool {
        let mut others = self.entries.values().filter(|peer| peer.is_named(name));
        others.any(|peer| peer.node.is_some_and(|other| other != node))
    }

    /// Marks daemons on a node as online or offline. Returns `None` if the entry no longer exists.
    pub fn set_processes(
        &mut self,
        now: Now,
        key: PeerKey,
        processes: Processes,
        running: bool,
    ) -> Option<PeerKey> {
        let peer = self.entries.get_mut(&key)?;
        let last = peer.processes;
        peer.processes = if running { last | processes } else { last - processes };
        if peer.processes == last {
            return Some(key);
        }
        let cpg = peer.processes.contains(Processes::CPG);
        peer.when_online = cpg.then_some(now.wall);
        if last.contains(Processes::CPG) && !cpg {
            peer.when_offline = Some(now.mono);
        }
        let status = if running { "online" } else { "offline" };
        let (label, number) = (peer.label().to_string(), peer.number());
        let snapshot = peer.clone();
        self.log(
            Level::Info,
            format!("Node {label}[{number}]: {} is now {status}", processes.name()),
        );
        self.events.push_back(PeerEvent::Processes { key, peer: snapshot, last });
        if !self.reaping {
            return Some(key);
        }
        let state = if cpg { MembershipState::Member } else { MembershipState::Lost };
        self.set_state(now, key, state, 0)
    }

    /// Sets a node's membership state. `ring_seq` identifies the ring for which quorum reported it,
    /// and is 0 for other sources. Returns `None` if the entry no longer exists.
    pub fn set_state(
        &mut self,
        now: Now,
        key: PeerKey,
        state: MembershipState,
        ring_seq: u64,
    ) -> Option<PeerKey> {
        let peer = self.entries.get_mut(&key)?;
        let (node, name) = (peer.number(), peer.name.clone());
        let changed = apply_state(peer, now, state, ring_seq);
        if let Some(last) = changed {
            self.report_state_change(key, self.entries[&key].clone(), last);
            if self.reaping && state != MembershipState::Member {
                self.remove_inactive(node, name.as_deref());
            }
        }
        self.entries.contains_key(&key).then_some(key)
    }

    /// Dates a member's membership from `now`. Returns false if the node is not a member.
    pub fn renew_membership(&mut self, now: Now, node: u32) -> bool {
        let peer = self.entries.values_mut().find(|peer| peer.number() == node);
        let Some(since) = peer.and_then(|peer| peer.when_member.as_mut()) else { return false };
        *since = now.wall;
        true
    }

    fn report_state_change(&mut self, key: PeerKey, peer: Peer, last: Option<MembershipState>) {
        let state = peer.state.map_or("unknown", MembershipState::name);
        let previous = last.map_or("unknown", MembershipState::name);
        let text = format!(
            "Node {} state is now {state} | nodeid={} previous={previous}",
            peer.label(),
            peer.number(),
        );
        self.log(Level::Notice, text);
        self.events.push_back(PeerEvent::State { key, peer, last });
    }

    /// Removes the inactive entries that have this node ID or, if that is 0, this name. Returns the
    /// number of removed entries.
    pub fn remove_inactive(&mut self, node: u32, name: Option<&str>) -> usize {
        let matches = |peer: &Peer| match (node, name) {
            (0, Some(name)) => peer.is_named(name),
            (0, None) => peer.name.is_none(),
            _ => peer.number() == node,
        };
        let removed = self.entries.extract_if(.., |_, peer| matches(peer) && !peer.is_active());
        let removed: Vec<Peer> = removed.map(|(_, peer)| peer).collect();
        let count = removed.len();
        for peer in removed {
            let (label, number) = (peer.label(), peer.number());
            let text = format!("Removed node {label}[{number}] from the membership cache");
            self.log(Level::Notice, text);
            self.events.push_back(PeerEvent::Removed { peer });
        }
        count
    }

    fn add(&mut self, peer: Peer) -> PeerKey {
        let key = self.new_key();
        self.entries.insert(key, peer);
        key
    }

    fn new_key(&mut self) -> PeerKey {
        self.next_key += 1;
        PeerKey(self.next_key - 1)
    }

    fn log(&mut self, level: Level, text: String) {
        self.events.push_back(PeerEvent::Log { level, text });
    }
}

/// Updates a peer's membership state, and returns the previous one if it has changed.
fn apply_state(
    peer: &mut Peer,
    now: Now,
    state: MembershipState,
    ring_seq: u64,
) -> Option<Option<MembershipState>> {
    if state == MembershipState::Member {
        peer.lost_in_group_since = None;
        if ring_seq > 0 {
            peer.last_seen = ring_seq;
        }
    }
    if peer.state == Some(state) {
        return None;
    }
    peer.when_member = (state == MembershipState::Member).then_some(now.wall);
    Some(peer.state.replace(state))
}

#[cfg(test)]
mod tests;
#[cfg(all(test, debug_assertions))]
pub(crate) use tests::RULES;
