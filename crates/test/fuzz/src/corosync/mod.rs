//! Targets for Corosync's protocols, files and clients, and for the miniature's ring.

mod cluster;
mod codecs;
mod files;
mod script;
mod transport;

use std::net::SocketAddr;

use sansio::{Mono, Now, Wall};

targets! {
    "totem" => script::ring,
    "corosync_datagrams" => script::datagrams,
    "corosync_services" => script::service_messages,
    "corosync_requests" => script::requests,
    "corosync_client" => codecs::client,
    "corosync_stored" => files::stored,
    "configuration" => files::configuration,
    "envelope" => transport::envelopes,
    "knet" => transport::knet_packets,
    "failure_probe" => transport::failure_probes,
    "miniature" => transport::miniature_ring,
}

const START: Now = Now { mono: Mono(1_000_000_000), wall: Wall(0), utc_offset_s: 0 };

fn address(node: u8) -> SocketAddr {
    SocketAddr::from(([10, 0, 0, node], 5405))
}
