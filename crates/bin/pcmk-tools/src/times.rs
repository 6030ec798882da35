//! Moments in local time, as the tools show them.

use pcmk_types::time::{Here, Style, Time};
use status::Clock;

/// How sections of status show moments.
pub(crate) const CLOCK: Clock<'static> = Clock { ctime: &like_ctime, dated: &with_offset };

/// Now, and where we are.
pub(crate) fn here() -> Here {
    let now = host::now();
    Here { epoch_s: now.wall.0.div_euclid(1_000_000_000), utc_offset_s: now.utc_offset_s }
}

fn local(epoch_s: i64) -> Time {
    Time::at(Here { epoch_s, utc_offset_s: host::offset_at(epoch_s) })
}

/// As C's `ctime` does.
pub(crate) fn like_ctime(epoch_s: i64) -> String {
    local(epoch_s).show_like_ctime()
}

/// Date, time, and the offset of the time zone.
pub(crate) fn with_offset(epoch_s: i64) -> String {
    local(epoch_s).show(Style::LOCAL)
}
