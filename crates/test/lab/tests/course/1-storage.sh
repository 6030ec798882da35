#!/bin/bash
# An iSCSI target on n4 with three shared disks.
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/common.sh"

# The lab's own cluster configuration and its probe are not used.
on_each "n1 n2 n3 n4" "systemctl --quiet disable --now lab-probe
    rm -f /etc/corosync/corosync.conf /etc/corosync/authkey /etc/pacemaker/authkey \
        /var/lib/pacemaker/cib/cib.xml"

on n4 "targetcli <<END
/backstores/fileio create sbd /srv/sbd.img 16M write_back=false
/backstores/fileio create nfs /srv/nfs.img 256M write_back=false
/backstores/fileio create gfs /srv/gfs.img 256M write_back=false
/iscsi create $target
cd /iscsi/$target/tpg1
luns/ create /backstores/fileio/sbd
luns/ create /backstores/fileio/nfs
luns/ create /backstores/fileio/gfs
acls/ create iqn.2026-01.test.lab:n1
acls/ create iqn.2026-01.test.lab:n2
acls/ create iqn.2026-01.test.lab:n3
END"

# Unfencing needs the disks, so Pacemaker starts after the iSCSI login.
on_each "${nodes[*]}" "
    echo InitiatorName=iqn.2026-01.test.lab:\$(hostname) >/etc/iscsi/initiatorname.iscsi
    systemctl restart iscsid
    iscsiadm --mode discovery --type sendtargets --portal $portal
    iscsiadm --mode node --op update --name node.startup --value automatic
    iscsiadm --mode node --login
    mkdir -p /etc/systemd/system/resource-agents-deps.target.d
    printf '[Unit]\nWants=open-iscsi.service\nAfter=open-iscsi.service\n' \
        >/etc/systemd/system/resource-agents-deps.target.d/iscsi.conf
    sed -i 's/# system_id_source = .*/system_id_source = \"uname\"/' /etc/lvm/lvm.conf
    sync"
for node in "${nodes[@]}"; do
    await "the disks on $node" quietly "$node" ls "$sbd_disk" "$nfs_disk" "$gfs_disk"
done
