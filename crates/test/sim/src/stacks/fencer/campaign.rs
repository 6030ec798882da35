//! The `fencer` campaign: random fencing requests, device failures and partitions.

use std::collections::BTreeSet;

use sansio::Rng;
use sansio::observe::Node;

use crate::Stack;
use crate::campaign::draw::{MILLI, SECOND};
use crate::campaign::{AnyShape, Fault, Plan, Runner, Subject, TimedFault};
use crate::stacks::fencer::shape::Profile;
use crate::stacks::fencer::{DeviceBehaviour, FencerStack, NAME};

/// The campaign for the [`fencer`](crate::stacks::fencer) stack.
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
        Runner::Own(|plan, keep| super::run_plan(plan, plan.shape.get(), keep))
    }

    fn mutant_plan(&self, mutant: &str, seed: u64) -> Plan {
        let rng = Rng::new(seed).fork(0x00fe_9ce2);
        plan(seed, rng, Profile::for_mutant(mutant), None)
    }

    fn stack(&self, _: &Plan) -> Box<dyn Stack> {
        Box::new(FencerStack)
    }

    fn shape(&self, plan: &Plan) -> String {
        format!("Fencer({:?})", plan.shape)
    }

    fn faults(&self) -> &'static [&'static str] {
        FAULTS
    }

    fn mutants(&self) -> Vec<&'static str> {
        let is_triggered = |mutant: &&str| !RARELY_TRIGGERED.iter().any(|(name, _)| name == mutant);
        fenced::MUTANTS.iter().copied().filter(is_triggered).collect()
    }
}

/// Mutants that a campaign rarely triggers, each with the reason. This stack's unit tests detect
/// them.
const RARELY_TRIGGERED: &[(&str, &str)] = &[
    ("FENCE-2/remove", "only an upstream peer lets the executing node choose the devices"),
    ("FENCE-2/weaken", "only an upstream peer lets the executing node choose the devices"),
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
    let mut builder = PlanBuilder {
        partitions: vec![all.iter().copied().collect()],
        all,
        profile,
        rng,
        faults: Vec::new(),
    };
    let mut at = builder.rng.below(10) * SECOND;
    for _ in 0..4 + builder.rng.below(12) {
        match builder.rng.below(3) {
            0 => builder.fault(at),
            _ => builder.request_fencing(at),
        }
        let pauses = [10, 500, 3_000, 30_000];
        let max_ms = builder.rng.pick(&pauses).copied().unwrap_or(500);
        at += (1 + builder.rng.below(max_ms)) * MILLI;
    }
    let mut faults = builder.faults;
    faults.sort_by_key(|timed| timed.at);
    let (local_bound, shadow) = (0, false);
    let shape = AnyShape::new(shape);
    Plan { seed, nodes, subject: &FencerCampaign, shape, local_bound, shadow, faults, heal_at: at }
}

/// Draws the requests and faults of a plan.
struct PlanBuilder {
    all: Vec<Node>,
    /// The current network partitions.
    partitions: Vec<BTreeSet<Node>>,
    profile: Profile,
    rng: Rng,
    faults: Vec<TimedFault>,
}

impl PlanBuilder {
    fn add(&mut self, at: u64, fault: Fault) {
        self.faults.push(TimedFault { at, fault });
    }

    fn node(&mut self) -> Node {
        self.rng.pick(&self.all).copied().unwrap_or(Node(1))
    }

    /// A node is asked to self-fence, but hangs. It is partitioned only later, so its watchdog
    /// timeout starts late.
    fn late_watchdog(&mut self, at: u64) {
        let target = self.node();
        let requester = self.all.iter().copied().find(|node| *node != target).unwrap_or(target);
        self.add(at, Fault::Order(target, "device panic hangs".into()));
        self.add(at + SECOND, Fault::Order(requester, format!("reboot n{}", target.0)));
        let rest = self.all.iter().copied().filter(|node| *node != target).collect();
        let when = at + self.rng.range(1_500, 11_000) * MILLI;
        self.partitions = vec![rest, BTreeSet::from([target])];
        self.add(when, Fault::Cut(self.partitions.clone()));
    }

    fn fault(&mut self, at: u64) {
        if self.profile.has_watchdog() && self.rng.chance(250) {
            return self.late_watchdog(at);
        }
        let node = self.node();
        match self.rng.below(7) {
            0 => self.add(at, Fault::Kill(node)),
            1 => self.add(at, Fault::KillDaemon(node, NAME)),
            2 => {
                let (one, two) = self.all.split_at(usize::try_from(node.0 - 1).unwrap_or(0));
                self.partitions =
                    [one, two].map(|partition| partition.iter().copied().collect()).into();
                self.add(at, Fault::Cut(self.partitions.clone()));
            }
            3 => {
                self.partitions = vec![self.all.iter().copied().collect()];
                self.add(at, Fault::HealNetwork);
            }
            _ => {
                let behaviour = self
                    .rng
                    .pick(&DeviceBehaviour::ALL)
                    .map_or("works", |behaviour| behaviour.as_str());
                let devices: &[&str] = match self.profile {
                    Profile::Watchdogs => &["a", "b", "panic"],
                    Profile::OnlyWatchdogs => &["panic"],
                    Profile::Unfencing => &["a", "scsi1", "scsi2", "metadata"],
                    _ => &["a", "a", "b", "c", "metadata"],
                };
                let device = self.rng.pick(devices).copied().unwrap_or("a");
                self.add(at, Fault::Order(node, format!("device {device} {behaviour}")));
            }
        }
    }

    /// Requests fencing, preferably of a node in another partition. A forged message sometimes
    /// follows.
    fn request_fencing(&mut self, at: u64) {
        let (requester, mut target) = (self.node(), self.node());
        let is_remote_side = |partition: &&BTreeSet<Node>| !partition.contains(&requester);
        if let Some(other) = self.partitions.iter().find(is_remote_side).and_then(BTreeSet::first) {
            target = *other;
        }
        let action = match (self.profile, self.rng.below(10)) {
            (Profile::Unfencing, 0..6) => "on",
            (_, 0) => "confirm",
            (_, 1..5) => "off",
            _ => "reboot",
        };
        self.add(at, Fault::Order(requester, format!("{action} n{}", target.0)));
        if self.rng.chance(250) {
            let from = self.node();
            let forgeries = ["end", "result", "watchdog"];
            let forgery = self.rng.pick(&forgeries).copied().unwrap_or("end");
            let when = at + (1 + self.rng.below(2_000)) * MILLI;
            self.add(when, Fault::Order(from, format!("forge {forgery}")));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::FencerCampaign;
    use crate::TraceRetention;
    use crate::campaign::Subject;
    use crate::stacks::fencer::run_plan;

    /// [FENCE-7] Regression seed: a request is merged with a relayed one, for which the partitioned
    /// target has already reported a failure.
    #[test]
    fn a_relayed_operation_outlasts_the_reply_to_its_client() {
        let plan = FencerCampaign.plan(119_405_007_096, None);
        assert_eq!(run_plan(&plan, plan.shape.get(), TraceRetention::Hash).fault, None);
    }
}
