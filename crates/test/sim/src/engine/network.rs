//! The network model, which decides whether and when a datagram arrives.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};

use sansio::Rng;
use sansio::edge::Link;
use sansio::observe::Node;

use crate::Limits;

/// Port of every simulated datagram socket.
const PORT: u16 = 5405;

/// The address of a node on a link: `10.HIGH.LINK.LOW` of the node's number.
pub(crate) fn address(node: Node, link: Link) -> SocketAddr {
    let [high, low] = u16::try_from(node.0).unwrap_or(u16::MAX).to_be_bytes();
    SocketAddrV4::new(Ipv4Addr::new(10, high, link.0, low), PORT).into()
}

/// The inverse of [`address`], or `None` for any other address.
pub(crate) fn resolve(at: SocketAddr) -> Option<(Node, Link)> {
    let SocketAddr::V4(v4) = at else { return None };
    let [ten, high, link, low] = v4.ip().octets();
    let node = Node(u32::from(u16::from_be_bytes([high, low])));
    (ten == 10 && v4.port() == PORT && node.0 > 0).then_some((node, Link(link)))
}

/// The delay and the fault rates of a link. Rates are per mille.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Weather {
    /// The rate of lost datagrams.
    pub loss: u32,
    /// The rate of datagrams that arrive twice.
    pub duplicate: u32,
    /// The rate of datagrams that later ones may overtake.
    pub reorder: u32,
    /// The rate of truncated datagrams.
    pub garble: u32,
    /// The minimum and maximum transit time.
    pub delay_ns: (u64, u64),
}

impl Default for Weather {
    /// A healthy network: no faults, and a delay of 50 to 300 microseconds.
    fn default() -> Self {
        Self { loss: 0, duplicate: 0, reorder: 0, garble: 0, delay_ns: (50_000, 300_000) }
    }
}

/// One arrival of a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Arrival {
    /// The virtual time of the arrival.
    pub(crate) at: u64,
    /// The length to which the datagram is truncated.
    pub(crate) truncated_to: Option<usize>,
    /// Whether the datagram has an extra delay, so that later ones may overtake it.
    pub(crate) reordered: bool,
}

/// The result of [`Network::route`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RouteResult {
    /// The datagram is lost for this reason.
    Lost(&'static str),
    /// The datagram arrives once or twice.
    Arrives(Vec<Arrival>),
}

/// The network between the nodes. It has a default weather and partitions, and each direction of a
/// link may be cut or have its own weather.
#[derive(Debug, Default)]
pub struct Network {
    /// The weather of all links that have none of their own.
    pub weather: Weather,
    /// MTUs and slow ports.
    pub limits: Limits,
    link_weather: BTreeMap<(Node, Node, Link), Weather>,
    sides: Vec<BTreeSet<Node>>,
    cuts: BTreeSet<(Node, Node, Option<Link>)>,
    last_arrival: BTreeMap<(Node, Node, Link), u64>,
    topology_version: u64,
}

impl Network {
    /// Partitions the network, so that only nodes on the same side can communicate. A node that is
    /// on no side is isolated.
    pub fn partition(&mut self, sides: Vec<BTreeSet<Node>>) {
        self.sides = sides;
        self.topology_version += 1;
    }

    /// Drops all packets from one node to another, on one link or (`None`) on all links.
    pub fn cut(&mut self, from: Node, to: Node, link: Option<Link>) {
        self.cuts.insert((from, to, link));
        self.topology_version += 1;
    }

    /// Overrides the weather for one direction of one link.
    pub fn local_weather(&mut self, from: Node, to: Node, link: Link, weather: Weather) {
        self.link_weather.insert((from, to, link), weather);
    }

    /// Removes all partitions, cuts and limits, and restores the default weather.
    pub fn heal(&mut self) {
        self.weather = Weather::default();
        self.limits.heal();
        self.link_weather.clear();
        self.sides.clear();
        self.cuts.clear();
        self.topology_version += 1;
    }

    /// A number that changes whenever the partitions or cuts do.
    pub(crate) fn topology_version(&self) -> u64 {
        self.topology_version
    }

    /// Whether the network has no faults other than a partition.
    pub fn is_calm(&self) -> bool {
        let has_no_rules =
            self.link_weather.is_empty() && self.cuts.is_empty() && self.limits.is_calm();
        self.weather == Weather::default() && has_no_rules
    }

    /// Whether packets from one node reach another on the first link.
    pub(crate) fn connects(&self, from: Node, to: Node) -> bool {
        self.cut_reason(from, to, Link(0)).is_none()
    }

    /// Whether all links from one node to another are cut, apart from any partition.
    pub(crate) fn is_cut_one_way(&self, from: Node, to: Node) -> bool {
        self.cuts.contains(&(from, to, None))
    }

    /// The weather on the first link from one node to another.
    pub(crate) fn weather_between(&self, from: Node, to: Node) -> &Weather {
        self.link_weather.get(&(from, to, Link(0))).unwrap_or(&self.weather)
    }

    pub(crate) fn cut_reason(&self, from: Node, to: Node, link: Link) -> Option<&'static str> {
        let has_both = |side: &BTreeSet<Node>| side.contains(&from) && side.contains(&to);
        if !self.sides.is_empty() && !self.sides.iter().any(has_both) {
            return Some("cut");
        }
        let one_way =
            self.cuts.contains(&(from, to, None)) || self.cuts.contains(&(from, to, Some(link)));
        one_way.then_some("one-way cut")
    }

    /// Decides whether and when a datagram of `len` bytes that is sent at `now` arrives. Datagrams
    /// in one direction of one link keep their order unless the weather reorders them.
    pub(crate) fn route(
        &mut self,
        rng: &mut Rng,
        now: u64,
        (from, to, link): (Node, Node, Link),
        len: usize,
    ) -> RouteResult {
        if let Some(why) = self.cut_reason(from, to, link) {
            return RouteResult::Lost(why);
        }
        let key = (from, to, link);
        let weather = self.link_weather.get(&key).unwrap_or(&self.weather);
        if rng.chance(weather.loss) {
            return RouteResult::Lost("loss");
        }
        let copies = if rng.chance(weather.duplicate) { 2 } else { 1 };
        let mut arrivals = Vec::with_capacity(copies);
        for _ in 0..copies {
            let mut at = now + rng.range(weather.delay_ns.0, weather.delay_ns.1);
            let last = self.last_arrival.entry(key).or_default();
            let reordered = rng.chance(weather.reorder);
            if reordered {
                at += rng.range(0, weather.delay_ns.1 * 4);
            } else {
                at = at.max(*last);
                *last = at;
            }
            let garbled = rng.chance(weather.garble).then(|| rng.below(len as u64));
            let truncated_to = garbled.and_then(|len| usize::try_from(len).ok());
            arrivals.push(Arrival { at, truncated_to, reordered });
        }
        RouteResult::Arrives(arrivals)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROUTE: (Node, Node, Link) = (Node(1), Node(2), Link(0));
    const BACK: (Node, Node, Link) = (Node(2), Node(1), Link(0));

    fn arrivals(network: &mut Network, route: (Node, Node, Link), count: u64) -> Vec<Arrival> {
        let mut rng = Rng::new(1);
        let results = (0..count).map(|now| network.route(&mut rng, now, route, 10));
        let some = |result| match result {
            RouteResult::Lost(_) => Vec::new(),
            RouteResult::Arrives(arrivals) => arrivals,
        };
        results.flat_map(some).collect()
    }

    #[test]
    fn addresses_resolve_to_their_nodes() {
        for (node, link) in [(Node(1), Link(0)), (Node(300), Link(3))] {
            assert_eq!(resolve(address(node, link)), Some((node, link)));
        }
        assert_eq!(resolve("10.0.0.1:99".parse().unwrap()), None);
        assert_eq!(resolve("192.168.0.1:5405".parse().unwrap()), None);
    }

    #[test]
    fn a_quiet_network_keeps_everything_in_order() {
        let seen = arrivals(&mut Network::default(), ROUTE, 500);
        assert_eq!(seen.len(), 500);
        assert!(seen.is_sorted_by_key(|arrival| arrival.at));
        assert!(seen.iter().all(|arrival| arrival.truncated_to.is_none()));
    }

    #[test]
    fn weather_loses_doubles_reorders_and_garbles() {
        let mut network = Network::default();
        network.weather.loss = 300;
        let lossy = arrivals(&mut network, ROUTE, 1000).len();
        assert!((600..800).contains(&lossy), "{lossy}");
        network.weather = Weather { duplicate: 300, ..Weather::default() };
        let doubled = arrivals(&mut network, ROUTE, 1000).len();
        assert!((1200..1400).contains(&doubled), "{doubled}");
        network.weather = Weather { reorder: 300, garble: 300, ..Weather::default() };
        let seen = arrivals(&mut network, ROUTE, 1000);
        assert!(!seen.is_sorted_by_key(|arrival| arrival.at));
        assert!(seen.iter().any(|arrival| arrival.truncated_to.is_some_and(|len| len < 10)));
    }

    #[test]
    fn a_rule_holds_for_one_direction_of_one_link() {
        let mut network = Network::default();
        network.cut(Node(1), Node(2), Some(Link(0)));
        assert_eq!(arrivals(&mut network, ROUTE, 9), []);
        assert_eq!(arrivals(&mut network, BACK, 9).len(), 9);
        assert_eq!(arrivals(&mut network, (Node(1), Node(2), Link(1)), 9).len(), 9);
        network.heal();
        let lossy = Weather { loss: 1000, ..Weather::default() };
        network.local_weather(Node(2), Node(1), Link(0), lossy);
        assert_eq!(arrivals(&mut network, ROUTE, 9).len(), 9);
        assert_eq!(arrivals(&mut network, BACK, 9), []);
    }

    #[test]
    fn a_partition_parts_sides_and_heals() {
        let mut network = Network::default();
        network.partition(vec![[Node(1)].into(), [Node(2), Node(3)].into()]);
        assert_eq!(arrivals(&mut network, ROUTE, 9), []);
        assert_eq!(arrivals(&mut network, (Node(2), Node(3), Link(0)), 9).len(), 9);
        network.heal();
        assert_eq!(arrivals(&mut network, ROUTE, 9).len(), 9);
    }
}
