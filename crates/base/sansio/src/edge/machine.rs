//! The local machine: its load, its watchdog device, and ways to reset it.

/// A sample of the machine's load and memory use.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub struct MachineLoad {
    /// The 15-minute load average, multiplied by 100.
    pub load_15min_hundredths: u32,
    /// The used share of memory and swap together.
    pub memory_used_percent: u32,
}

/// A command for the watchdog device, which resets the machine unless it is tickled in time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WatchdogCommand {
    /// Open the device at this path, which arms it.
    Open {
        device: String,
        timeout_s: u32,
    },
    SetTimeout {
        timeout_s: u32,
    },
    /// Restart the countdown.
    Tickle,
    /// Disarm and close the device.
    Close,
}

/// How to take the machine down.
///
/// The `Now` variants use SysRq, which bypasses the kernel's shutdown code and so cannot hang in
/// it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reset {
    Reboot,
    PowerOff,
    RebootNow,
    PowerOffNow,
    /// Crash the kernel, so that it can write a crash dump.
    CrashNow,
}
