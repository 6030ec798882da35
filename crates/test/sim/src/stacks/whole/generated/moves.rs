//! Draws the move of one resource, and overlapping faults that interrupt it. The steps of a random
//! cluster rarely overlap that closely.

use pcmk_types::ocf;
use pcmk_types::score::INFINITY;
use sansio::Rng;
use sansio::observe::Node;
use scenario::PowerMode;

use super::case::{Action, Case, Edit, Site, Software, Step, Target, Trait, Trigger, Which};
use super::config::{
    Colocation, Config, Constraint, Fencing, Location, NodeConfig, NodeKind, Order, Resource, Role,
    Verb, options,
};
use super::stack::KILLABLE;

const REMOTE: Node = Node(101);
const GUEST: Node = Node(111);
const TRAITS: [Trait; 6] = [
    Trait::BootsInto(Software::Corosync),
    Trait::LateFenceAgent,
    Trait::SlowRespawn,
    Trait::SlowScheduler,
    Trait::SlowMessages,
    Trait::RacingAgents,
];

/// A role of a resource that leaves its node, in a cluster of three.
struct Move {
    rng: Rng,
    rsc: &'static str,
    role: Role,
    source: Node,
    target: Node,
    other: Node,
}

/// The live migration of a virtual machine, sometimes with a guest node in it.
pub(super) fn migration(seed: u64) -> Case {
    let mut rng = Rng::new(seed).fork(6);
    if rng.chance(300) { guest_migration(seed, rng) } else { plain_migration(seed) }
}

pub(super) fn plain_migration(seed: u64) -> Case {
    let (drawn, config) = virtual_machine(seed);
    drawn.case(seed, config, Trigger::DuringVerb(Verb::MigrateTo))
}

/// A machine that can migrate, sometimes with a service that is ordered after it.
fn virtual_machine(seed: u64) -> (Move, Config) {
    let mut drawn = Move::new(Rng::new(seed).fork(4), "vm", Role::Started);
    let vm = Resource { meta: options([("allow-migrate", "true")]), ..Resource::primitive("vm") };
    let mut config = drawn.cluster(vm);
    if drawn.rng.chance(300) {
        config.resources.push(Resource::primitive("app"));
        let order = Order::new((Verb::Start, "vm"), (Verb::Start, "app"));
        config.constraints.push(Constraint::Order(order));
    }
    (drawn, config)
}

fn guest_migration(seed: u64, mut rng: Rng) -> Case {
    let (drawn, mut config) = virtual_machine(seed);
    add_guest(&mut config, rng.chance(200));
    let action = *rng.pick(&[0, 0, 1, 2]).expect("the list is not empty");
    let moment = if rng.chance(500) { Trigger::DuringAction } else { Trigger::AfterAction };
    let mut case = drawn.case(seed, config, moment(action));
    if rng.chance(300) {
        case.site.traits.insert(Trait::KeepsGuest);
        let at = case.steps.iter().position(|step| step.0 == moment(action));
        case.steps.truncate(at.expect("the first fault is at that moment"));
        case.steps.retain(|step| matches!(step.1, Action::Edit(_)));
        case.steps.push(Step(moment(action), Action::SetAttribute));
    } else if rng.chance(300) {
        let verb = if rng.chance(500) { Verb::MigrateTo } else { Verb::MigrateFrom };
        let failure = Action::FailNext(Which::Id("vm".into()), verb, Some(ocf::UNKNOWN_ERROR));
        case.steps.insert(0, Step(Trigger::Settled, failure));
    }
    case
}

/// Makes the virtual machine a guest node, which runs a service and a promoted instance.
fn add_guest(config: &mut Config, reconnects: bool) {
    let entry = NodeConfig::new(GUEST, NodeKind::Guest { container: "vm".into() });
    config.resources[0].meta.extend(options([("remote-node", &*entry.name)]));
    config.resources[0].meta.extend(reconnects.then(|| ("remote-allow-migrate", "false".into())));
    config.nodes.insert(GUEST, entry);
    config.resources.extend([Resource::primitive("web"), Resource::promotable("db")]);
    let promoted = Location { role: Role::Promoted, ..Location::new("db-clone", GUEST, 100) };
    let locations = [Location::new("web", GUEST, 100), promoted];
    config.constraints.extend(locations.map(Constraint::Location));
}

/// The move of a database, or the switchover of a replicated one, with its address. One end may be
/// a remote node, and the machines and the fencing vary.
pub(super) fn switchover(seed: u64) -> Case {
    let mut rng = Rng::new(seed).fork(5);
    let (mut db, role, verb) = match rng.chance(500) {
        true => (Resource::promotable("db"), Role::Promoted, Verb::Promote),
        false => (Resource::primitive("db"), Role::Started, Verb::Start),
    };
    if role == Role::Started && rng.chance(500) {
        db.meta.extend(options([("allow-migrate", "true")]));
    }
    let mut drawn = Move::new(rng, "db", role);
    match drawn.rng.below(6) {
        0 => drawn.source = REMOTE,
        1 => drawn.target = REMOTE,
        _ => {}
    }
    let id = db.id.clone();
    let mut config = drawn.cluster(db);
    config.resources.push(Resource::primitive("ip"));
    config.constraints.extend([
        Constraint::Colocation(Colocation { with_role: role, ..Colocation::together("ip", &id) }),
        Constraint::Order(Order::new((verb, &id), (Verb::Start, "ip"))),
    ]);
    let action = drawn.pick(&[0, 1, 2, 3]);
    let moment = drawn.pick(&[Trigger::DuringAction(action), Trigger::AfterAction(action)]);
    config.fencing =
        drawn.pick(&[Fencing::Switch, Fencing::Switch, Fencing::Unfencing, Fencing::Watchdog]);
    if config.fencing.has_watchdog() {
        config.properties.extend(options([("stonith-watchdog-timeout", "10s")]));
    }
    let traits = TRAITS.into_iter().filter(|_| drawn.rng.chance(120)).collect();
    Case { site: Site { traits, ..Site::default() }, ..drawn.case(seed, config, moment) }
}

impl Move {
    fn new(mut rng: Rng, rsc: &'static str, role: Role) -> Self {
        let nodes = rng.pick(&[[1, 2, 3], [2, 1, 3], [3, 2, 1]]).expect("the list is not empty");
        let [source, target, other] = nodes.map(Node);
        Self { rng, rsc, role, source, target, other }
    }

    fn pick<T: Clone>(&mut self, items: &[T]) -> T {
        self.rng.pick(items).expect("the list is not empty").clone()
    }

    fn which(&self) -> Which {
        Which::Id(self.rsc.into())
    }

    fn ban(&self, node: Node) -> Action {
        Action::Edit(Edit::Locate(self.which(), Target::Node(node), self.role, -INFINITY))
    }

    fn cluster(&mut self, mut resource: Resource) -> Config {
        resource.members[0].duration_ms = self.pick(&[100, 100, 3000, 9000]);
        let prefer = |(node, score)| {
            let location = Location::new(&resource.id, node, score);
            Constraint::Location(Location { role: self.role, ..location })
        };
        let node = |id| match id {
            REMOTE => (id, NodeConfig::new(id, NodeKind::Remote { reconnect_s: 0 })),
            _ => (id, NodeConfig::new(id, NodeKind::Cluster)),
        };
        Config {
            nodes: [Node(1), Node(2), Node(3), self.source, self.target].map(node).into(),
            constraints: [(self.source, 100), (self.target, 50)].map(prefer).into(),
            resources: vec![resource],
            ..Config::default()
        }
    }

    /// Bans the role from its node, and begins the faults at `moment`.
    fn case(mut self, seed: u64, mut config: Config, moment: Trigger) -> Case {
        for property in [("enable-startup-probes", "false"), ("no-quorum-policy", "freeze")] {
            if self.rng.chance(150) {
                config.properties.extend(options([property]));
            }
        }
        // Without the third node, the loss of either end also ends the quorum.
        let leave = Action::Run(Target::Node(self.other), Software::Nothing);
        let mut steps =
            Vec::from_iter(self.rng.chance(400).then_some(Step(Trigger::Settled, leave)));
        steps.push(Step(Trigger::Settled, self.ban(self.source)));
        let broken = Action::BreakFencingS(PowerMode::Fail, self.rng.range(1, 20));
        steps.push(Step(moment, if self.rng.chance(600) { broken } else { Action::SetAttribute }));
        steps.push(Step(Trigger::AfterMs(self.rng.range(0, 30)), self.outage()));
        for _ in 0..self.rng.range(0, 2) {
            steps.push(Step(Trigger::AfterMs(self.rng.range(0, 6000)), self.disturbance()));
        }
        steps.push(Step(Trigger::Settled, Action::Repair));
        Case { seed, config, site: Site::default(), steps }
    }

    fn outage(&mut self) -> Action {
        let node = Target::Node(self.pick(&[self.source, self.source, self.target, self.other]));
        match self.rng.below(6) {
            0 => Action::Isolate(node),
            1 => Action::PowerOff(node),
            2 => Action::Kill(node, self.pick(&KILLABLE)),
            _ => Action::FreezeMs(node, self.rng.range(1000, 13_000)),
        }
    }

    fn disturbance(&mut self) -> Action {
        match self.rng.below(10) {
            0 => Action::Edit(Edit::ChangeService(self.which())),
            1 => Action::Edit(Edit::ClearBans),
            2 => self.ban(self.target),
            3 => {
                Action::Refresh(self.which(), Target::Node(self.pick(&[self.source, self.target])))
            }
            4 => Action::Cleanup,
            5 => Action::Repair,
            6 => Action::Run(Target::Node(self.target), Software::Nothing),
            7 => Action::Run(Target::Node(self.other), Software::Everything),
            _ => self.outage(),
        }
    }
}
