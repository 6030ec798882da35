//! Reads the IDs of the resources that a bundle creates implicitly.

use std::net::Ipv4Addr;

use super::ContainerAgent;

/// Splits the ID of a container, such as `web-podman-0`, into `web` and `0`.
pub fn split_container_id(id: &str) -> Option<(&str, &str)> {
    let (rest, number) = split_number(id)?;
    let (bundle, agent) = rest.rsplit_once('-')?;
    ContainerAgent::ALL.iter().any(|it| it.name() == agent).then_some((bundle, number))
}

/// The bundle's ID, if `id` has the form of its address, such as `web-ip-10.0.0.1`.
pub fn bundle_of_address(id: &str) -> Option<&str> {
    let (bundle, address) = id.rsplit_once("-ip-")?;
    address.parse::<Ipv4Addr>().is_ok().then_some(bundle)
}

/// The bundle's ID, if `id` has the form of its container, address or connection. The caller must
/// check that such a bundle exists.
pub fn bundle_of_part(id: &str) -> Option<&str> {
    let parts = split_container_id(id).or_else(|| split_number(id));
    parts.map(|(bundle, _)| bundle).or_else(|| bundle_of_address(id))
}

fn split_number(id: &str) -> Option<(&str, &str)> {
    id.rsplit_once('-').filter(|(_, number)| number.parse::<u32>().is_ok())
}
