//! The mutants that restore a fault which these campaigns have found. The unit tests of each core
//! detect these, and those of the other fixes.

use super::Generated::{self, Failures, Migrations, Random, Sweep};

/// Each mutant with a campaign and a seed that detects it. A hunt starts at that seed and
/// continues with the following ones.
pub(super) const MUTANTS: &[(&str, Generated, u64)] = &[
    ("ATTR-22/remove", Random, 2958),
    ("CLAIM-10/remove", Sweep, 21),
    ("CTRL-63/remove", Random, 706),
    ("CTRL-69/remove", Random, 36777),
    ("LRM-6/remove", Random, 353),
    ("LRM-15/remove", Random, 11589),
    ("LRM-19/remove", Failures, 573),
    ("PLAN-15/remove", Migrations, 14),
    ("SCHED-15/remove", Sweep, 132),
    ("SCHED-17/remove", Random, 585),
    ("SCHED-18/remove", Random, 444),
    ("SCHED-20/remove", Random, 931),
    ("SCHED-25/remove", Random, 1160),
    ("SCHED-27/remove", Random, 31448),
    ("SCHED-35/remove", Random, 33172),
    ("SCHED-39/remove", Random, 42005),
    ("SCHED-40/remove", Random, 36656),
    ("SCHED-41/remove", Random, 40937),
    ("SCHED-43/remove", Random, 41871),
    ("SCHED-52/remove", Random, 55385),
    ("TRANS-11/remove", Random, 964),
];
