//! Tests of specific fencing situations on a [`FencerCluster`].

use std::time::Duration;

use agents::fence::DeviceDefinition;
use pcmk_proto::fencer::{Message, options};

use super::cluster::{DETECTION_TIME, DeviceBehaviour, FencerCluster};
use super::{device, level};

const MINUTE: Duration = Duration::from_secs(60);

pub(super) fn power(id: &str, more: &[(&str, &str)]) -> DeviceDefinition {
    device(id, &[&[("switch", id)], more].concat())
}

fn three_nodes() -> FencerCluster {
    FencerCluster::new(3, 1, &[power("power", &[])])
}

/// Waits for the reply to a call, and returns whether it succeeded.
pub(super) fn succeeded(sim: &mut FencerCluster, call: &str) -> bool {
    assert!(sim.wait(call, 5 * MINUTE).is_some(), "call {call} is never answered");
    sim.reply(call).expect("answered").ok
}

#[test]
fn a_dead_node_is_fenced_and_all_nodes_are_notified() {
    let mut sim = three_nodes();
    sim.kill("n3");
    sim.run(2 * DETECTION_TIME);
    let call = sim.fence("n1", "n3", "reboot");
    assert!(succeeded(&mut sim, &call));
    assert_eq!(sim.power_log, ["power off n3"]);
    sim.run(MINUTE);
    let notes = |node: &str| {
        sim.notifications.iter().filter(|note| **note == format!("{node} st_notify_fence")).count()
    };
    assert_eq!((notes("n1"), notes("n2")), (1, 1));
}

#[test]
fn a_device_that_fails_is_tried_again_and_then_another_node_tries() {
    for (behaviour, ok) in [
        (DeviceBehaviour::FailsOnce, true),
        (DeviceBehaviour::Fails, false),
        (DeviceBehaviour::Rants, false),
        (DeviceBehaviour::Hangs, false),
    ] {
        let mut sim = three_nodes();
        sim.behaviours.insert("power".into(), behaviour);
        let call = sim.fence("n1", "n3", "off");
        assert_eq!(succeeded(&mut sim, &call), ok, "{behaviour:?}: {:?}", sim.reply(&call));
        assert_eq!(sim.nodes["n3"].powered, !ok);
    }
}

#[test]
fn without_a_device_nothing_is_claimed() {
    let mut sim = FencerCluster::new(3, 1, &[]);
    let call = sim.fence("n1", "n3", "off");
    assert!(!succeeded(&mut sim, &call));
    assert_eq!(sim.reply(&call).map(|reply| reply.status.as_str()), Some("10"));
    let mut sim = FencerCluster::new(3, 1, &[power("power", &[("pcmk_host_list", "n1 n2")])]);
    let call = sim.fence("n1", "n3", "off");
    assert!(!succeeded(&mut sim, &call));
}

#[test]
fn levels_are_tried_in_order() {
    let mut sim = FencerCluster::new(3, 1, &[power("a", &[]), power("b", &[])]);
    sim.configure(|_, configured| {
        configured.levels = vec![level("n3", 1, &["a"]), level("n3", 2, &["b"])];
    });
    sim.behaviours.insert("a".into(), DeviceBehaviour::Fails);
    let call = sim.fence("n1", "n3", "off");
    assert!(succeeded(&mut sim, &call));
    assert_eq!(sim.power_log, ["b off n3"]);
}

/// [FENCE-25] The fencer has restarted, and the CIB manager is slow to send the configuration.
#[test]
fn fencing_waits_for_the_levels_of_its_devices() {
    let mut sim = FencerCluster::new(3, 1, &[power("a", &[]), power("b", &[])]);
    sim.configure(|_, configured| configured.levels = vec![level("n3", 1, &["a", "b"])]);
    sim.nodes.get_mut("n3").expect("there").feeds = vec!["a".into(), "b".into()];
    sim.config_delay = Duration::from_secs(20);
    sim.crash("n1");
    // This is longer than peers wait for its reply to a query.
    sim.run(Duration::from_secs(12));
    let call = sim.fence("n1", "n3", "off");
    assert!(succeeded(&mut sim, &call));
    assert_eq!(sim.power_log, ["a off n3", "b off n3"]);
}

pub(super) fn two_power_feeds() {
    let mut sim = FencerCluster::new(3, 1, &[power("a", &[]), power("b", &[])]);
    sim.configure(|_, configured| configured.levels = vec![level("n3", 1, &["a", "b"])]);
    sim.nodes.get_mut("n3").expect("there").feeds = vec!["a".into(), "b".into()];
    let call = sim.fence("n1", "n3", "reboot");
    assert!(succeeded(&mut sim, &call));
    assert_eq!(sim.power_log, ["a off n3", "b off n3", "a on n3", "b on n3"]);
    assert_eq!(sim.nodes["n3"].power_cuts.len(), 1);
    // If one device fails, the node keeps running and the operation reports a failure.
    sim.run(MINUTE);
    sim.behaviours.insert("b".into(), DeviceBehaviour::Fails);
    let call = sim.fence("n2", "n3", "off");
    assert!(!succeeded(&mut sim, &call));
    assert!(sim.nodes["n3"].powered);
}

#[test]
fn a_node_with_two_feeds_is_off_when_both_are() {
    two_power_feeds();
}

#[test]
fn the_same_twice_is_done_once() {
    let mut sim = three_nodes();
    let first = sim.fence("n1", "n3", "off");
    let second = sim.fence("n2", "n3", "off");
    assert!(succeeded(&mut sim, &first) && succeeded(&mut sim, &second));
    assert_eq!(sim.power_log, ["power off n3"]);
}

#[test]
fn a_merged_request_is_executed_when_the_first_requester_dies() {
    let mut sim = three_nodes();
    sim.agent_time = Duration::from_secs(5);
    sim.fence("n1", "n3", "off");
    sim.run(Duration::from_millis(100));
    let second = sim.fence("n2", "n3", "off");
    sim.kill("n1");
    assert!(succeeded(&mut sim, &second));
    assert!(!sim.nodes["n3"].powered);
}

#[test]
fn a_node_that_is_to_fence_itself_has_another_do_it() {
    let mut sim = three_nodes();
    let call = sim.fence("n3", "n3", "reboot");
    sim.run(MINUTE);
    assert!(sim.reply(&call).is_none(), "it is gone");
    assert_eq!(sim.power_log, ["power off n3"]);
    let call = sim.request("n1", "st_fence_history", options::SYNC, "");
    assert!(succeeded(&mut sim, &call));
}

#[test]
fn delays_decide_a_race() {
    let delays = [("pcmk_delay_base", "n1:5s;n2:0s")];
    let mut sim = FencerCluster::new(2, 1, &[power("power", &delays)]);
    sim.partition(&[&["n1"], &["n2"]]);
    sim.run(2 * DETECTION_TIME);
    sim.fence("n1", "n2", "reboot");
    sim.fence("n2", "n1", "reboot");
    sim.run(Duration::from_secs(4));
    assert_eq!(sim.power_log, ["power off n2"], "n1 is fenced later, so it lives");
}

#[test]
fn devices_are_started_monitored_and_stopped() {
    let mut sim = three_nodes();
    let monitor = "<d st_device_id='power' st_device_action='monitor'/>";
    let call = sim.request("n1", "st_execute", 0, monitor);
    assert!(!succeeded(&mut sim, &call), "the device is not started");
    let register =
        "<st_device_id id='power' agent='fence_power'><attributes switch='power'/></st_device_id>";
    let call = sim.request("n1", "st_device_register", options::SYNC, register);
    assert!(succeeded(&mut sim, &call));
    let call = sim.request("n1", "st_execute", 0, monitor);
    assert!(succeeded(&mut sim, &call));
    let call = sim.request("n1", "st_device_remove", options::SYNC, "<st_device_id id='power'/>");
    assert!(succeeded(&mut sim, &call));
    let call = sim.fence("n1", "n3", "off");
    assert!(succeeded(&mut sim, &call), "the CIB has it still");
}

#[test]
fn only_the_privileged_change_devices() {
    let mut sim = three_nodes();
    let register = "<st_device_id id='x' agent='fence_power'/>";
    for (op, data) in [
        ("st_device_register", register),
        ("st_device_remove", "<st_device_id id='power'/>"),
        ("st_level_add", "<fencing-level id='1' index='1' target='n1' devices='x'/>"),
        ("st_level_remove", "<fencing-level index='1' target='n1'/>"),
    ] {
        let call = sim.request_as("n1", op, options::SYNC, data, "somebody", false);
        assert!(!succeeded(&mut sim, &call), "{op}");
    }
    let call = sim.fence("n1", "n3", "off");
    assert!(succeeded(&mut sim, &call));
}

pub(super) fn manual_confirmation() {
    let confirm = "<f st_target='n3' st_device_action='off'/>";
    let mut sim = three_nodes();
    let call = sim.request_as("n1", "st_fence", options::MANUAL_ACK, confirm, "somebody", false);
    assert!(!succeeded(&mut sim, &call));
    let call = sim.request("n1", "st_fence", options::MANUAL_ACK, confirm);
    assert!(succeeded(&mut sim, &call));
    assert!(sim.power_log.is_empty());
}

#[test]
fn fencing_can_be_confirmed_manually() {
    manual_confirmation();
}

pub(super) fn watchdogs() {
    let timeout = Duration::from_secs(10);
    let watched = |covered: &'static str| {
        let mut sim = FencerCluster::new(3, 1, &[]);
        sim.configure(|_, configured| {
            configured.watchdog_ms = 10_000;
            if !covered.is_empty() {
                let mut def = device("watchdog", &[("pcmk_host_list", covered)]);
                def.agent = "fence_watchdog".into();
                configured.devices = vec![def];
            }
        });
        sim
    };
    // The target is unreachable. It counts as fenced only after the watchdog timeout.
    let mut sim = watched("");
    sim.partition(&[&["n1", "n2"], &["n3"]]);
    sim.run(DETECTION_TIME * 2);
    let call = sim.fence("n1", "n3", "reboot");
    let took = sim.wait(&call, 5 * MINUTE).expect("answered");
    assert!(sim.reply(&call).expect("answered").ok && took >= timeout, "{took:?}");
    // The target is reachable, and is asked to self-fence.
    let mut sim = watched("");
    let call = sim.fence("n1", "n3", "reboot");
    sim.wait(&call, 5 * MINUTE).expect("answered");
    assert_eq!(sim.power_log, ["panic off n3"]);
    // The target rejoins before the timeout, so it may not have rebooted.
    let mut sim = watched("");
    sim.partition(&[&["n1", "n2"], &["n3"]]);
    sim.run(DETECTION_TIME * 2);
    let call = sim.fence("n1", "n3", "reboot");
    sim.run(timeout / 2);
    sim.partition(&[]);
    assert!(!succeeded(&mut sim, &call));
    // The target hangs instead of self-fencing, so its watchdog starts only at the later partition.
    let mut sim = watched("");
    sim.behaviours.insert("panic".into(), DeviceBehaviour::Hangs);
    let call = sim.fence("n1", "n3", "reboot");
    sim.run(timeout / 2);
    sim.partition(&[&["n1", "n2"], &["n3"]]);
    let took = sim.wait(&call, 5 * MINUTE).expect("answered");
    assert!(sim.reply(&call).expect("answered").ok && took >= timeout, "{took:?}");
    // The target has rebooted and has not had quorum since, so it runs no resources.
    let mut sim = watched("");
    sim.partition(&[&["n1", "n2"], &["n3"]]);
    sim.kill("n3");
    sim.restore("n3");
    sim.run(MINUTE);
    let call = sim.fence("n1", "n3", "reboot");
    assert!(succeeded(&mut sim, &call));
    // The target has no watchdog.
    let mut sim = watched("n1 n2");
    sim.partition(&[&["n1", "n2"], &["n3"]]);
    sim.run(DETECTION_TIME * 2);
    let call = sim.fence("n1", "n3", "reboot");
    assert!(!succeeded(&mut sim, &call));
}

#[test]
fn watchdogs_are_believed_when_they_had_time() {
    watchdogs();
}

/// A target with quorum does not self-fence, so a minority cannot rely on its watchdog.
pub(super) fn watchdog_needs_quorum() {
    let watched = || {
        let mut sim = FencerCluster::new(3, 1, &[]);
        sim.configure(|_, configured| configured.watchdog_ms = 10_000);
        sim
    };
    let mut sim = watched();
    sim.partition(&[&["n1"], &["n2", "n3"]]);
    sim.run(DETECTION_TIME * 2);
    let call = sim.fence("n1", "n3", "reboot");
    assert!(!succeeded(&mut sim, &call), "{:?}", sim.reply(&call));
    // The requester gains quorum late, and the target had quorum until then.
    let mut sim = watched();
    sim.partition(&[&["n1"], &["n2", "n3"]]);
    sim.run(DETECTION_TIME * 2);
    let call = sim.fence("n1", "n3", "reboot");
    sim.run(Duration::from_secs(8));
    sim.partition(&[&["n1", "n2"], &["n3"]]);
    let took = sim.wait(&call, 5 * MINUTE).expect("answered");
    assert!(took >= Duration::from_secs(10), "{took:?}: {:?}", sim.reply(&call));
}

#[test]
fn only_a_majority_relies_on_watchdogs() {
    watchdog_needs_quorum();
}

pub(super) fn only_target_self_fences() {
    let mut sim = three_nodes();
    sim.configure(|_, configured| configured.watchdog_ms = 10_000);
    let order = "<stonith_command t='stonith-ng' st_op='st_fence' st_callid='1' st_clientid='x-on-n1' \
                 st_remote_op='x' st_device_id='watchdog' st_device_action='off' st_target='n2'/>";
    let message = Message::parse(order.as_bytes()).expect("XML");
    sim.inject_message("n3", "n1", message);
    sim.run(MINUTE);
    assert!(sim.power_log.is_empty(), "{:?}", sim.power_log);
    // A node must not self-fence for a request without a target, either.
    let off = "<d st_device_id='watchdog' st_device_action='off'/>";
    let call = sim.request("n3", "st_execute", 0, off);
    assert!(!succeeded(&mut sim, &call));
    assert!(sim.power_log.is_empty(), "{:?}", sim.power_log);
}

#[test]
fn watchdog_fencing_affects_only_the_target() {
    only_target_self_fences();
}

#[test]
fn odd_requests_are_refused() {
    let mut sim = three_nodes();
    for data in [
        "",
        "<f st_target='n3'/>",
        "<f st_target='' st_device_action='off'/>",
        "<f st_target='n3' st_device_action='explode'/>",
        "<f st_target='n3&#10;action=on' st_device_action='off'/>",
    ] {
        let call = sim.request("n1", "st_fence", 0, data);
        assert!(!succeeded(&mut sim, &call), "{data}");
    }
    let call = sim.request("n1", "st_nonsense", 0, "");
    assert!(!succeeded(&mut sim, &call));
    assert!(sim.power_log.is_empty());
}

/// A misbehaving peer's messages use a bounded amount of memory, and fence no node.
#[test]
fn peers_cannot_fill_the_memory() {
    let mut sim = three_nodes();
    let query = |id: &str, name: &str| {
        let text = format!(
            "<stonith_command t='stonith-ng' st_op='st_query' st_remote_op='{id}' st_origin='n1' \
             st_clientid='c' st_clientname='{name}' st_target='n3' st_device_action='off' \
             st_callid='1' st_timeout='20'/>"
        );
        Message::parse(text.as_bytes()).expect("XML")
    };
    let entries = |sim: &mut FencerCluster| {
        let call = sim.request("n2", "st_fence_history", options::SYNC, "");
        sim.run(Duration::from_millis(1));
        sim.reply(&call).expect("answered").entries
    };
    for number in 0..3_000 {
        sim.inject_message("n2", "n1", query(&number.to_string(), &format!("client {number}")));
    }
    assert_eq!(entries(&mut sim), 500);
    // Each peer has its own quota.
    sim.inject_message("n2", "n3", query("other", "client"));
    assert_eq!(entries(&mut sim), 501);
    // Operations with very long names are not stored.
    sim.inject_message("n2", "n3", query("long", &"x".repeat(100_000)));
    assert_eq!(entries(&mut sim), 501);
    // A peer's history is read only up to the limit on pending operations.
    let ops = (0..3_000).map(|number| {
        format!("<st_execute st_remote_op='h{number}' st_origin='n3' st_state='1' st_target='x'/>")
    });
    let history = format!(
        "<stonith_command t='stonith-ng' st_op='st_fence_history' st_callopt='1048592'><st_calldata>\
         <st_history>{}</st_history></st_calldata></stonith_command>",
        ops.collect::<String>()
    );
    sim.inject_message("n2", "n3", Message::parse(history.as_bytes()).expect("XML"));
    assert_eq!(entries(&mut sim), 1_000);
    let call = sim.fence("n2", "n3", "off");
    assert!(succeeded(&mut sim, &call), "{:?}", sim.reply(&call));
}

/// Only local clients may register devices.
#[test]
fn peers_register_no_devices() {
    let mut sim = FencerCluster::new(3, 1, &[]);
    let text = "<stonith_command t='stonith-ng' st_op='st_device_register' st_callid='1'>\
                <st_calldata><st_device_id id='x' agent='fence_power'/></st_calldata>\
                </stonith_command>";
    sim.inject_message("n2", "n1", Message::parse(text.as_bytes()).expect("XML"));
    let call = sim.fence("n2", "n3", "off");
    assert!(!succeeded(&mut sim, &call));
}

/// Repeated replies from one peer count as one.
#[test]
fn answers_count_once() {
    let mut sim = FencerCluster::new(3, 1, &[device("scsi1", &[])]);
    let call = sim.fence("n1", "n3", "on");
    let id = sim.last_operation.id.clone();
    let reply = format!(
        "<st-reply t='stonith-ng' st_op='st_query' st_remote_op='{id}' rc-code='0' op-status='0'>\
         <st_calldata><devices st_target='n3' st-available-devices='0'/></st_calldata></st-reply>"
    );
    for _ in 0..3 {
        sim.inject_message("n1", "n2", Message::parse(reply.as_bytes()).expect("XML"));
    }
    assert!(succeeded(&mut sim, &call), "{:?}", sim.reply(&call));
    assert_eq!(sim.power_log, ["power on n3"]);
}

/// Concurrent queries for a device's targets share one `list` action.
#[test]
fn a_list_of_targets_is_asked_for_once() {
    let mut sim = three_nodes();
    sim.agent_time = Duration::from_secs(1);
    let calls: Vec<String> = (0..20).map(|_| sim.fence("n1", "n3", "off")).collect();
    assert!(calls.iter().all(|call| succeeded(&mut sim, call)));
    assert!(sim.list_count <= 3, "{} lists of three nodes", sim.list_count);
}

#[test]
fn a_watchdog_counts_from_the_loss_of_corosync() {
    let mut sim = FencerCluster::new(3, 1, &[]);
    sim.configure(|_, configured| configured.watchdog_ms = 10_000);
    sim.stop_fencer("n3");
    let call = sim.fence("n1", "n3", "reboot");
    assert!(!succeeded(&mut sim, &call), "the target is a Corosync member");
    let call = sim.fence("n1", "n3", "reboot");
    sim.run(Duration::from_secs(5));
    sim.partition(&[&["n1", "n2"], &["n3"]]);
    let took = sim.wait(&call, MINUTE).expect("answered");
    assert!(succeeded(&mut sim, &call) && took >= Duration::from_secs(10), "{took:?}");
}

/// A controller reports the nodes that have passed and failed its check.
fn report_watchdogs(sim: &mut FencerCluster, node: &str, armed: &str, unarmed: &str) {
    let report = format!(
        "<d st_device_id='watchdog' st_device_action='list' st_with_watchdog='{armed}' \
         st_without_watchdog='{unarmed}'/>"
    );
    sim.request(node, "st_execute", 0, &report);
    sim.run(DETECTION_TIME);
}

#[test]
fn a_watchdog_counts_only_with_evidence() {
    let mut sim = FencerCluster::new(3, 1, &[]);
    sim.configure(|_, configured| configured.watchdog_ms = 10_000);
    let is_fenced = |sim: &mut FencerCluster, target| {
        let call = sim.fence("n1", target, "reboot");
        succeeded(sim, &call)
    };
    assert!(!is_fenced(&mut sim, "far"), "no node has ever seen it");
    report_watchdogs(&mut sim, "n2", "n2 far", "");
    assert!(!is_fenced(&mut sim, "far"), "it is connected");
    report_watchdogs(&mut sim, "n2", "n2", "");
    assert!(is_fenced(&mut sim, "far"));
    report_watchdogs(&mut sim, "n3", "", "n3");
    sim.partition(&[&["n1", "n2"], &["n3"]]);
    assert!(!is_fenced(&mut sim, "n3"), "it has failed its check");
    let report = "<d st_device_id='watchdog' st_device_action='list' st_with_watchdog='n2' \
                  st_without_watchdog='' st_presumed_watchdog='other n3'/>";
    sim.request("n2", "st_execute", 0, report);
    sim.run(DETECTION_TIME);
    assert!(is_fenced(&mut sim, "other"), "a host of another version has checked it");
    assert!(!is_fenced(&mut sim, "n3"), "a presumption does not replace a report");
}

#[test]
fn a_running_agent_does_not_answer_a_later_request() {
    for action in ["on", "off"] {
        let mut sim = three_nodes();
        sim.run(DETECTION_TIME);
        // No operation is pending. Requests b and c arrive during a's run, and share the next.
        for client in ["a", "b", "c"] {
            let request = format!(
                "<stonith_command t='stonith-ng' st_op='st_fence' st_callid='1' st_timeout='20' \
                 st_clientid='{client}' st_remote_op='{client}' st_device_id='power' \
                 st_target='n3' st_device_action='{action}'/>"
            );
            sim.send("n2", Some("n1"), &request);
            sim.run(sim.agent_time / 3);
        }
        sim.run(MINUTE);
        assert_eq!(sim.power_log.len(), 2, "{:?}", sim.power_log);
    }
}

#[test]
fn a_forwarded_request_is_answered_after_a_late_query() {
    let mut sim = FencerCluster::new(2, 1, &[power("power", &[])]);
    let call = sim.fence("n1", "n1", "off");
    sim.run(Duration::from_millis(1));
    sim.crash("n2");
    assert!(!succeeded(&mut sim, &call));
}

#[test]
fn a_forwarded_request_is_answered_if_the_history_is_full() {
    let mut sim = FencerCluster::new(2, 1, &[]);
    for id in 0..500 {
        let query = format!(
            "<stonith_command t='stonith-ng' st_op='st_query' st_remote_op='{id}' st_origin='n2' \
             st_clientid='c' st_target='other' st_device_action='off' st_callid='0'/>"
        );
        sim.inject_message("n1", "n2", Message::parse(query.as_bytes()).expect("XML"));
    }
    let call = sim.fence("n1", "n1", "off");
    assert!(!succeeded(&mut sim, &call));
}

/// Each mutant fails one of these tests, apart from those that the campaign detects.
#[cfg(debug_assertions)]
#[test]
fn every_mutant_is_found() {
    let tests: [fn(); 13] = [
        a_watchdog_counts_only_with_evidence,
        a_watchdog_counts_from_the_loss_of_corosync,
        a_running_agent_does_not_answer_a_later_request,
        a_forwarded_request_is_answered_after_a_late_query,
        a_forwarded_request_is_answered_if_the_history_is_full,
        super::unfencing::unfencing_fails_while_a_required_device_may_be_unknown,
        two_power_feeds,
        manual_confirmation,
        watchdogs,
        watchdog_needs_quorum,
        only_target_self_fences,
        super::unfencing::unfencing,
        super::unfencing::unfencing_for_a_peer,
    ];
    let elsewhere = ["FENCE-1/", "FENCE-9/", "FENCE-35/"];
    let is_here = |mutant: &&&str| !elsewhere.iter().any(|known| mutant.starts_with(known));
    for mutant in fenced::MUTANTS.iter().filter(is_here) {
        sansio::mutant::set(Some(mutant));
        let found = tests.iter().any(|test| std::panic::catch_unwind(test).is_err());
        sansio::mutant::set(None);
        assert!(found, "{mutant} survives");
    }
}
