# shellcheck shell=bash
# Sourced by a test script. Runs that script again in private namespaces, in which changes to the
# file systems are lost at the exit, and defines helpers for a cluster of one node on loopback.

if [ -z "${IS_PRIVATE_NODE:-}" ]; then
    IS_PRIVATE_NODE=1 exec unshare --mount --net --pid --uts --ipc --fork --kill-child --mount-proc \
        bash "$0" "$@"
fi

set -eEuo pipefail
trap 'echo "line $LINENO failed: $BASH_COMMAND" >&2' ERR
mount -t tmpfs layers /mnt
for directory in etc root usr var; do
    mkdir -p "/mnt/$directory/upper" "/mnt/$directory/work"
    mount -t overlay overlay "/$directory" \
        -o "lowerdir=/$directory,upperdir=/mnt/$directory/upper,workdir=/mnt/$directory/work"
done
mount -t tmpfs run /run
mount -t tmpfs shm /dev/shm
[ ! -e /proc/sysrq-trigger ] || mount --bind /dev/null /proc/sysrq-trigger
rm -rf /var/lib/corosync/* /var/lib/pacemaker/{cib,events,pengine}/* /var/log/pacemaker/*.log*
ip link set lo up
hostname n1
export HOME=/root PATH=/usr/sbin:/usr/bin TMPDIR=/run/test
mkdir "$TMPDIR"
cd "$TMPDIR"

fail() {
    echo "$*" >&2
    exit 1
}

# assert_equal ACTUAL EXPECTED
assert_equal() { [ "$1" = "$2" ] || fail "line ${BASH_LINENO[0]}: expected [$2], got [$1]"; }

# assert_has TEXT PATTERN
assert_has() { grep -qE -e "$2" <<<"$1" || fail "line ${BASH_LINENO[0]}: no [$2] in: $1"; }

wait_for() {
    local deadline=$((SECONDS + 120))
    until "$@" >/dev/null 2>&1; do
        [ $SECONDS -lt $deadline ] || fail "timed out: $*"
        sleep 0.2
    done
}

has_status() { timeout 10 crm_mon -1 | grep -e "$1"; }
is_stopped() { ! pidof "$1"; }

write_corosync_conf() {
    cat >/etc/corosync/corosync.conf <<'CONF'
totem {
    version: 2
    cluster_name: test
    transport: udpu
}
nodelist {
    node {
        ring0_addr: 127.0.0.1
        name: n1
        nodeid: 1
    }
}
quorum {
    provider: corosync_votequorum
}
system {
    sched_rr: no
    move_to_root_cgroup: no
}
CONF
}

start_cluster() {
    install -d -o hacluster -g haclient /run/crm
    corosync
    wait_for corosync-quorumtool -s
    pacemakerd >/dev/null 2>&1 &
    wait_for has_status 'DC: n1'
}

stop_cluster() {
    for daemon in pacemakerd corosync; do
        kill "$(pidof -s $daemon)"
        wait_for is_stopped $daemon
    done
}

# add_dummy ID [XML]
add_dummy() {
    crm_attribute --name stonith-enabled --update false
    cibadmin --create --scope resources --xml-text \
        "<primitive id='$1' class='ocf' provider='pacemaker' type='Dummy'>${2:-}</primitive>"
    wait_for has_status "$1.*Started n1"
}
