//! A scenario's corosync.conf, and the daemon that reads it.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

use corosync_conf::{Files, Host, Interface};
use membership::{ConfigSource, Membership, Setup};
use sansio::edge::Output;
use sansio::observe::Node;
use scenario::{NodeSet, Scenario};

use crate::{BootContext, DaemonMachine, Machine, MachineWrapper};

const MULTICAST_GROUP: Ipv4Addr = Ipv4Addr::new(239, 255, 0, 1);

/// The file that all nodes have.
pub(super) struct CorosyncConf {
    /// Values by `section.name`.
    settings: BTreeMap<String, String>,
    /// The step `reload` replaces the nodelist while the world runs.
    pub(super) nodelist: RefCell<NodeSet>,
}

impl CorosyncConf {
    pub(super) fn new(scenario: &Scenario) -> Self {
        let mut settings = defaults(scenario);
        settings.extend(scenario.corosync.iter().cloned());
        settings.retain(|_, value| !value.is_empty());
        let is_listed = |node: &u32| scenario.members.is_empty() || scenario.members.contains(node);
        let nodelist = RefCell::new((1..=scenario.nodes).filter(is_listed).map(Node).collect());
        Self { settings, nodelist }
    }

    pub(super) fn has(&self, name: &str, value: &str) -> bool {
        self.settings.get(name).is_some_and(|actual| actual == value)
    }

    /// The votes that a quorate partition needs with the current nodelist.
    pub(super) fn quorum(&self) -> u32 {
        match self.nodelist.borrow().len() {
            2 if self.has("quorum.two_node", "1") => 1,
            nodes => u32::try_from(nodes / 2 + 1).expect("a scenario has at most 128 nodes"),
        }
    }

    /// Reads and validates the file, as the daemon's process does on this node.
    pub(super) fn read(&self, node: Node) -> Result<ConfigSource, String> {
        let interfaces = vec![Interface { address: address(node), prefix_len: 24, name: None }];
        let reading = ConfigSource {
            files: Files::main("/etc/corosync/corosync.conf", self.text()),
            host: Host { nodename: node.to_string(), interfaces, ..Host::default() },
            keys_differ: false,
            key_fingerprint: 0,
        };
        reading.config().map_err(|why| format!("{node} rejects corosync.conf: {why}"))?;
        Ok(reading)
    }

    /// # Panics
    /// If the daemon refuses to start.
    pub(super) fn boot(&self, boot: &BootContext<'_>) -> Box<dyn Machine> {
        let setup = Setup {
            source: self.read(boot.node).expect("the steps start and reload validate the file"),
            stored_ring_id: (boot.read)(&membership::ring_id_file(boot.node)),
            stored_votes: (boot.read)(membership::VOTES_FILE),
            is_idle: boot.is_idle,
            votes_on_reload: true,
            cluster_uid: None,
            datagram_overhead: 0,
            seed: crate::stacks::whole::seed(boot),
        };
        let core = Membership::new(boot.now, setup)
            .unwrap_or_else(|why| panic!("corosync does not start on {}: {why}", boot.node));
        Box::new(BroadcastAsMulticast(DaemonMachine::new(core, None)))
    }

    fn text(&self) -> String {
        let entry = |node: &Node| {
            let (id, address) = (node.0, address(*node));
            format!("node {{\nnodeid: {id}\nname: {node}\nring0_addr: {address}\n}}\n")
        };
        let nodes: String = self.nodelist.borrow().iter().map(entry).collect();
        let interface = section("interface", &self.lines("totem.interface"));
        section("totem", &(self.lines("totem") + &interface))
            + &section("nodelist", &nodes)
            + &section("quorum", &self.lines("quorum"))
    }

    fn lines(&self, section: &str) -> String {
        let line = |(path, value): (&String, &String)| {
            let (parent, name) = path.rsplit_once('.')?;
            (parent == section).then(|| format!("{name}: {value}\n"))
        };
        self.settings.iter().filter_map(line).collect()
    }
}

fn defaults(scenario: &Scenario) -> BTreeMap<String, String> {
    let (key, group) = ("0123456789abcdef".repeat(8), MULTICAST_GROUP.to_string());
    let mut settings = vec![
        ("totem.version", "2"),
        ("totem.cluster_name", "sim"),
        ("totem.transport", &scenario.transport),
        ("totem.token", "1000"),
        ("totem.token_coefficient", "0"),
        ("quorum.provider", "corosync_votequorum"),
    ];
    match scenario.transport.as_str() {
        "knet" => settings.extend([("totem.secauth", "on"), ("totem.key", &key)]),
        "udp" => settings.extend([
            ("totem.interface.ringnumber", "0"),
            ("totem.interface.bindnetaddr", "10.0.0.0"),
            ("totem.interface.mcastaddr", &group),
            ("totem.interface.mcastport", "5405"),
        ]),
        _ => {}
    }
    if scenario.nodes == 2 {
        settings.push(("quorum.two_node", "1"));
    }
    settings.into_iter().map(|(name, value)| (name.into(), value.into())).collect()
}

fn section(name: &str, body: &str) -> String {
    if body.is_empty() { String::new() } else { format!("{name} {{\n{body}}}\n") }
}

/// The node's address on the world's first link.
fn address(node: Node) -> IpAddr {
    Ipv4Addr::from_bits(Ipv4Addr::new(10, 0, 0, 0).to_bits() + node.0).into()
}

/// The world has one subnet, in which a broadcast reaches the same nodes as a multicast.
struct BroadcastAsMulticast(DaemonMachine<Membership>);

impl MachineWrapper for BroadcastAsMulticast {
    type Inner = DaemonMachine<Membership>;

    fn inner(&self) -> &Self::Inner {
        &self.0
    }

    fn inner_mut(&mut self) -> &mut Self::Inner {
        &mut self.0
    }

    fn next_output(&mut self) -> Option<Output<&'static str>> {
        let mut output = self.0.poll_output()?;
        if let Output::Send { to, .. } = &mut output
            && to.ip() == Ipv4Addr::BROADCAST
        {
            to.set_ip(MULTICAST_GROUP.into());
        }
        Some(output)
    }
}
