//! What follows a fencing, and what must not lead to one.

use messaging::ipc::{Codec, Flags};
use sansio::Core;
use sansio::edge::{Input, Level, Output};

use super::kit::{Kit, UUID, action, fence, message, plan};
use super::rules::{START, fenced, fencing, last_call, notice};
use crate::fsm::State;
use crate::nodes::JoinPhase;

#[test]
fn a_promotion_proceeds_after_the_promoted_member_is_fenced() {
    let promote = |after| action(2, "promote", "id=\"db\"", 2, after);
    let mut kit = Kit::idle_dc();
    kit.states = "<node_state id='3' uname='n3' in_ccm='true' crmd='offline' expected='member'>\
         <lrm><lrm_resources><lrm_resource id='db'><lrm_rsc_op id='db_last_0' operation='promote'/>\
         </lrm_resource></lrm_resources></lrm></node_state>"
        .into();
    kit.plan(&plan(50, &(fence("") + &promote("1"))));
    kit.states.clear();
    kit.graphs.push_back(plan(51, &promote("")));
    kit.event("stonith-ng", &fenced(last_call(&kit), 0));
    assert_eq!(kit.count("peer", &["operation=\"promote\""]), 1);
}

#[test]
fn a_deleted_history_confirms_no_fencing() {
    let mut kit = fencing();
    let head = format!("crm_sys_to='crmd' crm_sys_from='tengine' transition-key='1:50:0:{UUID}'");
    kit.receive(2, &message("lrm_delete", &head, "<crm_event mode='cib' on_node='n3'/>"));
    assert_eq!(kit.count("peer", &START), 0);
}

#[test]
fn a_hung_node_that_was_fenced_manually_is_not_awaited() {
    let mut kit = Kit::idle_dc();
    kit.silent.insert(2);
    kit.event("stonith-ng", &notice("n2", 0));
    kit.advance(3);
    assert_eq!(kit.state(), State::Idle);
}

#[test]
fn a_node_that_only_the_cib_knows_is_fenced_by_hand() {
    let mut kit = Kit::idle_dc();
    let old = messaging::cluster::ConfiguredNode { uuid: "9".into(), name: "n9".into() };
    kit.core.nodes.with_cache(|peers| peers.set_configured(&[old]));
    kit.event("stonith-ng", &notice("n9", 0));
    assert_eq!(kit.count("cib_shm", &["uname=\"n9\"", "expected=\"down\""]), 1);
}

#[test]
fn a_state_that_an_administrator_deleted_is_written_again() {
    let mut kit = Kit::idle_dc();
    kit.sent.clear();
    let diff = "<notify t='cib_notify' subt='cib_diff_notify' cib_clientname='cibadmin'>\
         <cib_update_result><diff format='2'><change operation='delete' \
         path=\"/cib/status/node_state[@id='2']\"/></diff></cib_update_result></notify>";
    kit.event("cib_shm", diff);
    assert_eq!(kit.count("cib_shm", &["<node_state id=\"2\"", "join=\"member\""]), 1);
    assert_eq!(kit.count("pengine", &[]), 0, "not before all have joined again");
}

#[test]
fn a_zero_timeout_gives_the_default_and_attempts_may_be_infinite() {
    let mut kit = Kit::member();
    let options = "<crm_config><cluster_property_set id='s'>\
         <nvpair id='a' name='shutdown-escalation' value='0'/>\
         <nvpair id='b' name='stonith-max-attempts' value='INFINITY'/>\
         </cluster_property_set></crm_config>";
    let options = ha_xml::Document::parse(options.as_bytes()).expect("XML");
    kit.load_options(&options);
    kit.input(Input::Stop);
    kit.advance(60);
    assert_eq!((kit.exit, kit.core.options.fencing_max_attempts), (None, 1_000_000));
}

#[test]
fn a_fencing_does_not_shorten_the_join_timeout_of_other_nodes() {
    let mut kit = Kit::new();
    kit.silent.extend([2, 3]);
    kit.win_election();
    kit.event("stonith-ng", &notice("n2", 0));
    kit.advance(9);
    assert_eq!((kit.join_of(2), kit.join_of(3)), (JoinPhase::None, JoinPhase::Welcomed));
}

#[test]
fn the_log_names_the_node_that_holds_a_promotion() {
    let mut kit = Kit::idle_dc();
    kit.states =
        "<node_state id='3' uname='n3' in_ccm='true' crmd='online' join='down' expected='banned'/>"
            .into();
    kit.plan(&plan(50, &action(2, "promote", "id=\"db\"", 2, "")));
    assert_eq!(kit.count("peer", &["operation=\"promote\""]), 0);
    assert_eq!(kit.count("log", &["promote action is held", "The DC has rejected n3"]), 1);
}

#[test]
fn alerts_get_the_task_and_the_code_of_a_fencing() {
    let mut kit = Kit::member();
    let options = "<found><crm_config/><alerts><alert id='a' path='/bin/tell'/></alerts></found>";
    let options = ha_xml::Document::parse(options.as_bytes()).expect("XML");
    kit.load_options(&options);
    kit.event("stonith-ng", &notice("n3", 1).replace(" rc-code", " st_rc='-62' rc-code"));
    let alert_env = ["CRM_alert_task=\"st_notify_fence\"", "CRM_alert_rc=\"-62\""];
    assert_eq!(kit.count("lrmd", &alert_env), 1, "{:?}", kit.sent);
}

#[test]
fn the_first_membership_of_a_starting_controller_runs_no_alerts() {
    for (state, alerts) in [(State::Starting, 0), (State::Member, 1)] {
        let mut kit = Kit::member();
        let options =
            "<found><crm_config/><alerts><alert id='a' path='/bin/tell'/></alerts></found>";
        kit.load_options(&ha_xml::Document::parse(options.as_bytes()).expect("XML"));
        kit.core.fsm.enter(&mut kit.core.rt, state, "test");
        kit.add_node(4);
        assert_eq!(kit.count("lrmd", &["CRM_alert_node=\"n4\""]), alerts);
    }
}

#[test]
fn a_failed_fencing_is_logged_and_alerted_as_an_error() {
    let mut kit = Kit::member();
    let options = "<found><crm_config/><alerts><alert id='a' path='/bin/tell'/></alerts></found>";
    let options = ha_xml::Document::parse(options.as_bytes()).expect("XML");
    kit.load_options(&options);
    kit.event("stonith-ng", &notice("n3", 1));
    let alert = "Operation reboot of n3 by n3 for someone@n3: Error (ref=id)";
    assert_eq!(kit.count("lrmd", &[alert]), 1, "{:?}", kit.sent);
    assert_eq!(kit.count("log", &["Peer n3 was not terminated", "someone@n3: Error |"]), 1);

    let mut kit = fencing();
    kit.event("stonith-ng", &fenced(last_call(&kit), 1));
    assert_eq!(kit.count("log", &["Fence operation for n3 failed: Error"]), 1, "{:?}", kit.sent);
}

#[test]
fn the_priority_fencing_delay_reaches_the_fencer() {
    let mut kit = Kit::idle_dc();
    let delayed = "<attributes CRM_meta_priority_fencing_delay=\"15\"";
    kit.plan(&plan(50, &fence("").replace("<attributes", delayed)));
    let sent =
        kit.sent.iter().find(|(to, text)| to == "stonith-ng" && text.contains("\"st_fence\""));
    let command = ha_xml::Document::parse(sent.expect("a request").1.as_bytes()).expect("XML");
    assert_eq!(command.root().attr("st_delay"), Some("15"));
}

#[test]
fn being_fenced_while_alive_is_critical() {
    let mut kit = Kit::member();
    let conn = kit.conn("stonith-ng").expect("connected");
    let frame = Codec::default().event(1, Flags::NONE, notice("n1", 0).as_bytes()).expect("short");
    Core::handle(&mut kit.core, kit.now, Input::Frame { conn, frame });
    let level = std::iter::from_fn(|| kit.core.poll_output()).find_map(|output| match output {
        Output::Log { level, text, .. } if text.contains("allegedly just fenced") => Some(level),
        _ => None,
    });
    assert_eq!(level, Some(Level::Critical));
}

#[test]
fn history_is_deleted_whatever_the_case_of_the_node_name() {
    let mut kit = Kit::idle_dc();
    kit.lose_node(3);
    kit.event("stonith-ng", &notice("N3", 0));
    assert_eq!(kit.count("cib_shm", &["cib_delete", "n3", "]/*"]), 1, "{:?}", kit.sent);

    let cleanup = "<rsc_op mode='cib' on_node='N3'><primitive id='web'/></rsc_op>";
    kit.receive(2, &message("lrm_delete", "crm_sys_to='crmd' crm_sys_from='client'", cleanup));
    assert_eq!(kit.count("cib_shm", &["cib_delete", "n3", "web"]), 1, "{:?}", kit.sent);
    assert_eq!(kit.count("cib_shm", &["N3"]), 0);
}

#[test]
fn a_successful_fencing_clears_earlier_failures() {
    let mut member = Kit::member();
    member.event("stonith-ng", &notice("n3", 1));
    let mut dc = fencing();
    dc.event("stonith-ng", &fenced(last_call(&dc), 1));
    for mut kit in [member, dc] {
        assert!(kit.core.fencing.has_failed("n3"));
        kit.event("stonith-ng", &notice("n3", 0));
        assert!(!kit.core.fencing.has_failed("n3"));
    }
}

#[test]
fn alerts_and_their_invalid_values_are_logged() {
    let mut kit = Kit::member();
    let options = "<found><crm_config/><alerts><alert id='a' path='/bin/tell'>\
         <meta_attributes id='m'><nvpair id='t' name='timeout' value='soon'/></meta_attributes>\
         <recipient id='r' value='admin'/></alert></alerts></found>";
    let options = ha_xml::Document::parse(options.as_bytes()).expect("XML");
    for _ in 0..2 {
        kit.load_options(&options);
    }
    kit.event("stonith-ng", &notice("n3", 1));
    assert_eq!(kit.count("log", &["Alert a has invalid timeout value 'soon'"]), 1);
    assert_eq!(kit.count("log", &["Sending fencing alert via a to admin"]), 1);
}

#[test]
fn alerts_are_read_again_each_minute_if_they_have_a_rule() {
    let rule = "<rule id='r'><date_expression id='d' operation='date_spec'>\
        <date_spec id='s' hours='9-16'/></date_expression></rule>";
    for (rule, queries) in [("", 0), (rule, 1)] {
        let mut kit = Kit::member();
        let options = format!(
            "<found><crm_config/><alerts><alert id='a' path='/bin/tell'>\
             <meta_attributes id='m'>{rule}</meta_attributes></alert></alerts></found>"
        );
        kit.load_options(&ha_xml::Document::parse(options.as_bytes()).expect("XML"));
        kit.sent.clear();
        kit.advance(60);
        assert_eq!(kit.count("cib_shm", &["//alerts"]), queries);
    }
}

#[test]
fn an_alert_variable_may_have_any_name() {
    let mut kit = Kit::member();
    let options = "<found><crm_config/><alerts><alert id='a' path='/bin/tell'>\
         <instance_attributes id='i'><nvpair id='n' name='a/b' value='x'/></instance_attributes>\
         </alert></alerts></found>";
    let options = ha_xml::Document::parse(options.as_bytes()).expect("XML");
    kit.load_options(&options);
    kit.event("stonith-ng", &notice("n3", 1));
    assert_eq!(kit.count("lrmd", &["lrmd_alert_exec", "<param name=\"a/b\" value=\"x\""]), 1);
}

#[test]
fn a_fencing_of_the_earlier_boot_does_not_stop_an_empty_node() {
    let stays_down = |is_empty: bool, age_ms: u32| {
        let mut kit = Kit::member();
        if is_empty {
            kit.core.fencing.note_empty_node(&kit.core.rt);
        }
        kit.advance(5);
        let age = format!("st_age_ms='{age_ms}' st_target=");
        kit.event("stonith-ng", &notice("n1", 0).replace("st_target=", &age));
        kit.exit.is_some()
    };
    assert!(!stays_down(true, 9000));
    assert!(stays_down(true, 1000), "the operation began after the controller");
    assert!(stays_down(false, 9000), "the node may have kept its resources");
}

#[test]
fn a_partition_that_cannot_fence_itself_stops_its_resources() {
    let mut kit = Kit::idle_dc();
    let options = "<crm_config><cluster_property_set id='s'><nvpair id='p' \
                   name='no-quorum-policy' value='fence'/></cluster_property_set></crm_config>";
    kit.load_options(&ha_xml::Document::parse(options.as_bytes()).expect("XML"));
    kit.core.on_view(false, 2);
    kit.run();
    let stops = |kit: &Kit| kit.count("pengine", &["name=\"no-quorum-policy\" value=\"stop\""]);
    kit.plan(&plan(50, &fence("")));
    assert_eq!(stops(&kit), 0);
    kit.event("stonith-ng", &fenced(last_call(&kit), 1));
    assert_eq!(stops(&kit), 1);
}

/// [CTRL-68]
#[test]
fn a_failed_fencing_without_quorum_is_held_for_one_transition() {
    let mut kit = Kit::idle_dc();
    kit.states = "<node_state id='2' uname='n2' in_ccm='true' crmd='online' join='member'/>".into();
    kit.core.on_view(false, 2);
    kit.run();
    let holds = |kit: &Kit| kit.count("pengine", &["<hold ", "operation=\"stonith\""]);
    kit.plan(&plan(50, &fence("")));
    assert_eq!(holds(&kit), 0);
    kit.event("stonith-ng", &fenced(last_call(&kit), 1));
    assert_eq!(holds(&kit), 1);
}

/// [CTRL-79]
#[test]
fn a_failed_fencing_stops_the_resources_of_a_lost_ticket() {
    let mut kit = Kit::idle_dc();
    kit.configuration = "<constraints>\
        <rsc_ticket id='lost' rsc='db' ticket='a' loss-policy='fence'/>\
        <rsc_ticket id='held' rsc='web' ticket='b' loss-policy='fence'/></constraints>";
    kit.states = "<tickets><ticket_state id='b' granted='true'/></tickets>".into();
    let fallbacks =
        |kit: &Kit| kit.count("pengine", &["ticket=\"a\"/>", "ticket=\"b\" loss-policy=\"fence\""]);
    kit.plan(&plan(50, &fence("")));
    assert_eq!(fallbacks(&kit), 0);
    kit.event("stonith-ng", &fenced(last_call(&kit), 1));
    assert_eq!(fallbacks(&kit), 1);

    // That transition has completed, so the policy applies again.
    kit.plan(&plan(60, &fence("")));
    assert_eq!(fallbacks(&kit), 1);
    kit.graphs.push_back(plan(61, &fence("")));
    kit.event("stonith-ng", &fenced(last_call(&kit), 1));
    assert_eq!(fallbacks(&kit), 2);
    kit.event("stonith-ng", &fenced(last_call(&kit), 1));
    assert_eq!(fallbacks(&kit), 2, "the fencing has another cause");
}

/// [SCHED-141]
#[test]
fn the_scheduler_runs_for_a_lost_ticket_although_the_dc_gives_up_a_fencing() {
    let mut kit = Kit::idle_dc();
    kit.configuration = "<constraints><rsc_ticket id='lost' rsc='db' ticket='a'/></constraints>";
    kit.core.options.fencing_max_attempts = 1;
    let notes = |kit: &Kit| kit.count("pengine", &["failed-fencings=\"n3\""]);
    kit.plan(&plan(50, &fence("")));
    assert_eq!(notes(&kit), 0);
    kit.event("stonith-ng", &fenced(last_call(&kit), 1));
    assert_eq!(notes(&kit), 1);
}

/// [CTRL-74]
#[test]
fn the_scheduler_runs_again_after_a_fencing() {
    let mut kit = Kit::idle_dc();
    kit.plan(&plan(50, &fence("")));
    let before = kit.count("pengine", &["pe_calc"]);
    kit.event("stonith-ng", &fenced(last_call(&kit), 0));
    assert_eq!(kit.count("pengine", &["pe_calc"]), before + 1);
}

/// [CTRL-74] The connection's stop can end the need for a fencing that the DC has given up.
#[test]
fn the_scheduler_runs_again_after_a_failed_fencing_only_if_a_connection_has_stopped() {
    let stop = action(2, "stop", "id=\"far\"", 2, "");
    let disconnect = stop.replace("heartbeat", "pacemaker").replace("Dummy", "remote");
    for (stop, calculations) in [(disconnect, 1), (stop, 0)] {
        let mut kit = Kit::idle_dc();
        kit.plan(&plan(50, &(fence("") + &stop)));
        let before = kit.count("pengine", &["pe_calc"]);
        let status = format!("op-status=\"{}\"", pcmk_types::ExecStatus::NoFenceDevice.number());
        kit.event("stonith-ng", &fenced(last_call(&kit), 1).replace("op-status=\"0\"", &status));
        let result = format!(
            "<lrm_rsc_op id='far_last_0' operation='stop' operation_key='far_stop_0' interval='0' \
             on_node='n2' op-status='0' rc-code='0' call-id='3' transition-key='2:50:0:{UUID}'/>"
        );
        let result = ha_xml::Document::parse(result.as_bytes()).expect("XML");
        kit.core.results().on_entry(result.root(), Some("2"));
        kit.run();
        assert_eq!(kit.state(), State::Idle);
        assert_eq!(kit.count("pengine", &["pe_calc"]), before + calculations, "{stop}");
    }
}

/// [CTRL-83]
#[test]
fn only_a_manual_confirmation_completes_a_pending_fencing() {
    for (delegate, is_pending) in [("n2", true), ("a human", false)] {
        let mut kit = fencing();
        let event =
            notice("n3", 0).replace("st_delegate=\"n3\"", &format!("st_delegate='{delegate}'"));
        kit.event("stonith-ng", &event);
        assert_eq!(kit.state() == State::Transition, is_pending, "{delegate}");
    }
}

/// [CTRL-83]
#[test]
fn an_administrators_unfencing_makes_the_dc_retry_its_own() {
    let mut kit = fencing();
    let status = format!("op-status=\"{}\"", pcmk_types::ExecStatus::NoFenceDevice.number());
    kit.event("stonith-ng", &fenced(last_call(&kit), 1).replace("op-status=\"0\"", &status));
    assert_eq!(kit.state(), State::Idle);
    let before = kit.count("pengine", &["pe_calc"]);
    for (target, calculations) in [("n2", 0), ("n3", 1)] {
        kit.event("stonith-ng", &notice(target, 0).replace("reboot", "on"));
        assert_eq!(kit.count("pengine", &["pe_calc"]), before + calculations, "{target}");
    }
}

/// [CTRL-84]
#[test]
fn a_failed_unfencing_is_recorded_only_for_a_node_with_a_complete_history() {
    for (was_idle, keeps_claims) in [(true, true), (true, false), (false, true)] {
        let mut kit = Kit::idle_dc();
        let roster = kit.core.nodes.roster_mut();
        roster.set_idle(3, was_idle);
        roster.set_idle(3, false);
        roster.set_reconciles(3, keeps_claims);
        kit.plan(&plan(50, &fence("").replace("reboot", "on")));
        kit.event("stonith-ng", &fenced(last_call(&kit), 1));
        let updates = kit.count("attrd", &["#unfencing-failed", "n3"]);
        assert_eq!(updates, usize::from(was_idle && keeps_claims));
    }
}

/// Whether the controller applies the success of an operation that began `age_ms` ago.
fn counts(kit: &mut Kit, target: &str, age_ms: u32) -> bool {
    let age = format!("st_age_ms='{age_ms}' st_target=");
    kit.event("stonith-ng", &notice(target, 0).replace("st_target=", &age));
    kit.count("log", &["was terminated"]) == 1
}

/// [CTRL-67]
#[test]
fn a_late_success_does_not_count_for_a_second_loss() {
    let counts_after = |age_ms| {
        let mut kit = Kit::idle_dc();
        kit.lose_node(3);
        kit.advance(20);
        kit.add_node(3);
        kit.advance(5);
        assert_eq!(kit.join_of(3), JoinPhase::Confirmed);
        kit.lose_node(3);
        (counts(&mut kit, "n3", age_ms), kit.count("attrd", &["#node-unfenced", "n3"]))
    };
    assert_eq!([9000, 1000].map(counts_after), [(false, 1), (true, 0)]);
}

/// [CTRL-67]
#[test]
fn a_late_success_does_not_count_for_a_remote_node_that_is_back() {
    for (age_ms, is_late) in [(9000, true), (1000, false)] {
        let mut kit = Kit::member();
        let state =
            "id='far' in_ccm='true' connection_host='n2' crm_sys_to='crmd' crm_sys_from='crmd'";
        kit.receive(2, &message("remote_state", state, ""));
        kit.advance(5);
        assert_eq!(counts(&mut kit, "far", age_ms), !is_late);
    }
}

/// [CTRL-67]
#[test]
fn a_merged_result_for_a_remote_nodes_earlier_boot_starts_nothing() {
    for (age_ms, starts) in [(9000, 0), (1000, 1)] {
        let mut kit = Kit::idle_dc();
        let member = messaging::cluster::MembershipState::Member;
        kit.core.nodes.set_remote(kit.core.rt.now(), "far", member, Some("n2"));
        kit.advance(5);
        let graph =
            fence("").replace("\"n3\"", "\"far\"") + &action(2, "start", "id=\"web\"", 2, "1");
        kit.plan(&plan(50, &graph));
        let data = format!(
            "><st_calldata><st_notify_fence st_age_ms='{age_ms}'/></st_calldata></stonith-reply>"
        );
        kit.event("stonith-ng", &fenced(last_call(&kit), 0).replace("/>", &data));
        assert_eq!(kit.count("peer", &START), starts, "{age_ms}");
    }
}

/// [CTRL-22]
#[test]
fn the_removal_of_a_node_whose_fencing_has_failed_starts_a_transition() {
    let mut kit = Kit::idle_dc();
    kit.plan(&plan(50, &fence("")));
    let diff = "<notify t='cib_notify' subt='cib_diff_notify' cib_rc='0'><cib_update_result><diff \
                format='2'><change operation='delete' path=\"/cib/status/node_state[@id='3']\"/>\
                </diff></cib_update_result></notify>";
    kit.scheduler_hangs = true;
    kit.event("stonith-ng", &fenced(last_call(&kit), 1).replace("op-status=\"0", "op-status=\"10"));
    assert_eq!(kit.state(), State::Idle, "the DC gives up without a device");
    kit.event("cib_shm", diff);
    assert!(matches!(kit.state(), State::Scheduling(_)));
}

/// [CTRL-93]
#[test]
fn the_fencing_of_a_pending_member_restarts_its_timeout_on_every_node() {
    for (mut kit, is_dc) in [(Kit::idle_dc(), true), (Kit::member(), false)] {
        kit.exit_controller(3);
        kit.advance(5);
        kit.core.nodes.roster_mut().mark_member(3);
        let now = kit.core.rt.now().wall;
        kit.event("stonith-ng", &notice("n3", 0));
        assert_eq!(kit.core.nodes.peer(3).unwrap().when_member, Some(now));
        let in_ccm = format!("uname=\"n3\" in_ccm=\"{}\"", now.0 / 1_000_000_000);
        assert_eq!(kit.count("cib_shm", &[&in_ccm, "expected=\"down\""]) > 0, is_dc);
    }
}

/// [SCHED-151]
#[test]
fn the_dc_schedules_again_after_a_repeated_fencing_has_succeeded() {
    for has_failed in [true, false] {
        let mut kit = fencing();
        if has_failed {
            kit.graphs.push_back(plan(51, &fence("")));
            kit.event("stonith-ng", &fenced(last_call(&kit), 1));
            kit.advance(1);
        }
        kit.event("stonith-ng", &fenced(last_call(&kit), 0));
        kit.advance(3);
        assert_eq!(
            kit.count("log", &["Cluster Recheck Timer just popped"]),
            usize::from(has_failed)
        );
    }
}

/// [CTRL-74]
#[test]
fn the_scheduler_runs_again_after_the_migration_of_a_guest() {
    for (rsc, calculations) in [("vm", 1), ("web", 0)] {
        let mut kit = Kit::idle_dc();
        kit.configuration = "<resources><primitive id='vm'><meta_attributes id='m'><nvpair id='r' \
                             name='remote-node' value='guest'/></meta_attributes></primitive></resources>";
        kit.states = "<node_state id='guest' uname='guest' remote_node='true'/>".into();
        kit.plan(&plan(50, &action(2, "migrate_from", &format!("id=\"{rsc}\""), 2, "")));
        let before = kit.count("pengine", &["pe_calc"]);
        let result = format!(
            "<lrm_rsc_op id='{rsc}_last_0' operation='migrate_from' interval='0' on_node='n2' \
             operation_key='{rsc}_migrate_from_0' op-status='0' rc-code='0' call-id='3' \
             transition-key='2:50:0:{UUID}'/>"
        );
        let result = ha_xml::Document::parse(result.as_bytes()).expect("XML");
        kit.core.results().on_entry(result.root(), Some("2"));
        kit.run();
        assert_eq!(kit.state(), State::Idle);
        assert_eq!(kit.count("pengine", &["pe_calc"]), before + calculations, "{rsc}");
    }
}
