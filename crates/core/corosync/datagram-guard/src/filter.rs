//! Accepts or rejects each received datagram, counts the rejections, and decides which to log.

use std::fmt;
use std::net::IpAddr;

use sansio::Mono;
use sansio::cluster::Node;

use crate::{RejectionLogLimiter, ReplayGuard, Stamp, Verdict};

/// Why a datagram was rejected. A rejected datagram has no effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RejectReason {
    /// It has no envelope, so its sender has no key configured.
    NotAuthenticated,
    /// Its MAC does not verify: the sender has another key or suite, or it was modified.
    InvalidDigest,
    /// Its MAC verifies but it cannot be decoded, which is the sender's fault.
    Malformed,
    /// It was accepted before, or is too old for the replay window.
    Repeated,
    /// A datagram from a later incarnation of its sender has already been accepted.
    EarlierIncarnation,
    /// It has this node's own ID as its sender.
    Own,
    /// Its sender is new, and the limit on tracked senders has been reached.
    TooManySenders,
}

impl RejectReason {
    /// All reasons, in the order of their discriminants.
    pub const ALL: [Self; 7] = [
        Self::NotAuthenticated,
        Self::InvalidDigest,
        Self::Malformed,
        Self::Repeated,
        Self::EarlierIncarnation,
        Self::Own,
        Self::TooManySenders,
    ];

    /// The last component of its key in the statistics map, `stats.crypto.*`.
    pub fn name(self) -> &'static str {
        match self {
            Self::NotAuthenticated => "not_authenticated",
            Self::InvalidDigest => "invalid_digest",
            Self::Malformed => "malformed",
            Self::Repeated => "repeated",
            Self::EarlierIncarnation => "earlier_life",
            Self::Own => "own",
            Self::TooManySenders => "too_many_senders",
        }
    }
}

impl fmt::Display for RejectReason {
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
            Self::EarlierIncarnation => {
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

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rejection {
    pub reason: RejectReason,
    /// [CRYPT-7] Set if this rejection should be logged. It is the number of datagrams rejected
    /// from the same address since the last log line.
    pub count_to_log: Option<u64>,
}

/// The replay protection and rejection counters for all links of one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DatagramFilter {
    me: Node,
    address: IpAddr,
    replay_guard: ReplayGuard,
    log_limiter: RejectionLogLimiter,
    rejected: [u64; RejectReason::ALL.len()],
}

impl DatagramFilter {
    /// Creates the filter of node `me`, which sends from `address`.
    pub fn new(me: Node, address: IpAddr) -> Self {
        let (replay_guard, log_limiter) = (ReplayGuard::new(), RejectionLogLimiter::new());
        Self { me, address, replay_guard, log_limiter, rejected: [0; RejectReason::ALL.len()] }
    }

    /// Accepts or rejects a datagram from `from`. `verified` is its stamp if its MAC has verified,
    /// and otherwise the reason why it could not be opened.
    ///
    /// # Errors
    /// The datagram is rejected, and has been counted.
    pub fn check(
        &mut self,
        now: Mono,
        from: IpAddr,
        verified: Result<Stamp, RejectReason>,
    ) -> Result<(), Rejection> {
        let reason = match verified.and_then(|stamp| self.check_replay(stamp)) {
            Ok(()) => return Ok(()),
            Err(reason) => reason,
        };
        self.rejected[reason as usize] += 1;
        // [CRYPT-9] A node receives its own broadcasts, which is normal and not logged.
        let is_echo = reason == RejectReason::Own && from == self.address;
        let count_to_log = if is_echo { None } else { self.log_limiter.on_rejected(now, from) };
        Err(Rejection { reason, count_to_log })
    }

    fn check_replay(&mut self, stamp: Stamp) -> Result<(), RejectReason> {
        if stamp.sender == self.me {
            return Err(RejectReason::Own);
        }
        match self.replay_guard.admit(stamp) {
            Verdict::Fresh => Ok(()),
            Verdict::Repeated => Err(RejectReason::Repeated),
            Verdict::EarlierIncarnation => Err(RejectReason::EarlierIncarnation),
            Verdict::TooManySenders => Err(RejectReason::TooManySenders),
        }
    }

    /// The number of rejected datagrams for each reason.
    pub fn rejection_counts(&self) -> impl Iterator<Item = (RejectReason, u64)> + '_ {
        RejectReason::ALL.into_iter().zip(self.rejected)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filter() -> DatagramFilter {
        DatagramFilter::new(Node(1), "10.0.0.1".parse().unwrap())
    }

    fn stamp(node: u32, counter: u64) -> Stamp {
        Stamp { sender: Node(node), start: 5, counter }
    }

    #[test]
    fn every_reason_has_its_count() {
        assert!(RejectReason::ALL.iter().enumerate().all(|(at, reason)| *reason as usize == at));
        let (mut filter, from) = (filter(), "10.0.0.2".parse().unwrap());
        let mut check = |verified| filter.check(Mono(1), from, verified).map_err(|r| r.reason);
        assert_eq!(check(Ok(stamp(2, 1))), Ok(()));
        assert_eq!(check(Ok(stamp(2, 1))), Err(RejectReason::Repeated));
        assert_eq!(
            check(Ok(Stamp { start: 4, ..stamp(2, 2) })),
            Err(RejectReason::EarlierIncarnation)
        );
        assert_eq!(check(Ok(stamp(1, 1))), Err(RejectReason::Own));
        assert_eq!(check(Err(RejectReason::InvalidDigest)), Err(RejectReason::InvalidDigest));
        assert_eq!(check(Err(RejectReason::NotAuthenticated)), Err(RejectReason::NotAuthenticated));
        assert_eq!(check(Err(RejectReason::Malformed)), Err(RejectReason::Malformed));
        let rejected: Vec<u64> = filter.rejection_counts().map(|(_, count)| count).collect();
        assert_eq!(rejected, [1, 1, 1, 1, 1, 1, 0]);
    }

    #[test]
    fn an_echo_of_a_broadcast_is_counted_and_not_reported() {
        let mut filter = filter();
        let (own, other) = (filter.address, "10.0.0.2".parse().unwrap());
        let echo = filter.check(Mono(1), own, Ok(stamp(1, 1)));
        assert_eq!(echo, Err(Rejection { reason: RejectReason::Own, count_to_log: None }));
        let twin = filter.check(Mono(1), other, Ok(stamp(1, 1)));
        assert_eq!(twin, Err(Rejection { reason: RejectReason::Own, count_to_log: Some(1) }));
    }
}
