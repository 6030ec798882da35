//! What a room of fencers is made of, drawn from a seed.

use agents::fence::DeviceDefinition;
use sansio::Rng;

use super::device;

/// What is at stake in a room.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Profile {
    /// Anything.
    Plain,
    /// Nodes end themselves by watchdogs.
    Watchdogs,
    /// They do, and there is nothing else; one of them may have no watchdog.
    OnlyWatchdogs,
    /// Nodes are switched on by devices that ask for it.
    Unfencing,
    /// Two nodes that have lost each other fence each other.
    Race,
}

/// The fencing topology.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Topology {
    /// There is none.
    None,
    /// The second device where the first one fails.
    Fallback,
    /// Nodes have two feeds, one for each of two devices.
    TwoFeeds,
}

/// See the module's header.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shape {
    /// What is at stake.
    pub profile: Profile,
    /// Fence devices, all of them on every node.
    pub devices: Vec<DeviceDefinition>,
    /// Which of them are tried in which order.
    pub topology: Topology,
    /// How long an agent takes.
    pub takes_ms: u64,
    /// How long a fencer waits for its first configuration.
    pub reads_ms: u64,
    /// The nodes' own watchdogs: they keep their contract, and are shorter than the wait.
    pub watchdog_ms: u64,
    /// The node that has none, as the configuration says.
    pub unwatched: Option<u32>,
    /// In a race: how long the first node's end is put off, in seconds.
    pub delay_s: u64,
    /// `wait_for_all`. Without it, one of two nodes has quorum as soon as it has booted.
    pub waits_for_all: bool,
}

/// What the cluster waits for a watchdog.
pub(crate) const WAIT_MS: u64 = 12_000;

impl Profile {
    /// The kind of a seed.
    pub(crate) fn draw(rng: &mut Rng) -> Self {
        match rng.below(10) {
            0..5 => Self::Plain,
            5 => Self::Watchdogs,
            6..8 => Self::OnlyWatchdogs,
            8 => Self::Unfencing,
            _ => Self::Race,
        }
    }

    /// Whether nodes have watchdogs that end them.
    pub(crate) fn is_watched(self) -> bool {
        matches!(self, Self::Watchdogs | Self::OnlyWatchdogs)
    }

    /// The kind in which a mistake shows.
    pub(crate) fn for_mutant(mutant: &str) -> Self {
        match mutant.split('/').next() {
            Some("FENCE-4") => Self::Watchdogs,
            Some("FENCE-5" | "FENCE-26") => Self::OnlyWatchdogs,
            _ => Self::Plain,
        }
    }

    /// Of two nodes the one that is left would end itself by its watchdog.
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
        let some = self == Self::OnlyWatchdogs && rng.chance(400);
        let unwatched = some.then(|| 1 + u32::try_from(rng.below(nodes.into())).unwrap_or(0));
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
            let have: Vec<String> = (1..=nodes)
                .filter(|node| shape.is_watched(*node))
                .map(|n| format!("n{n}"))
                .collect();
            shape.devices = vec![device("watchdog", &[("pcmk_host_list", &have.join(" "))])];
        }
        shape
    }
}

impl Shape {
    /// Whether a node has a watchdog that ends it.
    pub(crate) fn is_watched(&self, node: u32) -> bool {
        self.profile.is_watched() && self.unwatched != Some(node)
    }
}

/// A device that does what it is told to the switch of its own name.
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
