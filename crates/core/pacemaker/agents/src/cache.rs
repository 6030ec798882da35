//! Descriptions that were read, by agent.

use std::collections::BTreeMap;

use crate::read::Metadata;

/// An agent, by what makes it another one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AgentName {
    /// `ocf`, `lsb`, ...
    pub standard: String,
    /// Empty where the standard has none.
    pub provider: String,
    /// The agent's type.
    pub name: String,
}

/// A bound on what agents that come and go can fill.
const MOST: usize = 10_000;

/// What was read of agents. An agent is asked again at each start of a resource,
/// as it may have been replaced by another version; until then what is here
/// counts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cache {
    known: BTreeMap<AgentName, Metadata>,
}

impl Cache {
    /// What is known of an agent.
    pub fn find(&self, agent: &AgentName) -> Option<&Metadata> {
        self.known.get(agent)
    }

    /// Keeps what an agent has said, in place of what it said before. What does
    /// not fit any more pushes out something else.
    pub fn keep(&mut self, agent: AgentName, metadata: Metadata) {
        if self.known.len() >= MOST && !self.known.contains_key(&agent) {
            self.known.pop_first();
        }
        self.known.insert(agent, metadata);
    }

    /// Forgets one agent.
    pub fn forget(&mut self, agent: &AgentName) {
        self.known.remove(agent);
    }

    /// Forgets all: the executor that was asked is gone.
    pub fn clear(&mut self) {
        self.known.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn agent(name: &str) -> AgentName {
        AgentName { standard: "ocf".into(), provider: "heartbeat".into(), name: name.into() }
    }

    #[test]
    fn what_was_said_last_counts() {
        let mut cache = Cache::default();
        for version in ["1", "2"] {
            let metadata = Metadata { agent_version: version.into(), ..Metadata::default() };
            cache.keep(agent("Dummy"), metadata);
        }
        assert_eq!(cache.find(&agent("Dummy")).map(|m| &*m.agent_version), Some("2"));
        let other = AgentName { provider: "pacemaker".into(), ..agent("Dummy") };
        assert_eq!(cache.find(&other), None);
        cache.forget(&agent("Dummy"));
        assert_eq!(cache, Cache::default());
    }

    #[test]
    fn it_is_bounded() {
        let mut cache = Cache::default();
        for number in 0..MOST + 5 {
            cache.keep(agent(&format!("a{number:06}")), Metadata::default());
        }
        assert_eq!(cache.known.len(), MOST);
        assert!(cache.find(&agent(&format!("a{:06}", MOST + 4))).is_some());
        cache.clear();
        assert_eq!(cache.known.len(), 0);
    }
}
