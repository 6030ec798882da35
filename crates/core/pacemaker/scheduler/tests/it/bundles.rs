//! Edits that remove parts of a running bundle, and explanations that involve its primitive.

use crate::cluster::{LOST, TestCluster, entry, primitive};
use crate::orders::{assert_sequence, is_sequence};
use crate::planned::{PLANNED, connection, without_probes};
use crate::summaries::text;

/// One replica of the promotable `p`, which is promoted on node two in a podman container whose last
/// action is given. The bundle is now configured with `runtime` and the address 10.0.0.`host`.
fn edited(runtime: &str, host: u8, (task, rc): (&str, i32)) -> TestCluster {
    let bundle = format!(
        "<bundle id='db'><{runtime} image='i' replicas='1' promoted-max='1'/>\
         <network ip-range-start='10.0.0.{host}'/>{}</bundle>",
        primitive("p", &[], "")
    );
    let part = |id, agent, task, rc| {
        entry(id, task, rc).replace("systole", "heartbeat").replace("Nothing", agent)
    };
    without_probes(2)
        .resource(&bundle)
        .history(1, part("db-ip-10.0.0.1", "IPaddr2", "start", 0))
        .history(1, part("db-podman-0", "podman", task, rc))
        .history(1, connection("db-0", "start", 0))
        .status(&format!(
            "<node_state id='db-0' uname='db-0' remote_node='true' in_ccm='true'><lrm id='db-0'>\
             <lrm_resources>{}</lrm_resources></lrm><transient_attributes id='db-0'>\
             <instance_attributes id='t'><nvpair id='s' name='master-p' value='5'/>\
             </instance_attributes></transient_attributes></node_state>",
            entry("p", "promote", 0)
        ))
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
    let starts = |status| {
        let actions = edited("docker", 1, ("stop", 1)).status(status).actions();
        actions.iter().any(|it| it.starts_with("db-docker-0_start_0"))
    };
    assert_eq!([starts(""), starts(PLANNED)], [true, false]);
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
