//! The core: its state, and which part handles what.

pub(crate) mod exits;
mod startup;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use messaging::cpg::{Cluster, Event, Routed};
use messaging::ipc::{Clients, Codec, Users};
use messaging::peer_query::Responder;
use sansio::edge::{
    Conn, Credentials, Daemon, Input, Level, Output, ProcessEvent, ProcessId, ProcessOrder,
};
use sansio::{Core, Mono, NoJob, Now, Outbox, TimerId, TimerTable, mutant};

use crate::config::Config;
use crate::exit;
use crate::panic::Sbd;
use crate::probe::{Answer, Probes, Question, Why};
use crate::subdaemon::{DAEMONS, Ward};

/// Worst case of one handler: some lines and orders for each daemon.
const OUTBOX: usize = 256;

/// Where the supervisor stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    /// Waits for the membership daemon.
    Connecting,
    /// Finds out who runs already.
    Searching,
    /// sbd has to ask for our state before anything is started.
    Waiting,
    /// Starts one after the other.
    Starting,
    Running,
    /// Ends one after the other; it is this one's turn.
    Stopping(usize),
    /// All have ended; sbd, or a delay, is waited for.
    Stopped,
    /// The membership daemon has been asked to end as well.
    Farewell,
}

impl Phase {
    /// As clients are told (`pacemakerd_state`).
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Connecting | Self::Searching => "init",
            Self::Waiting => "wait_for_ping",
            Self::Starting => "starting_daemons",
            Self::Running => "running",
            Self::Stopping(_) => "shutting_down",
            Self::Stopped | Self::Farewell => "shutdown_complete",
        }
    }

    /// Whether everything goes down.
    pub(crate) fn ends(self) -> bool {
        matches!(self, Self::Stopping(_) | Self::Stopped | Self::Farewell)
    }
}

/// Everything that waits, but for answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Timer {
    /// The next daemon is asked whether it answers.
    Check,
    /// Those that run and do not answer yet are asked again.
    Search,
    /// Is the membership daemon back?
    Cluster,
    /// Who was asked to end does not.
    Escalate,
    /// It is said again for whom we wait.
    Remind,
    /// The delay at the end, or the membership daemon's time to end.
    Exit,
    /// sbd has had its time to show that it synchronizes.
    Sbd,
}

impl TimerId for Timer {
    const ALL: &'static [Self] = &[
        Self::Check,
        Self::Search,
        Self::Cluster,
        Self::Escalate,
        Self::Remind,
        Self::Exit,
        Self::Sbd,
    ];

    fn name(self) -> &'static str {
        match self {
            Self::Check => "check",
            Self::Search => "search",
            Self::Cluster => "cluster",
            Self::Escalate => "escalate",
            Self::Remind => "remind",
            Self::Exit => "exit",
            Self::Sbd => "sbd",
        }
    }
}

/// The supervisor. See the crate's header.
pub struct Supervisor {
    pub(crate) config: Config,
    pub(crate) clients: Clients,
    pub(crate) cluster: Cluster,
    pub(crate) phase: Phase,
    pub(crate) wards: Vec<Ward>,
    pub(crate) probes: Probes,
    /// Whose program is looked for among the processes.
    pub(crate) questions: BTreeMap<ProcessId, usize>,
    pub(crate) sbd: Sbd,
    /// sbd has asked for our state, so it synchronizes with us.
    pub(crate) sbd_asked: bool,
    /// The connection by which sbd has learnt that all have ended.
    pub(crate) reported_to: Option<Conn>,
    pub(crate) timers: TimerTable<Timer>,
    /// The daemon whose turn it is to be asked.
    pub(crate) next_check: usize,
    /// When the last daemon answered, in seconds since 1970: sbd looks at it.
    pub(crate) progress_s: i64,
    /// This node must stay down.
    pub(crate) fatal: bool,
    /// An end was asked for before it was known who runs.
    pub(crate) stop_wanted: bool,
    /// From now on daemons that start replace others.
    pub(crate) respawning: bool,
    /// Exists once the daemons have started.
    pub(crate) responder: Option<Responder>,
    last_process: u64,
    pub(crate) out: Outbox<Output<NoJob>>,
}

/// Names of users do not matter here: privilege is by number.
struct NoNames;

impl Users for NoNames {
    fn name(&self, _: u32) -> Option<String> {
        None
    }
}

impl Supervisor {
    /// A supervisor that begins to look for the membership daemon.
    pub fn new(now: Now, config: Config) -> Self {
        let codec = Codec { buffer: config.buffer.max(messaging::ipc::BUFFER_MIN) };
        let mut cluster = Cluster::new(messaging::cpg::Config {
            kind: None,
            pid: config.pid,
            host_name: config.host_name.clone(),
            quorum: false,
            watch: true,
            admit_gid: Some(config.cluster_user.gid),
            reaping: true,
            first_conn: 1,
        });
        cluster.start();
        let mut supervisor = Self {
            clients: Clients::new(codec, Some(config.cluster_user.uid), config.seed),
            cluster,
            phase: Phase::Connecting,
            wards: DAEMONS.iter().map(Ward::new).collect(),
            probes: Probes::default(),
            questions: BTreeMap::new(),
            sbd: Sbd::default(),
            sbd_asked: false,
            reported_to: None,
            timers: TimerTable::new(),
            next_check: 0,
            progress_s: now.wall.0.div_euclid(1_000_000_000),
            fatal: false,
            stop_wanted: false,
            respawning: false,
            responder: None,
            last_process: 0,
            out: Outbox::with_bound(OUTBOX),
            config,
        };
        supervisor.drain_cluster(now);
        supervisor
    }

    pub(crate) fn log(&mut self, level: Level, text: impl Into<String>) {
        self.out.push(Output::Log { part: "main", level, text: text.into() });
    }

    pub(crate) fn order(&mut self, order: ProcessOrder) {
        self.out.push(Output::Process(order));
    }

    pub(crate) fn new_process(&mut self) -> ProcessId {
        self.last_process += 1;
        ProcessId(self.last_process)
    }

    pub(crate) fn ask(&mut self, now: Now, ward: usize, why: Why) {
        let service = if why == Why::Cluster { "cpg" } else { self.wards[ward].role.service };
        self.probes.ask(now, Question { ward, why }, service, &mut self.out);
    }

    fn answered(&mut self, now: Now, question: Question, answer: &Answer) {
        let Question { ward, why } = question;
        match why {
            Why::Search => self.found_at_start(now, ward, answer),
            Why::Check => self.checked(now, ward, answer),
            Why::Respawn => self.place_looked_at(now, ward, answer),
            Why::Cluster => self.cluster_looked_at(now, ward, answer),
        }
    }

    fn connected(&mut self, now: Now, conn: Conn, peer: Credentials) {
        if let Some(question) = self.probes.connected(conn, &mut self.out) {
            self.answered(now, question, &Answer::By(peer));
        }
    }

    fn closed(&mut self, now: Now, conn: Conn, why: String) {
        match self.probes.closed(conn) {
            Some(question) => self.answered(now, question, &Answer::None(why)),
            None => self.client_closed(now, conn),
        }
    }

    fn drain_cluster(&mut self, now: Now) {
        while let Some(output) = self.cluster.poll_output() {
            match output.route() {
                Routed::Output(output) => self.out.push(output),
                Routed::Event(Event::NodeList { .. }) if self.phase == Phase::Connecting => {
                    self.search(now);
                }
                Routed::Event(Event::Refused { why }) => {
                    let text = format!(
                        "Could not connect to Corosync: {why}. Start Corosync before Pacemaker"
                    );
                    self.log(Level::Critical, text);
                    self.out.push(Output::Exit { code: exit::UNAVAILABLE });
                }
                Routed::Event(_) => {}
            }
        }
    }

    fn process(&mut self, now: Now, event: ProcessEvent) {
        match event {
            ProcessEvent::Running { process, pid } => self.runs(now, process, pid),
            ProcessEvent::NotStarted { process, errno } => self.not_started(now, process, errno),
            ProcessEvent::Exited { process, code } => self.exited(now, process, code),
            ProcessEvent::Signalled { process, signal, dumped } => {
                self.signalled(now, process, signal, dumped);
            }
            ProcessEvent::Gone { process } => self.gone(now, process),
            ProcessEvent::Found { process, pids } => self.found(now, process, &pids),
            ProcessEvent::Panic => self.panic("SIGQUIT"),
        }
    }

    /// The daemon that is this process, or becomes it.
    pub(crate) fn ward_of(&self, process: ProcessId) -> Option<usize> {
        self.wards.iter().position(|ward| ward.process() == Some(process))
    }

    /// [PCMKD-1] A process counts as one of ours only as the user that it must be:
    /// any user of the machine may take a service's name while it is free.
    pub(crate) fn is_authentic(&self, ward: usize, peer: Credentials) -> bool {
        let user = &self.config.cluster_user;
        let ours = self.wards[ward].role.as_cluster_user && peer.uid == user.uid;
        let group = mutant::active("PCMKD-1/weaken") && peer.gid == user.gid;
        peer.uid == 0 || ours || group || mutant::active("PCMKD-1/remove")
    }

    fn due(&mut self, now: Now, timer: Timer) {
        match timer {
            Timer::Check => self.check_next(now),
            Timer::Search => self.search_again(now),
            Timer::Cluster => self.look_for_cluster(now),
            Timer::Escalate => self.escalate(),
            Timer::Remind => self.remind(now),
            Timer::Exit => self.exit(),
            Timer::Sbd => self.start_without_sbd(now),
        }
    }
}

impl Core for Supervisor {
    type Input = Input<NoJob>;
    type Output = Output<NoJob>;

    fn handle(&mut self, now: Now, input: Self::Input) {
        if let Some(responder) = self.responder.as_mut().filter(|it| it.owns(&input)) {
            return responder.handle(now, input);
        }
        if self.phase == Phase::Farewell
            && matches!(&input, Input::Closed { conn, .. } if self.cluster.owns(*conn))
        {
            return self.exit();
        }
        match self.cluster.take(now, input) {
            Some(Input::Accepted { conn, service, peer }) => {
                self.clients.accepted(conn, &service, peer, &NoNames);
            }
            Some(Input::Connected { conn, peer }) => self.connected(now, conn, peer),
            Some(Input::Closed { conn, why }) => self.closed(now, conn, why),
            Some(Input::Frame { conn, frame }) => self.frame(now, conn, &frame),
            Some(Input::Process(event)) => self.process(now, event),
            Some(Input::Stop) => {
                self.log(Level::Notice, "Caught 'Terminated' signal");
                self.shut_down(now);
            }
            Some(Input::Reload) => self.out.push(Output::ReopenLogs),
            _ => {}
        }
        self.drain_cluster(now);
    }

    fn handle_timeout(&mut self, now: Now) {
        if let Some(question) = self.probes.overdue(now, &mut self.out) {
            self.answered(now, question, &Answer::None("the connection timed out".into()));
        } else if let Some(timer) = self.timers.pop_due(now.mono) {
            self.due(now, timer);
        } else {
            self.cluster.handle_timeout(now);
            self.responder.iter_mut().for_each(|responder| responder.handle_timeout(now));
        }
        self.drain_cluster(now);
    }

    fn poll_output(&mut self) -> Option<Self::Output> {
        self.out.pop().or_else(|| self.responder.as_mut()?.poll_output())
    }

    fn poll_timeout(&self) -> Option<Mono> {
        let responder = self.responder.as_ref().and_then(Responder::poll_timeout);
        let others = [self.probes.next_end(), self.cluster.poll_timeout(), responder];
        self.timers.next().into_iter().chain(others.into_iter().flatten()).min()
    }
}

impl Daemon for Supervisor {
    type Jobs = NoJob;
}
