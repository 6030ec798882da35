#!/bin/sh
# Installs qemu and libvirt in a light node, and starts libvirtd.
# usage: libvirt.sh HYPERVISOR_PACKAGES
set -eu
packages=$1
cp -a --remove-destination "$packages/usr/." /usr
for libraries in "$packages"/lib/*-linux-gnu; do
    [ ! -d "$libraries" ] || cp -a --remove-destination "$libraries" /usr/lib
done
# The other drivers manage devices, storage and firewalls, which the guest does not use.
find /usr/lib/*/libvirt/connection-driver -name '*.so' ! -name '*_qemu.so' -delete
mkdir -p /etc/libvirt /var/log/libvirt /var/lib/lab-guest
cp "$packages"/boot/vmlinuz-* /var/lib/lab-guest/kernel

# libvirtd looks these names up before it reads its configuration.
getent group libvirt-qemu >/dev/null || groupadd --system libvirt-qemu
getent passwd libvirt-qemu >/dev/null || useradd --system --gid libvirt-qemu libvirt-qemu

# A light node has no polkit, cgroups or virtlogd, and shares the host's /dev.
cat >/etc/libvirt/libvirtd.conf <<END
auth_unix_ro = "none"
auth_unix_rw = "none"
unix_sock_rw_perms = "0700"
END
cat >/etc/libvirt/qemu.conf <<END
user = "root"
group = "root"
security_driver = "none"
dynamic_ownership = 0
remember_owner = 0
cgroup_controllers = []
namespaces = []
stdio_handler = "file"
END

# The node's address moves to a bridge, to which libvirt connects the guest.
address=$(ip -4 -brief address show eth0 | awk '{ print $3 }')
ip link add br0 address "$(cat /sys/class/net/eth0/address)" type bridge forward_delay 0
ip address flush dev eth0
ip link set eth0 master br0
ip address add "$address" dev br0
ip link set br0 up

# The guest's clock is not the host's, so the host timestamps the guest's journal. The agent waits
# for the acknowledgement, so that the time is earlier than anything that its result causes.
journal=/var/lib/lab-guest/journal
mkfifo $journal.in $journal.out
(
    exec <>$journal.out 1<>$journal.in 2>/dev/null
    while read -r _ node event; do
        echo "$(date +%s%N) $node $event" >>"/run/systole-lab/obs/$node.agents"
        echo written
    done
) &

libvirtd --daemon
