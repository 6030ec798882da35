//! Edits that remove parts of a running bundle, and constraints with its promoted role.

use crate::cluster::{LOST, TestCluster, entry, primitive};
use crate::orders::{assert_sequence, is_sequence};
use crate::planned::{PLANNED, collective, connection, without_probes};
use crate::summaries::text;

/// A bundle of the promotable `p`, whose addresses begin at 10.0.0.`host`.
fn bundle(runtime: &str, replicas: usize, host: u8) -> String {
    format!(
        "<bundle id='db'><{runtime} image='i' replicas='{replicas}' promoted-max='1'/>\
         <network ip-range-start='10.0.0.{host}'/>{}</bundle>",
        primitive("p", &[], "")
    )
}

/// Adds the history of a replica with podman. Replica 0 is promoted on node two, and replica 1 runs on
/// node one. `last` is the container's last action with its result.
fn with_replica(small: TestCluster, number: usize, last: (&str, i32)) -> TestCluster {
    let part = |id: String, agent, (task, rc)| {
        entry(&id, task, rc).replace("systole", "heartbeat").replace("Nothing", agent)
    };
    let (node, guest) = (1 - number, format!("db-{number}"));
    small
        .history(node, part(format!("db-ip-10.0.0.{}", number + 1), "IPaddr2", RUNNING))
        .history(node, part(format!("db-podman-{number}"), "podman", last))
        .history(node, connection(&guest, "start", 0))
        .status(&format!(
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
fn resized(replicas: usize) -> TestCluster {
    let small = without_probes(2).resource(&bundle("podman", replicas, 1));
    with_replica(with_replica(small, 1, RUNNING), 0, RUNNING)
}

const RUNNING: (&str, i32) = ("start", 0);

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
