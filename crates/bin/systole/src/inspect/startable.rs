//! Validates a corosync.conf as each of its nodes would, without their resolvers and interfaces.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

use corosync_conf::host::{address_names, parse_ip_literal};
use corosync_conf::{Document, Host, Interface, Keys, check_startable, configure};

/// How many nodes are validated at most, because each costs one pass over the node list.
const NODES_MAX: u32 = 128;

/// Why Corosync would not start on some node.
pub(super) fn refusal(document: &Document) -> Option<String> {
    let keys = &document.keys;
    let addresses = assumed_addresses(keys);
    if address_names(keys).iter().any(|name| !addresses.contains_key(name)) {
        return None;
    }
    let validate = |host: &Host| {
        let result = configure(document.clone(), host).and_then(|config| check_startable(&config));
        result.err().map(|error| error.reason)
    };
    if link_addresses(keys).next().is_none() {
        let bound = keys.iter().filter(|(key, _)| key.ends_with(".bindnetaddr"));
        let interfaces =
            bound.filter_map(|(key, _)| parse_ip_literal(keys.text(key)?)).map(interface);
        let nodename = keys.text("nodelist.node.0.name").unwrap_or_default().to_owned();
        return validate(&Host { nodename, interfaces: interfaces.collect(), ..Host::default() });
    }
    (0..NODES_MAX).find_map(|index| {
        let prefix = format!("nodelist.node.{index}.");
        let field = |name: &str| keys.text(&format!("{prefix}{name}"));
        let own = link_addresses(keys).filter(|(key, _)| key.starts_with(&prefix));
        let own = own
            .filter_map(|(_, text)| parse_ip_literal(text).or(addresses.get(text).map(|it| it[0])));
        let host = Host {
            nodename: field("name").or(field("ring0_addr")).or(field("ring1_addr"))?.to_owned(),
            interfaces: own.map(interface).collect(),
            addresses: addresses.clone(),
            ..Host::default()
        };
        validate(&host)
    })
}

fn interface(address: IpAddr) -> Interface {
    Interface { address, prefix_len: 24, name: None }
}

/// Gives each host name an address of its own, in the family that its link uses.
fn assumed_addresses(keys: &Keys) -> BTreeMap<String, Vec<IpAddr>> {
    let is_ipv6 = |key: &str| {
        let mut same_link =
            link_addresses(keys).filter(|(it, _)| it.rsplit('.').next() == key.rsplit('.').next());
        let literal = same_link.find_map(|(_, text)| parse_ip_literal(text));
        literal.map_or(keys.text("totem.ip_version") == Some("ipv6"), |it| it.is_ipv6())
    };
    let names = link_addresses(keys).filter(|(_, text)| parse_ip_literal(text).is_none());
    // 198.18.0.0/15 is reserved for benchmarks.
    let assumed = names.zip(Ipv4Addr::new(198, 18, 0, 1).to_bits()..).map(|((key, name), bits)| {
        let address = Ipv4Addr::from_bits(bits);
        let address =
            if is_ipv6(key) { address.to_ipv6_compatible().into() } else { address.into() };
        (name.to_owned(), vec![address])
    });
    assumed.collect()
}

/// The `ringX_addr` keys of the node list, with their values.
pub(super) fn link_addresses(keys: &Keys) -> impl Iterator<Item = (&str, &str)> {
    let all = keys.iter().map(|(key, _)| key);
    all.filter(|key| key.starts_with("nodelist.node.") && key.ends_with("_addr"))
        .filter_map(|key| Some((key, keys.text(key)?)))
}
