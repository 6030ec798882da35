#!/bin/sh
# Starts a node's daemons with Debian's sbd, without disks and without a watchdog device.
# usage: sbd.sh UNPACKED_PACKAGES cluster|remote
set -eu
cat >>/etc/default/pacemaker <<END
SBD_PACEMAKER=yes
SBD_WATCHDOG_DEV=/dev/null
SBD_WATCHDOG_TIMEOUT=10
SBD_SYNC_RESOURCE_STARTUP=yes
SBD_MOVE_TO_ROOT_CGROUP=no
END
set -a
# shellcheck source=/dev/null
. /etc/default/pacemaker
set +a
# sbd logs only to syslog. A node shares /dev with its host, so sbd gets its own.
mkdir -p /run/sbd-dev/shm
touch /run/sbd-dev/null /run/sbd-dev/urandom
setsid python3 -c '
import socket
log = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
log.bind("/run/sbd-dev/log")
while True:
    with open("/var/log/sbd.log", "ab") as file:
        file.write(log.recv(4096) + b"\n")
' >/dev/null 2>&1 </dev/null &
# Pacemaker recognizes sbd by its path.
mount -t overlay overlay -o "lowerdir=$1/usr/sbin:/usr/sbin" /usr/sbin
if [ "$2" = remote ]; then first=start; else first=start-corosync; fi
/usr/lib/systole-lab/lab __stack "$first"
# shellcheck disable=SC2016
LD_LIBRARY_PATH=$(dirname "$(find "$1" -name libaio.so.1)") setsid unshare --mount sh -ec '
    for name in null urandom shm; do mount --bind "/dev/$name" "/run/sbd-dev/$name"; done
    mount --rbind /run/sbd-dev /dev
    exec sbd -v -p /run/sbd.pid watch
' >/var/log/sbd.out 2>&1 </dev/null &
