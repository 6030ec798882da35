//! Clients.

use messaging::ipc::{Codec, Flags};
use sansio::Rng;
use sansio::edge::{Conn, Credentials, Input};

use super::machine::{HACLIENT, Machine, config};
use crate::{Config, DAEMONS};

const CLIENT: Conn = Conn(1 << 32);

fn connect(machine: &mut Machine, uid: u32) {
    let peer = Credentials { pid: 999, uid, gid: HACLIENT };
    machine.input(Input::Accepted { conn: CLIENT, service: "pacemakerd".into(), peer });
}

/// Sends a request; the texts that come back.
fn request(machine: &mut Machine, task: &str, from: &str) -> Vec<String> {
    let text = format!(
        "<create_request_adv t=\"crmd\" subt=\"request\" reference=\"r-1\" crm_task=\"{task}\" \
         crm_sys_to=\"pacemakerd\" crm_sys_from=\"{from}\"/>"
    );
    let frame = Codec::default().request(7, Flags::CLIENT_RESPONSE, text.as_bytes());
    machine.said.clear();
    machine.input(Input::Frame { conn: CLIENT, frame: frame.expect("short") });
    let said = machine.said.iter().map(|(_, frame)| Codec::default().read(frame));
    said.map(|text| String::from_utf8(text.expect("ours").text).expect("UTF-8")).collect()
}

#[test]
fn a_ping_tells_state_and_progress() {
    let mut machine = Machine::running(config());
    machine.pass(7_000);
    connect(&mut machine, 1000);
    let said = request(&mut machine, "ping", "5_crmadmin");
    assert!(said[0].starts_with("<ack ") && said[0].contains("status=\"112\""), "{said:?}");
    assert_eq!(
        said[1],
        "<create_reply_adv origin=\"handle_ping_request\" t=\"crmd\" version=\"3.19.6\" \
         subt=\"response\" reference=\"r-1\" crm_task=\"ping\" crm_sys_to=\"5_crmadmin\" \
         crm_sys_from=\"pacemakerd\"><crm_xml><ping_response crm_subsystem=\"pacemakerd\" \
         pacemakerd_state=\"running\" crm-timestamp=\"7\" result=\"ok\"/></crm_xml></create_reply_adv>"
    );
    let said = request(&mut machine, "rm_node_cache", "x");
    assert!(said.len() == 1 && said[0].contains("status=\"0\""), "{said:?}");
    let said = request(&mut machine, "dance", "x");
    assert!(said.len() == 1 && said[0].contains("status=\"2\""), "{said:?}");
}

#[test]
fn the_privileged_alone_may_stop_a_node() {
    let mut machine = Machine::running(config());
    connect(&mut machine, 1000);
    let said = request(&mut machine, "quit", "x");
    assert!(said[1].contains("<shutdown op-status=\"4\"/>"), "{said:?}");
    assert_eq!(machine.alive().len(), DAEMONS.len());
    connect(&mut machine, 0);
    let said = request(&mut machine, "quit", "x");
    assert!(said[1].contains("<shutdown op-status=\"0\"/>"), "{said:?}");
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
    machine.pass(60_000);
    assert_eq!(machine.alive().len(), DAEMONS.len() + 1);
    machine.input(Input::Stop);
    machine.pass(60_000);
    assert_eq!(machine.log.last().map(String::as_str), Some("exit 0"));
}

fn synchronizes_with_sbd(sbd_sync: Option<bool>, trigger_after_ms: u64) {
    let mut machine = Machine::new(Config { sbd_sync, ..config() }, &["sbd"]);
    machine.pass(trigger_after_ms);
    assert_eq!(machine.alive(), ["sbd"]);
    connect(&mut machine, 0);
    let said = request(&mut machine, "ping", "9_crmadmin");
    assert!(said[1].contains("\"wait_for_ping\""), "{said:?}");
    assert_eq!(machine.alive(), ["sbd"], "only sbd counts");
    request(&mut machine, "ping", "8_sbd");
    assert_eq!(machine.alive().len(), DAEMONS.len() + 1);
    machine.input(Input::Stop);
    machine.pass(60_000);
    let wait = "Waiting for SBD to pick up shutdown-complete-state.";
    assert_eq!(machine.log.last().map(String::as_str), Some(wait));
    let said = request(&mut machine, "ping", "8_sbd");
    assert!(said[1].contains("\"shutdown_complete\""), "{said:?}");
    machine.input(Input::Closed { conn: CLIENT, why: "bye".into() });
    assert_eq!(machine.log.last().map(String::as_str), Some("exit 0"));
}

/// It asks once, and on a slow machine before anybody waits for that.
#[test]
fn an_sbd_that_has_asked_early_is_not_waited_for() {
    let mut machine = Machine::new(Config { sbd_sync: Some(true), ..config() }, &["sbd"]);
    connect(&mut machine, 0);
    request(&mut machine, "ping", "8_sbd");
    machine.pass(60_000);
    assert_eq!(machine.alive().len(), DAEMONS.len() + 1);
}

#[test]
fn nobody_waits_for_an_sbd_that_has_ended() {
    let mut machine = Machine::new(Config { sbd_sync: Some(true), ..config() }, &["sbd"]);
    machine.run();
    machine.end("sbd", Err(9));
    assert_eq!(machine.alive().len(), DAEMONS.len());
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
        machine.said.clear();
    }
    assert_eq!(machine.alive().len(), DAEMONS.len());
}
