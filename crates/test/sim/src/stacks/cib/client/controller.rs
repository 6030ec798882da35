//! A minimal controller, which chooses the primary and synchronizes the CIBs in a join.
//!
//! ```text
//!   group changed ─▶ lowest? ─no─▶ cib_slave, pending ◀──────────────┐
//!                      │yes                                          │ group changed
//!                      ▼                                             │
//!   cib_master, offer to all ─▶ requests with versions ─▶ cib_sync at the highest ─▶ dc
//!        ▲                          (integrating)            (finalizing)
//!        └── too long, refused ──────────┴──────────────────────┘
//! ```
//!
//! This follows the join of Pacemaker 2.1.5 (`controld_join_dc.c`), in which the DC prefers its own
//! CIB among those with the highest version.

use std::collections::{BTreeMap, BTreeSet};

use messaging::cluster::Destination;
use sansio::observe::Node;

use super::connections::{Connections, Role};
use super::messages::{Call, Reply, options};

pub(super) const STATES: &[&str] = &["starting", "pending", "integrating", "finalizing", "dc"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Starting,
    Pending,
    Integrating,
    Finalizing,
    Dc,
}

/// The purpose of a request to the CIB manager.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RequestKind {
    Role,
    /// Queries the local CIB's version, to answer this DC's join offer of this round.
    Version(Node, u64),
    Sync(u64),
    Status,
}

type Version = [i64; 3];

/// What the client must do after a step of the controller.
#[derive(Debug, Default)]
pub(super) struct Effects {
    pub(super) messages: Vec<(Destination, String)>,
    /// Starts (`true`) or stops (`false`) the join timer.
    pub(super) joining: Option<bool>,
    /// The names of the counters to increment.
    pub(super) counters: Vec<&'static str>,
}

pub(super) struct Controller {
    node: Node,
    state: State,
    members: BTreeSet<Node>,
    round: u64,
    versions: BTreeMap<Node, Version>,
    pending: BTreeMap<u32, RequestKind>,
    last_call_id: u32,
    /// Requests that are sent once the pending one is answered.
    queued: Vec<(RequestKind, Call)>,
}

impl Controller {
    pub(super) fn new(node: Node) -> Self {
        Self {
            node,
            state: State::Starting,
            members: BTreeSet::new(),
            round: 0,
            versions: BTreeMap::new(),
            pending: BTreeMap::new(),
            last_call_id: 0,
            queued: Vec::new(),
        }
    }

    pub(super) fn state(&self) -> &'static str {
        match self.state {
            State::Starting => "starting",
            State::Pending => "pending",
            State::Integrating => "integrating",
            State::Finalizing => "finalizing",
            State::Dc => "dc",
        }
    }

    /// Handles a change of the controllers' process group, whose lowest node is the DC.
    pub(super) fn on_group_change(
        &mut self,
        members: BTreeSet<Node>,
        connections: &mut Connections,
    ) -> Effects {
        self.members = members;
        self.abandon_sync();
        let is_dc = self.members.first() == Some(&self.node);
        let role = if is_dc { "cib_master" } else { "cib_slave" };
        self.queue_request(
            RequestKind::Role,
            Call::new(role, "", options::SYNC | options::LOCAL, String::new()),
            connections,
        );
        if is_dc {
            return self.offer();
        }
        self.state = State::Pending;
        Effects { joining: Some(false), ..Effects::default() }
    }

    fn offer(&mut self) -> Effects {
        self.state = State::Integrating;
        self.round += 1;
        self.versions.clear();
        let text = format!("<join_offer round=\"{}\"/>", self.round);
        Effects {
            messages: vec![(Destination::All, text)],
            joining: Some(true),
            counters: vec!["join: offered"],
        }
    }

    /// Restarts a join that has timed out.
    pub(super) fn on_join_timeout(&mut self, connections: &mut Connections) -> Effects {
        match self.state {
            State::Integrating | State::Finalizing => {
                self.abandon_sync();
                self.send_next(connections);
                let mut effects = self.offer();
                effects.counters.push("join: too long");
                effects
            }
            State::Starting | State::Pending | State::Dc => Effects::default(),
        }
    }

    pub(super) fn on_message(
        &mut self,
        from: Node,
        text: &str,
        connections: &mut Connections,
    ) -> Effects {
        let doc = ha_xml::Document::parse(text.as_bytes()).expect("ours");
        let root = doc.root();
        let number = |name| root.attr(name).and_then(|text| text.parse::<i64>().ok()).unwrap_or(0);
        let round = u64::try_from(number("round")).unwrap_or(0);
        if root.is("join_offer") {
            if self.members.first() == Some(&from) {
                let local = options::SYNC | options::LOCAL | options::NO_CHILDREN;
                let query = Call::new("cib_query", "", local, String::new());
                self.queue_request(RequestKind::Version(from, round), query, connections);
            }
            return Effects::default();
        }
        if self.state != State::Integrating || round != self.round {
            return Effects::default();
        }
        self.versions.insert(from, ["admin_epoch", "epoch", "num_updates"].map(number));
        if !self.members.iter().all(|member| self.versions.contains_key(member)) {
            return Effects::default();
        }
        self.finalize(connections)
    }

    /// Synchronizes the CIBs from the node with the highest version, once all members have answered
    /// the offer.
    fn finalize(&mut self, connections: &mut Connections) -> Effects {
        self.state = State::Finalizing;
        let own = self.versions.get(&self.node).copied();
        let highest = self.versions.values().max().copied();
        let best = self.versions.iter().find(|(_, version)| Some(**version) == highest);
        let best = best.map_or(self.node, |(node, _)| *node);
        let best = if own == highest { self.node } else { best };
        let differ = self.versions.values().any(|version| Some(*version) != highest);
        let sync = Call {
            host: Some(format!("n{}", best.0)),
            ..Call::new("cib_sync", "", options::SYNC, String::new())
        };
        self.queue_request(RequestKind::Sync(self.round), sync, connections);
        let mut counters = vec!["join: all have answered"];
        counters.extend(differ.then_some("join: versions differ"));
        counters.extend((best != self.node).then_some("join: another node's CIB is taken"));
        Effects { counters, ..Effects::default() }
    }

    /// Queues a request. Only one is sent at a time, because a later one would take the reply to
    /// the earlier one.
    fn queue_request(&mut self, kind: RequestKind, call: Call, connections: &mut Connections) {
        self.queued.push((kind, call));
        if self.pending.is_empty() {
            self.send_next(connections);
        }
    }

    /// Stops waiting for a `cib_sync`, whose source node may have left and would never reply.
    fn abandon_sync(&mut self) {
        self.pending.retain(|_, kind| !matches!(kind, RequestKind::Sync(_)));
    }

    fn send_next(&mut self, connections: &mut Connections) {
        if self.queued.is_empty() || !self.pending.is_empty() {
            return;
        }
        let (kind, call) = self.queued.remove(0);
        self.last_call_id += 1;
        self.pending.insert(self.last_call_id, kind);
        connections.send(Role::Controller, &call.text(self.last_call_id));
    }

    pub(super) fn on_reply(
        &mut self,
        text: &str,
        own: &str,
        connections: &mut Connections,
    ) -> Effects {
        let Some(reply) = Reply::read(text) else { return Effects::default() };
        let Some(kind) = self.pending.remove(&reply.number) else { return Effects::default() };
        let effects = match kind {
            RequestKind::Role => {
                assert!(reply.code == 0, "answers: a role is refused: {}", reply.code);
                Effects::default()
            }
            RequestKind::Version(dc, round) => join_request(&reply, dc, round),
            RequestKind::Sync(round) if round == self.round && self.state == State::Finalizing => {
                self.on_sync_reply(reply.code, own, connections)
            }
            RequestKind::Sync(_) | RequestKind::Status => Effects::default(),
        };
        self.send_next(connections);
        effects
    }

    fn on_sync_reply(&mut self, code: i32, own: &str, connections: &mut Connections) -> Effects {
        if code != 0 {
            // The join timer restarts the join.
            return Effects { counters: vec!["join: not synchronized"], ..Effects::default() };
        }
        self.state = State::Dc;
        let states: String = self.members.iter().map(|node| node_state_xml(*node)).collect();
        let status = format!("<status>{states}</status>");
        let modify = |section, data| {
            Call::new("cib_modify", section, options::SYNC | options::CAN_CREATE, data)
        };
        self.queue_request(RequestKind::Status, modify("status", status), connections);
        let dc = format!("<cib dc-uuid=\"{}\" have-quorum=\"1\"/>", own.trim_start_matches('n'));
        self.queue_request(RequestKind::Status, modify("", dc), connections);
        Effects { joining: Some(false), counters: vec!["join: done"], ..Effects::default() }
    }
}

fn node_state_xml(node: Node) -> String {
    let id = node.0;
    format!(
        "<node_state id=\"{id}\" uname=\"n{id}\" in_ccm=\"true\" crmd=\"online\" join=\"member\" \
         expected=\"member\"/>"
    )
}

/// Builds the join request that answers an offer, from the reply to the version query.
fn join_request(reply: &Reply, dc: Node, round: u64) -> Effects {
    let Some(cib) = reply.data() else { return Effects::default() };
    let number = |name| cib.attr(name).unwrap_or("0");
    let text = format!(
        "<join_request round=\"{round}\" admin_epoch=\"{}\" epoch=\"{}\" num_updates=\"{}\"/>",
        number("admin_epoch"),
        number("epoch"),
        number("num_updates")
    );
    let to = Destination::Node { node: dc.0, name: Some(format!("n{}", dc.0)) };
    Effects { messages: vec![(to, text)], ..Effects::default() }
}
