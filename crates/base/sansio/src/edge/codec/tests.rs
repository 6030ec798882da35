use super::*;

fn child_output() -> ChildOutput {
    ChildOutput { pid: 4711, stdout: b"hi".to_vec(), stderr: b"oh".to_vec() }
}

fn samples() -> Vec<Input<u64>> {
    let conn = Conn(1 << 32);
    let peer = Credentials { pid: 7, uid: 0, gid: 189 };
    let frame = Frame { channel: Channel::Event, id: 3, error: -11, body: b"<x/>".to_vec() };
    let child = Child(4);
    vec![
        Input::Datagram {
            link: Link(1),
            from: "10.0.0.1:5405".parse().unwrap(),
            bytes: vec![1, 2],
        },
        Input::Datagram { link: Link(0), from: "[fe80::1]:9".parse().unwrap(), bytes: vec![] },
        Input::Accepted { conn, service: "cib_rw".into(), peer },
        Input::Connected { conn, peer },
        Input::Frame { conn, frame },
        Input::Closed { conn, why: "client is gone".into() },
        Input::Blocked(conn),
        Input::Writable(conn),
        Input::Child { child, event: ChildEvent::SpawnFailed { errno: 2, found: true } },
        Input::Child { child, event: ChildEvent::NoSecret { why: "no file".into() } },
        Input::Child { child, event: ChildEvent::Exited { code: 7, output: child_output() } },
        Input::Child { child, event: ChildEvent::Signalled { signal: 9, output: child_output() } },
        Input::Child { child, event: ChildEvent::TimedOut { output: ChildOutput::default() } },
        Input::Persisted(PersistId(5)),
        Input::PersistFailed { id: PersistId(5), errno: 28 },
        Input::FilesDone { id: FilesId(1), outcome: Ok(vec![]) },
        Input::FilesDone {
            id: FilesId(2),
            outcome: Ok(vec![
                FileStepResult::Listed(vec![FileEntry {
                    name: "cib.xml".into(),
                    len: 9,
                    ctime_ns: -3,
                    usable: true,
                }]),
                FileStepResult::Content(None),
                FileStepResult::Content(Some(b"<cib/>".to_vec())),
            ]),
        },
        Input::FilesDone {
            id: FilesId(3),
            outcome: Err(FilesFailed { step: 4, error: FileError::System(28) }),
        },
        Input::FilesDone {
            id: FilesId(3),
            outcome: Err(FilesFailed { step: 0, error: FileError::Changed }),
        },
        Input::JobDone { id: JobId(6), outcome: 77 },
        Input::JobFailed { id: JobId(6), why: "panicked".into() },
        Input::Paused { ms: 900 },
        Input::ConfigRead(Ok(vec![1, 2, 3])),
        Input::ConfigRead(Err("no such file".into())),
        Input::Counters(vec![("lost".into(), 3), ("refused".into(), u64::MAX)]),
        Input::ClientName { conn, process: "crm_mon".into() },
        Input::LoadRead(MachineLoad { load_15min_hundredths: 51, memory_used_percent: 20 }),
        Input::LinkState { up: false, why: "no such address".into() },
        Input::PortUnreachable("10.0.0.2:5405".parse().unwrap()),
        Input::Reload,
        Input::Stop,
    ]
}

fn unit_and_process_samples() -> Vec<Input<u64>> {
    vec![
        Input::Unit {
            id: UnitId(9),
            answer: UnitAnswer::State(UnitState {
                load: "loaded".into(),
                active: "activating".into(),
                kind: "notify".into(),
                has_job: true,
                description: "a service".into(),
                remains: None,
            }),
        },
        unit_with(UnitRemains::Processes),
        unit_with(UnitRemains::FailedStop),
        unit_with(UnitRemains::StoppingPart),
        unit(UnitError::MissingDependency("absent".into())),
        Input::Unit { id: UnitId(1), answer: UnitAnswer::Accepted },
        Input::Process(ProcessEvent::Running { process: ProcessId(1), pid: 77 }),
        Input::Process(ProcessEvent::NotStarted { process: ProcessId(2), errno: 2 }),
        Input::Process(ProcessEvent::Exited { process: ProcessId(3), code: 100 }),
        Input::Process(ProcessEvent::Signalled { process: ProcessId(4), signal: 11, dumped: true }),
        Input::Process(ProcessEvent::Gone { process: ProcessId(5) }),
        Input::Process(ProcessEvent::Found { process: ProcessId(6), pids: vec![3, 4] }),
        Input::Process(ProcessEvent::Panic),
        unit(UnitError::Unreachable("no socket".into())),
        unit(UnitError::Timeout),
        unit(UnitError::InvalidName("x@.service".into())),
        unit(UnitError::NoSuchUnit("x.service not found".into())),
        unit(UnitError::Other("x.service is masked".into())),
    ]
}

fn stream_samples() -> Vec<Input<u64>> {
    let (conn, id) = (Conn(3), ListenerId(2));
    vec![
        Input::Dialed { conn },
        Input::DialFailed { conn, error: DialError::Key, why: "no key".into() },
        Input::DialFailed { conn, error: DialError::Rejected, why: "wrong key".into() },
        Input::DialFailed { conn, error: DialError::Unreachable, why: "no route".into() },
        Input::Listening(id),
        Input::ListenFailed { id, why: "address in use".into() },
        Input::Incoming { conn, listener: id, address: "::1".into() },
        Input::Frame { conn, frame: Frame::stream(7, "<x/>") },
    ]
}

fn unit_with(remains: UnitRemains) -> Input<u64> {
    let state = UnitState { remains: Some(remains), ..UnitState::default() };
    Input::Unit { id: UnitId(9), answer: UnitAnswer::State(state) }
}

fn unit(refusal: UnitError) -> Input<u64> {
    Input::Unit { id: UnitId(1), answer: UnitAnswer::Refused(refusal) }
}

fn outcome(bytes: &[u8]) -> Result<u64, RecordError> {
    Ok(Reader::new(bytes).u64("an outcome")?)
}

#[test]
fn every_input_round_trips() {
    for input in samples().into_iter().chain(unit_and_process_samples()).chain(stream_samples()) {
        let record = record(&input, |n| n.to_le_bytes().to_vec());
        assert_eq!(restore(record.kind, &record.body, outcome), Ok(input));
    }
}

#[test]
fn damaged_records_are_refused_without_panic() {
    for input in samples().into_iter().chain(unit_and_process_samples()).chain(stream_samples()) {
        let record = record(&input, |n| n.to_le_bytes().to_vec());
        for cut in 0..record.body.len() {
            assert!(restore(record.kind, &record.body[..cut], outcome).is_err());
        }
        let mut longer = record.body.clone();
        longer.push(0);
        assert!(restore(record.kind, &longer, outcome).is_err());
    }
    assert_eq!(restore("vanished", &[], outcome), Err(RecordError::UnknownKind("vanished".into())));
}
