//! [BASED-14] A clean shutdown: the daemon announces it to its peers, waits for one of them to
//! acknowledge, and then leaves the process group.

use std::time::Duration;

use ha_xml::Element;
use messaging::cluster::Destination;
use sansio::Now;
use sansio::edge::Level;

use crate::outbox::{Outbox, Timer, Timers};
use crate::peers::Peers;
use crate::rc;
use crate::reply::Reply;
use crate::request::Request;

/// How long the daemon waits for a peer to acknowledge its shutdown request.
const ACK_TIMEOUT: Duration = Duration::from_secs(10);

/// The reason for closing a connection during a shutdown.
pub(crate) const CLOSE_REASON: &str = "the CIB manager is shutting down";

#[derive(Default)]
pub(crate) struct Shutdown {
    phase: Phase,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Phase {
    #[default]
    NotStarted,
    /// No peer has acknowledged the shutdown yet.
    AwaitingAck,
    LeavingGroup,
}

impl Shutdown {
    pub(crate) fn is_started(&self) -> bool {
        self.phase != Phase::NotStarted
    }

    pub(crate) fn start(&mut self) {
        debug_assert_eq!(self.phase, Phase::NotStarted);
        self.phase = Phase::AwaitingAck;
    }

    /// Sends the shutdown request. If no peer can acknowledge it, the daemon leaves immediately.
    pub(crate) fn announce(
        &mut self,
        now: Now,
        peers: &mut Peers,
        timers: &mut Timers,
        out: &mut Outbox,
    ) {
        let active = peers.active_count();
        if active < 2 || !peers.has_joined() {
            return self.leave_group(now, peers, timers);
        }
        out.log(Level::Info, format!("Sending shutdown request to {active} peers"));
        let request =
            Element::new("exit-notification").with("t", "cib").with("cib_op", "cib_shutdown_req");
        timers.arm(Timer::Exit, now.mono + ACK_TIMEOUT);
        if peers.send(now, Destination::All, &request.to_message(), out).is_err() {
            self.leave_group(now, peers, timers);
        }
    }

    /// Stops waiting for an acknowledgement when the last peer has left.
    pub(crate) fn on_peers_changed(
        &mut self,
        now: Now,
        peers: &mut Peers,
        timers: &mut Timers,
        out: &mut Outbox,
    ) {
        if self.phase == Phase::AwaitingAck && peers.active_count() < 2 {
            out.log(Level::Info, "No more peers");
            self.leave_group(now, peers, timers);
        }
    }

    /// Handles `cib_shutdown_req`, which is a peer's request or the acknowledgement of this node's.
    pub(crate) fn on_message(
        &mut self,
        now: Now,
        request: &Request,
        peers: &mut Peers,
        timers: &mut Timers,
        out: &mut Outbox,
    ) -> Reply {
        let host = request.origin().unwrap_or("?");
        if request.attr("cib_isreplyto").is_none() {
            out.log(Level::Info, format!("Peer {host} is requesting to shut down"));
            return Reply::ok();
        }
        if self.phase == Phase::NotStarted {
            out.log(Level::Error, format!("Peer {host} mistakenly thinks we wanted to shut down"));
            return Reply::new(rc::EINVAL);
        }
        out.log(Level::Info, format!("Peer {host} has acknowledged our shutdown request"));
        if self.phase == Phase::AwaitingAck {
            self.leave_group(now, peers, timers);
        }
        Reply::ok()
    }

    fn leave_group(&mut self, now: Now, peers: &mut Peers, timers: &mut Timers) {
        debug_assert_eq!(self.phase, Phase::AwaitingAck);
        self.phase = Phase::LeavingGroup;
        timers.disarm(Timer::Exit);
        peers.leave(now);
    }
}
