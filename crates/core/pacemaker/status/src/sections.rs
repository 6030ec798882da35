//! The sections of `crm_mon`'s output, and the names by which they are selected.

bitflags::bitflags! {
    /// A set of output sections.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub struct Sections: u32 {
        /// The cluster stack, such as `corosync`.
        const STACK = 1;
        /// The DC, and whether its partition has quorum.
        const DC = 1 << 1;
        /// The current time, and the time of the last configuration change.
        const TIMES = 1 << 2;
        /// The numbers of nodes and resource instances.
        const COUNTS = 1 << 3;
        /// The main cluster options.
        const OPTIONS = 1 << 4;
        const NODES = 1 << 5;
        const RESOURCES = 1 << 6;
        /// Node attributes.
        const ATTRIBUTES = 1 << 7;
        const FAIL_COUNTS = 1 << 8;
        /// The operation history.
        const OPERATIONS = 1 << 9;
        const FENCING_FAILED = 1 << 10;
        const FENCING_PENDING = 1 << 11;
        const FENCING_SUCCEEDED = 1 << 12;
        const TICKETS = 1 << 13;
        /// Location constraints with negative scores.
        const BANS = 1 << 14;
        /// Failed resource actions.
        const FAILURES = 1 << 15;
        /// The banner that is shown while resource management is disabled.
        const MAINTENANCE = 1 << 16;

        /// The full fencing history.
        const FENCING = Self::FENCING_FAILED.bits()
            | Self::FENCING_PENDING.bits()
            | Self::FENCING_SUCCEEDED.bits();
        /// The sections of the header.
        const SUMMARY = Self::STACK.bits()
            | Self::DC.bits()
            | Self::TIMES.bits()
            | Self::COUNTS.bits()
            | Self::MAINTENANCE.bits();
    }
}

impl Sections {
    /// The names that `--include` and `--exclude` accept.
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

    /// Parses a name of `--include` or `--exclude`, ignoring case.
    pub fn from_option_name(name: &str) -> Option<Self> {
        let found = Self::NAMES.iter().find(|(known, _)| known.eq_ignore_ascii_case(name));
        found.map(|(_, sections)| *sections)
    }

    /// Removes all sections of `group` if any of them is selected, and adds them otherwise.
    /// [`Sections::toggle`] would invert each one separately.
    pub fn toggle_group(&mut self, group: Self) {
        self.set(group, !self.intersects(group));
    }
}
