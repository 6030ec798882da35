#!/bin/bash
# ring-of-three.sh DIR PROGRAM
#
# Runs three nodes in their own network and mount namespaces, joined by a bridge.
# Each has Debian's corosync over udpu, and runs PROGRAM as hacluster in place of
# pacemaker-based, on a copy of DIR/cib.xml. Each node executes the lines written to
# DIR/do.N and writes their output to DIR/done.N. Run this with
# `unshare --pid --kill-child`, so that everything exits with the first process.
fail() { echo "$1" >&2; exit 99; }
ulimit -c 0
node() {
    number=$1 shared=$2 program=$3
    exec 7< "$shared" || fail "no folder $shared"
    for folder in /run /dev/shm /var/log /var/lib/pacemaker /var/lib/corosync /etc/corosync; do
        mount -t tmpfs -o mode=0755 none "$folder" || fail "cannot hide $folder"
    done
    chmod 1777 /dev/shm
    mkdir -p /var/log/pacemaker /var/lib/pacemaker/{cib,cores} /run/crm "/run/shared"
    mount --bind /proc/self/fd/7 /run/shared || fail "cannot bind $shared"
    # Keep the CIB's files on a real disk.
    mkdir -p "/run/shared/cib.$number"
    mount --bind "/run/shared/cib.$number" /var/lib/pacemaker/cib || fail "cannot bind the CIB's files"
    cp /run/shared/cib.xml /var/lib/pacemaker/cib/cib.xml
    chown -R hacluster:haclient /var/log/pacemaker /var/lib/pacemaker /run/crm
    ip link set lo up
    {
        echo "totem { version: 2
cluster_name: three
transport: udpu
}
nodelist {"
        for other in 1 2 3; do
            echo "node { ring0_addr: 10.9.0.$other
name: n$other
nodeid: $other
}"
        done
        echo "}
quorum { provider: corosync_votequorum
}
uidgid { gid: haclient
}
logging { to_stderr: no
to_syslog: no
}"
    } | sed 's/{ /{\n/' > /etc/corosync/corosync.conf
    corosync -f > /dev/null 2>&1 &
    for try in $(seq 600); do
        corosync-quorumtool -s 2>/dev/null | grep -q '^Nodes: *3$' && break
        [ "$try" = 600 ] && fail "n$number: no ring of three"
        sleep 0.05
    done
    setpriv --reuid hacluster --regid haclient --init-groups "$program" > /run/based.log 2>&1 &
    daemon=$!
    for try in $(seq 600); do
        cibadmin -Q -l > /dev/null 2>&1 && break
        [ "$try" = 600 ] && fail "n$number: based does not serve"
        sleep 0.05
    done
    touch "/run/shared/ready.$number"
    # shellcheck disable=SC2317 # the received commands call it
    cpu() { cat "/proc/$daemon/task/"*/schedstat | awk '{ sum += $1 } END { print sum }'; }
    while read -r line; do
        eval "$line" > "/run/shared/out.$number" 2>&1
        mv "/run/shared/out.$number" "/run/shared/done.$number"
    done < "/run/shared/do.$number"
}
if [ "$1" = node ]; then
    shift
    node "$@"
    exit
fi
shared=$1 program=$2
mount --make-rprivate / || fail "mount namespaces need root"
mount -t tmpfs none /run || fail "cannot hide /run"
ip link add name hub type bridge || fail "no bridge"
ip link set hub up
ip link set lo up
for number in 1 2 3; do
    mkfifo "$shared/do.$number"
    ip netns add "n$number" || fail "no node $number"
    ip link add name "v$number" type veth peer name eth0 netns "n$number" || fail "no link $number"
    ip link set "v$number" master hub up
    ip -n "n$number" addr add "10.9.0.$number/24" dev eth0
    ip -n "n$number" link set eth0 up
    ip netns exec "n$number" unshare --mount "$0" node "$number" "$shared" "$program" &
done
wait
