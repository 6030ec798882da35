//! Connection resources (`ocf:pacemaker:remote`). The controller's `remote` module executes their
//! actions instead of the executor, but they have a history like any other resource.

use claims::Ledger;
use pcmk_types::{ExecStatus, Task, ocf};
use sansio::Now;
use sansio::edge::Level;

use crate::local_resources::link::State;
use crate::local_resources::op::{ActiveOp, Agent, Op};
use crate::local_resources::output::{ConnectionAction, ConnectionRequest, Output};
use crate::local_resources::request::QueuedRequest;
use crate::local_resources::resources::{LocalResources, Node, seconds};

/// The result of a [`ConnectionAction`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ConnectionResult {
    /// The OCF exit status.
    pub(crate) exit: i32,
    pub(crate) status: ExecStatus,
    pub(crate) reason: Option<String>,
}

/// What happens to the pending actions on a remote node when its connection closes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PendingActions {
    /// They are recorded as failed.
    Fail,
    /// Nothing is recorded, because the node's history belongs to another controller now.
    Discard,
}

impl LocalResources {
    /// Records a result of the action `call` on the connection `rsc`.
    pub(crate) fn connection_result(
        &mut self,
        now: Now,
        rsc: &str,
        call: i32,
        result: ConnectionResult,
    ) {
        let Some(active) = self.active.get(&(rsc.to_owned(), call)) else { return };
        let mut op = active.op.clone();
        (op.exit, op.status, op.reason) = (result.exit, Some(result.status), result.reason);
        // A monitor's failure has the call ID of its success, so the scheduler orders them by time.
        let recurring = self.history.get(rsc).into_iter().flat_map(|record| &record.recurring);
        let earlier = recurring
            .filter(|success| success.call_id == call)
            .map(|success| success.changed_s + 1);
        op.changed_s = earlier.fold(seconds(now), i64::max);
        self.on_result(now, op, None, None);
    }

    /// Records a failure of a connection that the history shows as healthy. It has no recurring
    /// monitor that could report the failure, or the monitor has not been started yet.
    pub(crate) fn connection_failed(&mut self, now: Now, name: &str, reason: &str) {
        let found = self.history.iter().find(|(rsc, _)| rsc.eq_ignore_ascii_case(name));
        let Some((rsc, record)) = found.filter(|(_, record)| record.agent.is_connection()) else {
            return;
        };
        let call = |op: &Option<Op>| op.as_ref().map(|op| op.call_id);
        let is_healthy = record.is_active()
            && (call(&record.failed) < call(&record.last)
                || record.failed.as_ref().is_some_and(|op| op.exit == ocf::OK));
        let is_busy =
            self.active.iter().any(|((of, _), busy)| of == rsc && busy.op.interval_ms == 0);
        if !is_healthy || is_busy {
            return;
        }
        let (rsc, agent) = (rsc.clone(), record.agent.clone());
        let mut op = Op {
            action: Task::Asyncmon,
            parameters: record.started_with.clone().unwrap_or_default(),
            call_id: self.next_connection_call(&rsc),
            rsc,
            started_s: seconds(now),
            changed_s: seconds(now),
            ..Op::default()
        };
        op.set_result(ocf::UNKNOWN_ERROR, ExecStatus::Error, Some(reason));
        self.on_result(now, op, Some(agent), None);
    }

    /// Records a stop that no transition has requested: an unmanaged connection has ended.
    pub(crate) fn connection_stopped(&mut self, now: Now, rsc: &str) {
        let record = self.history.get(rsc);
        let agent = record.map(|record| record.agent.clone());
        let mut op = Op {
            rsc: rsc.to_owned(),
            action: Task::Stop,
            parameters: record.and_then(|record| record.started_with.clone()).unwrap_or_default(),
            call_id: self.next_connection_call(rsc),
            started_s: seconds(now),
            ..Op::default()
        };
        op.succeed();
        self.on_result(now, op, agent, None);
    }

    /// Starts using a remote node's executor, with which the controller has registered. The history
    /// and metadata of an earlier connection are dropped.
    pub(crate) fn attach(&mut self, node: Node, claims: Ledger) {
        self.node = node;
        self.adopt_claims(claims);
        self.history.clear();
        self.metadata.clear();
        self.link.state = State::Ready;
    }

    /// The connection to this remote node has ended. Recurring actions that have a result do not
    /// fail with it, because their resources keep running if the connection can be recovered.
    pub(crate) fn detach(&mut self, now: Now, pending: PendingActions) {
        if pending == PendingActions::Discard {
            self.deferred_results.clear();
            self.active.clear();
            self.queue.clear();
            self.link.close();
        }
        self.flush_deferred(now, |_| true);
        // [REM-12] The DC may be waiting for these cancellations.
        let cancelled = self.active.iter().filter(|(_, it)| it.is_cancelled && it.has_result);
        for (rsc, call) in Vec::from_iter(cancelled.map(|(key, _)| key.clone())) {
            self.complete_cancellation(now, rsc, call);
        }
        self.active.retain(|_, active| !active.has_result);
        self.close_link(now, |_| true);
    }

    /// Whether this instance can be dropped without losing an output or a pending update.
    pub(crate) fn is_unused(&self) -> bool {
        self.link.state == State::Off && self.out.is_empty() && !self.has_unwritten()
    }

    /// Runs an alert agent for an event on a remote node, see [`Output::Alert`].
    pub(crate) fn run_alert(&mut self, invocation: &agents::alerts::AlertInvocation) {
        if self.link.state != State::Off {
            self.link.alert(&mut self.out, invocation);
        }
    }

    /// Whether the controller itself executes the actions of this agent.
    pub(crate) fn is_own_connection(&self, agent: &Agent) -> bool {
        agent.is_connection() && !self.node.is_remote
    }

    /// [REM-3] Whether a connection's monitor has failed since its last start. It fails only once,
    /// so a request that was meant for an earlier failure must not clear this one.
    pub(crate) fn is_lost_connection(&self, rsc: &str) -> bool {
        let record = self.history.get(rsc).filter(|record| self.is_own_connection(&record.agent));
        record.is_some_and(|record| {
            let both = record.failed.as_ref().zip(record.last.as_ref());
            both.is_some_and(|(failed, last)| {
                failed.interval_ms > 0 && failed.call_id > last.call_id
            })
        })
    }

    pub(crate) fn execute_connection_action(&mut self, now: Now, active: ActiveOp) {
        let rsc = active.op.rsc.clone();
        let call = self.next_connection_call(&rsc);
        let request = ConnectionRequest::Execute(ConnectionAction::new(&active.op, call));
        self.out.push_back(Output::Connection { rsc, request });
        self.on_execute_reply(now, active, call);
    }

    pub(crate) fn cancel_connection(&mut self, op: &Op) {
        let request = ConnectionRequest::Cancel(op.call_id);
        self.out.push_back(Output::Connection { rsc: op.rsc.clone(), request });
    }

    /// Ends the monitors of a connection whose history is deleted. The connection stays open,
    /// and the next probe finds it.
    pub(crate) fn drop_connection_monitors(&mut self, rsc: &str) {
        self.cancel_where(false, |op| op.rsc == rsc);
        self.active.retain(|(name, _), active| name != rsc || active.op.interval_ms == 0);
    }

    /// Completes a connection's action on a remote node, which cannot host a connection. A start
    /// fails in a way that makes the scheduler try another node instead of fencing this one.
    pub(crate) fn refuse_connection(&mut self, now: Now, queued: &QueuedRequest) {
        const REASON: &str = "A remote node cannot host the connection to another remote node";
        self.log(
            Level::Info,
            format!("Not executing {} of {}: {REASON}", queued.task(), queued.rsc),
        );
        let (exit, status, reason) = match queued.task() {
            Task::Monitor if queued.interval_ms() == 0 => (ocf::NOT_RUNNING, ExecStatus::Done, ""),
            Task::Stop => (ocf::OK, ExecStatus::Done, ""),
            _ => (ocf::NOT_INSTALLED, ExecStatus::NotInstalled, REASON),
        };
        self.complete_unexecuted(now, queued, exit, status, reason);
    }

    /// The next call ID for a connection resource. The scheduler sorts a history by call ID, so it
    /// must also exceed the IDs of simulated failures.
    fn next_connection_call(&mut self, rsc: &str) -> i32 {
        let recorded = self.history.get(rsc).map_or(0, |record| record.last_call);
        self.last_connection_call = self.last_connection_call.max(recorded).saturating_add(1);
        self.last_connection_call
    }
}
