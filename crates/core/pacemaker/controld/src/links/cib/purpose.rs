//! Why a CIB request was sent, which decides the part that gets its reply.

use std::fmt;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// Query the cluster's feature set at startup.
    FeatureSet,
    /// Query the cluster options and alerts.
    Options,
    /// Change the options that describe the DC, such as `dc-version`, after an election.
    DcOptions,
    /// Query the nodes that would have to support a higher feature set.
    NodesForRaise,
    RaiseFeatureSet,
    /// Query the local CIB's version for the join round with this ID.
    Generation(String),
    /// Query the nodes, to find the local node's `standby` attribute.
    Standby,
    /// Query the local ticket states for a join request.
    OwnTickets,
    SchedulerInput,
    /// Query the CIB that the scheduler may have crashed on.
    CrashInput,
    /// Query what the previous DC expected of each node.
    ExpectedStates,
    /// Query which of the nodes that have not answered their join offer were members before.
    JoinedNodes,
    /// Query the ticket states that the cluster is to get, before this node's CIB is sent.
    Tickets(String),
    /// Query the version of a node that was asked to raise its epoch.
    RaisedEpoch,
    /// An empty update after the loss of quorum, whose reply follows all earlier notifications.
    QuorumBarrier,
    /// Send the CIB of this node to all nodes.
    Sync(String),
    /// Write the resource histories of these nodes, which have joined.
    History(Vec<String>),
    /// Query the `shutdown` attribute of a node whose controller has left.
    ShutdownRequest(String),
    /// Query the `shutdown` attribute of the local node, which is waiting for its shutdown.
    OwnShutdownRequest,
    /// Query what the CIB shows of a node that has joined with an incomplete history.
    ShownHistory(String),
    /// Query the history of the local node or a remote node, which has this revision.
    OwnHistory {
        node: String,
        revision: u64,
    },
    /// History updates or a deletion that executors have requested.
    Resources(Vec<super::RequestId>),
    /// Query the nodes, to find entries whose name belongs to another node ID.
    NameConflicts,
    /// Find out whether the CIB manager serves schemas to remote nodes.
    SchemaSupport,
    /// An update whose failure makes the controller exit.
    Essential(&'static str),
    /// An update whose failure is only logged.
    Update(String),
}

impl Purpose {
    /// Whether the scheduler's input could be outdated until this request is answered.
    pub(super) fn affects_scheduling(&self) -> bool {
        match self {
            Self::FeatureSet
            | Self::Options
            | Self::Generation(_)
            | Self::Standby
            | Self::OwnTickets
            | Self::JoinedNodes
            | Self::OwnHistory { .. }
            | Self::OwnShutdownRequest
            | Self::SchedulerInput
            | Self::CrashInput
            | Self::NodesForRaise
            | Self::SchemaSupport
            | Self::QuorumBarrier
            | Self::NameConflicts => false,
            // The reply to this query decides which nodes are fenced.
            Self::ExpectedStates
            | Self::DcOptions
            | Self::Tickets(_)
            | Self::RaisedEpoch
            | Self::Sync(_)
            | Self::RaiseFeatureSet
            | Self::History(_)
            | Self::ShutdownRequest(_)
            | Self::ShownHistory(_)
            | Self::Resources(_)
            | Self::Essential(_)
            | Self::Update(_) => true,
        }
    }
}

impl fmt::Display for Purpose {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::FeatureSet => f.write_str("Query of the feature set"),
            Self::JoinedNodes => f.write_str("Query of the joined nodes"),
            Self::Options => f.write_str("Query of the cluster options"),
            Self::DcOptions => f.write_str("Update of the DC's cluster options"),
            Self::NodesForRaise => f.write_str("Query of the nodes before raising the feature set"),
            Self::RaiseFeatureSet => f.write_str("Update of the feature set"),
            Self::Generation(join) => write!(f, "Query of the CIB version for join-{join}"),
            Self::Standby => f.write_str("Query of the local node's standby attribute"),
            Self::Tickets(_) | Self::OwnTickets => f.write_str("Query of the ticket states"),
            Self::SchedulerInput => f.write_str("Query of the scheduler input"),
            Self::CrashInput => f.write_str("Query of the CIB after the scheduler disconnected"),
            Self::ExpectedStates => f.write_str("Query of the expected node states"),
            Self::RaisedEpoch => f.write_str("Query of the quorate partition's epoch"),
            Self::QuorumBarrier => f.write_str("Empty update after the loss of quorum"),
            Self::Sync(from) => write!(f, "Sync of the CIB from {from}"),
            Self::History(nodes) => {
                write!(f, "Update of the resource history of {}", nodes.join(", "))
            }
            Self::ShutdownRequest(node) => write!(f, "Query of the shutdown request of {node}"),
            Self::OwnShutdownRequest => f.write_str("Query of this node's shutdown request"),
            Self::ShownHistory(node) | Self::OwnHistory { node, .. } => {
                write!(f, "Query of the resource history of {node}")
            }
            Self::Resources(_) => f.write_str("Update of the resource history"),
            Self::NameConflicts => f.write_str("Query for conflicting node names"),
            Self::SchemaSupport => f.write_str("Query of the schemas for remote nodes"),
            Self::Essential(description) => f.write_str(description),
            Self::Update(description) => f.write_str(description),
        }
    }
}
