//! Resources: each configured one, each instance, each one inside.

use std::sync::Arc;

use pcmk_types::Task;
use pcmk_types::score::INFINITY;

use crate::attributes::{Attrs, value};
use crate::bundle::Configured;
use crate::definition::{Definition, Kind};
use crate::flags::RscFlags;
use crate::ids::{ActionIdx, NodeIdx, RscIdx};
use crate::node::Capacity;
use crate::node_table::{NodeSet, NodeTable};
use crate::role::{MultiplyActive, Role};

/// What only groups have.
#[derive(Debug, Clone, Copy, Default)]
pub struct Group {
    /// Members start one after the other.
    pub ordered: bool,
    /// Members run on one node.
    pub colocated: bool,
}

/// What only clones have.
#[derive(Debug, Clone, Copy, Default)]
pub struct CloneOf {
    /// How many instances at most.
    pub max: i32,
    /// How many on a node.
    pub node_max: i32,
    /// How many promoted.
    pub promoted_max: i32,
    /// How many promoted on a node.
    pub promoted_node_max: i32,
    /// How many there are, those that nobody configured included.
    pub total: i32,
    /// Instances start one after the other.
    pub ordered: bool,
    /// Promotion scores are in the node scores.
    pub promotion_added: bool,
    /// Colocations are in the promotion scores.
    pub promotion_constrained: bool,
}

/// A replica of a bundle.
#[derive(Debug, Clone)]
pub struct Replica {
    /// Its number.
    pub offset: usize,
    /// Its address.
    pub ip_address: Option<String>,
    /// The node that the container is.
    pub node: Option<NodeIdx>,
    /// The resource of the address.
    pub ip: Option<RscIdx>,
    /// The instance of the primitive inside.
    pub child: Option<RscIdx>,
    /// The container.
    pub container: RscIdx,
    /// The connection to it.
    pub remote: Option<RscIdx>,
}

/// What only bundles have.
#[derive(Debug, Clone)]
pub struct Bundle {
    /// As configured.
    pub configured: Arc<Configured>,
    /// How many replicas may be on a node.
    pub per_host: i32,
    /// The clone of the primitive inside.
    pub child: Option<RscIdx>,
    /// The replicas.
    pub replicas: Vec<Replica>,
}

/// What only resources of one kind have.
#[derive(Debug, Clone)]
pub enum Variant {
    /// Nothing.
    Primitive,
    /// Of a group.
    Group(Group),
    /// Of a clone.
    Clone(CloneOf),
    /// Of a bundle.
    Bundle(Bundle),
}

/// An operation: task, interval in milliseconds, and its place among those configured.
pub type OpPlace = (Task, u32, Option<usize>);

/// A resource: what is configured, what its history says, what is decided about it.
#[derive(Debug, Clone)]
pub struct Resource {
    /// Its id, with the instance's number.
    pub id: Arc<str>,
    /// As configured.
    pub def: Arc<Definition>,
    /// The first that was made of the same definition: what follows from that alone is
    /// worked out once and kept there.
    pub kin: RscIdx,
    /// What it is in.
    pub parent: Option<RscIdx>,
    /// What is in it, in the order of the moment.
    pub children: Vec<RscIdx>,
    /// What only its kind has.
    pub variant: Variant,
    /// Flags.
    pub flags: RscFlags,
    /// Meta-attributes.
    pub meta: Attrs,
    /// Parameters that were asked for: of no node, and of nodes.
    pub params: Vec<(Option<NodeIdx>, Arc<Attrs>)>,
    /// Meta-attributes of operations that were asked for and are alike on all nodes.
    pub op_metas: Vec<(OpPlace, Arc<Attrs>)>,
    /// What it needs of nodes' capacities.
    pub utilization: Capacity,
    /// What it is doing.
    pub role: Role,
    /// What it should do.
    pub next_role: Role,
    /// What happens when it is active more than once.
    pub multiply_active: MultiplyActive,
    /// How gladly it stays.
    pub stickiness: i32,
    /// How important it is; of promotable instances, also how gladly it is promoted.
    pub priority: i32,
    /// By which promotable instances are sorted.
    pub sort_index: i32,
    /// After so many failures it leaves a node.
    pub migration_threshold: i32,
    /// Failures are forgotten after so many seconds; 0 for never.
    pub failure_timeout: i64,
    /// An old option: restart with what is ordered optionally before it.
    pub restarts_with_optional: bool,
    /// It is a connection to a remote node.
    pub is_remote_node: bool,
    /// A lost connection is tried again after so many milliseconds.
    pub remote_reconnect_ms: u32,
    /// It is looked for only where a constraint says so.
    pub exclusive_discovery: bool,
    /// Where it may run.
    pub allowed: NodeTable,
    /// Where its state is known.
    pub known_on: NodeSet,
    /// Where it is active.
    pub running_on: Vec<NodeIdx>,
    /// What is being done.
    pub pending_task: Option<Task>,
    /// Where it is being done.
    pub pending_node: Option<NodeIdx>,
    /// The node that it is locked to.
    pub lock_node: Option<NodeIdx>,
    /// When it was locked.
    pub lock_time: i64,
    /// From where it is being migrated.
    pub partial_source: Option<NodeIdx>,
    /// To where it is being migrated.
    pub partial_target: Option<NodeIdx>,
    /// Where a migration left it, the last first.
    pub dangling: Vec<NodeIdx>,
    /// The container that it is in.
    pub container: Option<RscIdx>,
    /// What is in it as a container.
    pub fillers: Vec<RscIdx>,
    /// The name that its history has.
    pub history_name: Option<Arc<str>>,
    /// Its actions, in the order in which they were made.
    pub actions: Vec<ActionIdx>,
    /// Where it was placed, and its score there.
    pub assigned: Option<(NodeIdx, i32)>,
}

impl Resource {
    /// A resource of which nothing is known yet.
    pub fn new(id: &str, def: Arc<Definition>, kin: RscIdx, parent: Option<RscIdx>) -> Self {
        Self {
            id: id.into(),
            def,
            kin,
            parent,
            children: Vec::new(),
            variant: Variant::Primitive,
            flags: RscFlags::UNASSIGNED,
            meta: Attrs::new(),
            params: Vec::new(),
            op_metas: Vec::new(),
            utilization: Capacity::new(),
            role: Role::Stopped,
            next_role: Role::Unknown,
            multiply_active: MultiplyActive::Restart,
            stickiness: 0,
            priority: 0,
            sort_index: 0,
            migration_threshold: INFINITY,
            failure_timeout: 0,
            restarts_with_optional: false,
            is_remote_node: false,
            remote_reconnect_ms: 0,
            exclusive_discovery: false,
            allowed: NodeTable::default(),
            known_on: NodeSet::default(),
            running_on: Vec::new(),
            pending_task: None,
            pending_node: None,
            lock_node: None,
            lock_time: 0,
            partial_source: None,
            partial_target: None,
            dangling: Vec::new(),
            container: None,
            fillers: Vec::new(),
            history_name: None,
            actions: Vec::new(),
            assigned: None,
        }
    }

    /// Its kind.
    pub fn kind(&self) -> Kind {
        self.def.kind
    }

    /// Whether all of these flags are set.
    #[inline]
    pub fn is(&self, flags: RscFlags) -> bool {
        self.flags.has(flags)
    }

    /// A meta-attribute.
    pub fn meta(&self, name: &str) -> Option<&str> {
        value(&self.meta, name)
    }

    /// Where it was placed.
    pub fn assigned_node(&self) -> Option<NodeIdx> {
        self.assigned.map(|(node, _)| node)
    }

    /// What it has as a clone.
    pub fn as_clone(&self) -> Option<&CloneOf> {
        match &self.variant {
            Variant::Clone(clone) => Some(clone),
            _ => None,
        }
    }

    /// What it has as a bundle.
    pub fn as_bundle(&self) -> Option<&Bundle> {
        match &self.variant {
            Variant::Bundle(bundle) => Some(bundle),
            _ => None,
        }
    }

    /// What it has as a group.
    pub fn as_group(&self) -> Option<&Group> {
        match &self.variant {
            Variant::Group(group) => Some(group),
            _ => None,
        }
    }

    /// The id that is shown: instances that cannot be told apart have none of their own.
    pub fn shown_id(&self) -> &str {
        if self.is(RscFlags::UNIQUE) { &self.id } else { &self.def.id }
    }
}
