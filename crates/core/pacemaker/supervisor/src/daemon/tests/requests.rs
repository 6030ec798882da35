//! Client requests, and the synchronization with sbd.

use messaging::ipc::{Codec, Flags};
use sansio::Rng;
use sansio::edge::{Conn, Credentials, Input};

use super::machine::{HACLIENT, Machine, config};
use crate::{Config, SUBDAEMONS};

const CLIENT: Conn = Conn(1 << 32);

fn connect(machine: &mut Machine, uid: u32) {
    let peer = Credentials { pid: 999, uid, gid: HACLIENT };
    machine.input(Input::Accepted { conn: CLIENT, service: "pacemakerd".into(), peer });
}

/// Sends a request and returns the replies.
fn request(machine: &mut Machine, task: &str, from: &str) -> Vec<String> {
    let text = format!(
        "<create_request_adv t=\"crmd\" subt=\"request\" reference=\"r-1\" crm_task=\"{task}\" \
         crm_sys_to=\"pacemakerd\" crm_sys_from=\"{from}\"/>"
    );
    let frame = Codec::default().request(7, Flags::CLIENT_RESPONSE, text.as_bytes());
    machine.to_clients.clear();
    machine.input(Input::Frame { conn: CLIENT, frame: frame.expect("short") });
    let replies = machine.to_clients.iter().map(|(_, frame)| Codec::default().read(frame));
    replies.map(|text| String::from_utf8(text.expect("ours").text).expect("UTF-8")).collect()
}

#[test]
fn a_ping_reports_state_and_progress() {
    let mut machine = Machine::running(config());
    machine.advance(7_000);
    connect(&mut machine, 1000);
    let replies = request(&mut machine, "ping", "5_crmadmin");
    assert!(
        replies[0].starts_with("<ack ") && replies[0].contains("status=\"112\""),
        "{replies:?}"
    );
    assert_eq!(
        replies[1],
        "<create_reply_adv origin=\"handle_ping_request\" t=\"crmd\" version=\"3.19.6\" \
         subt=\"response\" reference=\"r-1\" crm_task=\"ping\" crm_sys_to=\"5_crmadmin\" \
         crm_sys_from=\"pacemakerd\"><crm_xml><ping_response crm_subsystem=\"pacemakerd\" \
         pacemakerd_state=\"running\" crm-timestamp=\"7\" result=\"ok\"/></crm_xml></create_reply_adv>"
    );
    let replies = request(&mut machine, "rm_node_cache", "x");
    assert!(replies.len() == 1 && replies[0].contains("status=\"0\""), "{replies:?}");
    let replies = request(&mut machine, "dance", "x");
    assert!(replies.len() == 1 && replies[0].contains("status=\"2\""), "{replies:?}");
}

#[test]
fn the_privileged_alone_may_stop_a_node() {
    let mut machine = Machine::running(config());
    connect(&mut machine, 1000);
    let replies = request(&mut machine, "quit", "x");
    assert!(replies[1].contains("<shutdown op-status=\"4\"/>"), "{replies:?}");
    assert_eq!(machine.alive().len(), SUBDAEMONS.len());
    connect(&mut machine, 0);
    let replies = request(&mut machine, "quit", "x");
    assert!(replies[1].contains("<shutdown op-status=\"0\"/>"), "{replies:?}");
    assert!(machine.alive().is_empty());
}

#[test]
fn sbd_is_waited_for_at_start_and_end() {
    synchronizes_with_sbd(Some(true), 60_000);
    synchronizes_with_sbd(None, 5_000);
}

#[test]
fn without_the_setting_an_sbd_that_never_asks_only_delays_the_start() {
    let mut machine = Machine::new(Config { sbd_sync: None, ..config() }, &["sbd"]);
    machine.advance(60_000);
    assert_eq!(machine.alive().len(), SUBDAEMONS.len() + 1);
    machine.input(Input::Stop);
    machine.advance(60_000);
    assert_eq!(machine.log.last().map(String::as_str), Some("exit 0"));
}

fn synchronizes_with_sbd(sbd_sync: Option<bool>, trigger_after_ms: u64) {
    let mut machine = Machine::new(Config { sbd_sync, ..config() }, &["sbd"]);
    machine.advance(trigger_after_ms);
    assert_eq!(machine.alive(), ["sbd"]);
    connect(&mut machine, 0);
    let replies = request(&mut machine, "ping", "9_crmadmin");
    assert!(replies[1].contains("\"wait_for_ping\""), "{replies:?}");
    assert_eq!(machine.alive(), ["sbd"], "only sbd counts");
    request(&mut machine, "ping", "8_sbd");
    assert_eq!(machine.alive().len(), SUBDAEMONS.len() + 1);
    machine.input(Input::Stop);
    machine.advance(60_000);
    let wait = "Waiting for SBD to pick up shutdown-complete-state.";
    assert_eq!(machine.log.last().map(String::as_str), Some(wait));
    let replies = request(&mut machine, "ping", "8_sbd");
    assert!(replies[1].contains("\"shutdown_complete\""), "{replies:?}");
    machine.input(Input::Closed { conn: CLIENT, why: "bye".into() });
    assert_eq!(machine.log.last().map(String::as_str), Some("exit 0"));
}

/// sbd pings only once, and on a slow machine it does so before pacemakerd waits for that.
#[test]
fn an_sbd_that_has_asked_early_is_not_waited_for() {
    let mut machine = Machine::new(Config { sbd_sync: Some(true), ..config() }, &["sbd"]);
    connect(&mut machine, 0);
    request(&mut machine, "ping", "8_sbd");
    machine.advance(60_000);
    assert_eq!(machine.alive().len(), SUBDAEMONS.len() + 1);
}

#[test]
fn a_shutdown_ends_although_sbd_never_asks_again() {
    let mut machine = Machine::new(Config { sbd_sync: Some(true), ..config() }, &["sbd"]);
    connect(&mut machine, 0);
    request(&mut machine, "ping", "8_sbd");
    machine.run();
    machine.input(Input::Stop);
    machine.advance(100_000);
    assert_eq!(machine.log.last().map(String::as_str), Some("exit 0"));
}

#[test]
fn the_supervisor_does_not_wait_for_an_sbd_that_exited() {
    let mut machine = Machine::new(Config { sbd_sync: Some(true), ..config() }, &["sbd"]);
    machine.run();
    machine.terminate("sbd", Err(9));
    assert_eq!(machine.alive().len(), SUBDAEMONS.len());
    machine.input(Input::Stop);
    assert_eq!(machine.log.last().map(String::as_str), Some("exit 0"));
}

#[test]
fn mutated_requests_never_panic() {
    let mut machine = Machine::running(config());
    connect(&mut machine, 1000);
    let text = b"<r crm_task=\"quit\" reference=\"a\" crm_sys_from=\"sbd\"><crm_xml/></r>";
    let whole = Codec::default().request(1, Flags::CLIENT_RESPONSE, text).expect("short");
    let mut rng = Rng::new(0x7063_6d6b);
    for _ in 0..3000 {
        let mut frame = whole.clone();
        for _ in 0..=rng.below(3) {
            let at = usize::try_from(rng.below(frame.body.len() as u64)).expect("small");
            match rng.below(2) {
                0 => frame.body[at] = u8::try_from(rng.below(256)).expect("a byte"),
                _ => frame.body.truncate(at.max(1)),
            }
        }
        machine.input(Input::Frame { conn: CLIENT, frame });
        machine.to_clients.clear();
    }
    assert_eq!(machine.alive().len(), SUBDAEMONS.len());
}
