//! Bundles: edits that remove parts, constraints with the promoted role, and the replicas' state.

use pcmk_types::Task;
use sched_model::{Cluster, RscFlags};

use crate::cluster::{LOST, TestCluster, entry, primitive};
use crate::orders::{assert_sequence, is_sequence};
use crate::planned::{PLANNED, collective, connection, without_probes};
use crate::summaries::text;

/// A bundle of the promotable `p`, whose addresses begin at 10.0.0.`host`.
pub(crate) fn bundle(runtime: &str, replicas: usize, host: u8) -> String {
    format!(
        "<bundle id='db'><{runtime} image='i' replicas='{replicas}' promoted-max='1'/>\
         <network ip-range-start='10.0.0.{host}'/>{}</bundle>",
        primitive("p", &[], "")
    )
}

/// Adds the history of a replica with podman. Replica 0 is promoted on node two, and replica 1 runs on
/// node one. `last` is the container's last action with its result.
pub(crate) fn with_replica(small: TestCluster, number: usize, last: (&str, i32)) -> TestCluster {
    let (node, ip) = (1 - number, format!("db-ip-10.0.0.{}", number + 1));
    let (container, guest) = (format!("db-podman-{number}"), format!("db-{number}"));
    let small = with_part(small, node, &ip, &agent_entry(&ip, "IPaddr2", RUNNING));
    let small = with_part(small, node, &container, &agent_entry(&container, "podman", last));
    let small = with_part(small, node, &guest, &connection(&guest, "start", 0));
    with_guest(small, number)
}

pub(crate) fn agent_entry(id: &str, agent: &str, (task, rc): (&str, i32)) -> String {
    entry(id, task, rc).replace("systole", "heartbeat").replace("Nothing", agent)
}

/// Adds the history of a part. It has the parameters that it would have in `resized(2)`.
pub(crate) fn with_part(small: TestCluster, node: usize, id: &str, history: &str) -> TestCluster {
    let original = without_probes(2).resource(&bundle("podman", 2, 1)).parsed();
    let mut cluster = Cluster::unpack(&original, 1_700_000_000, false).unwrap();
    let rsc = cluster.find(id).unwrap();
    let host = cluster.node_named(["one", "two"][node]).unwrap();
    let digest = cluster.calculate_digest(rsc, &Task::Start, 0, host, None, false);
    small.history(node, history.replace("f2317cad3d54cec5d7d7aa7d0bf35cf8", &digest.all))
}

/// Adds the history of the primitive in a replica.
pub(crate) fn with_guest(small: TestCluster, number: usize) -> TestCluster {
    let guest = format!("db-{number}");
    small.status(&format!(
        "<node_state id='{guest}' uname='{guest}' remote_node='true' in_ccm='true'>\
             <lrm id='{guest}'><lrm_resources>{}</lrm_resources></lrm>\
             <transient_attributes id='{guest}'><instance_attributes id='t{number}'>\
             <nvpair id='s{number}' name='master-p' value='5'/></instance_attributes>\
             </transient_attributes></node_state>",
        entry("p", ["promote", "start"][number], 0)
    ))
}

/// One running replica of a bundle that is now configured with `runtime` and that address.
fn edited(runtime: &str, host: u8, last: (&str, i32)) -> TestCluster {
    with_replica(without_probes(2).resource(&bundle(runtime, 1, host)), 0, last)
}

/// Two running replicas of a bundle that is now configured with this many.
pub(crate) fn resized(replicas: usize) -> TestCluster {
    let small = without_probes(2).resource(&bundle("podman", replicas, 1));
    with_replica(with_replica(small, 1, RUNNING), 0, RUNNING)
}

pub(crate) const RUNNING: (&str, i32) = ("start", 0);

/// [SCHED-81]
#[test]
fn a_new_runtime_starts_after_the_primitive_and_its_container_have_stopped() {
    let small = edited("docker", 1, RUNNING).status(PLANNED);
    let stops = ["p_demote_0", "p_stop_0", "db-0_stop_0", "db-podman-0_stop_0"];
    let starts = ["db-docker-0_start_0", "db-0_start_0", "p_start_0", "p_promote_0"];
    assert_sequence(&small, &[stops, starts].concat());
}

/// [SCHED-81]
#[test]
fn a_new_runtime_does_not_start_after_a_failed_stop_of_the_former_one() {
    let actions = edited("docker", 1, ("stop", 1)).actions();
    assert!(!actions.iter().any(|it| it.starts_with("db-docker-0_start_0")), "{actions:?}");
}

/// [SCHED-81]
#[test]
fn a_new_runtime_does_not_start_while_the_former_one_is_on_an_unfenced_node() {
    let small = edited("docker", 1, RUNNING).option("shutdown-lock", "true").state(1, LOST);
    let actions = small.status(PLANNED).actions();
    assert!(
        !actions.iter().any(|it| it.contains("_start_0 ") && !it.contains("-ip-")),
        "{actions:?}"
    );
}

/// [SCHED-81]
#[test]
fn a_removed_address_stops_after_its_container() {
    let keys = ["p_stop_0", "db-podman-0_stop_0", "db-ip-10.0.0.1_stop_0"];
    let is_ordered = |status| is_sequence(&edited("podman", 2, RUNNING).status(status), &keys);
    assert_eq!([is_ordered(""), is_ordered(PLANNED)], [false, true]);
}

/// [SCHED-81] The history of the removed replica comes first.
#[test]
fn the_primitive_of_a_removed_replica_is_not_taken_for_another() {
    let plan = resized(1).plan();
    let cluster = plan.cluster();
    let own = &cluster[cluster.find("p:0").unwrap()];
    assert_eq!(Vec::from_iter(own.running_on.iter().map(|it| &*cluster[*it].name)), ["db-0"]);
}

/// [SCHED-81]
#[test]
fn the_removed_parts_of_an_unmanaged_bundle_keep_running() {
    let meta = "<bundle id='db'><meta_attributes id='m'>\
        <nvpair id='u' name='is-managed' value='false'/></meta_attributes>";
    let stops = |status| {
        let small =
            without_probes(2).resource(&bundle("docker", 1, 5).replace("<bundle id='db'>", meta));
        let actions =
            with_replica(with_replica(small, 1, RUNNING), 0, RUNNING).status(status).actions();
        actions.iter().any(|it| it.contains("_stop_0 "))
    };
    assert_eq!([stops(""), stops(PLANNED)], [true, false]);
}

/// [SCHED-82]
#[test]
fn a_clone_runs_only_with_the_promoted_replica() {
    let starts = |status| {
        let small =
            resized(2).resource(&collective("clone", "apps", &[], &primitive("app", &[], "")));
        let colocation = "<rsc_colocation id='c' rsc='apps' with-rsc='db' with-rsc-role='Promoted' \
            score='INFINITY'/>";
        let actions = small.constraint(colocation).status(status).actions();
        let starts = actions.iter().filter(|it| it.starts_with("app:") && it.contains("_start_0"));
        Vec::from_iter(starts.map(|it| it.split_once(' ').unwrap().1.to_owned()))
    };
    assert_eq!(starts("").len(), 2);
    assert_eq!(starts(PLANNED), ["two"]);
}

/// [SCHED-82]
#[test]
fn a_dependent_of_the_unpromoted_role_avoids_the_promoted_replica() {
    let constraints = "<rsc_location id='l' rsc='reader' node='two' score='5'/>\
        <rsc_colocation id='c' rsc='reader' with-rsc='db' with-rsc-role='Unpromoted' score='INFINITY'/>";
    for (status, start) in [("", "reader_start_0 two"), (PLANNED, "reader_start_0 one")] {
        let small = resized(2).primitive("reader", &[], "").constraint(constraints);
        assert!(small.status(status).actions().contains(&start.into()), "{start}");
    }
}

/// [SCHED-82]
#[test]
fn a_promotable_bundle_runs_with_the_promoted_replica() {
    let other = bundle("podman", 2, 11).replace("'db'", "'app'").replace("\"p", "\"q");
    let colocation = "<rsc_colocation id='c' rsc='app' with-rsc='db' with-rsc-role='Promoted' score='INFINITY'/>";
    let actions = resized(2).resource(&other).constraint(colocation).status(PLANNED).actions();
    let starts = actions.iter().filter(|it| it.starts_with("app-podman") || it.starts_with("q:"));
    let starts = Vec::from_iter(starts.filter(|it| it.contains("_start_0")));
    assert_eq!(starts, ["app-podman-0_start_0 two", "q:0_start_0 app-0"]);
}

/// [SCHED-82]
#[test]
fn a_ban_of_the_promoted_role_applies_to_the_host() {
    let ban = "<rsc_location id='l' rsc='db' role='Promoted' node='two' score='-INFINITY'/>";
    let moves = |status| {
        resized(2).constraint(ban).status(status).actions().contains(&"p_promote_0 db-1".into())
    };
    assert_eq!([moves(""), moves(PLANNED)], [false, true]);
}

#[test]
fn a_dependent_of_the_promoted_replica_follows_it() {
    let small = edited("podman", 1, RUNNING).primitive("vip", &[], "").constraint(
        "<rsc_colocation id='c' rsc='vip' with-rsc='db' with-rsc-role='Promoted' score='INFINITY'/>",
    );
    assert_eq!(
        text(&small, "vip")[0],
        "vip is stopped and will start on two: it follows db (colocation constraint c)."
    );
}

/// [SCHED-81]
#[test]
fn a_new_runtime_does_not_start_while_a_frozen_partition_lacks_the_former_one() {
    let small = edited("docker", 1, RUNNING).fencing().option("no-quorum-policy", "freeze");
    let actions = small.without_quorum().state(1, LOST).status(PLANNED).actions();
    let starts = Vec::from_iter(actions.iter().filter(|it| it.contains("_start_0 ")));
    assert!(starts.is_empty(), "{actions:?}");
}

/// The starts, stops and role changes of `p` without and with the planner.
fn changes_of_p(small: impl Fn() -> TestCluster) -> [Vec<String>; 2] {
    let tasks = ["p_start_0 ", "p_stop_0 ", "p_promote_0 ", "p_demote_0 "];
    ["", PLANNED].map(|status| {
        let mut actions = small().status(status).actions();
        actions.retain(|it| tasks.iter().any(|task| it.starts_with(task)));
        actions.sort();
        actions
    })
}

/// [SCHED-82]
#[test]
fn a_rule_that_matches_all_replicas_applies_to_their_hosts() {
    let all_but = |name: &str| {
        let rule = format!(
            "<rsc_location id='l' rsc='db'><rule id='r' role='Promoted' score='-INFINITY'>\
             <expression id='e' attribute='#uname' operation='ne' value='{name}'/></rule>\
             </rsc_location>"
        );
        changes_of_p(|| resized(2).constraint(&rule))
    };
    let switchover = ["p_demote_0 db-0", "p_promote_0 db-1"];
    assert_eq!(all_but("one"), [&switchover[..1], &switchover]);
    assert_eq!(all_but("db-1"), [switchover, switchover]);
}

/// [SCHED-82]
#[test]
fn a_rule_that_matches_all_hosts_applies_to_the_bundle_nodes() {
    let rule = "<rsc_location id='l' rsc='db'><rule id='r' role='Promoted' score='-INFINITY'>\
        <expression id='e' attribute='#kind' operation='ne' value='container'/></rule></rsc_location>";
    assert_eq!(changes_of_p(|| resized(2).constraint(rule))[1], [""; 0]);
}

/// [SCHED-83]
#[test]
fn interleaving_does_not_pair_a_bundle_with_its_own_clone() {
    let meta = "<bundle id='db'><meta_attributes id='m'>\
        <nvpair id='i' name='interleave' value='true'/></meta_attributes>";
    let interleaved = || {
        let small =
            without_probes(2).resource(&bundle("podman", 2, 1).replace("<bundle id='db'>", meta));
        with_replica(with_replica(small, 1, RUNNING), 0, RUNNING)
    };
    assert_eq!(changes_of_p(interleaved)[1], [""; 0]);
    assert_eq!(changes_of_p(|| after_stopping_prerequisite(interleaved()))[1], ["p_demote_0 db-0"]);
}

/// Orders the bundle's promotion after `v`, which must stop.
fn after_stopping_prerequisite(small: TestCluster) -> TestCluster {
    small.primitive("v", &[("target-role", "Stopped")], "").ran(0, "v", "start", 0).constraint(
        "<rsc_order id='o' first='v' first-action='start' then='db' then-action='promote'/>",
    )
}

/// [SCHED-83]
#[test]
fn a_missing_ticket_demotes_or_stops_the_primitive() {
    let without_ticket = |attrs: &str| {
        changes_of_p(|| resized(2).constraint(&format!("<rsc_ticket id='t' ticket='T' {attrs}/>")))
    };
    let down = ["p_demote_0 db-0", "p_stop_0 db-0", "p_stop_0 db-1"];
    assert_eq!(without_ticket("rsc='db' rsc-role='Promoted'"), [&[], &down[..1]]);
    assert_eq!(without_ticket("rsc='p' loss-policy='stop'"), [&[][..], &down]);
}

/// [SCHED-83]
#[test]
fn a_replica_is_not_promoted_without_its_prerequisite() {
    let small = || after_stopping_prerequisite(resized(2));
    assert_eq!(changes_of_p(small)[1], ["p_demote_0 db-0"]);
    let answer = text(&small().status(PLANNED), "p:0").remove(0);
    assert!(answer.contains("it is ordered after the start of v"), "{answer}");
}

/// [SCHED-84]
#[test]
fn a_guest_is_not_fenced_while_the_stop_of_its_container_is_pending() {
    let pending = agent_entry("db-podman-0", "podman", ("stop", 193))
        .replace(r#"op-status="0""#, r#"op-status="-1""#);
    let is_fenced = |status| {
        let small = TestCluster::of(1).fencing().resource(&bundle("podman", 1, 1));
        let actions = with_guest(small.history(0, pending.clone()), 0).status(status).actions();
        actions.iter().any(|it| it.starts_with("stonith-db-0"))
    };
    assert_eq!([is_fenced(""), is_fenced(PLANNED)], [true, false]);
}

/// [SCHED-84] The connection has moved to node one, as after a restart of Pacemaker on the host.
#[test]
fn a_replica_stays_in_maintenance_with_its_host() {
    let is_managed = |maintenance| {
        let small = without_probes(2).resource(&bundle("podman", 1, 1));
        let small = small.history(1, agent_entry("db-podman-0", "podman", RUNNING));
        let small = with_guest(small.history(0, connection("db-0", "start", 0)), 0);
        let plan = small.attribute(1, "maintenance", maintenance).plan();
        plan.cluster()[plan.cluster().find("p:0").unwrap()].is(RscFlags::MANAGED)
    };
    assert_eq!([is_managed("false"), is_managed("true")], [true, false]);
}

#[test]
fn add_host_selects_whether_a_container_gets_host_entries() {
    let has_entries = |value: &str| {
        let network = format!("<network add-host='{value}' ");
        let xml = bundle("podman", 1, 1).replace("<network ", &network);
        let graph = format!("{:?}", without_probes(1).resource(&xml).plan().graph());
        ["--add-host=db-0", "--hosts-entry"].map(|option| graph.contains(option))
    };
    assert_eq!([has_entries("true"), has_entries("false")], [[true, false], [false, false]]);
}

/// [SCHED-85]
#[test]
fn a_ticket_applies_to_a_primitive_without_history() {
    let clone = collective("clone", "c", &[], &primitive("p", &[], ""));
    for resource in [bundle("podman", 1, 1), clone] {
        let starts = |status| {
            let small = without_probes(1).resource(&resource).status(status);
            let actions = small.constraint("<rsc_ticket id='t' ticket='T' rsc='p'/>").actions();
            actions.iter().any(|it| it.starts_with("p:0_start_0"))
        };
        assert_eq!([starts(""), starts(PLANNED)], [true, false], "{resource}");
    }
}

/// [SCHED-87]
#[test]
fn a_colocation_of_the_primitive_applies_to_its_bundle() {
    for (primary, replicas) in [("db", 2), ("everywhere", 2), ("single", 1)] {
        let small = without_probes(2)
            .resource(&bundle("podman", 2, 1))
            .resource(&collective("clone", "everywhere", &[], &primitive("e", &[], "")))
            .primitive("single", &[], "")
            .constraint(&format!(
                "<rsc_colocation id='k' rsc='p' with-rsc='{primary}' score='INFINITY'/>"
            ))
            .status(PLANNED);
        let actions = small.actions();
        assert_eq!(crate::orders::reports(&small, "both refer to db"), primary == "db");
        let starts = actions.iter().filter(|it| it.starts_with("p:") && it.contains("_start_0"));
        assert_eq!(starts.count(), replicas, "{primary}: {actions:?}");
    }
}

#[test]
fn a_bundle_that_is_colocated_with_itself_is_assigned_once() {
    let colocation = "<rsc_colocation id='k' rsc='db' with-rsc='db' score='100'/>";
    let small = without_probes(1).resource(&bundle("podman", 1, 1)).constraint(colocation);
    assert!(small.actions().contains(&"db-podman-0_start_0 one".to_owned()));
}

/// The bundle with two replicas on two nodes, and the interleaved, promotable clone `others`.
fn beside_clone(constraint: &str) -> TestCluster {
    let host = "<meta_attributes id='dm'><nvpair id='di' name='interleave' value='true'/>\
                <nvpair id='dt' name='container-attribute-target' value='host'/></meta_attributes>";
    let bundle = bundle("podman", 2, 1).replace("<primitive", &format!("{host}<primitive"));
    let meta = [("interleave", "true"), ("promotable", "true")];
    let clone = collective("clone", "others", &meta, &primitive("e", &[], ""));
    let small = without_probes(2).resource(&bundle).resource(&clone).constraint(constraint);
    let small = small.attribute(0, "master-p", "20").attribute(1, "master-p", "10");
    small.attribute(1, "master-e", "10").status(PLANNED)
}

/// [SCHED-88]
#[test]
fn an_interleaved_order_pairs_the_primitive_with_the_instance_on_its_host() {
    for symmetrical in [true, false] {
        for (first, then) in [("p", "e"), ("e", "p")] {
            let small = beside_clone(&format!(
                "<rsc_order id='o' first='{first}' then='{then}' symmetrical='{symmetrical}'/>"
            ));
            for number in 0..2 {
                let [first, then] = [first, then].map(|it| format!("{it}:{number}_start_0"));
                assert_sequence(&small, &[&first, &then]);
            }
        }
    }
}

/// [SCHED-88]
#[test]
fn a_replica_is_promoted_beside_the_promoted_instance_of_a_clone() {
    let actions = beside_clone(
        "<rsc_colocation id='k' rsc='db' rsc-role='Promoted' with-rsc='others' \
         with-rsc-role='Promoted' score='INFINITY'/>",
    )
    .actions();
    for action in ["db-podman-1_start_0 two", "e:0_promote_0 two", "p:1_promote_0 db-1"] {
        assert!(actions.contains(&action.to_owned()), "{action}: {actions:?}");
    }
}

/// [SCHED-86]
#[test]
fn an_order_between_a_bundle_and_its_primitive_forms_no_loop() {
    for sides in ["first='p' then='db'", "first='db' then='p'"] {
        let small = beside_clone(&format!("<rsc_order id='o' {sides}/>"));
        assert_sequence(&small, &["db-podman-0_start_0", "p:0_start_0"]);
    }
}

/// [SCHED-90]
#[test]
fn an_optional_anti_colocation_leaves_a_replica_promoted() {
    let small = beside_clone(
        "<rsc_colocation id='k' rsc='db' rsc-role='Promoted' with-rsc='others' \
         with-rsc-role='Promoted' score='-100'/>",
    );
    let actions = small.attribute(0, "standby", "on").actions();
    assert!(actions.contains(&"p:0_promote_0 db-0".to_owned()), "{actions:?}");
}

/// [SCHED-90]
#[test]
fn a_replica_without_a_partner_runs_unpromoted() {
    let single = bundle("podman", 1, 9).replace("'db'", "'main'").replace("\"p\"", "\"m\"");
    let actions = beside_clone(
        "<rsc_colocation id='k' rsc='db' rsc-role='Promoted' with-rsc='main' score='INFINITY'/>",
    )
    .resource(&single)
    .constraint("<rsc_location id='l' rsc='main' node='one' score='-INFINITY'/>")
    .actions();
    let of_primitive = Vec::from_iter(actions.iter().filter(|it| it.starts_with("p:")));
    assert_eq!(of_primitive, ["p:0_start_0 db-0", "p:1_promote_0 db-1", "p:1_start_0 db-1"]);
}
