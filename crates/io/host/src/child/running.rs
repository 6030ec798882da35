//! Watches a running child: feeds its stdin, captures its output, and enforces its timeout.
//!
//! The exit is detected without reaping the child. Its process group can then
//! still be killed safely, because the group's ID cannot have been reused.

use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::process::ExitStatusExt;
use std::pin::pin;
use std::process::ExitStatus;
use std::time::Duration;

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use sansio::edge::{ChildEvent, ChildOutput, Spawn};
use tokio::io::unix::AsyncFd;
use tokio::net::unix::pipe;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep_until};

use super::pipes::{Capture, write_stdin};
use crate::launch::ChildProcess;
use crate::leftovers::Slot;
use crate::process_handle::ProcessHandle;
use crate::secret::Masker;

/// A child that has executed its program.
pub(super) struct StartedChild {
    pub(super) process: ChildProcess,
    pub(super) slot: Option<Slot>,
    /// Lines with secrets, to append to its stdin.
    pub(super) secrets: Vec<u8>,
    pub(super) masker: Masker,
}

/// How much of stderr is captured if it goes to the log.
const LOGGED_STDERR_BYTES: u32 = 4096;

/// The parts of a [`Spawn`] that are needed while the child runs.
pub(super) struct WatchOptions {
    pub(super) program: String,
    grace: Duration,
    stdout_max: u32,
    stderr_max: u32,
    /// Whether stderr goes to the log instead of the core.
    stderr_is_logged: bool,
    kill_leader_only: bool,
}

impl WatchOptions {
    pub(super) fn of(spawn: &Spawn, grace: Duration) -> Self {
        let requested = spawn.options.stderr_max;
        Self {
            program: spawn.program.clone(),
            grace,
            stdout_max: spawn.stdout_max,
            stderr_max: if requested == 0 { LOGGED_STDERR_BYTES } else { requested },
            stderr_is_logged: requested == 0,
            kill_leader_only: spawn.options.kill_leader_only,
        }
    }
}

/// A running child with its pipes.
pub(super) struct RunningChild {
    process: ChildProcess,
    /// Held until the child has been reaped.
    slot: Option<Slot>,
    exit: AsyncFd<OwnedFd>,
    stdin: Option<(pipe::Sender, Vec<u8>)>,
    stdout: Capture,
    stderr: Capture,
    options: WatchOptions,
    masker: Masker,
}

/// Which signals the driver has sent to the child.
#[derive(Clone, Copy, PartialEq, Eq)]
enum KillState {
    Untouched,
    Terminated,
    Killed { timed_out: bool },
}

impl RunningChild {
    pub(super) fn new(
        mut started: StartedChild,
        stdin: Vec<u8>,
        options: WatchOptions,
    ) -> io::Result<Self> {
        match Self::open(&mut started.process, &options) {
            Ok((exit, sender, stdout, stderr)) => {
                let StartedChild { process, slot, secrets, masker } = started;
                let stdin = sender.map(|sender| (sender, [stdin, secrets].concat()));
                Ok(Self { process, slot, exit, stdin, stdout, stderr, options, masker })
            }
            Err(error) => {
                kill_and_reap(started);
                Err(error)
            }
        }
    }

    fn open(
        process: &mut ChildProcess,
        options: &WatchOptions,
    ) -> io::Result<(AsyncFd<OwnedFd>, Option<pipe::Sender>, Capture, Capture)> {
        let exit = ProcessHandle::open(process.id())?.watch_exit()?;
        let stdin = process.stdin.take().map(pipe::Sender::from_owned_fd);
        let stdout = Capture::new(process.stdout.take(), options.stdout_max)?;
        let stderr = Capture::new(process.stderr.take(), options.stderr_max)?;
        Ok((exit, stdin.transpose()?, stdout, stderr))
    }

    pub(super) async fn watch(
        mut self,
        mut deadline: Instant,
        mut killed: oneshot::Receiver<()>,
    ) -> ChildEvent {
        let mut kill_state = KillState::Untouched;
        let mut can_be_killed = true;
        let mut write_stdin = pin!(write_stdin(self.stdin.take()));
        let mut is_stdin_written = false;
        loop {
            tokio::select! {
                ready = self.exit.readable() => {
                    drop(ready);
                    break;
                }
                () = self.stdout.read_some() => {}
                () = self.stderr.read_some() => {}
                () = &mut write_stdin, if !is_stdin_written => is_stdin_written = true,
                request = &mut killed, if can_be_killed => {
                    can_be_killed = false;
                    // An error means that the daemon no longer tracks the child, so let it run.
                    if request.is_ok() {
                        self.signal(Signal::SIGKILL);
                        kill_state = KillState::Killed { timed_out: kill_state != KillState::Untouched };
                    }
                }
                () = sleep_until(deadline), if !matches!(kill_state, KillState::Killed { .. }) => {
                    if self.has_exited() {
                        break;
                    }
                    kill_state = match kill_state {
                        KillState::Untouched => {
                            self.signal(Signal::SIGTERM);
                            deadline = Instant::now() + self.options.grace;
                            KillState::Terminated
                        }
                        KillState::Terminated | KillState::Killed { .. } => {
                            self.signal(Signal::SIGKILL);
                            KillState::Killed { timed_out: true }
                        }
                    };
                }
            }
        }
        self.finish(kill_state)
    }

    /// Whether the child has exited. This asks the kernel directly, because a daemon that was
    /// paused can see the timeout first although the child exited in time.
    fn has_exited(&self) -> bool {
        ProcessHandle::open(self.process.id()).is_ok_and(|it| it.has_exited())
    }

    fn signal(&self, signal: Signal) {
        let pid = self.process.id();
        if !self.options.kill_leader_only {
            return signal_group(pid, signal);
        }
        // The child has not been reaped, so its pid cannot have been reused.
        let _ = i32::try_from(pid).map(|pid| nix::sys::signal::kill(Pid::from_raw(pid), signal));
    }

    /// Reaps the child and builds its event. Until then the child is a zombie, which keeps the ID
    /// of its process group from being reused.
    fn finish(mut self, kill_state: KillState) -> ChildEvent {
        // The rest of the group may have ignored the SIGTERM that ended the leader.
        if kill_state != KillState::Untouched {
            self.signal(Signal::SIGKILL);
        }
        let status = self.process.wait();
        drop(self.slot.take());
        self.stdout.drain();
        self.stderr.drain();
        self.stderr.captured = self.masker.mask_known(&self.stderr.captured);
        // Mask stdout only after a failure. After a success it may be metadata or a list of
        // targets, which must not be altered.
        if !status.as_ref().is_ok_and(ExitStatus::success) {
            self.stdout.captured = self.masker.mask_known(&self.stdout.captured);
        }
        self.report_stderr();
        let (pid, stdout) = (self.process.id(), self.stdout.captured);
        let output = ChildOutput { pid, stdout, stderr: self.stderr.captured };
        match (kill_state, status) {
            (KillState::Terminated | KillState::Killed { timed_out: true }, _) => {
                ChildEvent::TimedOut { output }
            }
            (_, Ok(status)) => exit_event(status, output),
            (_, Err(error)) => {
                let program = &self.options.program;
                tracing::error!(target: "child", "Cannot get the exit status of {program}: {error}");
                let errno = error.raw_os_error().unwrap_or(libc::ECHILD);
                ChildEvent::SpawnFailed { errno, found: true }
            }
        }
    }

    fn report_stderr(&mut self) {
        if !self.options.stderr_is_logged {
            return;
        }
        let captured = std::mem::take(&mut self.stderr.captured);
        let (text, program) = (String::from_utf8_lossy(&captured), &self.options.program);
        for line in text.lines().filter(|line| !line.trim().is_empty()) {
            tracing::info!(target: "child", "{program}[{}] error output [ {line} ]", self.process.id());
        }
    }
}

fn exit_event(status: ExitStatus, output: ChildOutput) -> ChildEvent {
    match (status.code(), status.signal()) {
        (Some(code), _) => ChildEvent::Exited { code, output },
        (None, signal) => ChildEvent::Signalled { signal: signal.unwrap_or(libc::SIGKILL), output },
    }
}

/// Kills a child's process group, and reaps the child on a thread. SIGKILL normally acts at once,
/// but the event loop must not wait for it.
pub(super) fn kill_and_reap(mut started: StartedChild) {
    signal_group(started.process.id(), Signal::SIGKILL);
    let wait = move || {
        drop(started.process.wait());
        drop(started.slot.take());
    };
    let _ = std::thread::Builder::new().name("reap".into()).stack_size(64 << 10).spawn(wait);
}

fn signal_group(leader: u32, signal: Signal) {
    // The only expected error is ESRCH, which means that the group has already exited.
    let _ = i32::try_from(leader).map(|pid| killpg(Pid::from_raw(pid), signal));
}
