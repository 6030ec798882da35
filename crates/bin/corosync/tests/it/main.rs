//! Runs the daemon as a process, and compares it with Debian's.
//!
//! Needs root (namespaces) and Debian's package `corosync`. Rings of several
//! nodes run in the lab: `cargo xtask lab run FILE --mix n2:corosync=systole`.

mod clients;
mod environment;
mod fixtures;
mod keys;
mod live;
mod logs;
mod node;
mod recording;
mod rings;
mod start;

use node::{SYSTOLE, UPSTREAM, in_namespaces};

/// An administrator's session. All its output is compared.
const SESSION: &str = r#"
exec 2>&1
corosync-cmapctl
corosync-cmapctl -m stats | sed 's/ = .*//; s/\(service[0-9]*\)[.][0-9]*[.]0x[0-9a-f]*/\1/'
corosync-quorumtool -s; echo "quorumtool: $?"
corosync-cfgtool -s; echo "cfgtool: $?"
corosync-cfgtool -n; echo "nodes: $?"
corosync-cfgtool -a 1; echo "addresses: $?"
corosync-cpgtool; echo "cpgtool: $?"
corosync-cmapctl -s uidgid.uid.65534 u8 1
setpriv --reuid 65534 --regid 65534 --clear-groups corosync-cmapctl -g totem.transport; echo "allowed: $?"
corosync-cmapctl -d uidgid.uid.65534
setpriv --reuid 65534 --regid 65534 --clear-groups corosync-cmapctl -g totem.transport; echo "refused: $?"
sed -i 's/token: .*//; s/version: 2/version: 2\n    config_version: 7\n    token: 5000/' /etc/corosync/corosync.conf
corosync-cfgtool -R; echo "reload: $?"
corosync-cmapctl -g runtime.config.totem.token
corosync-cmapctl -g totem.config_version
corosync-cfgtool -H; echo "shutdown: $?"
for try in $(seq 200); do test -e /run/corosync.pid || break; sleep 0.05; done
test -e /run/corosync.pid; echo "pid file: $?"
"#;

/// The prefixes of the lines that are not compared.
const DIFFERENT: &[&str] = &[
    // These depend on timing.
    "Date:",
    "runtime.services.votequorum.0.",
];

fn compared(daemon: &str) -> Vec<String> {
    let output = in_namespaces(daemon, SESSION);
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(
        text.contains("quorumtool: "),
        "{daemon} did not start (Debian: corosync): {text}{stderr}"
    );
    let is_same = |line: &&str| !DIFFERENT.iter().any(|start| line.starts_with(start));
    text.lines().filter(is_same).map(str::to_owned).collect()
}

#[test]
fn debians_tools_print_the_same_on_both() {
    let (systole, upstream) = (compared(SYSTOLE), compared(UPSTREAM));
    assert!(upstream.len() > 150, "{upstream:#?}");
    let missing: Vec<_> = upstream.iter().filter(|line| !systole.contains(line)).collect();
    let more: Vec<_> = systole.iter().filter(|line| !upstream.contains(line)).collect();
    assert_eq!((&missing, &more), (&vec![], &vec![]), "missing here, more here");
    assert_eq!(systole, upstream, "the same lines in another order");
}
