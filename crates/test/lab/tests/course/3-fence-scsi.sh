#!/bin/bash
# fence_scsi: a fenced node cannot write until it has rejoined and is unfenced.
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/common.sh"

write="dd if=/dev/zero of=$nfs_disk bs=4k count=1 oflag=direct conv=nocreat status=none"
registered_keys() {
    quietly n1 sg_persist --no-inquiry --in --read-keys "$nfs_disk" | grep -c '^ *0x'
}

# With Pacemaker 2.1.5, any unfencing of a slow node can fail with "No fence device", and the DC
# retries it only at the next recheck. Systole must pass with the default interval.
if [ "$COURSE_PACKAGE" = pacemaker ]; then
    on n1 crm_attribute --name cluster-recheck-interval --update 60s
fi
clear_history
on n1 pcs stonith disable power
on n1 pcs stonith create disks fence_scsi "devices=$nfs_disk,$gfs_disk" pcmk_host_list=n1,n2,n3 \
    pcmk_reboot_action=off meta provides=unfencing op monitor interval=10min
settle
[ "$(registered_keys)" = 3 ] || fail "not all nodes are unfenced"
on n2 "$write; sync"

on n1 pcs stonith fence n2
[ "$(registered_keys)" = 2 ] || fail "the key of n2 is still registered"
on n2 "! $write"
on n3 "$write"

virsh reset n2
await "the unfencing of n2" quietly n2 "$write"
settle
assert_fenced_once n2

# From here on, a node loses the disks and then reboots.
on n1 pcs stonith enable power
on n1 pcs stonith level add 1 "'regexp%n[123]'" disks power
settle
