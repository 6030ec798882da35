//! Daemons that the core looks after: they are started apart from us, or found
//! running, and outlive us.
//!
//! Each is held by a pidfd from the first moment: its end is seen whoever its
//! parent is, and a signal cannot reach a stranger who has got its number.
//! Forking and looking through `/proc` happen on threads: neither an exec on
//! storage that hangs nor a thousand processes stop the loop. How one has ended that
//! is not our child the kernel tells from 6.15 on.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use sansio::edge::{Input, Launch, ProcessEvent, ProcessId, ProcessOrder};
use tokio::sync::{mpsc, oneshot};

use crate::launch::{self, Baseline};
use crate::sys;

/// Handles of what runs.
type Held = Arc<Mutex<BTreeMap<ProcessId, OwnedFd>>>;

/// The daemons that are looked after.
pub(crate) struct Processes<R> {
    held: Held,
    inbox: mpsc::UnboundedSender<Input<R>>,
    baseline: &'static Baseline,
}

impl<R> Clone for Processes<R> {
    fn clone(&self) -> Self {
        let (held, inbox) = (self.held.clone(), self.inbox.clone());
        Self { held, inbox, baseline: self.baseline }
    }
}

impl<R: Send + 'static> Processes<R> {
    pub(crate) fn new(inbox: mpsc::UnboundedSender<Input<R>>, baseline: &'static Baseline) -> Self {
        Self { held: Held::default(), inbox, baseline }
    }

    /// Does it; what comes of it arrives in the inbox.
    pub(crate) fn obey(&self, order: ProcessOrder) {
        match order {
            ProcessOrder::Start { process, launch } => {
                tokio::spawn(self.clone().start(process, launch));
            }
            ProcessOrder::Adopt { process, pid } => {
                tokio::spawn(self.clone().adopt(process, pid));
            }
            ProcessOrder::Signal { process, signal } => self.signal(process, signal),
            ProcessOrder::Find { process, program } => {
                let to = self.clone();
                let find = move || {
                    let pids = crate::procfs::find(Path::new("/proc"), &program);
                    to.tell(ProcessEvent::Found { process, pids });
                };
                if std::thread::Builder::new().name("find".into()).spawn(find).is_err() {
                    self.tell(ProcessEvent::Found { process, pids: Vec::new() });
                }
            }
        }
    }

    fn tell(&self, event: ProcessEvent) {
        // Nobody listens any more when the daemon ends.
        let _ = self.inbox.send(Input::Process(event));
    }

    fn signal(&self, process: ProcessId, signal: i32) {
        let held = self.held.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(handle) = held.get(&process) else { return };
        match sys::pidfd_signal(handle.as_fd(), signal) {
            Err(error) if error.raw_os_error() != Some(libc::ESRCH) => {
                tracing::error!("Cannot send signal {signal}: {error}");
            }
            _ => {}
        }
    }

    async fn start(self, process: ProcessId, launch: Launch) {
        let (sender, started) = oneshot::channel();
        let baseline = self.baseline;
        let fork = move || {
            // Where nobody waits any more, our next life finds it.
            let _ = sender.send(fork(&launch, baseline));
        };
        let thread = std::thread::Builder::new().name("start".into()).spawn(fork);
        let started = match thread {
            Ok(_) => started.await.unwrap_or_else(|_| {
                Err(io::Error::other("the thread that starts the process failed"))
            }),
            Err(error) => Err(error),
        };
        let opened = started.and_then(|child| Ok((sys::pidfd_open(child.id())?, child)));
        match opened {
            Ok((handle, mut child)) => {
                self.watch(process, child.id(), handle).await;
                self.tell(ended(process, child.wait().ok()));
            }
            Err(error) => {
                let errno = error.raw_os_error().unwrap_or(libc::EINVAL);
                self.tell(ProcessEvent::NotStarted { process, errno });
            }
        }
    }

    async fn adopt(self, process: ProcessId, pid: u32) {
        let Ok(handle) = sys::pidfd_open(pid) else {
            return self.tell(ProcessEvent::Gone { process });
        };
        let status = handle.try_clone();
        self.watch(process, pid, handle).await;
        let status = match status {
            Ok(handle) => status_of(handle).await,
            Err(_) => None,
        };
        self.tell(status.map_or(ProcessEvent::Gone { process }, |status| {
            ended(process, Some(ExitStatus::from_raw(status)))
        }));
    }

    /// Tells that it runs, and returns when it does no longer.
    async fn watch(&self, process: ProcessId, pid: u32, handle: OwnedFd) {
        let held = || self.held.lock().unwrap_or_else(PoisonError::into_inner);
        let watched = handle.try_clone().and_then(sys::watch);
        held().insert(process, handle);
        self.tell(ProcessEvent::Running { process, pid });
        match watched {
            Ok(watched) => {
                let _ = watched.readable().await;
            }
            Err(error) => tracing::error!("Cannot watch for the exit of process {pid}: {error}"),
        }
        held().remove(&process);
    }
}

/// How a process has ended whose parent is somebody else, who may take a moment to
/// ask; none where the kernel does not tell.
async fn status_of(process: OwnedFd) -> Option<i32> {
    for _ in 0..STATUS_LOOKS {
        if let Some(status) = sys::pidfd_status(process.as_fd()) {
            return Some(status);
        }
        tokio::time::sleep(STATUS_PAUSE).await;
    }
    None
}

const STATUS_LOOKS: u32 = 20;
const STATUS_PAUSE: Duration = Duration::from_millis(5);

fn fork(launch: &Launch, baseline: &'static Baseline) -> io::Result<std::process::Child> {
    let mut command = Command::new(&launch.program);
    command.env_clear().envs(launch.env.iter().map(|(name, value)| (name, value)));
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    launch::detach(&mut command, baseline, launch.account.clone());
    command.spawn()
}

fn ended(process: ProcessId, status: Option<ExitStatus>) -> ProcessEvent {
    let Some(status) = status else { return ProcessEvent::Gone { process } };
    match status.signal() {
        Some(signal) => ProcessEvent::Signalled { process, signal, dumped: status.core_dumped() },
        None => ProcessEvent::Exited { process, code: status.code().unwrap_or(-1) },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn baseline() -> &'static Baseline {
        Baseline::capture().expect("this process can be looked at")
    }

    struct Desk {
        processes: Processes<()>,
        news: mpsc::UnboundedReceiver<Input<()>>,
    }

    impl Desk {
        fn new() -> Self {
            let (inbox, news) = mpsc::unbounded_channel();
            Self { processes: Processes::new(inbox, baseline()), news }
        }

        fn start(&self, number: u64, program: &str, env: &[(&str, &str)]) {
            let owned = |(name, value): &(&str, &str)| ((*name).into(), (*value).into());
            let env = env.iter().map(owned).collect();
            let launch = Launch { program: program.into(), env, account: None };
            self.processes.obey(ProcessOrder::Start { process: ProcessId(number), launch });
        }

        async fn next(&mut self) -> ProcessEvent {
            let news = tokio::time::timeout(Duration::from_secs(30), self.news.recv()).await;
            match news.expect("an event in time") {
                Some(Input::Process(event)) => event,
                other => panic!("{other:?}"),
            }
        }
    }

    fn stat_field(pid: u32, index: usize) -> String {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap();
        let (_, rest) = stat.rsplit_once(')').unwrap();
        rest.split_whitespace().nth(index).unwrap().to_owned()
    }

    #[tokio::test]
    async fn daemons_run_apart_and_their_end_is_told() {
        let mut desk = Desk::new();
        desk.start(1, "/bin/false", &[]);
        assert!(matches!(desk.next().await, ProcessEvent::Running { process: ProcessId(1), .. }));
        assert_eq!(desk.next().await, ProcessEvent::Exited { process: ProcessId(1), code: 1 });

        // The only program everywhere that runs on without arguments.
        desk.start(2, "/usr/bin/yes", &[("NAME", "two")]);
        let ProcessEvent::Running { pid, .. } = desk.next().await else { panic!("it runs") };
        assert_eq!(stat_field(pid, 3), pid.to_string(), "a session of its own");
        // The kernel shows it a moment after the program has taken the place of its parent's.
        let environment = loop {
            let found = std::fs::read(format!("/proc/{pid}/environ")).unwrap();
            if !found.is_empty() {
                break found;
            }
            tokio::task::yield_now().await;
        };
        assert_eq!(environment, b"NAME=two\0");
        desk.processes.obey(ProcessOrder::Adopt { process: ProcessId(3), pid });
        assert_eq!(desk.next().await, ProcessEvent::Running { process: ProcessId(3), pid });
        let signal = ProcessOrder::Signal { process: ProcessId(3), signal: 9 };
        desk.processes.obey(signal.clone());
        let killed = |number| {
            let process = ProcessId(number);
            ProcessEvent::Signalled { process, signal: 9, dumped: false }
        };
        let ends = [desk.next().await, desk.next().await];
        assert!(ends.contains(&killed(2)), "{ends:?}");
        // Of a stranger's child older kernels say no more than that it is gone.
        let gone = ProcessEvent::Gone { process: ProcessId(3) };
        assert!(ends.contains(&gone) || ends.contains(&killed(3)), "{ends:?}");
        // Whoever has that number now is not meant.
        desk.processes.obey(signal);

        desk.start(4, "/nowhere/at/all", &[]);
        let missing = ProcessEvent::NotStarted { process: ProcessId(4), errno: libc::ENOENT };
        assert_eq!(desk.next().await, missing);
        desk.processes.obey(ProcessOrder::Adopt { process: ProcessId(5), pid: u32::MAX / 4 });
        assert_eq!(desk.next().await, ProcessEvent::Gone { process: ProcessId(5) });
    }
}
