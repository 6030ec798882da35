//! The oracle of the stack `cib`. It tracks each node's copy of the CIB after every step, and the
//! changes that were acknowledged to clients, and checks the rules of `docs/spec/cib.md`.
//!
//! | rule | what must hold |
//! |---|---|
//! | `versions` | a copy's version never decreases while its daemon runs |
//! | `copies` | nodes with equal CIBs that process the same message have equal CIBs afterwards |
//! | `durable` | a node restarts with every change that it acknowledged, unless a join overruled the change |
//! | `lost` | only a full CIB that is not older may remove a change, and every acknowledged change that is missing at the end was a permitted loss |
//! | `answers` | a node acknowledges only changes that it has applied |
//!
//! A change is a number stored under a key. Each key has one writer, whose numbers increase. A
//! violation panics with a message that starts with the rule's name.

use std::collections::{BTreeMap, BTreeSet};

use ha_xml::{Document, Escaping, NodeRef, digest};
use sansio::observe::Node;

/// What a CIB manager did in one step, apart from the changes that its copy shows.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Step {
    /// The hash of the CPG message that was delivered, if any.
    pub(super) message: Option<u64>,
    /// It replaced its copy with a full CIB from a peer.
    pub(super) took_full_cib: bool,
    /// It requested a full CIB, or ignored a patchset while waiting for one.
    pub(super) resync: bool,
}

/// A CIB's version, and its digest without the last-written attributes.
type CibState = ([i32; 3], String);

/// What the ledger knows about one node's copy of the CIB.
#[derive(Default)]
struct NodeCopy {
    incarnation: Option<u64>,
    state: CibState,
    /// The current number of each key.
    current: BTreeMap<String, u64>,
    /// The highest number that each key has ever had.
    highest: BTreeMap<String, u64>,
    /// The lowest number that each key may have after a restart.
    required: BTreeMap<String, u64>,
    /// A disk write has failed in this incarnation. As in Pacemaker, acknowledgements then do not
    /// wait for the disk.
    has_disk_failed: bool,
    primary: bool,
    /// The state of the copy that the node's reader maintains from notifications.
    reader: Option<CibState>,
    /// Whether the node has acknowledged a probe since the cluster was healed.
    probed: bool,
}

/// The effect of a CPG message on one node's copy.
struct MessageEffect {
    node: Node,
    before: CibState,
    after: CibState,
    exempt: bool,
}

#[derive(Default)]
pub(super) struct Ledger {
    nodes: BTreeMap<Node, NodeCopy>,
    messages: BTreeMap<u64, Vec<MessageEffect>>,
    acknowledged: BTreeMap<String, BTreeSet<u64>>,
    /// The permitted losses of each key. `(a, b)` covers the numbers `a + 1..=b`.
    permitted_losses: BTreeMap<String, Vec<(u64, u64)>>,
    tally: BTreeMap<&'static str, u64>,
}

impl Ledger {
    fn copy(&mut self, node: Node) -> &mut NodeCopy {
        self.nodes.entry(node).or_default()
    }

    pub(super) fn count(&mut self, counter: &'static str) {
        *self.tally.entry(counter).or_default() += 1;
    }

    pub(super) fn tally(&self) -> Vec<(&'static str, u64)> {
        self.tally.iter().map(|(counter, count)| (*counter, *count)).collect()
    }

    /// Records that a CIB manager has started with this CIB, and checks the rule `durable`.
    pub(super) fn started(&mut self, node: Node, incarnation: u64, cib: &Document) {
        let current = numbers(cib);
        let copy = self.copy(node);
        let has_disk_failed = std::mem::take(&mut copy.has_disk_failed);
        let required = copy.required.clone();
        let before = std::mem::replace(&mut copy.current, current.clone());
        (copy.incarnation, copy.state, copy.primary) = (Some(incarnation), state(cib), false);
        for (key, required) in required {
            let now = current.get(&key).copied().unwrap_or(0);
            if now >= required {
                continue;
            }
            assert!(
                has_disk_failed,
                "durable: {node} had acknowledged {required} of {key}, and came back with {now}"
            );
            self.copy(node).required.insert(key.clone(), now);
            self.permit_loss(&key, now, required, "loss: its disk had failed");
        }
        for (key, had) in before {
            if current.get(&key).copied().unwrap_or(0) < had {
                self.count("restart: without what nobody was told of");
            }
        }
    }

    /// Records that a CIB manager has exited.
    pub(super) fn ended(&mut self, node: Node, incarnation: u64) {
        let copy = self.copy(node);
        if copy.incarnation == Some(incarnation) {
            (copy.incarnation, copy.primary, copy.reader) = (None, false, None);
        }
    }

    pub(super) fn disk_failed(&mut self, node: Node) {
        self.copy(node).has_disk_failed = true;
    }

    /// Records that the node's disk was replaced.
    pub(super) fn disk_lost(&mut self, node: Node) {
        let copy = self.copy(node);
        let required = std::mem::take(&mut copy.required);
        copy.current.clear();
        copy.has_disk_failed = false;
        // Skip the keys whose changes a join has overruled.
        for (key, required) in required.into_iter().filter(|(_, required)| *required > 0) {
            let elsewhere = |(other, copy): (&Node, &NodeCopy)| {
                *other != node && copy.highest.get(&key).is_some_and(|highest| *highest >= required)
            };
            if !self.nodes.iter().any(elsewhere) {
                self.permit_loss(&key, 0, required, "loss: gone with its node");
            }
            // The other nodes that applied the change may lose power before writing it, so the loss
            // is always permitted.
            self.permitted_losses.entry(key).or_default().push((0, required));
        }
    }

    fn permit_loss(&mut self, key: &str, to: u64, from: u64, counter: &'static str) {
        self.permitted_losses.entry(key.to_string()).or_default().push((to, from));
        let acknowledged = self.acknowledged.get(key);
        let lost =
            acknowledged.map_or(0, |acknowledged| acknowledged.range(to + 1..=from).count() as u64);
        if lost > 0 {
            *self.tally.entry(counter).or_default() += lost;
        }
    }

    /// Checks one step of a CIB manager. `changed` is the new CIB, if the step changed it.
    pub(super) fn step(&mut self, node: Node, step: Step, changed: Option<&Document>) {
        let before = self.copy(node).state.clone();
        let after = changed.map_or_else(|| before.clone(), state);
        assert!(
            after.0 >= before.0,
            "versions: that of {node} went back from {:?} to {:?}",
            before.0,
            after.0
        );
        if let Some(cib) = changed {
            self.update_numbers(node, step, cib);
            self.copy(node).state = after.clone();
        }
        if let Some(message) = step.message {
            self.compare(node, message, before, after, step.took_full_cib || step.resync);
        }
    }

    fn update_numbers(&mut self, node: Node, step: Step, cib: &Document) {
        let current = numbers(cib);
        let before = std::mem::take(&mut self.copy(node).current);
        for (key, had) in before {
            let now = current.get(&key).copied().unwrap_or(0);
            if now >= had {
                continue;
            }
            assert!(
                step.took_full_cib,
                "lost: {node} had {had} of {key} and has {now}, by no whole CIB"
            );
            let required = self.copy(node).required.get_mut(&key);
            if let Some(required) = required {
                *required = now.min(*required);
            }
            self.permit_loss(&key, now, had, "loss: in a join");
        }
        let copy = self.copy(node);
        for (key, number) in &current {
            let highest = copy.highest.entry(key.clone()).or_default();
            *highest = (*highest).max(*number);
        }
        copy.current = current;
    }

    fn compare(
        &mut self,
        node: Node,
        message: u64,
        before: CibState,
        after: CibState,
        exempt: bool,
    ) {
        let mut compared = 0;
        for other in self.messages.entry(message).or_default().iter() {
            if exempt || other.exempt || other.before != before {
                continue;
            }
            compared += 1;
            assert!(
                other.after == after,
                "copies: {node} and {} had {before:?} and performed the same message; now {after:?} \
                 and {:?}",
                other.node,
                other.after
            );
        }
        *self.tally.entry("copies: compared").or_default() += compared;
        let effect = MessageEffect { node, before, after, exempt };
        self.messages.entry(message).or_default().push(effect);
    }

    pub(super) fn set_primary(&mut self, node: Node, primary: bool) {
        self.copy(node).primary = primary;
    }

    /// Records that a client on the node received the acknowledgement of a change.
    pub(super) fn acknowledge(&mut self, node: Node, key: &str, number: u64) {
        self.count("write: acknowledged");
        let copy = self.copy(node);
        let highest = copy.highest.get(key).copied().unwrap_or(0);
        assert!(
            highest >= number,
            "answers: {node} never had {number} of {key}, which it acknowledged"
        );
        self.acknowledged.entry(key.to_string()).or_default().insert(number);
        let copy = self.copy(node);
        if copy.current.get(key).is_some_and(|current| *current >= number) {
            let required = copy.required.entry(key.to_string()).or_default();
            *required = (*required).max(number);
            return;
        }
        let is_loss_permitted = self.is_loss_permitted(key, number);
        assert!(
            is_loss_permitted,
            "lost: {node} acknowledges {number} of {key} and does not have it"
        );
        self.count("loss: in a join");
    }

    /// Whether the loss of this number is permitted.
    fn is_loss_permitted(&self, key: &str, number: u64) -> bool {
        let permitted_losses = self.permitted_losses.get(key);
        permitted_losses.is_some_and(|permitted_losses| {
            permitted_losses.iter().any(|(to, from)| *to < number && number <= *from)
        })
    }

    pub(super) fn probed(&mut self, node: Node) {
        self.copy(node).probed = true;
    }

    /// Records the copy that the node's reader has now.
    pub(super) fn set_reader_cib(&mut self, node: Node, cib: Option<&Document>) {
        self.copy(node).reader = cib.map(state);
    }

    pub(super) fn healed(&mut self) {
        self.nodes.values_mut().for_each(|copy| copy.probed = false);
    }

    /// Why the cluster has not recovered yet, or `None` if it has.
    pub(super) fn obstacle(&self) -> Option<String> {
        let (first, reference) = self.nodes.iter().next()?;
        for (node, copy) in &self.nodes {
            if copy.incarnation.is_none() {
                return Some(format!("{node} has no CIB manager"));
            }
            if !copy.probed {
                return Some(format!("{node} has acknowledged no change since"));
            }
            if copy.state != reference.state {
                let (one, other) = (&reference.state, &copy.state);
                return Some(format!("{first} has {one:?} and {node} {other:?}"));
            }
            if copy.reader.as_ref().is_none_or(|reader| *reader != copy.state) {
                let (one, other) = (&copy.state, &copy.reader);
                return Some(format!("who follows {node} has {other:?} instead of {one:?}"));
            }
        }
        let primaries = self.nodes.values().filter(|copy| copy.primary).count();
        if primaries != 1 {
            return Some(format!("{primaries} nodes are primary"));
        }
        self.check_end(reference);
        None
    }

    fn check_end(&self, reference: &NodeCopy) {
        for (key, acknowledged) in &self.acknowledged {
            let current = reference.current.get(key).copied().unwrap_or(0);
            for number in acknowledged.range(current + 1..) {
                let is_loss_permitted = self.is_loss_permitted(key, *number);
                assert!(
                    is_loss_permitted,
                    "lost: {number} of {key} was acknowledged, and all have {current}"
                );
            }
        }
    }
}

fn state(cib: &Document) -> CibState {
    let root = cib.root();
    let number = |name| root.attr(name).and_then(|text| text.parse().ok()).unwrap_or(0);
    let version = ["admin_epoch", "epoch", "num_updates"].map(number);
    (version, digest::v2(root, Escaping::Current).to_string())
}

/// The writers' keys with their numbers.
fn numbers(cib: &Document) -> BTreeMap<String, u64> {
    let config = cib.root().child("configuration").and_then(|all| all.child("crm_config"));
    let sets = config.into_iter().flat_map(NodeRef::elements);
    let own = sets.filter(|set| set.attr("id").is_some_and(|id| id.starts_with(KEY_PREFIX)));
    let pair = |set: NodeRef<'_>| {
        let number = set.elements().next()?.attr("value")?.parse().ok()?;
        Some((set.attr("id")?.to_string(), number))
    };
    own.filter_map(pair).collect()
}

/// The prefix of the writers' keys.
pub(super) const KEY_PREFIX: &str = "w-";

#[cfg(test)]
mod tests {
    use super::*;

    fn cib(epoch: u32, number: u64) -> Document {
        let text = format!(
            "<cib admin_epoch='0' epoch='{epoch}' num_updates='0'><configuration><crm_config>\
             <cluster_property_set id='w-a'><nvpair id='x' name='w-a' value='{number}'/>\
             </cluster_property_set></crm_config></configuration></cib>"
        );
        Document::parse(text.as_bytes()).expect("well-formed")
    }

    fn fails(rule: &str, history: impl FnOnce(&mut Ledger) + std::panic::UnwindSafe) {
        let panic = std::panic::catch_unwind(|| {
            let mut ledger = Ledger::default();
            ledger.started(Node(1), 1, &cib(1, 1));
            ledger.started(Node(2), 2, &cib(1, 1));
            history(&mut ledger);
        });
        let panic = panic.expect_err("it is found");
        let text = panic.downcast_ref::<String>().expect("a text");
        assert!(text.starts_with(rule), "{text}");
    }

    const UPDATE: Step = Step { message: Some(7), took_full_cib: false, resync: false };
    const FULL_SYNC: Step = Step { message: Some(8), took_full_cib: true, resync: false };

    #[test]
    fn each_rule_is_enforced() {
        fails("versions: ", |l| {
            l.step(Node(1), UPDATE, Some(&cib(3, 3)));
            l.step(Node(1), FULL_SYNC, Some(&cib(2, 3)));
        });
        fails("copies: ", |l| {
            l.step(Node(1), UPDATE, Some(&cib(3, 3)));
            l.step(Node(2), UPDATE, None);
        });
        fails("durable: ", |l| {
            l.step(Node(1), UPDATE, Some(&cib(3, 3)));
            l.acknowledge(Node(1), "w-a", 3);
            l.ended(Node(1), 1);
            l.started(Node(1), 3, &cib(2, 2));
        });
        fails("lost: ", |l| l.step(Node(1), UPDATE, Some(&cib(3, 0))));
        fails("answers: ", |l| l.acknowledge(Node(1), "w-a", 2));
    }

    #[test]
    fn a_join_may_overrule_and_is_counted() {
        let mut ledger = Ledger::default();
        ledger.started(Node(1), 1, &cib(1, 1));
        ledger.step(Node(1), UPDATE, Some(&cib(3, 3)));
        ledger.acknowledge(Node(1), "w-a", 3);
        ledger.step(Node(1), FULL_SYNC, Some(&cib(4, 2)));
        assert!(ledger.tally().contains(&("loss: in a join", 1)));
        // The node may restart without the overruled change.
        ledger.started(Node(1), 2, &cib(4, 2));
        assert_eq!(ledger.obstacle().as_deref(), Some("n1 has acknowledged no change since"));
    }

    #[test]
    fn a_lost_disk_owes_nothing() {
        let mut ledger = Ledger::default();
        ledger.started(Node(1), 1, &cib(1, 1));
        ledger.step(Node(1), UPDATE, Some(&cib(3, 3)));
        ledger.acknowledge(Node(1), "w-a", 3);
        ledger.ended(Node(1), 1);
        ledger.disk_lost(Node(1));
        ledger.started(Node(1), 2, &cib(1, 1));
        assert!(ledger.tally().contains(&("loss: gone with its node", 1)));
    }

    #[test]
    fn a_discarded_write_is_not_counted_as_lost_with_the_disk() {
        let mut ledger = Ledger::default();
        ledger.started(Node(1), 1, &cib(1, 1));
        ledger.step(Node(1), UPDATE, Some(&cib(3, 3)));
        ledger.acknowledge(Node(1), "w-a", 3);
        let empty = Document::parse(b"<cib epoch='4'/>").expect("well-formed");
        ledger.step(Node(1), FULL_SYNC, Some(&empty));
        ledger.ended(Node(1), 1);
        ledger.disk_lost(Node(1));
        assert!(!ledger.tally().iter().any(|(counter, _)| *counter == "loss: gone with its node"));
    }
}
