//! Which top-level resources depend on which, by their constraints.

use std::collections::{BTreeMap, BTreeSet};

use ha_xml::NodeRef;
use pcmk_types::boolean::parse_boolean;
use pcmk_types::score::INFINITY;
use sched_model::RscIdx;
use scheduler::{ConfiguredColocation, Plan};

use crate::audit::section;

/// The direct dependents of each top-level resource.
#[derive(Default)]
pub(crate) struct Dependencies(BTreeMap<RscIdx, BTreeSet<RscIdx>>);

impl Dependencies {
    /// The graph of the order constraints that `is_wanted` selects.
    pub(crate) fn of_orders(plan: &Plan, is_wanted: impl Fn(NodeRef<'_>) -> bool) -> Self {
        let mut graph = Self::default();
        let constraints = section(&plan.document, "constraints");
        for order in constraints.filter(|it| it.is("rsc_order") && is_wanted(*it)) {
            let pair = ["first", "then"].into_iter().filter_map(|name| order.attr(name));
            let mut steps: Vec<Vec<RscIdx>> = pair.map(|id| resolve(plan, id)).collect();
            for set in order.elements().filter(|it| it.is("resource_set")) {
                let members =
                    set.elements().filter_map(NodeRef::xml_id).flat_map(|id| resolve(plan, id));
                if set.attr("sequential").and_then(parse_boolean) == Some(false) {
                    steps.push(members.collect());
                } else {
                    steps.extend(members.map(|member| vec![member]));
                }
            }
            for (firsts, thens) in steps.iter().zip(steps.iter().skip(1)) {
                firsts.iter().for_each(|first| graph.0.entry(*first).or_default().extend(thens));
            }
        }
        graph
    }

    /// The graph of the constraints that keep a dependent stopped without its primary.
    pub(crate) fn mandatory(plan: &Plan) -> Self {
        let mut graph = Self::of_orders(plan, |order| {
            order.attr("kind").is_none_or(|it| it == "Mandatory")
                && order.attr("score") != Some("0")
        });
        for it in mandatory_colocations(plan) {
            let dependents = graph.0.entry(plan.outermost(it.primary.0)).or_default();
            dependents.insert(plan.outermost(it.dependent.0));
        }
        graph
    }

    pub(crate) fn has_edge(&self, primary: RscIdx, dependent: RscIdx) -> bool {
        self.0.get(&primary).is_some_and(|it| it.contains(&dependent))
    }

    /// A resource with its direct and indirect dependents.
    pub(crate) fn closure(&self, rsc: RscIdx) -> BTreeSet<RscIdx> {
        let (mut found, mut pending) = (BTreeSet::new(), vec![rsc]);
        while let Some(next) = pending.pop() {
            if found.insert(next) {
                pending.extend(self.0.get(&next).into_iter().flatten());
            }
        }
        found
    }
}

pub(crate) fn mandatory_colocations(plan: &Plan) -> impl Iterator<Item = ConfiguredColocation<'_>> {
    let all = (0..plan.resources.len()).flat_map(|rsc| plan.primaries_of(RscIdx::new(rsc)));
    all.filter(|it| it.score >= INFINITY)
}

/// The IDs of the resources, tags and templates that a constraint names.
pub(crate) fn references(constraint: NodeRef<'_>) -> impl Iterator<Item = &str> {
    let direct = ["rsc", "with-rsc", "first", "then"].map(|name| constraint.attr(name));
    let in_sets = constraint.descendants().filter(|it| it.is("resource_ref")).map(NodeRef::xml_id);
    direct.into_iter().chain(in_sets).flatten()
}

/// The top-level resources that the ID of a resource, tag or template stands for.
pub(crate) fn resolve(plan: &Plan, id: &str) -> Vec<RscIdx> {
    let members = plan.tags.get(id).or(plan.templates.get(id)).into_iter().flatten();
    let ids = members.map(|it| &**it).chain([id]);
    let found =
        ids.filter_map(|id| plan.first_instances.get(id).copied().or_else(|| plan.find(id)));
    found.map(|rsc| plan.outermost(rsc)).collect()
}
