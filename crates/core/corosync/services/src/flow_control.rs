//! Holds back the requests that send to the ring, while it synchronizes or its queue is full.

use corosync_proto::{Output, Service, Status, cfg, cpg, error_reply, quorum, votequorum};
use sansio::Now;
use sansio::edge::{Conn, Frame, Level};

use crate::Services;

/// The limit for multicasts that arrive just after flow control has begun. The driver has read at
/// most one request from each client by then, and a service accepts fewer connections than this.
const MAX_DEFERRED: usize = 8192;

/// libqb's flow control levels.
const LEVEL_OPEN: u8 = 0;
const LEVEL_BLOCKED: u8 = 2;

impl Services {
    /// Rejects an unknown request, and a request that must wait for the ring.
    pub(crate) fn admit(&self, service: Service, id: i32) -> Result<(), Status> {
        let is_flow_controlled = match service {
            Service::CFG => cfg::RequestId::from_code(id).map(crate::cfg::is_flow_controlled),
            Service::CPG => cpg::RequestId::from_code(id).map(crate::cpg::is_flow_controlled),
            Service::QUORUM => quorum::RequestId::from_code(id).map(|_| false),
            Service::VOTEQUORUM => votequorum::RequestId::from_code(id).map(|_| false),
            _ => None,
        };
        if is_flow_controlled.ok_or(Status::InvalidParam)? && self.is_ring_blocked() {
            return Err(Status::TryAgain);
        }
        Ok(())
    }

    pub(crate) fn reject(&mut self, conn: Conn, service: Service, frame: &Frame, status: Status) {
        if service != Service::CPG || frame.id != cpg::RequestId::Mcast.code() {
            return self.out.push_back(Output::Frame { conn, frame: error_reply(status) });
        }
        // A multicast has no reply, so its sender considers it sent and will not retry.
        if self.deferred.len() < MAX_DEFERRED {
            return self.deferred.push_back((conn, frame.clone()));
        }
        let text = format!(
            "Dropping a cpg message: the limit is {MAX_DEFERRED} messages waiting for the ring"
        );
        let part = crate::cpg::SUBSYSTEM;
        self.out.push_back(Output::Log { part, level: Level::Warning, text });
    }

    /// Executes the oldest deferred multicast, if the ring accepts messages. Returns whether it
    /// did.
    pub(crate) fn resume_deferred(&mut self, now: Now) -> bool {
        if self.is_ring_blocked() {
            return false;
        }
        let Some((conn, frame)) = self.deferred.pop_front() else { return false };
        self.on_request(now, conn, &frame);
        true
    }

    /// Applies flow control to a new client, which starts without it.
    pub(crate) fn init_flow_control(&mut self, conn: Conn, service: Service) {
        let level = self.flow_control_level(service);
        if level != LEVEL_OPEN {
            self.out.push_back(Output::FlowControl { conn, level });
        }
    }

    /// Sets the flow control level of every client.
    pub(crate) fn update_flow_control(&mut self) {
        for (conn, service) in self.clients.clone() {
            let level = self.flow_control_level(service);
            self.out.push_back(Output::FlowControl { conn, level });
        }
    }

    /// The flow control level for a service's clients. A synchronization does not block
    /// votequorum's clients, because it may be waiting for a quorum device.
    fn flow_control_level(&self, service: Service) -> u8 {
        let is_blocked = self.ring_full || (self.synchronizing && service != Service::VOTEQUORUM);
        if is_blocked { LEVEL_BLOCKED } else { LEVEL_OPEN }
    }

    fn is_ring_blocked(&self) -> bool {
        self.synchronizing || self.ring_full
    }
}
