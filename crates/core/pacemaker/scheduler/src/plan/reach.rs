//! Determines from the constraints alone, regardless of the status, whether a primitive may be
//! started or probed on a node, and whether it needs a ticket.

use std::collections::{BTreeMap, BTreeSet};

use ha_xml::NodeRef;
use pcmk_types::score::INFINITY;
use sched_model::role::Discovery;
use sched_model::{NodeIdx, ResourceKind, Role, RscFlags, RscIdx};

use super::Plan;
use crate::common::resources::{lineage, primitives};
use crate::constraints::{Location, LossPolicy, TicketConstraint};

/// Whether a primitive may be started, only probed, or neither on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reach {
    /// The primitive is neither started nor probed.
    Nothing,
    /// The primitive is probed but never started.
    Probe,
    /// The primitive may be started.
    Start,
}

/// The restrictions that the locations of a resource and its parents impose on one node.
#[derive(Clone, Copy, Default)]
struct Restrictions {
    is_banned: bool,
    is_unprobed: bool,
}

/// The node attributes that the cluster itself sets from the configuration.
const CONSTANT_ATTRIBUTES: [&str; 5] = ["#uname", "#id", "#kind", "#site-name", "#cluster-name"];

impl Plan {
    /// The reach on `node` of each primitive outside bundles, by its configured ID. Call this on a
    /// plan from [`Plan::check`].
    pub fn reach_on(&self, node: NodeIdx) -> BTreeMap<String, Reach> {
        let mut found = BTreeMap::new();
        for top in
            self.top_level.iter().copied().filter(|top| self[*top].kind() != ResourceKind::Bundle)
        {
            let mut all = Vec::new();
            self.collect_locations(top, &mut all);
            let may_apply = |it: &&&Location| {
                !self.is_permanent(it) || it.nodes.iter().any(|(idx, _)| *idx == node)
            };
            let is_exclusive = |it: &&Location| it.discovery == Discovery::Exclusive;
            let is_left_out =
                all.iter().any(is_exclusive) && !all.iter().filter(may_apply).any(is_exclusive);
            let is_opted_out = !self.options.symmetric && !all.iter().any(|it| may_apply(&it));
            let restrictions =
                Restrictions { is_banned: is_left_out || is_opted_out, is_unprobed: is_left_out };
            self.collect_reach(top, node, restrictions, &mut found);
        }
        found
    }

    /// The configured IDs of the primitives that need a ticket in order to start, or to be promoted.
    pub fn needing_ticket(&self, ticket: &str, is_promotion: bool) -> BTreeSet<String> {
        let applies = |it: &TicketConstraint| {
            let bans_all_roles = it.role != Role::Promoted || it.loss_policy == LossPolicy::Stop;
            *it.ticket == *ticket && (is_promotion || bans_all_roles)
        };
        // [SCHED-83] A bundle's ticket constraints are stored with its inner resource.
        let needs = |rsc: &RscIdx| {
            let mut owners = lineage(self, *rsc).map(|it| self.bundled_resource(it).unwrap_or(it));
            owners.any(|it| self.constraints.tickets.of(it).iter().any(applies))
        };
        let all = primitives(self).into_iter();
        all.filter(needs).map(|rsc| self[rsc].def.id.to_string()).collect()
    }

    fn own_locations(&self, rsc: RscIdx) -> impl Iterator<Item = &Location> {
        let all =
            self.constraints.locations.of(rsc).iter().map(|idx| &self.constraints.locations[*idx]);
        all.filter(|location| location.source.is_some())
    }

    fn collect_locations<'a>(&'a self, rsc: RscIdx, into: &mut Vec<&'a Location>) {
        into.extend(self.own_locations(rsc));
        self[rsc].children.iter().for_each(|child| self.collect_locations(*child, into));
    }

    fn collect_reach(
        &self,
        rsc: RscIdx,
        node: NodeIdx,
        mut restrictions: Restrictions,
        into: &mut BTreeMap<String, Reach>,
    ) {
        let for_all_roles = self.own_locations(rsc).filter(|it| it.role == Role::Unknown);
        for location in for_all_roles.filter(|it| self.is_permanent(it)) {
            for (_, score) in location.nodes.iter().filter(|(idx, _)| *idx == node) {
                restrictions.is_banned |= *score <= -INFINITY;
                restrictions.is_unprobed |= location.discovery == Discovery::Never;
            }
        }
        let resource = &self[rsc];
        resource
            .children
            .iter()
            .for_each(|child| self.collect_reach(*child, node, restrictions, into));
        let needs_cluster_node =
            resource.is(RscFlags::FENCE_DEVICE) || resource.is_remote_connection;
        let reach = match restrictions {
            _ if resource.kind() != ResourceKind::Primitive => return,
            _ if needs_cluster_node && self[node].is_remote() => Reach::Nothing,
            Restrictions { is_banned: false, .. } => Reach::Start,
            Restrictions { is_unprobed: false, .. } => Reach::Probe,
            Restrictions { .. } => Reach::Nothing,
        };
        let widest = into.entry(resource.def.id.to_string()).or_insert(reach);
        *widest = reach.max(*widest);
    }

    /// Whether a location is meant to last, and depends on neither the time nor the status.
    fn is_permanent(&self, location: &Location) -> bool {
        let Some(source) = location.source.map(|source| self.document.node(source)) else {
            return false;
        };
        let is_constant = |element: NodeRef<'_>| {
            let is_configured = |name: &str| {
                CONSTANT_ATTRIBUTES.contains(&name)
                    || self.nodes.iter().any(|node| node.attrs.contains_key(name))
            };
            !element.is("date_expression")
                && element.attr("id-ref").is_none()
                && ["attribute", "score-attribute"]
                    .iter()
                    .filter_map(|it| element.attr(it))
                    .all(is_configured)
        };
        // `crm_resource --move` and `--ban` create constraints with this prefix.
        let is_temporary = source.xml_id().is_some_and(|id| id.starts_with("cli-"));
        !is_temporary && is_constant(source) && source.descendants().all(is_constant)
    }
}
