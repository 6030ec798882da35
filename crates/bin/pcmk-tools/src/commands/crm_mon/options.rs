//! The option tables of `crm_mon`.

use crate::arguments::Opt;
use crate::tool::OptionGroup;

const OUTPUT: &[Opt] = &[
    Opt::long_only(
        "output-as",
        "Set the output format: console (default on a terminal), text, html, xml or none",
    )
    .takes("FORMAT"),
    Opt::long_only("output-to", "Write the output to the file DEST (default: -, standard output)")
        .takes("DEST"),
    Opt::long_only(
        "html-cgi",
        "Print a Content-Type header before HTML output, for use as a CGI program",
    ),
    Opt::long_only("html-stylesheet", "Link HTML output to the style sheet at URI").takes("URI"),
    Opt::long_only("html-title", "Title of the HTML page (default: Cluster Status)").takes("TITLE"),
    Opt::long_only("text-fancy", ""),
];

const DISPLAY: &[Opt] = &[
    Opt::new(
        "include",
        'I',
        "Add comma-separated sections, such as attributes,bans or all; crm_mon(8) lists them",
    )
    .takes("SECTIONS"),
    Opt::new(
        "exclude",
        'U',
        "Omit comma-separated sections, such as summary,failures; crm_mon(8) lists them",
    )
    .takes("SECTIONS"),
    Opt::long_only("node", "Show only this node, or the nodes that have this tag").takes("NODE"),
    Opt::long_only("resource", "Show only this resource, or the resources that have this tag")
        .takes("RSC"),
    Opt::new("group-by-node", 'n', "List resources under the nodes on which they run"),
    Opt::new("inactive", 'r', "Include inactive resources"),
    Opt::new("failcounts", 'f', "Show fail counts"),
    Opt::new("operations", 'o', "Show the operation history and fail counts"),
    Opt::new("timing-details", 't', "Show the operation history with timestamps and durations"),
    Opt::new("tickets", 'c', "Show tickets"),
    Opt::new(
        "fence-history",
        'm',
        "Fencing history to show: 0 none, 1 failed and pending (default), 2 or 3 all (if LEVEL is \
         omitted)",
    )
    .takes("[LEVEL]"),
    Opt::new(
        "neg-locations",
        'L',
        "Show location constraints with negative scores, optionally only those whose ID starts \
         with PREFIX",
    )
    .takes("[PREFIX]"),
    Opt::new("show-node-attributes", 'A', "Show node attributes"),
    Opt::long_only("explain", "Explain why resources are inactive and why nodes are being fenced"),
    Opt::new("hide-headers", 'D', "Omit the cluster summary"),
    Opt::new(
        "show-detail",
        'R',
        "Show node IDs, feature sets, clone instances and resource descriptions",
    ),
    Opt::long_only("show-description", "Show resource descriptions"),
    Opt::new("brief", 'b', "Count resources by agent instead of listing each one"),
    Opt::new("pending", 'j', ""),
];

const ADDITIONAL: &[Opt] = &[
    Opt::new(
        "interval",
        'i',
        "Time between reconnection attempts and HTML reloads (default: 5s); keeps an --output-to \
         file updated",
    )
    .takes("TIME"),
    Opt::new("one-shot", '1', "Print the status once and exit"),
    Opt::new("daemonize", 'd', "Run in the background; requires --output-to or --external-agent"),
    Opt::new(
        "pid-file",
        'p',
        "With --daemonize, write the process ID to FILE (default: /tmp/ClusterMon.pid)",
    )
    .takes("FILE"),
    Opt::new("external-agent", 'E', "Run the program FILE for each resource operation result")
        .takes("FILE"),
    Opt::new("external-recipient", 'e', "Pass RCPT to the external agent as CRM_notify_recipient")
        .takes("RCPT"),
    Opt::new(
        "watch-fencing",
        'W',
        "Run the external agent for fencing events too, and omit the fencing history",
    ),
    Opt::new("xml-file", 'x', "").takes("FILE"),
];

const DEPRECATED: &[Opt] = &[
    Opt::new("as-html", 'h', "Same as --output-as=html --output-to=FILE").takes("FILE"),
    Opt::new("as-xml", 'X', "Print XML in the legacy format, whose root element is crm_mon"),
    Opt::new("simple-status", 's', "Print a one-line status for Nagios-style monitoring and exit"),
    Opt::new("disable-ncurses", 'N', "Same as --output-as=text"),
    Opt::new("web-cgi", 'w', "Same as --output-as=html --html-cgi --one-shot"),
];

pub(super) const GROUPS: &[OptionGroup] = &[
    OptionGroup { help: "help-output", title: "Output Options", options: OUTPUT },
    OptionGroup { help: "help-display", title: "Display Options", options: DISPLAY },
    OptionGroup { help: "help-additional", title: "Monitoring Options", options: ADDITIONAL },
    OptionGroup { help: "help-deprecated", title: "Deprecated Options", options: DEPRECATED },
];

pub(super) const MAIN: &[Opt] =
    &[Opt::new("quiet", 'Q', "Omit the times of the last update and the last change")];
