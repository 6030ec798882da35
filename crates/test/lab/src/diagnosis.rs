//! Collects the state of the nodes after a failed run. Runs are never retried, so the first failure
//! must provide enough evidence.

use std::fmt::Write;

use crate::client::Lab;

const SCRIPT: &str = "ps -eo pid,ppid,stat,etimes,args | cut -c1-120; \
    grep -hE '(notice|warning|error|crit)\\b' /var/log/corosync/corosync.log | tail -n 15; \
    grep -hE '(notice|warning|error|crit):' /var/log/pacemaker/pacemaker.log | tail -n 80";

/// The processes of each running node, and the last messages of its logs.
pub fn collect(lab: &Lab) -> String {
    let mut text = String::new();
    for node in 1..=lab.spec().nodes {
        let found = lab.run_in(node, &["sh", "-c", SCRIPT]).unwrap_or_else(|why| why);
        let _ = writeln!(text, "--- n{node}\n{found}");
    }
    text
}
