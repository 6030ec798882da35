//! Operations: somebody wants a node fenced, and one fencer sees to it.
//!
//! ```text
//!             ┌─ merged with another one for the same target: has its result
//!   begin ────┤
//!             └─ Querying ─▶ Executing ─▶ Done
//!                   │   ▲ next level, │
//!                   │   └ device, peer┤
//!                   └─────────────────┴─▶ Failed
//! ```
//!
//! The owner tells the end to all; it counts, for this node as for others, when that
//! message comes back.

mod begin;
mod choose;
mod finish;
mod overlap;
mod query;
mod self_fencing;
mod time;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use agents::fence::can;
use ha_xml::NodeRef;
use pcmk_proto::fencer::{Verdict, integer};
use sansio::{Mono, Now};

use super::answers::Asker;
use super::seconds;

/// For each device, of a request that says none; in seconds.
const TIMEOUT_S: i64 = 60;

/// How far an operation is, by its number in messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i32)]
pub(super) enum State {
    /// Peers are asked who can.
    Querying = 0,
    /// A peer does it.
    Executing = 1,
    /// The target is fenced.
    Done = 2,
    /// Another operation does it.
    Duplicate = 3,
    /// It is not.
    Failed = 4,
}

impl State {
    pub(super) fn from_number(number: i32) -> Self {
        match number {
            0 => Self::Querying,
            1 => Self::Executing,
            2 => Self::Done,
            3 => Self::Duplicate,
            _ => Self::Failed,
        }
    }

    pub(super) fn is_over(self) -> bool {
        matches!(self, Self::Done | Self::Failed)
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Querying => "querying",
            Self::Executing => "executing",
            Self::Done => "completed",
            Self::Duplicate => "duplicate",
            Self::Failed => "failed",
        }
    }
}

/// Of a reboot by several devices: all are switched off, then all on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Phase {
    /// What was asked for.
    #[default]
    Requested,
    Off,
    On,
}

impl Phase {
    fn at(self) -> usize {
        self as usize
    }
}

/// What a peer says of one of its devices, by [`Phase`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Offer {
    verified: bool,
    can: u32,
    /// It has been used.
    used: [bool; 3],
    disallowed: [bool; 3],
    timeout_s: [i64; 3],
    delay_max_s: [i64; 3],
    delay_base_s: [i64; 3],
}

/// A peer's answer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Helper {
    name: String,
    /// Without topology a peer is asked once.
    asked: bool,
    offers: BTreeMap<String, Offer>,
}

/// What only the owner of a running operation has.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Work {
    /// Fencers that were there when they were asked.
    expected: BTreeSet<String>,
    /// Those that have answered, also without devices.
    answered: BTreeSet<String>,
    /// Those with devices, the most devices first.
    helpers: Vec<Helper>,
    /// The level that is being carried out; 0: none.
    level: i32,
    phase: Phase,
    /// Devices of the level, and which is next.
    devices: Vec<String>,
    at: usize,
    /// Devices without which a node is not switched on.
    automatic: Vec<String>,
    /// The device that runs now, and the peer that was asked for it.
    device: Option<String>,
    by: Option<String>,
    /// An unfencing of the target has ended while the devices were being switched off.
    was_unfenced: bool,
    /// The peer that was asked last.
    last: Option<String>,
}

impl Work {
    /// The device that is next.
    fn next(&self) -> Option<&str> {
        self.devices.get(self.at).map(String::as_str)
    }
}

/// See the module's header.
#[derive(Clone, Debug)]
pub(super) struct Operation {
    pub(super) id: Arc<str>,
    pub(super) target: Option<String>,
    /// What was asked for: `off`, `reboot`, `on`.
    pub(super) action: String,
    pub(super) state: State,
    /// When it became known here; seconds.
    pub(super) created_s: i64,
    created: Mono,
    /// How long it took, according to its owner.
    age_ms: Option<u64>,
    /// The target's fencer has joined since it began, so its success may concern an earlier boot.
    has_target_returned: bool,
    /// When it ended; seconds, and nanoseconds of the last.
    pub(super) completed: (i64, i64),
    /// The node whose fencer owns it.
    pub(super) origin: String,
    /// Who did it.
    pub(super) delegate: Option<String>,
    pub(super) asker: Asker,
    pub(super) verdict: Verdict,
    /// The peer that sees to it in the place of this node, which is the target.
    pub(super) handed_to: Option<String>,
    /// The target's own operation, which it has handed to this node.
    pub(super) relay: Option<String>,
    /// Clients have been told of its end.
    told: bool,
    /// This node sees to it.
    ours: bool,
    /// For each device that has none of its own, in seconds.
    timeout_s: i64,
    /// What the client wants it to be put off; -1: no delay at all.
    delay_s: i64,
    /// 0: not known yet.
    total_s: i64,
    /// Operations that have its result.
    pub(super) duplicates: Vec<Arc<str>>,
    work: Work,
}

impl Operation {
    /// By a request, or by what a peer tells of its own.
    fn of(now: Now, id: Arc<str>, node: NodeRef<'_>, asker: Asker, own: &str) -> Self {
        let attr = |name: &str| node.attr(name).map(str::to_owned);
        let timeout_s =
            node.attr("st_timeout").and_then(integer).filter(|timeout_s| *timeout_s > 0);
        Self {
            id,
            target: attr("st_target"),
            action: attr("st_device_action").unwrap_or_default(),
            state: State::Querying,
            created_s: seconds(now),
            created: now.mono,
            age_ms: None,
            has_target_returned: false,
            completed: (0, 0),
            origin: own.to_owned(),
            delegate: attr("st_delegate"),
            asker,
            verdict: Verdict::failed(pcmk_types::ExecStatus::Error, "The operation is pending"),
            handed_to: None,
            relay: None,
            told: false,
            ours: false,
            timeout_s: timeout_s.map_or(TIMEOUT_S, i64::from),
            delay_s: 0,
            total_s: 0,
            duplicates: Vec::new(),
            work: Work::default(),
        }
    }

    /// Reads an entry of a peer's history.
    pub(super) fn of_history(node: NodeRef<'_>) -> Option<Self> {
        let attr = |name: &str| node.attr(name).map(str::to_owned);
        let number =
            |name: &str| node.attr(name).and_then(pcmk_types::number::integer).unwrap_or(0);
        let id: Arc<str> = attr("st_remote_op")?.into();
        let asker = Asker { client_name: attr("st_clientname"), ..Asker::default() };
        let origin = attr("st_origin").unwrap_or_default();
        let state = node.attr("st_state").and_then(integer).unwrap_or(State::Failed as i32);
        let state = State::from_number(state);
        let mut operation = Self::of(Now::default(), id, node, asker, &origin);
        operation.completed = (number("st_date"), number("st_date_nsec"));
        (operation.state, operation.told) = (state, state.is_over());
        operation.verdict = Verdict::read_of_history(node);
        Some(operation)
    }

    /// [FENCE-21] A later request for one of these nodes is not merged with this operation.
    pub(super) fn note_joins(&mut self, joined: &[String]) {
        let is_target = |name: &String| name.eq_ignore_ascii_case(self.target());
        self.has_target_returned |= self.action != "on" && joined.iter().any(is_target);
    }

    /// Whether this node sees to it, and has not done so yet.
    pub(super) fn is_under_way_here(&self) -> bool {
        self.ours && !self.state.is_over()
    }

    /// Whether it is over, and no client of this node waits to be told.
    pub(super) fn is_past(&self) -> bool {
        let is_awaited = self.ours || self.handed_to.is_some();
        self.state.is_over() && (self.told || !is_awaited)
    }

    /// What is being done now.
    fn current(&self) -> &str {
        match self.work.phase {
            Phase::Requested => &self.action,
            Phase::Off => "off",
            Phase::On => "on",
        }
    }

    fn target(&self) -> &str {
        self.target.as_deref().unwrap_or("no node")
    }

    fn short_id(&self) -> &str {
        self.id.get(..8).unwrap_or(&self.id)
    }

    /// What devices must be able to do.
    fn needs(&self) -> u32 {
        if self.current() == "on" { can::ON } else { 0 }
    }

    fn has_topology(&self) -> bool {
        self.asker.options & pcmk_proto::fencer::options::TOPOLOGY != 0
    }
}
