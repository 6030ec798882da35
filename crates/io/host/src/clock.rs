//! Reads the clocks and the time zone that make up a [`Now`].

use nix::time::{ClockId, clock_gettime};
use pcmk_types::time::{LocalClock, Time, month_abbreviation};
use sansio::{Mono, Now, Wall};

use crate::sys;

const NANOS: i64 = 1_000_000_000;

/// Reads [`Now`]. It checks for a new time zone at most once per millisecond, which costs a
/// `stat` of `/etc/localtime`.
#[derive(Debug, Default)]
pub(crate) struct Clock {
    /// The second or millisecond of the last check, and the UTC offset that it found.
    zone: Option<(i64, i32)>,
    checks_rarely: bool,
}

impl Clock {
    /// Checks the time zone only once per second, for a loop that wakes at every token.
    pub(crate) fn check_zone_rarely(&mut self) {
        self.checks_rarely = true;
    }

    pub(crate) fn now(&mut self) -> Now {
        let wall = wall();
        Now { mono: mono(), wall, utc_offset_s: self.utc_offset_s(wall) }
    }

    /// Seconds east of UTC at `wall`.
    pub(crate) fn utc_offset_s(&mut self, wall: Wall) -> i32 {
        let wall_s = wall.0.div_euclid(NANOS);
        let period = if self.checks_rarely { wall_s } else { wall.0.div_euclid(1_000_000) };
        match self.zone {
            Some((checked_period, offset)) if checked_period == period => offset,
            _ => {
                sys::reload_time_zone();
                let offset = sys::utc_offset_s(wall_s);
                self.zone = Some((period, offset));
                offset
            }
        }
    }

    /// Makes the next reading look up the time zone, which the administrator may have changed.
    pub(crate) fn reload(&mut self) {
        self.zone = None;
    }
}

/// The current time, for tools. A core receives the time from its driver instead.
pub fn now() -> Now {
    Clock::default().now()
}

/// The offset of the local time zone, in seconds east of UTC, at `epoch_s` seconds since 1970.
pub fn utc_offset_at(epoch_s: i64) -> i32 {
    sys::reload_time_zone();
    sys::utc_offset_s(epoch_s)
}

/// `CLOCK_BOOTTIME`, which keeps counting while the machine is suspended.
pub(crate) fn mono() -> Mono {
    Mono(u64::try_from(read(ClockId::CLOCK_BOOTTIME)).unwrap_or(0))
}

/// CLOCK_REALTIME.
pub(crate) fn wall() -> Wall {
    Wall(read(ClockId::CLOCK_REALTIME))
}

/// Microseconds of CLOCK_MONOTONIC, for the service manager.
pub(crate) fn monotonic_us() -> i64 {
    read(ClockId::CLOCK_MONOTONIC) / 1000
}

fn read(clock: ClockId) -> i64 {
    let time = clock_gettime(clock).expect("Linux has this clock since 2.6.39");
    time.tv_sec() * NANOS + time.tv_nsec()
}

/// A local date and time as log lines show it. `month` is `Jan` to `Dec`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LocalTime {
    pub(crate) month: &'static str,
    pub(crate) day: u32,
    pub(crate) hour: u32,
    pub(crate) minute: u32,
    pub(crate) second: u32,
    pub(crate) millisecond: i64,
}

impl LocalTime {
    /// Converts `wall` to the time zone that is `utc_offset_s` seconds east of UTC.
    pub(crate) fn at(wall: Wall, utc_offset_s: i32) -> Self {
        let time = Time::at(LocalClock { epoch_s: wall.0.div_euclid(NANOS), utc_offset_s });
        let ((_, month, day), (hour, minute, second)) = (time.gregorian(), time.time_of_day());
        Self {
            month: month_abbreviation(month),
            day,
            hour,
            minute,
            second,
            millisecond: wall.0.rem_euclid(NANOS) / 1_000_000,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn local_time_applies_the_utc_offset() {
        let wall = Wall(1_795_251_600_123_000_000);
        let utc = LocalTime::at(wall, 0);
        assert_eq!((utc.month, utc.day, utc.hour, utc.millisecond), ("Nov", 21, 9, 123));
        let west = LocalTime::at(wall, -36_000);
        assert_eq!((west.day, west.hour, west.minute), (20, 23, 0));
    }

    #[test]
    fn time_does_not_run_backwards() {
        let first = mono();
        assert!(mono() >= first);
        assert!(Clock::default().now().mono >= first);
    }
}
