//! Failures of nodes, daemons and services.

use std::thread::sleep;
use std::time::Duration;

use lab::format_nodes;

use super::cluster::SoakCluster;
use super::{MEMBERS, REMOTE, members_except, work};
use crate::databases::database::Database;
use crate::databases::fixture::{expect_equal, wait_until};
use crate::databases::postgresql::Postgresql;

/// A third of the token timeout.
const PAUSE: Duration = Duration::from_secs(1);
/// Within this time, the dependents of a killed daemon must have exited too.
const RESPAWN_TIME: Duration = Duration::from_secs(8);

pub(super) fn power_off_dc(cluster: &mut SoakCluster<'_>) {
    let node = cluster.dc();
    lose_members(cluster, &[node], &["kill", &node.to_string()]);
}

pub(super) fn power_off_primary(cluster: &mut SoakCluster<'_>) {
    let node = cluster.pick_victim(&[]);
    if node != cluster.primary() {
        work::promote(cluster, node);
    }
    lose_members(cluster, &[node], &["kill", &node.to_string()]);
}

pub(super) fn crash_node(cluster: &mut SoakCluster<'_>) {
    let node = cluster.pick_victim(&[]);
    let number = node.to_string();
    let faults: [&[&str]; 2] = [&["kill", &number], &["kill-daemon", &number, "corosync"]];
    let fault = cluster.pick(&faults);
    lose_members(cluster, &[node], fault);
}

pub(super) fn freeze(cluster: &mut SoakCluster<'_>) {
    let node = cluster.pick_victim(&[]);
    lose_members(cluster, &[node], &["freeze", &node.to_string()]);
}

pub(super) fn pause(cluster: &mut SoakCluster<'_>) {
    let node = cluster.pick(&MEMBERS).to_string();
    cluster.order(&["freeze", &node]);
    sleep(PAUSE);
    cluster.order(&["thaw", &node]);
}

/// A primary is only isolated alone. With a replica, it would acknowledge rows that the majority
/// never receives, which no cluster manager can prevent.
pub(super) fn partition(cluster: &mut SoakCluster<'_>) {
    let (primary, first) = (cluster.primary(), cluster.pick_victim(&[]));
    let mut minority = vec![first];
    if cluster.rng.chance(500) && first != primary {
        minority.push(cluster.pick_victim(&[primary, first]));
    }
    let majority = format!("{},{REMOTE}", format_nodes(&members_except(&minority)));
    lose_members(cluster, &minority, &["cut", &format_nodes(&minority), &majority]);
}

pub(super) fn power_off_remote(cluster: &mut SoakCluster<'_>) {
    lose_remote(cluster, &["kill", &REMOTE.to_string()]);
}

pub(super) fn silence_remote(cluster: &mut SoakCluster<'_>) {
    let (remote, members) = (REMOTE.to_string(), format_nodes(&MEMBERS));
    let faults: [&[&str]; 3] = [
        &["freeze", &remote],
        &["cut", &remote, &members],
        &["kill-daemon", &remote, "pacemaker-remoted"],
    ];
    let fault = cluster.pick(&faults);
    lose_remote(cluster, fault);
}

/// If the controller exits and needs more than a second to return, its node is fenced (CTRL-36).
pub(super) fn kill_subdaemon(cluster: &mut SoakCluster<'_>) {
    let node = cluster.pick_victim(&[]);
    let daemon = cluster.pick(&["based", "fenced", "execd", "attrd", "schedulerd", "controld"]);
    if daemon != "attrd" {
        cluster.trace.allow_fencing(&[node]);
    }
    if daemon == "based" {
        cluster.trace.expect_cib_restart(node);
    }
    cluster.allow_failure(&format!(" on n{node}:"));
    cluster.order(&["kill-daemon", &node.to_string(), &format!("pacemaker-{daemon}")]);
    // The audit accepts new processes only shortly after the kill, so it cannot wait for recovery.
    sleep(RESPAWN_TIME);
    cluster.lab.inner().audit().unwrap();
    cluster.wait_for_fencing_or_recovery(node);
    if cluster.trace.is_fenced(node) {
        rejoin(cluster, &[node]);
    }
}

/// A light node has no service manager, so the step starts the next pacemakerd.
pub(super) fn kill_pacemakerd(cluster: &mut SoakCluster<'_>) {
    let node = cluster.pick_victim(&[]);
    cluster.order(&["kill-daemon", &node.to_string(), "pacemakerd"]);
    cluster.lab.start_cluster(&[node]);
}

pub(super) fn stop_database(cluster: &mut SoakCluster<'_>) {
    let candidates = [cluster.primary(), cluster.pick_replica()];
    let node = cluster.pick(&candidates);
    cluster.allow_failure("db_monitor_");
    // SIGINT requests a fast shutdown. After a crash, the agent can fail to stop the server.
    cluster.shell(node, "kill -INT $(head -n 1 /var/lib/postgresql/lab/postmaster.pid)");
    let failure = "crm_mon --output-as=xml | grep '<failure .*db_monitor_'";
    wait_until(|| cluster.lab.run(node, failure));
}

fn lose_members(cluster: &mut SoakCluster<'_>, victims: &[u32], fault: &[&str]) {
    provoke_fencing(cluster, victims, fault);
    rejoin(cluster, victims);
}

fn lose_remote(cluster: &mut SoakCluster<'_>, fault: &[&str]) {
    cluster.allow_failure(&format!("n{REMOTE}_"));
    cluster.allow_failure(&format!(" on n{REMOTE}:"));
    provoke_fencing(cluster, &[REMOTE], fault);
}

/// A survivor keeps changing the configuration until the victims have been fenced.
fn provoke_fencing(cluster: &mut SoakCluster<'_>, victims: &[u32], fault: &[&str]) {
    let writer = cluster.pick(&members_except(victims));
    cluster.lab.inner().choose_writers(&[writer]).unwrap();
    cluster.trace.allow_fencing(victims);
    cluster.order(fault);
    for node in victims {
        let what = format!("n{node} is fenced");
        wait_until(|| expect_equal(&what, &cluster.trace.is_fenced(*node), &true));
    }
    cluster.lab.inner().choose_writers(&[]).unwrap();
    cluster.lab.order(&["heal"]);
}

/// Checks the database without the fenced nodes, and then rebuilds and starts them.
fn rejoin(cluster: &mut SoakCluster<'_>, fenced: &[u32]) {
    for (index, &node) in fenced.iter().enumerate() {
        cluster.verify(&members_except(&fenced[index..]));
        wait_until(|| cluster.lab.run(node, "true"));
        Postgresql.repair(cluster.lab, node);
        cluster.lab.start_cluster(&[node]);
    }
}
