//! Clients that send so much that their doorbells would do nothing but wake us:
//! they are looked at whenever the loop comes by, at the latest after
//! [`super::ServerConfig::patience`], and their doorbells are not waited for.

use std::time::{Duration, Instant};

use sansio::edge::Conn;

use super::Server;
use super::connection::Connection;

/// Requests within [`BURST_TIME`] that make a client one of those.
const BURST: usize = 8;
const BURST_TIME: Duration = Duration::from_millis(1);

/// What is remembered of a client's pace.
#[derive(Debug, Default)]
pub(super) struct Pace {
    /// Whether its doorbells are not waited for.
    pub(super) is_calm: bool,
    /// When its latest requests came.
    last: Option<Instant>,
    burst_began: Option<Instant>,
    burst: usize,
}

impl Pace {
    /// A client that gets an event after each request may be waiting for it, and polling would
    /// delay its next request. Only requests with no event between them make a burst.
    pub(super) fn on_event(&mut self) {
        self.burst = 0;
    }

    /// Notices requests; whether there are many.
    fn is_fast(&mut self, requests: usize, now: Instant) -> bool {
        self.last = Some(now);
        match self.burst_began {
            Some(began) if now - began <= BURST_TIME => self.burst += requests,
            _ => (self.burst_began, self.burst) = (Some(now), requests),
        }
        self.burst >= BURST
    }
}

impl Server {
    /// When [`Server::poll_event`] is best called though nothing wakes its caller:
    /// timers of the runtime, by which it is woken else, are coarser.
    pub fn look_again_in(&self) -> Option<Duration> {
        (!self.calm.is_empty()).then_some(self.config.patience)
    }

    /// Doorbells have come; so many at once that they need not wake us any more?
    pub(super) fn rung(&mut self, conn: Conn, bells: usize) {
        let patience = self.config.patience;
        let Some(connection) = self.connections.get_mut(&conn) else { return };
        if patience.is_zero() || !connection.pace.is_fast(bells, Instant::now()) {
            return;
        }
        if !std::mem::replace(&mut connection.pace.is_calm, true) {
            self.calm.push(conn);
            self.look_again_at = Some(Instant::now() + patience);
            self.update_interest(conn);
        }
    }

    /// Makes those runnable that have sent something; who has not for a while is
    /// waited for again.
    pub(super) fn look_at_calm(&mut self) {
        if self.calm.is_empty() {
            return;
        }
        let now = Instant::now();
        for conn in std::mem::take(&mut self.calm) {
            let Some(connection) = self.connections.get_mut(&conn) else { continue };
            if connection.is_served() && connection.channels.ready() {
                connection.pace.last = Some(now);
                connection.drain_bells();
                self.calm.push(conn);
                self.make_runnable(conn);
            } else if connection.pace.last.is_some_and(|at| now - at <= 2 * self.config.patience) {
                self.calm.push(conn);
            } else {
                connection.pace = Pace::default();
                self.update_interest(conn);
            }
        }
        self.look_again_at = (!self.calm.is_empty()).then(|| now + self.config.patience);
    }
}

impl Connection {
    /// Takes what the client has rung, so that it can go on ringing. An end of
    /// the stream is told by the set, which cannot be kept from it.
    fn drain_bells(&self) {
        let mut bells = [0; super::poll::BELLS_READ];
        let _ = std::io::Read::read(&mut &self.stream, &mut bells);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_that_waits_for_each_event_makes_no_burst() {
        let (mut pace, now) = (Pace::default(), Instant::now());
        for _ in 0..100 {
            assert!(!pace.is_fast(1, now));
            pace.on_event();
        }
    }

    #[test]
    fn many_requests_in_a_short_time_are_a_burst() {
        let (mut pace, start) = (Pace::default(), Instant::now());
        let at = |us: u64| start + Duration::from_micros(us);
        assert!((0..7).all(|n| !pace.is_fast(1, at(n * 100))));
        assert!(pace.is_fast(1, at(700)));
        let mut slow = Pace::default();
        assert!((0..100).all(|n| !slow.is_fast(1, at(n * 200))));
        assert!(slow.is_fast(20, at(30_000)));
    }
}
