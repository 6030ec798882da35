//! Restrictions that an earlier plan for the same input imposes on the next one.
//!
//! `revision` and `settling` find the restrictions, and the phases apply them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use pcmk_types::score::INFINITY;
use sched_model::reasons::Cause;
use sched_model::role::MultiplyActive;
use sched_model::{ActionFlags, Cluster, NodeIdx, Role, RscFlags, RscIdx};

use crate::common::resources::primitives;

/// A top-level resource, and the role that an ordering requires of it.
pub(crate) type Prerequisite = (RscIdx, Role);

/// An instance or primitive, its assigned node, and the prerequisite that is missing there.
pub(crate) type BlockedAssignment = (RscIdx, NodeIdx, Prerequisite);

/// For the ID of a primitive's definition and a node, the prerequisite that is missing there.
pub(crate) type Bans = BTreeMap<(Arc<str>, NodeIdx), Prerequisite>;

/// What an earlier plan for the same input has shown to be impossible.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Exclusions {
    /// The nodes on which primitives cannot start.
    pub(crate) blocked: Bans,
    /// The nodes on which instances cannot be promoted.
    pub(crate) unpromotable: Bans,
    /// The top-level resources that may have kept their own prerequisites from running, each with
    /// that prerequisite. They are assigned last.
    pub(crate) deferred: BTreeMap<RscIdx, RscIdx>,
    /// The primitives whose interrupted migration cannot continue.
    pub(crate) unmigratable: BTreeSet<RscIdx>,
    /// The nodes to which primitives are pinned, because the next transition would change any other
    /// placement (SCHED-52).
    pub(crate) pins: Layout,
    /// The promotions that stay, because a switchover would be undone (SCHED-52). Unlike `pins`,
    /// this does not restrict the nodes of the instances.
    pub(crate) kept_promotions: Layout,
    /// The primitives with `multiple-active=stop_unexpected` that an order restarts.
    pub(crate) restarted: BTreeSet<RscIdx>,
    /// The starts and promotions that an earlier graph left out, by key and node, each with the
    /// reason.
    pub(crate) unreachable: BTreeMap<(Arc<str>, Option<NodeIdx>), Option<String>>,
}

impl Exclusions {
    /// The top-level resources whose preferences do not count for their primaries: those that are
    /// deferred or banned from all nodes. Such a ban would lower the primary's scores unevenly.
    pub(crate) fn without_influence(&self, cluster: &Cluster) -> BTreeSet<RscIdx> {
        let is_banned = |rsc: &RscIdx| {
            let id = &cluster[first_primitive(cluster, *rsc)].def.id;
            let mut nodes = cluster.node_order.iter();
            nodes.all(|node| self.blocked.contains_key(&(Arc::clone(id), *node)))
        };
        let candidates = if self.blocked.is_empty() { &[] } else { &cluster.top_level[..] };
        candidates.iter().copied().filter(is_banned).chain(self.deferred.keys().copied()).collect()
    }
}

/// The primitive under whose ID a blocked resource is banned.
pub(crate) fn first_primitive(cluster: &Cluster, rsc: RscIdx) -> RscIdx {
    cluster[rsc].children.first().map_or(rsc, |child| first_primitive(cluster, *child))
}

/// The cause, if an order blocks the start of a primitive on a node.
pub(crate) fn start_ban(
    cluster: &Cluster,
    exclusions: &Exclusions,
    rsc: RscIdx,
    node: NodeIdx,
) -> Option<Cause> {
    let (first, _) = exclusions.blocked.get(&(Arc::clone(&cluster[rsc].def.id), node))?;
    Some(missing_prerequisite(cluster, "it", *first))
}

/// The cause, if `bans` keeps a clone instance from the promoted role on a node.
pub(crate) fn promotion_ban(
    cluster: &Cluster,
    bans: &Bans,
    instance: RscIdx,
    node: NodeIdx,
) -> Option<Cause> {
    let id = &cluster[first_primitive(cluster, instance)].def.id;
    let (first, _) = bans.get(&(Arc::clone(id), node))?;
    Some(missing_prerequisite(cluster, "its promotion", *first))
}

pub(crate) fn missing_prerequisite(cluster: &Cluster, subject: &str, first: RscIdx) -> Cause {
    let id = &cluster[first].id;
    let lack = match cluster[first].meta("clone-min").and_then(|it| it.parse::<u32>().ok()) {
        Some(count @ 2..) => format!("has fewer than clone-min={count} instances in"),
        _ => "lacks".to_owned(),
    };
    let text = format!("{subject} is ordered after {id}, which {lack} the required role");
    Cause::new("order", text).with_resource_origin(cluster, first).depending_on(Some(first))
}

/// The placement of each primitive. The instances of an anonymous clone share one entry.
pub(crate) type Layout = BTreeMap<Arc<str>, Placement>;

/// Where a primitive is active, and where it is promoted. Both lists are sorted.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Placement {
    pub(crate) nodes: Vec<NodeIdx>,
    pub(crate) promoted: Vec<NodeIdx>,
}

/// Applies the restrictions that concern assignment.
pub(crate) fn apply_exclusions(cluster: &mut Cluster, exclusions: &Exclusions) {
    for rsc in &exclusions.unmigratable {
        cluster[*rsc].flags.remove(RscFlags::MIGRATABLE);
    }
    for rsc in &exclusions.restarted {
        cluster[*rsc].multiply_active = MultiplyActive::Restart;
    }
    apply_pins(cluster, &exclusions.pins);

    if exclusions.blocked.is_empty() {
        return;
    }
    for rsc in primitives(cluster) {
        for node in cluster.node_order.clone() {
            let Some(cause) = start_ban(cluster, exclusions, rsc, node) else { continue };
            cluster.set_cause(|_| cause);
            cluster.add_score(rsc, node, -INFINITY);
        }
    }
}

/// Bans each pinned primitive from all nodes except those in `pins`.
fn apply_pins(cluster: &mut Cluster, pins: &Layout) {
    for rsc in if pins.is_empty() { Vec::new() } else { primitives(cluster) } {
        let Some(Placement { nodes, .. }) = pins.get(layout_id(cluster, rsc)) else { continue };
        cluster.set_cause(|cluster| {
            Cause::new(
                "settling",
                "any other placement would be changed again by the next transition",
            )
            .with_resource_origin(cluster, rsc)
        });
        // Leave a promotable instance's score unchanged on its pinned nodes, because that score
        // also counts for its promotion.
        let preference =
            if cluster[cluster.uber_parent(rsc)].is(RscFlags::PROMOTABLE) { 0 } else { INFINITY };
        for node in cluster.node_order.clone() {
            cluster.add_score(
                rsc,
                node,
                if nodes.contains(&node) { preference } else { -INFINITY },
            );
        }
    }
}

/// Whether `pins` has a clone instance promoted on the node that it is assigned to.
pub(crate) fn is_promotion_pinned(cluster: &Cluster, pins: &Layout, rsc: RscIdx) -> bool {
    if let Some(member) = cluster[rsc].children.first() {
        return is_promotion_pinned(cluster, pins, *member);
    }
    let pin = pins.get(layout_id(cluster, rsc));
    pin.zip(cluster[rsc].assigned_node()).is_some_and(|(pin, node)| pin.promoted.contains(&node))
}

/// The key of a primitive in a [`Layout`].
pub(crate) fn layout_id(cluster: &Cluster, rsc: RscIdx) -> &Arc<str> {
    let is_anonymous = cluster.is_anonymous_clone(cluster.uber_parent(rsc));
    if is_anonymous { &cluster[rsc].def.id } else { &cluster[rsc].id }
}

/// Makes the actions that an earlier graph left out unrunnable. This happens before the ordering
/// phase, so that no instance is notified of them and no monitor waits for such a notification.
pub(crate) fn block_unreachable(cluster: &mut Cluster, exclusions: &Exclusions) {
    for idx in cluster.actions.latest_first().filter(|_| !exclusions.unreachable.is_empty()) {
        let action = &mut cluster.actions[idx];
        if let Some(reason) = exclusions.unreachable.get(&(Arc::clone(&action.key), action.node)) {
            action.flags.remove(ActionFlags::RUNNABLE);
            action.set_reason(reason.as_deref(), false);
        }
    }
}
