//! A node in private namespaces, driven by a shell script.

use std::process::{Command, Output};

pub(crate) const SYSTOLE: &str = env!("CARGO_BIN_EXE_corosync");
pub(crate) const UPSTREAM: &str = "/usr/sbin/corosync";

/// Sets up one node of a two-node cluster. Its namespaces end with the shell.
pub(crate) const NODE: &str = r#"
set -e
ip link set lo up
ip addr add 10.9.9.1/24 dev lo
mount --make-rprivate /
for place in /etc/corosync /var/lib/corosync /run /dev/shm; do mount -t tmpfs none $place; done
cat >/etc/corosync/corosync.conf <<END
totem {
    version: 2
    cluster_name: one
    transport: udpu
}
nodelist {
    node {
        ring0_addr: 10.9.9.1
        name: n1
        nodeid: 1
    }
    node {
        ring0_addr: 10.9.9.2
        name: n2
        nodeid: 2
    }
}
quorum {
    provider: corosync_votequorum
}
logging {
    to_syslog: no
    to_logfile: yes
    logfile: /run/log
}
END
wait_until() { for try in $(seq 200); do "$@" >/dev/null 2>&1 && return; sleep 0.05; done; false; }
start() {
    "$DAEMON" "$@"
    wait_until corosync-cmapctl -g runtime.votequorum.this_node_id
}
set +e
"#;

/// Runs the script on a running node.
pub(crate) fn in_namespaces(daemon: &str, session: &str) -> Output {
    before_start(daemon, &format!("start\n{session}"))
}

/// Runs the script on a node whose daemon is not started: `start` does that.
pub(crate) fn before_start(daemon: &str, session: &str) -> Output {
    let script = format!("{NODE}{session}");
    let mut shell = Command::new("unshare");
    shell.args(["--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child", "sh", "-c"]);
    shell.arg(script).env("DAEMON", daemon);
    shell.output().expect("unshare (Debian: util-linux) as root")
}

/// The script's standard output. Panics with both streams if the script has failed.
pub(crate) fn printed(output: &Output) -> String {
    let (text, stderr) =
        (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "{text}{stderr}");
    text.into_owned()
}
