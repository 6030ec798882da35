//! The scheduler's view of a resource: a primitive, group, clone, clone instance or bundle.

use std::sync::Arc;

use pcmk_types::Task;
use pcmk_types::score::INFINITY;

use crate::attributes::{Attrs, get_attr};
use crate::bundle::BundleConfig;
use crate::definition::{ResourceDefinition, ResourceKind};
use crate::flags::RscFlags;
use crate::ids::{ActionIdx, NodeIdx, RscIdx};
use crate::node::Capacity;
use crate::node_table::{NodeSet, NodeTable};
use crate::role::{MultiplyActive, Role};

#[derive(Debug, Clone, Copy, Default)]
pub struct GroupData {
    /// Whether each member starts after the previous one.
    pub ordered: bool,
    /// Whether all members run on the same node.
    pub colocated: bool,
}

#[derive(Debug, Clone, Copy, Default)]
pub struct CloneData {
    /// `clone-max`.
    pub max: i32,
    /// `clone-node-max`.
    pub node_max: i32,
    pub promoted_max: i32,
    pub promoted_node_max: i32,
    /// The number of instances, including orphans beyond `clone-max`.
    pub total: i32,
    /// Whether each instance starts after the previous one.
    pub ordered: bool,
    /// Whether the promotion scores have been added to the node scores.
    pub promotion_added: bool,
    /// Whether colocations have been applied to the promotion priorities.
    pub promotion_constrained: bool,
}

/// A replica of a bundle.
#[derive(Debug, Clone)]
pub struct Replica {
    /// The replica's number, from 0.
    pub offset: usize,
    pub ip_address: Option<String>,
    /// The bundle node that the container provides.
    pub node: Option<NodeIdx>,
    /// The `IPaddr2` resource.
    pub ip: Option<RscIdx>,
    /// The instance of the bundled primitive.
    pub child: Option<RscIdx>,
    /// The container resource.
    pub container: RscIdx,
    /// The remote connection to the container.
    pub remote: Option<RscIdx>,
}

#[derive(Debug, Clone)]
pub struct BundleData {
    pub config: Arc<BundleConfig>,
    /// `replicas-per-host`.
    pub per_host: i32,
    /// The implicit clone of the bundled primitive.
    pub child: Option<RscIdx>,
    pub replicas: Vec<Replica>,
}

/// The data that is specific to the kind of a resource.
#[derive(Debug, Clone)]
pub enum VariantData {
    Primitive,
    Group(GroupData),
    Clone(CloneData),
    Bundle(BundleData),
}

/// Identifies an operation in a cache: its task, its interval in milliseconds, and its index among
/// the configured operations.
pub type OpCacheKey = (Task, u32, Option<usize>);

/// A resource's configuration, its state according to the history, and the scheduler's decisions
/// for it.
#[derive(Debug, Clone)]
pub struct Resource {
    /// The ID, including the instance number of a clone instance (`web:0`).
    pub id: Arc<str>,
    pub def: Arc<ResourceDefinition>,
    /// The first resource with the same definition. It holds the caches that all instances of a
    /// clone share.
    pub first_instance: RscIdx,
    pub parent: Option<RscIdx>,
    /// Group members, clone instances or the parts of a bundle. The scheduler may reorder them.
    pub children: Vec<RscIdx>,
    pub variant: VariantData,
    pub flags: RscFlags,
    pub meta: Attrs,
    /// A cache of the parameters, by the node for which their rules were evaluated.
    pub params: Vec<(Option<NodeIdx>, Arc<Attrs>)>,
    /// A cache of the operations' meta-attributes, for those that are the same on all nodes.
    pub op_metas: Vec<(OpCacheKey, Arc<Attrs>)>,
    /// The capacity that the resource consumes on its node.
    pub utilization: Capacity,
    /// The current role.
    pub role: Role,
    /// The role after the transition.
    pub next_role: Role,
    /// The meta-attribute `multiple-active`.
    pub multiply_active: MultiplyActive,
    /// The score that is added for the current node.
    pub stickiness: i32,
    /// The meta-attribute `priority`. For a promotable instance it later holds the promotion
    /// priority.
    pub priority: i32,
    /// The key by which promotable instances are sorted for promotion.
    pub sort_index: i32,
    /// The fail count at which the resource is banned from a node.
    pub migration_threshold: i32,
    /// The seconds after which failures expire, or 0 if they never do.
    pub failure_timeout: i64,
    /// The deprecated `restart-type=restart`: optional orderings also restart the resource.
    pub restarts_with_optional: bool,
    /// Whether the resource is the connection to a Pacemaker Remote node.
    pub is_remote_connection: bool,
    /// The `reconnect_interval` of a remote connection, or 0 if it has none.
    pub remote_reconnect_ms: u32,
    /// Whether the resource is probed only on nodes with `resource-discovery=exclusive`.
    pub exclusive_discovery: bool,
    /// The nodes on which the resource may run, with their scores.
    pub allowed: NodeTable,
    /// The nodes on which the resource's state is known, so that it needs no probe.
    pub known_on: NodeSet,
    /// The nodes on which the resource is active.
    pub running_on: Vec<NodeIdx>,
    /// The pending operation in the history, unless it is a probe.
    pub pending_task: Option<Task>,
    /// The node of the pending operation.
    pub pending_node: Option<NodeIdx>,
    /// The node to which a shutdown lock ties the resource.
    pub lock_node: Option<NodeIdx>,
    /// When the shutdown lock began, in seconds since the epoch.
    pub lock_time: i64,
    /// The source of a partial migration, whose `migrate_to` has completed and whose `migrate_from`
    /// has not.
    pub partial_source: Option<NodeIdx>,
    /// The target of a partial migration.
    pub partial_target: Option<NodeIdx>,
    /// [MIGRATE-12] The target of a migration that counts as failed unless the probe there finds it.
    pub unprobed_target: Option<NodeIdx>,
    /// The sources of dangling migrations, newest first. The resource must still be stopped there.
    pub dangling_migrations: Vec<NodeIdx>,
    /// [SCHED-130] The nodes whose histories show that a removed resource is not promoted there.
    pub unpromoted_on: Vec<NodeIdx>,
    /// The container or virtual machine resource in which this resource runs.
    pub container: Option<RscIdx>,
    /// The resources whose `container` is this resource.
    pub fillers: Vec<RscIdx>,
    /// The ID in the history, if it differs from `id`, as that of an anonymous instance does.
    pub history_name: Option<Arc<str>>,
    /// The resource's actions, in order of creation.
    pub actions: Vec<ActionIdx>,
    /// The node to which the resource is assigned, and its score there.
    pub assigned: Option<(NodeIdx, i32)>,
}

impl Resource {
    /// A stopped, unassigned resource without allowed nodes.
    pub fn new(
        id: &str,
        def: Arc<ResourceDefinition>,
        first_instance: RscIdx,
        parent: Option<RscIdx>,
    ) -> Self {
        Self {
            id: id.into(),
            def,
            first_instance,
            parent,
            children: Vec::new(),
            variant: VariantData::Primitive,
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
            is_remote_connection: false,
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
            unprobed_target: None,
            dangling_migrations: Vec::new(),
            unpromoted_on: Vec::new(),
            container: None,
            fillers: Vec::new(),
            history_name: None,
            actions: Vec::new(),
            assigned: None,
        }
    }

    #[inline]
    pub fn kind(&self) -> ResourceKind {
        self.def.kind
    }

    /// Whether all of these flags are set.
    #[inline]
    pub fn is(&self, flags: RscFlags) -> bool {
        self.flags.contains(flags)
    }

    pub fn meta(&self, name: &str) -> Option<&str> {
        get_attr(&self.meta, name)
    }

    pub fn assigned_node(&self) -> Option<NodeIdx> {
        self.assigned.map(|(node, _)| node)
    }

    pub fn as_clone(&self) -> Option<&CloneData> {
        match &self.variant {
            VariantData::Clone(clone) => Some(clone),
            _ => None,
        }
    }

    pub fn as_bundle(&self) -> Option<&BundleData> {
        match &self.variant {
            VariantData::Bundle(bundle) => Some(bundle),
            _ => None,
        }
    }

    pub fn as_group(&self) -> Option<&GroupData> {
        match &self.variant {
            VariantData::Group(group) => Some(group),
            _ => None,
        }
    }

    /// The ID for output. Instances of an anonymous clone are shown without their number.
    pub fn display_id(&self) -> &str {
        if self.is(RscFlags::UNIQUE) { &self.id } else { &self.def.id }
    }
}
