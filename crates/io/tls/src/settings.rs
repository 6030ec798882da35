//! The administrator's TLS settings.

use std::path::PathBuf;

/// The size of a server's Diffie-Hellman prime unless the settings demand another.
pub(crate) const DEFAULT_DH_BITS: u32 = 2048;

const KEY_FILES: [&str; 2] = ["/etc/pacemaker/authkey", "/etc/corosync/authkey"];

const USER_KEYS_FILE: &str = "/etc/pacemaker/cib-credentials";

/// The PEM files for X.509 authentication.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Certificates {
    /// `PCMK_ca_file`: the authority that must have signed the peer's certificate.
    pub authority: PathBuf,
    /// `PCMK_cert_file`: the local certificate.
    pub certificate: PathBuf,
    /// `PCMK_key_file`: its private key, without a passphrase.
    pub key: PathBuf,
    /// `PCMK_crl_file`: the certificates that the authority has revoked.
    pub revoked: Option<PathBuf>,
}

/// The priority string if `PCMK_tls_priorities` is not set. The RHEL layouts use `@SYSTEM`.
const DEFAULT_PRIORITIES: &str = match option_env!("SYSTOLE_TLS_PRIORITIES") {
    Some(priorities) => priorities,
    None => "NORMAL",
};

/// Where the key is and which algorithms may be used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The key files in order of preference. The first usable one is taken.
    pub key_files: Vec<PathBuf>,
    /// With these, both ends authenticate by certificates instead of keys.
    pub certificates: Option<Certificates>,
    /// Whether some, but not all, of the files that certificates need are set.
    pub has_partial_certificates: bool,
    /// The server's keys for the users of the CIB port. Without the file, TLS is anonymous there.
    pub user_keys_file: PathBuf,
    /// A CIB client's user name, and the file with its key.
    pub user_key: Option<(String, PathBuf)>,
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
        let file = |name| option(name).map(PathBuf::from);
        let certificates = || {
            let (authority, certificate) = (file("ca_file")?, file("cert_file")?);
            Some(Certificates {
                authority,
                certificate,
                key: file("key_file")?,
                revoked: file("crl_file"),
            })
        };
        Self {
            certificates: certificates(),
            has_partial_certificates: certificates().is_none()
                && ["ca_file", "cert_file", "crl_file"].into_iter().any(|it| file(it).is_some()),
            user_keys_file: USER_KEYS_FILE.into(),
            user_key: None,
            key_files: configured.iter().cloned().chain(fallbacks).collect(),
            priorities: option("tls_priorities").unwrap_or_else(|| DEFAULT_PRIORITIES.into()),
            dh_min_bits: bits("dh_min_bits"),
            dh_max_bits: bits("dh_max_bits"),
        }
    }

    /// The settings of a tool that connects to the CIB port as `user`. `variable` reads the
    /// environment, in which the files may also have the prefix `CIB_`.
    pub fn for_cib_client(user: &str, variable: impl Fn(&str) -> Option<String>) -> Self {
        let variable = |name: String| variable(&name).filter(|value| !value.is_empty());
        let mut settings = Self::from_options(|name| {
            let own = || name.ends_with("_file").then(|| variable(format!("CIB_{name}")))?;
            variable(format!("PCMK_{name}")).or_else(own)
        });
        settings.user_key = variable("CIB_key_file".into()).map(|it| (user.to_owned(), it.into()));
        settings
    }

    /// The size of a server's prime. A maximum below the minimum is ignored, as upstream does.
    pub(crate) fn server_dh_bits(&self) -> u32 {
        let min = self.dh_min_bits.unwrap_or(0);
        let max = self.dh_max_bits.filter(|max| *max >= min).unwrap_or(u32::MAX);
        DEFAULT_DH_BITS.clamp(min, max)
    }
}
