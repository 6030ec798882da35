//! Finds processes in `/proc`. A host also sees the processes of its containers, which may run
//! a cluster of their own; these are never returned.

use std::collections::BTreeMap;
use std::path::Path;

/// The daemons with this name that run as root, without their forks. Any user can call this.
pub fn root_daemons_named(name: &str) -> Vec<u32> {
    find(Path::new("/proc"), name)
}

/// The daemons of the caller's own user that have this name, without their forks. The kernel
/// keeps the first 15 bytes of a name.
pub fn own_daemons_named(name: &str) -> Vec<u32> {
    let uid = nix::unistd::getuid().as_raw();
    matching(Path::new("/proc"), |process, _| process.name == name && process.uid == uid)
}

/// The processes that run `program`, without their forks. A program without a slash is matched by
/// process name, and the process must then run as root.
pub(crate) fn find(proc: &Path, program: &str) -> Vec<u32> {
    matching(proc, |process, directory| match program.contains('/') {
        true => executes(directory, program),
        false => process.name == program && process.uid == 0,
    })
}

fn matching(proc: &Path, is_match: impl Fn(&ProcessInfo, &Path) -> bool) -> Vec<u32> {
    let own = ProcessInfo::read(&proc.join("self"));
    let entries = std::fs::read_dir(proc).into_iter().flatten().flatten();
    let parents: BTreeMap<u32, u32> = entries
        .filter_map(|entry| {
            let (pid, directory) = (entry.file_name().to_str()?.parse().ok()?, entry.path());
            let process =
                ProcessInfo::read(&directory).filter(|found| is_match(found, &directory))?;
            own.as_ref()
                .is_none_or(|own| process.is_on_same_node(own))
                .then_some((pid, process.parent))
        })
        .collect();
    parents
        .iter()
        .filter(|(_, parent)| !parents.contains_key(parent))
        .map(|(pid, _)| *pid)
        .collect()
}

/// Whether the process runs `program`, even if a package upgrade has since deleted the file.
fn executes(directory: &Path, program: &str) -> bool {
    let Ok(file) = std::fs::read_link(directory.join("exe")) else { return false };
    let file = file.to_string_lossy();
    file.strip_suffix(" (deleted)").unwrap_or(&file) == program
}

struct ProcessInfo {
    name: String,
    parent: u32,
    uid: u32,
    /// How many nested PID namespaces the process is in. Unlike the namespace links, any user can
    /// read this.
    depth: usize,
    /// The process's PID and network namespaces. Each is `None` if its link cannot be read.
    namespaces: [Option<std::path::PathBuf>; 2],
}

impl ProcessInfo {
    /// Returns `None` if the process has exited.
    fn read(directory: &Path) -> Option<Self> {
        let status = std::fs::read(directory.join("status")).ok()?;
        let status = String::from_utf8_lossy(&status);
        let field = |name: &str| status.lines().find_map(|line| line.strip_prefix(name));
        if field("State:")?.trim_start().starts_with(['Z', 'X']) {
            return None;
        }
        Some(Self {
            name: field("Name:")?.trim().to_owned(),
            parent: field("PPid:")?.trim().parse().ok()?,
            uid: field("Uid:")?.split_whitespace().next()?.parse().ok()?,
            depth: field("NSpid:").map_or(1, |pids| pids.split_whitespace().count()),
            namespaces: ["ns/pid", "ns/net"].map(|ns| std::fs::read_link(directory.join(ns)).ok()),
        })
    }

    /// Whether both processes run on the same cluster node, and not in different containers.
    fn is_on_same_node(&self, other: &Self) -> bool {
        let mut pairs = self.namespaces.iter().zip(&other.namespaces);
        self.depth == other.depth && pairs.all(|(a, b)| a.is_none() || b.is_none() || a == b)
    }
}

/// The fields of `/proc/PID/stat` that are needed here.
pub(crate) struct ProcStat {
    state: u8,
    pub(crate) parent: i32,
    pub(crate) group: i32,
    pub(crate) session: i32,
    pub(crate) started: u64,
}

impl ProcStat {
    pub(crate) fn of(pid: i32) -> Option<Self> {
        let text = std::fs::read(format!("/proc/{pid}/stat")).ok()?;
        // The name may contain any character, including spaces and parentheses.
        let end = text.iter().rposition(|byte| *byte == b')')?;
        let text = String::from_utf8_lossy(&text[end + 1..]).into_owned();
        let fields: Vec<&str> = text.split_ascii_whitespace().collect();
        Some(Self {
            state: *fields.first()?.as_bytes().first()?,
            parent: fields.get(1)?.parse().ok()?,
            group: fields.get(2)?.parse().ok()?,
            session: fields.get(3)?.parse().ok()?,
            started: fields.get(19)?.parse().ok()?,
        })
    }

    /// Whether this is the process that started at `started`, and it is not a zombie.
    pub(crate) fn is_alive_since(&self, started: u64) -> bool {
        self.started == started && !matches!(self.state, b'Z' | b'X')
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    fn put(proc: &tempfile::TempDir, pid: &str, exe: &str, status: &str, net: &str) {
        let directory = proc.path().join(pid);
        std::fs::create_dir_all(directory.join("ns")).unwrap();
        symlink(exe, directory.join("exe")).unwrap();
        symlink(net, directory.join("ns/net")).unwrap();
        // The first line of each name counts, so `status` overrides these.
        let defaults = "Name:\tx\nState:\tS (sleeping)\nPPid:\t1\nUid:\t0\t0\t0\t0\nNSpid:\t5\n";
        std::fs::write(directory.join("status"), format!("{status}\n{defaults}")).unwrap();
    }

    #[test]
    fn a_program_is_found_without_its_forks_and_without_containers() {
        let proc = tempfile::tempdir().unwrap();
        put(&proc, "self", "/usr/sbin/pacemakerd", "", "net:[1]");
        put(&proc, "30", "/usr/sbin/x (deleted)", "Uid:\t7\t7\t7\t7", "net:[1]");
        put(&proc, "7", "/usr/sbin/x", "", "net:[1]");
        put(&proc, "8", "/usr/sbin/x", "PPid:\t7", "net:[1]");
        put(&proc, "9", "/usr/sbin/xy", "Name:\txy", "net:[1]");
        put(&proc, "11", "/usr/sbin/x", "NSpid:\t11\t2", "net:[1]");
        put(&proc, "12", "/usr/sbin/x", "", "net:[2]");
        put(&proc, "13", "/usr/sbin/x", "State:\tZ (zombie)", "net:[1]");
        std::fs::create_dir(proc.path().join("10")).unwrap();
        assert_eq!(find(proc.path(), "/usr/sbin/x"), [7, 30]);
        assert_eq!(find(proc.path(), "x"), [7]);
        assert_eq!(find(proc.path(), "/usr/sbin/z"), [0; 0]);
    }
}
