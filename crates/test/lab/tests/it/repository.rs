//! The apt repository, whose packages have Debian's own names. `guides` tests the migration of a
//! whole cluster with it.

mod ansible;

use std::fs;

use lab::NODE_SHARE;

use crate::guides::cluster::{Cluster, DEBIAN_PACKAGES, TIMEOUT, share_built, with_a_service};
use crate::guides::page::Page;
use crate::packages::{DAEMON_PIDS, STATE, assert_is_refused, assert_lists_corosync_conf};
use crate::support::wait_for;

const STOP: &str = "systemctl stop pacemaker corosync";

/// Everything that upgrades packages without naming a version or a release.
const ROUTINE_UPGRADES: &str = "
    apt-get upgrade -y
    apt-get dist-upgrade -y
    unattended-upgrade
    apt-get install -y corosync pacemaker";

#[test]
#[ignore = "long: switches a node with systemd and rolls it back"]
fn full_node_switches_and_rolls_back_only_on_request() {
    let node = Cluster::boot_offering(with_a_service(1), "unattended-upgrades");
    node.run(1, "apt-get install -y --no-install-recommends unattended-upgrades");
    node.add_repository();
    node.run(1, ROUTINE_UPGRADES);
    // Here the installed versions are in no source, and so have a priority of only 100.
    node.run(1, "apt-get dist-upgrade -y -o Dir::Etc::SourceList=/dev/null");
    assert_eq!(node.systoles_packages(1), [""; 0]);

    let (switch, roll_back) = (apt_command("Replace the nodes"), apt_command("Roll back"));
    node.run(1, "echo PCMK_logpriority=info >> /etc/default/pacemaker; systemctl enable pacemaker");
    start(&node);
    assert_is_refused(&node, &switch);
    node.assert_has_debians_files(1);
    node.run(1, STOP);
    let (kept, diversions) = (kept_state(&node), node.run(1, "dpkg-divert --list"));
    node.run(1, &switch);
    assert_eq!(kept_state(&node), kept);
    assert_eq!(node.run(1, "dpkg-divert --list"), diversions);
    assert_lists_corosync_conf(&node);

    let script = include_str!("../packages/security-update.sh");
    fs::write(node.lab.dir().share().join("security-update.sh"), script).unwrap();
    node.run(1, &format!("sh {NODE_SHARE}/security-update.sh {DEBIAN_PACKAGES}"));
    node.run(1, ROUTINE_UPGRADES);
    start(&node);
    node.assert_runs_systole(1);
    let pids = node.run(1, DAEMON_PIDS);
    node.run(1, &format!("apt-get reinstall -y {DEBIAN_PACKAGES}"));
    assert_eq!(node.run(1, DAEMON_PIDS), pids);
    assert_is_refused(&node, &roll_back);
    assert_is_refused(&node, "apt-get remove -y corosync");

    node.run(1, &format!("crm_attribute --name kept --update yes; {STOP}; {roll_back}"));
    start(&node);
    node.assert_has_debians_files(1);
    assert_lists_corosync_conf(&node);
    assert_eq!(node.run(1, "crm_attribute --name kept --query --quiet"), "yes\n");
    // systole-guard is installed now, so its hook refuses.
    assert_is_refused(&node, &switch);

    // The update that Systole's packages were not replaced by does replace Debian's.
    node.run(1, &format!("{STOP}; unattended-upgrade"));
    assert_eq!(node.run(1, "dpkg-query -W -f '${Version}' corosync"), "99-1+security1");
}

#[test]
#[ignore = "long: installs both sets of packages on a node with systemd"]
fn full_node_with_debs_named_systole_moves_to_the_repository() {
    let node = Cluster::boot(with_a_service(1));
    let debs = share_built(&node.lab, "SYSTOLE_PACKAGES");
    node.run(1, "echo PCMK_logpriority=info >> /etc/default/pacemaker; systemctl enable pacemaker");
    node.run(1, &format!("apt-get install -y {debs}/*.deb"));
    // An upgrade removes the permanent diversion of earlier releases.
    let upgrade = format!(
        "dpkg-divert --package systole-corosync --no-rename --divert /etc/corosync/corosync.conf.debian \
             --add /etc/corosync/corosync.conf
         apt-get reinstall -y {debs}/systole-corosync_*.deb"
    );
    node.run(1, &upgrade);
    assert_lists_corosync_conf(&node);
    // One of Debian's packages is purged, and dpkg still knows the others.
    node.run(1, "dpkg --purge corosync; test -s /etc/corosync/corosync.conf");
    node.add_repository();
    start(&node);
    let switch = apt_command("Replace the nodes");
    assert_is_refused(&node, &switch);

    node.run(1, STOP);
    let kept = kept_state(&node);
    node.run(1, &switch);
    node.run(1, "apt-get purge -y systole-{corosync,pacemaker,remote,cli,common}");
    assert_eq!(kept_state(&node), kept);
    assert!(!node.run(1, "dpkg-divert --list").contains("systole"));
    assert_lists_corosync_conf(&node);
    node.assert_installed(1, &format!("{DEBIAN_PACKAGES} crmsh pcs"));
    start(&node);
    node.assert_runs_systole(1);
}

#[test]
#[ignore = "long: switches a remote node with systemd and rolls it back"]
fn full_remote_node_switches_and_rolls_back_and_a_changed_index_is_refused() {
    let node = Cluster::boot_offering(with_a_service(1), "pacemaker-remote");
    node.run(1, "apt-get install -y pacemaker-remote corosync-; systemctl stop pacemaker_remote");
    node.add_repository();
    let switch = apt_command("Replace the nodes").replace("corosync pacemaker", "pacemaker-remote");
    node.run(1, &format!("{switch}\nsystemctl start pacemaker_remote"));
    let versions =
        node.run(1, "/proc/$(pidof pacemaker-remoted)/exe --version; crm_node --version");
    assert_eq!(versions.matches("Systole").count(), 2, "{versions}");
    let roll_back = apt_command("Roll back").replace("corosync,pacemaker,", "pacemaker-remote,");
    let refusal = node.try_run(1, &roll_back).unwrap_err();
    assert!(refusal.contains("stop the unit pacemaker_remote"), "{refusal}");
    node.run(1, &format!("systemctl stop pacemaker_remote; {roll_back}"));
    assert_eq!(node.systoles_packages(1), ["systole-admin", "systole-guard"]);

    let change = "sed -i /NotAutomatic/d /srv/systole/dists/systole/InRelease
                  rm /var/lib/apt/lists/*systole*; apt-get update";
    let refusal = node.try_run(1, change).unwrap_err();
    assert!(refusal.contains("BADSIG"), "{refusal}");
}

/// The block of a section of MIGRATION.md that calls apt, without its calls of systemctl.
fn apt_command(section: &str) -> String {
    let mut page = Page::read("MIGRATION.md");
    page.next_block(section);
    let block = page.next_block(section);
    let is_kept = |line: &&str| !line.starts_with("systemctl") && !line.starts_with('#');
    block.lines().filter(is_kept).collect::<Vec<_>>().join("\n")
}

fn start(node: &Cluster) {
    node.run(1, "systemctl start corosync pacemaker");
    wait_for("the service", TIMEOUT, || node.nodes_with_address(100) == [1]);
}

/// [`STATE`], without the unedited conffiles, which dpkg replaces, and its copies of the others.
fn kept_state(node: &Cluster) -> String {
    let replaced = r"\.dpkg-dist$|/(default|logrotate\.d)/corosync$";
    node.run(1, &format!("({STATE}) | grep -Ev '{replaced}'"))
}
