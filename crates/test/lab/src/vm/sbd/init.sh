#!/bin/sh
# First process of the guest of `lab sbd`: a node with softdog, Debian's sbd in diskless mode,
# and the cluster software. It obeys a shell on its second serial line.
export PATH=/bin:/usr/sbin LD_LIBRARY_PATH=/lib/x86_64-linux-gnu
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
mkdir -p /dev/shm
mount -t tmpfs shm /dev/shm
mount -t tmpfs run /run
mkdir -p /run/crm /run/lock /run/resource-agents
chown hacluster:haclient /run/crm
while read -r module; do
	insmod "/modules/$module" || echo "LAB failed: insmod $module"
done < /modules/order
read -r name < /etc/hostname
hostname "$name"
ip link set lo up
ip link set eth0 up
ip addr add "$(grep " $name\$" /etc/hosts | grep -o '^[^ ]*')/24" dev eth0
busybox syslogd -O /dev/console
set -a
# shellcheck source=/dev/null
. /etc/settings
set +a
corosync -f > /run/corosync.out 2>&1 &
until corosync-cmapctl -g runtime.votequorum.this_node_id > /dev/null 2>&1; do sleep 1; done
sbd -p /run/sbd.pid watch
pacemakerd > /run/pacemakerd.out 2>&1 &
echo "LAB runs"
while :; do
	sh < /dev/ttyS1 > /dev/ttyS1 2>&1
	sleep 1
done
