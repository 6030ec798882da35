//! Turns a parsed document into a [`Config`]: finds the local node, builds the links, fills in the
//! defaults and validates the result.

use std::collections::BTreeSet;
use std::net::IpAddr;

use sansio::cluster::Node;
use services::cmap::Value;

use crate::config::{Config, LocalNode, NodeEntry};
use crate::document::Document;
use crate::error::{ConfigError, ErrorKind};
use crate::host::{Host, IpVersion};
use crate::keys::Keys;
use crate::legacy::Legacy;
use crate::link::{self, Link, LinkReader};
use crate::logging::Logging;
use crate::nozzle::Nozzle;
use crate::options::{self, OptionSpec, OptionValues, Section};
use crate::quorum::{self, Quorum};
use crate::system::System;
use crate::timing;
use crate::totem::{self, Totem, Transport};
use crate::warnings::{notices, warnings};

/// Computes what the files leave out, and validates the whole configuration [CONF-6].
///
/// The checks are in upstream's order, so that a file with several errors gets the same message.
pub fn configure(document: Document, host: &Host) -> Result<Config, ConfigError> {
    let logging = Logging::of(&document)?;
    let legacy = Legacy::of(&document);
    let (transport, transport_is_implied) = totem::transport(&document, &legacy)?;
    let protection = totem::protection(&document, &legacy)?;
    let mut builder = ConfigBuilder::new(&document, host, transport);
    let mut links = builder.links()?;
    let token_nodes = builder.token_nodes(&links);
    builder.apply_knet_options(&mut links, token_nodes);
    let local = builder.local_node(&links)?;
    builder.check_links(&links, local.node)?;
    totem::check_version(&document)?;
    let values = OptionValues::new(&builder.keys).with_token_nodes(token_nodes);
    timing::check_ranges(&values, &document)?;
    builder.check_link_members(&links)?;
    builder.check_duplicate_ids()?;
    let link_mode = totem::link_mode(&document)?;
    builder.check_number_of_links(&links)?;
    let totem = Totem {
        transport,
        transport_is_implied,
        cluster_name: values.optional_text(&options::CLUSTER_NAME).map(str::to_owned),
        config_version: values.u64(&options::CONFIG_VERSION),
        ip_version: builder.ip_version,
        protection,
        timing: options::ring_timing(&values),
        knet: options::knet_config(&values, link_mode),
        block_unlisted_ips: values.is_yes(&options::BLOCK_UNLISTED_IPS),
        fast_failover: values.is_yes(&options::FAST_FAILOVER),
        max_pause_ms: values.optional_u32(&options::MAX_PAUSE),
        net_mtu: totem::net_mtu(&document, transport),
        ip_dscp: values.u8(&options::IP_DSCP),
        clear_node_high_bit: builder.clear_high_bit,
        nodeid: values.optional_u32(&options::NODEID),
    };
    for (key, value) in timing::runtime_keys(&values) {
        builder.keys.set_computed(key, value);
    }
    quorum::set_implied_provider(&mut builder.keys, &legacy);
    let quorum = Quorum::of(&builder.keys, local.position, &links, &legacy);
    let system = System::of(&document)?;
    let (nodes, keys) = (builder.node_entries(), builder.keys);
    let mut warnings = warnings(&document, &legacy, &totem, &links, &local);
    let nozzle =
        if transport == Transport::Knet { Nozzle::of(&document, local.node) } else { Ok(None) };
    let nozzle = nozzle.map_err(|error| warnings.push(error.to_string())).ok().flatten();
    let notices = notices(&document, &legacy, quorum.as_ref(), &totem);
    Ok(Config {
        document,
        keys,
        totem,
        links,
        local,
        nodes,
        quorum,
        logging,
        system,
        nozzle,
        legacy,
        token_nodes,
        service_manager: host.service_manager.clone(),
        warnings,
        notices,
    })
}

struct ConfigBuilder<'a> {
    document: &'a Document,
    host: &'a Host,
    /// The document's keys, and those that have been computed so far.
    keys: Keys,
    transport: Transport,
    ip_version: IpVersion,
    clear_high_bit: bool,
    /// The position of the local node in the nodelist, once it has been found.
    local_position: Option<u32>,
    /// The position and ID of each node. The ID is 0 if it is neither set nor derivable.
    nodes: Vec<(u32, Node)>,
}

impl<'a> ConfigBuilder<'a> {
    fn new(document: &'a Document, host: &'a Host, transport: Transport) -> Self {
        Self {
            document,
            host,
            keys: document.keys.clone(),
            transport,
            ip_version: totem::ip_version(document, transport),
            clear_high_bit: OptionValues::new(&document.keys).is_yes(&options::CLEAR_NODE_HIGH_BIT),
            local_position: None,
            nodes: Vec::new(),
        }
    }

    /// Builds the links from the `interface` sections, and adds the addresses of the nodelist.
    fn links(&mut self) -> Result<Vec<Link>, ConfigError> {
        let has = |key: &str| self.keys.value(key).is_some();
        // The local node's addresses in the nodelist override `bindnetaddr`.
        if !has("totem.interface.0.bindnetaddr") || has("nodelist.node.0.ring0_addr") {
            self.find_local_node();
            if let Some(position) = self.local_position {
                link::set_bind_addresses(&mut self.keys, position);
            }
        }
        let mut links = self.link_reader().interface_links()?;
        self.store_udp_destinations(&links);
        let has = |key: &str| self.keys.value(key).is_some();
        if has("nodelist.node.0.name") || has("nodelist.node.0.ring0_addr") {
            self.find_local_node();
            self.assign_node_ids()?;
            self.link_reader().add_nodelist(&mut links, &self.nodes)?;
        }
        Ok(links)
    }

    fn link_reader(&self) -> LinkReader<'_> {
        LinkReader {
            document: self.document,
            keys: &self.keys,
            host: self.host,
            transport: self.transport,
            ip_version: self.ip_version,
            clear_high_bit: self.clear_high_bit,
        }
    }

    fn find_local_node(&mut self) {
        if self.local_position.is_none() {
            self.local_position = self.host.local_position(&self.keys);
        }
        if let Some(position) = self.local_position {
            self.keys.set_computed("nodelist.local_node_pos", Value::U32(position));
        }
    }

    /// With udp, cmap shows the multicast address and the port even if they are defaults.
    fn store_udp_destinations(&mut self, links: &[Link]) {
        if self.transport != Transport::Udp {
            return;
        }
        for link in links {
            let address = options::MCASTADDR.key_at(link.number.into());
            let port = options::MCASTPORT.key_at(link.number.into());
            if let (None, Some(multicast)) = (self.keys.value(&address), link.multicast) {
                self.keys.set_computed(address, Value::text(multicast.to_string()));
            }
            if self.keys.value(&port).is_none() {
                self.keys.set_computed(port, Value::U16(link.port));
            }
        }
    }

    /// Fills in `nodes`. With udp and udpu, a missing `nodeid` is derived from `ring0_addr`.
    fn assign_node_ids(&mut self) -> Result<(), ConfigError> {
        let positions = self.keys.numbered("nodelist.node.").map(|(position, _, _)| position);
        for position in positions.collect::<BTreeSet<u32>>() {
            let configured =
                OptionValues::new(&self.keys).at(position).optional_u32(&options::NODE_ID);
            let address_key = options::NODE_RING_ADDR.key_at(position);
            let address = self.keys.text(&address_key);
            let is_local = self.local_position == Some(position);
            let node = match (configured, address) {
                (Some(id), _) => Node(id),
                (None, Some(_)) if self.transport == Transport::Knet && is_local => {
                    let reason = "Knet requires an explicit nodeid for the local node";
                    return Err(self.document.error_at(
                        ErrorKind::Unprefixed,
                        &address_key,
                        reason,
                    ));
                }
                (None, Some(address)) if self.transport != Transport::Knet => {
                    self.derive_node_id(address, &address_key, is_local)?
                }
                _ => Node(0),
            };
            if configured.is_none() && node.0 != 0 {
                self.keys.set_computed(options::NODE_ID.key_at(position), Value::U32(node.0));
            }
            self.nodes.push((position, node));
        }
        Ok(())
    }

    fn derive_node_id(
        &self,
        address: &str,
        key: &str,
        is_local: bool,
    ) -> Result<Node, ConfigError> {
        match self.host.resolve(address, IpVersion::V4) {
            Some(IpAddr::V4(v4)) => Ok(link::node_of_address(v4, self.clear_high_bit)),
            _ => {
                let which =
                    if is_local { String::new() } else { format!(" for address '{address}'.") };
                let reason = format!("An IPV6 network requires that a node ID be specified{which}");
                Err(self.document.error_at(ErrorKind::Unprefixed, key, reason))
            }
        }
    }

    /// The number of nodes for which the token timeout is calculated [CONF-7].
    ///
    /// Upstream counts a node twice if it has nothing but `ring0_addr`, because it adds the derived
    /// ID to the map while it iterates over that map. This does the same, so that all nodes of a
    /// mixed ring detect a lost token at the same time.
    fn token_nodes(&self, links: &[Link]) -> u32 {
        let Some(link) = links.first().filter(|link| link.number == 0) else { return 0 };
        let counted_twice = self.nodes.iter().filter(|(position, node)| {
            let prefix = format!("nodelist.node.{position}.");
            let mut keys = self.document.keys.with_prefix(&prefix);
            let has_address = keys.next().is_some_and(|(key, _)| key.ends_with(".ring0_addr"));
            node.0 != 0 && has_address && keys.next().is_none()
        });
        u32::try_from(link.members.len() + counted_twice.count()).unwrap_or(u32::MAX)
    }

    /// Sets each link's knet options and runtime keys. Some defaults depend on the token timeout,
    /// and so on the number of members, which is why this follows [`Self::links`].
    fn apply_knet_options(&mut self, links: &mut [Link], token_nodes: u32) {
        for link in links {
            let values =
                OptionValues::new(&self.keys).with_token_nodes(token_nodes).at(link.number);
            link.knet = options::knet_link_config(&values);
            let runtime_keys = options::in_section(Section::Interface)
                .filter_map(|option| values.runtime_key(option));
            for (key, value) in runtime_keys.collect::<Vec<_>>() {
                self.keys.set_computed(key, value);
            }
        }
    }

    /// The local node's ID and address. They come from the nodelist, or in a file without one from
    /// the network that the node binds to [CONF-9].
    fn local_node(&self, links: &[Link]) -> Result<LocalNode, ConfigError> {
        let no_interfaces = || self.file_error("No interfaces defined");
        let first = links.first().ok_or_else(no_interfaces)?;
        if let Some(position) = self.local_position {
            let entry = self.nodes.iter().find(|(listed, _)| *listed == position);
            let node = entry.map_or(Node(0), |(_, node)| *node);
            let address = first.address_of(node).or(first.bind).ok_or_else(no_interfaces)?;
            return Ok(LocalNode { position: Some(position), node, address });
        }
        if self.document.has_nodelist {
            // The first part is upstream's message.
            let reason = format!(
                "No valid name found for local host: no node in the nodelist has the name \"{}\" \
                 (uname -n) or an address of this host",
                self.host.nodename
            );
            let key = options::NODE_RING_ADDR.key_at(0);
            return Err(self.document.error_at(ErrorKind::Totem, &key, reason));
        }
        self.local_node_in_network(first)
    }

    fn local_node_in_network(&self, link: &Link) -> Result<LocalNode, ConfigError> {
        let key = options::BINDNETADDR.key_at(link.number.into());
        let Some(network) = link.bind else {
            return Err(self.file_error("No valid name found for local host"));
        };
        let address = self.host.address_in(network).ok_or_else(|| {
            let reason =
                format!("bindnetaddr {network} does not match any network or address of this host");
            self.document.error_at(ErrorKind::Totem, &key, reason)
        })?;
        let node = match (OptionValues::new(&self.keys).optional_u32(&options::NODEID), address) {
            (Some(id), _) => Node(id),
            (None, IpAddr::V4(v4)) => link::node_of_address(v4, self.clear_high_bit),
            (None, IpAddr::V6(_)) => {
                let reason = "An IPV6 network requires that a node ID be specified for interface 0";
                return Err(self.document.error_at(ErrorKind::Totem, &key, reason));
            }
        };
        Ok(LocalNode { position: None, node, address })
    }

    /// Checks that the options of each link fit the transport and each other.
    fn check_links(&self, links: &[Link], local: Node) -> Result<(), ConfigError> {
        let is_udp = self.transport == Transport::Udp;
        for link in links {
            let values = OptionValues::new(&self.keys).at(link.number);
            let refuse = |option: &OptionSpec, reason: &str| {
                let reason = format!("{reason} for interface {}", link.number);
                Err(self.document.error_at(ErrorKind::Totem, &values.key(option), reason))
            };
            if is_udp && link.multicast.is_none() {
                return refuse(&options::BINDNETADDR, "No multicast address specified");
            }
            if link.port == 0 {
                return refuse(&options::MCASTPORT, "No multicast port specified");
            }
            if !is_udp && link.ttl != 1 {
                return refuse(&options::TTL, "Can only set ttl on multicast transport types");
            }
            // A priority of 0 selects the default only in a file with a nodelist.
            let is_zero = values.stored(&options::KNET_LINK_PRIORITY) == Some(&Value::U8(0));
            let has_priority = link.knet.priority != 1 || is_zero && self.nodes.is_empty();
            if self.transport != Transport::Knet && has_priority {
                let reason = "Can only set link priority on knet transport type";
                return refuse(&options::KNET_LINK_PRIORITY, reason);
            }
            if link.multicast.is_some_and(|address| address.is_ipv6()) && local.0 == 0 {
                let reason = "An IPV6 network requires that a node ID be specified";
                return refuse(&options::MCASTADDR, reason);
            }
            if let (true, false, Some(multicast)) = (is_udp, link.is_broadcast, link.multicast) {
                if link.bind.is_some_and(|bind| bind.is_ipv6() != multicast.is_ipv6()) {
                    let reason = "Multicast address family does not match bind address family";
                    return refuse(&options::MCASTADDR, reason);
                }
                if !multicast.is_multicast() {
                    let reason = "mcastaddr is not a correct multicast address";
                    return refuse(&options::MCASTADDR, reason);
                }
            }
        }
        Ok(())
    }

    /// With several links, every node needs a name and an address on each. All addresses of one
    /// link must be of the same family.
    fn check_link_members(&self, links: &[Link]) -> Result<(), ConfigError> {
        let members = links.first().map_or(0, |link| link.members.len());
        if links.len() > 1 {
            let is_unnamed =
                |position: &u32| self.keys.value(&options::NODE_NAME.key_at(*position)).is_none();
            if let Some(unnamed) = (0..).take(members).find(is_unnamed) {
                let key = options::NODE_RING_ADDR.key_at(unnamed);
                let reason =
                    "for a multi-link configuration, all nodes must have a 'name' attribute";
                return Err(self.document.error_at(ErrorKind::Totem, &key, reason));
            }
            if links.iter().any(|link| link.members.len() != members) {
                return Err(self.file_error("Not all nodes have the same number of links"));
            }
        }
        for link in links {
            let Some(first) = link.members.first() else { continue };
            let mut others = link.members.iter();
            let other = others.find(|it| it.address.is_ipv6() != first.address.is_ipv6());
            if let Some(other) = other {
                return Err(self.file_error(format!(
                    "Nodes for link {} have different IP families (compared {} with {})",
                    link.number, other.address, first.address
                )));
            }
        }
        Ok(())
    }

    fn check_duplicate_ids(&self) -> Result<(), ConfigError> {
        let mut seen: BTreeSet<Node> = BTreeSet::new();
        for (position, node) in &self.nodes {
            if node.0 != 0 && !seen.insert(*node) {
                let id_key = options::NODE_ID.key_at(*position);
                let address_key = options::NODE_RING_ADDR.key_at(*position);
                let address = self.keys.text(&address_key).unwrap_or_default();
                let (key, origin) = match self.document.keys.value(&id_key) {
                    Some(_) => (id_key, String::new()),
                    None => (address_key, format!("(autogenerated from {address})")),
                };
                let reason = format!("Nodeid {}{origin} appears twice in corosync.conf", node.0);
                return Err(self.document.error_at(ErrorKind::Unprefixed, &key, reason));
            }
        }
        Ok(())
    }

    /// Only knet supports more than one link.
    fn check_number_of_links(&self, links: &[Link]) -> Result<(), ConfigError> {
        let count = links.len();
        let Some(second) = links.get(1).filter(|_| self.transport != Transport::Knet) else {
            return Ok(());
        };
        let reason = format!("{count} is too many configured interfaces for non-Knet transport.");
        let number = u32::from(second.number);
        let interface_keys = [&options::BINDNETADDR, &options::MCASTPORT, &options::MCASTADDR]
            .map(|option| option.key_at(number));
        let nodes = self.nodes.iter();
        let addresses = nodes.map(|(at, _)| format!("nodelist.node.{at}.ring{number}_addr"));
        let keys = interface_keys.into_iter().chain(addresses);
        Err(self.document.error_at_first(ErrorKind::Totem, keys, reason))
    }

    fn node_entries(&self) -> Vec<NodeEntry> {
        let entries = self.nodes.iter().map(|&(position, node)| {
            let values = OptionValues::new(&self.keys).at(position);
            let name = values.optional_text(&options::NODE_NAME).map(str::to_owned);
            NodeEntry { position, node, name, votes: values.u32(&options::NODE_VOTES) }
        });
        entries.collect()
    }

    /// An error for which no single line is at fault.
    fn file_error(&self, reason: impl Into<String>) -> ConfigError {
        self.document.error_at_line(ErrorKind::Totem, None, reason)
    }
}
