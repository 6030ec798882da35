//! The cluster's options that the controller reads, in the form of agents' metadata.

use std::fmt::Write as _;

/// An option: name, type, default, what it is for, more about it.
struct Described(&'static str, &'static str, &'static str, &'static str, &'static str);

/// What is left alone unless somebody knows why.
const ADVANCED: &str = "*** Advanced Use Only ***";

/// Names, types and defaults are the reference's; the words are our own.
#[rustfmt::skip]
const OPTIONS: &[Described] = &[
    Described("dc-version", "string", "",
        "The version of the node that decides",
        "Set by the cluster"),
    Described("cluster-infrastructure", "string", "",
        "What tells the cluster who is in it",
        "Set by the cluster"),
    Described("cluster-name", "string", "",
        "A name for the cluster",
        "Rules may refer to it as #cluster-name"),
    Described("dc-deadtime", "time", "20s",
        "How long a node that starts waits for one that decides",
        "A busy network or slow switches need more"),
    Described("cluster-recheck-interval", "time", "15min",
        "After which time the cluster is looked at although nothing has happened",
        "For rules with dates, and in case that something was overlooked; 0 is never"),
    Described("fence-reaction", "select", "stop",
        "What a node does that hears of its own fencing",
        "stop ends the cluster software there and keeps it down, panic restarts the machine"),
    Described("election-timeout", "time", "2min", ADVANCED,
        "How long a vote waits for answers before it has won"),
    Described("shutdown-escalation", "time", "20min", ADVANCED,
        "After which time a node leaves that nobody lets go"),
    Described("join-integration-timeout", "time", "3min", ADVANCED,
        "How long nodes may take to answer that they want to join"),
    Described("join-finalization-timeout", "time", "30min", ADVANCED,
        "How long nodes may take to join"),
    Described("transition-delay", "time", "0s", ADVANCED,
        "How long the cluster waits for further changes before it plans anew"),
    Described("stonith-watchdog-timeout", "time", "0",
        "After which time a node without quorum has certainly reset itself by its watchdog",
        "0 does not count on it; a negative value is twice SBD_WATCHDOG_TIMEOUT. It must be longer than that on all nodes"),
    Described("stonith-max-attempts", "integer", "10",
        "How often the fencing of a node may fail before it is given up for now",
        ""),
    Described("load-threshold", "percentage", "80%",
        "From which load on a node gets less to do at once",
        ""),
    Described("node-action-limit", "integer", "0",
        "How many actions a node takes at once",
        "0 is twice the number of its processors"),
];

/// The values of `fence-reaction`, the only option of type `select`.
const REACTIONS: [&str; 2] = ["stop", "panic"];

/// What `metadata` prints.
pub(crate) fn metadata() -> String {
    let mut text = String::from(
        "<?xml version=\"1.0\"?>\n\
         <resource-agent name=\"pacemaker-controld\" version=\"2.1.9\">\n  \
         <version>1.1</version>\n  \
         <longdesc lang=\"en\">Options of the cluster that the controller reads</longdesc>\n  \
         <shortdesc lang=\"en\">Options of the controller</shortdesc>\n  \
         <parameters>\n",
    );
    for Described(name, kind, default, short, more) in OPTIONS {
        let long = if more.is_empty() { short } else { more };
        let default =
            if default.is_empty() { String::new() } else { format!(" default=\"{default}\"") };
        let _ = write!(
            text,
            "    <parameter name=\"{name}\">\n      <longdesc lang=\"en\">{long}</longdesc>\n      \
             <shortdesc lang=\"en\">{short}</shortdesc>\n      \
             <content type=\"{kind}\"{default}"
        );
        if *kind == "select" {
            text.push_str(">\n");
            for value in REACTIONS {
                let _ = writeln!(text, "        <option value=\"{value}\" />");
            }
            text.push_str("      </content>\n");
        } else {
            text.push_str("/>\n");
        }
        text.push_str("    </parameter>\n");
    }
    text.push_str("  </parameters>\n</resource-agent>\n");
    text
}
