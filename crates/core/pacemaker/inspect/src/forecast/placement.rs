//! Follows each instance through failures and actions, and sums up what has happened to it.
//!
//! The status section cannot be used for that: it shows the resources of a dead node as active
//! until the node is fenced, and a restart leaves it as it was.

use std::collections::{BTreeMap, BTreeSet};

use cib_status::History;
use pcmk_types::key::clone_strip;
use pcmk_types::{Task, ocf};
use sched_model::bundle::part_ids::{bundle_of_address, split_container_id};
use sched_model::{Cluster, Role, RscFlags, RscIdx};

use super::{Change, ChangeKind, Impact};

/// Where the resources really are active, and where they were at the beginning.
#[derive(Clone, Debug, Default)]
pub(crate) struct Placement {
    resources: BTreeMap<String, Tracked>,
    /// For each guest node, the resource that contains it.
    containers: BTreeMap<String, String>,
    bundle_nodes: BTreeSet<String>,
    /// The nodes that were lost before the beginning. No service can rely on an instance there.
    unclean: BTreeSet<String>,
    /// The resources that are assumed to run with their old parameters, but are shown as stopped.
    pub(super) hidden: BTreeSet<String>,
}

/// A primitive, or all instances of an anonymous clone.
#[derive(Clone, Debug, Default)]
struct Tracked {
    /// The service that the resource provides. A fence device works without being started, and a
    /// remote connection or a bundle's address matters only through other resources.
    service: Option<String>,
    /// Whether the instance on each node was promoted.
    before: BTreeMap<String, bool>,
    now: BTreeMap<String, Instance>,
    /// The nodes on which an instance has ended without a stop, each with the node that went down.
    lost: BTreeMap<String, String>,
}

#[derive(Clone, Debug, Default)]
struct Instance {
    /// Its node at the beginning, if it has been active ever since.
    origin: Option<String>,
    is_promoted: bool,
    /// Whether it has been promoted ever since the beginning.
    stayed_promoted: bool,
    is_reloaded: bool,
}

impl Placement {
    pub(super) fn of(cluster: &Cluster) -> Self {
        let mut placement = Self::default();
        for rsc in super::primitives(cluster) {
            let tracked = placement.track(cluster, rsc);
            for node in &cluster[rsc].running_on {
                let name = &*cluster[*node].name;
                tracked.found(name, is_promoted_on(cluster, rsc, name));
            }
        }
        let unclean = cluster.nodes.iter().filter(|node| node.unclean && !node.online);
        placement.unclean = unclean.map(|node| node.name.to_string()).collect();
        for &node in &cluster.node_order {
            if let Some(container) = cluster.guest_container(node) {
                let name = cluster[node].name.to_string();
                placement.bundle_nodes.extend(cluster.is_bundle_node(node).then(|| name.clone()));
                let mut hosts = cluster[container].running_on.iter();
                let is_lost = hosts.any(|it| placement.unclean.contains(&*cluster[*it].name));
                placement.unclean.extend(is_lost.then(|| name.clone()));
                placement.containers.insert(name, cluster[container].display_id().to_owned());
            }
        }
        placement
    }

    /// Adds the unmanaged instances that were not restarted after a change of their parameters. A
    /// monitor uses the new parameters, so its "not running" does not show that they have stopped.
    pub(super) fn add_hidden(&mut self, cluster: &mut Cluster) {
        let cib = cluster.document.snapshot();
        for history in cib_status::histories(cib.root()) {
            let Some(old_digest) = digest_of_missing_instance(history) else { continue };
            let node = history.node().and_then(|it| cluster.node_named(it.name()));
            let rsc =
                super::primitives(cluster).find(|it| cluster[*it].display_id() == history.id());
            let (Some(node), Some(rsc)) = (node, rsc) else { continue };
            if !cluster[node].online
                || cluster[rsc].is(RscFlags::MANAGED)
                || cluster[rsc].is(RscFlags::REMOVED)
                || self.nodes_of(history.id()).any(|it| *it == *cluster[node].name)
            {
                continue;
            }
            let digest = cluster.calculate_digest(rsc, &Task::Start, 0, node, None, false);
            if *digest.all != *old_digest {
                let is_promoted = planner::may_be_promoted(history);
                self.track(cluster, rsc).found(&cluster[node].name, is_promoted);
                self.hidden.insert(history.id().to_owned());
            }
        }
    }

    /// Applies an action of a resource that has succeeded on `node`.
    pub(super) fn apply(
        &mut self,
        cluster: &Cluster,
        rsc: RscIdx,
        action: &transition::Action,
        node: &str,
    ) {
        let tracked = self.track(cluster, rsc);
        match (&action.header.operation, tracked.now.get_mut(node)) {
            (Task::Start, None) => _ = tracked.now.insert(node.to_owned(), Instance::default()),
            (Task::Stop, _) => _ = tracked.now.remove(node),
            (Task::MigrateFrom, _) => {
                let moved = action.meta("migrate_source").and_then(|it| tracked.now.remove(it));
                tracked.now.insert(node.to_owned(), moved.unwrap_or_default());
            }
            (Task::Promote, Some(instance)) => instance.is_promoted = true,
            (Task::Demote, Some(it)) => (it.is_promoted, it.stayed_promoted) = (false, false),
            (Task::Reload | Task::ReloadAgent, Some(instance)) => instance.is_reloaded = true,
            // The probe of a claim expects to find the resource active.
            (Task::Monitor, None) if action.is_probe() && !tracked.before.contains_key(node) => {
                if let Some(rc @ ("0" | "8")) = action.meta("op_target_rc") {
                    tracked.found(node, rc == "8");
                }
            }
            _ => {}
        }
        if action.header.operation == Task::Stop && tracked.now.is_empty() {
            self.end_guest(cluster[rsc].display_id());
        }
    }

    /// Ends what is still active in a stopped container or virtual machine, such as an unmanaged
    /// primitive.
    fn end_guest(&mut self, container: &str) {
        for (node, _) in self.containers.iter().filter(|(_, it)| *it == container) {
            self.resources.values_mut().for_each(|tracked| _ = tracked.now.remove(node));
        }
    }

    /// Ends everything that runs on a node, and in its guests.
    pub(super) fn lose_node(&mut self, node: &str) {
        let guests = self.containers.iter();
        let hosted = guests.filter(|(_, container)| self.nodes_of(container).any(|it| it == node));
        let nodes: Vec<String> =
            hosted.map(|(it, _)| it.clone()).chain([node.to_owned()]).collect();
        for tracked in self.resources.values_mut() {
            for on in nodes.iter().filter(|on| tracked.now.remove(*on).is_some()) {
                tracked.lost.insert(on.clone(), node.to_owned());
            }
        }
    }

    /// Ends the container of a guest node.
    pub(super) fn lose_container(&mut self, guest: &str) {
        if let Some(tracked) = self.containers.get(guest).and_then(|it| self.resources.get_mut(it))
        {
            let hosts = std::mem::take(&mut tracked.now).into_keys();
            tracked.lost.extend(hosts.map(|host| (host, guest.to_owned())));
        }
    }

    /// The node whose end has taken the instance of a change with it.
    pub(super) fn lost_with(&self, change: &Change) -> Option<&str> {
        let (tracked, from) = (self.resources.get(&change.subject)?, change.from.as_ref()?);
        // A single instance may have moved first, and a bundle's change names the hosts.
        let is_it = |(on, node): &(&String, &String)| {
            *on == from || *node == from || tracked.before.len() == 1
        };
        tracked.lost.iter().find(is_it).map(|(_, node)| node.as_str())
    }

    pub(crate) fn nodes_of(&self, rsc: &str) -> impl Iterator<Item = &str> {
        self.resources.get(rsc).into_iter().flat_map(|it| it.now.keys().map(String::as_str))
    }

    pub(crate) fn is_promoted(&self, rsc: &str) -> bool {
        self.resources.get(rsc).is_some_and(|it| it.now.values().any(|it| it.is_promoted))
    }

    pub(crate) fn service_of(&self, rsc: &str) -> Option<&str> {
        self.resources.get(rsc)?.service.as_deref()
    }

    /// The service of each active instance, and whether that instance is promoted.
    pub(crate) fn active_services(&self) -> impl Iterator<Item = (&str, bool)> {
        let services = self.resources.values().filter_map(|it| Some((it.service.as_deref()?, it)));
        services
            .flat_map(|(name, tracked)| tracked.now.values().map(move |it| (name, it.is_promoted)))
    }

    /// The resources that are active on a node.
    pub(super) fn active_on(&self, node: &str) -> Vec<&str> {
        let active = self.resources.iter().filter(|(_, it)| it.now.contains_key(node));
        active.map(|(name, _)| name.as_str()).collect()
    }

    /// The net changes since the beginning. `baseline` is the placement that the cluster would
    /// reach by itself, so that a start or promotion that is missing counts as a change too.
    pub(crate) fn changes(&self, baseline: &Self) -> Vec<Change> {
        let mut instances: BTreeMap<&str, Vec<&Instance>> = BTreeMap::new();
        for tracked in self.resources.values() {
            if let Some(service) = &tracked.service {
                let known = tracked
                    .now
                    .iter()
                    .filter(|(node, it)| it.origin.is_none() || !self.unclean.contains(*node));
                instances.entry(service).or_default().extend(known.map(|(_, it)| it));
            }
        }
        let mut all = Vec::new();
        for (name, tracked) in &self.resources {
            let mut changes = tracked.location_changes(name);
            changes.extend(tracked.role_changes(name));
            let is_idle = tracked.before.is_empty() && tracked.now.is_empty();
            let has_role = tracked.before.values().any(|it| *it) || self.is_promoted(name);
            let is_expected = !baseline.hidden.contains(name);
            if is_expected && is_idle && baseline.nodes_of(name).next().is_some() {
                changes.push(Change::new(ChangeKind::NotStart, name, None, None));
            } else if is_expected && !has_role && baseline.is_promoted(name) {
                changes.push(Change::new(ChangeKind::NotPromote, name, None, None));
            }
            for mut change in changes {
                if let Some(service) = &tracked.service {
                    change.impact = impact(change.kind, &instances[service.as_str()]);
                    // A change of globally-unique adds or removes the instance numbers.
                    let is_renamed = |other: &str| {
                        other != service
                            && (clone_strip(other) == service || other == clone_strip(service))
                    };
                    if change.impact == Impact::Outage
                        && change.kind == ChangeKind::Stop
                        && instances.iter().any(|(other, all)| is_renamed(other) && !all.is_empty())
                    {
                        change.impact = Impact::Interruption;
                    }
                }
                all.push(self.as_move_of_replica(&change).unwrap_or(change));
            }
        }
        all
    }

    /// A bundle's replica keeps its node name on another host, so its move looks like a restart.
    fn as_move_of_replica(&self, change: &Change) -> Option<Change> {
        let node = change.from.as_ref().filter(|node| self.bundle_nodes.contains(*node))?;
        let container = self.resources.get(self.containers.get(node)?)?;
        let from = container.before.keys().next().cloned();
        let to = container.now.keys().next().cloned();
        let has_moved = change.kind == ChangeKind::Restart && from.is_some() && from != to;
        has_moved.then(|| Change { kind: ChangeKind::Move, from, to, ..change.clone() })
    }

    fn track(&mut self, cluster: &Cluster, rsc: RscIdx) -> &mut Tracked {
        let resource = &cluster[rsc];
        self.resources.entry(resource.display_id().to_owned()).or_insert_with(|| {
            let parent = resource.parent.map(|parent| &cluster[parent]);
            let bundle =
                resource.is(RscFlags::REMOVED).then(|| cluster.former_bundle(&resource.id));
            let former_bundle = bundle.flatten().map(|bundle| &*cluster[bundle].id);
            let service = match parent.and_then(|it| Some((&*it.id, it.as_bundle()?))) {
                Some((id, bundle)) => {
                    bundle.replicas.iter().any(|it| it.container == rsc).then_some(id)
                }
                None if resource.is(RscFlags::FENCE_DEVICE) || resource.is_remote_connection => {
                    None
                }
                None => match former_bundle {
                    Some(bundle) if split_container_id(&resource.id).is_some() => Some(bundle),
                    Some(_) if bundle_of_address(&resource.id).is_some() => None,
                    _ => Some(resource.display_id()),
                },
            };
            Tracked { service: service.map(str::to_owned), ..Tracked::default() }
        })
    }
}

impl Tracked {
    fn found(&mut self, node: &str, is_promoted: bool) {
        let origin = Some(node.to_owned());
        let instance =
            Instance { origin, is_promoted, stayed_promoted: is_promoted, is_reloaded: false };
        self.before.insert(node.to_owned(), is_promoted);
        self.now.insert(node.to_owned(), instance);
    }

    fn location_changes(&self, name: &str) -> Vec<Change> {
        let has_ended = |node: &str| self.now.values().all(|it| it.origin.as_deref() != Some(node));
        let before = self.before.keys().map(String::as_str);
        let mut vacated = before.filter(|node| has_ended(node) && !self.now.contains_key(*node));
        let mut changes = Vec::new();
        for (node, instance) in &self.now {
            let (kind, from) = match instance.origin.as_deref() {
                Some(origin) if origin != node => (ChangeKind::Migrate, Some(origin)),
                Some(origin) if instance.is_reloaded => (ChangeKind::Reload, Some(origin)),
                Some(_) => continue,
                None if self.before.contains_key(node) && has_ended(node) => {
                    (ChangeKind::Restart, Some(node.as_str()))
                }
                None => vacated
                    .next()
                    .map_or((ChangeKind::Start, None), |it| (ChangeKind::Move, Some(it))),
            };
            changes.push(Change::new(kind, name, from, Some(node)));
        }
        changes.extend(vacated.map(|node| Change::new(ChangeKind::Stop, name, Some(node), None)));
        changes
    }

    fn role_changes(&self, name: &str) -> impl Iterator<Item = Change> {
        let demoted = self.before.iter().filter(|(node, was_promoted)| {
            **was_promoted && !self.now.get(*node).is_some_and(|it| it.stayed_promoted)
        });
        let promoted = self.now.iter().filter(|(_, it)| it.is_promoted && !it.stayed_promoted);
        let demoted =
            demoted.map(|(node, _)| Change::new(ChangeKind::Demote, name, Some(node), None));
        demoted.chain(
            promoted.map(|(node, _)| Change::new(ChangeKind::Promote, name, None, Some(node))),
        )
    }
}

/// The scheduler keeps one role for a resource that is active on several nodes, such as a deleted
/// clone. Only the history shows the role on each node.
fn is_promoted_on(cluster: &Cluster, rsc: RscIdx, node: &str) -> bool {
    let resource = &cluster[rsc];
    if resource.running_on.len() == 1 {
        return resource.role == Role::Promoted;
    }
    let id = resource.history_name.as_deref().unwrap_or_else(|| resource.display_id());
    let state = cib_status::nodes(cluster.document.root()).find(|it| it.name() == node);
    let history = state.and_then(|it| it.history(id));
    history.map_or(resource.role == Role::Promoted, planner::may_be_promoted)
}

/// The parameter digest of an instance that was never stopped, but that a monitor has not found.
fn digest_of_missing_instance(history: History<'_>) -> Option<&str> {
    let (failure, last) = (history.last_failure()?, history.last()?);
    let is_missing = failure.is_recurring()
        && failure.rc() == Some(ocf::NOT_RUNNING)
        && failure.call_id() > last.call_id();
    last.0.attr("op-digest").filter(|_| is_missing && planner::may_be_active(history))
}

/// The impact of a change on a service that ends up with these instances. One instance that is not
/// disturbed keeps the service available.
fn impact(kind: ChangeKind, instances: &[&Instance]) -> Impact {
    let any = |test: fn(&&Instance) -> bool| instances.iter().any(test);
    let (continues, returns) = match kind {
        ChangeKind::Stop | ChangeKind::Move | ChangeKind::Restart => {
            (any(|it| it.origin.is_some()), !instances.is_empty())
        }
        ChangeKind::Demote => (any(|it| it.stayed_promoted), any(|it| it.is_promoted)),
        ChangeKind::NotStart => (!instances.is_empty(), false),
        ChangeKind::NotPromote => (false, false),
        _ => return Impact::None,
    };
    match (continues, returns) {
        (true, _) => Impact::None,
        (false, true) => Impact::Interruption,
        (false, false) => Impact::Outage,
    }
}
