//! Follows where each service runs, and bounds the time for which it runs nowhere.
//!
//! The instants at which a service fails or begins to work are rarely known. An outage therefore has
//! two lengths: from the last sign of health to the next, and the time in which no node can have had
//! the service [JOURNAL-5].

mod initial;
mod migrations;
mod remotes;

use std::collections::{BTreeMap, BTreeSet};

use event_journal::{Action, ActionResult, NodeServices};
use pcmk_types::key::clone_strip;
use pcmk_types::{Task, ocf};
use sched_model::bundle::part_ids::{bundle_of_part, split_container_id};
use serde::{Deserialize, Serialize};

use super::coverage::Coverage;
use super::entry::{UNKNOWN_INTERVAL, before, span_ms};
use super::merge::{is_failure, is_probe};

/// One outage of a service. A clone is down only while none of its instances runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Downtime {
    pub resource: String,
    /// Whether the service is the resource's promoted role.
    pub promoted: bool,
    pub state: ServiceState,
    /// The node that had the service last, and the one that has it since.
    pub from: String,
    pub to: Option<String>,
    /// The last time at which the service is known to have worked.
    pub began_ms: i64,
    /// The first time at which it is known to have worked again.
    pub ended_ms: Option<i64>,
    /// If this is not set, the service may have been working all the time, on a node that was lost
    /// or until an instance failed.
    pub is_confirmed: bool,
    /// The service was already down at `began_ms`, and an earlier incident has the whole outage.
    pub is_continued: bool,
    pub min_ms: u64,
    /// `None` if no record shows how long the fault went unnoticed.
    pub max_ms: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ServiceState {
    Recovered,
    /// The service is stopped everywhere.
    Down,
    /// It has failed or an action on it is pending, and it has not been stopped.
    NotRecovered,
    /// It may be running on a node that is not fenced, or whose records are missing.
    Unknown,
    /// It is stopped, and is no longer configured.
    Removed,
}

/// A resource without an instance number, and whether its promoted role is meant.
type ServiceId = (String, bool);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Presence {
    Serving {
        since_ms: i64,
    },
    /// The service has failed, or is starting or stopping.
    Uncertain,
    /// It was serving when its node was lost.
    Unreachable,
}

#[derive(Default)]
struct Service {
    /// By node, and by the resource's ID with its instance number.
    holders: BTreeMap<(String, String), Presence>,
    last_healthy: Option<Healthy>,
    outage: Option<usize>,
    /// It has left the configuration, and has not been started since.
    is_removed: bool,
}

/// A time at which a service is known to have worked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Healthy {
    pub(super) time_ms: i64,
    /// If this is not set, the service may have failed earlier.
    pub(super) is_certain: bool,
}

impl Healthy {
    pub(super) fn at(time_ms: i64) -> Self {
        Self { time_ms, is_certain: true }
    }
}

struct Outage {
    service: ServiceId,
    from: String,
    began: Healthy,
    /// The completed periods without a holder, and the beginning of the current one.
    empty: Vec<(i64, i64)>,
    empty_since_ms: Option<i64>,
    /// Whether the service has failed, or has been stopped or started.
    is_confirmed: bool,
    end: Option<(i64, String)>,
    /// When the outage has ended without a recovery, because the service is no longer configured.
    removed_ms: Option<i64>,
    /// A live migration, whose stop on the source was recorded before the copy of its result.
    is_migration: bool,
    /// The service is a part of a bundle that had a running container on another node.
    has_other_replica: bool,
}

impl Outage {
    fn end_ms(&self) -> Option<i64> {
        self.end.as_ref().map(|(time_ms, _)| *time_ms).or(self.removed_ms)
    }
}

#[derive(Default)]
pub(super) struct Services {
    services: BTreeMap<ServiceId, Service>,
    outages: Vec<Outage>,
    fence_devices: BTreeSet<String>,
    /// The bundles that any DC has listed. Logs have no such list, so only the IDs show a bundle there.
    bundles: Option<BTreeSet<String>>,
    /// The guest node in each virtual machine or container.
    guests: BTreeMap<String, String>,
    /// The remote and guest nodes.
    remotes: BTreeSet<String>,
    lost_nodes: BTreeSet<String>,
    coverage: Coverage,
    /// When a DC last listed the active resources.
    snapshot_ms: i64,
    /// The same for each node that was online then.
    listed_ms: BTreeMap<String, i64>,
    /// By node and resource, when a monitor that is about to report last had another result.
    previous_runs: BTreeMap<(String, String), i64>,
    /// By instance, the source and the end of a `migrate_to` that no arrival or start has followed.
    departures: BTreeMap<String, (String, i64)>,
}

impl Services {
    /// The number of outages so far. An outage is identified by its position.
    pub(super) fn outage_count(&self) -> usize {
        self.outages.len()
    }

    pub(super) fn began_ms(&self, outage: usize) -> i64 {
        self.outages[outage].began.time_ms
    }

    /// The current outages of a resource and of its promoted role.
    pub(super) fn outages_of(&self, id: &str) -> Vec<usize> {
        let outage =
            |is_promoted| self.services.get(&(clone_strip(id).into(), is_promoted))?.outage;
        [false, true].into_iter().filter_map(outage).collect()
    }

    pub(super) fn is_lost(&self, node: &str) -> bool {
        self.lost_nodes.contains(node)
    }

    /// Whether a node may have any service.
    pub(super) fn is_used(&self, node: &str) -> bool {
        self.services.values().any(|it| it.holders.keys().any(|(name, _)| name == node))
    }

    /// The resources that were serving on a node when it was last seen, and are unknown since.
    pub(super) fn unreachable_on(&self, node: &str) -> Vec<String> {
        let held = self.held_by(node).into_iter();
        held.filter_map(|(_, id, presence)| (presence == Presence::Unreachable).then_some(id))
            .collect()
    }

    pub(super) fn is_serving(&self, action: &Action) -> bool {
        matches!(self.presence(action, false), Some(Presence::Serving { .. }))
            && !self.fence_devices.contains(&action.resource)
    }

    pub(super) fn on_node_lost(&mut self, now: i64, node: &str, healthy: Healthy) {
        self.lost_nodes.insert(node.to_owned());
        self.cut_off(now, node, healthy);
    }

    /// The services of a node may have ended after `healthy`.
    pub(super) fn cut_off(&mut self, now: i64, node: &str, healthy: Healthy) {
        for (service, id, presence) in self.held_by(node) {
            if presence != Presence::Uncertain {
                self.set(now, &service, (node, &id), Some(Presence::Unreachable), healthy);
            }
        }
    }

    /// [JOURNAL-7] A node has crashed after its record at `last_entry_ms`. The services of the nodes
    /// that only it was watching, and that have not been seen since, are unknown from then on.
    pub(super) fn on_observer_crash(&mut self, now: i64, last_entry_ms: i64) {
        for node in self.coverage.unseen_since(last_entry_ms, now) {
            self.cut_off(now, &node, Healthy { time_ms: last_entry_ms, is_certain: false });
        }
    }

    /// The node has left cleanly. Its unmanaged services keep running.
    pub(super) fn on_node_left(&mut self, node: &str) {
        self.lost_nodes.insert(node.to_owned());
    }

    pub(super) fn on_node_back(&mut self, node: &str) {
        self.lost_nodes.remove(node);
    }

    /// The node has been fenced or has booted, so it has no services.
    pub(super) fn on_node_reset(&mut self, now: i64, node: &str, healthy: Healthy) {
        for (service, id, _) in self.held_by(node) {
            self.set(now, &service, (node, &id), None, healthy);
        }
        self.break_connection(now, node, healthy);
    }

    /// A node that has returned without a reset may still have its services. A node without records
    /// may also have started some while no other node was watching.
    pub(super) fn on_snapshot(&mut self, now: i64, snapshot: &NodeServices) {
        let node = &snapshot.node;
        if !snapshot.is_online || self.is_lost(node) {
            return;
        }
        self.snapshot_ms = now;
        let previous_ms = self.listed_ms.insert(node.clone(), now).unwrap_or(i64::MIN);
        if self.coverage.is_silent(node, previous_ms, now) {
            let promoted = snapshot.promoted.iter().map(|id| (id, true));
            for (id, is_promoted) in snapshot.started.iter().map(|id| (id, false)).chain(promoted) {
                let service =
                    self.services.entry((clone_strip(id).into(), is_promoted)).or_default();
                service.holders.entry((node.clone(), id.clone())).or_insert(Presence::Unreachable);
            }
        }
        for (service, id, presence) in self.held_by(node) {
            let listed = if service.1 { &snapshot.promoted } else { &snapshot.started };
            if presence == Presence::Unreachable && listed.contains(&id) {
                let serving = Some(Presence::Serving { since_ms: now });
                self.set(now, &service, (node, &id), serving, Healthy::at(now));
            }
        }
    }

    /// Resources have left the configuration. An uncloned one has lost only its promoted role.
    pub(super) fn on_removed(&mut self, now: i64, deleted: &[String], uncloned: &[String]) {
        let promoted = deleted.iter().chain(uncloned).map(|it| (it.clone(), true));
        let connections =
            Vec::from_iter(deleted.iter().filter_map(|it| self.guests.get(it).cloned()));
        for id in deleted.iter().cloned().chain(connections).map(|it| (it, false)).chain(promoted) {
            self.services.entry(id.clone()).or_default().is_removed = true;
            self.end_if_removed(now, &id);
        }
    }

    fn end_if_removed(&mut self, now: i64, id: &ServiceId) {
        let service = self.services.get_mut(id).filter(|it| it.is_removed && it.holders.is_empty());
        if let Some(outage) = service.and_then(|it| it.outage.take()) {
            self.outages[outage].removed_ms = Some(now);
        }
    }

    pub(super) fn on_action_started(&mut self, now: i64, action: &Action) {
        let uncertain = Some(Presence::Uncertain);
        let healthy = Healthy { time_ms: now, is_certain: !self.is_disconnected(&action.node) };
        for is_promoted in [true, false] {
            let is_serving =
                matches!(self.presence(action, is_promoted), Some(Presence::Serving { .. }));
            let applies = match Task::from(action.task.as_str()) {
                Task::Start | Task::MigrateFrom => !is_promoted && !is_serving,
                Task::Promote => is_promoted && !is_serving,
                Task::Demote => is_promoted && self.presence(action, true).is_some(),
                Task::Stop => self.presence(action, is_promoted).is_some(),
                _ => false,
            };
            if applies {
                self.set_role(now, action, is_promoted, uncertain, healthy);
            }
        }
    }

    pub(super) fn on_action_finished(&mut self, now: i64, action: &Action, result: &ActionResult) {
        let began_ms = before(now, result.duration_ms);
        // The record of the action's beginning may be missing.
        self.on_action_started(began_ms, action);
        let healthy = self.last_check(began_ms, action);
        let (task, has_failed) = (Task::from(action.task.as_str()), is_failure(action, result));
        let serving = match self.is_lost(&action.node) {
            true => Some(Presence::Unreachable),
            false => Some(Presence::Serving { since_ms: now }),
        };
        let promoted = self.presence(action, true);
        let (started, promoted) = match (&task, result.exit) {
            (Task::Monitor, Some(ocf::OK)) => (serving, None),
            (Task::Monitor, Some(ocf::PROMOTED)) => (serving, serving),
            (Task::Monitor, Some(ocf::NOT_RUNNING)) => (None, None),
            _ if has_failed => (Some(Presence::Uncertain), promoted.and(Some(Presence::Uncertain))),
            (Task::Monitor | Task::Stop, _) => (None, None),
            (Task::Start | Task::MigrateFrom, _) => (serving, promoted),
            (Task::Promote, _) => (serving, serving),
            (Task::Demote, _) => (self.presence(action, false), None),
            (Task::MigrateTo, _) => return self.on_departure(now, action),
            _ => return,
        };
        if task == Task::MigrateFrom && !has_failed {
            self.on_arrival(began_ms, action);
        }
        if task == Task::Monitor && has_failed {
            self.backdate_outages(action, healthy);
        }
        self.set_role(now, action, true, promoted, healthy);
        self.set_role(now, action, false, started, healthy);
        self.leave_source(&action.resource);
        if task == Task::Start || task == Task::Monitor && started == serving {
            self.departures.remove(&action.resource);
        }
        if has_failed {
            self.follow_failed_connection(now, action, healthy);
        }
        if has_failed && matches!(task, Task::Start | Task::Promote) {
            // A service that has never run is down from its first failed start.
            let service = (clone_strip(&action.resource).to_owned(), task == Task::Promote);
            if !self.has_serving_instance(&service) {
                self.begin_outage(&service, &action.node, Healthy::at(began_ms));
            }
        }
    }

    /// A service that became unreachable with its node turns out to have failed before that. So may
    /// an instance that has passed no monitor since its demotion.
    fn backdate_outages(&mut self, action: &Action, healthy: Healthy) {
        let presence = self.presence(action, false);
        let own = self.outages_of(&action.resource);
        for outage in
            own.into_iter().chain(self.outages_behind(&action.resource)).collect::<Vec<_>>()
        {
            let Outage { began, from, .. } = &mut self.outages[outage];
            match presence {
                Some(Presence::Unreachable) => *began = healthy.min(*began),
                Some(Presence::Serving { since_ms }) if *from == action.node => {
                    began.is_certain &= since_ms >= began.time_ms;
                }
                _ => {}
            }
        }
    }

    /// Whether an outage has interrupted no service. A bundle is down only while none of its replicas
    /// runs, and an edit can replace its containers and addresses with ones of other names.
    pub(super) fn is_harmless(&self, outage: usize) -> bool {
        let Outage { service, end, is_migration, has_other_replica, .. } = &self.outages[outage];
        let is_replaced = end.is_none() && self.replica_hosts(&service.0).next().is_some();
        *is_migration || *has_other_replica || is_replaced
    }

    /// If a resource is a part of a bundle, the nodes on which a container of that bundle runs.
    fn replica_hosts<'a>(&'a self, id: &'a str) -> impl Iterator<Item = &'a str> {
        let exists = |bundle: &&str| self.bundles.as_ref().is_none_or(|all| all.contains(*bundle));
        let containers = bundle_of_part(id).filter(exists).into_iter().flat_map(|bundle| {
            let all = self.services.range((bundle.to_owned(), false)..);
            let related = all.take_while(move |((id, _), _)| id.starts_with(bundle));
            related
                .filter(move |((id, _), _)| split_container_id(id).is_some_and(|it| it.0 == bundle))
        });
        let holders = containers.flat_map(|(_, service)| &service.holders);
        holders
            .filter(|(_, it)| matches!(it, Presence::Serving { .. }))
            .map(|((node, _), _)| &**node)
    }

    /// Whether a record shows when the service of an outage last worked.
    pub(super) fn has_certain_beginning(&self, outage: usize) -> bool {
        self.outages[outage].began.is_certain
    }

    pub(super) fn has_ended(&self, outage: usize) -> bool {
        self.outages[outage].end_ms().is_some()
    }

    pub(super) fn has_outage_at(&self, time_ms: i64) -> bool {
        let ends_later = |it: &Outage| it.end_ms().is_none_or(|end_ms| end_ms > time_ms);
        let mut all = self.outages.iter().enumerate();
        all.any(|(index, it)| {
            it.began.time_ms <= time_ms && ends_later(it) && !self.is_harmless(index)
        })
    }

    /// Whether an outage in this period may have left no record.
    pub(super) fn is_blind(&self, from_ms: i64, to_ms: i64) -> bool {
        self.coverage.blind_from(from_ms) <= to_ms
    }

    /// The part of an outage from `since_ms` on.
    pub(super) fn downtime(&self, index: usize, since_ms: i64, now_ms: i64) -> Downtime {
        let outage = &self.outages[index];
        let began = outage.began.max(Healthy::at(since_ms));
        let holders = &self.services[&outage.service].holders;
        let end_ms = outage.end_ms().unwrap_or(now_ms);
        let max_ms = span_ms(began.time_ms, end_ms);
        let blind_ms = self.coverage.blind_from(outage.began.time_ms);
        let empty =
            outage.empty.iter().copied().chain(outage.empty_since_ms.map(|it| (it, end_ms)));
        let min_ms: u64 =
            empty.map(|(from, to)| span_ms(from.max(since_ms), to.min(blind_ms))).sum();
        let is_unseen =
            self.coverage.blind_from(outage.began.time_ms.max(self.snapshot_ms)) < now_ms;
        Downtime {
            resource: outage.service.0.clone(),
            promoted: outage.service.1,
            state: match &outage.end {
                Some(_) => ServiceState::Recovered,
                None if outage.removed_ms.is_some() => ServiceState::Removed,
                None if is_unseen => ServiceState::Unknown,
                None if holders.is_empty() => ServiceState::Down,
                None if holders.values().any(|it| *it == Presence::Uncertain) => {
                    ServiceState::NotRecovered
                }
                None => ServiceState::Unknown,
            },
            from: outage.from.clone(),
            to: outage.end.as_ref().map(|(_, node)| node.clone()),
            began_ms: began.time_ms,
            is_confirmed: outage.is_confirmed,
            is_continued: began != outage.began,
            ended_ms: outage.end.as_ref().map(|(time_ms, _)| *time_ms),
            min_ms: min_ms.min(max_ms),
            max_ms: began.is_certain.then_some(max_ms),
        }
    }

    pub(super) fn on_monitor_changed(&mut self, node: &str, resource: &str, previous_run_ms: i64) {
        self.previous_runs.insert((node.to_owned(), resource.to_owned()), previous_run_ms);
    }

    /// When an instance last passed a check, if the action that began at this time finds it failed.
    fn last_check(&mut self, began_ms: i64, action: &Action) -> Healthy {
        if action.interval_ms == 0 {
            return Healthy { time_ms: began_ms, is_certain: !is_probe(action) };
        }
        let previous = self.previous_runs.remove(&(action.node.clone(), action.resource.clone()));
        let interval_ms = Some(action.interval_ms).filter(|it| *it != UNKNOWN_INTERVAL);
        let estimate_ms = before(began_ms, interval_ms.unwrap_or(0));
        // Without the executor's record, the failed run may have taken any time. If it was the
        // first run, the caller's last sign of health is later than this estimate.
        previous.map_or(Healthy { time_ms: estimate_ms, is_certain: false }, Healthy::at)
    }

    fn presence(&self, action: &Action, is_promoted: bool) -> Option<Presence> {
        let service = self.services.get(&(clone_strip(&action.resource).into(), is_promoted))?;
        service.holders.get(&(action.node.clone(), action.resource.clone())).copied()
    }

    fn has_serving_instance(&self, id: &ServiceId) -> bool {
        let mut holders = self.services.get(id).into_iter().flat_map(|it| it.holders.values());
        holders.any(|it| matches!(it, Presence::Serving { .. }))
    }

    fn held_by(&self, node: &str) -> Vec<(ServiceId, String, Presence)> {
        let holders = self.services.iter().flat_map(|(service, it)| {
            let here = it.holders.iter().filter(move |((name, _), _)| name == node);
            here.map(move |((_, id), presence)| (service.clone(), id.clone(), *presence))
        });
        holders.collect()
    }

    fn set_role(
        &mut self,
        now: i64,
        action: &Action,
        is_promoted: bool,
        presence: Option<Presence>,
        healthy: Healthy,
    ) {
        let service = (clone_strip(&action.resource).to_owned(), is_promoted);
        self.set(now, &service, (&action.node, &action.resource), presence, healthy);
    }

    /// Changes the presence of one instance. If it was serving, it did so at least until `healthy`.
    fn set(
        &mut self,
        now: i64,
        id: &ServiceId,
        (node, instance): (&str, &str),
        presence: Option<Presence>,
        healthy: Healthy,
    ) {
        let healthy = self.before_departure(node, instance, healthy);
        let service = self.services.entry(id.clone()).or_default();
        service.is_removed &= !(service.holders.is_empty() && presence.is_some());
        let key = (node.to_owned(), instance.to_owned());
        let previous = match presence {
            Some(presence) => service.holders.insert(key, presence),
            None => service.holders.remove(&key),
        };
        self.update_outage(now, id, node, (previous, presence), healthy);
        self.follow_container(now, id, (previous, presence), healthy);
    }

    fn update_outage(
        &mut self,
        now: i64,
        id: &ServiceId,
        node: &str,
        (previous, presence): (Option<Presence>, Option<Presence>),
        healthy: Healthy,
    ) {
        let service = self.services.entry(id.clone()).or_default();
        let is_serving = matches!(presence, Some(Presence::Serving { .. }));
        if let (Some(Presence::Serving { since_ms }), false) = (previous, is_serving) {
            let mut healthy = healthy.max(Healthy::at(since_ms));
            // A node without records may have lost the service while no other node was watching.
            let seen_ms = self.listed_ms.get(node).map_or(since_ms, |it| since_ms.max(*it));
            let is_missed = self.coverage.has_lapsed(seen_ms, healthy.time_ms);
            healthy.is_certain &=
                !(is_missed && self.coverage.is_silent(node, seen_ms, healthy.time_ms));
            service.last_healthy = service.last_healthy.max(Some(healthy));
            let began = service.last_healthy.unwrap_or(healthy);
            self.begin_outage(id, node, began);
        }
        let service = self.services.entry(id.clone()).or_default();
        let Some(outage) = service.outage.map(|index| &mut self.outages[index]) else { return };
        outage.is_confirmed |= matches!(presence, None | Some(Presence::Uncertain));
        if service.holders.is_empty() {
            outage.empty_since_ms.get_or_insert(now);
        } else if let Some(since_ms) = outage.empty_since_ms.take() {
            // A service that is found running may have been started at any time.
            outage.empty.extend((!is_serving).then_some((since_ms, now)));
        }
        if is_serving {
            (outage.end, service.outage) = (Some((now, node.to_owned())), None);
        }
        self.end_if_removed(now, id);
    }

    /// Begins an outage, unless there is one or another instance has been serving since `began`.
    fn begin_outage(&mut self, id: &ServiceId, node: &str, began: Healthy) {
        let service = self.services.entry(id.clone()).or_default();
        let serving = service.holders.iter().filter_map(|((node, _), presence)| match presence {
            Presence::Serving { since_ms } => Some((*since_ms, node.clone())),
            _ => None,
        });
        // If that instance has started later, the outage is over by the time that it is noticed.
        let end = serving.min();
        let is_covered = end.as_ref().is_some_and(|(since_ms, _)| *since_ms <= began.time_ms);
        if is_covered || service.outage.is_some() || self.fence_devices.contains(&id.0) {
            return;
        }
        service.outage = end.is_none().then_some(self.outages.len());
        let has_other_replica = self.replica_hosts(&id.0).any(|host| host != node);
        self.outages.push(Outage {
            service: id.clone(),
            from: node.to_owned(),
            began,
            empty: Vec::new(),
            empty_since_ms: None,
            is_confirmed: false,
            end,
            removed_ms: None,
            is_migration: false,
            has_other_replica,
        });
    }
}
