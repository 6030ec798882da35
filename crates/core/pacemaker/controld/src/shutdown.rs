//! The clean shutdown of the local controller.

use std::time::Duration;

use ha_xml::NodeRef;
use sansio::edge::Level;
use sansio::mutant;

use crate::executors::Executors;
use crate::fsm::{Fsm, Signal, State, Stopping};
use crate::links::cib::{CibLink, CibReply, Purpose};
use crate::message::{CrmMessage, Header};
use crate::nodes::Nodes;
use crate::nodes::status::query_shutdown;
use crate::runtime::{Exit, Runtime, Timer};
use crate::watchdog::WatchdogCheck;

/// The timeout for pending actions and their results, and then again for leaving the group.
const EXIT_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Debug, Default)]
pub(crate) struct Shutdown {
    /// The controller stops without the DC's approval.
    is_escalated: bool,
    /// SIGTERM has arrived. A shutdown can also begin without it.
    is_signalled: bool,
    /// The DC has approved the shutdown, so it has probed this node.
    is_approved: bool,
}

impl Shutdown {
    /// Logs that `shutdown-escalation` has expired, and lets the controller stop without approval.
    pub(crate) fn escalate(&mut self, rt: &mut Runtime, fsm: &Fsm) {
        rt.log(
            Level::Error,
            "Shutdown Escalation just popped: the DC did not approve the shutdown within \
             shutdown-escalation, exiting anyway",
        );
        self.is_escalated = !fsm.is_stopping();
    }

    /// Lets the controller stop, because the DC has stopped this node's resources.
    pub(crate) fn approve(&mut self, fsm: &mut Fsm) {
        self.is_approved = fsm.is_shutting_down();
        fsm.raise(Signal::Stop);
    }

    /// [CTRL-31] Takes the next step of a shutdown. Pending actions complete first, then their
    /// results reach the CIB, and only then does the controller leave the group.
    pub(crate) fn advance(
        &self,
        rt: &mut Runtime,
        fsm: &mut Fsm,
        nodes: &mut Nodes,
        executors: &mut Executors,
        watchdog: &mut WatchdogCheck,
    ) {
        let State::Stopping(step @ (Stopping::Resources | Stopping::Results)) = *fsm.state() else {
            return;
        };
        if rt.deadline(Timer::Exit).is_none() {
            rt.arm(Timer::Exit, EXIT_TIMEOUT);
        }
        let mut is_idle = false;
        if let Some(status) = executors.wind_down(rt) {
            is_idle = self.is_approved && status.is_complete() && !status.has_claims;
            if !status.is_complete() && !mutant::active("CTRL-31/remove") {
                let count = status.pending.len();
                let text = format!("Waiting for {count} pending actions before shutting down");
                return rt.log(Level::Info, text);
            }
            if self.is_approved {
                watchdog.on_shutdown(status.has_services);
            }
            if !status.active.is_empty() && step == Stopping::Resources {
                // Log filters written for upstream match this wording.
                let (count, active) = (status.active.len(), status.active.join(" "));
                let subject = if count == 1 { "resource was" } else { "resources were" };
                rt.log(Level::Error, format!("{count} {subject} active at shutdown: {active}"));
            }
            if executors.has_unwritten() && !mutant::active("CTRL-31/weaken") {
                return fsm.set_step(State::Stopping(Stopping::Results));
            }
        }
        fsm.set_step(State::Stopping(Stopping::Group));
        // [CTRL-34] Peers conclude from a clean leave that no resource runs here any more, which
        // only the DC can know.
        if nodes.local().is_none() || self.is_escalated {
            return finish(rt);
        }
        rt.arm(Timer::Exit, EXIT_TIMEOUT);
        nodes.leave(rt.now(), is_idle);
    }
}

/// [CTRL-30] SIGTERM starts a clean shutdown. A second one makes the controller exit at once.
pub(crate) fn on_signal(
    shutdown: &mut Shutdown,
    rt: &mut Runtime,
    fsm: &mut Fsm,
    escalation: Duration,
) {
    if std::mem::replace(&mut shutdown.is_signalled, true) {
        let text = "Escalating shutdown: received a second shutdown signal, exiting immediately";
        rt.log(Level::Error, text);
        return rt.exit(Exit::Error);
    }
    fsm.begin_shutdown();
    let limit_ms = escalation.as_millis();
    rt.log(Level::Notice, format!("Initiating controller shutdown sequence | limit={limit_ms}ms"));
    rt.arm(Timer::Escalation, escalation);
    let needs_approval = *fsm.state() != State::Starting && !mutant::active("CTRL-30/remove");
    fsm.raise(if needs_approval { Signal::Shutdown } else { Signal::Stop });
}

/// [CTRL-63] Has the DC stop this node's resources, and then stays down. There is no escalation:
/// if the node left with active resources, its peers would rely on a watchdog that does not fire.
pub(crate) fn on_unsafe_watchdog(rt: &mut Runtime, fsm: &mut Fsm) {
    if mutant::active("CTRL-63/remove") || (mutant::active("CTRL-63/weaken") && fsm.is_dc()) {
        return rt.exit(Exit::Fatal);
    }
    rt.stay_down();
    // A restarted controller must join first, because only probes show what runs on its node.
    if fsm.state().is_running() && !fsm.is_shutting_down() {
        fsm.begin_shutdown();
        fsm.raise(Signal::Shutdown);
    }
}

/// Asks for approval. The request goes to all nodes, because the DC may be changing.
pub(crate) fn request_approval(rt: &mut Runtime, fsm: &Fsm, nodes: &mut Nodes) {
    let dc = fsm.dc().unwrap_or("not set");
    rt.log(Level::Info, format!("Sending shutdown request to all peers (DC is {dc})"));
    let request = CrmMessage::request(rt, fsm, Header::to_controllers("req_shutdown"));
    nodes.broadcast(rt, &request);
}

/// [CTRL-85] Checks that the CIB still has this node's request. An attribute manager that starts
/// on this node just after the request deletes it.
pub(crate) fn verify_request(rt: &mut Runtime, fsm: &Fsm, nodes: &Nodes, cib: &mut CibLink) {
    if is_awaiting_approval(fsm) {
        query_shutdown(rt, cib, nodes.local_name(), Purpose::OwnShutdownRequest);
    }
}

/// Handles the reply to [`verify_request`].
pub(crate) fn on_own_request(rt: &mut Runtime, fsm: &Fsm, nodes: &mut Nodes, reply: &CibReply) {
    if reply.is_no_match() && is_awaiting_approval(fsm) {
        request_approval(rt, fsm, nodes);
    }
}

fn is_awaiting_approval(fsm: &Fsm) -> bool {
    fsm.is_shutting_down() && fsm.state().is_settled()
}

/// [CTRL-30] Handles `do_shutdown`, the DC's approval.
pub(crate) fn on_approval(
    shutdown: &mut Shutdown,
    rt: &mut Runtime,
    fsm: &mut Fsm,
    message: NodeRef<'_>,
) {
    let from = message.attr("src").unwrap_or_default();
    // While no DC is known, only a node that is shutting down accepts it.
    let is_from_dc = fsm.dc_is(from) || (fsm.dc().is_none() && fsm.is_shutting_down());
    if !is_from_dc && !mutant::active("CTRL-30/weaken") {
        let text = format!("Ignoring shutdown request from {from}, which is not our DC");
        return rt.log(Level::Warning, text);
    }
    if !fsm.is_shutting_down() {
        // // [CTRL-18] An earlier controller on this node requested the shutdown. This one
        // restarts, and its successor withdraws the request.
        let text = format!("Restarting controller after unexpected shutdown request from {from}");
        rt.log(Level::Error, text);
    }
    shutdown.approve(fsm);
}

/// The controller has left the group.
pub(crate) fn finish(rt: &mut Runtime) {
    rt.log(Level::Info, "Disconnected from the cluster");
    rt.exit_or_stay_down(Exit::Ok);
}

pub(crate) fn on_timeout(rt: &mut Runtime) {
    rt.fail(
        Level::Error,
        "Exiting: timed out waiting for pending actions, CIB updates or Corosync during shutdown",
    );
}
