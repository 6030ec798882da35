//! The meta-attributes of primitive resources.

use super::OptionSpec;
use super::ValueType::{Boolean, Duration, Port, Score, Select, Text, Timeout};

/// All meta-attributes, in the order in which they are listed.
#[rustfmt::skip]
pub const ALL: &[OptionSpec] = &[
    OptionSpec::new("priority", Score, Some("0"),
        "Importance of the resource",
        "If not all resources can run, those with a lower priority are stopped first. The value \
         also counts for priority-fencing-delay."),
    OptionSpec::new("critical", Boolean, Some("true"),
        "Default of influence in the resource's colocations",
        "It applies where this resource is the dependent one, also within a group. If false, the \
         resource stops when it reaches its migration-threshold, instead of making the active \
         resource that it depends on move with it."),
    OptionSpec::new("target-role", Select, Some("Started"),
        "Highest role that the cluster lets the resource reach",
        "Stopped keeps the resource stopped. Unpromoted lets it run, but not be promoted. \
         Started and Promoted let it run, and be promoted if it is promotable.")
        .one_of(&["Stopped", "Started", "Unpromoted", "Promoted"]),
    OptionSpec::new("is-managed", Boolean, Some("true"),
        "Whether the cluster may start, stop, promote and demote the resource",
        "If false, recurring monitors keep running, but failures are not recovered."),
    OptionSpec::new("maintenance", Boolean, Some("false"),
        "Whether the resource is in maintenance mode",
        "If true, the resource is unmanaged, and its recurring monitors are paused, except those \
         for the Stopped role."),
    OptionSpec::new("resource-stickiness", Score, None,
        "Score that keeps the resource on its current node",
        "The resource moves only if another node's score exceeds the current node's by more than \
         this value. The default is 1 for clone instances and 0 for other resources."),
    OptionSpec::new("requires", Select, None,
        "Conditions for starting the resource",
        "nothing sets no condition. quorum needs a quorate partition. fencing also needs failed \
         nodes to be fenced, and unfencing also needs the resource's node to be unfenced. The \
         default is quorum for fence devices and remote connections. For other resources it is \
         unfencing if a device provides that, fencing if stonith-enabled is true, and otherwise \
         quorum.")
        .one_of(&["nothing", "quorum", "fencing", "unfencing"]),
    OptionSpec::new("migration-threshold", Score, Some("INFINITY"),
        "Number of failures on a node after which the resource is banned from it",
        "The ban lasts until the failures are cleaned up or expire. 0 disables the limit. If \
         start-failure-is-fatal is true, one failed start reaches any threshold."),
    OptionSpec::new("failure-timeout", Duration, Some("0"),
        "How long after the last failure the resource's failures expire",
        "Expired failures do not count toward migration-threshold, so the resource can move back \
         to the node. 0 means that failures never expire."),
    OptionSpec::new("multiple-active", Select, Some("stop_start"),
        "What to do if the resource is active on more than one node",
        "block leaves it as it is and stops managing it. stop_only stops it on all nodes. \
         stop_start stops it on all nodes and starts it on one. stop_unexpected stops it on all \
         nodes except the one where it should run.")
        .one_of(&["block", "stop_only", "stop_start", "stop_unexpected"]),
    OptionSpec::new("allow-migrate", Boolean, None,
        "Whether the resource moves by live migration",
        "If true, the cluster uses the agent's migrate_to and migrate_from actions instead of \
         stop and start where it can. The default is true for ocf:pacemaker:remote and false for \
         other resources."),
    OptionSpec::new("allow-unhealthy-nodes", Boolean, Some("false"),
        "Whether the resource may run on nodes with a negative health score",
        "Set this for health agents, so that they keep running and can report that the node has \
         recovered."),
    OptionSpec::new("container-attribute-target", Text, None,
        "Which node's attributes a resource in a bundle uses",
        "With host, it uses the attributes of the node that runs the container. With any other \
         value, it uses those of the bundle node."),
    OptionSpec::new("remote-node", Text, None,
        "Name of the guest node that the resource provides",
        "The name must differ from all node names and resource IDs, and pacemaker-remoted must \
         run in the guest."),
    OptionSpec::new("remote-addr", Text, None,
        "Host name or IP address of the guest node",
        "The default is the value of remote-node."),
    OptionSpec::new("remote-port", Port, Some("3121"),
        "TCP port of pacemaker-remoted on the guest node",
        ""),
    OptionSpec::new("remote-connect-timeout", Timeout, Some("60s"),
        "Timeout for connecting to the guest node",
        ""),
    OptionSpec::new("remote-allow-migrate", Boolean, Some("true"),
        "Whether the connection to the guest node may be live-migrated",
        "If true, the guest's resources keep running while the connection moves to another \
         cluster node."),
];
