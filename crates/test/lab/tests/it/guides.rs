//! The commands of `docs/INSTALL.md`, `docs/MIGRATION.md` and `docs/PROXMOX.md`, run as written on
//! nodes with systemd that have Debian's packages alone.
//!
//! Each test runs every `sh` block of its page, and waits where the page tells the reader to.

pub(crate) mod cluster;
pub(crate) mod page;
mod proxmox;

use std::path::{Path, PathBuf};

use lab::{NET, Spec};

use crate::support::wait_for;
use cluster::{ADDRESS_AGENT, BOOT_MARK, Cluster, NODES, TIMEOUT, with_a_service};
use page::Page;

#[test]
#[ignore = "long: installs on three nodes with systemd and builds a cluster with pcs"]
fn full_nodes_follow_the_install_guide() {
    let cluster = Cluster::boot(Spec::new(3));
    for node in NODES {
        cluster.remove_debians_stack(node);
    }
    let mut page = cluster.add_repository();
    page.skip("Two nodes");
    cluster.follow(&mut page, "Install", 1);
    cluster.follow(&mut page, "Create the cluster", 1);
    cluster.follow(&mut page, "Create the cluster", 1);
    cluster.wait_for_status(1, "Online: [ n1 n2 n3 ]");
    let encrypted = cluster.run(2, "corosync-cmapctl -g totem.crypto_cipher");
    assert!(encrypted.ends_with("= aes256\n"), "{encrypted}");

    cluster.follow(&mut page, "Configure fencing", 1);
    cluster.follow(&mut page, "Configure fencing", 1);
    let has_booted = format!("test ! -e {BOOT_MARK} && systemctl is-active pcsd");
    wait_for("n3 to be reset", TIMEOUT, || cluster.try_run(3, &has_booted).is_ok());
    wait_for("pcsd on n3", TIMEOUT, || cluster.try_run(1, "pcs status pcsd n3").is_ok());
    cluster.follow(&mut page, "Configure fencing", 1);
    cluster.wait_for_status(1, "Online: [ n1 n2 n3 ]");
    NODES.iter().for_each(|node| cluster.assert_runs_systole(*node));

    cluster.follow(&mut page, "Add resources", 1);
    cluster.follow(&mut page, "Add resources", 1);
    for (resource, host) in [("web-app", 100), ("mail-app", 101)] {
        let located = cluster.run(1, &format!("crm_resource --locate --resource {resource}"));
        assert!(located.contains("is running on"), "{located}");
        assert_eq!(cluster.nodes_with_address(host).len(), 1, "the address of {resource}");
    }

    cluster.follow(&mut page, "Uninstall", 1);
    cluster.follow(&mut page, "Uninstall", 1);
    for node in NODES {
        cluster.run(node, "test ! -e /usr/sbin/corosync -a ! -e /usr/lib/systole");
    }
    page.assert_finished();
}

#[test]
#[ignore = "long: installs on two nodes with systemd and builds a cluster with pcs"]
fn full_nodes_follow_the_two_node_recipe() {
    let cluster = Cluster::boot(Spec::new(2));
    for node in cluster.nodes() {
        cluster.remove_debians_stack(node);
        cluster.run(node, &format!("ip address add 10.{NET}.1.{node}/24 dev eth0"));
    }
    let mut page = cluster.add_repository();
    cluster.follow(&mut page, "Install", 1);
    cluster.follow(&mut page, "Create the cluster", 1);
    // The block ends with `systole check`, which fails on any finding.
    cluster.follow(&mut page, "Two nodes", 1);
    cluster.run(2, "systole check");

    cluster.run(1, "pcs resource move web-ip n2; crm_resource --wait");
    assert_eq!(cluster.nodes_with_address(100), [2]);
    cluster.run(2, "nft 'add table ip cut; add chain ip cut in { type filter hook input priority 0; policy drop; }
                    add chain ip cut out { type filter hook output priority 0; policy drop; }'");
    let has_booted = format!("test ! -e {BOOT_MARK}");
    wait_for("n2 to be reset", TIMEOUT, || cluster.try_run(2, &has_booted).is_ok());
    wait_for("the failover", TIMEOUT, || cluster.nodes_with_address(100) == [1]);
    cluster.run(1, &format!("test -e {BOOT_MARK}"));
}

#[test]
#[ignore = "long: migrates three nodes with systemd, rolls them back and migrates them again"]
fn full_nodes_follow_the_migration_guide() {
    let mut spec = with_a_service(3);
    spec.transport = "udpu".into();
    let cluster = Cluster::boot(spec);
    cluster.lab.start_stack(&NODES).unwrap();
    cluster.wait_for_status(1, "Online: [ n1 n2 n3 ]");
    cluster.run(1, "crm_attribute --type rsc_defaults --name resource-stickiness --update 100");
    wait_for("the service", TIMEOUT, || cluster.nodes_with_address(100).len() == 1);
    cluster.run(1, "crm_resource --wait");
    cluster.add_repository();

    let mut page = Page::read("MIGRATION.md");
    cluster.follow(&mut page, "Check the cluster", 1);
    cluster.follow(&mut page, "Check the cluster", 1);
    let refused =
        cluster.try_run(1, "apt-get install -y -t systole corosync pacemaker").unwrap_err();
    assert!(refused.contains("while pacemakerd is running"), "{refused}");
    switch_to_knet(&cluster, &mut page);

    for section in ["Replace the nodes", "Roll back", "Replace the nodes"] {
        for node in NODES {
            swap_programs(&cluster, &mut page, section, node);
        }
        cluster.run(1, "cibadmin --query --xpath \"/cib[@crm_feature_set='3.16.1']\"");
    }

    let stops = NODES.map(|node| cluster.stops_on(node));
    cluster.follow(&mut page, "Feature sets", 1);
    let raised = "cibadmin --query --xpath \
                  \"/cib[@crm_feature_set='3.19.6'][@validate-with='pacemaker-3.10']\"";
    wait_for("the new feature set and schema", TIMEOUT, || cluster.try_run(2, raised).is_ok());
    cluster.wait_for_status(1, "Online: [ n1 n2 n3 ]");
    cluster.assert_service_is_healthy();
    assert_eq!(NODES.map(|node| cluster.stops_on(node)), stops);
    page.assert_finished();
}

#[test]
#[ignore = "long: migrates three nodes with systemd and rolls them back"]
fn full_nodes_with_the_defaults_of_pcs_migrate_and_roll_back() {
    migrate_cluster_made_by_pcs(Spec::new(3), 1, |node| format!("n{node}"));
}

#[test]
#[ignore = "long: migrates three nodes with systemd and rolls them back"]
fn full_nodes_with_two_knet_links_migrate_and_roll_back() {
    migrate_cluster_made_by_pcs(Spec::new(3), 2, |node| {
        format!("n{node} addr=10.{NET}.0.{node} addr=10.{NET}.1.{node}")
    });
}

/// `argument` returns the words of `pcs cluster setup` for one node.
pub(crate) fn migrate_cluster_made_by_pcs(
    mut spec: Spec,
    links: usize,
    argument: fn(u32) -> String,
) {
    spec.agents = vec![ADDRESS_AGENT.into()];
    let cluster = Cluster::boot(spec);
    for node in NODES {
        cluster.run(node, "systemctl start pcsd");
        cluster.run(node, "rm /etc/corosync/corosync.conf /var/lib/pacemaker/cib/*");
        cluster.run(node, &format!("ip address add 10.{NET}.1.{node}/24 dev eth0"));
    }
    let nodes = NODES.map(argument).join(" ");
    let setup = format!(
        "pcs host auth n1 n2 n3 -u hacluster -p hacluster
         pcs cluster setup site {nodes} --start --wait=120
         pcs stonith create power fence_lab pcmk_host_list=n1,n2,n3
         pcs resource defaults update resource-stickiness=100
         pcs resource create vip {ADDRESS_AGENT} ip=10.{NET}.0.100 cidr_netmask=24 --wait=120"
    );
    cluster.run(1, &setup);
    cluster.add_repository();

    let mut page = Page::read("MIGRATION.md");
    cluster.follow(&mut page, "Check the cluster", 1);
    cluster.follow(&mut page, "Check the cluster", 1);
    for section in ["Replace the nodes", "Roll back"] {
        for node in NODES {
            swap_programs(&cluster, &mut page, section, node);
            let is_connected = |node: &u32| {
                let shown = cluster.run(*node, "corosync-cfgtool -n");
                shown.matches("enabled connected").count() == 2 * links
            };
            wait_for("every link", TIMEOUT, || NODES.iter().all(is_connected));
        }
    }
    assert!(NODES.iter().any(|node| cluster.stops_on(*node) > 0), "no stop was journalled");
}

fn switch_to_knet(cluster: &Cluster, page: &mut Page) {
    let section = "Change the transport";
    let stops = NODES.map(|node| cluster.stops_on(node));
    for _ in 0..4 {
        cluster.follow(page, section, 1);
    }
    cluster.wait_for_status(1, "Online: [ n1 n2 n3 ]");
    let is_found = || cluster.try_run(1, "crm_mon -1 | grep 'vip.*Started'").is_ok();
    wait_for("the probe of the service", TIMEOUT, is_found);
    cluster.follow(page, section, 1);
    cluster.assert_service_is_healthy();
    assert_eq!(NODES.map(|node| cluster.stops_on(node)), stops, "the service was stopped");
}

/// Migrates or rolls back one node. The service may stop on that node only.
fn swap_programs(cluster: &Cluster, page: &mut Page, section: &str, node: u32) {
    let stops_elsewhere = || -> Vec<usize> {
        NODES.iter().filter(|other| **other != node).map(|n| cluster.stops_on(*n)).collect()
    };
    let stops = stops_elsewhere();
    page.repeat(section);
    cluster.follow(page, section, node);
    let owners = cluster.nodes_with_address(100);
    assert!(owners.len() == 1 && owners != [node], "n{node} is in standby: {owners:?}");
    cluster.follow(page, section, node);
    cluster.wait_for_status(node, &format!("Node n{node}: standby"));
    cluster.follow(page, section, node);
    cluster.wait_for_status(node, "Online: [ n1 n2 n3 ]");
    if section == "Roll back" {
        cluster.assert_has_debians_files(node);
    } else {
        cluster.assert_runs_systole(node);
    }
    cluster.assert_service_is_healthy();
    assert_eq!(stops_elsewhere(), stops, "{section}: n{node} disturbed another node");
}

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..")
}
