//! The data of the responses to `crmadmin` and `crm_node`.

use ha_xml::{Document, NodeRef};
use messaging::cluster::{KnownNode, MembershipState};

use crate::fsm::State;
use crate::message::system;
use crate::nodes::Nodes;
use crate::xml::{add, element, number, set, set_root};

pub(crate) fn ping(state: &State, request: NodeRef<'_>) -> Document {
    let to = request.attr("crm_sys_to").unwrap_or_default();
    element(
        "ping_response",
        &[("crm_subsystem", to), ("crmd_state", state.name()), ("result", "ok")],
    )
}

/// The node that the request names by ID or name, or else the local node.
pub(crate) fn node_info(nodes: &mut Nodes, request: NodeRef<'_>) -> Document {
    let quorum = nodes.is_quorate().to_string();
    let mut info =
        element("node", &[("crm_subsystem", system::CONTROLLER), ("have-quorum", &quorum)]);
    let id = number(request, "id").unwrap_or(0);
    let local = nodes.local_name().to_owned();
    let name = request.attr("uname").or((id == 0).then_some(local.as_str()));
    let (id, name, state, is_remote) =
        match nodes.with_cache(|peers| peers.find_known(id, name, true)) {
            Some(KnownNode::Peer(key)) => match nodes.cache().peer(key) {
                Some(peer) => (peer.uuid.clone(), peer.name.clone(), peer.state, peer.remote),
                None => return info,
            },
            Some(KnownNode::Configured(node)) => (Some(node.uuid), Some(node.name), None, false),
            None => return info,
        };
    let state = state.map(MembershipState::name);
    for (key, value) in [("id", id.as_deref()), ("uname", name.as_deref()), ("crmd", state)] {
        if let Some(value) = value {
            set_root(&mut info, key, value);
        }
    }
    set_root(&mut info, "remote_node", &is_remote.to_string());
    info
}

pub(crate) fn node_list(nodes: &Nodes) -> Document {
    let mut list = element("nodes", &[]);
    let root = list.root().id();
    for peer in nodes.iter() {
        let Some(node) = peer.node else { continue };
        let entry = add(&mut list, root, "node", &[("id", &node.0.to_string())]);
        if let Some(name) = &peer.name {
            set(&mut list, entry, "uname", name);
        }
        if let Some(state) = peer.state {
            set(&mut list, entry, "in_ccm", state.name());
        }
        if nodes.cache().is_unlisted(node) {
            set(&mut list, entry, "unlisted", "true");
        }
    }
    list
}
