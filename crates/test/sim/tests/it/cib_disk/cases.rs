//! Files that were damaged, or modified by another program.

use cib_store::journal::{self, Base, Header, Payload, Record};
use cib_store::{CibSource, Input, names, text};
use ha_xml::Document;
use ha_xml::patchset::Version;
use sansio::edge::Level;
use sim::cib_disk::{Bench, CONFIGURED_CIB, EMPTY_CIB, read_as_upstream};
use std::time::Duration;
use testkit::disk::SimDirectory;

type CaseResult<T = ()> = Result<T, Box<dyn std::error::Error>>;
pub(crate) type Case = fn() -> CaseResult;

/// Every case, with its description.
pub(crate) const ALL: &[(&str, Case)] = &[
    ("a file that was changed behind the daemon's back", file_modified),
    ("a digest that was changed behind the daemon's back", digest_modified),
    ("a journal whose file was replaced", replaced),
    ("a journal behind an empty configuration", journal_of_another_cluster),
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

/// Writes `cib.xml` and its digest.
fn write_cib(cib: &str, disk: &mut SimDirectory) -> text::BaseText {
    let file = text::base_text(&Document::parse(cib.as_bytes()).expect("it is written well"));
    disk.put(names::XML, &file.text);
    disk.put(names::SIG, file.digest.as_bytes());
    file
}

fn started() -> CaseResult<Bench> {
    let mut disk = SimDirectory::new();
    write_cib(CONFIGURED_CIB, &mut disk);
    let mut bench = Bench::start(disk, 1)?;
    bench.feed(Input::Validated { valid: true });
    Ok(bench)
}

/// Starts a store without checking power losses.
fn restarted(disk: SimDirectory, seed: u64) -> CaseResult<Bench> {
    let mut bench = Bench::start(disk, seed)?;
    bench.checks_power_loss = false;
    Ok(bench)
}

fn ensure(holds: bool, why: &str) -> CaseResult {
    if holds { Ok(()) } else { Err(why.into()) }
}

fn error(bench: &Bench) -> &str {
    let mut errors = bench.log.iter().filter(|(level, _)| *level == Level::Error);
    errors.next().map_or("", |(_, text)| text)
}

fn check_writes_disabled(name: &str, by: &[u8]) -> CaseResult {
    let mut bench = started()?;
    bench.change();
    bench.run_until_idle()?;
    bench.checks_power_loss = false;
    bench.disk.put(name, by);
    let before = bench.disk.clone();
    bench.change();
    bench.pass(Duration::from_secs(1));
    bench.run_until_idle()?;
    ensure(bench.disk.content(name) == Some(by), "it was written over")?;
    ensure(before.content(names::XML) == bench.disk.content(names::XML), "cib.xml was replaced")?;
    ensure(error(&bench).contains("modified by another process"), "no error logged")?;
    bench.change();
    ensure(bench.is_durable(), "changes wait for a disk that is not written")
}

fn file_modified() -> CaseResult {
    check_writes_disabled(
        names::XML,
        CONFIGURED_CIB.replace("uname=\"n1\"", "uname=\"n2\"").as_bytes(),
    )
}

fn digest_modified() -> CaseResult {
    check_writes_disabled(names::SIG, b"0123456789abcdef0123456789abcdef")
}

/// Pacemaker has run on these files meanwhile, or a backup was restored. The version is the same,
/// but the content is not.
fn replaced() -> CaseResult {
    let mut bench = started()?;
    bench.change();
    bench.run_until_idle()?;
    ensure(bench.is_durable() && bench.disk.content(names::JOURNAL).is_some(), "no journal")?;
    let mut disk = bench.disk.clone();
    let other = CONFIGURED_CIB.replace("uname=\"n1\"", "uname=\"other\"");
    let other = write_cib(&other, &mut disk);
    let mut next = restarted(disk, 2)?;
    let found = text::base_text(&next.started().cib);
    ensure(found.text == other.text, "a change was carried out on what it was not made on")?;
    let log = error(&next).to_string();
    ensure(log.contains("version 1.4.0") && log.contains("version 1.5.0"), &log)?;
    next.run_until_idle()?;
    let aside = next.disk.files().any(|(name, _)| name.starts_with(names::SET_ASIDE_PREFIX));
    ensure(aside && next.disk.content(names::JOURNAL).is_none(), "the journal was not kept")
}

/// Two clusters start with the same empty configuration.
fn journal_of_another_cluster() -> CaseResult {
    let mut disk = SimDirectory::new();
    let empty = write_cib(EMPTY_CIB, &mut disk);
    let digest = text::read(Some(&empty.text), None).map_err(|why| format!("{why:?}"))?.digest;
    let base = Base { digest, number: 0 };
    let (mut bytes, check) =
        journal::encode_header(&Header { id: [1; 16], base, version: Version([0, 0, 0]) });
    let what = Payload::Whole(CONFIGURED_CIB.to_string());
    let record =
        Record { number: 1, before: Version([0, 0, 0]), after: Version([1, 4, 0]), payload: what };
    journal::encode_record(&mut bytes, [1; 16], check, &journal::encode_body(&record));
    disk.put(names::JOURNAL, &bytes);
    let next = restarted(disk, 2)?;
    let found = text::base_text(&next.started().cib);
    ensure(found.is_empty, "the configuration of an older cluster came back")?;
    ensure(error(&next).contains("1 change that was made here"), "no error logged")
}

fn wrong_digest() -> CaseResult {
    let mut disk = SimDirectory::new();
    write_cib(CONFIGURED_CIB, &mut disk);
    let good = disk.content(names::XML).unwrap_or_default().to_vec();
    let sig = disk.content(names::SIG).unwrap_or_default().to_vec();
    disk.put("cib-4.raw", &good);
    disk.put("cib-4.raw.sig", &sig);
    disk.put("cib-5.raw", &good[..good.len() / 2]);
    disk.put(names::XML, CONFIGURED_CIB.replace("n1", "n7").as_bytes());
    let mut next = restarted(disk, 3)?;
    ensure(
        next.started().source == CibSource::Archive("cib-4.raw".into()),
        "not the newest usable",
    )?;
    ensure(error(&next).contains("was saved as cib.auto."), error(&next))?;
    next.feed(Input::Validated { valid: true });
    next.run_until_idle()?;
    read_as_upstream(&next.disk, names::XML)?;
    let aside = next.disk.files().filter(|(name, _)| name.starts_with(names::SET_ASIDE_PREFIX));
    ensure(aside.count() == 2, "both files are kept")
}

/// A journal ID with the same record marker as the older one.
const NEWER: [u8; 16] = [1, 1, 1, 1, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2];

/// After an interrupted write, the same blocks still hold an older journal's records.
fn older_blocks() -> CaseResult {
    let mut disk = SimDirectory::new();
    let xml = write_cib(CONFIGURED_CIB, &mut disk);
    let digest = text::read(Some(&xml.text), None).map_err(|why| format!("{why:?}"))?.digest;
    let head = |id| Header { id, base: Base { digest, number: 0 }, version: Version([1, 4, 0]) };
    let record = |number: u64, epoch: i32, cib: &str| {
        let (before, after) = (Version([1, epoch - 1, 0]), Version([1, epoch, 0]));
        let text = cib.replace("epoch=\"4\"", &format!("epoch=\"{epoch}\""));
        journal::encode_body(&Record { number, before, after, payload: Payload::Whole(text) })
    };
    let (mut older, check) = journal::encode_header(&head([1; 16]));
    let check = journal::encode_record(
        &mut older,
        [1; 16],
        check,
        &record(1, 5, &CONFIGURED_CIB.replace("n1", "x")),
    );
    journal::encode_record(
        &mut older,
        [1; 16],
        check,
        &record(2, 6, &CONFIGURED_CIB.replace("n1", "x")),
    );
    let (mut newer, check) = journal::encode_header(&head(NEWER));
    journal::encode_record(
        &mut newer,
        NEWER,
        check,
        &record(1, 5, &CONFIGURED_CIB.replace("n1", "y")),
    );
    ensure(newer.len() < older.len(), "records of one length")?;
    newer.extend_from_slice(&older[newer.len()..]);
    disk.put(names::JOURNAL, &newer);
    let next = restarted(disk, 3)?;
    ensure(next.started().replayed == 1, "a record of another journal was carried out")?;
    let text = text::base_text(&next.started().cib).text;
    ensure(String::from_utf8_lossy(&text).contains("uname=\"y\""), "it is not the last one")
}

fn damaged() -> CaseResult {
    let mut bench = started()?;
    for _ in 0..3 {
        bench.change();
        bench.run_until_idle()?;
    }
    let mut bytes = bench.disk.content(names::JOURNAL).ok_or("no journal")?.to_vec();
    bytes[journal::HEADER_BYTES + 20] ^= 1;
    let mut disk = bench.disk.clone();
    disk.put(names::JOURNAL, &bytes);
    let mut next = restarted(disk, 3)?;
    ensure(next.started().replayed == 0, "a damaged record was carried out")?;
    ensure(error(&next).contains("is corrupt"), "no error logged")?;
    next.feed(Input::Validated { valid: true });
    next.run_until_idle()?;
    let kept = next.disk.files().find(|(name, _)| name.starts_with(names::SET_ASIDE_PREFIX));
    ensure(kept.is_some_and(|(_, kept)| kept == bytes), "the journal was not kept")
}
