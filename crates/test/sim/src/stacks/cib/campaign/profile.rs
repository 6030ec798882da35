//! The profiles of the campaign, each of which selects cluster sizes, feature sets and faults.

use pcmk_types::FeatureSet;
use sansio::Rng;
use schema::Version;

use crate::campaign::draw::{DrawFault, FaultGenerator};
use crate::stacks::cib::shape::{Shape, Work};
use crate::stacks::corosync::shape::Shape as Ring;

/// The focus of a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Profile {
    /// A mix of general faults.
    Plain,
    /// Disk faults and power losses.
    Disks,
    /// Partitions and joins.
    Joins,
    /// Changes so large that their messages are fragmented.
    Bulk,
}

impl Profile {
    pub(super) fn draw(rng: &mut Rng) -> Self {
        match rng.below(100) {
            0..40 => Self::Plain,
            40..65 => Self::Disks,
            65..97 => Self::Joins,
            _ => Self::Bulk,
        }
    }

    /// The profile that exposes a mutant, or `None` if any profile does.
    pub(super) fn for_mutant(mutant: &str) -> Option<Self> {
        match mutant.split('/').next()? {
            "BASED-16" => Some(Self::Disks),
            "LINK-1" => Some(Self::Joins),
            _ => None,
        }
    }

    pub(super) fn nodes(self, rng: &mut Rng) -> u32 {
        let sizes: &[u32] = match self {
            Self::Bulk => &[2, 3],
            Self::Disks => &[1, 2, 3, 3],
            Self::Plain | Self::Joins => &[2, 3, 3, 3, 4, 5],
        };
        rng.pick(sizes).copied().unwrap_or(3)
    }

    pub(super) fn shape(self, rng: &mut Rng, nodes: u32) -> Shape {
        let levels = [
            FeatureSet::PACEMAKER_2_1_5,
            FeatureSet::PACEMAKER_2_1_5,
            FeatureSet::new(3, 17, 4),
            FeatureSet::new(3, 19, 0),
            FeatureSet::new(3, 19, 5),
            FeatureSet::HIGHEST,
        ];
        let level = rng.pick(&levels).copied().unwrap_or(FeatureSet::PACEMAKER_2_1_5);
        let above: Vec<FeatureSet> = levels.into_iter().filter(|above| *above >= level).collect();
        let empty = rng.chance(100);
        let limit = |rng: &mut Rng| rng.pick(&above).copied().unwrap_or(FeatureSet::HIGHEST);
        // Nodes that start with empty CIBs agree on the feature set only if their limits are equal.
        let limits = match empty || rng.chance(300) {
            true => (0..nodes).map(|_| FeatureSet::HIGHEST).collect(),
            false => (0..nodes).map(|_| limit(rng)).collect(),
        };
        let newest = rng.pick(&[Version::new(3, 9), Version::new(3, 10)]).copied();
        let newest_schema = newest.unwrap_or(Version::new(3, 9));
        let old = rng.chance(300);
        let tokens = [500, 1000, 1000];
        let token_ms = rng.pick(&tokens).copied().unwrap_or(1000);
        Shape {
            ring: Ring { token_ms, ..Ring::plain() },
            level,
            limits,
            schema: if old { Version::new(3, 0) } else { newest_schema },
            newest_schema,
            empty,
            work: Work {
                mean_ms: rng.range(60, 500) * u64::from(nodes),
                bulk: if self == Self::Bulk { 150 } else { 0 },
            },
        }
    }

    /// The faults that plans of this profile draw from.
    pub(super) fn menu(self) -> &'static [DrawFault] {
        match self {
            Self::Plain => PLAIN,
            Self::Disks => DISKS,
            Self::Joins => JOINS,
            Self::Bulk => BULK,
        }
    }
}

const PLAIN: &[DrawFault] = &[
    FaultGenerator::weather,
    FaultGenerator::local_weather,
    FaultGenerator::one_way,
    FaultGenerator::kill,
    FaultGenerator::freeze,
    FaultGenerator::kill_daemon,
    FaultGenerator::pause,
    FaultGenerator::wall_clock_jump,
    FaultGenerator::leave,
    FaultGenerator::slow_local,
    FaultGenerator::cut,
    FaultGenerator::raise_level,
    FaultGenerator::burst,
    FaultGenerator::pause_readers,
];

const DISKS: &[DrawFault] = &[
    FaultGenerator::disk,
    FaultGenerator::hanging_disk,
    FaultGenerator::kill,
    FaultGenerator::power_loss_while_writing,
    FaultGenerator::power_loss_while_writing,
    FaultGenerator::all_lose_power,
    FaultGenerator::lose_disk,
    FaultGenerator::kill_manager,
    FaultGenerator::leave,
    FaultGenerator::burst,
];

const JOINS: &[DrawFault] = &[
    FaultGenerator::long_cut,
    FaultGenerator::cut,
    FaultGenerator::one_way,
    FaultGenerator::long_freeze,
    FaultGenerator::kill_primary_during_join,
    FaultGenerator::kill_primary_during_join,
    FaultGenerator::raise_admin_epoch_in_partition,
    FaultGenerator::leave,
    FaultGenerator::lose_disk,
    FaultGenerator::kill_daemon,
    FaultGenerator::kill_manager,
];

const BULK: &[DrawFault] = &[
    FaultGenerator::cut,
    FaultGenerator::kill_manager,
    FaultGenerator::burst,
    FaultGenerator::weather,
];
