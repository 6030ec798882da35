//! The state of one client's connection: its subscriptions and its synchronous call.

use bitflags::bitflags;
use cib::CallOptions;
use ha_xml::delta::Baseline;

use crate::request::Request;

pub(crate) const DIFF_NOTIFY: &str = "cib_diff_notify";
pub(crate) const REFRESH_NOTIFY: &str = "cib_refresh_notify";

/// The client names of the cluster daemons, including the legacy ones.
const DAEMON_NAMES: [&str; 11] = [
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

pub(super) fn is_daemon_name(name: &str) -> bool {
    DAEMON_NAMES.contains(&name)
}

bitflags! {
    /// The kinds of notification. As with upstream, a client can subscribe to `PRE`, `POST` and
    /// `CONFIRMATION`, but they are never sent.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub(crate) struct Notifications: u8 {
        const DIFF = 1;
        const REFRESH = 1 << 1;
        const PRE = 1 << 2;
        const POST = 1 << 3;
        const CONFIRMATION = 1 << 4;
        /// The diffs in which a controller changes only resource history. A subscription to diffs
        /// includes them unless it omits them [BASED-30].
        const HISTORY_DIFF = 1 << 5;
    }
}

impl Notifications {
    const WIRE_NAMES: [(&'static str, Self); 5] = [
        (DIFF_NOTIFY, Self::DIFF),
        (REFRESH_NOTIFY, Self::REFRESH),
        ("cib_pre_notify", Self::PRE),
        ("cib_post_notify", Self::POST),
        ("cib_update_confirmation", Self::CONFIRMATION),
    ];

    /// Looks a kind up by its name in `cib_notify_type`.
    pub(super) fn from_wire(name: &str) -> Option<Self> {
        let entry =
            Self::WIRE_NAMES.iter().find(|(wire_name, _)| wire_name.eq_ignore_ascii_case(name));
        entry.map(|(_, kind)| *kind)
    }
}

#[derive(Debug, Default)]
pub(super) struct Session {
    /// The synchronous call whose reply the client is waiting for. A later call replaces it.
    sync_call: Option<SyncCall>,
    is_daemon: bool,
    /// Whether the client's name shows that it is sbd [BASED-33].
    pub(super) is_sbd: bool,
    subscriptions: Notifications,
    /// The answer to the last query that accepted a delta.
    pub(super) baseline: Option<Baseline>,
}

#[derive(Debug)]
struct SyncCall {
    /// The ID of the IPC request, which the response must carry.
    ipc_id: i32,
    /// The request's `cib_callid`, which identifies its reply.
    call_id: Option<String>,
}

impl Session {
    pub(super) fn is_daemon(&self) -> bool {
        self.is_daemon
    }

    pub(super) fn mark_as_daemon(&mut self) {
        self.is_daemon = true;
    }

    pub(super) fn subscribe(&mut self, kind: Notifications, is_active: bool) {
        self.subscriptions.set(kind, is_active);
    }

    pub(super) fn is_subscribed(&self, kind: Notifications) -> bool {
        self.subscriptions.contains(kind)
    }

    pub(super) fn has_sync_call(&self) -> bool {
        self.sync_call.is_some()
    }

    /// Records that the client waits for the reply to `request`, if that is a synchronous call.
    pub(super) fn start_sync_call(&mut self, ipc_id: i32, request: &Request) {
        if request.has(CallOptions::SYNC_CALL) {
            let call_id = request.attr("cib_callid").map(str::to_owned);
            self.sync_call = Some(SyncCall { ipc_id, call_id });
        }
    }

    /// Ends the wait and returns the IPC request ID, if the client is waiting for exactly this
    /// call. An upgrade can get two replies, and the second must not answer the client's next call.
    pub(super) fn finish_sync_call(&mut self, request: &Request) -> Option<i32> {
        if !request.has(CallOptions::SYNC_CALL) {
            return None;
        }
        let call_id = request.attr("cib_callid");
        self.sync_call.take_if(|call| call.call_id.as_deref() == call_id).map(|call| call.ipc_id)
    }

    pub(super) fn cancel_sync_call(&mut self) {
        self.sync_call = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subscriptions_are_independent() {
        let mut session = Session::default();
        session.subscribe(Notifications::DIFF, true);
        session.subscribe(Notifications::REFRESH, true);
        session.subscribe(Notifications::DIFF, false);
        assert!(!session.is_subscribed(Notifications::DIFF));
        assert!(session.is_subscribed(Notifications::REFRESH));
        let confirmation = Notifications::from_wire("cib_update_confirmation");
        assert_eq!(confirmation, Some(Notifications::CONFIRMATION));
        assert_eq!(Notifications::from_wire("cib_refresh"), None);
    }
}
