//! [STATUS-6] Formats resources as XML, for API version 2.25, 2.38 or 2.42.

use sched_model::definition::ResourceKind;
use sched_model::{Cluster, Resource, RscFlags, RscIdx};

use crate::{Element, ShowOptions, StatusFilter, bundles, clones, primitive, resources};

/// The `resources` element, unless no resource is listed.
pub fn resource_list_xml(
    cluster: &Cluster,
    filter: &StatusFilter,
    show: ShowOptions,
) -> Option<Element> {
    let show = ShowOptions { brief: false, ..show };
    if show.by_node && !show.inactive {
        return None;
    }
    let listed = resources::listed(cluster, filter, show);
    let elements = listed.iter().flat_map(|rsc| resource_xml(cluster, *rsc, filter, show));
    (!listed.is_empty()).then(|| Element::new("resources").with_children(elements))
}

/// One resource, unfiltered.
pub fn resource_xml_alone(cluster: &Cluster, rsc: RscIdx, show: ShowOptions) -> Option<Element> {
    resource_xml(cluster, rsc, &StatusFilter::default(), show)
}

/// A resource of any kind, if it passes the filter.
pub(crate) fn resource_xml(
    cluster: &Cluster,
    rsc: RscIdx,
    filter: &StatusFilter,
    show: ShowOptions,
) -> Option<Element> {
    if !filter.includes(cluster, rsc, true) {
        return None;
    }
    match cluster[rsc].kind() {
        ResourceKind::Primitive => Some(primitive_xml(cluster, rsc, show)),
        ResourceKind::Group => group_xml(cluster, rsc, filter, show),
        ResourceKind::Clone => clone_xml(cluster, rsc, filter, show),
        ResourceKind::Bundle => bundle_xml(cluster, rsc, filter, show),
    }
}

fn description(resource: &Resource, show: ShowOptions) -> Option<&str> {
    resource.def.attr("description").filter(|_| show.resource_only || show.descriptions)
}

/// The value of the `maintenance` attribute, or `None` for API version 2.25. That schema has no
/// such attribute, and pcs refuses output that does not validate.
fn maintenance(cluster: &Cluster, resource: &Resource, show: ShowOptions) -> Option<String> {
    show.has_newer_api(cluster).then(|| resource.is(RscFlags::MAINTENANCE).to_string())
}

fn primitive_xml(cluster: &Cluster, rsc: RscIdx, show: ShowOptions) -> Element {
    let resource = &cluster[rsc];
    let (class, provider, kind) = resource.def.agent().unwrap_or(("unknown", None, "unknown"));
    let agent = match provider {
        Some(provider) => format!("{class}:{provider}:{kind}"),
        None => format!("{class}:{kind}"),
    };
    let locked = resource.lock_node.map(|node| cluster[node].name.to_string());
    let element = Element::new("resource")
        .with("id", resource.display_id())
        .with("resource_agent", agent)
        .with("role", primitive::shown_state(cluster, rsc, show))
        .with_opt("target_role", resource.meta("target-role"))
        .flag("active", cluster.is_active(rsc, true))
        .flag("orphaned", resource.is(RscFlags::REMOVED))
        .with_opt("removed", removed(cluster, resource.is(RscFlags::REMOVED)))
        .flag("blocked", resource.is(RscFlags::BLOCKED))
        .with_opt("maintenance", maintenance(cluster, resource, show))
        .flag("managed", resource.is(RscFlags::MANAGED))
        .flag("failed", resource.is(RscFlags::FAILED))
        .flag("failure_ignored", resource.is(RscFlags::IGNORE_FAILURE))
        .with("nodes_running_on", resource.running_on.len().to_string())
        .with_opt("pending", primitive::shown_task(resource, show))
        .with_opt("locked_to", locked)
        .with_opt("description", description(resource, show));
    element.with_children(resource.running_on.iter().map(|node| {
        let node = &cluster[*node];
        Element::new("node")
            .with("name", &*node.name)
            .with("id", &*node.id)
            .flag("cached", node.online)
    }))
}

fn group_xml(
    cluster: &Cluster,
    rsc: RscIdx,
    filter: &StatusFilter,
    show: ShowOptions,
) -> Option<Element> {
    let resource = &cluster[rsc];
    let members = resources::shown_members(cluster, rsc, filter, show);
    let first = members.first()?;
    // Pacemaker 2.1.9 counts from the first member that is shown, 2.1.5 counts all members.
    let counted =
        resource.children.iter().skip_while(|child| show.has_newer_api(cluster) && *child != first);
    let element = Element::new("group")
        .with("id", &*resource.id)
        .with("number_resources", counted.count().to_string())
        .with_opt("maintenance", maintenance(cluster, resource, show))
        .flag("managed", resource.is(RscFlags::MANAGED))
        .flag("disabled", cluster.is_disabled(rsc))
        .with_opt("description", description(resource, show));
    let members = members.iter().filter_map(|child| resource_xml(cluster, *child, filter, show));
    Some(element.with_children(members))
}

fn clone_xml(
    cluster: &Cluster,
    rsc: RscIdx,
    filter: &StatusFilter,
    show: ShowOptions,
) -> Option<Element> {
    let resource = &cluster[rsc];
    let children = clones::instances(cluster, rsc, filter);
    let of_instance =
        || resource.children.first().and_then(|child| cluster[*child].meta("target-role"));
    let element = Element::new("clone")
        .with("id", &*resource.id)
        .flag("multi_state", resource.is(RscFlags::PROMOTABLE))
        .flag("unique", resource.is(RscFlags::UNIQUE))
        .with_opt("maintenance", maintenance(cluster, resource, show))
        .flag("managed", resource.is(RscFlags::MANAGED))
        .flag("disabled", cluster.is_disabled(rsc))
        .flag("failed", resource.is(RscFlags::FAILED))
        .flag("failure_ignored", resource.is(RscFlags::IGNORE_FAILURE))
        .with_opt("target_role", resource.meta("target-role").or_else(of_instance))
        .with_opt("description", description(resource, show));
    let all = filter.all_resources();
    let instances = children.iter().filter_map(|child| resource_xml(cluster, *child, &all, show));
    (!children.is_empty()).then(|| element.with_children(instances))
}

fn bundle_xml(
    cluster: &Cluster,
    rsc: RscIdx,
    filter: &StatusFilter,
    show: ShowOptions,
) -> Option<Element> {
    let resource = &cluster[rsc];
    let configured = &resource.as_bundle()?.config;
    let replicas = bundles::shown_replicas(cluster, rsc, filter);
    let element = Element::new("bundle")
        .with("id", &*resource.id)
        .with("type", configured.agent.name())
        .with_opt("image", configured.image.as_deref())
        .flag("unique", resource.is(RscFlags::UNIQUE))
        .with_opt("maintenance", maintenance(cluster, resource, show))
        .flag("managed", resource.is(RscFlags::MANAGED))
        .flag("failed", resource.is(RscFlags::FAILED))
        .with_opt("description", description(resource, show));
    let inside = replicas.iter().map(|replica| {
        let parts = bundles::shown_parts(cluster, rsc, replica, filter);
        let parts = parts.into_iter().filter_map(|part| resource_xml(cluster, part, filter, show));
        Element::new("replica").with("id", replica.offset.to_string()).with_children(parts)
    });
    (!replicas.is_empty()).then(|| element.with_children(inside))
}

/// The value of the `removed` attribute, or `None` before API version 2.42. That version prints it
/// in addition to the older `orphan` and `orphaned`.
pub(crate) fn removed(cluster: &Cluster, is_removed: bool) -> Option<String> {
    cluster.feature_set.has_fencing_names().then(|| is_removed.to_string())
}
