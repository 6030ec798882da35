//! The capacity of the network: the MTU of each path, and nodes with a slow port.

use std::collections::BTreeMap;

use sansio::edge::Link;
use sansio::observe::Node;

const SECOND: u64 = 1_000_000_000;
/// A slow port drops the packets that would wait longer than this.
const QUEUE_NS: u64 = 400_000_000;

/// The size and rate limits, which apply in addition to the random faults of [`crate::Weather`].
#[derive(Debug, Default)]
pub struct Limits {
    /// The MTU of all paths without one of their own.
    pub(crate) default_mtu: Option<usize>,
    mtus: BTreeMap<(Node, Node, Link), usize>,
    ports: BTreeMap<Node, SlowPort>,
}

#[derive(Debug)]
struct SlowPort {
    bytes_per_s: u64,
    /// When the queues for sending and for receiving will be empty.
    idle_at: [u64; 2],
}

impl Limits {
    /// Makes one direction of one link silently drop IP packets that are larger than `mtu`.
    pub fn set_mtu(&mut self, from: Node, to: Node, link: Link, mtu: usize) {
        self.mtus.insert((from, to, link), mtu);
    }

    /// Limits the rate at which the node sends and receives.
    pub fn throttle(&mut self, node: Node, bytes_per_s: u64) {
        self.ports.insert(node, SlowPort { bytes_per_s, idle_at: [0; 2] });
    }

    pub(crate) fn heal(&mut self) {
        self.mtus.clear();
        self.ports.clear();
    }

    pub(crate) fn is_calm(&self) -> bool {
        self.mtus.is_empty() && self.ports.is_empty()
    }

    /// Returns the time at which an IP packet of this size has passed the ports' queues. If the
    /// packet is dropped, the error names the counter to increment.
    pub(crate) fn pass(
        &mut self,
        now: u64,
        path: (Node, Node, Link),
        size: usize,
    ) -> Result<u64, &'static str> {
        match (self.mtus.get(&path), self.default_mtu) {
            (Some(mtu), _) if size > *mtu => return Err("fault: MTU black hole"),
            (None, Some(mtu)) if size > mtu => return Err("datagram: above the MTU"),
            _ => {}
        }
        let mut at = now;
        for (direction, node) in [path.0, path.1].into_iter().enumerate() {
            let Some(port) = self.ports.get_mut(&node) else { continue };
            let start = port.idle_at[direction].max(at);
            if start - at > QUEUE_NS {
                return Err("fault: queue of a slow port full");
            }
            at = start + size as u64 * SECOND / port.bytes_per_s;
            port.idle_at[direction] = at;
        }
        Ok(at)
    }
}
