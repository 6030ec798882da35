//! The mon and wd services, which monitor a node's resources and reset it when one fails.
//!
//! A resource here is a set of cmap keys below `resources.TYPE.NAME.`, and not a Pacemaker
//! resource. Its owner updates `state` and `last_updated`, and sets in `recovery` what to do if it
//! fails or stops reporting. mon owns two system resources, the load and the memory use. libsam
//! owns those of processes. wd checks them all, and tickles the hardware watchdog.
//!
//! ```text
//!   machine ─▶ mon ─┐
//!   libsam ─────────┴▶ map ─▶ wd ─▶ watchdog, reboot
//! ```
//!
//! The daemon owns the map, and lends it for each call. The behaviour follows Corosync 3.1.7 and
//! `sam_initialize(3)`.

mod mon;
#[cfg(test)]
mod tests;
mod wd;

use std::collections::VecDeque;

use crate::cmap::{Notice, Store, TrackFlags, TrackerId};
use sansio::edge::{Level, MachineLoad, Reset, WatchdogCommand};
use sansio::{Mono, Now};

use mon::Mon;
use wd::Wd;

/// An action that the services request from the daemon.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Sample the load and the memory use, and pass them to [`ResourceWatchdog::on_sample`].
    ReadMachine,
    /// Send this command to the watchdog device.
    Watchdog(WatchdogCommand),
    /// Reboot or power off, because a resource with that recovery has failed.
    Reset(Reset),
    /// Write a line to the log.
    Log {
        /// The subsystem's name in the log.
        part: &'static str,
        level: Level,
        text: String,
    },
}

const RESOURCES_PREFIX: &str = "resources.";

/// The mon and wd services of one node.
#[derive(Clone, Debug)]
pub struct ResourceWatchdog {
    tracker: TrackerId,
    mon: Mon,
    wd: Wd,
    out: VecDeque<Output>,
}

impl ResourceWatchdog {
    /// Starts the services. `store` must already have the configuration's keys.
    pub fn new(now: Now, store: &mut Store) -> Self {
        let mut out = VecDeque::new();
        let mon = Mon::new(now, store, &mut out);
        let wd = Wd::new(now, store, &mut out);
        let flags = TrackFlags::ALL_EVENTS | TrackFlags::PREFIX;
        let tracker = store.track(Some(RESOURCES_PREFIX), flags).expect("known flags");
        Self { tracker, mon, wd, out }
    }

    /// Whether a notice is for these services' tracker.
    pub fn tracks(&self, notice: &Notice) -> bool {
        notice.tracker == self.tracker
    }

    /// Handles a change of a key below `resources.`, including one that these services made.
    pub fn on_key_changed(&mut self, now: Now, notice: &Notice, store: &mut Store) {
        self.mon.on_key_changed(now, notice, store, &mut self.out);
        self.wd.on_key_changed(now, notice, store, &mut self.out);
    }

    /// Handles the result of [`Output::ReadMachine`].
    pub fn on_sample(&mut self, now: Now, machine: MachineLoad, store: &mut Store) {
        self.mon.on_sample(now, machine, store);
    }

    /// Disarms the watchdog at a clean shutdown.
    pub fn shut_down(&mut self) {
        self.wd.shut_down(&mut self.out);
    }

    pub fn poll_output(&mut self) -> Option<Output> {
        self.out.pop_front()
    }

    pub fn poll_timeout(&self) -> Option<Mono> {
        self.mon.poll_timeout().into_iter().chain(self.wd.poll_timeout()).min()
    }

    /// Handles all timers that are due.
    pub fn handle_timeout(&mut self, now: Now, store: &mut Store) {
        self.mon.handle_timeout(now, &mut self.out);
        self.wd.handle_timeout(now, store, &mut self.out);
    }
}

fn log(out: &mut VecDeque<Output>, part: &'static str, level: Level, text: String) {
    out.push_back(Output::Log { part, level, text });
}

/// Sets a key below `resources.`.
fn set_key(store: &mut Store, key: &str, value: crate::cmap::Value) {
    // This fails only if a client has chosen a resource name so long that the key would exceed the
    // limit. No client could read that key either.
    let _ = store.set(key, value);
}

/// Reads a number that is stored as a string, as in corosync.conf, or as a `u64`, as tools do.
fn read_number(store: &Store, key: &str) -> Option<u64> {
    let value = store.value(key)?;
    value.as_u64().or_else(|| value.as_text()?.trim().parse().ok())
}
