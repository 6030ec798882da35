//! Requests whose acknowledgement is delayed until they have been applied on the local node or on
//! all nodes [ATTR-14].

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use messaging::ipc::Flags;
use sansio::Mono;
use sansio::edge::Conn;

use crate::message::Message;

/// A request that has not reached its sync point within this time is acknowledged with a timeout.
const SYNC_POINT_TIMEOUT: Duration = Duration::from_secs(15);

/// What is needed to respond to a client's request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReplyTo {
    pub(crate) conn: Conn,
    pub(crate) request_id: i32,
    pub(crate) flags: Flags,
}

/// Where a request must have been applied before it is acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SyncPoint {
    Local,
    /// On all nodes that support confirmations.
    Cluster,
}

impl SyncPoint {
    /// The sync point of a request. If only its parts have one, the first of them counts.
    pub(crate) fn of(request: &Message) -> Option<Self> {
        let of_part = || request.root().elements().find_map(|part| part.attr("attr_sync_point"));
        match request.attr("attr_sync_point").or_else(of_part)? {
            "local" => Some(Self::Local),
            "cluster" => Some(Self::Cluster),
            _ => None,
        }
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Local => "local",
            Self::Cluster => "cluster",
        }
    }
}

#[derive(Clone, Debug)]
struct Waiter {
    reply_to: ReplyTo,
    sync_point: SyncPoint,
    is_applied_locally: bool,
    /// The lowercase names of the peers that have yet to confirm.
    unconfirmed: BTreeSet<String>,
    deadline: Mono,
}

/// The requests that wait for their sync point, by the `call-id` with which they are broadcast.
#[derive(Clone, Debug, Default)]
pub(crate) struct Waitlist {
    last_call_id: i32,
    waiters: BTreeMap<i32, Waiter>,
}

impl Waitlist {
    /// Adds a request and returns its call ID. `peers` has the lowercase names of the other nodes
    /// that can confirm it.
    pub(crate) fn add<'a>(
        &mut self,
        now: Mono,
        reply_to: ReplyTo,
        sync_point: SyncPoint,
        peers: impl Iterator<Item = &'a str>,
    ) -> i32 {
        let unconfirmed = match sync_point {
            SyncPoint::Local => BTreeSet::new(),
            SyncPoint::Cluster => peers.map(str::to_owned).collect(),
        };
        self.last_call_id = messaging::counter::next(self.last_call_id);
        let deadline = now + SYNC_POINT_TIMEOUT;
        let waiter =
            Waiter { reply_to, sync_point, is_applied_locally: false, unconfirmed, deadline };
        self.waiters.insert(self.last_call_id, waiter);
        self.last_call_id
    }

    pub(crate) fn mark_applied_locally(&mut self, call_id: i32) {
        if let Some(waiter) = self.waiters.get_mut(&call_id) {
            waiter.is_applied_locally = true;
        }
    }

    pub(crate) fn mark_confirmed(&mut self, call_id: i32, peer: &str) {
        if let Some(waiter) = self.waiters.get_mut(&call_id) {
            waiter.unconfirmed.remove(&peer.to_ascii_lowercase());
        }
    }

    /// Removes and returns a request if it has reached its sync point.
    pub(crate) fn take_if_reached(&mut self, call_id: i32) -> Option<(ReplyTo, SyncPoint)> {
        let waiter = self.waiters.get(&call_id)?;
        if !waiter.is_applied_locally || !waiter.unconfirmed.is_empty() {
            return None;
        }
        self.waiters.remove(&call_id).map(|waiter| (waiter.reply_to, waiter.sync_point))
    }

    pub(crate) fn remove(&mut self, call_id: i32) -> Option<ReplyTo> {
        self.waiters.remove(&call_id).map(|waiter| waiter.reply_to)
    }

    pub(crate) fn remove_client(&mut self, conn: Conn) {
        self.waiters.retain(|_, waiter| waiter.reply_to.conn != conn);
    }

    pub(crate) fn call_ids(&self) -> Vec<i32> {
        self.waiters.keys().copied().collect()
    }

    pub(crate) fn next_deadline(&self) -> Option<Mono> {
        self.waiters.values().map(|waiter| waiter.deadline).min()
    }

    /// Removes and returns the requests that have timed out.
    pub(crate) fn take_expired(&mut self, now: Mono) -> Vec<ReplyTo> {
        let expired = self.waiters.extract_if(.., |_, waiter| waiter.deadline <= now);
        expired.map(|(_, waiter)| waiter.reply_to).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sync_points_keep_their_deadlines_across_the_wrap() {
        let mut list = Waitlist { last_call_id: i32::MAX - 1, ..Waitlist::default() };
        let ids = [1, 2].map(|n| {
            let reply_to = ReplyTo { conn: Conn(n), request_id: 1, flags: Flags::NONE };
            list.add(Mono(n), reply_to, SyncPoint::Local, std::iter::empty())
        });
        assert_eq!(ids, [i32::MAX, 1]);
        let expired = list.take_expired(list.next_deadline().unwrap());
        assert!(matches!(expired[..], [ReplyTo { conn: Conn(1), .. }]));
        list.mark_applied_locally(1);
        assert_eq!(list.take_if_reached(1).unwrap().0.conn, Conn(2));
    }
}
