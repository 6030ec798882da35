//! Encrypts knet's packets between the core and the sockets, and changes the key at the core's
//! command.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use corosync_conf::Config;
use crypto::{Authkey, Cipher, Hash, KnetEnvelope};
use datagram_guard::RejectionLogLimiter;
use knet::Keyring;
use sansio::Mono;
use sansio::cluster::Node;
use sansio::edge::{KeyStep, Level};

/// The length of an unencrypted ping. A peer with the wrong key sends little else.
const PING_LEN: usize = 26;
/// One in this many packets is timed for the statistics.
const TIMING_INTERVAL: u64 = 16;

/// A key with its algorithms.
#[derive(Clone)]
struct CryptoKey {
    key: Authkey,
    hash: Hash,
    cipher: Cipher,
}

/// The keys, which the thread that reads the configuration shares with the event loop.
#[derive(Clone)]
pub(crate) struct KeyStore(Arc<Mutex<StoredKeys>>);

#[derive(Default)]
struct StoredKeys {
    /// The key that was last loaded into the keyring.
    loaded: Option<CryptoKey>,
    /// The key of the configuration that was read last. The core may still refuse that
    /// configuration.
    read: Option<CryptoKey>,
    nodes: BTreeMap<IpAddr, Node>,
}

impl KeyStore {
    pub(crate) fn new(config: &Config, key: Option<Authkey>) -> Self {
        let store = Self(Arc::default());
        store.offer(config, key);
        store.load();
        store
    }

    /// Keeps the key of a configuration, and returns whether its bytes differ from those in use.
    pub(crate) fn offer(&self, config: &Config, key: Option<Authkey>) -> bool {
        let mut stored = self.lock();
        let both = stored.loaded.as_ref().zip(key.as_ref());
        let differs = both.is_some_and(|(old, new)| !old.key.is_same(new));
        let new = key.zip(crate::protection::algorithms(config));
        stored.read = new.map(|(key, (hash, cipher))| CryptoKey { key, hash, cipher });
        let members = config.links.iter().flat_map(|link| &link.members);
        stored.nodes = members.map(|member| (member.address, member.node)).collect();
        differs
    }

    fn load(&self) -> Option<KnetEnvelope> {
        let mut stored = self.lock();
        stored.loaded = stored.read.clone();
        stored.loaded.as_ref().map(|new| KnetEnvelope::new(&new.key, new.hash, new.cipher))
    }

    fn lock(&self) -> MutexGuard<'_, StoredKeys> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The protection of knet's links. It also exists without a key, because a reload can add one.
pub(crate) struct KnetProtection {
    store: KeyStore,
    keyring: Keyring<KnetEnvelope>,
    /// Limits the log lines about peers. It is separate from `other_reports`, so that a flood from
    /// other addresses cannot suppress them.
    peer_reports: RejectionLogLimiter,
    other_reports: RejectionLogLimiter,
    sent: CryptStats,
    received: CryptStats,
    overhead_bytes: u64,
    has_logged_seal_failure: bool,
}

impl KnetProtection {
    pub(crate) fn new(store: KeyStore) -> Self {
        Self {
            keyring: Keyring::new(store.load()),
            store,
            peer_reports: RejectionLogLimiter::new(),
            other_reports: RejectionLogLimiter::new(),
            sent: CryptStats::default(),
            received: CryptStats::default(),
            overhead_bytes: 0,
            has_logged_seal_failure: false,
        }
    }

    /// [KNET-22] Logs a rejected packet, with at most one line a minute for each peer, and one for
    /// all other addresses together.
    fn report(&mut self, now: Mono, from: IpAddr, datagram: &[u8]) {
        let node = self.store.lock().nodes.get(&from).copied();
        let count = match node {
            Some(_) => self.peer_reports.on_rejected(now, from),
            None => self.other_reports.on_rejected(now, IpAddr::from([0; 4])),
        };
        let Some(count) = count else { return };
        let text = match node {
            Some(node) => format!(
                "Dropped {count} packet(s) from node {} ({from}) that failed authentication: {}",
                node.0,
                self.likely_cause(datagram)
            ),
            None => format!(
                "Dropped {count} unauthenticated packet(s) from {from} and other addresses that \
                 are not in the nodelist"
            ),
        };
        host::log::emit("KNET", Level::Warning, &text);
        if let Some(node) = node {
            host::journal::record(&event_journal::Event::PacketsRejected {
                address: from.to_string(),
                node_id: Some(node.0),
                reason: format!("authentication failed: {}", self.likely_cause(datagram)),
            });
        }
    }

    fn likely_cause(&self, datagram: &[u8]) -> &'static str {
        let ping_len = self.keyring.current().map(|envelope| envelope.sealed_len(PING_LEN));
        match datagram {
            [0x70, 0xc0, ..] | [b's', b'y', b's', b'D', ..] => {
                "it uses the transport udp or udpu. Use the same corosync.conf on all nodes"
            }
            _ if ping_len == Some(datagram.len()) => {
                "it probably has another key, or else another crypto_cipher. Copy the authkey and \
                 corosync.conf to it"
            }
            _ if knet::is_clear_packet(datagram) && datagram.len() == PING_LEN => {
                "it sends in clear text. Use the same corosync.conf on all nodes"
            }
            _ => {
                "it probably has another crypto_cipher or crypto_hash, or else another key. Copy \
                 corosync.conf and the authkey to it"
            }
        }
    }
}

impl host::Protection for KnetProtection {
    fn seal(&mut self, clear: &[u8]) -> Option<Vec<u8>> {
        let Some(envelope) = self.keyring.current() else { return Some(clear.to_vec()) };
        let sealed = self.sent.measure(|| envelope.seal(clear));
        if sealed.is_none() && !std::mem::replace(&mut self.has_logged_seal_failure, true) {
            let text = "Cannot encrypt outgoing packets, so none are sent: the system provides no \
                        random numbers";
            host::log::emit("KNET", Level::Error, text);
        }
        sealed.inspect(|sealed| self.overhead_bytes += (sealed.len() - clear.len()) as u64)
    }

    fn open(&mut self, now: Mono, from: SocketAddr, datagram: &[u8]) -> Option<Vec<u8>> {
        let is_encrypting = self.keyring.current().is_some();
        let opened = self.keyring.open(|envelope| match envelope {
            Some(envelope) => self.received.measure(|| envelope.open(datagram)),
            // If no key is configured, every packet is passed on, and the core logs those that it
            // cannot decode.
            None => (!is_encrypting || knet::is_clear_packet(datagram)).then(|| datagram.to_vec()),
        });
        if opened.is_none() {
            self.report(now, from.ip(), datagram);
        }
        opened
    }

    fn counters(&self) -> Vec<(String, u64)> {
        let overhead = ("knet.handle.tx_crypt_byte_overhead".to_owned(), self.overhead_bytes);
        let both = self.received.counters("rx").into_iter().chain(self.sent.counters("tx"));
        both.chain([overhead]).collect()
    }

    fn change_key(&mut self, step: KeyStep) {
        match step {
            KeyStep::Load => {
                // A daemon that has started in clear text could still dump core.
                let _ = nix::sys::prctl::set_dumpable(false);
                self.keyring.load(self.store.load());
            }
            KeyStep::Activate => self.keyring.activate(),
            KeyStep::Retire => self.keyring.retire(),
        }
    }
}

/// The number of packets that were encrypted or decrypted, and how long a sample of them took.
#[derive(Default)]
struct CryptStats {
    packets: u64,
    samples: u64,
    total_ns: u64,
    min_ns: Option<u64>,
    max_ns: u64,
}

impl CryptStats {
    fn measure(&mut self, work: impl FnOnce() -> Option<Vec<u8>>) -> Option<Vec<u8>> {
        let start = self.packets.is_multiple_of(TIMING_INTERVAL).then(Instant::now);
        let result = work()?;
        self.packets += 1;
        if let Some(ns) = start.and_then(|start| u64::try_from(start.elapsed().as_nanos()).ok()) {
            (self.samples, self.total_ns) = (self.samples + 1, self.total_ns + ns);
            self.min_ns = Some(self.min_ns.map_or(ns, |min_ns| min_ns.min(ns)));
            self.max_ns = self.max_ns.max(ns);
        }
        Some(result)
    }

    fn counters(&self, direction: &str) -> [(String, u64); 4] {
        let values = [
            ("packets", self.packets),
            ("time_min", self.min_ns.unwrap_or(u64::MAX)),
            ("time_max", self.max_ns),
            ("time_ave", self.total_ns / self.samples.max(1)),
        ];
        values.map(|(name, value)| (format!("knet.handle.{direction}_crypt_{name}"), value))
    }
}
