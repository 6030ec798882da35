//! Fencing operations. An operation fences or unfences one target, and one fencer coordinates it:
//! the originator. It queries all peers for capable devices, and asks one delegate at a time to
//! execute an action.
//!
//! ```text
//!             ┌─▶ Duplicate ─▶ the result of the operation that it was merged with
//!   request ──┤       │ that operation is abandoned
//!             │       ▼
//!             └─▶ Querying ◀─▶ Executing ─▶ Done
//!                     │            │ (each level, device and delegate in turn)
//!                     └────────────┴──────▶ Failed
//! ```
//!
//! Every node records every operation from the originator's query. The originator broadcasts the
//! final result, and each node, including the originator, reports it to its clients when that
//! broadcast is delivered.

mod action_result;
mod begin;
mod delegate;
mod finish;
mod levels;
mod overlap;
mod peer_loss;
mod query;
mod rotation;
mod self_fencing;
mod superseded;
mod timeouts;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use agents::fence::DeviceSupport;
use ha_xml::NodeRef;
use pcmk_proto::fencer::{ActionResult, parse_int};
use pcmk_types::ExecStatus;
use sansio::{Mono, Now};

use super::epoch_s;
use super::requester::Requester;

/// The timeout for each device, if the request specifies none.
const DEFAULT_TIMEOUT_S: i64 = 60;

/// The state of an operation. The numbers are those of `st_state` in messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i32)]
pub(super) enum State {
    /// The originator is waiting for replies to its query. Other nodes keep an operation in this
    /// state until it completes.
    Querying = 0,
    /// The originator is waiting for a delegate's result, or for the target's watchdog.
    Executing = 1,
    /// The action has succeeded.
    Done = 2,
    /// The operation was merged with an identical one, and is waiting for that one's result.
    Duplicate = 3,
    Failed = 4,
}

impl State {
    /// Converts an `st_state` number. An unknown number counts as a failure.
    fn from_number(number: i32) -> Self {
        match number {
            0 => Self::Querying,
            1 => Self::Executing,
            2 => Self::Done,
            3 => Self::Duplicate,
            _ => Self::Failed,
        }
    }

    pub(super) fn is_complete(self) -> bool {
        matches!(self, Self::Done | Self::Failed)
    }

    /// Whether the operation is pending and has not been merged with another one.
    fn is_active(self) -> bool {
        matches!(self, Self::Querying | Self::Executing)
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

/// The phase of an operation. A reboot by a level with several devices is remapped to `off` on all
/// of them and then `on` on all of them (FENCE-3).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    /// The requested action is executed without remapping.
    #[default]
    Requested,
    Off,
    On,
}

impl Phase {
    fn index(self) -> usize {
        self as usize
    }
}

/// One device in a peer's query reply. The arrays are indexed by [`Phase`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct DeviceOffer {
    verified: bool,
    support: DeviceSupport,
    /// Whether the peer has been asked to execute this device.
    executed: [bool; 3],
    /// Whether the peer may not execute the action, for example because it must run on the target.
    disallowed: [bool; 3],
    timeout_s: [i64; 3],
    delay_max_s: [i64; 3],
    delay_base_s: [i64; 3],
}

/// A peer that has replied to the query with at least one device, and may become the delegate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct CapablePeer {
    name: String,
    /// Whether the peer has been asked to execute an action. Without a topology, each peer is asked
    /// only once, and tries all its devices.
    tried: bool,
    offers: BTreeMap<String, DeviceOffer>,
}

/// The originator's progress through a pending operation. It is cleared when the operation
/// completes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Progress {
    /// The peers that were active when the operation began.
    expected_replies: BTreeSet<String>,
    /// The peers that have replied to the query, with or without devices.
    replied: BTreeSet<String>,
    /// The peers that have offered devices, sorted by their number of devices in descending order.
    capable_peers: Vec<CapablePeer>,
    /// The index of the current topology level, or 0 if there is none.
    level: i32,
    phase: Phase,
    /// The devices of the current level. All before `device_index` are done in the current phase.
    devices: Vec<String>,
    device_index: usize,
    /// The devices that peers have reported as required for unfencing, and that are still to be
    /// added to `devices`.
    required_devices: Vec<String>,
    /// The device that the latest request to a delegate named. It is `None` without a topology.
    requested_device: Option<String>,
    /// The delegate whose result is awaited. A target that fences itself with its watchdog sends
    /// none.
    awaited_delegate: Option<String>,
    /// Whether an unfencing of the target has ended while the devices were being switched off.
    was_unfenced: bool,
    /// The delegate that received the latest request.
    last_delegate: Option<String>,
}

impl Progress {
    /// The device of the current level that is being executed or is to be executed next.
    fn current_device(&self) -> Option<&str> {
        self.devices.get(self.device_index).map(String::as_str)
    }
}

/// A fencing operation of any node, pending or completed.
#[derive(Clone, Debug)]
pub(super) struct Operation {
    pub(super) id: Arc<str>,
    pub(super) target: Option<String>,
    /// The requested action: `off`, `reboot` or `on`.
    pub(super) action: String,
    pub(super) state: State,
    /// When this node recorded the operation, in seconds since the epoch.
    created_s: i64,
    created: Mono,
    /// The operation's duration, as measured by its originator.
    age_ms: Option<u64>,
    /// Whether the target's fencer has joined since the operation began, or another operation has
    /// fenced the target. The operation's success may then concern an earlier boot of the target.
    pub(super) has_target_returned: bool,
    /// When it completed, in seconds and nanoseconds since the epoch.
    pub(super) completed_at: (i64, i64),
    /// The node whose fencer coordinates the operation.
    pub(super) originator: String,
    /// The node that executed the action, or "a human" after a manual confirmation.
    pub(super) delegate: Option<String>,
    pub(super) requester: Requester,
    pub(super) result: ActionResult,
    /// On a target that was asked to fence itself: the peer to which it relayed the request.
    relayed_to: Option<String>,
    /// On the peer that received a relayed request: the ID of the target's own record of it.
    relay_id: Option<String>,
    /// Whether the final result has been reported to the local clients.
    is_reported: bool,
    /// Whether this incarnation of the local fencer coordinates the operation.
    is_coordinated_here: bool,
    /// The timeout for each device that does not set its own.
    timeout_s: i64,
    /// The requested delay that is still to be applied. A negative value disables all delays.
    delay_s: i64,
    /// The timeout of the whole operation, or 0 if it has not been calculated yet.
    total_timeout_s: i64,
    /// The operations that were merged with this one.
    duplicates: Vec<Arc<str>>,
    /// Only the originator records these.
    failed_attempts: Vec<rotation::FailedAttempt>,
    progress: Progress,
}

impl Operation {
    /// Creates an operation from a client's request or from a peer's message.
    fn new(
        now: Now,
        id: Arc<str>,
        node: NodeRef<'_>,
        requester: Requester,
        originator: &str,
    ) -> Self {
        let attr = |name: &str| node.attr(name).map(str::to_owned);
        let timeout_s =
            node.attr("st_timeout").and_then(parse_int).filter(|timeout_s| *timeout_s > 0);
        Self {
            id,
            target: attr("st_target"),
            action: attr("st_device_action").unwrap_or_default(),
            state: State::Querying,
            created_s: epoch_s(now),
            created: now.mono,
            age_ms: None,
            has_target_returned: false,
            completed_at: (0, 0),
            originator: originator.to_owned(),
            delegate: attr("st_delegate"),
            requester,
            result: ActionResult::failed(ExecStatus::Error, "The operation is pending"),
            relayed_to: None,
            relay_id: None,
            is_reported: false,
            is_coordinated_here: false,
            timeout_s: timeout_s.map_or(DEFAULT_TIMEOUT_S, i64::from),
            delay_s: 0,
            total_timeout_s: 0,
            duplicates: Vec::new(),
            failed_attempts: Vec::new(),
            progress: Progress::default(),
        }
    }

    /// Reads an entry of a peer's history.
    pub(super) fn from_history(node: NodeRef<'_>) -> Option<Self> {
        let attr = |name: &str| node.attr(name).map(str::to_owned);
        let number =
            |name: &str| node.attr(name).and_then(pcmk_types::number::integer).unwrap_or(0);
        let id: Arc<str> = attr("st_remote_op")?.into();
        let requester = Requester { client_name: attr("st_clientname"), ..Requester::default() };
        let origin = attr("st_origin").unwrap_or_default();
        let state = node.attr("st_state").and_then(parse_int).unwrap_or(State::Failed as i32);
        let state = State::from_number(state);
        let mut operation = Self::new(Now::default(), id, node, requester, &origin);
        operation.completed_at = (number("st_date"), number("st_date_nsec"));
        (operation.state, operation.is_reported) = (state, state.is_complete());
        operation.result = ActionResult::read_history_entry(node);
        Some(operation)
    }

    /// [FENCE-21] Notes whether the target is among the peers that have joined. A later request to
    /// fence it must not be merged with this operation.
    pub(super) fn note_joins(&mut self, joined: &[String]) {
        let is_target = |name: &String| name.eq_ignore_ascii_case(self.target_name());
        self.has_target_returned |= !self.is_unfencing() && joined.iter().any(is_target);
    }

    /// Notes that this node, which is the target, has relayed the request to `peer`.
    pub(super) fn set_relayed_to(&mut self, peer: &str) {
        self.relayed_to = Some(peer.to_owned());
    }

    pub(super) fn is_relayed_to(&self, peer: &str) -> bool {
        self.relayed_to.as_deref().is_some_and(|receiver| receiver.eq_ignore_ascii_case(peer))
    }

    /// Inherits the relay peer and the merged operations from `relayed`, which is this node's own
    /// record of the request for which a peer began this operation.
    pub(super) fn replace_relayed(&mut self, relayed: Self) {
        self.relayed_to = relayed.relayed_to;
        self.duplicates.extend(relayed.duplicates);
    }

    pub(super) fn has_target(&self, node: &str) -> bool {
        self.target.as_deref().is_some_and(|target| target.eq_ignore_ascii_case(node))
    }

    /// Whether this node coordinates the operation, and it has not completed.
    pub(super) fn is_pending_here(&self) -> bool {
        self.is_coordinated_here && !self.state.is_complete()
    }

    /// Whether the operation may be dropped from the history: it has completed, and no local client
    /// is waiting for its result.
    pub(super) fn is_expendable(&self) -> bool {
        let is_awaited = self.is_coordinated_here || self.relayed_to.is_some();
        self.state.is_complete() && (self.is_reported || !is_awaited)
    }

    /// Whether the requested action is `on`. The `on` phase of a reboot is not an unfencing.
    fn is_unfencing(&self) -> bool {
        self.action == "on"
    }

    /// The action of the current phase.
    fn current_action(&self) -> &str {
        debug_assert!(
            self.progress.phase == Phase::Requested || self.action == "reboot",
            "only a reboot is remapped"
        );
        match self.progress.phase {
            Phase::Requested => &self.action,
            Phase::Off => "off",
            Phase::On => "on",
        }
    }

    fn target_name(&self) -> &str {
        self.target.as_deref().unwrap_or("no node")
    }

    fn short_id(&self) -> &str {
        self.id.get(..8).unwrap_or(&self.id)
    }

    /// What a device's agent must support for the current action.
    fn required_support(&self) -> DeviceSupport {
        if self.current_action() == "on" { DeviceSupport::ON } else { DeviceSupport::empty() }
    }

    /// Whether the originator requests devices one by one. As in Pacemaker, this is stored in the
    /// call options, which the messages to peers include.
    fn has_topology(&self) -> bool {
        self.requester.options & pcmk_proto::fencer::options::TOPOLOGY != 0
    }
}
