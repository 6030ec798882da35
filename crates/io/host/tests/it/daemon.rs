//! Starts and controls the test daemon, and provides temporary directories and small disks.

use std::io::{BufRead, BufReader};
use std::net::UdpSocket;
use std::path::Path;
use std::process::{Child, ChildStderr, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, unshare};
use nix::sys::signal::{Signal, kill};
use nix::sys::stat::Mode;
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::{Pid, mkfifo};

/// The limit for every wait. Only a failure takes this long.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(30);

/// A running test daemon. Dropping it kills the process.
pub(crate) struct Daemon {
    process: Child,
    socket: UdpSocket,
    /// The dumpable flag that the daemon printed at startup.
    pub(crate) dumpable: bool,
}

/// The command that starts a test daemon.
pub(crate) fn command(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_host-testd"));
    command.args(arguments).stdin(Stdio::null()).stdout(Stdio::piped());
    command
}

impl Daemon {
    pub(crate) fn start(arguments: &[&str]) -> Self {
        Self::from(command(arguments))
    }

    pub(crate) fn from(mut command: Command) -> Self {
        let mut process = command.spawn().expect("the test daemon starts");
        let mut lines = BufReader::new(process.stdout.take().expect("a pipe")).lines();
        let mut value = |key: &str| {
            let line = lines.next().expect("another line of output").expect("readable");
            line.strip_prefix(key).unwrap_or_else(|| panic!("{key} in {line}")).trim().to_string()
        };
        let port: u16 = value("port").parse().expect("a port");
        let dumpable = value("dumpable") == "true";
        let socket = UdpSocket::bind("127.0.0.1:0").expect("a loopback address");
        socket.connect(("127.0.0.1", port)).expect("loopback");
        socket.set_read_timeout(Some(TIMEOUT)).expect("a timeout");
        Self { process, socket, dumpable }
    }

    pub(crate) fn pid(&self) -> i32 {
        i32::try_from(self.process.id()).expect("a pid")
    }

    pub(crate) fn send(&self, text: &str) {
        self.socket.send(text.as_bytes()).expect("sent");
    }

    pub(crate) fn receive(&self) -> String {
        let mut buffer = [0; 65_536];
        loop {
            match self.socket.recv(&mut buffer) {
                Ok(len) => return String::from_utf8_lossy(&buffer[..len]).into_owned(),
                // A receive with a timeout is interrupted if this process is paused.
                Err(why) if why.kind() == std::io::ErrorKind::Interrupted => {}
                Err(why) => panic!("the daemon does not answer: {why}"),
            }
        }
    }

    pub(crate) fn request(&self, text: &str) -> String {
        self.send(text);
        self.receive()
    }

    /// The number of ticks, the worst lateness of a tick, and the number of inputs.
    pub(crate) fn stats(&self) -> (u64, Duration, u64) {
        // The request is repeated, because a flood may have filled the daemon's socket.
        let retry_interval = Some(Duration::from_millis(500));
        self.socket.set_read_timeout(retry_interval).expect("a timeout");
        let text = wait_for("statistics", || {
            self.send("stats");
            let mut buffer = [0; 1000];
            let len = self.socket.recv(&mut buffer).ok()?;
            let text = String::from_utf8_lossy(&buffer[..len]).into_owned();
            text.starts_with("stats ").then_some(text)
        });
        self.socket.set_read_timeout(Some(TIMEOUT)).expect("a timeout");
        let mut numbers = text.split(' ').skip(1).map(|n| n.parse::<u64>().expect("a number"));
        let mut next = || numbers.next().expect("three numbers");
        (next(), Duration::from_micros(next()), next())
    }

    pub(crate) fn signal(&self, signal: Signal) {
        kill(Pid::from_raw(self.pid()), signal).expect("the daemon lives");
    }

    /// Sends SIGSTOP, and waits until all threads have stopped.
    pub(crate) fn stop(&self) {
        self.signal(Signal::SIGSTOP);
        let pid = Pid::from_raw(self.pid());
        let stopped = waitpid(pid, Some(WaitPidFlag::WUNTRACED));
        assert_eq!(stopped, Ok(WaitStatus::Stopped(pid, Signal::SIGSTOP)));
    }

    pub(crate) fn proc(&self, name: &str) -> String {
        let path = format!("/proc/{}/{name}", self.pid());
        std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{path}: {error}"))
    }

    /// A field of /proc/PID/status.
    pub(crate) fn status(&self, field: &str) -> String {
        status_field(&self.proc("status"), field)
    }

    pub(crate) fn wait(&mut self) -> ExitStatus {
        wait_for("the daemon ends", || self.process.try_wait().expect("a child of ours"))
    }

    pub(crate) fn take_stderr(&mut self) -> ChildStderr {
        self.process.stderr.take().expect("a pipe")
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// A field of a /proc/PID/status text, with runs of white space collapsed.
pub(crate) fn status_field(status: &str, field: &str) -> String {
    let line = status.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
    line.unwrap_or_default().split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Polls until `check` returns a value, and panics after [`TIMEOUT`].
pub(crate) fn wait_for<T>(what: &str, mut check: impl FnMut() -> Option<T>) -> T {
    let end = Instant::now() + TIMEOUT;
    loop {
        if let Some(found) = check() {
            return found;
        }
        assert!(Instant::now() < end, "in vain: {what}");
        std::thread::sleep(Duration::from_millis(2));
    }
}

/// A temporary directory for one test.
pub(crate) struct Scratch(tempfile::TempDir);

impl Scratch {
    pub(crate) fn new() -> Self {
        Self(tempfile::tempdir().expect("a temporary directory"))
    }

    pub(crate) fn path(&self) -> &Path {
        self.0.path()
    }

    /// The path of `name` in the directory, as a string for arguments.
    pub(crate) fn at(&self, name: &str) -> String {
        self.path().join(name).to_str().expect("UTF-8").to_string()
    }

    /// Creates a FIFO in the directory. Opening it blocks until its other end is opened.
    pub(crate) fn pipe(&self, name: &str) -> String {
        let path = self.at(name);
        mkfifo(path.as_str(), Mode::S_IRWXU).expect("a pipe");
        path
    }
}

/// A small tmpfs for one test. It is mounted in a namespace of the test's thread and its child
/// processes, so nothing is left behind however the test ends.
pub(crate) struct SmallDisk {
    directory: Scratch,
}

impl SmallDisk {
    pub(crate) fn new(kib: u32) -> Self {
        let need = "mounting a tmpfs needs root: run the tests as root";
        let directory = Scratch::new();
        let (none, private) = (None::<&str>, MsFlags::MS_REC | MsFlags::MS_PRIVATE);
        unshare(CloneFlags::CLONE_NEWNS).expect(need);
        mount(none, "/", none, private, none).expect(need);
        let size = format!("size={kib}k,mode=755");
        let flags = MsFlags::empty();
        mount(Some("host-it"), directory.path(), Some("tmpfs"), flags, Some(&*size)).expect(need);
        Self { directory }
    }

    pub(crate) fn path(&self) -> &Path {
        self.directory.path()
    }

    pub(crate) fn at(&self, name: &str) -> String {
        self.directory.at(name)
    }

    /// Uses up all free space.
    pub(crate) fn fill(&self) {
        let _ = std::fs::write(self.path().join("ballast"), vec![0; 64 << 20]);
    }

    pub(crate) fn empty(&self) {
        let _ = std::fs::remove_file(self.path().join("ballast"));
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        let _ = umount2(self.directory.path(), MntFlags::MNT_DETACH);
    }
}
