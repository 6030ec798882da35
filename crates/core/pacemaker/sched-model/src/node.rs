//! The scheduler's view of a node.

use std::collections::BTreeMap;
use std::sync::Arc;

use pcmk_types::Task;

use crate::attributes::Attrs;
use crate::digest::OpDigests;
use crate::ids::RscIdx;
use crate::role::Discovery;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeKind {
    /// A member of the Corosync cluster.
    Cluster,
    /// A Pacemaker Remote node: a remote, guest or bundle node.
    Remote,
    /// A node that only votes and runs no resources. This type is deprecated.
    Ping,
}

/// Utilization amounts by name.
pub type Capacity = BTreeMap<Arc<str>, i32>;

/// A node's configuration, its state, and what the scheduler has assigned to it.
#[derive(Debug, Clone)]
pub struct Node {
    pub id: Arc<str>,
    pub name: Arc<str>,
    pub kind: NodeKind,
    /// The base score of every resource on this node.
    pub score: i32,
    /// The default `resource-discovery` of resources on this node.
    pub discovery: Discovery,
    /// Whether the node is a member of the cluster, or its remote connection is active.
    pub online: bool,
    /// Whether a remote node counts as online only because the transition starts its connection.
    pub awaits_connection: bool,
    /// Whether the node must not run resources: by its `standby` attribute, after a failure, or
    /// while it is pending.
    pub standby: bool,
    /// Whether a failure with `on-fail=standby` caused the standby.
    pub standby_onfail: bool,
    /// Whether the node is a cluster member whose controller has not joined yet.
    pub pending: bool,
    /// Whether the node must be fenced before resources that may be active on it are recovered.
    pub unclean: bool,
    /// Whether the status section has no usable state for the node.
    pub unseen: bool,
    /// Whether the node is shutting down.
    pub shutdown: bool,
    /// Whether the node's expected state is `member`, so that its loss is a failure.
    pub expected_up: bool,
    pub is_dc: bool,
    /// Whether the node is in maintenance mode, which makes its resources unmanaged.
    pub maintenance: bool,
    /// The node attribute `resource-discovery-enabled`. If it is false, nothing is probed here.
    pub discovery_enabled: bool,
    /// Whether the remote node must be fenced, or the guest's container restarted.
    pub remote_requires_reset: bool,
    /// Whether the node state records that the remote node has been fenced.
    pub remote_was_fenced: bool,
    /// Whether the node state records that the remote node's connection is in maintenance mode.
    pub remote_maintenance: bool,
    /// Whether the node's resource history has been unpacked.
    pub unpacked: bool,
    /// The permanent, transient and built-in node attributes.
    pub attrs: Attrs,
    /// The utilization capacity that assigned resources have not consumed.
    pub capacity: Capacity,
    /// The connection resource of a Pacemaker Remote node.
    pub connection: Option<RscIdx>,
    /// The primitives that are active on the node.
    pub running: Vec<RscIdx>,
    /// The number of resources that have been assigned to the node.
    pub assigned_count: u32,
    /// The sum of the priorities of the active resources, for `priority-fencing-delay`.
    pub priority: i32,
    /// A cache of parameter digests, by resource, task and interval.
    pub digests: BTreeMap<(RscIdx, Task, u32), OpDigests>,
}

impl Node {
    /// An offline node without attributes.
    pub fn new(id: &str, name: &str, kind: NodeKind, score: i32) -> Self {
        Self {
            id: id.into(),
            name: name.into(),
            kind,
            score,
            discovery: Discovery::Always,
            online: false,
            awaits_connection: false,
            standby: false,
            standby_onfail: false,
            pending: false,
            unclean: false,
            unseen: false,
            shutdown: false,
            expected_up: false,
            is_dc: false,
            maintenance: false,
            discovery_enabled: true,
            remote_requires_reset: false,
            remote_was_fenced: false,
            remote_maintenance: false,
            unpacked: false,
            attrs: Attrs::new(),
            capacity: Capacity::new(),
            connection: None,
            running: Vec::new(),
            assigned_count: 0,
            priority: 0,
            digests: BTreeMap::new(),
        }
    }

    /// Whether this is a remote, guest or bundle node.
    pub fn is_remote(&self) -> bool {
        self.kind == NodeKind::Remote
    }
}
