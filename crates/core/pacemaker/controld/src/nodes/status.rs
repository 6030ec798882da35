//! Writes what the controller knows about nodes to the CIB.

use cib::{CallOptions, Operation};
use cib_status::is_spare_id;
use ha_xml::{Document, NodeRef};
use messaging::cluster::{MembershipState, Processes};
use sansio::edge::Level;
use sansio::{Wall, mutant};

use super::{Expected, JoinPhase, Nodes};
use crate::fsm::Fsm;
use crate::links::cib::{CibLink, CibReply, CibRequest, Purpose};
use crate::runtime::Runtime;
use crate::xml::{add, element, set_root};

/// The attributes of a `<node_state>` to write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Fields(u8);

impl Fields {
    pub(crate) const NONE: Self = Self(0);
    /// `in_ccm`
    pub(crate) const MEMBER: Self = Self(1);
    /// `crmd`
    pub(crate) const CONTROLLER: Self = Self(2);
    pub(crate) const JOIN: Self = Self(4);
    pub(crate) const EXPECTED: Self = Self(8);
    pub(crate) const ALL: Self = Self(15);

    fn has(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }
}

impl std::ops::BitOr for Fields {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

/// [CTRL-34] The `<node_state>` of a node, or `None` if the node was never seen.
pub(crate) fn node_state(nodes: &Nodes, fsm: &Fsm, node: u32, fields: Fields) -> Option<Document> {
    let peer = nodes.peer(node)?;
    let is_member = peer.state? == MembershipState::Member;
    let record = nodes.roster().get(node);
    let mut state = element("node_state", &[("id", &node.to_string())]);
    let mut set = |name: &str, value: &str| set_root(&mut state, name, value);
    if let Some(name) = &peer.name {
        set("uname", name);
    }
    let value = |has_time: bool, is_up: bool, since: Option<Wall>, [down, up]: [&str; 2]| {
        if !has_time {
            return if is_up { up } else { down }.to_owned();
        }
        let since_s = since.map_or(0, |time| time.0.div_euclid(1_000_000_000));
        if is_up { since_s.max(1) } else { 0 }.to_string()
    };
    let has_timestamps = fsm.dc_feature_set().has_node_state_timestamps();
    let is_online = peer.processes.contains(Processes::CPG);
    if fields.has(Fields::MEMBER) {
        // A node that has lost its controller gets the time 1, which keeps the scheduler from
        // treating it as newly joining.
        let since = peer.when_member.filter(|_| !record.lost_controller);
        // `node-pending-timeout` needs the time of a member that has had no controller yet.
        let is_pending = is_member && !is_online && since.is_some();
        let has_time =
            has_timestamps || is_pending && fsm.dc_feature_set().reads_node_state_timestamps();
        set("in_ccm", &value(has_time, is_member, since, ["false", "true"]));
    }
    if fields.has(Fields::CONTROLLER) {
        set("crmd", &value(has_timestamps, is_online, peer.when_online, ["offline", "online"]));
    }
    if fields.has(Fields::JOIN) {
        set("join", if record.join <= JoinPhase::None { "down" } else { "member" });
    }
    if let Some(expected) = record.expected.filter(|_| fields.has(Fields::EXPECTED)) {
        let is_released = expected == Expected::Leaving && mutant::active("CTRL-34/remove");
        set("expected", if is_released { Expected::Down } else { expected }.name());
    }
    set("crm-debug-origin", "controller");
    Some(state)
}

/// The `<node_state>` of a node that this controller has never seen.
pub(crate) fn unseen_state(
    fsm: &Fsm,
    id: &str,
    name: &str,
    expected: Option<Expected>,
) -> Document {
    let (in_ccm, crmd) = if fsm.feature_set().has_node_state_timestamps() {
        ("0", "0")
    } else {
        ("false", "offline")
    };
    let attributes =
        [("id", id), ("uname", name), ("in_ccm", in_ccm), ("crmd", crmd), ("join", "down")];
    let mut state = element("node_state", &attributes);
    if let Some(expected) = expected {
        set_root(&mut state, "expected", expected.name());
    }
    state
}

/// The `<node_state>` of a remote node, with `in_ccm` if `state` is given.
pub(crate) fn remote_state(
    rt: &Runtime,
    fsm: &Fsm,
    name: &str,
    state: Option<MembershipState>,
) -> Document {
    let attributes = [
        ("remote_node", "true"),
        ("id", name),
        ("uname", name),
        ("crm-debug-origin", "controller"),
    ];
    let mut element = element("node_state", &attributes);
    if let Some(is_up) = state.map(|state| state == MembershipState::Member) {
        let value = match (fsm.dc_feature_set().has_node_state_timestamps(), is_up) {
            (true, true) => rt.epoch_s().max(1).to_string(),
            (true, false) => "0".to_owned(),
            (false, _) => is_up.to_string(),
        };
        set_root(&mut element, "in_ccm", &value);
    }
    element
}

/// Writes the state of a node that is known to run nothing, and deletes its history and attributes.
pub(crate) fn write_down(rt: &mut Runtime, cib: &mut CibLink, name: &str, state: &Document) {
    cib.update(rt, CibRequest::modify("status", state), format!("Fencing update for {name}"));
    let xpath = format!("/cib/status/node_state[@uname='{name}']/*");
    let description = format!("Deletion of the node state of {name}");
    cib.update(rt, CibRequest::delete_all(&xpath), description);
}

/// Deletes the history entries of a remote node. The empty `<lrm_resource>` elements that remain
/// keep their shutdown locks, and show that the resources are not probed yet (REM-8).
pub(crate) fn erase_entries(rt: &mut Runtime, cib: &mut CibLink, name: &str) {
    let xpath = format!("/cib/status/node_state[@id='{name}']//lrm_resource/*");
    let description = format!("Deletion of resource history of {name}");
    cib.update(rt, CibRequest::delete_all(&xpath), description);
}

/// Adds all known nodes to the node list. The DC also writes `fields` of their states.
pub(crate) fn write_nodes(
    rt: &mut Runtime,
    cib: &mut CibLink,
    nodes: &Nodes,
    fsm: &Fsm,
    fields: Fields,
) {
    let (mut list, mut status) = (element("nodes", &[]), element("status", &[]));
    let (list_root, status_root) = (list.root().id(), status.root().id());
    for peer in nodes.iter() {
        let (Some(node), Some(name)) = (peer.node, &peer.name) else { continue };
        add(&mut list, list_root, "node", &[("id", &node.0.to_string()), ("uname", name)]);
        if let Some(state) = node_state(nodes, fsm, node.0, fields) {
            let _ = status.insert_copy(status_root, None, state.root());
        }
    }
    query_nodes(rt, cib);
    cib.send(rt, CibRequest::modify("nodes", &list), Purpose::Essential("Node list update"));
    if fsm.is_dc() {
        cib.send(rt, CibRequest::modify("status", &status), Purpose::Essential("Node update"));
    }
}

pub(crate) fn query_nodes(rt: &mut Runtime, cib: &mut CibLink) {
    cib.send(rt, CibRequest::query("nodes"), Purpose::NameConflicts);
}

/// Records this node as the DC, and whether its partition has quorum.
pub(crate) fn write_quorum(rt: &mut Runtime, cib: &mut CibLink, nodes: &Nodes) {
    let Some(local) = nodes.local() else { return };
    let quorum = if nodes.is_quorate() { "1" } else { "0" };
    let root = element("cib", &[("have-quorum", quorum), ("dc-uuid", &local.id.to_string())]);
    cib.send(rt, CibRequest::modify("cib", &root), Purpose::Essential("Quorum update"));
}

/// Deletes the entries of `list` whose name now belongs to a node with another ID.
pub(crate) fn delete_conflicts(
    rt: &mut Runtime,
    cib: &mut CibLink,
    nodes: &Nodes,
    list: NodeRef<'_>,
) {
    for entry in list.elements().filter(|entry| is_cluster_node(*entry)) {
        let (Some(id), Some(name)) = (entry.xml_id(), entry.attr("uname")) else { continue };
        let owner = nodes.peer_named(name).and_then(|peer| peer.node);
        let Some(owner) = owner.filter(|owner| owner.0.to_string() != id) else { continue };
        // [REM-34] The history under a spare ID counts until the node can report its own.
        let owner_id = owner.0.to_string();
        let is_kept = is_spare_id(id) && !nodes.is_active(owner.0);
        let (id, kept) = if is_kept { (owner_id.as_str(), id) } else { (id, owner_id.as_str()) };
        let text = match is_kept {
            true => {
                format!("Keeping node {name} under the ID {kept} until it joins with the ID {id}")
            }
            false => {
                format!("Deleting unknown node {id}/{name} which has conflicting uname with {kept}")
            }
        };
        rt.log(Level::Notice, text);
        for (section, element_name) in [("nodes", "node"), ("status", "node_state")] {
            let stale = element(element_name, &[("id", id), ("uname", name)]);
            let request = CibRequest {
                section: Some(section),
                data: Some(stale.root()),
                ..CibRequest::local(Operation::Delete)
            };
            cib.update(rt, request, format!("Deletion of the unknown conflicting node {id}"));
        }
    }
}

/// Whether a child of `<nodes>` is a cluster node, as opposed to a remote node.
pub(crate) fn is_cluster_node(entry: NodeRef<'_>) -> bool {
    entry.is("node") && entry.attr("type").is_none_or(|kind| kind == "member")
}

/// Deletes a node's transient attributes from the CIB: the one with this name, or all.
pub(crate) fn delete_attributes(
    rt: &mut Runtime,
    cib: &mut CibLink,
    node: &str,
    name: Option<&str>,
) {
    let xpath = attributes_xpath(node, name);
    let description = format!("Deletion of transient attributes of {node}");
    cib.update(rt, CibRequest::delete_all(&xpath), description);
}

/// Queries a node's `shutdown` attribute.
pub(crate) fn query_shutdown(rt: &mut Runtime, cib: &mut CibLink, node: &str, purpose: Purpose) {
    let xpath = attributes_xpath(node, Some("shutdown"));
    let query = CibRequest::query(&xpath).with(CallOptions::XPATH);
    cib.send(rt, query, purpose);
}

pub(crate) fn delete_found_shutdown(
    rt: &mut Runtime,
    cib: &mut CibLink,
    node: &str,
    reply: &CibReply,
) {
    if !reply.is_no_match() {
        delete_attributes(rt, cib, node, Some("shutdown"));
    }
}

fn attributes_xpath(node: &str, name: Option<&str>) -> String {
    let filter = name.map(|name| format!("//nvpair[@name='{name}']")).unwrap_or_default();
    format!("/cib/status/node_state[@uname='{node}']/transient_attributes{filter}")
}
