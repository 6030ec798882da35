//! Debian's Ansible runs `tests/packages/cluster.yml` on n1, and reaches the nodes over ssh.

use std::fs;

use lab::{NET, NODE_SHARE, Spec};

use super::{STOP, apt_command};
use crate::guides::cluster::{Cluster, TIMEOUT};
use crate::packages::DAEMON_PIDS;
use crate::support::wait_for;

/// The pin of PACKAGES.md.
const PIN: &str = "Package: *\nPin: release o=Systole\nPin-Priority: 600\n";

#[test]
#[ignore = "long: runs Ansible on two nodes with systemd"]
fn full_nodes_get_a_cluster_from_the_repository() {
    let cluster = boot();
    cluster.add_repository();
    assert!(include_str!("../../../../../../docs/PACKAGES.md").contains(PIN));
    for node in cluster.nodes() {
        cluster.run(node, &format!("printf '{PIN}' > /etc/apt/preferences.d/systole"));
    }
    build_cluster(&cluster);
    cluster.nodes().for_each(|node| cluster.assert_runs_systole(node));
    assert_changes_nothing(&cluster, "");
}

#[test]
#[ignore = "long: runs Ansible on two nodes with systemd"]
fn full_nodes_are_left_unchanged_after_a_migration() {
    let cluster = boot();
    build_cluster(&cluster);
    assert_eq!(cluster.systoles_packages(1), [""; 0]);
    cluster.add_repository();
    for node in cluster.nodes() {
        cluster.run(node, &format!("{STOP}; {}", apt_command("Replace the nodes")));
        // No running daemon protects the packages now.
        assert_changes_nothing(&cluster, "--tags packages");
        cluster.run(node, "systemctl start corosync pacemaker");
        cluster.wait_for_status(node, "Online: [ n1 n2 ]");
    }
    cluster.run(1, "crm_resource --wait");

    let state = format!("{DAEMON_PIDS}; cibadmin --query --scope configuration");
    let before = [1, 2].map(|node| cluster.run(node, &state));
    assert_changes_nothing(&cluster, "");
    assert_eq!([1, 2].map(|node| cluster.run(node, &state)), before);
    cluster.nodes().for_each(|node| cluster.assert_runs_systole(node));
    cluster.assert_service_is_healthy();
}

/// Boots two nodes without cluster packages.
fn boot() -> Cluster {
    let cluster = Cluster::boot_offering(Spec::new(2), "ansible python3-apt");
    for node in cluster.nodes() {
        cluster.remove_debians_stack(node);
        cluster.run(node, "apt-get install -y --no-install-recommends python3-apt");
    }
    // Installing the package ansible would compile all of its collections, which takes minutes.
    let install = "
        apt-get install -y --no-install-recommends ansible-core
        apt-get download ansible
        dpkg-deb --fsys-tarfile ansible_*.deb |
            tar -C / -x ./usr/lib/python3/dist-packages/ansible_collections/community/general";
    cluster.run(1, install);
    let playbook = include_str!("../../packages/cluster.yml");
    fs::write(cluster.lab.dir().share().join("cluster.yml"), playbook).unwrap();
    cluster
}

fn build_cluster(cluster: &Cluster) {
    run_playbook(cluster, "");
    wait_for("the service", TIMEOUT, || cluster.nodes_with_address(100).len() == 1);
}

#[track_caller]
fn assert_changes_nothing(cluster: &Cluster, options: &str) {
    let output = run_playbook(cluster, options);
    assert_eq!(output.matches(" changed=0 ").count(), 2, "{output}");
}

fn run_playbook(cluster: &Cluster, options: &str) -> String {
    let command = format!(
        "export LC_ALL=C.UTF-8 ANSIBLE_PIPELINING=true ANSIBLE_HOST_KEY_CHECKING=false
         ansible-playbook -i n1,n2 -e address=10.{NET}.0.100 {options} {NODE_SHARE}/cluster.yml \
             </dev/null | cat
         exit ${{PIPESTATUS[0]}}"
    );
    let output = cluster.run(1, &command);
    eprintln!("{output}");
    output
}
