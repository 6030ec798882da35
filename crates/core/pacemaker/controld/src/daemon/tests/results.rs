//! Results that must not let a transition continue.

use pcmk_types::{ExecStatus, ocf};

use super::kit::{Kit, UUID, action, fence, plan, start};
use super::rules::{START, fenced, last_call, result};

/// Action 1, on node 2, with further attributes.
fn first(task: &str, meta: &str) -> String {
    action(1, task, "id=\"web1\"", 2, "").replace("<attributes", &format!("<attributes {meta}"))
}

fn executing(synapses: &str) -> Kit {
    let mut kit = Kit::idle_dc();
    kit.plan(&plan(50, synapses));
    assert!(kit.is_action_pending(1));
    kit.sent.clear();
    kit
}

fn report(kit: &mut Kit, id: u32, operation: &str, status: ExecStatus, rc: i32) {
    let expected = if operation == "monitor_0" { ocf::NOT_RUNNING } else { ocf::OK };
    let text = format!(
        "<lrm_rsc_op operation_key='web{id}_{operation}' on_node='n2' op-status='{}' \
         rc-code='{rc}' transition-key='{id}:50:{expected}:{UUID}'/>",
        status.number()
    );
    let entry = ha_xml::Document::parse(text.as_bytes()).expect("XML");
    kit.core.results().on_entry(entry.root(), Some("2"));
    kit.run();
}

#[test]
pub(super) fn a_monitor_failure_counts_in_the_transition_that_started_it() {
    for (rc, failures) in [(ocf::OK, 0), (ocf::NOT_RUNNING, 1), (ocf::UNKNOWN_ERROR, 1)] {
        let mut kit = executing(&(first("monitor", "CRM_meta_interval='1000'") + &start(2, 2, "")));
        report(&mut kit, 1, "monitor_1000", ExecStatus::Done, ocf::OK);
        report(&mut kit, 1, "monitor_1000", ExecStatus::Done, rc);
        report(&mut kit, 2, "start_0", ExecStatus::Done, ocf::OK);
        assert_eq!(kit.count("attrd", &["fail-count-web1#monitor_1000"]), failures);
        assert_eq!(kit.count("pengine", &[]), failures);
    }
}

#[test]
fn the_cancellation_of_an_earlier_dcs_failing_monitor_is_no_failure() {
    for (status, failures) in [(ExecStatus::Done, 1), (ExecStatus::Cancelled, 0)] {
        let mut kit = Kit::idle_dc();
        let text = format!(
            "<lrm_rsc_op operation_key='web_monitor_1000' op-status='{}' rc-code='1' \
             transition-key='1:2:0:9e1f3a70-0000-4000-8000-000000000000'/>",
            status.number()
        );
        let entry = ha_xml::Document::parse(text.as_bytes()).expect("XML");
        kit.core.results().on_entry(entry.root(), Some("2"));
        kit.run();
        assert_eq!(kit.count("attrd", &["fail-count-web"]), failures, "{status}");
    }
}

/// [CTRL-87]
#[test]
fn only_a_healthy_first_result_of_a_delayed_monitor_lets_the_transition_continue() {
    let delay = "CRM_meta_start_delay='8000'";
    for (meta, rc, starts) in [(delay, ocf::OK, 1), (delay, ocf::NOT_RUNNING, 0), ("", ocf::OK, 0)]
    {
        let mut kit = executing(&first("monitor", &format!("CRM_meta_interval='1000' {meta}")));
        report(&mut kit, 1, "monitor_1000", ExecStatus::Done, ocf::OK);
        kit.plan(&plan(51, &(start(2, 2, "") + &start(3, 3, "2"))));
        kit.sent.clear();
        report(&mut kit, 1, "monitor_1000", ExecStatus::Done, rc);
        for id in [2, 3] {
            kit.core.results().on_entry(result(id, 51, UUID).root(), Some("2"));
            kit.run();
        }
        assert_eq!(kit.count("peer", &START), starts, "{meta} {rc}");
        assert!(kit.count("pengine", &[]) > 0, "the scheduler must see the result");
    }
}

#[test]
pub(super) fn an_action_that_did_not_run_satisfies_no_input() {
    for (task, meta, status, rc, starts) in [
        ("stop", "", ExecStatus::Cancelled, ocf::OK, 0),
        ("demote", "", ExecStatus::Cancelled, ocf::OK, 0),
        ("stop", "CRM_meta_on_fail='ignore'", ExecStatus::Invalid, ocf::UNKNOWN_ERROR, 0),
        ("stop", "CRM_meta_on_fail='ignore'", ExecStatus::Done, ocf::UNKNOWN_ERROR, 1),
    ] {
        let mut kit = executing(&(first(task, meta) + &start(2, 3, "1")));
        report(&mut kit, 1, &format!("{task}_0"), status, rc);
        assert_eq!(kit.count("peer", &START), starts, "{status}");
        assert_eq!(kit.count("pengine", &[]) > 0, starts == 0, "{status}");
        assert_eq!(kit.count("attrd", &["fail-count"]), 0, "{status}");
    }
}

/// [CLAIM-12]
#[test]
fn a_migration_is_announced_only_to_a_target_that_keeps_claims() {
    let arrival = action(2, "migrate_from", "id=\"web1\"", 3, "1");
    let arrival = arrival.replace("<attributes", "<attributes CRM_meta_migrate_source='n2'");
    for keeps_claims in [false, true] {
        let mut kit = Kit::idle_dc();
        kit.core.nodes.roster_mut().set_reconciles(3, keeps_claims);
        kit.plan(&plan(50, &(first("migrate_to", "") + &arrival)));
        assert_eq!(kit.count("peer", &["migrate_from"]), usize::from(keeps_claims));
        assert_eq!(kit.count("peer", &["expect_arrival"]), usize::from(keeps_claims));
    }
}

/// [CLAIM-14]
#[test]
fn the_announcement_of_a_migration_has_the_targets_last_call() {
    let arrival = action(2, "migrate_from", "id=\"web1\"", 3, "1");
    let arrival = arrival.replace("<attributes", "<attributes CRM_meta_migrate_source='n2'");
    let mut kit = Kit::idle_dc();
    kit.states = "<node_state id='3' uname='n3'><lrm><lrm_resources><lrm_resource id='web1'>\
                  <lrm_rsc_op id='web1_last_0' operation='stop' interval='0' call-id='12' \
                  rc-code='0' op-status='0'/></lrm_resource></lrm_resources></lrm></node_state>"
        .into();
    kit.core.nodes.roster_mut().set_reconciles(3, true);
    kit.plan(&plan(50, &(first("migrate_to", "") + &arrival)));
    assert_eq!(kit.count("peer", &["expect_arrival", "arrival-expected-after=\"12\""]), 1);
}

/// [PLAN-2]
#[test]
fn a_banned_resource_waits_a_second_for_a_remote_node() {
    let mut kit = Kit::idle_dc();
    kit.configuration = "<resources><primitive id='far' class='ocf' provider='pacemaker' \
        type='remote'/><primitive id='web2' class='lsb' type='web'/></resources><constraints>\
        <rsc_location id='l' rsc='web2' node='far' score='-INFINITY'/></constraints>";
    kit.states = "<node_state id='far' uname='far' remote_node='true' in_ccm='true'/>".into();
    let connection = action(1, "start", "id='far'", 2, "");
    let connection = connection.replace("heartbeat", "pacemaker").replace("Dummy", "remote");
    kit.plan(&plan(50, &(connection + &start(2, 3, ""))));
    assert_eq!([1, 2].map(|id| kit.is_action_pending(id)), [true, false]);
    kit.advance(2);
    assert!(kit.is_action_pending(2));
}

/// [CTRL-86]
#[test]
fn no_action_begins_after_a_date_rule_has_changed_its_result() {
    for (seconds, starts) in [(4, 1), (6, 0)] {
        let mut kit = Kit::idle_dc();
        let limit = format!("valid-until='{}' transition_id", kit.core.rt.epoch_s() + 5);
        let graph = plan(50, &(first("stop", "") + &start(2, 3, "1")));
        kit.plan(&graph.replace("transition_id", &limit));
        kit.sent.clear();
        kit.advance(seconds);
        report(&mut kit, 1, "stop_0", ExecStatus::Done, ocf::OK);
        assert_eq!(kit.count("peer", &START), starts);
        assert_eq!(kit.count("pengine", &[]), 1 - starts);
    }
}

/// [CTRL-70]
#[test]
fn an_abort_does_not_skip_the_rest_of_a_migration() {
    let arrival = action(2, "migrate_from", "id=\"web1\"", 3, "1");
    let arrival = arrival.replace("<attributes", "<attributes CRM_meta_migrate_source='n2'");
    let graph = first("migrate_to", "")
        + &arrival
        + &action(3, "stop", "id=\"web3\"", 2, "")
        + &action(4, "stop", "id=\"web1\"", 2, "2");
    for (rc, arrivals) in [(ocf::OK, 1), (ocf::UNKNOWN_ERROR, 0)] {
        let mut kit = executing(&graph);
        report(&mut kit, 3, "stop_0", ExecStatus::Done, ocf::UNKNOWN_ERROR);
        report(&mut kit, 1, "migrate_to_0", ExecStatus::Done, rc);
        assert_eq!(kit.count("peer", &["migrate_from"]), arrivals);
        if arrivals > 0 {
            report(&mut kit, 2, "migrate_from_0", ExecStatus::Done, ocf::OK);
            assert!(kit.is_action_pending(4), "the stop on the source");
        }
    }
}

#[test]
pub(super) fn a_probe_that_finds_a_resource_is_never_ignored() {
    for (rc, starts) in [(ocf::NOT_RUNNING, 1), (ocf::UNKNOWN_ERROR, 1), (ocf::OK, 0)] {
        let probe = first("monitor", "CRM_meta_on_fail='ignore'");
        let mut kit = executing(&(probe + &start(2, 3, "1")));
        report(&mut kit, 1, "monitor_0", ExecStatus::Done, rc);
        assert_eq!(kit.count("peer", &START), starts);
    }
}

#[test]
pub(super) fn a_discovered_connection_aborts_actions_of_any_priority() {
    let probe = first("monitor", "").replace("heartbeat", "pacemaker").replace("Dummy", "remote");
    let graph = probe + &start(2, 3, "").replace("<synapse", "<synapse priority='10'");
    for (rc, starts) in [(ocf::NOT_RUNNING, 1), (ocf::OK, 0)] {
        let mut kit = executing(&graph);
        report(&mut kit, 1, "monitor_0", ExecStatus::Done, rc);
        assert_eq!(kit.count("peer", &START), starts);
    }
}

#[test]
pub(super) fn a_monitor_of_an_earlier_dc_can_be_cancelled() {
    let cancel = first("cancel", "").replace("web1_cancel_0", "web1_monitor_1000");
    let mut kit = executing(&(cancel + &start(2, 3, "1")));
    let text = "<lrm_rsc_op operation_key='web1_monitor_1000' on_node='n2' op-status='1' \
                rc-code='1' transition-key='5:2:0:0f0f0f0f-0000-0000-0000-000000000000'/>";
    let entry = ha_xml::Document::parse(text.as_bytes()).expect("XML");
    kit.core.results().on_entry(entry.root(), Some("2"));
    kit.run();
    assert_eq!(kit.count("peer", &START), 1);
}

#[test]
pub(super) fn independent_actions_continue_after_the_last_failed_fencing() {
    let mut kit = Kit::idle_dc();
    kit.plan(&plan(50, &fence("")));
    for attempt in 2..=10 {
        let others = start(2, 2, "1") + &action(3, "stop", "id='web3'", 2, "") + &start(4, 2, "3");
        let graph = if attempt == 10 { fence("") + &others } else { fence("") };
        kit.graphs.push_back(plan(49 + attempt, &graph));
        kit.event("stonith-ng", &fenced(last_call(&kit), 1));
    }
    kit.event("stonith-ng", &fenced(last_call(&kit), 1));
    let text = format!(
        "<lrm_rsc_op operation_key='web3_stop_0' on_node='n2' op-status='0' rc-code='0' \
         transition-key='3:59:0:{UUID}'/>"
    );
    let entry = ha_xml::Document::parse(text.as_bytes()).expect("XML");
    kit.core.results().on_entry(entry.root(), Some("2"));
    kit.run();
    assert_eq!(kit.count("log", &["Too many failures"]), 1);
    assert_eq!((kit.is_action_pending(2), kit.is_action_pending(4)), (false, true));
}

#[test]
pub(super) fn another_transition_follows_the_recovery_from_a_failed_role_change() {
    for (task, calculations) in [("promote", 1), ("demote", 1), ("start", 0)] {
        let mut kit = Kit::idle_dc();
        // This DC has not seen the failure happen.
        kit.states = format!(
            "<node_state id='2' uname='n2'><lrm><lrm_resources><lrm_resource id='web1'><lrm_rsc_op \
             id='web1_last_failure_0' operation='{task}' interval='0' rc-code='1'/></lrm_resource>\
             </lrm_resources></lrm></node_state>"
        );
        kit.plan(&plan(50, &first("demote", "CRM_meta_promoted_max='1'")));
        kit.sent.clear();
        report(&mut kit, 1, "demote_0", ExecStatus::Done, ocf::OK);
        assert_eq!(kit.count("pengine", &[]), calculations, "{task}");
    }
}

/// [CTRL-24]
#[test]
fn a_timeout_has_a_fail_count_even_if_its_transition_is_still_running() {
    for (policy, updates) in [("", 1), ("CRM_meta_on_fail='ignore'", 0)] {
        let mut kit = executing(&(first("start", policy) + &start(2, 2, "") + &start(3, 2, "2")));
        kit.advance(30);
        report(&mut kit, 2, "start_0", ExecStatus::Done, ocf::OK);
        kit.advance(51);
        assert!(kit.is_action_pending(3));
        let (_, update) =
            kit.sent.iter().find(|it| it.1.contains("did not return result")).unwrap();
        let update = ha_xml::Document::parse(update.as_bytes()).expect("XML");
        for entry in update.root().descendants().filter(|it| it.is("lrm_rsc_op")) {
            assert_eq!(
                entry.attr("op-digest"),
                Some("f2317cad3d54cec5d7d7aa7d0bf35cf8"),
                "no parameters"
            );
            kit.core.results().on_entry(entry, Some("2"));
        }
        kit.run();
        assert_eq!(kit.count("attrd", &["fail-count-web1#start_0"]), updates);
    }
}

/// [CLAIM-17] [CTRL-24]
#[test]
fn the_entry_of_a_timeout_has_the_role_and_the_digest_of_the_parameters() {
    for (last, task, expected) in
        [("promote", "stop", "true"), ("promote", "reload", "true"), ("demote", "stop", "false")]
    {
        let mut kit = Kit::idle_dc();
        kit.states = format!(
            "<node_state id='2' uname='n2' in_ccm='5' crmd='5' join='member'><lrm><lrm_resources>\
             <lrm_resource id='web1'><lrm_rsc_op id='web1_last_0' operation='{last}' interval='0' \
             rc-code='0' op-status='0' call-id='3'/></lrm_resource></lrm_resources></lrm></node_state>"
        );
        kit.plan(&plan(50, &first(task, "CRM_meta_promoted_max='1' port='80'")));
        kit.advance(81);
        let (_, update) =
            kit.sent.iter().find(|it| it.1.contains("did not return result")).unwrap();
        let update = ha_xml::Document::parse(update.as_bytes()).expect("XML");
        let entry = update.root().descendants().find(|it| it.is("lrm_rsc_op")).unwrap();
        assert_eq!(entry.attr("may-be-promoted"), Some(expected), "{task} after {last}");
        // The MD5 sum of `<parameters port="80"/>` between a space and a newline.
        assert_eq!(entry.attr("op-digest"), Some("a0d9bead8ea0934bc3bfeff28e5fbe07"));
    }
}

/// [CTRL-75]
#[test]
fn a_large_cluster_calculates_once_for_a_failure_and_its_fail_count() {
    let diff = "<notify t='cib_notify' subt='cib_diff_notify' cib_clientname='attrd'>\
        <cib_update_result><diff format='2'><change operation='create' \
        path=\"/cib/status/node_state[@id='2']\"><transient_attributes id='2'><nvpair \
        name='last-failure-web1#start_0'/></transient_attributes></change></diff>\
        </cib_update_result></notify>";
    for is_written in [true, false] {
        let mut kit = Kit::idle_dc();
        kit.states = "<x/>".repeat(10_000);
        kit.plan(&plan(50, &first("start", "")));
        kit.sent.clear();
        report(&mut kit, 1, "start_0", ExecStatus::Done, ocf::UNKNOWN_ERROR);
        assert_eq!(kit.count("pengine", &[]), 0);
        if is_written {
            kit.event("cib_shm", diff);
            assert_eq!(kit.count("pengine", &[]), 1);
        }
        kit.advance(1);
        assert_eq!(kit.count("pengine", &[]), 1);
    }
}

#[test]
fn of_the_built_in_attributes_only_health_is_recorded_as_a_cause() {
    for (name, events) in [("#health-cpu", 1), ("#feature-set", 0), ("fail-count-a#stop_0", 0)] {
        let mut kit = Kit::idle_dc();
        let diff = format!(
            "<notify t='cib_notify' subt='cib_diff_notify'><cib_update_result><diff format='2'>\
             <change operation='create' path=\"/cib/status/node_state[@id='2']/transient_attributes\
             [@id='2']/instance_attributes[@id='s']\"><nvpair id='a' name='{name}' value='red'/>\
             </change></diff></cib_update_result></notify>"
        );
        kit.event("cib_shm", &diff);
        assert_eq!(kit.count("journal", &["Transient attribute change"]), events, "{name}");
    }
}

#[test]
fn a_deleted_attribute_is_recorded_without_the_prefix_of_its_id() {
    let mut kit = Kit::idle_dc();
    let diff = "<notify t='cib_notify' subt='cib_diff_notify'><cib_update_result><diff format='2'>\
                <change operation='delete' path=\"/cib/status/node_state[@id='2']/transient_attributes\
                [@id='2']/instance_attributes[@id='s']/nvpair[@id='status-2-master-db']\"/>\
                </diff></cib_update_result></notify>";
    kit.event("cib_shm", diff);
    assert_eq!(kit.count("journal", &["Transient attribute change: master-db on n2"]), 1);
}
