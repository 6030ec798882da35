//! Checks that a ring ID has one set of members, that a node's ring IDs increase and never repeat,
//! and that a node is a member of its own views.

use std::collections::{BTreeMap, BTreeSet};

use sansio::observe::{Event, Node, Observation, RingId};

use crate::checkers::{Checker, Finding, Reporter, Settings};

pub(crate) const NAME: &str = "views";

#[derive(Default)]
pub(crate) struct Views {
    may_restart_lower: BTreeSet<Node>,
    /// The first report of each ring.
    rings: BTreeMap<RingId, (Node, BTreeSet<Node>, usize)>,
    /// The ring that each node's next ring must exceed.
    last: BTreeMap<Node, LastView>,
    /// Every ring that a node has installed, with the first report of it.
    installed: BTreeMap<(Node, RingId), usize>,
}

#[derive(Clone, Copy)]
struct LastView {
    ring: RingId,
    index: usize,
    /// The node has not restarted since, so an observer may report this ring again.
    is_current: bool,
}

impl Checker for Views {
    fn name(&self) -> &'static str {
        NAME
    }

    fn observe(&mut self, index: usize, observation: &Observation, report: &mut Reporter<'_>) {
        match &observation.event {
            Event::View { ring, members } => {
                let finding = |what, nodes, evidence| Finding {
                    at: observation.at,
                    what,
                    nodes,
                    evidence,
                    rsc: None,
                };
                if !members.contains(&observation.node) {
                    let what = format!("{} is no member of its own ring {ring}", observation.node);
                    report.add(finding(what, vec![observation.node], vec![index]));
                }
                if let Some((what, other, earlier)) =
                    self.check_members(observation.node, *ring, members)
                {
                    report.add(finding(what, vec![other, observation.node], vec![earlier, index]));
                }
                if let Some((what, earlier)) = self.check_ring_id(observation.node, *ring) {
                    report.add(finding(what, vec![observation.node], vec![earlier, index]));
                }
                self.rings.entry(*ring).or_insert((observation.node, members.clone(), index));
                self.last
                    .insert(observation.node, LastView { ring: *ring, index, is_current: true });
                self.installed.entry((observation.node, *ring)).or_insert(index);
            }
            Event::RingUp if self.may_restart_lower.contains(&observation.node) => {
                self.last.remove(&observation.node);
            }
            Event::RingUp => {
                self.last.entry(observation.node).and_modify(|last| last.is_current = false);
            }
            _ => {}
        }
    }
}

impl Views {
    pub(crate) fn new(settings: &Settings) -> Self {
        Self { may_restart_lower: settings.may_restart_lower.clone(), ..Self::default() }
    }

    fn check_members(
        &self,
        node: Node,
        ring: RingId,
        members: &BTreeSet<Node>,
    ) -> Option<(String, Node, usize)> {
        let (other, known, index) = self.rings.get(&ring)?;
        let what = || format!("ring {ring} has other members on {node} than on {other}");
        (known != members).then(|| (what(), *other, *index))
    }

    fn check_ring_id(&self, node: Node, ring: RingId) -> Option<(String, usize)> {
        let last = self.last.get(&node);
        if last.is_some_and(|last| last.is_current && last.ring == ring) {
            return None;
        }
        if let Some(index) = self.installed.get(&(node, ring)) {
            return Some((format!("{node} installs ring {ring} a second time"), *index));
        }
        let last = last.filter(|last| ring.seq <= last.ring.seq)?;
        Some((format!("{node} installs ring {ring} after ring {}", last.ring), last.index))
    }
}

#[cfg(test)]
mod tests {
    use crate::checkers::testing::{caught, settings};

    fn verdict(text: &str) -> Vec<&'static str> {
        caught(&settings(3), text)
    }

    #[test]
    fn growing_rings_with_equal_members_are_fine() {
        let fine = "1 n1 view 1.1 1\n2 n2 view 2.1 2\n3 n1 view 1.4 1,2\n4 n2 view 1.4 1,2\n\
                    5 n1 ring-up\n6 n1 view 1.5 1\n";
        assert_eq!(verdict(fine), [""; 0]);
    }

    #[test]
    fn one_ring_has_one_set_of_members() {
        assert_eq!(verdict("1 n1 view 1.4 1,2\n2 n2 view 1.4 1,2,3\n"), ["views"]);
    }

    #[test]
    fn ring_ids_of_two_representatives_are_two_rings() {
        assert_eq!(verdict("1 n1 view 1.4 1,2\n2 n3 view 3.4 3\n"), [""; 0]);
    }

    #[test]
    fn a_node_never_reuses_a_ring_number() {
        assert_eq!(verdict("1 n1 view 1.4 1,2\n2 n1 view 1.3 1\n"), ["views"]);
        assert_eq!(verdict("1 n1 view 1.4 1,2\n2 n1 view 2.4 1,2\n"), ["views"]);
        let forgotten = "1 n1 view 1.1 1\n2 n1 ring-up\n3 n1 view 1.1 1\n";
        assert_eq!(verdict(forgotten), ["views"]);
    }

    #[test]
    fn only_a_listed_node_may_restart_with_a_lower_unused_number() {
        let lower = "1 n1 view 1.5 1\n2 n1 view 1.9 1\n3 n1 ring-up\n4 n1 view 1.6 1\n";
        assert_eq!(verdict(lower), ["views"]);
        let mut lenient = settings(3);
        lenient.may_restart_lower.insert(sansio::observe::Node(1));
        assert_eq!(caught(&lenient, lower), [""; 0]);
        assert_eq!(caught(&lenient, &format!("{lower}5 n1 view 1.9 1\n")), ["views"]);
    }

    #[test]
    fn an_observer_may_repeat_itself() {
        assert_eq!(verdict("1 n1 view 1.4 1,2\n2 n1 view 1.4 1,2\n"), [""; 0]);
    }

    #[test]
    fn a_node_is_in_its_own_view() {
        assert_eq!(verdict("1 n1 view 2.4 2,3\n"), ["views"]);
    }
}
