//! The core: what comes in finds its way, what goes out is queued.

use std::collections::VecDeque;
use std::sync::Arc;

use alerts::Alert;
use cib::Level as Feature;
use cpg_client::{Cluster, Event, Routed};
use crm_ipc::{Clients, Users};
use election::Election;
use ha_types::Node;
use ha_xml::Document;
use local_resources::LocalResources;
use sansio::edge::{self, Conn, Input, Level, Output};
use sansio::{Core, Mono, NoJob, Now, Outbox, TimerId, TimerTable};
use transition::Next;

use crate::attributes::Attributes;
use crate::config::{Config, Machine};
use crate::course::Course;
use crate::executor::Executor;
use crate::fencing::Fencing;
use crate::join::Round;
use crate::load::Load;
use crate::manager::Manager;
use crate::membership::Membership;
use crate::note::{Heading, Note, References};
use crate::options::Options;
use crate::roster::Roster;
use crate::scheduling::Scheduler;
use crate::seen::Promotions;
use crate::state::{Signal, State};

/// The service's name.
pub const SERVICE: &str = "crmd";

/// Of one input: a transition may begin thousands of actions at once.
const OUTPUTS_MAX: usize = 1 << 18;
/// Signals that one input may lead to; more would be a circle.
const SIGNALS_MAX: u32 = 10_000;
/// Own connections are numbered behind those of the conversation with the
/// membership daemon.
const FIRST_CONN: u64 = 2 * cpg_client::CONNS;

/// The statuses with which the daemon ends.
pub(crate) mod exit {
    pub(crate) const ERROR: u8 = 1;
    pub(crate) const FATAL: u8 = 100;
    pub(crate) const PANIC: u8 = 101;
    pub(crate) const DISCONNECT: u8 = 102;
}

sansio::timers! {
    /// Everything that waits.
    pub(crate) enum Timer {
        /// The CIB manager is connected again.
        Manager => "manager",
        /// The executor is connected again.
        Executor => "executor",
        /// The fencer is connected again.
        Fencer => "fencer",
        /// The scheduler is connected again.
        Scheduler => "scheduler",
        /// The attribute manager is connected again.
        Attributes => "attributes",
        /// Somebody should have made himself known who decides (`dc-deadtime`).
        Dc => "dc",
        /// All should have asked to join.
        Integration => "integration",
        /// Who was fenced and is there all the same should have asked to join.
        Fenced => "fenced",
        /// All should have joined.
        Finalization => "finalization",
        /// The next transition may begin (`transition-delay`).
        Delay => "delay",
        /// A controller that has ended should be back.
        Return => "return",
        /// The scheduler looks again though nothing has changed.
        Recheck => "recheck",
        /// Quorum is back for some time: what waited for it goes on.
        Quorum => "quorum",
        /// A node should have come into the group.
        Joining => "joining",
        /// The DC should have let this node go.
        Escalation => "escalation",
        /// The load is told to the others.
        Load => "load",
        /// The fencer is asked again who is fenced by a watchdog.
        Watchdog => "watchdog",
        /// The fencers should have exchanged their histories.
        History => "history",
        /// The end of patience when leaving.
        Exit => "exit",
    }
}

/// This node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Own {
    pub(crate) node: Node,
    pub(crate) name: String,
    /// Its id in the CIB.
    pub(crate) uuid: String,
}

/// The controller of a node. See the crate's header.
pub struct Controller {
    pub(crate) config: Config,
    pub(crate) machine: Arc<dyn Machine>,
    pub(crate) users: Arc<dyn Users>,
    pub(crate) state: State,
    pub(crate) signals: VecDeque<Signal>,
    /// The feature set that is spoken.
    pub(crate) level: Feature,
    /// The request of a client to raise it that is being considered.
    pub(crate) raising: Option<Document>,
    pub(crate) own: Option<Own>,
    /// We decide for all.
    pub(crate) leading: bool,
    /// Who decides, by name, and the feature set that it speaks.
    pub(crate) dc: Option<String>,
    pub(crate) dc_level: Feature,
    /// The node is to leave the cluster.
    pub(crate) leaving: bool,
    /// Nobody starts this daemon again before an administrator has helped.
    pub(crate) stays_down: bool,
    /// It leaves although nobody has let it go.
    pub(crate) escalated: bool,
    pub(crate) over: bool,
    pub(crate) cluster: Cluster,
    pub(crate) membership: Membership,
    pub(crate) roster: Roster,
    pub(crate) election: Option<Election>,
    pub(crate) round: Round,
    pub(crate) manager: Manager,
    pub(crate) options: Options,
    pub(crate) has_options: bool,
    /// All daemons of the node are there.
    pub(crate) has_started: bool,
    pub(crate) alerts: Vec<Alert>,
    pub(crate) scheduler: Scheduler,
    pub(crate) course: Course,
    /// What the CIB of that plan has as promoted where there is no controller.
    pub(crate) unattended: Promotions,
    /// How many transitions were begun.
    pub(crate) plans: u64,
    /// The lowest number that no transition of this incarnation has had.
    pub(crate) next_transition: u32,
    pub(crate) fencing: Fencing,
    pub(crate) attributes: Attributes,
    pub(crate) executor: Executor,
    pub(crate) resources: Option<LocalResources>,
    /// The variables that agents inherit when they print their metadata.
    pub(crate) agent_environment: Vec<(String, String)>,
    pub(crate) clients: Clients,
    pub(crate) load: Load,
    pub(crate) references: References,
    last_conn: u64,
    pub(crate) timers: TimerTable<Timer>,
    pub(crate) last_timer: Option<&'static str>,
    pub(crate) out: Outbox<Output<NoJob>>,
    /// Tests have no membership daemon: what goes to peers, in order.
    #[cfg(test)]
    pub(crate) heard: Vec<(messages::Destination, String)>,
}

impl Controller {
    /// A controller that looks for the other daemons of its node first.
    pub fn new(config: Config, machine: Arc<dyn Machine>, users: Arc<dyn Users>) -> Self {
        let codec = config.codec;
        let mut controller = Self {
            state: State::Starting,
            signals: VecDeque::new(),
            level: config.feature_limit,
            raising: None,
            own: None,
            leading: false,
            dc: None,
            dc_level: config.feature_limit,
            leaving: false,
            stays_down: false,
            escalated: false,
            over: false,
            cluster: Cluster::new(config.cluster.clone()),
            membership: Membership::default(),
            roster: Roster::default(),
            election: None,
            round: Round::default(),
            manager: Manager::new(codec),
            options: Options::default(),
            has_options: false,
            has_started: false,
            alerts: Vec::new(),
            scheduler: Scheduler::new(codec),
            course: Course::default(),
            unattended: Promotions::default(),
            plans: 0,
            next_transition: 0,
            fencing: Fencing::new(codec),
            attributes: Attributes::new(codec),
            executor: Executor::new(codec),
            resources: None,
            agent_environment: Vec::new(),
            clients: Clients::new(codec, config.cluster_uid, config.seed),
            load: Load::default(),
            references: References::default(),
            last_conn: FIRST_CONN,
            timers: TimerTable::new(),
            last_timer: None,
            out: Outbox::with_bound(OUTPUTS_MAX),
            #[cfg(test)]
            heard: Vec::new(),
            config,
            machine,
            users,
        };
        controller.connect_manager();
        controller
    }

    /// Sets the variables that agents inherit when they print their metadata. Without them an
    /// agent may not find its interpreter or libraries, and is then restarted instead of reloaded.
    #[must_use]
    pub fn with_agent_environment(mut self, variables: Vec<(String, String)>) -> Self {
        self.agent_environment = variables;
        self
    }

    pub(crate) fn new_conn(&mut self) -> Conn {
        self.last_conn += 1;
        Conn(self.last_conn)
    }

    pub(crate) fn log(&mut self, level: Level, text: impl Into<String>) {
        if !self.out.is_crowded() {
            self.out.push(Output::Log { part: "controld", level, text: text.into() });
        }
    }

    /// A request of ours, not sent yet.
    pub(crate) fn request(&mut self, now: Now, heading: Heading<'_>) -> Note {
        Note::request(&mut self.references, now, self.level, heading)
    }

    pub(crate) fn raise(&mut self, signal: Signal) {
        self.signals.push_back(signal);
    }

    /// Whether the process is about to end, or waits for nothing but that.
    pub(crate) fn is_over(&self) -> bool {
        self.over || matches!(self.state, State::Stopping(_))
    }

    /// Something has gone wrong without which we cannot go on: others take over, and
    /// the daemon begins anew.
    pub(crate) fn fail(&mut self, _: Now, level: Level, text: String) {
        self.log(level, text);
        let status = self.exit_status(exit::ERROR);
        self.end(status);
    }

    pub(crate) fn end(&mut self, code: u8) {
        if !std::mem::replace(&mut self.over, true) {
            self.signals.clear();
            self.timers.clear();
            self.out.push(Output::Exit { code });
        }
    }

    fn cluster_event(&mut self, now: Now, event: Event) {
        match event {
            Event::Joined { node, name } => self.joined(now, node, name),
            Event::Message(message) => self.message(now, &message),
            Event::Peer(event) => self.peer_changed(now, event),
            Event::Quorum { quorate, ring_seq, .. } => self.view_changed(now, quorate, ring_seq),
            Event::Group { left, .. } => self.said_goodbye(now, &left),
            Event::NodeList { .. } | Event::Congested(_) => {}
            Event::Refused { why } => {
                self.stays_down = true;
                let text = format!("Could not connect to the cluster: {why}");
                self.fail(now, Level::Error, text);
            }
            Event::Left => self.has_left(),
            Event::Lost { .. } if self.is_over() => self.has_left(),
            Event::Lost { why } => {
                self.log(Level::Critical, format!("Lost connection to cluster layer: {why}"));
                let status = self.exit_status(exit::DISCONNECT);
                self.end(status);
            }
        }
    }

    /// Does all that follows from an input, until nothing more does.
    fn settle(&mut self, now: Now) {
        for _ in 0..SIGNALS_MAX {
            self.drain(now);
            if self.over {
                return;
            }
            if let Some(signal) = self.signals.pop_front() {
                self.react(now, signal);
            } else if !self.walk_if_wanted(now) {
                self.tell_standing();
                self.drain(now);
                return;
            }
        }
        let text = format!(
            "Exiting after an internal error: one event caused more than {SIGNALS_MAX} steps in \
             state {}",
            self.state.name()
        );
        self.fail(now, Level::Error, text);
    }

    fn drain(&mut self, now: Now) {
        loop {
            if let Some(output) = self.cluster.poll_output() {
                match output.route() {
                    Routed::Output(output) => self.out.push(output),
                    Routed::Event(event) => self.cluster_event(now, event),
                }
            } else if let Some(output) = self.election.as_mut().and_then(Election::poll_output) {
                self.election_wants(now, output);
            } else if let Some(output) =
                self.resources.as_mut().and_then(LocalResources::poll_output)
            {
                self.resources_want(now, output);
            } else {
                return;
            }
        }
    }

    fn connected(&mut self, now: Now, conn: Conn) {
        if self.manager.line.owns(conn) {
            self.manager_connected();
        } else if self.executor.line.owns(conn) {
            self.executor_connected(now);
        } else if self.fencing.line.owns(conn) {
            self.fencer_connected();
        } else if self.scheduler.line.owns(conn) {
            self.scheduler_connected(now);
        } else if self.attributes.line.owns(conn) {
            self.attributes_connected(now);
        }
    }

    fn frame(&mut self, now: Now, conn: Conn, frame: &edge::Frame) {
        if self.manager.line.owns(conn) {
            self.manager_said(now, frame);
        } else if self.executor.line.owns(conn) {
            self.executor_said(now, frame);
        } else if self.fencing.line.owns(conn) {
            self.fencer_said(now, frame);
        } else if self.scheduler.line.owns(conn) {
            self.scheduler_said(now, frame);
        } else if self.attributes.line.owns(conn) {
            self.attributes.acknowledged(frame);
        } else {
            self.client_said(now, conn, frame);
        }
    }

    fn closed(&mut self, now: Now, conn: Conn, why: &str) {
        if self.manager.line.owns(conn) {
            self.manager_closed(now, why);
        } else if self.executor.line.owns(conn) {
            self.executor_closed(now, why);
        } else if self.fencing.line.owns(conn) {
            self.fencer_closed(now, why);
        } else if self.scheduler.line.owns(conn) {
            self.scheduler_closed(now, why);
        } else if self.attributes.line.owns(conn) {
            self.attributes_closed(now, why);
        } else {
            self.clients.closed(conn);
        }
    }

    fn timer(&mut self, now: Now, timer: Timer) {
        match timer {
            Timer::Manager => self.connect_manager(),
            Timer::Executor => self.connect_executor(),
            Timer::Fencer => self.connect_fencer(),
            Timer::Scheduler => self.connect_scheduler(),
            Timer::Attributes => self.connect_attributes(),
            Timer::Dc => self.nobody_decides(),
            Timer::Integration => self.integration_is_late(),
            Timer::Fenced => self.fenced_are_late(now),
            Timer::Finalization => self.finalization_is_late(now),
            Timer::Delay => self.raise(Signal::Calculate("Transition delay expired")),
            Timer::Return => self.schedule(now),
            Timer::Recheck => self.recheck(now),
            Timer::Quorum => self.abort(now, Next::Restart, "Quorum gained", None),
            Timer::Joining => self.joining_is_late(now),
            Timer::Escalation => self.escalate(now),
            Timer::Load => self.tell_load(now),
            Timer::Watchdog => self.ask_about_watchdog(now),
            Timer::History => self.exchange_history(),
            Timer::Exit => self.patience_ends(now),
        }
    }

    /// Deadlines of parts that keep their own.
    fn deadlines(&self) -> [Option<Mono>; 5] {
        [
            self.election.as_ref().and_then(Election::poll_timeout),
            self.manager.deadline(),
            self.course.deadline(),
            self.fencing.deadline(),
            self.scheduler_deadline(),
        ]
    }

    fn part_is_due(&mut self, now: Now) -> bool {
        let due = self.deadlines().map(|at| at.is_some_and(|at| at <= now.mono));
        let Some(part) = due.iter().position(|due| *due) else { return false };
        self.last_timer = Some(["election", "answer", "action", "fencing", "calculation"][part]);
        match part {
            0 => {
                if let Some(election) = &mut self.election {
                    election.handle_timeout(now);
                }
            }
            1 => self.manager_is_late(now),
            2 => self.action_is_late(now),
            3 => self.fencing_is_late(now),
            _ => self.scheduler_is_late(now),
        }
        true
    }
}

impl Core for Controller {
    type Input = Input<NoJob>;
    type Output = Output<NoJob>;

    fn handle(&mut self, now: Now, input: Input<NoJob>) {
        if self.over {
            return;
        }
        match self.cluster.take(now, input) {
            Some(Input::Accepted { conn, service, peer }) => {
                self.clients.accepted(conn, &service, peer, &*self.users);
            }
            Some(Input::Connected { conn, .. }) => self.connected(now, conn),
            Some(Input::Frame { conn, frame }) => self.frame(now, conn, &frame),
            Some(Input::Closed { conn, why }) => self.closed(now, conn, &why),
            Some(Input::Blocked(conn)) => self.client_is_slow(conn),
            Some(Input::Child { child, event }) => self.child_ended(now, child, &event),
            Some(Input::PersistFailed { errno, .. }) => self.wreck_is_lost(errno),
            Some(Input::Stop) => self.asked_to_leave(now),
            Some(Input::Reload) => self.out.push(Output::ReopenLogs),
            _ => {}
        }
        self.settle(now);
    }

    fn handle_timeout(&mut self, now: Now) {
        if let Some(timer) = self.timers.pop_due(now.mono) {
            self.last_timer = Some(timer.name());
            self.timer(now, timer);
        } else if !self.part_is_due(now) {
            self.cluster.handle_timeout(now);
            self.last_timer = self.cluster.last_timer();
        }
        self.settle(now);
    }

    fn poll_output(&mut self) -> Option<Output<NoJob>> {
        self.out.pop()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        if self.over {
            return None;
        }
        let own = [self.timers.next(), self.cluster.poll_timeout()];
        own.into_iter().chain(self.deadlines()).flatten().min()
    }
}

impl edge::Daemon for Controller {
    type Jobs = NoJob;
}
