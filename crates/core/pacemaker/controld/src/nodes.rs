//! The cluster's nodes: membership and quorum from Corosync, and messages to their controllers.

mod roster;
pub(crate) mod status;

use std::collections::BTreeMap;

use ha_xml::NodeRef;
use messaging::cluster::{DaemonType, Destination, KnownNode, MembershipState, Peer, PeerCache};
use messaging::cpg::{Cluster, Routed};
use sansio::cluster::Node;
use sansio::edge::Input;
use sansio::{Mono, NoJob, Now};

pub(crate) use self::roster::{Expected, JoinPhase, Roster};
use crate::message::CrmMessage;
use crate::runtime::Runtime;

/// The node that this controller runs on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LocalNode {
    pub(crate) id: u32,
    pub(crate) name: String,
}

pub(crate) struct Nodes {
    cluster: Cluster,
    /// Known once the controller has joined the CPG group.
    local: Option<LocalNode>,
    roster: Roster,
    /// When each remote node last became a member, by name in lower case.
    connected_at: BTreeMap<String, Mono>,
    /// The spare IDs in the CIB, by name in lower case.
    spare_ids: BTreeMap<String, String>,
    /// The sequence number of the current ring, or 0 before the first.
    membership_id: u64,
    is_quorate: bool,
    has_been_quorate: bool,
    has_kept_quorum: bool,
    /// Until when further nodes are expected, after the partition has gained quorum.
    awaits_nodes_until: Mono,
    /// Whether the partition had quorum when this controller started. Only nodes that were never
    /// seen are then awaited, because a node that has left has failed.
    awaits_only_unseen: bool,
    /// Unit tests have no Corosync, and read the messages to peers from here.
    #[cfg(test)]
    pub(crate) sent: Vec<(Destination, String)>,
}

impl Nodes {
    pub(crate) fn new(config: messaging::cpg::Config) -> Self {
        Self {
            cluster: Cluster::new(config),
            local: None,
            roster: Roster::default(),
            connected_at: BTreeMap::new(),
            spare_ids: BTreeMap::new(),
            membership_id: 0,
            is_quorate: false,
            has_been_quorate: false,
            has_kept_quorum: false,
            awaits_nodes_until: Mono(0),
            awaits_only_unseen: false,
            #[cfg(test)]
            sent: Vec::new(),
        }
    }

    /// Connects to Corosync.
    pub(crate) fn connect(&mut self) {
        self.cluster.start();
    }

    /// Leaves the CPG group. `is_idle` is set if no resource can be active on this node.
    pub(crate) fn leave(&mut self, now: Now, is_idle: bool) {
        if is_idle { self.cluster.leave_idle(now) } else { self.cluster.leave(now) }
    }

    /// Consumes an input that concerns a connection to Corosync, and returns any other.
    pub(crate) fn take(&mut self, now: Now, input: Input<NoJob>) -> Option<Input<NoJob>> {
        self.cluster.handle_input(now, input)
    }

    pub(crate) fn poll(&mut self) -> Option<Routed<NoJob>> {
        self.cluster.poll_output().map(messaging::cpg::Output::route)
    }

    pub(crate) fn deadline(&self) -> Option<Mono> {
        self.cluster.poll_timeout()
    }

    /// Returns the name of the timer that fired.
    pub(crate) fn handle_timeout(&mut self, now: Now) -> Option<&'static str> {
        self.cluster.handle_timeout(now);
        self.cluster.last_timer()
    }

    pub(crate) fn cluster_name(&self) -> Option<&str> {
        self.cluster.cluster_name()
    }

    pub(crate) fn local(&self) -> Option<&LocalNode> {
        self.local.as_ref()
    }

    pub(crate) fn set_local(&mut self, node: LocalNode) {
        self.local = Some(node);
    }

    /// The local node's name, which is empty until the controller has joined the CPG group.
    pub(crate) fn local_name(&self) -> &str {
        self.local.as_ref().map_or("", |local| &local.name)
    }

    pub(crate) fn is_local(&self, name: &str) -> bool {
        self.local_name().eq_ignore_ascii_case(name)
    }

    pub(crate) fn membership_id(&self) -> u64 {
        self.membership_id
    }

    pub(crate) fn set_membership_id(&mut self, id: u64) {
        self.membership_id = id;
    }

    pub(crate) fn is_quorate(&self) -> bool {
        self.is_quorate
    }

    /// Whether the partition has had quorum since this controller started.
    pub(crate) fn has_been_quorate(&self) -> bool {
        self.has_been_quorate
    }

    pub(crate) fn set_quorate(&mut self, is_quorate: bool) {
        self.is_quorate = is_quorate;
        self.has_been_quorate |= is_quorate;
        self.has_kept_quorum &= is_quorate;
    }

    /// Makes the scheduler wait for missing nodes until this time, after quorum was gained.
    pub(crate) fn await_missing_nodes(&mut self, until: Mono) {
        self.awaits_nodes_until = until;
        self.awaits_only_unseen = self.membership_id == 0;
    }

    /// [CTRL-36] [CTRL-71] Until when the scheduler waits for nodes that it would otherwise fence.
    pub(crate) fn node_wait_deadline(&self, now: Mono) -> Option<Mono> {
        let is_missing = |peer: &Peer| {
            let is_down = |node: Node| self.roster.get(node.0).expected == Some(Expected::Down);
            let is_lost = |node: Node| self.awaits_only_unseen && self.has_seen(node.0);
            peer.state != Some(MembershipState::Member)
                && !peer.node.is_some_and(|it| is_down(it) || is_lost(it))
        };
        let is_expected =
            self.is_quorate && now < self.awaits_nodes_until && self.iter().any(is_missing);
        self.roster.respawn_deadline(now).max(is_expected.then_some(self.awaits_nodes_until))
    }

    /// Whether this node has had quorum ever since its last join.
    pub(crate) fn has_kept_quorum(&self) -> bool {
        self.has_kept_quorum
    }

    pub(crate) fn note_join(&mut self) {
        self.has_kept_quorum = self.is_quorate;
    }

    pub(crate) fn roster(&self) -> &Roster {
        &self.roster
    }

    pub(crate) fn roster_mut(&mut self) -> &mut Roster {
        &mut self.roster
    }

    /// The peer cache.
    pub(crate) fn cache(&self) -> &PeerCache {
        self.cluster.peers()
    }

    /// Changes the peer cache. The resulting events come from [`Nodes::poll`].
    pub(crate) fn with_cache<T>(&mut self, change: impl FnOnce(&mut PeerCache) -> T) -> T {
        self.cluster.with_peers(change)
    }

    /// A copy of all cluster nodes in the cache.
    pub(crate) fn peers(&self) -> Vec<Peer> {
        self.iter().cloned().collect()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Peer> {
        self.cache().iter().map(|(_, peer)| peer)
    }

    pub(crate) fn peer(&self, node: u32) -> Option<&Peer> {
        self.iter().find(|peer| peer.node == Some(Node(node)))
    }

    pub(crate) fn peer_named(&self, name: &str) -> Option<&Peer> {
        self.iter().find(|peer| peer.name.as_deref().is_some_and(|n| n.eq_ignore_ascii_case(name)))
    }

    pub(crate) fn name_of(&self, node: u32) -> Option<String> {
        self.peer(node)?.name.clone()
    }

    pub(crate) fn id_of(&self, name: &str) -> Option<u32> {
        self.peer_named(name)?.node.map(|node| node.0)
    }

    /// Like [`Nodes::id_of`], but also finds a node that only the CIB still lists.
    pub(crate) fn configured_id_of(&mut self, name: &str) -> Option<u32> {
        if let Some(id) = self.spare_id_of(name) {
            return id.parse().ok();
        }
        match self.with_cache(|peers| peers.find_known(0, Some(name), false))? {
            KnownNode::Peer(_) => self.id_of(name),
            KnownNode::Configured(node) => node.uuid.parse().ok(),
        }
    }

    /// [REM-34] The spare ID under which the CIB has the history of a node that is not active.
    pub(crate) fn spare_id_of(&self, name: &str) -> Option<String> {
        let found = self.spare_ids.get(&name.to_ascii_lowercase());
        found.filter(|_| !self.is_active_named(name)).cloned()
    }

    /// Reads the spare IDs from the CIB's `<nodes>`.
    pub(crate) fn read_spare_ids(&mut self, list: NodeRef<'_>) {
        let entries = list.elements().filter_map(|it| Some((it.attr("uname")?, it.xml_id()?)));
        let spare = entries.filter(|(_, id)| cib_status::is_spare_id(id));
        self.spare_ids = spare.map(|(name, id)| (name.to_ascii_lowercase(), id.into())).collect();
    }

    /// A node's name as the CIB spells it. Clients may use any case, but XPath compares exactly.
    pub(crate) fn canonical_name(&mut self, name: &str) -> String {
        let spelling = match self.with_cache(|peers| peers.find_known(0, Some(name), true)) {
            Some(KnownNode::Peer(key)) => self.cache().peer(key).and_then(|peer| peer.name.clone()),
            Some(KnownNode::Configured(node)) => Some(node.name),
            None => None,
        };
        spelling.unwrap_or_else(|| name.to_owned())
    }

    /// Whether a remote or guest node has this name, which is also its ID.
    pub(crate) fn is_remote(&self, name: &str) -> bool {
        self.cache().remote_named(name).is_some()
    }

    /// [LRM-2] Whether the history that the node with this ID sends at a join has its pending
    /// actions. Every release with a probe queue lists them.
    pub(crate) fn lists_pending_actions(&self, id: &str) -> bool {
        id.parse().is_ok_and(|node| self.roster().get(node).queues_probes)
    }

    /// Records the state of a remote node, and which node hosts its connection.
    pub(crate) fn set_remote(
        &mut self,
        now: Now,
        name: &str,
        state: MembershipState,
        host: Option<&str>,
    ) {
        self.update_remote(now, name, state, host, false);
    }

    /// Takes a remote node's state from a join result. The first state that a controller learns
    /// that way is no change, and the node may even have been lost since.
    pub(crate) fn adopt_remote(
        &mut self,
        now: Now,
        name: &str,
        state: MembershipState,
        host: Option<&str>,
    ) {
        self.update_remote(now, name, state, host, true);
    }

    fn update_remote(
        &mut self,
        now: Now,
        name: &str,
        state: MembershipState,
        host: Option<&str>,
        is_adopted: bool,
    ) {
        let previous = self.cache().remote_named(name).and_then(|it| it.state);
        if state == MembershipState::Member && previous != Some(state) {
            self.connected_at.insert(name.to_ascii_lowercase(), now.mono);
        }
        self.with_cache(|peers| {
            peers.get_or_insert_remote(name);
            peers.set_remote_host(now, name, host);
            let set_state = |peers: &mut PeerCache| peers.set_remote_state(now, name, state);
            if is_adopted && previous.is_none() {
                peers.silently(set_state);
            } else {
                set_state(peers);
            }
        });
    }

    pub(crate) fn remote_connected_at(&self, name: &str) -> Option<Mono> {
        self.connected_at.get(&name.to_ascii_lowercase()).copied()
    }

    /// Whether the node is a member and its controller is in the group.
    pub(crate) fn is_active(&self, node: u32) -> bool {
        self.peer(node).is_some_and(Peer::is_active)
    }

    pub(crate) fn is_active_named(&self, name: &str) -> bool {
        self.id_of(name).is_some_and(|node| self.is_active(node))
    }

    /// Whether this controller has ever seen the node in a membership.
    pub(crate) fn has_seen(&self, node: u32) -> bool {
        self.peer(node).is_some_and(|peer| peer.state.is_some())
    }

    /// The ID and name of the node that sent a message.
    pub(crate) fn sender<'a>(&self, message: NodeRef<'a>) -> Option<(u32, &'a str)> {
        let name = message.attr("src")?;
        Some((self.id_of(name)?, name))
    }

    /// Sends a message to all controllers, including this one.
    pub(crate) fn broadcast(&mut self, rt: &mut Runtime, message: &CrmMessage) {
        self.send_text(rt, None, DaemonType::CRMD, &message.text());
    }

    /// Sends a message to one controller. Returns whether it was queued.
    pub(crate) fn send(&mut self, rt: &mut Runtime, node: &str, message: &CrmMessage) -> bool {
        self.send_text(rt, Some(node), DaemonType::CRMD, &message.text())
    }

    /// Sends a text to a subsystem on one node or on all. Returns whether it was queued.
    pub(crate) fn send_text(
        &mut self,
        rt: &mut Runtime,
        node: Option<&str>,
        kind: DaemonType,
        text: &str,
    ) -> bool {
        let destination = node.map_or(Destination::All, |name| Destination::Node {
            node: self.id_of(name).unwrap_or(0),
            name: Some(name.to_owned()),
        });
        self.transmit(rt, destination, kind, text)
    }

    #[cfg(not(test))]
    fn transmit(
        &mut self,
        rt: &mut Runtime,
        to: Destination,
        kind: DaemonType,
        text: &str,
    ) -> bool {
        let sent = self.cluster.send(rt.now(), to, kind, text.as_bytes());
        if let Err(error) = &sent {
            let text = format!("Could not send a message to the cluster: {error}");
            rt.log(error.level(), text);
        }
        sent.is_ok()
    }

    #[cfg(test)]
    fn transmit(&mut self, _: &mut Runtime, to: Destination, _: DaemonType, text: &str) -> bool {
        self.sent.push((to, text.to_owned()));
        true
    }
}
