#!/bin/sh
# The first process of the qemu guest: it joins the lab's network and runs pacemaker-remoted.
set -eu
export PATH=/usr/sbin:/usr/bin
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
mkdir -p /dev/shm /var/log/pacemaker
mount -t tmpfs shm /dev/shm
while read -r module; do
    insmod "/modules/$module.ko"
done </modules/order

read -r name </etc/hostname
hostname "$name"
ip link set lo up
ip link set eth0 up
ip address add "$(awk -v name="$name" '$2 == name { print $1 }' /etc/hosts)/24" dev eth0

# The agents' journal reaches the host through the second serial port.
stty -F /dev/ttyS1 raw -echo clocal

PCMK_stderr=1 pacemaker-remoted || true
# The machine stays up without its daemon, as it would with a real init system.
exec sleep infinity
