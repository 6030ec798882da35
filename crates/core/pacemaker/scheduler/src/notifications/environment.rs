//! The `notify_*` meta-attributes, which reach the agent as `OCF_RESKEY_CRM_meta_notify_*`.

use pcmk_types::Task;
use sched_model::sort::merge_sort;
use sched_model::{ActionFlags, Cluster, NodeIdx, Role, RscIdx};

use super::{TaskNotifications, require_if_executed};
use crate::common::nodes::allowed_by_name;

/// Instances, each with its node.
pub(super) type InstanceList = Vec<(RscIdx, Option<NodeIdx>)>;

/// The instances of a clone by their current role and by their scheduled action.
#[derive(Debug, Default)]
pub(super) struct NotifyEnvironment {
    pub(super) active: InstanceList,
    pub(super) inactive: InstanceList,
    pub(super) promoted: InstanceList,
    pub(super) unpromoted: InstanceList,
    pub(super) start: InstanceList,
    pub(super) stop: InstanceList,
    pub(super) promote: InstanceList,
    pub(super) demote: InstanceList,
    /// The resource whose allowed nodes are listed as available.
    pub(super) allowed_of: Option<RscIdx>,
    /// The meta-attributes that are derived from the lists.
    pub(super) meta: Vec<(&'static str, String)>,
}

impl NotifyEnvironment {
    /// The instances that execute a task.
    pub(super) fn subjects(&mut self, task: &Task) -> &mut InstanceList {
        match task {
            Task::Stop => &mut self.stop,
            Task::Start => &mut self.start,
            Task::Demote => &mut self.demote,
            _ => &mut self.promote,
        }
    }
}

/// Joins names with spaces. Upstream writes an empty list as a single space.
fn join_or_space(list: &[&str]) -> String {
    if list.is_empty() { " ".to_owned() } else { list.join(" ") }
}

/// Lists the primitives of `rsc` by role, and with `with_actions` also by their required actions.
pub(super) fn collect_instances(
    cluster: &Cluster,
    rsc: RscIdx,
    with_actions: bool,
    env: &mut NotifyEnvironment,
) {
    env.allowed_of.get_or_insert(rsc);
    let resource = &cluster[rsc];
    if !resource.children.is_empty() {
        for child in &resource.children {
            collect_instances(cluster, *child, with_actions, env);
        }
        return;
    }
    let entry = (rsc, resource.running_on.first().copied());
    match resource.role {
        Role::Stopped => env.inactive.push(entry),
        Role::Started => env.active.push(entry),
        Role::Unpromoted => {
            env.unpromoted.push(entry);
            env.active.push(entry);
        }
        Role::Promoted => {
            env.promoted.push(entry);
            env.active.push(entry);
        }
        Role::Unknown => {}
    }
    if !with_actions {
        return;
    }
    for action in resource.actions.iter().rev() {
        let action = &cluster.actions[*action];
        let Some(node) = action.node.filter(|_| !action.is(ActionFlags::OPTIONAL)) else {
            continue;
        };
        // [SCHED-62] Only a fencing stops a resource on an unclean node.
        let may_fence = cluster.options.fencing_enabled || !cluster.verdict.is_planned;
        let stops_unclean = action.task == Task::Stop && cluster[node].unclean && may_fence;
        if !stops_unclean && !action.is(ActionFlags::RUNNABLE) {
            continue;
        }
        let list = match action.task {
            Task::Start => &mut env.start,
            Task::Stop => &mut env.stop,
            Task::Promote => &mut env.promote,
            Task::Demote => &mut env.demote,
            _ => continue,
        };
        list.push((rsc, Some(node)));
    }
}

/// Derives the meta-attributes from the lists, and requires the pseudo-actions if any instance
/// executes the task.
pub(super) fn finish_environment(
    cluster: &mut Cluster,
    rsc: RscIdx,
    events: &TaskNotifications,
    env: &mut NotifyEnvironment,
) {
    let mut pairs = Vec::new();
    let mut list = |names: &[(&'static str, Option<&'static str>)], entries: &InstanceList| {
        for (resource, uname) in names {
            let (resources, nodes) = entry_names(cluster, entries, uname.is_some());
            pairs.push((*resource, resources));
            if let Some(uname) = uname {
                pairs.push((*uname, nodes));
            }
        }
    };
    list(&[("notify_stop_resource", Some("notify_stop_uname"))], &env.stop);
    list(&[("notify_start_resource", Some("notify_start_uname"))], &env.start);
    list(&[("notify_demote_resource", Some("notify_demote_uname"))], &env.demote);
    list(&[("notify_promote_resource", Some("notify_promote_uname"))], &env.promote);
    list(&[("notify_active_resource", Some("notify_active_uname"))], &env.active);
    let unpromoted = [
        ("notify_unpromoted_resource", Some("notify_unpromoted_uname")),
        ("notify_slave_resource", Some("notify_slave_uname")),
    ];
    list(&unpromoted, &env.unpromoted);
    let promoted = [
        ("notify_promoted_resource", Some("notify_promoted_uname")),
        ("notify_master_resource", Some("notify_master_uname")),
    ];
    list(&promoted, &env.promoted);
    list(&[("notify_inactive_resource", None)], &env.inactive);
    let available = env.allowed_of.map(|rsc| allowed_by_name(cluster, rsc)).unwrap_or_default();
    pairs.push(("notify_available_uname", node_names(cluster, &available, false)));
    if cluster[rsc].meta("container-attribute-target") == Some("host") {
        pairs.push(("notify_all_hosts", node_names(cluster, &cluster.node_order, true)));
    }
    pairs.push(("notify_all_uname", node_names(cluster, &cluster.node_order, false)));
    env.meta = pairs;
    require_if_executed(cluster, events, env);
}

/// The sorted IDs of the instances without duplicates, and the names of their nodes.
fn entry_names(cluster: &Cluster, entries: &InstanceList, with_nodes: bool) -> (String, String) {
    // Upstream builds its lists in reverse, which decides the order of equal entries.
    let latest_first: InstanceList = entries.iter().rev().copied().collect();
    let node_id = |node: Option<NodeIdx>| node.map(|node| &cluster[node].id);
    let sorted = merge_sort(&latest_first, &mut |a, b| {
        cluster[a.0].id.cmp(&cluster[b.0].id).then_with(|| match (node_id(a.1), node_id(b.1)) {
            (Some(one), Some(two)) => one.cmp(two),
            (one, two) => one.is_none().cmp(&two.is_none()),
        })
    });
    let (mut resources, mut nodes) = (Vec::new(), Vec::new());
    let mut last: Option<&str> = None;
    for (rsc, node) in sorted {
        if with_nodes && node.is_none() {
            continue;
        }
        let id: &str = &cluster[rsc].id;
        if last == Some(id) {
            continue;
        }
        last = Some(id);
        resources.push(id);
        nodes.extend(node.map(|node| &*cluster[node].name));
    }
    (join_or_space(&resources), join_or_space(&nodes))
}

/// Joins the names of nodes. With `hosts`, a guest is replaced by its host.
fn node_names(cluster: &Cluster, nodes: &[NodeIdx], hosts: bool) -> String {
    let name = |node: &NodeIdx| {
        let host = cluster.current_guest_container(*node).filter(|_| hosts).and_then(|container| {
            cluster[container].running_on.first().and_then(|_| cluster.current_node(container))
        });
        &*cluster[host.unwrap_or(*node)].name
    };
    join_or_space(&nodes.iter().map(name).collect::<Vec<_>>())
}
