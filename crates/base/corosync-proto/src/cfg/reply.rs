//! The replies and events of the cfg service.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use sansio::cluster::Node;
use sansio::edge::Frame;
use sansio::wire::Malformed;

use super::ShutdownMode;
use crate::{Layout, Status, View, frame, until_nul};

/// The largest number of links to one node.
pub const MAX_LINKS: usize = 8;

numbered_enum! {
    /// The replies that carry only a status.
    pub enum Ack {
        RingReenable = 1,
        TrackStart = 2,
        TrackStop = 3,
        KillNode = 8,
        TryShutdown = 9,
        ReplyToShutdown = 13,
        Reload = 14,
        ReopenLogs = 15,
    }
}

impl Ack {
    pub fn encode(self, status: Status) -> Frame {
        frame::ack(self.code(), status)
    }
}

/// The reply to `Request::RingStatus`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RingStatusReply {
    /// The name and the status text of each local link. At most 16 are encoded.
    pub interfaces: Vec<(String, String)>,
}

impl RingStatusReply {
    const ID: i32 = 0;
    const MAX_INTERFACES: usize = 16;
    const NAME_LEN: usize = 128;
    const STATUS_LEN: usize = 512;

    pub fn encode(&self) -> Frame {
        let interfaces = self.interfaces.iter().take(Self::MAX_INTERFACES);
        let mut body = Layout::response(10272).count(24, interfaces.len());
        for (i, (name, status)) in interfaces.enumerate() {
            body = body.text(32 + i * Self::NAME_LEN, Self::NAME_LEN, name);
            body = body.text(2080 + i * Self::STATUS_LEN, Self::STATUS_LEN, status);
        }
        frame::reply(Self::ID, Status::Ok, body)
    }

    pub fn decode(body: &[u8]) -> Result<Self, Malformed> {
        let view = View::response(body);
        let interface = |i: usize| {
            let name = view.text(32 + i * Self::NAME_LEN, Self::NAME_LEN, "a name")?;
            let status = view.text(2080 + i * Self::STATUS_LEN, Self::STATUS_LEN, "a status")?;
            Ok((name.to_owned(), status.to_owned()))
        };
        let count = view.count(24, "an interface count")?.min(Self::MAX_INTERFACES);
        Ok(Self { interfaces: (0..count).map(interface).collect::<Result<_, Malformed>>()? })
    }
}

/// The reply to `Request::NodeAddresses`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeAddressesReply {
    /// The address on each link, or `None` if the link is unused. The reply has only one address
    /// family, which is that of the first address.
    pub addresses: Vec<Option<IpAddr>>,
}

impl NodeAddressesReply {
    const ID: i32 = 11;
    /// Linux's `AF_INET` and `AF_INET6`.
    const INET: u32 = 2;
    const INET6: u32 = 10;
    /// An IPv4 address is padded to the size of an IPv6 address.
    const ADDRESS_LEN: usize = 16;

    pub fn encode(&self) -> Frame {
        let is_ipv6 = self.addresses.iter().flatten().next().is_some_and(IpAddr::is_ipv6);
        let mut body = Layout::response(32 + self.addresses.len() * Self::ADDRESS_LEN)
            .u32(24, if is_ipv6 { Self::INET6 } else { Self::INET })
            .count(28, self.addresses.len());
        for (i, address) in self.addresses.iter().enumerate() {
            let at = 32 + i * Self::ADDRESS_LEN;
            body = match address {
                Some(IpAddr::V4(v4)) => body.raw(at, &v4.octets()),
                Some(IpAddr::V6(v6)) => body.raw(at, &v6.octets()),
                None => body,
            };
        }
        frame::reply(Self::ID, Status::Ok, body)
    }

    pub fn error(status: Status) -> Frame {
        frame::reply(Self::ID, status, Layout::response(32))
    }

    /// Decodes at most [`MAX_LINKS`] addresses. Those of an unknown family become `None`.
    pub fn decode(body: &[u8]) -> Result<Self, Malformed> {
        let view = View::response(body);
        let family = view.u32(24, "an address family")?;
        let address = |i: usize| {
            let mut bytes = [0; Self::ADDRESS_LEN];
            let at = 32 + i * Self::ADDRESS_LEN;
            bytes.copy_from_slice(view.raw(at, Self::ADDRESS_LEN, "an address")?);
            let [a, b, c, d, ..] = bytes;
            Ok(match family {
                _ if bytes == [0; Self::ADDRESS_LEN] => None,
                Self::INET => Some(Ipv4Addr::new(a, b, c, d).into()),
                Self::INET6 => Some(Ipv6Addr::from(bytes).into()),
                _ => None,
            })
        };
        let count = view.count(28, "an address count")?.min(MAX_LINKS);
        Ok(Self { addresses: (0..count).map(address).collect::<Result<_, Malformed>>()? })
    }
}

/// The reply to `Request::LocalNode`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LocalNodeReply(pub Node);

impl LocalNodeReply {
    pub const ID: i32 = 12;

    pub fn encode(self) -> Frame {
        frame::reply(Self::ID, Status::Ok, Layout::response(32).u32(24, self.0.0))
    }

    pub fn decode(body: &[u8]) -> Result<Self, Malformed> {
        Ok(Self(Node(View::response(body).u32(24, "the local node")?)))
    }
}

/// The state of one link from the local node to another.
///
/// `Text` is `String` in the daemon. It is `Vec<u8>` in a client, which prints what it receives.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LinkStatus<Text> {
    /// Whether the link is configured and in use.
    pub enabled: bool,
    /// Whether the peer responds on it.
    pub connected: bool,
    /// Whether the peer's address was learned from its packets (knet's `dynconnected`).
    pub dynamic: bool,
    /// In bytes.
    pub mtu: u32,
    /// The local address.
    pub source: Text,
    /// The peer's address.
    pub destination: Text,
}

/// How the local node is connected to another.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeStatus<Text> {
    /// Whether any link is connected.
    pub reachable: bool,
    /// knet's host flags of these names, which `corosync-cfgtool -n` prints.
    pub remote: bool,
    pub external: bool,
    /// The lowest and highest versions of knet's wire format that the node supports.
    pub onwire_min: u8,
    pub onwire_max: u8,
    /// The version that is in use.
    pub onwire_version: u8,
    /// Indexed by link number. At most [`MAX_LINKS`] are encoded.
    pub links: Vec<LinkStatus<Text>>,
}

/// The reply to `Request::NodeStatus`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeStatusReply<Text> {
    pub node_id: u32,
    pub status: NodeStatus<Text>,
}

const NODE_STATUS_ID: i32 = 16;
const LINK_STATUS_LEN: usize = 520;
const HOST_LEN: usize = 256;

impl NodeStatusReply<String> {
    /// The only version of the structure.
    pub const VERSION: u32 = 1;

    pub fn encode(&self) -> Frame {
        let status = &self.status;
        let mut body = Layout::response(4200)
            .u32(24, Self::VERSION)
            .u32(28, self.node_id)
            .u8(32, status.reachable.into())
            .u8(33, status.remote.into())
            .u8(34, status.external.into())
            .u8(35, status.onwire_min)
            .u8(36, status.onwire_max)
            .u8(37, status.onwire_version);
        for (i, link) in status.links.iter().take(MAX_LINKS).enumerate() {
            let at = 40 + i * LINK_STATUS_LEN;
            body = body
                .u8(at, link.enabled.into())
                .u8(at + 1, link.connected.into())
                .u8(at + 2, link.dynamic.into())
                .u32(at + 4, link.mtu)
                .text(at + 8, HOST_LEN, &link.source)
                .text(at + 8 + HOST_LEN, HOST_LEN, &link.destination);
        }
        frame::reply(NODE_STATUS_ID, Status::Ok, body)
    }

    /// The reply to a failed request has only the version field, which is 0.
    pub fn error(status: Status) -> Frame {
        frame::reply(NODE_STATUS_ID, status, Layout::response(32))
    }
}

impl NodeStatusReply<Vec<u8>> {
    /// Returns `None` for another version of the structure. All [`MAX_LINKS`] links are decoded.
    pub fn decode(body: &[u8]) -> Result<Option<Self>, Malformed> {
        let view = View::response(body);
        if view.u32(24, "a version")? != NodeStatusReply::VERSION {
            return Ok(None);
        }
        let flag = |at| view.u8(at, "a flag").map(|byte| byte != 0);
        let host = |at| view.raw(at, HOST_LEN, "an address").map(|it| until_nul(it).to_vec());
        let link = |i: usize| {
            let at = 40 + i * LINK_STATUS_LEN;
            Ok(LinkStatus {
                enabled: flag(at)?,
                connected: flag(at + 1)?,
                dynamic: flag(at + 2)?,
                mtu: view.u32(at + 4, "an MTU")?,
                source: host(at + 8)?,
                destination: host(at + 8 + HOST_LEN)?,
            })
        };
        let status = NodeStatus {
            reachable: flag(32)?,
            remote: flag(33)?,
            external: flag(34)?,
            onwire_min: view.u8(35, "a version")?,
            onwire_max: view.u8(36, "a version")?,
            onwire_version: view.u8(37, "a version")?,
            links: (0..MAX_LINKS).map(link).collect::<Result<_, Malformed>>()?,
        };
        Ok(Some(Self { node_id: view.u32(28, "a node")?, status }))
    }
}

/// The event that asks a tracking client whether the daemon may shut down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TestShutdown(pub ShutdownMode);

impl TestShutdown {
    pub const ID: i32 = 10;

    /// With [`Status::Timeout`], the event reports that the vote has timed out.
    pub fn encode(self, status: Status) -> Frame {
        let event = frame::event(Self::ID, Layout::response(32).u32(24, self.0.0));
        Frame { error: status.code(), ..event }
    }

    pub fn decode(body: &[u8]) -> Result<Self, Malformed> {
        Ok(Self(ShutdownMode(View::response(body).u32(24, "flags")?)))
    }
}
