//! The `systole-*` Debian packages, the RPM packages and `systole install` on real nodes.
//! `repository` and `guides` test the packages that have Debian's names.

use lab::{Kind, NET, NODE_SHARE, Spec};

use crate::guides::cluster::{
    ADDRESS_AGENT, Cluster, DEBIAN_PACKAGES, NODES, TIMEOUT, run_on_host, share_built,
    with_a_service,
};
use crate::support::{tree_in_nodes, wait_for};

/// Prints the configuration, the keys, the CIB, the ring ID and the enabled units.
pub(crate) const STATE: &str = "
    find /etc/corosync /etc/pacemaker /etc/default/corosync /etc/default/pacemaker \
        /etc/logrotate.d/corosync /var/lib/corosync /var/lib/pacemaker/cib -type f \
        -printf '%m %u ' -exec md5sum {} ';' | sort -k 4
    find /etc/systemd/system -name corosync.service -o -name pacemaker.service | sort";

pub(crate) const DAEMON_PIDS: &str = "pidof corosync pacemakerd pacemaker-based pacemaker-controld";

#[test]
fn debs_replace_a_stopped_stack_and_survive_its_purge() {
    let node = Cluster::boot_as(Kind::Light, with_a_service(1));
    let debs = share_built(&node.lab, "SYSTOLE_PACKAGES");
    let install = format!("apt-get install -y --no-install-recommends {debs}/*.deb");
    node.lab.start_stack(&[1]).unwrap();
    wait_for("the service", TIMEOUT, || node.nodes_with_address(100) == [1]);
    assert_is_refused(&node, &install);
    node.assert_installed(1, DEBIAN_PACKAGES);

    node.run(1, "crm_attribute --name maintenance-mode --update true");
    node.lab.request(&["stop", "1"]).unwrap();
    node.run(1, "cp /usr/sbin/crm_mon .");
    node.run(1, "echo PCMK_logpriority=info >> /etc/default/pacemaker");
    let state = node.run(1, STATE);
    assert!(state.contains("/ringid_1\n") && state.contains("/cib.xml\n"), "{state}");
    node.run(1, &install);
    node.assert_installed(1, "pcs crmsh");
    assert_lists_corosync_conf(&node);
    node.run(1, &format!("apt-get purge -y {DEBIAN_PACKAGES}"));
    assert_eq!(node.run(1, STATE), state);

    node.lab.start_stack(&[1]).unwrap();
    node.wait_for_status(1, "Started n1");
    node.assert_runs_systole(1);
    // Debian's crm_mon loads Systole's schemas with the libraries that sbd uses.
    let status = node.run(1, "./crm_mon -1 -VV");
    assert!(status.contains("Online: [ n1 ]") && !status.contains("error"), "{status}");
}

#[test]
#[ignore = "long: installs Debian's companion packages on a node with systemd"]
fn full_node_with_debs_keeps_its_companions_and_upgrades_without_a_restart() {
    let companions =
        "booth-pacemaker corosync-qdevice crmsh dlm-controld pcs resource-agents-paf sbd";
    let node = Cluster::boot_as(Kind::Full, with_a_service(1));
    let debs = share_built(&node.lab, "SYSTOLE_PACKAGES");
    node.offer_packages(&format!("{DEBIAN_PACKAGES} {companions} logrotate snmp"));
    node.run(
        1,
        &format!(
            "printf '#!/bin/sh\\nexit 101\\n' | install /dev/stdin /usr/sbin/policy-rc.d
             apt-get install -y --no-install-recommends {companions} logrotate snmp
             rm /usr/sbin/policy-rc.d
             systemctl disable sbd dlm
             systemctl enable corosync pacemaker
             systemctl start corosync pacemaker"
        ),
    );
    wait_for("the service", TIMEOUT, || node.nodes_with_address(100) == [1]);
    assert_is_refused(&node, &format!("apt-get install -y {debs}/*.deb"));

    node.run(1, "systemctl stop pacemaker corosync");
    let state = node.run(1, STATE);
    node.run(1, &format!("apt-get install -y --purge {debs}/*.deb; apt-get purge -y '~c'"));
    node.assert_installed(1, companions);
    assert_eq!(node.run(1, STATE), state);
    assert_eq!(node.run(1, "systemctl is-enabled corosync pacemaker"), "enabled\nenabled\n");

    node.run(1, "systemctl start corosync pacemaker crm_mon");
    let is_reported = || node.try_run(1, "grep 'vip.*Started' /run/crm_mon.txt").is_ok();
    wait_for("the status file of crm_mon.service", TIMEOUT, is_reported);
    node.run(1, "logrotate --force /etc/logrotate.d/corosync /etc/logrotate.d/pacemaker");
    // Debian does not ship the IETF's modules, and the MIB needs one identifier from them.
    let trap = "echo 'SNMPv2-SMI DEFINITIONS ::= BEGIN
            enterprises OBJECT IDENTIFIER ::= { iso 3 6 1 4 1 } END' >/usr/share/snmp/mibs/SMI.txt
        snmptranslate -m PACEMAKER-MIB -On PACEMAKER-MIB::pacemakerNotificationTrap";
    assert!(node.run(1, trap).ends_with(".32723.2.1\n"));

    let pids = node.run(1, DAEMON_PIDS);
    node.run(1, &format!("apt-get reinstall -y {debs}/*.deb"));
    assert_eq!(node.run(1, DAEMON_PIDS), pids);
    assert_is_refused(&node, "apt-get install -y corosync pacemaker");
    assert_is_refused(&node, "apt-get purge -y '~n^systole-'");
    node.assert_installed(1, companions);

    node.run(
        1,
        "crm_attribute --name kept --update yes; systemctl stop crm_mon pacemaker corosync",
    );
    // After their purge, Debian's packages no longer know the configuration files.
    node.run(1, "apt-get install -y -o Dpkg::Options::=--force-confold corosync pacemaker");
    node.run(1, "apt-get purge -y '~c'; systemctl start corosync pacemaker");
    node.assert_has_debians_files(1);
    node.assert_installed(1, companions);
    node.wait_for_status(1, "Online: [ n1 ]");
    assert_eq!(node.run(1, "crm_attribute --name kept --query --quiet"), "yes\n");
}

#[test]
fn apt_refuses_debs_and_purges_while_a_source_install_exists() {
    let node = Cluster::boot_as(Kind::Light, with_a_service(1));
    let (debs, tree) = (share_built(&node.lab, "SYSTOLE_PACKAGES"), tree_in_nodes(&node.lab));
    let (purge, install) = (
        format!("apt-get purge -y {DEBIAN_PACKAGES}"),
        format!("apt-get install -y --no-install-recommends {debs}/systole-common_*.deb"),
    );
    node.run(1, &format!("{tree}/usr/sbin/systole install --force --from {tree}"));
    let state = node.run(1, STATE);
    for (command, reason) in [(&purge, "can delete"), (&install, "would overwrite")] {
        let refusal = node.try_run(1, command).unwrap_err();
        assert!(refusal.contains(reason) && refusal.contains("systole uninstall"), "{refusal}");
    }
    assert_eq!(node.run(1, STATE), state);
    node.run(1, &format!("systole uninstall; {install}"));
}

/// Some automation destroys the cluster unless dpkg reports the file as edited.
#[track_caller]
pub(crate) fn assert_lists_corosync_conf(node: &Cluster) {
    let listed = node.run(1, "dpkg --verify corosync");
    assert!(listed.contains("??5?????? c /etc/corosync/corosync.conf\n"), "{listed}");
}

/// The command fails with advice, and the daemons keep running.
#[track_caller]
pub(crate) fn assert_is_refused(node: &Cluster, command: &str) {
    let pids = node.run(1, DAEMON_PIDS);
    let refusal = node.try_run(1, command).unwrap_err();
    assert!(refusal.contains("Put this node in standby"), "{refusal}");
    assert_eq!(node.run(1, DAEMON_PIDS), pids);
}

#[test]
#[ignore = "long: builds the programs again with the directories of RHEL"]
fn full_nodes_with_rpms_run_a_cluster_made_by_pcs() {
    let mut spec = Spec::new(3);
    spec.agents = vec![ADDRESS_AGENT.into()];
    let cluster = Cluster::boot_as(Kind::Full, spec);
    let rpms = share_built(&cluster.lab, "SYSTOLE_RPMS");
    run_on_host("rpm-program.sh", &cluster.lab.dir().share().join("rpm.tar"), &[]);
    // On Debian, rpm's database has none of the packages that Systole's require.
    let install = format!(
        "tar -C / --extract --skip-old-files --file {NODE_SHARE}/rpm.tar
         rpm --install --nodeps {rpms}/*.rpm
         rpm --verify --nodeps --nomode --nouser --nogroup --all
         sed -i 's,/usr/lib/pacemaker,/usr/libexec/pacemaker,; /pcsd/!s,/etc/default,/etc/sysconfig,
             s,/var/log/corosync,/var/log/cluster,' /usr/lib/python3/dist-packages/pcs/settings*.py
         echo PCMK_logfile=/var/log/pacemaker/custom.log >> /etc/sysconfig/pacemaker
         echo hacluster:hacluster | chpasswd
         systemctl restart pcsd"
    );
    for node in NODES {
        cluster.remove_debians_stack(node);
        cluster.run(node, &install);
    }
    let setup = format!(
        "pcs host auth n1 n2 n3 -u hacluster -p hacluster
         pcs cluster setup site n1 n2 n3 --start --wait=120
         pcs property set stonith-timeout=50
         pcs stonith create power fence_lab pcmk_host_list=n1,n2,n3
         pcs resource create vip {ADDRESS_AGENT} ip=10.{NET}.0.100 cidr_netmask=24 --wait=120
         test -s /var/log/cluster/corosync.log -a -s /var/log/pacemaker/custom.log
         test ! -e /usr/lib/pacemaker"
    );
    cluster.run(1, &setup);
    let erase = "rpm --erase --nodeps systole-corosync systole-pacemaker";
    assert_is_refused(&cluster, erase);
    let pids = cluster.run(1, DAEMON_PIDS);
    cluster.run(1, &format!("rpm --reinstall --nodeps {rpms}/*.rpm"));
    assert_eq!(cluster.run(1, DAEMON_PIDS), pids);
    cluster.assert_fails_over();
    cluster.run(1, &format!("systemctl stop pacemaker corosync; {erase}"));
    cluster.run(1, "test ! -e /usr/libexec/pacemaker -a -s /var/lib/pacemaker/cib/cib.xml");
}

#[test]
#[ignore = "long: runs `cargo install`, which makes a release build of the current commit"]
fn full_nodes_install_from_source_and_fail_over() {
    let cluster = Cluster::boot_as(Kind::Full, with_a_service(3));
    let systole = share_built(&cluster.lab, "SYSTOLE_INSTALLER");
    let refusal = cluster.try_run(1, &format!("{systole} install")).unwrap_err();
    assert!(refusal.contains("(package pacemaker"), "{refusal}");
    for node in NODES {
        cluster.run(node, &format!("{systole} install --force"));
    }
    // Two nodes that start long before the third would fence it.
    for node in NODES {
        cluster.run(node, "systemctl start --no-block pacemaker");
    }
    cluster.wait_for_status(1, "Online: [ n1 n2 n3 ]");
    let version = cluster.run(1, "/proc/$(pidof -s corosync)/exe -v; pacemakerd --version");
    assert_eq!(version.matches("Systole").count(), 2, "{version}");
    assert_is_refused(&cluster, "systole uninstall");
    let pids = cluster.run(1, DAEMON_PIDS);
    cluster.run(1, &format!("{systole} install"));
    assert_eq!(cluster.run(1, DAEMON_PIDS), pids);
    cluster.assert_fails_over();

    for node in NODES {
        cluster.run(node, "systemctl stop pacemaker corosync; systole uninstall");
        cluster.assert_has_debians_files(node);
        cluster.run(node, "test ! -e /usr/lib/systole -a ! -e /usr/sbin/systole");
    }
}
