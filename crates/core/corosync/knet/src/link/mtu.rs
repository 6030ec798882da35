//! Path MTU discovery and black hole detection for one link to one peer.
//!
//! A ping follows each probe. Its pong shows within one round trip that the probe was lost, so the
//! search waits for no timeouts, and a link that is down altogether does not lower the MTU.

use std::time::Duration;

use sansio::Mono;

use crate::config::Framing;

const MTU_MAX: usize = 65_535;
/// The search tries these sizes first.
const USUAL: [usize; 3] = [1500, 9000, MTU_MAX];
/// How many probes of one size must be lost before that size counts as too large.
const ATTEMPTS: u32 = 4;
/// The time between two attempts, in which a reply that was overtaken can still arrive.
const ATTEMPT_GAP: Duration = Duration::from_millis(10);
/// How often the MTU is verified while large packets are being sent.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Clone, Debug)]
pub(super) struct PathMtu {
    /// The size of the largest IP packet that is known to pass.
    mtu: usize,
    search: Option<Search>,
    next_discovery: Mono,
    last_probe: Mono,
    /// Set if large packets were sent: the time from the last probe until their size is verified.
    check_gap: Option<Duration>,
}

#[derive(Clone, Debug)]
struct Search {
    /// The MTU when the search began.
    previous: usize,
    /// The largest size that has passed, and the smallest that has not.
    good: usize,
    bad: usize,
    size: usize,
    misses: u32,
    /// The timestamp of the ping that followed the outstanding probe.
    ping_ns: Option<u64>,
}

/// The result of a search that has changed the MTU.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct MtuChange {
    pub(crate) from: usize,
    pub(crate) to: usize,
}

impl PathMtu {
    pub(super) fn new(framing: Framing) -> Self {
        let mtu = framing.min_mtu();
        Self { mtu, search: None, next_discovery: Mono(0), last_probe: Mono(0), check_gap: None }
    }

    pub(super) fn get(&self) -> usize {
        self.mtu
    }

    /// Starts over from the current MTU, as after an outage or with another cipher.
    pub(super) fn rediscover(&mut self) {
        (self.search, self.next_discovery) = (None, Mono(0));
    }

    pub(super) fn on_large_packet(&mut self, min_gap: Duration) {
        let gap = min_gap.max(CHECK_INTERVAL);
        self.check_gap = Some(self.check_gap.map_or(gap, |earlier| earlier.min(gap)));
    }

    /// When the next probe should be sent.
    pub(super) fn deadline(&self) -> Option<Mono> {
        match &self.search {
            Some(Search { ping_ns: Some(_), .. }) => None,
            Some(Search { misses: 0, .. }) => Some(self.last_probe),
            Some(_) => Some(self.last_probe + ATTEMPT_GAP),
            None => self
                .check_gap
                .map(|gap| self.last_probe + gap)
                .into_iter()
                .chain([self.next_discovery])
                .min(),
        }
    }

    /// Returns the size of the probe to send, if one is due, and starts a search if necessary.
    /// `ping_ns` is the timestamp of the ping that will follow the probe.
    pub(super) fn next_probe(
        &mut self,
        now: Mono,
        ping_ns: u64,
        framing: Framing,
        interval: Duration,
    ) -> Option<usize> {
        self.deadline().filter(|deadline| *deadline <= now)?;
        if self.search.is_none() {
            let is_discovery = self.next_discovery <= now;
            if is_discovery {
                self.next_discovery = now + interval;
            }
            let bad = if is_discovery { MTU_MAX + 1 } else { self.mtu + 1 };
            let (previous, good) = (self.mtu, framing.min_mtu());
            let search = Search { previous, good, bad, size: 0, misses: 0, ping_ns: None };
            self.search = search.next_size(framing).map(|size| Search { size, ..search });
            self.check_gap = None;
        }
        let search = self.search.as_mut()?;
        (search.ping_ns, self.last_probe) = (Some(ping_ns), now);
        Some(search.size)
    }

    pub(super) fn on_reply(&mut self, size: usize, framing: Framing) -> Option<MtuChange> {
        let search = self.search.as_mut().filter(|search| search.size == size)?;
        search.good = size;
        self.mtu = self.mtu.max(size);
        self.advance(framing)
    }

    /// [KNET-12] Counts the outstanding probe as lost if this pong answers a ping sent after it. If
    /// the MTU in use fails [`ATTEMPTS`] times, the link falls back to the minimum at once.
    pub(super) fn on_pong(&mut self, ping_ns: u64, framing: Framing) -> Option<MtuChange> {
        let search = self.search.as_mut()?;
        search.ping_ns.take_if(|probed_ns| *probed_ns <= ping_ns)?;
        search.misses += 1;
        if search.misses < ATTEMPTS {
            return None;
        }
        search.bad = search.size;
        if search.bad <= self.mtu {
            self.mtu = search.good;
        }
        self.advance(framing)
    }

    fn advance(&mut self, framing: Framing) -> Option<MtuChange> {
        let search = self.search.take()?;
        if let Some(size) = search.next_size(framing) {
            self.search = Some(Search { size, misses: 0, ping_ns: None, ..search });
            return None;
        }
        let (from, to) = (search.previous, self.mtu);
        (framing.fit(from) != framing.fit(to)).then_some(MtuChange { from, to })
    }
}

impl Search {
    /// The next size to probe, or `None` if the search is complete. Likely MTUs and the sizes just
    /// above them come first, and then the range is bisected.
    fn next_size(&self, framing: Framing) -> Option<usize> {
        let previous = Some(self.previous).filter(|mtu| *mtu > framing.min_mtu());
        let likely = previous.into_iter().chain(USUAL);
        let likely = likely.flat_map(|mtu| [framing.fit(mtu), framing.above(mtu)]);
        let middle = framing.fit(self.good.midpoint(self.bad));
        let mut sizes = likely.chain([middle, framing.above(self.good)]);
        sizes.find(|size| self.good < *size && *size < self.bad)
    }
}
