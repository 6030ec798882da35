//! Files that somebody else has had in hands.

use cib_store::journal::{self, Base, Head, Record, What};
use cib_store::{From, Input, names, text};
use ha_xml::Document;
use ha_xml::patchset::Version;
use sansio::edge::Level;
use sim::cib_disk::{Bench, NOTHING, SOMETHING, accepts};
use std::time::Duration;
use testkit::disk::Folder;

pub(crate) type Case = fn() -> Result<(), String>;

/// All cases, each of which must hold.
pub(crate) const ALL: &[(&str, Case)] = &[
    ("a file that was changed behind the daemon's back", changed_behind),
    ("a digest that was changed behind the daemon's back", digest_changed_behind),
    ("a journal whose file was replaced", replaced),
    ("a journal behind an empty configuration", journal_of_another_life),
    ("a file with a wrong digest", wrong_digest),
    ("blocks of an older journal", older_blocks),
    ("a journal that is damaged in its middle", damaged),
];

#[test]
fn all_cases_hold() {
    for (name, case) in ALL {
        if let Err(why) = case() {
            panic!("{name}: {why}");
        }
    }
}

fn file(cib: &str, folder: &mut Folder) -> text::BaseText {
    let file = text::base_text(&Document::parse(cib.as_bytes()).expect("it is written well"));
    folder.put(names::XML, &file.text);
    folder.put(names::SIG, file.digest.as_bytes());
    file
}

fn started() -> Result<Bench, String> {
    let mut folder = Folder::new();
    file(SOMETHING, &mut folder);
    let mut bench = Bench::start(folder, 1)?;
    bench.feed(Input::Judged { valid: true });
    Ok(bench)
}

/// A start after which the power does not fail.
fn restarted(folder: Folder, seed: u64) -> Result<Bench, String> {
    let mut bench = Bench::start(folder, seed)?;
    bench.looks = false;
    Ok(bench)
}

fn ensure(holds: bool, why: &str) -> Result<(), String> {
    if holds { Ok(()) } else { Err(why.to_string()) }
}

fn error(bench: &Bench) -> &str {
    let mut said = bench.said.iter().filter(|(level, _)| *level == Level::Error);
    said.next().map_or("", |(_, text)| text)
}

fn is_switched_off(name: &str, by: &[u8]) -> Result<(), String> {
    let mut bench = started()?;
    bench.change();
    bench.settle()?;
    bench.looks = false;
    bench.folder.put(name, by);
    let before = bench.folder.clone();
    bench.change();
    bench.pass(Duration::from_secs(1));
    bench.settle()?;
    ensure(bench.folder.content(name) == Some(by), "it was written over")?;
    ensure(before.content(names::XML) == bench.folder.content(names::XML), "cib.xml was replaced")?;
    ensure(error(&bench).contains("modified by another process"), "nobody was told")?;
    bench.change();
    ensure(bench.is_durable(), "changes wait for a disk that is not written")
}

fn changed_behind() -> Result<(), String> {
    is_switched_off(names::XML, SOMETHING.replace("uname=\"n1\"", "uname=\"n2\"").as_bytes())
}

fn digest_changed_behind() -> Result<(), String> {
    is_switched_off(names::SIG, b"0123456789abcdef0123456789abcdef")
}

/// The reference ran on these files meanwhile, or a backup was restored: the
/// version is the same, the content is not.
fn replaced() -> Result<(), String> {
    let mut bench = started()?;
    bench.change();
    bench.settle()?;
    ensure(bench.is_durable() && bench.folder.content(names::JOURNAL).is_some(), "no journal")?;
    let mut folder = bench.folder.clone();
    let other = SOMETHING.replace("uname=\"n1\"", "uname=\"other\"");
    let other = file(&other, &mut folder);
    let mut next = restarted(folder, 2)?;
    let found = text::base_text(&next.started().cib);
    ensure(found.text == other.text, "a change was carried out on what it was not made on")?;
    let said = error(&next).to_string();
    ensure(said.contains("version 1.4.0") && said.contains("version 1.5.0"), &said)?;
    next.settle()?;
    let aside = next.folder.files().any(|(name, _)| name.starts_with(names::ASIDE));
    ensure(aside && next.folder.content(names::JOURNAL).is_none(), "the journal was not kept")
}

/// Two clusters begin with the same empty configuration.
fn journal_of_another_life() -> Result<(), String> {
    let mut folder = Folder::new();
    let empty = file(NOTHING, &mut folder);
    let digest = text::read(Some(&empty.text), None).map_err(|why| format!("{why:?}"))?.digest;
    let base = Base { digest, number: 0 };
    let (mut bytes, check) =
        journal::encode_head(&Head { id: [1; 16], base, version: Version([0, 0, 0]) });
    let what = What::Whole(SOMETHING.to_string());
    let record = Record { number: 1, before: Version([0, 0, 0]), after: Version([1, 4, 0]), what };
    journal::encode_record(&mut bytes, [1; 16], check, &journal::encode_body(&record));
    folder.put(names::JOURNAL, &bytes);
    let next = restarted(folder, 2)?;
    let found = text::base_text(&next.started().cib);
    ensure(found.is_empty, "the configuration of an older cluster came back")?;
    ensure(error(&next).contains("1 change that was made here"), "nobody was told")
}

fn wrong_digest() -> Result<(), String> {
    let mut folder = Folder::new();
    file(SOMETHING, &mut folder);
    let good = folder.content(names::XML).unwrap_or_default().to_vec();
    let sig = folder.content(names::SIG).unwrap_or_default().to_vec();
    folder.put("cib-4.raw", &good);
    folder.put("cib-4.raw.sig", &sig);
    folder.put("cib-5.raw", &good[..good.len() / 2]);
    folder.put(names::XML, SOMETHING.replace("n1", "n7").as_bytes());
    let mut next = restarted(folder, 3)?;
    ensure(next.started().from == From::Archive("cib-4.raw".into()), "not the newest usable")?;
    ensure(error(&next).contains("was saved as cib.auto."), error(&next))?;
    next.feed(Input::Judged { valid: true });
    next.settle()?;
    accepts(&next.folder, names::XML)?;
    let aside = next.folder.files().filter(|(name, _)| name.starts_with(names::ASIDE));
    ensure(aside.count() == 2, "both files are kept")
}

/// An id that begins like the other one.
const NEWER: [u8; 16] = [1, 1, 1, 1, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2];

/// What an older journal left on the same blocks behind a write that was cut.
fn older_blocks() -> Result<(), String> {
    let mut folder = Folder::new();
    let xml = file(SOMETHING, &mut folder);
    let digest = text::read(Some(&xml.text), None).map_err(|why| format!("{why:?}"))?.digest;
    let head = |id| Head { id, base: Base { digest, number: 0 }, version: Version([1, 4, 0]) };
    let record = |number: u64, epoch: i32, cib: &str| {
        let (before, after) = (Version([1, epoch - 1, 0]), Version([1, epoch, 0]));
        let text = cib.replace("epoch=\"4\"", &format!("epoch=\"{epoch}\""));
        journal::encode_body(&Record { number, before, after, what: What::Whole(text) })
    };
    let (mut older, check) = journal::encode_head(&head([1; 16]));
    let check = journal::encode_record(
        &mut older,
        [1; 16],
        check,
        &record(1, 5, &SOMETHING.replace("n1", "x")),
    );
    journal::encode_record(
        &mut older,
        [1; 16],
        check,
        &record(2, 6, &SOMETHING.replace("n1", "x")),
    );
    let (mut newer, check) = journal::encode_head(&head(NEWER));
    journal::encode_record(&mut newer, NEWER, check, &record(1, 5, &SOMETHING.replace("n1", "y")));
    ensure(newer.len() < older.len(), "records of one length")?;
    newer.extend_from_slice(&older[newer.len()..]);
    folder.put(names::JOURNAL, &newer);
    let next = restarted(folder, 3)?;
    ensure(next.started().replayed == 1, "a record of another journal was carried out")?;
    let text = text::base_text(&next.started().cib).text;
    ensure(String::from_utf8_lossy(&text).contains("uname=\"y\""), "it is not the last one")
}

fn damaged() -> Result<(), String> {
    let mut bench = started()?;
    for _ in 0..3 {
        bench.change();
        bench.settle()?;
    }
    let mut bytes = bench.folder.content(names::JOURNAL).ok_or("no journal")?.to_vec();
    bytes[journal::HEAD_LEN + 20] ^= 1;
    let mut folder = bench.folder.clone();
    folder.put(names::JOURNAL, &bytes);
    let mut next = restarted(folder, 3)?;
    ensure(next.started().replayed == 0, "a damaged record was carried out")?;
    ensure(error(&next).contains("is corrupt"), "nobody was told")?;
    next.feed(Input::Judged { valid: true });
    next.settle()?;
    let kept = next.folder.files().find(|(name, _)| name.starts_with(names::ASIDE));
    ensure(kept.is_some_and(|(_, kept)| kept == bytes), "the journal was not kept")
}
