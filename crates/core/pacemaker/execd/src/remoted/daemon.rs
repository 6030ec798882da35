//! The daemon's state, and the routing of inputs to its parts.

mod peers;
mod proxy;
mod sbd;
mod schemas;
mod shutdown;
#[cfg(test)]
mod tests;
mod watchdog;

use std::collections::BTreeMap;

use crate::Executor;
use pcmk_types::codes::ExitCode;
use sansio::edge::{Conn, Daemon, Frame, Input, Level, Output, ProcessEvent, Security};
use sansio::{Core, Inspect, Mono, NoJob, Now, Outbox, TimerId, TimerTable};

use crate::remoted::{Config, LISTENER, SBD_SERVICE};
use peers::Peer;
use proxy::Proxy;
use sbd::SbdLink;
use schemas::SchemaSync;
use watchdog::WatchdogCheck;

/// The bound of the outbox: the executor's worst case, and as much again for the proxy.
const OUTBOX: usize = 1 << 23;

sansio::timers! {
    enum Timer {
        ShutdownAck => "shutdown-ack",
        SchemaFetch => "schema-fetch",
        SbdRelease => "sbd-release",
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// The TCP port is not open yet.
    Starting,
    Serving,
    /// This controller has been asked to stop the node's resources.
    ShutdownRequested(Conn),
    /// This controller has agreed, and disconnects when the resources have stopped.
    ShutdownAcknowledged(Conn),
    /// The daemon waits until sbd has learned of the exit, and then until the executor has finished
    /// its last alerts.
    Exiting,
}

/// The executor of a remote node.
pub struct Remoted {
    executor: Executor,
    phase: Phase,
    port: u16,
    /// The output that opens the port. It is held back until the executor is ready, which is after
    /// it has read its claims.
    listen: Option<Output<NoJob>>,
    /// The authenticated TLS connections.
    peers: BTreeMap<Conn, Peer>,
    /// The peers that have registered as IPC providers, oldest first.
    controllers: Vec<Conn>,
    proxy: Proxy,
    schemas: SchemaSync,
    watchdog: WatchdogCheck,
    sbd: SbdLink,
    timers: TimerTable<Timer>,
    last_timer: Option<Timer>,
    out: Outbox<Output<NoJob>>,
}

impl Remoted {
    /// A daemon that has just started. It is ready once its port is open.
    pub fn new(now: Now, config: Config) -> Self {
        let Config { executor, address, port, newest_schema, sbd_configured_ms } = config;
        let search_path = format!("OCF resource agent search path is {}", executor.places.ocf_path);
        let mut remoted = Self {
            phase: Phase::Starting,
            port,
            listen: Some(Output::Listen { id: LISTENER, address, port, security: Security::Psk }),
            peers: BTreeMap::new(),
            controllers: Vec::new(),
            proxy: Proxy::new(&executor),
            schemas: SchemaSync::new(newest_schema),
            watchdog: WatchdogCheck::new(sbd_configured_ms),
            sbd: SbdLink::new(executor.seed),
            timers: TimerTable::new(),
            last_timer: None,
            out: Outbox::with_bound(OUTBOX),
            executor: Executor::new(now, executor),
        };
        remoted.log(Level::Notice, search_path);
        remoted.drain_executor();
        remoted
    }

    pub(crate) fn executor(&self) -> &Executor {
        &self.executor
    }

    fn log(&mut self, level: Level, text: String) {
        self.out.push(Output::Log { part: "remoted", level, text });
    }

    fn on_listening(&mut self) {
        if self.phase != Phase::Starting {
            return;
        }
        self.phase = Phase::Serving;
        self.out.push(Output::Ready);
        let text = "Pacemaker remote executor successfully started and accepting connections";
        self.log(Level::Notice, format!("{text} on port {}", self.port));
    }

    fn listen_failed(&mut self, reason: &str) {
        let text = format!(
            "Shutting down and staying down: cannot listen on port {}: {reason}; check \
             PCMK_remote_address and PCMK_remote_port",
            self.port
        );
        self.log(Level::Error, text);
        self.out.push(Output::Exit { code: ExitCode::FATAL.status() });
    }

    /// Gives the executor an input and passes its outputs on.
    fn delegate(&mut self, now: Now, input: Input<NoJob>) {
        self.executor.handle(now, input);
        self.drain_executor();
    }

    fn drain_executor(&mut self) {
        self.drain_executor_except(|_| false);
    }

    /// Passes the executor's outputs on, except for the frames to peers that `is_withheld` selects.
    fn drain_executor_except(&mut self, is_withheld: impl Fn(&Frame) -> bool) {
        while let Some(output) = self.executor.poll_output() {
            match output {
                Output::Frame { conn, frame } if self.peers.contains_key(&conn) => {
                    if !is_withheld(&frame) {
                        self.send_executor_message(conn, &frame);
                    }
                }
                // The executor is ready, but this daemon is not until its port is open.
                Output::Ready => self.listen.take().into_iter().for_each(|it| self.out.push(it)),
                Output::Log { level: Level::Notice, .. } if self.phase == Phase::Starting => {}
                Output::Exit { code } => self.on_executor_exit(code),
                other => self.out.push(other),
            }
        }
    }
}

impl Core for Remoted {
    type Input = Input<NoJob>;
    type Output = Output<NoJob>;

    fn handle(&mut self, now: Now, input: Self::Input) {
        match input {
            Input::Listening(_) => self.on_listening(),
            Input::ListenFailed { why, .. } => self.listen_failed(&why),
            Input::Incoming { conn, address, .. } => self.peer_connected(now, conn, address),
            Input::Accepted { conn, service, peer } if service == SBD_SERVICE => {
                self.sbd.accept(conn, peer, !self.controllers.is_empty());
            }
            Input::Frame { conn, frame } if self.sbd.owns(conn) => {
                self.sbd_request(now, conn, &frame);
            }
            Input::Closed { conn, .. } if self.sbd.owns(conn) => self.sbd_closed(now, conn),
            Input::Accepted { conn, service, peer } if service != pcmk_proto::executor::SERVICE => {
                self.open_session(conn, &service, peer);
            }
            accepted @ Input::Accepted { .. } => {
                // A controller treats the notification of a new client as a takeover and
                // disconnects, so it is not notified of local clients.
                self.executor.handle(now, accepted);
                self.drain_executor_except(|_| true);
            }
            Input::Frame { conn, frame } if self.peers.contains_key(&conn) => {
                self.peer_message(now, conn, &frame);
            }
            Input::Frame { conn, frame } if self.proxy.owns(conn) => {
                self.relay_request(conn, &frame);
            }
            Input::Closed { conn, why } if self.peers.contains_key(&conn) => {
                self.peer_closed(now, conn, &why);
            }
            Input::Closed { conn, .. } if self.proxy.owns(conn) => self.end_session(conn),
            Input::Blocked(conn) => self.set_congested(conn, true),
            Input::Writable(conn) => self.set_congested(conn, false),
            Input::FilesDone { id, outcome } if !self.executor.owns_files(id) => {
                self.schema_files_done(id, outcome);
            }
            Input::ConfigRead(answer) => self.sbd_located(now, answer.ok().as_deref()),
            Input::Stop => self.stop(now),
            // This is SIGQUIT, the way to exit without waiting for the cluster.
            Input::Process(ProcessEvent::Panic) => self.exit(now),
            other => self.delegate(now, other),
        }
    }

    fn handle_timeout(&mut self, now: Now) {
        let Some(timer) = self.timers.pop_due(now.mono) else {
            self.executor.handle_timeout(now);
            return self.drain_executor();
        };
        self.last_timer = Some(timer);
        match timer {
            Timer::ShutdownAck => self.shutdown_unanswered(now),
            Timer::SbdRelease => self.delegate(now, Input::Stop),
            Timer::SchemaFetch => self.schema_fetch_failed("the cluster did not answer in time"),
        }
    }

    fn poll_output(&mut self) -> Option<Self::Output> {
        self.out.pop()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        self.timers.next().into_iter().chain(self.executor.poll_timeout()).min()
    }
}

impl Daemon for Remoted {
    type Jobs = NoJob;
}

impl Inspect for Remoted {
    fn states() -> &'static [&'static str] {
        &["starting", "unconnected", "connected", "shutdown-requested", "draining", "exiting"]
    }

    fn timers() -> Vec<&'static str> {
        Timer::ALL.iter().map(|timer| timer.name()).collect()
    }

    fn state(&self) -> &'static str {
        match self.phase {
            Phase::Starting => "starting",
            Phase::Serving if self.controllers.is_empty() => "unconnected",
            Phase::Serving => "connected",
            Phase::ShutdownRequested(_) => "shutdown-requested",
            Phase::ShutdownAcknowledged(_) => "draining",
            Phase::Exiting => "exiting",
        }
    }

    fn last_timer(&self) -> Option<&'static str> {
        self.last_timer.map(Timer::name)
    }
}
