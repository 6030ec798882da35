//! Unpacks `rsc_colocation` constraints.

use std::sync::Arc;

use ha_xml::NodeRef;
use pcmk_types::Task;
use pcmk_types::boolean::parse_boolean;
use pcmk_types::score::INFINITY;
use sched_model::report::WarnOnce;
use sched_model::{OrderingFlags, Role, RscFlags, RscIdx, report};

use super::ConstraintUnpacker;
use super::sets::{Operands, ResourceSet};
use crate::common::nodes::parse_score_or_zero;
use crate::constraints::{AddOrderings, Colocation};

const TAGS_LOG_FUNCTION: &str = "unpack_colocation_tags";

/// The attributes that all colocations from one constraint share.
#[derive(Clone, Copy)]
struct ConstraintAttrs<'a> {
    id: &'a str,
    score: i32,
    influence: Option<&'a str>,
    /// The node attribute for the colocations of sets, tags and templates.
    attribute: &'a str,
    source: Option<ha_xml::NodeId>,
}

impl ConstraintUnpacker<'_> {
    pub(super) fn unpack_colocation(&mut self, xml: NodeRef<'_>) {
        let mut roles = vec![xml.attr("rsc-role"), xml.attr("with-rsc-role")];
        roles.extend(
            xml.children().filter(|set| set.is("resource_set")).map(|set| set.attr("role")),
        );
        if self.rejects_values(xml, xml.attr("score"), &roles) {
            return;
        }
        let score = xml.attr("score").map_or(0, |score| parse_score_or_zero(self.cluster, score));
        let id = xml.attr("id").unwrap_or_default();
        let influence = xml.attr("influence");
        // [SCHED-110] Upstream drops the attribute when it turns a tag or template into a set.
        let attribute = xml.attr("node-attribute").filter(|_| self.cluster.verdict.is_planned);
        let attribute = attribute.unwrap_or("#uname");
        let attrs = ConstraintAttrs { id, score, influence, attribute, source: Some(xml.id()) };
        match self.colocation_operands(xml) {
            Operands::Invalid => {}
            Operands::Simple => self.unpack_simple_colocation(xml, attrs),
            Operands::Sets(sets) => {
                let mut last: Option<ResourceSet> = None;
                for set in sets {
                    self.colocate_set(&set, attrs);
                    if let Some(last) = &last {
                        self.colocate_sets(last, &set, attrs);
                    }
                    last = Some(set);
                }
            }
        }
    }

    /// Resolves what the constraint names. A tag or template on one side turns both sides into
    /// sets.
    fn colocation_operands(&self, xml: NodeRef<'_>) -> Operands {
        if xml.child("resource_set").is_some() {
            return self.read_sets(xml).map_or(Operands::Invalid, Operands::Sets);
        }
        let (Some(rsc), Some(with)) = (xml.attr("rsc"), xml.attr("with-rsc")) else {
            return Operands::Simple;
        };
        let is_resource = (self.find_resource(rsc).is_some(), self.find_resource(with).is_some());
        if is_resource == (true, true) {
            return Operands::Simple;
        }
        for (name, is_resource) in [(rsc, is_resource.0), (with, is_resource.1)] {
            if !is_resource && self.expand_tag(name).is_none() {
                self.report_invalid_reference(TAGS_LOG_FUNCTION, xml, name);
                return Operands::Invalid;
            }
        }
        if is_resource == (false, false) {
            let id = xml.attr("id").unwrap_or_default();
            let text = format!(
                "Ignoring constraint '{id}' because two templates or tags cannot be colocated"
            );
            self.cluster.reports.config_error(TAGS_LOG_FUNCTION, text);
            return Operands::Invalid;
        }
        let dependent = self.side_as_set(rsc, xml.attr("rsc-role"), false);
        let primary = self.side_as_set(with, xml.attr("with-rsc-role"), false);
        match (dependent, primary) {
            (Some(dependent), Some(primary)) => Operands::Sets(vec![dependent, primary]),
            _ => Operands::Invalid,
        }
    }

    fn unpack_simple_colocation(&mut self, xml: NodeRef<'_>, attrs: ConstraintAttrs<'_>) {
        const LOG_FUNCTION: &str = "unpack_simple_colocation";
        for name in ["rsc-instance", "with-rsc-instance"] {
            if xml.attr(name).is_some() {
                self.cluster.reports.warn_once(WarnOnce::ColocationInstance, LOG_FUNCTION, || {
                    format!(
                        "Support for {name} is deprecated and will be removed in a future release"
                    )
                });
            }
        }
        let names = ("rsc", "rsc-instance");
        let Some(dependent) =
            self.resolve_side(xml, LOG_FUNCTION, names, report::ReportKind::ConfigError)
        else {
            return;
        };
        let names = ("with-rsc", "with-rsc-instance");
        let Some(primary) =
            self.resolve_side(xml, LOG_FUNCTION, names, report::ReportKind::ConfigError)
        else {
            return;
        };
        if xml.attr("symmetrical").and_then(parse_boolean) == Some(true) {
            let text = "The colocation constraint 'symmetrical' attribute has been removed";
            self.cluster.reports.config_warning(LOG_FUNCTION, text);
        }
        let colocation = Colocation {
            attribute: xml.attr("node-attribute").unwrap_or("#uname").into(),
            ..self.new_colocation(dependent, primary, attrs.score, attrs)
        };
        self.add_colocation(Colocation {
            dependent_role: self.colocation_role(xml.attr("rsc-role")),
            primary_role: self.colocation_role(xml.attr("with-rsc-role")),
            ..colocation
        });
    }

    /// A colocation for any role, which the caller adjusts.
    fn new_colocation(
        &self,
        dependent: RscIdx,
        primary: RscIdx,
        score: i32,
        attrs: ConstraintAttrs<'_>,
    ) -> Colocation {
        Colocation {
            dependent,
            primary,
            score,
            dependent_role: Role::Unknown,
            primary_role: Role::Unknown,
            attribute: attrs.attribute.into(),
            influence: self.parse_influence(attrs.id, dependent, attrs.influence),
            explicit: true,
            source: attrs.source,
            set: None,
        }
    }

    /// Colocates the members of a sequential set. With a positive score they form a chain, and with
    /// a negative one each avoids all earlier members.
    fn colocate_set(&mut self, set: &ResourceSet, attrs: ConstraintAttrs<'_>) {
        let score = set
            .score
            .as_ref()
            .map_or(attrs.score, |score| parse_score_or_zero(self.cluster, score));
        if score == 0 || set.sequential == Some(false) {
            return;
        }
        let role = self.colocation_role(set.role.as_deref());
        let ordering = set.ordering.as_deref().unwrap_or("group");
        let with_previous = ordering.eq_ignore_ascii_case("group");
        if !with_previous {
            self.cluster.reports.warn_once(WarnOnce::SetOrdering, "unpack_colocation_set", || {
                format!(
                    "Support for 'ordering' other than 'group' in resource_set (such as {}) is \
                     deprecated and will be removed in a future release",
                    set.id
                )
            });
        }
        let mut last: Option<RscIdx> = None;
        for member in &set.members {
            let Some(rsc) = self.find_resource(member) else {
                let text = format!(
                    "Ignoring {member} and later resources in set {}: No such resource",
                    set.id
                );
                self.cluster.reports.config_error("unpack_colocation_set", text);
                return;
            };
            let influence = self.parse_influence(attrs.id, rsc, attrs.influence);
            let add = |this: &mut Self, dependent, primary| {
                let colocation = this.new_colocation(dependent, primary, score, attrs);
                this.add_colocation(Colocation {
                    dependent_role: role,
                    primary_role: role,
                    influence,
                    set: set.source,
                    ..colocation
                });
            };
            if score > 0 {
                match last {
                    Some(other) if with_previous => add(self, rsc, other),
                    Some(other) => add(self, other, rsc),
                    None => {}
                }
            } else {
                // Each member avoids those listed before its own ID. A member whose name resolves
                // to its clone has no such entry, so it avoids all members of the set.
                let own = Arc::clone(&self.cluster[rsc].id);
                for other in set.members.iter().take_while(|name| ***name != *own) {
                    if let Some(other) = self.find_resource(other) {
                        add(self, rsc, other);
                    }
                }
            }
            last = Some(rsc);
        }
    }

    /// Colocates the members of `set1` with those of `set2`.
    fn colocate_sets(
        &mut self,
        set1: &ResourceSet,
        set2: &ResourceSet,
        attrs: ConstraintAttrs<'_>,
    ) {
        if attrs.score == 0 {
            return;
        }
        let is_sequential = |set: &ResourceSet| set.sequential != Some(false);
        let resolve = |this: &Self, set: &ResourceSet| -> Vec<RscIdx> {
            set.members.iter().filter_map(|member| this.find_resource(member)).collect()
        };
        let (mut dependents, mut primaries) = (resolve(self, set1), resolve(self, set2));
        // A sequential set is represented by its first member as the dependent, and by its last
        // member as the primary.
        if is_sequential(set1) {
            let Some(first) = set1.members.first() else { return };
            let Some(first) = self.end_of_set((set1, set2), ("first", first)) else { return };
            dependents = vec![first];
        }
        if is_sequential(set2) {
            let Some(last) = set2.members.last() else { return };
            let Some(last) = self.end_of_set((set1, set2), ("last", last)) else { return };
            primaries = vec![last];
        }
        for dependent in dependents {
            for primary in primaries.clone() {
                let colocation = self.new_colocation(dependent, primary, attrs.score, attrs);
                self.add_colocation(Colocation {
                    dependent_role: self.colocation_role(set1.role.as_deref()),
                    primary_role: self.colocation_role(set2.role.as_deref()),
                    ..colocation
                });
            }
        }
    }

    /// Looks up the first or last member of a set, and reports it if it does not exist.
    fn end_of_set(
        &self,
        (set1, set2): (&ResourceSet, &ResourceSet),
        (end, name): (&str, &str),
    ) -> Option<RscIdx> {
        let found = self.find_resource(name);
        if found.is_none() {
            let text = format!(
                "Ignoring colocation of set {} with set {} because {end} resource {name} not found",
                set1.id, set2.id
            );
            self.cluster.reports.config_error("colocate_rsc_sets", text);
        }
        found
    }

    fn add_colocation(&mut self, mut colocation: Colocation) {
        // [SCHED-87] The primitive runs on bundle nodes, which it shares with no other resource.
        colocation.dependent = self.bundle_or_itself(colocation.dependent);
        colocation.primary = self.bundle_or_itself(colocation.primary);
        let is_within_bundle = colocation.dependent == colocation.primary
            && self.cluster.is_bundled(colocation.primary)
            && self.cluster.verdict.is_planned;
        if colocation.score == 0 {
            return;
        }
        if is_within_bundle {
            let bundle = &self.cluster[colocation.primary].id;
            let text = format!("Ignoring a colocation whose sides both refer to {bundle}");
            return self.cluster.reports.tolerated_warning("unpack_colocation", text);
        }

        let Colocation { dependent, primary, dependent_role, primary_role, score, .. } = colocation;
        // [SCHED-110] The graph would omit a plain order after a stop that a migration replaces.
        let spans_nodes = self.cluster.verdict.is_planned
            && !colocation.is_by_node()
            && [dependent, primary].iter().all(|it| !self.cluster[*it].is(RscFlags::MIGRATABLE));
        let relation = match spans_nodes {
            true => OrderingFlags::ORDERED,
            false => OrderingFlags::IF_REQUIRED_ON_SAME_NODE,
        };
        self.constraints.colocations.add(self.cluster, colocation);
        if score <= -INFINITY {
            let (dependent, primary) = ((dependent, dependent_role), (primary, primary_role));
            self.order_anti_colocation(dependent, primary, relation);
            self.order_anti_colocation(primary, dependent, relation);
        }
    }

    /// With a mandatory anti-colocation, `first` leaves its role on a node before `then` enters its
    /// own role there.
    fn order_anti_colocation(
        &mut self,
        (first, first_role): (RscIdx, Role),
        (then, then_role): (RscIdx, Role),
        relation: OrderingFlags,
    ) {
        let first_tasks: &[Task] = match first_role {
            Role::Promoted => &[Task::Demote],
            Role::Unpromoted => &[Task::Stop, Task::Promote],
            _ => &[Task::Stop],
        };
        let then_tasks: &[Task] = match then_role {
            Role::Promoted => &[Task::Promote],
            Role::Unpromoted => &[Task::Start, Task::Demote],
            _ => &[Task::Start],
        };
        for first_task in first_tasks {
            for then_task in then_tasks {
                self.order_tasks(first, first_task.clone(), then, then_task.clone(), relation);
            }
        }
    }

    /// Parses a role. `Started` restricts nothing, so it becomes `Role::Unknown`.
    fn colocation_role(&self, word: Option<&str>) -> Role {
        match self.cluster.parse_role(word) {
            Role::Started => Role::Unknown,
            role => role,
        }
    }
}
