//! Campaigns on clusters that run Corosync and Pacemaker. During the faults only safety is checked.
//! Then all faults are removed, and the cluster must converge within a bounded time.

mod dc;
mod disks;
mod failover;
mod faults;
mod ideal;
mod late_fencing;
mod mutants;
mod races;
mod remote;
mod routine;

use sansio::Rng;
use sansio::observe::{Node, Observation};
use scenario::ObservedState;
use scenario::checkers::Settings;

use crate::campaign::{AnyShape, Fault, FaultGenerator, Plan, RSC, Recovery, Runner, Subject};
use crate::stacks::corosync::shape::Shape as CorosyncShape;
use crate::stacks::corosync::{CLIENT, CorosyncStack};
use crate::stacks::whole::cib_reporter::CibReporter;
use crate::stacks::whole::{CONTROLLER, DAEMONS, Shape, WholeStack};
use crate::{Stack, World};

pub use crate::stacks::whole::generated::Generated;
pub use failover::FailoverCampaign;
pub use faults::ELECTION_AND_DC_STATES;
use faults::SECOND;
pub use ideal::IdealCampaign;
pub use remote::RemoteCampaign;

/// The `whole` campaign.
#[derive(Clone, Copy, Debug)]
pub struct WholeCampaign;

/// One seed in this many is run twice, to check determinism.
const RERUN_PERIOD: u64 = 10;
/// Long enough for a recheck to retry failed fencing, for failures to expire, and for hung actions
/// to time out.
const CONVERGE_NS: u64 = 300 * SECOND;
/// The share of seeds, per mille, that have only routine administration and no failures.
const ROUTINE_SHARE: u32 = 100;
/// One seed in this many has few faults.
const SPARSE_PERIOD: u64 = 3;
const SIZES: [u32; 7] = [3, 3, 3, 3, 4, 5, 2];

/// The cluster's size, and the generator for the rest of the plan.
fn size_and_rng(seed: u64, nodes: Option<u32>) -> (u32, Rng) {
    let mut rng = Rng::new(seed).fork(0x00c0_ffee);
    let drawn = rng.pick(&SIZES).copied().unwrap_or(3);
    (nodes.unwrap_or(drawn), rng)
}

fn shape(plan: &Plan) -> Shape {
    Shape::draw(&mut size_and_rng(plan.seed, None).1, plan.nodes)
}

fn whole(plan: &Plan) -> WholeStack {
    let shape = shape(plan);
    let ring = CorosyncStack { shape: shape.corosync_shape() };
    // The `state` checker is off, and `obstacle` compares the CIBs themselves.
    WholeStack {
        corosync: ring,
        shape,
        resource: RSC.into(),
        reports_digests: false,
        ..WholeStack::default()
    }
}

fn plan(seed: u64, nodes: Option<u32>, draw: impl Fn(&mut FaultGenerator, &Shape)) -> Plan {
    let (nodes, mut rng) = size_and_rng(seed, nodes);
    let shape = Shape::draw(&mut rng, nodes);
    let length = rng.range(15, 45) * SECOND;
    let mut maker = FaultGenerator {
        nodes: (1..=nodes).map(Node).collect(),
        daemons: DAEMONS.iter().map(|spec| spec.name).filter(|name| *name != CLIENT).collect(),
        rng,
        faults: Vec::new(),
        length,
    };
    draw(&mut maker, &shape);
    let FaultGenerator { mut faults, length, .. } = maker;
    faults.sort_by_key(|timed| timed.at);
    let (local_bound, heal_at) = (256, length + SECOND);
    let shape = AnyShape::default();
    Plan {
        seed,
        nodes,
        subject: &WholeCampaign,
        shape,
        local_bound,
        shadow: false,
        faults,
        heal_at,
    }
}

impl Subject for WholeCampaign {
    fn name(&self) -> &'static str {
        "whole"
    }

    fn includes(&self) -> &'static [&'static str] {
        &["generated"]
    }

    fn runner(&self) -> Runner<'_> {
        Runner::Common(self)
    }

    fn plan(&self, seed: u64, nodes: Option<u32>) -> Plan {
        plan(seed, nodes, |maker, shape| match maker.rng.chance(ROUTINE_SHARE) {
            _ if disks::is_drawn(seed) => disks::draw(maker),
            _ if late_fencing::is_drawn(seed) => late_fencing::draw(maker),
            true => maker.generate(faults::ROUTINE),
            false if seed.is_multiple_of(SPARSE_PERIOD) => faults::add_sparse_faults(maker, shape),
            false => maker.generate(&faults::for_shape(shape)),
        })
    }

    fn shape(&self, plan: &Plan) -> String {
        format!("{:?}", shape(plan))
    }

    fn runs_twice(&self, seed: u64) -> bool {
        seed.is_multiple_of(RERUN_PERIOD)
    }

    fn stack(&self, plan: &Plan) -> Box<dyn Stack> {
        Box::new(whole(plan))
    }

    fn faults(&self) -> &'static [&'static str] {
        FAULTS
    }

    fn unreachable(&self) -> &'static [(&'static str, &'static str)] {
        UNREACHABLE
    }

    fn run_scenario(
        &self,
        scenario: &scenario::Scenario,
        seed: u64,
        keep: crate::TraceRetention,
    ) -> Result<crate::Outcome, String> {
        crate::stacks::whole::run::run_scenario(scenario, seed, keep)
    }

    fn mutants(&self) -> Vec<&'static str> {
        mutants::mutants()
    }

    fn mutant_plan(&self, mutant: &str, seed: u64) -> Plan {
        mutants::plan(mutant, seed)
    }
}

impl Recovery for WholeCampaign {
    fn settings(&self, plan: &Plan, settings: &mut Settings) {
        common_settings(settings, CorosyncShape::plain().token_ms, shape(plan).either);
        // The main resource is ordered after these.
        settings.blocked_stops = ["ping", "db"].map(str::to_owned).into();
        let runs_without_quorum =
            matches!(shape(plan).option("no-quorum-policy"), Some("freeze" | "demote" | "ignore"));
        let is_maintenance = |fault: &Fault| matches!(fault, Fault::Order(_, order) if order.starts_with("maintenance"));
        if runs_without_quorum || plan.faults.iter().any(|timed| is_maintenance(&timed.fault)) {
            let why = "the configuration says that resources go on without quorum";
            settings.disabled.insert("minority-stops", why.into());
        }
    }

    fn judge(&self, plan: &Plan, seen: &[Observation], settings: &Settings) -> Option<String> {
        dc::duplicate_dc(seen, settings)
            .or_else(|| dc::refused_action(seen))
            .or_else(|| routine::needless_fencing(plan, seen, routine::FORMED_NS))
            .or_else(|| disks::lost_member(plan, seen))
            .or_else(|| disks::exited_daemon(plan, settings))
    }

    fn converge_ns(&self, _: &Plan) -> u64 {
        CONVERGE_NS
    }

    fn heal(&self, world: &mut World) {
        self.nudge(world);
    }

    fn nudge(&self, world: &mut World) {
        for node in world.nodes() {
            world.order(node, CLIENT, "well").expect("the administrator is there");
        }
    }

    fn obstacle(
        &self,
        plan: &Plan,
        world: &World,
        picture: &ObservedState,
        _: usize,
    ) -> Option<String> {
        let at_rest = || shape(plan).expected_active(RSC, &world.nodes());
        membership_problem(world, picture)
            .or_else(|| misplaced_resource(picture, at_rest()))
            .or_else(|| {
                let nodes = world.nodes();
                let differs = |node: &&Node| picture.state(**node) != picture.state(nodes[0]);
                let other = nodes.iter().find(differs).or_else(|| {
                    let digest = |node| world.core::<CibReporter>(node).map(CibReporter::digest);
                    let first = digest(nodes[0]);
                    nodes[1..].iter().find(|node| digest(**node) != first)
                })?;
                Some(format!("the CIBs of {} and {other} differ", nodes[0]))
            })
    }
}

fn common_settings(settings: &mut Settings, token_ms: u32, is_two_node: bool) {
    settings.may_restart_lower = settings.votes.keys().copied().collect();
    // As long as the other nodes wait for a paused corosync.
    settings.pause_ns = u64::from(token_ms) * 1_600_000;
    if is_two_node {
        (settings.quorum, settings.may_split, settings.wait_for_all) = (0, true, true);
    }
    let why = "a CIB manager that was killed has no status, until the DC sends it one";
    settings.disabled.insert("state", why.into());
}

/// Why the nodes are not yet one cluster with a single idle DC.
fn membership_problem(world: &World, picture: &ObservedState) -> Option<String> {
    let nodes = world.nodes();
    for node in &nodes {
        let members = picture.members(*node).map_or(0, |members| members.len());
        if members != nodes.len() || picture.ring(*node) != picture.ring(nodes[0]) {
            return Some(format!("{node} has {members} members"));
        }
    }
    let state = |node: &Node| world.daemon_state(*node, CONTROLLER).unwrap_or("not there");
    let idle = nodes.iter().filter(|node| state(node) == "S_IDLE").count();
    let members = nodes.iter().filter(|node| state(node) == "S_NOT_DC").count();
    let states: Vec<&str> = nodes.iter().map(state).collect();
    (idle != 1 || members + 1 != nodes.len())
        .then(|| format!("controllers are {}", states.join(", ")))
}

/// Describes an expected resource that is not active on exactly one node.
fn misplaced_resource(picture: &ObservedState, at_rest: Vec<String>) -> Option<String> {
    let rsc = at_rest.into_iter().find(|rsc| picture.holders(rsc).len() != 1)?;
    Some(format!("{rsc} is active on {:?}", picture.holders(&rsc)))
}

/// Every fault that plans can draw, as the world counts it when it takes effect.
const FAULTS: &[&str] = &[
    "fault: agent hangs",
    "fault: calendar jumps",
    "fault: cut",
    "fault: daemon killed",
    "fault: daemon paused",
    "fault: datagram doubled",
    "fault: datagram lost",
    "fault: disk full",
    "fault: killed in a state",
    "fault: monitor failed",
    "fault: node frozen",
    "fault: node killed",
    "fault: node leaves in good order",
    "fault: one-way cut",
    "fault: power lost in a state",
    "fault: power switch fails",
    "fault: power switch hangs",
    "fault: slow local messages",
    "fault: start failed",
    "fault: steps failed",
    "fault: stop failed",
    "power: fenced",
    "fault: demotion failed",
    "fault: promotion failed",
    "order: another feature set",
    "order: edit",
    "order: maintenance",
    "order: move",
    "order: refresh",
    "order: standby",
    "order: ticket",
];

/// Timers that no plan reaches: no node has sbd or is remote, actions complete
/// before the controller's own timeout, and a controller exits when it loses Corosync.
const UNREACHABLE: &[(&str, &str)] = &[
    (CONTROLLER, "exit"),
    (CONTROLLER, "group"),
    (CONTROLLER, "leave"),
    (CONTROLLER, "names"),
    (CONTROLLER, "remote-check"),
    (CONTROLLER, "resend"),
    (CONTROLLER, "stuck"),
    (CONTROLLER, "watch"),
    (CONTROLLER, "watchdog"),
];
