//! Persistence: which requests wait for the disk, and what survives a power loss.

use std::time::Duration;

use cib_store::text;
use sansio::edge::{Conn, Input, Output};
use testkit::disk::{DiskFaults, SimDirectory};

use super::kit::{CLUSTER, ClientMessage, Kit, PROPERTY, ROOT, SYNC, code, request};

pub(super) const ENOSPC: i32 = -28;
pub(super) const EIO: i32 = -5;
const STATE: &str = "<status><node_state id=\"1\" uname=\"a\"/></status>";

fn property(value: &str) -> String {
    let data = PROPERTY.replace("value=\"1\"", &format!("value=\"{value}\""));
    request("cib_modify", SYNC, "cib_section=\"crm_config\"", &data)
}

/// A status change that differs for each number.
fn state(number: u32) -> String {
    let data = STATE.replace("\"a\"", &format!("\"a{number}\""));
    request("cib_modify", SYNC, "cib_section=\"status\"", &data)
}

/// Connects as a cluster daemon.
fn daemon(kit: &mut Kit) -> Conn {
    let conn = kit.connect("cib_rw", CLUSTER);
    let text = r#"<c cib_op="register" cib_clientname="pacemaker-controld" cib_callopt="4096"/>"#;
    kit.call(conn, text);
    conn
}

/// A daemon with a non-empty configuration, all of which is in `cib.xml`.
fn configured() -> (Kit, Conn) {
    let mut kit = Kit::on_disk();
    let conn = kit.connect("cib_rw", ROOT);
    assert_eq!(code(&kit.call(conn, &property("0"))), Some(0));
    kit.pass(Duration::from_secs(1));
    assert!(journal(&kit.folder).is_none());
    kit.passes_checks = true;
    (kit, conn)
}

/// Like [`configured`], but test writes reach the simulated disk.
pub(super) fn checking() -> (Kit, Conn) {
    let (mut kit, conn) = configured();
    kit.passes_checks = false;
    (kit, conn)
}

/// A daemon that has loaded an archive, and could not set the damaged `cib.xml` aside.
pub(super) fn with_writes_disabled() -> Kit {
    let (mut kit, conn) = configured();
    // The daemon refuses to start from an archive without resources.
    let resource = r#"<primitive id="db" class="ocf" provider="heartbeat" type="Dummy"/>"#;
    let create = request("cib_create", SYNC, r#"cib_section="resources""#, resource);
    for change in [create, property("1")] {
        assert_eq!(code(&kit.call(conn, &change)), Some(0));
        kit.pass(Duration::from_secs(1));
    }
    kit.folder.put("cib.xml", b"");
    kit.folder.faults.fail_name = true;
    let kit = Kit::in_folder(kit.folder, |config| config.files.writes = true);
    assert!(kit.cib().contains(resource), "the archive was not loaded");
    kit
}

fn journal(folder: &SimDirectory) -> Option<&[u8]> {
    folder.content("cib.journal")
}

/// The content that `cib.xml` would have for the current configuration.
pub(super) fn file(kit: &Kit) -> Vec<u8> {
    text::base_text(kit.based.cib().document()).text
}

/// The configuration that a daemon loads from these files.
pub(super) fn started_on(folder: SimDirectory) -> Vec<u8> {
    file(&Kit::in_folder(folder, |_| {}))
}

/// How many log lines of the last input contain this text.
fn count_logged(kit: &Kit, part: &str) -> usize {
    let is_match =
        |output: &&Output<_>| matches!(output, Output::Log { text, .. } if text.contains(part));
    kit.last.iter().filter(is_match).count()
}

fn answers_wait_for_the_disk() {
    let (mut kit, one) = configured();
    let (two, three) = (kit.connect("cib_rw", ROOT), kit.connect("cib_rw", ROOT));
    kit.hangs = true;
    assert_eq!(kit.call(one, &property("a")), []);
    // These two share the sync that follows the one in flight.
    assert_eq!(kit.call(two, &property("b")), []);
    assert_eq!(kit.call(three, &property("c")), []);
    // A request that changes nothing waits for the earlier change that it repeats.
    let four = kit.connect("cib_rw", ROOT);
    assert_eq!(kit.call(four, &property("c")), []);
    // A status change does not wait.
    let five = kit.connect("cib_rw", ROOT);
    assert_eq!(code(&kit.call(five, &state(1))), Some(0));
    kit.last.clear();
    assert!(kit.complete_next());
    assert_eq!(code(&kit.got(one)), Some(0));
    assert_eq!([kit.got(two), kit.got(three), kit.got(four)], [vec![], vec![], vec![]]);
    kit.last.clear();
    assert!(kit.complete_next());
    for conn in [two, three, four] {
        assert_eq!(code(&kit.got(conn)), Some(0));
    }
    // There were no other disk operations.
    assert!(!kit.complete_next());
}

#[test]
fn a_client_is_answered_when_the_disk_has_its_change() {
    answers_wait_for_the_disk();
}

#[test]
fn a_client_that_has_gone_is_not_answered() {
    let (mut kit, one) = configured();
    kit.hangs = true;
    assert_eq!(kit.call(one, &property("a")), []);
    kit.input(Input::Closed { conn: one, why: "it ended".into() });
    kit.last.clear();
    assert!(kit.complete_next());
    assert_eq!((kit.got(one), count_logged(&kit, "answer")), (vec![], 0));
}

/// Requests of many kinds, each of which changes the configuration.
fn requests() -> Vec<String> {
    let of = |name: &str, section: &str, data: &str| {
        let section = format!("cib_section=\"{section}\"");
        request(name, SYNC, if section.len() > 14 { &section } else { "" }, data)
    };
    let rsc = |id: &str| {
        format!("<primitive id=\"{id}\" class=\"ocf\" provider=\"heartbeat\" type=\"Dummy\"/>")
    };
    vec![
        property("it's <1> & more").replace("<1>", "&lt;1&gt;").replace("& ", "&amp; "),
        of("cib_create", "resources", &rsc("a")),
        of("cib_create", "resources", &rsc("b")),
        of(
            "cib_modify",
            "",
            "<configuration><nodes><node id=\"1\" uname=\"n\"/></nodes></configuration>",
        ),
        of("cib_delete", "resources", &rsc("a")),
        of("cib_replace", "resources", &format!("<resources>{}{}</resources>", rsc("c"), rsc("b"))),
        of("cib_bump", "", ""),
        of("cib_modify", "", "<cib have-quorum=\"1\"/>"),
        of("cib_erase", "", ""),
        property("new"),
    ]
}

#[test]
fn acknowledged_changes_survive_any_power_loss() {
    let (mut kit, one) = configured();
    for (at, text) in requests().iter().enumerate() {
        let before = kit.version();
        assert_eq!(code(&kit.call(one, text)), Some(0), "{text}");
        assert_ne!(kit.version(), before, "{text}");
        assert_eq!(code(&kit.call(one, &state(u32::try_from(at).expect("few")))), Some(0));
        // The files are identical, including the stamps.
        for left in kit.folder.after_power_loss() {
            assert_eq!(
                String::from_utf8(started_on(left)),
                String::from_utf8(file(&kit)),
                "after {text}"
            );
        }
        if at % 4 == 3 {
            kit.pass(Duration::from_secs(1));
        }
    }
}

#[test]
fn a_change_writes_only_its_patch() {
    let (mut kit, one) = configured();
    let many: String =
        (0..2000).map(|n| format!("<nvpair id=\"s-{n}\" name=\"n{n}\" value=\"1\"/>")).collect();
    let all = format!(
        "<crm_config><cluster_property_set id=\"s\">{many}</cluster_property_set></crm_config>"
    );
    let text = request("cib_modify", SYNC, "cib_section=\"crm_config\"", &all);
    assert_eq!(code(&kit.call(one, &text)), Some(0));
    kit.pass(Duration::from_secs(1));
    for value in 0..10 {
        assert_eq!(code(&kit.call(one, &property(&format!("x{value}")))), Some(0));
    }
    let len = journal(&kit.folder).map_or(0, <[u8]>::len);
    assert!((1..20_000).contains(&len), "{len} bytes for 10 changes of one value");
}

#[test]
fn a_clean_shutdown_leaves_no_journal() {
    let (mut kit, one) = configured();
    assert_eq!(code(&kit.call(one, &property("a"))), Some(0));
    assert!(journal(&kit.folder).is_some());
    let last = file(&kit);
    kit.hangs = true;
    kit.input(Input::Stop);
    let ends = |kit: &Kit| kit.last.iter().any(|o| matches!(o, Output::Exit { code: 0 }));
    assert!(!ends(&kit), "the file is not written yet");
    while kit.complete_next() {}
    assert!(ends(&kit));
    assert_eq!(kit.folder.content("cib.xml"), Some(&last[..]));
    assert!(journal(&kit.folder).is_none());
}

#[test]
fn a_stop_before_the_files_are_read_ends_at_once() {
    let mut kit = Kit::on_disk();
    let folder = kit.folder.clone();
    kit = Kit::hanging(folder);
    kit.input(Input::Stop);
    assert!(kit.last.iter().any(|o| matches!(o, Output::Exit { code: 0 })), "{:?}", kit.last);
}

#[test]
fn the_first_change_on_a_full_disk_is_refused_without_taking_effect() {
    let (mut kit, one) = checking();
    let before = kit.cib();
    kit.folder.faults.full = true;
    // Failed test writes do not use up the allowance.
    for _ in 0..30 {
        assert_eq!(code(&kit.call(one, &property("a"))), Some(ENOSPC));
        assert_eq!(count_logged(&kit, "was refused: /cib is not writable: the disk is full"), 1);
    }
    assert_eq!(kit.cib(), before);
    assert_eq!(code(&kit.call(one, &state(1))), Some(0));
    kit.folder.faults.full = false;
    assert_eq!(code(&kit.call(one, &property("a"))), Some(0));
}

#[test]
fn a_frozen_disk_refuses_the_first_change_and_a_slow_one_accepts_the_retry() {
    let (mut kit, one) = checking();
    let before = kit.cib();
    kit.hangs = true;
    assert_eq!(kit.call(one, &property("a")), []);
    kit.pass(Duration::from_secs(5));
    assert_eq!(code(&kit.got(one)), Some(EIO));
    while kit.complete_next() {}
    assert_eq!(kit.cib(), before);
    assert_eq!(kit.call(one, &property("a")), []);
    kit.pass(Duration::from_secs(6));
    while kit.complete_next() {}
    assert_eq!(code(&kit.got(one)), Some(0));
}

#[test]
fn a_delayed_change_is_never_overtaken_by_a_later_one() {
    let (mut kit, one) = checking();
    kit.hangs = true;
    for value in ["first", "second"] {
        let text = property(value).replace("\"4096\"", "\"0\"");
        kit.send(one, messaging::ipc::Flags::NONE, text.as_bytes());
    }
    assert!(kit.cib().contains("value=\"first\""));
    kit.input(Input::Closed { conn: one, why: "it exited".into() });
    assert!(kit.cib().contains("value=\"second\""));
    let two = kit.connect("cib_rw", ROOT);
    assert_eq!(kit.call(two, &property("interrupted")), []);
    kit.input(Input::Closed { conn: two, why: "it was killed".into() });
    while kit.complete_next() {}
    assert!(kit.cib().contains("value=\"second\""));
}

#[test]
fn a_burst_gets_ten_test_writes_in_a_second() {
    let (mut kit, one) = checking();
    for value in 1..=10 {
        assert_eq!(code(&kit.call(one, &property(&value.to_string()))), Some(0));
    }
    kit.hangs = true;
    assert_eq!(kit.call(one, &property("unchecked")), []);
    assert!(kit.cib().contains("unchecked"));
}

/// Fills the disk between a change's test write and its journal entry.
fn full() -> (Kit, Conn) {
    let (mut kit, one) = configured();
    kit.folder.faults.full = true;
    assert_eq!(code(&kit.call(one, &property("unsaved"))), Some(ENOSPC));
    assert_eq!(count_logged(&kit, "took effect but could not be saved"), 1);
    assert_eq!(count_logged(&kit, "the disk is full"), 1);
    assert_eq!(count_logged(&kit, "Free some space"), 1, "{:?}", kit.last);
    (kit, one)
}

fn a_full_disk_takes_no_changes_of_clients() {
    let (mut kit, one) = full();
    let two = kit.connect("cib_rw", ROOT);
    let before = kit.version();
    for text in &requests()[1..] {
        // This request would change nothing, because its resource was never created.
        if text.contains("\"a\"") && text.contains("delete") {
            continue;
        }
        assert_eq!(code(&kit.call(two, text)), Some(ENOSPC), "{text}");
    }
    assert_eq!(kit.version(), before, "a refused change is not applied");
    assert_eq!(count_logged(&kit, "Configuration changes cannot be saved"), 0, "logged once");
    // Queries, dry runs and status changes proceed.
    assert_eq!(code(&kit.call(two, &request("cib_query", SYNC, "", ""))), Some(0));
    let dry = property("dry").replace("cib_callopt=\"4096\"", "cib_callopt=\"4608\"");
    kit.send(two, messaging::ipc::Flags::CLIENT_RESPONSE, dry.as_bytes());
    assert_eq!(code(&kit.got(two)), Some(0));
    assert_eq!(code(&kit.call(two, &state(1))), Some(0));
    // A peer's change is executed.
    kit.message("n2", &property("theirs"));
    assert!(kit.cib().contains("theirs"));
    // An invalid request still gets its own error.
    let invalid = request("cib_create", SYNC, "cib_section=\"resources\"", "<primitive id=\"p\"/>");
    assert_eq!(code(&kit.call(two, &invalid)), Some(-203));
    kit.pass(Duration::from_secs(2));
    assert_eq!(kit.got(one), []);
    // When the disk has room again, a new `cib.xml` gets all changes.
    kit.folder.faults = DiskFaults::default();
    kit.pass(Duration::from_secs(2));
    assert_eq!((kit.got(one), count_logged(&kit, "are being saved in /cib again")), (vec![], 1));
    let last = file(&kit);
    assert!(kit.folder.after_power_loss().into_iter().all(|left| started_on(left) == last));
    assert_eq!(code(&kit.call(two, &property("b"))), Some(0));
}

#[test]
fn a_full_disk_takes_no_changes_until_it_has_room() {
    a_full_disk_takes_no_changes_of_clients();
}

#[test]
fn a_request_that_changes_nothing_does_not_hang_on_a_full_disk() {
    let (mut kit, _) = full();
    let two = kit.connect("cib_rw", ROOT);
    let by_xpath = SYNC | cib::CallOptions::XPATH.bits();
    let absent = request("cib_delete", by_xpath, "cib_section=\"//node_state[@id='9']\"", "");
    assert_eq!(code(&kit.call(two, &absent)), Some(0));
    // This value is in effect, but it is not on disk.
    assert_eq!(code(&kit.call(two, &property("unsaved"))), Some(ENOSPC));
}

#[test]
fn a_start_on_a_full_disk_serves_the_status() {
    let mut folder = configured().0.folder;
    // Without its digest the file has to be written again at the start.
    folder.take("cib.xml.sig");
    folder.faults.full = true;
    let mut kit = Kit::in_folder(folder, |config| config.files.writes = true);
    assert!(kit.logged("successfully started"));
    let conn = kit.connect("cib_rw", ROOT);
    assert_eq!(code(&kit.call(conn, &property("a"))), Some(ENOSPC));
    assert_eq!(code(&kit.call(conn, &state(1))), Some(0));
}

#[test]
fn changes_are_refused_if_the_start_could_not_set_a_damaged_file_aside() {
    let mut kit = with_writes_disabled();
    let (conn, daemon) = (kit.connect("cib_rw", ROOT), daemon(&mut kit));
    assert_eq!(code(&kit.call(conn, &property("a"))), Some(EIO));
    assert_eq!(code(&kit.call(conn, &state(1))), Some(0));
    assert_eq!(code(&kit.call(daemon, &property("b"))), Some(0));
}

fn daemons_do_not_depend_on_the_disk() {
    let (mut kit, one) = configured();
    let daemon = daemon(&mut kit);
    kit.hangs = true;
    assert_eq!(kit.call(one, &property("a")), []);
    assert_eq!(code(&kit.call(daemon, &property("b"))), Some(0), "it does not wait");
    let (mut kit, _) = full();
    let daemon = self::daemon(&mut kit);
    assert_eq!(code(&kit.call(daemon, &property("c"))), Some(0), "it is not refused");
    // An unprivileged client with a daemon's name is not exempt.
    let impostor = kit.connect("cib_rw", super::kit::MEMBER);
    kit.call(
        impostor,
        r#"<c cib_op="register" cib_clientname="pacemaker-controld" cib_callopt="4096"/>"#,
    );
    assert_eq!(code(&kit.call(impostor, &property("d"))), Some(ENOSPC));
}

#[test]
fn the_clusters_daemons_do_not_depend_on_the_disk() {
    daemons_do_not_depend_on_the_disk();
}

#[test]
fn an_unresponsive_disk_counts_as_failing() {
    let (mut kit, one) = configured();
    let two = kit.connect("cib_rw", ROOT);
    kit.hangs = true;
    assert_eq!(kit.call(one, &property("a")), []);
    kit.pass(Duration::from_millis(4900));
    assert_eq!(kit.call(two, &property("b")), []);
    kit.pass(Duration::from_millis(200));
    assert_eq!(count_logged(&kit, "has not responded for 5 s"), 1);
    let three = kit.connect("cib_rw", ROOT);
    assert_eq!(code(&kit.call(three, &property("c"))), Some(EIO));
    assert_eq!(code(&kit.call(three, &state(1))), Some(0));
    kit.hangs = false;
    kit.last.clear();
    while kit.complete_next() {}
    assert_eq!((code(&kit.got(one)), code(&kit.got(two))), (Some(0), Some(0)));
    assert_eq!(code(&kit.call(three, &property("c"))), Some(0));
}

#[test]
fn startup_selects_a_usable_cib_file() {
    // An archive without resources would be no fallback for a damaged file [STO-15].
    let mut kit = Kit::on_disk();
    let one = kit.connect("cib_rw", ROOT);
    let resource = r#"<primitive id="r" class="ocf" provider="pacemaker" type="Dummy"/>"#;
    let create = request("cib_create", SYNC, "cib_section=\"resources\"", resource);
    assert_eq!(code(&kit.call(one, &create)), Some(0));
    kit.pass(Duration::from_secs(1));
    assert_eq!(code(&kit.call(one, &property("second"))), Some(0));
    kit.pass(Duration::from_secs(1));
    let good = kit.folder.clone();
    let last = file(&kit);
    let archived = good.content("cib-2.raw").expect("what it was before").to_vec();
    let start_with = |change: &dyn Fn(&mut SimDirectory)| {
        let mut folder = good.clone();
        change(&mut folder);
        let kit = Kit::in_folder(folder, |config| config.files.writes = true);
        let is_aside = kit.folder.files().any(|(name, _)| name.starts_with("cib.auto."));
        (file(&kit) == last, file(&kit) == archived, is_aside)
    };
    assert_eq!(start_with(&|_| {}), (true, false, false));
    assert_eq!(
        start_with(&|folder| folder.take("cib.xml.sig")),
        (true, false, false),
        "a restored one"
    );
    assert_eq!(start_with(&|folder| folder.put("cib.xml", b"")), (false, true, true), "empty");
    let torn = last[..last.len() / 2].to_vec();
    assert_eq!(start_with(&|folder| folder.put("cib.xml", &torn)), (false, true, true), "torn");
    let tampered = String::from_utf8_lossy(&last).replace("second", "2nd");
    let tampered = tampered.as_bytes();
    assert_eq!(
        start_with(&|folder| folder.put("cib.xml", tampered)),
        (false, true, true),
        "tampered"
    );
    let kit = Kit::in_folder(SimDirectory::new(), |config| config.files.writes = true);
    assert_eq!(kit.version(), "0.0.0");
}

#[test]
fn a_file_that_the_schema_refuses_stays_as_it_is() {
    let mut kit = Kit::on_disk();
    let text = String::from_utf8(file(&kit)).expect("UTF-8");
    let text = text.replace("<nodes/>", "<nonsense/>");
    kit.folder = SimDirectory::new();
    kit.folder.put("cib.xml", text.as_bytes());
    let mut kit = Kit::in_folder(kit.folder, |config| config.files.writes = true);
    assert!(kit.logged("cannot be used"));
    assert!(
        kit.logged("CIB does not validate: validation against schema ") && kit.logged("nonsense")
    );
    let conn = kit.connect("cib_rw", ROOT);
    assert_eq!(code(&kit.call(conn, &property("a"))), Some(-203));
    kit.input(Input::Stop);
    assert!(kit.last.iter().any(|o| matches!(o, Output::Exit { code: 0 })));
    assert_eq!(kit.folder.files().count(), 1);
    assert_eq!(kit.folder.content("cib.xml"), Some(text.as_bytes()));
}

#[test]
fn two_pending_requests_on_one_connection_both_get_replies() {
    let (mut kit, one) = configured();
    kit.hangs = true;
    let event = |value: &str| property(value).replace("\"4096\"", "\"0\"");
    for value in ["a", "b"] {
        kit.send(one, messaging::ipc::Flags::NONE, event(value).as_bytes());
        assert_eq!(kit.got(one), []);
    }
    kit.last.clear();
    while kit.complete_next() {}
    let got = kit.got(one);
    assert!(matches!(&got[..], [ClientMessage::Event(_), ClientMessage::Event(_)]), "{got:?}");
}

#[cfg(debug_assertions)]
pub(super) const RULES: &[fn()] = &[
    answers_wait_for_the_disk,
    a_full_disk_takes_no_changes_of_clients,
    daemons_do_not_depend_on_the_disk,
];
