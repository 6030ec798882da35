//! The replicas of bundles. Bundle `b1` has the primitive `r1`, and its replica 0 is the node `b1-0`
//! in the container `b1-podman-0`.
//!
//! The truth has a replica's service on the container's host, so the checkers of constraints treat
//! a bundle like a clone. Replicas are neither in `Config::nodes` nor in `Truth::nodes`.

use sansio::observe::Node;

use super::config::{Config, Resource};

const FIRST_NODE: u32 = 200;
/// No drawn bundle has more replicas.
const MAX_REPLICAS: u32 = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Replica {
    bundle: u32,
    pub number: u32,
}

impl Replica {
    /// Every replica that a resource can have, which is none unless it is a bundle.
    pub(super) fn of_resource(resource: &Resource) -> impl Iterator<Item = Self> + use<> {
        let bundle = resource.id.strip_prefix('b').and_then(|it| it.parse().ok());
        let numbers = move |bundle| (0..MAX_REPLICAS).map(move |number| Self { bundle, number });
        bundle.into_iter().flat_map(numbers)
    }

    pub(super) fn all(config: &Config) -> impl Iterator<Item = Self> {
        config.resources.iter().flat_map(Self::of_resource)
    }

    pub(super) fn of_node(node: Node) -> Option<Self> {
        let index = node.0.checked_sub(FIRST_NODE)?;
        Some(Self { bundle: index / 10, number: index % 10 })
    }

    pub(super) fn of_container(id: &str) -> Option<Self> {
        let (bundle, number) = id.strip_prefix('b')?.split_once("-podman-")?;
        Some(Self { bundle: bundle.parse().ok()?, number: number.parse().ok()? })
    }

    pub(super) fn node(self) -> Node {
        Node(FIRST_NODE + self.bundle * 10 + self.number)
    }

    /// The name of the node and of its connection.
    pub(super) fn name(self) -> String {
        format!("b{}-{}", self.bundle, self.number)
    }

    pub(super) fn container(self) -> String {
        format!("b{}-podman-{}", self.bundle, self.number)
    }

    pub(super) fn primitive(self) -> String {
        format!("r{}", self.bundle)
    }

    /// The bundle's `control-port`.
    pub(super) fn port(self) -> u16 {
        u16::try_from(3121 + self.bundle).expect("there are few bundles")
    }
}

/// The name of a remote, guest or bundle node.
pub(super) fn remote_name(node: Node) -> String {
    Replica::of_node(node).map_or_else(|| node.to_string(), Replica::name)
}

/// The primitive in a container, or else `rsc` itself.
pub(super) fn primitive_of(rsc: &str) -> String {
    Replica::of_container(rsc).map_or_else(|| rsc.to_owned(), Replica::primitive)
}
