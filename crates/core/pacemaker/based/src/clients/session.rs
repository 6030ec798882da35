//! What the daemon keeps of a client beside who it is.

use sansio::edge::Conn;

/// Notifications that a client can ask for, by their names on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Notice {
    Diff,
    Refresh,
    Pre,
    Post,
    Confirmation,
    /// The diffs in which a controller changes only resource history. A subscription to diffs
    /// includes them unless it omits them.
    HistoryDiff,
}

impl Notice {
    const NAMES: [(&'static str, Self); 5] = [
        ("cib_diff_notify", Self::Diff),
        ("cib_refresh_notify", Self::Refresh),
        ("cib_pre_notify", Self::Pre),
        ("cib_post_notify", Self::Post),
        ("cib_update_confirmation", Self::Confirmation),
    ];

    pub(crate) fn named(name: &str) -> Option<Self> {
        let known = Self::NAMES.iter().find(|(known, _)| known.eq_ignore_ascii_case(name));
        known.map(|(_, notice)| *notice)
    }

    pub(crate) fn name(self) -> &'static str {
        let known = Self::NAMES.iter().find(|(_, notice)| *notice == self);
        known.map_or("", |(name, _)| name)
    }

    fn bit(self) -> u8 {
        1 << (self as u8)
    }
}

/// A request that waits for its response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Waiting {
    /// The number of its frame.
    pub(crate) frame: i32,
    /// The number of its call, by which its answer is known.
    pub(crate) call: Option<String>,
}

/// A client's session.
#[derive(Clone, Debug, Default)]
pub(crate) struct Session {
    /// The request that waits for a response; a later one takes its place.
    pub(crate) waiting: Option<Waiting>,
    /// It has said its name.
    pub(crate) named: bool,
    /// Its name is that of a daemon of the cluster, and it may be: a backlog is
    /// forgiven.
    pub(crate) daemon: bool,
    /// Requests for which nobody waits any more are not answered late.
    notices: u8,
}

impl Session {
    pub(crate) fn set(&mut self, notice: Notice, on: bool) {
        let bit = notice.bit();
        self.notices = if on { self.notices | bit } else { self.notices & !bit };
    }

    pub(crate) fn wants(&self, notice: Notice) -> bool {
        self.notices & notice.bit() != 0
    }
}

/// Names of the daemons that are clients of ours.
const DAEMONS: [&str; 11] = [
    "pacemakerd",
    "pacemaker-attrd",
    "pacemaker-controld",
    "pacemaker-execd",
    "pacemaker-fenced",
    "pacemaker-schedulerd",
    "attrd",
    "crmd",
    "stonith-ng",
    "pengine",
    "stonithd",
];

/// Whether a client's name is that of a daemon.
pub(crate) fn is_daemon(name: &str) -> bool {
    DAEMONS.contains(&name)
}

/// Where an answer goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Asker {
    pub(crate) conn: Conn,
    /// As the response to this request, else as an event.
    pub(crate) request: Option<i32>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn notices_are_switched_one_by_one() {
        let mut session = Session::default();
        session.set(Notice::Diff, true);
        session.set(Notice::Refresh, true);
        session.set(Notice::Diff, false);
        assert!(!session.wants(Notice::Diff) && session.wants(Notice::Refresh));
        assert_eq!(Notice::named("cib_update_confirmation"), Some(Notice::Confirmation));
        assert_eq!(Notice::named("cib_refresh"), None);
    }
}
