//! The event loop of the console, `--interval` and `--daemonize`. It updates the status when the
//! cluster changes, and reconnects when the connection is lost.

use std::os::fd::{AsFd, BorrowedFd};
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{SigSet, Signal};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use pcmk_proto::cib::DIFF_NOTIFY;
use pcmk_proto::fencer::{NOTIFY_FENCE, NOTIFY_HISTORY};
use pcmk_types::codes::ExitCode;

use super::args::Format;
use super::connection::Connection;
use super::console::{Console, KeyAction};
use super::daemonize;
use super::error::{ConnectError, StatusError};
use super::external_agent::ExternalAgent;
use super::printer::Printer;
use super::settings::Settings;

/// How long an update may be delayed, so that a burst of changes causes only one.
const UPDATE_DELAY: Duration = Duration::from_secs(2);
/// After this many changes, the status is updated without a delay.
const MAX_DELAYED_CHANGES: u32 = 10;

/// Monitors the cluster until a signal or the user ends the tool.
pub(super) fn run(settings: &mut Settings, printer: &Printer, argv0: &str) -> ExitCode {
    if let Some(code) = daemonize::detach(settings, argv0) {
        return code;
    }
    // The console is closed before an error is printed, so that the error stays on the screen.
    let result = Monitor::new(settings, printer).and_then(|mut monitor| monitor.run());
    result.unwrap_or_else(|error| printer.print_failure(&error))
}

/// Blocks the signals that the event loop handles, and returns a descriptor that receives them.
fn block_signals() -> nix::Result<SignalFd> {
    let mut mask = SigSet::empty();
    for signal in [
        Signal::SIGINT,
        Signal::SIGTERM,
        Signal::SIGHUP,
        Signal::SIGTSTP,
        Signal::SIGWINCH,
        Signal::SIGCHLD,
    ] {
        mask.add(signal);
    }
    mask.thread_block()?;
    SignalFd::with_flags(&mask, SfdFlags::SFD_CLOEXEC | SfdFlags::SFD_NONBLOCK)
}

/// The descriptors that are readable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Readiness {
    signal: bool,
    key: bool,
    cib: bool,
    fencer: bool,
}

struct Monitor<'a> {
    settings: &'a mut Settings,
    printer: &'a Printer,
    console: Option<Console>,
    agent: Option<ExternalAgent>,
    signals: SignalFd,
    /// The exit status, once the event loop has to end.
    exit_code: Option<ExitCode>,
}

impl<'a> Monitor<'a> {
    fn new(settings: &'a mut Settings, printer: &'a Printer) -> Result<Self, StatusError> {
        let signals = block_signals().map_err(StatusError::Signals)?;
        let console = (settings.format == Format::Console).then(|| Console::open(settings));
        let (console, agent) = (console.transpose()?, ExternalAgent::new(settings));
        Ok(Self { settings, printer, console, agent, signals, exit_code: None })
    }

    /// Connects and reconnects until the tool has to exit, or a retry cannot succeed.
    fn run(&mut self) -> Result<ExitCode, StatusError> {
        let mut reason = "Waiting for initial connection";
        loop {
            match Connection::open(self.settings) {
                Ok(mut connection) => {
                    if self.subscribe(&mut connection) {
                        self.watch(&mut connection);
                    }
                    if self.exit_code.is_none() {
                        self.show_disconnected(
                            "Not connected to CIB: Connection to the cluster lost",
                        );
                    }
                }
                Err(ConnectError::Remote(failure)) if failure.is_temporary() => {
                    self.show_disconnected(&format!("Not connected to CIB: {reason} ({failure})"));
                }
                Err(error @ ConnectError::Remote(_)) => return Err(error.into()),
                Err(ConnectError::Local { launcher, .. }) => {
                    let state = launcher.map(|state| format!(" ({})", state.description()));
                    let state = state.unwrap_or_default();
                    self.show_disconnected(&format!("Not connected to CIB: {reason}{state}"));
                }
            }
            reason = "Latest connection attempt failed";
            let retry_delay = Duration::from_millis(u64::from(self.settings.interval_ms.max(100)));
            let retry_at = Instant::now() + retry_delay;
            while self.exit_code.is_none() && Instant::now() < retry_at {
                let ready = self.wait(None, retry_at.saturating_duration_since(Instant::now()));
                self.handle_input(ready);
            }
            if let Some(code) = self.exit_code {
                return Ok(code);
            }
        }
    }

    /// Shows a message in place of the status.
    fn show_disconnected(&mut self, text: &str) {
        match &mut self.console {
            Some(console) => console.show(format!("{text}\n")),
            None => self.printer.print_disconnected(text),
        }
    }

    /// Subscribes to the daemons' notifications. Returns whether the CIB manager has accepted that.
    fn subscribe(&self, connection: &mut Connection) -> bool {
        self.subscribe_fencer(connection);
        connection.cib.set_subscription(DIFF_NOTIFY, true).is_ok()
    }

    fn subscribe_fencer(&self, connection: &mut Connection) {
        if let Some(fencer) = &mut connection.fencer {
            let topic = match self.settings.watch_fencing {
                true => NOTIFY_FENCE,
                false => NOTIFY_HISTORY,
            };
            // If this fails, the history is still updated with each change of the CIB.
            let _ = fencer.subscribe(topic);
        }
    }

    /// Updates the status after each change, until the connection is lost or the tool has to exit.
    fn watch(&mut self, connection: &mut Connection) {
        let interval = Duration::from_millis(u64::from(self.settings.interval_ms));
        let (mut last_update, mut changes) = (None::<Instant>, 0);
        let mut due = Some(Instant::now());
        while self.exit_code.is_none() {
            if due.is_some_and(|due| due <= Instant::now()) {
                if !self.update(connection) {
                    return;
                }
                (last_update, changes, due) = (Some(Instant::now()), 0, None);
            }
            let wait = due.map_or(Duration::from_secs(3600), |due| {
                due.saturating_duration_since(Instant::now())
            });
            let ready = self.wait(Some(&*connection), wait);
            if self.handle_input(ready) {
                due = Some(Instant::now());
            }
            let before = changes;
            if ready.cib && !self.read_cib_diffs(connection, &mut changes) {
                return;
            }
            if ready.fencer && !self.read_fencer_event(connection, &mut changes) {
                connection.fencer = None;
            }
            if changes > before {
                let is_stale =
                    last_update.is_none_or(|last_update| last_update.elapsed() > interval);
                let is_urgent = is_stale || changes >= MAX_DELAYED_CHANGES;
                let deadline =
                    Instant::now() + if is_urgent { Duration::ZERO } else { UPDATE_DELAY };
                due = Some(due.map_or(deadline, |due| due.min(deadline)));
            }
        }
    }

    /// Reads and counts the pending CIB notifications. Returns false if the connection is lost.
    fn read_cib_diffs(&mut self, connection: &mut Connection, count: &mut u32) -> bool {
        loop {
            match connection.cib.next_notification(Duration::ZERO) {
                Ok(notification) => {
                    *count += 1;
                    if let Some(agent) = &mut self.agent {
                        agent.on_cib_diff(&notification);
                    }
                }
                Err(pcmk_client::cib::Error::TimedOut) => return true,
                Err(_) => return false,
            }
        }
    }

    /// Reads and counts one notification of the fencer. Returns false if the connection is lost.
    fn read_fencer_event(&mut self, connection: &mut Connection, count: &mut u32) -> bool {
        let Some(fencer) = &mut connection.fencer else { return true };
        match fencer.event() {
            Ok(event) => {
                *count += 1;
                let agent = self.agent.as_mut().filter(|_| self.settings.watch_fencing);
                if let Some(agent) = agent {
                    agent.on_fencing(&event);
                }
                true
            }
            Err(code) => code.0 == Errno::EAGAIN as i32,
        }
    }

    /// Queries the cluster and shows its status. Returns false if the CIB query has failed.
    fn update(&mut self, connection: &mut Connection) -> bool {
        connection.refresh_launcher();
        if connection.connect_fencer(self.settings) {
            self.subscribe_fencer(connection);
        }
        let Ok(snapshot) = connection.snapshot() else { return false };
        match &mut self.console {
            None => {
                if self.settings.format != Format::None {
                    self.printer.print_status(self.settings, snapshot);
                }
            }
            Some(console) => console.show(self.printer.console_text(self.settings, snapshot)),
        }
        true
    }

    /// Waits until a descriptor is readable, or for `timeout`.
    fn wait(&mut self, connection: Option<&Connection>, timeout: Duration) -> Readiness {
        let stdin = std::io::stdin();
        let input = |fd| PollFd::new(fd, PollFlags::POLLIN);
        let cib = connection.map(|connection| connection.cib.fd());
        let fencer = connection.and_then(|connection| Some(connection.fencer.as_ref()?.fd()));
        let keys: Option<BorrowedFd<'_>> =
            self.console.as_ref().filter(|console| console.has_keys()).map(|_| stdin.as_fd());
        let sources = [Some(self.signals.as_fd()), keys, cib, fencer];
        let mut fds: Vec<PollFd<'_>> = sources.iter().flatten().copied().map(input).collect();
        let timeout = PollTimeout::try_from(timeout).unwrap_or(PollTimeout::MAX);
        if poll(&mut fds, timeout).is_err() {
            return Readiness::default();
        }
        let mut results = fds.iter().map(|fd| fd.any().unwrap_or(false));
        // `fds` has an entry only for each source that exists.
        let mut next =
            |source: &Option<BorrowedFd<'_>>| source.is_some() && results.next().unwrap_or(false);
        let [signal, key, cib, fencer] = [0, 1, 2, 3].map(|at| next(&sources[at]));
        Readiness { signal, key, cib, fencer }
    }

    /// Handles signals and keys. Returns whether the status has to be updated.
    fn handle_input(&mut self, ready: Readiness) -> bool {
        if ready.signal {
            while let Ok(Some(signal)) = self.signals.read_signal() {
                let number = i32::try_from(signal.ssi_signo).unwrap_or(0);
                match Signal::try_from(number) {
                    Ok(Signal::SIGWINCH) => self.console.iter_mut().for_each(Console::draw),
                    Ok(Signal::SIGCHLD) => self.agent.iter_mut().for_each(ExternalAgent::reap),
                    Ok(Signal::SIGTSTP) => match &mut self.console {
                        Some(console) => console.pause(),
                        None => drop(nix::sys::signal::raise(Signal::SIGSTOP)),
                    },
                    _ => self.exit_code = Some(ExitCode::OK),
                }
            }
        }
        let Some(console) = self.console.as_mut().filter(|_| ready.key) else { return false };
        match console.handle_keys(self.settings) {
            KeyAction::Refresh => return true,
            KeyAction::Scroll => console.draw(),
            KeyAction::Quit => self.exit_code = Some(ExitCode::OK),
            KeyAction::Hangup => self.exit_code = Some(ExitCode::IOERR),
        }
        false
    }
}
