//! What the CIB says of nodes: those of the configuration, and remote ones.

use sansio::Now;

use super::{Peer, PeerEvent, PeerKey, Peers, State, note_state};

/// A node of the CIB's configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfiguredNode {
    /// Its id.
    pub uuid: String,
    /// Its name.
    pub name: String,
}

/// A remote or guest node of the CIB.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoteNode {
    /// Its name, which is its id, too.
    pub name: String,
    /// What its status says; none where it stands in the configuration alone.
    pub state: Option<State>,
}

/// Where a node is known from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Known {
    /// The ring or Pacemaker Remote.
    Peer(PeerKey),
    /// The CIB alone.
    Configured(ConfiguredNode),
}

impl Peers {
    /// The entry of a remote node, made if there is none; its state is not known
    /// then. An entry of the ring that was made for its name alone goes.
    pub fn remote(&mut self, name: &str) -> PeerKey {
        let index = name.to_ascii_lowercase();
        if let Some((key, _)) = self.remotes.get(&index) {
            return *key;
        }
        let mistaken = self.find(0, Some(name));
        if mistaken.is_some_and(|key| self.entries[&key].uuid.is_none()) {
            self.forget(0, Some(name));
        }
        let name = Some(name.to_string());
        let peer = Peer { uuid: name.clone(), name, remote: true, ..Peer::default() };
        let key = self.new_key();
        self.remotes.insert(index, (key, peer.clone()));
        self.events.push_back(PeerEvent::Named { key, peer });
        key
    }

    /// All remote nodes, by name.
    pub fn remotes(&self) -> impl Iterator<Item = (PeerKey, &Peer)> {
        self.remotes.values().map(|(key, peer)| (*key, peer))
    }

    /// The remote node with this name, in any case.
    pub fn remote_named(&self, name: &str) -> Option<&Peer> {
        self.remotes.get(&name.to_ascii_lowercase()).map(|(_, peer)| peer)
    }

    /// Records which cluster node hosts the connection to a known remote node.
    pub fn set_remote_host(&mut self, now: Now, name: &str, host: Option<&str>) {
        if let Some((_, peer)) = self.remotes.get_mut(&name.to_ascii_lowercase())
            && peer.host.as_deref() != host
        {
            (peer.host, peer.host_since) = (host.map(str::to_owned), Some(now.mono));
        }
    }

    /// Like [`Peers::set_remotes`], but without events. A CIB may be older than
    /// the latest announcement, so what it says is no news.
    pub fn adopt_remotes(&mut self, now: Now, nodes: &[RemoteNode]) {
        let earlier = self.events.len();
        self.set_remotes(now, nodes);
        self.events.truncate(earlier);
    }

    /// Forgets a remote node.
    pub fn forget_remote(&mut self, name: &str) {
        if let Some((_, peer)) = self.remotes.remove(&name.to_ascii_lowercase()) {
            self.events.push_back(PeerEvent::Removed { peer });
        }
    }

    /// Forgets a node wherever it is known and not active, as at a node's removal.
    pub fn purge(&mut self, node: u32, name: Option<&str>) {
        if let Some(name) = name {
            self.forget_remote(name);
        }
        if node > 0 || name.is_some() {
            self.forget(node, name);
        }
    }

    /// A remote node's state; nothing for one that is not known.
    pub fn set_remote_state(&mut self, now: Now, name: &str, state: State) {
        let Some((key, peer)) = self.remotes.get_mut(&name.to_ascii_lowercase()) else { return };
        if let Some(last) = note_state(peer, now, state, 0) {
            let (key, peer) = (*key, peer.clone());
            self.tell_state(key, peer, last);
        }
    }

    /// The remote nodes of the CIB: those with a status first, then guests, then
    /// remote resources. What is not among them is forgotten; the first mention
    /// of a node counts.
    pub fn set_remotes(&mut self, now: Now, nodes: &[RemoteNode]) {
        let mut seen = std::collections::BTreeSet::new();
        for node in nodes {
            self.remote(&node.name);
            if seen.insert(node.name.to_ascii_lowercase())
                && let Some(state) = node.state
            {
                self.set_remote_state(now, &node.name, state);
            }
        }
        let gone = self.remotes.keys().filter(|name| !seen.contains(*name));
        for name in gone.cloned().collect::<Vec<_>>() {
            self.forget_remote(&name);
        }
    }

    /// The nodes of the CIB's configuration.
    pub fn set_configured(&mut self, nodes: &[ConfiguredNode]) {
        self.configured.clear();
        for node in nodes {
            let same = |other: &ConfiguredNode| {
                other.uuid.eq_ignore_ascii_case(&node.uuid)
                    && other.name.eq_ignore_ascii_case(&node.name)
            };
            if !self.configured.iter().any(same) {
                self.configured.push(node.clone());
            }
        }
    }

    /// A node by number (0: not known), name or both, wherever it is known;
    /// `remote` includes remote nodes.
    pub fn known(&mut self, node: u32, name: Option<&str>, remote: bool) -> Option<Known> {
        let by_name = name.and_then(|name| self.remotes.get(&name.to_ascii_lowercase()));
        if let Some((key, _)) = by_name.filter(|_| remote) {
            return Some(Known::Peer(*key));
        }
        if let Some(key) = self.find(node, name) {
            return Some(Known::Peer(key));
        }
        self.configured_node(node, name).cloned().map(Known::Configured)
    }

    /// Number and name must not contradict each other; where several nodes share
    /// one of them, the number decides.
    fn configured_node(&self, node: u32, name: Option<&str>) -> Option<&ConfiguredNode> {
        let uuid = (node > 0).then(|| node.to_string());
        let named =
            |n: &&ConfiguredNode| name.is_some_and(|name| n.name.eq_ignore_ascii_case(name));
        let numbered = |n: &&ConfiguredNode| uuid.as_deref() == Some(n.uuid.as_str());
        let by_name = self.configured.iter().find(named);
        let by_uuid = self.configured.iter().find(numbered);
        match (by_uuid, by_name) {
            (None, found) => found.filter(|_| uuid.is_none()),
            (found, None) => found.filter(|_| name.is_none()),
            (Some(found), Some(_)) if named(&found) => Some(found),
            (Some(_), Some(found)) if numbered(&found) => Some(found),
            (Some(_), Some(_)) => None,
        }
    }

    /// The name for a node's id in the CIB.
    pub fn name_of(&mut self, uuid: &str) -> Option<String> {
        if self.remotes.contains_key(&uuid.to_ascii_lowercase()) {
            return Some(uuid.to_string());
        }
        let is =
            |peer: &Peer| peer.uuid.as_deref().is_some_and(|own| own.eq_ignore_ascii_case(uuid));
        let own = self.entries.values().find(|peer| is(peer));
        if let Some(name) = own.and_then(|peer| peer.name.clone()) {
            return Some(name);
        }
        let node = uuid.parse().ok().filter(|node| *node > 0)?;
        self.find(node, None).and_then(|key| self.entries[&key].name.clone())
    }

    pub(super) fn remote_by_key(&self, key: PeerKey) -> Option<&Peer> {
        self.remotes.values().find(|(other, _)| *other == key).map(|(_, peer)| peer)
    }
}
