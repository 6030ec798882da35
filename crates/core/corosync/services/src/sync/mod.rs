//! The barrier that synchronizes the services of a new ring.
//!
//! Clients are not served until all members have exchanged their state. First, each member sends
//! the list of its services. Then, for each service in ascending order, each member sends that
//! service's state, followed by a barrier message. When the barrier messages of all members have
//! been delivered, the service applies the state. Any new configuration aborts the synchronization.
//!
//! ```text
//!  Idle ──regular──▶ Listing ──all listed──▶ Processing ──processed──▶ Waiting
//!    ▲                                           ▲                        │
//!    │                                           └───── next service ─────┤
//!    └────────────────────────────────────────────────── last service ────┘
//! ```
//!
//! The messages use the totem group `sync`. They carry the ring ID, so those of an earlier ring are
//! dropped. Their layout is that of `exec/sync.c` in Corosync 3.1.7.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use corosync_proto::{Layout, Service, SyncStart, View};
use sansio::cluster::ring::{Configuration, ConfigurationKind};
use sansio::cluster::{Node, RingId};

/// The ID of the message that a member sends after it has processed a service.
pub const BARRIER: i32 = 0;
/// The ID of the message that lists a member's services.
pub const SERVICE_BUILD: i32 = 1;

const BARRIER_LEN: usize = 32;
const SERVICE_BUILD_LEN: usize = 552;
const MAX_LISTED: usize = 128;
/// Service numbers are below this limit.
const MAX_SERVICES: u16 = 64;

/// The actions that the barrier requests. They must be executed in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Multicast this message in the group `sync`.
    Mcast(Vec<u8>),
    /// Initialize every local service for the new ring, in ascending order.
    Init(SyncStart),
    /// Let the service send its state, and then call [`Barrier::processed`].
    Process(Service),
    /// The state of all members has been delivered, so the service can apply it.
    Activate(Service),
    /// The membership has changed while the service was being processed.
    Abort(Service),
    /// All services have been synchronized.
    Completed(RingId),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Idle,
    /// Waiting for every member's list of services.
    Listing,
    /// The service is sending its state.
    Processing(Service),
    /// Waiting for every member's barrier message for this service.
    Waiting(Service),
}

/// The state of the synchronization on one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Barrier {
    local_services: BTreeSet<Service>,
    /// The local services, and those that other members have listed.
    services: BTreeSet<Service>,
    phase: Phase,
    /// The ring whose messages are accepted, if any.
    ring: Option<RingId>,
    /// For each member, whether its message for the current phase has been delivered.
    reported: BTreeMap<Node, bool>,
    transitional_members: BTreeSet<Node>,
    dropped: u64,
    out: VecDeque<Output>,
}

impl Barrier {
    /// `local_services` are the services that take part in the synchronization on this node.
    pub fn new(local_services: impl IntoIterator<Item = Service>) -> Self {
        Self {
            local_services: local_services.into_iter().collect(),
            services: BTreeSet::new(),
            phase: Phase::Idle,
            ring: None,
            reported: BTreeMap::new(),
            transitional_members: BTreeSet::new(),
            dropped: 0,
            out: VecDeque::new(),
        }
    }

    /// Aborts a running synchronization. A regular configuration starts a new one.
    pub fn configuration(&mut self, configuration: &Configuration) {
        self.abort();
        match configuration.kind {
            ConfigurationKind::Transitional => {
                self.transitional_members.clone_from(&configuration.members);
            }
            ConfigurationKind::Regular => self.start(configuration),
        }
    }

    /// Handles a message of the group `sync`.
    pub fn deliver(&mut self, from: Node, bytes: &[u8]) {
        if self.on_message(from, bytes).is_none() {
            self.dropped += 1;
        }
    }

    /// Reports that a service has sent its state, and sends the barrier message for it.
    pub fn processed(&mut self, service: Service) {
        let (Phase::Processing(current), Some(ring)) = (self.phase, self.ring) else { return };
        if current == service {
            self.phase = Phase::Waiting(service);
            let message = Layout::message(BARRIER, BARRIER_LEN).packed_ring(16, ring);
            self.out.push_back(Output::Mcast(message.finish()));
        }
    }

    /// The service that is in its `Process` step, if any.
    pub fn processing(&self) -> Option<Service> {
        match self.phase {
            Phase::Processing(service) => Some(service),
            Phase::Idle | Phase::Listing | Phase::Waiting(_) => None,
        }
    }

    /// The number of messages that were malformed or unexpected.
    pub fn dropped(&self) -> u64 {
        self.dropped
    }

    pub fn poll_output(&mut self) -> Option<Output> {
        self.out.pop_front()
    }

    fn abort(&mut self) {
        if let Phase::Processing(service) = self.phase {
            self.out.push_back(Output::Abort(service));
        }
        self.phase = Phase::Idle;
        self.ring = None;
    }

    fn start(&mut self, configuration: &Configuration) {
        self.ring = Some(configuration.ring);
        self.phase = Phase::Listing;
        self.services = self.local_services.clone();
        self.reported = configuration.members.iter().map(|node| (*node, false)).collect();
        self.transitional_members = &self.transitional_members & &configuration.members;
        self.out.push_back(Output::Mcast(service_build(configuration.ring, &self.local_services)));
        self.out.push_back(Output::Init(SyncStart {
            ring: configuration.ring,
            members: configuration.members.clone(),
            transitional_members: self.transitional_members.clone(),
        }));
    }

    /// Returns `None` if the message is dropped.
    fn on_message(&mut self, from: Node, bytes: &[u8]) -> Option<()> {
        let (id, view) = View::message(bytes).ok()?;
        let ring = view.packed_ring(16).ok()?;
        if self.ring != Some(ring) || !self.reported.contains_key(&from) {
            return None;
        }
        match (id, self.phase) {
            (SERVICE_BUILD, Phase::Listing) => {
                self.services.extend(decode_services(&view)?);
                if self.record_report(from) {
                    self.start_service(self.services.first().copied());
                }
                Some(())
            }
            (BARRIER, Phase::Processing(_)) => {
                // The sender has processed the service before this node. A message in this node's
                // own name can only be forged.
                self.record_report(from);
                Some(())
            }
            (BARRIER, Phase::Waiting(service)) => {
                if self.record_report(from) {
                    self.out.push_back(Output::Activate(service));
                    self.start_service(
                        self.services.range(Service(service.0 + 1)..).next().copied(),
                    );
                }
                Some(())
            }
            _ => None,
        }
    }

    /// Records a member's message, and returns whether those of all members have been delivered.
    fn record_report(&mut self, from: Node) -> bool {
        self.reported.insert(from, true);
        self.reported.values().all(|reported| *reported)
    }

    /// Starts on a service, or completes the synchronization if there is none left.
    fn start_service(&mut self, service: Option<Service>) {
        debug_assert!(self.ring.is_some(), "a synchronization belongs to a ring");
        debug_assert!(self.reported.values().all(|reported| *reported), "a member is behind");
        self.reported.values_mut().for_each(|reported| *reported = false);
        let Some(service) = service else {
            self.phase = Phase::Idle;
            self.out.extend(self.ring.map(Output::Completed));
            return;
        };
        self.phase = Phase::Processing(service);
        if self.local_services.contains(&service) {
            self.out.push_back(Output::Process(service));
        } else {
            self.processed(service);
        }
    }
}

fn service_build(ring: RingId, local_services: &BTreeSet<Service>) -> Vec<u8> {
    let message = Layout::message(SERVICE_BUILD, SERVICE_BUILD_LEN).packed_ring(16, ring);
    let list = local_services.iter().enumerate();
    let write = |m: Layout, (i, service): (usize, &Service)| m.u32(40 + 4 * i, service.0.into());
    list.fold(message.count(32, local_services.len()), write).finish()
}

/// Decodes a list of services. Returns `None` if the count or any number is out of range.
fn decode_services(view: &View<'_>) -> Option<Vec<Service>> {
    let count = view.count(32, "a number of services").ok()?;
    if count > MAX_LISTED {
        return None;
    }
    let read = |i: usize| {
        let number = u16::try_from(view.u32(40 + 4 * i, "a service").ok()?).ok()?;
        (number < MAX_SERVICES).then_some(Service(number))
    };
    (0..count).map(read).collect()
}
