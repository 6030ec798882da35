//! The cluster options, which are set in the `crm_config` section of the CIB.

use super::Daemon::{CibManager, Controller, Scheduler};
use super::ValueType::{
    Boolean, Duration, Integer, NonnegativeInteger, Percentage, Score, Select, Text, Timeout,
    Version,
};
use super::{OptionSpec, Range, Usage};

/// Defines a constant for each option, and the list of all of them.
macro_rules! cluster_options {
    ($($constant:ident: $owner:ident = $option:expr,)+) => {
        $(
            #[doc = concat!("The cluster option `", stringify!($constant), "`.")]
            pub const $constant: OptionSpec = $option.owned_by($owner);
        )+

        /// All cluster options, in the order in which they are listed and validated.
        pub const ALL: &[OptionSpec] = &[$($constant),+];
    };
}

cluster_options! {
    DC_VERSION: Controller =
        OptionSpec::new("dc-version", Version, None,
        "Pacemaker version of the DC",
        "The cluster sets this option when a DC is elected. Do not change it.")
        .used(Usage::Generated),
    CLUSTER_INFRASTRUCTURE: Controller =
        OptionSpec::new("cluster-infrastructure", Text, None,
        "Membership and messaging layer in use",
        "The cluster sets this option to corosync. Do not change it.")
        .used(Usage::Generated),
    CLUSTER_NAME: Controller =
        OptionSpec::new("cluster-name", Text, None,
        "Name of the cluster",
        "Rules can test the name as the node attribute #cluster-name. If the option is not set, \
         the cluster copies the name from corosync.conf."),
    DC_DEADTIME: Controller =
        OptionSpec::new("dc-deadtime", Duration, Some("20s"),
        "How long to wait for a DC at startup",
        "A node that finds no DC within this time starts an election. Increase it if nodes or \
         switches are slow to connect after a boot. 0 is invalid and gives the default."),
    CLUSTER_RECHECK_INTERVAL: Controller =
        OptionSpec::new("cluster-recheck-interval", Duration, Some("15min"),
        "Longest time between two runs of the scheduler",
        "The scheduler runs after every relevant change, and also when the cluster has been idle \
         for this long. That catches rules whose next change cannot be calculated, such as those \
         with a date_spec. 0 disables the periodic run; failure timeouts and other date rules \
         still take effect on time."),
    FENCE_REACTION: Controller =
        OptionSpec::new("fence-reaction", Select, Some("stop"),
        "What a node does when it is notified of its own fencing",
        "A node can outlive its fencing, for example if the device only cuts off its storage. \
         With stop, Pacemaker exits on that node and is not restarted. With panic, the node \
         resets itself as PCMK_panic_action specifies.")
        .one_of(&["stop", "panic"]),
    ELECTION_TIMEOUT: Controller =
        OptionSpec::new("election-timeout", Duration, Some("2min"),
        "How long a DC election waits for votes",
        "A candidate that has not lost the election within this time wins it, even if some nodes \
         have not voted. 0 is invalid and gives the default.")
        .used(Usage::Advanced),
    SHUTDOWN_ESCALATION: Controller =
        OptionSpec::new("shutdown-escalation", Duration, Some("20min"),
        "How long a node waits for the DC to complete its shutdown",
        "After this time the controller exits even if resources are still active, and the node \
         can be fenced. Allow enough time to stop all resources of a node. 0 is invalid and \
         gives the default.")
        .used(Usage::Advanced),
    JOIN_INTEGRATION_TIMEOUT: Controller =
        OptionSpec::new("join-integration-timeout", Duration, Some("3min"),
        "How long the DC waits for nodes to answer a join offer",
        "After this time the DC continues without the nodes that have not answered. 0 is invalid \
         and gives the default.")
        .used(Usage::Advanced)
        .formerly("crmd-integration-timeout"),
    JOIN_FINALIZATION_TIMEOUT: Controller =
        OptionSpec::new("join-finalization-timeout", Duration, Some("30min"),
        "How long the DC waits for nodes to complete a join",
        "This limits the last phase of a join, in which the CIB is synchronized and each node \
         reports its resource history. 0 is invalid and gives the default.")
        .used(Usage::Advanced)
        .formerly("crmd-finalization-timeout"),
    TRANSITION_DELAY: Controller =
        OptionSpec::new("transition-delay", Duration, Some("0s"),
        "How long to wait for further changes before the scheduler runs",
        "A delay lets one transition handle several related changes, but slows down every \
         recovery by the same time. 0 runs the scheduler at once.")
        .used(Usage::Advanced)
        .formerly("crmd-transition-delay"),
    NO_QUORUM_POLICY: Scheduler =
        OptionSpec::new("no-quorum-policy", Select, Some("stop"),
        "What a partition without quorum does with its resources",
        "stop stops them. freeze keeps them running, but recovers nothing from nodes outside the \
         partition. ignore continues as if there were quorum. demote demotes promoted instances \
         and stops resources that are not promotable. fence, or its old name suicide, fences \
         every node in the partition.")
        .one_of(&["stop", "freeze", "ignore", "demote", "fence", "suicide"]),
    SHUTDOWN_LOCK: Scheduler =
        OptionSpec::new("shutdown-lock", Boolean, Some("false"),
        "Whether resources stay locked to a node that shuts down cleanly",
        "If true, the node's resources remain stopped until it rejoins or shutdown-lock-limit \
         expires, instead of moving to other nodes. Fence devices, remote connections, clones \
         and bundles are never locked."),
    SHUTDOWN_LOCK_LIMIT: Scheduler =
        OptionSpec::new("shutdown-lock-limit", Duration, Some("0"),
        "How long a shutdown lock lasts at most",
        "The time counts from the node's shutdown request. When it expires, the resources can \
         start on other nodes. 0 means no limit."),
    ENABLE_ACL: CibManager =
        OptionSpec::new("enable-acl", Boolean, Some("false"),
        "Whether access control lists (ACLs) are enforced",
        "If true, users other than root and hacluster can read and change only the parts of the \
         CIB that their ACL roles allow. If false, every member of the haclient group has full \
         access."),
    SYMMETRIC_CLUSTER: Scheduler =
        OptionSpec::new("symmetric-cluster", Boolean, Some("true"),
        "Whether a resource may use nodes that no location constraint mentions",
        "If false, a resource runs only on nodes that a location constraint allows."),
    MAINTENANCE_MODE: Scheduler =
        OptionSpec::new("maintenance-mode", Boolean, Some("false"),
        "Whether all resources are in maintenance mode",
        "If true, the cluster does not start, stop, monitor or recover any resource. Active \
         resources keep running."),
    START_FAILURE_IS_FATAL: Scheduler =
        OptionSpec::new("start-failure-is-fatal", Boolean, Some("true"),
        "Whether one failed start bans a resource from the node",
        "If true, a failed start sets the fail count to INFINITY, and the resource stays off the \
         node until the failure is cleaned up or expires. If false, the start is retried there \
         until migration-threshold is reached."),
    ENABLE_STARTUP_PROBES: Scheduler =
        OptionSpec::new("enable-startup-probes", Boolean, Some("true"),
        "Whether resources are probed on nodes where their state is unknown",
        "If false, the cluster does not detect a resource that is already active on a joining \
         node, and can start it a second time."),
    FENCE_REMOTE_WITHOUT_QUORUM: Scheduler =
        OptionSpec::new("fence-remote-without-quorum", Boolean, Some("false"),
        "Whether a partition without quorum always fences its remote nodes when needed",
        "If false, it fences a remote node only if every node that may host the connection is in \
         the partition. Otherwise the partition with quorum may be using the remote node.")
        .used(Usage::Advanced),
    STONITH_ENABLED: Scheduler =
        OptionSpec::new("stonith-enabled", Boolean, Some("true"),
        "Whether the cluster fences failed nodes",
        "If false, an unresponsive node is assumed to run nothing, and its resources start \
         elsewhere at once. They can then be active twice and corrupt data. If true, resources \
         do not start until a fence device or watchdog fencing is configured.")
        .used(Usage::Advanced),
    STONITH_ACTION: Scheduler =
        OptionSpec::new("stonith-action", Select, Some("reboot"),
        "Action that fences a node",
        "reboot restarts the node, and off leaves it powered off. poweroff is a deprecated name \
         for off.")
        .one_of(&["reboot", "off", "poweroff"]),
    STONITH_TIMEOUT: Scheduler =
        OptionSpec::new("stonith-timeout", Duration, Some("60s"),
        "Default timeout of the fencing actions on, off and reboot",
        "The timeout applies to each device that is tried. A device can override it with \
         pcmk_on_timeout, pcmk_off_timeout or pcmk_reboot_timeout."),
    HAVE_WATCHDOG: Scheduler =
        OptionSpec::new("have-watchdog", Boolean, Some("false"),
        "Whether sbd was detected",
        "The cluster sets this option. Do not change it. To use watchdog fencing, set \
         stonith-watchdog-timeout.")
        .used(Usage::Generated),
    STONITH_WATCHDOG_TIMEOUT: Controller =
        OptionSpec::new("stonith-watchdog-timeout", Timeout, Some("0"),
        "How long to wait until a lost node is assumed to have been reset by its watchdog",
        "This enables watchdog fencing, which needs sbd. 0 disables it. A positive value must be \
         longer than SBD_WATCHDOG_TIMEOUT on every node that uses a watchdog. A negative value \
         means twice the local SBD_WATCHDOG_TIMEOUT, and is safe only if that is the same on all \
         nodes.")
        .within(Range::Signed),
    STONITH_MAX_ATTEMPTS: Controller =
        OptionSpec::new("stonith-max-attempts", Score, Some("10"),
        "How many times fencing of a node may fail before the cluster stops retrying",
        "After this many failures, the cluster retries only when something else causes a new \
         transition. The value must be positive.")
        .within(Range::Positive),
    CONCURRENT_FENCING: Scheduler =
        OptionSpec::new("concurrent-fencing", Boolean,
        Some(if crate::build_defaults::CONCURRENT_FENCING { "true" } else { "false" }),
        "Whether several nodes may be fenced at the same time",
        "If false, the fencing actions of a transition run one after another."),
    STARTUP_FENCING: Scheduler =
        OptionSpec::new("startup-fencing", Boolean, Some("true"),
        "Whether to fence nodes that have not been seen since the cluster started",
        "If false, such nodes are assumed to run nothing. This is unsafe: if one of them is only \
         unreachable, its resources can be active twice.")
        .used(Usage::Advanced),
    PRIORITY_FENCING_DELAY: Scheduler =
        OptionSpec::new("priority-fencing-delay", Duration, Some("0"),
        "Delay before the node with the highest resource priority is fenced",
        "When half or more of the nodes are lost, the delay lets the node whose resources have \
         the highest total priority win a fencing race. It is added to the device's own delay, \
         and should be about twice the longest pcmk_delay_max or pcmk_delay_base. 0 disables it."),
    NODE_PENDING_TIMEOUT: Scheduler =
        OptionSpec::new("node-pending-timeout", Duration, Some("0"),
        "How long a Corosync member may run without Pacemaker before it is fenced",
        "The time counts from when the node became a member, and ends when its controller joins \
         the process group. 0 never fences such a node."),
    CLUSTER_DELAY: Scheduler =
        OptionSpec::new("cluster-delay", Duration, Some("60s"),
        "Extra time that the DC waits for the result of an action",
        "This allows for network and processing delays. An action fails if its result has not \
         reached the DC within its own timeout plus this time."),
    LOAD_THRESHOLD: Controller =
        OptionSpec::new("load-threshold", Percentage, Some("80%"),
        "System load at which a node gets fewer actions at once",
        "The percentage is relative to the node's number of CPUs. The further the load average \
         exceeds it, the more the cluster throttles actions on that node. With 0%, the load \
         average is ignored, but a busy CIB manager still causes throttling."),
    NODE_ACTION_LIMIT: Controller =
        OptionSpec::new("node-action-limit", Integer, Some("0"),
        "Maximum number of concurrent actions on one node",
        "0 means twice the node's number of CPUs. The limit is lower while the node is under \
         load. PCMK_node_action_limit in a node's environment file overrides this option for \
         that node."),
    BATCH_LIMIT: Scheduler =
        OptionSpec::new("batch-limit", Integer, Some("0"),
        "Maximum number of concurrent actions in the whole cluster",
        "0 sets no fixed limit. The cluster applies a lower limit of its own while a node is \
         under high load."),
    MIGRATION_LIMIT: Scheduler =
        OptionSpec::new("migration-limit", Integer, Some("-1"),
        "Maximum number of concurrent live migrations on one node",
        "Migrations to and from the node both count. A value below 1 means no limit."),
    CLUSTER_IPC_LIMIT: CibManager =
        OptionSpec::new("cluster-ipc-limit", NonnegativeInteger, Some("500"),
        "Number of queued IPC messages at which a cluster daemon is disconnected",
        "Systole always allows its daemons a backlog of 1048576 messages or 256 MiB, so this \
         option does not have to be raised. It matters only on nodes that run upstream \
         Pacemaker.")
        .within(Range::Positive),
    STOP_ALL_RESOURCES: Scheduler =
        OptionSpec::new("stop-all-resources", Boolean, Some("false"),
        "Whether to stop all resources",
        "If true, the cluster stops every managed resource and starts none."),
    STOP_ORPHAN_RESOURCES: Scheduler =
        OptionSpec::new("stop-orphan-resources", Boolean, Some("true"),
        "Whether deleting an active resource from the CIB stops it",
        "If false, it keeps running unmanaged."),
    STOP_ORPHAN_ACTIONS: Scheduler =
        OptionSpec::new("stop-orphan-actions", Boolean, Some("true"),
        "Whether deleting a recurring operation from the CIB cancels it",
        "If false, it keeps running until its resource stops."),
    REMOVE_AFTER_STOP: Scheduler =
        OptionSpec::new("remove-after-stop", Boolean, Some("false"),
        "Whether to delete a resource from the executor after it stops",
        "Deprecated. Leave it false: true discards the resource's history on the node after \
         every stop.")
        .used(Usage::Deprecated),
    PE_ERROR_SERIES_MAX: Scheduler =
        OptionSpec::new("pe-error-series-max", Integer, Some("-1"),
        "How many inputs the scheduler keeps of runs that logged errors",
        "The DC saves them as /var/lib/pacemaker/pengine/pe-error-N.bz2. 0 saves none, and -1 \
         keeps all."),
    PE_WARN_SERIES_MAX: Scheduler =
        OptionSpec::new("pe-warn-series-max", Integer, Some("5000"),
        "How many inputs the scheduler keeps of runs that logged warnings",
        "The DC saves them as /var/lib/pacemaker/pengine/pe-warn-N.bz2. 0 saves none, and -1 \
         keeps all."),
    PE_INPUT_SERIES_MAX: Scheduler =
        OptionSpec::new("pe-input-series-max", Integer, Some("4000"),
        "How many inputs the scheduler keeps of runs that logged no problem",
        "The DC saves them as /var/lib/pacemaker/pengine/pe-input-N.bz2. 0 saves none, and -1 \
         keeps all."),
    NODE_HEALTH_STRATEGY: Scheduler =
        OptionSpec::new("node-health-strategy", Select, Some("none"),
        "How node health attributes affect placement",
        "A health attribute has a name that starts with #health, and the value red, yellow, \
         green or a score. none ignores these attributes. migrate-on-red moves resources off a \
         node that has a red one, and only-green also off a node that has a yellow one. \
         progressive adds node-health-base and the scores of all health attributes to the node's \
         score. custom does the same without node-health-base.")
        .one_of(&["none", "migrate-on-red", "only-green", "progressive", "custom"]),
    NODE_HEALTH_BASE: Scheduler =
        OptionSpec::new("node-health-base", Score, Some("0"),
        "Initial health score of every node",
        "It applies when node-health-strategy is progressive."),
    NODE_HEALTH_GREEN: Scheduler =
        OptionSpec::new("node-health-green", Score, Some("0"),
        "Score of a health attribute whose value is green",
        "It applies when node-health-strategy is progressive or custom."),
    NODE_HEALTH_YELLOW: Scheduler =
        OptionSpec::new("node-health-yellow", Score, Some("0"),
        "Score of a health attribute whose value is yellow",
        "It applies when node-health-strategy is progressive or custom."),
    NODE_HEALTH_RED: Scheduler =
        OptionSpec::new("node-health-red", Score, Some("-INFINITY"),
        "Score of a health attribute whose value is red",
        "It applies when node-health-strategy is progressive or custom."),
    PLACEMENT_STRATEGY: Scheduler =
        OptionSpec::new("placement-strategy", Select, Some("default"),
        "How utilization attributes affect placement",
        "default ignores them. The other strategies use only nodes that have enough free \
         capacity. Among nodes with equal scores, utilization prefers the one with the fewest \
         resources, balanced prefers the one with the most free capacity, and minimal fills as \
         few nodes as possible.")
        .one_of(&["default", "utilization", "minimal", "balanced"]),
}
