#!/bin/bash
# DRBD between n1 and n2. The replication link is cut, and then the primary is destroyed.
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/common.sh"

clear_history
on_each "n1 n2" "sed -i 's/usage-count yes/usage-count no/' /etc/drbd.d/global_common.conf
cat >/etc/drbd.d/r0.res <<END
resource r0 {
    device /dev/drbd0;
    disk /dev/vdb;
    meta-disk internal;
    net { protocol C; ping-timeout 50; }
    disk { fencing resource-and-stonith; }
    handlers {
        fence-peer /usr/lib/drbd/crm-fence-peer.sh;
        after-resync-target /usr/lib/drbd/crm-unfence-peer.sh;
    }
    on n1 { address 10.77.0.1:7789; }
    on n2 { address 10.77.0.2:7789; }
}
END
    drbdadm create-md r0; drbdadm up r0; sync"
on n1 "drbdadm wait-connect r0; drbdadm new-current-uuid --clear-bitmap r0/0
    drbdadm primary r0; mkfs.ext4 -q /dev/drbd0; drbdadm secondary r0"
on_each "n1 n2" drbdadm down r0

pcs="pcs -f drbd.xml"
on n1 pcs cluster cib drbd.xml
on n1 "$pcs resource create mirror ocf:linbit:drbd drbd_resource=r0 $operations role=Promoted \
    monitor interval=31s role=Unpromoted promotable clone-max=2 notify=true"
on n1 "$pcs resource create mirror_files ocf:heartbeat:Filesystem device=/dev/drbd0 \
    directory=/srv/mirror fstype=ext4 $operations"
on n1 "$pcs constraint location add no-drbd 'regexp%^mirror' n3 -INFINITY resource-discovery=never"
on n1 "$pcs constraint colocation add mirror_files with Promoted mirror-clone"
on n1 "$pcs constraint order promote mirror-clone then start mirror_files"
on n1 pcs cluster cib-push drbd.xml --config
settle

primary=$(quietly n3 crm_resource --quiet --locate --resource mirror_files)
secondary=$(another "$primary")
is_synchronized="drbdadm dstate r0 | grep -x UpToDate/UpToDate"
has_constraint="cibadmin --query --scope constraints | grep drbd-fence-by-handler"
await "both copies" quietly "$primary" "$is_synchronized"
start_writer "$primary" /srv/mirror/first first

# DRBD suspends writes until crm-fence-peer has banned the outdated copy from being promoted.
on "$secondary" "nft 'add table inet cut; add chain inet cut input { type filter hook input priority 0; }
    add rule inet cut input tcp dport 7789 drop; add rule inet cut input tcp sport 7789 drop'"
await "the constraint of crm-fence-peer" quietly n3 "$has_constraint"
await_writes first
on "$secondary" nft delete table inet cut
await "the resynchronization" quietly "$primary" "$is_synchronized"
await "the removal of the constraint" quietly n3 "cibadmin --query >/dev/null; ! ($has_constraint)"
settle

await_writes first
before=$(boot_id "$primary")
virsh destroy "$primary"
await "the file system on $secondary" quietly "$secondary" findmnt /srv/mirror
assert_no_loss "$secondary" /srv/mirror/first first
start_writer "$secondary" /srv/mirror/second second
await "the reboot of $primary" has_rebooted "$primary" "$before"
await "the resynchronization" quietly "$secondary" "$is_synchronized"
await_writes second
stop_writer "$secondary" second
settle
assert_fenced_once "$primary"

on n1 pcs resource disable mirror-clone
settle
