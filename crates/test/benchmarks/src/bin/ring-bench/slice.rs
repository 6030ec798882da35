//! The time slice of round-robin real-time processes, a setting of the machine.

use std::fs;
use std::process::{Child, Command, Stdio};

const FILE: &str = "/proc/sys/kernel/sched_rr_timeslice_ms";

/// Another time slice for as long as this lives. A child waits for the end of a
/// pipe and sets the old one again, also when this process is killed.
pub(crate) struct Slice {
    keeper: Child,
}

impl Slice {
    /// The slice that is set now.
    pub(crate) fn now() -> Result<u32, String> {
        let text = fs::read_to_string(FILE).map_err(|e| format!("{FILE}: {e}"))?;
        text.trim().parse().map_err(|_| format!("{FILE}: \"{}\"", text.trim()))
    }

    /// Sets another one.
    pub(crate) fn set(ms: u32) -> Result<Self, String> {
        let before = Self::now()?;
        let mut command = Command::new("setsid");
        command.args(["sh", "-c", "cat; echo \"$1\" > \"$2\"", "slice"]);
        command.arg(before.to_string()).arg(FILE).stdin(Stdio::piped()).stdout(Stdio::null());
        let keeper = command.spawn().map_err(|e| format!("setsid: {e}"))?;
        let this = Self { keeper };
        fs::write(FILE, ms.to_string()).map_err(|e| format!("{FILE}: {e}"))?;
        Ok(this)
    }
}

impl Drop for Slice {
    fn drop(&mut self) {
        drop(self.keeper.stdin.take());
        let _ = self.keeper.wait();
    }
}
