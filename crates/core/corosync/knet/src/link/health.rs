//! Decides from pings and pongs whether a link is up, and when to ping next.

use std::time::Duration;

use sansio::Mono;

use crate::LinkConfig;

/// The time between pings while traffic on the link needs to be confirmed, for example because
/// another link could take over.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// A ping is overdue after this time, or after four round trips if that is longer.
const OVERDUE_MIN: Duration = Duration::from_millis(50);
/// The least time between the pings of a link that is coming up.
const HANDSHAKE_GAP: Duration = Duration::from_millis(10);
/// While data arrives, a link survives this many timeouts without a pong.
const DATA_GRACE: u32 = 3;

/// The timers of [`LinkConfig`].
#[derive(Clone, Copy, Debug)]
pub(super) struct Timing {
    interval: Duration,
    reconnect_interval: Duration,
    timeout: Duration,
    pong_count: u32,
}

impl Timing {
    pub(super) fn of(config: &LinkConfig) -> Self {
        let interval = config.ping_interval.max(HANDSHAKE_GAP);
        let timeout = config.ping_timeout.max(HANDSHAKE_GAP);
        let reconnect_interval = config.reconnect_interval.unwrap_or(interval);
        Self { interval, reconnect_interval, timeout, pong_count: config.pong_count }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// `pongs` counts the consecutive pongs. A link is damped if it failed while another link to
    /// the peer was up. A damped link is pinged only at the normal interval, so it comes up slowly.
    Down {
        pongs: u32,
        is_damped: bool,
    },
    Up,
    /// The link is up, but other links are preferred until it answers.
    Suspect,
}

/// The failure that [`Health::check`] has detected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Failure {
    Overdue,
    Down,
}

#[derive(Clone, Debug)]
pub(super) struct Health {
    timing: Timing,
    state: State,
    /// `None` before the first ping.
    last_ping: Option<Mono>,
    /// The timestamps in the latest ping and in the latest accepted pong. Each increases strictly.
    sent_ns: u64,
    answered_ns: u64,
    unanswered_since: Option<Mono>,
    retries: u32,
    /// If set, the next ping is sent this long after the last one instead of at the normal
    /// interval.
    wanted_gap: Option<Duration>,
    last_pong: Mono,
    last_data: Option<Mono>,
    smoothed_rtt: Duration,
}

impl Health {
    pub(super) fn new(timing: Timing) -> Self {
        Self {
            timing,
            state: State::Down { pongs: 0, is_damped: false },
            last_ping: None,
            sent_ns: 0,
            answered_ns: 0,
            unanswered_since: None,
            retries: 0,
            wanted_gap: None,
            last_pong: Mono(0),
            last_data: None,
            smoothed_rtt: Duration::ZERO,
        }
    }

    pub(super) fn set_timing(&mut self, timing: Timing) {
        self.timing = timing;
    }

    pub(super) fn is_up(&self) -> bool {
        !matches!(self.state, State::Down { .. })
    }

    pub(super) fn is_suspect(&self) -> bool {
        self.state == State::Suspect
    }

    /// Whether the latest ping has been answered.
    pub(super) fn is_answered(&self) -> bool {
        self.unanswered_since.is_none()
    }

    /// Whether the link is down, or several pings in a row are overdue.
    pub(super) fn is_silent(&self) -> bool {
        !self.is_up() || self.retries >= 2
    }

    pub(super) fn set_damped(&mut self, damped: bool) {
        if let State::Down { is_damped, .. } = &mut self.state {
            *is_damped = damped;
        }
    }

    /// [KNET-11] Schedules a ping within [`CHECK_INTERVAL`] of the last one, so that a failure of a
    /// link that carries traffic is detected quickly.
    pub(super) fn confirm_soon(&mut self) {
        self.ping_within(CHECK_INTERVAL);
    }

    /// Handles an overdue ping on this link's network: marks the link as suspect and pings at once,
    /// unless it is not up or has just answered. Returns whether the state changed.
    pub(super) fn on_alarm(&mut self, now: Mono) -> bool {
        let becomes_suspect = self.state == State::Up && now - self.last_pong >= CHECK_INTERVAL;
        if becomes_suspect {
            self.state = State::Suspect;
            self.ping_within(Duration::ZERO);
        }
        becomes_suspect
    }

    /// [KNET-10] Schedules an early ping if the link is down and not damped, because the peer's
    /// ping shows that it is listening.
    pub(super) fn on_ping(&mut self) {
        if matches!(self.state, State::Down { is_damped: false, .. }) {
            self.ping_within(HANDSHAKE_GAP);
        }
    }

    pub(super) fn on_data(&mut self, now: Mono) {
        self.last_data = Some(now);
    }

    /// Records a pong and returns the round-trip time, or `None` if the pong is forged, repeated or
    /// too late.
    pub(super) fn on_pong(&mut self, now: Mono, sent_ns: u64) -> Option<Duration> {
        let rtt = now - Mono(sent_ns.min(now.0));
        let is_outstanding = self.answered_ns < sent_ns && sent_ns <= self.sent_ns;
        if !is_outstanding || rtt > self.timing.timeout * DATA_GRACE {
            return None;
        }
        (self.answered_ns, self.last_pong, self.retries) = (sent_ns, now, 0);
        self.unanswered_since = self.last_ping.filter(|_| sent_ns < self.sent_ns);
        self.smoothed_rtt = if self.is_up() { (self.smoothed_rtt * 7 + rtt) / 8 } else { rtt };
        self.state = match self.state {
            State::Down { pongs, is_damped } if pongs < self.timing.pong_count => {
                if !is_damped {
                    self.ping_within(Duration::ZERO);
                }
                State::Down { pongs: pongs + 1, is_damped }
            }
            _ => State::Up,
        };
        Some(rtt)
    }

    /// Extends the wait for an outstanding pong by `pause`, the time for which the process did not
    /// run. The pong may be waiting in the socket.
    pub(super) fn on_pause(&mut self, now: Mono, pause: Duration) {
        if let Some(since) = &mut self.unanswered_since {
            *since = now.min(*since + pause);
            self.last_ping = self.last_ping.map(|at| now.min(at + pause));
        }
    }

    pub(super) fn deadline(&self) -> Mono {
        self.next_ping().min(self.down_at().unwrap_or(Mono(u64::MAX)))
    }

    pub(super) fn next_ping(&self) -> Mono {
        let Some(last_ping) = self.last_ping else { return Mono(0) };
        let retry = self.overdue_after().saturating_mul(1 << self.retries.min(16));
        let gap = match (self.state, self.is_answered()) {
            (State::Down { is_damped: true, .. }, _) => None,
            (State::Down { .. }, false) => {
                Some(self.wanted_gap.unwrap_or(retry).min(self.timing.reconnect_interval))
            }
            (_, false) => Some(retry),
            (_, true) => self.wanted_gap,
        };
        last_ping + gap.unwrap_or(Duration::MAX).min(self.timing.interval)
    }

    pub(super) fn check(&mut self, now: Mono) -> Option<Failure> {
        if self.down_at().is_some_and(|at| at <= now) {
            self.state = State::Down { pongs: 0, is_damped: false };
            return Some(Failure::Down);
        }
        let is_overdue = self.unanswered_since.is_some_and(|at| now - at >= self.overdue_after());
        (is_overdue && self.state == State::Up).then(|| {
            self.state = State::Suspect;
            Failure::Overdue
        })
    }

    /// Records a ping, and returns the time to put into it.
    pub(super) fn ping(&mut self, now: Mono) -> u64 {
        if let Some(since) = self.unanswered_since {
            self.retries = self.retries.saturating_add(1);
            if let State::Down { pongs, .. } = &mut self.state
                && now - since >= self.timing.interval
            {
                *pongs = 0;
            }
        }
        self.unanswered_since.get_or_insert(now);
        (self.last_ping, self.wanted_gap) = (Some(now), None);
        self.sent_ns = now.0.max(self.sent_ns + 1);
        self.sent_ns
    }

    pub(super) fn interval(&self) -> Duration {
        self.timing.interval
    }

    pub(super) fn ping_within(&mut self, gap: Duration) {
        self.wanted_gap = Some(self.wanted_gap.map_or(gap, |wanted| wanted.min(gap)));
    }

    fn overdue_after(&self) -> Duration {
        OVERDUE_MIN.max(self.smoothed_rtt * 4)
    }

    /// [KNET-10] When the link will be declared down, or `None` if it is down or no ping is
    /// outstanding. The timeout counts from the first unanswered ping, or from the last data packet
    /// if that is later.
    fn down_at(&self) -> Option<Mono> {
        let since = self.unanswered_since.filter(|_| self.is_up())?;
        let sign_of_life = self.last_data.map_or(since, |data| data.max(since));
        Some((sign_of_life + self.timing.timeout).min(since + self.timing.timeout * DATA_GRACE))
    }
}
