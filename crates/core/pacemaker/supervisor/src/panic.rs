//! The machine's end, which a daemon asks for when its node must not go on in any
//! state: by sbd where it runs, as the watchdog then does it whatever hangs here.

use sansio::Now;
use sansio::edge::{Level, Output, ProcessId, ProcessOrder, Reset};

use crate::daemon::{Phase, Supervisor};
use crate::exit;

const SBD: &str = "sbd";
const KILL: i32 = 9;

/// How the machine ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PanicAction {
    /// In which way.
    pub reset: Reset,
    /// After its disks have what was written.
    pub flush: bool,
}

impl PanicAction {
    /// By the value of `PCMK_panic_action`: `reboot`, `off` or `crash`, perhaps
    /// behind `sync-`; whatever it cannot be is a reboot, as an end is wanted.
    pub fn parse(value: Option<&str>) -> Self {
        let value = value.unwrap_or_default();
        let (flush, how) = match value.strip_prefix("sync-") {
            Some(how) => (true, how),
            None => (false, value),
        };
        let reset = if how.eq_ignore_ascii_case("off") {
            Reset::PowerOffNow
        } else if how.eq_ignore_ascii_case("crash") {
            Reset::CrashNow
        } else {
            Reset::RebootNow
        };
        Self { reset, flush }
    }
}

/// What is known of sbd.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Sbd {
    /// It does not run.
    #[default]
    Absent,
    /// It is looked for.
    Sought(ProcessId),
    /// It was found.
    Coming(ProcessId),
    /// It runs.
    Up { process: ProcessId, pid: u32 },
}

impl Sbd {
    pub(crate) fn is(self, other: ProcessId) -> bool {
        matches!(self, Self::Coming(process) | Self::Up { process, .. } if process == other)
    }

    pub(crate) fn runs(self) -> bool {
        matches!(self, Self::Coming(_) | Self::Up { .. })
    }
}

impl Supervisor {
    pub(crate) fn sbd_program(&self) -> String {
        SBD.to_owned()
    }

    pub(crate) fn found_sbd(&mut self, pids: &[u32]) {
        self.sbd = match pids.first() {
            None => Sbd::Absent,
            Some(pid) => {
                let process = self.new_process();
                self.order(ProcessOrder::Adopt { process, pid: *pid });
                Sbd::Coming(process)
            }
        };
    }

    pub(crate) fn sbd_runs(&mut self, pid: u32) {
        if let Sbd::Coming(process) = self.sbd {
            self.sbd = Sbd::Up { process, pid };
            self.log(Level::Info, format!("Detected SBD running as process {pid}"));
        }
    }

    /// Nobody waits for who is not there any more.
    pub(crate) fn sbd_gone(&mut self, now: Now) {
        self.sbd = Sbd::Absent;
        self.log(Level::Warning, "SBD has exited, so a panic will not use the watchdog");
        match self.phase {
            Phase::Waiting => self.start(now),
            Phase::Stopped => self.finish(now),
            Phase::Connecting
            | Phase::Searching
            | Phase::Starting
            | Phase::Running
            | Phase::Stopping(_)
            | Phase::Farewell => {}
        }
    }

    /// Ends the machine. What follows in a core is for the case that it does not
    /// end.
    pub(crate) fn panic(&mut self, why: &str) {
        self.fatal = true;
        if let Sbd::Up { process, pid } = self.sbd {
            let text = format!("Signaling sbd[{pid}] to panic the system: {why}");
            self.log(Level::Critical, text);
            self.order(ProcessOrder::Signal { process, signal: KILL });
            return self.out.push(Output::Exit { code: exit::FATAL });
        }
        self.log(Level::Critical, format!("Panicking the system directly: {why}"));
        let PanicAction { reset, flush } = self.config.panic_action;
        if flush {
            self.out.push(Output::Flush);
        }
        self.out.push(Output::Reset(reset));
        self.log(Level::Error, "Panic failed: reset this node manually or fence it");
        self.out.push(Output::Exit { code: exit::FATAL });
    }
}
