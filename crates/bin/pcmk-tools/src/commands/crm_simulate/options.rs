//! The option tables of `crm_simulate`.

use crate::arguments::Opt;
use crate::tool::{OUTPUT_GROUP, OptionGroup};

const OPERATIONS: &[Opt] = &[
    Opt::new("run", 'R', "Run the scheduler and show the actions that the cluster would take"),
    Opt::new(
        "simulate",
        'S',
        "Simulate the transition and show the resulting status; implies --run",
    ),
    Opt::new(
        "in-place",
        'X',
        "Simulate the transition and write the resulting CIB back to the input file or shadow copy",
    ),
    Opt::new("show-attrs", 'A', "Include node attributes in the cluster status"),
    Opt::new(
        "show-failcounts",
        'c',
        "Include fail counts and failed actions in the cluster status",
    ),
    Opt::new("show-scores", 's', "Show each resource's score on each node; implies --run"),
    Opt::new(
        "show-utilization",
        'U',
        "Show node capacities and how much of them resources use; implies --run",
    ),
    Opt::long_only(
        "explain",
        "Explain the placement of RESOURCE; implies --run and may be repeated",
    )
    .takes("RESOURCE"),
    Opt::long_only(
        "explain-all",
        "Explain the placement of all resources and any fencing; implies --run",
    ),
    Opt::long_only(
        "feature-set",
        "Plan and print as a cluster with the feature set VERSION would, whatever the input says",
    )
    .takes("VERSION"),
    Opt::new(
        "profile",
        'P',
        "Run the scheduler on every .xml file in DIR and print the CPU time for each",
    )
    .takes("DIR"),
    Opt::new("repeat", 'N', "With --profile, schedule each file N times (default: 1)").takes("N"),
    // Accepted for compatibility. Pending operations are always shown.
    Opt::new("pending", 'j', ""),
];

const SYNTHETIC: &[Opt] = &[
    Opt::new("node-up", 'u', "Simulate that NODE joins the cluster; an unknown node is added")
        .takes("NODE"),
    Opt::new("node-down", 'd', "Simulate that NODE leaves the cluster cleanly").takes("NODE"),
    Opt::new("node-fail", 'f', "Simulate that NODE fails").takes("NODE"),
    Opt::new(
        "op-inject",
        'i',
        "Record the result RESOURCE_ACTION_INTERVAL@NODE=RC, such as web_monitor_10000@n1=7, \
         before scheduling",
    )
    .takes("OPSPEC"),
    Opt::new(
        "op-fail",
        'F',
        "Make the action RESOURCE_ACTION_INTERVAL@NODE=RC fail if the transition runs it; implies \
         --simulate",
    )
    .takes("OPSPEC"),
    Opt::new(
        "set-datetime",
        't',
        "Evaluate rules at this ISO 8601 time (default: the CIB's execution-date, or now)",
    )
    .takes("DATETIME"),
    Opt::new(
        "quorum",
        'q',
        "Set quorum to true or false; ignored without a --node-*, --ticket-*, --op-inject or \
         --watchdog option",
    )
    .takes("BOOLEAN"),
    Opt::new("watchdog", 'w', "Set the cluster option have-watchdog to true or false")
        .takes("BOOLEAN"),
    Opt::new("ticket-grant", 'g', "Simulate that TICKET is granted").takes("TICKET"),
    Opt::new("ticket-revoke", 'r', "Simulate that TICKET is revoked").takes("TICKET"),
    Opt::new("ticket-standby", 'b', "Simulate that TICKET is put in standby").takes("TICKET"),
    Opt::new("ticket-activate", 'e', "Simulate that TICKET leaves standby").takes("TICKET"),
];

const ARTIFACTS: &[Opt] = &[
    Opt::new(
        "save-input",
        'I',
        "Write the scheduler's input CIB, including the simulated events, to FILE",
    )
    .takes("FILE"),
    Opt::new(
        "save-output",
        'O',
        "Write the resulting CIB to FILE; use --simulate to include the transition's results",
    )
    .takes("FILE"),
    Opt::new("save-graph", 'G', "Write the transition graph to FILE as XML; implies --run")
        .takes("FILE"),
    Opt::new(
        "save-dotfile",
        'D',
        "Write the transition graph to FILE in Graphviz DOT format; implies --run",
    )
    .takes("FILE"),
    Opt::new(
        "all-actions",
        'a',
        "With --save-dotfile, include actions that the transition does not need",
    ),
];

const SOURCES: &[Opt] = &[
    Opt::new(
        "live-check",
        'L',
        "Read the CIB from the running cluster, or from CIB_shadow or CIB_file if one is set",
    ),
    Opt::new("xml-file", 'x', "Read the CIB from FILE, which may be compressed with bzip2")
        .takes("FILE"),
    Opt::new("xml-pipe", 'p', "Read the CIB from standard input (the default)"),
];

pub(super) const GROUPS: &[OptionGroup] = &[
    OUTPUT_GROUP,
    OptionGroup {
        help: "help-operations",
        title: "Scheduling and Display Options",
        options: OPERATIONS,
    },
    OptionGroup { help: "help-synthetic", title: "Simulated Events", options: SYNTHETIC },
    OptionGroup { help: "help-artifact", title: "Output Files", options: ARTIFACTS },
    OptionGroup { help: "help-source", title: "CIB Source", options: SOURCES },
];

/// The options that are in no group.
pub(super) const OPTIONS: &[Opt] =
    &[Opt::new("quiet", 'Q', "Omit the cluster status and the lists of actions")];
