//! Checks on local clients that the daemon makes before a service sees their requests.

use std::collections::BTreeMap;

use sansio::edge::Conn;

#[derive(Clone, Debug)]
pub(crate) struct Clients {
    /// The user ID of `hacluster`, if that user exists.
    cluster_uid: Option<u32>,
    /// The ring's progress at the time of each client's last request: the number of tokens received
    /// plus the number of messages sent.
    progress_at_last_request: BTreeMap<Conn, u64>,
}

impl Clients {
    pub(crate) fn new(cluster_uid: Option<u32>) -> Self {
        Self { cluster_uid, progress_at_last_request: BTreeMap::new() }
    }

    /// Whether a client is kept out of Pacemaker's process groups, because it is neither root nor
    /// `hacluster`. Without that user, no client is restricted.
    pub(crate) fn is_restricted(&self, uid: u32) -> bool {
        self.cluster_uid.is_some_and(|cluster_uid| ![0, cluster_uid].contains(&uid))
    }

    /// Records a request, and returns whether the client is sending a burst. A client that waits
    /// for each of its messages makes no second request until the ring has made progress.
    pub(crate) fn note_request(&mut self, conn: Conn, ring: &totem::Stats) -> bool {
        let progress = ring.orf_token_rx + ring.mcast_tx;
        self.progress_at_last_request.insert(conn, progress) == Some(progress)
    }

    pub(crate) fn remove(&mut self, conn: Conn) {
        self.progress_at_last_request.remove(&conn);
    }
}
