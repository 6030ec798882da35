//! The checks that upstream makes only when it starts, and the limits of Systole's daemon.

use crate::config::Config;
use crate::error::{ConfigError, ErrorKind};
use crate::link::Link;
use crate::quorum;
use crate::totem::Transport;

/// The longest member list that fits into totem's messages.
const MAX_NODES: usize = 384;

/// Refuses a valid configuration with which the daemon cannot start: one with too many nodes, with
/// contradictory quorum options, or with knet over SCTP or without a nodelist [CONF-11].
pub fn check_startable(config: &Config) -> Result<(), ConfigError> {
    let document = &config.document;
    let count =
        config.links.iter().map(|link| link.members.len()).fold(config.nodes.len(), usize::max);
    if count > MAX_NODES {
        let reason = format!("{count} nodes are listed, and the limit is {MAX_NODES}");
        return Err(document.error_at_line(ErrorKind::Totem, None, reason));
    }
    if config.totem.transport == Transport::Knet {
        check_knet(config)?;
    }
    quorum::check_provider(document)?;
    let is_legacy = config.legacy.implies_votequorum;
    config.quorum.as_ref().map_or(Ok(()), |quorum| quorum.check(document, is_legacy))
}

fn check_knet(config: &Config) -> Result<(), ConfigError> {
    let document = &config.document;
    if let Some(link) = config.links.iter().find(|link| link.is_sctp) {
        let key = format!("totem.interface.{}.knet_transport", link.number);
        let reason = "knet_transport sctp is not supported, and Corosync has deprecated it; add a \
                      udp link on all nodes, then remove this link";
        return Err(document.error_at(ErrorKind::Unsupported, &key, reason));
    }
    if config.local.position.is_none() {
        let reason = "transport knet needs a nodelist; add one, or set 'transport: udp'";
        return Err(document.error_at(ErrorKind::Totem, "totem.transport", reason));
    }
    let has_address = |link: &&Link| link.address_of(config.local.node).is_some();
    match config.links.iter().find(|link| !has_address(link)) {
        None => Ok(()),
        Some(link) => {
            let number = link.number;
            let reason =
                format!("link {number} has no address for this node; set ring{number}_addr");
            Err(document.error_at_line(ErrorKind::Totem, None, reason))
        }
    }
}
