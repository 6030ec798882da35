//! The controller as a core. It owns the parts, routes inputs to them, and lends each part only
//! what it needs (`contexts`).

mod contexts;
mod events;
mod inspect;
mod requests;
mod signals;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use messaging::cpg::Routed;
use messaging::ipc::{Clients, Users};
use planner::Planner;
use sansio::edge::{self, Conn, Input, Level, Output};
use sansio::{Core, Mono, NoJob, Now, TimerId};

use crate::clients::ClientServer;
use crate::config::{Config, Machine};
use crate::dc::feature_set::FeatureSetRaise;
use crate::dc::fencing::FencingState;
use crate::dc::join::JoinRound;
use crate::dc::remote_watch::Absences;
use crate::dc::scheduling::{self, ClockWatch, CrashReport};
use crate::dc::throttle::Throttle;
use crate::dc::transition::{Abort, Transition};
use crate::election::DcElection;
use crate::executors::{ExecutorContext, Executors, Step};
use crate::fsm::{Fsm, Signal};
use crate::join::JoinState;
use crate::journal::ServiceSnapshots;
use crate::links::attrd::AttrdLink;
use crate::links::cib::CibLink;
use crate::links::fencer::FencerLink;
use crate::links::ipc::LinkInput;
use crate::links::scheduler::SchedulerLink;
use crate::nodes::Nodes;
use crate::options::Options;
use crate::probe_queue::QueuedProbes;
use crate::reconcile;
use crate::remote::RemoteNodes;
use crate::roll_call::RollCall;
use crate::runtime::{LinkId, Runtime, Timer};
use crate::shutdown::{self, Shutdown};
use crate::watchdog::WatchdogCheck;

/// The name of the controller's IPC service.
pub const SERVICE: &str = "crmd";

/// The most steps that one input may cause. More would be an endless loop.
const STEPS_MAX: u32 = 10_000;

/// The controller of a node.
pub struct Controller {
    rt: Runtime,
    fsm: Fsm,
    options: Options,
    nodes: Nodes,
    clients: ClientServer,

    cib: CibLink,
    fencer: FencerLink,
    attrd: AttrdLink,
    scheduler: SchedulerLink,
    executors: Executors,
    probes: QueuedProbes,
    remotes: RemoteNodes,
    absences: Absences,

    startup: Startup,
    roll_call: RollCall,
    election: DcElection,
    join: JoinState,
    reconciliation: reconcile::Schedule,
    watchdog: WatchdogCheck,
    shutdown: Shutdown,

    round: JoinRound,
    transition: Transition,
    fencing: FencingState,
    throttle: Throttle,
    clock: ClockWatch,
    crash_report: CrashReport,
    planner: Planner,
    snapshots: ServiceSnapshots,
    feature_set_raise: FeatureSetRaise,

    last_timer: Option<&'static str>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Startup {
    AwaitingOptions,
    /// Waiting for the membership and the local executor.
    AwaitingDaemons,
    Complete,
}

/// A part that keeps its own deadlines, with its name for the simulator and its handler.
type Deadline = (Option<Mono>, &'static str, fn(&mut Controller));

impl Controller {
    /// A controller that starts by connecting to the CIB manager.
    pub fn new(config: Config, machine: Arc<dyn Machine>, users: Arc<dyn Users>) -> Self {
        let codec = config.codec;
        let clients = Clients::new(codec, config.cluster_uid, config.seed);
        let mut controller = Self {
            rt: Runtime::new(machine),
            fsm: Fsm::new(config.feature_limit),
            options: Options::default(),
            fencing: FencingState::new(config.cluster.pid),
            nodes: Nodes::new(config.cluster),
            clients: ClientServer::new(clients, users),
            cib: CibLink::new(codec),
            fencer: FencerLink::new(codec),
            attrd: AttrdLink::new(codec),
            scheduler: SchedulerLink::new(codec),
            executors: Executors::new(codec),
            probes: QueuedProbes::default(),
            remotes: RemoteNodes::new(codec),
            startup: Startup::AwaitingOptions,
            roll_call: RollCall::default(),
            election: DcElection::default(),
            join: JoinState::new(config.start_state),
            reconciliation: reconcile::Schedule::default(),
            watchdog: WatchdogCheck::new(config.sbd_timeout.as_deref()),
            shutdown: Shutdown::default(),
            round: JoinRound::default(),
            snapshots: ServiceSnapshots::default(),
            transition: Transition::new(config.uuid),
            throttle: Throttle::new(config.action_limit),
            clock: ClockWatch::default(),
            crash_report: CrashReport::default(),
            planner: Planner::default(),
            absences: Absences::default(),
            feature_set_raise: FeatureSetRaise::default(),
            last_timer: None,
        };
        controller.cib.connect(&mut controller.rt);
        controller
    }

    /// Sets the variables that agents inherit when they print their metadata. Without them an
    /// agent may not find its interpreter or libraries, and is then restarted instead of reloaded.
    #[must_use]
    pub fn with_agent_environment(mut self, variables: Vec<(String, String)>) -> Self {
        self.executors.set_agent_environment(variables);
        self
    }

    fn on_input(&mut self, input: Input<NoJob>) {
        let rt = &mut self.rt;
        match input {
            Input::Accepted { conn, service, peer } => {
                self.clients.on_accepted(conn, &service, peer);
            }
            Input::Connected { conn, .. } | Input::Dialed { conn } => {
                self.on_connection(conn, LinkInput::Connected);
            }
            Input::Frame { conn, frame } => self.on_connection(conn, LinkInput::Frame(&frame)),
            Input::Closed { conn, why } => self.on_connection(conn, LinkInput::Closed(&why)),
            Input::DialFailed { conn, error, why } => match rt.link_of(conn) {
                Some(LinkId::Remote(node)) => self.remote().on_dial_failed(&node, error, &why),
                Some(LinkId::RemoteCheck(_)) => rt.close(conn, "the remote node is still down"),
                _ => {}
            },
            Input::Blocked(conn) => match rt.link_of(conn) {
                // The proxy's own flow control bounds what waits for a remote node.
                Some(LinkId::Remote(_)) => {}
                Some(LinkId::Proxy { node, session }) => {
                    self.remotes.on_blocked(rt, &node, &session);
                }
                _ => self.clients.on_blocked(rt, conn),
            },
            Input::Child { child, event } => self.executors.on_child(rt, child, event),
            Input::PersistFailed { errno, .. } => scheduling::on_save_failed(rt, errno),
            Input::Stop => {
                let escalation = self.options.shutdown_escalation;
                shutdown::on_signal(&mut self.shutdown, rt, &mut self.fsm, escalation);
            }
            Input::Reload => rt.push(Output::ReopenLogs),
            _ => {}
        }
    }

    /// Passes an input to the link that owns its connection, and handles the link's event.
    fn on_connection(&mut self, conn: Conn, input: LinkInput<'_>) {
        let (rt, fsm) = (&mut self.rt, &self.fsm);
        let Some(link) = rt.link_of(conn) else { return self.on_client(conn, input) };
        match link {
            LinkId::Cib => self.cib.handle(rt, fsm, input).map(|event| self.on_cib(event)),
            LinkId::Fencer => self.fencer.handle(rt, fsm, input).map(|event| self.on_fencer(event)),
            LinkId::Attrd => self.attrd.handle(rt, input).map(|event| self.on_attrd(event)),
            LinkId::Scheduler => {
                let event = self.scheduler.handle(rt, input);
                if self.scheduler.is_ready() {
                    self.election.set_ranks_last(false);
                }
                event.map(|event| self.scheduler().on_event(event))
            }
            LinkId::Executor => {
                self.executors.handle(rt, fsm, input).map(|event| self.on_executor(event))
            }
            LinkId::Remote(node) => {
                self.on_remote_stream(&node, input);
                None
            }
            LinkId::RemoteCheck(node) => {
                self.remote_watch().on_connected(conn, &node);
                None
            }
            LinkId::Proxy { node, session } => {
                self.remotes.on_daemon(rt, &node, &session, input);
                None
            }
        };
    }

    fn on_client(&mut self, conn: Conn, input: LinkInput<'_>) {
        match input {
            LinkInput::Connected => {}
            LinkInput::Frame(frame) => {
                if let Some(request) = self.clients.on_frame(&mut self.rt, conn, frame) {
                    self.route(request, true);
                }
            }
            LinkInput::Closed(_) => self.clients.on_closed(conn),
        }
    }

    fn on_timer(&mut self, timer: Timer) {
        let (rt, fsm) = (&mut self.rt, &mut self.fsm);
        match timer {
            Timer::CibRetry => self.cib.connect(rt),
            Timer::ExecutorRetry => self.executors.connect_local(rt),
            Timer::FencerRetry => self.fencer.connect(rt, fsm),
            Timer::SchedulerRetry => self.scheduler().connect(),
            Timer::AttrdRetry => self.attrd.connect(rt),
            Timer::DcDeadtime => {
                rt.log(Level::Info, "Election Trigger just popped: no DC made contact in time");
                fsm.raise(Signal::DcTimeout);
            }
            Timer::Integration => self.dc_join().on_integration_timeout(),
            Timer::FencedJoin => self.dc_join().on_fenced_timeout(),
            Timer::Finalization => {
                let restart = self.dc_join().on_finalization_timeout();
                self.restart_round_if(restart.as_ref());
            }
            Timer::TransitionDelay => fsm.raise(Signal::Calculate("Transition delay expired")),
            Timer::Respawn => self.scheduler().schedule(),
            Timer::Recheck => scheduling::recheck(rt, fsm, &mut self.cib),
            // [CTRL-86] An idle DC has the recheck timer instead.
            Timer::RuleChange if self.transition.is_complete() => {}
            Timer::RuleChange => {
                Options::query(rt, &mut self.cib);
                rt.journal(&event_journal::Event::DcBusy { is_recheck: true });
                self.abort(Abort::restart(
                    "A date rule has changed its result, or a lease has ended",
                ));
            }
            Timer::AlertRules => Options::query(rt, &mut self.cib),
            Timer::QuorumSettled => self.abort(Abort::restart("Quorum gained")),
            Timer::NodePending => self.membership().on_node_pending_timeout(),
            Timer::Escalation => self.escalate_shutdown(),
            Timer::Throttle => self.on_throttle_timer(),
            Timer::WatchdogQuery => self.watchdog.query(rt, &self.options, &mut self.fencer),
            Timer::FenceHistory => self.fencer.sync_history(rt),
            Timer::Reconcile => {
                if self.reconciliation.is_quiet() {
                    shutdown::verify_request(rt, fsm, &self.nodes, &mut self.cib);
                }
                self.reconciler().on_timer();
            }
            Timer::RemoteCheck => self.remote_watch().on_timer(),
            Timer::Exit => shutdown::on_timeout(rt),
        }
    }

    fn deadlines(&self) -> [Deadline; 9] {
        [
            (self.election.deadline(), "election", |this| this.election.handle_timeout(&this.rt)),
            (self.cib.deadline(), "answer", Self::on_cib_timeout),
            (self.cib.history_deadline(), "batch", |this| this.cib.flush_history(&mut this.rt)),
            (self.probes.deadline(), "probes", |this| this.probe_queue().return_all()),
            (self.transition.deadline(), "action", |this| this.results().on_timeout()),
            (self.transition.attempts.deadline(), "attempt", |this| {
                this.transition.on_attempt_timeout(&mut this.rt, &mut this.fsm);
            }),
            (self.fencing.deadline(), "fencing", |this| this.fencing().on_timeout()),
            (self.remotes.deadline(), "remote", |this| this.remote().on_timeout()),
            (scheduling::deadline(&self.fsm), "calculation", |this| {
                scheduling::on_timeout(&mut this.rt);
            }),
        ]
    }

    /// Handles everything that follows from an input.
    fn settle(&mut self) {
        for _ in 0..STEPS_MAX {
            self.drain();
            if self.rt.has_exited() {
                return;
            }
            if let Some(signal) = self.fsm.next_signal() {
                self.on_signal(signal);
            } else if !self.run_transition() {
                if !self.fsm.is_dc() {
                    self.watchdog.clear_presumptions();
                }
                self.report_watchdogs();
                return self.executors.follow_state(&self.fsm, &self.options);
            }
        }
        let text = format!(
            "Exiting after an internal error: one event caused more than {STEPS_MAX} steps in \
             state {}",
            self.fsm.state().name()
        );
        self.rt.fail(Level::Error, text);
    }

    /// Performs the queued outputs of the CPG client, the election and the executors.
    fn drain(&mut self) {
        loop {
            self.cib.set_active_nodes(self.nodes.cache().active_count());
            self.cib.expect_probes(self.probes.deadline());
            match self.nodes.poll() {
                Some(Routed::Output(output)) => self.rt.push(output),
                Some(Routed::Event(event)) => self.on_cluster(event),
                None if self.election.step(&mut self.rt, &mut self.fsm, &mut self.nodes) => {}
                None if self.roll_call.step(&mut self.rt, &mut self.fsm, &mut self.nodes) => {}
                None => {
                    let Self { rt, options, cib, attrd, .. } = self;
                    match self.executors.step(ExecutorContext { rt, options, cib, attrd }) {
                        Step::Idle if self.probe_queue().step() => {}
                        Step::Idle => return,
                        Step::Performed => {}
                        Step::Reply(answer) => self.route_executor_reply(&answer),
                        Step::Connection(name, request) => self.remote().on_request(&name, request),
                        Step::Remote { node, id, text } => {
                            self.remotes.send_request(&mut self.rt, &node, id, &text);
                        }
                    }
                }
            }
        }
    }
}

impl Core for Controller {
    type Input = Input<NoJob>;
    type Output = Output<NoJob>;

    fn handle(&mut self, now: Now, input: Input<NoJob>) {
        if self.rt.has_exited() {
            return;
        }
        self.rt.set_now(now);
        if let Some(input) = self.nodes.take(now, input) {
            self.on_input(input);
        }
        self.settle();
    }

    fn handle_timeout(&mut self, now: Now) {
        self.rt.set_now(now);
        let is_due = |(deadline, ..): &Deadline| deadline.is_some_and(|at| at <= now.mono);
        if let Some(timer) = self.rt.pop_due_timer() {
            self.last_timer = Some(timer.name());
            self.on_timer(timer);
        } else if let Some((_, name, handler)) = self.deadlines().into_iter().find(is_due) {
            self.last_timer = Some(name);
            handler(self);
        } else {
            self.last_timer = self.nodes.handle_timeout(now);
        }
        self.settle();
    }

    fn poll_output(&mut self) -> Option<Output<NoJob>> {
        self.rt.pop()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        let parts = self.deadlines().map(|(deadline, ..)| deadline);
        let all = parts.into_iter().chain([self.rt.next_deadline(), self.nodes.deadline()]);
        all.flatten().min().filter(|_| !self.rt.has_exited())
    }
}

impl edge::Daemon for Controller {
    type Jobs = NoJob;
}
