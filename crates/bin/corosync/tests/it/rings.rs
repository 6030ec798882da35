//! Rings of three over IPv6: two Systole nodes and one with Debian's corosync.

use std::process::Command;

use crate::node::{SYSTOLE, UPSTREAM, printed};

/// Three nodes in separate network namespaces, connected by a bridge.
const RING: &str = r#"
set -e
mount --make-rprivate /; mount -t tmpfs none /run; mkdir -p /run/netns
ip link set lo up
ip link add hub type bridge; ip link set hub up
section() { echo "$1 {"; shift; for line in "$@"; do echo " $line"; done; echo "}"; }
conf() {
    section totem "version: 2" "cluster_name: six" "transport: $TRANSPORT" "ip_version: ipv6"
    echo "nodelist {"
    for n in 1 2 3; do section node "ring0_addr: fd00:9::$n" "name: n$n" "nodeid: $n"; done
    echo "}"
    section quorum "provider: corosync_votequorum"
    section logging "to_syslog: no" "to_stderr: no" "to_logfile: yes" "logfile: /run/log"
}
conf >/run/conf
node() {
    ip netns add n$1; ip link add p$1 type veth peer name eth0 netns n$1
    ip link set p$1 master hub up
    ip -n n$1 link set lo up; ip -n n$1 link set eth0 up
    ip -n n$1 addr add fd00:9::$1/64 dev eth0 nodad
    ip netns exec n$1 unshare --mount sh -c '
        mount --make-rprivate /
        for place in /etc/corosync /var/lib/corosync /dev/shm; do mount -t tmpfs none $place; done
        cp /run/conf /etc/corosync/corosync.conf; mount -t tmpfs none /run
        exec "$0" -f' "$2" &
    eval "pid$1=\$!"
}
on() { eval "p=\$pid$1"; shift; nsenter -t $p -m -n "$@"; }
ready() {
    for n in 1 2 3; do on $n corosync-quorumtool -s 2>/dev/null | grep -q "Nodes:  *3" || return 1; done
}
node 1 "$DAEMON"; node 2 "$DAEMON"; node 3 "$REFERENCE"
for try in $(seq 200); do ready && break; sleep 0.1; done
for n in 1 2 3; do on $n corosync-quorumtool -s | grep -E "Nodes:|Quorate:|Ring ID:" | sort >/run/s$n; done
cmp /run/s1 /run/s2; cmp /run/s1 /run/s3; cat /run/s1
keys() { on $1 corosync-cmapctl $2 | sed 's/ (.*//' | grep -v ipcs.service; }
for map in "" "-m stats"; do
    keys 1 "$map" >/run/k1; keys 3 "$map" >/run/k3; diff /run/k1 /run/k3
    wc -l </run/k1
done
on 1 corosync-cfgtool -a 3
for n in 1 2 3; do eval "kill \$pid$n"; done
wait
"#;

fn ring(transport: &str) -> String {
    let mut shell = Command::new("unshare");
    shell.args(["--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child", "sh", "-c"]);
    shell.arg(RING).env("DAEMON", SYSTOLE).env("REFERENCE", UPSTREAM).env("TRANSPORT", transport);
    printed(&shell.output().expect("unshare (Debian: util-linux) as root"))
}

/// Checks that the ring forms, and that both daemons have the same keys and statistics.
fn check(transport: &str) {
    let text = ring(transport);
    let lines: Vec<&str> = text.lines().collect();
    assert_eq!(lines[0], "Nodes:            3", "{text}");
    assert_eq!(lines[1], "Quorate:          Yes", "{text}");
    let keys: Vec<u32> = lines[3..5].iter().filter_map(|line| line.parse().ok()).collect();
    assert!(keys.len() == 2 && keys[0] > 100 && keys[1] > 30, "{text}");
    assert_eq!(lines[5], "fd00:9::3", "{text}");
}

#[test]
fn udpu_over_ipv6_with_upstream() {
    check("udpu");
}

#[test]
fn udp_over_ipv6_with_upstream() {
    check("udp");
}
