use super::*;

fn create(name: &str, bytes: &[u8]) -> FileStep {
    FileStep::Create { name: name.into(), mode: 0o600, bytes: bytes.to_vec() }
}

fn rename(from: &str, to: &str) -> FileStep {
    FileStep::Rename { from: from.into(), to: to.into() }
}

fn perform(directory: &mut SimDirectory, steps: &[FileStep]) {
    for step in steps {
        directory.perform(step, &mut |_| {}).unwrap();
    }
}

fn contents(directory: &SimDirectory) -> BTreeMap<String, Vec<u8>> {
    directory.files().map(|(name, bytes)| (name.to_string(), bytes.to_vec())).collect()
}

#[test]
fn names_are_safe_behind_the_sync_of_the_directory_only() {
    let mut directory = SimDirectory::new();
    directory.put("f", b"old");
    perform(&mut directory, &[create("n", b"new"), rename("n", "f")]);
    let outcomes: BTreeSet<Vec<u8>> =
        directory.after_power_loss().iter().map(|crashed| contents(crashed)["f"].clone()).collect();
    assert_eq!(outcomes, [b"old".to_vec(), b"new".to_vec()].into());
    perform(&mut directory, &[FileStep::SyncDirectory]);
    let crashed = directory.after_power_loss();
    assert_eq!(crashed.len(), 1);
    assert_eq!(contents(&crashed[0])["f"], b"new");
}

#[test]
fn a_write_that_is_not_synced_may_be_missing_whole_torn_or_an_older_files() {
    let mut directory = SimDirectory::new();
    directory.put("f", b"AB......");
    perform(&mut directory, &[FileStep::Remove { name: "f".into() }, create("f", b"ab")]);
    perform(&mut directory, &[FileStep::SyncDirectory]);
    let mut outcomes = BTreeSet::new();
    let append = FileStep::Append { name: "f".into(), at: 2, bytes: b"cdef".to_vec() };
    directory
        .perform(&append, &mut |now| {
            outcomes.extend(
                now.after_power_loss().iter().map(|crashed| contents(crashed)["f"].clone()),
            );
        })
        .unwrap();
    let expected = [&b"ab"[..], b"abcdef", b"abcd", b"ab......"].map(<[u8]>::to_vec);
    assert_eq!(outcomes, expected.into());
}

#[test]
fn a_failed_sync_leaves_its_data_unpersisted() {
    let mut directory = SimDirectory::new();
    directory.put("f", b"ab");
    directory.faults.fail_sync = true;
    let append =
        |at, bytes: &[u8]| FileStep::Append { name: "f".into(), at, bytes: bytes.to_vec() };
    assert_eq!(directory.perform(&append(2, b"cd"), &mut |_| {}), Err(FileError::System(EIO)));
    assert_eq!(directory.perform(&append(4, b"ef"), &mut |_| {}), Ok(None));
    assert_eq!(directory.content("f"), Some(&b"abcdef"[..]));
    assert_eq!(directory.after_power_loss()[0].content("f"), Some(&b"ab\0\0ef"[..]));
}

#[test]
fn a_full_disk_takes_a_part() {
    let mut directory = SimDirectory::new();
    directory.faults.full = true;
    let failed = directory.perform(&create("f", b"abcd"), &mut |_| {});
    assert_eq!(failed, Err(FileError::System(ENOSPC)));
    assert_eq!(directory.content("f"), Some(&b"ab"[..]));
}

#[test]
fn an_expected_file_may_be_missing_but_not_different() {
    let mut directory = SimDirectory::new();
    let expect =
        |is: &[u8]| FileStep::Expect { name: "f".into(), any_of: vec![Fingerprint::of(is)] };
    assert_eq!(directory.perform(&expect(b"ab"), &mut |_| {}), Ok(None));
    directory.put("f", b"ab");
    assert_eq!(directory.perform(&expect(b"ab"), &mut |_| {}), Ok(None));
    assert_eq!(directory.perform(&expect(b"ac"), &mut |_| {}), Err(FileError::Changed));
}
