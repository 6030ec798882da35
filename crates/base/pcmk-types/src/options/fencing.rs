//! Parameters of all fence devices, and meta-attributes of primitives.

use super::{Known, Use};

#[rustfmt::skip]
pub(super) const FENCING: &[Known] = &[
    Known::new("pcmk_host_argument", "string", Some("port"),
        "Agent parameter that receives the target",
        "By default the fencer passes the target as port, or as plug if the agent declares only \
         that parameter. Set another name if the agent needs one, or none to pass the target \
         only as nodename.")
        .used(Use::Advanced),
    Known::new("pcmk_host_map", "string", None,
        "Ports or names by which the device knows the nodes",
        "Write NODE:PORT entries, separated by semicolons. For example, node1:1;node2:2,3 fences \
         node1 through port 1, and node2 through ports 2 and 3."),
    Known::new("pcmk_host_list", "string", None,
        "Nodes that the device can fence",
        "Separate the names with spaces, commas or semicolons. The list applies when \
         pcmk_host_check is static-list, together with the nodes in pcmk_host_map."),
    Known::new("pcmk_host_check", "select", None,
        "How to determine which nodes the device can fence",
        "static-list uses pcmk_host_list and pcmk_host_map. dynamic-list runs the agent's list \
         action, and status runs its status action for the target. none assumes that the device \
         can fence every node. The default is static-list if a list or map is set, and otherwise \
         the first of dynamic-list, status and none that the agent supports.")
        .one_of(&["dynamic-list", "static-list", "status", "none"]),
    Known::new("pcmk_delay_max", "duration", Some("0s"),
        "Maximum random delay before off and reboot actions",
        "The fencer waits for a random time between pcmk_delay_base and this value, so that two \
         nodes are unlikely to fence each other at the same moment. 0 adds no random delay."),
    Known::new("pcmk_delay_base", "string", Some("0s"),
        "Fixed delay before off and reboot actions",
        "Give one duration for all targets, or one for each target, as in node1:0s;node2:10s. \
         The node with the longer delay survives a fencing race. If pcmk_delay_max is set, it \
         limits this value."),
    Known::new("pcmk_action_limit", "integer", Some("1"),
        "Maximum number of concurrent actions on the device",
        "The limit applies to each node that uses the device. -1 means no limit. The cluster \
         fences several nodes at once only if concurrent-fencing is true."),
    Known::new("pcmk_reboot_action", "string", Some("reboot"),
        "Agent action that implements 'reboot'",
        "Set this if the agent has another name for 'reboot', or should do something else in its \
         place.")
        .used(Use::Advanced),
    Known::new("pcmk_reboot_timeout", "timeout", Some("60s"),
        "Timeout of the 'reboot' action on this device",
        "If this is not set, or is less than 1s, the timeout of the request applies. For fencing \
         by the cluster, that is stonith-timeout.")
        .used(Use::Advanced),
    Known::new("pcmk_reboot_retries", "integer", Some("2"),
        "Maximum number of attempts at the 'reboot' action",
        "The number includes the first attempt. A failed action is retried after 1s, unless it \
         has used 70% or more of its timeout.")
        .used(Use::Advanced),
    Known::new("pcmk_off_action", "string", Some("off"),
        "Agent action that implements 'off'",
        "Set this if the agent has another name for 'off', or should do something else in its \
         place.")
        .used(Use::Advanced),
    Known::new("pcmk_off_timeout", "timeout", Some("60s"),
        "Timeout of the 'off' action on this device",
        "If this is not set, or is less than 1s, the timeout of the request applies. For fencing \
         by the cluster, that is stonith-timeout.")
        .used(Use::Advanced),
    Known::new("pcmk_off_retries", "integer", Some("2"),
        "Maximum number of attempts at the 'off' action",
        "The number includes the first attempt. A failed action is retried after 1s, unless it \
         has used 70% or more of its timeout.")
        .used(Use::Advanced),
    Known::new("pcmk_on_action", "string", Some("on"),
        "Agent action that implements 'on'",
        "Set this if the agent has another name for 'on', or should do something else in its \
         place.")
        .used(Use::Advanced),
    Known::new("pcmk_on_timeout", "timeout", Some("60s"),
        "Timeout of the 'on' action on this device",
        "If this is not set, or is less than 1s, the timeout of the request applies. For fencing \
         by the cluster, that is stonith-timeout.")
        .used(Use::Advanced),
    Known::new("pcmk_on_retries", "integer", Some("2"),
        "Maximum number of attempts at the 'on' action",
        "The number includes the first attempt. A failed action is retried after 1s, unless it \
         has used 70% or more of its timeout.")
        .used(Use::Advanced),
    Known::new("pcmk_list_action", "string", Some("list"),
        "Agent action that implements 'list'",
        "Set this if the agent has another name for 'list', or should do something else in its \
         place.")
        .used(Use::Advanced),
    Known::new("pcmk_list_timeout", "timeout", Some("60s"),
        "Timeout of the 'list' action on this device",
        "If this is not set, or is less than 1s, the timeout of the request applies. For fencing \
         by the cluster, that is stonith-timeout.")
        .used(Use::Advanced),
    Known::new("pcmk_list_retries", "integer", Some("2"),
        "Maximum number of attempts at the 'list' action",
        "The number includes the first attempt. A failed action is retried after 1s, unless it \
         has used 70% or more of its timeout.")
        .used(Use::Advanced),
    Known::new("pcmk_monitor_action", "string", Some("monitor"),
        "Agent action that implements 'monitor'",
        "Set this if the agent has another name for 'monitor', or should do something else in \
         its place.")
        .used(Use::Advanced),
    Known::new("pcmk_monitor_timeout", "timeout", Some("60s"),
        "Timeout of the 'monitor' action on this device",
        "If this is not set, or is less than 1s, the timeout of the request applies. For fencing \
         by the cluster, that is stonith-timeout.")
        .used(Use::Advanced),
    Known::new("pcmk_monitor_retries", "integer", Some("2"),
        "Maximum number of attempts at the 'monitor' action",
        "The number includes the first attempt. A failed action is retried after 1s, unless it \
         has used 70% or more of its timeout.")
        .used(Use::Advanced),
    Known::new("pcmk_status_action", "string", Some("status"),
        "Agent action that implements 'status'",
        "Set this if the agent has another name for 'status', or should do something else in its \
         place.")
        .used(Use::Advanced),
    Known::new("pcmk_status_timeout", "timeout", Some("60s"),
        "Timeout of the 'status' action on this device",
        "If this is not set, or is less than 1s, the timeout of the request applies. For fencing \
         by the cluster, that is stonith-timeout.")
        .used(Use::Advanced),
    Known::new("pcmk_status_retries", "integer", Some("2"),
        "Maximum number of attempts at the 'status' action",
        "The number includes the first attempt. A failed action is retried after 1s, unless it \
         has used 70% or more of its timeout.")
        .used(Use::Advanced),
];

#[rustfmt::skip]
pub(super) const PRIMITIVE: &[Known] = &[
    Known::new("priority", "score", Some("0"),
        "Importance of the resource",
        "If not all resources can run, those with a lower priority are stopped first. The value \
         also counts for priority-fencing-delay."),
    Known::new("critical", "boolean", Some("true"),
        "Default of influence in the resource's colocations",
        "It applies where this resource is the dependent one, also within a group. If false, the \
         resource stops when it reaches its migration-threshold, instead of making the active \
         resource that it depends on move with it."),
    Known::new("target-role", "select", Some("Started"),
        "Highest role that the cluster lets the resource reach",
        "Stopped keeps the resource stopped. Unpromoted lets it run, but not be promoted. \
         Started and Promoted let it run, and be promoted if it is promotable.")
        .one_of(&["Stopped", "Started", "Unpromoted", "Promoted"]),
    Known::new("is-managed", "boolean", Some("true"),
        "Whether the cluster may start, stop, promote and demote the resource",
        "If false, recurring monitors keep running, but failures are not recovered."),
    Known::new("maintenance", "boolean", Some("false"),
        "Whether the resource is in maintenance mode",
        "If true, the resource is unmanaged, and its recurring monitors are paused, except those \
         for the Stopped role."),
    Known::new("resource-stickiness", "score", None,
        "Score that keeps the resource on its current node",
        "The resource moves only if another node's score exceeds the current node's by more than \
         this value. The default is 1 for clone instances and 0 for other resources."),
    Known::new("requires", "select", None,
        "Conditions for starting the resource",
        "nothing sets no condition. quorum needs a quorate partition. fencing also needs failed \
         nodes to be fenced, and unfencing also needs the resource's node to be unfenced. The \
         default is quorum for fence devices and remote connections. For other resources it is \
         unfencing if a device provides that, fencing if stonith-enabled is true, and otherwise \
         quorum.")
        .one_of(&["nothing", "quorum", "fencing", "unfencing"]),
    Known::new("migration-threshold", "score", Some("INFINITY"),
        "Number of failures on a node after which the resource is banned from it",
        "The ban lasts until the failures are cleaned up or expire. 0 disables the limit. If \
         start-failure-is-fatal is true, one failed start reaches any threshold."),
    Known::new("failure-timeout", "duration", Some("0"),
        "How long after the last failure the resource's failures expire",
        "Expired failures do not count toward migration-threshold, so the resource can move back \
         to the node. 0 means that failures never expire."),
    Known::new("multiple-active", "select", Some("stop_start"),
        "What to do if the resource is active on more than one node",
        "block leaves it as it is and stops managing it. stop_only stops it on all nodes. \
         stop_start stops it on all nodes and starts it on one. stop_unexpected stops it on all \
         nodes except the one where it should run.")
        .one_of(&["block", "stop_only", "stop_start", "stop_unexpected"]),
    Known::new("allow-migrate", "boolean", None,
        "Whether the resource moves by live migration",
        "If true, the cluster uses the agent's migrate_to and migrate_from actions instead of \
         stop and start where it can. The default is true for ocf:pacemaker:remote and false for \
         other resources."),
    Known::new("allow-unhealthy-nodes", "boolean", Some("false"),
        "Whether the resource may run on nodes with a negative health score",
        "Set this for health agents, so that they keep running and can report that the node has \
         recovered."),
    Known::new("container-attribute-target", "string", None,
        "Which node's attributes a resource in a bundle uses",
        "With host, it uses the attributes of the node that runs the container. With any other \
         value, it uses those of the bundle node."),
    Known::new("remote-node", "string", None,
        "Name of the guest node that the resource provides",
        "The name must differ from all node names and resource IDs, and pacemaker-remoted must \
         run in the guest. Systole schedules guest nodes, but cannot connect to them."),
    Known::new("remote-addr", "string", None,
        "Host name or IP address of the guest node",
        "The default is the value of remote-node."),
    Known::new("remote-port", "port", Some("3121"),
        "TCP port of pacemaker-remoted on the guest node",
        ""),
    Known::new("remote-connect-timeout", "timeout", Some("60s"),
        "Timeout for connecting to the guest node",
        ""),
    Known::new("remote-allow-migrate", "boolean", Some("true"),
        "Whether the connection to the guest node may be live-migrated",
        "If true, the guest's resources keep running while the connection moves to another \
         cluster node."),
];
