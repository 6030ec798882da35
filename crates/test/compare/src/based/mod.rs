//! Runs Debian's or Systole's `pacemaker-based` as the cluster user, in private namespaces, on a
//! directory of CIB files. It runs either stand-alone or on a one-node ring of Debian's corosync.
//!
//! In stand-alone mode, Debian's daemon answers only queries and requests with `cib_scope_local`.
//! Other changes wait forever for a cluster.
//!
//! The host is not modified. Sockets, shared memory, logs and `/var/lib/pacemaker` are private to
//! the namespaces. They disappear with the daemon, which exits with the process that started it.

use std::ffi::OsStr;
use std::io;
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use nix::sched::{CloneFlags, setns, unshare};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::{NamedTempFile, TempDir};

/// The path of Debian's daemon.
pub const REFERENCE: &str = "/usr/lib/pacemaker/pacemaker-based";

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/based/start.sh");
/// The IPC sockets, which must all be open before the daemon counts as started.
const SOCKETS: [&str; 3] = ["@cib_ro", "@cib_rw", "@cib_shm"];
const START_TIMEOUT: Duration = Duration::from_secs(20);
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// The cluster layer below the daemon.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// No cluster layer (`-s -w`).
    StandAlone,
    /// A one-node ring of Debian's corosync.
    Cluster,
}

/// How to start a daemon.
#[derive(Clone, Debug)]
pub struct Setup {
    /// The daemon's path.
    pub program: PathBuf,
    /// The directory that is mounted at `/var/lib/pacemaker/cib`. Its contents are given to the
    /// cluster user.
    pub files: PathBuf,
    pub mode: Mode,
    /// Additional environment variables.
    pub environment: Vec<(String, String)>,
}

impl Setup {
    /// The setup for Debian's daemon.
    pub fn reference(mode: Mode, files: impl Into<PathBuf>) -> Self {
        Self { program: REFERENCE.into(), files: files.into(), mode, environment: Vec::new() }
    }
}

/// A running daemon, which is killed on drop.
pub struct Based {
    child: Child,
    errors: NamedTempFile,
    /// The daemon's network namespace, as the links in /proc name it.
    namespace: Option<PathBuf>,
    /// Holds the namespace open, so that another test's namespace cannot reuse its name after the
    /// daemon has exited.
    pin: Option<std::fs::File>,
}

impl Based {
    /// Starts a daemon, and waits until it accepts connections. Needs root and Debian's packages.
    ///
    /// # Errors
    /// The daemon exits or times out during startup. The error includes its stderr.
    pub fn start(setup: &Setup) -> io::Result<Self> {
        let errors = NamedTempFile::new()?;
        let mut command = Command::new("unshare");
        let (mode, flags): (_, &[_]) = match setup.mode {
            Mode::StandAlone => ("alone", &["-s", "-w"]),
            Mode::Cluster => ("cluster", &[]),
        };
        command.args(["--net", "--mount", "bash", SCRIPT, mode]);
        command.arg(&setup.files).arg(&setup.program).args(flags);
        // The host's settings must not affect the test.
        command.env("PCMK_logfile", "none").env("PCMK_logfacility", "none");
        command.env_remove("PCMK_ipc_type").env_remove("PCMK_ipc_buffer");
        command.envs(setup.environment.iter().map(|(name, value)| (name, value)));
        command.stdin(Stdio::null()).stdout(Stdio::null());
        let child = command.stderr(errors.reopen()?).spawn()?;
        let mut based = Self { child, errors, namespace: None, pin: None };
        based.wait_until_ready().map(|()| based)
    }

    fn wait_until_ready(&mut self) -> io::Result<()> {
        let deadline = Instant::now() + START_TIMEOUT;
        loop {
            let namespace = namespace_of(&self.pid().to_string());
            self.namespace = namespace.or(self.namespace.take());
            let pin = std::fs::File::open(format!("/proc/{}/ns/net", self.pid()));
            self.pin = pin.ok().or(self.pin.take());
            let read_stderr = || std::fs::read_to_string(&self.errors).unwrap_or_default();
            if let Some(status) = self.child.try_wait()? {
                return Err(io::Error::other(format!("based ended, {status}: {}", read_stderr())));
            }
            let sockets = format!("/proc/{}/net/unix", self.child.id());
            let sockets = std::fs::read_to_string(sockets).unwrap_or_default();
            if SOCKETS
                .iter()
                .all(|name| sockets.lines().any(|line| line.trim_end_matches('@').ends_with(name)))
                && self.in_namespaces(|| pcmk_client::ipc::Client::connect("cib_ro").is_ok())?
            {
                return Ok(());
            }
            if Instant::now() > deadline {
                return Err(io::Error::other(format!("based does not serve: {}", read_stderr())));
            }
            std::thread::sleep(Duration::from_millis(5));
        }
    }

    /// The daemon's process ID, which also identifies its namespaces.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// A command that runs as root in the daemon's namespaces, and can therefore connect to it.
    pub fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new("nsenter");
        let pid = self.pid().to_string();
        let here = std::env::current_dir().unwrap_or_else(|_| "/".into());
        let mut directory = std::ffi::OsString::from("--wd=");
        directory.push(here);
        command.args(["--target", &pid, "--net", "--mount"]).arg(directory).arg("--").arg(program);
        command
    }

    /// Runs a closure on a new thread in the daemon's namespaces.
    ///
    /// # Errors
    /// The namespaces cannot be entered.
    pub fn in_namespaces<T: Send>(&self, run: impl FnOnce() -> T + Send) -> io::Result<T> {
        let open = |kind: &str| std::fs::File::open(format!("/proc/{}/ns/{kind}", self.pid()));
        let (net, mount) = (open("net")?, open("mnt")?);
        std::thread::scope(|scope| {
            let thread = scope.spawn(|| {
                unshare(CloneFlags::CLONE_FS)?;
                setns(net.as_fd(), CloneFlags::CLONE_NEWNET)?;
                setns(mount.as_fd(), CloneFlags::CLONE_NEWNS)?;
                Ok(run())
            });
            thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }

    /// What the daemon has written to stderr so far.
    pub fn stderr(&self) -> String {
        std::fs::read_to_string(&self.errors).unwrap_or_default()
    }

    /// Sends a signal to the daemon.
    ///
    /// # Errors
    /// The process no longer exists.
    pub fn signal(&self, signal: Signal) -> io::Result<()> {
        let pid = i32::try_from(self.pid()).map_err(io::Error::other)?;
        Ok(kill(Pid::from_raw(pid), signal)?)
    }

    /// Kills corosync and every other process that remains in the daemon's network namespace.
    fn kill_remaining_processes(&self) {
        let own = namespace_of("self");
        let Some(namespace) = self.namespace.as_ref().filter(|name| own.as_ref() != Some(name))
        else {
            return;
        };
        let processes = std::fs::read_dir("/proc").into_iter().flatten().flatten();
        for name in processes.filter_map(|entry| entry.file_name().into_string().ok()) {
            if let Ok(pid) = name.parse()
                && namespace_of(&name).as_ref() == Some(namespace)
            {
                // The process may have exited meanwhile.
                let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
            }
        }
    }

    /// Sends SIGTERM, and waits for the daemon to exit.
    ///
    /// # Errors
    /// The daemon does not exit within ten seconds.
    pub fn stop(self) -> io::Result<ExitStatus> {
        self.signal(Signal::SIGTERM)?;
        self.wait()
    }

    /// Waits for a daemon that is already shutting down. A second signal would cut its shutdown
    /// short.
    ///
    /// # Errors
    /// The daemon does not exit within ten seconds.
    pub fn wait(mut self) -> io::Result<ExitStatus> {
        let deadline = Instant::now() + STOP_TIMEOUT;
        while Instant::now() < deadline {
            if let Some(status) = self.child.try_wait()? {
                return Ok(status);
            }
            std::thread::sleep(Duration::from_millis(5));
        }
        Err(io::Error::other("it was asked to end and goes on"))
    }
}

impl Drop for Based {
    fn drop(&mut self) {
        // The child may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
        self.kill_remaining_processes();
    }
}

/// The network namespace of a process, as /proc names it.
fn namespace_of(process: &str) -> Option<PathBuf> {
    std::fs::read_link(format!("/proc/{process}/ns/net")).ok()
}

/// A temporary directory for a test's files, which is removed on drop.
pub struct ScratchDir(TempDir);

impl ScratchDir {
    /// Creates an empty directory.
    ///
    /// # Errors
    /// The directory cannot be created.
    pub fn new() -> io::Result<Self> {
        TempDir::new().map(Self)
    }

    pub fn path(&self) -> &Path {
        self.0.path()
    }
}
