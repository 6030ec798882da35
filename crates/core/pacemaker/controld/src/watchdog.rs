//! Whether the others may rely on this node's watchdog.
//!
//! With `stonith-watchdog-timeout` they hold a lost node for dead after so long. If sbd
//! gives its watchdog more time than that, or does not run, the node may still be alive
//! and its resources run twice: then it must not take part.

use std::time::Duration;

use ha_time::interval::{interval_ms, stonith_watchdog_ms};
use ha_xml::NodeRef;
use sansio::edge::Level;
use sansio::{Now, mutant};

use crate::Controller;
use crate::daemon::{Timer, exit};

/// The fencer may not have read the option yet of which we ask.
const AGAIN: Duration = Duration::from_secs(5);
const ATTEMPTS: u32 = 3;

/// A question to the fencer.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Asked {
    /// Its number, while it is not answered.
    pub(crate) call: Option<i32>,
    attempts: u32,
}

/// Why a node must not take part, or nothing.
fn objection(text: &str, sbd_ms: u32, has_sbd: bool) -> Option<String> {
    let wait_ms = stonith_watchdog_ms(text, sbd_ms);
    if wait_ms == 0 || mutant::active("CTRL-33/remove") {
        return None;
    }
    if !has_sbd {
        return Some(format!("configured ({text}) but SBD not active"));
    }
    let is_short = wait_ms < sbd_ms && !mutant::active("CTRL-33/weaken");
    is_short.then(|| format!("({text}) too short (must be >{sbd_ms}ms)"))
}

impl Controller {
    /// [CTRL-33] The option, or the fencer, is new: is this node fenced by its watchdog?
    pub(crate) fn check_watchdog(&mut self, now: Now) {
        self.fencing.watchdog = Asked::default();
        self.ask_about_watchdog(now);
    }

    pub(crate) fn ask_about_watchdog(&mut self, _: Now) {
        let wanted = self.options.watchdog_timeout.as_deref();
        let is_wanted = wanted.is_some_and(|text| stonith_watchdog_ms(text, self.sbd_ms()) > 0);
        if is_wanted && self.fencing.line.is_ready() {
            self.fencing.watchdog.attempts += 1;
            self.fencing.watchdog.call = Some(self.ask_who_has_watchdogs());
        }
    }

    fn sbd_ms(&self) -> u32 {
        self.config.sbd_timeout.as_deref().and_then(interval_ms).unwrap_or(0)
    }

    /// The fencer names those that are fenced so; nobody means all.
    pub(crate) fn watchdogs_told(&mut self, now: Now, is_there: bool, answer: NodeRef<'_>) {
        self.fencing.watchdog.call = None;
        if !is_there {
            if self.fencing.watchdog.attempts < ATTEMPTS {
                self.timers.arm(Timer::Watchdog, now.mono + AGAIN);
            }
            return;
        }
        let mut all = std::iter::once(answer).chain(answer.descendants());
        let list = all.find_map(|node| node.is_element().then(|| node.attr("st_output"))?);
        let mut names = list.unwrap_or_default().split([',', ';', ' ', '\n', '\t']);
        let own = self.own_name();
        let is_ours = list.unwrap_or_default().trim().is_empty()
            || names.any(|name| name.eq_ignore_ascii_case(own));
        let Some(text) = self.options.watchdog_timeout.clone().filter(|_| is_ours) else { return };
        if let Some(why) = objection(&text, self.sbd_ms(), self.machine.has_sbd()) {
            let text = format!("Shutting down: stonith-watchdog-timeout {why}");
            self.log(Level::Critical, text);
            self.end(exit::FATAL);
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    #[test]
    pub(crate) fn a_watchdog_is_faster_than_who_relies_on_it() {
        assert_eq!(objection("0", 5000, false), None);
        assert_eq!(objection("auto", 5000, true), None);
        assert!(objection("auto", 5000, false).is_some());
        assert_eq!(objection("10s", 5000, true), None);
        assert_eq!(objection("-1", 5000, true), None);
        assert!(objection("3s", 5000, true).is_some());
        assert!(objection("10s", 5000, false).is_some());
        assert!(objection("-1", 5000, false).is_some());
    }
}
