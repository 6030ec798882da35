//! Finds cluster properties and meta-attributes that have no effect, such as misspelt ones.

use ha_xml::{Document, NodeRef};
use pcmk_types::FeatureSet;
use pcmk_types::boolean::parse_boolean;
use pcmk_types::options::{OptionSpec, cluster, primitive};
use sched_model::Cluster;

use crate::audit::spelling::{advice, similar_name};
use crate::audit::{Report, acknowledge, constraints, section, subtree};

/// The meta-attributes of all resources that `primitive::ALL` does not list.
const RESOURCE: [&str; 6] =
    ["description", "provides", "restart-type", "interval-origin", "container", "external-ip"];
const GROUP: [&str; 2] = ["ordered", "collocated"];
/// The options of a clone that also have an effect on the resources inside it.
const INSTANCE: [&str; 2] = ["notify", "globally-unique"];
#[rustfmt::skip]
const CLONE: [&str; 11] = [
    "clone-max", "clone-min", "clone-node-max", "clone-state", "interleave", "ordered",
    "promotable", "promoted-max", "promoted-node-max", "master-max", "master-node-max",
];
#[rustfmt::skip]
const OPERATION: [&str; 12] = [
    "timeout", "interval", "interval-origin", "start-delay", "on-fail", "enabled", "role",
    "record-pending", "description", "requires", "role_after_failure", "allow-migrate",
];

pub(crate) fn check(cib: &Document, report: &mut Report) {
    check_properties(cib, report);
    let mut common: Vec<&str> =
        primitive::ALL.iter().map(OptionSpec::name).chain(RESOURCE).collect();
    common.extend(constraints::rule_inputs(cib, "meta"));
    let sets = ["resources", "rsc_defaults", "op_defaults"]
        .into_iter()
        .flat_map(|name| section(cib, name))
        .flat_map(subtree)
        .filter(|it| it.is("meta_attributes"));
    for (set, owner) in sets.filter_map(|set| Some((set, set.parent()?))) {
        let (id, known) = (owner.xml_id().unwrap_or(owner.name()), options_of(owner, &common));
        for name in names_in(set) {
            if !known.contains(&name) {
                let step = if CLONE.contains(&name) || INSTANCE.contains(&name) {
                    "Set it on a clone instead.".into()
                } else {
                    advice(similar_name(name, known.iter().copied()))
                };
                let message =
                    format!("{id} has the meta-attribute {name}, which is not one of its options.");
                report.warn("unknown-option", id, message, &step);
            }
        }
        if (owner.is("op") || owner.is("op_defaults")) && set.elements().any(is_disabling) {
            let message =
                format!("{id} has enabled=false as a meta-attribute, which has no effect.");
            report.warn("unknown-option", id, message, "Set it in the <op> element itself.");
        }
    }
}

fn is_disabling(pair: NodeRef<'_>) -> bool {
    pair.attr("name") == Some("enabled")
        && pair.attr("value").and_then(parse_boolean) == Some(false)
}

/// The scheduler needs the time at which a node became a member.
pub(crate) fn check_pending_timeout(cib: &Document, cluster: &Cluster, report: &mut Report) {
    let feature_set = cib.root().attr("crm_feature_set").map(FeatureSet::parse);
    let lacks_times = feature_set.is_some_and(|it| !it.reads_node_state_timestamps());
    if lacks_times && cluster.options.node_pending_timeout > 0 {
        let name = cluster::NODE_PENDING_TIMEOUT.name();
        let message = format!("{name} has no effect below feature set 3.18.0.");
        let step = "Raise the feature set once you no longer need a rollback.";
        report.warn("configuration-warning", name, message, step);
    }
}

fn options_of<'a>(owner: NodeRef<'_>, common: &[&'a str]) -> Vec<&'a str> {
    let is_in = |name| owner.ancestors().any(|it| it.is(name));
    let instance: &[&str] = if is_in("clone") || is_in("master") { &INSTANCE } else { &[] };
    match owner.name() {
        "op" | "op_defaults" => OPERATION.into(),
        "primitive" if !is_in("bundle") => [common, instance].concat(),
        "group" => [common, instance, &GROUP].concat(),
        _ => [common, &INSTANCE, &GROUP, &CLONE].concat(),
    }
}

fn check_properties(cib: &Document, report: &mut Report) {
    // The scheduler itself warns about a name that needs a newer feature set.
    let newest = FeatureSet::new(3, 20, 5);
    let names =
        |it: &OptionSpec| [Some(it.name()), it.former_name(), it.at(newest).map(|it| it.name())];
    let mut known: Vec<&str> = cluster::ALL.iter().flat_map(names).flatten().collect();
    known.extend(["last-lrm-refresh", acknowledge::PROPERTY]);
    for set in section(cib, "crm_config") {
        for name in names_in(set) {
            if known.contains(&name) || name.starts_with(acknowledge::PROPERTY) {
                continue;
            }
            let similar = similar_name(name, known.iter().copied());
            let meta_name = name.trim_start_matches("default-");
            let step = if primitive::ALL.iter().any(|it| it.name() == meta_name) {
                format!("Set {meta_name} in rsc_defaults instead.")
            } else if similar.is_some() || set.xml_id() == Some("cib-bootstrap-options") {
                advice(similar)
            } else {
                // Agents such as mysql keep their state in sets of their own.
                continue;
            };
            let message =
                format!("The cluster property {name} is unknown, so the cluster ignores it.");
            report.warn("unknown-option", name, message, &step);
        }
    }
}

fn names_in(set: NodeRef<'_>) -> impl Iterator<Item = &str> {
    set.elements().filter_map(|it| it.attr("name"))
}
