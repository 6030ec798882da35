//! Whether a daemon of ours can run on a configuration.

use crate::totem::Transport;
use crate::{Config, Kind, Refused, quorum};

/// The longest list that totem's messages can hold.
const NODES_MAX: usize = 384;

/// Refuses what passes as a configuration but would not start: a quorum section
/// that contradicts itself, and knet over SCTP or without a nodelist [CONF-11].
pub fn startable(config: &Config) -> Result<(), Refused> {
    let document = &config.document;
    let count =
        config.links.iter().map(|link| link.members.len()).fold(config.nodes.len(), usize::max);
    if count > NODES_MAX {
        let reason = format!("{count} nodes are listed, and the limit is {NODES_MAX}");
        return Err(document.refuse(Kind::Totem, "", reason));
    }
    if config.totem.transport == Transport::Knet {
        check_knet(config)?;
    }
    quorum::check_provider(document)?;
    let is_legacy = config.legacy.votequorum_by_itself;
    config.quorum.as_ref().map_or(Ok(()), |quorum| quorum.check(document, is_legacy))
}

fn check_knet(config: &Config) -> Result<(), Refused> {
    let document = &config.document;
    if let Some(link) = config.links.iter().find(|link| link.knet.over_sctp) {
        let key = format!("totem.interface.{}.knet_transport", link.number);
        let reason = "knet_transport sctp is not supported, and Corosync has deprecated it; add a \
                      udp link on all nodes, then remove this link";
        return Err(document.refuse(Kind::NotBuilt, &key, reason));
    }
    if config.local.position.is_none() {
        let reason = "transport knet needs a nodelist; add one, or set 'transport: udp'";
        return Err(document.refuse(Kind::Totem, "totem.transport", reason));
    }
    let has_address = |link: &&crate::link::Link| link.address_of(config.local.node).is_some();
    match config.links.iter().find(|link| !has_address(link)) {
        None => Ok(()),
        Some(link) => {
            let number = link.number;
            let reason =
                format!("link {number} has no address for this node; set ring{number}_addr");
            Err(document.refuse(Kind::Totem, "", reason))
        }
    }
}
