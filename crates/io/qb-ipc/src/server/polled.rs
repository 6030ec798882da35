//! Polls the ring buffers of busy clients, instead of waking up for each of their notifications.
//!
//! After a burst of requests, a client's stream socket is no longer watched for input. Its request
//! channel is checked whenever the event loop runs, and at least once in each
//! [`super::ServerConfig::poll_interval`], until the client is idle again.

use std::time::{Duration, Instant};

use sansio::edge::Conn;

use super::Server;

/// A client is polled after this many requests within [`BURST_WINDOW`].
const BURST_REQUESTS: usize = 8;
const BURST_WINDOW: Duration = Duration::from_millis(1);

/// Detects the bursts of one client.
#[derive(Debug, Default)]
pub(super) struct RequestRate {
    /// Whether the server polls this client and ignores its notifications.
    pub(super) is_polled: bool,
    last_request_at: Option<Instant>,
    burst_started_at: Option<Instant>,
    burst_requests: usize,
}

impl RequestRate {
    /// Restarts the count, because only requests with no event between them make a burst. A client
    /// that gets an event after each request may be waiting for it, and polling would delay its
    /// next request.
    pub(super) fn on_event(&mut self) {
        self.burst_requests = 0;
    }

    /// Counts `requests`, and returns whether they complete a burst.
    fn record_requests(&mut self, requests: usize, now: Instant) -> bool {
        self.last_request_at = Some(now);
        match self.burst_started_at {
            Some(started_at) if now - started_at <= BURST_WINDOW => self.burst_requests += requests,
            _ => (self.burst_started_at, self.burst_requests) = (Some(now), requests),
        }
        self.burst_requests >= BURST_REQUESTS
    }
}

impl Server {
    /// When the caller should next call [`Server::poll_event`] even without a wake-up. The server
    /// also arms a tokio timer for this, but that is less precise.
    pub fn next_poll_in(&self) -> Option<Duration> {
        (!self.polled.is_empty()).then_some(self.config.poll_interval)
    }

    /// Starts polling a client if these notifications complete a burst.
    pub(super) fn on_notifications(&mut self, conn: Conn, count: usize) {
        let interval = self.config.poll_interval;
        let Some(connection) = self.connections.get_mut(&conn) else { return };
        if interval.is_zero() || !connection.request_rate.record_requests(count, Instant::now()) {
            return;
        }
        if !std::mem::replace(&mut connection.request_rate.is_polled, true) {
            self.polled.push(conn);
            self.next_poll_at = Some(Instant::now() + interval);
            self.update_interest(conn);
        }
    }

    /// Makes the polled connections that have requests runnable. A client that has been idle for
    /// two intervals goes back to notifications.
    pub(super) fn check_polled(&mut self) {
        if self.polled.is_empty() {
            return;
        }
        let now = Instant::now();
        for conn in std::mem::take(&mut self.polled) {
            let Some(connection) = self.connections.get_mut(&conn) else { continue };
            if connection.is_served() && connection.channels.ready() {
                connection.request_rate.last_request_at = Some(now);
                connection.drain_notifications();
                self.polled.push(conn);
                self.make_runnable(conn);
            } else if connection
                .request_rate
                .last_request_at
                .is_some_and(|at| now - at <= 2 * self.config.poll_interval)
            {
                self.polled.push(conn);
            } else {
                connection.request_rate = RequestRate::default();
                self.update_interest(conn);
            }
        }
        self.next_poll_at = (!self.polled.is_empty()).then(|| now + self.config.poll_interval);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_that_waits_for_each_event_makes_no_burst() {
        let (mut request_rate, now) = (RequestRate::default(), Instant::now());
        for _ in 0..100 {
            assert!(!request_rate.record_requests(1, now));
            request_rate.on_event();
        }
    }

    #[test]
    fn many_requests_in_a_short_time_are_a_burst() {
        let (mut request_rate, start) = (RequestRate::default(), Instant::now());
        let at = |us: u64| start + Duration::from_micros(us);
        assert!((0..7).all(|n| !request_rate.record_requests(1, at(n * 100))));
        assert!(request_rate.record_requests(1, at(700)));
        let mut slow = RequestRate::default();
        assert!((0..100).all(|n| !slow.record_requests(1, at(n * 200))));
        assert!(slow.record_requests(20, at(30_000)));
    }
}
