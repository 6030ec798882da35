//! The supervisor's core. It routes inputs to the parts that own the state, and moves through the
//! phases. `startup` coordinates the phases up to `Running`, `exits` decides what follows from the
//! exit of a subdaemon, and this file coordinates the shutdown.

mod exits;
mod startup;
#[cfg(test)]
mod tests;

use std::time::Duration;

use sansio::edge::{Conn, Daemon, Frame, Input, Level, Output, ProcessEvent, ProcessId};
use sansio::{Core, Mono, NoJob, Now};

use crate::clients::{ClientEvent, IpcServer, Status};
use crate::config::Config;
use crate::corosync::CorosyncLink;
use crate::discovery::Discovery;
use crate::launch::{self, LaunchContext};
use crate::liveness::LivenessChecks;
use crate::panic::panic_node;
use crate::phase::Phase;
use crate::probe::{Probe, ProbePurpose, ProbeResult, Probes};
use crate::queries::Queries;
use crate::runtime::{Exit, Runtime, Timer};
use crate::sbd::Sbd;
use crate::shutdown::Shutdown;
use crate::subdaemon::{SUBDAEMONS, Subdaemon};

/// How long Corosync has to close its connections after it was asked to exit.
const COROSYNC_EXIT_TIMEOUT: Duration = Duration::from_secs(2);
/// [PCMKD-9] sbd queries the state every second, but not until it has connected to the CIB manager. It
/// never does so again if Pacemaker stops before that.
const SBD_RELEASE_TIMEOUT: Duration = Duration::from_secs(90);

/// pacemakerd as a sans-I/O core.
pub struct Supervisor {
    config: Config,
    phase: Phase,
    /// Whether the phase `Running` was reached. Every later start of a subdaemon is a respawn.
    has_started: bool,
    /// The subdaemons, in the order of [`SUBDAEMONS`]. All parts refer to a subdaemon by its index.
    subdaemons: Vec<Subdaemon>,
    probes: Probes,
    discovery: Discovery,
    liveness: LivenessChecks,
    corosync: CorosyncLink,
    sbd: Sbd,
    shutdown: Shutdown,
    server: IpcServer,
    queries: Queries,
    rt: Runtime,
}

impl Supervisor {
    /// Creates a supervisor that begins to connect to Corosync.
    pub fn new(now: Now, config: Config) -> Self {
        let mut supervisor = Self {
            phase: Phase::Connecting,
            has_started: false,
            subdaemons: SUBDAEMONS.iter().map(Subdaemon::new).collect(),
            probes: Probes::new(),
            discovery: Discovery::default(),
            liveness: LivenessChecks::new(now),
            corosync: CorosyncLink::connect(&config),
            sbd: Sbd::new(config.sbd_sync),
            shutdown: Shutdown::new(config.shutdown_delay),
            server: IpcServer::new(&config),
            queries: Queries::default(),
            rt: Runtime::new(),
            config,
        };
        supervisor.drain_corosync(now);
        supervisor
    }

    pub(crate) fn config(&self) -> &Config {
        &self.config
    }

    fn enter(&mut self, phase: Phase) {
        debug_assert!(phase > self.phase, "{phase:?} cannot follow {:?}", self.phase);
        self.phase = phase;
    }

    fn drain_corosync(&mut self, now: Now) {
        while self.corosync.flush_until_nodelist(&mut self.rt) {
            if self.phase == Phase::Connecting {
                self.begin_discovery(now);
            }
        }
    }

    fn on_probe_result(&mut self, now: Now, probe: Probe, result: &ProbeResult) {
        let index = probe.subdaemon;
        match probe.purpose {
            ProbePurpose::Discovery => self.on_discovery_probe(now, index, result),
            ProbePurpose::Liveness => {
                let (subdaemon, user) = (&mut self.subdaemons[index], &self.config.cluster_user);
                self.liveness.on_result(&mut self.rt, now, index, subdaemon, user, result);
            }
            ProbePurpose::LateAnswer => {
                self.liveness.on_late_result(index, &self.subdaemons[index], result);
            }
            ProbePurpose::Replacement => self.on_replacement_probe(now, index, result),
            ProbePurpose::Corosync => self.on_corosync_probe(now, index, result),
        }
    }

    fn on_closed(&mut self, now: Now, conn: Conn, reason: String) {
        if let Some(probe) = self.probes.remove(conn) {
            return self.on_probe_result(now, probe, &ProbeResult::Failed(reason));
        }
        self.server.on_closed(conn);
        if self.phase == Phase::Stopped && self.sbd.on_closed(conn) {
            self.finish_shutdown(now);
        }
    }

    fn on_client_frame(&mut self, now: Now, conn: Conn, frame: &Frame) {
        let status = Status { phase: self.phase, last_progress_s: self.liveness.last_progress_s() };
        match self.server.on_frame(&mut self.rt, conn, frame, status) {
            Some(ClientEvent::PingFromSbd) => {
                self.sbd.on_ping();
                if self.phase == Phase::WaitingForSbd {
                    self.rt.log(Level::Notice, "Received startup-trigger from SBD.");
                    self.begin_starting(now);
                } else if self.phase == Phase::Stopped {
                    self.sbd.on_shutdown_reported(&mut self.rt, conn);
                }
            }
            Some(ClientEvent::Quit) => self.request_shutdown(now),
            None => {}
        }
    }

    fn on_process_event(&mut self, now: Now, event: ProcessEvent) {
        let sbd = self.sbd.process();
        match event {
            ProcessEvent::Running { process, pid } if sbd == Some(process) => {
                self.sbd.on_running(&mut self.rt, pid);
            }
            // The kernel version determines whether an adopted process has an exit status.
            ProcessEvent::Gone { process }
            | ProcessEvent::Exited { process, .. }
            | ProcessEvent::Signalled { process, .. }
                if sbd == Some(process) =>
            {
                self.on_sbd_exit(now);
            }
            ProcessEvent::Running { process, pid } => self.on_running(now, process, pid),
            ProcessEvent::NotStarted { process, errno } => self.on_not_started(now, process, errno),
            ProcessEvent::Exited { process, code } => self.on_exited(now, process, code),
            ProcessEvent::Signalled { process, signal, dumped } => {
                self.on_signalled(now, process, signal, dumped);
            }
            ProcessEvent::Gone { process } => self.on_gone(now, process),
            ProcessEvent::Found { process, pids } => self.on_found(now, process, &pids),
            ProcessEvent::Panic => self.panic("SIGQUIT"),
        }
    }

    /// Records that a started or adopted subdaemon is running, and continues the startup or
    /// shutdown that may be waiting for it.
    fn on_running(&mut self, now: Now, process: ProcessId, pid: u32) {
        let Some(index) = self.index_of(process) else { return };
        self.subdaemons[index].on_running(&mut self.rt, process, pid);
        if self.phase == Phase::Starting {
            self.start_next(now);
        } else {
            self.continue_shutdown(now);
        }
    }

    /// [PCMKD-9] Stops waiting for an sbd that has exited.
    fn on_sbd_exit(&mut self, now: Now) {
        self.sbd.on_exit(&mut self.rt);
        if self.phase == Phase::WaitingForSbd {
            self.begin_starting(now);
        } else if self.phase == Phase::Stopped {
            self.finish_shutdown(now);
        }
    }

    fn on_timer(&mut self, now: Now, timer: Timer) {
        let (rt, subdaemons) = (&mut self.rt, &self.subdaemons);
        match timer {
            Timer::LivenessCheck => self.liveness.check_next(rt, now, subdaemons, &mut self.probes),
            Timer::DiscoveryRetry => self.discovery.retry(rt, now, subdaemons, &mut self.probes),
            Timer::CorosyncRetry => self.probe_corosync_again(now),
            Timer::StopEscalation => self.shutdown.escalate(rt, subdaemons),
            Timer::StopReminder => self.shutdown.remind(rt, now, subdaemons),
            Timer::Exit if self.phase == Phase::Stopped => self.finish_shutdown(now),
            Timer::Exit => self.shutdown.exit(rt),
            Timer::SbdTrigger => self.on_sbd_trigger_timeout(now),
            Timer::SbdRelease => {
                self.rt.log(Level::Warning, "Exiting although SBD has not queried the state again");
                self.finish_shutdown(now);
            }
        }
    }

    /// The index of the subdaemon that this process belongs to.
    fn index_of(&self, process: ProcessId) -> Option<usize> {
        self.subdaemons.iter().position(|subdaemon| subdaemon.process() == Some(process))
    }

    fn launch(&mut self, index: usize) {
        let context = LaunchContext {
            corosync_debug: self.corosync.is_debug_enabled(),
            has_sbd: self.sbd.is_present(),
            is_respawn: self.has_started,
        };
        let launch = launch::prepare(&self.config, &SUBDAEMONS[index], context);
        self.subdaemons[index].start(&mut self.rt, launch);
        self.liveness.on_started(index);
    }

    fn panic(&mut self, cause: &str) {
        self.shutdown.mark_fatal();
        panic_node(&mut self.rt, &self.sbd, self.config.panic_action, cause);
    }

    /// Begins a shutdown as soon as that is possible. A repeated request has no effect.
    fn request_shutdown(&mut self, now: Now) {
        match self.phase {
            Phase::Connecting => {
                self.rt.log(Level::Notice, "Exiting before any daemon was started");
                self.rt.exit(Exit::Ok);
            }
            Phase::Discovering => self.shutdown.defer(),
            Phase::WaitingForSbd | Phase::Starting | Phase::Running => self.begin_shutdown(now),
            Phase::Stopping | Phase::Stopped | Phase::StoppingCorosync => {}
        }
    }

    fn begin_shutdown(&mut self, now: Now) {
        self.rt.log(Level::Notice, "Shutting down Pacemaker");
        self.enter(Phase::Stopping);
        self.continue_shutdown(now);
    }

    /// In the phase `Stopping`, stops the next subdaemon or moves on if none is left.
    fn continue_shutdown(&mut self, now: Now) {
        if self.phase != Phase::Stopping
            || !self.shutdown.stop_next(&mut self.rt, now, &mut self.subdaemons)
        {
            return;
        }
        self.enter(Phase::Stopped);
        self.rt.disarm_all();
        self.rt.log(Level::Notice, "Shutdown complete");
        if !self.shutdown.is_fatal() && self.sbd.must_see_shutdown() {
            self.rt.log(Level::Notice, "Waiting for SBD to pick up shutdown-complete-state.");
            self.rt.arm(Timer::SbdRelease, now, SBD_RELEASE_TIMEOUT);
        } else {
            self.finish_shutdown(now);
        }
    }

    /// Exits, after any configured delay. After a fatal error, Corosync is asked to shut down
    /// first. This is called once sbd has seen the shutdown or need not see it, and again when the
    /// delay has passed.
    fn finish_shutdown(&mut self, now: Now) {
        debug_assert_eq!(self.phase, Phase::Stopped);
        self.rt.disarm(Timer::SbdRelease);
        if self.shutdown.begin_delay(&mut self.rt, now) {
            return;
        }
        if self.shutdown.is_fatal() {
            self.rt.log(Level::Notice, "Shutting down and staying down after fatal error");
            self.enter(Phase::StoppingCorosync);
            self.corosync.request_shutdown();
            self.rt.arm(Timer::Exit, now, COROSYNC_EXIT_TIMEOUT);
        } else {
            self.shutdown.exit(&mut self.rt);
        }
    }
}

impl Core for Supervisor {
    type Input = Input<NoJob>;
    type Output = Output<NoJob>;

    fn handle(&mut self, now: Now, input: Self::Input) {
        let Some(input) = self.queries.handle_input(now, input) else { return };
        if self.phase == Phase::StoppingCorosync && self.corosync.is_disconnect(&input) {
            return self.shutdown.exit(&mut self.rt);
        }
        match self.corosync.handle_input(now, input) {
            Some(Input::Accepted { conn, service, peer }) => {
                self.server.accept(conn, &service, peer);
            }
            Some(Input::Connected { conn, peer }) => {
                if let Some(probe) = self.probes.on_connected(&mut self.rt, conn) {
                    self.on_probe_result(now, probe, &ProbeResult::Served(peer));
                }
            }
            Some(Input::Closed { conn, why }) => self.on_closed(now, conn, why),
            Some(Input::Frame { conn, frame }) => self.on_client_frame(now, conn, &frame),
            Some(Input::Process(event)) => self.on_process_event(now, event),
            Some(Input::Stop) => {
                self.rt.log(Level::Notice, "Caught 'Terminated' signal");
                self.request_shutdown(now);
            }
            Some(Input::Reload) => self.rt.push(Output::ReopenLogs),
            _ => {}
        }
        self.drain_corosync(now);
    }

    fn handle_timeout(&mut self, now: Now) {
        if let Some(probe) = self.probes.pop_expired(&mut self.rt, now) {
            let result = ProbeResult::Failed(crate::probe::TIMED_OUT.into());
            self.on_probe_result(now, probe, &result);
        } else if let Some(timer) = self.rt.pop_due(now) {
            self.on_timer(now, timer);
        } else {
            self.corosync.handle_timeout(now);
            self.queries.handle_timeout(now);
        }
        self.drain_corosync(now);
    }

    fn poll_output(&mut self) -> Option<Self::Output> {
        self.rt.poll_output().or_else(|| self.queries.poll_output())
    }

    fn poll_timeout(&self) -> Option<Mono> {
        let deadlines = [
            self.rt.next_deadline(),
            self.probes.next_deadline(),
            self.corosync.poll_timeout(),
            self.queries.poll_timeout(),
        ];
        deadlines.into_iter().flatten().min()
    }
}

impl Daemon for Supervisor {
    type Jobs = NoJob;
}
