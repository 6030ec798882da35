//! Colocations.

use std::sync::Arc;

use ha_xml::NodeRef;
use pcmk_types::Task;
use pcmk_types::boolean::parse_boolean;
use pcmk_types::score::INFINITY;
use sched_model::report::Once;
use sched_model::{Relation, Role, RscIdx, report};

use super::ConstraintUnpacker;
use super::sets::{Named, Set};
use crate::common::nodes::score_of;
use crate::constraints::{AddOrderings, Colocation};

const TAGS: &str = "unpack_colocation_tags";

/// What all colocations of one constraint have in common.
#[derive(Clone, Copy)]
struct Common<'a> {
    id: &'a str,
    score: i32,
    influence: Option<&'a str>,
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
        let score = xml.attr("score").map_or(0, |score| score_of(self.cluster, score));
        let id = xml.attr("id").unwrap_or_default();
        let influence = xml.attr("influence");
        let common = Common { id, score, influence, source: Some(xml.id()) };
        match self.colocated(xml) {
            Named::Nothing => {}
            Named::Simple => self.unpack_simple_colocation(xml, common),
            Named::Sets(sets) => {
                let mut last: Option<Set> = None;
                for set in sets {
                    self.colocate_set(&set, common);
                    if let Some(last) = &last {
                        self.colocate_sets(last, &set, common);
                    }
                    last = Some(set);
                }
            }
        }
    }

    fn colocated(&self, xml: NodeRef<'_>) -> Named {
        if xml.child("resource_set").is_some() {
            return self.read_sets(xml).map_or(Named::Nothing, Named::Sets);
        }
        let (Some(rsc), Some(with)) = (xml.attr("rsc"), xml.attr("with-rsc")) else {
            return Named::Simple;
        };
        let known = (self.constrained(rsc).is_some(), self.constrained(with).is_some());
        if known == (true, true) {
            return Named::Simple;
        }
        for (name, known) in [(rsc, known.0), (with, known.1)] {
            if !known && self.stands_for(name).is_none() {
                self.no_such(TAGS, xml, name);
                return Named::Nothing;
            }
        }
        if known == (false, false) {
            let id = xml.attr("id").unwrap_or_default();
            let text = format!(
                "Ignoring constraint '{id}' because two templates or tags cannot be colocated"
            );
            self.cluster.reports.config_error(TAGS, text);
            return Named::Nothing;
        }
        let dependent = self.side_as_set(rsc, xml.attr("rsc-role"), false);
        let primary = self.side_as_set(with, xml.attr("with-rsc-role"), false);
        match (dependent, primary) {
            (Some(dependent), Some(primary)) => Named::Sets(vec![dependent, primary]),
            _ => Named::Nothing,
        }
    }

    fn unpack_simple_colocation(&mut self, xml: NodeRef<'_>, common: Common<'_>) {
        const PLACE: &str = "unpack_simple_colocation";
        for name in ["rsc-instance", "with-rsc-instance"] {
            if xml.attr(name).is_some() {
                self.cluster.reports.once(Once::ColocationInstance, PLACE, || {
                    format!(
                        "Support for {name} is deprecated and will be removed in a future release"
                    )
                });
            }
        }
        let names = ("rsc", "rsc-instance");
        let Some(dependent) = self.side(xml, PLACE, names, report::Kind::ConfigError) else {
            return;
        };
        let names = ("with-rsc", "with-rsc-instance");
        let Some(primary) = self.side(xml, PLACE, names, report::Kind::ConfigError) else { return };
        if xml.attr("symmetrical").and_then(parse_boolean) == Some(true) {
            let text = "The colocation constraint 'symmetrical' attribute has been removed";
            self.cluster.reports.config_warning(PLACE, text);
        }
        let made = Colocation {
            attribute: xml.attr("node-attribute").unwrap_or("#uname").into(),
            ..self.configured(dependent, primary, common.score, common)
        };
        self.add_colocation(Colocation {
            dependent_role: self.colocation_role(xml.attr("rsc-role")),
            primary_role: self.colocation_role(xml.attr("with-rsc-role")),
            ..made
        });
    }

    fn configured(
        &self,
        dependent: RscIdx,
        primary: RscIdx,
        score: i32,
        common: Common<'_>,
    ) -> Colocation {
        Colocation {
            dependent,
            primary,
            score,
            dependent_role: Role::Unknown,
            primary_role: Role::Unknown,
            attribute: "#uname".into(),
            influence: self.influences(common.id, dependent, common.influence),
            explicit: true,
            source: common.source,
            set: None,
        }
    }

    fn colocate_set(&mut self, set: &Set, common: Common<'_>) {
        let score = set.score.as_ref().map_or(common.score, |score| score_of(self.cluster, score));
        if score == 0 || set.sequential == Some(false) {
            return;
        }
        let role = self.colocation_role(set.role.as_deref());
        let ordering = set.ordering.as_deref().unwrap_or("group");
        let with_previous = ordering.eq_ignore_ascii_case("group");
        if !with_previous {
            self.cluster.reports.once(Once::SetOrdering, "unpack_colocation_set", || {
                format!(
                    "Support for 'ordering' other than 'group' in resource_set (such as {}) is \
                     deprecated and will be removed in a future release",
                    set.id
                )
            });
        }
        let mut last: Option<RscIdx> = None;
        for member in &set.members {
            let Some(rsc) = self.constrained(member) else {
                let text = format!(
                    "Ignoring {member} and later resources in set {}: No such resource",
                    set.id
                );
                self.cluster.reports.config_error("unpack_colocation_set", text);
                return;
            };
            let influence = self.influences(common.id, rsc, common.influence);
            let add = |this: &mut Self, dependent, primary| {
                let made = this.configured(dependent, primary, score, common);
                this.add_colocation(Colocation {
                    dependent_role: role,
                    primary_role: role,
                    influence,
                    set: set.source,
                    ..made
                });
            };
            if score > 0 {
                match last {
                    Some(other) if with_previous => add(self, rsc, other),
                    Some(other) => add(self, other, rsc),
                    None => {}
                }
            } else {
                // Apart from all that are named before it is named itself. What is known by
                // its clone's name never is, and is kept apart from all.
                let own = Arc::clone(&self.cluster[rsc].id);
                for other in set.members.iter().take_while(|name| ***name != *own) {
                    if let Some(other) = self.constrained(other) {
                        add(self, rsc, other);
                    }
                }
            }
            last = Some(rsc);
        }
    }

    fn colocate_sets(&mut self, set1: &Set, set2: &Set, common: Common<'_>) {
        if common.score == 0 {
            return;
        }
        let in_turn = |set: &Set| set.sequential != Some(false);
        let known = |this: &Self, set: &Set| -> Vec<RscIdx> {
            set.members.iter().filter_map(|member| this.constrained(member)).collect()
        };
        let (mut dependents, mut primaries) = (known(self, set1), known(self, set2));
        // Of a set in turn, the first depends, and the last is what is depended on.
        if in_turn(set1) {
            let Some(first) = set1.members.first() else { return };
            let Some(first) = self.end_of_set((set1, set2), ("first", first)) else { return };
            dependents = vec![first];
        }
        if in_turn(set2) {
            let Some(last) = set2.members.last() else { return };
            let Some(last) = self.end_of_set((set1, set2), ("last", last)) else { return };
            primaries = vec![last];
        }
        for dependent in dependents {
            for primary in primaries.clone() {
                let made = self.configured(dependent, primary, common.score, common);
                self.add_colocation(Colocation {
                    dependent_role: self.colocation_role(set1.role.as_deref()),
                    primary_role: self.colocation_role(set2.role.as_deref()),
                    ..made
                });
            }
        }
    }

    fn end_of_set(&self, (set1, set2): (&Set, &Set), (end, name): (&str, &str)) -> Option<RscIdx> {
        let found = self.constrained(name);
        if found.is_none() {
            let text = format!(
                "Ignoring colocation of set {} with set {} because {end} resource {name} not found",
                set1.id, set2.id
            );
            self.cluster.reports.config_error("colocate_rsc_sets", text);
        }
        found
    }

    fn add_colocation(&mut self, colocation: Colocation) {
        if colocation.score == 0 {
            return;
        }

        let Colocation { dependent, primary, dependent_role, primary_role, score, .. } = colocation;
        self.constraints.colocations.add(self.cluster, colocation);
        if score <= -INFINITY {
            self.order_apart(dependent, dependent_role, primary, primary_role);
            self.order_apart(primary, primary_role, dependent, dependent_role);
        }
    }

    /// What must not be together is stopped before the other is started.
    fn order_apart(&mut self, first: RscIdx, first_role: Role, then: RscIdx, then_role: Role) {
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
                let how = Relation::IF_REQUIRED_ON_SAME_NODE;
                self.order_tasks(first, first_task.clone(), then, then_task.clone(), how);
            }
        }
    }
}

impl ConstraintUnpacker<'_> {
    /// The role that a colocation is about: running is no limit.
    fn colocation_role(&self, word: Option<&str>) -> Role {
        match self.cluster.role_named(word) {
            Role::Started => Role::Unknown,
            role => role,
        }
    }
}
