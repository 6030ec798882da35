//! [VQ-17] Reports to all members that this node runs no resources, by joining a process group
//! before the controller leaves its own.

use corosync_proto::{IDLE_GROUP, Service};
use sansio::edge::Conn;

use crate::cpg::{Shared, convert};

/// The connection that is a member of `IDLE_GROUP`. It stays open until the process exits.
#[derive(Clone, Debug, Default)]
pub(super) struct IdleMarker {
    conn: Option<Conn>,
    is_pending: bool,
}

impl IdleMarker {
    pub(super) fn owns(&self, conn: Conn) -> bool {
        self.conn == Some(conn)
    }

    pub(super) fn connect(&mut self, shared: &mut Shared) {
        (self.conn, self.is_pending) = (Some(shared.connect(Service::CPG)), true);
    }

    pub(super) fn join(&self, pid: u32, shared: &mut Shared) {
        if let Some(conn) = self.conn {
            shared.send(conn, convert::join_request(IDLE_GROUP, pid).encode());
        }
    }

    /// Ends the wait for the join, whatever its result. Returns whether it was pending.
    pub(super) fn finish(&mut self) -> bool {
        std::mem::take(&mut self.is_pending)
    }
}
