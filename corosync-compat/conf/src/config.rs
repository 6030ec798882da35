//! A validated configuration.

use std::net::IpAddr;

use sansio::cluster::Node;
use services::cmap::Value;

use crate::document::Document;
use crate::error::ConfigError;
use crate::host::ServiceManager;
use crate::keys::Keys;
use crate::legacy::Legacy;
use crate::link::Link;
use crate::logging::Logging;
use crate::nozzle::Nozzle;
use crate::options::OptionValues;
use crate::quorum::Quorum;
use crate::system::System;
use crate::timing;
use crate::totem::Totem;

/// A configuration with all defaults filled in, as it applies to the local node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// The parsed files that the configuration was made from.
    pub document: Document,
    /// The keys for cmap: those of the files, and the computed ones.
    pub keys: Keys,
    pub totem: Totem,
    /// The links, sorted by number.
    pub links: Vec<Link>,
    pub local: LocalNode,
    /// The nodelist, which is empty if the file has none.
    pub nodes: Vec<NodeEntry>,
    /// The settings of votequorum. `None` without a quorum provider.
    pub quorum: Option<Quorum>,
    pub logging: Logging,
    pub system: System,
    /// The nozzle device, which requires knet.
    pub nozzle: Option<Nozzle>,
    /// The defaults that a 1.x or 2.x file implies.
    pub legacy: Legacy,
    /// The number of nodes for which the token timeout is calculated.
    pub(crate) token_nodes: u32,
    /// The program that starts Pacemaker if a 1.x file asks for that.
    pub service_manager: Option<ServiceManager>,
    /// The warnings to log at startup.
    pub warnings: Vec<String>,
    /// The notices to log at startup.
    pub notices: Vec<String>,
}

/// A node of the nodelist.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeEntry {
    /// The node's position in the nodelist, from 0.
    pub position: u32,
    /// The configured node ID, or else the one that is derived from the node's address.
    pub node: Node,
    pub name: Option<String>,
    pub votes: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LocalNode {
    /// The node's position in the nodelist. `None` if the file has no nodelist.
    pub position: Option<u32>,
    pub node: Node,
    /// The node's address on the first link.
    pub address: IpAddr,
}

/// The sections in which a cmap client's changes take effect immediately.
const LIVE_SECTIONS: [&str; 2] = ["totem.", "quorum."];

impl Config {
    /// This configuration with the timeouts and quorum options that are set in cmap, where clients
    /// may have changed them [CONF-14].
    ///
    /// # Errors
    /// A timeout is out of range.
    pub fn with_cmap_changes(&self, cmap: &Keys) -> Result<Self, ConfigError> {
        let mut new = self.clone();
        for keys in [&mut new.keys, &mut new.document.keys] {
            for section in LIVE_SECTIONS {
                copy_section(section, cmap, keys);
            }
        }
        let values = OptionValues::new(&new.keys).with_token_nodes(self.token_nodes);
        timing::check_ranges(&values, &new.document)?;
        new.totem.update_tunables(&values);
        for (key, value) in new.runtime_keys() {
            new.keys.set_computed(key, value);
        }
        new.quorum = Quorum::of(&new.keys, new.local.position, &new.links, &new.legacy);
        Ok(new)
    }

    /// The keys below `runtime.config.totem.` that [`Config::with_cmap_changes`] can change.
    pub fn runtime_keys(&self) -> Vec<(String, Value)> {
        timing::runtime_keys(&OptionValues::new(&self.keys).with_token_nodes(self.token_nodes))
    }
}

/// Makes a section of `to` equal to that of `from`. Unchanged keys keep their line numbers.
fn copy_section(section: &str, from: &Keys, to: &mut Keys) {
    let deleted = to.with_prefix(section).filter(|(key, _)| from.value(key).is_none());
    for key in deleted.map(|(key, _)| key.to_owned()).collect::<Vec<_>>() {
        to.remove(&key);
    }
    for (key, value) in from.with_prefix(section) {
        if to.value(key) != Some(value) {
            to.set_computed(key, value.clone());
        }
    }
}
