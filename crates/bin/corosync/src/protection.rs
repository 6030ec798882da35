//! Loads the crypto key, and protects the datagrams of udp and udpu between the sockets and the
//! core.
//!
//! The driver reports the refused datagrams to the core, which shows them as `stats.crypto.*`. If
//! the configuration asks for protection, the daemon never falls back to clear text.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use corosync_conf::Config;
use corosync_conf::secrets::KeySource;
use corosync_conf::totem::{Cipher, Hash};
use crypto::authkey::{KeyError, LoadedKey};
use crypto::envelope::Envelope;
use crypto::protector::DatagramProtector;
use crypto::{Authkey, suite};
use datagram_guard::Incarnation;
use nix::unistd::User;
use sansio::Mono;
use sansio::edge::Level;

use crate::state_file::{self, StateFileError};

/// The user that may own the key file, besides root.
const CLUSTER_USER: &str = "hacluster";
const STATE_MODE: u32 = 0o600;

#[derive(Debug, thiserror::Error)]
pub(crate) enum LoadKeyError {
    #[error("crypto_hash requires a key: set totem.keyfile or totem.key")]
    NotConfigured,
    #[error(transparent)]
    Unusable(#[from] KeyError),
}

/// Why udp or udpu cannot be protected.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ProtectionError {
    #[error(transparent)]
    Read(#[from] StateFileError),
    #[error(
        "{} is damaged ({source}): check that this node's clock is correct, then remove the \
         file. Peers drop packets from a node whose start time has gone backwards",
        path.display()
    )]
    Damaged { path: PathBuf, source: datagram_guard::StartFileError },
    #[error("cannot write {}: {source}", path.display())]
    Write { path: PathBuf, source: std::io::Error },
    #[error("cannot use the key because crypto_hash is none")]
    NoHash,
}

/// Loads the key that a configuration names. `None` if it needs no key.
///
/// # Errors
/// The key is missing or unusable, so the daemon must not start.
pub(crate) fn load_key(config: &Config) -> Result<Option<LoadedKey>, LoadKeyError> {
    let protection = &config.totem.protection;
    let loaded = match &protection.key {
        None if protection.hash == Hash::None => return Ok(None),
        None => return Err(LoadKeyError::NotConfigured),
        Some(KeySource::Inline(bytes)) => Authkey::from_bytes(bytes)
            .map(|key| LoadedKey { warning: key.weakness_warning(Path::new("totem.key")), key }),
        Some(KeySource::File(name)) => Authkey::load(Path::new(name), cluster_uid()),
    };
    Ok(Some(loaded?))
}

pub(crate) fn cluster_uid() -> Option<u32> {
    User::from_name(CLUSTER_USER).ok().flatten().map(|user| user.uid.as_raw())
}

/// The protection of udp and udpu.
pub(crate) struct UdpProtection {
    protector: DatagramProtector,
    overhead: u32,
    has_logged_seal_failure: bool,
}

/// Begins a new incarnation of this node. Its start time is on disk when this returns [CRYPT-6].
///
/// # Errors
/// The start time cannot be stored, so no datagram may be sent.
pub(crate) fn begin(
    config: &Config,
    key: &Authkey,
    state: &Path,
) -> Result<UdpProtection, ProtectionError> {
    let node = config.local.node;
    let name = datagram_guard::start_file_name(node);
    let path = state.join(&name);
    let clock = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_nanos());
    let stored = state_file::read(&path)?;
    let clock = u64::try_from(clock).unwrap_or(u64::MAX - 1);
    let incarnation = Incarnation::begin(node, stored.as_deref(), clock)
        .map_err(|source| ProtectionError::Damaged { path: path.clone(), source })?;
    host::replace_durably(state, &name, STATE_MODE, &incarnation.bytes())
        .map_err(|source| ProtectionError::Write { path, source })?;
    let envelope = envelope(config, key).ok_or(ProtectionError::NoHash)?;
    let overhead = u32::try_from(envelope.overhead_max()).unwrap_or(u32::MAX);
    let protector =
        DatagramProtector::new(envelope, incarnation.into_stamper(), config.local.address);
    Ok(UdpProtection { protector, overhead, has_logged_seal_failure: false })
}

fn envelope(config: &Config, key: &Authkey) -> Option<Envelope> {
    algorithms(config).map(|(hash, cipher)| Envelope::new(key, hash, cipher))
}

/// The configured hash and cipher, or `None` if the configuration asks for clear text.
pub(crate) fn algorithms(config: &Config) -> Option<(suite::Hash, suite::Cipher)> {
    let hash = match config.totem.protection.hash {
        Hash::None => return None,
        Hash::Md5 => suite::Hash::Md5,
        Hash::Sha1 => suite::Hash::Sha1,
        Hash::Sha256 => suite::Hash::Sha256,
        Hash::Sha384 => suite::Hash::Sha384,
        Hash::Sha512 => suite::Hash::Sha512,
    };
    let cipher = match config.totem.protection.cipher {
        Cipher::None => suite::Cipher::None,
        Cipher::Aes128 => suite::Cipher::Aes128,
        Cipher::Aes192 => suite::Cipher::Aes192,
        Cipher::Aes256 => suite::Cipher::Aes256,
    };
    Some((hash, cipher))
}

impl UdpProtection {
    /// The largest number of bytes that protection adds to a datagram.
    pub(crate) fn overhead(&self) -> u32 {
        self.overhead
    }
}

impl host::Protection for UdpProtection {
    fn seal(&mut self, clear: &[u8]) -> Option<Vec<u8>> {
        let sealed = self.protector.seal(clear);
        if sealed.is_none() && !std::mem::replace(&mut self.has_logged_seal_failure, true) {
            let text = "Cannot protect outgoing packets, so none are sent: the system provides no \
                        random numbers, or the packet counter is exhausted. Restart corosync";
            host::log::emit("TOTEM", Level::Error, text);
        }
        sealed
    }

    fn open(&mut self, now: Mono, from: SocketAddr, datagram: &[u8]) -> Option<Vec<u8>> {
        let refusal = match self.protector.open(now, from.ip(), datagram) {
            Ok(clear) => return Some(clear),
            Err(refusal) => refusal,
        };
        if let Some(count) = refusal.count_to_log {
            let (from, reason) = (from.ip(), refusal.reason);
            let text = format!("Dropped {count} datagram(s) from {from}: {reason}");
            host::log::emit("TOTEM", Level::Warning, &text);
            host::journal::record(&event_journal::Event::PacketsRejected {
                address: from.to_string(),
                node_id: None,
                reason: reason.to_string(),
            });
        }
        None
    }

    fn counters(&self) -> Vec<(String, u64)> {
        let refused = self.protector.rejection_counts();
        refused.map(|(reason, count)| (format!("crypto.{}", reason.name()), count)).collect()
    }
}
