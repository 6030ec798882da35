//! Checks that all nodes deliver a ring's messages in the same order, without gaps or duplicates,
//! and that nodes which move to the next ring together have delivered the same messages.
//!
//! The first node to reach a position in a ring defines the message at that position, and all other
//! nodes must follow that order. A node must start at the first position, and deliver only in the
//! ring that it installed last. With [`crate::checkers::Settings::late_observers`], it may start at
//! any position.
//!
//! A late observer is a CPG client, which is not notified of the transitional configuration. In
//! that configuration, a node may skip the messages of the nodes that it is separating from
//! [TOTEM-6].

mod watched;

use std::collections::{BTreeMap, BTreeSet};

use sansio::observe::{Event, Node, Observation, RingId};

use crate::checkers::{Checker, Finding, Reporter, Settings};

pub(crate) const NAME: &str = "order";

pub(crate) use watched::Watched;

pub(crate) struct Order {
    late_observers: bool,
    rings: BTreeMap<RingId, Ring>,
    nodes: BTreeMap<Node, Incarnation>,
    /// For each pair of consecutive rings, the nodes that moved from the first to the second, with
    /// the trace index of the new view.
    moves: BTreeMap<(RingId, RingId), Vec<(Node, usize)>>,
    /// The skips whose sender is in the observer's next view, with the observer's move to it.
    undecided: Vec<(Skip, (RingId, RingId))>,
}

/// Identifies a message: group, sender, the sender's epoch and the message number.
type MessageKey = (String, Node, u64, u64);

/// The delivery order of one ring, up to the furthest position that any node reached.
#[derive(Default)]
struct Ring {
    order: Vec<(MessageKey, usize)>,
    position: BTreeMap<MessageKey, usize>,
    progress: BTreeMap<Node, Progress>,
}

/// A node's progress in a ring: the position of its next message, and the trace index of its last.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Progress {
    next: usize,
    last: usize,
}

/// The state of one incarnation of a node's membership service.
#[derive(Default)]
struct Incarnation {
    ring: Option<(RingId, usize)>,
    /// The last delivery for each group, sender and epoch: its number, ring and trace index.
    streams: BTreeMap<(String, Node, u64), (u64, RingId, usize)>,
    skip: Option<Skip>,
}

/// A late observer has skipped a message. Its next view decides whether that was allowed.
struct Skip {
    finding: Finding,
    /// The sender of the skipped message.
    skipped: Node,
    /// The senders of the messages that the observer has delivered since the skip.
    senders: Vec<Node>,
}

impl Skip {
    /// Whether the skip fits a transitional configuration: the skipped sender has left, and all
    /// later messages came from nodes that remain.
    fn is_transitional(&self, members: &BTreeSet<Node>) -> bool {
        !members.contains(&self.skipped) && self.senders.iter().all(|node| members.contains(node))
    }
}

impl Order {
    pub(crate) fn new(settings: &Settings) -> Self {
        let late_observers = settings.late_observers;
        Self {
            late_observers,
            rings: BTreeMap::new(),
            nodes: BTreeMap::new(),
            moves: BTreeMap::new(),
            undecided: Vec::new(),
        }
    }

    /// Whether a skip fits the transitional configuration of a ring that ended during its
    /// synchronization, so that no client was notified of it. The skipped sender has then reached
    /// the observer's next ring through another one, and the later senders have not.
    fn was_separated(&self, skip: &Skip, (from, to): (RingId, RingId)) -> bool {
        let origins = |node: Node| {
            let moves = self.moves.iter().filter(|((_, next), _)| *next == to);
            let own = moves.filter(move |(_, movers)| movers.iter().any(|(it, _)| *it == node));
            own.map(|((origin, _), _)| *origin)
        };
        origins(skip.skipped).any(|origin| origin != from)
            && skip.senders.iter().all(|node| origins(*node).eq([from]))
    }
}

impl Checker for Order {
    fn name(&self) -> &'static str {
        NAME
    }

    fn observe(&mut self, index: usize, observation: &Observation, report: &mut Reporter<'_>) {
        let node = observation.node;
        match &observation.event {
            Event::RingUp => {
                let skip = self.nodes.remove(&node).and_then(|incarnation| incarnation.skip);
                skip.into_iter().for_each(|skip| report.add(skip.finding));
            }
            Event::View { ring, members } => {
                let incarnation = self.nodes.entry(node).or_default();
                let skip = incarnation.skip.take().filter(|skip| !skip.is_transitional(members));
                let before = incarnation.ring.map_or(*ring, |(before, _)| before);
                self.undecided.extend(skip.map(|skip| (skip, (before, *ring))));
                if let Some((before, _)) = incarnation.ring.filter(|(before, _)| before != ring) {
                    self.moves.entry((before, *ring)).or_default().push((node, index));
                }
                incarnation.ring = Some((*ring, index));
            }
            Event::Deliver { ring, group, sender, number, epoch } => {
                let key = (group.clone(), *sender, *epoch, *number);
                let has_skipped =
                    self.late_observers && self.note_skip(index, observation, *ring, &key);
                let problems = [
                    self.check_ring(node, *ring),
                    self.check_number(node, *ring, &key, index),
                    if has_skipped { None } else { self.check_position(node, *ring, key, index) },
                ];
                for (what, earlier) in problems.into_iter().flatten() {
                    let evidence = [earlier, Some(index)].into_iter().flatten().collect();
                    let nodes = vec![node];
                    report.add(Finding { at: observation.at, what, nodes, rsc: None, evidence });
                }
            }
            _ => {}
        }
    }

    fn finish(&mut self, at: u64, report: &mut Reporter<'_>) {
        let skips = self.nodes.values_mut().filter_map(|incarnation| incarnation.skip.take());
        skips.for_each(|skip| report.add(skip.finding));
        for (skip, rings) in std::mem::take(&mut self.undecided) {
            if !self.was_separated(&skip, rings) {
                report.add(skip.finding);
            }
        }
        for ((from, to), movers) in &self.moves {
            let Some(ring) = self.rings.get(from) else { continue };
            if let Some(finding) = ring.check_same_prefix(movers, self.late_observers) {
                let what =
                    format!("{} in ring {from} and went to ring {to} together", finding.what);
                report.add(Finding { at, what, ..finding });
            }
        }
    }
}

/// A violation's description, with the trace index of the earlier observation that it contradicts.
type Problem = Option<(String, Option<usize>)>;

impl Order {
    fn check_ring(&self, node: Node, ring: RingId) -> Problem {
        let (current, index) = self.nodes.get(&node)?.ring?;
        let what = || format!("{node} delivers in ring {ring} while it is in ring {current}");
        (current != ring && !self.late_observers).then(|| (what(), Some(index)))
    }

    fn check_number(
        &mut self,
        node: Node,
        ring: RingId,
        key: &MessageKey,
        index: usize,
    ) -> Problem {
        let (group, sender, epoch, number) = key;
        let incarnation = self.nodes.entry(node).or_default();
        let stream = (group.clone(), *sender, *epoch);
        let before = incarnation.streams.insert(stream, (*number, ring, index))?;
        let (last, last_ring, last_index) = before;
        let problem = if *number <= last {
            "again or late"
        } else if last_ring == ring && *number != last + 1 {
            "with a gap"
        } else {
            return None;
        };
        let what = format!("{node} delivers message {number} of {sender} {problem}, after {last}");
        Some((what, Some(last_index)))
    }

    /// Returns whether the node has skipped a message, with this delivery or since its last view.
    fn note_skip(
        &mut self,
        index: usize,
        observation: &Observation,
        ring: RingId,
        key: &MessageKey,
    ) -> bool {
        let (node, (_, sender, ..)) = (observation.node, key);
        let incarnation = self.nodes.entry(node).or_default();
        if let Some(skip) = &mut incarnation.skip {
            skip.senders.push(*sender);
            return true;
        }
        incarnation.skip = self.rings.get(&ring).and_then(|ring| {
            let next = ring.progress.get(&node)?.next;
            let (wanted @ (_, skipped, ..), first) = ring.order.get(next)?;
            let what = describe_difference(node, key, wanted);
            let (nodes, evidence) = (vec![node], vec![*first, index]);
            let finding = Finding { at: observation.at, what, nodes, rsc: None, evidence };
            let is_later = ring.position.get(key).is_none_or(|position| *position > next);
            is_later.then(|| Skip { finding, skipped: *skipped, senders: vec![*sender] })
        });
        incarnation.skip.is_some()
    }

    fn check_position(
        &mut self,
        node: Node,
        ring: RingId,
        key: MessageKey,
        index: usize,
    ) -> Problem {
        let installed = self.nodes.get(&node).is_some_and(|incarnation| incarnation.ring.is_some());
        let from_start = installed && !self.late_observers;
        let ring = self.rings.entry(ring).or_default();
        let expected = match ring.progress.get(&node) {
            Some(progress) => Some(progress.next),
            None => from_start.then_some(0),
        };
        let position = ring.position_of(key, index);
        ring.progress.insert(node, Progress { next: position + 1, last: index });
        let expected = expected.filter(|expected| *expected != position)?;
        let delivered @ (_, sender, _, number) = &ring.order[position].0;
        let Some((wanted, first)) = ring.order.get(expected) else {
            let what = format!(
                "{node} delivers message {number} of {sender} after what others delivered later"
            );
            return Some((what, None));
        };
        Some((describe_difference(node, delivered, wanted), Some(*first)))
    }
}

fn describe_difference(
    node: Node,
    (_, sender, _, number): &MessageKey,
    wanted: &MessageKey,
) -> String {
    format!(
        "{node} delivers message {number} of {sender} where others delivered message {} of {}",
        wanted.3, wanted.1
    )
}

impl Ring {
    /// Returns the message's position. A message that no node has delivered yet is appended.
    fn position_of(&mut self, key: MessageKey, index: usize) -> usize {
        if let Some(position) = self.position.get(&key) {
            return *position;
        }
        self.order.push((key.clone(), index));
        self.position.insert(key, self.order.len() - 1);
        self.order.len() - 1
    }

    /// Returns a finding if nodes that moved to the next ring together stopped at different
    /// positions.
    fn check_same_prefix(&self, movers: &[(Node, usize)], late_observers: bool) -> Option<Finding> {
        let reached = |node: Node| self.progress.get(&node).map_or(0, |progress| progress.next);
        // A late observer may have connected after the ring's last message.
        let saw = |node: &Node| !late_observers || self.progress.contains_key(node);
        let movers: Vec<(Node, usize)> =
            movers.iter().filter(|(node, _)| saw(node)).copied().collect();
        let (most, most_view) = *movers.iter().max_by_key(|(node, _)| reached(*node))?;
        let (least, least_view) = *movers.iter().min_by_key(|(node, _)| reached(*node))?;
        let (more, less) = (reached(most), reached(least));
        let mut evidence = vec![most_view, least_view];
        evidence.extend(self.progress.get(&most).map(|progress| progress.last));
        evidence.extend(self.progress.get(&least).map(|progress| progress.last));
        let what = format!("{most} delivered up to message {more} and {least} up to {less}");
        let nodes = vec![most, least];
        (more != less).then(|| Finding { what, nodes, evidence, ..Finding::default() })
    }
}

#[cfg(test)]
mod tests {
    use crate::checkers::testing::{caught, check_lines, settings};

    const RING: &str = "1 n1 view 1.1 1,2\n1 n2 view 1.1 1,2\n";

    fn verdict(text: &str) -> Vec<&'static str> {
        caught(&settings(3), &format!("{RING}{text}"))
    }

    #[test]
    fn prefixes_of_one_order_are_fine() {
        let prefix = "2 n1 deliver 1.1 n1 7 1 g\n3 n1 deliver 1.1 n2 9 1 g\n\
                      4 n2 deliver 1.1 n1 7 1 g\n5 n2 deliver 1.1 n2 9 1 g\n\
                      6 n2 deliver 1.1 n2 9 2 g\n";
        assert_eq!(verdict(prefix), [""; 0]);
    }

    #[test]
    fn two_orders_are_caught() {
        let crossed = "2 n1 deliver 1.1 n1 7 1 g\n3 n1 deliver 1.1 n2 9 1 g\n\
                       4 n2 deliver 1.1 n2 9 1 g\n5 n2 deliver 1.1 n1 7 1 g\n";
        assert_eq!(verdict(crossed), ["order", "order"]);
    }

    #[test]
    fn repetitions_and_gaps_are_caught() {
        let twice = "2 n1 deliver 1.1 n1 7 1 g\n3 n1 deliver 1.1 n1 7 1 g\n";
        assert_eq!(verdict(twice)[0], "order");
        let gap = "2 n1 deliver 1.1 n1 7 1 g\n3 n1 deliver 1.1 n1 7 3 g\n";
        assert_eq!(verdict(gap), ["order"]);
    }

    #[test]
    fn a_repetition_in_the_next_ring_is_caught_but_a_gap_between_rings_is_not() {
        let next = "2 n1 deliver 1.1 n1 7 1 g\n2 n2 deliver 1.1 n1 7 1 g\n\
                    3 n1 view 1.2 1,2,3\n3 n2 view 1.2 1,2,3\n";
        assert_eq!(verdict(&format!("{next}4 n1 deliver 1.2 n1 7 1 g\n")), ["order"]);
        assert_eq!(verdict(&format!("{next}4 n1 deliver 1.2 n1 7 5 g\n")), [""; 0]);
    }

    #[test]
    fn the_beginning_may_be_missed_by_a_late_observer_only() {
        let missed = "2 n1 deliver 1.1 n1 7 1 g\n3 n1 deliver 1.1 n2 9 1 g\n\
                      4 n2 deliver 1.1 n2 9 1 g\n";
        assert_eq!(verdict(missed), ["order"]);
        let mut late_observers = settings(3);
        late_observers.late_observers = true;
        assert_eq!(caught(&late_observers, &format!("{RING}{missed}")), [""; 0]);
        let moved = "5 n1 view 1.2 1,2\n5 n2 view 1.2 1,2\n";
        assert_eq!(caught(&late_observers, &format!("{RING}{missed}{moved}")), [""; 0]);
    }

    #[test]
    fn a_late_observer_may_skip_only_the_messages_of_nodes_that_it_parts_from() {
        let skipped = "2 n1 deliver 1.1 n1 7 1 g\n2 n2 deliver 1.1 n1 7 1 g\n\
                       3 n1 deliver 1.1 n1 7 2 g\n3 n1 deliver 1.1 n2 9 1 g\n\
                       4 n2 deliver 1.1 n2 9 1 g\n";
        let mut late_observers = settings(3);
        late_observers.late_observers = true;
        let late_verdict = |end: &str| caught(&late_observers, &format!("{RING}{skipped}{end}"));
        assert_eq!(late_verdict("5 n2 view 2.2 2\n"), [""; 0]);
        assert_eq!(verdict(&format!("{skipped}5 n2 view 2.2 2\n")), ["order"]);
        let from_the_lost = "4 n2 deliver 1.1 n1 8 1 g\n5 n2 view 2.2 2\n";
        let rejoined = "5 n1 view 1.2 1,3\n6 n1 view 1.3 1,2,3\n6 n2 view 1.3 1,2,3\n";
        assert_eq!(late_verdict(rejoined), [""; 0]);
        let from_the_rejoined = &format!("4 n2 deliver 1.1 n1 8 1 g\n{rejoined}");
        for end in ["", "5 n2 view 1.2 1,2\n", "5 n2 ring-up\n", from_the_lost, from_the_rejoined] {
            assert_eq!(late_verdict(end), ["order"], "{end}");
        }
    }

    #[test]
    fn nodes_that_change_rings_together_delivered_the_same_messages() {
        let one_more = "2 n1 deliver 1.1 n1 7 1 g\n";
        let together = "3 n1 view 1.2 1,2\n3 n2 view 1.2 1,2\n";
        assert_eq!(verdict(&format!("{one_more}{together}")), ["order"]);
        let apart = "3 n1 view 1.2 1\n3 n2 view 2.2 2\n";
        assert_eq!(verdict(&format!("{one_more}{apart}")), [""; 0]);
        let restarted = "3 n1 view 1.2 1,2\n3 n2 ring-up\n4 n2 view 1.2 1,2\n";
        assert_eq!(verdict(&format!("{one_more}{restarted}")), [""; 0]);
    }

    #[test]
    fn a_ring_that_was_left_delivers_nothing() {
        let after = "3 n1 view 1.2 1\n4 n1 deliver 1.1 n1 7 1 g\n";
        assert_eq!(verdict(after), ["order"]);
    }

    #[test]
    fn a_restarted_sender_counts_from_one_again() {
        let lives = "2 n1 deliver 1.1 n2 7 5 g\n3 n1 deliver 1.1 n2 8 1 g\n";
        assert_eq!(verdict(lives), [""; 0]);
    }

    #[test]
    fn a_violation_names_the_nodes_and_the_message() {
        let gap = format!("{RING}2 n1 deliver 1.1 n1 7 1 g\n3 n1 deliver 1.1 n1 7 3 g\n");
        let lines = check_lines(&settings(3), &gap);
        assert_eq!(lines[0], "order at 0.000s: n1 delivers message 3 of n1 with a gap, after 1");
        assert_eq!(lines.len(), 3);
    }
}
