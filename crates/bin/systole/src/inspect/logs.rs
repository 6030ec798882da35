//! Extracts events from this node's log files, including the rotated ones.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use event_journal::Record;
use inspect::failover::{ClusterEvent, LogTime};
use serde::{Deserialize, Serialize};

use super::{InspectError, settings, times};

/// The maximum number of events in an answer, which keeps it within the size limit.
const EVENTS_MAX: usize = 5000;
/// How much of each daemon's logs is read.
const BYTES_MAX: u64 = 256 << 20;

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct LoggedEvents {
    /// The events, each with its time in milliseconds since the epoch.
    pub(super) events: Vec<(i64, ClusterEvent)>,
    /// Warnings about logs or events that are missing from `events`.
    pub(super) gaps: Vec<String>,
    /// The records of the event journal. `events` then covers only the time without them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) records: Vec<Record>,
    /// The periods in which results may not have reached the journal, in milliseconds since the
    /// epoch.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) unrecorded: Vec<(i64, i64)>,
}

/// Extracts the events between `since` and `until` from the logs of Pacemaker and Corosync. Without
/// `since`, the rotations are read back to the newest file that has the cause of a failover.
pub(super) fn events(since: Option<i64>, until: Option<i64>) -> Result<LoggedEvents, InspectError> {
    let mut found = LoggedEvents::default();
    let pacemaker =
        PathBuf::from(settings::pacemaker("logfile", "/var/log/pacemaker/pacemaker.log"));
    if !pacemaker.is_absolute() || pacemaker == Path::new("/dev/null") {
        return Err(InspectError::file(
            "PCMK_logfile".as_ref(),
            "the timeline needs the detail log",
        ));
    }
    found.add(&pacemaker, since, until).map_err(|error| InspectError::file(&pacemaker, error))?;
    found.add_corosync(since, until, &pacemaker);
    found.events.sort();
    if let Some((last, _)) =
        found.events.drain(..found.events.len().saturating_sub(EVENTS_MAX)).next_back()
    {
        found.gaps.push(format!(
            "events up to {} exceed the limit of {EVENTS_MAX}; use --until to see them",
            times::show(last / 1000)
        ));
    }
    Ok(found)
}

/// The events in Corosync's own log file, for a node that runs upstream's Corosync.
pub(super) fn corosync_events(since: Option<i64>, until: Option<i64>) -> LoggedEvents {
    let mut found = LoggedEvents::default();
    found.add_corosync(since, until, Path::new(""));
    found
}

impl LoggedEvents {
    /// Adds the events in Corosync's log file, unless that is the file `done`.
    fn add_corosync(&mut self, since: Option<i64>, until: Option<i64>, done: &Path) {
        let conf = settings::corosync_conf(&settings::corosync_conf_path()).ok();
        let log = conf.as_ref().and_then(|conf| conf.keys.text("logging.logfile")).map(Path::new);
        if log.is_none_or(|path| path != done && self.add(path, since, until).is_err()) {
            self.gaps.push("Corosync has no readable log file, so its events are missing".into());
        }
    }

    fn add(&mut self, log: &Path, since: Option<i64>, until: Option<i64>) -> io::Result<()> {
        let wanted = since.unwrap_or(0)..=until.unwrap_or(i64::MAX);
        let (mut budget, first_index) = (BYTES_MAX, self.events.len());
        for (modified, path) in
            generations(log)?.iter().filter(|(modified, _)| modified >= wanted.start())
        {
            let read = read_lines(path, &mut budget, |line| {
                let events = inspect::failover::parse_log(line)
                    .into_iter()
                    .map(|it| (epoch_ms(it.time, *modified), it.event));
                self.events
                    .extend(events.filter(|(time_ms, _)| wanted.contains(&(time_ms / 1000))));
            });
            self.gaps.extend(
                read.err().map(|error| format!("{} could not be read: {error}", path.display())),
            );
            if since.is_none()
                && self.events[first_index..].iter().any(|(_, event)| event.is_cause())
            {
                break;
            }
            if budget == 0 {
                self.gaps.push(format!(
                    "only {} MiB of {} and its rotations were read",
                    BYTES_MAX >> 20,
                    log.display()
                ));
                break;
            }
        }
        Ok(())
    }
}

/// A log and its rotations with their modification times, newest first.
fn generations(log: &Path) -> io::Result<Vec<(i64, PathBuf)>> {
    let entries = log.parent().unwrap_or(log).read_dir()?.flatten().filter_map(|entry| {
        let is_rotation = entry
            .file_name()
            .to_str()?
            .strip_prefix(log.file_name()?.to_str()?)?
            .starts_with(['.', '-']);
        Some((
            entry.metadata().ok().filter(|it| is_rotation && it.is_file())?.mtime(),
            entry.path(),
        ))
    });
    let mut files: Vec<(i64, PathBuf)> = entries.collect();
    files.sort();
    files.push((log.metadata()?.mtime().max(times::now()), log.to_owned()));
    files.reverse();
    Ok(files)
}

fn read_lines(path: &Path, budget: &mut u64, mut each: impl FnMut(&str)) -> io::Result<()> {
    let mut file = File::open(path)?;
    let source: Box<dyn Read> = match path.extension().and_then(|it| it.to_str()) {
        Some("gz") => Box::new(flate2::read::MultiGzDecoder::new(file)),
        Some("xz" | "bz2" | "zst") => return Err(io::Error::other("only gzip is supported")),
        _ => {
            file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(*budget)))?;
            Box::new(file)
        }
    };
    let (mut reader, mut line) = (BufReader::new(source.take(*budget)), Vec::new());
    while reader.read_until(b'\n', &mut line)? > 0 {
        *budget -= line.len() as u64;
        // A power loss leaves zeros in place of the last lines.
        each(String::from_utf8_lossy(&line).trim_start_matches('\0'));
        line.clear();
    }
    Ok(())
}

/// Converts the time of a log line to milliseconds since the epoch. A line has no year and no time
/// zone, so it is taken as local time in the latest year that is consistent with the time at which
/// its file was `modified`.
fn epoch_ms(time: LogTime, modified: i64) -> i64 {
    const CLOCK_STEP_S: i64 = 7 * 86_400;
    let (year, ..) = times::local(modified).gregorian();
    let is_older = time.epoch_ms_in_year(year) / 1000 > modified + CLOCK_STEP_S;
    let local_ms = time.epoch_ms_in_year(year - i32::from(is_older));
    let in_utc = |near_ms: i64| local_ms - i64::from(host::utc_offset_at(near_ms / 1000)) * 1000;
    in_utc(in_utc(local_ms))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_keep_their_released_wire_format() {
        let json = r#"[{"Lost":"n2"},{"Failed":["n1","web","error"]},{"Quorum":true},"Idle"]"#;
        let events: Vec<ClusterEvent> = serde_json::from_str(json).unwrap();
        assert_eq!(events[1].to_string(), "Monitor of web on n1 failed: error");
        assert_eq!(serde_json::to_string(&events).unwrap(), json);
    }

    #[test]
    fn the_year_comes_from_the_file() {
        let modified = times::parse("2027-01-02 00:00:00", 0).unwrap();
        for (line, date) in [
            ("Dec 31 23:59:58.250 x", "2026-12-31 23:59:58"),
            ("Jan  1 00:00:01 x", "2027-01-01 00:00:01"),
        ] {
            assert_eq!(
                times::show(epoch_ms(LogTime::parse_prefix(line).unwrap().0, modified) / 1000),
                date
            );
        }
    }
}
