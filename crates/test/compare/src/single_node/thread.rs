//! Runs the node on its own thread, in its own network namespace.

use std::ffi::OsStr;
use std::io;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;
use std::thread::JoinHandle;
use std::time::Duration;

use nix::sched::{CloneFlags, unshare};

use crate::single_node::Daemon;

/// The interval at which the thread checks for a stop request.
const STOP_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A running node. Dropping it stops the node.
pub struct SingleNode {
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<Vec<String>>>,
    namespace: std::path::PathBuf,
}

impl SingleNode {
    /// Starts a node in a new network namespace.
    ///
    /// # Errors
    /// Creating the namespace requires root.
    pub fn start(votes: services::votequorum::Config) -> io::Result<Self> {
        let stop = Arc::new(AtomicBool::new(false));
        let (started, ready) = mpsc::channel();
        let stopped = Arc::clone(&stop);
        let thread = std::thread::spawn(move || serve(votes, &stopped, &started));
        let namespace = ready.recv().map_err(io::Error::other)??;
        Ok(Self { stop, thread: Some(thread), namespace })
    }

    /// A command that runs in the node's network namespace, and can therefore connect to it.
    pub fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new("nsenter");
        let mut namespace = std::ffi::OsString::from("--net=");
        namespace.push(&self.namespace);
        command.arg(namespace).arg("--").arg(program);
        command
    }

    /// Whether the node has shut down by itself.
    pub fn has_exited(&self) -> bool {
        self.thread.as_ref().is_none_or(JoinHandle::is_finished)
    }

    /// Stops the node, and returns its log.
    pub fn stop(mut self) -> Vec<String> {
        self.join()
    }

    fn join(&mut self) -> Vec<String> {
        self.stop.store(true, Ordering::Release);
        self.thread.take().and_then(|thread| thread.join().ok()).unwrap_or_default()
    }
}

impl Drop for SingleNode {
    fn drop(&mut self) {
        self.join();
    }
}

fn serve(
    votes: services::votequorum::Config,
    stop: &AtomicBool,
    started: &mpsc::Sender<io::Result<std::path::PathBuf>>,
) -> Vec<String> {
    let runtime = unshare(CloneFlags::CLONE_NEWNET)
        .map_err(io::Error::from)
        .and_then(|()| tokio::runtime::Builder::new_current_thread().enable_all().build());
    let runtime = match runtime {
        Ok(runtime) => runtime,
        Err(error) => {
            let error =
                io::Error::new(error.kind(), format!("a network namespace needs root: {error}"));
            started.send(Err(error)).ok();
            return Vec::new();
        }
    };
    runtime.block_on(async {
        let mut daemon = match Daemon::start(votes) {
            Ok(daemon) => daemon,
            Err(error) => {
                started.send(Err(error)).ok();
                return Vec::new();
            }
        };
        let thread = nix::unistd::gettid();
        let process = std::process::id();
        started.send(Ok(format!("/proc/{process}/task/{thread}/ns/net").into())).ok();
        while !stop.load(Ordering::Acquire) && !daemon.has_exited {
            daemon.poll_once(STOP_POLL_INTERVAL).await;
        }
        daemon.log
    })
}
