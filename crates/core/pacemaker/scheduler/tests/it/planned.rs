//! Where the plan for an input from the planner differs from upstream's.

use pcmk_types::Task;

use crate::cluster::{LOST, TestCluster, entry, primitive};
use crate::orders::assert_sequence;

#[cfg(debug_assertions)]
pub(crate) const RULES: [fn(); 8] = [
    a_failure_is_cleared_only_after_the_stop,
    a_blocked_resource_does_not_repel_another,
    a_blocked_instance_does_not_restart_a_dependent,
    a_loop_through_a_guest_and_its_capacity_is_broken,
    a_remote_node_without_a_host_is_not_notified,
    a_remote_node_is_notified_through_its_new_connection,
    an_instance_stays_where_a_dependent_outweighs_its_score,
    a_dependent_does_not_send_a_resource_to_a_full_node,
];

pub(crate) const PLANNED: &str = "<planner/>";
pub(crate) const FAR: &str = "<primitive id='far' class='ocf' provider='pacemaker' type='remote'/>";

pub(crate) fn without_probes(nodes: usize) -> TestCluster {
    TestCluster::of(nodes).option("enable-startup-probes", "false")
}

pub(crate) fn collective(kind: &str, id: &str, meta: &[(&str, &str)], inner: &str) -> String {
    let pair = |(name, value): &(&str, &str)| {
        format!("<nvpair id='{id}-{name}' name='{name}' value='{value}'/>")
    };
    let pairs: String = meta.iter().map(pair).collect();
    format!(
        "<{kind} id='{id}'><meta_attributes id='{id}-m'>{pairs}</meta_attributes>{inner}</{kind}>"
    )
}

pub(crate) fn location(rsc: &str, node: &str, score: &str) -> String {
    format!("<rsc_location id='{rsc}-{node}' rsc='{rsc}' node='{node}' score='{score}'/>")
}

pub(crate) fn cpu(id: &str, amount: u32) -> String {
    format!(
        "<utilization id='{id}-u'><nvpair id='{id}-cpu' name='cpu' value='{amount}'/></utilization>"
    )
}

/// The starts and stops, and the migrations.
pub(crate) fn changes(small: &TestCluster) -> Vec<String> {
    let is_change =
        |it: &String| ["_start_0 ", "_stop_0 ", "migrate"].iter().any(|x| it.contains(x));
    small.actions().into_iter().filter(is_change).collect()
}

#[test]
fn a_blocked_resource_does_not_repel_another() {
    let small = |planner| {
        without_probes(1)
            .primitive("base", &[("target-role", "Stopped")], "")
            .primitive("blocked", &[], "")
            .primitive("app", &[], "")
            .constraint("<rsc_order id='o' first='base' then='blocked'/>")
            .constraint("<rsc_colocation id='c' rsc='app' with-rsc='blocked' score='-INFINITY'/>")
            .status(planner)
    };
    assert_eq!(changes(&small("")), [""; 0]);
    assert_eq!(changes(&small(PLANNED)), ["app_start_0 one"]);
}

#[test]
fn a_start_that_is_only_held_keeps_its_place() {
    let small = without_probes(1)
        .primitive("base", &[], "")
        .primitive("held", &[], "")
        .primitive("app", &[], "")
        .constraint("<rsc_order id='o' first='base' then='held'/>")
        .constraint("<rsc_colocation id='c' rsc='app' with-rsc='held' score='-INFINITY'/>")
        .status("<planner><hold operation='start' resources='base' node='x' reason='r' remedy='m'/></planner>");
    assert_eq!(changes(&small), [""; 0]);
}

#[test]
fn a_blocked_instance_does_not_restart_a_dependent() {
    let small = without_probes(2)
        .resource(&collective("clone", "bases", &[], &primitive("base", &[], "")))
        .resource(&collective("clone", "dbs", &[("interleave", "true")], &primitive("db", &[], "")))
        .primitive("app", &[("resource-stickiness", "1")], "")
        .constraint(&location("bases", "two", "-INFINITY"))
        .constraint("<rsc_order id='a' first='bases' then='dbs'/>")
        .constraint("<rsc_order id='b' first='dbs' then='app'/>")
        .status(PLANNED);
    let small = ["base", "db", "app"].iter().fold(small, |it, id| it.ran(0, id, "start", 0));
    assert_eq!(changes(&small), [""; 0]);
}

#[test]
fn a_loop_through_a_guest_and_its_capacity_is_broken() {
    let small = without_probes(1)
        .option("placement-strategy", "utilization")
        .node_set(0, &cpu("one", 2))
        .primitive("box", &[("remote-node", "guest")], &cpu("box", 1))
        .primitive("app", &[], &cpu("app", 0))
        .constraint(&location("app", "guest", "100"))
        .ran(0, "app", "start", 0);
    assert_sequence(&small, &["box_start_0", "guest_start_0", "app_start_0"]);
    assert_sequence(&small, &["app_stop_0", "app_start_0"]);
    assert_sequence(&small, &["app_stop_0", "box_start_0"]);
}

fn connection_entry(task: &str, rc: i32) -> String {
    entry("far", task, rc).replace("systole", "pacemaker").replace("Nothing", "remote")
}

/// The state of the remote node `far`, on which `db` runs.
fn far_with_db() -> String {
    format!(
        "<node_state id='far' uname='far' remote_node='true' in_ccm='true'><lrm id='far'>\
         <lrm_resources>{}</lrm_resources></lrm></node_state>",
        entry("db", "start", 0)
    )
}

/// [SCHED-75]
#[test]
fn a_new_address_of_a_remote_node_restarts_its_resources() {
    let small = |parameters: &str, planner| {
        without_probes(2)
            .resource(&FAR.replace("/>", &format!(">{parameters}</primitive>")))
            .primitive("db", &[], "")
            .constraint(&location("db", "far", "100"))
            .history(0, connection_entry("start", 0))
            .status(&far_with_db())
            .status(planner)
    };
    let server = "<instance_attributes id='i'><nvpair id='s' name='server' value='new'/>\
        </instance_attributes>";
    let restart = ["db_stop_0", "far_stop_0", "far_start_0", "db_start_0"];
    assert_sequence(&small(server, PLANNED), &restart);
    assert_sequence(&small(server, PLANNED).constraint(&location("far", "two", "100")), &restart);
    for unaffected in [small(server, ""), small("", PLANNED)] {
        assert!(!unaffected.actions().iter().any(|it| it.starts_with("db_")));
    }
}

#[test]
fn an_order_on_a_failed_connection_forms_no_loop() {
    let failed = || {
        without_probes(1)
            .resource(FAR)
            .primitive("db", &[], "")
            .constraint(&location("db", "one", "-INFINITY"))
            .history(0, connection_entry("monitor", 1))
            .status(&far_with_db())
    };
    let ordered = failed().constraint("<rsc_order id='o' first='far' then='db'/>");
    assert_sequence(&ordered, &["db_stop_0", "far_stop_0", "far_start_0", "db_start_0"]);
    let planned = ordered.status(PLANNED);
    assert_sequence(&planned, &["far_stop_0", "far_start_0", "db_stop_0", "db_start_0"]);

    // The connection cannot start before `base` has restarted, so `db` cannot wait for it.
    let shared = failed()
        .primitive("base", &[], "")
        .constraint(&location("base", "far", "-INFINITY"))
        .constraint("<rsc_order id='a' first='base' then='far'/>")
        .constraint("<rsc_order id='b' first='base' then='db'/>")
        .ran(0, "base", "monitor", 1)
        .status(PLANNED);
    assert_sequence(&shared, &["db_stop_0", "base_stop_0", "far_start_0", "db_start_0"]);
}

/// A clone with notifications that runs on `one` and on `far`, whose host `two` is lost.
fn hostless(small: TestCluster) -> TestCluster {
    let (connection, state) = (connection_entry("start", 0), far_with_db());
    small
        .option("enable-startup-probes", "false")
        .resource("<primitive id='fence' class='stonith' type='fence_dummy'/>")
        .resource(FAR)
        .resource(&collective("clone", "dbs", &[("notify", "true")], &primitive("db", &[], "")))
        .state(1, LOST)
        .history(1, connection)
        .ran(0, "db", "start", 0)
        .status(&state)
        .status(PLANNED)
}

#[test]
fn a_remote_node_without_a_host_is_not_notified() {
    let actions = hostless(TestCluster::of(2).fencing().without_quorum()).actions();
    assert!(actions.contains(&"db_stop_0 one".to_owned()), "{actions:?}");
    assert!(!actions.iter().any(|it| it.ends_with(" far")), "{actions:?}");
}

#[test]
fn a_remote_node_is_notified_through_its_new_connection() {
    let small =
        hostless(TestCluster::of(2).fencing()).constraint(&location("dbs", "one", "-INFINITY"));
    let plan = small.plan();
    let all = &plan.graph().synapses;
    let start = all.iter().find(|it| &*it.actions[0].header.key == "far_start_0").unwrap();
    let on_far = all.iter().filter(|it| it.actions[0].header.router.is_some());
    let notes: Vec<_> =
        on_far.filter(|it| it.actions[0].header.operation == Task::Notify).collect();
    assert_eq!(notes.len(), 2, "{:?}", small.actions());
    for note in notes {
        assert_eq!(note.actions[0].header.router.as_deref(), Some("one"));
        assert!(note.inputs.iter().any(|input| input.id() == start.actions[0].header.id));
    }
}

#[test]
fn an_instance_stays_where_a_dependent_outweighs_its_score() {
    let small = |planner| {
        without_probes(2)
            .resource(&collective("clone", "dbs", &[], &primitive("db", &[], "")))
            .primitive("app", &[], "")
            .constraint("<rsc_colocation id='c' rsc='app' with-rsc='dbs' score='INFINITY'/>")
            .constraint(&location("dbs", "one", "-INFINITY"))
            .constraint(&location("dbs", "two", "-50"))
            .constraint(&location("app", "two", "100"))
            .ran(1, "db", "start", 0)
            .ran(1, "app", "start", 0)
            .status(planner)
    };
    assert!(changes(&small("")).contains(&"db_stop_0 two".to_owned()));
    assert_eq!(changes(&small(PLANNED)), [""; 0]);
}

#[test]
fn a_dependent_does_not_send_a_resource_to_a_full_node() {
    let small = |planner| {
        without_probes(2)
            .option("placement-strategy", "utilization")
            .node_set(0, &cpu("one", 1))
            .node_set(1, &cpu("two", 9))
            .primitive("db", &[], &cpu("db", 2))
            .primitive("app", &[], "")
            .constraint("<rsc_colocation id='c' rsc='app' with-rsc='db' score='INFINITY'/>")
            .constraint(&location("app", "two", "-INFINITY"))
            .status(planner)
    };
    assert_eq!(changes(&small("")), [""; 0]);
    assert_eq!(changes(&small(PLANNED)), ["db_start_0 two"]);
}

#[test]
fn a_group_does_not_migrate_past_its_prerequisite() {
    let members = primitive("a", &[], "") + &primitive("b", &[], "");
    let small = without_probes(2)
        .primitive("base", &[], "")
        .resource(&collective("group", "vms", &[("allow-migrate", "true")], &members))
        .constraint("<rsc_order id='o' first='base' then='vms'/>")
        .attribute(0, "standby", "true")
        .status(PLANNED);
    let small = ["base", "a", "b"].iter().fold(small, |it, id| it.ran(0, id, "start", 0));
    assert_sequence(&small, &["b_stop_0", "a_stop_0", "base_stop_0", "base_start_0", "a_start_0"]);
    assert!(!changes(&small).iter().any(|it| it.contains("migrate")));
}

#[test]
fn a_groups_ban_applies_to_the_host_of_its_first_member() {
    let members =
        primitive("a", &[("container-attribute-target", "host")], "") + &primitive("b", &[], "");
    let small = without_probes(1)
        .primitive("box", &[("remote-node", "guest")], "")
        .resource(&collective("group", "both", &[], &members))
        .constraint(&location("both", "one", "-INFINITY"))
        .status(PLANNED);
    assert!(changes(&small).contains(&"a_start_0 guest".to_owned()), "{:?}", changes(&small));
    assert!(!changes(&small).contains(&"b_start_0 one".to_owned()));
}

#[test]
fn a_failure_is_cleared_only_after_the_stop() {
    // The monitor that has failed is no longer configured, which clears its failure.
    let failure = "<lrm_rsc_op id='a_last_failure_0' operation_key='a_monitor_9000' \
        operation='monitor' interval='9000' call-id='5' rc-code='1' op-status='0' \
        last-rc-change='1699999500' transition-key='2:1:0:x' transition-magic='0:1;2:1:0:x'/>";
    let history =
        entry("a", "start", 0).replace("</lrm_resource>", &format!("{failure}</lrm_resource>"));
    let small = without_probes(1)
        .resource(&collective("group", "all", &[], &primitive("a", &[], "")))
        .history(0, history)
        .attribute(0, "fail-count-a#monitor_9000", "1")
        .status(PLANNED);
    assert_sequence(&small, &["a_stop_0", "a_clear_failcount_0"]);
}

#[test]
fn an_instance_whose_partner_is_not_promoted_is_not_assigned() {
    let meta = [("interleave", "true"), ("promotable", "true")];
    let small = without_probes(2)
        .resource(&collective("clone", "bases", &meta, &primitive("base", &[], "")))
        .resource(&collective("clone", "dbs", &meta, &primitive("db", &[], "")))
        .constraint("<rsc_order id='o' first='bases' first-action='promote' then='dbs' then-action='start'/>")
        .attribute(0, "master-base", "10")
        .attribute(0, "master-db", "5")
        .attribute(1, "master-db", "10")
        .ran(0, "base", "promote", 0)
        .ran(1, "base", "start", 0)
        .ran(0, "db", "start", 0)
        .ran(1, "db", "stop", 0)
        .status(PLANNED);
    assert!(small.actions().contains(&"db_promote_0 one".to_owned()), "{:?}", small.actions());
}

#[test]
fn a_resource_does_not_start_where_it_would_not_stay() {
    let small = |stickiness| {
        without_probes(2)
            .primitive("db", &[("resource-stickiness", stickiness)], "")
            .primitive("app", &[("critical", "false")], "")
            .constraint("<rsc_colocation id='c' rsc='app' with-rsc='db' score='INFINITY'/>")
            .constraint(&location("db", "two", "50"))
            .constraint(&location("app", "one", "200"))
            .status(PLANNED)
    };
    assert_eq!(changes(&small("0")), ["app_start_0 two", "db_start_0 two"]);
    assert_eq!(changes(&small("50")), ["app_start_0 one", "db_start_0 one"]);
}

#[test]
fn a_dependent_on_a_node_without_a_host_does_not_delay_a_stop_without_quorum() {
    let small = hostless(TestCluster::of(2).fencing().without_quorum())
        .primitive("base", &[], "")
        .constraint("<rsc_order id='o' first='base' then='dbs'/>")
        .ran(0, "base", "start", 0);
    assert_sequence(&small, &["db_stop_0", "base_stop_0"]);
}

#[test]
fn a_surplus_instance_stops_with_its_clones_notifications() {
    let meta = [("globally-unique", "true"), ("clone-max", "1"), ("notify", "true")];
    let running = |id: &str| entry(id, "start", 0).replace("id=\"db\"", &format!("id='{id}'"));
    let small = without_probes(2)
        .resource(&collective("clone", "dbs", &meta, &primitive("db", &[], "")))
        .history(0, running("db:0"))
        .history(1, running("db:2"))
        .status(PLANNED);
    assert_sequence(&small, &["db:0_pre_notify_stop_0", "db:2_stop_0", "db:0_post_notify_stop_0"]);
    assert_eq!(changes(&small).iter().filter(|it| !it.contains("notify")).count(), 1);
}

#[test]
fn no_instance_is_notified_of_a_start_that_cannot_run() {
    // The stop of `stuck` has failed, so the capacity of node two never becomes free.
    let db = primitive("db", &[], &cpu("db", 1));
    let small = without_probes(2)
        .option("placement-strategy", "utilization")
        .node_set(0, &cpu("one", 9))
        .node_set(1, &cpu("two", 9))
        .resource(&collective("clone", "dbs", &[("notify", "true")], &db))
        .primitive("stuck", &[], "")
        .primitive("base", &[("target-role", "Stopped")], &cpu("base", 1))
        .constraint("<rsc_order id='o' first='base' then='stuck'/>")
        .ran(0, "db", "start", 0)
        .ran(1, "base", "start", 0)
        .ran(1, "stuck", "stop", 1)
        .status(PLANNED);
    assert_eq!(changes(&small), [""; 0]);
    #[cfg(debug_assertions)]
    {
        sansio::mutant::set(Some("SCHED-39/remove"));
        assert_eq!(changes(&small), ["db_pre_notify_start_0 one"]);
    }
}

/// [SCHED-39] While `base` is stopped, the preference of `blocked` would send it back.
#[test]
fn a_blocked_resource_is_no_reason_for_a_move() {
    let small = without_probes(2)
        .primitive("off", &[("target-role", "Stopped")], "")
        .primitive("base", &[], "")
        .primitive("blocked", &[], "")
        .constraint("<rsc_order id='o' first='off' then='blocked'/>")
        .constraint("<rsc_colocation id='c' rsc='blocked' with-rsc='base' score='INFINITY'/>")
        .constraint(&location("blocked", "one", "300"))
        .constraint(&location("base", "two", "200"))
        .ran(0, "base", "start", 0);
    assert_eq!(changes(&small.status(PLANNED)), Vec::<String>::new());
}

#[test]
fn a_dependent_does_not_pull_its_prerequisite_out_of_its_role() {
    let meta = [("promotable", "true"), ("clone-max", "1")];
    let small = without_probes(2)
        .resource(&collective("clone", "dbs", &meta, &primitive("db", &[], "")))
        .primitive("app", &[], "")
        .constraint("<rsc_colocation id='c' rsc='app' with-rsc='dbs' score='INFINITY'/>")
        .constraint(
            "<rsc_order id='o' first='dbs' first-action='promote' then='app' then-action='start'/>",
        )
        .constraint(&location("app", "two", "200"))
        .attribute(0, "master-db", "10")
        .ran(0, "db", "promote", 0);
    assert!(changes(&small).contains(&"db_stop_0 one".to_owned()), "{:?}", changes(&small));
    assert_eq!(changes(&small.status(PLANNED)), ["app_start_0 one"]);
}

#[test]
fn a_guest_in_standby_gets_no_resource() {
    let small = |planner| {
        without_probes(1)
            .primitive("box", &[("remote-node", "guest")], "")
            .primitive("app", &[], "")
            .constraint(&location("app", "one", "-INFINITY"))
            .ran(0, "box", "start", 0)
            .history(0, connection("guest", "start", 0))
            .status(
                "<node_state id='guest' uname='guest' remote_node='true' in_ccm='true'>\
                 <transient_attributes id='guest'><instance_attributes id='g'><nvpair id='s' \
                 name='standby' value='true'/></instance_attributes></transient_attributes>\
                 </node_state>",
            )
            .status(planner)
    };
    assert_eq!(changes(&small("")), ["app_start_0 guest"]);
    assert_eq!(changes(&small(PLANNED)), [""; 0]);
}

pub(crate) fn connection(id: &str, task: &str, rc: i32) -> String {
    entry(id, task, rc).replace("systole", "pacemaker").replace("Nothing", "remote")
}

#[test]
fn an_expected_instance_restarts_with_its_prerequisite() {
    let small = |planner| {
        let small = without_probes(2)
            .primitive("base", &[], "")
            .primitive("app", &[("multiple-active", "stop_unexpected")], "")
            .constraint("<rsc_order id='o' first='base' then='app'/>")
            .constraint(&location("app", "one", "100"))
            .status(planner);
        ["base", "app"]
            .iter()
            .fold(small, |it, id| it.ran(0, id, "start", 0).ran(1, id, "start", 0))
    };
    let stops = |planner| changes(&small(planner)).contains(&"app_stop_0 one".to_owned());
    assert_eq!([stops(""), stops(PLANNED)], [false, true]);
}

#[test]
fn a_one_way_order_decides_where_an_instance_is_promoted() {
    let meta = [("interleave", "true"), ("promotable", "true")];
    let monitor =
        "<operations><op id='m' name='monitor' interval='9s' role='Promoted'/></operations>";
    let small = |on_two| {
        without_probes(2)
            .resource(&collective("clone", "bases", &meta, &primitive("base", &[], "")))
            .resource(&collective("clone", "dbs", &meta, &primitive("db", &[], monitor)))
            .constraint(
                "<rsc_order id='o' first='bases' first-action='promote' then='dbs' \
                 then-action='promote' symmetrical='false'/>",
            )
            .attribute(0, "master-base", "10")
            .attribute(0, "master-db", "5")
            .attribute(1, "master-db", "10")
            .ran(0, "base", "promote", 0)
            .ran(1, "base", "start", 0)
            .ran(0, "db", "start", 0)
            .ran(1, "db", on_two, 0)
            .status(PLANNED)
    };
    assert!(small("start").actions().contains(&"db_promote_0 one".to_owned()));
    assert_eq!(small("promote").actions(), ["db_monitor_9000 two"]);
}

/// [SCHED-51]
#[test]
fn a_one_way_order_blocks_an_instance_without_a_partner() {
    let alone = primitive("db", &[], "");
    let group = collective("group", "pair", &[], &(alone.clone() + &primitive("app", &[], "")));
    for (instance, starts) in [(alone, 1), (group, 2)] {
        let small = without_probes(2)
            .resource(&collective("clone", "bases", &[], &primitive("base", &[], "")))
            .resource(&collective("clone", "dbs", &[("interleave", "true")], &instance))
            .constraint(&location("bases", "two", "-INFINITY"))
            .constraint("<rsc_order id='o' first='bases' then='dbs' symmetrical='false'/>")
            .ran(0, "base", "start", 0)
            .status(PLANNED);
        let planned = changes(&small);
        assert_eq!(planned.len(), starts, "{planned:?}");
        assert!(planned.iter().all(|it| it.ends_with("_start_0 one")), "{planned:?}");
        let running =
            ["db", "app"][..starts].iter().fold(small, |it, id| it.ran(1, id, "start", 0));
        assert!(changes(&running).iter().all(|it| it.ends_with("_start_0 one")));
    }
}

/// [SCHED-56]
#[test]
fn the_post_start_waits_for_a_group_that_starts_in_part() {
    let members = primitive("a", &[], "") + &primitive("b", &[], &cpu("b", 2));
    let group = collective("group", "pair", &[], &members);
    let clone = collective("clone", "pairs", &[("notify", "true")], &group);
    for capacity in [2, 1] {
        let small = without_probes(2).option("placement-strategy", "utilization").resource(&clone);
        let small = small.node_set(0, &cpu("one", capacity)).node_set(1, &cpu("two", 1));
        let small = small.status(PLANNED);
        for start in ["a:0_start_0", "a:1_start_0"] {
            assert_sequence(&small, &[start, "pairs_post_notify_running_0"]);
        }
    }
}

/// [SCHED-59]
#[test]
fn a_resource_does_not_migrate_into_a_restarting_guest() {
    let connection =
        entry("guest", "start", 0).replace("systole", "pacemaker").replace("Nothing", "remote");
    let moving = without_probes(1)
        .primitive("base", &[], "")
        .primitive("box", &[("remote-node", "guest")], "")
        .primitive("app", &[("allow-migrate", "true")], "")
        .constraint(&(location("app", "guest", "100") + &location("base", "one", "100")))
        .ran(0, "box", "start", 0)
        .history(0, connection)
        .ran(0, "app", "start", 0)
        .status("<node_state id='guest' uname='guest' remote_node='true' in_ccm='true'/>");
    let migrates = |small: &TestCluster| changes(small).iter().any(|it| it.contains("app_migrate"));
    let restarting = moving.constraint("<rsc_order id='o' first='base' then='box'/>");
    assert!(migrates(&restarting), "{:?}", changes(&restarting));
    let planned = restarting.status(PLANNED);
    assert!(!migrates(&planned));
    assert_sequence(&planned, &["box_stop_0", "box_start_0", "guest_start_0", "app_start_0"]);
    assert_sequence(&planned, &["app_stop_0", "app_start_0"]);
}

#[test]
fn an_interleaved_instance_is_not_paired_on_a_full_node() {
    let db = primitive("db", &[], &cpu("db", 2));
    let starts_db = |planner| {
        let small = without_probes(2)
            .option("placement-strategy", "utilization")
            .node_set(0, &cpu("one", 1))
            .node_set(1, &cpu("two", 9))
            .resource(&collective("clone", "bases", &[], &primitive("base", &[], "")))
            .resource(&collective("clone", "dbs", &[("interleave", "true")], &db))
            .constraint("<rsc_colocation id='c' rsc='dbs' with-rsc='bases' score='INFINITY'/>")
            .constraint(&location("dbs", "one", "100"))
            .status(planner);
        changes(&small).iter().any(|it| it.starts_with("db") && it.ends_with("_start_0 two"))
    };
    assert!(!starts_db(""));
    assert!(starts_db(PLANNED));
}

/// [SCHED-43]
#[test]
fn an_interleaved_group_is_paired_where_all_its_members_fit() {
    let members = primitive("fs", &[], &cpu("fs", 1)) + &primitive("db", &[], &cpu("db", 2));
    let group = collective("group", "pair", &[], &members);
    let meta = [("interleave", "true"), ("clone-max", "1")];
    // If the whole group fits nowhere, its first member still starts.
    for (one, two, count, node) in
        [(2, 3, 2, "two"), (3, 3, 2, "one"), (2, 2, 1, "one"), (0, 2, 1, "two")]
    {
        let small = without_probes(2)
            .option("placement-strategy", "utilization")
            .node_set(0, &cpu("one", one))
            .node_set(1, &cpu("two", two))
            .resource(&collective("clone", "bases", &[], &primitive("base", &[], "")))
            .resource(&collective("clone", "pairs", &meta, &group))
            .constraint("<rsc_colocation id='c' rsc='pairs' with-rsc='bases' score='INFINITY'/>")
            .constraint(&location("pairs", "one", "100"))
            .status(PLANNED);
        let mut starts = changes(&small);
        starts.retain(|it| !it.starts_with("base"));
        assert_eq!(starts.len(), count, "{one}, {two}: {starts:?}");
        assert!(starts.iter().all(|it| it.ends_with(node)), "{one}, {two}: {starts:?}");
    }
}

/// [REM-28]
#[test]
fn a_held_guest_keeps_its_machine_and_gets_no_resources() {
    let small = without_probes(1)
        .primitive("box", &[("remote-node", "guest")], "")
        .primitive("app", &[], "")
        .constraint(&location("app", "one", "-INFINITY"))
        .ran(0, "box", "start", 0)
        .status(
            "<node_state id='guest' uname='guest' remote_node='true' in_ccm='false'/><planner>\
             <hold operation='connect' resources='guest' node='guest' reason='r' remedy='r'/>\
             </planner>",
        );
    assert_eq!(changes(&small), [""; 0]);
    let plan = small.plan();
    assert!(plan[plan.find("app").unwrap()].assigned_node().is_none());
}

/// [LRM-6]
#[test]
fn an_action_lists_the_instance_attributes_of_its_operation() {
    let traced = "<operations><op id='o' name='start' interval='0'><instance_attributes id='i'>\
                  <nvpair id='t' name='trace_ra' value='1'/></instance_attributes></op></operations>";
    for (planner, expected) in [("", None), (PLANNED, Some("trace_ra"))] {
        let plan = without_probes(1).primitive("app", &[], traced).status(planner).plan();
        assert_eq!(plan.graph().synapses[0].actions[0].meta("op_parameters"), expected);
    }
}
