//! Startup on a host with a dead name server, no real-time scheduling, or a full disk.

use crate::node::{SYSTOLE, UPSTREAM, before_start, printed};

/// The first name server is silent, and the second has 10.9.9.1 for every name.
const NAME_SERVERS: &str = r#"
set -e
cat >/run/dns.py <<'END'
import socket, struct
silent = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); silent.bind(("127.0.0.2", 53))
server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); server.bind(("127.0.0.3", 53))
while True:
    query, client = server.recvfrom(512)
    end = query.index(b"\0", 12) + 5
    wants_ipv4 = query[end - 4:end - 2] == b"\0\1"
    answer = b"\xc0\x0c\0\1\0\1\0\0\0\x3c\0\4\x0a\x09\x09\x01" if wants_ipv4 else b""
    header = query[:2] + b"\x85\x80" + struct.pack(">HHHH", 1, wants_ipv4, 0, 0)
    server.sendto(header + query[12:end] + answer, client)
END
/usr/bin/python3 /run/dns.py &
wait_until sh -c "ss -uan | grep -q 127.0.0.3:53"
printf 'nameserver 127.0.0.2\nnameserver 127.0.0.3\noptions timeout:4\n' >/run/resolv.conf
mount --bind /run/resolv.conf /etc/resolv.conf
sed -i 's/ring0_addr: 10.9.9.1/ring0_addr: n1.cluster.test/' /etc/corosync/corosync.conf
start
corosync-cfgtool -a 1
corosync-cfgtool -R >/dev/null
echo reloaded
"#;

#[test]
#[ignore = "long: waits twice for the resolver's timeout"]
fn the_second_name_server_is_tried_at_startup_and_reload() {
    assert_eq!(printed(&before_start(SYSTOLE, NAME_SERVERS)), "10.9.9.1\nreloaded\n");
}

#[test]
fn system_priority_is_the_nice_value() {
    let session = r#"
        set -e
        conf=/etc/corosync/corosync.conf; cp $conf /run/conf
        for priority in -7 max min; do
            { cat /run/conf; printf 'system {\n sched_rr: no\n priority: %s\n}\n' $priority; } >$conf
            start
            pid=$(cat /run/corosync.pid)
            cut -d' ' -f19 /proc/$pid/stat
            kill $pid; wait_until test ! -e /run/corosync.pid
        done
    "#;
    assert_eq!(printed(&before_start(SYSTOLE, session)), "-7\n-20\n19\n");
}

#[test]
fn the_daemon_starts_when_the_disk_of_its_log_is_full() {
    let session = r#"
        set -e
        mkdir /run/full; mount -t tmpfs -o size=4k,nr_inodes=2 none /run/full
        cat /dev/zero >/run/full/old 2>/dev/null || true
        conf=/etc/corosync/corosync.conf
        for file in old new; do
            sed -i "s, logfile: .*, logfile: /run/full/$file," $conf
            start 2>&1; echo "$file started"
            kill $(cat /run/corosync.pid); wait_until test ! -e /run/corosync.pid
        done
    "#;
    let text = printed(&before_start(SYSTOLE, session));
    assert!(text.contains("old started\n") && text.ends_with("new started\n"), "{text}");
}

#[test]
fn the_priority_crit_keeps_critical_lines_only() {
    let session = r#"
        conf=/etc/corosync/corosync.conf
        sed -i 's/to_logfile: yes/&\n logfile_priority: crit/; s/provider: .*/provider: other/' $conf
        "$DAEMON" -f; echo "status $?"; cat /run/log
    "#;
    let text = printed(&before_start(SYSTOLE, session));
    let lines: Vec<&str> = text.lines().collect();
    let ["status 20", line] = lines.as_slice() else { panic!("{text}") };
    assert!(line.contains("crit") && line.contains("failed to initialize"), "{text}");
}

#[test]
fn an_unreadable_uidgid_directory_is_skipped_with_a_warning() {
    let session = r#"touch /etc/corosync/uidgid.d; "$DAEMON" -t 2>&1"#;
    let text = printed(&before_start(SYSTOLE, session));
    assert!(text.contains("ignoring /etc/corosync/uidgid.d: Not a directory"), "{text}");
}

/// The address stays tentative until the other end of the link comes up.
#[test]
fn an_ipv6_address_is_bound_once_duplicate_address_detection_has_passed() {
    let session = r#"
        set -e
        sed -i "s/10.9.9./$PREFIX/; s/version: 2/&\n downcheck: 100/" /etc/corosync/corosync.conf
        ip link add here type veth peer name there; ip link set here up
        ip addr add ${PREFIX}1/64 dev here
        start
        wait_until grep -q "duplicate address detection" /run/log
        ip link set there up
        wait_until sh -c "ss -uan | grep -q '${PREFIX}1.*:5405'"
        echo bound
    "#;
    for prefix in ["fd00:9::", "fe80::"] {
        let output = before_start(SYSTOLE, &format!("PREFIX={prefix}\n{session}"));
        assert_eq!(printed(&output), "bound\n", "{prefix}");
    }
}

#[test]
fn a_read_only_state_directory_stops_the_start_as_upstream() {
    let session = r#"
        start; kill $(cat /run/corosync.pid); wait_until test ! -e /run/corosync.pid
        mount -o remount,ro /var/lib/corosync
        "$DAEMON" -f 2>/dev/null; echo "status $?"
        grep -o -m1 "Read-only file system" /run/log
    "#;
    for daemon in [SYSTOLE, UPSTREAM] {
        let text = printed(&before_start(daemon, session));
        assert_eq!(text, "status 21\nRead-only file system\n", "{daemon}");
    }
}

#[test]
fn the_daemon_starts_when_the_disk_of_its_log_is_read_only() {
    let session = r#"
        set -e
        mkdir /run/ro; mount -t tmpfs -o ro none /run/ro
        sed -i "s, logfile: .*, logfile: /run/ro/log," /etc/corosync/corosync.conf
        start 2>&1
    "#;
    let text = printed(&before_start(SYSTOLE, session));
    assert!(text.contains("Read-only file system (30). Log lines are lost"), "{text}");
}

#[test]
fn memory_that_cannot_be_locked_is_named_in_a_warning() {
    let session = r#"
        set -e
        ulimit -l 64
        setpriv --bounding-set -sys_resource "$DAEMON"
        wait_until grep RLIMIT_MEMLOCK /run/log; grep RLIMIT_MEMLOCK /run/log
    "#;
    let text = printed(&before_start(SYSTOLE, session));
    assert!(text.contains("warning") && text.contains("not locking memory"), "{text}");
}

#[test]
fn a_full_dev_shm_refuses_new_clients_only_if_run_is_full_too() {
    let session = r#"
        set -e
        mount -o remount,size=16m /dev/shm
        start
        wait_until sh -c 'test -z "$(ls /dev/shm)"'
        cat /dev/zero >/dev/shm/filler 2>/dev/null || true
        /usr/sbin/corosync-cmapctl -g totem.version
        wait_until sh -c '! ls -d /run/qb-*'
        # This leaves room for the log, but not for a connection.
        mount -o remount,size=1m /run
        corosync-cmapctl -g totem.version >/dev/null 2>&1 || echo refused
        wait_until grep "in /dev/shm: No space left on device" /run/log
        rm /dev/shm/filler
        corosync-cmapctl -g totem.version
    "#;
    let version = "totem.version (u32) = 2\n";
    assert_eq!(printed(&before_start(SYSTOLE, session)), format!("{version}refused\n{version}"));
}
