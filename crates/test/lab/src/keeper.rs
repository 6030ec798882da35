//! The keeper is the only process of a lab in the host's namespaces. It starts the hub in a new PID
//! namespace, kills it when the lab's owner dies, and cleans up after it.

use std::fs::{self, File};
use std::io::Read;
use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::thread;

use nix::sched::{CloneFlags, unshare};
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, setsid};

use crate::layout::RunDir;

/// The byte that the owner sends to leave the lab running after it exits.
pub(crate) const DETACH: u8 = b'd';

/// Runs until the hub exits. stdin is the lifeline from the owner. The hub inherits stdout for its
/// status line.
pub(crate) fn main(dir: &RunDir) -> Result<(), String> {
    // Leave the terminal's session. Ctrl-C must reach only the owner, whose exit stops the lab.
    let _ = setsid();
    let _lock = acquire_lock(dir).map_err(|e| format!("{}: {e}", dir.lock().display()))?;
    let hub = mpsc::channel();
    // This must precede unshare, after which the process cannot create threads.
    thread::spawn(move || watch_owner(&hub.1));
    unshare(CloneFlags::CLONE_NEWPID).map_err(|e| format!("pid namespace: {e}"))?;
    let program = std::env::current_exe().map_err(|e| e.to_string())?;
    let mut command = Command::new(program);
    command.arg("__hub").arg(dir.path()).stdin(Stdio::piped());
    let mut child = command.spawn().map_err(|e| format!("cannot start the hub: {e}"))?;
    let pid = i32::try_from(child.id()).map_err(|e| e.to_string())?;
    fs::write(dir.hub_pid(), pid.to_string()).map_err(|e| e.to_string())?;
    let _ = hub.0.send(pid);
    // The other end of the hub's stdin stays open in this process.
    let lifeline = child.stdin.take();
    let _ = child.wait();
    drop(lifeline);
    dir.remove()
}

/// Takes the lab's lock. The file is locked before it gets its final name, because any process that
/// finds it unlocked may remove the lab.
fn acquire_lock(dir: &RunDir) -> std::io::Result<File> {
    let unnamed = dir.path().join("lock.new");
    let lock = File::create(&unnamed)?;
    lock.lock()?;
    fs::rename(&unnamed, dir.lock())?;
    Ok(lock)
}

/// Kills the hub when the owner exits, unless the owner has detached.
fn watch_owner(hub: &mpsc::Receiver<i32>) {
    let mut byte = [0];
    let read_result = std::io::stdin().read(&mut byte);
    if matches!(read_result, Ok(1)) && byte[0] == DETACH {
        return;
    }
    if let Ok(pid) = hub.recv() {
        let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
    }
}
