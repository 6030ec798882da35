//! A cache of parsed agent metadata.

use std::collections::BTreeMap;

use crate::metadata::Metadata;

/// Identifies an agent by its standard, provider and type.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AgentName {
    /// `ocf`, `lsb`, ...
    pub standard: String,
    /// Empty if the standard has no providers.
    pub provider: String,
    /// The agent's type.
    pub name: String,
}

/// Bounds the cache, because entries of agents that are no longer used are not removed.
const MAX_ENTRIES: usize = 10_000;

/// The latest metadata of each agent. The controller queries it again at each start of a resource,
/// because the agent may have been replaced.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MetadataCache {
    entries: BTreeMap<AgentName, Metadata>,
}

impl MetadataCache {
    pub fn get(&self, agent: &AgentName) -> Option<&Metadata> {
        self.entries.get(agent)
    }

    /// Stores an agent's metadata, replacing any earlier version. If the cache is full, another
    /// entry is evicted.
    pub fn insert(&mut self, agent: AgentName, metadata: Metadata) {
        if self.entries.len() >= MAX_ENTRIES && !self.entries.contains_key(&agent) {
            self.entries.pop_first();
        }
        self.entries.insert(agent, metadata);
    }

    pub fn remove(&mut self, agent: &AgentName) {
        self.entries.remove(agent);
    }

    /// Removes all entries, for use when the connection to the executor is lost.
    pub fn clear(&mut self) {
        self.entries.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn agent(name: &str) -> AgentName {
        AgentName { standard: "ocf".into(), provider: "heartbeat".into(), name: name.into() }
    }

    #[test]
    fn newer_metadata_replaces_older() {
        let mut cache = MetadataCache::default();
        for version in ["1", "2"] {
            let metadata = Metadata { agent_version: version.into(), ..Metadata::default() };
            cache.insert(agent("Dummy"), metadata);
        }
        assert_eq!(cache.get(&agent("Dummy")).map(|m| &*m.agent_version), Some("2"));
        let other = AgentName { provider: "pacemaker".into(), ..agent("Dummy") };
        assert_eq!(cache.get(&other), None);
        cache.remove(&agent("Dummy"));
        assert_eq!(cache, MetadataCache::default());
    }

    #[test]
    fn the_cache_is_bounded() {
        let mut cache = MetadataCache::default();
        for number in 0..MAX_ENTRIES + 5 {
            cache.insert(agent(&format!("a{number:06}")), Metadata::default());
        }
        assert_eq!(cache.entries.len(), MAX_ENTRIES);
        assert!(cache.get(&agent(&format!("a{:06}", MAX_ENTRIES + 4))).is_some());
        cache.clear();
        assert_eq!(cache.entries.len(), 0);
    }
}
