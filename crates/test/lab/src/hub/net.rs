//! The network switch: a bridge in the hub's network namespace, with nftables rules that drop
//! frames between ports.

use std::collections::BTreeSet;
use std::fmt::Write;

use crate::config;
use crate::procs::{self, Pid};
use crate::tool;

use super::relay::DelayLines;

pub(crate) const BRIDGE: &str = "br0";

pub(crate) struct NetworkSwitch {
    /// Frames from the first to the second node are dropped.
    blocked: BTreeSet<(u32, u32)>,
    /// The frame loss rate, per mille.
    loss: u32,
    /// The nodes that are connected.
    plugged: BTreeSet<u32>,
    delay_lines: DelayLines,
}

/// The name of the switch's end of a node's veth pair.
pub(crate) fn port(node: u32) -> String {
    format!("n{node}e0")
}

/// The name of the bridge port of a node's delay line.
pub(crate) fn slow_port(node: u32) -> String {
    format!("n{node}s1")
}

fn ip(words: &str) -> Result<(), String> {
    tool::run("ip", &words.split_whitespace().collect::<Vec<_>>()).map(drop)
}

/// Creates a bridge on which frames flow at once, and multicast reaches every port.
pub(super) fn add_bridge(name: &str, address: &str, prefix_len: u8) -> Result<(), String> {
    ip(&format!("link add {name} type bridge stp_state 0 forward_delay 0 mcast_snooping 0"))?;
    ip(&format!("addr add {address}/{prefix_len} dev {name}"))?;
    ip(&format!("link set {name} up"))
}

impl NetworkSwitch {
    pub(crate) fn new(nodes: u32) -> Result<Self, String> {
        ip("link set lo up")?;
        add_bridge(BRIDGE, &config::switch_address(), config::prefix_len(nodes))?;
        let (blocked, plugged) = (BTreeSet::new(), BTreeSet::new());
        Ok(NetworkSwitch { blocked, loss: 0, plugged, delay_lines: DelayLines::default() })
    }

    /// Connects a node with a veth pair, whose other end is eth0 in the network namespace of `pid`.
    pub(crate) fn plug(&mut self, node: u32, pid: Pid) -> Result<(), String> {
        let port = port(node);
        // A killed node's interface may still exist, because its namespace is destroyed lazily.
        self.unplug(node);
        let mac = config::mac(node).map(|byte| format!("{byte:02x}")).join(":");
        let add = format!("link add {port} type veth peer name eth0 address {mac} netns {pid}");
        let mut last = Ok(());
        procs::wait_until(std::time::Duration::from_secs(5), || {
            last = ip(&add);
            last.is_ok()
        });
        last?;
        self.connect(node)
    }

    /// Connects a node's port, which must exist, to the bridge or to a delay line.
    pub(crate) fn connect(&mut self, node: u32) -> Result<(), String> {
        let port = port(node);
        self.plugged.insert(node);
        ip(&format!("link set {port} up"))?;
        match self.delay_lines.delay() {
            Some(_) => self.delay_lines.insert(node),
            None => ip(&format!("link set {port} master {BRIDGE}")),
        }
    }

    /// Disconnects a node and deletes its veth pair.
    pub(crate) fn unplug(&mut self, node: u32) {
        self.release_port(node);
        let _ = ip(&format!("link del {}", port(node)));
    }

    /// Like [`NetworkSwitch::unplug`], for a port that libvirt creates and deletes.
    pub(crate) fn release_port(&mut self, node: u32) {
        self.plugged.remove(&node);
        self.delay_lines.remove(node);
    }

    /// Partitions the network into `sides`, replacing any earlier cut.
    pub(crate) fn cut(&mut self, sides: &[Vec<u32>]) -> Result<(), String> {
        self.blocked.clear();
        for (index, side) in sides.iter().enumerate() {
            for other in sides.iter().enumerate().filter(|(i, _)| *i != index).map(|(_, s)| s) {
                let pairs = side.iter().flat_map(|a| other.iter().map(move |b| (*a, *b)));
                self.blocked.extend(pairs);
            }
        }
        self.apply_rules()
    }

    /// Drops all frames from the nodes in `from` to those in `to`.
    pub(crate) fn one_way(&mut self, from: &[u32], to: &[u32]) -> Result<(), String> {
        self.blocked.extend(from.iter().flat_map(|a| to.iter().map(move |b| (*a, *b))));
        self.apply_rules()
    }

    /// Drops a random share of the frames on every link.
    pub(crate) fn set_loss(&mut self, per_mille: u32) -> Result<(), String> {
        self.loss = per_mille;
        self.apply_rules()
    }

    /// Delays every frame that a node sends. `None` removes the delay.
    pub(crate) fn set_delay(&mut self, delay_ms: Option<u64>) -> Result<(), String> {
        for node in self.plugged.clone() {
            self.delay_lines.remove(node);
            if delay_ms.is_none() {
                ip(&format!("link set {} master {BRIDGE}", port(node)))?;
            }
        }
        self.delay_lines.set_delay(delay_ms);
        if delay_ms.is_some() {
            for node in self.plugged.clone() {
                self.delay_lines.insert(node)?;
            }
        }
        Ok(())
    }

    /// Removes all cuts, loss and delay.
    pub(crate) fn heal(&mut self) -> Result<(), String> {
        self.blocked.clear();
        self.loss = 0;
        self.apply_rules()?;
        if self.delay_lines.delay().is_some() { self.set_delay(None) } else { Ok(()) }
    }

    /// Whether there are no cuts and no loss.
    pub(crate) fn is_fully_connected(&self) -> bool {
        self.blocked.is_empty() && self.loss == 0
    }

    fn apply_rules(&self) -> Result<(), String> {
        tool::run_with_input("nft", &["-f", "-"], &rules(&self.blocked, self.loss)).map(drop)
    }
}

/// Returns an nft script that replaces the whole table atomically.
fn rules(blocked: &BTreeSet<(u32, u32)>, loss: u32) -> String {
    let mut text = "table bridge lab\ndelete table bridge lab\ntable bridge lab {\n chain forward {\n  type filter hook forward priority 0; policy accept;\n".to_string();
    let both = |node: u32| format!("{{ \"{}\", \"{}\" }}", port(node), slow_port(node));
    for (from, to) in blocked {
        let _ = writeln!(text, "  iifname {} oifname {} drop", both(*from), both(*to));
    }
    match loss {
        0 => {}
        // nft rejects a comparison with a value outside the range of `numgen`.
        1000.. => text += "  drop\n",
        _ => {
            let _ = writeln!(text, "  numgen random mod 1000 < {loss} drop");
        }
    }
    text + " }\n}\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rules_name_both_ports_of_a_direction() {
        let text = rules(&BTreeSet::from([(1, 2)]), 25);
        assert!(
            text.contains("iifname { \"n1e0\", \"n1s1\" } oifname { \"n2e0\", \"n2s1\" } drop")
        );
        assert!(text.contains("numgen random mod 1000 < 25 drop"));
        assert!(!rules(&BTreeSet::new(), 0).contains("drop"));
        assert!(rules(&BTreeSet::new(), 1000).contains("\n  drop\n"));
    }
}
