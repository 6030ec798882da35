//! The faults of one seed in the failover campaigns, and when they may cause an eviction.

use sansio::edge::Link;
use sansio::observe::Node;

use super::FailoverCampaign::{self, Fast, MaxPause};
use crate::Weather;
use crate::campaign::{Fault, FaultGenerator};
use crate::stacks::whole::campaign::faults::SECOND;

pub(super) const TOKEN_MS: u32 = 1000;
/// The usual timers' `token` plus `consensus`, less `hold`.
pub(super) const MAX_PAUSE_MS: u64 = 2020;
/// By then the cluster has formed and runs its resource.
pub(super) const BEGIN_NS: u64 = 4 * SECOND;
const COROSYNC: &str = "corosync";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Trial {
    PowerLoss,
    /// A power loss while one node lacks the option.
    MixedRing,
    KilledCorosync,
    /// Shorter than the token timeout.
    ShortPause,
    /// One to three token timeouts.
    LongPause,
    /// False ICMP messages about a healthy node.
    Icmp,
    /// A firewall rejects a node's traffic for up to 3 s.
    Rejection,
    /// The same without ICMP messages.
    Isolation,
    /// 10 to 70% of all datagrams are lost for 4 s.
    Loss,
    /// For up to 3 s, a node cannot send to some of the others, or cannot receive from them.
    OneWay,
    /// A pause or an isolation of exactly [`MAX_PAUSE_MS`].
    AtTheLimit,
    /// Three of the others overlap.
    Several,
}

use Trial::{
    AtTheLimit, Icmp, Isolation, KilledCorosync, LongPause, Loss, MixedRing, OneWay, PowerLoss,
    Rejection, Several, ShortPause,
};

const SINGLE: [Trial; 11] = [
    PowerLoss,
    MixedRing,
    KilledCorosync,
    ShortPause,
    LongPause,
    Icmp,
    Rejection,
    Isolation,
    Loss,
    OneWay,
    AtTheLimit,
];

impl Trial {
    /// Each single trial has one seed in 13.
    pub(super) fn of(seed: u64) -> Self {
        SINGLE.get((seed % 13) as usize).copied().unwrap_or(Several)
    }

    pub(super) fn draw(self, maker: &mut FaultGenerator) {
        let (node, at) = (maker.node(), maker.later(BEGIN_NS, 0, 1000));
        let others: Vec<Node> = maker.nodes.iter().copied().filter(|n| *n != node).collect();
        let end = maker.later(at, 100, 3000);
        match self {
            PowerLoss | MixedRing => maker.add(at, Fault::Kill(node)),
            KilledCorosync => {
                maker.add(at, Fault::RespawnDelay(3 * SECOND));
                maker.add(at, Fault::KillDaemon(node, COROSYNC));
            }
            ShortPause => pause(maker, node, at, (500, 999)),
            LongPause => pause(maker, node, at, (1000, 3000)),
            Icmp => refuse(maker, node, at, end),
            AtTheLimit if maker.rng.chance(500) => {
                pause(maker, node, at, (MAX_PAUSE_MS, MAX_PAUSE_MS));
            }
            Rejection | Isolation | AtTheLimit => {
                let end = if self == AtTheLimit { at + MAX_PAUSE_MS * 1_000_000 } else { end };
                maker.add(at, Fault::Cut(vec![[node].into(), others.into_iter().collect()]));
                maker.add(end, Fault::HealNetwork);
                if self == Rejection {
                    refuse(maker, node, at, end);
                }
            }
            Loss => {
                let loss = u32::try_from(maker.rng.range(100, 700)).unwrap_or(0);
                maker.add(at, Fault::Weather(Weather { loss, ..Weather::default() }));
                maker.add(at + 4 * SECOND, Fault::HealNetwork);
            }
            OneWay => {
                let is_deaf = maker.rng.chance(500);
                let count = if maker.rng.chance(500) { 1 } else { others.len() };
                for other in others.into_iter().take(count) {
                    let (from, to) = if is_deaf { (other, node) } else { (node, other) };
                    maker.add(at, Fault::OneWay(from, to));
                }
                maker.add(end, Fault::HealNetwork);
            }
            Several => (0..3).for_each(|_| maker.rng.pick(&SINGLE).unwrap_or(&Loss).draw(maker)),
        }
    }

    /// Whether the first eviction may come so long after the fault, or not at all.
    pub(super) fn allows(self, eviction_ms: Option<u64>, timers: FailoverCampaign) -> bool {
        let expected = match self {
            ShortPause | Icmp => return eviction_ms.is_none(),
            PowerLoss if timers == Fast => 1000..1250,
            KilledCorosync if timers == Fast => 300..500,
            AtTheLimit => return timers != MaxPause || eviction_ms.is_none(),
            PowerLoss | KilledCorosync | MixedRing if timers == MaxPause => {
                MAX_PAUSE_MS..MAX_PAUSE_MS + 250
            }
            // The token timeout counts from the token's last visit, which can be before the fault.
            PowerLoss | KilledCorosync | MixedRing => 2000..2600,
            LongPause | Rejection | Isolation | Loss | OneWay | Several => return true,
        };
        eviction_ms.is_some_and(|ms| expected.contains(&ms))
    }

    /// The counter for the eviction of a node that would have returned by itself.
    pub(super) fn false_eviction(self) -> Option<&'static str> {
        Some(match self {
            LongPause => "false eviction: long pause",
            Rejection => "false eviction: rejecting firewall",
            Isolation => "false eviction: isolation",
            Loss => "false eviction: loss",
            OneWay => "false eviction: one-way cut",
            AtTheLimit => "false eviction: at the limit",
            _ => return None,
        })
    }
}

fn pause(maker: &mut FaultGenerator, node: Node, at: u64, (min_ms, max_ms): (u64, u64)) {
    let end = maker.later(at, min_ms, max_ms);
    let (stop, resume) = match maker.rng.chance(500) {
        true => (Fault::Freeze(node), Fault::Thaw(node)),
        false => (Fault::Pause(node, COROSYNC), Fault::Resume(node, COROSYNC)),
    };
    maker.add(at, stop);
    maker.add(end, resume);
}

fn refuse(maker: &mut FaultGenerator, node: Node, from: u64, until: u64) {
    for at in (from..until).step_by(100_000_000) {
        (0..2).for_each(|link| maker.add(at, Fault::Refusal(node, Link(link))));
    }
}
