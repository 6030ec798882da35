//! The controller's part: who is the primary, and whose CIB all have.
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
//! As the reference's controller in its joins (`controld_join_dc.c` of 2.1.5),
//! which prefers its own CIB among the highest.

use std::collections::{BTreeMap, BTreeSet};

use messaging::cluster::Destination;
use sansio::observe::Node;

use super::connections::{Lines, Role};
use super::messages::{Answer, Call, options};

pub(super) const STATES: &[&str] = &["starting", "pending", "integrating", "finalizing", "dc"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Starting,
    Pending,
    Integrating,
    Finalizing,
    Dc,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Asked {
    Role,
    /// The version, for the offer of this round of that node.
    Version(Node, u64),
    Sync(u64),
    Status,
}

type Version = [i64; 3];

/// What it wants of its peers.
#[derive(Debug, Default)]
pub(super) struct Wanted {
    pub(super) messages: Vec<(Destination, String)>,
    /// Whether a join is under way from now on.
    pub(super) joining: Option<bool>,
    pub(super) happened: Vec<&'static str>,
}

/// See the module's header.
pub(super) struct Controller {
    node: Node,
    state: State,
    members: BTreeSet<Node>,
    round: u64,
    versions: BTreeMap<Node, Version>,
    asked: BTreeMap<u32, Asked>,
    last: u32,
    /// Requests that wait for the answer to the one before.
    waiting: Vec<(Asked, Call)>,
}

impl Controller {
    pub(super) fn new(node: Node) -> Self {
        Self {
            node,
            state: State::Starting,
            members: BTreeSet::new(),
            round: 0,
            versions: BTreeMap::new(),
            asked: BTreeMap::new(),
            last: 0,
            waiting: Vec::new(),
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

    /// The group has changed.
    pub(super) fn group(&mut self, members: BTreeSet<Node>, lines: &mut Lines) -> Wanted {
        self.members = members;
        self.forget_sync();
        let is_dc = self.members.first() == Some(&self.node);
        let role = if is_dc { "cib_master" } else { "cib_slave" };
        self.ask(
            Asked::Role,
            Call::new(role, "", options::SYNC | options::LOCAL, String::new()),
            lines,
        );
        if is_dc {
            return self.offer();
        }
        self.state = State::Pending;
        Wanted { joining: Some(false), ..Wanted::default() }
    }

    fn offer(&mut self) -> Wanted {
        self.state = State::Integrating;
        self.round += 1;
        self.versions.clear();
        let text = format!("<join_offer round=\"{}\"/>", self.round);
        Wanted {
            messages: vec![(Destination::All, text)],
            joining: Some(true),
            happened: vec!["join: offered"],
        }
    }

    /// The timer: it begins anew.
    pub(super) fn too_long(&mut self, lines: &mut Lines) -> Wanted {
        match self.state {
            State::Integrating | State::Finalizing => {
                self.forget_sync();
                self.next(lines);
                let mut wanted = self.offer();
                wanted.happened.push("join: too long");
                wanted
            }
            State::Starting | State::Pending | State::Dc => Wanted::default(),
        }
    }

    pub(super) fn message(&mut self, from: Node, text: &str, lines: &mut Lines) -> Wanted {
        let doc = ha_xml::Document::parse(text.as_bytes()).expect("ours");
        let root = doc.root();
        let number = |name| root.attr(name).and_then(|text| text.parse::<i64>().ok()).unwrap_or(0);
        let round = u64::try_from(number("round")).unwrap_or(0);
        if root.is("join_offer") {
            if self.members.first() == Some(&from) {
                let local = options::SYNC | options::LOCAL | options::NO_CHILDREN;
                let query = Call::new("cib_query", "", local, String::new());
                self.ask(Asked::Version(from, round), query, lines);
            }
            return Wanted::default();
        }
        if self.state != State::Integrating || round != self.round {
            return Wanted::default();
        }
        self.versions.insert(from, ["admin_epoch", "epoch", "num_updates"].map(number));
        if !self.members.iter().all(|member| self.versions.contains_key(member)) {
            return Wanted::default();
        }
        self.finalize(lines)
    }

    /// All have said what they have.
    fn finalize(&mut self, lines: &mut Lines) -> Wanted {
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
        self.ask(Asked::Sync(self.round), sync, lines);
        let mut happened = vec!["join: all have answered"];
        happened.extend(differ.then_some("join: versions differ"));
        happened.extend((best != self.node).then_some("join: another node's CIB is taken"));
        Wanted { happened, ..Wanted::default() }
    }

    /// One request at a time: a later one would take the answer of the one before.
    fn ask(&mut self, what: Asked, call: Call, lines: &mut Lines) {
        self.waiting.push((what, call));
        if self.asked.is_empty() {
            self.next(lines);
        }
    }

    /// The node that was asked for its CIB may be gone, and its answer with it.
    fn forget_sync(&mut self) {
        self.asked.retain(|_, asked| !matches!(asked, Asked::Sync(_)));
    }

    fn next(&mut self, lines: &mut Lines) {
        if self.waiting.is_empty() || !self.asked.is_empty() {
            return;
        }
        let (what, call) = self.waiting.remove(0);
        self.last += 1;
        self.asked.insert(self.last, what);
        lines.send(Role::Controller, &call.text(self.last));
    }

    pub(super) fn answer(&mut self, text: &str, own: &str, lines: &mut Lines) -> Wanted {
        let Some(answer) = Answer::read(text) else { return Wanted::default() };
        let Some(asked) = self.asked.remove(&answer.number) else { return Wanted::default() };
        let wanted = match asked {
            Asked::Role => {
                assert!(answer.code == 0, "answers: a role is refused: {}", answer.code);
                Wanted::default()
            }
            Asked::Version(dc, round) => request(&answer, dc, round),
            Asked::Sync(round) if round == self.round && self.state == State::Finalizing => {
                self.synced(answer.code, own, lines)
            }
            Asked::Sync(_) | Asked::Status => Wanted::default(),
        };
        self.next(lines);
        wanted
    }

    fn synced(&mut self, code: i32, own: &str, lines: &mut Lines) -> Wanted {
        if code != 0 {
            // The timer begins anew.
            return Wanted { happened: vec!["join: not synchronized"], ..Wanted::default() };
        }
        self.state = State::Dc;
        let states: String = self.members.iter().map(|node| state_of(*node)).collect();
        let status = format!("<status>{states}</status>");
        let modify = |section, data| {
            Call::new("cib_modify", section, options::SYNC | options::CAN_CREATE, data)
        };
        self.ask(Asked::Status, modify("status", status), lines);
        let dc = format!("<cib dc-uuid=\"{}\" have-quorum=\"1\"/>", own.trim_start_matches('n'));
        self.ask(Asked::Status, modify("", dc), lines);
        Wanted { joining: Some(false), happened: vec!["join: done"], ..Wanted::default() }
    }
}

fn state_of(node: Node) -> String {
    let id = node.0;
    format!(
        "<node_state id=\"{id}\" uname=\"n{id}\" in_ccm=\"true\" crmd=\"online\" join=\"member\" \
         expected=\"member\"/>"
    )
}

/// The answer to an offer.
fn request(answer: &Answer, dc: Node, round: u64) -> Wanted {
    let Some(cib) = answer.data() else { return Wanted::default() };
    let number = |name| cib.attr(name).unwrap_or("0");
    let text = format!(
        "<join_request round=\"{round}\" admin_epoch=\"{}\" epoch=\"{}\" num_updates=\"{}\"/>",
        number("admin_epoch"),
        number("epoch"),
        number("num_updates")
    );
    let to = Destination::Node { node: dc.0, name: Some(format!("n{}", dc.0)) };
    Wanted { messages: vec![(to, text)], ..Wanted::default() }
}
