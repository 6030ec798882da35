//! Migration from Debian 11 (Pacemaker 2.0.5), and from clusters that are older than that.

mod cluster;

use std::process::Command;
use std::time::Duration;

use lab::{Mix, NODE_SHARE, Spec};

use crate::support::{light, tree, wait_for};
use cluster::{Cluster, NODES};

/// The DC compares the nodes' CIB digests 5 seconds after the last change.
const DIGEST_CHECK: Duration = Duration::from_secs(7);

#[test]
#[ignore = "long: migrates three nodes of Debian 11 and rolls them back"]
fn a_cluster_is_migrated_and_rolled_back_while_its_service_runs() {
    let cluster = Cluster::start();
    let old_dc = cluster.dc();
    let (first, second) = (old_dc % 3 + 1, (old_dc + 1) % 3 + 1);

    cluster.replace("upgrade", first);
    assert_eq!(cluster.dc(), old_dc);
    exercise(&cluster, first, old_dc);
    fence(&cluster, first);
    assert_eq!(cluster.dc(), old_dc);

    cluster.replace("upgrade", second);
    cluster.restart(old_dc);
    let new_dc = cluster.dc();
    assert_ne!(new_dc, old_dc);
    exercise(&cluster, first, old_dc);
    fence(&cluster, old_dc);
    assert_eq!(cluster.dc(), new_dc);
    old_scheduler_agrees(&cluster, new_dc, old_dc);

    cluster.replace("upgrade", old_dc);
    old_tools_work(&cluster, first);
    // The schema is already the newest one that Debian 11 has.
    cluster.sh(first, "cibadmin --upgrade --force");
    cluster.assert_healthy();

    for node in NODES {
        cluster.replace("downgrade", node);
    }
    for node in NODES {
        assert!(cluster.sh(node, "pacemakerd --version").contains("2.0.5"));
    }
    assert!(!cluster.actions().iter().any(|action| action.contains("unknown")));
}

/// Has the DC promote, notify and reload on every node. `systole` and `debian` are a node of each
/// stack.
fn exercise(cluster: &Cluster, systole: u32, debian: u32) {
    eprintln!("exercise with n{} as the DC", cluster.dc());
    let resyncs = count_resyncs(cluster);
    // The reloads come first, because Pacemaker 2.0.5 does not reload a demoted instance.
    // Pacemaker 2.0.5 escapes the apostrophe and non-ASCII characters in its own way.
    for (node, note) in [(debian, "it's plain"), (systole, "caf\u{e9} <'open'>")] {
        let before = cluster.actions().len();
        cluster.sh(node, &format!("crm_resource -r db -p note -v \"{note} {before}\""));
        let reloads = NODES.map(|node| format!("n{node} db reload"));
        reloads.iter().for_each(|reload| cluster.wait_for_action(before, reload));
        cluster.settle();
        std::thread::sleep(DIGEST_CHECK);
        let mut actions = cluster.actions().split_off(before);
        actions.retain(|action| action.ends_with(" reload") || action.ends_with(" stop"));
        actions.sort();
        assert_eq!(actions, reloads);
    }

    let before = cluster.actions().len();
    for node in [debian, systole, debian] {
        promote(cluster, node);
    }
    for node in NODES {
        let value = format!("{node}-{before}");
        cluster.sh(node, &format!("attrd_updater --name mark --update {value}"));
        for reader in NODES {
            let query = format!("crm_attribute -N n{node} -l reboot -n mark -G -q");
            cluster.wait_until(reader, &format!("test $({query}) = {value}"));
        }
    }
    cluster.assert_undisturbed(before, None);
    assert_eq!(count_resyncs(cluster), resyncs, "CIB digests differed");
}

/// Moves the promoted role to a node, unless it is there already.
fn promote(cluster: &Cluster, node: u32) {
    let before = cluster.actions().len();
    let was_promoted = cluster.sh(node, "cat /run/recorder-db").trim() == "8";
    let score = |n: u32, score: u32| {
        cluster.sh(n, &format!("crm_attribute -l reboot -n master-db -v {score}"));
    };
    score(node, 1000);
    NODES.into_iter().filter(|other| *other != node).for_each(|other| score(other, 5));
    if !was_promoted {
        for peer in NODES {
            cluster.wait_for_action(before, &format!("n{peer} db post-promote n{node}"));
        }
    }
    cluster.settle();
    for reader in NODES {
        cluster.sh(reader, &format!("crm_mon -1 | grep -F 'Masters: [ n{node} ]'"));
        cluster.sh(reader, "crm_mon --as-xml | grep 'id=.db.* role=.Master'");
        cluster.sh(reader, &format!("crm_resource --locate -r db-clone | grep 'n{node} Master'"));
    }
}

fn count_resyncs(cluster: &Cluster) -> usize {
    let count = |node| {
        let log = std::fs::read(cluster.lab.pacemaker_log(node)).unwrap();
        let log = String::from_utf8_lossy(&log);
        log.matches("differs from").count() + log.matches("Completed cib_replace").count()
    };
    NODES.into_iter().map(count).sum()
}

/// Kills Corosync on a node, which the DC must then have fenced.
fn fence(cluster: &Cluster, node: u32) {
    eprintln!("fence n{node}");
    let before = cluster.actions().len();
    cluster.sh(node, "touch /run/not-fenced; kill -9 $(pidof corosync)");
    cluster.wait_until(node, "test ! -e /run/not-fenced -a -e /run/recorder-db");
    cluster.settle();
    for reader in NODES {
        let history = format!("stonith_admin --history n{node} --output-as=xml");
        cluster.wait_until(reader, &format!("{history} | grep 'status=.success'"));
    }
    cluster.assert_undisturbed(before, Some(node));
}

/// Debian's scheduler reads the last input that Systole's DC saved, and finds nothing to do.
fn old_scheduler_agrees(cluster: &Cluster, dc: u32, debian: u32) {
    cluster.sh(dc, "crm_attribute --name cluster-recheck-interval --update 10min");
    cluster.settle();
    let newest = "$(ls -t /var/lib/pacemaker/pengine/pe-*.bz2 | head -n 1)";
    cluster.sh(dc, &format!("cp {newest} {NODE_SHARE}/input.bz2"));
    let simulate = format!("crm_simulate --run --xml-file {NODE_SHARE}/input.bz2");
    let output = cluster.sh(debian, &simulate);
    let (status, summary) = output.split_once("Transition Summary:").unwrap();
    assert!(status.contains("Masters:") && summary.trim().is_empty(), "{output}");
}

/// Programs such as sbd and `dlm_stonith` keep Debian's libraries after a migration. Debian's tools
/// use the same libraries.
fn old_tools_work(cluster: &Cluster, node: u32) {
    let copy = cluster.lab.dir().share().join("old-tools");
    let copied =
        Command::new("cp").arg("-aT").arg(cluster.debian.join("usr/sbin")).arg(copy).status();
    assert!(copied.unwrap().success());
    for (command, expected) in [
        ("crm_mon --version", "2.0.5"),
        ("crm_mon -1", "Online: [ n1 n2 n3 ]"),
        ("crm_node --list", "3 n3 member"),
        ("crmadmin --dc_lookup", "Designated Controller is: n"),
        ("stonith_admin --list n1", "fencing"),
        ("stonith_admin --history '*'", "reboot of n"),
        ("crm_attribute -n old-tool -v yes; cibadmin -Q -o crm_config", "old-tool"),
        ("attrd_updater -n old-tool -U yes; sleep 1; attrd_updater -n old-tool -Q", "\"yes\""),
        ("crm_resource --cleanup -r vip", "Cleaned up vip"),
    ] {
        let output = cluster.sh(node, &format!("PATH={NODE_SHARE}/old-tools:$PATH; {command}"));
        assert!(output.contains(expected), "{command}: {output}");
    }
    cluster.settle();
}

/// [FL-7]
#[test]
#[ignore = "long: starts a node twice"]
fn an_older_cib_is_refused_until_the_raise_is_accepted() {
    const CIB: &str = "/var/lib/pacemaker/cib/cib.xml";
    let mut spec = Spec::new(1);
    (spec.mix, spec.dist) = (Mix::parse("ours").unwrap(), Some(tree()));
    let (lab, _machine) = light(spec);
    let try_sh = |script: &str| lab.run_in(1, &["timeout", "60", "sh", "-ec", script]);
    let sh = |script: &str| try_sh(script).unwrap();
    let wait_until = |script: &str| {
        wait_for(script, Duration::from_secs(60), || try_sh(script).is_ok());
    };
    sh(&format!("sed -i 's/3.16.1/3.0.1/; s/pacemaker-3.9/pacemaker-1.0/' {CIB}"));
    sh(&format!("cibadmin --md5-sum --xml-file {CIB} | tr -d '\\n' | tail -c 32 > {CIB}.sig"));
    sh(&format!("chown hacluster:haclient {CIB}.sig; cp {CIB} /root/backup.xml"));
    let list_files = "md5sum /var/lib/pacemaker/cib/*";
    let files = sh(list_files);
    assert_eq!(sh("corosync; pacemakerd > /dev/null 2>&1 || echo $?").trim(), "100");
    assert_eq!(sh(list_files), files);

    let log = std::fs::read_to_string(lab.pacemaker_log(1)).unwrap();
    let advice = log.lines().find_map(|line| line.split_once("cannot be undone: "));
    let (_, command) = advice.unwrap_or_else(|| panic!("{log}"));
    let guide = include_str!("../../../../../docs/MIGRATION.md");
    assert!(guide.contains(command), "the guide lacks: {command}");
    sh(command);
    sh(&format!("CIB_file={CIB} cibadmin --upgrade --force"));
    lab.start_stack(&[1]).unwrap();
    wait_until("crmadmin -S n1 | grep S_IDLE");
    let is_raised = "cibadmin -Q | head -n 1 | grep 'crm_feature_set=.3.16.1'";
    wait_until(&format!("{is_raised} | grep pacemaker-3.9"));

    // A restored backup must not keep the node from starting again.
    sh(
        "sed 's/admin_epoch=.0./admin_epoch=\"9\"/; s/r-1.0/r-1.2/' /root/backup.xml | cibadmin --replace --xml-pipe",
    );
    wait_until(&format!("{is_raised} | grep admin_epoch=.9"));
}
