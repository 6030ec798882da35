//! What the fencer knows about nodes: which of them run a fencer, and their IDs and attributes.

use std::collections::{BTreeMap, BTreeSet};

/// The CIB's `nodes` section.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CibNodes {
    /// Node names by node ID.
    pub names: BTreeMap<u32, String>,
    /// The names and values of each node's permanent attributes, by node name.
    pub attributes: BTreeMap<String, Vec<(String, String)>>,
}

/// The peers that have joined and left in one membership change.
pub(super) struct PeerChange {
    pub(super) joined: Vec<String>,
    pub(super) lost: Vec<String>,
}

/// Combines the nodes of the cluster layer and of the CIB. Names are compared ignoring case.
#[derive(Debug)]
pub(super) struct NodeDirectory {
    /// The nodes whose fencer is in the CPG group, including this one.
    peers: BTreeSet<String>,
    /// Node names by ID from the cluster layer, which knows them even without a CIB.
    cluster_names: BTreeMap<u32, String>,
    cib: CibNodes,
}

impl NodeDirectory {
    pub(super) fn new(local_name: String) -> Self {
        Self {
            peers: BTreeSet::from([local_name]),
            cluster_names: BTreeMap::new(),
            cib: CibNodes::default(),
        }
    }

    /// Replaces the peers, and returns which have joined and left. Returns `None` if they are
    /// unchanged.
    pub(super) fn set_peers(&mut self, peers: BTreeSet<String>) -> Option<PeerChange> {
        if self.peers == peers {
            return None;
        }
        let joined = peers.difference(&self.peers).cloned().collect();
        let lost = self.peers.difference(&peers).cloned().collect();
        self.peers = peers;
        Some(PeerChange { joined, lost })
    }

    pub(super) fn set_cluster_names(&mut self, names: BTreeMap<u32, String>) {
        self.cluster_names = names;
    }

    pub(super) fn set_cib_nodes(&mut self, nodes: CibNodes) {
        self.cib = nodes;
    }

    pub(super) fn peers(&self) -> &BTreeSet<String> {
        &self.peers
    }

    /// Whether a node's fencer is in the CPG group.
    pub(super) fn is_peer(&self, name: &str) -> bool {
        self.peers.iter().any(|peer| peer.eq_ignore_ascii_case(name))
    }

    /// A node's name in the CIB, or else in the cluster layer.
    pub(super) fn name_of(&self, id: u32) -> Option<&String> {
        self.cib.names.get(&id).or(self.cluster_names.get(&id))
    }

    /// A node's names in the cluster layer and in the CIB. Either may be missing.
    pub(super) fn all_names_of(&self, id: u32) -> impl Iterator<Item = &String> {
        self.cluster_names.get(&id).into_iter().chain(self.cib.names.get(&id))
    }

    /// A node's ID in the cluster layer, or else in the CIB.
    pub(super) fn id_of(&self, node: &str) -> Option<u32> {
        let mut nodes = self.cluster_names.iter().chain(&self.cib.names);
        nodes.find(|(_, name)| name.eq_ignore_ascii_case(node)).map(|(id, _)| *id)
    }

    pub(super) fn attributes(&self) -> &BTreeMap<String, Vec<(String, String)>> {
        &self.cib.attributes
    }
}
