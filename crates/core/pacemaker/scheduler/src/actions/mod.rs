//! Creates the actions that a transition may need, and adds the orderings between them.
//!
//! Many actions are created as optional. The ordering phase decides which are required and
//! runnable.

mod collective;
pub(crate) mod config_changes;
pub(crate) mod fail_counts;
pub(crate) mod fallback_ops;
pub(crate) mod fencing;
mod migration;
mod primitive;
pub(crate) mod probes;
pub(crate) mod recurring;
pub(crate) mod remote;

use sched_model::{ActionIdx, Cluster, NodeIdx, OrderingFlags, ResourceKind, RscIdx};

use self::fallback_ops::FallbackOps;
use crate::common::unfencing::{follows_unfencing, is_unfenced};
use crate::constraints::TicketConstraints;
use crate::constraints::{AddOrderings, Endpoint, Orderings};
use crate::notifications::Notifications;

/// What the later phases need to know about the resources' actions, apart from the actions
/// themselves.
pub(crate) struct ResourceActions {
    pub(crate) notifications: Notifications,
    pub(crate) fallback_ops: FallbackOps,
}

/// Creates the actions that take each resource from its current node and role to the assigned ones.
pub(crate) fn schedule_resource_actions(
    cluster: &mut Cluster,
    orderings: &mut Orderings,
    tickets: &TicketConstraints,
) -> ResourceActions {
    let mut scheduler = ActionScheduler {
        cluster,
        orderings,
        tickets,
        notifications: Notifications::default(),
        fallback_ops: FallbackOps::default(),
    };
    for rsc in scheduler.cluster.top_level.clone() {
        scheduler.create_actions(rsc);
    }
    let ActionScheduler { notifications, fallback_ops, .. } = scheduler;
    ResourceActions { notifications, fallback_ops }
}

struct ActionScheduler<'a> {
    cluster: &'a mut Cluster,
    orderings: &'a mut Orderings,
    tickets: &'a TicketConstraints,
    notifications: Notifications,
    fallback_ops: FallbackOps,
}

impl AddOrderings for ActionScheduler<'_> {
    fn add_order(&mut self, first: Endpoint, then: Endpoint, relation: OrderingFlags) {
        self.orderings.add(self.cluster, first, then, relation);
    }
}

impl ActionScheduler<'_> {
    /// Creates the actions that take a resource to its next role and assigned node.
    fn create_actions(&mut self, rsc: RscIdx) {
        match self.cluster[rsc].kind() {
            ResourceKind::Primitive => self.create_primitive_actions(rsc),
            ResourceKind::Group => self.create_group_actions(rsc),
            ResourceKind::Clone => self.create_clone_actions(rsc),
            ResourceKind::Bundle => self.create_bundle_actions(rsc),
        }
    }
}

/// Orders an action after the unfencing of its node, if the resource requires unfencing or is a
/// fence device. The unfencing becomes required if the node has never been unfenced.
fn order_after_unfencing(
    cluster: &mut Cluster,
    rsc: RscIdx,
    node: NodeIdx,
    action: ActionIdx,
    relation: OrderingFlags,
) {
    if !follows_unfencing(cluster, rsc) {
        return;
    }
    let unfence = cluster.fence_op(node, Some("on"), true, None, false);
    cluster.actions.order(unfence, action, relation);
    // [SCHED-103] The input has no attributes of such a node, so each transition would unfence it.
    let is_unseen =
        cluster.verdict.is_planned && cluster.is_remote_node(node) && cluster[node].unseen;
    if !is_unfenced(cluster, node) && !is_unseen {
        let reason = format!("required by {} {}", cluster[rsc].id, cluster.actions[action].task);
        cluster.trigger_unfencing(None, Some(node), &reason, None);
    }
}
