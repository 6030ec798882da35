//! Names, programs, services and processes for the tests.

pub(crate) mod logs;
mod process;
mod programs;
pub(crate) mod raw;
mod service;

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use qb_ipc::{ConnectOptions, Naming, ServerConfig, Transport};

pub(crate) use process::{Forked, ROOT, UNKNOWN_USER, User, haclient, hacluster, member, run_as};
pub(crate) use programs::{Program, c_client, c_server, compiled};
pub(crate) use service::{Log, Service, serve};

/// Body bytes that the C programs can compute too.
pub(crate) fn pattern(seed: u32, len: usize) -> Vec<u8> {
    (0..len)
        .map(|at| {
            let at = at as u32;
            (seed.wrapping_mul(31).wrapping_add(at.wrapping_mul(7)).wrapping_add(at >> 8)) as u8
        })
        .collect()
}

pub(crate) const ASK_EVENTS: i32 = 1000;
pub(crate) const ASK_FLOW: i32 = 1001;
pub(crate) const ASK_CLOSE: i32 = 1002;
pub(crate) const ASK_DIE: i32 = 1003;
pub(crate) const ECHO_ERROR: i32 = 7;

/// A service name that no other test uses.
pub(crate) fn unique(stem: &str) -> String {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    let count = COUNT.fetch_add(1, Ordering::Relaxed);
    format!("t-{stem}-{}-{count}", std::process::id())
}

/// A temporary directory in `/dev/shm`, which separates one service's files from those of other
/// tests.
pub(crate) struct TempShmDir(pub(crate) PathBuf);

impl TempShmDir {
    pub(crate) fn new() -> Self {
        let path = Path::new("/dev/shm").join(unique("dir"));
        std::fs::create_dir(&path).unwrap();
        std::fs::set_permissions(&path, PermissionsExt::from_mode(0o755)).unwrap();
        Self(path)
    }

    pub(crate) fn entries(&self) -> Vec<PathBuf> {
        std::fs::read_dir(&self.0).unwrap().map(|e| e.unwrap().path()).collect()
    }
}

impl Drop for TempShmDir {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// Waits for a condition, with a timeout that allows for a slow machine.
pub(crate) fn eventually(what: &str, mut condition: impl FnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while !condition() {
        assert!(Instant::now() < deadline, "not within a minute: {what}");
        std::thread::sleep(Duration::from_millis(2));
    }
}

/// The tests switch users, which only root can do.
pub(crate) fn need_root() {
    let root = nix::unistd::geteuid().is_root();
    assert!(root, "these tests become other users: run them as root");
}

/// The connection directories of the server `pid` in `/dev/shm`.
pub(crate) fn directories_of(pid: u32) -> Vec<PathBuf> {
    let entries = std::fs::read_dir("/dev/shm").unwrap().flatten();
    let prefix = format!("qb-{pid}-");
    entries
        .filter(|e| e.file_name().to_string_lossy().starts_with(&prefix))
        .map(|e| e.path())
        .collect()
}

/// A service with an abstract name, regardless of this machine's setting.
pub(crate) fn config(name: &str, transport: Transport) -> ServerConfig {
    ServerConfig { transport, naming: Naming::Abstract, ..ServerConfig::new(name) }
}

/// Like [`config`], but with its connection directories in `dir`.
pub(crate) fn config_in(name: &str, transport: Transport, dir: &TempShmDir) -> ServerConfig {
    ServerConfig { shm_root: dir.0.clone(), ..config(name, transport) }
}

/// The client options that match [`config`].
pub(crate) fn options(max_msg_size: u32) -> ConnectOptions {
    ConnectOptions { naming: Naming::Abstract, ..ConnectOptions::new(max_msg_size) }
}

/// Runs an asynchronous test.
pub(crate) fn block_on<T>(future: impl Future<Output = T>) -> T {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.enable_all().build().unwrap().block_on(future)
}

pub(crate) const LONG: Option<Duration> = Some(Duration::from_secs(20));

/// Both transports, with the C server's argument for each.
pub(crate) const TRANSPORTS: [(Transport, &str); 2] =
    [(Transport::Shm, "shm"), (Transport::Socket, "socket")];
