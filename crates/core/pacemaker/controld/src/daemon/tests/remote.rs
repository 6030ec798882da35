//! The rules of `docs/spec/remote-nodes.md`, with a scripted remote executor on the node `far`.

mod attempts;
mod cancellations;
mod fencing;
mod proxy;
mod reconnects;
mod takeovers;
mod watch;
mod watchdogs;

use ha_xml::Document;
use sansio::edge::{DialError, Frame, Input};

use super::kit::{Kit, UUID, message, plan};
use super::rules::notice;

/// The tests that find the mutants.
#[cfg(debug_assertions)]
pub(super) const RULES: [fn(); 12] = [
    an_action_for_an_unconnected_node_fails_and_does_not_run_here,
    an_unexpected_client_ends_the_connection,
    after_a_takeover_nothing_runs_on_the_node_from_here,
    a_lost_or_frozen_node_fails_the_monitor,
    a_start_erases_the_history_and_a_stop_keeps_it,
    watchdogs::the_watchdog_is_checked_at_the_connection,
    reconnects::a_start_waits_for_the_reconnect_of_a_node_that_can_run_it,
    reconnects::a_start_waits_for_a_remote_node_that_was_never_seen,
    fencing::a_guest_is_fenced_after_all_probes_of_its_container,
    fencing::a_frozen_partition_fences_only_the_nodes_that_it_alone_hosts,
    proxy::only_the_five_services_are_proxied,
    proxy::requests_are_made_in_the_name_of_the_node,
];

const HISTORY: &str = "/cib/status/node_state[@id='far']/lrm";
const ENTRIES: &str = "/cib/status/node_state[@id='far']//lrm_resource/*";
const ATTRIBUTES: &str = "/cib/status/node_state[@id='far']/transient_attributes";
const MONITOR_FAILED: [&str; 2] = ["id=\"far_last_failure_0\"", "far_monitor_10000"];

fn invoke(kit: &mut Kit, task: &str, place: &str, primitive: &str, attributes: &str) {
    let action = format!(
        "<rsc_op id='1' operation='{task}' {place} transition-key='1:1:0:{UUID}'>\
         <primitive class='ocf' {primitive}/><attributes CRM_meta_timeout='20000' {attributes}/>\
         </rsc_op>"
    );
    let head = "crm_sys_to='lrmd' crm_sys_from='tengine' crm_host_to='n1'";
    kit.receive(2, &message("lrm_invoke", head, &action));
}

fn on_connection(kit: &mut Kit, task: &str, attributes: &str) {
    invoke(kit, task, "on_node='n1'", "id='far' provider='pacemaker' type='remote'", attributes);
}

fn on_far(kit: &mut Kit, task: &str, attributes: &str) {
    let place = "on_node='far' router_node='n1'";
    invoke(kit, task, place, "id='web' provider='heartbeat' type='Dummy'", attributes);
}

fn say(kit: &mut Kit, text: &str) {
    let conn = kit.conn("remote").expect("the stream is open");
    kit.input(Input::Frame { conn, frame: Frame::stream(0, text) });
}

fn notify(kit: &mut Kit, operation: &str, more: &str) {
    say(kit, &format!("<lrmd_notify lrmd_remote_msg_type='notify' lrmd_op='{operation}' {more}/>"));
}

/// Replies to the latest request on the stream.
fn reply(kit: &mut Kit, attributes: &str) {
    let (_, text) = kit.sent.iter().rfind(|(to, _)| to == "remote").expect("a request");
    let request = Document::parse(text.as_bytes()).expect("XML");
    let id = request.root().attr("lrmd_remote_msg_id").expect("an ID");
    let head = format!("lrmd_remote_msg_type='reply' lrmd_remote_msg_id='{id}'");
    say(kit, &format!("<lrmd_reply {head} {attributes}/>"));
}

fn connect(kit: &mut Kit, task: &str, greeting: &str) {
    on_connection(kit, task, "server='192.0.2.7'");
    let conn = kit.conn("remote").expect("a dial");
    kit.input(Input::Dialed { conn });
    reply(kit, &format!("lrmd_op='register' lrmd_rc='0' lrmd_clientid='c' {greeting}"));
}

fn monitored() -> Kit {
    let mut kit = Kit::member();
    connect(&mut kit, "start", "");
    on_connection(&mut kit, "monitor", "CRM_meta_interval='10000'");
    notify(&mut kit, "lrmd_rsc_poke", "");
    assert_eq!(kit.count("cib_shm", &["id=\"far_monitor_10000\"", "rc-code=\"0\""]), 1);
    kit.sent.clear();
    kit
}

/// The remote executor accepts an action on `web` as call 5.
fn begin(kit: &mut Kit, task: &str, attributes: &str) {
    on_far(kit, task, attributes);
    reply(kit, "lrmd_rc='0' lrmd_class='ocf' lrmd_provider='heartbeat' lrmd_type='Dummy'");
    reply(kit, "lrmd_rc='5'");
}

fn complete(kit: &mut Kit, task: &str, interval_ms: u32) {
    let result = format!(
        "lrmd_rsc_id='web' lrmd_rsc_action='{task}' lrmd_rsc_interval='{interval_ms}' \
         lrmd_callid='5' lrmd_exec_rc='0' lrmd_exec_op_status='0'"
    );
    notify(kit, "lrmd_rsc_exec", &result);
}

fn results(kit: &Kit, key: &str, rc: i32, status: i32) -> usize {
    let result = format!("transition-magic=\"{status}:{rc};");
    let key = format!("operation_key=\"{key}\"");
    // The mock CIB keeps no history, so the node corrects it (CLAIM-9).
    let corrections = kit.count("cib_shm", &[&key, &result, "build_active_RAs"]);
    kit.count("cib_shm", &[&key, &result]) - corrections
}

#[test]
fn a_start_erases_the_history_and_a_stop_keeps_it() {
    let mut kit = Kit::member();
    on_connection(&mut kit, "monitor", "");
    assert_eq!(results(&kit, "far_monitor_0", 7, 0), 1);
    connect(&mut kit, "start", "node_start_state='standby'");
    assert_eq!(kit.count("dial", &["192.0.2.7:3121"]), 1);
    assert_eq!(kit.count("lrmd", &["lrmd_rsc_exec"]) + kit.count("lrmd", &["rsc_register"]), 0);
    let position = |kit: &Kit, word: &str| {
        kit.sent.iter().rposition(|(to, text)| to == "cib_shm" && text.contains(word)).expect(word)
    };
    for earlier in
        [ENTRIES, ATTRIBUTES, "node_fenced=\"0\"", "shut_down=\"0\"", "nodes-far-standby"]
    {
        assert!(position(&kit, earlier) < position(&kit, "far_start_0"), "{earlier}");
    }
    assert_eq!(results(&kit, "far_start_0", 0, 0), 1);
    assert_eq!(kit.count("peer", &["remote_state", "connection_host=\"n1\""]), 1);
    kit.sent.clear();
    on_connection(&mut kit, "stop", "");
    assert_eq!((results(&kit, "far_stop_0", 0, 0), kit.conn("remote")), (1, None));
    assert_eq!(kit.count("attrd", &["peer-remove", "far"]), 1);
    assert_eq!(kit.count("cib_shm", &["remote_node=\"true\"", "in_ccm=\"false\""]), 1);
    assert_eq!(kit.count("cib_shm", &[HISTORY]) + kit.count("cib_shm", &["node_fenced"]), 0);
}

#[test]
fn a_start_is_retried_until_its_timeout_but_not_with_a_wrong_key() {
    for (error, dials, rc, status) in
        [(DialError::Unreachable, 18, 1, 2), (DialError::Rejected, 1, 2, 4)]
    {
        let mut kit = Kit::member();
        on_connection(&mut kit, "start", "port='99'");
        while let Some(conn) = kit.conn("remote") {
            kit.input(Input::DialFailed { conn, error, why: "no".into() });
            kit.advance(1);
        }
        assert_eq!(kit.count("dial", &["far:99"]), dials);
        assert_eq!(results(&kit, "far_start_0", rc, status), 1);
        assert_eq!(kit.count("peer", &["remote_state"]), 0);
    }
}

#[test]
fn a_node_that_never_answers_the_registration_fails_the_start_in_time() {
    let mut kit = Kit::member();
    on_connection(&mut kit, "start", "");
    kit.input(Input::Dialed { conn: kit.conn("remote").expect("a dial") });
    kit.advance(21);
    assert_eq!((results(&kit, "far_start_0", 1, 2), kit.conn("remote")), (1, None));
}

#[test]
fn a_connection_cannot_have_the_name_of_a_cluster_node() {
    let mut kit = Kit::member();
    invoke(&mut kit, "start", "on_node='n1'", "id='N2' provider='pacemaker' type='remote'", "");
    assert_eq!((results(&kit, "N2_start_0", 6, 0), kit.conn("remote")), (1, None));
}

#[test]
fn an_action_runs_on_the_remote_node_and_is_recorded_there() {
    let mut kit = monitored();
    begin(&mut kit, "start", "");
    complete(&mut kit, "start", 0);
    let entry = ["<node_state remote_node=\"true\" id=\"far\"", "web_start_0", "rc-code=\"0\""];
    assert_eq!((kit.count("cib_shm", &entry), kit.count("lrmd", &["web"])), (1, 0));
}

#[test]
fn an_action_for_an_unconnected_node_fails_and_does_not_run_here() {
    let mut kit = Kit::member();
    on_far(&mut kit, "stop", "");
    assert_eq!((results(&kit, "web_stop_0", 1, 8), kit.count("lrmd", &["web"])), (1, 0));
}

#[test]
fn a_lost_or_frozen_node_fails_the_monitor() {
    let faults: [fn(&mut Kit); 5] = [
        |kit| kit.event("stonith-ng", &notice("FAR", 0).replace("_fence", "_disconnect")),
        |kit| kit.disconnect("remote"),
        |kit| kit.advance(31),
        |kit| say(kit, "<half"),
        |kit| kit.event("stonith-ng", &notice("FAR", 0)),
    ];
    for fault in faults {
        let mut kit = monitored();
        fault(&mut kit);
        assert_eq!((kit.count("cib_shm", &MONITOR_FAILED), kit.conn("remote")), (1, None));
        on_connection(&mut kit, "stop", "");
        assert_eq!((results(&kit, "far_stop_0", 0, 0), kit.exit), (1, None));
    }
}

#[test]
fn the_failure_of_a_lost_connection_is_cleared_only_after_its_stop() {
    let clear = "<crm_event on_node='n1'><primitive id='far'/></crm_event>";
    let clear = message("clear_failcount", "crm_sys_to='crmd' crm_sys_from='tengine'", clear);
    let mut kit = monitored();
    kit.disconnect("remote");
    for deletions in [0, 1] {
        kit.receive(2, &clear);
        assert_eq!(kit.count("cib_shm", &["cib_delete", "far_last_failure_0"]), deletions);
        on_connection(&mut kit, "stop", "");
    }
}

#[test]
fn fencing_fails_a_connection_once_with_or_without_a_monitor() {
    let mut unmonitored = Kit::member();
    connect(&mut unmonitored, "start", "");
    unmonitored.disconnect("remote");
    for (mut kit, key) in [(unmonitored, "far_asyncmon_0"), (monitored(), "far_monitor_10000")] {
        (0..2).for_each(|_| kit.event("stonith-ng", &notice("Far", 0)));
        assert_eq!(kit.count("cib_shm", &["far_last_failure_0"]), 1);
        assert_eq!(kit.count("cib_shm", &["far_last_failure_0", key]), 1);
    }
}

#[test]
fn the_protocol_version_depends_on_whether_the_cib_manager_serves_schemas() {
    for (rc, version) in [(0, "1.2"), (-71, "1.2"), (-22, "1.1")] {
        let mut kit = Kit::member();
        kit.cib_hangs = true;
        on_connection(&mut kit, "monitor", "");
        let (_, text) =
            kit.sent.iter().find(|(_, text)| text.contains("cib_schemas")).expect("one");
        let request = Document::parse(text.as_bytes()).expect("XML");
        let call = request.root().attr("cib_callid").expect("an ID");
        kit.event("cib_shm", &format!("<cib-reply t='cib' cib_callid='{call}' cib_rc='{rc}'/>"));
        connect(&mut kit, "start", "");
        assert_eq!(kit.count("remote", &[&format!("lrmd_protocol_version=\"{version}\"")]), 1);
    }
}

#[test]
fn an_unanswered_request_ends_the_connection() {
    let mut kit = monitored();
    on_far(&mut kit, "start", "");
    kit.advance(11);
    assert_eq!(results(&kit, "web_start_0", 1, 8), 1);
    assert_eq!(kit.count("cib_shm", &MONITOR_FAILED), 1);
}

#[test]
fn a_loss_fails_pending_actions_but_not_established_monitors() {
    for (task, interval_ms, failures) in [("start", 0, 1), ("monitor", 5000, 0)] {
        let mut kit = monitored();
        begin(&mut kit, task, &format!("CRM_meta_interval='{interval_ms}'"));
        if interval_ms > 0 {
            complete(&mut kit, task, interval_ms);
        }
        kit.disconnect("remote");
        assert_eq!(kit.count("cib_shm", &["web_last_failure_0"]), failures);
    }
}

#[test]
fn an_unexpected_client_ends_the_connection() {
    let mut kit = monitored();
    notify(&mut kit, "lrmd_rsc_new_client", "");
    assert_eq!((kit.count("cib_shm", &MONITOR_FAILED), kit.conn("remote")), (1, None));
}

#[test]
fn after_a_takeover_nothing_runs_on_the_node_from_here() {
    let takeovers: [fn(&mut Kit); 2] =
        [|kit| notify(kit, "lrmd_rsc_new_client", ""), |kit| announce(kit, true)];
    for take_over in takeovers {
        let mut kit = monitored();
        on_connection(&mut kit, "migrate_to", "");
        take_over(&mut kit);
        on_far(&mut kit, "start", "");
        assert_eq!((results(&kit, "web_start_0", 1, 8), kit.count("remote", &["web"])), (1, 0));
        on_connection(&mut kit, "stop", "");
        assert_eq!((results(&kit, "far_stop_0", 0, 0), kit.conn("remote")), (1, None));
        assert_eq!(kit.count("peer", &["remote_state"]) + kit.count("attrd", &["far"]), 0);
    }
}

#[test]
fn nothing_starts_while_a_connection_is_probed() {
    let mut kit = Kit::idle_dc();
    let probe = super::kit::action(1, "monitor", "id=\"far\"", 2, "");
    let probe = probe.replace("heartbeat", "pacemaker").replace("Dummy", "remote");
    kit.plan(&super::kit::plan(50, &(probe + &super::kit::start(2, 2, ""))));
    assert!(kit.is_action_pending(1) && !kit.is_action_pending(2));
}

/// [CLAIM-14]
#[test]
fn a_new_host_expects_an_arrival_after_the_call_that_the_dc_names() {
    let mut kit = Kit::member();
    connect(&mut kit, "migrate_from", "");
    let action = "<rsc_op id='1' operation='migrate_from' on_node='far' router_node='n1' \
        arrival-expected-after='41'><primitive id='web' class='lsb' type='web'/><attributes/></rsc_op>";
    let head = "crm_sys_to='lrmd' crm_sys_from='tengine' crm_host_to='n1'";
    kit.receive(2, &message("expect_arrival", head, action));
    assert_eq!(kit.count("cib_shm", &["arrival-expected-after=\"41\""]), 1);
}

#[test]
fn a_migration_keeps_history_and_attributes() {
    let mut kit = Kit::member();
    connect(&mut kit, "migrate_from", "");
    assert_eq!(results(&kit, "far_migrate_from_0", 0, 0), 1);
    assert_eq!(kit.count("cib_shm", &["/cib/status/node_state[@id='far']"]), 0);
}

#[test]
fn a_join_erases_the_entries_that_an_earlier_host_has_written() {
    let mut kit = Kit::member();
    connect(&mut kit, "migrate_from", "");
    let head = "crm_sys_to='crmd' crm_sys_from='dc' join_id='8' crm_feature_set='3.19.6'";
    kit.receive(2, &message("join_offer", head, ""));
    kit.receive(2, &message("join_ack_nack", &format!("{head} join_ack_nack='true'"), ""));
    assert_eq!(kit.count("cib_shm", &["cib_delete", ENTRIES]), 1);
}

#[test]
fn the_new_host_probes_if_the_old_hosts_controller_has_restarted_since_it_connected() {
    for (is_restart_later, erasures) in [(true, 1), (false, 0)] {
        let mut kit = Kit::member();
        for is_restart in [!is_restart_later, is_restart_later] {
            if is_restart {
                kit.exit_controller(3);
                kit.add_node(3);
            } else {
                announce(&mut kit, true);
            }
            kit.advance(1);
        }
        connect(&mut kit, "migrate_from", "");
        assert_eq!(kit.count("cib_shm", &["/cib/status/node_state[@id='far']"]), erasures);
    }
}

#[test]
fn the_new_host_probes_a_node_whose_executor_is_younger_than_the_old_connection() {
    for (greeting, erasures) in
        [("uptime='60'", 0), ("uptime='5'", 1), ("", 0), ("lrmd_dropped_recurring='true'", 1)]
    {
        let mut kit = Kit::member();
        announce(&mut kit, true);
        kit.advance(60);
        connect(&mut kit, "migrate_from", greeting);
        assert_eq!(
            kit.count("cib_shm", &["/cib/status/node_state[@id='far']"]),
            erasures,
            "{greeting}"
        );
    }
}

/// Node 3 announces the state of `far`.
fn announce(kit: &mut Kit, is_up: bool) {
    let head = format!(
        "crm_sys_to='crmd' crm_sys_from='crmd' id='far' in_ccm='{is_up}' connection_host='n3'"
    );
    kit.receive(3, &message("remote_state", &head, ""));
}

#[test]
fn attributes_survive_the_loss_of_the_host_but_not_a_reboot() {
    for (greeting, deletions) in
        [("uptime='70'", 0), ("uptime='65'", 1), ("uptime='55'", 1), ("uptime='5'", 1), ("", 1)]
    {
        let mut kit = Kit::member();
        announce(&mut kit, true);
        kit.advance(10);
        kit.lose_node(3);
        kit.advance(60);
        connect(&mut kit, "start", greeting);
        assert_eq!(kit.count("cib_shm", &[ATTRIBUTES]), deletions, "{greeting}");
        assert_eq!(kit.count("attrd", &["peer-remove"]), deletions, "{greeting}");
    }
}

#[test]
fn attributes_survive_a_restart_of_the_hosts_controller() {
    for (is_executor_new, greeting, deletions) in
        [(false, "uptime='500'", 0), (false, "uptime='5'", 1), (true, "uptime='500'", 1)]
    {
        let mut kit = Kit::member();
        kit.core.executors.local().unwrap().executor_is_new = is_executor_new;
        let head = "crm_sys_to='crmd' crm_sys_from='crmd' id='far' in_ccm='1' connection_host='n1'";
        kit.receive(3, &message("remote_state", head, ""));
        kit.advance(60);
        connect(&mut kit, "start", greeting);
        assert_eq!(kit.count("attrd", &["peer-remove"]), deletions, "{greeting}");
    }
}

#[test]
fn a_reprobe_of_all_nodes_checks_the_users_permission_for_a_remote_node() {
    let mut kit = monitored();
    let head = "crm_sys_to='crmd' crm_sys_from='tool' crm_user='alice'";
    kit.receive(2, &message("probe_again", head, "<rsc_op/>"));
    let mut sent = kit.sent.iter().map(|(_, text)| text);
    let first = sent.find(|text| text.contains("cib_delete") && text.contains("'far'")).unwrap();
    assert!(first.contains("alice"), "{first}");
}

#[test]
fn a_cleanup_leaves_the_connection_open() {
    let mut kit = monitored();
    let head = "crm_sys_to='crmd' crm_sys_from='tool' crm_host_to='n1'";
    kit.receive(
        2,
        &message("lrm_delete", head, "<rsc_op on_node='n1'><primitive id='far'/></rsc_op>"),
    );
    assert_eq!(kit.count("cib_shm", &["cib_delete", "lrm_resource[@id='far']"]), 1);
    on_connection(&mut kit, "monitor", "");
    notify(&mut kit, "lrmd_rsc_poke", "");
    assert_eq!(results(&kit, "far_monitor_0", 0, 0), 1);
    // [SCHED-75] The probe has lacked `server`, but its entry has the digest of the start.
    let digest = |kit: &Kit, key: &str| {
        let updates = kit.sent.iter().filter_map(|(_, text)| Document::parse(text.as_bytes()).ok());
        let digests = updates.filter_map(|update| {
            let mut all = update.root().descendants();
            all.find(|it| it.attr("operation_key") == Some(key))?
                .attr("op-digest")
                .map(String::from)
        });
        Vec::from_iter(digests).pop().expect(key)
    };
    let mut started = Kit::member();
    connect(&mut started, "start", "");
    assert_eq!(digest(&kit, "far_monitor_0"), digest(&started, "far_start_0"));
}

#[test]
fn a_shutdown_is_acknowledged_unless_the_node_is_unmanaged() {
    let request = "<lrmd_ipc_proxy lrmd_ipc_op='shutdown_req' lrmd_ipc_session='0'/>";
    let mut kit = monitored();
    say(&mut kit, request);
    assert_eq!(kit.count("attrd", &["\"shutdown\"", "attr_is_remote=\"1\""]), 1);
    assert_eq!(kit.count("remote", &["shutdown_ack"]), 1);
    let mut kit = monitored();
    let list = "<pseudo_event><maintenance><node id='far' node_in_maintenance='1'/></maintenance>\
                </pseudo_event>";
    kit.receive(2, &message("maintenance_nodes", "crm_sys_to='crmd' crm_sys_from='tengine'", list));
    assert_eq!(kit.count("cib_shm", &["node_in_maintenance=\"1\""]), 1);
    say(&mut kit, request);
    assert_eq!(kit.count("remote", &["shutdown_nack"]), 1);
    kit.disconnect("remote");
    assert_eq!((results(&kit, "far_stop_0", 0, 0), kit.count("cib_shm", &MONITOR_FAILED)), (1, 0));
    assert_eq!(kit.count("cib_shm", &["node_shut_down=\"1\""]), 1);
}

#[test]
fn the_controller_waits_for_actions_on_remote_nodes_before_it_leaves() {
    let mut kit = monitored();
    begin(&mut kit, "stop", "");
    kit.input(Input::Stop);
    kit.receive(2, &message("do_shutdown", "crm_sys_to='crmd' crm_sys_from='tengine'", ""));
    let stopping = |step| crate::fsm::State::Stopping(step);
    assert_eq!(kit.state(), stopping(crate::fsm::Stopping::Resources));
    complete(&mut kit, "stop", 0);
    assert_eq!(kit.state(), stopping(crate::fsm::Stopping::Group));
}

fn dc_with_far() -> Kit {
    let mut kit = Kit::idle_dc();
    kit.states = "<node_state id='far' uname='far' remote_node='true' in_ccm='true'/>".into();
    kit.plan(&plan(40, ""));
    kit.sent.clear();
    kit
}

fn synapse(action: &str) -> String {
    format!("<synapse id='1'><action_set>{action}</action_set><inputs/></synapse>")
}

#[test]
fn the_dc_records_the_fencing_of_a_remote_node() {
    let mut kit = dc_with_far();
    kit.event("stonith-ng", &notice("Far", 0));
    assert_eq!(kit.count("cib_shm", &["id=\"far\"", "node_fenced=\"17"]), 1);
    assert_eq!(kit.count("cib_shm", &["/cib/status/node_state[@uname='far']/*"]), 1);
    assert_eq!(kit.count("cib_shm", &["id=\"far\"", "expected="]), 0);
}

#[test]
fn a_guest_is_fenced_by_its_pseudo_action() {
    let mut kit = dc_with_far();
    let fence = "<pseudo_event id='1' operation='stonith' operation_key='stonith-far-reboot' \
                 on_node='far' on_node_uuid='far'><attributes/><downed><node id='far'/></downed>\
                 </pseudo_event>";
    kit.plan(&plan(50, &synapse(fence)));
    assert_eq!((kit.count("cib_shm", &[HISTORY]), kit.count("log", &["not expected"])), (1, 0));
}

/// [PLAN-2]
#[test]
fn a_ban_does_not_count_after_a_start_without_a_result() {
    for (task, bans) in [("stop", 1), ("start", 0)] {
        let mut kit = dc_with_far();
        kit.configuration = "<resources><primitive id='far' class='ocf' provider='pacemaker' \
            type='remote'/><primitive id='web' class='lsb' type='web'/></resources><constraints>\
            <rsc_location id='l' rsc='web' node='far' score='-INFINITY'/></constraints>";
        let action = format!(
            "<rsc_op id='1' operation='{task}' operation_key='web_{task}_0' on_node='far' \
             on_node_uuid='far' router_node='n3'><primitive id='web'/><attributes/></rsc_op>"
        );
        kit.plan(&plan(50, &synapse(&action)));
        kit.sent.clear();
        announce(&mut kit, false);
        assert_eq!(kit.count("pengine", &[]), 1, "{task}");
        assert_eq!(kit.count("pengine", &["<banned", "resources=\"far web\""]), bans, "{task}");
    }
}

#[test]
fn the_dc_fails_the_actions_of_a_node_that_goes_down() {
    let mut kit = dc_with_far();
    let start = "<rsc_op id='1' operation='start' operation_key='web_start_0' on_node='far' \
                 on_node_uuid='far' router_node='n3'><primitive id='web'/><attributes/></rsc_op>";
    kit.plan(&plan(50, &synapse(start)));
    assert!(kit.is_action_pending(1));
    announce(&mut kit, false);
    assert_eq!(kit.count("log", &["web_start_0", "which is offline"]), 1);
}

#[test]
fn a_remote_node_holds_back_no_promotion_and_is_in_join_results() {
    let mut kit = dc_with_far();
    assert!(!kit.core.transition.has_holds());
    kit.win_election();
    assert_eq!(kit.count("peer", &["join_ack_nack", "<node id=\"far\" node_state=\"member\""]), 3);
}
