//! When each service was really down, and what was done to the cluster. Times are in milliseconds.

use std::collections::BTreeMap;

use event_journal::Event;
use sansio::observe::Node;

use crate::World;
use crate::stacks::corosync::DAEMON as COROSYNC;
use crate::stacks::whole::generated::config::{MILLI, NodeKind, Role};
use crate::stacks::whole::generated::service::Health;
use crate::stacks::whole::generated::tap::Process;
use crate::stacks::whole::generated::truth::Truth;
use crate::stacks::whole::{REMOTED, remotes::is_remote};

#[derive(Default)]
pub(in super::super) struct History {
    /// For each primitive and whether its promoted role is meant, when no instance worked.
    pub(super) outages: BTreeMap<(String, bool), Vec<Period>>,
    /// When each node was off, frozen, cut off or without Corosync or its remote executor.
    pub(super) absences: BTreeMap<Node, Vec<Period>>,
    pub(super) facts: Vec<(i64, Fact)>,
    /// When each primitive had a failed instance that no monitor had reported yet.
    pub(super) unnoticed: BTreeMap<String, Vec<Period>>,
    /// For each primitive and container, when the primitive had an instance in that guest.
    in_guests: BTreeMap<(String, String), Vec<Period>>,
    /// The failures in `Truth` that `facts` has.
    failures_seen: usize,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Period {
    pub(super) from: i64,
    /// `i64::MAX` until it ends.
    pub(super) to: i64,
}

#[derive(Clone, Debug, PartialEq)]
pub(in super::super) enum Fact {
    // What a step has injected.
    NodeFault(Node),
    DaemonKilled(Node),
    ServiceFault(String),
    Shutdown(Node),
    ManualFencing(Node),
    Edit,
    /// The preceding `NodeFault` has cut the network.
    Cut,
    Repair,
    // What has followed.
    Settled,
    /// A power loss has discarded the node's last records.
    RecordsLost(Node),
    AttributeSet(Node, String),
    AgentFailed(String, Node),
    DaemonExited(Node),
    DaemonStarted(Node),
}

impl Fact {
    pub(super) fn is_fault(&self) -> bool {
        matches!(
            self,
            Self::NodeFault(_)
                | Self::DaemonKilled(_)
                | Self::ServiceFault(_)
                | Self::Shutdown(_)
                | Self::ManualFencing(_)
                | Self::Edit
        )
    }
}

impl Period {
    pub(super) fn overlap(self, from: i64, to: i64) -> Option<i64> {
        Some(self.to.min(to) - self.from.max(from)).filter(|length| *length >= 0)
    }
}

pub(super) fn millis(time_ns: u64) -> i64 {
    (time_ns / MILLI).cast_signed()
}

fn update(periods: &mut Vec<Period>, now: i64, applies: bool) {
    match periods.last_mut().filter(|it| it.to == i64::MAX) {
        Some(current) if !applies => current.to = now,
        None if applies => periods.push(Period { from: now, to: i64::MAX }),
        _ => {}
    }
}

impl History {
    pub(in super::super) fn note(&mut self, world: &World, fact: Fact) {
        self.facts.push((millis(world.now()), fact));
    }

    /// When the cluster last settled before this time.
    pub(super) fn episode_start(&self, time_ms: i64) -> i64 {
        let mut earlier = self.facts.iter().rev().filter(|(at, _)| *at <= time_ms);
        earlier.find(|(_, fact)| *fact == Fact::Settled).map_or(0, |(at, _)| *at)
    }

    /// Whether an instance or its guest had failed at this time, and no monitor's report of that exists. No record
    /// can show such a failure.
    pub(super) fn has_unnoticed_failure(&self, resource: &str, at: i64) -> bool {
        let mut periods = self.unnoticed.get(resource).into_iter().flatten();
        let is_in_failed_guest = self.in_guests.iter().any(|((id, container), stays)| {
            id == resource
                && stays.iter().any(|stay| stay.overlap(at, at).is_some())
                && self.has_unnoticed_failure(container, at)
        });
        is_in_failed_guest || periods.any(|period| {
            let is_reported = self.facts.iter().any(|(time, fact)| {
                *time == period.to && matches!(fact, Fact::AgentFailed(id, node) if id == resource && !self.is_record_lost(*node, *time))
            });
            period.overlap(at, at).is_some() && !is_reported
        })
    }

    fn is_record_lost(&self, node: Node, at: i64) -> bool {
        let mut later = self.facts.iter().filter(|(time, _)| (at..at + 1000).contains(time));
        later.any(|(_, fact)| *fact == Fact::RecordsLost(node))
    }

    /// Call this whenever the truth may have changed.
    pub(in super::super) fn sample(&mut self, truth: &Truth, world: &World) {
        let now = millis(world.now());
        for member in truth.config().members() {
            let instances = || truth.instances_of(member.id()).map(|(_, it)| it);
            for role in [Role::Started, Role::Promoted] {
                let periods = self.outages.entry((member.id().into(), role == Role::Promoted));
                update(periods.or_default(), now, !instances().any(|it| it.serves(role)));
            }
            for (id, node) in &truth.config().nodes {
                let NodeKind::Guest { container } = &node.kind else { continue };
                let stays = self.in_guests.entry((member.id().into(), container.clone()));
                let is_inside = truth.instances_of(member.id()).any(|(at, _)| at == *id);
                update(stays.or_default(), now, is_inside);
            }
            let is_unnoticed = instances().any(|it| {
                matches!(it.health, Health::Failed(_))
                    && it.reported.is_none()
                    && it.role > Role::Stopped
            });
            update(self.unnoticed.entry(member.id().into()).or_default(), now, is_unnoticed);
        }
        // If only two nodes run, cutting off one cuts off the other too.
        let running = truth.nodes.values().filter(|it| it.daemons.contains(COROSYNC)).count();
        for (id, node) in &truth.nodes {
            let is_absent = !node.daemons.contains(if is_remote(*id) { REMOTED } else { COROSYNC })
                || world.is_frozen(*id)
                || truth.isolated.is_some_and(|it| it == *id || running <= 2);
            update(self.absences.entry(*id).or_default(), now, is_absent);
        }
        for failure in truth.failures.iter().skip(self.failures_seen) {
            self.facts.push((now, Fact::AgentFailed(failure.rsc.clone(), failure.node)));
        }
        self.failures_seen = truth.failures.len();
    }

    /// Records what the driver of a real daemon adds to its journal when it starts.
    pub(in super::super) fn on_start(
        &mut self,
        world: &mut World,
        truth: &Truth,
        process: Process,
    ) {
        self.note(world, Fact::DaemonStarted(process.node));
        let boot = format!("{:?}", truth.nodes[&process.node].booted_at);
        record(world, process.node, &Event::DaemonStarted { daemon: process.daemon.into(), boot });
    }

    /// Records what the daemon's driver and pacemakerd add to their journals when it exits.
    pub(in super::super) fn on_exit(
        &mut self,
        world: &mut World,
        process: Process,
        status: Option<u8>,
    ) {
        let (node, daemon) = (process.node, process.daemon.to_owned());
        if !world.has_power(node) {
            // The writer syncs once a second.
            let synced = world.now().saturating_sub(process.epoch % 2 * 1000 * MILLI);
            let count = world.journal.len();
            world.journal.retain(|(at, recorder, _)| *recorder != node || *at <= synced);
            if world.journal.len() < count {
                self.note(world, Fact::RecordsLost(node));
            }
            return;
        }
        self.note(world, Fact::DaemonExited(node));
        if let Some(status) = status {
            record(world, node, &Event::DaemonStopped { daemon: daemon.clone(), status });
        }
        if status != Some(0) && daemon.starts_with("pacemaker") {
            record(
                world,
                node,
                &Event::DaemonFailed { node: None, daemon, reason: "exited".into() },
            );
        }
    }
}

fn record(world: &mut World, node: Node, event: &Event) {
    world.journal.push((world.now(), node, event.to_json()));
}
