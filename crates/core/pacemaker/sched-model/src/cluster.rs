//! The cluster: all tables, and what is asked of them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cib_status::{ClaimEntry, Verdict};
use ha_xml::Document;
use pcmk_types::FeatureSet;
use pcmk_types::score::add_scores;

use crate::action::Actions;
use crate::attributes::{AttrSets, Attrs, value};
use crate::definition::Kind;
use crate::digest::KnownDigests;
use crate::flags::RscFlags;
use crate::history::{Histories, RscHistory};
use crate::ids::{NodeIdx, RscIdx};
use crate::names::Names;
use crate::node::{Node, NodeKind};
use crate::node_table::Entry;
use crate::options::Options;
use crate::report::Reports;
use crate::resource::Resource;
use crate::role::{NoQuorum, Role};

/// A ticket and what is known of it.
#[derive(Debug, Clone, Default)]
pub struct Ticket {
    /// It is granted to this site.
    pub granted: bool,
    /// It is granted, and not used.
    pub standby: bool,
    /// When it was granted last.
    pub last_granted: Option<i64>,
}

/// A check of parameters that must wait until a replica's container is placed.
#[derive(Debug, Clone, Copy)]
pub struct ParamCheck {
    /// The resource.
    pub rsc: RscIdx,
    /// The node.
    pub node: NodeIdx,
    /// The history entry.
    pub entry: crate::history::EntryId,
    /// Whether it is the last failure that is checked, rather than what is active.
    pub last_failure: bool,
}

/// A resource that may be active on a node, and that a probe has yet to verify there.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Claimed {
    pub(crate) node: NodeIdx,
    /// The resource's ID in the history.
    pub(crate) name: Arc<str>,
}

/// The cluster as its configuration and status describe it.
#[derive(Debug, Clone)]
pub struct Cluster {
    /// The document.
    pub document: Arc<Document>,
    /// Seconds since the epoch.
    pub now: i64,
    /// How far local time is east of UTC, in seconds.
    pub utc_offset_s: i32,
    /// The feature set whose behaviour applies, and that actions are written with.
    pub feature_set: FeatureSet,
    /// What is wrong with the configuration, and worth telling of the cluster.
    pub reports: Reports,
    /// The options.
    pub options: Options,
    /// Whether there is quorum.
    pub quorate: bool,
    /// Whether private parameters are left out when parameters are compared.
    pub sanitized: bool,
    /// The matcher for `rsc-pattern`.
    pub patterns: Option<&'static dyn crate::Patterns>,
    /// Nodes.
    pub nodes: Vec<Node>,
    /// Nodes in the order of their names.
    pub node_order: Vec<NodeIdx>,
    /// Whether there are remote nodes.
    pub have_remote_nodes: bool,
    /// Resources.
    pub resources: Vec<Resource>,
    /// Those that are in no other, in the order in which they are looked at.
    pub top: Vec<RscIdx>,
    /// Resources by id and by the name their history has.
    pub names: Names,
    /// The first resource made of each definition, by the id of that.
    pub first_made: BTreeMap<Arc<str>, RscIdx>,
    /// Resources made from a template.
    pub templates: BTreeMap<Arc<str>, Vec<Arc<str>>>,
    /// Tags and what they refer to.
    pub tags: BTreeMap<Arc<str>, Vec<Arc<str>>>,
    /// Tickets.
    pub tickets: BTreeMap<Arc<str>, Ticket>,
    /// Actions.
    pub actions: Actions,
    /// The history of all nodes.
    pub histories: Histories,
    pub(crate) claims: BTreeSet<Claimed>,
    pub(crate) unread_claims: Vec<(NodeIdx, RscHistory, ClaimEntry)>,
    /// The histories of instances that are waiting for post-notifications.
    pub owed_notifications: Vec<(NodeIdx, RscHistory)>,
    /// What the planner has added to the input.
    pub verdict: Verdict,
    /// Failed operations, with the node and the resource.
    pub failed: Vec<crate::history::FailedOp>,
    /// Defaults of all operations.
    pub op_defaults: AttrSets,
    /// Defaults of all resources: meta-attributes.
    pub rsc_defaults: AttrSets,
    /// Defaults of all resources: parameters.
    pub rsc_default_params: AttrSets,
    /// Bundles' containers that must be stopped.
    pub stop_needed: Vec<RscIdx>,
    /// Checks that wait.
    pub param_checks: Vec<ParamCheck>,
    /// Digests of parameters that have been worked out.
    pub known_digests: KnownDigests,
    /// When to look again, in seconds since the epoch.
    pub recheck_by: Option<i64>,
    /// When a rule's answer changes next.
    pub due: crate::rules::Due,
    /// Why all is as it is, where somebody asked.
    pub reasons: Option<Box<crate::reasons::Ledger>>,
    /// What is to be told to who asks for a simulation.
    pub messages: Vec<String>,
}

impl std::ops::Index<RscIdx> for Cluster {
    type Output = Resource;
    #[inline]
    fn index(&self, at: RscIdx) -> &Resource {
        &self.resources[at.at()]
    }
}

impl std::ops::IndexMut<RscIdx> for Cluster {
    #[inline]
    fn index_mut(&mut self, at: RscIdx) -> &mut Resource {
        &mut self.resources[at.at()]
    }
}

impl std::ops::Index<NodeIdx> for Cluster {
    type Output = Node;
    #[inline]
    fn index(&self, at: NodeIdx) -> &Node {
        &self.nodes[at.at()]
    }
}

impl std::ops::IndexMut<NodeIdx> for Cluster {
    #[inline]
    fn index_mut(&mut self, at: NodeIdx) -> &mut Node {
        &mut self.nodes[at.at()]
    }
}

/// Nodes.
impl Cluster {
    /// The node of this name.
    pub fn node_named(&self, name: &str) -> Option<NodeIdx> {
        let is = |node: &NodeIdx| self[*node].name.eq_ignore_ascii_case(name);
        self.node_order.iter().copied().find(is)
    }

    /// The node of this id, or else of this name.
    pub fn node_with(&self, id: &str, name: Option<&str>) -> Option<NodeIdx> {
        let is = |node: &NodeIdx| self[*node].id.eq_ignore_ascii_case(id);
        let by_id = self.node_order.iter().copied().find(is);
        by_id.or_else(|| name.and_then(|name| self.node_named(name)))
    }

    /// The container of a guest node, or of a replica's.
    pub fn guest_container(&self, node: NodeIdx) -> Option<RscIdx> {
        if self[node].kind != NodeKind::Remote {
            return None;
        }
        self[self[node].connection?].container
    }

    /// Whether a node is a guest, or a bundle's replica.
    pub fn is_guest(&self, node: NodeIdx) -> bool {
        self.guest_container(node).is_some()
    }

    /// Whether a node is remote, and no guest.
    pub fn is_remote_node(&self, node: NodeIdx) -> bool {
        self[node].is_remote() && !self.is_guest(node)
    }

    /// Whether a node is a bundle's replica.
    pub fn is_bundle_node(&self, node: NodeIdx) -> bool {
        self.is_guest(node) && self[node].connection.is_some_and(|rsc| self.is_bundled(rsc))
    }

    /// Whether anything can run on a node.
    pub fn is_available(&self, node: NodeIdx) -> bool {
        let node = &self[node];
        node.online && !node.shutdown && !node.unclean && !node.standby && !node.maintenance
    }

    /// Whether a resource can run where it has this entry.
    pub fn is_usable(&self, node: NodeIdx, entry: &Entry) -> bool {
        self.is_available(node) && entry.score >= 0
    }

    /// Whether fencing a node is possible.
    pub fn can_fence(&self, node: NodeIdx) -> bool {
        if let Some(container) = self.guest_container(node) {
            let hosts = &self[container].running_on;
            return hosts.iter().all(|host| self[*host].online || self.can_fence(*host));
        }
        self.options.fencing
            && self.options.have_fencing
            && (self.quorate
                || self.options.no_quorum == NoQuorum::Ignore
                || (self[node].online && !self.may_belong_to_other_partition(node)))
    }

    /// Whether a remote node is spared because an offline node may host its connection.
    fn may_belong_to_other_partition(&self, node: NodeIdx) -> bool {
        let connection =
            self[node].connection.filter(|_| !self.options.fence_remote_without_quorum);
        connection.is_some_and(|rsc| self[rsc].allowed.iter().any(|(host, _)| !self[host].online))
    }

    /// A node's attribute; of a guest's host where the target says so.
    pub fn node_attr(
        &self,
        node: NodeIdx,
        name: &str,
        target: Option<&str>,
        assigned: bool,
    ) -> Option<&str> {
        let container = self.guest_container(node);
        let host = match container {
            Some(container) if target.is_some_and(|t| t.eq_ignore_ascii_case("host")) => {
                let container = &self[container];
                if assigned { container.assigned_node()? } else { *container.running_on.first()? }
            }
            _ => node,
        };
        value(&self[host].attrs, name)
    }

    /// An attribute of a node itself.
    pub fn own_attr(&self, node: NodeIdx, name: &str) -> Option<&str> {
        value(&self[node].attrs, name)
    }

    /// Whether somebody asked a node to leave.
    pub fn shutdown_requested(&self, node: NodeIdx) -> bool {
        self.own_attr(node, "shutdown").is_some_and(|value| value != "0")
    }

    /// What rules know of the cluster.
    pub fn facts(&self) -> crate::rules::Facts<'_> {
        crate::rules::Facts {
            now: self.now,
            utc_offset_s: self.utc_offset_s,
            reports: Some(&self.reports),
            due: Some(&self.due),
            feature_set: self.feature_set,
            ..Default::default()
        }
    }

    /// Asks to be run again at this time, if that is sooner than others have asked for.
    pub fn recheck_at(&mut self, time: i64) {
        if time > self.now && self.recheck_by.is_none_or(|by| by > time) {
            self.recheck_by = Some(time);
        }
    }
}

/// Resources.
impl Cluster {
    /// The resource of this id, or that has this name in the history.
    pub fn find(&self, name: &str) -> Option<RscIdx> {
        self.names.of(name).first().copied()
    }

    /// Gives a resource the name that its history has.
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

    /// The outermost that a resource is in, short of a bundle.
    pub fn uber_parent(&self, rsc: RscIdx) -> RscIdx {
        let mut at = rsc;
        while let Some(parent) = self[at].parent {
            if self[parent].kind() == Kind::Bundle {
                break;
            }
            at = parent;
        }
        at
    }

    /// The outermost that a resource is in, a bundle included.
    pub fn outermost(&self, rsc: RscIdx) -> RscIdx {
        let mut at = rsc;
        while let Some(parent) = self[at].parent {
            at = parent;
        }
        at
    }

    /// Whether a resource is a bundle or in one.
    pub fn is_bundled(&self, rsc: RscIdx) -> bool {
        self[self.outermost(rsc)].kind() == Kind::Bundle
    }

    /// Whether one resource is in another.
    pub fn is_inside(&self, rsc: RscIdx, outer: RscIdx) -> bool {
        let mut at = self[rsc].parent;
        while let Some(parent) = at {
            if parent == outer {
                return true;
            }
            at = self[parent].parent;
        }
        false
    }

    /// Whether it is a clone whose instances cannot be told apart.
    pub fn is_anonymous_clone(&self, rsc: RscIdx) -> bool {
        self[rsc].kind() == Kind::Clone && !self[rsc].is(RscFlags::UNIQUE)
    }

    /// Whether it is a clone whose instances can be told apart.
    pub fn is_unique_clone(&self, rsc: RscIdx) -> bool {
        self[rsc].kind() == Kind::Clone && self[rsc].is(RscFlags::UNIQUE)
    }

    /// Whether what a resource is in, or it itself, can be promoted.
    pub fn top_is_promotable(&self, rsc: RscIdx) -> bool {
        self[self.uber_parent(rsc)].is(RscFlags::PROMOTABLE)
    }

    /// The clone of the primitive in a bundle.
    pub fn bundled_resource(&self, rsc: RscIdx) -> Option<RscIdx> {
        self[self.outermost(rsc)].as_bundle()?.child
    }

    /// The primitive in the container of a replica.
    pub fn in_container(&self, container: RscIdx) -> Option<RscIdx> {
        let bundle = self[self.outermost(container)].as_bundle()?;
        bundle.replicas.iter().find(|replica| replica.container == container)?.child
    }

    /// Whether one of these flags is set on a resource or anything in it.
    pub fn any_has(&self, rsc: RscIdx, flags: RscFlags) -> bool {
        self[rsc].is(flags) || self[rsc].children.iter().any(|child| self.any_has(*child, flags))
    }

    /// Whether these flags are set on a resource and all that is in it.
    pub fn all_have(&self, rsc: RscIdx, flags: RscFlags) -> bool {
        self[rsc].is(flags) && self[rsc].children.iter().all(|child| self.all_have(*child, flags))
    }

    /// Sets flags on a resource and all that is in it.
    pub fn set_all(&mut self, rsc: RscIdx, flags: RscFlags) {
        self[rsc].flags.set(flags);
        for child in self[rsc].children.clone() {
            self.set_all(child, flags);
        }
    }

    /// The node that a resource counts as being active on, how many there are, and how
    /// many of them are online and clean.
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
        let happy = |node: NodeIdx| self[node].online && !self[node].unclean;
        let mut active: Option<NodeIdx> = None;
        for node in nodes.iter().copied() {
            if resource.partial_source.is_some() {
                if resource.partial_source == Some(node) {
                    active = Some(node);
                }
            } else if !resource.is(RscFlags::NEEDS_FENCING)
                && happy(node)
                && active.is_none_or(|active| !happy(active))
            {
                active = Some(node);
            }
            active = active.or(Some(node));
        }
        let clean = nodes.iter().filter(|node| happy(**node)).count();
        (active, nodes.len(), clean)
    }

    /// The node that a resource counts as being active on.
    pub fn current_node(&self, rsc: RscIdx) -> Option<NodeIdx> {
        self.active_node(rsc).0
    }

    /// On how many nodes a resource counts as being active.
    pub fn active_count(&self, rsc: RscIdx) -> usize {
        let (_, all, clean) = self.active_node(rsc);
        if self[rsc].is(RscFlags::NEEDS_FENCING) { all } else { clean }
    }

    /// Where a resource and all that is in it are.
    pub fn locations(&self, rsc: RscIdx, whence: Whence) -> Vec<NodeIdx> {
        let mut nodes = Vec::new();
        self.add_locations(rsc, whence, &mut nodes);
        nodes
    }

    /// The one node that a resource and all that is in it are on.
    pub fn location(&self, rsc: RscIdx, whence: Whence) -> Option<NodeIdx> {
        match self.locations(rsc, whence)[..] {
            [one] => Some(one),
            _ => None,
        }
    }

    fn add_locations(&self, rsc: RscIdx, whence: Whence, nodes: &mut Vec<NodeIdx>) {
        let resource = &self[rsc];
        let mut add = |node: NodeIdx| {
            if !nodes.contains(&node) {
                nodes.push(node);
            }
        };
        if !resource.children.is_empty() {
            for child in &resource.children {
                self.add_locations(*child, whence, nodes);
            }
            return;
        }
        match whence {
            Whence::Assigned => resource.assigned_node().into_iter().for_each(add),
            Whence::Current => resource.running_on.iter().copied().for_each(add),
            Whence::CurrentOrPending => {
                resource.running_on.iter().copied().for_each(&mut add);
                resource.pending_node.into_iter().for_each(add);
            }
        }
    }

    /// The highest role of a resource and what is in it, now or next.
    pub fn state(&self, rsc: RscIdx, current: bool) -> Role {
        let resource = &self[rsc];
        let own = if current { resource.role } else { resource.next_role };
        let highest = || {
            let roles = resource.children.iter().map(|child| self.state(*child, current));
            roles.max().unwrap_or(Role::Unknown)
        };
        match resource.kind() {
            Kind::Primitive => own,
            Kind::Group | Kind::Clone => highest(),
            Kind::Bundle => Role::Unknown,
        }
    }

    /// Whether a resource is active: all of it, or something in it.
    pub fn is_active(&self, rsc: RscIdx, all: bool) -> bool {
        let resource = &self[rsc];
        match resource.kind() {
            Kind::Primitive => resource.running_on.iter().any(|node| {
                let node = &self[*node];
                node.unclean || node.online || !resource.is(RscFlags::MANAGED)
            }),
            Kind::Group | Kind::Clone => self.children_active(&resource.children, all),
            Kind::Bundle => {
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

    /// Changes a resource's score on a node, and that of all that is in it.
    pub fn add_score(&mut self, rsc: RscIdx, node: NodeIdx, score: i32) {
        for child in self[rsc].children.clone() {
            self.add_score(child, node, score);
        }
        let fresh = Entry::scored(self[node].score, self[node].discovery);
        let allowed = &mut self[rsc].allowed;
        match allowed.get_mut(node) {
            Some(entry) => entry.score = add_scores(entry.score, score),
            None => {
                let score = add_scores(fresh.score, score);
                allowed.insert(node, Entry { score, ..fresh });
            }
        }
        self.entered(rsc, node, score);
    }

    /// Changes a resource's score on all nodes, and that of all that is in it.
    pub fn add_score_everywhere(&mut self, rsc: RscIdx, score: i32) {
        for node in self.node_order.clone() {
            self.add_score(rsc, node, score);
        }
        if score <= -pcmk_types::score::INFINITY {
            self[rsc].assigned = None;
        }
    }

    /// Lets a resource, and all that is in it, run on all nodes that nothing speaks against.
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
        let fresh = Entry::scored(self[node].score, self[node].discovery);
        if !self[rsc].allowed.has(node) {
            let score = add_scores(fresh.score, 0);
            self[rsc].allowed.insert(node, Entry { score, ..fresh });
        }
    }

    /// The filler of a container that is a connection to a guest node.
    pub fn guest_in(&self, container: RscIdx) -> Option<RscIdx> {
        if !self.have_remote_nodes {
            return None;
        }
        self[container].fillers.iter().copied().find(|filler| self[*filler].is_remote_node)
    }

    /// Attributes of a node, or none.
    pub fn attrs_of(&self, node: Option<NodeIdx>) -> Option<&Attrs> {
        node.map(|node| &self[node].attrs)
    }
}

/// Which place of a resource is meant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Whence {
    /// Where it has been placed.
    Assigned,
    /// Where it is active.
    Current,
    /// Where it is active, or something is being done with it.
    CurrentOrPending,
}
