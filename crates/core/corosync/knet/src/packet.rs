//! The packets, in clear text. `docs/spec/knet.md` has the layouts.

use bytes::Bytes;

use crate::NodeId;

/// The length of the longest message, also after decompression.
pub const MESSAGE_MAX: usize = 65_536;
pub(crate) const DATA_HEADER_LEN: usize = 14;
/// What a relay puts before the data packet that it carries.
pub(crate) const RELAY_HEADER_LEN: usize = 10;
/// The length of a ping, which has the longest header.
pub(crate) const PING_LEN: usize = 26;

const VERSION: u8 = 1;
const DATA: u8 = 0x00;
const PING: u8 = 0x81;
const PONG: u8 = 0x82;
const PROBE: u8 = 0x83;
const PROBE_REPLY: u8 = 0x84;
// Systole's own packet types. They are sent only to peers whose pings or pongs identify them as
// Systole.
const RELAY: u8 = 0xc0;
const ROUTE_QUERY: u8 = 0xc1;
const ROUTE_OFFER: u8 = 0xc2;
const ALARM: u8 = 0xc3;

/// A packet without its common header.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Packet {
    Data(DataHeader, Bytes),
    Ping(Heartbeat),
    Pong(Heartbeat),
    /// A path MTU probe. `size` is its size on the wire, in the sender's byte order.
    Probe {
        link: u8,
        size: [u8; 2],
    },
    ProbeReply {
        link: u8,
        size: [u8; 2],
    },
    /// A whole data packet between two nodes that do not reach each other.
    Relay {
        origin: NodeId,
        destination: NodeId,
        packet: Bytes,
    },
    /// The sender cannot reach these nodes.
    RouteQuery(Vec<NodeId>),
    /// The sender can relay to these nodes.
    RouteOffer(Vec<NodeId>),
    /// A ping on this link is overdue at the sender.
    Alarm {
        link: u8,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DataHeader {
    pub(crate) sequence: u16,
    /// The ID of the compression model, or 0.
    pub(crate) compression: u8,
    pub(crate) is_broadcast: bool,
    pub(crate) fragments: u8,
    /// 0 in a whole message. Fragments count from 1.
    pub(crate) index: u8,
    pub(crate) channel: u8,
}

/// The content of a ping, which its pong repeats.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Heartbeat {
    pub(crate) link: u8,
    /// libknet has its clock here, and Systole a [`Stamp`].
    pub(crate) opaque: [u8; 16],
    /// The sender's latest data sequence number.
    pub(crate) sequence: u16,
    /// False for the pings that only keep an idle peer's duplicate window in step.
    pub(crate) is_timed: bool,
}

/// What Systole puts into the opaque part of a ping.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Stamp {
    pub(crate) sent_ns: u64,
    /// The number of data packets sent on the link so far or, if `is_deficit` is set, how many of
    /// them did not arrive.
    pub(crate) count: u32,
    /// Set in the pong of a Systole peer, which replaces `count` with the number of missing
    /// packets.
    pub(crate) is_deficit: bool,
}

/// Distinguishes a stamp from libknet's clock. These bytes overlay the high half of libknet's
/// seconds, which is zero.
const STAMP_MAGIC: [u8; 3] = *b"sys";

impl Stamp {
    pub(crate) fn decode(opaque: &[u8; 16]) -> Option<Self> {
        let (count, rest) = opaque.split_first_chunk::<4>()?;
        let ([kind, magic @ ..], time) = rest.split_first_chunk::<4>()?;
        (*magic == STAMP_MAGIC).then_some(Self {
            sent_ns: u64::from_be_bytes(time.try_into().ok()?),
            count: u32::from_be_bytes(*count),
            is_deficit: *kind == 1,
        })
    }

    pub(crate) fn encode(self) -> [u8; 16] {
        let mut opaque = [0; 16];
        opaque[..4].copy_from_slice(&self.count.to_be_bytes());
        opaque[4] = self.is_deficit.into();
        opaque[5..8].copy_from_slice(&STAMP_MAGIC);
        opaque[8..].copy_from_slice(&self.sent_ns.to_be_bytes());
        opaque
    }
}

/// Whether a datagram begins like an unencrypted packet.
pub fn is_clear_packet(datagram: &[u8]) -> bool {
    // libknet 2 has its highest version in the fifth byte.
    matches!(datagram, [VERSION, DATA | PING..=PROBE_REPLY | RELAY..=ALARM, _, _, 0..=8, 0, _, ..])
}

impl Packet {
    /// Returns the sender and the packet, or `None` if it is truncated or of an unknown kind.
    pub(crate) fn decode(datagram: &Bytes) -> Option<(NodeId, Self)> {
        let [VERSION, kind, high, low, _, _, ref body @ ..] = **datagram else { return None };
        let packet = match (kind, body) {
            (DATA, &[high, low, compression, _, broadcast, fragments, index, channel, _, ..]) => {
                let (sequence, is_broadcast) = (u16::from_be_bytes([high, low]), broadcast != 0);
                let header =
                    DataHeader { sequence, compression, is_broadcast, fragments, index, channel };
                Self::Data(header, datagram.slice(DATA_HEADER_LEN..))
            }
            (PING, _) => Self::Ping(Heartbeat::decode(body)?),
            (PONG, _) => Self::Pong(Heartbeat::decode(body)?),
            (PROBE, &[link, a, b, ..]) => Self::Probe { link, size: [a, b] },
            (PROBE_REPLY, &[link, a, b, ..]) => Self::ProbeReply { link, size: [a, b] },
            (RELAY, &[a, b, c, d, ..]) => Self::Relay {
                origin: u16::from_be_bytes([a, b]),
                destination: u16::from_be_bytes([c, d]),
                packet: datagram.slice(RELAY_HEADER_LEN..),
            },
            (ROUTE_QUERY, _) => Self::RouteQuery(node_list(body)),
            (ROUTE_OFFER, _) => Self::RouteOffer(node_list(body)),
            (ALARM, &[link, ..]) => Self::Alarm { link },
            _ => return None,
        };
        Some((u16::from_be_bytes([high, low]), packet))
    }

    /// Encodes the packet with its common header. The caller must pad a probe to its size.
    pub(crate) fn encode(&self, sender: NodeId) -> Vec<u8> {
        let with_ids = |kind, nodes: &[NodeId], rest: &[u8]| {
            let mut packet = start_packet(kind, sender, 2 * nodes.len() + rest.len());
            packet.extend(nodes.iter().flat_map(|node| node.to_be_bytes()));
            packet.extend_from_slice(rest);
            packet
        };
        match self {
            Self::Data(header, payload) => header.encode(sender, payload),
            Self::Ping(heartbeat) => heartbeat.encode(PING, sender),
            Self::Pong(heartbeat) => heartbeat.encode(PONG, sender),
            Self::Probe { link, size: [a, b] } => with_ids(PROBE, &[], &[*link, *a, *b]),
            Self::ProbeReply { link, size: [a, b] } => with_ids(PROBE_REPLY, &[], &[*link, *a, *b]),
            Self::Relay { origin, destination, packet } => {
                with_ids(RELAY, &[*origin, *destination], packet)
            }
            Self::RouteQuery(nodes) => with_ids(ROUTE_QUERY, nodes, &[]),
            Self::RouteOffer(nodes) => with_ids(ROUTE_OFFER, nodes, &[]),
            Self::Alarm { link } => with_ids(ALARM, &[], &[*link]),
        }
    }
}

impl DataHeader {
    pub(crate) fn encode(self, sender: NodeId, payload: &[u8]) -> Vec<u8> {
        let mut packet = start_packet(DATA, sender, DATA_HEADER_LEN + payload.len());
        let ([high, low], broadcast) = (self.sequence.to_be_bytes(), self.is_broadcast.into());
        packet.extend_from_slice(&[high, low, self.compression, 0, broadcast]);
        packet.extend_from_slice(&[self.fragments, self.index, self.channel]);
        packet.extend_from_slice(payload);
        packet
    }
}

impl Heartbeat {
    fn decode(body: &[u8]) -> Option<Self> {
        let (link, rest) = body.split_first()?;
        let (opaque, &[high, low, timed, ..]) = rest.split_first_chunk::<16>()? else {
            return None;
        };
        let sequence = u16::from_be_bytes([high, low]);
        Some(Self { link: *link, opaque: *opaque, sequence, is_timed: timed != 0 })
    }

    fn encode(self, kind: u8, sender: NodeId) -> Vec<u8> {
        let mut packet = start_packet(kind, sender, PING_LEN);
        packet.push(self.link);
        packet.extend_from_slice(&self.opaque);
        packet.extend_from_slice(&self.sequence.to_be_bytes());
        packet.push(self.is_timed.into());
        packet
    }
}

/// Returns a buffer that holds the common header and has capacity for `body_len` more bytes.
fn start_packet(kind: u8, sender: NodeId, body_len: usize) -> Vec<u8> {
    let mut packet = Vec::with_capacity(6 + body_len);
    let [high, low] = sender.to_be_bytes();
    packet.extend_from_slice(&[VERSION, kind, high, low, 0, 0]);
    packet
}

fn node_list(body: &[u8]) -> Vec<NodeId> {
    body.as_chunks::<2>().0.iter().map(|id| u16::from_be_bytes(*id)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packets_have_the_layouts_of_libknet() {
        let header = DataHeader {
            sequence: 0x0102,
            compression: 3,
            is_broadcast: true,
            fragments: 5,
            index: 4,
            channel: 1,
        };
        let beat = Heartbeat { link: 7, opaque: [9; 16], sequence: 0x0304, is_timed: true };
        let ping = [&[1, 0x81, 1, 2, 0, 0, 7][..], &[9; 16], &[3, 4, 1]].concat();
        let data = [1, 0, 1, 2, 0, 0, 1, 2, 3, 0, 1, 5, 4, 1, b'x'];
        let reply = [1, 0x84, 1, 2, 0, 0, 7, 0xdc, 5];
        for (packet, bytes) in [
            (Packet::Data(header, Bytes::from_static(b"x")), &data[..]),
            (Packet::Ping(beat), &ping),
            (Packet::ProbeReply { link: 7, size: [0xdc, 5] }, &reply),
        ] {
            assert_eq!(packet.encode(0x0102), bytes);
            assert!(is_clear_packet(bytes));
            let bytes = Bytes::copy_from_slice(bytes);
            assert_eq!(Packet::decode(&bytes), Some((0x0102, packet)));
            assert!((0..bytes.len()).all(|len| Packet::decode(&bytes.slice(..len)).is_none()));
        }
    }

    #[test]
    fn the_clock_of_libknet_is_not_a_stamp() {
        let stamp = Stamp { sent_ns: 77, count: 5, is_deficit: true };
        assert_eq!(Stamp::decode(&stamp.encode()), Some(stamp));
        let clock = [u64::from(u32::MAX).to_le_bytes(), 999_999_999_u64.to_le_bytes()].concat();
        assert_eq!(Stamp::decode(&clock.try_into().unwrap()), None);
    }
}
