//! The local machine: reads its load, drives its watchdog device, and resets it.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::fd::AsFd;

use nix::sys::reboot::{RebootMode, reboot};
use sansio::edge::{MachineLoad, Reset, WatchdogCommand};

use crate::sys;

/// Reads the load and memory use from `/proc`. Returns `None` if they cannot be read.
pub(crate) fn read_load() -> Option<MachineLoad> {
    let load = std::fs::read_to_string("/proc/loadavg").ok()?;
    let memory = std::fs::read_to_string("/proc/meminfo").ok()?;
    Some(MachineLoad {
        load_15min_hundredths: load_hundredths(&load)?,
        memory_used_percent: used_percent(&memory)?,
    })
}

/// Parses the 15-minute average, which is the third number in `/proc/loadavg` and has two decimals.
fn load_hundredths(text: &str) -> Option<u32> {
    let (whole, decimals) = text.split_whitespace().nth(2)?.split_once('.')?;
    let decimals: u32 = format!("{decimals:0<2}").get(..2)?.parse().ok()?;
    whole.parse::<u32>().ok()?.checked_mul(100)?.checked_add(decimals)
}

fn used_percent(text: &str) -> Option<u32> {
    let kib = |name: &str| -> Option<u64> {
        let line = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))?;
        line.split_whitespace().next()?.parse().ok()
    };
    let total = kib("MemTotal")?.checked_add(kib("SwapTotal")?)?;
    let free = kib("MemFree")?.checked_add(kib("SwapFree")?)?;
    u32::try_from(total.checked_sub(free)?.checked_mul(100)?.checked_div(total)?).ok()
}

/// The watchdog device, while it is open. Dropping it without [`WatchdogCommand::Close`]
/// deliberately leaves it armed, so that a daemon that dies resets the machine.
#[derive(Default)]
pub(crate) struct WatchdogDevice {
    device: Option<File>,
}

impl WatchdogDevice {
    pub(crate) fn apply(&mut self, command: &WatchdogCommand) {
        let done = match command {
            WatchdogCommand::Open { device, timeout_s } => self.open(device, *timeout_s),
            WatchdogCommand::SetTimeout { timeout_s } => self.set_timeout(*timeout_s),
            WatchdogCommand::Tickle => self.write(b"\0"),
            // The "magic close" character disarms the watchdog.
            WatchdogCommand::Close => {
                let written = self.write(b"V");
                self.device = None;
                written
            }
        };
        if let Err(error) = done {
            tracing::warn!("Watchdog device error: {error}");
        }
    }

    fn open(&mut self, device: &str, timeout_s: u32) -> io::Result<()> {
        let with_path =
            |error: io::Error| io::Error::new(error.kind(), format!("{device}: {error}"));
        self.device = Some(OpenOptions::new().write(true).open(device).map_err(with_path)?);
        tracing::info!("Watchdog {device} is now being tickled.");
        self.set_timeout(timeout_s)
    }

    fn set_timeout(&mut self, timeout_s: u32) -> io::Result<()> {
        let Some(device) = &self.device else { return Ok(()) };
        match sys::set_watchdog_timeout(device.as_fd(), timeout_s) {
            Ok(actual) if actual == timeout_s => Ok(()),
            Ok(actual) => {
                tracing::warn!(
                    "The watchdog device uses a timeout of {actual} seconds instead of {timeout_s}"
                );
                Ok(())
            }
            Err(errno) => Err(io::Error::other(format!("cannot set the timeout: {errno}"))),
        }
    }

    fn write(&mut self, byte: &[u8]) -> io::Result<()> {
        self.device.as_mut().map_or(Ok(()), |device| device.write_all(byte))
    }
}

/// A letter written to this file triggers the kernel's SysRq function of that name.
const SYSRQ_TRIGGER: &str = "/proc/sysrq-trigger";
/// The initial PID namespace, which has a fixed inode number (`PROC_PID_INIT_INO`).
const INITIAL_PID_NAMESPACE: &str = "pid:[4026531836]";

/// Whether this process runs outside any container. In a container, reboot(2) ends only the
/// container, but SysRq would take down its host.
fn is_outside_container() -> bool {
    std::fs::read_link("/proc/self/ns/pid")
        .is_ok_and(|namespace| namespace.as_os_str() == INITIAL_PID_NAMESPACE)
}

/// How long [`sync_disks`] waits.
const SYNC_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(10);

/// Flushes the kernel's caches to disk. This runs on a thread with a timeout, because a disk may
/// hang.
pub(crate) fn sync_disks() {
    let (done, finished) = std::sync::mpsc::channel();
    let sync = move || {
        nix::unistd::sync();
        let _ = done.send(());
    };
    let started = std::thread::Builder::new().name("sync".into()).spawn(sync);
    if started.is_err() || finished.recv_timeout(SYNC_TIMEOUT).is_err() {
        tracing::warn!("Could not flush all data to disk in time");
    }
}

/// Reboots, powers off or crashes the machine. It flushes nothing, because that could hang.
pub(crate) fn reset(how: Reset) {
    let (mode, key) = match how {
        Reset::Reboot => (RebootMode::RB_AUTOBOOT, None),
        Reset::PowerOff => (RebootMode::RB_POWER_OFF, None),
        Reset::RebootNow => (RebootMode::RB_AUTOBOOT, Some(b"b")),
        Reset::PowerOffNow => (RebootMode::RB_POWER_OFF, Some(b"o")),
        Reset::CrashNow => (RebootMode::RB_AUTOBOOT, Some(b"c")),
    };
    if let Some(key) = key.filter(|_| is_outside_container())
        && let Err(error) = std::fs::write(SYSRQ_TRIGGER, key)
    {
        tracing::warn!("Cannot write to {SYSRQ_TRIGGER}: {error}");
    }
    // reboot(2) returns only if it fails.
    let Err(errno) = reboot(mode);
    tracing::error!("Cannot reboot or power off this node ({how:?}): {errno}");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kernel_s_files_are_read() {
        assert_eq!(load_hundredths("0.20 1.18 12.05 1/128 3"), Some(1205));
        assert_eq!(load_hundredths("0.20 1.18"), None);
        let memory = "MemTotal:  1000 kB\nMemFree: 250 kB\nSwapTotal: 0 kB\nSwapFree: 0 kB\n";
        assert_eq!(used_percent(memory), Some(75));
        assert_eq!(used_percent("MemTotal: 0 kB\n"), None);
        assert!(read_load().is_some_and(|machine| machine.memory_used_percent <= 100));
    }

    #[test]
    fn the_watchdog_is_tickled_and_disarmed_only_while_open() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("dog");
        std::fs::write(&path, "").unwrap();
        let mut watchdog = WatchdogDevice::default();
        let device = path.display().to_string();
        watchdog.apply(&WatchdogCommand::Tickle);
        watchdog.apply(&WatchdogCommand::Open { device, timeout_s: 6 });
        watchdog.apply(&WatchdogCommand::Tickle);
        watchdog.apply(&WatchdogCommand::Close);
        watchdog.apply(&WatchdogCommand::Tickle);
        assert_eq!(std::fs::read(&path).unwrap(), b"\0V");
    }
}
