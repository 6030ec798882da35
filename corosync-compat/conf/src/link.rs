//! The links: the address that the local node binds on each, and the addresses that it sends to.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use sansio::cluster::Node;
use services::cmap::Value;

use crate::document::Document;
use crate::error::{ConfigError, ErrorKind};
use crate::host::{Host, IpVersion};
use crate::keys::Keys;
use crate::options::{self, OptionSpec, OptionValues, address_link};
use crate::totem::Transport;

pub const MAX_LINKS: u32 = 8;
/// The default port of link 0. The other links count up from it.
pub const DEFAULT_PORT: u16 = 5405;
/// With knet, node IDs must be below this.
const KNET_NODE_ID_LIMIT: u32 = 65536;

/// A node's address on a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Member {
    pub node: Node,
    pub address: IpAddr,
}

/// One network that connects the nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Link {
    pub number: u8,
    /// The address to bind. In a 1.x file this may be a network address.
    pub bind: Option<IpAddr>,
    /// The multicast or broadcast address, if there is one.
    pub multicast: Option<IpAddr>,
    /// Whether `multicast` is the broadcast address.
    pub is_broadcast: bool,
    pub port: u16,
    /// The time to live of multicast datagrams.
    pub ttl: u8,
    /// The nodes' addresses, in the order of the nodelist.
    pub members: Vec<Member>,
    /// Whether `knet_transport` is `sctp`.
    pub is_sctp: bool,
    /// The link's knet options. The addresses in it are empty; they are in `members`.
    pub knet: knet::LinkConfig,
}

impl Link {
    pub fn address_of(&self, node: Node) -> Option<IpAddr> {
        self.members.iter().find(|member| member.node == node).map(|member| member.address)
    }

    /// A link that appears in the nodelist and has no `interface` section.
    fn without_interface(number: u8) -> Self {
        Self {
            number,
            bind: None,
            multicast: None,
            is_broadcast: false,
            port: DEFAULT_PORT + u16::from(number),
            ttl: OptionValues::new(&Keys::default()).u8(&options::TTL),
            members: Vec::new(),
            is_sctp: false,
            knet: knet::LinkConfig::default(),
        }
    }
}

/// The node ID that is derived from an IPv4 address.
pub fn node_of_address(address: Ipv4Addr, clear_high_bit: bool) -> Node {
    let bits = address.to_bits();
    Node(if clear_high_bit { bits & 0x7fff_ffff } else { bits })
}

/// The default multicast address, which is derived from a hash of the cluster name [CONF-8].
pub fn multicast_of_name(cluster_name: impl AsRef<[u8]>, link: u8, is_ipv6: bool) -> IpAddr {
    let fold =
        |value: i32, byte: u8| value.wrapping_shl(1).wrapping_add(i32::from(byte.cast_signed()));
    let folded = cluster_name.as_ref().iter().copied().fold(0i32, fold).cast_unsigned() & 0xffff;
    let id = u16::try_from(folded).expect("16 bits").wrapping_add(link.into());
    if is_ipv6 {
        return IpAddr::V6(Ipv6Addr::new(0xff15, 0, 0, 0, 0, 0, 0, id));
    }
    let last = u8::try_from(id % 255).expect("less than 255");
    IpAddr::V4(Ipv4Addr::new(239, 192, id.to_be_bytes()[0], last))
}

/// Sets the `bindnetaddr` of each link to the local node's `ringN_addr`.
pub(crate) fn set_bind_addresses(keys: &mut Keys, local_position: u32) {
    let prefix = format!("nodelist.node.{local_position}.");
    let addresses = keys.with_prefix(&prefix).filter_map(|(key, value)| {
        Some((address_link(key.strip_prefix(&prefix)?)?, value.clone(), keys.line(key)))
    });
    for (link, address, line) in addresses.collect::<Vec<_>>() {
        keys.set(options::BINDNETADDR.key_at(link), address, line);
    }
}

/// Builds links from the `interface` sections and the nodelist. It leaves their knet options unset.
pub(crate) struct LinkReader<'a> {
    pub(crate) document: &'a Document,
    /// The document's keys, and the computed ones.
    pub(crate) keys: &'a Keys,
    pub(crate) host: &'a Host,
    pub(crate) transport: Transport,
    pub(crate) ip_version: IpVersion,
    pub(crate) clear_high_bit: bool,
}

impl LinkReader<'_> {
    /// The links that have keys below `totem.interface.`, sorted by number.
    pub(crate) fn interface_links(&self) -> Result<Vec<Link>, ConfigError> {
        let numbers = self.interface_numbers()?;
        let is_broadcast = numbers.iter().any(|n| self.values(*n).is_yes(&options::BROADCAST));
        let mut links: Vec<Link> = Vec::new();
        for number in numbers {
            let is_ipv6 = links.first().and_then(|link| link.bind).map(|bind| bind.is_ipv6());
            links.push(self.link(number, is_ipv6, is_broadcast)?);
        }
        Ok(links)
    }

    /// Replaces the members of all links by the addresses in the nodelist, and adds the links that
    /// appear only there. `nodes` has the position and ID of each node.
    pub(crate) fn add_nodelist(
        &self,
        links: &mut Vec<Link>,
        nodes: &[(u32, Node)],
    ) -> Result<(), ConfigError> {
        for link in links.iter_mut() {
            link.members.clear();
            // With a nodelist, `mcastport: 0` selects the default.
            if link.port == 0 {
                link.port = DEFAULT_PORT + u16::from(link.number);
            }
        }
        for (position, node) in nodes {
            let prefix = format!("nodelist.node.{position}.");
            for (key, value) in self.keys.with_prefix(&prefix) {
                let Some(number) = address_link(&key[prefix.len()..]) else { continue };
                let number = self.checked_link_number(number, key)?;
                let name = value.as_text().unwrap_or_default();
                self.check_knet_node_id(*node, name, key)?;
                let address = self.resolve(key, name, "node")?;
                let at = links.iter().position(|link| link.number == number).unwrap_or_else(|| {
                    links.push(Link::without_interface(number));
                    links.len() - 1
                });
                links[at].members.push(Member { node: *node, address });
            }
        }
        links.sort_by_key(|link| link.number);
        Ok(())
    }

    fn interface_numbers(&self) -> Result<BTreeSet<u8>, ConfigError> {
        let prefix = "totem.interface.";
        let mut numbers = BTreeSet::new();
        for (key, _) in self.keys.with_prefix(prefix) {
            let Some((number, name)) = key[prefix.len()..].split_once('.') else { continue };
            if self.transport == Transport::Udp && name != options::BINDNETADDR.name {
                continue;
            }
            // As with C's `atoi`, a text that is not a number counts as 0.
            numbers.insert(self.checked_link_number(number.parse().unwrap_or(0), key)?);
        }
        Ok(numbers)
    }

    fn checked_link_number(&self, number: u32, key: &str) -> Result<u8, ConfigError> {
        u8::try_from(number).ok().filter(|_| number < MAX_LINKS).ok_or_else(|| {
            let max = MAX_LINKS - 1;
            let reason =
                format!("interface ring number {number} is bigger than allowed maximum {max}");
            self.error_at(ErrorKind::Totem, key, reason)
        })
    }

    /// Builds link `number` from its `interface` section. `is_broadcast` is whether any interface
    /// has `broadcast: yes`.
    fn link(
        &self,
        number: u8,
        first_link_is_ipv6: Option<bool>,
        is_broadcast: bool,
    ) -> Result<Link, ConfigError> {
        let values = self.values(number);
        let bind = self.address(number, &options::BINDNETADDR, "bindnet")?;
        let configured = self.address(number, &options::MCASTADDR, "mcast")?;
        let is_ipv6 = first_link_is_ipv6.or(bind.map(|bind| bind.is_ipv6())).unwrap_or(false);
        // The cluster name need not be UTF-8.
        let derived = || match values.stored(&options::CLUSTER_NAME) {
            Some(Value::Text(name)) if self.transport == Transport::Udp => {
                Some(multicast_of_name(name, number, is_ipv6))
            }
            _ => None,
        };
        // Only link 0 can use broadcast.
        let uses_broadcast = is_broadcast && number == 0;
        let multicast = if uses_broadcast {
            Some(IpAddr::V4(Ipv4Addr::BROADCAST))
        } else {
            configured.or_else(derived)
        };
        let port_step = if is_broadcast { 2 } else { 1 };
        let port = values.stored(&options::MCASTPORT).and_then(Value::as_u16);
        Ok(Link {
            number,
            bind,
            multicast,
            is_broadcast: uses_broadcast,
            port: port.unwrap_or(DEFAULT_PORT + port_step * u16::from(number)),
            ttl: values.u8(&options::TTL),
            members: self.member_sections(number)?,
            is_sctp: self.is_sctp(number)?,
            knet: knet::LinkConfig::default(),
        })
    }

    fn is_sctp(&self, number: u8) -> Result<bool, ConfigError> {
        let values = self.values(number);
        match values.text(&options::KNET_TRANSPORT) {
            "udp" => Ok(false),
            "sctp" => Ok(true),
            _ => {
                let key = values.key(&options::KNET_TRANSPORT);
                let reason = "Unrecognised knet_transport. expected 'udp' or 'sctp'";
                Err(self.error_at(ErrorKind::Unprefixed, &key, reason.to_owned()))
            }
        }
    }

    /// The `member` subsections of a 1.x file, in the order of the file. A nodelist overrides them.
    fn member_sections(&self, number: u8) -> Result<Vec<Member>, ConfigError> {
        if self.keys.value("nodelist.node.0.ring0_addr").is_some() {
            return Ok(Vec::new());
        }
        let prefix = format!("totem.interface.{number}.member.");
        let mut members = Vec::new();
        for (key, value) in self.keys.with_prefix(&prefix) {
            let name = value.as_text().unwrap_or_default();
            let address = self.resolve(key, name, "node")?;
            let IpAddr::V4(v4) = address else {
                let reason = format!(
                    "An IPV6 network requires that a node ID be specified for address '{name}'."
                );
                return Err(self.error_at(ErrorKind::Unprefixed, key, reason));
            };
            let node = node_of_address(v4, self.clear_high_bit);
            members.push((self.keys.line(key), Member { node, address }));
        }
        members.sort_by_key(|(line, _)| *line);
        Ok(members.into_iter().map(|(_, member)| member).collect())
    }

    fn check_knet_node_id(&self, node: Node, address: &str, key: &str) -> Result<(), ConfigError> {
        let reason = match (self.transport, node.0) {
            (Transport::Knet, 0) => {
                format!("Knet requires an explicit nodeid to be specified for address '{address}'.")
            }
            (Transport::Knet, KNET_NODE_ID_LIMIT..) => format!(
                "Knet requires nodeid to be less than {KNET_NODE_ID_LIMIT} for address '{address}'."
            ),
            _ => return Ok(()),
        };
        Err(self.error_at(ErrorKind::Unprefixed, key, reason))
    }

    /// The address that an option of a link names, if the option is set.
    fn address(
        &self,
        number: u8,
        option: &OptionSpec,
        label: &str,
    ) -> Result<Option<IpAddr>, ConfigError> {
        let key = option.key_at(number.into());
        let name = self.keys.value(&key).map(|value| value.as_text().unwrap_or_default());
        name.map(|name| self.resolve(&key, name, label)).transpose()
    }

    /// Resolves `name`, the value of `key`. `label` is what upstream's error message calls this
    /// kind of address.
    fn resolve(&self, key: &str, name: &str, label: &str) -> Result<IpAddr, ConfigError> {
        self.host.resolve(name, self.ip_version).ok_or_else(|| {
            let reason = format!("failed to parse {label} address '{name}'");
            self.error_at(ErrorKind::Unprefixed, key, reason)
        })
    }

    fn values(&self, link: u8) -> OptionValues<'_> {
        OptionValues::new(self.keys).at(link)
    }

    /// Unlike [`Document::error_at`], this also finds the line that a computed key is derived from.
    fn error_at(&self, kind: ErrorKind, key: &str, reason: String) -> ConfigError {
        self.document.error_at_line(kind, self.keys.line(key), reason)
    }
}

#[cfg(test)]
mod tests;
