#!/bin/busybox sh
# The first process of a guest: configures the network and starts systemd from the disk.
# The kernel passes the addresses from its command line as environment variables.
# shellcheck shell=dash
set -eu
/bin/busybox --install -s /bin
export PATH=/bin
while read -r module; do
    # Modules for a CPU feature fail to load if the feature is missing.
    insmod "/modules/$module" || true
done </modules/order

ip address add "${lab_cluster:?}/24" dev eth0
ip address add "${lab_management:?}/24" dev eth1
ip link set eth0 up
ip link set eth1 up
ip route add default via "${lab_gateway:?}"

mkdir -p /dev /root
mount -t devtmpfs devtmpfs /dev
mount -t ext4 /dev/vda /root
exec switch_root /root /lib/systemd/systemd
