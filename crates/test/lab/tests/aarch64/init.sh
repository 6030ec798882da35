#!/bin/sh
# The first process of the Arm guest. It installs Systole's packages, takes the configuration and
# the address of the node n3, starts the cluster, and serves a shell on port 7000.
set -eu
export PATH=/usr/sbin:/usr/bin
mount -t proc proc /proc
mount -o remount,size=80% /
mount -t sysfs sysfs /sys
mount -t devtmpfs devtmpfs /dev
mkdir -p /dev/shm
mount -t tmpfs tmpfs /dev/shm
for module in virtio virtio_ring virtio_mmio failover net_failover virtio_net; do
    insmod "/modules/$module.ko"
done
hostname n3
ip link set lo up
ip link set eth0 up
ip address add 10.77.0.3/24 dev eth0
socat -t 600 TCP-LISTEN:7000,fork EXEC:/bin/sh,stderr &
# The shell stays available for a diagnosis if a step fails.
trap wait EXIT

# The files of the dependencies are there, but dpkg has no record of them.
dpkg --install --force-depends /packages/*.deb
systemd-tmpfiles --create resource-agents.conf
cp /node/hosts /etc
cp /node/corosync.conf /node/authkey /etc/corosync
corosync
pacemakerd &
tail -F /var/log/pacemaker/pacemaker.log | grep --line-buffered -E "(warning|error|crit):" &
echo "The cluster software has started."
