//! Changes the key, cipher or hash at a reload, without interrupting the ring [KNET-20].

use corosync_proto::{Group, Guarantee};
use knet::RotationStep;
use sansio::Now;
use sansio::cluster::Node;
use sansio::edge::{KeyStep, Level, NetworkOrder, Output};

use super::settings;
use crate::Membership;

impl Membership {
    pub(crate) fn expect_key_change(&mut self) {
        if let Some(state) = &mut self.knet {
            state.rotation.on_reload_request();
        }
    }

    /// A change of keys does not advance while the configuration is being read.
    pub(crate) fn resume_key_change(&mut self, now: Now) {
        if let Some(state) = &mut self.knet {
            state.rotation.on_reloaded();
            self.advance_rotation(now);
        }
    }

    /// To be called while the old configuration is still in place.
    pub(crate) fn begin_key_change(&mut self, now: Now) {
        let Some(state) = &mut self.knet else { return };
        state.rotation.begin(now.mono);
        let unfinished = state.old_overhead.unwrap_or_default();
        state.old_overhead = Some(settings::overhead(&self.config).union(unfinished));
        self.change_key(KeyStep::Load);
        self.announce_phase(now, 1);
    }

    pub(crate) fn on_crypto_phase(&mut self, now: Now, node: Node, phase: u32) {
        if let Some(state) = &mut self.knet {
            state.rotation.on_announcement(node.0, phase);
            self.advance_rotation(now);
        }
    }

    pub(super) fn advance_rotation(&mut self, now: Now) {
        let Some(state) = self.knet.as_mut().filter(|state| state.rotation.deadline().is_some())
        else {
            return;
        };
        // While a membership is being formed, any reachable peer may become a member.
        let members = match self.totem.members() {
            Some(members) => members.iter().map(|node| node.0).collect(),
            None => self.config.nodes.iter().map(|entry| entry.node.0).collect(),
        };
        match state.rotation.poll(now.mono, &members) {
            None => {}
            Some(RotationStep::Activate { without }) => {
                for node in without {
                    let text = format!(
                        "Node {node} has not loaded a new key. Unless it uses this one already, it \
                         will be cut off: check its corosync.conf and key file, and restart \
                         corosync there"
                    );
                    self.log_knet(Level::Warning, text);
                }
                self.change_key(KeyStep::Activate);
                self.announce_phase(now, 2);
            }
            Some(RotationStep::Retire) => {
                state.old_overhead = None;
                self.change_key(KeyStep::Retire);
                self.log_knet(Level::Notice, "The new crypto configuration is in use");
                self.configure_knet(now);
            }
        }
    }

    fn change_key(&mut self, step: KeyStep) {
        self.out.push_back(Output::Network(NetworkOrder::Key(step)));
    }

    fn announce_phase(&mut self, now: Now, phase: u32) {
        let message = services::cfg::Message::Crypto { phase }.encode(self.me);
        self.submit(now, Group::Services, Guarantee::Agreed, message);
    }
}
