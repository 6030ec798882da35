//! What happens, case by case.

use std::time::Duration;

use agents::fence::DeviceDefinition;
use pcmk_proto::fencer::{Message, options};

use super::room::{Manner, NOTICE, Room};
use super::{device, level};

const MINUTE: Duration = Duration::from_secs(60);

pub(super) fn power(id: &str, more: &[(&str, &str)]) -> DeviceDefinition {
    device(id, &[&[("switch", id)], more].concat())
}

fn three() -> Room {
    Room::new(3, 1, &[power("power", &[])])
}

/// Waits for a call; whether it succeeded.
pub(super) fn ended(room: &mut Room, call: &str) -> bool {
    assert!(room.wait(call, 5 * MINUTE).is_some(), "call {call} is never answered");
    room.answer(call).expect("answered").ok
}

#[test]
fn a_dead_node_is_fenced_and_all_are_told() {
    let mut room = three();
    room.kill("n3");
    room.run(2 * NOTICE);
    let call = room.fence("n1", "n3", "reboot");
    assert!(ended(&mut room, &call));
    assert_eq!(room.deeds, ["power off n3"]);
    room.run(MINUTE);
    let notes = |node: &str| {
        room.notes.iter().filter(|note| **note == format!("{node} st_notify_fence")).count()
    };
    assert_eq!((notes("n1"), notes("n2")), (1, 1));
}

#[test]
fn a_device_that_fails_is_tried_again_and_then_another_node_tries() {
    for (manner, ok) in [
        (Manner::FailsOnce, true),
        (Manner::Fails, false),
        (Manner::Rants, false),
        (Manner::Hangs, false),
    ] {
        let mut room = three();
        room.manners.insert("power".into(), manner);
        let call = room.fence("n1", "n3", "off");
        assert_eq!(ended(&mut room, &call), ok, "{manner:?}: {:?}", room.answer(&call));
        assert_eq!(room.nodes["n3"].powered, !ok);
    }
}

#[test]
fn without_a_device_nothing_is_claimed() {
    let mut room = Room::new(3, 1, &[]);
    let call = room.fence("n1", "n3", "off");
    assert!(!ended(&mut room, &call));
    assert_eq!(room.answer(&call).map(|told| told.status.as_str()), Some("10"));
    let mut room = Room::new(3, 1, &[power("power", &[("pcmk_host_list", "n1 n2")])]);
    let call = room.fence("n1", "n3", "off");
    assert!(!ended(&mut room, &call));
}

#[test]
fn levels_are_tried_in_order() {
    let mut room = Room::new(3, 1, &[power("a", &[]), power("b", &[])]);
    room.configure(|_, configured| {
        configured.levels = vec![level("n3", 1, &["a"]), level("n3", 2, &["b"])];
    });
    room.manners.insert("a".into(), Manner::Fails);
    let call = room.fence("n1", "n3", "off");
    assert!(ended(&mut room, &call));
    assert_eq!(room.deeds, ["b off n3"]);
}

/// [FENCE-25] A fencer that was started anew, while the CIB manager takes its time.
#[test]
fn fencing_waits_for_the_levels_of_its_devices() {
    let mut room = Room::new(3, 1, &[power("a", &[]), power("b", &[])]);
    room.configure(|_, configured| configured.levels = vec![level("n3", 1, &["a", "b"])]);
    room.nodes.get_mut("n3").expect("there").feeds = vec!["a".into(), "b".into()];
    room.reads = Duration::from_secs(20);
    room.crash("n1");
    // Longer than peers wait for what it has.
    room.run(Duration::from_secs(12));
    let call = room.fence("n1", "n3", "off");
    assert!(ended(&mut room, &call));
    assert_eq!(room.deeds, ["a off n3", "b off n3"]);
}

pub(super) fn both_feeds() {
    let mut room = Room::new(3, 1, &[power("a", &[]), power("b", &[])]);
    room.configure(|_, configured| configured.levels = vec![level("n3", 1, &["a", "b"])]);
    room.nodes.get_mut("n3").expect("there").feeds = vec!["a".into(), "b".into()];
    let call = room.fence("n1", "n3", "reboot");
    assert!(ended(&mut room, &call));
    assert_eq!(room.deeds, ["a off n3", "b off n3", "a on n3", "b on n3"]);
    assert_eq!(room.nodes["n3"].cuts.len(), 1);
    // One that cannot leaves the node running, and nobody says otherwise.
    room.run(MINUTE);
    room.manners.insert("b".into(), Manner::Fails);
    let call = room.fence("n2", "n3", "off");
    assert!(!ended(&mut room, &call));
    assert!(room.nodes["n3"].powered);
}

#[test]
fn a_node_with_two_feeds_is_off_when_both_are() {
    both_feeds();
}

#[test]
fn the_same_twice_is_done_once() {
    let mut room = three();
    let first = room.fence("n1", "n3", "off");
    let second = room.fence("n2", "n3", "off");
    assert!(ended(&mut room, &first) && ended(&mut room, &second));
    assert_eq!(room.deeds, ["power off n3"]);
}

#[test]
fn who_waits_for_an_operation_of_a_dead_node_does_it_himself() {
    let mut room = three();
    room.takes = Duration::from_secs(5);
    room.fence("n1", "n3", "off");
    room.run(Duration::from_millis(100));
    let second = room.fence("n2", "n3", "off");
    room.kill("n1");
    assert!(ended(&mut room, &second));
    assert!(!room.nodes["n3"].powered);
}

#[test]
fn a_node_that_is_to_fence_itself_has_another_do_it() {
    let mut room = three();
    let call = room.fence("n3", "n3", "reboot");
    room.run(MINUTE);
    assert!(room.answer(&call).is_none(), "it is gone");
    assert_eq!(room.deeds, ["power off n3"]);
    let call = room.ask("n1", "st_fence_history", options::SYNC, "");
    assert!(ended(&mut room, &call));
}

#[test]
fn delays_decide_a_race() {
    let delays = [("pcmk_delay_base", "n1:5s;n2:0s")];
    let mut room = Room::new(2, 1, &[power("power", &delays)]);
    room.cut(&[&["n1"], &["n2"]]);
    room.run(2 * NOTICE);
    room.fence("n1", "n2", "reboot");
    room.fence("n2", "n1", "reboot");
    room.run(Duration::from_secs(4));
    assert_eq!(room.deeds, ["power off n2"], "n1 is fenced later, so it lives");
}

#[test]
fn devices_are_started_looked_after_and_stopped() {
    let mut room = three();
    let monitor = "<d st_device_id='power' st_device_action='monitor'/>";
    let call = room.ask("n1", "st_execute", 0, monitor);
    assert!(!ended(&mut room, &call), "nobody has started it");
    let register =
        "<st_device_id id='power' agent='fence_power'><attributes switch='power'/></st_device_id>";
    let call = room.ask("n1", "st_device_register", options::SYNC, register);
    assert!(ended(&mut room, &call));
    let call = room.ask("n1", "st_execute", 0, monitor);
    assert!(ended(&mut room, &call));
    let call = room.ask("n1", "st_device_remove", options::SYNC, "<st_device_id id='power'/>");
    assert!(ended(&mut room, &call));
    let call = room.fence("n1", "n3", "off");
    assert!(ended(&mut room, &call), "the CIB has it still");
}

#[test]
fn only_the_privileged_change_devices() {
    let mut room = three();
    let register = "<st_device_id id='x' agent='fence_power'/>";
    for (op, data) in [
        ("st_device_register", register),
        ("st_device_remove", "<st_device_id id='power'/>"),
        ("st_level_add", "<fencing-level id='1' index='1' target='n1' devices='x'/>"),
        ("st_level_remove", "<fencing-level index='1' target='n1'/>"),
    ] {
        let call = room.ask_as("n1", op, options::SYNC, data, "somebody", false);
        assert!(!ended(&mut room, &call), "{op}");
    }
    let call = room.fence("n1", "n3", "off");
    assert!(ended(&mut room, &call));
}

pub(super) fn words_of_people() {
    let confirm = "<f st_target='n3' st_device_action='off'/>";
    let mut room = three();
    let call = room.ask_as("n1", "st_fence", options::MANUAL_ACK, confirm, "somebody", false);
    assert!(!ended(&mut room, &call));
    let call = room.ask("n1", "st_fence", options::MANUAL_ACK, confirm);
    assert!(ended(&mut room, &call));
    assert!(room.deeds.is_empty());
}

#[test]
fn a_confirmation_is_somebodys_word() {
    words_of_people();
}

pub(super) fn watchdogs() {
    let timeout = Duration::from_secs(10);
    let watched = |covered: &'static str| {
        let mut room = Room::new(3, 1, &[]);
        room.configure(|_, configured| {
            configured.watchdog_ms = 10_000;
            if !covered.is_empty() {
                let mut def = device("watchdog", &[("pcmk_host_list", covered)]);
                def.agent = "fence_watchdog".into();
                configured.devices = vec![def];
            }
        });
        room
    };
    // It is gone: it has ended itself after its timeout, and not before.
    let mut room = watched("");
    room.cut(&[&["n1", "n2"], &["n3"]]);
    room.run(NOTICE * 2);
    let call = room.fence("n1", "n3", "reboot");
    let took = room.wait(&call, 5 * MINUTE).expect("answered");
    assert!(room.answer(&call).expect("answered").ok && took >= timeout, "{took:?}");
    // It is there and is told to end itself.
    let mut room = watched("");
    let call = room.fence("n1", "n3", "reboot");
    room.wait(&call, 5 * MINUTE).expect("answered");
    assert_eq!(room.deeds, ["panic off n3"]);
    // It comes back before anybody can know that it was restarted.
    let mut room = watched("");
    room.cut(&[&["n1", "n2"], &["n3"]]);
    room.run(NOTICE * 2);
    let call = room.fence("n1", "n3", "reboot");
    room.run(timeout / 2);
    room.cut(&[]);
    assert!(!ended(&mut room, &call));
    // It hangs instead of ending itself, and is lost only later: its watchdog begins then.
    let mut room = watched("");
    room.manners.insert("panic".into(), Manner::Hangs);
    let call = room.fence("n1", "n3", "reboot");
    room.run(timeout / 2);
    room.cut(&[&["n1", "n2"], &["n3"]]);
    let took = room.wait(&call, 5 * MINUTE).expect("answered");
    assert!(room.answer(&call).expect("answered").ok && took >= timeout, "{took:?}");
    // It has booted and has met nobody: it runs nothing.
    let mut room = watched("");
    room.cut(&[&["n1", "n2"], &["n3"]]);
    room.kill("n3");
    room.restore("n3");
    room.run(MINUTE);
    let call = room.fence("n1", "n3", "reboot");
    assert!(ended(&mut room, &call));
    // It has none.
    let mut room = watched("n1 n2");
    room.cut(&[&["n1", "n2"], &["n3"]]);
    room.run(NOTICE * 2);
    let call = room.fence("n1", "n3", "reboot");
    assert!(!ended(&mut room, &call));
}

#[test]
fn watchdogs_are_believed_when_they_had_time() {
    watchdogs();
}

/// Who is with the majority does not end itself.
pub(super) fn a_minority_claims_nothing() {
    let watched = || {
        let mut room = Room::new(3, 1, &[]);
        room.configure(|_, configured| configured.watchdog_ms = 10_000);
        room
    };
    let mut room = watched();
    room.cut(&[&["n1"], &["n2", "n3"]]);
    room.run(NOTICE * 2);
    let call = room.fence("n1", "n3", "reboot");
    assert!(!ended(&mut room, &call), "{:?}", room.answer(&call));
    // It has the majority only since a moment ago, and the other one had it until then.
    let mut room = watched();
    room.cut(&[&["n1"], &["n2", "n3"]]);
    room.run(NOTICE * 2);
    let call = room.fence("n1", "n3", "reboot");
    room.run(Duration::from_secs(8));
    room.cut(&[&["n1", "n2"], &["n3"]]);
    let took = room.wait(&call, 5 * MINUTE).expect("answered");
    assert!(took >= Duration::from_secs(10), "{took:?}: {:?}", room.answer(&call));
}

#[test]
fn only_a_majority_relies_on_watchdogs() {
    a_minority_claims_nothing();
}

pub(super) fn nobody_else_panics() {
    let mut room = three();
    room.configure(|_, configured| configured.watchdog_ms = 10_000);
    let order = "<stonith_command t='stonith-ng' st_op='st_fence' st_callid='1' st_clientid='x-on-n1' \
                 st_remote_op='x' st_device_id='watchdog' st_device_action='off' st_target='n2'/>";
    let message = Message::parse(order.as_bytes()).expect("XML");
    room.peer_says("n3", "n1", message);
    room.run(MINUTE);
    assert!(room.deeds.is_empty(), "{:?}", room.deeds);
    // Nor does a node end itself for somebody who names no target.
    let off = "<d st_device_id='watchdog' st_device_action='off'/>";
    let call = room.ask("n3", "st_execute", 0, off);
    assert!(!ended(&mut room, &call));
    assert!(room.deeds.is_empty(), "{:?}", room.deeds);
}

#[test]
fn the_watchdog_ends_nobody_else() {
    nobody_else_panics();
}

pub(super) fn unfencing() {
    let mut room =
        Room::new(3, 1, &[device("scsi1", &[]), device("scsi2", &[]), power("power", &[])]);
    let call = room.fence("n1", "n3", "on");
    assert!(ended(&mut room, &call));
    let ons = room.deeds.iter().filter(|deed| deed.ends_with(" on n3")).count();
    assert_eq!(ons, 2, "{:?}", room.deeds);
    // All of them must do it, and the first failure is one.
    let mut room = Room::new(3, 1, &[device("scsi1", &[("switch", "bad")]), device("scsi2", &[])]);
    room.manners.insert("bad".into(), Manner::Fails);
    let call = room.fence("n1", "n3", "on");
    assert!(!ended(&mut room, &call));
}

#[test]
fn all_devices_that_unfence_must_do_so() {
    unfencing();
}

/// A peer of the reference leaves the choice of devices to who does it.
pub(super) fn unfencing_for_a_peer() {
    let request = "<stonith_command t='stonith-ng' st_op='st_fence' st_callid='1' st_timeout='20' \
                   st_clientid='c' st_remote_op='r'><st_calldata><st_target st_target='n3' \
                   st_device_action='on' st_remote_op='r'/></st_calldata></stonith_command>";
    let ons = |first: &str| {
        let devices = [device("scsi1", &[("switch", first)]), device("scsi2", &[])];
        let mut room = Room::new(3, 1, &devices);
        room.manners.insert("bad".into(), Manner::Fails);
        room.send("n2", Some("n3"), request);
        room.run(Duration::from_secs(90));
        room.deeds.iter().filter(|deed| deed.ends_with(" on n3")).count()
    };
    assert_eq!((ons("good"), ons("bad")), (2, 0));
}

#[test]
fn all_devices_that_unfence_must_do_so_for_a_peer() {
    unfencing_for_a_peer();
}

#[test]
fn odd_requests_are_refused() {
    let mut room = three();
    for data in [
        "",
        "<f st_target='n3'/>",
        "<f st_target='' st_device_action='off'/>",
        "<f st_target='n3' st_device_action='explode'/>",
        "<f st_target='n3&#10;action=on' st_device_action='off'/>",
    ] {
        let call = room.ask("n1", "st_fence", 0, data);
        assert!(!ended(&mut room, &call), "{data}");
    }
    let call = room.ask("n1", "st_nonsense", 0, "");
    assert!(!ended(&mut room, &call));
    assert!(room.deeds.is_empty());
}

/// What a peer sends that has gone mad costs a bounded amount of memory, and fences nobody.
#[test]
fn peers_cannot_fill_the_memory() {
    let mut room = three();
    let query = |id: &str, name: &str| {
        let text = format!(
            "<stonith_command t='stonith-ng' st_op='st_query' st_remote_op='{id}' st_origin='n1' \
             st_clientid='c' st_clientname='{name}' st_target='n3' st_device_action='off' \
             st_callid='1' st_timeout='20'/>"
        );
        Message::parse(text.as_bytes()).expect("XML")
    };
    let entries = |room: &mut Room| {
        let call = room.ask("n2", "st_fence_history", options::SYNC, "");
        room.run(Duration::from_millis(1));
        room.answer(&call).expect("answered").entries
    };
    for number in 0..3_000 {
        room.peer_says("n2", "n1", query(&number.to_string(), &format!("client {number}")));
    }
    assert_eq!(entries(&mut room), 500);
    // Another peer has room of its own.
    room.peer_says("n2", "n3", query("other", "client"));
    assert_eq!(entries(&mut room), 501);
    // Nor do long names stay.
    room.peer_says("n2", "n3", query("long", &"x".repeat(100_000)));
    assert_eq!(entries(&mut room), 501);
    // Histories are read as far as operations can be under way.
    let ops = (0..3_000).map(|number| {
        format!("<st_execute st_remote_op='h{number}' st_origin='n3' st_state='1' st_target='x'/>")
    });
    let history = format!(
        "<stonith_command t='stonith-ng' st_op='st_fence_history' st_callopt='1048592'><st_calldata>\
         <st_history>{}</st_history></st_calldata></stonith_command>",
        ops.collect::<String>()
    );
    room.peer_says("n2", "n3", Message::parse(history.as_bytes()).expect("XML"));
    assert_eq!(entries(&mut room), 1_000);
    let call = room.fence("n2", "n3", "off");
    assert!(ended(&mut room, &call), "{:?}", room.answer(&call));
}

/// Devices are registered by clients of the same node.
#[test]
fn peers_register_no_devices() {
    let mut room = Room::new(3, 1, &[]);
    let text = "<stonith_command t='stonith-ng' st_op='st_device_register' st_callid='1'>\
                <st_calldata><st_device_id id='x' agent='fence_power'/></st_calldata>\
                </stonith_command>";
    room.peer_says("n2", "n1", Message::parse(text.as_bytes()).expect("XML"));
    let call = room.fence("n2", "n3", "off");
    assert!(!ended(&mut room, &call));
}

/// A peer that answers twice is one that has answered.
#[test]
fn answers_count_once() {
    let mut room = Room::new(3, 1, &[device("scsi1", &[])]);
    let call = room.fence("n1", "n3", "on");
    let id = room.overheard.id.clone();
    let answer = format!(
        "<st-reply t='stonith-ng' st_op='st_query' st_remote_op='{id}' rc-code='0' op-status='0'>\
         <st_calldata><devices st_target='n3' st-available-devices='0'/></st_calldata></st-reply>"
    );
    for _ in 0..3 {
        room.peer_says("n1", "n2", Message::parse(answer.as_bytes()).expect("XML"));
    }
    assert!(ended(&mut room, &call), "{:?}", room.answer(&call));
    assert_eq!(room.deeds, ["power on n3"]);
}

/// Hundreds of questions for the targets of a device are one for its agent.
#[test]
fn a_list_of_targets_is_asked_for_once() {
    let mut room = three();
    room.takes = Duration::from_secs(1);
    let calls: Vec<String> = (0..20).map(|_| room.fence("n1", "n3", "off")).collect();
    assert!(calls.iter().all(|call| ended(&mut room, call)));
    assert!(room.lists <= 3, "{} lists of three nodes", room.lists);
}

#[test]
fn a_watchdog_counts_from_the_loss_of_corosync() {
    let mut room = Room::new(3, 1, &[]);
    room.configure(|_, configured| configured.watchdog_ms = 10_000);
    room.stop_fencer("n3");
    let call = room.fence("n1", "n3", "reboot");
    assert!(!ended(&mut room, &call), "the target is a Corosync member");
    let call = room.fence("n1", "n3", "reboot");
    room.run(Duration::from_secs(5));
    room.cut(&[&["n1", "n2"], &["n3"]]);
    let took = room.wait(&call, MINUTE).expect("answered");
    assert!(ended(&mut room, &call) && took >= Duration::from_secs(10), "{took:?}");
}

/// A controller reports the nodes that have passed and failed its check.
fn report_watchdogs(room: &mut Room, node: &str, armed: &str, unarmed: &str) {
    let report = format!(
        "<d st_device_id='watchdog' st_device_action='list' st_with_watchdog='{armed}' \
         st_without_watchdog='{unarmed}'/>"
    );
    room.ask(node, "st_execute", 0, &report);
    room.run(NOTICE);
}

#[test]
fn a_watchdog_counts_only_with_evidence() {
    let mut room = Room::new(3, 1, &[]);
    room.configure(|_, configured| configured.watchdog_ms = 10_000);
    let is_fenced = |room: &mut Room, target| {
        let call = room.fence("n1", target, "reboot");
        ended(room, &call)
    };
    assert!(!is_fenced(&mut room, "far"), "no node has ever seen it");
    report_watchdogs(&mut room, "n2", "n2 far", "");
    assert!(!is_fenced(&mut room, "far"), "it is connected");
    report_watchdogs(&mut room, "n2", "n2", "");
    assert!(is_fenced(&mut room, "far"));
    report_watchdogs(&mut room, "n3", "", "n3");
    room.cut(&[&["n1", "n2"], &["n3"]]);
    assert!(!is_fenced(&mut room, "n3"), "it has failed its check");
    let report = "<d st_device_id='watchdog' st_device_action='list' st_with_watchdog='n2' \
                  st_without_watchdog='' st_presumed_watchdog='other n3'/>";
    room.ask("n2", "st_execute", 0, report);
    room.run(NOTICE);
    assert!(is_fenced(&mut room, "other"), "a host of another version has checked it");
    assert!(!is_fenced(&mut room, "n3"), "a presumption does not replace a report");
}

#[test]
fn a_running_agent_does_not_answer_a_later_request() {
    for action in ["on", "off"] {
        let mut room = three();
        room.run(NOTICE);
        // No operation is pending. The last two requests arrive during the first run, and share the
        // next.
        for client in ["a", "b", "c"] {
            let request = format!(
                "<stonith_command t='stonith-ng' st_op='st_fence' st_callid='1' st_timeout='20' \
                 st_clientid='{client}' st_remote_op='{client}' st_device_id='power' \
                 st_target='n3' st_device_action='{action}'/>"
            );
            room.send("n2", Some("n1"), &request);
            room.run(room.takes / 3);
        }
        room.run(MINUTE);
        assert_eq!(room.deeds.len(), 2, "{:?}", room.deeds);
    }
}

#[test]
fn a_forwarded_request_is_answered_after_a_late_query() {
    let mut room = Room::new(2, 1, &[power("power", &[])]);
    let call = room.fence("n1", "n1", "off");
    room.run(Duration::from_millis(1));
    room.crash("n2");
    assert!(!ended(&mut room, &call));
}

#[test]
fn a_forwarded_request_is_answered_if_the_history_is_full() {
    let mut room = Room::new(2, 1, &[]);
    for id in 0..500 {
        let query = format!(
            "<stonith_command t='stonith-ng' st_op='st_query' st_remote_op='{id}' st_origin='n2' \
             st_clientid='c' st_target='other' st_device_action='off' st_callid='0'/>"
        );
        room.peer_says("n1", "n2", Message::parse(query.as_bytes()).expect("XML"));
    }
    let call = room.fence("n1", "n1", "off");
    assert!(!ended(&mut room, &call));
}

#[test]
fn unfencing_fails_while_a_required_device_may_be_unknown() {
    for (host, is_present, succeeds) in
        [("n3", false, false), ("n3", true, false), ("n2", true, true)]
    {
        let devices = [device("scsi1", &[("pcmk_host_list", host)]), power("power", &[])];
        let mut room = Room::new(3, 1, &devices);
        room.manners.insert("metadata".into(), Manner::Fails);
        room.crash("n1");
        room.crash("n3");
        if !is_present {
            room.cut(&[&["n1", "n2"], &["n3"]]);
        }
        room.run(NOTICE * 2);
        let call = room.fence("n1", "n3", "on");
        assert_eq!(ended(&mut room, &call), succeeds, "{:?}", room.answer(&call));
    }
}

/// Each planted mistake makes one of the rules fail, but for those that the campaign finds.
#[cfg(debug_assertions)]
#[test]
fn every_mutant_is_found() {
    let rules: [fn(); 13] = [
        a_watchdog_counts_only_with_evidence,
        a_watchdog_counts_from_the_loss_of_corosync,
        a_running_agent_does_not_answer_a_later_request,
        a_forwarded_request_is_answered_after_a_late_query,
        a_forwarded_request_is_answered_if_the_history_is_full,
        unfencing_fails_while_a_required_device_may_be_unknown,
        both_feeds,
        words_of_people,
        watchdogs,
        a_minority_claims_nothing,
        nobody_else_panics,
        unfencing,
        unfencing_for_a_peer,
    ];
    let elsewhere = ["FENCE-1/", "FENCE-9/", "FENCE-35/"];
    let is_here = |mutant: &&&str| !elsewhere.iter().any(|known| mutant.starts_with(known));
    for mutant in fenced::MUTANTS.iter().filter(is_here) {
        sansio::mutant::set(Some(mutant));
        let found = rules.iter().any(|rule| std::panic::catch_unwind(rule).is_err());
        sansio::mutant::set(None);
        assert!(found, "{mutant} survives");
    }
}
