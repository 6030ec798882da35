//! The parts of the peer cache that come from the CIB: configured nodes and Pacemaker Remote nodes.

use sansio::Now;

use super::{MembershipState, Peer, PeerCache, PeerEvent, PeerKey, apply_state};

/// A cluster node in the CIB's `nodes` section.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfiguredNode {
    /// Its ID in the CIB.
    pub uuid: String,
    pub name: String,
}

/// A remote or guest node in the CIB.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoteNode {
    /// The node name, which is also its ID in the CIB.
    pub name: String,
    /// The state in the status section, or `None` if the node appears only in the configuration.
    pub state: Option<MembershipState>,
}

/// The result of a search through the whole cache.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KnownNode {
    /// A cluster node or Pacemaker Remote node that has a cache entry.
    Peer(PeerKey),
    /// A node that appears only in the CIB's configuration.
    Configured(ConfiguredNode),
}

impl PeerCache {
    /// Returns the entry of a remote node, creating it with an unknown state if necessary. A
    /// cluster node entry that has this name but no ID was created by mistake, and is removed.
    pub fn get_or_insert_remote(&mut self, name: &str) -> PeerKey {
        let index = name.to_ascii_lowercase();
        if let Some((key, _)) = self.remotes.get(&index) {
            return *key;
        }
        let cluster_entry = self.find(0, Some(name));
        if cluster_entry.is_some_and(|key| self.entries[&key].uuid.is_none()) {
            self.remove_inactive(0, Some(name));
        }
        let name = Some(name.to_string());
        let peer = Peer { uuid: name.clone(), name, remote: true, ..Peer::default() };
        let key = self.new_key();
        self.remotes.insert(index, (key, peer.clone()));
        self.events.push_back(PeerEvent::Named { key, peer });
        key
    }

    /// All remote nodes, ordered by name.
    pub fn remotes(&self) -> impl Iterator<Item = (PeerKey, &Peer)> {
        self.remotes.values().map(|(key, peer)| (*key, peer))
    }

    /// Looks up a remote node, ignoring case.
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

    /// Applies `update` without events, for states that are learned second-hand. The CIB or a join
    /// result may be older than the latest change, so its contents must not be reported as changes.
    pub fn silently(&mut self, update: impl FnOnce(&mut Self)) {
        let event_count = self.events.len();
        update(self);
        self.events.truncate(event_count);
    }

    pub fn remove_remote(&mut self, name: &str) {
        if let Some((_, peer)) = self.remotes.remove(&name.to_ascii_lowercase()) {
            self.events.push_back(PeerEvent::Removed { peer });
        }
    }

    /// Removes a node from the remote and cluster caches, as when it is removed from the cluster.
    /// An active cluster node is kept.
    pub fn purge(&mut self, node: u32, name: Option<&str>) {
        if let Some(name) = name {
            self.remove_remote(name);
        }
        if node > 0 || name.is_some() {
            self.remove_inactive(node, name);
        }
    }

    /// Updates the state of a remote node. An unknown node is ignored.
    pub fn set_remote_state(&mut self, now: Now, name: &str, state: MembershipState) {
        let Some((key, peer)) = self.remotes.get_mut(&name.to_ascii_lowercase()) else { return };
        if let Some(previous) = apply_state(peer, now, state, 0) {
            let (key, peer) = (*key, peer.clone());
            self.report_state_change(key, peer, previous);
        }
    }

    /// Replaces the remote nodes with those of the CIB. If a node is listed twice, its first state
    /// counts, so `nodes` must list status entries first, then guests, then remote resources.
    pub fn set_remotes(&mut self, now: Now, nodes: &[RemoteNode]) {
        let mut listed_names = std::collections::BTreeSet::new();
        for node in nodes {
            self.get_or_insert_remote(&node.name);
            if listed_names.insert(node.name.to_ascii_lowercase())
                && let Some(state) = node.state
            {
                self.set_remote_state(now, &node.name, state);
            }
        }
        let unlisted = self.remotes.keys().filter(|name| !listed_names.contains(*name));
        for name in unlisted.cloned().collect::<Vec<_>>() {
            self.remove_remote(&name);
        }
    }

    /// Replaces the list of configured cluster nodes, dropping duplicates.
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

    /// Searches for a node by ID (0 if unknown), name or both. It tries the remote nodes if
    /// `include_remote` is set, then the cluster nodes, and then the CIB's configuration.
    pub fn find_known(
        &mut self,
        node: u32,
        name: Option<&str>,
        include_remote: bool,
    ) -> Option<KnownNode> {
        let by_name = name.and_then(|name| self.remotes.get(&name.to_ascii_lowercase()));
        if let Some((key, _)) = by_name.filter(|_| include_remote) {
            return Some(KnownNode::Peer(*key));
        }
        if let Some(key) = self.find(node, name) {
            return Some(KnownNode::Peer(key));
        }
        self.configured_node(node, name).cloned().map(KnownNode::Configured)
    }

    /// Finds a node in the CIB's configuration. If both an ID and a name are given, the result must
    /// match both. Where several nodes share one of them, the first node with that ID is preferred.
    fn configured_node(&self, node: u32, name: Option<&str>) -> Option<&ConfiguredNode> {
        let uuid = (node > 0).then(|| node.to_string());
        let has_name =
            |n: &&ConfiguredNode| name.is_some_and(|name| n.name.eq_ignore_ascii_case(name));
        let has_id = |n: &&ConfiguredNode| uuid.as_deref() == Some(n.uuid.as_str());
        let by_name = self.configured.iter().find(has_name);
        let by_uuid = self.configured.iter().find(has_id);
        match (by_uuid, by_name) {
            (None, found) => found.filter(|_| uuid.is_none()),
            (found, None) => found.filter(|_| name.is_none()),
            (Some(found), Some(_)) if has_name(&found) => Some(found),
            (Some(_), Some(found)) if has_id(&found) => Some(found),
            (Some(_), Some(_)) => None,
        }
    }

    /// Translates a node's ID in the CIB into its name.
    pub fn name_for_uuid(&mut self, uuid: &str) -> Option<String> {
        if self.remotes.contains_key(&uuid.to_ascii_lowercase()) {
            return Some(uuid.to_string());
        }
        let has_uuid = |peer: &Peer| {
            peer.uuid.as_deref().is_some_and(|peer_uuid| peer_uuid.eq_ignore_ascii_case(uuid))
        };
        let entry = self.entries.values().find(|peer| has_uuid(peer));
        if let Some(name) = entry.and_then(|peer| peer.name.clone()) {
            return Some(name);
        }
        let node = uuid.parse().ok().filter(|node| *node > 0)?;
        self.find(node, None).and_then(|key| self.entries[&key].name.clone())
    }

    pub(super) fn remote_by_key(&self, key: PeerKey) -> Option<&Peer> {
        self.remotes.values().find(|(other, _)| *other == key).map(|(_, peer)| peer)
    }
}
