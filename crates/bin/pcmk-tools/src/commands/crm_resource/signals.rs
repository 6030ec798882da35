//! Defers the signals that end the tool, so that it can first revert a temporary change.

use std::os::fd::AsFd;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{SigSet, SigmaskHow, Signal};
use nix::sys::signalfd::{SfdFlags, SignalFd};

/// Blocks SIGINT, SIGQUIT, SIGTERM and SIGHUP. One that has arrived ends the process when this is dropped.
pub(super) struct DeferredSignals {
    /// It is never read, so that the signal stays pending.
    pending: SignalFd,
    previous_mask: SigSet,
}

impl DeferredSignals {
    pub(super) fn new() -> nix::Result<Self> {
        // Linux queues a blocked signal even if it is ignored, as SIGHUP is under `nohup`.
        let ignored = ignored_signals();
        let all = [Signal::SIGINT, Signal::SIGQUIT, Signal::SIGTERM, Signal::SIGHUP].into_iter();
        let mask: SigSet = all.filter(|it| ignored & (1 << (*it as i32 - 1)) == 0).collect();
        let pending = SignalFd::with_flags(&mask, SfdFlags::SFD_CLOEXEC)?;
        Ok(Self { pending, previous_mask: mask.thread_swap_mask(SigmaskHow::SIG_BLOCK)? })
    }

    pub(super) fn has_arrived(&self) -> bool {
        let mut descriptors = [PollFd::new(self.pending.as_fd(), PollFlags::POLLIN)];
        poll(&mut descriptors, PollTimeout::ZERO) == Ok(1)
    }
}

impl Drop for DeferredSignals {
    fn drop(&mut self) {
        // The call fails only for an invalid argument.
        let _ = self.previous_mask.thread_set_mask();
    }
}

/// The bit mask of the signals that this process ignores.
fn ignored_signals() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    mask.and_then(|it| u64::from_str_radix(it.trim(), 16).ok()).unwrap_or(0)
}
