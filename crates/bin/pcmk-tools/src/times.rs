//! Formats timestamps in local time.

use pcmk_types::time::{LocalClock, Time, TimeFormat};
use status::TimeFormatters;

/// The formats of timestamps in the cluster status.
pub(crate) const CLOCK: TimeFormatters<'static> =
    TimeFormatters { ctime: &format_ctime, with_offset: &format_with_offset };

/// The current time, with the local UTC offset.
pub(crate) fn local_now() -> LocalClock {
    let now = host::now();
    LocalClock { epoch_s: now.wall.0.div_euclid(1_000_000_000), utc_offset_s: now.utc_offset_s }
}

fn local(epoch_s: i64) -> Time {
    Time::at(LocalClock { epoch_s, utc_offset_s: host::utc_offset_at(epoch_s) })
}

/// Formats a time as C's `ctime` does.
pub(crate) fn format_ctime(epoch_s: i64) -> String {
    local(epoch_s).format_ctime()
}

/// Formats a time as date, time of day and UTC offset.
pub(crate) fn format_with_offset(epoch_s: i64) -> String {
    local(epoch_s).format(TimeFormat::LOCAL)
}
