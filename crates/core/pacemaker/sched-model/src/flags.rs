//! Sets of flags in one word.

/// Declares a set of flags.
macro_rules! flag_set {
    ($(#[$about:meta])* $name:ident: $word:ty { $($(#[$doc:meta])* $flag:ident = $bit:expr,)* }) => {
        $(#[$about])*
        #[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
        pub struct $name($word);

        impl $name {
            /// No flag.
            pub const NONE: Self = Self(0);
            $($(#[$doc])* pub const $flag: Self = Self(1 << $bit);)*

            /// Whether all of these are set.
            #[inline]
            pub const fn has(self, other: Self) -> bool {
                self.0 & other.0 == other.0
            }

            /// Whether one of these is set.
            #[inline]
            pub const fn any(self, other: Self) -> bool {
                self.0 & other.0 != 0
            }

            /// Both together.
            #[inline]
            #[must_use]
            pub const fn with(self, other: Self) -> Self {
                Self(self.0 | other.0)
            }

            /// This without those.
            #[inline]
            #[must_use]
            pub const fn without(self, other: Self) -> Self {
                Self(self.0 & !other.0)
            }

            /// What both have.
            #[inline]
            #[must_use]
            pub const fn masked(self, other: Self) -> Self {
                Self(self.0 & other.0)
            }

            /// Sets these.
            #[inline]
            pub fn set(&mut self, other: Self) {
                self.0 |= other.0;
            }

            /// Clears these.
            #[inline]
            pub fn clear(&mut self, other: Self) {
                self.0 &= !other.0;
            }

            /// Whether none is set.
            #[inline]
            pub const fn is_none(self) -> bool {
                self.0 == 0
            }
        }

        impl std::ops::BitOr for $name {
            type Output = Self;
            fn bitor(self, other: Self) -> Self {
                self.with(other)
            }
        }
    };
}

flag_set! {
    /// What is known and decided about a resource.
    RscFlags: u32 {
        /// It left the configuration.
        REMOVED = 0,
        /// The cluster may act on it.
        MANAGED = 1,
        /// Nothing can be done about it any more.
        BLOCKED = 2,
        /// It is, or is in, a container's host: fillers depend on it.
        HAS_FILLER = 3,
        /// A removed resource that was inside a container.
        REMOVED_FILLER = 4,
        /// Its clone's instances may be promoted.
        PROMOTABLE = 5,
        /// Its instances are told apart.
        UNIQUE = 6,
        /// It is a fence device.
        FENCE_DEVICE = 7,
        /// Clone actions are notified.
        NOTIFY = 8,
        /// It is not placed yet.
        UNASSIGNED = 9,
        /// It is being placed.
        ASSIGNING = 10,
        /// Its node scores are being added up.
        UPDATING_NODES = 11,
        /// A restart is being scheduled.
        RESTARTING = 12,
        /// A stop is scheduled.
        STOPPING = 13,
        /// A start is scheduled.
        STARTING = 14,
        /// Its last operation failed.
        FAILED = 15,
        /// It may be migrated live.
        MIGRATABLE = 16,
        /// Its failures do not count.
        IGNORE_FAILURE = 17,
        /// It is the container of a bundle's replica.
        REPLICA_CONTAINER = 18,
        /// Resource or cluster are in maintenance.
        MAINTENANCE = 19,
        /// Starting it waits for quorum.
        NEEDS_QUORUM = 20,
        /// Starting it waits for fencing.
        NEEDS_FENCING = 21,
        /// Starting it waits for unfencing.
        NEEDS_UNFENCING = 22,
        /// It is to be stopped since it failed.
        STOP_IF_FAILED = 23,
        /// A start is under way.
        START_PENDING = 24,
        /// A reload is scheduled.
        RELOAD = 25,
        /// A connection that may run on a remote node.
        REMOTE_NESTING_ALLOWED = 26,
        /// Its failures move what it is colocated with.
        CRITICAL = 27,
        /// Active where it is not expected; only that is stopped.
        STOP_UNEXPECTED = 28,
    }
}

flag_set! {
    /// What is decided about an action.
    ActionFlags: u32 {
        /// Nothing is run for it.
        PSEUDO = 0,
        /// It can be run.
        RUNNABLE = 1,
        /// It need not be run.
        OPTIONAL = 2,
        /// It stands in the graph whether it is needed or not.
        ALWAYS_IN_GRAPH = 3,
        /// Its own parameters are known.
        ATTRS_EVALUATED = 4,
        /// It can be replaced by a migration.
        MIGRATABLE = 5,
        /// It stands in the graph.
        ADDED_TO_GRAPH = 6,
        /// It ends a migration that was left dangling.
        MIGRATION_ABORT = 7,
        /// So many of its inputs are needed.
        MIN_RUNNABLE = 8,
        /// A recurring action that is to be set up anew.
        RESCHEDULE = 9,
        /// A walk is passing through it.
        DETECT_LOOP = 10,
        /// Its inputs have been brought together.
        INPUTS_DEDUPLICATED = 11,
        /// The DC runs it itself.
        ON_DC = 12,
    }
}

flag_set! {
    /// How two actions are related.
    Relation: u32 {
        /// In this order if both happen.
        ORDERED = 0,
        /// Holds only where the first cannot be migrated.
        IF_FIRST_UNMIGRATABLE = 1,
        /// The second being needed makes the first needed.
        THEN_IMPLIES_FIRST = 4,
        /// The first being needed makes the second needed.
        FIRST_IMPLIES_THEN = 5,
        /// As the former, of a promoted instance.
        PROMOTED_THEN_IMPLIES_FIRST = 6,
        /// The first is blocked where the second cannot be migrated.
        UNMIGRATABLE_THEN_BLOCKS = 7,
        /// The second is blocked where the first cannot run.
        UNRUNNABLE_FIRST_BLOCKS = 8,
        /// The second is real where the first cannot run.
        FIRST_ELSE_THEN = 9,
        /// The first being needed makes the second needed on its node.
        FIRST_IMPLIES_SAME_NODE_THEN = 10,
        /// A probe of a connection inside a container.
        NESTED_REMOTE_PROBE = 11,
        /// A restart of the first stops the second in between.
        INTERMEDIATE_STOP = 12,
        /// Not at the same time.
        SERIALIZE = 14,
        /// On the same node only.
        IF_ON_SAME_NODE = 15,
        /// The first is shown if the second is needed.
        THEN_IMPLIES_FIRST_GRAPHED = 16,
        /// The second is shown if the first is needed.
        FIRST_IMPLIES_THEN_GRAPHED = 17,
        /// Mandatory in one direction.
        ASYMMETRIC = 20,
        /// On the same node, or its migration's target.
        IF_ON_SAME_NODE_OR_TARGET = 21,
        /// One of those of which so many are needed.
        MIN_RUNNABLE = 22,
        /// On the same node, if the first is needed.
        IF_REQUIRED_ON_SAME_NODE = 23,
        /// Allowed though the node is the resource's guest.
        GUEST_ALLOWED = 24,
        /// The second being needed cancels the first.
        THEN_CANCELS_FIRST = 25,
    }
}
