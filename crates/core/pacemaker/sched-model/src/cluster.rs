//! The cluster model: the tables of nodes, resources and actions, and queries over them.

mod removed_parts;
mod resources;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cib_status::{ClaimEntry, Verdict};
use ha_xml::Document;
use pcmk_types::FeatureSet;

use crate::action::Actions;
use crate::attributes::{AttrSets, get_attr};
use crate::digest::DigestCache;
use crate::history::{Histories, RscHistory};
use crate::ids::{NodeIdx, RscIdx};
use crate::names::ResourceIndex;
use crate::node::{Node, NodeKind};
use crate::node_table::AllowedNode;
use crate::options::ClusterOptions;
use crate::report::Reports;
use crate::resource::Resource;
use crate::role::NoQuorumPolicy;

/// The state of a ticket.
#[derive(Debug, Clone, Default)]
pub struct Ticket {
    /// Whether the ticket is granted to this site.
    pub granted: bool,
    /// Whether the ticket is in standby, so that its resources stop without the loss policy.
    pub standby: bool,
    /// When the ticket was last granted, in seconds since the epoch.
    pub last_granted: Option<i64>,
    /// [PLAN-19] The last second of booth's lease, if the ticket is granted and has one.
    pub lease_end: Option<i64>,
    /// Whether the ticket is not granted, although a resource has the role that needs it.
    pub is_missed: bool,
}

/// A comparison of parameter digests that is deferred until a replica's container is assigned,
/// because the connection's address depends on the container's node.
#[derive(Debug, Clone, Copy)]
pub struct ParamCheck {
    pub rsc: RscIdx,
    pub node: NodeIdx,
    pub entry: crate::history::EntryId,
    /// Whether the entry is the last failure, rather than an active operation.
    pub last_failure: bool,
}

/// A claim that a probe has yet to verify. A claim is a history entry which states that a resource
/// may be active on a node.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PendingClaim {
    pub(crate) node: NodeIdx,
    /// The resource's ID in the history.
    pub(crate) name: Arc<str>,
}

/// The cluster that a CIB describes, as Pacemaker's `pcmk_scheduler_t` holds it.
#[derive(Debug, Clone)]
pub struct Cluster {
    /// The CIB, converted to the current syntax if the feature set requires that.
    pub document: Arc<Document>,
    /// The time of the calculation, in seconds since the epoch.
    pub now: i64,
    /// The offset of local time east of UTC, in seconds.
    pub utc_offset_s: i32,
    /// The feature set whose behaviour applies, and that actions are written with.
    pub feature_set: FeatureSet,
    /// The configuration problems and log messages that have been collected so far.
    pub reports: Reports,
    pub options: ClusterOptions,
    pub quorate: bool,
    /// Whether private parameters were masked in the input, so that digests must also be compared
    /// without them.
    pub sanitized: bool,
    /// The matcher for `rsc-pattern`.
    pub patterns: Option<&'static dyn crate::RegexMatcher>,
    pub nodes: Vec<Node>,
    /// All nodes, sorted by name.
    pub node_order: Vec<NodeIdx>,
    /// Whether there is any Pacemaker Remote node, including guest and bundle nodes.
    pub have_remote_nodes: bool,
    pub resources: Vec<Resource>,
    /// The resources without a parent: the configured ones by descending priority, then orphans.
    pub top_level: Vec<RscIdx>,
    /// The index of resources by ID and by history ID.
    pub names: ResourceIndex,
    /// The first resource that was created from each definition, by the definition's ID.
    pub first_instances: BTreeMap<Arc<str>, RscIdx>,
    /// The IDs of the resources that use each template.
    pub templates: BTreeMap<Arc<str>, Vec<Arc<str>>>,
    /// The IDs that each tag refers to.
    pub tags: BTreeMap<Arc<str>, Vec<Arc<str>>>,
    pub tickets: BTreeMap<Arc<str>, Ticket>,
    pub actions: Actions,
    /// The node states and resource histories of the status section.
    pub histories: Histories,
    pub(crate) claims: BTreeSet<PendingClaim>,
    /// The histories that consist only of a claim and are yet to be unpacked.
    pub(crate) unread_claims: Vec<(NodeIdx, RscHistory, ClaimEntry)>,
    /// The histories of instances that are waiting for post-notifications.
    pub owed_notifications: Vec<(NodeIdx, RscHistory)>,
    /// The planner's additions to the input, such as its holds.
    pub verdict: Verdict,
    /// The failed operations that status output lists.
    pub failed_ops: Vec<crate::history::FailedOp>,
    /// The meta-attributes in `op_defaults`.
    pub op_defaults: AttrSets,
    /// The meta-attributes in `rsc_defaults`.
    pub rsc_defaults: AttrSets,
    /// The instance attributes in `rsc_defaults`, which are deprecated.
    pub rsc_default_params: AttrSets,
    /// The stops to create when all history has been unpacked. A failed bundle container has no
    /// node here, because that is known only then. [PLAN-9] The target of a lost migration has one,
    /// but only then is it known whether a remote node is online.
    pub deferred_stops: Vec<(RscIdx, Option<NodeIdx>)>,
    /// [SCHED-106] The resources that are presumed active on guests without a connection.
    pub awaiting_reconnect: Vec<(NodeIdx, RscIdx)>,
    /// The guests for which that presumption was given up, because the plan would stop them.
    pub abandoned_guests: Vec<NodeIdx>,
    pub param_checks: Vec<ParamCheck>,
    /// A cache of parameter digests.
    pub digest_cache: DigestCache,
    /// When the scheduler must run again at the latest, in seconds since the epoch.
    pub recheck_by: Option<i64>,
    /// The resources whose `failure-timeout` has passed, but whose failures cannot expire yet.
    pub overdue_failures: Vec<RscIdx>,
    /// [SCHED-139] In an input from the planner: the unmanaged primitives with their nodes. The
    /// scheduler adds the score that keeps each there, and saves the one that it would have otherwise.
    pub pins: BTreeMap<(RscIdx, NodeIdx), i32>,
    /// When the result of a date rule changes next.
    pub next_rule_change: crate::rules::NextRuleChange,
    /// The causes of scores and fencing. They are recorded only for an explanation.
    pub reasons: Option<Box<crate::reasons::ReasonLedger>>,
    /// Informational lines for `crm_simulate` to print.
    pub messages: Vec<String>,
}

impl std::ops::Index<RscIdx> for Cluster {
    type Output = Resource;
    #[inline]
    fn index(&self, index: RscIdx) -> &Resource {
        &self.resources[index.index()]
    }
}

impl std::ops::IndexMut<RscIdx> for Cluster {
    #[inline]
    fn index_mut(&mut self, index: RscIdx) -> &mut Resource {
        &mut self.resources[index.index()]
    }
}

impl std::ops::Index<NodeIdx> for Cluster {
    type Output = Node;
    #[inline]
    fn index(&self, index: NodeIdx) -> &Node {
        &self.nodes[index.index()]
    }
}

impl std::ops::IndexMut<NodeIdx> for Cluster {
    #[inline]
    fn index_mut(&mut self, index: NodeIdx) -> &mut Node {
        &mut self.nodes[index.index()]
    }
}

/// Queries about nodes.
impl Cluster {
    /// Finds a node by name, ignoring case.
    pub fn node_named(&self, name: &str) -> Option<NodeIdx> {
        let is_match = |node: &NodeIdx| self[*node].name.eq_ignore_ascii_case(name);
        self.node_order.iter().copied().find(is_match)
    }

    /// Finds a node by ID, or else by name.
    pub fn find_node(&self, id: &str, name: Option<&str>) -> Option<NodeIdx> {
        let is_match = |node: &NodeIdx| self[*node].id.eq_ignore_ascii_case(id);
        let by_id = self.node_order.iter().copied().find(is_match);
        by_id.or_else(|| name.and_then(|name| self.node_named(name)))
    }

    /// The element of a node in the status section.
    pub fn node_state(&self, node: NodeIdx) -> Option<cib_status::NodeState<'_>> {
        cib_status::nodes(self.document.root()).find(|state| state.id() == &*self[node].id)
    }

    /// The container resource of a guest node or bundle node.
    pub fn guest_container(&self, node: NodeIdx) -> Option<RscIdx> {
        if self[node].kind != NodeKind::Remote {
            return None;
        }
        self[self[node].connection?].container
    }

    /// Whether a node is a guest node or a bundle node.
    pub fn is_guest(&self, node: NodeIdx) -> bool {
        self.guest_container(node).is_some()
    }

    /// Whether a node is a remote node in the narrow sense: neither a guest nor a bundle node.
    pub fn is_remote_node(&self, node: NodeIdx) -> bool {
        self[node].is_remote() && !self.is_guest(node)
    }

    /// Whether a node is a replica of a bundle.
    pub fn is_bundle_node(&self, node: NodeIdx) -> bool {
        self.is_guest(node) && self[node].connection.is_some_and(|rsc| self.is_bundled(rsc))
    }

    /// Whether a node can run resources.
    pub fn is_available(&self, node: NodeIdx) -> bool {
        let node = &self[node];
        node.online && !node.shutdown && !node.unclean && !node.standby && !node.maintenance
    }

    /// Whether a node is available and a resource's entry for it has no negative score.
    pub fn is_usable(&self, node: NodeIdx, entry: &AllowedNode) -> bool {
        self.is_available(node) && entry.score >= 0
    }

    /// Whether this partition can fence a node. A guest node is fenced by stopping its container,
    /// so each host of the container must be online or fenceable.
    pub fn can_fence(&self, node: NodeIdx) -> bool {
        // The history can show a container as active on its own guest node.
        let (mut worklist, mut seen) = (vec![node], BTreeSet::new());
        while let Some(target) = worklist.pop() {
            if let Some(container) = self.current_guest_container(target) {
                let hosts = self[container].running_on.iter().copied();
                worklist.extend(hosts.filter(|host| !self[*host].online && seen.insert(*host)));
            } else if !self.can_fence_with_device(target) {
                return false;
            }
        }
        true
    }

    fn can_fence_with_device(&self, node: NodeIdx) -> bool {
        self.options.fencing_enabled
            && self.options.has_fence_device
            && (self.quorate
                || self.options.no_quorum == NoQuorumPolicy::Ignore
                || (self[node].online && !self.may_belong_to_other_partition(node)))
    }

    /// Whether a remote node must not be fenced without quorum, because an offline node may host
    /// its connection.
    fn may_belong_to_other_partition(&self, node: NodeIdx) -> bool {
        let connection =
            self[node].connection.filter(|_| !self.options.fence_remote_without_quorum);
        connection.is_some_and(|rsc| self[rsc].allowed.iter().any(|(host, _)| !self[host].online))
    }

    /// A node attribute. If `target`, the resource's `container-attribute-target`, is `host`, a
    /// guest node's attribute is read from its host: the assigned host if `assigned` is true, and
    /// the current one otherwise.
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
                match assigned {
                    true => self[container].assigned_node()?,
                    false => *self[self.current_container(container)].running_on.first()?,
                }
            }
            _ => node,
        };
        get_attr(&self[host].attrs, name)
    }

    /// A node attribute, without the redirection of [`Cluster::node_attr`].
    pub fn own_attr(&self, node: NodeIdx, name: &str) -> Option<&str> {
        get_attr(&self[node].attrs, name)
    }

    /// Whether the node's `shutdown` attribute is set.
    pub fn shutdown_requested(&self, node: NodeIdx) -> bool {
        self.own_attr(node, "shutdown").is_some_and(|value| value != "0")
    }

    /// The cluster-wide inputs for evaluating rules.
    pub fn rule_context(&self) -> crate::rules::RuleContext<'_> {
        crate::rules::RuleContext {
            now: self.now,
            utc_offset_s: self.utc_offset_s,
            reports: Some(&self.reports),
            next_change: Some(&self.next_rule_change),
            feature_set: self.feature_set,
            ..Default::default()
        }
    }

    /// Requests another scheduler run at this time, unless it has passed or an earlier run is
    /// requested.
    pub fn recheck_at(&mut self, time: i64) {
        if time > self.now && self.recheck_by.is_none_or(|by| by > time) {
            self.recheck_by = Some(time);
        }
    }
}

/// Selects the nodes that [`Cluster::locations`] returns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LocationKind {
    /// The node to which the resource is assigned.
    Assigned,
    /// The nodes on which the resource is active.
    Current,
    /// The nodes on which the resource is active or has a pending operation.
    CurrentOrPending,
}
