//! Checks that equal CIB versions have equal content within a ring, and that all copies converge.
//!
//! Two partitions may each advance from the same version, so versions are compared only within a
//! ring. If the run ends with a healed and settled cluster, all quorate nodes must have the same
//! version and content.

use std::collections::BTreeMap;

use sansio::observe::{Event, Node, Observation, RingId};

use crate::checkers::{Checker, Finding, Reporter, Settings};

pub(crate) const NAME: &str = "state";

pub(crate) struct State {
    quiet: bool,
    join_ns: u64,
    restarts: Vec<(u64, Node)>,
    contents: BTreeMap<(RingId, Version), Content>,
    nodes: BTreeMap<Node, NodeCopy>,
}

type Version = (u64, u64, u64);

/// The first report of a version in a ring.
struct Content {
    digest: String,
    node: Node,
    index: usize,
}

/// A node's latest reports since its membership service last started.
#[derive(Default)]
struct NodeCopy {
    ring: Option<RingId>,
    /// When the node installed `ring`.
    since: u64,
    quorate: bool,
    state: Option<(Version, String, usize)>,
}

impl State {
    pub(crate) fn new(settings: &Settings) -> Self {
        let quiet = settings.quiet_from.is_some();
        let join_ns = settings.join_ns;
        let restarts = settings.state_restarts.clone();
        Self { quiet, join_ns, restarts, contents: BTreeMap::new(), nodes: BTreeMap::new() }
    }
}

impl Checker for State {
    fn name(&self) -> &'static str {
        NAME
    }

    fn observe(&mut self, index: usize, observation: &Observation, report: &mut Reporter<'_>) {
        let node = observation.node;
        match &observation.event {
            Event::RingUp | Event::Left => {
                self.nodes.remove(&node);
            }
            Event::Power { target, on: false, .. } => {
                self.nodes.remove(target);
            }
            Event::View { ring, .. } => {
                let copy = self.nodes.entry(node).or_default();
                (copy.ring, copy.since) = (Some(*ring), observation.at);
            }
            Event::Quorum { quorate, .. } => {
                self.nodes.entry(node).or_default().quorate = *quorate;
            }
            Event::State { version, digest } => {
                let copy = self.nodes.entry(node).or_default();
                copy.state = Some((*version, digest.clone(), index));
                let Some(ring) = copy.ring else { return };
                let restarts =
                    self.restarts.iter().filter(|(at, of)| *of == node && *at <= observation.at);
                let joined = restarts.map(|(at, _)| *at).fold(copy.since, u64::max);
                if observation.at < joined + self.join_ns {
                    return;
                }
                let content = || Content { digest: digest.clone(), node, index };
                let first = self.contents.entry((ring, *version)).or_insert_with(content);
                if first.digest != *digest {
                    let (a, e, n) = version;
                    let what = format!(
                        "version {a}.{e}.{n} on {node} differs from that on {} in ring {ring}",
                        first.node
                    );
                    let (nodes, evidence) = (vec![first.node, node], vec![first.index, index]);
                    report.add(Finding { at: observation.at, what, nodes, evidence, rsc: None });
                }
            }
            _ => {}
        }
    }

    fn finish(&mut self, at: u64, report: &mut Reporter<'_>) {
        if !self.quiet {
            return;
        }
        let mut states = self.nodes.iter().filter_map(|(node, copy)| {
            copy.state.as_ref().filter(|_| copy.quorate).map(|state| (*node, state))
        });
        let Some((first, (version, digest, index))) = states.next() else { return };
        for (node, (other_version, other_digest, other_index)) in states {
            if (other_version, other_digest) != (version, digest) {
                let what = format!("{first} and {node} do not agree after a quiet time");
                let (nodes, evidence) = (vec![first, node], vec![*index, *other_index]);
                report.add(Finding { at, what, nodes, evidence, rsc: None });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::checkers::testing::{caught, settings};

    const RING: &str = "1 n1 view 1.1 1,2\n1 n1 quorum 1.1 yes\n1 n2 view 1.1 1,2\n\
                        1 n2 quorum 1.1 yes\n";

    fn verdict(quiet: bool, text: &str) -> Vec<&'static str> {
        let mut settings = settings(3);
        settings.quiet_from = quiet.then_some(0);
        caught(&settings, &format!("{RING}{text}"))
    }

    #[test]
    fn one_version_is_one_content_in_a_ring() {
        assert_eq!(verdict(true, "2 n1 state 0.1.0 aa\n3 n2 state 0.1.0 aa\n"), [""; 0]);
        assert_eq!(verdict(false, "2 n1 state 0.1.0 aa\n3 n2 state 0.1.0 bb\n"), ["state"]);
        assert_eq!(verdict(false, "2 n1 state 0.1.0 aa\n3 n1 state 0.1.0 bb\n"), ["state"]);
    }

    #[test]
    fn partitions_may_count_alike() {
        let apart = "2 n1 view 1.2 1\n2 n2 view 2.2 2\n3 n1 state 0.1.0 aa\n3 n2 state 0.1.0 bb\n";
        assert_eq!(verdict(false, apart), [""; 0]);
    }

    #[test]
    fn only_the_restarted_copy_may_differ_and_only_for_a_while() {
        let verdict = |restart: (u64, u32), at: u64| {
            let mut settings = settings(3);
            settings.join_ns = 10;
            settings.state_restarts = vec![(restart.0, sansio::observe::Node(restart.1))];
            caught(&settings, &format!("{RING}{at} n1 state 0.1.0 aa\n{at} n2 state 0.1.0 bb\n"))
        };
        assert_eq!(verdict((50, 2), 55), [""; 0]);
        assert_eq!(verdict((50, 2), 45), ["state"]);
        assert_eq!(verdict((50, 2), 60), ["state"]);
        assert_eq!(verdict((50, 3), 55), ["state"]);
    }

    #[test]
    fn a_copy_that_joins_may_differ_for_a_while() {
        let mut settings = settings(3);
        settings.join_ns = 5;
        let at = |a: u64, b: u64| format!("{RING}{a} n1 state 0.1.0 aa\n{b} n2 state 0.1.0 bb\n");
        assert_eq!(caught(&settings, &at(2, 3)), [""; 0]);
        assert_eq!(caught(&settings, &at(3, 9)), [""; 0]);
        assert_eq!(caught(&settings, &at(8, 9)), ["state"]);
    }

    #[test]
    fn after_a_quiet_time_quorate_nodes_agree() {
        let behind = "2 n1 state 0.1.0 aa\n3 n2 state 0.1.0 aa\n4 n1 state 0.2.0 bb\n";
        assert_eq!(verdict(false, behind), [""; 0]);
        assert_eq!(verdict(true, behind), ["state"]);
        assert_eq!(verdict(true, &format!("{behind}5 n2 quorum 1.1 no\n")), [""; 0]);
        assert_eq!(verdict(true, &format!("{behind}5 n0 power n2 off fault\n")), [""; 0]);
    }
}
