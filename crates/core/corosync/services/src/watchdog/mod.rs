//! The services mon and wd: resources of a node that are watched.
//!
//! A resource is what stands in the map below `resources.TYPE.NAME.`: whoever
//! looks after it writes `state` and `last_updated` there, and says in
//! `recovery` what is to be done when it fails or is not heard of. Mon looks
//! after two of the machine's own, its load and its memory; libsam writes those
//! of processes. Wd watches them all, and the machine's watchdog with them.
//!
//! ```text
//!   machine ─▶ mon ─┐
//!   libsam ─────────┴▶ map ─▶ wd ─▶ watchdog, reboot
//! ```
//!
//! The map is the daemon's and lent for each call. Source of the behaviour:
//! Corosync 3.1.7 and `sam_initialize(3)`.

mod mon;
#[cfg(test)]
mod tests;
mod wd;

use std::collections::VecDeque;

use crate::cmap::{Event, Notice, PREFIX, Store, Tracker};
use sansio::edge::{Level, Machine, Reset, Watchdog};
use sansio::{Mono, Now};

use mon::Mon;
use wd::Wd;

/// What is to be done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Read how the machine is; answered by [`Resources::read`].
    ReadMachine,
    /// Do this with the machine's watchdog.
    Watchdog(Watchdog),
    /// A resource has failed that the machine is not to outlive.
    Reset(Reset),
    /// Say something to the administrator.
    Log {
        /// The service that speaks.
        part: &'static str,
        /// How important it is.
        level: Level,
        /// What.
        text: String,
    },
}

const PREFIX_OF_ALL: &str = "resources.";
const ANY: i32 = Event::Add as i32 | Event::Modify as i32 | Event::Delete as i32;

/// Both services of one node.
#[derive(Clone, Debug)]
pub struct Resources {
    tracker: Tracker,
    mon: Mon,
    wd: Wd,
    out: VecDeque<Output>,
}

impl Resources {
    /// On a map that has the configuration's keys.
    pub fn new(now: Now, store: &mut Store) -> Self {
        let mut out = VecDeque::new();
        let mon = Mon::new(now, store, &mut out);
        let wd = Wd::new(now, store, &mut out);
        // All flags are known ones.
        let tracker = store.track(Some(PREFIX_OF_ALL), ANY | PREFIX).expect("known flags");
        Self { tracker, mon, wd, out }
    }

    /// Whether a notice of the map is for these services.
    pub fn tracks(&self, notice: &Notice) -> bool {
        notice.tracker == self.tracker
    }

    /// A key has changed, by whomever.
    pub fn changed(&mut self, now: Now, notice: &Notice, store: &mut Store) {
        self.mon.changed(now, notice, store, &mut self.out);
        self.wd.changed(now, notice, store, &mut self.out);
    }

    /// How the machine is.
    pub fn read(&mut self, now: Now, machine: Machine, store: &mut Store) {
        self.mon.read(now, machine, store);
    }

    /// The daemon ends in good order: the watchdog rests.
    pub fn end(&mut self) {
        self.wd.end(&mut self.out);
    }

    /// The next thing to do.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.out.pop_front()
    }

    /// When [`Resources::handle_timeout`] wants to be called.
    pub fn poll_timeout(&self) -> Option<Mono> {
        self.mon.poll_timeout().into_iter().chain(self.wd.poll_timeout()).min()
    }

    /// Handles what is due.
    pub fn handle_timeout(&mut self, now: Now, store: &mut Store) {
        self.mon.handle_timeout(now, &mut self.out);
        self.wd.handle_timeout(now, store, &mut self.out);
    }
}

/// A log line.
fn say(out: &mut VecDeque<Output>, part: &'static str, level: Level, text: String) {
    out.push_back(Output::Log { part, level, text });
}

/// Sets a key below `resources.`; such names are always valid.
fn set(store: &mut Store, key: &str, value: crate::cmap::Value) {
    // A resource's name from a tool may be as long as a key can be: then there
    // is no room for another of its keys, and nobody could read it either.
    let _ = store.set(key, value);
}

/// A number of milliseconds, as the file writes it (a text) or as tools do.
fn number(store: &Store, key: &str) -> Option<u64> {
    let value = store.value(key)?;
    value.as_u64().or_else(|| value.as_text()?.trim().parse().ok())
}
