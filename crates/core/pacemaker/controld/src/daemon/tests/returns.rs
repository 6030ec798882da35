//! Nodes rejoin the cluster after failures during their join.

use sansio::edge::Input;

use super::kit::{Kit, join_request, message, plan, start};
use super::rules::{START, fenced, fencing, last_call};
use crate::fsm::{Signal, State};
use crate::nodes::JoinPhase;
use crate::nodes::status::{Fields, node_state};
use crate::runtime::{Exit, Timer};

/// Node 2 has the newest CIB, and the CIB manager answers the sync with `rc`.
fn after_a_sync(rc: i32) -> Kit {
    let mut kit = Kit::new();
    kit.silent.insert(2);
    kit.win_election();
    kit.silent.clear();
    kit.syncs.push_back(rc);
    kit.receive(
        2,
        &join_request(&kit.core.round.id().to_string(), "0\" epoch=\"9\" num_updates=\"1"),
    );
    kit.advance(2);
    kit
}

/// The DC waits one second for a respawned controller.
#[test]
fn a_cib_manager_that_starts_a_moment_later_is_retried_at_once() {
    let mut kit = Kit::starting();
    kit.absent = "cib_shm";
    kit.reconnect_cib();
    let retry = kit.core.rt.deadline(Timer::CibRetry).expect("a retry");
    assert_eq!(retry - kit.now.mono, std::time::Duration::from_millis(100));
}

#[test]
fn an_unreachable_cib_does_not_exclude_its_node() {
    let refusal = ["join_ack_nack=\"false\""];
    let kit = after_a_sync(-214);
    assert_eq!((kit.join_of(2), kit.count("peer", &refusal)), (JoinPhase::Confirmed, 0));
    assert_eq!(kit.state(), State::Idle);
}

#[test]
fn a_node_that_returns_before_its_fencing_result_joins_again() {
    let mut kit = fencing();
    kit.lose_node(3);
    kit.add_node(3);
    kit.event("stonith-ng", &fenced(last_call(&kit), 0));
    assert_eq!(kit.join_of(3), JoinPhase::Confirmed);
    assert_eq!(kit.count("peer", &START), 0, "the plan was one for a cluster without it");
}

#[test]
fn an_earlier_controllers_shutdown_request_keeps_no_node_down() {
    let mut kit = Kit::member();
    assert_eq!(kit.count("attrd", &["attr_name=\"shutdown\""]), 1);
    assert_eq!(kit.count("attrd", &["attr_name=\"shutdown\"", "attr_value"]), 0);
    kit.receive(2, &message("do_shutdown", "crm_sys_to=\"crmd\" crm_sys_from=\"tengine\"", ""));
    kit.advance(60);
    assert!(kit.exit.is_some_and(|status| status != Exit::Fatal as u8), "{:?}", kit.exit);
}

/// [CTRL-34]
#[test]
fn a_node_may_exit_after_the_transition_that_has_shut_it_down() {
    let mut kit = Kit::idle_dc();
    let shutdown = "<synapse id='1'><action_set><crm_event id='1' operation='do_shutdown' \
        on_node='n2' on_node_uuid='2'><attributes CRM_meta_op_no_wait='true'/></crm_event>\
        </action_set><inputs/></synapse>";
    kit.plan(&plan(50, shutdown));
    kit.plan(&plan(51, ""));
    let is_down = ["uname=\"n2\"", "expected=\"down\""];
    assert_eq!((kit.count("peer", &["do_shutdown"]), kit.count("cib_shm", &is_down)), (1, 0));
    kit.exit_controller(2);
    assert_eq!((kit.count("log", &["not expected"]), kit.count("cib_shm", &is_down)), (0, 1));
}

#[test]
fn an_unapproved_shutdown_does_not_leave_the_group_cleanly() {
    let mut kit = Kit::member();
    kit.input(Input::Stop);
    kit.core.escalate_shutdown();
    kit.run();
    assert_eq!(kit.exit, Some(0), "it does not wait to be out of the group");
}

#[test]
fn a_member_follows_no_stray_offer() {
    let head = "crm_sys_to='crmd' crm_sys_from='dc' join_id='8' crm_feature_set='3.19.6'";
    for (from, state) in [(1, State::Member), (3, State::Member), (2, State::Pending)] {
        let mut kit = Kit::member();
        kit.receive(from, &message("join_offer", head, ""));
        assert_eq!((&kit.state(), kit.core.fsm.dc()), (&state, Some("n2")));
    }
}

#[test]
fn a_node_that_refuses_an_action_must_join_again() {
    let mut kit = Kit::idle_dc();
    kit.plan(&plan(50, &start(1, 2, "")));
    kit.sent.clear();
    kit.refuse_action();
    assert_eq!(kit.count("peer", &["join_offer", "crm_host_to=\"n2\""]), 1);
    assert_eq!(kit.state(), State::Idle);
}

#[test]
fn a_late_update_of_the_previous_dc_leaves_no_member_unused() {
    let mut kit = Kit::idle_dc();
    kit.sent.clear();
    kit.states = "<node_state id='2' uname='n2' join='member' expected='down'/>".into();
    kit.plan(&plan(50, ""));
    for daemon in ["pengine", "cib_shm"] {
        assert_eq!(kit.count(daemon, &["uname=\"n2\"", "expected=\"member\""]), 1, "{daemon}");
    }
}

#[test]
fn options_are_read_again_when_they_may_have_changed() {
    for (change, reads) in [
        ("operation='modify' path='/cib'", 0),
        ("operation='delete' path='/cib/status/tickets'", 0),
        ("operation='create' path='/cib/configuration'", 1),
        ("operation='delete' path='/cib/configuration/alerts'", 1),
        ("operation='create' path='/cib/configuration/crm_config'", 1),
    ] {
        let mut kit = Kit::member();
        kit.sent.clear();
        let diff = format!(
            "<notify t='cib_notify' subt='cib_diff_notify' cib_rc='0'><cib_update_result>\
             <diff format='2'><change {change}/></diff></cib_update_result></notify>"
        );
        kit.event("cib_shm", &diff);
        assert_eq!(kit.count("cib_shm", &["cib_query", "crm_config"]), reads, "{change}");
    }
}

#[test]
fn attributes_outlast_a_controller_but_not_its_node() {
    let all = ["cib_delete", "n2", "/transient_attributes\""];
    for mut kit in [Kit::idle_dc(), Kit::member()] {
        kit.exit_controller(2);
        assert_eq!(kit.count("cib_shm", &all), 0);
        assert_eq!(kit.count("cib_shm", &["cib_delete", "n2", "shutdown"]), 1);
        kit.lose_node(2);
        assert_eq!(kit.count("cib_shm", &all), 1);
    }
    let mut kit = Kit::idle_dc();
    kit.receive(2, &message("req_shutdown", "crm_sys_to='crmd' crm_sys_from='crmd'", ""));
    kit.exit_controller(2);
    assert_eq!(kit.count("cib_shm", &all), 1, "a clean exit clears them");
}

#[test]
fn a_voter_that_exits_is_not_awaited() {
    let mut kit = Kit::new();
    kit.lose_node(3);
    kit.core.fsm.raise(Signal::Elect("test".into()));
    kit.run();
    assert_eq!(kit.state(), State::Election);
    kit.exit_controller(2);
    assert!(kit.core.fsm.is_dc());
}

#[test]
fn a_cib_manager_lost_during_registration_leaves_no_pending_subscriptions() {
    let mut kit = Kit::starting();
    kit.ignores_subscriptions = true;
    kit.reconnect_cib();
    assert!(!kit.core.cib.is_ready());
    kit.disconnect("cib_shm");
    kit.ignores_subscriptions = false;
    kit.sent.clear();
    kit.advance(2);
    assert!(kit.core.cib.is_ready());
    assert_eq!(kit.count("cib_shm", &["cib_diff_notify"]), 1);
}

#[test]
fn the_start_state_replaces_the_standby_that_is_there() {
    let mut kit = Kit::new();
    kit.core.join = crate::join::JoinState::new(Some("standby".into()));
    kit.win_election();
    assert_eq!(
        kit.count("cib_shm", &["id=\"own\"", "id=\"rest\" name=\"standby\" value=\"true\""]),
        1
    );
}

/// [CTRL-85]
#[test]
fn a_shutdown_request_is_repeated_only_if_the_cib_lacks_it() {
    for (lacks_shutdown, expected) in [(false, 1), (true, 2)] {
        let mut kit = Kit::member();
        kit.lacks_shutdown = lacks_shutdown;
        kit.input(Input::Stop);
        kit.advance(6);
        assert_eq!(kit.count("peer", &["req_shutdown"]), expected);
    }
}

#[test]
fn below_pacemaker_3_the_state_of_a_joined_node_has_words() {
    let mut kit = Kit::idle_dc();
    for (feature_set, has_words) in [("3.19.6", true), ("3.20.0", false)] {
        kit.core.fsm.set_feature_set(pcmk_types::FeatureSet::parse(feature_set));
        let state = node_state(&kit.core.nodes, &kit.core.fsm, 2, Fields::ALL).expect("a member");
        let values = ["in_ccm", "crmd"].map(|name| state.root().attr(name));
        assert_eq!(values == [Some("true"), Some("online")], has_words, "{values:?}");
    }
}
