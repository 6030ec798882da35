//! One test for each entry of `VERSIONS`, which lists how Pacemaker 2.1.9 differs from 2.1.5.

use ha_xml::Document;
use sched_cases::config::NOW;
use sched_cases::versions::{VERSIONS, normalize_line};
use sched_model::{Cluster, Role, RscFlags};
use scheduler::{Plan, ScoreLogOptions};
use transition::SynapseInput;

fn text(options: &str, resources: &str, state: &str, history: &str) -> String {
    format!(
        r#"<cib crm_feature_set="3.16.1" have-quorum="1"><configuration><crm_config>
          <cluster_property_set id="o"><nvpair id="f" name="stonith-enabled" value="false"/>{options}
          </cluster_property_set></crm_config><nodes><node id="1" uname="n1"/></nodes>
          <resources>{resources}</resources><constraints/></configuration><status>
          <node_state id="1" uname="n1" join="member" expected="member" {state}><lrm id="1">
          <lrm_resources>{history}</lrm_resources></lrm></node_state></status></cib>"#
    )
}

fn read(text: &str) -> Cluster {
    let document = Document::parse(text.as_bytes()).expect("a document");
    Cluster::unpack_with_options(&document, crate::view(NOW)).expect("a cluster")
}

fn cluster(options: &str, resources: &str, state: &str, history: &str) -> Cluster {
    read(&text(options, resources, state, history))
}

const MEMBER: &str = r#"in_ccm="true" crmd="online""#;

fn dummy(id: &str) -> String {
    format!(r#"<primitive id="{id}" class="ocf" provider="pacemaker" type="Dummy"/>"#)
}

/// A resource history with one start that returned `rc`.
fn started(rsc: &str, rc: &str) -> String {
    let key = "3:1:0:11111111-2222-3333-4444-555555555555";
    format!(
        r#"<lrm_resource id="{rsc}" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op
          id="{rsc}_last_0" operation_key="{rsc}_start_0" operation="start" interval="0"
          transition-key="{key}" transition-magic="0:{rc};{key}" call-id="3" rc-code="{rc}"
          op-status="0" crm_feature_set="3.16.1"/></lrm_resource>"#
    )
}

#[test]
fn each_entry_has_its_test_here() {
    let here = include_str!("versions.rs");
    for version in VERSIONS {
        assert!(here.contains(&format!("\nfn {}()", version.test)), "{version:?}");
        assert_eq!(version.commit.len(), 10, "{version:?}");
    }
}

#[test]
fn maintenance_mode_is_shown() {
    let option = r#"<nvpair id="m" name="maintenance-mode" value="true"/>"#;
    let cluster = cluster(option, &dummy("a"), MEMBER, "");
    let rsc = cluster.find("a").expect("the resource");
    assert!(cluster[rsc].is(RscFlags::MAINTENANCE));
    let (older, newer) =
        ("a (x): Stopped (disabled, unmanaged)", "a (x): Stopped (maintenance, disabled)");
    assert_eq!(normalize_line(older), normalize_line(newer));
}

#[test]
fn maintenance_of_a_node_is_that_of_its_resources() {
    let node = r#"uname="n1"><instance_attributes id="na">
        <nvpair id="nm" name="maintenance" value="true"/></instance_attributes></node>"#;
    let text = text("", &dummy("a"), MEMBER, &started("a", "0"));
    let cluster = read(&text.replace(r#"uname="n1"/>"#, node));
    let rsc = cluster.find("a").expect("the resource");
    let node = cluster.node_named("n1").expect("the node");
    assert!(cluster[node].maintenance && cluster[rsc].is(RscFlags::MAINTENANCE));
}

#[test]
fn actions_have_their_own_response_to_failure() {
    let operation = r#"<operations><op id="m" name="monitor" interval="10s" on-fail="demote"/>
        </operations></primitive>"#;
    let resource = dummy("a").replace("/>", ">") + operation;
    let plan = Plan::make(cluster("", &resource, MEMBER, ""), ScoreLogOptions::default());
    let mut actions = plan.graph().synapses.iter().flat_map(|synapse| &synapse.actions);
    let monitor = actions.find(|it| &*it.header.key == "a_monitor_10000");
    let names = monitor.expect("planned").attributes.iter().map(|(name, _)| &**name);
    assert!(names.clone().any(|name| name == "CRM_meta_interval"));
    assert!(!names.clone().any(|name| name == "CRM_meta_on_fail"));
}

#[test]
fn a_member_since_a_time() {
    for (state, online) in [
        (r#"in_ccm="1699990000" crmd="1699990001""#, true),
        (r#"in_ccm="1699990000" crmd="0""#, false),
        (r#"in_ccm="0" crmd="0""#, false),
    ] {
        let cluster = cluster("", "", state, "");
        let node = cluster.node_named("n1").expect("the node");
        assert_eq!(cluster[node].online, online, "{state}");
    }
}

#[test]
fn transitions_count_from_one() {
    let plan = Plan::make(cluster("", "", MEMBER, ""), ScoreLogOptions::default());
    assert_eq!(plan.graph().settings.id, 1);
}

#[test]
fn an_expired_result_is_ignored() {
    for (timeout, role) in [("1h", Role::Stopped), ("9000d", Role::Promoted)] {
        let inner = format!(
            r#"<meta_attributes id="m"><nvpair id="p" name="promotable" value="true"/>
              <nvpair id="t" name="failure-timeout" value="{timeout}"/></meta_attributes>{}"#,
            dummy("a")
        );
        let key = "5:1:0:11111111-2222-3333-4444-555555555555";
        let history = format!(
            r#"<lrm_resource id="a" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op
              id="a_monitor_10000" operation_key="a_monitor_10000" operation="monitor"
              interval="10000" transition-key="{key}" transition-magic="0:8;{key}" call-id="5"
              rc-code="8" op-status="0" last-rc-change="1699900000"/></lrm_resource>"#
        );
        let clone = format!(r#"<clone id="c">{inner}</clone>"#);
        let cluster = cluster("", &clone, MEMBER, &history);
        let rsc = cluster.find("c").expect("the clone");
        let instance = cluster[rsc].children[0];
        assert_eq!(cluster[instance].role, role, "{timeout}");
    }
}

#[test]
fn a_degraded_start_is_a_start() {
    let cluster = cluster("", &dummy("a"), MEMBER, &started("a", "190"));
    let rsc = cluster.find("a").expect("the resource");
    assert_eq!((cluster[rsc].role, cluster[rsc].is(RscFlags::FAILED)), (Role::Started, false));
}

/// The second member has failed to start; the first one, which is new, waits for its stop.
#[test]
fn earlier_members_start_after_later_ones_stopped() {
    let group = format!(r#"<group id="g">{}{}</group>"#, dummy("a"), dummy("b"));
    let plan =
        Plan::make(cluster("", &group, MEMBER, &started("b", "1")), ScoreLogOptions::default());
    let synapses = &plan.graph().synapses;
    let all: Vec<_> = synapses
        .iter()
        .flat_map(|synapse| synapse.actions.iter().map(move |action| (synapse, action)))
        .collect();
    let of =
        |key: &str| all.iter().find(|(_, action)| &*action.header.key == key).expect("planned");
    let (start, _) = of("a_start_0");
    let (_, stop) = of("b_stop_0");
    let waits = start
        .inputs
        .iter()
        .any(|input| matches!(input, SynapseInput::Action(id) if *id == stop.header.id));
    assert!(waits, "{start:?}");
}
