//! The states of a controller, and what moves it from one to another.

use ha_xml::Document;
use sansio::Mono;
use sansio::edge::Level;

/// Where a controller stands. The names are those of the reference: `crmadmin`
/// shows them, and tools read them in the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum State {
    /// It looks for the other daemons of its node.
    Starting,
    /// Nobody is known who decides; somebody may make himself known.
    Pending,
    /// It is being found out who decides.
    Election,
    /// Another decides.
    Member,
    /// We decide, and ask who takes part.
    Integration,
    /// They all get the same CIB and tell of their resources.
    Finalizing(Finalizing),
    /// The scheduler is asked what is to be done.
    Scheduling(Scheduling),
    /// It is being done.
    Transition,
    /// Nothing is to be done.
    Idle,
    /// The node leaves the cluster in good order.
    Stopping(Stopping),
}

/// Steps of [`State::Finalizing`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Finalizing {
    /// What was begun on nodes must end before the CIB is exchanged.
    Halting,
    /// The best CIB goes to all.
    Syncing,
    /// It could not be reached; all are asked again in a moment.
    Unreached,
    /// Nodes are told, and answer.
    Answering,
}

/// Steps of [`State::Scheduling`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Scheduling {
    /// Something has to happen before: the connection, or answers to our own
    /// changes of the CIB.
    Waiting,
    /// The CIB was asked for by this call.
    Reading {
        /// The call's number.
        call: i32,
    },
    /// The scheduler is at work.
    Calculating {
        /// The request's reference.
        reference: String,
        /// When it is given up.
        until: Mono,
        /// Something has changed since: its answer does not count.
        stale: bool,
    },
}

/// Steps of [`State::Stopping`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stopping {
    /// Actions on this node are under way.
    Resources,
    /// The CIB has not confirmed all results.
    Results,
    /// The group is being left.
    Group,
}

impl State {
    /// The reference's name.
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

    /// Whether it is the same state, whatever the step.
    pub(crate) fn is(&self, other: &Self) -> bool {
        std::mem::discriminant(self) == std::mem::discriminant(other)
    }

    /// Whether results and changes concern a transition of ours.
    pub(crate) fn carries_out(&self) -> bool {
        match self {
            Self::Starting | Self::Pending | Self::Member | Self::Stopping(_) => false,
            Self::Election
            | Self::Integration
            | Self::Finalizing(_)
            | Self::Scheduling(_)
            | Self::Transition
            | Self::Idle => true,
        }
    }

    /// How loud a change between two states is told.
    pub(crate) fn loudness(&self, next: &Self) -> Level {
        let loud = |state: &Self| matches!(state, Self::Idle | Self::Member);
        let begins = matches!(self, Self::Election | Self::Starting);
        if loud(self) || loud(next) || begins { Level::Notice } else { Level::Info }
    }
}

/// What moves a controller. Signals are handled one after the other, when what
/// raised them is done.
#[derive(Clone, Debug)]
pub(crate) enum Signal {
    /// All daemons of the node are there.
    Started,
    /// Nobody has made himself known who decides.
    NoDc,
    /// It must be found out who decides.
    Elect(String),
    /// We do.
    Elected,
    /// Another does.
    Outvoted,
    /// A DC asks us to join.
    Offer(Document),
    /// A DC says whether we may.
    Verdict(Document),
    /// A node is new, by name; or somebody is, and it is not known who.
    Newcomer(Option<String>),
    /// A node was fenced and is there all the same: back already, or cut off from its disks.
    MayBeBack(String),
    /// A node wants to join.
    Request(Document),
    /// A node has joined and tells of its resources.
    Confirm(Document),
    /// All that were asked have answered.
    Integrated,
    /// All have joined.
    Finalized,
    /// The scheduler must look again.
    Calculate(&'static str),
    /// It has answered.
    Calculated(Document),
    /// All is done.
    Done,
    /// This node is to leave the cluster.
    Leave,
    /// It may.
    Stop,
}

impl Signal {
    /// The reference's name, for the log.
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::Started | Self::Outvoted => "I_PENDING",
            Self::NoDc => "I_DC_TIMEOUT",
            Self::Elect(_) => "I_ELECTION",
            Self::Elected => "I_ELECTION_DC",
            Self::Offer(_) => "I_JOIN_OFFER",
            Self::Verdict(_) | Self::Confirm(_) => "I_JOIN_RESULT",
            Self::Newcomer(_) | Self::MayBeBack(_) => "I_NODE_JOIN",
            Self::Request(_) => "I_JOIN_REQUEST",
            Self::Integrated => "I_INTEGRATED",
            Self::Finalized => "I_FINALIZED",
            Self::Calculate(_) => "I_PE_CALC",
            Self::Calculated(_) => "I_PE_SUCCESS",
            Self::Done => "I_TE_SUCCESS",
            Self::Leave => "I_SHUTDOWN",
            Self::Stop => "I_STOP",
        }
    }

    /// Why, where more is known than the name says.
    pub(crate) fn reason(&self) -> Option<&str> {
        match self {
            Self::Elect(why) => Some(why),
            Self::Calculate(why) => Some(why),
            Self::Newcomer(Some(node)) | Self::MayBeBack(node) => Some(node),
            _ => None,
        }
    }
}
