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

/// What a signal requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SignalRequest {
    Stop,
    /// SIGQUIT. A supervising daemon takes it as a request to panic the node, and others as `Stop`.
    Quit,
    Reload,
    DumpRecording,
}

/// A timer that would fire within this time is moved when the deadline moves later; see
/// [`Timer::set`].
const REARM_MARGIN: Duration = Duration::from_millis(50);

/// Wakes the loop at a deadline on `CLOCK_BOOTTIME`, with nanosecond resolution.
pub(crate) struct Timer {
    timer: TimerFd,
    /// A duplicate of the timer's descriptor, which the runtime polls.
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

    /// Arms the timer for `at`, or disarms it.
    ///
    /// A timer that is armed for an earlier time is left as it is. The loop then wakes once for
    /// nothing and arms it again, which is cheaper than a system call for each token. That does not
    /// pay if the timer is about to fire, so it is moved then.
    pub(crate) fn set(&mut self, at: Option<Mono>) {
        let soon = crate::clock::mono() + REARM_MARGIN;
        let is_armed_earlier =
            self.set.is_some_and(|set| set > soon && at.is_none_or(|at| set <= at));
        if self.set == at || is_armed_earlier {
            return;
        }
        self.set = at;
        let done = match at {
            // A time of zero would disarm the timer. Any other time in the past fires at once.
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

    /// Ready once the deadline has passed. The time is checked, because the runtime's readiness may
    /// be left over from a deadline that has been replaced.
    pub(crate) fn poll_expired(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        while let Poll::Ready(Ok(mut ready)) = self.readable.poll_read_ready(cx) {
            // The timer need not be read, because arming it again clears its expiration.
            ready.clear_ready();
            if self.set.is_some_and(|at| at <= crate::clock::mono()) {
                self.set = None;
                return Poll::Ready(());
            }
        }
        Poll::Pending
    }
}

/// The signals that the driver handles. Each has its own task, because polling seven signals in
/// each turn would cost more than handling a token.
pub(crate) struct Signals {
    requests: mpsc::UnboundedReceiver<SignalRequest>,
    /// A request that was received while waiting.
    held: Option<SignalRequest>,
}

impl Signals {
    /// Installs the signal handlers.
    ///
    /// SIGUSR1, SIGTRAP and SIGUSR2 enable, write and disable upstream's blackbox. Administrators
    /// send them routinely, so they flush the recording instead of killing the daemon.
    pub(crate) fn new() -> std::io::Result<Self> {
        let handled = [
            (SignalKind::terminate(), SignalRequest::Stop),
            (SignalKind::interrupt(), SignalRequest::Stop),
            (SignalKind::quit(), SignalRequest::Quit),
            (SignalKind::hangup(), SignalRequest::Reload),
            (SignalKind::user_defined1(), SignalRequest::DumpRecording),
            (SignalKind::from_raw(libc::SIGTRAP), SignalRequest::DumpRecording),
            (SignalKind::user_defined2(), SignalRequest::DumpRecording),
        ];
        let (sender, requests) = mpsc::unbounded_channel();
        for (kind, request) in handled {
            let (mut signal, sender) = (signal(kind)?, sender.clone());
            tokio::spawn(async move {
                while signal.recv().await.is_some() && sender.send(request).is_ok() {}
            });
        }
        Ok(Self { requests, held: None })
    }

    pub(crate) fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.requests.poll_recv(cx).map(|request| self.held = request)
    }

    /// Takes the next request without waiting.
    pub(crate) fn take(&mut self) -> Option<SignalRequest> {
        self.held.take().or_else(|| self.requests.try_recv().ok())
    }
}
