//! The resource `ocf:pacemaker:remote` as a pure state machine. It executes one action at a time.

use std::collections::VecDeque;
use std::time::Duration;

use crate::local_resources::{
    ConnectionAction, ConnectionRequest, ConnectionResult, PendingActions,
};
use pcmk_types::{ExecStatus, Task, ocf};
use sansio::{Mono, mutant};

/// The limit for one attempt to connect.
const ATTEMPT_MAX: Duration = Duration::from_secs(10);
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// No further attempt is made with this much of the action's timeout left.
const RETRY_MIN: Duration = Duration::from_secs(3);
/// An attempt outlasts its dial by this much, so that the driver can report why that failed.
const DIAL_GRACE: Duration = Duration::from_millis(500);
const TIMEOUT_DEFAULT: Duration = Duration::from_secs(20);

/// What the owner must do, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Effect {
    /// Open a stream and register with the remote executor.
    Dial {
        server: Option<String>,
        port: Option<u16>,
        timeout: Duration,
    },
    Poke,
    /// Close the stream, if there is one.
    Close,
    /// Actions for the node may be sent over the stream.
    Attach,
    /// Actions for the node may not be sent any more.
    Detach(PendingActions),
    NodeUp,
    /// The node stays up, and its connection has migrated here.
    NodeMoved,
    NodeDown,
    /// What runs on the node is no longer known.
    Reprobe,
    /// The connection is lost. The node was last known to work at this time.
    LastAnswer(Mono),
    Report(i32, ConnectionResult),
    /// Record a stop that no transition has requested.
    ReportStop,
}

/// Why an established connection has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Loss {
    Dropped,
    /// The node is in maintenance mode, where that is no failure.
    Unmanaged,
    Fenced,
}

/// How far the connection's migration to another cluster node has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Migration {
    #[default]
    None,
    Expected,
    Complete,
}

/// What the running action waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wait {
    Registration,
    Retry,
    Poke,
    Migration,
}

#[derive(Debug)]
struct Queued {
    action: ConnectionAction,
    due: Mono,
    /// Whether a recurring monitor has succeeded before. It reports only its first success.
    has_succeeded: bool,
}

#[derive(Debug)]
struct Running {
    queued: Queued,
    wait: Wait,
    /// The end of the wait.
    deadline: Mono,
    /// The end of the action's timeout.
    expiry: Mono,
}

#[derive(Debug, Default)]
pub(super) struct Connection {
    is_connected: bool,
    is_guest: bool,
    /// When the latest poke or registration was sent, and the latest one that has had its reply.
    asked_at: Mono,
    answered_at: Mono,
    migration: Migration,
    queue: Vec<Queued>,
    running: Option<Running>,
    effects: VecDeque<Effect>,
}

impl Connection {
    pub(super) fn poll(&mut self) -> Option<Effect> {
        self.effects.pop_front()
    }

    /// Whether this controller is in charge of the node.
    pub(super) fn is_active(&self) -> bool {
        self.is_connected && self.migration != Migration::Complete
    }

    pub(super) fn is_guest(&self) -> bool {
        self.is_guest
    }

    /// Whether the state equals that of a new connection, so that it can be dropped.
    pub(super) fn is_unused(&self) -> bool {
        !self.is_connected && self.migration == Migration::None && self.deadline().is_none()
    }

    pub(super) fn deadline(&self) -> Option<Mono> {
        match &self.running {
            Some(running) => Some(running.deadline),
            None => self.queue.iter().map(|queued| queued.due).min(),
        }
    }

    pub(super) fn request(&mut self, now: Mono, request: ConnectionRequest) {
        match request {
            ConnectionRequest::Execute(action) => {
                self.queue.push(Queued { due: now + action.delay, action, has_succeeded: false });
            }
            ConnectionRequest::Cancel(call) => {
                self.queue.retain(|queued| queued.action.call != call);
                self.running.take_if(|running| running.queued.action.call == call);
                self.report(call, ocf::OK, ExecStatus::Cancelled, None);
            }
        }
        self.advance(now);
    }

    /// The remote executor has accepted the registration.
    pub(super) fn on_registered(&mut self, now: Mono) {
        let Some(Running { queued, .. }) = self.take_waiting(Wait::Registration) else { return };
        (self.is_connected, self.answered_at) = (true, self.asked_at);
        let is_start = queued.action.task == Task::Start;
        self.effects.push_back(Effect::Attach);
        self.effects.push_back(if is_start { Effect::NodeUp } else { Effect::NodeMoved });
        self.succeed(queued.action.call);
        self.advance(now);
    }

    /// An attempt has failed because of the key, which a retry would not change.
    pub(super) fn on_key_error(&mut self, now: Mono, reason: &str) {
        let Some(running) = self.take_waiting(Wait::Registration) else { return };
        self.effects.push_back(Effect::Close);
        self.report(
            running.queued.action.call,
            ocf::INVALID_PARAM,
            ExecStatus::Error,
            Some(reason),
        );
        self.advance(now);
    }

    /// The stream could not be opened, or has become unusable.
    pub(super) fn on_lost(&mut self, now: Mono, loss: Loss, reason: &str) {
        if self.is_connected {
            self.effects.push_back(Effect::LastAnswer(self.answered_at));
            self.lose(loss, reason);
        } else if loss != Loss::Fenced
            && let Some(running) = self.take_waiting(Wait::Registration)
        {
            self.retry(now, running, reason);
        }
        self.advance(now);
    }

    pub(super) fn on_poke(&mut self, now: Mono) {
        let Some(Running { queued, .. }) = self.take_waiting(Wait::Poke) else { return };
        self.answered_at = self.asked_at;
        if !queued.has_succeeded {
            self.succeed(queued.action.call);
        }
        if !queued.action.interval.is_zero() {
            let due = now + queued.action.interval;
            self.queue.push(Queued { due, has_succeeded: true, ..queued });
        }
        self.advance(now);
    }

    /// Handles another controller's announcement that it hosts the node. If the node has not
    /// reported that new client itself, it may have rebooted or cancelled its monitors before the
    /// new connection.
    pub(super) fn on_announced_host(&mut self, now: Mono) {
        if self.migration == Migration::Expected {
            self.effects.push_back(Effect::Reprobe);
        }
        self.on_other_host(now);
    }

    /// [REM-2] Another controller has connected to the node. Returns false if no migration
    /// explains that: the caller must then give the connection up.
    pub(super) fn on_other_host(&mut self, now: Mono) -> bool {
        if self.migration == Migration::None {
            return mutant::active("REM-2/remove");
        }
        if self.is_active() && !mutant::active("REM-2/weaken") {
            self.effects.push_back(Effect::Detach(PendingActions::Discard));
        }
        self.migration = Migration::Complete;
        if let Some(running) = self.take_waiting(Wait::Migration) {
            self.stop(running.queued.action.call);
        }
        self.advance(now);
        true
    }

    pub(super) fn on_timeout(&mut self, now: Mono) {
        const SILENT: &str = "Remote executor did not respond";
        if let Some(running) = self.running.take_if(|running| running.deadline <= now) {
            let call = running.queued.action.call;
            match running.wait {
                Wait::Registration => self.retry(now, running, SILENT),
                Wait::Retry => self.dial(now, running.queued, running.expiry),
                Wait::Migration => self.stop(call),
                // [REM-3] A frozen or unreachable node does not close the stream.
                Wait::Poke if mutant::active("REM-3/weaken") => self.succeed(call),
                Wait::Poke => {
                    self.effects.push_back(Effect::LastAnswer(self.answered_at));
                    self.report(call, ocf::UNKNOWN_ERROR, ExecStatus::Timeout, Some(SILENT));
                    self.lose(Loss::Dropped, SILENT);
                }
            }
        }
        self.advance(now);
    }

    /// Starts the actions that are due, until one has to wait.
    fn advance(&mut self, now: Mono) {
        while self.running.is_none()
            && let Some(index) = self.next_due(now)
        {
            let queued = self.queue.remove(index);
            self.execute(now, queued);
        }
    }

    /// The index of the next action that is due. Actions that do not recur go first, so that the
    /// monitors cannot starve them.
    fn next_due(&self, now: Mono) -> Option<usize> {
        let due = self.queue.iter().enumerate().filter(|(_, queued)| queued.due <= now);
        due.min_by_key(|(_, queued)| !queued.action.interval.is_zero()).map(|(index, _)| index)
    }

    fn execute(&mut self, now: Mono, queued: Queued) {
        let ConnectionAction { call, timeout, is_guest, .. } = queued.action;
        let timeout = if timeout.is_zero() { TIMEOUT_DEFAULT } else { timeout };
        let expiry = now + timeout;
        match queued.action.task {
            Task::Start | Task::MigrateFrom => {
                self.disconnect(PendingActions::Fail);
                (self.migration, self.is_guest) = (Migration::None, is_guest);
                self.dial(now, queued, expiry);
            }
            Task::Monitor if self.is_connected => {
                self.asked_at = now;
                self.effects.push_back(Effect::Poke);
                self.running = Some(Running { queued, wait: Wait::Poke, deadline: expiry, expiry });
            }
            Task::Monitor => {
                let reason = Some("Remote connection inactive");
                self.report(call, ocf::NOT_RUNNING, ExecStatus::Done, reason);
            }
            // A new host has announced its takeover before this stop is requested. An older one does
            // not announce it, so the remote executor's notice is awaited while it can arrive.
            Task::Stop if self.migration == Migration::Expected && self.is_connected => {
                let deadline = now + timeout / 2;
                self.running = Some(Running { queued, wait: Wait::Migration, deadline, expiry });
            }
            Task::Stop => self.stop(call),
            Task::MigrateTo => {
                self.migration = Migration::Expected;
                self.succeed(call);
            }
            // The only reloadable parameter, `reconnect_interval`, is for the scheduler.
            Task::Reload | Task::ReloadAgent => self.succeed(call),
            _ => {
                let reason = Some("Remote connections do not support this action");
                self.report(call, ocf::UNIMPLEMENT_FEATURE, ExecStatus::Done, reason);
            }
        }
    }

    fn dial(&mut self, now: Mono, queued: Queued, expiry: Mono) {
        let timeout = remaining(now, expiry).min(ATTEMPT_MAX);
        let (server, port) = (queued.action.server.clone(), queued.action.port);
        self.asked_at = now;
        self.effects.push_back(Effect::Dial { server, port, timeout });
        let deadline = now + timeout + DIAL_GRACE;
        self.running = Some(Running { queued, wait: Wait::Registration, deadline, expiry });
    }

    fn retry(&mut self, now: Mono, running: Running, reason: &str) {
        self.effects.push_back(Effect::Close);
        if remaining(now, running.expiry) > RETRY_MIN {
            let deadline = now + RETRY_DELAY;
            self.running = Some(Running { wait: Wait::Retry, deadline, ..running });
        } else {
            let call = running.queued.action.call;
            self.report(call, ocf::UNKNOWN_ERROR, ExecStatus::Timeout, Some(reason));
        }
    }

    fn stop(&mut self, call: i32) {
        self.disconnect(PendingActions::Fail);
        if std::mem::take(&mut self.migration) != Migration::Complete {
            self.effects.push_back(Effect::NodeDown);
        }
        self.succeed(call);
    }

    /// [REM-3] Ends an established connection, and fails its monitors at once. The node's resources
    /// are not monitored any more, and only a failure makes the scheduler reconnect or fence. In
    /// maintenance mode, the loss is recorded as a stop instead.
    fn lose(&mut self, loss: Loss, reason: &str) {
        let is_stop = loss == Loss::Unmanaged && self.migration == Migration::None;
        // The DC erases the history of a fenced node, and a later entry would have it fenced again.
        let is_fenced = loss == Loss::Fenced;
        self.disconnect(if is_fenced { PendingActions::Discard } else { PendingActions::Fail });
        let poking = self.take_waiting(Wait::Poke).map(|running| running.queued);
        let recurring = self.queue.extract_if(.., |queued| !queued.action.interval.is_zero());
        let monitors: Vec<Queued> = poking.into_iter().chain(recurring).collect();
        for ConnectionAction { call, interval, .. } in monitors.into_iter().map(|m| m.action) {
            if is_stop && interval.is_zero() {
                self.report(call, ocf::NOT_RUNNING, ExecStatus::Done, None);
            } else if is_stop {
                self.report(call, ocf::OK, ExecStatus::Cancelled, None);
            } else if !mutant::active("REM-3/remove") {
                self.report(call, ocf::UNKNOWN_ERROR, ExecStatus::Error, Some(reason));
            }
        }
        if is_stop {
            self.effects.extend([Effect::NodeDown, Effect::ReportStop]);
        }
        if let Some(running) = self.take_waiting(Wait::Migration) {
            self.stop(running.queued.action.call);
        }
    }

    fn disconnect(&mut self, pending: PendingActions) {
        if self.is_active() {
            self.effects.push_back(Effect::Detach(pending));
        }
        if std::mem::take(&mut self.is_connected) {
            self.effects.push_back(Effect::Close);
        }
    }

    fn take_waiting(&mut self, wait: Wait) -> Option<Running> {
        self.running.take_if(|running| running.wait == wait)
    }

    fn succeed(&mut self, call: i32) {
        self.report(call, ocf::OK, ExecStatus::Done, None);
    }

    fn report(&mut self, call: i32, exit: i32, status: ExecStatus, reason: Option<&str>) {
        let result = ConnectionResult { exit, status, reason: reason.map(str::to_owned) };
        self.effects.push_back(Effect::Report(call, result));
    }
}

fn remaining(now: Mono, expiry: Mono) -> Duration {
    Duration::from_nanos(expiry.0.saturating_sub(now.0))
}
