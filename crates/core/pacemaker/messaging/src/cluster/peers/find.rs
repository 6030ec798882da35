//! Resolves a node ID, a name or both to an entry of the peer cache [MSG-8].

use sansio::cluster::Node;
use sansio::edge::Level;

use super::{Peer, PeerCache, PeerEvent, PeerKey};

/// [MSG-7] A node's name according to Corosync's node list: `name`, or else `ring0_addr` unless
/// that is an IP address.
pub fn name_from_nodelist(name: Option<&str>, ring0_addr: Option<&str>) -> Option<String> {
    let address = || ring0_addr.filter(|address| !is_ip_address(address));
    name.or_else(address).filter(|name| !name.is_empty()).map(str::to_string)
}

/// Whether the text starts with four dot-separated numbers or contains a colon.
fn is_ip_address(text: &str) -> bool {
    let mut parts = text.trim_start().splitn(4, '.');
    let number = |part: &str| part.parse::<i32>().is_ok();
    let first_three = (0..3).all(|_| parts.next().is_some_and(number));
    let last = parts.next().and_then(|part| part.bytes().next());
    text.contains(':') || (first_three && last.is_some_and(|byte| byte.is_ascii_digit()))
}

impl PeerCache {
    /// Returns the entry of a cluster node by ID (0 if unknown), name or both, creating it if
    /// necessary. A missing name is taken from the node list.
    ///
    /// # Panics
    /// If neither an ID nor a name is given.
    pub fn get_or_insert(&mut self, node: u32, name: Option<&str>) -> PeerKey {
        let mut found = self.find(node, name);
        let unnamed = found.is_none_or(|key| self.entries[&key].name.is_none());
        let nodelist_name = match name {
            None if unnamed => self.listed_name(Node(node)).map(str::to_string),
            _ => None,
        };
        let name = name.or(nodelist_name.as_deref());
        if found.is_none() && nodelist_name.is_some() {
            found = self.find(node, name);
        }
        let key = found.unwrap_or_else(|| self.add(Peer::default()));
        self.fill_in(key, node, name);
        key
    }

    /// [MSG-8] The entry of a message's sender. A node accepts messages only under the name that
    /// it uses itself, so that name replaces an earlier one.
    pub fn sender(&mut self, node: u32, name: Option<&str>) -> PeerKey {
        let named_entry = self.key_where(|peer| peer.number() == node && peer.name.is_some());
        let is_new = |name: &&str| self.key_where(|peer| peer.is_named(name)).is_none();
        if let Some((key, name)) = named_entry.zip(name.filter(is_new)) {
            let text = format!("Node {node} was {} and is now {name}", self.entries[&key].label());
            self.log(Level::Notice, text);
            self.rename(key, name);
        }
        self.get_or_insert(node, name)
    }

    /// Fills in the ID and name if the entry lacks them.
    fn fill_in(&mut self, key: PeerKey, node: u32, name: Option<&str>) {
        let Some(peer) = self.entries.get_mut(&key) else { return };
        if node > 0 && peer.node.is_none() {
            peer.node = Some(Node(node));
        }
        peer.uuid = peer.uuid.take().or_else(|| peer.node.map(|node| node.0.to_string()));
        if let Some(name) = name.filter(|_| peer.name.is_none()) {
            let number = peer.number();
            if number > 0 {
                self.log(Level::Info, format!("Node {number} is now known as {name}"));
            }
            self.rename(key, name);
        }
    }

    fn rename(&mut self, key: PeerKey, name: &str) {
        if name.bytes().any(|byte| byte.is_ascii_uppercase()) {
            let text =
                format!("Node names with capitals are discouraged, consider changing '{name}'");
            self.log(Level::Warning, text);
        }
        let Some(peer) = self.entries.get_mut(&key) else { return };
        peer.name = Some(name.to_string());
        let peer = peer.clone();
        self.events.push_back(PeerEvent::Named { key, peer: peer.clone() });
        self.remove_stale_ids(key, &peer, name);
    }

    /// Removes the inactive entries that have this name but another ID. A node whose ID was changed
    /// leaves such an entry behind. This is done only if Corosync has a node list.
    fn remove_stale_ids(&mut self, key: PeerKey, peer: &Peer, name: &str) {
        let Some(node) = peer.node.filter(|_| !self.nodelist.is_empty()) else { return };
        let is_stale = |other: &Peer| {
            other.is_named(name) && other.node.is_some_and(|n| n != node) && !other.is_active()
        };
        let others = self.entries.iter().filter(|(other, peer)| **other != key && is_stale(peer));
        for other in others.map(|(other, _)| *other).collect::<Vec<_>>() {
            self.remove(other, &format!("its name now belongs to node {}", node.0));
        }
    }

    fn remove(&mut self, key: PeerKey, reason: &str) {
        let Some(peer) = self.entries.remove(&key) else { return };
        let (label, number) = (peer.label(), peer.number());
        self.log(Level::Warning, format!("Removing cached node {number}/{label}: {reason}"));
        self.events.push_back(PeerEvent::Removed { peer });
    }

    /// Looks up a cluster node by ID (0 if unknown), name or both. If they lead to different
    /// entries, the ID takes priority. Entries that turn out to be the same node are merged.
    ///
    /// # Panics
    /// If neither an ID nor a name is given.
    pub fn find(&mut self, node: u32, name: Option<&str>) -> Option<PeerKey> {
        assert!(node > 0 || name.is_some(), "a node is looked for without number and name");
        let by_name = name.and_then(|name| self.key_where(|peer| peer.is_named(name)));
        let by_node = (node > 0).then(|| self.key_where(|peer| peer.number() == node)).flatten();
        match (by_node, by_name) {
            (None, None) => None,
            (Some(key), Some(other)) if key == other => Some(key),
            (None, Some(key)) => self.match_by_name(key, node, name.unwrap_or_default()),
            (Some(key), None) => {
                self.check_name_conflict(key, node, name);
                Some(key)
            }
            (Some(key), Some(other)) => {
                self.resolve_two_matches(key, other, name.unwrap_or_default());
                Some(key)
            }
        }
    }

    fn key_where(&self, predicate: impl Fn(&Peer) -> bool) -> Option<PeerKey> {
        self.entries.iter().find(|(_, peer)| predicate(peer)).map(|(key, _)| *key)
    }

    /// Resolves a lookup in which only the name matched. Returns the entry, unless it has a
    /// different ID and so belongs to another node.
    fn match_by_name(&mut self, key: PeerKey, node: u32, name: &str) -> Option<PeerKey> {
        let other = self.entries[&key].number();
        if node == 0 || other == 0 {
            return Some(key);
        }
        let text = format!("Node {node} and {other} share the same name '{name}'");
        self.log(Level::Critical, text);
        None
    }

    /// Logs a conflict if the entry that only the ID matched has another name. The entry keeps its
    /// name.
    fn check_name_conflict(&mut self, key: PeerKey, node: u32, name: Option<&str>) {
        let (Some(name), Some(cached_name)) = (name, self.entries[&key].name.clone()) else {
            return;
        };
        let text = format!(
            "Node '{name}' and '{cached_name}' share the same cluster nodeid {node}: \
             assuming '{name}' is correct"
        );
        self.log(Level::Critical, text);
    }

    /// Resolves a lookup in which the ID and the name matched different entries. Removes the entry
    /// that the name matched if it is a duplicate.
    fn resolve_two_matches(&mut self, by_node: PeerKey, by_name: PeerKey, name: &str) {
        let (node, other) = (self.entries[&by_node].number(), self.entries[&by_name].number());
        match self.entries[&by_node].name.clone() {
            Some(cached_name) if cached_name.eq_ignore_ascii_case(name) => {
                let text =
                    format!("Node '{cached_name}' has changed its ID from {other} to {node}");
                self.log(Level::Notice, text);
                self.remove(by_name, "it duplicates another entry for the same node");
            }
            Some(cached_name) => {
                let text =
                    format!("Node '{cached_name}' and '{name}' share the cluster nodeid {node}");
                self.log(Level::Warning, text);
            }
            None if other > 0 => {
                let text = format!("Node {node} and {other} share the same name: '{name}'");
                self.log(Level::Warning, text);
            }
            None => self.remove(by_name, &format!("it duplicates the entry for node {node}")),
        }
    }
}
