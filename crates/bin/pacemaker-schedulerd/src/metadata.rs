//! The cluster's options that the scheduler reads, in the form of agents' metadata.

use std::fmt::Write as _;

/// An option: name, type, default, what it is for, more about it.
struct Described(&'static str, &'static str, &'static str, &'static str, &'static str);

/// Values of those that have a choice.
const CHOICES: &[(&str, &[&str])] = &[
    ("no-quorum-policy", &["stop", "freeze", "ignore", "demote", "fence", "suicide"]),
    ("stonith-action", &["reboot", "off", "poweroff"]),
    ("node-health-strategy", &["none", "migrate-on-red", "only-green", "progressive", "custom"]),
    ("placement-strategy", &["default", "utilization", "minimal", "balanced"]),
];

/// Names, types and defaults are the reference's; the words are our own.
#[rustfmt::skip]
const OPTIONS: &[Described] = &[
    Described("no-quorum-policy", "select", "stop",
        "What a partition without quorum does with its resources",
        "stop stops them. freeze keeps them running, but recovers nothing from nodes outside the \
         partition. ignore continues as if there were quorum. demote demotes promoted instances \
         and stops resources that are not promotable. fence, or its old name suicide, fences \
         every node in the partition."),
    Described("shutdown-lock", "boolean", "false",
        "Whether resources stay locked to a node that shuts down cleanly",
        "If true, the node's resources remain stopped until it rejoins or shutdown-lock-limit \
         expires, instead of moving to other nodes. Fence devices, remote connections, clones \
         and bundles are never locked."),
    Described("shutdown-lock-limit", "time", "0",
        "How long a shutdown lock lasts at most",
        "The time counts from the node's shutdown request. When it expires, the resources can \
         start on other nodes. 0 means no limit."),
    Described("symmetric-cluster", "boolean", "true",
        "Whether a resource may use nodes that no location constraint mentions",
        "If false, a resource runs only on nodes that a location constraint allows."),
    Described("maintenance-mode", "boolean", "false",
        "Whether all resources are in maintenance mode",
        "If true, the cluster does not start, stop, monitor or recover any resource. Active \
         resources keep running."),
    Described("start-failure-is-fatal", "boolean", "true",
        "Whether one failed start bans a resource from the node",
        "If true, a failed start sets the fail count to INFINITY, and the resource stays off the \
         node until the failure is cleaned up or expires. If false, the start is retried there \
         until migration-threshold is reached."),
    Described("enable-startup-probes", "boolean", "true",
        "Whether resources are probed on nodes where their state is unknown",
        "If false, the cluster does not detect a resource that is already active on a joining \
         node, and can start it a second time."),
    Described("stonith-enabled", "boolean", "true",
        "Whether the cluster fences failed nodes",
        "If false, an unresponsive node is assumed to run nothing, and its resources start \
         elsewhere at once. They can then be active twice and corrupt data. If true, resources \
         do not start until a fence device or watchdog fencing is configured."),
    Described("stonith-action", "select", "reboot",
        "Action that fences a node",
        "reboot restarts the node, and off leaves it powered off. poweroff is a deprecated name \
         for off."),
    Described("stonith-timeout", "time", "60s",
        "Default timeout of the fencing actions on, off and reboot",
        "The timeout applies to each device that is tried. A device can override it with \
         pcmk_on_timeout, pcmk_off_timeout or pcmk_reboot_timeout."),
    Described("have-watchdog", "boolean", "false",
        "Whether sbd was detected",
        "The cluster sets this option. Do not change it. To use watchdog fencing, set \
         stonith-watchdog-timeout."),
    Described("concurrent-fencing", "boolean", "false",
        "Whether several nodes may be fenced at the same time",
        "If false, the fencing actions of a transition run one after another."),
    Described("startup-fencing", "boolean", "true",
        "Whether to fence nodes that have not been seen since the cluster started",
        "If false, such nodes are assumed to run nothing. This is unsafe: if one of them is only \
         unreachable, its resources can be active twice."),
    Described("priority-fencing-delay", "time", "0",
        "Delay before the node with the highest resource priority is fenced",
        "When half or more of the nodes are lost, the delay lets the node whose resources have \
         the highest total priority win a fencing race. It is added to the device's own delay, \
         and should be about twice the longest pcmk_delay_max or pcmk_delay_base. 0 disables it."),
    Described("node-pending-timeout", "time", "0",
        "How long a Corosync member may run without Pacemaker before it is fenced",
        "The time counts from when the node became a member, and ends when its controller joins \
         the process group. 0 never fences such a node."),
    Described("cluster-delay", "time", "60s",
        "Extra time that the DC waits for the result of an action",
        "This allows for network and processing delays. An action fails if its result has not \
         reached the DC within its own timeout plus this time."),
    Described("batch-limit", "integer", "0",
        "Maximum number of concurrent actions in the whole cluster",
        "0 sets no fixed limit. The cluster applies a lower limit of its own while a node is \
         under high load."),
    Described("migration-limit", "integer", "-1",
        "Maximum number of concurrent live migrations on one node",
        "Migrations to and from the node both count. A value below 1 means no limit."),
    Described("stop-all-resources", "boolean", "false",
        "Whether to stop all resources",
        "If true, the cluster stops every managed resource and starts none."),
    Described("stop-orphan-resources", "boolean", "true",
        "Whether deleting an active resource from the CIB stops it",
        "If false, it keeps running unmanaged."),
    Described("stop-orphan-actions", "boolean", "true",
        "Whether deleting a recurring operation from the CIB cancels it",
        "If false, it keeps running until its resource stops."),
    Described("remove-after-stop", "boolean", "false",
        "Whether to delete a resource from the executor after it stops",
        "Deprecated. Leave it false: true discards the resource's history on the node after \
         every stop."),
    Described("pe-error-series-max", "integer", "-1",
        "How many inputs the scheduler keeps of runs that logged errors",
        "The DC saves them as /var/lib/pacemaker/pengine/pe-error-N.bz2. 0 saves none, and -1 \
         keeps all."),
    Described("pe-warn-series-max", "integer", "5000",
        "How many inputs the scheduler keeps of runs that logged warnings",
        "The DC saves them as /var/lib/pacemaker/pengine/pe-warn-N.bz2. 0 saves none, and -1 \
         keeps all."),
    Described("pe-input-series-max", "integer", "4000",
        "How many inputs the scheduler keeps of runs that logged no problem",
        "The DC saves them as /var/lib/pacemaker/pengine/pe-input-N.bz2. 0 saves none, and -1 \
         keeps all."),
    Described("node-health-strategy", "select", "none",
        "How node health attributes affect placement",
        "A health attribute has a name that starts with #health, and the value red, yellow, \
         green or a score. none ignores these attributes. migrate-on-red moves resources off a \
         node that has a red one, and only-green also off a node that has a yellow one. \
         progressive adds node-health-base and the scores of all health attributes to the node's \
         score. custom does the same without node-health-base."),
    Described("node-health-base", "integer", "0",
        "Initial health score of every node",
        "It applies when node-health-strategy is progressive."),
    Described("node-health-green", "integer", "0",
        "Score of a health attribute whose value is green",
        "It applies when node-health-strategy is progressive or custom."),
    Described("node-health-yellow", "integer", "0",
        "Score of a health attribute whose value is yellow",
        "It applies when node-health-strategy is progressive or custom."),
    Described("node-health-red", "integer", "-INFINITY",
        "Score of a health attribute whose value is red",
        "It applies when node-health-strategy is progressive or custom."),
    Described("placement-strategy", "select", "default",
        "How utilization attributes affect placement",
        "default ignores them. The other strategies use only nodes that have enough free \
         capacity. Among nodes with equal scores, utilization prefers the one with the fewest \
         resources, balanced prefers the one with the most free capacity, and minimal fills as \
         few nodes as possible."),
];

/// What `metadata` prints.
pub(crate) fn metadata() -> String {
    let mut text = String::from(
        "<?xml version=\"1.0\"?>\n\
         <resource-agent name=\"pacemaker-schedulerd\" version=\"2.1.9\">\n  \
         <version>1.1</version>\n  \
         <longdesc lang=\"en\">Cluster options that the scheduler uses</longdesc>\n  \
         <shortdesc lang=\"en\">Scheduler options</shortdesc>\n  \
         <parameters>\n",
    );
    for option in OPTIONS {
        parameter(option, &mut text);
    }
    text.push_str("  </parameters>\n</resource-agent>\n");
    text
}

fn parameter(option: &Described, text: &mut String) {
    let Described(name, kind, default, short, more) = option;
    let choice = CHOICES.iter().find(|(known, _)| known == name).map(|(_, values)| *values);
    let mut long = (*more).to_owned();
    if let Some(values) = choice {
        // pcs recognizes the list only after two spaces.
        let _ = write!(long, "  Allowed values: {}", values.join(", "));
    }
    let _ = write!(
        text,
        "    <parameter name=\"{name}\">\n      <longdesc lang=\"en\">{long}</longdesc>\n      \
         <shortdesc lang=\"en\">{short}</shortdesc>\n      \
         <content type=\"{kind}\" default=\"{default}\""
    );
    match choice {
        None => text.push_str("/>\n"),
        Some(values) => {
            text.push_str(">\n");
            for value in values {
                let _ = writeln!(text, "        <option value=\"{value}\" />");
            }
            text.push_str("      </content>\n");
        }
    }
    text.push_str("    </parameter>\n");
}
