//! What an incident can begin with.

use std::fmt;

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Cause {
    /// The surviving side has lost these nodes.
    NodeLost {
        nodes: Vec<String>,
    },
    /// `node` has lost `others` and quorum, and no other side of the split has reported.
    Isolated {
        node: String,
        others: Vec<String>,
    },
    /// Both sides have lost each other, and neither has prevailed.
    Split {
        node: String,
        others: Vec<String>,
    },
    /// The node has booted while the other nodes were not watching.
    NodeRebooted {
        node: String,
    },
    Shutdown {
        node: String,
    },
    DaemonFailed {
        node: String,
        daemon: String,
        reason: String,
    },
    ActionFailed {
        resource: String,
        task: String,
        node: String,
        result: String,
    },
    /// A client or the scheduler has requested fencing for a reason that is no other incident.
    Fencing {
        node: String,
        reason: String,
    },
    ConfigChanged {
        description: String,
    },
    /// A transient attribute, a ticket or a resource history has changed.
    StatusChanged {
        description: String,
    },
    NodeJoined {
        node: String,
    },
    /// The DC has acted after its recheck timer, so a rule or a failure has expired.
    Recheck,
    Unknown,
}

impl Cause {
    /// The value of `kind` in JSON, which is also a label of the metrics.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::NodeLost { .. } => "node_lost",
            Self::Isolated { .. } => "isolated",
            Self::Split { .. } => "split",
            Self::NodeRebooted { .. } => "node_rebooted",
            Self::Shutdown { .. } => "shutdown",
            Self::DaemonFailed { .. } => "daemon_failed",
            Self::ActionFailed { .. } => "action_failed",
            Self::Fencing { .. } => "fencing",
            Self::ConfigChanged { .. } => "config_changed",
            Self::StatusChanged { .. } => "status_changed",
            Self::NodeJoined { .. } => "node_joined",
            Self::Recheck => "recheck",
            Self::Unknown => "unknown",
        }
    }

    /// Whether this is a normal event, which is an incident only if it interrupts a service.
    pub fn is_routine(&self) -> bool {
        matches!(
            self,
            Self::ConfigChanged { .. }
                | Self::StatusChanged { .. }
                | Self::NodeJoined { .. }
                | Self::Recheck
                | Self::Unknown
        )
    }

    /// Whether the cause is a fault of this node, or of the connection to this remote node.
    pub(super) fn is_fault_on(&self, name: &str) -> bool {
        match self {
            Self::NodeLost { nodes } => nodes.iter().any(|node| node == name),
            Self::DaemonFailed { node, .. } | Self::NodeRebooted { node } => node == name,
            Self::ActionFailed { node, resource, .. } => node == name || resource == name,
            Self::Isolated { node, others } | Self::Split { node, others } => {
                node == name || others.iter().any(|other| other == name)
            }
            _ => false,
        }
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NodeLost { nodes } if nodes.len() == 1 => write!(f, "Node {} is lost", nodes[0]),
            Self::NodeLost { nodes } => write!(f, "Nodes {} are lost", nodes.join(", ")),
            Self::Isolated { node, others } => {
                write!(f, "{node} lost contact with {} and had no quorum", others.join(", "))
            }
            Self::Split { node, others } => {
                write!(f, "The cluster split, and {node} lost contact with {}", others.join(", "))
            }
            Self::NodeRebooted { node } => write!(f, "Node {node} rebooted without a shutdown"),
            Self::Shutdown { node } => write!(f, "Node {node} is shutting down"),
            Self::DaemonFailed { node, daemon, reason } => write!(f, "{daemon} on {node} {reason}"),
            Self::ActionFailed { resource, task, node, result } => {
                let mut letters = task.chars();
                let task: String = letters
                    .next()
                    .into_iter()
                    .flat_map(char::to_uppercase)
                    .chain(letters)
                    .collect();
                write!(f, "{task} of {resource} on {node} failed: {result}")
            }
            Self::Fencing { node, reason } => write!(f, "Fencing of {node}: {reason}"),
            Self::ConfigChanged { description } | Self::StatusChanged { description } => {
                f.write_str(description)
            }
            Self::NodeJoined { node } => write!(f, "Node {node} joined"),
            Self::Recheck => f.write_str("A time-based rule or a failure expired"),
            Self::Unknown => f.write_str("Unknown, because no available record explains it"),
        }
    }
}
