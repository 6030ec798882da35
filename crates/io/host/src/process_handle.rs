//! Refers to one process, and not to another that later reuses its pid.
//!
//! A pidfd does that from Linux 5.3 on. Without one, the process's start time is compared before
//! each signal, and a thread waits for the exit.

use std::io::{self, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::time::Duration;

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{Id, WaitPidFlag, waitid};
use nix::unistd::Pid;
use tokio::io::unix::AsyncFd;

use crate::procfs::ProcStat;
use crate::sys;

/// How often `/proc` is read for the exit of a process that is not a child.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const WAITER_STACK_BYTES: usize = 128 << 10;

pub(crate) enum ProcessHandle {
    Pidfd(OwnedFd),
    Pid { pid: i32, started: u64 },
}

impl ProcessHandle {
    /// For a child, `pid` is reliable only until the child has been reaped.
    pub(crate) fn open(pid: u32) -> io::Result<Self> {
        match sys::pidfd_open(pid) {
            // Container runtimes answer EPERM for a system call that they do not know.
            Err(error) if matches!(error.raw_os_error(), Some(libc::ENOSYS | libc::EPERM)) => {
                Self::without_pidfd(pid)
            }
            opened => opened.map(Self::Pidfd),
        }
    }

    fn without_pidfd(pid: u32) -> io::Result<Self> {
        let pid = i32::try_from(pid).map_err(|_| Errno::ESRCH)?;
        Ok(Self::Pid { pid, started: ProcStat::of(pid).ok_or(Errno::ESRCH)?.started })
    }

    /// Sends a signal. It is no error if the process is gone.
    pub(crate) fn signal(&self, signal: i32) -> io::Result<()> {
        let sent = match self {
            Self::Pidfd(pidfd) => sys::pidfd_signal(pidfd.as_fd(), signal),
            Self::Pid { .. } if self.has_exited() => Ok(()),
            Self::Pid { pid, .. } => Ok(Signal::try_from(signal)?)
                .and_then(|signal| Ok(kill(Pid::from_raw(*pid), signal)?)),
        };
        sent.or_else(
            |error| if error.raw_os_error() == Some(libc::ESRCH) { Ok(()) } else { Err(error) },
        )
    }

    pub(crate) fn has_exited(&self) -> bool {
        match self {
            Self::Pidfd(pidfd) => {
                let mut pidfd = [PollFd::new(pidfd.as_fd(), PollFlags::POLLIN)];
                poll(&mut pidfd, PollTimeout::ZERO).is_ok_and(|ready| ready > 0)
            }
            Self::Pid { pid, started } => {
                !ProcStat::of(*pid).is_some_and(|it| it.is_alive_since(*started))
            }
        }
    }

    /// A descriptor that becomes readable when the process has exited. A child is not reaped.
    pub(crate) fn watch_exit(&self) -> io::Result<AsyncFd<OwnedFd>> {
        let (pid, started) = match *self {
            Self::Pidfd(ref pidfd) => return sys::watch(pidfd.try_clone()?),
            Self::Pid { pid, started } => (pid, started),
        };
        let (reader, mut writer) = io::pipe()?;
        let wait = move || {
            let flags = WaitPidFlag::WEXITED | WaitPidFlag::WNOWAIT;
            while waitid(Id::Pid(Pid::from_raw(pid)), flags) == Err(Errno::EINTR) {}
            while !(Self::Pid { pid, started }).has_exited() {
                std::thread::sleep(POLL_INTERVAL);
            }
            // Closing would not be enough, because a fork may hold a copy until its exec.
            let _ = writer.write(&[0]);
        };
        std::thread::Builder::new()
            .name("exit".into())
            .stack_size(WAITER_STACK_BYTES)
            .spawn(wait)?;
        sys::watch(reader.into())
    }

    /// The wait(2) status of a process that its parent has reaped, from Linux 6.15 on.
    pub(crate) fn reaped_status(&self) -> Option<i32> {
        match self {
            Self::Pidfd(pidfd) => sys::pidfd_status(pidfd.as_fd()),
            Self::Pid { .. } => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};
    use std::os::unix::process::ExitStatusExt;
    use std::process::{Command, Stdio};

    use super::*;

    async fn kill_and_await(handle: &ProcessHandle) {
        let exit = handle.watch_exit().unwrap();
        assert!(!handle.has_exited());
        handle.signal(libc::SIGKILL).unwrap();
        let ready = tokio::time::timeout(Duration::from_secs(30), exit.readable()).await;
        drop(ready.expect("the exit in time").unwrap());
        assert!(handle.has_exited());
        handle.signal(libc::SIGKILL).unwrap();
    }

    #[tokio::test]
    async fn without_a_pidfd_a_child_is_watched_but_not_reaped() {
        let mut child = Command::new("sleep").arg("60").spawn().unwrap();
        kill_and_await(&ProcessHandle::without_pidfd(child.id()).unwrap()).await;
        assert_eq!(child.wait().unwrap().signal(), Some(libc::SIGKILL));
    }

    #[tokio::test]
    async fn without_a_pidfd_the_child_of_another_process_is_watched() {
        let mut command = Command::new("sh");
        command.args(["-c", "sleep 60 & echo $!; wait"]).stdout(Stdio::piped());
        let mut parent = command.spawn().unwrap();
        let line = BufReader::new(parent.stdout.take().unwrap()).lines().next().unwrap();
        kill_and_await(&ProcessHandle::without_pidfd(line.unwrap().parse().unwrap()).unwrap())
            .await;
        parent.wait().unwrap();
    }

    #[test]
    fn a_process_that_has_reused_the_pid_gets_no_signal() {
        let mut child = Command::new("sleep").arg("60").spawn().unwrap();
        let earlier = ProcessHandle::Pid { pid: child.id().cast_signed(), started: 0 };
        earlier.signal(libc::SIGTERM).unwrap();
        child.kill().unwrap();
        assert_eq!(child.wait().unwrap().signal(), Some(libc::SIGKILL));
    }
}
