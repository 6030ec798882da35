//! Resolves the host names that a configuration depends on [CONF-17].
//!
//! There is no timeout here: resolv.conf decides how long a lookup takes and which servers it
//! tries. A name that does not affect the configuration is not looked up at all.

use std::collections::BTreeSet;
use std::net::{IpAddr, ToSocketAddrs};
use std::sync::mpsc;

use corosync_conf::host::{address_names, node_names};
use corosync_conf::{Host, Keys};

type Lookup = fn(&str) -> Vec<IpAddr>;

/// Fills in `host.addresses`. A name that does not resolve gets no address, and the
/// configuration check reports it with its line.
pub(crate) fn resolve_names(keys: &Keys, host: &mut Host) {
    resolve_with(system_lookup, keys, host);
}

fn resolve_with(lookup: Lookup, keys: &Keys, host: &mut Host) {
    let required = address_names(keys);
    host.addresses.extend(in_parallel(lookup, &required));
    if host.local_position(keys).is_some() {
        return;
    }
    for (name, addresses) in in_parallel(lookup, &(&node_names(keys) - &required)) {
        host.addresses.insert(name, addresses);
        if host.local_position(keys).is_some() {
            return;
        }
    }
}

/// Yields the answers as they arrive. Each name has its own thread, so that a dead name server
/// costs its timeout once and not once per node.
fn in_parallel(lookup: Lookup, names: &BTreeSet<String>) -> mpsc::Receiver<(String, Vec<IpAddr>)> {
    let (sender, answers) = mpsc::channel();
    for name in names {
        let (sender, name) = (sender.clone(), name.clone());
        let ask = move || {
            let addresses = lookup(&name);
            // The receiver is gone once the local node has been found.
            let _ = sender.send((name, addresses));
        };
        if std::thread::Builder::new().name("resolver".into()).spawn(ask.clone()).is_err() {
            ask();
        }
    }
    answers
}

fn system_lookup(name: &str) -> Vec<IpAddr> {
    let mut addresses: Vec<IpAddr> = Vec::new();
    for address in (name, 0).to_socket_addrs().into_iter().flatten() {
        if !addresses.contains(&address.ip()) {
            addresses.push(address.ip());
        }
    }
    addresses
}

#[cfg(test)]
mod tests {
    use corosync_conf::{Files, Interface};

    use super::*;

    fn lookup(name: &str) -> Vec<IpAddr> {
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
        let keys = corosync_conf::read(&files, &host).unwrap().keys;
        resolve_with(lookup, &keys, &mut host);
        (host.addresses.keys().cloned().collect(), host.local_position(&keys))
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
