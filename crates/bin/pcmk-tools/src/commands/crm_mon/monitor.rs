//! A cluster that is followed: shown anew when something changes, for as long as
//! somebody looks.

use std::os::fd::{AsFd, BorrowedFd};
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{SigSet, Signal};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use pcmk_proto::cib::DIFF_NOTIFY;
use pcmk_proto::fencer::{NOTIFY_FENCE, NOTIFY_HISTORY};
use pcmk_types::codes::ExitCode;

use super::external_agent::Agent;
use super::console::{Asked, Console};
use super::connection::{Cluster, Unreachable};
use super::options::{Format, Settings};
use super::{Screen, daemonize};

/// After a change the cluster is shown within this time, so that a burst is one change.
const SETTLE: Duration = Duration::from_secs(2);
/// So many changes are shown at once whatever the time.
const MANY: u32 = 10;

/// Follows the cluster until somebody ends it.
pub(super) fn follow(settings: &mut Settings, screen: &mut Screen, called: &str) -> ExitCode {
    if let Some(code) = daemonize::settle(settings, called) {
        return code;
    }
    let signals = match signals() {
        Ok(signals) => signals,
        Err(why) => {
            let why = format!("crm_mon: cannot set up signal handling: {why}");
            return screen.fail(ExitCode::OSERR, &[why]);
        }
    };
    let console = (settings.format == Format::Console).then(|| Console::open(settings));
    let console = match console.transpose() {
        Ok(console) => console,
        Err(why) => return screen.fail(ExitCode::ERROR, &[why]),
    };
    let mut follower =
        Follower { agent: Agent::new(settings), settings, screen, console, signals, ended: None };
    follower.run()
}

fn signals() -> nix::Result<SignalFd> {
    let mut wanted = SigSet::empty();
    for signal in [
        Signal::SIGINT,
        Signal::SIGTERM,
        Signal::SIGHUP,
        Signal::SIGTSTP,
        Signal::SIGWINCH,
        Signal::SIGCHLD,
    ] {
        wanted.add(signal);
    }
    wanted.thread_block()?;
    SignalFd::with_flags(&wanted, SfdFlags::SFD_CLOEXEC | SfdFlags::SFD_NONBLOCK)
}

/// What happened while it was waited.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Happened {
    signal: bool,
    key: bool,
    cib: bool,
    fencer: bool,
}

struct Follower<'a> {
    settings: &'a mut Settings,
    screen: &'a mut Screen,
    console: Option<Console>,
    agent: Option<Agent>,
    signals: SignalFd,
    /// It is to end, with this status.
    ended: Option<ExitCode>,
}

impl Follower<'_> {
    fn run(&mut self) -> ExitCode {
        let mut why = "Waiting for initial connection";
        loop {
            match Cluster::connect(self.settings) {
                Ok(mut cluster) => {
                    if self.subscribe(&mut cluster) {
                        self.watch(&mut cluster);
                    }
                    if self.ended.is_none() {
                        self.tell("Not connected to CIB: Connection to the cluster lost");
                    }
                    why = "Latest connection attempt failed";
                }
                Err(Unreachable::Remote(failure)) if failure.is_temporary() => {
                    self.tell(&format!("Not connected to CIB: {why} ({failure})"));
                    why = "Latest connection attempt failed";
                }
                Err(broken @ (Unreachable::Broken(_) | Unreachable::Remote(_))) => {
                    self.console = None;
                    let (code, why) = broken.told();
                    return self.screen.fail(code, &[why]);
                }
                Err(Unreachable::Down(_, launcher)) => {
                    let state = launcher.map(|state| format!(" ({})", state.sentence()));
                    let state = state.unwrap_or_default();
                    self.tell(&format!("Not connected to CIB: {why}{state}"));
                    why = "Latest connection attempt failed";
                }
            }
            let again = Duration::from_millis(u64::from(self.settings.interval_ms.max(100)));
            let end = Instant::now() + again;
            while self.ended.is_none() && Instant::now() < end {
                let happened = self.wait(None, end.saturating_duration_since(Instant::now()));
                self.answer(happened);
            }
            if let Some(code) = self.ended {
                return code;
            }
        }
    }

    /// Says something where the cluster would be shown.
    fn tell(&mut self, text: &str) {
        match &mut self.console {
            Some(console) => console.show(format!("{text}\n")),
            None => self.screen.disconnected(text),
        }
    }

    fn subscribe(&self, cluster: &mut Cluster) -> bool {
        self.follow_fencer(cluster);
        cluster.cib.notify(DIFF_NOTIFY, true).is_ok()
    }

    fn follow_fencer(&self, cluster: &mut Cluster) {
        if let Some(fencer) = &mut cluster.fencer {
            let what = match self.settings.watches_fencing {
                true => NOTIFY_FENCE,
                false => NOTIFY_HISTORY,
            };
            // Without notifications the history is as old as the last change of the CIB.
            let _ = fencer.follow(what);
        }
    }

    /// Shows the cluster whenever it has changed, until the connection ends.
    fn watch(&mut self, cluster: &mut Cluster) {
        let interval = Duration::from_millis(u64::from(self.settings.interval_ms));
        let (mut shown, mut changes) = (None::<Instant>, 0);
        let mut due = Some(Instant::now());
        while self.ended.is_none() {
            if due.is_some_and(|due| due <= Instant::now()) {
                if !self.show(cluster) {
                    return;
                }
                (shown, changes, due) = (Some(Instant::now()), 0, None);
            }
            let wait = due.map_or(Duration::from_secs(3600), |due| {
                due.saturating_duration_since(Instant::now())
            });
            let happened = self.wait(Some(&*cluster), wait);
            if self.answer(happened) {
                due = Some(Instant::now());
            }
            let before = changes;
            if happened.cib && !self.changes(cluster, &mut changes) {
                return;
            }
            if happened.fencer && !self.fencings(cluster, &mut changes) {
                cluster.fencer = None;
            }
            if changes > before {
                let is_long_ago = shown.is_none_or(|shown| shown.elapsed() > interval);
                let now = is_long_ago || changes >= MANY;
                let soon = Instant::now() + if now { Duration::ZERO } else { SETTLE };
                due = Some(due.map_or(soon, |due| due.min(soon)));
            }
        }
    }

    /// Takes the CIB's notifications that are there; whether the connection lives.
    fn changes(&mut self, cluster: &mut Cluster, count: &mut u32) -> bool {
        loop {
            match cluster.cib.notification(Duration::ZERO) {
                Ok(news) => {
                    *count += 1;
                    if let Some(agent) = &mut self.agent {
                        agent.changed(&news);
                    }
                }
                Err(pcmk_client::cib::Error::TimedOut) => return true,
                Err(_) => return false,
            }
        }
    }

    fn fencings(&mut self, cluster: &mut Cluster, count: &mut u32) -> bool {
        let Some(fencer) = &mut cluster.fencer else { return true };
        match fencer.event() {
            Ok(event) => {
                *count += 1;
                let agent = self.agent.as_mut().filter(|_| self.settings.watches_fencing);
                if let Some(agent) = agent {
                    agent.fenced(&event);
                }
                true
            }
            Err(code) => code.0 == Errno::EAGAIN as i32,
        }
    }

    /// Shows the cluster; whether it could be asked.
    fn show(&mut self, cluster: &mut Cluster) -> bool {
        cluster.ask_launcher();
        if cluster.ask_fencer(self.settings) {
            self.follow_fencer(cluster);
        }
        let Ok(seen) = cluster.look() else { return false };
        match &mut self.console {
            None => {
                if self.settings.format != Format::None {
                    self.screen.show(self.settings, seen);
                }
            }
            Some(console) => console.show(self.screen.text(self.settings, seen)),
        }
        true
    }

    /// Waits for something to happen, at most so long.
    fn wait(&mut self, cluster: Option<&Cluster>, most: Duration) -> Happened {
        let stdin = std::io::stdin();
        let input = |fd| PollFd::new(fd, PollFlags::POLLIN);
        let cib = cluster.map(|cluster| cluster.cib.fd());
        let fencer = cluster.and_then(|cluster| Some(cluster.fencer.as_ref()?.fd()));
        let keys: Option<BorrowedFd<'_>> =
            self.console.as_ref().filter(|console| console.has_keys()).map(|_| stdin.as_fd());
        let sources = [Some(self.signals.as_fd()), keys, cib, fencer];
        let mut fds: Vec<PollFd<'_>> = sources.iter().flatten().copied().map(input).collect();
        let most = PollTimeout::try_from(most).unwrap_or(PollTimeout::MAX);
        if poll(&mut fds, most).is_err() {
            return Happened::default();
        }
        let mut ready = fds.iter().map(|fd| fd.any().unwrap_or(false));
        let mut next =
            |source: &Option<BorrowedFd<'_>>| source.is_some() && ready.next().unwrap_or(false);
        let [signal, key, cib, fencer] = [0, 1, 2, 3].map(|at| next(&sources[at]));
        Happened { signal, key, cib, fencer }
    }

    /// Answers signals and keys; whether the cluster is to be shown anew.
    fn answer(&mut self, happened: Happened) -> bool {
        if happened.signal {
            while let Ok(Some(signal)) = self.signals.read_signal() {
                let number = i32::try_from(signal.ssi_signo).unwrap_or(0);
                match Signal::try_from(number) {
                    Ok(Signal::SIGWINCH) => self.console.iter_mut().for_each(Console::draw),
                    Ok(Signal::SIGCHLD) => self.agent.iter_mut().for_each(Agent::reap),
                    Ok(Signal::SIGTSTP) => match &mut self.console {
                        Some(console) => console.pause(),
                        None => drop(nix::sys::signal::raise(Signal::SIGSTOP)),
                    },
                    _ => self.ended = Some(ExitCode::OK),
                }
            }
        }
        let Some(console) = self.console.as_mut().filter(|_| happened.key) else { return false };
        match console.keys(self.settings) {
            Asked::Refresh => return true,
            Asked::Scroll => console.draw(),
            Asked::Quit => self.ended = Some(ExitCode::OK),
            Asked::Gone => self.ended = Some(ExitCode::IOERR),
        }
        false
    }
}
