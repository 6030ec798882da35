//! Starts a program with the process settings that the daemon had before it changed them.
//!
//! A fork copies the page tables, and then every page that is written before the child's exec. That
//! would be most of the cost of an action. The child therefore shares this process's memory until
//! it executes its program, and the starting thread is suspended meanwhile, as with vfork(2). Until
//! the exec, the child makes only system calls and runs on its own stack. All signals stay blocked
//! until it has reset the daemon's handlers.
//!
//! A child that changes its user is still forked. Otherwise the kernel would mark the shared memory
//! as not dumpable, which would also affect the daemon.
#![allow(unsafe_code)] // only raw system calls are allowed between clone and exec

use std::collections::BTreeMap;
use std::ffi::{CStr, CString, OsStr, OsString, c_char, c_int, c_void};
use std::fs::File;
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::{AsRawFd, OwnedFd, RawFd};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Command, ExitStatus, Stdio};

use nix::fcntl::OFlag;
use nix::unistd::pipe2;
use sansio::edge::{Account, User};

use crate::leftovers::{SlotLocation, slot_header};
use crate::sys;

/// The child's stack until the exec. Its calls use only small buffers.
const CHILD_STACK_BYTES: usize = 64 << 10;
/// Runs an executable file that has no `#!` line, as execvp(3) does.
const SHELL: &CStr = c"/bin/sh";

/// A program with its arguments and environment.
#[derive(Debug)]
pub(crate) struct ExecSpec {
    pub(crate) program: String,
    pub(crate) args: Vec<String>,
    pub(crate) env: BTreeMap<OsString, OsString>,
    /// Whether stdin is a pipe. Otherwise it is `/dev/null`.
    pub(crate) has_stdin: bool,
}

/// A child with the daemon's ends of its pipes. Dropping it neither kills nor reaps the child.
#[derive(Debug)]
pub(crate) struct ChildProcess {
    pid: u32,
    pub(crate) stdin: Option<OwnedFd>,
    pub(crate) stdout: Option<OwnedFd>,
    pub(crate) stderr: Option<OwnedFd>,
}

impl From<std::process::Child> for ChildProcess {
    fn from(child: std::process::Child) -> Self {
        Self {
            pid: child.id(),
            stdin: child.stdin.map(OwnedFd::from),
            stdout: child.stdout.map(OwnedFd::from),
            stderr: child.stderr.map(OwnedFd::from),
        }
    }
}

impl ChildProcess {
    /// The pid, which cannot be reused until [`ChildProcess::wait`] has returned.
    pub(crate) fn id(&self) -> u32 {
        self.pid
    }

    /// Waits for the child to exit, and reaps it.
    pub(crate) fn wait(&mut self) -> io::Result<ExitStatus> {
        let pid = libc::pid_t::try_from(self.pid).unwrap_or(libc::pid_t::MAX);
        let mut status = 0;
        loop {
            // SAFETY: `status` is valid for the call.
            if unsafe { libc::waitpid(pid, &raw mut status, 0) } == pid {
                return Ok(ExitStatus::from_raw(status));
            }
            let error = io::Error::last_os_error();
            if error.kind() != io::ErrorKind::Interrupted {
                return Err(error);
            }
        }
    }
}

/// Starts a program, and returns when the child has executed it.
pub(crate) fn launch(
    spec: &ExecSpec,
    baseline: &'static Baseline,
    setup: ChildSetup,
) -> io::Result<ChildProcess> {
    if setup.user.is_some() {
        return fork(spec, baseline, setup);
    }
    let (stdin, to_stdin) = if spec.has_stdin {
        let (read_end, write_end) = pipe2(OFlag::O_CLOEXEC)?;
        (read_end, Some(write_end))
    } else {
        (File::open("/dev/null")?.into(), None)
    };
    let (from_stdout, stdout) = pipe2(OFlag::O_CLOEXEC)?;
    let (from_stderr, stderr) = pipe2(OFlag::O_CLOEXEC)?;
    let files = [stdin.as_raw_fd(), stdout.as_raw_fd(), stderr.as_raw_fd()];
    let pid = clone_and_exec(&ExecStrings::of(spec)?, files, baseline, setup)?;
    Ok(ChildProcess { pid, stdin: to_stdin, stdout: Some(from_stdout), stderr: Some(from_stderr) })
}

fn fork(
    spec: &ExecSpec,
    baseline: &'static Baseline,
    setup: ChildSetup,
) -> io::Result<ChildProcess> {
    let mut command = Command::new(&spec.program);
    command.args(&spec.args).env_clear().envs(&spec.env);
    command.stdin(if spec.has_stdin { Stdio::piped() } else { Stdio::null() });
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    isolate(&mut command, baseline, setup);
    command.spawn().map(ChildProcess::from)
}

/// An [`ExecSpec`] as C strings.
struct ExecStrings {
    args: Vec<CString>,
    env: Vec<CString>,
}

impl ExecStrings {
    fn of(spec: &ExecSpec) -> io::Result<Self> {
        let program = std::iter::once(&spec.program);
        let args = program.chain(&spec.args).map(|string| CString::new(string.as_bytes()));
        let pair = |(name, value): (&OsString, &OsString)| {
            let parts: [&OsStr; 3] = [name, OsStr::new("="), value];
            CString::new(parts.map(OsStrExt::as_bytes).concat())
        };
        let env = spec.env.iter().map(pair).collect::<Result<_, _>>()?;
        Ok(Self { args: args.collect::<Result<_, _>>()?, env })
    }
}

/// A null-terminated array of pointers, as execve(2) takes it.
fn pointers<'a>(strings: impl Iterator<Item = &'a CStr>) -> Vec<*const c_char> {
    strings.map(CStr::as_ptr).chain([std::ptr::null()]).collect()
}

/// What the child reads from its parent's memory, and the one field that it writes.
struct CloneContext {
    args: Vec<*const c_char>,
    /// The arguments for [`SHELL`], in case the program is a script without a `#!` line.
    script: Vec<*const c_char>,
    env: Vec<*const c_char>,
    files: [RawFd; 3],
    baseline: &'static Baseline,
    setup: ChildSetup,
    /// Set by the child if it fails to execute the program.
    errno: c_int,
}

/// Starts a child that shares this process's memory until its exec, and returns its pid.
fn clone_and_exec(
    strings: &ExecStrings,
    files: [RawFd; 3],
    baseline: &'static Baseline,
    setup: ChildSetup,
) -> io::Result<u32> {
    let args = strings.args.iter().map(CString::as_c_str);
    let script = std::iter::once(SHELL).chain(args.clone());
    let mut context = CloneContext {
        args: pointers(args),
        script: pointers(script),
        env: pointers(strings.env.iter().map(CString::as_c_str)),
        files,
        baseline,
        setup,
        errno: 0,
    };
    let mut stack = Vec::<u128>::with_capacity(CHILD_STACK_BYTES / size_of::<u128>());
    let context = &raw mut context;
    // SAFETY: this thread is suspended until the child has executed or exited, so the context and
    // the stack outlive the child's use of them. The top of the stack is aligned as its elements
    // are, and the stack grows down from there. All signals are blocked meanwhile, so none of this
    // process's handlers runs in the child.
    let (pid, errno) = unsafe {
        let (mut all, mut before) = (MaybeUninit::zeroed(), MaybeUninit::zeroed());
        libc::sigfillset(all.as_mut_ptr());
        libc::pthread_sigmask(libc::SIG_SETMASK, all.as_ptr(), before.as_mut_ptr());
        let top = stack.as_mut_ptr().add(stack.capacity()).cast();
        let flags = libc::CLONE_VM | libc::CLONE_VFORK | libc::SIGCHLD;
        let pid = libc::clone(child_main, top, flags, context.cast());
        let failed = io::Error::last_os_error().raw_os_error().unwrap_or(libc::EAGAIN);
        libc::pthread_sigmask(libc::SIG_SETMASK, before.as_ptr(), std::ptr::null_mut());
        (pid, if pid < 0 { failed } else { (&raw const (*context).errno).read_volatile() })
    };
    let child = u32::try_from(pid).map_err(|_| io::Error::from_raw_os_error(errno))?;
    if errno != 0 {
        let mut failed_child = ChildProcess { pid: child, stdin: None, stdout: None, stderr: None };
        let _ = failed_child.wait();
        return Err(io::Error::from_raw_os_error(errno));
    }
    Ok(child)
}

/// The child's entry point. It returns only if the exec fails.
extern "C" fn child_main(context: *mut c_void) -> c_int {
    // SAFETY: `clone_and_exec` has passed this pointer, and is suspended.
    let context = unsafe { &mut *context.cast::<CloneContext>() };
    let error = exec_in_child(context);
    context.errno = error.raw_os_error().unwrap_or(libc::EIO);
    127
}

fn exec_in_child(context: &CloneContext) -> io::Error {
    // SAFETY: plain system calls. The pipes and files have descriptors from 3, because the standard
    // library ensures that 0 to 2 are open.
    let moved = unsafe {
        libc::setpgid(0, 0) == 0
            && (0..).zip(context.files).all(|(to, from)| libc::dup2(from, to) == to)
    };
    if !moved {
        return io::Error::last_os_error();
    }
    let ready = restore_baseline(context.baseline)
        .and_then(|()| context.setup.slot.map_or(Ok(()), register_in_child));
    if let Err(error) = ready {
        return error;
    }
    // SAFETY: each list ends with a null pointer, and each of its strings with a NUL.
    unsafe {
        libc::execve(context.args[0], context.args.as_ptr(), context.env.as_ptr());
        let error = io::Error::last_os_error();
        if error.raw_os_error() != Some(libc::ENOEXEC) {
            return error;
        }
        libc::execve(SHELL.as_ptr(), context.script.as_ptr(), context.env.as_ptr());
    }
    io::Error::last_os_error()
}

/// The settings that children inherit: those that this process had before it changed its scheduling
/// policy, locked memory, lowered its OOM score or set a umask.
#[derive(Clone, Debug)]
pub(crate) struct Baseline {
    policy: i32,
    priority: i32,
    nice: i32,
    oom_score_adj: Vec<u8>,
    /// Each resource with its soft and hard limit.
    limits: Vec<(u32, u64, u64)>,
    umask: u32,
}

/// How many resource limits Linux has.
const RLIMITS: u32 = 16;

impl Baseline {
    /// Captures the current settings. The result is leaked, because children read it before their
    /// exec, where nothing may be allocated or freed.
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

    /// A copy with normal scheduling. The priority that an administrator gives to the cluster must
    /// not pass to agents and the services that they start, which could then starve it.
    pub(crate) fn for_agents(&self) -> &'static Self {
        Box::leak(Box::new(Self {
            policy: libc::SCHED_OTHER,
            priority: 0,
            nice: 0,
            ..self.clone()
        }))
    }
}

/// Makes `command` restore the scheduling policy, nice value, OOM score, limits and umask of
/// `baseline`. The child gets its own process group, no blocked signals, and only the three
/// standard descriptors.
fn isolate(command: &mut Command, baseline: &'static Baseline, setup: ChildSetup) {
    command.process_group(0);
    // SAFETY: the closure runs between fork and exec of a process that may have
    // threads: it only makes async-signal-safe calls and allocates nothing.
    unsafe {
        command.pre_exec(move || {
            restore_baseline(baseline)?;
            setup.user.map_or(Ok(()), become_user)?;
            setup.slot.map_or(Ok(()), register_in_child)
        });
    }
}

/// Like [`isolate`], for a daemon that outlives this one. It gets its own session, and the user and
/// groups of `account`.
pub(crate) fn detach(command: &mut Command, baseline: &'static Baseline, account: Option<Account>) {
    // SAFETY: as in `isolate`; the account is only read.
    unsafe {
        command.pre_exec(move || {
            restore_baseline(baseline)?;
            libc::setsid();
            account.as_ref().map_or(Ok(()), become_account)
        });
    }
}

/// Switches to the account's user, primary group and supplementary groups. Runs in the child.
fn become_account(account: &Account) -> io::Result<()> {
    // SAFETY: plain system calls with a pointer to a live list of that length.
    let done = unsafe {
        libc::setgid(account.gid) == 0
            && libc::setgroups(account.groups.len(), account.groups.as_ptr()) == 0
            && libc::setuid(account.uid) == 0
    };
    if done { Ok(()) } else { Err(io::Error::last_os_error()) }
}

/// The settings that differ between children.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ChildSetup {
    /// The user to switch to.
    pub(crate) user: Option<User>,
    /// The slot of the child registry that the child must fill in.
    pub(crate) slot: Option<SlotLocation>,
}

/// Switches to the user and its primary group, without supplementary groups. Runs in the child.
fn become_user(user: User) -> io::Result<()> {
    // SAFETY: plain system calls.
    let done = unsafe {
        libc::setgid(user.gid) == 0
            && libc::setgroups(0, std::ptr::null()) == 0
            && libc::setuid(user.uid) == 0
    };
    if done { Ok(()) } else { Err(io::Error::last_os_error()) }
}

/// Runs in the child: writes its process group to the registry, and then checks that its parent is
/// alive. If the parent has died, the parent's next run may have read the registry before this
/// write, so the child exits without executing the program.
fn register_in_child(slot: SlotLocation) -> io::Result<()> {
    // SAFETY: plain system calls on a live buffer.
    unsafe {
        let (group, session) = (libc::getpid(), libc::getsid(0));
        let header = slot_header(group.cast_unsigned(), session.cast_unsigned(), own_start_time());
        let written = libc::pwrite(slot.fd, header.as_ptr().cast(), header.len(), slot.offset);
        if usize::try_from(written) != Ok(header.len()) {
            return Err(io::Error::last_os_error());
        }
        if libc::getppid() != slot.parent {
            libc::_exit(1);
        }
    }
    Ok(())
}

/// Runs in the child: returns its start time, in the clock ticks of `/proc/self/stat`.
///
/// # Safety
/// None beyond the kernel's: async-signal-safe calls on live data.
unsafe fn own_start_time() -> u64 {
    let mut text = [0_u8; 512];
    // SAFETY: the path ends in NUL and the buffer is live.
    let len = unsafe {
        let fd = libc::open(c"/proc/self/stat".as_ptr(), libc::O_RDONLY | libc::O_CLOEXEC);
        let len = libc::read(fd, text.as_mut_ptr().cast(), text.len());
        libc::close(fd);
        usize::try_from(len).unwrap_or(0)
    };
    let end = text[..len].iter().rposition(|byte| *byte == b')').unwrap_or(0);
    // The start time is the twentieth field after the process name.
    let field = text[end..len].split(|byte| *byte == b' ').nth(20).unwrap_or_default();
    field.iter().fold(0, |number: u64, digit| {
        number.wrapping_mul(10).wrapping_add(u64::from(digit.wrapping_sub(b'0')))
    })
}

/// Restores the settings of `baseline`, resets signal handling, and sets close-on-exec on all but
/// the standard descriptors. Runs in the child.
///
/// Errors are ignored, because a setting that cannot be restored, such as a higher limit for an
/// ordinary user, is no reason not to run the program.
fn restore_baseline(baseline: &Baseline) -> io::Result<()> {
    let param = libc::sched_param { sched_priority: baseline.priority };
    // SAFETY: plain system calls with pointers to live data.
    unsafe {
        libc::sched_setscheduler(0, baseline.policy, &param);
        libc::setpriority(libc::PRIO_PROCESS, 0, baseline.nice);
        write_file(c"/proc/self/oom_score_adj", &baseline.oom_score_adj);
        for (resource, soft, hard) in &baseline.limits {
            let limit = libc::rlimit { rlim_cur: *soft, rlim_max: *hard };
            libc::setrlimit(*resource, &limit);
        }
        libc::umask(baseline.umask);
        // Reset the handlers before unblocking, or one of the daemon's could run in the child.
        for signal in 1..=libc::SIGSYS {
            libc::signal(signal, libc::SIG_DFL);
        }
        let mut none = MaybeUninit::<libc::sigset_t>::zeroed();
        libc::sigemptyset(none.as_mut_ptr());
        libc::sigprocmask(libc::SIG_SETMASK, none.as_ptr(), std::ptr::null_mut());
    }
    close_others_on_exec()
}

/// # Safety
/// None beyond the kernel's: async-signal-safe calls on live data.
unsafe fn write_file(path: &CStr, bytes: &[u8]) {
    // SAFETY: the path ends in NUL and the buffer is live.
    unsafe {
        let fd = libc::open(path.as_ptr(), libc::O_WRONLY | libc::O_CLOEXEC);
        if fd >= 0 {
            libc::write(fd, bytes.as_ptr().cast(), bytes.len());
            libc::close(fd);
        }
    }
}

/// Sets close-on-exec on every descriptor from 3, including those that the daemon itself inherited.
fn close_others_on_exec() -> io::Result<()> {
    const CLOSE_RANGE_CLOEXEC: libc::c_ulong = 4;
    let (first, last) = (3 as libc::c_ulong, libc::c_ulong::from(u32::MAX));
    // SAFETY: plain numbers.
    if unsafe { libc::syscall(libc::SYS_close_range, first, last, CLOSE_RANGE_CLOEXEC) } == 0 {
        return Ok(());
    }
    // Older kernels lack this call or its flag.
    for fd in 3..65_536 {
        // SAFETY: plain numbers; a closed descriptor is EBADF, which is fine.
        unsafe { libc::fcntl(fd, libc::F_SETFD, libc::FD_CLOEXEC) };
    }
    Ok(())
}
