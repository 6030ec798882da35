#!/bin/bash
# A cluster with pcs's defaults, fenced through the hypervisor.
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/common.sh"

# Under emulation, "systemctl list-unit-files" can exceed the D-Bus timeout of 25 s, and pcs then
# reports that Pacemaker is not installed. pcs clears the environment, so it needs a wrapper.
on_each "${nodes[*]}" "printf '#!/bin/sh\nSYSTEMD_BUS_TIMEOUT=600 exec /bin/systemctl \"\$@\"\n' |
        install /dev/stdin /usr/local/bin/slow-systemctl
    sed -i 's,/bin/systemctl,/usr/local/bin/slow-systemctl,' \
        /usr/lib/python3/dist-packages/pcs/settings.py
    systemctl start pcsd"
on n1 pcs host auth "${nodes[@]}" -u hacluster -p hacluster
on n1 pcs cluster setup course "${nodes[@]}" --enable --start
# An idle pcsd polls, which takes much of an emulated guest's time.
on_each "${nodes[*]}" systemctl stop pcsd pcsd-ruby
on n1 grep -q "'transport: knet'" /etc/corosync/corosync.conf
settle

on n1 pcs property set stonith-timeout=180s
on n1 pcs resource op defaults update timeout=180s
on n1 pcs resource defaults update resource-stickiness=100
on n1 pcs stonith create power fence_virsh ip=10.77.250.254 username=root \
    identity_file=/root/.ssh/id_rsa pcmk_host_list=n1,n2,n3 op monitor interval=10min
settle

on_each "${nodes[*]}" sync
before=$(boot_id n3)
on n1 pcs stonith fence n3
await "the reboot of n3" has_rebooted n3 "$before"
settle
assert_fenced_once n3
