//! The controller's states, its role, and the signals that move it between states.
//!
//! ```text
//!   Starting ─▶ Pending ◀───────────────▶ Member (another node is the DC)
//!                 │  ▲
//!                 ▼  │ lost
//!              Election ─── won ───▶ Integration ─▶ Finalizing ─▶ Scheduling ─▶ Transition
//!                                        ▲  a node joins            ▲              │
//!                                        └──────────────────────── Idle ◀──────────┘
//! ```
//!
//! Parts raise signals; `daemon::signals` handles them after the current input.

use std::collections::VecDeque;

use event_journal::Event;
use ha_xml::Document;
use pcmk_types::FeatureSet;
use sansio::Mono;
use sansio::edge::Level;

use crate::runtime::Runtime;

/// The cause of a calculation that only the recheck timer has requested.
pub(crate) const RECHECK: &str = "Cluster Recheck Timer";

/// The state, the role of this node, and the signals that are not handled yet.
#[derive(Debug)]
pub(crate) struct Fsm {
    state: State,
    signals: VecDeque<Signal>,
    is_dc: bool,
    /// The name of the DC whose join offer this node accepted. The DC joins itself, too.
    dc: Option<String>,
    is_shutting_down: bool,
    /// The feature set that the cluster runs at.
    feature_set: FeatureSet,
    /// The feature set in the DC's messages.
    dc_feature_set: FeatureSet,
    /// The feature set before the current join offer changed it.
    settled_feature_set: FeatureSet,
    /// The highest feature set that this node supports.
    max_feature_set: FeatureSet,
}

impl Fsm {
    pub(crate) fn new(max_feature_set: FeatureSet) -> Self {
        let feature_set = max_feature_set.min(FeatureSet::DEFAULT);
        Self {
            state: State::Starting,
            signals: VecDeque::new(),
            is_dc: false,
            dc: None,
            is_shutting_down: false,
            feature_set,
            dc_feature_set: feature_set,
            settled_feature_set: feature_set,
            max_feature_set,
        }
    }

    pub(crate) fn state(&self) -> &State {
        &self.state
    }

    pub(crate) fn is_stopping(&self) -> bool {
        matches!(self.state, State::Stopping(_))
    }

    /// Changes the state and logs the cause. Returns false if at most the step changed.
    pub(crate) fn enter(&mut self, rt: &mut Runtime, next: State, cause: &str) -> bool {
        let previous = std::mem::replace(&mut self.state, next);
        let (from, to) = (previous.name(), self.state.name());
        if from == to {
            return false;
        }
        let is_stable = |state: &State| matches!(state, State::Idle | State::Member);
        let is_notable = is_stable(&previous)
            || is_stable(&self.state)
            || matches!(previous, State::Election | State::Starting);
        let level = if is_notable { Level::Notice } else { Level::Info };
        rt.log(level, format!("State transition {from} -> {to} | input={cause}"));
        match (&previous, &self.state) {
            (State::Election, State::Integration) => rt.journal(&Event::DcElected),
            (_, State::Idle) => rt.journal(&Event::DcIdle),
            (State::Idle, _) => rt.journal(&Event::DcBusy { is_recheck: cause.ends_with(RECHECK) }),
            _ => {}
        }
        true
    }

    /// Moves to another step of the current state.
    pub(crate) fn set_step(&mut self, state: State) {
        debug_assert_eq!(state.name(), self.state.name());
        self.state = state;
    }

    /// Marks a pending calculation as outdated. Returns whether there is one.
    pub(crate) fn invalidate_calculation(&mut self) -> bool {
        let State::Scheduling(Scheduling::Calculating { is_stale, .. }) = &mut self.state else {
            return false;
        };
        *is_stale = true;
        true
    }

    pub(crate) fn raise(&mut self, signal: Signal) {
        self.signals.push_back(signal);
    }

    /// Queues a signal ahead of all others.
    pub(crate) fn raise_first(&mut self, signal: Signal) {
        self.signals.push_front(signal);
    }

    /// Requests a calculation, unless the last queued signal does so already.
    pub(crate) fn request_calculation(&mut self, reason: &'static str) {
        if !matches!(self.signals.back(), Some(Signal::Calculate(_))) {
            self.raise(Signal::Calculate(reason));
        }
    }

    pub(crate) fn next_signal(&mut self) -> Option<Signal> {
        self.signals.pop_front()
    }

    pub(crate) fn is_dc(&self) -> bool {
        self.is_dc
    }

    /// Returns the previous value.
    pub(crate) fn set_is_dc(&mut self, is_dc: bool) -> bool {
        std::mem::replace(&mut self.is_dc, is_dc)
    }

    pub(crate) fn dc(&self) -> Option<&str> {
        self.dc.as_deref()
    }

    pub(crate) fn dc_is(&self, name: &str) -> bool {
        self.dc().is_some_and(|dc| dc.eq_ignore_ascii_case(name))
    }

    /// Whether a DC is known and is a node other than `name`.
    pub(crate) fn dc_is_not(&self, name: &str) -> bool {
        self.dc.is_some() && !self.dc_is(name)
    }

    pub(crate) fn set_dc(&mut self, name: &str) {
        self.dc = Some(name.to_owned());
    }

    pub(crate) fn unset_dc(&mut self, rt: &mut Runtime) {
        if let Some(previous) = self.dc.take() {
            rt.log(Level::Info, format!("Unset DC (was {previous})"));
        }
    }

    /// Whether this node has been asked to leave the cluster.
    pub(crate) fn is_shutting_down(&self) -> bool {
        self.is_shutting_down
    }

    pub(crate) fn begin_shutdown(&mut self) {
        self.is_shutting_down = true;
    }

    pub(crate) fn feature_set(&self) -> FeatureSet {
        self.feature_set
    }

    pub(crate) fn max_feature_set(&self) -> FeatureSet {
        self.max_feature_set
    }

    /// Adopts the cluster's feature set, as far as this node supports it.
    pub(crate) fn set_feature_set(&mut self, feature_set: FeatureSet) {
        self.feature_set =
            feature_set.in_effect().min(self.max_feature_set).max(FeatureSet::LOWEST);
    }

    pub(crate) fn settled_feature_set(&self) -> FeatureSet {
        self.settled_feature_set
    }

    /// Records that the CIB has the current feature set.
    pub(crate) fn settle_feature_set(&mut self) {
        self.settled_feature_set = self.feature_set;
    }

    /// The feature set that decides the format of the status section.
    pub(crate) fn dc_feature_set(&self) -> FeatureSet {
        if self.is_dc { self.feature_set } else { self.dc_feature_set }
    }

    pub(crate) fn set_dc_feature_set(&mut self, feature_set: FeatureSet) {
        self.dc_feature_set = feature_set;
    }
}

/// A state of the controller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum State {
    /// Connecting to the other daemons of the node.
    Starting,
    /// Waiting for a DC to make contact, or for the result of a join request.
    Pending,
    Election,
    /// Joined to another node's DC.
    Member,
    /// As the DC, waiting for join requests.
    Integration,
    /// As the DC, distributing the best CIB and collecting resource histories.
    Finalizing(Finalizing),
    /// As the DC, waiting for a transition graph.
    Scheduling(Scheduling),
    /// As the DC, executing a transition graph.
    Transition,
    /// As the DC, with nothing to do.
    Idle,
    /// Leaving the cluster cleanly.
    Stopping(Stopping),
}

/// The steps of [`State::Finalizing`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Finalizing {
    /// Pending actions must complete before the CIB is synchronized.
    AwaitingTransition,
    Syncing,
    /// The node with the best CIB was unreachable. A new round starts after a delay.
    RetryingSync,
    /// The nodes have their join results and send their confirmations.
    Confirming,
}

/// The steps of [`State::Scheduling`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Scheduling {
    /// Waiting for the scheduler connection, for pending CIB updates or for a timer.
    Waiting,
    /// Waiting for the CIB query with this call ID.
    Reading { call: i32 },
    /// Waiting for the scheduler's reply with this reference. It is stale if the cluster has
    /// changed since the request.
    Calculating { reference: String, deadline: Mono, is_stale: bool },
}

/// The steps of [`State::Stopping`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stopping {
    /// Waiting for pending actions on this node.
    Resources,
    /// Waiting for the CIB manager to confirm their results.
    Results,
    /// Leaving the CPG group.
    Group,
}

impl State {
    /// Upstream's name, which `crmadmin` prints and tools look for in the log.
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::Starting => "S_STARTING",
            Self::Pending => "S_PENDING",
            Self::Election => "S_ELECTION",
            Self::Member => "S_NOT_DC",
            Self::Integration => "S_INTEGRATION",
            Self::Finalizing(_) => "S_FINALIZE_JOIN",
            Self::Scheduling(_) => "S_POLICY_ENGINE",
            Self::Transition => "S_TRANSITION_ENGINE",
            Self::Idle => "S_IDLE",
            Self::Stopping(_) => "S_STOPPING",
        }
    }

    /// Whether the controller takes part in elections and joins.
    pub(crate) fn is_running(&self) -> bool {
        !matches!(self, Self::Starting | Self::Stopping(_))
    }

    /// Whether only a DC can be in this state.
    pub(crate) fn is_dc_state(&self) -> bool {
        matches!(self, Self::Integration | Self::Finalizing(_)) || self.is_scheduling_cycle()
    }

    /// Whether the DC has completed its join round.
    pub(crate) fn is_scheduling_cycle(&self) -> bool {
        matches!(self, Self::Scheduling(_) | Self::Transition | Self::Idle)
    }

    /// Whether a node in this state executes all actions, and not only stops.
    pub(crate) fn is_settled(&self) -> bool {
        *self == Self::Member || self.is_scheduling_cycle()
    }

    /// Whether a DC in this state may have a transition. A DC keeps its transition during an
    /// election.
    pub(crate) fn runs_transitions(&self) -> bool {
        *self == Self::Election || self.is_dc_state()
    }
}

/// An input of the state machine.
#[derive(Clone, Debug)]
pub(crate) enum Signal {
    /// The controller is connected to the daemons that it needs.
    Started,
    DcTimeout,
    /// An election is needed, for this reason.
    Elect(String),
    /// An election is needed, which this node should lose.
    Yield,
    ElectionWon,
    ElectionLost,
    JoinOffer(Document),
    /// The DC accepted or rejected this node's join request.
    JoinResult(Document),
    /// The named node must join. Without a name, every node that has not joined must.
    NodeJoin(Option<String>),
    /// A fenced node is still a member: it has rebooted already, or only lost its storage.
    FencedNodeActive(String),
    JoinRequest(Document),
    /// A node confirmed its join and sent its resource history.
    JoinConfirm(Document),
    /// All join offers are answered.
    Integrated,
    /// All joins are confirmed.
    Finalized,
    /// The scheduler must run, for this reason.
    Calculate(&'static str),
    /// The scheduler's reply.
    Calculated(Document),
    TransitionComplete,
    /// This node should ask the DC for permission to leave.
    Shutdown,
    /// This node may leave.
    Stop,
}

impl Signal {
    /// Upstream's name of the signal, with its reason if it has one.
    pub(crate) fn cause(&self) -> String {
        let reason = match self {
            Self::Elect(reason) => reason.as_str(),
            Self::Calculate(reason) => reason,
            Self::NodeJoin(Some(node)) | Self::FencedNodeActive(node) => node,
            _ => return self.name().to_owned(),
        };
        format!("{} reason={reason}", self.name())
    }

    fn name(&self) -> &'static str {
        match self {
            Self::Started | Self::ElectionLost => "I_PENDING",
            Self::DcTimeout => "I_DC_TIMEOUT",
            Self::Elect(_) | Self::Yield => "I_ELECTION",
            Self::ElectionWon => "I_ELECTION_DC",
            Self::JoinOffer(_) => "I_JOIN_OFFER",
            Self::JoinResult(_) | Self::JoinConfirm(_) => "I_JOIN_RESULT",
            Self::NodeJoin(_) | Self::FencedNodeActive(_) => "I_NODE_JOIN",
            Self::JoinRequest(_) => "I_JOIN_REQUEST",
            Self::Integrated => "I_INTEGRATED",
            Self::Finalized => "I_FINALIZED",
            Self::Calculate(_) => "I_PE_CALC",
            Self::Calculated(_) => "I_PE_SUCCESS",
            Self::TransitionComplete => "I_TE_SUCCESS",
            Self::Shutdown => "I_SHUTDOWN",
            Self::Stop => "I_STOP",
        }
    }
}
