//! The `notify_*` meta-attributes, which reach the agent as `OCF_RESKEY_CRM_meta_notify_*`.

use pcmk_types::Task;
use sched_model::sort::merge_sort;
use sched_model::{ActionFlags, Cluster, NodeIdx, Role, RscIdx};

use super::{Notes, require_notes};
use crate::common::nodes::allowed_by_name;

/// Instances and where they are.
pub(super) type Entries = Vec<(RscIdx, Option<NodeIdx>)>;

/// What is told: who does what where.
#[derive(Debug, Default)]
pub(super) struct NotifyEnvironment {
    pub(super) active: Entries,
    pub(super) inactive: Entries,
    pub(super) promoted: Entries,
    pub(super) unpromoted: Entries,
    pub(super) start: Entries,
    pub(super) stop: Entries,
    pub(super) promote: Entries,
    pub(super) demote: Entries,
    pub(super) allowed_of: Option<RscIdx>,
    pub(super) pairs: Vec<(&'static str, String)>,
}

impl NotifyEnvironment {
    /// The instances that execute a task.
    pub(super) fn subjects(&mut self, task: &Task) -> &mut Entries {
        match task {
            Task::Stop => &mut self.stop,
            Task::Start => &mut self.start,
            Task::Demote => &mut self.demote,
            _ => &mut self.promote,
        }
    }
}

/// Words in a row; a space where there is none.
fn words(list: &[&str]) -> String {
    if list.is_empty() { " ".to_owned() } else { list.join(" ") }
}

pub(super) fn collect(
    cluster: &Cluster,
    rsc: RscIdx,
    with_actions: bool,
    told: &mut NotifyEnvironment,
) {
    told.allowed_of.get_or_insert(rsc);
    let resource = &cluster[rsc];
    if !resource.children.is_empty() {
        for child in &resource.children {
            collect(cluster, *child, with_actions, told);
        }
        return;
    }
    let entry = (rsc, resource.running_on.first().copied());
    match resource.role {
        Role::Stopped => told.inactive.push(entry),
        Role::Started => told.active.push(entry),
        Role::Unpromoted => {
            told.unpromoted.push(entry);
            told.active.push(entry);
        }
        Role::Promoted => {
            told.promoted.push(entry);
            told.active.push(entry);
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
        let stops_unclean = action.task == Task::Stop && cluster[node].unclean;
        if !stops_unclean && !action.is(ActionFlags::RUNNABLE) {
            continue;
        }
        let list = match action.task {
            Task::Start => &mut told.start,
            Task::Stop => &mut told.stop,
            Task::Promote => &mut told.promote,
            Task::Demote => &mut told.demote,
            _ => continue,
        };
        list.push((rsc, Some(node)));
    }
}

pub(super) fn tell_all(
    cluster: &mut Cluster,
    rsc: RscIdx,
    notes: &Notes,
    told: &mut NotifyEnvironment,
) {
    let mut pairs = Vec::new();
    let mut list = |names: &[(&'static str, Option<&'static str>)], entries: &Entries| {
        for (resource, uname) in names {
            let (resources, nodes) = entry_names(cluster, entries, uname.is_some());
            pairs.push((*resource, resources));
            if let Some(uname) = uname {
                pairs.push((*uname, nodes));
            }
        }
    };
    list(&[("notify_stop_resource", Some("notify_stop_uname"))], &told.stop);
    list(&[("notify_start_resource", Some("notify_start_uname"))], &told.start);
    list(&[("notify_demote_resource", Some("notify_demote_uname"))], &told.demote);
    list(&[("notify_promote_resource", Some("notify_promote_uname"))], &told.promote);
    list(&[("notify_active_resource", Some("notify_active_uname"))], &told.active);
    let unpromoted = [
        ("notify_unpromoted_resource", Some("notify_unpromoted_uname")),
        ("notify_slave_resource", Some("notify_slave_uname")),
    ];
    list(&unpromoted, &told.unpromoted);
    let promoted = [
        ("notify_promoted_resource", Some("notify_promoted_uname")),
        ("notify_master_resource", Some("notify_master_uname")),
    ];
    list(&promoted, &told.promoted);
    list(&[("notify_inactive_resource", None)], &told.inactive);
    let available = told.allowed_of.map(|rsc| allowed_by_name(cluster, rsc)).unwrap_or_default();
    pairs.push(("notify_available_uname", node_names(cluster, &available, false)));
    if cluster[rsc].meta("container-attribute-target") == Some("host") {
        pairs.push(("notify_all_hosts", node_names(cluster, &cluster.node_order, true)));
    }
    pairs.push(("notify_all_uname", node_names(cluster, &cluster.node_order, false)));
    told.pairs = pairs;
    require_notes(cluster, notes, told);
}

/// Names of instances, each once, and of the nodes they are on.
fn entry_names(cluster: &Cluster, entries: &Entries, with_nodes: bool) -> (String, String) {
    // The last found stands first before they are sorted.
    let latest_first: Entries = entries.iter().rev().copied().collect();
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
    (words(&resources), words(&nodes))
}

fn node_names(cluster: &Cluster, nodes: &[NodeIdx], hosts: bool) -> String {
    let name = |node: &NodeIdx| {
        let host = cluster.guest_container(*node).filter(|_| hosts).and_then(|container| {
            cluster[container].running_on.first().and_then(|_| cluster.current_node(container))
        });
        &*cluster[host.unwrap_or(*node)].name
    };
    words(&nodes.iter().map(name).collect::<Vec<_>>())
}
