//! The `order` checker for observers that are separate processes (see
//! [`crate::checkers::Settings::separate_observers`]). They start and exit independently of the
//! membership service, and report each membership that they receive with a `Watch` event.
//!
//! It checks these rules:
//! - Two observers deliver their common messages of a ring in the same order.
//! - No sender's stream has a gap within a ring.
//! - An observer that was present for the whole ring may skip messages only as extended virtual
//!   synchrony allows, when its node leaves the ring. Every message after the first skipped one
//!   must come from a node that left with it, and no skipped message may.
//! - Observers whose nodes move directly from one ring to the same next ring have delivered the
//!   same messages in the first.

use std::collections::{BTreeMap, BTreeSet};

use sansio::observe::{Event, Node, Observation, RingId};

use crate::checkers::{Checker, Finding, Reporter};

#[derive(Default)]
pub(crate) struct Watched {
    /// The current ring of each node, since its membership service last started.
    nodes: BTreeMap<Node, RingId>,
    /// For each node and ring, the ring that the node installed next without a restart. `previous`
    /// is the inverse.
    next: BTreeMap<(Node, RingId), RingId>,
    previous: BTreeMap<(Node, RingId), RingId>,
    members: BTreeMap<RingId, BTreeSet<Node>>,
    sessions: BTreeMap<Node, Session>,
    rings: BTreeMap<RingId, Ring>,
}

/// Identifies a message: group, sender, the sender's epoch and the message number.
type MessageKey = (String, Node, u64, u64);

/// The group whose messages are fragmented. An observer that missed the first fragment does not
/// deliver the message.
const FRAGMENTED_GROUP: &str = "parts";

/// One incarnation of an observer.
struct Session {
    ring: RingId,
    /// The last delivery for each group, sender and epoch: its number, ring and trace index.
    streams: BTreeMap<(String, Node, u64), (u64, RingId, usize)>,
}

/// The deliveries in one ring. A message's ID is its index in `keys`.
#[derive(Default)]
struct Ring {
    ids: BTreeMap<MessageKey, u32>,
    keys: Vec<MessageKey>,
    observers: BTreeMap<Node, Deliveries>,
}

/// One observer's deliveries in a ring.
#[derive(Default)]
struct Deliveries {
    /// Message IDs with their trace indices, in delivery order.
    messages: Vec<(u32, usize)>,
    /// The observer started during this ring, so it may have missed the first messages.
    late: bool,
    /// The observer was notified of the next ring.
    ended: bool,
}

impl Checker for Watched {
    fn name(&self) -> &'static str {
        super::NAME
    }

    fn observe(&mut self, index: usize, observation: &Observation, report: &mut Reporter<'_>) {
        let node = observation.node;
        match &observation.event {
            Event::RingUp => {
                self.nodes.remove(&node);
            }
            Event::View { ring, members } => {
                self.members.entry(*ring).or_insert_with(|| members.clone());
                if let Some(before) = self.nodes.insert(node, *ring).filter(|b| b != ring) {
                    self.next.insert((node, before), *ring);
                    self.previous.insert((node, *ring), before);
                }
            }
            Event::Watch { ring, first } => self.watch(node, *ring, *first),
            Event::Deliver { ring, group, sender, number, epoch } => {
                let key = (group.clone(), *sender, *epoch, *number);
                if let Some((what, earlier)) = self.deliver(node, *ring, key, index) {
                    let (nodes, evidence) = (vec![node], vec![earlier, index]);
                    report.add(Finding { at: observation.at, what, nodes, evidence, rsc: None });
                }
            }
            _ => {}
        }
    }

    fn finish(&mut self, _: u64, report: &mut Reporter<'_>) {
        for (id, ring) in &self.rings {
            self.check_ring(*id, ring, report);
        }
    }
}

impl Watched {
    fn watch(&mut self, node: Node, ring: RingId, first: bool) {
        match self.sessions.get_mut(&node).filter(|_| !first) {
            Some(session) if session.ring == ring => return,
            Some(session) => {
                let before = std::mem::replace(&mut session.ring, ring);
                let deliveries = self.rings.entry(before).or_default().observers.entry(node);
                deliveries.or_default().ended = true;
            }
            None => {
                self.sessions.insert(node, Session { ring, streams: BTreeMap::new() });
            }
        }
        let deliveries = Deliveries { late: first, ..Deliveries::default() };
        self.rings.entry(ring).or_default().observers.insert(node, deliveries);
    }

    /// Records a delivery. If its number repeats or leaves a gap, returns a description and the
    /// trace index of the previous delivery.
    fn deliver(
        &mut self,
        node: Node,
        ring: RingId,
        key: MessageKey,
        index: usize,
    ) -> Option<(String, usize)> {
        let (group, sender, epoch, number) = key.clone();
        let of_ring = self.rings.entry(ring).or_default();
        let id = of_ring.id(key);
        of_ring.observers.entry(node).or_default().messages.push((id, index));
        let session = self.sessions.get_mut(&node)?;
        let before = session.streams.insert((group, sender, epoch), (number, ring, index))?;
        let (last, last_ring, last_index) = before;
        let problem = if number <= last {
            "again or late"
        } else if last_ring == ring && number != last + 1 {
            "with a gap"
        } else {
            return None;
        };
        let what = format!("{node} delivers message {number} of {sender} {problem}, after {last}");
        Some((what, last_index))
    }

    fn check_ring(&self, id: RingId, ring: &Ring, report: &mut Reporter<'_>) {
        // Group observers with identical deliveries, so that each pair of sequences is compared
        // once.
        let mut distinct: BTreeMap<Vec<u32>, Vec<Node>> = BTreeMap::new();
        for (node, deliveries) in &ring.observers {
            distinct.entry(deliveries.ids()).or_default().push(*node);
        }
        let nodes: Vec<Node> = ring.observers.keys().copied().collect();
        for (ids, same) in &distinct {
            for (other, others) in &distinct {
                if ids < other {
                    ring.check_same_order(id, (same[0], ids), (others[0], other), report);
                }
                for node in same.iter().filter(|_| ids != other) {
                    self.check_skips(id, ring, *node, others[0], report);
                }
            }
        }
        for pair in nodes.iter().flat_map(|a| nodes.iter().map(move |b| (*a, *b))) {
            self.check_same_deliveries(id, ring, pair, report);
        }
    }

    /// The nodes that may have left `ring` together with `node`: the members of its next ring that
    /// came directly from `ring`, or whose previous ring is unknown.
    fn left_with(&self, node: Node, ring: RingId) -> Option<BTreeSet<Node>> {
        let next = self.next.get(&(node, ring))?;
        let came = |other: &&Node| {
            self.previous.get(&(**other, *next)).is_none_or(|before| *before == ring)
        };
        Some(self.members.get(next)?.iter().filter(came).copied().collect())
    }

    /// Checks that `node` skipped no message that `other` delivered before their last common one,
    /// except as allowed at the end of a ring.
    fn check_skips(
        &self,
        id: RingId,
        ring: &Ring,
        node: Node,
        other: Node,
        report: &mut Reporter<'_>,
    ) {
        let (own, others_deliveries) = (&ring.observers[&node], &ring.observers[&other]);
        if own.late {
            return;
        }
        let position: BTreeMap<u32, usize> =
            own.messages.iter().enumerate().map(|(position, (id, _))| (*id, position)).collect();
        let last_common =
            others_deliveries.messages.iter().rposition(|(id, _)| position.contains_key(id));
        let before = &others_deliveries.messages[..last_common.unwrap_or(0)];
        let missing: Vec<&(u32, usize)> =
            before.iter().filter(|(id, _)| !position.contains_key(id)).collect();
        let Some((first, at)) = missing.first() else { return };
        let Some(left_with) = self.left_with(node, id) else {
            // The node is still in the ring, or its service exited there. Only the first case is
            // checked.
            if self.nodes.get(&node) == Some(&id) {
                let key = &ring.keys[*first as usize];
                self.report_skip(id, node, key, *at, report);
            }
            return;
        };
        // The messages that `node` delivered after the first one that it skipped.
        let after_skip = before.iter().skip_while(|(id, _)| id != first);
        let after_skip = after_skip.filter(|(id, _)| position.contains_key(id));
        let sender = |id: u32| ring.keys[id as usize].1;
        let from_remaining = missing.iter().find(|(id, _)| left_with.contains(&sender(*id)));
        let from_remaining = from_remaining.map(|(id, at)| (*id, *at));
        let from_departed = after_skip.copied().find(|(id, _)| !left_with.contains(&sender(*id)));
        if let Some((id_of, at)) = from_remaining.or(from_departed.map(|_| (*first, *at))) {
            self.report_skip(id, node, &ring.keys[id_of as usize], at, report);
        }
    }

    fn report_skip(
        &self,
        ring: RingId,
        node: Node,
        key: &MessageKey,
        index: usize,
        report: &mut Reporter<'_>,
    ) {
        let what = format!(
            "{node} skips message {} of {} ({}) in ring {ring}, which others deliver there",
            key.3, key.1, key.0
        );
        let at = report.trace[index].at;
        report.add(Finding { at, what, nodes: vec![node], evidence: vec![index], rsc: None });
    }

    /// Checks that two observers which moved to the same next ring delivered the same messages.
    fn check_same_deliveries(
        &self,
        id: RingId,
        ring: &Ring,
        (a, b): (Node, Node),
        report: &mut Reporter<'_>,
    ) {
        let next = |node| self.next.get(&(node, id));
        if a == b || next(a).is_none() || next(a) != next(b) {
            return;
        }
        let (of_a, of_b) = (&ring.observers[&a], &ring.observers[&b]);
        // Of two observers that started during the ring, the one with fewer messages started later.
        let is_later = (of_a.late, of_a.messages.len()) >= (of_b.late, of_b.messages.len());
        if !(of_a.ended && of_b.ended) || of_a.late && !of_b.late || is_later && a > b {
            return;
        }
        let (ids_a, ids_b) = (of_a.ids(), of_b.ids());
        // A late observer lacks fragmented messages that began to arrive before it started.
        let unfragmented = |ids: &[u32]| -> Vec<u32> {
            ids.iter().copied().filter(|id| ring.keys[*id as usize].0 != FRAGMENTED_GROUP).collect()
        };
        let (ids_a, ids_b) = match of_b.late {
            true => (unfragmented(&ids_a), unfragmented(&ids_b)),
            false => (ids_a, ids_b),
        };
        let same = match (of_a.late, of_b.late) {
            (false, false) => ids_a == ids_b,
            (false, true) => ids_a.ends_with(&ids_b),
            _ => ids_a.ends_with(&ids_b) || ids_b.ends_with(&ids_a),
        };
        if same {
            return;
        }
        let evidence = [of_a, of_b].iter().filter_map(|s| Some(s.messages.last()?.1)).collect();
        let what = format!(
            "{a} delivered {} messages and {b} {}, not the same, in ring {id} and went on together",
            ids_a.len(),
            ids_b.len()
        );
        let at = report.trace.last().map_or(0, |observation| observation.at);
        report.add(Finding { at, what, nodes: vec![a, b], evidence, rsc: None });
    }
}

impl Ring {
    fn id(&mut self, key: MessageKey) -> u32 {
        let next = u32::try_from(self.keys.len()).expect("fewer messages than that");
        let id = *self.ids.entry(key.clone()).or_insert(next);
        if id == next {
            self.keys.push(key);
        }
        id
    }

    /// Checks that two observers delivered their common messages in the same order.
    fn check_same_order(
        &self,
        ring: RingId,
        (a, ids_a): (Node, &[u32]),
        (b, ids_b): (Node, &[u32]),
        report: &mut Reporter<'_>,
    ) {
        let position: BTreeMap<u32, usize> =
            ids_b.iter().enumerate().map(|(i, id)| (*id, i)).collect();
        let common: Vec<(usize, u32)> =
            ids_a.iter().filter_map(|id| Some((*position.get(id)?, *id))).collect();
        let Some(wrong) = common.windows(2).find(|pair| pair[0].0 >= pair[1].0) else { return };
        let name = |id: u32| {
            let (_, sender, _, number) = &self.keys[id as usize];
            format!("message {number} of {sender}")
        };
        let (first, second) = (name(wrong[0].1), name(wrong[1].1));
        let what = format!("{a} delivers {first} before {second} in ring {ring}, {b} after it");
        let find = |node: Node, id| {
            self.observers[&node].messages.iter().find(|(m, _)| *m == id).map(|(_, index)| *index)
        };
        let evidence = [find(a, wrong[0].1), find(b, wrong[0].1), find(b, wrong[1].1)];
        let evidence: Vec<usize> = evidence.into_iter().flatten().collect();
        let at = evidence.iter().map(|index| report.trace[*index].at).max().unwrap_or(0);
        report.add(Finding { at, what, nodes: vec![a, b], evidence, rsc: None });
    }
}

impl Deliveries {
    fn ids(&self) -> Vec<u32> {
        self.messages.iter().map(|(id, _)| *id).collect()
    }
}

#[cfg(test)]
mod tests {
    use crate::checkers::testing::{caught, settings};

    const WATCHED: &str = "1 n1 view 1.1 1,2,3\n1 n2 view 1.1 1,2,3\n1 n3 view 1.1 1,2,3\n\
                           1 n1 watch 1.1 first\n1 n2 watch 1.1 first\n1 n3 watch 1.1 first\n\
                           2 n1 view 1.5 1,2,3\n2 n2 view 1.5 1,2,3\n2 n3 view 1.5 1,2,3\n\
                           2 n1 watch 1.5 on\n2 n2 watch 1.5 on\n2 n3 watch 1.5 on\n";

    fn verdict(text: &str) -> Vec<&'static str> {
        let mut settings = settings(3);
        settings.separate_observers = true;
        let mut found = caught(&settings, &format!("{WATCHED}{text}"));
        found.dedup();
        found
    }

    const ONE: &str = "3 n1 deliver 1.5 n1 7 1 g\n3 n2 deliver 1.5 n1 7 1 g\n";

    #[test]
    fn orders_may_be_prefixes_but_not_differ() {
        let two = "4 n1 deliver 1.5 n2 7 1 g\n";
        assert_eq!(verdict(&format!("{ONE}{two}")), [""; 0]);
        let other = "5 n3 deliver 1.5 n2 7 1 g\n6 n3 deliver 1.5 n1 7 1 g\n";
        assert_eq!(verdict(&format!("{ONE}{two}{other}")), ["order"]);
    }

    #[test]
    fn an_observer_of_a_stable_ring_must_not_skip_messages() {
        let skips = "4 n1 deliver 1.5 n2 7 1 g\n5 n1 deliver 1.5 n3 7 1 g\n\
                     5 n2 deliver 1.5 n3 7 1 g\n";
        assert_eq!(verdict(&format!("{ONE}{skips}")), ["order"]);
    }

    /// n2 is cut off. It lacks a message from n1, but delivers a later one of its own.
    #[test]
    fn the_last_messages_of_a_ring_may_be_missed_by_a_departing_node() {
        let tail = "4 n1 deliver 1.5 n1 7 2 g\n5 n1 deliver 1.5 n2 7 1 g\n\
                    4 n3 deliver 1.5 n1 7 2 g\n5 n3 deliver 1.5 n2 7 1 g\n\
                    6 n2 deliver 1.5 n2 7 1 g\n3 n3 deliver 1.5 n1 7 1 g\n";
        let apart = "7 n2 view 2.9 2\n8 n2 watch 2.9 on\n";
        assert_eq!(verdict(&format!("{ONE}{tail}{apart}")), [""; 0]);
        let with_n1 =
            "7 n2 view 1.9 1,2\n8 n1 view 1.9 1,2\n9 n2 watch 1.9 on\n9 n1 watch 1.9 on\n";
        assert_eq!(verdict(&format!("{ONE}{tail}{with_n1}")), ["order"]);
    }

    #[test]
    fn nodes_that_change_rings_together_delivered_the_same_messages() {
        let more = "4 n1 deliver 1.5 n2 7 1 g\n";
        let on = "7 n1 view 1.9 1,2\n7 n2 view 1.9 1,2\n9 n1 watch 1.9 on\n9 n2 watch 1.9 on\n";
        assert_eq!(verdict(&format!("{ONE}{more}{on}")), ["order"]);
        let not_directly = "7 n1 view 1.6 1\n8 n1 view 1.9 1,2\n8 n2 view 1.9 1,2\n\
                            9 n1 watch 1.9 on\n9 n2 watch 1.9 on\n";
        assert_eq!(verdict(&format!("{ONE}{more}{not_directly}")), [""; 0]);
    }

    #[test]
    fn a_restarted_observer_may_have_missed_messages() {
        let first = "3 n3 deliver 1.5 n1 7 1 g\n4 n1 deliver 1.5 n1 7 2 g\n\
                     4 n1 deliver 1.5 n1 7 3 g\n";
        let gap = "5 n3 deliver 1.5 n1 7 3 g\n";
        assert_eq!(verdict(&format!("{ONE}{first}{gap}")), ["order"]);
        assert_eq!(verdict(&format!("{ONE}{first}4 n3 watch 1.5 first\n{gap}")), [""; 0]);
    }
}
