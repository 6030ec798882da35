//! Collects the state of the nodes after a failed run. Runs are never retried, so the first failure
//! must provide enough evidence.

use std::fmt::Write;

use crate::client::Lab;

const SCRIPT: &str = "ps -eo pid,ppid,stat,etimes,times,args | grep -v ']$' | cut -c1-120; \
    test -e /sys/fs/selinux/enforce && journalctl -b | grep -o 'denied.*' | \
        sed -E 's/ (pid|ino)=[0-9]+//g' | sort -u; \
    grep -hE '(notice|warning|error|crit)\\b' /var/log/corosync/corosync.log | tail -n 15; \
    grep -hE ' pacemakerd .*(warning|error|crit|[Rr]espawn)' /var/log/pacemaker/pacemaker.log | tail -n 15; \
    grep -hE '(notice|warning|error|crit):' /var/log/pacemaker/pacemaker.log | tail -n 80";

/// The processes of each running node, its SELinux denials, and the last messages of its logs.
pub fn collect(lab: &Lab) -> String {
    let mut text = String::new();
    for node in 1..=lab.spec().nodes {
        let found = lab.run_in(node, &["sh", "-c", SCRIPT]).unwrap_or_else(|why| why);
        let _ = writeln!(text, "--- n{node}\n{found}");
    }
    text
}
