//! Unpacks the `constraints` section of the CIB. Invalid constraints are reported and ignored.

mod colocation;
mod location;
mod order;
mod sets;
mod ticket;

use std::collections::BTreeSet;
use std::sync::Arc;

use ha_xml::NodeRef;
use sched_model::report::ReportKind;
use sched_model::rules::applies;
use sched_model::{Cluster, OrderingFlags, RscFlags, RscIdx};

use super::{AddOrderings, Constraints, Endpoint};

const LOG_FUNCTION: &str = "pcmk__unpack_constraints";

/// Builds the constraint tables from node health and the `constraints` section.
///
/// A ticket constraint takes effect at once: it may ban or block resources and mark nodes as
/// unclean.
pub(crate) fn unpack_constraints(cluster: &mut Cluster) -> Constraints {
    let constraints = Constraints::new(cluster.resources.len());
    let mut unpacker =
        ConstraintUnpacker { cluster, constraints, frozen: Vec::new(), is_ticket: false };
    unpacker.apply_node_health();
    unpacker.unpack_section();
    unpacker.apply_freezes();
    if unpacker.cluster.verdict.is_planned {
        unpacker.constraints.orderings.enforce_mandatory();
    }
    unpacker.constraints
}

struct ConstraintUnpacker<'a> {
    cluster: &'a mut Cluster,
    constraints: Constraints,
    /// The active resources that have lost a ticket with `loss-policy=freeze`.
    frozen: Vec<(RscIdx, super::TicketConstraint)>,
    /// Whether the current constraint is an `rsc_ticket`.
    is_ticket: bool,
}

impl AddOrderings for ConstraintUnpacker<'_> {
    fn add_order(&mut self, first: Endpoint, then: Endpoint, relation: OrderingFlags) {
        self.constraints.orderings.add(self.cluster, first, then, relation);
    }
}

impl ConstraintUnpacker<'_> {
    fn unpack_section(&mut self) {
        let document = Arc::clone(&self.cluster.document);
        let section = document.root().child("configuration").and_then(|c| c.child("constraints"));
        let constraints = section.into_iter().flat_map(ha_xml::NodeRef::elements);
        for constraint in constraints {
            let Some(id) = constraint.attr("id").filter(|id| !id.is_empty()) else {
                let text = format!("Ignoring <{}> constraint without id", constraint.name());
                self.cluster.reports.config_error(LOG_FUNCTION, text);
                continue;
            };
            let context = self.cluster.rule_context();
            let lifetime =
                constraint.child("lifetime").filter(|_| !self.cluster.feature_set.has_schema_4_0());
            if lifetime.is_some() {
                let text = format!(
                    "Support for 'lifetime' element (in {id}) is deprecated and will be dropped in \
                     a later release"
                );
                self.cluster.reports.tolerated_warning(LOG_FUNCTION, text);
            }
            if lifetime.is_some_and(|lifetime| !applies(lifetime, &context)) {
                continue;
            }
            self.is_ticket = constraint.is("rsc_ticket");
            match constraint.name() {
                "rsc_order" => self.unpack_order(constraint),
                "rsc_colocation" => self.unpack_colocation(constraint),
                "rsc_location" => self.unpack_location(constraint),
                "rsc_ticket" => self.unpack_ticket(constraint),
                other => {
                    let text = format!("Unsupported constraint type: {other}");
                    self.cluster.reports.config_error(LOG_FUNCTION, text);
                }
            }
        }
    }

    /// Reports that a constraint is ignored because a name is neither a resource nor a template or
    /// tag that has resources.
    fn report_invalid_reference(
        &self,
        function: &'static str,
        constraint: NodeRef<'_>,
        name: &str,
    ) {
        self.report_unknown_name(name);
        let id = constraint.attr("id").unwrap_or_default();
        let text =
            format!("Ignoring constraint '{id}' because '{name}' is not a valid resource or tag");
        self.cluster.reports.config_error(function, text);
    }

    fn report_unknown_name(&self, name: &str) {
        const LOG_FUNCTION: &str = "find_constraint_tag";
        let text = if self.cluster.templates.contains_key(name) {
            format!("No resource is derived from template '{name}'")
        } else if self.cluster.tags.contains_key(name) {
            format!("No resource is tagged with '{name}'")
        } else {
            let text = format!("No resource, template, or tag named '{name}'");
            return self.cluster.reports.config_warning(LOG_FUNCTION, text);
        };
        self.cluster.reports.notice(LOG_FUNCTION, text);
    }

    /// Looks up the resource on one side of a constraint. `name` and `instance` are attribute
    /// names, such as `first` and the deprecated `first-instance`. The latter selects an instance
    /// of a clone, and is ignored from schema 4.0 on. `missing` is the severity with which an
    /// unknown resource is reported.
    fn resolve_side(
        &self,
        xml: NodeRef<'_>,
        function: &'static str,
        (name, instance): (&str, &str),
        missing: ReportKind,
    ) -> Option<RscIdx> {
        let id = xml.attr("id").unwrap_or_default();
        let report = |kind: ReportKind, reason: String| {
            let text = format!("Ignoring constraint '{id}' {reason}");
            match kind {
                ReportKind::ConfigWarning => self.cluster.reports.config_warning(function, text),
                _ => self.cluster.reports.config_error(function, text),
            }
        };
        let Some(rsc_name) = xml.attr(name) else {
            report(ReportKind::ConfigError, format!("without {name}"));
            return None;
        };
        let Some(rsc) = self.find_resource(rsc_name) else {
            report(missing, format!("because resource '{rsc_name}' does not exist"));
            return None;
        };
        let Some(number) = xml.attr(instance) else { return Some(rsc) };
        if self.cluster.feature_set.has_schema_4_0() {
            let text = format!("Ignoring {instance} in constraint '{id}': Pacemaker 3 removed it");
            self.cluster.reports.tolerated_warning(function, text);
            return Some(rsc);
        }
        if self.cluster[rsc].kind() != sched_model::ResourceKind::Clone {
            let reason = format!(
                "because resource '{rsc_name}' is not a clone but instance '{number}' was requested"
            );
            report(ReportKind::ConfigError, reason);
            return None;
        }
        let found = self.find_instance(rsc, number);
        if found.is_none() {
            let reason =
                format!("because resource '{rsc_name}' does not have an instance '{number}'");
            report(ReportKind::ConfigWarning, reason);
        }
        found
    }

    /// Looks up a resource that a constraint names. The history name of an instance resolves to its
    /// clone.
    fn find_resource(&self, name: &str) -> Option<RscIdx> {
        // [SCHED-85] An anonymous instance gets its history name only once it has been probed.
        let unprobed = || {
            let instance = self.cluster.find(&format!("{name}:0"))?;
            let is_anonymous = self.cluster.is_anonymous_clone(self.cluster.uber_parent(instance));
            // A cloned group never gets one, so only a ticket constraint can name it.
            let is_primitive =
                self.cluster[instance].kind() == sched_model::ResourceKind::Primitive;
            let is_named = self.is_ticket || is_anonymous && is_primitive;
            (is_named && self.cluster.verdict.is_planned).then_some(instance)
        };
        let rsc = self.cluster.find(name).or_else(unprobed)?;
        Some(if &*self.cluster[rsc].id == name { rsc } else { self.cluster.uber_parent(rsc) })
    }

    /// In an input from the planner, the bundle of which `rsc` is the implicit clone. Otherwise `rsc`.
    fn bundle_or_itself(&self, rsc: RscIdx) -> RscIdx {
        let outer = self.cluster.outermost(rsc);
        let is_inner = self.cluster.bundled_resource(outer) == Some(rsc);
        if is_inner && self.cluster.verdict.is_planned { outer } else { rsc }
    }

    /// The IDs that a template or tag refers to. `None` if it does not exist or is empty.
    fn expand_tag(&self, name: &str) -> Option<Vec<Arc<str>>> {
        let listed = self.listed_by(name)?;
        let ids = match self.cluster.verdict.is_planned {
            true => self.resources_among(name, listed),
            false => listed.to_vec(),
        };
        (!ids.is_empty()).then_some(ids)
    }

    fn listed_by(&self, name: &str) -> Option<&[Arc<str>]> {
        self.cluster.templates.get(name).or_else(|| self.cluster.tags.get(name)).map(Vec::as_slice)
    }

    /// [SCHED-79] The resources among a tag's members and in its nested tags and templates, each
    /// once. Another member must not disable their constraints.
    fn resources_among<'a>(&'a self, tag: &str, members: &'a [Arc<str>]) -> Vec<Arc<str>> {
        let (mut found, mut seen) = (Vec::new(), BTreeSet::new());
        let mut waiting = Vec::from_iter(members.iter().rev());
        while let Some(id) = waiting.pop() {
            if !seen.insert(id) {
                continue;
            }
            // A deleted resource is about to stop, and would take the tag's dependents with it.
            if self.find_resource(id).is_some_and(|it| !self.cluster[it].is(RscFlags::REMOVED)) {
                found.push(Arc::clone(id));
            } else if let Some(nested) = self.listed_by(id) {
                waiting.extend(nested.iter().rev());
            } else {
                let text = format!("Ignoring '{id}' in tag '{tag}' because it names no resource");
                self.cluster.reports.config_warning("expand_tag", text);
            }
        }
        found
    }

    /// Looks up an instance of a clone by its number.
    fn find_instance(&self, clone: RscIdx, number: &str) -> Option<RscIdx> {
        let base = &self.cluster[clone].def.children.first()?.id;
        let name = format!("{base}:{number}");
        let inside = |rsc: &RscIdx| *rsc == clone || self.cluster.is_inside(*rsc, clone);
        self.cluster.find(&name).filter(inside)
    }

    /// Parses `influence`. The default is the `critical` meta-attribute of `rsc`.
    fn parse_influence(&self, id: &str, rsc: RscIdx, word: Option<&str>) -> bool {
        let parsed = word.and_then(pcmk_types::boolean::parse_boolean);
        if word.is_some() && parsed.is_none() {
            let text = format!("Constraint '{id}' has invalid value for influence (using default)");
            self.cluster.reports.config_error("unpack_influence", text);
        }
        parsed.unwrap_or_else(|| self.cluster[rsc].is(RscFlags::CRITICAL))
    }
}
