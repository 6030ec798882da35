//! The event loop, which feeds one core its inputs and deadlines and executes its outputs.
//!
//! Each *turn* takes a bounded batch of inputs from every source. Before each input, the loop reads
//! the clock and handles first the due deadlines, then a pause of the process (`Paused`), and then
//! the input. It drains the outputs after each of these steps.
//!
//! When no source has an input, the loop waits for one or for the next deadline. Its timer uses
//! `CLOCK_BOOTTIME`, which keeps counting while the machine is suspended. If the core has a pause
//! limit, the loop also wakes four times within that limit, so that it detects a pause as soon as
//! it ends and not at the next input.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use recorder::{Digest, Recorder};
use sansio::edge::{Conn, Daemon, Frame, Input, Output, Principal, ProcessEvent};
use sansio::{Job, Mono, Now};
use tokio::sync::mpsc;

use crate::child::Children;
use crate::clock::Clock;
use crate::config::{OnReload, ReadConfig, SetLogs};
use crate::files::Lanes;
use crate::framing::Framer;
use crate::ipc::{Ipc, IpcEvent};
use crate::jobs::Jobs;
use crate::journal;
use crate::log::{self, Logs};
use crate::machine::{self, WatchdogDevice};
use crate::net::Links;
use crate::notify::{Notifier, ServiceState};
use crate::observer::Observer;
use crate::persist::Persister;
use crate::process::Processes;
use crate::streams::{Streams, Target};
use crate::trim::HeapTrim;
use crate::units::{self, UnitHandler};
use crate::wakeups::{SignalRequest, Signals, Timer};

type Outcome<D> = <<D as Daemon>::Jobs as Job>::Outcome;

/// How many inputs a turn takes from each source.
const MAX_BATCH: usize = 64;

/// After this many busy turns in a row, the loop yields, so that the runtime can poll its
/// descriptors and run other tasks. Otherwise a source that always has input would prevent that.
const MAX_BUSY_TURNS: u32 = 4;

/// A core with everything that supplies its inputs and executes its outputs.
pub(crate) struct EventLoop<D: Daemon> {
    pub(crate) core: D,
    pub(crate) clock: Clock,
    pub(crate) sources: InputSources<Outcome<D>>,
    pub(crate) framer: Framer,
    pub(crate) units: Option<UnitHandler>,
    pub(crate) children: Children<Outcome<D>>,
    pub(crate) processes: Processes<Outcome<D>>,
    /// See [`crate::Config::is_supervisor`].
    pub(crate) is_supervisor: bool,
    pub(crate) report_client_names: bool,
    pub(crate) jobs: Jobs<D::Jobs>,
    pub(crate) persister: Persister,
    pub(crate) files: Lanes<Outcome<D>>,
    pub(crate) recorder: Option<Recorder>,
    pub(crate) observer: Option<Observer>,
    pub(crate) notifier: Notifier,
    pub(crate) logs: Logs,
    pub(crate) on_reload: Option<OnReload>,
    pub(crate) read_config: Option<ReadConfig>,
    pub(crate) set_logs: Option<SetLogs>,
    /// The users and groups that `Output::Allow` has admitted.
    pub(crate) allowed: qb_ipc::UidGidTable,
    /// Set by `Output::Ready`. Services that wait for it refuse clients until then.
    pub(crate) is_ready: Arc<AtomicBool>,
    pub(crate) inbox: mpsc::UnboundedSender<Input<Outcome<D>>>,
    pub(crate) watchdog: WatchdogDevice,
    pub(crate) state: LoopState,
}

#[derive(Default)]
pub(crate) struct LoopState {
    /// When the loop last read the clock. A long gap since then means that the process was paused.
    last_active: Option<Mono>,
    /// Whether a stop signal has been received.
    stopping: bool,
    exit: Option<u8>,
    trim: HeapTrim,
}

pub(crate) struct InputSources<R> {
    pub(crate) timer: Timer,
    pub(crate) links: Links,
    pub(crate) ipc: Ipc,
    pub(crate) streams: Streams<R>,
    pub(crate) signals: Signals,
    /// The results of children, file operations, jobs and other background work.
    pub(crate) inbox: mpsc::UnboundedReceiver<Input<R>>,
    /// An input that was taken from the inbox while waiting, and has not been handled yet.
    pub(crate) held: Option<Input<R>>,
}

impl<D: Daemon> EventLoop<D> {
    /// Runs until the core exits, or until a second stop signal forces an exit. Returns the exit
    /// status.
    pub(crate) async fn run(mut self, started_at: Now, on_exit: impl FnOnce(&D)) -> u8 {
        if let Some(recorder) = &mut self.recorder {
            recorder.process_start(started_at, &self.core);
        }
        if self.core.pause_limit().is_some() {
            self.clock.check_zone_rarely();
        }
        self.drain(started_at);
        let mut busy_turns = 0_u32;
        while self.state.exit.is_none() {
            busy_turns = if self.turn() { busy_turns + 1 } else { 0 };
            self.wake_writers();
            if self.state.exit.is_some() {
                break;
            }
            if busy_turns >= MAX_BUSY_TURNS {
                busy_turns = 0;
                tokio::task::yield_now().await;
            }
            self.wait().await;
        }
        on_exit(&self.core);
        self.shut_down().await
    }

    /// Wakes the writer threads once for everything that this turn has queued. Until the next turn,
    /// log lines from other tasks wake their sinks at once.
    fn wake_writers(&mut self) {
        log::defer_wakeups(false);
        if let Some(recorder) = &mut self.recorder {
            recorder.wake();
        }
        if let Some(observer) = &self.observer {
            observer.wake();
        }
        self.logs.wake();
    }

    /// Handles one batch from each source, and returns whether there was any input.
    ///
    /// IPC clients come before the network, so that their messages can go out with a token that has
    /// already arrived.
    fn turn(&mut self) -> bool {
        log::defer_wakeups(true);
        let now = self.catch_up();
        self.sources.links.flush();
        self.sources.links.release_memory_if_quiet(now.mono);
        self.state.trim.run_if_due(now.mono);
        let mut busy = self.take_signals();
        for _ in 0..MAX_BATCH {
            let Some(event) = self.sources.ipc.take() else { break };
            busy = true;
            let Some(event) = self.framer.receive(&mut self.sources.ipc, event) else {
                continue;
            };
            let name = if self.report_client_names { client_name(&event) } else { None };
            self.feed(ipc_input(event));
            if let Some(name) = name {
                self.feed(name);
            }
        }
        for _ in 0..MAX_BATCH {
            let Some(input) = self.sources.streams.take() else { break };
            busy = true;
            self.feed(input);
        }
        for to in self.sources.links.refusals() {
            busy = true;
            self.feed(Input::PortUnreachable(to));
        }
        for datagram in self.sources.links.receive() {
            busy = true;
            let crate::net::Datagram { link, from, bytes } = datagram;
            self.feed(Input::Datagram { link, from, bytes });
        }
        if let Some(counters) = self.sources.links.protection.changed_counters(crate::clock::mono())
        {
            self.feed(Input::Counters(counters));
        }
        for _ in 0..MAX_BATCH {
            let Some(input) = self.sources.take_from_inbox() else { break };
            busy = true;
            self.feed_from_inbox(input);
        }
        self.sources.ipc.notify_clients();
        busy
    }

    fn take_signals(&mut self) -> bool {
        let mut busy = false;
        while let Some(request) = self.sources.signals.take() {
            busy = true;
            match request {
                SignalRequest::Reload => self.reload(),
                SignalRequest::DumpRecording => self.dump_recording(),
                SignalRequest::Quit if self.is_supervisor => {
                    self.feed(Input::Process(ProcessEvent::Panic));
                }
                SignalRequest::Stop if self.state.stopping && self.is_supervisor => {
                    tracing::info!("Shutdown is already in progress");
                }
                SignalRequest::Stop | SignalRequest::Quit if self.state.stopping => {
                    tracing::warn!("Received a second stop request: exiting immediately");
                    self.state.exit = Some(EXIT_SECOND_STOP);
                }
                SignalRequest::Stop | SignalRequest::Quit => {
                    self.state.stopping = true;
                    self.notifier.notify(ServiceState::Stopping);
                    self.feed(Input::Stop);
                }
            }
        }
        busy
    }

    fn reload(&mut self) {
        self.notifier.notify(ServiceState::Reloading);
        self.clock.reload();
        self.logs.reopen();
        if let Some(observer) = &self.observer {
            observer.reopen();
        }
        if let Some(reload) = self.on_reload.clone() {
            let logs = self.logs.clone();
            // The callback may read files, so it must not run on the loop.
            let _ = std::thread::Builder::new().name("reload".into()).spawn(move || reload(&logs));
        }
        self.feed(Input::Reload);
        self.notifier.notify(ServiceState::Ready);
    }

    fn feed_from_inbox(&mut self, input: Input<Outcome<D>>) {
        match &input {
            Input::Child { child, .. } => self.children.finished(*child),
            Input::JobDone { id, .. } | Input::JobFailed { id, .. } => self.jobs.finished(*id),
            _ => {}
        }
        self.feed(input);
    }

    /// Passes an input to the core, after any due deadlines and any pause.
    fn feed(&mut self, input: Input<Outcome<D>>) {
        let now = self.catch_up();
        self.handle(now, input);
    }

    /// Handles the due deadlines and then reports a pause, if there was one. Returns the current
    /// time.
    fn catch_up(&mut self) -> Now {
        let now = self.clock.now();
        let previous = self.state.last_active.replace(now.mono).unwrap_or(now.mono);
        let gap = now.mono.since(previous);
        self.run_due(now);
        if self.core.pause_limit().is_some_and(|limit| gap > limit) {
            let ms = u64::try_from(gap.as_millis()).unwrap_or(u64::MAX);
            tracing::warn!("This process was paused for {ms} ms");
            self.handle(now, Input::Paused { ms });
        }
        now
    }

    fn run_due(&mut self, now: Now) {
        while let Some(deadline) = self.core.poll_timeout().filter(|deadline| *deadline <= now.mono)
        {
            if self.state.exit.is_some() {
                return;
            }
            if let Some(recorder) = &mut self.recorder {
                recorder.deadline(now, &self.core, deadline);
            }
            self.core.handle_timeout(now);
            self.drain(now);
        }
    }

    fn handle(&mut self, now: Now, input: Input<Outcome<D>>) {
        if self.state.exit.is_some() {
            return;
        }
        if let Some(recorder) = &mut self.recorder {
            recorder.input(now, &self.core, &input);
        }
        if let Input::Frame { frame, .. } = &input {
            self.state.trim.count(now.mono, frame.body.len());
        }
        self.core.handle(now, input);
        self.drain(now);
    }

    fn drain(&mut self, now: Now) {
        let mut digest = Digest::default();
        while let Some(output) = self.core.poll_output() {
            if self.recorder.is_some() {
                digest.add_from(&self.core, &output);
            }
            if !self.may_overtake_requests(&output) {
                self.sources.ipc.flush_requests();
            }
            self.execute(now, output);
        }
        self.sources.ipc.flush_requests();
        self.sources.links.flush();
        if let Some(recorder) = &mut self.recorder {
            recorder.outputs(now.mono, digest);
        }
    }

    /// [`Ipc::send`] keeps the order of its own frames.
    fn may_overtake_requests(&self, output: &Output<D::Jobs>) -> bool {
        match output {
            Output::Frame { conn, .. } => !self.sources.streams.owns(*conn),
            other => matches!(other, Output::Log { .. } | Output::Journal(_)),
        }
    }

    fn execute(&mut self, now: Now, output: Output<D::Jobs>) {
        match output {
            Output::Send { link, to, bytes } => self.sources.links.send(link, to, bytes),
            Output::Connect { conn, service } => {
                self.framer.connect(&mut self.sources.ipc, conn, service);
            }
            Output::Frame { conn, frame } => self.send(now, conn, frame),
            Output::FlowControl { conn, level } => self.sources.ipc.flow_control(conn, level),
            Output::Close { conn, why } => self.close(conn, &why),
            Output::Dial { conn, host, port, security, timeout } => {
                self.sources.streams.dial(
                    conn,
                    Target { host: Some(host), port, security },
                    timeout,
                );
            }
            Output::Listen { id, address, port, security } => {
                self.sources.streams.listen(id, Target { host: address, port, security });
            }
            Output::StopListening(id) => self.sources.streams.stop_listening(id),
            Output::Spawn(spawn) => self.children.spawn(spawn),
            Output::Kill(child) => self.children.kill(child),
            Output::Persist { id, name, bytes } => self.persister.replace(id, name, bytes),
            Output::Files { id, lane, steps } => self.files.submit(id, lane, steps),
            Output::Job { id, job } => self.jobs.start(id, job),
            Output::CancelJob(id) => self.jobs.cancel(id),
            Output::Allow { principal, allowed } => self.allow(principal, allowed),
            Output::ReadConfig => self.read_config(),
            Output::ReadLoad => {
                if let Some(machine) = machine::read_load() {
                    let _ = self.inbox.send(Input::LoadRead(machine));
                }
            }
            Output::Unit { id, call } => {
                units::start_call(self.units.as_ref(), id, call, self.inbox.clone());
            }
            Output::Process(command) => self.processes.apply(command),
            Output::Watchdog(command) => self.watchdog.apply(&command),
            Output::Reset(how) => {
                self.logs.flush(RESET_FLUSH_TIMEOUT);
                journal::flush(RESET_FLUSH_TIMEOUT);
                machine::reset(how);
            }
            Output::SyncDisks => {
                self.logs.flush(RESET_FLUSH_TIMEOUT);
                machine::sync_disks();
            }
            Output::CheckLinks => {
                if let Some((up, why)) = self.sources.links.check_network() {
                    let _ = self.inbox.send(Input::LinkState { up, why });
                }
            }
            Output::Network(command) => self.sources.links.apply(command),
            Output::ReopenLogs => self.logs.reopen(),
            Output::SetLogs(settings) => self.set_logs(&settings),
            Output::DumpRecording => self.dump_recording(),
            Output::Log { part, level, text } => log::emit(part, level, &text),
            Output::Journal(event) => journal::append(now.wall, &event),
            Output::Observe(event) => self.observe(now, event),
            Output::Ready => {
                tracing::info!("Ready");
                self.is_ready.store(true, Ordering::Relaxed);
                self.notifier.notify(ServiceState::Ready);
            }
            Output::Exit { code } => self.state.exit = self.state.exit.or(Some(code)),
        }
    }

    fn send(&mut self, now: Now, conn: Conn, frame: Frame) {
        self.state.trim.count(now.mono, frame.body.len());
        if self.sources.streams.owns(conn) {
            self.sources.streams.send(conn, frame);
        } else if let Some(reason) = self.framer.send(&mut self.sources.ipc, conn, frame) {
            let _ = self.inbox.send(Input::Closed { conn, why: reason });
        }
    }

    /// Closes a stream or an IPC connection. Each of the two ignores a connection that it does not
    /// own.
    fn close(&mut self, conn: Conn, reason: &str) {
        self.sources.streams.close(conn);
        self.framer.close(&mut self.sources.ipc, conn, reason);
    }

    /// Flushes the flight recording. The recorder writes continuously, so it only needs to be
    /// woken.
    fn dump_recording(&mut self) {
        match &mut self.recorder {
            Some(recorder) => recorder.wake(),
            None => {
                tracing::info!("No flight recording to flush: SYSTOLE_RECORDING is not set");
            }
        }
    }

    fn set_logs(&self, settings: &[u8]) {
        if let Some(set_logs) = &self.set_logs
            && let Err(reason) = set_logs(&self.logs, settings)
        {
            tracing::error!("Keeping the previous logging settings: {reason}");
        }
    }

    fn allow(&self, principal: Principal, allowed: bool) {
        match principal {
            Principal::User(uid) => self.allowed.set_uid(uid, allowed),
            Principal::Group(gid) => self.allowed.set_gid(gid, allowed),
        }
    }

    /// Reads the configuration on a thread, because files and name lookups may block.
    fn read_config(&self) {
        let (read, inbox, logs) = (self.read_config.clone(), self.inbox.clone(), self.logs.clone());
        let work = move || {
            let read = read.map_or_else(
                || Err("this daemon does not support reloading".to_string()),
                |read| read(&logs).map_err(|error| error.to_string()),
            );
            // This fails only while the daemon exits.
            let _ = inbox.send(Input::ConfigRead(read));
        };
        if let Err(error) = std::thread::Builder::new().name("config".into()).spawn(work) {
            let _ = self.inbox.send(Input::ConfigRead(Err(error.to_string())));
        }
    }

    fn observe(&mut self, now: Now, event: sansio::observe::Event) {
        tracing::trace!(target: "observe", "{event}");
        if let Some(observer) = &self.observer {
            observer.write(now, event);
        }
    }

    /// Waits for an input or a deadline.
    async fn wait(&mut self) {
        let deadline = self.core.poll_timeout();
        let pause_check = self.core.pause_limit().map(|limit| crate::clock::mono() + limit / 4);
        let clients = self.sources.ipc.next_poll_in().map(|time| crate::clock::mono() + time);
        let at = deadline
            .into_iter()
            .chain(pause_check)
            .chain(clients)
            .chain(self.state.trim.deadline())
            .min();
        self.sources.wait(at).await;
    }

    /// Sends and writes what is still queued, with a timeout for each step. A forced exit skips the
    /// connections and files.
    async fn shut_down(mut self) -> u8 {
        let code = self.state.exit.unwrap_or(0);
        self.notifier.notify(ServiceState::Stopping);
        self.jobs.cancel_all();
        let is_forced = code == EXIT_SECOND_STOP && self.state.stopping;
        if !is_forced {
            tokio::join!(
                self.sources.ipc.finish(EXIT_FLUSH_TIMEOUT),
                self.sources.streams.finish(EXIT_FLUSH_TIMEOUT)
            );
            self.persister.finish(EXIT_FILES_TIMEOUT);
            self.files.finish(EXIT_FILES_TIMEOUT);
        }
        if let Some(mut recorder) = self.recorder.take() {
            recorder.finish(&format!("exit {code}"), EXIT_FLUSH_TIMEOUT);
        }
        if let Some(observer) = self.observer.take() {
            observer.flush(EXIT_FLUSH_TIMEOUT);
        }
        tracing::info!("Exiting with status {code}");
        self.logs.flush(EXIT_FLUSH_TIMEOUT);
        code
    }
}

/// The `ClientName` input for a newly accepted client.
fn client_name<R>(event: &IpcEvent) -> Option<Input<R>> {
    let IpcEvent::Accepted { conn, peer, .. } = event else { return None };
    let name = std::fs::read(format!("/proc/{}/comm", peer.pid)).ok()?;
    let process = String::from_utf8_lossy(&name).trim_end().to_owned();
    Some(Input::ClientName { conn: *conn, process })
}

fn ipc_input<R>(event: IpcEvent) -> Input<R> {
    match event {
        IpcEvent::Accepted { conn, service, peer } => Input::Accepted { conn, service, peer },
        IpcEvent::Connected { conn, peer } => Input::Connected { conn, peer },
        IpcEvent::Frame { conn, frame } => Input::Frame { conn, frame },
        IpcEvent::Closed { conn, why } => Input::Closed { conn, why },
        IpcEvent::Blocked(conn) => Input::Blocked(conn),
        IpcEvent::Writable(conn) => Input::Writable(conn),
    }
}

/// 128 + SIGTERM, as a shell would report it.
const EXIT_SECOND_STOP: u8 = 143;
/// How long connections, the recorder and the logs may each take to flush at exit.
const EXIT_FLUSH_TIMEOUT: Duration = Duration::from_millis(500);
/// How long the log threads get to write the reason for a reset or a sync.
const RESET_FLUSH_TIMEOUT: Duration = Duration::from_millis(100);
/// How long pending file operations may take at exit.
const EXIT_FILES_TIMEOUT: Duration = Duration::from_secs(5);

impl<R> InputSources<R> {
    fn take_from_inbox(&mut self) -> Option<Input<R>> {
        self.held.take().or_else(|| self.inbox.try_recv().ok())
    }

    /// Waits until a source has an input or `until` is reached. After a wakeup, the sources are not
    /// polled again here, because the next turn does that.
    async fn wait(&mut self, until: Option<Mono>) {
        self.timer.set(until);
        let mut was_polled = false;
        std::future::poll_fn(|cx| {
            let woken = std::mem::replace(&mut was_polled, true);
            if woken || self.poll_ready(cx) { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> bool {
        if let Poll::Ready(input) = self.inbox.poll_recv(cx) {
            self.held = input;
            return true;
        }
        let ready = [
            self.timer.poll_expired(cx),
            self.links.poll_ready(cx),
            self.ipc.poll_ready(cx),
            self.streams.poll_ready(cx),
            self.signals.poll_ready(cx),
        ];
        ready.iter().any(Poll::is_ready)
    }
}
