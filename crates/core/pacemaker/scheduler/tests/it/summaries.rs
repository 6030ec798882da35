//! The complete text of explanations for the common cases: answer, details and next step.

use ha_xml::Document;
use sched_model::Cluster;
use scheduler::{Plan, ScoreLogOptions, Summary};

use crate::cluster::{LOST, TestCluster, entry, primitive, view};
use crate::planned::{FAR, collective, connection, without_probes};

const DEVICE: &str = r#"<primitive id="f" class="stonith" type="fence_x"/>"#;
const DISABLED: &[(&str, &str)] = &[("target-role", "Stopped")];
const NO_ACTION: &str = "No action is needed.";

fn plan_of(document: &Document) -> Plan {
    let cluster = Cluster::unpack_with_reasons(document, view(1_700_000_000, false)).unwrap();
    Plan::make(cluster, ScoreLogOptions::default())
}

fn lines(summary: Summary) -> Vec<String> {
    [summary.answer].into_iter().chain(summary.details).chain([summary.next_step]).collect()
}

fn text_in(document: &Document, id: &str) -> Vec<String> {
    let plan = plan_of(document);
    let explanation = plan.explanation().unwrap();
    let report = explanation.resources.iter().find(|report| &*report.id == id).expect(id);
    lines(plan.summary(report))
}

pub(crate) fn text(small: &TestCluster, id: &str) -> Vec<String> {
    text_in(&small.parsed(), id)
}

fn web(nodes: usize) -> TestCluster {
    TestCluster::of(nodes).primitive("web", &[], "")
}

/// Two nodes, with web running on the first.
fn running_web() -> TestCluster {
    web(2).ran(0, "web", "start", 0)
}

/// The history of web after a failed start and the stop that followed it.
fn failed_start(status: i32, rc: i32) -> String {
    let entry = |id: &str, task: &str, call: i32, status: i32, rc: i32| {
        let key = format!("{call}:1:0:0f0f0f0f-0000-0000-0000-000000000000");
        format!(
            r#"<lrm_rsc_op id="{id}" operation_key="web_{task}_0" operation="{task}" interval="0"
            call-id="{call}" rc-code="{rc}" op-status="{status}" crm_feature_set="3.19.6"
            op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" last-rc-change="1699999000"
            transition-key="{key}" transition-magic="{status}:{rc};{key}"/>"#
        )
    };
    let start = entry("web_last_failure_0", "start", 2, status, rc);
    let stop = entry("web_last_0", "stop", 3, 0, 0);
    let agent = r#"class="ocf" provider="systole" type="Nothing""#;
    format!(r#"<lrm_resource id="web" {agent}>{start}{stop}</lrm_resource>"#)
}

#[test]
fn stopped_by_target_role() {
    let ban = r#"<rsc_location id="l" rsc="web" node="one" score="-INFINITY"/>"#;
    assert_eq!(
        text(&TestCluster::of(2).primitive("web", DISABLED, "").constraint(ban), "web"),
        [
            "web is stopped and will stay stopped: its target-role is Stopped.",
            "In addition, location constraint l bans it from one",
            "To start it, run `crm_resource -r web --meta -p target-role -v Started`.",
        ]
    );
}

#[test]
fn an_inherited_target_role_names_the_group() {
    let group = format!(
        r#"<group id="g"><meta_attributes id="m"><nvpair id="t" name="target-role"
        value="Stopped"/></meta_attributes>{}</group>"#,
        primitive("web", &[], "")
    );
    assert_eq!(
        text(&TestCluster::of(2).resource(&group).ran(0, "web", "start", 0), "web"),
        [
            "web is running on one and will be stopped: the target-role of g is Stopped.",
            "To start it, run `crm_resource -r g --meta -p target-role -v Started`.",
        ]
    );
}

#[test]
fn a_fatal_failure_is_stated_once() {
    let small =
        web(2).history(1, failed_start(0, 6)).attribute(1, "fail-count-web#start_0", "INFINITY");
    assert_eq!(
        text(&small, "web"),
        [
            "web is stopped and cannot start on any node: its start on two returned \
             \"not configured\".",
            "Fix the configuration, then run `crm_resource --cleanup -r web`.",
        ]
    );
}

#[test]
fn a_start_that_timed_out() {
    let small =
        web(1).history(0, failed_start(2, 1)).attribute(0, "fail-count-web#start_0", "INFINITY");
    assert_eq!(
        text(&small, "web"),
        [
            "web is stopped and cannot start on any node: its start on one timed out.",
            "Find out why the operation was slow, or raise its timeout, then run \
             `crm_resource --cleanup -r web`.",
        ]
    );
}

#[test]
fn the_fail_count_reached_the_threshold() {
    let small = TestCluster::of(1)
        .primitive("web", &[("migration-threshold", "2")], "")
        .history(0, failed_start(0, 1))
        .attribute(0, "fail-count-web#start_0", "2");
    assert_eq!(
        text(&small, "web"),
        [
            "web is stopped and cannot start on any node: its fail count on one reached \
             migration-threshold=2.",
            "Last failure: its start on one returned \"error\"",
            "Find the cause in the node's pacemaker.log and fix it, then run \
             `crm_resource --cleanup -r web`.",
        ]
    );
}

#[test]
fn a_failed_stop_without_fencing_blocks() {
    assert_eq!(
        text(&web(2).ran(0, "web", "stop", 1), "web"),
        [
            "web is blocked on one and will not be stopped or recovered: its stop on one \
             returned \"error\".",
            "Make sure that it is stopped, then run `crm_resource --cleanup -r web`.",
        ]
    );
}

#[test]
fn banned_from_its_node() {
    let ban = r#"<rsc_location id="cli-ban-web-on-one" rsc="web" node="one" score="-INFINITY"/>"#;
    assert_eq!(
        text(&running_web().constraint(ban), "web"),
        [
            "web is running on one and will move to two: location constraint cli-ban-web-on-one \
             bans it from one.",
            "Scores: one=-INFINITY, two=0",
            "To undo the move or ban, run `crm_resource --clear -r web`.",
        ]
    );
}

/// The scheduler applies such a ban to the clone, but `--clear` needs the name in the constraint.
#[test]
fn banned_as_the_primitive_of_a_clone() {
    let small = TestCluster::of(1)
        .resource(&format!("<clone id='webs'>{}</clone>", primitive("web", &[], "")))
        .ran(0, "web", "start", 0)
        .constraint(
            "<rsc_location id='cli-ban-web-on-one' rsc='web' node='one' score='-INFINITY'/>",
        );
    let next_step = text(&small, "web:0").pop().unwrap();
    assert_eq!(next_step, "To undo the move or ban, run `crm_resource --clear -r web`.");
}

#[test]
fn moved_by_the_administrator() {
    let wish = r#"<rsc_location id="cli-prefer-web" rsc="web" node="two" score="INFINITY"/>"#;
    assert_eq!(
        text(&running_web().constraint(wish), "web"),
        [
            "web is running on one and will move to two: two has the highest score.",
            "Scores: one=0, two=INFINITY",
            "+INFINITY on two: location constraint cli-prefer-web",
            "To undo the move or ban, run `crm_resource --clear -r web`.",
        ]
    );
}

#[test]
fn kept_in_place_by_stickiness() {
    let small = TestCluster::of(2)
        .primitive("web", &[("resource-stickiness", "100")], "")
        .ran(0, "web", "start", 0)
        .constraint(r#"<rsc_location id="l" rsc="web" node="two" score="50"/>"#);
    assert_eq!(
        text(&small, "web"),
        [
            "web is running on one and will stay there: one has the highest score.",
            "Scores: one=100, two=50",
            "+100 on one: resource-stickiness=100",
            "+50 on two: location constraint l",
            NO_ACTION,
        ]
    );
}

#[test]
fn colocated_with_a_stopped_resource() {
    let together = r#"<rsc_colocation id="co" rsc="web" with-rsc="db" score="INFINITY"/>"#;
    assert_eq!(
        text(&web(2).primitive("db", DISABLED, "").constraint(together), "web"),
        [
            "web is stopped and cannot start on any node: it must run with db (colocation \
             constraint co), which cannot run.",
            "To see why, run `crm_resource --why --explain -r db`.",
        ]
    );
}

#[test]
fn ordered_after_a_stopped_resource() {
    let order = r#"<rsc_order id="or" first="db" then="web"/>"#;
    assert_eq!(
        text(&web(1).primitive("db", DISABLED, "").constraint(order), "web"),
        [
            "web is stopped and cannot start on one: it is ordered after the start of db, which \
             is not possible.",
            "Scores: one=0",
            "To see why, run `crm_resource --why --explain -r db`.",
        ]
    );
}

#[test]
fn without_quorum() {
    let mut document = web(1).parsed();
    let root = document.root().id();
    document.set_attr(root, "have-quorum", "0").unwrap();
    assert_eq!(
        text_in(&document, "web"),
        [
            "web is stopped and cannot start on one: this partition has no quorum.",
            "Scores: one=0",
            "Start or reconnect the missing nodes; `corosync-quorumtool` shows the votes.",
        ]
    );
}

#[test]
fn its_node_is_in_standby() {
    assert_eq!(
        text(&running_web().attribute(0, "standby", "on"), "web"),
        [
            "web is running on one and will move to two: one is in standby.",
            "Scores: two=0",
            "To use one again, run `crm_standby -N one --delete`.",
        ]
    );
}

#[test]
fn no_node_has_the_capacity() {
    let needs = r#"<utilization id="u"><nvpair id="m" name="memory" value="4"/></utilization>"#;
    let small =
        TestCluster::of(2).option("placement-strategy", "utilization").primitive("web", &[], needs);
    assert_eq!(
        text(&small, "web"),
        [
            "web is stopped and cannot start on any node: it needs more capacity (memory=4) than \
             is left on one and two.",
            "Raise the capacity of a node, or lower the utilization of its resources.",
        ]
    );
}

#[test]
fn unmanaged() {
    let small = TestCluster::of(2).primitive("web", &[("is-managed", "false")], "");
    assert_eq!(
        text(&small.ran(0, "web", "start", 0), "web"),
        [
            "web is running on one and will not be stopped or recovered: it is unmanaged \
             (is-managed=false).",
            "To manage it again, run `crm_resource -r web --meta -p is-managed -v true`.",
        ]
    );
}

#[test]
fn without_a_fence_device() {
    assert_eq!(
        text(&web(2).fencing(), "web"),
        [
            "web is stopped and will not be started: fencing is enabled (stonith-enabled), but no \
             fence device is configured.",
            "Configure a fence device.",
        ]
    );
}

#[test]
fn a_clone_instance_without_a_node() {
    let clone = format!(r#"<clone id="c">{}</clone>"#, primitive("web", &[], ""));
    assert_eq!(
        text(&TestCluster::of(2).resource(&clone).attribute(1, "standby", "on"), "web:1"),
        [
            "web:1 is stopped and cannot start on any node: two is in standby; c has reached its \
             instance limit on one.",
            "To use two again, run `crm_standby -N two --delete`.",
        ]
    );
}

/// A promotable clone with one running instance.
fn promotable() -> TestCluster {
    let clone = format!(
        r#"<clone id="c"><meta_attributes id="m"><nvpair id="p" name="promotable" value="true"/>
        <nvpair id="s" name="resource-stickiness" value="1"/></meta_attributes>{}</clone>"#,
        primitive("db", &[], "")
    );
    TestCluster::of(1).resource(&clone).ran(0, "db", "start", 0)
}

#[test]
fn promoted() {
    assert_eq!(
        text(&promotable().attribute(0, "master-db", "10"), "db:0"),
        [
            "db:0 is running on one and will be promoted: its total promotion score (10) is the best.",
            "Scores: one=11",
            "+1 on one: resource-stickiness=1",
            "+10 on one: the promotion score of db:0",
            NO_ACTION,
        ]
    );
}

#[test]
fn not_promoted_without_a_promotion_score() {
    assert_eq!(
        text(&promotable(), "db:0"),
        [
            "db:0 is running on one and will not be promoted: its agent has set no promotion \
             score.",
            "Scores: one=1",
            "+1 on one: resource-stickiness=1",
            "Check the promotion scores with `crm_mon -1 -A`, and the constraints on the promoted \
             role.",
        ]
    );
}

#[test]
fn a_lost_node_is_fenced_before_its_resource_moves() {
    let small = running_web().fencing().resource(DEVICE).state(0, LOST);
    let explanation = plan_of(&small.parsed()).explanation().unwrap();
    assert_eq!(
        lines(explanation.fencing[0].summary()),
        [
            "Node one will be fenced (reboot): peer is no longer part of the cluster.",
            "It may still be running web",
            "To see the result, run `stonith_admin --history one --verbose`.",
        ]
    );
    assert_eq!(
        text(&small, "web"),
        [
            "web was running on one and will move to two: one is unclean and will be fenced.",
            "Scores: two=0",
            "Its start on two waits for the fencing of one",
            NO_ACTION,
        ]
    );
}

#[test]
fn a_failed_stop_is_the_cause_of_fencing() {
    let small = web(2).fencing().resource(DEVICE).ran(0, "web", "stop", 1);
    let explanation = plan_of(&small.parsed()).explanation().unwrap();
    assert_eq!(
        lines(explanation.fencing[0].summary()),
        [
            "Node one will be fenced (reboot): web failed there (its stop on one returned \
             \"error\").",
            "Find the cause in the node's pacemaker.log and fix it, then run \
             `crm_resource --cleanup -r web`.",
        ]
    );
}

#[test]
fn order_constraints_that_form_a_loop() {
    let small = web(1)
        .primitive("db", &[], "")
        .constraint(r#"<rsc_order id="o1" first="db" then="web"/>"#)
        .constraint(r#"<rsc_order id="o2" first="web" then="db"/>"#);
    let lines = text(&small, "web");
    assert_eq!(
        lines[0],
        "web is stopped and cannot start on one: its start and the start of db wait for each \
         other in an ordering loop."
    );
    assert_eq!(lines[lines.len() - 1], "Remove or reverse an order constraint in the loop.");
    let small =
        small.primitive("ip", &[], "").constraint(r#"<rsc_order id="o3" first="web" then="ip"/>"#);
    assert_eq!(
        text(&small, "ip")[0],
        "ip is stopped and cannot start on one: it waits for an ordering loop in the actions of db \
         and web."
    );
}

#[test]
fn a_rule_points_to_the_node_attribute_that_it_tests() {
    let rule = r#"<rsc_location id="l" rsc="web"><rule id="r" score="-INFINITY">
        <expression id="e" attribute="pingd" operation="not_defined"/></rule></rsc_location>"#;
    assert_eq!(
        text(&web(1).constraint(rule), "web"),
        [
            "web is stopped and cannot start on any node: rule r of location constraint l bans it \
             from one.",
            "Check the node attribute pingd with `crm_mon -1 -A`, or change the rule.",
        ]
    );
}

#[test]
fn on_fail_stop_is_named() {
    let start = r#"<operations><op id="s" name="start" interval="0" on-fail="stop"/></operations>"#;
    let small = TestCluster::of(2).primitive("web", &[], start).history(0, failed_start(0, 1));
    assert_eq!(
        text(&small, "web")[0],
        "web is stopped and cannot start on any node: its start on one returned \"error\", and \
         on-fail for that operation is stop."
    );
}

#[test]
fn a_start_before_the_fencing_is_not_blamed_on_a_start_outside_the_cluster() {
    let cluster = TestCluster::of(3)
        .fencing()
        .resource(DEVICE)
        .primitive("web", &[("requires", "quorum"), ("resource-stickiness", "1")], "")
        .constraint("<rsc_location id='l' rsc='web' node='one' score='50'/>")
        .ran(0, "web", "start", 0)
        .ran(1, "web", "monitor", 7)
        .ran(2, "web", "start", 0)
        .state(2, LOST);
    let answer = &text(&cluster, "web")[0];
    assert!(answer.ends_with("it need not wait for the fencing of three."), "{answer}");
}

#[test]
fn a_colocation_that_prevents_every_promotion_has_a_next_step() {
    use crate::planned::{collective, location, without_probes};
    let clone = collective("clone", "dbs", &[("promotable", "true")], &primitive("db", &[], ""));
    let small = without_probes(2)
        .resource(&clone)
        .primitive("ip", &[], "")
        .constraint(&(location("ip", "two", "-INFINITY") + &location("dbs", "one", "-INFINITY")))
        .constraint(
            "<rsc_colocation id='k' rsc='dbs' rsc-role='Promoted' with-rsc='ip' score='INFINITY'/>",
        )
        .attribute(1, "master-db", "10")
        .ran(1, "db", "start", 0);
    let text = text(&small, "db:0");
    assert!(
        text[0].contains("will not be promoted") && text.last().unwrap() != NO_ACTION,
        "{text:?}"
    );
}

#[test]
fn a_promotion_against_the_scores_is_not_called_the_best() {
    let meta = [
        ("promotable", "true"),
        ("globally-unique", "true"),
        ("clone-max", "4"),
        ("clone-node-max", "2"),
        ("promoted-max", "2"),
    ];
    let ran = |id, task| entry(id, task, 0).replace("id=\"db\"", &format!("id='{id}'"));
    let small = without_probes(2)
        .resource(&collective(
            "clone",
            "dbs",
            &meta,
            &primitive("db", &[("resource-stickiness", "1")], ""),
        ))
        .history(0, [ran("db:0", "promote"), ran("db:1", "start")].concat())
        .history(1, [ran("db:2", "promote"), ran("db:3", "start")].concat())
        .attribute(0, "master-db:0", "30")
        .attribute(0, "master-db:1", "20")
        .attribute(1, "master-db:2", "10");
    let answer = |instance| text(&small, instance).remove(0);
    assert!(answer("db:2").contains("is not the best"), "{}", answer("db:2"));
    assert!(answer("db:1").contains("despite its total promotion score"), "{}", answer("db:1"));
}

#[test]
fn a_dependent_of_too_few_instances_names_the_minimum() {
    let small = without_probes(1)
        .resource(&collective(
            "clone",
            "dbs",
            &[("clone-min", "2"), ("clone-max", "2")],
            &primitive("db", &[], ""),
        ))
        .primitive("web", &[], "")
        .constraint("<rsc_order id='o' first='dbs' then='web'/>")
        .ran(0, "db", "start", 0);
    let summary = text(&small, "web").concat();
    assert!(summary.contains("ordered after 2 instances of dbs (clone-min)"), "{summary}");
}

#[test]
fn the_advice_to_start_a_group_leaves_a_disabled_member_disabled() {
    for (own, force) in [(&[][..], ""), (DISABLED, " --force")] {
        let members = primitive("fs", &[], "") + &primitive("web", own, "");
        let small = TestCluster::of(1).resource(&collective("group", "shop", DISABLED, &members));
        let expected = format!(
            "To start it, run `crm_resource -r shop --meta -p target-role -v Started{force}`."
        );
        assert_eq!(text(&small, "fs").pop(), Some(expected));
    }
}

#[test]
fn the_advice_to_manage_a_resource_names_its_disabled_monitors() {
    let monitor =
        "<operations><op id='m' name='monitor' interval='9s' enabled='false'/></operations>";
    let small = TestCluster::of(1).primitive("web", &[("is-managed", "false")], monitor);
    assert!(text(&small, "web").pop().unwrap().ends_with("so enable them too."));
}

#[test]
fn the_cleanup_of_a_unique_instance_has_its_number() {
    for (unique, id) in [("true", "web:0"), ("false", "web")] {
        let clone =
            collective("clone", "webs", &[("globally-unique", unique)], &primitive("web", &[], ""));
        let plan = TestCluster::of(1).resource(&clone).plan();
        let command = plan.cleanup_command(plan.find("web:0").unwrap());
        assert_eq!(command, format!("`crm_resource --cleanup -r {id}`"));
    }
}

#[test]
fn the_state_on_a_remote_node_is_unknown_once_its_host_is_lost() {
    let far = format!(
        "<node_state id='far' uname='far' remote_node='true' in_ccm='true'><lrm id='far'>\
         <lrm_resources>{}</lrm_resources></lrm></node_state>",
        entry("web", "start", 0)
    );
    let small = web(3).fencing().resource(DEVICE).resource(FAR).status(&far);
    let small = small.history(2, connection("far", "start", 0));
    let small = small.constraint("<rsc_location id='l' rsc='web' node='far' score='9'/>");
    assert!(text(&small, "web")[0].starts_with("web is running on far"));
    let lost = text(&small.state(2, LOST), "web");
    assert_eq!(
        [&lost[0], &lost[lost.len() - 1]],
        [
            "web was running on far and is in an unknown state until that node is reconnected: the \
             connection to far was on the lost node three.",
            "Run `systole why three`."
        ]
    );
}

#[test]
fn remote_nodes_do_not_explain_where_a_connection_starts() {
    let lines = text(&without_probes(1).resource(FAR), "far").concat();
    assert!(lines.starts_with("far is stopped and will start on one"), "{lines}");
    assert!(!lines.contains("Pacemaker Remote nodes"), "{lines}");
}

#[test]
fn the_delay_of_a_fencing_is_named() {
    let small = TestCluster::of(2).primitive("web", &[("priority", "1")], "");
    let small = small.fencing().resource(DEVICE).option("priority-fencing-delay", "15");
    let plan = plan_of(&small.ran(0, "web", "start", 0).state(0, LOST).parsed());
    let details = plan.fence_reports()[0].summary().details;
    assert_eq!(details[1], "The fencing waits for 15 s (priority-fencing-delay)");
}
