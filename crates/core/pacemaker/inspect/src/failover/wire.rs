//! The serialized form of a [`ClusterEvent`], in which nodes answer `systole timeline`.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::event::ClusterEvent;

/// A [`ClusterEvent`] on the wire, such as `{"Fenced":["n2","OK"]}`. Nodes with different releases
/// exchange it, so the names of the variants and the order of their fields must not change.
#[derive(Serialize, Deserialize)]
enum Fact {
    Silent(String),
    Left(String),
    Lost(String),
    Leaves(String),
    Back(String),
    Failed(String, String, String),
    Quorum(bool),
    DcLost(String),
    Elected(String),
    Changed(String),
    Reason(String),
    Planned(String),
    FencingAsked(String),
    Fenced(String, String),
    Ordered(String, String),
    Done(String, String, String),
    Idle,
}

impl Serialize for ClusterEvent {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let fact = match self.clone() {
            Self::TokenLost { reason } => Fact::Silent(reason),
            Self::MembersLeft { node_ids } => Fact::Left(node_ids),
            Self::NodeLost { node } => Fact::Lost(node),
            Self::ShuttingDown { node } => Fact::Leaves(node),
            Self::NodeRejoined { node } => Fact::Back(node),
            Self::MonitorFailed { node, resource, result } => Fact::Failed(node, resource, result),
            Self::QuorumChanged { has_quorum } => Fact::Quorum(has_quorum),
            Self::DcLost { node } => Fact::DcLost(node),
            Self::DcElected { node } => Fact::Elected(node),
            Self::CibChanged { description } => Fact::Changed(description),
            Self::FencingReason { message } => Fact::Reason(message),
            Self::ActionScheduled { summary } => Fact::Planned(summary),
            Self::FencingRequested { target } => Fact::FencingAsked(target),
            Self::FencingResult { target, result } => Fact::Fenced(target, result),
            Self::ActionInitiated { action, node } => Fact::Ordered(action, node),
            Self::ActionResult { action, node, result } => Fact::Done(action, node, result),
            Self::Idle => Fact::Idle,
        };
        fact.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for ClusterEvent {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(match Fact::deserialize(deserializer)? {
            Fact::Silent(reason) => Self::TokenLost { reason },
            Fact::Left(node_ids) => Self::MembersLeft { node_ids },
            Fact::Lost(node) => Self::NodeLost { node },
            Fact::Leaves(node) => Self::ShuttingDown { node },
            Fact::Back(node) => Self::NodeRejoined { node },
            Fact::Failed(node, resource, result) => Self::MonitorFailed { node, resource, result },
            Fact::Quorum(has_quorum) => Self::QuorumChanged { has_quorum },
            Fact::DcLost(node) => Self::DcLost { node },
            Fact::Elected(node) => Self::DcElected { node },
            Fact::Changed(description) => Self::CibChanged { description },
            Fact::Reason(message) => Self::FencingReason { message },
            Fact::Planned(summary) => Self::ActionScheduled { summary },
            Fact::FencingAsked(target) => Self::FencingRequested { target },
            Fact::Fenced(target, result) => Self::FencingResult { target, result },
            Fact::Ordered(action, node) => Self::ActionInitiated { action, node },
            Fact::Done(action, node, result) => Self::ActionResult { action, node, result },
            Fact::Idle => Self::Idle,
        })
    }
}
