use super::*;

fn create(name: &str, bytes: &[u8]) -> FileStep {
    FileStep::Create { name: name.into(), mode: 0o640, bytes: bytes.to_vec() }
}

fn append(name: &str, at: u64, bytes: &[u8]) -> FileStep {
    FileStep::Append { name: name.into(), at, bytes: bytes.to_vec() }
}

fn rename(from: &str, to: &str) -> FileStep {
    FileStep::Rename { from: from.into(), to: to.into() }
}

fn content(directory: &StateDirectory, name: &str) -> Option<Vec<u8>> {
    let read = FileStep::Read { name: name.into(), max: 100 };
    match directory.execute(&[read]).unwrap().remove(0) {
        FileStepResult::Content(content) => content,
        FileStepResult::Listed(_) => unreachable!("a read gives content"),
    }
}

#[test]
fn a_program_does_its_steps_in_order() {
    let dir = tempfile::tempdir().unwrap();
    let directory = StateDirectory::locked(dir.path());
    let steps = [
        create("f.new", b"old"),
        rename("f.new", "f"),
        FileStep::Link { from: "f".into(), to: "archive".into() },
        create("f.new", b"new"),
        rename("f.new", "f"),
        append("f", 3, b"er"),
        FileStep::Remove { name: "nothing".into() },
        FileStep::SyncDirectory,
    ];
    assert_eq!(directory.execute(&steps), Ok(vec![]));
    assert_eq!(content(&directory, "f").unwrap(), b"newer");
    assert_eq!(content(&directory, "archive").unwrap(), b"old");
    assert_eq!(content(&directory, "f.new"), None);
    let mode = std::fs::metadata(dir.path().join("f")).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o640);
}

#[test]
fn execution_stops_at_the_first_failed_step() {
    let dir = tempfile::tempdir().unwrap();
    let directory = StateDirectory::locked(dir.path());
    let failed =
        |step, errno: Errno| Err(FilesFailed { step, error: FileError::System(errno as i32) });
    let steps = [create("f", b"x"), rename("missing", "f"), create("g", b"x")];
    assert_eq!(directory.execute(&steps), failed(1, Errno::ENOENT));
    assert_eq!(content(&directory, "g"), None);
    let link = FileStep::Link { from: "f".into(), to: "f".into() };
    assert_eq!(directory.execute(&[link]), failed(0, Errno::EEXIST));
    let read = FileStep::Read { name: "f".into(), max: 0 };
    assert_eq!(directory.execute(&[read]), failed(0, Errno::EFBIG));
    for bad in ["../f", "/etc/passwd", "", "."] {
        assert_eq!(directory.execute(&[create(bad, b"")]), failed(0, Errno::EINVAL));
        assert_eq!(directory.execute(&[rename("f", bad)]), failed(0, Errno::EINVAL));
        let read = FileStep::Read { name: bad.into(), max: 9 };
        assert_eq!(directory.execute(&[read]), failed(0, Errno::EINVAL));
    }
}

#[test]
fn a_partial_append_is_overwritten() {
    let dir = tempfile::tempdir().unwrap();
    let directory = StateDirectory::locked(dir.path());
    directory.execute(&[create("f", b"whole|to")]).unwrap();
    directory.execute(&[append("f", 6, b"more")]).unwrap();
    assert_eq!(content(&directory, "f").unwrap(), b"whole|more");
    let shorter = directory.execute(&[append("f", 99, b"x")]);
    assert_eq!(shorter, Err(FilesFailed { step: 0, error: FileError::Changed }));
}

#[test]
fn an_expect_step_compares_file_contents() {
    let dir = tempfile::tempdir().unwrap();
    let directory = StateDirectory::locked(dir.path());
    let expect =
        |is: &[u8]| FileStep::Expect { name: "f".into(), any_of: vec![Fingerprint::of(is)] };
    assert_eq!(directory.execute(&[expect(b"x")]), Ok(vec![]));
    directory.execute(&[create("f", b"x")]).unwrap();
    assert_eq!(directory.execute(&[expect(b"x")]), Ok(vec![]));
    let changed = Err(FilesFailed { step: 0, error: FileError::Changed });
    assert_eq!(directory.execute(&[expect(b"y")]), changed);
}

#[test]
fn no_link_is_written_through_or_read_by_root_and_no_fifo_is_waited_for() {
    let dir = tempfile::tempdir().unwrap();
    let directory = StateDirectory::locked(dir.path());
    let victim = dir.path().join("victim");
    std::fs::write(&victim, "mine").unwrap();
    std::os::unix::fs::symlink(&victim, dir.path().join("f")).unwrap();
    nix::unistd::mkfifo(&dir.path().join("fifo"), Mode::S_IRUSR).unwrap();
    assert!(directory.execute(&[append("f", 4, b"x")]).is_err());
    let read = |name: &str| directory.execute(&[FileStep::Read { name: name.into(), max: 99 }]);
    assert!(read("fifo").is_err());
    assert_eq!(read("f").is_err(), Uid::effective().is_root());
    directory.execute(&[create("f", b"new")]).unwrap();
    assert_eq!(std::fs::read_to_string(&victim).unwrap(), "mine");
    let listed = directory.execute(&[FileStep::List { prefix: "f".into() }]).unwrap().remove(0);
    let FileStepResult::Listed(listed) = listed else { unreachable!("a listing") };
    let usable: Vec<_> = listed.iter().map(|file| (file.name.as_str(), file.usable)).collect();
    assert_eq!(usable, [("f", true), ("fifo", false)]);
}

#[test]
fn the_lock_blocks_a_second_writer_but_no_reader() {
    let dir = tempfile::tempdir().unwrap();
    let first = StateDirectory::locked(dir.path());
    first.execute(&[create("f", b"x")]).unwrap();
    let second = StateDirectory::locked(dir.path());
    let busy = FilesFailed { step: 0, error: FileError::System(Errno::EWOULDBLOCK as i32) };
    assert_eq!(second.execute(&[create("f", b"y")]), Err(busy));
    assert_eq!(content(&StateDirectory::shared(dir.path()), "f").unwrap(), b"x");
    drop(first);
    assert_eq!(second.execute(&[create("f", b"y")]), Ok(vec![]));
}

#[tokio::test]
async fn each_lane_answers_in_the_order_asked() {
    let dir = tempfile::tempdir().unwrap();
    let (sender, mut inbox) = mpsc::unbounded_channel::<Input<()>>();
    let mut lanes = Lanes::new(Some(dir.path()), None, sender);
    for n in 0..20_u64 {
        let lane = Lane(u8::try_from(n % 2).unwrap());
        lanes.submit(FilesId(n), lane, vec![create(&format!("f{n}"), b"x")]);
    }
    let mut answered = [Vec::new(), Vec::new()];
    for _ in 0..20 {
        let Some(Input::FilesDone { id, outcome: Ok(_) }) = inbox.recv().await else {
            panic!("an answer to each")
        };
        answered[usize::try_from(id.0 % 2).unwrap()].push(id.0);
    }
    assert!(answered.iter().all(|ids| ids.is_sorted() && ids.len() == 10));
    lanes.submit(FilesId(99), Lane(Lane::COUNT), vec![]);
    let error = FileError::System(Errno::EINVAL as i32);
    let outcome = Err(FilesFailed { step: 0, error });
    assert_eq!(inbox.recv().await, Some(Input::FilesDone { id: FilesId(99), outcome }));
    lanes.finish(Duration::from_secs(5));
}
