//! `docs/PROXMOX.md`, on Debian nodes that have only Corosync. `tests/c/replica.c` imitates
//! pmxcfs, and uses Debian's libcpg.

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use lab::{NET, NODE_SHARE, Spec};

use super::cluster::{Cluster, NODES, TIMEOUT};
use super::page::Page;
use crate::support::{compiled, wait_for};

const CONF: &str = "/etc/corosync/corosync.conf";

/// Replaces Debian's corosync with a package that, like Proxmox VE's, has no corosync.conf.
const MAKE_STAND_ALONE: &str = "
    apt-get download corosync
    dpkg-deb --raw-extract corosync_*.deb tree
    rm tree/etc/corosync/corosync.conf
    sed -i /corosync.conf$/d tree/DEBIAN/conffiles
    dpkg-deb -Znone --build tree stand-alone.deb
    apt-get purge -y corosync
    dpkg --install stand-alone.deb
    systemctl reset-failed";

#[test]
#[ignore = "long: switches three nodes with systemd and rolls them back"]
fn full_nodes_with_only_corosync_replicate_files_through_a_switch_and_a_rollback() {
    let mut spec = Spec::new(3);
    spec.members = vec![1, 2];
    let settings = [
        ("totem.config_version", "1"),
        ("totem.ip_version", "ipv4-6"),
        ("totem.link_mode", "passive"),
        ("totem.secauth", "on"),
        ("totem.token", ""),
        ("totem.token_coefficient", "125"),
    ];
    spec.corosync = settings.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    let cluster = Cluster::boot(spec);
    fs::copy(compiled("replica", &["-lcpg"]), cluster.lab.dir().share().join("replica")).unwrap();
    for node in NODES {
        cluster.run(node, "apt-get purge -y pacemaker-common pacemaker-resource-agents");
    }
    cluster.run(3, MAKE_STAND_ALONE);
    cluster.add_repository();
    let mut page = Page::read("PROXMOX.md");
    cluster.follow(&mut page, "Switch a node", 3);
    assert_eq!(cluster.systoles_packages(3), ["corosync", "systole-guard"]);
    cluster.run(3, &format!("test ! -e {CONF}"));
    assert_eq!(cluster.run(3, "systemctl show -P ActiveState corosync"), "inactive\n");

    for node in [1, 2] {
        start_replica(&cluster, node);
    }
    wait_for_round(&cluster, &[1, 2]);
    let third = format!("node {{\nnodeid: 3\nname: n3\nring0_addr: 10.{NET}.0.3\n}}\n");
    let conf = cluster.run(1, &format!("cat {CONF}"));
    let conf = conf.replace("nodelist {\n", &format!("nodelist {{\n{third}"));
    let mut versions = 2..;
    distribute_and_reload(&cluster, &conf, versions.next().unwrap(), &[1, 2]);
    start_replica(&cluster, 3);
    wait_for_round(&cluster, &NODES);

    let steps = [("Switch a node", 1), ("Switch a node", 2), ("Roll back", 1), ("Roll back", 3)];
    for ((section, node), version) in steps.into_iter().zip(versions) {
        page.repeat(section);
        cluster.follow(&mut page, section, node);
        let program = cluster.run(node, "/proc/$(pidof -s corosync)/exe -v");
        assert_eq!(program.contains("Systole"), section != "Roll back", "{program}");
        start_replica(&cluster, node);
        wait_for_round(&cluster, &NODES);
        distribute_and_reload(&cluster, &conf, version, &[node, node % 3 + 1, (node + 1) % 3 + 1]);
    }
    wait_for_round(&cluster, &NODES);
    assert_replicas_agree(&cluster);
    page.assert_finished();
}

/// Starts Corosync if necessary, and a replica whose files differ from the cluster's.
fn start_replica(cluster: &Cluster, node: u32) {
    let log = format!("{NODE_SHARE}/replica-n{node}");
    let script = format!(
        "systemctl start corosync
         echo started >>{log}
         systemd-run --quiet -p StandardOutput=append:{log} {NODE_SHARE}/replica"
    );
    cluster.run(node, &script);
}

fn log_of(cluster: &Cluster, node: u32) -> String {
    fs::read_to_string(cluster.lab.dir().share().join(format!("replica-n{node}"))).unwrap()
}

/// Waits until these nodes have synchronized with each other, and have applied writes since.
fn wait_for_round(cluster: &Cluster, nodes: &[u32]) {
    let synced = format!("synced {}", nodes.len());
    for node in nodes {
        let before = log_of(cluster, *node).lines().count();
        wait_for(&format!("the state transfer on n{node}"), TIMEOUT, || {
            let log = log_of(cluster, *node);
            let last_event = log.lines().rfind(|line| !line.starts_with("state "));
            last_event == Some(synced.as_str()) && log.lines().count() > before + 5
        });
    }
}

/// Writes corosync.conf on all nodes. One second later, the first running node reloads them all.
fn distribute_and_reload(cluster: &Cluster, conf: &str, version: u32, running: &[u32]) {
    let conf = conf.replace("config_version: 1", &format!("config_version: {version}"));
    fs::write(cluster.lab.dir().share().join("corosync.conf"), conf).unwrap();
    for node in NODES {
        cluster
            .run(node, &format!("cp {NODE_SHARE}/corosync.conf {CONF}.new; mv {CONF}.new {CONF}"));
    }
    std::thread::sleep(Duration::from_secs(1));
    cluster.run(running[0], "corosync-cfgtool -R");
    let is_loaded = format!("corosync-cmapctl -g totem.config_version | grep '= {version}$'");
    for node in running {
        wait_for("the reload", TIMEOUT, || cluster.try_run(*node, &is_loaded).is_ok());
    }
}

/// In each round of three members, all have the same files at the same version.
fn assert_replicas_agree(cluster: &Cluster) {
    let mut digests = BTreeMap::<String, Vec<String>>::new();
    for node in NODES {
        // A replica that has just started may be alone, and its writes are then discarded.
        let mut is_complete = false;
        // The last line may be incomplete.
        for line in log_of(cluster, node).split_inclusive('\n').filter_map(|l| l.strip_suffix('\n'))
        {
            match line.strip_prefix("state ").and_then(|state| state.split_once(' ')) {
                Some((version, digest)) if is_complete => {
                    digests.entry(version.into()).or_default().push(digest.into());
                }
                Some(_) => {}
                None => is_complete = line == "synced 3",
            }
        }
    }
    for (version, seen) in &digests {
        assert!(seen.iter().all(|digest| *digest == seen[0]), "version {version}: {seen:?}");
    }
    assert!(digests.values().filter(|seen| seen.len() >= 3).count() > 25, "{digests:?}");
}
