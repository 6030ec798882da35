//! What a daemon knows of the other nodes.
//!
//! Entries come from the membership daemon's node list, from its views and
//! group changes, from messages, and from the CIB. Each may know a node by its
//! number, by its name, or by both, and they may contradict each other; the
//! rules for that are in `find`. Entries have keys of their own, as neither
//! number nor name is unique while an administrator renames or renumbers nodes.
//!
//! Every change that an owner may care for becomes a [`PeerEvent`], with the
//! entry as it was then: it may be gone when the event is handled.

mod cib;
mod find;
mod group;

use std::collections::{BTreeMap, VecDeque};

use sansio::cluster::Node;
use sansio::edge::Level;
use sansio::{Mono, Now, Wall};

pub use cib::{ConfiguredNode, Known, RemoteNode};
pub use find::name_from_nodelist;
pub use group::{Leaving, Member, Reason};

/// An entry, for as long as it lives; never used again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PeerKey(u64);

/// Whether a node is in the membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// It is.
    Member,
    /// It was.
    Lost,
}

impl State {
    /// The word in logs and messages.
    pub fn name(self) -> &'static str {
        match self {
            Self::Member => "member",
            Self::Lost => "lost",
        }
    }
}

/// Which of a node's processes are known to run, by the reference's bits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Processes(pub u32);

impl Processes {
    /// The daemon's counterpart is in its process group.
    pub const CPG: Self = Self(0x0400_0000);
    /// The executor.
    pub const EXECD: Self = Self(0x10);
    /// The CIB manager.
    pub const BASED: Self = Self(0x100);
    /// The controller.
    pub const CONTROLD: Self = Self(0x200);
    /// The attribute manager.
    pub const ATTRD: Self = Self(0x1000);
    /// The scheduler.
    pub const SCHEDULERD: Self = Self(0x1_0000);
    /// The fencer.
    pub const FENCED: Self = Self(0x10_0000);

    /// Whether all of `other` are among them.
    pub fn has(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }

    /// These and `other`.
    #[must_use]
    pub fn with(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// These without `other`.
    #[must_use]
    pub fn without(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }

    fn text(self) -> &'static str {
        let known = [
            (Self::CPG, "corosync-cpg"),
            (Self::EXECD, "pacemaker-execd"),
            (Self::BASED, "pacemaker-based"),
            (Self::CONTROLD, "pacemaker-controld"),
            (Self::ATTRD, "pacemaker-attrd"),
            (Self::SCHEDULERD, "pacemaker-schedulerd"),
            (Self::FENCED, "pacemaker-fenced"),
        ];
        known.iter().find(|(bits, _)| *bits == self).map_or("unknown", |(_, name)| name)
    }
}

/// A node, as far as it is known.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Peer {
    /// Its number, once it is known; never of a remote node.
    pub node: Option<Node>,
    /// Its name, once it is known.
    pub name: Option<String>,
    /// Its id in the CIB: the number in decimal, the name of a remote node.
    pub uuid: Option<String>,
    /// Whether it is in the membership, if that was ever said.
    pub state: Option<State>,
    /// Its processes.
    pub processes: Processes,
    /// Sequence number of the last ring in which quorum saw it.
    pub last_seen: u64,
    /// When it became a member.
    pub when_member: Option<Wall>,
    /// When its process joined the group.
    pub when_online: Option<Wall>,
    /// When its process last left the group.
    pub when_offline: Option<Mono>,
    /// The cluster node that hosts the connection to a remote node.
    pub host: Option<String>,
    /// When `host` last changed.
    pub host_since: Option<Mono>,
    /// It runs Pacemaker Remote instead of being in the ring.
    pub remote: bool,
    /// Since when it is in the group while quorum calls it lost.
    contradicted_since: Option<Mono>,
}

impl Peer {
    /// In the membership, and its process in the group.
    pub fn is_active(&self) -> bool {
        !self.remote && self.state == Some(State::Member) && self.processes.has(Processes::CPG)
    }

    fn is_named(&self, name: &str) -> bool {
        self.name.as_deref().is_some_and(|own| own.eq_ignore_ascii_case(name))
    }

    fn number(&self) -> u32 {
        self.node.map_or(0, |node| node.0)
    }

    /// For logs.
    fn label(&self) -> &str {
        self.name.as_deref().unwrap_or("(unknown)")
    }
}

/// What has changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PeerEvent {
    /// A name is known, or another one.
    Named {
        /// The entry.
        key: PeerKey,
        /// As it is now.
        peer: Peer,
    },
    /// Membership has changed.
    State {
        /// The entry.
        key: PeerKey,
        /// As it is now.
        peer: Peer,
        /// What it was.
        last: Option<State>,
    },
    /// Processes have started or ended.
    Processes {
        /// The entry.
        key: PeerKey,
        /// As it is now.
        peer: Peer,
        /// What they were.
        last: Processes,
    },
    /// An entry is gone.
    Removed {
        /// What it was.
        peer: Peer,
    },
    /// Something for the log.
    Log {
        /// How important it is.
        level: Level,
        /// What.
        text: String,
    },
}

/// All nodes that a daemon knows of.
#[derive(Clone, Debug)]
pub struct Peers {
    entries: BTreeMap<PeerKey, Peer>,
    /// Under their names in lower case.
    remotes: BTreeMap<String, (PeerKey, Peer)>,
    configured: Vec<ConfiguredNode>,
    /// Names by the membership daemon's node list.
    nodelist: BTreeMap<u32, Option<String>>,
    next_key: u64,
    reaping: bool,
    events: VecDeque<PeerEvent>,
}

impl Peers {
    /// Nobody is known. With `reaping` a node that is lost is forgotten, and
    /// being in the group makes a node a member; the controller alone works
    /// without.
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

    /// What has changed, in order.
    pub fn poll_event(&mut self) -> Option<PeerEvent> {
        self.events.pop_front()
    }

    /// The entry under a key.
    pub fn peer(&self, key: PeerKey) -> Option<&Peer> {
        self.entries.get(&key).or_else(|| self.remote_by_key(key))
    }

    /// All nodes of the ring, in the order in which they became known.
    pub fn iter(&self) -> impl Iterator<Item = (PeerKey, &Peer)> {
        self.entries.iter().map(|(key, peer)| (*key, peer))
    }

    /// How many nodes are active.
    pub fn active(&self) -> usize {
        self.entries.values().filter(|peer| peer.is_active()).count()
    }

    /// Takes the node list of the membership daemon over: numbers and names.
    ///
    /// # Errors
    /// Two nodes share a name: the daemon must end (exit 100), as it could fence
    /// the wrong one. The list is taken over up to there.
    pub fn set_nodelist(&mut self, list: &[(Node, Option<String>)]) -> Result<(), String> {
        self.nodelist = list.iter().map(|(node, name)| (node.0, name.clone())).collect();
        for (node, name) in list {
            if let Some(name) = name
                && let Some(other) = self.other_of_name(*node, name)
            {
                return Err(format!("Nodes {} and {} share the same name '{name}'", other, node.0));
            }
            // A node keeps its name until it sends under the new one.
            let is_named = self.iter().any(|(_, it)| it.node == Some(*node) && it.name.is_some());
            self.get(node.0, name.as_deref().filter(|_| !is_named));
        }
        Ok(())
    }

    /// The name that the node list gives to a number.
    pub fn listed_name(&self, node: Node) -> Option<&str> {
        self.nodelist.get(&node.0).and_then(Option::as_deref)
    }

    fn other_of_name(&self, node: Node, name: &str) -> Option<u32> {
        let mut others = self.entries.values().filter(|peer| peer.is_named(name));
        others.find_map(|peer| peer.node.filter(|other| *other != node)).map(|other| other.0)
    }

    /// Processes of a node have started or ended. `None` if the entry is gone now.
    pub fn set_processes(
        &mut self,
        now: Now,
        key: PeerKey,
        which: Processes,
        running: bool,
    ) -> Option<PeerKey> {
        let peer = self.entries.get_mut(&key)?;
        let last = peer.processes;
        peer.processes = if running { last.with(which) } else { last.without(which) };
        if peer.processes == last {
            return Some(key);
        }
        let cpg = peer.processes.has(Processes::CPG);
        peer.when_online = cpg.then_some(now.wall);
        if last.has(Processes::CPG) && !cpg {
            peer.when_offline = Some(now.mono);
        }
        let word = if running { "online" } else { "offline" };
        let (label, number) = (peer.label().to_string(), peer.number());
        let snapshot = peer.clone();
        self.log(Level::Info, format!("Node {label}[{number}]: {} is now {word}", which.text()));
        self.events.push_back(PeerEvent::Processes { key, peer: snapshot, last });
        if !self.reaping {
            return Some(key);
        }
        let state = if cpg { State::Member } else { State::Lost };
        self.set_state(now, key, state, 0)
    }

    /// A node is a member, seen in the ring `membership` (0: not by quorum), or
    /// is one no more. `None` if the entry is gone now.
    pub fn set_state(
        &mut self,
        now: Now,
        key: PeerKey,
        state: State,
        membership: u64,
    ) -> Option<PeerKey> {
        let peer = self.entries.get_mut(&key)?;
        let (node, name) = (peer.number(), peer.name.clone());
        let changed = note_state(peer, now, state, membership);
        if let Some(last) = changed {
            self.tell_state(key, self.entries[&key].clone(), last);
            if self.reaping && state != State::Member {
                self.forget(node, name.as_deref());
            }
        }
        self.entries.contains_key(&key).then_some(key)
    }

    fn tell_state(&mut self, key: PeerKey, peer: Peer, last: Option<State>) {
        let state = peer.state.map_or("unknown", State::name);
        let was = last.map_or("unknown", State::name);
        let text = format!(
            "Node {} state is now {state} | nodeid={} previous={was}",
            peer.label(),
            peer.number(),
        );
        self.log(Level::Notice, text);
        self.events.push_back(PeerEvent::State { key, peer, last });
    }

    /// Removes the entries of a node that are not active: those with its number,
    /// or, when that is 0, those with its name. Returns how many.
    pub fn forget(&mut self, node: u32, name: Option<&str>) -> usize {
        let matches = |peer: &Peer| match (node, name) {
            (0, Some(name)) => peer.is_named(name),
            (0, None) => peer.name.is_none(),
            _ => peer.number() == node,
        };
        let gone = self.entries.extract_if(.., |_, peer| matches(peer) && !peer.is_active());
        let gone: Vec<Peer> = gone.map(|(_, peer)| peer).collect();
        let count = gone.len();
        for peer in gone {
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

/// The state before, if it has changed.
fn note_state(peer: &mut Peer, now: Now, state: State, membership: u64) -> Option<Option<State>> {
    if state == State::Member {
        peer.contradicted_since = None;
        if membership > 0 {
            peer.last_seen = membership;
        }
    }
    if peer.state == Some(state) {
        return None;
    }
    peer.when_member = (state == State::Member).then_some(now.wall);
    Some(peer.state.replace(state))
}

#[cfg(test)]
mod tests;
#[cfg(all(test, debug_assertions))]
pub(crate) use tests::RULES;
