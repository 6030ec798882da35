//! The faults of the miniature's campaign, and the conditions for its recovery.

use sansio::Rng;
use sansio::observe::Node;
use scenario::{ObservedState, PowerMode};

use super::{FENCE_WINDOW_NS, MINORITY_STOP_NS, Miniature};
use crate::campaign::draw::{DrawFault, FaultGenerator, MILLI, SECOND};
use crate::campaign::{AnyShape, Fault, Plan, Recovery, Runner, Subject, ring_obstacle};
use crate::{Outcome, Stack, TraceRetention, World};

/// The longest action of a healthy agent.
const QUICK_AGENT: u64 = 200 * MILLI;
/// How long a healed cluster may take to converge.
const CONVERGE_NS: u64 = 90 * SECOND;
const RSC: &str = "rsc";

pub(in crate::stacks) struct MiniatureCampaign;

impl Subject for MiniatureCampaign {
    fn name(&self) -> &'static str {
        "miniature"
    }

    fn plan(&self, seed: u64, nodes: Option<u32>) -> Plan {
        plan(seed, nodes)
    }

    fn runner(&self) -> Runner<'_> {
        Runner::Common(self)
    }

    fn stack(&self, plan: &Plan) -> Box<dyn Stack> {
        Box::new(*plan.shape.get::<Miniature>())
    }

    fn faults(&self) -> &'static [&'static str] {
        FAULTS
    }

    fn run_scenario(
        &self,
        scenario: &scenario::Scenario,
        seed: u64,
        keep: TraceRetention,
    ) -> Result<Outcome, String> {
        super::run_scenario(scenario, seed, keep)
    }

    fn mutants(&self) -> Vec<&'static str> {
        miniature::MUTANTS.to_vec()
    }
}

impl Recovery for MiniatureCampaign {
    fn settings(&self, _: &Plan, settings: &mut scenario::checkers::Settings) {
        settings.minority_stop_ns = MINORITY_STOP_NS;
        // The keeper has its own quorum timer, so a paused ring daemon excuses nothing.
        settings.paused.clear();
        settings.fence_window_ns = FENCE_WINDOW_NS;
    }

    fn converge_ns(&self, _: &Plan) -> u64 {
        CONVERGE_NS
    }

    /// Requires one quorate ring of all nodes, one active resource, and equal boards.
    fn obstacle(
        &self,
        _: &Plan,
        world: &World,
        picture: &ObservedState,
        _: usize,
    ) -> Option<String> {
        let nodes = world.nodes();
        ring_obstacle(picture, &nodes).or_else(|| {
            let holders = picture.holders(RSC);
            if holders.len() != 1 {
                return Some(format!("{RSC} is active on {holders:?}"));
            }
            let state = picture.state(nodes[0]);
            let other = nodes.iter().find(|node| picture.state(**node) != state)?;
            Some(format!("{} and {other} differ in their state", nodes[0]))
        })
    }
}

/// The plan of a seed; `nodes` overrides the number of nodes.
fn plan(seed: u64, nodes: Option<u32>) -> Plan {
    let stack = Miniature { chatter_ms: Some(1) };
    let daemons: Vec<&'static str> = stack.daemons().iter().map(|spec| spec.name).collect();
    let mut rng = Rng::new(seed).fork(0x0007_1a7e);
    let counts = [3, 3, 3, 3, 3, 3, 5, 5, 5, 5, 4, 4, 7, 6, 2, 1];
    let drawn = rng.pick(&counts).copied().unwrap_or(3);
    let nodes = nodes.unwrap_or(drawn);
    // Large clusters send less per node, or the representative could not order it all.
    let scale = u64::from(nodes).div_ceil(7).pow(2);
    let chatter_ms = rng.chance(600).then(|| rng.range(20, 800) * scale);
    let daemons =
        if chatter_ms.is_some() { &daemons[..] } else { &daemons[..daemons.len() - 1] }.to_vec();
    let length = rng.range(15, 50) * SECOND;
    let mut generator = FaultGenerator {
        nodes: (1..=nodes).map(Node).collect(),
        daemons,
        rng,
        faults: Vec::new(),
        length,
    };
    generator.generate(MENU);
    let FaultGenerator { mut rng, mut faults, length, .. } = generator;
    faults.sort_by_key(|timed| timed.at);
    let bounds = [8, 16, 64, 256];
    Plan {
        seed,
        nodes,
        subject: &MiniatureCampaign,
        shape: AnyShape::new(Miniature { chatter_ms }),
        local_bound: rng.pick(&bounds).copied().unwrap_or(64),
        shadow: rng.chance(150),
        faults,
        heal_at: length + SECOND,
    }
}

/// Every kind of fault.
const MENU: &[DrawFault] = &[
    FaultGenerator::weather,
    FaultGenerator::local_weather,
    FaultGenerator::cut,
    FaultGenerator::one_way,
    FaultGenerator::kill,
    FaultGenerator::freeze,
    FaultGenerator::kill_daemon,
    FaultGenerator::pause,
    FaultGenerator::disk,
    FaultGenerator::agents,
    FaultGenerator::switch,
    FaultGenerator::jobs,
    FaultGenerator::wall_clock_jump,
    FaultGenerator::leave,
    FaultGenerator::slow_local,
    FaultGenerator::crash_while_writing,
    FaultGenerator::isolate_all,
    FaultGenerator::failing_probes,
];

impl FaultGenerator {
    fn agents(&mut self, at: u64) {
        let mut share = || {
            let share = if self.rng.chance(500) { self.rng.below(400) } else { 0 };
            u32::try_from(share).unwrap_or(0)
        };
        let shares = [share(), share(), share(), share() / 2];
        let slowest = [QUICK_AGENT, SECOND, 6 * SECOND];
        let max_ns = self.rng.pick(&slowest).copied().unwrap_or(SECOND);
        self.add(at, Fault::Agents(shares, max_ns));
        let end = self.later(at, 1_000, 12_000);
        self.add(end, Fault::Agents([0; 4], QUICK_AGENT));
    }

    fn switch(&mut self, at: u64) {
        let node = self.node();
        let mode = if self.rng.chance(500) { PowerMode::Fail } else { PowerMode::Hang };
        self.add(at, Fault::Switch(node, mode));
        let end = self.later(at, 1_000, 15_000);
        self.add(end, Fault::Switch(node, PowerMode::Ok));
    }

    fn jobs(&mut self, at: u64) {
        let lost = u32::try_from(self.rng.below(500)).unwrap_or(0);
        let max_ns = self.rng.range(5, 900) * MILLI;
        self.add(at, Fault::Jobs(lost, max_ns));
        let end = self.later(at, 500, 8_000);
        self.add(end, Fault::Jobs(0, 5 * MILLI));
    }

    /// Restarts keepers while most probes fail.
    fn failing_probes(&mut self, at: u64) {
        self.add(at, Fault::Agents([0, 0, 700, 0], QUICK_AGENT));
        for node in self.nodes.clone() {
            let when = self.later(at, 1, 600);
            if self.rng.chance(600) {
                self.add(when, Fault::KillDaemon(node, self.daemons[1]));
            }
        }
        let end = self.later(at, 700, 2_000);
        self.add(end, Fault::Agents([0; 4], QUICK_AGENT));
    }
}

/// The counter names of all faults that the plans can contain.
const FAULTS: &[&str] = &[
    "fault: agent hangs",
    "fault: calendar jumps",
    "fault: connection refused",
    "fault: cut",
    "fault: daemon killed",
    "fault: daemon paused",
    "fault: datagram doubled",
    "fault: datagram garbled",
    "fault: datagram lost",
    "fault: datagram out of order",
    "fault: disk full",
    "fault: disk write failed",
    "fault: job lost",
    "fault: monitor failed",
    "fault: node frozen",
    "fault: node killed",
    "fault: node leaves in good order",
    "fault: one-way cut",
    "fault: power switch fails",
    "fault: power switch hangs",
    "fault: reload",
    "fault: slow local messages",
    "fault: socket buffer full",
    "fault: start failed",
    "fault: stop failed",
    "fault: unsynced write lost",
    "agent: timed out",
    "agent: waits for an earlier call",
    "disk: unanswered write kept",
    "input: paused",
    "ipc: blocked",
    "ipc: dropped, its queue was full",
    "ipc: held back",
    "ipc: writable again",
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_is_one_plan() {
        assert_eq!(plan(7, None), plan(7, None));
        assert_ne!(plan(7, None).faults, plan(8, None).faults);
        assert_eq!(plan(7, Some(9)).nodes, 9);
    }

    #[test]
    fn plans_are_in_order_and_use_daemons_that_run() {
        for seed in 0..200 {
            let plan = plan(seed, None);
            assert!(plan.faults.is_sorted_by_key(|timed| timed.at));
            let chatters = plan.faults.iter().any(|timed| {
                matches!(timed.fault, Fault::KillDaemon(_, "chatter") | Fault::Pause(_, "chatter"))
            });
            assert!(!chatters || plan.shape.get::<Miniature>().chatter_ms.is_some(), "seed {seed}");
        }
    }
}
