//! The parameters of a cluster of fencers, drawn from a seed.

use agents::fence::DeviceDefinition;
use sansio::Rng;

use super::device;

/// The feature that a seed concentrates on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Profile {
    /// Ordinary fence devices.
    Plain,
    /// Fence devices, and self-fencing by watchdog.
    Watchdogs,
    /// Watchdogs without any other device. One node may lack a watchdog.
    OnlyWatchdogs,
    /// Devices that require unfencing.
    Unfencing,
    /// The nodes of a split two-node cluster fence each other.
    Race,
}

/// The fencing topology.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Topology {
    None,
    /// Two levels: the second device is used if the first fails.
    Fallback,
    /// One level with two devices, each of which switches one of a node's two power feeds.
    TwoFeeds,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shape {
    pub profile: Profile,
    /// The fence devices. Every node can use all of them.
    pub devices: Vec<DeviceDefinition>,
    pub topology: Topology,
    /// The run time of an agent.
    pub takes_ms: u64,
    /// How long a fencer waits for its first configuration.
    pub reads_ms: u64,
    /// The timeout of the nodes' watchdogs. They always fire, and do so within
    /// `WATCHDOG_TIMEOUT_MS`.
    pub watchdog_ms: u64,
    /// The node that has no watchdog, and is missing from the watchdog device's host list.
    pub unwatched: Option<u32>,
    /// In a race, the delay before the first node is fenced, in seconds.
    pub delay_s: u64,
    /// `wait_for_all`. Without it, one of two nodes has quorum as soon as it has booted.
    pub waits_for_all: bool,
}

/// `stonith-watchdog-timeout`.
pub(crate) const WATCHDOG_TIMEOUT_MS: u64 = 12_000;

impl Profile {
    pub(crate) fn draw(rng: &mut Rng) -> Self {
        match rng.below(10) {
            0..5 => Self::Plain,
            5 => Self::Watchdogs,
            6..8 => Self::OnlyWatchdogs,
            8 => Self::Unfencing,
            _ => Self::Race,
        }
    }

    /// Whether nodes self-fence by watchdog.
    pub(crate) fn has_watchdog(self) -> bool {
        matches!(self, Self::Watchdogs | Self::OnlyWatchdogs)
    }

    /// The profile that is most likely to reveal this mutant.
    pub(crate) fn for_mutant(mutant: &str) -> Self {
        match mutant.split('/').next() {
            Some("FENCE-4") => Self::Watchdogs,
            Some("FENCE-5" | "FENCE-26") => Self::OnlyWatchdogs,
            _ => Self::Plain,
        }
    }

    /// Draws the cluster's size. Watchdogs need three nodes, because the survivor of two would lose
    /// quorum and self-fence.
    pub(crate) fn nodes(self, rng: &mut Rng) -> u32 {
        let sizes: &[u32] = match self {
            Self::Race => &[2],
            Self::Watchdogs | Self::OnlyWatchdogs => &[3, 4, 5],
            Self::Plain | Self::Unfencing => &[2, 3, 3, 4, 5],
        };
        rng.pick(sizes).copied().unwrap_or(3)
    }

    pub(crate) fn shape(self, nodes: u32, rng: &mut Rng) -> Shape {
        let takes_ms = 100 + rng.below(4_000);
        let delay_s = if rng.chance(670) { takes_ms / 1000 + 2 } else { 0 };
        let devices = match self {
            Self::Race => {
                let delay = format!("n1:{delay_s}s;n2:0s");
                vec![switch("a", &[("pcmk_delay_base", &delay)])]
            }
            Self::Unfencing => vec![switch("scsi1", &[]), switch("scsi2", &[]), switch("a", &[])],
            Self::Plain | Self::Watchdogs => switches(rng),
            Self::OnlyWatchdogs => Vec::new(),
        };
        let topology = match (self, devices.len(), rng.below(4)) {
            (Self::Plain | Self::Watchdogs, 2.., 0) => Topology::Fallback,
            (Self::Plain, 2.., 1) => Topology::TwoFeeds,
            _ => Topology::None,
        };
        let reads_ms = [0, 0, 300, 7_000][usize::try_from(rng.below(4)).unwrap_or(0)];
        let watchdog_ms = 3_000 + rng.below(6_000);
        let is_partial = self == Self::OnlyWatchdogs && rng.chance(400);
        let unwatched = is_partial.then(|| 1 + u32::try_from(rng.below(nodes.into())).unwrap_or(0));
        let profile = self;
        let mut shape = Shape {
            profile,
            devices,
            topology,
            takes_ms,
            reads_ms,
            watchdog_ms,
            unwatched,
            delay_s,
            waits_for_all: true,
        };
        if unwatched.is_some() {
            let covered: Vec<String> = (1..=nodes)
                .filter(|node| shape.has_watchdog(*node))
                .map(|n| format!("n{n}"))
                .collect();
            shape.devices = vec![device("watchdog", &[("pcmk_host_list", &covered.join(" "))])];
        }
        shape
    }
}

impl Shape {
    pub(crate) fn has_watchdog(&self, node: u32) -> bool {
        self.profile.has_watchdog() && self.unwatched != Some(node)
    }
}

/// A device that controls the power switch of the same name.
fn switch(id: &str, more: &[(&str, &str)]) -> DeviceDefinition {
    device(id, &[&[("switch", id)], more].concat())
}

fn switches(rng: &mut Rng) -> Vec<DeviceDefinition> {
    match rng.below(4) {
        0 => vec![switch("a", &[])],
        1 => vec![
            switch("a", &[("pcmk_host_check", "none")]),
            switch("b", &[("pcmk_host_check", "status")]),
        ],
        2 => vec![
            switch("a", &[("pcmk_delay_max", "4s")]),
            switch("b", &[("pcmk_delay_base", "2s")]),
        ],
        _ => vec![switch("a", &[("pcmk_action_limit", "-1")]), switch("b", &[]), switch("c", &[])],
    }
}
