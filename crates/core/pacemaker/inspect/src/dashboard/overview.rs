//! The nodes and resources of one CIB, as plain rows.

use std::collections::{BTreeMap, BTreeSet};

use ha_xml::Form;
use ha_xml::digest::{Hex, md5_hex};
use pcmk_types::Task;
use pcmk_types::boolean::is_true;
use pcmk_types::key::clone_strip;
use pcmk_types::score::{INFINITY, add_scores, parse_score};
use sched_model::attributes::get_attr;
use sched_model::{NodeIdx, ResourceKind, Role, RscFlags, RscIdx};
use scheduler::Plan;
use serde::Serialize;

use crate::audit::AwaitingTicket;
use crate::dashboard::RingSample;
use crate::diagnosis::Diagnosis;

/// The state of the cluster according to the CIB.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Overview {
    /// The cluster's name.
    pub name: String,
    /// The version of the configuration.
    pub epoch: u64,
    /// Identifies the visible configuration even if an ACL hides the epoch.
    #[serde(skip)]
    pub(crate) configuration_digest: Option<Hex>,
    /// Whether fencing is enabled.
    pub fencing_enabled: bool,
    /// Whether maintenance-mode is set.
    pub maintenance: bool,
    /// Whether ACLs may be hiding a part of the CIB.
    pub restricted: bool,
    /// The nodes, sorted by name.
    pub nodes: Vec<NodeRow>,
    /// The primitives and their instances.
    pub resources: Vec<ResourceRow>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NodeRow {
    pub name: String,
    /// Its Corosync node ID. Remote and guest nodes have none.
    pub id: Option<u32>,
    /// One of [`NodeRow::STATES`].
    pub state: &'static str,
    /// Whether the CIB names it as the DC.
    pub dc: bool,
    /// The fail counts above zero, by resource.
    pub fail_counts: BTreeMap<String, i32>,
}

/// A primitive, or one instance of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ResourceRow {
    /// Its ID, with the instance number in a clone.
    pub id: String,
    /// The outermost group, clone or bundle that contains it.
    pub parent: Option<String>,
    /// `group`, `clone` or `bundle`.
    pub parent_kind: Option<&'static str>,
    /// The type of its agent.
    pub agent: String,
    /// Its role, which is `Unknown` while its node is lost.
    pub role: &'static str,
    /// Where it is active.
    pub nodes: Vec<String>,
    /// Whether its target-role lets it run.
    pub enabled: bool,
    /// Whether one of its instances should be promoted.
    pub promotable: bool,
    /// Whether the cluster manages it.
    pub managed: bool,
    /// Whether it has failed and is not recovered yet.
    pub failed: bool,
    /// Whether it has failed, is blocked, or should run and has no active or no promoted instance.
    pub needs_attention: bool,
    /// Whether it is stopped or unpromoted because this site does not hold a ticket.
    pub awaits_ticket: bool,
    /// The fail count that bans it from a node, if a finite one is set.
    pub migration_threshold: Option<i32>,
    /// Its last failure, with the exit reason.
    pub last_failure: Option<String>,
}

impl Overview {
    /// Takes the rows from the scheduler's view of the CIB.
    pub fn of(diagnosis: &Diagnosis) -> Self {
        let cluster = diagnosis.plan().cluster();
        let option = |name| get_attr(&cluster.options.all, name);
        let configuration = cluster.document.root().child("configuration");
        Self {
            name: option("cluster-name").unwrap_or_default().to_owned(),
            epoch: cluster
                .document
                .root()
                .attr("epoch")
                .and_then(|it| it.parse().ok())
                .unwrap_or(0),
            configuration_digest: configuration
                .map(|it| md5_hex(it.to_text(Form::FORMATTED).as_bytes())),
            fencing_enabled: cluster.options.fencing_enabled,
            maintenance: cluster.options.maintenance,
            restricted: is_true(option("enable-acl")) || option("dc-version").is_none(),
            nodes: NodeRow::all(diagnosis.plan()),
            resources: ResourceRow::all(diagnosis),
        }
    }

    pub(crate) fn node(&self, id: u32) -> Option<&NodeRow> {
        self.nodes.iter().find(|node| node.id == Some(id))
    }

    /// The name of the DC, if that node is up and, in the case of the local node, its controller
    /// responds. The CIB alone is not enough, because it names a lost DC until the next one is
    /// elected.
    pub(crate) fn live_dc(&self, ring: &RingSample, has_controller: bool) -> Option<&str> {
        let responds = |node: &NodeRow| has_controller || node.id != Some(ring.local);
        self.nodes
            .iter()
            .find(|node| node.dc && node.is_up(ring) && responds(node))
            .map(|node| node.name.as_str())
    }
}

impl NodeRow {
    /// The states of a node. The first that applies is shown.
    pub const STATES: [&str; 6] =
        ["unclean", "pending", "offline", "maintenance", "standby", "online"];

    /// A bundle's node is listed only while it is in use. Its resources show whether it should be.
    fn all(plan: &Plan) -> Vec<Self> {
        let is_listed = |node: &&NodeIdx| {
            let is_used = is_connected(plan, **node) || !plan[**node].running.is_empty();
            is_used || !plan.is_bundle_node(**node)
        };
        plan.node_order.iter().filter(is_listed).map(|node| Self::of(plan, *node)).collect()
    }

    fn of(plan: &Plan, index: NodeIdx) -> Self {
        let node = &plan[index];
        let applies = [
            node.unclean,
            node.pending,
            !is_connected(plan, index),
            node.maintenance,
            node.standby,
        ];
        let mut fail_counts: BTreeMap<String, i32> = BTreeMap::new();
        for (name, count) in node.attrs.iter() {
            let resource = name.strip_prefix("fail-count-").and_then(|rest| rest.split('#').next());
            if let Some((resource, count)) =
                resource.zip(parse_score(count).filter(|count| *count > 0))
            {
                let sum = fail_counts.entry(resource.to_owned()).or_default();
                *sum = add_scores(*sum, count);
            }
        }
        Self {
            name: node.name.to_string(),
            id: node.id.parse().ok().filter(|_| !node.is_remote()),
            state: Self::STATES[applies.iter().take_while(|applies| !**applies).count()],
            dc: node.is_dc,
            fail_counts,
        }
    }

    pub(crate) fn is_up(&self, ring: &RingSample) -> bool {
        !matches!(self.state, "unclean" | "pending" | "offline")
            && self.id.is_none_or(|id| ring.members.contains(&id))
    }
}

/// The scheduler can take a remote node for online although nothing can reach it.
fn is_connected(plan: &Plan, index: NodeIdx) -> bool {
    let node = &plan[index];
    let is_lost = node.is_remote() && (node.unclean || plan.unmonitored_cause(index).is_some());
    node.online && !node.awaits_connection && !is_lost
}

impl ResourceRow {
    fn all(diagnosis: &Diagnosis) -> Vec<Self> {
        let cluster = diagnosis.plan().cluster();
        let mut rows: Vec<Self> =
            diagnosis.primitives().map(|rsc| Self::of(diagnosis.plan(), rsc)).collect();
        // A clone has an instance for every node, including those that are not meant to run one.
        let mut is_served: BTreeMap<String, bool> = BTreeMap::new();
        for row in &rows {
            *is_served.entry(clone_strip(&row.id).to_owned()).or_default() |=
                row.is_active() && (!row.promotable || row.is_promoted());
        }
        let awaiting = AwaitingTicket::find(diagnosis.plan());
        let active = diagnosis.primitives().filter(|rsc| !cluster[*rsc].running_on.is_empty());
        let active_resources: BTreeSet<_> = active.map(|rsc| cluster.outermost(rsc)).collect();
        for (row, rsc) in rows.iter_mut().zip(diagnosis.primitives()) {
            let is_down = row.enabled && !is_served[clone_strip(&row.id)];
            let top = cluster.outermost(rsc);
            let awaits_promotion =
                awaiting.to_promote.contains(&top) && active_resources.contains(&top);
            row.awaits_ticket = is_down && (awaiting.to_start.contains(&top) || awaits_promotion);
            let is_blocked = cluster[rsc].is(RscFlags::BLOCKED);
            row.needs_attention = row.failed || is_blocked || (is_down && !row.awaits_ticket);
        }
        rows
    }

    fn of(cluster: &Plan, rsc: RscIdx) -> Self {
        let resource = &cluster[rsc];
        let nodes = || resource.running_on.iter().map(|node| &cluster[*node]);
        let is_reached = resource.running_on.iter().any(|node| is_connected(cluster, *node));
        let role = match nodes().next() {
            None => Role::Stopped,
            Some(_) if !is_reached || cluster.is_presumed_active(rsc) => Role::Unknown,
            Some(_) if resource.pending_task == Some(Task::Promote) => Role::Unpromoted,
            Some(_) => resource.role,
        };
        let is_starting = role > Role::Stopped && resource.pending_task == Some(Task::Start);
        Self {
            id: resource.id.to_string(),
            parent: resource.parent.map(|_| cluster[cluster.outermost(rsc)].id.to_string()),
            parent_kind: match cluster[cluster.outermost(rsc)].kind() {
                ResourceKind::Primitive => None,
                ResourceKind::Group => Some("group"),
                ResourceKind::Clone => Some("clone"),
                ResourceKind::Bundle => Some("bundle"),
            },
            agent: resource.def.attr("type").unwrap_or_default().to_owned(),
            role: if is_starting { "Starting" } else { role.text() },
            nodes: nodes().map(|node| node.name.to_string()).collect(),
            enabled: !cluster.is_disabled(rsc),
            promotable: cluster.wants_promotion(rsc),
            managed: resource.is(RscFlags::MANAGED),
            failed: resource.is(RscFlags::FAILED),
            needs_attention: false,
            awaits_ticket: false,
            migration_threshold: Some(resource.migration_threshold)
                .filter(|it| (1..INFINITY).contains(it)),
            last_failure: cluster.latest_failure(rsc).map(|cause| cause.text),
        }
    }

    pub(crate) fn is_promoted(&self) -> bool {
        self.role == Role::Promoted.text()
    }

    pub(crate) fn is_active(&self) -> bool {
        !self.failed && Role::parse(Some(self.role)) > Role::Stopped
    }
}
