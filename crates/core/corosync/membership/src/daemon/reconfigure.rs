//! Hands a new configuration to the components, after a reload or after a client has changed cmap.

use corosync_conf::Config;
use sansio::edge::Level;
use sansio::{Core, Now};

use super::Membership;
use crate::kronosnet::KeyChangeAction;
use crate::reload::{AfterRead, Conclusion, PreparedReload, ReadResult, ReloadRequest, Running};
use crate::{log_lines, log_settings, translate};

impl Membership {
    pub(super) fn request_reload(&mut self, request: ReloadRequest) {
        if let Some(key_change) = self.transport.key_change() {
            key_change.pause();
        }
        self.reloader.enqueue(request, &mut self.out);
    }

    pub(super) fn on_files_read(&mut self, now: Now, files: ReadResult) {
        let running = Running { config: &self.config, cmap: &self.cmap };
        match self.reloader.on_files_read(files, running, self.transport.knet(), &mut self.out) {
            None => return,
            Some(AfterRead::Vote(ballot)) => self.multicast_agreed(now, ballot),
            Some(AfterRead::Conclude(conclusion)) => self.conclude_reload(now, conclusion),
            Some(AfterRead::Discard) => {}
        }
        self.continue_reloading(now);
    }

    pub(super) fn on_vote_closed(&mut self, now: Now, conclusion: Conclusion) {
        self.conclude_reload(now, conclusion);
        self.continue_reloading(now);
    }

    /// Starts the next queued reload. If there is none, a change of the key can continue.
    fn continue_reloading(&mut self, now: Now) {
        self.reloader.start_queued_read(&mut self.out);
        if let Some(key_change) = self.transport.key_change().filter(|_| self.reloader.is_idle()) {
            key_change.resume();
            self.advance_key_change(now);
        }
    }

    fn conclude_reload(&mut self, now: Now, mut conclusion: Conclusion) {
        if let Some(prepared) = conclusion.begin(&self.config, &mut self.cmap, &mut self.out) {
            self.apply_reload(now, prepared);
        }
        let (status, clients) = conclusion.finish(&mut self.cmap, &mut self.out);
        for client in clients {
            self.services.handle(now, services::Input::Reloaded { requester: client, status });
        }
    }

    fn apply_reload(&mut self, now: Now, prepared: PreparedReload) {
        let (removed, added) = prepared.first_link_changes(&self.config);
        let PreparedReload { config, plan, .. } = prepared;
        // The change of the key needs the old configuration, so it begins first.
        if let Some(key_change) = self.transport.key_change().filter(|_| plan.changes_protection) {
            let announcement = key_change.begin(now.mono, &self.config, &mut self.out);
            self.multicast_agreed(now, announcement);
        }
        let notifications = self.cmap.begin_reload(plan.changes);
        self.route_cmap_outputs(now, notifications);
        self.cmap.end_reload();
        self.replace_config(now, config);
        log_lines::udpu_members(&self.config, &removed, &added, &mut self.out);
        self.configure_votequorum(now);
        log_settings::apply(self.cmap.store(), &mut self.out);
    }

    /// Applies the timeouts and quorum options that are set in cmap [CONF-14].
    pub(super) fn apply_cmap_settings(&mut self, now: Now) {
        let new = match self.config.with_cmap_changes(&self.cmap.snapshot()) {
            Ok(new) => new,
            Err(error) => {
                let text = format!(
                    "Keeping the previous totem and quorum settings: {}",
                    error.upstream_text()
                );
                return self.out.log("TOTEM", Level::Error, text);
            }
        };
        for (key, value) in new.runtime_keys() {
            self.cmap.set(&key, value);
        }
        let changes_votes =
            translate::votequorum_config(&self.config) != translate::votequorum_config(&new);
        self.replace_config(now, new);
        if changes_votes {
            self.configure_votequorum(now);
        }
    }

    /// Gives the configuration to every component except votequorum and the logs.
    fn replace_config(&mut self, now: Now, config: Config) {
        debug_assert_eq!(config.local.node, self.node(), "a reload refuses a new node ID");
        self.config = config;
        if let Some(udp) = self.transport.udp_mut() {
            udp.reconfigure(&self.config);
        }
        // A node that this reload adds needs its `runtime.members.N.ip` when it joins.
        for (node, text) in translate::address_texts(&self.config) {
            self.services.set_member_address(node, text);
        }
        let timing = Box::new(self.config.totem.timing.clone());
        let nodes = translate::listed_nodes(&self.config);
        self.totem.handle(now, totem::Input::Reconfigure { timing, nodes });
        self.configure_knet(now);
        self.publish_transport_status();
        self.review_fast_failover(now);
    }

    fn configure_votequorum(&mut self, now: Now) {
        if let Some(votes) = translate::votequorum_config(&self.config) {
            self.services.reconfigure(now, &votes);
        }
    }

    pub(super) fn configure_knet(&mut self, now: Now) {
        let Some(knet) = self.transport.knet_mut() else { return };
        let old_links = knet.link_snapshots();
        knet.configure(now, &self.config, &mut self.out);
        self.totem.limit_message_len(knet.advised_message_len());
        if self.cmap.tracks_stats() {
            for (event, keys) in knet.link_snapshots().changes_since(&old_links) {
                self.notify_stats_trackers(event, keys);
            }
        }
    }

    pub(super) fn advance_key_change(&mut self, now: Now) {
        let Some(key_change) = self.transport.key_change() else { return };
        match key_change.advance(now.mono, self.totem.members(), &self.config, &mut self.out) {
            Some(KeyChangeAction::Announce(message)) => self.multicast_agreed(now, message),
            Some(KeyChangeAction::ReconfigureLinks) => self.configure_knet(now),
            None => {}
        }
    }
}
