//! Warnings about datagrams that do not belong to this cluster [CONF-20].
//!
//! They are usually the only sign that a peer runs another transport, version or crypto setting.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use corosync_conf::Config;
use corosync_conf::link::Member;
use knet::Refusal;
use sansio::Mono;
use sansio::edge::Level;

use crate::outbox::Outbox;

/// How often the same warning about the same sender is repeated.
const REPEAT_INTERVAL: Duration = Duration::from_secs(60);
/// How many warnings per interval may be about addresses that are not in the configuration.
const MAX_UNLISTED_WARNINGS: usize = 16;

// Totem's header: the magic number 0xc070, the version, the type, a flag, the sender and the
// target.
const HEADER_LEN: usize = 13;
const VERSION: u8 = 3;
const JOIN: u8 = 3;
const LAST_TYPE: u8 = 5;

/// What is wrong with a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fault {
    UnlistedAddress,
    UnlistedNode,
    TooShort,
    /// Carries the likely origin.
    BadMagic(&'static str),
    UnsupportedVersion,
    WrongType,
    /// The header is good, but the rest cannot be decoded.
    Malformed,
    WrongLink,
}

impl Fault {
    /// The fault in the header of a udp or udpu datagram for which totem will ignore it, if any.
    pub(crate) fn of_header(datagram: &[u8], config: &Config) -> Option<Self> {
        match *datagram {
            _ if datagram.len() < HEADER_LEN => Some(Self::TooShort),
            [0x70, 0xc0, VERSION, JOIN, _, a, b, c, d, ..] if config.local.position.is_some() => {
                let sender = u32::from_le_bytes([a, b, c, d]);
                let is_listed = listed_members(config).any(|member| member.node.0 == sender);
                // A node that leaves cleanly sends a last join with the ID 0.
                (!is_listed && sender != 0).then_some(Self::UnlistedNode)
            }
            _ if totem::failure_detector::is_probe(datagram) => None,
            [0x70, 0xc0, VERSION, kind, ..] if kind > LAST_TYPE => Some(Self::WrongType),
            [0x70, 0xc0, version, ..] | [0xc0, 0x70, version, ..] => {
                (version != VERSION).then_some(Self::UnsupportedVersion)
            }
            _ => Some(Self::BadMagic(likely_origin(datagram))),
        }
    }

    /// Why knet has dropped a packet.
    pub(crate) fn of_knet_packet(refusal: Refusal, packet: &[u8]) -> Self {
        match (refusal, packet) {
            (Refusal::Undecodable, [0x70, 0xc0, ..] | [b's', b'y', b's', b'D', ..]) => {
                Self::BadMagic("a node with transport udp or udpu")
            }
            // Encrypted packets look random, so some of them pass the first check.
            _ if !knet::is_clear_packet(packet) => {
                Self::BadMagic("a node with crypto_cipher, which is off here")
            }
            (Refusal::UnknownNode, _) => Self::UnlistedNode,
            (Refusal::WrongAddress, _) => Self::UnlistedAddress,
            (Refusal::WrongLink, _) => Self::WrongLink,
            (Refusal::Undecodable | Refusal::BadFragment | Refusal::BadCompression, _) => {
                Self::Malformed
            }
        }
    }

    /// The fault as part of a log line. `datagram` must be the one that has this fault, because its
    /// version or type may be quoted.
    fn describe(self, datagram: &[u8]) -> String {
        match self {
            Self::UnlistedAddress => "is from an address that is not in the nodelist".to_owned(),
            Self::UnlistedNode => "is from a node ID that is not in the nodelist".to_owned(),
            Self::TooShort => "is too short".to_owned(),
            Self::BadMagic(origin) => format!("has bad magic number (probably sent by {origin})"),
            Self::UnsupportedVersion => format!("has unsupported version {}", datagram[2]),
            Self::WrongType => format!("has wrong type {}", datagram[3]),
            Self::Malformed => "is too short or malformed".to_owned(),
            Self::WrongLink => "belongs to another link".to_owned(),
        }
    }
}

/// Logs the warnings, and limits their rate.
#[derive(Clone, Debug, Default)]
pub(crate) struct DatagramWarnings {
    logged_at: BTreeMap<(IpAddr, Fault), Mono>,
}

impl DatagramWarnings {
    pub(crate) fn warn(
        &mut self,
        now: Mono,
        from: IpAddr,
        fault: Fault,
        datagram: &[u8],
        config: &Config,
        out: &mut Outbox,
    ) {
        let listed = listed_members(config).find(|member| member.address == from);
        if self.is_due(now, from, fault, listed.is_some()) {
            let text = format!(
                "Message received from {from} {}. Ignoring such messages; check that all nodes \
                 have the same corosync.conf",
                fault.describe(datagram)
            );
            out.log("TOTEM", Level::Warning, text);
            if let Some(member) = listed {
                out.journal(&event_journal::Event::PacketsRejected {
                    address: from.to_string(),
                    node_id: Some(member.node.0),
                    reason: format!("a packet {}", fault.describe(datagram)),
                });
            }
        }
    }

    /// Whether to log now. Listed addresses are exempt from the overall limit, so that a flood
    /// from other addresses cannot hide a misconfigured peer.
    fn is_due(&mut self, now: Mono, from: IpAddr, fault: Fault, is_listed: bool) -> bool {
        self.logged_at.retain(|_, at| now - *at < REPEAT_INTERVAL);
        let has_room = is_listed || self.logged_at.len() < MAX_UNLISTED_WARNINGS;
        if !has_room || self.logged_at.contains_key(&(from, fault)) {
            return false;
        }
        self.logged_at.insert((from, fault), now);
        true
    }
}

fn listed_members(config: &Config) -> impl Iterator<Item = &Member> {
    config.links.iter().flat_map(|link| &link.members)
}

/// Guesses the sender's software from the first bytes. Encrypted knet and 1.x datagrams look
/// random.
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
