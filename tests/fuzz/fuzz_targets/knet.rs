//! Receives unencrypted knet packets from a peer's address. Four 0xff bytes separate the packets.
#![no_main]

use std::net::SocketAddr;
use std::time::Duration;

use knet::{Config, Knet, LinkConfig, LinkMode, Overhead};
use sansio::Mono;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let address = |node: u8| SocketAddr::from(([10, 0, 0, node], 5405));
    let link = LinkConfig {
        addresses: [1, 2, 3].map(|node| (node.into(), address(node))).into(),
        priority: 1,
        ping_interval: Duration::from_millis(750),
        ping_timeout: Duration::from_millis(1500),
        ping_precision: 2048,
        ..LinkConfig::default()
    };
    let config = Config {
        node: 1,
        mode: LinkMode::Passive,
        links: [(0, link)].into(),
        compression: None,
        fixed_mtu: None,
        discovery_interval: Duration::from_secs(30),
        overhead: Overhead::default(),
        blocks_unlisted: true,
        ..Config::default()
    };
    let mut now = Mono(1_000_000_000);
    let mut knet = Knet::new(now, config, 1);
    let mut rest = bytes;
    while !rest.is_empty() {
        let len = rest.windows(4).position(|mark| mark == [0xff; 4]).unwrap_or(rest.len());
        knet.handle_timeout(now);
        let received = knet.receive(now, (0, address(2).ip()), &rest[..len].to_vec().into());
        assert!(received.ok().flatten().is_none_or(|one| one.message.len() <= knet::MESSAGE_MAX));
        while knet.poll_output().is_some() {}
        (rest, now) = (rest.get(len + 4..).unwrap_or_default(), now + Duration::from_millis(20));
    }
});
