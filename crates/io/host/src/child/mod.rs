//! Child processes: agents and the commands of fence devices.
//!
//! A child gets what this process had before it made itself special (see
//! [`Baseline`]), normal scheduling, a process group of its own, exactly the environment that
//! was asked for, and three descriptors. One task watches it by its pidfd, so that
//! its group can be killed while the leader is still unreaped and its number
//! cannot have passed to a stranger. Starting happens on a thread: an exec on
//! storage that hangs must not stop the loop. A few are started at a time, in the
//! order asked: when a thousand monitors are due at once, those that wait cost next
//! to nothing, and those that run have the processors.

use std::collections::{BTreeMap, VecDeque};
use std::ffi::{OsStr, OsString};
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::ExitStatusExt;
use std::pin::pin;
use std::process::ExitStatus;
use std::sync::Arc;
use std::time::Duration;

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use sansio::edge::{Child, ChildEvent, Input, Said, Spawn};
use tokio::io::unix::AsyncFd;
use tokio::net::unix::pipe;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::launch::{self, Baseline, Image, Part, Process};
use crate::leftovers::{Book, Slot};
use crate::pipes::{Capture, feed};
use crate::secret::Masker;
use crate::starters::Starters;
use crate::sys;
use crate::variables::Variables;

/// How many resource limits Linux has.
const RLIMITS: u32 = 16;

impl Baseline {
    /// Takes the picture, to be kept for the process's life: children read it
    /// before they execute, where nothing may be allocated or freed.
    pub(crate) fn capture() -> io::Result<&'static Self> {
        let (policy, priority) = sys::scheduler()?;
        let limits = (0..RLIMITS).filter_map(|resource| {
            let (soft, hard) = sys::limit(resource).ok()?;
            Some((resource, soft, hard))
        });
        Ok(Box::leak(Box::new(Self {
            policy,
            priority,
            nice: sys::nice(),
            oom_score_adj: std::fs::read("/proc/self/oom_score_adj").unwrap_or(b"0\n".to_vec()),
            limits: limits.collect(),
            umask: sys::umask(),
        })))
    }

    /// The same with normal scheduling. The priority that an administrator gives to the cluster
    /// must not pass to agents and the services that they start, which could then starve it.
    fn for_agents(&self) -> &'static Self {
        Box::leak(Box::new(Self {
            policy: libc::SCHED_OTHER,
            priority: 0,
            nice: 0,
            ..self.clone()
        }))
    }
}

/// Bounds of all children of a daemon.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// How many may run at once; more wait until there is room.
    pub running: usize,
    /// How long a child that exceeded its time has between SIGTERM and SIGKILL.
    pub grace: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self { running: 1024, grace: Duration::from_secs(2) }
    }
}

/// The running children of the daemon.
pub(crate) struct Children<R> {
    running: BTreeMap<Child, Option<oneshot::Sender<()>>>,
    /// For the end of one that runs, in order; their time has not begun.
    waiting: VecDeque<Spawn>,
    inbox: mpsc::UnboundedSender<Input<R>>,
    limits: Limits,
    /// Those that run wait for their turn to start here.
    starts: mpsc::UnboundedSender<Start>,
    /// How many there were at once since memory was last given back.
    most: usize,
}

/// A child that is to be started.
struct Start {
    /// Without its environment.
    spawn: Spawn,
    env: Variables,
    /// It is not wanted any more.
    killed: oneshot::Receiver<()>,
}

/// Starts at a time: each takes a thread, and more than there are processors gain nothing.
const STARTS: usize = 8;
/// How long a start keeps others waiting: it may hang on its storage.
const TURN: Duration = Duration::from_millis(100);
/// So many children at once leave memory behind that is worth giving back.
const CROWD: usize = 64;

impl<R: Send + 'static> Children<R> {
    pub(crate) fn new(
        inbox: mpsc::UnboundedSender<Input<R>>,
        baseline: &'static Baseline,
        limits: Limits,
        book: Option<&'static Book>,
    ) -> Self {
        let (starts, asked) = mpsc::unbounded_channel();
        let baseline = baseline.for_agents();
        let ground = Ground { baseline, book, starters: Starters::default(), grace: limits.grace };
        tokio::spawn(start_in_turn(asked, ground, inbox.clone()));
        Self { running: BTreeMap::new(), waiting: VecDeque::new(), inbox, limits, starts, most: 0 }
    }

    /// Starts a child, now or when there is room; exactly one event about it will
    /// arrive in the inbox.
    pub(crate) fn spawn(&mut self, spawn: Spawn) {
        let child = spawn.child;
        let refused = if self.running.contains_key(&child) {
            tracing::error!(
                "Not starting child {}: a child with this ID is already running",
                child.0
            );
            Some(libc::EEXIST)
        } else if !spawn.program.starts_with('/') {
            Some(libc::EINVAL)
        } else {
            None
        };
        if let Some(errno) = refused {
            return self.tell(child, ChildEvent::SpawnFailed { errno, found: true });
        }
        if self.has_room() {
            self.begin(spawn);
        } else {
            self.waiting.push_back(spawn);
        }
    }

    fn has_room(&self) -> bool {
        self.running.len() < self.limits.running
    }

    fn tell(&self, child: Child, event: ChildEvent) {
        let _ = self.inbox.send(Input::Child { child, event });
    }

    fn begin(&mut self, mut spawn: Spawn) {
        let (kill, killed) = oneshot::channel();
        self.running.insert(spawn.child, Some(kill));
        self.most = self.most.max(self.running.len());
        let env = Variables::pack(&std::mem::take(&mut spawn.env));
        // It is received as long as the loop runs.
        let _ = self.starts.send(Start { spawn, env, killed });
    }

    /// Kills a child with its group; no effect when it has ended.
    pub(crate) fn kill(&mut self, child: Child) {
        if let Some(kill) = self.running.get_mut(&child).and_then(Option::take) {
            let _ = kill.send(());
        } else if let Some(at) = self.waiting.iter().position(|spawn| spawn.child == child) {
            self.waiting.remove(at);
            let (signal, said) = (libc::SIGKILL, Said::default());
            self.tell(child, ChildEvent::Signalled { signal, said });
        }
    }

    /// The event of `child` has been taken from the inbox.
    pub(crate) fn forget(&mut self, child: Child) {
        self.running.remove(&child);
        if self.has_room()
            && let Some(next) = self.waiting.pop_front()
        {
            self.begin(next);
        }
        if self.running.is_empty() && std::mem::take(&mut self.most) >= CROWD {
            sys::give_memory_back();
        }
    }
}

/// What children come from.
#[derive(Clone)]
struct Ground {
    baseline: &'static Baseline,
    /// Where those stand that the next life must know of.
    book: Option<&'static Book>,
    starters: Starters,
    grace: Duration,
}

/// Starts children as they are asked for, and has each watched.
async fn start_in_turn<R: Send + 'static>(
    mut asked: mpsc::UnboundedReceiver<Start>,
    ground: Ground,
    inbox: mpsc::UnboundedSender<Input<R>>,
) {
    let turns = Arc::new(Semaphore::new(STARTS));
    while let Some(start) = asked.recv().await {
        let Ok(turn) = turns.clone().acquire_owned().await else { return };
        let (ground, inbox) = (ground.clone(), inbox.clone());
        tokio::spawn(async move {
            let child = start.spawn.child;
            let event = supervise(start, ground, turn).await;
            let _ = inbox.send(Input::Child { child, event });
        });
    }
}

/// So long that it is never; the clock cannot name all of `u64::MAX` ms.
const FOR_EVER: Duration = Duration::from_secs(30 * 365 * 86_400);

/// Follows one child from its start to its end.
async fn supervise(wanted: Start, ground: Ground, turn: OwnedSemaphorePermit) -> ChildEvent {
    let Start { spawn, env, mut killed } = wanted;
    if killed.try_recv().is_ok() {
        return ChildEvent::Signalled { signal: libc::SIGKILL, said: Said::default() };
    }
    let grace = ground.grace;
    let mut left = Duration::from_millis(spawn.timeout_ms).min(FOR_EVER);
    let (stdin, manner) = (spawn.stdin.clone(), Manner::of(&spawn, grace));
    let mut starting = match start(spawn, env, ground) {
        Ok(starting) => starting,
        Err(error) => return spawn_failed(&error, &manner.program),
    };
    let started = tokio::select! {
        started = &mut starting => started.unwrap_or_else(|_| Err(Refused::System(Errno::EIO.into()))),
        () = run_down(&mut left, turn) => {
            abandon(starting);
            return ChildEvent::TimedOut { said: Said::default() };
        }
        _ = &mut killed => match timeout(grace, &mut starting).await {
            // It may have run for a while already: what it said counts.
            Ok(started) => {
                let (kill, already) = oneshot::channel();
                killed = already;
                let _ = kill.send(());
                started.unwrap_or_else(|_| Err(Refused::System(Errno::EIO.into())))
            }
            Err(_) => {
                abandon(starting);
                return ChildEvent::Signalled { signal: libc::SIGKILL, said: Said::default() };
            }
        },
    };
    let started = match started {
        Ok(started) => started,
        Err(Refused::NoSecret(why)) => return ChildEvent::NoSecret { why },
        Err(Refused::System(error)) => return spawn_failed(&error, &manner.program),
    };
    let program = manner.program.clone();
    match Running::new(started, stdin, manner) {
        Ok(running) => running.watch(Instant::now() + left, killed).await,
        Err(error) => spawn_failed(&error, &program),
    }
}

/// Uses up a child's time while its start hangs; after one turn others go before it.
///
/// Turns are counted, not the clock read: a process that stands still starts nothing,
/// and that is not the child's fault.
async fn run_down(left: &mut Duration, turn: OwnedSemaphorePermit) {
    let mut turn = Some(turn);
    while !left.is_zero() {
        sleep(TURN.min(*left)).await;
        *left = left.saturating_sub(TURN);
        drop(turn.take());
    }
}

fn spawn_failed(error: &io::Error, program: &str) -> ChildEvent {
    let found = std::fs::metadata(program).is_ok();
    ChildEvent::SpawnFailed { errno: error.raw_os_error().unwrap_or(libc::EINVAL), found }
}

/// A child that has been started, with its place in the book.
struct Started {
    process: Process,
    slot: Option<Slot>,
    /// Secrets that it reads behind its input.
    secrets: Vec<u8>,
    masker: Masker,
}

/// Why there is no child.
enum Refused {
    NoSecret(String),
    System(io::Error),
}

type Starting = oneshot::Receiver<Result<Started, Refused>>;

/// Starts and waits for exec on another thread.
fn start(spawn: Spawn, env: Variables, ground: Ground) -> io::Result<Starting> {
    let (sender, receiver) = oneshot::channel();
    let starters = ground.starters.clone();
    let forked = move || {
        if let Err(Ok(late)) = sender.send(fork(spawn, &env, &ground)) {
            // Nobody waits any more: the daemon ends.
            kill_and_reap(late);
        }
    };
    starters.perform(forked)?;
    Ok(receiver)
}

fn fork(spawn: Spawn, env: &Variables, ground: &Ground) -> Result<Started, Refused> {
    let mut env: BTreeMap<OsString, OsString> =
        env.pairs().map(|(name, value)| (name.into(), value.into())).collect();
    let (mut secrets, mut masker) = (Vec::new(), crate::secret::of_child(&env, &spawn.stdin));
    for secret in &spawn.care.secrets {
        let value = crate::secret::read(&secret.file).map_err(Refused::NoSecret)?;
        masker.add_value(&value);
        if spawn.care.secrets_in_input {
            secrets.extend([secret.variable.as_bytes(), b"=", &value, b"\n"].concat());
        } else {
            env.insert((&secret.variable).into(), OsStr::from_bytes(&value).into());
        }
    }
    let reads = !spawn.stdin.is_empty() || !secrets.is_empty();
    let image = Image { program: spawn.program, args: spawn.args, env, reads };
    let named = spawn.care.recorded_as.as_deref().zip(ground.book);
    let slot = named.and_then(|(name, book)| book.reserve(name));
    let part = Part { user: spawn.care.user, place: slot.as_ref().map(Slot::place) };
    let process = launch::launch(&image, ground.baseline, part).map_err(Refused::System)?;
    Ok(Started { process, slot, secrets, masker })
}

/// A child that is not there yet and already not wanted: it is killed when it comes.
fn abandon(starting: Starting) {
    tokio::spawn(async move {
        if let Ok(Ok(late)) = starting.await {
            kill_and_reap(late);
        }
    });
}

/// SIGKILL cannot be refused, so the wait is short; still it is not for the loop.
fn kill_and_reap(mut started: Started) {
    signal_group(started.process.id(), Signal::SIGKILL);
    let wait = move || {
        drop(started.process.wait());
        drop(started.slot.take());
    };
    let _ = std::thread::Builder::new().name("reap".into()).stack_size(64 << 10).spawn(wait);
}

fn signal_group(leader: u32, signal: Signal) {
    // ESRCH: the group is gone, which is what was wanted.
    let _ = i32::try_from(leader).map(|pid| killpg(Pid::from_raw(pid), signal));
}

/// How much of standard error is kept where it is for the log.
const STDERR_MAX: u32 = 4096;

/// How a child is watched.
struct Manner {
    program: String,
    grace: Duration,
    stdout_max: u32,
    stderr_max: u32,
    /// Its standard error goes to the log and not to the core.
    stderr_is_logged: bool,
    spares_group: bool,
}

impl Manner {
    fn of(spawn: &Spawn, grace: Duration) -> Self {
        let wanted = spawn.care.stderr_max;
        Self {
            program: spawn.program.clone(),
            grace,
            stdout_max: spawn.stdout_max,
            stderr_max: if wanted == 0 { STDERR_MAX } else { wanted },
            stderr_is_logged: wanted == 0,
            spares_group: spawn.care.spares_group,
        }
    }
}

/// A child that runs.
struct Running {
    process: Process,
    /// Held until the child has been reaped.
    slot: Option<Slot>,
    ended: AsyncFd<OwnedFd>,
    stdin: Option<(pipe::Sender, Vec<u8>)>,
    stdout: Capture,
    stderr: Capture,
    manner: Manner,
    masker: Masker,
}

/// How the end came about.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    InTime,
    Terminated,
    Killed { timed_out: bool },
}

impl Running {
    fn new(mut started: Started, stdin: Vec<u8>, manner: Manner) -> io::Result<Self> {
        match Self::open(&mut started.process, &manner) {
            Ok((ended, sender, stdout, stderr)) => {
                let Started { process, slot, secrets, masker } = started;
                let stdin = sender.map(|sender| (sender, [stdin, secrets].concat()));
                Ok(Self { process, slot, ended, stdin, stdout, stderr, manner, masker })
            }
            Err(error) => {
                kill_and_reap(started);
                Err(error)
            }
        }
    }

    fn open(
        process: &mut Process,
        manner: &Manner,
    ) -> io::Result<(AsyncFd<OwnedFd>, Option<pipe::Sender>, Capture, Capture)> {
        let ended = sys::watch(sys::pidfd_open(process.id())?)?;
        let stdin = process.stdin.take().map(pipe::Sender::from_owned_fd);
        let stdout = Capture::new(process.stdout.take(), manner.stdout_max)?;
        let stderr = Capture::new(process.stderr.take(), manner.stderr_max)?;
        Ok((ended, stdin.transpose()?, stdout, stderr))
    }

    async fn watch(
        mut self,
        mut deadline: Instant,
        mut killed: oneshot::Receiver<()>,
    ) -> ChildEvent {
        let mut phase = Phase::InTime;
        let mut kill_wanted = true;
        let mut feed = pin!(feed(self.stdin.take()));
        let mut fed = false;
        loop {
            tokio::select! {
                ready = self.ended.readable() => {
                    drop(ready);
                    break;
                }
                () = self.stdout.pump() => {}
                () = self.stderr.pump() => {}
                () = &mut feed, if !fed => fed = true,
                asked = &mut killed, if kill_wanted => {
                    kill_wanted = false;
                    // An error means that the daemon forgot the child: let it run.
                    if asked.is_ok() {
                        self.signal(Signal::SIGKILL);
                        phase = Phase::Killed { timed_out: phase != Phase::InTime };
                    }
                }
                () = sleep_until(deadline), if !matches!(phase, Phase::Killed { .. }) => {
                    if self.has_ended() {
                        break;
                    }
                    phase = match phase {
                        Phase::InTime => {
                            self.signal(Signal::SIGTERM);
                            deadline = Instant::now() + self.manner.grace;
                            Phase::Terminated
                        }
                        Phase::Terminated | Phase::Killed { .. } => {
                            self.signal(Signal::SIGKILL);
                            Phase::Killed { timed_out: true }
                        }
                    };
                }
            }
        }
        self.finish(phase)
    }

    /// Where this process stood still, its time is over when it comes to look; the child's
    /// was not.
    fn has_ended(&self) -> bool {
        let mut ended = [PollFd::new(self.ended.as_fd(), PollFlags::POLLIN)];
        poll(&mut ended, PollTimeout::ZERO).is_ok_and(|ready| ready > 0)
    }

    fn signal(&self, signal: Signal) {
        let pid = self.process.id();
        if !self.manner.spares_group {
            return signal_group(pid, signal);
        }
        // The child is not reaped yet: its number is its own.
        let _ = i32::try_from(pid).map(|pid| nix::sys::signal::kill(Pid::from_raw(pid), signal));
    }

    /// The leader is a zombie: its group still bears its number.
    fn finish(mut self, phase: Phase) -> ChildEvent {
        if phase != Phase::InTime {
            self.signal(Signal::SIGKILL);
        }
        let status = self.process.wait();
        drop(self.slot.take());
        self.stdout.drain();
        self.stderr.drain();
        self.stderr.kept = self.masker.mask_known(&self.stderr.kept);
        // The output of a success may be metadata or a list of targets, which must stay whole.
        if !status.as_ref().is_ok_and(ExitStatus::success) {
            self.stdout.kept = self.masker.mask_known(&self.stdout.kept);
        }
        self.report_stderr();
        let (pid, stdout) = (self.process.id(), self.stdout.kept);
        let said = Said { pid, stdout, stderr: self.stderr.kept };
        match (phase, status) {
            (Phase::Terminated | Phase::Killed { timed_out: true }, _) => {
                ChildEvent::TimedOut { said }
            }
            (_, Ok(status)) => ended(status, said),
            (_, Err(error)) => {
                tracing::error!("Cannot get the exit status of {}: {error}", self.manner.program);
                let errno = error.raw_os_error().unwrap_or(libc::ECHILD);
                ChildEvent::SpawnFailed { errno, found: true }
            }
        }
    }

    fn report_stderr(&mut self) {
        if !self.manner.stderr_is_logged {
            return;
        }
        let kept = std::mem::take(&mut self.stderr.kept);
        let (text, program) = (String::from_utf8_lossy(&kept), &self.manner.program);
        for line in text.lines().filter(|line| !line.trim().is_empty()) {
            tracing::info!(target: "child", "{program}[{}] error output [ {line} ]", self.process.id());
        }
    }
}

fn ended(status: ExitStatus, said: Said) -> ChildEvent {
    match (status.code(), status.signal()) {
        (Some(code), _) => ChildEvent::Exited { code, said },
        (None, signal) => ChildEvent::Signalled { signal: signal.unwrap_or(libc::SIGKILL), said },
    }
}
