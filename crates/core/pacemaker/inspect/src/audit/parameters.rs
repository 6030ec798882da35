//! Compares the parameters of resources with their agents' metadata. No finding quotes a value,
//! because any value may be a secret.

use std::collections::{BTreeMap, BTreeSet};

use agents::{Metadata, Parameter, Uniqueness};
use ha_xml::NodeRef;
use pcmk_types::options::{OptionSpec, fencing, primitive};
use pcmk_types::secret::CIB_SECRET;
use scheduler::Plan;

use crate::audit::primitives::{AgentDescription, Primitive, is_address};
use crate::audit::report::list;
use crate::audit::spelling::{advice, similar_name};
use crate::audit::{Evidence, Report, agent_name, section};

/// The shell library of the OCF agents reads these, so no agent lists them.
const OCF_EXTRAS: [&str; 4] = ["trace_ra", "trace_file", "trace_dir", "OCF_CHECK_LEVEL"];
/// The fencer reads these in addition to its listed options.
const FENCER_EXTRAS: [&str; 3] = ["provides", "priority", "stonith-timeout"];
/// The fencer passes these to the agent by itself.
const FENCER_SUPPLIES: [&str; 4] = ["action", "port", "plug", "nodename"];

pub(crate) fn check(evidence: &Evidence, plan: &Plan, all: &[Primitive<'_>], report: &mut Report) {
    // A rule can read a parameter that means nothing to the agent.
    let in_rules = super::constraints::rule_inputs(&plan.document, "param");
    for primitive in all {
        let Some(description) = primitive.description else { continue };
        let names = primitive.def.params.names().filter(|name| !in_rules.contains(name));
        check_names(&primitive.def.id, &primitive.agent, &description.metadata, names, report);
        check_required(plan, primitive, description, report);
    }
    let is_unused = |id: &&str| all.iter().all(|it| it.def.template.as_deref() != Some(*id));
    for template in section(&plan.document, "resources").filter(|it| it.is("template")) {
        let attr = |name| template.attr(name).unwrap_or_default();
        let agent = agent_name((attr("class"), template.attr("provider"), attr("type")));
        let description = evidence.metadata.get(&agent).and_then(|it| it.description());
        if let Some((id, description)) = template.xml_id().filter(is_unused).zip(description) {
            let sets = template.elements().filter(|it| it.is("instance_attributes"));
            let names = sets.flat_map(NodeRef::elements).filter_map(|it| it.attr("name"));
            check_names(id, &agent, &description.metadata, names, report);
        }
    }
    check_unique(all, report);
}

fn check_names<'a>(
    id: &str,
    agent: &str,
    metadata: &Metadata,
    names: impl Iterator<Item = &'a str>,
    report: &mut Report,
) {
    let mut known: Vec<&str> = metadata.parameters.iter().map(|it| it.name.as_str()).collect();
    if agent.starts_with("stonith:") {
        known.extend(
            fencing::ALL.iter().map(OptionSpec::name).chain(FENCER_EXTRAS).map(|it| -> &str { it }),
        );
    } else {
        known.extend(OCF_EXTRAS);
    }
    for name in names.filter(|name| !known.contains(name) && !name.starts_with('$')) {
        let step = if primitive::ALL.iter().any(|option| option.name() == name) {
            "Set it as a meta-attribute instead.".into()
        } else {
            advice(similar_name(name, known.iter().copied()))
        };
        let message = format!("{id} has the parameter {name}, which {agent} does not list.");
        report.warn("unknown-parameter", id, message, &step);
    }
}

fn check_required(
    plan: &Plan,
    primitive: &Primitive<'_>,
    description: &AgentDescription,
    report: &mut Report,
) {
    // A parameter counts even if a rule limits it to some nodes or times.
    let lineage = std::iter::successors(Some(primitive.rsc), |rsc| plan[*rsc].parent);
    let mut given: BTreeSet<&str> = lineage.flat_map(|rsc| plan[rsc].def.params.names()).collect();
    given.extend(plan.rsc_default_params.names());
    if primitive.is_fence_device() {
        given.extend(FENCER_SUPPLIES.into_iter().chain(primitive.param("pcmk_host_argument")));
    }
    for [old, new] in &description.renamed {
        if !given.insert(old) {
            given.insert(new);
        }
    }
    let required =
        description.metadata.parameters.iter().filter(|it| it.required && !it.deprecated);
    let missing: Vec<&str> =
        required.map(|it| it.name.as_str()).filter(|name| !given.contains(name)).collect();
    if !missing.is_empty() {
        let (id, agent) = (&primitive.def.id, &primitive.agent);
        let message = format!("{id} lacks {}, which {agent} requires.", list(&missing));
        let step = format!("Run `crm_resource -r {id} -p {} -v VALUE`.", missing[0]);
        report.warn("missing-parameter", id, message, &step);
    }
}

fn check_unique(all: &[Primitive<'_>], report: &mut Report) {
    let mut users: BTreeMap<_, Vec<&Primitive<'_>>> = BTreeMap::new();
    for primitive in all {
        let is_global = is_address(&primitive.def);
        let scope = if is_global { "" } else { primitive.agent.as_str() };
        // A path or a port can be used once on each node, unlike an address.
        let can_meet = |other: &&&Primitive<'_>| {
            let pinned = primitive.pinned_node().zip(other.pinned_node());
            is_global || pinned.is_none_or(|(one, other)| one == other)
        };
        for values in unique_values(primitive) {
            let names: Vec<&str> = values.iter().map(|(name, _)| *name).collect();
            let earlier = users.entry((scope, values)).or_default();
            if let Some(other) = earlier.iter().find(can_meet) {
                let (id, other) = (&primitive.def.id, &other.def.id);
                let message = format!(
                    "{id} has the same {} as {other}, but it must be unique.",
                    list(&names)
                );
                let step = "Correct or remove one of them. Stopping one can stop the other.";
                report.warn("duplicate-parameter", id, message, step);
            }
            earlier.push(primitive);
        }
    }
}

/// Each set of names and values that identifies the resource, if all of its values are known.
fn unique_values<'a>(primitive: &'a Primitive<'_>) -> Vec<Vec<(&'a str, &'a str)>> {
    let mut groups: BTreeMap<&str, Vec<&Parameter>> = BTreeMap::new();
    for parameter in primitive.description.iter().flat_map(|it| &it.metadata.parameters) {
        match &parameter.uniqueness {
            Uniqueness::None => {}
            Uniqueness::Unique => groups.entry(&parameter.name).or_default().push(parameter),
            Uniqueness::Group(group) => groups.entry(group).or_default().push(parameter),
        }
    }
    let value = |it: &'a Parameter| {
        let value = primitive.param(&it.name).or(it.default.as_deref())?;
        (!value.is_empty() && value != CIB_SECRET).then_some((it.name.as_str(), value))
    };
    // An agent often derives a default from the resource's ID, so defaults alone do not clash.
    let configured = groups
        .into_values()
        .filter(|group| group.iter().any(|it| primitive.param(&it.name).is_some()));
    configured.filter_map(|group| group.into_iter().map(value).collect()).collect()
}
