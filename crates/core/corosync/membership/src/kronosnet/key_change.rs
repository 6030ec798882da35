//! Changes the key, cipher or hash at a reload, without interrupting the ring [KNET-20].
//!
//! `knet::Rotation` decides when each phase ends. This module instructs the driver, which holds the
//! keys, and builds the announcements for the other members.

use std::collections::BTreeSet;

use corosync_conf::Config;
use knet::{Overhead, Rotation, RotationStep};
use sansio::Mono;
use sansio::cluster::Node;
use sansio::edge::{KeyStep, Level, NetworkCommand, Output};

use super::settings;
use crate::outbox::Outbox;

/// The phase that a node announces when it accepts the new key.
const PHASE_LOADED: u32 = 1;
/// The phase that a node announces when it sends with the new key.
const PHASE_ACTIVATED: u32 = 2;

#[derive(Clone, Debug, Default)]
pub(crate) struct KeyChange {
    rotation: Rotation,
    /// The overhead of the old keys, until they are retired.
    old_overhead: Option<Overhead>,
}

/// What the daemon must do after a step of the change.
pub(crate) enum KeyChangeAction {
    /// Multicast this message of the cfg service.
    Announce(Vec<u8>),
    /// The change is complete, so the links need no more room for the old key.
    ReconfigureLinks,
}

impl KeyChange {
    pub(super) fn old_overhead(&self) -> Option<Overhead> {
        self.old_overhead
    }

    pub(super) fn deadline(&self) -> Option<Mono> {
        self.rotation.deadline()
    }

    /// Suspends the change while the files are being read, because a faster member may already be
    /// announcing the next key.
    pub(crate) fn pause(&mut self) {
        self.rotation.on_reload_request();
    }

    pub(crate) fn resume(&mut self) {
        self.rotation.on_reloaded();
    }

    /// Makes the driver accept the new key too. Returns the announcement to multicast.
    pub(crate) fn begin(&mut self, now: Mono, old: &Config, out: &mut Outbox) -> Vec<u8> {
        self.rotation.begin(now);
        // The keys of an unfinished change remain valid until this one is complete.
        let unfinished = self.old_overhead.unwrap_or_default();
        self.old_overhead = Some(settings::overhead(old).union(unfinished));
        out.push(Output::Network(NetworkCommand::Key(KeyStep::Load)));
        announcement(old.local.node, PHASE_LOADED)
    }

    pub(crate) fn on_announcement(&mut self, from: Node, phase: u32) {
        self.rotation.on_announcement(from.0, phase);
    }

    /// Takes the next step, if it is due. `members` is `None` while a ring is forming.
    pub(crate) fn advance(
        &mut self,
        now: Mono,
        members: Option<&BTreeSet<Node>>,
        config: &Config,
        out: &mut Outbox,
    ) -> Option<KeyChangeAction> {
        debug_assert_eq!(self.deadline().is_some(), self.old_overhead.is_some());
        self.deadline()?;
        // While a ring is forming, any listed node may become a member.
        let members = match members {
            Some(members) => members.iter().map(|node| node.0).collect(),
            None => config.nodes.iter().map(|entry| entry.node.0).collect(),
        };
        match self.rotation.poll(now, &members)? {
            RotationStep::Activate { without } => {
                for node in without {
                    let text = format!(
                        "Node {node} has not loaded a new key. Unless it uses this one already, it \
                         will be cut off: check its corosync.conf and key file, and restart \
                         corosync there"
                    );
                    out.log("KNET", Level::Warning, text);
                }
                out.push(Output::Network(NetworkCommand::Key(KeyStep::Activate)));
                Some(KeyChangeAction::Announce(announcement(config.local.node, PHASE_ACTIVATED)))
            }
            RotationStep::Retire => {
                self.old_overhead = None;
                out.push(Output::Network(NetworkCommand::Key(KeyStep::Retire)));
                out.log("KNET", Level::Notice, "The new crypto configuration is in use");
                Some(KeyChangeAction::ReconfigureLinks)
            }
        }
    }
}

fn announcement(me: Node, phase: u32) -> Vec<u8> {
    services::cfg::Message::Crypto { phase }.encode(me)
}
