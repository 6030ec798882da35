//! Builds Corosync's events for the event journal.

use std::collections::BTreeSet;

use corosync_conf::Config;
use event_journal::{Event, RingChange, RingMember};
use sansio::Mono;
use sansio::cluster::Node;
use sansio::cluster::ring::{Configuration, ConfigurationKind};
use totem::RingEnd;

use crate::outbox::Outbox;

#[derive(Clone, Debug, Default)]
pub(crate) struct RingJournal {
    /// The nodes that have left since the last regular configuration.
    left: BTreeSet<Node>,
    members: usize,
    /// The state of quorum that was recorded for this membership.
    quorate: Option<bool>,
}

impl RingJournal {
    pub(crate) fn on_configuration(
        &mut self,
        now: Mono,
        configuration: &Configuration,
        end: &RingEnd,
        config: &Config,
        out: &mut Outbox,
    ) {
        self.left.extend(&configuration.left);
        if configuration.kind == ConfigurationKind::Transitional {
            return;
        }
        (self.members, self.quorate) = (configuration.members.len(), None);
        let left = std::mem::take(&mut self.left);
        let age_ms = |at: Mono| u64::try_from(now.since(at).as_millis()).unwrap_or(u64::MAX);
        let named = |node: &Node| member(config, *node);
        out.journal(&Event::Membership(RingChange {
            joined: configuration.joined.iter().map(named).collect(),
            left: left.difference(&end.failed).map(named).collect(),
            failed: left.intersection(&end.failed).map(named).collect(),
            last_rotation_ms: age_ms(end.last_rotation),
            suspected_ms: age_ms(end.suspected),
        }));
    }

    /// Records quorum once for each membership, and when it changes. Call this only after the
    /// services have synchronized, because votequorum's earlier results are preliminary.
    pub(crate) fn on_quorum(&mut self, quorate: bool, out: &mut Outbox) {
        if self.quorate.replace(quorate) != Some(quorate) {
            out.journal(&Event::Quorum { quorate, members: self.members });
        }
    }
}

pub(crate) fn member(config: &Config, node: Node) -> RingMember {
    let entry = config.nodes.iter().find(|entry| entry.node == node);
    RingMember { id: node.0, name: entry.and_then(|entry| entry.name.clone()) }
}
