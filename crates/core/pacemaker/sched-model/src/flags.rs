//! The flags of resources, actions and orderings.

/// Declares a set of flags, whose methods are named as those of the `bitflags` crate.
macro_rules! flag_set {
    ($(#[$about:meta])* $name:ident: $word:ty { $($(#[$doc:meta])* $flag:ident = $bit:expr,)* }) => {
        $(#[$about])*
        #[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
        pub struct $name($word);

        impl $name {
            pub const NONE: Self = Self(0);
            $($(#[$doc])* pub const $flag: Self = Self(1 << $bit);)*

            /// Whether all flags in `other` are set.
            #[inline]
            #[deprecated = "later:has=contains"]
            pub const fn has(self, other: Self) -> bool {
                self.0 & other.0 == other.0
            }

            /// Whether any flag in `other` is set.
            #[inline]
            #[deprecated = "later:any=intersects"]
            pub const fn any(self, other: Self) -> bool {
                self.0 & other.0 != 0
            }

            #[inline]
            #[must_use]
            #[deprecated = "later:with=union"]
            pub const fn with(self, other: Self) -> Self {
                Self(self.0 | other.0)
            }

            #[inline]
            #[must_use]
            #[deprecated = "later:without=difference"]
            pub const fn without(self, other: Self) -> Self {
                Self(self.0 & !other.0)
            }

            #[inline]
            #[must_use]
            #[deprecated = "later:masked=intersection"]
            pub const fn masked(self, other: Self) -> Self {
                Self(self.0 & other.0)
            }

            #[inline]
            #[deprecated = "later:set=insert"]
            pub fn set(&mut self, other: Self) {
                self.0 |= other.0;
            }

            #[inline]
            #[deprecated = "later:clear=remove"]
            pub fn clear(&mut self, other: Self) {
                self.0 &= !other.0;
            }

            #[inline]
            #[deprecated = "later:is_none=is_empty"]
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
    /// The properties and scheduling state of a resource.
    RscFlags: u32 {
        /// An orphan: the resource has history but is not configured, or is beyond `clone-max`.
        REMOVED = 0,
        /// The cluster may start and stop the resource.
        MANAGED = 1,
        /// No action may be scheduled, for example after a failure with `on-fail=block`.
        BLOCKED = 2,
        /// The resource is a container in which other resources run.
        HAS_FILLER = 3,
        /// An orphan that ran inside a container.
        REMOVED_FILLER = 4,
        /// The resource is a promotable clone or part of one.
        PROMOTABLE = 5,
        /// The resource is not part of an anonymous clone.
        UNIQUE = 6,
        /// The agent's class is `stonith`.
        FENCE_DEVICE = 7,
        /// The clone has `notify=true`.
        NOTIFY = 8,
        /// The resource has not been assigned to a node yet.
        UNASSIGNED = 9,
        /// The assignment is in progress. This detects colocation loops.
        ASSIGNING = 10,
        /// Colocation scores are being added to the node scores. This detects loops.
        UPDATING_NODES = 11,
        /// A restart is being scheduled.
        RESTARTING = 12,
        /// A stop is scheduled.
        STOPPING = 13,
        /// A start is scheduled.
        STARTING = 14,
        /// The resource has failed and has not been recovered.
        FAILED = 15,
        /// The resource may be migrated live.
        MIGRATABLE = 16,
        /// A failure was ignored because of `on-fail`.
        IGNORE_FAILURE = 17,
        /// The resource is the container of a bundle's replica.
        REPLICA_CONTAINER = 18,
        /// The resource, its node or the cluster is in maintenance mode.
        MAINTENANCE = 19,
        /// `requires=quorum`.
        NEEDS_QUORUM = 20,
        /// `requires=fencing` or `requires=unfencing`.
        NEEDS_FENCING = 21,
        /// `requires=unfencing`.
        NEEDS_UNFENCING = 22,
        /// Recovery from the failure requires a stop.
        STOP_IF_FAILED = 23,
        /// The history has a pending start.
        START_PENDING = 24,
        /// A reload is scheduled.
        RELOAD = 25,
        /// The resource is a remote connection that may itself run on a remote node.
        REMOTE_NESTING_ALLOWED = 26,
        /// `critical=true`: the default `influence` of colocations in which it is the dependent.
        CRITICAL = 27,
        /// With `multiple-active=stop_unexpected`, only the unexpected instances are stopped.
        STOP_UNEXPECTED = 28,
    }
}

flag_set! {
    /// The properties and scheduling state of an action.
    ActionFlags: u32 {
        /// The action exists only for ordering, and no node executes it.
        PSEUDO = 0,
        /// Nothing prevents the action from being executed.
        RUNNABLE = 1,
        /// The action is not required, so it is not executed.
        OPTIONAL = 2,
        /// The action is added to the graph even if it is optional.
        ALWAYS_IN_GRAPH = 3,
        /// The operation's instance attributes have been evaluated.
        ATTRS_EVALUATED = 4,
        /// The action can be part of a live migration.
        MIGRATABLE = 5,
        /// The action has been added to the graph.
        ADDED_TO_GRAPH = 6,
        /// The action is the stop that cleans up a dangling migration.
        MIGRATION_ABORT = 7,
        /// The action is runnable once `required_runnable_before` of its inputs are.
        MIN_RUNNABLE = 8,
        /// A recurring action that must be restarted although it is active.
        RESCHEDULE = 9,
        /// The search for ordering loops is visiting the action.
        DETECT_LOOP = 10,
        /// Duplicate inputs have been merged.
        INPUTS_DEDUPLICATED = 11,
        /// The DC executes the action, so its node need not be online.
        ON_DC = 12,
    }
}

flag_set! {
    /// The flags of an ordering between two actions, "first" and "then".
    #[deprecated = "later:Relation=OrderingFlags"]
    Relation: u32 {
        /// If both actions are executed, "first" completes before "then" starts.
        ORDERED = 0,
        /// The ordering applies only if "first" is not part of a migration.
        IF_FIRST_UNMIGRATABLE = 1,
        /// If "then" is required, so is "first".
        THEN_IMPLIES_FIRST = 4,
        /// If "first" is required, so is "then".
        FIRST_IMPLIES_THEN = 5,
        /// As `THEN_IMPLIES_FIRST`, but only if the resource of "then" is promoted.
        PROMOTED_THEN_IMPLIES_FIRST = 6,
        /// If "then" cannot be part of a migration, "first" is unrunnable.
        UNMIGRATABLE_THEN_BLOCKS = 7,
        /// If "first" is unrunnable, so is "then".
        UNRUNNABLE_FIRST_BLOCKS = 8,
        /// If "first" is unrunnable, "then" is a real action instead of a pseudo-action.
        FIRST_ELSE_THEN = 9,
        /// If "first" is required, so is the "then" of the instance on the same node.
        FIRST_IMPLIES_SAME_NODE_THEN = 10,
        /// Orders the probe of a resource in a container. It acts as `UNRUNNABLE_FIRST_BLOCKS`, but
        /// is disabled if "first" is unrunnable while its resource is still active.
        NESTED_REMOTE_PROBE = 11,
        /// "First" is the stop of a restart. It becomes required if "then" is required, or if
        /// "then" is an unrunnable action of the same managed resource.
        INTERMEDIATE_STOP = 12,
        /// The actions must not run at the same time, but neither requires the other.
        SERIALIZE = 14,
        /// The ordering applies only if both actions are on the same node.
        IF_ON_SAME_NODE = 15,
        /// If "then" is required, "first" is added to the graph.
        THEN_IMPLIES_FIRST_GRAPHED = 16,
        /// If "first" is required, "then" is added to the graph.
        FIRST_IMPLIES_THEN_GRAPHED = 17,
        /// The ordering comes from a constraint with `symmetrical=false`.
        ASYMMETRIC = 20,
        /// The ordering applies only on the same node, or on the target of a migration.
        IF_ON_SAME_NODE_OR_TARGET = 21,
        /// "First" is one of several actions of which a minimum number must be runnable.
        MIN_RUNNABLE = 22,
        /// The ordering applies only if "first" is required and on the same node as "then".
        IF_REQUIRED_ON_SAME_NODE = 23,
        /// The ordering applies even if "first" runs on a guest node in the resource of "then".
        GUEST_ALLOWED = 24,
        /// If "then" is required, "first" becomes optional.
        THEN_CANCELS_FIRST = 25,
    }
}
