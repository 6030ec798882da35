#!/bin/sh
# Runs inside a node's root directory before it becomes a disk, and makes it boot as a guest.
# usage: configure.sh MARKER SHARE
set -eu
touch "$1"
echo "share $2 9p trans=virtio,version=9p2000.L,msize=262144 0 0" >/etc/fstab
# A PAM session starts a systemd instance, which takes seconds under emulation.
echo "UsePAM no" >/etc/ssh/sshd_config.d/lab.conf
# Under emulation, "pcs cluster setup" needs more than a minute, and has no option for that.
sed -i 's/^default_request_timeout = .*/default_request_timeout = 600/' \
    /usr/lib/python3/dist-packages/pcs/settings.py
# pcsd can also need more than systemd's 90 s to start.
echo DefaultTimeoutStartSec=600s >>/etc/systemd/system.conf

# The lab cannot write to the disk of a guest, so it leaves a new corosync.conf in the share.
cat >/etc/systemd/system/lab-nodelist.service <<END
[Unit]
Description=Install the corosync.conf that the lab wrote
Before=corosync.service
RequiresMountsFor=$2
ConditionPathExists=$2/corosync.conf.%H
[Service]
Type=oneshot
ExecStart=sh -c 'cat $2/corosync.conf.%H >/etc/corosync/corosync.conf && sync -f /etc && rm $2/corosync.conf.%H'
[Install]
WantedBy=multi-user.target
END

systemctl --quiet unmask systemd-udevd
systemctl --quiet enable lab-nodelist
# Users and resource agents start these when they need them.
systemctl --quiet disable pcsd pcsd-ruby sbd dlm lvmlockd lvmlocks drbd nfs-server \
    rtslib-fb-targetctl
systemctl --quiet mask libvirtd libvirtd.socket libvirtd-ro.socket libvirtd-admin.socket \
    libvirt-guests getty.target systemd-logind timers.target e2scrub_reap
