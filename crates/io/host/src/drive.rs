//! The loop: one core, its inputs, its deadlines.
//!
//! A turn reads the clock, handles what is due, takes a bounded batch from every
//! source and feeds it one input at a time. Before each input the clock is read
//! again: a deadline that has passed comes first, then a gap of the loop
//! (`Paused`), then the input; outputs are drained after each of them. When no
//! source had anything, the loop waits for one, or for the next deadline, by a
//! timer on CLOCK_BOOTTIME, which also counts the time in which the machine
//! slept. A core that states a pause limit is looked after four times in it,
//! so that a gap is seen when it happens and not at the next input.

use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use sansio::edge::{Conn, Daemon, Frame, Input, Output, ProcessEvent, Who};
use sansio::{Job, Mono, Now};
use tokio::sync::mpsc;

use crate::child::Children;
use crate::clock::Clock;
use crate::files::Lanes;
use crate::framing::Framer;
use crate::ipc::{Happened, Ipc};
use crate::jobs::Jobs;
use crate::log::{self, Logs};
use crate::machine::{self, Dog};
use crate::net::Links;
use crate::notify::{Notifier, State};
use crate::observer::Observer;
use crate::persist::Persister;
use crate::process::Processes;
use crate::recorder::{Digest, Recorder};
use crate::streams::{Streams, Target};
use crate::trim::HeapTrim;
use crate::wakeups::{Asked, Signals, Timer};

type Outcome<D> = <<D as Daemon>::Jobs as Job>::Outcome;

/// Inputs that a turn takes from one source.
const BATCH: usize = 64;

/// Turns with something to do after which the runtime looks at descriptors and runs
/// its tasks: as long as a source has more, waiting for one ends before it does.
const BUSY_TURNS: u32 = 4;

/// A daemon in its process.
pub(crate) struct Drive<D: Daemon> {
    pub(crate) core: D,
    pub(crate) clock: Clock,
    pub(crate) sources: Sources<Outcome<D>>,
    pub(crate) framer: Framer,
    pub(crate) units: Option<crate::Units>,
    pub(crate) children: Children<Outcome<D>>,
    pub(crate) processes: Processes<Outcome<D>>,
    /// Others depend on this daemon's life.
    pub(crate) supervises: bool,
    /// The core wants to know its clients' programs.
    pub(crate) names_clients: bool,
    pub(crate) jobs: Jobs<D::Jobs>,
    pub(crate) persister: Persister,
    pub(crate) files: Lanes<Outcome<D>>,
    pub(crate) recorder: Option<Recorder>,
    pub(crate) observer: Option<Observer>,
    pub(crate) notifier: Notifier,
    pub(crate) logs: Logs,
    pub(crate) on_reload: Option<crate::OnReload>,
    pub(crate) read_config: Option<crate::ReadConfig>,
    pub(crate) set_logs: Option<crate::SetLogs>,
    /// Whom `Allow` has named.
    pub(crate) allowed: qb_ipc::UidGidTable,
    /// Lets clients of services in that wait for `Ready`.
    pub(crate) open_doors: Arc<AtomicBool>,
    pub(crate) inbox: mpsc::UnboundedSender<Input<Outcome<D>>>,
    pub(crate) dog: Dog,
    pub(crate) progress: Progress,
}

/// Where the loop stands.
#[derive(Default)]
pub(crate) struct Progress {
    /// When it last did anything.
    alive: Option<Mono>,
    /// Whether SIGTERM or SIGINT has come.
    stopping: bool,
    exit: Option<u8>,
    trim: HeapTrim,
}

/// Everything inputs come from.
pub(crate) struct Sources<R> {
    pub(crate) timer: Timer,
    pub(crate) links: Links,
    pub(crate) ipc: Ipc,
    pub(crate) streams: Streams<R>,
    pub(crate) signals: Signals,
    /// Answers of children, disk and jobs.
    pub(crate) inbox: mpsc::UnboundedReceiver<Input<R>>,
    /// Taken from the inbox while waiting, not fed yet.
    pub(crate) held: Option<Input<R>>,
}

impl<D: Daemon> Drive<D> {
    /// Runs until the core exits or is no longer let run.
    pub(crate) async fn run(mut self, made_at: Now) -> ExitCode {
        if let Some(recorder) = &mut self.recorder {
            recorder.process_start(made_at, &self.core);
        }
        if self.core.pause_limit().is_some() {
            self.clock.check_zone_rarely();
        }
        self.drain(made_at);
        let mut busy_turns = 0_u32;
        while self.progress.exit.is_none() {
            busy_turns = if self.turn() { busy_turns + 1 } else { 0 };
            self.wake_writers();
            if self.progress.exit.is_some() {
                break;
            }
            if busy_turns >= BUSY_TURNS {
                busy_turns = 0;
                tokio::task::yield_now().await;
            }
            self.wait().await;
        }
        self.end().await
    }

    /// Once for all that the turn had for them. Tasks beside the loop wake them themselves.
    fn wake_writers(&mut self) {
        log::wake_later(false);
        if let Some(recorder) = &mut self.recorder {
            recorder.wake();
        }
        if let Some(observer) = &self.observer {
            observer.wake();
        }
        self.logs.wake();
    }

    /// One batch from each source; whether there was anything. Clients come before
    /// the network: what they want sent goes with a token that is there already.
    fn turn(&mut self) -> bool {
        log::wake_later(true);
        let now = self.catch_up();
        self.sources.links.flush();
        self.sources.links.release_memory_if_quiet(now.mono);
        self.progress.trim.run_if_due(now.mono);
        let mut busy = self.take_signals();
        for _ in 0..BATCH {
            let Some(happened) = self.sources.ipc.take() else { break };
            busy = true;
            let Some(happened) = self.framer.receive(&mut self.sources.ipc, happened) else {
                continue;
            };
            let named = if self.names_clients { named(&happened) } else { None };
            self.feed(input(happened));
            if let Some(named) = named {
                self.feed(named);
            }
        }
        for _ in 0..BATCH {
            let Some(input) = self.sources.streams.take() else { break };
            busy = true;
            self.feed(input);
        }
        for to in self.sources.links.refusals() {
            busy = true;
            self.feed(Input::Refused(to));
        }
        for datagram in self.sources.links.receive() {
            busy = true;
            let crate::net::Datagram { link, from, bytes } = datagram;
            self.feed(Input::Datagram { link, from, bytes });
        }
        if let Some(counters) = self.sources.links.seam.news(crate::clock::mono()) {
            self.feed(Input::Counters(counters));
        }
        for _ in 0..BATCH {
            let Some(answer) = self.sources.answer() else { break };
            busy = true;
            self.feed_answer(answer);
        }
        self.sources.ipc.announce();
        busy
    }

    fn take_signals(&mut self) -> bool {
        let mut busy = false;
        while let Some(asked) = self.sources.signals.take() {
            busy = true;
            match asked {
                Asked::Reload => self.reload(),
                Asked::DumpRecording => self.dump_recording(),
                Asked::Quit if self.supervises => self.feed(Input::Process(ProcessEvent::Panic)),
                Asked::Stop if self.progress.stopping && self.supervises => {
                    tracing::info!("Shutdown is already in progress");
                }
                Asked::Stop | Asked::Quit if self.progress.stopping => {
                    tracing::warn!("Received a second stop request: exiting immediately");
                    self.progress.exit = Some(EXIT_SECOND_STOP);
                }
                Asked::Stop | Asked::Quit => {
                    self.progress.stopping = true;
                    self.notifier.tell(State::Stopping);
                    self.feed(Input::Stop);
                }
            }
        }
        busy
    }

    fn reload(&mut self) {
        self.notifier.tell(State::Reloading);
        self.clock.reload();
        self.logs.reopen();
        if let Some(observer) = &self.observer {
            observer.reopen();
        }
        if let Some(reload) = self.on_reload.clone() {
            let logs = self.logs.clone();
            // It may read files: not on the loop.
            let _ = std::thread::Builder::new().name("reload".into()).spawn(move || reload(&logs));
        }
        self.feed(Input::Reload);
        self.notifier.tell(State::Ready);
    }

    fn feed_answer(&mut self, answer: Input<Outcome<D>>) {
        match &answer {
            Input::Child { child, .. } => self.children.forget(*child),
            Input::JobDone { id, .. } | Input::JobFailed { id, .. } => self.jobs.finished(*id),
            _ => {}
        }
        self.feed(answer);
    }

    /// Hands an input to the core, after all that comes before it.
    fn feed(&mut self, input: Input<Outcome<D>>) {
        let now = self.catch_up();
        self.handle(now, input);
    }

    /// What is due, and then what was missed.
    fn catch_up(&mut self) -> Now {
        let now = self.clock.now();
        let alive = self.progress.alive.replace(now.mono).unwrap_or(now.mono);
        let gap = now.mono.since(alive);
        self.run_due(now);
        if self.core.pause_limit().is_some_and(|limit| gap > limit) {
            let ms = u64::try_from(gap.as_millis()).unwrap_or(u64::MAX);
            tracing::warn!("This process was paused for {ms} ms");
            self.handle(now, Input::Paused { ms });
        }
        now
    }

    fn run_due(&mut self, now: Now) {
        while let Some(due) = self.core.poll_timeout().filter(|due| *due <= now.mono) {
            if self.progress.exit.is_some() {
                return;
            }
            if let Some(recorder) = &mut self.recorder {
                recorder.deadline(now, &self.core, due);
            }
            self.core.handle_timeout(now);
            self.drain(now);
        }
    }

    fn handle(&mut self, now: Now, input: Input<Outcome<D>>) {
        if self.progress.exit.is_some() {
            return;
        }
        if let Some(recorder) = &mut self.recorder {
            recorder.input(now, &self.core, &input);
        }
        if let Input::Frame { frame, .. } = &input {
            self.progress.trim.count(now.mono, frame.body.len());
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
            self.perform(now, output);
        }
        self.sources.links.flush();
        if let Some(recorder) = &mut self.recorder {
            recorder.outputs(now.mono, digest);
        }
    }

    fn perform(&mut self, now: Now, output: Output<D::Jobs>) {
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
            Output::Files { id, lane, steps } => self.files.perform(id, lane, steps),
            Output::Job { id, job } => self.jobs.start(id, job),
            Output::CancelJob(id) => self.jobs.cancel(id),
            Output::Allow { who, allowed } => self.allow(who, allowed),
            Output::ReadConfig => self.read_config(),
            Output::ReadMachine => {
                if let Some(machine) = machine::read() {
                    let _ = self.inbox.send(Input::Machine(machine));
                }
            }
            Output::Unit { id, call } => {
                crate::units::ask(self.units.as_ref(), id, call, self.inbox.clone());
            }
            Output::Process(order) => self.processes.obey(order),
            Output::Watchdog(order) => self.dog.obey(&order),
            Output::Reset(how) => {
                self.logs.flush(LOGS_BEFORE_RESET);
                machine::reset(how);
            }
            Output::Flush => {
                self.logs.flush(LOGS_BEFORE_RESET);
                machine::flush();
            }
            Output::LookAtLinks => {
                if let Some((up, why)) = self.sources.links.look() {
                    let _ = self.inbox.send(Input::Links { up, why });
                }
            }
            Output::Network(order) => self.sources.links.obey(order),
            Output::ReopenLogs => self.logs.reopen(),
            Output::SetLogs(settings) => self.set_logs(&settings),
            Output::DumpRecording => self.dump_recording(),
            Output::Log { part, level, text } => log::say(part, level, &text),
            Output::Observe(event) => self.observe(now, event),
            Output::Ready => {
                tracing::info!("Ready");
                self.open_doors.store(true, Ordering::Relaxed);
                self.notifier.tell(State::Ready);
            }
            Output::Exit { code } => self.progress.exit = self.progress.exit.or(Some(code)),
        }
    }

    fn send(&mut self, now: Now, conn: Conn, frame: Frame) {
        self.progress.trim.count(now.mono, frame.body.len());
        if self.sources.streams.owns(conn) {
            self.sources.streams.send(conn, frame);
        } else if let Some(why) = self.framer.send(&mut self.sources.ipc, conn, frame) {
            let _ = self.inbox.send(Input::Closed { conn, why });
        }
    }

    /// Each kind of connection ignores the numbers of the other.
    fn close(&mut self, conn: Conn, why: &str) {
        self.sources.streams.close(conn);
        self.framer.close(&mut self.sources.ipc, conn, why);
    }

    /// The recorder writes all the time: what it holds is on its way to the disk.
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
            && let Err(why) = set_logs(&self.logs, settings)
        {
            tracing::error!("Keeping the previous logging settings: {why}");
        }
    }

    fn allow(&self, who: Who, allowed: bool) {
        match who {
            Who::User(uid) => self.allowed.set_uid(uid, allowed),
            Who::Group(gid) => self.allowed.set_gid(gid, allowed),
        }
    }

    /// On a thread: files and resolvers may hang.
    fn read_config(&self) {
        let (read, inbox, logs) = (self.read_config.clone(), self.inbox.clone(), self.logs.clone());
        let work = move || {
            let read = read.map_or_else(
                || Err("this daemon does not support reloading".into()),
                |read| read(&logs),
            );
            // Nobody listens any more when the daemon ends.
            let _ = inbox.send(Input::ConfigRead(read));
        };
        if let Err(error) = std::thread::Builder::new().name("config".into()).spawn(work) {
            let _ = self.inbox.send(Input::ConfigRead(Err(error.to_string())));
        }
    }

    fn observe(&mut self, now: Now, event: sansio::observe::Event) {
        tracing::trace!(target: "observe", "{event}");
        if let Some(observer) = &self.observer {
            observer.note(now, event);
        }
    }

    /// Waits for an input or a deadline.
    async fn wait(&mut self) {
        let deadline = self.core.poll_timeout();
        let look = self.core.pause_limit().map(|limit| crate::clock::mono() + limit / 4);
        let clients = self.sources.ipc.look_again_in().map(|time| crate::clock::mono() + time);
        let at = deadline
            .into_iter()
            .chain(look)
            .chain(clients)
            .chain(self.progress.trim.deadline())
            .min();
        self.sources.wait(at).await;
    }

    /// In good order, but without waiting for anybody for long.
    async fn end(mut self) -> ExitCode {
        let code = self.progress.exit.unwrap_or(0);
        self.notifier.tell(State::Stopping);
        self.jobs.cancel_all();
        let second = code == EXIT_SECOND_STOP && self.progress.stopping;
        if !second {
            tokio::join!(
                self.sources.ipc.finish(LAST_WORDS),
                self.sources.streams.finish(LAST_WORDS)
            );
            self.persister.finish(LAST_FILES);
            self.files.finish(LAST_FILES);
        }
        if let Some(mut recorder) = self.recorder.take() {
            recorder.finish(&format!("exit {code}"), LAST_WORDS);
        }
        if let Some(observer) = self.observer.take() {
            observer.flush(LAST_WORDS);
        }
        tracing::info!("Exiting with status {code}");
        self.logs.flush(LAST_WORDS);
        ExitCode::from(code)
    }
}

/// The program of a new client.
fn named<R>(happened: &Happened) -> Option<Input<R>> {
    let Happened::Accepted { conn, peer, .. } = happened else { return None };
    let name = std::fs::read(format!("/proc/{}/comm", peer.pid)).ok()?;
    let process = String::from_utf8_lossy(&name).trim_end().to_owned();
    Some(Input::Named { conn: *conn, process })
}

fn input<R>(happened: Happened) -> Input<R> {
    match happened {
        Happened::Accepted { conn, service, peer } => Input::Accepted { conn, service, peer },
        Happened::Connected { conn, peer } => Input::Connected { conn, peer },
        Happened::Frame { conn, frame } => Input::Frame { conn, frame },
        Happened::Closed { conn, why } => Input::Closed { conn, why },
        Happened::Blocked(conn) => Input::Blocked(conn),
        Happened::Writable(conn) => Input::Writable(conn),
    }
}

/// 128 and the number of SIGTERM, as a shell would report it.
const EXIT_SECOND_STOP: u8 = 143;
const LAST_WORDS: Duration = Duration::from_millis(500);
/// How long the log threads get to write the reason for a reset or a sync.
const LOGS_BEFORE_RESET: Duration = Duration::from_millis(100);
const LAST_FILES: Duration = Duration::from_secs(5);

impl<R> Sources<R> {
    fn answer(&mut self) -> Option<Input<R>> {
        self.held.take().or_else(|| self.inbox.try_recv().ok())
    }

    /// Until any has something, or the time has come. Who is woken does not ask them
    /// again: the next turn does.
    async fn wait(&mut self, until: Option<Mono>) {
        self.timer.set(until);
        let mut asked = false;
        std::future::poll_fn(|cx| {
            let woken = std::mem::replace(&mut asked, true);
            if woken || self.poll_ready(cx) { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> bool {
        if let Poll::Ready(answer) = self.inbox.poll_recv(cx) {
            self.held = answer;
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
