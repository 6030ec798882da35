//! Timeouts and retries: what the controller does when an expected message does not arrive.

use std::time::Duration;

use messaging::ipc::{BUFFER_DEFAULT, Codec, Flags, MultipartCodec};
use sansio::edge::Output;

use super::kit::{Kit, action, fence, join_confirm, join_request, message, plan, start};
use super::rules::{START, fenced, last_call};
use crate::fsm::{Signal, State};
use crate::links::cib::{CibRequest, Purpose};
use crate::links::ipc::LinkInput;
use crate::message::{CrmMessage, Header};
use crate::nodes::JoinPhase;
use crate::xml::element;

#[test]
fn the_first_plan_after_a_join_is_delayed_too() {
    let mut kit = Kit::new();
    kit.silent.insert(2);
    kit.win_election();
    let options = "<crm_config><cluster_property_set id='set'><nvpair id='delay' \
                   name='transition-delay' value='30s'/></cluster_property_set></crm_config>";
    kit.load_options(&ha_xml::Document::parse(options.as_bytes()).expect("XML"));
    kit.silent.clear();
    kit.receive(
        2,
        &join_request(&kit.core.round.id().to_string(), "0\" epoch=\"1\" num_updates=\"1"),
    );
    kit.advance(29);
    assert_eq!(kit.count("pengine", &[]), 0);
    kit.advance(2);
    assert_eq!((kit.count("pengine", &[]), &kit.state()), (1, &State::Idle));
}

#[test]
fn a_request_after_the_integration_timeout_gets_a_new_offer() {
    let mut kit = Kit::new();
    kit.silent.extend([2, 3]);
    kit.win_election();
    kit.advance(181);
    let request = join_request(&kit.core.round.id().to_string(), "0");
    // The first late request reopens the round, and the second arrives while it is open.
    kit.receive(2, &request);
    kit.silent.clear();
    kit.receive(3, &request);
    kit.receive(2, &request);
    assert_eq!([2, 3].map(|node| kit.join_of(node)), [JoinPhase::Confirmed; 2]);
}

#[test]
fn a_node_joins_with_every_schema_that_upstream_accepts() {
    for (schema, refusals) in [
        ("", 0),
        ("validate-with='None'", 0),
        ("validate-with='pacemaker-next'", 0),
        ("validate-with='pacemaker-1.1'", 0),
        ("validate-with='pacemaker-99.0'", 1),
    ] {
        let mut kit = Kit::new();
        kit.silent.insert(2);
        kit.win_election();
        kit.silent.clear();
        let request = join_request(&kit.core.round.id().to_string(), "9");
        kit.receive(2, &request.replace("validate-with=\"pacemaker-3.9\"", schema));
        assert_eq!(kit.count("log", &["unknown schema"]), refusals, "{schema}");
        assert_eq!(kit.join_of(2) == JoinPhase::Confirmed, refusals == 0, "{schema}");
    }
}

#[test]
fn a_lost_migration_is_written_with_both_ends() {
    let ends = "<attributes CRM_meta_migrate_source='n2' CRM_meta_migrate_target='n3'";
    let migration = action(1, "migrate_to", "id='vm'", 2, "").replace("<attributes", ends);
    let mut kit = Kit::idle_dc();
    kit.plan(&plan(50, &migration));
    kit.advance(200);
    let entry = [" id=\"vm_migrate_to_0\"", "migrate_source=\"n2\"", "migrate_target=\"n3\""];
    assert_eq!((kit.count("cib_shm", &entry), kit.count("cib_shm", &["vm_last_0"])), (1, 0));
}

#[test]
fn a_promotion_waits_for_a_probe_that_waits_for_unfencing() {
    let unfence = fence("").replace("reboot", "on");
    let probe = action(2, "monitor", "id='db'", 3, "1");
    let mut kit = Kit::idle_dc();
    let all = unfence + &probe + &action(3, "promote", "id='db'", 2, "");
    kit.plan(&plan(50, &all));
    assert!(kit.is_action_pending(1) && !kit.is_action_pending(3));
    kit.graphs.push_back(plan(51, &all));
    kit.event("stonith-ng", &fenced(last_call(&kit), 1));
    assert!(kit.is_action_pending(3), "one node without its disks does not keep a service down");
}

#[test]
fn a_member_is_unfenced_only_once_its_controller_runs() {
    let unfence = fence("").replace("reboot", "on");
    let mut kit = Kit::idle_dc();
    kit.exit_controller(3);
    kit.advance(2);
    kit.plan(&plan(50, &unfence));
    assert_eq!((kit.state(), kit.count("stonith-ng", &["st_fence"])), (State::Idle, 0));
    kit.graphs.push_back(plan(51, &unfence));
    kit.add_node(3);
    assert_eq!(kit.count("stonith-ng", &["st_fence"]), 1);
}

#[test]
fn an_unfencing_without_a_device_is_retried_until_the_attempts_are_used_up() {
    let unfence = fence("").replace("reboot", "on");
    let mut kit = Kit::idle_dc();
    kit.plan(&plan(50, &unfence));
    for attempt in 1..=10 {
        assert_eq!(kit.count("stonith-ng", &["\"st_fence\""]), attempt);
        kit.graphs.push_back(plan(51, &unfence));
        let status = format!("op-status=\"{}\"", pcmk_types::ExecStatus::NoFenceDevice.number());
        kit.event("stonith-ng", &fenced(last_call(&kit), 1).replace("op-status=\"0\"", &status));
        kit.advance(31);
    }
    assert_eq!((kit.state(), kit.count("stonith-ng", &["\"st_fence\""])), (State::Idle, 10));
}

/// [CTRL-56]
#[test]
fn a_fencing_without_a_device_is_retried_only_if_its_transition_starts_one() {
    for (class, attempts) in [("ocf", 1), ("stonith", 2)] {
        let start = action(2, "start", "id='r2'", 2, "").replace("\"ocf\"", &format!("'{class}'"));
        let mut kit = Kit::idle_dc();
        kit.plan(&plan(50, &(fence("") + &start)));
        report(&mut kit, 2, 7);
        kit.graphs.push_back(plan(51, &fence("")));
        let status = format!("op-status=\"{}\"", pcmk_types::ExecStatus::NoFenceDevice.number());
        kit.event("stonith-ng", &fenced(last_call(&kit), 1).replace("op-status=\"0\"", &status));
        kit.advance(2);
        assert_eq!(kit.count("stonith-ng", &["\"st_fence\""]), attempts, "{class}");
    }
}

/// [CTRL-58]
#[test]
fn only_probes_continue_after_a_probe_finds_an_active_resource() {
    for (rc, wait_s, is_aborted_again, continues) in
        [(8, 0, false, true), (1, 0, false, false), (8, 6, false, false), (8, 0, true, false)]
    {
        let mut kit = Kit::idle_dc();
        let actions =
            [(1, "monitor", ""), (2, "monitor", ""), (3, "monitor", "2"), (4, "start", "2")];
        let actions = actions
            .map(|(id, task, after)| action(id, task, &format!("id='r{id}'"), 2 + id % 2, after));
        kit.plan(&plan(50, &actions.concat()));
        report(&mut kit, 1, rc);
        kit.advance(wait_s);
        if is_aborted_again {
            kit.core.abort(crate::dc::transition::Abort::restart("Test"));
        }
        report(&mut kit, 2, 7);
        assert_eq!(kit.count("log", &["Initiating monitor"]), 2 + usize::from(continues));
        assert_eq!(kit.count("log", &["Initiating start"]), 0);
    }
}

/// [CTRL-58]
#[test]
fn probes_continue_for_longer_in_a_large_graph() {
    for (wait_s, continues) in [(6, true), (8, false)] {
        let mut kit = Kit::idle_dc();
        let after = |id: u32| match id {
            1 | 2 => "",
            3 => "2",
            _ => "3",
        };
        let probe = |id| action(id, "monitor", &format!("id='r{id}'"), 2 + id % 2, after(id));
        kit.plan(&plan(50, &(1..=7000).map(probe).collect::<String>()));
        report(&mut kit, 1, 8);
        kit.advance(wait_s);
        report(&mut kit, 2, 7);
        assert_eq!(kit.count("log", &["Initiating monitor"]), 2 + usize::from(continues));
    }
}

/// [CTRL-58]
#[test]
fn probing_ends_when_a_primitive_is_found_on_two_nodes() {
    for (meta, continues) in [("", false), ("CRM_meta_clone_max='2' ", true)] {
        let mut kit = Kit::idle_dc();
        let actions = [(1, "web", ""), (2, "web", ""), (3, "db", "4"), (4, "ip", "")];
        let actions = actions.map(|(id, rsc, after)| {
            action(id, "monitor", &format!("id='{rsc}'"), 2 + id % 2, after)
        });
        kit.plan(&plan(
            50,
            &actions.concat().replace("<attributes ", &format!("<attributes {meta}")),
        ));
        for (id, rc) in [(1, 0), (2, 0), (4, 7)] {
            report(&mut kit, id, rc);
        }
        assert_eq!(kit.count("log", &["Initiating monitor"]), 3 + usize::from(continues));
    }
}

/// Delivers the result of a probe in transition 50.
fn report(kit: &mut Kit, id: u32, rc: i32) {
    let key = format!("{id}:50:7:{}", super::kit::UUID);
    let entry = element("lrm_rsc_op", &[("rc-code", &rc.to_string()), ("transition-key", &key)]);
    kit.core.results().on_entry(entry.root(), None);
    kit.run();
}

#[test]
fn a_history_that_exceeds_the_ipc_buffer_is_written() {
    let (mut kit, mut rng) = (Kit::idle_dc(), sansio::Rng::new(1));
    let noise: String = (0..20_000).map(|_| rng.next_u64().to_string()).collect();
    let state = element("node_state", &[("x", &noise)]);
    kit.core.cib.send(
        &mut kit.core.rt,
        CibRequest::modify("status", &state),
        Purpose::History(vec!["n2".into()]),
    );
    kit.run();
    assert_eq!((kit.exit, kit.count("cib_shm", &["cib_modify", noise.as_str()])), (None, 1));
    assert!(!kit.core.cib.has_pending_updates());
}

#[test]
fn a_large_input_is_compressed_only_for_a_scheduler_that_may_not_read_parts() {
    let is_compressed = |kit: &mut Kit| {
        let (core, cib) = (&mut kit.core, element("cib", &[("x", &"x".repeat(BUFFER_DEFAULT))]));
        let request =
            CrmMessage::request(&mut core.rt, &core.fsm, Header::to_controllers("pe_calc"));
        core.scheduler.send(&mut core.rt, request, cib).unwrap();
        let Some(Output::Frame { frame, .. }) = core.rt.pop() else { panic!("nothing was sent") };
        Codec::default().read(&frame).unwrap().flags.contains(Flags::COMPRESSED)
    };
    let mut kit = Kit::idle_dc();
    assert!(is_compressed(&mut kit));
    let ack = Codec::default().response(1, Flags::NONE, b"<ack/>").unwrap();
    let marked = MultipartCodec::default().split(ack, BUFFER_DEFAULT).unwrap().remove(0);
    kit.core.scheduler.handle(&mut kit.core.rt, LinkInput::Frame(&marked));
    assert!(!is_compressed(&mut kit));
    kit.disconnect("pengine");
    kit.advance(2);
    assert!(is_compressed(&mut kit), "the next scheduler may be upstream's");
}

#[test]
fn a_history_that_cannot_be_sent_does_not_count_as_written() {
    let mut kit = Kit::new();
    kit.core.cib.ipc_mut().set_text_max(10_000);
    kit.silent.insert(2);
    kit.win_election();
    let join = kit.core.round.id().to_string();
    kit.receive(2, &join_request(&join, "0"));
    let history = format!("<lrm_resources x='{}'/>", "x".repeat(10_000));
    kit.receive(2, &join_confirm(2, &join).replace("<lrm_resources/>", &history));
    kit.advance(1);
    assert_eq!(kit.count("log", &["exceeds the IPC limit"]), 1, "{:?}", kit.sent);
    assert_eq!(kit.count("log", &["history update for node n2 failed"]), 1);
    assert_eq!((kit.exit, kit.count("pengine", &[])), (Some(1), 0));
}

#[test]
fn an_unreachable_fencer_ends_the_transition() {
    let mut kit = Kit::idle_dc();
    kit.absent = "stonith-ng";
    kit.disconnect("stonith-ng");
    kit.plan(&plan(50, &(fence("") + &start(2, 2, "1"))));
    kit.advance(115);
    assert_eq!(kit.state(), State::Transition);
    kit.advance(15);
    assert_eq!((&kit.state(), kit.count("peer", &START)), (&State::Idle, 0));
    assert_eq!(kit.count("log", &["for n3 failed: cannot connect to pacemaker-fenced"]), 1);
}

fn assert_exits_after_two_minutes(kit: &mut Kit) {
    kit.advance(115);
    assert_eq!(kit.exit, None);
    assert_eq!(kit.count("log", &["Could not", "connection refused"]), 0);
    kit.advance(40);
    assert!(kit.exit.is_some(), "{:?}", kit.sent.last());
}

#[test]
fn the_cib_manager_has_two_minutes_to_start() {
    let mut kit = Kit::starting();
    kit.absent = "cib_shm";
    kit.reconnect_cib();
    assert_exits_after_two_minutes(&mut kit);
}

/// [CTRL-32]
#[test]
fn the_executor_has_two_minutes_to_start() {
    let mut kit = Kit::starting();
    kit.absent = "lrmd";
    kit.join_cpg_group();
    assert_exits_after_two_minutes(&mut kit);
    assert_eq!(kit.count("log", &["Failed to connect to the local executor"]), 1);
}

/// [CTRL-32]
#[test]
fn the_startup_completes_when_a_slow_executor_has_started() {
    let mut kit = Kit::starting();
    kit.absent = "lrmd";
    kit.join_cpg_group();
    kit.advance(119);
    assert_eq!((kit.exit, kit.state()), (None, State::Starting));
    kit.absent = "";
    kit.advance(1);
    assert_eq!((kit.exit, kit.state()), (None, State::Pending));
}

#[test]
fn the_scheduler_has_two_minutes_to_start() {
    let mut kit = Kit::idle_dc();
    kit.absent = "pengine";
    kit.disconnect("pengine");
    assert_exits_after_two_minutes(&mut kit);
}

/// [CTRL-92]
#[test]
fn a_dc_that_needs_its_absent_scheduler_starts_an_election_as_the_weakest_candidate() {
    let mut kit = Kit::idle_dc();
    kit.plan(&plan(50, &start(1, 2, "")));
    kit.absent = "pengine";
    kit.disconnect("pengine");
    kit.advance(15);
    assert_eq!(kit.state(), State::Transition, "a running transition needs no scheduler");
    kit.sent.clear();
    kit.refuse_action();
    kit.advance(2);
    let vote = ["\"vote\"", "election-age-sec=\"0\"", "election-age-nano-sec=\"0\""];
    assert_eq!((kit.count("peer", &vote), kit.state(), kit.exit), (1, State::Election, None));

    kit.absent = "";
    kit.advance(10);
    kit.sent.clear();
    kit.core.fsm.raise(Signal::Elect("a test".into()));
    kit.run();
    assert_eq!([&vote[..1], &vote].map(|it| kit.count("peer", it)), [1, 0], "its rank is back");
}

#[test]
fn the_attribute_manager_has_two_minutes_to_start_however_many_updates_wait() {
    let mut kit = Kit::idle_dc();
    kit.absent = "attrd";
    kit.disconnect("attrd");
    for _ in 0..200 {
        kit.core.attrd.set(&mut kit.core.rt, "n1", "a", None);
        kit.run();
    }
    assert_exits_after_two_minutes(&mut kit);
}

#[test]
fn a_lost_shutdown_request_is_written_again() {
    let mut kit = Kit::idle_dc();
    kit.receive(2, &message("req_shutdown", "crm_sys_to='crmd' crm_sys_from='crmd'", ""));
    kit.plan(&plan(50, &start(1, 2, "")));
    kit.sent.clear();
    kit.refuse_action();
    assert_eq!(kit.count("attrd", &["\"shutdown\"", "\"n2\"", "attr_value"]), 1);
}

/// An idle DC whose last transition asked for a recheck in ten minutes.
fn recheck_in_ten_minutes(interval: Duration) -> Kit {
    let mut kit = Kit::idle_dc();
    kit.core.options.recheck_interval = interval;
    let recheck = format!("recheck-by='{}' transition_id", kit.core.rt.epoch_s() + 600);
    kit.plan(&plan(50, "").replace("transition_id", &recheck));
    kit.sent.clear();
    kit
}

#[test]
fn failures_expire_although_polling_is_off() {
    let mut kit = recheck_in_ten_minutes(Duration::ZERO);
    kit.advance(599);
    assert_eq!(kit.count("pengine", &[]), 0);
    kit.advance(2);
    assert_eq!(kit.count("pengine", &[]), 1);
    assert_eq!(kit.count("journal", &["\"is_recheck\":true"]), 1);
}

#[test]
fn a_clock_step_in_either_direction_runs_the_scheduler() {
    for (step_s, runs) in [(3600, 1), (-3600, 1), (1, 0)] {
        let mut kit = recheck_in_ten_minutes(Duration::from_secs(900));
        kit.advance(60);
        assert_eq!(kit.count("pengine", &[]), 0);
        kit.now.wall.0 += step_s * 1_000_000_000;
        kit.advance(60);
        assert_eq!(kit.count("pengine", &[]), runs, "{step_s}");
    }
}

#[test]
fn an_update_that_attrd_did_not_acknowledge_is_sent_once_more() {
    let mut kit = Kit::idle_dc();
    kit.attrd_hangs = true;
    kit.receive(2, &message("req_shutdown", "crm_sys_to='crmd' crm_sys_from='crmd'", ""));
    for repeats in [1, 0] {
        kit.sent.clear();
        kit.disconnect("attrd");
        kit.advance(2);
        assert_eq!(kit.count("attrd", &[]), repeats);
        assert_eq!(kit.count("attrd", &["\"shutdown\"", "\"n2\""]), repeats);
    }
}

#[test]
fn both_entries_of_a_probe_allow_a_reload() {
    for (failure, digests) in [("0:0;1", 2), ("0:7;2", 1)] {
        let mut kit = Kit::idle_dc();
        kit.states = format!(
            "<node_state id='2'><lrm><lrm_resources><lrm_resource id='web'>\
             <lrm_rsc_op id='web_last_failure_0' transition-magic='{failure}'/>\
             <lrm_rsc_op id='web_last_0' transition-magic='0:0;1' operation='monitor' rc-code='0' \
             op-force-restart=' root ' op-restart-digest='abc'/>\
             </lrm_resource></lrm_resources></lrm></node_state>"
        );
        kit.plan(&plan(50, ""));
        let (_, input) = kit.sent.iter().rfind(|(to, _)| to == "pengine").expect("a request");
        assert_eq!(input.matches("op-restart-digest=\"abc\"").count(), digests);
        assert_eq!(input.matches("op-force-restart=\" root \"").count(), digests);
    }
}

/// [CTRL-71]
#[test]
fn the_scheduler_waits_for_an_absent_node_after_quorum_is_gained() {
    let mut kit = Kit::idle_dc();
    kit.lose_node(3);
    kit.core.on_view(false, 8);
    kit.advance(60);
    let inputs = |kit: &Kit| kit.count("pengine", &["pe_calc"]);
    let before = inputs(&kit);
    kit.core.on_view(true, 12);
    kit.core.fsm.raise(crate::fsm::Signal::Calculate("a join"));
    kit.advance(4);
    assert_eq!(inputs(&kit), before);
    kit.advance(2);
    assert!(inputs(&kit) > before);
}

/// [CTRL-71]
#[test]
fn the_scheduler_waits_for_an_unseen_node_if_quorum_came_before_the_controller() {
    let mut kit = Kit::new();
    kit.core.nodes.with_cache(|peers| peers.get_or_insert(4, Some("n4")));
    kit.win_election();
    kit.advance(4);
    assert_eq!(kit.count("pengine", &["pe_calc"]), 0);
    kit.advance(2);
    assert!(kit.count("pengine", &["pe_calc"]) > 0);
}

/// [CTRL-12]
#[test]
fn only_a_former_member_gets_the_full_integration_timeout() {
    for (join, waits) in [("down", false), ("member", true)] {
        let mut kit = Kit::new();
        kit.states = format!("<node_state id='2' uname='n2' join='{join}' expected='member'/>");
        kit.silent.insert(2);
        kit.win_election();
        kit.advance(11);
        assert_eq!(kit.state() == State::Integration, waits, "{join}");
    }
}
