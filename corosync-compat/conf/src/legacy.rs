//! Files of Corosync 1.x and 2.x that Corosync 3 refuses [CONF-9] [CONF-16].

use crate::document::{Document, PluginService};
use crate::grammar::{Statement, StatementKind};
use crate::options::address_link;
use crate::transport::Transport;

/// The settings that an old file implies, because the defaults of its version were different.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Legacy {
    /// The file sets no transport, and is for a version whose default was udp.
    pub implies_udp: bool,
    /// The file loads Pacemaker's plugin.
    pub loads_pacemaker: bool,
    /// The plugin has `ver: 0`, so Corosync starts Pacemaker [CONF-13].
    pub starts_pacemakerd: bool,
    /// The file leaves quorum to Pacemaker's plugin, and votequorum takes its place [CONF-10].
    pub implies_votequorum: bool,
    /// The file has no crypto options, which meant `secauth: on` in 1.x [CONF-10].
    pub implies_secauth: bool,
}

const CRYPTO_KEYS: [&str; 4] =
    ["totem.secauth", "totem.crypto_cipher", "totem.crypto_hash", "totem.crypto_model"];

impl Legacy {
    pub(crate) fn of(document: &Document) -> Self {
        let keys = &document.keys;
        let has = |key: &str| keys.value(key).is_some();
        let mut interfaces = keys.with_prefix("totem.interface.");
        let has_address =
            interfaces.any(|(key, _)| key.ends_with(".bindnetaddr") || key.ends_with(".mcastaddr"));
        let pacemaker = document.services.iter().find(|service| service.name == "pacemaker");
        // The log asks the administrator of such a file to add `expected_votes`. Adding only that
        // line must not turn off votequorum and secauth.
        let omits_provider =
            !document.has_quorum_section || has("quorum.expected_votes") && !has("quorum.provider");
        let implies_votequorum = pacemaker.is_some() && omits_provider;
        let is_old = document.has_corosync_2_rings || !document.has_nodelist && has_address;
        Self {
            implies_udp: !has("totem.transport") && is_old,
            loads_pacemaker: pacemaker.is_some(),
            starts_pacemakerd: pacemaker.is_some_and(|service| service.version == "0"),
            implies_votequorum,
            implies_secauth: implies_votequorum && !CRYPTO_KEYS.iter().any(|key| has(key)),
        }
    }

    /// The transport of a file that sets none.
    pub(crate) fn default_transport(self) -> Transport {
        if self.implies_udp { Transport::Udp } else { Transport::Knet }
    }
}

/// The `service` sections of a file.
pub(crate) fn plugin_services(statements: &[Statement]) -> Vec<PluginService> {
    let mut services = Vec::new();
    for statement in statements {
        match &statement.kind {
            StatementKind::Open { path } if path == "service" => {
                services.push(PluginService { name: String::new(), version: "0".to_owned() });
            }
            StatementKind::Item { path, value, .. } => {
                let Some(service) = services.last_mut() else { continue };
                let value = String::from_utf8_lossy(value).into_owned();
                match path.as_str() {
                    "service.name" => service.name = value,
                    "service.ver" => service.version = value,
                    _ => {}
                }
            }
            StatementKind::Open { .. } | StatementKind::Close { .. } => {}
        }
    }
    services
}

/// Whether a file has a nodelist with the redundant rings of Corosync 2 [CONF-16].
pub(crate) fn has_corosync_2_rings(statements: &[Statement]) -> bool {
    let (mut nodes, mut names) = (0_usize, 0_usize);
    let (mut has_old_option, mut has_second_ring, mut transport) = (false, false, None);
    for statement in statements {
        match &statement.kind {
            StatementKind::Open { path } => nodes += usize::from(path == "nodelist.node"),
            StatementKind::Close { .. } => {}
            StatementKind::Item { path, value, .. } => match path.as_str() {
                "totem.rrp_mode" | "totem.interface.ringnumber" => has_old_option = true,
                "totem.transport" => transport = Some(value.as_slice()),
                "nodelist.node.name" => names += 1,
                other => {
                    let ring = other.strip_prefix("nodelist.node.").and_then(redundant_ring);
                    has_second_ring |= ring.is_some();
                }
            },
        }
    }
    // Without a transport, Corosync 3 runs the file on knet if every node has a name.
    let is_udp = transport.map_or(names < nodes, |name| name == b"udp" || name == b"udpu");
    has_old_option && has_second_ring && is_udp
}

/// The ring of a `ringN_addr` key, unless it is ring 0.
pub(crate) fn redundant_ring(key: &str) -> Option<u8> {
    u8::try_from(address_link(key)?).ok().filter(|ring| *ring > 0)
}

#[cfg(test)]
mod tests;
