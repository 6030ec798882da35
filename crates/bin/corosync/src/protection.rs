//! Keys for the datagrams: read at the start, put between the driver's sockets
//! and the core. The driver shows the core what was refused, as `stats.crypto.*`. A cluster that is to be protected never runs in clear.

use std::net::SocketAddr;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use corosync_conf::Config;
use corosync_conf::secrets::KeySource;
use corosync_conf::totem::{Cipher, Hash};
use crypto::authkey::Loaded;
use crypto::envelope::Envelope;
use crypto::shield::Shield;
use crypto::{Authkey, suite};
use datagram_guard::Life;
use nix::unistd::User;
use sansio::Mono;
use sansio::edge::Level;

/// Who may own the key beside root.
const OWNER: &str = "hacluster";
const STATE_MODE: u32 = 0o600;

/// The key that a configuration asks for; None when it asks for none.
///
/// # Errors
/// There is none that can be used: nothing may start.
pub(crate) fn key(config: &Config) -> Result<Option<Loaded>, String> {
    let protection = &config.totem.protection;
    let loaded = match &protection.key {
        None if protection.hash == Hash::None => return Ok(None),
        None => return Err("crypto_hash requires a key: set totem.keyfile or totem.key".into()),
        Some(KeySource::Inline(bytes)) => Authkey::from_bytes(bytes)
            .map(|key| Loaded { warning: key.weakness(Path::new("totem.key")), key }),
        Some(KeySource::File(name)) => Authkey::load(Path::new(name), cluster_uid()),
    };
    loaded.map(Some).map_err(|why| why.to_string())
}

pub(crate) fn cluster_uid() -> Option<u32> {
    User::from_name(OWNER).ok().flatten().map(|user| user.uid.as_raw())
}

/// The links of this node under its key.
pub(crate) struct Protected {
    shield: Shield,
    overhead: u32,
    is_mute: bool,
}

/// Begins a life of this node, whose start is on disk when this returns
/// [CRYPT-6].
///
/// # Errors
/// It cannot be kept: nothing may be sent.
pub(crate) fn begin(config: &Config, key: &Authkey, state: &Path) -> Result<Protected, String> {
    let node = config.local.node;
    let name = datagram_guard::start_file(node);
    let path = state.join(&name);
    let clock = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_nanos());
    let damaged = |why| {
        format!(
            "{} is damaged ({why}): check that this node's clock is correct, then remove the \
             file. Peers drop packets from a node whose start time has gone backwards",
            path.display()
        )
    };
    let stored = crate::stored(&path)?;
    let clock = u64::try_from(clock).unwrap_or(u64::MAX - 1);
    let life = Life::begin(node, stored.as_deref(), clock).map_err(damaged)?;
    host::replace_durably(state, &name, STATE_MODE, &life.bytes())
        .map_err(|why| format!("cannot write {}: {why}", path.display()))?;
    let envelope = envelope(config, key).ok_or("cannot use the key because crypto_hash is none")?;
    let overhead = u32::try_from(envelope.overhead_max()).unwrap_or(u32::MAX);
    let shield = Shield::new(envelope, life.is_stored(), config.local.address);
    Ok(Protected { shield, overhead, is_mute: false })
}

fn envelope(config: &Config, key: &Authkey) -> Option<Envelope> {
    algorithms(config).map(|(hash, cipher)| Envelope::new(key, hash, cipher))
}

/// `None` for clear text.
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

impl Protected {
    /// By how many bytes a datagram becomes longer at most.
    pub(crate) fn overhead(&self) -> u32 {
        self.overhead
    }
}

impl host::Protection for Protected {
    fn seal(&mut self, clear: &[u8]) -> Option<Vec<u8>> {
        let sealed = self.shield.seal(clear);
        if sealed.is_none() && !std::mem::replace(&mut self.is_mute, true) {
            let text = "Cannot protect outgoing packets, so none are sent: the system provides no \
                        random numbers, or the packet counter is exhausted. Restart corosync";
            host::log::say("TOTEM", Level::Error, text);
        }
        sealed
    }

    fn open(&mut self, now: Mono, from: SocketAddr, datagram: &[u8]) -> Option<Vec<u8>> {
        let refusal = match self.shield.open(now, from.ip(), datagram) {
            Ok(clear) => return Some(clear),
            Err(refusal) => refusal,
        };
        if let Some(count) = refusal.report {
            let (from, why) = (from.ip(), refusal.why);
            let text = format!("Dropped {count} datagram(s) from {from}: {why}");
            host::log::say("TOTEM", Level::Warning, &text);
        }
        None
    }

    fn counters(&self) -> Vec<(String, u64)> {
        let refused = self.shield.refused();
        refused.map(|(why, count)| (format!("crypto.{}", why.name()), count)).collect()
    }
}
