//! The tools do not present as a fact what the scheduler only expects or presumes.

use ha_xml::Document;
use inspect::dashboard::Overview;
use inspect::diagnosis::{Diagnosis, Subject};

const STATEFUL: &str = "<clone id='c'><meta_attributes id='m'><nvpair id='p' name='promotable' \
    value='true'/></meta_attributes><primitive id='db' class='ocf' provider='a' type='a'/></clone>";
const GUEST: &str = "<primitive id='vm' class='lsb' type='a'><meta_attributes id='m'><nvpair id='r' \
    name='remote-node' value='far'/></meta_attributes></primitive><primitive id='web' class='lsb' \
    type='a'/>";

/// A cluster of one node that has these histories. `states` are those of other nodes. Fencing is
/// enabled if there is a device.
fn cluster(resources: &str, histories: &str, states: &str) -> Diagnosis {
    let fences = resources.contains("class='stonith'");
    let cib = format!(
        "<cib have-quorum='1' dc-uuid='1'><configuration><crm_config><cluster_property_set id='o'>\
         <nvpair id='f' name='stonith-enabled' value='{fences}'/></cluster_property_set>\
         </crm_config><nodes><node id='1' uname='n1'><instance_attributes id='i'><nvpair id='s' name='master-db' \
         value='5'/></instance_attributes></node></nodes><resources>{resources}</resources>\
         <constraints/></configuration><status><node_state id='1' uname='n1' in_ccm='5' crmd='5' \
         join='member' expected='member'><lrm id='1'><lrm_resources>{histories}</lrm_resources>\
         </lrm></node_state>{states}</status></cib>"
    );
    super::diagnose(&Document::parse(cib.as_bytes()).unwrap())
}

fn history(rsc: &str, agent: &str, entries: &[String]) -> String {
    format!("<lrm_resource id='{rsc}' {agent}>{}</lrm_resource>", entries.concat())
}

fn entry(id: &str, task: &str, call: i32, (status, rc): (i32, i32), expected: i32) -> String {
    let interval = if id.contains("failure") { 30_000 } else { 0 };
    let key = format!("1:{}:{expected}:x", call.max(0));
    format!(
        "<lrm_rsc_op id='{id}' operation='{task}' interval='{interval}' call-id='{call}' \
         op-status='{status}' rc-code='{rc}' transition-key='{key}' \
         transition-magic='{status}:{rc};{key}' op-digest='f2317cad3d54cec5d7d7aa7d0bf35cf8'/>"
    )
}

fn pending(task: &str, expected: i32) -> String {
    entry("db_last_0", task, -1, (-1, 193), expected)
}

fn with_instance(entry: String) -> Diagnosis {
    cluster(STATEFUL, &history("db", "class='ocf' provider='a' type='a'", &[entry]), "")
}

fn started(rsc: &str) -> String {
    history(rsc, "class='lsb' type='a'", &[entry(&format!("{rsc}_last_0"), "start", 1, (0, 0), 0)])
}

fn far_with_web() -> String {
    format!(
        "<node_state id='far' uname='far' remote_node='true' in_ccm='false'><lrm id='far'>\
         <lrm_resources>{}</lrm_resources></lrm></node_state>",
        started("web")
    )
}

fn about_node(diagnosis: &Diagnosis, name: &str) -> (String, String) {
    let answer = diagnosis.explain(Subject::Node(diagnosis.plan().node_named(name).unwrap()));
    (answer.answer, answer.next_step)
}

/// [CLAIM-6]
#[test]
fn a_claim_is_no_confirmed_role() {
    let diagnosis =
        with_instance(pending("monitor", 8).replace("/>", " crm-debug-origin='claim'/>"));
    let problems = diagnosis.problems().into_iter().map(|it| diagnosis.explain(it).answer);
    let problems = Vec::from_iter(problems).join("\n");
    assert!(problems.contains("may be promoted on n1 and will be probed there"), "{problems}");
    assert_eq!(Overview::of(&diagnosis).resources[0].role, "Unknown");
}

#[test]
fn a_pending_action_has_not_given_its_role_yet() {
    for (task, role) in [("start", "Starting"), ("promote", "Unpromoted")] {
        let overview = Overview::of(&with_instance(pending(task, 0)));
        let row = &overview.resources[0];
        assert_eq!((row.role, row.needs_attention), (role, true));
    }
}

#[test]
fn a_remote_node_is_not_online_before_its_connection_has_started() {
    let remote = "<primitive id='far' class='ocf' provider='pacemaker' type='remote'/>";
    let diagnosis = cluster(remote, "", "");
    let (answer, _) = about_node(&diagnosis, "far");
    assert!(answer.contains("far is not connected yet"), "{answer}");
    let overview = Overview::of(&diagnosis);
    assert_eq!(overview.nodes.iter().find(|it| it.name == "far").unwrap().state, "offline");
}

#[test]
fn a_failed_connection_explains_the_restart_of_its_container_after_it_has_stopped() {
    let connection = history(
        "far",
        "class='ocf' provider='pacemaker' type='remote' container='vm'",
        &[
            entry("far_last_failure_0", "monitor", 2, (2, 1), 0),
            entry("far_last_0", "stop", 3, (0, 0), 0),
        ],
    );
    let diagnosis = cluster(GUEST, &(started("vm") + &connection), &far_with_web());
    let answer = diagnosis.explain(Subject::Resource(diagnosis.plan().find("vm").unwrap())).answer;
    assert!(answer.contains("it contains far, which has failed"), "{answer}");
    assert!(about_node(&diagnosis, "far").1.contains("`systole why vm`"));
}

#[test]
fn a_resource_on_a_lost_remote_node_is_not_started() {
    let resources = "<primitive id='far' class='ocf' provider='pacemaker' type='remote'/>\
        <primitive id='web' class='lsb' type='a'/>";
    let connection = history(
        "far",
        "class='ocf' provider='pacemaker' type='remote'",
        &[
            entry("far_last_0", "start", 1, (0, 0), 0),
            entry("far_last_failure_0", "monitor", 2, (2, 1), 0),
        ],
    );
    let device = "<primitive id='power' class='stonith' type='fence_x'/>";
    for (device, state) in [("", "offline"), (device, "unclean")] {
        let diagnosis = cluster(&format!("{resources}{device}"), &connection, &far_with_web());
        let overview = Overview::of(&diagnosis);
        let node = overview.nodes.iter().find(|it| it.name == "far").unwrap();
        let web = overview.resources.iter().find(|it| it.id == "web").unwrap();
        assert_eq!((node.state, web.role), (state, "Unknown"));
    }
}

#[test]
fn a_stopped_bundle_has_no_nodes_that_are_down() {
    let bundle = "<bundle id='b'><podman image='i'/><network control-port='3122'/><meta_attributes \
        id='m'><nvpair id='r' name='target-role' value='Stopped'/></meta_attributes><primitive \
        id='web' class='lsb' type='a'/></bundle>";
    assert_eq!(Overview::of(&cluster(bundle, "", "")).nodes.len(), 1);
}

#[test]
fn a_remote_node_in_maintenance_is_reported_as_disconnected() {
    let remote = "<primitive id='far' class='ocf' provider='pacemaker' type='remote'>\
        <meta_attributes id='m'><nvpair id='p' name='maintenance' value='true'/></meta_attributes>\
        </primitive>";
    let state = far_with_web().replace("in_ccm='false'", "in_ccm='true' node_in_maintenance='1'");
    let probe = [entry("far_last_0", "monitor", 1, (0, 7), 7)];
    let connection = history("far", "class='ocf' provider='pacemaker' type='remote'", &probe);
    let (answer, next_step) = about_node(&cluster(remote, &connection, &state), "far");
    assert!(answer.contains("disconnected and in maintenance"), "{answer}");
    assert!(next_step.contains("crm_resource"), "{next_step}");
}
