//! [REM-35] An attempt to connect that outlasts its transition.

use super::super::kit::{Kit, UUID, action, fence, plan, start};
use super::reconnects::{connect, dc_with};
use crate::fsm::State;

fn entry(status: i32, rc: i32) -> String {
    format!(
        "<lrm_rsc_op id='far_last_0' operation='start' operation_key='far_start_0' interval='0' \
         on_node='n2' op-status='{status}' rc-code='{rc}' transition-key='1:50:0:{UUID}'/>"
    )
}

fn report(kit: &mut Kit, entries: &str) {
    let history = format!("<lrm_resource>{entries}</lrm_resource>");
    let history = ha_xml::Document::parse(history.as_bytes()).expect("XML");
    history.root().elements().for_each(|entry| kit.core.results().on_entry(entry, Some("2")));
    kit.run();
}

/// A DC whose transition 50 waits for n2 to connect to `far`, where only `web3` may be running.
fn connecting(is_systole: bool) -> Kit {
    let mut kit = dc_with(&[], &[("web3", "monitor", 7)]);
    kit.core.nodes.roster_mut().set_queues_probes(2, is_systole);
    kit.plan(&plan(50, &connect("")));
    let history = format!(
        "<lrm_resources><lrm_resource id='far' provider='pacemaker' type='remote'>{}</lrm_resource>",
        entry(-1, 193)
    );
    kit.states = kit.states.replacen("<lrm_resources>", &history, 1);
    report(&mut kit, &entry(-1, 193));
    kit.sent.clear();
    kit
}

/// Aborts transition 50, and lets transition 51 have these synapses.
fn followed_by(synapses: &str) -> Kit {
    let mut kit = connecting(true);
    kit.plan(&plan(51, synapses));
    assert_eq!(kit.core.transition.number(), 50, "a quick attempt is awaited");
    kit.advance(1);
    assert_eq!(kit.core.transition.number(), 51);
    kit
}

#[test]
fn other_resources_are_recovered_during_an_attempt() {
    let kit = followed_by(&(connect("") + &start(2, 3, "") + &start(3, 3, "")));
    assert_eq!(kit.count("pengine", &["far_stop_0"]), 1);
    assert!(kit.is_action_pending(2));
    assert!(!kit.is_action_pending(1), "the attempt is not repeated");
    assert!(!kit.is_action_pending(3), "REM-9 still applies");
}

#[test]
fn the_result_is_counted_and_starts_the_next_transition() {
    let mut kit = followed_by(&connect(""));
    assert_eq!(kit.state(), State::Transition);
    kit.states = kit.states.replace(&entry(-1, 193), &entry(2, 1));
    kit.graphs.push_back(plan(52, &connect("")));
    let failure = entry(2, 1).replace("far_last_0", "far_last_failure_0");
    report(&mut kit, &(entry(2, 1) + &failure));
    assert_eq!(kit.count("attrd", &["fail-count-far#start_0"]), 1);
    assert!(kit.core.transition.number() == 52 && kit.is_action_pending(1));
}

#[test]
fn an_overdue_attempt_is_repeated() {
    let mut kit = followed_by(&connect(""));
    kit.graphs.push_back(plan(52, &connect("")));
    kit.advance(90);
    assert!(kit.core.transition.number() == 52 && kit.is_action_pending(1));
    assert_eq!(kit.count("pengine", &["far_start_0"]), 1);
}

fn stop(id: u32, rsc: &str) -> String {
    action(id, "stop", &format!("id=\"{rsc}\""), 2, "")
}

#[test]
fn an_action_that_relies_on_the_stopped_connection_waits_for_the_result() {
    let fencing = fence("").replace("n3", "far").replace("id=\"1\"", "id=\"4\"");
    let shutdown = fencing.replace("stonith", "do_shutdown").replace("far", "n2");
    for synapses in [connect("4") + &stop(4, "network"), fencing, shutdown] {
        let kit = followed_by(&(synapses.clone() + &stop(2, "web2")));
        assert!(!kit.is_action_pending(4) && kit.is_action_pending(2), "{synapses}");
    }
}

#[test]
fn a_resource_is_not_stopped_while_its_start_would_wait() {
    let ordered = start(2, 3, "1 5") + &stop(5, "web2");
    let in_doubt = start(3, 3, "6") + &stop(6, "web3");
    let after_stop = start(4, 3, "5 7") + &stop(7, "web4");
    let independent = start(9, 3, "8") + &stop(8, "web9");
    let kit = followed_by(&(connect("") + &ordered + &in_doubt + &after_stop + &independent));
    assert_eq!([5, 6, 7, 8].map(|id| kit.is_action_pending(id)), [false, false, false, true]);
}

#[test]
fn a_resource_is_neither_migrated_nor_notified_of_its_stop_while_its_start_would_wait() {
    let of_web3 = |id, task| action(id, task, "id=\"web3\"", 2, "");
    let notification = |id, kind: &str, task: &str| {
        let meta = format!("CRM_meta_notify_type='{kind}' CRM_meta_notify_operation='{task}'");
        of_web3(id, "notify").replace("<attributes ", &format!("<attributes {meta} "))
    };
    for (interruption, waits) in [
        (of_web3(4, "migrate_to"), true),
        (notification(4, "pre", "stop"), true),
        (notification(4, "pre", "demote"), true),
        (notification(4, "post", "stop"), false),
    ] {
        let kit = followed_by(&(connect("") + &start(3, 3, "") + &interruption));
        assert_eq!(kit.is_action_pending(4), !waits, "{interruption}");
    }
}

#[test]
fn the_container_of_a_guest_is_not_stopped_during_an_attempt() {
    let mut kit = connecting(true);
    kit.configuration = "<crm_config/><resources><primitive id='vm' class='ocf' \
        provider='heartbeat' type='Dummy'><meta_attributes id='m'><nvpair id='n' \
        name='remote-node' value='far'/></meta_attributes></primitive></resources>";
    kit.plan(&plan(51, &(stop(4, "vm") + &stop(2, "web2"))));
    kit.advance(1);
    assert!(!kit.is_action_pending(4) && kit.is_action_pending(2));
}

#[test]
fn the_attempt_of_another_dc_is_not_repeated() {
    let mut kit = connecting(true);
    kit.core.transition = crate::dc::transition::Transition::new("another".to_owned());
    kit.plan(&plan(1, &(connect("") + &start(2, 3, ""))));
    assert!(!kit.is_action_pending(1) && kit.is_action_pending(2));
}

#[test]
fn the_attempt_of_an_upstream_node_is_awaited() {
    let mut kit = connecting(false);
    kit.plan(&plan(51, &connect("")));
    kit.advance(10);
    assert_eq!(kit.core.transition.number(), 50);
}
