#!/bin/bash
# start.sh MODE FILES PROGRAM ARGUMENT...
#
# Becomes PROGRAM as hacluster, in network and mount namespaces of its own, with
# the folder FILES where the CIB's files lie; in MODE "cluster" beside Debian's
# corosync, a ring of one. Everything that is made here goes with the namespaces.
fail() { echo "$1" >&2; exit 99; }
ulimit -c 0
mode=$1
files=$2
shift 2
# A folder that is hidden below stays reachable by its descriptor.
exec 7< "$files" || fail "no folder $files"
mount --make-rprivate / || fail "mount namespaces need root"
mkdir -p /var/lib/corosync /etc/corosync
for folder in /run /dev/shm /var/log /var/lib/pacemaker /var/lib/corosync /etc/corosync; do
    mount -t tmpfs -o mode=0755 none "$folder" || fail "cannot hide $folder"
done
chmod 1777 /dev/shm
mkdir -p /var/log/{pacemaker,corosync,crmsh} /var/lib/pacemaker/{cib,cores,pengine,blackbox} /run/crm
mount --bind /proc/self/fd/7 /var/lib/pacemaker/cib || fail "cannot bind $files"
exec 7<&-
chown -R hacluster:haclient /var/log/pacemaker /var/lib/pacemaker /run/crm
ip link set lo up || fail "no loopback"
if [ "$mode" = cluster ]; then
    cat > /etc/corosync/corosync.conf <<CONF
totem {
	version: 2
	cluster_name: lone
	transport: udpu
}
nodelist {
	node {
		ring0_addr: 127.0.0.1
		name: lone
		nodeid: 1
	}
}
quorum {
	provider: corosync_votequorum
}
uidgid {
	gid: haclient
}
logging {
	to_stderr: no
	to_syslog: no
}
CONF
    # It ends when this process does, whatever program that is by then.
    setpriv --pdeathsig KILL corosync -f > /dev/null 2>&1 &
    for try in $(seq 500); do
        corosync-quorumtool -s > /dev/null 2>&1 && break
        [ "$try" = 500 ] && fail "corosync does not start"
        sleep 0.02
    done
fi
# Debian's calls setgroups in stand-alone mode, whoever it is.
exec setpriv --reuid hacluster --regid haclient --init-groups --inh-caps +setgid \
    --ambient-caps +setgid --pdeathsig KILL "$@"
