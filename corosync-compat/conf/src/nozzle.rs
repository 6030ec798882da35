//! The nozzle section: a virtual Ethernet interface that knet connects to those of the other nodes.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use sansio::cluster::Node;

use crate::document::Document;
use crate::options::{self, DEFAULT_NOZZLE_MAC, OptionSpec, OptionValues};

/// `IFNAMSIZ` without the terminating NUL.
const MAX_NAME_LEN: usize = 15;

/// The local node's nozzle device.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Nozzle {
    pub name: String,
    /// The MAC address, which ends with the node ID.
    pub mac: [u8; 6],
    /// The IP address, whose host part is the node ID.
    pub address: IpAddr,
    pub prefix_len: u8,
}

/// An invalid `nozzle` section.
#[derive(Debug, thiserror::Error)]
#[error("{file}:{line}: creating no nozzle device: {problem}")]
pub(crate) struct NozzleError {
    file: String,
    line: u32,
    problem: InvalidOption,
}

#[derive(Debug, thiserror::Error)]
enum InvalidOption {
    #[error("name must be an interface name of at most 15 characters")]
    Name,
    #[error("ipaddr must be an IP address")]
    Address,
    #[error("ipprefix must be 8 to {max}")]
    Prefix { max: u8 },
    #[error("macaddr must be like {DEFAULT_NOZZLE_MAC}")]
    Mac,
}

impl Nozzle {
    /// Reads the section, and returns `None` if it names no device. The caller logs an error as a
    /// warning, and the cluster then runs without the device, as with upstream.
    pub(crate) fn of(document: &Document, node: Node) -> Result<Option<Self>, NozzleError> {
        let values = OptionValues::new(&document.keys);
        let Some(name) = values.optional_text(&options::NOZZLE_NAME) else { return Ok(None) };
        let invalid = |option: &OptionSpec, problem| {
            let line = [option, &options::NOZZLE_NAME].map(|it| document.keys.line(&it.key()));
            let line = line.into_iter().flatten().next().unwrap_or_default();
            NozzleError { file: document.file.clone(), line, problem }
        };
        if !(1..=MAX_NAME_LEN).contains(&name.len()) || name.contains(['/', ' ', '%', ':']) {
            return Err(invalid(&options::NOZZLE_NAME, InvalidOption::Name));
        }
        let network = values
            .optional_text(&options::NOZZLE_IPADDR)
            .and_then(|text| text.parse::<IpAddr>().ok())
            .ok_or_else(|| invalid(&options::NOZZLE_IPADDR, InvalidOption::Address))?;
        let max = if network.is_ipv6() { 64 } else { 30 };
        let prefix_len = values
            .optional_text(&options::NOZZLE_IPPREFIX)
            .and_then(|text| text.parse().ok())
            .filter(|len| (8..=max).contains(len))
            .ok_or_else(|| invalid(&options::NOZZLE_IPPREFIX, InvalidOption::Prefix { max }))?;
        let mac = mac(values.text(&options::NOZZLE_MACADDR), node)
            .ok_or_else(|| invalid(&options::NOZZLE_MACADDR, InvalidOption::Mac))?;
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
        assert_eq!(mac(DEFAULT_NOZZLE_MAC, Node(258)), Some([0x54, 0x54, 1, 0, 1, 2]));
        assert_eq!(mac("54:54", Node(1)), None);
    }
}
