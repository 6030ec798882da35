//! The cluster's options that the controller reads, in the form of agents' metadata.

use std::fmt::Write as _;

/// An option: name, type, default, what it is for, more about it.
struct Described(&'static str, &'static str, &'static str, &'static str, &'static str);

/// Names, types and defaults are the reference's; the words are our own. pcs marks an
/// option as advanced if its short description starts with `*** Advanced Use Only *** `.
#[rustfmt::skip]
const OPTIONS: &[Described] = &[
    Described("dc-version", "string", "",
        "Pacemaker version of the DC",
        "The cluster sets this option when a DC is elected. Do not change it."),
    Described("cluster-infrastructure", "string", "",
        "Membership and messaging layer in use",
        "The cluster sets this option to corosync. Do not change it."),
    Described("cluster-name", "string", "",
        "Name of the cluster",
        "Rules can test the name as the node attribute #cluster-name. If the option is not set, \
         the cluster copies the name from corosync.conf."),
    Described("dc-deadtime", "time", "20s",
        "How long to wait for a DC at startup",
        "A node that finds no DC within this time starts an election. Increase it if nodes or \
         switches are slow to connect after a boot. 0 is invalid and gives the default."),
    Described("cluster-recheck-interval", "time", "15min",
        "Longest time between two runs of the scheduler",
        "The scheduler runs after every relevant change, and also when the cluster has been idle \
         for this long. That catches rules whose next change cannot be calculated, such as those \
         with a date_spec. 0 disables the periodic run; failure timeouts and other date rules \
         still take effect on time."),
    Described("fence-reaction", "select", "stop",
        "What a node does when it is notified of its own fencing",
        "A node can outlive its fencing, for example if the device only cuts off its storage. \
         With stop, Pacemaker exits on that node and is not restarted. With panic, the node \
         resets itself as PCMK_panic_action specifies."),
    Described("election-timeout", "time", "2min",
        "*** Advanced Use Only *** How long a DC election waits for votes",
        "A candidate that has not lost the election within this time wins it, even if some nodes \
         have not voted. 0 is invalid and gives the default."),
    Described("shutdown-escalation", "time", "20min",
        "*** Advanced Use Only *** How long a node waits for the DC to complete its shutdown",
        "After this time the controller exits even if resources are still active, and the node \
         can be fenced. Allow enough time to stop all resources of a node. 0 is invalid and \
         gives the default."),
    Described("join-integration-timeout", "time", "3min",
        "*** Advanced Use Only *** How long the DC waits for nodes to answer a join offer",
        "After this time the DC continues without the nodes that have not answered. 0 is invalid \
         and gives the default."),
    Described("join-finalization-timeout", "time", "30min",
        "*** Advanced Use Only *** How long the DC waits for nodes to complete a join",
        "This limits the last phase of a join, in which the CIB is synchronized and each node \
         reports its resource history. 0 is invalid and gives the default."),
    Described("transition-delay", "time", "0s",
        "*** Advanced Use Only *** How long to wait for further changes before the scheduler \
         runs",
        "A delay lets one transition handle several related changes, but slows down every \
         recovery by the same time. 0 runs the scheduler at once."),
    Described("stonith-watchdog-timeout", "time", "0",
        "How long to wait until a lost node is assumed to have been reset by its watchdog",
        "This enables watchdog fencing, which needs sbd. 0 disables it. A positive value must be \
         longer than SBD_WATCHDOG_TIMEOUT on every node that uses a watchdog. A negative value \
         means twice the local SBD_WATCHDOG_TIMEOUT, and is safe only if that is the same on all \
         nodes."),
    Described("stonith-max-attempts", "integer", "10",
        "How many times fencing of a node may fail before the cluster stops retrying",
        "After this many failures, the cluster retries only when something else causes a new \
         transition. The value must be positive."),
    Described("load-threshold", "percentage", "80%",
        "System load at which a node gets fewer actions at once",
        "The percentage is relative to the node's number of CPUs. The further the load average \
         exceeds it, the more the cluster throttles actions on that node. With 0%, the load \
         average is ignored, but a busy CIB manager still causes throttling."),
    Described("node-action-limit", "integer", "0",
        "Maximum number of concurrent actions on one node",
        "0 means twice the node's number of CPUs. The limit is lower while the node is under \
         load. PCMK_node_action_limit in /etc/default/pacemaker overrides this option for one \
         node."),
];

/// The values of `fence-reaction`, the only option of type `select`.
const REACTIONS: [&str; 2] = ["stop", "panic"];

/// What `metadata` prints.
pub(crate) fn metadata() -> String {
    let mut text = String::from(
        "<?xml version=\"1.0\"?>\n\
         <resource-agent name=\"pacemaker-controld\" version=\"2.1.9\">\n  \
         <version>1.1</version>\n  \
         <longdesc lang=\"en\">Cluster options that the controller uses</longdesc>\n  \
         <shortdesc lang=\"en\">Controller options</shortdesc>\n  \
         <parameters>\n",
    );
    for Described(name, kind, default, short, long) in OPTIONS {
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
