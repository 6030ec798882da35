//! The probe runs on each node, and journals the state of its cluster services as observations.

mod membership;
mod services;
mod state;
mod writers;

use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use sansio::observe::Event;

pub(crate) use writers::choose as choose_writers;

use crate::spec::Kind;
use crate::vm::libvirt::guest;
use crate::{MEMBERSHIP_ONLY, NODE_SHARE, VIEWS_ONLY, journal, plants, remote};

/// Writes a probe's observations to its node's journal.
#[derive(Clone, Debug)]
struct Reporter {
    node: u32,
    is_guest: bool,
    views_only: bool,
    journal: PathBuf,
    misreport: PathBuf,
}

impl Reporter {
    fn report(&self, event: Event) {
        if !self.is_guest {
            journal::append(&self.journal, self.node, event);
        } else if let Err(why) = guest::journal(&event.to_string()) {
            eprintln!("lab: {why}");
        }
    }

    /// The time between two polls or messages. Both are expensive in an emulated guest.
    fn interval(&self, time: Duration) -> Duration {
        if self.is_guest { Kind::Libvirt.scale(time) } else { time }
    }

    fn pause(&self, time: Duration) {
        thread::sleep(self.interval(time));
    }

    /// The name of the plant that the scenario wants this probe to execute, if any.
    fn pending_plant(&self) -> Option<String> {
        std::fs::read_to_string(&self.misreport).ok()
    }

    /// Removes the plant, so that it is executed only once.
    fn clear_plant(&self) {
        let _ = std::fs::remove_file(&self.misreport);
    }
}

/// Runs as long as the node: `lab __probe`.
pub(crate) fn main() -> Result<(), String> {
    let name = std::fs::read_to_string("/etc/hostname").map_err(|e| e.to_string())?;
    let number = name.trim().strip_prefix('n').and_then(|n| n.parse().ok());
    let node = number.ok_or_else(|| format!("{} is no node of a lab", name.trim()))?;
    // A remote node has no membership and no copy of the CIB to report on.
    while remote::is_this_node() {
        thread::park();
    }
    let share = Path::new(NODE_SHARE);
    let reporter = Reporter {
        node,
        is_guest: guest::is_this_machine(),
        views_only: share.join(VIEWS_ONLY).exists(),
        journal: share.join("obs").join(format!("n{node}.probe")),
        misreport: share.join(plants::MISREPORT_DIR).join(format!("n{node}")),
    };
    if !reporter.views_only && !share.join(MEMBERSHIP_ONLY).exists() {
        let state = reporter.clone();
        thread::spawn(move || state::watch(&state));
        let writer = reporter.clone();
        thread::spawn(move || writers::write(&writer));
    }
    membership::watch(&reporter)
}
