//! Assigns each event and each outage to a cause.
//!
//! A cause is open from its occurrence until the DC is idle again. Several causes can be open at
//! once. A node that is lost, shutting down or being fenced belongs to that incident until it returns.

mod actions;
mod fencing;
mod nodes;

use std::collections::{BTreeMap, BTreeSet};

use event_journal::Event;
use pcmk_types::ocf;

use super::cause::Cause;
use super::draft::{Draft, Drafts, REACTION_MS};
use super::entry::{CONTROLLER, Entry, before, is_controller, name_of};
use super::losses::losses;
use super::services::Services;
use super::steps::describe_config_change;

pub(super) fn group(entries: &[Entry], now_ms: i64, is_partial: bool) -> (Vec<Draft>, Services) {
    let mut grouper =
        Grouper { services: Services::before(entries, is_partial), ..Grouper::default() };
    let mut losses = losses(entries).into_iter().peekable();
    for (index, entry) in entries.iter().enumerate() {
        // A loss takes effect when the nodes were last heard, long before it was noticed.
        while let Some(loss) = losses.next_if(|loss| loss.began_ms() <= entry.time_ms) {
            grouper.on_loss(&loss);
        }
        grouper.on_entry(index, entry);
    }
    grouper.close_if_quiet(now_ms);
    let (mut drafts, services) = (grouper.drafts.into_vec(), grouper.services);
    for draft in &mut drafts {
        draft.outages.retain(|outage, _| !services.is_harmless(*outage));
    }
    (drafts, services)
}

#[derive(Default)]
struct Grouper {
    drafts: Drafts,
    services: Services,
    /// The incident that each absent or departing node belongs to.
    absent: BTreeMap<String, usize>,
    /// The incident that each outage was last assigned to, by the outage's position.
    owners: Vec<usize>,
    /// The nodes that are a busy DC.
    busy: BTreeSet<String>,
    /// The pending actions by node and resource, and when an action last finished. They show that
    /// the cluster is busy even if the records of its DC are missing.
    pending: BTreeSet<(String, String)>,
    last_result_ms: i64,
    /// When an action last ended without an exit status, by node and resource. The controller may
    /// record that before pacemakerd records the executor's exit.
    aborted: BTreeMap<(String, String), i64>,
    /// When the DC became idle, and the causes just before that, which it may not have seen yet.
    overtaken: (i64, Vec<usize>),
    /// The causes to which the DC had reacted when it became idle.
    completed: Vec<usize>,
    /// When the fencing of each node was requested, unless the node has returned since.
    fencing_since: BTreeMap<String, i64>,
    /// The incident for which the fencing of each node was last requested.
    fenced_for: BTreeMap<String, usize>,
    /// When the loss of each lost node was first noticed.
    missed_ms: BTreeMap<String, i64>,
    /// The nodes whose controllers are known to be running.
    controllers: BTreeSet<String>,
    /// The nodes whose controllers have started, and have not joined the process group yet.
    starting: BTreeSet<String>,
    /// The remote nodes that are known to be up.
    connected: BTreeSet<String>,
    /// Whether each running node has quorum.
    quorate: BTreeMap<String, bool>,
    /// The latest split, unless a node has had quorum since.
    split: Option<usize>,
    partition_sizes: BTreeMap<String, usize>,
    boots: BTreeMap<String, Boot>,
}

/// A node's run since its last boot.
#[derive(Default)]
struct Boot {
    id: String,
    /// When the node recorded its first event after a reboot, or 0.
    began_ms: i64,
    last_entry_ms: i64,
    /// The fault that the cluster was reacting to at that time.
    open_fault: Option<usize>,
    /// When a lost node asked to fence this one, and for which incident. It may record no result.
    targeted: Option<(i64, usize)>,
}

impl Grouper {
    fn on_entry(&mut self, index: usize, entry: &Entry) {
        self.close_if_quiet(entry.time_ms);
        let owner = entry.event().and_then(|event| self.on_event(entry, event));
        if let Some(Event::Named { .. }) = entry.event() {
            self.starting.remove(&entry.node);
        }
        let boot = self.boots.entry(entry.node.clone()).or_default();
        boot.last_entry_ms = entry.time_ms;
        boot.open_fault = self.drafts.find_open(|draft| !draft.cause.is_routine());
        match owner {
            Some(draft) => _ = self.drafts[draft].entries.insert(index),
            None => self.drafts.add_to_open(index),
        }
    }

    /// Returns the incident of the event, or `None` if it concerns all open ones.
    fn on_event(&mut self, entry: &Entry, event: &Event) -> Option<usize> {
        let (now, recorder) = (entry.time_ms, entry.node.as_str());
        match event {
            Event::ActionStarted(action) => {
                if !self.services.is_lost(&action.node) {
                    self.pending.insert((action.node.clone(), action.resource.clone()));
                    self.on_node_used(&action.node);
                }
                self.services.on_action_started(now, action);
                return self.assign_action(now, action);
            }
            Event::ActionFinished(action, result) => {
                if self.pending.remove(&(action.node.clone(), action.resource.clone())) {
                    self.last_result_ms = now;
                }
                let draft = self.on_result(now, action, result);
                if action.task == "start" && result.exit == Some(ocf::OK) {
                    self.on_start(entry, &action.resource);
                }
                return draft;
            }
            Event::MonitorChanged { resource, previous_run_ms } => {
                self.services.on_monitor_changed(recorder, resource, before(now, *previous_run_ms));
            }
            Event::DaemonStarted { daemon, boot } => self.on_daemon_start(entry, daemon, boot),
            Event::DaemonStopped { daemon, .. } if daemon == CONTROLLER => {
                self.on_controller_gone(recorder);
                if self.is_shutting_down(recorder) {
                    self.drafts.finish(self.absent[recorder]);
                }
            }
            Event::Quorum { quorate, members } => {
                self.quorate.insert(recorder.into(), *quorate);
                self.split.take_if(|_| *quorate);
                self.partition_sizes.insert(recorder.into(), *members);
            }
            Event::DaemonFailed { node, daemon, reason } => {
                return self.on_daemon_failure(entry, node.as_deref(), daemon, reason);
            }
            Event::FencingRequested { target, .. } if self.services.is_lost(recorder) => {
                let draft = self.absent.get(recorder).copied();
                self.boots.entry(target.clone()).or_default().targeted = Some(now).zip(draft);
                return draft;
            }
            // The decisions of a lost node show in its actions, and must not end an incident.
            _ if self.services.is_lost(recorder) => return self.absent.get(recorder).copied(),
            Event::DcElected
            | Event::DcBusy { .. }
            | Event::DcIdle
            | Event::Decision(_)
            | Event::Services { .. }
            | Event::ServicesRemoved { .. }
                if self.is_in_minority(recorder) => {}
            Event::FencingRequested { target, action, client } if action != "on" => {
                return Some(self.on_fencing_request(entry, target, client));
            }
            Event::FenceAgentFailed { target, .. } => return self.absent.get(target).copied(),
            Event::FencingFinished(it) if it.action != "on" => return self.on_fenced(now, it),
            _ => return self.on_cluster_event(entry, event),
        }
        None
    }

    fn on_cluster_event(&mut self, entry: &Entry, event: &Event) -> Option<usize> {
        let (now, recorder) = (entry.time_ms, entry.node.as_str());
        match event {
            Event::Membership(change) => {
                let joined = change.joined.iter().map(name_of).filter(|node| node != recorder);
                let count = joined.clone().count();
                joined.for_each(|node| self.on_ring_join(entry, node, count));
            }
            Event::NodeState { node, id: None, is_member: false } => self.on_remote_lost(now, node),
            Event::NodeState { node, id: None, is_member: true } => self.on_remote_up(entry, node),
            Event::ControllerJoined { node } | Event::Named { node } => {
                self.on_controller_join(entry, node);
            }
            Event::ShutdownRequested { node } if !self.absent.contains_key(node) => {
                let draft = self.add(now, Cause::Shutdown { node: node.clone() });
                self.absent.insert(node.clone(), draft);
                return Some(draft);
            }
            Event::ConfigChanged { client, .. } if !is_controller(client) => {
                self.on_config_change(now, describe_config_change(event)?);
            }
            Event::StatusChanged { description } => {
                // The attribute that an agent has set may arrive after the agent's result.
                if now - self.overtaken.0 <= OVERTAKEN_MS {
                    self.completed.drain(..).for_each(|draft| self.drafts.reopen(draft, i64::MIN));
                }
                let description = description.clone();
                self.add_once(now, Cause::StatusChanged { description });
            }
            Event::Services { nodes, containers, .. } => {
                self.services.add_guests(containers);
                for node in nodes {
                    if !self.services.lacks_host(&node.node, nodes) {
                        self.services.on_snapshot(now, node);
                    }
                    if node.is_online && !self.services.is_lost(&node.node) {
                        self.controllers.insert(node.node.clone());
                    } else if self.is_shutting_down(&node.node) {
                        self.controllers.remove(&node.node);
                    }
                }
            }
            Event::ServicesRemoved { deleted, uncloned } => {
                self.services.on_removed(now, deleted, uncloned);
            }
            Event::Decision(decision) => {
                // The fencing of a guest can follow from that of its host.
                let mut targets = Vec::from_iter(&decision.fencing);
                targets.sort_by_key(|(node, _)| self.services.is_connection(node));
                targets.into_iter().for_each(|(node, why)| _ = self.fencing_of(now, node, why));
            }
            Event::DcBusy { is_recheck: true } => {
                self.add(now, Cause::Recheck);
                self.busy.insert(recorder.to_owned());
            }
            Event::DcBusy { .. } | Event::DcElected => {
                self.busy.insert(recorder.to_owned());
                let overtaken = std::mem::take(&mut self.overtaken.1);
                if now - self.overtaken.0 <= OVERTAKEN_MS {
                    overtaken.into_iter().for_each(|draft| self.drafts.reopen(draft, i64::MIN));
                }
            }
            Event::DcIdle => self.on_idle(now),
            _ => {}
        }
        None
    }

    /// [JOURNAL-6] A new change explains the DC's next transition, so the closed ones stay closed.
    fn on_config_change(&mut self, now: i64, description: String) {
        let cause = Cause::ConfigChanged { description };
        let is_kept = |draft: &usize| {
            let known = &self.drafts[*draft].cause;
            *known == cause || !matches!(known, Cause::ConfigChanged { .. })
        };
        self.overtaken.1.retain(is_kept);
        self.completed.retain(is_kept);
        self.add_once(now, cause);
    }

    fn on_idle(&mut self, now: i64) {
        self.busy.clear();
        (self.pending, self.last_result_ms) = Default::default();
        self.overtaken = (now, self.drafts.active_since(now - OVERTAKEN_MS));
        self.completed = self.drafts.unfinished();
        self.drafts.close_until(now);
    }

    /// [JOURNAL-6] Closes causes without the DC's word, because it has not reacted or has no records.
    fn close_if_quiet(&mut self, now: i64) {
        if self.busy.is_empty() && self.pending.is_empty() {
            let may_react = now - self.last_result_ms <= REACTION_MS;
            self.drafts.close_until(if may_react { i64::MIN } else { now - REACTION_MS });
        }
    }

    fn add(&mut self, now: i64, cause: Cause) -> usize {
        self.drafts.add(cause, now, now)
    }

    /// Adds a cause that several nodes record.
    fn add_once(&mut self, now: i64, cause: Cause) -> usize {
        self.drafts.find_open(|it| it.cause == cause).unwrap_or_else(|| self.add(now, cause))
    }

    /// Gives the outages that have just begun to an incident.
    fn assign_outages(&mut self, draft: usize) {
        for outage in self.owners.len()..self.services.outage_count() {
            self.owners.push(draft);
            let draft = &mut self.drafts[draft];
            draft.outages.insert(outage, i64::MIN);
            draft.began_ms = draft.began_ms.min(self.services.began_ms(outage));
        }
    }

    /// A resource that was already down stays down for this incident too, from `since_ms` on.
    fn prolong_outages(&mut self, draft: usize, resource: &str, since_ms: i64) {
        for outage in
            [self.services.outages_of(resource), self.services.outages_behind(resource)].concat()
        {
            self.owners[outage] = draft;
            self.drafts[draft].outages.entry(outage).or_insert(since_ms);
        }
    }

    fn finish_if_recovered(&mut self, draft: usize) {
        if self.drafts[draft].outages.keys().all(|outage| self.services.has_ended(*outage)) {
            self.drafts.finish(draft);
        }
    }

    fn owner_of(&self, resource: &str) -> Option<usize> {
        let outages = self.services.outages_of(resource);
        outages.into_iter().filter_map(|outage| self.owners.get(outage).copied()).max()
    }
}

/// How long the DC may take to learn of a cause that another daemon or node has recorded.
const OVERTAKEN_MS: i64 = 1000;
