//! Records a running daemon, and replays its recording.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use nix::sys::signal::Signal;
use recorder::format::Kind;
use recorder::replay::{Report, read, replay, segments};
use sansio::wire::Reader;

use crate::daemon::{Daemon, Scratch, SmallDisk, wait_for};
use crate::tester::{Setup, Tester};

/// Replays the segments in `directory`, starting at index `first`.
pub(crate) fn play(directory: &Path, first: usize) -> Report {
    let files = segments(directory).expect("a recording");
    let build = |now, setup: &[u8]| {
        let setup = Setup::decode(&mut Reader::new(setup))?;
        Ok(Tester::new(now, setup))
    };
    replay(&files[first..], build, |_| {})
}

fn stop(mut daemon: Daemon) {
    daemon.send("exit 0");
    assert!(daemon.wait().success());
}

/// Sends the daemon a mix of commands, including children, jobs and a reload.
fn exercise(daemon: &Daemon) {
    for n in 0..50 {
        assert_eq!(daemon.request(&format!("echo {n}")), format!("echo {n}"));
    }
    assert_eq!(daemon.request("spawn 1 9999 9 - /bin/echo hi"), "child 1 exited 0 hi\n");
    assert_eq!(daemon.request("count 1 3"), "job 1 done 3");
    assert_eq!(daemon.request("panic-job 2"), "job 2 failed panicked: as asked");
    assert_eq!(daemon.request("persist 1 name 3"), "unpersisted 1 20");
    daemon.signal(Signal::SIGHUP);
    assert_eq!(daemon.receive(), "reload");
}

#[test]
fn a_run_replays_to_the_same_outputs() {
    let scratch = Scratch::new();
    let directory = scratch.path().join("rec");
    let daemon = Daemon::start(&[&format!("record={}", scratch.at("rec")), "period=10"]);
    exercise(&daemon);
    wait_for("a tick", || (daemon.stats().0 > 0).then_some(()));
    stop(daemon);
    let report = play(&directory, 0);
    assert!(report.is_same() && report.gaps.is_empty(), "{report:?}");
    assert!(report.inputs > 55 && report.deadlines > 0, "{report:?}");
    assert!(report.verified > 55, "{report:?}");
    let mode = |path: &Path| fs::metadata(path).expect("it is there").permissions().mode() & 0o777;
    assert_eq!(mode(&directory), 0o700);
    assert_eq!(mode(&segments(&directory).expect("a recording")[0]), 0o600);
}

#[test]
fn replaying_a_different_core_reports_a_difference() {
    let scratch = Scratch::new();
    let daemon = Daemon::start(&[&format!("record={}", scratch.at("rec"))]);
    exercise(&daemon);
    stop(daemon);
    let files = segments(&scratch.path().join("rec")).expect("a recording");
    let other = Setup { period_ms: 7, ..Setup::default() };
    let report = replay(&files, |now, _| Ok(Tester::new(now, other.clone())), |_| {});
    assert!(report.is_same(), "a timer that never fires changes no output: {report:?}");
    let ticking =
        Daemon::start(&[&format!("record={}", scratch.at("tick")), "period=5", "lines=1"]);
    wait_for("ticks", || (ticking.stats().0 > 3).then_some(()));
    stop(ticking);
    let files = segments(&scratch.path().join("tick")).expect("a recording");
    let report = replay(&files, |now, _| Ok(Tester::new(now, other.clone())), |_| {});
    assert_eq!(report.differences.len(), 1, "{report:?}");
    let more = Setup { period_ms: 5, lines: 2, ..Setup::default() };
    let report = replay(&files, |now, _| Ok(Tester::new(now, more.clone())), |_| {});
    assert!(report.differences[0].contains("2 outputs, but the recording has 1"), "{report:?}");
}

#[test]
fn segments_are_bounded_and_each_with_a_snapshot_is_a_start() {
    let scratch = Scratch::new();
    let directory = scratch.path().join("rec");
    let record = format!("record={}", scratch.at("rec"));
    let daemon = Daemon::start(&[&record, "segment=4096", "segments=4", "padding=100"]);
    for _ in 0..10 {
        exercise(&daemon);
    }
    stop(daemon);
    let files = segments(&directory).expect("a recording");
    assert_eq!(files.len(), 4, "{files:?}");
    for file in &files {
        assert!(fs::metadata(file).expect("a segment").len() < 2 * 4096);
        assert!(read(file).expect("a segment").header.has_snapshot);
    }
    for first in 0..4 {
        let report = play(&directory, first);
        assert!(report.is_same() && report.gaps.is_empty(), "from {first}: {report:?}");
        assert_eq!(report.snapshots_verified, 3 - first as u64, "from {first}");
        assert!(report.inputs > 0);
    }
}

#[test]
fn a_later_segment_without_a_snapshot_reports_a_gap() {
    let scratch = Scratch::new();
    let directory = scratch.path().join("rec");
    let never = format!("padding={}", u32::MAX);
    let record = format!("record={}", scratch.at("rec"));
    let daemon = Daemon::start(&[&record, "segment=4096", "segments=100", &never]);
    for _ in 0..4 {
        exercise(&daemon);
    }
    stop(daemon);
    let whole = play(&directory, 0);
    assert!(whole.is_same() && whole.gaps.is_empty() && whole.inputs > 200, "{whole:?}");
    let part = play(&directory, 1);
    assert_eq!(part.inputs, 0);
    assert!(part.gaps[0].contains("does not begin at the daemon's start"), "{part:?}");
}

#[test]
fn a_recording_survives_a_kill_and_continues_after_the_restart() {
    let scratch = Scratch::new();
    let directory = scratch.path().join("rec");
    let record = format!("record={}", scratch.at("rec"));
    for run in 1..=3 {
        let mut daemon = Daemon::start(&[&record, "period=10"]);
        exercise(&daemon);
        // The writer thread may not have run yet on a busy machine.
        let is_there = || segments(&directory).is_ok_and(|all| all.len() == run);
        wait_for("the segment of this life", || is_there().then_some(()));
        wait_for("its inputs", || (play(&directory, run - 1).inputs > 50).then_some(()));
        daemon.signal(Signal::SIGKILL);
        daemon.wait();
        assert_eq!(segments(&directory).expect("a recording").len(), run);
    }
    let report = play(&directory, 0);
    assert!(report.is_same() && report.gaps.is_empty(), "{report:?}");
    assert!(report.inputs > 100, "{report:?}");
}

#[test]
fn secrets_are_redacted_and_large_inputs_elided() {
    let scratch = Scratch::new();
    let directory = scratch.path().join("rec");
    let daemon = Daemon::start(&[&format!("record={}", scratch.at("rec"))]);
    assert_eq!(daemon.request("secret open sesame"), "secret open sesame");
    let bulk = "z".repeat(20_000);
    assert_eq!(daemon.request(&bulk), bulk);
    stop(daemon);
    let file = &segments(&directory).expect("a recording")[0];
    let bytes = fs::read(file).expect("a segment");
    let holds = |text: &[u8]| bytes.windows(text.len()).any(|window| window == text);
    assert!(!holds(b"sesame") && holds(b"secret number 1") && !holds(b"zzzz"));
    let segment = read(file).expect("a segment");
    let elided = segment.entries.iter().find_map(|entry| match entry {
        Kind::Input(input) => input.elided,
        _ => None,
    });
    assert!(elided.expect("one is left out").len > 20_000);
    let report = play(&directory, 0);
    assert_eq!(report.differences.len(), 1, "the echo of a secret is another: {report:?}");
}

#[test]
fn omitted_inputs_are_reported() {
    let scratch = Scratch::new();
    let daemon = Daemon::start(&[&format!("record={}", scratch.at("rec"))]);
    let bulk = "z".repeat(20_000);
    assert_eq!(daemon.request(&bulk), bulk);
    stop(daemon);
    let report = play(&scratch.path().join("rec"), 0);
    assert!(report.is_same());
    assert!(report.gaps[0].contains("its payload was not recorded"), "{report:?}");
}

#[test]
fn damage_is_reported_with_its_offset_and_earlier_entries_are_used() {
    let scratch = Scratch::new();
    let directory = scratch.path().join("rec");
    let daemon = Daemon::start(&[&format!("record={}", scratch.at("rec"))]);
    exercise(&daemon);
    stop(daemon);
    let file = segments(&directory).expect("a recording").remove(0);
    let good = fs::read(&file).expect("a segment");
    let mut rng = sansio::Rng::new(7);
    for _ in 0..200 {
        let mut bytes = good.clone();
        let at = usize::try_from(rng.below(bytes.len() as u64)).expect("an index");
        if rng.chance(500) {
            bytes.truncate(at);
        } else {
            bytes[at] ^= 1 << rng.below(8);
        }
        fs::write(&file, &bytes).expect("damaged");
        let report = play(&directory, 0);
        assert!(report.is_same(), "damage is no difference: {report:?}");
        // A cut between two entries cannot be detected.
        if let Some(why) = report.gaps.first() {
            assert!(why.contains("damaged at byte"), "{why}");
        }
    }
}

#[test]
fn retries_on_a_full_disk_keep_the_existing_segments() {
    let disk = SmallDisk::new(256);
    let record = format!("record={}", disk.at("rec"));
    let start = || Daemon::start(&[&record, "period=500", "segment=4096", "segments=3"]);
    let contents = || -> Vec<Vec<u8>> {
        let files = segments(&disk.path().join("rec")).expect("a recording");
        files.iter().map(|file| fs::read(file).expect("a segment")).collect()
    };
    let daemon = start();
    for _ in 0..4 {
        exercise(&daemon);
    }
    stop(daemon);
    let before = contents();
    assert_eq!(before.len(), 3);

    disk.fill();
    let daemon = start();
    // The recorder retries once a second.
    wait_for("ticks on a full disk", || (daemon.stats().0 >= 6).then_some(()));
    stop(daemon);
    assert_eq!(contents(), before);
}

#[test]
fn a_full_disk_costs_records_but_no_deadline_and_ends_with_a_snapshot() {
    let disk = SmallDisk::new(256);
    let directory = disk.path().join("rec");
    let record = format!("record={}", disk.at("rec"));
    let daemon = Daemon::start(&[&record, "period=500", "segment=8192", "segments=3"]);
    exercise(&daemon);
    disk.fill();
    let (before, ..) = daemon.stats();
    wait_for("ticks on a full disk", || {
        for _ in 0..200 {
            daemon.request("echo");
        }
        (daemon.stats().0 >= before + 4).then_some(())
    });
    assert!(daemon.stats().1 < std::time::Duration::from_millis(500), "a late tick");
    disk.empty();
    let recovered = wait_for("a segment that confesses its losses", || {
        daemon.request("echo");
        segments(&directory).ok()?.into_iter().find(|file| {
            read(file).is_ok_and(|segment| segment.header.after_loss && segment.header.has_snapshot)
        })
    });
    stop(daemon);
    let segment = read(&recovered).expect("a segment");
    let dropped = segment.entries.iter().find_map(|entry| match entry {
        Kind::Dropped(dropped) => Some(dropped.count),
        _ => None,
    });
    assert!(dropped.expect("a count") > 0);
    let position = segments(&directory).expect("a recording").iter().position(|f| *f == recovered);
    let report = play(&directory, position.expect("it is listed"));
    assert!(report.is_same() && report.inputs > 0, "{report:?}");
}
