//! [VQ-17] Tells all members that this node runs no resources, by joining a process group
//! before the controller leaves its own.

use sansio::edge::Conn;

use crate::cpg::Shared;
use crate::cpg::layout::cpg;

/// The connection that holds the membership. It stays open until the process exits.
#[derive(Clone, Debug, Default)]
pub(crate) struct IdleMarker {
    conn: Option<Conn>,
    is_pending: bool,
}

impl IdleMarker {
    pub(crate) fn is(&self, conn: Conn) -> bool {
        self.conn == Some(conn)
    }

    pub(crate) fn connect(&mut self, shared: &mut Shared) {
        (self.conn, self.is_pending) = (Some(shared.connect("cpg")), true);
    }

    pub(crate) fn join(&self, pid: u32, shared: &mut Shared) {
        if let Some(conn) = self.conn {
            shared.request(conn, cpg::JOIN, cpg::join(corosync_proto::IDLE_GROUP, pid));
        }
    }

    /// Ends the wait, whatever Corosync has answered. Returns whether there was one.
    pub(crate) fn finish(&mut self) -> bool {
        std::mem::take(&mut self.is_pending)
    }
}
