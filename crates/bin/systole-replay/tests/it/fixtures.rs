//! Recordings of format version 1 open whole; see `tests/fixtures`.

use host::replay::{replay, segments};
use membership::{Membership, Setup};
use testkit::fixture;

/// Each daemon, and the number of records that the release printed for its recording.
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

#[test]
fn every_record_of_version_1_is_printed() {
    for (daemon, records) in RECORDS {
        let (code, out, errors) = crate::run(&["print"], &fixture("v1/recordings").join(daemon));
        assert_eq!((code, errors.as_str()), (Some(0), ""), "{daemon}");
        assert_eq!(out.lines().filter(|line| !line.starts_with("==")).count(), records, "{daemon}");
    }
}

/// The outputs are not compared: a later core may answer the same inputs differently.
#[test]
fn every_input_of_version_1_reaches_the_membership_core() {
    let make = |now, setup: &[u8]| {
        Membership::new(now, Setup::decode(setup).map_err(|why| why.to_string())?)
    };
    let report = replay(&segments(&fixture("v1/recordings/corosync")).unwrap(), make, |_| {});
    assert_eq!((report.inputs, report.deadlines), (20, 148));
    assert_eq!(report.missing, [""; 0]);
}

#[test]
fn run_finds_the_daemon_in_the_recording() {
    let recording = fixture("v1/recordings/corosync");
    let found = crate::run(&["run"], &recording);
    assert!(found.1.contains("20 inputs, 148 deadlines"), "{found:?}");
    assert_eq!(found, crate::run(&["run", "--core", "corosync"], &recording));
}

#[test]
fn pacemaker_recordings_of_version_1_say_why_they_cannot_be_replayed() {
    for (daemon, _) in RECORDS.into_iter().filter(|(daemon, _)| *daemon != "corosync") {
        let recording = fixture("v1/recordings").join(daemon);
        for arguments in [&["run", "-q"][..], &["run", "-q", "--core", daemon]] {
            let (code, out, _) = crate::run(arguments, &recording);
            assert_eq!(code, Some(2), "{daemon}: {out}");
            assert!(out.contains("did not store the daemon's setup"), "{daemon}: {out}");
        }
    }
}
