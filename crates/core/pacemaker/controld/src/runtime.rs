//! The controller's access to the outside: the time, timers, connections, the log and the exit.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use sansio::edge::{Conn, Level, Output, Security};
use sansio::{Mono, NoJob, Now, Outbox, TimerTable};

use crate::config::Machine;

/// The most outputs of one input. A transition may initiate thousands of actions at once.
const OUTPUTS_MAX: usize = 1 << 18;
/// The controller numbers its connections after those of the CPG client.
const FIRST_CONN: u64 = 2 * messaging::cpg::CONN_RANGE;

/// The exit statuses of the daemon, which determine what pacemakerd does next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Exit {
    Ok = 0,
    /// pacemakerd respawns the controller.
    Error = 1,
    /// pacemakerd stops the node's cluster services.
    Fatal = 100,
    /// pacemakerd resets the node.
    Panic = 101,
    Disconnect = 102,
}

sansio::timers! {
    /// The timers of all parts. If several are due at once, they fire in this order.
    pub(crate) enum Timer {
        /// Retry the connection to the CIB manager.
        CibRetry => "manager",
        /// Retry the connection to the local executor.
        ExecutorRetry => "executor",
        /// Retry the connection to the fencer.
        FencerRetry => "fencer",
        /// Retry the connection to the scheduler.
        SchedulerRetry => "scheduler",
        /// Retry the connection to the attribute manager.
        AttrdRetry => "attributes",
        /// No DC made contact within `dc-deadtime`, or the DC did not complete the join.
        DcDeadtime => "dc",
        /// `join-integration-timeout`
        Integration => "integration",
        /// A fenced node that is still a member did not answer its join offer.
        FencedJoin => "fenced",
        /// `join-finalization-timeout`, or the delay before a CIB sync is retried.
        Finalization => "finalization",
        /// `transition-delay`
        TransitionDelay => "delay",
        /// The wait for a respawned controller, for missing nodes after quorum was gained, or for a
        /// fail count, is over.
        Respawn => "return",
        /// `cluster-recheck-interval`, or the time that the scheduler asked for.
        Recheck => "recheck",
        /// A date rule of the current graph has changed its result, or a ticket's lease has ended.
        RuleChange => "rule",
        /// A rule in the configuration of the alerts may have changed its result.
        AlertRules => "alerts",
        /// The membership has settled after quorum was gained.
        QuorumSettled => "quorum",
        /// `node-pending-timeout`
        NodePending => "joining",
        /// `shutdown-escalation`
        Escalation => "escalation",
        /// Measure and report the load.
        Throttle => "load",
        /// Ask the fencer again for the nodes with watchdog fencing.
        WatchdogQuery => "watchdog",
        /// The fencers did not synchronize their history by themselves.
        FenceHistory => "history",
        /// Compare the histories in the CIB with what this controller knows.
        Reconcile => "reconcile",
        /// Check whether the remote nodes that are down accept connections.
        RemoteCheck => "remote-check",
        /// The last steps of a shutdown timed out.
        Exit => "exit",
    }
}

/// The part that a connection to another daemon belongs to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum LinkId {
    Cib,
    Fencer,
    Attrd,
    Scheduler,
    /// The local executor.
    Executor,
    /// The stream to the remote node with this key.
    Remote(String),
    /// A connection that only checks the port of the remote node with this name.
    RemoteCheck(String),
    /// A connection to a local daemon on behalf of a remote node's client.
    Proxy {
        node: String,
        session: String,
    },
}

/// Collects everything that the parts want the driver to do.
pub(crate) struct Runtime {
    now: Now,
    started: Option<Mono>,
    machine: Arc<dyn Machine>,
    timers: TimerTable<Timer>,
    outputs: Outbox<Output<NoJob>>,
    connections: BTreeMap<Conn, LinkId>,
    last_conn: u64,
    last_reference: u32,
    journal_count: u64,
    has_exited: bool,
    /// A respawn would fail in the same way until an administrator intervenes.
    must_stay_down: bool,
}

impl Runtime {
    pub(crate) fn new(machine: Arc<dyn Machine>) -> Self {
        Self {
            now: Now::default(),
            started: None,
            machine,
            timers: TimerTable::new(),
            outputs: Outbox::with_bound(OUTPUTS_MAX),
            connections: BTreeMap::new(),
            last_conn: FIRST_CONN,
            last_reference: 0,
            journal_count: 0,
            has_exited: false,
            must_stay_down: false,
        }
    }

    pub(crate) fn set_now(&mut self, now: Now) {
        self.now = now;
        self.started.get_or_insert(now.mono);
    }

    /// The time of the controller's first input.
    pub(crate) fn started(&self) -> Option<Mono> {
        self.started
    }

    /// The time of the input that is being handled.
    pub(crate) fn now(&self) -> Now {
        self.now
    }

    /// The wall clock in seconds since 1970.
    pub(crate) fn epoch_s(&self) -> i64 {
        self.now.wall.0.div_euclid(1_000_000_000)
    }

    /// The whole seconds from now to a time since 1970, or zero if it has passed.
    pub(crate) fn time_until(&self, time_s: i64) -> Duration {
        Duration::from_secs(u64::try_from(time_s.saturating_sub(self.epoch_s())).unwrap_or(0))
    }

    pub(crate) fn machine(&self) -> &Arc<dyn Machine> {
        &self.machine
    }

    /// A number that no earlier message of this process has.
    pub(crate) fn next_reference(&mut self) -> u32 {
        self.last_reference = messaging::counter::next_up_to(self.last_reference, u32::MAX);
        self.last_reference
    }

    pub(crate) fn push(&mut self, output: Output<NoJob>) {
        self.outputs.push(output);
    }

    pub(crate) fn pop(&mut self) -> Option<Output<NoJob>> {
        self.outputs.pop()
    }

    /// Logs a line. The line is dropped if the outbox is half full, so that logging never displaces
    /// work.
    pub(crate) fn log(&mut self, level: Level, text: impl Into<String>) {
        if !self.outputs.is_half_full() {
            self.push(Output::Log { part: "controld", level, text: text.into() });
        }
    }

    /// Records an event in the event journal. Like a log line, it never displaces work.
    pub(crate) fn journal(&mut self, event: &event_journal::Event) {
        if !self.outputs.is_half_full() {
            self.journal_count += 1;
            self.push(event.to_output());
        }
    }

    pub(crate) fn journal_count(&self) -> u64 {
        self.journal_count
    }

    pub(crate) fn arm(&mut self, timer: Timer, delay: Duration) {
        self.timers.arm(timer, self.now.mono + delay);
    }

    pub(crate) fn arm_at(&mut self, timer: Timer, deadline: Mono) {
        self.timers.arm(timer, deadline);
    }

    pub(crate) fn disarm(&mut self, timer: Timer) {
        self.timers.disarm(timer);
    }

    pub(crate) fn deadline(&self, timer: Timer) -> Option<Mono> {
        self.timers.deadline(timer)
    }

    pub(crate) fn next_deadline(&self) -> Option<Mono> {
        self.timers.next()
    }

    pub(crate) fn pop_due_timer(&mut self) -> Option<Timer> {
        self.timers.pop_due(self.now.mono)
    }

    /// Opens a connection to a local service. It replaces any earlier connection of `link`.
    pub(crate) fn connect(&mut self, link: LinkId, service: &str) -> Conn {
        let conn = self.add_connection(link);
        self.push(Output::Connect { conn, service: service.into() });
        conn
    }

    /// Opens a stream to a remote node.
    pub(crate) fn dial(
        &mut self,
        link: LinkId,
        (host, port): (String, u16),
        security: Security,
        timeout: Duration,
    ) -> Conn {
        let conn = self.add_connection(link);
        self.push(Output::Dial { conn, host, port, security, timeout });
        conn
    }

    /// Closes a connection. Inputs that still arrive for it have no owner.
    pub(crate) fn close(&mut self, conn: Conn, reason: &str) {
        self.remove_connection(conn);
        self.push(Output::Close { conn, why: reason.into() });
    }

    fn add_connection(&mut self, link: LinkId) -> Conn {
        self.last_conn += 1;
        let conn = Conn(self.last_conn);
        self.connections.retain(|_, owner| *owner != link);
        self.connections.insert(conn, link);
        conn
    }

    /// The owner of a connection, or `None` for a client's connection or a closed one.
    pub(crate) fn link_of(&self, conn: Conn) -> Option<LinkId> {
        self.connections.get(&conn).cloned()
    }

    pub(crate) fn remove_connection(&mut self, conn: Conn) {
        self.connections.remove(&conn);
    }

    pub(crate) fn has_exited(&self) -> bool {
        self.has_exited
    }

    /// Turns the status of later failures into [`Exit::Fatal`].
    pub(crate) fn stay_down(&mut self) {
        self.must_stay_down = true;
    }

    /// Logs an error that the controller cannot recover from, and exits.
    pub(crate) fn fail(&mut self, level: Level, text: impl Into<String>) {
        self.log(level, text);
        self.exit_or_stay_down(Exit::Error);
    }

    pub(crate) fn exit_or_stay_down(&mut self, status: Exit) {
        self.exit(if self.must_stay_down { Exit::Fatal } else { status });
    }

    /// Exits with this status. Only the first call has an effect.
    pub(crate) fn exit(&mut self, status: Exit) {
        if !std::mem::replace(&mut self.has_exited, true) {
            self.timers.clear();
            self.push(Output::Exit { code: status as u8 });
        }
    }
}
