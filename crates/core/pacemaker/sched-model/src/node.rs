//! Nodes.

use std::collections::BTreeMap;
use std::sync::Arc;

use pcmk_types::Task;

use crate::attributes::Attrs;
use crate::digest::Digest;
use crate::ids::RscIdx;
use crate::role::Discovery;

/// What kind of node it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeKind {
    /// A full member.
    Cluster,
    /// One that pacemaker-remoted runs on: remote, guest, or a bundle's replica.
    Remote,
    /// One that only answers, of old inputs.
    Ping,
}

/// How much of a named capacity there is.
pub type Capacity = BTreeMap<Arc<str>, i32>;

/// A node: what is configured, what its state says, what is decided about it.
#[derive(Debug, Clone)]
pub struct Node {
    /// Its id.
    pub id: Arc<str>,
    /// Its name.
    pub name: Arc<str>,
    /// Its kind.
    pub kind: NodeKind,
    /// The score that all resources have on it.
    pub score: i32,
    /// Whether resources are looked for on it, where nothing else is said.
    pub discovery: Discovery,
    /// It takes part.
    pub online: bool,
    /// It runs nothing by the administrator's wish, or because of a failure.
    pub standby: bool,
    /// It runs nothing because of a failure.
    pub standby_onfail: bool,
    /// It is joining.
    pub pending: bool,
    /// It must be fenced before anything is started that may be active on it.
    pub unclean: bool,
    /// Nothing has been heard of it.
    pub unseen: bool,
    /// It is leaving.
    pub shutdown: bool,
    /// It should take part.
    pub expected_up: bool,
    /// It is the DC.
    pub is_dc: bool,
    /// Nothing is done on it.
    pub maintenance: bool,
    /// Resources are looked for on it at all.
    pub discovery_enabled: bool,
    /// The remote node must be fenced or its container restarted.
    pub remote_requires_reset: bool,
    /// The remote node has been fenced.
    pub remote_was_fenced: bool,
    /// The remote node has been told that it is in maintenance.
    pub remote_maintenance: bool,
    /// Its history has been read.
    pub unpacked: bool,
    /// Attributes, permanent and transient.
    pub attrs: Attrs,
    /// What its resources have left of its capacities.
    pub capacity: Capacity,
    /// The connection, of remote nodes.
    pub connection: Option<RscIdx>,
    /// Primitives that run on it.
    pub running: Vec<RscIdx>,
    /// How many resources have been placed on it.
    pub placed: u32,
    /// The priorities of what runs on it.
    pub priority: i32,
    /// Digests of operations' parameters, by resource, task and interval.
    pub digests: BTreeMap<(RscIdx, Task, u32), Digest>,
}

impl Node {
    /// A node of which nothing is known yet.
    pub fn new(id: &str, name: &str, kind: NodeKind, score: i32) -> Self {
        Self {
            id: id.into(),
            name: name.into(),
            kind,
            score,
            discovery: Discovery::Always,
            online: false,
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
            placed: 0,
            priority: 0,
            digests: BTreeMap::new(),
        }
    }

    /// Whether pacemaker-remoted runs on it.
    pub fn is_remote(&self) -> bool {
        self.kind == NodeKind::Remote
    }
}
