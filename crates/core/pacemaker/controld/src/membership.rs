//! The nodes of the cluster: who is there, who has gone, and what the CIB says of
//! them.

use std::time::Duration;

use cib::{CallOptions, Level as Feature, Operation};
use ha_types::Node;
use ha_xml::{Document, NodeRef};
use local_resources::LocalResources;
use messages::{
    Destination, Kind, Known, Leaving, Peer, PeerEvent, Processes, Reason, State as Presence,
};
use sansio::edge::Level;
use sansio::{Now, Wall, mutant};
use transition::Next;

use crate::Controller;
use crate::course::Expectation;
use crate::daemon::{Own, Timer, exit};
use crate::manager::{Ask, Purpose};
use crate::note::{Heading, Note, add, element, system};
use crate::roster::{Expected, Join};
use crate::state::{Signal, State};

/// From here on `in_ccm` and `crmd` tell since when, below whether.
const TIMESTAMPS: Feature = Feature::new(3, 18, 0);
/// When quorum is gained, nodes may still be on their way into the group.
const QUORUM_SETTLES: Duration = Duration::from_secs(5);

/// How long a controller may take that is started again. In the reference it is chance
/// whether its DC asks the scheduler before, and has the node fenced.
const RETURNS: Duration = Duration::from_secs(1);

/// What is known of the membership as a whole.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Membership {
    /// Number of the last view; 0 before the first.
    pub(crate) seq: u64,
    pub(crate) quorate: bool,
    /// It has been quorate in this life.
    pub(crate) was_quorate: bool,
}

/// Which parts of a node's state are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct NodeUpdate(u8);

impl NodeUpdate {
    pub(crate) const NONE: Self = Self(0);
    /// Whether it is in the membership.
    pub(crate) const CLUSTER: Self = Self(1);
    /// Whether its controller runs.
    pub(crate) const PEER: Self = Self(2);
    /// Whether it has joined.
    pub(crate) const JOIN: Self = Self(4);
    /// What is expected of it.
    pub(crate) const EXPECTED: Self = Self(8);
    pub(crate) const ALL: Self = Self(15);

    pub(crate) fn with(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    fn has(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }
}

/// A time as the state of a node has it: 0 is "not at all".
fn since(at: Option<Wall>) -> i64 {
    at.map_or(0, |at| at.0.div_euclid(1_000_000_000))
}

impl Controller {
    /// This node is in the controllers' group.
    pub(crate) fn joined(&mut self, now: Now, node: Node, name: String) {
        let own = Own { node, name: name.clone(), uuid: node.0.to_string() };
        self.election = Some(election::Election::new(election::Config {
            office: "DC",
            name: name.clone(),
            uuid: own.uuid.clone(),
            timeout: self.options.election_timeout,
            age: self.machine.clone(),
        }));
        let local = local_resources::Node { name, id: own.uuid.clone(), is_remote: false };
        let mut resources = LocalResources::new(local);
        resources.inherit_environment(&self.agent_environment);
        resources.set_alerts(self.alerts.clone(), self.machine.zone_name());
        self.resources = Some(resources);
        self.own = Some(own);
        self.log(Level::Info, "Connected to the cluster");
        self.write_nodes(now, NodeUpdate::NONE);
        self.connect_executor();
        self.start_when_ready(now);
    }

    pub(crate) fn own_name(&self) -> &str {
        self.own.as_ref().map_or("", |own| &own.name)
    }

    /// All nodes of the ring that are known.
    pub(crate) fn peers(&self) -> Vec<Peer> {
        self.cluster.peers().iter().map(|(_, peer)| peer.clone()).collect()
    }

    pub(crate) fn peer(&self, node: u32) -> Option<&Peer> {
        let mut all = self.cluster.peers().iter().map(|(_, peer)| peer);
        all.find(|peer| peer.node == Some(Node(node)))
    }

    pub(crate) fn name_of(&self, node: u32) -> Option<String> {
        self.peer(node)?.name.clone()
    }

    pub(crate) fn number_of(&self, name: &str) -> Option<u32> {
        let is = |peer: &&Peer| peer.name.as_deref().is_some_and(|n| n.eq_ignore_ascii_case(name));
        let mut all = self.cluster.peers().iter().map(|(_, peer)| peer);
        all.find(is)?.node.map(|node| node.0)
    }

    /// A node's name as the CIB spells it. Clients may use any case, but XPath compares exactly.
    pub(crate) fn canonical_name(&mut self, name: &str) -> String {
        let known = match self.cluster.with_peers(|peers| peers.known(0, Some(name), true)) {
            Some(Known::Peer(key)) => self.cluster.peers().peer(key).and_then(|p| p.name.clone()),
            Some(Known::Configured(node)) => Some(node.name),
            None => None,
        };
        known.unwrap_or_else(|| name.to_owned())
    }

    pub(crate) fn is_active(&self, node: u32) -> bool {
        self.peer(node).is_some_and(Peer::is_active)
    }

    /// The node that a message came from, by number and name.
    pub(crate) fn sender(&self, message: NodeRef<'_>) -> Option<(u32, String)> {
        let name = message.attr("src")?;
        Some((self.number_of(name)?, name.to_owned()))
    }

    /// Sends a message to one node's daemon of a kind.
    pub(crate) fn tell(&mut self, now: Now, name: &str, kind: Kind, note: &Note) -> bool {
        let node = self.number_of(name).unwrap_or(0);
        let to = Destination::Node { node, name: Some(name.to_owned()) };
        self.send(now, to, kind, &note.text())
    }

    /// Sends a message to all controllers.
    pub(crate) fn tell_all(&mut self, now: Now, note: &Note) -> bool {
        self.send(now, Destination::All, Kind::CRMD, &note.text())
    }

    #[cfg(test)]
    pub(crate) fn send(&mut self, _: Now, to: Destination, _: Kind, text: &str) -> bool {
        self.heard.push((to, text.to_owned()));
        true
    }

    #[cfg(not(test))]
    pub(crate) fn send(&mut self, now: Now, to: Destination, kind: Kind, text: &str) -> bool {
        match self.cluster.send(now, to, kind, text.as_bytes()) {
            Ok(_) => true,
            Err(why) => {
                self.log(Level::Error, format!("Could not send a message to the cluster: {why}"));
                false
            }
        }
    }

    /// What is expected of a node from now on.
    pub(crate) fn expect(&mut self, node: u32, expected: Expected) {
        self.roster.entry(node).expected = Some(expected);
    }

    /// [CTRL-34] Processes have left the group. Who has asked to leave and goes by itself
    /// runs nothing any more; who is lost before may.
    pub(crate) fn said_goodbye(&mut self, now: Now, left: &[Leaving]) {
        for Leaving { member, reason } in left {
            let standing = self.roster.entry(member.node.0);
            standing.vanished = *reason == Reason::NodeDown;
            let goes = *reason == Reason::Leave || mutant::active("CTRL-34/weaken");
            if goes && standing.expected == Some(Expected::Leaving) {
                standing.expected = Some(Expected::Down);
            }
            if self.leading && standing.vanished && standing.expected.is_none() {
                self.lost_before_it_joined(now, member.node.0);
            }
            // No new view follows, by which votes would be counted again.
            if *reason != Reason::NodeDown {
                self.check_election();
            }
        }
    }

    /// [CTRL-35] It may have decided for itself until it came, and does so again.
    fn lost_before_it_joined(&mut self, now: Now, node: u32) {
        if mutant::active("CTRL-35/weaken") {
            return;
        }
        self.expect(node, Expected::Member);
        let update = NodeUpdate::CLUSTER.with(NodeUpdate::PEER).with(NodeUpdate::EXPECTED);
        if let Some(state) = self.node_state(node, update) {
            let what = format!("Status update for lost node {node}");
            self.change(now, Ask::modify("status", &state), what);
        }
    }

    /// A node is gone, or was fenced.
    pub(crate) fn is_down(&mut self, node: u32) {
        let standing = self.roster.entry(node);
        (standing.join, standing.expected) = (Join::None, Some(Expected::Down));
    }

    /// A new view of the membership.
    pub(crate) fn view_changed(&mut self, now: Now, quorate: bool, seq: u64) {
        self.quorum_changed(now, quorate);
        self.membership.seq = seq;
        for peer in self.peers().iter().filter(|peer| !peer.is_active()) {
            self.inactive(now, peer);
        }
        if self.leading {
            let update = NodeUpdate::CLUSTER.with(NodeUpdate::PEER).with(NodeUpdate::EXPECTED);
            self.write_nodes(now, update);
        }
        self.check_election();
        // Whoever does not know us yet learns our name.
        let from = if self.leading { system::DC } else { system::CONTROLLER };
        let heading = Heading { task: "noop", to: system::CONTROLLER, from, host: None };
        let note = self.request(now, heading);
        self.tell_all(now, &note);
        self.start_when_ready(now);
    }

    fn inactive(&mut self, now: Now, peer: &Peer) {
        let (Some(node), Some(name)) = (peer.node, peer.name.as_deref()) else { return };
        self.roster.entry(node.0).join = Join::None;
        let is = |other: &str| other.eq_ignore_ascii_case(name);
        if is(self.own_name()) && peer.state == Some(Presence::Lost) {
            return self.fail(now, Level::Error, "We're not part of the cluster anymore".into());
        }
        if !self.leading && self.dc.as_deref().is_some_and(is) {
            self.log(Level::Warning, format!("Our DC node ({name}) left the cluster"));
            self.raise(Signal::Elect(format!("{name} left the cluster")));
        }
        self.check_join(now);
        self.fail_actions_on(now, &node.0.to_string());
    }

    fn quorum_changed(&mut self, now: Now, quorate: bool) {
        let Membership { quorate: last, was_quorate, .. } = self.membership;
        let panics = self.options.panics_without_quorum && self.machine.has_sbd();
        if !quorate && was_quorate && panics {
            let text = "Quorum lost: resetting this node as required by no-quorum-policy";
            self.log(Level::Critical, text);
            return self.end(exit::PANIC);
        }
        (self.membership.quorate, self.membership.was_quorate) = (quorate, was_quorate || quorate);
        if !self.leading || last == quorate {
            return;
        }
        self.write_quorum(now);
        if quorate {
            self.timers.arm(Timer::Quorum, now.mono + QUORUM_SETTLES);
        } else {
            self.abort(now, Next::Restart, "Quorum lost", None);
        }
    }

    /// Says in the CIB who decides, and whether he may.
    pub(crate) fn write_quorum(&mut self, now: Now) {
        let Some(own) = &self.own else { return };
        let quorate = if self.membership.quorate { "1" } else { "0" };
        let state = element("cib", &[("have-quorum", quorate), ("dc-uuid", &own.uuid)]);
        self.ask(now, Ask::modify("cib", &state), Purpose::Essential("Quorum update"));
    }

    /// Something has changed about a node.
    pub(crate) fn peer_changed(&mut self, now: Now, event: PeerEvent) {
        match event {
            PeerEvent::State { peer, last, .. } => self.presence_changed(now, &peer, last),
            PeerEvent::Processes { peer, last, .. } => self.process_changed(now, &peer, last),
            PeerEvent::Removed { peer } => {
                if let Some(node) = peer.node {
                    self.roster.forget(node.0);
                }
            }
            PeerEvent::Named { .. } | PeerEvent::Log { .. } => {}
        }
        self.watch_joining(now);
    }

    fn presence_changed(&mut self, now: Now, peer: &Peer, last: Option<Presence>) {
        let Some(name) = peer.name.clone() else { return };
        let is_member = peer.state == Some(Presence::Member);
        let word = peer.state.map_or("in unknown state", Presence::name);
        let was = last.map_or("in unknown state", Presence::name);
        let kind = if peer.remote { "Remote" } else { "Cluster" };
        self.log(Level::Info, format!("{kind} node {name} is now {word} (was {was})"));
        if is_member {
            self.fencing.forget_pending(&name);
            if let Some(node) = peer.node {
                let standing = self.roster.entry(node.0);
                (standing.lost_process, standing.vanished) = (false, false);
            }
        } else {
            if let Some(node) = peer.node {
                let standing = self.roster.entry(node.0);
                standing.back_by = None;
                if std::mem::take(&mut standing.keeps_attributes) {
                    self.forget_attributes(now, &name, "");
                }
            }
            self.forget_its_wish(now, peer, &name);
            self.voter_is_gone(&name);
        }
        if let Some(resources) = &mut self.resources {
            let id = peer.node.map_or(0, |node| node.0);
            resources.tell_of(now, &alerts::Event::Node { node: &name, id, state: word });
        }
        self.note_as_dc(now, peer, &name, is_member, NodeUpdate::PEER);
    }

    fn process_changed(&mut self, now: Now, peer: &Peer, last: Processes) {
        let appeared = peer.processes.has(Processes::CPG);
        if appeared == last.has(Processes::CPG) {
            return;
        }
        let Some(name) = peer.name.clone() else { return };
        let word = if appeared { "now" } else { "no longer" };
        let dc = self.dc.as_deref().unwrap_or("<none>");
        self.log(Level::Info, format!("Node {name} is {word} a peer | DC={dc}"));
        if appeared && let Some(node) = peer.node {
            // Who has left and is back is expected to stay as soon as he joins, also where
            // another node decides and does not say so.
            let standing = self.roster.entry(node.0);
            (standing.back_by, standing.expected) = (None, None);
            standing.keeps_attributes = false;
        }
        if appeared && !self.leading {
            self.greet(now, &name);
        }
        if !appeared {
            self.voter_is_gone(&name);
            self.load.clear_overload(&name);
        }
        if matches!(self.state, State::Stopping(_)) || !self.manager.line.is_ready() {
            return;
        }
        let is = |other: &str| other.eq_ignore_ascii_case(&name);
        let dc_is_gone = match &self.dc {
            Some(dc) => !self.number_of(dc).is_some_and(|node| self.is_active(node)),
            None => true,
        };
        if !appeared && is(self.own_name()) {
            return self.fail(now, Level::Error, "Our peer connection failed".into());
        }
        if !self.leading && !peer.is_active() && self.dc.as_deref().is_some_and(is) {
            self.log(Level::Notice, format!("Our peer on the DC ({name}) is dead"));
            self.raise(Signal::Elect(format!("the controller on DC {name} is gone")));
            self.attributes_are_unattended(now, peer, &name);
        } else if self.leading || dc_is_gone {
            if appeared {
                self.exchange_history_soon(now, Duration::from_secs(5));
            } else {
                self.attributes_are_unattended(now, peer, &name);
            }
        }
        let mut update = NodeUpdate::PEER;
        if let Some(node) = peer.node
            && !appeared
            && peer.when_member.is_some()
        {
            self.roster.entry(node.0).lost_process = true;
            self.wait_for_return(now, peer);
            update = update.with(NodeUpdate::CLUSTER);
        }
        self.note_as_dc(now, peer, &name, appeared, update);
    }

    /// A controller that was killed, or has lost another daemon, is started again
    /// within a moment and tells what runs on its node: that is no reason to fence it.
    fn wait_for_return(&mut self, now: Now, peer: &Peer) {
        let Some(node) = peer.node.filter(|_| peer.state == Some(Presence::Member)) else { return };
        let leaves = self.course.expects_down(&node.0.to_string()).is_some();
        let standing = self.roster.entry(node.0);
        if !leaves && standing.expected != Some(Expected::Down) {
            standing.back_by = Some(now.mono + RETURNS);
        }
    }

    /// A peer that has just come learns our name from a message.
    fn greet(&mut self, now: Now, name: &str) {
        let (to, from) = (system::CONTROLLER, system::CONTROLLER);
        let heading = Heading { task: "hello", to, from, host: None };
        let note = self.request(now, heading);
        self.tell(now, name, Kind::CRMD, &note);
    }

    /// [CTRL-34] That a node wanted to leave may reach the attribute manager when the node is
    /// gone, and would stay there: by that word nobody fences it any more.
    fn forget_its_wish(&mut self, now: Now, peer: &Peer, name: &str) {
        let expected = peer.node.and_then(|node| self.roster.get(node.0).expected);
        if self.leading && matches!(expected, Some(Expected::Leaving | Expected::Down)) {
            self.set_attribute(now, name, "shutdown", None, false);
        }
    }

    fn voter_is_gone(&mut self, name: &str) {
        self.round.forgive(name);
        let was_dc = self.dc.as_deref().is_some_and(|dc| dc.eq_ignore_ascii_case(name));
        if let Some(election) = &mut self.election {
            election.remove(name);
            if was_dc {
                election.clear_dampening();
            }
        }
    }

    /// As the DC: the CIB hears of it, and what was planned for the node.
    fn note_as_dc(
        &mut self,
        now: Now,
        peer: &Peer,
        name: &str,
        appeared: bool,
        mut update: NodeUpdate,
    ) {
        let Some(node) = peer.node.filter(|_| self.leading) else { return };
        let uuid = node.0.to_string();
        let is_up = peer.is_active();
        let is_gone = !peer.processes.has(Processes::CPG) && peer.state != Some(Presence::Member);
        if appeared && is_up {
            self.signals.push_front(Signal::Newcomer(Some(name.to_owned())));
        }
        match self.course.expects_down(&uuid) {
            Some(Expectation::Shutdown(action)) if !appeared => {
                update = update.with(NodeUpdate::JOIN).with(NodeUpdate::EXPECTED);
                self.is_down(node.0);
                self.check_join(now);
                if is_gone {
                    self.log(Level::Notice, format!("do_shutdown of peer {name} is complete"));
                    self.confirm_action(action, false);
                } else {
                    self.log(Level::Info, format!("do_shutdown of peer {name} is in progress"));
                }
            }
            Some(_) => {}
            None if !appeared => {
                let text = format!("Stonith/shutdown of node {name} was not expected");
                self.log(Level::Warning, text);
                self.roster.entry(node.0).join = Join::None;
                self.check_join(now);
                self.abort(now, Next::Restart, "Node failure", None);
                self.fail_actions_on(now, &uuid);
            }
            None => {}
        }
        if let Some(state) = self.node_state(node.0, update) {
            let what = format!("Status update for node {name}");
            self.change(now, Ask::modify("status", &state), what);
        }
    }

    /// A node as the CIB has it; nothing for one that was never seen.
    pub(crate) fn node_state(&self, node: u32, update: NodeUpdate) -> Option<Document> {
        let peer = self.peer(node)?;
        let presence = peer.state?;
        let (standing, uuid) = (self.roster.get(node), node.to_string());
        let mut state = element("node_state", &[("id", &uuid)]);
        let root = state.root().id();
        let mut set = |name: &str, value: &str| crate::note::set(&mut state, root, name, value);
        if let Some(name) = &peer.name {
            set("uname", name);
        }
        let timestamps = self.dc_level() >= TIMESTAMPS;
        let is_member = presence == Presence::Member;
        if update.has(NodeUpdate::CLUSTER) {
            let when = if standing.lost_process { 1 } else { since(peer.when_member) };
            let when = if is_member { when.max(1) } else { 0 };
            let plain = if is_member { "true" } else { "false" };
            set("in_ccm", if timestamps { when.to_string() } else { plain.into() }.as_str());
        }
        if update.has(NodeUpdate::PEER) {
            let online = peer.processes.has(Processes::CPG);
            let when = if online { since(peer.when_online).max(1) } else { 0 };
            let plain = if online { "online" } else { "offline" };
            set("crmd", if timestamps { when.to_string() } else { plain.into() }.as_str());
        }
        if update.has(NodeUpdate::JOIN) {
            set("join", if standing.join <= Join::None { "down" } else { "member" });
        }
        if let Some(expected) = standing.expected.filter(|_| update.has(NodeUpdate::EXPECTED)) {
            let is_let_go = expected == Expected::Leaving && mutant::active("CTRL-34/remove");
            set("expected", if is_let_go { Expected::Down } else { expected }.name());
        }
        set("crm-debug-origin", "controller");
        Some(state)
    }

    /// The state of a node that was never seen.
    pub(crate) fn unseen(&self, uuid: &str, name: &str, expected: Option<&str>) -> Document {
        let mut state = element("node_state", &[("id", uuid), ("uname", name)]);
        let root = state.root().id();
        let (gone, offline) =
            if self.level >= TIMESTAMPS { ("0", "0") } else { ("false", "offline") };
        let values = [("in_ccm", gone), ("crmd", offline), ("join", "down")];
        for (name, value) in values.into_iter().chain(expected.map(|value| ("expected", value))) {
            crate::note::set(&mut state, root, name, value);
        }
        state
    }

    /// The feature set by which the cluster's state is written.
    fn dc_level(&self) -> Feature {
        if self.leading { self.level } else { self.dc_level }
    }

    /// Says in the CIB which nodes there are, and as the DC how they are.
    pub(crate) fn write_nodes(&mut self, now: Now, update: NodeUpdate) {
        let (mut list, mut status) = (element("nodes", &[]), element("status", &[]));
        let (nodes, states) = (list.root().id(), status.root().id());
        for peer in self.peers() {
            let (Some(node), Some(name)) = (peer.node, &peer.name) else { continue };
            add(&mut list, nodes, "node", &[("id", &node.0.to_string()), ("uname", name)]);
            if let Some(state) = self.node_state(node.0, update) {
                let _ = status.insert_copy(states, None, state.root());
            }
        }
        let options = CallOptions::SCOPE_LOCAL;
        let ask = Ask { section: Some("nodes"), options, ..Ask::new(Operation::Query) };
        self.ask(now, ask, Purpose::Conflicts);
        self.ask(now, Ask::modify("nodes", &list), Purpose::Essential("Node list update"));
        if self.leading {
            self.ask(now, Ask::modify("status", &status), Purpose::Essential("Node update"));
        }
    }

    /// Entries with the name of a node that has another number now are of nobody.
    pub(crate) fn conflicts_found(&mut self, now: Now, list: Option<NodeRef<'_>>) {
        let Some(list) = list else { return };
        let peers = self.peers();
        for entry in list.elements().filter(|entry| entry.is("node")) {
            let (Some(id), Some(name)) = (entry.xml_id(), entry.attr("uname")) else { continue };
            let is_named = |peer: &&Peer| {
                peer.name.as_deref().is_some_and(|own| own.eq_ignore_ascii_case(name))
            };
            let own = peers.iter().find(is_named).and_then(|peer| peer.node);
            let Some(own) = own.filter(|own| own.0.to_string() != id) else { continue };
            if entry.attr("type").is_some_and(|kind| kind != "member") {
                continue;
            }
            let text =
                format!("Deleting unknown node {id}/{name} which has conflicting uname with {own}");
            self.log(Level::Notice, text);
            for (section, element_name) in [("nodes", "node"), ("status", "node_state")] {
                let gone = element(element_name, &[("id", id), ("uname", name)]);
                let options = CallOptions::SCOPE_LOCAL;
                let ask = Ask {
                    section: Some(section),
                    data: Some(gone.root()),
                    options,
                    ..Ask::new(Operation::Delete)
                };
                self.change(now, ask, format!("Deletion of the unknown conflicting node {id}"));
            }
        }
    }

    /// Nodes that are members but not in the group are waited for no longer than
    /// `node-pending-timeout`.
    fn watch_joining(&mut self, now: Now) {
        let limit = self.options.node_pending_timeout;
        let waits = |peer: &Peer| {
            let since = peer.when_member.filter(|_| !peer.processes.has(Processes::CPG))?;
            let passed = u64::try_from(now.wall.0.saturating_sub(since.0)).unwrap_or(0);
            limit.checked_sub(Duration::from_nanos(passed)).filter(|left| !left.is_zero())
        };
        let left = self.cluster.peers().iter().filter_map(|(_, peer)| waits(peer)).min();
        match left.filter(|_| !limit.is_zero()) {
            Some(left) => self.timers.arm(Timer::Joining, now.mono + left),
            None => self.timers.disarm(Timer::Joining),
        }
    }

    pub(crate) fn joining_is_late(&mut self, now: Now) {
        if self.leading {
            self.abort(now, Next::Restart, "Node pending timed out", None);
        }
        self.watch_joining(now);
    }
}
