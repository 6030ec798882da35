//! Nodes as virtual machines: scenario files with the checkers, and the shared-storage course in
//! `tests/course`.

use std::path::PathBuf;
use std::process::Command;

use lab::layout::MachineLock;
use lab::{Kind, Lab, Mix, RunOptions, Spec};

use crate::support::{assert_passed, program, require, scenario, tests};

const CHAPTERS: [&str; 7] =
    ["1-storage", "2-fence-virsh", "3-fence-scsi", "4-nfs", "5-gfs2", "6-drbd", "7-sbd"];

tests! {
    a_killed_node_is_fenced: run_scenario("03-node-killed.scn", "ours");
    a_minority_of_a_mixed_cluster_is_fenced: run_scenario("04-minority-cut.scn", "n1=ours,n3=ours");
    course_on_debians_stack: run_course("reference", "pacemaker");
    course_on_systole: run_course("ours", "systole-pacemaker");
}

fn packages() -> Option<PathBuf> {
    let remedy = "set SYSTOLE_PACKAGES to the result of `cargo xtask package deb --debug DIR`";
    Some(std::env::var_os("SYSTOLE_PACKAGES").expect(remedy).into())
}

fn run_scenario(file: &str, mix: &str) {
    let (kind, mix) = (Kind::Libvirt, Mix::parse(mix).unwrap());
    let options = RunOptions { kind, mix, packages: packages(), ..RunOptions::new(program()) };
    assert_passed(&lab::run_file(&scenario(file), &options).unwrap());
}

#[test]
fn faults_reloads_and_package_changes_reach_the_guests() {
    let (kind, mix) = (Kind::Libvirt, Mix::parse("ours").unwrap());
    let upgrade = Some(Mix::parse("reference").unwrap());
    let options =
        RunOptions { kind, mix, upgrade, packages: packages(), ..RunOptions::new(program()) };
    assert_passed(&lab::run_file(&scenario("libvirt/01-steps.scn"), &options).unwrap());
}

#[test]
fn a_failover_with_selinux_enforcing() {
    let (kind, mix) = (Kind::Libvirt, Mix::parse("ours").unwrap());
    let options =
        RunOptions { kind, mix, packages: packages(), selinux: true, ..RunOptions::new(program()) };
    let failover = std::fs::read_to_string(scenario("03-node-killed.scn")).unwrap();
    // Scenario commands are split at spaces, so the scripts have none.
    let checks = "
        run all grep 1 /sys/fs/selinux/enforce
        run all bash -c {ps,-ZC,corosync}|{grep,:corosync_t:}
        run all bash -c {ps,-ZC,pacemaker-execd}|{grep,:pacemaker_t:}
        run all bash -c {journalctl,-b}|{grep,-E,$0};(($?==1)) denied.*scontext=[a-z_:]*(corosync|pacemaker)_t
    ";
    assert_passed(&lab::run_text(&(failover + checks), &options).unwrap());
}

/// `package` is the one that must have installed pacemakerd.
fn run_course(mix: &str, package: &str) {
    require(Kind::Libvirt);
    let (kind, mix) = (Kind::Libvirt, Mix::parse(mix).unwrap());
    let mut spec = Spec { kind, mix, packages: packages(), ..Spec::new(4) };
    spec.provision().unwrap();
    let _machine = MachineLock::acquire().unwrap();
    let lab = Lab::start(program(), None, spec).unwrap();
    let owner = lab.run_in(1, &["dpkg-query", "--search", "/usr/sbin/pacemakerd"]).unwrap();
    assert_eq!(owner, format!("{package}: /usr/sbin/pacemakerd\n"));

    let course = lab.dir().share().join("course");
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/course");
    assert!(Command::new("cp").args(["-rT", source]).arg(&course).status().unwrap().success());
    let selected = std::env::var("COURSE_CHAPTERS").unwrap_or_else(|_| "34567".into());
    // The first two chapters build the cluster.
    let selected = format!("12{selected}");
    for chapter in CHAPTERS.iter().filter(|chapter| selected.contains(&chapter[..1])) {
        let script = format!("{}/{chapter}.sh", course.display());
        let command = ["env".into(), format!("COURSE_PACKAGE={package}"), "bash".into(), script];
        let status = lab.command_on_hypervisor(&command).unwrap().status().unwrap();
        assert!(status.success(), "{chapter} failed\n{}", lab::diagnosis::collect(&lab));
    }
}
