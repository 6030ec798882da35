#!/bin/bash
# sbd with a shared disk and a watchdog replaces the other fencing devices.
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/common.sh"

on_each "${nodes[*]}" "modprobe i6300esb; systemctl start pcsd"
on n1 pcs stonith level clear
for device in $(quietly n1 "stonith_admin --list-registered | grep -Eow 'power|disks'"); do
    on n1 pcs stonith delete "$device"
done
on n1 pcs stonith sbd device setup "device=$sbd_disk" watchdog-timeout=20 msgwait-timeout=40 --force
on n1 pcs stonith sbd enable "device=$sbd_disk" SBD_WATCHDOG_TIMEOUT=20 SBD_DELAY_START=yes
on n1 pcs cluster stop --all
on n1 pcs cluster start --all
settle
on n1 pcs stonith create poison fence_sbd "devices=$sbd_disk" power_timeout=60 \
    op monitor interval=10min
settle
on_each "${nodes[*]}" "systemctl --quiet is-active sbd; sync"
on n1 "crm_attribute --name have-watchdog --query --quiet | grep -x true"

before=$(boot_id n2)
on n1 pcs stonith fence n2
await "the reboot of n2" has_rebooted n2 "$before"
settle
# n2 dies before msgwait ends, so the DC also requests fencing. The fencer merges the requests,
# but the history lists both. Only the logs show how often the agent ran.
runs=$(for node in n1 n3; do quietly $node cat /var/log/pacemaker/pacemaker.log; done |
    grep -ac "Operation 'reboot' .*targeting n2 using poison returned" || true)
[ "$runs" = 1 ] || fail "fence_sbd ran $runs times for n2"
