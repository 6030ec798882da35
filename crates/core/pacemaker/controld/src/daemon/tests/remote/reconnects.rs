//! [REM-9] What waits for a remote node that has lost its host.

use super::super::kit::{Kit, action, fence, of_clone, plan, start};
use super::super::rules::{fenced, last_call};

const CONNECT: u32 = 1;

pub(super) fn history(resources: &[(&str, &str, u32)]) -> String {
    let resource = |(id, operation, rc): &(&str, &str, u32)| {
        format!(
            "<lrm_resource id='{id}'><lrm_rsc_op id='{id}_last_0' operation='{operation}' \
             interval='0' rc-code='{rc}' call-id='3'/></lrm_resource>"
        )
    };
    let resources: String = resources.iter().map(resource).collect();
    format!("<lrm><lrm_resources>{resources}</lrm_resources></lrm>")
}

/// A DC whose CIB has these histories for a member and for the remote node.
pub(super) fn dc_with(member: &[(&str, &str, u32)], far: &[(&str, &str, u32)]) -> Kit {
    let mut kit = Kit::idle_dc();
    kit.states = format!(
        "<node_state id='2' uname='n2' in_ccm='true' crmd='online' join='member' \
         expected='member'>{}</node_state><node_state id='far' uname='far' remote_node='true' \
         in_ccm='true'>{}</node_state>",
        history(member),
        history(far)
    );
    kit
}

pub(super) fn connect(after: &str) -> String {
    let start = action(CONNECT, "start", "id=\"far\"", 2, after);
    start.replace("heartbeat", "pacemaker").replace("Dummy", "remote")
}

#[test]
pub(super) fn a_start_waits_for_the_reconnect_of_a_node_that_can_run_it() {
    for mut kit in [dc_with(&[], &[("web2", "monitor", 7)]), dc_with(&[], &[])] {
        kit.plan(&plan(50, &(connect("") + &start(2, 3, ""))));
        kit.core.transition.request_pass();
        kit.run();
        assert!(kit.is_action_pending(CONNECT) && !kit.is_action_pending(2));
    }
}

const WITH_FAR: &str = "<crm_config/><resources><primitive id='far' class='ocf' \
                        provider='pacemaker' type='remote'/></resources>";

/// A new DC whose CIB configures the remote node, and has this state for it.
fn restarted_dc(configuration: &'static str, far: &str) -> Kit {
    let mut kit = Kit::idle_dc();
    kit.core.planner = planner::Planner::default();
    (kit.configuration, kit.states) = (configuration, far.to_owned());
    kit
}

#[test]
pub(super) fn a_start_waits_for_a_remote_node_that_was_never_seen() {
    let state = |more| format!("<node_state id='far' remote_node='true' in_ccm='false' {more}/>");
    for (far, waits) in
        [(String::new(), true), (state(""), true), (state("node_fenced='9'"), false)]
    {
        let mut kit = restarted_dc(WITH_FAR, &far);
        kit.plan(&plan(50, &(connect("") + &start(2, 3, ""))));
        assert_eq!(kit.is_action_pending(2), !waits, "{far}");
    }
}

#[test]
fn nothing_waits_for_a_new_remote_node_or_without_startup_fencing() {
    let without = |option: &str| {
        let set = format!(
            "<crm_config><cluster_property_set id='s'><nvpair id='p' name='{option}' \
             value='false'/></cluster_property_set></crm_config>"
        );
        restarted_dc(WITH_FAR.replace("<crm_config/>", &set).leak(), "")
    };
    let mut added = Kit::idle_dc();
    added.configuration = WITH_FAR;
    for mut kit in [added, without("startup-fencing"), without("stonith-enabled")] {
        kit.plan(&plan(50, &(connect("") + &start(2, 3, ""))));
        assert!(kit.is_action_pending(2), "{}", kit.configuration);
    }
}

#[test]
fn a_promotion_waits_while_a_pending_member_blocks_the_reconnect() {
    let pending = "<node_state id='3' uname='n3' in_ccm='true' crmd='offline' expected='pending'/>";
    let fenced = &*pending.replace("pending", "down");
    for (member, waits) in [(pending, true), (fenced, false), ("", false)] {
        let mut kit = dc_with(&[("db", "start", 0)], &[("db", "start", 0)]);
        kit.states += member;
        kit.plan(&plan(50, &action(2, "promote", "id=\"db\"", 2, "")));
        assert_eq!(kit.is_action_pending(2), !waits);
    }
}

#[test]
fn a_resource_that_cannot_be_on_the_node_does_not_wait() {
    let not_installed = dc_with(&[], &[("web2", "monitor", 5)]);
    let never_probed = dc_with(&[], &[("other", "monitor", 7)]);
    let runs_elsewhere = dc_with(&[("web2", "start", 0)], &[("web2", "monitor", 7)]);
    let has_a_host = dc_with(&[("far", "start", 0)], &[("web2", "monitor", 7)]);
    for mut kit in [not_installed, never_probed, runs_elsewhere, has_a_host] {
        kit.plan(&plan(50, &(connect("") + &of_clone(&start(2, 3, "")))));
        assert!(kit.is_action_pending(2), "{}", kit.states);
    }
}

#[test]
fn a_promotion_waits_although_other_instances_run() {
    let mut kit = dc_with(&[("db", "start", 0)], &[("db", "start", 0)]);
    kit.plan(&plan(50, &(connect("") + &action(2, "promote", "id=\"db\"", 2, ""))));
    assert!(kit.is_action_pending(CONNECT) && !kit.is_action_pending(2));
}

#[test]
fn a_promotion_waits_for_a_delayed_probe_on_a_remote_node_unless_it_is_the_cause() {
    for (probe_after, waits) in [("3", true), ("2", false)] {
        let mut kit = dc_with(&[("far", "start", 0)], &[("db", "start", 0)]);
        let probe = action(4, "monitor", "id=\"db\"", 2, probe_after)
            .replace("on_node=\"n2\"", "on_node=\"far\" router_node=\"n2\"");
        let promote = action(2, "promote", "id=\"db\"", 2, "");
        kit.plan(&plan(50, &(promote + &start(3, 2, "") + &probe)));
        assert_eq!(kit.is_action_pending(2), !waits);
    }
}

#[test]
fn a_resource_that_the_connection_needs_does_not_wait() {
    let mut kit = dc_with(&[], &[("web2", "monitor", 7), ("web3", "monitor", 7)]);
    kit.plan(&plan(50, &(connect("3") + &start(3, 2, "2") + &start(2, 3, ""))));
    assert!(kit.is_action_pending(2));
}

#[test]
fn nothing_waits_for_a_reconnect_that_is_not_scheduled() {
    let mut kit = dc_with(&[], &[("web2", "monitor", 7)]);
    kit.plan(&plan(50, &start(2, 3, "")));
    assert!(kit.is_action_pending(2));
}

#[test]
fn an_instance_of_a_unique_clone_waits_although_another_runs() {
    let mut kit = dc_with(&[("ip:0", "start", 0)], &[("ip:1", "monitor", 7)]);
    kit.plan(&plan(50, &(connect("") + &action(2, "start", "id=\"ip:1\"", 2, ""))));
    assert!(kit.is_action_pending(CONNECT) && !kit.is_action_pending(2));
}

#[test]
fn a_start_still_waits_after_a_failed_reconnect_unless_the_node_was_fenced() {
    for (fenced, waits) in [("0", true), ("17", false)] {
        let mut kit = dc_with(&[("far", "start", 1)], &[("web2", "monitor", 7)]);
        let down = format!("remote_node='true' in_ccm='false' node_fenced='{fenced}'");
        kit.states = kit.states.replace("remote_node='true' in_ccm='true'", &down);
        kit.states = kit.states.replace("far_last_0", "far_last_failure_0");
        kit.plan(&plan(50, &(connect("") + &start(2, 3, ""))));
        assert_eq!(kit.is_action_pending(2), !waits);
    }
}

/// [REM-27]
#[test]
fn a_failed_fencing_ends_the_wait_only_for_a_node_that_the_cluster_has_seen() {
    for (seen, waits) in [("", true), ("node_fenced='0'", false)] {
        let mut kit = dc_with(&[], &[]);
        kit.states =
            kit.states.replace("remote_node='true'", &format!("remote_node='true' {seen}"));
        kit.configuration = "<resources><primitive id='far' class='ocf' provider='pacemaker' type='remote'/></resources>";
        kit.core.planner = planner::Planner::default();
        kit.plan(&plan(50, &fence("").replace("n3", "far")));
        kit.event("stonith-ng", &fenced(last_call(&kit), 1));
        kit.plan(&plan(51, &(connect("") + &start(2, 3, ""))));
        assert_eq!(kit.is_action_pending(2), !waits, "{seen}");
    }
}

#[test]
fn nothing_waits_for_a_guest_to_boot_unless_it_may_be_running() {
    let probe = action(4, "monitor", "id=\"web3\"", 2, "");
    for (probe, waits) in [("", false), (&*probe, true)] {
        let mut kit = dc_with(&[], &[("web2", "monitor", 7)]);
        let connect =
            connect("3").replace("<attributes ", "<attributes CRM_meta_container='web3' ");
        kit.plan(&plan(50, &(connect + &start(3, 2, "") + probe + &start(2, 3, ""))));
        assert_eq!(kit.is_action_pending(2), !waits);
    }
}

#[test]
fn a_node_is_not_fenced_while_its_connection_is_probed() {
    let probe = action(2, "monitor", "id=\"far\"", 2, "");
    let probe = probe.replace("heartbeat", "pacemaker").replace("Dummy", "remote");
    for (probe, waits) in [("", false), (&*probe, true)] {
        let mut kit = dc_with(&[], &[]);
        kit.plan(&plan(50, &(fence("").replace("n3", "far") + probe)));
        assert_eq!(kit.is_action_pending(1), !waits);
    }
}

#[test]
fn the_placeholder_of_a_probe_that_will_not_run_is_deleted() {
    const LIMITED: &str = "<constraints><rsc_location resource-discovery='never'/></constraints>";
    let probe = action(2, "monitor", "id=\"web\"", 2, "").replace("\"n2\"", "\"far\"");
    for (configuration, graph, is_deleted) in [
        (LIMITED, String::new(), true),
        (LIMITED, probe, false),
        (LIMITED, connect(""), false),
        (LIMITED, fence("").replace("n3", "far"), false),
        ("", String::new(), false),
    ] {
        let mut kit = dc_with(&[("far", "start", 0)], &[("db", "start", 0)]);
        kit.states = kit.states.replace("id='db'>", "id='web'/><lrm_resource id='db'>");
        kit.configuration = configuration;
        kit.plan(&plan(50, &graph));
        let path = "node_state[@id='far']//lrm_resource[@id='web'][not(*)]";
        assert_eq!(kit.count("cib_shm", &["cib_delete", path]), usize::from(is_deleted), "{graph}");
        assert_eq!(kit.count("cib_shm", &["[@id='db']"]), 0);
    }
}
