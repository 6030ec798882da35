//! Routine administration, which justifies no fencing and no failed action.

use super::cluster::SoakCluster;
use super::{MEMBERS, REMOTE, members_except};
use crate::databases::fixture::wait_until;
use crate::routine::operations::{distribute_new_key, push_command};

pub(super) fn switch_over(cluster: &mut SoakCluster<'_>) {
    let node = cluster.pick_replica();
    promote(cluster, node);
}

pub(super) fn promote(cluster: &mut SoakCluster<'_>, node: u32) {
    for options in ["--move --promoted", "--clear"] {
        // The checks query n1, which has certainly applied a change that it has acknowledged.
        cluster.shell(1, &format!("crm_resource -r db-clone {options} --node n{node}"));
        cluster.verify(&MEMBERS);
        assert_eq!(cluster.primary(), node);
    }
}

pub(super) fn restart(cluster: &mut SoakCluster<'_>) {
    let node = cluster.pick_victim(&[]);
    cluster.order(&["stop", &node.to_string()]);
    cluster.verify(&members_except(&[node]));
    cluster.lab.start_cluster(&[node]);
}

pub(super) fn restart_remote(cluster: &mut SoakCluster<'_>) {
    cluster.order(&["stop", &REMOTE.to_string()]);
    wait_until(|| cluster.lab.run(1, "crm_resource --locate -r service | grep 'on: n[1-5]'"));
    cluster.order(&["start", &REMOTE.to_string()]);
}

pub(super) fn stand_by(cluster: &mut SoakCluster<'_>) {
    let node = cluster.pick(&MEMBERS);
    cluster.administer(&format!("crm_attribute -N n{node} -n standby -v true"));
    cluster.verify(&members_except(&[node]));
    cluster.administer(&format!("crm_attribute -N n{node} -n standby -D"));
}

pub(super) fn maintain(cluster: &mut SoakCluster<'_>) {
    cluster.administer("crm_attribute -n maintenance-mode -v true");
    cluster.verify(&MEMBERS);
    cluster.administer("crm_attribute -n maintenance-mode -D");
}

pub(super) fn move_connection(cluster: &mut SoakCluster<'_>) {
    let command = |option: &str| format!("crm_resource -r n{REMOTE} {option}");
    let before = cluster.lab.ok(1, &command("--locate"));
    cluster.shell(1, &command("--ban"));
    cluster.verify(&MEMBERS);
    assert_ne!(cluster.lab.ok(1, &command("--locate")), before);
    cluster.shell(1, &command("--clear"));
}

pub(super) fn change_key(cluster: &mut SoakCluster<'_>) {
    distribute_new_key(cluster.lab.inner());
    cluster.administer("corosync-cfgtool -R");
}

pub(super) fn refresh(cluster: &mut SoakCluster<'_>) {
    let scope = cluster.pick(&["", "-r db", "-r address", "-r service"]);
    cluster.administer(&format!("crm_resource --refresh {scope}"));
}

/// Replacing the whole configuration could undo a promotion score that the agent has just written.
pub(super) fn push(cluster: &mut SoakCluster<'_>) {
    let node = cluster.pick(&MEMBERS);
    for (adds_extras, count) in [(true, 10), (false, 0)] {
        cluster.lab.ok(node, &push_command("resources", adds_extras));
        let is_done = format!("test $(crm_mon -1 | grep -c 'extra.*Started') = {count}");
        wait_until(|| cluster.lab.run(node, &is_done));
    }
}
