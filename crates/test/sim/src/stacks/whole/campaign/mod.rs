//! Random faults on clusters of the whole resource manager: a phase in which only safety
//! counts, then everything heals and the cluster must be whole in bounded time.

mod dc;
mod disks;
mod failover;
mod hunts;
mod ideal;
mod late_fencing;
mod menu;
mod moments;
mod remote;
mod routine;

use sansio::Rng;
use sansio::observe::{Node, Observation};
use scenario::Picture;
use scenario::checkers::Settings;

use crate::campaign::{AnyShape, Fault, Maker, Plan, RSC, Recovery, Runner, Subject};
use crate::stacks::corosync::shape::Shape as Ring;
use crate::stacks::corosync::{CLIENT, Corosync};
use crate::stacks::whole::telling::Telling;
use crate::stacks::whole::{CONTROLLER, DAEMONS, Shape, Whole};
use crate::{Stack, World};

pub use crate::stacks::whole::generated::Generated;
pub use failover::Failover;
pub use ideal::IdealCluster;
pub use menu::DECIDES;
use menu::SECOND;
pub use remote::RemoteCluster;

/// Clusters of the whole resource manager.
#[derive(Clone, Copy, Debug)]
pub struct Cluster;

/// Every so many seeds one lives twice.
const TWICE: u64 = 10;
/// Fencing that failed is tried again when the cluster is looked at anew, failures are
/// forgotten after a while, and actions that hang end by their timeout.
const CONVERGE_NS: u64 = 300 * SECOND;
/// In so many of 1000 clusters nothing fails.
const ROUTINE_SHARE: u32 = 100;
/// Every so many seeds one has few faults.
const CALM: u64 = 3;
/// Sizes of clusters.
const SIZES: [u32; 7] = [3, 3, 3, 3, 4, 5, 2];

fn size_and_rest(seed: u64, nodes: Option<u32>) -> (u32, Rng) {
    let mut rng = Rng::new(seed).fork(0x00c0_ffee);
    let drawn = rng.pick(&SIZES).copied().unwrap_or(3);
    (nodes.unwrap_or(drawn), rng)
}

fn shape(plan: &Plan) -> Shape {
    Shape::draw(&mut size_and_rest(plan.seed, None).1, plan.nodes)
}

fn whole(plan: &Plan) -> Whole {
    let shape = shape(plan);
    let ring = Corosync { shape: shape.ring() };
    // The `state` checker is off, and `obstacle` compares the CIBs themselves.
    Whole { ring, shape, resource: RSC.into(), reports_digests: false, ..Whole::default() }
}

fn plan(seed: u64, nodes: Option<u32>, draw: impl Fn(&mut Maker, &Shape)) -> Plan {
    let (nodes, mut rng) = size_and_rest(seed, nodes);
    let shape = Shape::draw(&mut rng, nodes);
    let length = rng.range(15, 45) * SECOND;
    let mut maker = Maker {
        nodes: (1..=nodes).map(Node).collect(),
        daemons: DAEMONS.iter().map(|spec| spec.name).filter(|name| *name != CLIENT).collect(),
        rng,
        faults: Vec::new(),
        length,
    };
    draw(&mut maker, &shape);
    let Maker { mut faults, length, .. } = maker;
    faults.sort_by_key(|timed| timed.at);
    let (local_bound, heal_at) = (256, length + SECOND);
    let shape = AnyShape::default();
    Plan { seed, nodes, subject: &Cluster, shape, local_bound, shadow: false, faults, heal_at }
}

impl Subject for Cluster {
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
            true => maker.make(menu::ROUTINE),
            false if seed.is_multiple_of(CALM) => menu::calmly(maker, shape),
            false => maker.make(&menu::of(shape)),
        })
    }

    fn shape(&self, plan: &Plan) -> String {
        format!("{:?}", shape(plan))
    }

    fn lives_twice(&self, seed: u64) -> bool {
        seed.is_multiple_of(TWICE)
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
        keep: crate::Keep,
    ) -> Result<crate::Outcome, String> {
        crate::stacks::whole::run::run_scenario(scenario, seed, keep)
    }

    fn mutants(&self) -> Vec<&'static str> {
        hunts::mutants()
    }

    fn hunting_plan(&self, mutant: &str, seed: u64) -> Plan {
        hunts::plan(mutant, seed)
    }
}

impl Recovery for Cluster {
    fn settings(&self, plan: &Plan, settings: &mut Settings) {
        common_settings(settings, Ring::plain().token_ms, shape(plan).either);
        // The resource that is always there starts after them.
        settings.held_up = ["ping", "db"].map(str::to_owned).into();
        let keeps =
            matches!(shape(plan).option("no-quorum-policy"), Some("freeze" | "demote" | "ignore"));
        let rests = |fault: &Fault| matches!(fault, Fault::Order(_, order) if order.starts_with("maintenance"));
        if keeps || plan.faults.iter().any(|timed| rests(&timed.fault)) {
            let why = "the configuration says that resources go on without quorum";
            settings.off.insert("minority-stops", why.into());
        }
    }

    fn judge(&self, plan: &Plan, seen: &[Observation], settings: &Settings) -> Option<String> {
        dc::two_decide(seen, settings)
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

    fn obstacle(&self, plan: &Plan, world: &World, picture: &Picture, _: usize) -> Option<String> {
        let at_rest = || shape(plan).at_rest(RSC, &world.nodes());
        disunion(world, picture).or_else(|| homeless(picture, at_rest())).or_else(|| {
            let nodes = world.nodes();
            let differs = |node: &&Node| picture.state(**node) != picture.state(nodes[0]);
            let other = nodes.iter().find(differs).or_else(|| {
                let digest = |node| world.core::<Telling>(node).map(Telling::digest);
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
    settings.off.insert("state", why.into());
}

/// What keeps the nodes from being one cluster in which one decides and has nothing to do.
fn disunion(world: &World, picture: &Picture) -> Option<String> {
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

/// What is not active on exactly one node.
fn homeless(picture: &Picture, at_rest: Vec<String>) -> Option<String> {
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

/// Timers that no plan reaches: no node has sbd, actions end before patience with them does,
/// and who loses the membership daemon ends.
const UNREACHABLE: &[(&str, &str)] = &[
    (CONTROLLER, "exit"),
    (CONTROLLER, "group"),
    (CONTROLLER, "leave"),
    (CONTROLLER, "names"),
    (CONTROLLER, "resend"),
    (CONTROLLER, "stuck"),
    (CONTROLLER, "watch"),
    (CONTROLLER, "watchdog"),
];
