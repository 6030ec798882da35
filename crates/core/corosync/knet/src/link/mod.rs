//! One link to one peer: its health, MTU, loss and counters.

mod health;
mod loss;
mod mtu;

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;

use sansio::Mono;

pub(crate) use self::health::Failure;
use self::health::{Health, Timing};
pub(crate) use self::loss::Loss;
use self::loss::LossMeter;
pub(crate) use self::mtu::MtuChange;
use self::mtu::PathMtu;
use crate::config::Framing;
use crate::packet::{Heartbeat, PING_LEN, Packet, Stamp};
use crate::{Config, LinkConfig, LinkStats, LinkStatus, NodeId, Output};

/// How long a link may take to come up after a ping from the peer.
const HANDSHAKE_TIME: Duration = Duration::from_millis(100);

/// The quality of a link that is up, from worst to best. A sender prefers the best links.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Quality {
    Suspect,
    Lossy,
    Clean,
}

/// What an accepted pong has shown.
pub(crate) struct PongReport {
    /// How much the round trip exceeded the shortest one. `None` unless large packets were sent
    /// since the previous pong.
    pub(crate) queueing_delay: Option<Duration>,
    pub(crate) has_lost_packet: bool,
    pub(crate) loss: Option<Loss>,
    pub(crate) mtu_change: Option<MtuChange>,
}

#[derive(Clone, Debug)]
pub(crate) struct Link {
    number: u8,
    address: SocketAddr,
    priority: u8,
    ping_precision: u32,
    pong_count: u32,
    framing: Framing,
    fixed_mtu: Option<usize>,
    discovery_interval: Duration,
    is_changing_key: bool,
    health: Health,
    path_mtu: PathMtu,
    loss: LossMeter,
    /// The number of data packets in each direction, modulo 2^32. Clearing the statistics does not
    /// reset them.
    data_sent: u32,
    data_received: u32,
    /// Whether large packets have been sent since the last pong.
    is_loaded: bool,
    /// The number of consecutive [`crate::Traffic::Direct`] messages sent on the link.
    direct_in_a_row: u8,
    last_pinged: Option<Mono>,
    stats: LinkStats,
}

/// [KNET-23] When the MTU is verified after a large packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MtuCheck {
    Frequent,
    /// Once in a ping interval.
    WithPings,
    /// Only once a retransmission or a pong has shown a loss.
    AfterLoss,
}

impl Link {
    pub(crate) fn new(
        number: u8,
        address: SocketAddr,
        link_config: &LinkConfig,
        config: &Config,
    ) -> Self {
        let framing = Framing { overhead: config.overhead, is_ipv6: address.is_ipv6() };
        Self {
            number,
            address,
            priority: link_config.priority,
            ping_precision: link_config.ping_precision,
            pong_count: link_config.pong_count,
            framing,
            fixed_mtu: config.fixed_mtu,
            discovery_interval: config.discovery_interval,
            is_changing_key: config.is_changing_key,
            health: Health::new(Timing::of(link_config)),
            path_mtu: PathMtu::new(framing),
            loss: LossMeter::default(),
            data_sent: 0,
            data_received: 0,
            is_loaded: false,
            direct_in_a_row: 0,
            last_pinged: None,
            stats: LinkStats { down_count: 1, ..LinkStats::default() },
        }
    }

    pub(crate) fn reconfigure(&mut self, link_config: &LinkConfig, config: &Config) {
        let discovery = (config.overhead, config.fixed_mtu, config.discovery_interval);
        if discovery != (self.framing.overhead, self.fixed_mtu, self.discovery_interval) {
            (self.framing.overhead, self.fixed_mtu, self.discovery_interval) = discovery;
            self.path_mtu.rediscover();
        }
        (self.priority, self.pong_count) = (link_config.priority, link_config.pong_count);
        (self.ping_precision, self.is_changing_key) =
            (link_config.ping_precision, config.is_changing_key);
        self.health.set_timing(Timing::of(link_config));
    }

    pub(crate) fn number(&self) -> u8 {
        self.number
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    pub(crate) fn priority(&self) -> u8 {
        self.priority
    }

    pub(crate) fn is_up(&self) -> bool {
        self.health.is_up()
    }

    /// Whether the peer has just pinged on this link, which is then probably about to come up.
    pub(crate) fn is_coming_up(&self, now: Mono) -> bool {
        self.last_pinged.is_some_and(|at| now - at < HANDSHAKE_TIME)
    }

    pub(crate) fn is_silent(&self) -> bool {
        self.health.is_silent()
    }

    pub(crate) fn is_loaded(&self) -> bool {
        self.is_loaded
    }

    /// `None` if the link is down.
    pub(crate) fn quality(&self, now: Mono) -> Option<Quality> {
        self.is_up().then(|| match () {
            () if self.health.is_suspect() => Quality::Suspect,
            () if self.loss.is_lossy(now) => Quality::Lossy,
            () => Quality::Clean,
        })
    }

    /// The length of the longest clear packet.
    pub(crate) fn packet_max(&self) -> usize {
        self.framing.clear_len(self.fixed_mtu.unwrap_or(self.path_mtu.get()))
    }

    /// Converts an IP MTU to the data MTU that libknet reports, which excludes all headers and
    /// assumes the longest knet header.
    pub(crate) fn data_mtu(&self, mtu: usize) -> usize {
        self.framing.clear_len(mtu) - PING_LEN
    }

    pub(crate) fn status(&self) -> LinkStatus {
        LinkStatus {
            number: self.number,
            address: self.address,
            is_connected: self.is_up(),
            data_mtu: self.packet_max() - PING_LEN,
            stats: self.stats,
        }
    }

    pub(crate) fn clear_stats(&mut self) {
        self.stats = LinkStats::default();
    }

    pub(crate) fn set_damped(&mut self, is_damped: bool) {
        self.health.set_damped(is_damped);
    }

    pub(crate) fn confirm_soon(&mut self) {
        self.health.confirm_soon();
    }

    pub(crate) fn ping_within(&mut self, gap: Duration) {
        self.health.ping_within(gap);
    }

    pub(crate) fn on_alarm(&mut self, now: Mono) -> bool {
        self.health.on_alarm(now)
    }

    pub(crate) fn on_pause(&mut self, now: Mono, pause: Duration) {
        self.health.on_pause(now, pause);
    }

    pub(crate) fn send(&self, bytes: Vec<u8>, out: &mut VecDeque<Output>) {
        out.push_back(Output::Send { link: self.number, to: self.address, bytes });
    }

    pub(crate) fn send_data(
        &mut self,
        bytes: Vec<u8>,
        check: MtuCheck,
        out: &mut VecDeque<Output>,
    ) {
        if bytes.len() > self.framing.clear_len(self.framing.min_mtu()) {
            self.is_loaded = true;
            match check {
                MtuCheck::Frequent => self.path_mtu.on_large_packet(Duration::ZERO),
                MtuCheck::WithPings => self.path_mtu.on_large_packet(self.health.interval()),
                MtuCheck::AfterLoss => {}
            }
            // Without discovery there is no probe, whose ping would measure the delay.
            if self.fixed_mtu.is_some() && check == MtuCheck::Frequent {
                self.health.confirm_soon();
            }
        }
        self.data_sent = self.data_sent.wrapping_add(1);
        self.stats.data.count_sent(bytes.len());
        self.send(bytes, out);
    }

    pub(crate) fn count_message(&mut self, is_direct: bool) {
        self.direct_in_a_row = if is_direct { self.direct_in_a_row.saturating_add(1) } else { 0 };
    }

    /// Whether the link has carried only tests of reachability for about a second.
    pub(crate) fn is_on_standby(&self) -> bool {
        self.direct_in_a_row >= 20
    }

    pub(crate) fn on_data(&mut self, now: Mono, len: usize) {
        self.data_received = self.data_received.wrapping_add(1);
        self.stats.data.count_received(len);
        self.health.on_data(now);
    }

    /// [KNET-10] Replies to a ping. libknet needs several pongs to bring a link up, but pings only
    /// about once a second. So its first ping after either node has started is answered with enough
    /// pongs at once.
    pub(crate) fn answer_ping(
        &mut self,
        now: Mono,
        me: NodeId,
        ping: Heartbeat,
        out: &mut VecDeque<Output>,
    ) {
        self.stats.ping.count_received(PING_LEN);
        self.health.on_ping();
        if ping.sequence == 0 {
            // The peer has restarted. The network has not lost what was sent in the meantime.
            self.loss.restart();
        }
        let is_first = self.last_pinged.replace(now).is_none() || ping.sequence == 0;
        let (opaque, copies) = match Stamp::decode(&ping.opaque) {
            Some(stamp) => {
                let count = stamp.count.wrapping_sub(self.data_received);
                (Stamp { count, is_deficit: true, ..stamp }.encode(), 1)
            }
            None if is_first => (ping.opaque, self.pong_count.min(8) + 1),
            None => (ping.opaque, 1),
        };
        for _ in 0..copies {
            self.stats.pong.count_sent(PING_LEN);
            self.send(Packet::Pong(Heartbeat { opaque, ..ping }).encode(me), out);
        }
    }

    pub(crate) fn on_pong(&mut self, now: Mono, stamp: Stamp) -> Option<PongReport> {
        self.stats.pong.count_received(PING_LEN);
        let (was_up, was_silent) = (self.is_up(), self.is_silent());
        let rtt = self.health.on_pong(now, stamp.sent_ns)?;
        self.stats.latency.add(rtt, self.ping_precision);
        if self.is_up() && !was_up {
            self.stats.up_count = self.stats.up_count.wrapping_add(1);
            self.path_mtu.rediscover();
        }
        if was_silent {
            self.loss.restart();
        }
        let deficit = stamp.is_deficit.then_some(stamp.count);
        Some(PongReport {
            queueing_delay: std::mem::take(&mut self.is_loaded)
                .then(|| rtt.saturating_sub(self.stats.latency.min)),
            has_lost_packet: deficit.is_some_and(|deficit| self.loss.has_grown(deficit)),
            loss: deficit.and_then(|deficit| self.loss.on_deficit(now, deficit, self.data_sent)),
            mtu_change: self.path_mtu.on_pong(stamp.sent_ns, self.framing),
        })
    }

    pub(crate) fn answer_probe(
        &mut self,
        me: NodeId,
        (size, len): ([u8; 2], usize),
        out: &mut VecDeque<Output>,
    ) {
        let reply = Packet::ProbeReply { link: self.number, size }.encode(me);
        self.stats.pmtu.count_received(len);
        self.stats.pmtu.count_sent(reply.len());
        self.send(reply, out);
    }

    pub(crate) fn on_probe_reply(&mut self, size: [u8; 2], len: usize) -> Option<MtuChange> {
        self.stats.pmtu.count_received(len);
        self.path_mtu.on_reply(u16::from_le_bytes(size).into(), self.framing)
    }

    pub(crate) fn deadline(&self) -> Mono {
        self.health.deadline().min(self.probe_deadline().unwrap_or(Mono(u64::MAX)))
    }

    pub(crate) fn check(&mut self, now: Mono) -> Option<Failure> {
        let failure = self.health.check(now);
        if failure == Some(Failure::Down) {
            self.stats.down_count = self.stats.down_count.wrapping_add(1);
            (self.loss, self.is_loaded) = (LossMeter::default(), false);
        }
        failure
    }

    /// Sends an MTU probe if one is due, and then a ping if one is due or a probe was.
    pub(crate) fn ping_if_due(
        &mut self,
        now: Mono,
        (me, sequence): (NodeId, u16),
        out: &mut VecDeque<Output>,
    ) {
        let is_probe_due = self.probe_deadline().is_some_and(|deadline| deadline <= now);
        if !is_probe_due && now < self.health.next_ping() {
            return;
        }
        let sent_ns = self.health.ping(now);
        let (framing, interval) = (self.framing, self.discovery_interval);
        let size = is_probe_due.then(|| self.path_mtu.next_probe(now, sent_ns, framing, interval));
        if let Some(size) = size.flatten().and_then(|size| u16::try_from(size).ok()) {
            let mut probe =
                Packet::Probe { link: self.number, size: size.to_le_bytes() }.encode(me);
            probe.resize(framing.clear_len(size.into()), 0);
            self.stats.pmtu.count_sent(probe.len());
            self.send(probe, out);
        }
        self.send_ping(me, sequence, Some(sent_ns), out);
    }

    /// Sends a ping. If `sent_ns` is `None`, the ping is not timed and its pong is ignored.
    pub(crate) fn send_ping(
        &mut self,
        me: NodeId,
        sequence: u16,
        sent_ns: Option<u64>,
        out: &mut VecDeque<Output>,
    ) {
        let is_timed = sent_ns.is_some();
        let stamp =
            Stamp { sent_ns: sent_ns.unwrap_or(0), count: self.data_sent, is_deficit: false };
        let ping = Heartbeat { link: self.number, opaque: stamp.encode(), sequence, is_timed };
        self.stats.ping.count_sent(PING_LEN);
        self.send(Packet::Ping(ping).encode(me), out);
    }

    fn probe_deadline(&self) -> Option<Mono> {
        let may_probe = self.fixed_mtu.is_none() && self.is_up() && self.health.is_answered();
        self.path_mtu.deadline().filter(|_| may_probe && !self.is_changing_key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_counts_of_link_changes_wrap() {
        let address = SocketAddr::from(([192, 0, 2, 1], 5405));
        let mut link = Link::new(0, address, &LinkConfig::default(), &Config::default());
        (link.stats.up_count, link.stats.down_count) = (u32::MAX, u32::MAX);
        let now = Mono(1);
        let sent_ns = link.health.ping(now);
        link.on_pong(now, Stamp { sent_ns, count: 0, is_deficit: false });
        assert!(link.is_up());
        link.health.ping(now);
        assert_eq!(link.check(now + Duration::from_secs(1)), Some(Failure::Down));
        assert_eq!((link.stats.up_count, link.stats.down_count), (0, 0));
    }
}
