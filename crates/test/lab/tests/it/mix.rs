//! Tests how the lab installs and audits a mix. A copy of Debian's attrd with another build ID
//! stands in for Systole's.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use lab::{Lab, Mix, Spec, elf};

use crate::support::{assert_passed, light, options, scenario, wait_for};

const ATTRD: &str = "usr/lib/pacemaker/pacemaker-attrd";

/// A temporary tree with the layout of `cargo xtask dist`, which holds only attrd.
struct Dist {
    directory: tempfile::TempDir,
    build_id: String,
}

impl Dist {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let mut bytes = fs::read(Path::new("/").join(ATTRD)).unwrap();
        let range = elf::build_id_range(&bytes).expect("Debian's daemons have build ids");
        bytes[range].fill(0xd1);
        let file = directory.path().join(ATTRD);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(&file, &bytes).unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(0o755)).unwrap();
        Dist { directory, build_id: elf::build_id(&bytes).unwrap() }
    }
}

fn line<'a>(table: &'a str, node: &str, daemon: &str) -> &'a str {
    let found = table.lines().find(|l| {
        let mut words = l.split_whitespace();
        words.next() == Some(node) && words.next() == Some(daemon)
    });
    found.unwrap_or_else(|| panic!("no {daemon} of {node} in\n{table}"))
}

fn started(nodes: u32) -> (Lab, lab::layout::MachineLock) {
    let (lab, machine) = light(Spec::new(nodes));
    lab.start_stack(&(1..=nodes).collect::<Vec<_>>()).unwrap();
    (lab, machine)
}

#[test]
fn a_single_systole_daemon_passes_a_failover_and_the_audit() {
    let dist = Dist::new();
    let mut options = options();
    options.mix = Mix::parse("n2:pacemaker-attrd=ours").unwrap();
    options.dist = Some(dist.directory.path().into());
    let outcome = lab::run_file(&scenario("03-node-killed.scn"), &options).unwrap();
    assert_passed(&outcome);
    let ours = line(&outcome.audit_table, "n2", "pacemaker-attrd");
    assert!(ours.contains(" ours ") && ours.contains(&dist.build_id[..12]), "{ours}");
    assert!(ours.ends_with(&format!("/{ATTRD}")), "{ours}");
    assert_eq!(outcome.audit_table.matches(" reference ").count(), 23, "{}", outcome.audit_table);
}

#[test]
fn a_wrong_program_in_place_fails_the_audit() {
    let dist = Dist::new();
    let (lab, _machine) = started(2);
    lab.audit().unwrap();
    lab.request(&["kill", "1"]).unwrap();
    let path = lab.dir().path().join("n1/layer").join(ATTRD);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::copy(dist.directory.path().join(ATTRD), path).unwrap();
    lab.request(&["boot", "1"]).unwrap();
    lab.start_stack(&[1]).unwrap();
    let (error, table) = lab.audit().unwrap_err();
    assert!(error.contains("n1: pacemaker-attrd is unknown"), "{error}");
    assert!(error.contains(&dist.build_id) && error.contains("asks for reference"), "{error}");
    assert!(line(&table, "n2", "pacemaker-attrd").contains(" reference "), "{table}");
}

#[test]
fn an_upstream_daemon_in_place_of_systoles_fails_the_audit() {
    let dist = Dist::new();
    let mut spec = Spec::new(1);
    spec.mix = Mix::parse("n1:pacemaker-attrd=ours").unwrap();
    spec.dist = Some(dist.directory.path().into());
    let (lab, _machine) = light(spec);
    lab.request(&["kill", "1"]).unwrap();
    fs::remove_file(lab.dir().path().join("n1/layer").join(ATTRD)).unwrap();
    lab.request(&["boot", "1"]).unwrap();
    lab.start_stack(&[1]).unwrap();
    let (error, _) = lab.audit().unwrap_err();
    assert!(error.contains("n1: pacemaker-attrd is reference"), "{error}");
    assert!(error.contains("the mix asks for ours"), "{error}");
}

/// Waits until the audit fails, since a signal takes time to arrive, and returns its error.
fn audit_error(lab: &Lab) -> String {
    let mut error = None;
    wait_for("a complaint", Duration::from_secs(20), || {
        error = lab.audit().err().map(|(audit_error, _)| audit_error);
        error.is_some()
    });
    error.unwrap_or_default()
}

#[test]
fn only_a_planned_respawn_is_accepted() {
    let (lab, _machine) = started(2);
    lab.request(&["kill-daemon", "1", "pacemaker-attrd"]).unwrap();
    lab.audit().expect("this respawn was planned");
    lab.audit().expect("and it is the baseline from now on");
    lab.run_in(1, &["sh", "-c", "kill -9 $(pidof pacemaker-attrd)"]).unwrap();
    let error = audit_error(&lab);
    assert!(error.contains("pacemaker-attrd is process"), "{error}");
    assert!(error.contains("it was respawned, and no fault was planned"), "{error}");
}

#[test]
fn a_daemon_that_stays_away_fails_the_audit() {
    // There is only one node, so no peer can fence it for the missing daemon.
    let (lab, _machine) = started(1);
    let stop = "kill -STOP $(pidof pacemakerd); kill -9 $(pidof pacemaker-attrd)";
    lab.run_in(1, &["sh", "-c", stop]).unwrap();
    let error = audit_error(&lab);
    assert!(error.contains("n1: pacemaker-attrd does not run"), "{error}");
}
