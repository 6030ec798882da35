//! Long uptimes, and counters that wrap (`docs/spec/counters.md`).

use cib::Operation;
use ha_xml::patchset::Version;
use ha_xml::{Form, NodeRef};
use pcmk_proto::cib::session::Call;
use pcmk_types::ocf;
use sansio::observe::Node;

use super::{Driver, Wait};
use crate::stacks::whole::CONTROLLER;
use crate::stacks::whole::generated::case::{
    Action, Case, Edit, Site, Software, Target, Trait, Trigger, Which,
};
use crate::stacks::whole::generated::check::{Status, Violation};
use crate::stacks::whole::generated::config::{
    Config, Constraint, Location, NodeConfig, NodeKind, Resource, Role, SECOND,
};
use crate::{TraceRetention, campaign};

/// No fault hits this node before the final failover.
const SURVIVOR: Node = Node(1);
const REMOTE: Node = Node(101);
const HOUR: u64 = 3_600 * SECOND;
const DAY: u64 = 24 * HOUR;
/// This includes the simulated disks, which never free a deleted file.
const MAX_MEMORY_GROWTH_KIB: u64 = 64 << 10;

/// The counters that routine work must take across their wraps, by the file that increments them.
const ROUTINE_COUNTERS: &[(&str, &[&str])] = &[
    ("totem/src/ring/circulation.rs", &["message sequence", "token sequence"]),
    ("totem/src/ring/operational.rs", &["sender's message number"]),
    ("totem/src/ring/sort_queue.rs", &["aru"]),
    ("controld/src/dc/join.rs", &["join ID"]),
    ("controld/src/dc/transition.rs", &["transition number"]),
    ("controld/src/links/cib.rs", &["call ID"]),
    ("controld/src/links/fencer.rs", &["call ID"]),
    ("controld/src/links/ipc.rs", &["request ID"]),
    ("controld/src/local_resources/link.rs", &["request ID"]),
    ("controld/src/remote/stream.rs", &["message ID"]),
    ("controld/src/runtime.rs", &["reference"]),
    ("execd/src/daemon.rs", &["call ID"]),
    ("execd/src/daemon/fencer.rs", &["request ID", "call ID"]),
    ("fenced/src/engine/operation/finish.rs", &["broadcast count"]),
    ("messaging/src/cpg/group.rs", &["message ID"]),
    ("messaging/src/election/mod.rs", &["election ID", "reference"]),
    ("messaging/src/ipc/clients.rs", &["event ID"]),
    ("pcmk-proto/src/cib/session.rs", &["call ID", "request ID"]),
    ("schedulerd/src/daemon.rs", &["transition number"]),
];
/// Only the stack `remote` has a client behind the proxy.
const PROXY_COUNTERS: &[(&str, &[&str])] = &[("controld/src/remote/proxy.rs", &["request ID"])];

#[test]
fn two_rounds_of_routine_work() {
    stay_up(&cluster(1, 60), 2, 300 * SECOND);
}

#[test]
#[ignore = "long: simulates a year"]
fn a_year() {
    let growth_kib = stay_up(&cluster(1, 300), 27, DAY);
    assert!(growth_kib < MAX_MEMORY_GROWTH_KIB, "memory grew by {growth_kib} KiB");
}

/// A count of milliseconds exceeds 32 bits after 49.7 days.
#[test]
#[ignore = "long: simulates eight weeks"]
fn eight_weeks_with_a_remote_node() {
    let growth_kib = stay_up(&with_remote_node(cluster(1, 300)), 4, DAY);
    assert!(growth_kib < MAX_MEMORY_GROWTH_KIB, "memory grew by {growth_kib} KiB");
}

#[test]
fn counters_wrap_during_routine_work() {
    for headroom in [0, 25] {
        start_near_limits(headroom);
        let mut case = with_remote_node(cluster(headroom.into(), 10));
        case.site.traits.insert(Trait::Totem);
        let mut driver = start(&case);
        driver.run_round(0);
        driver.fail_over();
    }
    assert_wrapped(ROUTINE_COUNTERS);
}

#[test]
fn call_ids_of_a_resource_increase_across_the_wrap() {
    start_near_limits(40);
    let mut driver = start(&cluster(1, 10));
    let mut last = 0;
    for _ in 0..15 {
        driver.perform(&Action::Crash(Which::Id("web".into()), ocf::NOT_RUNNING));
        let entries = driver
            .survivor_cib()
            .descendants()
            .filter(|it| it.attr("operation_key") == Some("web_start_0"));
        let call = entries.filter_map(|it| it.attr("call-id")?.parse::<i32>().ok()).max().unwrap();
        assert!(call > last, "call {call} follows call {last}");
        last = call;
    }
    assert!(last > 1 << 29, "the executor's counter has not wrapped");
}

#[test]
#[ignore = "long: a full campaign"]
fn counters_wrap_in_random_clusters() {
    let mut failures = Vec::new();
    for stack in ["corosync", "knet", "fencer", "whole", "remote", "generated"] {
        let subject = crate::stacks::find(stack).expect("the stack exists");
        for seed in 1..=40_u32 {
            start_near_limits(seed * seed / 8);
            let run = campaign::run(&subject.plan(seed.into(), None), TraceRetention::Hash);
            failures.extend(run.fault.map(|fault| (stack, seed, fault)));
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
    assert_wrapped(&[ROUTINE_COUNTERS, PROXY_COUNTERS].concat());
}

#[test]
fn the_cib_version_carries() {
    let mut driver = start(&cluster(1, 10));
    let data = format!("<cib epoch='{}' num_updates='{}'/>", i32::MAX, i32::MAX - 3);
    let call = Call { data: Some(&*data), ..Call::new(Operation::Modify) };
    driver.call_cib(SURVIVOR, "cibadmin", call);
    driver.await_rest();
    assert_eq!(Version::of(driver.survivor_cib()).0[..2], [0, i32::MAX]);
    driver.perform(&Action::Crash(Which::Id("web".into()), ocf::NOT_RUNNING));
    assert_eq!(Version::of(driver.survivor_cib()).0[..2], [1, 1]);
    driver.run_round(0);
    driver.fail_over();
}

fn start_near_limits(headroom: u32) {
    messaging::counter::start_near_limit(headroom);
    totem::start_near_limit(headroom);
}

/// Requires a wrap at a separate call site for each counter of a file.
fn assert_wrapped(counters: &[(&str, &[&str])]) {
    let mut sites = messaging::counter::take_wraps();
    sites.extend(totem::take_wraps());
    let wraps_in = |file: &str| sites.iter().filter(|site| site.file().ends_with(file)).count();
    let missing: Vec<_> =
        counters.iter().filter(|(file, names)| wraps_in(file) < names.len()).collect();
    assert!(missing.is_empty(), "not all of {missing:?} have wrapped, only {sites:#?}");
}

/// Repeats the routine and then fails over. Returns by how many KiB the process has grown since
/// the first round.
fn stay_up(case: &Case, rounds: u32, pause_ns: u64) -> u64 {
    let mut driver = start(case);
    let first = driver.run_round(pause_ns);
    let first_kib = resident_kib();
    for round in 2..=rounds {
        let usage = driver.run_round(pause_ns);
        println!("day {}: {usage:?}, {} KiB resident", driver.world.now() / DAY, resident_kib());
        assert!(
            usage.cib_bytes <= first.cib_bytes * 5 / 4
                && usage.idle_events <= first.idle_events * 5 / 4,
            "{first:?} has grown to {usage:?} in round {round}"
        );
    }
    driver.fail_over();
    resident_kib().saturating_sub(first_kib)
}

fn resident_kib() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).unwrap();
    line.trim_end_matches("kB").trim().parse().unwrap()
}

/// Three nodes with `web` on the survivor, `ip` on n2 and the promotable clone `db`.
fn cluster(seed: u64, monitor_interval_s: u64) -> Case {
    let node = |id| (Node(id), NodeConfig::new(Node(id), NodeKind::Cluster));
    let mut resources =
        vec![Resource::primitive("web"), Resource::primitive("ip"), Resource::promotable("db")];
    for resource in &mut resources {
        // The monitors of one resource need different intervals.
        for (op, interval_s) in resource.members[0].ops.iter_mut().zip(monitor_interval_s..) {
            op.interval_s = interval_s;
        }
    }
    let constraints = vec![prefer("web", SURVIVOR), prefer("ip", Node(2))];
    let config =
        Config { nodes: (1..=3).map(node).collect(), resources, constraints, ..Config::default() };
    let site = Site { traits: [Trait::BootsInto(Software::Nothing)].into(), ..Site::default() };
    Case { seed, config, site, steps: Vec::new() }
}

/// The survivor hosts the connection, so that the connection lasts too.
fn with_remote_node(mut case: Case) -> Case {
    case.config.nodes.insert(REMOTE, NodeConfig::new(REMOTE, NodeKind::Remote { reconnect_s: 0 }));
    case.config.constraints.push(prefer(&REMOTE.to_string(), SURVIVOR));
    case
}

fn prefer(rsc: &str, node: Node) -> Constraint {
    Constraint::Location(Location::new(rsc, node, 500))
}

/// One round of work and faults, after which the cluster is healthy again.
fn routine() -> [Action; 14] {
    let id = |id: &str| Which::Id(id.into());
    let node = |id| Target::Node(Node(id));
    [
        Action::Crash(id("web"), ocf::NOT_RUNNING),
        Action::Edit(Edit::NodeAttribute(node(2), "standby", Some("true"))),
        Action::Edit(Edit::NodeAttribute(node(2), "standby", None)),
        Action::PowerOff(node(2)),
        Action::Repair,
        Action::Edit(Edit::ChangeReloadable(id("web"))),
        Action::Isolate(node(3)),
        Action::Repair,
        Action::Crash(id("db"), ocf::NOT_RUNNING),
        Action::Run(node(2), Software::Nothing),
        Action::Repair,
        Action::Kill(node(3), CONTROLLER),
        Action::Repair,
        Action::Cleanup,
    ]
}

fn start(case: &Case) -> Driver {
    let mut driver = Driver::new(case, &case.config, TraceRetention::Hash);
    driver.set_up_site();
    driver.await_rest();
    driver
}

/// What must not grow from round to round.
#[derive(Debug)]
struct Usage {
    /// The largest size of the settled CIB.
    cib_bytes: usize,
    /// The trace lines of the pauses. A leaked timer or monitor adds to them.
    idle_events: u64,
}

impl Driver {
    fn run_round(&mut self, pause_ns: u64) -> Usage {
        let mut usage = Usage { cib_bytes: 0, idle_events: 0 };
        for action in routine() {
            self.perform(&action);
            let before = self.world.trace().count();
            self.stay_idle(pause_ns);
            usage.idle_events += self.world.trace().count() - before;
            self.await_rest();
            let cib_bytes = self.survivor_cib().to_text(Form::UNFORMATTED).len();
            usage.cib_bytes = usage.cib_bytes.max(cib_bytes);
        }
        let exit = format!(" on {SURVIVOR} exits");
        assert_eq!(self.story.iter().find(|line| line.contains(&exit)), None);
        assert_eq!(self.truth.nodes[&SURVIVOR].booted_at, Some(0));
        self.story.clear();
        usage
    }

    fn fail_over(&mut self) {
        assert!(self.truth.serving("web", Role::Started).contains(&SURVIVOR));
        self.perform(&Action::PowerOff(Target::Node(SURVIVOR)));
        for (rsc, role) in [("web", Role::Started), ("ip", Role::Started), ("db", Role::Promoted)] {
            let nodes = self.truth.serving(rsc, role);
            assert!(nodes.len() == 1 && !nodes.contains(&SURVIVOR), "{rsc} runs on {nodes:?}");
        }
    }

    fn perform(&mut self, action: &Action) {
        self.narrate(Node(0), format!("step: {action:?}"));
        self.apply(action);
        self.await_rest();
    }

    fn await_rest(&mut self) {
        let violation = self.wait_for(Trigger::Settled).err();
        self.assert_no_violation(violation.as_ref());
    }

    /// Lets time pass without polling for a settled cluster. The checkers of actions and fencings
    /// stay active, and the limits that detect loops apply to each hour.
    fn stay_idle(&mut self, duration_ns: u64) {
        let end = self.world.now() + duration_ns;
        while self.world.now() < end {
            self.wait = Wait::default();
            let until = end.min(self.world.now() + HOUR);
            while self.world.now() < until {
                let timer_at = self.timers.keys().next().map_or(u64::MAX, |(at, _)| *at);
                if self.world.now() >= timer_at {
                    let (_, timer) = self.timers.pop_first().expect("a timer is due");
                    self.on_timer(timer);
                } else {
                    self.world.step_until(timer_at.min(until));
                }
                self.take_events();
                self.assert_no_violation(self.violation.as_ref());
            }
            self.world.discard_records();
            self.world.write_back_disks();
            self.observed = 0;
        }
    }

    fn assert_no_violation(&self, violation: Option<&Violation>) {
        assert!(violation.is_none(), "{}\n{violation:?}", self.story.join("\n"));
    }

    fn survivor_cib(&self) -> NodeRef<'_> {
        Status::on(&self.world, SURVIVOR).expect("its CIB manager runs").root()
    }
}
