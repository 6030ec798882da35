//! Bad conditions under which the cluster must keep working, without fencing or respawns.

use std::thread;
use std::time::{Duration, Instant};

use super::cluster::{SERVICE_STATE, SoakCluster};
use super::setup::{DISK_NAME, DISK_SIZE};
use super::{MEMBERS, REMOTE};
use crate::databases::fixture::wait_until;
use crate::disks;

/// The shortest time for which a condition lasts.
const DURATION: Duration = Duration::from_secs(15);
const FILLER: &str = "/var/lib/pacemaker/filler";
const CHANGE: &str = "crm_attribute --name soak-change --update $(date +%s%N)";

/// Runs two busy loops for each of the host's cores. They run in a node, to end with the lab.
pub(super) fn busy_cpus(cluster: &mut SoakCluster<'_>) {
    let spin = "while [ -e /tmp/busy ]; do :; done";
    let spawn =
        format!("for i in $(seq $((2 * $(nproc)))); do sh -c '{spin}' >/dev/null 2>&1 & done");
    cluster.shell(1, &format!("touch /tmp/busy; {spawn}"));
    keep_working(cluster);
    cluster.shell(1, "rm /tmp/busy");
}

pub(super) fn packet_loss(cluster: &mut SoakCluster<'_>) {
    let per_mille = cluster.pick(&["5", "10", "20"]);
    cluster.order(&["loss", per_mille]);
    keep_working(cluster);
    cluster.order(&["heal"]);
}

/// The longer delay makes the CIB manager treat its disk as unresponsive.
pub(super) fn slow_syncs(cluster: &mut SoakCluster<'_>) {
    let node = cluster.pick(&MEMBERS);
    let delay = cluster.pick(&["delay_enter=500000", "delay_enter=6000000"]);
    eprintln!("  n{node}: {delay}");
    cluster.lab.ok(node, &disks::inject(delay));
    keep_working(cluster);
    // The node has its own PID namespace, in which only this step runs strace.
    cluster.shell(node, "kill $(pidof strace) && while pidof strace; do sleep 0.1; done");
    wait_until(|| cluster.lab.run(node, CHANGE));
}

pub(super) fn full_disk(cluster: &mut SoakCluster<'_>) {
    let node = cluster.pick(&MEMBERS);
    // Never fill a file system of the host.
    cluster.shell(node, &format!("findmnt -no SOURCE /var/lib/pacemaker | grep ^{DISK_NAME}"));
    // The daemons free some space whenever they rotate a file, so the filler keeps growing.
    let append = format!("head -c {DISK_SIZE} /dev/zero >>{FILLER}");
    let fill = format!("while [ -e /tmp/full ]; do {append}; sleep 0.1; done; rm {FILLER}");
    cluster.shell(node, &format!("touch /tmp/full; sh -c '{fill}' >/dev/null 2>&1 &"));
    wait_until(|| cluster.lab.run(node, &format!("{CHANGE} 2>&1 | grep 'No space left'")));
    keep_working(cluster);
    cluster.shell(node, &format!("rm /tmp/full; while [ -e {FILLER} ]; do sleep 0.1; done"));
    wait_until(|| cluster.lab.run(node, CHANGE));
}

/// The cluster must recover a failed service and serve the client while the configuration changes.
fn keep_working(cluster: &mut SoakCluster<'_>) {
    let began = Instant::now();
    // One of the two nodes may refuse changes because of its disk.
    let writers = [cluster.primary(), cluster.pick_replica()];
    cluster.lab.inner().choose_writers(&writers).unwrap();
    cluster.allow_failure("service_monitor_");
    cluster.shell(REMOTE, &format!("rm {SERVICE_STATE}"));
    cluster.wait_for_service();
    thread::sleep(DURATION.saturating_sub(began.elapsed()));
    cluster.lab.inner().choose_writers(&[]).unwrap();
    cluster.verify(&MEMBERS);
}
