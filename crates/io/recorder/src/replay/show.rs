//! Formats the entries of a recording for people.

use crate::format::{Answer, Kind, Time};
use pcmk_types::time::{self, LocalClock, month_abbreviation};
use sansio::Mono;
use sansio::edge::{self, FileStepResult, Input};

/// How many bytes of a payload are shown.
const BYTES_SHOWN: usize = 32;

/// Describes an entry in one line, without its time.
pub fn describe(entry: &Kind) -> String {
    match entry {
        Kind::Header(header) => format!("segment of {} on {}", header.daemon, header.host),
        Kind::Snapshot(snapshot) => format!("snapshot of {} bytes", snapshot.state.len()),
        Kind::Input(input) => {
            let body = match input.elided {
                Some(elided) => {
                    format!("{} bytes, not recorded (hash {:016x})", elided.len, elided.hash)
                }
                None => body(&input.kind, &input.body),
            };
            format!("#{} {} {body}", input.number, input.kind)
        }
        Kind::Deadline(deadline) => {
            let at = deadline.at.unwrap_or_default().mono;
            let late_us = at.saturating_sub(deadline.due) / 1000;
            format!("#{} deadline {} ({late_us} us late)", deadline.number, Mono(deadline.due))
        }
        Kind::Outputs(outputs) => {
            let answer = |answer: &Answer| format!("; {}: {:?}", answer.query, answer.values);
            let answers: String = outputs.answers.iter().map(answer).collect();
            format!("   {} outputs{answers}", outputs.count)
        }
        Kind::Dropped(dropped) => format!("{} records are missing before this", dropped.count),
        Kind::End(end) => format!("end: {}", end.why),
    }
}

/// Formats an entry's time as `Nov 21 09:00:00.123 12.034s`: the daemon's local time and its
/// monotonic clock. The result is blank for an entry without a time.
pub fn format_time(entry: &Kind) -> String {
    let at = match entry {
        Kind::Input(input) => input.at,
        Kind::Deadline(deadline) => deadline.at,
        Kind::Header(header) => header.at,
        Kind::Snapshot(_) | Kind::Outputs(_) | Kind::Dropped(_) | Kind::End(_) => None,
    };
    at.map_or_else(|| " ".repeat(19), format_clocks)
}

fn format_clocks(at: Time) -> String {
    const NANOS: i64 = 1_000_000_000;
    let epoch_s = at.wall.div_euclid(NANOS);
    let local = time::Time::at(LocalClock { epoch_s, utc_offset_s: at.utc_offset_s });
    let ((_, month, day), (hour, minute, second)) = (local.gregorian(), local.time_of_day());
    let (month, millisecond) = (month_abbreviation(month), at.wall.rem_euclid(NANOS) / 1_000_000);
    let mono = Mono(at.mono);
    format!("{month} {day:02} {hour:02}:{minute:02}:{second:02}.{millisecond:03} {mono}")
}

/// Describes an input in the common encoding of [`edge::record`]. For a core's own encoding, only
/// the length is shown.
fn body(kind: &str, bytes: &[u8]) -> String {
    let Ok(input) = edge::restore(kind, bytes, |outcome| Ok(outcome.to_vec())) else {
        return format!("{} bytes", bytes.len());
    };
    match input {
        Input::Datagram { link, from, bytes } => {
            format!("link {} from {from}: {}", link.0, preview(&bytes))
        }
        Input::Accepted { conn, service, peer } => {
            format!("{} for {service} from pid {} uid {}", conn.0, peer.pid, peer.uid)
        }
        Input::Connected { conn, peer } => {
            format!("{} to pid {} uid {}", conn.0, peer.pid, peer.uid)
        }
        Input::Frame { conn, frame } => {
            let (id, error, body) = (frame.id, frame.error, preview(&frame.body));
            format!("{} {:?} id {id} error {error}: {body}", conn.0, frame.channel)
        }
        Input::Closed { conn, why } => format!("{}: {why}", conn.0),
        Input::Blocked(conn) | Input::Writable(conn) | Input::Dialed { conn } => conn.0.to_string(),
        Input::DialFailed { conn, error, why } => format!("{}: {error:?}: {why}", conn.0),
        Input::Listening(id) => id.0.to_string(),
        Input::ListenFailed { id, why } => format!("{}: {why}", id.0),
        Input::Incoming { conn, listener, address } => {
            format!("{} on listener {} from {address}", conn.0, listener.0)
        }
        Input::Child { child, event } => format!("{}: {event:?}", child.0),
        Input::Persisted(id) => id.0.to_string(),
        Input::PersistFailed { id, errno } => format!("{}: error {errno}", id.0),
        Input::FilesDone { id, outcome: Ok(found) } => format!("{}: {}", id.0, files(&found)),
        Input::FilesDone { id, outcome: Err(failed) } => {
            format!("{}: step {} failed: {:?}", id.0, failed.step, failed.error)
        }
        Input::JobDone { id, outcome } => format!("{}: {}", id.0, preview(&outcome)),
        Input::JobFailed { id, why } => format!("{}: {why}", id.0),
        Input::Paused { ms } => format!("{ms} ms"),
        Input::ConfigRead(Ok(bytes)) => preview(&bytes),
        Input::ConfigRead(Err(why)) => why,
        Input::Counters(counters) => {
            let parts = counters.iter().map(|(name, count)| format!("{name} {count}"));
            parts.collect::<Vec<_>>().join(", ")
        }
        Input::ClientName { conn, process } => format!("{} is {process}", conn.0),
        Input::LoadRead(machine) => format!("{machine:?}"),
        Input::Unit { id, answer } => format!("{}: {answer:?}", id.0),
        Input::Process(event) => format!("{event:?}"),
        Input::PortUnreachable(to) => format!("port unreachable at {to}"),
        Input::LinkState { up: true, .. } => "the network is up".to_string(),
        Input::LinkState { why, .. } => format!("the network is down: {why}"),
        Input::Reload | Input::Stop => String::new(),
    }
}

fn files(found: &[FileStepResult]) -> String {
    let parts = found.iter().map(|found| match found {
        FileStepResult::Listed(files) => format!("{} files", files.len()),
        FileStepResult::Content(None) => "no file".to_string(),
        FileStepResult::Content(Some(bytes)) => preview(bytes),
    });
    parts.collect::<Vec<_>>().join(", ")
}

fn preview(bytes: &[u8]) -> String {
    use std::fmt::Write;
    let mut text = format!("{} bytes ", bytes.len());
    for byte in bytes.iter().take(BYTES_SHOWN) {
        // Writing to a String cannot fail.
        let _ = write!(text, "{byte:02x}");
    }
    if bytes.len() > BYTES_SHOWN {
        text.push_str("...");
    }
    text
}
