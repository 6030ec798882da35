//! The store's outputs, step by step. `crates/test/sim/src/cib_disk` tests it with generated
//! histories and power losses.

use ha_xml::{Document, patchset};
use sansio::edge::{FileEntry, FileError, FileStep, FileStepResult, FilesFailed, Lane, Level};
use sansio::{Cancel, Job, Wall, step};

use super::*;

const CIB: &str = r#"<cib crm_feature_set="3.16.1" epoch="4" num_updates="0" admin_epoch="0"><configuration><crm_config><x id="o"/></crm_config></configuration></cib>"#;

fn at(ms: u64) -> Now {
    Now { mono: Mono(ms * 1_000_000), wall: Wall(0), utc_offset_s: 0 }
}

fn config() -> Config {
    let nothing = "<cib epoch=\"0\" num_updates=\"0\" admin_epoch=\"0\"/>".into();
    Config {
        directory: "/cib".into(),
        writes: true,
        keep_status: false,
        empty_cib: nothing,
        random: [5; 16],
    }
}

fn files(outputs: &[Output]) -> Vec<(FilesId, Lane, Vec<FileStep>)> {
    let files = outputs.iter().filter_map(|output| match output {
        Output::Files { id, lane, steps } => Some((*id, *lane, steps.clone())),
        _ => None,
    });
    files.collect()
}

fn durable(outputs: &[Output]) -> Vec<u64> {
    let numbers = outputs.iter().filter_map(|output| match output {
        Output::Durable(number) => Some(*number),
        _ => None,
    });
    numbers.collect()
}

fn answer(store: &mut Store, now: Now, id: FilesId, outcome: FilesOutcome) -> Vec<Output> {
    step(store, now, Input::FilesDone { id, outcome })
}

/// A store that has loaded a valid `cib.xml`, and its CIB.
fn running() -> (Store, Document) {
    let file = text::base_text(&Document::parse(CIB.as_bytes()).unwrap());
    let mut store = Store::new(config());
    let asked: Vec<_> = std::iter::from_fn(|| store.poll_output()).collect();
    let (id, _, steps) = files(&asked).remove(0);
    assert_eq!(steps, [FileStep::List { prefix: "cib".into() }]);
    let listing = |name: &str| FileEntry { name: name.into(), len: 9, ctime_ns: 1, usable: true };
    let listed = FileStepResult::Listed(vec![listing(names::XML), listing(names::SIG)]);
    let outputs = answer(&mut store, at(0), id, Ok(vec![listed]));
    let (id, _, steps) = files(&outputs).remove(0);
    let content = |step: &FileStep| match step {
        FileStep::Read { name, .. } if name == names::XML => Some(file.text.clone()),
        FileStep::Read { name, .. } if name == names::SIG => Some(file.digest.clone().into_bytes()),
        _ => None,
    };
    let found = steps.iter().map(|step| FileStepResult::Content(content(step))).collect();
    let outputs = answer(&mut store, at(0), id, Ok(found));
    let started = outputs.into_iter().find_map(|output| match output {
        Output::Loaded(started) => Some(started),
        _ => None,
    });
    assert!(step(&mut store, at(0), Input::Validated { valid: true }).is_empty());
    (store, started.unwrap().cib)
}

fn change(cib: &mut Document, value: &str) -> Change {
    let before = cib.snapshot();
    cib.begin();
    let node = cib.by_id("o").next().map(ha_xml::NodeRef::id).unwrap();
    cib.set_attr(node, "value", value).unwrap();
    let ha_xml::patchset::Version([_, epoch, _]) = patchset::Version::of(cib.root());
    text::set(cib, "epoch", &(epoch + 1).to_string());
    let changes = cib.commit().unwrap();
    let patch = patchset::from_changes(&changes, cib);
    Change { before, after: cib.snapshot(), patch }
}

fn make_base(store: &mut Store, now: Now, outputs: &[Output]) -> Vec<Output> {
    let job = outputs.iter().find_map(|output| match output {
        Output::MakeBase { id, job } => Some((*id, job.run(&Cancel::new(&|| false)))),
        _ => None,
    });
    let (id, base) = job.expect("a job");
    step(store, now, Input::BaseMade { id, base })
}

#[test]
fn waiting_changes_share_one_sync() {
    let (mut store, mut cib) = running();
    let first = step(&mut store, at(1), Input::Changed(Box::new(change(&mut cib, "1"))));
    let (id, lane, steps) = files(&first).remove(0);
    assert_eq!(lane, JOURNAL_LANE);
    assert!(matches!(&steps[..], [
        FileStep::Create { .. },
        FileStep::Rename { to, .. },
        FileStep::SyncDirectory
    ] if to == names::JOURNAL));
    for value in ["2", "3", "4"] {
        let changed = Input::Changed(Box::new(change(&mut cib, value)));
        assert!(step(&mut store, at(2), changed).is_empty());
    }
    let outputs = answer(&mut store, at(3), id, Ok(vec![]));
    assert_eq!(durable(&outputs), [1]);
    let (id, _, steps) = files(&outputs).remove(0);
    assert!(matches!(&steps[..], [FileStep::Append { .. }]));
    let outputs = answer(&mut store, at(4), id, Ok(vec![]));
    assert_eq!(durable(&outputs), [4]);
}

#[test]
fn the_journal_is_removed_once_cib_xml_is_written() {
    let (mut store, mut cib) = running();
    let outputs = step(&mut store, at(1), Input::Changed(Box::new(change(&mut cib, "1"))));
    answer(&mut store, at(2), files(&outputs)[0].0, Ok(vec![]));
    assert_eq!(store.poll_timeout(), Some(at(701).mono));
    let outputs = sansio::run_due(&mut store, at(701));
    let outputs = make_base(&mut store, at(701), &outputs);
    let (id, lane, steps) = files(&outputs).remove(0);
    assert_eq!(lane, BASE_LANE);
    assert_eq!(steps.iter().filter(|step| **step == FileStep::SyncDirectory).count(), 3);
    let outputs = answer(&mut store, at(720), id, Ok(vec![]));
    let (id, lane, steps) = files(&outputs).remove(0);
    assert_eq!((lane, &steps[0]), (JOURNAL_LANE, &FileStep::Remove { name: "cib.journal".into() }));
    assert!(answer(&mut store, at(721), id, Ok(vec![])).is_empty());
    assert_eq!(store.poll_timeout(), None);
}

#[test]
fn an_unresponsive_disk_and_its_recovery_are_reported() {
    let (mut store, mut cib) = running();
    let outputs = step(&mut store, at(0), Input::Changed(Box::new(change(&mut cib, "1"))));
    let journal = files(&outputs)[0].0;
    sansio::run_due(&mut store, at(4900));
    assert_eq!(store.durability(), Durability::Durable);
    let outputs = sansio::run_due(&mut store, at(5000));
    assert!(
        matches!(store.durability(), Durability::Failing(Fault { reason: why, errno: 5 }) if why.contains("5 s"))
    );
    assert!(outputs.iter().any(|o| matches!(o, Output::Log { level: Level::Error, .. })));
    let outputs = answer(&mut store, at(9000), journal, Ok(vec![]));
    assert_eq!(durable(&outputs), [1]);
    assert_eq!(store.durability(), Durability::Durable);
}

#[test]
fn a_full_disk_is_tried_again_and_gets_a_whole_file() {
    let (mut store, mut cib) = running();
    let full = || Err(FilesFailed { step: 0, error: FileError::System(28) });
    let outputs = step(&mut store, at(0), Input::Changed(Box::new(change(&mut cib, "1"))));
    let outputs = answer(&mut store, at(1), files(&outputs)[0].0, full());
    assert!(
        matches!(store.durability(), Durability::Failing(Fault { reason: why, errno: 28 }) if why.contains("full"))
    );
    let outputs = make_base(&mut store, at(1), &outputs);
    answer(&mut store, at(2), files(&outputs)[0].0, full());
    // A peer's change is still accepted.
    assert!(
        files(&step(&mut store, at(3), Input::Changed(Box::new(change(&mut cib, "2"))))).is_empty()
    );
    let outputs = sansio::run_due(&mut store, at(2002));
    let outputs = make_base(&mut store, at(2002), &outputs);
    let outputs = answer(&mut store, at(2003), files(&outputs)[0].0, Ok(vec![]));
    assert_eq!(durable(&outputs), [2]);
    assert_eq!(store.durability(), Durability::Durable);
}

#[test]
fn without_disk_writes_nothing_is_written_and_nothing_waits() {
    let mut store = Store::new(Config { writes: false, ..config() });
    let asked: Vec<_> = std::iter::from_fn(|| store.poll_output()).collect();
    let outputs =
        answer(&mut store, at(0), files(&asked)[0].0, Ok(vec![FileStepResult::Listed(vec![])]));
    let none = vec![FileStepResult::Content(None); 5];
    let outputs = answer(&mut store, at(0), files(&outputs)[0].0, Ok(none));
    let mut cib = outputs
        .into_iter()
        .find_map(|output| match output {
            Output::Loaded(started) => Some(started.cib),
            _ => None,
        })
        .unwrap();
    step(&mut store, at(0), Input::Validated { valid: true });
    let before = cib.snapshot();
    text::set(&mut cib, "epoch", "1");
    let changed = Change { before, after: cib, patch: None };
    let outputs = step(&mut store, at(1), Input::Changed(Box::new(changed)));
    assert_eq!((durable(&outputs), files(&outputs).len()), (vec![1], 0));
    assert!(matches!(step(&mut store, at(2), Input::Stop)[..], [Output::Stopped]));
}

#[test]
fn status_is_not_in_the_journal() {
    let (mut store, mut cib) = running();
    let before = cib.snapshot();
    cib.begin();
    let status = cib.root().child("status").unwrap().id();
    let node = cib.add_element(status, "node_state").unwrap();
    cib.set_attr(node, "id", "secret").unwrap();
    text::set(&mut cib, "epoch", "5");
    let changes = cib.commit().unwrap();
    let patch = patchset::from_changes(&changes, &cib);
    for patch in [patch, None] {
        let changed = Change { before: before.snapshot(), after: cib.snapshot(), patch };
        let record = change::record(&changed, 1);
        let (journal::Payload::Patch(text) | journal::Payload::Whole(text)) = &record.payload;
        assert!(!text.contains("secret") && text.contains("epoch=\"5\""), "{text}");
    }
    store.change(at(0), Change { before, after: cib, patch: None });
    assert_eq!(store.last_change(), 1);
}

/// Starts on files that belong to root, of which the daemon cannot read one.
fn start_with_unreadable(unreadable: &str) -> (Store, Vec<Output>) {
    let mut store = Store::new(config());
    let asked: Vec<_> = std::iter::from_fn(|| store.poll_output()).collect();
    let listing = |name: &str| FileEntry { name: name.into(), len: 9, ctime_ns: 1, usable: false };
    let listed = FileStepResult::Listed(vec![listing(names::XML), listing(unreadable)]);
    let mut outputs = answer(&mut store, at(0), files(&asked)[0].0, Ok(vec![listed]));
    while let Some((id, _, steps)) = files(&outputs).pop() {
        let read = |(step, number): (&FileStep, u32)| match step {
            FileStep::Read { name, .. } if name == unreadable => {
                Err(FilesFailed { step: number, error: FileError::System(13) })
            }
            FileStep::Read { name, .. } if name == names::XML => {
                Ok(FileStepResult::Content(Some(CIB.into())))
            }
            _ => Ok(FileStepResult::Content(None)),
        };
        outputs = answer(&mut store, at(0), id, steps.iter().zip(0..).map(read).collect());
    }
    (store, outputs)
}

#[test]
fn an_unreadable_file_that_is_needed_is_named() {
    for name in [names::SIG, names::JOURNAL] {
        let (_, outputs) = start_with_unreadable(name);
        let expected = format!("/cib/{name} must be");
        assert!(matches!(&outputs[..], [Output::LoadFailed(why)] if why.starts_with(&expected)));
    }
}

#[test]
fn files_that_an_editor_left_to_root_are_used_and_replaced() {
    let (mut store, outputs) = start_with_unreadable(names::LAST);
    assert!(outputs.iter().any(|o| matches!(o, Output::Loaded(s) if s.source == CibSource::File)));
    // Without a digest, the file is written again at once.
    let outputs = step(&mut store, at(0), Input::Validated { valid: true });
    let (id, _, steps) = files(&make_base(&mut store, at(0), &outputs)).remove(0);
    let is_link = |step: &FileStep| matches!(step, FileStep::Link { .. });
    let link = u32::try_from(steps.iter().position(is_link).unwrap()).unwrap();
    let refused = Err(FilesFailed { step: link, error: FileError::System(1) });
    let outputs = answer(&mut store, at(1), id, refused);
    let (_, _, steps) = files(&make_base(&mut store, at(1), &outputs)).remove(0);
    assert!(!steps.iter().any(is_link));
    assert_eq!(store.durability(), Durability::Durable);
}
