# shellcheck shell=bash
# What the chapters share. They run on the hypervisor of a libvirt lab with four nodes: n1 to n3
# form the cluster, and n4 is the iSCSI target and the NFS client. COURSE_PACKAGE names the package
# that has installed pacemakerd.
# shellcheck disable=SC2034 # The chapters use these variables.
set -euo pipefail
nodes=(n1 n2 n3)
# Guests see this directory as $guest_course.
course=$(dirname "${BASH_SOURCE[0]}")
guest_course=/run/systole-lab/course
target=iqn.2026-01.test.lab:disks
portal=10.77.250.4
sbd_disk=/dev/disk/by-path/ip-$portal:3260-iscsi-$target-lun-0
nfs_disk=${sbd_disk%0}1
gfs_disk=${sbd_disk%0}2
# Emulated guests are too slow for the timeouts that agents advise, so these resources get the
# cluster's default timeout.
operations="--no-default-ops op monitor interval=30s"

# on NODE COMMAND...: logs a shell command and runs it on a node.
on() {
    echo "[${SECONDS}s] $1# ${*:2}" >&2
    quietly "$@"
}

quietly() {
    ssh -n "$1" "set -e; ${*:2}"
}

# on_each "NODE..." COMMAND...: runs a command on several nodes at once.
on_each() {
    local node job jobs=()
    for node in $1; do
        on "$node" "${@:2}" &
        jobs+=($!)
    done
    for job in "${jobs[@]}"; do
        wait "$job"
    done
}

# await WHAT COMMAND...: waits until a command succeeds.
await() {
    local deadline=$((SECONDS + 600))
    echo "[${SECONDS}s] waiting for $1" >&2
    until "${@:2}" >/dev/null 2>&1; do
        ((SECONDS < deadline)) || fail "timed out waiting for $1"
        sleep 3
    done
}

fail() {
    echo "FAILED: $1" >&2
    exit 1
}

# others NODE: prints the other cluster nodes.
others() {
    printf '%s\n' "${nodes[@]}" | grep -vx "$1" | xargs
}

# another NODE: prints one other cluster node.
another() {
    others "$1" | cut -d ' ' -f 1
}

boot_id() {
    quietly "$1" cat /proc/sys/kernel/random/boot_id
}

# has_rebooted NODE OLD_BOOT_ID
has_rebooted() {
    local id
    id=$(boot_id "$1") && [ "$id" != "$2" ]
}

# Waits until all nodes are online and the cluster is idle. No action may have failed.
settle() {
    local status online="Online: [ n1 n2 n3 ]"
    await "three online nodes" quietly n1 "crm_mon -1 | grep -F '$online'"
    on n1 crm_resource --wait --timeout 600s
    status=$(quietly n1 crm_mon -1)
    # Fencing erases the failure that caused it.
    [[ $status == *"$online"* ]] || fail "a node was lost: $status"
    [[ $status != *"Failed "* && $status != *FAILED* ]] || fail "actions have failed: $status"
}

# assert_fenced_once NODE: checks the fencing history. It ignores DLM's request for the same loss.
assert_fenced_once() {
    local history
    history=$(quietly "$(another "$1")" stonith_admin --history "$1" --verbose --output-as=xml)
    [ "$(grep -v 'client="stonith-api' <<<"$history" |
        grep -Ec 'action="(reboot|off)".*status="success"')" = 1 ] ||
        fail "$1 was not fenced exactly once: $history"
}

# Makes the fencing history count from now on.
clear_history() {
    on n1 "stonith_admin --cleanup --history '*'"
}

# start_writer NODE FILE NAME: appends records to FILE until stop_writer.
start_writer() {
    : >"$course/$3.acknowledged"
    on "$1" systemd-run --quiet --unit "writer-$3" \
        sh "$guest_course/writer.sh" "$2" "$guest_course/$3.acknowledged"
    await_writes "$3"
}

# stop_writer NODE NAME: fails if the writer has exited, which it does after an I/O error.
stop_writer() {
    on "$1" "systemctl --quiet is-active writer-$2; systemctl stop writer-$2"
}

# await_writes NAME: waits for ten more acknowledged records.
await_writes() {
    await "writes by $1" has_written "$1" $(($(wc -l <"$course/$1.acknowledged") + 10))
}

has_written() {
    [ "$(wc -l <"$course/$1.acknowledged")" -ge "$2" ]
}

# assert_no_loss NODE FILE NAME: the file, as the node reads it, has every acknowledged record.
assert_no_loss() {
    local lost acknowledged=$course/$3.acknowledged
    quietly "$1" cat "$2" >"$course/$3.stored"
    lost=$(comm -23 <(sort "$acknowledged") <(sort -u "$course/$3.stored"))
    [ -z "$lost" ] || fail "$2 on $1 lacks acknowledged records: $lost"
    echo "$3: all $(wc -l <"$acknowledged") acknowledged records are stored" >&2
}
