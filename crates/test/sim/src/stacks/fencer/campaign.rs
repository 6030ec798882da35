//! Campaigns of the fencer.

use std::collections::BTreeSet;

use sansio::Rng;
use sansio::observe::Node;

use crate::Stack;
use crate::campaign::draw::{MILLI, SECOND};
use crate::campaign::{AnyShape, Fault, Plan, Runner, Subject, Timed};
use crate::stacks::fencer::shape::Profile;
use crate::stacks::fencer::{Fencers, Manner, NAME};

/// Fencers in a room of their own: [`crate::stacks::fencer`].
pub(in crate::stacks) struct FencerCampaign;

impl Subject for FencerCampaign {
    fn name(&self) -> &'static str {
        NAME
    }

    fn plan(&self, seed: u64, nodes: Option<u32>) -> Plan {
        let mut rng = Rng::new(seed).fork(0x00fe_9ce1);
        let profile = Profile::draw(&mut rng);
        plan(seed, rng, profile, nodes)
    }

    fn runner(&self) -> Runner<'_> {
        Runner::Own(|plan, keep| super::live(plan, plan.shape.get(), keep))
    }

    fn hunting_plan(&self, mutant: &str, seed: u64) -> Plan {
        let rng = Rng::new(seed).fork(0x00fe_9ce2);
        plan(seed, rng, Profile::for_mutant(mutant), None)
    }

    fn stack(&self, _: &Plan) -> Box<dyn Stack> {
        Box::new(Fencers)
    }

    fn shape(&self, plan: &Plan) -> String {
        format!("Fencer({:?})", plan.shape)
    }

    fn faults(&self) -> &'static [&'static str] {
        FAULTS
    }

    fn mutants(&self) -> Vec<&'static str> {
        let met = |mutant: &&str| !HARDLY_MET.iter().any(|(name, _)| name == mutant);
        fenced::MUTANTS.iter().copied().filter(met).collect()
    }
}

/// Mutants that a campaign rarely triggers, each with the reason. This stack's unit tests detect
/// them.
const HARDLY_MET: &[(&str, &str)] = &[
    ("FENCE-2/remove", "only a peer of the reference leaves the choice of devices to who does it"),
    ("FENCE-2/weaken", "only a peer of the reference leaves the choice of devices to who does it"),
    ("FENCE-28/remove", "a fencer is always respawned at once"),
    ("FENCE-28/weaken", "a fencer is always respawned at once"),
    ("FENCE-29/remove", "an operation must fail while its agent still runs"),
    ("FENCE-29/weaken", "an operation must fail while its agent still runs"),
    ("FENCE-30/remove", "a fencer must exit within a millisecond of its query"),
    ("FENCE-30/weaken", "a peer must have 500 pending operations"),
    ("FENCE-31/remove", "only some fencers must lack the metadata"),
    ("FENCE-31/weaken", "only some fencers must lack the metadata"),
    ("FENCE-32/remove", "a controller must report a missing watchdog"),
    ("FENCE-32/weaken", "a controller must report a remote node"),
    ("FENCE-35/remove", "a node must have two power feeds"),
    ("FENCE-35/weaken", "a node must have two power feeds"),
];

const FAULTS: &[&str] = &[
    "device: fails",
    "device: fails once",
    "device: hangs",
    "device: lies",
    "device: rants",
    "device: works",
    "fault: cut",
    "fault: daemon killed",
    "fault: network healed",
    "fault: node killed",
    "forged: a result",
    "forged: an end",
    "forged: an order",
    "order: somebody confirms",
    "race: none is left",
    "race: one is left",
    "service: restarted after startup fencing",
    "service: started elsewhere",
    "wish: off",
    "wish: on",
    "wish: reboot",
];

fn plan(seed: u64, mut rng: Rng, profile: Profile, nodes: Option<u32>) -> Plan {
    let nodes = nodes.unwrap_or_else(|| profile.nodes(&mut rng)).max(2);
    let mut shape = profile.shape(nodes, &mut rng);
    shape.waits_for_all = Rng::new(seed).fork(0x00fe_9ce3).chance(500);
    let all: Vec<Node> = (1..=nodes).map(Node).collect();
    let mut maker =
        Maker { parts: vec![all.iter().copied().collect()], all, profile, rng, faults: Vec::new() };
    let mut at = maker.rng.below(10) * SECOND;
    for _ in 0..4 + maker.rng.below(12) {
        match maker.rng.below(3) {
            0 => maker.fault(at),
            _ => maker.wish(at),
        }
        let pauses = [10, 500, 3_000, 30_000];
        let most_ms = maker.rng.pick(&pauses).copied().unwrap_or(500);
        at += (1 + maker.rng.below(most_ms)) * MILLI;
    }
    let mut faults = maker.faults;
    faults.sort_by_key(|timed| timed.at);
    let (local_bound, shadow) = (0, false);
    let shape = AnyShape::new(shape);
    Plan { seed, nodes, subject: &FencerCampaign, shape, local_bound, shadow, faults, heal_at: at }
}

/// Draws what happens in a room.
struct Maker {
    all: Vec<Node>,
    /// The network's parts, as last cut.
    parts: Vec<BTreeSet<Node>>,
    profile: Profile,
    rng: Rng,
    faults: Vec<Timed>,
}

impl Maker {
    fn add(&mut self, at: u64, fault: Fault) {
        self.faults.push(Timed { at, fault });
    }

    fn node(&mut self) -> Node {
        self.rng.pick(&self.all).copied().unwrap_or(Node(1))
    }

    /// A node is told to end itself, hangs, and is lost only then: its watchdog begins late.
    fn late_watchdog(&mut self, at: u64) {
        let target = self.node();
        let by = self.all.iter().copied().find(|node| *node != target).unwrap_or(target);
        self.add(at, Fault::Order(target, "device panic hangs".into()));
        self.add(at + SECOND, Fault::Order(by, format!("reboot n{}", target.0)));
        let rest = self.all.iter().copied().filter(|node| *node != target).collect();
        let when = at + self.rng.range(1_500, 11_000) * MILLI;
        self.parts = vec![rest, BTreeSet::from([target])];
        self.add(when, Fault::Cut(self.parts.clone()));
    }

    fn fault(&mut self, at: u64) {
        if self.profile.is_watched() && self.rng.chance(250) {
            return self.late_watchdog(at);
        }
        let node = self.node();
        match self.rng.below(7) {
            0 => self.add(at, Fault::Kill(node)),
            1 => self.add(at, Fault::KillDaemon(node, NAME)),
            2 => {
                let (one, two) = self.all.split_at(usize::try_from(node.0 - 1).unwrap_or(0));
                self.parts = [one, two].map(|part| part.iter().copied().collect()).into();
                self.add(at, Fault::Cut(self.parts.clone()));
            }
            3 => {
                self.parts = vec![self.all.iter().copied().collect()];
                self.add(at, Fault::HealNetwork);
            }
            _ => {
                let manner = self.rng.pick(&Manner::ALL).map_or("works", |manner| manner.word());
                let devices: &[&str] = match self.profile {
                    Profile::Watchdogs => &["a", "b", "panic"],
                    Profile::OnlyWatchdogs => &["panic"],
                    Profile::Unfencing => &["a", "scsi1", "scsi2", "metadata"],
                    _ => &["a", "a", "b", "c", "metadata"],
                };
                let device = self.rng.pick(devices).copied().unwrap_or("a");
                self.add(at, Fault::Order(node, format!("device {device} {manner}")));
            }
        }
    }

    /// Somebody wants somebody fenced; mostly whom he cannot see.
    fn wish(&mut self, at: u64) {
        let (by, mut target) = (self.node(), self.node());
        let hidden = |part: &&BTreeSet<Node>| !part.contains(&by);
        if let Some(other) = self.parts.iter().find(hidden).and_then(BTreeSet::first) {
            target = *other;
        }
        let verb = match (self.profile, self.rng.below(10)) {
            (Profile::Unfencing, 0..6) => "on",
            (_, 0) => "confirm",
            (_, 1..5) => "off",
            _ => "reboot",
        };
        self.add(at, Fault::Order(by, format!("{verb} n{}", target.0)));
        if self.rng.chance(250) {
            let from = self.node();
            let lies = ["end", "result", "watchdog"];
            let lie = self.rng.pick(&lies).copied().unwrap_or("end");
            let when = at + (1 + self.rng.below(2_000)) * MILLI;
            self.add(when, Fault::Order(from, format!("forge {lie}")));
        }
    }
}
