//! The timer and the signals that wake the loop.

use std::os::fd::{AsFd, OwnedFd};
use std::task::{Context, Poll};
use std::time::Duration;

use nix::sys::time::TimeSpec;
use nix::sys::timerfd::{ClockId, Expiration, TimerFd, TimerFlags, TimerSetTimeFlags};
use sansio::Mono;
use tokio::io::unix::AsyncFd;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;

use crate::sys;

/// A signal that means something.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Asked {
    Stop,
    /// SIGQUIT: as `Stop`, but for who looks after others.
    Quit,
    Reload,
    DumpRecording,
}

/// How far ahead a timer must be to be left as it is, though the deadline is later.
const EARLY: Duration = Duration::from_millis(50);

/// A deadline that wakes the loop to the nanosecond, on CLOCK_BOOTTIME.
pub(crate) struct Timer {
    timer: TimerFd,
    /// A second descriptor of the same timer, for the runtime.
    readable: AsyncFd<OwnedFd>,
    set: Option<Mono>,
}

impl Timer {
    pub(crate) fn new() -> std::io::Result<Self> {
        let flags = TimerFlags::TFD_NONBLOCK | TimerFlags::TFD_CLOEXEC;
        let timer = TimerFd::new(ClockId::CLOCK_BOOTTIME, flags)?;
        let readable = sys::watch(timer.as_fd().try_clone_to_owned()?)?;
        Ok(Self { timer, readable, set: None })
    }

    /// A timer that is set for an earlier time stays: the loop finds nothing due then
    /// and sets it anew, which costs less than a system call for each token. One that is
    /// about to fire would wake the loop for nothing.
    pub(crate) fn set(&mut self, at: Option<Mono>) {
        let soon = crate::clock::mono() + EARLY;
        let early = self.set.is_some_and(|set| set > soon && at.is_none_or(|at| set <= at));
        if self.set == at || early {
            return;
        }
        self.set = at;
        let done = match at {
            // Zero would disarm; a deadline in the past fires at once.
            Some(at) => {
                let at = TimeSpec::from_duration(Duration::from_nanos(at.0.max(1)));
                self.timer.set(Expiration::OneShot(at), TimerSetTimeFlags::TFD_TIMER_ABSTIME)
            }
            None => self.timer.unset(),
        };
        if let Err(errno) = done {
            tracing::error!("Cannot set the event loop's timer: {errno}");
        }
    }

    /// What the runtime knows may be of a time that was replaced since.
    pub(crate) fn poll_expired(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        while let Poll::Ready(Ok(mut ready)) = self.readable.poll_read_ready(cx) {
            // Reading would clear it too, but setting it again does both.
            ready.clear_ready();
            if self.set.is_some_and(|at| at <= crate::clock::mono()) {
                self.set = None;
                return Poll::Ready(());
            }
        }
        Poll::Pending
    }
}

/// The signals that the driver answers. Each has a task that waits for it: asking seven
/// in each turn would cost more than a token does.
pub(crate) struct Signals {
    asked: mpsc::UnboundedReceiver<Asked>,
    /// Taken while waiting.
    held: Option<Asked>,
}

impl Signals {
    /// The last three switch on, write and switch off the reference's flight recorder:
    /// administrators send them without a thought, and nobody may die of one.
    pub(crate) fn new() -> std::io::Result<Self> {
        let heeded = [
            (SignalKind::terminate(), Asked::Stop),
            (SignalKind::interrupt(), Asked::Stop),
            (SignalKind::quit(), Asked::Quit),
            (SignalKind::hangup(), Asked::Reload),
            (SignalKind::user_defined1(), Asked::DumpRecording),
            (SignalKind::from_raw(libc::SIGTRAP), Asked::DumpRecording),
            (SignalKind::user_defined2(), Asked::DumpRecording),
        ];
        let (told, asked) = mpsc::unbounded_channel();
        for (kind, means) in heeded {
            let (mut signal, told) = (signal(kind)?, told.clone());
            tokio::spawn(async move {
                while signal.recv().await.is_some() && told.send(means).is_ok() {}
            });
        }
        Ok(Self { asked, held: None })
    }

    pub(crate) fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.asked.poll_recv(cx).map(|asked| self.held = asked)
    }

    /// Also what came while the loop was busy.
    pub(crate) fn take(&mut self) -> Option<Asked> {
        self.held.take().or_else(|| self.asked.try_recv().ok())
    }
}
