//! The administrator's TLS settings.

use std::path::PathBuf;

use sansio::edge::Security;

/// The size of a server's Diffie-Hellman prime unless the settings demand another.
pub(crate) const DEFAULT_DH_BITS: u32 = 2048;

const KEY_FILES: [&str; 2] = ["/etc/pacemaker/authkey", "/etc/corosync/authkey"];

/// Where the key is and which algorithms may be used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The key files in order of preference. The first usable one is taken.
    pub key_files: Vec<PathBuf>,
    /// `PCMK_tls_priorities`: the GnuTLS priority string, before the key exchanges are appended.
    pub priorities: String,
    /// `PCMK_dh_min_bits`: the smallest prime that a client accepts and a server offers.
    pub dh_min_bits: Option<u32>,
    /// `PCMK_dh_max_bits`: the largest prime that a server offers.
    pub dh_max_bits: Option<u32>,
}

impl Default for Settings {
    fn default() -> Self {
        Self::from_options(|_| None)
    }
}

impl Settings {
    /// Reads the settings through `option`, which is given names without the prefix `PCMK_`.
    /// Empty values and invalid numbers count as unset.
    pub fn from_options(option: impl Fn(&str) -> Option<String>) -> Self {
        let option = |name| option(name).filter(|value| !value.is_empty());
        let bits = |name| option(name)?.parse().ok().filter(|bits| *bits > 0);
        let configured = option("authkey_location").map(PathBuf::from);
        let defaults = KEY_FILES.map(PathBuf::from).into_iter();
        let fallbacks = defaults.filter(|path| Some(path) != configured.as_ref());
        Self {
            key_files: configured.iter().cloned().chain(fallbacks).collect(),
            priorities: option("tls_priorities").unwrap_or_else(|| "NORMAL".into()),
            dh_min_bits: bits("dh_min_bits"),
            dh_max_bits: bits("dh_max_bits"),
        }
    }

    pub(crate) fn priority_string(&self, security: Security) -> String {
        let exchanges = if security == Security::Psk { "+DHE-PSK:+PSK" } else { "+ANON-DH" };
        format!("{}:{exchanges}", self.priorities)
    }

    /// The size of a server's prime. A maximum below the minimum is ignored, as upstream does.
    pub(crate) fn server_dh_bits(&self) -> u32 {
        let min = self.dh_min_bits.unwrap_or(0);
        let max = self.dh_max_bits.filter(|max| *max >= min).unwrap_or(u32::MAX);
        DEFAULT_DH_BITS.clamp(min, max)
    }
}
