//! Draws a live migration that overlapping faults interrupt. Random clusters rarely have one.

use pcmk_types::score::INFINITY;
use sansio::Rng;
use sansio::observe::Node;
use scenario::PowerMode;

use super::case::{Action, Case, Edit, Site, Software, Step, Target, Trigger, Which};
use super::config::{
    Config, Constraint, Location, NodeConfig, NodeKind, Order, Resource, Role, Verb, options,
};
use super::stack::KILLABLE;

/// The nodes by their parts in the migration.
struct Cast {
    source: Node,
    target: Node,
    other: Node,
}

pub(super) fn case(seed: u64) -> Case {
    let mut rng = Rng::new(seed).fork(4);
    let [source, target, other] = pick(&mut rng, &[[1, 2, 3], [2, 1, 3], [3, 2, 1]]).map(Node);
    let cast = Cast { source, target, other };
    let config = cluster(&mut rng, &cast);
    // Without the third node, the loss of either end also ends the quorum.
    let leave = Step(Trigger::Settled, Action::Run(Target::Node(other), Software::Nothing));
    let mut steps = Vec::from_iter(rng.chance(400).then_some(leave));
    steps.push(Step(Trigger::Settled, ban(source)));
    let broken = Action::BreakFencingS(PowerMode::Fail, rng.range(1, 20));
    let first = if rng.chance(600) { broken } else { Action::SetAttribute };
    steps.push(Step(Trigger::DuringVerb(Verb::MigrateTo), first));
    steps.push(Step(Trigger::AfterMs(rng.range(0, 30)), outage(&mut rng, &cast)));
    for _ in 0..rng.range(0, 2) {
        steps.push(Step(Trigger::AfterMs(rng.range(0, 6000)), disturbance(&mut rng, &cast)));
    }
    steps.push(Step(Trigger::Settled, Action::Repair));
    Case { seed, config, site: Site::default(), steps }
}

fn pick<T: Clone>(rng: &mut Rng, items: &[T]) -> T {
    rng.pick(items).expect("the list is not empty").clone()
}

fn vm() -> Which {
    Which::Id("vm".into())
}

fn ban(node: Node) -> Action {
    Action::Edit(Edit::Locate(vm(), Target::Node(node), Role::Started, -INFINITY))
}

/// A virtual machine, and sometimes a service that is ordered after it.
fn cluster(rng: &mut Rng, cast: &Cast) -> Config {
    let mut vm =
        Resource { meta: options([("allow-migrate", "true")]), ..Resource::primitive("vm") };
    vm.members[0].duration_ms = pick(rng, &[100, 100, 3000, 9000]);
    let prefer = |node, score| Constraint::Location(Location::new("vm", node, score));
    let node = |id| (Node(id), NodeConfig::new(Node(id), NodeKind::Cluster));
    let mut config = Config {
        nodes: (1..=3).map(node).collect(),
        resources: vec![vm],
        constraints: vec![prefer(cast.source, 100), prefer(cast.target, 50)],
        ..Config::default()
    };
    if rng.chance(300) {
        config.resources.push(Resource::primitive("app"));
        let order = Order::new((Verb::Start, "vm"), (Verb::Start, "app"));
        config.constraints.push(Constraint::Order(order));
    }
    for property in [("enable-startup-probes", "false"), ("no-quorum-policy", "freeze")] {
        if rng.chance(150) {
            config.properties.extend(options([property]));
        }
    }
    config
}

fn outage(rng: &mut Rng, cast: &Cast) -> Action {
    let node = Target::Node(pick(rng, &[cast.source, cast.source, cast.target, cast.other]));
    match rng.below(6) {
        0 => Action::Isolate(node),
        1 => Action::PowerOff(node),
        2 => Action::Kill(node, pick(rng, &KILLABLE)),
        _ => Action::FreezeMs(node, rng.range(1000, 13_000)),
    }
}

fn disturbance(rng: &mut Rng, cast: &Cast) -> Action {
    match rng.below(10) {
        0 => Action::Edit(Edit::ChangeService(vm())),
        1 => Action::Edit(Edit::ClearBans),
        2 => ban(cast.target),
        3 => Action::Refresh(vm(), Target::Node(pick(rng, &[cast.source, cast.target]))),
        4 => Action::Cleanup,
        5 => Action::Repair,
        6 => Action::Run(Target::Node(cast.target), Software::Nothing),
        7 => Action::Run(Target::Node(cast.other), Software::Everything),
        _ => outage(rng, cast),
    }
}
