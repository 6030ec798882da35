//! The stored format. A record is one line that can be verified without any other:
//!
//! ```text
//! SYSEVJ1 CRC TIME JSON
//! ```
//!
//! `TIME` is in milliseconds since the epoch. `CRC` is the CRC-32 of `TIME JSON` in hexadecimal.

use serde::{Deserialize, Serialize};

use crate::Event;

/// A daemon's file is its name with this suffix. The previous file also ends in `.1`.
pub const FILE_SUFFIX: &str = ".events";
const MAGIC: &str = "SYSEVJ1 ";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// The recording node's clock, in milliseconds since the epoch.
    pub time_ms: i64,
    pub event: Event,
}

/// What could be read from a file.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Contents {
    pub records: Vec<Record>,
    /// For each damaged line, the time of the intact record before it, if there is one.
    pub damaged: Vec<Option<i64>>,
    /// The number of intact records whose event only a later release knows.
    pub unknown: usize,
}

/// The line for an event in the form of [`Event::to_json`].
pub fn frame(time_ms: i64, json: &str) -> String {
    let body = format!("{time_ms} {json}");
    format!("{MAGIC}{:08x} {body}\n", crc32fast::hash(body.as_bytes()))
}

/// Reads a file, and skips what is damaged.
pub fn read(bytes: &[u8]) -> Contents {
    let mut contents = Contents::default();
    for line in String::from_utf8_lossy(bytes).split('\n').filter(|line| !line.is_empty()) {
        if line.strip_prefix(MAGIC).is_some_and(|rest| contents.add(rest)) {
            continue;
        }
        contents.damaged.push(contents.records.last().map(|record| record.time_ms));
        // Damage to a line break joins its neighbours, which may be intact. An event ends with a
        // brace or a quote, and so may the damage.
        for piece in line.split(MAGIC).skip(1) {
            let ends = piece.rmatch_indices(['}', '"']).map(|(at, _)| at + 1);
            ends.take(64).any(|end| contents.add(&piece[..end]));
        }
    }
    contents
}

impl Contents {
    /// Adds the record that follows the magic. Returns false if it is damaged.
    fn add(&mut self, text: &str) -> bool {
        let Some((time_ms, json)) = verify(text) else { return false };
        match Event::from_json(json) {
            Some(event) => self.records.push(Record { time_ms, event }),
            None => self.unknown += 1,
        }
        true
    }
}

fn verify(text: &str) -> Option<(i64, &str)> {
    let (crc, body) = text.split_once(' ')?;
    let (time_ms, json) = body.split_once(' ')?;
    let is_intact = u32::from_str_radix(crc, 16).ok()? == crc32fast::hash(body.as_bytes());
    Some((time_ms.parse().ok().filter(|_| is_intact)?, json))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn records() -> Vec<Record> {
        let events = [Event::Paused { ms: 7 }, Event::DcIdle, Event::Reset { reason: "ü".into() }];
        (1000..).zip(events).map(|(time_ms, event)| Record { time_ms, event }).collect()
    }

    fn lines() -> Vec<String> {
        records().iter().map(|it| frame(it.time_ms, &it.event.to_json())).collect()
    }

    #[test]
    fn a_damaged_byte_loses_at_most_its_own_record() {
        let (file, mut offset) = (lines().concat().into_bytes(), 0);
        assert_eq!(read(&file), Contents { records: records(), ..Contents::default() });
        for (index, line) in lines().iter().enumerate() {
            let mut others = records();
            others.remove(index);
            for at in offset..offset + line.len() {
                for byte in [0, b'\n', b'}', 0xff].into_iter().filter(|byte| *byte != file[at]) {
                    let mut damaged = file.clone();
                    damaged[at] = byte;
                    let found = read(&damaged);
                    assert!(!found.damaged.is_empty(), "byte {at}");
                    let is_line_break = at + 1 == offset + line.len();
                    assert_eq!(
                        found.records,
                        if is_line_break { records() } else { others.clone() }
                    );
                }
            }
            offset += line.len();
        }
    }

    #[test]
    fn a_truncated_record_is_reported_with_the_time_before_it() {
        let file = lines().concat().into_bytes();
        let found = read(&file[..file.len() - 5]);
        assert_eq!((&found.records[..], found.damaged), (&records()[..2], vec![Some(1001)]));
    }

    #[test]
    fn the_stored_form_does_not_change() {
        let line = "SYSEVJ1 1bd83f66 1000 {\"paused\":{\"ms\":7}}\n";
        assert_eq!(lines()[0], line);
    }

    #[test]
    fn an_event_of_a_later_release_is_not_damage() {
        let found = read(frame(1, r#"{"comet_seen":{}}"#).as_bytes());
        assert_eq!(found, Contents { unknown: 1, ..Contents::default() });
    }
}
