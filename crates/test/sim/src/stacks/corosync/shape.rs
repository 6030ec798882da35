//! The parameters of a simulated Corosync cluster, and the corosync.conf that they produce.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::ops::Range;

use corosync_conf::{Files, Host, Interface};
use membership::ConfigSource;
use sansio::edge::Link;
use sansio::observe::Node;

use super::knet::KnetShape;
use crate::engine::network::address;
use crate::engine::stack::ClusterLayout;

/// The clients' workload. A client acts at random intervals, called turns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Work {
    /// Mean time between turns, in milliseconds.
    pub mean_ms: u64,
    /// The share of messages, per mille, that need more than one frame. They have up to 1 MB.
    pub bulk: u32,
    /// The share of messages, per mille, that are sent in CPG fragments. They have up to 2.5 MB.
    pub parts: u32,
    /// The share of turns, per mille, in which the client leaves the group. It rejoins at its next
    /// turn.
    pub leaves: u32,
}

impl Work {
    /// Small messages only.
    pub fn quiet() -> Self {
        Self { mean_ms: 1_000, bulk: 0, parts: 0, leaves: 0 }
    }
}

/// A cluster's configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shape {
    /// Whether the world's ideal ring replaces totem.
    pub ideal: bool,
    /// Whether the transport is udp instead of udpu.
    pub multicast: bool,
    /// If set, the transport is knet.
    pub knet: Option<KnetShape>,
    /// Whether there is a nodelist. Without one, the transport must be udp.
    pub listed: bool,
    /// The nodes whose name is not `n` and their number.
    pub names: BTreeMap<Node, String>,
    /// The nodes that are left out of every nodelist except their own.
    pub unlisted: BTreeSet<Node>,
    /// `token`, without a coefficient.
    pub token_ms: u32,
    /// `seqno_unchanged_const`.
    pub unchanged: u32,
    /// `send_join`.
    pub send_join_ms: u32,
    /// `netmtu`.
    pub netmtu: u32,
    /// The nodes that have `fast_failover: yes`.
    pub fast_failover: BTreeSet<Node>,
    /// `max_pause`, which replaces `token`.
    pub max_pause_ms: Option<u64>,
    /// The nodes whose `quorum_votes` is set. The others have one vote.
    pub votes: BTreeMap<Node, u32>,
    /// Additional lines of the `quorum` section.
    pub quorum: Vec<String>,
    pub work: Work,
}

impl Shape {
    /// One vote for each node, no quorum options, and udpu.
    pub fn plain() -> Self {
        Self {
            ideal: false,
            multicast: false,
            knet: None,
            listed: true,
            names: BTreeMap::new(),
            unlisted: BTreeSet::new(),
            token_ms: 500,
            unchanged: 4,
            send_join_ms: 0,
            netmtu: 1500,
            fast_failover: BTreeSet::new(),
            max_pause_ms: None,
            votes: BTreeMap::new(),
            quorum: Vec::new(),
            work: Work::quiet(),
        }
    }

    /// Whether the `quorum` section has this line.
    pub fn has(&self, option: &str) -> bool {
        self.quorum.iter().any(|line| line == option)
    }

    /// The name of a node in the nodelist.
    pub fn name(&self, node: Node) -> String {
        self.names.get(&node).cloned().unwrap_or_else(|| format!("n{}", node.0))
    }

    /// The default of `consensus`.
    pub fn consensus_ms(&self) -> u32 {
        self.token_ms / 5 * 6
    }
}

/// The numbered variants of corosync.conf that a plan can install on a node.
pub mod configuration {
    /// The configuration that the cluster starts with.
    pub const INITIAL: u32 = 0;
    /// The token timeout is 50% longer.
    pub const SLOWER: u32 = 1;
    /// The last node is removed from every nodelist except its own.
    pub const WITHOUT_LAST: u32 = 2;
    /// The `token` option has an invalid value.
    pub const INVALID: u32 = 3;
    /// With knet: another key.
    pub const OTHER_KEY: u32 = 4;
    /// With knet: link 0 is removed, and one is added after the last.
    pub const SHIFTED_LINKS: u32 = 5;
}

impl Shape {
    /// The variant `number` of a node's corosync.conf.
    pub(super) fn text(&self, node: Node, layout: &ClusterLayout, number: u32) -> String {
        let mut text = String::from("totem {\n version: 2\n cluster_name: sim\n");
        let is_invalid = number == configuration::INVALID;
        let invalid_line = if is_invalid { " token: soon\n" } else { "" };
        let token_ms = match number {
            configuration::SLOWER => self.token_ms / 2 * 3,
            _ => self.token_ms,
        };
        let transport = match &self.knet {
            Some(knet) => format!("knet\n{}", knet.totem_lines(number).trim_end()),
            None => if self.multicast { "udp" } else { "udpu" }.to_owned(),
        };
        let (unchanged, mtu, send_join) = (self.unchanged, self.netmtu, self.send_join_ms);
        // Writing to a string cannot fail.
        let _ = write!(
            text,
            " transport: {transport}\n token: {token_ms}\n token_coefficient: 0\n \
             seqno_unchanged_const: {unchanged}\n netmtu: {mtu}\n \
             send_join: {send_join}\n{invalid_line}"
        );
        if self.fast_failover.contains(&node) {
            text.push_str(" fast_failover: yes\n");
        }
        text.extend(self.max_pause_ms.map(|ms| format!(" max_pause: {ms}\n")));
        if !self.listed {
            let _ = writeln!(text, " nodeid: {}", node.0);
        }
        if self.multicast {
            text.push_str(
                " interface {\n  ringnumber: 0\n  bindnetaddr: 10.0.0.0\n  \
                 mcastaddr: 239.255.1.1\n  mcastport: 5405\n }\n",
            );
        }
        text.push_str("}\n");
        if self.listed {
            let last = layout.addresses.keys().last().copied();
            let mut left_out = self.unlisted.clone();
            left_out.extend(last.filter(|_| number == configuration::WITHOUT_LAST));
            left_out.remove(&node);
            let links = self.knet.as_ref().map_or(0..1, |knet| knet.link_numbers(number));
            self.nodelist(&mut text, layout, links, &left_out);
        }
        text.push_str("quorum {\n provider: corosync_votequorum\n");
        self.quorum.iter().for_each(|line| text.push_str(&format!(" {line}\n")));
        text.push_str("}\n");
        text
    }

    fn nodelist(
        &self,
        text: &mut String,
        layout: &ClusterLayout,
        links: Range<u8>,
        left_out: &BTreeSet<Node>,
    ) {
        text.push_str("nodelist {\n");
        for node in layout.addresses.keys().filter(|node| !left_out.contains(node)) {
            let _ = write!(text, " node {{\n  nodeid: {}\n  name: {}\n", node.0, self.name(*node));
            for link in links.clone() {
                let _ = writeln!(text, "  ring{link}_addr: {}", address(*node, Link(link)).ip());
            }
            if let Some(votes) = self.votes.get(node) {
                let _ = writeln!(text, "  quorum_votes: {votes}");
            }
            text.push_str(" }\n");
        }
        text.push_str("}\n");
    }

    /// The file and the host's properties, as the daemon's process passes them to its core.
    pub(super) fn config_source(
        &self,
        node: Node,
        layout: &ClusterLayout,
        number: u32,
    ) -> ConfigSource {
        let address = layout.addresses[&node][0].ip();
        let interface = Interface { address, prefix_len: 24, name: None };
        let host =
            Host { nodename: self.name(node), interfaces: vec![interface], ..Host::default() };
        let text = self.text(node, layout, number);
        ConfigSource {
            files: Files::main("/etc/corosync/corosync.conf", text),
            host,
            keys_differ: false,
            key_fingerprint: (number == configuration::OTHER_KEY).into(),
        }
    }
}
