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
pub(super) fn wait_for_success(cluster: &mut FencerCluster, call: &str) -> bool {
    assert!(cluster.wait(call, 5 * MINUTE).is_some(), "call {call} is never answered");
    cluster.reply(call).expect("answered").ok
}

#[test]
fn a_dead_node_is_fenced_and_all_are_told() {
    let mut cluster = three_nodes();
    cluster.kill("n3");
    cluster.run(2 * DETECTION_TIME);
    let call = cluster.fence("n1", "n3", "reboot");
    assert!(wait_for_success(&mut cluster, &call));
    assert_eq!(cluster.power_log, ["power off n3"]);
    cluster.run(MINUTE);
    let notes = |node: &str| {
        cluster
            .notifications
            .iter()
            .filter(|note| **note == format!("{node} st_notify_fence"))
            .count()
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
        let mut cluster = three_nodes();
        cluster.behaviours.insert("power".into(), behaviour);
        let call = cluster.fence("n1", "n3", "off");
        assert_eq!(
            wait_for_success(&mut cluster, &call),
            ok,
            "{behaviour:?}: {:?}",
            cluster.reply(&call)
        );
        assert_eq!(cluster.nodes["n3"].powered, !ok);
    }
}

#[test]
fn without_a_device_nothing_is_claimed() {
    let mut cluster = FencerCluster::new(3, 1, &[]);
    let call = cluster.fence("n1", "n3", "off");
    assert!(!wait_for_success(&mut cluster, &call));
    assert_eq!(cluster.reply(&call).map(|told| told.status.as_str()), Some("10"));
    let mut cluster = FencerCluster::new(3, 1, &[power("power", &[("pcmk_host_list", "n1 n2")])]);
    let call = cluster.fence("n1", "n3", "off");
    assert!(!wait_for_success(&mut cluster, &call));
}

#[test]
fn levels_are_tried_in_order() {
    let mut cluster = FencerCluster::new(3, 1, &[power("a", &[]), power("b", &[])]);
    cluster.configure(|_, configured| {
        configured.levels = vec![level("n3", 1, &["a"]), level("n3", 2, &["b"])];
    });
    cluster.behaviours.insert("a".into(), DeviceBehaviour::Fails);
    let call = cluster.fence("n1", "n3", "off");
    assert!(wait_for_success(&mut cluster, &call));
    assert_eq!(cluster.power_log, ["b off n3"]);
}

/// [FENCE-25] The fencer has restarted, and the CIB manager is slow to send the configuration.
#[test]
fn fencing_waits_for_the_levels_of_its_devices() {
    let mut cluster = FencerCluster::new(3, 1, &[power("a", &[]), power("b", &[])]);
    cluster.configure(|_, configured| configured.levels = vec![level("n3", 1, &["a", "b"])]);
    cluster.nodes.get_mut("n3").expect("there").feeds = vec!["a".into(), "b".into()];
    cluster.config_delay = Duration::from_secs(20);
    cluster.crash("n1");
    // This is longer than peers wait for its reply to a query.
    cluster.run(Duration::from_secs(12));
    let call = cluster.fence("n1", "n3", "off");
    assert!(wait_for_success(&mut cluster, &call));
    assert_eq!(cluster.power_log, ["a off n3", "b off n3"]);
}

pub(super) fn two_power_feeds() {
    let mut cluster = FencerCluster::new(3, 1, &[power("a", &[]), power("b", &[])]);
    cluster.configure(|_, configured| configured.levels = vec![level("n3", 1, &["a", "b"])]);
    cluster.nodes.get_mut("n3").expect("there").feeds = vec!["a".into(), "b".into()];
    let call = cluster.fence("n1", "n3", "reboot");
    assert!(wait_for_success(&mut cluster, &call));
    assert_eq!(cluster.power_log, ["a off n3", "b off n3", "a on n3", "b on n3"]);
    assert_eq!(cluster.nodes["n3"].power_cuts.len(), 1);
    // If one device fails, the node keeps running and the operation reports a failure.
    cluster.run(MINUTE);
    cluster.behaviours.insert("b".into(), DeviceBehaviour::Fails);
    let call = cluster.fence("n2", "n3", "off");
    assert!(!wait_for_success(&mut cluster, &call));
    assert!(cluster.nodes["n3"].powered);
}

#[test]
fn a_node_with_two_feeds_is_off_when_both_are() {
    two_power_feeds();
}

#[test]
fn the_same_twice_is_done_once() {
    let mut cluster = three_nodes();
    let first = cluster.fence("n1", "n3", "off");
    let second = cluster.fence("n2", "n3", "off");
    assert!(wait_for_success(&mut cluster, &first) && wait_for_success(&mut cluster, &second));
    assert_eq!(cluster.power_log, ["power off n3"]);
}

#[test]
fn who_waits_for_an_operation_of_a_dead_node_does_it_himself() {
    let mut cluster = three_nodes();
    cluster.agent_time = Duration::from_secs(5);
    cluster.fence("n1", "n3", "off");
    cluster.run(Duration::from_millis(100));
    let second = cluster.fence("n2", "n3", "off");
    cluster.kill("n1");
    assert!(wait_for_success(&mut cluster, &second));
    assert!(!cluster.nodes["n3"].powered);
}

#[test]
fn a_node_that_is_to_fence_itself_has_another_do_it() {
    let mut cluster = three_nodes();
    let call = cluster.fence("n3", "n3", "reboot");
    cluster.run(MINUTE);
    assert!(cluster.reply(&call).is_none(), "it is gone");
    assert_eq!(cluster.power_log, ["power off n3"]);
    let call = cluster.request("n1", "st_fence_history", options::SYNC, "");
    assert!(wait_for_success(&mut cluster, &call));
}

#[test]
fn delays_decide_a_race() {
    let delays = [("pcmk_delay_base", "n1:5s;n2:0s")];
    let mut cluster = FencerCluster::new(2, 1, &[power("power", &delays)]);
    cluster.partition(&[&["n1"], &["n2"]]);
    cluster.run(2 * DETECTION_TIME);
    cluster.fence("n1", "n2", "reboot");
    cluster.fence("n2", "n1", "reboot");
    cluster.run(Duration::from_secs(4));
    assert_eq!(cluster.power_log, ["power off n2"], "n1 is fenced later, so it lives");
}

#[test]
fn devices_are_started_looked_after_and_stopped() {
    let mut cluster = three_nodes();
    let monitor = "<d st_device_id='power' st_device_action='monitor'/>";
    let call = cluster.request("n1", "st_execute", 0, monitor);
    assert!(!wait_for_success(&mut cluster, &call), "nobody has started it");
    let register =
        "<st_device_id id='power' agent='fence_power'><attributes switch='power'/></st_device_id>";
    let call = cluster.request("n1", "st_device_register", options::SYNC, register);
    assert!(wait_for_success(&mut cluster, &call));
    let call = cluster.request("n1", "st_execute", 0, monitor);
    assert!(wait_for_success(&mut cluster, &call));
    let call =
        cluster.request("n1", "st_device_remove", options::SYNC, "<st_device_id id='power'/>");
    assert!(wait_for_success(&mut cluster, &call));
    let call = cluster.fence("n1", "n3", "off");
    assert!(wait_for_success(&mut cluster, &call), "the CIB has it still");
}

#[test]
fn only_the_privileged_change_devices() {
    let mut cluster = three_nodes();
    let register = "<st_device_id id='x' agent='fence_power'/>";
    for (op, data) in [
        ("st_device_register", register),
        ("st_device_remove", "<st_device_id id='power'/>"),
        ("st_level_add", "<fencing-level id='1' index='1' target='n1' devices='x'/>"),
        ("st_level_remove", "<fencing-level index='1' target='n1'/>"),
    ] {
        let call = cluster.request_as("n1", op, options::SYNC, data, "somebody", false);
        assert!(!wait_for_success(&mut cluster, &call), "{op}");
    }
    let call = cluster.fence("n1", "n3", "off");
    assert!(wait_for_success(&mut cluster, &call));
}

pub(super) fn manual_confirmation() {
    let confirm = "<f st_target='n3' st_device_action='off'/>";
    let mut cluster = three_nodes();
    let call =
        cluster.request_as("n1", "st_fence", options::MANUAL_ACK, confirm, "somebody", false);
    assert!(!wait_for_success(&mut cluster, &call));
    let call = cluster.request("n1", "st_fence", options::MANUAL_ACK, confirm);
    assert!(wait_for_success(&mut cluster, &call));
    assert!(cluster.power_log.is_empty());
}

#[test]
fn a_confirmation_is_somebodys_word() {
    manual_confirmation();
}

pub(super) fn watchdogs() {
    let timeout = Duration::from_secs(10);
    let watched = |covered: &'static str| {
        let mut cluster = FencerCluster::new(3, 1, &[]);
        cluster.configure(|_, configured| {
            configured.watchdog_ms = 10_000;
            if !covered.is_empty() {
                let mut def = device("watchdog", &[("pcmk_host_list", covered)]);
                def.agent = "fence_watchdog".into();
                configured.devices = vec![def];
            }
        });
        cluster
    };
    // The target is unreachable. It counts as fenced only after the watchdog timeout.
    let mut cluster = watched("");
    cluster.partition(&[&["n1", "n2"], &["n3"]]);
    cluster.run(DETECTION_TIME * 2);
    let call = cluster.fence("n1", "n3", "reboot");
    let took = cluster.wait(&call, 5 * MINUTE).expect("answered");
    assert!(cluster.reply(&call).expect("answered").ok && took >= timeout, "{took:?}");
    // The target is reachable, and is asked to self-fence.
    let mut cluster = watched("");
    let call = cluster.fence("n1", "n3", "reboot");
    cluster.wait(&call, 5 * MINUTE).expect("answered");
    assert_eq!(cluster.power_log, ["panic off n3"]);
    // The target rejoins before the timeout, so it may not have rebooted.
    let mut cluster = watched("");
    cluster.partition(&[&["n1", "n2"], &["n3"]]);
    cluster.run(DETECTION_TIME * 2);
    let call = cluster.fence("n1", "n3", "reboot");
    cluster.run(timeout / 2);
    cluster.partition(&[]);
    assert!(!wait_for_success(&mut cluster, &call));
    // The target hangs instead of self-fencing. Its watchdog timeout starts only when it is
    // partitioned later.
    let mut cluster = watched("");
    cluster.behaviours.insert("panic".into(), DeviceBehaviour::Hangs);
    let call = cluster.fence("n1", "n3", "reboot");
    cluster.run(timeout / 2);
    cluster.partition(&[&["n1", "n2"], &["n3"]]);
    let took = cluster.wait(&call, 5 * MINUTE).expect("answered");
    assert!(cluster.reply(&call).expect("answered").ok && took >= timeout, "{took:?}");
    // The target has rebooted and has not had quorum since, so it runs no resources.
    let mut cluster = watched("");
    cluster.partition(&[&["n1", "n2"], &["n3"]]);
    cluster.kill("n3");
    cluster.restore("n3");
    cluster.run(MINUTE);
    let call = cluster.fence("n1", "n3", "reboot");
    assert!(wait_for_success(&mut cluster, &call));
    // The target has no watchdog.
    let mut cluster = watched("n1 n2");
    cluster.partition(&[&["n1", "n2"], &["n3"]]);
    cluster.run(DETECTION_TIME * 2);
    let call = cluster.fence("n1", "n3", "reboot");
    assert!(!wait_for_success(&mut cluster, &call));
}

#[test]
fn watchdogs_are_believed_when_they_had_time() {
    watchdogs();
}

/// A target with quorum does not self-fence, so a minority cannot rely on its watchdog.
pub(super) fn watchdog_needs_quorum() {
    let watched = || {
        let mut cluster = FencerCluster::new(3, 1, &[]);
        cluster.configure(|_, configured| configured.watchdog_ms = 10_000);
        cluster
    };
    let mut cluster = watched();
    cluster.partition(&[&["n1"], &["n2", "n3"]]);
    cluster.run(DETECTION_TIME * 2);
    let call = cluster.fence("n1", "n3", "reboot");
    assert!(!wait_for_success(&mut cluster, &call), "{:?}", cluster.reply(&call));
    // The requester gains quorum late, and the target had quorum until then.
    let mut cluster = watched();
    cluster.partition(&[&["n1"], &["n2", "n3"]]);
    cluster.run(DETECTION_TIME * 2);
    let call = cluster.fence("n1", "n3", "reboot");
    cluster.run(Duration::from_secs(8));
    cluster.partition(&[&["n1", "n2"], &["n3"]]);
    let took = cluster.wait(&call, 5 * MINUTE).expect("answered");
    assert!(took >= Duration::from_secs(10), "{took:?}: {:?}", cluster.reply(&call));
}

#[test]
fn only_a_majority_relies_on_watchdogs() {
    watchdog_needs_quorum();
}

pub(super) fn only_target_self_fences() {
    let mut cluster = three_nodes();
    cluster.configure(|_, configured| configured.watchdog_ms = 10_000);
    let order = "<stonith_command t='stonith-ng' st_op='st_fence' st_callid='1' st_clientid='x-on-n1' \
                 st_remote_op='x' st_device_id='watchdog' st_device_action='off' st_target='n2'/>";
    let message = Message::parse(order.as_bytes()).expect("XML");
    cluster.inject_message("n3", "n1", message);
    cluster.run(MINUTE);
    assert!(cluster.power_log.is_empty(), "{:?}", cluster.power_log);
    // A node must not self-fence for a request without a target, either.
    let off = "<d st_device_id='watchdog' st_device_action='off'/>";
    let call = cluster.request("n3", "st_execute", 0, off);
    assert!(!wait_for_success(&mut cluster, &call));
    assert!(cluster.power_log.is_empty(), "{:?}", cluster.power_log);
}

#[test]
fn the_watchdog_ends_nobody_else() {
    only_target_self_fences();
}

pub(super) fn unfencing() {
    let mut cluster = FencerCluster::new(
        3,
        1,
        &[device("scsi1", &[]), device("scsi2", &[]), power("power", &[])],
    );
    let call = cluster.fence("n1", "n3", "on");
    assert!(wait_for_success(&mut cluster, &call));
    let ons = cluster.power_log.iter().filter(|deed| deed.ends_with(" on n3")).count();
    assert_eq!(ons, 2, "{:?}", cluster.power_log);
    // Every unfencing device must succeed, so one failure fails the operation.
    let mut cluster =
        FencerCluster::new(3, 1, &[device("scsi1", &[("switch", "bad")]), device("scsi2", &[])]);
    cluster.behaviours.insert("bad".into(), DeviceBehaviour::Fails);
    let call = cluster.fence("n1", "n3", "on");
    assert!(!wait_for_success(&mut cluster, &call));
}

#[test]
fn all_devices_that_unfence_must_do_so() {
    unfencing();
}

/// An upstream peer leaves the choice of devices to the node that executes the action.
pub(super) fn unfencing_for_a_peer() {
    let request = "<stonith_command t='stonith-ng' st_op='st_fence' st_callid='1' st_timeout='20' \
                   st_clientid='c' st_remote_op='r'><st_calldata><st_target st_target='n3' \
                   st_device_action='on' st_remote_op='r'/></st_calldata></stonith_command>";
    let ons = |first: &str| {
        let devices = [device("scsi1", &[("switch", first)]), device("scsi2", &[])];
        let mut cluster = FencerCluster::new(3, 1, &devices);
        cluster.behaviours.insert("bad".into(), DeviceBehaviour::Fails);
        cluster.send("n2", Some("n3"), request);
        cluster.run(Duration::from_secs(90));
        cluster.power_log.iter().filter(|deed| deed.ends_with(" on n3")).count()
    };
    assert_eq!((ons("good"), ons("bad")), (2, 0));
}

#[test]
fn all_devices_that_unfence_must_do_so_for_a_peer() {
    unfencing_for_a_peer();
}

#[test]
fn odd_requests_are_refused() {
    let mut cluster = three_nodes();
    for data in [
        "",
        "<f st_target='n3'/>",
        "<f st_target='' st_device_action='off'/>",
        "<f st_target='n3' st_device_action='explode'/>",
        "<f st_target='n3&#10;action=on' st_device_action='off'/>",
    ] {
        let call = cluster.request("n1", "st_fence", 0, data);
        assert!(!wait_for_success(&mut cluster, &call), "{data}");
    }
    let call = cluster.request("n1", "st_nonsense", 0, "");
    assert!(!wait_for_success(&mut cluster, &call));
    assert!(cluster.power_log.is_empty());
}

/// A misbehaving peer's messages use a bounded amount of memory, and fence no node.
#[test]
fn peers_cannot_fill_the_memory() {
    let mut cluster = three_nodes();
    let query = |id: &str, name: &str| {
        let text = format!(
            "<stonith_command t='stonith-ng' st_op='st_query' st_remote_op='{id}' st_origin='n1' \
             st_clientid='c' st_clientname='{name}' st_target='n3' st_device_action='off' \
             st_callid='1' st_timeout='20'/>"
        );
        Message::parse(text.as_bytes()).expect("XML")
    };
    let entries = |cluster: &mut FencerCluster| {
        let call = cluster.request("n2", "st_fence_history", options::SYNC, "");
        cluster.run(Duration::from_millis(1));
        cluster.reply(&call).expect("answered").entries
    };
    for number in 0..3_000 {
        cluster.inject_message("n2", "n1", query(&number.to_string(), &format!("client {number}")));
    }
    assert_eq!(entries(&mut cluster), 500);
    // Each peer has its own quota.
    cluster.inject_message("n2", "n3", query("other", "client"));
    assert_eq!(entries(&mut cluster), 501);
    // Operations with very long names are not stored.
    cluster.inject_message("n2", "n3", query("long", &"x".repeat(100_000)));
    assert_eq!(entries(&mut cluster), 501);
    // A peer's history is read only up to the limit on pending operations.
    let ops = (0..3_000).map(|number| {
        format!("<st_execute st_remote_op='h{number}' st_origin='n3' st_state='1' st_target='x'/>")
    });
    let history = format!(
        "<stonith_command t='stonith-ng' st_op='st_fence_history' st_callopt='1048592'><st_calldata>\
         <st_history>{}</st_history></st_calldata></stonith_command>",
        ops.collect::<String>()
    );
    cluster.inject_message("n2", "n3", Message::parse(history.as_bytes()).expect("XML"));
    assert_eq!(entries(&mut cluster), 1_000);
    let call = cluster.fence("n2", "n3", "off");
    assert!(wait_for_success(&mut cluster, &call), "{:?}", cluster.reply(&call));
}

/// Only local clients may register devices.
#[test]
fn peers_register_no_devices() {
    let mut cluster = FencerCluster::new(3, 1, &[]);
    let text = "<stonith_command t='stonith-ng' st_op='st_device_register' st_callid='1'>\
                <st_calldata><st_device_id id='x' agent='fence_power'/></st_calldata>\
                </stonith_command>";
    cluster.inject_message("n2", "n1", Message::parse(text.as_bytes()).expect("XML"));
    let call = cluster.fence("n2", "n3", "off");
    assert!(!wait_for_success(&mut cluster, &call));
}

/// Repeated replies from one peer count as one.
#[test]
fn answers_count_once() {
    let mut cluster = FencerCluster::new(3, 1, &[device("scsi1", &[])]);
    let call = cluster.fence("n1", "n3", "on");
    let id = cluster.last_operation.id.clone();
    let reply = format!(
        "<st-reply t='stonith-ng' st_op='st_query' st_remote_op='{id}' rc-code='0' op-status='0'>\
         <st_calldata><devices st_target='n3' st-available-devices='0'/></st_calldata></st-reply>"
    );
    for _ in 0..3 {
        cluster.inject_message("n1", "n2", Message::parse(reply.as_bytes()).expect("XML"));
    }
    assert!(wait_for_success(&mut cluster, &call), "{:?}", cluster.reply(&call));
    assert_eq!(cluster.power_log, ["power on n3"]);
}

/// Concurrent queries for a device's targets share one `list` action.
#[test]
fn a_list_of_targets_is_asked_for_once() {
    let mut cluster = three_nodes();
    cluster.agent_time = Duration::from_secs(1);
    let calls: Vec<String> = (0..20).map(|_| cluster.fence("n1", "n3", "off")).collect();
    assert!(calls.iter().all(|call| wait_for_success(&mut cluster, call)));
    assert!(cluster.list_count <= 3, "{} lists of three nodes", cluster.list_count);
}

#[test]
fn a_watchdog_counts_from_the_loss_of_corosync() {
    let mut cluster = FencerCluster::new(3, 1, &[]);
    cluster.configure(|_, configured| configured.watchdog_ms = 10_000);
    cluster.stop_fencer("n3");
    let call = cluster.fence("n1", "n3", "reboot");
    assert!(!wait_for_success(&mut cluster, &call), "the target is a Corosync member");
    let call = cluster.fence("n1", "n3", "reboot");
    cluster.run(Duration::from_secs(5));
    cluster.partition(&[&["n1", "n2"], &["n3"]]);
    let took = cluster.wait(&call, MINUTE).expect("answered");
    assert!(wait_for_success(&mut cluster, &call) && took >= Duration::from_secs(10), "{took:?}");
}

/// A controller reports the nodes that have passed and failed its check.
fn report_watchdogs(cluster: &mut FencerCluster, node: &str, armed: &str, unarmed: &str) {
    let report = format!(
        "<d st_device_id='watchdog' st_device_action='list' st_with_watchdog='{armed}' \
         st_without_watchdog='{unarmed}'/>"
    );
    cluster.request(node, "st_execute", 0, &report);
    cluster.run(DETECTION_TIME);
}

#[test]
fn a_watchdog_counts_only_with_evidence() {
    let mut cluster = FencerCluster::new(3, 1, &[]);
    cluster.configure(|_, configured| configured.watchdog_ms = 10_000);
    let is_fenced = |cluster: &mut FencerCluster, target| {
        let call = cluster.fence("n1", target, "reboot");
        wait_for_success(cluster, &call)
    };
    assert!(!is_fenced(&mut cluster, "far"), "no node has ever seen it");
    report_watchdogs(&mut cluster, "n2", "n2 far", "");
    assert!(!is_fenced(&mut cluster, "far"), "it is connected");
    report_watchdogs(&mut cluster, "n2", "n2", "");
    assert!(is_fenced(&mut cluster, "far"));
    report_watchdogs(&mut cluster, "n3", "", "n3");
    cluster.partition(&[&["n1", "n2"], &["n3"]]);
    assert!(!is_fenced(&mut cluster, "n3"), "it has failed its check");
    let report = "<d st_device_id='watchdog' st_device_action='list' st_with_watchdog='n2' \
                  st_without_watchdog='' st_presumed_watchdog='other n3'/>";
    cluster.request("n2", "st_execute", 0, report);
    cluster.run(DETECTION_TIME);
    assert!(is_fenced(&mut cluster, "other"), "a host of another version has checked it");
    assert!(!is_fenced(&mut cluster, "n3"), "a presumption does not replace a report");
}

#[test]
fn a_running_agent_does_not_answer_a_later_request() {
    for action in ["on", "off"] {
        let mut cluster = three_nodes();
        cluster.run(DETECTION_TIME);
        // No operation is pending. The last two requests arrive during the first run, and share the
        // next.
        for client in ["a", "b", "c"] {
            let request = format!(
                "<stonith_command t='stonith-ng' st_op='st_fence' st_callid='1' st_timeout='20' \
                 st_clientid='{client}' st_remote_op='{client}' st_device_id='power' \
                 st_target='n3' st_device_action='{action}'/>"
            );
            cluster.send("n2", Some("n1"), &request);
            cluster.run(cluster.agent_time / 3);
        }
        cluster.run(MINUTE);
        assert_eq!(cluster.power_log.len(), 2, "{:?}", cluster.power_log);
    }
}

#[test]
fn a_forwarded_request_is_answered_after_a_late_query() {
    let mut cluster = FencerCluster::new(2, 1, &[power("power", &[])]);
    let call = cluster.fence("n1", "n1", "off");
    cluster.run(Duration::from_millis(1));
    cluster.crash("n2");
    assert!(!wait_for_success(&mut cluster, &call));
}

#[test]
fn a_forwarded_request_is_answered_if_the_history_is_full() {
    let mut cluster = FencerCluster::new(2, 1, &[]);
    for id in 0..500 {
        let query = format!(
            "<stonith_command t='stonith-ng' st_op='st_query' st_remote_op='{id}' st_origin='n2' \
             st_clientid='c' st_target='other' st_device_action='off' st_callid='0'/>"
        );
        cluster.inject_message("n1", "n2", Message::parse(query.as_bytes()).expect("XML"));
    }
    let call = cluster.fence("n1", "n1", "off");
    assert!(!wait_for_success(&mut cluster, &call));
}

#[test]
fn unfencing_fails_while_a_required_device_may_be_unknown() {
    for (host, is_present, succeeds) in
        [("n3", false, false), ("n3", true, false), ("n2", true, true)]
    {
        let devices = [device("scsi1", &[("pcmk_host_list", host)]), power("power", &[])];
        let mut cluster = FencerCluster::new(3, 1, &devices);
        cluster.behaviours.insert("metadata".into(), DeviceBehaviour::Fails);
        cluster.crash("n1");
        cluster.crash("n3");
        if !is_present {
            cluster.partition(&[&["n1", "n2"], &["n3"]]);
        }
        cluster.run(DETECTION_TIME * 2);
        let call = cluster.fence("n1", "n3", "on");
        assert_eq!(wait_for_success(&mut cluster, &call), succeeds, "{:?}", cluster.reply(&call));
    }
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
        unfencing_fails_while_a_required_device_may_be_unknown,
        two_power_feeds,
        manual_confirmation,
        watchdogs,
        watchdog_needs_quorum,
        only_target_self_fences,
        unfencing,
        unfencing_for_a_peer,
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
