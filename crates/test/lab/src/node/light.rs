//! A light node runs on the host's file system. It has its own /etc, /var, /root, /run, /tmp and
//! /dev/shm, and an overlay on /usr for the programs that the lab replaces.

use std::fs;
use std::io::Write;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use nix::sys::wait::waitpid;
use nix::unistd::Pid;

use super::{HANDSHAKE_UP, REBOOT_EXIT_CODE, notify_hub};
use crate::hub::state_roots;
use crate::layout::RunDir;
use crate::{NODE_PROGRAM, NODE_SHARE};

/// The signal that a PID namespace's init process appears to die from after a reboot(2) in it.
const REBOOT_SIGNAL: i32 = libc::SIGHUP;

/// Runs in the monitor: starts the node's init process and waits for it to exit.
pub(super) fn run(dir: &RunDir, node: u32) -> Result<(), String> {
    let namespaces = CloneFlags::CLONE_NEWPID | CloneFlags::CLONE_NEWUTS | CloneFlags::CLONE_NEWIPC;
    unshare(namespaces).map_err(|e| format!("namespaces: {e}"))?;
    let program = std::env::current_exe().map_err(|e| e.to_string())?;
    let mut command = Command::new(program);
    command.arg("__init").arg(dir.path()).arg(node.to_string()).stdin(Stdio::null());
    let mut child = command.spawn().map_err(|e| format!("pid 1: {e}"))?;
    // The init process inherits stdout, and sends "up" to the hub itself.
    let status = child.wait().map_err(|e| e.to_string())?;
    if status.signal() == Some(REBOOT_SIGNAL) {
        std::process::exit(REBOOT_EXIT_CODE);
    }
    Ok(())
}

/// Pid 1 of the node: `lab __init DIR NODE`.
pub(crate) fn init(dir: &RunDir, node: u32) -> Result<(), String> {
    mount_file_systems(dir, node)?;
    nix::unistd::sethostname(format!("n{node}")).map_err(|e| format!("hostname: {e}"))?;
    let mut probe = background_command("/var/log/lab-probe.log")?;
    probe.arg0("lab-probe").arg("__probe");
    probe.spawn().map_err(|e| format!("probe: {e}"))?;
    if Path::new(NODE_SHARE).join("autostart").join(format!("n{node}")).exists() {
        let mut stack = background_command("/var/log/lab-stack.log")?;
        stack.args(["__stack", "boot"]);
        stack.spawn().map_err(|e| format!("stack: {e}"))?;
    }
    notify_hub(HANDSHAKE_UP)?;
    release_stdout();
    loop {
        // Reap orphans. waitpid fails at once while there are no children, so poll in that case.
        if waitpid(Pid::from_raw(-1), None).is_err() {
            std::thread::sleep(std::time::Duration::from_millis(100));
        }
    }
}

/// Builds a command for the `lab` binary that runs in its own process group and logs to a file.
fn background_command(log: &str) -> Result<Command, String> {
    let log = fs::File::options().create(true).append(true).open(log);
    let log = log.map_err(|e| e.to_string())?;
    let mut command = Command::new(NODE_PROGRAM);
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
    command.env_clear().envs(super::stack::ENVIRONMENT.iter().copied()).process_group(0);
    Ok(command)
}

fn release_stdout() {
    let _ = std::io::stdout().flush();
    if let Ok(null) = fs::File::options().write(true).open("/dev/null") {
        let _ = nix::unistd::dup2_stdout(null);
    }
}

fn mount_file_systems(dir: &RunDir, node: u32) -> Result<(), String> {
    let home = dir.node(node);
    let (own, common) = (home.join("layer/usr"), dir.layer().join("usr"));
    for part in ["etc", "var", "root", "usr"] {
        let (upper, work) = (home.join("upper").join(part), home.join("work").join(part));
        fs::create_dir_all(&work).map_err(|e| e.to_string())?;
        let above: &[&Path] = if part == "usr" { &[&own, &common] } else { &[] };
        overlay(&PathBuf::from("/").join(part), above, (&upper, &work))?;
    }
    for path in state_roots() {
        // Current packages do not create all of these. The mount point goes into the node's
        // overlay.
        let target = PathBuf::from("/").join(path);
        fs::create_dir_all(&target).map_err(|e| format!("{}: {e}", target.display()))?;
        bind(&home.join("disk").join(path), &target)?;
    }
    // The share stays reachable after the mounts below, because `layout::root` is outside them.
    let share = dir.share();
    for (path, mode) in [("/run", "mode=755"), ("/tmp", "mode=1777"), ("/dev/shm", "mode=1777")] {
        new_mount("tmpfs", Path::new(path), Some(mode))?;
    }
    for path in ["/run/lock", "/run/resource-agents", "/run/crm", NODE_SHARE] {
        fs::create_dir_all(path).map_err(|e| format!("{path}: {e}"))?;
    }
    chown_run_crm()?;
    bind(&share, Path::new(NODE_SHARE))?;
    super::host_mounts::make_read_only(&writable_mounts())?;
    new_mount("proc", Path::new("/proc"), None)?;
    new_mount("sysfs", Path::new("/sys"), None)?;
    protect_kernel()
}

/// Pacemaker's daemons write to /run/crm as `hacluster`.
fn chown_run_crm() -> Result<(), String> {
    let failed = |e: nix::Error| format!("/run/crm: {e}");
    let user = nix::unistd::User::from_name("hacluster").map_err(failed)?;
    let user = user.ok_or("no user hacluster: is the package pacemaker installed?")?;
    nix::unistd::chown("/run/crm", Some(user.uid), Some(user.gid)).map_err(failed)
}

/// The directories that the lab binds into a node from the host's disk; they stay writable.
fn writable_mounts() -> Vec<PathBuf> {
    let state = state_roots().map(|path| Path::new("/").join(path));
    state.chain([PathBuf::from(NODE_SHARE)]).collect()
}

/// Keeps a panicking node from rebooting the host, and any node from changing the host's sysctls.
/// The sysctls of its own network namespace stay writable.
fn protect_kernel() -> Result<(), String> {
    if Path::new("/proc/sysrq-trigger").exists() {
        bind(Path::new("/dev/null"), Path::new("/proc/sysrq-trigger"))?;
    }
    let settings = Path::new("/proc/sys");
    bind(settings, settings)?;
    let net = Path::new("/proc/sys/net");
    bind(net, net)?;
    remount(settings, MsFlags::MS_BIND | MsFlags::MS_REMOUNT | MsFlags::MS_RDONLY)
}

fn overlay(target: &Path, above: &[&Path], (upper, work): (&Path, &Path)) -> Result<(), String> {
    let lower: Vec<String> =
        above.iter().chain([&target]).map(|dir| dir.display().to_string()).collect();
    let (lower, upper, work) = (lower.join(":"), upper.display(), work.display());
    let options = format!("lowerdir={lower},upperdir={upper},workdir={work}");
    new_mount("overlay", target, Some(&options))
}

fn new_mount(kind: &str, target: &Path, options: Option<&str>) -> Result<(), String> {
    mount(Some(kind), target, Some(kind), MsFlags::empty(), options)
        .map_err(|e| format!("cannot mount {kind} on {} ({options:?}): {e}", target.display()))
}

fn bind(from: &Path, to: &Path) -> Result<(), String> {
    let none = None::<&Path>;
    mount(Some(from), to, none, MsFlags::MS_BIND, none)
        .map_err(|e| format!("cannot bind {} to {}: {e}", from.display(), to.display()))
}

pub(super) fn remount(target: &Path, flags: MsFlags) -> Result<(), String> {
    let none = None::<&Path>;
    mount(none, target, none, flags, none)
        .map_err(|e| format!("cannot remount {}: {e}", target.display()))
}
