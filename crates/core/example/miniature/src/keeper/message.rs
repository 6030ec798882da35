//! The messages that keepers multicast to each other through the ring.

use std::collections::BTreeSet;

use sansio::observe::Node;
use sansio::wire::{Malformed, Reader, Writer};

use crate::ipc;

/// The status of the resource on one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Status {
    /// The probe has not completed.
    Unknown,
    /// Certainly inactive.
    Stopped,
    /// A start or stop is in flight, so it may be active.
    Changing,
    Running,
    /// An action failed, so it may be active. The coordinator fences a node that reports this.
    Failed,
}

impl Status {
    pub(super) fn code(self) -> u8 {
        match self {
            Status::Unknown => 0,
            Status::Stopped => 1,
            Status::Changing => 2,
            Status::Running => 3,
            Status::Failed => 4,
        }
    }

    pub(super) fn from_code(code: u8) -> Option<Self> {
        let all =
            [Status::Unknown, Status::Stopped, Status::Changing, Status::Running, Status::Failed];
        all.get(usize::from(code)).copied()
    }
}

/// An ordered message between keepers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Message {
    /// A keeper's first message in a ring: its status, and the nodes that it knows were fenced or
    /// left cleanly.
    Hello { status: Status, down: BTreeSet<Node> },
    /// The coordinator requests a start on this node.
    Start(Node),
    /// The coordinator requests a stop on this node.
    Stop(Node),
    /// The sender's status has changed.
    Report(Status),
    /// The coordinator has fenced this node.
    Fenced(Node),
    /// The sender has stopped its resource and is about to exit.
    Leaving,
}

impl Message {
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut w = Writer::new();
        match self {
            Message::Hello { status, down } => {
                ipc::put_nodes(w.u8(0).u8(status.code()), down.iter());
            }
            Message::Start(node) => {
                w.u8(1).u32(node.0);
            }
            Message::Stop(node) => {
                w.u8(2).u32(node.0);
            }
            Message::Report(status) => {
                w.u8(3).u8(status.code());
            }
            Message::Fenced(node) => {
                w.u8(4).u32(node.0);
            }
            Message::Leaving => {
                w.u8(5);
            }
        }
        w.finish()
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let mut r = Reader::new(bytes);
        let message = match r.u8("a kind")? {
            0 => Message::Hello { status: status(&mut r)?, down: ipc::read_nodes(&mut r)? },
            1 => Message::Start(Node(r.u32("a node")?)),
            2 => Message::Stop(Node(r.u32("a node")?)),
            3 => Message::Report(status(&mut r)?),
            4 => Message::Fenced(Node(r.u32("a node")?)),
            5 => Message::Leaving,
            _ => return Err(r.refuse("a kind from 0 to 5")),
        };
        r.end()?;
        Ok(message)
    }
}

fn status(r: &mut Reader<'_>) -> Result<Status, Malformed> {
    let code = r.u8("a status")?;
    Status::from_code(code).ok_or_else(|| r.refuse("a status from 0 to 4"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_message_comes_back_and_damage_is_refused() {
        let messages = [
            Message::Hello { status: Status::Running, down: BTreeSet::from([Node(2), Node(3)]) },
            Message::Start(Node(1)),
            Message::Stop(Node(1)),
            Message::Report(Status::Failed),
            Message::Fenced(Node(7)),
            Message::Leaving,
        ];
        for message in messages {
            let bytes = message.encode();
            assert_eq!(Message::decode(&bytes), Ok(message));
            for cut in 0..bytes.len() {
                assert!(Message::decode(&bytes[..cut]).is_err());
            }
        }
        assert!(Message::decode(&[9]).is_err());
        assert!(Message::decode(&[3, 9]).is_err());
    }
}
