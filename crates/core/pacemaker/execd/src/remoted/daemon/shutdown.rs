//! The shutdown handshake, by which the cluster moves the node's resources away before the
//! daemon exits.

use std::time::Duration;

use pcmk_proto::executor::LACKS_WATCHDOG;
use sansio::edge::{Conn, Input, Level, Output, Reset};
use sansio::{Now, mutant};

use super::{Phase, Remoted, Timer};
use crate::remoted::LISTENER;

/// How long a controller has to answer the shutdown request.
const ACK_TIMEOUT: Duration = Duration::from_secs(20);

impl Remoted {
    pub(super) fn stop(&mut self, now: Now) {
        match (self.phase, self.controller()) {
            (Phase::Starting | Phase::Serving, None) => self.exit(now),
            // The port stays open, because the connection may be migrating or may lose its host.
            (Phase::Starting | Phase::Serving, Some(controller)) => {
                self.request_shutdown(now, controller);
            }
            (Phase::ShutdownRequested(_) | Phase::ShutdownAcknowledged(_) | Phase::Exiting, _) => {}
        }
    }

    pub(super) fn request_shutdown(&mut self, now: Now, controller: Conn) {
        let address = self.address(controller);
        self.log(Level::Notice, format!("Sending shutdown request to cluster node {address}"));
        self.phase = Phase::ShutdownRequested(controller);
        self.timers.arm(Timer::ShutdownAck, now.mono + ACK_TIMEOUT);
        // The controller recognizes a proxy message by its session ID, so this one has a dummy ID.
        let cause = self.watchdog.has_failed.then_some((LACKS_WATCHDOG, "true"));
        self.notify(controller, "shutdown_req", "0", cause.as_slice());
    }

    /// [RMD-1] Handles `shutdown_ack`. The timer is disarmed, because resources may take any time
    /// to stop.
    pub(super) fn shutdown_acknowledged(&mut self, peer: Conn) {
        if self.phase != Phase::ShutdownRequested(peer) {
            return self.log(Level::Debug, "Ignoring unexpected shutdown acknowledgement".into());
        }
        self.phase = Phase::ShutdownAcknowledged(peer);
        if !mutant::active("RMD-1/remove") {
            self.timers.disarm(Timer::ShutdownAck);
        }
        self.log(Level::Notice, "Waiting for the cluster to stop resources before exiting".into());
    }

    pub(super) fn shutdown_declined(&mut self, now: Now, peer: Conn) {
        if self.phase != Phase::ShutdownRequested(peer) {
            return self.log(Level::Debug, "Ignoring unexpected shutdown refusal".into());
        }
        let text = "Exiting without stopping resources because this node is in maintenance mode";
        self.log(Level::Notice, text.into());
        self.sbd.leave_unmanaged();
        self.exit(now);
    }

    pub(super) fn shutdown_unanswered(&mut self, now: Now) {
        let text = format!(
            "Exiting because the cluster did not answer the shutdown request within {}s; \
             resources may still be running, and the cluster may fence this node",
            ACK_TIMEOUT.as_secs()
        );
        self.log(Level::Warning, text);
        self.exit(now);
    }

    /// [RMD-1] Exits if `closed` is the controller that received the shutdown request, which
    /// disconnects when it is done. The disconnection of any other peer does not end the wait.
    pub(super) fn exit_if_released(&mut self, now: Now, closed: Conn) {
        let (Phase::ShutdownRequested(controller) | Phase::ShutdownAcknowledged(controller)) =
            self.phase
        else {
            return;
        };
        if controller != closed && !mutant::active("RMD-1/weaken") {
            return;
        }
        // A newer peer that has not registered yet is taking over. A controller that leaves an
        // action pending has crashed. The next one receives the shutdown request when it registers.
        if self.peers.range(controller..).any(|(conn, _)| !self.controllers.contains(conn))
            || self.executor.has_pending_action()
        {
            self.timers.arm(Timer::ShutdownAck, now.mono + ACK_TIMEOUT);
        } else {
            self.exit(now);
        }
    }

    /// Lets the executor finish its alerts and exit.
    pub(super) fn exit(&mut self, now: Now) {
        if self.phase != Phase::Exiting {
            self.reset_if_unannounced();
            self.phase = Phase::Exiting;
            self.out.push(Output::StopListening(LISTENER));
            self.timers.clear();
            if !self.await_sbd(now) {
                self.delegate(now, Input::Stop);
            }
        }
    }

    /// [RMD-13] Reboots the node if the cluster will count on its watchdog to end its services. sbd
    /// would do that, but the service manager stops sbd together with this daemon. A controller
    /// that has acknowledged the shutdown has withdrawn the watchdog (FENCE-32).
    fn reset_if_unannounced(&mut self) {
        if !self.watchdog.is_relied_on
            || self.watchdog.has_failed
            || self.sbd.is_safe_to_release()
            || matches!(self.phase, Phase::ShutdownAcknowledged(_))
            || mutant::active("RMD-13/remove")
            || (self.phase != Phase::Serving && mutant::active("RMD-13/weaken"))
        {
            return;
        }
        let reason =
            "the remote executor is exiting without the cluster, and services may be running";
        self.log(Level::Critical, format!("Resetting this node for watchdog fencing: {reason}"));
        self.out.push(event_journal::Event::Reset { reason: reason.to_owned() }.to_output());
        self.out.push(Output::Reset(Reset::RebootNow));
    }
}
