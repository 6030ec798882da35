//! Announces the states of remote nodes: to the peer cache, the other controllers and the CIB.

use std::time::Duration;

use cib_status::NodeState;
use ha_xml::{Document, NodeRef};
use messaging::cluster::{MembershipState, RemoteNode};
use pcmk_types::boolean::is_true;
use sansio::edge::Level;
use sansio::{Mono, mutant};

use super::stream::Greeting;
use crate::fsm::Fsm;
use crate::links::attrd::AttrdLink;
use crate::links::cib::{CibLink, CibRequest};
use crate::message::{CrmMessage, Header};
use crate::nodes::Nodes;
use crate::nodes::status::{erase_entries, is_cluster_node, remote_state};
use crate::options::Options;
use crate::runtime::Runtime;
use crate::xml::{add, element, set, set_root};

const UPTIME_RESOLUTION: Duration = Duration::from_secs(1);

pub(crate) struct RemoteStatus<'a> {
    pub(crate) rt: &'a mut Runtime,
    pub(crate) fsm: &'a Fsm,
    pub(crate) options: &'a Options,
    pub(crate) nodes: &'a mut Nodes,
    pub(crate) cib: &'a mut CibLink,
    pub(crate) attrd: &'a mut AttrdLink,
}

impl RemoteStatus<'_> {
    /// [REM-4] The connection has started. The node may have rebooted or run resources of its
    /// own, so its history is erased and it is probed. An earlier fencing no longer counts.
    /// `is_respawned` is set if this controller has started later than its executor.
    pub(super) fn node_up(
        &mut self,
        name: &str,
        address: &str,
        greeting: &Greeting,
        is_respawned: bool,
    ) {
        self.rt.log(Level::Info, format!("Announcing Pacemaker Remote node {name}"));
        if !self.has_outlived_host(name, greeting, is_respawned) {
            self.delete_attributes(name);
        }
        // Deleting a nonexistent attribute makes the attribute manager learn the node's kind. This
        // must follow the purge, which removes the node there.
        self.attrd.set_on(self.rt, name, true, "probe_complete", None);
        if !mutant::active("REM-4/remove") {
            self.force_probes(name);
        }
        if let Some(start_state) = &greeting.start_state {
            self.apply_start_state(name, start_state);
        }
        let mut state = self.announce(name, MembershipState::Member);
        if !mutant::active("REM-4/weaken") {
            set_root(&mut state, "node_fenced", "0");
        }
        // [REM-28] A guest that was restarted is connected without a check of its port.
        set_root(&mut state, NodeState::SHUT_DOWN, "0");
        set_root(&mut state, NodeState::ADDRESS, address);
        self.write(name, &state);
    }

    /// [REM-20] The connection has migrated to this node. The old host may not live to report that
    /// the node has rebooted or lost its monitors meanwhile, so the new host checks too.
    /// Returns whether the history was erased.
    pub(super) fn node_moved(&mut self, name: &str, greeting: &Greeting) -> bool {
        let since = self.nodes.cache().remote_named(name).and_then(|peer| peer.host_since);
        let has_restarted = since
            .zip(greeting.uptime)
            .is_some_and(|(since, uptime)| self.has_started_after(since, uptime));
        let is_outdated = has_restarted
            || greeting.has_dropped_monitors
            || self.host_lost_at(name).is_some_and(|lost| Some(lost) >= since);
        if is_outdated {
            self.force_probes(name);
        }
        self.announce(name, MembershipState::Member);
        is_outdated
    }

    /// [REM-6] The connection has stopped. That stops no resource, so the history stays.
    pub(super) fn node_down(&mut self, name: &str, has_shut_down: bool) {
        self.delete_attributes(name);
        if mutant::active("REM-6/remove") {
            self.delete_history(name);
        }
        let mut state = self.announce(name, MembershipState::Lost);
        if mutant::active("REM-6/weaken") {
            set_root(&mut state, "node_fenced", "1");
        }
        if has_shut_down {
            set_root(&mut state, NodeState::SHUT_DOWN, "1");
        }
        self.write(name, &state);
    }

    /// The resource that contains a guest node has stopped, and with it all that ran there.
    pub(crate) fn guest_fenced(&mut self, name: &str) {
        if is_valid_name(self.nodes, name) {
            self.delete_history(name);
            self.node_down(name, false);
        }
    }

    pub(super) fn set_maintenance(&mut self, name: &str, is_on: bool) {
        let mut state = remote_state(self.rt, self.fsm, name, None);
        set_root(&mut state, "node_in_maintenance", if is_on { "1" } else { "0" });
        self.write(name, &state);
    }

    /// Whether only the node's previous host has failed, so that its attributes are still valid.
    fn has_outlived_host(&self, name: &str, greeting: &Greeting, is_respawned: bool) -> bool {
        let uptime = greeting.uptime.filter(|uptime| !uptime.is_zero());
        // The DC names this node as the host if the previous controller here had the connection.
        let peer = self.nodes.cache().remote_named(name);
        let host = peer.and_then(|peer| peer.host.as_deref());
        let was_predecessor = is_respawned && host.is_some_and(|host| self.nodes.is_local(host));
        let lost = self.rt.started().filter(|_| was_predecessor).or(self.host_lost_at(name));
        // The node can reboot before the loss of its host is noticed.
        let connected = peer.and_then(|peer| peer.host_since);
        lost.zip(uptime).is_some_and(|(lost, uptime)| {
            !self.has_started_after(lost.min(connected.unwrap_or(lost)), uptime)
        })
    }

    /// Whether a remote executor with this uptime has started after a time.
    fn has_started_after(&self, time: Mono, uptime: Duration) -> bool {
        time + uptime + UPTIME_RESOLUTION < self.rt.now().mono
    }

    /// When the controller of the node's last known host last went offline.
    fn host_lost_at(&self, name: &str) -> Option<Mono> {
        let host = self.nodes.cache().remote_named(name)?.host.as_deref()?;
        self.nodes.peer_named(host)?.when_offline
    }

    /// Notifies all controllers, and returns the `<node_state>` for the CIB.
    fn announce(&mut self, name: &str, state: MembershipState) -> Document {
        let is_up = state == MembershipState::Member;
        let host = is_up.then(|| self.nodes.local_name().to_owned());
        self.nodes.set_remote(self.rt.now(), name, state, host.as_deref());
        let message =
            CrmMessage::request(self.rt, self.fsm, Header::to_controllers("remote_state"))
                .with("id", name)
                .with("in_ccm", &is_up.to_string())
                .with_optional("connection_host", host.as_deref());
        self.nodes.broadcast(self.rt, &message);
        remote_state(self.rt, self.fsm, name, Some(state))
    }

    fn write(&mut self, name: &str, state: &Document) {
        let description = format!("Status update for remote node {name}");
        self.cib.update(self.rt, CibRequest::modify("status", state), description);
    }

    fn delete_attributes(&mut self, name: &str) {
        self.attrd.purge(self.rt, name);
        let xpath = format!("/cib/status/node_state[@id='{name}']/transient_attributes");
        let description = format!("Deletion of transient attributes of {name}");
        self.cib.update(self.rt, CibRequest::delete_all(&xpath), description);
    }

    pub(super) fn force_probes(&mut self, name: &str) {
        erase_entries(self.rt, self.cib, name);
    }

    fn delete_history(&mut self, name: &str) {
        let xpath = format!("/cib/status/node_state[@id='{name}']/lrm");
        let description = format!("Deletion of resource history of {name}");
        self.cib.update(self.rt, CibRequest::delete_all(&xpath), description);
    }

    /// Sets `standby` before the result of the start lets the scheduler use the node.
    fn apply_start_state(&mut self, name: &str, start_state: &str) {
        let standby = match start_state.to_ascii_lowercase().as_str() {
            "standby" => "true",
            "online" => "false",
            "default" | "" => return,
            _ => {
                let text = format!("Unrecognized start state '{start_state:.64}' of node {name}");
                return self.rt.log(Level::Warning, text);
            }
        };
        let text = format!(
            "Forcing node {name} to join in {start_state} state per configured environment"
        );
        self.rt.log(Level::Notice, text);
        let description = format!("Update of the start state of {name}");
        // A pair with another ID could take precedence.
        let xpath = format!(
            "//nodes/node[@id='{name}']/instance_attributes[not(rule)]/nvpair[@name='standby']"
        );
        self.cib.update(self.rt, CibRequest::delete_all(&xpath), description.clone());
        let (set_id, pair_id) = (format!("nodes-{name}"), format!("nodes-{name}-standby"));
        let mut node = element("node", &[("id", name), ("uname", name), ("type", "remote")]);
        let root = node.root().id();
        let set = add(&mut node, root, "instance_attributes", &[("id", &set_id)]);
        add(&mut node, set, "nvpair", &[("id", &pair_id), ("name", "standby"), ("value", standby)]);
        self.cib.update(self.rt, CibRequest::modify("nodes", &node), description);
    }
}

/// Whether a remote node may have this name. It appears in XPath expressions, and must not hit
/// the state or the attributes of a cluster node.
pub(super) fn is_valid_name(nodes: &Nodes, name: &str) -> bool {
    let is_member =
        nodes.peer_named(name).is_some_and(|peer| peer.state == Some(MembershipState::Member));
    !is_member && !nodes.is_local(name) && !name.contains('\'') && name.parse::<u32>().is_err()
}

/// Handles `remote_state`. Returns the node's name if it is now connected to another host.
pub(super) fn on_announcement<'m>(
    rt: &Runtime,
    nodes: &mut Nodes,
    message: NodeRef<'m>,
) -> Option<&'m str> {
    let name = message.xml_id()?;
    // This controller has applied its own message already, and perhaps a later change.
    if message.attr("src").is_some_and(|sender| nodes.is_local(sender)) {
        return None;
    }
    let is_up = message.attr("in_ccm").is_some_and(is_true);
    let state = if is_up { MembershipState::Member } else { MembershipState::Lost };
    nodes.set_remote(rt.now(), name, state, message.attr("connection_host"));
    is_up.then_some(name)
}

/// The remote nodes that a CIB knows: by their states, as guests, and by their connections.
pub(crate) fn remote_nodes_in(cib: NodeRef<'_>) -> Vec<RemoteNode> {
    let section = |name| cib.child("configuration").and_then(|all| all.child(name)).into_iter();
    let states = cib.child("status").into_iter().flat_map(NodeRef::elements);
    let states = states.filter(|state| state.attr("remote_node").is_some_and(is_true));
    let with_state = states.filter_map(|state| {
        let is_lost = |since| matches!(since, "false" | "0");
        let presence =
            |since| if is_lost(since) { MembershipState::Lost } else { MembershipState::Member };
        Some((state.xml_id()?, state.attr("in_ccm").map(presence)))
    });
    let resources = section("resources").flat_map(NodeRef::descendants);
    let configured = resources.filter(|node| node.is_element()).filter_map(|node| {
        let is = |name, value| node.attr(name) == Some(value);
        if node.is("primitive") && is("type", "remote") && is("provider", "pacemaker") {
            return node.xml_id();
        }
        let is_meta = node.parent().is_some_and(|set| set.is("meta_attributes"));
        node.attr("value").filter(|_| is("name", "remote-node") && is_meta)
    });
    let members = section("nodes").flat_map(NodeRef::elements).filter(|n| is_cluster_node(*n));
    let members: Vec<&str> = members.filter_map(|node| node.attr("uname")).collect();
    let all = with_state.chain(configured.map(|name| (name, None)));
    all.filter(|(name, _)| !members.iter().any(|member| member.eq_ignore_ascii_case(name)))
        // A numeric name would be mistaken for the ID of a cluster node.
        .filter(|(name, _)| name.parse::<u32>().is_err())
        .map(|(name, state)| RemoteNode { name: name.to_owned(), state })
        .collect()
}

/// The `<nodes>` of a join result, from which a node learns the states of the remote nodes.
pub(crate) fn join_list(nodes: &Nodes) -> Option<Document> {
    let mut remotes = nodes.cache().remotes().peekable();
    remotes.peek()?;
    let mut list = element("nodes", &[]);
    let root = list.root().id();
    for (_, peer) in remotes {
        let entry = add(&mut list, root, "node", &[("id", peer.name.as_deref()?)]);
        let state = peer.state.map(MembershipState::name);
        for (name, value) in [("node_state", state), ("connection_host", peer.host.as_deref())] {
            value.into_iter().for_each(|value| set(&mut list, entry, name, value));
        }
    }
    Some(list)
}
