//! The mutants that restore a fault which these campaigns have found. The unit tests of each core
//! detect these, and those of the other fixes.

use super::Generated::{self, Random, Sweep};

/// Each mutant with a campaign and a seed that detects it. A hunt starts at that seed and
/// continues with the following ones.
pub(super) const MUTANTS: &[(&str, Generated, u64)] = &[
    ("ATTR-22/remove", Random, 2958),
    ("CTRL-63/remove", Random, 706),
    ("CTRL-64/remove", Random, 680),
    ("CTRL-65/remove", Random, 31240),
    ("FENCE-28/remove", Random, 1753),
    ("LRM-6/remove", Random, 353),
    ("LRM-13/remove", Random, 1492),
    ("LRM-14/remove", Sweep, 1),
    ("LRM-15/remove", Random, 11589),
    ("LRM-16/remove", Random, 21298),
    ("SCHED-15/remove", Sweep, 132),
    ("SCHED-17/remove", Random, 585),
    ("SCHED-18/remove", Random, 444),
    ("SCHED-20/remove", Random, 931),
    ("SCHED-25/remove", Random, 1160),
    ("SCHED-27/remove", Random, 31448),
    ("SCHED-28/remove", Random, 30448),
    ("SCHED-29/remove", Random, 30771),
    ("SCHED-31/remove", Random, 31251),
    ("SCHED-33/remove", Random, 32218),
    ("SCHED-34/remove", Random, 34184),
    ("SCHED-35/remove", Random, 33172),
    ("SCHED-37/remove", Random, 34684),
    ("TRANS-11/remove", Random, 964),
];
