//! Bundles: a line for each replica, or all that it is made of.

use sched_model::resource::Replica;
use sched_model::{Cluster, RscFlags, RscIdx};

use crate::entry::Entry;
use crate::{Only, Show, primitive, resources};

pub(crate) fn entry(cluster: &Cluster, rsc: RscIdx, only: &Only, show: Show) -> Option<Entry> {
    let resource = &cluster[rsc];
    let bundle = resource.as_bundle()?;
    if !only.has(cluster, rsc, true) {
        return None;
    }
    let mut headed = false;
    let mut entries = Vec::new();
    for replica in shown_replicas(cluster, rsc, only) {
        let parts = shown_parts(cluster, rsc, replica, only);
        headed = true;
        if show.implicit || !only.names(resource) {
            let several = bundle.replicas.len() > 1;
            let title = several.then(|| format!("Replica[{}]", replica.offset));
            let show = Show { implicit: true, ..show };
            let inside =
                parts.iter().filter_map(|part| resources::entry(cluster, *part, only, show));
            entries.push(Entry::Part { title, entries: inside.collect() });
        } else {
            entries.extend(in_short(cluster, replica, show));
        }
    }
    headed.then(|| Entry::list(title(cluster, rsc, show), entries))
}

/// The replicas that are shown.
pub(crate) fn shown_replicas<'c>(
    cluster: &'c Cluster,
    rsc: RscIdx,
    only: &Only,
) -> Vec<&'c Replica> {
    let whole = only.names(&cluster[rsc]);
    let replicas = cluster[rsc].as_bundle().into_iter().flat_map(|bundle| &bundle.replicas);
    let shown = |replica: &&Replica| {
        !only.is_elsewhere(cluster, replica.container)
            && (whole || !shown_parts(cluster, rsc, replica, only).is_empty())
    };
    replicas.filter(shown).collect()
}

/// What a replica is made of, as far as it is shown: address, primitive,
/// container, connection.
pub(crate) fn shown_parts(
    cluster: &Cluster,
    rsc: RscIdx,
    replica: &Replica,
    only: &Only,
) -> Vec<RscIdx> {
    let whole = only.names(&cluster[rsc]);
    let parts = [replica.ip, replica.child, Some(replica.container), replica.remote];
    parts.into_iter().flatten().filter(|part| only.has(cluster, *part, whole)).collect()
}

/// The primitive inside (or the container), under the replica's name and with
/// its address, where the container is.
fn in_short(cluster: &Cluster, replica: &Replica, show: Show) -> Option<Entry> {
    let rsc = replica.child.unwrap_or(replica.container);
    let named = &cluster[replica.remote.unwrap_or(replica.container)];
    let mut name = named.shown_id().to_string();
    if let Some(address) = &replica.ip_address {
        name.push_str(&format!(" ({address})"));
    }
    primitive::named_entry(cluster, rsc, &name, cluster.current_node(replica.container), show)
}

fn title(cluster: &Cluster, rsc: RscIdx, show: Show) -> String {
    let resource = &cluster[rsc];
    let bundle = resource.as_bundle();
    let image = bundle.and_then(|bundle| bundle.configured.image.as_deref()).unwrap_or_default();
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
