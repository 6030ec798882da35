//! Moments in local time, as the tools show them.

use pcmk_types::time::{LocalClock, Time, TimeFormat};
use status::TimeFormatters;

/// How sections of status show moments.
pub(crate) const CLOCK: TimeFormatters<'static> =
    TimeFormatters { ctime: &like_ctime, with_offset: &with_offset };

/// Now, and where we are.
pub(crate) fn here() -> LocalClock {
    let now = host::now();
    LocalClock { epoch_s: now.wall.0.div_euclid(1_000_000_000), utc_offset_s: now.utc_offset_s }
}

fn local(epoch_s: i64) -> Time {
    Time::at(LocalClock { epoch_s, utc_offset_s: host::utc_offset_at(epoch_s) })
}

/// As C's `ctime` does.
pub(crate) fn like_ctime(epoch_s: i64) -> String {
    local(epoch_s).format_ctime()
}

/// Date, time, and the offset of the time zone.
pub(crate) fn with_offset(epoch_s: i64) -> String {
    local(epoch_s).format(TimeFormat::LOCAL)
}
