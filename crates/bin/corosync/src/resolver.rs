//! Resolves the host names that a configuration depends on [CONF-17].
//!
//! There is no timeout here: resolv.conf decides how long a lookup takes and which servers it
//! tries. A name that does not affect the configuration is not looked up at all.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::mpsc;

use corosync_conf::host::{IpVersion, address_names, node_names};
use corosync_conf::totem::address_version;
use corosync_conf::{Document, Host};
use host::lookup::{AddressFamily, addresses};

type Lookup = fn(&str, AddressFamily) -> Vec<IpAddr>;

/// Fills in `host.addresses`. A name that does not resolve gets no address, and the
/// configuration check reports it with its line.
pub(crate) fn resolve_names(document: &Document, host: &mut Host) {
    resolve_with(addresses, document, host);
}

fn resolve_with(lookup: Lookup, document: &Document, host: &mut Host) {
    let keys = &document.keys;
    // Asking for both families is not the same: an entry of the other family in /etc/hosts would
    // end the search, and a name server that drops AAAA queries would delay it.
    let family = match address_version(document) {
        IpVersion::V4 => AddressFamily::V4,
        IpVersion::V6 => AddressFamily::V6,
        IpVersion::V6V4 | IpVersion::V4V6 => AddressFamily::Any,
    };
    let required = address_names(keys);
    host.addresses.extend(in_parallel(lookup, family, &required));
    if host.local_position(keys).is_some() {
        return;
    }
    let others = &node_names(keys) - &required;
    for (name, found) in in_parallel(lookup, AddressFamily::Any, &others) {
        host.addresses.insert(name, found);
        if host.local_position(keys).is_some() {
            return;
        }
    }
}

/// Yields the answers as they arrive. Each name has its own thread, so that a dead name server
/// costs its timeout once and not once per node.
fn in_parallel(
    lookup: Lookup,
    family: AddressFamily,
    names: &BTreeSet<String>,
) -> mpsc::Receiver<(String, Vec<IpAddr>)> {
    let (sender, answers) = mpsc::channel();
    for name in names {
        let (sender, name) = (sender.clone(), name.clone());
        let resolve = move || {
            let found = lookup(&name, family);
            // The receiver is gone once the local node has been found.
            let _ = sender.send((name, found));
        };
        if std::thread::Builder::new().name("resolver".into()).spawn(resolve.clone()).is_err() {
            resolve();
        }
    }
    answers
}

#[cfg(test)]
mod tests {
    use corosync_conf::{Files, Interface};

    use super::*;

    fn lookup(name: &str, _: AddressFamily) -> Vec<IpAddr> {
        match name {
            "here" => vec![[10, 0, 0, 1].into()],
            "there" => vec![[10, 0, 0, 2].into()],
            _ => loop {
                std::thread::park();
            },
        }
    }

    /// The names that were resolved for these nodes, and the position of the local node.
    fn resolved(nodes: [(&str, &str); 2]) -> (Vec<String>, Option<u32>) {
        let node = |(name, address)| format!("node {{\nname: {name}\nring0_addr: {address}\n}}\n");
        let files = Files::main("c", format!("nodelist {{\n{}}}\n", nodes.map(node).concat()));
        let interface = Interface { address: [10, 0, 0, 1].into(), prefix_len: 24, name: None };
        let mut host = Host { interfaces: vec![interface], ..Host::default() };
        let document = corosync_conf::parse(&files, &host).unwrap();
        resolve_with(lookup, &document, &mut host);
        (host.addresses.keys().cloned().collect(), host.local_position(&document.keys))
    }

    /// Answers with an address whose last byte shows the family that was asked for.
    fn echo_family(_: &str, family: AddressFamily) -> Vec<IpAddr> {
        vec![IpAddr::from([10_u8, 0, 0, family as u8])]
    }

    #[test]
    fn ip_version_limits_the_query_to_its_family() {
        for (option, node_id, family) in [
            ("transport: udpu", "nodeid: 1", AddressFamily::Any),
            ("transport: udp", "nodeid: 1", AddressFamily::V4),
            ("ip_version: ipv4", "nodeid: 1", AddressFamily::V4),
            ("ip_version: ipv6", "nodeid: 1", AddressFamily::V6),
            ("ip_version: ipv6", "", AddressFamily::Any),
        ] {
            let node = format!("node {{\nring0_addr: a\n{node_id}\n}}");
            let text = format!("totem {{\n{option}\n}}\nnodelist {{\n{node}\n}}\n");
            let mut host = Host::default();
            let document = corosync_conf::parse(&Files::main("c", text), &host).unwrap();
            resolve_with(echo_family, &document, &mut host);
            assert_eq!(host.addresses["a"], echo_family("a", family), "{option}, {node_id}");
        }
    }

    #[test]
    fn addresses_are_awaited_and_node_names_are_not() {
        let (names, local) = resolved([("hangs", "there"), ("hangs-too", "here")]);
        assert_eq!(names, ["here", "there"]);
        assert_eq!(local, Some(1));
    }

    #[test]
    fn node_names_are_awaited_only_until_the_local_node_is_found() {
        let (names, local) = resolved([("hangs", "10.1.0.2"), ("here", "10.1.0.1")]);
        assert_eq!(names, ["here"]);
        assert_eq!(local, Some(1));
    }
}
