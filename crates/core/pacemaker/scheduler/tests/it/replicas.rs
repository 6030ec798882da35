//! What runs on a bundle node, and what follows the failure or discovery of a replica.

use crate::bundles::{RUNNING, agent_entry, bundle, resized, with_guest, with_part, with_replica};
use crate::cluster::{LOST, TestCluster, entry, primitive};
use crate::guests::with_fencing;
use crate::orders::is_sequence;
use crate::planned::{FAR, PLANNED, collective, connection, location, without_probes};
use crate::roles::ban;
use crate::summaries::text;

/// Whether an action matches, without and with the planner.
fn has(small: impl Fn() -> TestCluster, matches: impl Fn(&str) -> bool) -> [bool; 2] {
    ["", PLANNED].map(|status| small().status(status).actions().iter().any(|it| matches(it)))
}

/// Two replicas whose primitives have no history. Those are the last actions of each container and
/// each connection.
fn hosts(small: TestCluster, container: (&str, i32), remote: (&str, i32)) -> TestCluster {
    (0..2).fold(small.resource(&bundle("podman", 2, 1)), |small, number| {
        let (ip, podman) = (format!("db-ip-10.0.0.{}", number + 1), format!("db-podman-{number}"));
        let (node, guest) = (1 - number, format!("db-{number}"));
        let small = with_part(small, node, &ip, &agent_entry(&ip, "IPaddr2", RUNNING));
        let small = with_part(small, node, &podman, &agent_entry(&podman, "podman", container));
        with_part(small, node, &guest, &connection(&guest, remote.0, remote.1))
    })
}

/// Adds a replica whose primitive has failed to start, and has this fail count.
fn with_failed_start(small: TestCluster, guest: &str, count: &str) -> TestCluster {
    small.status(&format!(
        "<node_state id='{guest}' uname='{guest}' remote_node='true' in_ccm='true'>\
         <lrm id='{guest}'><lrm_resources>{}</lrm_resources></lrm>\
         <transient_attributes id='{guest}'><instance_attributes id='t{guest}'>\
         <nvpair id='f{guest}' name='fail-count-p#start_0' value='{count}'/>\
         </instance_attributes></transient_attributes></node_state>",
        entry("p", "start", 1)
    ))
}

/// A stopped replica, and the remote node `far`, which is connected to node two.
fn with_far(constraints: &str) -> TestCluster {
    without_probes(2)
        .resource(FAR)
        .resource(&bundle("podman", 1, 1))
        .constraint(&(location("far", "two", "5") + constraints))
        .history(1, connection("far", "start", 0))
        .status("<node_state id='far' uname='far' remote_node='true' in_ccm='true'/>")
}

/// [SCHED-106]
#[test]
fn a_replica_without_a_connection_is_reconnected() {
    let small = || {
        let small = hosts(with_fencing(TestCluster::of(2)), RUNNING, ("stop", 0));
        with_guest(small, 0)
    };
    assert_eq!(has(small, |it| it.starts_with("stonith-db-0")), [true, false]);
}

/// [SCHED-115]
#[test]
fn a_bundle_node_is_not_unfenced() {
    let device = "<primitive id='disk' class='stonith' type='x'><meta_attributes id='m'>\
        <nvpair id='u' name='provides' value='unfencing'/></meta_attributes></primitive>";
    let small = || TestCluster::of(1).fencing().resource(device).resource(&bundle("podman", 1, 1));
    let running = || hosts(TestCluster::of(2).fencing().resource(device), RUNNING, RUNNING);
    assert_eq!(has(running, |it| it.starts_with("stonith-db-0-on")), [true, false]);
    assert!(is_sequence(&small().status(PLANNED), &["stonith-one-on", "db-podman-0_start_0"]));
}

/// [SCHED-116]
#[test]
fn no_foreign_resource_is_monitored_or_started_on_a_bundle_node() {
    let monitor =
        "<operations><op id='o' name='monitor' interval='9s' role='Stopped'/></operations>";
    let monitored = || resized(2).primitive("app", &[], monitor);
    assert_eq!(has(monitored, |it| it == "app_monitor_9000 db-0"), [true, false]);

    let rule = "<rsc_location id='l' rsc='app'><rule id='r' score='100'>\
        <expression id='e' attribute='#kind' operation='ne' value='cluster'/></rule></rsc_location>";
    let drawn = || resized(2).primitive("app", &[], "").constraint(rule);
    assert_eq!(has(drawn, |it| it.starts_with("app_start_0 db-")), [true, false]);

    let named = "<rsc_location id='l' rsc='app' node='db-0' score='100'/>";
    let placed = || resized(2).primitive("app", &[], "").constraint(named);
    assert_eq!(has(placed, |it| it == "app_start_0 db-0"), [true, true]);
}

/// [SCHED-117]
#[test]
fn a_dependent_restarts_with_the_primitives_of_all_replicas() {
    let small = || {
        let small = hosts(without_probes(2), RUNNING, RUNNING);
        let small = with_failed_start(with_failed_start(small, "db-0", "1"), "db-1", "1");
        let small = small.primitive("app", &[], "").ran(0, "app", "start", 0);
        small.constraint("<rsc_order id='o' first='db' then='app'/>")
    };
    assert_eq!(has(small, |it| it == "p_stop_0 db-0"), [true, true]);
    assert_eq!(has(small, |it| it == "app_stop_0 one"), [false, true]);
}

/// [SCHED-117]
#[test]
fn a_dependent_avoids_a_container_without_its_primitive() {
    let constraints = "<rsc_location id='l' rsc='app' node='two' score='5'/>\
        <rsc_colocation id='c' rsc='app' with-rsc='db' score='INFINITY'/>";
    let small = || {
        let small = with_guest(hosts(without_probes(2), RUNNING, RUNNING), 1);
        with_failed_start(small, "db-0", "INFINITY")
            .primitive("app", &[], "")
            .constraint(constraints)
    };
    assert_eq!(has(small, |it| it == "app_start_0 one"), [false, true]);
}

/// [SCHED-118]
#[test]
fn a_dependent_stops_only_after_a_found_replica_is_connected() {
    let small = hosts(TestCluster::of(2), ("monitor", 0), ("monitor", 7));
    let small = small.primitive("vip", &[], "").ran(1, "vip", "start", 0).constraint(
        "<rsc_colocation id='c' rsc='vip' with-rsc='db' with-rsc-role='Promoted' score='INFINITY'/>",
    );
    assert!(is_sequence(&small.status(PLANNED), &["db-0_start_0", "vip_stop_0"]));
}

/// [SCHED-81]
#[test]
fn the_primitive_of_a_removed_replica_stops_as_an_instance() {
    let keys = ["p_stop_0", "db-master_stopped_0"];
    let small = with_replica(without_probes(2).resource(&bundle("podman", 1, 1)), 1, RUNNING);
    assert!(is_sequence(&with_replica(small, 0, RUNNING).status(PLANNED), &keys));
}

/// [SCHED-82]
#[test]
fn a_clone_with_two_primaries_runs_where_both_do() {
    let constraints = "<rsc_location id='l' rsc='other' node='one' score='5'/>\
        <rsc_colocation id='c' rsc='apps' with-rsc='db' score='INFINITY'/>\
        <rsc_colocation id='d' rsc='apps' with-rsc='other' score='INFINITY'/>";
    let apps = collective("clone", "apps", &[("clone-max", "1")], &primitive("app", &[], ""));
    let small = resized(2).resource(&apps).primitive("other", &[], "").constraint(constraints);
    assert!(small.status(PLANNED).actions().contains(&"app:0_start_0 one".into()));
}

/// [SCHED-120]
#[test]
fn a_replica_starts_on_a_host_after_the_container_of_a_removed_one_has_stopped() {
    let keys = ["db-podman-1_stop_0", "db-podman-0_start_0"];
    let is_ordered = |status| {
        let small = with_replica(without_probes(1).resource(&bundle("podman", 1, 1)), 1, RUNNING);
        is_sequence(&small.status(status), &keys)
    };
    assert_eq!([is_ordered(""), is_ordered(PLANNED)], [false, true]);
}

#[test]
fn the_primitive_of_a_found_container_is_not_called_stopped() {
    let answer = |container| {
        let small = hosts(TestCluster::of(2), container, ("monitor", 7));
        text(&small.option("maintenance-mode", "true"), "p:0").remove(0)
    };
    assert!(answer(("monitor", 0)).starts_with("p:0 has not been probed in its running container"));
    assert!(answer(("monitor", 7)).starts_with("p:0 is stopped"));
}

/// [SCHED-117]
#[test]
fn an_alternative_counts_once_its_primitive_has_started() {
    let sets = "<rsc_order id='o'><resource_set id='a' require-all='false' sequential='false'>\
        <resource_ref id='db'/></resource_set><resource_set id='b'><resource_ref id='app'/>\
        </resource_set></rsc_order>";
    let is_ordered = |status| {
        let small = hosts(without_probes(2), RUNNING, RUNNING).primitive("app", &[], "");
        is_sequence(&small.constraint(sets).status(status), &["p:0_start_0", "app_start_0"])
    };
    assert_eq!([is_ordered(""), is_ordered(PLANNED)], [false, true]);
}

/// [SCHED-83]
#[test]
fn a_one_way_order_blocks_the_start_of_the_primitive() {
    let small = || {
        hosts(without_probes(2), RUNNING, RUNNING)
            .primitive("base", &[("target-role", "Stopped")], "")
            .constraint("<rsc_order id='o' first='base' then='db' symmetrical='false'/>")
    };
    assert_eq!(has(small, |it| it.starts_with("p:0_start_0")), [true, false]);
}

/// [SCHED-117]
#[test]
fn a_dependent_outlasts_the_restart_of_a_container_on_another_host() {
    let restarts_app = |last_on_one| {
        let small = || {
            let small = without_probes(3).resource(&bundle("podman", 2, 1));
            let small = with_replica(with_replica(small, 1, last_on_one), 0, ("monitor", 1));
            let small = small.primitive("app", &[], "").ran(2, "app", "start", 0);
            small.constraint("<rsc_order id='o' first='db' then='app'/>")
        };
        has(small, |it| it == "app_stop_0 three")
    };
    assert_eq!(restarts_app(RUNNING), [true, false]);
    assert_eq!(restarts_app(("monitor", 1)), [true, true]);
}

/// [SCHED-67]
#[test]
fn a_prerequisite_stops_after_the_container_of_a_lost_promoted_replica() {
    let is_ordered = |status| {
        let small = with_fencing(without_probes(2)).resource(&bundle("podman", 1, 1));
        let small = with_replica(small, 0, ("monitor", 1))
            .primitive("base", &[("target-role", "Stopped")], "")
            .ran(0, "base", "start", 0)
            .constraint("<rsc_order id='o' first='base' then='db' then-action='promote'/>");
        is_sequence(&small.status(status), &["db-podman-0_stop_0", "base_stop_0"])
    };
    assert_eq!([is_ordered(""), is_ordered(PLANNED)], [false, true]);
}

/// [SCHED-122]
#[test]
fn a_container_and_its_address_do_not_migrate() {
    let meta = "<bundle id='db'><meta_attributes id='m'>\
        <nvpair id='a' name='allow-migrate' value='true'/></meta_attributes>";
    let small = || {
        let db = bundle("podman", 1, 1).replace("<bundle id='db'>", meta);
        let small = with_replica(without_probes(2).resource(&db), 0, RUNNING);
        small.constraint(&location("db", "two", "-INFINITY"))
    };
    for part in ["db-podman-0", "db-ip-10.0.0.1"] {
        assert_eq!(has(small, |it| it == format!("{part}_migrate_to_0 two")), [true, false]);
    }
    let keys = ["p_demote_0", "p_stop_0", "db-podman-0_stop_0", "db-podman-0_start_0", "p_start_0"];
    assert!(is_sequence(&small().status(PLANNED), &keys));
}

/// [SCHED-83]
#[test]
fn a_replica_whose_promotion_is_blocked_is_monitored() {
    let monitors = "<operations><op id='u' name='monitor' interval='10s'/>\
        <op id='v' name='monitor' interval='9s' role='Promoted'/></operations></primitive>";
    let never = [("promotable", "true"), ("promoted-max", "0")];
    let score = "<rsc_location id='l' rsc='db'><rule id='r' score='5' role='Promoted'>\
        <expression id='e' attribute='#uname' operation='defined'/></rule></rsc_location>";
    let small = without_probes(2)
        .resource(&bundle("podman", 1, 1).replace("</primitive>", monitors))
        .resource(&collective("clone", "base", &never, &primitive("b", &[], "")))
        .primitive("app", &[], "")
        .constraint(score)
        .constraint(
            "<rsc_order id='o' first='base' first-action='promote' then='db' symmetrical='false'/>\
             <rsc_order id='q' first='db' first-action='promote' then='app' then-action='start'/>",
        );
    let actions = small.status(PLANNED).actions();
    assert!(actions.contains(&"p:0_monitor_10000 db-0".into()), "{actions:?}");
    let is_early = |it: &String| it.starts_with("p:0_promote_0") || it.starts_with("app_start_0");
    assert!(!actions.iter().any(is_early), "{actions:?}");
}

/// [SCHED-125]
#[test]
fn a_lost_replica_counts_as_demoted_after_the_fencing_of_its_host() {
    let is_ordered = |status| {
        let small = with_fencing(without_probes(2)).resource(&bundle("podman", 2, 1));
        let small = with_replica(with_replica(small, 1, RUNNING), 0, RUNNING).state(1, LOST);
        is_sequence(&small.status(status), &["stonith-two-reboot", "db-master_demoted_0"])
    };
    assert_eq!([is_ordered(""), is_ordered(PLANNED)], [false, true]);
}

/// [SCHED-124]
#[test]
fn a_container_on_a_remote_node_is_reached_from_any_host() {
    let small = |failures: &str| {
        with_far(&(ban("db", "one") + &ban("db", "two"))).attribute(
            1,
            "fail-count-db-0#start_0",
            failures,
        )
    };
    assert_eq!(has(|| small("0"), |it| it == "db-0_start_0 two"), [true, true]);
    assert_eq!(has(|| small("INFINITY"), |it| it == "db-0_start_0 one"), [false, true]);
}

/// [SCHED-117]
#[test]
fn a_dependent_restarts_only_with_a_promotion_on_its_host() {
    let restarts_app = |node| {
        let small = || {
            let db = bundle("podman", 2, 1).replace("promoted-max='1'", "promoted-max='2'");
            let small =
                with_replica(with_replica(without_probes(2).resource(&db), 1, RUNNING), 0, RUNNING);
            small.primitive("app", &[("resource-stickiness", "9")], "").ran(node, "app", "start", 0).constraint(
                "<rsc_order id='o' first='db' first-action='promote' then='app' then-action='start'/>",
            )
        };
        has(small, |it| it.starts_with("app_stop_0"))
    };
    assert_eq!([0, 1].map(restarts_app), [[true, true], [true, false]]);
}

/// [SCHED-47]
#[test]
fn a_container_starts_on_the_remote_node_that_it_prefers() {
    let starts_on_far = |score| {
        let small = || with_far(&(ban("db", "one") + &location("db", "far", score)));
        has(small, |it| it == "db-podman-0_start_0 far")
    };
    assert_eq!(["100", "0"].map(starts_on_far), [[false, true], [false, false]]);
}

/// [SCHED-118]
#[test]
fn a_disconnected_dependent_is_fenced_only_after_a_found_replica_is_connected() {
    let small = hosts(TestCluster::of(2).fencing(), ("monitor", 0), ("monitor", 7))
        .resource("<primitive id='power' class='stonith' type='x'/>")
        .primitive("vm", &[("remote-node", "guest")], "")
        .primitive("app", &[], "")
        .ran(0, "vm", "monitor", 0)
        .status(&format!(
            "<node_state id='guest' uname='guest' remote_node='true' in_ccm='true'><lrm id='guest'>\
             <lrm_resources>{}</lrm_resources></lrm></node_state>",
            entry("app", "start", 0)
        ))
        .constraint(
            "<rsc_order id='o' first='db' first-action='promote' then='vm' then-action='start'/>",
        );
    assert!(is_sequence(
        &small.status(PLANNED),
        &["db-0_start_0", "vm_stop_0", "stonith-guest-reboot"]
    ));
}

/// [SCHED-117]
#[test]
fn a_dependent_does_not_start_after_containers_that_stay_empty() {
    let small = || {
        let small =
            with_failed_start(hosts(without_probes(2), RUNNING, RUNNING), "db-0", "INFINITY");
        with_failed_start(small, "db-1", "INFINITY")
            .primitive("app", &[], "")
            .constraint("<rsc_order id='o' first='db' then='app'/>")
    };
    assert_eq!(has(small, |it| it.starts_with("app_start_0")), [true, false]);
}

/// [SCHED-117]
#[test]
fn a_dependent_stops_before_the_disabled_primitive_of_a_bundle() {
    let small = || {
        let disabled = primitive("p", &[("target-role", "Stopped")], "");
        let resource = bundle("podman", 2, 1).replace(&primitive("p", &[], ""), &disabled);
        let small = without_probes(2).resource(&resource);
        let small = with_replica(with_replica(small, 0, RUNNING), 1, RUNNING);
        let small = small.primitive("app", &[], "").ran(0, "app", "start", 0);
        small.constraint("<rsc_order id='o' first='db' then='app'/>")
    };
    assert_eq!(has(small, |it| it.starts_with("app_stop_0")), [false, true]);
    assert_eq!(has(small, |it| it.starts_with("db-podman-0_stop_0")), [false, false]);
    assert!(is_sequence(&small().status(PLANNED), &["app_stop_0", "p_stop_0"]));
}

/// [SCHED-22]
#[test]
fn an_interleaved_bundle_is_placed_beside_its_prerequisite() {
    let small = || {
        let base = collective("clone", "bases", &[("clone-max", "1")], &primitive("base", &[], ""));
        let interleave = "<meta_attributes id='i'><nvpair id='j' name='interleave' value='true'/>\
                          </meta_attributes><network";
        without_probes(3)
            .resource(&base)
            .resource(&bundle("podman", 1, 1).replace("<network", interleave))
            .ran(2, "base", "start", 0)
            .constraint("<rsc_order id='o' first='bases' then='db'/>")
    };
    assert_eq!(has(small, |it| it == "db-podman-0_start_0 three"), [false, true]);
}

/// [SCHED-84]
#[test]
fn a_lost_connection_is_not_tried_elsewhere_while_its_host_is_in_maintenance() {
    let small = || {
        let small = with_guest(hosts(without_probes(3), RUNNING, ("stop", 0)), 0);
        small.attribute(1, "maintenance", "true")
    };
    assert_eq!(has(small, |it| it.starts_with("db-0_start_0")), [true, false]);
    assert_eq!(has(small, |it| it.starts_with("db-1_start_0")), [true, true]);
}

/// [SCHED-117]
#[test]
fn a_dependent_does_not_start_after_containers_that_cannot_be_connected() {
    let small = || {
        let small = hosts(without_probes(2), RUNNING, ("stop", 0)).primitive("app", &[], "");
        let counts = (0..2).flat_map(|node| [(node, "db-0"), (node, "db-1")]);
        counts
            .fold(small, |small, (node, guest)| {
                small.attribute(node, &format!("fail-count-{guest}#start_0"), "INFINITY")
            })
            .constraint("<rsc_order id='o' first='db' then='app'/>")
    };
    assert_eq!(has(small, |it| it.starts_with("app_start_0")), [true, false]);
}

/// [SCHED-143]
#[test]
fn a_bundle_stops_if_only_its_primitive_counts_as_active() {
    let small = || {
        let small = hosts(with_fencing(TestCluster::of(2)), ("stop", 0), ("stop", 0));
        with_guest(small, 0)
    };
    assert_eq!(has(small, |it| it.starts_with("db_stopped_0")), [false, true]);
}
