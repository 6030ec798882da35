//! Runs the program on synthetic recordings.

mod fixtures;
mod miniature;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use membership::{Membership, Setup};
use recorder::format::{Deadline, End, Header, Input, Kind, MAGIC, Time, encode};
use sansio::{Core, Mono, Now, Wall};

/// A temporary recording directory.
struct Recording(tempfile::TempDir);

impl Recording {
    fn new() -> Self {
        Self(tempfile::tempdir().expect("a temporary directory"))
    }

    fn path(&self) -> &Path {
        self.0.path()
    }

    /// Writes segment `number`.
    fn write(&self, number: u32, entries: Vec<Kind>) -> PathBuf {
        let mut bytes = MAGIC.to_vec();
        entries.into_iter().for_each(|entry| encode(entry, &mut bytes));
        let path = self.path().join(format!("segment-{number:08}.flr"));
        fs::write(&path, bytes).expect("a segment");
        path
    }
}

fn time(ms: u64) -> Time {
    let nanos = ms * 1_000_000;
    Time { mono: nanos, wall: 1_795_251_600_000_000_000 + nanos as i64, utc_offset_s: 0 }
}

/// The header of a recording that is only printed, and therefore needs no setup.
fn header(node: u32) -> Header {
    let (daemon, host) = ("corosync".into(), "alpha".into());
    Header { daemon, host, node, at: Some(time(0)), ..Header::default() }
}

/// The header of a real recording of Corosync, and a new core with its setup.
fn recorded_start() -> (Membership, Header) {
    let segment = testkit::fixture("549456fe/recordings/corosync/segment-00000000.flr");
    let header = recorder::replay::read(&segment).expect("a readable segment").header;
    let at = header.at.expect("a start time");
    let now = Now { mono: Mono(at.mono), wall: Wall(at.wall), utc_offset_s: 0 };
    let setup = Setup::decode(&header.setup).expect("a valid setup");
    (Membership::new(now, setup).expect("a valid configuration"), header)
}

fn paused(number: u64, ms: u64) -> Kind {
    let body = 700_u64.to_le_bytes().to_vec();
    let at = Some(time(ms));
    Kind::Input(Input { number, at, kind: "paused".into(), body, elided: None, redacted: false })
}

fn run(arguments: &[&str], path: &Path) -> (Option<i32>, String, String) {
    let output =
        Command::new(env!("CARGO_BIN_EXE_systole-replay")).args(arguments).arg(path).output();
    let output = output.expect("it starts");
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    (output.status.code(), text(&output.stdout), text(&output.stderr))
}

#[test]
fn print_shows_every_record() {
    let recording = Recording::new();
    let due = Deadline { number: 2, at: Some(time(1500)), due: time(1499).mono };
    let end = End { why: "exit 0".into() };
    let entries =
        vec![Kind::Header(header(1)), paused(1, 1000), Kind::Deadline(due), Kind::End(end)];
    recording.write(0, entries);
    let (code, out, _) = run(&["print"], recording.path());
    assert_eq!(code, Some(0));
    assert!(out.contains("corosync") && out.contains("from process start"), "{out}");
    assert!(out.contains("Nov 21 09:00:01.000 1.000s #1 paused 700 ms"), "{out}");
    assert!(out.contains("#2 deadline 1.499s (1000 us late)"), "{out}");
    assert!(out.contains("end: exit 0"), "{out}");
}

#[test]
fn damage_is_an_incomplete_recording_with_its_offset() {
    let recording = Recording::new();
    let path = recording.write(0, vec![Kind::Header(header(1)), paused(1, 1000), paused(2, 2000)]);
    let mut bytes = fs::read(&path).expect("the segment");
    let last = bytes.len() - 1;
    bytes[last] ^= 1;
    fs::write(&path, bytes).expect("damaged");
    let (code, out, err) = run(&["print"], &path);
    assert_eq!(code, Some(2));
    assert!(out.contains("#1 paused") && !out.contains("#2 paused"), "{out}");
    assert!(err.contains("damaged at byte") && err.contains("checksum"), "{err}");
    let (code, _, err) = run(&["print"], Path::new("/no/such/recording"));
    assert_eq!((code, err.contains("No such file")), (Some(2), true));
}

#[test]
fn run_drives_the_core_and_finds_differences() {
    let recording = Recording::new();
    let (core, header) = recorded_start();
    let first = core.poll_timeout().expect("a timer is armed");
    let due = Deadline { number: 1, at: header.at, due: first.0 };
    recording.write(0, vec![Kind::Header(header.clone()), Kind::Deadline(due)]);
    let (code, out, _) = run(&["run", "--core", "corosync"], recording.path());
    // This recording lacks the core's initial outputs.
    assert_eq!(code, Some(1), "{out}");
    assert!(out.contains("-> Observe(RingUp)") && out.contains("recording has 0"), "{out}");
    let wrong = Deadline { number: 1, at: Some(time(9)), due: time(9).mono };
    recording.write(0, vec![Kind::Header(header), Kind::Deadline(wrong)]);
    assert_eq!(run(&["run", "--core", "corosync"], recording.path()).0, Some(1));
    let (code, _, err) = run(&["run", "--core", "no-such-core"], recording.path());
    assert_eq!((code, err.contains("no-such-core")), (Some(64), true));
    let (code, _, err) = run(&["run", "--core", "corosync", "--from", "9"], recording.path());
    assert_eq!((code, err.contains("no such segment")), (Some(64), true));
}

#[test]
fn timeline_merges_by_wall_clock_and_keeps_each_recording_in_order() {
    let (alpha, beta) = (Recording::new(), Recording::new());
    // The clock of alpha is set back between its second and third record.
    let entries = vec![paused(1, 1000), paused(2, 3000), paused(3, 2000)];
    alpha.write(0, [vec![Kind::Header(header(1))], entries].concat());
    beta.write(0, vec![Kind::Header(header(2)), paused(1, 2500), paused(2, 3500)]);
    let (code, out, _) = run(&["timeline", alpha.path().to_str().expect("UTF-8")], beta.path());
    assert_eq!(code, Some(0));
    let order: Vec<&str> = out
        .lines()
        .map(|line| &line[line.find(" n").expect("a node") + 1..])
        .map(|line| &line[..line.find(" paused").expect("a record")])
        .collect();
    assert_eq!(
        order,
        ["n1 corosync #1", "n2 corosync #1", "n1 corosync #2", "n1 corosync #3", "n2 corosync #2"]
    );
}
