//! `--why` and `--explain`: show why resources are not running.

use std::io::IsTerminal;

use ha_xml::Element;
use sched_model::{Cluster, LocationKind, NodeIdx, Role, RscFlags, RscIdx};

use super::args::Args;
use super::error::CommandError;
use super::session::{Session, current_unpack_options};
use crate::explain;
use crate::output::{Format, Output};

/// Prints whether each selected resource is running, and the settings that may keep it stopped.
pub(super) fn why(
    session: &Session,
    resource: Option<&str>,
    args: &Args,
    output: &mut Output,
) -> Result<(), CommandError> {
    let cluster = &session.cluster;
    let is_running = |rsc: RscIdx| !cluster.locations(rsc, LocationKind::Current).is_empty();
    let state = |rsc: RscIdx| if is_running(rsc) { "running" } else { "not running" };
    // The output for a file equals upstream's.
    for id in blocked_ids(cluster, session.rsc).iter().filter(|_| session.cib.is_live()) {
        output.error(&format!("warning: {id} is blocked. Run `systole why {id}`."));
    }
    let mut reason = Element::new("reason");
    let is_instance = resource.is_some_and(|name| name.contains(':'));
    let active = session.rsc.filter(|_| !is_instance).and_then(|rsc| active_instance(session, rsc));
    match (active.or(session.rsc), session.node) {
        (None, None) => {
            let mut elements = Vec::new();
            for rsc in &cluster.top_level {
                let id = &cluster[*rsc].id;
                output.line(&format!("Resource {id} is {}", state(*rsc)));
                let element = Element::new("resource").with("id", &**id);
                let element = element.flag("running", is_running(*rsc));
                elements.push(element.child(print_checks(cluster, *rsc, None, output)));
            }
            reason = reason.child(Element::new("resources").with_children(elements));
        }
        (Some(rsc), None) => {
            output.line(&format!("Resource {} is {}", cluster[rsc].id, state(rsc)));
            reason = reason.flag("running", is_running(rsc));
            reason = reason.child(print_checks(cluster, rsc, None, output));
        }
        (Some(rsc), Some(node)) => {
            let is_here = cluster.locations(rsc, LocationKind::Current).contains(&node);
            let not = if is_here { "" } else { "not " };
            let (id, host) = (&cluster[rsc].id, &cluster[node].name);
            output.line(&format!("Resource {id} is {not}running on host {host}"));
            reason = reason.with_opt("running_on", is_here.then_some(&**host));
            reason = reason.child(print_checks(cluster, rsc, Some(node), output));
        }
        (None, Some(node)) => {
            let host = &cluster[node].name;
            let mut elements = Vec::new();
            for rsc in &cluster[node].running {
                let id = &cluster[*rsc].id;
                output.line(&format!("Resource {id} is running on host {host}"));
                let element = Element::new("resource").with("id", &**id).flag("running", true);
                let checked = print_checks(cluster, *rsc, Some(node), output);
                elements.push(element.with("host", &**host).child(checked));
            }
            reason = reason.child(Element::new("resources").with_children(elements));
        }
    }
    output.element(reason);
    if args.explain {
        return explain(session, resource, output);
    }
    suggest_explain(session, output);
    Ok(())
}

/// The top-level resources with a blocked member, or only that of `selected`. A blocked resource
/// counts as running, even after a failure.
fn blocked_ids(cluster: &Cluster, selected: Option<RscIdx>) -> Vec<&str> {
    let blocked = cluster.top_level.iter().filter(|rsc| {
        selected.is_none_or(|it| cluster.outermost(it) == **rsc)
            && cluster.any_has(**rsc, RscFlags::BLOCKED)
    });
    blocked.map(|rsc| &*cluster[*rsc].id).collect()
}

/// The instance of an anonymous clone's resource that is active on `--node`, or else on any node.
fn active_instance(session: &Session, rsc: RscIdx) -> Option<RscIdx> {
    let cluster = &session.cluster;
    let clone = Some(cluster.uber_parent(rsc)).filter(|it| cluster.is_anonymous_clone(*it))?;
    let instances = cluster[clone].children.iter();
    instances.filter_map(|it| cluster.find_in_instance(*it, &cluster[rsc].def.id)).find(|it| {
        let nodes = cluster.locations(*it, LocationKind::Current);
        nodes.iter().any(|node| session.node.is_none_or(|wanted| wanted == *node))
    })
}

/// Suggests `--explain` if `--why` gave no reason for the resource that was named, or for one
/// that is stopped. The hint goes only to a terminal, so that scripts read the same stdout and
/// stderr as from Pacemaker's tool.
fn suggest_explain(session: &Session, output: &mut Output) {
    if output.format() != Format::Text || output.is_quiet() || !std::io::stderr().is_terminal() {
        return;
    }
    let cluster = &session.cluster;
    let has_no_reason = |rsc: RscIdx| findings(cluster, rsc, session.node).0.is_empty();
    let is_stopped = |rsc: RscIdx| cluster.locations(rsc, LocationKind::Current).is_empty();
    let needs_hint = match (session.rsc, session.node) {
        (Some(rsc), _) => has_no_reason(rsc),
        (None, None) => cluster.top_level.iter().any(|rsc| is_stopped(*rsc) && has_no_reason(*rsc)),
        (None, Some(_)) => false,
    };
    if needs_hint {
        output.error("Add --explain to see the scheduler's reasons and the next step.");
    }
}

/// Prints the scheduler's decision for the resource, or for all resources, with its reasons.
fn explain(
    session: &Session,
    resource: Option<&str>,
    output: &mut Output,
) -> Result<(), CommandError> {
    let cluster = &session.cluster;
    // Without an instance number, the name of a cloned resource means all of its instances.
    let is_instance = resource.is_some_and(|name| name.contains(':'));
    let selection = match session.rsc {
        Some(rsc) if is_instance => explain::ExplainScope::Only(vec![cluster[rsc].id.to_string()]),
        Some(rsc) => explain::ExplainScope::Only(vec![cluster[rsc].display_id().to_owned()]),
        None => explain::ExplainScope::All,
    };
    let explanation = explain::explain_cib(&cluster.document, current_unpack_options(), &selection)
        .map_err(CommandError::Explain)?;
    if let Some((entry, element)) = explanation {
        let mut text = String::new();
        entry.write(0, &mut text);
        output.text(&text);
        output.element(element);
    }
    Ok(())
}

/// Prints the settings that may keep a resource stopped, or keep the cluster from managing it.
/// Returns them as XML too.
pub(super) fn print_checks(
    cluster: &Cluster,
    rsc: RscIdx,
    node: Option<NodeIdx>,
    output: &mut Output,
) -> Element {
    let (lines, element) = findings(cluster, rsc, node);
    for line in &lines {
        output.line(line);
    }
    element
}

/// The results of [`print_checks`], as lines of text and as XML.
fn findings(cluster: &Cluster, rsc: RscIdx, node: Option<NodeIdx>) -> (Vec<String>, Element) {
    let mut lines = Vec::new();
    let resource = &cluster[rsc];
    let top = cluster.uber_parent(rsc);
    let name = &cluster[top].id;
    let mut element = Element::new("check").with("id", &**name);
    match Role::parse(resource.meta("target-role")) {
        Role::Stopped => {
            lines.push(format!("Configuration specifies '{name}' should remain stopped"));
            element = element.flag("remain_stopped", true);
        }
        Role::Unpromoted if cluster[top].is(RscFlags::PROMOTABLE) => {
            lines.push(format!("Configuration specifies '{name}' should not be promoted"));
            element = element.flag("promotable", false);
        }
        _ => {}
    }
    if resource.meta("is-managed").is_some_and(|value| !pcmk_types::boolean::is_true(value)) {
        lines.push(format!(
            "Configuration prevents cluster from stopping or starting unmanaged '{name}'"
        ));
        element = element.flag("unmanaged", true);
    }
    if let Some(lock) = resource.lock_node {
        let lock = &cluster[lock].name;
        lines.push(format!("'{name}' is locked to node {lock} due to shutdown"));
        element = element.with("locked-to", &**lock);
    }
    if is_unhealthy(cluster, rsc, node) {
        let strategy = &cluster.options.health_name;
        lines.push(format!(
            "'{name}' cannot run on unhealthy nodes due to node-health-strategy='{strategy}'"
        ));
        element = element.flag("unhealthy", true);
    }
    (lines, element)
}

/// Whether the node health strategy excludes `node`, or else all nodes on which the resource is
/// allowed.
fn is_unhealthy(cluster: &Cluster, rsc: RscIdx, node: Option<NodeIdx>) -> bool {
    if pcmk_types::boolean::is_true(cluster[cluster.outermost(rsc)].meta("allow-unhealthy-nodes")) {
        return false;
    }
    match node {
        Some(node) => cluster.is_excluded_by_health(node),
        None => {
            let mut allowed = cluster[rsc].allowed.iter().peekable();
            allowed.peek().is_some() && allowed.all(|(node, _)| cluster.is_excluded_by_health(node))
        }
    }
}

#[cfg(test)]
mod tests {
    use ha_xml::Document;

    use super::*;

    #[test]
    fn health_is_no_reason_for_a_resource_that_allows_unhealthy_nodes() {
        let cib = "<cib><configuration><crm_config><cluster_property_set id='o'><nvpair id='s' \
            name='node-health-strategy' value='migrate-on-red'/></cluster_property_set></crm_config>\
            <nodes><node id='1' uname='n1'><instance_attributes id='i'><nvpair id='h' \
            name='#health-x' value='red'/></instance_attributes></node></nodes><resources>\
            <primitive id='a' class='lsb' type='a'><meta_attributes id='m'><nvpair id='u' \
            name='allow-unhealthy-nodes' value='true'/></meta_attributes></primitive>\
            <primitive id='b' class='lsb' type='b'/></resources></configuration><status>\
            <node_state id='1' uname='n1' in_ccm='5' crmd='5' join='member'/></status></cib>";
        let cluster =
            Cluster::unpack(&Document::parse(cib.as_bytes()).unwrap(), 100, false).unwrap();
        let found = ["a", "b"].map(|id| is_unhealthy(&cluster, cluster.find(id).unwrap(), None));
        assert_eq!(found, [false, true]);
    }

    #[test]
    fn a_group_counts_as_blocked_with_its_member() {
        let cib = "<cib have-quorum='1'><configuration><crm_config><cluster_property_set id='o'><nvpair \
            id='s' name='stonith-enabled' value='false'/></cluster_property_set></crm_config><nodes>\
            <node id='1' uname='n1'/></nodes><resources><group id='g'><primitive id='a' class='lsb' \
            type='a'/></group><primitive id='b' class='lsb' type='b'/></resources></configuration>\
            <status><node_state id='1' uname='n1' in_ccm='5' crmd='5' join='member' expected='member'>\
            <lrm><lrm_resources><lrm_resource id='a' class='lsb' type='a'><lrm_rsc_op id='a_last_0' \
            operation='stop' interval='0' call-id='2' rc-code='1' op-status='0' \
            transition-key='1:1:0:x'/></lrm_resource></lrm_resources></lrm></node_state></status></cib>";
        let cluster =
            Cluster::unpack(&Document::parse(cib.as_bytes()).unwrap(), 100, false).unwrap();
        let found = ["a", "b", "none"].map(|id| blocked_ids(&cluster, cluster.find(id)));
        assert_eq!(found, [&["g"][..], &[], &["g"]]);
    }
}
