//! `--locate`, `--get-parameter` and `--get-property`.

use std::sync::Arc;

use ha_xml::Element;
use sched_model::{Cluster, NodeIdx, ResourceKind, Role, RscFlags, RscIdx};
use status::ShowOptions;

use super::args::{Args, AttributeKind};
use super::error::CommandError;
use super::session::Session;
use crate::cib_source::CibLocation;
use crate::output::Output;

/// `--locate`: prints the nodes on which the resource is active.
pub(super) fn locate(
    session: &mut Session,
    name: &str,
    args: &Args,
    output: &mut Output,
) -> Result<(), CommandError> {
    status::include_offline_members(&mut session.cluster);
    let (cluster, rsc) = (&session.cluster, session.resource()?);
    let nodes = active_nodes(cluster, rsc, name);
    if nodes.is_empty() && !args.quiet && !output.is_xml() {
        output.error(&format!("resource {name} is NOT running"));
    }
    let is_live =
        args.xml_file.is_none() && matches!(CibLocation::from_environment(), CibLocation::Live);
    let show = ShowOptions { is_live, ..ShowOptions::default() };
    let promoted = if show.has_legacy_roles(cluster) { " Master" } else { " Promoted" };
    for (node, is_promoted) in &nodes {
        let node = &cluster[*node].name;
        let role = if *is_promoted { promoted } else { "" };
        output.line(&match args.quiet {
            true => node.to_string(),
            false => format!("resource {name} is running on: {node}{role}"),
        });
    }
    let elements = nodes.iter().map(|(node, is_promoted)| {
        let element = Element::new("node").text(&cluster[*node].name);
        element.with_opt("state", is_promoted.then_some("promoted"))
    });
    output.element(Element::new("nodes").with("resource", name).with_children(elements));
    Ok(())
}

/// The nodes on which a resource is active, in upstream's order, each with whether it is promoted
/// there. All instances count for a clone, and for an anonymous instance that `name` gives without
/// its number.
pub(super) fn active_nodes(cluster: &Cluster, rsc: RscIdx, name: &str) -> Vec<(NodeIdx, bool)> {
    let resource = &cluster[rsc];
    let top = cluster.uber_parent(rsc);
    let is_base_name = cluster[top].kind() == ResourceKind::Clone
        && !resource.is(RscFlags::UNIQUE)
        && resource.history_name.as_deref() == Some(name)
        && *resource.id != *name;
    let clone = match resource.kind() {
        ResourceKind::Clone => Some(rsc),
        _ if is_base_name => Some(top),
        _ => None,
    };
    let is_promoted = |rsc: RscIdx| cluster.state(rsc, true) == Role::Promoted;
    let Some(clone) = clone else {
        let nodes = resource.running_on.iter().rev();
        return nodes.map(|node| (*node, is_promoted(rsc))).collect();
    };
    let promotable = cluster[clone].is(RscFlags::PROMOTABLE);
    let mut nodes = Vec::new();
    for child in &cluster[clone].children {
        let promoted = promotable && is_promoted(*child);
        nodes.extend(cluster[*child].running_on.iter().map(|node| (*node, promoted)));
    }
    nodes.reverse();
    nodes
}

/// `--get-parameter`. A missing attribute is reported, but is not a failure.
pub(super) fn get_parameter(
    session: &mut Session,
    name: &str,
    kind: AttributeKind,
    output: &mut Output,
) -> Result<(), CommandError> {
    let rsc = session.resource()?;
    let cluster = &mut session.cluster;
    // Rules may make a parameter depend on the node.
    let (node, count, _) = cluster.active_node(rsc);
    let node = node.filter(|_| count <= 1);
    let id = Arc::clone(&cluster[rsc].id);
    if count > 1 {
        output.error(&format!(
            "{id} is active on more than one node, returning the default value for {name}"
        ));
    }
    let value = match kind {
        AttributeKind::Instance => {
            sched_model::attributes::get_attr(&cluster.params(rsc, node), name).map(str::to_owned)
        }
        // The scheduler adds defaults for these to a clone, so read the configured values instead.
        AttributeKind::Meta
            if cluster[rsc].kind() == sched_model::ResourceKind::Clone
                && matches!(name, "resource-stickiness" | "globally-unique") =>
        {
            let mut all = sched_model::attributes::Attrs::new();
            cluster[rsc].def.meta.fill(&mut all, &cluster.rule_context());
            cluster.rsc_defaults.fill(&mut all, &cluster.rule_context());
            sched_model::attributes::get_attr(&all, name).map(str::to_owned)
        }
        AttributeKind::Meta => cluster[rsc].meta(name).map(str::to_owned),
        AttributeKind::Element => cluster[rsc].def.attr(name).map(str::to_owned),
        AttributeKind::Utilization => {
            let mut all = sched_model::attributes::Attrs::new();
            // A clone has no utilization of its own.
            let instance = cluster[rsc]
                .children
                .first()
                .filter(|_| cluster[rsc].kind() == ResourceKind::Clone);
            cluster[*instance.unwrap_or(&rsc)]
                .def
                .utilization
                .fill(&mut all, &cluster.rule_context());
            sched_model::attributes::get_attr(&all, name).map(str::to_owned)
        }
    };
    let Some(value) = value else {
        output.error(&format!("Attribute '{name}' not found for '{id}'"));
        return Ok(());
    };
    output.line(&value);
    output.element(item_list("attributes", name, &value));
    Ok(())
}

fn item_list(title: &'static str, name: &str, value: &str) -> Element {
    let item = Element::new("item").with("name", name).text(value);
    Element::new("list").with("name", title).with("count", "1").child(item)
}

/// `--get-property`: prints an XML attribute of the resource, if it has it.
pub(super) fn get_property(
    session: &Session,
    name: &str,
    output: &mut Output,
) -> Result<(), CommandError> {
    let rsc = session.resource()?;
    if let Some(value) = session.cluster[rsc].def.attr(name) {
        output.line(value);
        output.element(item_list("properties", name, value));
    }
    Ok(())
}
