//! The order as observers see it that are processes of their own (see
//! [`crate::checkers::Settings::watched`]): they come and go apart from the membership
//! service, and say with `Watch` which membership they have been told of.
//!
//! What two observers both deliver in a ring has one order, and no stream has a
//! gap in it. An observer that saw the whole ring may lack what others delivered
//! only as extended virtual synchrony has it: when its node left the ring, what
//! stood behind the first missing message came from those that left together
//! with it, and none of what it lacks did. Observers whose nodes went directly
//! from one ring to the next delivered the same in the first.

use std::collections::{BTreeMap, BTreeSet};

use sansio::observe::{Event, Node, Observation, RingId};

use crate::checkers::{Checker, Finding, Report};

#[derive(Default)]
pub(crate) struct Watched {
    /// The ring that a node is in, in this life of its service.
    nodes: BTreeMap<Node, RingId>,
    /// The ring that a node went to directly, and the one that it came from.
    next: BTreeMap<(Node, RingId), RingId>,
    previous: BTreeMap<(Node, RingId), RingId>,
    members: BTreeMap<RingId, BTreeSet<Node>>,
    sessions: BTreeMap<Node, Session>,
    rings: BTreeMap<RingId, Ring>,
}

type Key = (String, Node, u64, u64);

/// The group of messages that are sent in parts: who missed the first part is
/// delivered nothing.
const PARTS: &str = "parts";

/// One life of an observer.
struct Session {
    ring: RingId,
    /// Last number of each sender's stream: number, ring, observation.
    streams: BTreeMap<(String, Node, u64), (u64, RingId, usize)>,
}

/// What was delivered in a ring.
#[derive(Default)]
struct Ring {
    ids: BTreeMap<Key, u32>,
    keys: Vec<Key>,
    observers: BTreeMap<Node, Seen>,
}

/// What one observer was delivered in a ring: messages with their observations.
#[derive(Default)]
struct Seen {
    messages: Vec<(u32, usize)>,
    /// It began in this ring, perhaps late.
    late: bool,
    /// It was told of the next ring.
    ended: bool,
}

impl Checker for Watched {
    fn name(&self) -> &'static str {
        super::NAME
    }

    fn see(&mut self, index: usize, seen: &Observation, report: &mut Report<'_>) {
        let node = seen.node;
        match &seen.event {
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
                    report.add(Finding { at: seen.at, what, nodes, evidence, rsc: None });
                }
            }
            _ => {}
        }
    }

    fn finish(&mut self, _: u64, report: &mut Report<'_>) {
        for (id, ring) in &self.rings {
            self.judge(*id, ring, report);
        }
    }
}

impl Watched {
    fn watch(&mut self, node: Node, ring: RingId, first: bool) {
        match self.sessions.get_mut(&node).filter(|_| !first) {
            Some(session) if session.ring == ring => return,
            Some(session) => {
                let before = std::mem::replace(&mut session.ring, ring);
                let seen = self.rings.entry(before).or_default().observers.entry(node);
                seen.or_default().ended = true;
            }
            None => {
                self.sessions.insert(node, Session { ring, streams: BTreeMap::new() });
            }
        }
        let seen = Seen { late: first, ..Seen::default() };
        self.rings.entry(ring).or_default().observers.insert(node, seen);
    }

    /// Takes a delivery; gives what is wrong with its number.
    fn deliver(
        &mut self,
        node: Node,
        ring: RingId,
        key: Key,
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

    fn judge(&self, id: RingId, ring: &Ring, report: &mut Report<'_>) {
        let mut distinct: BTreeMap<Vec<u32>, Vec<Node>> = BTreeMap::new();
        for (node, seen) in &ring.observers {
            distinct.entry(seen.ids()).or_default().push(*node);
        }
        let nodes: Vec<Node> = ring.observers.keys().copied().collect();
        for (ids, same) in &distinct {
            for (other, others) in &distinct {
                if ids < other {
                    ring.same_order(id, (same[0], ids), (others[0], other), report);
                }
                for node in same.iter().filter(|_| ids != other) {
                    self.may_lack(id, ring, *node, others[0], report);
                }
            }
        }
        for pair in nodes.iter().flat_map(|a| nodes.iter().map(move |b| (*a, *b))) {
            self.went_together(id, ring, pair, report);
        }
    }

    /// Who may have left a ring together with a node: whoever came to its next
    /// ring directly from the same one, or never said where it came from.
    fn together(&self, node: Node, ring: RingId) -> Option<BTreeSet<Node>> {
        let next = self.next.get(&(node, ring))?;
        let came = |other: &&Node| {
            self.previous.get(&(**other, *next)).is_none_or(|before| *before == ring)
        };
        Some(self.members.get(next)?.iter().filter(came).copied().collect())
    }

    /// What `other` delivered before something that `node` delivered, too, must
    /// not be missing there, unless it was lost when the ring ended.
    fn may_lack(&self, id: RingId, ring: &Ring, node: Node, other: Node, report: &mut Report<'_>) {
        let (mine, theirs) = (&ring.observers[&node], &ring.observers[&other]);
        if mine.late {
            return;
        }
        let place: BTreeMap<u32, usize> =
            mine.messages.iter().enumerate().map(|(place, (id, _))| (*id, place)).collect();
        let last_common = theirs.messages.iter().rposition(|(id, _)| place.contains_key(id));
        let before = &theirs.messages[..last_common.unwrap_or(0)];
        let missing: Vec<&(u32, usize)> =
            before.iter().filter(|(id, _)| !place.contains_key(id)).collect();
        let Some((first, at)) = missing.first() else { return };
        let Some(together) = self.together(node, id) else {
            // The node is in the ring still, or its service ended there.
            if self.nodes.get(&node) == Some(&id) {
                let key = &ring.keys[*first as usize];
                self.lacks(id, node, key, *at, report);
            }
            return;
        };
        // Mine that stand behind the first that is missing.
        let behind = before.iter().skip_while(|(id, _)| id != first);
        let behind = behind.filter(|(id, _)| place.contains_key(id));
        let sender = |id: u32| ring.keys[id as usize].1;
        let kept = missing.iter().find(|(id, _)| together.contains(&sender(*id)));
        let kept = kept.map(|(id, at)| (*id, *at));
        let stranger = behind.copied().find(|(id, _)| !together.contains(&sender(*id)));
        if let Some((id_of, at)) = kept.or(stranger.map(|_| (*first, *at))) {
            self.lacks(id, node, &ring.keys[id_of as usize], at, report);
        }
    }

    fn lacks(&self, ring: RingId, node: Node, key: &Key, index: usize, report: &mut Report<'_>) {
        let what = format!(
            "{node} skips message {} of {} ({}) in ring {ring}, which others deliver there",
            key.3, key.1, key.0
        );
        let at = report.trace[index].at;
        report.add(Finding { at, what, nodes: vec![node], evidence: vec![index], rsc: None });
    }

    /// Who goes from one ring to the next together has delivered the same.
    fn went_together(
        &self,
        id: RingId,
        ring: &Ring,
        (a, b): (Node, Node),
        report: &mut Report<'_>,
    ) {
        let next = |node| self.next.get(&(node, id));
        if a == b || next(a).is_none() || next(a) != next(b) {
            return;
        }
        let (seen_a, seen_b) = (&ring.observers[&a], &ring.observers[&b]);
        // Of two that began in the ring, the one that saw less is the later one.
        let is_later = (seen_a.late, seen_a.messages.len()) >= (seen_b.late, seen_b.messages.len());
        if !(seen_a.ended && seen_b.ended) || seen_a.late && !seen_b.late || is_later && a > b {
            return;
        }
        let (ids_a, ids_b) = (seen_a.ids(), seen_b.ids());
        // A late one lacks what had begun to arrive in parts before it came.
        let no_parts = |ids: &[u32]| -> Vec<u32> {
            ids.iter().copied().filter(|id| ring.keys[*id as usize].0 != PARTS).collect()
        };
        let (ids_a, ids_b) = match seen_b.late {
            true => (no_parts(&ids_a), no_parts(&ids_b)),
            false => (ids_a, ids_b),
        };
        let same = match (seen_a.late, seen_b.late) {
            (false, false) => ids_a == ids_b,
            (false, true) => ids_a.ends_with(&ids_b),
            _ => ids_a.ends_with(&ids_b) || ids_b.ends_with(&ids_a),
        };
        if same {
            return;
        }
        let evidence = [seen_a, seen_b].iter().filter_map(|s| Some(s.messages.last()?.1)).collect();
        let what = format!(
            "{a} delivered {} messages and {b} {}, not the same, in ring {id} and went on together",
            ids_a.len(),
            ids_b.len()
        );
        let at = report.trace.last().map_or(0, |seen| seen.at);
        report.add(Finding { at, what, nodes: vec![a, b], evidence, rsc: None });
    }
}

impl Ring {
    fn id(&mut self, key: Key) -> u32 {
        let next = u32::try_from(self.keys.len()).expect("fewer messages than that");
        let id = *self.ids.entry(key.clone()).or_insert(next);
        if id == next {
            self.keys.push(key);
        }
        id
    }

    /// What both delivered they delivered in the same order.
    fn same_order(
        &self,
        ring: RingId,
        (a, ids_a): (Node, &[u32]),
        (b, ids_b): (Node, &[u32]),
        report: &mut Report<'_>,
    ) {
        let place: BTreeMap<u32, usize> =
            ids_b.iter().enumerate().map(|(i, id)| (*id, i)).collect();
        let common: Vec<(usize, u32)> =
            ids_a.iter().filter_map(|id| Some((*place.get(id)?, *id))).collect();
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

impl Seen {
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
        settings.watched = true;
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
    fn who_saw_the_whole_ring_skips_nothing_while_it_stands() {
        let skips = "4 n1 deliver 1.5 n2 7 1 g\n5 n1 deliver 1.5 n3 7 1 g\n\
                     5 n2 deliver 1.5 n3 7 1 g\n";
        assert_eq!(verdict(&format!("{ONE}{skips}")), ["order"]);
    }

    /// n2 is cut off and lacks a message of n1, but has one of its own behind it.
    #[test]
    fn what_is_lost_at_the_end_of_a_ring_may_be_missing_there() {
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
    fn who_goes_on_together_has_delivered_the_same() {
        let more = "4 n1 deliver 1.5 n2 7 1 g\n";
        let on = "7 n1 view 1.9 1,2\n7 n2 view 1.9 1,2\n9 n1 watch 1.9 on\n9 n2 watch 1.9 on\n";
        assert_eq!(verdict(&format!("{ONE}{more}{on}")), ["order"]);
        let not_directly = "7 n1 view 1.6 1\n8 n1 view 1.9 1,2\n8 n2 view 1.9 1,2\n\
                            9 n1 watch 1.9 on\n9 n2 watch 1.9 on\n";
        assert_eq!(verdict(&format!("{ONE}{more}{not_directly}")), [""; 0]);
    }

    #[test]
    fn an_observer_that_begins_anew_may_have_missed_something() {
        let first = "3 n3 deliver 1.5 n1 7 1 g\n4 n1 deliver 1.5 n1 7 2 g\n\
                     4 n1 deliver 1.5 n1 7 3 g\n";
        let gap = "5 n3 deliver 1.5 n1 7 3 g\n";
        assert_eq!(verdict(&format!("{ONE}{first}{gap}")), ["order"]);
        assert_eq!(verdict(&format!("{ONE}{first}4 n3 watch 1.5 first\n{gap}")), [""; 0]);
    }
}
