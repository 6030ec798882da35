//! Whether the daemons answer: each second one of them is asked.

use std::time::Duration;

use sansio::Now;
use sansio::edge::{Credentials, Level, ProcessOrder};

use crate::daemon::exits::MOST_ENDS;
use crate::daemon::{Supervisor, Timer};
use crate::probe::{Answer, Question, Why, is_refused_for_memory};
use crate::subdaemon::State;

const INTERVAL: Duration = Duration::from_secs(1);
/// One that has not answered so often in a row is killed.
const MOST_MISSES: u32 = 5;
/// SIGKILL: what hangs may be stopped, which no other signal ends.
const KILL: i32 = 9;

impl Supervisor {
    pub(crate) fn begin_checks(&mut self, now: Now) {
        self.timers.arm(Timer::Check, now.mono + INTERVAL);
    }

    pub(crate) fn check_next(&mut self, now: Now) {
        self.timers.arm(Timer::Check, now.mono + INTERVAL);
        let ward = self.next_check;
        self.next_check = (ward + 1) % self.wards.len();
        let Some(asked) = self.wards.get(ward) else { return };
        match asked.state {
            State::Up { .. } if !self.probes.asks(Question { ward, why: Why::Check }) => {
                self.ask(now, ward, Why::Check);
            }
            // On the way down that is how it should be.
            State::Down if !asked.respawns && asked.ends <= MOST_ENDS => self.progresses(now),
            _ => {}
        }
    }

    /// sbd resets a node on which this does not go on.
    fn progresses(&mut self, now: Now) {
        self.progress_s = now.wall.0.div_euclid(1_000_000_000);
    }

    pub(crate) fn checked(&mut self, now: Now, ward: usize, answer: &Answer) {
        let State::Up { pid, .. } = self.wards[ward].state else { return };
        match answer {
            Answer::By(peer) if peer.pid == pid => {
                self.wards[ward].misses = 0;
                self.wards[ward].lacks_memory = false;
                self.progresses(now);
            }
            Answer::By(peer) if self.is_authentic(ward, *peer) => self.replaced(ward, pid, *peer),
            Answer::By(peer) => {
                let role = self.wards[ward].role;
                let text = format!(
                    "Unauthorized process {} (uid: {}, gid: {}) holds IPC endpoint {} of {}; stop \
                     that process",
                    peer.pid, peer.uid, peer.gid, role.service, role.name
                );
                self.log(Level::Error, text);
                self.missed(now, ward, pid);
            }
            Answer::None(why) if is_refused_for_memory(why) => self.refused(now, ward, why),
            Answer::None(_) => self.missed(now, ward, pid),
        }
    }

    /// A daemon that refuses a connection is alive, and still serves the connections that it has.
    /// A replacement could not connect to anything, so killing it would take the node down.
    fn refused(&mut self, now: Now, ward: usize, why: &str) {
        self.wards[ward].misses = 0;
        self.progresses(now);
        if !std::mem::replace(&mut self.wards[ward].lacks_memory, true) {
            let name = self.wards[ward].role.name;
            let text = format!(
                "{name} is running but cannot accept new IPC connections ({why}). \
                 Check the space in /dev/shm"
            );
            self.log(Level::Warning, text);
        }
    }

    /// Two of one kind: who has the name is the one that clients talk to.
    fn replaced(&mut self, ward: usize, pid: u32, by: Credentials) {
        let name = self.wards[ward].role.name;
        let text =
            format!("Killing {name}[{pid}] because process {} now serves its IPC endpoint", by.pid);
        self.log(Level::Warning, text);
        self.kill(ward);
        self.adopt(ward, by.pid);
    }

    fn missed(&mut self, now: Now, ward: usize, pid: u32) {
        self.wards[ward].misses += 1;
        let respawns = self.wards[ward].respawns;
        let (name, misses) = (self.wards[ward].role.name, self.wards[ward].misses);
        let s = if misses == 1 { "" } else { "s" };
        let text = format!("{name}[{pid}] is unresponsive to IPC after {misses} attempt{s}");
        if misses >= MOST_MISSES {
            self.log(Level::Critical, format!("{text} and will now be killed"));
            self.kill(ward);
            if respawns {
                self.wards[ward].misses = 0;
            }
            return;
        }
        self.log(Level::Notice, text);
        if respawns {
            self.progresses(now);
        }
    }

    fn kill(&mut self, ward: usize) {
        if let State::Up { process, .. } = self.wards[ward].state {
            self.order(ProcessOrder::Signal { process, signal: KILL });
        }
    }
}
