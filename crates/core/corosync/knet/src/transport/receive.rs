//! From packets to messages, after checking where each came from.

use std::net::IpAddr;

use bytes::Bytes;
use sansio::{Mono, mutant};

use super::{Channel, Delivery, Knet, Refusal};
use crate::link::Link;
use crate::packet::{DataHeader, Packet};
use crate::{Model, NodeId};

impl Knet {
    /// Handles a clear packet from the socket of a link, and returns the message that it completes.
    ///
    /// # Errors
    /// The packet was dropped, and the administrator may want to know why.
    pub fn receive(
        &mut self,
        now: Mono,
        (number, from): (u8, IpAddr),
        datagram: &Bytes,
    ) -> Result<Option<Delivery>, Refusal> {
        let (sender, packet) = Packet::decode(datagram).ok_or(Refusal::Undecodable)?;
        let (me, len) = (self.config.node, datagram.len());
        let peer = self.peers.get_mut(&sender).ok_or(Refusal::UnknownNode)?;
        let link = peer.link_mut(number).ok_or(Refusal::WrongLink)?;
        check_origin(link, from, &packet, self.config.blocks_unlisted)?;
        match packet {
            Packet::Data(header, payload) => {
                link.on_data(now, len);
                return self.on_data(now, sender, header, payload);
            }
            Packet::Relay { origin, destination, packet } => {
                link.on_data(now, len);
                return self.on_relayed(now, sender, (origin, destination), packet);
            }
            Packet::Ping(ping) => {
                link.answer_ping(now, me, ping, &mut self.out);
                peer.on_ping(ping);
            }
            Packet::Pong(pong) => self.on_pong(now, sender, pong),
            Packet::Probe { size, .. } => link.answer_probe(me, (size, len), &mut self.out),
            Packet::ProbeReply { size, .. } => {
                let change = link.on_probe_reply(size, len);
                self.on_mtu_change(sender, number, change);
            }
            Packet::RouteQuery(nodes) => self.on_route_query(now, sender, nodes),
            Packet::RouteOffer(nodes) => self.on_route_offer(now, sender, &nodes),
            Packet::Alarm { link } => self.on_alarm(now, link),
        }
        self.schedule(now, sender);
        Ok(None)
    }

    pub(super) fn on_data(
        &mut self,
        now: Mono,
        from: NodeId,
        header: DataHeader,
        payload: Bytes,
    ) -> Result<Option<Delivery>, Refusal> {
        let channel = match header.channel {
            0 => Channel::Totem,
            1 => Channel::Nozzle,
            _ => return Err(Refusal::Undecodable),
        };
        let peer = self.peers.get_mut(&from).ok_or(Refusal::UnknownNode)?;
        let message = peer.on_data(now, header, payload).map_err(|_| Refusal::BadFragment)?;
        let Some(mut message) = message else { return Ok(None) };
        if header.compression != 0 {
            let original = Model::from_id(header.compression).and_then(|m| m.decompress(&message));
            let original = original.ok_or(Refusal::BadCompression)?;
            self.compression_stats.compressed.count_received(message.len());
            self.compression_stats.original.count_received(original.len());
            message = original.into();
        }
        Ok(Some(Delivery { from, channel, message }))
    }
}

/// [KNET-1] Checks that a packet came from its sender's configured address, and on the link that it
/// names. The MAC covers neither the source address nor the link on which the packet arrived.
/// Replies always go to the configured address.
fn check_origin(
    link: &Link,
    from: IpAddr,
    packet: &Packet,
    blocks_unlisted: bool,
) -> Result<(), Refusal> {
    let named_link = match packet {
        Packet::Ping(heartbeat) | Packet::Pong(heartbeat) => Some(heartbeat.link),
        Packet::Probe { link, .. } | Packet::ProbeReply { link, .. } => Some(*link),
        _ => None,
    };
    let must_be_listed = blocks_unlisted || named_link.is_none();
    if must_be_listed && link.address().ip() != from && !mutant::active("KNET-1/remove") {
        return Err(Refusal::WrongAddress);
    }
    let is_misplaced = named_link.is_some_and(|number| number != link.number());
    if is_misplaced && !mutant::active("KNET-1/weaken") {
        return Err(Refusal::WrongLink);
    }
    Ok(())
}
