//! Reads `<node_state>`.

use ha_xml::NodeRef;
use pcmk_types::boolean::is_true;

use crate::History;

/// [REM-34] The IDs of nodes that have left Corosync's node list, but must stay in the CIB. They fit a
/// signed 32-bit number, as which some clients read them.
pub const SPARE_IDS: std::ops::Range<u32> = 2_000_000_000..2_000_100_000;

pub fn is_spare_id(id: &str) -> bool {
    id.parse().is_ok_and(|id| SPARE_IDS.contains(&id))
}

/// The transient attribute with the time at which a node was unfenced.
pub const UNFENCED: &str = "#node-unfenced";
/// [CTRL-84] The transient attribute of a node that the DC has failed to unfence.
pub const UNFENCING_FAILED: &str = "#unfencing-failed";

/// The state of a cluster node or a remote node.
#[derive(Clone, Copy, Debug)]
pub struct NodeState<'a>(pub NodeRef<'a>);

/// The states of all nodes.
pub fn nodes(cib: NodeRef<'_>) -> impl Iterator<Item = NodeState<'_>> {
    let children = cib.child("status").into_iter().flat_map(NodeRef::elements);
    children.filter(|child| child.is("node_state")).map(NodeState)
}

/// The states of the nodes that are not remote nodes.
pub fn cluster_nodes(cib: NodeRef<'_>) -> impl Iterator<Item = NodeState<'_>> {
    nodes(cib).filter(|node| !node.is_remote())
}

/// The history of every resource on every node.
pub fn histories(cib: NodeRef<'_>) -> impl Iterator<Item = History<'_>> {
    nodes(cib).flat_map(NodeState::histories)
}

impl<'a> NodeState<'a> {
    /// Systole's attribute for [`Self::has_shut_down`].
    pub const SHUT_DOWN: &'static str = "node_shut_down";
    /// The attribute for [`Self::was_added`].
    pub const ADDED: &'static str = "node_added";
    /// [REM-36] Systole's attribute with the [`remote_address`] of a remote node's last connection.
    pub const ADDRESS: &'static str = "node_address";

    /// The number of a cluster node, or the name of a remote node.
    pub fn id(self) -> &'a str {
        self.0.xml_id().unwrap_or_default()
    }

    /// The node's name. It is empty in a state that an attribute update has created.
    pub fn name(self) -> &'a str {
        self.0.attr("uname").unwrap_or_default()
    }

    /// Whether this is a remote or guest node.
    pub fn is_remote(self) -> bool {
        self.0.attr("remote_node").is_some_and(is_true)
    }

    /// Whether the node is a cluster member, or a connected remote node. `in_ccm` is a boolean or a
    /// timestamp, depending on the feature set.
    pub fn is_member(self) -> bool {
        self.0.attr("in_ccm").is_some_and(|since| since != "false" && since != "0")
    }

    /// Whether the node was a member, and is none any more.
    pub fn has_left(self) -> bool {
        self.0.attr("in_ccm").is_some() && !self.is_member()
    }

    /// Whether the node's controller is in the process group.
    pub fn has_controller(self) -> bool {
        self.0.attr("crmd").is_some_and(|since| since != "offline" && since != "0")
    }

    /// `member` once the node has joined the DC, or `down`.
    pub fn join(self) -> Option<&'a str> {
        self.0.attr("join")
    }

    /// The expected state, which is `down` after a clean shutdown or a fencing. `None` if the node
    /// has never joined a DC.
    pub fn expected(self) -> Option<&'a str> {
        self.0.attr("expected")
    }

    /// Whether a remote node was fenced since its connection last started. `None` if neither has
    /// happened since the cluster started.
    pub fn is_fenced(self) -> Option<bool> {
        self.0.attr("node_fenced").map(|time| time != "0")
    }

    /// [REM-27] Whether a DC has seen a remote node being added, so that it ran nothing before.
    pub fn was_added(self) -> bool {
        self.0.attr(Self::ADDED).is_some_and(is_true)
    }

    /// Whether a remote node has asked for the stop of its connection, and has not answered since.
    pub fn has_shut_down(self) -> bool {
        self.0.attr(Self::SHUT_DOWN).is_some_and(is_true)
    }

    /// Whether a remote node's connection host has been notified that the node is in maintenance
    /// mode.
    pub fn is_in_maintenance(self) -> bool {
        self.0.attr("node_in_maintenance").is_some_and(is_true)
    }

    /// Whether the node has reported its history, even an empty one.
    pub fn has_history(self) -> bool {
        self.0.child("lrm").is_some()
    }

    /// The history of each resource.
    pub fn histories(self) -> impl Iterator<Item = History<'a>> {
        self.0.child("lrm").into_iter().flat_map(History::all_in)
    }

    /// The history of the resource with this ID.
    pub fn history(self, rsc: &str) -> Option<History<'a>> {
        self.histories().find(|history| history.id() == rsc)
    }

    /// The `<nvpair>` of each transient attribute whose name is selected.
    pub fn attributes(self, selects: impl Fn(&str) -> bool) -> impl Iterator<Item = NodeRef<'a>> {
        let all = self.0.child("transient_attributes").into_iter().flat_map(NodeRef::descendants);
        all.filter(move |pair| pair.attr("name").is_some_and(&selects))
    }
}

/// The parameters `server` and `port` of a connection, as [`NodeState::ADDRESS`] has them.
pub fn remote_address(server: &str, port: Option<u16>) -> String {
    port.map_or_else(|| server.to_owned(), |port| format!("{server} port {port}"))
}
