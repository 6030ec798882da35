//! Supervised daemons, which the core starts in their own sessions or adopts, and which outlive
//! this process.
//!
//! Each is tracked by a [`ProcessHandle`] from the start. Its exit is therefore detected even if it is not a
//! child, and a signal cannot reach another process that has reused its pid. The exit status of an
//! adopted process is available only from Linux 6.15 on.
//!
//! Forking and scanning `/proc` run on threads, so that neither an exec on hung storage nor a
//! thousand processes stall the event loop.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use sansio::edge::{Input, Launch, ProcessCommand, ProcessEvent, ProcessId};
use tokio::sync::{mpsc, oneshot};

use crate::launch::{self, Baseline};
use crate::process_handle::ProcessHandle;

/// The handle of each running process.
type Handles = Arc<Mutex<BTreeMap<ProcessId, Arc<ProcessHandle>>>>;

pub(crate) struct Processes<R> {
    handles: Handles,
    inbox: mpsc::UnboundedSender<Input<R>>,
    baseline: &'static Baseline,
}

impl<R> Clone for Processes<R> {
    fn clone(&self) -> Self {
        let (handles, inbox) = (self.handles.clone(), self.inbox.clone());
        Self { handles, inbox, baseline: self.baseline }
    }
}

impl<R: Send + 'static> Processes<R> {
    pub(crate) fn new(inbox: mpsc::UnboundedSender<Input<R>>, baseline: &'static Baseline) -> Self {
        Self { handles: Handles::default(), inbox, baseline }
    }

    /// Executes a command. Its results arrive in the inbox.
    pub(crate) fn apply(&self, command: ProcessCommand) {
        match command {
            ProcessCommand::Start { process, launch } => {
                tokio::spawn(self.clone().start(process, launch));
            }
            ProcessCommand::Adopt { process, pid } => {
                tokio::spawn(self.clone().adopt(process, pid));
            }
            ProcessCommand::Signal { process, signal } => self.signal(process, signal),
            ProcessCommand::Find { process, program } => {
                let processes = self.clone();
                let find = move || {
                    let pids = crate::procfs::find(Path::new("/proc"), &program);
                    processes.report(ProcessEvent::Found { process, pids });
                };
                if std::thread::Builder::new().name("find".into()).spawn(find).is_err() {
                    self.report(ProcessEvent::Found { process, pids: Vec::new() });
                }
            }
        }
    }

    fn report(&self, event: ProcessEvent) {
        // This fails only while the daemon exits.
        let _ = self.inbox.send(Input::Process(event));
    }

    fn signal(&self, process: ProcessId, signal: i32) {
        let handles = self.handles.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(handle) = handles.get(&process) else { return };
        if let Err(error) = handle.signal(signal) {
            tracing::error!("Cannot send signal {signal}: {error}");
        }
    }

    async fn start(self, process: ProcessId, launch: Launch) {
        let (sender, started) = oneshot::channel();
        let baseline = self.baseline;
        let fork = move || {
            // The send fails only if this daemon is exiting. Its next run then finds the process.
            let _ = sender.send(fork(&launch, baseline));
        };
        let thread = std::thread::Builder::new().name("start".into()).spawn(fork);
        let started = match thread {
            Ok(_) => started.await.unwrap_or_else(|_| {
                Err(io::Error::other("the thread that starts the process failed"))
            }),
            Err(error) => Err(error),
        };
        let opened = started.and_then(|child| Ok((ProcessHandle::open(child.id())?, child)));
        match opened {
            Ok((handle, mut child)) => {
                self.watch(process, child.id(), Arc::new(handle)).await;
                self.report(exit_event(process, child.wait().ok()));
            }
            Err(error) => {
                let errno = error.raw_os_error().unwrap_or(libc::EINVAL);
                self.report(ProcessEvent::NotStarted { process, errno });
            }
        }
    }

    async fn adopt(self, process: ProcessId, pid: u32) {
        let Ok(handle) = ProcessHandle::open(pid).map(Arc::new) else {
            return self.report(ProcessEvent::Gone { process });
        };
        self.watch(process, pid, Arc::clone(&handle)).await;
        let status = adopted_exit_status(&handle).await;
        self.report(status.map_or(ProcessEvent::Gone { process }, |status| {
            exit_event(process, Some(ExitStatus::from_raw(status)))
        }));
    }

    /// Reports `Running`, and returns when the process has exited.
    async fn watch(&self, process: ProcessId, pid: u32, handle: Arc<ProcessHandle>) {
        let handles = || self.handles.lock().unwrap_or_else(PoisonError::into_inner);
        let watched = handle.watch_exit();
        handles().insert(process, handle);
        self.report(ProcessEvent::Running { process, pid });
        match watched {
            Ok(watched) => {
                let _ = watched.readable().await;
            }
            Err(error) => tracing::error!("Cannot watch for the exit of process {pid}: {error}"),
        }
        handles().remove(&process);
    }
}

/// The wait status of a process that is not a child. It is available only after the parent has
/// reaped the process, so this retries briefly. Returns `None` on kernels that do not provide it.
async fn adopted_exit_status(process: &ProcessHandle) -> Option<i32> {
    for _ in 0..STATUS_ATTEMPTS {
        if let Some(status) = process.reaped_status() {
            return Some(status);
        }
        tokio::time::sleep(STATUS_RETRY_INTERVAL).await;
    }
    None
}

const STATUS_ATTEMPTS: u32 = 20;
const STATUS_RETRY_INTERVAL: Duration = Duration::from_millis(5);

fn fork(launch: &Launch, baseline: &'static Baseline) -> io::Result<std::process::Child> {
    let mut command = Command::new(&launch.program);
    command.env_clear().envs(launch.env.iter().map(|(name, value)| (name, value)));
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    launch::detach(&mut command, baseline, launch.account.clone());
    command.spawn()
}

fn exit_event(process: ProcessId, status: Option<ExitStatus>) -> ProcessEvent {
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

    struct Harness {
        processes: Processes<()>,
        inputs: mpsc::UnboundedReceiver<Input<()>>,
    }

    impl Harness {
        fn new() -> Self {
            let (inbox, inputs) = mpsc::unbounded_channel();
            Self { processes: Processes::new(inbox, baseline()), inputs }
        }

        fn start(&self, number: u64, program: &str, env: &[(&str, &str)]) {
            let owned = |(name, value): &(&str, &str)| ((*name).into(), (*value).into());
            let env = env.iter().map(owned).collect();
            let launch = Launch { program: program.into(), env, account: None };
            self.processes.apply(ProcessCommand::Start { process: ProcessId(number), launch });
        }

        async fn next(&mut self) -> ProcessEvent {
            let inputs = tokio::time::timeout(Duration::from_secs(30), self.inputs.recv()).await;
            match inputs.expect("an event in time") {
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
    async fn daemons_get_their_own_session_and_their_exit_is_reported() {
        let mut harness = Harness::new();
        harness.start(1, "/bin/false", &[]);
        assert!(matches!(
            harness.next().await,
            ProcessEvent::Running { process: ProcessId(1), .. }
        ));
        assert_eq!(harness.next().await, ProcessEvent::Exited { process: ProcessId(1), code: 1 });

        // This is the only standard program that keeps running without arguments.
        harness.start(2, "/usr/bin/yes", &[("NAME", "two")]);
        let ProcessEvent::Running { pid, .. } = harness.next().await else { panic!("it runs") };
        assert_eq!(stat_field(pid, 3), pid.to_string(), "a session of its own");
        // The environment appears in /proc shortly after the exec.
        let environment = loop {
            let found = std::fs::read(format!("/proc/{pid}/environ")).unwrap();
            if !found.is_empty() {
                break found;
            }
            tokio::task::yield_now().await;
        };
        assert_eq!(environment, b"NAME=two\0");
        harness.processes.apply(ProcessCommand::Adopt { process: ProcessId(3), pid });
        assert_eq!(harness.next().await, ProcessEvent::Running { process: ProcessId(3), pid });
        let signal = ProcessCommand::Signal { process: ProcessId(3), signal: 9 };
        harness.processes.apply(signal.clone());
        let killed = |number| {
            let process = ProcessId(number);
            ProcessEvent::Signalled { process, signal: 9, dumped: false }
        };
        let ends = [harness.next().await, harness.next().await];
        assert!(ends.contains(&killed(2)), "{ends:?}");
        // Older kernels do not report the exit status of an adopted process.
        let gone = ProcessEvent::Gone { process: ProcessId(3) };
        assert!(ends.contains(&gone) || ends.contains(&killed(3)), "{ends:?}");
        // This must not reach a process that has reused the pid.
        harness.processes.apply(signal);

        harness.start(4, "/nowhere/at/all", &[]);
        let missing = ProcessEvent::NotStarted { process: ProcessId(4), errno: libc::ENOENT };
        assert_eq!(harness.next().await, missing);
        harness.processes.apply(ProcessCommand::Adopt { process: ProcessId(5), pid: u32::MAX / 4 });
        assert_eq!(harness.next().await, ProcessEvent::Gone { process: ProcessId(5) });
    }
}
