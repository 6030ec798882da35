//! What tools change in the map while the daemon runs, and what they ask it to
//! log.

use corosync_conf::logging::Logging;
use corosync_conf::{Config, Keys};
use sansio::edge::{Level, Output};
use sansio::wire::{Malformed, Reader, Writer};
use sansio::{Core, Now};
use services::cmap::Value;

use crate::{Membership, translate};

/// The section `logging` as it stands in the map: what [`Output::SetLogs`]
/// carries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogSettings {
    /// Key by key.
    pub keys: Vec<(String, String)>,
}

/// Longest key or value of the section.
const FIELD_MAX: usize = 1 << 16;
const SECTION: &str = "logging.";

impl LogSettings {
    /// What the keys mean.
    ///
    /// # Errors
    /// A key has a value that means nothing.
    pub fn logging(&self) -> Result<Logging, String> {
        let keys = self.keys.iter().map(|(key, value)| (key.clone(), Value::text(value)));
        Logging::of_keys(&keys.collect::<Keys>())
    }

    /// The bytes that [`LogSettings::decode`] reads.
    pub fn encode(&self) -> Vec<u8> {
        let mut w = Writer::new();
        for (key, value) in &self.keys {
            w.text(key).text(value);
        }
        w.finish()
    }

    /// Reads what [`LogSettings::encode`] wrote.
    ///
    /// # Errors
    /// The bytes are something else.
    pub fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let mut r = Reader::new(bytes);
        let mut keys = Vec::new();
        while r.remaining() > 0 {
            let key = r.text(FIELD_MAX, "a key")?.to_owned();
            keys.push((key, r.text(FIELD_MAX, "a value")?.to_owned()));
        }
        Ok(Self { keys })
    }
}

impl Membership {
    /// Logs as the map says; a value that means nothing changes nothing.
    pub(crate) fn set_logs(&mut self) {
        let texts = self.map.store.iter().filter(|(key, _)| key.starts_with(SECTION));
        let texts = texts.filter_map(|(key, value)| Some((key.into(), value.as_text()?.into())));
        let settings = LogSettings { keys: texts.collect() };
        match settings.logging() {
            Ok(_) => self.out.push_back(Output::SetLogs(settings.encode())),
            Err(why) => {
                let text = format!("Keeping the previous logging settings: {why}");
                self.log("MAIN", Level::Error, text);
            }
        }
    }

    /// Takes over timers and the quorum section as they stand in the map.
    pub(crate) fn take_settings(&mut self, now: Now) {
        let new = match self.config.live(&self.map.running()) {
            Ok(new) => new,
            Err(refused) => {
                let text = format!(
                    "Keeping the previous totem and quorum settings: {}",
                    refused.reference_text()
                );
                return self.log("TOTEM", Level::Error, text);
            }
        };
        for (key, value) in new.totem.timing.runtime_keys() {
            self.map.set(&key, value);
        }
        let recount = translate::votes(&self.config) != translate::votes(&new);
        self.adopt(now, new);
        if recount {
            self.recount(now);
        }
    }

    /// Runs on this configuration from now on.
    pub(crate) fn adopt(&mut self, now: Now, config: Config) {
        let old = std::mem::replace(&mut self.routes, translate::Routes::of(&config));
        self.routes.keep_learnt(&old);
        let timing = Box::new(translate::timing(&config));
        let nodes = translate::nodes(&config);
        // A node that this reload adds needs its `runtime.members.N.ip` when it joins.
        for (node, shown) in translate::shown_addresses(&config) {
            self.services.show_address(node, shown);
        }
        self.config = config;
        self.totem.handle(now, totem::Input::Reconfigure { timing, nodes });
        self.configure_knet(now);
        self.tell_addresses();
        self.review_fast_failover(now);
    }

    /// Hands the quorum section to the votes.
    pub(crate) fn recount(&mut self, now: Now) {
        if let Some(votes) = translate::votes(&self.config) {
            self.services.reconfigure(now, &votes);
        }
    }

    /// For who looks for a mistake: how things stand, in the log.
    pub(crate) fn log_state(&mut self) {
        let ring = self.totem.ring_id();
        let members: String = self.totem.members().map_or_else(String::new, |members| {
            members.iter().map(|node| format!(" {}", node.0)).collect()
        });
        let quorate = if self.services.is_quorate() { "quorate" } else { "not quorate" };
        self.log("MAIN", Level::Notice, format!("ring {ring}: members{members}, {quorate}"));
        let votes: Vec<String> = self.services.votes().map_or_else(Vec::new, |votes| {
            let line =
                |(node, votes): (&sansio::cluster::Node, &services::votequorum::NodeVotes)| {
                    format!("node {}: {votes:?}", node.0)
                };
            votes.nodes().iter().map(line).collect()
        });
        for line in votes {
            self.log("VOTEQ", Level::Notice, line);
        }
        let processes = self.services.cpg().processes().iter();
        let lines = processes.map(|p| format!("{}: pid {} on node {}", p.group, p.pid, p.node.0));
        for line in lines.collect::<Vec<_>>() {
            self.log("CPG", Level::Notice, line);
        }
    }
}
