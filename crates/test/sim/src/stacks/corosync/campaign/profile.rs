//! The kinds of Corosync cluster in a campaign, each with its quorum options and faults.

use std::collections::{BTreeMap, BTreeSet};

use sansio::Rng;
use sansio::observe::Node;

use crate::campaign::draw::{DrawFault, FaultGenerator};
use crate::stacks::corosync::shape::{Shape, Work};

/// A kind of cluster, with its size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Profile {
    kind: Kind,
    pub(super) nodes: u32,
    /// Whether `--nodes` may override the size.
    pub(super) any_size: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    /// No quorum options.
    Plain,
    /// No quorum options, large messages and an unreliable network.
    Busy,
    /// Disk faults and restarts, which test the stored ring ID.
    Disks,
    /// Some nodes have several votes, or none.
    Weighted,
    WaitForAll,
    TwoNode,
    /// Three nodes with `two_node`, which is possible only without a nodelist.
    TwoNodeOfThree,
    TieBreaker,
    LastManStanding {
        waits: bool,
    },
    Downscale {
        waits: bool,
    },
    /// `expected_votes_tracking` without a nodelist, so the highest vote count is stored on disk.
    VotesTracking,
    /// An administrator lowers the expected votes.
    SetExpectedVotes,
}

impl Profile {
    /// Draws a profile. The weights are per mille, and the remainder goes to [`Kind::SetExpectedVotes`].
    pub(super) fn draw(rng: &mut Rng, nodes: Option<u32>) -> Self {
        let kinds = [
            (200, Kind::Plain),
            (180, Kind::Busy),
            (100, Kind::Disks),
            (70, Kind::Weighted),
            (80, Kind::WaitForAll),
            (60, Kind::TwoNode),
            (30, Kind::TwoNodeOfThree),
            (80, Kind::TieBreaker),
            (40, Kind::LastManStanding { waits: false }),
            (50, Kind::LastManStanding { waits: true }),
            (25, Kind::Downscale { waits: false }),
            (35, Kind::Downscale { waits: true }),
            (40, Kind::VotesTracking),
        ];
        let mut share = rng.below(1000);
        for (weight, kind) in kinds {
            if share < weight {
                return Self::of(kind, rng, nodes);
            }
            share -= weight;
        }
        Self::of(Kind::SetExpectedVotes, rng, nodes)
    }

    /// The profile that is most likely to reveal this mutant.
    pub(super) fn for_mutant(mutant: &str, rng: &mut Rng) -> Option<Self> {
        let kind = match mutant.split('/').next()? {
            "TOTEM-3" => Kind::Disks,
            "TOTEM-4" | "TOTEM-5" | "TOTEM-6" | "TOTEM-7" | "TOTEM-8" => Kind::Busy,
            "VQ-2" => Kind::WaitForAll,
            "VQ-3" if mutant.ends_with("weaken") => Kind::TwoNodeOfThree,
            "VQ-4" | "VQ-15" => Kind::TieBreaker,
            "VQ-5" => Kind::LastManStanding { waits: true },
            "VQ-6" => Kind::VotesTracking,
            _ => Kind::Plain,
        };
        let profile = Self::of(kind, rng, None);
        // This mutant shows only where two of five nodes can count as half of the votes.
        let odd = mutant == "VQ-4/weaken";
        Some(if odd { Self { nodes: 5, ..profile } } else { profile })
    }

    fn of(kind: Kind, rng: &mut Rng, requested_nodes: Option<u32>) -> Self {
        let sizes: &[u32] = match kind {
            Kind::Plain => &[2, 3, 3, 3, 4, 5, 5, 6, 7, 9, 16],
            Kind::Busy => &[2, 3, 3, 3, 4, 5, 5, 6, 8],
            Kind::Disks | Kind::WaitForAll => &[2, 3, 3, 4, 5],
            Kind::Weighted => &[3, 4, 5],
            Kind::TwoNode => &[2],
            Kind::TwoNodeOfThree => &[3],
            Kind::TieBreaker => &[2, 3, 4, 4, 4, 5, 5, 6],
            Kind::LastManStanding { .. } | Kind::Downscale { .. } | Kind::SetExpectedVotes => {
                &[4, 5, 5, 6]
            }
            Kind::VotesTracking => &[4, 5, 6],
        };
        let nodes = rng.pick(sizes).copied().unwrap_or(3);
        let any_size = matches!(kind, Kind::Plain | Kind::Busy);
        let nodes =
            if any_size && requested_nodes.is_none() && rng.chance(12) { 32 } else { nodes };
        Self { kind, nodes, any_size }
    }

    /// Draws the cluster's configuration.
    pub(super) fn shape(self, rng: &mut Rng, nodes: u32) -> Shape {
        let unlisted = matches!(self.kind, Kind::VotesTracking | Kind::TwoNodeOfThree);
        let large = nodes > 8;
        let tokens = if large { [800, 1000, 1000] } else { [300, 500, 1000] };
        let unchanged = if large { [3, 3, 4] } else { [3, 5, 30] };
        Shape {
            multicast: unlisted || rng.chance(250),
            knet: None,
            listed: !unlisted,
            token_ms: rng.pick(&tokens).copied().unwrap_or(500),
            unchanged: rng.pick(&unchanged).copied().unwrap_or(4),
            send_join_ms: rng.pick(&[0, 0, 40]).copied().unwrap_or(0),
            netmtu: rng.pick(&[1500, 1500, 1500, 9000, 600]).copied().unwrap_or(1500),
            fast_failover: BTreeSet::new(),
            max_pause_ms: None,
            votes: self.votes(rng, nodes),
            quorum: self.options(rng, nodes),
            work: self.work(rng, nodes),
            ..Shape::plain()
        }
    }

    fn votes(self, rng: &mut Rng, nodes: u32) -> BTreeMap<Node, u32> {
        if self.kind != Kind::Weighted {
            return BTreeMap::new();
        }
        let mut votes: BTreeMap<Node, u32> = BTreeMap::new();
        for node in 1..=nodes {
            if rng.chance(500) {
                votes.insert(Node(node), u32::try_from(rng.range(0, 3)).unwrap_or(1));
            }
        }
        // At least one node must have a vote.
        votes.remove(&Node(1));
        votes
    }

    fn options(self, rng: &mut Rng, nodes: u32) -> Vec<String> {
        let waits = "wait_for_all: 1";
        let lines: Vec<&str> = match self.kind {
            Kind::Plain | Kind::Busy | Kind::Disks | Kind::Weighted | Kind::SetExpectedVotes => {
                vec![]
            }
            Kind::WaitForAll => vec![waits],
            Kind::TwoNode => vec!["two_node: 1"],
            Kind::TwoNodeOfThree => vec!["two_node: 1", "expected_votes: 2"],
            Kind::TieBreaker => {
                let breaker =
                    ["lowest", "highest", "2 1"].map(|node| rng.chance(400).then_some(node));
                let breaker = breaker.into_iter().flatten().next().unwrap_or("lowest");
                let node = format!("auto_tie_breaker_node: {breaker}");
                let mut lines = vec!["auto_tie_breaker: 1".to_owned(), node];
                if nodes % 2 == 1 || rng.chance(300) {
                    lines.push(waits.into());
                }
                return lines;
            }
            Kind::LastManStanding { waits: is_on } => {
                let mut lines = vec!["last_man_standing: 1", "last_man_standing_window: 1500"];
                lines.extend(is_on.then_some(waits));
                lines
            }
            Kind::Downscale { waits: is_on } => {
                let mut lines = vec!["allow_downscale: 1", "expected_votes: 2"];
                lines.extend(is_on.then_some(waits));
                lines
            }
            Kind::VotesTracking => vec!["expected_votes: 2", "expected_votes_tracking: 1"],
        };
        lines.into_iter().map(str::to_owned).collect()
    }

    fn work(self, rng: &mut Rng, nodes: u32) -> Work {
        let busy = self.kind == Kind::Busy;
        let nodes = u64::from(nodes);
        let per_node = if busy { rng.range(15, 120) } else { rng.range(60, 500) };
        let small = nodes <= 5;
        let share = |rng: &mut Rng, max: u64| u32::try_from(rng.below(max)).unwrap_or(0);
        Work {
            mean_ms: per_node * nodes,
            bulk: if busy { share(rng, 250) } else { 5 },
            parts: if small && rng.chance(if busy { 400 } else { 60 }) {
                share(rng, 60)
            } else {
                0
            },
            leaves: if rng.chance(300) { share(rng, 150) } else { 0 },
        }
    }

    /// The fault generators for this profile.
    pub(super) fn menu(self, shape: &Shape) -> Vec<DrawFault> {
        let mut menu = self.own_menu();
        if !shape.listed {
            return menu;
        }
        menu.extend([
            FaultGenerator::one_way as DrawFault,
            FaultGenerator::kill,
            FaultGenerator::freeze,
            FaultGenerator::kill_daemon,
            FaultGenerator::pause,
            FaultGenerator::wall_clock_jump,
            FaultGenerator::leave,
            FaultGenerator::hostile,
            FaultGenerator::weather,
            FaultGenerator::local_weather,
        ]);
        menu
    }

    fn own_menu(self) -> Vec<DrawFault> {
        match self.kind {
            Kind::Plain => vec![
                FaultGenerator::cut,
                FaultGenerator::long_cut,
                FaultGenerator::long_freeze,
                FaultGenerator::disk,
                FaultGenerator::slow_local,
                FaultGenerator::isolate_all,
                FaultGenerator::reconfigure,
                FaultGenerator::reconfigure_unevenly,
                FaultGenerator::shut_down,
            ],
            Kind::Busy => vec![
                FaultGenerator::weather,
                FaultGenerator::weather,
                FaultGenerator::cut,
                FaultGenerator::slow_local,
            ],
            Kind::Disks => vec![
                FaultGenerator::disk,
                FaultGenerator::hanging_disk,
                FaultGenerator::start_on_failing_disk,
                FaultGenerator::crash_while_writing,
                FaultGenerator::kill_during_startup,
                FaultGenerator::kill_during_startup,
            ],
            Kind::Weighted => {
                vec![FaultGenerator::cut, FaultGenerator::long_cut, FaultGenerator::leave_and_start]
            }
            Kind::WaitForAll => {
                vec![
                    FaultGenerator::restart_partitioned,
                    FaultGenerator::long_cut,
                    FaultGenerator::restart_partitioned,
                ]
            }
            Kind::TwoNode => vec![FaultGenerator::cut, FaultGenerator::restart_partitioned],
            Kind::TwoNodeOfThree => vec![FaultGenerator::kill_daemon, FaultGenerator::leave],
            Kind::TieBreaker => vec![
                FaultGenerator::long_cut,
                FaultGenerator::restart_partitioned,
                FaultGenerator::long_cut,
            ],
            Kind::LastManStanding { .. } => {
                vec![FaultGenerator::shrink_and_start, FaultGenerator::long_cut]
            }
            Kind::Downscale { .. } => {
                vec![FaultGenerator::leave_and_start, FaultGenerator::long_cut]
            }
            Kind::VotesTracking => vec![FaultGenerator::restart_partitioned],
            Kind::SetExpectedVotes => {
                vec![FaultGenerator::expected_votes, FaultGenerator::long_cut]
            }
        }
    }
}
