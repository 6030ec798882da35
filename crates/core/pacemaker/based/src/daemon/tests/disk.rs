//! A daemon and its disk: what waits for it, what does not, and what is there
//! after a loss of power.

use std::time::Duration;

use cib_store::text;
use sansio::edge::{Conn, Input, Output};
use testkit::disk::{Folder, FolderFaults};

use super::kit::{CLUSTER, Got, Kit, PROPERTY, ROOT, SYNC, code, request};

const ENOSPC: i32 = -28;
const EIO: i32 = -5;
const STATE: &str = "<status><node_state id=\"1\" uname=\"a\"/></status>";

fn property(value: &str) -> String {
    let data = PROPERTY.replace("value=\"1\"", &format!("value=\"{value}\""));
    request("cib_modify", SYNC, "cib_section=\"crm_config\"", &data)
}

/// A change of the status, another one for each number.
fn state(number: u32) -> String {
    let data = STATE.replace("\"a\"", &format!("\"a{number}\""));
    request("cib_modify", SYNC, "cib_section=\"status\"", &data)
}

/// A connection of one of the cluster's daemons.
fn daemon(kit: &mut Kit) -> Conn {
    let conn = kit.connect("cib_rw", CLUSTER);
    let text = r#"<c cib_op="register" cib_clientname="pacemaker-controld" cib_callopt="4096"/>"#;
    kit.ask(conn, text);
    conn
}

/// A daemon whose configuration has something in it, with all of it in `cib.xml`.
fn configured() -> (Kit, Conn) {
    let mut kit = Kit::on_disk();
    let conn = kit.connect("cib_rw", ROOT);
    assert_eq!(code(&kit.ask(conn, &property("0"))), Some(0));
    kit.pass(Duration::from_secs(1));
    assert!(journal(&kit.folder).is_none());
    kit.passes_checks = true;
    (kit, conn)
}

/// The same, with test writes that reach the disk.
fn checking() -> (Kit, Conn) {
    let (mut kit, conn) = configured();
    kit.passes_checks = false;
    (kit, conn)
}

fn journal(folder: &Folder) -> Option<&[u8]> {
    folder.content("cib.journal")
}

/// What the file of the configuration as it is now would hold.
fn file(kit: &Kit) -> Vec<u8> {
    text::base_text(kit.based.cib().document()).text
}

/// What a daemon runs on that is started on these files.
fn started_on(folder: Folder) -> Vec<u8> {
    file(&Kit::in_folder(folder, |_| {}))
}

/// How often the last inputs were said this.
fn said(kit: &Kit, part: &str) -> usize {
    let is_it =
        |output: &&Output<_>| matches!(output, Output::Log { text, .. } if text.contains(part));
    kit.last.iter().filter(is_it).count()
}

fn answers_wait_for_the_disk() {
    let (mut kit, one) = configured();
    let (two, three) = (kit.connect("cib_rw", ROOT), kit.connect("cib_rw", ROOT));
    kit.hangs = true;
    assert_eq!(kit.ask(one, &property("a")), []);
    // These wait for the sync after the one that is under way, together.
    assert_eq!(kit.ask(two, &property("b")), []);
    assert_eq!(kit.ask(three, &property("c")), []);
    // What is so already is not safer than the change that made it so.
    let four = kit.connect("cib_rw", ROOT);
    assert_eq!(kit.ask(four, &property("c")), []);
    // What is no change of the configuration does not wait, nor do daemons.
    let five = kit.connect("cib_rw", ROOT);
    assert_eq!(code(&kit.ask(five, &state(1))), Some(0));
    kit.last.clear();
    assert!(kit.answer());
    assert_eq!(code(&kit.got(one)), Some(0));
    assert_eq!([kit.got(two), kit.got(three), kit.got(four)], [vec![], vec![], vec![]]);
    kit.last.clear();
    assert!(kit.answer());
    for conn in [two, three, four] {
        assert_eq!(code(&kit.got(conn)), Some(0));
    }
    // Nothing else was asked of the disk meanwhile.
    assert!(!kit.answer());
}

#[test]
fn a_client_is_answered_when_the_disk_has_its_change() {
    answers_wait_for_the_disk();
}

#[test]
fn a_client_that_has_gone_is_not_answered() {
    let (mut kit, one) = configured();
    kit.hangs = true;
    assert_eq!(kit.ask(one, &property("a")), []);
    kit.input(Input::Closed { conn: one, why: "it ended".into() });
    kit.last.clear();
    assert!(kit.answer());
    assert_eq!((kit.got(one), said(&kit, "answer")), (vec![], 0));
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
fn what_was_acknowledged_is_there_after_any_loss_of_power() {
    let (mut kit, one) = configured();
    for (at, text) in requests().iter().enumerate() {
        let before = kit.version();
        assert_eq!(code(&kit.ask(one, text)), Some(0), "{text}");
        assert_ne!(kit.version(), before, "{text}");
        assert_eq!(code(&kit.ask(one, &state(u32::try_from(at).expect("few")))), Some(0));
        // To the last byte, who changed it and when included.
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
fn a_change_costs_the_disk_its_patch() {
    let (mut kit, one) = configured();
    let many: String =
        (0..2000).map(|n| format!("<nvpair id=\"s-{n}\" name=\"n{n}\" value=\"1\"/>")).collect();
    let all = format!(
        "<crm_config><cluster_property_set id=\"s\">{many}</cluster_property_set></crm_config>"
    );
    let text = request("cib_modify", SYNC, "cib_section=\"crm_config\"", &all);
    assert_eq!(code(&kit.ask(one, &text)), Some(0));
    kit.pass(Duration::from_secs(1));
    for value in 0..10 {
        assert_eq!(code(&kit.ask(one, &property(&format!("x{value}")))), Some(0));
    }
    let len = journal(&kit.folder).map_or(0, <[u8]>::len);
    assert!((1..20_000).contains(&len), "{len} bytes for 10 changes of one value");
}

#[test]
fn the_end_leaves_no_journal() {
    let (mut kit, one) = configured();
    assert_eq!(code(&kit.ask(one, &property("a"))), Some(0));
    assert!(journal(&kit.folder).is_some());
    let last = file(&kit);
    kit.hangs = true;
    kit.input(Input::Stop);
    let ends = |kit: &Kit| kit.last.iter().any(|o| matches!(o, Output::Exit { code: 0 }));
    assert!(!ends(&kit), "the file is not written yet");
    while kit.answer() {}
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
        assert_eq!(code(&kit.ask(one, &property("a"))), Some(ENOSPC));
        assert_eq!(said(&kit, "was refused: /cib is not writable: the disk is full"), 1);
    }
    assert_eq!(kit.cib(), before);
    assert_eq!(code(&kit.ask(one, &state(1))), Some(0));
    kit.folder.faults.full = false;
    assert_eq!(code(&kit.ask(one, &property("a"))), Some(0));
}

#[test]
fn a_frozen_disk_refuses_the_first_change_and_a_slow_one_accepts_the_retry() {
    let (mut kit, one) = checking();
    let before = kit.cib();
    kit.hangs = true;
    assert_eq!(kit.ask(one, &property("a")), []);
    kit.pass(Duration::from_secs(5));
    assert_eq!(code(&kit.got(one)), Some(EIO));
    while kit.answer() {}
    assert_eq!(kit.cib(), before);
    assert_eq!(kit.ask(one, &property("a")), []);
    kit.pass(Duration::from_secs(6));
    while kit.answer() {}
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
    assert_eq!(kit.ask(two, &property("interrupted")), []);
    kit.input(Input::Closed { conn: two, why: "it was killed".into() });
    while kit.answer() {}
    assert!(kit.cib().contains("value=\"second\""));
}

#[test]
fn a_burst_gets_ten_test_writes_in_a_second() {
    let (mut kit, one) = checking();
    for value in 1..=10 {
        assert_eq!(code(&kit.ask(one, &property(&value.to_string()))), Some(0));
    }
    kit.hangs = true;
    assert_eq!(kit.ask(one, &property("unchecked")), []);
    assert!(kit.cib().contains("unchecked"));
}

/// Fills the disk between a change's test write and its journal entry.
fn full() -> (Kit, Conn) {
    let (mut kit, one) = configured();
    kit.folder.faults.full = true;
    assert_eq!(code(&kit.ask(one, &property("unsaved"))), Some(ENOSPC));
    assert_eq!(said(&kit, "took effect but could not be saved"), 1);
    assert_eq!(said(&kit, "the disk is full"), 1);
    assert_eq!(said(&kit, "Free some space"), 1, "{:?}", kit.last);
    (kit, one)
}

fn a_full_disk_takes_no_changes_of_clients() {
    let (mut kit, one) = full();
    let two = kit.connect("cib_rw", ROOT);
    let before = kit.version();
    for text in &requests()[1..] {
        // However it is phrased.
        if text.contains("\"a\"") && text.contains("delete") {
            continue;
        }
        assert_eq!(code(&kit.ask(two, text)), Some(ENOSPC), "{text}");
    }
    assert_eq!(kit.version(), before, "nobody has heard of it");
    assert_eq!(said(&kit, "Configuration changes cannot be saved"), 0, "it is said once");
    // Questions, dry runs and changes of the status go on.
    assert_eq!(code(&kit.ask(two, &request("cib_query", SYNC, "", ""))), Some(0));
    let dry = property("dry").replace("cib_callopt=\"4096\"", "cib_callopt=\"4608\"");
    kit.send(two, messaging::ipc::Flags::CLIENT_RESPONSE, dry.as_bytes());
    assert_eq!(code(&kit.got(two)), Some(0));
    assert_eq!(code(&kit.ask(two, &state(1))), Some(0));
    // What peers change is performed.
    kit.message("n2", &property("theirs"));
    assert!(kit.cib().contains("theirs"));
    // What was refused for another reason still is.
    let invalid = request("cib_create", SYNC, "cib_section=\"resources\"", "<primitive id=\"p\"/>");
    assert_eq!(code(&kit.ask(two, &invalid)), Some(-203));
    kit.pass(Duration::from_secs(2));
    assert_eq!(kit.got(one), []);
    // The disk has room again: a new file has everything.
    kit.folder.faults = FolderFaults::default();
    kit.pass(Duration::from_secs(2));
    assert_eq!((kit.got(one), said(&kit, "are being saved in /cib again")), (vec![], 1));
    let last = file(&kit);
    assert!(kit.folder.after_power_loss().into_iter().all(|left| started_on(left) == last));
    assert_eq!(code(&kit.ask(two, &property("b"))), Some(0));
}

#[test]
fn a_full_disk_takes_no_changes_until_it_has_room() {
    a_full_disk_takes_no_changes_of_clients();
}

#[test]
fn a_request_that_changes_nothing_does_not_hang_on_a_full_disk() {
    let (mut kit, _) = full();
    let two = kit.connect("cib_rw", ROOT);
    let by_xpath = SYNC | cib::CallOptions::XPATH.0;
    let absent = request("cib_delete", by_xpath, "cib_section=\"//node_state[@id='9']\"", "");
    assert_eq!(code(&kit.ask(two, &absent)), Some(0));
    // This value is in force, but it is not on disk.
    assert_eq!(code(&kit.ask(two, &property("unsaved"))), Some(ENOSPC));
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
    assert_eq!(code(&kit.ask(conn, &property("a"))), Some(ENOSPC));
    assert_eq!(code(&kit.ask(conn, &state(1))), Some(0));
}

#[test]
fn changes_are_refused_if_the_start_could_not_set_a_damaged_file_aside() {
    let mut folder = configured().0.folder;
    folder.put("cib.xml", b"");
    folder.faults.fail_name = true;
    let mut kit = Kit::in_folder(folder, |config| config.files.writes = true);
    let (conn, daemon) = (kit.connect("cib_rw", ROOT), daemon(&mut kit));
    assert_eq!(code(&kit.ask(conn, &property("a"))), Some(EIO));
    assert_eq!(code(&kit.ask(conn, &state(1))), Some(0));
    assert_eq!(code(&kit.ask(daemon, &property("b"))), Some(0));
}

fn daemons_do_not_depend_on_the_disk() {
    let (mut kit, one) = configured();
    let daemon = daemon(&mut kit);
    kit.hangs = true;
    assert_eq!(kit.ask(one, &property("a")), []);
    assert_eq!(code(&kit.ask(daemon, &property("b"))), Some(0), "it does not wait");
    let (mut kit, _) = full();
    let daemon = self::daemon(&mut kit);
    assert_eq!(code(&kit.ask(daemon, &property("c"))), Some(0), "it is not refused");
    // A client of that name is no daemon.
    let liar = kit.connect("cib_rw", super::kit::MEMBER);
    kit.ask(
        liar,
        r#"<c cib_op="register" cib_clientname="pacemaker-controld" cib_callopt="4096"/>"#,
    );
    assert_eq!(code(&kit.ask(liar, &property("d"))), Some(ENOSPC));
}

#[test]
fn the_clusters_daemons_do_not_depend_on_the_disk() {
    daemons_do_not_depend_on_the_disk();
}

#[test]
fn a_silent_disk_is_like_a_failing_one() {
    let (mut kit, one) = configured();
    let two = kit.connect("cib_rw", ROOT);
    kit.hangs = true;
    assert_eq!(kit.ask(one, &property("a")), []);
    kit.pass(Duration::from_millis(4900));
    assert_eq!(kit.ask(two, &property("b")), []);
    kit.pass(Duration::from_millis(200));
    assert_eq!(said(&kit, "has not responded for 5 s"), 1);
    let three = kit.connect("cib_rw", ROOT);
    assert_eq!(code(&kit.ask(three, &property("c"))), Some(EIO));
    assert_eq!(code(&kit.ask(three, &state(1))), Some(0));
    kit.hangs = false;
    kit.last.clear();
    while kit.answer() {}
    assert_eq!((code(&kit.got(one)), code(&kit.got(two))), (Some(0), Some(0)));
    assert_eq!(code(&kit.ask(three, &property("c"))), Some(0));
}

#[test]
fn a_start_chooses_among_what_it_finds() {
    // An archive without resources would be no fallback for a damaged file [STO-15].
    let mut kit = Kit::on_disk();
    let one = kit.connect("cib_rw", ROOT);
    let resource = r#"<primitive id="r" class="ocf" provider="pacemaker" type="Dummy"/>"#;
    let create = request("cib_create", SYNC, "cib_section=\"resources\"", resource);
    assert_eq!(code(&kit.ask(one, &create)), Some(0));
    kit.pass(Duration::from_secs(1));
    assert_eq!(code(&kit.ask(one, &property("second"))), Some(0));
    kit.pass(Duration::from_secs(1));
    let good = kit.folder.clone();
    let last = file(&kit);
    let archived = good.content("cib-2.raw").expect("what it was before").to_vec();
    let begun = |change: &dyn Fn(&mut Folder)| {
        let mut folder = good.clone();
        change(&mut folder);
        let kit = Kit::in_folder(folder, |config| config.files.writes = true);
        let is_aside = kit.folder.files().any(|(name, _)| name.starts_with("cib.auto."));
        (file(&kit) == last, file(&kit) == archived, is_aside)
    };
    assert_eq!(begun(&|_| {}), (true, false, false));
    assert_eq!(begun(&|folder| folder.take("cib.xml.sig")), (true, false, false), "a restored one");
    assert_eq!(begun(&|folder| folder.put("cib.xml", b"")), (false, true, true), "empty");
    let torn = last[..last.len() / 2].to_vec();
    assert_eq!(begun(&|folder| folder.put("cib.xml", &torn)), (false, true, true), "torn");
    let tampered = String::from_utf8_lossy(&last).replace("second", "2nd");
    let tampered = tampered.as_bytes();
    assert_eq!(begun(&|folder| folder.put("cib.xml", tampered)), (false, true, true), "tampered");
    let kit = Kit::in_folder(Folder::new(), |config| config.files.writes = true);
    assert_eq!(kit.version(), "0.0.0");
}

#[test]
fn a_file_that_the_schema_refuses_stays_as_it_is() {
    let mut kit = Kit::on_disk();
    let text = String::from_utf8(file(&kit)).expect("UTF-8");
    let text = text.replace("<nodes/>", "<nonsense/>");
    kit.folder = Folder::new();
    kit.folder.put("cib.xml", text.as_bytes());
    let mut kit = Kit::in_folder(kit.folder, |config| config.files.writes = true);
    assert!(kit.logged("cannot be used"));
    assert!(
        kit.logged("CIB does not validate: validation against schema ") && kit.logged("nonsense")
    );
    let conn = kit.connect("cib_rw", ROOT);
    assert_eq!(code(&kit.ask(conn, &property("a"))), Some(-203));
    kit.input(Input::Stop);
    assert!(kit.last.iter().any(|o| matches!(o, Output::Exit { code: 0 })));
    assert_eq!(kit.folder.files().count(), 1);
    assert_eq!(kit.folder.content("cib.xml"), Some(text.as_bytes()));
}

#[test]
fn two_that_wait_on_one_connection_are_both_answered() {
    let (mut kit, one) = configured();
    kit.hangs = true;
    let event = |value: &str| property(value).replace("\"4096\"", "\"0\"");
    for value in ["a", "b"] {
        kit.send(one, messaging::ipc::Flags::NONE, event(value).as_bytes());
        assert_eq!(kit.got(one), []);
    }
    kit.last.clear();
    while kit.answer() {}
    let got = kit.got(one);
    assert!(matches!(&got[..], [Got::Event(_), Got::Event(_)]), "{got:?}");
}

#[cfg(debug_assertions)]
pub(super) const RULES: &[fn()] = &[
    answers_wait_for_the_disk,
    a_full_disk_takes_no_changes_of_clients,
    daemons_do_not_depend_on_the_disk,
];
