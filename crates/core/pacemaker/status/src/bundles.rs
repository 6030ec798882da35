//! [STATUS-4] Formats a bundle, with one line for each replica or with all of its parts.

use sched_model::resource::Replica;
use sched_model::{Cluster, RscFlags, RscIdx};

use crate::output_item::OutputItem;
use crate::{ShowOptions, StatusFilter, primitive, resources};

pub(crate) fn entry(
    cluster: &Cluster,
    rsc: RscIdx,
    filter: &StatusFilter,
    show: ShowOptions,
) -> Option<OutputItem> {
    let resource = &cluster[rsc];
    let bundle = resource.as_bundle()?;
    if !filter.includes(cluster, rsc, true) {
        return None;
    }
    let mut has_title = false;
    let mut entries = Vec::new();
    for replica in shown_replicas(cluster, rsc, filter) {
        let parts = shown_parts(cluster, rsc, replica, filter);
        has_title = true;
        if show.implicit || !filter.names_directly(resource) {
            let several = bundle.replicas.len() > 1;
            let title = several.then(|| format!("Replica[{}]", replica.offset));
            let show = ShowOptions { implicit: true, ..show };
            let inside =
                parts.iter().filter_map(|part| resources::entry(cluster, *part, filter, show));
            entries.push(OutputItem::Sublist { title, entries: inside.collect() });
        } else {
            entries.extend(replica_line(cluster, replica, show));
        }
    }
    has_title.then(|| OutputItem::list(title(cluster, rsc, show), entries))
}

/// The replicas that pass the filter.
pub(crate) fn shown_replicas<'c>(
    cluster: &'c Cluster,
    rsc: RscIdx,
    filter: &StatusFilter,
) -> Vec<&'c Replica> {
    let is_bundle_selected = filter.names_directly(&cluster[rsc]);
    let replicas = cluster[rsc].as_bundle().into_iter().flat_map(|bundle| &bundle.replicas);
    let is_visible = |replica: &&Replica| {
        !filter.runs_only_on_hidden_nodes(cluster, replica.container)
            && (is_bundle_selected || !shown_parts(cluster, rsc, replica, filter).is_empty())
    };
    replicas.filter(is_visible).collect()
}

/// The parts of a replica that pass the filter, in the order: IP address, primitive, container,
/// connection.
pub(crate) fn shown_parts(
    cluster: &Cluster,
    rsc: RscIdx,
    replica: &Replica,
    filter: &StatusFilter,
) -> Vec<RscIdx> {
    let is_bundle_selected = filter.names_directly(&cluster[rsc]);
    let parts = [replica.ip, replica.child, Some(replica.container), replica.remote];
    parts
        .into_iter()
        .flatten()
        .filter(|part| filter.includes(cluster, *part, is_bundle_selected))
        .collect()
}

/// A replica in one line: the state of its primitive, or else of its container, with the replica's
/// name, address and host.
fn replica_line(cluster: &Cluster, replica: &Replica, show: ShowOptions) -> Option<OutputItem> {
    let rsc = replica.child.unwrap_or(replica.container);
    let name_source = &cluster[replica.remote.unwrap_or(replica.container)];
    let mut name = name_source.display_id().to_string();
    if let Some(address) = &replica.ip_address {
        name.push_str(&format!(" ({address})"));
    }
    primitive::named_entry(cluster, rsc, &name, cluster.current_node(replica.container), show)
}

fn title(cluster: &Cluster, rsc: RscIdx, show: ShowOptions) -> String {
    let resource = &cluster[rsc];
    let bundle = resource.as_bundle();
    let image = bundle.and_then(|bundle| bundle.config.image.as_deref()).unwrap_or_default();
    let several = bundle.is_some_and(|bundle| bundle.replicas.len() > 1);
    let set = if several { " set" } else { "" };
    let unique = if resource.is(RscFlags::UNIQUE) { " (unique)" } else { "" };
    let managed = if resource.is(RscFlags::MAINTENANCE) {
        " (maintenance)"
    } else if !resource.is(RscFlags::MANAGED) {
        " (unmanaged)"
    } else {
        ""
    };
    let description = resources::description(cluster, rsc, show);
    format!("Container bundle{set}: {} [{image}]{unique}{description}{managed}", resource.id)
}
