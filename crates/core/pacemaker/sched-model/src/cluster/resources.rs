//! Queries about resources and their hierarchy, and changes of their flags and scores.

use std::sync::Arc;

use pcmk_types::score::add_scores;

use super::{Cluster, LocationKind};
use crate::attributes::Attrs;
use crate::definition::ResourceKind;
use crate::flags::RscFlags;
use crate::ids::{NodeIdx, RscIdx};
use crate::node_table::AllowedNode;
use crate::role::Role;

impl Cluster {
    /// Finds a resource by ID or by history ID.
    pub fn find(&self, name: &str) -> Option<RscIdx> {
        self.names.get(name).first().copied()
    }

    /// Sets the ID under which a resource appears in the history, and updates the index.
    pub fn set_history_name(&mut self, rsc: RscIdx, name: Option<&str>) {
        let name: Option<Arc<str>> = name.map(Into::into);
        let old = std::mem::replace(&mut self[rsc].history_name, name.clone());
        if let Some(old) = old.filter(|old| *old != self[rsc].id) {
            self.names.remove(&old, rsc);
        }
        if let Some(name) = &name {
            self.names.add(name, rsc);
        }
    }

    /// The topmost ancestor of a resource that is not a bundle, or else the resource itself.
    pub fn uber_parent(&self, rsc: RscIdx) -> RscIdx {
        let mut ancestor = rsc;
        while let Some(parent) = self[ancestor].parent {
            if self[parent].kind() == ResourceKind::Bundle {
                break;
            }
            ancestor = parent;
        }
        ancestor
    }

    /// The topmost ancestor of a resource, which can be a bundle, or else the resource itself.
    pub fn outermost(&self, rsc: RscIdx) -> RscIdx {
        let mut ancestor = rsc;
        while let Some(parent) = self[ancestor].parent {
            ancestor = parent;
        }
        ancestor
    }

    /// Whether a resource is a bundle or part of one.
    pub fn is_bundled(&self, rsc: RscIdx) -> bool {
        self[self.outermost(rsc)].kind() == ResourceKind::Bundle
    }

    /// Whether `rsc` is a descendant of `outer`.
    pub fn is_inside(&self, rsc: RscIdx, outer: RscIdx) -> bool {
        let mut ancestor = self[rsc].parent;
        while let Some(parent) = ancestor {
            if parent == outer {
                return true;
            }
            ancestor = self[parent].parent;
        }
        false
    }

    /// Whether a resource is a clone with `globally-unique=false`.
    pub fn is_anonymous_clone(&self, rsc: RscIdx) -> bool {
        self[rsc].kind() == ResourceKind::Clone && !self[rsc].is(RscFlags::UNIQUE)
    }

    /// Whether a resource is a clone with `globally-unique=true`.
    pub fn is_unique_clone(&self, rsc: RscIdx) -> bool {
        self[rsc].kind() == ResourceKind::Clone && self[rsc].is(RscFlags::UNIQUE)
    }

    /// Whether a resource is a promotable clone or part of one.
    pub fn top_is_promotable(&self, rsc: RscIdx) -> bool {
        self[self.uber_parent(rsc)].is(RscFlags::PROMOTABLE)
    }

    /// The implicit clone of the bundle that `rsc` is or belongs to.
    pub fn bundled_resource(&self, rsc: RscIdx) -> Option<RscIdx> {
        self[self.outermost(rsc)].as_bundle()?.child
    }

    /// The instance of the bundled primitive that runs in a replica's container.
    pub fn primitive_in_container(&self, container: RscIdx) -> Option<RscIdx> {
        let bundle = self[self.outermost(container)].as_bundle()?;
        bundle.replicas.iter().find(|replica| replica.container == container)?.child
    }

    /// Whether a resource or any of its descendants has all of these flags.
    pub fn any_has(&self, rsc: RscIdx, flags: RscFlags) -> bool {
        self[rsc].is(flags) || self[rsc].children.iter().any(|child| self.any_has(*child, flags))
    }

    /// Whether a resource and all of its descendants have these flags.
    pub fn all_have(&self, rsc: RscIdx, flags: RscFlags) -> bool {
        self[rsc].is(flags) && self[rsc].children.iter().all(|child| self.all_have(*child, flags))
    }

    /// Sets flags on a resource and all of its descendants.
    pub fn set_all(&mut self, rsc: RscIdx, flags: RscFlags) {
        self[rsc].flags.insert(flags);
        for child in self[rsc].children.clone() {
            self.set_all(child, flags);
        }
    }

    /// Clears flags on a resource and all its descendants.
    pub(crate) fn clear_all(&mut self, rsc: RscIdx, flags: RscFlags) {
        self[rsc].flags.remove(flags);
        for child in self[rsc].children.clone() {
            self.clear_all(child, flags);
        }
    }

    /// Returns a resource's current node, the number of nodes on which it is active, and how many
    /// of those are online and clean.
    ///
    /// If there are several nodes, the current one is the source of a partial migration, or a clean
    /// node if the resource does not require fencing, or else the first. A bundle is active where
    /// its containers are.
    pub fn active_node(&self, rsc: RscIdx) -> (Option<NodeIdx>, usize, usize) {
        let nodes: Vec<NodeIdx> = match self[rsc].as_bundle() {
            None => self[rsc].running_on.clone(),
            Some(bundle) => {
                let active: Vec<RscIdx> = bundle
                    .replicas
                    .iter()
                    .map(|replica| replica.container)
                    .filter(|container| !self[*container].running_on.is_empty())
                    .collect();
                if let [one] = active[..] {
                    return self.active_node(one);
                }
                let mut nodes = Vec::new();
                for node in active.iter().flat_map(|container| &self[*container].running_on) {
                    if !nodes.contains(node) {
                        nodes.push(*node);
                    }
                }
                nodes
            }
        };
        let resource = &self[rsc];
        let is_clean = |node: NodeIdx| self[node].online && !self[node].unclean;
        let mut active: Option<NodeIdx> = None;
        for node in nodes.iter().copied() {
            if resource.partial_source.is_some() {
                if resource.partial_source == Some(node) {
                    active = Some(node);
                }
            } else if !resource.is(RscFlags::NEEDS_FENCING)
                && is_clean(node)
                && active.is_none_or(|active| !is_clean(active))
            {
                active = Some(node);
            }
            active = active.or(Some(node));
        }
        let clean = nodes.iter().filter(|node| is_clean(**node)).count();
        (active, nodes.len(), clean)
    }

    /// The node on which a resource is active. [`Cluster::active_node`] chooses among several.
    pub fn current_node(&self, rsc: RscIdx) -> Option<NodeIdx> {
        self.active_node(rsc).0
    }

    /// The number of nodes on which a resource is active. Unclean and offline nodes count only if
    /// the resource requires fencing.
    pub fn active_count(&self, rsc: RscIdx) -> usize {
        let (_, all, clean) = self.active_node(rsc);
        if self[rsc].is(RscFlags::NEEDS_FENCING) { all } else { clean }
    }

    /// The nodes of a primitive, or of all primitives in a collective resource.
    pub fn locations(&self, rsc: RscIdx, kind: LocationKind) -> Vec<NodeIdx> {
        let mut nodes = Vec::new();
        self.add_locations(rsc, kind, &mut nodes);
        nodes
    }

    /// As [`Cluster::locations`], but `None` unless there is exactly one node.
    pub fn location(&self, rsc: RscIdx, kind: LocationKind) -> Option<NodeIdx> {
        match self.locations(rsc, kind)[..] {
            [one] => Some(one),
            _ => None,
        }
    }

    fn add_locations(&self, rsc: RscIdx, kind: LocationKind, nodes: &mut Vec<NodeIdx>) {
        let resource = &self[rsc];
        let mut add = |node: NodeIdx| {
            if !nodes.contains(&node) {
                nodes.push(node);
            }
        };
        if !resource.children.is_empty() {
            for child in &resource.children {
                self.add_locations(*child, kind, nodes);
            }
            return;
        }
        match kind {
            LocationKind::Assigned => resource.assigned_node().into_iter().for_each(add),
            LocationKind::Current => resource.running_on.iter().copied().for_each(add),
            LocationKind::CurrentOrPending => {
                resource.running_on.iter().copied().for_each(&mut add);
                resource.pending_node.into_iter().for_each(add);
            }
        }
    }

    /// The current or next role of a resource. For a group or clone it is the highest role among
    /// the members, and for a bundle it is unknown.
    pub fn state(&self, rsc: RscIdx, current: bool) -> Role {
        let resource = &self[rsc];
        let own = if current { resource.role } else { resource.next_role };
        let highest = || {
            let roles = resource.children.iter().map(|child| self.state(*child, current));
            roles.max().unwrap_or(Role::Unknown)
        };
        match resource.kind() {
            ResourceKind::Primitive => own,
            ResourceKind::Group | ResourceKind::Clone => highest(),
            ResourceKind::Bundle => Role::Unknown,
        }
    }

    /// Whether a resource is active. A collective resource needs all of its members to be active if
    /// `all` is true, and any member otherwise.
    pub fn is_active(&self, rsc: RscIdx, all: bool) -> bool {
        let resource = &self[rsc];
        match resource.kind() {
            ResourceKind::Primitive => resource.running_on.iter().any(|node| {
                // [STATUS-14] A disconnected guest is not unclean, but runs until its container stops.
                let is_in_guest = self.verdict.is_observed && self.is_running_guest(*node);
                let node = &self[*node];
                node.unclean || node.online || is_in_guest || !resource.is(RscFlags::MANAGED)
            }),
            ResourceKind::Group | ResourceKind::Clone => {
                self.children_active(&resource.children, all)
            }
            ResourceKind::Bundle => {
                let Some(bundle) = resource.as_bundle() else { return all };
                let parts: Vec<RscIdx> = bundle
                    .replicas
                    .iter()
                    .flat_map(|r| [r.ip, r.child, Some(r.container), r.remote])
                    .flatten()
                    .collect();
                self.children_active(&parts, all)
            }
        }
    }

    fn children_active(&self, children: &[RscIdx], all: bool) -> bool {
        if all {
            children.iter().all(|child| self.is_active(*child, true))
        } else {
            children.iter().any(|child| self.is_active(*child, false))
        }
    }

    /// Adds to the score of a resource and its descendants on a node, which becomes an allowed node
    /// if it was not.
    pub fn add_score(&mut self, rsc: RscIdx, node: NodeIdx, score: i32) {
        for child in self[rsc].children.clone() {
            self.add_score(child, node, score);
        }
        let base = AllowedNode::new(self[node].score, self[node].discovery);
        let allowed = &mut self[rsc].allowed;
        match allowed.get_mut(node) {
            Some(entry) => entry.score = add_scores(entry.score, score),
            None => {
                let score = add_scores(base.score, score);
                allowed.insert(node, AllowedNode { score, ..base });
            }
        }
        self.record_score_added(rsc, node, score);
    }

    /// As [`Cluster::add_score`] for every node. A ban also cancels the resource's assignment.
    pub fn add_score_everywhere(&mut self, rsc: RscIdx, score: i32) {
        for node in self.node_order.clone() {
            self.add_score(rsc, node, score);
        }
        if score <= -pcmk_types::score::INFINITY {
            self[rsc].assigned = None;
        }
    }

    /// Allows a resource and its descendants on all nodes, as `symmetric-cluster` does. Resources
    /// with exclusive discovery and nodes that are never probed are skipped.
    pub fn allow_by_default(&mut self, rsc: RscIdx) {
        for node in self.node_order.clone() {
            self.allow_node_by_default(rsc, node);
        }
    }

    fn allow_node_by_default(&mut self, rsc: RscIdx, node: NodeIdx) {
        let never = self[node].discovery == crate::role::Discovery::Never;
        if self[rsc].exclusive_discovery || never {
            return;
        }
        for child in self[rsc].children.clone() {
            self.allow_node_by_default(child, node);
        }
        let base = AllowedNode::new(self[node].score, self[node].discovery);
        if !self[rsc].allowed.contains(node) {
            let score = add_scores(base.score, 0);
            self[rsc].allowed.insert(node, AllowedNode { score, ..base });
        }
    }

    /// The connection resource of the guest node that runs in `container`.
    pub fn guest_connection(&self, container: RscIdx) -> Option<RscIdx> {
        if !self.have_remote_nodes {
            return None;
        }
        self[container].fillers.iter().copied().find(|filler| self[*filler].is_remote_connection)
    }

    pub fn attrs_of(&self, node: Option<NodeIdx>) -> Option<&Attrs> {
        node.map(|node| &self[node].attrs)
    }
}
