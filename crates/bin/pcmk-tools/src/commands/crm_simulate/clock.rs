//! The time at which `crm_simulate` evaluates a CIB.

use ha_xml::Document;
use pcmk_types::time::{LocalClock, Time, TimeFormat};
use sched_model::UnpackOptions;

use super::args::{Args, Source};
use crate::print::print_error;

pub(super) struct SimulationClock {
    /// The time for rules and failure timeouts, in seconds since the epoch.
    effective_s: i64,
    /// This machine's time, which simulated results record.
    pub(super) wall_s: i64,
    /// How far this machine's time zone is east of UTC.
    utc_offset_s: i32,
    /// The line that explains where the effective time comes from, unless it is the default.
    pub(super) notice: Option<String>,
}

impl SimulationClock {
    /// Uses `datetime` from `--set-datetime`, or else the CIB's `execution-date`, or else the
    /// current time.
    pub(super) fn new(document: &Document, datetime: Option<&str>) -> Self {
        let now = host::now();
        let wall_s = now.wall.0.div_euclid(1_000_000_000);
        let utc_offset_s = now.utc_offset_s;
        let clock = |effective_s, notice| Self { effective_s, wall_s, utc_offset_s, notice };
        if let Some(text) = datetime {
            let time =
                Time::parse(text, LocalClock { epoch_s: wall_s, utc_offset_s }).map(Time::epoch_s);
            if let Err(error) = &time {
                // Upstream also falls back to the current time.
                print_error(&format!(
                    "crm_simulate: invalid --set-datetime, using the current time: {error}\n"
                ));
            }
            let notice = format!("Setting effective cluster time: {text}");
            return clock(time.unwrap_or(wall_s), Some(notice));
        }
        let original = document.root().attr("execution-date");
        let original = original.and_then(|text| text.parse::<i64>().ok());
        let Some(original) = original.filter(|original| *original != 0) else {
            return clock(wall_s, None);
        };
        let date = Time::from_epoch(original).format(TimeFormat::UTC);
        clock(original, Some(format!("Using the original execution date of: {date}")))
    }

    /// The settings for unpacking the CIB at this time. Any input other than the live CIB counts
    /// as sanitized, because its private parameters may have been masked.
    pub(super) fn unpack_options(&self, args: &Args<'_>) -> UnpackOptions {
        UnpackOptions {
            now: self.effective_s,
            utc_offset_s: self.utc_offset_s,
            sanitized: args.source != Source::Live,
            feature_set: args.feature_set,
            ..crate::planning::unpack_options()
        }
    }
}
