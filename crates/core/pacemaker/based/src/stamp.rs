//! The time for `cib-last-written`.

use pcmk_types::time::{LocalClock, Time};
use sansio::Now;

/// The local time in the format of `ctime(3)`, without the newline.
pub(crate) fn stamp(now: Now) -> String {
    let epoch_s = now.wall.0.div_euclid(1_000_000_000);
    Time::at(LocalClock { epoch_s, utc_offset_s: now.utc_offset_s }).format_ctime()
}

#[cfg(test)]
mod tests {
    use super::*;
    use sansio::{Mono, Wall};

    #[test]
    fn as_ctime_writes_it() {
        let at = |seconds: i64, utc_offset_s| {
            stamp(Now { mono: Mono(0), wall: Wall(seconds * 1_000_000_000), utc_offset_s })
        };
        assert_eq!(at(0, 0), "Thu Jan  1 00:00:00 1970");
        assert_eq!(at(1_795_878_688, 0), "Sat Nov 28 15:11:28 2026");
        assert_eq!(at(951_782_400, -3600), "Mon Feb 28 23:00:00 2000");
        assert_eq!(at(951_782_400, 3600), "Tue Feb 29 01:00:00 2000");
        assert_eq!(at(4_107_542_399, 0), "Sun Feb 28 23:59:59 2100");
        assert_eq!(at(-1, 0), "Wed Dec 31 23:59:59 1969");
    }
}
