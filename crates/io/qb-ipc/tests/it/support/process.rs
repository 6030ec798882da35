//! Runs code of this crate in a child process, as another user.
//!
//! Forking is the only way to kill Systole's side, or to run it as another user, without a second
//! binary. The child runs only the closure.
#![allow(unsafe_code)]

use std::io::{Read, Write};
use std::panic::AssertUnwindSafe;

use nix::sys::signal::{Signal, kill};
use nix::sys::wait::waitpid;
use nix::unistd::{ForkResult, Gid, Pid, Uid, fork, setgid, setgroups, setuid};

use super::need_root;

/// The credentials of a test process. `extra` is a supplementary group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct User {
    pub(crate) uid: u32,
    pub(crate) gid: u32,
    pub(crate) extra: Option<u32>,
}

/// User 0.
pub(crate) const ROOT: User = User { uid: 0, gid: 0, extra: None };
/// A user that no restrictive access rule accepts.
pub(crate) const UNKNOWN_USER: User = User { uid: 64002, gid: 64002, extra: None };

/// The cluster's user.
pub(crate) fn hacluster() -> User {
    let user = nix::unistd::User::from_name("hacluster").unwrap();
    let user = user.expect("no user hacluster: apt install pacemaker");
    User { uid: user.uid.as_raw(), gid: haclient(), extra: None }
}

/// The cluster's group.
pub(crate) fn haclient() -> u32 {
    let group = nix::unistd::Group::from_name("haclient").unwrap();
    group.expect("no group haclient: apt install pacemaker").gid.as_raw()
}

/// A user that has the cluster's group as a supplementary group.
pub(crate) fn member() -> User {
    User { uid: 64001, gid: 64001, extra: Some(haclient()) }
}

impl User {
    /// The argument of the C programs' `-u` option.
    pub(crate) fn spec(self) -> String {
        let extra = self.extra.map(|g| g.to_string()).unwrap_or_default();
        format!("{}:{}:{extra}", self.uid, self.gid)
    }

    fn switch_to(self) {
        let extra: Vec<Gid> = self.extra.into_iter().map(Gid::from_raw).collect();
        setgroups(&extra).unwrap();
        setgid(Gid::from_raw(self.gid)).unwrap();
        setuid(Uid::from_raw(self.uid)).unwrap();
    }
}

/// A process that runs a closure.
pub(crate) struct Forked {
    pid: Pid,
    output: std::io::PipeReader,
    has_ended: bool,
}

/// Runs `work` as `user`. It may write to the pipe, to which its result is also written. A panic is
/// written as `panic: ..`.
pub(crate) fn run_as(user: User, work: impl FnOnce(&mut std::io::PipeWriter) -> String) -> Forked {
    need_root();
    // Compile first, so that the child cannot inherit a compiler's pipes and make another test
    // wait.
    for program in ["client", "server"] {
        super::programs::compiled(program);
    }
    let (reader, mut writer) = std::io::pipe().unwrap();
    // SAFETY: the child uses only the memory and descriptors that it inherits. It takes no lock
    // that another thread may hold, except the allocator's, which glibc makes safe. It exits with
    // `_exit`.
    match unsafe { fork() }.unwrap() {
        ForkResult::Parent { child } => {
            drop(writer);
            Forked { pid: child, output: reader, has_ended: false }
        }
        ForkResult::Child => {
            drop(reader);
            std::panic::set_hook(Box::new(|_| {}));
            let result = std::panic::catch_unwind(AssertUnwindSafe(|| {
                user.switch_to();
                work(&mut writer)
            }));
            let text = result.unwrap_or_else(|e| {
                let text = e.downcast_ref::<String>().cloned();
                let text = text.or(e.downcast_ref::<&str>().map(ToString::to_string));
                format!("panic: {}", text.unwrap_or_default())
            });
            let _ = writer.write_all(text.as_bytes());
            // SAFETY: ends the child without running the parent's exit handlers.
            unsafe { nix::libc::_exit(0) }
        }
    }
}

impl Forked {
    /// Waits for the process to exit, and returns its output.
    pub(crate) fn finish(mut self) -> String {
        let mut text = String::new();
        self.output.read_to_string(&mut text).unwrap();
        waitpid(self.pid, None).unwrap();
        self.has_ended = true;
        text
    }

    /// Reads exactly `len` bytes of its output.
    pub(crate) fn read(&mut self, len: usize) -> String {
        let mut bytes = vec![0; len];
        self.output.read_exact(&mut bytes).unwrap();
        String::from_utf8(bytes).unwrap()
    }

    pub(crate) fn pid(&self) -> u32 {
        self.pid.as_raw().cast_unsigned()
    }

    /// Kills the process with SIGKILL, and reaps it.
    pub(crate) fn kill(&mut self) {
        kill(self.pid, Signal::SIGKILL).unwrap();
        waitpid(self.pid, None).unwrap();
        self.has_ended = true;
    }
}

impl Drop for Forked {
    fn drop(&mut self) {
        if !self.has_ended {
            let _ = kill(self.pid, Signal::SIGKILL);
            let _ = waitpid(self.pid, None);
        }
    }
}
