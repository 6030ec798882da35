//! Reads this node's event journal, and its logs for the time that the journal does not cover.

use std::io::{self, Read};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use event_journal::{Contents, DIRECTORY, Event, FILE_SUFFIX, PACEMAKER_STATE_DIR, Record};
use nix::fcntl::OFlag;

use super::logs::{self, LoggedEvents};
use super::{InspectError, settings, times};

/// The most records in an answer. The size of the answer may lower this further.
const RECORDS_MAX: usize = 20_000;
/// No daemon writes a larger file.
const FILE_BYTES_MAX: u64 = 8 << 20;
const PACEMAKER_DAEMONS: [&str; 5] = [
    "pacemakerd",
    "pacemaker-based",
    "pacemaker-execd",
    "pacemaker-fenced",
    "pacemaker-schedulerd",
];

/// The records up to `until`. Those before `since` are included, because they show the state in
/// which a later incident began.
pub(super) fn events(since: Option<i64>, until: Option<i64>) -> Result<LoggedEvents, InspectError> {
    let (mut gaps, pacemaker) = (Vec::new(), Path::new(PACEMAKER_STATE_DIR));
    let controller = read(pacemaker, "pacemaker-controld", &mut gaps);
    let corosync = read(&corosync_state_dir(), "corosync", &mut gaps);
    let (has_corosync, covered) = (!corosync.is_empty(), JournalSpan::of(&controller));
    let mut found = match covered {
        Some(it) if it.includes(since, until) && has_corosync => LoggedEvents::default(),
        Some(it) if it.includes(since, until) => logs::corosync_events(since, until),
        Some(it) => it.outside(logs::events(since, until).unwrap_or_default(), has_corosync),
        None => match logs::events(since, until) {
            Err(_) if has_corosync => LoggedEvents::default(),
            other => other?,
        },
    };
    let is_full = describe_full_disk(pacemaker).is_some();
    found.unrecorded = unrecorded(&controller, is_full);
    found.records = [corosync, controller].concat();
    for daemon in PACEMAKER_DAEMONS {
        let records = read(pacemaker, daemon, &mut gaps);
        // The CIB manager records the results of the other nodes.
        if daemon == "pacemaker-based" {
            found.unrecorded.extend(unrecorded(&records, is_full));
        }
        found.records.extend(records);
    }
    found.gaps.extend(gaps);
    found
        .gaps
        .extend([pacemaker, &corosync_state_dir()].into_iter().filter_map(describe_full_disk));
    found.records.retain(|record| until.is_none_or(|until| record.time_ms / 1000 <= until));
    found.records.sort_by_key(|record| record.time_ms);
    inspect::incidents::drop_routine_probes(&mut found.records);
    found.keep_newest(RECORDS_MAX);
    Ok(found)
}

/// The periods in which a daemon has dropped events, or may be dropping them on a full disk.
fn unrecorded(records: &[Record], is_disk_full: bool) -> Vec<(i64, i64)> {
    let pairs = records.iter().zip(records.iter().skip(1));
    let dropped = pairs.filter(|(_, next)| matches!(next.event, Event::EventsDropped { .. }));
    let open = records.last().filter(|_| is_disk_full).map(|last| (last.time_ms, i64::MAX));
    dropped.map(|(previous, next)| (previous.time_ms, next.time_ms)).chain(open).collect()
}

/// The period in which the controller has kept its journal, in milliseconds since the epoch.
#[derive(Clone, Copy)]
struct JournalSpan {
    from_ms: i64,
    /// The controller's exit. After it, the node may have been rolled back to a stack with only logs.
    to_ms: Option<i64>,
}

impl JournalSpan {
    fn of(records: &[Record]) -> Option<Self> {
        let last = records.last().filter(|it| matches!(it.event, Event::DaemonStopped { .. }));
        Some(Self { from_ms: records.first()?.time_ms, to_ms: last.map(|it| it.time_ms) })
    }

    fn includes(self, since: Option<i64>, until: Option<i64>) -> bool {
        self.to_ms.is_none() && since.or(until).is_none_or(|time| time > self.from_ms / 1000)
    }

    /// Keeps the logged events that the journal does not have.
    fn outside(self, mut logged: LoggedEvents, has_corosync: bool) -> LoggedEvents {
        // The daemons log the end of a shutdown just after the controller's exit.
        let to_ms = self.to_ms.map_or(i64::MAX, |time_ms| time_ms.saturating_add(5000));
        logged.events.retain(|(time_ms, _)| !(self.from_ms..=to_ms).contains(time_ms));
        if logged.events.is_empty() && has_corosync {
            logged.gaps.clear();
        }
        logged
    }
}

impl LoggedEvents {
    /// Returns false if there is nothing left to drop.
    pub(super) fn drop_older_half(&mut self) -> bool {
        let count = self.records.len();
        self.keep_newest(count / 2);
        count > 0
    }

    fn keep_newest(&mut self, count: usize) {
        const TEXT: &str = "exceed the size of an answer; use --until to see them";
        let excess = self.records.len().saturating_sub(count);
        if let Some(last) = self.records.drain(..excess).next_back() {
            self.gaps.retain(|gap| !gap.ends_with(TEXT));
            self.gaps
                .push(format!("the records up to {} {TEXT}", times::show(last.time_ms / 1000)));
        }
    }
}

/// A daemon can record the number of dropped events only when there is space again.
fn describe_full_disk(state_dir: &Path) -> Option<String> {
    let directory = state_dir.join(DIRECTORY);
    let space = nix::sys::statvfs::statvfs(&directory).ok()?;
    let is_full = space.blocks() > 0 && space.blocks_available() == 0;
    is_full
        .then(|| format!("the disk of {} is full, so events may be missing", directory.display()))
}

fn corosync_state_dir() -> PathBuf {
    let conf = settings::corosync_conf(&settings::corosync_conf_path()).ok();
    let configured = conf.as_ref().and_then(|conf| conf.keys.text("system.state_dir"));
    configured.unwrap_or("/var/lib/corosync").into()
}

/// The records of one daemon, oldest first. What is missing from them is added to `gaps`.
fn read(state_dir: &Path, daemon: &str, gaps: &mut Vec<String>) -> Vec<Record> {
    let mut records = Vec::new();
    for generation in [".1", ""] {
        let path = state_dir.join(DIRECTORY).join(format!("{daemon}{FILE_SUFFIX}{generation}"));
        match read_file(&path) {
            Ok(contents) => {
                gaps.extend(describe_gaps(&path, &contents));
                records.extend(contents.records);
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => gaps.push(format!("{} could not be read: {error}", path.display())),
        }
    }
    records
}

/// Root reads files that the cluster user owns, so this follows no link and waits for no pipe.
fn read_file(path: &Path) -> io::Result<Contents> {
    let flags = OFlag::O_NOFOLLOW | OFlag::O_NONBLOCK;
    let file = std::fs::File::options().read(true).custom_flags(flags.bits()).open(path)?;
    let mut bytes = Vec::new();
    file.take(FILE_BYTES_MAX).read_to_end(&mut bytes)?;
    Ok(event_journal::read(&bytes))
}

fn describe_gaps(path: &Path, contents: &Contents) -> Vec<String> {
    let (path, mut gaps) = (path.display(), Vec::new());
    if let Some(last) = contents.damaged.last() {
        let place = last.map_or("at its beginning".into(), |time_ms| {
            format!("after {}", times::show(time_ms / 1000))
        });
        gaps.push(match contents.damaged.len() {
            1 => format!("the journal {path} is damaged {place}, and records are missing there"),
            count => format!("the journal {path} has {count} damaged records, the last {place}"),
        });
    }
    if contents.unknown > 0 {
        gaps.push(format!("{} records in {path} are from a later release", contents.unknown));
    }
    let dropped = contents.records.iter().filter_map(|record| match record.event {
        Event::EventsDropped { count } => Some((count, record.time_ms)),
        _ => None,
    });
    if let Some((count, time_ms)) = dropped.reduce(|a, b| (a.0.saturating_add(b.0), b.1)) {
        let time = times::show(time_ms / 1000);
        gaps.push(format!("{count} events before {time} could not be written to {path}"));
    }
    gaps
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dropped_events_follow_the_previous_record() {
        let records =
            [(1, Event::DcIdle), (5, Event::EventsDropped { count: 3 }), (6, Event::DcIdle)];
        let records = records.map(|(time_ms, event)| Record { time_ms, event });
        assert_eq!(unrecorded(&records, false), [(1, 5)]);
        assert_eq!(unrecorded(&records, true), [(1, 5), (6, i64::MAX)]);
    }

    #[test]
    fn both_generations_are_read_and_damage_is_reported() {
        let state = tempfile::tempdir().unwrap();
        let directory = state.path().join(DIRECTORY);
        std::fs::create_dir(&directory).unwrap();
        let line = |time_ms| event_journal::frame(time_ms, &Event::DcIdle.to_json());
        std::fs::write(directory.join("d.events.1"), line(1)).unwrap();
        std::fs::write(directory.join("d.events"), format!("{}\n{}", &line(2)[..20], line(3)))
            .unwrap();
        let mut gaps = Vec::new();
        let records = read(state.path(), "d", &mut gaps);
        assert_eq!(records.iter().map(|it| it.time_ms).collect::<Vec<_>>(), [1, 3]);
        assert!(matches!(&gaps[..], [gap] if gap.contains("d.events is damaged")), "{gaps:?}");
    }
}
