//! The time at the beginning of a log line.

use std::fmt;

const MONTHS: [&str; 12] =
    ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];
/// Days before each month of a leap year: logs name no year.
const BEFORE: [u64; 12] = [0, 31, 60, 91, 121, 152, 182, 213, 244, 274, 305, 335];

/// Milliseconds since the beginning of the year, as the node's clock has them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Stamp(pub u64);

impl Stamp {
    /// Reads `Dec 18 16:21:05` or `Dec 18 16:21:05.520`, and gives the rest of the line.
    pub fn take(line: &str) -> Option<(Self, &str)> {
        let mut words = line.trim_start().splitn(3, ' ');
        let month = words.next()?;
        let month = MONTHS.iter().position(|name| *name == month)?;
        // Days below ten are padded with a space.
        let (day, rest) = match (words.next()?, words.next()?) {
            ("", rest) => rest.split_once(' ')?,
            found => found,
        };
        let day: u64 = day.parse().ok().filter(|day| (1..=31).contains(day))?;
        let (clock, rest) = rest.split_once(' ')?;
        let (clock, fraction) = clock.split_once('.').unwrap_or((clock, ""));
        let mut parts = clock.split(':').map(|part| part.parse::<u64>().ok());
        let [hours, minutes, seconds] = [parts.next()??, parts.next()??, parts.next()??];
        if hours > 23 || minutes > 59 || seconds > 60 {
            return None;
        }
        let thousandths: String = fraction.chars().chain("000".chars()).take(3).collect();
        let days = BEFORE[month] + day - 1;
        let in_seconds = ((days * 24 + hours) * 60 + minutes) * 60 + seconds;
        Some((Self(in_seconds * 1000 + thousandths.parse::<u64>().ok()?), rest))
    }

    /// Milliseconds from an earlier time; 0 where it is a later one.
    pub fn since(self, earlier: Self) -> u64 {
        self.0.saturating_sub(earlier.0)
    }
}

/// As logs write it.
impl fmt::Display for Stamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (seconds, ms) = (self.0 / 1000, self.0 % 1000);
        let days = seconds / 86_400;
        let month = BEFORE.iter().rposition(|before| *before <= days).unwrap_or(0);
        let day = days - BEFORE[month] + 1;
        let (hours, minutes) = (seconds / 3600 % 24, seconds / 60 % 60);
        write!(f, "{} {day:02} {hours:02}:{minutes:02}:{:02}.{ms:03}", MONTHS[month], seconds % 60)
    }
}
