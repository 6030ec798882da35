//! The events that a timeline consists of.

use std::fmt;

use super::log_time::LogTime;

/// An event from the log of Corosync or of one of Pacemaker's daemons.
///
/// Events that one node logs in the same millisecond are sorted in the order of the variants. The
/// module `wire` defines how events are serialized.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClusterEvent {
    /// Corosync suspects a node failure, and starts to form a new membership.
    TokenLost {
        reason: String,
    },
    /// Corosync has formed a membership without these nodes.
    MembersLeft {
        node_ids: String,
    },
    /// The controller considers a node lost.
    NodeLost {
        node: String,
    },
    /// A node has started a clean shutdown.
    ShuttingDown {
        node: String,
    },
    /// A lost node is a member again.
    NodeRejoined {
        node: String,
    },
    /// A recurring monitor has returned an unexpected result.
    MonitorFailed {
        node: String,
        resource: String,
        result: String,
    },
    /// The partition has gained or lost quorum.
    QuorumChanged {
        has_quorum: bool,
    },
    /// The controller on the DC has left.
    DcLost {
        node: String,
    },
    DcElected {
        node: String,
    },
    /// A change of the configuration or of a node attribute has triggered a transition.
    CibChanged {
        description: String,
    },
    /// The scheduler has decided to fence a node, or a client other than the controller has
    /// requested fencing. `message` is the text from the log.
    FencingReason {
        message: String,
    },
    /// The scheduler has planned a change of a resource, such as `Move vip ( n2 -> n3 )`.
    ActionScheduled {
        summary: String,
    },
    /// The DC has requested fencing.
    FencingRequested {
        target: String,
    },
    /// Fencing has succeeded, in which case `result` starts with `OK`, or has failed.
    FencingResult {
        target: String,
        result: String,
    },
    /// The DC has initiated a resource action, such as `start of vip`.
    ActionInitiated {
        action: String,
        node: String,
    },
    /// A resource action, such as `start of vip`, has succeeded or failed.
    ActionResult {
        action: String,
        node: String,
        result: String,
    },
    /// A controller has entered `S_IDLE`, so its transition is complete.
    Idle,
}

/// An event, with the time at which a node logged it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogEntry {
    /// The time on the clock of `logged_by`.
    pub time: LogTime,
    /// The name of the node whose log has the event.
    pub logged_by: String,
    pub event: ClusterEvent,
}

impl ClusterEvent {
    /// Whether a failover can begin with this event.
    pub fn is_cause(&self) -> bool {
        self.is_root_cause()
            || matches!(
                self,
                Self::TokenLost { .. } | Self::MembersLeft { .. } | Self::DcLost { .. }
            )
    }

    /// Whether this event is a cause that also names the node or resource at fault.
    pub fn is_root_cause(&self) -> bool {
        match self {
            Self::ActionResult { result, .. } => !result.eq_ignore_ascii_case("ok"),
            Self::NodeLost { .. }
            | Self::ShuttingDown { .. }
            | Self::MonitorFailed { .. }
            | Self::FencingReason { .. } => true,
            _ => false,
        }
    }
}

impl fmt::Display for ClusterEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TokenLost { reason } => write!(f, "Corosync suspects a node failure: {reason}"),
            Self::MembersLeft { node_ids } => {
                write!(f, "New membership without node ID {node_ids}")
            }
            Self::NodeLost { node } => write!(f, "Node {node} is lost"),
            Self::ShuttingDown { node } => write!(f, "Node {node} is shutting down"),
            Self::NodeRejoined { node } => write!(f, "Node {node} rejoined"),
            Self::MonitorFailed { node, resource, result } => {
                write!(f, "Monitor of {resource} on {node} failed: {result}")
            }
            Self::QuorumChanged { has_quorum: true } => f.write_str("Quorum acquired"),
            Self::QuorumChanged { has_quorum: false } => f.write_str("Quorum lost"),
            Self::DcLost { node } => write!(f, "The controller on the DC ({node}) has left"),
            Self::DcElected { node } => write!(f, "Node {node} is the DC"),
            Self::CibChanged { description } => f.write_str(description),
            Self::FencingReason { message } => f.write_str(message),
            Self::ActionScheduled { summary } => write!(f, "Scheduled: {summary}"),
            Self::FencingRequested { target } => write!(f, "Requested fencing of {target}"),
            Self::FencingResult { target, result } => {
                write!(f, "Result of fencing {target}: {result}")
            }
            Self::ActionInitiated { action, node } => write!(f, "Initiated {action} on {node}"),
            Self::ActionResult { action, node, result } => {
                write!(f, "Result of {action} on {node}: {result}")
            }
            Self::Idle => write!(f, "The cluster is idle"),
        }
    }
}
