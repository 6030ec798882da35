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
# Pacemaker recognizes sbd by its path.
mount -t overlay overlay -o "lowerdir=$1/usr/sbin:/usr/sbin" /usr/sbin
if [ "$2" = remote ]; then first=start; else first=start-corosync; fi
/usr/lib/systole-lab/lab __stack "$first"
LD_LIBRARY_PATH=$(dirname "$(find "$1" -name libaio.so.1)") \
    setsid sbd -v -p /run/sbd.pid watch >/var/log/sbd.out 2>&1 </dev/null &
