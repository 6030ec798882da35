//! A lab leaves nothing behind on the host, whichever of its processes is killed.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::os::fd::AsRawFd;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use lab::layout::{self, MachineLock, RunDir};
use lab::{Kind, Lab, Spec, procs};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::support::{program, require, wait_for};

const NAMESPACE_KINDS: [&str; 5] = ["pid", "net", "mnt", "ipc", "uts"];
const TIMEOUT: Duration = Duration::from_secs(60);

/// The host resources that a running lab uses.
struct LabFootprint {
    dir: RunDir,
    /// Each namespace is held open, because the kernel reuses the inode number of a destroyed
    /// namespace, possibly for another lab.
    namespaces: BTreeMap<PathBuf, File>,
}

impl LabFootprint {
    /// Collects the namespaces of the hub and its descendants, except the host's own.
    fn of(dir: RunDir) -> Self {
        let hub: i32 = fs::read_to_string(dir.path().join("hub.pid")).unwrap().parse().unwrap();
        let own: BTreeSet<PathBuf> = namespaces_of(std::process::id().cast_signed());
        let below = |pid: &i32| *pid == hub || procs::descends_from(*pid, hub);
        let processes = procs::all().into_iter().filter(below);
        let namespaces: BTreeMap<PathBuf, File> =
            processes.flat_map(held_namespaces_of).filter(|(ns, _)| !own.contains(ns)).collect();
        // Two nodes and the hub, each with all five kinds.
        assert!(namespaces.len() >= 15, "{namespaces:?}");
        LabFootprint { dir, namespaces }
    }

    /// Describes the lab's processes, namespaces, mounts, cgroups and directory that still exist.
    fn leftovers(&self) -> Vec<String> {
        let path = self.dir.path().display().to_string();
        let mut leftovers = Vec::new();
        for pid in procs::all() {
            if procs::cmdline(pid).contains(&path) {
                leftovers.push(format!("process {pid} {:?}", procs::cmdline(pid)));
            }
            leftovers.extend(
                namespaces_of(pid)
                    .iter()
                    .filter(|ns| self.namespaces.contains_key(*ns))
                    .map(|ns| format!("{} of {pid} {:?}", ns.display(), procs::cmdline(pid))),
            );
        }
        let mounts = fs::read_to_string("/proc/self/mountinfo").unwrap();
        leftovers.extend(mounts.lines().filter(|l| l.contains(&path)).map(String::from));
        for group in ["", "unified", "systemd"] {
            let groups = fs::read_dir(PathBuf::from("/sys/fs/cgroup").join(group));
            let groups = groups.into_iter().flatten().filter_map(Result::ok);
            let names = groups.map(|g| g.file_name().to_string_lossy().into_owned());
            leftovers.extend(
                names.filter(|n| n.starts_with(&format!("systole-lab-{}-", self.dir.name()))),
            );
        }
        if self.dir.path().exists() {
            leftovers.push(path);
        }
        leftovers
    }

    fn assert_gone(&self) {
        wait_for("the end of everything", TIMEOUT, || self.leftovers().is_empty());
        for link in fs::read_dir("/sys/class/net").unwrap().filter_map(Result::ok) {
            let name = link.file_name().to_string_lossy().into_owned();
            assert!(!name.starts_with("n1e") && !name.starts_with("n2e"), "{name} is on the host");
        }
    }
}

fn namespaces_of(pid: i32) -> BTreeSet<PathBuf> {
    NAMESPACE_KINDS.iter().filter_map(|kind| procs::namespace(pid, kind)).collect()
}

fn held_namespaces_of(pid: i32) -> impl Iterator<Item = (PathBuf, File)> {
    NAMESPACE_KINDS.iter().filter_map(move |kind| {
        let file = File::open(format!("/proc/{pid}/ns/{kind}")).ok()?;
        Some((fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd())).ok()?, file))
    })
}

fn kill_9(pid: i32) {
    kill(Pid::from_raw(pid), Signal::SIGKILL).unwrap();
}

/// Starts a lab with a running cluster, detached from the test process.
fn start_detached(name: &str, kind: Kind) -> (LabFootprint, Lab) {
    let mut up = Command::new(program());
    up.args(["up", "2", "--name", name, "--kind", &kind.to_string()]).stdout(Stdio::null());
    assert!(up.status().unwrap().success());
    let lab = Lab::open(name).unwrap();
    (LabFootprint::of(lab.dir().clone()), lab)
}

fn unique(name: &str) -> String {
    format!("{name}-{}", std::process::id())
}

fn parent_of_hub(lab: &Lab) -> i32 {
    procs::parent(lab.hub_pid().unwrap()).unwrap()
}

#[test]
fn the_owner_is_killed() {
    require(Kind::Light);
    let _machine = MachineLock::acquire().unwrap();
    let name = unique("owner");
    let mut owner = Command::new(program());
    // The owner is killed while it is still waiting for the cluster to come up.
    owner.args(["up", "2", "--name", &name]).stdout(Stdio::null());
    let mut owner = owner.spawn().unwrap();
    let dir = RunDir::named(&name).unwrap();
    let node_processes = || {
        let pid = fs::read_to_string(dir.path().join("hub.pid")).ok().and_then(|p| p.parse().ok());
        pid.is_some_and(|hub| {
            let corosyncs = procs::all().into_iter().filter(|pid| {
                procs::exe(*pid).is_some_and(|exe| exe.ends_with("corosync"))
                    && procs::descends_from(*pid, hub)
            });
            corosyncs.count() == 2
        })
    };
    wait_for("corosync on both nodes", TIMEOUT, node_processes);
    let footprint = LabFootprint::of(dir);
    owner.kill().unwrap();
    owner.wait().unwrap();
    footprint.assert_gone();
}

#[test]
fn the_hub_is_killed() {
    require(Kind::Light);
    let _machine = MachineLock::acquire().unwrap();
    let (footprint, lab) = start_detached(&unique("hub"), Kind::Light);
    kill_9(lab.hub_pid().unwrap());
    footprint.assert_gone();
}

#[test]
fn the_keeper_is_killed_and_the_next_start_cleans() {
    require(Kind::Light);
    let _machine = MachineLock::acquire().unwrap();
    let (footprint, lab) = start_detached(&unique("keeper"), Kind::Light);
    kill_9(parent_of_hub(&lab));
    // The lab's processes exit at once, so none remains to remove its directory.
    wait_for("the end of its processes", TIMEOUT, || !footprint.dir.is_alive());
    let next = Lab::start(program(), None, Spec::new(1)).unwrap();
    assert!(!footprint.dir.path().exists());
    drop(next);
    footprint.assert_gone();
}

#[test]
fn all_of_a_lab_is_killed_at_once_and_clean_removes_it() {
    require(Kind::Light);
    let _machine = MachineLock::acquire().unwrap();
    let (footprint, lab) = start_detached(&unique("all"), Kind::Light);
    let keeper = parent_of_hub(&lab);
    kill_9(keeper);
    let _ = kill(Pid::from_raw(lab.hub_pid().unwrap()), Signal::SIGKILL);
    wait_for("the keeper's end", TIMEOUT, || !footprint.dir.is_alive());
    let clean = Command::new(program()).arg("clean").status().unwrap();
    assert!(clean.success());
    footprint.assert_gone();
}

#[test]
fn a_lab_that_is_taken_down_leaves_nothing() {
    require(Kind::Light);
    let _machine = MachineLock::acquire().unwrap();
    let (footprint, lab) = start_detached(&unique("down"), Kind::Light);
    lab.down().unwrap();
    footprint.assert_gone();
    assert!(layout::labs().unwrap().iter().all(|l| l.name() != footprint.dir.name()));
}

#[test]
fn full_nodes_leave_nothing_either() {
    require(Kind::Full);
    let _machine = MachineLock::acquire().unwrap();
    let (footprint, lab) = start_detached(&unique("full"), Kind::Full);
    kill_9(lab.hub_pid().unwrap());
    footprint.assert_gone();
}
