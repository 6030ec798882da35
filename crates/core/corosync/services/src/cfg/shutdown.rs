//! A shutdown request, which any tracking client can veto.
//!
//! ```text
//!  try_shutdown ── no other client tracks, or IMMEDIATE ──▶ confirmed
//!       │                                                       ▲
//!       ▼                all agree, or REGARDLESS               │
//!     voting ───────────────────────────────────────────────────┘
//!       └──── all have replied and one vetoes, or timeout ──▶ CS_ERR_BUSY
//! ```

use std::time::Duration;

use corosync_proto::cfg::{Ack, ShutdownMode, TestShutdown};
use corosync_proto::{Output, Status};
use sansio::Now;
use sansio::edge::Conn;

use super::{Cfg, Message, Timer};

/// A client's vote on the pending shutdown.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Vote {
    #[default]
    Pending,
    Agree,
    Veto,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Client {
    /// Whether the client is consulted before a shutdown.
    is_tracking: bool,
    vote: Vote,
}

/// A shutdown request that waits for the clients' votes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct PendingShutdown {
    requester: Conn,
    mode: ShutdownMode,
}

impl Cfg {
    pub fn accepted(&mut self, conn: Conn) {
        self.clients.insert(conn, Client::default());
    }

    /// Removes a client. A pending shutdown is cancelled if the client was its requester, and
    /// otherwise no longer waits for the client's vote.
    pub fn closed(&mut self, conn: Conn) {
        self.clients.remove(&conn);
        self.reloading.remove(&conn);
        if self.shutdown.is_some_and(|shutdown| shutdown.requester == conn) {
            self.shutdown = None;
            self.timers.disarm(Timer::Shutdown);
        }
        self.count_votes(false);
    }

    /// Handles a shutdown request. Returns the status of the reply, or `None` if the reply is
    /// deferred until the clients have voted.
    pub(super) fn try_shutdown(
        &mut self,
        now: Now,
        conn: Conn,
        mode: ShutdownMode,
    ) -> Option<Status> {
        if mode == ShutdownMode::IMMEDIATE {
            self.send(&Message::Shutdown);
            return Some(Status::Ok);
        }
        if self.shutdown.is_some() {
            return Some(Status::Exist);
        }
        if self.voters(conn).next().is_none() {
            self.send(&Message::Shutdown);
            return Some(Status::Ok);
        }
        self.shutdown = Some(PendingShutdown { requester: conn, mode });
        for client in self.clients.values_mut() {
            client.vote = Vote::Pending;
        }
        let timeout = Duration::from_millis(self.shutdown_timeout_ms.into());
        self.timers.arm(Timer::Shutdown, now.mono + timeout);
        self.notify_trackers(Status::Ok, mode, |voter| voter != conn);
        None
    }

    pub(super) fn record_vote(&mut self, conn: Conn, agrees: bool) -> Status {
        if self.shutdown.is_none() {
            return Status::Access;
        }
        if let Some(client) = self.clients.get_mut(&conn) {
            client.vote = if agrees { Vote::Agree } else { Vote::Veto };
        }
        self.count_votes(false);
        Status::Ok
    }

    pub(super) fn on_shutdown_timeout(&mut self) {
        let Some(PendingShutdown { mode, .. }) = self.shutdown else { return };
        self.count_votes(true);
        self.notify_trackers(Status::Timeout, mode, |_| true);
    }

    /// A client that starts tracking during a vote gets a vote too.
    pub(super) fn track_start(&mut self, conn: Conn) {
        let Some(client) = self.clients.get_mut(&conn).filter(|client| !client.is_tracking) else {
            return;
        };
        *client = Client { is_tracking: true, vote: Vote::Pending };
        if let Some(PendingShutdown { mode, .. }) = self.shutdown {
            self.notify_trackers(Status::Ok, mode, |voter| voter == conn);
        }
    }

    /// A client that stops tracking loses its vote, which may complete the count.
    pub(super) fn track_stop(&mut self, conn: Conn) {
        if let Some(client) = self.clients.get_mut(&conn) {
            client.is_tracking = false;
        }
        self.count_votes(false);
    }

    /// Completes the request once all clients have voted, or at the timeout. A missing vote then
    /// counts as a veto.
    fn count_votes(&mut self, has_timed_out: bool) {
        let Some(PendingShutdown { requester, mode }) = self.shutdown else { return };
        debug_assert!(self.clients.contains_key(&requester), "a vote ends with its requester");
        if !has_timed_out && self.voters(requester).any(|client| client.vote == Vote::Pending) {
            return;
        }
        let all_agree = self.voters(requester).all(|client| client.vote == Vote::Agree);
        let is_confirmed = all_agree || mode == ShutdownMode::REGARDLESS;
        self.shutdown = None;
        self.timers.disarm(Timer::Shutdown);
        let frame = Ack::TryShutdown.encode(if is_confirmed { Status::Ok } else { Status::Busy });
        self.out.push_back(Output::Frame { conn: requester, frame });
        if is_confirmed {
            self.send(&Message::Shutdown);
        }
    }

    fn voters(&self, requester: Conn) -> impl Iterator<Item = &Client> {
        let others = self.clients.iter().filter(move |(conn, _)| **conn != requester);
        others.map(|(_, client)| client).filter(|client| client.is_tracking)
    }

    fn notify_trackers(
        &mut self,
        status: Status,
        mode: ShutdownMode,
        is_recipient: impl Fn(Conn) -> bool,
    ) {
        let trackers = self.clients.iter().filter(|(_, client)| client.is_tracking);
        for conn in trackers.map(|(conn, _)| *conn).filter(|conn| is_recipient(*conn)) {
            self.out.push_back(Output::Frame { conn, frame: TestShutdown(mode).encode(status) });
        }
    }
}
