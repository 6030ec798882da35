//! The flags of resources, actions and orderings.

bitflags::bitflags! {
    /// The properties and scheduling state of a resource.
    #[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
    pub struct RscFlags: u32 {
        /// An orphan: the resource has history but is not configured, or is beyond `clone-max`.
        const REMOVED = 1 << 0;
        /// The cluster may start and stop the resource.
        const MANAGED = 1 << 1;
        /// No action may be scheduled, for example after a failure with `on-fail=block`.
        const BLOCKED = 1 << 2;
        /// The resource is a container in which other resources run.
        const HAS_FILLER = 1 << 3;
        /// An orphan that ran inside a container.
        const REMOVED_FILLER = 1 << 4;
        /// The resource is a promotable clone or part of one.
        const PROMOTABLE = 1 << 5;
        /// The resource is not part of an anonymous clone.
        const UNIQUE = 1 << 6;
        /// The agent's class is `stonith`.
        const FENCE_DEVICE = 1 << 7;
        /// The clone has `notify=true`.
        const NOTIFY = 1 << 8;
        /// The resource has not been assigned to a node yet.
        const UNASSIGNED = 1 << 9;
        /// The assignment is in progress. This detects colocation loops.
        const ASSIGNING = 1 << 10;
        /// Colocation scores are being added to the node scores. This detects loops.
        const UPDATING_NODES = 1 << 11;
        /// A restart is being scheduled.
        const RESTARTING = 1 << 12;
        /// A stop is scheduled.
        const STOPPING = 1 << 13;
        /// A start is scheduled.
        const STARTING = 1 << 14;
        /// The resource has failed and has not been recovered.
        const FAILED = 1 << 15;
        /// The resource may be migrated live.
        const MIGRATABLE = 1 << 16;
        /// A failure was ignored because of `on-fail`.
        const IGNORE_FAILURE = 1 << 17;
        /// The resource is the container of a bundle's replica.
        const REPLICA_CONTAINER = 1 << 18;
        /// The resource, its node or the cluster is in maintenance mode.
        const MAINTENANCE = 1 << 19;
        /// `requires=quorum`.
        const NEEDS_QUORUM = 1 << 20;
        /// `requires=fencing` or `requires=unfencing`.
        const NEEDS_FENCING = 1 << 21;
        /// `requires=unfencing`.
        const NEEDS_UNFENCING = 1 << 22;
        /// Recovery from the failure requires a stop.
        const STOP_IF_FAILED = 1 << 23;
        /// The history has a pending start.
        const START_PENDING = 1 << 24;
        /// A reload is scheduled.
        const RELOAD = 1 << 25;
        /// The resource is a remote connection that may itself run on a remote node.
        const REMOTE_NESTING_ALLOWED = 1 << 26;
        /// `critical=true`: the default `influence` of colocations in which it is the dependent.
        const CRITICAL = 1 << 27;
        /// With `multiple-active=stop_unexpected`, only the unexpected instances are stopped.
        const STOP_UNEXPECTED = 1 << 28;
        /// The history has a demotion that failed while the instance was active.
        const DEMOTION_FAILED = 1 << 29;
        /// The resource must restart, because its parameters have changed.
        const REDEFINED = 1 << 30;
    }
}

bitflags::bitflags! {
    /// The properties and scheduling state of an action.
    #[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
    pub struct ActionFlags: u32 {
        /// The action exists only for ordering, and no node executes it.
        const PSEUDO = 1 << 0;
        /// Nothing prevents the action from being executed.
        const RUNNABLE = 1 << 1;
        /// The action is not required, so it is not executed.
        const OPTIONAL = 1 << 2;
        /// The action is added to the graph even if it is optional.
        const ALWAYS_IN_GRAPH = 1 << 3;
        /// The operation's instance attributes have been evaluated.
        const ATTRS_EVALUATED = 1 << 4;
        /// The action can be part of a live migration.
        const MIGRATABLE = 1 << 5;
        /// The action has been added to the graph.
        const ADDED_TO_GRAPH = 1 << 6;
        /// The action is the stop that cleans up a dangling migration.
        const MIGRATION_ABORT = 1 << 7;
        /// The action is runnable once `required_runnable_before` of its inputs are.
        const MIN_RUNNABLE = 1 << 8;
        /// A recurring action that must be restarted although it is active.
        const RESCHEDULE = 1 << 9;
        /// The search for ordering loops is visiting the action.
        const DETECT_LOOP = 1 << 10;
        /// Duplicate inputs have been merged.
        const INPUTS_DEDUPLICATED = 1 << 11;
        /// The DC executes the action, so its node need not be online.
        const ON_DC = 1 << 12;
    }
}

bitflags::bitflags! {
    /// The flags of an ordering between two actions, "first" and "then".
    #[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
    pub struct OrderingFlags: u32 {
        /// If both actions are executed, "first" completes before "then" starts.
        const ORDERED = 1 << 0;
        /// The ordering applies only if "first" is not part of a migration.
        const IF_FIRST_UNMIGRATABLE = 1 << 1;
        /// If "then" is required, so is "first".
        const THEN_IMPLIES_FIRST = 1 << 4;
        /// If "first" is required, so is "then".
        const FIRST_IMPLIES_THEN = 1 << 5;
        /// As `THEN_IMPLIES_FIRST`, but only if the resource of "then" is promoted.
        const PROMOTED_THEN_IMPLIES_FIRST = 1 << 6;
        /// If "then" cannot be part of a migration, "first" is unrunnable.
        const UNMIGRATABLE_THEN_BLOCKS = 1 << 7;
        /// If "first" is unrunnable, so is "then".
        const UNRUNNABLE_FIRST_BLOCKS = 1 << 8;
        /// If "first" is unrunnable, "then" is a real action instead of a pseudo-action.
        const FIRST_ELSE_THEN = 1 << 9;
        /// If "first" is required, so is the "then" of the instance on the same node.
        const FIRST_IMPLIES_SAME_NODE_THEN = 1 << 10;
        /// Orders the probe of a resource in a container. It acts as `UNRUNNABLE_FIRST_BLOCKS`, but
        /// is disabled if "first" is unrunnable while its resource is still active.
        const NESTED_REMOTE_PROBE = 1 << 11;
        /// "First" is the stop of a restart. It becomes required if "then" is required, or if
        /// "then" is an unrunnable action of the same managed resource.
        const INTERMEDIATE_STOP = 1 << 12;
        /// The actions must not run at the same time, but neither requires the other.
        const SERIALIZE = 1 << 14;
        /// The ordering applies only if both actions are on the same node.
        const IF_ON_SAME_NODE = 1 << 15;
        /// If "then" is required, "first" is added to the graph.
        const THEN_IMPLIES_FIRST_GRAPHED = 1 << 16;
        /// If "first" is required, "then" is added to the graph.
        const FIRST_IMPLIES_THEN_GRAPHED = 1 << 17;
        /// The ordering comes from a constraint with `symmetrical=false`.
        const ASYMMETRIC = 1 << 20;
        /// The ordering applies only on the same node, or on the target of a migration.
        const IF_ON_SAME_NODE_OR_TARGET = 1 << 21;
        /// "First" is one of several actions of which a minimum number must be runnable.
        const MIN_RUNNABLE = 1 << 22;
        /// The ordering applies only if "first" is required and on the same node as "then".
        const IF_REQUIRED_ON_SAME_NODE = 1 << 23;
        /// The ordering applies even if "first" runs on a guest node in the resource of "then".
        const GUEST_ALLOWED = 1 << 24;
        /// If "then" is required, "first" becomes optional.
        const THEN_CANCELS_FIRST = 1 << 25;
    }
}
