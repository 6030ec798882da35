#!/bin/bash
# An NFS server on a shared volume fails over while n4 writes to it.
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/common.sh"

clear_history
# On Debian, the nfsserver agent uses the init script, which leaves nfsdcld running. That daemon
# keeps files on the shared volume open, so the stop would fail.
on_each "${nodes[*]}" "mkdir -p /etc/nfs.conf.d /etc/systemd/system/nfsdcld.service.d
    printf '[nfsd]\ngrace-time=20\nlease-time=20\n' >/etc/nfs.conf.d/grace.conf
    printf '[Unit]\nPartOf=nfs-server.service\n' >/etc/systemd/system/nfsdcld.service.d/stop.conf
    systemctl daemon-reload; sync"
on n1 "vgcreate --setautoactivation n nfs_vg $nfs_disk
    lvcreate --yes --extents 100%FREE --name data nfs_vg
    mkfs.ext4 -q /dev/nfs_vg/data
    mount /dev/nfs_vg/data /mnt; mkdir /mnt/export /mnt/info; umount /mnt
    vgchange --activate n nfs_vg"

create="pcs -f nfs.xml resource create --group nfs"
on n1 pcs cluster cib nfs.xml
on n1 "$create volume ocf:heartbeat:LVM-activate vgname=nfs_vg vg_access_mode=system_id $operations"
on n1 "$create files ocf:heartbeat:Filesystem device=/dev/nfs_vg/data directory=/srv/nfs \
    fstype=ext4 $operations"
on n1 "$create server ocf:heartbeat:nfsserver nfs_shared_infodir=/srv/nfs/info \
    nfs_no_notify=true $operations"
on n1 "$create export ocf:heartbeat:exportfs clientspec=10.77.0.0/24 directory=/srv/nfs/export \
    options=rw,sync,no_root_squash fsid=0 $operations"
on n1 "$create address ocf:heartbeat:IPaddr2 ip=10.77.0.100 cidr_netmask=24 $operations"
on n1 pcs cluster cib-push nfs.xml --config
settle

mount="mount -t nfs4 -o hard,timeo=100 10.77.0.100:/ /mnt"
on n4 "$mount"
start_writer n4 /mnt/records client
victim=$(quietly n1 crm_resource --quiet --locate --resource address)
before=$(boot_id "$victim")
virsh destroy "$victim"
await_writes client
await "the reboot of $victim" has_rebooted "$victim" "$before"
settle
assert_fenced_once "$victim"

# Mounting again empties the client's cache.
stop_writer n4 client
on n4 "umount /mnt; $mount"
assert_no_loss n4 /mnt/records client
on n4 umount /mnt
on n1 pcs resource disable nfs
settle
