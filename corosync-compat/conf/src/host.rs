//! The facts about the host that a configuration depends on, and the search for the local node.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use crate::characters;
use crate::files::Files;
use crate::grammar::{self, StatementKind};
use crate::keys::Keys;
use crate::options::address_link;

/// The facts about the local host. The caller looks them up, and they are plain data so that a
/// recording can contain them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Host {
    /// The output of `uname -n`.
    pub nodename: String,
    /// The addresses of the host's interfaces, in the kernel's order.
    pub interfaces: Vec<Interface>,
    /// The addresses of the host names that were looked up, in the resolver's order.
    pub addresses: BTreeMap<String, Vec<IpAddr>>,
    /// The IDs of those users in [`AccountNames::users`] that exist.
    pub users: BTreeMap<String, u32>,
    /// The IDs of those groups in [`AccountNames::groups`] that exist.
    pub groups: BTreeMap<String, u32>,
    pub service_manager: Option<ServiceManager>,
}

/// A program that starts and stops services.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceManager {
    /// The absolute path of `systemctl`, `service`, `invoke-rc.d` or the init script.
    pub program: String,
}

/// An address of the host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Interface {
    pub address: IpAddr,
    /// The length of the network prefix, in bits.
    pub prefix_len: u8,
    /// The result of a reverse lookup of the address, if the caller made one.
    pub name: Option<String>,
}

/// The users and groups that the files name. The caller looks them up before it parses the files.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AccountNames {
    pub users: BTreeSet<String>,
    pub groups: BTreeSet<String>,
}

/// The value of `ip_version`: the address families to which host names are resolved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IpVersion {
    V4,
    V6,
    /// IPv6 if the name has such an address, and otherwise IPv4.
    V6V4,
    /// IPv4 if the name has such an address, and otherwise IPv6.
    V4V6,
}

impl ServiceManager {
    /// The arguments for an action, such as `start` or `stop`, on a service.
    pub fn arguments(&self, service: &str, action: &str) -> Vec<String> {
        match self.program.rsplit('/').next().unwrap_or_default() {
            "systemctl" => vec![action.to_owned(), format!("{service}.service")],
            "service" | "invoke-rc.d" => vec![service.to_owned(), action.to_owned()],
            _ => vec![action.to_owned()],
        }
    }
}

impl AccountNames {
    /// Collects the names, even from files that the parser will refuse.
    pub fn of(files: &Files) -> Self {
        let mut accounts = Self::default();
        for file in std::iter::once(&files.main).chain(&files.uidgid) {
            for statement in grammar::statements(&characters::clean(file).bytes).0 {
                if let StatementKind::Item { path, value, .. } = statement.kind {
                    accounts.add(&path, &String::from_utf8_lossy(&value));
                }
            }
        }
        accounts
    }

    fn add(&mut self, path: &str, value: &str) {
        let names = if path == "uidgid.uid" {
            &mut self.users
        } else if path == "uidgid.gid" {
            &mut self.groups
        } else {
            return;
        };
        names.insert(value.to_owned());
    }
}

/// The host names that must resolve before the daemon can start [CONF-17].
pub fn address_names(keys: &Keys) -> BTreeSet<String> {
    // A nodelist replaces bindnetaddr and the member list.
    let has_nodelist = keys.value("nodelist.node.0.ring0_addr").is_some();
    let of_nodes = keys.numbered("nodelist.node.");
    let of_nodes = of_nodes.filter(|(_, item, _)| address_link(item).is_some());
    let of_interfaces = keys.numbered("totem.interface.").filter(|(_, item, _)| {
        let is_own_or_member = *item == "bindnetaddr" || item.starts_with("member.");
        *item == "mcastaddr" || is_own_or_member && !has_nodelist
    });
    without_literals(of_nodes.chain(of_interfaces).filter_map(|(_, _, key)| keys.text(key)))
}

/// The names of the nodes. Their addresses matter only as the last way to find the local node.
pub fn node_names(keys: &Keys) -> BTreeSet<String> {
    let names = keys.numbered("nodelist.node.").filter(|(_, item, _)| *item == "name");
    without_literals(names.filter_map(|(_, _, key)| keys.text(key)))
}

fn without_literals<'a>(names: impl Iterator<Item = &'a str>) -> BTreeSet<String> {
    names.filter(|name| parse_ip_literal(name).is_none()).map(str::to_owned).collect()
}

impl Host {
    /// The first address of a name or literal that `version` allows.
    pub fn resolve(&self, name: &str, version: IpVersion) -> Option<IpAddr> {
        let all = self.all_addresses(name);
        let first = |v4: bool| all.iter().find(|a| a.is_ipv4() == v4).copied();
        match version {
            IpVersion::V4 => first(true),
            IpVersion::V6 => first(false),
            IpVersion::V6V4 => first(false).or_else(|| first(true)),
            IpVersion::V4V6 => first(true).or_else(|| first(false)),
        }
    }

    fn all_addresses(&self, name: &str) -> Vec<IpAddr> {
        match parse_ip_literal(name) {
            Some(address) => vec![address],
            None => self.addresses.get(name).cloned().unwrap_or_default(),
        }
    }

    fn has_address(&self, address: IpAddr) -> bool {
        self.interfaces.iter().any(|i| i.address == address)
    }

    /// The position of this host in the nodelist [CONF-5].
    pub fn local_position(&self, keys: &Keys) -> Option<u32> {
        self.position_by_nodename(keys)
            .or_else(|| self.position_by_interface(keys))
            .or_else(|| self.position_by_resolver(keys))
    }

    /// Compares the host name with the nodes' names: first whole, then shortened label by label
    /// from the end. Finally it compares only the first labels of both.
    fn position_by_nodename(&self, keys: &Keys) -> Option<u32> {
        let mut name = self.nodename.as_str();
        loop {
            if let Some(position) = node_named(keys, name, false) {
                return Some(position);
            }
            match name.rsplit_once('.') {
                Some((shorter, _)) => name = shorter,
                None => return node_named(keys, name, true),
            }
        }
    }

    /// Compares the name of each of the host's addresses with the nodes' names: first whole, then
    /// up to the first dot. Finally it compares the address itself as text.
    fn position_by_interface(&self, keys: &Keys) -> Option<u32> {
        self.interfaces.iter().find_map(|interface| {
            let numeric_text = interface.address.to_string();
            let name = interface.name.as_deref().unwrap_or(&numeric_text);
            let whole = node_named(keys, name, false);
            let short = || node_named(keys, name.split_once('.')?.0, false);
            let numeric =
                || interface.address.is_ipv4().then(|| node_named(keys, &numeric_text, false));
            whole.or_else(short).or_else(|| numeric().flatten())
        })
    }

    /// Resolves the nodes' names and addresses, and compares them with the host's addresses.
    fn position_by_resolver(&self, keys: &Keys) -> Option<u32> {
        let is_local =
            |name: &str| self.all_addresses(name).into_iter().any(|a| self.has_address(a));
        names(keys).find(|(_, name)| is_local(name)).map(|(position, _)| position)
    }

    /// The host's address in the network that a 1.x `bindnetaddr` names. The host bits of `network`
    /// may be set.
    pub fn address_in(&self, network: IpAddr) -> Option<IpAddr> {
        let exact = self.interfaces.iter().find(|i| i.address == network);
        let within = || self.interfaces.iter().find(|i| i.shares_network_with(network));
        exact.or_else(within).map(|i| i.address)
    }
}

impl Interface {
    fn shares_network_with(&self, other: IpAddr) -> bool {
        match (self.address, other) {
            (IpAddr::V4(own), IpAddr::V4(other)) => {
                let host_bits = 32 - u32::from(self.prefix_len.min(32));
                (own.to_bits() ^ other.to_bits()).checked_shr(host_bits).unwrap_or(0) == 0
            }
            (IpAddr::V6(own), IpAddr::V6(other)) => {
                let host_bits = 128 - u32::from(self.prefix_len.min(128));
                (own.to_bits() ^ other.to_bits()).checked_shr(host_bits).unwrap_or(0) == 0
            }
            _ => false,
        }
    }
}

/// The `name` and `ring0_addr` of each node with its position, in the order of their keys.
fn names(keys: &Keys) -> impl Iterator<Item = (u32, &str)> {
    let names = keys.numbered("nodelist.node.");
    let names = names.filter(|(_, item, _)| *item == "name" || *item == "ring0_addr");
    names.filter_map(|(position, _, key)| Some((position, keys.text(key)?)))
}

fn node_named(keys: &Keys, host_name: &str, first_label_only: bool) -> Option<u32> {
    let compared = |name| first_label(name, first_label_only);
    names(keys).find(|(_, name)| compared(name) == host_name).map(|(position, _)| position)
}

fn first_label(name: &str, only: bool) -> &str {
    if only { name.split('.').next().unwrap_or(name) } else { name }
}

/// Parses a numeric address. As in the C library, an IPv4 address may have fewer than four parts,
/// and these may be octal or hexadecimal.
pub fn parse_ip_literal(text: &str) -> Option<IpAddr> {
    let v6 = text.split_once('%').map_or(text, |(address, _scope)| address);
    let v6 = v6.parse::<Ipv6Addr>().ok().map(IpAddr::V6);
    v6.or_else(|| ipv4_literal(text).map(IpAddr::V4))
}

fn ipv4_literal(text: &str) -> Option<Ipv4Addr> {
    let parts: Vec<u32> = text.split('.').map(ipv4_part).collect::<Option<_>>()?;
    let (last, bytes) = parts.split_last()?;
    let free_bytes = 4usize.checked_sub(bytes.len()).filter(|free| *free > 0)?;
    let limit = 1u64 << (8 * free_bytes);
    if u64::from(*last) >= limit || bytes.iter().any(|b| *b > 255) {
        return None;
    }
    let high = bytes.iter().zip([24, 16, 8]).fold(0, |bits, (byte, shift)| bits | byte << shift);
    Some(Ipv4Addr::from_bits(high | last))
}

fn ipv4_part(text: &str) -> Option<u32> {
    let is_number = text.starts_with(|c: char| c.is_ascii_digit());
    let parse = |digits: &str, radix| {
        let all_digits = digits.chars().all(|c| c.is_digit(radix));
        if all_digits { u32::from_str_radix(digits, radix).ok() } else { None }
    };
    match text.as_bytes() {
        _ if !is_number => None,
        [b'0', b'x' | b'X', ..] => parse(&text[2..], 16),
        [b'0', _, ..] => parse(&text[1..], 8),
        _ => parse(text, 10),
    }
}

#[cfg(test)]
mod tests;
