//! A cluster of real cores in memory. Unlike the simulator's, it is cheap to clone, so each input
//! can start from a ring that has already formed.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use corosync_conf::{Files, Host, Interface};
use membership::{ConfigSource, Membership, Setup};
use sansio::cluster::Node;
use sansio::cluster::ring::ConfigurationKind;
use sansio::edge::{Input, Link, Output};
use sansio::{Core, Mono, NoJob, Now};
use totem::{Delivery, Destination, Group, MessageClass, Timing, Totem};

use super::{START, address};

pub(super) const NODES: [u8; 3] = [1, 2, 3];
/// The number of inputs and timer expiries after which the cluster stops, to keep each run short.
const MAX_EVENTS: u32 = 5000;
const LATENCY: Duration = Duration::from_micros(50);

#[derive(Clone)]
pub(super) enum Member {
    Daemon(Box<Membership>),
    /// Totem without services, which can multicast arbitrary messages.
    Bare(Box<Totem>),
    Exited,
}

#[derive(Clone)]
pub(super) struct Datagram {
    pub(super) from: u8,
    pub(super) to: u8,
    pub(super) link: Link,
    pub(super) bytes: Vec<u8>,
}

#[derive(Clone)]
pub(super) struct Cluster {
    /// The member at index 0 is node 1.
    members: Vec<Member>,
    now: Now,
    events_left: u32,
    pub(super) in_flight: VecDeque<Datagram>,
    /// The node that is cut off from the others, or 0.
    pub(super) isolated: u8,
    /// The corosync.conf that a reload reads.
    pub(super) conf: Vec<u8>,
    /// The messages that totem has delivered on bare members, with the receiving node.
    pub(super) delivered: Vec<(u8, Delivery)>,
    /// The number of replies and events that daemons have sent to their clients.
    pub(super) client_frames: usize,
}

/// A corosync.conf for all [`NODES`], with additional lines for the quorum section.
pub(super) fn conf(transport: &str, quorum: &str) -> Vec<u8> {
    let node = |n| format!("node {{\nnodeid: {n}\nname: n{n}\nring0_addr: 10.0.0.{n}\n}}\n");
    let nodes = NODES.map(node).concat();
    let text = format!(
        "totem {{\nversion: 2\ncluster_name: fuzz\ntransport: {transport}\ntoken: 1000\n\
         token_coefficient: 0\nfast_failover: yes\n}}\nnodelist {{\n{nodes}}}\n\
         quorum {{\nprovider: corosync_votequorum\n{quorum}\n}}\n"
    );
    text.into_bytes()
}

pub(super) fn setup(node: u8, conf: &[u8]) -> Setup {
    let interfaces = vec![Interface { address: address(node).ip(), prefix_len: 24, name: None }];
    let host = Host { nodename: format!("n{node}"), interfaces, ..Host::default() };
    let files = Files::main("corosync.conf", conf);
    Setup {
        source: ConfigSource { files, host, keys_differ: false, key_fingerprint: 0 },
        stored_ring_id: None,
        stored_votes: None,
        is_idle: false,
        votes_on_reload: true,
        cluster_uid: Some(189),
        datagram_overhead: 0,
        seed: node.into(),
    }
}

impl Member {
    pub(super) fn daemon(setup: Setup) -> Result<Self, membership::StartError> {
        Ok(Self::Daemon(Box::new(Membership::new(START, setup)?)))
    }

    fn bare(node: u8) -> Self {
        let config = totem::Config {
            timing: Timing::of_token(1000),
            nodes: Some(NODES.map(|node| Node(node.into())).into()),
            ..totem::Config::new(Node(node.into()))
        };
        let mut ring = Totem::new(START, config);
        ring.handle(START, totem::Input::Interface { up: true });
        Self::Bare(Box::new(ring))
    }

    fn deadline(&self) -> Option<Mono> {
        match self {
            Self::Daemon(daemon) => daemon.poll_timeout(),
            Self::Bare(ring) => ring.poll_timeout(),
            Self::Exited => None,
        }
    }
}

impl Cluster {
    /// Nodes without an entry in `members` are down.
    pub(super) fn new(mut members: Vec<Member>, conf: Vec<u8>) -> Self {
        members.resize(NODES.len(), Member::Exited);
        let mut cluster = Self {
            members,
            now: START,
            events_left: MAX_EVENTS,
            in_flight: VecDeque::new(),
            isolated: 0,
            conf,
            delivered: Vec::new(),
            client_frames: 0,
        };
        for node in NODES {
            cluster.drain(node);
        }
        cluster
    }

    /// An operational ring whose first nodes run the whole daemon. The others are bare.
    pub(super) fn formed(daemons: u8, conf: Vec<u8>) -> Self {
        let members = NODES.map(|node| {
            if node <= daemons {
                Member::daemon(setup(node, &conf)).expect("a valid configuration")
            } else {
                Member::bare(node)
            }
        });
        let mut cluster = Self { events_left: 100 * MAX_EVENTS, ..Self::new(members.into(), conf) };
        cluster.run_for(Duration::from_secs(10));
        assert!(cluster.is_operational(), "the ring did not form");
        Self { events_left: MAX_EVENTS, delivered: Vec::new(), ..cluster }
    }

    /// Whether all nodes are in one ring, and their services have synchronized.
    pub(super) fn is_operational(&self) -> bool {
        NODES.into_iter().all(|node| {
            let size = self.ring(node).and_then(Totem::members).map(BTreeSet::len);
            let is_synchronizing =
                matches!(self.member(node), Member::Daemon(it) if it.services().is_synchronizing());
            size == Some(NODES.len()) && !is_synchronizing
        })
    }

    pub(super) fn ring(&self, node: u8) -> Option<&Totem> {
        match self.member(node) {
            Member::Daemon(daemon) => Some(daemon.ring()),
            Member::Bare(ring) => Some(ring.as_ref()),
            Member::Exited => None,
        }
    }

    pub(super) fn run_for(&mut self, duration: Duration) {
        let end = self.now.mono + duration;
        while self.step(end) {}
        self.now.mono = self.now.mono.max(end);
    }

    pub(super) fn run_steps(&mut self, count: u8) {
        let end = self.now.mono + Duration::from_secs(60);
        for _ in 0..count {
            self.step(end);
        }
    }

    /// Delivers one datagram, or else advances to the next deadline. Returns false at `end`.
    fn step(&mut self, end: Mono) -> bool {
        let next = if self.in_flight.is_empty() {
            self.members.iter().filter_map(Member::deadline).min()
        } else {
            Some(self.now.mono + LATENCY)
        };
        let Some(at) = next.filter(|at| *at <= end && self.events_left > 0) else { return false };
        self.now.mono = self.now.mono.max(at);
        if let Some(datagram) = self.in_flight.pop_front() {
            self.receive(datagram);
        }
        for node in NODES {
            self.expire_timers(node);
        }
        true
    }

    pub(super) fn receive(&mut self, Datagram { from, to, link, bytes }: Datagram) {
        if from != to && [from, to].contains(&self.isolated) {
            return;
        }
        if matches!(self.member(to), Member::Bare(_)) {
            self.bare_input(to, totem::Input::Datagram(bytes.into()));
        } else {
            self.daemon_input(to, Input::Datagram { link, from: address(from), bytes });
        }
    }

    /// Multicasts a message if the node is bare.
    pub(super) fn submit(&mut self, node: u8, group: Group, safe: bool, bytes: Bytes) {
        let class = MessageClass::Ordinary;
        self.bare_input(node, totem::Input::Submit { group, class, safe, bytes });
    }

    /// Does nothing unless the node runs a daemon.
    pub(super) fn daemon_input(&mut self, node: u8, input: Input<NoJob>) {
        let now = self.now;
        self.expire_timers(node);
        if let Some(Member::Daemon(daemon)) = self.begin_event(node) {
            daemon.handle(now, input);
            self.drain(node);
        }
    }

    /// Does nothing unless the node is bare.
    pub(super) fn bare_input(&mut self, node: u8, input: totem::Input) {
        let now = self.now;
        self.expire_timers(node);
        if let Some(Member::Bare(ring)) = self.begin_event(node) {
            ring.handle(now, input);
            self.drain(node);
        }
    }

    fn expire_timers(&mut self, node: u8) {
        let now = self.now;
        while self.member(node).deadline().is_some_and(|at| at <= now.mono) {
            match self.begin_event(node) {
                Some(Member::Daemon(daemon)) => daemon.handle_timeout(now),
                Some(Member::Bare(ring)) => ring.handle_timeout(now),
                Some(Member::Exited) | None => return,
            }
            self.drain(node);
        }
    }

    fn drain(&mut self, node: u8) {
        let now = self.now;
        loop {
            match &mut self.members[usize::from(node - 1)] {
                Member::Daemon(daemon) => match daemon.poll_output() {
                    Some(Output::Persist { id, .. }) => daemon.handle(now, Input::Persisted(id)),
                    Some(Output::ReadConfig) => {
                        let files = setup(node, &self.conf).source.encode();
                        daemon.handle(now, Input::ConfigRead(Ok(files)));
                    }
                    Some(output) => self.on_daemon_output(node, output),
                    None => return,
                },
                Member::Bare(ring) => {
                    let Some(output) = ring.poll_output() else { return };
                    if let Some(input) = bare_reaction(node, &output) {
                        ring.handle(now, input);
                    }
                    self.on_bare_output(node, output);
                }
                Member::Exited => return,
            }
        }
    }

    fn on_daemon_output(&mut self, from: u8, output: Output<NoJob>) {
        match output {
            Output::Send { link, to, bytes } => {
                let to = NODES.into_iter().find(|node| address(*node) == to);
                self.in_flight.extend(to.map(|to| Datagram { from, to, link, bytes }));
            }
            Output::Frame { .. } => self.client_frames += 1,
            Output::Exit { .. } => self.members[usize::from(from - 1)] = Member::Exited,
            _ => {}
        }
    }

    fn on_bare_output(&mut self, from: u8, output: totem::Output) {
        match output {
            totem::Output::Send { to, bytes } => {
                let receivers = NODES.into_iter().filter(|node| match to {
                    Destination::Node(target) => target.0 == u32::from(*node),
                    Destination::All | Destination::Ring => *node != from,
                });
                let datagram = |to| Datagram { from, to, link: Link(0), bytes: bytes.to_vec() };
                self.in_flight.extend(receivers.map(datagram));
            }
            totem::Output::Deliver(delivery) => self.delivered.push((from, delivery)),
            totem::Output::Exit(_) => self.members[usize::from(from - 1)] = Member::Exited,
            _ => {}
        }
    }

    fn member(&self, node: u8) -> &Member {
        &self.members[usize::from(node - 1)]
    }

    /// Counts an event. Returns `None` when the cluster has stopped.
    fn begin_event(&mut self, node: u8) -> Option<&mut Member> {
        self.events_left = self.events_left.checked_sub(1)?;
        self.members.get_mut(usize::from(node - 1))
    }
}

/// Simulates the disk and the services of a bare member.
fn bare_reaction(node: u8, output: &totem::Output) -> Option<totem::Input> {
    const CMAP_MESSAGE_ID: [u8; 4] = [0; 4];
    match output {
        totem::Output::Persist { id, .. } => Some(totem::Input::Persisted(*id)),
        totem::Output::Configuration(new) if new.kind == ConfigurationKind::Regular => {
            assert!(new.members.contains(&Node(node.into())), "a node is not in its own ring");
            Some(totem::Input::SyncDone)
        }
        // Daemons wait for every member's barriers and cmap announcement, so repeat node 1's.
        totem::Output::Deliver(Delivery { from: Node(1), group, bytes, .. })
            if node != 1 && (*group == Group::Sync || bytes.starts_with(&CMAP_MESSAGE_ID)) =>
        {
            let class = MessageClass::Ordinary;
            Some(totem::Input::Submit { group: *group, class, safe: false, bytes: bytes.clone() })
        }
        _ => None,
    }
}
