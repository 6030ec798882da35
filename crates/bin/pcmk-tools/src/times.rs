//! Formats timestamps in local time.

use pcmk_types::time::{LocalClock, Time, TimeFormat};
use status::TimeFormatters;

/// The formats of timestamps in the cluster status.
pub(crate) const CLOCK: TimeFormatters<'static> =
    TimeFormatters { ctime: &like_ctime, with_offset: &with_offset };

/// The current time, with the local UTC offset.
#[deprecated = "later:here=local_now"]
pub(crate) fn here() -> LocalClock {
    let now = host::now();
    LocalClock { epoch_s: now.wall.0.div_euclid(1_000_000_000), utc_offset_s: now.utc_offset_s }
}

fn local(epoch_s: i64) -> Time {
    Time::at(LocalClock { epoch_s, utc_offset_s: host::utc_offset_at(epoch_s) })
}

/// Formats a time as C's `ctime` does.
#[deprecated = "later:like_ctime=format_ctime"]
pub(crate) fn like_ctime(epoch_s: i64) -> String {
    local(epoch_s).format_ctime()
}

/// Formats a time as date, time of day and UTC offset.
#[deprecated = "later:with_offset=format_with_offset"]
pub(crate) fn with_offset(epoch_s: i64) -> String {
    local(epoch_s).format(TimeFormat::LOCAL)
}
