//! Draws a cluster with monitored services, and several faults that may overlap.

use pcmk_types::ocf;
use pcmk_types::score::INFINITY;
use sansio::Rng;
use sansio::observe::Node;
use scenario::PowerMode;

use crate::stacks::whole::generated::case::{
    Action, Case, Edit, Site, Software, Step, Target, Trait, Trigger, Which,
};
use crate::stacks::whole::generated::config::{
    Colocation, Config, Constraint, Location, Member, NodeConfig, NodeKind, Order, Primitive,
    Resource, Role, Verb, options,
};
use crate::stacks::whole::generated::stack::KILLABLE;

pub(in super::super) fn case(seed: u64, nodes: u32) -> Case {
    let mut rng = Rng::new(seed).fork(3);
    let mut config = cluster(&mut rng, nodes.clamp(2, 5));
    add_remote_node(&mut Rng::new(seed).fork(4), &mut config);
    let mut steps = Vec::new();
    for _ in 0..rng.range(2, 3) {
        add_fault(&mut rng, &config, Trigger::Settled, &mut steps);
        if rng.chance(400) {
            let trigger = match rng.chance(500) {
                true => Trigger::AfterMs(rng.range(0, 15_000)),
                false => Trigger::DuringAction(pick(&mut rng, &[0, 1, 2])),
            };
            add_fault(&mut rng, &config, trigger, &mut steps);
        }
        steps.extend([Action::Repair, Action::Cleanup].map(|it| Step(Trigger::Settled, it)));
    }
    let mut site = Site { traits: [Trait::Totem, Trait::Timeline].into(), ..Site::default() };
    for drawn in [Trait::SlowRespawn, Trait::SlowScheduler, Trait::AgentsSetAttributes] {
        site.traits.extend(rng.chance(200).then_some(drawn));
    }
    Case { seed, config, site, steps }
}

fn pick<T: Clone>(rng: &mut Rng, items: &[T]) -> T {
    rng.pick(items).expect("the list is not empty").clone()
}

/// A replicated database with its address, a group and a clone.
fn cluster(rng: &mut Rng, nodes: u32) -> Config {
    let members = ["fs", "web"].map(Primitive::new).into();
    let group = Resource { members, ..Resource::primitive("shop") };
    let mut resources = vec![
        Resource::promotable("db"),
        Resource::primitive("ip"),
        group,
        Resource::cloned("proxy"),
    ];
    for member in resources.iter_mut().flat_map(|it| &mut it.members) {
        member.duration_ms = pick(rng, &[50, 500, 3000]);
    }
    let with_primary =
        Colocation { with_role: Role::Promoted, ..Colocation::together("ip", "db-clone") };
    let node = |id| (Node(id), NodeConfig::new(Node(id), NodeKind::Cluster));
    Config {
        nodes: (1..=nodes).map(node).collect(),
        rsc_defaults: options([("resource-stickiness", pick(rng, &["0", "100"]))]),
        resources,
        constraints: vec![
            Constraint::Colocation(with_primary),
            Constraint::Order(Order::new((Verb::Promote, "db-clone"), (Verb::Start, "ip"))),
        ],
        ..Config::default()
    }
}

/// Gives some clusters a remote or guest node, which the group prefers.
fn add_remote_node(rng: &mut Rng, config: &mut Config) {
    let (node, kind) = match rng.below(8) {
        0 => (Node(101), NodeKind::Remote { reconnect_s: 0 }),
        1 => (Node(111), NodeKind::Guest { container: "box".into() }),
        _ => return,
    };
    let entry = NodeConfig::new(node, kind);
    if let NodeKind::Guest { container } = &entry.kind {
        let meta = options([("remote-node", &entry.name), ("allow-migrate", "false")]);
        config.resources.push(Resource { meta, ..Resource::primitive(container) });
    }
    config.nodes.insert(node, entry);
    config.constraints.push(Constraint::Location(Location::new("shop", node, 1000)));
}

fn add_fault(rng: &mut Rng, config: &Config, trigger: Trigger, steps: &mut Vec<Step>) {
    let primitives: Vec<&str> = config.members().map(Member::id).collect();
    let which = Which::Id(pick(rng, &primitives).to_owned());
    let any = Target::Node(pick(rng, &config.cluster_nodes().collect::<Vec<_>>()));
    let holder = Target::Holder(which.clone());
    let target = pick(rng, &[Target::Dc, holder.clone(), any]);
    let crash = Action::Crash(which.clone(), pick(rng, &[ocf::NOT_RUNNING, ocf::UNKNOWN_ERROR]));
    let actions = match rng.below(13) {
        0 | 1 => vec![Action::PowerOff(target)],
        2 | 3 => vec![Action::Isolate(target)],
        4 => vec![Action::FreezeMs(target, rng.range(1000, 30_000))],
        5 => vec![Action::Kill(target, pick(rng, &KILLABLE))],
        6 | 7 => vec![crash],
        8 => {
            let verb = pick(rng, &[Verb::Start, Verb::Stop]);
            vec![
                Action::FailNext(which, verb, rng.chance(800).then_some(ocf::UNKNOWN_ERROR)),
                crash,
            ]
        }
        9 => {
            let failure = Action::BreakFencingS(PowerMode::Fail, rng.range(5, 40));
            vec![failure, Action::PowerOff(target)]
        }
        10 => vec![Action::Fence(target)],
        11 => vec![Action::Run(target, Software::Nothing)],
        _ => vec![Action::Edit(Edit::Locate(which, holder, Role::Started, -INFINITY))],
    };
    let triggers = std::iter::once(trigger).chain(std::iter::repeat(Trigger::AfterMs(0)));
    steps.extend(triggers.zip(actions).map(|(trigger, action)| Step(trigger, action)));
}
