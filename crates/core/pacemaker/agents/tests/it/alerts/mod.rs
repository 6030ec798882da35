//! Compares alert timestamps with those of coreutils' `date`, which formats as the C library does.

#![allow(clippy::disallowed_methods, reason = "a test's shell runs the judge")]

use std::process::Command;

use agents::alerts::{Timestamp, format_timestamp};
use pcmk_types::time::{LocalClock, Time};

const LETTERS: &str = "aAbBcCdDeFgGhHIjklmMnpPrRsStTuUVwWxXyYzZ%";

/// Runs `date` once for all formats, and returns its results separated by `|`.
fn date(epoch_s: i64, zone: &str, formats: &[String]) -> String {
    let mut command = Command::new("date");
    command.env_clear().env("LC_ALL", "C").env("TZ", zone).arg(format!("--date=@{epoch_s}"));
    let output = command.arg(format!("+{}", formats.join("|"))).output().expect("date runs");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).expect("UTF-8").trim_end_matches('\n').to_owned()
}

#[test]
fn every_letter_at_many_moments() {
    let mut formats: Vec<String> = LETTERS.chars().map(|letter| format!("%{letter}")).collect();
    formats.extend(
        ["%-d", "%_m", "%05j", "%^b", "%3S", "%_H", "%0e", "%-I", "%Ey", "%Od"].map(Into::into),
    );
    // Ends of years and weeks, leap days, before 1970, far in the future.
    let mut moments = vec![0, 951_782_400, 1_704_067_199, 1_735_689_600, -86_400, 4_102_444_800];
    moments.extend((0..60).map(|n: i64| 1_577_750_400 + n * 7 * 86_400 * 11 + n * 3_671));
    for epoch_s in moments {
        for (zone, name, utc_offset_s) in
            [("UTC0", "UTC", 0), ("ABC-5:30", "ABC", 19_800), ("DEF8", "DEF", -28_800)]
        {
            let time = Time::at(LocalClock { epoch_s, utc_offset_s });
            let moment = Timestamp { time, microseconds: 0, zone: name };
            let actual: Vec<String> = formats
                .iter()
                .map(|text| format_timestamp(text, &moment).unwrap_or_default())
                .collect();
            assert_eq!(actual.join("|"), date(epoch_s, zone, &formats), "{epoch_s} in {zone}");
        }
    }
}
