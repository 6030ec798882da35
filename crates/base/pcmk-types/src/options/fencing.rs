//! The parameters that every fence device has.

use super::ValueType::{Duration, Integer, Select, Text, Timeout};
use super::{OptionSpec, Usage};

/// The title of the list.
pub const SUMMARY: &str = "Parameters common to all fence devices";
/// The introduction to the list.
pub const DESCRIPTION: &str =
    "The fencer interprets these parameters itself, so they work with every fence agent.";

/// All parameters, in the order in which they are listed.
#[rustfmt::skip]
pub const ALL: &[OptionSpec] = &[
    OptionSpec::new("pcmk_host_argument", Text, Some("port"),
        "Agent parameter that receives the target",
        "By default the fencer passes the target as port, or as plug if the agent declares only \
         that parameter. Set another name if the agent needs one, or none to pass the target \
         only as nodename.")
        .used(Usage::Advanced),
    OptionSpec::new("pcmk_host_map", Text, None,
        "Ports or names by which the device knows the nodes",
        "Write NODE:PORT entries, separated by semicolons. For example, node1:1;node2:2,3 fences \
         node1 through port 1, and node2 through ports 2 and 3."),
    OptionSpec::new("pcmk_host_list", Text, None,
        "Nodes that the device can fence",
        "Separate the names with spaces, commas or semicolons. The list applies when \
         pcmk_host_check is static-list, together with the nodes in pcmk_host_map."),
    OptionSpec::new("pcmk_host_check", Select, None,
        "How to determine which nodes the device can fence",
        "static-list uses pcmk_host_list and pcmk_host_map. dynamic-list runs the agent's list \
         action, and status runs its status action for the target. none assumes that the device \
         can fence every node. The default is static-list if a list or map is set, and otherwise \
         the first of dynamic-list, status and none that the agent supports.")
        .one_of(&["dynamic-list", "static-list", "status", "none"]),
    OptionSpec::new("pcmk_delay_max", Duration, Some("0s"),
        "Maximum random delay before off and reboot actions",
        "The fencer waits for a random time between pcmk_delay_base and this value, so that two \
         nodes are unlikely to fence each other at the same moment. 0 adds no random delay."),
    OptionSpec::new("pcmk_delay_base", Text, Some("0s"),
        "Fixed delay before off and reboot actions",
        "Give one duration for all targets, or one for each target, as in node1:0s;node2:10s. \
         The node with the longer delay survives a fencing race. If pcmk_delay_max is set, it \
         limits this value."),
    OptionSpec::new("pcmk_action_limit", Integer, Some("1"),
        "Maximum number of concurrent actions on the device",
        "The limit applies to each node that uses the device. -1 means no limit. The cluster \
         fences several nodes at once only if concurrent-fencing is true."),
    OptionSpec::new("pcmk_reboot_action", Text, Some("reboot"),
        "Agent action that implements 'reboot'",
        "Set this if the agent has another name for 'reboot', or should do something else in its \
         place.")
        .used(Usage::Advanced),
    OptionSpec::new("pcmk_reboot_timeout", Timeout, Some("60s"),
        "Timeout of the 'reboot' action on this device",
        "If this is not set, or is less than 1s, the timeout of the request applies. For fencing \
         by the cluster, that is stonith-timeout.")
        .used(Usage::Advanced),
    OptionSpec::new("pcmk_reboot_retries", Integer, Some("2"),
        "Maximum number of attempts at the 'reboot' action",
        "The number includes the first attempt. A failed action is retried after 1s, unless it \
         has used 70% or more of its timeout.")
        .used(Usage::Advanced),
    OptionSpec::new("pcmk_off_action", Text, Some("off"),
        "Agent action that implements 'off'",
        "Set this if the agent has another name for 'off', or should do something else in its \
         place.")
        .used(Usage::Advanced),
    OptionSpec::new("pcmk_off_timeout", Timeout, Some("60s"),
        "Timeout of the 'off' action on this device",
        "If this is not set, or is less than 1s, the timeout of the request applies. For fencing \
         by the cluster, that is stonith-timeout.")
        .used(Usage::Advanced),
    OptionSpec::new("pcmk_off_retries", Integer, Some("2"),
        "Maximum number of attempts at the 'off' action",
        "The number includes the first attempt. A failed action is retried after 1s, unless it \
         has used 70% or more of its timeout.")
        .used(Usage::Advanced),
    OptionSpec::new("pcmk_on_action", Text, Some("on"),
        "Agent action that implements 'on'",
        "Set this if the agent has another name for 'on', or should do something else in its \
         place.")
        .used(Usage::Advanced),
    OptionSpec::new("pcmk_on_timeout", Timeout, Some("60s"),
        "Timeout of the 'on' action on this device",
        "If this is not set, or is less than 1s, the timeout of the request applies. For fencing \
         by the cluster, that is stonith-timeout.")
        .used(Usage::Advanced),
    OptionSpec::new("pcmk_on_retries", Integer, Some("2"),
        "Maximum number of attempts at the 'on' action",
        "The number includes the first attempt. A failed action is retried after 1s, unless it \
         has used 70% or more of its timeout.")
        .used(Usage::Advanced),
    OptionSpec::new("pcmk_list_action", Text, Some("list"),
        "Agent action that implements 'list'",
        "Set this if the agent has another name for 'list', or should do something else in its \
         place.")
        .used(Usage::Advanced),
    OptionSpec::new("pcmk_list_timeout", Timeout, Some("60s"),
        "Timeout of the 'list' action on this device",
        "If this is not set, or is less than 1s, the timeout of the request applies. For fencing \
         by the cluster, that is stonith-timeout.")
        .used(Usage::Advanced),
    OptionSpec::new("pcmk_list_retries", Integer, Some("2"),
        "Maximum number of attempts at the 'list' action",
        "The number includes the first attempt. A failed action is retried after 1s, unless it \
         has used 70% or more of its timeout.")
        .used(Usage::Advanced),
    OptionSpec::new("pcmk_monitor_action", Text, Some("monitor"),
        "Agent action that implements 'monitor'",
        "Set this if the agent has another name for 'monitor', or should do something else in \
         its place.")
        .used(Usage::Advanced),
    OptionSpec::new("pcmk_monitor_timeout", Timeout, Some("60s"),
        "Timeout of the 'monitor' action on this device",
        "If this is not set, or is less than 1s, the timeout of the request applies. For fencing \
         by the cluster, that is stonith-timeout.")
        .used(Usage::Advanced),
    OptionSpec::new("pcmk_monitor_retries", Integer, Some("2"),
        "Maximum number of attempts at the 'monitor' action",
        "The number includes the first attempt. A failed action is retried after 1s, unless it \
         has used 70% or more of its timeout.")
        .used(Usage::Advanced),
    OptionSpec::new("pcmk_status_action", Text, Some("status"),
        "Agent action that implements 'status'",
        "Set this if the agent has another name for 'status', or should do something else in its \
         place.")
        .used(Usage::Advanced),
    OptionSpec::new("pcmk_status_timeout", Timeout, Some("60s"),
        "Timeout of the 'status' action on this device",
        "If this is not set, or is less than 1s, the timeout of the request applies. For fencing \
         by the cluster, that is stonith-timeout.")
        .used(Usage::Advanced),
    OptionSpec::new("pcmk_status_retries", Integer, Some("2"),
        "Maximum number of attempts at the 'status' action",
        "The number includes the first attempt. A failed action is retried after 1s, unless it \
         has used 70% or more of its timeout.")
        .used(Usage::Advanced),
];
