#!/bin/bash
# GFS2 on all nodes. One is destroyed, and the others go on writing.
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/common.sh"

clear_history
on_each "${nodes[*]}" "sed -i 's/# use_lvmlockd = 0/use_lvmlockd = 1/' /etc/lvm/lvm.conf; sync"
on n1 pcs property set no-quorum-policy=freeze
create="pcs -f gfs.xml resource create"
on n1 pcs cluster cib gfs.xml
on n1 "$create --group locking dlm ocf:pacemaker:controld $operations on-fail=fence"
on n1 "$create --group locking lvmlockd ocf:heartbeat:lvmlockd $operations on-fail=fence"
on n1 pcs -f gfs.xml resource clone locking interleave=true
on n1 pcs cluster cib-push gfs.xml --config
settle

on n1 "vgcreate --shared shared_vg $gfs_disk
    lvcreate --yes --activate sy --extents 100%FREE --name data shared_vg
    mkfs.gfs2 -O -q -j 3 -J 16 -p lock_dlm -t course:shared /dev/shared_vg/data"
on n1 pcs cluster cib gfs.xml
on n1 "$create --group shared shared_volume ocf:heartbeat:LVM-activate vgname=shared_vg \
    lvname=data activation_mode=shared vg_access_mode=lvmlockd $operations"
on n1 "$create --group shared shared_files ocf:heartbeat:Filesystem device=/dev/shared_vg/data \
    directory=/srv/shared fstype=gfs2 options=noatime $operations on-fail=fence"
on n1 pcs -f gfs.xml resource clone shared interleave=true
on n1 pcs -f gfs.xml constraint order start locking-clone "then" shared-clone
on n1 pcs -f gfs.xml constraint colocation add shared-clone with locking-clone
on n1 pcs cluster cib-push gfs.xml --config
settle

is_mounted="findmnt --types gfs2 /srv/shared"
on_each "${nodes[*]}" "$is_mounted; sync"
for node in "${nodes[@]}"; do
    start_writer "$node" "/srv/shared/$node" "$node"
done
victim=$(quietly n1 crmadmin --quiet --dc_lookup)
before=$(boot_id "$victim")
virsh destroy "$victim"
await "the reboot of $victim" has_rebooted "$victim" "$before"
for node in $(others "$victim"); do
    await_writes "$node"
    stop_writer "$node" "$node"
done
# The victim held the lock of its file, so this read needs its journal to be replayed.
assert_no_loss "$(another "$victim")" "/srv/shared/$victim" "$victim"
settle
assert_fenced_once "$victim"
on "$victim" "$is_mounted"
for node in $(others "$victim"); do
    assert_no_loss "$victim" "/srv/shared/$node" "$node"
done

on n1 pcs resource disable shared-clone locking-clone
settle
