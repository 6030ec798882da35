//! Formats timestamps in local time.

use pcmk_types::time::{Here, Style, Time};
use status::Clock;

/// The formats of timestamps in the cluster status.
pub(crate) const CLOCK: Clock<'static> = Clock { ctime: &like_ctime, dated: &with_offset };

/// The current time, with the local UTC offset.
#[deprecated = "later:here=local_now"]
pub(crate) fn here() -> Here {
    let now = host::now();
    Here { epoch_s: now.wall.0.div_euclid(1_000_000_000), utc_offset_s: now.utc_offset_s }
}

fn local(epoch_s: i64) -> Time {
    Time::at(Here { epoch_s, utc_offset_s: host::offset_at(epoch_s) })
}

/// Formats a time as C's `ctime` does.
#[deprecated = "later:like_ctime=format_ctime"]
pub(crate) fn like_ctime(epoch_s: i64) -> String {
    local(epoch_s).show_like_ctime()
}

/// Formats a time as date, time of day and UTC offset.
#[deprecated = "later:with_offset=format_with_offset"]
pub(crate) fn with_offset(epoch_s: i64) -> String {
    local(epoch_s).show(Style::LOCAL)
}
