//! The machine itself: how it is, its watchdog, its end.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::fd::AsFd;

use nix::sys::reboot::{RebootMode, reboot};
use sansio::edge::{Machine, Reset, Watchdog};

use crate::sys;

/// Reads load and memory from the kernel; None when it does not tell.
pub(crate) fn read() -> Option<Machine> {
    let load = std::fs::read_to_string("/proc/loadavg").ok()?;
    let memory = std::fs::read_to_string("/proc/meminfo").ok()?;
    Some(Machine {
        load_15min_hundredths: load_hundredths(&load)?,
        memory_used_percent: used_percent(&memory)?,
    })
}

/// The third number, which has two decimals.
fn load_hundredths(text: &str) -> Option<u32> {
    let (whole, decimals) = text.split_whitespace().nth(2)?.split_once('.')?;
    let decimals: u32 = format!("{decimals:0<2}").get(..2)?.parse().ok()?;
    whole.parse::<u32>().ok()?.checked_mul(100)?.checked_add(decimals)
}

fn used_percent(text: &str) -> Option<u32> {
    let kib = |wanted: &str| -> Option<u64> {
        let line = text.lines().find_map(|line| line.strip_prefix(wanted)?.strip_prefix(':'))?;
        line.split_whitespace().next()?.parse().ok()
    };
    let total = kib("MemTotal")?.checked_add(kib("SwapTotal")?)?;
    let free = kib("MemFree")?.checked_add(kib("SwapFree")?)?;
    u32::try_from(total.checked_sub(free)?.checked_mul(100)?.checked_div(total)?).ok()
}

/// The machine's watchdog, while it is open. Dropping it without
/// [`Watchdog::Close`] leaves it waiting: that is what it is for.
#[derive(Default)]
pub(crate) struct Dog {
    device: Option<File>,
}

impl Dog {
    pub(crate) fn obey(&mut self, order: &Watchdog) {
        let done = match order {
            Watchdog::Open { device, timeout_s } => self.open(device, *timeout_s),
            Watchdog::SetTimeout { timeout_s } => self.set_timeout(*timeout_s),
            Watchdog::Tickle => self.write(b"\0"),
            // The letter that drivers take for an end in good order.
            Watchdog::Close => {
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
        let named = |error: io::Error| io::Error::new(error.kind(), format!("{device}: {error}"));
        self.device = Some(OpenOptions::new().write(true).open(device).map_err(named)?);
        tracing::info!("Watchdog {device} is now being tickled.");
        self.set_timeout(timeout_s)
    }

    fn set_timeout(&mut self, timeout_s: u32) -> io::Result<()> {
        let Some(device) = &self.device else { return Ok(()) };
        match sys::set_watchdog_timeout(device.as_fd(), timeout_s) {
            Ok(taken) if taken == timeout_s => Ok(()),
            Ok(taken) => {
                tracing::warn!(
                    "The watchdog device uses a timeout of {taken} seconds instead of {timeout_s}"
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

/// What the kernel does without asking anybody, letter by letter.
const EMERGENCY_KEYS: &str = "/proc/sysrq-trigger";
/// The first namespace of processes, by the number that the kernel fixes
/// (`PROC_PID_INIT_INO`).
const FIRST_NAMESPACE: &str = "pid:[4026531836]";

/// In a container the machine is somebody else's: there reboot(2) ends the
/// container, and the kernel's keys would end everything.
fn owns_machine() -> bool {
    std::fs::read_link("/proc/self/ns/pid").is_ok_and(|space| space.as_os_str() == FIRST_NAMESPACE)
}

/// How long disks have before the machine ends all the same.
const FLUSH: std::time::Duration = std::time::Duration::from_secs(10);

/// Has the kernel write what it holds back; a disk that hangs is not waited for.
pub(crate) fn flush() {
    let (done, waits) = std::sync::mpsc::channel();
    let sync = move || {
        nix::unistd::sync();
        let _ = done.send(());
    };
    let started = std::thread::Builder::new().name("sync".into()).spawn(sync);
    if started.is_err() || waits.recv_timeout(FLUSH).is_err() {
        tracing::warn!("Could not flush all data to disk in time");
    }
}

/// Ends the machine: nothing is flushed, since what would do it may hang.
pub(crate) fn reset(how: Reset) {
    let (mode, key) = match how {
        Reset::Reboot => (RebootMode::RB_AUTOBOOT, None),
        Reset::PowerOff => (RebootMode::RB_POWER_OFF, None),
        Reset::RebootNow => (RebootMode::RB_AUTOBOOT, Some(b"b")),
        Reset::PowerOffNow => (RebootMode::RB_POWER_OFF, Some(b"o")),
        Reset::CrashNow => (RebootMode::RB_AUTOBOOT, Some(b"c")),
    };
    if let Some(key) = key.filter(|_| owns_machine())
        && let Err(error) = std::fs::write(EMERGENCY_KEYS, key)
    {
        tracing::warn!("Cannot write to {EMERGENCY_KEYS}: {error}");
    }
    // It comes back only when the kernel refuses.
    let Err(errno) = reboot(mode);
    tracing::error!("Cannot reboot or power off this node ({how:?}): {errno}");
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::Scratch;

    #[test]
    fn the_kernel_s_files_are_read() {
        assert_eq!(load_hundredths("0.20 1.18 12.05 1/128 3"), Some(1205));
        assert_eq!(load_hundredths("0.20 1.18"), None);
        let memory = "MemTotal:  1000 kB\nMemFree: 250 kB\nSwapTotal: 0 kB\nSwapFree: 0 kB\n";
        assert_eq!(used_percent(memory), Some(75));
        assert_eq!(used_percent("MemTotal: 0 kB\n"), None);
        assert!(read().is_some_and(|machine| machine.memory_used_percent <= 100));
    }

    #[test]
    fn a_watchdog_hears_of_life_and_of_a_good_end() {
        let dir = Scratch::new("watchdog");
        let path = dir.path().join("dog");
        std::fs::write(&path, "").unwrap();
        let mut dog = Dog::default();
        let device = path.display().to_string();
        dog.obey(&Watchdog::Tickle);
        dog.obey(&Watchdog::Open { device, timeout_s: 6 });
        dog.obey(&Watchdog::Tickle);
        dog.obey(&Watchdog::Close);
        dog.obey(&Watchdog::Tickle);
        assert_eq!(std::fs::read(&path).unwrap(), b"\0V");
    }
}
