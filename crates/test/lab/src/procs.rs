//! Reads process information from /proc.

use std::fs;
use std::path::PathBuf;
use std::time::{Duration, Instant};

pub type Pid = i32;

/// The shortest interval at which waits in the lab poll.
pub const POLL_INTERVAL: Duration = Duration::from_millis(20);
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Polls until `done` returns true. Returns `false` on timeout.
///
/// A slow predicate is polled less often, so that many waiting nodes do not starve their daemons.
pub fn wait_until(timeout: Duration, mut done: impl FnMut() -> bool) -> bool {
    let end = Instant::now() + timeout;
    loop {
        let began = Instant::now();
        if done() {
            return true;
        }
        if Instant::now() >= end {
            return false;
        }
        std::thread::sleep((began.elapsed() * 2).clamp(POLL_INTERVAL, MAX_POLL_INTERVAL));
    }
}

/// Every process that this process can see.
pub fn all() -> Vec<Pid> {
    let entries = fs::read_dir("/proc").into_iter().flatten().filter_map(Result::ok);
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect()
}

/// The arguments of a process, including the program name.
pub fn cmdline(pid: Pid) -> Vec<String> {
    let bytes = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    let words = bytes.split(|b| *b == 0).map(|w| String::from_utf8_lossy(w).into_owned());
    words.filter(|w| !w.is_empty()).collect()
}

/// The path of a process's executable, in its own mount namespace.
pub fn exe(pid: Pid) -> Option<PathBuf> {
    fs::read_link(format!("/proc/{pid}/exe")).ok()
}

/// A path that leads to a process's root directory, with the mounts of its namespace.
pub fn root(pid: Pid) -> PathBuf {
    PathBuf::from(format!("/proc/{pid}/root"))
}

/// The identity of one of a process's namespaces, such as `pid:[4026531836]`.
pub fn namespace(pid: Pid, kind: &str) -> Option<PathBuf> {
    fs::read_link(format!("/proc/{pid}/ns/{kind}")).ok()
}

/// All processes in the same pid namespace as `leader`, in order.
pub fn in_namespace_of(leader: Pid) -> Vec<Pid> {
    let Some(wanted) = namespace(leader, "pid") else { return Vec::new() };
    let mut found = all();
    found.retain(|pid| namespace(*pid, "pid").as_ref() == Some(&wanted));
    found.sort_unstable();
    found
}

/// One field of /proc/PID/status.
pub fn status_field(pid: Pid, name: &str) -> Option<String> {
    let text = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let line = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))?;
    Some(line.trim().to_string())
}

pub fn parent(pid: Pid) -> Option<Pid> {
    status_field(pid, "PPid")?.parse().ok()
}

/// Whether a process was forked and has not called `exec` since.
pub fn is_fork(pid: Pid) -> bool {
    const PF_FORKNOEXEC: u64 = 0x40;
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    // The flags are the seventh field after the name, which can contain any character.
    let flags = stat.rsplit_once(')').and_then(|(_, fields)| fields.split_whitespace().nth(6));
    flags.and_then(|flags| flags.parse::<u64>().ok()).is_some_and(|f| f & PF_FORKNOEXEC != 0)
}

/// Whether a process is PID 1 of a nested PID namespace.
pub fn is_namespace_init(pid: Pid) -> bool {
    let ids = status_field(pid, "NSpid").unwrap_or_default();
    let ids: Vec<&str> = ids.split_whitespace().collect();
    ids.len() > 1 && ids.last() == Some(&"1")
}

pub fn descends_from(pid: Pid, ancestor: Pid) -> bool {
    let mut at = pid;
    while let Some(up) = parent(at).filter(|up| *up > 0) {
        if up == ancestor {
            return true;
        }
        at = up;
    }
    false
}

/// The letter for a process's state, such as R, S, D, T or Z.
pub fn state(pid: Pid) -> Option<char> {
    status_field(pid, "State")?.chars().next()
}
