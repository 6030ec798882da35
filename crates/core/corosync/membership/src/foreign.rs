//! Warnings about datagrams that do not belong to this cluster.
//!
//! They are usually the only sign that a peer runs another transport, version or crypto setting.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use knet::Refusal;
use sansio::edge::Level;
use sansio::{Mono, Now};

use crate::Membership;

/// How often the same warning about the same sender is repeated.
const REPEAT_INTERVAL: Duration = Duration::from_secs(60);
/// How many warnings per interval may be about addresses that are not in the configuration.
const UNLISTED_WARNINGS_MAX: usize = 16;

const HEADER_LEN: usize = 13;
const VERSION: u8 = 3;
const JOIN: u8 = 3;
const LAST_TYPE: u8 = 5;

/// What is wrong with a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fault {
    UnlistedAddress,
    UnlistedNode,
    TooShort,
    /// With the likely origin.
    BadMagic(&'static str),
    UnsupportedVersion,
    WrongType,
    Malformed,
    WrongLink,
}

/// The rate limit of the warnings.
#[derive(Clone, Debug, Default)]
pub(crate) struct ForeignLog {
    logged_at: BTreeMap<(IpAddr, Fault), Mono>,
}

impl Membership {
    /// Logs a warning if the ring is going to ignore this datagram because of its origin or its
    /// header, and returns whether it is.
    pub(crate) fn warn_if_foreign(&mut self, now: Now, from: IpAddr, datagram: &[u8]) -> bool {
        let Some(fault) = self.fault_of(from, datagram) else { return false };
        self.warn_of_datagram(now, from, fault, datagram);
        true
    }

    /// Logs a warning about a datagram with a good header that the ring could not decode.
    pub(crate) fn warn_of_malformed(&mut self, now: Now, from: IpAddr) {
        self.warn_of_datagram(now, from, Fault::Malformed, &[]);
    }

    /// Logs a warning about a packet that knet has dropped.
    pub(crate) fn warn_of_refused_packet(
        &mut self,
        now: Now,
        from: IpAddr,
        refusal: Refusal,
        packet: &[u8],
    ) {
        let fault = match (refusal, packet) {
            (Refusal::Undecodable, [0x70, 0xc0, ..] | [b's', b'y', b's', b'D', ..]) => {
                Fault::BadMagic("a node with transport udp or udpu")
            }
            // Encrypted packets look random, so some of them pass the first check.
            _ if !knet::is_clear_packet(packet) => {
                Fault::BadMagic("a node with crypto_cipher, which is off here")
            }
            (Refusal::UnknownNode, _) => Fault::UnlistedNode,
            (Refusal::WrongAddress, _) => Fault::UnlistedAddress,
            (Refusal::WrongLink, _) => Fault::WrongLink,
            (Refusal::Undecodable | Refusal::BadFragment | Refusal::BadCompression, _) => {
                Fault::Malformed
            }
        };
        self.warn_of_datagram(now, from, fault, packet);
    }

    fn warn_of_datagram(&mut self, now: Now, from: IpAddr, fault: Fault, datagram: &[u8]) {
        let is_listed = self.listed_members().any(|member| member.address == from);
        if !self.foreign_log.is_due(now.mono, from, fault, is_listed) {
            return;
        }
        let problem = match fault {
            Fault::UnlistedAddress => "is from an address that is not in the nodelist".to_owned(),
            Fault::UnlistedNode => "is from a node ID that is not in the nodelist".to_owned(),
            Fault::TooShort => "is too short".to_owned(),
            Fault::BadMagic(origin) => format!("has bad magic number (probably sent by {origin})"),
            Fault::UnsupportedVersion => format!("has unsupported version {}", datagram[2]),
            Fault::WrongType => format!("has wrong type {}", datagram[3]),
            Fault::Malformed => "is too short or malformed".to_owned(),
            Fault::WrongLink => "belongs to another link".to_owned(),
        };
        let text = format!(
            "Message received from {from} {problem}. Ignoring such messages; check that all \
             nodes have the same corosync.conf"
        );
        self.log("TOTEM", Level::Warning, text);
    }

    fn fault_of(&self, from: IpAddr, datagram: &[u8]) -> Option<Fault> {
        if !self.routes.admits(from) {
            return Some(Fault::UnlistedAddress);
        }
        match *datagram {
            _ if datagram.len() < HEADER_LEN => Some(Fault::TooShort),
            [0x70, 0xc0, VERSION, JOIN, _, a, b, c, d, ..]
                if self.config.local.position.is_some() =>
            {
                let sender = u32::from_le_bytes([a, b, c, d]);
                let is_listed = self.listed_members().any(|member| member.node.0 == sender);
                // A node that leaves cleanly sends a last join with the ID 0.
                (!is_listed && sender != 0).then_some(Fault::UnlistedNode)
            }
            _ if totem::failure_detector::is_probe(datagram) => None,
            [0x70, 0xc0, VERSION, kind, ..] if kind > LAST_TYPE => Some(Fault::WrongType),
            [0x70, 0xc0, version, ..] | [0xc0, 0x70, version, ..] => {
                (version != VERSION).then_some(Fault::UnsupportedVersion)
            }
            _ => Some(Fault::BadMagic(likely_origin(datagram))),
        }
    }

    fn listed_members(&self) -> impl Iterator<Item = &corosync_conf::link::Member> {
        self.config.links.iter().flat_map(|link| &link.members)
    }
}

/// Guesses from the first bytes. Encrypted knet and 1.x datagrams look random.
fn likely_origin(datagram: &[u8]) -> &'static str {
    match datagram {
        [b's', b'y', b's', b'D', ..] => "Systole with secauth or crypto_hash, which are off here",
        [0xff, 0xff, ..] => "Corosync 2.2",
        [0xfe, 0xfe, ..] => "Corosync 2.3+",
        [1, ..] => "unencrypted Kronosnet",
        [0..=5, ..] => "Corosync 2.1 or older, unencrypted",
        _ => "an encrypted knet or Corosync 1.x node, or another program",
    }
}

impl ForeignLog {
    /// Whether to log now. Listed addresses are exempt from the overall limit, so that a flood
    /// from other addresses cannot hide a misconfigured peer.
    fn is_due(&mut self, now: Mono, from: IpAddr, fault: Fault, is_listed: bool) -> bool {
        self.logged_at.retain(|_, at| now - *at < REPEAT_INTERVAL);
        let has_room = is_listed || self.logged_at.len() < UNLISTED_WARNINGS_MAX;
        if !has_room || self.logged_at.contains_key(&(from, fault)) {
            return false;
        }
        self.logged_at.insert((from, fault), now);
        true
    }
}
