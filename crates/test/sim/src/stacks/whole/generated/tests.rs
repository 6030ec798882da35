//! Plants a violation for each checker in the real stack. Most plants give the cluster another
//! configuration than the one that the checkers expect.

mod bundles;
mod constraints;
mod failures;
mod handovers;
mod ignored_failures;
mod maintenance;
mod regressions;
mod remotes;
mod tickets;

use crate::TraceRetention;
use pcmk_types::ocf::{NOT_RUNNING, UNKNOWN_ERROR};
use pcmk_types::score::INFINITY;
use sansio::observe::Node;
use scenario::PowerMode;

use self::regressions::regression_seeds;
use super::case::{Action, Case, Edit, Site, Software, Step, Target, Trigger, Which};
use super::check::Checker;
use super::config::{
    Colocation, Config, Constraint, Fencing, Location, NodeConfig, NodeKind, Op, Order, Resource,
    Role, Verb, options,
};
use super::driver::Driver;
use super::{draw, shrink};

/// The primitives `a` on n1 and `b` on n2, and the promotable clone `db`, on three nodes.
fn case(actions: &[Action]) -> Case {
    let node = |id| (Node(id), NodeConfig::new(Node(id), NodeKind::Cluster));
    let mut config = Config { nodes: (1..=3).map(node).collect(), ..Config::default() };
    config.resources =
        vec![Resource::primitive("a"), Resource::primitive("b"), Resource::promotable("db")];
    config.constraints = vec![locate("a", 1, 100), locate("b", 2, 100)];
    let steps = actions.iter().map(|action| Step(Trigger::Settled, action.clone())).collect();
    Case { seed: 1, config, site: Site::default(), steps }
}

fn locate(rsc: &str, node: u32, score: i32) -> Constraint {
    Constraint::Location(Location::new(rsc, Node(node), score))
}

fn set_meta(config: &mut Config, index: usize, name: &'static str, value: &str) {
    config.resources[index].meta.insert(name, value.into());
}

fn set_property(config: &mut Config, name: &'static str, value: &str) {
    config.properties.insert(name, value.into());
}

fn crash() -> Action {
    Action::Crash(Which::Id("a".into()), NOT_RUNNING)
}

const N1: Target = Target::Node(Node(1));

/// The checker that fails the run.
fn verdict(case: &Case, installed: &Config) -> Option<Checker> {
    Driver::new(case, installed, TraceRetention::Hash)
        .run(case)
        .err()
        .map(|violation| violation.checker)
}

fn assert_caught(checker: Checker, case: &Case, installed: &Config) {
    assert_eq!(verdict(case, &case.config), None, "without the plant for {checker:?}");
    assert_eq!(verdict(case, installed), Some(checker));
}

/// The cluster has a setting that the checkers do not know.
fn hidden(checker: Checker, actions: &[Action], change: impl Fn(&mut Config)) {
    let case = case(actions);
    let mut installed = case.config.clone();
    change(&mut installed);
    assert_caught(checker, &case, &installed);
}

/// The cluster lacks a setting that the checkers expect.
fn ignored(checker: Checker, change: impl Fn(&mut Config)) {
    let mut case = case(&[]);
    let installed = case.config.clone();
    change(&mut case.config);
    assert_caught(checker, &case, &installed);
}

#[test]
fn too_many_instances_and_promotions_are_caught() {
    ignored(Checker::InstanceCount, |it| set_meta(it, 2, "clone-max", "2"));
    hidden(Checker::InstanceCount, &[Action::PowerOff(N1)], |it| {
        set_meta(it, 0, "requires", "quorum");
    });
    hidden(Checker::PromotionCount, &[], |it| set_meta(it, 2, "promoted-max", "2"));
}

#[test]
fn false_missing_and_needless_fencings_are_caught() {
    let lying = case(&[Action::BreakFencingS(PowerMode::Lie, 60), Action::Isolate(N1)]);
    let steps = vec![lying.steps[0].clone(), Step(Trigger::AfterMs(0), lying.steps[1].1.clone())];
    assert_eq!(
        verdict(&Case { steps, ..lying.clone() }, &lying.config),
        Some(Checker::FencingResult)
    );
    ignored(Checker::Unfencing, |it| it.fencing = Fencing::Unfencing);
    hidden(Checker::NeedlessFencing, &[crash()], |it| {
        _ = it.op_defaults.insert("on-fail", "fence".into());
    });
}

#[test]
fn broken_constraints_are_caught() {
    for (checker, constraint) in [
        (Checker::Order, Constraint::Order(Order::starts("a", "b"))),
        (Checker::Colocation, Constraint::Colocation(Colocation::together("b", "a"))),
        (Checker::Ban, locate("a", 1, -INFINITY)),
        (Checker::Ticket, Constraint::Ticket { rsc: "a".into(), loss_policy: "stop" }),
    ] {
        ignored(checker, |it| it.constraints.push(constraint.clone()));
    }
    ignored(Checker::Notification, |it| set_meta(it, 2, "notify", "true"));
    ignored(Checker::Orphan, |it| it.remove_resource("b"));
    let others = [2, 3].map(|id| Action::Run(Target::Node(Node(id)), Software::Nothing));
    hidden(Checker::QuorumLoss, &others, |it| set_property(it, "no-quorum-policy", "freeze"));
}

#[test]
fn a_false_status_and_a_missing_monitor_are_caught() {
    let mut dying = case(&[crash()]);
    dying.steps[0].0 = Trigger::AfterMs(22_000);
    let mut unmonitored = dying.config.clone();
    unmonitored.resources[0].members[0].ops.clear();
    assert_caught(Checker::Status, &dying, &unmonitored);
    assert_caught(Checker::Monitor, &case(&[]), &unmonitored);
}

/// With this mutant, the graph keeps a stop that waits for one on the lost node.
#[cfg(debug_assertions)]
#[test]
fn a_false_prediction_is_caught() {
    let mut case = case(&[Action::PowerOff(N1)]);
    case.config.resources[2] = Resource::primitive("c");
    let orders = [Order::starts("a", "b"), Order::starts("b", "c")].map(Constraint::Order);
    case.config.constraints.extend(orders.into_iter().chain([locate("c", 1, 100)]));
    set_property(&mut case.config, "stonith-enabled", "false");
    set_property(&mut case.config, "shutdown-lock", "true");
    assert_eq!(verdict(&case, &case.config), None);
    sansio::mutant::set(Some("SCHED-40/remove"));
    let found = verdict(&case, &case.config);
    sansio::mutant::set(None);
    assert_eq!(found, Some(Checker::Prediction));
}

/// [SCHED-46] With this mutant, the failure of a monitor that is no longer configured is cleared
/// before the stop, and that aborts the recovery.
#[cfg(debug_assertions)]
#[test]
fn a_failure_that_is_cleared_too_early_is_caught() {
    let b = || Which::Id("b".into());
    let mut case =
        case(&[Action::Edit(Edit::ChangeInterval(b())), Action::Crash(b(), NOT_RUNNING)]);
    let members = ["a", "b", "c"].map(|id| Resource::primitive(id).members).concat();
    case.config.resources = vec![Resource { members, ..Resource::cloned("all") }];
    case.config.constraints.clear();
    set_property(&mut case.config, "stop-orphan-actions", "false");
    // The seed decides whether the clearing overtakes the stop.
    let mut found = Vec::new();
    for seed in 1..=4 {
        case.seed = seed;
        assert_eq!(verdict(&case, &case.config), None);
        sansio::mutant::set(Some("SCHED-46/remove"));
        found.push(verdict(&case, &case.config));
        sansio::mutant::set(None);
    }
    assert!(found.contains(&Some(Checker::Status)), "{found:?}");
}

/// [CTRL-40] The failed stop expires neither for the DC nor for the tools.
#[test]
fn the_tools_predict_no_start_after_a_failed_stop() {
    let a = || Which::Id("a".into());
    let mut case = case(&[
        Action::FailNext(a(), Verb::Stop, Some(UNKNOWN_ERROR)),
        Action::Edit(Edit::Locate(a(), N1, Role::Started, -INFINITY)),
    ]);
    set_property(&mut case.config, "stonith-enabled", "false");
    set_meta(&mut case.config, 0, "failure-timeout", "1s");
    assert_eq!(verdict(&case, &case.config), None);
}

#[test]
fn needless_outages_are_caught() {
    hidden(Checker::Availability, &[], |it| set_meta(it, 0, "target-role", "Stopped"));
    hidden(Checker::Availability, &[], |it| set_meta(it, 2, "target-role", "Unpromoted"));
    let mut sticky = case(&[crash()]);
    sticky.config.constraints.clear();
    set_meta(&mut sticky.config, 1, "resource-stickiness", "100");
    let mut ordered = sticky.config.clone();
    ordered.constraints.push(Constraint::Order(Order::starts("a", "b")));
    assert_caught(Checker::NeedlessStop, &sticky, &ordered);
}

/// [CTRL-73]
#[test]
fn a_complete_cluster_does_not_wait_for_a_dc() {
    let case = case(&[]);
    let mut installed = case.config.clone();
    set_property(&mut installed, "dc-deadtime", "1h");
    assert_eq!(verdict(&case, &installed), None);
}

#[test]
fn a_cluster_that_does_not_start_settle_or_stop_is_caught() {
    hidden(Checker::Membership, &[], |it| {
        set_property(it, "dc-deadtime", "1h");
        it.nodes.insert(Node(4), NodeConfig::new(Node(4), NodeKind::Cluster));
    });
    hidden(Checker::Convergence, &[], |it| {
        set_property(it, "start-failure-is-fatal", "false");
        let options = options([("timeout", "1ms")]);
        it.resources[0].members[0].ops.push(Op { verb: Verb::Start, interval_s: 0, options });
    });
    hidden(Checker::Shutdown, &[Action::StopCluster], |it| {
        let options = options([("start-delay", "10min")]);
        it.resources[0].members[0].ops.push(Op { verb: Verb::Stop, interval_s: 0, options });
    });
}

#[test]
fn a_failure_shrinks_to_a_minimal_case() {
    let mut cases = (1..).map(|seed| draw::case(seed, 4));
    let mut case = cases
        .find(|it| {
            it.config.resources.len() > 3
                && it.config.fencing == Fencing::Switch
                && it.config.properties.is_empty()
        })
        .unwrap();
    let lie = Step(Trigger::Settled, Action::BreakFencingS(PowerMode::Lie, 60));
    case.steps.splice(..0, [lie, Step(Trigger::AfterMs(0), Action::Isolate(N1))]);
    let fails = |it: &Case| {
        super::run(it, TraceRetention::Hash).fault.is_some_and(|it| it.name() == "FencingResult")
    };
    assert!(fails(&case));
    let shrink::Shrunk { case: small, recipe } = shrink::shrink(case.clone(), 100, fails);
    assert_eq!(shrink::replay(case.clone(), &recipe.join(",")).as_ref(), Some(&small));
    assert_eq!(shrink::replay(case, "99.0"), None);
    assert_eq!(
        (small.steps.len(), small.config.resources.len(), small.config.nodes.len()),
        (2, 1, 2)
    );
}

/// [CTRL-64] The failed monitor was started by the previous DC.
#[cfg(debug_assertions)]
#[test]
fn a_new_dc_cancels_a_monitor_that_has_only_a_failure_entry() {
    let mut case = case(&[
        Action::Crash(Which::Acting, pcmk_types::ocf::DEGRADED),
        Action::Kill(Target::Dc, super::stack::BASED),
        Action::Crash(Which::Acting, UNKNOWN_ERROR),
    ]);
    case.config.nodes.remove(&Node(3));
    case.config.resources = vec![Resource::promotable("db")];
    set_meta(&mut case.config, 0, "notify", "true");
    let ban = Location { role: Role::Promoted, ..Location::new("db-clone", Node(1), -INFINITY) };
    case.config.constraints = vec![Constraint::Location(ban)];
    case.seed = 680;
    assert_eq!(verdict(&case, &case.config), None);
    sansio::mutant::set(Some("CTRL-64/remove"));
    let found = verdict(&case, &case.config);
    sansio::mutant::set(None);
    assert_eq!(found, Some(Checker::Membership));
}

/// [SCHED-96] The fence device fails when n1 returns from its fencing, and then `b` fails on n2.
#[test]
fn a_node_that_cannot_be_unfenced_delays_no_recovery() {
    let mut case = case(&[Action::PowerOff(N1)]);
    case.steps.extend([
        Step(Trigger::InState("S_INTEGRATION"), Action::BreakFencingS(PowerMode::Fail, 150)),
        Step(Trigger::AfterMs(30_000), Action::Crash(Which::Id("b".into()), NOT_RUNNING)),
    ]);
    case.config.fencing = Fencing::Unfencing;
    let mut driver = Driver::new(&case, &case.config, TraceRetention::Hash);
    assert!(driver.run(&case).is_ok());
    let mut story = driver.story.iter().skip_while(|it| !it.ends_with("b fails on n2"));
    for line in ["start of b on n2 returns 0", "switches n1 on", "start of a on n1 returns 0"] {
        assert!(story.any(|it| it.ends_with(line)), "{line}: {:#?}", driver.story);
    }
}

/// [CLAIM-16]
#[test]
fn the_peers_of_a_fenced_instance_get_one_post_stop() {
    let other = Target::Node(Node(3));
    for action in [Action::Fence(Target::Dc), Action::Fence(other.clone()), Action::PowerOff(other)]
    {
        let mut case = case(std::slice::from_ref(&action));
        set_meta(&mut case.config, 2, "notify", "true");
        let mut driver = Driver::new(&case, &case.config, TraceRetention::Hash);
        assert!(driver.run(&case).is_ok(), "{action:?}");
        let while_down = driver.story.iter().skip_while(|it| !it.ends_with("loses power"));
        let while_down = while_down.take_while(|it| !it.ends_with("boots"));
        let sent = while_down.filter(|it| it.contains("post-stop of db") && it.ends_with("begins"));
        assert_eq!(sent.count(), 2, "{action:?}: {:#?}", driver.story);
    }
}

/// Seeds that have found a fault, each with its situation.
const RARE_SITUATIONS: &[(u64, &str)] = &[
    (100_078, "the failure of a connection expires"),
    (100_555, "a joining node brings a newer configuration"),
    (100_815, "[REM-12] a stop with on-fail=restart has no connection"),
    (101_554, "a remote node boots before its monitor fails"),
    (102_330, "[CTRL-68] a stop and the fencing fail without quorum"),
    (100_709, "[CLAIM-8] an upstream DC resigns while its start is pending"),
    (100_754, "[PLAN-4] a promoted remote node is lost without fencing"),
    (100_349, "[CLAIM-10] a promoted instance stops in another partition"),
    (104_704, "[PLAN-12] a migration's source is lost without fencing"),
    (110_122, "a new DC with a watchdog is never idle before a delayed promotion"),
    (110_389, "[FENCE-29] a node is fenced again while the first agent still runs"),
    (110_402, "[SCHED-60] the DC changes during a migrate_to"),
    (112_183, "[SCHED-52] a dependent without influence attracts a stopped group"),
    (112_567, "the last node fences itself, and its first level fails"),
    (114_491, "[SCHED-43] an interleaved instance prefers a full node"),
    (117_015, "[CTRL-40] a failed probe expires before its stop"),
    (122_595, "with clone-min, an interleaved instance outlasts the prerequisite on its node"),
    (122_967, "[FENCE-34] the CIB still shows the connection of a remote node being fenced"),
    (130_305, "[SCHED-63] an optional order precedes a mandatory set"),
    (131_434, "[MIGRATE-2] a migration from a remote node to its host is interrupted"),
    (132_337, "[SCHED-54] a reconnected remote node becomes empty during a move"),
    (132_395, "[SCHED-64] a migration is serialized after a start that cannot run"),
    (131_699, "[SCHED-39] a blocked group has capacity for its first member only"),
    (133_037, "[REM-17] a partition without quorum cannot host a remote node"),
    (133_792, "[SCHED-65] another host takes over a remote node without fencing"),
    (50_767_076_151, "[CLAIM-13] a node leaves and returns in one membership change"),
    (782_557_073_618, "[CLAIM-13] a later notification omits a lost instance"),
    (150_953, "[CLAIM-13] a node returns during its stop, before it is fenced"),
    (782_557_073_547, "[ATTR-24] a replaced CIB has an old record of an unfencing"),
    (170_448, "a node reboots before its watchdog fencing, and runs only Corosync yet"),
    (170_933, "[SCHED-74] a chain of orders passes through an interleaved clone"),
    (172_446, "[FENCE-21] a capable peer is lost before it is asked"),
    (173_738, "[PLAN-15] a migration's source thaws after the stop on its target"),
    (173_209, "[MIGRATE-3] a migrated instance is promoted after a restart for an edit"),
    (151_597, "a second fencing switches both feeds off before the node boots"),
    (365_450, "[REM-33] a previous host's monitor reports before the new host's probe"),
    (50_767_080_487, "[SCHED-66] the restart of a demoted instance is blocked"),
    (782_557_089_665, "[CLAIM-1] the DC is fenced during the stop on a migration's target"),
    (782_557_074_038, "[SCHED-69] a prerequisite's unfencing always fails"),
    (782_557_075_412, "[SCHED-68] a stop fails with migration-threshold=0"),
    (782_557_078_705, "[MIGRATE-1] a migration's target is lost, and the source is promoted"),
    (782_557_079_271, "[PLAN-9] a migration's target boots without Pacemaker"),
    (782_557_080_922, "[CLAIM-12] a new DC repeats a migrate_from after an edit"),
    (782_557_081_246, "[SCHED-67] the demotion of a dependent fails"),
    (782_557_081_308, "the executor is killed during the probe after a refresh"),
    (782_557_082_664, "[SCHED-15] a pending start meets clone-min"),
    (782_557_082_878, "[CLAIM-11] a refresh during an earlier controller's start"),
    (782_557_083_305, "a shutdown lock expires, and the placement changes"),
    (782_557_085_357, "[CTRL-34] a node exits during the transition after its shutdown"),
    (782_557_085_496, "[SCHED-70] an order repeats a promotion"),
    (782_557_088_128, "[SCHED-71] a resource migrates to a monitor of the Stopped role"),
    (782_557_088_207, "[SCHED-72] on-fail=standby and a monitor of the Stopped role"),
    (782_557_089_220, "[SCHED-73] the first run of a monitor fails"),
    (50_767_078_999, "[SCHED-39] a blocked dependent and an anti-colocation"),
    (367_923, "`why` explains an instance on a remote node whose connection cannot start"),
    (50_767_080_134, "[CTRL-79] a single node cannot fence itself for a lost ticket"),
    (50_767_080_677, "[SCHED-48] remove-after-stop and a move to a remote node"),
    (208_533, "[MIGRATE-6] an instance migrates while another one stops"),
    (
        412_098,
        "[PLAN-3] the report of an idle node overtakes its leave, and an old CIB is restored",
    ),
    (419_638, "[SCHED-151] no device can unfence, and a start waits for a promotion"),
    (404_047, "[SCHED-147] a probe finds a resource that a lost ticket freezes"),
    (214_927, "[CTRL-82] both partitions have changed the configuration once"),
    (219_911, "[SCHED-43] two unique instances share a node on which they have a negative score"),
    (212_169, "[SCHED-39] a move restarts a clone, which deletes its promotion scores"),
    (214_104, "[SCHED-91] the probe of a claim follows a demotion"),
    (214_589, "[CTRL-40] a demotion follows a failed start"),
    (225_734, "[MIGRATE-8] the migration of a cloned group's first member fails"),
    (226_741, "[SCHED-52] a switchover stops the sticky resource that has caused it"),
    (132_419, "[SCHED-53] an ignored failure expires before its monitor has run again"),
    (226_728, "a monitor raises a promotion score during a transition-delay"),
    (226_801, "[BASED-2] a node with a newer CIB waits to join during a start"),
    (228_698, "[SCHED-97] an unfencing aborts the restart of its changed device"),
    (230_448, "[VQ-17] an old status is restored after a clean shutdown of Pacemaker"),
    (230_815, "[CLAIM-10] a post-stop is owed for one of a node's unique instances"),
    (233_182, "[CLAIM-17] a demotion and the stop after it fail without fencing"),
    (235_221, "[SCHED-99] requires=nothing on a member that cannot be fenced"),
    (237_119, "[SCHED-46] the parameters of a failed resource change while its stop is blocked"),
    (222_353, "[VQ-17] Corosync starts alone after a clean shutdown, beside a rebooted node"),
    (230_955, "[SCHED-100] a frozen resource keeps a connection on a host that shuts down"),
    (248_931, "[SCHED-78] an abort precedes the fencing of an unseen remote node"),
    (254_787, "[MIGRATE-9] a migration fails with stop_unexpected"),
    (262_104, "[CTRL-34] a new DC knows only the shutdown request of a lost node"),
    (266_483, "a refresh follows a migration whose source has stopped and started again"),
    (267_675, "[PLAN-2] a ban follows the erasure of a remote node's history"),
    (251_082, "[FENCE-33, SCHED-102] a watchdog resets a node that then boots only Corosync"),
    (264_988, "[SCHED-101] a clone is colocated with a group that has a one-way order"),
    (272_541, "[SCHED-103] a partition without quorum would unfence remote nodes endlessly"),
    (275_107, "[SCHED-39] a one-way order blocks the move of a promoted instance"),
    (277_012, "[PLAN-15] the remote target of an interrupted migration is disconnected"),
    (280_443, "[SCHED-104] the stop of a guest's container fails without fencing"),
    (284_179, "[SCHED-53] a failure is overdue while its node cannot be fenced"),
    (376_389, "[SCHED-52] a switchover stops the instances whose scores have caused it"),
    (376_986, "[CLAIM-17] the stop of an unpromoted instance reports the promoted role"),
    (285_127, "[SCHED-52] a move is aborted, and the resource returns before its dependent starts"),
    (285_235, "[CLAIM-10] the post-stop of a fencing precedes that of a restart"),
    (307_319, "[SCHED-108] a node in maintenance shuts down with a failed resource"),
    (328_573, "[REM-29] a guest is lost during its probes"),
    (344_950, "[SCHED-22] the second instance on a node is the promoted one"),
    (428_526, "[MIGRATE-2] a failed migration's target has a monitor of the stopped role"),
    (348_384, "an owed notification waits for a probe behind a moving connection"),
    (287_561, "[CLAIM-18] a resource is deleted between a refresh and its probe"),
    (209_875, "[SCHED-56] a node is fenced while a cloned group starts"),
    (355_332, "[SCHED-39] the ban of a dependent moves its prerequisite"),
    (406_336, "[SCHED-152] a new DC moves a connection during a stop on its node"),
    (423_842, "[CTRL-95] the CIB is replaced with a copy from before a join"),
    (424_315, "[SCHED-43] an optional primary fills the only node of a dependent"),
    (50_767_073_226, "the only other member runs no Pacemaker, so a fencing fails"),
    (50_767_073_531, "[CLAIM-10] a start outlives the executor and the controller"),
    (50_767_074_748, "[SCHED-61] a stop is blocked with remove-after-stop"),
    (50_767_075_085, "on-fail=ignore hides the loss of a remote node until a refresh"),
    (50_767_076_059, "[SCHED-62] a clone's stop on a lost node is blocked"),
    (50_767_077_003, "[CTRL-69] a node has rebooted since it reported that it kept quorum"),
];

regression_seeds!(the_guarantees_hold_in_rare_situations, draw::case, RARE_SITUATIONS);

#[test]
fn the_guarantees_hold_for_interrupted_migrations() {
    for (seed, situation) in [
        (77, "[CLAIM-12] the target refuses a migrate_from during a join, after an edit"),
        (623, "[CLAIM-12] the target's controller restarts before an edit"),
        (1536, "[CLAIM-14] the source stops while the target is lost, and a join follows"),
        (1642, "[MIGRATE-4] a probe replaces the stop on the source, and the target is fenced"),
        (1864, "[CTRL-80] the target is a new DC, and shuts down"),
        (1960, "[CTRL-80] the target shuts down while the fencing of the source fails"),
        (2156, "[CTRL-80] a new DC chooses another target"),
        (3404, "[PLAN-15] the source's controller restarts, and the target shuts down"),
        (3728, "[CTRL-81] a node with a newer CIB joins, and probes are disabled"),
        (7537, "[CLAIM-12] all of the target's daemons restart before an edit"),
    ] {
        let case = super::moves::plain_migration(seed);
        assert_eq!(verdict(&case, &case.config), None, "{situation}");
    }
}

/// [CLAIM-14] Only the source's claim shows that the migration is still running.
#[test]
fn a_migration_is_found_after_both_ends_have_lost_its_entries() {
    let (vm, target) = (Which::Id("a".into()), Target::Node(Node(2)));
    let ban = |node| Action::Edit(Edit::Locate(vm.clone(), node, Role::Started, -INFINITY));
    let restart = |node| Action::Kill(node, "pacemaker-controld");
    let refresh = |node| Action::Refresh(vm.clone(), node);
    for erasures in [
        vec![refresh(target.clone())],
        vec![refresh(target.clone()), refresh(N1)],
        vec![restart(target.clone())],
    ] {
        let mut case = case(&[ban(N1)]);
        case.config.resources.truncate(1);
        case.config.resources[0].members[0].duration_ms = 16_000;
        case.config.constraints = vec![locate("a", 1, 100), locate("a", 2, 50)];
        set_meta(&mut case.config, 0, "allow-migrate", "true");
        let faults = erasures.into_iter().chain([ban(target.clone()), restart(N1)]);
        case.steps.extend(faults.map(|fault| Step(Trigger::AfterMs(2000), fault)));
        assert_eq!(verdict(&case, &case.config), None, "{case}");
    }
}

regression_seeds!(
    forecasts_hold_in_rare_situations,
    draw::forecast_case,
    [
        (5010, "a remote connection in maintenance"),
        (5047, "[CTRL-74] a fenced node in maintenance"),
        (5112, "[SCHED-16] an order restarts a promoted instance"),
        (6102, "a promoted instance without a monitor is reloaded"),
        (6448, "[SCHED-59] the target of a migration restarts"),
        (6516, "a deleted clone loses its promoted instance"),
        (6048, "a fenced remote node has returned unnoticed"),
        (194_900, "[SCHED-54] attempts to reach a dead remote node without fencing"),
        (198_853, "[SCHED-54] the next attempt is made from a busy host"),
        (198_893, "a guest is unfenced before its container starts"),
        (201_490, "[SCHED-105] two unique instances would swap their nodes"),
        (7035, "a remote node connects between a demotion and a promotion"),
        (6196, "[CTRL-72] remove-after-stop aborts the migration of a group"),
        (6007, "an unmanaged clone still runs with its old parameters"),
        (6039, "[SCHED-52] a promotion would move back and forth"),
        (100_185, "a guest's host fails without fencing"),
        (100_251, "[SCHED-21] an instance starts while its promotion is blocked"),
        (100_270, "remove-after-stop aborts the move of a chain"),
        (100_365, "[SCHED-42] a promoted remote node dies without fencing"),
        (100_503, "[PLAN-9] a resource migrates off a standby node and is deleted"),
        (6428, "four nodes try to reach a dead remote node without fencing"),
        (6556, "another host reconnects a remote node before sbd resets it"),
        (112_063, "[SCHED-48] a promotable clone restarts with remove-after-stop"),
        (112_412, "remove-after-stop aborts a transition during a demotion"),
        (115_388, "the attempts to reach a dead remote node move another connection"),
        (115_389, "a transition waits for the first monitor of a guest's container"),
        (115_483, "slow agents outlast the wait of a cluster that need not settle"),
        (115_621, "no node may use the device that an unfencing needs"),
        (117_121, "a clone that clone-node-max makes unique loses an instance"),
        (117_359, "a remote node's fail count aborts its recovery"),
        (118_135, "attempts to reach a dead remote node put their hosts in standby"),
        (119_064, "an edit that makes one resource require unfencing restarts the others"),
        (119_081, "the result of a slow first monitor has not reached the DC yet"),
    ]
);

/// [VQ-17, PLAN-1]
#[test]
fn a_guest_arrives_on_a_node_whose_pacemaker_has_shut_down() {
    let case = super::moves::migration(241_567);
    assert_eq!(verdict(&case, &case.config), None);
}

/// [MIGRATE-12, PLAN-22]
#[test]
fn the_guarantees_hold_for_a_migration_to_a_target_that_has_only_a_claim() {
    for seed in [266_022, 268_299] {
        let case = super::moves::migration(seed);
        assert_eq!(verdict(&case, &case.config), None, "{seed}");
    }
}

/// [PLAN-14] The seed's `on-fail=standby` would exempt the forecast from the comparison.
#[test]
fn resources_leave_a_remote_node_that_is_retried_endlessly() {
    let seed = 118_135;
    let mut case = draw::forecast_case(seed, draw::node_count(seed));
    assert_eq!(case.config.op_defaults.remove("on-fail").as_deref(), Some("standby"));
    assert_eq!(verdict(&case, &case.config), None);
}

#[test]
fn a_forecast_has_the_reset_of_a_remote_node_whose_host_fails() {
    let far = Node(101);
    for host in 1..=3 {
        let mut case = case(&[Action::PowerOff(Target::Node(Node(host)))]);
        case.site.traits.insert(super::case::Trait::Forecast);
        case.config.fencing = Fencing::Watchdog;
        set_property(&mut case.config, "stonith-watchdog-timeout", "30s");
        case.config.nodes.insert(far, NodeConfig::new(far, NodeKind::Remote { reconnect_s: 20 }));
        case.config.resources.truncate(1);
        case.config.constraints = vec![locate("a", far.0, 500)];
        assert_eq!(verdict(&case, &case.config), None, "n{host}");
    }
}
