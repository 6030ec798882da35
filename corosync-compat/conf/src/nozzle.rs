//! The nozzle section: a virtual Ethernet interface that knet connects to those of the other nodes.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use sansio::cluster::Node;

use crate::parser::Document;

const DEFAULT_MAC: &str = "54:54:01:00:00:00";
/// `IFNAMSIZ` without the NUL.
const NAME_MAX: usize = 15;

/// The local node's nozzle device.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Nozzle {
    /// The interface's name.
    pub name: String,
    /// Its MAC address, which ends with the node ID.
    pub mac: [u8; 6],
    /// Its IP address, whose host part is the node ID.
    pub address: IpAddr,
    /// The length of the network's prefix.
    pub prefix_len: u8,
}

impl Nozzle {
    /// The error is a warning: as with upstream, the cluster then runs without the device.
    pub(crate) fn of(document: &Document, node: Node) -> Result<Option<Self>, String> {
        let text = |name: &str| document.keys.text(&format!("nozzle.{name}"));
        let Some(name) = text("name") else { return Ok(None) };
        let invalid = |option: &str, wanted: &str| {
            let line = document.keys.line(&format!("nozzle.{option}"));
            let line = line.or(document.keys.line("nozzle.name")).unwrap_or_default();
            format!(
                "{}:{line}: creating no nozzle device: {option} must be {wanted}",
                document.file
            )
        };
        if !(1..=NAME_MAX).contains(&name.len()) || name.contains(['/', ' ', '%', ':']) {
            return Err(invalid("name", "an interface name of at most 15 characters"));
        }
        let network = text("ipaddr").and_then(|text| text.parse::<IpAddr>().ok());
        let network = network.ok_or_else(|| invalid("ipaddr", "an IP address"))?;
        let longest = if network.is_ipv6() { 64 } else { 30 };
        let prefix_len = text("ipprefix").and_then(|text| text.parse().ok());
        let prefix_len = prefix_len.filter(|len| (8..=longest).contains(len));
        let prefix_len =
            prefix_len.ok_or_else(|| invalid("ipprefix", &format!("8 to {longest}")))?;
        let mac = mac(text("macaddr").unwrap_or(DEFAULT_MAC), node);
        let mac = mac.ok_or_else(|| invalid("macaddr", &format!("like {DEFAULT_MAC}")))?;
        let address = host_address(network, prefix_len, node);
        Ok(Some(Self { name: name.to_owned(), mac, address, prefix_len }))
    }
}

fn mac(text: &str, node: Node) -> Option<[u8; 6]> {
    let bytes: Option<Vec<u8>> =
        text.split(':').map(|hex| u8::from_str_radix(hex, 16).ok()).collect();
    let [a, b, c, d, _, _] = bytes?[..] else { return None };
    let [_, _, high, low] = node.0.to_be_bytes();
    Some([a, b, c, d, high, low])
}

fn host_address(network: IpAddr, prefix_len: u8, node: Node) -> IpAddr {
    match network {
        IpAddr::V4(network) => {
            let host_mask = u32::MAX >> prefix_len;
            Ipv4Addr::from_bits(network.to_bits() & !host_mask | node.0 & host_mask).into()
        }
        IpAddr::V6(network) => {
            Ipv6Addr::from_bits(network.to_bits() & !u128::from(u64::MAX) | u128::from(node.0))
                .into()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_addresses_end_with_the_node_id() {
        let address = |network: &str, len| host_address(network.parse().unwrap(), len, Node(258));
        assert_eq!(address("192.168.10.77", 24).to_string(), "192.168.10.2");
        assert_eq!(address("10.9.0.0", 16).to_string(), "10.9.1.2");
        assert_eq!(address("fd00:1::5", 64).to_string(), "fd00:1::102");
        assert_eq!(mac(DEFAULT_MAC, Node(258)), Some([0x54, 0x54, 1, 0, 1, 2]));
        assert_eq!(mac("54:54", Node(1)), None);
    }
}
