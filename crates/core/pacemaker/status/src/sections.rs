//! The sections of what `crm_mon` shows, and how they are chosen by name.

use std::ops::{BitOr, BitOrAssign, Sub, SubAssign};

/// Some sections.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sections(u32);

impl Sections {
    /// None.
    pub const NONE: Self = Self(0);
    /// What the cluster runs on.
    pub const STACK: Self = Self(1);
    /// Who coordinates, and whether there is quorum.
    pub const DC: Self = Self(1 << 1);
    /// When all this was, and when the configuration was changed last.
    pub const TIMES: Self = Self(1 << 2);
    /// How many nodes and resources there are.
    pub const COUNTS: Self = Self(1 << 3);
    /// Some options of the cluster.
    pub const OPTIONS: Self = Self(1 << 4);
    /// Nodes.
    pub const NODES: Self = Self(1 << 5);
    /// Resources.
    pub const RESOURCES: Self = Self(1 << 6);
    /// Attributes of nodes.
    pub const ATTRIBUTES: Self = Self(1 << 7);
    /// How often resources failed.
    pub const FAIL_COUNTS: Self = Self(1 << 8);
    /// The history of operations.
    pub const OPERATIONS: Self = Self(1 << 9);
    /// Fencing that failed.
    pub const FENCING_FAILED: Self = Self(1 << 10);
    /// Fencing under way.
    pub const FENCING_PENDING: Self = Self(1 << 11);
    /// Fencing that succeeded.
    pub const FENCING_SUCCEEDED: Self = Self(1 << 12);
    /// Tickets.
    pub const TICKETS: Self = Self(1 << 13);
    /// Where resources must not run.
    pub const BANS: Self = Self(1 << 14);
    /// Operations that failed.
    pub const FAILURES: Self = Self(1 << 15);
    /// That nothing is managed.
    pub const MAINTENANCE: Self = Self(1 << 16);
    /// The history of fencing.
    pub const FENCING: Self = Self(7 << 10);
    /// What stands above all else.
    pub const SUMMARY: Self = Self(0xf | 1 << 16);
    /// Everything.
    pub const ALL: Self = Self((1 << 17) - 1);

    /// Sections by the names that people have for them.
    const NAMES: [(&'static str, Self); 19] = [
        ("attributes", Self::ATTRIBUTES),
        ("bans", Self::BANS),
        ("counts", Self::COUNTS),
        ("dc", Self::DC),
        ("failcounts", Self::FAIL_COUNTS),
        ("failures", Self::FAILURES),
        ("fencing", Self::FENCING),
        ("fencing-failed", Self::FENCING_FAILED),
        ("fencing-pending", Self::FENCING_PENDING),
        ("fencing-succeeded", Self::FENCING_SUCCEEDED),
        ("maint-mode", Self::MAINTENANCE),
        ("nodes", Self::NODES),
        ("operations", Self::OPERATIONS),
        ("options", Self::OPTIONS),
        ("resources", Self::RESOURCES),
        ("stack", Self::STACK),
        ("summary", Self::SUMMARY),
        ("tickets", Self::TICKETS),
        ("times", Self::TIMES),
    ];

    /// The section of a name.
    pub fn named(name: &str) -> Option<Self> {
        let known = Self::NAMES.iter().find(|(known, _)| known.eq_ignore_ascii_case(name));
        known.map(|(_, sections)| *sections)
    }

    /// Whether one of these is among them.
    pub fn any(self, of: Self) -> bool {
        self.0 & of.0 != 0
    }

    /// Whether all of these are among them.
    pub fn all(self, of: Self) -> bool {
        self.0 & of.0 == of.0
    }

    /// These, or the others where they were not among them.
    pub fn toggle(&mut self, of: Self) {
        if self.any(of) {
            *self -= of;
        } else {
            *self |= of;
        }
    }
}

impl BitOr for Sections {
    type Output = Self;
    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl BitOrAssign for Sections {
    fn bitor_assign(&mut self, other: Self) {
        self.0 |= other.0;
    }
}

impl Sub for Sections {
    type Output = Self;
    fn sub(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }
}

impl SubAssign for Sections {
    fn sub_assign(&mut self, other: Self) {
        self.0 &= !other.0;
    }
}
