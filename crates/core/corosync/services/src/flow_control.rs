//! When requests of clients are served.

use corosync_proto::{Output, Service, Status, response};
use sansio::Now;
use sansio::edge::{Conn, Frame, Level};

use crate::Services;

/// The one request that nobody waits for an answer to.
const CPG_MCAST: i32 = 2;
/// How many of them wait that came after the ring had stopped taking any: a
/// driver has taken at most one of each client by then, so this exceeds the
/// number of connections that a service accepts.
const LATE_MAX: usize = 8192;

impl Services {
    /// A request that does not exist is a mistake of the client; one that
    /// sends must wait for the ring.
    pub(crate) fn may_serve(&self, service: Service, id: i32) -> Result<(), Status> {
        let (count, waits) = match service {
            Service::CFG => (crate::cfg::REQUESTS, crate::cfg::flow_controlled(id)),
            Service::CPG => (crate::cpg::ALL_GROUPS_REQUESTS, crate::cpg::flow_controlled(id)),
            Service::QUORUM => (crate::quorum::REQUESTS, false),
            Service::VOTEQUORUM => (crate::votequorum::REQUESTS, false),
            _ => (0, false),
        };
        if !(0..count).contains(&id) {
            return Err(Status::InvalidParam);
        }
        if waits && (self.synchronizing || self.ring_full) {
            return Err(Status::TryAgain);
        }
        Ok(())
    }

    pub(crate) fn refuse(&mut self, conn: Conn, service: Service, frame: &Frame, status: Status) {
        if service != Service::CPG || frame.id != CPG_MCAST {
            return self.out.push_back(response(conn, 0, status, Vec::new()));
        }
        // Its sender believes that it is sent, and was let send a moment ago.
        if self.late.len() < LATE_MAX {
            return self.late.push_back((conn, frame.clone()));
        }
        let text = format!(
            "Dropping a cpg message: the limit is {LATE_MAX} messages waiting for the ring"
        );
        self.out.push_back(Output::Log { part: "CPG", level: Level::Warning, text });
    }

    /// Serves one of those that came just after the ring had stopped taking
    /// messages, when it takes some again. False: there is nothing to serve.
    pub(crate) fn serve_late(&mut self, now: Now) -> bool {
        if self.synchronizing || self.ring_full {
            return false;
        }
        let Some((conn, frame)) = self.late.pop_front() else { return false };
        self.frame(now, conn, &frame);
        true
    }

    /// libqb's level for the clients of a service.
    pub(crate) fn level(&self, service: Service) -> u8 {
        let held = self.ring_full || (self.synchronizing && service != Service::VOTEQUORUM);
        if held { 2 } else { 0 }
    }

    /// Tells all clients whether they are served.
    pub(crate) fn regulate(&mut self) {
        for (conn, service) in self.clients.clone() {
            let level = self.level(service);
            self.out.push_back(Output::FlowControl { conn, level });
        }
    }
}
