//! What becomes of a datagram at the door of a receiver: taken, or refused,
//! counted, and now and then reported.

use std::fmt;
use std::net::IpAddr;

use sansio::Mono;
use sansio::cluster::Node;

use crate::{Guard, Reports, Stamp, Verdict};

/// Why a datagram is refused. Nothing of it was believed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Why {
    /// It has no envelope: its sender has no key configured.
    NotAuthenticated,
    /// Its MAC does not verify: another key, another suite, or tampered with.
    InvalidDigest,
    /// Its MAC verifies and it still cannot be read: a fault of its sender.
    Malformed,
    /// It was taken before, or is so old that nobody can tell.
    Repeated,
    /// It is from an earlier life of its sender than one that was heard already.
    EarlierLife,
    /// It bears this node's own number.
    Own,
    /// Its sender is beyond the number that is remembered.
    TooManySenders,
}

impl Why {
    /// All of them, in the order of their counts.
    pub const ALL: [Self; 7] = [
        Self::NotAuthenticated,
        Self::InvalidDigest,
        Self::Malformed,
        Self::Repeated,
        Self::EarlierLife,
        Self::Own,
        Self::TooManySenders,
    ];

    /// The last word of its key in the map of statistics.
    pub fn name(self) -> &'static str {
        match self {
            Self::NotAuthenticated => "not_authenticated",
            Self::InvalidDigest => "invalid_digest",
            Self::Malformed => "malformed",
            Self::Repeated => "repeated",
            Self::EarlierLife => "earlier_life",
            Self::Own => "own",
            Self::TooManySenders => "too_many_senders",
        }
    }
}

impl fmt::Display for Why {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NotAuthenticated => {
                "not authenticated: the sender has no secauth or crypto_hash, or the datagram is \
                 forged"
            }
            Self::InvalidDigest => {
                "invalid digest: the sender has a different authkey, crypto_hash or \
                 crypto_cipher, or the datagram was modified"
            }
            Self::Malformed => {
                "authenticated, but malformed: the sender may run an incompatible version"
            }
            Self::Repeated => {
                "repeated: the network duplicated the datagram, or it is a replay attack"
            }
            Self::EarlierLife => {
                "sent before the sender's last restart: it is a replay attack, or the sender's \
                 clock was set back and its state directory was lost"
            }
            Self::Own => {
                "the sender has this node's ID: two nodes share a nodeid, or it is a replay attack"
            }
            Self::TooManySenders => "too many senders: the limit is 1024 node IDs",
        })
    }
}

/// A refused datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// Why.
    pub why: Why,
    /// When it is time for a line: how many have been refused from that address
    /// since the last one [CRYPT-7].
    pub report: Option<u64>,
}

/// A receiver's judgement of everything that comes in on its links.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gate {
    me: Node,
    address: IpAddr,
    guard: Guard,
    reports: Reports,
    refused: [u64; Why::ALL.len()],
}

impl Gate {
    /// The door of node `me`, which sends from `address`.
    pub fn new(me: Node, address: IpAddr) -> Self {
        let (guard, reports) = (Guard::new(), Reports::new());
        Self { me, address, guard, reports, refused: [0; Why::ALL.len()] }
    }

    /// Judges what came from `from`: its stamp, if it has been verified.
    ///
    /// # Errors
    /// It is refused, and counted.
    pub fn judge(
        &mut self,
        now: Mono,
        from: IpAddr,
        verified: Result<Stamp, Why>,
    ) -> Result<(), Refusal> {
        let why = match verified.and_then(|stamp| self.fresh(stamp)) {
            Ok(()) => return Ok(()),
            Err(why) => why,
        };
        self.refused[why as usize] += 1;
        // What is broadcast comes back; that is nobody's fault.
        let is_echo = why == Why::Own && from == self.address;
        let report = if is_echo { None } else { self.reports.refused(now, from) };
        Err(Refusal { why, report })
    }

    fn fresh(&mut self, stamp: Stamp) -> Result<(), Why> {
        if stamp.sender == self.me {
            return Err(Why::Own);
        }
        match self.guard.admit(stamp) {
            Verdict::Fresh => Ok(()),
            Verdict::Repeated => Err(Why::Repeated),
            Verdict::EarlierLife => Err(Why::EarlierLife),
            Verdict::TooManySenders => Err(Why::TooManySenders),
        }
    }

    /// How many datagrams were refused, by reason.
    pub fn refused(&self) -> impl Iterator<Item = (Why, u64)> + '_ {
        Why::ALL.into_iter().zip(self.refused)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn gate() -> Gate {
        Gate::new(Node(1), "10.0.0.1".parse().unwrap())
    }

    fn stamp(node: u32, counter: u64) -> Stamp {
        Stamp { sender: Node(node), start: 5, counter }
    }

    #[test]
    fn every_reason_has_its_count() {
        assert!(Why::ALL.iter().enumerate().all(|(at, why)| *why as usize == at));
        let (mut gate, from) = (gate(), "10.0.0.2".parse().unwrap());
        let mut judge = |verified| gate.judge(Mono(1), from, verified).map_err(|r| r.why);
        assert_eq!(judge(Ok(stamp(2, 1))), Ok(()));
        assert_eq!(judge(Ok(stamp(2, 1))), Err(Why::Repeated));
        assert_eq!(judge(Ok(Stamp { start: 4, ..stamp(2, 2) })), Err(Why::EarlierLife));
        assert_eq!(judge(Ok(stamp(1, 1))), Err(Why::Own));
        assert_eq!(judge(Err(Why::InvalidDigest)), Err(Why::InvalidDigest));
        assert_eq!(judge(Err(Why::NotAuthenticated)), Err(Why::NotAuthenticated));
        assert_eq!(judge(Err(Why::Malformed)), Err(Why::Malformed));
        let refused: Vec<u64> = gate.refused().map(|(_, count)| count).collect();
        assert_eq!(refused, [1, 1, 1, 1, 1, 1, 0]);
    }

    #[test]
    fn an_echo_of_a_broadcast_is_counted_and_not_reported() {
        let mut gate = gate();
        let (own, other) = (gate.address, "10.0.0.2".parse().unwrap());
        let echo = gate.judge(Mono(1), own, Ok(stamp(1, 1)));
        assert_eq!(echo, Err(Refusal { why: Why::Own, report: None }));
        let twin = gate.judge(Mono(1), other, Ok(stamp(1, 1)));
        assert_eq!(twin, Err(Refusal { why: Why::Own, report: Some(1) }));
    }
}
