//! The three clocks of [`Now`], read once per input.

use nix::time::{ClockId, clock_gettime};
use pcmk_types::time::{Here, Time, month_abbreviation};
use sansio::{Mono, Now, Wall};

use crate::sys;

const NANOS: i64 = 1_000_000_000;

/// Reads [`Now`]. It checks for a new time zone at most once per millisecond, which costs a
/// `stat` of `/etc/localtime`.
#[derive(Debug, Default)]
pub(crate) struct Clock {
    zone: Option<(i64, i32)>,
    checks_rarely: bool,
}

impl Clock {
    /// Checks only once per second, for a loop that runs at every token.
    pub(crate) fn check_zone_rarely(&mut self) {
        self.checks_rarely = true;
    }

    /// The time.
    pub(crate) fn now(&mut self) -> Now {
        let wall = wall();
        Now { mono: mono(), wall, utc_offset_s: self.utc_offset_s(wall) }
    }

    /// Seconds east of UTC at `wall`.
    pub(crate) fn utc_offset_s(&mut self, wall: Wall) -> i32 {
        let wall_s = wall.0.div_euclid(NANOS);
        let period = if self.checks_rarely { wall_s } else { wall.0.div_euclid(1_000_000) };
        match self.zone {
            Some((known, offset)) if known == period => offset,
            _ => {
                sys::reload_time_zone();
                let offset = sys::utc_offset_s(wall_s);
                self.zone = Some((period, offset));
                offset
            }
        }
    }

    /// Looks the time zone up again: the administrator may have changed it.
    pub(crate) fn reload(&mut self) {
        self.zone = None;
    }
}

/// The time, for tools; a daemon is handed its own.
pub fn now() -> Now {
    Clock::default().now()
}

/// Seconds east of UTC of the local time zone at a moment in seconds since 1970.
pub fn offset_at(epoch_s: i64) -> i32 {
    sys::reload_time_zone();
    sys::utc_offset_s(epoch_s)
}

/// CLOCK_BOOTTIME: counts while the machine sleeps.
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

/// A moment of the wall clock in the fields of a calendar.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Civil {
    /// `Jan` to `Dec`.
    pub(crate) month: &'static str,
    /// From 1.
    pub(crate) day: u32,
    /// From 0.
    pub(crate) hour: u32,
    /// From 0.
    pub(crate) minute: u32,
    /// From 0.
    pub(crate) second: u32,
    /// From 0.
    pub(crate) millisecond: i64,
}

impl Civil {
    /// `wall` as a clock shows it that is `utc_offset_s` seconds east of UTC.
    pub(crate) fn at(wall: Wall, utc_offset_s: i32) -> Self {
        let time = Time::at(Here { epoch_s: wall.0.div_euclid(NANOS), utc_offset_s });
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
    fn the_zone_shifts_the_clock_face_only() {
        let wall = Wall(1_795_251_600_123_000_000);
        let utc = Civil::at(wall, 0);
        assert_eq!((utc.month, utc.day, utc.hour, utc.millisecond), ("Nov", 21, 9, 123));
        let west = Civil::at(wall, -36_000);
        assert_eq!((west.day, west.hour, west.minute), (20, 23, 0));
    }

    #[test]
    fn time_does_not_run_backwards() {
        let first = mono();
        assert!(mono() >= first);
        assert!(Clock::default().now().mono >= first);
    }
}
