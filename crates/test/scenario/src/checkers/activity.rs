//! Tracks where each resource may really be active, from the observations of the agents and the
//! power switch.

use std::collections::BTreeMap;

use sansio::observe::{Event, Node, Observation, Step};

/// A resource may be active on a node from the beginning of a start until a stop succeeds or the
/// node loses power.
#[derive(Debug, Default)]
pub(crate) struct Activity {
    /// For each resource and node, the trace index of the start that made it active.
    active: BTreeMap<String, BTreeMap<Node, usize>>,
}

/// The effect of one observation on [`Activity`].
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Change {
    /// A start began. The value is true if the resource was not already active on the node.
    Begun(bool),
    /// These resources became inactive on the node. Each has the trace index of its start.
    Ended(Node, Vec<(String, usize)>),
    None,
}

impl Activity {
    pub(crate) fn apply(&mut self, index: usize, observation: &Observation) -> Change {
        match &observation.event {
            Event::Start { rsc, step: Step::Begin } => {
                let nodes = self.active.entry(rsc.clone()).or_default();
                let is_new = !nodes.contains_key(&observation.node);
                nodes.entry(observation.node).or_insert(index);
                Change::Begun(is_new)
            }
            Event::Stop { rsc, step: Step::Ok } => {
                let since =
                    self.active.get_mut(rsc).and_then(|nodes| nodes.remove(&observation.node));
                let ended = since.map(|since| (rsc.clone(), since));
                Change::Ended(observation.node, ended.into_iter().collect())
            }
            Event::Power { target, on: false, .. } => Change::Ended(*target, self.clear(*target)),
            _ => Change::None,
        }
    }

    fn clear(&mut self, node: Node) -> Vec<(String, usize)> {
        let nodes = self.active.iter_mut();
        nodes.filter_map(|(rsc, nodes)| Some((rsc.clone(), nodes.remove(&node)?))).collect()
    }

    /// Returns a node other than `node` on which `rsc` may be active, with the start's trace index.
    pub(crate) fn active_elsewhere(&self, rsc: &str, node: Node) -> Option<(Node, usize)> {
        let nodes = self.active.get(rsc)?;
        nodes.iter().find(|(host, _)| **host != node).map(|(host, since)| (*host, *since))
    }

    /// The resources that may be active on `node`, each with the trace index of its start.
    pub(crate) fn on(&self, node: Node) -> impl Iterator<Item = (&String, usize)> {
        let here = move |(rsc, nodes): (_, &BTreeMap<Node, usize>)| {
            nodes.get(&node).map(|since| (rsc, *since))
        };
        self.active.iter().filter_map(here)
    }
}
