//! The safety requirements of `docs/spec/controller.md`, one test or more for each.

use messaging::cluster::{ChangeReason, GroupMember, MemberChange};
use sansio::edge::Input;

use super::kit::{Kit, UUID, action, fence, join_confirm, join_request, message, plan, start};
use crate::fsm::{Finalizing, Signal, State, Stopping};
use crate::nodes::JoinPhase;
use crate::nodes::status::{Fields, node_state};

pub(super) const START: [&str; 2] = ["crm_task=\"lrm_invoke\"", "operation=\"start\""];

pub(super) fn fenced(call: u32, rc: i32) -> String {
    format!(
        "<stonith-reply t=\"stonith-ng\" st_op=\"st_fence\" st_callid=\"{call}\" rc-code=\"{rc}\" \
         op-status=\"0\"/>"
    )
}

/// The call ID of the latest fencing request.
pub(super) fn last_call(kit: &Kit) -> u32 {
    let is = |(to, text): &&(String, String)| to == "stonith-ng" && text.contains("\"st_fence\"");
    let (_, text) = kit.sent.iter().rev().find(is).expect("a fencing request");
    let call = text.split("st_callid=\"").nth(1).and_then(|rest| rest.split('"').next());
    call.and_then(|call| call.parse().ok()).expect("a number")
}

/// Node 3 is to be fenced before something starts on node 2.
pub(super) fn fencing() -> Kit {
    let mut kit = Kit::idle_dc();
    kit.plan(&plan(50, &(fence("") + &start(2, 2, "1"))));
    assert!(kit.is_action_pending(1));
    assert_eq!(kit.count("peer", &START), 0);
    kit
}

#[test]
fn nothing_starts_before_fencing_is_confirmed() {
    let mut kit = fencing();
    kit.event("stonith-ng", &fenced(last_call(&kit), 1));
    assert_eq!(kit.count("peer", &START), 0, "the fencing has failed");

    let mut kit = fencing();
    kit.disconnect("stonith-ng");
    kit.advance(3);
    assert_eq!(kit.count("peer", &START), 0, "the fencing result is unknown");

    let mut kit = fencing();
    kit.event("stonith-ng", &fenced(last_call(&kit), 0));
    assert_eq!(kit.count("peer", &START), 1);
    assert_eq!(kit.count("cib_shm", &["cib_delete", "n3", "]/*"]), 1, "its state is gone");
}

#[test]
fn an_earlier_fencing_confirms_nothing() {
    let mut kit = fencing();
    let old = last_call(&kit);
    kit.core.fsm.raise(Signal::ElectionLost);
    kit.run();
    kit.win_election();
    kit.plan(&plan(51, &(fence("") + &start(2, 2, "1"))));
    assert!(kit.is_action_pending(1) && last_call(&kit) != old);
    kit.event("stonith-ng", &fenced(old, 0));
    assert_eq!(kit.count("peer", &START), 0);
    kit.event("stonith-ng", &fenced(last_call(&kit), 0));
    assert_eq!(kit.count("peer", &START), 1);
}

#[test]
fn answers_of_an_earlier_round_do_not_count() {
    let mut kit = Kit::new();
    kit.silent.insert(2);
    kit.win_election();
    let round = kit.core.round.id();
    kit.receive(2, &join_request(&(round - 1).to_string(), "0\" epoch=\"9\" num_updates=\"1"));
    assert_eq!(kit.join_of(2), JoinPhase::Welcomed);
    kit.receive(2, &join_request(&round.to_string(), "0\" epoch=\"1\" num_updates=\"1"));
    assert_eq!(kit.join_of(2), JoinPhase::Finalized);
    kit.receive(2, &join_confirm(2, &(round - 1).to_string()));
    assert_ne!(kit.join_of(2), JoinPhase::Confirmed);
}

#[test]
fn the_newest_cib_is_synced_to_all_nodes() {
    let mut kit = Kit::new();
    kit.silent.extend([2, 3]);
    kit.win_election();
    let round = kit.core.round.id().to_string();
    kit.receive(2, &join_request(&round, "0\" epoch=\"90\" num_updates=\"1"));
    kit.receive(3, &join_request(&round, "1\" epoch=\"2\" num_updates=\"1"));
    assert_eq!(kit.count("cib_shm", &["cib_sync", "cib_host=\"n3\""]), 1, "{:?}", kit.sent);
    // [CTRL-3]
    let last = |word| kit.sent.iter().rposition(|(to, it)| to == "cib_shm" && it.contains(word));
    assert!(last("dc-version") > last("cib_sync"));
}

#[test]
fn a_join_waits_for_pending_actions() {
    let mut kit = Kit::idle_dc();
    kit.plan(&plan(50, &start(1, 2, "")));
    assert!(kit.is_action_pending(1));
    let (syncs, plans) = (kit.count("cib_shm", &["cib_sync"]), kit.count("pengine", &[]));
    kit.receive(3, &message("join_announce", "crm_sys_to=\"dc\" crm_sys_from=\"crmd\"", ""));
    assert_eq!(kit.state(), State::Finalizing(Finalizing::AwaitingTransition));
    assert_eq!(kit.count("cib_shm", &["cib_sync"]), syncs);
    kit.core.results().on_entry(result(1, 50, UUID).root(), Some("2"));
    kit.run();
    assert_eq!(kit.count("cib_shm", &["cib_sync"]), syncs + 1);
    assert_eq!(kit.state(), State::Idle);
    assert!(kit.count("pengine", &[]) > plans);
}

#[test]
fn an_empty_join_round_waits_for_pending_actions() {
    let mut kit = Kit::idle_dc();
    kit.plan(&plan(50, &start(1, 2, "")));
    let plans = kit.count("pengine", &[]);
    kit.core.on_view(true, 2);
    kit.core.dc_join().check();
    kit.run();
    assert!(kit.is_action_pending(1));
    assert_eq!(kit.count("pengine", &[]), plans);
}

#[test]
fn the_scheduler_sees_all_of_our_changes() {
    let mut kit = Kit::idle_dc();
    kit.cib_hangs = true;
    crate::nodes::status::write_quorum(&mut kit.core.rt, &mut kit.core.cib, &kit.core.nodes);
    let plans = kit.count("pengine", &[]);
    kit.plan(&plan(50, ""));
    assert_eq!(kit.count("pengine", &[]), plans, "a change is not answered");
    kit.release_cib_replies();
    assert_eq!(kit.count("pengine", &[]), plans + 1);
}

#[test]
fn a_graph_for_an_outdated_cib_is_not_executed() {
    for delay_s in [0, 3] {
        old_plans(delay_s);
    }
}

#[test]
fn a_lost_scheduler_is_asked_again_and_its_input_kept_once() {
    let mut kit = Kit::idle_dc();
    kit.scheduler_hangs = true;
    kit.plan("");
    for _ in 0..3 {
        let asked = kit.count("pengine", &[]);
        kit.disconnect("pengine");
        kit.advance(2);
        assert_eq!(kit.count("pengine", &[]), asked + 1);
    }
    assert_eq!(kit.count("disk", &["pe-core-", UUID]), 1);
    kit.send_graph(&plan(50, &start(1, 2, "")));
    assert_eq!(kit.count("peer", &START), 1);
}

fn old_plans(delay_s: u64) {
    let mut kit = Kit::idle_dc();
    kit.scheduler_hangs = true;
    kit.plan("");
    assert!(matches!(kit.state(), State::Scheduling(_)));
    kit.core.transition.set_delay(std::time::Duration::from_secs(delay_s));
    let diff = "<notify t=\"cib_notify\" subt=\"cib_diff_notify\" cib_rc=\"0\"><cib_update_result>\
         <diff format=\"2\"><change operation=\"create\" path=\"/cib/configuration/resources\">\
         <primitive id=\"x\"/></change></diff></cib_update_result></notify>";
    kit.event("cib_shm", diff);
    kit.send_graph(&plan(50, &start(1, 2, "")));
    assert_eq!(kit.count("peer", &START), 0);
    kit.advance(delay_s);
    kit.send_graph(&plan(51, &start(1, 2, "")));
    assert_eq!(kit.count("peer", &START), 1);
}

/// The result of a successful action.
pub(super) fn result(id: u32, plan: u32, uuid: &str) -> ha_xml::Document {
    let key = format!("{id}:{plan}:0:{uuid}");
    let text = format!(
        "<lrm_rsc_op id=\"web{id}_last_0\" operation_key=\"web{id}_start_0\" operation=\"start\" \
         transition-key=\"{key}\" transition-magic=\"0:0;{key}\" on_node=\"n2\" call-id=\"3\" \
         rc-code=\"0\" op-status=\"0\" interval=\"0\"/>"
    );
    ha_xml::Document::parse(text.as_bytes()).expect("XML")
}

#[test]
fn results_of_others_confirm_nothing() {
    let mut kit = Kit::idle_dc();
    kit.plan(&plan(50, &(start(1, 2, "") + &start(2, 3, "1"))));
    let other = "22222222-0000-4000-8000-000000000001";
    for old in [result(1, 50, other), result(1, 49, UUID)] {
        kit.core.results().on_entry(old.root(), Some("2"));
        assert!(kit.is_action_pending(1));
    }
    kit.core.results().on_entry(result(1, 50, UUID).root(), Some("2"));
    assert!(!kit.is_action_pending(1));
}

#[test]
fn a_transition_number_is_not_used_twice() {
    let mut kit = Kit::idle_dc();
    kit.plan(&plan(50, ""));
    kit.plan(&plan(50, &start(1, 2, "")));
    kit.core.results().on_entry(result(1, 50, UUID).root(), Some("2"));
    assert!(kit.is_action_pending(1), "a result of the first transition has confirmed the second");
    kit.core.results().on_entry(result(1, 51, UUID).root(), Some("2"));
    assert!(!kit.is_action_pending(1));
}

#[test]
fn nothing_is_promoted_while_it_is_probed() {
    let mut kit = Kit::idle_dc();
    let promotion = action(1, "promote", "id=\"db\" long-id=\"db:0\"", 3, "");
    let probe = action(2, "monitor", "id=\"db\" long-id=\"db:1\"", 2, "");
    kit.plan(&plan(50, &(promotion + &probe + &start(3, 2, ""))));
    assert!(!kit.is_action_pending(1) && kit.is_action_pending(2) && kit.is_action_pending(3));
    kit.core.results().on_entry(result(2, 50, UUID).root(), Some("2"));
    kit.run();
    assert!(kit.is_action_pending(1));
}

#[test]
fn nothing_is_promoted_while_a_member_is_unknown() {
    for (state, begins) in [
        ("crmd=\"offline\" join=\"down\"", false),
        ("crmd=\"offline\" join=\"down\" expected=\"down\"", true),
        ("crmd=\"online\" join=\"down\" expected=\"member\"", false),
        ("crmd=\"online\" join=\"member\"", true),
    ] {
        let mut kit = Kit::idle_dc();
        kit.states = format!("<node_state id=\"2\" uname=\"n2\" in_ccm=\"true\" {state}/>");
        kit.plan(&plan(50, &action(1, "promote", "id=\"db\" long-id=\"db:0\"", 3, "")));
        assert_eq!(kit.is_action_pending(1), begins, "{state}");
    }
}

#[test]
fn an_instance_left_running_by_a_departed_node_blocks_promotion() {
    let entry = |clone: &str, last: &str| {
        format!(
            "<lrm_resource id=\"{clone}\"><lrm_rsc_op id=\"{clone}_last_0\" {last}/></lrm_resource>"
        )
    };
    for (crmd, clone, last, begins) in [
        ("offline", "db", "operation=\"promote\" rc-code=\"0\"", false),
        ("offline", "db", "operation=\"monitor\" rc-code=\"8\"", false),
        ("offline", "db", "operation=\"demote\" rc-code=\"1\"", false),
        ("offline", "db", "operation=\"demote\" rc-code=\"0\"", true),
        ("offline", "db", "operation=\"stop\" rc-code=\"0\"", true),
        ("offline", "other", "operation=\"promote\" rc-code=\"0\"", true),
        ("online", "db", "operation=\"promote\" rc-code=\"0\"", true),
    ] {
        let mut kit = Kit::idle_dc();
        kit.states = format!(
            "<node_state id=\"2\" uname=\"n2\" in_ccm=\"true\" crmd=\"{crmd}\" expected=\"down\">\
             <lrm id=\"2\"><lrm_resources>{}</lrm_resources></lrm></node_state>",
            entry(clone, last)
        );
        kit.plan(&plan(50, &action(1, "promote", "id=\"db\" long-id=\"db:0\"", 3, "")));
        assert_eq!(kit.is_action_pending(1), begins, "{crmd} {clone} {last}");
    }
}

#[test]
fn an_absent_node_that_did_not_leave_cleanly_is_fenced() {
    let (there, gone) = ("in_ccm=\"5\" crmd=\"5\"", "in_ccm=\"0\" crmd=\"0\" join=\"down\"");
    for (id, state, more, is_sent) in [
        (4, there, "", true),
        (4, there, "expected=\"down\"", true),
        (4, there, "remote_node=\"true\"", false),
        (2, there, "expected=\"member\"", false),
        (4, gone, "", true),
        (4, gone, "expected=\"down\"", false),
    ] {
        let mut kit = Kit::idle_dc();
        kit.states = format!("<node_state id=\"{id}\" uname=\"x{id}\" {state} {more}/>");
        kit.plan(&plan(50, ""));
        let update =
            [&*format!("<node_state id=\"{id}\""), "in_ccm=\"false\"", "expected=\"member\""];
        assert_eq!(kit.count("pengine", &update) > 0, is_sent, "{id} {state} {more}");
        assert_eq!(kit.count("cib_shm", &update) > 0, is_sent, "{id} {state} {more}");
    }
}

/// A late offer names a former DC. A node that kept that DC could not join the next one, and both
/// would repeat their messages indefinitely.
#[test]
fn a_former_dc_is_cleared() {
    let head = "crm_sys_to=\"crmd\" crm_sys_from=\"dc\" join_id=\"7\" crm_feature_set=\"3.19.6\"";
    let offer = message("join_offer", head, "");
    let mut kit = Kit::new();
    kit.receive(1, &offer);
    assert_eq!(kit.core.fsm.dc(), None, "an offer of our own, from before");
    kit.receive(2, &offer);
    assert_eq!(kit.core.fsm.dc(), Some("n2"));
    kit.receive(3, &offer);
    assert_eq!(kit.core.fsm.dc(), None, "the DC is not known yet");
    kit.receive(3, &offer);
    assert_eq!(kit.core.fsm.dc(), Some("n3"));
}

#[test]
fn only_the_dc_can_reject_a_join() {
    let head = "crm_sys_to=\"crmd\" crm_sys_from=\"dc\" join_id=\"7\" crm_feature_set=\"3.19.6\"";
    let verdict = message("join_ack_nack", &format!("{head} join_ack_nack=\"false\""), "");
    let mut waits = Kit::new();
    waits.receive(2, &message("join_offer", head, ""));
    let mut decides = Kit::idle_dc();
    decides.silent.insert(3);
    decides.win_election();
    assert_eq!(waits.state(), State::Pending);
    assert_eq!(decides.state(), State::Integration);
    for kit in [&mut waits, &mut decides] {
        kit.receive(3, &verdict);
        assert_eq!(kit.exit, None, "{:?}", kit.state());
    }
    waits.receive(2, &verdict);
    assert!(waits.exit.is_some());
}

#[test]
fn a_lost_result_is_a_failure() {
    let mut kit = Kit::idle_dc();
    kit.plan(&plan(50, &(start(1, 2, "") + &start(2, 3, "1"))));
    kit.advance(79);
    assert!(kit.is_action_pending(1));
    kit.advance(2);
    assert_eq!(kit.count("peer", &START), 1, "what was to follow does not");
    assert_eq!(kit.count("cib_shm", &["did not return result in time"]), 1);
}

pub(super) fn notice(target: &str, rc: i32) -> String {
    format!(
        "<notify t=\"st_notify\" subt=\"st_notify_fence\" rc-code=\"{rc}\" op-status=\"0\">\
         <st_calldata><st_notify_fence st_target=\"{target}\" st_device_action=\"reboot\" \
         st_delegate=\"n3\" st_clientname=\"someone\" st_origin=\"n3\" st_remote_op=\"id\"/>\
         </st_calldata></notify>"
    )
}

#[test]
fn a_fenced_controller_exits() {
    for mut kit in [Kit::idle_dc(), Kit::member()] {
        kit.event("stonith-ng", &notice("n1", 1));
        assert_eq!(kit.exit, None);
        kit.event("stonith-ng", &notice("n1", 0));
        assert_eq!(kit.exit, Some(100));
    }
}

#[test]
fn only_a_fenced_node_that_has_not_returned_is_recorded_as_down() {
    let gone = ["cib_delete", "n2", "]/*"];
    let mut kit = Kit::member();
    kit.lose_node(2);
    kit.event("stonith-ng", &notice("n2", 0));
    kit.win_election();
    assert_eq!(kit.count("cib_shm", &gone), 1);

    let mut kit = Kit::member();
    kit.lose_node(2);
    kit.event("stonith-ng", &notice("n2", 0));
    kit.add_node(2);
    kit.win_election();
    assert_eq!(kit.count("cib_shm", &gone), 0, "it is back, and may run something");

    let mut kit = Kit::member();
    kit.lose_node(2);
    kit.event("stonith-ng", &notice("n2", 1));
    kit.win_election();
    assert_eq!(kit.count("cib_shm", &gone), 0, "it may live");
}

#[test]
fn a_node_leaves_when_the_dc_approves() {
    let mut kit = Kit::member();
    kit.input(Input::Stop);
    assert_eq!((kit.state().clone(), kit.exit), (State::Member, None));
    assert_eq!(kit.count("peer", &["req_shutdown"]), 1);
    let may = message("do_shutdown", "crm_sys_to=\"crmd\" crm_sys_from=\"tengine\"", "");
    kit.receive(3, &may);
    assert_eq!(kit.state(), State::Member, "node 2 decides");
    kit.receive(2, &may);
    assert!(matches!(kit.state(), State::Stopping(_)));
    assert_eq!(kit.count("cpg", &["systole-idle"]), 1, "the node has no claims");
}

#[test]
fn a_leaving_dc_requests_its_shutdown_before_scheduling() {
    let mut kit = Kit::member();
    kit.input(Input::Stop);
    kit.lose_node(2);
    let asked = kit.count("peer", &["req_shutdown"]);
    kit.scheduler_hangs = true;
    kit.win_election();
    assert!(matches!(kit.state(), State::Scheduling(_)));
    assert_eq!(kit.count("peer", &["req_shutdown"]), asked + 1);
}

#[test]
fn a_node_lost_during_its_shutdown_may_run_resources() {
    for (reason, expected) in [(ChangeReason::NodeDown, "member"), (ChangeReason::Leave, "down")] {
        let mut kit = Kit::idle_dc();
        kit.receive(2, &message("req_shutdown", "crm_sys_to=\"crmd\" crm_sys_from=\"crmd\"", ""));
        kit.lose_node(2);
        let member = GroupMember { node: sansio::cluster::Node(2), pid: 9 };
        kit.core.on_left_group(&[MemberChange { member, reason }]);
        let state =
            node_state(&kit.core.nodes, &kit.core.fsm, 2, Fields::ALL).expect("it was there");
        assert_eq!(state.root().attr("expected"), Some(expected));
    }
}

#[test]
fn a_shutdown_request_is_deleted_when_its_node_leaves() {
    let mut kit = Kit::idle_dc();
    kit.sent.clear();
    kit.receive(2, &message("req_shutdown", "crm_sys_to=\"crmd\" crm_sys_from=\"crmd\"", ""));
    kit.lose_node(2);
    let is_wish = |(to, text): &&(String, String)| to == "attrd" && text.contains("\"shutdown\"");
    let wishes: Vec<bool> =
        kit.sent.iter().filter(is_wish).map(|(_, text)| text.contains("attr_value")).collect();
    assert_eq!(wishes, [true, false]);
}

#[test]
fn a_node_lost_with_the_previous_dc_keeps_its_expected_state() {
    let wants = message("req_shutdown", "crm_sys_to=\"crmd\" crm_sys_from=\"crmd\"", "");
    let goodbye = |kit: &mut Kit| {
        kit.receive(3, &wants);
        let member = GroupMember { node: sansio::cluster::Node(3), pid: 9 };
        kit.core.on_left_group(&[MemberChange { member, reason: ChangeReason::Leave }]);
    };
    let expected = |mut kit: Kit| {
        kit.lose_node(3);
        kit.lose_node(2);
        kit.win_election();
        let state =
            node_state(&kit.core.nodes, &kit.core.fsm, 3, Fields::ALL).expect("it was there");
        state.root().attr("expected").map(str::to_owned)
    };
    assert_eq!(expected(Kit::member()).as_deref(), Some("member"), "there was no DC yet");

    // If the update omits `expected`, the CIB keeps what the last DC wrote.
    let mut kit = Kit::member();
    kit.states = "<node_state id=\"3\" uname=\"n3\" in_ccm=\"0\"/>".into();
    assert_eq!(expected(kit), None);

    // The CIB's value may be older than the controller that was lost with its node.
    let mut kit = Kit::member();
    kit.states = "<node_state id=\"3\" uname=\"n3\" in_ccm=\"0\" expected=\"down\"/>".into();
    let member = GroupMember { node: sansio::cluster::Node(3), pid: 9 };
    kit.core.on_left_group(&[MemberChange { member, reason: ChangeReason::NodeDown }]);
    assert_eq!(expected(kit).as_deref(), Some("member"));

    let mut kit = Kit::member();
    goodbye(&mut kit);
    assert_eq!(expected(kit).as_deref(), Some("down"));

    let mut kit = Kit::member();
    goodbye(&mut kit);
    kit.lose_node(3);
    kit.add_node(3);
    assert_eq!(expected(kit).as_deref(), Some("member"), "it was back, and may have joined");
}

#[test]
fn a_node_lost_before_its_join_may_run_resources() {
    for (reason, expected) in
        [(ChangeReason::NodeDown, Some("member")), (ChangeReason::Leave, None)]
    {
        let mut kit = Kit::idle_dc();
        kit.lose_node(3);
        kit.silent.insert(3);
        kit.add_node(3);
        let asked = kit.sent.len();
        kit.lose_node(3);
        let member = GroupMember { node: sansio::cluster::Node(3), pid: 9 };
        kit.core.on_left_group(&[MemberChange { member, reason }]);
        kit.run();
        let state =
            node_state(&kit.core.nodes, &kit.core.fsm, 3, Fields::ALL).expect("it was there");
        assert_eq!(state.root().attr("expected"), expected, "{reason:?}");
        let states = kit.sent[asked..].iter().flat_map(|(_, text)| text.split("<node_state "));
        let mut of_it = states.filter(|state| state.starts_with("id=\"3\""));
        let is_written = of_it.any(|state| state.contains("expected=\"member\""));
        assert_eq!(is_written, expected.is_some(), "{reason:?}");
    }
}

#[test]
fn a_shutdown_waits_for_the_probes_on_its_node() {
    let mut kit = Kit::idle_dc();
    let goes = "<crm_event id=\"1\" operation=\"do_shutdown\" operation_key=\"do_shutdown-n2\" \
                on_node=\"n2\" on_node_uuid=\"2\"><attributes/></crm_event>";
    let goes = format!("<synapse id=\"1\"><action_set>{goes}</action_set><inputs/></synapse>");
    let elsewhere = action(2, "monitor", "id=\"web\"", 3, "");
    kit.plan(&plan(50, &(goes.clone() + &elsewhere)));
    assert_eq!(kit.count("peer", &["do_shutdown"]), 1);

    let mut kit = Kit::idle_dc();
    kit.plan(&plan(50, &(goes + &action(2, "monitor", "id=\"web\"", 2, ""))));
    assert!(kit.is_action_pending(2));
    assert_eq!(kit.count("peer", &["do_shutdown"]), 0);
    kit.core.results().on_entry(result(2, 50, UUID).root(), Some("2"));
    kit.run();
    assert_eq!(kit.count("peer", &["do_shutdown"]), 1);
}

#[test]
fn a_node_leaves_when_its_actions_have_ended_and_are_written() {
    let mut kit = Kit::member();
    let action = format!(
        "<rsc_op id=\"1\" operation=\"start\" operation_key=\"web_start_0\" on_node=\"n1\" \
         on_node_uuid=\"1\" transition-key=\"1:1:0:{UUID}\"><primitive id=\"web\" class=\"ocf\" \
         provider=\"heartbeat\" type=\"Dummy\"/><attributes CRM_meta_timeout=\"20000\" \
         crm_feature_set=\"3.19.6\"/></rsc_op>"
    );
    let head = "crm_sys_to=\"lrmd\" crm_sys_from=\"tengine\" crm_host_to=\"n1\"";
    kit.receive(2, &message("lrm_invoke", head, &action));
    assert_eq!(kit.count("lrmd", &["lrmd_rsc_exec"]), 1);
    kit.core.fsm.raise(Signal::Stop);
    kit.run();
    assert_eq!(kit.state(), State::Stopping(Stopping::Resources));
    kit.cib_hangs = true;
    let ended = format!(
        "<lrmd_notify lrmd_op=\"lrmd_rsc_exec\" lrmd_rsc_id=\"web\" lrmd_rsc_action=\"start\" \
         lrmd_callid=\"1\" lrmd_rsc_interval=\"0\" lrmd_exec_rc=\"0\" lrmd_exec_op_status=\"0\" \
         lrmd_rsc_userdata_str=\"1:1:0:{UUID}\"/>"
    );
    kit.event("lrmd", &ended);
    assert_eq!(kit.state(), State::Stopping(Stopping::Results));
    kit.release_cib_replies();
    assert!(kit.exit.is_some() || kit.state() == State::Stopping(Stopping::Group));
}

#[test]
fn a_controller_restarts_without_its_executor_or_cib_manager() {
    for service in ["lrmd", "cib_shm"] {
        let mut kit = Kit::idle_dc();
        kit.disconnect(service);
        assert_eq!(kit.exit, Some(1), "{service}");
    }
}

/// Each mutant must make one of the rules' tests fail.
#[cfg(debug_assertions)]
#[test]
fn every_mutant_is_found() {
    let rules: [fn(); 23] = [
        an_absent_node_that_did_not_leave_cleanly_is_fenced,
        a_shutdown_waits_for_the_probes_on_its_node,
        a_node_lost_before_its_join_may_run_resources,
        only_the_dc_can_reject_a_join,
        nothing_is_promoted_while_it_is_probed,
        nothing_is_promoted_while_a_member_is_unknown,
        a_node_lost_with_the_previous_dc_keeps_its_expected_state,
        a_node_lost_during_its_shutdown_may_run_resources,
        nothing_starts_before_fencing_is_confirmed,
        an_earlier_fencing_confirms_nothing,
        answers_of_an_earlier_round_do_not_count,
        the_newest_cib_is_synced_to_all_nodes,
        a_join_waits_for_pending_actions,
        an_empty_join_round_waits_for_pending_actions,
        the_scheduler_sees_all_of_our_changes,
        a_graph_for_an_outdated_cib_is_not_executed,
        results_of_others_confirm_nothing,
        a_lost_result_is_a_failure,
        a_fenced_controller_exits,
        only_a_fenced_node_that_has_not_returned_is_recorded_as_down,
        a_node_leaves_when_the_dc_approves,
        a_node_leaves_when_its_actions_have_ended_and_are_written,
        a_controller_restarts_without_its_executor_or_cib_manager,
    ];
    let elsewhere: [fn(); 13] = [
        super::tickets::the_quorate_partition_keeps_its_tickets,
        super::claims::a_join_keeps_what_an_incomplete_history_omits,
        super::results::another_transition_follows_the_recovery_from_a_failed_role_change,
        super::results::independent_actions_continue_after_the_last_failed_fencing,
        super::results::a_monitor_of_an_earlier_dc_can_be_cancelled,
        super::results::a_monitor_failure_counts_in_the_transition_that_started_it,
        super::results::an_action_that_did_not_run_satisfies_no_input,
        super::results::a_probe_that_finds_a_resource_is_never_ignored,
        super::results::a_discovered_connection_aborts_actions_of_any_priority,
        super::watchdog::a_dc_without_sbd_stays_until_its_resources_have_stopped,
        super::partition::a_failed_probe_starts_nothing_while_a_member_is_unknown,
        super::partition::a_dc_that_ignores_quorum_fences_a_down_node_that_it_never_saw,
        crate::watchdog::tests::the_timeout_must_cover_the_watchdog,
    ];
    let survivors = crate::MUTANTS.iter().filter(|mutant| {
        sansio::mutant::set(Some(mutant));
        let mut all = rules.iter().chain(&elsewhere).chain(&super::remote::RULES);
        let is_found = all.any(|rule| std::panic::catch_unwind(rule).is_err());
        sansio::mutant::set(None);
        !is_found
    });
    assert_eq!(survivors.collect::<Vec<_>>(), Vec::<&&str>::new());
}
