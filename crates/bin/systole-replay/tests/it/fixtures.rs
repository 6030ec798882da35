//! The recordings of every release can still be read and replayed; see `tests/fixtures`.

use membership::{Membership, Setup};
use recorder::replay::{replay, segments};
use testkit::fixture;

/// Each daemon, and the number of records that release d29b48d printed for its recording.
const RECORDS: [(&str, usize); 8] = [
    ("corosync", 185),
    ("pacemaker-attrd", 81),
    ("pacemaker-based", 453),
    ("pacemaker-controld", 299),
    ("pacemaker-execd", 47),
    ("pacemaker-fenced", 243),
    ("pacemaker-schedulerd", 23),
    ("pacemakerd", 186),
];

/// Each recording of release 549456fe, with the records and inputs that the release counted.
const WITH_SETUP: [(&str, usize, usize); 10] = [
    ("corosync", 383, 23),
    ("corosync-knet", 197, 50),
    ("pacemaker-attrd", 68, 40),
    ("pacemaker-based", 411, 205),
    ("pacemaker-controld", 312, 193),
    ("pacemaker-execd", 44, 22),
    ("pacemaker-fenced", 212, 120),
    ("pacemaker-remoted", 6, 2),
    ("pacemaker-schedulerd", 23, 13),
    ("pacemakerd", 158, 98),
];

#[test]
fn every_record_of_each_release_is_printed() {
    let older = RECORDS.map(|(daemon, records)| ("v1", daemon, records));
    let newer = WITH_SETUP.map(|(daemon, records, _)| ("549456fe", daemon, records));
    for (release, daemon, records) in older.into_iter().chain(newer) {
        let path = format!("{release}/recordings/{daemon}");
        let (code, out, errors) = crate::run(&["print"], &fixture(&path));
        assert_eq!((code, errors.as_str()), (Some(0), ""), "{path}");
        assert_eq!(out.lines().filter(|line| !line.starts_with("==")).count(), records, "{path}");
    }
}

/// The first record that a core answers differently from release 549456fe. The controller asks its
/// executor for claims, and the fencer asks Corosync for the idle nodes.
const FIRST_DIFFERENCES: [(&str, usize); 2] =
    [("pacemaker-controld", 23), ("pacemaker-fenced", 14)];

/// Each core is built from its recorded setup. A replay ends at the first output that differs
/// from the release's, and the remaining inputs are only read.
#[test]
fn release_549456fe_replays_up_to_its_known_differences() {
    for (daemon, _, inputs) in WITH_SETUP {
        let recording = fixture("549456fe/recordings").join(daemon);
        let (_, out, errors) = crate::run(&["run", "-q"], &recording);
        let summary = out.lines().last().unwrap_or_default();
        let count =
            |line: &str| line.trim_start_matches("!! ").split(' ').next()?.parse::<usize>().ok();
        let skipped = out.lines().find(|line| line.contains("further inputs")).and_then(count);
        let read = count(summary).map(|played| played + skipped.unwrap_or(0));
        assert_eq!(read, Some(inputs), "{daemon}: {out}{errors}");
        let difference =
            out.lines().find_map(|line| count(&line.strip_prefix("!! record ")?.replace(':', "")));
        let known = FIRST_DIFFERENCES.iter().find(|(name, _)| *name == daemon);
        assert_eq!(difference, known.map(|(_, record)| *record), "{daemon}: {out}");
        assert!(summary.ends_with(" 0 gaps"), "{daemon}: {out}");
    }
}

/// The outputs are not compared: a later core may answer the same inputs differently.
#[test]
fn every_input_of_version_1_reaches_the_membership_core() {
    let make = |now, setup: &[u8]| Ok(Membership::new(now, Setup::decode(setup)?)?);
    let report = replay(&segments(&fixture("v1/recordings/corosync")).unwrap(), make, |_| {});
    assert_eq!((report.inputs, report.deadlines), (20, 148));
    assert_eq!(report.gaps, [""; 0]);
}

#[test]
fn run_finds_the_daemon_in_the_recording() {
    let recording = fixture("v1/recordings/corosync");
    let found = crate::run(&["run"], &recording);
    assert!(found.1.contains("20 inputs, 148 deadlines"), "{found:?}");
    assert_eq!(found, crate::run(&["run", "--core", "corosync"], &recording));
}

#[test]
fn version_1_pacemaker_recordings_are_refused_with_the_reason() {
    for (daemon, _) in RECORDS.into_iter().filter(|(daemon, _)| *daemon != "corosync") {
        let recording = fixture("v1/recordings").join(daemon);
        for arguments in [&["run", "-q"][..], &["run", "-q", "--core", daemon]] {
            let (code, out, _) = crate::run(arguments, &recording);
            assert_eq!(code, Some(2), "{daemon}: {out}");
            assert!(out.contains("did not store the daemon's setup"), "{daemon}: {out}");
        }
    }
}
