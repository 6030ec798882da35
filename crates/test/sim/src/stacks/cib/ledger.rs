//! The oracle of the CIB: what each node's copy was after each step, what clients
//! were told, and what follows from it (`docs/spec/cib.md`).
//!
//! | rule | what must hold |
//! |---|---|
//! | `versions` | a copy's version does not go back while its daemon lives |
//! | `copies` | who had the same CIB and performs the same message has the same CIB after it |
//! | `durable` | a node comes back with every change that it acknowledged and did not give up in a join |
//! | `lost` | a change goes only by a whole CIB that is not older, and what all copies lack at the end has gone so |
//! | `answers` | nothing is acknowledged that the node did not perform |
//!
//! Changes are numbers under keys; each key has one writer, whose numbers grow.
//! A rule that does not hold panics with its name first.

use std::collections::{BTreeMap, BTreeSet};

use ha_xml::{Document, Escaping, NodeRef, digest};
use sansio::observe::Node;

/// What happened in one step of a CIB manager, beyond what its copy shows.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Step {
    /// Which message of the group it was delivered.
    pub(super) message: Option<u64>,
    /// A whole CIB of a peer was taken.
    pub(super) whole: bool,
    /// It ignores patches until it has a whole CIB, or asked for one.
    pub(super) resync: bool,
}

/// Version, and digest without the stamps.
type State = ([i32; 3], String);

#[derive(Default)]
struct Copy {
    life: Option<u64>,
    state: State,
    /// What the copy says now.
    held: BTreeMap<String, u64>,
    /// The highest that it ever said.
    seen: BTreeMap<String, u64>,
    /// What it must have after a restart.
    owed: BTreeMap<String, u64>,
    /// Its disk failed in this life: the reference's rule is that nobody waits.
    fragile: bool,
    primary: bool,
    /// What a client that follows the notifications has.
    reader: Option<State>,
    /// A change was acknowledged here since everything was repaired.
    probed: bool,
}

/// How a message was performed by a node.
struct Performed {
    node: Node,
    before: State,
    after: State,
    exempt: bool,
}

/// See the module's header.
#[derive(Default)]
pub(super) struct Ledger {
    nodes: BTreeMap<Node, Copy>,
    messages: BTreeMap<u64, Vec<Performed>>,
    acknowledged: BTreeMap<String, BTreeSet<u64>>,
    /// Numbers above the first and up to the second went by a rule.
    gone: BTreeMap<String, Vec<(u64, u64)>>,
    tally: BTreeMap<&'static str, u64>,
}

impl Ledger {
    fn copy(&mut self, node: Node) -> &mut Copy {
        self.nodes.entry(node).or_default()
    }

    pub(super) fn count(&mut self, what: &'static str) {
        *self.tally.entry(what).or_default() += 1;
    }

    pub(super) fn tally(&self) -> Vec<(&'static str, u64)> {
        self.tally.iter().map(|(what, count)| (*what, *count)).collect()
    }

    /// A manager serves, with this CIB.
    pub(super) fn born(&mut self, node: Node, life: u64, cib: &Document) {
        let held = numbers(cib);
        let copy = self.copy(node);
        let fragile = std::mem::take(&mut copy.fragile);
        let owed = copy.owed.clone();
        let before = std::mem::replace(&mut copy.held, held.clone());
        (copy.life, copy.state, copy.primary) = (Some(life), state(cib), false);
        for (key, owed) in owed {
            let now = held.get(&key).copied().unwrap_or(0);
            if now >= owed {
                continue;
            }
            assert!(
                fragile,
                "durable: {node} had acknowledged {owed} of {key}, and came back with {now}"
            );
            self.copy(node).owed.insert(key.clone(), now);
            self.lose(&key, now, owed, "loss: its disk had failed");
        }
        for (key, had) in before {
            if held.get(&key).copied().unwrap_or(0) < had {
                self.count("restart: without what nobody was told of");
            }
        }
    }

    /// A manager's process is gone.
    pub(super) fn ended(&mut self, node: Node, life: u64) {
        let copy = self.copy(node);
        if copy.life == Some(life) {
            (copy.life, copy.primary, copy.reader) = (None, false, None);
        }
    }

    pub(super) fn disk_failed(&mut self, node: Node) {
        self.copy(node).fragile = true;
    }

    /// All that was on the disk is lost.
    pub(super) fn disk_lost(&mut self, node: Node) {
        let copy = self.copy(node);
        let owed = std::mem::take(&mut copy.owed);
        copy.held.clear();
        copy.fragile = false;
        // What it gave up in a join it owes no more.
        for (key, owed) in owed.into_iter().filter(|(_, owed)| *owed > 0) {
            let elsewhere = |(other, copy): (&Node, &Copy)| {
                *other != node && copy.seen.get(&key).is_some_and(|seen| *seen >= owed)
            };
            if !self.nodes.iter().any(elsewhere) {
                self.lose(&key, 0, owed, "loss: gone with its node");
            }
            // Who else delivered it may have lost its power before it was on disk.
            self.gone.entry(key).or_default().push((0, owed));
        }
    }

    fn lose(&mut self, key: &str, to: u64, from: u64, how: &'static str) {
        self.gone.entry(key.to_string()).or_default().push((to, from));
        let told = self.acknowledged.get(key);
        let lost = told.map_or(0, |told| told.range(to + 1..=from).count() as u64);
        if lost > 0 {
            *self.tally.entry(how).or_default() += lost;
        }
    }

    /// What a step made of the copy; `changed` is the CIB, if it is another one.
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
            self.take(node, step, cib);
            self.copy(node).state = after.clone();
        }
        if let Some(message) = step.message {
            self.compare(node, message, before, after, step.whole || step.resync);
        }
    }

    fn take(&mut self, node: Node, step: Step, cib: &Document) {
        let held = numbers(cib);
        let before = std::mem::take(&mut self.copy(node).held);
        for (key, had) in before {
            let now = held.get(&key).copied().unwrap_or(0);
            if now >= had {
                continue;
            }
            assert!(step.whole, "lost: {node} had {had} of {key} and has {now}, by no whole CIB");
            let owed = self.copy(node).owed.get_mut(&key);
            if let Some(owed) = owed {
                *owed = now.min(*owed);
            }
            self.lose(&key, now, had, "loss: in a join");
        }
        let copy = self.copy(node);
        for (key, number) in &held {
            let seen = copy.seen.entry(key.clone()).or_default();
            *seen = (*seen).max(*number);
        }
        copy.held = held;
    }

    fn compare(&mut self, node: Node, message: u64, before: State, after: State, exempt: bool) {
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
        let performed = Performed { node, before, after, exempt };
        self.messages.entry(message).or_default().push(performed);
    }

    pub(super) fn is_primary(&mut self, node: Node, primary: bool) {
        self.copy(node).primary = primary;
    }

    /// A client on the node was told that its change is done.
    pub(super) fn acknowledge(&mut self, node: Node, key: &str, number: u64) {
        self.count("write: acknowledged");
        let copy = self.copy(node);
        let seen = copy.seen.get(key).copied().unwrap_or(0);
        assert!(
            seen >= number,
            "answers: {node} never had {number} of {key}, which it acknowledged"
        );
        self.acknowledged.entry(key.to_string()).or_default().insert(number);
        let copy = self.copy(node);
        if copy.held.get(key).is_some_and(|held| *held >= number) {
            let owed = copy.owed.entry(key.to_string()).or_default();
            *owed = (*owed).max(number);
            return;
        }
        let is_gone = self.is_gone(key, number);
        assert!(is_gone, "lost: {node} acknowledges {number} of {key} and does not have it");
        self.count("loss: in a join");
    }

    /// Whether a number went by a rule.
    fn is_gone(&self, key: &str, number: u64) -> bool {
        let gone = self.gone.get(key);
        gone.is_some_and(|gone| gone.iter().any(|(to, from)| *to < number && number <= *from))
    }

    pub(super) fn probed(&mut self, node: Node) {
        self.copy(node).probed = true;
    }

    /// What a client that follows the notifications has now.
    pub(super) fn followed(&mut self, node: Node, cib: Option<&Document>) {
        self.copy(node).reader = cib.map(state);
    }

    pub(super) fn healed(&mut self) {
        self.nodes.values_mut().for_each(|copy| copy.probed = false);
    }

    /// What keeps the cluster from being whole.
    pub(super) fn obstacle(&self) -> Option<String> {
        let (first, model) = self.nodes.iter().next()?;
        for (node, copy) in &self.nodes {
            if copy.life.is_none() {
                return Some(format!("{node} has no CIB manager"));
            }
            if !copy.probed {
                return Some(format!("{node} has acknowledged no change since"));
            }
            if copy.state != model.state {
                let (one, other) = (&model.state, &copy.state);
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
        self.check_end(model);
        None
    }

    fn check_end(&self, model: &Copy) {
        for (key, told) in &self.acknowledged {
            let held = model.held.get(key).copied().unwrap_or(0);
            for number in told.range(held + 1..) {
                let is_gone = self.is_gone(key, *number);
                assert!(is_gone, "lost: {number} of {key} was acknowledged, and all have {held}");
            }
        }
    }
}

fn state(cib: &Document) -> State {
    let root = cib.root();
    let number = |name| root.attr(name).and_then(|text| text.parse().ok()).unwrap_or(0);
    let version = ["admin_epoch", "epoch", "num_updates"].map(number);
    (version, digest::v2(root, Escaping::Current).to_string())
}

/// The writers' keys with their numbers.
fn numbers(cib: &Document) -> BTreeMap<String, u64> {
    let config = cib.root().child("configuration").and_then(|all| all.child("crm_config"));
    let sets = config.into_iter().flat_map(NodeRef::elements);
    let own = sets.filter(|set| set.attr("id").is_some_and(|id| id.starts_with(KEY)));
    let pair = |set: NodeRef<'_>| {
        let number = set.elements().next()?.attr("value")?.parse().ok()?;
        Some((set.attr("id")?.to_string(), number))
    };
    own.filter_map(pair).collect()
}

/// What the writers' keys begin with.
pub(super) const KEY: &str = "w-";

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

    fn fails(rule: &str, life: impl FnOnce(&mut Ledger) + std::panic::UnwindSafe) {
        let panic = std::panic::catch_unwind(|| {
            let mut ledger = Ledger::default();
            ledger.born(Node(1), 1, &cib(1, 1));
            ledger.born(Node(2), 2, &cib(1, 1));
            life(&mut ledger);
        });
        let panic = panic.expect_err("it is found");
        let text = panic.downcast_ref::<String>().expect("a text");
        assert!(text.starts_with(rule), "{text}");
    }

    const OWN: Step = Step { message: Some(7), whole: false, resync: false };
    const WHOLE: Step = Step { message: Some(8), whole: true, resync: false };

    #[test]
    fn each_rule_is_looked_after() {
        fails("versions: ", |l| {
            l.step(Node(1), OWN, Some(&cib(3, 3)));
            l.step(Node(1), WHOLE, Some(&cib(2, 3)));
        });
        fails("copies: ", |l| {
            l.step(Node(1), OWN, Some(&cib(3, 3)));
            l.step(Node(2), OWN, None);
        });
        fails("durable: ", |l| {
            l.step(Node(1), OWN, Some(&cib(3, 3)));
            l.acknowledge(Node(1), "w-a", 3);
            l.ended(Node(1), 1);
            l.born(Node(1), 3, &cib(2, 2));
        });
        fails("lost: ", |l| l.step(Node(1), OWN, Some(&cib(3, 0))));
        fails("answers: ", |l| l.acknowledge(Node(1), "w-a", 2));
    }

    #[test]
    fn a_join_may_overrule_and_is_counted() {
        let mut ledger = Ledger::default();
        ledger.born(Node(1), 1, &cib(1, 1));
        ledger.step(Node(1), OWN, Some(&cib(3, 3)));
        ledger.acknowledge(Node(1), "w-a", 3);
        ledger.step(Node(1), WHOLE, Some(&cib(4, 2)));
        assert!(ledger.tally().contains(&("loss: in a join", 1)));
        // It does not owe it any more.
        ledger.born(Node(1), 2, &cib(4, 2));
        assert_eq!(ledger.obstacle().as_deref(), Some("n1 has acknowledged no change since"));
    }

    #[test]
    fn a_lost_disk_owes_nothing() {
        let mut ledger = Ledger::default();
        ledger.born(Node(1), 1, &cib(1, 1));
        ledger.step(Node(1), OWN, Some(&cib(3, 3)));
        ledger.acknowledge(Node(1), "w-a", 3);
        ledger.ended(Node(1), 1);
        ledger.disk_lost(Node(1));
        ledger.born(Node(1), 2, &cib(1, 1));
        assert!(ledger.tally().contains(&("loss: gone with its node", 1)));
    }

    #[test]
    fn what_was_given_up_is_not_lost_with_the_disk() {
        let mut ledger = Ledger::default();
        ledger.born(Node(1), 1, &cib(1, 1));
        ledger.step(Node(1), OWN, Some(&cib(3, 3)));
        ledger.acknowledge(Node(1), "w-a", 3);
        let empty = Document::parse(b"<cib epoch='4'/>").expect("well-formed");
        ledger.step(Node(1), WHOLE, Some(&empty));
        ledger.ended(Node(1), 1);
        ledger.disk_lost(Node(1));
        assert!(!ledger.tally().iter().any(|(what, _)| *what == "loss: gone with its node"));
    }
}
