//! The `totem` section: the transport and the protection of datagrams.

use knet::LinkMode;

use crate::document::Document;
use crate::error::{ConfigError, ErrorKind};
use crate::host::IpVersion;
use crate::legacy::Legacy;
use crate::options::{self, OptionValues};
use crate::secrets::KeySource;
use crate::timing::Timing;
pub use crate::transport::Transport;

/// The value of `crypto_cipher`. The members compare the discriminants when they vote on a reload,
/// so the order of the variants must not change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cipher {
    None,
    Aes128,
    Aes192,
    Aes256,
}

/// The value of `crypto_hash`, which selects an HMAC. The members compare the discriminants when
/// they vote on a reload, so the order of the variants must not change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hash {
    None,
    Md5,
    Sha1,
    Sha256,
    Sha384,
    Sha512,
}

/// How datagrams are encrypted and authenticated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Protection {
    /// The crypto library that upstream would use. It has no effect here.
    pub model: String,
    pub cipher: Cipher,
    pub hash: Hash,
    /// Where the key is. `None` if datagrams are not protected.
    pub key: Option<KeySource>,
}

/// The effective options of the `totem` section, except those of the links.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Totem {
    pub transport: Transport,
    /// Whether the file has no `transport`, so that a default applies.
    pub transport_is_implied: bool,
    pub cluster_name: Option<String>,
    /// The version of the file, which the administrator increments.
    pub config_version: u64,
    /// The address families to which host names are resolved.
    pub ip_version: IpVersion,
    pub protection: Protection,
    pub timing: Timing,
    /// The knet options that apply to all links. The daemon adds the node, the links and the
    /// overhead of its key.
    pub knet: knet::Config,
    /// Whether datagrams from addresses that are not in the configuration are dropped.
    pub block_unlisted_ips: bool,
    /// Whether direct probes may exclude a member before the consensus timeout.
    pub fast_failover: bool,
    /// The longest pause that a member must survive, if the timeouts are derived from that.
    pub max_pause_ms: Option<u32>,
    /// The size of the largest datagram, in bytes.
    pub net_mtu: u32,
    /// The differentiated services code point of the datagrams, or 0 for the transport's default.
    pub ip_dscp: u8,
    /// Whether node IDs that are derived from addresses have their highest bit cleared.
    pub clear_node_high_bit: bool,
    /// The local node's ID in a file without a nodelist.
    pub nodeid: Option<u32>,
}

impl Totem {
    /// Updates the fields that follow a cmap client's changes without a reload [CONF-14].
    pub(crate) fn update_tunables(&mut self, values: &OptionValues<'_>) {
        self.timing = options::ring_timing(values);
        self.knet = options::knet_config(values, self.knet.mode);
        self.block_unlisted_ips = values.is_yes(&options::BLOCK_UNLISTED_IPS);
        self.fast_failover = values.is_yes(&options::FAST_FAILOVER);
        self.max_pause_ms = values.optional_u32(&options::MAX_PAUSE);
    }
}

/// The meaning of a `secauth` value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Secauth {
    /// Exactly `on`, the only value that enables protection in Corosync 3.
    On,
    /// Any common spelling of "off".
    Off,
    /// Anything else, such as `yes` or `true`.
    Unrecognized,
}

impl Secauth {
    pub(crate) fn of(document: &Document) -> Option<Self> {
        let text = document.keys.value("totem.secauth")?.as_text().unwrap_or_default();
        let word = text.trim_matches(['"', '\'']).to_ascii_lowercase();
        Some(match word.as_str() {
            _ if text == "on" => Self::On,
            "off" | "no" | "n" | "false" | "0" | "none" | "disable" | "disabled" => Self::Off,
            _ => Self::Unrecognized,
        })
    }
}

/// The default `netmtu` of udp and udpu, in bytes.
pub const UDP_MTU: u32 = 1500;
/// The default `netmtu` of knet, in bytes.
pub const KNET_MTU: u32 = 65536;
const LINK_MODE_LEN_LIMIT: usize = 64;

/// The transport, and whether it is a default because the file sets none.
pub(crate) fn transport(
    document: &Document,
    legacy: &Legacy,
) -> Result<(Transport, bool), ConfigError> {
    match document.keys.text("totem.transport") {
        Some("udpu") => Ok((Transport::Udpu, false)),
        Some("udp") => Ok((Transport::Udp, false)),
        Some("knet") => Ok((Transport::Knet, false)),
        None if document.keys.value("totem.transport").is_none() => {
            Ok((document.running_transport.unwrap_or(legacy.default_transport()), true))
        }
        _ => {
            let reason = "Invalid transport type. Should be udpu, udp or knet";
            Err(document.error_at(ErrorKind::Unprefixed, "totem.transport", reason))
        }
    }
}

/// The address families in which the names of [`crate::host::address_names`] are looked up
/// [CONF-17].
pub fn address_version(document: &Document) -> IpVersion {
    // An invalid transport is reported when the configuration is checked.
    let transport = transport(document, &Legacy::of(document));
    let transport = transport.map_or(Transport::Knet, |(transport, _)| transport);
    let version = ip_version(document, transport);
    let count = |name: &str| {
        document.keys.numbered("nodelist.node.").filter(|(_, item, _)| *item == name).count()
    };
    // A node without an ID takes it from its IPv4 address, even in an IPv6 cluster.
    let needs_ipv4 = version == IpVersion::V6 && count("nodeid") < count("ring0_addr");
    if needs_ipv4 { IpVersion::V6V4 } else { version }
}

/// The value of `ip_version`, whose default depends on the transport.
pub(crate) fn ip_version(document: &Document, transport: Transport) -> IpVersion {
    match document.keys.text("totem.ip_version") {
        Some("ipv4") => IpVersion::V4,
        Some("ipv6") => IpVersion::V6,
        Some("ipv6-4") => IpVersion::V6V4,
        Some("ipv4-6") => IpVersion::V4V6,
        _ if transport == Transport::Udp => IpVersion::V4,
        _ => IpVersion::V6V4,
    }
}

/// The cipher, hash and key. Some 1.x files imply `secauth: on` [CONF-10].
pub(crate) fn protection(document: &Document, legacy: &Legacy) -> Result<Protection, ConfigError> {
    let keys = &document.keys;
    let is_on = match Secauth::of(document) {
        Some(Secauth::On) => true,
        Some(Secauth::Off) => false,
        // Corosync 3 peers run a file with a nodelist in clear text, so encrypting would split the
        // cluster. They refuse a file without one, which is therefore for 1.x, where such a value
        // meant "on" [CONF-4].
        Some(Secauth::Unrecognized) => !document.has_nodelist,
        None => legacy.implies_secauth,
    };
    let (mut cipher, mut hash) =
        if is_on { (Cipher::Aes256, Hash::Sha256) } else { (Cipher::None, Hash::None) };
    match keys.text("totem.crypto_cipher") {
        Some("none") => cipher = Cipher::None,
        Some("aes128") => cipher = Cipher::Aes128,
        Some("aes192") => cipher = Cipher::Aes192,
        Some("aes256") => cipher = Cipher::Aes256,
        _ => {}
    }
    match keys.text("totem.crypto_hash") {
        Some("none") => hash = Hash::None,
        Some("md5") => hash = Hash::Md5,
        Some("sha1") => hash = Hash::Sha1,
        Some("sha256") => hash = Hash::Sha256,
        Some("sha384") => hash = Hash::Sha384,
        Some("sha512") => hash = Hash::Sha512,
        _ => {}
    }
    if cipher != Cipher::None && hash == Hash::None {
        let reason = "crypto_cipher requires crypto_hash with value other than none";
        let keys = [options::CRYPTO_HASH.key(), options::CRYPTO_CIPHER.key()];
        return Err(document.error_at_first(ErrorKind::Unprefixed, keys, reason));
    }
    let is_needed = hash != Hash::None;
    let key = is_needed.then(|| KeySource::of(document)).transpose()?;
    let model = OptionValues::new(keys).text(&options::CRYPTO_MODEL).to_owned();
    Ok(Protection { model, cipher, hash, key })
}

/// The value of `link_mode`. As with upstream, it is validated with every transport.
pub(crate) fn link_mode(document: &Document) -> Result<LinkMode, ConfigError> {
    match OptionValues::new(&document.keys).text(&options::LINK_MODE) {
        "passive" => Ok(LinkMode::Passive),
        "active" => Ok(LinkMode::Active),
        "rr" => Ok(LinkMode::RoundRobin),
        mode if mode.len() >= LINK_MODE_LEN_LIMIT => {
            let reason = "totem.link_mode is too long";
            Err(document.error_at(ErrorKind::Unprefixed, "totem.link_mode", reason))
        }
        mode => {
            let reason = format!(
                "The Knet link mode \"{mode}\" specified is invalid.  It must be active, passive or rr."
            );
            Err(document.error_at(ErrorKind::Totem, "totem.link_mode", reason))
        }
    }
}

pub(crate) fn check_version(document: &Document) -> Result<(), ConfigError> {
    if document.keys.u32("totem.version") == Some(2) {
        return Ok(());
    }
    let reason = "This totem parser can only parse version 2 configurations.";
    Err(document.error_at(ErrorKind::Totem, "totem.version", reason))
}

/// The value of `netmtu`, up to the largest packet that the transport can send.
pub(crate) fn net_mtu(document: &Document, transport: Transport) -> u32 {
    let (default, limit) = match transport {
        Transport::Knet => (KNET_MTU, KNET_MTU),
        Transport::Udp | Transport::Udpu => (UDP_MTU, u16::MAX.into()),
    };
    OptionValues::new(&document.keys).optional_u32(&options::NETMTU).unwrap_or(default).min(limit)
}
