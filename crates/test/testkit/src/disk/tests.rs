use super::*;

fn create(name: &str, bytes: &[u8]) -> FileStep {
    FileStep::Create { name: name.into(), mode: 0o600, bytes: bytes.to_vec() }
}

fn rename(from: &str, to: &str) -> FileStep {
    FileStep::Rename { from: from.into(), to: to.into() }
}

fn perform(folder: &mut Folder, steps: &[FileStep]) {
    for step in steps {
        folder.perform(step, &mut |_| {}).unwrap();
    }
}

fn contents(folder: &Folder) -> BTreeMap<String, Vec<u8>> {
    folder.files().map(|(name, bytes)| (name.to_string(), bytes.to_vec())).collect()
}

#[test]
fn names_are_safe_behind_the_sync_of_the_directory_only() {
    let mut folder = Folder::new();
    folder.put("f", b"old");
    perform(&mut folder, &[create("n", b"new"), rename("n", "f")]);
    let seen: BTreeSet<Vec<u8>> =
        folder.after_power_loss().iter().map(|left| contents(left)["f"].clone()).collect();
    assert_eq!(seen, [b"old".to_vec(), b"new".to_vec()].into());
    perform(&mut folder, &[FileStep::SyncDirectory]);
    let left = folder.after_power_loss();
    assert_eq!(left.len(), 1);
    assert_eq!(contents(&left[0])["f"], b"new");
}

#[test]
fn a_write_that_is_not_synced_may_be_missing_whole_torn_or_an_older_files() {
    let mut folder = Folder::new();
    folder.put("f", b"AB......");
    perform(&mut folder, &[FileStep::Remove { name: "f".into() }, create("f", b"ab")]);
    perform(&mut folder, &[FileStep::SyncDirectory]);
    let mut seen = BTreeSet::new();
    let append = FileStep::Append { name: "f".into(), at: 2, bytes: b"cdef".to_vec() };
    folder
        .perform(&append, &mut |now| {
            seen.extend(now.after_power_loss().iter().map(|left| contents(left)["f"].clone()));
        })
        .unwrap();
    let expected = [&b"ab"[..], b"abcdef", b"abcd", b"ab......"].map(<[u8]>::to_vec);
    assert_eq!(seen, expected.into());
}

#[test]
fn a_sync_that_failed_has_forgotten() {
    let mut folder = Folder::new();
    folder.put("f", b"ab");
    folder.faults.fail_sync = true;
    let append =
        |at, bytes: &[u8]| FileStep::Append { name: "f".into(), at, bytes: bytes.to_vec() };
    assert_eq!(folder.perform(&append(2, b"cd"), &mut |_| {}), Err(FileError::System(EIO)));
    assert_eq!(folder.perform(&append(4, b"ef"), &mut |_| {}), Ok(None));
    assert_eq!(folder.content("f"), Some(&b"abcdef"[..]));
    assert_eq!(folder.after_power_loss()[0].content("f"), Some(&b"ab\0\0ef"[..]));
}

#[test]
fn a_full_disk_takes_a_part() {
    let mut folder = Folder::new();
    folder.faults.full = true;
    let failed = folder.perform(&create("f", b"abcd"), &mut |_| {});
    assert_eq!(failed, Err(FileError::System(ENOSPC)));
    assert_eq!(folder.content("f"), Some(&b"ab"[..]));
}

#[test]
fn what_is_expected_may_be_missing_but_not_different() {
    let mut folder = Folder::new();
    let expect =
        |is: &[u8]| FileStep::Expect { name: "f".into(), any_of: vec![Fingerprint::of(is)] };
    assert_eq!(folder.perform(&expect(b"ab"), &mut |_| {}), Ok(None));
    folder.put("f", b"ab");
    assert_eq!(folder.perform(&expect(b"ab"), &mut |_| {}), Ok(None));
    assert_eq!(folder.perform(&expect(b"ac"), &mut |_| {}), Err(FileError::Changed));
}
