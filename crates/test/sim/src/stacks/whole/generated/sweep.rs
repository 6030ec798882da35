//! The sweep: each fault at each action of a start, switchover, failover, migration and shutdown.

use std::sync::LazyLock;

use pcmk_types::ocf;
use pcmk_types::score::INFINITY;
use sansio::observe::Node;

use super::case::{Action, Case, Edit, Site, Software, Step, Target, Trigger, Which};
use super::config::{
    Colocation, Config, Constraint, Location, NodeConfig, NodeKind, Order, Resource, Role, Verb,
    options,
};
use super::driver::Driver;
use super::stack::KILLABLE;
use crate::TraceRetention;

/// This node is stopped before the operation, so that it can join during it.
const SPARE: Node = Node(5);

/// For each point of the sweep, the index of its operation and its fault.
static POINTS: LazyLock<Vec<(usize, Step)>> = LazyLock::new(points);

/// A mutant is active on one thread and can change an operation's actions. The points are counted
/// on a new thread, so that a seed selects the same point whichever thread asks first.
fn points() -> Vec<(usize, Step)> {
    std::thread::spawn(count_points).join().expect("the standard operations do not panic")
}

fn count_points() -> Vec<(usize, Step)> {
    let mut points = Vec::new();
    for (operation, case) in operations().iter().enumerate() {
        let mut driver = Driver::new(case, &case.config, TraceRetention::Hash);
        // An operation that fails by itself keeps the points of one action, which report that.
        let is_clean = driver.run(case).is_ok();
        let actions = driver.actions_before_step.last().filter(|_| is_clean);
        for index in 0..actions.copied().unwrap_or(1) {
            for trigger in [Trigger::DuringAction(index), Trigger::AfterAction(index)] {
                points.extend(faults().into_iter().map(|fault| (operation, Step(trigger, fault))));
            }
        }
    }
    points
}

pub(super) fn size() -> u64 {
    POINTS.len() as u64
}

/// Seeds 1 to [`size`] visit every point once, in an order that mixes the operations. Later
/// seeds repeat the points with other timing.
pub(super) fn case(seed: u64) -> Case {
    const PRIME: u64 = 1_000_003;
    let (round, position) = (seed.saturating_sub(1) / size(), seed % size());
    let index = usize::try_from(position * PRIME % size()).expect("it is less than a length");
    let (operation, fault) = &POINTS[index];
    let mut case = Case { seed: round, ..operations().swap_remove(*operation) };
    case.steps.extend([fault.clone(), Step(Trigger::Settled, Action::Repair)]);
    case
}

fn faults() -> Vec<Action> {
    let mut faults = vec![
        Action::SetAttribute,
        Action::ReplaceCib,
        Action::Refresh(Which::Acting, Target::Acting),
        Action::RefreshNode(Target::Acting),
        Action::Run(Target::Node(SPARE), Software::Everything),
        Action::Run(Target::Node(SPARE), Software::Corosync),
    ];
    faults.extend(["db", "vm"].map(|id| Action::Crash(Which::Id(id.into()), ocf::NOT_RUNNING)));
    for target in [Target::Dc, Target::Acting] {
        faults.extend([Action::PowerOff(target.clone()), Action::Isolate(target.clone())]);
        faults.extend(KILLABLE.map(|daemon| Action::Kill(target.clone(), daemon)));
    }
    faults
}

fn operations() -> Vec<Case> {
    let id = |id: &str| Which::Id(id.into());
    let ban =
        |rsc, role| Action::Edit(Edit::Locate(id(rsc), Target::Holder(id(rsc)), role, -INFINITY));
    let mut stopped = cluster();
    stopped.properties.extend(options([("stop-all-resources", "true")]));
    let operations = [
        (stopped, Action::Edit(Edit::Property("stop-all-resources", None))),
        (cluster(), ban("db", Role::Promoted)),
        (cluster(), Action::PowerOff(Target::Holder(id("db")))),
        (cluster(), ban("vm", Role::Started)),
        (cluster(), Action::Run(Target::Holder(id("db")), Software::Nothing)),
    ];
    let case = |(config, action)| {
        let steps = [Action::Run(Target::Node(SPARE), Software::Nothing), action];
        let steps = steps.map(|action| Step(Trigger::Settled, action)).into();
        Case { seed: 0, config, site: Site::default(), steps }
    };
    operations.map(case).into()
}

/// A replicated database with its address, and a virtual machine.
fn cluster() -> Config {
    let mut db = Resource::promotable("db");
    db.meta.extend(options([("notify", "true"), ("clone-max", "2")]));
    let vm = Resource { meta: options([("allow-migrate", "true")]), ..Resource::primitive("vm") };
    let mut resources = vec![db, Resource::primitive("ip"), vm];
    // An action outlasts an election, so a new DC meets it while it is pending.
    resources.iter_mut().for_each(|it| it.members[0].duration_ms = 16_000);
    let node = |id| (Node(id), NodeConfig::new(Node(id), NodeKind::Cluster));
    let with_primary =
        Colocation { with_role: Role::Promoted, ..Colocation::together("ip", "db-clone") };
    let mut constraints = vec![
        Constraint::Colocation(with_primary),
        Constraint::Order(Order::new((Verb::Promote, "db-clone"), (Verb::Start, "ip"))),
    ];
    constraints
        .extend([2, 3].map(|id| Constraint::Location(Location::new("db-clone", Node(id), 1))));
    Config {
        nodes: (1..=SPARE.0).map(node).collect(),
        rsc_defaults: options([("resource-stickiness", "100")]),
        resources,
        constraints,
        ..Config::default()
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn an_active_mutant_does_not_change_the_points() {
        let expected = super::points();
        sansio::mutant::set(Some("LRM-14/remove"));
        assert_ne!(super::count_points(), expected);
        assert_eq!(super::points(), expected);
    }
}
