//! Random faults on clusters with remote and guest nodes. The cluster nodes, their configuration
//! and their faults are those of [`WholeCampaign`].

mod faults;
mod mutants;
mod races;

use sansio::Rng;
use sansio::observe::{Node, Observation};
use scenario::ObservedState;
use scenario::checkers::Settings;

use super::faults::SECOND;
use super::{WholeCampaign, dc, misplaced_resource, routine};
use crate::campaign::{Plan, RSC, Recovery, Runner, Subject};
use crate::stacks::corosync::CLIENT;
use crate::stacks::whole::WholeStack;
use crate::stacks::whole::remotes::{self, Remotes};
use crate::{Stack, World};

/// The `remote` campaign: Corosync and Pacemaker with remote and guest nodes.
#[derive(Clone, Copy, Debug)]
pub struct RemoteCampaign;

/// By this time the cluster has connected to its remote nodes. One that leaves earlier is fenced,
/// because the cluster has never seen it.
const CONNECTED_NS: u64 = 10 * SECOND;

fn remotes(seed: u64) -> Remotes {
    Remotes::draw(&mut Rng::new(seed).fork(3121))
}

impl Subject for RemoteCampaign {
    fn name(&self) -> &'static str {
        "remote"
    }

    fn plan(&self, seed: u64, nodes: Option<u32>) -> Plan {
        let remotes = remotes(seed).nodes();
        let plan = super::plan(seed, nodes, |maker, shape| {
            if !races::is_drawn(seed) {
                return faults::draw(maker, shape, &remotes);
            }
            let draw = maker.rng.pick(races::ALL).copied().expect("there are some");
            let remote = maker.rng.pick(&remotes).copied().expect("there is a remote node");
            maker.length = 60 * SECOND;
            draw(maker, remote, CONNECTED_NS);
        });
        Plan { subject: &RemoteCampaign, ..plan }
    }

    fn runner(&self) -> Runner<'_> {
        Runner::Common(self)
    }

    fn shape(&self, plan: &Plan) -> String {
        format!("{}, {:?}", WholeCampaign.shape(plan), remotes(plan.seed))
    }

    fn runs_twice(&self, seed: u64) -> bool {
        WholeCampaign.runs_twice(seed)
    }

    fn stack(&self, plan: &Plan) -> Box<dyn Stack> {
        Box::new(WholeStack { remotes: remotes(plan.seed), ..super::whole(plan) })
    }

    fn faults(&self) -> &'static [&'static str] {
        FAULTS
    }

    fn mutants(&self) -> Vec<&'static str> {
        mutants::mutants()
    }

    fn mutant_plan(&self, mutant: &str, seed: u64) -> Plan {
        let remote = remotes(seed).nodes()[0];
        let plan = super::plan(seed, None, |maker, _| mutants::draw(maker, mutant, remote));
        Plan { subject: &RemoteCampaign, ..plan }
    }
}

impl Recovery for RemoteCampaign {
    fn settings(&self, plan: &Plan, settings: &mut Settings) {
        WholeCampaign.settings(plan, settings);
        let guest = |node| Some((remotes::container(node)?, node));
        settings.containers = remotes(plan.seed).nodes().into_iter().filter_map(guest).collect();
    }

    fn judge(&self, plan: &Plan, seen: &[Observation], settings: &Settings) -> Option<String> {
        dc::duplicate_dc(seen, settings)
            .or_else(|| dc::refused_action(seen))
            .or_else(|| routine::needless_fencing(plan, seen, CONNECTED_NS))
    }

    fn converge_ns(&self, plan: &Plan) -> u64 {
        WholeCampaign.converge_ns(plan)
    }

    fn heal(&self, world: &mut World) {
        self.nudge(world);
    }

    fn nudge(&self, world: &mut World) {
        for node in world.all_nodes() {
            world.order(node, CLIENT, "well").expect("the administrator is there");
        }
    }

    fn obstacle(
        &self,
        plan: &Plan,
        world: &World,
        picture: &ObservedState,
        healed: usize,
    ) -> Option<String> {
        let nodes = remotes(plan.seed).nodes();
        let at_rest = || {
            let mut all = super::shape(plan).expected_active(RSC, &world.all_nodes());
            all.extend(nodes.iter().copied().filter_map(remotes::container));
            all
        };
        WholeCampaign
            .obstacle(plan, world, picture, healed)
            .or_else(|| nodes.iter().find_map(|node| remote_node_problem(world, picture, *node)))
            .or_else(|| misplaced_resource(picture, at_rest()))
    }
}

/// What keeps a remote or guest node from having one connection and running its resource.
fn remote_node_problem(world: &World, picture: &ObservedState, node: Node) -> Option<String> {
    let hosts = world.connected_to(node);
    if hosts.len() != 1 {
        return Some(format!("{node} has connections from {hosts:?}"));
    }
    let service = remotes::service(node);
    let holders = picture.holders(&service);
    (holders != [node].into()).then(|| format!("{service} is active on {holders:?}"))
}

/// What a campaign must reach, as the world counts it.
const FAULTS: &[&str] = &[
    "fault: connection cut",
    "fault: connection host cut off",
    "fault: connection host frozen",
    "fault: connection host killed",
    "fault: connection host leaves",
    "fault: connection host loses a daemon",
    "fault: connection host has a paused daemon",
    "fault: daemon killed",
    "fault: daemon paused",
    "fault: node frozen",
    "fault: node killed",
    "fault: node leaves in good order",
    "fault: power switch fails",
    "fault: power switch hangs",
    "fault: start failed",
    "fault: stop failed",
    "guest: lost with its host",
    "guest: started",
    "guest: stopped",
    "order: move",
    "order: standby",
    "power: fenced",
    "power: remote node fenced",
    "stream: delivered late",
    "stream: dial timed out",
    "stream: established",
    "stream: refused",
    "stream: reset",
];
