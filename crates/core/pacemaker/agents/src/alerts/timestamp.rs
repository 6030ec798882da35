//! Formats the time of an event according to an alert's `timestamp-format`.

use pcmk_types::time::{MONTH_NAMES, Time, WEEKDAY_NAMES};

/// The time of an event.
#[derive(Clone, Copy, Debug)]
pub struct Timestamp<'a> {
    /// The date and time of day, in the local time zone.
    pub time: Time,
    /// The fraction of the second, below 1,000,000.
    pub microseconds: u32,
    /// The abbreviation of the local time zone, for `%Z`.
    pub zone: &'a str,
}

/// Returns the abbreviation of the local time zone, such as `CET`, at a time in seconds since 1970.
/// The process supplies it, because a core cannot read the time zone database.
pub type ZoneName = fn(i64) -> Option<String>;

/// The text for `%Z`. Without an abbreviation it is the offset, as in the time zone database.
pub fn zone_abbreviation(time: Time, name: Option<ZoneName>) -> String {
    name.and_then(|name| name(time.epoch_s())).unwrap_or_else(|| {
        let sign = if time.offset_s() < 0 { '-' } else { '+' };
        let minutes = time.offset_s().abs() / 60;
        match (minutes / 60, minutes % 60) {
            (0, 0) => "UTC".to_owned(),
            (hours, 0) => format!("{sign}{hours:02}"),
            (hours, minutes) => format!("{sign}{hours:02}{minutes:02}"),
        }
    })
}

/// The maximum length of a formatted timestamp. As in Pacemaker, a longer one is omitted.
const MAX_BYTES: usize = 127;

/// Formats a timestamp as `strftime` does in the C locale. In addition, `%N` with a width gives
/// that many digits of the second's fraction, up to six. Without a width it gives none.
///
/// Returns `None` if the result would be empty or longer than 127 bytes.
///
/// ```
/// use agents::alerts::{Timestamp, format_timestamp};
/// use pcmk_types::time::Time;
///
/// let moment = Timestamp { time: Time::from_epoch(0), microseconds: 123_456, zone: "UTC" };
/// let text = format_timestamp("%Y-%m-%d,%H:%M:%S.%02N", &moment);
/// assert_eq!(text.unwrap(), "1970-01-01,00:00:00.12");
/// ```
pub fn format_timestamp(format: &str, timestamp: &Timestamp<'_>) -> Option<String> {
    let mut text = String::new();
    let mut rest = format;
    while let Some((plain, spec)) = rest.split_once('%') {
        text.push_str(plain);
        rest = append_conversion(spec, timestamp, &mut text);
        if text.len() > MAX_BYTES {
            return None;
        }
    }
    text.push_str(rest);
    (!text.is_empty() && text.len() <= MAX_BYTES).then_some(text)
}

/// Appends the conversion at the start of `spec`, which follows a `%`, and returns the rest of the
/// format.
fn append_conversion<'f>(spec: &'f str, timestamp: &Timestamp<'_>, text: &mut String) -> &'f str {
    let digits = spec.bytes().take_while(u8::is_ascii_digit).count();
    let (width, from_letter) = spec.split_at(digits);
    if let Some(rest) = from_letter.strip_prefix('N') {
        let digit_count = width.parse().unwrap_or(if width.is_empty() { 0 } else { 6 }).min(6);
        text.push_str(&format!("{:06}", timestamp.microseconds % 1_000_000)[..digit_count]);
        return rest;
    }
    let from_width = spec.trim_start_matches(['_', '-', '0', '^', '#']);
    let flags = &spec[..spec.len() - from_width.len()];
    let digits = from_width.bytes().take_while(u8::is_ascii_digit).count();
    let (width, from_modifier) = from_width.split_at(digits);
    let padding = Padding {
        pad: flags.chars().rfind(|flag| matches!(flag, '_' | '-' | '0')),
        width: width
            .parse()
            .unwrap_or(if width.is_empty() { 0 } else { MAX_BYTES + 1 })
            .min(MAX_BYTES + 1),
    };
    let mut chars = from_modifier.strip_prefix(['E', 'O']).unwrap_or(from_modifier).chars();
    let (letter, rest) = (chars.next(), chars.as_str());
    // The modifiers mean nothing in the C locale, but glibc accepts each with some letters only.
    let letter = letter.filter(|letter| match from_modifier.chars().next() {
        Some('E') => "cCnpPrRstTuxXyYzZ%".contains(*letter),
        Some('O') => "bBCdegGhHIjklmMnpPrRsStTuUVwWyzZ%".contains(*letter),
        _ => true,
    });
    let unknown = || Field::Text(format!("%{}", &spec[..spec.len() - rest.len()]));
    let padded =
        padding.write(letter.and_then(|letter| field(letter, timestamp)).unwrap_or_else(unknown));
    let swaps_case = flags.contains('#');
    text.push_str(&match letter {
        Some('P') => padded,
        Some('p' | 'Z') if swaps_case => padded.to_ascii_lowercase(),
        Some('a' | 'A' | 'b' | 'B' | 'h') if swaps_case => padded.to_ascii_uppercase(),
        _ if flags.contains('^') => padded.to_ascii_uppercase(),
        _ => padded,
    });
    rest
}

/// The value of a conversion, before padding.
enum Field {
    Text(String),
    /// A number with its default width and padding character.
    Number(i64, usize, char),
    /// An offset from UTC in seconds.
    Offset(i32),
}

/// The padding flag and the width of a conversion, applied as glibc's `strftime` applies them.
#[derive(Clone, Copy)]
struct Padding {
    pad: Option<char>,
    width: usize,
}

impl Padding {
    fn write(self, field: Field) -> String {
        let width = self.width;
        match (field, self.pad) {
            (Field::Text(text), Some('0')) => format!("{text:0>width$}"),
            (Field::Text(text), _) => format!("{text:>width$}"),
            (Field::Number(number, ..), Some('-')) => format!("{number:>width$}"),
            (Field::Number(number, default_width, ' '), None)
            | (Field::Number(number, default_width, _), Some('_')) => {
                format!("{number:>width$}", width = default_width.max(width))
            }
            (Field::Number(number, default_width, _), _) => {
                format!("{number:0width$}", width = default_width.max(width))
            }
            (Field::Offset(seconds), _) => {
                let sign = Field::Text(if seconds < 0 { "-" } else { "+" }.into());
                let minutes = seconds.abs() / 60;
                self.write(sign) + &self.write(zero_padded(minutes / 60 * 100 + minutes % 60, 4))
            }
        }
    }
}

fn zero_padded(number: impl Into<i64>, width: usize) -> Field {
    Field::Number(number.into(), width, '0')
}

fn name(all: &'static [&'static str], at: usize, letters: usize) -> Field {
    let name = all.get(at).copied().unwrap_or("?");
    Field::Text(name.chars().take(letters).collect())
}

fn field(letter: char, timestamp: &Timestamp<'_>) -> Option<Field> {
    let time = timestamp.time;
    let (year, month, day) = time.gregorian();
    let (hour, minute, second) = time.time_of_day();
    let (_, day_of_year) = time.ordinal();
    let week = time.iso_week();
    let weekday = week.weekday % 7;
    let month_at = usize::try_from(month).unwrap_or(0).saturating_sub(1);
    let weekday_at = usize::try_from(weekday).unwrap_or(0);
    let clock_hour = if hour % 12 == 0 { 12 } else { hour % 12 };
    let composite =
        |parts: &str| Some(Field::Text(format_timestamp(parts, timestamp).unwrap_or_default()));
    Some(match letter {
        '%' => Field::Text("%".into()),
        'n' => Field::Text("\n".into()),
        't' => Field::Text("\t".into()),
        'a' => name(&WEEKDAY_NAMES, weekday_at, 3),
        'A' => name(&WEEKDAY_NAMES, weekday_at, 9),
        'b' | 'h' => name(&MONTH_NAMES, month_at, 3),
        'B' => name(&MONTH_NAMES, month_at, 9),
        'C' => zero_padded(year.div_euclid(100), 2),
        'd' => zero_padded(day, 2),
        'e' => Field::Number(day.into(), 2, ' '),
        'g' => zero_padded(week.year.rem_euclid(100), 2),
        'G' => zero_padded(week.year, 1),
        'H' => zero_padded(hour, 2),
        'I' => zero_padded(clock_hour, 2),
        'j' => zero_padded(day_of_year, 3),
        'k' => Field::Number(hour.into(), 2, ' '),
        'l' => Field::Number(clock_hour.into(), 2, ' '),
        'm' => zero_padded(month, 2),
        'M' => zero_padded(minute, 2),
        'p' => Field::Text(if hour < 12 { "AM" } else { "PM" }.into()),
        'P' => Field::Text(if hour < 12 { "am" } else { "pm" }.into()),
        's' => Field::Number(time.epoch_s(), 1, ' '),
        'S' => zero_padded(second, 2),
        'u' => zero_padded(week.weekday, 1),
        'U' => zero_padded((day_of_year + 6 - weekday) / 7, 2),
        'V' => zero_padded(week.week, 2),
        'w' => zero_padded(weekday, 1),
        'W' => zero_padded((day_of_year + 6 - (weekday + 6) % 7) / 7, 2),
        'y' => zero_padded(year.rem_euclid(100), 2),
        'Y' => zero_padded(year, 1),
        'z' => Field::Offset(time.offset_s()),
        'Z' => Field::Text(timestamp.zone.to_owned()),
        'c' => return composite("%a %b %e %H:%M:%S %Y"),
        'D' | 'x' => return composite("%m/%d/%y"),
        'F' => return composite("%Y-%m-%d"),
        'r' => return composite("%I:%M:%S %p"),
        'R' => return composite("%H:%M"),
        'T' | 'X' => return composite("%H:%M:%S"),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use pcmk_types::time::LocalClock;

    fn moment() -> Timestamp<'static> {
        // Tuesday, 2023-11-14 23:13:20 in a zone one hour east.
        let here = LocalClock { epoch_s: 1_700_000_000, utc_offset_s: 3600 };
        Timestamp { time: Time::at(here), microseconds: 1234, zone: "CET" }
    }

    #[test]
    fn fractions_of_a_second() {
        for (text, written) in [
            ("%06N", Some("001234")),
            ("%01N", Some("0")),
            ("%3N", Some("001")),
            ("%9N", Some("001234")),
            ("%99999999999999999999N", Some("001234")),
            ("x%N", Some("x")),
            ("%N", None),
            ("", None),
            ("%", Some("%")),
            ("%5", Some("   %5")),
            ("a%%06N", Some("a%06N")),
        ] {
            assert_eq!(format_timestamp(text, &moment()).as_deref(), written, "{text}");
        }
    }

    /// What `date -d @1700000000` of coreutils prints for the same.
    #[test]
    fn letters_are_those_of_strftime() {
        for (text, written) in [
            ("%a %A %b %B %h", "Tue Tuesday Nov November Nov"),
            ("%C %d %e %D %F", "20 14 14 11/14/23 2023-11-14"),
            ("%g %G %V %u %w %U %W %j", "23 2023 46 2 2 46 46 318"),
            ("%H %I %k %l %M %S %p %P %s", "23 11 23 11 13 20 PM pm 1700000000"),
            ("%r %R %T", "11:13:20 PM 23:13 23:13:20"),
            ("%y %Y %z %Z %c", "23 2023 +0100 CET Tue Nov 14 23:13:20 2023"),
            ("%-m %_m %05d %^a", "11 11 00014 TUE"),
            ("%Q %Ey", "%Q 23"),
        ] {
            assert_eq!(format_timestamp(text, &moment()).as_deref(), Some(written), "{text}");
        }
    }

    /// What `strftime` of glibc 2.36 writes for the same.
    #[test]
    fn flags_and_modifiers_are_those_of_glibc() {
        for (text, written) in [
            ("%-5d|%^_5d|%0e|%_3H|%6G", "   14|   14|14| 23|002023"),
            ("%-z|%_z|%7z", "+100|+ 100|      +0000100"),
            ("%012s|%12s", "001700000000|  1700000000"),
            ("%#a|%#b|%#p|%#Z|%^P|%^#Z|%0^5a", "TUE|NOV|pm|cet|pm|cet|00TUE"),
            ("%^c|%010T|%10D", "TUE NOV 14 23:13:20 2023|0023:13:20|  11/14/23"),
            ("%Ed|%OY|%EEy|%Ob|%5Q|%^q|%:z|%-N", "%Ed|%OY|%EEy|Nov|  %5Q|%^Q|%:z|%-N"),
        ] {
            assert_eq!(format_timestamp(text, &moment()).as_deref(), Some(written), "{text}");
        }
    }

    #[test]
    fn a_zone_has_its_abbreviation_or_else_its_offset() {
        let at = |utc_offset_s| Time::at(LocalClock { epoch_s: 1_700_000_000, utc_offset_s });
        assert_eq!(
            zone_abbreviation(at(3600), Some(|at| (at == 1_700_000_000).then(|| "CET".into()))),
            "CET"
        );
        let offsets = [0, 3600, -12_600].map(|offset| zone_abbreviation(at(offset), None));
        assert_eq!(offsets, ["UTC", "+01", "-0330"]);
    }

    #[test]
    fn an_overlong_timestamp_is_omitted() {
        assert_eq!(format_timestamp(&"x".repeat(127), &moment()).map(|text| text.len()), Some(127));
        assert_eq!(format_timestamp(&"x".repeat(128), &moment()), None);
        assert_eq!(format_timestamp("%999999999d", &moment()), None);
        assert_eq!(format_timestamp(&"%A".repeat(20), &moment()), None);
    }
}
