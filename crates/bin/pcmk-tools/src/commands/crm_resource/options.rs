//! The option tables of `crm_resource`.

use crate::arguments::Opt;
use crate::tool::{OUTPUT_GROUP, OptionGroup};

const QUERIES: &[Opt] = &[
    Opt::new("list", 'L', "List all resources with their status (the default command)"),
    Opt::new(
        "list-raw",
        'l',
        "List the IDs of all primitive resources and clone instances, one per line",
    ),
    Opt::new("list-cts", 'c', ""),
    Opt::new(
        "list-operations",
        'O',
        "List the operations of active resources since their last start; filter with --resource \
         and --node",
    ),
    Opt::new(
        "list-all-operations",
        'o',
        "List all recorded operations; filter with --resource and --node",
    ),
    Opt::long_only(
        "list-options",
        "Describe resource meta-attributes (TYPE is primitive) or special fence device parameters \
         (fencing)",
    )
    .takes("TYPE"),
    Opt::long_only("list-standards", "List the agent standards that this node supports"),
    Opt::long_only("list-ocf-providers", "List the OCF providers that are installed on this node"),
    Opt::long_only(
        "list-agents",
        "List the installed agents of a standard, such as systemd or ocf:heartbeat",
    )
    .takes("STD[:PROV]"),
    Opt::long_only(
        "list-ocf-alternatives",
        "List the OCF providers that have an agent named AGENT",
    )
    .takes("AGENT"),
    Opt::long_only("show-metadata", "Print the metadata of the agent STANDARD[:PROVIDER]:AGENT")
        .takes("SPEC"),
    Opt::new(
        "query-xml",
        'q',
        "Print the XML configuration of --resource, merged with its template",
    ),
    Opt::new(
        "query-xml-raw",
        'w',
        "Print the XML configuration of --resource without expanding its template",
    ),
    Opt::new("get-parameter", 'g', "Print the value of a parameter of --resource").takes("PARAM"),
    Opt::new("get-property", 'G', "").takes("PROPERTY"),
    Opt::new("locate", 'W', "Print the nodes on which --resource is running"),
    Opt::new("stack", 'A', "Same as --constraints --recursive"),
    Opt::new(
        "constraints",
        'a',
        "Show the location and colocation constraints that affect --resource",
    ),
    Opt::new(
        "why",
        'Y',
        "Show whether resources are running, and which settings keep them stopped; see also \
         --explain",
    ),
];

const COMMANDS: &[Opt] = &[
    Opt::long_only(
        "validate",
        "Run the agent's validate-all action on this node, with LEVEL as OCF_CHECK_LEVEL",
    )
    .takes("[LEVEL]"),
    Opt::new(
        "cleanup",
        'C',
        "Clear the fail counts and history of failed resources; filter with --resource, --node \
         and --operation",
    ),
    Opt::new(
        "refresh",
        'R',
        "Clear all resource history and probe again; filter with --resource and --node",
    ),
    Opt::new("set-parameter", 'p', "Set a parameter of --resource to --parameter-value")
        .takes("PARAM"),
    Opt::new("delete-parameter", 'd', "Delete a parameter of --resource").takes("PARAM"),
    Opt::new("set-property", 'S', "").takes("PROPERTY"),
];

const LOCATIONS: &[Opt] = &[
    Opt::new(
        "move",
        'M',
        "Add a constraint that moves --resource to --node, or off its current node if --node is \
         omitted",
    ),
    Opt::new(
        "ban",
        'B',
        "Add a constraint that keeps --resource off --node (default: its current node)",
    ),
    Opt::new(
        "clear",
        'U',
        "Remove the --move and --ban constraints of --resource, for --node only if it is given",
    ),
    Opt::new(
        "expired",
        'e',
        "With --clear, remove only expired constraints; --resource is then optional",
    ),
    Opt::new(
        "lifetime",
        'u',
        "Make a --move or --ban constraint expire after an ISO 8601 duration, such as PT1H \
         (default: never)",
    )
    .takes("DURATION"),
    Opt::long_only(
        "promoted",
        "Apply --move, --ban or --clear --expired to the promoted role only",
    ),
    Opt::long_only("master", ""),
];

const ADVANCED: &[Opt] = &[
    Opt::new("delete", 'D', "Delete --resource from the CIB; requires --resource-type"),
    Opt::new(
        "fail",
        'F',
        "Report a failure of --resource on --node, so that the cluster recovers it",
    ),
    Opt::long_only(
        "restart",
        "Have the cluster restart --resource and its dependents, and wait for the result",
    ),
    Opt::long_only("wait", "Wait until the cluster has no pending actions"),
    Opt::long_only("digests", "Print the parameter digests of --resource on --node"),
    Opt::long_only(
        "force-demote",
        "Run the agent's demote action on this node, bypassing the cluster",
    ),
    Opt::long_only("force-stop", "Run the agent's stop action on this node, bypassing the cluster"),
    Opt::long_only(
        "force-start",
        "Run the agent's start action on this node, bypassing the cluster",
    ),
    Opt::long_only(
        "force-promote",
        "Run the agent's promote action on this node, bypassing the cluster",
    ),
    Opt::long_only(
        "force-check",
        "Run the agent's monitor action on this node, bypassing the cluster, with LEVEL as \
         OCF_CHECK_LEVEL",
    )
    .takes("[LEVEL]"),
];

const ADDITIONAL: &[Opt] = &[
    Opt::long_only("all", "With --list-options, include advanced and deprecated options"),
    Opt::new("node", 'N', "Name of the node that the command applies to").takes("NAME"),
    Opt::long_only(
        "explain",
        "Explain the scheduler's decision for --resource, or for all resources; implies --why",
    ),
    Opt::long_only(
        "recursive",
        "Follow colocation chains with --constraints, or with --set-parameter --meta",
    ),
    Opt::new(
        "resource-type",
        't',
        "XML element of the resource to --delete: primitive, group, clone or bundle",
    )
    .takes("ELEMENT"),
    Opt::new("parameter-value", 'v', "New value for --set-parameter").takes("VALUE"),
    Opt::new("meta", 'm', "Get, set or delete a meta-attribute instead of an agent parameter"),
    Opt::new(
        "utilization",
        'z',
        "Get, set or delete a utilization attribute instead of an agent parameter",
    ),
    Opt::long_only(
        "element",
        "Get, set or delete an XML attribute of the resource instead of an agent parameter",
    ),
    Opt::new(
        "operation",
        'n',
        "With --cleanup, clear only failures of this operation, such as start or monitor",
    )
    .takes("OPERATION"),
    Opt::new(
        "interval",
        'I',
        "Interval of --operation, such as 10s (default: 0, a non-recurring operation)",
    )
    .takes("TIME"),
    Opt::long_only(
        "class",
        "Standard of an agent to run with --validate or --force-* instead of --resource: ocf, lsb \
         or service",
    )
    .takes("CLASS"),
    Opt::long_only("agent", "With --class, the name of the agent, such as IPaddr2").takes("AGENT"),
    Opt::long_only("provider", "With --class=ocf, the provider of the agent, such as heartbeat")
        .takes("PROVIDER"),
    Opt::long_only("option", "With --class, a parameter to pass to the agent; may be repeated")
        .takes("NAME=VALUE"),
    Opt::new(
        "set-name",
        's',
        "ID of the attribute set that --set-parameter or --delete-parameter changes",
    )
    .takes("ID"),
    Opt::new(
        "nvpair",
        'i',
        "ID of the nvpair element that --set-parameter or --delete-parameter changes",
    )
    .takes("ID"),
    Opt::new(
        "timeout",
        'T',
        "Time limit, such as 90s, for --wait (default: 1h), --restart, --validate or --force-*",
    )
    .takes("TIME"),
    Opt::new(
        "force",
        'f',
        "Skip safety checks, and act on --resource itself instead of its parent; see \
         crm_resource(8)",
    ),
    Opt::new("xml-file", 'x', "").takes("FILE"),
    Opt::new("host-uname", 'H', "").takes("HOST"),
];

pub(super) const MAIN: &[Opt] = &[
    Opt::new("quiet", 'Q', "Print results only, without progress messages"),
    Opt::new("resource", 'r', "ID of the resource that the command applies to").takes("ID"),
];

pub(super) const GROUPS: &[OptionGroup] = &[
    OUTPUT_GROUP,
    OptionGroup { help: "help-queries", title: "Queries", options: QUERIES },
    OptionGroup { help: "help-commands", title: "Resource Commands", options: COMMANDS },
    OptionGroup { help: "help-locations", title: "Placement Commands", options: LOCATIONS },
    OptionGroup { help: "help-advanced", title: "Advanced Commands", options: ADVANCED },
    OptionGroup { help: "help-additional", title: "Command Modifiers", options: ADDITIONAL },
];
