//! How the daemon starts, fails to start, and exits.

use crate::node::{SYSTOLE, UPSTREAM, before_start};

/// Exit statuses that init scripts and service managers see.
const SESSION: &str = r#"
status() { "$@" >/dev/null 2>&1; echo "$*: $?" | sed "s,$DAEMON,corosync,"; }
conf=/etc/corosync/corosync.conf
status "$DAEMON" -x
status "$DAEMON" -v
status "$DAEMON" -t -c /none
sed 's/version: 2/version: 3/' $conf >/run/version; status "$DAEMON" -t -c /run/version
sed 's/to_logfile: yes/timestamp: x/' $conf >/run/logging; status "$DAEMON" -t -c /run/logging
sed 's,logfile: /run/log,logfile: /none/log,' $conf >/run/closed
status "$DAEMON" -t -c /run/closed; status "$DAEMON" -f -c /run/closed
sed 's/provider: .*/two_node: x/' $conf >/run/number; status "$DAEMON" -f -c /run/number
sed 's/^quorum/system {\n state_dir: \/none\n}\nquorum/' $conf >/run/state
status "$DAEMON" -f -c /run/state
status "$DAEMON" -t
start
status "$DAEMON" -f
status "$DAEMON" -t
for signal in TERM INT QUIT; do
    test -e /run/corosync.pid || start
    kill -$signal $(cat /run/corosync.pid)
    wait_until test ! -e /run/corosync.pid; echo "$signal ends it: $?"
done
start; kill -USR2 $(cat /run/corosync.pid)
corosync-cmapctl -g totem.transport; echo "USR2 does not: $?"
"#;

#[test]
fn exit_statuses_and_signals_match_upstream() {
    let text = |daemon| String::from_utf8_lossy(&before_start(daemon, SESSION).stdout).into_owned();
    let systole = text(SYSTOLE);
    assert_eq!(systole, text(UPSTREAM));
    assert!(systole.contains("corosync -f: 18"), "{systole}");
}

#[test]
fn a_test_of_the_configuration_talks_to_standard_error() {
    let session = r#"
        exec 2>&1
        "$DAEMON" -t
        sed -i 's/version: 2/version: 3/' /etc/corosync/corosync.conf
        "$DAEMON" -t
        rm /etc/corosync/corosync.conf
        "$DAEMON" -t
    "#;
    // Removes the time, upstream's source location, and the details that Systole adds.
    let messages = |daemon| -> Vec<String> {
        let output = before_start(daemon, &session.replace("exec", "set +e; exec"));
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        let line = |line: &str| {
            let message = line.split_once("] ").map_or(line, |(_, message)| message);
            message
                .split(" at main.c")
                .next()
                .unwrap_or(message)
                .split(" (")
                .next()
                .map(str::to_owned)
        };
        text.lines().filter_map(line).collect()
    };
    let mut systole = messages(SYSTOLE);
    // Systole logs the exit status after every error, and upstream does not after the last one.
    systole.pop_if(|line| line.ends_with("exiting with status 8"));
    assert_eq!(systole, messages(UPSTREAM));
}

#[test]
fn the_daemon_tolerates_a_missing_local_address() {
    let session = r#"
        set -e
        ip addr del 10.9.9.1/24 dev lo
        sed -i "s/name: n1/name: $(uname -n)/" /etc/corosync/corosync.conf
        sed -i 's/version: 2/version: 2\n downcheck: 100/' /etc/corosync/corosync.conf
        ip link add here type veth peer name there; ip link set there up
        logged() { wait_until sh -c "grep -c '$1' /run/log | grep -qx $2"; }
        bound() { ss -uan | grep -q 10.9.9.1:5405; }
        unbound() { ! bound; }
        start; unbound
        corosync-quorumtool -s | grep -q "Nodes:            1"
        ip addr add 10.9.9.1/24 dev here; ip link set here up
        logged "The network interface .10.9.9.1. is now up" 1; wait_until bound
        ip link set here down; logged "The network interface is down" 2; wait_until unbound
        ip link set here up; logged "The network interface .10.9.9.1. is now up" 2; wait_until bound
        ip addr del 10.9.9.1/24 dev here; logged "The network interface is down" 3; wait_until unbound
        corosync-quorumtool -s | grep "Nodes:"
    "#;
    let output = before_start(SYSTOLE, session);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{stderr}");
}

/// Otherwise the administrator would find neither a log nor an explanation.
#[test]
fn a_log_file_that_cannot_be_opened_is_named_on_standard_error() {
    let session = r#"
        sed -i 's,logfile: /run/log,logfile: /none/log,' /etc/corosync/corosync.conf
        "$DAEMON" -f 2>&1; echo "status $?"
    "#;
    let output = before_start(SYSTOLE, &session.replacen("sed", "set +e; sed", 1));
    let text = String::from_utf8_lossy(&output.stdout);
    let reason = "Can't open logfile '/none/log' for reason: No such file or directory (2).";
    assert!(text.contains(reason) && text.ends_with("status 7\n"), "{text}");
}

/// Runs the init script without an init system.
#[test]
fn the_init_script_starts_reports_and_stops() {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../systemd/corosync.init");
    let session = format!(
        r#"
        mount --bind "$DAEMON" /usr/sbin/corosync
        exec 2>&1
        do_it() {{ sh {script} $1 | sed 's/[0-9]\{{1,\}}/N/'; }}
        status() {{ sh {script} status >/dev/null; echo "status $?"; }}
        status; do_it start; do_it start; status; do_it status
        do_it restart; status; do_it stop; status; do_it stop
        sh {script} nonsense >/dev/null 2>&1; echo "usage $?"
        echo 1 >/run/corosync.pid; status
        "#
    );
    let output = before_start(SYSTOLE, &session);
    let text = String::from_utf8_lossy(&output.stdout);
    let lines: Vec<&str> = text.lines().collect();
    let expected = [
        "status 3",
        "corosync is already running (pid N)",
        "status 0",
        "corosync is running (pid N)",
        "status 0",
        "status 3",
        "usage 2",
        "status 1",
    ];
    assert_eq!(lines, expected, "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn the_init_script_passes_on_the_configuration_file() {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../systemd/corosync.init");
    let session = format!(
        r#"
        set -e
        mount --bind "$DAEMON" /usr/sbin/corosync
        mount -t tmpfs none /etc/default
        mv /etc/corosync/corosync.conf /run/other.conf
        echo COROSYNC_MAIN_CONFIG_FILE=/run/other.conf >/etc/default/corosync
        sh {script} start
        sh {script} stop
        "#
    );
    let output = before_start(SYSTOLE, &session);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

/// The nodes' names are not in /etc/hosts, and the name server does not answer.
#[test]
fn a_resolver_that_hangs_keeps_no_node_from_starting() {
    let session = r#"
        echo "nameserver 10.9.9.1" >/run/resolv.conf
        mount --bind /run/resolv.conf /etc/resolv.conf
        socat -u UDP-RECV:53,bind=10.9.9.1 OPEN:/run/asked,creat,append &
        wait_until sh -c "ss -uan | grep -q 10.9.9.1:53"
        timeout 8 "$DAEMON"; echo "started: $?"
        wait_until corosync-cmapctl -g runtime.votequorum.this_node_id
        test -s /run/asked || echo "not asked"
        corosync-cmapctl -g nodelist.local_node_pos
    "#;
    let output = before_start(SYSTOLE, session);
    let text = String::from_utf8_lossy(&output.stdout);
    assert_eq!(text, "started: 0\nnot asked\nnodelist.local_node_pos (u32) = 0\n");
}

#[test]
fn the_configuration_and_the_pid_file_may_be_relative_paths() {
    let session = r#"
        set -e
        cd /run; mv /etc/corosync/corosync.conf other.conf
        start -c other.conf -l other.pid
        test ! -e /run/corosync.pid; kill -0 $(cat /run/other.pid)
        corosync-cfgtool -R
    "#;
    let text = crate::node::printed(&before_start(SYSTOLE, session));
    assert!(text.ends_with("Done\n"), "{text}");
}

#[test]
fn a_file_of_more_than_1_mib_is_refused() {
    let session = r#"
        yes '# comment' | head -c 1048576 >>/etc/corosync/corosync.conf
        "$DAEMON" -t 2>&1; echo "status $?"
    "#;
    let text = String::from_utf8_lossy(&before_start(SYSTOLE, session).stdout).into_owned();
    assert!(text.contains("limit of 1048576 bytes") && text.contains("status 8"), "{text}");
}
